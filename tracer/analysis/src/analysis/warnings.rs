//! Says what an analysis could not do: gaps in its input, and options that do not apply to it.

use raftlens_formats::Warning;
use raftlens_model::conventions::is_of_log;
use raftlens_model::internal::duration::write_duration as duration;

use crate::analysis::Analysis;
use crate::analysis::extensions;
use crate::analysis::missing_stages::missing_stages;
use crate::detect::extensions::has_services;
use crate::detect::totals::Totals;
use crate::prepare::inputs::InputNote;
use crate::results::budget::Population;
use crate::results::figures::count;
use crate::results::finding::Basis;
use crate::results::tables::GroupBy;

/// A threshold that drifts by more than this factor during the input is reported.
const MAX_DRIFT: f64 = 1.1;

/// Async work after the response is reported if it is at least 1/N of the total request time. Any
/// service that cleans up after responding has a little.
const ASYNC_WORK_DIVISOR: u128 = 10;

/// A contrib crate registers itself at link time, and the linker leaves out a dependency that no code names.
const UNLINKED: &str = "a feature of raftlens-tracer is linked only if the program names that crate, as with \
    `use raftlens_tracer as _;`";

impl Analysis {
    /// Whether the input has requests other than Raft reads and writes, which this build cannot report on.
    pub(crate) fn lacks_services(&self) -> bool {
        !has_services() && self.totals.paths.all_durations().count() > 0
    }

    /// Returns what was skipped, assumed or could not be applied, one line each.
    pub fn warnings(&self) -> Vec<String> {
        let of_inputs = self.input_notes.iter().map(|note| match note {
            InputNote::Line(line) => line.clone(),
            InputNote::Mapping(inputs, _) => {
                format!("{inputs}: the meaning of the fields was inferred")
            }
        });

        let mut lines: Vec<String> = of_inputs.collect();
        lines.extend(data_quality(&self.totals));
        lines.extend(self.totals.reads.logs.input_warnings());
        lines.extend(self.refused_options());
        let missing = self.traces().map(missing_stages).unwrap_or_default();
        lines.extend(missing.into_iter().map(|gap| gap.description));

        let has_logs = || self.traces().is_some_and(|it| it.resources.iter().any(is_of_log));
        if !extensions::has_logs() && has_logs() {
            lines.push(format!(
                "this build lacks the feature `logs`, so logs and metrics are not explained; {UNLINKED}"
            ));
        }
        if self.lacks_services() {
            lines.push(format!(
                "this build lacks the feature `services`, so only Raft reads and writes are reported; {UNLINKED}"
            ));
        }
        lines
    }
}

// For the other crates of raftlens.
#[doc(hidden)]
impl Analysis {
    /// Returns the anomalies of the input that one pass counts: those of the readers, and duplicates.
    pub fn anomalies(&self) -> Vec<Warning> {
        let duplicates = usize::try_from(self.totals.sent_again).ok().filter(|count| *count > 0);
        self.reader_warnings.iter().cloned().chain(duplicates.map(Warning::Duplicates)).collect()
    }

    /// Names each option that cannot apply to some of the input, with the reason.
    pub fn refused_options(&self) -> Vec<String> {
        let Analysis { options, report, totals, .. } = self;
        let has_store = totals.reads.request_count() + totals.writes.request_count() > 0;
        let has_dumps = self.logs().is_some_and(|logs| {
            logs.dumps > logs.clusters.iter().map(|cluster| cluster.members.len()).sum()
        });
        let has_node_findings = report
            .findings
            .iter()
            .any(|finding| matches!(finding.basis, Basis::Events | Basis::Metrics));

        let mut lines = Vec::new();
        if options.period().is_some() && has_dumps {
            lines.push("metrics have no timestamps, so --since and --until do not apply to them");
        }
        if options.at.is_some() && self.logs().is_none_or(|logs| logs.clusters.is_empty()) {
            lines.push("--at selects an incident in time series, and the input has none; use --since and --until");
        }
        let has_series = self.logs().is_some_and(|logs| !logs.clusters.is_empty());
        if options.threshold_ns.is_some() && (has_node_findings || has_series) {
            lines.push("--threshold does not apply to metrics, or to events without a duration");
        }
        if !options.filter.is_empty() && has_node_findings {
            lines.push("--service, --operation and --where select requests, and do not apply to events or metrics");
        }
        if options.baseline.is_some()
            && report.findings.iter().any(|finding| finding.basis.is_logged())
        {
            lines.push("--baseline does not apply to findings in logs and metrics, which have no normal requests");
        }
        if options.group_by != GroupBy::Cause && report.budget(Population::Requests).is_some() {
            lines.push("--group-by does not apply to requests other than Raft reads and writes");
        }

        let mut lines: Vec<String> = lines.into_iter().map(str::to_owned).collect();
        for what_if in &options.what_if {
            let is_operation =
                totals.paths.operations().iter().any(|operation| what_if.is_of(&operation.name));

            // Only a replay answers for a cause.
            let is_known = what_if.cause().is_some() || has_store && what_if.wait_state().is_some();
            if !is_operation && !is_known {
                let what =
                    if has_store { "wait state or cause" } else { "operation on a critical path" };
                lines.push(format!(
                    "--what-if {}: no such {what}; --verbose lists them",
                    what_if.name
                ));
            }
        }
        lines
    }
}

/// Returns the gaps in the spans, one line each.
fn data_quality(totals: &Totals) -> Vec<String> {
    let unfit = &totals.unfit;
    let mut lines = Vec::new();
    let mut add = |number: u64, noun: &str, rest: &str| {
        if number > 0 {
            lines.push(format!("{}{rest}", count(number, noun)));
        }
    };
    let place = if totals.whole.is_some() { "input" } else { "buffer; raise --window" };
    let rest = format!(" batched with a ReadIndex whose trace is not in the {place}");
    add(totals.missing_batch_leaders, "read", &rest);
    add(unfit.late_spans, "span", " arrived after the rest of the trace; raise --window");
    add(unfit.cut_traces, "trace", " larger than the buffer, analyzed in part; raise --window");
    add(unfit.left_out_spans, "span", " of such traces skipped");
    let orphans = totals.paths.without_root() as u64;
    add(orphans, "request", " without a root span; the input may be incomplete");
    let (requests, async_ns) = totals.paths.outlasted();
    if u128::from(async_ns) * ASYNC_WORK_DIVISOR >= totals.paths.durations().sum_ns() {
        let rest = format!(
            " with async work after the response ({} total, not counted); `raftlens explain TRACE_ID` shows it for one of them",
            duration(async_ns)
        );
        add(requests, "request", &rest);
    }
    add(totals.sent_again, "duplicate span", " skipped");
    for limit in totals.reads.limits() {
        let (first, last) = (limit.first_ns.max(1) as f64, limit.last_ns.max(1) as f64);
        if (first / last).max(last / first) > MAX_DRIFT {
            lines.push(format!(
                "the slow threshold of {} reads drifted, {} -> {}; set one with --threshold",
                limit.asked.as_str(),
                duration(limit.first_ns),
                duration(limit.last_ns)
            ));
        }
    }
    lines
}
