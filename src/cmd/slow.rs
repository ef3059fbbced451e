//! `raftlens slow`: finds slow reads, their causes, and correlated attributes.
//!
//! The input is streamed once in bounded memory; the tracer crate's `explainer` module describes
//! the method and what is retained. `slow/text.rs` and `slow/json.rs` print the findings, and
//! `slow/charts.rs` draws them.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use raftlens_tracer::explain::{
    self, Explained, Explainer, Filter, Reason, ReasonKind, Reasons, Report, Settings, Test, WhatIf,
};
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::parse_duration;
use raftlens_tracer::sorting::Order as _;

use crate::byte_size::ByteSize;
use crate::cmd::Usage;
use crate::help;
use crate::input::Inputs;
use crate::input_options::InputOptions;
use crate::output::{self, note};
use crate::report::ReportArgs;
use crate::slow::period::{Moment, parse_moment, period};
use crate::slow::text::Text;
use crate::slow::{charts, database, gate, json, logs, picture, warnings};
use crate::{score, terminal};

/// Minimum window size in bytes, enough for several typical traces.
const MIN_WINDOW: usize = 1 << 20;

/// The arguments of `raftlens slow`.
#[derive(Debug, Args)]
pub(crate) struct SlowArgs {
    /// Traces (OTLP, Jaeger, Zipkin, ...), logs (etcd, TiDB, TiKV, ...) or a backend URL. `-` is
    /// standard input, and Jaeger is jaeger:http://HOST:16686?service=NAME&lookback=1h. Formats and
    /// compression are detected, and several inputs are merged by time. With --score, the directory of runs with injected faults.
    #[arg(required_unless_present = "from", value_name = "INPUT")]
    inputs: Vec<String>,
    /// The input, given as an option.
    #[arg(long, value_name = "INPUT", conflicts_with = "inputs", hide = true)]
    from: Option<String>,
    /// Compare with traces from a healthy period. May be repeated. By default, raftlens looks for a
    /// change point within the input.
    #[arg(long, value_name = "INPUT", conflicts_with = "score")]
    baseline: Vec<String>,
    /// Like --baseline, but exit with status 3 on a regression. That is a significant rise in p50,
    /// p95 or the error rate. May be repeated.
    #[arg(long, value_name = "INPUT", conflicts_with_all = ["score", "baseline"])]
    fail_if_slower_than: Vec<String>,
    /// Latency increase that is not yet a regression.
    #[arg(
        long,
        value_name = "PERCENT",
        default_value = "10%",
        requires = "fail_if_slower_than",
        value_parser = parse_percent
    )]
    tolerance: f64,
    /// Analyze requests from this time on (UTC), e.g. 14:02. Also 2026-03-01T14:02:10Z. Earlier
    /// requests are the baseline, unless --baseline is given.
    #[arg(long, value_name = "TIME", value_parser = parse_moment, conflicts_with = "score")]
    since: Option<Moment>,
    /// Analyze requests before this time.
    #[arg(long, value_name = "TIME", value_parser = parse_moment, conflicts_with = "score")]
    until: Option<Moment>,
    /// Latency from which a request is slow, e.g. 5ms. By default it is chosen for each operation;
    /// for Raft reads it is 3 times the p50 of the read mode, and at least 1 ms.
    #[arg(long, value_name = "TIME", value_parser = parse_threshold)]
    threshold: Option<Duration>,
    /// Analyze only requests with a span of this service.
    #[arg(long, value_name = "NAME", conflicts_with = "score")]
    service: Option<String>,
    /// Analyze only requests with a span of this name.
    #[arg(long, value_name = "NAME", conflicts_with = "score")]
    operation: Option<String>,
    /// Analyze only requests with this attribute. May be repeated.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_condition, conflicts_with = "score")]
    conditions: Vec<(String, String)>,
    /// Show at most N causes.
    #[arg(long, value_name = "N", default_value_t = 10)]
    top: usize,
    /// Group the slow requests of a store by this key.
    #[arg(long, value_name = "KEY", default_value = "cause")]
    group_by: GroupBy,
    /// Also show the time of all reads by wait state.
    #[arg(long)]
    totals: bool,
    /// Estimate latency if a wait state or operation were faster. Examples: quorum=-2ms, "GET
    /// /cart=-50%". May be repeated.
    #[arg(long, value_name = "NAME=-TIME")]
    what_if: Vec<WhatIf>,
    /// Buffer for assembling traces, e.g. 200MiB. A trace whose spans are further apart in the
    /// input is analyzed in part.
    #[arg(long = "window", alias = "window-bytes", value_name = "SIZE", default_value_t = ByteSize(Settings::default().window_bytes), help_heading = help::INPUT)]
    window_bytes: ByteSize,
    /// Print the ClickHouse queries without sending them.
    #[arg(long, conflicts_with_all = ["score", "baseline", "fail_if_slower_than"])]
    dry_run: bool,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    /// Output format. `markdown` is for tickets and pull requests; `folded` prints critical paths
    /// as folded stacks in microseconds, for flame graph tools.
    #[arg(short, long, default_value = "text", conflicts_with_all = ["json", "score"], help_heading = help::OUTPUT)]
    format: FormatArg,
    #[command(flatten)]
    report: ReportArgs,
    /// Draw the finding (.svg, .png, .pdf, .dot, .mmd), or save the report (text, Markdown, JSON or
    /// folded stacks), by extension. A directory gets one chart per cause.
    #[arg(short, long = "output", alias = "out", value_name = "FILE|DIR", help_heading = help::OUTPUT)]
    out: Option<PathBuf>,
    /// Score the findings against the injected faults in this file.
    #[arg(
        long,
        value_name = "truth.json",
        conflicts_with_all = ["from", "out", "group_by", "totals", "what_if"], help_heading = help::FAULTS)]
    score: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum FormatArg {
    Text,
    Markdown,
    Json,
    Folded,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum GroupBy {
    Cause,
    Region,
    Store,
    Mode,
    Digest,
}

impl SlowArgs {
    fn inputs(&self) -> Vec<&str> {
        match &self.from {
            Some(input) => vec![input],
            None => self.inputs.iter().map(String::as_str).collect(),
        }
    }

    fn format(&self) -> FormatArg {
        match self.format {
            _ if self.json => FormatArg::Json,
            FormatArg::Text => self.format_of_file().unwrap_or(FormatArg::Text),
            format => format,
        }
    }

    /// The format that the extension of `-o` stands for, if it is that of a report.
    fn format_of_file(&self) -> Option<FormatArg> {
        let path = self.out.as_deref().filter(|path| !path.is_dir())?;
        match path.extension()?.to_str()? {
            "txt" => Some(FormatArg::Text),
            "md" | "markdown" => Some(FormatArg::Markdown),
            "json" => Some(FormatArg::Json),
            "folded" => Some(FormatArg::Folded),
            _ => None,
        }
    }

    /// The file that gets the report instead of standard output.
    fn report_file(&self) -> Option<&Path> {
        self.format_of_file().and(self.out.as_deref())
    }

    /// The single input, if the options allow backend-side counting.
    fn database<'a>(&self, inputs: &[&'a str]) -> Option<&'a str> {
        let is_whole = (self.since, self.until) == (None, None)
            && self.filter().is_ok_and(|filter| filter.is_empty());
        let [input] = inputs else { return None };
        let counts = is_whole && self.format() != FormatArg::Folded;
        counts.then_some(input)
    }

    fn filter(&self) -> Result<Filter> {
        let filter = self.service.iter().fold(Filter::default(), Filter::service);
        let filter = self.operation.iter().fold(filter, Filter::operation);
        let filter =
            self.conditions.iter().try_fold(filter, |all, (key, value)| all.attribute(key, value));
        Ok(filter.map_err(|error| Usage(format!("--where: {error}")))?)
    }

    fn grouping(&self) -> logs::Grouping {
        match self.group_by {
            GroupBy::Cause => logs::Grouping::Cause,
            GroupBy::Digest => logs::Grouping::Digest,
            GroupBy::Region | GroupBy::Store | GroupBy::Mode => logs::Grouping::Other,
        }
    }

    fn threshold_ns(&self) -> Option<u64> {
        self.threshold.map(|threshold| u64::try_from(threshold.as_nanos()).unwrap_or(u64::MAX))
    }

    fn settings(&self) -> Settings {
        Settings {
            window_bytes: self.window_bytes.0.max(MIN_WINDOW),
            threshold_ns: self.threshold_ns(),
            group_by: match self.group_by {
                GroupBy::Cause | GroupBy::Digest => explain::GroupBy::Cause,
                GroupBy::Region => explain::GroupBy::Region,
                GroupBy::Store => explain::GroupBy::Store,
                GroupBy::Mode => explain::GroupBy::Mode,
            },
            keep: self.top,
            what_if: self.what_if.clone(),
        }
    }
}

pub(crate) fn run(args: &SlowArgs, options: &InputOptions) -> Result<ExitCode> {
    let inputs = args.inputs();
    if let Some(truth) = &args.score {
        let [directory] = inputs[..] else {
            return Err(Usage("--score: give exactly one directory".to_owned()).into());
        };
        return score::run(Path::new(directory), truth, args.json, options, |traces| {
            found_causes(traces, args.threshold_ns())
        });
    }
    if args.dry_run {
        return database::dry_run(&inputs, &args.settings());
    }
    let baseline = args.baseline.iter().chain(&args.fail_if_slower_than);
    let baseline: Vec<&str> = baseline.map(String::as_str).collect();
    let mut regressions = None;
    let explained = if baseline.is_empty() {
        database::explain(args.database(&inputs), &args.settings(), || {
            let mut explained = explain(args, &inputs, None, options)?;
            explained.explain_few();
            Ok(explained)
        })?
    } else {
        let before = read_baseline(args, &baseline, options)?;
        let mut explained = explain(args, &inputs, Some(&before), options)?;
        if !args.fail_if_slower_than.is_empty() {
            regressions = Some(gate::test([&before, &explained], args.tolerance, &baseline)?);
        }
        explained.compare_with(&before);
        explained
    };
    warn(args, &explained);
    let report = explained.report();
    let code = regressions.map(|found| gate::conclude(&found, &report, &baseline));
    print(args, &explained, &report, &inputs, options)?;
    draw(args, &explained, &inputs, options)?;
    Ok(code.unwrap_or(ExitCode::SUCCESS))
}

/// Writes the report to standard output, or to the file of `-o`.
fn print(
    args: &SlowArgs,
    explained: &Explained,
    found: &Report,
    inputs: &[&str],
    options: &InputOptions,
) -> Result<()> {
    let file = args.report_file();
    let text = match args.format() {
        // Stack frame names have no control characters, and stacks must not be truncated.
        FormatArg::Folded if file.is_none() => {
            explained.paths.each_stack(&mut |line| output::text(&format!("{line}\n")));
            return Ok(());
        }
        FormatArg::Folded => {
            explained.paths.stacks().iter().flat_map(|line| [line, "\n"]).collect()
        }
        FormatArg::Json => {
            let json = json::with_report(as_json(args, explained), found, args.top);
            terminal::json(&format!("{json:#}")) + "\n"
        }
        FormatArg::Text | FormatArg::Markdown => {
            let text = Text {
                explained,
                found,
                inputs,
                top: args.top,
                grouping: args.grouping(),
                has_totals: args.totals,
                is_compared: !args.baseline.is_empty() || !args.fail_if_slower_than.is_empty(),
                options: args.report.options(args.format() == FormatArg::Markdown),
                repairs: &options.repairs,
            };
            if file.is_none() {
                text.render().print();
                return Ok(());
            }
            text.render().to_file_text()
        }
    };
    match file {
        Some(path) => {
            output::write_file(path, text)?;
            note!("wrote {}", path.display());
        }
        None => output::text(&text),
    }
    Ok(())
}

/// Returns the fields that depend on the kind of input.
fn as_json(args: &SlowArgs, explained: &Explained) -> serde_json::Value {
    let store = match explained.reads.count() + explained.writes.count() {
        _ if explained.has_logs() => logs::as_json(explained, args.top, args.grouping()),
        0 => return json::requests(explained, args.top),
        _ => json::reads(explained, args.top),
    };
    json::with_requests(store, explained, args.top)
}

/// Draws what `-o` names, unless it names a file for the report.
fn draw(
    args: &SlowArgs,
    explained: &Explained,
    inputs: &[&str],
    options: &InputOptions,
) -> Result<()> {
    let Some(path) = args.out.as_deref().filter(|_| args.report_file().is_none()) else {
        return Ok(());
    };
    if picture::is_picture(path) {
        return picture::draw(path, explained, inputs, options);
    }
    if path.extension().is_some() && !path.is_dir() && !path.to_string_lossy().ends_with('/') {
        let message = format!(
            "-o {}: unknown file extension; name a directory, a picture (.svg, .png, \
             .pdf, .dot, .mmd) or a report (.txt, .md, .json, .folded)",
            path.display()
        );
        return Err(Usage(message).into());
    }
    charts::draw(path, explained, inputs, options)
}

fn explain(
    args: &SlowArgs,
    inputs: &[&str],
    baseline: Option<&Explained>,
    options: &InputOptions,
) -> Result<Explained> {
    let mut explainer = Explainer::new(args.settings()).with_threads(options.threads.clone());
    explainer.restrict(args.filter()?);
    baseline.into_iter().for_each(|baseline| explainer.set_baseline(baseline));
    let between = (args.since, args.until);
    if args.format() == FormatArg::Folded {
        explainer.keep_stacks();
    }
    let mut open = Inputs::open(inputs, args.window_bytes.0 / 2, options)?;
    let mut is_first = between != (None, None);
    while let Some(batch) = open.next_batch()? {
        // A metrics dump has no time.
        if batch.spans.iter().any(|span| span.start_ns > 0) && std::mem::take(&mut is_first) {
            explainer.explain_only(period(between, &batch));
        }
        explainer.add(batch);
        if !is_first {
            open.feed(&mut explainer);
        }
    }
    let explained = explainer.finish();
    open.warn(explained.whole.as_ref());
    let selected = explained.paths.all_durations().count()
        + explained.reads.count() as u64
        + explained.writes.count() as u64;
    if selected == 0 && !args.filter()?.is_empty() {
        bail!(
            "no request matches --service, --operation and --where; `raftlens slow --verbose` lists the operations"
        );
    }
    Ok(explained)
}

/// Reads the baseline requests, without computing findings.
fn read_baseline(args: &SlowArgs, inputs: &[&str], options: &InputOptions) -> Result<Explained> {
    let mut explainer = Explainer::new(args.settings()).with_threads(options.threads.clone());
    explainer.restrict(args.filter()?);
    explainer.be_baseline();
    let mut open = Inputs::open(inputs, args.window_bytes.0 / 2, options)?;
    while let Some(batch) = open.next_batch()? {
        explainer.add(batch);
        open.feed(&mut explainer);
    }
    let mut explained = explainer.finish();
    open.warn(explained.whole.take().as_ref());
    Ok(explained)
}

/// Warns on stderr about gaps in the analysis and their reasons.
fn warn(args: &SlowArgs, explained: &Explained) {
    for line in warnings::data_quality(explained) {
        note!("warning: {line}");
    }
    if args.group_by == GroupBy::Digest && !explained.has_logs() {
        note!("--group-by digest needs a TiDB slow log; grouping by cause");
    }
    let is_read = explained.reads.count() > 0;
    for what_if in &args.what_if {
        let operations = explained.paths.operations();
        let is_known = is_read && what_if.wait_state().is_some()
            || operations.iter().any(|operation| what_if.is_of(&operation.name));
        if !is_known {
            let what = if is_read { "wait state" } else { "operation on a critical path" };
            note!("--what-if {}: no such {what}; --verbose lists them", what_if.name);
        }
    }
}

/// The causes to score: those of slow or failed reads, most frequent first, or else the findings on
/// other requests, strongest first.
fn found_causes(traces: &TraceSet, threshold_ns: Option<u64>) -> Vec<String> {
    // The traces are already in memory, so the window need not be bounded.
    let window_bytes = usize::MAX / 2;
    let mut explainer =
        Explainer::new(Settings { window_bytes, threshold_ns, ..Settings::default() });
    explainer.add(traces.clone());
    let explained = explainer.finish();
    let reads = explained.reads;
    if reads.count() == 0 {
        let found = explained.paths.reasons();
        return found.reasons.iter().map(|reason| score_label(reason, found)).collect();
    }
    let groups = reads.groups().into_iter();
    let counted =
        groups.filter_map(|(_, group)| Some((group.slowest.first()?.verdict.cause, group.count)));
    let mut causes: Vec<_> = counted.collect();
    causes.order_by_key(|(cause, count)| (Reverse(*count), *cause));
    causes.into_iter().map(|(cause, _)| cause.as_str().to_owned()).collect()
}

/// A finding's scoring label: `region=eu-2`, `items>=` without its threshold, or
/// `repeated_calls: stock SELECT stock`.
fn score_label(reason: &Reason, found: &Reasons) -> String {
    if reason.kind != ReasonKind::Attribute {
        return format!("{}: {}", reason.kind.as_str(), reason.what);
    }
    let mut predicates = found.findings.iter().filter_map(|finding| finding.predicate.as_ref());
    match predicates.find(|predicate| predicate.to_string() == reason.what) {
        Some(predicate) if matches!(predicate.test, Test::AtLeast(_)) => {
            format!("{}>=", predicate.key)
        }
        _ => reason.what.clone(),
    }
}

/// Parses `10%` or `10` as a fraction.
fn parse_percent(text: &str) -> Result<f64, String> {
    let number = text.strip_suffix('%').unwrap_or(text).trim().parse::<f64>().ok();
    let number = number.filter(|percent| percent.is_finite() && *percent >= 0.0);
    number.map(|percent| percent / 100.0).ok_or_else(|| "a percentage such as 10%".to_owned())
}

fn parse_condition(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("a condition such as region=eu-2")?;
    Ok((key.to_owned(), value.to_owned()))
}

fn parse_threshold(text: &str) -> Result<Duration, String> {
    parse_duration(text).ok_or_else(|| "a time such as 5ms or 200us".to_owned())
}
