//! Maps each span and event to a node.
//!
//! A span is identified by its owner and function or, without these attributes, by its name within
//! a cluster named after its service. Functions are mapped before events, so that an event whose
//! title names a function points to that function's node.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_tracer::conventions::{
    EVENT_CASE, EVENT_STRUCT, EVENT_VARIABLE, FIELDS, FILE, FUNCTION, LINE, OWNER, TITLE,
};
use raftlens_tracer::model::{ArcStr, Span, SpanEvent, SpanKind, TraceSet, Value, find};
use raftlens_tracer::operation_names::{OperationName, shape};
use raftlens_tracer::view::SpanView as _;

use super::scope::Scope;
use super::subjects::Subjects;
use crate::graph::flow_graph::{FlowGraph, FlowNode, NodeId, NodeKind};

/// Maps spans and events to nodes.
pub(super) struct Places {
    // By input index; `None` for unselected spans.
    of_span: Vec<Option<NodeId>>,
    // Drawn events only (case, variable and struct), by span index and event index.
    of_event: HashMap<(usize, usize), NodeId>,
    by_identity: HashMap<String, NodeId>,
}

impl Places {
    /// Adds a node for every selected span and event, and counts the spans.
    pub(super) fn new(
        graph: &mut FlowGraph,
        traces: &TraceSet,
        scope: &Scope<'_>,
        subjects: &Subjects,
    ) -> Places {
        let mut places = Places {
            of_span: vec![None; traces.spans.len()],
            of_event: HashMap::new(),
            by_identity: HashMap::new(),
        };
        places.place_spans(graph, traces, scope, subjects);
        // As with spans, there are many events but few nodes, so look each kind up by borrowed
        // text.
        let mut known = HashMap::new();
        for index in &scope.spans {
            let span = &traces.spans[*index];
            for (position, event) in span.events.iter().enumerate() {
                let Some(kind) = event_kind(event) else { continue };
                let Some(identity) = text(event, TITLE) else { continue };
                let event = Event {
                    identity,
                    owner: text(event, OWNER),
                    kind,
                    inside: places.of_span(*index),
                };
                let place =
                    *known.entry(event).or_insert_with(|| places.place_event(graph, span, &event));
                event.count(graph.flow_box_mut(place), span);
                places.of_event.insert((*index, position), place);
            }
        }
        places
    }

    /// Returns the node of a selected span.
    pub(super) fn of_span(&self, index: usize) -> Option<NodeId> {
        self.of_span.get(index).copied().flatten()
    }

    /// Returns the node of a drawn event.
    pub(super) fn of_event(&self, span: usize, event: usize) -> Option<NodeId> {
        self.of_event.get(&(span, event)).copied()
    }

    /// Returns the first node with this identity.
    pub(super) fn named(&self, identity: &str) -> Option<NodeId> {
        self.by_identity.get(identity).copied()
    }

    fn place_spans(
        &mut self,
        graph: &mut FlowGraph,
        traces: &TraceSet,
        scope: &Scope<'_>,
        subjects: &Subjects,
    ) {
        let names = Names::new(traces, scope, subjects);
        let mut places: Vec<Option<NodeId>> = vec![None; names.kinds.len()];
        for (index, kind) in scope.spans.iter().zip(&names.of_span) {
            let span = &traces.spans[*index];
            let place = *places[*kind as usize].get_or_insert_with(|| {
                let identity = names.kinds[*kind as usize].as_str();
                let about = subjects.of(span).is_some().then_some(&*span.name);
                let place = graph.add_node(box_of(traces, span, identity, about));
                self.by_identity.entry(identity.to_string()).or_insert(place);
                place
            });
            let flow_box = graph.flow_box_mut(place);
            flow_box.calls += 1;
            flow_box.latency.record(span.duration_ns());
            graph.add_failures(place, u64::from(span.has_failed()));
            self.of_span[*index] = Some(place);
        }
    }

    /// Returns an event's node, creating it if needed.
    fn place_event(&mut self, graph: &mut FlowGraph, span: &Span, event: &Event<'_>) -> NodeId {
        let identity = event.identity;
        let stated = event.owner.map(split_owner);
        // An event without an owner inherits its span's cluster.
        let inherited = || event.inside.map(|id| graph.node(id).owner.clone());
        let place = match (stated, self.named(identity)) {
            (None, Some(known)) => known,
            (stated, _) => {
                let owner = stated.or_else(inherited).unwrap_or_default();
                graph.add_node(FlowNode {
                    identity: identity.to_owned(),
                    title: title_of(identity, &owner),
                    kind: event.kind.of_box(),
                    owner,
                    // The best known location of a value is where it is created.
                    file: span.text(FILE).map(str::to_owned),
                    line: line_of(span),
                    ..FlowNode::default()
                })
            }
        };
        self.by_identity.entry(identity.to_owned()).or_insert(place);
        place
    }
}

/// Normalized span names: names that differ only in IDs are merged.
struct Names {
    /// An index into [`Names::kinds`] for each selected span, in order.
    of_span: Vec<u32>,
    kinds: Vec<OperationName>,
}

/// The inputs that determine a span's name: resource, owner, own name and subject.
type Written<'a> = (u32, Option<&'a str>, &'a str, Option<&'a str>);

impl Names {
    fn new(traces: &TraceSet, scope: &Scope<'_>, subjects: &Subjects) -> Names {
        // A trace has a million spans but few functions, so each is processed once.
        let mut known: HashMap<Written<'_>, u32> = HashMap::new();
        // The same for calls whose own name is only a method.
        let mut called: HashMap<(u32, ArcStr), u32> = HashMap::new();
        // An operation is the same whichever instance of its service it ran on.
        let mut shapes: HashMap<(&str, String), u32> = HashMap::new();
        let mut names = Names { of_span: Vec::with_capacity(scope.spans.len()), kinds: Vec::new() };
        for index in &scope.spans {
            let span = &traces.spans[*index];
            let (owner, function) = (span.text(OWNER), span.text(FUNCTION));
            let resource = traces.resources.get(span.resource as usize);
            let service = || resource.and_then(|resource| resource.service_name());
            let mut kind_of = |identity: &str| {
                let mut add = || {
                    names.kinds.push(OperationName::new(identity.into()));
                    names.kinds.len() as u32 - 1
                };
                // Function names are not normalized.
                let shape = if function.is_none() { shape(identity) } else { None };
                let Some(shape) = shape else { return add() };
                let of = owner.or_else(service).unwrap_or("");
                let kind = *shapes.entry((of, shape)).or_insert_with(add);
                names.kinds[kind as usize].add(identity);
                kind
            };
            let operation = match function {
                None if span.kind == SpanKind::Client => Some(span.operation()),
                _ => None,
            };
            let kind = match operation.filter(|name| *name != span.name) {
                Some(operation) => *called
                    .entry((span.resource, operation))
                    .or_insert_with_key(|(_, operation)| kind_of(operation)),
                None => {
                    let (identity, about) = (function.unwrap_or(&span.name), subjects.of(span));
                    *known.entry((span.resource, owner, identity, about)).or_insert_with(|| {
                        match about {
                            Some(about) => kind_of(&format!("{identity} {about}")),
                            None => kind_of(identity),
                        }
                    })
                }
            };
            names.of_span.push(kind);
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
    inside: Option<NodeId>,
}

/// The node kind of an event.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum EventKind<'a> {
    Case,
    Variable,
    /// With its fields as they are written.
    Struct(&'a str),
}

impl Event<'_> {
    /// Counts the event in its node.
    fn count(&self, flow_box: &mut FlowNode, span: &Span) {
        // A function is counted by its spans; an event that names it is not another call.
        if flow_box.kind != NodeKind::Function {
            flow_box.calls += 1;
        }
        // A later span may have the source location that the first lacked.
        if self.owner.is_some() && flow_box.file.is_none() {
            flow_box.file = span.text(FILE).map(str::to_owned);
            flow_box.line = line_of(span);
        }
    }
}

impl EventKind<'_> {
    fn of_box(self) -> NodeKind {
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

/// Builds a span's node, without counts. Its subject is appended to a shared name.
fn box_of(traces: &TraceSet, span: &Span, identity: &str, shared: Option<&str>) -> FlowNode {
    let service = || {
        let resource = traces.resources.get(span.resource as usize);
        resource.and_then(|resource| resource.service_name()).map(|name| vec![name.to_owned()])
    };
    let owner = span.text(OWNER).map(split_owner).or_else(service).unwrap_or_default();
    // Names of operations (`GET /users::all`) are taken as they are, only functions are shortened.
    let is_function = span.attribute(FUNCTION).is_some();
    let about = shared.and_then(|name| identity.strip_prefix(name)).map(str::trim_start);
    let title = match about {
        Some(about) => about.to_owned(),
        None if is_function => title_of(identity, &owner),
        None => identity.to_owned(),
    };
    FlowNode {
        identity: identity.to_owned(),
        title,
        owner,
        file: span.text(FILE).map(str::to_owned),
        line: line_of(span),
        ..FlowNode::default()
    }
}

/// `RaftKV/inner` as a path; empty parts name nothing.
fn split_owner(owner: &str) -> Vec<String> {
    owner.split('/').map(str::trim).filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

/// Returns a node's title: the function alone if an enclosing cluster already names its type, else
/// type and function.
fn title_of(identity: &str, owner: &[String]) -> String {
    let mut parts = identity.rsplit("::").filter(|part| !part.is_empty());
    let (Some(function), Some(of_type)) = (parts.next(), parts.next()) else {
        return identity.to_owned();
    };
    // The charts write `RaftKV` where the code says `RaftKv`.
    if owner.iter().any(|cluster| cluster.eq_ignore_ascii_case(of_type)) {
        return function.to_owned();
    }
    format!("{of_type}::{function}")
}

fn event_kind(event: &SpanEvent) -> Option<EventKind<'_>> {
    match &*event.name {
        EVENT_CASE => Some(EventKind::Case),
        EVENT_VARIABLE => Some(EventKind::Variable),
        EVENT_STRUCT => Some(EventKind::Struct(text(event, FIELDS).unwrap_or(""))),
        _ => None,
    }
}

fn text<'a>(event: &'a SpanEvent, key: &str) -> Option<&'a str> {
    find(&event.attributes, key).and_then(Value::as_str)
}

/// The line, also where a producer wrote its number as text.
fn line_of(span: &Span) -> Option<u32> {
    let value = span.attribute(LINE)?;
    let number = value.as_int().or_else(|| value.as_str().and_then(|text| text.parse().ok()))?;
    u32::try_from(number).ok().filter(|line| *line > 0)
}
