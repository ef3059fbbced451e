//! Detects OTLP protobuf. Protobuf has no magic number, so the prefix is matched against the schema
//! of `ExportTraceServiceRequest`: all field numbers, wire types and lengths in it must be
//! consistent.

use crate::format::parse::wire::{BYTES, FIXED32, FIXED64, VARINT, Wire};
use raftlens_model::internal::fault::Fault;

/// The length prefix of each request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Framing {
    /// No prefix: concatenated requests merge into one.
    None,
    /// A varint.
    Varint,
    /// Four bytes, big-endian, as written by the OpenTelemetry collector's file exporter.
    Fixed32,
    /// Four or eight bytes, little-endian (native byte order).
    Native32,
    Native64,
}

/// The distinctive fields of a message.
struct Shape(&'static [(u32, u32, Content)]);

#[derive(Clone, Copy)]
enum Content {
    Any,
    /// UTF-8.
    Name,
    /// An id of 16 bytes, the first field of a span.
    TraceId,
    Message(&'static Shape),
    /// One of several messages.
    OneOf(&'static [&'static Shape]),
}

use Content::{Any, Message, Name, OneOf, TraceId};

const REQUEST: Shape = Shape(&[(1, BYTES, Message(&GROUP))]);
const GROUP: Shape = Shape(&[
    (1, BYTES, Message(&RESOURCE)),
    (2, BYTES, Message(&SCOPE_SPANS)),
    (3, BYTES, Name),
    (1000, BYTES, Message(&SCOPE_SPANS)),
]);
const RESOURCE: Shape =
    Shape(&[(1, BYTES, Message(&ATTRIBUTE)), (2, VARINT, Any), (3, BYTES, Any)]);
const ATTRIBUTE: Shape = Shape(&[(1, BYTES, Name), (2, BYTES, Any)]);
const SCOPE_SPANS: Shape = Shape(&[
    (1, BYTES, Message(&SCOPE)),
    (2, BYTES, OneOf(&[&SPAN, &LOG_RECORD, &METRIC])),
    (3, BYTES, Name),
]);
const SCOPE: Shape =
    Shape(&[(1, BYTES, Name), (2, BYTES, Name), (3, BYTES, Message(&ATTRIBUTE)), (4, VARINT, Any)]);
const SPAN: Shape = Shape(&[
    (1, BYTES, TraceId),
    (2, BYTES, Any),
    (3, BYTES, Any),
    (4, BYTES, Any),
    (5, BYTES, Any),
    (6, VARINT, Any),
    (7, FIXED64, Any),
    (8, FIXED64, Any),
    (9, BYTES, Any),
    (10, VARINT, Any),
    (11, BYTES, Any),
    (12, VARINT, Any),
    (13, BYTES, Any),
    (14, VARINT, Any),
    (15, BYTES, Any),
    (16, FIXED32, Any),
]);

// A collector may write other signals to the same file; their groups have the same layout.
const LOG_RECORD: Shape = Shape(&[
    (1, FIXED64, Any),
    (2, VARINT, Any),
    (3, BYTES, Name),
    (5, BYTES, Any),
    (6, BYTES, Message(&ATTRIBUTE)),
    (7, VARINT, Any),
    (8, FIXED32, Any),
    (9, BYTES, Any),
    (10, BYTES, Any),
    (11, FIXED64, Any),
    (12, BYTES, Name),
]);
const METRIC: Shape = Shape(&[
    (1, BYTES, Name),
    (2, BYTES, Name),
    (3, BYTES, Name),
    (5, BYTES, Any),
    (7, BYTES, Any),
    (9, BYTES, Any),
    (10, BYTES, Any),
    (11, BYTES, Any),
    (12, BYTES, Message(&ATTRIBUTE)),
]);

/// Returns whether a message in the position of a span is a log record or a metric.
pub(crate) fn is_other_signal(message: &[u8]) -> bool {
    let is = |shape| fits(ProtobufChunk { bytes: message, is_whole: true }, shape, &mut 0);
    !is(&SPAN) && (is(&LOG_RECORD) || is(&METRIC))
}

/// Detects the framing of the requests in `prefix`; returns `None` if it is not OTLP.
pub(crate) fn framing_of(prefix: &[u8]) -> Option<Framing> {
    if is_request(prefix) {
        return Some(Framing::None);
    }
    if let Some((length, rest)) = prefix.split_first_chunk::<4>()
        && is_framed(u64::from(u32::from_be_bytes(*length)), rest)
    {
        return Some(Framing::Fixed32);
    }
    if let Some((length, rest)) = prefix.split_first_chunk::<8>()
        && length[4..] == [0; 4]
        && is_framed(u64::from_le_bytes(*length), rest)
    {
        return Some(Framing::Native64);
    }
    if let Some((length, rest)) = prefix.split_first_chunk::<4>()
        && length[3] == 0
        && is_framed(u64::from(u32::from_le_bytes(*length)), rest)
    {
        return Some(Framing::Native32);
    }
    let mut wire = Wire::new(prefix);
    let length = wire.varint().ok()?;
    is_framed(length, &prefix[wire.at()..]).then_some(Framing::Varint)
}

/// Whether `rest` begins with a request of `length` bytes.
fn is_framed(length: u64, rest: &[u8]) -> bool {
    let length = usize::try_from(length).unwrap_or(usize::MAX);
    length > 0 && is_request(&rest[..length.min(rest.len())])
}

fn is_request(bytes: &[u8]) -> bool {
    let mut fields = 0;
    fits(ProtobufChunk { bytes, is_whole: false }, &REQUEST, &mut fields) && fields >= 2
}

/// The content of a message, possibly truncated.
#[derive(Clone, Copy)]
struct ProtobufChunk<'a> {
    bytes: &'a [u8],
    is_whole: bool,
}

/// Returns whether `chunk` can be a message of this shape, and counts its fields.
fn fits(chunk: ProtobufChunk<'_>, shape: &Shape, fields: &mut usize) -> bool {
    let mut wire = Wire::new(chunk.bytes);
    // A field may be truncated if its message is.
    let may_end = |fault: Box<Fault>| fault.is_truncated() && !chunk.is_whole;
    while wire.has_more() {
        let tag = match wire.tag() {
            Ok(tag) => tag,
            Err(fault) => return may_end(fault),
        };
        let known = shape.0.iter().find(|known| (known.0, known.1) == (tag.field, tag.wire_type));
        let Some((_, _, content)) = known else { return false };
        *fields += 1;
        if tag.wire_type != BYTES {
            match wire.skip(tag) {
                Ok(()) => continue,
                Err(fault) => return may_end(fault),
            }
        }
        let length = match wire.varint() {
            Ok(length) => length,
            Err(fault) => return may_end(fault),
        };
        let rest = &chunk.bytes[wire.at()..];
        let is_whole = usize::try_from(length).is_ok_and(|length| length <= rest.len());
        if !is_whole && chunk.is_whole {
            return false;
        }
        let bytes = if is_whole { &rest[..length as usize] } else { rest };
        if !content_fits(ProtobufChunk { bytes, is_whole }, length, *content, fields) {
            return false;
        }
        if wire.pass(bytes.len() as u64).is_err() {
            return false;
        }
    }
    true
}

fn content_fits(
    chunk: ProtobufChunk<'_>,
    length: u64,
    content: Content,
    fields: &mut usize,
) -> bool {
    match content {
        Any => true,
        TraceId => length == 16,
        Name => match str::from_utf8(chunk.bytes) {
            Ok(_) => true,
            // Truncated in the middle of a character.
            Err(error) => error.error_len().is_none() && !chunk.is_whole,
        },
        Message(shape) => fits(chunk, shape, fields),
        OneOf(shapes) => shapes.iter().any(|shape| fits(chunk, shape, fields)),
    }
}

/// Names the message that starts with `prefix`, if it is another known protobuf trace or profile
/// format.
pub(crate) fn other_message(prefix: &[u8]) -> Option<&'static str> {
    let mut wire = Wire::new(prefix);
    let tag = wire.tag().ok()?;
    if (tag.field, tag.wire_type) != (1, BYTES) {
        return None;
    }
    let length = usize::try_from(wire.varint().ok()?).ok()?;
    let inner = &prefix[wire.at()..];
    let inner = &inner[..length.min(inner.len())];
    match inner {
        // Field 1, the sample type, holds two small integers.
        [0x08, _, 0x10, _] => Some("a pprof profile"),
        // Ids of 16 and 8 bytes, then a name or a third id.
        [0x0a, 0x10, rest @ ..] | [0x0a, 0x08, rest @ ..] => match rest.get(inner[1].into()..)? {
            [0x1a, 0x08, ..] => Some("Zipkin's protobuf"),
            [0x12, 0x08, rest @ ..]
                if rest.get(8..).is_some_and(|at| at.starts_with(&[0x1a, 8])) =>
            {
                Some("Zipkin's protobuf")
            }
            [0x12, 0x08, ..] => Some("Jaeger's protobuf"),
            _ => None,
        },
        // Perfetto packets start with a clock snapshot, a timestamp, a sequence id or sequence
        // flags.
        [0x32 | 0x40 | 0x50 | 0x68, ..] | [0xa0..=0xef, 1..=8, ..] => Some("a Perfetto trace"),
        _ => None,
    }
}
