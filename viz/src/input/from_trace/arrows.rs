//! Builds the edges between resolved nodes: parent-child calls, hand-offs from span links, and the
//! branches taken or values used according to span events.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_tracer::conventions::{EVENT_CASE, FLOW, FROM, LINK_KIND, PORT, TITLE};
use raftlens_tracer::model::{Link, Span, SpanEvent, TraceSet, Value, find};
use raftlens_tracer::view::SpanView as _;

use super::places::Places;
use super::scope::Scope;
use super::times::{self, Coverage};
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, NodeId};

/// Adds all edges of the selected spans.
pub(super) fn add(graph: &mut FlowGraph, traces: &TraceSet, scope: &Scope<'_>, places: &Places) {
    let coverage = vec![Coverage::default(); traces.spans.len()];
    let mut maker = Maker { coverage, index: HashMap::new(), graph, traces, scope, places };
    for index in &scope.spans {
        let Some(place) = places.of_span(*index) else { continue };
        let span = &traces.spans[*index];
        maker.call(span, place);
        for link in &span.links {
            maker.link(span, link, place);
        }
        for position in 0..span.events.len() {
            maker.event(*index, position, place);
        }
    }
    times::add(maker.graph, traces, scope, places, &maker.coverage);
}

/// The edge builder's inputs and the edges added so far.
struct Maker<'a> {
    graph: &'a mut FlowGraph,
    // A million spans have few distinct edges, so each is created once and looked up by borrowed
    // text.
    index: HashMap<(NodeId, NodeId, Way<'a>), EdgeId>,
    /// By span index.
    coverage: Vec<Coverage>,
    traces: &'a TraceSet,
    scope: &'a Scope<'a>,
    places: &'a Places,
}

impl<'a> Maker<'a> {
    /// Adds the edge from the parent's node to the span's.
    fn call(&mut self, span: &'a Span, place: NodeId) {
        if span.parent_span_id.is_none() {
            return;
        }
        let Some(parent) = self.scope.parent_of(span) else {
            self.graph.left_out.unknown_parents += 1;
            return;
        };
        // A parent outside the selection is omitted on purpose, so it is not counted.
        let Some(caller) = self.places.of_span(parent) else { return };
        let arrow = self.record(caller, place, Way::new(EdgeKind::Call), span.duration_ns());
        self.graph.add_edge_failures(arrow, u64::from(span.has_failed()));
        let parent_span = &self.traces.spans[parent];
        self.coverage[parent].add(parent_span, span);
        if let Some(transit_ns) = times::transit_ns(self.traces, parent_span, span) {
            self.graph.timings.transits.entry(arrow).or_default().record(transit_ns);
        }
    }

    /// Adds the edge from the linked span's node to the follower's.
    fn link(&mut self, span: &'a Span, link: &'a Link, place: NodeId) {
        let Some(followed) = self.scope.index_of(link.trace_id, link.span_id) else {
            self.graph.left_out.unknown_links += 1;
            return;
        };
        let Some(from) = self.places.of_span(followed) else { return };
        let via = find(&link.attributes, LINK_KIND).and_then(Value::as_str);
        let wait = wait_ns(&self.traces.spans[followed], span);
        self.record(from, place, Way { via, ..Way::new(EdgeKind::Data) }, wait);
    }

    /// Adds the edge to an event's node, from the span's function or the node that the event names.
    fn event(&mut self, index: usize, position: usize, function: NodeId) {
        let Some(place) = self.places.of_event(index, position) else { return };
        let span = &self.traces.spans[index];
        let event = &span.events[position];
        let mut from = function;
        let mut since_ns = span.start_ns;
        if let Some(name) = text(event, FROM) {
            // The same span's own event comes first: `Expired` may exist under several owners.
            let earlier = (0..position).rev().find(|at| named(&span.events[*at], name));
            let found = earlier.and_then(|at| self.places.of_event(index, at));
            match found.or_else(|| self.places.named(name)) {
                Some(known) => from = known,
                None => self.graph.left_out.unknown_from += 1,
            }
            since_ns = earlier.map_or(since_ns, |at| span.events[at].time_ns);
        }
        let way = Way { port: text(event, PORT), ..Way::new(flow_of(event)) };
        self.record(from, place, way, event.time_ns.saturating_sub(since_ns));
    }

    /// Records one traversal of an edge, creating the edge if needed.
    fn record(&mut self, from: NodeId, to: NodeId, way: Way<'a>, duration_ns: u64) -> EdgeId {
        let id = *self.index.entry((from, to, way)).or_insert_with(|| {
            let arrow = FlowEdge {
                via: way.via.map(str::to_owned),
                to_port: way.port.map(str::to_owned),
                ..FlowEdge::new(way.kind)
            };
            self.graph.add_edge(from, to, arrow)
        });
        self.graph.arrow_mut(id).record(duration_ns);
        id
    }
}

/// The key that distinguishes parallel edges.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Way<'a> {
    kind: EdgeKind,
    via: Option<&'a str>,
    port: Option<&'a str>,
}

impl Way<'_> {
    fn new(kind: EdgeKind) -> Self {
        Way { kind, via: None, port: None }
    }
}

/// Returns a hand-off's wait time: from the end of the followed span, or from its start if the
/// follower began while it was still open.
fn wait_ns(followed: &Span, follower: &Span) -> u64 {
    let from =
        if follower.start_ns >= followed.end_ns { followed.end_ns } else { followed.start_ns };
    follower.start_ns.saturating_sub(from)
}

/// Returns an event's edge kind. A branch defaults to data, because taking it calls nothing.
fn flow_of(event: &SpanEvent) -> EdgeKind {
    match text(event, FLOW) {
        Some("call") => EdgeKind::Call,
        Some("data") => EdgeKind::Data,
        _ if &*event.name == EVENT_CASE => EdgeKind::Data,
        _ => EdgeKind::Call,
    }
}

fn named(event: &SpanEvent, title: &str) -> bool {
    text(event, TITLE) == Some(title)
}

fn text<'a>(event: &'a SpanEvent, key: &str) -> Option<&'a str> {
    find(&event.attributes, key).and_then(Value::as_str)
}
