//! The window of open traces: compact span records in arrival order, up to a size limit in bytes.
//!
//! While the entire input fits in the window, the original spans are retained too.
//!
//! Traces have no end marker, so a trace is considered complete once an eighth of the window has
//! arrived after its last span. It is then analyzed, and retained for another eighth for reads that
//! link to it. Distances are measured in bytes rather than traces, so the bound holds for any
//! spans.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_model::internal::fingerprint::Fingerprinter;
use raftlens_model::{Attribute, Resource, Span, TraceId, TraceSet, Value};

use crate::prepare::attributes::numbering::AttributeNumbering;
use crate::prepare::window::compact_spans::{CompactSpans, push};
use crate::prepare::window::evicted_traces::EvictedTraces;

/// The approximate size of a compact record, in fifths of the size of its span.
const RECORD_FIFTHS: usize = 2;
/// The margin is 1/N of the window. A trace is complete after one margin and evicted after two.
const MARGIN: usize = 8;
/// The number of known resources searched linearly before a hash lookup.
const RECENT: usize = 8;
/// Maximum number of truncated traces tracked in order to drop their remaining spans.
const MAX_TRUNCATED: usize = 1 << 18;

/// Counts of the spans and traces that could not be analyzed normally.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overflow {
    /// The number of spans that arrived after their trace was analyzed.
    pub late_spans: u64,
    /// The number of traces that outgrew the window and were analyzed while incomplete.
    pub cut_traces: u64,
    /// The number of later spans of such traces that were dropped.
    pub left_out_spans: u64,
}

#[derive(Default)]
struct OpenTrace {
    id: TraceId,
    /// The stream offset after its last span, in bytes.
    last: u64,
    /// The same in spans.
    last_span: u64,
    bytes: usize,
    is_explained: bool,
    /// The plan for this round: whether it is analyzed, evicted, and evicted while incomplete.
    is_due: bool,
    is_evicted: bool,
    is_truncated: bool,
}

/// The spans of open traces.
pub(crate) struct OpenTraces {
    /// The window size in bytes of original spans; `window_bytes` is in bytes of compact records.
    whole_window_bytes: usize,
    window_bytes: usize,
    /// The records of all buffered spans.
    pub(crate) records: CompactSpans,
    /// The attribute ids of those spans and their resources.
    pub(crate) attributes: AttributeNumbering,
    /// The original spans, while the entire input fits in the window.
    pub(crate) whole: Option<TraceSet>,
    /// Its log events and time series, as an export encodes them.
    pub(crate) encoded_records: Vec<Span>,
    whole_bytes: usize,
    /// The size of the log events and time series that wait for the next round.
    node_record_bytes: usize,
    /// The trace slots. A slot with zero bytes is free.
    traces: Vec<OpenTrace>,
    slots: HashMap<TraceId, u32, RandomState>,
    free_slots: Vec<u32>,
    /// The slot of the trace of the most recent span.
    last: Option<u32>,
    /// The index of each resource, by fingerprint.
    resources: HashMap<u64, u32, RandomState>,
    fingerprinter: Fingerprinter,
    resource_bytes: usize,
    bytes: usize,
    arrived: u64,
    arrived_spans: u64,
    /// The largest distance between two successive spans of a trace, or the ends of linked traces, in spans.
    pub(crate) max_distance: u64,
    /// Evicted traces, for detecting late spans.
    pub(crate) evicted: EvictedTraces,
    /// Traces opened since the last round. They are looked up in `evicted` as a batch, so that the
    /// cache misses of the lookups overlap.
    opened: Vec<TraceId>,
    /// Truncated traces, whose remaining spans are dropped.
    truncated: HashSet<TraceId, RandomState>,
    pub(crate) unfit: Overflow,
}

impl OpenTraces {
    pub(crate) fn new(window_bytes: usize) -> Self {
        OpenTraces {
            whole_window_bytes: window_bytes,
            window_bytes: window_bytes / 5 * RECORD_FIFTHS,
            records: CompactSpans::default(),
            attributes: AttributeNumbering::default(),

            whole: Some(TraceSet::default()),
            encoded_records: Vec::new(),
            whole_bytes: 0,
            node_record_bytes: 0,
            traces: Vec::new(),
            slots: HashMap::default(),
            free_slots: Vec::new(),
            last: None,
            resources: HashMap::default(),
            fingerprinter: Fingerprinter::default(),
            resource_bytes: 0,
            bytes: 0,
            arrived: 0,
            arrived_spans: 0,
            max_distance: 0,
            evicted: EvictedTraces::default(),
            opened: Vec::new(),
            truncated: HashSet::default(),
            unfit: Overflow::default(),
        }
    }

    /// Whether the buffered data exceeds the window. Always false while the original spans are
    /// retained, since those are dropped before any trace is evicted.
    pub(crate) fn is_full(&self) -> bool {
        let bytes = self.bytes + self.resource_bytes + self.node_record_bytes;
        self.whole.is_none() && bytes > self.window_bytes
    }

    /// Adds a batch of spans with their resources. `encoded` are the log events and time series that it had.
    pub(crate) fn add(&mut self, mut batch: TraceSet, mut encoded: Vec<Span>) {
        let resources: Vec<u32> =
            batch.resources.iter().map(|resource| self.resource(resource)).collect();
        let renumber = |span: &mut Span| {
            span.resource = resources.get(span.resource as usize).copied().unwrap_or(u32::MAX);
        };

        for span in &mut batch.spans {
            renumber(span);
            self.add_span(span);
        }

        let encoded_bytes: usize = encoded.iter().map(bytes_of).sum();
        self.node_record_bytes += encoded_bytes / 5 * RECORD_FIFTHS;
        if self.whole.is_some() {
            encoded.iter_mut().for_each(renumber);
            self.encoded_records.append(&mut encoded);
            self.whole_bytes += encoded_bytes;
        }
        self.keep_whole(batch.spans);
    }

    fn add_span(&mut self, span: &Span) {
        if self.truncated.contains(&span.trace_id) {
            self.unfit.left_out_spans += 1;
            return;
        }
        let slot = self.slot(span.trace_id);
        let bytes = self.records.add(span, slot, &mut self.attributes);
        self.arrived += bytes as u64;
        self.arrived_spans += 1;
        self.bytes += bytes;
        if let Some(trace) = self.traces.get_mut(slot as usize) {
            self.unfit.late_spans += u64::from(trace.is_explained);
            // The late span may be the root of a request.
            trace.is_explained = false;
            trace.last = self.arrived;
            if trace.bytes > 0 {
                self.max_distance = self.max_distance.max(self.arrived_spans - trace.last_span);
            }
            trace.last_span = self.arrived_spans;
            trace.bytes += bytes;
        }
    }

    /// Retains the original spans of a batch, while the entire input fits.
    fn keep_whole(&mut self, spans: Vec<Span>) {
        let Some(whole) = &mut self.whole else { return };
        for span in spans {
            self.whole_bytes += bytes_of(&span);
            push(&mut whole.spans, span);
        }
        if self.whole_bytes + self.resource_bytes > self.whole_window_bytes {
            self.whole = None;
            self.encoded_records = Vec::new();
        }
    }

    /// Returns the slot of a trace, allocating one if the trace is new.
    fn slot(&mut self, id: TraceId) -> u32 {
        // Spans of one trace usually arrive together.
        let is_same =
            |slot: &u32| self.traces.get(*slot as usize).is_some_and(|trace| trace.id == id);
        if let Some(slot) = self.last.filter(is_same) {
            return slot;
        }
        let (traces, free) = (&mut self.traces, &mut self.free_slots);
        let opened = &mut self.opened;
        let slot = *self.slots.entry(id).or_insert_with(|| {
            let slot = free.pop().unwrap_or(traces.len() as u32);
            let new = OpenTrace { id, ..OpenTrace::default() };
            match traces.get_mut(slot as usize) {
                Some(old) => *old = new,
                None => traces.push(new),
            }
            opened.push(id);
            slot
        });
        self.last = Some(slot);
        slot
    }

    /// Interns a resource of a batch and returns its index in the window.
    fn resource(&mut self, resource: &Resource) -> u32 {
        let known = &self.records.resources;
        if let Some(at) = known.iter().take(RECENT).position(|other| other == resource) {
            return at as u32;
        }
        let next = known.len() as u32;
        let index = *self.resources.entry(self.fingerprinter.of(resource)).or_insert(next);
        if index == next {
            self.resource_bytes += 2 * bytes_of_all(&resource.attributes);
            self.records.resources.push(resource.clone());
        }
        index
    }

    /// Decides which traces this round analyzes, and which it evicts.
    pub(crate) fn plan(&mut self, is_end: bool) {
        self.node_record_bytes = 0;

        let end = |slot: u32| self.traces.get(slot as usize).map_or(0, |trace| trace.last_span);
        let distances = self.links_between_traces().map(|(from, to)| end(from).abs_diff(end(to)));
        self.max_distance = distances.fold(self.max_distance, u64::max);

        let late = self.opened.drain(..).filter(|id| self.evicted.contains(*id));
        self.unfit.late_spans += late.count() as u64;
        let (complete, kept) = (self.horizon(1), self.horizon(2));
        let too_large = self.window_bytes / 2;
        let mut stay_bytes = 0;
        for trace in &mut self.traces {
            // A single trace may fill the window before it is complete.
            trace.is_truncated = !is_end && trace.bytes > too_large && trace.last > complete;
            let is_complete = is_end || trace.last <= complete || trace.bytes > too_large;
            trace.is_due = !trace.is_explained && is_complete;
            let is_explained = trace.is_explained || trace.is_due;
            trace.is_evicted = trace.bytes > too_large || is_explained && trace.last <= kept;
            stay_bytes += if trace.is_evicted { 0 } else { trace.bytes };
        }
        if !is_end && stay_bytes > self.window_bytes / 4 * 3 {
            // With this many concurrent traces, the window would be full again immediately.
            for trace in &mut self.traces {
                trace.is_truncated |=
                    !trace.is_evicted && !trace.is_explained && trace.last > complete;
                trace.is_due |= !trace.is_explained;
                trace.is_evicted = true;
            }
        }
    }

    /// Returns the attribute ids and the fingerprint of each resource. Fingerprints are stable for
    /// the whole stream.
    pub(crate) fn resource_ids(&mut self) -> Vec<(Vec<u32>, u64)> {
        let (resources, attributes) = (&self.records.resources, &mut self.attributes);
        let fingerprinter = &self.fingerprinter;
        let ids = |resource: &Resource| {
            (attributes.resource_attribute_ids(resource), fingerprinter.of(resource))
        };
        resources.iter().map(ids).collect()
    }

    /// Returns the number of trace slots.
    pub(crate) fn slots(&self) -> usize {
        self.traces.len()
    }

    /// Returns the slots of the traces that this round analyzes.
    pub(crate) fn due_traces(&self) -> impl Iterator<Item = u32> {
        (0..).zip(&self.traces).filter(|(_, trace)| trace.is_due).map(|(slot, _)| slot)
    }

    /// Returns the slots of each pair of open traces that a link connects.
    pub(crate) fn links_between_traces(&self) -> impl Iterator<Item = (u32, u32)> {
        // Skip links within a trace, which are common and connect nothing new.
        let id = |slot: u32| self.traces.get(slot as usize).map(|trace| trace.id);
        let links = self.records.linked_traces().filter(move |(trace, to)| id(*trace) != Some(*to));
        links.filter_map(|(trace, to)| Some((trace, *self.slots.get(&to)?)))
    }

    /// Returns, for each span, whether this round analyzes its trace.
    pub(crate) fn due(&self) -> Vec<bool> {
        let is_due = |slot: u32| self.traces.get(slot as usize).is_some_and(|trace| trace.is_due);
        self.records.traces().iter().map(|slot| is_due(*slot)).collect()
    }

    /// Returns the stream offset in bytes that lies `margins` margins before the current one.
    fn horizon(&self, margins: u64) -> u64 {
        self.arrived.saturating_sub(margins * (self.window_bytes / MARGIN) as u64)
    }

    /// Returns, for each span, whether it stays in the window after this round.
    pub(crate) fn staying(&self) -> Vec<bool> {
        let stays =
            |slot: u32| self.traces.get(slot as usize).is_some_and(|trace| !trace.is_evicted);
        self.records.traces().iter().map(|slot| stays(*slot)).collect()
    }

    /// Evicts traces as planned, and returns all previously buffered spans for analysis. The
    /// retained spans reuse the allocations of `spare`.
    pub(crate) fn evict(&mut self, spare: CompactSpans) -> CompactSpans {
        let stays = |slot| self.traces.get(slot as usize).is_some_and(|trace| !trace.is_evicted);
        let all = self.records.take(spare, stays);
        self.drop_resources();
        let too_large = self.window_bytes / 2;
        let mut evicted = Vec::new();
        for (slot, trace) in (0..).zip(&mut self.traces).filter(|(_, trace)| trace.bytes > 0) {
            trace.is_explained |= std::mem::take(&mut trace.is_due);
            if trace.is_evicted {
                self.bytes -= trace.bytes;
                evicted.push((trace.id, trace.is_truncated, trace.bytes > too_large));
                self.slots.remove(&trace.id);
                self.free_slots.push(slot);
                *trace = OpenTrace::default();
            }
        }
        self.last = None;
        for (id, is_truncated, is_too_large) in evicted {
            self.unfit.cut_traces += u64::from(is_truncated);
            self.forget(id, is_truncated && is_too_large);
        }
        all
    }

    fn forget(&mut self, id: TraceId, is_dropped: bool) {
        if is_dropped && self.truncated.len() < MAX_TRUNCATED {
            self.truncated.insert(id);
            return;
        }
        self.evicted.insert(id);
    }

    /// Drops the resources that no buffered span refers to.
    fn drop_resources(&mut self) {
        let old = std::mem::take(&mut self.records.resources);
        self.resources.clear();
        self.resource_bytes = 0;
        let mut moved: Vec<Option<u32>> = vec![None; old.len()];
        let mut records = std::mem::take(&mut self.records);
        for resource in records.resources_of_spans() {
            let at = *resource as usize;
            let (Some(to), Some(old)) = (moved.get_mut(at), old.get(at)) else { continue };
            *resource = *to.get_or_insert_with(|| self.resource(old));
        }
        records.resources = std::mem::take(&mut self.records.resources);
        self.records = records;
    }
}

/// Estimates the memory of a span in bytes, counting shared strings in full.
fn bytes_of(span: &Span) -> usize {
    let events =
        span.events.iter().map(|event| size_of_val(event) + bytes_of_all(&event.attributes));
    let links = span.links.iter().map(|link| size_of_val(link) + bytes_of_all(&link.attributes));
    size_of::<Span>()
        + bytes_of_all(&span.attributes)
        + events.sum::<usize>()
        + links.sum::<usize>()
}

fn bytes_of_all(attributes: &[Attribute]) -> usize {
    let bytes_of_one =
        |attribute: &Attribute| size_of::<Attribute>() + bytes_of_value(&attribute.value);
    attributes.iter().map(bytes_of_one).sum()
}

fn bytes_of_value(value: &Value) -> usize {
    match value {
        Value::Str(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(values) => {
            values.iter().map(|element| size_of::<Value>() + bytes_of_value(element)).sum()
        }
        Value::Map(attributes) => bytes_of_all(attributes),
        Value::Bool(_) | Value::Int(_) | Value::Double(_) => 0,
    }
}
