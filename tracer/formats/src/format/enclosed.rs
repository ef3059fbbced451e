//! What was recorded, inside of what is shown: a file that people open in a viewer holds the spans that
//! they see, and within them, packed, the spans that those stand for.
//!
//! A span that is shown in the place of others has the scope [`SCOPE`]; one of them has the others in
//! events named [`EVENT`]. Every reader of [`format`](mod@crate::format) opens them, so that charts,
//! verdicts and conversions work on what was recorded. It is OTLP protobuf, packed with gzip, in base64:
//! some fifty spans are then as large as three of them.

use std::io::{Read as _, Write as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use crate::format::{self, Format};
use raftlens_model::{
    ArcStr, Attribute, Resource, Span, SpanEvent, TraceSet, Value, find, remembered,
};

/// The scope of spans that are there for viewers alone.
pub const SCOPE: &str = "raftlens.reader_view";
/// The name of the event that has what was recorded.
pub const EVENT: &str = "recorded";
/// How many spans it has; for people.
const SPANS: &str = "recorded.spans";
/// The spans, packed.
const PACKED: &str = "recorded.otlp_gzip";
/// One event has no more spans than so many.
const SPANS_MAX: usize = 1_000;
/// What an event unpacks to at most, in bytes: a thousand spans of 64 KB.
const UNPACKED_BYTES_MAX: u64 = 64 << 20;
/// What all events of a set unpack to at most, in bytes.
const ALL_UNPACKED_BYTES_MAX: u64 = 1 << 30;

/// Packs spans of `traces` into events at `time_ns`; none for no spans.
#[doc(hidden)]
pub fn enclose(traces: &TraceSet, spans: &[&Span], time_ns: u64) -> Vec<SpanEvent> {
    let pieces = spans.chunks(SPANS_MAX);
    pieces.map(|piece| event(traces, piece, time_ns)).collect()
}

fn event(traces: &TraceSet, spans: &[&Span], time_ns: u64) -> SpanEvent {
    let packed = pack(traces, spans);
    let attribute = |key: &'static str, value| Attribute { key: key.into(), value };
    let count = i64::try_from(spans.len()).unwrap_or(i64::MAX);
    SpanEvent {
        time_ns,
        name: ArcStr::from(EVENT),
        attributes: vec![
            attribute(SPANS, Value::Int(count)),
            attribute(PACKED, Value::Str(packed.into())),
        ],
        dropped_attributes: 0,
    }
}

fn pack(traces: &TraceSet, spans: &[&Span]) -> String {
    // Only the resources that they are of: each event stands alone.
    let mut set = TraceSet::default();
    let mut known: Vec<u32> = Vec::new();
    for span in spans {
        let place = known.iter().position(|it| *it == span.resource).unwrap_or_else(|| {
            known.push(span.resource);
            let resource = traces.resources.get(span.resource as usize);
            set.resources.push(resource.cloned().unwrap_or_default());
            known.len() - 1
        });
        let resource = u32::try_from(place).unwrap_or_default();
        set.spans.push(Span { resource, ..Span::clone(span) });
    }
    let mut packer = GzEncoder::new(Vec::new(), Compression::default());
    // Memory takes whatever is written to it.
    let written = format::write(&set, &mut packer, Format::OtlpProtobuf);
    let bytes = written.and_then(|()| packer.flush()).and_then(|()| packer.finish());
    STANDARD.encode(bytes.unwrap_or_default())
}

/// Takes what was recorded out of the spans that stand for it, and leaves those away; other spans stay
/// as they are, and so does everything if what is packed is damaged.
#[doc(hidden)]
pub fn open(traces: TraceSet) -> TraceSet {
    if !traces.spans.iter().any(|span| *span.scope_name == *SCOPE) {
        return traces;
    }
    let TraceSet { resources, spans } = traces;
    let mut opened = Opened::default();
    let mut told = Vec::new();
    let mut bytes_left = ALL_UNPACKED_BYTES_MAX;
    for span in spans {
        let packed = span.events.iter().filter_map(packed);
        let recorded: Option<Vec<TraceSet>> = match *span.scope_name == *SCOPE {
            true => packed.map(|text| unpack(text, &mut bytes_left)).collect(),
            false => None,
        };
        match recorded {
            Some(recorded) => {
                told.extend(remembered::told_by(&span));
                recorded.into_iter().for_each(|it| opened.take(it));
            }
            None => opened.push(&resources, span),
        }
    }
    if !told.is_empty() {
        opened.traces.resources.push(remembered::resource_of(told));
    }
    opened.traces
}

/// A set that is put together from others; it has the resources that its spans are of.
#[derive(Default)]
struct Opened {
    traces: TraceSet,
}

impl Opened {
    fn push(&mut self, resources: &[Resource], span: Span) {
        let resource = resources.get(span.resource as usize).cloned().unwrap_or_default();
        let resource = self.place_of(resource);
        self.traces.spans.push(Span { resource, ..span });
    }

    fn take(&mut self, more: TraceSet) {
        let places: Vec<u32> = more.resources.into_iter().map(|it| self.place_of(it)).collect();
        self.traces.spans.extend(more.spans.into_iter().map(|span| {
            let resource = places.get(span.resource as usize).copied().unwrap_or_default();
            Span { resource, ..span }
        }));
    }

    fn place_of(&mut self, resource: Resource) -> u32 {
        let known = &mut self.traces.resources;
        let place = known.iter().rposition(|it| *it == resource).unwrap_or_else(|| {
            known.push(resource);
            known.len() - 1
        });
        u32::try_from(place).unwrap_or_default()
    }
}

fn packed(event: &SpanEvent) -> Option<&str> {
    (*event.name == *EVENT).then(|| find(&event.attributes, PACKED).and_then(Value::as_str))?
}

fn unpack(text: &str, bytes_left: &mut u64) -> Option<TraceSet> {
    let packed = STANDARD.decode(text).ok()?;
    let most = UNPACKED_BYTES_MAX.min(*bytes_left);
    let mut bytes = Vec::new();
    GzDecoder::new(&packed[..]).take(most.saturating_add(1)).read_to_end(&mut bytes).ok()?;
    let length = bytes.len() as u64;
    if length > most {
        return None;
    }
    *bytes_left -= length;
    let report = format::read_shown_as(&bytes[..], Format::OtlpProtobuf);
    // Nothing that was recorded has others inside; a file could nest them without end.
    let is_recorded = report.traces.spans.iter().all(|span| *span.scope_name != *SCOPE);
    (report.error.is_none() && is_recorded).then_some(report.traces)
}
