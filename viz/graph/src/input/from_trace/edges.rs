//! Builds the edges between resolved nodes: parent-child calls, hand-offs from span links, and the
//! branches taken or values used according to span events.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_model::conventions::{EVENT_CASE, FLOW, FROM, LINK_KIND, PORT, TITLE};
use raftlens_model::internal::coverage::Coverage;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Link, Span, SpanEvent, TraceSet, Value, find};

use super::node_map::{NodeMap, event_text};
use super::scope::Scope;
use super::times;
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, NodeId};

/// Adds all edges of the selected spans.
pub(super) fn add(graph: &mut FlowGraph, traces: &TraceSet, scope: &Scope<'_>, node_map: &NodeMap) {
    let coverage = vec![Coverage::default(); traces.spans.len()];
    let mut builder = EdgeBuilder {
        coverage,
        last_calls: vec![(0, None); traces.spans.len()],
        call_positions: Vec::new(),
        index: HashMap::new(),
        graph,
        traces,
        scope,
        node_map,
    };
    for index in &scope.spans {
        let Some(node_id) = node_map.span_node(*index) else { continue };
        let span = &traces.spans[*index];
        builder.call(span, node_id);
        for link in &span.links {
            builder.link(span, link, node_id);
        }
        for position in 0..span.events.len() {
            builder.event(*index, position, node_id);
        }
    }
    let positions = builder.call_positions.iter().enumerate();
    builder.graph.timings.call_positions =
        positions.map(|(at, sum)| (EdgeId::new(at), *sum)).collect();
    times::add(builder.graph, traces, scope, node_map, &builder.coverage);
}

/// The edge builder's inputs and the edges added so far.
struct EdgeBuilder<'a> {
    graph: &'a mut FlowGraph,
    // A million spans have few distinct edges, so each is created once and looked up by borrowed
    // text.
    index: HashMap<(NodeId, NodeId, EdgeKey<'a>), EdgeId>,
    /// By span index.
    coverage: Vec<Coverage>,
    /// The position and the node of the latest call of each span.
    last_calls: Vec<(u32, Option<NodeId>)>,
    /// By edge index.
    call_positions: Vec<u128>,
    traces: &'a TraceSet,
    scope: &'a Scope<'a>,
    node_map: &'a NodeMap,
}

impl<'a> EdgeBuilder<'a> {
    /// Adds the edge from the parent's node to the span's.
    fn call(&mut self, span: &'a Span, node_id: NodeId) {
        if span.parent_span_id.is_none() {
            return;
        }
        let Some(parent) = self.scope.parent_of(span) else {
            self.graph.left_out.unknown_parents += 1;
            return;
        };
        // A parent outside the selection is omitted on purpose, so it is not counted.
        let Some(caller) = self.node_map.span_node(parent) else { return };
        let edge = self.record(caller, node_id, EdgeKey::new(EdgeKind::Call), span.duration_ns());
        self.graph.add_edge_failures(edge, u64::from(span.has_failed()));
        let parent_span = &self.traces.spans[parent];
        self.coverage[parent]
            .add(parent_span.start_ns..parent_span.end_ns, span.start_ns..span.end_ns);
        // Repeated calls share a position.
        let (position, previous) = &mut self.last_calls[parent];
        *position +=
            u32::from(previous.replace(node_id).is_some_and(|previous| previous != node_id));
        let position = *position;
        self.add_position(edge, position);
        if let Some(transit_ns) = times::transit_ns(self.traces, parent_span, span) {
            self.graph.timings.transits.entry(edge).or_default().record(transit_ns);
        }
    }

    /// Adds the edge from the linked span's node to the follower's.
    fn link(&mut self, span: &'a Span, link: &'a Link, node_id: NodeId) {
        let Some(followed) = self.scope.index_of(link.trace_id, link.span_id) else {
            self.graph.left_out.unknown_links += 1;
            return;
        };
        let Some(from) = self.node_map.span_node(followed) else { return };
        let via = find(&link.attributes, LINK_KIND).and_then(Value::as_str);
        let wait = wait_ns(&self.traces.spans[followed], span);
        let is_cross_trace = link.trace_id != span.trace_id;
        let key = EdgeKey { via, ..EdgeKey::new(EdgeKind::Data) };
        let edge = self.record(from, node_id, key, wait);
        self.graph.timings.cross_trace_edges.extend(is_cross_trace.then_some(edge));
        self.add_position(edge, self.last_calls[followed].0 + 1);
    }

    fn add_position(&mut self, edge: EdgeId, position: u32) {
        if self.call_positions.len() <= edge.index() {
            self.call_positions.resize(edge.index() + 1, 0);
        }
        self.call_positions[edge.index()] += u128::from(position);
    }

    /// Adds the edge to an event's node, from the span's function or the node that the event names.
    fn event(&mut self, index: usize, position: usize, function: NodeId) {
        let Some(node_id) = self.node_map.event_node(index, position) else { return };
        let span = &self.traces.spans[index];
        let event = &span.events[position];
        let mut from = function;
        let mut since_ns = span.start_ns;
        if let Some(name) = event_text(event, FROM) {
            // The same span's own event comes first: `Expired` may exist under several owners.
            let earlier = (0..position).rev().find(|at| has_title(&span.events[*at], name));
            let found = earlier.and_then(|at| self.node_map.event_node(index, at));
            match found.or_else(|| self.node_map.find(name)) {
                Some(known) => from = known,
                None => self.graph.left_out.unknown_from += 1,
            }
            since_ns = earlier.map_or(since_ns, |at| span.events[at].time_ns);
        }
        let key = EdgeKey { port: event_text(event, PORT), ..EdgeKey::new(edge_kind(event)) };
        let offset_ns = event.time_ns.saturating_sub(since_ns);
        let edge = self.record(from, node_id, key, offset_ns);
        self.graph.timings.untimed_edges.insert(edge);
    }

    /// Records one traversal of an edge, creating the edge if needed.
    fn record(&mut self, from: NodeId, to: NodeId, key: EdgeKey<'a>, duration_ns: u64) -> EdgeId {
        let id = *self.index.entry((from, to, key)).or_insert_with(|| {
            let edge = FlowEdge {
                via: key.via.map(str::to_owned),
                to_port: key.port.map(str::to_owned),
                ..FlowEdge::new(key.kind)
            };
            self.graph.add_edge(from, to, edge)
        });
        self.graph.edge_mut(id).record(duration_ns);
        id
    }
}

/// The key that distinguishes parallel edges.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct EdgeKey<'a> {
    kind: EdgeKind,
    via: Option<&'a str>,
    port: Option<&'a str>,
}

impl EdgeKey<'_> {
    fn new(kind: EdgeKind) -> Self {
        EdgeKey { kind, via: None, port: None }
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
pub(crate) fn edge_kind(event: &SpanEvent) -> EdgeKind {
    match event_text(event, FLOW) {
        Some("call") => EdgeKind::Call,
        Some("data") => EdgeKind::Data,
        _ if &*event.name == EVENT_CASE => EdgeKind::Data,
        _ => EdgeKind::Call,
    }
}

fn has_title(event: &SpanEvent, title: &str) -> bool {
    event_text(event, TITLE) == Some(title)
}
