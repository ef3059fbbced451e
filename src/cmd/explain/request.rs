//! Explains requests of any service: a summary line, the findings and the span tree.

use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::analysis::spans::{CriticalPath, Step, StepKind, last_end_ns, request_path};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::document::Align::{Left, Right};
use raftlens_tracer::document::figures::{count, duration, short_id, time_range};
use raftlens_tracer::document::{Document, Table};
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::text::caveats;
use serde_json::{Value, json};

use super::tree;
use crate::output::repairs::RepairLog;

/// Maximum number of critical path steps shown; the shortest are omitted.
const MAX_STEPS: usize = 30;
/// Maximum number of root spans reported per trace, longest first.
const MAX_ROOTS: usize = 5;
/// Async work after the response is noted if it exceeds 1/N of the request; some cleanup is normal.
const ASYNC_WORK_DIVISOR: u64 = 10;

/// The requests of one trace: usually one, plus one for each orphan span.
pub(super) struct Requests<'a> {
    analysis: &'a Analysis,
    assembly: &'a Assembly<'a>,
    /// Critical paths, longest first, each with its async time after the response in nanoseconds.
    all: Vec<(CriticalPath, u64)>,
}

impl<'a> Requests<'a> {
    /// Computes the critical path of each root span.
    pub(super) fn new(
        analysis: &'a Analysis,
        assembly: &'a Assembly<'a>,
        roots: Vec<usize>,
    ) -> Self {
        let mut all: Vec<_> = roots.into_iter().map(|root| request_path(assembly, root)).collect();
        all.order_by_key(|(path, _)| std::cmp::Reverse(path.duration_ns()));
        Requests { analysis, assembly, all }
    }

    /// The critical path of the longest request.
    pub(super) fn longest(&self) -> Option<&CriticalPath> {
        self.all.first().map(|(path, _)| path)
    }

    /// Adds each request with its findings and span tree. `has_verdict` is set if a read explains them.
    pub(super) fn render(&self, report: &mut Document, repairs: &RepairLog, has_verdict: bool) {
        self.render_idle_time(report);
        for (path, outlasted_ns) in self.all.iter().take(MAX_ROOTS) {
            self.render_request(report, repairs, has_verdict, path, *outlasted_ns);
        }
        if self.all.len() > 1 {
            let spans = &self.assembly.traces().spans;
            let roots = self.all.iter().filter_map(|(path, _)| spans.get(path.root));
            let start_ns = roots.map(|span| span.start_ns).min().unwrap_or(0);
            let ends = self.all.iter().map(|(path, _)| last_end_ns(self.assembly, path.root));
            let time = duration(ends.max().unwrap_or(0).saturating_sub(start_ns));
            let (roots, shown) = (self.all.len(), self.all.len().min(MAX_ROOTS));
            let omitted = if shown < roots {
                format!("; the longest {shown} are shown")
            } else {
                String::new()
            };
            report
                .blank()
                .note(format!("the trace took {time} and has {roots} root spans{omitted}"));
        }
    }

    /// Says so first if a trace with several requests spent most of its time between them.
    fn render_idle_time(&self, report: &mut Document) {
        let spans = &self.assembly.traces().spans;
        let all = self.all.iter().flat_map(|(path, _)| self.assembly.descendants(path.root));
        let mut periods: Vec<(u64, u64)> =
            all.map(|at| (spans[at].start_ns, spans[at].end_ns)).collect();
        periods.sort_unstable();
        let Some(&(first_ns, _)) = periods.first().filter(|_| self.all.len() > 1) else { return };

        let (mut idle_ns, mut reached_ns) = (0, first_ns);
        for (start_ns, end_ns) in periods {
            idle_ns += start_ns.saturating_sub(reached_ns);
            reached_ns = reached_ns.max(start_ns).max(end_ns);
        }
        if idle_ns > (reached_ns - first_ns) / 2 {
            let [idle, total] = [idle_ns, reached_ns - first_ns].map(duration);
            report.note(format!(
                "no span is open for {idle} of this {total} trace, between its requests"
            ));
        }
    }

    fn render_request(
        &self,
        report: &mut Document,
        repairs: &RepairLog,
        has_verdict: bool,
        path: &CriticalPath,
        outlasted_ns: u64,
    ) {
        let Some(span) = self.assembly.traces().spans.get(path.root) else { return };
        let operation = tree::label(self.assembly, span);
        let p50 = self
            .analysis
            .request(span)
            .and_then(|request| request.p50_ns)
            .map(|ns| format!(" (p50 {})", duration(ns)));
        report.summary([
            format!("trace {}", short_id(span.trace_id)),
            operation,
            duration(path.duration_ns()) + &p50.unwrap_or_default(),
            time_range(span.start_ns, span.start_ns),
        ]);
        repairs.render(report);
        if self.longest().is_some_and(|longest| longest.root == path.root) {
            caveats::defects(report, &self.analysis.defects_in(span.trace_id));
        }

        let reasons = self.analysis.reasons(self.assembly, path.root);
        let advice =
            super::findings::render(report, self.assembly, span.trace_id, &reasons, has_verdict);
        let end_ns = span.start_ns.saturating_add(path.duration_ns()).saturating_add(outlasted_ns);
        let tree = tree::table(self.assembly, path.root, end_ns, report.is_verbose());
        report.blank().table(tree);
        if report.is_verbose() {
            render_path(report, self.assembly, path);
        }
        report.blank();
        if span.parent_span_id.is_some() {
            report.warning(format!(
                "{} is an orphan span: its parent is not in the input",
                span.name
            ));
        }
        if path.duration_ns() > span.duration_ns() {
            let own = duration(span.duration_ns());
            report.note(format!(
                "{} returned after {own}; the async work that it started is included",
                span.name
            ));
        }
        if outlasted_ns > path.duration_ns() / ASYNC_WORK_DIVISOR {
            let time = duration(outlasted_ns);
            report
                .note(format!("async work continued for {time} after the response (not counted)"));
        }
        for help in advice {
            report.help(help);
        }
    }

    /// All requests as JSON.
    pub(super) fn as_json(&self) -> Vec<Value> {
        let request = |(path, outlasted_ns): &(CriticalPath, u64)| {
            let span = self.assembly.traces().spans.get(path.root);
            let known = span.and_then(|span| self.analysis.request(span));
            json!({
                "operation": span.map(|span| span.name.to_string()),
                "start_ns": span.map(|span| span.start_ns),
                "duration_ns": path.duration_ns(),
                "outlasted_ns": outlasted_ns,
                "has_unknown_caller": span.is_some_and(|span| span.parent_span_id.is_some()),
                "class": known.map(|request| request.class),
                "p50_ns": known.and_then(|request| request.p50_ns),
                "reasons": self.analysis.reasons(self.assembly, path.root).own,
                "critical_path": steps_as_json(self.assembly, path),
            })
        };
        self.all.iter().map(request).collect()
    }
}

/// Adds the longest steps of a critical path, in order of time.
pub(super) fn render_path(report: &mut Document, assembly: &Assembly<'_>, path: &CriticalPath) {
    let spans = &assembly.traces().spans;
    let name =
        |at: usize| spans.get(at).map(|span| tree::label(assembly, span)).unwrap_or_default();
    let start_ns = path.steps.first().map_or(0, |step| step.from_ns);
    let mut shown: Vec<&Step> = path.steps.iter().collect();
    shown.order_by_key(|step| std::cmp::Reverse(step.duration_ns()));
    shown.truncate(MAX_STEPS);
    shown.order_by_key(|step| step.from_ns);
    let mut table = Table::new([("start", Right), ("duration", Right), ("span", Left)]);
    for step in &shown {
        let what = match step.doing {
            StepKind::Running => name(step.span),
            StepKind::HandedOver { from } => format!("{} -> {}", name(from), name(step.span)),
        };
        table.row([
            duration(step.from_ns.saturating_sub(start_ns)),
            duration(step.duration_ns()),
            what,
        ]);
    }
    let steps = count(path.steps.len(), "step");
    report.heading(format!("critical path, {} of {steps}:", shown.len())).table(table);
}

/// The steps of a critical path as JSON.
pub(super) fn steps_as_json(assembly: &Assembly<'_>, path: &CriticalPath) -> Vec<Value> {
    let spans = &assembly.traces().spans;
    let name = |span: usize| spans.get(span).map(|span| span.name.to_string());
    let step = |step: &Step| {
        let from = match step.doing {
            StepKind::Running => None,
            StepKind::HandedOver { from } => name(from),
        };
        json!({
            "operation": name(step.span), "handed_over_by": from,
            "from_ns": step.from_ns, "to_ns": step.to_ns,
        })
    };
    path.steps.iter().map(step).collect()
}
