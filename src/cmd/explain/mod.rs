//! `raftlens explain`: the cause and the span tree of one trace.

mod findings;
mod others;
mod read;
mod request;
mod tree;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::logged::Diagnosis;
use raftlens_tracer::explain::{
    Attribution, Verdict, WaitState, clocks, critical_path, is_store_work, judge,
};
use raftlens_tracer::logs::join;
use raftlens_tracer::model::TraceId;
use raftlens_tracer::sequence::{Background, Example};
use serde_json::{Value, json};

use crate::backend::is_live;
use crate::help;
use crate::input::read_to_explain;
use crate::input_names::source_names;
use crate::input_options::InputOptions;
use crate::output;
use crate::picture::{self, PictureArgs};
use crate::report::{Report, ReportArgs, ReportOptions};
use crate::slow::warnings;
use crate::trace_id;
use findings::Context;
use others::Listed;
use request::Requests;

/// The arguments of `raftlens explain`.
#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// Traces or logs, and optionally a trace ID or its first digits, first or last. The default is the
    /// example of the first finding; the slowest trace if there is none, or with --json.
    #[arg(required = true, value_name = "INPUT")]
    arguments: Vec<String>,
    /// The trace to explain: its ID or the first digits.
    #[arg(long, value_name = "ID", help_heading = help::INPUT)]
    trace_id: Option<String>,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    /// Also draw the request as a sequence diagram: .svg, .png, .pdf or .mmd (Mermaid).
    #[arg(short, long, value_name = "FILE", help_heading = help::OUTPUT)]
    output: Option<String>,
    /// Output format. `markdown` is for tickets and pull requests; a picture format prints the
    /// diagram instead of the report.
    #[arg(short, long, default_value = "text", conflicts_with = "json", help_heading = help::OUTPUT)]
    format: FormatArg,
    #[command(flatten)]
    report: ReportArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum FormatArg {
    Text,
    Markdown,
    Json,
    Svg,
    Png,
    Pdf,
    #[value(alias = "mmd")]
    Mermaid,
}

impl ExplainArgs {
    fn is_json(&self) -> bool {
        self.json || self.format == FormatArg::Json
    }

    /// Returns where and how to write the sequence diagram, if one is wanted.
    fn picture(&self) -> Result<Option<PictureArgs>> {
        let format = match self.format {
            FormatArg::Text | FormatArg::Markdown | FormatArg::Json => None,
            FormatArg::Svg => Some(picture::FormatArg::Svg),
            FormatArg::Png => Some(picture::FormatArg::Png),
            FormatArg::Pdf => Some(picture::FormatArg::Pdf),
            FormatArg::Mermaid => Some(picture::FormatArg::Mermaid),
        };
        let Some(output) = self.output.as_deref().or(format.map(|_| "-")) else { return Ok(None) };
        let mut picture = PictureArgs::to(output);
        picture.format = format;
        picture.check_sequence()?;
        Ok(Some(picture))
    }

    /// Splits the arguments into an optional trace ID and the inputs. A file name may look like an
    /// ID, so the last argument is tried first.
    fn parse(&self) -> (Option<&str>, &[String]) {
        let arguments = self.arguments.as_slice();
        if let Some(id) = &self.trace_id {
            return (Some(id), arguments);
        }
        let ([first, behind @ ..], [before @ .., last]) = (arguments, arguments) else {
            return (None, arguments);
        };
        if behind.is_empty() {
            return (None, arguments);
        }
        let is_id = |argument: &String| trace_id::parse(argument).is_ok();
        let is_input = |argument: &String| {
            argument == "-" || is_live(argument) || Path::new(argument).exists()
        };
        if is_id(last) || !is_id(first) && !is_input(last) {
            (Some(last), before)
        } else if is_id(first) || !is_input(first) {
            (Some(first), behind)
        } else {
            (None, arguments)
        }
    }
}

pub(crate) fn run(args: &ExplainArgs, options: &InputOptions) -> Result<ExitCode> {
    let report_options = args.report.options(args.format == FormatArg::Markdown);
    let picture = args.picture()?;
    let (selected, inputs) = args.parse();
    let mut traces = read_to_explain(inputs, selected, options)?;
    let selected = selected.map(|selected| trace_id::find(&traces, selected)).transpose()?;
    let joined = join(&mut traces);
    let selected = selected.map(|id| joined.get(&id).copied().unwrap_or(id));
    let mut defects = raftlens_tracer::explain::defects::repair_by_trace(&mut traces);
    let clocks = clocks::correct(&mut traces);
    let assembly = Assembly::new(&traces);
    let background = Background::new(&assembly);
    let all = &background.requests.all;
    let explained = findings::analyze(traces.clone(), &options.threads);
    let (found, verdicts) = (explained.report(), explained.verdicts());
    let (mut others, mut is_slowest) = (Vec::new(), true);
    let trace_id = match selected {
        Some(id) => id,
        None => {
            others = others::by_duration(&assembly, all);
            // Scripts rely on `--json` describing the slowest trace.
            let example = match Example::first(&explained, &found).filter(|_| !args.is_json()) {
                Some(Example::Events(diagnosis)) => {
                    return explain_events(&diagnosis, &background, picture, report_options);
                }
                Some(Example::Trace(id)) => others.iter().position(|other| other.id == id),
                None => None,
            };
            if others.is_empty() && explained.has_logs() {
                bail!(
                    "{}: no requests and no findings; `raftlens slow` lists its events",
                    source_names(inputs)
                );
            } else if others.is_empty() {
                bail!("{}: no traces found", source_names(inputs));
            }
            is_slowest = example.is_none_or(|at| at == 0);
            others.remove(example.unwrap_or(0)).id
        }
    };
    let defects = defects.remove(&trace_id).unwrap_or_default();
    options.repairs.add_defects(&defects);
    let own: Vec<&Attribution> = all.iter().filter(|read| read.trace_id == trace_id).collect();
    let verdict = |read: &Attribution| {
        let judged = traces.spans.get(read.root).and_then(|span| verdicts.get(span));
        judged.map_or_else(
            || judge(read, background.requests.baseline(read)),
            |judged| judged.verdict.clone(),
        )
    };
    let judged_reads: Vec<_> = own.iter().map(|read| (*read, verdict(read))).collect();
    let spans = &traces.spans;
    let is_own = |root: &usize| spans.get(*root).is_some_and(|span| span.trace_id == trace_id);
    let is_request = |root: &usize| judged_reads.is_empty() || !is_store_work(&assembly, *root);
    let requests = Requests::new(&assembly, assembly.roots().filter(is_own).filter(is_request));
    if judged_reads.is_empty() && requests.longest().is_none() {
        bail!("{}: trace {trace_id} not found", source_names(inputs));
    }
    if let Some(picture) = picture
        && let Some(diagram) = background.draw(&assembly, trace_id, &found.findings, &verdicts)
    {
        picture.write_sequence(diagram)?;
        if picture.output == "-" {
            return Ok(ExitCode::SUCCESS);
        }
    }
    if args.is_json() {
        let mut json = as_json(trace_id, &assembly, &judged_reads, &requests, &others);
        json["defects"] = json!(defects);
        output::pretty_json(&json);
        return Ok(ExitCode::SUCCESS);
    }
    let mut report = Report::new(report_options);
    let mut context = Context::new(explained.paths.reasons(), inputs, &options.repairs);
    // The verdict on a Raft request that took most of the time replaces the caller's self time.
    let request_ns = requests.longest().map(|path| path.duration_ns());
    let is_dominant = |read: &Attribution| request_ns.is_some_and(|ns| read.duration_ns >= ns / 2);
    context.has_verdict = judged_reads.iter().any(|(read, _)| is_dominant(read));
    if request_ns.is_some() && !context.has_verdict {
        requests.render(&mut report, &context);
    }
    for judged @ (read, _) in &judged_reads {
        let p50_ns = background.requests.p50_ns(read).filter(|_| all.len() > 1);
        read::render(&mut report, &assembly, judged, p50_ns);
    }
    if context.has_verdict {
        requests.render(report.blank(), &context);
    }
    warnings::clock_skew(&mut report, &clocks);
    others::render(&mut report, &others, is_slowest);
    report.print();
    Ok(ExitCode::SUCCESS)
}

/// Explains a finding that rests on the events of nodes, whose logs have no slow request.
fn explain_events(
    diagnosis: &Diagnosis,
    background: &Background,
    picture: Option<PictureArgs>,
    report_options: ReportOptions,
) -> Result<ExitCode> {
    if let Some(picture) = picture {
        picture.write_sequence(background.draw_events(diagnosis))?;
        if picture.output == "-" {
            return Ok(ExitCode::SUCCESS);
        }
    }
    let mut report = Report::new(report_options);
    report.summary(["no slow request was logged".to_owned()]);
    report.finding(format!("cause[{}]", diagnosis.cause.as_str()), &diagnosis.summary);
    for line in &diagnosis.evidence {
        report.item(line.to_string());
    }
    report.blank();
    for help in &diagnosis.help {
        report.help(help);
    }
    report.print();
    Ok(ExitCode::SUCCESS)
}

fn as_json(
    trace_id: TraceId,
    assembly: &Assembly<'_>,
    judged_reads: &[(&Attribution, Verdict)],
    requests: &Requests<'_>,
    others: &[Listed],
) -> Value {
    let share = |(state, time): (WaitState, u64)| json!({"state": state.as_str(), "ns": time});
    let judged = |(read, verdict): &(&Attribution, Verdict)| {
        let answer =
            |(question, answer): (&str, String)| json!({"what": question, "answer": answer});
        json!({
            "duration_ns": read.duration_ns,
            "cause": verdict.cause.as_str(),
            "verdict": verdict.sentence,
            "evidence": verdict.evidence,
            "next": read.facts.next_step(verdict.cause),
            "answers": read::answers(read).into_iter().map(answer).collect::<Vec<_>>(),
            "shares": read::shares(read).into_iter().map(share).collect::<Vec<_>>(),
        })
    };
    let path = match judged_reads.first() {
        Some((read, _)) => Some(critical_path(assembly, read.root)),
        None => requests.longest().cloned(),
    };
    let requests = requests.as_json();
    json!({
        "trace_id": trace_id.to_string(),
        "reads": judged_reads.iter().map(judged).collect::<Vec<_>>(),
        // For the longest request, like `critical_path`.
        "reasons": requests.first().map_or_else(|| json!([]), |request| request["reasons"].clone()),
        "critical_path": path.map(|path| request::steps_as_json(assembly, &path)),
        "requests": requests,
        "others": others::as_json(others),
    })
}
