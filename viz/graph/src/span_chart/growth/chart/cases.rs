//! Groups the callees of a node into cases: under a condition, in a branch, concurrent, or after the response.

use super::ChartBuilder;
use super::condition_text::{condition_lines, condition_phrase};
use crate::graph::cluster::FramedLabel;
use crate::graph::flow_graph::NodeId;
use crate::graph::units;
use crate::span_chart::steps::CallId;

/// Maximum number of conditions and branches around a node. Deeper ones are its label, or only its count.
const MAX_DEPTH: usize = 2;
/// A frame holds for all but 1/N of the calls of its steps.
const EXCEPTION_DIVISOR: u64 = 10;

/// The names of the frames that no source or author names.
pub(super) const FIRST_BRANCH: &str = "either";
const LATER_BRANCH: &str = "or";
pub(super) const CONCURRENT: &str = "concurrent";
const AFTER_RESPONSE: &str = "after the response";

/// A callee, or a frame around some.
pub(super) enum Element {
    Node(NodeId),
    Case(Case),
}

/// Successive callees that a dashed frame holds.
pub(super) struct Case {
    pub(super) name: String,
    /// Whether that name is code, which stays beside an author's name.
    pub(super) is_condition: bool,
    /// The number of calls of the caller that take it, as in `11 of 37`.
    pub(super) count: Option<String>,
    pub(super) elements: Vec<Element>,
}

impl Element {
    /// Returns its callees, from the top.
    pub(super) fn nodes(&self) -> Vec<NodeId> {
        match self {
            Element::Node(node) => vec![*node],
            Element::Case(case) => case.elements.iter().flat_map(Element::nodes).collect(),
        }
    }
}

/// A callee that is not in its frames yet.
#[derive(Clone)]
struct CaseCallee {
    node: NodeId,
    /// Its call; `None` if no frame may hold it, as for shared code.
    call: Option<CallId>,
    /// The parts of its condition that no frame states so far.
    unsaid: Vec<String>,
}

/// The frames around some callees.
#[derive(Clone, Copy)]
struct CaseScope {
    /// The number of calls of the caller, and of those that can reach the callees.
    all: u64,
    count: u64,
    /// The count that the nearest frame with one states.
    stated: Option<u64>,
    depth: usize,
}

impl ChartBuilder<'_> {
    /// Returns the callees of a node in their cases, and removes from them what those say.
    pub(super) fn cases(&mut self, nodes: &[NodeId]) -> Vec<Element> {
        let callees = Vec::from_iter(nodes.iter().map(|node| CaseCallee {
            node: *node,
            call: self.only_calls.get(node).copied(),
            unsaid: self.conditions.get(node).map(|it| it.parts.clone()).unwrap_or_default(),
        }));

        let caller = callees.iter().find_map(|callee| self.steps.calls[callee.call?].caller);
        let all = caller.map_or(0, |caller| self.steps.steps[caller].figures.calls);
        self.elements(&callees, CaseScope { all, count: all, stated: None, depth: 0 })
    }

    fn elements(&mut self, callees: &[CaseCallee], scope: CaseScope) -> Vec<Element> {
        let runs = Vec::from_iter(callees.chunk_by(|a, b| a.unsaid.first() == b.unsaid.first()));

        let mut elements = Vec::new();
        for (at, run) in runs.iter().enumerate() {
            let neighbours = at.checked_sub(1).into_iter().chain([at + 1]);
            let has_alternative = neighbours.filter_map(|at| runs.get(at)).any(|other| {
                let calls = run[0].call.zip(other[0].call);
                !other[0].unsaid.is_empty()
                    && calls.is_some_and(|(a, b)| self.steps.are_disjoint(a, b))
            });

            if scope.depth >= MAX_DEPTH {
                elements.extend(run.iter().map(|callee| self.single(callee, scope)));
            } else if run[0].unsaid.is_empty() {
                elements.extend(self.branches(run, scope));
            } else if run.len() > 1 || has_alternative {
                elements.push(self.under_condition(run, scope));
            } else {
                elements.push(self.single(&run[0], scope));
            }
        }

        let elements = self.with_frames(elements, AFTER_RESPONSE, &|builder, calls| {
            calls.iter().all(|call| builder.is_after_response(*call))
        });
        self.with_frames(elements, CONCURRENT, &ChartBuilder::are_all_concurrent)
    }

    /// Frames callees whose conditions begin alike.
    fn under_condition(&mut self, run: &[CaseCallee], scope: CaseScope) -> Element {
        let mut shared = &run[0].unsaid[..];
        while !run.iter().all(|callee| callee.unsaid.starts_with(shared)) {
            shared = &shared[..shared.len() - 1];
        }

        let mut inner = run.to_vec();
        inner.iter_mut().for_each(|callee| _ = callee.unsaid.drain(..shared.len()));

        // Only a callee without a further condition shows how often this one holds.
        let plain = inner.iter().filter(|callee| callee.unsaid.is_empty());
        let count = plain.filter_map(|it| Some(self.steps.calls[it.call?].distinct_callers)).max();
        let count = count.filter(|count| *count > 0 && !self.tree.is_comparison);

        let case = self.case(condition_phrase(shared), &inner, count, scope);
        Element::Case(Case { is_condition: true, ..case })
    }

    /// Frames the blocks of callees that exclude each other.
    fn branches(&mut self, callees: &[CaseCallee], scope: CaseScope) -> Vec<Element> {
        // The counts of a comparison are those of two runs.
        let calls = callees.iter().map(|callee| callee.call.filter(|_| !self.tree.is_comparison));
        let blocks = self.steps.blocks(&Vec::from_iter(calls), scope.count);

        let mut elements = Vec::new();
        let mut rest = &blocks[..];
        while !rest.is_empty() {
            let (branches, later) = rest.split_at(self.steps.count_branches(rest, scope.count));
            rest = later;

            for (number, block) in branches.iter().enumerate() {
                let members = &callees[block.callees.clone()];
                let Some(head) = block.head else {
                    elements.push(self.single(&members[0], scope));
                    continue;
                };

                // A block without an alternative gets no frame, but may have branches within it.
                let count = self.steps.calls[head].distinct_callers;
                if branches.len() == 1 {
                    elements.extend(self.branches(members, CaseScope { count, ..scope }));
                    continue;
                }

                let name = if number == 0 { FIRST_BRANCH } else { LATER_BRANCH };
                elements.push(Element::Case(self.case(
                    name.to_owned(),
                    members,
                    Some(count),
                    scope,
                )));
            }
        }
        elements
    }

    /// Returns the case of some callees, which `count` calls of their caller take.
    fn case(
        &mut self,
        name: String,
        callees: &[CaseCallee],
        count: Option<u64>,
        scope: CaseScope,
    ) -> Case {
        let inner = CaseScope {
            count: count.unwrap_or(scope.count),
            stated: count.or(scope.stated),
            depth: scope.depth + 1,
            ..scope
        };

        let count = count.filter(|_| !self.growth.edits.omits_counts);
        self.has_counted_frame |= count.is_some();
        Case {
            name,
            is_condition: false,
            count: count.map(|own| format!("{} of {}", units::count(own), units::count(scope.all))),
            elements: self.elements(callees, inner),
        }
    }

    /// Returns a callee without a further frame. It keeps only the condition and the count that no frame has.
    fn single(&mut self, callee: &CaseCallee, scope: CaseScope) -> Element {
        if let Some(call) = self.conditions.get(&callee.node) {
            let rest = Some(condition_phrase(&callee.unsaid)).filter(|text| !text.is_empty());
            let label =
                FramedLabel { whole: condition_lines(&call.parts), rest: Vec::from_iter(rest) };
            self.graph.annotations.frames.labels.insert(call.edge, label);
        }

        if let Some(call) = callee.call.map(|id| &self.steps.calls[id])
            && scope.stated == Some(call.distinct_callers)
            && self.steps.steps[call.step].figures.calls == call.distinct_callers
        {
            let time = self.times(call.step);
            self.graph.timings.contexts.entry(callee.node).and_modify(|it| it.figure = time);
        }
        Element::Node(callee.node)
    }

    /// Frames each longest run of callees that `belong_together`.
    fn with_frames(
        &mut self,
        elements: Vec<Element>,
        name: &str,
        belong_together: &dyn Fn(&Self, &[CallId]) -> bool,
    ) -> Vec<Element> {
        let mut calls = Vec::from_iter(elements.iter().map(|element| match element {
            Element::Node(node) => self.only_calls.get(node).copied(),
            Element::Case(_) => None,
        }));

        let mut framed = Vec::new();
        let mut rest = elements.into_iter();
        while !calls.is_empty() {
            let mut run: Vec<CallId> = Vec::new();
            for call in calls.iter().map_while(|call| *call) {
                run.push(call);
                if !belong_together(self, &run) {
                    run.pop();
                    break;
                }
            }

            // One call cannot be concurrent with the others in its frame.
            if run.len() <= usize::from(name == CONCURRENT) {
                calls.remove(0);
                framed.extend(rest.next());
                continue;
            }

            calls.drain(..run.len());
            let elements = rest.by_ref().take(run.len()).collect();
            if name == CONCURRENT {
                self.concurrent_frames.extend(run.iter().map(|call| (*call, run.clone())));
            }
            let name = name.to_owned();
            framed.push(Element::Case(Case { name, is_condition: false, count: None, elements }));
        }
        framed
    }

    /// Whether each of some calls is concurrent with each other one.
    fn are_all_concurrent(&self, calls: &[CallId]) -> bool {
        calls.iter().all(|call| {
            let others = self.concurrent(*call);
            calls.iter().all(|other| other == call || others.contains(other))
        })
    }

    /// Whether a call runs after the server span of its caller has ended.
    fn is_after_response(&self, id: CallId) -> bool {
        let call = &self.steps.calls[id];
        let exceptions = call.arrivals.count - call.arrivals.after_response;
        call.arrivals.after_response > 0 && exceptions * EXCEPTION_DIVISOR <= call.arrivals.count
    }
}
