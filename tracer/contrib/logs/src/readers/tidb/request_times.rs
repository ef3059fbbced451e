//! Divides the time of read requests to TiKV by the timers that TiDB reports of them.
//!
//! The timers nest like this, in client-go's `util/execdetails.go` and in TiKV's `coprocessor/tracker.rs`:
//!
//! ```text
//! RPC total_time
//!   tikv_wall_time
//!     tikv_grpc_process_time, tikv_grpc_wait_time
//!     total_wait_time
//!       get_snapshot_time
//!     total_suspend_time, which is a part of total_wait_time from TiKV 8.5.5 on
//!     total_process_time
//!       total_kv_read_wall_time, of the coprocessor; that of a get is the whole request
//!         block read_time
//! ```
//!
//! Each step is a timer less those within it. Where a version lacks the inner timer, the step says that it is
//! undivided. All timers are sums over the requests, so they are scaled if they exceed the time that passed.

use raftlens_model::internal::store_step::StoreStep;

/// A sum may exceed the time that passed by 1/N without being called scaled: TiDB rounds to two or three digits.
const ROUNDING_DIVISOR: u64 = 20;

/// The timers of some requests, in nanoseconds. `None` is a timer that the log does not have.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RequestTimes {
    /// The client's waits between its requests.
    pub(super) backoff_ns: u64,
    pub(super) resolve_locks_ns: u64,
    pub(super) throttled_ns: u64,
    /// The requests, as the client measured them.
    pub(super) rpc_ns: u64,
    /// The same, as TiKV measured them.
    pub(super) wall_ns: Option<u64>,
    pub(super) grpc_ns: u64,
    pub(super) wait_ns: u64,
    pub(super) snapshot_ns: Option<u64>,
    pub(super) suspended_ns: u64,
    pub(super) process_ns: u64,
    /// The parts of the processing that are known to be reading and computing.
    pub(super) engine_ns: u64,
    pub(super) compute_ns: u64,
    pub(super) blocks_ns: u64,
    /// Whether TiKV's timers are logged, even if they are zero.
    pub(super) has_store_timers: bool,
}

/// The steps of some requests, with their time in nanoseconds.
pub(super) type Steps = [(StoreStep, u64); 13];

impl RequestTimes {
    /// Returns the steps in the order of a request.
    pub(super) fn steps(&self) -> Steps {
        let snapshot_ns = self.snapshot_ns.unwrap_or(0);
        let queue_ns = self.wait_before_start_ns().saturating_sub(snapshot_ns);
        let queue = match self.snapshot_ns {
            Some(_) => StoreStep::CoprocessorQueue,
            None => StoreStep::StoreWait,
        };

        // Timers of different resolutions can contradict each other. The outer one holds.
        let blocks_ns = self.blocks_ns.min(self.process_ns);
        let engine_ns = self.engine_ns.clamp(blocks_ns, self.process_ns);
        let compute_ns = self.compute_ns.min(self.process_ns - engine_ns);

        let timed_ns =
            sum([self.grpc_ns, queue_ns, snapshot_ns, self.suspended_ns, self.process_ns]);
        let in_store_ns = self.wall_ns.unwrap_or(0).max(timed_ns);
        let outside = match self.wall_ns {
            Some(_) => StoreStep::OnTheWay,
            None if self.has_store_timers => StoreStep::OutsideTimers,
            None => StoreStep::Requests,
        };

        [
            (StoreStep::Limited, self.throttled_ns),
            (StoreStep::Backoff, self.backoff_ns),
            (StoreStep::ResolveLocks, self.resolve_locks_ns),
            (outside, self.rpc_ns.saturating_sub(in_store_ns)),
            (StoreStep::GrpcQueue, self.grpc_ns),
            (queue, queue_ns),
            (StoreStep::Suspended, self.suspended_ns),
            (StoreStep::Snapshot, snapshot_ns),
            (StoreStep::Blocks, blocks_ns),
            (StoreStep::EngineRead, engine_ns - blocks_ns),
            (StoreStep::Compute, compute_ns),
            (StoreStep::Process, self.process_ns - engine_ns - compute_ns),
            (StoreStep::Untimed, in_store_ns - timed_ns),
        ]
    }

    /// Returns the wait without the suspended time, in nanoseconds.
    ///
    /// From TiKV 8.5.5 on, `total_wait_time` includes `total_suspend_time`. A plan has no version, but only
    /// then do the timers exceed TiKV's wall time by the suspended time.
    fn wait_before_start_ns(&self) -> u64 {
        let timed_ns = sum([self.grpc_ns, self.wait_ns, self.suspended_ns, self.process_ns]);
        let surplus_ns = timed_ns.saturating_sub(self.wall_ns.unwrap_or(timed_ns));
        if self.wait_ns >= self.suspended_ns && surplus_ns > self.suspended_ns / 2 {
            return self.wait_ns - self.suspended_ns;
        }
        self.wait_ns
    }

    /// Returns the sum of the steps in nanoseconds.
    pub(super) fn total_ns(&self) -> u64 {
        sum(self.steps().map(|(_, ns)| ns))
    }

    /// Returns the steps that took any time, in proportions that add up to `passed_ns`.
    pub(super) fn steps_within(&self, passed_ns: u64) -> impl Iterator<Item = (StoreStep, u64)> {
        let total_ns = self.total_ns();

        // Rounding the running sum, and not each step, loses no nanosecond.
        let (mut sum_ns, mut given_ns) = (0_u64, 0);
        let scaled = self.steps().map(|(step, ns)| {
            sum_ns = sum_ns.saturating_add(ns);
            let before_ns = std::mem::replace(&mut given_ns, share(sum_ns, passed_ns, total_ns));
            (step, given_ns - before_ns)
        });
        scaled.into_iter().filter(|(_, ns)| *ns > 0)
    }
}

/// Returns whether a sum is so much more than the time that passed that its parts must have overlapped.
pub(super) fn overlaps(sum_ns: u64, passed_ns: u64) -> bool {
    sum_ns.saturating_sub(passed_ns) > passed_ns / ROUNDING_DIVISOR
}

/// Returns the share of `whole` that corresponds to `ns` out of `sum`.
pub(super) fn share(ns: u64, whole: u64, sum: u64) -> u64 {
    u64::try_from(u128::from(ns) * u128::from(whole) / u128::from(sum.max(1))).unwrap_or(u64::MAX)
}

/// Adds up times, of which a faulty input may have any.
pub(super) fn sum(times_ns: impl IntoIterator<Item = u64>) -> u64 {
    times_ns.into_iter().fold(0, u64::saturating_add)
}
