//! Maps each span and event to a node.
//!
//! A span is identified by its owner and function or, without these attributes, by its name within
//! a cluster named after its service. Functions are mapped before events, so that an event whose
//! title names a function points to that function's node.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_model::conventions::{
    EVENT_CASE, EVENT_STRUCT, EVENT_VARIABLE, FIELDS, FILE, FUNCTION, LINE, OWNER, TITLE, owner_of,
};
use raftlens_model::internal::operation_names::{OperationName, shape};
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{ArcStr, Span, SpanEvent, SpanKind, TraceSet, Value, find};

use super::discriminators::Discriminators;
use super::scope::Scope;
use crate::graph::flow_graph::{FlowGraph, FlowNode, NodeId, NodeKind};

/// Maps spans and events to nodes.
pub struct NodeMap {
    // By input index; `None` for unselected spans.
    span_node: Vec<Option<NodeId>>,
    // Drawn events only (case, variable and struct), by span index and event index.
    event_node: HashMap<(usize, usize), NodeId>,
    by_identity: HashMap<String, NodeId>,
}

impl NodeMap {
    /// Adds a node for every selected span and event, and counts the spans.
    pub(super) fn new(
        graph: &mut FlowGraph,
        traces: &TraceSet,
        scope: &Scope<'_>,
        discriminators: &Discriminators,
    ) -> NodeMap {
        let mut node_map = NodeMap {
            span_node: vec![None; traces.spans.len()],
            event_node: HashMap::new(),
            by_identity: HashMap::new(),
        };
        node_map.add_span_nodes(graph, traces, scope, discriminators);
        // As with spans, there are many events but few nodes, so look each kind up by borrowed
        // text.
        let mut known = HashMap::new();
        for index in &scope.spans {
            let span = &traces.spans[*index];
            for (position, event) in span.events.iter().enumerate() {
                let Some(kind) = event_kind(event) else { continue };
                let Some(identity) = event_text(event, TITLE) else { continue };
                let event = Event {
                    identity,
                    owner: event_text(event, OWNER),
                    kind,
                    span_node: node_map.span_node(*index),
                };
                let node_id = *known
                    .entry(event)
                    .or_insert_with(|| node_map.add_event_node(graph, span, &event));
                event.count(graph.node_mut(node_id), span);
                node_map.event_node.insert((*index, position), node_id);
            }
        }
        node_map
    }

    /// Returns the node of a selected span.
    pub fn span_node(&self, index: usize) -> Option<NodeId> {
        self.span_node.get(index).copied().flatten()
    }

    /// Returns the node of a drawn event.
    pub(super) fn event_node(&self, span: usize, event: usize) -> Option<NodeId> {
        self.event_node.get(&(span, event)).copied()
    }

    /// Returns the first node with this identity.
    pub(super) fn find(&self, identity: &str) -> Option<NodeId> {
        self.by_identity.get(identity).copied()
    }

    fn add_span_nodes(
        &mut self,
        graph: &mut FlowGraph,
        traces: &TraceSet,
        scope: &Scope<'_>,
        discriminators: &Discriminators,
    ) {
        let names = SpanNames::new(traces, scope, discriminators);
        let mut ids: Vec<Option<NodeId>> = vec![None; names.operations.len()];
        for (index, kind) in scope.spans.iter().zip(&names.span_operations) {
            let span = &traces.spans[*index];
            let node_id = *ids[*kind as usize].get_or_insert_with(|| {
                let identity = names.operations[*kind as usize].as_str();
                let discriminator = discriminators.value(span).is_some().then_some(&*span.name);
                let node_id = graph.add_node(span_to_node(traces, span, identity, discriminator));
                self.by_identity.entry(identity.to_string()).or_insert(node_id);
                node_id
            });
            let node = graph.node_mut(node_id);
            node.calls += 1;
            node.latency.record(span.duration_ns());
            graph.add_failures(node_id, u64::from(span.has_failed()));
            self.span_node[*index] = Some(node_id);
        }
    }

    /// Returns an event's node, creating it if needed.
    fn add_event_node(&mut self, graph: &mut FlowGraph, span: &Span, event: &Event<'_>) -> NodeId {
        let identity = event.identity;
        let stated = event.owner.map(split_owner);
        // An event without an owner inherits its span's cluster.
        let inherited = || event.span_node.map(|id| graph.node(id).owner.clone());
        let node_id = match (stated, self.find(identity)) {
            (None, Some(known)) => known,
            (stated, _) => {
                let owner = stated.or_else(inherited).unwrap_or_default();
                graph.add_node(FlowNode {
                    identity: identity.to_owned(),
                    title: node_title(identity, &owner),
                    kind: event.kind.node_kind(),
                    owner,
                    // The best known location of a value is where it is created.
                    file: span.text(FILE).map(str::to_owned),
                    line: source_line(span),
                    ..FlowNode::default()
                })
            }
        };
        self.by_identity.entry(identity.to_owned()).or_insert(node_id);
        node_id
    }
}

/// Normalized span names: names that differ only in IDs are merged.
struct SpanNames {
    /// An index into [`SpanNames::operations`] for each selected span, in order.
    span_operations: Vec<u32>,
    operations: Vec<OperationName>,
}

/// The inputs that determine a span's name: resource, owner, own name and discriminator.
type NameKey<'a> = (u32, Option<&'a str>, &'a str, Option<&'a str>);

impl SpanNames {
    fn new(traces: &TraceSet, scope: &Scope<'_>, discriminators: &Discriminators) -> SpanNames {
        // A trace has a million spans but few functions, so each is processed once.
        let mut known: HashMap<NameKey<'_>, u32> = HashMap::new();
        // The same for calls whose own name is only a method.
        let mut called: HashMap<(u32, ArcStr), u32> = HashMap::new();
        // An operation is the same whichever instance of its service it ran on.
        let mut shapes: HashMap<(&str, String), u32> = HashMap::new();
        let mut names = SpanNames {
            span_operations: Vec::with_capacity(scope.spans.len()),
            operations: Vec::new(),
        };
        for index in &scope.spans {
            let span = &traces.spans[*index];
            let (owner, function) = (owner_of(span), span.text(FUNCTION));
            let resource = traces.resources.get(span.resource as usize);
            let service = || resource.and_then(|resource| resource.service_name());
            let mut intern = |identity: &str| {
                let mut add = || {
                    names.operations.push(OperationName::new(identity.into()));
                    names.operations.len() as u32 - 1
                };
                // Function names are not normalized.
                let shape = if function.is_none() { shape(identity) } else { None };
                let Some(shape) = shape else { return add() };
                let owner_name = owner.or_else(service).unwrap_or("");
                let kind = *shapes.entry((owner_name, shape)).or_insert_with(add);
                names.operations[kind as usize].add(identity);
                kind
            };
            let operation = match function {
                None if span.kind == SpanKind::Client => Some(span.operation()),
                _ => None,
            };
            let kind = match operation.filter(|name| *name != span.name) {
                Some(operation) => *called
                    .entry((span.resource, operation))
                    .or_insert_with_key(|(_, operation)| intern(operation)),
                None => {
                    let (identity, discriminator) =
                        (function.unwrap_or(&span.name), discriminators.value(span));
                    *known.entry((span.resource, owner, identity, discriminator)).or_insert_with(
                        || match discriminator {
                            Some(discriminator) => intern(&format!("{identity} {discriminator}")),
                            None => intern(identity),
                        },
                    )
                }
            };
            names.span_operations.push(kind);
        }
        names
    }
}

/// A drawn event, with the data that determines its node.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Event<'a> {
    identity: &'a str,
    owner: Option<&'a str>,
    kind: EventKind<'a>,
    /// The node of its span.
    span_node: Option<NodeId>,
}

/// The node kind of an event.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum EventKind<'a> {
    Case,
    Variable,
    /// With its fields as they are written.
    Struct(&'a str),
}

impl Event<'_> {
    /// Counts the event in its node.
    fn count(&self, node: &mut FlowNode, span: &Span) {
        // A function is counted by its spans; an event that names it is not another call.
        if node.kind != NodeKind::Function {
            node.calls += 1;
        }
        // A later span may have the source location that the first lacked.
        if self.owner.is_some() && node.file.is_none() {
            node.file = span.text(FILE).map(str::to_owned);
            node.line = source_line(span);
        }
    }
}

impl EventKind<'_> {
    pub(crate) fn node_kind(self) -> NodeKind {
        match self {
            EventKind::Case => NodeKind::Case,
            EventKind::Variable => NodeKind::Variable,
            EventKind::Struct(fields) => {
                let names = fields.split('|').map(str::trim);
                let fields = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();
                NodeKind::Struct { fields }
            }
        }
    }
}

/// Builds a span's node, without counts. Its discriminator is appended to a shared name.
pub fn span_to_node(
    traces: &TraceSet,
    span: &Span,
    identity: &str,
    shared: Option<&str>,
) -> FlowNode {
    let service = || {
        let resource = traces.resources.get(span.resource as usize);
        resource.and_then(|resource| resource.service_name()).map(|name| vec![name.to_owned()])
    };
    let owner = owner_of(span).map(split_owner).or_else(service).unwrap_or_default();
    // Names of operations (`GET /users::all`) are taken as they are, only functions are shortened.
    let is_function = span.attribute(FUNCTION).is_some();
    let discriminator = shared.and_then(|name| identity.strip_prefix(name)).map(str::trim_start);
    let title = match discriminator {
        Some(discriminator) => discriminator.to_owned(),
        None if is_function => node_title(identity, &owner),
        None => identity.to_owned(),
    };
    FlowNode {
        identity: identity.to_owned(),
        title,
        owner,
        file: span.text(FILE).map(str::to_owned),
        line: source_line(span),
        ..FlowNode::default()
    }
}

/// `RaftKV/inner` as a path; empty parts name nothing.
pub(crate) fn split_owner(owner: &str) -> Vec<String> {
    owner.split('/').map(str::trim).filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

/// Returns a node's title: the function alone if an enclosing cluster already names its type, else
/// type and function.
pub(crate) fn node_title(identity: &str, owner: &[String]) -> String {
    let mut parts = identity.rsplit("::").filter(|part| !part.is_empty());
    let (Some(function), Some(type_name)) = (parts.next(), parts.next()) else {
        return identity.to_owned();
    };
    // The charts write `RaftKV` where the code says `RaftKv`.
    if owner.iter().any(|cluster| cluster.eq_ignore_ascii_case(type_name)) {
        return function.to_owned();
    }
    format!("{type_name}::{function}")
}

pub(crate) fn event_kind(event: &SpanEvent) -> Option<EventKind<'_>> {
    match &*event.name {
        EVENT_CASE => Some(EventKind::Case),
        EVENT_VARIABLE => Some(EventKind::Variable),
        EVENT_STRUCT => Some(EventKind::Struct(event_text(event, FIELDS).unwrap_or(""))),
        _ => None,
    }
}

/// Returns a string attribute of an event.
pub(crate) fn event_text<'a>(event: &'a SpanEvent, key: &str) -> Option<&'a str> {
    find(&event.attributes, key).and_then(Value::as_str)
}

/// The line, also where a producer wrote its number as text.
fn source_line(span: &Span) -> Option<u32> {
    let value = span.attribute(LINE)?;
    let number = value.as_int().or_else(|| value.as_str().and_then(|text| text.parse().ok()))?;
    u32::try_from(number).ok().filter(|line| *line > 0)
}
