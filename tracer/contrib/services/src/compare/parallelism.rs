//! Finds lost parallelism: a span whose children overlap less than they used to. That is a
//! regression although no call got slower.
//!
//! The children of a span take between the longest of them, if they are parallel, and their sum, if
//! they are sequential. Where they are on this scale does not depend on how fast they are.

use raftlens_analysis::internal::results::confidence::Confidence;
use raftlens_analysis::internal::results::finding::ComponentPart;
use raftlens_analysis::internal::stats::significance::{Distribution, ln_normal_tail};
use raftlens_analysis::internal::tuning::TUNING;

use super::candidate::{Basis, Blame, Candidate, Context, Periods};
use super::effect::Claim;
use crate::extract::series::{Observation, Series};

/// The children of one span.
struct Children {
    span: Observation,
    count: f64,
    /// Their total duration, and that less the longest, in nanoseconds.
    total_ns: f64,
    range_ns: f64,
    /// 0 if they are parallel, 1 if they are sequential.
    seriality: f64,
}

/// Returns the operations whose calls overlap less in the target period.
pub(super) fn candidates(cx: &Context<'_>, periods: Periods) -> Vec<Candidate> {
    let own =
        cx.series.components.iter().filter(|series| series.key.part == ComponentPart::SelfTime);
    own.filter_map(|series| candidate(cx, periods, series)).collect()
}

fn children(cx: &Context<'_>, span: &Observation) -> Option<Children> {
    let row = cx.data.row(span.row);
    let parent = row.call(span.call).filter(|call| call.children.len() > 1)?;
    let durations_ns = || row.children(parent).iter().map(|child| child.duration_ns as f64);
    let (total_ns, longest_ns) = (durations_ns().sum::<f64>(), durations_ns().fold(0.0, f64::max));
    let covered_ns = parent.duration_ns.saturating_sub(parent.self_ns) as f64;
    let range_ns = total_ns - longest_ns;
    let seriality = ((covered_ns - longest_ns) / range_ns).clamp(0.0, 1.0);
    let count = parent.children.len() as f64;
    (range_ns > 0.0).then_some(Children { span: *span, count, total_ns, range_ns, seriality })
}

fn candidate(cx: &Context<'_>, periods: Periods, series: &Series) -> Option<Candidate> {
    let mut groups: [Vec<Children>; 2] = Default::default();
    for children in series.observations.iter().filter_map(|span| children(cx, span)) {
        if let Some(side) = periods.side(cx.data, children.span.row) {
            groups[side].push(children);
        }
    }
    if groups.iter().any(|group| group.len() < TUNING.min_window_requests) {
        return None;
    }
    let all = |value: fn(&Children) -> f64| {
        groups.each_ref().map(|group| {
            group
                .iter()
                .map(|children| (value(children), children.span.weight))
                .collect::<Distribution>()
        })
    };
    let [now, before] = all(|children| children.seriality);
    let (auc, usual) = (now.superiority(&before), before.median());
    if auc < TUNING.confirmed_auc || now.median() - usual < TUNING.min_seriality_rise {
        return None;
    }
    let lost_ns = |children: &Children| ((children.seriality - usual) * children.range_ns).max(0.0);
    let median_ns = groups[0]
        .iter()
        .map(|children| (lost_ns(children), 1.0))
        .collect::<Distribution>()
        .median();
    let [totals_ns, counts] = [all(|children| children.total_ns), all(|children| children.count)]
        .map(|groups| groups.map(|group| group.median()));
    let variance = (1.0 / now.len() as f64 + 1.0 / before.len() as f64) / 12.0;
    // Calls that got slower, or additional ones, shift the scale too.
    if totals_ns[0] - totals_ns[1] > median_ns * TUNING.max_added_time_ratio
        || counts[0] > counts[1] * (1.0 + TUNING.diffuse_slowdown)
        || ln_normal_tail((auc - 0.5) / variance.sqrt()) > TUNING.strict_alpha.ln()
    {
        return None;
    }
    let (mut claims, mut excess_ns) = (Vec::new(), 0.0);
    for it in &groups[0] {
        let row = cx.data.row(it.span.row);
        let below = row.subtree(it.span.call).split_off(1);
        let path_ns = |call: u32| row.call(call).map_or(0.0, |call| call.path_ns as f64);
        let below_ns: f64 = below.iter().map(|call| path_ns(*call)).sum();
        let ns = lost_ns(it).min(below_ns);
        excess_ns += row.weight * ns;
        let scale = ns / below_ns.max(1.0);
        claims.extend(below.into_iter().map(|call| Claim {
            row: it.span.row,
            call,
            ns: path_ns(call) * scale,
        }));
    }
    let services = vec![cx.data.service(series.key.operation).to_owned()];
    let candidate = Candidate {
        confidence: Confidence::Confirmed,
        blame: Some(Blame { services, ..Blame::default() }),
        is_in_baseline: Some(false),
        ..Candidate::new(Basis::LostParallelism(median_ns), series.key, claims, excess_ns)
    };
    cx.is_material(&candidate, TUNING.min_slowdown).then_some(candidate)
}
