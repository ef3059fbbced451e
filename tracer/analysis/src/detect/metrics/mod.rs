//! Finds incidents in the time series of a store, and names their most upstream cause.
//!
//! | step | decides | file |
//! |---|---|---|
//! | join | which series belong to one member, and which members to one cluster | `join.rs` |
//! | measure | the value of each signal in each interval between scrapes | `curve.rs` |
//! | find | when requests were slow or failed | `episodes.rs` |
//! | compare | which signals changed then, on which member | `compare.rs` |
//! | explain | the first rule whose signal changed enough, and has nothing upstream | `causes.rs` |
//!
//! Signals and rules are data, one table per store in `stores/`. A threshold alone is never a cause:
//! a stage that a process times itself includes its wait for CPU, and grows with the bytes written.
//! Two dumps of a member are a series of two points without time, and so without rates.

mod causes;
mod compare;
mod curve;
mod episodes;
mod incident;
pub(crate) mod join;
pub(crate) mod member;
mod plot;
mod promql;
mod signals;
mod summary;

use std::cmp::Reverse;
use std::sync::Arc;

use raftlens_model::sorting::Order as _;

use crate::results::cause::Cause;
use crate::results::measured::{MeasuredCluster, MeasuredIncident};
use crate::stats::periods::{Period, intersection, overlap};
use curve::Curves;
use episodes::Episode;
use member::Cluster;
pub(crate) use signals::advice;
#[cfg(test)]
pub(crate) use signals::labels;

/// Maximum number of episodes per cluster that are explained; the largest are kept.
const EPISODES_MAX: usize = 20;

/// Judges each cluster. Only incidents that touch `selected_ns` are reported.
pub(crate) fn judge(clusters: &[Cluster], selected_ns: &Period) -> Vec<MeasuredCluster> {
    // A store's callers come first: their waits show when it was slow, if its own metrics do not.
    let (callers, stores): (Vec<_>, Vec<_>) =
        clusters.iter().map(Curves::new).partition(|curves| curves.table.calls.is_some());
    let judge_caller = |curves| judge_cluster(curves, selected_ns, &[]);
    let mut of_callers: Vec<MeasuredCluster> = callers.iter().map(judge_caller).collect();

    let mut judged = Vec::new();
    for curves in &stores {
        let store = &*curves.cluster.store;
        let is_caller = |caller: &Curves<'_>| caller.table.calls.as_deref() == Some(store);
        let of_callers =
            callers.iter().zip(&mut of_callers).filter(|(caller, _)| is_caller(caller));
        let mut of_callers: Vec<&mut MeasuredCluster> =
            of_callers.map(|(_, found)| found).collect();

        // With several clusters of a store, nothing says which one a caller uses.
        if !curves.cluster.name.is_empty() {
            of_callers.clear();
        }
        let incidents = of_callers.iter().flat_map(|caller| &caller.incidents);
        let waits = incidents.filter(|incident| is_wait_for_store(incident));
        let waits: Vec<Period> = waits.flat_map(|incident| incident.windows_ns.clone()).collect();
        let found = judge_cluster(curves, selected_ns, &waits);

        // One fault is one finding.
        let windows = || found.incidents.iter().flat_map(|incident| &incident.windows_ns);
        let is_explained = |wait: &Period| windows().any(|window| overlap(window, wait) > 0);
        for caller in of_callers {
            caller
                .incidents
                .retain(|own| !is_wait_for_store(own) || !own.windows_ns.iter().any(is_explained));
        }
        judged.push(found);
    }

    judged.append(&mut of_callers);
    judged
}

fn is_wait_for_store(incident: &MeasuredIncident) -> bool {
    incident.cause == Cause::QuorumSlow
}

/// Judges one cluster. `waits_ns` are the periods in which its callers waited for it.
fn judge_cluster(
    curves: &Curves<'_>,
    selected_ns: &Period,
    waits_ns: &[Period],
) -> MeasuredCluster {
    let cluster = curves.cluster;
    let period_ns = match cluster.is_timed {
        true => intersection(&cluster.range_ns, selected_ns),
        false => cluster.sampled_ns.clone(),
    };

    let all = episodes::find(curves, waits_ns);
    let mut selected: Vec<&Episode> = all.iter().collect();
    selected.retain(|episode| overlap(&episode.period_ns, &period_ns) > 0);
    selected.order_by_key(|episode| Reverse(episode.weight_ns()));
    selected.truncate(EPISODES_MAX);

    let (mut incidents, mut largest, mut slight) =
        (Vec::<MeasuredIncident>::new(), None, Vec::new());
    for episode in selected {
        let comparison = compare::Comparison::new(curves, episode, &all);
        let Some(new) = incident::explain(&comparison) else {
            slight.push(episode);
            continue;
        };

        largest.get_or_insert(comparison);
        let is_same = |old: &&mut MeasuredIncident| {
            (old.cause, old.kind, &old.at_fault) == (new.cause, new.kind, &new.at_fault)
        };
        match incidents.iter_mut().find(is_same) {
            Some(old) => {
                old.excess_ns = old.excess_ns.saturating_add(new.excess_ns);
                old.windows_ns.extend(new.windows_ns);
                old.windows_ns.order_by_key(|window| window.start);
            }
            None => incidents.push(new),
        }
    }

    let mut found = summary::summarize(curves, &period_ns, largest.as_ref(), &slight);
    found.incidents = incidents.into_iter().map(Arc::new).collect();
    found
}
