//! Draws the self time on the critical path of a request of any service.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;

use raftlens_analysis::Pattern;
use raftlens_analysis::internal::attribution::{CriticalPath, Step, StepKind};
use raftlens_analysis::internal::stats::periods::{length, overlap};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanView as _;

use super::{Drawing, MAX_BARS, SELF_TIME_DIVISORS};
use crate::request_view::wording::timed;
use crate::request_view::{ActivationKind, Emphasis, Label};

/// Within one process, an operation is labelled from 1/N of the request: 25 labels fill a screen.
const LOCAL_LABEL_DIVISOR: u64 = 25;

impl Drawing<'_> {
    /// Draws the self time on the critical path, labelling the longest step of each span.
    pub(super) fn draw_self_times(&mut self, path: &CriticalPath) {
        let is_drawn = |step: &&Step| {
            let is_local = step.doing == StepKind::Running || self.calls.of(step.span).is_none();
            let call = self.calls.within(step.span).filter(|call| !self.focus.calls.contains(call));
            is_local && !self.calls.is_transit(step.span) && call.is_some()
        };
        let mut steps: Vec<Step> = path.steps.iter().filter(is_drawn).copied().collect();
        // A wait between two log events is only a part of its span's self time.
        let waiting = self.focus.span.filter(|_| {
            self.focus.pattern == Some(Pattern::BetweenMessages) || self.focus.is_limit()
        });
        let gap = waiting.and_then(|span| Some((span, self.calls.span(span).longest_gap()?)));
        let gap = gap.map(|(span, gap)| (span, gap.from_ns..gap.to_ns));
        let is_wait = |(span, gap_ns): &(usize, Range<u64>)| {
            self.focus.self_times.contains(span)
                && length(gap_ns) > self.calls.span(*span).duration_ns() / 3
        };
        let gap = gap.filter(is_wait);
        if let Some((span, gap_ns)) = &gap {
            steps = steps.into_iter().flat_map(|step| split(step, *span, gap_ns)).collect();
        }
        let is_cause = |step: &Step| {
            self.focus.self_times.contains(&step.span)
                && gap.as_ref().is_none_or(|(_, gap_ns)| gap_ns.contains(&step.from_ns))
        };
        steps.sort_by_key(|step| (Reverse(step.duration_ns()), step.from_ns));
        // A row is the sum of all its steps. Any other cause is in the long steps of its span only.
        let causes = || steps.iter().filter(|step| is_cause(step));
        let longest = causes().next().filter(|_| !self.focus.is_row);
        let least_ns = longest.map_or(0, |step| step.duration_ns() / 5);
        let causes = causes().filter(|step| step.duration_ns() >= least_ns);
        let (count, cause_ns) = causes.fold((0, 0), |(n, ns), it| (n + 1, ns + it.duration_ns()));
        let (mut marked, mut sums) = (0, self.sums(steps.iter().filter(|step| !is_cause(step))));

        for step in &steps {
            let time_ns = step.from_ns..step.to_ns;
            let call = self.calls.within(step.span);
            let Some(lifeline) = call.and_then(|call| self.lifelines.get(&call)) else { continue };
            let [is_visible, is_long] =
                SELF_TIME_DIVISORS.map(|divisor| self.view.covers(&time_ns, divisor));
            let is_cause = is_cause(step) && step.duration_ns() >= least_ns && marked < MAX_BARS;
            let label = match (is_cause, is_long) {
                (true, _) if marked == 0 => self.cause_label(step, count, cause_ns),
                (false, true) => timed(&self.step_name(step), &time_ns),
                (true, _) => Label::default(),
                (false, false) => match sums.remove(&(*lifeline, self.step_name(step))) {
                    Some(label) => label,
                    None if is_visible => Label::default(),
                    None => continue,
                },
            };
            marked += usize::from(is_cause);
            let bar = self.view.activate(*lifeline, time_ns, ActivationKind::Work);
            (bar.has_failed, bar.label) = (self.calls.span(step.span).has_failed(), label);
            bar.emphasis = if is_cause { Emphasis::Finding } else { Emphasis::Critical };
        }
    }

    /// Labels the short steps of one name that matter together, by lifeline and name. Within one process
    /// no arrow names a step, so less is enough.
    fn sums<'s>(&self, steps: impl Iterator<Item = &'s Step>) -> HashMap<(usize, String), Label> {
        let mut sums: HashMap<(usize, String), (usize, u64)> = HashMap::new();
        for step in steps
            .filter(|step| !self.view.covers(&(step.from_ns..step.to_ns), SELF_TIME_DIVISORS[1]))
        {
            let Some(lifeline) =
                self.calls.within(step.span).and_then(|call| self.lifelines.get(&call))
            else {
                continue;
            };
            let (count, ns) = sums.entry((*lifeline, self.step_name(step))).or_default();
            (*count, *ns) = (*count + 1, *ns + step.duration_ns());
        }

        let divisor =
            if self.calls.is_one_process { LOCAL_LABEL_DIVISOR } else { SELF_TIME_DIVISORS[1] };
        let mut labels = HashMap::new();
        for ((lifeline, name), (count, ns)) in sums {
            if ns > self.view.duration_ns() / divisor {
                let parts = (count > 1).then(|| format!("in {count} parts"));
                labels.insert((lifeline, name.clone()), timed(&name, &(0..ns)).with(parts));
            }
        }
        labels
    }

    /// The arrow of a call has the name of its server span, so its self time needs none.
    fn step_name(&self, step: &Step) -> String {
        match self.calls.of(step.span).map(|call| &self.calls.all[call]) {
            _ if step.doing != StepKind::Running => {
                format!("wait before {}", self.calls.operation(step.span))
            }
            Some(call) if !call.is_backend => "self time".to_owned(),
            _ => self.calls.operation(step.span),
        }
    }

    /// Labels the longest of the `count` steps of the cause, which took `total_ns` nanoseconds.
    fn cause_label(&self, step: &Step, count: usize, total_ns: u64) -> Label {
        let operation = self.calls.operation(step.span);
        let wait = self
            .focus
            .pattern
            .filter(|pattern| !matches!(pattern, Pattern::RepeatedCalls | Pattern::Retries));
        let (name, detail) = match (wait, self.step_name(step)) {
            (Some(Pattern::ConcurrencyLimit), _) => {
                ("queued".to_owned(), format!("in {operation}"))
            }
            (Some(pattern), _) => (pattern.label().to_owned(), format!("in {operation}")),
            (None, name) if name == "self time" => (operation, name),
            (None, name) => (name, String::new()),
        };
        let parts = if count > 1 { format!("in {count} parts") } else { String::new() };
        let gap = self.calls.span(step.span).longest_gap().filter(|gap| {
            overlap(&(gap.from_ns..gap.to_ns), &(step.from_ns..step.to_ns)) > step.duration_ns() / 2
        });
        let detail = [detail, parts].into_iter().filter(|part| !part.is_empty());
        Label::new(format!("{name} {}", write_duration(total_ns)))
            .with([detail.collect::<Vec<_>>().join(", ")])
            .with(gap.filter(|_| count == 1).map(|gap| gap.words()))
            .with(self.details(step.span))
    }
}

/// Splits a step of `span` at both ends of `time_ns`.
fn split(step: Step, span: usize, time_ns: &Range<u64>) -> impl Iterator<Item = Step> + use<> {
    let cut =
        |ns: u64| if step.span == span { ns.clamp(step.from_ns, step.to_ns) } else { step.to_ns };
    let (start_ns, end_ns) = (cut(time_ns.start), cut(time_ns.end));
    let parts = [(step.from_ns, start_ns), (start_ns, end_ns), (end_ns, step.to_ns)];
    let parts = parts.into_iter().filter(|(from_ns, to_ns)| from_ns < to_ns);
    parts.map(move |(from_ns, to_ns)| Step { from_ns, to_ns, ..step })
}
