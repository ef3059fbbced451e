//! Headers for a tenant or a token, as a variable of the environment lists them.

use std::str::FromStr;

use percent_encoding::percent_decode_str;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

/// A text is no list of headers. It may hold secrets, so nothing of it is kept.
#[derive(Debug)]
pub(super) struct NoHeaders;

/// The headers in `text`, as `OTEL_EXPORTER_OTLP_HEADERS` has them: with `%20` for a blank.
pub(super) fn headers(text: Option<&str>) -> Result<HeaderMap, NoHeaders> {
    let mut headers = HeaderMap::new();
    for pair in text.unwrap_or_default().split(',').filter(|pair| !pair.trim().is_empty()) {
        let (name, value) = pair.split_once('=').ok_or(NoHeaders)?;
        let name = HeaderName::from_str(name.trim()).map_err(|_| NoHeaders)?;
        let value: Vec<u8> = percent_decode_str(value.trim()).collect();
        let mut value = HeaderValue::from_bytes(&value).map_err(|_| NoHeaders)?;
        value.set_sensitive(true);
        headers.insert(name, value);
    }
    Ok(headers)
}
