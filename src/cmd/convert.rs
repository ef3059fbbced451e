//! `raftlens convert`: converts traces between formats, optionally filtering them.

use std::collections::{BTreeMap, HashSet};
use std::io::BufWriter;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use raftlens_tracer::analysis::details::{Origin, is_store_span};
use raftlens_tracer::analysis::{Analysis, Options};
use raftlens_tracer::document::figures;
use raftlens_tracer::format::{self, Format, Loss, Losses, Warning};
use raftlens_tracer::live::gather::Purpose;
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::parse_duration;
use raftlens_tracer::reader_view::ReaderView;
use raftlens_tracer::selection::{Selection, Slow};
use raftlens_tracer::viewer::{self, DisplayError, Fault};
use serde_json::json;

use crate::backend::{gather, has_traces};
use crate::cmd::Usage;
use crate::input_names::{source_name, source_names};
use crate::input_options::ParseArgs;
use crate::output::note;
use crate::progress::Spinner;
use crate::{help, input, redaction, selection, trace_id};

/// Arguments of `raftlens convert`.
#[derive(Debug, Args)]
pub(crate) struct ConvertArgs {
    /// Traces, logs or a backend URL, as for `raftlens slow`.
    #[arg(required_unless_present = "from", value_name = "INPUT")]
    inputs: Vec<String>,
    /// The input, given as an option.
    #[arg(long, value_name = "INPUT", conflicts_with = "inputs", hide = true)]
    from: Option<String>,
    /// Output file; `-` for standard output. The extension selects the format: .otlp.jsonl,
    /// .otlp.json, .otlp.pb, .jaeger.json or .chrome.json.
    #[arg(short, long, value_name = "FILE", default_value = "-", help_heading = help::OUTPUT)]
    output: String,
    /// Output format: otlp-jsonl, otlp-json, otlp-proto, jaeger or chrome.
    #[arg(short, long, help_heading = help::OUTPUT)]
    format: Option<String>,
    /// Keep only slow and failed requests. Slow is as for `raftlens slow`, or at least TIME.
    #[arg(
        long,
        value_name = "TIME",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "",
        value_parser = parse_slow
    )]
    slow: Option<Slow>,
    /// Keep only this trace, given by its ID or the first digits. May be repeated.
    #[arg(long, value_name = "ID", help_heading = help::INPUT)]
    trace_id: Vec<String>,
    /// Keep only requests with a span of this service. `store-2` selects the Raft store with ID 2. May
    /// be repeated.
    #[arg(long, value_name = "NAME")]
    service: Vec<String>,
    /// Show every recorded function in Jaeger JSON. By default Jaeger shows what each request
    /// waited for, and raftlens can still read the functions back.
    #[arg(long)]
    full_record: bool,
    /// Read the intact part of a damaged file.
    #[arg(long, help_heading = help::INPUT)]
    partial: bool,
    /// Print a summary as JSON on standard output.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    #[command(flatten)]
    parse: ParseArgs,
}

impl ConvertArgs {
    fn inputs(&self) -> &[String] {
        if self.from.is_some() { self.from.as_slice() } else { &self.inputs }
    }

    fn selection(&self, traces: &TraceSet) -> Result<Selection> {
        let trace_ids = self.trace_id.iter().map(|id| trace_id::find(traces, id));
        let trace_ids = trace_ids.collect::<Result<_>>()?;
        Ok(Selection { slow: self.slow, trace_ids, services: self.service.clone() })
    }
}

fn parse_slow(text: &str) -> Result<Slow, String> {
    if text.is_empty() {
        return Ok(Slow::Usual);
    }
    let time = parse_duration(text)
        .ok_or_else(|| "expected a duration such as 5ms or 200us".to_owned())?;
    Ok(Slow::FromNs(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)))
}

/// The converted traces and their diagnostics.
struct Converted {
    /// The spans to write.
    written: TraceSet,
    /// Number of originally recorded spans that they represent.
    recorded_spans: usize,
    /// Number of unselected traces included because selected reads waited with them.
    waited_with: usize,
    /// The reader view of the reads, if it is used.
    view: Option<ReaderView>,
    /// Problems that keep a trace viewer from showing spans.
    unshown: Vec<DisplayError>,
    losses: Losses,
}

/// The diagnostics of reading the inputs.
#[derive(Default)]
struct ReadSummary {
    /// The format of the first input.
    format: Option<Format>,
    warnings: Vec<Warning>,
    /// The first error that `--partial` let pass.
    damage: Option<String>,
    origin: Origin,
}

/// Reads and merges the inputs without redacting them, and prints their warnings.
fn read(args: &ConvertArgs) -> Result<(TraceSet, ReadSummary)> {
    let (options, mut summary) = (args.parse.options()?, ReadSummary::default());
    let mut fetching = Options::embedded();
    let traces = input::combine(args.inputs(), |input| {
        // An export stores verdicts, which need the context of the requests.
        let report = if args.slow.is_some() && has_traces(input) {
            input::report_of(gather(input, Purpose::Report, &mut fetching)?.traces)
        } else {
            input::read_partial(input, &options)?
        };
        let source = source_name(input);
        input::warn_of_damage(&source, &report.traces);

        let spans = report.traces.spans.len();
        match report.error {
            // Without a complete span there is nothing to convert.
            Some(error) if !args.partial || spans == 0 => {
                return Err(input::read_error(input, error));
            }
            Some(error) => {
                note!("{source}: {error}");
                note!("{source}: recovered {}; the rest is lost", figures::count(spans, "span"));
                summary.damage.get_or_insert_with(|| error.to_string());
            }
            None => {}
        }
        for warning in &report.warnings {
            note!("{source}: {warning}");
        }
        summary.format = summary.format.or(report.format);
        summary.warnings.extend(report.warnings);
        Ok(report.traces)
    })?;
    Ok((traces, ReadSummary { origin: fetching.origin, ..summary }))
}

pub(crate) fn run(args: &ConvertArgs) -> Result<ExitCode> {
    let target = target(args)?;
    let source = &source_names(args.inputs());
    let (mut traces, report) = read(args)?;
    raftlens_tracer::logs::strip_details(&mut traces);
    // A progress line would interleave with output on stdout.
    let busy = (args.output != "-").then(|| Spinner::with(format!("{source}: writing {target}")));
    let converted =
        convert(args, traces, &report.origin, target).with_context(|| source.clone())?;
    write(&converted.written, &args.output, target)?;
    drop(busy);
    converted.print_diagnostics(&args.output, target);
    if args.json {
        crate::output::json(summary(args, target, &report, &converted));
    }
    Ok(ExitCode::SUCCESS)
}

/// Applies the filters and, for Jaeger output, builds the reader view.
fn convert(
    args: &ConvertArgs,
    mut traces: TraceSet,
    origin: &Origin,
    target: Format,
) -> Result<Converted> {
    let selection = args.selection(&traces)?;
    let has_view =
        target == Format::JaegerJson && !args.full_record && traces.spans.iter().any(is_store_span);
    let mut options = selection.options();
    options.origin.clone_from(origin);
    let analysis = (has_view || selection.slow.is_some())
        .then(|| Analysis::from_traces(traces.clone(), &options));
    let selected = selection.for_export(&mut traces, analysis.as_ref(), &[], redaction::selected());
    if !selection.is_all() && selected.traces.is_empty() {
        bail!("{}", selection::why_empty(&selection, &traces));
    }
    // Before filtering: the causes of slow reads depend on the full baseline.
    let view = analysis
        .and_then(|analysis| has_view.then(|| ReaderView::new(&traces, &analysis)))
        .filter(|view| view.reads + view.requests > 0);
    let only = |traces: TraceSet| if selection.is_all() { traces } else { selected.only(traces) };
    let recorded = only(traces);
    let recorded_spans = recorded.spans.len();
    let waited_with = selected.waited_with;
    let view =
        view.map(|view| ReaderView { traces: only(view.traces), ..view }.without_background());
    let (written, view) = match view {
        Some(mut view) => (std::mem::take(&mut view.traces), Some(view)),
        None => (recorded, None),
    };
    let hidden = match target {
        // Jaeger output has its references chosen so that a viewer finds the root span.
        Format::JaegerJson => viewer::check(&viewer::hide_ambiguous_links(&written)),
        _ => viewer::check(&written),
    };
    let losses = format::losses(&written, target);
    Ok(Converted { written, recorded_spans, waited_with, view, unshown: hidden, losses })
}

impl Converted {
    /// Reports on stderr what the conversion changed or lost, and what a viewer will not show.
    fn print_diagnostics(&self, output: &str, target: Format) {
        if self.waited_with > 0 {
            let traces = figures::count(self.waited_with, "more trace");
            note!("kept {traces} that slow reads were batched with");
        }
        if let Some(view) = &self.view {
            let (spans, shown) = (self.recorded_spans, self.written.spans.len());
            note!(
                "{output}: {} and {} are shown as {}; the {spans} recorded spans are \
                 embedded for raftlens (--full-record shows them)",
                figures::count(view.reads, "read"),
                figures::count(view.requests, "other request"),
                figures::count(shown, "span")
            );
        }
        for fault in Fault::ALL {
            let mut found = self.unshown.iter().filter(|problem| problem.fault == fault);
            let Some(first) = found.next() else { continue };
            // A span that starts before its parent is still shown, so this matters only for viewer
            // output.
            if fault == Fault::ParentAfterChild && target != Format::JaegerJson {
                continue;
            }
            let (message, trace) = (fault.describe(1 + found.count()), first.trace_id);
            note!("{output}: {message}; see trace {trace}");
        }
        if !self.losses.is_none() {
            note!("{output}: {}", self.losses);
        }
    }
}

fn target(args: &ConvertArgs) -> Result<Format> {
    let target = match &args.format {
        Some(name) => name.parse().map_err(|error| Usage(format!("-f {name}: {error}")))?,
        None if args.output == "-" => Format::OtlpJsonLines,
        None => Format::from_path(Path::new(&args.output)).ok_or_else(|| {
            Usage(format!(
                "-o {}: unknown file extension: use .otlp.jsonl, .otlp.json, .otlp.pb, \
                 .jaeger.json or .chrome.json, or pass -f",
                args.output
            ))
        })?,
    };
    if !target.is_writable() {
        let message =
            format!("{target} can be read but not written; use jaeger, chrome or an OTLP format");
        return Err(Usage(message).into());
    }
    if args.json && args.output == "-" {
        let message = "--json and -o - both write to standard output; pass a file to -o";
        return Err(Usage(message.to_owned()).into());
    }
    Ok(target)
}

fn write(traces: &TraceSet, output: &str, target: Format) -> Result<()> {
    if output == "-" {
        let out = BufWriter::new(crate::output::Stdout);
        return format::write(traces, out, target).context("standard output");
    }
    Ok(format::write_file(traces, Path::new(output), target)?)
}

/// The conversion summary as JSON.
fn summary(
    args: &ConvertArgs,
    target: Format,
    report: &ReadSummary,
    converted: &Converted,
) -> serde_json::Value {
    let traces: HashSet<_> = converted.written.spans.iter().map(|span| span.trace_id).collect();
    let list = |losses: &[Loss]| -> Vec<_> {
        losses
            .iter()
            .map(|loss| json!({ "what": loss.detail.name(), "count": loss.count }))
            .collect()
    };
    let warnings: Vec<_> = report
        .warnings
        .iter()
        .map(|warning| json!({ "text": warning.to_string(), "count": warning.count() }))
        .collect();
    let mut hidden: BTreeMap<Fault, Vec<&DisplayError>> = BTreeMap::new();
    for item in &converted.unshown {
        hidden.entry(item.fault).or_default().push(item);
    }
    let hidden = hidden.into_iter().map(|(fault, found)| {
        let first = found.first().map(|problem| problem.trace_id.to_string());
        json!({ "text": fault.describe(found.len()), "count": found.len(), "trace_id": first })
    });
    json!({
        "input": args.inputs().first(),
        "inputs": args.inputs(),
        "from": report.format.map(Format::name),
        "output": args.output,
        "to": target.name(),
        "traces": traces.len(),
        "spans": converted.recorded_spans,
        "shown_spans": converted.written.spans.len(),
        "damage": report.damage,
        "warnings": warnings,
        "unshown": hidden.collect::<Vec<_>>(),
        "lost": list(&converted.losses.lost),
        "own_tags": list(&converted.losses.own_tags),
    })
}
