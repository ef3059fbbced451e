//! Decides whether a claim about a store is a cause, and how sure that is.
//!
//! A detector measures a claim against an incident, and these four tests judge the figures. They
//! follow Bradford Hill's criteria of temporality, strength, plausibility and specificity (1965).
//!
//! | confidence | needs |
//! |---|---|
//! | `confirmed` | each test passed, or was not needed |
//! | `likely` | none failed, and one could not be checked |
//! | `possible` | none failed, and two or more could not be checked |

use std::collections::BTreeSet;

use raftlens_analysis::internal::results::Outcome;
use raftlens_analysis::internal::results::figures::percent;
use raftlens_model::internal::duration::write_duration as duration;

/// A cause accounts for at least this share of the excess time. An incident rarely has more than three.
const SHARE_MIN: f64 = 1.0 / 3.0;
/// What has done no harm this many times is routine. Once may have been an incident too slight to see.
const HARMLESS_MIN: usize = 2;

/// Tests that a claim begins no later than its symptom. Times are in nanoseconds, and
/// `resolution_ns` is the most by which the input can misplace one against the other.
pub fn order(claim_ns: u64, symptom_ns: u64, resolution_ns: u64) -> Outcome {
    let late_ns = claim_ns.saturating_sub(symptom_ns);
    if late_ns <= resolution_ns {
        return Outcome::Passed;
    }
    Outcome::Failed(format!("it began {} after the incident", duration(late_ns)))
}

/// Tests the share of the excess time that the claim accounts for.
pub fn size_by_time(share: f64) -> Outcome {
    if share >= SHARE_MIN {
        return Outcome::Passed;
    }
    Outcome::Failed(format!("it accounts for only {} of the excess time", percent(share)))
}

/// Tests the share of the rise in latency that the stages which a claim delays account for.
pub fn size_by_stage(stages: &str, share: f64) -> Outcome {
    if share >= SHARE_MIN {
        return Outcome::Passed;
    }
    Outcome::Failed(format!(
        "only {} of the rise in read latency is in {stages}",
        percent(share.max(0.0))
    ))
}

/// Tests that the most delay which a claim can add reaches the rise in latency, both in seconds.
pub fn size_by_delay(reach_s: f64, rise_s: f64) -> Outcome {
    if reach_s >= rise_s {
        return Outcome::Passed;
    }
    let [reach, rise] = [reach_s, rise_s].map(|seconds| duration((seconds * 1e9) as u64));
    Outcome::Failed(format!("it explains at most {reach} of a rise of {rise}"))
}

/// The members of a Raft group during an incident, by name.
pub struct Roles<'a> {
    pub members: usize,
    /// Those whose requests were slow or failed.
    pub affected: BTreeSet<&'a str>,
    /// Those that led at some time; `None` if the input does not say.
    pub leaders: Option<BTreeSet<&'a str>>,
}

/// Tests that slow requests depend on the members of a claim. A request needs the member that serves
/// it, the leader, and a quorum. A claim without members is about all of them.
pub fn place(claimed: &BTreeSet<&str>, roles: &Roles<'_>) -> Outcome {
    let is_in_every_quorum = claimed.len() * 2 >= roles.members;
    if claimed.is_empty() || is_in_every_quorum || !claimed.is_disjoint(&roles.affected) {
        return Outcome::Passed;
    }

    match &roles.leaders {
        Some(leaders) if !claimed.is_disjoint(leaders) => Outcome::Passed,
        Some(_) if !roles.affected.is_empty() => {
            let names: Vec<&str> = claimed.iter().copied().collect();
            let names = names.join(", ");
            Outcome::Failed(format!(
                "no slow request was served by {names}, or needed it for a quorum"
            ))
        }
        _ => Outcome::Unchecked,
    }
}

/// Tests the number of times that the claim was as true without any harm.
pub fn contrast(harmless: usize) -> Outcome {
    if harmless < HARMLESS_MIN {
        return Outcome::Passed;
    }
    Outcome::Failed(format!("it was as large {harmless} times before, and did no harm"))
}

/// Tests the numbers of times that a message was logged without slow requests, and with them.
pub fn contrast_by_share(harmless: u64, harmful: u64) -> Outcome {
    if harmless < HARMLESS_MIN as u64 || harmless <= harmful {
        return Outcome::Passed;
    }
    let all = harmless.saturating_add(harmful);
    Outcome::Failed(format!(
        "no request was slow at {harmless} of the {all} times that it was logged"
    ))
}

#[cfg(test)]
mod tests {
    use raftlens_analysis::Confidence;
    use raftlens_analysis::internal::results::{CauseTest, Outcomes};

    use super::*;

    #[test]
    fn a_follower_matters_only_to_its_own_requests_or_to_a_quorum() {
        let roles = Roles { members: 5, affected: ["a"].into(), leaders: Some(["b"].into()) };
        let is_passed =
            |claimed: &[&str]| place(&claimed.iter().copied().collect(), &roles) == Outcome::Passed;

        assert!(is_passed(&["a"]) && is_passed(&["b"]) && is_passed(&["c", "d", "e"]));
        assert!(matches!(place(&["c", "d"].into(), &roles), Outcome::Failed(_)));
        assert_eq!(place(&["c"].into(), &Roles { leaders: None, ..roles }), Outcome::Unchecked);
    }

    #[test]
    fn each_unchecked_test_lowers_the_confidence() {
        let mut outcomes = Outcomes {
            order: order(30, 10, 20),
            size: size_by_time(0.9),
            place: Outcome::Passed,
            contrast: contrast(1),
        };
        assert_eq!(outcomes.confidence(), Confidence::Confirmed);
        outcomes.leave_unchecked(CauseTest::Size);
        assert_eq!(outcomes.confidence(), Confidence::Likely);
        outcomes.leave_unchecked(CauseTest::Place);
        assert_eq!((outcomes.confidence(), outcomes.failure()), (Confidence::Possible, None));
    }
}
