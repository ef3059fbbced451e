//! Reports the stalls and outages that no traced request accounts for.

use std::collections::BTreeMap;

use crate::detect::raft::walk::outages::Outage;
use crate::results::cause::{Cause, CauseId};
use crate::results::figures::duration;
use crate::results::finding::Finding;
use crate::results::place::Place;
use crate::stats::periods::{self, length, touching};

/// Adds the outages to the findings on a store, which are sorted by harm.
pub(super) fn add(findings: &mut Vec<Finding>, all: &[Outage]) {
    let mut by_fault: BTreeMap<(CauseId, i64), Vec<&Outage>> = BTreeMap::new();
    for outage in all {
        by_fault
            .entry((outage.fault.cause.fault_kind(), outage.fault.store))
            .or_default()
            .push(outage);
    }

    for outages in by_fault.into_values() {
        let Some(longest) = outages.iter().max_by_key(|it| length(&it.fault.period)) else {
            continue;
        };
        let known = findings.iter().position(|finding| is_about(finding, longest));
        let finding = known.map_or_else(|| finding(longest, &outages), |at| findings.remove(at));

        // A request that arrived at its start would have waited for all of it. A leader holds up all of them.
        let length_ns = length(&longest.fault.period);
        let shorter = findings.iter().position(|other| {
            let harm_ns = if longest.was_leader { other.max_ns } else { other.harm_ns };
            other.affected > 0 && harm_ns < length_ns
        });

        // Failed requests come before a time in which none is known to have failed.
        let failures =
            findings.iter().rposition(|other| other.row.is_some_and(|row| row.failed > 0));
        let shorter = shorter.map(|at| failures.map_or(at, |last| at.max(last + 1)));
        let position = shorter.into_iter().chain(known).fold(findings.len(), usize::min);
        findings.insert(position, finding);
    }
}

/// Whether a finding has the fault of an outage, or requests that met that outage.
fn is_about(finding: &Finding, Outage { fault, .. }: &Outage) -> bool {
    let names_store = finding.at_fault.contains(&Place::Store(fault.store));
    if names_store && finding.cause_id().map(CauseId::fault_kind) == Some(fault.cause.fault_kind())
    {
        return true;
    }

    let is_election = matches!(finding.cause, Some(Cause::LeaderChange | Cause::NoLeader));
    let has_met = match fault.cause {
        CauseId::LeaderChange => is_election || !finding.chain.is_empty(),
        _ => names_store && finding.max_ns >= length(&fault.period) / 2,
    };
    has_met && !touching(&finding.windows_ns, &fault.period).is_empty()
}

/// Returns the finding on the outages of one store that have one cause.
fn finding(longest: &Outage, all: &[&Outage]) -> Finding {
    let Outage { fault, headline, confidence, help, .. } = longest;
    let mut windows_ns = all.iter().map(|outage| outage.fault.period.clone()).collect();
    periods::merge(&mut windows_ns);

    let how_long = match (windows_ns.len(), duration(length(&fault.period))) {
        (1, length) => format!("for {length}"),
        (times, length) => format!("{times} times for up to {length}"),
    };
    let store = fault.store;
    let evidence = match fault.cause.fault_kind() {
        CauseId::LeaderChange => format!(
            "store {store} has no span and sends no message for 12 s, or until the input ends"
        ),
        CauseId::StoreUnreachable => format!("its peers did not hear from it {how_long}"),
        _ => format!("its Raft thread was held up {how_long}"),
    };

    let mut finding = Finding::from_cause(fault.cause, headline.clone(), *confidence);
    finding.at_fault = vec![Place::Store(store)];
    finding.windows_ns = windows_ns;
    finding.evidence = vec![
        evidence,
        "no traced request shows it: a request gets a span only once its store has read it"
            .to_owned(),
    ];
    let advice = help.or(fault.cause.traced_advice()).unwrap_or(fault.cause.next_step());
    finding.help = vec![advice.to_owned()];
    finding
}
