//! What a simulation knows about each recorded span: its sequential IDs, its store, and whether a crash loses it.

use std::collections::BTreeMap;

use foldhash::HashMap;
use raftlens_model::conventions::LINE;
use raftlens_model::internal::view::store_facts;
use raftlens_model::read_stages::StageRole;
use raftlens_model::{Attribute, Span, SpanId, TraceId};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Level, Metadata};

use super::exporter::Exporter;
use crate::context::{SAMPLED, TraceContext};

/// The states of Raft stores are numbered from here, so that the trace ID of a request does not depend
/// on which of them are recorded. No run has so many requests.
const FIRST_STATE_TRACE: u64 = 0xf000_0000;

/// The spans that the client of a store records: the simulator's own, a request, and its retries.
const CLIENT_SPANS: [&str; 6] =
    ["operation", "async_snapshot", "async_write", "raft.retry", "raft.attempt", "raft.backoff"];

/// The values of `reject.reason` that only repeat what kind of read the client has asked for.
const REQUESTED_REJECTS: [&str; 2] = ["read_quorum", "replica_read"];

/// The spans that were neither taken nor lost, by the recorder's ID.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    entries: HashMap<Id, Entry>,
    /// The numbers of spans, of other traces, and of states of a Raft store that have begun.
    spans: u64,
    traces: u64,
    states: u64,
    /// The exporter of each store, by store ID.
    exporters: BTreeMap<u64, Exporter>,
}

#[derive(Debug)]
struct Entry {
    metadata: &'static Metadata<'static>,
    context: TraceContext,
    parent: Option<SpanId>,
    /// The store that it ran on or was addressed to: its own `raft.store_id`, or its parent's.
    store: Option<u64>,
    is_open: bool,
    /// The batch of that store's exporter, once a span of the store has closed.
    batch: Option<u64>,
    /// The numbers of its events and links.
    events: usize,
    links: usize,
    lost_response: Option<Box<LostResponse>>,
    /// The recorded span, once its trace has ended.
    span: Option<Box<Span>>,
}

/// What a crashed store had noted on the open span of a client, and would have sent with its response.
#[derive(Debug)]
struct LostResponse {
    events: usize,
    links: usize,
    /// The fields that were recorded after the crash. All other recorded ones are lost.
    later_fields: Vec<&'static str>,
}

impl LostResponse {
    fn remove_from(&self, span: &mut Span) {
        span.events.drain(..self.events.min(span.events.len()));
        span.links.drain(..self.links.min(span.links.len()));

        // The source location follows the fields with which the span began.
        let Some(line) = span.attributes.iter().position(|it| &*it.key == LINE) else { return };
        let recorded = span.attributes.split_off(line + 1);
        let survives = |Attribute { key, value }: &Attribute| {
            let is_requested = value.as_str().is_some_and(|it| REQUESTED_REJECTS.contains(&it));
            self.later_fields.contains(&&**key) || (&**key == "reject.reason" && is_requested)
        };
        span.attributes.extend(recorded.into_iter().filter(survives));
    }
}

impl Entry {
    fn is_of_client(&self) -> bool {
        CLIENT_SPANS.contains(&self.metadata.name())
    }
}

impl Ledger {
    pub(super) fn begin(&mut self, id: Id, parent: Option<&Id>, attributes: &Attributes<'_>) {
        let metadata = attributes.metadata();
        let parent = parent.and_then(|parent| self.entries.get(parent));
        let trace_id = match parent {
            Some(parent) => parent.context.trace_id,
            None if is_store_state(metadata) => {
                self.states += 1;
                TraceId(u128::from(FIRST_STATE_TRACE + self.states))
            }
            None => {
                self.traces += 1;
                TraceId(u128::from(self.traces))
            }
        };

        let mut store = StoreId(parent.and_then(|parent| parent.store));
        attributes.record(&mut store);
        self.spans += 1;
        let entry = Entry {
            metadata,
            context: TraceContext { trace_id, span_id: SpanId(self.spans), flags: SAMPLED },
            parent: parent.map(|parent| parent.context.span_id),
            store: store.0,
            is_open: true,
            batch: None,
            events: 0,
            links: 0,
            lost_response: None,
            span: None,
        };
        self.entries.insert(id, entry);
    }

    pub(super) fn context_of(&self, id: &Id) -> Option<TraceContext> {
        Some(self.entries.get(id)?.context)
    }

    pub(super) fn move_to_trace(&mut self, id: &Id, trace_id: TraceId) {
        if let Some(entry) = self.entries.get_mut(id) {
            entry.context.trace_id = trace_id;
        }
    }

    pub(super) fn note_fields(&mut self, id: &Id, values: &Record<'_>) {
        let Some(entry) = self.entries.get_mut(id) else { return };
        if let Some(lost) = &mut entry.lost_response {
            let recorded = entry.metadata.fields().iter().filter(|field| values.contains(field));
            lost.later_fields.extend(recorded.map(|field| field.name()));
        }
    }

    pub(super) fn note_event(&mut self, id: &Id) {
        if let Some(entry) = self.entries.get_mut(id) {
            entry.events += 1;
        }
    }

    pub(super) fn note_link(&mut self, id: &Id) {
        if let Some(entry) = self.entries.get_mut(id) {
            entry.links += 1;
        }
    }

    /// Hands a closed span to the exporter of its store.
    pub(super) fn close(&mut self, id: &Id, now_ns: u64) {
        let Some(entry) = self.entries.get_mut(id) else { return };
        entry.is_open = false;
        if let Some(store) = entry.store.filter(|_| !entry.is_of_client()) {
            let exporter = self.exporters.entry(store).or_insert_with(|| Exporter::new(store));
            entry.batch = Some(exporter.accept(*entry.metadata.level() > Level::INFO, now_ns));
        }
    }

    /// Forgets the open spans of a store, and those that it has not exported. Returns the open spans of its
    /// clients, which lose their responses.
    pub(super) fn crash(&mut self, store: u64, now_ns: u64) -> Vec<Id> {
        let exporter = self.exporters.entry(store).or_insert_with(|| Exporter::new(store));
        let lost_batch = exporter.unsent_batch(now_ns);
        exporter.begin_batch();

        let mut unanswered = Vec::new();
        self.entries.retain(|id, entry| {
            if entry.store != Some(store) {
                return true;
            }
            if !entry.is_of_client() {
                return entry.batch.is_some_and(|batch| batch < lost_batch);
            }
            if entry.is_open {
                let (events, links, later_fields) = (entry.events, entry.links, Vec::new());
                entry.lost_response = Some(Box::new(LostResponse { events, links, later_fields }));
                unanswered.push(id.clone());
            }
            true
        });
        unanswered
    }

    /// Keeps a recorded span under its sequential IDs, unless a crash has lost it.
    pub(super) fn accept(&mut self, id: &Id, mut span: Span) {
        let Some(entry) = self.entries.get_mut(id) else { return };
        (span.trace_id, span.span_id) = (entry.context.trace_id, entry.context.span_id);
        span.parent_span_id = entry.parent;
        if let Some(lost) = &entry.lost_response {
            lost.remove_from(&mut span);
        }
        entry.span = Some(Box::new(span));
    }

    /// Removes the accepted spans that no crash can lose any more, in the order of their creation.
    pub(super) fn take_exported(&mut self, now_ns: u64) -> Vec<Span> {
        let exported = self.entries.extract_if(|_, entry| {
            let exporter = entry.store.and_then(|store| self.exporters.get_mut(&store));
            let is_unsent = exporter.is_some_and(|it| entry.batch == Some(it.unsent_batch(now_ns)));
            entry.span.is_some() && !is_unsent
        });
        in_order(exported)
    }

    /// Removes all spans, in the order of their creation.
    pub(super) fn take_all(&mut self) -> Vec<Span> {
        in_order(self.entries.drain())
    }
}

fn in_order(entries: impl Iterator<Item = (Id, Entry)>) -> Vec<Span> {
    let mut spans: Vec<Box<Span>> = entries.filter_map(|(_, entry)| entry.span).collect();
    spans.sort_by_cached_key(|span| span.span_id.0);
    spans.into_iter().map(|span| *span).collect()
}

fn is_store_state(root: &Metadata<'_>) -> bool {
    root.fields().field(store_facts::ELAPSED).is_some()
        || root.name() == StageRole::ApplyWait.name()
}

/// Finds the field `raft.store_id`.
struct StoreId(Option<u64>);

impl Visit for StoreId {
    fn record_u64(&mut self, field: &Field, value: u64) {
        if field.name() == "raft.store_id" {
            self.0 = Some(value);
        }
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.record_u64(field, value.cast_unsigned());
    }

    fn record_debug(&mut self, _: &Field, _: &dyn std::fmt::Debug) {}
}
