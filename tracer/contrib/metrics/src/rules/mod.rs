//! Finds incidents in the metrics of a store, and names their most upstream causes.
//!
//! | step | decides | file |
//! |---|---|---|
//! | join | which series belong to one member, and which members to one cluster | `join.rs`, `snapshots.rs` |
//! | observe | who was a member, and when nothing is known | `membership.rs`, `blind.rs` |
//! | measure | the value of each signal in each interval between scrapes | `measure.rs` |
//! | find | when requests were slow or failed, and which states lasted | `episodes.rs`, `conditions.rs` |
//! | compare | which signals changed then, on which member | `compare.rs` |
//! | account | which stage of TiKV's reads grew | `budget.rs` |
//! | propose | which rules have their conditions met | `causes.rs` |
//! | test | whether such a candidate came first, is large enough, is in the right place, and is unusual | `trial.rs` |
//! | divide | which part of an episode belongs to which cause | `divide.rs` |
//!
//! Signals, guidelines and rules are data, one table per store in `stores/`. Dumps are series of two
//! points without time, and so without rates or an order. A guideline is consulted only where nothing
//! changed, and is at most a possible cause.

mod blind;
mod budget;
pub mod causality;
mod causes;
mod compare;
mod conditions;
mod curve;
mod divide;
mod episodes;
mod facts;
mod findings;
mod guidelines;
mod harm;
mod histogram;
mod incident;
pub mod join;
mod measure;
pub mod member;
mod membership;
mod plot;
mod promql;
mod read_branches;
mod restarts;
mod signals;
pub mod snapshots;
mod summary;
#[cfg(feature = "live")]
pub(crate) mod suspects;
mod trial;

use std::cmp::Reverse;
use std::sync::Arc;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::figures::{count, dated_time_range, time_of_day};
use raftlens_analysis::internal::results::{MeasuredCluster, MeasuredIncident, Recency};
use raftlens_analysis::internal::stats::periods::{Period, overlap};

use compare::Comparison;
use curve::Curves;
use episodes::Episode;
use member::Cluster;

pub use findings::findings;

pub use read_branches::read_branches;
pub use signals::{advice, store_of_panel};

/// Maximum number of episodes per cluster that are explained; the last and the largest are kept.
const EPISODES_MAX: usize = 100;

/// Judges each cluster, and returns them in the same order. Only incidents that touch `selected_ns`
/// are reported.
pub fn judge(clusters: &[Cluster], selected_ns: &Period) -> Vec<MeasuredCluster> {
    // A store's callers come first: their waits show when it was slow, if its own metrics do not.
    let calls = |cluster: &Cluster| signals::table(&cluster.store).calls.as_deref();
    let judge_caller = |cluster| calls(cluster).map(|_| judge_cluster(cluster, selected_ns, &[]));
    let mut judged: Vec<Option<MeasuredCluster>> = clusters.iter().map(judge_caller).collect();

    for (index, cluster) in clusters.iter().enumerate().filter(|(_, own)| calls(own).is_none()) {
        // With several clusters of a store, nothing says which one a caller uses.
        let is_caller =
            |other: &Cluster| calls(other) == Some(&cluster.store) && cluster.name.is_empty();
        let callers = clusters.iter().zip(&mut judged).filter(|(other, _)| is_caller(other));
        let callers: Vec<&mut MeasuredCluster> =
            callers.filter_map(|(_, found)| found.as_mut()).collect();

        judged[index] = Some(judge_with_callers(cluster, selected_ns, callers));
    }

    let mut judged: Vec<MeasuredCluster> = judged.into_iter().flatten().collect();
    number_findings(&mut judged);
    judged
}

/// Judges a store, and removes the waits that it explains from its callers: one fault is one finding.
fn judge_with_callers(
    cluster: &Cluster,
    selected_ns: &Period,
    callers: Vec<&mut MeasuredCluster>,
) -> MeasuredCluster {
    let is_wait = |incident: &MeasuredIncident| incident.id == Cause::QuorumSlow;
    let incidents = callers.iter().flat_map(|caller| &caller.incidents);
    let waits = incidents.filter(|incident| is_wait(incident) && cluster.is_timed);
    let waits_ns: Vec<Period> = waits.filter_map(|incident| incident.period_ns.clone()).collect();
    let found = judge_cluster(cluster, selected_ns, &waits_ns);

    let is_explained = |wait: &MeasuredIncident| {
        found.incidents.iter().any(|own| match (&own.period_ns, &wait.period_ns) {
            (Some(own_ns), Some(wait_ns)) => overlap(own_ns, wait_ns) > 0,
            (_, wait_ns) => wait_ns.is_none(),
        })
    };
    for caller in callers {
        caller.incidents.retain(|own| !is_wait(own) || !is_explained(own));
    }
    found
}

/// Judges one cluster. `waits_ns` are the periods in which its callers waited for it.
fn judge_cluster(cluster: &Cluster, selected_ns: &Period, waits_ns: &[Period]) -> MeasuredCluster {
    let (curves, period_ns) = (&measure::curves(cluster), cluster.period_in(selected_ns));
    let all = episodes::find(curves, waits_ns);

    let mut selected: Vec<&Episode> = all.iter().collect();
    selected.retain(|episode| overlap(&episode.period_ns, &period_ns) > 0);
    let last_ns = selected.iter().map(|episode| episode.period_ns.end).max();
    selected.sort_by_key(|episode| {
        Reverse((Some(episode.period_ns.end) == last_ns, episode.weight_ns()))
    });
    let left_out = selected.split_off(selected.len().min(EPISODES_MAX)).len();

    let (mut incidents, mut elections_ns) = (Vec::new(), Vec::new());
    for episode in selected {
        let comparison = Comparison::new(curves, episode, &all);
        if comparison.is_harmless_election() {
            elections_ns.push(episode.period_ns.end);
            continue;
        }

        incidents.extend(divide::incidents(&comparison));
    }
    incidents
        .retain(|own| own.period_ns.as_ref().is_none_or(|own_ns| overlap(own_ns, &period_ns) > 0));

    let mut notes = Vec::from_iter(elections_ns.iter().max().map(|last_ns| {
        let (times, when) = (count(elections_ns.len(), "time"), time_of_day(*last_ns));
        format!("the leader changed {times} without slow or failed requests, last at {when} UTC")
    }));
    if left_out > 0 {
        notes
            .push(format!("{left_out} smaller incidents were not examined; query a shorter range"));
    }
    if incidents.is_empty() && !period_ns.is_empty() {
        incidents = by_guidelines(curves, &period_ns, &mut notes);
    }
    put_conditions_behind(&mut incidents);
    incidents.sort_by_key(|incident| Reverse(incident.urgency()));

    let mut found = summary::summarize(curves, &period_ns, incidents);
    found.notes.append(&mut notes);
    found
}

/// Marks the conditions that began before a current incident, which matters more.
fn put_conditions_behind(incidents: &mut [MeasuredIncident]) {
    let start_ns = |own: &MeasuredIncident| Some(own.period_ns.as_ref()?.start);
    let current = incidents.iter().filter(|own| own.recency != Recency::Past);
    let latest_ns = current.filter_map(start_ns).max();

    for own in incidents.iter_mut().filter(|own| own.is_condition) {
        let is_open = |ns| own.period_ns.as_ref().is_some_and(|own_ns| own_ns.contains(&ns));
        own.is_background = start_ns(own) < latest_ns && latest_ns.is_some_and(is_open);
    }
}

/// Returns what exceeds a guideline. Where requests or disks were seen to stay as they were, that
/// fails the test of contrast, and is only added to `notes`.
fn by_guidelines(
    curves: &Curves<'_>,
    period_ns: &Period,
    notes: &mut Vec<String>,
) -> Vec<MeasuredIncident> {
    let episode = Episode {
        period_ns: period_ns.clone(),
        is_standing: true,
        is_guideline: true,
        ..Episode::default()
    };
    let found = divide::incidents(&Comparison::new(curves, &episode, &[]));

    let has_baseline = curves.cluster.members.iter().any(|member| !member.is_one_dump);
    let is_measured = curves.has_latency() || curves.of(signals::DEVICE).next().is_some();
    if !(has_baseline && is_measured) {
        return found;
    }

    let cited = found.first().and_then(|incident| incident.evidence.first());
    notes.extend(cited.map(|cited| {
        format!("{} exceeds a guideline, without an incident: {}", cited.node.name, cited.text)
    }));
    Vec::new()
}

/// Puts the incidents at a time first or, without any, the last one shortly before it.
pub fn select(cluster: &mut MeasuredCluster, at_ns: u64) {
    /// An alert fires, and is read, up to this many nanoseconds after its incident has ended.
    const LATE_NS: u64 = 10 * 60 * 1_000_000_000;
    /// Times are printed without their fraction of a second.
    const ROUNDING_NS: u64 = 1_000_000_000;

    let age_ns = |incident: &MeasuredIncident| {
        let period_ns = incident
            .period_ns
            .as_ref()
            .filter(|own_ns| own_ns.start < at_ns.saturating_add(ROUNDING_NS))?;

        // The time in a list is the start of one incident, which may lie within another.
        let is_start = period_ns.start >= at_ns;
        Some((!is_start, at_ns.saturating_sub(period_ns.end)))
            .filter(|(_, age_ns)| *age_ns <= LATE_NS)
    };
    let least = cluster.incidents.iter().filter_map(|incident| age_ns(incident)).min();
    if cluster.period_ns.is_some() && least.is_none_or(|(_, age_ns)| age_ns > 0) {
        let (store, when) = (&cluster.store, dated_time_range(at_ns, at_ns));
        let instead = if least.is_some() { "; this is the last one before that" } else { "" };
        cluster.notes.push(format!("{store} had no incident at {when}{instead}"));
    }
    let Some(least) = least else { return };

    for incident in cluster.incidents.iter_mut().filter(|incident| age_ns(incident) == Some(least))
    {
        Arc::make_mut(incident).is_selected = true;
    }
    cluster.incidents.sort_by_key(|incident| Reverse(incident.urgency()));
}

/// Gives the same number to the incidents of one cluster, cause and place.
fn number_findings(clusters: &mut [MeasuredCluster]) {
    let mut first = 0;
    for MeasuredCluster { incidents, .. } in clusters {
        for index in 0..incidents.len() {
            let own = &incidents[index];
            let is_same = |other: &Arc<MeasuredIncident>| {
                (other.id, &other.at_fault) == (own.id, &own.at_fault)
            };
            let number = first + incidents.iter().position(is_same).unwrap_or(index);
            Arc::make_mut(&mut incidents[index]).finding = number;
        }
        first += incidents.len();
    }
}
