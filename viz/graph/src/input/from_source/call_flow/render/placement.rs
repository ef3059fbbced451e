//! Decides the order of a node's children, their frames, and where the calls in a closure go.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use raftlens_model::sorting::Order as _;
use raftlens_source::outline::{BlockKind, StepKind};

use super::{Child, Frame, Renderer};
use crate::input::from_source::call_flow::hand_offs::Site;
use crate::input::from_source::call_flow::program::{Edge, Node, Relation};

/// Maximum nesting of the frames of one function; deeper conditions go on the edge.
const MAX_FRAMES: usize = 4;
/// Label of a call in a closure that no drawn function is known to run.
const IN_CLOSURE: &str = "in a closure";

impl Renderer<'_, '_> {
    /// Places the children of `parent`, or the roots.
    pub(super) fn children(
        &mut self,
        parent: Option<&Node>,
        nodes: Vec<Node>,
        closure_calls: Vec<Child>,
    ) -> Vec<Child> {
        let mut children = match parent {
            Some(parent) if !self.tree.is_inverted => self.callees(parent, nodes, closure_calls),
            _ => nodes.into_iter().map(Child::new).collect(),
        };
        self.authored.add_frames(parent, &mut children);
        children
    }

    /// Places callees in the order of execution, each in the branches that all its calls share.
    fn callees(
        &mut self,
        parent: &Node,
        nodes: Vec<Node>,
        closure_calls: Vec<Child>,
    ) -> Vec<Child> {
        let ranks = parent
            .body()
            .map(|(function, _)| self.program.outline(function).execution_ranks())
            .unwrap_or_default();
        let mut children: Vec<Child> =
            nodes.into_iter().flat_map(|node| self.occurrences(parent, node, &ranks)).collect();
        if let Some((function, _)) = parent.body() {
            self.assign_comments(function, &mut children);
        }
        children.order_by(|a, b| a.position.cmp(&b.position));

        // A call moves only below an earlier sibling, so no cycle can form.
        let mut placed = closure_calls;
        while let Some(mut child) = children.pop() {
            match self.move_to_runner(parent, &mut child, &children) {
                Some(runner) => children[runner].closure_calls.push(child),
                None => placed.push(child),
            }
        }
        placed.reverse();
        placed.order_by(|a, b| a.position.cmp(&b.position));

        for index in 0..placed.len() {
            let framed = self.framed_branches(parent, &placed, index);
            let child = &mut placed[index];
            child.frames = child.branches[..framed].iter().copied().map(Frame::Branch).collect();
            child.labels.splice(
                0..0,
                child.branches[framed..].iter().map(|site| self.program.branch_title(*site)),
            );
        }
        placed
    }

    /// Returns a child for each place of a callee. Where nodes may repeat, each guard has its own, because
    /// the steps after a guard look unconditional without its frame.
    fn occurrences(&self, parent: &Node, node: Node, ranks: &[usize]) -> Vec<Child> {
        let mut calls: Vec<&Edge> =
            self.edges[parent].iter().filter(|edge| edge.to.displayed_as() == node).collect();
        let weakness = |edge: &Edge| (edge.kind == Relation::Stated, edge.noise.is_some());
        let best = calls.iter().map(|edge| weakness(edge)).min();
        calls.retain(|edge| Some(weakness(edge)) == best);
        calls.order_by_key(|edge| edge.step.map(|step| ranks[step]));

        if !calls.first().is_some_and(|first| self.is_repeated(first)) {
            return vec![self.child(parent, node, &calls, ranks)];
        }

        let mut by_guard: BTreeMap<Option<Site>, Vec<&Edge>> = BTreeMap::new();
        for call in calls {
            let guard = parent
                .body()
                .zip(call.step)
                .and_then(|(body, step)| self.program.guard(body, step));
            by_guard.entry(guard).or_default().push(call);
        }
        by_guard.values().map(|calls| self.child(parent, node.clone(), calls, ranks)).collect()
    }

    /// Returns the child that stands for `calls`, which are in the order of execution.
    fn child(&self, parent: &Node, node: Node, calls: &[&Edge], ranks: &[usize]) -> Child {
        let mut child =
            Child { caller: parent.body().map(|(function, _)| function), ..Child::new(node) };
        let Some(first) = calls.first() else { return child };
        let condition =
            first.condition.filter(|id| calls.iter().all(|other| other.condition == Some(*id)));
        child.edge = Some(Edge { condition, ..(*first).clone() });
        let Some((body, step)) = parent.body().zip(first.step) else { return child };

        let mut places: Vec<Vec<Site>> =
            calls.iter().filter_map(|edge| Some(self.program.branches(body, edge.step?))).collect();
        places.dedup();
        child.branches = shared_branches(&places);

        // Without a frame, a call must stand where it is unconditional, or say that it never is.
        let steps = || calls.iter().filter_map(|edge| edge.step);
        let unconditional =
            steps().find(|step| self.program.branches(body, *step) == child.branches);
        if unconditional.is_none() {
            child.labels.push(format!("in {} branches", places.len()));
        } else {
            let guards: BTreeSet<Site> =
                steps().filter_map(|step| self.program.guard(body, step)).collect();
            for guard in guards.into_iter().filter(|guard| !child.branches.contains(guard)) {
                child.labels.push(format!("also in [{}]", self.program.branch_title(guard)));
            }
        }

        let outline = self.program.outline(body.0);
        if steps().all(|step| outline.is_in_plain_closure(body.1, step)) {
            child.labels.push(IN_CLOSURE.to_owned());
        }

        let blocks = &outline.blocks;
        let is_exit =
            |(_, block): &Site| blocks[*block].is_error_path || blocks[*block].exit.is_some();
        let usual = unconditional.or_else(|| {
            steps().find(|step| !self.program.branches(body, *step).iter().any(is_exit))
        });
        child.position = self.position(&child.branches, usual.unwrap_or(step), ranks);
        child
    }

    /// Returns the sort key of a step in `branches`, which keeps the steps of a branch together.
    fn position(&self, branches: &[Site], step: usize, ranks: &[usize]) -> Vec<usize> {
        let start = |(function, block): &Site| {
            ranks[self.program.outline(*function).blocks[*block].steps.clone()]
                .iter()
                .copied()
                .min()
        };
        branches.iter().filter_map(start).chain([ranks[step]]).collect()
    }

    /// A comment belongs to the outermost call of its statement, which is evaluated last. The comment
    /// above a branch goes to its first node unless the condition has a node.
    fn assign_comments(&self, function: usize, children: &mut [Child]) {
        let (outline, text) = (self.program.outline(function), self.text(self.file(function)));
        let mut used = HashSet::new();
        children.order_by_key(Child::step);
        for child in children.iter_mut().rev() {
            let comment =
                child.step().and_then(|step| text.statement_comment(outline.steps[step].line));
            child.comment = comment.filter(|comment| used.insert(comment.line));
        }
        for child in children.iter_mut().filter(|child| child.comment.is_none()) {
            let comment = child
                .branches
                .last()
                .and_then(|(_, block)| text.statement_comment(outline.blocks[*block].line));
            child.comment = comment.filter(|comment| used.insert(comment.line));
        }
    }

    /// If `child` is called in a closure that one of `siblings` is passed and invokes, places it at that
    /// invocation, and returns the sibling's index.
    fn move_to_runner(
        &mut self,
        parent: &Node,
        child: &mut Child,
        siblings: &[Child],
    ) -> Option<usize> {
        let outline = self.program.outline(child.caller?);
        let (closure, sibling, function) =
            outline.runners(child.step()?).into_iter().find_map(|runner| {
                let edge = self.edges[parent].iter().find(|edge| edge.step == Some(runner.call))?;
                let sibling = siblings.iter().position(|sibling| sibling.node == edge.to)?;
                let Node::Function(function) = edge.to else { return None };
                (!self.invocations(function).is_empty()).then_some((
                    runner.closure,
                    sibling,
                    function,
                ))
            })?;

        // Below a shared helper, the closure would seem to run for its other callers too.
        if self.is_shared(parent, &siblings[sibling]) {
            let helper = self.program.model.graph.functions[function].short_name();
            child.labels.retain(|label| label != IN_CLOSURE);
            child.labels.push(format!("{IN_CLOSURE} for {helper}"));
            return None;
        }

        let invocations = self.invocations(function);
        let places: Vec<_> =
            invocations.iter().map(|step| self.program.branches((function, 0), *step)).collect();
        let around = shared_branches(&places);
        let ranks = self.program.outline(function).execution_ranks();
        child.position.splice(0..0, self.position(&around, invocations[0], &ranks));
        child.branches.retain(|(_, block)| *block > closure);
        child.branches.splice(0..0, around);
        child.labels.retain(|label| label != IN_CLOSURE);
        child.labels.insert(0, "closure".to_owned());
        self.moved.insert((parent.clone(), child.node.clone()));
        Some(sibling)
    }

    /// Whether the chart draws another call of `helper`: from another function, or in another guard.
    fn is_shared(&self, parent: &Node, helper: &Child) -> bool {
        let guard = |step: Option<usize>| self.program.guard(parent.body()?, step?);
        self.edges.iter().any(|(tail, edges)| {
            let mut calls =
                edges.iter().filter(|edge| edge.to == helper.node && self.is_drawn(edge));
            if tail == parent {
                return calls.any(|call| {
                    self.is_repeated(call) && guard(call.step) != guard(helper.step())
                });
            }
            *tail != helper.node && calls.next().is_some()
        })
    }

    /// Returns the steps at which a function calls one of its parameters.
    fn invocations(&self, function: usize) -> Vec<usize> {
        let steps = &self.program.outline(function).steps;
        (0..steps.len())
            .filter(|step| matches!(steps[*step].kind, StepKind::InvokeParameter))
            .collect()
    }

    /// Returns how many branches of a child are frames. The condition of one caller does not hold for
    /// the others, so a shared callee leaves a frame unless that is a loop or would be split.
    fn framed_branches(&self, parent: &Node, siblings: &[Child], index: usize) -> usize {
        let Child { node, branches, .. } = &siblings[index];
        let has_other_caller = self.edges.iter().any(|(tail, edges)| {
            tail != parent
                && tail != node
                && !self.moved.contains(&(tail.clone(), node.clone()))
                && edges.iter().any(|edge| {
                    edge.to.displayed_as() == *node
                        && self.is_drawn(edge)
                        && !self.is_repeated(edge)
                })
        });
        let is_needed = |site: &Site| {
            let has_member =
                |others: &[Child]| others.iter().any(|other| other.branches.contains(site));
            !has_other_caller
                || matches!(self.program.outline(site.0).blocks[site.1].kind, BlockKind::Loop(_))
                || has_member(&siblings[..index]) && has_member(&siblings[index + 1..])
        };
        branches.iter().rposition(is_needed).map_or(0, |last| MAX_FRAMES.min(last + 1))
    }
}

/// Returns the branches that all of `places` start with.
fn shared_branches(places: &[Vec<Site>]) -> Vec<Site> {
    let mut shared = places.first().cloned().unwrap_or_default();
    while !places.iter().all(|place| place.starts_with(&shared)) {
        shared.pop();
    }
    shared
}
