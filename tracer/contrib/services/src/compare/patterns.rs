//! Turns labels into candidates.
//!
//! A structural pattern, such as an N+1 or a stall, is its own evidence, and counts if it slows its
//! requests enough. A wait is labelled only for being long, so it counts only if it dominates most
//! requests that have the operation; otherwise a comparison has to find it.

use std::collections::BTreeMap;

use raftlens_analysis::internal::prepare::NONE;
use raftlens_analysis::internal::stats::Distribution;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{Confidence, Pattern};
use raftlens_model::SpanKind;

use super::candidate::{Basis, Candidate, Context};
use super::effect::{Claim, Rate};
use super::novelty::is_similar;
use crate::extract::row::{Call, Detail, Label, Row};
use crate::extract::series::{ComponentKey, Series};
use crate::tuning::SERVICE_TUNING;

/// A pattern, and its operation or else the name of a stalled process or of a shared pool.
type Identity<'a> = (Pattern, u32, &'a str);
/// A label and the index of its row.
type Labelled<'a> = (u32, &'a Label);

/// Returns a candidate for each pattern that matters.
pub(super) fn candidates(cx: &Context<'_>) -> Vec<Candidate> {
    let mut groups: BTreeMap<Identity<'_>, Vec<Labelled<'_>>> = BTreeMap::new();
    // For each operation, the number and the total duration of the input's requests that call it.
    let mut callers = vec![(0.0, 0.0, NONE); cx.data.operations().len()];
    for (at, row) in (0..).zip(&cx.data.rows) {
        for label in &row.labels {
            let identity = match &label.detail {
                Detail::Stall(stall, _) => (label.pattern, NONE, stall.name.as_str()),
                Detail::Limit(limit, ..) if !limit.shared_by.is_empty() => {
                    (label.pattern, NONE, limit.shared_by.as_str())
                }
                _ => (label.pattern, row.call(label.call).map_or(NONE, |call| call.operation), ""),
            };
            groups.entry(identity).or_default().push((at, label));
        }
        for call in row.calls.iter().filter(|_| (at as usize) < cx.data.current().len()) {
            if let Some(counts) =
                callers.get_mut(call.operation as usize).filter(|caller| caller.2 != at)
            {
                *counts = (counts.0 + row.weight, counts.1 + row.weight * row.net_ns() as f64, at);
            }
        }
    }
    let candidate = |((pattern, operation, _), labels): (Identity<'_>, Vec<Labelled<'_>>)| {
        let (requests, total_ns, _) = callers.get(operation as usize).copied().unwrap_or_default();
        candidate(cx, (pattern, operation), &labels, (requests, total_ns))
    };
    groups.into_iter().filter_map(candidate).collect()
}

fn candidate(
    cx: &Context<'_>,
    (pattern, operation): (Pattern, u32),
    all: &[Labelled<'_>],
    (callers, callers_ns): (f64, f64),
) -> Option<Candidate> {
    let data = cx.data;
    let is_current = |at: u32| (at as usize) < data.current().len();
    let labels = all
        .iter()
        .filter(|(at, label)| is_current(*at) && label.ns >= data.row(*at).least_label_ns());
    let labels: Vec<Labelled<'_>> = labels.copied().collect();
    let (longest_row, longest) = labels.iter().max_by_key(|(_, label)| label.ns)?;
    let row = data.row(*longest_row);
    let key = ComponentKey::new(row, row.call(longest.call)?);
    let excess_ns = labels.iter().map(|(at, label)| data.row(*at).weight * label.ns as f64).sum();
    let requests: f64 =
        labels.chunk_by(|a, b| a.0 == b.0).map(|of_row| data.row(of_row[0].0).weight).sum();
    let median_ns =
        labels.iter().map(|(_, label)| (label.ns as f64, 1.0)).collect::<Distribution>().median();
    let is_prevalent = requests >= callers * SERVICE_TUNING.prevalent_share;
    let is_dominant = is_prevalent
        && excess_ns >= (callers_ns - excess_ns) * SERVICE_TUNING.dominant_ratio
        && median_ns >= SERVICE_TUNING.min_dominant_wait_ns as f64;
    if !pattern.is_structural() && !is_dominant
        || matches!(&longest.detail, Detail::Stall(stall, _) if !stall.has_backlogs && is_shared_wait(cx, &labels))
    {
        return None;
    }
    let claims = labels.iter().flat_map(|(at, label)| claims(*at, data.row(*at), label)).collect();
    let basis = if pattern.is_structural() { Basis::Pattern } else { Basis::DominantWait };
    let mut candidate = Candidate::new(basis, key, claims, excess_ns);
    // Claims include the parent's self time, which a request needs in any case.
    let normal_ns: f64 = labels
        .chunk_by(|a, b| a.0 == b.0)
        .map(|of_row| data.row(of_row[0].0))
        .map(|row| row.weight * row.duration_ns as f64)
        .sum();
    let is_large_share = excess_ns >= (normal_ns - excess_ns) * SERVICE_TUNING.dominant_ratio
        || matches!(pattern, Pattern::RepeatedCalls | Pattern::ConcurrencyLimit)
            && excess_ns >= normal_ns * SERVICE_TUNING.measured_share
            && cx.is_large(&candidate);
    if !is_large_share || !cx.is_material(&candidate, 0.0) || candidate.slowdown(data) == 0.0 {
        return None;
    }
    candidate.pattern = Some((pattern, operation));
    let limit = if let Detail::Limit(limit, ..) = &longest.detail { Some(limit) } else { None };
    candidate.confidence = match pattern {
        Pattern::RepeatedCalls | Pattern::Retries => Confidence::Confirmed,
        Pattern::ConcurrencyLimit if limit.is_some_and(|limit| limit.handoffs.is_some()) => {
            Confidence::Confirmed
        }
        _ if pattern.is_structural() => Confidence::Likely,
        _ => Confidence::Possible,
    };
    let [now, before] = rates(cx, pattern, &labels, all);
    candidate.is_chronic = (pattern == Pattern::RepeatedCalls
        || limit.is_some_and(|limit| limit.is_self_inflicted))
        && now.fraction() > SERVICE_TUNING.prevalent_share;
    candidate.is_in_baseline = Some(is_similar(now, before));
    let is_absent = before.all == 0.0 || now.exceeds(before, TUNING.alpha);
    candidate.is_new = !data.has_baseline()
        || is_absent && (candidate.confidence == Confidence::Confirmed || cx.is_large(&candidate));
    candidate.is_chronic &= !(data.has_baseline() && candidate.is_new);
    Some(candidate)
}

/// Returns the fractions of the input's and the baseline's requests, in the strata of `labels`, that
/// have the pattern at half of its median size or more. The size of an N+1 is its number of calls,
/// which does not depend on how fast they are.
fn rates(
    cx: &Context<'_>,
    pattern: Pattern,
    labels: &[Labelled<'_>],
    all: &[Labelled<'_>],
) -> [Rate; 2] {
    let size = |label: &Label| match pattern {
        Pattern::RepeatedCalls => label.count as f64,
        _ => label.ns as f64,
    };
    let least =
        labels.iter().map(|(_, label)| (size(label), 1.0)).collect::<Distribution>().median() / 2.0;
    let mut roots: Vec<u32> = labels.iter().map(|(at, _)| cx.data.row(*at).root).collect();
    roots.sort_unstable();
    roots.dedup();
    let mut has = vec![false; cx.data.rows.len()];
    all.iter()
        .filter(|(_, label)| size(label) >= least)
        .for_each(|(at, _)| has[*at as usize] = true);
    let mut rates = [Rate::default(); 2];
    for (at, row) in
        cx.data.rows.iter().enumerate().filter(|entry| roots.binary_search(&entry.1.root).is_ok())
    {
        rates[usize::from(cx.data.baseline().contains(&at))]
            .add(row.weight, f64::from(u8::from(has[at])));
    }
    rates
}

/// Returns the calls whose time a label covers.
fn claims(at: u32, row: &Row, label: &Label) -> Vec<Claim> {
    let Some(labelled) = row.call(label.call) else { return Vec::new() };
    let siblings = row.call(labelled.parent).map_or(0..0, |parent| parent.children.clone());
    let is_same = |call: &Call| call.operation == labelled.operation;
    if let Detail::Limit(limit, ..) = &label.detail {
        let own = siblings.filter(|sibling| row.call(*sibling).is_some_and(is_same));
        let calls: Vec<u32> = match (limit.handoffs, limit.is_fan_out) {
            (None, _) if labelled.parent == NONE => vec![label.call],
            (None, _) => own.collect(),
            (Some(_), false) => vec![labelled.parent],
            // While one call waits for a slot, the critical path runs through its siblings.
            (Some(_), true) => {
                own.flat_map(|top| row.subtree(top)).chain([labelled.parent]).collect()
            }
        };
        let path_ns = |call: u32| row.call(call).map_or(0.0, |call| call.path_ns as f64);
        let scale = label.ns as f64 / calls.iter().map(|call| path_ns(*call)).sum::<f64>().max(1.0);
        let claim = |call: u32| Claim { row: at, call, ns: path_ns(call) * scale };
        return calls.into_iter().map(claim).collect();
    }
    let tops: Vec<u32> = match label.pattern {
        Pattern::RepeatedCalls => {
            siblings.filter(|sibling| row.call(*sibling).is_some_and(is_same)).collect()
        }
        Pattern::Retries => siblings
            .filter(|sibling| {
                row.call(*sibling).is_some_and(|other| is_same(other) && other.has_failed)
            })
            .collect(),
        Pattern::OneSlowOfMany => vec![label.call],
        _ => return vec![Claim { row: at, call: label.call, ns: label.ns as f64 }],
    };
    // Loop overhead and backoff are the parent's self time.
    let parent = matches!(label.pattern, Pattern::RepeatedCalls | Pattern::Retries)
        .then_some(labelled.parent);
    let calls = tops.into_iter().flat_map(|top| row.subtree(top)).chain(parent);
    calls
        .filter_map(|call| Some(Claim { row: at, call, ns: row.call(call)?.path_ns as f64 }))
        .collect()
}

/// Whether a process was only idle because all its requests waited in one span. A pause stops requests
/// wherever they are, so mostly in the spans that take most of their time, and it admits no new ones.
fn is_shared_wait(cx: &Context<'_>, labels: &[Labelled<'_>]) -> bool {
    let mut lost_ns: BTreeMap<ComponentKey, f64> = BTreeMap::new();
    for (row, label) in labels.iter().map(|(at, label)| (cx.data.row(*at), label)) {
        if let Some(call) = row.call(label.call).filter(|call| call.kind != SpanKind::Client) {
            *lost_ns.entry(ComponentKey::new(row, call)).or_default() += label.ns as f64;
        }
    }
    let total_ns: f64 = lost_ns.values().sum();
    let Some((key, _)) = lost_ns.iter().find(|(_, ns)| **ns >= total_ns * TUNING.agreement) else {
        return false;
    };
    let normal_ns = |series: &Series| {
        let times: Distribution = series
            .current()
            .iter()
            .map(|observation| (observation.ns, observation.weight))
            .collect();
        times.median() * times.weight()
    };
    let service = cx.data.service(key.operation);
    let own = cx
        .series
        .components
        .iter()
        .filter(|component| cx.data.service(component.key.operation) == service);
    let in_span_ns = cx.series.get(*key).map_or(0.0, normal_ns);
    in_span_ns < own.map(normal_ns).sum::<f64>() * SERVICE_TUNING.min_share
        || admitted_requests(cx, labels, total_ns, in_span_ns)
}

/// Whether requests kept entering a process during its supposed pauses, in which they lost
/// `inside_ns`. By Little's law, a pause catches as many as are normally inside: their total time
/// `normal_ns` over the length of the input. Later ones wait in transit, which traced callers show.
fn admitted_requests(
    cx: &Context<'_>,
    labels: &[Labelled<'_>],
    inside_ns: f64,
    normal_ns: f64,
) -> bool {
    let Some(Detail::Stall(stall, _)) = labels.first().map(|(_, label)| &label.detail) else {
        return false;
    };
    let (mut called_ns, mut transit_ns) = (0.0, 0.0);
    for (row, label) in labels.iter().map(|(at, label)| (cx.data.row(*at), label)) {
        let (Some(root), Some(call)) = (row.calls.first(), row.call(label.call)) else { continue };
        match call.kind {
            SpanKind::Client => transit_ns += label.ns as f64,
            _ if call.process != root.process => called_ns += row.weight * label.ns as f64,
            _ => {}
        }
    }
    let starts_ns = || cx.data.current().iter().map(|row| row.start_ns);
    let period_ns = starts_ns().max().unwrap_or(0) - starts_ns().min().unwrap_or(0);
    let caught = called_ns / stall.total_ns.max(1) as f64;
    let expected = (normal_ns / period_ns.max(1) as f64).max(1.0);
    transit_ns < inside_ns * SERVICE_TUNING.max_transit_ratio
        && caught >= expected * TUNING.novelty_ratio
}
