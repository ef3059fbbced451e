//! Processes that stand still: no span of theirs begins or ends for a while although several requests are
//! in them, and then all go on. So it looks when garbage is collected, when one request keeps an event
//! loop to itself, or when no processor is free; the trace of one request cannot tell it. The same of
//! systems that record no spans, such as databases: they answer nobody for a while, and then all who wait.

use std::collections::{BTreeMap, HashSet};

use foldhash::fast::RandomState;

use crate::explain::critical_path::{CriticalPath, Doing};
use raftlens_model::assemble::Assembly;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::{SpanSet, SpanView};
use raftlens_model::{ArcStr, SpanKind, TraceId};

use super::attributes::AttributeIds;
use super::called_systems::CalledSystem;
use super::request::Request;

/// Beginnings and ends of spans that are remembered, and stretches in which one ran by itself: a long input
/// is looked through period by period.
const MOMENTS_MAX: usize = 1 << 19;
const HELD_MAX: usize = 1 << 17;
/// Of more processes, those are forgotten that have not stood still.
const PROCESSES_MAX: usize = 10_000;
/// Shorter stretches are usual in any process.
const LEAST_NS: u64 = 10_000_000;
/// Requests go on within this part of the standstill once it is over, and within as much at least.
const RESUMED_PARTS: u64 = 4;
const RESUMED_NS: u64 = 5_000_000;
/// So many of the requests in the process must go on then: what waits for something else does not.
const RESUMED_MIN: f64 = 0.75;
/// A process that stood still less often may have done so by chance.
const TIMES_MIN: usize = 2;
/// So many more requests than one in each must have been held.
const HELD_MIN: usize = 4;
/// An operation that was open in this part of the standstills may be why.
const OPEN_MIN: f64 = 0.7;
/// If at least one in so many of its requests was.
const OPEN_PARTS: u64 = 3;

/// A stretch in which a span ran and waited for nothing that was recorded.
#[derive(Clone, Copy, Debug)]
struct Held {
    from_ns: u64,
    to_ns: u64,
    operation: u32,
    trace_id: TraceId,
}

/// What one process did, or a system that was called.
#[derive(Debug, Default)]
struct Process {
    service: ArcStr,
    /// When spans began or ended; of a system that was called, when it answered.
    moments: Vec<u64>,
    held: Vec<Held>,
    /// Of the periods before these: its standstills,
    found: Standstill,
    /// by operation how many requests they held and in how many it was open,
    held_in: BTreeMap<u32, usize>,
    open: BTreeMap<u32, usize>,
    /// and how long requests waited in silences that were none.
    others_ns: u64,
}

/// What is known of all processes.
#[derive(Debug, Default)]
pub(crate) struct Timeline {
    processes: BTreeMap<u64, Process>,
    called: BTreeMap<CalledSystem, Process>,
    moments: usize,
    held: usize,
    /// How many traces all standstills name.
    named: usize,
}

/// A process that stood still.
#[derive(Clone, Debug, Default)]
pub(crate) struct Standstill {
    pub(crate) service: ArcStr,
    /// Whether it records no spans: only its callers tell of it.
    pub(crate) is_called: bool,
    pub(crate) times: usize,
    /// How long it stood still together, and how long requests were held by that.
    pub(crate) ns: u64,
    pub(crate) held_ns: u64,
    /// How many requests were held, and which: of a long input the first ones.
    pub(crate) held: usize,
    pub(crate) traces: Vec<TraceId>,
    /// An operation that was open nearly each time, in how many of them.
    pub(crate) open: Option<(u32, usize)>,
    /// The operations in which requests were held, with how many; the most first.
    pub(crate) held_in: Vec<(u32, usize)>,
}

impl Timeline {
    /// Takes down what the processes did in a request; `process` gives the number of a resource.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        (request, path): (&Request, &CriticalPath),
        process: impl Fn(u32) -> u64,
        attributes: &AttributeIds,
    ) {
        let spans = assembly.traces();
        for (at, below) in request.spans.iter().enumerate() {
            let Some(span) = spans.view(below.span) else { continue };
            let is_unseen = || request.called(at).next().is_none();
            if span.kind() == SpanKind::Client && is_unseen() {
                self.add_call(span, below.operation, attributes);
            }
            let of_process = self.processes.entry(process(span.resource())).or_default();
            if of_process.moments.is_empty() {
                let resource = spans.resources().get(span.resource() as usize);
                let service = resource.and_then(|it| it.service_name());
                of_process.service = service.unwrap_or("a process").into();
            }
            of_process.moments.extend([span.start_ns(), span.end_ns()]);
            self.moments += 2;
        }
        for step in &path.steps {
            if step.duration_ns() < LEAST_NS || step.doing != Doing::Running {
                continue;
            }
            let (Some(span), Some(at)) = (spans.view(step.span), request.place(step.span)) else {
                continue;
            };
            // A client waits for whom it called, unless that has answered.
            let has_answer = || {
                let called = request.called(at).filter_map(|(_, it)| spans.view(it.span));
                let mut servers = called.filter(|it| it.kind() == SpanKind::Server);
                servers.any(|it| it.end_ns() <= step.from_ns)
            };
            if span.kind() == SpanKind::Client && !has_answer() {
                continue;
            }
            let operation = request.spans.get(at).map_or(0, |it| it.operation);
            let held = Held {
                from_ns: step.from_ns,
                to_ns: step.to_ns,
                operation,
                trace_id: span.trace_id(),
            };
            if let Some(of_process) = self.processes.get_mut(&process(span.resource())) {
                of_process.held.push(held);
                self.held += 1;
            }
        }
    }

    /// Takes down a call of a system that records no spans.
    fn add_call<'a>(&mut self, call: impl SpanView<'a>, operation: u32, all: &AttributeIds) {
        let Some(system) = CalledSystem::of(call.attribute_ids(), all) else { return };
        let called = self.called.entry(system).or_default();
        if called.moments.is_empty() {
            called.service = system.name(all).into();
        }
        called.moments.push(call.end_ns());
        self.moments += 1;
        if call.duration_ns() >= LEAST_NS {
            let (from_ns, to_ns) = (call.start_ns(), call.end_ns());
            called.held.push(Held { from_ns, to_ns, operation, trace_id: call.trace_id() });
            self.held += 1;
        }
    }

    /// Whether no more may be remembered.
    pub(crate) fn is_full(&self) -> bool {
        self.moments >= MOMENTS_MAX || self.held >= HELD_MAX
    }

    /// Counts the standstills of `least_ns` or longer in what is remembered, and forgets that.
    pub(crate) fn end_period(&mut self, least_ns: u64) {
        for process in self.processes.values_mut().chain(self.called.values_mut()) {
            let before = process.found.traces.len();
            process.end_period(least_ns.max(LEAST_NS));
            if self.named >= HELD_MAX {
                process.found.traces.truncate(before.max(HELD_MIN));
            }
            self.named += process.found.traces.len() - before;
        }
        if self.processes.len() + self.called.len() > PROCESSES_MAX {
            self.processes.retain(|_, it| it.found.times >= TIMES_MIN);
            self.called.retain(|_, it| it.found.times >= TIMES_MIN);
        }
        (self.moments, self.held) = (0, 0);
    }

    /// The processes that stood still several times in the periods that have ended, those that held requests
    /// up longest first; `requests_of` says how many requests call an operation.
    pub(crate) fn standstills(&self, requests_of: impl Fn(u32) -> u64) -> Vec<Standstill> {
        let found = self.processes.values().filter_map(|it| it.standstill(&requests_of));
        let mut found: Vec<Standstill> = found.collect();
        // Who stands still gets no answers either.
        if found.is_empty() {
            let called = self.called.values().filter_map(|it| it.standstill(&requests_of));
            found.extend(called.map(|it| Standstill { is_called: true, ..it }));
        }
        found.order_by_key(|it| std::cmp::Reverse(it.held_ns));
        found
    }
}

impl Process {
    fn end_period(&mut self, least_ns: u64) {
        self.count_standstills(least_ns);
        // The next period is likely to need as much room, and all of it stays bounded.
        self.moments.shrink_to_fit();
        self.held.shrink_to_fit();
        self.moments.clear();
        self.held.clear();
    }

    fn count_standstills(&mut self, least_ns: u64) {
        let Process { moments, held, found, held_in, open, others_ns, .. } = self;
        if held.is_empty() {
            return;
        }
        let mut starts_ns: Vec<u64> = held.iter().map(|it| it.from_ns).collect();
        starts_ns.sort_unstable();
        moments.sort_unstable();
        held.sort_unstable_by_key(|it| it.to_ns);
        for gap in moments.windows(2) {
            let [from_ns, to_ns] = [gap[0], gap[1]];
            let length_ns = to_ns - from_ns;
            if length_ns < least_ns {
                continue;
            }
            let middle_ns = from_ns + length_ns / 2;
            // A span ends a little after the moment at which it could.
            let first = held.partition_point(|it| it.to_ns.saturating_add(1_000) < to_ns);
            let resumed_ns = to_ns.saturating_add((length_ns / RESUMED_PARTS).max(RESUMED_NS));
            let ends_soon = held[first..].iter().take_while(|it| it.to_ns <= resumed_ns);
            let resumed: Vec<&Held> = ends_soon.filter(|it| it.from_ns <= middle_ns).collect();
            // Those that span the second half of the gap are counted by binary search: a scan would take
            // quadratic time as soon as one of them is long.
            let ended_late = held[..first].iter().rev().take_while(|it| it.to_ns > middle_ns);
            let ended = first - ended_late.filter(|it| it.from_ns > middle_ns).count();
            let waiting = starts_ns.partition_point(|start_ns| *start_ns <= middle_ns) - ended;
            let traces: HashSet<TraceId, RandomState> =
                resumed.iter().map(|it| it.trace_id).collect();
            let all = waiting.max(1) as f64;
            if traces.len() < 2 || (resumed.len() as f64) < all * RESUMED_MIN {
                let waiting = waiting as u64;
                let waited_ns = if waiting > 1 { waiting.saturating_mul(length_ns) } else { 0 };
                *others_ns = others_ns.saturating_add(waited_ns);
                continue;
            }
            found.times += 1;
            found.ns += length_ns;
            let mut operations: Vec<u32> = resumed.iter().map(|it| it.operation).collect();
            operations.sort_unstable();
            operations.dedup();
            operations.into_iter().for_each(|it| *open.entry(it).or_default() += 1);
            for held in resumed {
                let held_ns = held.to_ns.min(to_ns).saturating_sub(held.from_ns.max(from_ns));
                found.held_ns = found.held_ns.saturating_add(held_ns);
                found.held += 1;
                found.traces.push(held.trace_id);
                *held_in.entry(held.operation).or_default() += 1;
            }
        }
    }

    fn standstill(&self, requests_of: &impl Fn(u32) -> u64) -> Option<Standstill> {
        let mut found = Standstill { service: self.service.clone(), ..self.found.clone() };
        let is_clear = found.times >= TIMES_MIN
            && found.held_ns > self.others_ns
            && found.held >= found.times + HELD_MIN;
        // What many requests do is open whenever something happens.
        let is_why = |(operation, times): &(u32, usize)| {
            *times as f64 >= found.times as f64 * OPEN_MIN
                && requests_of(*operation) <= OPEN_PARTS * *times as u64
        };
        found.open =
            self.open.clone().into_iter().filter(is_why).max_by_key(|(id, times)| (*times, *id));
        found.held_in = self.held_in.clone().into_iter().collect();
        found.held_in.order_by_key(|(id, count)| (std::cmp::Reverse(*count), *id));
        is_clear.then_some(found)
    }
}
