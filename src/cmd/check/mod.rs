//! `raftlens check`: verifies charts against the source that they document and against a trace.

mod raft_spans;

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::Args;
use raftlens_viz::check::{CheckOptions, CheckReport, Mismatch, check, fix as fix_chart};
use raftlens_viz::{Chart, DotOptions, FlowGraph, Options};
use serde_json::{Value, json};

use crate::cmd::Usage;
use crate::cmd::draw::source_parts::PartArg;
use crate::help;
use crate::input_names::source_name;
use crate::output::{note, say};
use crate::report::figures;
use crate::{charts, input, output, source};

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
    /// List what could not be read or resolved in the source, instead of one summary line.
    #[arg(long)]
    verbose: bool,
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
    /// Fix names, files and edges of the charts in place.
    #[arg(long = "fix", alias = "write")]
    write: bool,
}

/// A chart with its check results.
struct Outcome {
    path: PathBuf,
    text: String,
    chart: Chart,
    checked: CheckReport,
}

pub(crate) fn run(args: &CheckArgs) -> Result<ExitCode> {
    if let (Some(trace), [], None) = (&args.trace, &args.charts[..], args.deny_cycles) {
        return raft_spans::run(trace, args.json);
    }
    if args.source.is_empty() {
        return Err(Usage("--source is required to check charts or cycles".to_owned()).into());
    }
    let paths = files(&args.charts)?;
    let source = source::read(&args.source, args.precise.as_deref(), args.verbose)?;
    let run = args.trace.as_deref().map(read_trace).transpose()?;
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
        remaining += match args.write {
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
    if args.json {
        let mut report = report(&outcomes);
        if parts.is_some() {
            report["circles"] = json!(cycles);
        }
        output::pretty_json(&report);
    } else {
        print(&outcomes, args.write);
        cycles.iter().for_each(|cycle| say!("cycle: {cycle}"));
        if let Some(parts) = parts.filter(|parts| parts.circles.is_empty()) {
            say!("no dependency cycles in {}", figures::count(parts.parts.len(), "part"));
        }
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
fn read_trace(trace: &str) -> Result<FlowGraph> {
    let traces = input::read(trace)?;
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

fn print(outcomes: &[Outcome], is_fixed: bool) {
    for Outcome { path, checked, .. } in outcomes {
        let name = path.display();
        for mismatch in &checked.faults {
            say!("{name}: {mismatch}");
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
        say!(
            "{name}: {} and {} match the code, {} not checked (not calls); {mismatches}",
            figures::count(*boxes, "node"),
            figures::count(*arrows, "edge"),
            figures::count(*not_checked, "edge")
        );
    }
}

/// The results as JSON.
fn report(outcomes: &[Outcome]) -> Value {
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
