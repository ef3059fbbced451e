//! Embeds the recorded spans in the simplified spans that a trace viewer displays.
//!
//! A display span has the scope [`SCOPE`]. One of them carries the recorded spans in events named
//! [`EVENT`]. Every reader in `format` extracts them, so charts, verdicts and
//! conversions work on the recorded spans. The payload is gzipped OTLP protobuf in base64, which
//! makes about fifty spans as large as three plain ones.

use std::io::{Read as _, Write as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use raftlens_model::internal::stored_verdicts;
use raftlens_model::{ArcStr, Attribute, Resource, Span, SpanEvent, SpanKind, TraceSet, Value};

use super::{ReadOptions, SpanStream};
use crate::format::file_format::Format;
use crate::format::write::write;

pub(crate) use raftlens_model::internal::parts;

/// Instrumentation scope of the display spans, which exist only for viewers.
pub const SCOPE: &str = "raftlens.reader_view";
/// Name of the event that carries the recorded spans.
pub const EVENT: &str = "recorded";
/// Attribute with the number of embedded spans, for display only.
const SPANS: &str = "recorded.spans";
/// Attribute with the compressed spans, or with their first part.
const PACKED: &str = "recorded.otlp_gzip";
/// Maximum number of spans per event.
const MAX_SPANS: usize = 1_000;
/// Maximum decompressed size of one event in bytes: a thousand spans of 64 KB.
const MAX_DECOMPRESSED_BYTES: u64 = 64 << 20;
/// Maximum decompressed size of all events of a set, in bytes.
const MAX_TOTAL_DECOMPRESSED_BYTES: u64 = 1 << 30;

/// Compresses `spans`, which belong to `traces`, into events at `time_ns`. Returns no events if
/// there are no spans.
pub fn enclose(traces: &TraceSet, spans: &[&Span], time_ns: u64) -> Vec<SpanEvent> {
    Embedding::COMPACT.enclose(traces, spans, time_ns)
}

/// How spans are embedded.
#[derive(Clone, Copy)]
pub struct Embedding<'a> {
    edit: &'a (dyn Fn(&mut Span) + Sync),
    compression: Compression,
}

impl<'a> Embedding<'a> {
    /// For files: unchanged, at zlib's default level.
    pub const COMPACT: Embedding<'static> =
        Embedding { edit: &|_| {}, compression: Compression::new(6) };

    /// For a send: changed by `edit`, at zlib's fastest level. That builds no Huffman tree, which takes
    /// most of the time for the few spans of a request.
    pub fn fast(edit: &'a (dyn Fn(&mut Span) + Sync)) -> Embedding<'a> {
        Embedding { edit, compression: Compression::fast() }
    }

    /// As [`enclose`].
    pub fn enclose(self, traces: &TraceSet, spans: &[&Span], time_ns: u64) -> Vec<SpanEvent> {
        let chunks = spans.chunks(MAX_SPANS);
        chunks.map(|chunk| event(&compress(traces, chunk, self), chunk.len(), time_ns)).collect()
    }
}

fn event(packed: &str, spans: usize, time_ns: u64) -> SpanEvent {
    let count = i64::try_from(spans).unwrap_or(i64::MAX);
    let mut attributes = vec![Attribute { key: SPANS.into(), value: Value::Int(count) }];
    attributes.extend(parts::split(PACKED, packed));

    SpanEvent { time_ns, name: ArcStr::from(EVENT), attributes, dropped_attributes: 0 }
}

fn compress(traces: &TraceSet, spans: &[&Span], embedding: Embedding<'_>) -> String {
    // Include only the referenced resources, so that each event is self-contained.
    let mut set = TraceSet::default();
    let mut known: Vec<u32> = Vec::new();
    for span in spans {
        let place = known.iter().position(|index| *index == span.resource).unwrap_or_else(|| {
            known.push(span.resource);
            let resource = traces.resources.get(span.resource as usize);
            set.resources.push(resource.cloned().unwrap_or_default());
            known.len() - 1
        });
        let resource = u32::try_from(place).unwrap_or_default();
        set.spans.push(Span { resource, ..Span::clone(span) });
    }
    set.spans.iter_mut().for_each(embedding.edit);

    let mut packer = GzEncoder::new(Vec::new(), embedding.compression);
    // Writing to memory cannot fail.
    let written = write(&set, &mut packer, Format::OtlpProtobuf);
    let bytes = written.and_then(|()| packer.flush()).and_then(|()| packer.finish());
    STANDARD.encode(bytes.unwrap_or_default())
}

/// Replaces the display spans with the recorded spans that they carry. Other spans are unchanged.
/// A display span with a corrupt or missing payload is kept as it is; see [`damaged`].
pub fn open(traces: TraceSet) -> TraceSet {
    if !traces.spans.iter().any(|span| *span.scope_name == *SCOPE) {
        return traces;
    }
    let TraceSet { resources, spans } = traces;
    let mut opened = MergedSet::default();
    let mut explanations = Vec::new();
    let mut bytes_left = MAX_TOTAL_DECOMPRESSED_BYTES;
    for span in spans {
        match recorded(&span, &mut bytes_left) {
            Some(recorded) => {
                explanations.extend(stored_verdicts::extract(&span));
                recorded.into_iter().for_each(|set| opened.take(set));
            }
            None => opened.push(&resources, span),
        }
    }
    if !explanations.is_empty() {
        opened.traces.resources.push(stored_verdicts::to_resource(explanations));
    }
    opened.traces
}

/// A set merged from other sets, with only the resources that its spans refer to.
#[derive(Default)]
struct MergedSet {
    traces: TraceSet,
}

impl MergedSet {
    fn push(&mut self, resources: &[Resource], span: Span) {
        let resource = resources.get(span.resource as usize).cloned().unwrap_or_default();
        let resource = self.place_of(resource);
        self.traces.spans.push(Span { resource, ..span });
    }

    fn take(&mut self, more: TraceSet) {
        let places: Vec<u32> =
            more.resources.into_iter().map(|resource| self.place_of(resource)).collect();
        self.traces.spans.extend(more.spans.into_iter().map(|span| {
            let resource = places.get(span.resource as usize).copied().unwrap_or_default();
            Span { resource, ..span }
        }));
    }

    fn place_of(&mut self, resource: Resource) -> u32 {
        let known = &mut self.traces.resources;
        let place = known.iter().rposition(|known| *known == resource).unwrap_or_else(|| {
            known.push(resource);
            known.len() - 1
        });
        u32::try_from(place).unwrap_or_default()
    }
}

/// Counts the display spans whose payload [`open`] could not read.
pub fn damaged(opened: &TraceSet) -> usize {
    let displayed = opened.spans.iter().filter(|span| *span.scope_name == *SCOPE);
    displayed.filter(|span| is_request(span) || payloads(span).next().is_some()).count()
}

/// Whether a display span stands for a request, and so was written with a payload.
fn is_request(span: &Span) -> bool {
    span.parent_span_id.is_none() || span.kind == SpanKind::Server
}

fn payloads(span: &Span) -> impl Iterator<Item = &SpanEvent> {
    span.events.iter().filter(|event| *event.name == *EVENT)
}

/// Returns the spans that replace a display span; `None` for a damaged one, and for any other span.
fn recorded(span: &Span, bytes_left: &mut u64) -> Option<Vec<TraceSet>> {
    if *span.scope_name != *SCOPE {
        return None;
    }

    let texts = payloads(span).filter_map(|event| parts::join(&event.attributes, PACKED));
    let sets: Vec<TraceSet> =
        texts.map(|text| decompress(&text, bytes_left)).collect::<Option<_>>()?;
    let is_lost = sets.is_empty() && (is_request(span) || payloads(span).next().is_some());
    (!is_lost).then_some(sets)
}

fn decompress(text: &str, bytes_left: &mut u64) -> Option<TraceSet> {
    let packed = STANDARD.decode(text).ok()?;
    let limit = MAX_DECOMPRESSED_BYTES.min(*bytes_left);
    let mut bytes = Vec::new();
    GzDecoder::new(&packed[..]).take(limit.saturating_add(1)).read_to_end(&mut bytes).ok()?;
    let length = bytes.len() as u64;
    if length > limit {
        return None;
    }
    *bytes_left -= length;
    let stream = SpanStream::open(&bytes[..], &Format::OtlpProtobuf.into(), ReadOptions::default());
    let (report, _) = stream.ok()?.read_whole();
    // Recorded spans never embed others; allowing it would permit unbounded nesting.
    let is_recorded = report.traces.spans.iter().all(|span| *span.scope_name != *SCOPE);
    (report.error.is_none() && is_recorded).then_some(report.traces)
}
