//! The span storage and span stack of the deterministic recorder.

use std::collections::BTreeMap;

use raftlens_model::conventions::{FILE, LINE, LINK_KIND, SERVICE_NAME};
use raftlens_model::internal::read_stages::StageRole;
use raftlens_model::internal::view::store_facts;
use raftlens_model::{
    ArcStr, Attribute, Link, Resource, Span, SpanEvent, SpanId, SpanKind, Status, TraceId,
    TraceSet, Value,
};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata};
use tracing_core::span::Current;

use super::exporter::Exporter;
use super::fields::SimulatedFields;
use crate::context::{SAMPLED, TraceContext};

/// The states of Raft stores are numbered from here, so that the trace ID of a request does not depend
/// on which of them are recorded. No run has so many requests.
const FIRST_STATE_TRACE: u64 = 0xf000_0000;

/// The size of a batch, in spans: the default of the OpenTelemetry Collector's batch processor.
const BATCH_SPANS: usize = 8_192;

/// The spans that the client of a store records: the simulator's own, a request, and its retries.
const CLIENT_SPANS: [&str; 6] =
    ["operation", "async_snapshot", "async_write", "raft.retry", "raft.attempt", "raft.backoff"];

/// The values of `reject.reason` that only repeat what kind of read the client has asked for.
const REQUESTED_REJECTS: [&str; 2] = ["read_quorum", "replica_read"];

/// All recorded spans. A span's id is its one-based sequence number.
#[derive(Debug, Default)]
pub(super) struct Spans {
    /// The number of spans that have begun.
    begun: u64,
    traces: u64,
    /// The number of root spans that are states of a Raft store.
    states: u64,
    /// The spans that were not taken, by their id.
    slots: BTreeMap<u64, Box<Slot>>,
    /// The number of spans that have lost their last handle since the last batch.
    closed: usize,
    /// The exporter of each store, by store ID.
    exporters: BTreeMap<u64, Exporter>,
    /// The stack of entered spans, innermost last.
    entered: Vec<Id>,
}

#[derive(Debug)]
struct Slot {
    metadata: &'static Metadata<'static>,
    span: Span,
    handles: usize,
    was_entered: bool,
    /// The store that it ran on or was addressed to: its own `raft.store_id`, or its parent's.
    store: Option<u64>,
    /// The number of attributes that it began with.
    initial_attributes: usize,
    /// The batch of that store's exporter, once a span of the store has closed.
    batch: Option<u64>,
}

impl Slot {
    fn is_of_client(&self) -> bool {
        CLIENT_SPANS.contains(&self.metadata.name())
    }

    /// Removes what a store has noted on the open span of a client, and would have sent with its response.
    fn forget_response(&mut self, now_ns: u64) {
        let noted = self.span.attributes.split_off(self.initial_attributes);
        let requested = noted.into_iter().filter(|attribute| {
            matches!(&attribute.value, Value::Str(reason) if REQUESTED_REJECTS.contains(&&**reason))
                && &*attribute.key == "reject.reason"
        });
        self.span.attributes.extend(requested);
        self.span.events.clear();
        self.span.links.clear();

        // The clock of a thread in a slow engine read runs ahead of the simulation.
        self.span.end_ns = self.span.end_ns.min(now_ns).max(self.span.start_ns);
    }
}

impl Spans {
    fn slot(&mut self, id: &Id) -> Option<&mut Slot> {
        self.slots.get_mut(&id.into_u64()).map(Box::as_mut)
    }

    pub(super) fn begin(&mut self, attributes: &Attributes<'_>, now_ns: u64) -> Id {
        let metadata = attributes.metadata();
        let parent = match attributes.parent() {
            Some(parent) => Some(parent.clone()),
            None if attributes.is_contextual() => self.entered.last().cloned(),
            None => None,
        };
        let parent_store = parent.as_ref().and_then(|id| self.slot(id)?.store);
        let parent = parent.and_then(|id| self.context_of(&id));
        let trace_id = match &parent {
            Some(parent) => parent.trace_id,
            None if is_store_state(metadata) => {
                self.states += 1;
                TraceId(u128::from(FIRST_STATE_TRACE + self.states))
            }
            None => {
                self.traces += 1;
                TraceId(u128::from(self.traces))
            }
        };
        self.begun += 1;
        let number = self.begun;
        let mut fields = SimulatedFields::default();
        attributes.record(&mut fields);
        if let (Some(file), Some(line)) = (metadata.file(), metadata.line()) {
            fields.set(FILE, Value::Str(file.into()));
            fields.set(LINE, Value::Int(i64::from(line)));
        }
        let span = Span {
            trace_id,
            span_id: SpanId(number),
            parent_span_id: parent.map(|parent| parent.span_id),
            trace_state: ArcStr::from(""),
            flags: u32::from(SAMPLED),
            name: metadata.name().into(),
            kind: SpanKind::Internal,
            start_ns: now_ns,
            end_ns: now_ns,
            resource: 0,
            scope_name: metadata.target().into(),
            scope_version: ArcStr::from(""),
            attributes: fields.0,
            dropped_attributes: 0,
            events: Vec::new(),
            dropped_events: 0,
            links: Vec::new(),
            dropped_links: 0,
            status: Status::Unset,
        };
        let own_store = span.attribute("raft.store_id").and_then(Value::as_int);
        let slot = Slot {
            metadata,
            handles: 1,
            was_entered: false,
            store: own_store.map(i64::cast_unsigned).or(parent_store),
            initial_attributes: span.attributes.len(),
            batch: None,
            span,
        };
        self.slots.insert(number, Box::new(slot));
        Id::from_u64(number)
    }

    pub(super) fn record(&mut self, id: &Id, values: &Record<'_>) {
        if let Some(slot) = self.slot(id) {
            let mut fields = SimulatedFields(std::mem::take(&mut slot.span.attributes));
            values.record(&mut fields);
            slot.span.attributes = fields.0;
        }
    }

    /// Adds an event to its explicit parent or the current span. Without either, it is dropped.
    pub(super) fn event(&mut self, event: &Event<'_>, now_ns: u64) {
        let current = match event.parent() {
            Some(parent) => Some(parent.clone()),
            None if event.is_contextual() => self.entered.last().cloned(),
            None => None,
        };
        let Some(slot) = current.and_then(|id| self.slot(&id)) else { return };
        let mut fields = SimulatedFields::default();
        event.record(&mut fields);
        let name = fields.event_name(event.metadata().name());
        let attributes = fields.0;
        let event =
            SpanEvent { time_ns: now_ns, name: name.into(), attributes, dropped_attributes: 0 };
        slot.span.events.push(event);
        slot.span.end_ns = slot.span.end_ns.max(now_ns);
    }

    pub(super) fn enter(&mut self, id: &Id) {
        self.entered.push(id.clone());
        if let Some(slot) = self.slot(id) {
            slot.was_entered = true;
        }
    }

    /// Exits a span. Its last exit is its end time.
    pub(super) fn exit(&mut self, id: &Id, now_ns: u64) {
        if let Some(index) = self.entered.iter().rposition(|entered| entered == id) {
            self.entered.remove(index);
        }
        if let Some(slot) = self.slot(id) {
            slot.span.end_ns = slot.span.end_ns.max(now_ns);
        }
    }

    pub(super) fn hold(&mut self, id: &Id) {
        if let Some(slot) = self.slot(id) {
            slot.handles += 1;
        }
    }

    /// Drops a handle and returns whether it was the last, which ends a span that was never
    /// entered.
    pub(super) fn drop_handle(&mut self, id: &Id, now_ns: u64) -> bool {
        let Some(slot) = self.slots.get_mut(&id.into_u64()) else { return false };
        slot.handles = slot.handles.saturating_sub(1);
        if slot.handles > 0 {
            return false;
        }

        if !slot.was_entered {
            slot.span.end_ns = slot.span.end_ns.max(now_ns);
        }
        if let Some(store) = slot.store.filter(|_| !slot.is_of_client()) {
            let exporter = self.exporters.entry(store).or_insert_with(|| Exporter::new(store));
            slot.batch = Some(exporter.accept(*slot.metadata.level() > Level::INFO, now_ns));
        }
        self.closed += 1;
        true
    }

    /// Removes the open spans of a store, and those that it has not exported.
    pub(super) fn crash(&mut self, store: u64, now_ns: u64) {
        let exporter = self.exporters.entry(store).or_insert_with(|| Exporter::new(store));
        let lost_batch = exporter.unsent_batch(now_ns);
        exporter.begin_batch();

        self.slots.retain(|_, slot| {
            if slot.store != Some(store) {
                return true;
            }
            if !slot.is_of_client() {
                return slot.batch.is_some_and(|batch| batch < lost_batch);
            }
            if slot.handles > 0 {
                slot.forget_response(now_ns);
            }
            true
        });
    }

    pub(super) fn current(&self) -> Current {
        match self.entered.last().and_then(|id| Some((id, self.slots.get(&id.into_u64())?))) {
            Some((id, slot)) => Current::new(id.clone(), slot.metadata),
            None => Current::none(),
        }
    }

    pub(super) fn context_of(&mut self, id: &Id) -> Option<TraceContext> {
        let span = &self.slot(id)?.span;
        Some(TraceContext { trace_id: span.trace_id, span_id: span.span_id, flags: SAMPLED })
    }

    pub(super) fn link(&mut self, id: &Id, from: TraceContext, kind: &'static str) {
        let Some(slot) = self.slot(id) else { return };
        let attribute = Attribute { key: LINK_KIND.into(), value: Value::Str(kind.into()) };
        slot.span.links.push(Link {
            trace_id: from.trace_id,
            span_id: from.span_id,
            trace_state: ArcStr::from(""),
            attributes: vec![attribute],
            dropped_attributes: 0,
            flags: u32::from(from.flags),
        });
    }

    pub(super) fn follow(&mut self, id: &Id, from: TraceContext, kind: &'static str) {
        if let Some(slot) = self.slot(id) {
            slot.span.trace_id = from.trace_id;
        }
        self.link(id, from, kind);
    }

    pub(super) fn take(&mut self, service: &str, now_ns: u64) -> TraceSet {
        self.closed = 0;
        let spans = std::mem::take(&mut self.slots).into_values().map(|mut slot| {
            if slot.handles > 0 {
                slot.span.end_ns = slot.span.end_ns.max(now_ns);
            }
            slot.span
        });
        trace_set(service, spans.collect())
    }

    /// Removes the closed spans, once they fill a batch. It waits until no span is entered, so that a
    /// batch has the callers of its spans. A span stays while a crash of its store could lose it.
    pub(super) fn take_batch(&mut self, service: &str, now_ns: u64) -> Option<TraceSet> {
        if self.closed < BATCH_SPANS || !self.entered.is_empty() {
            return None;
        }

        let mut spans = Vec::with_capacity(std::mem::take(&mut self.closed));
        self.slots.retain(|_, slot| {
            let exporter = slot.store.and_then(|store| self.exporters.get_mut(&store));
            let is_unsent = exporter.is_some_and(|it| slot.batch == Some(it.unsent_batch(now_ns)));
            if slot.handles > 0 || is_unsent {
                return true;
            }
            spans.push(std::mem::take(&mut slot.span));
            false
        });
        Some(trace_set(service, spans))
    }
}

fn trace_set(service: &str, spans: Vec<Span>) -> TraceSet {
    let name = Attribute { key: SERVICE_NAME.into(), value: Value::Str(service.into()) };
    TraceSet { spans, resources: vec![Resource { attributes: vec![name] }] }
}

fn is_store_state(root: &Metadata<'_>) -> bool {
    root.fields().field(store_facts::ELAPSED).is_some()
        || root.name() == StageRole::ApplyWait.name()
}
