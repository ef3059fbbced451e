//! Writes the figures of a node: its calls and one kind of time, and in a comparison what changed.
//!
//! One run has totals: the time in which any span of the node is open. That cannot exceed the run, and
//! needs no pairing of overlapping slices. For repeated requests, the median of a call says more.

use raftlens_render::internal::{NodeKind, units};

use super::{ChartBuilder, bounded_time, total_time};
use crate::compare::{ChangeKind, FAMILY_WISE_ERROR_RATE, MIN_RELATIVE_CHANGE, classify};
use crate::from_spans::contexts::Figures;
use crate::from_spans::steps::{Step, StepId};

/// A mean of N times the median is printed too. The slower half of the calls then has over 7/8 of the time.
const SKEW_FACTOR: u128 = 4;

impl ChartBuilder<'_> {
    /// Returns the figures that a step shows: those of one run, or of both if they differ.
    fn shown(&self, id: StepId) -> Vec<&Figures> {
        let Step { figures, before, .. } = &self.steps.steps[id];
        match self.change(id) {
            Some(ChangeKind::Removed) => vec![before],
            Some(ChangeKind::Slower | ChangeKind::Faster) => vec![before, figures],
            None if self.has_other_count(id) || self.has_other_median(id) => vec![before, figures],
            Some(ChangeKind::Added) | None => vec![figures],
        }
    }

    /// Returns the text beside the name of a step in SVG.
    pub(super) fn figure(&self, id: StepId) -> String {
        self.figure_with(id, self.distinct_count(id))
    }

    /// Returns that text with another count, or with none.
    pub(super) fn figure_with(&self, id: StepId, count: Option<String>) -> String {
        let times = self.times(id);
        match count.filter(|_| !self.growth.edits.omits_counts) {
            Some(count) if times.is_empty() => count,
            Some(count) => format!("{count} · {times}"),
            None => times,
        }
    }

    fn times(&self, id: StepId) -> String {
        let times = edges(self.shown(id).iter().filter_map(|one| self.time(id, one)));
        if self.has_outermost_times(id) && !times.is_empty() {
            return format!("outermost {times}");
        }
        times
    }

    /// Whether the median of a step lacks some of its calls: those that ran within another.
    fn has_outermost_times(&self, id: StepId) -> bool {
        let lacks_calls =
            |one: &&Figures| one.recursive_calls > 0 && one.latency.count() < one.calls;
        !self.steps.has_totals && self.shown(id).iter().any(lacks_calls)
    }

    /// Returns the count of a step, unless it runs once for each call of its caller.
    fn distinct_count(&self, id: StepId) -> Option<String> {
        let (step, shown) = (&self.steps.steps[id], self.shown(id));
        let counts = edges(shown.iter().map(|one| format!("{}×", units::count(one.calls))));
        let ([call], None) = (&step.callers[..], &step.group) else { return Some(counts) };
        let call = &self.steps.calls[*call];

        let Some(outer) = call.caller.map(|caller| &self.steps.steps[caller]) else {
            let is_once = self.steps.has_totals && shown.iter().all(|one| one.calls == 1);
            return (!is_once).then_some(counts);
        };

        // "22 of 402" would be false if one call of the caller had several of them.
        let [own, all] = [step, outer].map(|it| it.figures.calls + it.before.calls);
        if call.distinct_callers != own {
            return Some(counts);
        }
        if own == all {
            // An outcome is compared with the other outcomes, and not with the branch above it.
            let is_outcome =
                self.steps.operation(id).node.kind == NodeKind::Case && step.calls.is_empty();
            return is_outcome.then_some(counts);
        }
        if self.tree.is_comparison || call.arrivals.inferred > 0 {
            return Some(counts);
        }
        Some(format!("{} of {}", units::count(own), units::count(all)))
    }

    /// Whether the nodes and the title have times.
    pub(super) fn has_times(&self) -> bool {
        !self.tree.is_timeless && !self.growth.edits.omits_times
    }

    /// Returns the line below the name of a step in DOT and Mermaid.
    pub(super) fn measurement(&self, id: StepId) -> Option<String> {
        let shown = self.shown(id);
        let counts = edges(shown.iter().map(|one| format!("{}×", units::count(one.calls))));
        let times = edges(shown.iter().filter_map(|one| self.time(id, one)));
        let is_once = shown.iter().all(|one| one.calls == 1);
        let kind = match self.steps.has_totals {
            true => "total",
            false if self.has_outermost_times(id) => "outermost median",
            false => "median",
        };
        if self.growth.edits.omits_counts {
            return (!times.is_empty()).then(|| format!("{kind} {times}"));
        }

        // An event has no time. Among repeated requests, a single call is an exception.
        let is_implied = self.distinct_count(id).is_none();
        match (is_once, times.is_empty()) {
            (true, true) if is_implied => None,
            (true, false) if is_implied && self.steps.has_totals => Some(times),
            (true, false) => Some(format!("{counts} · {times}")),
            (_, true) => Some(counts),
            (false, false) => Some(format!("{counts} · {kind} {times}")),
        }
    }

    fn time(&self, id: StepId, figures: &Figures) -> Option<String> {
        if !self.has_times() {
            return None;
        }

        // Spans that all have no duration are events, or lack their ends.
        let median_ns = figures.median_ns().filter(|_| figures.latency.sum_ns() > 0)?;
        if self.steps.has_totals {
            // A call that had not ended took longer than its recording shows.
            let is_lower_bound = figures.unfinished > 0 || self.steps.steps[id].is_sampled;
            return Some(bounded_time(figures.open_ns, is_lower_bound));
        }

        // With half of the calls still open, the median grows with them.
        let median = bounded_time(median_ns.into(), figures.unfinished * 2 >= figures.calls);

        // Where a few calls have most of the time, the median alone would hide it.
        let mean_ns = figures.latency.sum_ns() / u128::from(figures.latency.count());
        if mean_ns >= u128::from(median_ns) * SKEW_FACTOR {
            return Some(format!("{median}, mean {}", total_time(mean_ns)));
        }
        Some(median)
    }

    /// Says in words what the figures of the chart are.
    pub(super) fn figures_caption(&self) -> String {
        let (times, subject) = match self.steps.has_totals {
            _ if !self.has_times() => (None, "A step"),
            true => (Some("Total time in which each step runs"), "One"),
            false => (Some("Median time per call"), "A step"),
        };

        let unit = if self.has_counted_frame { "its caller or its frame" } else { "its caller" };
        let counts = format!("{subject} without a count runs once per call of {unit}");
        let counts = (!self.growth.edits.omits_counts).then_some(&*counts);
        Vec::from_iter(times.into_iter().chain(counts)).join(". ")
    }

    /// Returns how a step differs between two runs.
    pub(super) fn change(&self, id: StepId) -> Option<ChangeKind> {
        let Step { figures, before, .. } = &self.steps.steps[id];
        if !self.tree.is_comparison {
            return None;
        }
        if let Some(change) = presence(before, figures) {
            return Some(change);
        }

        if !self.steps.has_totals {
            let alpha = FAMILY_WISE_ERROR_RATE / self.steps.steps.len() as f64;
            return classify([&before.latency, &figures.latency], alpha);
        }

        // Two totals allow no test. A short step varies most, so the change must also show in the run.
        let run_ns = self.growth.roots.first().map_or(0, |root| self.growth.weights[*root]) as f64;
        let least_ns =
            MIN_RELATIVE_CHANGE * (before.open_ns as f64).max(MIN_RELATIVE_CHANGE * run_ns);
        let change =
            if figures.open_ns > before.open_ns { ChangeKind::Slower } else { ChangeKind::Faster };
        (figures.open_ns.abs_diff(before.open_ns) as f64 > least_ns).then_some(change)
    }

    /// Whether the median of a step differs by much of a request. A few calls prove no such change, but
    /// one figure for both runs would be false.
    fn has_other_median(&self, id: StepId) -> bool {
        let medians = |id: StepId| {
            let step = &self.steps.steps[id];
            step.before.median_ns().zip(step.figures.median_ns())
        };
        let Some((before, after)) = medians(id).filter(|_| !self.steps.has_totals) else {
            return false;
        };

        let root = self.growth.roots.first().and_then(|root| medians(self.steps.calls[*root].step));
        let scale_ns = before.max(root.map_or(0, |(before, _)| before));
        before.abs_diff(after) as f64 > MIN_RELATIVE_CHANGE * scale_ns as f64
    }

    /// Whether a step has another number of calls for each call of its caller, between two runs.
    fn has_other_count(&self, id: StepId) -> bool {
        let step = &self.steps.steps[id];
        let caller = self.steps.calls[step.callers[0]].caller.map(|at| &self.steps.steps[at]);
        let [outer_before, outer] = caller.map_or([1, 1], |it| [it.before.calls, it.figures.calls]);

        let before = step.before.calls as f64 / outer_before.max(1) as f64;
        let after = step.figures.calls as f64 / outer.max(1) as f64;
        self.tree.is_comparison && (after - before).abs() > MIN_RELATIVE_CHANGE * before
    }
}

/// Returns whether only one of two runs has some spans.
pub(super) fn presence(before: &Figures, after: &Figures) -> Option<ChangeKind> {
    match (before.calls, after.calls) {
        (0, _) => Some(ChangeKind::Added),
        (_, 0) => Some(ChangeKind::Removed),
        _ => None,
    }
}

/// Joins the figures of one or two runs. Equal ones stand once.
fn edges(figures: impl Iterator<Item = String>) -> String {
    let mut figures = Vec::from_iter(figures);
    figures.dedup();
    figures.join(" → ")
}
