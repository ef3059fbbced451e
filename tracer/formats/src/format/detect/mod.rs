//! Detects the format of an input from its content. File names are unreliable: Jaeger's UI saves
//! both its own format and OTLP as `.json`.
//!
//! `KINDS` lists every supported kind with its detection predicate and its reader. To add a kind,
//! add a row and a [`Reader`](super::reader::Reader).

pub mod embedded;
mod input_format;
pub(crate) mod kinds;
mod look_alikes;
mod unsupported;

use super::error::FormatError;
use super::file_format::Format;
use super::probe::prefix::InputPrefix;
use crate::extensions::{EXTENSIONS, KINDS};

pub use input_format::{InputFormat, UnknownInputFormat};
pub use kinds::{GENERIC, INFER, Kind, TABLE};
pub use look_alikes::has_spans;
pub use unsupported::allows_inference;

/// Number of bytes at the start of an input that detection sees at least.
pub const PREFIX_BYTES: usize = 64 * 1024;
/// Up to this many bytes, trying every kind on a prefix takes some milliseconds.
const LONG_DOCUMENT_BYTES: usize = 1 << 20;

/// Detects the format of the input that starts with `prefix`; 64 KB suffice for most inputs. The
/// prefix must be decompressed, which [`read`](super::read()) and
/// [`stream`](super::stream()) do automatically.
///
/// An input without its own [`Format`] variant, such as an SDK's console output, is reported as the
/// format whose spans it contains. [`SpanStream::kind`](super::SpanStream::kind) is more
/// specific.
///
/// # Errors
///
/// Returns [`FormatError::Empty`], [`FormatError::Unsupported`] for a recognized but unsupported
/// format, or [`FormatError::Unknown`].
pub fn detect(prefix: &[u8]) -> Result<Format, FormatError> {
    kind(prefix).map(|kind| kind.format)
}

/// Detects the kind of the input that starts with `prefix`.
pub(crate) fn kind(prefix: &[u8]) -> Result<&'static Kind, FormatError> {
    let extensions = || EXTENSIONS.iter();
    match known_kind(prefix) {
        Ok(kind) => Ok(extensions().find_map(|it| it.better_kind(kind, prefix)).unwrap_or(kind)),
        Err(error) => {
            let fallback = extensions().find_map(|it| it.fallback_kind(prefix, &error));
            fallback
                .or_else(|| extensions().find_map(|it| it.last_kind(prefix, &error)))
                .ok_or(error)
        }
    }
}

/// Returns the kind that searches the rest of an input for a known line, if `prefix` was rejected
/// with `error` and more follows.
pub(crate) fn searching_kind(prefix: &[u8], error: &FormatError) -> Option<&'static Kind> {
    let input = InputPrefix::new(prefix);
    let has_lines = input.text.contains(&b'\n') || input.is_json();
    let kind = EXTENSIONS.iter().find_map(|extension| extension.searching_kind());
    kind.filter(|_| has_lines && (error.is_unrelated() || allows_inference(error)))
}

/// Like `kind`, but without the inference fallback, for data that the user did not explicitly pass
/// as traces.
pub fn known_kind(prefix: &[u8]) -> Result<&'static Kind, FormatError> {
    let beginning = InputPrefix::new(prefix);
    if let Some(kind) = KINDS.iter().copied().find(|kind| (kind.recognizes)(&beginning)) {
        return Ok(kind);
    }
    Err(unsupported::why(&beginning))
}

/// Returns whether `prefix`, which is of this kind, has JSON lines without trace IDs in the envelope of
/// a container runtime.
pub(crate) fn is_access_log(kind: &Kind, prefix: &[u8]) -> bool {
    let has = |text: &str| memchr::memmem::find(prefix, text.as_bytes()).is_some();
    let has_trace_ids =
        ["trace_id", "traceId", "traceID", "TraceId", "TraceID"].into_iter().any(has);

    kind.name == embedded::EMBEDDED
        && [" stdout F {", " stderr F {"].into_iter().any(has)
        && !has_trace_ids
        && embedded::first_document(prefix).is_some_and(|(_, inner)| inner.name == GENERIC)
}

/// Returns whether `prefix` is the long start of one JSON object in no standard format. No other kind of
/// spans is read in parts, so the costly detection of those can wait for the end of the object.
pub(crate) fn needs_whole_document(prefix: &[u8]) -> bool {
    if prefix.len() < LONG_DOCUMENT_BYTES {
        return false;
    }

    let input = InputPrefix::new(prefix);
    let is_open_object = input.is_open() && !input.keys.is_empty();
    is_open_object && !kinds::STREAMED_JSON.iter().any(|kind| (kind.recognizes)(&input))
}

/// Returns whether a longer `prefix` may identify the format.
pub(crate) fn is_open(prefix: &[u8]) -> bool {
    InputPrefix::new(prefix).is_open()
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
    fn formats_are_detected_by_their_keys() {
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
    fn an_exceeded_limit_is_named() {
        let deep = r#"{"name":"[\"[","children":["#.repeat(70) + &"]}".repeat(70);
        assert!(name(&deep).contains("limit of 128 objects and arrays"), "{}", name(&deep));
        let shallow = format!(r#"{{"name":"{}"}}"#, "[".repeat(200));
        assert!(name(&shallow).contains("the keys name"), "{}", name(&shallow));
        let wide = "column,".repeat(16_000);
        assert!(name(&wide).contains("limit of 64 KiB"), "{}", name(&wide));
    }

    #[test]
    fn unsupported_formats_are_rejected_by_name() {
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
            (&b"\x1f\x8b\x08\x00"[..], "compressed twice"),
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
