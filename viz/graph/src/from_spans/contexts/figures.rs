//! The counts and times of a calling context.

use std::ops::{Deref, Range};
use std::sync::LazyLock;

use raftlens_model::internal::view::polls::WAKE_UP_NS;
use raftlens_model::{SpanId, TraceId};
use raftlens_render::internal::{Latency, NodeId};

use super::union::{Union, union_ns};
use crate::FlowGraph;

/// What the spans of a context add up to.
#[derive(Clone, Debug, Default)]
pub struct Figures {
    pub calls: u64,
    /// Those of the calls that came from the context itself or from below it, and not from its caller.
    pub recursive_calls: u64,
    pub(crate) failures: u64,
    /// A lower bound: a future that is dropped directly after a poll looks like one that has completed.
    pub(crate) cancellations: u64,
    /// The number of its spans that had not ended, and their longest time until then, in nanoseconds.
    pub(crate) unfinished: u64,
    pub(crate) longest_unfinished_ns: u64,
    /// Whether the recorder has dropped some of its calls, and some of those of a callee.
    pub(crate) is_sample: bool,
    pub(crate) lacks_callees: bool,
    /// The time in which its async spans hold a thread outside their callees, and their longest poll, in
    /// nanoseconds.
    pub(crate) busy_ns: u128,
    pub(crate) longest_poll_ns: u64,
    /// The durations of its spans. A recursive call that starts within the outer one is part of that.
    pub latency: Latency,
    pub(crate) self_times: Latency,
    /// The time in which any of its spans is open, in nanoseconds, added up over the requests.
    pub open_ns: u128,
    /// The times of its spans, in nanoseconds since the Unix epoch. A stream keeps only the current request.
    pub(super) periods: Vec<Range<u64>>,
    /// What a running tree keeps in place of those.
    pub(super) settled: Union,
    /// The critical-path time in its spans, and in the queues or pauses before them, in nanoseconds.
    pub(crate) own_ns: u128,
    pub(crate) queued_ns: u128,
}

impl Figures {
    pub(crate) fn merge(&mut self, other: &Figures) {
        self.calls += other.calls;
        self.recursive_calls += other.recursive_calls;
        self.failures += other.failures;
        self.cancellations += other.cancellations;
        self.unfinished += other.unfinished;
        self.longest_unfinished_ns = self.longest_unfinished_ns.max(other.longest_unfinished_ns);
        self.is_sample |= other.is_sample;
        self.lacks_callees |= other.lacks_callees;
        self.busy_ns += other.busy_ns;
        self.longest_poll_ns = self.longest_poll_ns.max(other.longest_poll_ns);
        self.latency.merge(&other.latency);
        self.self_times.merge(&other.self_times);
        self.open_ns += other.open_ns;
        self.periods.extend_from_slice(&other.periods);
        self.settled.merge(&other.settled);
        self.own_ns += other.own_ns;
        self.queued_ns += other.queued_ns;
    }

    /// Adds them to those of a node.
    pub fn add_to(&self, graph: &mut FlowGraph, id: NodeId) {
        let node = graph.node_mut(id);
        node.calls += self.calls;
        node.latency.merge(&self.latency);
        graph.add_failures(id, self.failures);

        *graph.timings.path_ns.entry(id).or_default() += self.own_ns;
        if self.self_times.count() > 0 {
            graph.timings.self_times.entry(id).or_default().merge(&self.self_times);
        }
    }

    /// Adds the open time of a request, whose first period has the index `from`.
    pub(super) fn end_request(&mut self, from: usize) {
        self.open_ns += u128::from(union_ns(&mut self.periods[from..]));
    }

    /// Counts the time that several requests or callers share only once, as a single run needs.
    pub(crate) fn join_requests(&mut self) {
        if !self.periods.is_empty() {
            self.open_ns = union_ns(&mut self.periods).into();
        } else if self.settled.extent_ns().is_some() {
            self.open_ns = self.settled.covered_ns().into();
        }
    }

    /// Replaces its periods by their union, which takes no memory.
    pub(super) fn settle(&mut self) {
        self.settled.add(&mut std::mem::take(&mut self.periods));
    }

    /// Whether its spans hold a worker of their runtime for most of their time. Short calls are only the
    /// overhead of a future, even if the system has preempted a few of them.
    pub(crate) fn is_busy(&self) -> bool {
        let mean_ns = self.busy_ns / u128::from(self.calls.max(1));
        !self.lacks_callees
            && self.busy_ns * 2 > self.latency.sum_ns()
            && mean_ns.min(self.longest_poll_ns.into()) > WAKE_UP_NS.into()
    }

    /// Keeps the counts, and gives it the weight of any other step.
    pub(super) fn forget_times(&mut self) {
        let Figures { calls, recursive_calls, failures, cancellations, unfinished, .. } = *self;
        *self = Figures {
            calls,
            recursive_calls,
            failures,
            cancellations,
            unfinished,
            open_ns: 1,
            ..Figures::default()
        };
    }

    /// Returns the last end of its spans, in nanoseconds since the Unix epoch. A stream has none.
    pub(crate) fn end_ns(&self) -> Option<u64> {
        self.periods.iter().cloned().chain(self.settled.extent_ns()).map(|period| period.end).max()
    }

    /// Returns the median duration, in nanoseconds. Of an even number, it lies between the middle two.
    pub(crate) fn median_ns(&self) -> Option<u64> {
        let count = self.latency.count() as f64;
        let upper_ns = self.latency.quantile_ns(0.5 + 0.25 / count)?;
        Some(self.latency.p50_ns()?.midpoint(upper_ns))
    }

    /// Returns the part of the open time that no callee covers, in nanoseconds. Spans that overlap each
    /// other share their time.
    pub(crate) fn self_ns(&self) -> u128 {
        // The time of a dropped callee would look like its own.
        if self.lacks_callees {
            return 0;
        }

        let share = self.self_times.sum_ns() as f64 / self.latency.sum_ns().max(1) as f64;
        (self.open_ns as f64 * share.min(1.0)) as u128
    }
}

/// The bounds of the time in a queue. Spans do not say when, within its span, the sender queued the work.
#[derive(Clone, Debug, Default)]
pub(crate) struct WaitBounds {
    /// The times to the start of the receiver: from the end of the sender, and from its start.
    pub(crate) least: Latency,
    pub(crate) most: Latency,
}

/// How the spans of a context were reached from their caller.
#[derive(Clone, Debug, Default)]
pub struct Arrivals {
    /// The number of spans, without recursive calls.
    pub count: u64,
    /// The number of spans of the caller that have any of them.
    pub(crate) callers: u64,
    /// The number that ran on another task, thread or process than their caller.
    pub(crate) hand_offs: u64,
    /// Of those, the number whose task is recorded, and is not that of their caller.
    pub(crate) spawned: u64,
    pub(crate) oldest_task: Option<RecordedTask>,
    /// The number that ran in another process, and ended while their caller waited.
    pub(crate) answered: u64,
    /// The number of client spans that ended after their caller, which so cannot have had the answer.
    pub(crate) outlasting: u64,
    /// The time in which the spans of the caller waited for any of them, in nanoseconds.
    pub(crate) awaited_ns: u128,
    /// The number that their caller did not wait for.
    pub detached: u64,
    /// The number that had nine tenths of their time after the server span of their caller.
    pub(crate) after_response: u64,
    /// The number that a link leads to, and that have further links.
    pub(crate) batches: u64,
    /// The number that only the times connect to their caller, and of those that stick out of it.
    pub inferred: u64,
    pub(crate) outside: u64,
    /// The number that only lie within their caller, on a track that interleaves its jobs.
    pub nested: u64,
    /// The number that were reached through wrappers, and the operations of those, outermost first.
    pub(crate) indirect: u64,
    pub(crate) wrappers: Vec<usize>,
    /// The time that its calls spent between two processes.
    pub(crate) transits: Latency,
    /// The bounds on the queue time of its work.
    pub(crate) waits: WaitBounds,
    /// The kind of the link that leads here, or the record field that an event names.
    pub(crate) via: Option<String>,
}

/// The task with the lowest ID among those that ran some spans. A long-lived worker started before the tasks of any
/// request, so this one task tells whether the spans had one, in constant space and in any order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordedTask {
    pub(super) id: i64,
    /// The only span that it ran for; none if there were several, which cannot all have spawned it.
    pub(crate) caller: Option<(TraceId, SpanId)>,
}

impl Arrivals {
    pub(crate) fn merge(&mut self, other: &Arrivals) {
        self.count += other.count;
        self.callers += other.callers;
        self.hand_offs += other.hand_offs;
        self.spawned += other.spawned;
        other.oldest_task.inspect(|task| self.add_task(*task));
        self.answered += other.answered;
        self.outlasting += other.outlasting;
        self.detached += other.detached;
        self.awaited_ns += other.awaited_ns;
        self.after_response += other.after_response;
        self.batches += other.batches;
        self.inferred += other.inferred;
        self.outside += other.outside;
        self.nested += other.nested;
        self.indirect += other.indirect;
        self.add_wrappers(other.wrappers.iter().copied());
        self.transits.merge(&other.transits);
        self.waits.least.merge(&other.waits.least);
        self.waits.most.merge(&other.waits.most);
        if self.via.is_none() {
            self.via.clone_from(&other.via);
        }
    }

    pub(super) fn add_task(&mut self, task: RecordedTask) {
        match &mut self.oldest_task {
            Some(known) if known.id == task.id => {
                known.caller = known.caller.filter(|_| known.caller == task.caller);
            }
            Some(known) if known.id < task.id => {}
            _ => self.oldest_task = Some(task),
        }
    }

    pub(super) fn add_wrappers(&mut self, operations: impl Iterator<Item = usize>) {
        for operation in operations {
            if !self.wrappers.contains(&operation) {
                self.wrappers.push(operation);
            }
        }
    }

    /// Whether `count` of them are at least half.
    pub(crate) fn are_most(&self, count: u64) -> bool {
        count > 0 && count * 2 >= self.count
    }
}

/// The figures of some contexts together. Most steps have one context, and a copy of each would double the
/// memory of a large tree.
#[derive(Default)]
pub(crate) enum Merged<'a> {
    #[default]
    Empty,
    One(&'a Figures),
    Several(Box<Figures>),
}

impl<'a> Merged<'a> {
    pub(crate) fn merge(&mut self, other: &'a Figures) {
        match self {
            _ if other.calls == 0 => {}
            Merged::Empty => *self = Merged::One(other),
            _ => self.edit(|sum| sum.merge(other)),
        }
    }

    /// See [`Figures::join_requests`].
    pub(crate) fn join_requests(&mut self) {
        if self.periods.len() > 1 || self.settled.extent_ns().is_some() {
            self.edit(Figures::join_requests);
        }
    }

    fn edit(&mut self, edit: impl FnOnce(&mut Figures)) {
        if !matches!(self, Merged::Several(_)) {
            *self = Merged::Several(Box::new(Figures::clone(self)));
        }
        if let Merged::Several(sum) = self {
            edit(sum);
        }
    }
}

impl Deref for Merged<'_> {
    type Target = Figures;

    fn deref(&self) -> &Figures {
        static EMPTY: LazyLock<Figures> = LazyLock::new(Figures::default);
        match self {
            Merged::Empty => &EMPTY,
            Merged::One(figures) => figures,
            Merged::Several(sum) => sum,
        }
    }
}
