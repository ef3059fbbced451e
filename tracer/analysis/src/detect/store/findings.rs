//! Turns each fault behind slow and failed Raft reads and writes into a finding, and sorts those by harm.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use raftlens_model::internal::duration::write_duration;

use super::faults::{FaultGroup, Faults, faults};
use super::{headline, outages, placement};
use crate::attribution::timeline::load::Load;
use crate::attribution::timeline::store::MIN_SLOW_NS;
use crate::detect::store::cause_totals::{CauseKey, CauseTotals};
use crate::detect::store::read_totals::ReadTotals;
use crate::results::budget::Population;
use crate::results::cause::Cause;
use crate::results::cause_table::{CauseRow, LargestStep};
use crate::results::confidence::Confidence;
use crate::results::figures::count;
use crate::results::finding::{
    Component, Details, Finding, Impact, Novelty, ReasonKind, StoreDetails,
};
use crate::results::gap::GapKind;
use crate::results::label::FindingLabel;
use crate::results::place::Place;
use crate::results::wait_labels::wait_label;
use crate::stats::periods;
use crate::stats::regression_gate::WorseThan;
use crate::stats::significance::Counts;
use crate::tuning::TUNING;

/// Maximum number of examples.
const MAX_LISTED: usize = 2;
/// Maximum number of places that the evidence counts: the links of a leader of three, both ways.
const MAX_PLACES: usize = 4;
/// A cause with this share of the excess time comes before unexplained waits for the same store.
const MIN_NAMED_SHARE: f64 = 0.15;

/// Returns the findings by descending harm.
pub(crate) fn findings(reads: &ReadTotals, writes: &ReadTotals) -> Vec<Finding> {
    let traced = reads.causes.iter().chain(&writes.causes).filter(|(key, _)| !key.is_logged);
    let excess_ns: f64 = traced.map(|(_, totals)| totals.excess_ns as f64).sum();
    let grouped = faults([reads, writes]).faults;
    let faults = Vec::from_iter(grouped.iter().map(|groups| FindingFault::new(groups)));

    // A failed request counts at least as much as the average request of any finding, however quickly
    // it failed.
    let parts = faults.iter().flat_map(|fault| &fault.parts);
    let failure_ns = parts.map(|part| part.totals.mean_excess_ns()).fold(MIN_SLOW_NS, u64::max);

    // A sample has more requests whenever they are slow, and a part of a recording has fewer outside it.
    let is_sample = reads.is_tail_sampled || writes.is_tail_sampled;
    let is_partial = reads.gaps.iter().any(|gap| gap.kind == GapKind::ShortPeriod);
    let load = (!is_sample && !is_partial).then_some(&reads.load);
    let mut findings: Vec<Finding> = faults
        .into_iter()
        .filter_map(|fault| finding(fault, excess_ns, failure_ns, load))
        .collect();

    // Where sampled spans show a cause for some waits for a store, the others are probably alike.
    let specific = findings.iter().filter(|finding| {
        finding.confidence > Confidence::Possible && finding.impact.share >= MIN_NAMED_SHARE
    });
    let named: Vec<Place> =
        specific.flat_map(|finding| &finding.at_fault).flat_map(Place::ends).cloned().collect();

    // A verdict that only says that spans are missing explains less than any other. Many stores
    // trace their reads in full and their writes as one span.
    findings.sort_by_key(|finding| {
        let coarse = finding.cause_id().filter(|cause| cause.is_coarse());
        let of_writes = coarse.and_then(|cause| writes.causes.get(&CauseKey::traced(cause)));
        let harm_ns =
            finding.impact.harm_ns.saturating_sub(of_writes.map_or(0, |totals| totals.excess_ns));
        let is_vaguer =
            coarse.is_some() && finding.at_fault.first().is_some_and(|place| named.contains(place));
        let harm_ns = finding.confidence.discount(harm_ns);
        (
            finding.cause == Some(Cause::Unknown),
            is_vaguer,
            Reverse((harm_ns, finding.impact.affected)),
        )
    });
    raise_above_stale_leader(&mut findings);
    doubt_symptoms(&mut findings);
    outages::add(&mut findings, &reads.outages);
    if is_sample {
        doubt_network(&mut findings);
    }
    findings.extend(placement::finding(reads));

    if findings.iter().all(|finding| finding.impact.novelty == Some(Novelty::Preexisting)) {
        findings.extend(regression(reads, Population::Reads));
        findings.extend(regression(writes, Population::Writes));
    }
    findings
}

/// Returns the wait in which the slow requests without a finding spent the most time, and the number of
/// requests with a finding that lost time without one too.
pub(crate) fn unexplained(reads: &ReadTotals, writes: &ReadTotals) -> (Option<LargestStep>, u64) {
    let Faults { faults, noise: mut tail } = faults([reads, writes]);
    for group in faults.iter().flatten().filter(|group| group.cause == Cause::Unknown) {
        tail.merge(&group.totals);
    }

    let has_most = tail.is_mostly_one_wait();
    (tail.longest_wait().map(|name| LargestStep { name, has_most }), tail.shared)
}

/// Moves the fault that deposed a leader before the requests that were still sent to that leader. Those go
/// on failing until their client learns of it, so they may well be more.
fn raise_above_stale_leader(findings: &mut [Finding]) {
    let Some(stale) = findings.iter().position(|it| it.cause_id() == Some(Cause::StaleLeader))
    else {
        return;
    };
    let start_ns = |finding: &Finding| finding.extent_ns().map(|extent| extent.start);

    let elections = [Cause::LeaderChange, Cause::NoLeader].map(Cause::as_str);
    let mut last_fault = None;
    for (at, finding) in findings.iter().enumerate().filter(|(at, _)| *at != stale) {
        let mut labels = finding.store().chain.iter().map(String::as_str).chain([finding.label]);
        let has_election = labels.any(|label| elections.contains(&label));
        if has_election && start_ns(finding) <= start_ns(&findings[stale]) {
            last_fault = last_fault.max(Some((start_ns(finding), at)));
        }
    }

    if let Some((_, fault)) = last_fault.filter(|(_, at)| *at > stale) {
        findings[stale..=fault].rotate_right(1);
    }
}

/// Weakens each inferred finding that is small beside the first one, on a store of it and within its
/// episodes. A fault leaves queues and untraced work behind, which a few verdicts mistake for another.
fn doubt_symptoms(findings: &mut [Finding]) {
    let Some((first, others)) = findings.split_first_mut() else { return };
    let stores: Vec<&Place> = first.at_fault.iter().flat_map(Place::ends).collect();

    for finding in others.iter_mut().filter(|finding| finding.confidence < Confidence::Confirmed) {
        let is_concurrent = finding
            .windows_ns
            .iter()
            .all(|window| !periods::touching(&first.windows_ns, window).is_empty());
        let is_nearby =
            finding.at_fault.iter().flat_map(Place::ends).any(|place| stores.contains(&place));
        if is_concurrent && is_nearby && finding.impact.excess_ns < first.impact.excess_ns / 10 {
            finding.confidence = Confidence::Possible;
            finding.evidence.insert(
                1 + usize::from(!finding.store().chain.is_empty()),
                format!("it occurs only during {}, and may be a symptom of that", first.label),
            );
        }
    }
}

/// Weakens each finding on the network in a biased sample, if a larger one is on a store at an end of its
/// links. The network is only what no span explains, and such a sample lacks the short spans of that store.
fn doubt_network(findings: &mut [Finding]) {
    for position in 0..findings.len() {
        let (larger, [network, ..]) = findings.split_at_mut(position) else { return };
        if network.cause != Some(Cause::QuorumNetwork) || network.confidence == Confidence::Possible
        {
            continue;
        }

        let ends: Vec<&Place> = network.at_fault.iter().flat_map(Place::ends).collect();
        let is_at_end = |it: &&Finding| it.at_fault.iter().any(|place| ends.contains(&place));
        let Some(other) = larger.iter().find(is_at_end) else { continue };

        network.confidence = Confidence::Possible;
        network.evidence.insert(
            1 + usize::from(!network.store().chain.is_empty()),
            format!("the input is a sample, so it may be more of {}", other.label),
        );
    }
}

/// The requests that met one fault.
struct FindingFault<'a> {
    /// The cause of most of them.
    cause: Cause,
    /// The reads and then the writes, if there are any.
    parts: Vec<Affected<'a>>,
    /// The links that a partition cut. Others of the same stores may only have been slow meanwhile.
    cut_links: Vec<Place>,
}

/// The reads or the writes that met one fault.
struct Affected<'a> {
    noun: &'static str,
    all: &'a ReadTotals,
    totals: CauseTotals,
}

impl<'a> FindingFault<'a> {
    /// Adds up the groups of one fault.
    fn new(groups: &[FaultGroup<'a>]) -> FindingFault<'a> {
        let cause = groups[0].cause;
        let partitions = groups.iter().filter(|group| group.cause == Cause::Partition);
        let cut_links = partitions.flat_map(|group| group.totals.at_fault()).collect();

        let mut fault = FindingFault { cause, parts: Vec::new(), cut_links };

        for (noun, are_writes) in [("read", false), ("write", true)] {
            let own: Vec<_> =
                groups.iter().filter(|it| it.population.are_writes == are_writes).collect();
            let Some(all) = own.first().map(|group| group.population) else { continue };
            let mut totals = CauseTotals::default();
            own.iter().for_each(|group| totals.merge(&group.totals));

            // The tests of a component are made for a whole cause.
            let of_cause = all.causes.get(&CauseKey::traced(cause));
            totals.evidence = of_cause.map(|it| it.evidence.clone()).unwrap_or_default();
            fault.parts.push(Affected { noun, all, totals });
        }
        fault
    }
}

/// Counts the requests of a finding. `counted` has those whose main cause it is.
fn extent(counted: &str, totals: &CauseTotals) -> String {
    let shared = format!("a smaller part of {}", count(totals.shared, "other request"));
    if totals.count == 0 {
        return format!("{shared}; max {}", write_duration(totals.longest_ns()));
    }

    let mut line = counted.to_owned();
    for (number, outcome) in [(totals.failed, "failed"), (totals.unfinished, "unfinished")] {
        if number > 0 {
            line += &format!(", {number} {outcome}");
        }
    }
    line += &format!("; max {}", write_duration(totals.max_ns));
    if totals.shared > 0 {
        line += &format!("; {shared}");
    }
    line
}

/// Returns the finding on a fault. In its harm, a failed request counts as at least `failure_ns` nanoseconds.
fn finding(
    fault: FindingFault<'_>,
    all_excess_ns: f64,
    failure_ns: u64,
    load: Option<&Load>,
) -> Option<Finding> {
    let FindingFault { cause, mut parts, cut_links } = fault;
    let key = CauseKey::traced(cause);
    let counted =
        parts.iter().filter(|it| it.totals.count > 0).map(|it| count(it.totals.count, it.noun));
    let counted = counted.collect::<Vec<_>>().join(" and ");

    // The chain is that of the reads if they have one.
    let chain = parts.iter().find_map(|part| {
        part.totals.chains.describe(part.noun, part.totals.count + part.totals.shared)
    });

    // The first part provides the example, which should show a caller if the finding names any,
    // and a read that met the consequences of the fault.
    parts.sort_by_key(|part| {
        let has_story = !part.all.are_writes && part.totals.chains.has_effects();
        (part.totals.callers.is_empty(), !has_story, Reverse(part.totals.excess_ns))
    });
    let mut totals = CauseTotals::default();
    parts.iter().for_each(|part| totals.merge(&part.totals));

    let places = totals.places();
    let main = places.first()?;
    let callers = callers(&totals);
    let mut at_fault = totals.at_fault();
    if [cause, main.explanation.cause].contains(&Cause::Partition)
        && at_fault.iter().any(|it| cut_links.contains(it))
    {
        at_fault.retain(|place| cut_links.contains(place));
    }

    let mut headline = headline::headline(cause, &places, &at_fault);
    if let Some(region) = totals.hot_region() {
        headline += &format!(" of region {region}");
    }

    let mut finding = Finding::from_cause(key.cause, headline, totals.confidence());
    let mut details = StoreDetails { callers, ..StoreDetails::default() };
    if chain.is_some() {
        details.chain = chain_labels(key.cause, &parts);
    }
    finding.at_fault = at_fault;
    details.verdicts = headline::verdicts(&totals);
    finding.windows_ns = totals.bursts.windows_ns();
    details.request_rate = load.and_then(|load| load.surge(&finding.windows_ns));

    details.waits = totals.main_waits();
    // A wait that is small beside those of the writes may be a main row of the reads' budget.
    for wait in parts.iter().flat_map(|part| part.totals.main_waits()) {
        if !details.waits.contains(&wait) {
            details.waits.push(wait);
        }
    }
    if let Some((state, place)) = details.waits.first() {
        details.place = (!place.is_empty()).then(|| place.clone());
        finding.component = Component {
            service: place.clone(),
            operation: wait_label(*state).to_owned(),
            ..Component::default()
        };
    }

    details.wait_state = totals.explained_wait();
    let reads = parts.iter().find(|part| !part.all.are_writes);
    details.read_wait_state = reads
        .and_then(|it| it.totals.explained_wait())
        .filter(|it| Some(*it) != details.wait_state);
    details.exit = totals.exit();

    let is_at_fault = |voter: &Place| finding.at_fault.iter().any(|it| it.ends().contains(voter));
    let awaited = totals.awaited.keys().copied().map(Place::Store).filter(|it| !is_at_fault(it));
    details.awaited = awaited.collect();
    details.absent = details.awaited.clone();
    details.absent.retain(|voter| voter.store_id().is_some_and(|id| totals.absent.contains(&id)));
    finding.details = Details::Store(details);

    finding.impact.novelty = novelty(key, &parts);
    finding.impact.excess_ns = totals.excess_ns;
    finding.impact.max_ns = if totals.count > 0 { totals.max_ns } else { totals.longest_ns() };

    // A client that cancels a request has not been failed.
    let failures = if cause == Cause::Cancelled { 0 } else { totals.failed };
    let shortfall_ns = failures.saturating_mul(failure_ns).saturating_sub(totals.failed_excess_ns);
    finding.impact.harm_ns = totals.excess_ns.saturating_add(shortfall_ns);
    finding.impact.share = (totals.excess_ns as f64 / all_excess_ns.max(1.0)).min(1.0);
    finding.impact.affected = totals.count;
    let row = CauseRow::new(totals.count, totals.failed, totals.excess_ns);
    finding.impact.row = Some(CauseRow { shared_requests: totals.shared, ..row });
    let total = |value: fn(&ReadTotals) -> usize| {
        parts.iter().map(|part| value(part.all) as u64).sum::<u64>()
    };
    let (slow, all) = (total(ReadTotals::slow_count), total(ReadTotals::request_count));
    finding.impact.counts =
        Counts { slow_with: totals.count, slow, others_with: 0, others: all.saturating_sub(slow) };

    finding.evidence = vec![extent(&counted, &totals)];
    finding.evidence.extend(chain);
    finding.evidence.extend(
        finding
            .at_fault
            .iter()
            .filter_map(|place| totals.evidence.get(&place.store_id()?).cloned()),
    );
    let of_example =
        main.explanation.evidence.iter().skip(usize::from(main.explanation.chain.is_some()));
    finding.evidence.extend(of_example.map(|line| format!("in the example: {line}")));
    if places.len() > 1 {
        finding.evidence.extend(places.iter().take(MAX_PLACES).map(|place| {
            format!("{}: {}", count(place.count, "request"), place.explanation.headline)
        }));
    }
    finding.evidence.extend(finding.remarks());
    finding.help = vec![main.explanation.help.to_owned()];
    finding.examples = places.iter().take(MAX_LISTED).map(|place| place.example).collect();
    finding.requests = totals.traces;
    Some(finding)
}

/// Returns the label of a cause and those of its consequences.
fn chain_labels(cause: Cause, parts: &[Affected<'_>]) -> Vec<String> {
    let mut causes: BTreeSet<Cause> =
        parts.iter().flat_map(|part| part.totals.chains.causes()).collect();
    causes.retain(|other| *other != cause && other.is_consequence());
    [cause].iter().chain(&causes).map(|cause| cause.as_str().to_owned()).collect()
}

/// Returns the root operations around the requests of a cause, the most frequent first.
fn callers(totals: &CauseTotals) -> Vec<String> {
    let mut callers: Vec<_> = totals.callers.iter().collect();
    callers.sort_by_key(|(_, requests)| Reverse(**requests));
    callers.into_iter().map(|(caller, _)| caller.to_string()).collect()
}

/// A cause is already present if it is a finding of the baseline too, and costs a request less than
/// `novelty_ratio` times as much as there.
fn novelty(cause: CauseKey, parts: &[Affected<'_>]) -> Option<Novelty> {
    let (mut now_ns, mut before_ns, mut stood_out) = (0.0, 0.0, None);
    for part in parts {
        let Some(baseline) = &part.all.baseline else { continue };
        let (excess_ns, is_finding) = baseline.causes.get(&cause).copied().unwrap_or_default();
        now_ns += part.totals.excess_ns as f64 / part.all.request_count().max(1) as f64;
        before_ns += excess_ns;
        stood_out = Some(stood_out == Some(true) || is_finding);
    }
    let is_known = stood_out? && now_ns <= before_ns * TUNING.novelty_ratio;
    Some(if is_known { Novelty::Preexisting } else { Novelty::New })
}

/// Reports a significant rise over the baseline that no new cause accounts for, as when all reads
/// take half as long again. It names the wait state with the most excess time.
fn regression(totals: &ReadTotals, population: Population) -> Option<Finding> {
    // A log has only the slow requests, so its latencies cannot be compared.
    if totals.logged > 0 {
        return None;
    }

    let mut gate = WorseThan::default();
    totals.compare_kinds(&totals.baseline.as_ref()?.kinds, TUNING.min_slowdown, &mut gate);
    let worse = gate.sorted().worse.into_iter().find(|worse| worse.is_latency())?;
    let budget = totals.budget(population);
    let row = budget.rows.iter().max_by_key(|row| row.excess_ns).filter(|row| row.excess_ns > 0)?;
    let added = write_duration(row.excess_ns / budget.requests.max(1));
    let noun = if population == Population::Writes { "write" } else { "read" };
    Some(Finding {
        kind: ReasonKind::Changed,
        label: FindingLabel::Regression.as_str(),
        headline: format!("{} adds {added} to the average {noun}", row.name),
        confidence: Confidence::Confirmed,
        component: row.component.clone(),
        impact: Impact {
            excess_ns: row.excess_ns,
            share: row.excess_ns as f64 / budget.excess_ns.max(1) as f64,
            affected: row.calls,
            novelty: Some(Novelty::New),
            row: Some(CauseRow::new(row.calls, 0, row.excess_ns)),
            ..Impact::default()
        },
        details: Details::Store(StoreDetails {
            wait_state: row.wait_state,
            place: Some(row.component.service.clone()).filter(|place| !place.is_empty()),
            waits: Vec::from_iter(
                row.wait_state.map(|state| (state, row.component.service.clone())),
            ),
            ..StoreDetails::default()
        }),
        evidence: vec![worse.to_string()],
        help: vec![
            "set --threshold to the baseline's p99 for a verdict on each request".to_owned(),
        ],
        ..Finding::empty()
    })
}
