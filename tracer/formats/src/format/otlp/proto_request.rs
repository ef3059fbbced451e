//! Reads or counts the spans of one export request, as a receiver gets it.
//!
//! A span with an invalid ID makes a file invalid. In a request only that span is rejected, which OTLP
//! calls a partial success.

use crate::format::parse::wire::{BYTES, Tag, Wire};
use raftlens_model::internal::fault::Parsed;
use raftlens_model::{Resource, Span, SpanId, TraceId, TraceSet};

use super::json_span::JsonSpanScope;
use super::proto_span::{self, map, scope};
use crate::format::builder::span_parts::new_span;
use crate::format::parse::interner::{Interner, Values};

/// A `ResourceSpans` in its request.
const GROUP: Tag = Tag { field: 1, wire_type: BYTES };
/// The resource of a `ResourceSpans`, or the scope of a `ScopeSpans`.
const HEAD: Tag = Tag { field: 1, wire_type: BYTES };
/// A `ScopeSpans` in its `ResourceSpans`, or a span in that.
const INNER: Tag = Tag { field: 2, wire_type: BYTES };

/// The IDs of a span or a link, and the further fields of a span that have IDs.
const TRACE_ID: Tag = Tag { field: 1, wire_type: BYTES };
const SPAN_ID: Tag = Tag { field: 2, wire_type: BYTES };
const PARENT_ID: Tag = Tag { field: 4, wire_type: BYTES };
const LINK: Tag = Tag { field: 13, wire_type: BYTES };

/// The spans of one request.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct ReceivedSpans {
    /// The spans with valid IDs.
    pub traces: TraceSet,
    /// The number of the other spans.
    pub rejected: u64,
}

/// Decodes an OTLP protobuf request.
///
/// # Errors
///
/// Returns the first malformed byte, and the reason.
pub fn read_request(bytes: &[u8], interner: &mut Interner) -> Parsed<ReceivedSpans> {
    let mut received = ReceivedSpans::default();
    let values = &mut Values { interner, scratch: &mut Vec::new() };
    Wire::new(bytes).fields(|wire, tag| match tag {
        GROUP => received.add_group(wire, values),
        _ => wire.skip(tag),
    })?;
    Ok(received)
}

impl ReceivedSpans {
    fn add_group(&mut self, wire: &mut Wire<'_>, values: &mut Values<'_>) -> Parsed<()> {
        let mut attributes = Vec::new();
        wire.message(|wire, tag| match tag {
            HEAD => map(wire, values).map(|found| attributes.extend(found)),
            INNER => self.add_scope(wire, values),
            _ => wire.skip(tag),
        })?;
        self.traces.resources.push(Resource { attributes });
        Ok(())
    }

    fn add_scope(&mut self, wire: &mut Wire<'_>, values: &mut Values<'_>) -> Parsed<()> {
        let (first, mut own_scope) = (self.traces.spans.len(), JsonSpanScope::default());
        wire.message(|wire, tag| match tag {
            HEAD => scope(wire, values).map(|found| own_scope = found),
            INNER => self.add_span(wire, values),
            _ => wire.skip(tag),
        })?;

        // The scope may follow its spans, and the resource is added at the end of its group.
        for span in &mut self.traces.spans[first..] {
            span.resource = self.traces.resources.len() as u32;
            span.scope_name = own_scope.name.clone();
            span.scope_version = own_scope.version.clone();
        }
        Ok(())
    }

    fn add_span(&mut self, wire: &mut Wire<'_>, values: &mut Values<'_>) -> Parsed<()> {
        let mut span = new_span();
        let (mut has_malformed_id, mut invalid_links) = (false, 0);
        wire.message(|wire, tag| {
            match tag {
                TRACE_ID | SPAN_ID | PARENT_ID if is_malformed_id(wire, tag)? => {
                    has_malformed_id = true;
                }
                LINK if !is_valid_link(*wire)? => invalid_links += 1,
                _ => return proto_span::field(wire, tag, &mut span, values),
            }
            wire.skip(tag)
        })?;
        span.attributes = values.scratch.split_off(0);
        span.dropped_links = span.dropped_links.saturating_add(invalid_links);

        if has_malformed_id || !has_ids(&span) {
            self.rejected += 1;
        } else {
            self.traces.spans.push(span);
        }
        Ok(())
    }
}

fn has_ids(span: &Span) -> bool {
    span.trace_id != TraceId(0) && span.span_id != SpanId(0)
}

/// Whether the next value is an ID of the wrong length. An empty ID is an absent one.
fn is_malformed_id(wire: &Wire<'_>, tag: Tag) -> Parsed<bool> {
    let (id, _) = wire.bytes_ahead()?;
    let id_bytes = if tag == TRACE_ID { size_of::<TraceId>() } else { size_of::<SpanId>() };
    Ok(!id.is_empty() && id.len() != id_bytes)
}

/// Whether the next value is a link whose two IDs have their lengths, and are not zero.
fn is_valid_link(mut wire: Wire<'_>) -> Parsed<bool> {
    let (mut has_trace_id, mut has_span_id) = (false, false);
    wire.message(|wire, tag| {
        let is_valid = match tag {
            TRACE_ID => &mut has_trace_id,
            SPAN_ID => &mut has_span_id,
            _ => return wire.skip(tag),
        };
        let is_malformed = is_malformed_id(wire, tag)?;
        *is_valid = wire.bytes()?.iter().any(|byte| *byte != 0) && !is_malformed;
        Ok(())
    })?;
    Ok(has_trace_id && has_span_id)
}

/// Returns the number of spans in an OTLP protobuf request without decoding them, for a caller that
/// forwards it unchanged.
///
/// # Errors
///
/// Returns the first malformed byte, and the reason.
pub fn count_spans(bytes: &[u8]) -> Parsed<u64> {
    let mut spans = 0;
    Wire::new(bytes).fields(|wire, tag| match tag {
        GROUP => wire.message(|wire, tag| match tag {
            INNER => wire.message(|wire, tag| match tag {
                INNER => {
                    spans += 1;
                    wire.message(|wire, tag| wire.skip(tag))
                }
                _ => wire.skip(tag),
            }),
            _ => wire.skip(tag),
        }),
        _ => wire.skip(tag),
    })?;
    Ok(spans)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_are_counted_and_a_cut_request_is_a_fault() {
        // Two resources, of which the first has two scopes with two spans and one.
        let span = [0x12, 0x02, 0x28, 0x01];
        let scope = |spans: usize| [&[0x12, 4 * spans as u8][..], &span.repeat(spans)].concat();
        let resource = |scopes: &[u8]| [&[0x0a, scopes.len() as u8], scopes].concat();
        let request = [resource(&[scope(2), scope(1)].concat()), resource(&scope(3))].concat();
        assert_eq!(count_spans(&request).ok(), Some(6));
        assert_eq!(count_spans(&[]).ok(), Some(0));
        for end in 1..request.len() {
            let cut = count_spans(&request[..end]);
            assert!(cut.is_err() || end == 18, "{end}");
        }
    }
}
