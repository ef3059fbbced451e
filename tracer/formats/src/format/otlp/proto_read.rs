//! Reads OTLP protobuf: one `ExportTraceServiceRequest` or a sequence of them, with or without
//! length prefixes.
//!
//! The outer messages are parsed incrementally with an explicit stack, so a window of a few spans
//! suffices for a request of any size. Spans, resources and scopes are parsed whole.

use crate::format::parse::wire::{BYTES, Tag, Wire};
use raftlens_model::TraceSet;
use raftlens_model::internal::fault::{Fault, Parsed};

use super::groups::Groups;
use super::proto_span::{last_span, map, scope};
use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::probe::protobuf::{Framing, is_other_signal};
use crate::format::reader::Reader;

/// The type of an open outer message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ProtoReadLevel {
    /// `ExportTraceServiceRequest`, which is laid out like `TracesData`.
    Request,
    /// `ResourceSpans`.
    Group,
    /// `ScopeSpans`.
    Scope,
}

/// A span in its `ScopeSpans`.
const SPAN: Tag = Tag { field: 2, wire_type: BYTES };

/// Incremental reader for OTLP protobuf.
pub(crate) struct OtlpProtobuf {
    framing: Framing,
    /// Stack of open messages, each with its end offset in the input.
    open: Vec<(ProtoReadLevel, u64)>,
    /// Input offset of the end of the field being skipped.
    skipped_to: u64,
    groups: Groups,
}

impl Reader for OtlpProtobuf {
    fn advance(
        &mut self,
        Chunk { bytes, before }: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut wire = Wire::new(bytes);
        while builder.traces.spans.len() < max_spans {
            let start = wire.at();
            let outcome = match self.span_ahead(&wire, before as u64) {
                Some(span_and_rest) => self.span(&mut wire, span_and_rest, builder),
                None => self.step(&mut wire, before as u64, builder),
            };
            if let Err(fault) = outcome {
                // A skipped field need not fit into the window.
                let is_skipping = ((before + start) as u64) < self.skipped_to;
                return (if is_skipping { wire.at() } else { start }, Err(fault));
            }
        }
        (wire.at(), Ok(()))
    }

    fn end(&mut self, rest: Chunk<'_>, _: &mut Builder) -> Parsed<()> {
        match self.is_between(rest.before) && rest.bytes.is_empty() {
            true => Ok(()),
            false => Err(Fault::cut(rest.bytes.len())),
        }
    }

    /// Assigns the resource to the last spans.
    fn finish(&mut self, builder: &mut Builder) {
        self.groups.end_resource(builder);
    }

    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        self.groups.take_batch(builder)
    }
}

impl OtlpProtobuf {
    pub(crate) fn new(framing: Framing) -> Self {
        // Without length prefixes, concatenated requests form one long request.
        let open = match framing {
            Framing::None => vec![(ProtoReadLevel::Request, u64::MAX)],
            Framing::Varint | Framing::Fixed32 | Framing::Native32 | Framing::Native64 => {
                Vec::new()
            }
        };
        OtlpProtobuf { framing, open, skipped_to: 0, groups: Groups::default() }
    }

    /// Whether a request may end at byte `at` of the input.
    fn is_between(&self, at: usize) -> bool {
        let at = at as u64;
        let is_unframed = matches!(self.open[..], [(ProtoReadLevel::Request, u64::MAX)]);
        at >= self.skipped_to && (is_unframed || self.open.iter().all(|(_, end)| *end == at))
    }

    /// Fast path: returns the next field and the bytes after it, if it is a span. Also returns
    /// `None` for a span that needs the checks of [`step`](Self::step).
    #[inline]
    fn span_ahead<'a>(&self, wire: &Wire<'a>, before: u64) -> Option<(&'a [u8], &'a [u8])> {
        let (ProtoReadLevel::Scope, end) = *self.open.last()? else { return None };
        let (span, rest) = wire.field_ahead(SPAN)?;
        let is_inside = before + wire.offset_of_rest(rest) as u64 <= end;
        let is_skipped = before + (wire.at() as u64) < self.skipped_to;
        (is_inside && !is_skipped).then_some((span, rest))
    }

    /// Reads a span.
    #[inline(never)]
    fn span<'a>(
        &mut self,
        wire: &mut Wire<'a>,
        span_and_rest: (&'a [u8], &'a [u8]),
        builder: &mut Builder,
    ) -> Parsed<()> {
        self.groups.push_blank(builder);
        let outcome = last_span(wire, span_and_rest, builder);
        if !matches!(outcome, Ok(true)) {
            builder.traces.spans.pop();
            return Self::not_a_span(span_and_rest.0, builder, outcome);
        }
        self.groups.take_last(builder);
        Ok(())
    }

    /// Counts a message in the position of a span: a span without an id, or a log record or metric,
    /// whose groups have the same layout.
    #[cold]
    fn not_a_span(message: &[u8], builder: &mut Builder, outcome: Parsed<bool>) -> Parsed<()> {
        match outcome {
            Ok(_) => builder.notices.without_id += 1,
            Err(fault) if fault.is_truncated() || !is_other_signal(message) => return Err(fault),
            Err(_) => builder.notices.other_signals += 1,
        }
        Ok(())
    }

    /// Parses the next item. On failure the state is unchanged, so the call can be retried with
    /// more bytes.
    fn step(&mut self, wire: &mut Wire<'_>, before: u64, builder: &mut Builder) -> Parsed<()> {
        let at = before + wire.at() as u64;
        if at < self.skipped_to {
            return wire.pass(self.skipped_to - at);
        }
        let Some((level, end)) = self.open.last().copied() else {
            return self.begin_request(wire, before);
        };
        if at == end {
            self.open.pop();
            if level == ProtoReadLevel::Group {
                self.groups.end_resource(builder);
            }
            return Ok(());
        }
        let tag = wire.tag()?;
        if tag.wire_type != BYTES {
            wire.skip(tag)?;
            return within(wire, before, end);
        }
        let at_length = *wire;
        let length = wire.varint()?;
        let inner = (before + wire.at() as u64).saturating_add(length);
        if inner > end {
            return Err(Fault::syntax(
                at_length.at(),
                format!("a field of {length} bytes reaches beyond its message"),
            ));
        }
        self.field(wire, builder, ProtoReadField { level, tag, at_length, inner })
    }

    fn field<'a>(
        &mut self,
        wire: &mut Wire<'a>,
        builder: &mut Builder,
        of: ProtoReadField<'a>,
    ) -> Parsed<()> {
        match (of.level, of.tag.field) {
            (ProtoReadLevel::Scope, 2) => {
                *wire = of.at_length;
                let span_and_rest = wire.bytes_ahead()?;
                self.span(wire, span_and_rest, builder)?;
            }
            (ProtoReadLevel::Request, 1) => {
                self.open.push((ProtoReadLevel::Group, of.inner));
                self.groups.begin_resource(builder);
            }
            // The second field number is used by files from before 2022.
            (ProtoReadLevel::Group, 2 | 1000) => {
                self.open.push((ProtoReadLevel::Scope, of.inner));
                self.groups.begin_scope(builder);
            }
            (ProtoReadLevel::Group, 1) => {
                *wire = of.at_length;
                let attributes = map(wire, &mut builder.values())?;
                self.groups
                    .set_resource(builder, attributes)
                    .map_err(|reason| Fault::invalid(wire.at(), reason))?;
            }
            (ProtoReadLevel::Scope, 1) => {
                *wire = of.at_length;
                let scope = scope(wire, &mut builder.values())?;
                builder.lost_scope_attributes += scope.attributes;
                self.groups
                    .set_scope(builder, scope.name, scope.version)
                    .map_err(|reason| Fault::invalid(wire.at(), reason))?;
            }
            _ => self.skipped_to = of.inner,
        }
        Ok(())
    }

    /// Reads a request's length prefix.
    fn begin_request(&mut self, wire: &mut Wire<'_>, before: u64) -> Parsed<()> {
        let length = match self.framing {
            Framing::Fixed32 => u64::from(wire.fixed32()?.swap_bytes()),
            Framing::Native32 => u64::from(wire.fixed32()?),
            Framing::Native64 => wire.fixed64()?,
            Framing::None | Framing::Varint => wire.varint()?,
        };
        let end = (before + wire.at() as u64).saturating_add(length);
        self.open.push((ProtoReadLevel::Request, end));
        Ok(())
    }
}

/// A length-delimited field of an outer message.
struct ProtoReadField<'a> {
    level: ProtoReadLevel,
    tag: Tag,
    /// The cursor, positioned at the field's length.
    at_length: Wire<'a>,
    /// The field's end offset in the input.
    inner: u64,
}

/// Checks that a field without a length does not overrun its message.
fn within(wire: &Wire<'_>, before: u64, end: u64) -> Parsed<()> {
    match before + wire.at() as u64 > end {
        true => Err(Fault::syntax(wire.at(), "a field reaches beyond its message")),
        false => Ok(()),
    }
}
