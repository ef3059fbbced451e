//! What a span that failed says of it, alike for all failures of a kind.

use std::net::{Ipv4Addr, SocketAddrV4};

use crate::operation_names::ID;
use crate::view::messages::without_numbers;
use crate::{ArcStr, Attribute, Span, Status, Value, find};

/// Longer texts are cut.
const MAX_LENGTH: usize = 160;
/// Attributes in which a failure is told, the plainest first.
const TEXTS: [&str; 5] =
    ["error.message", "exception.message", "error.msg", "error.type", "exception.type"];

/// Systems give clients ports from here on, each connection another one.
const CLIENT_PORT_MIN: u16 = 32_768;

/// `KeyError: 'vat_id'`: the first line of what the span, its exception or its attributes say, with `*` for
/// numbers other than addresses.
#[doc(hidden)]
pub fn failure_of(span: &Span) -> Option<ArcStr> {
    let said = match &span.status {
        Status::Error(text) if !text.trim().is_empty() => text.to_string(),
        _ => exception_of(span).or_else(|| text_of(&span.attributes, &TEXTS).map(str::to_owned))?,
    };
    let line = said.trim().lines().next().unwrap_or_default();
    let cut = line.char_indices().nth(MAX_LENGTH).map_or(line, |(at, _)| &line[..at]);
    Some(alike(cut).into())
}

/// The text without numbers that differ each time; who was called stays.
fn alike(text: &str) -> String {
    let is_part = |letter: char| letter.is_ascii_digit() || letter == '.' || letter == ':';
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.find(|it: char| it.is_ascii_digit()) {
        // The number begins with its word: `item7` is one.
        let from = rest[..first].rfind(|it: char| !it.is_alphanumeric());
        let from = from.map_or(0, |at| at + rest[at..].chars().next().map_or(1, char::len_utf8));
        let (before, number) = rest.split_at(from);
        plain.push_str(before);
        let end = number.find(|it| !is_part(it)).unwrap_or(number.len());
        let address = number[..end].trim_end_matches(['.', ':']);
        let (told, length) = match address_of(address) {
            Some(told) => (told, address.len()),
            None => {
                let end = number.find(|it: char| !it.is_alphanumeric()).unwrap_or(number.len());
                (without_numbers(&number[..end]), end)
            }
        };
        plain.push_str(&told);
        rest = &number[length..];
    }
    plain + rest
}

/// An address as it is, but for the port of a client.
fn address_of(text: &str) -> Option<String> {
    if text.parse::<Ipv4Addr>().is_ok() {
        return Some(text.to_owned());
    }
    let address: SocketAddrV4 = text.parse().ok()?;
    let is_client = address.port() >= CLIENT_PORT_MIN;
    Some(if is_client { format!("{}:{ID}", address.ip()) } else { text.to_owned() })
}

/// The first exception that was recorded: the others came of it.
fn exception_of(span: &Span) -> Option<String> {
    let event = span.events.iter().find(|it| &*it.name == "exception")?;
    let kind = text_of(&event.attributes, &["exception.type"]);
    let message = text_of(&event.attributes, &["exception.message"]);
    match (kind, message) {
        (Some(kind), Some(message)) if !message.contains(kind) => {
            Some(format!("{kind}: {message}"))
        }
        (kind, message) => message.or(kind).map(str::to_owned),
    }
}

fn text_of<'a>(attributes: &'a [Attribute], keys: &[&str]) -> Option<&'a str> {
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
    fn failures_of_a_kind_say_the_same() {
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
        for (said, told) in [
            ("dial tcp 10.0.0.7:5003: connection refused", None),
            (
                "read 10.0.0.7:41234->10.0.0.9:80: reset",
                Some("read 10.0.0.7:*->10.0.0.9:80: reset"),
            ),
            ("after 1.52 s, item7é gone 2", Some("after *.* s, * gone *")),
            ("7", Some("*")),
            ("é8", Some("*")),
        ] {
            assert_eq!(of(said, &[]).as_deref(), Some(told.unwrap_or(said)));
        }
    }
}
