//! Compares the outcomes of calls in two periods: error rates, and spans that end without calls
//! that they used to make, as after an exception that nothing reports.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::confidence::Confidence;
use raftlens_analysis::internal::results::finding::ComponentPart;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_model::SpanKind;

use super::candidate::{Basis, Blame, Candidate, Context, Periods};
use super::effect::Rate;
use crate::extract::series::{ComponentKey, Observation};

/// Most distinct sets of callees per operation. With more, a missing call means nothing.
const SHAPES_MAX: usize = 64;

/// Returns the operations whose error rate rose.
pub(super) fn error_rates(cx: &Context<'_>, periods: Periods) -> Vec<Candidate> {
    let has_failed = |call: &Observation| call.score > 0.0;
    let candidates = cx.series.failures.iter().filter_map(|series| {
        let groups = periods.split(cx.data, series);
        let [now, before] = [0, 1].map(|side| Rate::per_request_rate(&groups[side], has_failed));
        let alpha = if periods == Periods::Baseline { TUNING.alpha } else { TUNING.strict_alpha };
        let has_risen = now.fraction() - before.fraction() >= TUNING.min_share
            && now.exceeds(before, alpha / cx.series.failures.len() as f64)
            && cx.is_new([&groups[0], &groups[1]], has_failed);
        let failed = groups[0].iter().filter(|call| has_risen && has_failed(call));
        let calls: Vec<(u32, u32)> = failed.map(|call| (call.row, call.call)).collect();
        has_risen.then(|| Candidate {
            confidence: Confidence::Confirmed,
            rates: Some([1, 0].map(|side| Rate::new(&groups[side], has_failed).fraction())),
            blame: Some(blame(cx, series.key.operation)),
            ..Candidate::from_outcomes(Basis::Regression, cx.data, series.key, &calls)
        })
    });
    candidates.collect()
}

/// Blames the service that an operation calls if it is a client of exactly one, and else its own.
fn blame(cx: &Context<'_>, operation: u32) -> Blame {
    let all = &cx.series.components;
    let own = all[all.partition_point(|component| component.key.operation < operation)..].iter();
    let calls = own
        .take_while(|component| component.key.operation == operation)
        .filter(|component| component.key.part == ComponentPart::Transit);
    let callees: BTreeSet<&str> = calls.map(|series| cx.data.service(series.key.callee)).collect();
    let service = callees.first().filter(|_| callees.len() == 1).copied();
    Blame {
        services: vec![service.unwrap_or(cx.data.service(operation)).to_owned()],
        ..Blame::default()
    }
}

/// The spans of one operation that call the same set of operations.
#[derive(Default)]
struct Shape {
    /// The weight of the target's and the reference's spans.
    spans: [f64; 2],
    /// The target's spans.
    calls: Vec<(u32, u32)>,
}

/// Returns the operations that more often stop after some of their calls.
pub(super) fn missing_calls(cx: &Context<'_>, periods: Periods) -> Vec<Candidate> {
    let mut operations: BTreeMap<(u32, u32), BTreeMap<Vec<u32>, Shape>> = BTreeMap::new();
    let mut callees = Vec::new();
    for (index, row) in (0..).zip(&cx.data.rows) {
        let Some(side) = periods.side(cx.data, index) else { continue };
        // A client span without its server span may only have lost it.
        let calls = (0..).zip(&row.calls).filter(|entry| {
            entry.1.kind != SpanKind::Client && entry.1.part != ComponentPart::Queue
        });
        for (at, call) in calls {
            callees.clear();
            callees.extend(row.children(call).iter().map(|child| child.operation));
            callees.sort_unstable();
            callees.dedup();
            let shapes = operations.entry((call.operation, row.root)).or_default();
            if !shapes.contains_key(&callees) && shapes.len() <= SHAPES_MAX {
                shapes.insert(callees.clone(), Shape::default());
            }
            if let Some(shape) = shapes.get_mut(&callees) {
                shape.spans[side] += row.weight;
                shape.calls.extend((side == 0).then_some((index, at)));
            }
        }
    }
    let tests = operations.values().map(|shapes| shapes.len() + 1).sum::<usize>();
    let alpha = TUNING.strict_alpha / tests as f64;
    operations.retain(|_, shapes| (2..=SHAPES_MAX).contains(&shapes.len()));
    let mut found: Vec<Candidate> = Vec::new();
    for ((operation, _), shapes) in &operations {
        found.extend(
            shapes.keys().filter_map(|made| truncated(cx, *operation, (shapes, made), alpha)),
        );
    }
    // A span also stops early because one that it called did.
    let origins: BTreeSet<(u32, u32)> = found
        .iter()
        .flat_map(|candidate| &candidate.claims)
        .map(|claim| (claim.row, claim.call))
        .collect();
    let stopped: BTreeSet<u32> = found.iter().map(|candidate| candidate.key.operation).collect();
    found.retain(|candidate| {
        let is_inner = |row: u32, call: u32| {
            let operation = cx.data.row(row).call(call).map(|call| call.operation);
            origins.contains(&(row, call))
                && operation
                    .is_some_and(|id| id != candidate.key.operation && stopped.contains(&id))
        };
        let rows = candidate.claims.chunk_by(|a, b| a.row == b.row);
        let echoes = rows
            .clone()
            .filter(|claims| claims.iter().any(|claim| is_inner(claim.row, claim.call)));
        (echoes.count() as f64) < rows.count() as f64 * TUNING.echo_share
    });
    found
}

/// Tests whether more of the spans that make the calls `made` stop there, which they rarely did.
/// A call that was optional before, such as the query behind a cache, is no sign of an early return.
fn truncated(
    cx: &Context<'_>,
    operation: u32,
    (shapes, made): (&BTreeMap<Vec<u32>, Shape>, &Vec<u32>),
    alpha: f64,
) -> Option<Candidate> {
    let own = shapes.get(made)?;
    let total = [0, 1].map(|side| shapes.values().map(|shape| shape.spans[side]).sum::<f64>());
    let longer = shapes.iter().filter(|(all, _)| {
        all.len() > made.len() && made.iter().all(|callee| all.contains(callee))
    });
    let (complete, usual) = longer.clone().max_by(|a, b| a.1.spans[1].total_cmp(&b.1.spans[1]))?;
    let weight = own.spans[0] / own.calls.len().max(1) as f64;
    let [now, before] = [0, 1].map(|side| {
        let reached =
            own.spans[side] + longer.clone().map(|(_, shape)| shape.spans[side]).sum::<f64>();
        Rate::from_totals(own.spans[side], reached, weight)
    });
    let rates = [1, 0].map(|side| own.spans[side] / total[side].max(1.0));
    if usual.spans[1] < total[1] * TUNING.min_share
        || before.fraction() > TUNING.max_baseline_rate
        || rates[1] - rates[0] < TUNING.min_share
        || !now.exceeds(before, alpha)
    {
        return None;
    }
    let missing = complete.iter().filter(|callee| !made.contains(callee)).copied().collect();
    let key = ComponentKey { operation, ..ComponentKey::REQUEST };
    let candidate =
        Candidate::from_outcomes(Basis::MissingCalls(missing), cx.data, key, &own.calls);
    Some(Candidate {
        rates: Some(rates),
        blame: Some(blame(cx, operation)),
        excess_ns: 0.0,
        ..candidate
    })
}
