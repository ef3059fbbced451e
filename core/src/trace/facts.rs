//! The spans in which a store records its own state, outside any request.
//!
//! A span cannot be backdated, and most states are worth one only once they have lasted a while. So the
//! span starts when the store notices the state, `raft.elapsed_ns` says how long it had lasted by then,
//! and the span ends with it. `docs/spans.md` has the convention.

use std::time::Duration;

use tracing::Span;
use tracing::field::Empty;

use crate::clock::Instant;
use crate::error::Error;
use crate::ids::{RegionId, StoreId};
use crate::trace::thread_log::Work;
use crate::trace::thread_meter::ThreadTimes;

/// A state of a thread or of the process is recorded from this duration on: etcd's limit for the p99 of
/// an fsync. A shorter one shows only in the `wait.*` attributes of the requests that it delays.
pub(crate) const SLOW: Duration = Duration::from_millis(10);

/// A lasting state gets a new span this often, because only ended spans are exported. It is the batch
/// delay of the OTLP exporter.
const SPAN_LIFETIME: Duration = Duration::from_secs(1);

/// A state or event of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fact {
    /// The store started, on its earlier data unless it is new.
    Start { is_new: bool },
    /// The store stopped: on an error, or because it was asked to.
    Stop { has_failed: bool },
    /// A thread that does nothing but sleep is overdue, so the process does not run.
    Pause,
    /// The tokio runtime of the store and its callers runs no task.
    RuntimeBlocked,
    /// A Raft thread waits for a write of the Raft log.
    Persist,
    /// The log writer writes the Raft log, while the Raft threads go on.
    PersistAsync,
    /// A Raft thread handles the messages of one region.
    Poll { region: RegionId },
    /// The Raft threads have work, and do not run.
    Stall,
    /// Committed entries wait for an apply worker, or are being applied.
    Apply,
    /// A peer knows no leader.
    Election { region: RegionId, lost: Option<StoreId>, reason: &'static str },
    /// A message from another store is overdue.
    Silence { region: RegionId, from: StoreId, is_voter: bool, role: &'static str, voters: usize },
    /// The leader waits for the heartbeat round that renews its lease.
    LeaseRenewal { region: RegionId },
    /// The leader waits for a follower to install a snapshot.
    Snapshot { region: RegionId, follower: StoreId },
}

impl From<Work> for Fact {
    fn from(work: Work) -> Fact {
        match work {
            Work::Region(region) => Fact::Poll { region },
            // The times of its thread say whether that ran.
            Work::Round => Fact::Stall,
            Work::Disk => Fact::Persist,
        }
    }
}

impl Fact {
    /// Starts its span, for a state that has already lasted for `elapsed`.
    #[cold]
    pub(crate) fn span(self, store: StoreId, elapsed: Duration) -> Span {
        // Each name needs a callsite of its own.
        macro_rules! span {
            ($name:literal $(, $($fields:tt)*)?) => {
                tracing::info_span!(
                    parent: None, $name,
                    raft.store_id = store.0 as i64,
                    raft.elapsed_ns = elapsed.as_nanos() as i64
                    $(, $($fields)*)?
                )
            };
        }

        // A state of one thread gets its times when it ends.
        macro_rules! thread_span {
            ($name:literal $(, $($fields:tt)*)?) => {
                span!(
                    $name,
                    thread.cpu_ns = Empty,
                    thread.run_queue_ns = Empty,
                    engine.write_ns = Empty,
                    engine.wal_ns = Empty,
                    engine.write_delay_ns = Empty
                    $(, $($fields)*)?
                )
            };
        }

        match self {
            Fact::Start { is_new } => {
                span!(
                    "raft.start",
                    raft.reason = if is_new { "new" } else { "restart" },
                    raft.settings = Empty
                )
            }
            Fact::Stop { has_failed } => span!(
                "raft.stop",
                raft.reason = if has_failed { "error" } else { "shutdown" },
                raft.settings = Empty,
                error.type = Empty,
                error = Empty,
            ),
            Fact::Pause => thread_span!("raft.pause"),
            Fact::RuntimeBlocked => span!("raft.runtime_blocked"),
            Fact::Persist => thread_span!("raft.persist"),
            Fact::PersistAsync => thread_span!("raft.persist", raft.async_io = true),
            Fact::Poll { region } => thread_span!("raft.poll", raft.region_id = region.0 as i64),
            Fact::Stall => thread_span!("raft.stall"),
            Fact::Apply => thread_span!("raft.apply", apply.longest_task_ns = Empty),
            Fact::Election { region, lost, reason } => span!(
                "raft.election",
                raft.region_id = region.0 as i64,
                message.from_store = lost.map(|store| store.0 as i64),
                raft.reason = reason,
                raft.leader_id = Empty,
                raft.term = Empty,
                raft.role = Empty,
            ),
            Fact::Silence { region, from, is_voter, role, voters } => span!(
                "raft.silence",
                raft.region_id = region.0 as i64,
                message.from_store = from.0 as i64,
                raft.role = role,
                raft.peer_role = if is_voter { "voter" } else { "learner" },
                raft.voters = voters as i64,
                message.type = Empty,
            ),
            Fact::LeaseRenewal { region } => span!(
                "raft.lease_renewal",
                raft.region_id = region.0 as i64,
                message.from_store = Empty,
            ),
            Fact::Snapshot { region, follower } => span!(
                "raft.snapshot",
                raft.region_id = region.0 as i64,
                message.from_store = follower.0 as i64,
            ),
        }
    }
}

/// Records that a store stops, with the error that stops it.
pub(crate) fn record_stop(store: StoreId, settings: &str, error: Option<&Error>) {
    let span = Fact::Stop { has_failed: error.is_some() }.span(store, Duration::ZERO);
    span.record("raft.settings", settings);
    if let Some(error) = error {
        tracing::record_all!(span, error.type = error.code(), error = %error);
    }
}

/// A state that has begun. Dropping it ends its span, if it has one.
#[derive(Debug)]
pub struct Ongoing {
    pub(crate) fact: Fact,
    pub(crate) since: Instant,
    store: StoreId,
    span: Span,
    span_since: Instant,
}

impl Ongoing {
    pub fn new(store: StoreId, fact: Fact, since: Instant) -> Ongoing {
        Ongoing { fact, since, store, span: Span::none(), span_since: since }
    }

    /// Makes sure that it has a recent span, and returns that.
    pub(crate) fn record(&mut self, now: Instant) -> &Span {
        if self.span.is_disabled() || now.saturating_since(self.span_since) >= SPAN_LIFETIME {
            self.span = self.fact.span(self.store, now.saturating_since(self.since));
            self.span_since = now;
        }
        &self.span
    }

    /// Returns its span, which is disabled until it is recorded.
    pub(crate) fn span(&self) -> &Span {
        &self.span
    }

    /// Like [`Ongoing::record`], once it has lasted for `threshold`.
    pub(crate) fn record_from(&mut self, threshold: Duration, now: Instant) -> Option<&Span> {
        (now.saturating_since(self.since) >= threshold).then(|| self.record(now))
    }

    /// Ends a state of a thread. If it was slow, it is recorded with the thread's `times` during it.
    pub fn end(mut self, times: Option<ThreadTimes>, now: Instant) {
        if let (Some(span), Some(times)) = (self.record_from(SLOW, now), times) {
            times.record(span);
        }
    }
}
