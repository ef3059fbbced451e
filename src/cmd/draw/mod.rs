//! `raftlens draw`: a trace file or Rust source becomes a call-flow chart, and a DOT file is rendered.

#[cfg(all(feature = "net", feature = "source"))]
mod editor;
#[cfg(feature = "source")]
mod from_log;
#[cfg_attr(not(feature = "source"), path = "without_source.rs")]
mod from_source;
#[cfg(feature = "source")]
mod generated;
mod misplaced;
mod operations;
mod outline;
#[cfg(feature = "source")]
mod recipes;
mod request;
mod sequence;
#[cfg(feature = "source")]
mod written;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::{ArgGroup, Args};
use raftlens_analysis::internal::prepare::{Wanted, defects};
use raftlens_analysis::internal::results::figures;
use raftlens_graph::internal::CollapseOptions;
use raftlens_import::internal::Chart;
use raftlens_render::internal::{DEFAULT_MAX_NODES, Previous};
use raftlens_tracer::analysis::{self, Analysis, Retain};
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_views::internal::selection::Selection;
use raftlens_viz::{CallFlowOptions, FlowGraph, Heat, Options, SpanSource};

use self::request::Request;
use crate::args::feature_args::FeatureArgs;
use crate::args::help;
use crate::cmd::Usage;
use crate::input::chart_spans::{self, ChartSpans, Streamed};
use crate::input::input_options::InputOptions;
use crate::input::logs::join;
use crate::input::text_file;
use crate::input::{charts, large_input, read_all, selection, trace_id};
use crate::output::input_names::{short_name, source_names, to_paste};
use crate::output::picture::{HeatArg, PictureArgs};
use crate::output::{file, note, redaction};

#[cfg(not(feature = "source"))]
use from_source::{self as recipes, self as written};

/// DOT files with more nodes are collapsed; smaller ones are drawn as authored.
const MAX_DOT_NODES: usize = 400;

/// The values of `--style`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum StyleArg {
    /// One node per call site, in order and under its conditions.
    Steps,
    /// One node per function, field or record, in clusters by owner.
    Map,
}

/// Arguments of `raftlens draw`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("listing").args(["by", "outline"]).multiple(true)))]
pub(crate) struct DrawArgs {
    /// Traces, logs, a backend URL, one DOT chart, or chart recipes. Recipes are in TOML files, in
    /// Markdown files, or in a directory of those.
    #[arg(required_unless_present_any = ["source", "trace"], value_name = "INPUT")]
    inputs: Vec<String>,
    /// Rust source: a crate, a directory of crates, or a file. With a trace, it adds types, doc comments,
    /// conditions and queues. Alone, its calls are drawn. It may be repeated.
    #[arg(long, value_name = "PATH", help_heading = help::IN_BOTH)]
    source: Vec<PathBuf>,
    /// Resolve calls with a SCIP index. `rust-analyzer scip .` writes one; it resolves what syntax
    /// alone cannot.
    #[arg(long, value_name = "INDEX.scip", requires = "source", help_heading = help::IN_SOURCE)]
    precise: Option<PathBuf>,
    /// Maximum number of calls between the root and a node.
    #[arg(long, value_name = "CALLS", help_heading = help::IN_BOTH)]
    depth: Option<usize>,
    /// Maximum number of nodes. The default is as many as are legible for a trace, 32 for a source with --root or --to,
    /// otherwise 150. The rest is collapsed and counted. A DOT file with over 400 nodes is collapsed to 40.
    #[arg(long = "max-nodes", value_name = "N", help_heading = help::IN_BOTH)]
    max_nodes: Option<usize>,
    /// Show what is collapsed; may be repeated. For a trace: a service, a module, or a node with its callees. For a
    /// source: a function with its callees, or getters, conversions, logging, metrics, errors, test-doubles or wrappers.
    #[arg(long = "expand", value_name = "NAME", help_heading = help::IN_BOTH)]
    expand: Vec<String>,
    /// Draw only these steps, and how they are reached. Names are separated by commas, or the option is repeated.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = help::IN_BOTH)]
    show: Vec<String>,
    /// The style of a call flow: steps (default) or map. Steps have one node per call, in order and under
    /// their conditions. With `map`, a structure chart has one node per function or field, in clusters by owner.
    #[arg(long, value_name = "STYLE", hide_possible_values = true, conflicts_with = "sequence", help_heading = help::IN_BOTH)]
    style: Option<StyleArg>,
    /// Do not draw the early exits that may skip a step.
    #[arg(long, requires = "source", hide_short_help = true, help_heading = help::IN_SOURCE)]
    no_guards: bool,
    /// List the steps as text instead, with the names that --show, --hide and --root take.
    #[arg(long, conflicts_with_all = ["output", "format", "sequence"], help_heading = help::IN_BOTH)]
    outline: bool,
    /// Pick the steps in a browser. It edits a recipe: the input, that of --save-recipe, or a new one named after the root.
    #[arg(long, conflicts_with_all = ["output", "format", "outline", "chart", "json", "previous", "sequence"], help_heading = help::IN_BOTH)]
    edit: bool,
    /// With --edit, do not open the browser.
    #[arg(long, requires = "edit", hide_short_help = true, help_heading = help::IN_BOTH)]
    no_open: bool,
    /// Save this command as a recipe, FILE.toml. Without -o, its chart is written to FILE.svg.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["chart", "json", "previous", "outline", "sequence"], help_heading = help::IN_BOTH)]
    save_recipe: Option<PathBuf>,
    /// Width of the column that a call flow is read in. The default is 750 for a source, and 880 for a trace. More than 880 gives a chart for a screen.
    #[arg(long, value_name = "PIXELS", value_parser = clap::value_parser!(u32).range(320..=4_000), help_heading = help::IN_BOTH)]
    width: Option<u32>,
    #[command(flatten)]
    features: FeatureArgs,
    /// Do not draw this span, function, type, module or service; may be repeated. What it calls stays.
    #[arg(long, value_name = "NAME", help_heading = help::IN_BOTH)]
    hide: Vec<String>,
    /// Comments in the nodes: off, short (default) or full.
    #[arg(long, value_name = "AMOUNT", hide_possible_values = true, requires = "source", help_heading = help::IN_SOURCE)]
    notes: Option<from_source::NotesArg>,
    /// Draw the plain call graph, grouped by type. It has every call, and no notes, branches, data or hand-offs.
    #[arg(long, conflicts_with = "sequence", help_heading = help::IN_BOTH)]
    all_calls: bool,
    /// List what could not be read or resolved. The default is one summary line.
    #[arg(short, long, help_heading = help::IN_SOURCE)]
    verbose: bool,
    /// Additional search directory for files that a DOT file includes.
    #[arg(short = 'I', value_name = "DIR", help_heading = help::INPUT)]
    include: Vec<PathBuf>,
    /// Draw only this trace; the first digits of its ID are enough.
    #[arg(long, value_name = "ID", help_heading = help::IN_TRACE)]
    trace_id: Option<String>,
    /// Draw only requests with a span of this service. May be repeated.
    #[arg(long, value_name = "NAME", help_heading = help::IN_TRACE)]
    service: Vec<String>,
    /// Leave out times and the bold path. Tooltips keep the times.
    #[arg(long, conflicts_with_all = ["trace", "sequence"], hide_short_help = true, help_heading = help::IN_TRACE)]
    no_times: bool,
    /// Indent callees below their caller instead of setting them in columns. A page then has room for 40 nodes.
    #[arg(long, conflicts_with = "sequence", help_heading = help::IN_BOTH)]
    indented: bool,
    /// Also draw the minor root spans, such as short queries outside the requests.
    #[arg(long, conflicts_with_all = ["trace", "sequence"], hide_short_help = true, help_heading = help::IN_TRACE)]
    all_roots: bool,
    /// Draw one request as a sequence diagram. It is that of --trace-id, or else the example of the
    /// first finding.
    #[arg(long, conflicts_with_all = ["source", "trace", "chart", "root", "previous", "hide", "show", "width"], help_heading = help::IN_TRACE)]
    sequence: bool,
    /// Draw only what starts at spans with this name, or at this function. For a source it may be repeated.
    #[arg(long, value_name = "SPAN_NAME", help_heading = help::IN_BOTH)]
    root: Vec<String>,
    /// Draw the callers of this function, or the paths from --root to it.
    #[arg(long, value_name = "FUNCTION", conflicts_with_all = ["by", "chart", "sequence"], help_heading = help::IN_BOTH)]
    to: Option<String>,
    /// Draw dependencies and cycles between modules, crates or files. Modules are the default for a
    /// source with too many functions for one chart.
    #[arg(long, value_name = "PART", requires = "source", conflicts_with_all = ["root", "chart"], help_heading = help::IN_SOURCE)]
    by: Option<from_source::PartArg>,
    /// Print the steps of --outline, or the dependencies of --by, as JSON.
    #[arg(long, requires = "listing", help_heading = help::IN_BOTH)]
    json: bool,
    /// A hand-written chart: DOT, Mermaid, Markdown, a directory of DOT files, or the name of a built-in chart:
    /// async_snapshot, router_send, inspect, read_local, read_index, apply_reads, renew_lease, transfer_leader
    /// and write. It may be repeated. It gets the figures of a trace or a log, and --source checks a hand-written one.
    #[arg(long, value_name = "NAME|PATH", help_heading = help::IN_TRACE)]
    chart: Vec<String>,
    /// Add the counts and times of this trace to the source or the charts.
    #[arg(long, value_name = "INPUT", conflicts_with = "inputs", help_heading = help::IN_TRACE)]
    trace: Option<String>,
    /// Keep nodes near their positions in an earlier layout. Write it with `-f layout-json`.
    #[arg(long, value_name = "OLD.json", help_heading = help::APPEARANCE)]
    previous: Option<PathBuf>,
    /// Shade nodes by this measure. Share, p50 and p99 are of self time.
    #[arg(long, value_name = "MEASURE", help_heading = help::IN_TRACE)]
    heat: Option<HeatArg>,
    #[command(flatten)]
    picture: PictureArgs,
}

impl DrawArgs {
    fn inputs(&self) -> &[String] {
        &self.inputs
    }

    /// Returns the first input; empty if there is none.
    fn input(&self) -> &str {
        self.inputs().first().map_or("", String::as_str)
    }

    /// Returns the measure that shades `graph`.
    fn heat(&self, graph: &FlowGraph) -> Heat {
        self.heat.map_or(graph.default_heat(), Heat::from)
    }

    /// Reads all inputs, joins logged requests to their spans, and applies `--service`.
    fn traces(&self, options: &InputOptions) -> Result<TraceSet> {
        self.select(read_all(self.inputs(), options)?)
    }

    fn span_options(&self, trace_id: Option<TraceId>) -> Options {
        let title = match trace_id {
            Some(id) => format!("trace {id} in {}", default_title(self)),
            None => default_title(self),
        };
        Options { title, trace_id, root: self.root.first().cloned(), ..redaction::span_options() }
    }

    fn call_flow_options(&self, spans: Options, source: Option<SpanSource>) -> CallFlowOptions {
        let mut options = CallFlowOptions::default();
        (options.spans, options.source) = (spans, source);
        options.title.clone_from(&self.picture.appearance.title);
        (options.max_nodes, options.max_depth) = (self.max_nodes, self.depth);
        options.expand.clone_from(&self.expand);

        options.edits.hide.clone_from(&self.hide);
        options.edits.show = self.show.iter().map(|name| name.trim().to_owned()).collect();
        options.edits.width = self.width;
        options.edits.omits_times = self.no_times;
        options.edits.is_indented = self.indented;
        options.edits.has_all_roots = self.all_roots;
        options.edits.is_folded = self.all_calls || self.style == Some(StyleArg::Map);
        options.edits = options.edits.leading_to(self.to.as_ref());

        // The map of reads has bars instead of shades.
        options.draws_calls = self.heat.is_some_and(|heat| heat != HeatArg::None);
        options
    }

    /// Fails if an option that chooses steps is given for `drawn`, whose nodes are fixed.
    fn reject_edits(&self, drawn: &str) -> Result<()> {
        let options = [
            ("--hide", !self.hide.is_empty()),
            ("--show", !self.show.is_empty()),
            ("--to", self.to.is_some()),
            ("--style", self.style.is_some()),
            ("--all-calls", self.all_calls),
            ("--width", self.width.is_some()),
            ("--no-times", self.no_times),
            ("--indented", self.indented),
            ("--all-roots", self.all_roots),
            ("--outline", self.outline),
            ("--save-recipe", self.save_recipe.is_some()),
        ];
        match options.iter().find(|(_, is_given)| *is_given) {
            Some((option, _)) => Err(Usage(format!("{option} does not apply to {drawn}")).into()),
            None => Ok(()),
        }
    }

    fn select(&self, mut traces: TraceSet) -> Result<TraceSet> {
        join(&mut traces);
        if self.service.is_empty() {
            return Ok(traces);
        }
        let filter = Selection { services: self.service.clone(), ..Selection::default() };
        let selected = filter.apply(&traces, None);
        ensure!(
            !selected.traces.is_empty(),
            "--service: {}",
            selection::why_empty(&filter, &traces)
        );
        Ok(selected.only(traces))
    }
}

pub(crate) fn run(args: &DrawArgs, input_options: &InputOptions) -> Result<ExitCode> {
    match Request::parse(args)? {
        #[cfg(all(feature = "net", feature = "source"))]
        Request::Editor => editor::run(args, input_options),
        #[cfg(not(all(feature = "net", feature = "source")))]
        Request::Editor => {
            Err(crate::args::without::missing(if cfg!(feature = "net") { "source" } else { "net" }))
        }
        Request::Sequence => sequence::draw(args, input_options),
        Request::WrittenCharts => written::draw(args, input_options),
        Request::Source => from_source::draw(args, input_options),
        Request::Recipes(pages) => recipes::draw_pages(args, &pages, input_options),
        Request::Dot => draw_dot(args),
        Request::SaveRecipeOfSpans(path) => {
            from_source::save_recipe_of_spans(args, input_options, path)
        }
        Request::OutlineOfSpans if args.json => {
            from_source::print_outline_of_spans(args, input_options)
        }
        Request::OutlineOfSpans => outline::print(args, input_options),
        Request::Spans(charts) => draw_spans(args, &charts, input_options),
    }
}

/// Draws the spans of the inputs, or those of the nodes of `charts`.
fn draw_spans(args: &DrawArgs, charts: &[Chart], input_options: &InputOptions) -> Result<ExitCode> {
    let is_selection = args.trace_id.is_some() || !args.root.is_empty() || args.picture.is_dir();
    let analysis_options =
        input_options.analysis(if is_selection { Retain::Requests } else { Retain::Chart });

    // A stream needs the source from its first span on. Other spans are read first: they may not fit it.
    let mut source = None;
    if !args.source.is_empty() && large_input::is_large(args.inputs(), &analysis_options)? {
        source = from_source::span_source(args, None, input_options)?;
    }
    if charts.is_empty()
        && let Some(code) = draw_large(args, &analysis_options, source.clone(), input_options)?
    {
        return Ok(code);
    }

    let traces = args.traces(input_options)?;
    let trace_id = args.trace_id.as_deref().map(|id| trace_id::find(&traces, id)).transpose()?;
    #[cfg(feature = "source")]
    if !charts.is_empty()
        && let Some(code) = from_log::draw(args, &traces, trace_id)?
    {
        return Ok(code);
    }

    if let Some(defect) = defects::cut_off_stages(&traces) {
        note!("warning: {}; fix: {}", defect.description, defect.kind.help());
    }

    let spans = args.span_options(trace_id);
    if !charts.is_empty() && !args.picture.is_dir() {
        let mut traces = traces;
        traces.spans.retain(|span| trace_id.is_none_or(|id| span.trace_id == id));
        return written::draw_with(args, &traces);
    }
    if source.is_none() {
        source = from_source::span_source(args, Some(&traces), input_options)?;
    }

    let boxes = (!charts.is_empty()).then(|| charts.iter().flat_map(charts::node_ids).collect());
    let options = args.call_flow_options(Options { boxes, ..spans }, source);
    draw_call_flow(args, &ChartSpans::new(traces, &analysis_options), &options)
}

/// Draws an input that exceeds the window. Returns `None` if it is small, or all its spans are needed at once.
fn draw_large(
    args: &DrawArgs,
    options: &analysis::Options,
    source: Option<SpanSource>,
    input_options: &InputOptions,
) -> Result<Option<ExitCode>> {
    if !args.service.is_empty() || args.picture.is_dir() {
        return Ok(None);
    }

    // Only the index of an analysis finds one trace again.
    if args.trace_id.is_some() {
        let query = args.trace_id.as_deref();
        let found = large_input::with_trace(args.inputs(), query, options, input_options)?;
        let Some((analysis, trace_id)) = found else { return Ok(None) };
        let chart = args.call_flow_options(args.span_options(trace_id), source);
        return draw_call_flow(args, &ChartSpans::of_analysis(analysis), &chart).map(Some);
    }

    let chart = args.call_flow_options(args.span_options(None), source);
    match chart_spans::stream(args.inputs(), options, &chart)? {
        Streamed::Chart(flow) => {
            write_chart(args, &operations::report(args, flow.finish(&chart))?).map(Some)
        }
        Streamed::NeedsAllSpans => Ok(None),
        Streamed::NeedsAnalysis => {
            let wanted = Wanted { trace: None, all_slow: true };
            let Some(analysis) = large_input::analyze(args.inputs(), options, wanted)? else {
                return Ok(None);
            };
            large_input::report(&analysis, input_options);
            draw_call_flow(args, &ChartSpans::of_analysis(analysis), &chart).map(Some)
        }
    }
}

/// Draws the call flow of some spans, or one for each root operation.
fn draw_call_flow(
    args: &DrawArgs,
    spans: &ChartSpans,
    options: &CallFlowOptions,
) -> Result<ExitCode> {
    ensure!(
        !spans.traces.spans.is_empty()
            || spans.analysis.as_ref().is_some_and(Analysis::is_streamed),
        "{}: only events and metrics of nodes, and no request to draw; `raftlens slow {}` analyzes them \
         (a log of Rust's `tracing` has requests only with FmtSpan::CLOSE)",
        source_names(args.inputs()),
        to_paste(args.inputs())
    );

    if args.picture.is_dir() {
        return operations::draw_each(args, spans, options);
    }
    write_chart(args, &operations::call_flow(args, spans, options)?)
}

/// Reports what was collapsed of a graph of `node_count` nodes.
fn note_collapsed(collapsed: &FlowGraph, node_count: usize) {
    let groups = collapsed.collapsed_groups();
    let retained = collapsed.node_count() - groups.len();

    // A span without a name cannot be typed.
    let named = groups.iter().filter(|group| !group.name.is_empty());
    match named.max_by_key(|group| group.members.len()) {
        Some(largest) => note!(
            "drew {retained} of {node_count} nodes and collapsed the rest into {} \
             (--expand {:?} expands one, --max-nodes {node_count} all)",
            figures::count(groups.len(), "group"),
            largest.name
        ),
        None if retained < node_count => {
            note!(
                "drew {retained} of {node_count} nodes (--expand NAME adds the callees of one, --max-nodes {node_count} all)"
            );
        }
        None => {}
    }
}

fn write_chart(args: &DrawArgs, graph: &FlowGraph) -> Result<ExitCode> {
    let previous = args.previous.as_deref().map(|path| previous(path, graph)).transpose()?;
    args.picture.write(graph, args.heat(graph), previous)?;
    Ok(ExitCode::SUCCESS)
}

/// Reads a previous layout from `path`, and warns if it shares no node with `graph`.
fn previous(path: &Path, graph: &FlowGraph) -> Result<Previous> {
    let name = path.display();
    file::protect(path);
    let text = text_file::read(path).with_context(|| format!("cannot open {name}"))?;
    let previous = Previous::parse(&text).with_context(|| name.to_string())?;
    if !previous.is_empty() && previous.shared_node_count(graph) == 0 {
        note!("{name}: the previous layout has no node in common with this chart");
    }
    Ok(previous)
}

/// Draws a DOT file as authored.
fn draw_dot(args: &DrawArgs) -> Result<ExitCode> {
    let trace_only_options = [
        ("--trace-id", args.trace_id.is_some()),
        ("--service", !args.service.is_empty()),
        ("--root", !args.root.is_empty()),
        ("--chart", !args.chart.is_empty()),
        ("--source", !args.source.is_empty()),
        ("--heat", args.heat.is_some_and(|heat| heat != HeatArg::None)),
        ("another input", args.inputs().len() > 1),
    ];
    if let Some((option, _)) = trace_only_options.iter().find(|(_, is_given)| *is_given) {
        return Err(Usage(format!(
            "{option}: not supported for a DOT file, which has no measurements; pass a trace"
        ))
        .into());
    }
    let mut graph = charts::read_authored(args.input(), &args.include)?;
    if let Some(title) = &args.picture.appearance.title {
        graph.title.clone_from(title);
    }

    // A file of a usual size is drawn as its author wrote it.
    let default_max =
        if graph.node_count() <= MAX_DOT_NODES { usize::MAX } else { DEFAULT_MAX_NODES };
    let limits = CollapseOptions {
        max_nodes: args.max_nodes.unwrap_or(default_max),
        max_depth: args.depth,
        expand: args.expand.clone(),
    };
    let collapsed =
        graph.collapsed(&limits).map_err(|error| Usage(format!("--expand: {error}")))?;
    note_collapsed(&collapsed, graph.node_count());
    write_chart(args, &collapsed)
}

fn default_title(args: &DrawArgs) -> String {
    let names: Vec<&str> = args.inputs().iter().map(|input| short_name(input)).collect();
    names.join(", ")
}
