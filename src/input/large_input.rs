//! Reads inputs that may exceed the window as a stream, so that a command can read them again.

use std::fs::{self, File};
use std::io::Read;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use raftlens_analysis::internal::analysis::{PassEnd, read_in_chunks};
use raftlens_analysis::internal::prepare::{InputNote, Observer, TraceIds, TraceQuery, Wanted};
use raftlens_tracer::analysis::{Analysis, Input, Options};
use raftlens_tracer::model::{TraceId, TraceSet};

use crate::input::backend::is_live;
use crate::input::input_options::InputOptions;
use crate::input::{self, OBSERVER, input_error, spool, trace_id};
use crate::output::input_names::source_names;
use crate::output::note;

/// The assumed size of spans in memory, relative to their file: 500 bytes for a small protobuf span.
const EXPANSION: u64 = 4;
/// The assumed compression ratio of traces: that of zstd on OTLP JSON.
const COMPRESSION_RATIO: u64 = 20;
/// The first bytes of gzip, zstd and ZIP files.
const COMPRESSED: [[u8; 2]; 3] = [[0x1f, 0x8b], [0x28, 0xb5], *b"PK"];

/// The notes of a first pass, until it is known whether its result is used.
static NOTES: Mutex<Vec<InputNote>> = Mutex::new(Vec::new());

/// Whether inputs are files that may exceed the window. A pipe becomes one.
pub(crate) fn is_large(inputs: &[String], options: &Options) -> Result<bool> {
    if inputs.iter().any(|input| is_live(input)) {
        return Ok(false);
    }
    Ok(make_repeatable(inputs, options)?.saturating_mul(EXPANSION) >= options.window_bytes as u64)
}

/// Returns the options of a pass whose notes are held back. Those of an earlier pass are dropped.
fn with_held_notes(options: &Options) -> Options {
    NOTES.lock().unwrap_or_else(PoisonError::into_inner).clear();

    let mut options = options.clone();
    options.observer = Some(Observer {
        note: |note| NOTES.lock().unwrap_or_else(PoisonError::into_inner).push(note.clone()),
        ..OBSERVER
    });
    options
}

/// Passes the complete traces of large inputs to `consume`, without an analysis. Returns `None` if the
/// caller should read them whole.
pub(crate) fn read_once(
    inputs: &[String],
    options: &Options,
    max_distance: u64,
    consume: &mut (dyn FnMut(TraceSet) -> ControlFlow<()> + Send),
) -> Result<Option<PassEnd>> {
    match read_in_chunks(reopen(inputs)?, &with_held_notes(options), max_distance, consume) {
        // Read whole, a directory may have a damaged file.
        Err(_) if inputs.iter().any(|input| Path::new(input).is_dir()) => Ok(None),
        end => end.map(Some).map_err(input_error),
    }
}

/// Prints what the readers of the last pass have skipped or assumed.
pub(crate) fn report_notes() {
    NOTES.lock().unwrap_or_else(PoisonError::into_inner).iter().for_each(OBSERVER.note);
}

/// Analyzes large inputs in bounded memory. Returns `None` if the caller should read them whole: they
/// are small, come from a backend, or cannot be processed in parts.
pub(crate) fn analyze(
    inputs: &[String],
    options: &Options,
    wanted: Wanted,
) -> Result<Option<Analysis>> {
    if !is_large(inputs, options)? {
        return Ok(None);
    }

    let mut options = with_held_notes(options);
    options.wanted = Some(wanted);

    let analysis = match input::analyze(inputs, &options) {
        // Read whole, a directory may have a damaged file.
        Err(_) if inputs.iter().any(|input| Path::new(input).is_dir()) => return Ok(None),
        analysis => analysis?,
    };

    let Some(reason) = analysis.needs_whole_input() else { return Ok(Some(analysis)) };
    if analysis.is_streamed() {
        note!(
            "{}: loading all {} spans: {reason}",
            source_names(inputs),
            analysis.breakdown().input.spans
        );
    }
    Ok(None)
}

/// Prints what was skipped, assumed or repaired in the inputs of [`analyze`].
pub(crate) fn report(analysis: &Analysis, options: &InputOptions) {
    report_notes();
    options.repairs.set(analysis.repairs().clone());

    let refused = analysis.refused_options();
    for line in analysis.warnings().iter().filter(|line| !refused.contains(line)) {
        note!("warning: {line}");
    }
}

/// Analyzes large inputs, and loads the examples and the trace that `query` names, which it also returns.
pub(crate) fn with_trace(
    inputs: &[String],
    query: Option<&str>,
    options: &Options,
    input_options: &InputOptions,
) -> Result<Option<(Analysis, Option<TraceId>)>> {
    let wanted = Wanted { trace: query.map(TraceQuery::new), all_slow: false };
    let Some(mut analysis) = analyze(inputs, options, wanted)? else { return Ok(None) };

    let mut selected = None;
    if let Some(query) = query {
        let requests = analysis.requests().iter().map(|request| request.trace_id);
        selected = trace_id::among(requests, query)?;
        if selected.is_none() && !trace_id::occurs(&analysis, reopen(inputs)?, query)? {
            anyhow::bail!("{}: trace {query} not found", source_names(inputs));
        }
        // Background work, a stream or an audit ID.
        if selected.is_none() {
            return Ok(None);
        }
    }

    report(&analysis, input_options);
    let traces = analysis.examples().into_iter().chain(selected).collect();
    load(&mut analysis, inputs, traces)?;
    Ok(Some((analysis, selected)))
}

/// Loads some traces into an analysis whose inputs exceeded the window.
pub(crate) fn load<T: AsRef<str>>(
    analysis: &mut Analysis,
    inputs: &[T],
    traces: TraceIds,
) -> Result<()> {
    if !analysis.is_streamed() {
        return Ok(());
    }
    let inputs = input::open_all(inputs, &mut analysis.options().clone())?;
    analysis.load(inputs, traces).map_err(input_error)
}

/// Opens the inputs of [`analyze`] again.
pub(crate) fn reopen(inputs: &[String]) -> Result<Vec<Input>> {
    input::open_all(inputs, &mut Options::embedded())
}

/// Copies the inputs that can be read only once. Returns the estimated size of all, uncompressed, in bytes.
pub(crate) fn make_repeatable<T: AsRef<str>>(inputs: &[T], options: &Options) -> Result<u64> {
    let mut total = 0_u64;
    for input in inputs.iter().map(AsRef::as_ref) {
        let is_pipe = input == "-"
            || fs::metadata(input).is_ok_and(|found| !found.is_file() && !found.is_dir());
        let size = if is_pipe {
            let size = spool::copy(input, input::reader(input)?, &options.format)?;
            uncompressed_size(size, input::reader(input)?)
        } else {
            size_of_path(Path::new(input))
        };
        total = total.saturating_add(size);
    }
    Ok(total)
}

/// Estimates the uncompressed size of a file or directory. Reading it reports any error later.
fn size_of_path(path: &Path) -> u64 {
    let Ok(metadata) = fs::metadata(path) else { return 0 };
    if metadata.is_file() {
        return File::open(path).map_or(0, |file| uncompressed_size(metadata.len(), file));
    }

    // A link to a directory may form a cycle.
    let entries = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    entries
        .filter(|path| !(path.is_symlink() && path.is_dir()))
        .map(|path| size_of_path(&path))
        .fold(0, u64::saturating_add)
}

fn uncompressed_size(size: u64, mut content: impl Read) -> u64 {
    let mut magic = [0; 2];
    let is_compressed = content.read_exact(&mut magic).is_ok() && COMPRESSED.contains(&magic);
    if is_compressed { size.saturating_mul(COMPRESSION_RATIO) } else { size }
}
