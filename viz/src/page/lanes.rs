//! Lanes: what each process of a request served while that request ran, on the request's clock.
//!
//! They show what one trace cannot, such as the holder of a lock, or a stall that blocks all requests
//! of a process at once.

use std::cmp::Reverse;

use foldhash::{HashMap, HashMapExt as _};
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_tracer::model::{Resource, Span, SpanId, SpanKind};

use super::content::Content;
use super::document::{Lane, LaneSpan};
use super::requests::{Batch, Request};
use super::values::{MAX_CELL, text, truncate};

/// Maximum number of concurrent requests; those that overlap longest are shown.
const MAX_CONCURRENT: usize = 24;
/// Maximum number of lanes, and of one request's spans in all of them.
const MAX_LANES: usize = 24;
const MAX_SPANS: usize = 48;
/// Resource attributes that tell the instances of a service apart, most readable first.
const INSTANCE_KEYS: [&str; 4] =
    ["k8s.pod.name", "service.instance.id", "host.name", "process.pid"];

/// Returns the lanes of `request`; none if no other request ran at the same time.
pub(super) fn lanes(page: &Content, request: &Request) -> Vec<Lane> {
    let end_ns = |request: &Request| request.start_ns.saturating_add(request.duration_ns);
    let overlap_ns = |other: &Request| {
        end_ns(other).min(end_ns(request)).saturating_sub(other.start_ns.max(request.start_ns))
    };
    let is_concurrent = |other: &&Request| {
        overlap_ns(other) > 0 && other.is_kept && other.trace_id != request.trace_id
    };
    let mut concurrent: Vec<&Request> = page.requests.iter().filter(is_concurrent).collect();
    if concurrent.is_empty() {
        return Vec::new();
    }
    concurrent.sort_by_key(|other| Reverse(overlap_ns(other)));
    concurrent.truncate(MAX_CONCURRENT);
    let mut lanes: Vec<Lane> = Vec::new();
    for shown in [request].into_iter().chain(concurrent) {
        let Some(batch) = page.batch(shown.batch) else { continue };
        let is_own = shown.trace_id == request.trace_id;
        for span in entry_spans(batch, shown) {
            if span.end_ns <= request.start_ns || span.start_ns >= end_ns(request) {
                continue;
            }
            let (service, instance) =
                process(batch.traces.resources.get(span.resource as usize), span);
            let known =
                lanes.iter().position(|lane| lane.service == service && lane.instance == instance);
            let at = known.unwrap_or(lanes.len());
            if known.is_none() && at < MAX_LANES {
                lanes.push(Lane { service, instance, spans: Vec::new() });
            }
            let Some(lane) = lanes.get_mut(at) else { continue };
            lane.spans.push(LaneSpan {
                trace: (!is_own).then(|| shown.trace_id.to_string()),
                name: truncate(&span.operation(), MAX_CELL),
                at: (span.start_ns as i64).wrapping_sub(request.start_ns as i64),
                took: span.duration_ns(),
            });
        }
    }
    lanes
}

/// The longest spans by which a request entered a process, by start time. Of a Raft request, only
/// its root.
fn entry_spans<'a>(batch: &'a Batch, request: &Request) -> Vec<&'a Span> {
    if request.is_raft {
        return batch.traces.spans.get(request.root).into_iter().collect();
    }
    let mut resources: HashMap<SpanId, u32> = HashMap::new();
    resources.extend(batch.spans_of(request.trace_id).map(|span| (span.span_id, span.resource)));
    let service =
        |at: &u32| batch.traces.resources.get(*at as usize).and_then(Resource::service_name);
    let is_entry = |span: &&Span| {
        let parent = span.parent_span_id.and_then(|id| resources.get(&id));
        parent.is_none_or(|parent| {
            service(parent) != service(&span.resource) || span.kind == SpanKind::Server
        })
    };
    let mut spans: Vec<&Span> = batch.spans_of(request.trace_id).filter(is_entry).collect();
    spans.sort_by_key(|span| Reverse(span.duration_ns()));
    spans.truncate(MAX_SPANS);
    spans.sort_by_key(|span| span.start_ns);
    spans
}

/// The service and the instance that a span ran in.
fn process(resource: Option<&Resource>, span: &Span) -> (String, String) {
    let attributes = resource.map_or(&[][..], |resource| &resource.attributes);
    let value = |key: &&str| attributes.iter().find(|attribute| *attribute.key == **key);
    let instance = INSTANCE_KEYS.iter().find_map(value).map(|attribute| text(&attribute.value, 0));
    // Several stores may share a process, as in the demo.
    let store = span.number(Key::Store);
    let instance = store.map(|store| format!("store {store}")).or(instance).unwrap_or_default();
    let service = resource.and_then(Resource::service_name).unwrap_or("");
    (truncate(service, MAX_CELL), truncate(&instance, MAX_CELL))
}
