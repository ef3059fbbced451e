//! Reads a chart as a person would, from its nodes and titles alone, and follows one execution through it.

use std::collections::BTreeSet;

use raftlens_graph::FlowGraph;
use raftlens_render::internal::NodeId;

use super::programs::Inputs;

/// The numbers of calls of the execution that the paths so far have matched.
type Positions = BTreeSet<usize>;

/// The paths through a list of siblings, by the way in which they leave it.
#[derive(Default)]
struct Paths {
    next: Positions,
    returned: Positions,
    broken: Positions,
    continued: Positions,
}

impl Paths {
    fn add(&mut self, other: Paths) {
        self.next.extend(other.next);
        self.returned.extend(other.returned);
        self.broken.extend(other.broken);
        self.continued.extend(other.continued);
    }

    /// Returns the paths that `action` leads to. The frames show what a `return from` skips.
    fn after(&mut self, action: &str) -> &mut Positions {
        match action {
            _ if action.contains(" from ") => &mut self.next,
            _ if action.contains("return") => &mut self.returned,
            _ if action.contains("break") => &mut self.broken,
            _ => &mut self.continued,
        }
    }
}

/// Returns the number in a name such as `f3 #2`, or the last variable in a term such as `!f5(v12)`.
pub(super) fn number(text: &str, prefix: char) -> usize {
    let digits =
        text.rsplit(prefix).next().unwrap().split(|character: char| !character.is_ascii_digit());
    digits.into_iter().next().unwrap().parse().unwrap_or_else(|_| panic!("no number in {text:?}"))
}

pub(super) fn children(chart: &FlowGraph, parent: NodeId) -> Vec<NodeId> {
    chart.edges().filter(|(_, from, ..)| *from == parent).map(|(_, _, to, _)| to).collect()
}

pub(super) struct Reader<'a> {
    pub(super) chart: &'a FlowGraph,
    /// The frames of each node within its caller, the outermost first.
    pub(super) frames: &'a [Vec<(usize, String)>],
    pub(super) inputs: &'a Inputs,
    pub(super) calls: &'a [usize],
}

impl Reader<'_> {
    /// Whether the calls are a path through the chart.
    pub(super) fn accepts(&self) -> bool {
        self.body(NodeId::new(0), Positions::from([0])).contains(&self.calls.len())
    }

    fn body(&self, mut node: NodeId, start: Positions) -> Positions {
        let own = self.chart.node(node);
        if own.note.as_ref().is_some_and(|note| note.contains("see ")) {
            let is_body = |(id, other): &(NodeId, &raftlens_render::internal::FlowNode)| {
                number(&other.identity, 'f') == number(&own.identity, 'f')
                    && !children(self.chart, *id).is_empty()
            };
            node = self.chart.nodes().find(is_body).unwrap().0;
        }

        let paths = self.siblings(&children(self.chart, node), 0, start, &mut false);
        &paths.next | &paths.returned
    }

    /// `is_taken` says whether a branch of the latest `if` has run.
    fn siblings(
        &self,
        nodes: &[NodeId],
        depth: usize,
        start: Positions,
        is_taken: &mut bool,
    ) -> Paths {
        let frame = |node: &NodeId| self.frames[node.index()].get(depth);
        let mut paths = Paths { next: start, ..Paths::default() };

        for run in nodes.chunk_by(|a, b| frame(a).is_some() && frame(a) == frame(b)) {
            let start = std::mem::take(&mut paths.next);
            let Some((_, title)) = frame(&run[0]) else {
                let callee = number(&self.chart.node(run[0]).identity, 'f');
                let matched =
                    start.into_iter().filter(|position| self.calls.get(*position) == Some(&callee));
                paths.next = self.body(run[0], matched.map(|position| position + 1).collect());
                continue;
            };
            paths.add(self.frame(&title.replace('\n', "; "), run, depth + 1, start, is_taken));
        }
        paths
    }

    fn frame(
        &self,
        title: &str,
        nodes: &[NodeId],
        depth: usize,
        start: Positions,
        is_taken: &mut bool,
    ) -> Paths {
        if title.starts_with("Group") {
            return self.siblings(nodes, depth, start, is_taken);
        }
        if title.starts_with("unless ") || title.starts_with("only if ") {
            let (mut paths, passed) = self.guards(title, start);
            paths.add(self.siblings(nodes, depth, passed, is_taken));
            return paths;
        }
        if title.starts_with("for ") {
            return self.repeated(title, nodes, depth, start);
        }

        let (condition, action) = title.split_once(" · ").unwrap_or((title, ""));
        let is_else = condition.starts_with("else");
        let terms = condition
            .trim_start_matches("else")
            .trim_start_matches([',', ' '])
            .trim_start_matches("if ");
        let runs = self.holds(terms) && !(is_else && *is_taken);

        // The frame of an `else if`'s own condition starts with `else,` too, and takes no branch.
        if !condition.starts_with("else,") {
            *is_taken = runs || is_else && *is_taken;
        }
        if !runs {
            return Paths { next: start, ..Paths::default() };
        }

        let mut paths = self.siblings(nodes, depth, start, &mut false);
        if !action.is_empty() {
            let leaving = std::mem::take(&mut paths.next);
            action.split(" or ").for_each(|action| paths.after(action).extend(&leaving));
        }
        paths
    }

    /// Returns the paths that the guards of a title divert, and the positions that pass them all.
    fn guards(&self, title: &str, mut passing: Positions) -> (Paths, Positions) {
        let mut paths = Paths::default();
        for guard in title.split("; ") {
            if guard.ends_with("more guards") {
                for action in ["return", "break", "continue"] {
                    paths.after(action).extend(&passing);
                }
                continue;
            }

            let (condition, action) = guard.rsplit_once(" (").unwrap();
            let applies = match condition.strip_prefix("unless ") {
                Some(terms) => self.holds(&terms.replace(", in a loop", "")),
                None => !self.holds(condition),
            };
            if applies {
                paths.after(action).extend(&passing);
            }

            // A loop may end before it reaches the guard.
            if applies && !condition.contains(", in ") {
                passing.clear();
            }
        }
        (paths, passing)
    }

    /// A loop that runs may end after any iteration, because a guard after its last step is not drawn.
    fn repeated(&self, title: &str, nodes: &[NodeId], depth: usize, mut start: Positions) -> Paths {
        if !self.holds(title) {
            return Paths { next: start, ..Paths::default() };
        }

        let mut paths = Paths::default();
        for _ in 0..2 {
            let iteration = self.siblings(nodes, depth, start, &mut false);
            start = &iteration.next | &iteration.continued;
            paths.next.extend(&start | &iteration.broken);
            paths.returned.extend(iteration.returned);
        }
        paths
    }

    fn holds(&self, terms: &str) -> bool {
        terms.split(" && ").all(|term| {
            let is_negated = term.starts_with('!') || term.contains("No(");
            self.inputs.contains(&number(term, 'v')) != is_negated
        })
    }
}
