//! Selects a first draft: the root's own steps, and then the most important calls below them.
//!
//! Importance flows down the calls as in personalised PageRank (Haveliwala, 2002), but along the single
//! best path: a callee's score is its caller's score times the edge weight, damped by the caller's total
//! outgoing weight. A thin wrapper thus passes on nearly all of its score, and a large dispatcher
//! little. The callees of a small helper rank below those of the sibling that has most of the code.
//! Callees are taken best first, each with all its calls in that caller.

use std::collections::{BTreeSet, HashMap};

use raftlens_graph::internal::select::{Frontier, Ranked};
use raftlens_source::internal::naming;

use super::Selection;
use crate::call_flow::CallFlowOptions;
use crate::call_flow::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use crate::call_flow::relevance::Noise;

/// Exponent of the damping: 0 would favour depth without limit, 1 would be PageRank's even split.
const DAMPING: f64 = 0.3;
/// Largest share of its caller's score that a callee gets, so that chains of wrappers end.
const MAX_SHARE: f64 = 0.97;
/// A callee passes on its score times its size relative to its largest sibling, to this power. Set by
/// hand: a helper of a sixteenth of the size passes on half.
const SIZE_EXPONENT: f64 = 0.25;
/// Score of a node that is only on the way to a named one.
const PATH_SCORE: f64 = 0.5;
/// Where a function may invoke more stored closures than this, their callees are not drawn.
const MAX_FOLLOWED_CALLBACKS: usize = 2;

/// Factor for a callee that is already drawn below another caller. It adds much less than a new one;
/// chosen on the questions about fjall and tokio.
const REPEAT: f64 = 0.3;
/// A callee with more calls than this in one caller is a helper, and competes for each of their nodes.
const MAX_STEP_CALLS: usize = 3;

/// Candidates are taken by tier, from the last, and within a tier by score.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    /// Drawn only if nothing else is left.
    Detail,
    Ranked,
    RootStep,
    Expanded,
}

#[derive(Clone)]
struct DraftCandidate {
    node: ProgramNode,
    parent: Option<ProgramNode>,
    /// The score that it passes on to its callees.
    score: f64,
    depth: usize,
    /// Whether all of its callees are details.
    holds_details: bool,
    /// The number of nodes that its calls in `parent` need.
    calls: usize,
    /// Whether it has been ranked again as a repeated callee.
    is_repeat: bool,
}

struct SelectDraft<'a, 'm> {
    program: &'a Program<'m>,
    max_depth: usize,
    expanded: BTreeSet<ProgramNode>,
    candidates: Vec<DraftCandidate>,
    /// The indices of the candidates that may be drawn next.
    queue: Frontier<Tier, usize>,
}

/// Returns the most important callees of `base`, the best first, up to `max_calls` calls.
pub(super) fn rank(
    program: &Program<'_>,
    base: &Selection,
    options: &CallFlowOptions,
    max_calls: usize,
) -> Vec<Ranked<ProgramNode>> {
    let (mut selection, mut ranked) = (base.clone(), Vec::new());
    let expanded = options.expanded_names().filter_map(|name| selection.named.get(name));
    let mut draft = SelectDraft {
        program,
        max_depth: options.max_depth.unwrap_or(usize::MAX),
        expanded: expanded.flatten().cloned().collect(),
        candidates: Vec::new(),
        queue: Frontier::default(),
    };

    let mut calls = 0;
    let mut depths: HashMap<&ProgramNode, usize> = HashMap::new();
    for (node, parent) in &selection.nodes {
        let depth = parent.as_ref().map_or(0, |parent| depths[parent] + 1);
        depths.insert(node, depth);
        // A root that calls nothing but getters would otherwise stand alone.
        if depth == 0 && program.edges(node).iter().all(|edge| edge.noise.is_some()) {
            draft.expanded.insert(node.clone());
        }
        let score = if depth == 0 || draft.expanded.contains(node) { 1.0 } else { PATH_SCORE };
        let candidate = DraftCandidate {
            node: node.clone(),
            parent: parent.clone(),
            score,
            depth,
            holds_details: false,
            calls: parent.as_ref().map_or(1, |parent| count_calls(program, parent, node)),
            is_repeat: false,
        };
        calls += candidate.calls;
        if !draft.stays_closed(&candidate) {
            draft.offer_callees(&candidate);
        }
    }

    while calls < max_calls
        && let Some((tier, score, index)) = draft.queue.pop()
    {
        let best = draft.candidates[index].clone();
        let is_linked =
            |parent: &ProgramNode| selection.links.contains(&(parent.clone(), best.node.clone()));
        if best.parent.as_ref().is_some_and(is_linked) || calls + best.calls > max_calls {
            continue;
        }

        if selection.selected.contains(&best.node) && !best.is_repeat {
            draft.candidates[index].is_repeat = true;
            draft.queue.push(tier, score * REPEAT, index);
            continue;
        }

        calls += best.calls;
        ranked.push(Ranked { caller: best.parent.clone(), callee: best.node.clone() });
        if selection.add(&best.node, best.parent.as_ref()) && !draft.stays_closed(&best) {
            draft.offer_callees(&best);
        }
    }

    ranked
}

/// Returns the number of statements and branches of `caller` that call `callee`.
fn count_calls(program: &Program<'_>, caller: &ProgramNode, callee: &ProgramNode) -> usize {
    let Some((function, _)) = caller.body() else { return 1 };
    let edges = program.edges(caller);
    let calls =
        edges.iter().filter(|edge| edge.to == *callee && edge.noise != Some(Noise::Logging));

    let steps = calls.filter_map(|edge| Some(&program.outline(function).steps[edge.step?]));
    let places: BTreeSet<_> = steps.map(|step| (step.block, step.context.statement)).collect();
    places.len().max(1)
}

impl SelectDraft<'_, '_> {
    fn offer_callees(&mut self, caller: &DraftCandidate) {
        let is_expanded = self.expanded.contains(&caller.node);
        if caller.depth >= self.max_depth && !is_expanded {
            return;
        }

        let edges = self.program.edges(&caller.node);
        let callees = strongest(edges.iter().filter(|edge| match edge.noise {
            _ if !self.program.can_follow(&caller.node, edge) => false,
            None => true,
            Some(Noise::Logging) => false,
            Some(_) => is_expanded && !matches!(edge.to, ProgramNode::Boundary(_)),
        }));
        let is_detail = |edge: &ProgramEdge| {
            caller.depth > 0 && (caller.holds_details || self.is_detail(&caller.node, &edge.to))
        };
        let details: Vec<&ProgramNode> =
            callees.iter().filter(|edge| is_detail(edge)).map(|edge| &edge.to).collect();
        let total: f64 =
            callees.iter().filter(|edge| !is_detail(edge)).map(|edge| edge.weight).sum();
        let share = total.powf(-DAMPING).min(MAX_SHARE);

        let largest = callees.iter().map(|edge| self.size(&edge.to)).fold(1.0, f64::max);

        for edge in callees {
            let calls = count_calls(self.program, &caller.node, &edge.to);
            let is_helper = calls > MAX_STEP_CALLS;
            let tier = match caller.depth {
                _ if is_expanded => Tier::Expanded,
                0 if !is_helper && self.is_on_success_path(&caller.node, edge) => Tier::RootStep,
                _ if details.contains(&&edge.to) => Tier::Detail,
                _ => Tier::Ranked,
            };
            let score = caller.score * edge.weight * share;
            let priority = if is_helper { score / (calls as f64).sqrt() } else { score };
            self.queue.push(tier, priority, self.candidates.len());
            self.candidates.push(DraftCandidate {
                node: edge.to.clone(),
                parent: Some(caller.node.clone()),
                score: score * (self.size(&edge.to) / largest).powf(SIZE_EXPONENT),
                depth: caller.depth + 1,
                holds_details: tier == Tier::Detail || self.starts_encoding(&caller.node, &edge.to),
                calls,
                is_repeat: false,
            });
        }
    }

    fn size(&self, node: &ProgramNode) -> f64 {
        1.0 + node.body().map_or(0.0, |site| self.program.relevance.size(site))
    }

    fn encodes(&self, node: &ProgramNode) -> bool {
        match node {
            ProgramNode::Function(index) => {
                naming::is_encoding(self.program.model.graph.functions[*index].short_name())
            }
            ProgramNode::Boundary(_) => naming::is_encoding(&self.program.label(node)),
            _ => false,
        }
    }

    /// Encoding is a detail, unless the chart is about it.
    fn starts_encoding(&self, caller: &ProgramNode, step: &ProgramNode) -> bool {
        self.encodes(step) && !self.encodes(caller)
    }

    /// Whether a step is how `caller` does its job: its encoding, its records, its locks and its collections.
    fn is_detail(&self, caller: &ProgramNode, step: &ProgramNode) -> bool {
        let is_local_record = matches!(step, ProgramNode::Data(id) if !self.program.model.outlines.sent.contains(id) && !self.program.is_received(*id));
        if is_local_record || self.starts_encoding(caller, step) {
            return true;
        }
        let ProgramNode::Boundary(external) = step else { return false };
        let (owner, name) = (external.owner.as_deref(), &external.name);
        naming::is_lock(owner, name)
            || (naming::is_mutation(name) && owner.is_some_and(naming::is_plain_std))
    }

    fn is_on_success_path(&self, caller: &ProgramNode, edge: &ProgramEdge) -> bool {
        let Some(((function, _), step)) = caller.body().zip(edge.step) else { return true };
        let outline = self.program.outline(function);
        edge.kind != ProgramRelation::Invoke
            && !outline
                .ancestors(outline.steps[step].block)
                .any(|block| outline.blocks[block].is_error_path)
    }

    /// Whether a node is drawn without its callees.
    fn stays_closed(&self, candidate: &DraftCandidate) -> bool {
        let Some(parent) = &candidate.parent else { return false };
        if self.expanded.contains(&candidate.node) {
            return false;
        }
        if matches!(candidate.node, ProgramNode::Method(_)) {
            return true;
        }

        // What lies behind one of many possible callbacks is speculation.
        let edges = self.program.edges(parent);
        let invoked: Vec<&ProgramEdge> =
            edges.iter().filter(|edge| edge.kind == ProgramRelation::Invoke).collect();
        invoked.len() > MAX_FOLLOWED_CALLBACKS
            && invoked.iter().any(|edge| edge.to == candidate.node)
    }
}

/// Returns the edge with the largest weight to each callee, in the order of the first calls.
fn strongest<'e>(edges: impl Iterator<Item = &'e ProgramEdge>) -> Vec<&'e ProgramEdge> {
    let mut best: Vec<&ProgramEdge> = Vec::new();
    let mut positions: HashMap<&ProgramNode, usize> = HashMap::new();
    for edge in edges {
        let position = *positions.entry(&edge.to).or_insert(best.len());
        match best.get_mut(position) {
            None => best.push(edge),
            Some(known) if edge.weight > known.weight => *known = edge,
            Some(_) => {}
        }
    }
    best
}
