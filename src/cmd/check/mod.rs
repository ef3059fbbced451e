//! `raftlens check`: verifies charts against the source that they document and against a trace.

mod raft_spans;
mod recipes;

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::{Args, ValueEnum};
use raftlens_tracer::document::{Document, figures};
use raftlens_viz::check::{CheckOptions, CheckReport, Mismatch, check, fix as fix_chart};
use raftlens_viz::{Chart, DotOptions, FlowGraph, Options};
use serde_json::{Value, json};

use crate::args::feature_args::FeatureArgs;
use crate::args::help;
use crate::cmd::Usage;
use crate::cmd::report_args::ReportArgs;
use crate::cmd::source_charts::Loader;
use crate::cmd::source_charts::page::{self, Page};
use crate::cmd::source_charts::parts::PartArg;
use crate::input;
use crate::input::charts;
use crate::input::input_options::InputOptions;
use crate::input::source;
use crate::output::input_names::source_name;
use crate::output::{self, note};

/// Rounds of fixes to a DOT file: names first, and then the edges that they reveal.
const FIX_ROUNDS: usize = 2;

/// Arguments of `raftlens check`.
#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Recipes, Markdown files with recipes, DOT charts, or directories. Only recipes are searched
    /// for recursively.
    #[arg(required_unless_present_any = ["deny_cycles", "trace"])]
    charts: Vec<PathBuf>,
    /// The Rust source of DOT charts: a crate, a directory of crates, or a file. May be
    /// repeated.
    #[arg(long,  value_name = "PATH", help_heading = help::INPUT)]
    source: Vec<PathBuf>,
    /// Resolve calls with a SCIP index. `rust-analyzer scip .` writes one; it resolves what syntax
    /// alone cannot.
    #[arg(long, value_name = "INDEX.scip", help_heading = help::INPUT)]
    precise: Option<PathBuf>,
    #[command(flatten)]
    features: FeatureArgs,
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
    /// Update the charts in place. A chart is changed only if it then passes.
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
    let (paths, pages) = files(args)?;
    let mut loader = Loader::new(input_options, args.report.verbose);
    let mut recipes = Vec::new();
    for page in pages {
        recipes.extend(recipes::check(&mut loader, page, args.fix)?);
    }

    let source = match args.source.is_empty() {
        true => Default::default(),
        false => source::read(
            &args.source,
            args.precise.as_deref(),
            &args.features.selected(),
            args.report.verbose,
        )?,
    };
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

    let mut remaining = recipes.iter().filter(|outcome| !outcome.passes()).count();
    for outcome in outcomes.iter().filter(|outcome| !outcome.checked.faults.is_empty()) {
        remaining += match args.fix {
            true => write_fixed(outcome, |chart| check(chart, &source, run.as_ref(), options))?,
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
        if !recipes.is_empty() {
            report["recipes"] = recipes.iter().map(recipes::Outcome::to_json).collect();
        }
        if parts.is_some() {
            report["circles"] = json!(cycles);
        }
        output::pretty_json(&report);
    } else {
        let mut report = Document::new(report_options);
        recipes.iter().for_each(|outcome| outcome.render(&mut report));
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

/// Returns the DOT files and the files with recipes that the arguments name.
fn files(args: &CheckArgs) -> Result<(Vec<PathBuf>, Vec<Page>)> {
    let (mut dot_files, mut pages) = (Vec::new(), Vec::new());
    for path in &args.charts {
        let found = page::find(path)?;
        match (path.is_dir(), found.is_empty()) {
            (false, true) => dot_files.push(path.clone()),
            (true, true) => dot_files.extend(charts::read_dir(path)?),
            (true, false) => match charts::read_dir(path) {
                Ok(_) if args.source.is_empty() => {
                    note!("{}: its DOT files are checked only with --source", path.display())
                }
                beside => dot_files.extend(beside.unwrap_or_default()),
            },
            (false, false) => {}
        }
        pages.extend(found);
    }

    let needs_source = !dot_files.is_empty() || args.deny_cycles.is_some();
    let fault = match needs_source {
        true if args.source.is_empty() => {
            "--source is required to check DOT charts or cycles; to check a trace file, use --trace FILE alone"
        }
        false if !args.source.is_empty() || args.trace.is_some() || args.precise.is_some() => {
            "a recipe names its own source; omit --source, --precise and --trace"
        }
        false if pages.iter().all(|page| page.blocks.is_empty()) => {
            "found no recipe; it is a code block that starts with ```raftlens"
        }
        _ => return Ok((dot_files, pages)),
    };
    Err(Usage(fault.to_owned()).into())
}

/// Reads a trace as a flow graph.
fn read_trace(trace: &str, input_options: &InputOptions) -> Result<FlowGraph> {
    let traces = input::read(trace, input_options)?;
    FlowGraph::from_trace(&traces, &Options::default()).with_context(|| source_name(trace))
}

/// Fixes a chart, and writes it only if it then passes. Returns the number of remaining mismatches.
fn write_fixed(outcome: &Outcome, recheck: impl Fn(&Chart) -> CheckReport) -> Result<usize> {
    let Outcome { path, .. } = outcome;
    let (mut text, mut chart, mut faults) =
        (outcome.text.clone(), outcome.chart.clone(), outcome.checked.faults.clone());
    for _ in 0..FIX_ROUNDS {
        text = fix_chart(&text, &chart, &faults).text;
        chart = Chart::from_dot(
            text.as_bytes(),
            &DotOptions { file: Some(path.clone()), ..DotOptions::default() },
        )?;
        faults = recheck(&chart).faults;
    }

    for mismatch in &faults {
        note!("{}: left unchanged, because this needs a manual fix: {mismatch}", path.display());
    }
    if faults.is_empty() {
        output::write_file(path, &text)?;
    }
    Ok(faults.len())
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
