//! Finds the unresolved calls that could connect a root with a target, and follows them by name.
//!
//! Each unresolved call is assumed to reach every function that it could name. If the target is out of
//! reach even then, there is no path.

use std::collections::{HashMap, HashSet};

use raftlens_source::internal::naming;
use raftlens_source::internal::outline::{BlockKind, Boundary, NameId, Step, StepKind};
use raftlens_source::internal::std_names::is_std;

use super::names::Pattern;
use super::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use super::relevance::Relevance;
use super::search::{dijkstra, successors};

/// Path cost of an unresolved call; more than any chain of resolved ones, so that paths with a single
/// gap come first.
const GAP_COST: u32 = 1_000;
/// Maximum number of gaps that are named.
const MAX_GAPS: usize = 3;

/// Path cost of each further function that has the name of a call. Set by hand: a rarer name is a better guess.
const CANDIDATE_COST: u32 = 10;

/// Returns an edge to each function that an unresolved call of `node` could name.
pub(super) fn guesses(program: &Program<'_>, node: &ProgramNode) -> Vec<ProgramEdge> {
    let Some((function, block)) = node.body() else { return Vec::new() };
    let steps = program.outline(function).blocks[block].steps.clone();
    let all = steps.flat_map(|step| guesses_at(program, node, step));
    all.filter(|edge| program.is_picked(node, edge)).collect()
}

/// Returns the same for one step of `node`.
pub(super) fn guesses_at(
    program: &Program<'_>,
    node: &ProgramNode,
    index: usize,
) -> Vec<ProgramEdge> {
    let Some((function, _)) = node.body() else { return Vec::new() };
    let step = &program.outline(function).steps[index];
    let (StepKind::Boundary(call), None) = (&step.kind, Relevance::context_noise(step)) else {
        return Vec::new();
    };

    // The source may also implement the trait of another crate that is called here.
    let is_open = is_open_trait(call);
    let may_run = |callee: &&usize| {
        let candidate = &program.model.graph.functions[**callee];
        let is_method = candidate.name.contains("::");
        let is_implementation = is_open && candidate.of_trait == call.owner;
        let fits = is_implementation || call.is_unresolved && (is_method || !call.is_method);
        fits && candidate.has_body && !program.relevance.is_test_double(**callee)
    };
    let edge = |callee: &usize| ProgramEdge {
        step: Some(index),
        condition: step.context.condition,
        ..ProgramEdge::new(ProgramNode::Function(*callee), ProgramRelation::Inferred, (1.0, None))
    };
    program.relevance.named(&call.name).iter().filter(may_run).map(edge).collect()
}

/// Returns a stated edge for each call of `node` on an unknown type that has the name of one of `callees`.
pub(super) fn calls_by_name(
    program: &Program<'_>,
    node: &ProgramNode,
    callees: &[ProgramNode],
) -> Vec<ProgramEdge> {
    let Some((function, block)) = node.body() else { return Vec::new() };
    let outline = program.outline(function);

    let mut edges = Vec::new();
    for index in outline.blocks[block].steps.clone() {
        let step = &outline.steps[index];
        let StepKind::Boundary(call) = &step.kind else { continue };
        let has_name = |callee: &&ProgramNode| {
            callee
                .function()
                .is_some_and(|it| program.model.graph.functions[it].short_name() == call.name)
        };
        for callee in
            callees.iter().filter(|_| call.is_unresolved || call.owner.is_none()).filter(has_name)
        {
            let edge = ProgramEdge::new(callee.clone(), ProgramRelation::Stated, (1.0, None));
            edges.push(ProgramEdge {
                step: Some(index),
                condition: step.context.condition,
                ..edge
            });
        }
    }
    edges
}

/// Whether a call names a trait whose implementations in the source it may run. Nearly every type has
/// `Default` or `From`, so such a call says nothing about which one is meant.
fn is_open_trait(call: &Boundary) -> bool {
    call.owner.as_deref().is_some_and(|owner| !naming::is_conversion_trait(owner))
}

/// Returns the nodes that `node` leads to by resolved calls or by guesses, with the cost of each. A name
/// that std has too, such as `get`, is followed only to a function for which `is_goal` holds.
pub(super) fn with_guesses(
    program: &Program<'_>,
    node: &ProgramNode,
    is_goal: &dyn Fn(&ProgramNode) -> bool,
) -> Vec<(ProgramNode, u32)> {
    let mut next = successors(program, node);
    for edge in guesses(program, node) {
        let Some(callee) = edge.to.function() else { continue };
        let name = program.model.graph.functions[callee].short_name();
        if !is_std(name) || is_goal(&edge.to) {
            let others = program.relevance.named(name).len() as u32 - 1;
            next.push((edge.to, GAP_COST + CANDIDATE_COST * others));
        }
    }
    next
}

/// The code that unresolved calls may reach.
struct Candidates<'a, 'm> {
    program: &'a Program<'m>,
    /// Closures and functions that are stored or passed as values.
    values: Vec<ProgramNode>,
    /// Functions that receive from a channel.
    receivers: Vec<ProgramNode>,
    /// Functions that run when their task is woken or notified.
    sleepers: Vec<ProgramNode>,
    /// By type, the methods that the compiler or another crate may call, such as `drop` and `next`.
    implicit: HashMap<NameId, Vec<ProgramNode>>,
}

/// Describes the unresolved calls below `roots` that could lead to `targets`, nearest first.
pub(super) fn nearest(program: &Program<'_>, roots: &[usize], target: &Pattern<'_>) -> Vec<String> {
    let candidates = Candidates::new(program);
    let roots: Vec<ProgramNode> = roots.iter().copied().map(ProgramNode::Function).collect();
    let next = |node: &ProgramNode| {
        let assumed = candidates.gaps(node).into_iter().flat_map(|(.., callees)| callees);
        successors(program, node)
            .into_iter()
            .chain(assumed.map(|to| (to, GAP_COST)))
            .collect::<Vec<_>>()
    };
    let forward = dijkstra(&roots, next);
    let mut before: HashMap<ProgramNode, Vec<(ProgramNode, u32)>> = HashMap::new();
    for node in forward.keys() {
        next(node)
            .into_iter()
            .for_each(|(to, cost)| before.entry(to).or_default().push((node.clone(), cost)));
    }
    let ends: Vec<ProgramNode> =
        forward.keys().filter(|node| target.is_target(program, node)).cloned().collect();
    let backward = dijkstra(&ends, |node| before.get(node).cloned().unwrap_or_default());
    let mut found: Vec<(u32, String)> = Vec::new();
    for (node, reached) in forward.iter().filter(|(_, reached)| reached.cost < GAP_COST) {
        for (function, step, callees) in candidates.gaps(node) {
            let rest = callees.iter().filter_map(|callee| Some(backward.get(callee)?.cost)).min();
            let caller = &program.model.graph.functions[function];
            let describe = |rest| {
                let callee = match step.kind {
                    StepKind::Build(id) => format!(
                        "`drop` or another implicit call on a {}",
                        program.model.graph.names[id].name
                    ),
                    _ => format!("`{}`", program.written_callee(function, step)),
                };
                (
                    reached.cost + rest,
                    format!("{callee} in {} ({}:{})", caller.typed_name(), caller.file, step.line),
                )
            };
            found.extend(rest.map(describe));
        }
    }
    found.sort();
    found.dedup();

    // A call into a file that could not be read looks like one into another crate.
    let model = program.model;
    let unread = model
        .graph
        .left_out
        .iter()
        .filter(|skipped| !model.outlines.texts.contains_key(&skipped.file));
    found.extend(unread.map(|skipped| {
        (GAP_COST, format!("any call in {}, which could not be read", skipped.file))
    }));
    found.into_iter().take(MAX_GAPS).map(|(_, text)| text).collect()
}

impl<'a, 'm> Candidates<'a, 'm> {
    fn new(program: &'a Program<'m>) -> Candidates<'a, 'm> {
        let mut found = Candidates {
            program,
            values: Vec::new(),
            receivers: Vec::new(),
            sleepers: Vec::new(),
            implicit: HashMap::new(),
        };
        let graph = &program.model.graph;
        let own_names: HashSet<&String> = graph.names.iter().map(|item| &item.name).collect();
        for (index, outline) in program.model.outlines.functions.iter().enumerate() {
            found.receivers.extend(outline.has_receiver.then_some(ProgramNode::Function(index)));
            let is_foreign = graph.functions[index]
                .of_trait
                .as_ref()
                .is_some_and(|name| !own_names.contains(name));
            if let Some(id) = outline.self_type.filter(|_| is_foreign) {
                found.implicit.entry(id).or_default().push(ProgramNode::Function(index));
            }
            let is_poll =
                program.model.graph.functions[index].of_trait.as_deref() == Some("Future");
            let waits = |step: &Step| matches!(&step.kind, StepKind::Boundary(call) if call.name == "notified" || call.owner.as_deref() == Some("Condvar"));
            found.sleepers.extend(
                (is_poll || outline.steps.iter().any(waits))
                    .then_some(ProgramNode::Function(index)),
            );
            found.values.extend(outline.steps.iter().filter_map(|step| match step.kind {
                StepKind::Call { to, .. } if step.context.is_reference => {
                    Some(ProgramNode::Function(to))
                }
                StepKind::Closure(block) => {
                    let closure = &outline.blocks[block];
                    let escapes =
                        closure.kind == BlockKind::Callback || closure.passed_to.is_some();
                    escapes.then_some(ProgramNode::Callback((index, block)))
                }
                _ => None,
            }));
        }
        found
    }

    /// Returns the calls of `node` that may run code to which it has no edge, each with that code.
    fn gaps(&self, node: &ProgramNode) -> Vec<(usize, &'a Step, Vec<ProgramNode>)> {
        let Some((function, block)) = node.body() else { return Vec::new() };
        let (outline, functions) =
            (self.program.outline(function), &self.program.model.graph.functions);
        let steps = &outline.steps[outline.blocks[block].steps.clone()];
        let follows_message = |step: &Step| {
            steps.iter().any(|other| {
                other.line == step.line
                    && matches!(other.kind, StepKind::Send(id) if self.program.is_received(id))
            })
        };
        let callees = |step: &Step| match &step.kind {
            StepKind::Invoke => self.values.clone(),
            StepKind::Build(id) => self.implicit.get(id).cloned().unwrap_or_default(),
            StepKind::Boundary(boundary) => {
                let is_channel = boundary.owner.as_deref().is_some_and(naming::is_channel);
                if is_channel && naming::is_send(&boundary.name) && !follows_message(step) {
                    return self.receivers.clone();
                }
                if matches!(
                    boundary.name.as_str(),
                    "wake" | "wake_by_ref" | "notify_one" | "notify_all" | "notify_waiters"
                ) {
                    return self.sleepers.clone();
                }
                // The source may implement the trait of another crate that is called here.
                let may_run = |callee: &&usize| {
                    // A value that comes from another crate may have a type of the source.
                    let is_untyped =
                        boundary.is_method && boundary.owner.is_none() && !is_std(&boundary.name);
                    let is_implementation =
                        boundary.owner.is_some() && functions[**callee].of_trait == boundary.owner;
                    boundary.is_unresolved || is_untyped || is_implementation
                };
                let named = self.program.relevance.named(&boundary.name).iter();
                named.filter(may_run).copied().map(ProgramNode::Function).collect()
            }
            _ => Vec::new(),
        };
        steps
            .iter()
            .map(|step| (function, step, callees(step)))
            .filter(|(.., callees)| !callees.is_empty())
            .collect()
    }
}
