//! Converts slices to spans. Our own slices carry their ids; third-party slices get generated ones.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::profile;
use raftlens_model::{ArcStr, Attribute, Span, SpanId, TraceId, Value};

use super::document::{Converter, Process};
use super::ids::{Ids, trace};
use super::own::{self, OwnEvent, RestoredSpan};
use super::slices::Slice;
use super::tracks::Track;
use crate::format::builder::span_parts::new_span;

const PROCESS_ID: &str = "process.pid";
const PROCESS_LABELS: &str = "process.labels";
const THREAD_ID: ArcStr = arcstr::literal!(profile::THREAD);
const THREAD_NAME: ArcStr = arcstr::literal!("thread.name");
const CATEGORY: ArcStr = arcstr::literal!(profile::CATEGORY);
const OPERATION_ID: ArcStr = arcstr::literal!(profile::TASK);

/// The spans of a file under construction.
#[derive(Default)]
pub(super) struct Spans {
    pub(super) spans: Vec<Span>,
    /// Sort key of each span: its index in the original set, or its position in the file.
    orders: Vec<i64>,
    /// The span of each slice, unless it was skipped.
    pub(super) span_of: Vec<Option<usize>>,
    /// The ids of each slice, including skipped ones.
    ids: Vec<(TraceId, SpanId)>,
    /// Our own spans by their original index.
    own: HashMap<i64, usize, RandomState>,
}

impl Spans {
    /// Returns the spans in the order of the file.
    pub(super) fn in_order(self) -> Vec<Span> {
        let mut ordered = Vec::from_iter(self.orders.into_iter().zip(self.spans));
        ordered.sort_by_cached_key(|(order, _)| *order);
        ordered.into_iter().map(|(_, span)| span).collect()
    }
}

impl Converter<'_> {
    /// Converts a slice to a span, or skips it if it has no end.
    pub(super) fn add(
        &mut self,
        mut slice: Slice,
        tracks: &[Track],
        ids: &mut Ids,
        spans: &mut Spans,
    ) {
        let track = &tracks[slice.track];
        let RestoredSpan { mut span, position, start_ns, end_ns } =
            match own::span(&mut slice.begin) {
                Some(restored) => restored,
                None => self.foreign_span(&mut slice, track, ids, spans),
            };
        if let Some(position) = position {
            spans.own.insert(position, spans.spans.len());
        }

        // The children of a skipped slice still need its IDs.
        spans.ids.push((span.trace_id, span.span_id));
        let Some(relative_end_ns) = slice.end_ns else {
            spans.span_of.push(None);
            return;
        };

        // Our own slices have their exact times beside the rounded ones.
        span.start_ns = start_ns.unwrap_or_else(|| self.absolute(slice.start_ns));
        span.end_ns = end_ns.unwrap_or_else(|| self.absolute(relative_end_ns));
        for (time_ns, mut event) in slice.events {
            event.time_ns = self.absolute(time_ns);
            span.events.push(event);
        }
        span.resource = self.resource(&slice.begin.process);
        span.name = slice.begin.name;

        let place_in_file = i64::try_from(slice.begin.order).unwrap_or(i64::MAX);
        spans.orders.push(position.unwrap_or(place_in_file));
        spans.span_of.push(Some(spans.spans.len()));
        spans.spans.push(span);
    }

    /// Creates the span of a third-party slice, with generated IDs and still without name and times.
    fn foreign_span(
        &self,
        slice: &mut Slice,
        track: &Track,
        ids: &mut Ids,
        spans: &Spans,
    ) -> RestoredSpan {
        let mut span = new_span();
        span.span_id = ids.span(slice, track);

        // Each outermost slice begins a trace.
        let parent = slice.parent.map(|parent| spans.ids[parent]);
        span.parent_span_id = parent.map(|(_, span_id)| span_id);
        span.trace_id = parent.map_or_else(|| trace(span.span_id, track), |(trace_id, _)| trace_id);
        if slice.is_parent_inferred {
            span.links.extend(parent.map(profile::inferred_link));
        }

        span.attributes = std::mem::take(&mut slice.begin.args);
        self.add_place(&mut span.attributes, slice, track);
        RestoredSpan { span, position: None, start_ns: None, end_ns: None }
    }

    /// Adds our own events to their spans, and returns the number that have no span.
    pub(super) fn place(&mut self, mut events: Vec<OwnEvent>, spans: &mut Spans) -> usize {
        events.sort_by_key(|event| (event.span, event.number));
        let mut without_span = 0;
        for OwnEvent { span, relative_ns, exact_ns, mut event, .. } in events {
            event.time_ns = exact_ns.unwrap_or_else(|| self.absolute(relative_ns));
            match spans.own.get(&span).and_then(|index| spans.spans.get_mut(*index)) {
                Some(span) => span.events.push(event),
                None => without_span += 1,
            }
        }
        without_span
    }

    fn absolute(&mut self, relative_ns: i128) -> u64 {
        let (time_ns, is_moved) = self.document.absolute(relative_ns);
        self.document.out_of_range += usize::from(is_moved);
        time_ns
    }

    /// Adds attributes that locate a third-party slice in its file.
    fn add_place(&self, attributes: &mut Vec<Attribute>, slice: &Slice, track: &Track) {
        attributes.reserve_exact(3);
        let mut add = |key: ArcStr, value: Value| attributes.push(Attribute { key, value });

        if !slice.begin.category.is_empty() {
            add(CATEGORY, Value::Str(slice.begin.category.clone()));
        }
        match track {
            Track::Async { id, .. } => add(OPERATION_ID, Value::Str(id.clone())),
            Track::Thread { process, thread } => {
                if !thread.is_empty() {
                    add(THREAD_ID, number_or_text(thread));
                }
                let key = (process.clone(), thread.clone());
                if let Some(name) = self.document.thread_names.get(&key) {
                    add(THREAD_NAME, Value::Str(name.clone()));
                }
            }
        }
    }

    /// The index of a process's resource.
    fn resource(&mut self, name: &ArcStr) -> u32 {
        if let Some(index) = self.document.resources.get(name) {
            return *index;
        }
        let process = self.document.processes.entry(name.clone()).or_default();
        let own = process.resource.clone();
        let attributes = own.unwrap_or_else(|| attributes_of(process, name));
        let index = self.builder.resource(attributes);
        self.document.resources.insert(name.clone(), index);
        index
    }
}

/// Returns the resource attributes of a third-party process.
fn attributes_of(process: &Process, id: &ArcStr) -> Vec<Attribute> {
    let mut attributes = Vec::new();
    let mut add = |key: &str, value| attributes.push(Attribute { key: key.into(), value });
    if let Some(name) = &process.name {
        add(SERVICE_NAME, Value::Str(name.clone()));
    }
    if !id.is_empty() {
        add(PROCESS_ID, number_or_text(id));
    }
    if let Some(labels) = &process.labels {
        add(PROCESS_LABELS, Value::Str(labels.clone()));
    }
    attributes
}

fn number_or_text(text: &ArcStr) -> Value {
    text.parse().map_or_else(|_| Value::Str(text.clone()), Value::Int)
}
