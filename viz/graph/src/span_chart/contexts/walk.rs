//! Walks the spans of one chunk from their roots, and counts each in its calling context.

use raftlens_model::assemble::{Assembly, HandOver, Place};
use raftlens_model::conventions::{FROM, PORT};
use raftlens_model::view::SpanView as _;
use raftlens_model::{Link, Resource, Span, SpanKind, profile};

use super::operations::Namer;
use super::{Call, ContextId, ContextTree, SpanContexts};
use crate::input::from_trace::node_map::event_text;
use crate::input::from_trace::{Scope, times};

/// A span is large from 1/N of its request.
const LARGE_DIVISOR: u64 = 1_000;
/// A span that was entered for this percentage of its time did not move between threads.
const SYNCHRONOUS_PERCENT: u8 = 99;

/// An entry of the depth-first search. Recursion would overflow the stack on deeply nested spans.
enum Visit {
    /// A span, with the depth from which the path to it is free of recursion.
    Enter { span: usize, direct_from: usize },
    /// A context, with the value of `open_until_ns` before its span.
    Leave(ContextId, u64),
}

struct Walk<'a, 'b> {
    tree: &'a mut ContextTree,
    assembly: &'a Assembly<'b>,
    namer: Namer<'b>,
    is_selected: Vec<bool>,
    contexts: SpanContexts,
    stack: Vec<Visit>,
    /// The duration from which a span of the current request is large, in nanoseconds.
    large_ns: u64,
}

pub(super) fn add(
    tree: &mut ContextTree,
    assembly: &Assembly<'_>,
    scope: &Scope<'_>,
) -> SpanContexts {
    let count = assembly.traces().spans.len();
    let mut is_selected = vec![false; count];
    scope.spans.iter().for_each(|at| is_selected[*at] = true);

    let namer = tree.operations.namer(assembly, scope);
    let contexts = SpanContexts(vec![SpanContexts::NONE; count]);
    let mut walk =
        Walk { tree, assembly, namer, is_selected, contexts, stack: Vec::new(), large_ns: 0 };

    for at in &scope.spans {
        if walk.parent(*at).is_none() && walk.source(*at).is_none() {
            walk.request(*at);
        }
    }

    // What remains is on a cycle of links.
    for at in &scope.spans {
        if walk.contexts.get(*at).is_none() && walk.parent(*at).is_none() {
            walk.request(*at);
        }
    }
    walk.contexts
}

impl<'a, 'b> Walk<'a, 'b> {
    fn span(&self, at: usize) -> &'b Span {
        &self.assembly.traces().spans[at]
    }

    fn parent(&self, at: usize) -> Option<usize> {
        self.assembly.parent(at).filter(|parent| self.is_selected[*parent])
    }

    /// Returns the first link to a selected span that started no later. A link to a later one names
    /// work that this span waited for.
    fn source(&self, at: usize) -> Option<&'a HandOver<'b>> {
        self.assembly.follows(at).iter().find(|link| {
            link.from != at
                && self.is_selected[link.from]
                && self.span(link.from).start_ns <= self.span(at).start_ns
        })
    }

    fn request(&mut self, root: usize) {
        self.tree.requests += 1;
        self.tree.has_inner_roots |= self.assembly.parent(root).is_some();
        self.large_ns = self.span(root).duration_ns() / LARGE_DIVISOR;
        self.tree.left_out.unknown_parents += u64::from(self.assembly.place(root) == Place::Orphan);

        let span = self.span(root);
        let operation = self.namer.of_span(&mut self.tree.operations, span);
        let id = self.tree.callee(Call { caller: None, operation, is_link: false }, true);
        self.contexts.0[root] = id as u32;

        self.stack.push(Visit::Enter { span: root, direct_from: 0 });
        let mut callees = Vec::new();
        while let Some(visit) = self.stack.pop() {
            match visit {
                Visit::Enter { span, direct_from } => self.enter(span, direct_from, &mut callees),
                Visit::Leave(id, until_ns) => self.tree.contexts[id].open_until_ns = until_ns,
            }
        }
        self.tree.order.end_request(&self.tree.contexts);
    }

    /// Counts a span, and queues its callees. `callees` is only a buffer.
    fn enter(&mut self, at: usize, direct_from: usize, callees: &mut Vec<usize>) {
        let (span, id) = (self.span(at), self.contexts.0[at] as ContextId);

        // A job that schedules its own successor is the parent of that, but has ended before it.
        let until_ns = self.tree.contexts[id].open_until_ns;
        self.count(id, (span.start_ns >= until_ns).then(|| span.duration_ns()), direct_from);

        let context = &mut self.tree.contexts[id];
        context.failures += u64::from(span.has_failed());
        context.self_times.record(self.assembly.self_ns(at));
        context.open_until_ns = until_ns.max(span.end_ns);
        context.extend_to(span);
        self.stack.push(Visit::Leave(id, until_ns));

        let is_unknown = |link: &&Link| self.assembly.find(link.trace_id, link.span_id).is_none();
        self.tree.left_out.unknown_links += span.links.iter().filter(is_unknown).count() as u64;

        self.add_waits(at, id, direct_from);

        let mut events = Vec::new();
        for position in 0..span.events.len() {
            self.add_event(at, position, direct_from, &mut events);
        }

        self.find_callees(at, callees);
        for callee in callees.iter() {
            self.add_call(at, *callee, direct_from);
        }
    }

    fn count(&mut self, id: ContextId, duration_ns: Option<u64>, direct_from: usize) {
        let (request, context) = (self.tree.requests, &mut self.tree.contexts[id]);

        context.calls += 1;
        context.requests +=
            u64::from(std::mem::replace(&mut context.last_request, request) != request);
        context.direct_from = context.direct_from.min(direct_from);
        if let Some(duration_ns) = duration_ns {
            context.latency.record(duration_ns);
        }
    }

    /// Collects the spans that `at` calls or hands off to.
    fn find_callees(&self, at: usize, callees: &mut Vec<usize>) {
        let assembly = self.assembly;

        // The analysis may have moved a span below a sibling around it. A chart has the recorded call.
        let is_moved = |child: usize| {
            let Span { trace_id, parent_span_id, .. } = self.span(child);
            assembly.has_inferred_parent(child)
                && parent_span_id.and_then(|parent| assembly.find(*trace_id, parent)).is_some()
        };
        callees.clear();
        callees.extend(assembly.children(at).iter().filter(|child| !is_moved(**child)));

        let mut next = 0;
        while let Some(sibling) = callees.get(next).copied() {
            callees.extend(assembly.children(sibling).iter().filter(|child| is_moved(**child)));
            next += 1;
        }

        for link in assembly.followers(at) {
            let is_source = self.source(link.to).is_some_and(|source| source.from == at);
            if is_source && self.parent(link.to).is_none() && callees.last() != Some(&link.to) {
                callees.push(link.to);
            }
        }

        callees.retain(|callee| self.is_selected[*callee] && self.contexts.get(*callee).is_none());
    }

    /// Finds the context of a callee of `at`, and notes how it was reached.
    fn add_call(&mut self, at: usize, callee: usize, mut direct_from: usize) {
        let (caller, span) = (self.contexts.0[at] as ContextId, self.span(callee));
        let (is_link, source) = (self.parent(callee).is_none(), self.source(callee));

        let operation = self.namer.of_span(&mut self.tree.operations, span);
        let call = Call { caller: Some(caller), operation, is_link };
        let id = self.tree.callee(call, span.duration_ns() >= self.large_ns);
        self.contexts.0[callee] = id as u32;

        if id <= caller {
            direct_from = self.tree.contexts[id].depth;
            self.tree.contexts[id].recursive_calls += 1;
            self.tree.contexts[caller].recursion.get_or_insert(id);
            self.stack.push(Visit::Enter { span: callee, direct_from });
            return;
        }
        self.stack.push(Visit::Enter { span: callee, direct_from });
        self.tree.order.add(id, span.start_ns);

        // A link beside the parent has no edge in a tree. Between siblings, it only gives their order.
        let other = source.map(|link| link.from).filter(|from| *from != at);
        let other = other.filter(|from| self.assembly.parent(*from) != Some(at));
        let follows = other.map(|from| {
            self.namer.of_span(&mut self.tree.operations, &self.assembly.traces().spans[from])
        });

        let is_hand_off = is_link || self.is_hand_off(at, callee);
        let is_adopted = self.assembly.has_inferred_parent(callee)
            && span.parent_span_id != Some(self.span(at).span_id);
        let transit_ns = times::transit_ns(self.assembly.traces(), self.span(at), span);

        let context = &mut self.tree.contexts[id];
        context.hand_offs += u64::from(is_hand_off);
        context.is_inferred |= is_adopted || profile::is_inferred(span);
        context.follows = context.follows.or(follows);
        if let Some(transit_ns) = transit_ns {
            context.transits.record(transit_ns);
        }
        if is_link && context.via.is_none() {
            context.via = source.and_then(|link| link.kind).map(str::to_owned);
        }
    }

    /// Whether a child runs on another task, thread or process than its parent.
    fn is_hand_off(&self, at: usize, child: usize) -> bool {
        let (parent, span) = (self.span(at), self.span(child));
        let resources = &self.assembly.traces().resources;

        // The root of a joined profile is on no thread.
        if profile::is_inferred(span) && profile::lane_of(parent).is_none() {
            return false;
        }

        // A span that lacks the service name of its neighbour may well be of the same process.
        let is_remote = parent.resource != span.resource && {
            let [one, other] = [parent, span].map(|span| resources.get(span.resource as usize));
            let has_name = |resource: Option<&Resource>| resource?.service_name().map(|_| ());
            one != other && has_name(one) == has_name(other)
        };
        let is_received = span.kind == SpanKind::Consumer && parent.kind != SpanKind::Consumer
            || (parent.kind, span.kind) == (SpanKind::Client, SpanKind::Server);
        if is_remote || is_received || self.assembly.is_spawned(child) {
            return true;
        }

        // A future moves between the threads of its runtime, and so its calls do too.
        let lanes = profile::lane_of(span).and_then(|lane| Some((lane, profile::lane_of(parent)?)));
        lanes.is_some_and(|(one, other)| one != other)
            && parent.busy_percent().is_none_or(|percent| percent >= SYNCHRONOUS_PERCENT)
    }

    /// Adds a leaf for each wait that a span records within itself.
    fn add_waits(&mut self, at: usize, caller: ContextId, direct_from: usize) {
        let span = self.span(at);

        // After a hand-off, a span records what it waited for before it started.
        let follows_earlier = || {
            self.assembly
                .follows(at)
                .iter()
                .any(|link| self.span(link.from).start_ns < span.start_ns)
        };
        if times::waits(span).next().is_none() || follows_earlier() {
            return;
        }

        for (name, wait_ns) in times::waits(span) {
            let operation =
                self.tree.operations.of_wait(self.tree.contexts[caller].operation, name);
            let id =
                self.tree.callee(Call { caller: Some(caller), operation, is_link: false }, false);
            if id > caller {
                self.count(id, Some(wait_ns), direct_from);
                self.tree.order.add(id, span.start_ns);
            }
        }
    }

    /// Adds the node of a branch, value or record. `earlier` has those of the same span by their title.
    fn add_event(
        &mut self,
        at: usize,
        position: usize,
        direct_from: usize,
        earlier: &mut Vec<ContextId>,
    ) {
        let (function, event) = (self.contexts.0[at] as ContextId, &self.span(at).events[position]);
        let own = self.tree.contexts[function].operation;
        let Some(operation) = self.namer.of_event(&mut self.tree.operations, own, event) else {
            return;
        };

        let is_named = |id: &&ContextId| {
            Some(&*self.tree.operation(**id).node.identity) == event_text(event, FROM)
        };
        let caller = earlier.iter().rfind(is_named).copied().unwrap_or(function);

        let id = self.tree.callee(Call { caller: Some(caller), operation, is_link: false }, false);
        if id <= caller {
            return;
        }
        self.count(id, None, direct_from);
        self.tree.order.add(id, event.time_ns);

        let context = &mut self.tree.contexts[id];
        if context.calls == 1 {
            context.via = event_text(event, PORT).map(str::to_owned);
        }
        if !earlier.contains(&id) {
            earlier.push(id);
        }
    }
}
