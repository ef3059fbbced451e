//! Explains requests of any service: a summary line, the largest rows, the findings and the span tree.

use std::cmp::Reverse;
use std::collections::HashMap;

use raftlens_analysis::internal::attribution::{CriticalPath, Step, StepKind, last_end_ns};
use raftlens_analysis::internal::results::figures::{count, time_range};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_analysis::internal::show::{caveats, short_id};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::internal::view::SpanView as _;
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::model::Span;
use raftlens_views::internal::one_request::{
    Problem, RequestReasons, TimeRow, TimeTable, problems, request_reasons, sum_of_rows,
};
use serde_json::{Value, json};

use super::{rows, tree};
use crate::output::columns::truncate;
use crate::output::repairs::RepairLog;

/// Maximum number of critical path steps shown; the shortest are omitted.
const MAX_STEPS: usize = 30;
/// Maximum number of other root spans listed per trace, longest first.
const MAX_ROOTS: usize = 5;
/// The widest name of such a span, in columns.
const ROOT_WIDTH: usize = 40;
/// Another root span is a stray below 1/N of the longest request.
const STRAY_DIVISOR: u64 = 50;
/// Async work after the response is noted if it exceeds 1/N of the request; some cleanup is normal.
const ASYNC_WORK_DIVISOR: u64 = 10;

/// The requests of one trace: usually one, plus one for each root span outside of that.
pub(super) struct Requests<'a> {
    analysis: &'a Analysis,
    assembly: &'a Assembly<'a>,
    /// The longest first.
    all: Vec<RequestReasons<'a>>,
}

impl<'a> Requests<'a> {
    /// Explains each root span.
    pub(super) fn new(
        analysis: &'a Analysis,
        assembly: &'a Assembly<'a>,
        roots: Vec<usize>,
    ) -> Self {
        let mut all: Vec<_> =
            roots.into_iter().map(|root| request_reasons(analysis, assembly, root)).collect();

        // Of equally long requests, `Analysis::main_request` takes the last one too.
        all.sort_by_key(|request| {
            Reverse((request.time.path.duration_ns(), request.time.path.root))
        });
        Requests { analysis, assembly, all }
    }

    /// The longest request.
    pub(super) fn longest(&self) -> Option<&TimeTable> {
        self.all.first().map(|request| &request.time)
    }

    /// Adds the longest request, and a line for each other one. `has_verdict` is set if a read explains them.
    pub(super) fn render(&self, document: &mut Document, repairs: &RepairLog, has_verdict: bool) {
        let Some(longest) = self.all.first() else { return };
        self.render_sum(document);
        let advice = self.render_request(document, repairs, has_verdict, longest);

        if self.all.len() > 1 {
            self.render_others(document);
        }
        for help in advice {
            document.help(help);
        }
    }

    /// Adds the rows of all requests together, if the longest has less than half of their time. That is
    /// what remains of a trace whose root span is missing.
    fn render_sum(&self, document: &mut Document) {
        let tables = || self.all.iter().map(|request| &request.time);
        let total_ns = tables().map(|time| time.path.duration_ns()).fold(0, u64::saturating_add);
        if self.all[0].time.path.duration_ns() >= total_ns / 2 {
            return;
        }

        let (roots, total) = (self.all.len(), duration(total_ns));
        document.heading(format!("the trace has {roots} root spans, which add up to {total}:"));
        document.table(rows::table(&sum_of_rows(tables()), document.is_verbose()));
        document.blank().paragraph("The rest of this report is about the longest of them.");
    }

    /// Lists the other root spans with their largest rows. Strays share one line.
    fn render_others(&self, document: &mut Document) {
        let spans = &self.assembly.traces().spans;
        let paths = || self.all.iter().map(|request| &request.time.path);
        let start_ns = paths().map(|path| spans[path.root].start_ns).min().unwrap_or(0);
        let end_ns = paths().map(|path| last_end_ns(self.assembly, path.root)).max().unwrap_or(0);

        let least_ns = self.all[0].time.path.duration_ns() / STRAY_DIVISOR;
        let others = &self.all[1..];
        let listed = others
            .iter()
            .take(MAX_ROOTS)
            .take_while(|other| other.time.path.duration_ns() >= least_ns);
        let (listed, rest) = others.split_at(listed.count());

        let mut table = Table::new([
            ("start", Right),
            ("duration", Right),
            ("root span", Left),
            ("largest row", Left),
        ]);
        for TimeTable { path, rows, .. } in listed.iter().map(|other| &other.time) {
            let root = &spans[path.root];
            let largest = rows.first().filter(|row| row.span != path.root).map(|row| {
                format!("{} in {}", duration(row.ns), truncate(&row.operation, ROOT_WIDTH / 2))
            });
            table.row([
                duration(root.start_ns - start_ns),
                duration(path.duration_ns()),
                truncate(&tree::label(self.assembly, root), ROOT_WIDTH),
                largest.unwrap_or_default(),
            ]);
        }
        if !listed.is_empty() {
            document.heading("other root spans of this trace:").table(table).blank();
        }

        let (time, roots) = (duration(end_ns.saturating_sub(start_ns)), self.all.len());
        let mut line = format!("the trace took {time} and has {roots} root spans");
        if let Some(next) = rest.first() {
            let longest = duration(next.time.path.duration_ns());
            line += &format!("; not shown: {} of up to {longest}", rest.len());
        }
        document.note(line);
    }

    /// Returns the problems of all requests by their kind, each with its number of occurrences.
    fn problems(&self) -> Vec<(Problem, usize)> {
        let (mut all, mut places) = (Vec::new(), HashMap::new());
        for request in &self.all {
            for (problem, times) in problems(self.assembly, request.time.path.root) {
                let at = *places.entry(problem.clone()).or_insert(all.len());
                if at == all.len() {
                    all.push((problem, 0));
                }
                all[at].1 += times;
            }
        }

        all.sort_by_key(|(problem, _)| problem.kind);
        all
    }

    /// Says so first if a trace spent most of its time between its requests, and names the longest gap.
    fn render_idle_time(&self, document: &mut Document) {
        if self.all.len() < 2 {
            return;
        }
        let roots = self.all.iter().map(|request| request.time.path.root);
        let all = roots.flat_map(|root| self.assembly.descendants(root));
        let mut spans: Vec<&Span> = all.map(|at| &self.assembly.traces().spans[at]).collect();
        spans.sort_by_key(|span| span.start_ns);

        // Each gap lies between the span that has ended last so far and the next one.
        let (mut last, mut gaps) = (spans[0], Vec::new());
        for span in &spans {
            gaps.push((span.start_ns.saturating_sub(last.end_ns), last, *span));
            if span.end_ns > last.end_ns {
                last = span;
            }
        }

        let total_ns = last.end_ns.saturating_sub(spans[0].start_ns);
        let idle_ns = gaps.iter().map(|gap| gap.0).fold(0, u64::saturating_add);
        let longest = gaps.into_iter().max_by_key(|gap| gap.0).filter(|_| idle_ns > total_ns / 2);
        let Some((gap_ns, before, after)) = longest else { return };

        let [idle, total, gap] = [idle_ns, total_ns, gap_ns].map(duration);
        let [before, after] = [before, after].map(|span| tree::label(self.assembly, span));
        document.note(format!(
            "no span is open for {idle} of this {total} trace, between its requests; \
             the longest gap is {gap}, from {before} to {after}"
        ));
    }

    /// Adds one request with its rows, findings and span tree, and returns the advice.
    fn render_request(
        &self,
        document: &mut Document,
        repairs: &RepairLog,
        has_verdict: bool,
        reasons: &RequestReasons<'_>,
    ) -> Vec<String> {
        let (path, outlasted_ns) = (&reasons.time.path, reasons.outlasted_ns);
        let span = &self.assembly.traces().spans[path.root];
        let operation = tree::label(self.assembly, span);
        let p50 = self
            .analysis
            .request(span)
            .and_then(|request| request.p50_ns)
            .map(|ns| format!("the median of this operation is {}", duration(ns)));
        let failed = if span.has_failed() { "failed after " } else { "" };
        document.summary([
            format!("trace {}", short_id(span.trace_id)),
            operation,
            format!("{failed}{}", duration(path.duration_ns())),
            time_range(span.start_ns, span.start_ns),
            p50.unwrap_or_default(),
        ]);

        // What the spans state comes before anything that is computed from them.
        super::findings::render_problems(document, &self.problems());
        self.render_idle_time(document);

        // A repair of the times changes the figures below it.
        repairs.render(document);
        caveats::defects(document, &self.analysis.defects_in(span.trace_id));
        let advice = super::findings::render(document, self.assembly, reasons, has_verdict);

        let end_ns = span.start_ns.saturating_add(path.duration_ns()).saturating_add(outlasted_ns);
        let tree = tree::table(self.assembly, path, end_ns, document.is_verbose(), true);
        document.blank().table(tree);
        if let Some(document) = document.if_verbose() {
            render_path(document, self.assembly, path);
        }

        let document = document.blank();
        if path.duration_ns() > span.duration_ns() {
            let own = duration(span.duration_ns());
            document.note(format!(
                "{} returned after {own}; the async work that it started is included",
                span.name
            ));
        }
        if outlasted_ns > path.duration_ns() / ASYNC_WORK_DIVISOR {
            let time = duration(outlasted_ns);
            document
                .note(format!("async work continued for {time} after the response (not counted)"));
        }
        advice
    }

    /// All requests as JSON.
    pub(super) fn as_json(&self) -> Vec<Value> {
        let request = |reasons: &RequestReasons<'_>| {
            let path = &reasons.time.path;
            let span = self.assembly.traces().spans.get(path.root);
            let known = span.and_then(|span| self.analysis.request(span));
            json!({
                "operation": span.map(|span| span.name.to_string()),
                "start_ns": span.map(|span| span.start_ns),
                "duration_ns": path.duration_ns(),
                "outlasted_ns": reasons.outlasted_ns,
                "has_unknown_caller": span.is_some_and(|span| span.parent_span_id.is_some()),
                "class": known.map(|request| request.class),
                "p50_ns": known.and_then(|request| request.p50_ns),
                "rows": reasons.time.rows,
                "reasons": reasons.own,
                "critical_path": steps_as_json(self.assembly, path, &reasons.time.rows),
            })
        };
        self.all.iter().map(request).collect()
    }
}

/// Adds the longest steps of a critical path, in order of time.
pub(super) fn render_path(document: &mut Document, assembly: &Assembly<'_>, path: &CriticalPath) {
    let spans = &assembly.traces().spans;
    let name =
        |at: usize| spans.get(at).map(|span| tree::label(assembly, span)).unwrap_or_default();
    let start_ns = path.steps.first().map_or(0, |step| step.from_ns);
    let mut shown: Vec<&Step> = path.steps.iter().collect();
    shown.sort_by_key(|step| Reverse(step.duration_ns()));
    shown.truncate(MAX_STEPS);
    shown.sort_by_key(|step| step.from_ns);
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
    document.heading(format!("critical path, {} of {steps}:", shown.len())).table(table);
}

/// The steps of a critical path as JSON. Each has the index of its row among `rows`, if there is one.
pub(super) fn steps_as_json(
    assembly: &Assembly<'_>,
    path: &CriticalPath,
    rows: &[TimeRow],
) -> Vec<Value> {
    let mut row_of = HashMap::new();
    for (index, row) in rows.iter().enumerate() {
        row_of.extend(row.spans.iter().map(|span| ((*span, row.is_wait()), index)));
    }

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
            "row": row_of.get(&(step.span, step.doing != StepKind::Running)),
        })
    };
    path.steps.iter().map(step).collect()
}
