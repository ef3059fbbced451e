//! Decides the order of a node's children, their branch clusters, and where the calls in a closure go.

use std::collections::{HashMap, HashSet};

use raftlens_model::sorting::Order as _;

use super::{Child, EDGE_CONDITION_WIDTH, Renderer};
use crate::graph::style::EDGE_LABEL_SIZE;
use crate::graph::text::Line;
use crate::input::from_source::call_flow::program::{Edge, Node};
use crate::input::from_source::outline::{BlockKind, StepKind};

/// Maximum nesting of branch clusters; the conditions of deeper branches are not shown.
const MAX_BRANCH_DEPTH: usize = 3;

impl Renderer<'_, '_> {
    /// Places the children of `parent`: in source order, each in the branch clusters that all its calls
    /// share. Those that are called in a closure go to `closure_calls`, under the function that runs it.
    pub(super) fn children(
        &mut self,
        parent: &Node,
        nodes: Vec<Node>,
        closure_calls: &mut HashMap<Node, Vec<Child>>,
    ) -> Vec<Child> {
        let mut children: Vec<Child> =
            nodes.iter().map(|node| self.child(parent, node.clone())).collect();
        let Some((function, _)) = parent.body() else { return children };
        let outline = self.program.outline(function);
        children.order_by_key(Child::step);
        // A comment belongs to the outermost call of its statement, which is evaluated last. The
        // comment above a branch goes to its first node unless the condition has a node.
        let text = self.text(self.file(function));
        let mut used = HashSet::new();
        for child in children.iter_mut().rev() {
            let comment =
                child.step().and_then(|step| text.statement_comment(outline.steps[step].line));
            child.comment = comment.filter(|comment| used.insert(comment.line));
        }
        for child in children.iter_mut().filter(|child| child.comment.is_none()) {
            let comment = child
                .branches
                .last()
                .and_then(|block| text.statement_comment(outline.blocks[*block].line));
            child.comment = comment.filter(|comment| used.insert(comment.line));
        }
        let mut placed = closure_calls.remove(parent).unwrap_or_default();
        for mut child in children {
            match self.closure_runner(parent, &child, &nodes) {
                Some((runner, Some(position))) => {
                    self.moved.insert((parent.clone(), child.node.clone()));
                    child.labels.insert(0, "closure".to_owned());
                    (child.position, child.branches) = (Some(position), Vec::new());
                    closure_calls.entry(runner.to.clone()).or_default().push(child);
                    continue;
                }
                Some((runner, None)) => child.position = runner.step,
                None => {}
            }
            placed.push(child);
        }
        placed.order_by_key(|child| {
            let branches =
                child.branches.iter().map(|block| (outline.blocks[*block].steps.start, *block));
            let position = child.position.map(|step| (step, usize::MAX));
            (branches.chain(position).collect::<Vec<_>>(), child.position != child.step())
        });
        placed
    }

    /// If `child` is called in a closure that `parent` passes to a function, returns the edge to that
    /// function, and the step at which it runs the closure if it is one of `siblings` and does so itself.
    fn closure_runner(
        &self,
        parent: &Node,
        child: &Child,
        siblings: &[Node],
    ) -> Option<(Edge, Option<usize>)> {
        let (outline, step) = (self.program.outline(child.caller?), child.step()?);
        let mut blocks =
            outline.ancestors(outline.steps[step].block).map(|block| &outline.blocks[block]);
        let (closure, runner) = blocks.find_map(|block| {
            Some((block, block.passed_to.filter(|_| block.kind == BlockKind::Closure)?))
        })?;
        let is_runner = |edge: &&Edge| {
            edge.step >= Some(closure.steps.end)
                && (edge.to == Node::Function(runner) || edge.via.first() == Some(&runner))
        };
        let edge = self.edges[parent].iter().find(is_runner)?;
        let steps = &self.program.outline(edge.to.body()?.0).steps;
        let invocation =
            steps.iter().position(|step| matches!(step.kind, StepKind::InvokeParameter));
        // A runner that is itself called in a closure may be drawn below this child.
        let is_below_parent = siblings.contains(&edge.to)
            && edge.to != child.node
            && self.child(parent, edge.to.clone()).step().is_some_and(|first| {
                outline
                    .ancestors(outline.steps[first].block)
                    .all(|block| outline.blocks[block].passed_to.is_none())
            });
        Some((edge.clone(), invocation.filter(|_| is_below_parent)))
    }

    fn child(&self, parent: &Node, node: Node) -> Child {
        let mut calls: Vec<&Edge> =
            self.edges[parent].iter().filter(|edge| edge.to.displayed_as() == node).collect();
        if calls.iter().any(|edge| edge.noise.is_none()) {
            calls.retain(|edge| edge.noise.is_none());
        }
        let mut edge = calls.iter().copied().min_by_key(|edge| edge.step).cloned();
        if let Some(first) = &mut edge {
            first.condition =
                first.condition.filter(|id| calls.iter().all(|other| other.condition == Some(*id)));
        }
        let branches =
            calls.iter().map(|edge| self.branches(parent, edge)).reduce(|mut shared, other| {
                shared.truncate(shared.iter().zip(&other).take_while(|(a, b)| a == b).count());
                shared
            });
        let (mut branches, mut labels) = (branches.unwrap_or_default(), Vec::new());
        let caller = parent.body().map(|(function, _)| function);
        // The condition of one caller does not hold for the others, so it goes on that caller's edge.
        let has_other_caller = self.edges.iter().any(|(tail, edges)| {
            tail != parent
                && *tail != node
                && edges.iter().any(|edge| edge.to.displayed_as() == node && self.is_drawn(edge))
        });
        if let (true, Some(caller), Some(innermost)) = (has_other_caller, caller, branches.last()) {
            labels.push(edge_label(&self.condition(caller, *innermost)));
            branches.clear();
        }
        let position = edge.as_ref().and_then(|edge| edge.step);
        Child { node, branches, caller, edge, position, labels, comment: None }
    }

    /// Returns the branches between the body of `parent` and the step of `edge`, outermost first.
    fn branches(&self, parent: &Node, edge: &Edge) -> Vec<usize> {
        let (Some((function, body)), Some(step)) = (parent.body(), edge.step) else {
            return Vec::new();
        };
        let outline = self.program.outline(function);
        let blocks =
            outline.ancestors(outline.steps[step].block).take_while(|block| *block != body);
        let has_cluster = |block: &usize| {
            !matches!(
                outline.blocks[*block].kind,
                BlockKind::Inline | BlockKind::Closure | BlockKind::Callback
            )
        };
        let mut branches: Vec<usize> = blocks.filter(has_cluster).collect();
        branches.reverse();
        branches.truncate(MAX_BRANCH_DEPTH);
        branches
    }
}

fn edge_label(condition: &str) -> String {
    Line::truncated(condition, EDGE_LABEL_SIZE, EDGE_CONDITION_WIDTH).text
}
