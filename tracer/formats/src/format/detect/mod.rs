//! Tells what an input is by what it contains. File names lie: Jaeger's UI calls both its own form and
//! OTLP `.json`.
//!
//! [`KINDS`] is the one table of all that is read, each with "is it this?" and what reads it. A new
//! kind is a row there and a [`Reader`](crate::format::reader::Reader).

mod beginning;
mod kinds;
mod look_alikes;
pub(super) mod protobuf;
mod refused;

use crate::format::flat::inferred::finds_more;
use crate::format::{Format, FormatError};

pub(crate) use beginning::Beginning;
pub(crate) use kinds::{FLAT, INFERRED, KINDS, Kind, TABLE};

/// Tells the format of the trace that begins with `prefix`; the first 64 KB are enough for most.
/// Packed bytes must be unpacked before; [`read`](crate::format::read()) and
/// [`stream`](crate::format::stream()) do that themselves.
///
/// What is read and has no name of its own in [`Format`], such as the console output of an SDK, has
/// that of the format whose spans it prints; [`SpanStream::kind`](crate::format::SpanStream::kind)
/// says more.
///
/// # Errors
///
/// [`FormatError::Empty`], [`FormatError::Unsupported`] with the name of a format that is known
/// but not read, or [`FormatError::Unknown`].
pub fn detect(prefix: &[u8]) -> Result<Format, FormatError> {
    kind(prefix).map(|kind| kind.format)
}

/// The kind of the input that begins with `prefix`.
pub(crate) fn kind(prefix: &[u8]) -> Result<&'static Kind, FormatError> {
    let better = |kind: &'static Kind| {
        let is_it = kind.name == FLAT && finds_more(&Beginning::new(prefix));
        if is_it { &INFERRED } else { kind }
    };
    known_kind(prefix).map(better).or_else(|error| {
        let is_it = refused::leaves_doubt(&error) && (INFERRED.is_it)(&Beginning::new(prefix));
        if is_it { Ok(&INFERRED) } else { Err(error) }
    })
}

/// The same without the last resort, for what stands among things that nobody gave as traces.
pub(crate) fn known_kind(prefix: &[u8]) -> Result<&'static Kind, FormatError> {
    let beginning = Beginning::new(prefix);
    if let Some(kind) = KINDS.iter().find(|kind| (kind.is_it)(&beginning)) {
        return Ok(kind);
    }
    Err(refused::why(&beginning))
}

/// The kind that `format` names, and none of those that only hold such spans.
pub(crate) fn kind_of(format: Format) -> &'static Kind {
    let name = format.to_string();
    KINDS.iter().find(|kind| kind.format == format && kind.name == name).unwrap_or(&KINDS[0])
}

/// Whether more of an input that begins with `prefix` may say what it is.
pub(crate) fn is_open(prefix: &[u8]) -> bool {
    Beginning::new(prefix).is_open()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> String {
        match detect(text.as_bytes()) {
            Ok(format) => format.name().to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn formats_are_told_by_their_keys() {
        for (text, expected) in [
            (r#"{"resourceSpans":[]}"#, "otlp-jsonl"),
            ("{\"resourceSpans\":[]}\n{\"resourceSpans\":[]}\n", "otlp-jsonl"),
            ("{\n \"resourceSpans\": []\n}\n", "otlp-json"),
            ("\u{feff}{\n \"x\":{\"data\":[\"}\\\"\"]}, \"resourceSpans\": []\n}", "otlp-json"),
            (r#"{"result":{"resourceSpans":[]}}"#, "otlp-jsonl"),
            ("{}", "otlp-jsonl"),
            (r#"{"batches":[]}"#, "otlp-jsonl"),
            (r#"{"trace":{"resourceSpans":[]}}"#, "otlp-jsonl"),
            ("[\n{\"resourceSpans\":[]}\n]", "otlp-json"),
            (r#"{"total":0,"data":[]}"#, "jaeger"),
            (r#"{"spans":[],"processes":{}}"#, "jaeger"),
            (r#"[{"traceID":"1","spans":[]}]"#, "jaeger"),
            (r#"{"displayTimeUnit":"ns","traceEvents":[]}"#, "chrome"),
            (r#"[{"name":"a","ph":"B"}"#, "chrome"),
            (r#"[{"traceId":"1","id":"2"}]"#, "zipkin"),
            (r#"[[{"traceId":"1","id":"2"}]]"#, "zipkin"),
            (r#"{"traceId":"1","id":"2"}"#, "zipkin"),
            (r#"[{"traceId":"1","id":"2","binaryAnnotations":[]}]"#, "zipkin"),
            (r#"{"resourceSpans":[{"scopeSpans":[{"spans":[{"name":"cut he"#, "otlp-jsonl"),
        ] {
            assert_eq!(name(text), expected, "{text}");
        }
    }

    #[test]
    fn what_is_not_read_is_refused_by_name() {
        for (text, expected) in [
            ("", "empty"),
            ("  \n", "empty"),
            ("hello", "it begins with \"hello\""),
            (r#"{"name":"x","spam":[1]}"#, "the keys name, spam"),
            (r#"{"result":{"spans":[]}}"#, "Jaeger's protobuf JSON"),
            (r#"{"spans":[{"traceId":"AAAA","startTime":"2026-"}]}"#, "Jaeger's protobuf JSON"),
            (r#"{"traceID":"1","spanID":"2","startTimeMillis":3}"#, "Elasticsearch"),
            (r#"{"took":1,"hits":{"hits":[{"_source":{}}]}}"#, "Elasticsearch"),
            ("[1,2]", "a list without objects"),
        ] {
            assert!(name(text).contains(expected), "{text:?} gave {:?}", name(text));
        }
        for (bytes, expected) in [
            (&b"\x1f\x8b\x08\x00"[..], "packed twice"),
            (b"\x0a\x04\x08\x01\x10\x02\x0a\x04\x08\x03\x10\x04", "pprof"),
            (b"\x0a\x40\x0a\x10ABCDEFGHABCDEFGH\x1a\x08ABCDEFGH", "Zipkin's protobuf"),
            (b"\x0a\x40\x0a\x10ABCDEFGHABCDEFGH\x12\x08ABCDEFGH\x1a\x04read", "Jaeger's protobuf"),
            (b"\x0a\x10\x50\x01\xa2\x01\x00\x00", "Perfetto"),
            (b"\x80\x01\x00\x01\x00\x00", "Thrift"),
            (b"\xff\xd8\xff\xe0\x00", "it begins with"),
        ] {
            let error = detect(bytes).unwrap_err().to_string();
            assert!(error.contains(expected), "{bytes:?} gave {error}");
        }
    }
}
