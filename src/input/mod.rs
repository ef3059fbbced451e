//! Reads traces from a file, a directory, stdin or a backend.

mod batches;

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use raftlens_tracer::format::{
    self, FormatError, Notice, ReadOptions, ReadReport, SpanStream, Warning,
};
use raftlens_tracer::logs::{Deduplicator, name_file};
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::sorting::Order as _;

use crate::backend::{clickhouse, clickhouse_error, is_database, is_live, read_live, with_trace};
use crate::input_names::{source_name, source_names};
use crate::input_options::InputOptions;
use crate::output::{error_chain, note};
use crate::progress::Progress;
use crate::report::figures::count;
use crate::{redaction, repairs, suggest, terminal};

pub(crate) use batches::Inputs;

/// Reads and redacts traces, printing warnings to stderr. A truncated or corrupt file is an error,
/// which says how much was intact.
pub(crate) fn read(input: &str, options: &InputOptions) -> Result<TraceSet> {
    let name = source_name(input);
    let mut report = read_partial(input, options)?;
    if let Some(error) = report.error.take() {
        return Err(read_error(input, error));
    }
    if options.repairs.apply(&mut report.traces) {
        let is_orphans = |warning: &Warning| matches!(warning, Warning::WithoutParent(_));
        report.warnings.retain(|warning| !is_orphans(warning));
        report.warnings.extend(format::anomalies(&report.traces).into_iter().filter(is_orphans));
    }
    for warning in &report.warnings {
        note!("{name}: {}", repairs::describe(warning, &report.traces));
    }
    raftlens_tracer::assemble::remove_superseded(&mut report.traces);
    Ok(prepare(report.traces, options))
}

/// Names the input in an error. One that another command reads gets that command as its advice.
pub(crate) fn read_error(input: &str, error: FormatError) -> anyhow::Error {
    let is_foreign = matches!(error, FormatError::Unknown { .. } | FormatError::Unsupported { .. });
    match is_foreign.then(|| suggest::for_input(input)).flatten() {
        Some(advice) => anyhow::anyhow!("{input}: not a trace or log; {advice}"),
        None => anyhow::Error::new(error).context(source_name(input)),
    }
}

/// Applies `--raft-spans`, and redacts and repairs the spans.
fn prepare(mut traces: TraceSet, options: &InputOptions) -> TraceSet {
    map_and_redact(&mut traces, options);
    options.repairs.apply(&mut traces);
    traces
}

/// The part of [`prepare`] that has no side effects.
fn map_and_redact(traces: &mut TraceSet, options: &InputOptions) {
    if let Some(mapping) = &options.raft_spans {
        mapping.apply(traces);
    }
    redaction::selected().apply(traces);
}

/// Reads the traces of several inputs, as [`read`] does.
pub(crate) fn read_all<T: AsRef<str>>(inputs: &[T], options: &InputOptions) -> Result<TraceSet> {
    let mut all = combine(inputs, |input| read(input, options))?;
    if inputs.len() > 1 {
        options.repairs.apply(&mut all);
    }
    Ok(all)
}

/// Merges what `read` returns for each input, without the spans and log lines that they share.
pub(crate) fn combine<T: AsRef<str>>(
    inputs: &[T],
    mut read: impl FnMut(&str) -> Result<TraceSet>,
) -> Result<TraceSet> {
    let mut all = TraceSet::default();
    let mut deduplicator = Deduplicator::default();
    for (index, input) in inputs.iter().enumerate() {
        let mut traces = read(input.as_ref())?;
        if inputs.len() > 1 {
            deduplicator.filter(index, &mut traces);
        }
        all.append(traces);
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
    for overlap in deduplicator.overlaps() {
        note!("{overlap}");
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

/// Reads the inputs for explaining one trace: the one with ID `id`, or else the slowest. A
/// database is queried only for that.
pub(crate) fn read_to_explain(
    inputs: &[String],
    id: Option<&str>,
    options: &InputOptions,
) -> Result<TraceSet> {
    let [input] = inputs else { return read_all(inputs, options) };
    if !is_database(input) {
        let traces = read_all(inputs, options)?;
        return if is_live(input) {
            with_trace(traces, input, id).map(|traces| prepare(traces, options))
        } else {
            Ok(traces)
        };
    }
    let query = clickhouse(input)?;
    let query = match id {
        Some(digits) => query.with_id_prefix(digits),
        None => query.slowest(),
    };
    Ok(prepare(query.fetch().map_err(clickhouse_error)?.report.traces, options))
}

/// Reads the intact part of an input and records any error in the report. An input without spans is
/// an error. Nothing is redacted.
pub(crate) fn read_partial(input: &str, options: &InputOptions) -> Result<ReadReport> {
    if is_live(input) {
        return read_live(input);
    }
    if Path::new(input).is_dir() {
        return read_directory(input, options);
    }
    let (mut report, notices) = match stream(reader(input)?, options, ReadOptions::default()) {
        Ok(stream) => stream.with_threads(options.threads.clone()).read_to_end(),
        Err(error) => (ReadReport { error: Some(error), ..empty_report() }, Vec::new()),
    };
    name_file(&mut report.traces, &source_name(input));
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
    anyhow::anyhow!("{}: no spans found{kind}; {advice}", source_name(input))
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
fn read_directory(directory: &str, options: &InputOptions) -> Result<ReadReport> {
    let mut all = empty_report();
    let (files, mut deduplicator) = (trace_files_in(directory, options)?, Deduplicator::default());
    for (index, file) in files.iter().enumerate() {
        let mut report = match read_partial(file, options) {
            Ok(report) => report,
            // A file without spans does not fail the others.
            Err(error) => {
                note!("{}", error_chain(&error));
                continue;
            }
        };
        if let Some(error) = report.error {
            note!("{file}: {error}");
        }
        all.format = all.format.or(report.format);
        if files.len() > 1 {
            deduplicator.filter(index, &mut report.traces);
        }
        all.traces.append(report.traces);
    }
    all.traces.append(finish(deduplicator));
    if all.traces.spans.is_empty() {
        return Err(no_spans(directory, None, &[], options));
    }
    merge(&mut all.traces, directory);
    all.warnings = format::anomalies(&all.traces);
    Ok(all)
}

/// Finds the trace files in a directory recursively, sorted by name.
fn trace_files_in(directory: &str, options: &InputOptions) -> Result<Vec<String>> {
    let (mut files, mut inferred, mut others) = (Vec::new(), Vec::new(), 0);
    let mut directories = vec![PathBuf::from(directory)];
    while let Some(inner) = directories.pop() {
        let entries =
            fs::read_dir(&inner).with_context(|| format!("cannot open {}", inner.display()))?;
        for entry in entries {
            let path = entry.with_context(|| format!("cannot open {}", inner.display()))?.path();
            let is_hidden =
                path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
            if is_hidden || path.is_symlink() && path.is_dir() {
                continue;
            }
            if path.is_dir() {
                directories.push(path);
                continue;
            }
            let file = path.to_string_lossy().into_owned();
            let spans = reader(&file)
                .ok()
                .and_then(|input| stream(input, options, ReadOptions::default()).ok());
            match spans {
                // A chosen format opens any file, so only reading it shows whether it has spans.
                Some(mut spans) if !options.format.is_detected() => match spans.next() {
                    Some(Ok(_)) => files.push(file),
                    _ => others += 1,
                },
                Some(spans) if spans.is_inferred() => inferred.push(file),
                Some(_) => files.push(file),
                None => others += 1,
            }
        }
    }
    // Next to real trace files, one whose format was only inferred is probably a report or log.
    if files.is_empty() {
        files = inferred;
    } else {
        others += inferred.len();
    }
    if files.is_empty() {
        let advice = suggest::for_input(directory).map(|advice| format!("; {advice}"));
        let files = count(others, "file");
        bail!("{directory}: no traces or logs found in {files}{}", advice.unwrap_or_default());
    }
    if others > 0 {
        note!("{directory}: skipped {others} files that are not traces");
    }
    files.order();
    Ok(files)
}

/// Expands directories to their trace files.
fn expand_directories(inputs: &[&str], options: &InputOptions) -> Result<Vec<String>> {
    let mut files = Vec::new();
    for input in inputs {
        match Path::new(input).is_dir() {
            true => files.extend(trace_files_in(input, options)?),
            false => files.push((*input).to_owned()),
        }
    }
    Ok(files)
}

fn is_empty(file: &str) -> bool {
    fs::metadata(file).is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0)
}

fn reader(input: &str) -> Result<Box<dyn BufRead + Send>> {
    if input == "-" {
        return Ok(Box::new(BufReader::new(std::io::stdin())));
    }
    let file = File::open(input).with_context(|| format!("cannot open {input}"))?;
    let bytes = file.metadata().map_or(0, |metadata| metadata.len());
    Ok(Box::new(BufReader::new(Progress::new(source_name(input), bytes).reading(file))))
}
