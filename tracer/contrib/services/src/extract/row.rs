//! A request as a self-contained row: its calls, each with one component time, and their labels.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use raftlens_analysis::internal::attribution::{PathBreakdown, QueueWait, late_start_ns};
use raftlens_analysis::internal::prepare::{NONE, ResourceIds};
use raftlens_analysis::internal::stats::periods::overlap;
use raftlens_analysis::{ComponentPart, Pattern};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Gap, SpanSet, SpanView};
use raftlens_model::{SpanKind, TraceId};

use super::busy_time::SelfTime;
use super::delayed_ack::{DELAY_NS, is_delayed};
use super::statements::is_sql;
use crate::tuning::SERVICE_TUNING;

/// A span that is on its thread for less than this percentage of its time mostly waits.
const IDLE_PERCENT: u8 = 50;

/// A span, or the queue wait before a consumer span.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) operation: u32,
    /// The id of what it calls or works on, in the report on one request; otherwise [`NONE`].
    pub(crate) target: u32,
    pub(crate) part: ComponentPart,
    pub(crate) kind: SpanKind,
    pub(crate) has_failed: bool,
    /// Whether a descendant failed, and no later attempt of that call succeeded.
    has_failed_below: bool,
    /// Whether its self time was busy or idle, if it is recorded and a notable part of the request.
    pub(crate) self_time: Option<SelfTime>,
    /// Indices into [`Row::calls`]; [`NONE`] where there is none.
    pub(crate) parent: u32,
    pub(crate) children: Range<u32>,
    /// The server span of a transit time, or the consumer span of a queue wait.
    pub(crate) callee: u32,
    /// Whether an inferred wait put it on the critical path.
    pub(crate) is_awaited: bool,
    /// Whether it or a descendant waits for another process.
    pub(crate) leaves_process: bool,
    /// An index into [`Row::processes`].
    pub(crate) process: u32,
    /// A range of [`Row::ids`].
    pub(super) attributes: Range<u32>,
    pub(crate) start_ns: u64,
    pub(crate) duration_ns: u64,
    /// The component's time: the duration without that of the children.
    pub(crate) self_ns: u64,
    /// The part of it on the critical path.
    pub(crate) path_ns: u64,
    /// For a queue wait, the part of `path_ns` in which the request did not wait for the message.
    pub(crate) off_path_ns: u64,
    /// Critical-path time including all descendants.
    pub(crate) subtree_ns: u64,
    /// The number of like calls that its row left out, and their critical-path time in nanoseconds.
    pub(crate) omitted: u32,
    pub(crate) omitted_ns: u64,
}

impl Call {
    /// Whether it is a span, and not the queue wait before one.
    pub(crate) fn is_span(&self) -> bool {
        self.part != ComponentPart::Queue
    }

    /// Whether it failed although all its descendants succeeded, at least in a later attempt.
    pub(crate) fn is_failure_origin(&self) -> bool {
        self.has_failed && !self.has_failed_below
    }

    /// Returns the number of calls that it stands for.
    pub(crate) fn count(&self) -> u64 {
        1 + u64::from(self.omitted)
    }

    pub(crate) fn end_ns(&self) -> u64 {
        self.start_ns.saturating_add(self.duration_ns)
    }
}

/// Critical-path time that a detector has recognised as a pattern.
#[derive(Clone, Debug)]
pub(crate) struct Label {
    pub(crate) pattern: Pattern,
    /// The labelled call: the last of repeated calls, or the parent of sequential ones.
    pub(crate) call: u32,
    pub(crate) ns: u64,
    /// The number of calls or retries.
    pub(crate) count: u64,
    /// The median duration of the peers, or the server's duration for a transit time.
    pub(crate) peers_ns: u64,
    pub(crate) detail: Detail,
}

impl Label {
    pub(crate) fn new(pattern: Pattern, call: usize, ns: u64) -> Label {
        Label { pattern, call: call as u32, ns, count: 1, peers_ns: 0, detail: Detail::None }
    }
}

/// The pauses of a request between spans of two operations.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pauses {
    /// The operation that had ended, and the one that had not started.
    pub(crate) between: [u32; 2],
    pub(crate) ns: u64,
    pub(crate) longest_ns: u64,
    pub(crate) count: u64,
    /// The indices in the request of the spans around the longest pause.
    pub(crate) around_longest: [usize; 2],
}

/// A detector's additional data on a call.
#[derive(Clone, Debug)]
pub(crate) enum Detail {
    None,
    /// The log events around a gap.
    Gap(Box<Gap>),
    /// The stalled process, and the index of the pause.
    Stall(Arc<Stall>, usize),
    /// The trace and the operation that held a lock.
    Lock(TraceId, u32),
    /// A concurrency limit, a trace that held a slot, and the root operation that held most.
    Limit(Arc<Limit>, TraceId, u32),
}

/// A limit on the number of calls that are served at once.
#[derive(Clone, Debug, Default)]
pub(crate) struct Limit {
    pub(crate) slots: usize,
    /// The median time for which a call holds a slot, in nanoseconds.
    pub(crate) work_ns: u64,
    /// If the wait comes before the span: the fraction of the calls that were due at the limit and
    /// started with the end of another, and the tolerance for that in nanoseconds.
    pub(crate) handoffs: Option<(f64, u64)>,
    /// Whether the calls of one parent would be parallel without it.
    pub(crate) is_fan_out: bool,
    /// Whether calls mostly wait for those of their own request, whatever the load.
    pub(crate) is_self_inflicted: bool,
    /// The calls that it limits, such as `requests to cart`; empty if they are of one operation.
    pub(crate) shared_by: String,
}

/// The pauses of one process.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stall {
    /// The service, or the name of a backend.
    pub(crate) name: String,
    /// The kind of a backend, such as `redis`; `None` for a process.
    pub(crate) system: Option<String>,
    /// The number of pauses and their total length in nanoseconds.
    pub(crate) count: usize,
    pub(crate) total_ns: u64,
    /// The pauses in order, up to a bound on memory.
    pub(crate) pauses: Vec<Range<u64>>,
    /// Whether they were found by the requests that start together after them.
    pub(crate) has_backlogs: bool,
}

/// One request.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) trace_id: TraceId,
    /// The operation of the request, by which requests are stratified: see [`PathBreakdown::operation`].
    pub(crate) root: u32,
    pub(crate) start_ns: u64,
    /// The critical path's length, plus queue waits of consumers that start after it.
    pub(crate) duration_ns: u64,
    /// The part of the duration that is such a queue wait, in nanoseconds.
    pub(super) late_ns: u64,
    /// The part of the duration that is delayed ACKs, which no component has.
    pub(crate) delayed_ack_ns: u64,
    pub(crate) has_failed: bool,
    /// Whether the flight recorder kept it regardless of its latency.
    pub(crate) is_random_sample: bool,
    /// Whether the flight recorder kept it for exceeding a latency threshold.
    pub(crate) is_kept_as_slow: bool,
    /// Whether it is an outgoing call whose parent is missing, and so only a part of some request.
    pub(crate) is_fragment: bool,
    /// Whether it is the first request of its operation in its process.
    pub(crate) is_first: bool,
    /// The number of requests that this row stands for.
    pub(crate) weight: f64,
    /// In the order of [`PathBreakdown::spans`], followed by queue waits.
    pub(crate) calls: Vec<Call>,
    pub(crate) labels: Vec<Label>,
    /// Pauses other than queue waits, which are calls.
    pub(crate) pauses: Vec<Pauses>,
    /// The fingerprint and the range of `ids` of each process.
    pub(crate) processes: Vec<(u64, Range<u32>)>,
    /// Attribute ids.
    pub(super) ids: Vec<u32>,
}

impl Row {
    /// Extracts a request whose operations have ids.
    pub(crate) fn new<S: SpanSet>(
        assembly: &Assembly<'_, S>,
        request: &PathBreakdown,
        resources: &ResourceIds,
    ) -> Row {
        let spans = assembly.traces();
        let root = spans.view(request.path.root);
        let sampling = root.and_then(SpanView::sampling);
        let late_ns = late_start_ns(assembly, request);
        let mut row = Row {
            trace_id: root.map(SpanView::trace_id).unwrap_or_default(),
            root: request.operation(),
            start_ns: root.map_or(0, SpanView::start_ns),
            duration_ns: request.duration_ns.saturating_add(late_ns),
            late_ns,
            delayed_ack_ns: 0,
            has_failed: root.is_some_and(SpanView::has_failed),
            is_random_sample: sampling.is_some_and(|sampling| sampling.is_baseline),
            is_kept_as_slow: sampling.is_some_and(|sampling| sampling.is_slow),
            is_fragment: root.is_some_and(|root| {
                root.kind() == SpanKind::Client && root.parent_span_id().is_some()
            }),
            is_first: false,
            weight: 1.0,
            calls: Vec::with_capacity(request.spans.len()),
            labels: Vec::new(),
            pauses: pauses(request),
            processes: Vec::new(),
            ids: Vec::new(),
        };
        for (at, node) in request.spans.iter().enumerate() {
            let Some(span) = spans.view(node.span) else { return row };
            let callee = request.callee(spans, at);
            let call = Call {
                operation: node.operation,
                target: NONE,
                part: if callee.is_some() {
                    ComponentPart::Transit
                } else {
                    ComponentPart::SelfTime
                },
                kind: span.kind(),
                has_failed: span.has_failed(),
                has_failed_below: false,
                is_awaited: false,
                leaves_process: callee.is_some() || waits_for_peer(span),
                self_time: (callee.is_none() && node.own_ns >= row.least_label_ns())
                    .then(|| SelfTime::new(assembly, node.span, node.own_ns))
                    .flatten(),
                parent: node.parent,
                children: node.first_child..node.first_child + node.child_count,
                callee: callee.map_or(NONE, |callee| callee as u32),
                process: row.process(span.resource(), resources),
                attributes: row.push_ids(span.attribute_ids()),
                start_ns: span.start_ns(),
                duration_ns: span.duration_ns(),
                self_ns: assembly.self_ns(node.span),
                path_ns: node.own_ns,
                off_path_ns: 0,
                subtree_ns: node.path_ns,
                omitted: 0,
                omitted_ns: 0,
            };
            row.calls.push(call);
            if node.own_ns >= row.least_label_ns()
                && let Some(gap) = span.longest_gap()
                // Two like events, such as a profiler's allocations, do not say what lay between them.
                && gap.before != gap.after
                // After the last event, only its text could suggest a wait.
                && (!gap.after.is_empty() || gap.holder().is_some())
                // Events at the very ends of a span say less than the child spans between them.
                && (node.child_count == 0
                    || (gap.duration_ns() as f64)
                        < span.duration_ns() as f64 * (1.0 - SERVICE_TUNING.min_share)
                    || gap.holder().is_some())
            {
                let ns = request.own_ns_in(node.span, gap.from_ns..gap.to_ns);
                let label = Label::new(Pattern::BetweenMessages, at, ns);
                row.labels.push(Label { detail: Detail::Gap(Box::new(gap)), ..label });
            }
        }
        // A parent that was inferred from the times is no call from one process to another.
        for (at, node) in request.spans.iter().enumerate() {
            let process = row.calls[at].process;
            let is_remote = row.call(node.parent).is_some_and(|parent| parent.process != process);
            row.calls[at].leaves_process |= is_remote && !assembly.has_inferred_parent(node.span);
        }
        row.add_up();

        for wait in &request.waits {
            if let Some((waiter, work)) = request.place(wait.waiter).zip(request.place(wait.work)) {
                row.add_inferred_wait(waiter, work, &wait.time_ns);
            }
        }
        let mut waited_ns: BTreeMap<usize, u64> = BTreeMap::new();
        for pause in &request.pauses {
            *waited_ns.entry(pause.before).or_default() += pause.ns;
        }
        for QueueWait { consumer, time_ns, .. } in request.queue_waits.iter().cloned() {
            let busy_ns = other_work_ns(request, consumer, &time_ns);
            let waited_ns = waited_ns.get(&consumer).copied().unwrap_or(0);
            row.add_queue_wait(consumer, time_ns, busy_ns, waited_ns);
        }
        row
    }

    /// Returns the time until the response, in nanoseconds.
    pub(crate) fn latency_ns(&self) -> u64 {
        self.duration_ns - self.late_ns
    }

    /// Returns the part of a queue wait that lies after the response, in nanoseconds; zero for a span.
    pub(crate) fn after_response_ns(&self, call: &Call) -> u64 {
        if call.part != ComponentPart::Queue {
            return 0;
        }
        let response_ns = self.start_ns.saturating_add(self.latency_ns());
        call.end_ns().saturating_sub(call.start_ns.max(response_ns))
    }

    /// Returns the duration without delayed ACKs, in nanoseconds.
    pub(crate) fn net_ns(&self) -> u64 {
        self.duration_ns.saturating_sub(self.delayed_ack_ns)
    }

    /// Returns the least time that a wait must take to be labelled, in nanoseconds.
    pub(crate) fn least_label_ns(&self) -> u64 {
        ((self.duration_ns as f64 * SERVICE_TUNING.label_share) as u64).max(1)
    }

    pub(crate) fn call(&self, at: u32) -> Option<&Call> {
        self.calls.get(at as usize)
    }

    pub(crate) fn children(&self, call: &Call) -> &[Call] {
        self.calls.get(call.children.start as usize..call.children.end as usize).unwrap_or_default()
    }

    /// Returns the attribute ids of a call's span.
    pub(crate) fn span_ids(&self, call: &Call) -> &[u32] {
        self.ids_in(&call.attributes)
    }

    /// Returns the attribute ids of a call's resource.
    pub(crate) fn process_ids(&self, call: &Call) -> &[u32] {
        self.processes.get(call.process as usize).map_or(&[], |(_, ids)| self.ids_in(ids))
    }

    /// Returns the fingerprint of a call's resource.
    pub(crate) fn process_of(&self, call: &Call) -> u64 {
        self.processes.get(call.process as usize).map_or(0, |(fingerprint, _)| *fingerprint)
    }

    /// Whether the failure of a call failed the request. It was handled if the request succeeded, or
    /// if a later attempt of the same call did.
    pub(crate) fn is_fatal(&self, at: u32) -> bool {
        let Some(call) = self.call(at).filter(|call| call.has_failed && self.has_failed) else {
            return false;
        };
        let siblings = self.call(call.parent).map_or(&[][..], |parent| self.children(parent));
        let is_recovered = || {
            let mut later = siblings.iter().rev().take_while(|next| next.start_ns >= call.end_ns());
            later.any(|next| next.operation == call.operation && !next.has_failed)
        };
        !is_recovered()
    }

    /// Returns the indices of a call and its descendants.
    pub(crate) fn subtree(&self, top: u32) -> Vec<u32> {
        let mut all = vec![top];
        let mut next = 0;
        while let Some(call) = all.get(next).and_then(|at| self.call(*at)) {
            all.extend(call.children.clone());
            next += 1;
        }
        all
    }

    fn ids_in(&self, range: &Range<u32>) -> &[u32] {
        self.ids.get(range.start as usize..range.end as usize).unwrap_or_default()
    }

    pub(super) fn push_ids(&mut self, ids: &[u32]) -> Range<u32> {
        let first = self.ids.len() as u32;
        self.ids.extend_from_slice(ids);
        first..self.ids.len() as u32
    }

    fn process(&mut self, resource: u32, resources: &ResourceIds) -> u32 {
        /// Processes are only looked up among the latest, which bounds the work for huge requests.
        const RECENT: usize = 64;
        let known = resources.get(resource as usize);
        let fingerprint = known.map_or(u64::from(resource), |(_, fingerprint)| *fingerprint);
        let mut recent = self.processes.iter().enumerate().rev().take(RECENT);
        if let Some((at, _)) = recent.find(|(_, process)| process.0 == fingerprint) {
            return at as u32;
        }
        let ids = self.push_ids(known.map_or(&[], |(ids, _)| ids));
        self.processes.push((fingerprint, ids));
        self.processes.len() as u32 - 1
    }

    /// Sets the self time of each call, and tells it of the failures and the remote calls below it.
    fn add_up(&mut self) {
        // The latest start of a successful call, by parent and operation.
        let mut successes: BTreeMap<(u32, u32), u64> = BTreeMap::new();
        let has_failures = self.calls.iter().any(|call| call.has_failed);

        // Children come after their parent, in order of their start.
        for at in (0..self.calls.len()).rev() {
            self.set_self_time(at);
            let call = &self.calls[at];
            let key = (call.parent, call.operation);
            if has_failures && !call.has_failed {
                successes.entry(key).or_insert(call.start_ns);
            }

            let is_recovered = successes.get(&key).is_some_and(|ns| *ns >= call.end_ns())
                && (call.has_failed || call.duration_ns > 0);
            let has_failure = (call.has_failed || call.has_failed_below) && !is_recovered;
            let leaves_process = call.leaves_process;
            if let Some(parent) = self.calls.get_mut(key.0 as usize) {
                parent.has_failed_below |= has_failure;
                parent.leaves_process |= leaves_process;
            }
        }
    }

    fn set_self_time(&mut self, at: usize) {
        let call = &self.calls[at];
        let covered_ns = match (self.call(call.callee), self.children(call)) {
            // A difference of durations is immune to clock skew.
            (Some(server), [_]) => {
                // Work that outlives the server span may be what the caller waited for.
                let below_ns =
                    server.subtree_ns.min(call.duration_ns - call.path_ns.min(call.duration_ns));
                server.duration_ns.max(below_ns)
            }
            _ => call.duration_ns - call.self_ns,
        };
        let has_delayed_ack = call.kind == SpanKind::Client
            && call.path_ns >= DELAY_NS
            && (self.call(call.callee))
                .is_some_and(|server| is_delayed(call.end_ns().saturating_sub(server.end_ns())));
        let ack_ns = if has_delayed_ack { DELAY_NS } else { 0 };
        let call = &mut self.calls[at];
        call.self_ns = call.duration_ns.saturating_sub(covered_ns).saturating_sub(ack_ns);
        call.path_ns -= ack_ns;
        if has_delayed_ack {
            self.delayed_ack_ns += ack_ns;
            self.labels.push(Label::new(Pattern::DelayedAcknowledgement, at, ack_ns));
        }
    }

    /// Takes the time in which one call waited for another from its self time.
    fn add_inferred_wait(&mut self, waiter: usize, work: usize, time_ns: &Range<u64>) {
        let has_failed = self.calls[work].has_failed;
        let call = &mut self.calls[waiter];
        call.has_failed_below |= has_failed;
        call.self_ns =
            call.self_ns.saturating_sub(overlap(time_ns, &(call.start_ns..call.end_ns())));

        for at in self.subtree(work as u32) {
            self.calls[at as usize].is_awaited = true;
        }
    }

    /// Adds a call for the wait before a consumer, and takes it from the self time of its caller.
    /// For `busy_ns` of it, the request waited for other work, and for `waited_ns` for this message.
    fn add_queue_wait(&mut self, consumer: usize, wait: Range<u64>, busy_ns: u64, waited_ns: u64) {
        let ns = wait.end - wait.start;
        let call = self.calls[consumer].clone();
        let caller = self.call(call.parent).map_or(NONE, |producer| producer.parent);
        if let Some(caller) = self.calls.get_mut(caller as usize) {
            let overlap_ns = caller.end_ns().min(wait.end).saturating_sub(wait.start);
            let has_waited = caller.end_ns() >= call.end_ns();
            let overlap_ns = if has_waited { overlap_ns.saturating_sub(busy_ns) } else { 0 };
            caller.self_ns = caller.self_ns.saturating_sub(overlap_ns);
        }
        self.calls.push(Call {
            part: ComponentPart::Queue,
            has_failed: false,
            children: 0..0,
            callee: consumer as u32,
            start_ns: wait.start,
            duration_ns: ns,
            self_ns: ns,
            path_ns: ns - busy_ns,
            off_path_ns: (ns - busy_ns).saturating_sub(waited_ns),
            subtree_ns: ns - busy_ns,
            ..call
        });
    }
}

/// Whether a span is one side of a remote call. `tracing` has no span kinds, but there such a span is idle.
fn waits_for_peer<'a>(span: impl SpanView<'a>) -> bool {
    !matches!(span.kind(), SpanKind::Internal | SpanKind::Unspecified)
        || span.has_peer()
        || span.busy_percent().is_some_and(|percent| percent < IDLE_PERCENT)
        || is_sql(span.name())
}

/// Adds up the pauses of a request by the operations on either side.
fn pauses(request: &PathBreakdown) -> Vec<Pauses> {
    if request.pauses.is_empty() {
        return Vec::new();
    }
    let queued: BTreeSet<usize> = request.queue_waits.iter().map(|wait| wait.consumer).collect();

    let mut sums: BTreeMap<[u32; 2], Pauses> = BTreeMap::new();
    for pause in request.pauses.iter().filter(|pause| !queued.contains(&pause.before)) {
        let around_longest = [pause.after, pause.before];
        let between = around_longest.map(|at| request.spans[at].operation);
        let empty = Pauses { between, ns: 0, longest_ns: 0, count: 0, around_longest };
        let sum = sums.entry(between).or_insert(empty);
        sum.ns += pause.ns;
        sum.count += 1;
        if pause.ns > sum.longest_ns {
            (sum.longest_ns, sum.around_longest) = (pause.ns, around_longest);
        }
    }
    sums.into_values().collect()
}

/// Returns the part of a consumer's queue wait in which the critical path of async work goes through
/// other spans, in nanoseconds. That time is counted there.
fn other_work_ns(request: &PathBreakdown, consumer: usize, wait: &Range<u64>) -> u64 {
    /// Bounds the cost for a request with many consumers and a long path.
    const MAX_STEPS: usize = 1_024;

    // Without a pause, the path ends with the response, and a message waits beside it.
    if request.pauses.is_empty() {
        return 0;
    }

    let (own, path) = (request.spans[consumer].span, &request.path);
    let later = &path.steps[path.steps.partition_point(|step| step.to_ns <= wait.start)..];
    let during = later.iter().take(MAX_STEPS).take_while(|step| step.from_ns < wait.end);
    let others = during.filter(|step| step.span != own);
    others.map(|step| step.to_ns.min(wait.end).saturating_sub(step.from_ns.max(wait.start))).sum()
}
