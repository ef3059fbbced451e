//! Stage 5: turns candidates into findings, with counts, examples and text.

pub(crate) mod advice;
mod details;
pub(super) mod losses;
pub(super) mod patterns;
pub(super) mod text;

use std::borrow::Cow;
use std::ops::Range;

use raftlens_analysis::internal::prepare::NONE;
use raftlens_analysis::internal::results::{ChangedPart, FindingLatency, FindingTable};
use raftlens_analysis::internal::stats::Bursts;
use raftlens_analysis::{
    Component, ComponentPart, Confidence, Counts, Details as FindingDetails, Finding, Impact,
    Novelty, Pattern, Place, ServiceDetails, ShareOf,
};

use super::compare::candidate::{Basis, Candidate, Context};
use super::compare::effect::{Effect, latency};
use super::compare::novelty::is_in_baseline;
use super::extract::row::Detail;
use super::extract::series::ComponentKey;
use super::select::slow::Slow;
use crate::render::details::Details;
use crate::render::losses::Counted;
use crate::tuning::SERVICE_TUNING;

/// Most example traces of a finding.
const EXAMPLES_MAX: usize = 3;
/// Most components that are listed for a regression.
const PARTS_MAX: usize = 32;
/// The least share of a `possible` finding beside others: what the report would print as 1%.
const MIN_GUESSED_SHARE: f64 = 0.01;

/// Returns the rows that a candidate fails or slows noticeably, with their excess time in nanoseconds.
pub(super) fn affected_rows(cx: &Context<'_>, candidate: &Candidate) -> Vec<(u32, f64)> {
    let mut rows = candidate.per_request(cx.data);
    let is_noticeable = |(row, ns): &(u32, f64)| {
        *ns >= cx.data.row(*row).net_ns() as f64 * SERVICE_TUNING.noticeable_share
    };
    if !candidate.is_outcome() && rows.iter().any(is_noticeable) {
        rows.retain(is_noticeable);
    }
    rows
}

/// Below this fraction of the excess latency, a subset may be minor: the ordinary tail is then more than
/// three times as large.
const MINOR_SHARE: f64 = 0.25;
/// A step that is an order of magnitude slower in a subset is a defect, whatever the other steps do.
const NEVER_MINOR_RATIO: u64 = 10;

/// A finding without its text, which needs its row of the table by cause.
pub(super) struct Draft<'a> {
    pub(super) finding: Finding,
    pub(super) candidate: &'a Candidate,
    details: Details,
}

impl Draft<'_> {
    /// Writes the text, with the figures of the requests behind its row of the table by cause.
    pub(super) fn describe(self, cx: &Context<'_>, counted: &Counted) -> Finding {
        let Draft { mut finding, candidate, mut details } = self;

        let mut candidate = Cow::Borrowed(candidate);
        if !counted.rows.is_empty() && !candidate.is_outcome() {
            details.narrow(cx, &candidate, counted);
            if let Some(latency) = counted.outliers(cx, &candidate) {
                candidate.to_mut().effects[0].latency = latency;
                restate_table(cx, &candidate.effects[0], &mut finding);
            }
        }
        text::describe(cx, (&candidate, &details), counted, &mut finding);

        if let Some(Detail::Stall(stall, _)) = details.label.as_ref().map(|label| &label.detail) {
            let service = stall.name.clone();
            finding.component =
                Component { service, part: ComponentPart::Request, ..Component::default() };
        }
        finding
    }
}

/// Gives the first row of a finding's table the figures of its headline.
fn restate_table(cx: &Context<'_>, effect: &Effect, finding: &mut Finding) {
    if let FindingDetails::Service(ServiceDetails { table: Some(table), .. }) = &mut finding.details
        && let Some(first) = table.rows.first_mut()
        && first.1 != effect.latency
    {
        *first = (text::place(cx, effect.key), effect.latency);
    }
}

/// Builds the findings of candidates; with `keeps_requests`, including their lists of requests.
pub(super) fn drafts<'a>(
    cx: &Context<'_>,
    candidates: &'a [Candidate],
    slow: &Slow,
    keeps_requests: bool,
) -> Vec<Draft<'a>> {
    let mut drafts: Vec<Draft<'a>> =
        candidates.iter().map(|candidate| draft(cx, candidate, slow, keeps_requests)).collect();

    // A guess about the edge of another finding is no second cause.
    let is_remainder = |Draft { finding, candidate, .. }: &Draft<'_>| {
        finding.confidence == Confidence::Possible
            && finding.impact.share_of == ShareOf::ExcessTime
            && candidate.excess_ns < slow.excess_ns * MIN_GUESSED_SHARE
    };
    if !drafts.iter().all(is_remainder) {
        drafts.retain(|draft| !is_remainder(draft));
    }
    drafts
}

/// Whether a subset of the requests is slower at all times, but not enough to matter: it adds less than
/// their usual duration, stays within the latency of the others, and is a small part of the tail.
pub(super) fn is_minor(cx: &Context<'_>, candidate: &Candidate, slow: &Slow) -> bool {
    // A threshold or a baseline says what matters to the user.
    let has_reference = cx.threshold_ns.is_some() || cx.data.has_baseline();
    let is_subset =
        candidate.split.is_some() && candidate.window.is_none() && !candidate.is_outcome();
    if has_reference || !is_subset || candidate.excess_ns >= slow.excess_ns * MINOR_SHARE {
        return false;
    }

    // Noise in other steps can hide that step in the latency of whole requests.
    if candidate.effects.first().is_some_and(is_far_slower) {
        return false;
    }

    let affected = affected_rows(cx, candidate);
    let mut is_affected = vec![false; cx.data.current().len()];
    affected.iter().for_each(|(row, _)| is_affected[*row as usize] = true);
    let Some([others, own]) = root_latency(cx, candidate, &is_affected).1 else { return false };
    own.p50_ns < others.p99_ns && own.p50_ns < others.p50_ns.saturating_mul(2)
}

fn is_far_slower(effect: &Effect) -> bool {
    let [others, own] = effect.latency;
    own.p50_ns >= others.p50_ns.saturating_mul(NEVER_MINOR_RATIO)
}

/// Returns the total that a candidate's share is of. Time is excess only if typical requests, or
/// those of the baseline, do not lose it.
fn share_of(cx: &Context<'_>, candidate: &Candidate, slow: &Slow) -> ShareOf {
    let is_typical = match cx.data.has_baseline() {
        true => !candidate.is_new,
        false => {
            !slow.is_delayed.contains(&true)
                || candidate.is_chronic
                || candidate.window.is_none()
                    && candidate.excess_ns > slow.excess_ns * SERVICE_TUNING.volume_ratio
        }
    };
    match candidate.is_outcome() || candidate.is_absence() {
        true => ShareOf::Requests,
        false if is_typical => ShareOf::AllTime,
        false => ShareOf::ExcessTime,
    }
}

fn draft<'a>(
    cx: &Context<'_>,
    candidate: &'a Candidate,
    slow: &Slow,
    keeps_requests: bool,
) -> Draft<'a> {
    let data = cx.data;
    let mut affected = affected_rows(cx, candidate);
    let mut is_affected = vec![false; data.current().len()];
    affected.iter().for_each(|(row, _)| is_affected[*row as usize] = true);
    let has = members(cx, candidate).unwrap_or_else(|| is_affected.clone());
    let is_slow = |row: usize| match candidate.is_outcome() {
        true => data.rows[row].has_failed,
        false => slow.is_slow[row],
    };
    let mut sums = [[0.0; 2]; 2];
    for (at, row) in data.current().iter().enumerate() {
        let group = &mut sums[usize::from(!is_slow(at))];
        *group = [group[0] + if has[at] { row.weight } else { 0.0 }, group[1] + row.weight];
    }
    // The sample gives the proportions, and the report has exact totals.
    if !candidate.is_outcome() {
        for (group, total) in sums.iter_mut().zip([slow.count, cx.requests - slow.count]) {
            if group[1] > 0.0 {
                *group = [group[0] / group[1] * total, total];
            }
        }
    }
    let counts = Counts::rounded(sums[0], sums[1]);
    let is_harmed = |row: usize| is_slow(row) || !candidate.is_outcome() && slow.is_delayed[row];
    let has_harmed = (0..has.len()).any(|row| has[row] && is_harmed(row));
    let is_listed = |row: usize| has[row] && (!has_harmed || is_harmed(row));
    let weight: f64 = affected.iter().map(|(row, _)| data.row(*row).weight).sum();
    // The clearest example is the one in which the finding takes the largest share.
    let clarity = |(row, ns): &(u32, f64)| ns / data.row(*row).duration_ns.max(1) as f64;
    affected.sort_by(|a, b| clarity(b).total_cmp(&clarity(a)));
    let examples = affected.iter().map(|entry| entry.0).filter(|row| is_listed(*row as usize));
    let examples: Vec<u32> = examples.take(EXAMPLES_MAX).collect();
    let details = Details::new(cx, candidate);
    let key = details.key;
    let predicates =
        candidate.split.iter().flat_map(|split| [&split.condition].into_iter().chain(&split.also));
    let mut predicates = predicates.map(|condition| cx.splitter.predicate(*condition));
    let share_of = share_of(cx, candidate, slow);
    let novelty = match candidate.is_new {
        _ if !data.has_baseline() => None,
        true => Some(Novelty::New),
        false => is_in_baseline(cx, candidate).then_some(Novelty::Preexisting),
    };
    let mut finding = Finding {
        windows_ns: windows_ns(cx, &affected),
        kind: details.kind(candidate),

        confidence: candidate.confidence,
        component: data.component(key.operation, key.part, key.callee),
        impact: Impact {
            excess_ns: candidate.excess_ns as u64,
            share: match share_of {
                ShareOf::Requests => weight / cx.requests,
                ShareOf::AllTime => (candidate.excess_ns / cx.total_ns.max(1.0)).min(1.0),
                // That takes the other findings too: see `losses.rs`.
                ShareOf::ExcessTime => 0.0,
            },
            share_of,
            affected: weight.round() as u64,
            counts,
            error_rates: candidate.rates,
            novelty,
            is_inconclusive: data.has_baseline() && novelty.is_none(),
            is_minor: is_minor(cx, candidate, slow),
            ..Impact::default()
        },
        details: FindingDetails::Service(ServiceDetails {
            suspects: candidate
                .suspects
                .as_ref()
                .map(|suspects| suspects.services.clone())
                .unwrap_or_default(),
            pattern: details.pattern,
            predicate: predicates.next(),
            also: predicates.collect(),
            window: candidate.window,
            table: table(cx, candidate, &is_affected),
            parts: parts(cx, candidate),
            culprits: examples.iter().map_while(|row| details.culprit(cx, *row)).collect(),
        }),

        examples: examples.iter().map(|row| data.row(*row).trace_id).collect(),
        requests: (0..has.len())
            .filter(|row| keeps_requests && is_listed(*row))
            .map(|row| data.rows[row].trace_id)
            .collect(),
        ..Finding::empty()
    };

    finding.at_fault = Vec::from_iter(place_at_fault(&finding, &details));
    Draft { finding, candidate, details }
}

/// Marks the rows that have a candidate's predicate.
fn members(cx: &Context<'_>, candidate: &Candidate) -> Option<Vec<bool>> {
    let condition = candidate.split.as_ref()?.condition;
    let mut scratch = Vec::new();
    let has = (0..).zip(cx.data.current()).map(|(at, row)| {
        let calls = (0..).zip(&row.calls).filter(|(call, member)| {
            *call == 0
                || member.operation == candidate.key.operation
                || candidate.effects.iter().any(|effect| effect.key.operation == member.operation)
        });
        calls
            .into_iter()
            .any(|(call, _)| cx.splitter.test(condition, (at, call), &mut scratch) == Some(true))
    });
    Some(has.collect())
}

/// Tabulates the main component, and the root operation with the most affected requests.
fn table(cx: &Context<'_>, candidate: &Candidate, is_affected: &[bool]) -> Option<FindingTable> {
    let data = cx.data;
    if candidate.is_outcome() || candidate.is_absence() || candidate.basis == Basis::DominantWait {
        return None;
    }
    let (root, of_root) = root_latency(cx, candidate, is_affected);
    let effect = candidate.effects.first().filter(|effect| effect.key != ComponentKey::REQUEST);
    let mut rows: Vec<_> =
        effect.map(|effect| (text::place(cx, effect.key), effect.latency)).into_iter().collect();
    rows.extend(of_root.map(|groups| (data.label(root), groups)));

    // If the period has ended, the other requests may all have come after it.
    let has_ended = candidate.window.is_some_and(|window| window.until_ns.is_some());
    let columns = if !is_over_time(candidate) {
        ["others", "affected"]
    } else if has_ended && !data.has_baseline() {
        ["other times", "during"]
    } else {
        ["before", "after"]
    };
    (!rows.is_empty()).then(|| FindingTable { columns: columns.map(str::to_owned), rows })
}

/// Whether a candidate compares two periods, and not two kinds of request.
fn is_over_time(candidate: &Candidate) -> bool {
    matches!(candidate.basis, Basis::Regression | Basis::Global | Basis::MoreCalls(_))
}

/// Returns the root operation with the most affected requests and, if it has both, the latency of its
/// other requests and of those.
fn root_latency(
    cx: &Context<'_>,
    candidate: &Candidate,
    is_affected: &[bool],
) -> (u32, Option<[FindingLatency; 2]>) {
    let data = cx.data;
    let mut roots = vec![0_usize; data.operations().len()];
    for (row, _) in data.current().iter().zip(is_affected).filter(|pair| *pair.1) {
        roots.get_mut(row.root as usize).into_iter().for_each(|count| *count += 1);
    }
    let root = (0..).zip(roots).max_by_key(|entry| entry.1).map_or(NONE, |entry| entry.0);
    let side = |at: usize| match (is_over_time(candidate), candidate.window, is_affected.get(at)) {
        (true, Some(window), Some(_)) if !data.has_baseline() => {
            Some(window.contains(data.rows[at].start_ns))
        }
        (true, _, current) => Some(current.is_some()),
        (false, _, current) => current.copied(),
    };
    let of_root = [false, true].map(|is_target| {
        let rows = data
            .rows
            .iter()
            .enumerate()
            .filter(|(at, row)| row.root == root && side(*at) == Some(is_target));
        latency(rows.map(|(_, row)| (row.duration_ns as f64, row.weight)))
    });
    (root, of_root.iter().all(|group| group.count > 0).then_some(of_root))
}

fn parts(cx: &Context<'_>, candidate: &Candidate) -> Vec<ChangedPart> {
    let effects = candidate
        .effects
        .iter()
        .filter(|effect| candidate.suspects.is_some() && effect.key != ComponentKey::REQUEST);
    let parts = effects.take(PARTS_MAX).map(|effect| {
        let component = cx.data.component(effect.key.operation, effect.key.part, effect.key.callee);
        ChangedPart {
            service: component.service,
            operation: component.operation,
            to: component.callee,
            more_ns: effect.shift_ns as u64,
            calls: effect.latency[1].count,
        }
    });
    parts.collect()
}

/// Returns the bursts of the affected rows, in nanoseconds since the Unix epoch.
fn windows_ns(cx: &Context<'_>, affected: &[(u32, f64)]) -> Vec<Range<u64>> {
    let mut bursts = Bursts::default();
    for row in affected.iter().map(|(row, _)| cx.data.row(*row)) {
        bursts.add(row.start_ns..row.start_ns.saturating_add(row.duration_ns));
    }

    // Without a request between two bursts, nothing shows that the fault had ended.
    let rows = cx.data.current();
    let before = |ns: u64| rows.partition_point(|row| row.start_ns < ns);
    let mut windows = bursts.windows_ns();
    windows.dedup_by(|next, last| {
        let is_continued = before(last.end) == before(next.start);
        if is_continued {
            last.end = next.end;
        }
        is_continued
    });
    windows
}

/// Returns the process that stalled, the service that regressed, or else where the time went.
fn place_at_fault(finding: &Finding, details: &Details) -> Option<Place> {
    if let Some(Detail::Stall(stall, _)) = details.label.as_ref().map(|label| &label.detail) {
        return Some(match &stall.system {
            Some(system) => Place::Backend { name: stall.name.clone(), system: system.clone() },
            None => Place::Service(stall.name.clone()),
        });
    }

    // A caller that makes too many calls is at fault, however fast each one is.
    let component = &finding.component;
    if finding.service().pattern == Some(Pattern::RepeatedCalls) {
        return Component { part: ComponentPart::Request, ..component.clone() }.place();
    }

    match &finding.service().suspects[..] {
        [caller, callee] => {
            Some(Place::link(Place::Service(caller.clone()), Place::Service(callee.clone())))
        }
        [service] if !service.is_empty() && component.backend.is_none() => {
            Some(Place::Service(service.clone()))
        }
        _ => component.place(),
    }
}
