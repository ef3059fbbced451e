//! `raftlens draw --source`: a call-flow chart, the plain call graph, or the parts of a source.

use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use clap::ValueEnum;
use raftlens_viz::from_source::{
    CallFlowError, CallFlowOptions, Collapsed, FlowOptions, Notes, SourceGraph, SourceModel,
    callers_graph, flow_graph,
};
use raftlens_viz::{FlowGraph, Options, fitted_font_size};

use super::{DrawArgs, HeatArg, source_parts, write_chart};
use crate::cmd::Usage;
use crate::input_names::source_name;
use crate::input_options::InputOptions;
use crate::output::note;
use crate::{input, source};

/// Default depth of the plain call graph, and the depth down to which it is reduced to stay legible.
const DEFAULT_DEPTH: usize = 6;
const MIN_DEPTH: usize = 2;
/// Smallest font size that is legible without zooming, in points.
pub(super) const MIN_FONT_SIZE: f64 = 9.0;
/// Fewest nodes to which the plain call graph is reduced to stay legible.
const MIN_NODES: usize = 10;
/// Default node limit of the plain call graph.
pub(super) const DEFAULT_MAX_NODES: usize = 150;

/// The values of `--notes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum NotesArg {
    /// No comments.
    Off,
    /// The first sentence of the doc comment, or else of the comment above the call.
    Short,
    /// The first paragraph of both, and the fields of every record.
    Full,
}

pub(super) fn draw(args: &DrawArgs, input_options: &InputOptions) -> Result<ExitCode> {
    let trace_only_options = [
        ("an input", !args.input().is_empty()),
        ("--trace-id", args.trace_id.is_some()),
        ("--service", !args.service.is_empty()),
        ("--heat", args.heat.is_some_and(|heat| heat != HeatArg::None) && args.trace.is_none()),
    ];
    if let Some((option, _)) = trace_only_options.iter().find(|(_, is_given)| *is_given) {
        bail!(Usage(format!(
            "{option}: source code has no measurements; add a trace with --trace"
        )));
    }
    if args.by.is_some() && args.trace.is_some() {
        bail!(Usage(
            "--trace: latencies apply to functions, so it cannot be combined with --by".to_owned()
        ));
    }
    let has_start = args.root.is_some() || args.to.is_some() || args.trace.is_some();
    if args.all_calls || !has_start {
        reject_chart_options(args, if args.all_calls { "--all-calls" } else { "a whole source" })?;
    }
    let run = args.trace.as_deref().map(|name| read_trace(name, input_options)).transpose()?;
    let model = source::read_model(&args.source, args.precise.as_deref())?;
    let root = match (&run, &args.root, &args.to) {
        (Some(run), None, None) => Some(model.measured_root(run).context(
            "--trace: no span is named after a function of the source; name the function to start at with --root",
        )?),
        _ => args.root.clone(),
    };
    let mut graph = if has_start && !args.all_calls {
        call_flow(args, &model, root)?
    } else {
        source::report(model.graph(), args.verbose, None);
        if let Some((parts, title)) =
            source_parts::select_parts(args, model.graph()).filter(|_| !has_start)
        {
            return source_parts::draw(args, &parts, title);
        }
        call_graph(args, model.graph(), root)?
    };
    if run.is_some_and(|run| graph.add_measurements(&run) == 0) {
        note!("--trace: no span is named after a function in this chart, so it shows no latencies");
    }
    write_chart(args, &graph)
}

/// Fails if an option of call-flow charts is given for `drawn`, which would ignore it.
pub(super) fn reject_chart_options(args: &DrawArgs, drawn: &str) -> Result<()> {
    let options = [
        ("--notes", args.notes.is_some()),
        ("--hide", !args.hide.is_empty()),
        ("--expand", !args.expand.is_empty()),
    ];
    match options.iter().find(|(_, is_given)| *is_given) {
        Some((option, _)) => {
            bail!(Usage(format!("{option} applies to a chart of --root or --to, not to {drawn}")))
        }
        None => Ok(()),
    }
}

fn read_trace(name: &str, input_options: &InputOptions) -> Result<FlowGraph> {
    FlowGraph::from_trace(&input::read(name, input_options)?, &Options::default())
        .with_context(|| source_name(name))
}

fn title(args: &DrawArgs, root: Option<&str>) -> String {
    let name = source::short_name(&args.source);
    args.picture.appearance.title.clone().unwrap_or_else(|| match (root, &args.to) {
        (None, None) => name,
        (Some(root), None) => format!("{root} in {name}"),
        (None, Some(to)) => format!("Callers of {to} in {name}"),
        (Some(root), Some(to)) => format!("From {root} to {to} in {name}"),
    })
}

fn call_flow(args: &DrawArgs, model: &SourceModel, root: Option<String>) -> Result<FlowGraph> {
    let mut options = CallFlowOptions::default();
    options.title = title(args, root.as_deref());
    options.root = root;
    options.to.clone_from(&args.to);
    options.max_nodes = args.max_nodes.unwrap_or(options.max_nodes);
    options.max_depth = args.depth;
    options.hide.clone_from(&args.hide);
    options.expand.clone_from(&args.expand);
    // A wrapper may be the function that has a span.
    options.expand.extend(args.trace.is_some().then(|| "wrappers".to_owned()));
    let is_sized = args.max_nodes.is_some()
        || args.depth.is_some()
        || args.notes.is_some()
        || !args.expand.is_empty();
    options.notes = match args.notes {
        Some(NotesArg::Off) => Notes::Off,
        Some(NotesArg::Short) | None => Notes::Short,
        Some(NotesArg::Full) => Notes::Full,
    };
    // A layout failure is reported when the chart is drawn.
    let is_legible =
        |graph: &FlowGraph| fitted_font_size(graph).ok().is_none_or(|size| size >= MIN_FONT_SIZE);
    let chart = match is_sized {
        true => model.call_flow(&options),
        false => model.call_flow_within(&options, is_legible),
    };
    let remark = chart.as_ref().ok().and_then(|chart| match (&options.root, &options.to) {
        _ if chart.collapsed != Collapsed::default() => {
            Some(format!("not drawn: {} (see --expand and --max-nodes)", chart.collapsed))
        }
        _ if chart.graph.edge_count() > 0 => None,
        (None, Some(to)) => Some(format!("found no caller of {to}")),
        (root, _) => Some(format!("found no call in {}", root.as_deref().unwrap_or_default())),
    });
    source::report(model.graph(), args.verbose, remark);
    match chart {
        Err(error @ CallFlowError::UnresolvedPath { .. }) if args.precise.is_none() => {
            bail!(
                "{error}; run `rust-analyzer scip .` and add --precise index.scip to resolve calls with the compiler's types"
            )
        }
        chart => Ok(chart?.graph),
    }
}

/// Returns the plain call graph, as deep as stays legible unless a limit was given.
fn call_graph(args: &DrawArgs, read: &SourceGraph, root: Option<String>) -> Result<FlowGraph> {
    let mut options = FlowOptions {
        title: title(args, root.as_deref()),
        root,
        depth: args.depth.unwrap_or(DEFAULT_DEPTH),
        most: args.max_nodes.unwrap_or(DEFAULT_MAX_NODES),
    };
    let drawn = |options: &FlowOptions| match &args.to {
        None => flow_graph(read, options),
        Some(to) => callers_graph(read, to, options),
    };
    let mut graph = drawn(&options)?;
    let is_part = options.root.is_some() || args.to.is_some();
    if is_part && args.depth.is_none() && args.max_nodes.is_none() {
        while options.depth > MIN_DEPTH && fitted_font_size(&graph)? < MIN_FONT_SIZE {
            options.depth -= 1;
            graph = drawn(&options)?;
        }
        if options.depth < DEFAULT_DEPTH {
            let depth = options.depth;
            note!("drawn to depth {depth}, to stay legible (--depth {DEFAULT_DEPTH} shows more)");
        }
    }
    if !is_part && !args.all_calls && args.depth.is_none() && args.max_nodes.is_none() {
        let all = graph.node_count();
        while graph.node_count() > MIN_NODES && fitted_font_size(&graph)? < MIN_FONT_SIZE {
            options.most = graph.node_count() * 4 / 5;
            graph = drawn(&options)?;
        }
        if graph.node_count() < all {
            note!(
                "the {} functions with the most calls are drawn, to stay legible (--max-nodes shows more)",
                graph.node_count()
            );
        }
    }
    if graph.edge_count() == 0 {
        let hint = "without --all-calls, macro bodies and hand-offs are followed too";
        match (&options.root, &args.to) {
            (Some(root), Some(to)) => {
                bail!("no chain of direct calls leads from {root} to {to}; {hint}")
            }
            (None, Some(to)) => note!("no function calls {to} directly; {hint}"),
            (Some(root), None) => {
                note!("{root} calls no function of this source directly; {hint}")
            }
            (None, None) => {}
        }
    }
    Ok(graph)
}
