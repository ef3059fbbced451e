//! Header parsing: lists from environment variables, `Retry-After`, and host names.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use hyper::header::{DATE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use percent_encoding::percent_decode_str;

/// Headers that identify a tenant or a client and grant no access.
const PUBLIC_HEADERS: [&str; 4] = ["user-agent", "x-scope-orgid", "x-tenant", "x-tenant-id"];

/// A malformed entry of a header list. Any part of it may be a secret, so only its position is
/// kept.
#[derive(Debug)]
pub struct InvalidHeader {
    /// Position in the list, from 1.
    pub number: usize,
    /// The problem.
    pub reason: &'static str,
}

/// Parses `name=value,name=value` with percent-encoded values, the format of
/// `OTEL_EXPORTER_OTLP_HEADERS`. The values are marked as sensitive.
///
/// # Errors
///
/// [`InvalidHeader`] for the first malformed entry.
pub fn parse_headers(text: &str) -> Result<HeaderMap, InvalidHeader> {
    let mut headers = HeaderMap::new();
    for (number, pair) in (1..).zip(text.split(',').filter(|pair| !pair.trim().is_empty())) {
        let invalid = |reason| InvalidHeader { number, reason };
        let (name, value) = pair.split_once('=').ok_or(invalid("missing value"))?;
        let name = HeaderName::try_from(name.trim()).map_err(|_| invalid("invalid name"))?;
        let value: Vec<u8> = percent_decode_str(value.trim()).collect();
        let mut value = HeaderValue::from_bytes(&value).map_err(|_| invalid("invalid value"))?;
        value.set_sensitive(true);
        headers.insert(name, value);
    }
    Ok(headers)
}

/// Whether a user-supplied header may carry a credential. Vendors name their API keys freely, so
/// every header does unless it is known not to.
pub fn is_credential(name: &HeaderName) -> bool {
    !PUBLIC_HEADERS.contains(&name.as_str())
}

/// Whether a host, without a port, is this machine: a loopback address or a `localhost` name
/// (RFC 6761, section 6.3).
pub fn is_loopback(host: &str) -> bool {
    let name = host.trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    name == "localhost"
        || name.ends_with(".localhost")
        || name.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
}

/// The delay that `Retry-After` requests, as seconds or as a date (RFC 9110, section 10.2.3). A
/// date is relative to the response's `Date` if it has one, which cancels clock skew.
pub fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = |name| Some(headers.get(name)?.to_str().ok()?.trim());
    let value = text(RETRY_AFTER).filter(|value| !value.is_empty())?;
    if value.bytes().all(|byte| byte.is_ascii_digit()) {
        return Some(Duration::from_secs(value.parse().unwrap_or(u64::MAX)));
    }
    let now = text(DATE).and_then(|date| httpdate::parse_http_date(date).ok()).unwrap_or(now);
    Some(httpdate::parse_http_date(value).ok()?.duration_since(now).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_values_are_decoded_and_never_printed() {
        let headers = parse_headers("X-Scope-OrgID=a, Authorization=Bearer%20x=y, X-Part=5%");
        let headers = headers.unwrap();
        assert_eq!(headers["authorization"], "Bearer x=y");
        assert_eq!(headers["x-part"], "5%");
        assert!(!format!("{headers:?}").contains("Bearer"));
    }

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let now = httpdate::parse_http_date("Mon, 21 Sep 2026 14:00:00 GMT").unwrap();
        let delay = |value: &'static str, date: Option<&'static str>| {
            let mut headers = HeaderMap::new();
            headers.insert(RETRY_AFTER, HeaderValue::from_static(value));
            headers.extend(date.map(|date| (DATE, HeaderValue::from_static(date))));
            retry_after(&headers, now).map(|delay| delay.as_secs())
        };
        let date = "Mon, 21 Sep 2026 14:01:00 GMT";
        assert_eq!(delay("7", None), Some(7));
        assert_eq!(delay("99999999999999999999999", None), Some(u64::MAX));
        assert_eq!(delay(date, None), Some(60));
        assert_eq!(delay(date, Some("Mon, 21 Sep 2026 14:00:50 GMT")), Some(10));
        assert_eq!(delay("Mon, 21 Sep 2026 13:00:00 GMT", None), Some(0));
        assert_eq!((delay("soon", None), delay("-1", None)), (None, None));
    }

    #[test]
    fn loopback_names_are_recognised() {
        for host in ["localhost", "LOCALHOST.", "app.localhost", "127.0.0.2", "[::1]"] {
            assert!(is_loopback(host), "{host}");
        }
        for host in ["localhost.example", "127.0.0.1.example", "192.0.2.1", "tempo", ""] {
            assert!(!is_loopback(host), "{host}");
        }
    }
}
