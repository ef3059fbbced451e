//! The read pool of a store: some threads, and a bounded queue from which they take tasks in order.
//!
//! A task keeps its thread until it ends. A world without a pool has the same code with unlimited threads.

use std::collections::{BTreeMap, VecDeque};

use raftlens_core::internal::reason;
use raftlens_core::{Error, ReadResponse, ReadWaits, RegionId, TraceContext};

use super::attempt::Phase;
use super::busy_threshold::TaskTime;
use super::client::Call;
use super::{CallEvent, spans};
use crate::clock::whole_ns;
use crate::disk::DiskSnapshot;
use crate::world::World;
use crate::world::requests::OpId;

/// The limits of a read pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PoolSize {
    pub(crate) threads: usize,
    /// The number of waiting tasks at which it refuses a read.
    pub(crate) queue: usize,
}

/// The kind of work that occupies a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ReadPoolWork {
    Gets,
    Scans,
    CacheMisses,
    Tombstones,
    Snapshots,
}

impl ReadPoolWork {
    /// Classifies a task that kept its thread for `task_ns` nanoseconds by what the engine has counted.
    pub(super) fn of(waits: &ReadWaits, task_ns: u64) -> ReadPoolWork {
        // Besides reading the engine, a task only takes its snapshot.
        if whole_ns(waits.engine) < task_ns / 2 {
            return ReadPoolWork::Snapshots;
        }

        let usage = waits.usage;
        match usage.keys {
            Some(keys) if usage.tombstones > keys => ReadPoolWork::Tombstones,
            Some(_) => ReadPoolWork::Scans,
            None if usage.block_reads > 0 => ReadPoolWork::CacheMisses,
            None => ReadPoolWork::Gets,
        }
    }

    /// The value of the attribute `wait.state`.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            ReadPoolWork::Gets => "gets",
            ReadPoolWork::Scans => "scans",
            ReadPoolWork::CacheMisses => "cache_misses",
            ReadPoolWork::Tombstones => "tombstones",
            ReadPoolWork::Snapshots => "snapshots",
        }
    }
}

/// The time of all threads by their work, in nanoseconds.
type BusyTimes = BTreeMap<ReadPoolWork, u64>;

/// A task that has had a thread.
#[derive(Debug)]
pub(super) struct PoolTask {
    pub(super) length_ns: u64,
    pub(super) region: u64,
    pub(super) trace: Option<TraceContext>,
    until_ns: u64,
}

/// Finds the longest task that ran after some time.
///
/// It is the monotonic queue of a sliding-window maximum: a task is dropped once another one is at least as
/// long and ends no earlier. So the tasks ascend by their end, and descend by their length.
#[derive(Debug, Default)]
struct LongestTasks(Vec<PoolTask>);

impl LongestTasks {
    fn add(&mut self, task: PoolTask) {
        if self.since(task.until_ns).is_some_and(|later| later.length_ns >= task.length_ns) {
            return;
        }

        let earlier = self.0.partition_point(|other| other.until_ns <= task.until_ns);
        let longer = self.0[..earlier].partition_point(|other| other.length_ns > task.length_ns);
        self.0.splice(longer..earlier, [task]);
    }

    fn since(&self, at_ns: u64) -> Option<&PoolTask> {
        self.0.get(self.0.partition_point(|task| task.until_ns <= at_ns))
    }
}

/// The state of one pool.
#[derive(Debug, Default)]
pub(crate) struct ReadPool {
    /// The waiting calls, each with the number of its attempt.
    queue: VecDeque<(OpId, usize)>,
    /// The work of each busy thread, and its end in nanoseconds.
    busy: Vec<(ReadPoolWork, u64)>,
    /// The whole length of all tasks that have begun.
    begun: BusyTimes,
    task_time: TaskTime,
    longest: LongestTasks,
}

impl ReadPool {
    pub(super) fn is_idle(&self) -> bool {
        self.queue.is_empty() && self.busy.is_empty()
    }

    /// Returns the average time of a task, times the whole number of tasks for each thread, in nanoseconds.
    pub(super) fn estimated_wait_ns(&mut self, size: PoolSize, now_ns: u64) -> u64 {
        let per_thread = (self.queue.len() + self.busy.len()) / size.threads;
        self.task_time.average_ns(now_ns).saturating_mul(per_thread as u64)
    }

    fn busy_times(&self, now_ns: u64) -> BusyTimes {
        let mut times = self.begun.clone();
        for (work, until_ns) in &self.busy {
            let ns = times.entry(*work).or_default();
            *ns = ns.saturating_sub(until_ns.saturating_sub(now_ns));
        }
        times
    }

    /// Returns the work that has taken most of the threads' time since they had the times `before`.
    fn main_work(&self, before: &BusyTimes, now_ns: u64) -> Option<ReadPoolWork> {
        let since = |(work, ns): (ReadPoolWork, u64)| {
            (ns.saturating_sub(*before.get(&work).unwrap_or(&0)), work)
        };
        let (ns, work) = self.busy_times(now_ns).into_iter().map(since).max()?;
        (ns > 0).then_some(work)
    }
}

/// The wait of one task in a queue.
#[derive(Debug)]
pub(super) struct QueueWait {
    span: tracing::Span,
    since_ns: u64,
    busy_before: BusyTimes,
}

impl World {
    /// Queues the task of an attempt. A full or busy pool refuses it, unless it has its snapshot already.
    pub(super) fn enqueue(&mut self, op: OpId, response: Option<Box<ReadResponse<DiskSnapshot>>>) {
        let (node, region) = (self.request(op).node, RegionId(self.request(op).region));
        let (size, now_ns) = (self.calls.config.pool, self.now_ns());
        let is_paused = self.node(node).paused_reader > 0;
        let may_refuse = response.is_none() && !is_paused;
        let is_busy = may_refuse && self.exceeds_busy_threshold(op);
        let Some(running) = &mut self.nodes[node as usize - 1].running else { return };
        let Some(call) = self.calls.open.get_mut(&op) else { return };

        let pool = &mut running.read_pool;
        let span = spans::read_pool(call.spans.attempt(), size, pool.queue.len());
        let is_full = size.is_some_and(|size| {
            let busy = pool.busy.iter().filter(|(_, until_ns)| *until_ns > now_ns).count();
            pool.queue.len() >= size.queue && busy >= size.threads
        });
        if is_busy || is_full && may_refuse {
            let longest = pool.busy.iter().max_by_key(|(_, until_ns)| *until_ns);
            spans::end_read_pool(span, longest.map(|(work, _)| *work), pool.longest.since(now_ns));
            let reason = if is_busy { reason::READ_POOL_BUSY } else { reason::READ_POOL_FULL };
            return self.end_attempt(op, Err(Error::ServerIsBusy { region, reason }));
        }

        let wait = QueueWait { span, since_ns: now_ns, busy_before: pool.busy_times(now_ns) };
        call.phase = Phase::Queued(wait, response);
        pool.queue.push_back((op, call.attempt));
        self.run_tasks(node);
    }

    /// Gives the idle threads of a node their next tasks.
    pub(crate) fn run_tasks(&mut self, node: u64) {
        while let Some((op, attempt)) = self.next_task(node) {
            // The client may have stopped waiting for it.
            if self.calls.open.get(&op).is_none_or(|call| call.attempt != attempt) {
                continue;
            }
            let Some(mut call) = self.calls.open.remove(&op) else { continue };
            let response = self.leave_queue(op, &mut call);
            let trace = self.config.tracer.context_of(call.spans.attempt());
            self.calls.open.insert(op, call);

            let (task, now_ns) = (self.run_task(op, response), self.now_ns());
            if let Some(running) = &mut self.node_mut(node).running {
                let length_ns = task.map_or(0, |(_, until_ns)| until_ns - now_ns);
                running.read_pool.task_time.add(length_ns, now_ns);
            }

            let Some((work, until_ns)) = task else {
                self.end_task(node, op);
                continue;
            };
            let (length_ns, incarnation) = (until_ns - self.now_ns(), self.node(node).incarnation);
            let region = self.request(op).region;
            if let Some(running) = &mut self.node_mut(node).running {
                running.read_pool.longest.add(PoolTask { length_ns, region, trace, until_ns });
                let begun_ns = running.read_pool.begun.entry(work).or_default();
                *begun_ns = begun_ns.saturating_add(length_ns);
                running.read_pool.busy.push((work, until_ns));
            }
            self.schedule_call(length_ns, CallEvent::TaskEnds { node, incarnation, op });
        }
    }

    /// Takes the first task of a node's queue, if a thread is idle.
    fn next_task(&mut self, node: u64) -> Option<(OpId, usize)> {
        let threads = self.calls.config.pool.map_or(usize::MAX, |size| size.threads);
        let (now_ns, is_paused) = (self.now_ns(), self.node(node).paused_reader > 0);
        let pool = &mut self.node_mut(node).running.as_mut()?.read_pool;

        pool.busy.retain(|(_, until_ns)| *until_ns > now_ns);
        if is_paused || pool.busy.len() >= threads {
            return None;
        }
        pool.queue.pop_front()
    }

    /// Ends the wait of a call that is queued, and returns the response that it waited with.
    pub(super) fn leave_queue(
        &mut self,
        op: OpId,
        call: &mut Call,
    ) -> Option<Box<ReadResponse<DiskSnapshot>>> {
        let Phase::Queued(wait, response) = std::mem::replace(&mut call.phase, Phase::AtClient)
        else {
            return None;
        };

        let (now_ns, running) = (self.now_ns(), &self.node(self.request(op).node).running);
        let pool = running.as_ref().map(|store| &store.read_pool);
        let work = pool.and_then(|pool| pool.main_work(&wait.busy_before, now_ns));
        let longest =
            pool.filter(|_| work.is_some()).and_then(|it| it.longest.since(wait.since_ns));
        spans::end_read_pool(wait.span, work, longest);
        self.update_record(op, |record| record.queued_ns += now_ns - wait.since_ns);
        response
    }
}
