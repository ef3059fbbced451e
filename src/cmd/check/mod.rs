//! `raftlens check`: verifies charts against the source that they document and against a trace.

mod raft_spans;

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::{Args, ValueEnum};
use raftlens_tracer::document::{Document, figures};
use raftlens_viz::check::{CheckOptions, CheckReport, Mismatch, check, fix as fix_chart};
use raftlens_viz::{Chart, DotOptions, FlowGraph, Options};
use serde_json::{Value, json};

use crate::cmd::Usage;
use crate::cmd::draw::source_parts::PartArg;
use crate::input_names::source_name;
use crate::input_options::InputOptions;
use crate::output::{self, note};
use crate::report::ReportArgs;
use crate::{charts, help, input, source};

/// Arguments of `raftlens check`.
#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// DOT charts, or directories of them (not searched recursively).
    #[arg(required_unless_present_any = ["deny_cycles", "trace"])]
    charts: Vec<PathBuf>,
    /// The Rust source that they document: a crate, a directory of crates, or a file. May be
    /// repeated.
    #[arg(long, required_unless_present = "trace", value_name = "PATH", help_heading = help::INPUT)]
    source: Vec<PathBuf>,
    /// Resolve calls with a SCIP index. `rust-analyzer scip .` writes one; it resolves what syntax
    /// alone cannot.
    #[arg(long, value_name = "INDEX.scip", help_heading = help::INPUT)]
    precise: Option<PathBuf>,
    /// A trace of a run; every edge that it took must be in the chart. Without charts: list the
    /// defects of its instrumentation, and the Raft verdicts that its spans support.
    #[arg(long, value_name = "INPUT", help_heading = help::INPUT)]
    trace: Option<String>,
    /// Maximum number of undrawn functions along an edge.
    #[arg(long, value_name = "FUNCTIONS", default_value_t = CheckOptions::default().through)]
    through: usize,
    /// Allow calls between two nodes that have no edge.
    #[arg(long)]
    allow_undrawn: bool,
    /// Fail on dependency cycles between modules, crates or files. Needs no chart.
    #[arg(long = "deny-cycles", alias = "no-circles", value_name = "PART", num_args = 0..=1, default_missing_value = "module", require_equals = true)]
    deny_cycles: Option<PartArg>,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    /// Output format. `markdown` is for tickets and pull requests.
    #[arg(short, long, default_value = "text", conflicts_with = "json", help_heading = help::OUTPUT)]
    format: FormatArg,
    #[command(flatten)]
    report: ReportArgs,
    /// Fix names, files and edges of the charts in place.
    #[arg(long, alias = "write")]
    fix: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum FormatArg {
    Text,
    Markdown,
    Json,
}

/// A chart with its check results.
struct Outcome {
    path: PathBuf,
    text: String,
    chart: Chart,
    checked: CheckReport,
}

pub(crate) fn run(args: &CheckArgs, input_options: &InputOptions) -> Result<ExitCode> {
    let is_json = args.json || args.format == FormatArg::Json;
    let report_options = args.report.options(args.format == FormatArg::Markdown);
    if let (Some(trace), [], None) = (&args.trace, &args.charts[..], args.deny_cycles) {
        return raft_spans::run(trace, input_options, (!is_json).then_some(report_options));
    }
    if args.source.is_empty() {
        return Err(Usage("--source is required to check charts or cycles".to_owned()).into());
    }
    let paths = files(&args.charts)?;
    let source = source::read(&args.source, args.precise.as_deref(), args.report.verbose)?;
    let run = args.trace.as_deref().map(|trace| read_trace(trace, input_options)).transpose()?;
    let options = CheckOptions { through: args.through, complete: !args.allow_undrawn };
    let mut outcomes = Vec::new();
    for path in paths {
        let name = path.display().to_string();
        let bytes = fs::read(&path).with_context(|| format!("cannot open {name}"))?;
        let dot = DotOptions { file: Some(path.clone()), ..DotOptions::default() };
        let chart = Chart::from_dot(&bytes, &dot).with_context(|| name.clone())?;
        let checked = check(&chart, &source, run.as_ref(), options);
        let text = String::from_utf8(bytes).with_context(|| name.clone())?;
        outcomes.push(Outcome { path, text, chart, checked });
    }
    let mut remaining = 0;
    for outcome in &outcomes {
        remaining += match args.fix {
            true => write_fixed(outcome)?,
            false => outcome.checked.faults.len(),
        };
    }
    let parts = args.deny_cycles.map(|part| source.parts(part.kind(None)));
    let cycles = parts.iter().flat_map(|parts| {
        parts.circles.iter().map(|cycle| parts.describe(cycle)).collect::<Vec<_>>()
    });
    let cycles: Vec<String> = cycles.collect();
    remaining += cycles.len();
    if is_json {
        let mut report = as_json(&outcomes);
        if parts.is_some() {
            report["circles"] = json!(cycles);
        }
        output::pretty_json(&report);
    } else {
        let mut report = Document::new(report_options);
        render(&mut report, &outcomes, args.fix);
        for cycle in &cycles {
            report.line(format!("cycle: {cycle}"));
        }
        if let Some((kind, parts)) = args.deny_cycles.zip(parts).filter(|_| cycles.is_empty()) {
            let parts = figures::count(parts.parts.len(), kind.noun());
            report.line(format!("no dependency cycles among {parts}"));
        }
        output::document(&report);
    }
    Ok(if remaining == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Expands directories to the DOT files in them.
fn files(named: &[PathBuf]) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in named {
        if !path.is_dir() {
            found.push(path.clone());
            continue;
        }
        found.extend(charts::read_dir(path)?);
    }
    Ok(found)
}

/// Reads a trace as a flow graph.
fn read_trace(trace: &str, input_options: &InputOptions) -> Result<FlowGraph> {
    let traces = input::read(trace, input_options)?;
    FlowGraph::from_trace(&traces, &Options::default()).with_context(|| source_name(trace))
}

/// Writes the fixed chart and returns the number of remaining mismatches.
fn write_fixed(outcome: &Outcome) -> Result<usize> {
    if outcome.checked.faults.is_empty() {
        return Ok(0);
    }
    let fixed = fix_chart(&outcome.text, &outcome.chart, &outcome.checked.faults);
    if fixed.text != outcome.text {
        output::write_file(&outcome.path, &fixed.text)?;
    }
    for mismatch in &fixed.left {
        note!("{}: needs a manual fix: {mismatch}", outcome.path.display());
    }
    Ok(fixed.left.len())
}

fn render(report: &mut Document, outcomes: &[Outcome], is_fixed: bool) {
    for Outcome { path, checked, .. } in outcomes {
        let name = path.display();
        for mismatch in &checked.faults {
            report.line(format!("{name}: {mismatch}"));
        }
        let CheckReport { boxes, arrows, not_checked, faults: mismatches } = checked;
        let mismatches = match (mismatches.len(), is_fixed) {
            (0, _) => "no mismatches".to_owned(),
            (count, false) => format!(
                "{}; --fix corrects the unambiguous ones",
                figures::count(count, "mismatch")
            ),
            (count, true) => format!("{} before the fix", figures::count(count, "mismatch")),
        };
        report.line(format!(
            "{name}: {} and {} match the code, {} not checked (not calls); {mismatches}",
            figures::count(*boxes, "node"),
            figures::count(*arrows, "edge"),
            figures::count(*not_checked, "edge")
        ));
    }
}

/// The results as JSON.
fn as_json(outcomes: &[Outcome]) -> Value {
    let mismatch = |mismatch: &Mismatch| {
        let mut entry = json!({ "kind": mismatch.kind(), "text": mismatch.to_string() });
        match mismatch {
            Mismatch::NoCode { name, now, .. } => {
                entry["box"] = json!(name);
                entry["now"] = json!(now.as_ref().map(|(now, _)| now));
            }
            Mismatch::Moved { name, to, .. } => {
                entry["box"] = json!(name);
                entry["now"] = json!(to);
            }
            Mismatch::NoCall { from, to, .. }
            | Mismatch::NotDrawn { from, to, .. }
            | Mismatch::Taken { from, to, .. } => {
                entry["from"] = json!(from);
                entry["to"] = json!(to);
            }
        }
        entry
    };
    let charts = outcomes.iter().map(|Outcome { path, checked, .. }| {
        json!({
            "chart": path.display().to_string(),
            "boxes": checked.boxes,
            "arrows": checked.arrows,
            "not_checked": checked.not_checked,
            "faults": checked.faults.iter().map(mismatch).collect::<Vec<_>>(),
        })
    });
    json!({ "charts": charts.collect::<Vec<_>>() })
}
