//! Headers for a tenant or a token, as a variable of the environment lists them.

use std::str::FromStr;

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
        let value = decoded(value.trim());
        let mut value = HeaderValue::from_bytes(&value).map_err(|_| NoHeaders)?;
        value.set_sensitive(true);
        headers.insert(name, value);
    }
    Ok(headers)
}

/// The bytes behind `%20` and the like. A percent sign that begins no such thing stays.
pub(super) fn decoded(text: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        let digits = after.get(..2).filter(|it| it.iter().all(u8::is_ascii_hexdigit));
        let digits = digits.and_then(|digits| str::from_utf8(digits).ok());
        let byte = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        let (byte, length) = match (first, byte) {
            (b'%', Some(byte)) => (byte, 2),
            _ => (*first, 0),
        };
        bytes.push(byte);
        rest = &after[length..];
    }
    bytes
}
