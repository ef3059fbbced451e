//! Reports the outages of a leader that no traced request accounts for.

use raftlens_model::sorting::Order as _;

use crate::account::timeline::outages::{Outages, VanishedLeader};
use crate::account::timeline::store::Activity;
use crate::results::cause::{Cause, CauseId};
use crate::results::confidence::Confidence;
use crate::results::figures::duration;
use crate::results::finding::Finding;
use crate::results::place::Place;
use crate::stats::periods::{length, touching};

/// Adds the outages to the findings on a store. `max_ns` gives the longest request of a finding.
pub(super) fn add(
    findings: &mut Vec<Finding>,
    outages: &Outages,
    max_ns: impl Fn(&Finding) -> u64,
) {
    let stalled = stalls(findings, &outages.stalls, &max_ns);

    let mut found = Vec::new();
    for leader in &outages.vanished {
        // Requests that were rejected meanwhile lost no time, so their finding needs this rank too.
        let position = findings.iter().position(|finding| is_about(finding, leader));
        let finding = position.map_or_else(|| vanished_leader(leader), |at| findings.remove(at));
        found.push((finding, length(&leader.leaderless), position));
    }
    if let Some(finding) = stalled {
        let longest_ns = finding.windows_ns.iter().map(length).max().unwrap_or(0);
        found.push((finding, longest_ns, None));
    }

    // A request that arrived at its start would have waited for all of it.
    for (outage, length_ns, earlier) in found {
        let shorter =
            findings.iter().position(|other| other.affected > 0 && max_ns(other) < length_ns);
        let position = shorter.into_iter().chain(earlier).fold(findings.len(), usize::min);
        findings.insert(position, outage);
    }
}

fn is_about(finding: &Finding, leader: &VanishedLeader) -> bool {
    let is_election = matches!(finding.cause, Some(Cause::LeaderChange | Cause::NoLeader));
    (is_election || !finding.chain.is_empty())
        && !touching(&finding.windows_ns, &leader.leaderless).is_empty()
}

fn vanished_leader(leader: &VanishedLeader) -> Finding {
    let mut finding =
        Finding::from_cause(CauseId::LeaderChange, leader.describe(), Confidence::Likely);
    finding.at_fault = vec![Place::Store(leader.store)];
    finding.windows_ns = vec![leader.leaderless.clone()];
    finding.evidence = vec![format!(
        "store {} has no span and sends no message for 12 s, or until the input ends",
        leader.store
    )];
    finding.help = vec![VanishedLeader::HELP.to_owned()];
    finding
}

/// Returns one finding for the stalls that no request shows. Those that queued up behind one are short.
fn stalls(
    findings: &[Finding],
    all: &[Activity],
    max_ns: impl Fn(&Finding) -> u64,
) -> Option<Finding> {
    let is_explained = |stall: &Activity| {
        findings.iter().any(|finding| {
            max_ns(finding) >= stall.length_ns() / 2
                && !touching(&finding.windows_ns, &stall.period()).is_empty()
        })
    };
    let longest =
        all.iter().filter(|stall| !is_explained(stall)).max_by_key(|stall| stall.length_ns())?;
    let own = all.iter().filter(|stall| stall.store == longest.store && !is_explained(stall));
    let mut windows_ns: Vec<_> = own.map(Activity::period).collect();
    windows_ns.order_by_key(|window| window.start);

    let how_long = match (windows_ns.len(), duration(longest.length_ns())) {
        (1, length) => format!("for {length}"),
        (times, length) => format!("{times} times for up to {length}"),
    };
    let headline = format!(
        "the leader, store {}, stalled {how_long} (blocked worker, GC pause or CPU starvation)",
        longest.store
    );
    let mut finding = Finding::from_cause(CauseId::RuntimeStall, headline, Confidence::Likely);
    finding.at_fault = vec![Place::Store(longest.store)];
    finding.windows_ns = windows_ns;
    finding.evidence = vec![
        "requests that arrived meanwhile waited in its socket, before their spans began".to_owned(),
    ];
    finding.help = vec![Cause::RuntimeStall.next_step().to_owned()];
    Some(finding)
}
