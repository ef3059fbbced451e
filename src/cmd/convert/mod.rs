//! `raftlens convert`: converts traces for a file or a running Jaeger, optionally filtering them.

mod converted;
#[cfg(feature = "sim")]
mod script;
mod shift;
mod streamed;
mod target;

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::SystemTime;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use raftlens_analysis::internal::attribution::is_store_span;
use raftlens_analysis::internal::prepare::Origin;
use raftlens_analysis::internal::results::figures;
use raftlens_formats::internal::format;
use raftlens_formats::internal::format::Loss;
use raftlens_formats::internal::format::enclosed::Embedding;
use raftlens_model::internal::duration::parse_duration;
use raftlens_net::internal::live::gather::Purpose;
use raftlens_tracer::analysis::{Analysis, Options};
use raftlens_tracer::format::{Format, Warning};
use raftlens_tracer::model::{Span, TraceId, TraceSet};
use raftlens_tracer::redact::{self, Redaction};
use raftlens_views::internal::jaeger_export::JaegerExport;
use raftlens_views::internal::selection::{Selection, Slow, typical_traces};
use raftlens_views::internal::viewer::{DisplayError, Fault};
use serde_json::json;

use crate::args::help;
use crate::cmd::convert::converted::Converted;
use crate::cmd::convert::shift::Shift;
use crate::cmd::convert::target::{Target, write};
use crate::cmd::send::JaegerSender;
use crate::input::backend::{gather, has_traces};
use crate::input::input_options::{InputOptions, ParseArgs};
use crate::input::{self, large_input, selection, trace_id};
use crate::output::input_names::{source_name, source_names};
use crate::output::note;
use crate::output::redaction::{self, RedactionArgs};

/// Arguments of `raftlens convert`.
#[derive(Debug, Args)]
pub(crate) struct ConvertArgs {
    /// Traces, logs or a backend URL, as for `raftlens slow`.
    #[arg(required = true, value_name = "INPUT")]
    inputs: Vec<String>,
    /// Output file; `-` for standard output. The extension selects the format: .otlp.jsonl,
    /// .otlp.json, .otlp.pb, .jaeger.json or .chrome.json. A .sim is the script that replays a recording of Raft reads.
    #[arg(short, long, value_name = "FILE", default_value = "-", help_heading = help::OUTPUT)]
    output: String,
    /// Output format: otlp-jsonl, otlp-json, otlp-proto, jaeger or chrome.
    #[arg(short, long, help_heading = help::OUTPUT)]
    format: Option<String>,
    /// Send the traces to a running Jaeger over OTLP/HTTP, e.g. http://localhost:4318. A simulated
    /// run is shifted to the present.
    #[arg(long, value_name = "URL", conflicts_with_all = ["output", "format"], help_heading = help::OUTPUT)]
    jaeger: Option<String>,
    /// Keep only slow and failed requests. Slow is as for `raftlens slow`, or at least TIME. Jaeger
    /// also gets typical Raft reads to compare them with.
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
    /// Show every recorded function in Jaeger. By default it shows what each request
    /// waited for, and raftlens can still read the functions back.
    #[arg(long)]
    full_record: bool,
    /// Read the intact part of a damaged file.
    #[arg(long, help_heading = help::INPUT)]
    partial: bool,
    /// Print a summary as JSON on standard output.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    /// Also report what only raftlens can read back from the output.
    #[arg(short, long, help_heading = help::OUTPUT)]
    verbose: bool,
    #[command(flatten)]
    parse: ParseArgs,
    #[command(flatten)]
    redaction: RedactionArgs,
}

impl ConvertArgs {
    fn inputs(&self) -> &[String] {
        &self.inputs
    }

    fn is_for_script(&self) -> bool {
        let extension = std::path::Path::new(&self.output).extension();
        self.format.is_none() && extension.is_some_and(|it| it == "sim")
    }

    /// Returns the name of the destination for messages, without credentials.
    fn output_name(&self) -> String {
        self.jaeger.as_deref().map_or_else(|| self.output.clone(), redact::endpoint)
    }

    /// Returns what is removed from the spans. An export for Jaeger or of slow requests is made for
    /// sharing; any other conversion is a copy.
    fn redaction(&self, target: Target<'_>) -> Redaction {
        if target.is_for_jaeger() || self.slow.is_some() || self.redaction.masks_sql() {
            return redaction::selected();
        }
        Redaction::NONE
    }

    /// Whether `traces` are written in the Jaeger export.
    fn has_view(&self, target: Target<'_>, traces: &TraceSet) -> bool {
        target.is_for_jaeger() && !self.full_record && traces.spans.iter().any(is_store_span)
    }

    /// Returns the normal requests that an export of all slow ones has as well, for Jaeger's comparison.
    fn typical(&self, target: Target<'_>, analysis: &Analysis) -> Vec<TraceId> {
        let has_all_slow =
            self.slow.is_some() && self.trace_id.is_empty() && self.service.is_empty();
        if !has_all_slow || !target.is_for_jaeger() {
            return Vec::new();
        }
        typical_traces(analysis)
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
fn read(args: &ConvertArgs, options: &InputOptions) -> Result<(TraceSet, ReadSummary)> {
    let mut summary = ReadSummary::default();
    let mut fetching = Options::embedded();
    let is_single = args.inputs().len() == 1;
    let traces = input::combine(args.inputs(), |input, names| {
        // An export stores verdicts, which need the context of the requests.
        let mut report = if args.slow.is_some() && has_traces(input) {
            input::report_of(gather(input, Purpose::Report, &mut fetching)?.traces)
        } else {
            input::read_partial(input, names, options)?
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
        summary.damage = summary
            .damage
            .take()
            .or(damage_within(args, &report.warnings).with_context(|| source.clone())?);

        report.warnings.retain(|warning| is_single || !input::is_orphans(warning));
        for warning in &report.warnings {
            note!("{source}: {warning}");
        }
        summary.format = summary.format.or(report.format);
        summary.warnings.extend(report.warnings);
        Ok(report.traces)
    })?;

    // The parent of a span may be in another input.
    if !is_single
        && let Some(orphans) = format::anomalies(&traces).into_iter().find(input::is_orphans)
    {
        note!("{}: {orphans}", source_names(args.inputs()));
        summary.warnings.push(orphans);
    }
    Ok((traces, ReadSummary { origin: fetching.origin, ..summary }))
}

/// Returns the first damage in a file of a directory or an archive. Without `--partial` that is an error,
/// as it is for the file alone.
fn damage_within(args: &ConvertArgs, warnings: &[Warning]) -> Result<Option<String>> {
    for warning in warnings {
        match warning {
            Warning::DamagedFile(damage) if args.partial => return Ok(Some(damage.clone())),
            Warning::DamagedFile(damage) => bail!("{damage}; --partial converts everything else"),
            _ => {}
        }
    }
    Ok(None)
}

pub(crate) fn run(args: &ConvertArgs) -> Result<ExitCode> {
    args.redaction.select();
    if args.is_for_script() {
        #[cfg(feature = "sim")]
        return script::write(args);
        #[cfg(not(feature = "sim"))]
        return Err(crate::args::without::missing("sim"));
    }

    let (target, options) = (Target::from_args(args)?, args.parse.options()?);
    let mut converted = Converted::default();

    let (report, sender) = match streamed::analyze(args, target, &options)? {
        Some(analysis) => {
            damage_within(args, &analysis.anomalies())?;
            large_input::report(&analysis, &options);
            let sender = streamed::export(args, &analysis, target, &mut converted)?;
            let (format, warnings) = (analysis.format(), analysis.anomalies());
            (ReadSummary { format, warnings, ..ReadSummary::default() }, sender)
        }
        None => {
            let (traces, report) = read(args, &options)?;
            let written = convert(args, traces, &report.origin, target, &mut converted)
                .with_context(|| source_names(args.inputs()))?;
            (report, export_whole(args, written, target)?)
        }
    };

    converted.print_diagnostics(&args.output_name(), target);
    if args.verbose {
        converted.print_details(&args.output_name());
    }
    if let Some(shift) = converted.shift {
        shift.print_note();
    }
    if let Some(sender) = sender {
        sender.finish(&figures::count(converted.traces, "trace"), SystemTime::now())?;
    }
    if args.json {
        crate::output::json(summary(args, target, &report, &converted));
    }
    Ok(ExitCode::SUCCESS)
}

/// Writes or sends all converted traces. Returns the sender, if they went to Jaeger.
fn export_whole(
    args: &ConvertArgs,
    traces: TraceSet,
    target: Target<'_>,
) -> Result<Option<JaegerSender>> {
    let Target::Jaeger(url) = target else {
        write(&args.output, &mut |output| format::write(&traces, output, target.format()))?;
        return Ok(None);
    };

    let mut sender = JaegerSender::to_url(url, Some(traces.spans.len()))?;
    sender.send(traces)?;
    Ok(Some(sender))
}

/// Builds the Jaeger export. The spans that it embeds are what raftlens reads back from Jaeger, so they get
/// the `shift` that [`Converted::add`] applies to the others.
fn view(
    recorded: &TraceSet,
    analysis: &Analysis,
    target: Target<'_>,
    shift: Option<Shift>,
) -> JaegerExport {
    let Target::Jaeger(_) = target else { return JaegerExport::new(recorded, analysis) };
    let edit = |span: &mut Span| {
        if let Some(shift) = shift {
            shift.apply(span);
        }
    };
    JaegerExport::with_embedding(recorded, analysis, Embedding::fast(&edit))
}

/// Applies the filters and, for Jaeger output, builds the Jaeger export. Returns the spans to write.
fn convert(
    args: &ConvertArgs,
    mut traces: TraceSet,
    origin: &Origin,
    target: Target<'_>,
    converted: &mut Converted,
) -> Result<TraceSet> {
    input::logs::strip_details(&mut traces);
    args.redaction(target).apply(&mut traces);

    let (selection, has_view) = (args.selection(&traces)?, args.has_view(target, &traces));
    let mut options = selection.options();
    options.origin.clone_from(origin);
    // The spans have been redacted above.
    options.redaction = Redaction::NONE;

    let analysis = (has_view || selection.slow.is_some())
        .then(|| Analysis::from_traces(traces.clone(), &options));
    converted.typical =
        analysis.iter().flat_map(|analysis| args.typical(target, analysis)).collect();
    let selected = selection.for_export(&mut traces, analysis.as_ref(), &converted.typical);
    if !selection.is_all() && selected.traces.is_empty() {
        bail!("{}", selection::why_empty(&selection, &traces));
    }
    converted.waited_with = selected.waited_with;
    if let Some(analysis) = &analysis {
        converted.set_example(analysis, Some(&selected.traces));
    }

    let exported = traces.spans.iter().filter(|span| selected.traces.contains(&span.trace_id));
    let end_ns = exported.map(|span| span.end_ns).max().unwrap_or_default();
    converted.shift = Shift::for_target(target, end_ns);

    // Before filtering, so that links to the other requests remain.
    let analysis = analysis.filter(|_| has_view);
    let view = analysis.map(|analysis| view(&traces, &analysis, target, converted.shift));
    let only = |traces: TraceSet| if selection.is_all() { traces } else { selected.only(traces) };
    let view = view.map(|view| JaegerExport { traces: only(view.traces), ..view });
    Ok(converted.add(only(traces), view, target))
}

/// The conversion summary as JSON.
fn summary(
    args: &ConvertArgs,
    target: Target<'_>,
    report: &ReadSummary,
    converted: &Converted,
) -> serde_json::Value {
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
        "output": args.output_name(),
        "to": target.format().name(),
        "traces": converted.traces,
        "spans": converted.recorded_spans,
        "shown_spans": converted.shown_spans,
        "damage": report.damage,
        "warnings": warnings,
        "unshown": hidden.collect::<Vec<_>>(),
        "lost": list(&converted.losses.lost),
        "own_tags": list(&converted.losses.own_tags),
    })
}
