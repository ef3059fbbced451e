//! Computes the figures of a headline from the requests that its row of the table by cause counts.

use std::collections::BTreeSet;

use raftlens_analysis::internal::results::finding::{FindingLatency, Window};

use crate::compare::candidate::{Basis, Candidate, Context};
use crate::compare::effect::{compare, latency};
use crate::extract::series::{ComponentKey, Observation};
use crate::render::losses::Counted;

/// Returns the latency of the other calls, and of the outliers in the counted requests. `None` for a
/// candidate that compares a period or an attribute, whose headline says which calls it is about.
pub(super) fn outliers(
    cx: &Context<'_>,
    candidate: &Candidate,
    counted: &Counted,
) -> Option<[FindingLatency; 2]> {
    if !matches!(candidate.basis, Basis::Outliers | Basis::Threshold) || candidate.split.is_some() {
        return None;
    }
    let effect = candidate.effects.first()?;
    let calls = cx.series.get(effect.key)?.current();

    // A whole request is one observation, whichever of its calls are claimed.
    let is_of_requests = effect.key == ComponentKey::REQUEST;
    let claims = candidate.claims.iter().filter(|claim| counted.has(claim.row));
    let claimed: BTreeSet<(u32, u32)> =
        claims.map(|claim| (claim.row, if is_of_requests { 0 } else { claim.call })).collect();

    // Only requests of the same operations are comparable.
    let roots: BTreeSet<u32> = claimed.iter().map(|(row, _)| cx.data.row(*row).root).collect();
    let (outliers, others): (Vec<&Observation>, Vec<&Observation>) = calls
        .iter()
        .filter(|call| roots.contains(&cx.data.row(call.row).root))
        .partition(|call| claimed.contains(&(call.row, call.call)));
    if outliers.is_empty() || others.is_empty() {
        return None;
    }
    Some([others, outliers].map(|group| latency(group.iter().map(|call| (call.ns, call.weight)))))
}

/// Returns the period of a regression and the time that it adds to a call, in nanoseconds, if the period
/// that was searched has normal calls at its ends. It has if it is that of another service, or if a burst
/// has fewer requests than the shortest period.
pub(super) fn trimmed_period(
    cx: &Context<'_>,
    candidate: &Candidate,
    counted: &Counted,
) -> Option<(Window, f64)> {
    if candidate.basis != Basis::Regression {
        return None;
    }
    let (searched, effect) = (candidate.window?, candidate.effects.first()?);

    // A regression that is still going on has no end to trim.
    let start_ns = |row: &u32| cx.data.row(*row).start_ns;
    let window = Window {
        since_ns: counted.rows.first().map(start_ns)?,
        until_ns: searched.until_ns.and(counted.rows.last().map(start_ns)),
    };

    let (mut inside, mut trimmed, mut outside) = (Vec::new(), Vec::new(), Vec::new());
    for call in cx.series.get(effect.key)?.current() {
        match start_ns(&call.row) {
            ns if window.contains(ns) => inside.push(*call),
            ns if searched.contains(ns) => trimmed.push(*call),
            _ => outside.push(*call),
        }
    }
    if trimmed.is_empty() || trimmed.iter().any(|call| call.ns >= effect.cutoff_ns()) {
        return None;
    }
    Some((window, compare(effect.key, &inside, &outside)?.shift_ns))
}
