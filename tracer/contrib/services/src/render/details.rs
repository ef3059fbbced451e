//! Gathers what the calls of a candidate have in common: a pattern or an error message.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::prepare::NONE;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{ComponentPart, Pattern, ReasonKind};
use raftlens_model::TraceId;

use crate::compare::candidate::{Basis, Candidate, Context};
use crate::compare::effect::Claim;
use crate::detect::holders::{self, Holder};
use crate::extract::busy_time::SelfTime;
use crate::extract::row::{Detail, Label, Row};
use crate::extract::series::ComponentKey;
use crate::render::losses::Counted;
use crate::tuning::SERVICE_TUNING;

/// The common properties of a candidate's calls.
pub(super) struct Details {
    /// The component to name: that of the pattern, if there is one.
    pub(super) key: ComponentKey,
    pub(super) pattern: Option<Pattern>,
    /// The pattern's label of median time.
    pub(super) label: Option<Label>,
    /// For a wait inside a span, the label that says where in the span it is.
    pub(super) position: Option<Label>,
    /// The operation that was running in most pauses of a stall.
    pub(super) running: Option<u32>,
    /// Whether that operation was busy on its thread, or else whether the process records busy time.
    pub(super) blocking: Option<SelfTime>,
    /// The task in the same process that the calls waited for.
    pub(super) holder: Option<Holder>,
    /// Whether an inferred wait put most of the calls on the critical path.
    pub(super) is_awaited: bool,
    /// Whether most of the calls have no server span, so that their transit time is not measured.
    pub(super) is_unanswered: bool,
    /// The most frequent error message.
    pub(super) error: Option<String>,
    /// Whether most of the excess time was busy, idle or before the first poll.
    pub(super) self_time: Option<SelfTime>,
}

/// A label, with its request and the index of that request's row.
#[derive(Clone, Copy)]
struct RowLabel<'a> {
    at: u32,
    row: &'a Row,
    label: &'a Label,
}

impl Details {
    pub(super) fn new(cx: &Context<'_>, candidate: &Candidate) -> Details {
        let labels = pattern_labels(cx, candidate).into_iter();
        let mut labels: Vec<(&Row, &Label)> =
            labels.map(|found| (found.row, found.label)).collect();
        labels.sort_by_key(|(_, label)| label.ns);
        let median = labels.get(labels.len() / 2);
        let explain_label =
            median.and_then(|(row, label)| Some(ComponentKey::new(row, row.call(label.call)?)));
        let key = explain_label.filter(|_| !candidate.is_outcome()).unwrap_or(candidate.key);
        let of_part = match key.part {
            ComponentPart::Transit => Some(Pattern::OnTheWay),
            ComponentPart::Queue => Some(Pattern::Queue),
            ComponentPart::SelfTime | ComponentPart::Request | ComponentPart::Pause => None,
        };
        let own = || candidate.claims.iter().filter(|claim| operation(cx, claim) == key.operation);
        let self_time = common_self_time(cx, own()).filter(|_| key.part == ComponentPart::SelfTime);

        let running = running_operation(cx, &labels);
        let may_have_waited = key.part == ComponentPart::SelfTime
            && self_time != Some(SelfTime::Busy)
            && !candidate.is_outcome()
            && median.is_none_or(|(_, label)| !label.pattern.is_structural());
        let awaited = own().filter(|claim| {
            cx.data.row(claim.row).call(claim.call).is_some_and(|call| call.is_awaited)
        });
        let unanswered = own().filter(|claim| {
            cx.data.row(claim.row).call(claim.call).is_some_and(|call| call.callee == NONE)
        });
        Details {
            key,
            is_unanswered: key.part == ComponentPart::Transit
                && unanswered.count() * 2 > own().count(),
            blocking: blocking(&labels, running),
            holder: may_have_waited
                .then(|| holders::find(cx.data.current(), &Vec::from_iter(own())))
                .flatten(),
            is_awaited: awaited.count() * 2 > own().count(),
            pattern: median.map(|(_, label)| label.pattern).or(of_part),
            label: median.map(|(_, label)| (*label).clone()),
            position: median.and_then(|(row, label)| position(row, label)).cloned(),
            running,
            error: common_error(cx, own()),
            self_time,
        }
    }

    /// Whether the time passed before the first poll of a task, and no pattern explains that.
    pub(super) fn waited_for_worker(&self) -> bool {
        self.self_time == Some(SelfTime::Unscheduled) && self.label.is_none()
    }

    /// Takes the figures of the pattern from the requests that a row of the table by cause counts.
    pub(super) fn narrow(&mut self, cx: &Context<'_>, candidate: &Candidate, counted: &Counted) {
        let mut labels = pattern_labels(cx, candidate);
        labels.retain(|found| counted.has(found.at));
        labels.sort_by_key(|found| found.label.ns);

        // The label must stay one of the component that the finding names.
        let is_named = |found: &RowLabel<'_>| {
            let call = found.row.call(found.label.call);
            call.is_some_and(|call| ComponentKey::new(found.row, call) == self.key)
        };
        labels.retain(is_named);
        if let Some(median) = labels.get(labels.len().saturating_sub(1) / 2) {
            self.label = Some(median.label.clone());
            self.position = position(median.row, median.label).cloned();
        }
    }

    /// Returns the category: what says the most about the cause.
    pub(super) fn kind(&self, candidate: &Candidate) -> ReasonKind {
        let is_change = candidate.suspects.is_some() && !candidate.is_burst();
        match (&candidate.basis, self.pattern) {
            (Basis::Global, _) if is_change => ReasonKind::Changed,
            _ if candidate.is_outcome() && is_change && candidate.split.is_none() => {
                ReasonKind::Changed
            }
            _ if candidate.is_outcome() => ReasonKind::Failures,
            (_, Some(pattern)) if pattern.is_structural() => ReasonKind::Pattern(pattern),
            _ if is_change => ReasonKind::Changed,
            _ if candidate.split.is_some() => ReasonKind::Attribute,
            (_, Some(pattern)) => ReasonKind::Pattern(pattern),
            _ => ReasonKind::SlowOperation,
        }
    }

    /// Returns the trace that held a lock or ran during a stall, for one affected request.
    pub(super) fn culprit(&self, cx: &Context<'_>, row: u32) -> Option<TraceId> {
        if let Some(holder) = &self.holder {
            return holder.traces.get(&row).copied();
        }

        let labels =
            cx.data.row(row).labels.iter().filter(|label| Some(label.pattern) == self.pattern);
        match &labels.max_by_key(|label| label.ns)?.detail {
            Detail::Lock(holder, _) => Some(*holder),
            Detail::Limit(_, holder, _) => {
                Some(*holder).filter(|id| *id != cx.data.row(row).trace_id)
            }
            Detail::Stall(_, pause) => {
                let is_running = |row: &Row, label: &Label| {
                    matches!(&label.detail, Detail::Stall(_, other) if other == pause)
                        && row.call(label.call).map(|call| call.operation) == self.running
                };
                let mut rows = cx.data.current().iter();
                rows.find(|row| row.labels.iter().any(|label| is_running(row, label)))
                    .map(|row| row.trace_id)
            }
            Detail::None | Detail::Gap(_) => None,
        }
    }
}

/// Returns the gap, between log events or before a query, that most of a limit's wait is in.
fn position<'a>(row: &'a Row, wait: &Label) -> Option<&'a Label> {
    let is_inside = matches!(&wait.detail, Detail::Limit(limit, ..) if limit.handoffs.is_none());
    row.labels.iter().find(|gap| {
        is_inside
            && matches!(gap.pattern, Pattern::BetweenMessages | Pattern::BeforeFirstCall)
            && gap.call == wait.call
            && gap.ns >= wait.ns / 2
    })
}

fn operation(cx: &Context<'_>, claim: &Claim) -> u32 {
    cx.data.row(claim.row).call(claim.call).map_or(NONE, |call| call.operation)
}

/// Returns the labels of the candidate's pattern. Without one, those of a descriptive pattern that
/// covers most of the claimed time, on the claimed call or, for a straggler, on an ancestor.
fn pattern_labels<'a>(cx: &Context<'a>, candidate: &Candidate) -> Vec<RowLabel<'a>> {
    let data = cx.data;
    let operation =
        |row: &Row, label: &Label| row.call(label.call).map_or(NONE, |call| call.operation);
    if let Some((pattern, wanted)) = candidate.pattern {
        let mut claimed: Vec<(u32, u32)> =
            candidate.claims.iter().map(|claim| (claim.row, claim.call)).collect();
        claimed.sort_unstable();
        let rows =
            claimed.chunk_by(|a, b| a.0 == b.0).map(|claims| (claims, data.row(claims[0].0)));
        let labels = rows.flat_map(|(claims, row)| {
            let is_claimed =
                move |label: &Label| claims.binary_search(&(claims[0].0, label.call)).is_ok();
            let is_wanted = move |label: &&Label| {
                label.pattern == pattern
                    && match &label.detail {
                        Detail::Limit(limit, ..) if wanted == NONE => !limit.shared_by.is_empty(),
                        _ => operation(row, label) == wanted || wanted == NONE && is_claimed(label),
                    }
            };
            row.labels.iter().filter(is_wanted).map(move |label| RowLabel {
                at: claims[0].0,
                row,
                label,
            })
        });
        return labels.collect();
    }
    let mut groups: BTreeMap<(Pattern, u32), (f64, Vec<_>)> = BTreeMap::new();
    for claim in candidate.claims.iter().filter(|claim| claim.ns > 0.0 && !candidate.is_outcome()) {
        let row = data.row(claim.row);
        let mut ancestors =
            std::iter::successors(Some(claim.call), |at| row.call(*at).map(|call| call.parent));
        let straggler = row.labels.iter().filter(|label| label.pattern == Pattern::OneSlowOfMany);
        let straggler = straggler.clone().next().and_then(|_| {
            ancestors.find_map(|at| straggler.clone().find(|label| label.call == at))
        });
        let is_gap = |label: &&Label| {
            label.call == claim.call
                && matches!(label.pattern, Pattern::BetweenMessages | Pattern::BeforeFirstCall)
        };
        if let Some(label) = straggler.or_else(|| row.labels.iter().find(is_gap)) {
            let group = groups.entry((label.pattern, operation(row, label))).or_default();
            group.0 += claim.ns.min(label.ns as f64);
            group.1.push(RowLabel { at: claim.row, row, label });
        }
    }
    let least_ns = candidate.claims.iter().map(|claim| claim.ns).sum::<f64>()
        * SERVICE_TUNING.common_label_share;
    groups
        .into_values()
        .find(|(ns, _)| *ns >= least_ns)
        .map(|(_, labels)| labels)
        .unwrap_or_default()
}

/// Returns a rare operation that was running for most of the paused time, and so probably caused the
/// pauses. Counting time instead of pauses ignores the short ones of a busy machine.
fn running_operation(cx: &Context<'_>, labels: &[(&Row, &Label)]) -> Option<u32> {
    // The length of each pause in nanoseconds, and the pauses in which each operation was running.
    let mut lengths_ns: BTreeMap<usize, f64> = BTreeMap::new();
    let mut running: BTreeMap<u32, BTreeSet<usize>> = BTreeMap::new();
    for (row, label) in labels {
        if let Detail::Stall(stall, index) = &label.detail
            && let Some(pause) = stall.pauses.get(*index).filter(|_| !stall.has_backlogs)
            && let Some(call) =
                row.call(label.call).filter(|call| call.part == ComponentPart::SelfTime)
        {
            lengths_ns.insert(*index, (pause.end - pause.start) as f64);
            running.entry(call.operation).or_default().insert(*index);
        }
    }
    let min_ns = lengths_ns.values().sum::<f64>() * TUNING.agreement;
    let covered_ns = |(operation, pauses): (u32, BTreeSet<usize>)| {
        let key = ComponentKey { operation, part: ComponentPart::SelfTime, callee: NONE };
        let calls = cx.series.get(key).map_or(0, |series| series.current().len());
        let ns: f64 = pauses.iter().filter_map(|pause| lengths_ns.get(pause)).sum();
        let is_rare = calls as f64 <= pauses.len() as f64 * TUNING.novelty_ratio;
        (is_rare && ns >= min_ns).then_some((operation, ns))
    };
    let causes = running.into_iter().filter_map(covered_ns);
    causes.max_by(|a, b| a.1.total_cmp(&b.1)).map(|(operation, _)| operation)
}

/// Returns `Busy` if the operation that ran during stalls was, and `Idle` if others record busy time.
fn blocking(labels: &[(&Row, &Label)], running: Option<u32>) -> Option<SelfTime> {
    let stalled = labels.iter().filter(
        |(_, label)| matches!(&label.detail, Detail::Stall(stall, _) if stall.system.is_none()),
    );
    let mut calls = stalled.filter_map(|(row, label)| row.call(label.call));
    if calls
        .clone()
        .any(|call| Some(call.operation) == running && call.self_time == Some(SelfTime::Busy))
    {
        return Some(SelfTime::Busy);
    }
    calls.any(|call| call.self_time.is_some()).then_some(SelfTime::Idle)
}

/// Returns the kind of self time that most of the claimed time has.
fn common_self_time<'a>(
    cx: &Context<'_>,
    claims: impl Iterator<Item = &'a Claim> + Clone,
) -> Option<SelfTime> {
    let kind_of = |claim: &Claim| cx.data.row(claim.row).call(claim.call)?.self_time;
    let total_ns: f64 = claims.clone().map(|claim| claim.ns).sum();
    [SelfTime::Busy, SelfTime::Idle, SelfTime::Unscheduled].into_iter().find(|kind| {
        let of_kind = claims.clone().filter(|claim| kind_of(claim) == Some(*kind));
        of_kind.map(|claim| claim.ns).sum::<f64>() > total_ns * TUNING.agreement
    })
}

/// Returns the most frequent error message, if most of the calls failed. It says so if others differ.
fn common_error<'a>(cx: &Context<'_>, claims: impl Iterator<Item = &'a Claim>) -> Option<String> {
    let attributes = &cx.data.attributes;
    let mut counts: BTreeMap<Option<u32>, usize> = BTreeMap::new();
    for claim in claims {
        let row = cx.data.row(claim.row);
        let id = row.call(claim.call).and_then(|call| cx.data.error_id(row, call));
        *counts.entry(id).or_default() += 1;
    }
    let is_only = counts.keys().flatten().count() == 1;
    let messages = counts.into_iter().map(|(id, count)| (count, id.map(|id| attributes.text(id))));
    let message = messages.max()?.1.filter(|message| message != "true")?;
    Some(if is_only { message } else { format!("most often {message}") })
}
