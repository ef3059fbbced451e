//! Extracts a normalized error message from a failed span, so that similar failures group together.

use std::net::{Ipv4Addr, SocketAddrV4};

use crate::operation_names::ID;
use crate::view::ResponseCode;
use crate::view::gaps::without_numbers;
use crate::{ArcStr, Attribute, Span, SpanKind, Status, Value, find};

/// Of a longer message, this many characters are kept from its start and from its end. Wrapped
/// errors name their cause last.
const HEAD_LENGTH: usize = 70;
const TAIL_LENGTH: usize = 90;
/// A status text that has only these words, and numbers, says no more than the status does.
const GENERIC_WORDS: [&str; 22] = [
    "a",
    "an",
    "call",
    "code",
    "error",
    "exception",
    "failed",
    "failure",
    "has",
    "http",
    "internal",
    "occurred",
    "operation",
    "request",
    "server",
    "something",
    "status",
    "true",
    "unexpected",
    "unknown",
    "went",
    "wrong",
];
/// Attributes that describe an error, most readable first.
const MESSAGE_KEYS: [&str; 5] =
    ["error.message", "exception.message", "error.msg", "error.type", "exception.type"];

/// The start of the ephemeral port range. Such ports differ per connection.
const MIN_EPHEMERAL_PORT: u16 = 32_768;

/// Returns the first line of the span's status message, exception or error attributes, such as
/// `KeyError: 'vat_id'`, followed by the root cause if a stack trace names one. Numbers other than
/// IP addresses become `*`. The HTTP or gRPC status follows.
pub fn failure_of(span: &Span) -> Option<ArcStr> {
    with_status(span, message(span).map(|message| mask_numbers(&message)))
}

/// Returns the same with its numbers, for a report on one request.
pub(super) fn exact_failure_of(span: &Span) -> Option<ArcStr> {
    with_status(span, message(span))
}

fn with_status(span: &Span, message: Option<String>) -> Option<ArcStr> {
    match (status_code(span), message) {
        (Some(code), Some(message)) if !is_generic(&message) => {
            Some(format!("{message} ({code})").into())
        }
        (code, message) => code.or(message).map(Into::into),
    }
}

/// Returns the HTTP or gRPC status of a span, if it is an error.
fn status_code(span: &Span) -> Option<String> {
    // A client fails with any error code.
    match ResponseCode::all_of(span).find(|code| code.is_error_of(SpanKind::Client))? {
        ResponseCode::Http(code) => Some(format!("HTTP {code}")),
        ResponseCode::Grpc(name) => Some(format!("gRPC {name}")),
    }
}

fn message(span: &Span) -> Option<String> {
    let status = match &span.status {
        Status::Error(text) => Some(text.trim()).filter(|text| !text.is_empty()),
        _ => None,
    };
    let raw = (status.filter(|text| !is_generic(text)).map(str::to_owned))
        .or_else(|| exception_message(span))
        .or_else(|| first_text(&span.attributes, &MESSAGE_KEYS[..3]).map(str::to_owned))
        .or_else(|| status.or(first_text(&span.attributes, &MESSAGE_KEYS)).map(str::to_owned))?;
    let line = raw.trim().lines().next().unwrap_or_default();
    let cause = root_cause(span, &raw).filter(|cause| !line.contains(cause));
    let text = cause.map_or_else(|| line.to_owned(), |cause| format!("{line}; caused by {cause}"));
    Some(shorten(&text))
}

fn is_generic(text: &str) -> bool {
    let mut words = text.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    words.all(|word| GENERIC_WORDS.iter().any(|generic| word.eq_ignore_ascii_case(generic)))
}

/// Returns the last `Caused by:` line of the message or of the exception's stack trace.
fn root_cause<'a>(span: &'a Span, message: &'a str) -> Option<&'a str> {
    let event = span.events.iter().find(|event| &*event.name == "exception");
    let stack = event.and_then(|event| first_text(&event.attributes, &["exception.stacktrace"]));
    let cause = |text: &'a str| text.rsplit_once("\nCaused by:")?.1.trim_start().lines().next();
    cause(message).or_else(|| cause(stack?))
}

/// Replaces the middle of a long message, between words, with `...`.
fn shorten(text: &str) -> String {
    let head = text.char_indices().nth(HEAD_LENGTH).map_or(text.len(), |(at, _)| at);
    let tail = text.char_indices().nth_back(TAIL_LENGTH).map_or(0, |(at, _)| at);
    if tail <= head {
        return text.to_owned();
    }
    let (head, tail) = (&text[..head], &text[tail..]);
    let head = head.rsplit_once(' ').map_or(head, |(words, _)| words);
    let tail = tail.split_once(' ').map_or(tail, |(_, words)| words);
    format!("{head} ... {tail}")
}

/// Masks the numbers in a message, but keeps addresses, which identify the callee.
pub(super) fn mask_numbers(text: &str) -> String {
    let is_part =
        |character: char| character.is_ascii_digit() || character == '.' || character == ':';
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.find(|c: char| c.is_ascii_digit()) {
        // Mask the whole word that contains the digit, as in `item7`.
        let from = rest[..first].rfind(|c: char| !c.is_alphanumeric());
        let from = from.map_or(0, |at| at + rest[at..].chars().next().map_or(1, char::len_utf8));
        let (before, number) = rest.split_at(from);
        plain.push_str(before);
        let end = number.find(|c| !is_part(c)).unwrap_or(number.len());
        let address = number[..end].trim_end_matches(['.', ':']);
        let (masked, length) = match mask_address(address) {
            Some(masked) => (masked, address.len()),
            None => {
                let end = number.find(|c: char| !c.is_alphanumeric()).unwrap_or(number.len());
                (without_numbers(&number[..end]), end)
            }
        };
        plain.push_str(&masked);
        rest = &number[length..];
    }
    plain + rest
}

/// Parses an IPv4 address with an optional port, and masks an ephemeral port.
fn mask_address(text: &str) -> Option<String> {
    if text.parse::<Ipv4Addr>().is_ok() {
        return Some(text.to_owned());
    }
    let address: SocketAddrV4 = text.parse().ok()?;
    let is_client = address.port() >= MIN_EPHEMERAL_PORT;
    Some(if is_client { format!("{}:{ID}", address.ip()) } else { text.to_owned() })
}

/// Returns the first recorded exception; later ones are its consequences.
fn exception_message(span: &Span) -> Option<String> {
    let event = span.events.iter().find(|event| &*event.name == "exception")?;
    let kind = first_text(&event.attributes, &["exception.type"]);
    let message = first_text(&event.attributes, &["exception.message"]);
    match (kind, message) {
        (Some(kind), Some(message)) if !message.contains(kind) => {
            Some(format!("{kind}: {message}"))
        }
        (kind, message) => message.or(kind).map(str::to_owned),
    }
}

fn first_text<'a>(attributes: &'a [Attribute], keys: &[&str]) -> Option<&'a str> {
    let texts = keys.iter().filter_map(|key| find(attributes, key)).filter_map(Value::as_str);
    texts.map(str::trim).find(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SpanEvent;

    fn exception(attributes: &[(&str, &str)]) -> SpanEvent {
        let attribute = |(key, text): &(&str, &str)| Attribute {
            key: (*key).into(),
            value: Value::Str((*text).into()),
        };
        SpanEvent {
            time_ns: 0,
            name: "exception".into(),
            attributes: attributes.iter().map(attribute).collect(),
            dropped_attributes: 0,
        }
    }

    #[test]
    fn an_error_type_is_a_failure_unless_the_status_is_ok() {
        use crate::view::SpanView as _;

        for (status, error_type, expected) in [
            (Status::Unset, "timeout", Some("timeout")),
            (Status::Unset, "", None),
            (Status::Ok, "timeout", None),
        ] {
            let value = Value::Str(error_type.into());
            let attributes = vec![Attribute { key: "error.type".into(), value }];
            let span = Span { status, attributes, ..Span::default() };

            assert_eq!(span.has_failed(), expected.is_some(), "{span:?}");
            assert_eq!(span.failure().as_deref(), expected);
        }
    }

    #[test]
    fn similar_failures_normalize_to_one_message() {
        let of = |status: &str, events: &[(&str, &str)]| {
            let status = Status::Error(status.into());
            failure_of(&Span { status, events: vec![exception(events)], ..Span::default() })
        };
        let kind = ("exception.type", "TimeoutError");
        let message = ("exception.message", "no answer after 250 ms\nat line 7");
        assert_eq!(of("order 17 is gone", &[kind]).as_deref(), Some("order * is gone"));
        assert_eq!(
            of(" ", &[kind, message]).as_deref(),
            Some("TimeoutError: no answer after * ms")
        );
        assert_eq!(of("", &[kind]).as_deref(), Some("TimeoutError"));
        assert_eq!(of("", &[]), None);
        assert_eq!(of("An error occurred", &[kind]).as_deref(), Some("TimeoutError"));
        assert_eq!(of("An error occurred", &[]).as_deref(), Some("An error occurred"));
        let stack =
            ("exception.stacktrace", "Oops\n\tat a\nCaused by: A\nCaused by: disk full\n\tat b");
        assert_eq!(of("no save", &[stack]).as_deref(), Some("no save; caused by disk full"));
        let wrapped =
            of(&format!("fetch: {}connection refused", "retry: ".repeat(40)), &[]).unwrap();
        assert!(wrapped.starts_with("fetch: ") && wrapped.ends_with(": connection refused"));
        assert!(wrapped.contains(" ... ") && wrapped.len() < 170, "{wrapped}");
        for (raw, masked) in [
            ("dial tcp 10.0.0.7:5003: connection refused", None),
            (
                "read 10.0.0.7:41234->10.0.0.9:80: reset",
                Some("read 10.0.0.7:*->10.0.0.9:80: reset"),
            ),
            ("after 1.52 s, item7é gone 2", Some("after *.* s, * gone *")),
            ("7", Some("*")),
            ("é8", Some("*")),
        ] {
            assert_eq!(of(raw, &[]).as_deref(), Some(masked.unwrap_or(raw)));
        }
    }
}
