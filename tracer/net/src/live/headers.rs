//! Parses HTTP headers, such as a tenant ID or token, from an environment variable.

use std::str::FromStr;

use percent_encoding::percent_decode_str;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

/// A malformed header list. It carries no detail, because the input may contain secrets.
#[derive(Debug)]
pub(super) struct InvalidHeaders;

/// Parses headers in the format of `OTEL_EXPORTER_OTLP_HEADERS`, with percent-encoded values.
pub(super) fn headers(text: Option<&str>) -> Result<HeaderMap, InvalidHeaders> {
    let mut headers = HeaderMap::new();
    for pair in text.unwrap_or_default().split(',').filter(|pair| !pair.trim().is_empty()) {
        let (name, value) = pair.split_once('=').ok_or(InvalidHeaders)?;
        let name = HeaderName::from_str(name.trim()).map_err(|_| InvalidHeaders)?;
        let value: Vec<u8> = percent_decode_str(value.trim()).collect();
        let mut value = HeaderValue::from_bytes(&value).map_err(|_| InvalidHeaders)?;
        value.set_sensitive(true);
        headers.insert(name, value);
    }
    Ok(headers)
}
