//! `raftlens slow`: finds slow reads, their causes, and correlated attributes.
//!
//! The input is streamed once in bounded memory. The library renders the text, and the modules here the
//! JSON and the charts.

pub(crate) mod charts;
#[cfg_attr(not(feature = "backends"), path = "without_backends.rs")]
pub(crate) mod database;
mod gate;
pub(crate) mod json;
mod log_json;
pub(crate) mod picture;
mod score;
#[cfg_attr(not(feature = "sim"), path = "without_sim.rs")]
mod what_if;

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;
use clap::{Args, ValueEnum};
use raftlens_analysis::internal::prepare::Wanted;
use raftlens_analysis::internal::results::figures;
use raftlens_analysis::internal::show::document::Document;
use raftlens_analysis::internal::show::{Text, caveats, terminal};
use raftlens_tracer::analysis::{
    Analysis, Basis, Finding, Options, Predicate, ReasonKind, Retain, Test,
};

use crate::args::help;
use crate::cmd::Usage;
use crate::cmd::report_args::{ReportArgs, explain_command};
use crate::input::analysis_args::{AnalysisArgs, check_selection};
use crate::input::backend::with_scheme;
use crate::input::input_options::InputOptions;
use crate::output::{self, note};
use what_if::{Answer, WhatIfArg};

/// The arguments of `raftlens slow`.
#[derive(Debug, Args)]
pub(crate) struct SlowArgs {
    /// Traces (OTLP, Jaeger, Zipkin, ...), logs (etcd, TiDB, TiKV, ...), metrics or a backend URL. `-` is
    /// standard input, Prometheus is HOST:9090, one member is HOST:2381/metrics, and Jaeger is a link from its UI or
    /// jaeger:http://HOST:16686?service=NAME&lookback=1h. Formats and
    /// compression are detected, and several inputs are merged by time. With --score, the directory of runs with injected faults.
    #[arg(required = true, value_name = "INPUT", value_parser = with_scheme)]
    inputs: Vec<String>,
    #[command(flatten)]
    analysis: AnalysisArgs,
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
    /// Exit with status 4 if an incident in time series still goes on, and with 5 if the end of the
    /// range has no samples.
    #[arg(long, conflicts_with_all = ["score", "fail_if_slower_than"])]
    fail_if_ongoing: bool,
    /// Show at most N causes.
    #[arg(long, value_name = "N", default_value_t = 10)]
    top: usize,
    /// Group the slow requests of a store by this key.
    #[arg(long, value_name = "KEY", default_value = "cause")]
    group_by: GroupBy,
    /// Also show the time of all reads by wait state.
    #[arg(long)]
    totals: bool,
    /// Replay a recording of Raft reads with a change: a setting such as lease=86ms, read=leader, quorum or replica,
    /// or a cause such as disk_sync or disk_sync=-50%. A wait or an operation, as in quorum=-2ms or "GET /cart=-50%",
    /// is subtracted from the recorded times instead. May be repeated.
    #[arg(long, value_name = "CHANGE", value_parser = WhatIfArg::parse)]
    what_if: Vec<WhatIfArg>,
    /// Print the ClickHouse queries without sending them.
    #[arg(long, conflicts_with_all = ["score", "baseline", "fail_if_slower_than"])]
    dry_run: bool,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    /// Output format. `markdown` is for tickets and pull requests, and embeds the picture of -o; `folded` prints critical paths
    /// as folded stacks in microseconds, for flame graph tools.
    #[arg(short, long, default_value = "text", conflicts_with_all = ["json", "score"], help_heading = help::OUTPUT)]
    format: SlowFormatArg,
    #[command(flatten)]
    report: ReportArgs,
    /// Draw the finding (.svg, .png, .pdf, .dot, .mmd), or save the report (text, Markdown, JSON or
    /// folded stacks), by extension. A directory gets one chart per cause.
    #[arg(short, long = "output", value_name = "FILE|DIR", help_heading = help::OUTPUT)]
    out: Option<PathBuf>,
    /// The picture that -o draws. The default is the timeline for a Raft cluster, a stall or a finding
    /// with a start time, and otherwise the call flow.
    #[arg(long, value_name = "KIND", requires = "out", help_heading = help::OUTPUT)]
    picture: Option<picture::Kind>,
    /// Score the findings against the injected faults in this file.
    #[arg(
        long,
        value_name = "truth.json",
        conflicts_with_all = ["out", "group_by", "totals", "what_if", "baseline", "since", "until", "service", "operation", "conditions"], help_heading = help::FAULTS)]
    score: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum SlowFormatArg {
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
        self.inputs.iter().map(String::as_str).collect()
    }

    fn format(&self) -> SlowFormatArg {
        match self.format {
            _ if self.json => SlowFormatArg::Json,
            SlowFormatArg::Text => self.format_of_file().unwrap_or(SlowFormatArg::Text),
            format => format,
        }
    }

    /// The format that the extension of `-o` stands for, if it is that of a report.
    fn format_of_file(&self) -> Option<SlowFormatArg> {
        let path = self.out.as_deref().filter(|path| !path.is_dir())?;
        match path.extension()?.to_str()? {
            "txt" => Some(SlowFormatArg::Text),
            "md" | "markdown" => Some(SlowFormatArg::Markdown),
            "json" => Some(SlowFormatArg::Json),
            "folded" => Some(SlowFormatArg::Folded),
            _ => None,
        }
    }

    /// The file that gets the report instead of standard output.
    fn report_file(&self) -> Option<&Path> {
        self.format_of_file().and(self.out.as_deref())
    }

    /// The picture of `-o`, if the report is Markdown and can show it.
    fn embedded_picture(&self) -> Option<&Path> {
        let is_image = |path: &&Path| {
            path.extension().is_some_and(|extension| extension == "svg" || extension == "png")
        };
        self.out.as_deref().filter(is_image).filter(|_| self.format() == SlowFormatArg::Markdown)
    }

    fn options(&self, input: &InputOptions) -> Result<Options> {
        let draws = self.out.is_some() && self.report_file().is_none();
        let mut options = input.analysis(match self.picture {
            Some(_) if !draws => {
                return Err(
                    Usage("--picture: -o must name a picture or a directory".to_owned()).into()
                );
            }
            Some(picture::Kind::Timeline) => Retain::Requests,
            _ if draws => Retain::Chart,
            _ => Retain::Report,
        });
        options.wanted = draws.then(Wanted::default);
        options.top = self.top;
        options.what_if = self.what_if.iter().filter_map(WhatIfArg::subtracted).collect();
        options.keeps_stacks = self.format() == SlowFormatArg::Folded;
        options.group_by = match self.group_by {
            GroupBy::Cause | GroupBy::Digest => figures::GroupBy::Cause,
            GroupBy::Region => figures::GroupBy::Region,
            GroupBy::Store => figures::GroupBy::Store,
            GroupBy::Mode => figures::GroupBy::Mode,
        };
        self.analysis.apply(options, &self.fail_if_slower_than)
    }
}

pub(crate) fn run(args: &SlowArgs, input_options: &InputOptions) -> Result<ExitCode> {
    let (inputs, options) = (args.inputs(), args.options(input_options)?);
    if let Some(truth) = &args.score {
        let [directory] = inputs[..] else {
            return Err(Usage("--score: give exactly one directory".to_owned()).into());
        };
        return score::run(Path::new(directory), truth, args.json, input_options, |traces| {
            found_causes(&Analysis::from_traces(traces.clone(), &options))
        });
    }
    if args.dry_run {
        return database::dry_run(&inputs, &options);
    }

    if options.wanted.is_some() || args.what_if.iter().any(WhatIfArg::is_replayed) {
        crate::input::large_input::make_repeatable(&inputs, &options)?;
    }
    let mut analysis = database::analyze(&inputs, &options)?;

    // An empty report would pass for an input without slow requests.
    #[cfg(not(feature = "services"))]
    if analysis.report().budgets.is_empty() && analysis.logs().is_none() {
        return Err(crate::args::without::missing("services"));
    }
    check_selection(&analysis)?;
    warn(args, &analysis);

    let code = match args.fail_if_ongoing {
        true => gate::check_ongoing(&analysis)?,
        false => gate::check(&analysis, args.tolerance, &args.fail_if_slower_than)?,
    };
    output::keep_exit_code(code);

    let picture =
        args.out.as_deref().filter(|path| picture::is_picture(path) && args.picture.is_none());
    let answer =
        Answer::of(&args.what_if, &analysis, &args.inputs, input_options, picture.is_some())?;
    print(args, &analysis, answer.as_ref())?;
    let is_drawn = answer.zip(picture).map(|(answer, path)| answer.draw(path, input_options));
    if is_drawn.transpose()? != Some(true) {
        draw(args, &mut analysis)?;
    }
    Ok(code)
}

/// Warns on stderr about gaps in the analysis and their reasons.
fn warn(args: &SlowArgs, analysis: &Analysis) {
    for line in analysis.warnings() {
        note!("warning: {line}");
    }
    if args.group_by == GroupBy::Digest && analysis.logs().is_none() {
        note!("--group-by digest needs a TiDB slow log; grouping by cause");
    }

    // A text report has the repairs itself.
    if matches!(args.format(), SlowFormatArg::Json | SlowFormatArg::Folded) {
        for line in caveats::repair_notes(analysis.repairs().clone()) {
            note!("{line}");
        }
    }
}

/// Writes the report to standard output, or to the file of `-o`.
fn print(args: &SlowArgs, analysis: &Analysis, answer: Option<&Answer>) -> Result<()> {
    let file = args.report_file();
    let is_by_digest = args.group_by == GroupBy::Digest;
    let text = match args.format() {
        // Stack frame names have no control characters, and stacks must not be truncated.
        SlowFormatArg::Folded if file.is_none() => {
            analysis.each_stack(&mut |line| output::text(&format!("{line}\n")));
            return Ok(());
        }
        SlowFormatArg::Folded => sorted_stacks(analysis),
        SlowFormatArg::Json => {
            let mut report = json::report(analysis, is_by_digest);
            if let Some(answer) = answer {
                answer.add_to(&mut report);
            }
            terminal::json(&format!("{report:#}")) + "\n"
        }
        SlowFormatArg::Text | SlowFormatArg::Markdown => {
            let mut document =
                Document::new(args.report.options(args.format() == SlowFormatArg::Markdown));
            document.explain = Some(explain_command(
                &args.inputs(),
                args.analysis.to_paste(&args.fail_if_slower_than),
            ));
            Text { analysis, is_by_digest, has_totals: args.totals }.render(&mut document);
            if let Some(answer) = answer {
                answer.render(&mut document);
            }
            if let Some(path) = args.embedded_picture() {
                document.picture(path.to_string_lossy());
            }
            if file.is_some() { document.to_file_text() } else { document.to_string() }
        }
    };

    match file {
        Some(path) => {
            output::file::write(path, text)?;
            note!("wrote {}", path.display());
        }
        None => output::text(&text),
    }
    Ok(())
}

/// Returns the folded stacks as the text of a file.
fn sorted_stacks(analysis: &Analysis) -> String {
    let mut lines = Vec::new();
    analysis.each_stack(&mut |line| lines.push(line.to_owned()));
    lines.sort_unstable();

    lines.iter().flat_map(|line| [line, "\n"]).collect()
}

/// Draws what `-o` names, unless it names a file for the report.
fn draw(args: &SlowArgs, analysis: &mut Analysis) -> Result<()> {
    let Some(path) = args.out.as_deref().filter(|_| args.report_file().is_none()) else {
        return Ok(());
    };
    output::progress::resume();

    if picture::is_picture(path) {
        return picture::draw(path, args.picture, analysis, &args.inputs());
    }
    if path.extension().is_some() && !path.is_dir() && !path.to_string_lossy().ends_with('/') {
        let message = format!(
            "-o {}: unknown file extension; name a directory, a picture (.svg, .png, \
             .pdf, .dot, .mmd) or a report (.txt, .md, .json, .folded)",
            path.display()
        );
        return Err(Usage(message).into());
    }
    charts::draw(path, args.picture, analysis, &args.inputs())
}

/// The causes to score: those of slow or failed reads, most frequent first, or else the findings on
/// other requests, strongest first.
fn found_causes(analysis: &Analysis) -> Vec<score::FoundCause> {
    let reads = &analysis.breakdown().reads;
    if reads.records.all == 0 {
        // The description of a lone trace does not claim that anything is wrong.
        let findings = analysis.report().findings.iter();
        return findings
            .filter(|found| found.basis != Basis::OneTrace)
            .map(|found| score::FoundCause::new(score_label(found)))
            .collect();
    }

    let groups = reads.groups.iter();
    // Truth files name base causes.
    let counted =
        groups.filter_map(|group| Some((group.slowest.first()?.cause.nearest(), group.count)));
    let mut causes: Vec<_> = counted.collect();
    causes.sort_by_key(|(cause, count)| (Reverse(*count), *cause));

    let mut found = Vec::new();
    for (cause, _) in causes {
        let findings = analysis.report().findings.iter().filter(|it| it.cause == Some(cause));
        let chain = findings.flat_map(|finding| finding.store().chain.iter().cloned()).collect();
        found.push(score::FoundCause { label: cause.as_str().to_owned(), chain });
    }
    found
}

/// A finding's scoring label: `region=eu-2`, `items>=` without its threshold, or
/// `repeated_calls: stock SELECT stock`.
fn score_label(finding: &Finding) -> String {
    match &finding.service().predicate {
        _ if finding.kind != ReasonKind::Attribute => {
            format!("{}: {}", finding.kind.as_str(), finding.subject())
        }
        Some(Predicate { key, test: Test::AtLeast(_), .. }) => format!("{key}>="),
        _ => finding.subject(),
    }
}

/// Parses `10%` or `10` as a fraction.
fn parse_percent(text: &str) -> Result<f64, String> {
    let number = text.strip_suffix('%').unwrap_or(text).trim().parse::<f64>().ok();
    let number = number.filter(|percent| percent.is_finite() && *percent >= 0.0);
    number.map(|percent| percent / 100.0).ok_or_else(|| "a percentage such as 10%".to_owned())
}
