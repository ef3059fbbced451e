//! The demo's report: the injected faults, what to open next, and latency by read mode.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::show::document;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, DocumentOptions};
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::read_stages::StageRole;
use raftlens_model::sketch::Sketch;
use raftlens_tracer::model::{Span, TraceSet, Value};
use serde_json::json;

use super::faults::{self, Found, Unplanned};
use super::results;
use crate::output::input_names::to_paste;

/// Wait categories: the span attribute with the duration, and its label.
const WAITS: [(&str, &str); 5] = [
    ("wait.mailbox_ns", "mailbox"),
    ("wait.quorum_ns", "quorum"),
    ("wait.apply_ns", "apply"),
    ("wait.snapshot_ns", "snapshot"),
    ("wait.engine_ns", "engine"),
];

/// All reads served in one mode, or rejected for one reason.
#[derive(Debug, Default)]
struct Row {
    durations_ns: Vec<u64>,
    waits_ns: [u64; WAITS.len()],
}

/// The reads of a run.
#[derive(Debug, Default)]
pub(crate) struct Table {
    rows: BTreeMap<String, Row>,
}

impl Table {
    pub(crate) fn from_traces(traces: &TraceSet) -> Table {
        let mut table = Table::default();
        for span in traces.spans.iter().filter(|span| &*span.name == StageRole::Request.name()) {
            let row = table.rows.entry(row_name(span)).or_default();
            row.durations_ns.push(span.duration_ns());
            for (total, (key, _)) in row.waits_ns.iter_mut().zip(WAITS) {
                let wait = span.attribute(key).and_then(Value::as_int).unwrap_or(0);
                *total += u64::try_from(wait).unwrap_or(0);
            }
        }
        for row in table.rows.values_mut() {
            row.durations_ns.sort_unstable();
        }
        table
    }

    /// Builds the report. `out` is the directory of `written`.
    pub(crate) fn report(
        &self,
        (found, unplanned): (&[Found], &[Unplanned]),
        out: &Path,
        written: &[PathBuf],
        options: DocumentOptions,
    ) -> Document {
        // The same estimate as in `raftlens slow`, so that both print the same percentiles.
        let mut all = Sketch::default();
        self.rows.values().flat_map(|row| &row.durations_ns).for_each(|ns| all.add(*ns));
        let percentile = |quantile| duration(all.quantile_ns(quantile).unwrap_or(0));
        let mut report = Document::new(options);
        report.summary([
            format!("{} on a Raft cluster of 3 stores", count(all.count(), "read")),
            format!("p50 {}", percentile(0.5)),
            format!("p99 {}", percentile(0.99)),
        ]);
        faults::render(&mut report, found);
        if let Some(line) = faults::describe(unplanned) {
            report.blank().paragraph(line);
        }

        let path = |name: &str| out.join(name).display().to_string();
        report.blank().line(format!(
            "Open {} for the charts, Jaeger and the slow reads.",
            path(results::INDEX)
        ));
        let traces = to_paste(&[path(results::TRACES)]);
        report.command("full report", format!("raftlens slow {traces}"));
        if report.is_verbose() {
            report.heading("latency by read mode:").table(self.modes());
            report.note("every function was traced, which slows the fast reads down");
            report.heading("files:");
            for path in written {
                report.code(path.display().to_string());
            }
        }
        report
    }

    fn modes(&self) -> document::Table {
        let mut table = document::Table::new([
            ("mode", Left),
            ("reads", Right),
            ("p50", Right),
            ("p99", Right),
        ]);
        for (name, row) in &self.rows {
            let [p50, p99] = [0.5, 0.99].map(|quantile| duration(row.percentile(quantile)));
            table.row([name.clone(), row.durations_ns.len().to_string(), p50, p99]);
        }
        table
    }

    pub(crate) fn json(&self, written: &[PathBuf], elapsed: Duration) -> serde_json::Value {
        let rows: Vec<_> = self
            .rows
            .iter()
            .map(|(name, row)| {
                json!({
                    "mode": name,
                    "reads": row.durations_ns.len(),
                    "p50_ns": row.percentile(0.5),
                    "p99_ns": row.percentile(0.99),
                    "shares": row.shares().into_iter().collect::<serde_json::Map<_, _>>(),
                })
            })
            .collect();
        json!({ "modes": rows, "written": written, "elapsed_ms": elapsed.as_millis() as u64 })
    }
}

/// The mode of a read, or the reason it was rejected.
fn row_name(span: &Span) -> String {
    if let Some(mode) = span.text("read.mode") {
        return mode.to_owned();
    }
    match span.text("reject.reason") {
        Some(reason) => format!("refused: {reason}"),
        None => "refused".to_owned(),
    }
}

impl Row {
    /// Nearest-rank percentile of the durations, in nanoseconds.
    fn percentile(&self, share: f64) -> u64 {
        let rank = (share * self.durations_ns.len() as f64).ceil() as usize;
        self.durations_ns.get(rank.saturating_sub(1)).copied().unwrap_or(0)
    }

    /// Each wait's share of the total time, plus the rest: processing and thread hand-offs.
    fn shares(&self) -> Vec<(String, serde_json::Value)> {
        let total: u64 = self.durations_ns.iter().sum();
        let share = |ns: u64| if total == 0 { 0.0 } else { ns as f64 / total as f64 };
        let mut shares: Vec<_> = WAITS
            .iter()
            .zip(self.waits_ns)
            .map(|((_, name), ns)| ((*name).to_owned(), json!(share(ns))))
            .collect();
        let waited: u64 = self.waits_ns.iter().sum();
        shares.push(("rest".to_owned(), json!(share(total.saturating_sub(waited)))));
        shares
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_use_nearest_rank() {
        let row = Row { durations_ns: (1..=100).collect(), ..Row::default() };
        assert_eq!((row.percentile(0.5), row.percentile(0.99), row.percentile(1.0)), (50, 99, 100));
        assert_eq!(Row::default().percentile(0.5), 0);
    }

    #[test]
    fn shares_sum_to_the_whole() {
        let row = Row { durations_ns: vec![60, 40], waits_ns: [10, 20, 30, 0, 0] };
        let sum: f64 = row.shares().iter().filter_map(|(_, share)| share.as_f64()).sum();
        assert!((sum - 1.0).abs() < 1e-9);
    }
}
