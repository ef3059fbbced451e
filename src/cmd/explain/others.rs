//! Chooses the trace when no ID is given, and lists the slowest others.

use std::collections::HashSet;

use anyhow::{Result, bail};
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::analysis::inputs::TraceSummary;
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::document::Align::{Left, Right};
use raftlens_tracer::document::figures::{duration, short_id};
use raftlens_tracer::document::{Document, Table};
use raftlens_tracer::model::TraceId;
use serde_json::{Value, json};

/// Maximum number of other traces listed.
const LISTED: usize = 5;

/// The trace to explain, and the others that the user might have meant.
pub(super) struct Choice {
    /// `None` for a first finding that rests on events or metrics alone.
    pub(super) trace: Option<TraceId>,
    /// The other traces, slowest first.
    others: Vec<TraceSummary>,
    is_slowest: bool,
}

impl Choice {
    pub(super) fn given(trace: TraceId) -> Choice {
        Choice { trace: Some(trace), others: Vec::new(), is_slowest: false }
    }

    /// Chooses the example of the first finding, or else the slowest trace, but none of `context`.
    pub(super) fn automatic(
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        context: &HashSet<TraceId>,
        is_json: bool,
    ) -> Result<Choice> {
        let mut others = analysis.summaries(assembly);
        others.retain(|other| !context.contains(&other.id));

        // Scripts rely on `--json` describing the slowest trace.
        let finding =
            if is_json && !others.is_empty() { None } else { analysis.report().first_finding() };
        if finding.is_some_and(|finding| finding.basis.is_logged() && finding.examples.is_empty()) {
            return Ok(Choice { trace: None, others: Vec::new(), is_slowest: false });
        }
        if others.is_empty() && analysis.logs().is_some() {
            bail!("no requests and no findings; `raftlens slow` shows what the input has");
        }
        if others.is_empty() {
            bail!("no requests found");
        }

        let example = finding.and_then(|finding| finding.examples.first());
        let at = others.iter().position(|other| Some(&other.id) == example).unwrap_or(0);
        Ok(Choice { trace: Some(others.remove(at).id), others, is_slowest: at == 0 })
    }

    /// Lists the traces that were not explained.
    pub(super) fn render_others(&self, report: &mut Document) {
        let Choice { others, is_slowest, .. } = self;
        let mut table = Table::new([("trace", Left), ("duration", Right), ("operation", Left)]);
        for TraceSummary { id, name, total_ns, .. } in others.iter().take(LISTED) {
            table.row([&*short_id(*id), &duration(*total_ns), operation(name)]);
        }
        if !others.is_empty() {
            let traces = others.len() + 1;
            report.heading(match is_slowest {
                true => format!("above is the slowest of {traces} traces; the next slowest are:"),
                false => {
                    format!(
                        "above is an example of the first finding; the slowest of the {traces} traces are:"
                    )
                }
            });
            report.table(table);
        }
    }

    /// The other traces as JSON.
    pub(super) fn others_as_json(&self) -> Vec<Value> {
        let other = |listed: &TraceSummary| json!({"trace_id": listed.id.to_string(), "operation": &*listed.name, "duration_ns": listed.total_ns});
        self.others.iter().map(other).collect()
    }
}

/// Returns the name of a root span, or what it stands for in a Raft store.
fn operation(name: &str) -> &str {
    match name {
        "async_snapshot" | "raft.read" => "read",
        "async_write" | "raft.write" => "write",
        _ => name,
    }
}
