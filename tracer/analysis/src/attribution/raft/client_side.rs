//! The outer half of a read: its waits in a read pool, the check of a stale read, and its client's sleeps.
//!
//! Each is a span, whose `wait.state` says what it waited for. They are among the
//! itemized waits of [`Facts`], as the same steps of a logged statement are.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{TraceId, WaitState};

use super::attribution::{Attribution, Share};
use super::facts::{Facts, ReadKind};
use super::logged::LoggedWait;

/// The names of the spans.
pub const READ_POOL: &str = "raft.read_pool";
pub const SAFE_TS: &str = "raft.safe_ts";
pub const BACKOFF: &str = "raft.backoff";

/// The `read.mode` of a read that the safe-ts of its peer has covered.
pub(crate) const STALE_READ: &str = "stale_read";

/// The `error.type` of a read that a pool has refused for its full queue or for its estimated wait, and of one
/// above the safe-ts.
pub(crate) const READ_POOL_FULL: &str = "read_pool_full";
pub(crate) const READ_POOL_BUSY: &str = "read_pool_busy";
pub(crate) const SAFE_TS_LAGS: &str = "safe_ts_lags";

/// The longest task that ran in a read pool while a read waited there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PoolTask {
    /// Its length, in nanoseconds.
    pub length_ns: u64,
    /// The region of its read.
    pub region: Option<i64>,
    /// The trace of its read.
    pub trace_id: Option<TraceId>,
}

impl Facts {
    /// Iterates over the spans of the outer half with this name.
    pub fn client_side_steps(&self, name: &'static str) -> impl Iterator<Item = &LoggedWait> {
        let waits = self.waits.iter().filter(|_| self.logged.is_none());
        waits.flat_map(|waits| &waits.longest).filter(move |wait| &*wait.step == name)
    }

    /// Whether a traced read has any span of the outer half.
    pub fn has_client_side_steps(&self) -> bool {
        self.logged.is_none() && self.waits.is_some()
    }

    /// Whether a traced read has reached a read pool.
    pub fn has_read_pool(&self) -> bool {
        self.client_side_steps(READ_POOL).next().is_some()
    }

    /// Whether the client of a retried request has recorded a sleep.
    pub fn has_slept(&self) -> bool {
        self.client_side_steps(BACKOFF).next().is_some()
    }

    /// Whether a traced read was checked against a safe-ts.
    pub fn is_stale_read(&self) -> bool {
        self.client_side_steps(SAFE_TS).next().is_some()
    }

    /// Whether that check has refused it.
    pub fn is_above_safe_ts(&self) -> bool {
        self.is_stale_read() && self.first_error() == Some(SAFE_TS_LAGS)
    }

    /// Returns the name of a wait state, if the outer half has one of its own for it.
    pub(super) fn client_side_label(&self, state: WaitState) -> Option<&'static str> {
        (state == WaitState::Queue && self.has_read_pool()).then_some("read pool")
    }

    /// Keeps the task that a `raft.read_pool` span names, if that is the longest so far.
    fn add_pool_task<'a>(&mut self, span: impl SpanView<'a>) {
        let Some(length_ns) = span.nanoseconds(Key::PoolLongest) else { return };
        if self.pool_task.as_ref().is_some_and(|known| known.length_ns >= length_ns) {
            return;
        }

        let trace = span.text(Key::PoolTrace).and_then(|hex| u128::from_str_radix(hex, 16).ok());
        let (region, trace_id) = (span.number(Key::PoolRegion), trace.map(TraceId));
        self.pool_task = Some(Box::new(PoolTask { length_ns, region, trace_id }));
    }

    fn add_client_side_step<'a>(&mut self, span: impl SpanView<'a>, state: WaitState) {
        // The check of a stale read takes no time. Its period is that for which the safe-ts has waited.
        let waited_ns = span.nanoseconds(Key::Apply).or(span.nanoseconds(Key::Quorum));
        let step = LoggedWait {
            step: span.name().clone(),
            state,
            from_ns: span.start_ns().saturating_sub(waited_ns.unwrap_or(0)),
            ns: waited_ns.unwrap_or(span.duration_ns()),
            store: Default::default(),
            region: self.region,
            line: 0,
            says: span.text(Key::WaitState).cloned().unwrap_or_default(),
        };
        self.waits.get_or_insert_default().longest.push(step);
    }
}

/// Adds the read pool waits and the safe-ts check of one attempt.
pub(super) fn add_steps<'a>(read: &mut Attribution, spans: &[impl SpanView<'a>]) {
    for span in spans {
        if &**span.name() == READ_POOL {
            read.facts.add_client_side_step(*span, WaitState::Queue);
            read.facts.add_pool_task(*span);
            move_to_queue(&mut read.shares, span.start_ns(), span.end_ns());
            continue;
        }

        // Any peer serves a stale read, so it does not identify the leader.
        read.facts.add_client_side_step(*span, WaitState::LocalReader);
        read.facts.role = Some("peer".into());
        if read.facts.asked == ReadKind::Leader {
            read.facts.asked = ReadKind::Replica;
        }
    }
}

/// Gives a period to the state `Queue`, whichever states had it.
fn move_to_queue(shares: &mut Vec<Share>, start_ns: u64, end_ns: u64) {
    if start_ns >= end_ns {
        return;
    }

    let split = |share: &Share| {
        let [from_ns, to_ns] = [start_ns, end_ns].map(|ns| ns.max(share.from_ns).min(share.to_ns));
        let queued = Share { state: WaitState::Queue, from_ns, to_ns };
        [Share { to_ns: from_ns, ..*share }, queued, Share { from_ns: to_ns, ..*share }]
    };
    *shares = shares.iter().flat_map(split).filter(|part| part.from_ns < part.to_ns).collect();
}

/// Adds the sleeps below the `raft.retry` span with the index `retry`.
pub(super) fn add_sleeps<S: SpanSet>(facts: &mut Facts, assembly: &Assembly<'_, S>, retry: usize) {
    let children = assembly.children(retry).iter().filter_map(|at| assembly.traces().view(*at));
    let mut sleeps = Vec::from_iter(children.filter(|span| &**span.name() == BACKOFF));
    sleeps.sort_by_key(|span| span.start_ns());

    for sleep in sleeps {
        facts.add_client_side_step(sleep, WaitState::Backoff);
    }
}
