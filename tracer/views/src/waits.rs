//! Divides one read or write into its waits, and names it, for the text and the diagram alike.

use std::borrow::Cow;
use std::ops::Range;

use crate::attempts::{election_steps, shown};
use raftlens_analysis::Request;
use raftlens_analysis::internal::attribution::{Attribution, RETRIED, ReadKind};
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::stats::periods::{Period, length};
use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

pub(crate) use raftlens_analysis::internal::results::mode_label;

/// All the time that a request spent in one kind of wait.
#[derive(Debug)]
#[non_exhaustive]
pub struct Wait {
    /// Its name.
    pub name: Cow<'static, str>,
    /// Its intervals, in nanoseconds since the Unix epoch.
    pub periods_ns: Vec<Range<u64>>,
    /// The wait states that it consists of, if it has another name than they have.
    pub parts: Vec<Wait>,
}

impl Wait {
    /// Joins several waits into one of another name.
    pub fn joined(name: &'static str, waits: Vec<Wait>) -> Wait {
        let periods_ns = waits.into_iter().flat_map(|wait| wait.periods_ns).collect();
        Wait { name: name.into(), periods_ns, parts: Vec::new() }
    }

    /// Returns its time in nanoseconds.
    pub fn ns(&self) -> u64 {
        self.periods_ns.iter().map(length).fold(0, u64::saturating_add)
    }
}

/// Returns the waits of a request, in the order in which they began. They add up to its latency.
pub fn waits(read: &Attribution) -> Vec<Wait> {
    let mut waits = Vec::new();
    for share in &read.shares {
        let (whole, own) = (name(share.state, read), read.facts.wait_label(share.state));
        let wait = extend(&mut waits, whole, share.from_ns..share.to_ns);
        if whole != own {
            extend(&mut wait.parts, own, share.from_ns..share.to_ns);
        }
    }
    waits
}

/// Returns the attempts and backoffs of a retried request, each with its waits as parts. They add up to its latency.
pub fn attempts(read: &Attribution, request: &Request) -> Vec<Wait> {
    let lasting = |name: String, period: Period, parts| Wait {
        name: name.into(),
        periods_ns: vec![period],
        parts,
    };

    let mut rows = Vec::new();
    for attempt in shown(read, request) {
        let (own, facts) = (attempt.waits, &attempt.waits.facts);
        let store = facts.store.map(|store| format!(" on store {store}")).unwrap_or_default();
        let mode = facts.mode.as_deref().filter(|_| !facts.is_write()).map(mode_label);
        let outcome = facts.error_name().or(mode.as_deref()).map(|outcome| format!(": {outcome}"));
        let name = format!("{}{store}{}", attempt.name(), outcome.unwrap_or_default());
        rows.push(lasting(name, own.start_ns..own.end_ns(), waits(own)));

        if !attempt.backoff.is_empty() {
            let steps = election_steps(request.elections(), &attempt.backoff).into_iter();
            let parts = steps.map(|it| {
                lasting(format!("{} on store {}", it.name, it.store), it.period, Vec::new())
            });
            rows.push(lasting(attempt.backoff_name(), attempt.backoff.clone(), parts.collect()));
        }
    }
    rows
}

/// Adds an interval to the wait of this name, and returns that wait.
fn extend<'a>(waits: &'a mut Vec<Wait>, name: &'static str, time_ns: Range<u64>) -> &'a mut Wait {
    let at = waits.iter().position(|wait| wait.name == name).unwrap_or(waits.len());
    if at == waits.len() {
        waits.push(Wait { name: name.into(), periods_ns: Vec::new(), parts: Vec::new() });
    }
    waits[at].periods_ns.push(time_ns);
    &mut waits[at]
}

/// Returns the name of a wait state on the store that serves the request. What happens on other stores
/// is one wait there.
pub(super) fn name(state: WaitState, read: &Attribution) -> &'static str {
    use WaitState::{AskLeader, HopMailbox, LeaderAnswer, Quorum, RaftLog};
    match state {
        RaftLog | Quorum if read.facts.is_write() => "commit wait",
        AskLeader | HopMailbox | LeaderAnswer | Quorum if read.facts.asked_leader() => {
            "ReadIndex wait"
        }
        _ => read.facts.wait_label(state),
    }
}

/// Returns `read`, `scan` or `write`.
pub(crate) fn noun(read: &Attribution) -> &'static str {
    match read.facts.asked {
        _ if read.facts.is_write() => "write",
        ReadKind::Scan => "scan",
        _ => "read",
    }
}

/// Names a request with its store and its path: `read on store 1 (ReadIndex)`.
pub fn subject(read: &Attribution) -> String {
    let (facts, noun) = (&read.facts, noun(read));
    let store = facts.store.map(|store| format!(" on store {store}")).unwrap_or_default();

    if !read.retried.is_empty() {
        return format!(
            "{noun} with {}",
            count(read.attempt_number(read.retried.len() - 1), "attempt")
        );
    }

    // A read that failed with its only attempt has that mode too.
    let has_retried = facts.error.is_none() || read.in_state_ns(WaitState::Backoff) > 0;
    let mode =
        facts.mode.as_deref().filter(|mode| *mode != noun && (has_retried || *mode != RETRIED));
    format!(
        "{noun}{store}{}",
        mode.map(|mode| format!(" ({})", mode_label(mode))).unwrap_or_default()
    )
}

/// Says which requests a median of `p50_ns` nanoseconds is of: those that asked for the same.
pub fn median(read: &Attribution, p50_ns: u64) -> String {
    let peers = match read.facts.asked {
        _ if read.facts.is_write() => "write",
        ReadKind::Leader => "read on the leader",
        ReadKind::Quorum => "read that asks for a quorum",
        ReadKind::Replica if read.attempts()[0].facts.is_stale_read() => "stale or follower read",
        ReadKind::Replica => "follower read",
        ReadKind::Scan => "scan",
    };
    format!("the median {peers} takes {}", write_duration(p50_ns))
}
