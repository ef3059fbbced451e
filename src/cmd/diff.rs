//! `raftlens diff`: compares two requests, two runs or two versions of a chart, as a list and a
//! diagram.

use std::cmp::Reverse;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::Args;
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{
    Budget, ComparedPart, Comparison, Explained, Finding, PartChange, Reasons, clocks,
    compare_requests,
};
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::write_duration;
use raftlens_viz::diff::{Change, ChangeKind, Difference, diff};
use raftlens_viz::{
    CallFlow, CallFlowOptions, DrawOptions, EdgeKind, FlowGraph, Format, Heat, Options, Previous,
    draw,
};
use serde_json::{Value, json};

use crate::cmd::Usage;
use crate::help;
use crate::input;
use crate::input_names::{short_name, source_name};
use crate::output::{self, say};
use crate::picture::PictureArgs;
use crate::report::Report;
use crate::slow::{budget, findings, json};
use crate::two_reads::TwoReads;
use crate::{analysis, charts, overlay};

/// Relative difference up to which two request durations count as equal.
const SAME_SHARE: f64 = 0.1;
/// Maximum number of differing parts listed for two requests.
const PARTS_MAX: usize = 10;
/// Rows of a time budget, as in `raftlens slow`.
const BUDGET_ROWS: usize = 4;

/// The arguments of `raftlens diff`.
#[derive(Debug, Args)]
pub(crate) struct DiffArgs {
    /// The earlier traces, or a DOT chart (.dot or .gv).
    before: String,
    /// The later traces or chart.
    after: String,
    /// Compare only what starts at this span name or function.
    #[arg(long, value_name = "SPAN_NAME", help_heading = help::INPUT)]
    root: Option<String>,
    /// Compare only the nodes of a chart, as for `raftlens draw`. May be repeated.
    #[arg(long, value_name = "NAME|PATH", help_heading = help::INPUT)]
    chart: Vec<String>,
    /// Print the changes as JSON on standard output.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    #[command(flatten)]
    picture: PictureArgs,
}

/// Exits with status 0 if nothing differs and 1 otherwise, like `diff`.
pub(crate) fn run(args: &DiffArgs) -> Result<ExitCode> {
    let draws = args.picture.output != "-";
    if draws {
        args.picture.check(false)?;
    }
    let Read { graphs: [before, after], reads, requests, reasons, budgets, are_many, marked } =
        read(args)?;
    let title =
        args.picture.title.clone().unwrap_or_else(|| {
            format!("{} to {}", short_name(&args.before), short_name(&args.after))
        });
    let mut difference = diff(&title, &before, &after);
    if let Some((runs, finding)) = marked.filter(|_| draws) {
        let mut options = CallFlowOptions::default();
        (options.spans.title, options.title) = (title, args.picture.title.clone());
        let flow = CallFlow::of_difference(&difference.graph, runs.each_ref(), &finding, &options)?;
        args.picture.write(&flow.graph, Heat::Share, None)?;
    } else if draws {
        // Keep unchanged nodes in their previous positions.
        let options = DrawOptions { format: Format::LayoutJson, ..DrawOptions::default() };
        let previous = Previous::parse(&draw(&before, &options)?)?;
        args.picture.write(&difference.graph, Heat::None, Some(previous))?;
    }
    difference.changes.order_by_key(|change| Reverse(extra_ns(change)));
    match (&reads, &requests) {
        _ if args.json => {
            let mut report = report(&difference, requests.as_ref(), &reasons);
            report["budgets"] = json::budgets(&budgets, PARTS_MAX);
            if let Some(reads) = &reads {
                report["reads"] = reads.report();
            }
            output::pretty_json(&report);
        }
        // For two single requests, a time breakdown is more useful than per-node samples.
        (Some(reads), _) => reads.print(),
        (None, Some(requests)) => print_requests(requests),
        (None, None) => {
            let mut report = Report::new();
            if !reasons.findings.is_empty() {
                findings::render(&mut report, &reasons, &[&args.after], reasons.findings.len());
            }
            for budget in &budgets {
                budget::summary(&mut report, budget);
                report.table(budget::table(budget, &reasons.findings, BUDGET_ROWS));
            }
            if !report.is_empty() {
                report.print();
                say!("");
            }
            if reasons.findings.is_empty() && are_many && !difference.changes.is_empty() {
                say!("no cause identified; changed operations:");
            }
            print(&difference);
        }
    }
    let is_same = difference.changes.is_empty() && reasons.reasons.is_empty();
    let is_same = is_same && requests.is_none_or(|comparison| is_as_long(&comparison));
    let is_same = is_same && reads.is_none_or(|pair| pair.have_similar_duration(SAME_SHARE));
    Ok(if is_same { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Whether two requests took about the same time.
fn is_as_long(requests: &Comparison) -> bool {
    let [before, after] = requests.duration_ns;
    before.abs_diff(after) as f64 <= before as f64 * SAME_SHARE
}

/// Both inputs as graphs, plus a direct comparison if each has one read or request, or else
/// findings on what changed.
struct Read {
    graphs: [FlowGraph; 2],
    reads: Option<TwoReads>,
    requests: Option<Comparison>,
    reasons: Reasons,
    /// Where the time of the later input went, and how much of it is new.
    budgets: Vec<Budget>,
    /// Whether the inputs have enough requests to be analysed for findings.
    are_many: bool,
    /// Both runs and the first new finding, which the chart marks.
    marked: Option<([TraceSet; 2], Finding)>,
}

fn read(args: &DiffArgs) -> Result<Read> {
    let are_charts = [&args.before, &args.after].map(|input| charts::is_dot(input));
    if are_charts[0] != are_charts[1] {
        let message = "one is a chart and the other a run: `raftlens draw --chart CHART --trace RUN` \
                       lays them over each other, `raftlens check` lists what differs";
        return Err(Usage(message.to_owned()).into());
    }
    if args.before == "-" && args.after == "-" {
        return Err(Usage("only one of both can be standard input".to_owned()).into());
    }
    if are_charts[0] {
        let filters = [("--root", args.root.is_some()), ("--chart", !args.chart.is_empty())];
        if let Some((option, _)) = filters.iter().find(|(_, is_given)| *is_given) {
            return Err(Usage(format!("{option}: charts are compared as a whole")).into());
        }
        let graphs =
            [charts::read_authored(&args.before, &[])?, charts::read_authored(&args.after, &[])?];
        return Ok(Read {
            graphs,
            reads: None,
            requests: None,
            reasons: Reasons::default(),
            budgets: Vec::new(),
            are_many: false,
            marked: None,
        });
    }
    let documented = overlay::read_charts(&args.chart)?;
    let boxes: Option<Vec<String>> =
        (!documented.is_empty()).then(|| documented.iter().flat_map(charts::node_ids).collect());
    let options = Options { root: args.root.clone(), boxes: boxes.clone(), ..Options::default() };
    let mut traces = [input::read(&args.before)?, input::read(&args.after)?];
    let [before, after] = FlowGraph::from_two_runs([&traces[0], &traces[1]], &options);
    let graphs = [
        before.with_context(|| source_name(&args.before))?,
        after.with_context(|| source_name(&args.after))?,
    ];
    let is_whole = boxes.is_none() && args.root.is_none();
    let reads = if is_whole { TwoReads::from_traces(&traces) } else { None };
    let requests = if boxes.is_none() { compare(&mut traces, args.root.as_deref()) } else { None };
    let are_many = is_whole && reads.is_none() && requests.is_none();
    let (mut reasons, mut budgets, mut marked) = (Reasons::default(), Vec::new(), None);
    if are_many {
        let [before, after] = explain_both(traces);
        reasons = after.paths.reasons().clone();
        let report = after.report();
        let finding = report.first_finding().cloned();
        reasons.set_findings(report.findings);
        budgets = report.budgets;
        marked = before.whole.zip(after.whole).map(<[TraceSet; 2]>::from).zip(finding);
    }
    Ok(Read { graphs, reads, requests, reasons, budgets, are_many, marked })
}

/// Finds the changes between two runs, as `raftlens slow --baseline` does.
fn explain_both([before, after]: [TraceSet; 2]) -> [Explained; 2] {
    let [mut baseline, mut explainer] = [(); 2].map(|()| analysis::explainer());
    baseline.be_baseline();
    baseline.add(before);
    let baseline = baseline.finish();
    explainer.set_baseline(&baseline);
    explainer.add(after);
    let mut explained = explainer.finish();
    explained.compare_with(&baseline);
    [baseline, explained]
}

/// Compares the inputs as requests, if each has exactly one trace.
fn compare(traces: &mut [TraceSet; 2], root: Option<&str>) -> Option<Comparison> {
    for of_one in traces.iter_mut() {
        let first = of_one.spans.first()?.trace_id;
        if of_one.spans.iter().any(|span| span.trace_id != first) {
            return None;
        }
        clocks::correct(of_one);
    }
    let assemblies = [Assembly::new(&traces[0]), Assembly::new(&traces[1])];
    let [before, after] = [0, 1].map(|at: usize| {
        let spans = &traces[at].spans;
        let is_named = |at: &usize| {
            root.is_none_or(|root| spans.get(*at).is_some_and(|span| *span.name == *root))
        };
        let longest = |at: &usize| spans.get(*at).map_or(0, |span| span.duration_ns());
        match root {
            Some(_) => (0..spans.len()).filter(is_named).max_by_key(longest),
            None => assemblies[at].roots().max_by_key(longest),
        }
    });
    Some(compare_requests((&assemblies[0], before?), (&assemblies[1], after?)))
}

/// Prints a request comparison: the cause first, then the contribution of each part.
fn print_requests(requests: &Comparison) {
    say!("{}", requests.reason);
    for line in &requests.evidence {
        say!("  - {line}");
    }
    let differ = requests.parts.iter().filter(|part| {
        part.change != PartChange::Both || part.own_ns[0].abs_diff(part.own_ns[1]) > 0
    });
    let shown: Vec<&ComparedPart> = differ.clone().take(PARTS_MAX).collect();
    if !shown.is_empty() {
        say!("\nparts of the difference:");
    }
    for part in shown {
        let [before, after] = part.own_ns.map(write_duration);
        let name = part.path.last().map_or("", String::as_str);
        let times = match part.change {
            PartChange::New => format!("new, {after}"),
            PartChange::Missing => format!("missing, {before}"),
            _ => format!("{before} to {after}"),
        };
        let calls = match part.calls {
            [before, after] if part.change == PartChange::Both && before != after => {
                format!(", called {before} to {after} times")
            }
            _ => String::new(),
        };
        say!("  {:6.1} %  {name}: {times}{calls}", part.share * 100.0);
    }
    let more = differ.count().saturating_sub(PARTS_MAX);
    if more > 0 {
        say!("  {more} more parts: --json");
    }
    if !requests.attributes.is_empty() {
        say!("\nwhat else differs:");
    }
    for line in &requests.attributes {
        say!("  {line}");
    }
}

/// Total time impact of a change, in nanoseconds: call count times the absolute change in p50.
fn extra_ns(change: &Change) -> u128 {
    let [before, after] = change.shift.map_or([0, 0], |shift| shift.p50_ns);
    u128::from(before.abs_diff(after)) * u128::from(change.counts[1].max(1))
}

fn print(difference: &Difference) {
    for change in &difference.changes {
        say!("{}", line(change));
    }
    let count =
        |how: ChangeKind| difference.changes.iter().filter(|change| change.how == how).count();
    let [new, gone, slower, faster] =
        [ChangeKind::Added, ChangeKind::Removed, ChangeKind::Slower, ChangeKind::Faster].map(count);
    say!(
        "{new} new, {gone} gone, {slower} slower, {faster} faster; {} the same, or within noise",
        difference.same
    );
}

/// Formats a change: `slower  a -> b: p50 1.00 to 2.00 µs (×2.00), p99 ..., 100 to 100 times`.
fn line(change: &Change) -> String {
    let arrow = match change.kind {
        Some(EdgeKind::Data) => "~>",
        Some(EdgeKind::Call) | None => "->",
    };
    let name = match &change.to {
        Some(to) => format!("{} {arrow} {to}", change.from),
        None => change.from.clone(),
    };
    let mut parts = Vec::new();
    if let (ChangeKind::Slower | ChangeKind::Faster, Some(shift)) = (change.how, change.shift) {
        let [p50, p99] = [shift.p50_ns, shift.p99_ns]
            .map(|[before, after]| format!("{} to {}", duration(before), duration(after)));
        parts.push(format!("p50 {p50} (×{:.2})", shift.ratio));
        parts.push(format!("p99 {p99}"));
    }
    match change.counts {
        [0, 0] => {}
        [before, after] => parts.push(format!("{before} to {after} times")),
    }
    let detail = if parts.is_empty() { String::new() } else { format!(": {}", parts.join(", ")) };
    format!("{:7} {name}{detail}", change.how.as_str())
}

fn duration(ns: u64) -> String {
    raftlens_viz::duration(ns)
}

/// The changes as JSON, with durations in nanoseconds.
fn report(difference: &Difference, requests: Option<&Comparison>, reasons: &Reasons) -> Value {
    let change = |change: &Change| {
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
    let mut report = json!({ "findings": reasons.findings, "reasons": reasons.reasons, "changes": changes, "same": difference.same });
    if let Some(requests) = requests {
        report["requests"] = json!(requests);
    }
    report
}
