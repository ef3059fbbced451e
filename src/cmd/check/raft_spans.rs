//! `raftlens check --trace` without charts: reports which Raft verdicts the spans support.

use std::process::ExitCode;

use anyhow::Result;
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{Capability, Coverage};
use serde_json::json;

use crate::report::Align::{Left, Right};
use crate::report::{Report, Table, figures};
use crate::{input, output};

/// Prints the coverage of the span convention. Fails if the input has no Raft reads.
pub(super) fn run(trace: &str, as_json: bool) -> Result<ExitCode> {
    let traces = input::read(trace)?;
    let coverage = Coverage::new(&Assembly::new(&traces));
    match as_json {
        true => print_json(&coverage),
        false => print_text(&coverage, traces.spans.len()),
    }
    Ok(if coverage.reads > 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn causes(capability: &Capability) -> Vec<&'static str> {
    capability.causes.iter().map(|cause| cause.as_str()).collect()
}

fn print_json(coverage: &Coverage) {
    let rows = coverage.capabilities.iter().map(|capability| {
        json!({
            "name": capability.name,
            "causes": causes(capability),
            "needs": capability.needs,
            "found": capability.found,
        })
    });
    output::pretty_json(
        &json!({"reads": coverage.reads, "capabilities": rows.collect::<Vec<_>>()}),
    );
}

fn print_text(coverage: &Coverage, spans: usize) {
    let mut report = Report::new();
    report.summary([figures::count(coverage.reads, "Raft read"), figures::count(spans, "span")]);
    let (supported, missing): (Vec<_>, Vec<_>) =
        coverage.capabilities.iter().partition(|capability| capability.found > 0);
    if !supported.is_empty() {
        let mut table = Table::new([("evidence", Left), ("found", Right), ("causes", Left)]);
        for row in supported {
            table.row([row.name.to_owned(), row.found.to_string(), causes(row).join(", ")]);
        }
        report.heading("supported").table(table);
    }
    if !missing.is_empty() {
        let mut table = Table::new([("evidence", Left), ("needs", Left)]);
        for row in missing {
            table.row([row.name, row.needs]);
        }
        report.heading("not in this input").table(table).blank();
        report
            .note("apply waits, follower reads, elections and stalls appear only when they occur");
    }
    if coverage.reads == 0 {
        report
            .help("map your own span names: --raft-spans raft.read=get,raft.read_index=read_index");
    }
    report.print();
}
