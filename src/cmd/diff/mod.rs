//! `raftlens diff`: compares two requests, two runs or two versions of a chart, as a list and a
//! diagram.

mod two_reads;
mod two_runs;

use std::cmp::Reverse;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use raftlens_analysis::internal::analysis::TwoRuns;
use raftlens_analysis::internal::attribution::is_read;
use raftlens_analysis::internal::results::figures;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_analysis::internal::show::{findings, read_modes};
use raftlens_graph::internal::{ChangeKind, DiffChange, Difference, diff};
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_render::internal::Previous;
use raftlens_tracer::analysis::{Analysis, Finding, Retain};
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_views::internal::one_request::{
    ComparedPart, Comparison, PartChange, compare_only_requests,
};
use raftlens_viz::{
    CallFlow, CallFlowOptions, DrawOptions, EdgeKind, FlowGraph, Format, Heat, Options, SpanSource,
    draw,
};
use serde_json::{Value, json};

use crate::args::help;
use crate::cmd::Usage;
use crate::cmd::diff::two_reads::TwoReads;
use crate::cmd::report_args::{ReportArgs, explain_command};
use crate::cmd::slow::json;
use crate::input::backend::jaeger;
use crate::input::input_options::InputOptions;
use crate::input::{self, charts};
use crate::output::input_names::{distinct_names, source_name, to_paste};
use crate::output::picture::{self, AppearanceArgs, PictureArgs};
use crate::output::{self, note};

/// Relative difference up to which two request durations count as equal.
const SAME_SHARE: f64 = 0.1;
/// Maximum number of differing parts listed for two requests without `--verbose`.
const PARTS_MAX: usize = 10;
/// Maximum number of changed nodes and edges of two runs without `--verbose`, to fit a screen.
const CHANGES_MAX: usize = 8;

/// The arguments of `raftlens diff`.
#[derive(Debug, Args)]
pub(crate) struct DiffArgs {
    /// The earlier traces, a DOT chart, or the address of a comparison in Jaeger.
    before: String,
    /// The later traces or chart.
    after: Option<String>,
    /// Compare only what starts at this span name or function.
    #[arg(long, value_name = "SPAN_NAME", help_heading = help::INPUT)]
    root: Option<String>,
    /// Compare only the nodes of a chart, as for `raftlens draw`. May be repeated.
    #[arg(long, value_name = "NAME|PATH", help_heading = help::INPUT)]
    chart: Vec<String>,
    /// Rust source of the later run, for the words of the chart; may be repeated.
    #[arg(long, value_name = "PATH", requires = "output", conflicts_with = "chart", help_heading = help::INPUT)]
    source: Vec<PathBuf>,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    /// Also draw the changes: .svg, .png, .pdf, .dot or .mmd (Mermaid).
    #[arg(short, long, value_name = "FILE", help_heading = help::OUTPUT)]
    output: Option<String>,
    /// Format of the report, or of the chart of -o.
    #[arg(short, long, default_value = "text", help_heading = help::OUTPUT)]
    format: DiffFormatArg,
    #[command(flatten)]
    report: ReportArgs,
    #[command(flatten)]
    appearance: AppearanceArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum DiffFormatArg {
    Text,
    Markdown,
    Json,
    Svg,
    Png,
    Pdf,
    Dot,
    #[value(alias = "mmd")]
    Mermaid,
    LayoutJson,
}

impl DiffArgs {
    fn after(&self) -> &str {
        self.after.as_deref().unwrap_or(&self.before)
    }

    /// Reads both inputs, or the two traces of a comparison in Jaeger.
    fn traces(&self, options: &InputOptions) -> Result<[TraceSet; 2]> {
        let before = input::read(&self.before, options)?;
        let Some(ids) = self.compared_ids()? else {
            return Ok([before, input::read(self.after(), options)?]);
        };

        Ok(ids.map(|id| {
            let mut one = before.clone();
            one.spans.retain(|span| span.trace_id == id);
            one
        }))
    }

    /// Returns the trace IDs of a comparison in Jaeger, which a single input must be.
    fn compared_ids(&self) -> Result<Option<[TraceId; 2]>> {
        if self.after.is_some() {
            return Ok(None);
        }
        let ids = jaeger(&self.before).and_then(|query| query.trace_ids().try_into().ok());
        let message = "give two inputs, or a comparison in Jaeger: http://HOST:16686/trace/ID...ID";
        Ok(Some(ids.ok_or_else(|| Usage(message.to_owned()))?))
    }

    /// Reads the source, if there is one.
    fn span_source(&self) -> Result<Option<SpanSource>> {
        if self.source.is_empty() {
            return Ok(None);
        }

        #[cfg(feature = "source")]
        return Ok(Some(
            input::source::read_model(&self.source, None, &Default::default())?.into(),
        ));
        #[cfg(not(feature = "source"))]
        Err(crate::args::without::missing("source"))
    }

    /// Returns where and how to write the chart, if one is wanted. Standard output has the report.
    fn picture(&self) -> Result<Option<PictureArgs>> {
        let format = match self.format {
            DiffFormatArg::Text | DiffFormatArg::Markdown | DiffFormatArg::Json => None,
            DiffFormatArg::Svg => Some(picture::FormatArg::Svg),
            DiffFormatArg::Png => Some(picture::FormatArg::Png),
            DiffFormatArg::Pdf => Some(picture::FormatArg::Pdf),
            DiffFormatArg::Dot => Some(picture::FormatArg::Dot),
            DiffFormatArg::Mermaid => Some(picture::FormatArg::Mermaid),
            DiffFormatArg::LayoutJson => Some(picture::FormatArg::LayoutJson),
        };
        let Some(output) = self.output.clone().filter(|output| output != "-") else {
            if format.is_some() {
                note!("-f: no chart is drawn without -o FILE");
            }
            return Ok(None);
        };
        let picture = PictureArgs { output, format, appearance: self.appearance.clone() };
        picture.check(false)?;
        Ok(Some(picture))
    }
}

/// Exits with status 0 if nothing differs and 1 otherwise, like `diff`.
pub(crate) fn run(args: &DiffArgs, input_options: &InputOptions) -> Result<ExitCode> {
    args.compared_ids()?;
    let picture = args.picture()?;
    let Read { graphs: [before, after], runs } = read(args, input_options)?;
    let title = args
        .appearance
        .title
        .clone()
        .unwrap_or_else(|| distinct_names(&args.before, args.after()).join(" to "));
    let mut difference = diff(&title, &before, &after);
    let compared = runs.as_ref().map(|runs| runs.compare(args.root.as_deref())).unwrap_or_default();

    // The chart marks the first new finding. In one whose nodes are given, they keep their positions.
    let finding = compared.many.and_then(|after| after.report().first_finding());
    let traces = runs.as_ref().and_then(|runs| runs.before.traces().zip(runs.after.traces()));
    if let (Some(picture), Some(runs), Some(traces)) = (&picture, &runs, traces) {
        let mut options = CallFlowOptions::default();
        (options.spans.title, options.title) = (title, args.appearance.title.clone());
        options.spans.root.clone_from(&args.root);
        options.source = args.span_source()?;

        let flow = CallFlow::of_two_runs(traces.into(), &runs.after, finding, &options)?;
        flow.graph.warnings().iter().for_each(|warning| note!("warning: {warning}"));
        picture.write(&flow.graph, Heat::None, None)?;
    } else if let Some(picture) = &picture {
        ensure!(args.source.is_empty(), Usage("--source: applies to two traces".to_owned()));
        let options = DrawOptions { format: Format::LayoutJson, ..DrawOptions::default() };
        let previous = Previous::parse(&draw(&before, &options)?)?;
        picture.write(&difference.graph, Heat::None, Some(previous))?;
    }

    difference.changes.sort_by_key(|change| Reverse(extra_ns(change)));
    if args.json || args.format == DiffFormatArg::Json {
        output::pretty_json(&as_json(&difference, &compared));
    } else {
        output::document(&as_text(args, &difference, &compared));
    }

    let is_same = difference.changes.is_empty()
        && finding.is_none()
        && compared.requests.as_ref().is_none_or(is_as_long)
        && compared.reads.is_none_or(|pair| pair.have_similar_duration(SAME_SHARE));
    Ok(if is_same { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn as_text(args: &DiffArgs, difference: &Difference, compared: &Compared<'_>) -> Document {
    let mut document = Document::new(args.report.options(args.format == DiffFormatArg::Markdown));
    document.explain = Some(explain_command(
        &[args.after()],
        format!(" --baseline {}", to_paste(&[&args.before])),
    ));

    // For two single requests, a time breakdown is more useful than per-node samples.
    if let Some(reads) = &compared.reads {
        reads.render(&mut document);
        return document;
    }
    if let Some(requests) = &compared.requests {
        render_requests(&mut document, requests);
        return document;
    }

    let Some(after) = compared.many else {
        render_changes(&mut document, difference);
        return document;
    };

    // The answer comes first, and its advice after the figures.
    let (report, is_verbose) = (after.report(), document.is_verbose());
    let found: Vec<&Finding> = report.findings.iter().collect();
    let first = report.first_finding().filter(|_| !is_verbose);
    match (first, report.first_finding()) {
        (Some(first), _) => {
            findings::headline(&mut document, first);
            if let Some(chain) = first.chain_line() {
                document.item(chain);
            }
        }
        (None, Some(_)) => findings::blocks(&mut document, &found, found.len(), false),
        (None, None) => {
            document.paragraph("There is no new cause of slow or failed requests.");
        }
    }
    for runs in &compared.populations {
        read_modes::add_compared(&mut document, &runs.read_modes, runs.lease_misses.as_ref());
    }
    document.blank().table(two_runs::table(&compared.populations, is_verbose)).blank();

    if let Some(id) = first.and_then(|first| first.examples.first()) {
        document.example("example", *id);
    }
    for help in first.iter().flat_map(|first| &first.help) {
        document.help(help);
    }
    let search = &after.breakdown().requests.search;
    findings::remarks(&mut document, search, PARTS_MAX);

    if is_verbose {
        render_changes(&mut document, difference);
        return document;
    }

    let more = [
        (found.len() - usize::from(first.is_some()), "other finding"),
        (difference.changes.len(), "changed call"),
    ];
    let more: Vec<String> = more
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, noun)| figures::count(*count, noun))
        .collect();
    if !more.is_empty() {
        document.note(format!("--verbose lists {}", more.join(" and ")));
    }
    document
}

/// Both inputs as graphs and, unless they are charts or restricted to one, their analyses.
struct Read {
    graphs: [FlowGraph; 2],
    runs: Option<Runs>,
}

struct Runs {
    before: Arc<Analysis>,
    after: Analysis,
}

/// What two runs are compared as, besides their graphs.
#[derive(Default)]
struct Compared<'a> {
    reads: Option<TwoReads<'a>>,
    requests: Option<Comparison>,
    /// The later run, if the inputs have more than one request.
    many: Option<&'a Analysis>,
    /// The figures of both runs then.
    populations: Vec<TwoRuns>,
}

impl Runs {
    /// Analyzes both, as `raftlens slow --baseline` does.
    fn new(traces: [TraceSet; 2], input_options: &InputOptions) -> Runs {
        let has_one_read =
            traces.iter().all(|run| run.spans.iter().filter(|span| is_read(*span)).count() == 1);
        let [before, after] = traces;

        // One read is no baseline: each of two is explained by itself.
        let mut options = input_options.analysis(Retain::Chart);
        let before = Arc::new(Analysis::from_traces(
            before,
            &if has_one_read { options.clone() } else { options.for_baseline() },
        ));
        if !has_one_read || before.breakdown().requests.received > 1 {
            options.baseline = Some(Arc::clone(&before));
        }

        let after = Analysis::from_traces(after, &options);
        for line in after.refused_options() {
            // The library calls the first input the baseline, but `diff` has no such option.
            note!("warning: {}", line.replace("--baseline", "the comparison"));
        }
        Runs { before, after }
    }

    fn compare(&self, root: Option<&str>) -> Compared<'_> {
        let requests = compare_only_requests(&self.before, &self.after, root);
        if root.is_some() {
            return Compared { requests, ..Compared::default() };
        }

        let reads = TwoReads::new(&self.before, &self.after);
        let many = (reads.is_none() && requests.is_none()).then_some(&self.after);
        let populations = many.map(|after| after.side_by_side(&self.before)).unwrap_or_default();
        Compared { reads, requests, many, populations }
    }
}

/// Whether two requests took about the same time.
fn is_as_long(requests: &Comparison) -> bool {
    let [before, after] = requests.duration_ns;
    before.abs_diff(after) as f64 <= before as f64 * SAME_SHARE
}

fn read(args: &DiffArgs, input_options: &InputOptions) -> Result<Read> {
    let are_charts = [&*args.before, args.after()].map(charts::is_dot);
    if are_charts[0] != are_charts[1] {
        let [before, after] = [&*args.before, args.after()].map(|input| to_paste(&[input]));
        let (chart, traces) = if are_charts[0] { (before, after) } else { (after, before) };
        let message = format!(
            "cannot compare a DOT chart with traces; `raftlens draw --chart {chart} --trace {traces}` \
             overlays them, and `raftlens check {chart} --trace {traces} --source SRC` lists what differs"
        );
        return Err(Usage(message).into());
    }
    if args.before == "-" && args.after() == "-" {
        return Err(Usage("only one input can be standard input".to_owned()).into());
    }
    if are_charts[0] {
        let filters = [("--root", args.root.is_some()), ("--chart", !args.chart.is_empty())];
        if let Some((option, _)) = filters.iter().find(|(_, is_given)| *is_given) {
            return Err(Usage(format!("{option}: charts are compared as a whole")).into());
        }
        let graphs =
            [charts::read_authored(&args.before, &[])?, charts::read_authored(args.after(), &[])?];
        return Ok(Read { graphs, runs: None });
    }
    let documented = charts::find_all(&args.chart)?;
    let boxes: Option<Vec<String>> =
        (!documented.is_empty()).then(|| documented.iter().flat_map(charts::node_ids).collect());
    let options = Options {
        root: args.root.clone(),
        boxes: boxes.clone(),
        ..output::redaction::span_options()
    };
    let traces = args.traces(input_options)?;
    let [before, after] = FlowGraph::from_two_runs([&traces[0], &traces[1]], &options);
    let graphs = [
        before.with_context(|| source_name(&args.before))?,
        after.with_context(|| source_name(args.after()))?,
    ];
    Ok(Read { graphs, runs: boxes.is_none().then(|| Runs::new(traces, input_options)) })
}

/// Adds a request comparison: the cause first, then the contribution of each part.
fn render_requests(report: &mut Document, requests: &Comparison) {
    report.paragraph(&requests.reason);
    for line in &requests.evidence {
        report.item(line);
    }
    let differs =
        |part: &&ComparedPart| part.change != PartChange::Both || part.own_ns[0] != part.own_ns[1];
    let parts: Vec<&ComparedPart> = requests.parts.iter().filter(differs).collect();
    let shown = if report.is_verbose() { parts.len() } else { parts.len().min(PARTS_MAX) };
    let mut table =
        Table::new([("share", Right), ("critical path", Left), ("calls", Left), ("span", Left)]);
    for part in &parts[..shown] {
        let [before, after] = part.own_ns.map(duration);
        let time = match part.change {
            PartChange::New => format!("new, {after}"),
            PartChange::Missing => format!("missing, {before}"),
            _ => format!("{before} -> {after}"),
        };
        let name = part.path.last().cloned().unwrap_or_default();
        let calls = format!("{} -> {}", part.calls[0], part.calls[1]);
        table.row([format!("{:.1}%", part.share * 100.0), time, calls, name]);
    }
    if !parts.is_empty() {
        report.heading("parts of the difference:").table(table);
    }
    if let more @ 1.. = parts.len() - shown {
        report.detail(format!("{}: --verbose", figures::count(more, "more part")));
    }
    if !requests.attributes.is_empty() {
        report.heading("other differences:");
    }
    for line in &requests.attributes {
        report.item(line);
    }
}

/// Total time impact of a change, in nanoseconds: call count times the absolute change in p50.
fn extra_ns(change: &DiffChange) -> u128 {
    let [before, after] = change.shift.map_or([0, 0], |shift| shift.p50_ns);
    u128::from(before.abs_diff(after)) * u128::from(change.counts[1].max(1))
}

/// Adds a row for each changed node and edge, and their totals.
fn render_changes(report: &mut Document, difference: &Difference) {
    // Authored charts have no measurements.
    let is_measured = difference.changes.iter().any(|change| change.counts != [0, 0]);
    let figures = ["p50", "p99", "calls"].into_iter().filter(|_| is_measured);
    let titles = ["change"].into_iter().chain(figures).chain(["node or edge"]);
    let mut table = Table::new(titles.map(|title| (title, Left)));
    let limit = if is_measured && !report.is_verbose() { CHANGES_MAX } else { usize::MAX };
    for change in difference.changes.iter().take(limit) {
        let mut cells = vec![change.how.as_str().to_owned()];
        cells.extend(measurements(change).into_iter().filter(|_| is_measured));
        let arrow = if change.kind == Some(EdgeKind::Data) { "~>" } else { "->" };
        cells.push(match &change.to {
            Some(to) => format!("{} {arrow} {to}", change.from),
            None => change.from.clone(),
        });
        table.row(cells);
    }

    report.table(table);
    if let more @ 1.. = difference.changes.len().saturating_sub(limit) {
        report.detail(format!("{}: --verbose", figures::count(more, "smaller change")));
    }

    let count =
        |how: ChangeKind| difference.changes.iter().filter(|change| change.how == how).count();
    let [new, gone, slower, faster] =
        [ChangeKind::Added, ChangeKind::Removed, ChangeKind::Slower, ChangeKind::Faster].map(count);
    let same = difference.same;
    report.paragraph(format!(
        "{new} new, {gone} gone, {slower} slower, {faster} faster; {same} unchanged or within noise"
    ));
}

/// Formats the p50, the p99 and the call count of a change, each as `before -> after`.
fn measurements(change: &DiffChange) -> [String; 3] {
    let is_shifted = matches!(change.how, ChangeKind::Slower | ChangeKind::Faster);
    let shift = change.shift.filter(|_| is_shifted);
    let times = |[before, after]: [u64; 2]| format!("{} -> {}", duration(before), duration(after));
    [
        shift
            .map(|shift| match shift.p50_ns {
                [0, _] => times(shift.p50_ns),
                _ => format!("{} (×{:.2})", times(shift.p50_ns), shift.ratio),
            })
            .unwrap_or_default(),
        shift.map(|shift| times(shift.p99_ns)).unwrap_or_default(),
        format!("{} -> {}", change.counts[0], change.counts[1]),
    ]
}

/// The changes as JSON, with durations in nanoseconds.
fn as_json(difference: &Difference, compared: &Compared<'_>) -> Value {
    let change = |change: &DiffChange| {
        let kind = change.kind.map(|kind| match kind {
            EdgeKind::Call => "call",
            EdgeKind::Data => "data",
        });
        let shift = change.shift.map(|shift| {
            json!({
                "p50_ns": shift.p50_ns, "p99_ns": shift.p99_ns, "ratio": shift.ratio,
                "longer": shift.longer, "chance": shift.chance,
            })
        });
        json!({
            "change": change.how.as_str(), "from": change.from, "to": change.to, "kind": kind,
            "counts": change.counts, "latency": shift,
        })
    };
    let changes: Vec<Value> = difference.changes.iter().map(change).collect();

    let found = compared.many.map(|after| after.report().clone()).unwrap_or_default();
    let current = found.findings.iter().filter(|finding| finding.is_current());
    let mut report = json!({
        "findings": found.findings,
        "reasons": current.map(Finding::to_reason).collect::<Vec<_>>(),
        "budgets": json::budgets(&found.budgets, PARTS_MAX),
        "causes": found.causes,
        "populations": compared.populations,
        "changes": changes,
        "same": difference.same,
    });
    if let Some(requests) = &compared.requests {
        report["requests"] = json!(requests);
    }
    if let Some(reads) = &compared.reads {
        report["reads"] = reads.as_json();
    }
    report
}
