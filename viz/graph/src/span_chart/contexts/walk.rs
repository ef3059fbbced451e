//! Walks the spans of one chunk from their roots, and counts each in its calling context.

use std::ops::Range;

use raftlens_model::assemble::{Assembly, Place};
use raftlens_model::conventions::{EVENT_DATA, FROM, PORT};
use raftlens_model::coverage::Coverage;
use raftlens_model::view::SpanView as _;
use raftlens_model::view::polls::{LONGEST_POLL, nanoseconds};
use raftlens_model::view::recorded::BUSY;
use raftlens_model::{Link, Span, SpanKind};

use super::forest::{Callee, Forest, Relation};
use super::operations::Namer;
use super::overlaps::TICK_NS;
use super::{Call, ContextId, ContextTree, Recursion, SpanContexts, Subject, drops};
use crate::input::from_trace::node_map::event_text;
use crate::input::from_trace::{Scope, times};

/// An entry of the depth-first search. Recursion would overflow the stack on deeply nested spans.
enum Visit {
    /// A span, with the depth from which the path to it is free of recursion.
    Enter { span: usize, direct_from: usize },
    /// A context, with the value of `open_until_ns` before its span.
    Leave(ContextId, u64),
    /// An event of a span that follows from something below that span.
    Event { span: usize, position: usize, direct_from: usize },
}

/// The spans of a chunk with their callers and operations, ready to be counted.
pub(super) struct Chunk<'a, 'b> {
    forest: Forest<'a, 'b>,
    namer: Namer<'b>,
    /// By span.
    operations: Vec<u32>,
    tops: Vec<Callee>,
}

impl<'a, 'b> Chunk<'a, 'b> {
    pub(super) fn new(
        tree: &mut ContextTree,
        assembly: &'a Assembly<'b>,
        scope: &Scope<'_>,
    ) -> Self {
        let mut forest = Forest::new(assembly, scope, !tree.is_streamed);
        let mut namer = tree.operations.namer(assembly, scope);

        let mut operations = vec![0; assembly.traces().spans.len()];
        for at in &forest.spans {
            operations[*at] = namer.of_span(&mut tree.operations, forest.span(*at)) as u32;
        }

        tree.place_operations();
        if !tree.hide.is_empty() || tree.operations().iter().any(|one| one.may_be_poll) {
            let is_hidden = tree.hidden_operations();
            let is_drop = drops::find(&forest, &operations, tree.operations());
            forest.hide(|at| is_drop[at] || is_hidden[operations[at] as usize]);
        }
        Chunk { tops: forest.tops(), forest, namer, operations }
    }

    pub(super) fn subject(&self) -> Subject {
        Subject::choose(&self.forest, &self.tops, &self.operations)
    }

    /// Whether its root spans are of several operations.
    pub(super) fn has_several_roots(&self) -> bool {
        let mut operations = self.tops.iter().map(|top| self.operations[top.span]);
        operations.next().is_some_and(|first| operations.any(|other| other != first))
    }

    /// Counts its spans. With `has_run`, all its roots go below one context.
    pub(super) fn add_to(self, tree: &mut ContextTree, has_run: bool) -> SpanContexts {
        let Chunk { forest, namer, operations, tops } = self;
        let mut walk = Walk {
            tree,
            contexts: SpanContexts(vec![SpanContexts::NONE; operations.len()]),
            forest,
            namer,
            operations,
            stack: Vec::new(),
            visited: Vec::new(),
            callees: Vec::new(),
        };

        if has_run {
            walk.run(&tops);
        } else {
            tops.iter().for_each(|top| walk.request(top.span));
        }

        // Events and waits have become operations only now.
        walk.tree.place_operations();
        walk.contexts
    }
}

struct Walk<'a, 'b, 'c> {
    tree: &'c mut ContextTree,
    forest: Forest<'a, 'b>,
    namer: Namer<'b>,
    operations: Vec<u32>,
    contexts: SpanContexts,
    stack: Vec<Visit>,
    /// The contexts of the current request, each with the index of its first period there.
    visited: Vec<(ContextId, usize)>,
    /// Only a buffer.
    callees: Vec<Callee>,
}

impl Walk<'_, '_, '_> {
    fn request(&mut self, root: usize) {
        let place = self.forest.assembly.place(root);
        self.tree.requests += 1;
        self.tree.has_inner_roots |= matches!(place, Place::Child(_));
        self.tree.left_out.unknown_parents += u64::from(place == Place::Orphan);

        let id = self.tree.callee(Call::new(None, self.operations[root] as usize), false);
        self.tree.contexts[id].arrivals.count += 1;
        self.tree.contexts[id].has_orphans |= place == Place::Orphan;
        self.contexts.0[root] = id as u32;
        self.stack.push(Visit::Enter { span: root, direct_from: 0 });
        self.finish_request();
    }

    /// Counts the roots of one run as the callees of a context that has no span.
    fn run(&mut self, tops: &[Callee]) {
        let spans = || tops.iter().map(|top| self.forest.span(top.span));
        let start_ns = spans().map(|span| span.start_ns).min().unwrap_or(0);
        let end_ns = spans().map(|span| span.end_ns).max().unwrap_or(0).max(start_ns);

        self.tree.requests += 1;
        let operation = self.tree.operations.run();
        let id = self.tree.callee(Call::new(None, operation), false);
        self.tree.contexts[id].arrivals.count += 1;
        self.count(id, Some(start_ns..end_ns), 0);

        self.add_callees(id, &Span { start_ns, end_ns, ..Span::default() }, tops, 0);
        self.finish_request();
    }

    /// Counts all spans that are queued or below those, and then the open times of the request.
    fn finish_request(&mut self) {
        while let Some(visit) = self.stack.pop() {
            match visit {
                Visit::Enter { span, direct_from } => self.enter(span, direct_from),
                Visit::Leave(id, until_ns) => self.tree.contexts[id].open_until_ns = until_ns,
                Visit::Event { span, position, direct_from } => {
                    self.add_event(span, position, direct_from);
                }
            }
        }

        for (id, from) in self.visited.drain(..) {
            let figures = &mut self.tree.contexts[id].figures;
            figures.end_request(from);
            if self.tree.is_streamed {
                figures.periods.clear();
            }
        }
        self.tree.order.end_request(&self.tree.contexts);
    }

    /// Counts a span, and queues its callees.
    fn enter(&mut self, at: usize, direct_from: usize) {
        let (span, id) = (self.forest.span(at), self.contexts.0[at] as ContextId);

        // A job that schedules its own successor is the parent of that, but has ended before it.
        let until_ns = self.tree.contexts[id].open_until_ns;
        let time_ns = span.start_ns..span.end_ns.max(span.start_ns);
        self.count(id, (span.start_ns >= until_ns).then_some(time_ns), direct_from);

        let context = &mut self.tree.contexts[id];
        context.figures.failures += u64::from(span.has_failed());
        context.open_until_ns = until_ns.max(span.end_ns);
        self.stack.push(Visit::Leave(id, until_ns));

        let assembly = self.forest.assembly;
        let is_unknown = |link: &&Link| assembly.find(link.trace_id, link.span_id).is_none();
        self.tree.left_out.unknown_links += span.links.iter().filter(is_unknown).count() as u64;

        self.add_waits(at, id, direct_from);

        // An event may follow from a later one of the same span, or from a callee.
        for (position, event) in span.events.iter().enumerate().rev() {
            if event_text(event, FROM).is_some() {
                self.stack.push(Visit::Event { span: at, position, direct_from });
            }
        }
        for (position, event) in span.events.iter().enumerate() {
            if event_text(event, FROM).is_none() {
                self.add_event(at, position, direct_from);
            }
        }

        let mut callees = std::mem::take(&mut self.callees);
        self.forest.find_callees(at, &mut callees);
        self.add_callees(id, span, &callees, direct_from);
        self.add_recorded_facts(id, span, &callees);
        self.callees = callees;
    }

    /// Counts what the flight recorder says about a span: losses, its cancellation and its busy time.
    fn add_recorded_facts(&mut self, id: ContextId, span: &Span, callees: &[Callee]) {
        // One pass over the attributes rules out the spans of all other tracers.
        if !span.attributes.iter().any(|attribute| attribute.key.starts_with("raftlens.")) {
            return;
        }
        self.tree.dropped.add(span.dropped());

        let (polls, figures) = (span.polls(), &mut self.tree.contexts[id].figures);
        figures.cancellations += u64::from(polls.is_cancelled);

        // Outside a runtime, every span holds its thread.
        let ns = |span: &Span, key| span.attribute(key).and_then(nanoseconds);
        let Some(busy_ns) = ns(span, BUSY).filter(|_| polls.has_task || polls.is_future) else {
            return;
        };

        // A span is also entered while it polls the callees in its own task.
        let inner = callees.iter().filter(|callee| !callee.is_hand_off);
        let inner = inner.filter_map(|callee| ns(self.forest.span(callee.span), BUSY));
        figures.busy_ns += u128::from(inner.fold(busy_ns, u64::saturating_sub));
        figures.longest_poll_ns =
            figures.longest_poll_ns.max(ns(span, LONGEST_POLL).unwrap_or(busy_ns));
    }

    fn count(&mut self, id: ContextId, time_ns: Option<Range<u64>>, direct_from: usize) {
        let (request, context) = (self.tree.requests, &mut self.tree.contexts[id]);
        if std::mem::replace(&mut context.last_request, request) != request {
            self.visited.push((id, context.figures.periods.len()));
        }

        context.figures.calls += 1;
        context.direct_from = context.direct_from.min(direct_from);
        if let Some(time_ns) = time_ns {
            context.start_ns = context.start_ns.min(time_ns.start);
            context.figures.latency.record(time_ns.end - time_ns.start);
            context.figures.periods.push(time_ns);
        }
    }

    /// Queues the callees of a span, and counts their order, their overlaps and its self time.
    fn add_callees(
        &mut self,
        id: ContextId,
        caller: &Span,
        callees: &[Callee],
        direct_from: usize,
    ) {
        let mut coverage = Coverage::default();
        self.tree.overlaps.start_caller();

        for callee in callees {
            let span = self.forest.span(callee.span);
            let inner = self.add_call(id, caller, callee, direct_from);

            let recorded_ns = span.start_ns..span.end_ns.max(span.start_ns);
            let moved_ns = within(caller, span).filter(|_| self.forest.is_remote(caller, span));
            let time_ns = moved_ns.clone().unwrap_or(recorded_ns);
            if !callee.is_detached {
                coverage.add(caller.time_ns(), time_ns.clone());
            }

            // A recursive call has no place among the callees, and a skewed clock proves no overlap.
            if inner > id {
                self.tree
                    .order
                    .add(inner, moved_ns.as_ref().map_or(callee.start_ns, |ns| ns.start));
                if moved_ns.is_none() {
                    self.tree.overlaps.add(inner, callee.start_ns..time_ns.end);
                }
            }
        }

        let self_ns = caller.duration_ns().saturating_sub(coverage.covered_ns());
        self.tree.contexts[id].figures.self_times.record(self_ns);
    }

    /// Finds the context of a callee, notes how it was reached, and queues it.
    fn add_call(
        &mut self,
        caller: ContextId,
        caller_span: &Span,
        callee: &Callee,
        mut direct_from: usize,
    ) -> ContextId {
        let Callee { span: at, relation, is_hand_off, is_spawned, is_detached, .. } = *callee;
        let is_link = relation == Relation::Link;
        let is_recorded = matches!(relation, Relation::Parent | Relation::Link);

        // A queue leads from a recorded sender only.
        let span = self.forest.span(at);
        let queue = if is_recorded { self.tree.queue_between(caller_span, span) } else { None };
        let is_hand_off = is_hand_off || queue.is_some();

        // The times alone make no call, and so no recursion.
        let call = Call { is_link, queue, ..Call::new(Some(caller), self.operations[at] as usize) };
        let id = self.tree.callee(call, is_recorded);
        self.contexts.0[at] = id as u32;

        if id <= caller {
            // A function that calls itself makes the same further calls at any depth.
            if id < caller {
                direct_from = self.tree.contexts[id].depth;
            }
            self.tree.contexts[id].figures.recursive_calls += 1;

            let is_within = self.forest.span(at).start_ns <= caller_span.end_ns;
            let is_call = !is_link && !is_detached && is_within;
            self.tree.contexts[caller].recursion.get_or_insert(Recursion { to: id, is_call });
            self.stack.push(Visit::Enter { span: at, direct_from });
            return id;
        }
        self.stack.push(Visit::Enter { span: at, direct_from });

        // A link beside the parent has no edge in a tree. Between siblings, it only gives their order.
        let (assembly, source) = (self.forest.assembly, self.forest.source(at));
        let other = source.map(|(from, _)| from).filter(|from| {
            let parent = assembly.parent(at);
            parent.is_some() && parent != Some(*from) && parent != assembly.parent(*from)
        });
        let number = self.tree.contexts[caller].figures.calls;
        let context = &mut self.tree.contexts[id];
        context.follows = context.follows.or(other.map(|from| self.operations[from] as usize));
        context.add_caller(number);

        let arrivals = &mut context.arrivals;
        arrivals.count += 1;
        arrivals.hand_offs += u64::from(is_hand_off);
        arrivals.spawned += u64::from(is_spawned);
        arrivals.detached += u64::from(is_detached);
        arrivals.inferred += u64::from(!is_link && relation != Relation::Parent);
        arrivals.outside += u64::from(relation == Relation::Near);
        if is_link && arrivals.via.is_none() {
            arrivals.via = source.and_then(|(_, kind)| kind).map(str::to_owned);
        }

        // A source may find a queue on any call.
        if queue.is_some() || self.tree.source.is_some() {
            arrivals.waits.least.record(span.start_ns.saturating_sub(caller_span.end_ns));
            arrivals.waits.most.record(span.start_ns.saturating_sub(caller_span.start_ns));
        }
        if span.kind == SpanKind::Client && !self.forest.is_remote(caller_span, span) {
            arrivals.outlasting +=
                u64::from(span.end_ns > caller_span.end_ns.saturating_add(TICK_NS));
        }
        if is_hand_off && !is_detached && relation == Relation::Parent {
            arrivals.answered += u64::from(self.forest.is_answer(caller_span, span));
        }
        if is_hand_off && let Some(ns) = times::transit_ns(assembly.traces(), caller_span, span) {
            arrivals.transits.record(ns);
        }
        id
    }

    /// Adds a leaf for each wait that a span records within itself.
    fn add_waits(&mut self, at: usize, caller: ContextId, direct_from: usize) {
        let span = self.forest.span(at);

        // After a hand-off, a span records what it waited for before it started.
        let follows_earlier = || {
            self.forest
                .assembly
                .follows(at)
                .iter()
                .any(|link| self.forest.span(link.from).start_ns < span.start_ns)
        };
        if times::waits(span).next().is_none() || follows_earlier() {
            return;
        }

        for (name, wait_ns) in times::waits(span) {
            let operation =
                self.tree.operations.of_wait(self.tree.contexts[caller].operation, name);
            let id = self.tree.callee(Call::new(Some(caller), operation), false);
            if id > caller {
                let time_ns = span.start_ns..span.start_ns.saturating_add(wait_ns);
                self.count(id, Some(time_ns), direct_from);
                self.tree.contexts[id].figures.self_times.record(wait_ns);
                self.tree.order.add(id, span.start_ns);
            }
        }
    }

    /// Adds the node of a branch, value or record, below its span or below the step that it follows from.
    fn add_event(&mut self, at: usize, position: usize, direct_from: usize) {
        let (function, event) =
            (self.contexts.0[at] as ContextId, &self.forest.span(at).events[position]);
        if event.name == EVENT_DATA {
            return self.tree.contexts[function].add_data_edges(event);
        }

        let own = self.tree.contexts[function].operation;
        let Some(operation) = self.namer.of_event(&mut self.tree.operations, own, event) else {
            return;
        };

        let contexts = &self.tree.contexts;
        let is_source = |id: &ContextId| {
            let mut callers = std::iter::successors(Some(*id), |id| contexts[*id].caller);
            Some(self.tree.operation(*id).recorded_name()) == event_text(event, FROM)
                && callers.any(|caller| caller == function)
        };
        let mut visited = self.visited.iter().rev().map(|(id, _)| *id);
        let source = event_text(event, FROM).and_then(|_| visited.find(is_source));
        let caller = source.unwrap_or(function);

        let id = self.tree.callee(Call::new(Some(caller), operation), false);
        if id <= caller {
            return;
        }
        self.count(id, None, direct_from);
        self.tree.order.add(id, event.time_ns);

        let number = self.tree.contexts[caller].figures.calls;
        let context = &mut self.tree.contexts[id];
        context.add_caller(number);
        if context.figures.calls == 1 {
            context.arrivals.via = event_text(event, PORT).map(str::to_owned);
        }

        // Its source lies outside its span, so the tree has no edge from there.
        if source.is_none() {
            context.add_data_edges(event);
        }
    }
}

/// Returns the time of a callee within its caller, if it lies outside although it cannot: it starts
/// first, or answers a client that has ended. Its clock is then skewed.
fn within(caller: &Span, callee: &Span) -> Option<Range<u64>> {
    let is_early = callee.start_ns < caller.start_ns;
    let is_late = caller.kind == SpanKind::Client && callee.end_ns > caller.end_ns;
    let slack_ns = caller.duration_ns().checked_sub(callee.duration_ns())?;

    let start_ns = caller.start_ns + if is_early { 0 } else { slack_ns };
    (is_early || is_late).then(|| start_ns..start_ns + callee.duration_ns())
}
