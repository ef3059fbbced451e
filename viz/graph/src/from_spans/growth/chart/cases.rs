//! Groups the callees of a node into cases: under a condition, in a loop or a branch, concurrent, or after the response.

use raftlens_render::internal::{FramedLabel, NodeId, units};

use super::ChartBuilder;
use super::blocks::{FramedCallee, Item, ItemKind, MinedFrame, take_common_condition};
use super::condition_text::{condition_lines, condition_phrase};
use super::is_named;
use crate::call_tree::frames::{Element, Frame, FrameKind};
use crate::from_spans::bodies::Body;
use crate::from_spans::steps::{CallId, StepCall, StepId};

/// Maximum number of conditions, loops and branches around a node. Deeper ones are its label, or only its count.
const MAX_DEPTH: usize = 3;
/// A frame holds for all but 1/N of the calls of its steps.
const EXCEPTION_DIVISOR: u64 = 10;

/// The names of the frames that no source or author names.
const CONCURRENT: &str = "concurrent";
const AFTER_RESPONSE: &str = "after the response";

/// The frames around some callees.
#[derive(Clone, Copy)]
struct CaseScope<'a> {
    body: &'a Body,
    /// The number of calls of the caller.
    all: u64,
    /// The count that the nearest frame with one states.
    stated: Option<u64>,
    depth: usize,
}

impl CaseScope<'_> {
    /// Returns the scope within a further frame, which ran `count` times if that is known.
    fn inside(self, count: Option<u64>) -> Self {
        CaseScope { stated: count.or(self.stated), depth: self.depth + 1, ..self }
    }
}

impl ChartBuilder<'_> {
    /// Returns the nodes below a step in their cases, and removes from them what those say.
    pub(super) fn cases(&mut self, caller: Option<StepId>, nodes: &[NodeId]) -> Vec<Element> {
        let Some(caller) = caller else {
            return nodes.iter().copied().map(Element::Call).collect();
        };

        let (body, all) = (self.body(caller), self.steps.steps[caller].figures.calls);
        let items = self.items(nodes, &body, all);
        self.elements(&items, CaseScope { body: &body, all, stated: None, depth: 0 })
    }

    fn elements(&mut self, items: &[Item], scope: CaseScope<'_>) -> Vec<Element> {
        let runs = Vec::from_iter(items.chunk_by(|a, b| a.unsaid.first() == b.unsaid.first()));
        let first_call = |run: &[Item]| {
            let call = run[0].callees()[0].call;
            call.filter(|call| self.steps.has_known_callers(*call) && !run[0].unsaid.is_empty())
        };
        let first_calls = Vec::from_iter(runs.iter().map(|run| first_call(run)));

        let mut elements = Vec::new();
        for (at, run) in runs.iter().enumerate() {
            let neighbours = at.checked_sub(1).into_iter().chain([at + 1]);
            let has_alternative = neighbours.filter_map(|at| *first_calls.get(at)?).any(|other| {
                first_calls[at].is_some_and(|own| scope.body.are_disjoint(own, other))
            });
            let has_several = run.len() > 1 || run[0].callees().len() > 1;

            if !run[0].unsaid.is_empty()
                && (has_several || has_alternative)
                && self.may_frame(run, scope)
            {
                elements.push(self.under_condition(run, scope));
            } else {
                run.iter().for_each(|item| self.add_item(item, scope, &mut elements));
            }
        }

        let elements = self.with_frames(elements, AFTER_RESPONSE, &|builder, calls| {
            calls.iter().all(|call| builder.is_after_response(*call))
        });
        self.with_frames(elements, CONCURRENT, &ChartBuilder::are_all_concurrent)
    }

    /// Adds a callee, or mined frames. Where those would lie too deep, their callees keep their conditions.
    fn add_item(&mut self, item: &Item, scope: CaseScope<'_>, elements: &mut Vec<Element>) {
        let frames = match &item.kind {
            ItemKind::Callee(callee) => {
                return elements.push(self.single(*callee, &item.unsaid, scope));
            }
            ItemKind::Frames(frames) => frames,
        };

        let is_framed = self.may_frame(std::slice::from_ref(item), scope);
        for MinedFrame { name, count, count_text, items } in frames {
            if is_framed {
                let inner = self.elements(items, scope.inside(*count));
                elements.push(self.block(name, None, count_text.clone(), inner));
                continue;
            }
            for inner in items {
                let unsaid = [&item.unsaid[..], &inner.unsaid].concat();
                self.add_item(&Item { unsaid, kind: inner.kind.clone() }, scope, elements);
            }
        }
    }

    /// Frames callees whose conditions begin alike.
    fn under_condition(&mut self, run: &[Item], scope: CaseScope<'_>) -> Element {
        let mut inner = run.to_vec();
        let shared = take_common_condition(inner.iter_mut());

        // Only a callee without a further condition shows how often this one holds. In a loop, that is in rounds.
        let plain = inner.iter().filter(|item| item.unsaid.is_empty()).flat_map(Item::callees);
        let calls = plain.filter(|callee| callee.rounds.is_none()).filter_map(|callee| callee.call);
        let count = calls.map(|call| self.steps.calls[call].distinct_callers).max();
        let count = count.filter(|count| *count > 0 && !self.tree.is_comparison);
        let text = count.map(|own| format!("{} of {}", units::count(own), units::count(scope.all)));

        let (condition, inner) =
            (condition_phrase(&shared), self.elements(&inner, scope.inside(count)));
        self.block(&condition, Some(&condition), text, inner)
    }

    /// Returns a block whose title has a name, and on a second line its count. An author's name replaces that name,
    /// and then goes before its `condition`.
    fn block(
        &mut self,
        name: &str,
        condition: Option<&String>,
        count: Option<String>,
        elements: Vec<Element>,
    ) -> Element {
        let count = count.filter(|_| !self.growth.edits.omits_counts);
        self.has_counted_frame |= count.is_some();

        let mut steps = Vec::new();
        for element in &elements {
            if let Element::Call(node) = element {
                steps.extend(self.only_calls.get(node).map(|call| self.steps.calls[*call].step));
            }
        }
        let mut names = self.growth.edits.frames.iter();
        let authored =
            names.find(|(name, _)| steps.iter().any(|it| is_named(self.steps, *it, name)));
        self.frame_names.extend(authored.map(|(step, _)| step));

        let mut title = authored.map_or(name, |(_, title)| title).to_owned();
        let details = Vec::from_iter(authored.and(condition).cloned().into_iter().chain(count));
        if !details.is_empty() {
            title += &format!("\n{}", details.join(" · "));
        }

        let kind = if name == CONCURRENT { FrameKind::Concurrent } else { FrameKind::Case };
        Element::Block(Frame { kind, title }, elements)
    }

    /// Whether some items may have a further frame.
    fn may_frame(&self, items: &[Item], scope: CaseScope<'_>) -> bool {
        let mut calls = items.iter().flat_map(Item::callees).filter_map(|callee| callee.call);
        scope.depth < MAX_DEPTH && calls.all(|call| self.may_enclose(call, false))
    }

    /// Whether a frame may enclose a call. In an indented chart it has all below that call, so there must be no
    /// shared code, and for a frame that `is_awaited` no work that runs later.
    fn may_enclose(&self, call: CallId, is_awaited: bool) -> bool {
        if !self.growth.edits.is_indented {
            return true;
        }

        self.calls(self.steps.calls[call].step, true).into_iter().all(|inner| {
            let StepCall { step, arrivals, .. } = &self.steps.calls[inner];
            let runs_later = is_awaited && arrivals.are_most(arrivals.detached);
            self.steps.steps[*step].callers.len() == 1
                && !runs_later
                && self.may_enclose(inner, is_awaited)
        })
    }

    /// Returns a callee without a further frame. It keeps only the condition and the count that no frame has.
    fn single(&mut self, callee: FramedCallee, unsaid: &[String], scope: CaseScope<'_>) -> Element {
        if let Some(call) = self.conditions.get(&callee.node) {
            let rest = Some(condition_phrase(unsaid)).filter(|text| !text.is_empty());
            let label =
                FramedLabel { whole: condition_lines(&call.parts), rest: Vec::from_iter(rest) };
            self.graph.annotations.frames.labels.insert(call.edge, label);
        }

        if let Some((call, stated)) = callee.call.map(|id| &self.steps.calls[id]).zip(scope.stated)
        {
            let calls = self.steps.steps[call.step].figures.calls;
            let count = match callee.rounds.unwrap_or(call.distinct_callers) {
                runs if runs == stated && calls == runs => None,
                runs if calls == runs && callee.rounds.is_some() => {
                    Some(format!("{} of {}", units::count(runs), units::count(stated)))
                }
                _ if callee.rounds.is_some() => Some(format!("{}×", units::count(calls))),
                _ => return Element::Call(callee.node),
            };
            let figure = self.figure_with(call.step, count);
            self.graph.timings.contexts.entry(callee.node).and_modify(|it| it.figure = figure);
        }
        Element::Call(callee.node)
    }

    /// Frames each longest run of callees that `belong_together`.
    fn with_frames(
        &mut self,
        elements: Vec<Element>,
        name: &str,
        belong_together: &dyn Fn(&Self, &[CallId]) -> bool,
    ) -> Vec<Element> {
        let mut calls = Vec::from_iter(elements.iter().map(|element| match element {
            Element::Call(node) => self.only_calls.get(node).copied(),
            Element::Block(..) => None,
        }));

        let mut framed = Vec::new();
        let mut rest = elements.into_iter();
        while !calls.is_empty() {
            let mut run: Vec<CallId> = Vec::new();
            for call in calls.iter().map_while(|call| *call) {
                run.push(call);
                if !belong_together(self, &run) || !self.may_enclose(call, name == CONCURRENT) {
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
            framed.push(self.block(name, None, None, elements));
        }
        framed
    }

    /// Whether each of some calls is concurrent with each other one.
    fn are_all_concurrent(&self, calls: &[CallId]) -> bool {
        // What runs beside a fan-out may overlap only a few of its calls.
        let is_beside = |call: &CallId, other: &CallId| {
            self.concurrent(*call).contains(other)
                || self.steps.calls[*call].peak.is_some() && self.concurrent(*other).contains(call)
        };
        calls.iter().all(|call| calls.iter().all(|other| other == call || is_beside(call, other)))
    }

    /// Whether a call runs after the server span of its caller has ended.
    fn is_after_response(&self, id: CallId) -> bool {
        let call = &self.steps.calls[id];
        let exceptions = call.arrivals.count - call.arrivals.after_response;
        call.arrivals.after_response > 0 && exceptions * EXCEPTION_DIVISOR <= call.arrivals.count
    }
}
