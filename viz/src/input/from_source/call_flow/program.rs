//! The graph that a chart is selected from: functions, closures, data and boundary calls, joined by
//! calls and hand-offs. The edges of a node are computed on first use.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use super::hand_offs::{HandOffs, Site};
use super::relevance::{Noise, Relevance};
use super::{CallFlowError, CallFlowOptions, SourceModel};
use crate::input::from_source::naming;
use crate::input::from_source::outline::{BlockKind, NameId, Outline, Step, StepKind};
use crate::input::from_trace::similar_names;

/// A node of the graph.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Node {
    Function(usize),
    /// The `match` arm that receives a message. It is drawn as its function.
    Handler(Site),
    /// A closure that is stored and runs later.
    Callback(Site),
    /// A struct or a message variant that is built.
    Data(NameId),
    /// A variant that is returned from this block.
    Returned(Site, NameId),
    /// A function outside the source: its owner, if known, and its name.
    Boundary(Option<String>, String),
}

impl Node {
    /// Returns the node that represents this one in the chart.
    pub(super) fn displayed_as(&self) -> Node {
        match self {
            Node::Handler((function, _)) => Node::Function(*function),
            other => other.clone(),
        }
    }

    /// Returns the block whose steps are this node's edges.
    pub(super) fn body(&self) -> Option<Site> {
        match self {
            Node::Function(function) => Some((*function, 0)),
            Node::Handler(site) | Node::Callback(site) => Some(*site),
            Node::Data(_) | Node::Returned(..) | Node::Boundary(..) => None,
        }
    }
}

/// How control or data passes along an edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    Call,
    /// To one of several implementations of a trait method.
    Dispatch,
    /// To the only function of that name; the receiver's type is unknown.
    ByName,
    /// Builds or returns a value.
    Build,
    /// A call in a spawned task.
    Spawn,
    /// From a function to the callback that it creates.
    Store,
    /// From a message to its receiver; inferred.
    Receive,
    /// From a function to a stored callback that it may invoke; inferred.
    Invoke,
}

/// An edge, with the step that causes it.
#[derive(Clone, Debug)]
pub(super) struct Edge {
    pub(super) to: Node,
    pub(super) kind: Relation,
    /// Index of the step in its outline; none for an edge that leaves a message.
    pub(super) step: Option<usize>,
    /// Importance relative to the tail, between 0 and 1.
    pub(super) weight: f64,
    /// Why it is collapsed.
    pub(super) noise: Option<Noise>,
}

/// A source seen as a graph of [`Node`]s.
pub(super) struct Program<'a> {
    pub(super) model: &'a SourceModel,
    relevance: Relevance<'a>,
    hand_offs: HandOffs,
    hidden: &'a [String],
    /// Kinds of noise that are drawn like other calls.
    shown: Vec<Noise>,
    edges: RefCell<HashMap<Node, Rc<[Edge]>>>,
}

impl<'a> Program<'a> {
    pub(super) fn new(
        model: &'a SourceModel,
        options: &'a CallFlowOptions,
    ) -> Result<Program<'a>, CallFlowError> {
        let program = Program {
            model,
            relevance: Relevance::new(model),
            hand_offs: HandOffs::new(model),
            hidden: &options.hide,
            shown: options.expand.iter().filter_map(|name| Noise::from_name(name)).collect(),
            edges: RefCell::default(),
        };
        for name in &options.hide {
            let functions = || (0..model.graph.functions.len()).map(Node::Function);
            let is_reached = |node: Node| {
                program.edges(&node).iter().any(|edge| program.matches(&edge.to, name))
            };
            if !functions().any(|node| program.matches(&node, name)) && !functions().any(is_reached)
            {
                let known = model.graph.functions.iter().map(|function| function.name.as_str());
                return Err(CallFlowError::NothingToHide {
                    name: name.clone(),
                    near: similar_names(name, known),
                });
            }
        }
        Ok(program)
    }

    pub(super) fn outline(&self, function: usize) -> &'a Outline {
        &self.model.outlines.functions[function]
    }

    /// Returns the qualified name of a node, such as `Queue::push`.
    pub(super) fn name(&self, node: &Node) -> String {
        let graph = &self.model.graph;
        match node {
            Node::Function(function) | Node::Handler((function, _)) => {
                graph.functions[*function].name.clone()
            }
            Node::Callback((function, _)) => {
                format!("{}::{{closure}}", graph.functions[*function].name)
            }
            Node::Data(id) | Node::Returned(_, id) => graph.names[*id].name.clone(),
            Node::Boundary(Some(owner), name) => format!("{owner}::{name}"),
            Node::Boundary(None, name) => name.clone(),
        }
    }

    /// Whether `pattern` is a run of whole segments in the node's path.
    fn matches(&self, node: &Node, pattern: &str) -> bool {
        let module =
            node.body().map_or("", |(function, _)| &self.model.graph.functions[function].module);
        format!("::{module}::{}::", self.name(node)).contains(&format!("::{pattern}::"))
    }

    /// Returns the edges that leave `node`, in evaluation order.
    pub(super) fn edges(&self, node: &Node) -> Rc<[Edge]> {
        if let Some(known) = self.edges.borrow().get(node) {
            return Rc::clone(known);
        }
        let mut edges = match (node, node.body()) {
            (_, Some(site)) => self.body_edges(site),
            (Node::Data(id), None) => self.receiver_edges(*id),
            (_, None) => Vec::new(),
        };
        for edge in &mut edges {
            edge.noise = edge.noise.filter(|noise| !self.shown.contains(noise));
            if self.hidden.iter().any(|pattern| self.matches(&edge.to, pattern)) {
                edge.noise = Some(Noise::Hidden);
            }
        }
        let edges: Rc<[Edge]> = edges.into();
        self.edges.borrow_mut().insert(node.clone(), Rc::clone(&edges));
        edges
    }

    fn receiver_edges(&self, message: NameId) -> Vec<Edge> {
        let sites = self.hand_offs.receivers.get(&message).map_or(&[][..], Vec::as_slice);
        let edge = |site: &Site| Edge {
            to: if site.1 == 0 { Node::Function(site.0) } else { Node::Handler(*site) },
            kind: Relation::Receive,
            step: None,
            weight: Relevance::inferred_weight(sites.len()),
            noise: self.relevance.is_test_double(site.0).then_some(Noise::TestDouble),
        };
        sites.iter().map(edge).collect()
    }

    fn body_edges(&self, (function, body): Site) -> Vec<Edge> {
        let outline = self.outline(function);
        let mut edges = Vec::new();
        for index in outline.blocks[body].steps.clone() {
            let step = &outline.steps[index];
            let blocks: Vec<usize> =
                outline.ancestors(step.block).take_while(|block| *block != body).collect();
            if blocks.iter().any(|block| self.hand_offs.deferred.contains(&(function, *block))) {
                continue;
            }
            let is_spawned =
                blocks.iter().any(|block| outline.blocks[*block].kind == BlockKind::Spawn);
            let context_weight = Relevance::context_weight(outline, step, &blocks);
            for mut edge in self.step_edges(function, step) {
                edge.step = Some(index);
                edge.weight *= context_weight;
                edge.noise = Relevance::context_noise(step).or(edge.noise);
                if is_spawned && edge.kind == Relation::Call {
                    edge.kind = Relation::Spawn;
                }
                edges.push(edge);
            }
        }
        edges
    }

    fn step_edges(&self, function: usize, step: &Step) -> Vec<Edge> {
        let edge = |to, kind, (weight, noise)| Edge { to, kind, step: None, weight, noise };
        let relevance = &self.relevance;
        match &step.kind {
            StepKind::Call { to, declared, is_by_name } => {
                let alternatives =
                    declared.map_or(1, |declared| relevance.implementations(declared));
                let kind = match (is_by_name, alternatives) {
                    (true, _) => Relation::ByName,
                    (false, 2..) => Relation::Dispatch,
                    (false, _) => Relation::Call,
                };
                let call = edge(
                    Node::Function(*to),
                    kind,
                    relevance.call(function, step, *to, alternatives),
                );
                // A simple constructor is drawn as the record that it builds.
                let built = relevance
                    .built_by(*to)
                    .map(|id| edge(Node::Data(id), Relation::Build, relevance.data(id)));
                std::iter::once(call).chain(built).collect()
            }
            StepKind::Boundary(boundary) => {
                let node = || Node::Boundary(boundary.owner.clone(), boundary.name.clone());
                Relevance::boundary(boundary, step)
                    .map(|rating| edge(node(), Relation::Call, rating))
                    .into_iter()
                    .collect()
            }
            StepKind::Build(id) => {
                let Some(data) = self.model.outlines.data.get(id) else { return Vec::new() };
                let is_returned =
                    |id| !step.context.decides && self.outline(function).returns.contains(&id);
                let node = match data.enum_id {
                    None => Node::Data(*id),
                    Some(_) if self.hand_offs.is_message(self.model, *id) => Node::Data(*id),
                    Some(enum_id) if is_returned(enum_id) => {
                        Node::Returned((function, self.outline(function).branch(step.block)), *id)
                    }
                    Some(_) if naming::is_error_type(&self.model.graph.names[*id].name) => {
                        Node::Data(*id)
                    }
                    Some(_) => return Vec::new(),
                };
                vec![edge(node, Relation::Build, relevance.data(*id))]
            }
            StepKind::Send(id) if self.hand_offs.receivers.contains_key(id) => {
                vec![edge(Node::Data(*id), Relation::Build, relevance.data(*id))]
            }
            StepKind::Closure(block) if self.hand_offs.deferred.contains(&(function, *block)) => {
                let weight = relevance.size_weight((function, *block));
                vec![edge(Node::Callback((function, *block)), Relation::Store, (weight, None))]
            }
            StepKind::Invoke | StepKind::InvokeParameter => {
                let sites = self.invoked(function, step);
                let weight = Relevance::inferred_weight(sites.len());
                sites
                    .into_iter()
                    .map(|site| edge(Node::Callback(site), Relation::Invoke, (weight, None)))
                    .collect()
            }
            StepKind::Send(_) | StepKind::Closure(_) | StepKind::Retracted => Vec::new(),
        }
    }

    /// Returns the closures that an invocation may run: those passed to the function, those stored in the variants that the enclosing
    /// arms match, or else in any slot that the function touches.
    fn invoked(&self, function: usize, step: &Step) -> Vec<Site> {
        if matches!(step.kind, StepKind::InvokeParameter) {
            return self.hand_offs.arguments.get(&function).cloned().unwrap_or_default();
        }
        let outline = self.outline(function);
        let matched =
            outline.ancestors(step.block).flat_map(|block| &outline.blocks[block].variants);
        let mut slots: Vec<NameId> =
            matched.copied().filter(|id| outline.slots.contains(id)).collect();
        if slots.is_empty() {
            slots.clone_from(&outline.slots);
        }
        slots.sort_unstable();
        slots.dedup();
        let stored = slots.iter().filter_map(|slot| self.hand_offs.callbacks.get(slot)).flatten();
        // A closure that wraps another callback does not invoke itself.
        stored.copied().filter(|(owner, _)| *owner != function).collect()
    }
}
