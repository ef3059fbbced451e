//! Decides whether a finding is true of the injected faults.

use raftlens_tracer::analysis::{Finding, Place};

use crate::run::Run;
use crate::scenario::{Fault, Kind};

/// The shortest election timeout of a script, in milliseconds.
const ELECTION_TIMEOUT_MS: u64 = 100;
/// The heartbeat interval of a script, in milliseconds.
const HEARTBEAT_MS: u64 = 20;

/// The labels that say what a read met, and not why. They may name only a store with a fault.
const SYMPTOMS: [&str; 10] = [
    "stale_leader",
    "lease_expired",
    "no_leader",
    "quorum_slow",
    "quorum_voter",
    "head_of_line",
    "store_unreachable",
    "deadline",
    "still_waits",
    "unknown",
];

/// Returns the labels that name a fault.
pub(crate) fn family(fault: &Fault) -> &'static [&'static str] {
    match fault.kind {
        Kind::Disk => &["disk_sync"],
        Kind::Apply => &["apply_lag_leader", "apply_lag_replica"],
        Kind::Thread => &["runtime_stall"],
        Kind::Busy => &["poller_busy", "quorum_voter"],
        // Until its first message arrives, no observer can tell a slower link from a cut one. The
        // timeout runs from the last heartbeat before the delay.
        Kind::SlowFrom | Kind::SlowTo if fault.size_ms + HEARTBEAT_MS < ELECTION_TIMEOUT_MS => {
            &["quorum_network", "read_index_late"]
        }
        Kind::SlowFrom | Kind::SlowTo | Kind::CutFrom | Kind::CutTo | Kind::Isolated => {
            &["partition", "quorum_network", "read_index_late"]
        }
        Kind::Crash => &["member_down", "store_unreachable"],
    }
}

/// Whether a place is the store of a fault, or a link with that store at one end.
pub(crate) fn is_at(fault: &Fault, place: &Place) -> bool {
    place.ends().contains(&Place::Store(fault.store as i64))
}

pub(crate) fn is_named(fault: &Fault, findings: &[Finding]) -> bool {
    findings.iter().any(|finding| {
        family(fault).contains(&finding.label)
            && finding.at_fault.iter().any(|place| is_at(fault, place))
    })
}

pub(crate) fn unsound_findings<'a>(faults: &[Fault], run: &'a Run) -> Vec<&'a Finding> {
    run.findings.iter().filter(|finding| !is_sound(finding, faults, run)).collect()
}

fn is_sound(finding: &Finding, faults: &[Fault], run: &Run) -> bool {
    let claims_election = matches!(finding.label, "leader_change" | "new_leader" | "stale_leader");
    if claims_election && !run.truth.has_election_after(run.truth.start_ns) {
        return false;
    }

    let is_symptom = claims_election || SYMPTOMS.contains(&finding.label);
    let mut fitting = faults.to_vec();
    fitting.retain(|fault| is_symptom || family(fault).contains(&finding.label));
    !fitting.is_empty()
        && finding.at_fault.iter().all(|place| fitting.iter().any(|fault| is_at(fault, place)))
}

#[test]
fn a_finding_on_another_store_or_resource_is_rejected() {
    let run = Run::new(
        "world\nelect n1\nrepeat 5ms for 200ms read n2 k replica\npause apply n2\nwrite n1 k v\n\
         repeat 5ms for 80ms read n2 k replica\nresume apply n2\nrun 10ms",
    );
    let fault = Fault { kind: Kind::Apply, store: 2, start_ms: 200, size_ms: 80 };
    assert!(is_named(&fault, &run.findings) && unsound_findings(&[fault], &run).is_empty());

    for wrong in [Fault { store: 3, ..fault }, Fault { kind: Kind::Disk, ..fault }] {
        assert!(!is_named(&wrong, &run.findings));
        assert_eq!(unsound_findings(&[wrong], &run).len(), 1);
    }
}
