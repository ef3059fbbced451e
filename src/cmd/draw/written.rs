//! `raftlens draw --chart` with `--trace` or `--source`: the author's chart with its figures.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail, ensure};
use raftlens_analysis::internal::results::figures;
use raftlens_check::internal::{ChartLanguage, CheckOptions, merge_checked};
use raftlens_tracer::model::TraceSet;
use raftlens_viz::{FlowGraph, Heat};

use super::{DrawArgs, from_source, generated, previous, write_chart};
use crate::cmd::Usage;
use crate::cmd::check::written::{Outcome, Wording};
use crate::input::input_options::InputOptions;
use crate::input::written_charts::{EvidenceArgs, Inputs, NamedFile};
use crate::input::{charts, read_all};
use crate::output::input_names::source_names;
use crate::output::picture::FormatArg;
use crate::output::{self, file, note};

/// Whether the command reads its evidence itself. An input beside DOT charts may also be a log.
pub(super) fn is_asked(args: &DrawArgs) -> bool {
    !args.chart.is_empty()
        && (!args.source.is_empty() || args.trace.is_some() || is_beyond_dot(args))
}

/// Whether a chart is in Mermaid or Markdown.
fn is_beyond_dot(args: &DrawArgs) -> bool {
    let mut languages =
        args.chart.iter().filter_map(|name| ChartLanguage::of_path(Path::new(name)));
    languages.any(|language| language != ChartLanguage::Dot)
}

pub(super) fn draw(args: &DrawArgs, input_options: &InputOptions) -> Result<ExitCode> {
    reject_options(args)?;
    for name in
        args.chart.iter().filter(|name| !args.source.is_empty() && charts::is_generated(name))
    {
        note!(
            "{name}: generated from the reference store, so --source does not check it; `raftlens check` takes its recipe"
        );
    }
    if args.trace.is_some() && generated::find(args)?.is_some() {
        return draw_with(args, &args.select(read_all(args.trace.as_slice(), input_options)?)?);
    }

    let files = read_files(args)?;
    let is_text = is_own_language(args, &files)?;

    let evidence_args = EvidenceArgs {
        source: &args.source,
        precise: args.precise.as_deref(),
        features: &args.features,
        traces: if args.trace.is_some() { args.trace.as_slice() } else { args.inputs() },
        verbose: args.verbose,
    };
    draw_files(args, files, &Inputs::read(&evidence_args, input_options)?, is_text)
}

/// Draws the charts with the figures of `traces`, which are the input of the command.
pub(super) fn draw_with(args: &DrawArgs, traces: &TraceSet) -> Result<ExitCode> {
    if !args.root.is_empty() {
        bail!(Usage("--root: --chart selects the nodes".to_owned()));
    }
    if let Some(graph) = generated::draw(args, traces)? {
        return write_chart(args, &graph);
    }

    let files = read_files(args)?;
    let is_text = is_own_language(args, &files)?;
    let inputs = Inputs::of_traces(traces).with_context(|| source_names(args.inputs()))?;
    draw_files(args, files, &inputs, is_text)
}

/// Returns the picture of the charts with the `timings` of a log, which may be none.
pub(super) fn picture_of_log(args: &DrawArgs, timings: &TraceSet) -> Result<FlowGraph> {
    let inputs =
        if timings.spans.is_empty() { Inputs::default() } else { Inputs::of_traces(timings)? };
    Ok(picture(args, check(read_files(args)?, &inputs)))
}

fn check(files: Vec<NamedFile>, inputs: &Inputs) -> Vec<Outcome> {
    let (evidence, of_run) = (inputs.evidence(), inputs.evidence_of_run());
    let selection = CheckOptions { complete: false, ..CheckOptions::default() };

    let mut outcomes = Vec::new();
    for file in files {
        // A generated chart selects some calls, and its nodes are spans and not items of a source.
        outcomes.push(match is_generated(&file) {
            true => Outcome::new(file, &of_run, selection),
            false => Outcome::new(file, &evidence, CheckOptions::default()),
        });
    }
    outcomes
}

fn is_generated(file: &NamedFile) -> bool {
    file.path.to_str().is_some_and(charts::is_generated)
}

/// Checks the charts, and writes a picture of them or, if `is_text`, their own text with the figures.
fn draw_files(
    args: &DrawArgs,
    files: Vec<NamedFile>,
    inputs: &Inputs,
    is_text: bool,
) -> Result<ExitCode> {
    let outcomes = check(files, inputs);

    let wording = Wording { evidence: inputs.noun(), is_verbose: args.verbose, fix_hint: "" };
    for outcome in outcomes.iter().filter(|outcome| !is_generated(&outcome.named)) {
        outcome.warn();
        outcome.lines(&wording).iter().for_each(|line| note!("{line}"));
    }

    if let ([Outcome { named, findings }], true) = (&outcomes[..], is_text) {
        write_with_figures(&args.picture.output, &named.path, &named.with_figures(findings)?)?;
        return Ok(ExitCode::SUCCESS);
    }

    // The author's colours stay, unless shading is asked for.
    let graph = picture(args, outcomes);
    let previous = args.previous.as_deref().map(|path| previous(path, &graph)).transpose()?;
    let heat = if graph.authored.is_some() {
        args.heat.map_or(Heat::None, Heat::from)
    } else {
        args.heat(&graph)
    };
    args.picture.write(&graph, heat, previous)?;
    Ok(ExitCode::SUCCESS)
}

/// Writes the author's text with its figures. That may replace the file `chart`, and no other input.
fn write_with_figures(output: &str, chart: &Path, text: &[u8]) -> Result<()> {
    let identity = file::identify(Path::new(output));
    if output == "-" || identity.is_none() || identity != file::identify(chart) {
        return output::write_and_report(output, text);
    }

    file::edit(chart, text)?;
    note!("wrote {output}");
    Ok(())
}

fn reject_options(args: &DrawArgs) -> Result<()> {
    let elsewhere = [
        ("an input", !args.input().is_empty() && !is_beyond_dot(args)),
        ("--trace-id", args.trace_id.is_some()),
        ("--service", !args.service.is_empty()),
        ("--root", !args.root.is_empty()),
    ];
    if let Some((option, _)) = elsewhere.iter().find(|(_, is_given)| *is_given) {
        bail!(Usage(format!("{option}: --chart selects the nodes; overlay a run with --trace")));
    }
    from_source::reject_chart_options(args, "--chart")?;
    args.reject_edits("--chart, which selects the nodes")
}

fn read_files(args: &DrawArgs) -> Result<Vec<NamedFile>> {
    let mut files = Vec::new();
    for name in charts::expand_directories(&args.chart)? {
        let named = NamedFile::find(&name, &args.include)?;
        named.report_skipped();
        ensure!(
            !named.file.charts.is_empty() || named.file.errors.is_empty(),
            "{name}: no chart is valid"
        );
        if named.file.charts.is_empty() {
            bail!(Usage(format!(
                "--chart {name}: found no flowchart; in Markdown, it is a code block of mermaid or dot"
            )));
        }
        files.push(named);
    }
    Ok(files)
}

/// Whether the output is one file in its own language. Otherwise, it checks the options of a picture.
fn is_own_language(args: &DrawArgs, files: &[NamedFile]) -> Result<bool> {
    let language = match args.picture.format {
        Some(FormatArg::Dot) => Some(ChartLanguage::Dot),
        Some(FormatArg::Mermaid) => Some(ChartLanguage::Mermaid),
        Some(_) => None,
        None => ChartLanguage::of_path(Path::new(&args.picture.output)),
    };

    // These options ask for another chart than the author's.
    let appearance = &args.picture.appearance;
    let is_restyled =
        appearance.title.is_some() || appearance.direction.is_some() || args.heat.is_some();
    if matches!(files, [only] if Some(only.file.language) == language) && !is_restyled {
        return Ok(true);
    }

    args.picture.check(args.previous.is_some())?;
    Ok(false)
}

/// Returns one chart as its author drew it, or several as one graph.
fn picture(args: &DrawArgs, outcomes: Vec<Outcome>) -> FlowGraph {
    let (mut charts, mut findings) = (Vec::new(), Vec::new());
    for outcome in outcomes {
        let Outcome { named: NamedFile { path, file, .. }, findings: own } = outcome;

        // The IDs of a page's charts are their own, so those cannot be joined.
        if let [first, _, ..] = &file.charts[..] {
            let count = figures::count(file.charts.len(), "chart");
            note!(
                "{}: drew the first of {count}, at line {}; -o FILE.md gives all their figures",
                path.display(),
                first.line
            );
        }
        charts.extend(file.charts.into_iter().take(1));
        findings.extend(own.into_iter().take(1));
    }

    let mut graph = match (&charts[..], &findings[..]) {
        ([chart], [findings]) => chart.picture(findings),
        _ => merge_checked(&format!("{} charts", charts.len()), &charts, &findings),
    };
    if let Some(title) = &args.picture.appearance.title {
        graph.title.clone_from(title);
    }
    graph
}
