//! Detects concurrency limits: a mutex, a worker pool, a connection pool, a single-threaded server.
//!
//! No single trace shows one, but across requests they all look alike: at most `k` calls are served
//! at once, and the next one starts just when another ends. Each operation of each process is
//! tested, and so are all of its server spans and all of its calls to one backend, which may share
//! a pool. There are two tests, by where the span starts:
//!
//! | file | the span starts | evidence |
//! |---|---|---|
//! | `handoffs.rs` | after the wait | a ceiling on the calls in flight; starts coincide with ends |
//! | `first_come.rs` | before the wait | durations follow the wait that a FIFO queue predicts |
//!
//! Both need every call of a period, so they run on the stream and not on the sample.

mod first_come;
mod handoffs;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use foldhash::fast::RandomState;
use raftlens_analysis::Pattern;
use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_analysis::internal::prepare::{
    AttributeIds, CalledSystem, NONE, ResourceIds, service_of,
};
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_formats::Threads;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::{SpanKind, TraceId};

use super::Detector;
use crate::detect::rounding::ends_before;
use crate::extract::row::{Detail, Label, Limit, Row};
use crate::tuning::SERVICE_TUNING;

/// Most calls in memory, and most waits. A longer input is searched period by period.
const CALLS_MAX: usize = 1 << 16;
const WAITS_MAX: usize = 1 << 17;

/// The largest limit that is sought inside spans.
const SLOTS_MAX: usize = 32;

/// One call of a resource that may be limited. Times are nanoseconds since the Unix epoch.
#[derive(Clone, Copy, Debug)]
struct Usage {
    /// Since when its parent had no other child running; its own start if there was one.
    idle_ns: u64,
    /// The same for the first of the consecutive calls of this operation that it is one of.
    batch_ns: u64,
    start_ns: u64,
    end_ns: u64,
    /// Its self time on the critical path, in nanoseconds.
    self_ns: u64,
    /// An index into [`Limits::requests`].
    request: u32,
    operation: u32,
    parent_operation: u32,
    /// Whether it started while another call of its batch was running.
    is_parallel: bool,
    /// Whether it has a server span as its child.
    is_answered: bool,
}

impl Usage {
    fn duration_ns(&self) -> u64 {
        self.end_ns - self.start_ns
    }
}

/// A request of the current period.
#[derive(Clone, Copy, Debug)]
struct Caller {
    trace_id: TraceId,
    root: u32,
    /// Whether it entered the sample, and so may need labels.
    is_sampled: bool,
}

/// A resource that several operations of a process may share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Shared {
    Threads,
    Connections(CalledSystem),
}

/// The calls of one operation in one process.
#[derive(Debug)]
struct Group {
    calls: Vec<Usage>,
    /// The resource that it may share with other operations, and the name of all calls that do.
    shared: Option<(Shared, String)>,
}

/// A limit, and for each call that waited: the call, its wait in nanoseconds, and its predecessor.
struct Queue {
    limit: Limit,
    waits: Vec<(Usage, u64, Usage)>,
}

impl Queue {
    fn total_ns(&self) -> f64 {
        self.waits.iter().map(|wait| wait.1 as f64).sum()
    }

    /// Whether the waits of a model add up to `least_ns` and are real: the calls take that much longer
    /// than `alone_ns`, in their own span and not in a child, and behind other requests.
    fn is_inside_spans(&self, alone_ns: f64, least_ns: f64) -> bool {
        let calls = || self.waits.iter().map(|wait| &wait.0);
        let explained_ns = self.total_ns() * TUNING.agreement;
        let behind_others = self.waits.iter().filter(|wait| wait.0.request != wait.2.request);
        self.total_ns() >= least_ns
            && calls().map(|call| call.duration_ns() as f64 - alone_ns).sum::<f64>() >= explained_ns
            && calls().map(|call| call.self_ns as f64).sum::<f64>() >= explained_ns
            && behind_others.count() * 2 >= self.waits.len()
    }

    /// Whether most of the waiting is behind a few very long calls, as in a stall or a lock wait.
    /// `started` has all calls in order of their start.
    fn is_behind_pauses(&self, started: &[Usage]) -> bool {
        let waits: HashMap<(u32, u64), u64, RandomState> =
            self.waits.iter().map(|(call, ns, _)| ((call.request, call.start_ns), *ns)).collect();
        let mut ends_ns: Vec<u64> = started.iter().map(|call| call.end_ns).collect();
        ends_ns.sort_unstable();
        let (mut all_ns, mut paused_ns) = (0.0, 0.0);
        for call in started {
            let wait_ns = waits.get(&(call.request, call.start_ns)).copied().unwrap_or(0);
            let work_ns = call.duration_ns().saturating_sub(wait_ns);
            let arrived = started.partition_point(|next| next.start_ns < call.end_ns);
            let ended = ends_ns.partition_point(|end_ns| *end_ns < call.end_ns);
            let ns = arrived.saturating_sub(ended + self.limit.slots) as f64 * work_ns as f64;
            all_ns += ns;
            if work_ns / SERVICE_TUNING.first_call_ratio > self.limit.work_ns {
                paused_ns += ns;
            }
        }
        paused_ns > all_ns * SERVICE_TUNING.max_paused_share
    }
}

/// The wait of one call.
#[derive(Debug)]
struct LimitWait {
    ns: u64,
    limit: Arc<Limit>,
    /// The trace of the call that it succeeded, and the root operation that used the resource most.
    holder: (TraceId, u32),
}

/// The detector of concurrency limits.
#[derive(Debug, Default)]
pub(crate) struct Limits {
    /// By process fingerprint, operation, and whether the spans are server spans.
    groups: HashMap<(u64, u32, bool), Group, RandomState>,
    requests: Vec<Caller>,
    /// The number of the period's calls, and the total duration of its requests in nanoseconds.
    calls: usize,
    total_ns: f64,
    /// By the trace, start and operation of the call.
    waits: HashMap<(TraceId, u64, u32), LimitWait, RandomState>,
    /// Operations whose calls would be parallel without a limit.
    fan_outs: HashSet<u32, RandomState>,
}

impl Limits {
    /// Records the calls of a request.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        spans: &S,
        (request, is_sampled): (&PathBreakdown, bool),
        (resources, attributes): (&ResourceIds, &AttributeIds),
    ) {
        let Some((node, root)) =
            request.spans.first().and_then(|node| Some((node, spans.view(node.span)?)))
        else {
            return;
        };
        let index = self.requests.len() as u32;
        self.requests.push(Caller { trace_id: root.trace_id(), root: node.operation, is_sampled });
        self.total_ns += request.duration_ns as f64;
        self.calls += request.spans.len();
        // The root is the only child of a parent that starts with it.
        let parents = request.spans.iter().enumerate().filter_map(|(at, parent)| {
            let children = Some(request.children(at)).filter(|children| !children.is_empty())?;
            Some((parent.operation, spans.view(parent.span)?.start_ns(), children))
        });
        let top = (NONE, root.start_ns(), std::slice::from_ref(node));
        for (parent_operation, mut busy_ns, children) in std::iter::once(top).chain(parents) {
            let mut previous: Option<Usage> = None;
            let mut batch_end_ns = 0;
            for child in children {
                let Some(span) = spans.view(child.span) else { continue };
                let (start_ns, end_ns) = (span.start_ns(), span.end_ns().max(span.start_ns()));
                let idle_ns = busy_ns.min(start_ns);
                let batch = previous.filter(|previous| previous.operation == child.operation);
                let usage = Usage {
                    idle_ns,
                    batch_ns: batch.map_or(idle_ns, |batch| batch.batch_ns.min(start_ns)),
                    start_ns,
                    end_ns,
                    self_ns: child.own_ns,
                    request: index,
                    operation: child.operation,
                    parent_operation,
                    is_answered: span.kind() == SpanKind::Client && {
                        let last = request.children_of(child).last();
                        let last = last.and_then(|last| spans.view(last.span));
                        last.is_some_and(|last| last.kind() == SpanKind::Server)
                    },
                    is_parallel: batch
                        .is_some_and(|last| !ends_before(last.start_ns..batch_end_ns, start_ns)),
                };
                batch_end_ns = if batch.is_some() { end_ns.max(batch_end_ns) } else { end_ns };
                (busy_ns, previous) = (busy_ns.max(end_ns), Some(usage));
                // The wait for a consumer is a component of its own.
                if span.kind() == SpanKind::Consumer {
                    continue;
                }
                let process = resources.get(span.resource() as usize).map_or(0, |(_, id)| *id);
                let key = (process, child.operation, span.kind() == SpanKind::Server);
                let new = || Group { calls: Vec::new(), shared: shared(spans, span, attributes) };
                self.groups.entry(key).or_insert_with(new).calls.push(usage);
            }
        }
    }

    /// Whether the period must end before more is recorded.
    pub(crate) fn is_full(&self) -> bool {
        self.calls >= CALLS_MAX
    }

    /// Finds the period's limits, and forgets its calls.
    pub(crate) fn end_period(&mut self, threads: &Threads) {
        let least_ns = self.total_ns * SERVICE_TUNING.min_share;
        let mut groups: Vec<_> = self.groups.drain().collect();
        groups.sort_unstable_by_key(|(key, _)| *key);

        let found =
            threads.map_mut(&mut groups, |(_, group)| handoffs::find(&mut group.calls, least_ns));
        let mut pools: BTreeMap<_, Vec<(Vec<Usage>, Option<Queue>)>> = BTreeMap::new();
        for (((process, ..), Group { calls, shared }), queue) in groups.into_iter().zip(found) {
            pools.entry((process, shared)).or_default().push((calls, queue));
        }

        let (mut queues, mut others) = (Vec::new(), Vec::new());
        for ((_, shared), members) in pools {
            let own_ns: f64 =
                members.iter().flat_map(|member| &member.1).map(Queue::total_ns).sum();
            let pool = shared.filter(|_| members.len() > 1).and_then(|(_, name)| {
                let mut calls: Vec<Usage> =
                    members.iter().flat_map(|member| &member.0).copied().collect();
                let mut queue = handoffs::find(&mut calls, least_ns)?;
                queue.limit.shared_by = name;
                (queue.total_ns() * TUNING.agreement > own_ns).then_some(queue)
            });
            match pool {
                Some(queue) => queues.push(queue),
                None => members.into_iter().for_each(|(calls, queue)| match queue {
                    Some(queue) => queues.push(queue),
                    None => others.push(calls),
                }),
            }
        }
        // The parent of a call that queues has the same wait inside its span.
        let waiting = queues.iter().flat_map(|queue| &queue.waits);
        let parents: HashSet<u32, RandomState> =
            waiting.map(|wait| wait.0.parent_operation).collect();
        others.retain(|calls| calls.first().is_some_and(|call| !parents.contains(&call.operation)));
        // If some server spans were lost, the time of their callers is not their own.
        others.retain(|calls| {
            let answered = calls.iter().filter(|call| call.is_answered).count();
            answered == 0 || answered as f64 >= calls.len() as f64 * TUNING.agreement
        });
        let inside_spans = threads.map_mut(&mut others, |calls| first_come::find(calls, least_ns));
        queues.extend(inside_spans.into_iter().flatten());

        queues.into_iter().for_each(|queue| self.keep(queue));
        self.requests.clear();
        (self.calls, self.total_ns) = (0, 0.0);
    }

    fn keep(&mut self, Queue { mut limit, waits }: Queue) {
        let caller = |usage: &Usage| self.requests[usage.request as usize];
        let mut held_ns: BTreeMap<u32, f64> = BTreeMap::new();
        for (.., before) in &waits {
            *held_ns.entry(caller(before).root).or_default() += before.duration_ns() as f64;
        }
        let holder =
            held_ns.into_iter().max_by(|a, b| a.1.total_cmp(&b.1)).map_or(NONE, |held| held.0);
        // For each request: its longest wait, and the time for which its own calls took all slots.
        let mut times_ns: BTreeMap<u32, [u64; 2]> = BTreeMap::new();
        for (call, ns, before) in &waits {
            let [longest_ns, own_ns] = times_ns.entry(call.request).or_default();
            *longest_ns = (*ns).max(*longest_ns);
            if call.request == before.request {
                *own_ns = own_ns.saturating_add(before.duration_ns() / limit.slots as u64);
            }
        }
        let [waited_ns, own_ns] =
            [0, 1].map(|at| times_ns.values().map(|times| times[at] as f64).sum::<f64>());
        limit.is_self_inflicted = own_ns >= waited_ns * SERVICE_TUNING.self_inflicted_share;
        let limit = Arc::new(limit);
        for (call, ns, before) in waits.iter().filter(|wait| caller(&wait.0).is_sampled) {
            self.fan_outs.extend(limit.is_fan_out.then_some(call.operation));
            if self.waits.len() < WAITS_MAX {
                let holder = (caller(before).trace_id, holder);
                let key = (caller(call).trace_id, call.start_ns, call.operation);
                self.waits.insert(key, LimitWait { ns: *ns, limit: Arc::clone(&limit), holder });
            }
        }
    }
}

/// Returns what a span may share with those of other operations, and a name for all of them.
fn shared<'a, S: SpanSet>(
    spans: &S,
    span: impl SpanView<'a>,
    attributes: &AttributeIds,
) -> Option<(Shared, String)> {
    let service = service_of(spans, span.resource());
    match span.kind() {
        SpanKind::Server => Some((Shared::Threads, format!("requests to {service}"))),
        SpanKind::Client => CalledSystem::new(span.attribute_ids(), attributes).map(|system| {
            let name = format!("calls from {service} to {}", system.name(attributes));
            (Shared::Connections(system), name)
        }),
        _ => None,
    }
}

impl Detector for Limits {
    /// Adds one label for the calls of one operation under one parent. Calls that only a limit
    /// keeps from running in parallel are no N+1, so that label is removed.
    fn detect(&self, row: &Row, labels: &mut Vec<Label>) {
        if self.waits.is_empty() {
            return;
        }
        labels.retain(|label| {
            let operation = row.call(label.call).map_or(NONE, |call| call.operation);
            label.pattern != Pattern::RepeatedCalls || !self.fan_outs.contains(&operation)
        });
        let mut batches: BTreeMap<(u32, u32), Vec<(usize, &LimitWait)>> = BTreeMap::new();
        for (at, call) in row.calls.iter().enumerate() {
            if let Some(wait) = self.waits.get(&(row.trace_id, call.start_ns, call.operation)) {
                batches.entry((call.parent, call.operation)).or_default().push((at, wait));
            }
        }
        for ((parent, operation), waits) in batches {
            let Some(&(at, wait)) = waits.iter().max_by_key(|(_, wait)| wait.ns) else { continue };
            let parent = row.call(parent);
            let siblings = parent.map_or(&[][..], |parent| row.children(parent));
            let batch = || siblings.iter().filter(|call| call.operation == operation);
            let ns = match parent.filter(|_| wait.limit.handoffs.is_some()) {
                None => waits.iter().map(|(at, wait)| wait.ns.min(row.calls[*at].path_ns)).sum(),
                // Without the limit, the batch would take as long as its longest call.
                Some(parent) if wait.limit.is_fan_out => {
                    let longest_ns = batch().map(|call| call.duration_ns).max().unwrap_or(0);
                    let path_ns = parent.path_ns + batch().map(|call| call.subtree_ns).sum::<u64>();
                    wait.ns.min(path_ns.saturating_sub(longest_ns))
                }
                Some(parent) => parent.path_ns.min(waits.iter().map(|(_, wait)| wait.ns).sum()),
            };
            labels.push(Label {
                count: batch().count().max(1) as u64,
                peers_ns: wait.limit.work_ns,
                detail: Detail::Limit(Arc::clone(&wait.limit), wait.holder.0, wait.holder.1),
                ..Label::new(Pattern::ConcurrencyLimit, at, ns)
            });
        }
    }
}

/// Sorts calls by their start, and returns them by their end.
fn by_end(calls: &mut [Usage]) -> Vec<Usage> {
    calls.sort_unstable_by_key(|call| (call.start_ns, call.end_ns));
    // Sorting the keys moves a quarter of the bytes.
    let mut order: Vec<(u64, usize)> = calls.iter().map(|call| call.end_ns).zip(0..).collect();
    order.sort_by_key(|(end_ns, _)| *end_ns);
    order.into_iter().map(|(_, at)| calls[at]).collect()
}
