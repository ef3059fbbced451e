//! Walks the spans of one chunk from their roots, and counts each in its calling context.

use std::ops::Range;

use raftlens_model::conventions::{EVENT_DATA, FROM, PORT};
use raftlens_model::internal::assemble::{Assembly, Place};
use raftlens_model::internal::coverage::{self, Coverage};
use raftlens_model::internal::view::polls::{LONGEST_POLL, TASK, nanoseconds};
use raftlens_model::internal::view::recorded::BUSY;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::read_stages::StageRole;
use raftlens_model::{Link, Span, SpanKind, Value};

use super::figures::RecordedTask;
use super::forest::{Callee, Forest, Relation, Visibility};
use super::operations::Namer;
use super::overlaps::TICK_NS;
use super::split::{Splits, Turn};
use super::subject::Roots;
use super::{ContextCall, ContextId, ContextTree, Feed, Recursion, SpanContexts, drops, runs};
use crate::from_spans::Scope;
use crate::from_spans::contexts::attributes;
use crate::from_spans::contexts::attributes::event_text;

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
    pub(super) forest: Forest<'a, 'b>,
    namer: Namer<'b>,
    /// By span.
    pub(super) operations: Vec<u32>,
    pub(super) tops: Vec<Callee>,
}

impl<'a, 'b> Chunk<'a, 'b> {
    pub(super) fn new(
        tree: &mut ContextTree,
        assembly: &'a Assembly<'b>,
        scope: &Scope<'_>,
    ) -> Self {
        let mut forest = Forest::new(assembly, scope, tree.feed == Feed::Whole);
        let mut namer = tree.operations.namer(assembly, scope);

        let mut operations = vec![0; assembly.traces().spans.len()];
        for at in &forest.spans {
            operations[*at] = namer.of_span(&mut tree.operations, forest.span(*at)) as u32;
            if forest.is_interleaved[*at] {
                tree.operations.all[operations[*at] as usize].is_interleaved = true;
            }
        }

        tree.place_operations();
        if !tree.hide.is_empty() || tree.operations().iter().any(|one| one.may_be_poll) {
            let is_hidden = tree.hidden_operations();
            let is_drop = drops::find(&forest, &operations, tree.operations());
            forest
                .remove(Visibility::Hidden, |at| is_drop[at] || is_hidden[operations[at] as usize]);
        }

        let tops = forest.tops();
        tree.add_unfolded_calls(&forest, &operations);
        tree.fold_wrappers(&mut forest, &tops, &operations);
        Chunk { tops, forest, namer, operations }
    }

    pub(super) fn roots(&self) -> Roots {
        let mut roots = Roots::default();
        roots.add(&self.forest, &self.tops, &self.operations);
        roots
    }

    /// Counts its spans. With `has_run`, all its roots go below one context.
    pub(super) fn add_to(self, tree: &mut ContextTree, has_run: bool) -> SpanContexts {
        self.add_split_to(tree, has_run, &mut Splits::default())
    }

    /// The same, if some of its spans have callees in other chunks.
    pub(super) fn add_split_to(
        self,
        tree: &mut ContextTree,
        has_run: bool,
        splits: &mut Splits,
    ) -> SpanContexts {
        let Chunk { forest, namer, operations, tops } = self;
        let mut walk = Walk {
            tree,
            contexts: SpanContexts(vec![SpanContexts::NONE; operations.len()]),
            forest,
            namer,
            operations,
            splits,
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
    splits: &'c mut Splits,
    stack: Vec<Visit>,
    /// The contexts of the current request, each with the index of its first period there.
    visited: Vec<(ContextId, usize)>,
    /// Only a buffer.
    callees: Vec<Callee>,
}

impl Walk<'_, '_, '_> {
    fn request(&mut self, root: usize) {
        self.tree.requests += 1;
        let id = self.place(root, ContextCall::new(None, self.operations[root] as usize), false);

        if self.is_counted_now(root) {
            let place = self.forest.assembly.place(root);
            self.tree.has_inner_roots |= matches!(place, Place::Child(_));
            self.tree.left_out.unknown_parents += u64::from(place == Place::Orphan);
            self.tree.contexts[id].arrivals.count += 1;
        }

        let direct_from = self.splits.get(&root).map_or(0, |split| split.direct_from);
        self.stack.push(Visit::Enter { span: root, direct_from });
        self.finish_request();
    }

    /// Finds the context of a span. One that is split keeps the context that its earlier callees are below.
    fn place(&mut self, at: usize, call: ContextCall, may_recur: bool) -> ContextId {
        let id = match self.splits.get_mut(&at) {
            Some(split) => *split.context.get_or_insert_with(|| self.tree.callee(call, may_recur)),
            None => self.tree.callee(call, may_recur),
        };
        self.contexts.0[at] = id as u32;
        id
    }

    /// Whether a span belongs to this chunk, and is not only there for its callees.
    fn is_counted_now(&self, at: usize) -> bool {
        self.splits.get(&at).is_none_or(|split| split.turn == Turn::Now)
    }

    /// Counts the roots of one run as the callees of a context that has no span.
    fn run(&mut self, tops: &[Callee]) {
        let spans = || tops.iter().map(|top| self.forest.span(top.span));
        let start_ns = spans().map(|span| span.start_ns).min().unwrap_or(0);
        let end_ns = spans().map(|span| span.end_ns).max().unwrap_or(0).max(start_ns);

        self.tree.requests += 1;
        let operation = self.tree.operations.run();
        let id = self.tree.callee(ContextCall::new(None, operation), false);
        self.tree.contexts[id].arrivals.count += 1;
        self.count(id, Some(start_ns..end_ns), 0);

        let run = Span { start_ns, end_ns, ..Span::default() };
        let covered_ns = if self.tree.has_wrappers() {
            // The run is the root, so its steps may be wrappers too.
            self.tree.fold_wrappers(&mut self.forest, &[], &self.operations);
            self.add_callees(id, &run, &self.forest.tops(), 0, None);
            self.covered_ns(&run, tops)
        } else {
            self.add_callees(id, &run, tops, 0, None)
        };
        self.tree.contexts[id]
            .figures
            .self_times
            .record(run.duration_ns().saturating_sub(covered_ns));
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
            if self.tree.feed == Feed::Stream {
                figures.periods.clear();
            }
        }
        self.tree.runs.end_request();
    }

    /// Counts a span, and queues its callees.
    fn enter(&mut self, at: usize, direct_from: usize) {
        let (span, id) = (self.forest.span(at), self.contexts.0[at] as ContextId);
        if !self.is_counted_now(at) {
            return self.resume(at, direct_from);
        }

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

        let waited_ns = self.add_waits(at, id, direct_from);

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
        let mut covered_ns = self.add_callees(id, span, &callees, direct_from, Some(at));

        // The time in a wrapper is no self time of its caller.
        if self.tree.has_wrappers() {
            self.forest.find_direct_callees(at, &mut callees);
            covered_ns = self.covered_ns(span, &callees);
        }
        let self_ns = span.duration_ns().saturating_sub(covered_ns).saturating_sub(waited_ns);
        self.tree.contexts[id].figures.self_times.record(self_ns);
        self.add_recorded_facts(at, &callees);
        self.callees = callees;
    }

    /// Returns the time of a span that the awaited ones among its callees cover, in nanoseconds.
    fn covered_ns(&self, span: &Span, callees: &[Callee]) -> u64 {
        let awaited = callees.iter().filter(|callee| !callee.is_detached);
        coverage::covered_ns(span.time_ns(), awaited.map(|it| self.forest.span(it.span).time_ns()))
    }

    /// Queues the callees of a span that another chunk counts.
    fn resume(&mut self, at: usize, direct_from: usize) {
        let (span, id) = (self.forest.span(at), self.contexts.0[at] as ContextId);
        self.tree.contexts[id].visits += 1;

        // Its callers are open as well, so a call that returns to one of them is recursive.
        let mut outer = Some(id);
        while let Some(id) = outer {
            let context = &mut self.tree.contexts[id];
            self.stack.push(Visit::Leave(id, context.open_until_ns));
            context.open_until_ns = context.open_until_ns.max(span.end_ns);
            outer = context.caller;
        }

        let mut callees = std::mem::take(&mut self.callees);
        self.forest.find_callees(at, &mut callees);
        self.add_callees(id, span, &callees, direct_from, Some(at));

        let busy_ns = self.inner_busy_ns(&callees);
        if let Some(split) = self.splits.get_mut(&at) {
            split.inner_busy_ns = split.inner_busy_ns.saturating_add(busy_ns);
        }
        self.callees = callees;
    }

    /// Returns the time in the polls of the callees in their caller's task, in nanoseconds.
    fn inner_busy_ns(&self, callees: &[Callee]) -> u64 {
        let inner = callees.iter().filter(|it| !it.is_hand_off && self.is_counted_now(it.span));
        let times =
            inner.filter_map(|it| self.forest.span(it.span).attribute(BUSY).and_then(nanoseconds));
        times.fold(0, u64::saturating_add)
    }

    /// Counts what the flight recorder says about a span: losses, its outcome and its busy time.
    fn add_recorded_facts(&mut self, at: usize, callees: &[Callee]) {
        let (span, id) = (self.forest.span(at), self.contexts.0[at] as ContextId);

        // One pass over the attributes rules out the spans of all other tracers.
        if !span.attributes.iter().any(|attribute| attribute.key.starts_with("raftlens.")) {
            return;
        }
        self.tree.dropped.add(span.dropped());

        let polls = span.polls();
        self.tree.contexts[id].figures.cancellations += u64::from(polls.is_cancelled);
        self.tree.add_marks(id, span);

        // Outside a runtime, every span holds its thread.
        if !polls.has_task && !polls.is_future {
            return;
        }
        let ns = |span: &Span, key| span.attribute(key).and_then(nanoseconds);
        let Some(busy_ns) = ns(span, BUSY) else { return };

        // A span is also entered while it polls the callees in its own task.
        let earlier_ns = self.splits.get(&at).map_or(0, |split| split.inner_busy_ns);
        let inner_ns = self.inner_busy_ns(callees).saturating_add(earlier_ns);
        let figures = &mut self.tree.contexts[id].figures;
        figures.busy_ns += u128::from(busy_ns.saturating_sub(inner_ns));
        figures.longest_poll_ns =
            figures.longest_poll_ns.max(ns(span, LONGEST_POLL).unwrap_or(busy_ns));
    }

    fn count(&mut self, id: ContextId, time_ns: Option<Range<u64>>, direct_from: usize) {
        let (request, context) = (self.tree.requests, &mut self.tree.contexts[id]);
        if std::mem::replace(&mut context.last_request, request) != request {
            self.visited.push((id, context.figures.periods.len()));
        }

        context.figures.calls += 1;
        context.visits += 1;
        context.direct_from = context.direct_from.min(direct_from);
        if let Some(time_ns) = time_ns {
            context.start_ns = context.start_ns.min(time_ns.start);
            context.figures.latency.record(time_ns.end - time_ns.start);
            context.figures.periods.push(time_ns);
        }
    }

    /// Queues the callees of a span, which has the index `at` unless it is a whole run, and counts their order
    /// and their overlaps. Returns the time of the span that its callees cover, in nanoseconds.
    fn add_callees(
        &mut self,
        id: ContextId,
        caller: &Span,
        callees: &[Callee],
        direct_from: usize,
        at: Option<usize>,
    ) -> u64 {
        let mut coverage = Coverage::default();
        self.tree.overlaps.start_caller();

        // A split span is one caller of a context, in however many chunks it calls that.
        let mut split = at.and_then(|at| self.splits.remove(&at));
        for (_, callee) in split.iter().flat_map(|split| &split.calls) {
            self.tree.contexts[*callee].last_caller = self.tree.contexts[id].visits;
        }

        for callee in callees {
            let span = self.forest.span(callee.span);
            let inner = self.add_call(id, caller, callee, direct_from);
            if !self.is_counted_now(callee.span) {
                continue;
            }

            let recorded_ns = span.start_ns..span.end_ns.max(span.start_ns);
            let moved_ns = within(caller, span).filter(|_| self.forest.is_remote(caller, span));
            let time_ns = moved_ns.clone().unwrap_or(recorded_ns);
            if !callee.is_detached {
                coverage.add(caller.time_ns(), time_ns.clone());
                if inner > id {
                    self.tree.contexts[inner].add_awaited(&time_ns);
                }
            }

            // A recursive call has no place among the callees, and a skewed clock proves no overlap.
            if inner > id && moved_ns.is_none() {
                self.tree.overlaps.add(inner, callee, &self.forest.assembly.traces().spans);
            }
            if let Some(split) = &mut split {
                split.add_call(
                    (inner > id).then_some(inner),
                    time_ns,
                    (!callee.is_detached).then_some(caller),
                );
            } else if inner > id {
                let start_ns = moved_ns.map_or(callee.start_ns, |ns| ns.start);
                self.tree.runs.add(&self.tree.contexts, inner, start_ns);
            }
        }

        let Some((at, mut split)) = at.zip(split) else { return coverage.covered_ns() };

        // The first callees of a span may come last, so its order is known only at its end.
        if split.turn != Turn::Later {
            for (start_ns, callee) in &split.calls {
                self.tree.runs.add(&self.tree.contexts, *callee, *start_ns);
            }
            if split.is_shortened {
                self.tree.runs.note_shortened(id);
            }

            // Callees that outlive it need only know which contexts it has reached.
            runs::shorten(&mut split.calls, 0);
        }
        split.covered.add(&mut std::mem::take(&mut split.periods));
        split.direct_from = direct_from;

        let covered_ns = split.covered.covered_ns();
        self.splits.insert(at, split);
        covered_ns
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
        let is_recorded = matches!(relation, Relation::Parent | Relation::Nested | Relation::Link);

        // A queue leads from a recorded sender only.
        let span = self.forest.span(at);
        let queue = if is_recorded { self.tree.queue_between(caller_span, span) } else { None };
        let is_hand_off = is_hand_off || queue.is_some();

        // The times alone make no call, and so no recursion.
        let call = ContextCall {
            is_link,
            queue,
            ..ContextCall::new(Some(caller), self.operations[at] as usize)
        };
        let id = self.place(at, call, is_recorded);

        // A function that calls itself makes the same further calls at any depth.
        if id < caller {
            direct_from = self.tree.contexts[id].depth;
        }
        self.stack.push(Visit::Enter { span: at, direct_from });
        if !self.is_counted_now(at) {
            return id;
        }

        if id <= caller {
            self.tree.contexts[id].figures.recursive_calls += 1;
            if is_recorded && !is_link {
                *self.tree.recursive_calls.entry((caller, id)).or_default() += 1;
            }

            let is_within = self.forest.span(at).start_ns <= caller_span.end_ns;
            let is_call = !is_link && !is_detached && is_within;
            self.tree.contexts[caller].recursion.get_or_insert(Recursion { to: id, is_call });
            return id;
        }

        // A link beside the parent has no edge in a tree. Between siblings, it only gives their order.
        let (assembly, source) = (self.forest.assembly, self.forest.source(at));
        let other = source.map(|(from, _)| from).filter(|from| {
            let parent = assembly.parent(at);
            parent.is_some() && parent != Some(*from) && parent != assembly.parent(*from)
        });
        let wrappers = if self.tree.has_wrappers() { self.forest.wrappers(at) } else { Vec::new() };
        let number = self.tree.contexts[caller].visits;
        let context = &mut self.tree.contexts[id];
        context.follows = context.follows.or(other.map(|from| self.operations[from] as usize));
        context.add_caller(number);

        let arrivals = &mut context.arrivals;
        arrivals.count += 1;
        arrivals.hand_offs += u64::from(is_hand_off);
        arrivals.spawned += u64::from(is_spawned);
        if is_spawned && let Some(Value::Int(id)) = span.attribute(TASK) {
            let caller = Some((caller_span.trace_id, caller_span.span_id));
            arrivals.add_task(RecordedTask { id: *id, caller });
        }
        arrivals.detached += u64::from(is_detached);
        arrivals.batches += u64::from(is_link && span.links.len() > 1);
        arrivals.inferred += u64::from(!is_recorded);
        arrivals.nested += u64::from(relation == Relation::Nested);
        arrivals.indirect += u64::from(!wrappers.is_empty());
        arrivals.add_wrappers(wrappers.iter().map(|it| self.operations[*it] as usize));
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
        if is_hand_off && is_recorded {
            arrivals.after_response += u64::from(self.forest.is_after_response(callee));
        }
        if is_hand_off && !is_detached && relation == Relation::Parent {
            arrivals.answered += u64::from(self.forest.is_answer(caller_span, span));
        }
        if is_hand_off
            && let Some(ns) = attributes::transit_ns(assembly.traces(), caller_span, span)
        {
            arrivals.transits.record(ns);
        }
        id
    }

    /// Adds a leaf for each wait that a span records within itself. Returns their time, in nanoseconds.
    fn add_waits(&mut self, at: usize, caller: ContextId, direct_from: usize) -> u64 {
        let span = self.forest.span(at);

        // After a hand-off, a span records what it waited for before it started.
        let follows_earlier = || {
            self.forest
                .assembly
                .follows(at)
                .iter()
                .any(|link| self.forest.span(link.from).start_ns < span.start_ns)
        };
        if attributes::waits(span).next().is_none() || follows_earlier() {
            return 0;
        }

        // The root of a Raft read has the waits that follow its calls. Its quorum wait is any wait for a read index.
        let is_read = StageRole::of(&span.name) == Some(StageRole::Request);
        let has_leader_lease = span.text(Key::Mode.as_str()) == Some("replica_lease");

        for (position, (name, wait_ns)) in (1..).zip(attributes::waits(span)) {
            let name = if name == "quorum" && has_leader_lease { "leader_lease" } else { name };
            let order_ns =
                if is_read { span.end_ns.saturating_add(position) } else { span.start_ns };
            let operation =
                self.tree.operations.of_wait(self.tree.contexts[caller].operation, name);
            let id = self.tree.callee(ContextCall::new(Some(caller), operation), false);
            if id > caller {
                let time_ns = span.start_ns..span.start_ns.saturating_add(wait_ns);
                self.count(id, Some(time_ns), direct_from);
                self.tree.contexts[id].figures.self_times.record(wait_ns);
                self.tree.runs.add(&self.tree.contexts, id, order_ns);
            }
        }

        attributes::waits(span).fold(0, |sum, (_, wait_ns)| wait_ns.saturating_add(sum))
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

        let id = self.tree.callee(ContextCall::new(Some(caller), operation), false);
        if id <= caller {
            return;
        }
        self.count(id, None, direct_from);
        self.tree.runs.add(&self.tree.contexts, id, event.time_ns);

        let number = self.tree.contexts[caller].visits;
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
