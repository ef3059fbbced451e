//! Finds a call that only some requests of an operation make, and that makes them slow: the query
//! after a cache miss, a token refresh, a fallback. The call itself may be as fast as ever.

use std::collections::BTreeMap;

use raftlens_analysis::internal::prepare::attributes::NONE;
use raftlens_analysis::internal::results::finding::ComponentPart;
use raftlens_analysis::internal::tuning::TUNING;

use super::candidate::{Basis, Candidate, Context};
use super::effect::{Claim, Rate, compare};
use super::novelty::is_similar;
use super::within::burst;
use crate::extract::series::{ComponentKey, Observation};

/// Most operations that are examined: those with the most critical-path time.
const EXAMINED_MAX: usize = 16;

/// Returns the calls that correlate with slow requests.
pub(super) fn candidates(cx: &Context<'_>) -> Vec<Candidate> {
    let data = cx.data;
    // By root operation and operation: the rows that call it, and its critical-path time.
    let mut callers: BTreeMap<(u32, u32), (Vec<u32>, f64)> = BTreeMap::new();
    let mut requests = vec![0; data.operations().len()];
    let mut times_ns = vec![0.0; data.operations().len()];
    for row in data.current() {
        requests.get_mut(row.root as usize).into_iter().for_each(|count| *count += 1);
        for call in row.calls.iter().skip(1) {
            let ns = row.weight * call.subtree_ns as f64;
            times_ns.get_mut(call.operation as usize).into_iter().for_each(|sum| *sum += ns);
        }
    }
    let least_ns = cx.total_ns * TUNING.min_slowdown;
    for (at, row) in (0..).zip(data.current()) {
        for call in row.calls.iter().skip(1).filter(|call| call.part != ComponentPart::Queue) {
            if times_ns.get(call.operation as usize).is_some_and(|ns| *ns >= least_ns) {
                let (rows, ns) = callers.entry((row.root, call.operation)).or_default();
                rows.extend((rows.last() != Some(&at)).then_some(at));
                *ns += row.weight * call.subtree_ns as f64;
            }
        }
    }
    // By operation: the rows of the root operations for which it is optional.
    let mut optional: BTreeMap<u32, (Vec<u32>, f64)> = BTreeMap::new();
    for ((root, operation), (rows, ns)) in callers {
        let all = requests.get(root as usize).copied().unwrap_or(0);
        if all >= rows.len() + TUNING.min_median_requests.max(all / 4) {
            let entry = optional.entry(operation).or_default();
            entry.0.extend(rows);
            entry.1 += ns;
        }
    }
    let mut optional: Vec<_> = optional.into_iter().filter(|entry| entry.1.1 >= least_ns).collect();
    optional.sort_by(|a, b| b.1.1.total_cmp(&a.1.1));
    let examined = optional.into_iter().take(EXAMINED_MAX);
    examined.filter_map(|(operation, (rows, ns))| candidate(cx, operation, rows, ns)).collect()
}

fn candidate(cx: &Context<'_>, operation: u32, mut rows: Vec<u32>, ns: f64) -> Option<Candidate> {
    let data = cx.data;
    rows.sort_unstable();
    let mut roots: Vec<u32> = rows.iter().map(|at| data.row(*at).root).collect();
    roots.sort_unstable();
    roots.dedup();
    let alike = |all: &[Observation]| -> Vec<Observation> {
        let is_alike = |observation: &&Observation| {
            roots.binary_search(&data.row(observation.row).root).is_ok()
        };
        all.iter().filter(is_alike).copied().collect()
    };
    let current = alike(cx.series.requests.current());
    // A request that failed may not have come as far as the call.
    let (target, reference): (Vec<_>, Vec<_>) = (current.iter())
        .filter(|request| !data.row(request.row).has_failed)
        .partition(|request| rows.binary_search(&request.row).is_ok());
    let effect = compare(ComponentKey::REQUEST, &target, &reference)?;
    let [before_ns, after_ns] = effect.latency.map(|group| group.p50_ns as f64);
    let is_cause = effect.auc >= TUNING.confirmed_auc
        && effect.ln_p_value < TUNING.strict_alpha.ln()
        && effect.ratio().min(after_ns / before_ns) >= TUNING.slow_ratio
        && ns >= effect.excess_ns * TUNING.agreement;
    // Requests that call the same operation on another replica instead make no fewer calls.
    let calls_replica = |request: &Observation| {
        let mut calls = data.row(request.row).calls.iter().skip(1);
        calls.any(|call| {
            call.operation != operation && data.name(call.operation) == data.name(operation)
        })
    };
    let [with, without] = [&target, &reference]
        .map(|group| group.iter().filter(|request| calls_replica(request)).count());
    if !is_cause || without >= TUNING.min_requests && with * 2 < target.len() {
        return None;
    }
    let mut claims = Vec::new();
    for at in target.iter().map(|request| request.row) {
        let row = data.row(at);
        let tops = (0..).zip(&row.calls).skip(1).filter(|(_, call)| {
            call.operation == operation
                && row.call(call.parent).is_none_or(|parent| parent.operation != operation)
        });
        for call in tops.flat_map(|(top, _)| row.subtree(top)) {
            claims.extend(row.call(call).map(|found| Claim {
                row: at,
                call,
                ns: found.path_ns as f64,
            }));
        }
    }
    let calls = |request: &Observation| {
        data.row(request.row).calls.iter().skip(1).any(|call| call.operation == operation)
    };
    let baseline = alike(cx.series.requests.baseline());
    let [now, before] = [&current, &baseline].map(|group| Rate::new(group, calls));
    let candidate = Candidate {
        key: ComponentKey { operation, part: ComponentPart::Request, callee: NONE },
        claims,
        excess_ns: effect.excess_ns.min(ns),
        is_new: cx.is_new([&current, &baseline], calls),
        is_in_baseline: Some(is_similar(now, before)),
        window: burst(cx, &target, &reference),
        ..Candidate::from_effects(Basis::ExtraCall, vec![effect])
    };
    cx.is_material(&candidate, TUNING.outlier_slowdown).then_some(candidate)
}
