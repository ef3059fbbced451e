//! The interface of a cluster that causes are injected into, and its store settings.

use std::time::Duration;

use raftlens_core::{Config, Pd};

use crate::command::Command;
use crate::known_causes::cause::{Cause, Need, need};
use crate::known_causes::plan::Pace;
use crate::world::requests::Request;

/// A simulated or real cluster for fault injection. Times are relative to the first request.
pub(super) trait PlantedCluster {
    /// The error for an unsupported command.
    type Refusal;

    /// The region metadata that clients use.
    fn pd(&self) -> &Pd;
    fn nodes(&self) -> u64;
    fn pace(&self) -> Pace;
    fn leader(&self, region: u64) -> Option<u64>;
    /// Ends the warm-up.
    fn begin_recording(&mut self);
    /// Runs until the time `at`.
    fn run_until(&mut self, at: Duration);
    /// Converts a time to a trace timestamp, in nanoseconds.
    fn true_ns(&self, at: Duration) -> u64;
    /// Executes a command.
    fn execute(&mut self, command: &Command) -> Result<(), Self::Refusal>;
    /// Sends requests concurrently, without retries. Results appear only in the traces.
    fn ask(&mut self, requests: Vec<Request>);
    /// Waits for all pending requests.
    fn finish(&mut self);
}

/// Duration of the workload before recording starts.
pub(super) const WARM_UP: Duration = Duration::from_millis(200);

/// Adjusts store settings so that these causes have an effect.
pub(super) fn settings(base: Config, causes: &[Cause]) -> Config {
    let has_short_logs = need(causes, Need::ShortLogs);
    Config {
        // Idle leases are renewed, unless the cause needs them to expire.
        renew_lease_by_tick: !need(causes, Need::IdleLeases),
        // Otherwise replica reads would be slow because followers learn the commit index late.
        skip_bcast_commit: false,
        mailbox_capacity: if need(causes, Need::SmallMailboxes) { 8 } else { 4096 },
        // A follower that was down must need a snapshot, and its reads must wait for it.
        follower_read_max_log_gap: 100_000,
        raft_log_gc_entries: if has_short_logs { 20 } else { 1_000 },
        raft_log_max_entries: if has_short_logs { 40 } else { 10_000 },
        deadline: Duration::from_millis(900),
        ..base
    }
}
