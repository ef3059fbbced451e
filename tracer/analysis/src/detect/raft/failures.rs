//! The verdict on a read or write that failed, or that succeeded only after a failed attempt.

use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::store_facts::FactKind;
use raftlens_model::{ArcStr, WaitState};

use super::client_side::refusal_cause;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::errors::{
    is_cancellation, is_region_mismatch, is_timeout, known_error,
};
use crate::detect::raft::quorum::SLOW_RATIO;
use crate::detect::raft::verdict::ReadBaseline;
use crate::requests::explanation::{Explanation, Subject};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;

/// The verdict on a request whose client went away before it was slow.
pub(crate) const CANCELLED: &str = "cancelled by the client";

/// The verdict on an error that names no cause.
const REJECTED: &str = "the request was rejected";

const REGION_MISMATCH_HELP: &str = "refresh the client's region cache and retry; that store may also be behind in a split or merge";
const UNKNOWN_ERROR_HELP: &str = "look the error up in that store's log; the spans do not show whether the request or the store was at fault";

/// Whether a cancelled request was slow by then, so that its wait is what needs an explanation.
pub(super) fn was_slow(read: &Attribution, context: &ReadBaseline) -> bool {
    let median_ns = context.answered_ns.get(&read.facts.asked);
    median_ns.is_none_or(|median_ns| read.duration_ns >= median_ns.saturating_mul(SLOW_RATIO))
}

/// Explains a read that failed with `message`, given the verdict on its main wait.
pub(super) fn failure_cause(
    read: &Attribution,
    message: &str,
    wait: Explanation,
    context: &ReadBaseline,
) -> Explanation {
    let (facts, error_type) = (&read.facts, read.facts.error_type.as_deref());
    if facts.has_stale_term() {
        return Explanation::new(Cause::Refused, REJECTED);
    }
    if let Some(blame) = refusal_cause(facts) {
        return blame;
    }
    let Some(error) = known_error(error_type, message) else {
        if is_timeout(error_type, message) {
            return timeout_cause(read, wait, context);
        }
        return unknown_error(facts.error_type.as_ref());
    };

    match error.cause {
        Cause::LeaderChange if facts.is_traced_write() && error_type == Some("leader_changed") => {
            Explanation::new(Cause::LeaderChange, "leader election during the write")
        }
        // Its epoch was current when it was proposed.
        Cause::EpochChange if facts.is_traced_write() && facts.role.is_some() => {
            Explanation::new(Cause::SplitOrMerge, "region split or merge during the write")
        }
        Cause::NoLeader | Cause::LeaderChange => leader_error(read, error.cause, context)
            .unwrap_or_else(|| {
                Explanation::of_error(error, facts.store).at_most(Confidence::Likely)
            }),
        // Many errors have this cause, and each keeps its own sentence.
        Cause::Refused => Explanation {
            subject: facts.error_type.clone().map(Subject::Error),
            help: if error_type.is_some_and(is_region_mismatch) {
                REGION_MISMATCH_HELP
            } else {
                ""
            },
            ..Explanation::of_error(error, facts.store)
        },
        _ => Explanation::of_error(error, facts.store),
    }
}

/// Prints an `error.type` that the table lacks as it is.
fn unknown_error(code: Option<&ArcStr>) -> Explanation {
    // OpenTelemetry's `_OTHER` stands for any error.
    let blame = match code.filter(|code| **code != "_OTHER" && !is_cancellation(code)) {
        Some(code) => Explanation::new(Cause::Refused, format!("{REJECTED} with `{code}`"))
            .about(Subject::Error(code.clone())),
        None => Explanation::new(Cause::Refused, REJECTED),
    };
    if code.is_some_and(|code| is_cancellation(code)) {
        blame
    } else {
        blame.advising(UNKNOWN_ERROR_HELP)
    }
}

fn timeout_cause(read: &Attribution, wait: Explanation, context: &ReadBaseline) -> Explanation {
    let facts = &read.facts;
    if let Some(median) = context.answered_ns.get(&facts.asked)
        && read.duration_ns < *median
    {
        let (waited, median) = (write_duration(read.duration_ns), write_duration(*median));
        return Explanation::new(
            Cause::Deadline,
            format!("timed out after {waited}, below the p50 of {median}"),
        );
    }

    // A request that ran into its deadline has the cause of its wait, if that is known.
    let is_in_quorum = read.in_state_ns(WaitState::Quorum) > read.duration_ns / 2;
    match wait.cause {
        Cause::QuorumSlow if is_in_quorum && wait.at_fault.is_empty() && !facts.asked_leader() => {
            Explanation::new(Cause::QuorumSlow, "timed out waiting for a quorum")
        }
        Cause::Unknown => Explanation::new(Cause::Deadline, "deadline exceeded"),
        _ => wait,
    }
}

/// Says what an error shows about the leader. It speaks only for its own store, and proves no election.
pub(super) fn leader_error(
    read: &Attribution,
    cause: Cause,
    context: &ReadBaseline,
) -> Option<Explanation> {
    let (facts, timelines) = (&read.facts, &context.around.spans.timelines);
    let store = facts.store?;
    if cause == Cause::NoLeader || facts.first_error() == Some("leader_changed") {
        let blame = Explanation::new(Cause::NoLeader, format!("store {store} knew no leader"));
        return Some(blame.naming(store).at_most(Confidence::Likely).advising(
            "check that this store reaches the others, and that a majority of the voters is up",
        ));
    }

    // The store named another leader in its error.
    let at_ns = read.failed_ns();
    let leader = timelines.leader_at(store, facts.region, at_ns).filter(|it| *it != store)?;
    if facts.first_error() != Some("not_leader") {
        return None;
    }

    let elections = timelines.states.in_group(FactKind::Election, facts.region, &(0..at_ns));
    let blame = if elections.iter().any(|election| election.peer == Some(store)) {
        let sentence = format!(
            "requests still sent to store {store}, a former leader, and not to store {leader}"
        );
        Explanation::new(Cause::StaleLeader, sentence)
    } else {
        let sentence = format!("requests sent to store {store}, whose leader is store {leader}");
        Explanation::new(Cause::Refused, sentence)
            .advising("send them to the leader that the error names, or use replica reads")
    };
    Some(blame.naming(store))
}
