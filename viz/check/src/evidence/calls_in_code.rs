//! Says whether a source has the call that an edge draws, and lists its calls between drawn nodes.

use std::collections::{BTreeMap, HashMap, HashSet};

use raftlens_render::internal::NodeKind;
use raftlens_source::{Call, CallKind, UnresolvedReason};

use super::EvidenceRelation;
use super::code::{Item, functions};
use super::in_code::InCode;
use crate::check::CheckOptions;
use crate::model::{Meaning, has_class};
use crate::names::last_segment;

/// The methods by which the channels of std, tokio and crossbeam take a message.
const SENDS: [&str; 4] = ["send", "try_send", "blocking_send", "unbounded_send"];

impl<'a> InCode<'a> {
    /// Whether one node calls or uses another.
    pub(crate) fn calls(&self, from: usize, to: usize) -> bool {
        let (tail, head) = (&self.matches[from], &self.matches[to]);
        let tails = functions(&tail.items);

        // Among many candidates, some would be connected by chance.
        let hops = if tail.is_certain() && head.is_certain() { self.through } else { 0 };
        if self.code.uses(&self.code.below(&tails, hops, &self.drawn), &head.items) {
            return true;
        }
        !head.is_certain() && self.calls_by_name(&tails, to)
    }

    /// Whether some functions have a call that is written as a node is, although it leads to no known item.
    fn calls_by_name(&self, tails: &[usize], node: usize) -> bool {
        let Some(claim) = &self.names[node].claim else { return false };

        let is_external = self.chart.chart.nodes[node].is_external();
        let hops = if is_external { self.through } else { 0 };
        let name = if is_external { last_segment(&claim.path) } else { &claim.path };

        let has_call = |function: &usize| {
            let body = &self.code.bodies[*function];
            body.external.contains(&name)
                || body.unresolved.iter().any(|call| last_segment(&call.text) == name)
        };
        self.code.below(tails, hops, &self.drawn).iter().any(has_call)
            || claim.path.contains(['_', '.', ':']) && self.code.is_written_in(tails, &claim.path)
    }

    /// Returns what the source says about the edge with this index.
    pub(crate) fn relation(&self, index: usize) -> EvidenceRelation {
        let edge = self.chart.edges[index];
        let (tail, head) = (&self.matches[edge.from], &self.matches[edge.to]);
        let (tails, heads) = (functions(&tail.items), functions(&head.items));
        if tails.is_empty() {
            return EvidenceRelation::default();
        }

        let (calls, is_wrong) = if self.chart.is_call_tree() {
            self.call_of_tree(index, &tails)
        } else if heads.is_empty() && !head.items.is_empty() {
            let uses = self.uses_data(index, &tails);
            (uses, !uses && edge.meaning == Meaning::Call)
        } else {
            let calls = self.calls(edge.from, edge.to);
            (calls, !calls && !self.may_call(index, &tails, &heads))
        };

        // Only a class says that a node is outside the source, and not just unknown to it.
        let declared = &self.chart.chart.nodes[edge.to];
        let is_external = declared.is_external() && declared.kind == NodeKind::Function;
        let is_certain = tail.is_certain() && (head.is_certain() || is_external);

        EvidenceRelation {
            calls,
            are_siblings: !calls && self.are_siblings(edge.from, edge.to),
            is_ruled_out: is_wrong && is_certain,
            ..EvidenceRelation::default()
        }
    }

    /// Whether the tail of an edge uses the type, variant or field at its head. The caller that has evaluated
    /// the tail may do that in its place.
    fn uses_data(&self, index: usize, tails: &[usize]) -> bool {
        let edge = self.chart.edges[index];
        let head = &self.matches[edge.to];
        if !head.is_certain() || edge.meaning != Meaning::Call {
            return self.calls(edge.from, edge.to);
        }

        let before = self.chart.edges.iter().filter(|other| other.to == edge.from);
        let callers = before.flat_map(|other| functions(&self.matches[other.from].items));
        let users = Vec::from_iter(tails.iter().copied().chain(callers));

        let port = self.chart.chart.edges[index].to_port.as_deref();
        let mut items = self.code.fields(&head.steps[0], port);
        if port.is_none() {
            items.extend(&head.items);
        }
        self.code.uses(&self.code.below(&users, self.through, &HashSet::new()), &items)
    }

    /// Says whether an edge of a call tree is a call, and whether it is wrong. It may run through the functions
    /// of a `via` note, or stand for a call in a closure that a function further up has passed down.
    fn call_of_tree(&self, index: usize, tails: &[usize]) -> (bool, bool) {
        let (edge, nodes) = (self.chart.edges[index], &self.chart.chart.nodes);
        let (tail, head) = (&nodes[edge.from], &nodes[edge.to]);

        // A record may be built by a constructor, or only be passed on.
        if tail.kind != NodeKind::Function || head.kind != NodeKind::Function {
            return (false, false);
        }

        let is_first = self.chart.edges.iter().position(|it| it.to == edge.to) == Some(index);
        let is_direct = is_first && has_class(head, "step") && !head.title.contains(" via ");
        let bodies =
            self.code.below(tails, if is_direct { 0 } else { usize::MAX }, &HashSet::new());

        let calls = self.code.uses(&bodies, &self.matches[edge.to].items)
            || head.is_external() && self.calls_by_name(&bodies, edge.to);
        (calls, !calls && !self.calls_value(tails))
    }

    /// Whether an edge without a call may be right all the same.
    fn may_call(&self, index: usize, tails: &[usize], heads: &[usize]) -> bool {
        let code = self.code;
        let Some(&head) = heads.first() else { return false };
        let name = code.graph.functions[head].short_name();

        let near = code.below(tails, self.through, &self.drawn);
        let has_unresolved = |is_target: &dyn Fn(&str) -> bool| {
            let mut calls = near.iter().flat_map(|function| &code.bodies[*function].unresolved);
            calls.any(|call| is_target(last_segment(&call.text)))
        };

        // An author who declares calls, or limits their length, means just such a call.
        let is_declared = self.chart.edges[index].meaning == Meaning::Call;
        if is_declared || self.through != CheckOptions::default().through {
            return has_unresolved(&|called| called == name);
        }

        let targets = Vec::from_iter(heads.iter().map(|head| Item::Function(*head)));
        if code.uses(&code.below(tails, usize::MAX, &HashSet::new()), &targets) {
            return true;
        }

        // A function that the reader has not seen may make the call.
        let mut unresolved = near.iter().flat_map(|function| &code.bodies[*function].unresolved);
        if code.gap(None).is_some() && unresolved.any(|call| call.why == UnresolvedReason::Path) {
            return true;
        }

        // The call may be in a macro, or go through a trait of another crate.
        let is_external = |function: &usize| code.bodies[*function].external.contains(&name);
        if code.is_written_in(tails, name) || tails.iter().any(is_external) {
            return true;
        }

        let above = code.above(heads, self.through);
        let names = above.iter().map(|function| code.graph.functions[*function].short_name());
        let names: HashSet<&str> = names.collect();
        has_unresolved(&|called| names.contains(called))
            || self.is_callback(heads)
            || self.calls_value(&near) && self.is_passed_on(&above)
            || self.may_send_to(&near, heads)
    }

    /// Whether one of some functions calls a closure or a function pointer.
    fn calls_value(&self, functions: &[usize]) -> bool {
        let mut calls = functions.iter().flat_map(|it| &self.code.bodies[*it].unresolved);
        calls.any(|call| call.why == UnresolvedReason::Value)
    }

    /// Whether one of some functions is a value, or is called in a closure. One without any caller may be in the
    /// table of a constant, which the reader does not record.
    fn is_passed_on(&self, functions: &[usize]) -> bool {
        functions.iter().any(|function| {
            let callers = &self.code.bodies[*function].callers;
            callers.is_empty() && self.code.graph.functions[*function].name != "main"
                || callers.iter().any(|call| is_reference(call) || call.kind == CallKind::Closure)
        })
    }

    /// Whether only other crates call some functions, as a framework calls its handlers.
    fn is_callback(&self, functions: &[usize]) -> bool {
        functions.iter().all(|function| {
            let callers = &self.code.bodies[*function].callers;
            match callers.is_empty() {
                true => self.code.graph.functions[*function].of_trait.is_some(),
                false => callers.iter().all(|call| is_reference(call)),
            }
        })
    }

    /// Whether one of `senders` sends a message, and one of `heads` runs below a receiver.
    fn may_send_to(&self, senders: &[usize], heads: &[usize]) -> bool {
        let sends = senders.iter().map(|function| &self.code.bodies[*function]).any(|body| {
            let unresolved = body.unresolved.iter().map(|call| last_segment(&call.text));
            unresolved.chain(body.external.iter().copied()).any(|name| SENDS.contains(&name))
        });

        let receives = |function: &usize| self.code.outlines.functions[*function].has_receiver;
        sends && self.code.above(heads, usize::MAX).iter().any(receives)
    }

    /// Whether two nodes have a common caller, directly or through one function each.
    pub(crate) fn are_siblings(&self, from: usize, to: usize) -> bool {
        let [tails, heads] = &[from, to].map(|node| functions(&self.matches[node].items));
        let callers = |functions: &[usize]| {
            let calls = functions.iter().flat_map(|it| &self.code.bodies[*it].callers);
            self.code.above(&Vec::from_iter(calls.map(|call| call.from)), 1)
        };

        // If the head calls the tail, then the edge is reversed or a return, and no next step.
        let above_tail: HashSet<usize> = callers(tails).into_iter().collect();
        !heads.iter().any(|head| above_tail.contains(head))
            && callers(heads).iter().any(|it| above_tail.contains(it) && !tails.contains(it))
    }

    /// Returns the first direct, resolved call between two nodes. A call that is resolved only by its
    /// name, or is part of a log statement, need not be drawn.
    pub(crate) fn calls_between_nodes(&self) -> BTreeMap<(usize, usize), &'a Call> {
        let mut nodes: HashMap<usize, Vec<usize>> = HashMap::new();
        for (node, found) in self.matches.iter().enumerate().filter(|(_, it)| it.is_certain()) {
            functions(&found.items)
                .into_iter()
                .for_each(|it| nodes.entry(it).or_default().push(node));
        }

        let mut sites = BTreeMap::new();
        for (from, found) in self.matches.iter().enumerate().filter(|(_, it)| it.is_certain()) {
            let tails = functions(&found.items);
            for (callee, call) in tails.iter().flat_map(|tail| &self.code.bodies[*tail].calls) {
                let is_plain =
                    matches!(call.kind, CallKind::Direct | CallKind::Method | CallKind::Closure);
                if !is_plain || call.is_by_name || tails.contains(callee) {
                    continue;
                }

                // Of several implementations or namesakes, the chart may mean one that lacks this call.
                let lacks_call = |tail: &usize| {
                    self.code.graph.functions[*tail].has_body
                        && !self.code.uses(&[*tail], &[Item::Function(*callee)])
                };
                if tails.iter().any(lacks_call) {
                    continue;
                }
                for to in nodes.get(callee).into_iter().flatten() {
                    sites.entry((from, *to)).or_insert(*call);
                }
            }
        }
        sites
    }
}

/// Whether a function is only named, to be called by other code.
fn is_reference(call: &Call) -> bool {
    matches!(call.kind, CallKind::Callback | CallKind::Value)
}
