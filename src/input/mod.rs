//! Reads traces from a file, a directory, stdin or a backend.

pub(crate) mod analysis_args;
pub(crate) mod backend;
pub(crate) mod chart_spans;
pub(crate) mod charts;
#[cfg_attr(not(feature = "backends"), path = "without_backends.rs")]
pub(crate) mod databases;
pub(crate) mod generated_charts;
pub(crate) mod input_options;
pub(crate) mod large_input;
#[cfg_attr(not(feature = "logs"), path = "without_logs.rs")]
pub(crate) mod logs;
#[cfg_attr(not(feature = "metrics"), path = "without_metrics.rs")]
pub(crate) mod prometheus;
pub(crate) mod selection;
#[cfg(feature = "source")]
pub(crate) mod source;
mod spool;
pub(crate) mod suggest;
#[cfg_attr(not(feature = "source"), allow(dead_code, reason = "only `check --fix` edits a file"))]
pub(crate) mod text_file;
pub(crate) mod trace_id;
#[cfg(feature = "source")]
pub(crate) mod written_charts;

use std::collections::HashSet;
use std::fs::File;
use std::io::{BufRead, BufReader, IsTerminal as _};
use std::path::Path;

use anyhow::{Context as _, Result};
use raftlens_analysis::internal::prepare::{
    Directory, InputNote, Observer, Reader, describe_warning, files_below, split_requests,
};
use raftlens_analysis::internal::show::terminal;
use raftlens_formats::internal::format;
use raftlens_formats::internal::format::{Notice, describe_overlaps};
use raftlens_net::internal::live::gather::Purpose;
use raftlens_tracer::analysis::{Analysis, Gap, Input, InputError, Options};
use raftlens_tracer::format::{FormatError, ReadOptions, ReadReport, SpanStream, Warning};
use raftlens_tracer::model::{TraceId, TraceSet};

use crate::input::backend::{gather, has_traces, is_live, read_live, trace_url};
use crate::input::input_options::InputOptions;
use crate::input::logs::{Deduplicator, NodeNames};
use crate::output::input_names::{source_name, source_names};
use crate::output::{error_chain, file, note, progress, redaction};

/// Reads and redacts traces, printing warnings to stderr. A truncated or corrupt file is an error,
/// which says how much was intact.
pub(crate) fn read(input: &str, options: &InputOptions) -> Result<TraceSet> {
    accept(
        input,
        read_partial(input, &NodeNames::of_files(files_below([Path::new(input)])), options)?,
        options,
    )
}

/// Reads one of `count` inputs. The parents of its orphans may be in the others.
fn read_one_of(
    count: usize,
    input: &str,
    names: &NodeNames,
    options: &InputOptions,
) -> Result<TraceSet> {
    let mut report = read_partial(input, names, options)?;
    report.warnings.retain(|warning| count == 1 || !is_orphans(warning));
    accept(input, report, options)
}

pub(crate) fn is_orphans(warning: &Warning) -> bool {
    matches!(warning, Warning::WithoutParent(_))
}

fn warn_of_orphans(name: &str, traces: &TraceSet) {
    for warning in format::anomalies(traces).into_iter().filter(is_orphans) {
        note!("{name}: {}", describe_warning(&warning, traces));
    }
}

/// Fails on the error of a report, or prints its warnings and prepares its spans.
fn accept(input: &str, mut report: ReadReport, options: &InputOptions) -> Result<TraceSet> {
    let name = source_name(input);
    if let Some(error) = report.error.take() {
        return Err(read_error(input, error));
    }
    if options.repairs.apply(&mut report.traces) && report.warnings.iter().any(is_orphans) {
        report.warnings.retain(|warning| !is_orphans(warning));
        report.warnings.extend(format::anomalies(&report.traces).into_iter().filter(is_orphans));
    }
    for warning in &report.warnings {
        note!("{name}: {}", describe_warning(warning, &report.traces));
    }
    warn_of_damage(&name, &report.traces);
    raftlens_model::internal::assemble::remove_superseded(&mut report.traces);
    Ok(prepare(report.traces, options))
}

/// Warns if the spans that an export embedded could not be read.
pub(crate) fn warn_of_damage(name: &str, traces: &TraceSet) {
    if let spans @ 1.. = format::enclosed::damaged(traces) {
        let Gap { description, help, .. } = Gap::damaged(spans);
        note!("{name}: {description}; {help}");
    }
}

/// The error for an input with nothing to analyze. Beside other inputs it is only a note.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct Unrelated {
    message: String,
    note: String,
}

/// Names the input in an error.
pub(crate) fn read_error(input: &str, error: FormatError) -> anyhow::Error {
    input_error(InputError::Format { input: source_name(input), error })
}

/// Converts an error. An input that another command reads gets that command as its advice.
pub(crate) fn input_error(error: InputError) -> anyhow::Error {
    let advised = match &error {
        InputError::Format {
            input,
            error: FormatError::Unknown { .. } | FormatError::Unsupported { .. },
        } => {
            suggest::for_input(input).map(|advice| format!("{input}: not a trace or log; {advice}"))
        }
        InputError::NoFiles { input, .. } => {
            suggest::for_input(input).map(|advice| format!("{error}; {advice}"))
        }
        _ => None,
    };

    let message = advised.unwrap_or_else(|| error.to_string());
    if error.is_unrelated() {
        Unrelated { message, note: error.skipped() }.into()
    } else {
        anyhow::anyhow!(message)
    }
}

/// Shows the progress and the notes of an analysis that reads its inputs itself.
pub(crate) const OBSERVER: Observer = Observer {
    wrap: with_progress,
    note: |note| match note {
        InputNote::Line(line) => note!("{line}"),
        InputNote::Mapping(names, toml) => print_mapping(names, toml),
    },
};

/// Streams inputs through the analysis, in bounded memory.
pub(crate) fn analyze<T: AsRef<str>>(inputs: &[T], options: &Options) -> Result<Analysis> {
    let mut options = options.clone();
    let inputs = open_all(inputs, &mut options)?;
    raftlens_tracer::analyze(inputs, &options).map_err(input_error)
}

/// Turns arguments into inputs of the analysis. The traces of a backend are fetched now.
pub(crate) fn open_all<T: AsRef<str>>(inputs: &[T], options: &mut Options) -> Result<Vec<Input>> {
    let opened = inputs.iter().map(|input| open(input.as_ref(), options)).collect();
    options.origin.trace_url = trace_url(inputs);
    opened
}

fn open(input: &str, options: &mut Options) -> Result<Input> {
    if prometheus::is_prometheus(input) {
        return Ok(Input::Traces(source_name(input), prometheus::read(input, options)?.traces));
    }

    let name = source_name(input);
    if let Some(copy) = spool::open(input)? {
        return Ok(Input::Reader(name, copy));
    }
    if input == "-" {
        return Ok(Input::Reader(name, reader(input)?));
    }
    if !is_live(input) {
        return Ok(input.into());
    }

    Ok(Input::Traces(name, gather(input, Purpose::Report, options)?.traces))
}

/// Applies `--raft-spans`, and redacts and repairs the spans.
fn prepare(mut traces: TraceSet, options: &InputOptions) -> TraceSet {
    if let Some(mapping) = &options.raft_spans {
        mapping.apply(&mut traces);
    }
    redaction::selected().apply(&mut traces);
    options.repairs.apply(&mut traces);
    traces
}

/// Reads the traces of several inputs, as [`read`] does.
pub(crate) fn read_all<T: AsRef<str>>(inputs: &[T], options: &InputOptions) -> Result<TraceSet> {
    let mut all = combine(inputs, |input, names| read_one_of(inputs.len(), input, names, options))?;
    if inputs.len() > 1 {
        options.repairs.apply(&mut all);
        warn_of_orphans(&source_names(inputs), &all);
    }
    Ok(all)
}

/// Merges what `read` returns for each input, without the spans and log lines that they share.
pub(crate) fn combine<T: AsRef<str>>(
    inputs: &[T],
    mut read: impl FnMut(&str, &NodeNames) -> Result<TraceSet>,
) -> Result<TraceSet> {
    let names =
        NodeNames::of_files(files_below(inputs.iter().map(|input| Path::new(input.as_ref()))));
    let mut all = TraceSet::default();
    let mut deduplicator = Deduplicator::default();
    let mut skipped = Vec::new();
    for (index, input) in inputs.iter().enumerate() {
        let mut traces = match read(input.as_ref(), &names) {
            Ok(traces) => traces,
            Err(error) => {
                skipped.push(error.downcast::<Unrelated>()?);
                continue;
            }
        };
        if inputs.len() > 1 {
            deduplicator.filter(index, &mut traces);
        }
        all.append(traces);
    }

    let has_others = skipped.len() < inputs.len();
    for unrelated in skipped {
        if !has_others {
            return Err(unrelated.into());
        }
        note!("{}", unrelated.note);
    }
    if inputs.len() > 1 {
        all.append(finish(deduplicator));
        merge(&mut all, &source_names(inputs));
    }
    Ok(all)
}

/// Returns the requests that `deduplicator` held back, and reports the logs that overlap.
fn finish(mut deduplicator: Deduplicator) -> TraceSet {
    let rest = deduplicator.finish();
    for line in describe_overlaps(&deduplicator.overlaps()) {
        note!("{line}");
    }
    rest
}

/// Merges the spans of several files, which may overlap or each hold one half of a call.
fn merge(traces: &mut TraceSet, name: &str) {
    if let copies @ 1.. = format::remove_duplicates(traces) {
        print_notices(name, &[Notice::SentAgain(copies)]);
    }
    format::split_shared_ids(traces);
}

/// The spans for an analysis in memory.
pub(crate) struct WithContext {
    pub(crate) traces: TraceSet,
    /// The traces that no query asked for, and that were only fetched to explain the others.
    pub(crate) context: HashSet<TraceId>,
}

/// Reads several inputs as [`read_all`] does, and fetches the context of the traces of backends.
pub(crate) fn read_with_context(
    inputs: &[String],
    purpose: Purpose<'_>,
    options: &InputOptions,
    analysis: &mut Options,
) -> Result<WithContext> {
    // Of several inputs, any one may have the trace.
    let purpose = if inputs.len() > 1 { Purpose::Report } else { purpose };
    let (mut context, mut selected) = (HashSet::new(), HashSet::new());

    let mut traces = combine(inputs, |input, names| {
        if prometheus::is_prometheus(input) {
            return accept(input, prometheus::read(input, analysis)?, options);
        }
        if !has_traces(input) {
            return read_one_of(inputs.len(), input, names, options);
        }
        let gathered = gather(input, purpose, analysis)?;
        context.extend(gathered.traces.spans.iter().map(|span| span.trace_id));
        selected.extend(gathered.selected);
        accept(input, report_of(gathered.traces), options)
    })?;
    if inputs.len() > 1 {
        options.repairs.apply(&mut traces);
        warn_of_orphans(&source_names(inputs), &traces);
    }

    if let Some(line) = split_requests(&mut traces, &analysis.request_spans) {
        note!("{line}");
    }

    analysis.origin.trace_url = trace_url(inputs);
    Ok(WithContext { traces, context: &context - &selected })
}

/// Returns spans in memory with their anomalies.
pub(crate) fn report_of(traces: TraceSet) -> ReadReport {
    ReadReport { warnings: format::anomalies(&traces), traces, ..empty_report() }
}

/// Reads the intact part of an input and records any error in the report. An input without spans is
/// an error. Nothing is redacted.
pub(crate) fn read_partial(
    input: &str,
    names: &NodeNames,
    options: &InputOptions,
) -> Result<ReadReport> {
    if is_live(input) {
        return read_live(input);
    }
    if Path::new(input).is_dir() {
        return read_directory(input, names, options);
    }
    let (mut report, notices) = match stream(reader(input)?, options, ReadOptions::default()) {
        Ok(stream) => stream.with_path(input).with_threads(options.threads.clone()).read_to_end(),
        Err(error) => (ReadReport { error: Some(error), ..empty_report() }, Vec::new()),
    };
    names.name_file(&mut report.traces, &source_name(input));
    print_notices(&source_name(input), &notices);
    if report.error.is_none() && report.traces.spans.is_empty() {
        // OTLP JSON is also the fallback label for many unnamed formats.
        let kind = report
            .format
            .filter(|detected| *detected != format::Format::OtlpJson)
            .map(|detected| detected.to_string());
        return Err(no_spans(input, kind.as_deref(), &notices, options));
    }
    Ok(report)
}

fn stream<R: BufRead>(
    input: R,
    options: &InputOptions,
    limits: ReadOptions,
) -> Result<SpanStream<R>, FormatError> {
    format::stream_as(input, &options.format, limits)
}

fn empty_report() -> ReadReport {
    ReadReport { traces: TraceSet::default(), format: None, warnings: Vec::new(), error: None }
}

fn no_spans(
    input: &str,
    kind: Option<&str>,
    notices: &[Notice],
    options: &InputOptions,
) -> anyhow::Error {
    let kind = kind.map(|kind| format!(" ({kind})")).unwrap_or_default();
    let has = |is_it: fn(&Notice) -> bool| notices.iter().any(is_it);
    let advice = if has(|notice| matches!(notice, Notice::OtherSignals(_))) {
        "it has only logs or metrics; export the traces as well"
    } else if has(|notice| matches!(notice, Notice::WithoutId(_))) {
        "spans need a non-zero traceId and spanId"
    } else if !options.format.is_detected() {
        "check that --input-format or --mapping fits the file"
    } else {
        "the search that produced it may have found nothing"
    };
    let message = format!("{}: no spans found{kind}", source_name(input));
    Unrelated { note: format!("{message}; skipped"), message: format!("{message}; {advice}") }
        .into()
}

/// Prints notices about skipped data and assumptions.
fn print_notices(name: &str, notices: &[Notice]) {
    for notice in notices {
        match notice {
            Notice::InferredMapping(toml) => print_mapping(name, toml),
            notice => note!("{name}: {notice}"),
        }
    }
}

/// Prints an inferred mapping without the prefix of diagnostics, so that it can be copied.
fn print_mapping(name: &str, toml: &str) {
    note!("{name}: inferred mapping; to correct it, save it and pass it with --mapping FILE:");
    crate::output::stderr(&terminal::document(toml));
}

/// Reads all trace files in a directory. A truncated or corrupt file is reported, and its intact
/// part is used.
fn read_directory(
    directory: &str,
    names: &NodeNames,
    options: &InputOptions,
) -> Result<ReadReport> {
    let mut all = empty_report();
    let found = Directory::search(Path::new(directory), &options.format).map_err(input_error)?;
    found.note.iter().for_each(|line| note!("{line}"));
    let files: Vec<_> = found.files.iter().map(|path| path.to_string_lossy()).collect();
    let mut deduplicator = Deduplicator::default();
    for (index, file) in files.iter().enumerate() {
        let mut report = match read_partial(file, names, options) {
            Ok(report) => report,
            // A file without spans does not fail the others.
            Err(error) if error.is::<Unrelated>() => {
                note!("{}", error_chain(&error));
                continue;
            }
            Err(error) => {
                all.warnings.push(Warning::DamagedFile(error_chain(&error)));
                continue;
            }
        };
        if let Some(error) = report.error.filter(|error| !error.is_unrelated()) {
            all.warnings.push(Warning::DamagedFile(format!("{file}: {error}")));
        }
        let damage = report.warnings.iter().filter(|it| matches!(it, Warning::DamagedFile(_)));
        all.warnings.extend(damage.map(|warning| warning.in_file(file)));

        all.format = all.format.or(report.format);
        if files.len() > 1 {
            deduplicator.filter(index, &mut report.traces);
        }
        all.traces.append(report.traces);
    }
    all.traces.append(finish(deduplicator));
    if all.traces.spans.is_empty() {
        all.warnings.iter().for_each(|warning| note!("{warning}"));
        return Err(no_spans(directory, None, &[], options));
    }
    merge(&mut all.traces, directory);
    all.warnings.extend(format::anomalies(&all.traces));
    Ok(all)
}

/// Opens a file or standard input, or else its copy.
pub(crate) fn reader(input: &str) -> Result<Reader> {
    file::protect(input);
    if let Some(copy) = spool::open(input)? {
        return Ok(copy);
    }
    if input == "-" {
        // The user is pasting the input.
        if std::io::stdin().is_terminal() {
            progress::stop();
        }
        return Ok(Box::new(BufReader::new(progress::reading(
            &source_name(input),
            0,
            std::io::stdin(),
        ))));
    }

    let file = File::open(input).with_context(|| format!("cannot open {input}"))?;
    Ok(with_progress(input, file))
}

fn with_progress(name: &str, file: File) -> Reader {
    file::protect(name);
    let bytes = file.metadata().map_or(0, |metadata| metadata.len());
    Box::new(BufReader::new(progress::reading(name, bytes, file)))
}
