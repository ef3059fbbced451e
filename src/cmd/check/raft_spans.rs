//! `raftlens check --trace` without charts: lists the defects of the instrumentation, and the Raft
//! verdicts that the spans support.

use std::process::ExitCode;

use anyhow::Result;
use raftlens_analysis::internal::analysis::missing_stages;
use raftlens_analysis::internal::attribution::{Capability, Coverage};
use raftlens_analysis::internal::prepare::defects;
use raftlens_analysis::internal::prepare::defects::Defect;
use raftlens_analysis::internal::results::figures;
use raftlens_analysis::internal::show::caveats;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, DocumentOptions, Table};
use raftlens_model::internal::assemble::Assembly;
use raftlens_tracer::analysis::{Gap, GapKind};
use serde_json::json;

use crate::cmd::report_args::explain_command;
use crate::input::input_options::InputOptions;
use crate::output::repairs::RepairLog;
use crate::{input, output};

/// Prints the defects and the coverage of the span convention, as a report if `text` is given and
/// otherwise as JSON. Fails if there is a defect.
pub(super) fn run(
    trace: &str,
    options: &InputOptions,
    text: Option<DocumentOptions>,
) -> Result<ExitCode> {
    let mut traces = input::read(trace, options)?;
    let spans = traces.spans.len();
    let defects = defects::repair(&mut traces);
    let mut coverage = Coverage::new(&Assembly::new(&traces));
    coverage.gaps.extend(missing_stages(&traces));

    match text {
        None => print_json(&coverage, &defects),
        Some(text) => {
            print_text(Document::new(text), &coverage, &defects, (trace, spans), &options.repairs)
        }
    }

    let has_defect = !defects.iter().all(|defect| defect.kind.is_benign())
        || coverage.gaps.iter().any(|gap| defect_label(gap).is_some());
    Ok(if has_defect { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Returns the name of a gap that makes figures wrong. The others only limit which causes can be named.
fn defect_label(gap: &Gap) -> Option<&'static str> {
    match gap.kind {
        GapKind::ShortRequests => Some("short request span"),
        GapKind::IncompleteStages => Some("missing span or attribute"),
        _ => None,
    }
}

fn causes(capability: &Capability) -> Vec<&'static str> {
    capability.causes.iter().map(|cause| cause.as_str()).collect()
}

fn print_json(coverage: &Coverage, defects: &[Defect]) {
    let rows = coverage.capabilities.iter().map(|capability| {
        json!({
            "name": capability.name,
            "causes": causes(capability),
            "needs": capability.needs,
            "found": capability.found,
        })
    });
    output::pretty_json(
        &json!({"reads": coverage.reads, "capabilities": rows.collect::<Vec<_>>(), "gaps": coverage.gaps, "defects": defects}),
    );
}

fn print_text(
    mut report: Document,
    coverage: &Coverage,
    defects: &[Defect],
    (input, spans): (&str, usize),
    repairs: &RepairLog,
) {
    let (wrong, gaps): (Vec<_>, Vec<_>) =
        coverage.gaps.iter().cloned().partition(|gap| defect_label(gap).is_some());

    report.summary([
        figures::count(coverage.reads, "Raft read"),
        figures::count(spans, "span"),
        figures::count(defects.len() + wrong.len(), "instrumentation defect"),
    ]);
    repairs.render(&mut report);
    for gap in &wrong {
        report.finding(defect_label(gap).unwrap_or_default(), &gap.description);
        report.detail(format!("fix: {}", gap.help));
    }
    for defect in defects {
        report.finding(defect.kind.label(), &defect.description);
        report.detail(format!(
            "{}; fix: {}",
            figures::count(defect.count, "occurrence"),
            defect.kind.help()
        ));
        report.explain = Some(explain_command(&[input], String::new()));
        report.example("example", defect.example);
    }
    let (supported, missing): (Vec<_>, Vec<_>) =
        coverage.capabilities.iter().partition(|capability| capability.found > 0);
    if !supported.is_empty() {
        let mut table = Table::new([("evidence on", Left), ("count", Right), ("can reveal", Left)]);
        for row in supported {
            table.row([row.name.to_owned(), row.found.to_string(), causes(row).join(", ")]);
        }
        report.heading("supported: this input has the evidence for these causes").table(table);
    }
    // A service that is no Raft store lacks all of it.
    if !missing.is_empty() && (coverage.reads > 0 || defects.is_empty()) {
        let mut table = Table::new([("evidence", Left), ("needs", Left)]);
        for row in missing {
            table.row([row.name, row.needs]);
        }
        report.heading("not in this input").table(table).blank();
        report
            .note("apply waits, follower reads, elections and stalls appear only when they occur");
    }
    caveats::gaps(&mut report, &gaps);
    if coverage.capabilities.iter().all(|capability| capability.found == 0) {
        report.help("for a Raft store, map your own span names: --raft-spans raft.read=get,raft.read_index=read_index");
    }
    output::document(&report);
}
