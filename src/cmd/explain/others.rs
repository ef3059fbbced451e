//! Chooses the trace when no ID is given, and lists the slowest others.

use std::collections::HashSet;

use anyhow::{Result, bail};
use raftlens_analysis::internal::analysis::{ChosenTrace, TraceSummary, WhyChosen};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_analysis::internal::show::short_id;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::read_stages::StageRole;
use raftlens_tracer::analysis::Analysis;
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
    /// `None` if the user named the trace.
    why: Option<WhyChosen>,
}

impl Choice {
    pub(super) fn given(trace: TraceId) -> Choice {
        Choice { trace: Some(trace), others: Vec::new(), why: None }
    }

    /// Chooses the trace that stands for the input, but none of `context`.
    pub(super) fn automatic(
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        context: &HashSet<TraceId>,
    ) -> Result<Choice> {
        let mut others = analysis.summaries(assembly);
        others.retain(|other| !context.contains(&other.id));

        if let Some(ChosenTrace { id, why }) = analysis.choose_trace(&others) {
            others.retain(|other| other.id != id);
            return Ok(Choice { trace: Some(id), others, why: Some(why) });
        }

        let finding = analysis.report().first_finding();
        if finding.is_some_and(|finding| finding.basis.is_logged() && finding.examples.is_empty()) {
            return Ok(Choice { trace: None, others, why: None });
        }
        if analysis.logs().is_some() {
            bail!("no requests and no findings; `raftlens slow` shows what the input has");
        }
        bail!("no requests found")
    }

    /// Says why the trace was chosen, if there was a choice.
    pub(super) fn describe(&self) -> Option<String> {
        self.why?.describe(self.others.len() + 1)
    }

    /// Says that the trace is the slowest. With `--verbose`, gives any reason and lists the slowest others.
    pub(super) fn render_others(&self, document: &mut Document) {
        let Some(description) = self.describe() else { return };
        let Some(document) = document.if_verbose() else {
            // The other reasons refer to a finding, which this report does not show.
            if self.why == Some(WhyChosen::Slowest) {
                let note = format!("this is {description}; --verbose lists others");
                document.note(note);
            }
            return;
        };

        let others = &self.others;
        let table = list(&others[..others.len().min(LISTED)]);

        let title = match self.why {
            Some(WhyChosen::Slowest) => "the next slowest are".to_owned(),
            _ => format!("the slowest of the other {} traces are", others.len()),
        };
        document.heading(format!("above is {description}; {title}:")).table(table);
    }

    /// The reason for the choice as JSON; null if the user named the trace.
    pub(super) fn why_as_json(&self) -> Value {
        json!(self.why)
    }

    /// The other traces as JSON.
    pub(super) fn others_as_json(&self) -> Vec<Value> {
        let other = |listed: &TraceSummary| json!({"trace_id": listed.id.to_string(), "operation": &*listed.name, "duration_ns": listed.total_ns});
        self.others.iter().map(other).collect()
    }
}

/// Returns the table of some traces. They are ranked with their async work, so a short request can lead.
fn list(traces: &[TraceSummary]) -> Table {
    let has_async_work = traces.iter().any(|trace| trace.total_ns > trace.duration_ns);
    let mut columns = vec![("trace", Left), ("duration", Right), ("operation", Left)];
    if has_async_work {
        columns.insert(2, ("with async work", Right));
    }

    let mut table = Table::new(columns);
    for TraceSummary { id, name, duration_ns, total_ns, .. } in traces {
        let mut cells = vec![short_id(*id), duration(*duration_ns), operation(name).to_owned()];
        if has_async_work {
            cells.insert(2, duration(*total_ns));
        }
        table.row(cells);
    }
    table
}

/// Returns the name of a root span, or what it stands for in a Raft store.
fn operation(name: &str) -> &str {
    match name {
        _ if name == "raft.read" || name == StageRole::Request.name() => "read",
        "async_write" | "raft.write" => "write",
        _ => name,
    }
}
