//! Reports the stalls and outages that no traced request accounts for.

use std::collections::BTreeMap;

use raftlens_model::internal::duration::write_duration as duration;

use crate::detect::raft::walk::outages::Outage;
use crate::requests::holdup::Holdup;
use crate::results::cause::Cause;
use crate::results::finding::Finding;
use crate::results::place::{Place, list_stores};
use crate::stats::periods::{self, is_concurrent, length, touching};

/// The outages that are one fault.
struct OutageFault<'a> {
    outages: Vec<&'a Outage>,
    /// The longest of them, with the places and the headline of all.
    main: Outage,
}

impl<'a> OutageFault<'a> {
    fn new(outages: Vec<&'a Outage>) -> Option<OutageFault<'a>> {
        let longest = outages.iter().max_by_key(|it| length(&it.fault.period))?;
        Some(OutageFault { main: (*longest).clone(), outages })
    }

    /// Whether both are stalls of one kind, on different stores at the same time.
    fn is_shared_with(&self, other: &OutageFault<'_>) -> bool {
        let (own, other) = (&self.main, &other.main);
        (own.fault.cause, other.fault.cause) == (Cause::RuntimeStall, Cause::RuntimeStall)
            && own.holdup == other.holdup
            && is_concurrent(&own.fault.period, &other.fault.period)
    }

    fn join(&mut self, other: OutageFault<'a>) {
        self.outages.extend(other.outages);

        let main = &mut self.main;
        main.was_leader |= other.main.was_leader;
        main.at_fault.extend(other.main.at_fault);
        main.at_fault.sort();
        main.at_fault.dedup();

        let stores = Vec::from_iter(main.at_fault.iter().filter_map(Place::store_id));
        main.headline = match main.holdup {
            Some(holdup) => holdup.headline(&stores),
            None => format!("{} stalled together", list_stores(&stores)),
        };
    }
}

/// Adds the outages to the findings on a store, which are sorted by harm.
pub(super) fn add(findings: &mut Vec<Finding>, all: &[Outage]) {
    for OutageFault { outages, main } in faults(all) {
        let known = findings.iter().position(|finding| is_about(finding, &main));
        let finding = known.map_or_else(|| finding(&main, &outages), |at| findings.remove(at));

        let shorter = findings.iter().position(|other| outweighs(&main, other));

        // Failed requests come before a time in which none is known to have failed.
        let failures =
            findings.iter().rposition(|other| other.impact.row.is_some_and(|row| row.failed > 0));
        let shorter = shorter.map(|at| failures.map_or(at, |last| at.max(last + 1)));
        let position = shorter.into_iter().chain(known).fold(findings.len(), usize::min);
        findings.insert(position, finding);
    }
}

/// Whether an outage comes before a finding, although no traced request may show its cost.
fn outweighs(outage: &Outage, other: &Finding) -> bool {
    let (length_ns, impact) = (length(&outage.fault.period), &other.impact);
    if impact.row.is_none() && impact.affected == 0 {
        return other.windows_ns.iter().all(|window| length(window) < length_ns / 2);
    }

    // A request that arrived at its start would have waited for all of it.
    if impact.harm_ns < length_ns {
        return true;
    }

    // A leader holds up every request. At any constant request rate, a fault costs its duration times its
    // mean delay, and that of an outage is half its length.
    let windows_ns = other.windows_ns.iter().map(length).fold(0, u64::saturating_add);
    let lasted_ns = windows_ns.min(impact.excess_ns);
    let cost = u128::from(lasted_ns) * u128::from(impact.excess_ns / impact.affected.max(1));
    outage.was_leader && impact.max_ns < length_ns && cost < u128::from(length_ns).pow(2) / 2
}

/// Groups outages by their cause and places, and joins the stalls that several stores had at once.
fn faults(all: &[Outage]) -> Vec<OutageFault<'_>> {
    let mut alike: BTreeMap<_, Vec<&Outage>> = BTreeMap::new();
    for outage in all {
        let key = (outage.fault.cause.fault_kind(), &outage.at_fault, outage.holdup);
        alike.entry(key).or_default().push(outage);
    }

    let mut faults: Vec<OutageFault<'_>> = Vec::new();
    for fault in alike.into_values().filter_map(OutageFault::new) {
        match faults.iter_mut().find(|known| known.is_shared_with(&fault)) {
            Some(known) => known.join(fault),
            None => faults.push(fault),
        }
    }
    faults
}

/// Whether a finding has the fault of an outage, or requests that met that outage.
fn is_about(finding: &Finding, outage: &Outage) -> bool {
    let fault = &outage.fault;
    let names_store = outage.at_fault.iter().any(|place| finding.at_fault.contains(place));
    let is_concurrent = !touching(&finding.windows_ns, &fault.period).is_empty();
    if finding.headline == outage.headline {
        return true;
    }

    // Holdups share their labels with each other, and with the noise of a machine.
    let has_cause = finding.cause_id().map(Cause::fault_kind) == Some(fault.cause.fault_kind());
    if names_store && has_cause && outage.holdup.is_none() {
        return true;
    }

    let is_election = matches!(finding.cause, Some(Cause::LeaderChange | Cause::NoLeader));
    let has_met = match fault.cause {
        Cause::LeaderChange => is_election || !finding.store().chain.is_empty(),
        _ => names_store && finding.impact.max_ns >= length(&fault.period) / 2,
    };
    has_met && is_concurrent
}

/// Returns the finding on the outages of one fault.
fn finding(main: &Outage, all: &[&Outage]) -> Finding {
    let Outage { fault, headline, confidence, help, .. } = main;
    let mut windows_ns = all.iter().map(|outage| outage.fault.period.clone()).collect();
    periods::merge(&mut windows_ns);

    let how_long = match (windows_ns.len(), duration(length(&fault.period))) {
        (1, length) => format!("for {length}"),
        (times, length) => format!("{times} times for up to {length}"),
    };
    let store = fault.store;
    let extent = match (fault.cause.fault_kind(), main.holdup) {
        (_, Some(Holdup::ProcessPause)) => format!("no thread ran {how_long}"),
        (_, Some(Holdup::BlockedRuntime)) => format!("it ran no task {how_long}"),
        (_, Some(Holdup::CpuStarvation)) => format!("a thread waited for a CPU {how_long}"),
        (Cause::LeaderChange, _) => format!(
            "store {store} has no span and sends no message for 12 s, or until the input ends"
        ),
        (Cause::StoreUnreachable | Cause::OutOfSpace, _) => {
            format!("its peers did not hear from it {how_long}")
        }
        (Cause::Engine | Cause::EngineBlocks, _) if fault.name == "engine reads" => {
            format!("engine reads blocked the callers' runtime {how_long}")
        }
        _ if main.at_fault.len() != 1 => format!("their Raft threads were held up {how_long}"),
        _ => format!("its Raft thread was held up {how_long}"),
    };

    let mut finding = Finding::from_cause(fault.cause, headline.clone(), *confidence);
    finding.at_fault.clone_from(&main.at_fault);
    finding.windows_ns = windows_ns;
    finding.evidence = vec![extent];
    finding.evidence.extend(main.evidence.iter().cloned());
    finding.evidence.push(
        "no traced request shows it: a request gets a span only once its store has read it"
            .to_owned(),
    );
    let advice = help.or(fault.cause.traced_advice()).unwrap_or(fault.cause.next_step());
    finding.help = vec![advice.to_owned()];
    finding
}
