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

use crate::explain::requests::attributes::AttributeNumbering;
use crate::explain::stream::closed_traces::Gone;
use crate::explain::stream::compact_spans::{Briefs, push};
use raftlens_model::fingerprint::Fingerprinter;
use raftlens_model::{Attribute, Resource, Span, TraceId, TraceSet, Value};

/// The approximate size of a compact record, in fifths of the size of its span.
const BRIEF_FIFTHS: usize = 2;
/// The margin is 1/N of the window. A trace is complete after one margin and evicted after two.
const MARGIN: usize = 8;
/// The number of known resources searched linearly before a hash lookup.
const RECENT: usize = 8;
/// Maximum number of truncated traces tracked in order to drop their remaining spans.
const REMEMBERED: usize = 1 << 18;

/// Counts of the spans and traces that could not be analyzed normally.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unfit {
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
    bytes: usize,
    is_explained: bool,
    /// The plan for this round: whether it is analyzed, evicted, and evicted while incomplete.
    is_due: bool,
    goes: bool,
    is_cut: bool,
}

/// The spans of open traces.
pub(crate) struct OpenTraces {
    /// The window size in bytes of original spans; `window_bytes` is in bytes of compact records.
    whole_window_bytes: usize,
    window_bytes: usize,
    /// The records of all buffered spans.
    pub(crate) briefs: Briefs,
    /// The attribute ids of those spans and their resources.
    pub(crate) attributes: AttributeNumbering,
    /// The original spans, while the entire input fits in the window.
    pub(crate) whole: Option<TraceSet>,
    whole_bytes: usize,
    /// The trace slots. A slot with zero bytes is free.
    traces: Vec<OpenTrace>,
    places: HashMap<TraceId, u32, RandomState>,
    free_places: Vec<u32>,
    /// The slot of the trace of the most recent span.
    last: Option<u32>,
    /// The index of each resource, by fingerprint.
    resources: HashMap<u64, u32, RandomState>,
    numbers: Fingerprinter,
    resource_bytes: usize,
    bytes: usize,
    arrived: u64,
    /// Evicted traces, for detecting late spans.
    gone: Gone,
    /// Traces opened since the last round. They are looked up in `gone` as a batch, so that the
    /// cache misses of the lookups overlap.
    opened: Vec<TraceId>,
    /// Truncated traces, whose remaining spans are dropped.
    cut: HashSet<TraceId, RandomState>,
    pub(crate) unfit: Unfit,
}

impl OpenTraces {
    pub(crate) fn new(window_bytes: usize) -> Self {
        OpenTraces {
            whole_window_bytes: window_bytes,
            window_bytes: window_bytes / 5 * BRIEF_FIFTHS,
            briefs: Briefs::default(),
            attributes: AttributeNumbering::default(),

            whole: Some(TraceSet::default()),
            whole_bytes: 0,
            traces: Vec::new(),
            places: HashMap::default(),
            free_places: Vec::new(),
            last: None,
            resources: HashMap::default(),
            numbers: Fingerprinter::default(),
            resource_bytes: 0,
            bytes: 0,
            arrived: 0,
            gone: Gone::default(),
            opened: Vec::new(),
            cut: HashSet::default(),
            unfit: Unfit::default(),
        }
    }

    /// Whether the buffered data exceeds the window. Always false while the original spans are
    /// retained, since those are dropped before any trace is evicted.
    pub(crate) fn is_full(&self) -> bool {
        self.whole.is_none() && self.bytes + self.resource_bytes > self.window_bytes
    }

    /// Adds a batch of spans with their resources.
    pub(crate) fn add(&mut self, mut batch: TraceSet) {
        let resources: Vec<u32> = batch.resources.iter().map(|it| self.resource(it)).collect();
        for span in &mut batch.spans {
            span.resource = resources.get(span.resource as usize).copied().unwrap_or(u32::MAX);
            self.add_span(span);
        }
        self.keep_whole(batch.spans);
    }

    fn add_span(&mut self, span: &Span) {
        if self.cut.contains(&span.trace_id) {
            self.unfit.left_out_spans += 1;
            return;
        }
        let place = self.place(span.trace_id);
        let bytes = self.briefs.add(span, place, &mut self.attributes);
        self.arrived += bytes as u64;
        self.bytes += bytes;
        if let Some(trace) = self.traces.get_mut(place as usize) {
            self.unfit.late_spans += u64::from(trace.is_explained);
            // The late span may be the root of a request.
            trace.is_explained = false;
            trace.last = self.arrived;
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
        }
    }

    /// Returns the slot of a trace, allocating one if the trace is new.
    fn place(&mut self, id: TraceId) -> u32 {
        // Spans of one trace usually arrive together.
        let is_it = |place: &u32| self.traces.get(*place as usize).is_some_and(|it| it.id == id);
        if let Some(place) = self.last.filter(is_it) {
            return place;
        }
        let (traces, free) = (&mut self.traces, &mut self.free_places);
        let opened = &mut self.opened;
        let place = *self.places.entry(id).or_insert_with(|| {
            let place = free.pop().unwrap_or(traces.len() as u32);
            let new = OpenTrace { id, ..OpenTrace::default() };
            match traces.get_mut(place as usize) {
                Some(old) => *old = new,
                None => traces.push(new),
            }
            opened.push(id);
            place
        });
        self.last = Some(place);
        place
    }

    /// Interns a resource of a batch and returns its index in the window.
    fn resource(&mut self, resource: &Resource) -> u32 {
        let known = &self.briefs.resources;
        if let Some(at) = known.iter().take(RECENT).position(|it| it == resource) {
            return at as u32;
        }
        let next = known.len() as u32;
        let index = *self.resources.entry(self.numbers.of(resource)).or_insert(next);
        if index == next {
            self.resource_bytes += 2 * bytes_of_all(&resource.attributes);
            self.briefs.resources.push(resource.clone());
        }
        index
    }

    /// Decides which traces this round analyzes, and which it evicts.
    pub(crate) fn plan(&mut self, is_end: bool) {
        let late = self.opened.drain(..).filter(|id| self.gone.contains(*id));
        self.unfit.late_spans += late.count() as u64;
        let (complete, kept) = (self.horizon(1), self.horizon(2));
        let too_large = self.window_bytes / 2;
        let mut stay_bytes = 0;
        for trace in &mut self.traces {
            // A single trace may fill the window before it is complete.
            trace.is_cut = !is_end && trace.bytes > too_large && trace.last > complete;
            let is_ripe = is_end || trace.last <= complete || trace.bytes > too_large;
            trace.is_due = !trace.is_explained && is_ripe;
            let is_explained = trace.is_explained || trace.is_due;
            trace.goes = trace.bytes > too_large || is_explained && trace.last <= kept;
            stay_bytes += if trace.goes { 0 } else { trace.bytes };
        }
        if !is_end && stay_bytes > self.window_bytes / 4 * 3 {
            // With this many concurrent traces, the window would be full again immediately.
            for trace in &mut self.traces {
                trace.is_cut |= !trace.goes && !trace.is_explained && trace.last > complete;
                trace.is_due |= !trace.is_explained;
                trace.goes = true;
            }
        }
    }

    /// Returns the attribute ids and the fingerprint of each resource. Fingerprints are stable for
    /// the whole stream.
    pub(crate) fn marked_resources(&mut self) -> Vec<(Vec<u32>, u64)> {
        let (resources, attributes) = (&self.briefs.resources, &mut self.attributes);
        let numbers = &self.numbers;
        let marked = |resource: &Resource| (attributes.of_resource(resource), numbers.of(resource));
        resources.iter().map(marked).collect()
    }

    /// Returns the number of trace slots.
    pub(crate) fn places(&self) -> usize {
        self.traces.len()
    }

    /// Returns the slots of the traces that this round analyzes.
    pub(crate) fn due_traces(&self) -> impl Iterator<Item = u32> {
        (0..).zip(&self.traces).filter(|(_, it)| it.is_due).map(|(place, _)| place)
    }

    /// Returns the slots of each pair of open traces that a link connects.
    pub(crate) fn links_between_traces(&self) -> impl Iterator<Item = (u32, u32)> {
        // Skip links within a trace, which are common and connect nothing new.
        let id = |place: u32| self.traces.get(place as usize).map(|it| it.id);
        let links = self.briefs.linked_traces().filter(move |(trace, to)| id(*trace) != Some(*to));
        links.filter_map(|(trace, to)| Some((trace, *self.places.get(&to)?)))
    }

    /// Returns, for each span, whether this round analyzes its trace.
    pub(crate) fn due(&self) -> Vec<bool> {
        let is_due = |place: u32| self.traces.get(place as usize).is_some_and(|it| it.is_due);
        self.briefs.traces().iter().map(|place| is_due(*place)).collect()
    }

    /// Returns the stream offset in bytes that lies `margins` margins before the current one.
    fn horizon(&self, margins: u64) -> u64 {
        self.arrived.saturating_sub(margins * (self.window_bytes / MARGIN) as u64)
    }

    /// Returns, for each span, whether it stays in the window after this round.
    pub(crate) fn staying(&self) -> Vec<bool> {
        let stays = |place: u32| self.traces.get(place as usize).is_some_and(|it| !it.goes);
        self.briefs.traces().iter().map(|place| stays(*place)).collect()
    }

    /// Evicts traces as planned, and returns all previously buffered spans for analysis. The
    /// retained spans reuse the allocations of `spare`.
    pub(crate) fn let_go(&mut self, spare: Briefs) -> Briefs {
        let stays = |place| self.traces.get(place as usize).is_some_and(|it| !it.goes);
        let all = self.briefs.take(spare, stays);
        self.drop_resources();
        let too_large = self.window_bytes / 2;
        let mut gone = Vec::new();
        for (place, trace) in (0..).zip(&mut self.traces).filter(|(_, it)| it.bytes > 0) {
            trace.is_explained |= std::mem::take(&mut trace.is_due);
            if trace.goes {
                self.bytes -= trace.bytes;
                gone.push((trace.id, trace.is_cut, trace.bytes > too_large));
                self.places.remove(&trace.id);
                self.free_places.push(place);
                *trace = OpenTrace::default();
            }
        }
        self.last = None;
        for (id, is_cut, is_too_large) in gone {
            self.unfit.cut_traces += u64::from(is_cut);
            self.forget(id, is_cut && is_too_large);
        }
        all
    }

    fn forget(&mut self, id: TraceId, is_left_out: bool) {
        if is_left_out && self.cut.len() < REMEMBERED {
            self.cut.insert(id);
            return;
        }
        self.gone.insert(id);
    }

    /// Drops the resources that no buffered span refers to.
    fn drop_resources(&mut self) {
        let old = std::mem::take(&mut self.briefs.resources);
        self.resources.clear();
        self.resource_bytes = 0;
        let mut moved: Vec<Option<u32>> = vec![None; old.len()];
        let mut briefs = std::mem::take(&mut self.briefs);
        for resource in briefs.resources_of_spans() {
            let at = *resource as usize;
            let (Some(to), Some(old)) = (moved.get_mut(at), old.get(at)) else { continue };
            *resource = *to.get_or_insert_with(|| self.resource(old));
        }
        briefs.resources = std::mem::take(&mut self.briefs.resources);
        self.briefs = briefs;
    }
}

/// Estimates the memory of a span in bytes, counting shared strings in full.
fn bytes_of(span: &Span) -> usize {
    let events = span.events.iter().map(|it| size_of_val(it) + bytes_of_all(&it.attributes));
    let links = span.links.iter().map(|it| size_of_val(it) + bytes_of_all(&it.attributes));
    size_of::<Span>()
        + bytes_of_all(&span.attributes)
        + events.sum::<usize>()
        + links.sum::<usize>()
}

fn bytes_of_all(attributes: &[Attribute]) -> usize {
    let of_one = |it: &Attribute| size_of::<Attribute>() + bytes_of_value(&it.value);
    attributes.iter().map(of_one).sum()
}

fn bytes_of_value(value: &Value) -> usize {
    match value {
        Value::Str(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(values) => {
            values.iter().map(|it| size_of::<Value>() + bytes_of_value(it)).sum()
        }
        Value::Map(attributes) => bytes_of_all(attributes),
        Value::Bool(_) | Value::Int(_) | Value::Double(_) => 0,
    }
}
