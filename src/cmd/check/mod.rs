//! `raftlens check`: verifies charts against the source that they document and against a trace.

mod files;
mod raft_spans;
mod recipes;
pub(crate) mod written;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::{Args, ValueEnum};
use raftlens_analysis::internal::results::figures;
use raftlens_analysis::internal::show::document::Document;
use raftlens_check::internal::CheckOptions;
use serde_json::json;

use crate::args::feature_args::FeatureArgs;
use crate::args::help;
use crate::cmd::report_args::ReportArgs;
use crate::cmd::source_charts::Loader;
use crate::cmd::source_charts::parts::PartArg;
use crate::input::input_options::InputOptions;
use crate::input::written_charts::{EvidenceArgs, Inputs};
use crate::output;
use files::Files;
use written::{Outcome, Wording};

/// Arguments of `raftlens check`.
#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Hand-written charts in DOT or Mermaid, recipes, Markdown files with either, or directories. Recipes and
    /// Markdown files are searched for recursively.
    #[arg(required_unless_present_any = ["deny_cycles", "trace"])]
    charts: Vec<PathBuf>,
    /// The Rust source of hand-written charts: a crate, a directory of crates, or a file. May be
    /// repeated.
    #[arg(long,  value_name = "PATH", help_heading = help::INPUT)]
    source: Vec<PathBuf>,
    /// Resolve calls with a SCIP index. `rust-analyzer scip .` writes one; it resolves what syntax
    /// alone cannot.
    #[arg(long, value_name = "INDEX.scip", help_heading = help::INPUT)]
    precise: Option<PathBuf>,
    #[command(flatten)]
    features: FeatureArgs,
    /// A trace to check hand-written charts against. Without charts: list the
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
    #[arg(long = "deny-cycles", value_name = "PART", num_args = 0..=1, default_missing_value = "module", require_equals = true)]
    deny_cycles: Option<PartArg>,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    /// Output format. `markdown` is for tickets and pull requests.
    #[arg(short, long, default_value = "text", conflicts_with = "json", help_heading = help::OUTPUT)]
    format: CheckFormatArg,
    #[command(flatten)]
    report: ReportArgs,
    /// Update recipes and DOT files in place. A chart is changed only if it then passes.
    #[arg(long)]
    fix: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum CheckFormatArg {
    Text,
    Markdown,
    Json,
}

pub(crate) fn run(args: &CheckArgs, input_options: &InputOptions) -> Result<ExitCode> {
    let is_json = args.json || args.format == CheckFormatArg::Json;
    let report_options = args.report.options(args.format == CheckFormatArg::Markdown);
    if let (Some(trace), [], None) = (&args.trace, &args.charts[..], args.deny_cycles) {
        return raft_spans::run(trace, input_options, (!is_json).then_some(report_options));
    }
    let Files { charts, pages, mut errors } = Files::find(args)?;
    let mut loader = Loader::new(input_options, args.report.verbose);
    let mut recipes = Vec::new();
    for page in pages {
        match recipes::check(&mut loader, page, args.fix) {
            Ok(outcomes) => recipes.extend(outcomes),
            Err(error) => errors.push(error),
        }
    }

    let evidence_args = EvidenceArgs {
        source: &args.source,
        precise: args.precise.as_deref(),
        features: &args.features,
        traces: args.trace.as_slice(),
        verbose: args.report.verbose,
    };
    let inputs = Inputs::read(&evidence_args, input_options)?;
    let evidence = inputs.evidence();

    let options = CheckOptions { through: args.through, complete: !args.allow_undrawn };
    let outcomes =
        Vec::from_iter(charts.into_iter().map(|it| Outcome::new(it, &evidence, options)));
    outcomes.iter().for_each(Outcome::warn);

    let mut remaining = recipes.iter().filter(|outcome| !outcome.passes()).count();
    for outcome in outcomes.iter().filter(|outcome| !outcome.passes()) {
        match args.fix.then(|| outcome.fix(&evidence, options)) {
            Some(Ok(true)) => {}
            Some(Err(error)) => errors.push(error),
            Some(Ok(false)) | None => remaining += 1,
        }
    }

    // A file that cannot be read or written fails the check, and stops no other.
    errors.iter().for_each(output::error);
    remaining += errors.len();

    let source = inputs.source.as_deref().map(|model| model.graph());
    let parts = args.deny_cycles.zip(source).map(|(part, source)| source.parts(part.kind(None)));
    let cycles = parts.iter().flat_map(|parts| {
        parts.circles.iter().map(|cycle| parts.describe(cycle)).collect::<Vec<_>>()
    });
    let cycles: Vec<String> = cycles.collect();
    remaining += cycles.len();
    if is_json {
        let mut report =
            json!({ "charts": Vec::from_iter(outcomes.iter().flat_map(Outcome::to_json)) });
        if !recipes.is_empty() {
            report["recipes"] = recipes.iter().map(recipes::RecipeOutcome::to_json).collect();
        }
        if parts.is_some() {
            report["circles"] = json!(cycles);
        }
        output::pretty_json(&report);
    } else {
        let mut report = Document::new(report_options);
        recipes.iter().for_each(|outcome| outcome.render(&mut report));

        let fix_hint =
            if args.fix { " before the fix" } else { "; --fix corrects the unambiguous ones" };
        let wording =
            Wording { evidence: inputs.noun(), is_verbose: args.report.verbose, fix_hint };
        outcomes.iter().for_each(|outcome| outcome.render(&mut report, &wording));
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
