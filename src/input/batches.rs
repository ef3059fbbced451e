//! Streams the inputs of `slow` in batches, so that memory does not grow with their size.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io::BufRead;

use anyhow::{Context as _, Result, bail};
use raftlens_tracer::Threads;
use raftlens_tracer::explain::Explainer;
use raftlens_tracer::format::{self, FormatError, Notice, ReadOptions, SpanStream, Warning};
use raftlens_tracer::logs::{Deduplicator, name_file};
use raftlens_tracer::model::TraceSet;

use super::{
    expand_directories, finish, is_empty, map_and_redact, prepare, print_mapping, read_error,
    reader, stream,
};
use crate::backend::{fetch_baseline, is_live, read_live};
use crate::input_names::{source_name, source_names};
use crate::input_options::InputOptions;
use crate::output::note;
use crate::repairs;

/// Streams several inputs in batches, always reading from the one that is furthest behind in time,
/// so that the spans of a trace arrive close together.
pub(crate) struct Inputs {
    open: Vec<Open>,
    /// The unfinished inputs that have a source, and those that wait for the open file limit.
    reading: ByTime,
    waiting: ByTime,
    options: InputOptions,
    most_item_bytes: usize,
    has_spans: bool,
    /// `None` for a single input, and after the last batch.
    deduplicator: Option<Deduplicator>,
    /// Warnings from exhausted inputs, each with the input's name.
    warnings: Vec<(String, Diagnostic)>,
}

/// Indices of inputs, each after its `reached_ns`; the earliest is on top.
type ByTime = BinaryHeap<Reverse<(u64, usize)>>;

struct Open {
    name: String,
    /// `None` while the file waits for the open file limit.
    source: Option<Source>,
    /// Latest span start seen, in nanoseconds since the Unix epoch.
    reached_ns: u64,
}

enum Source {
    Stream(Box<SpanStream<Box<dyn BufRead + Send>>>),
    /// Traces fetched from a backend.
    Fetched(Option<TraceSet>, Vec<Warning>),
}

impl Source {
    fn open(
        input: &str,
        options: &InputOptions,
        most_item_bytes: usize,
        threads: Option<Threads>,
    ) -> Result<Source> {
        if is_live(input) {
            let report = read_live(input)?;
            if let Some(error) = report.error {
                return Err(anyhow::Error::new(error).context(source_name(input)));
            }
            let mut report = report;
            if let Some(faster) = fetch_baseline(input, &report.traces) {
                report.traces.append(faster);
            }
            let of_spans = format::anomalies(&report.traces);
            let mut warnings = report.warnings;
            warnings.retain(|warning| !of_spans.contains(warning));
            return Ok(Source::Fetched(Some(report.traces), warnings));
        }
        let mut limits = ReadOptions::default();
        limits.most_item_bytes = limits.most_item_bytes.max(most_item_bytes);
        let stream = stream(reader(input)?, options, limits);
        let mut stream = stream.map_err(|error| read_error(input, error))?;
        if let Some(threads) = threads {
            stream = stream.with_threads(threads);
        }
        Ok(Source::Stream(Box::new(stream)))
    }

    fn next_batch(&mut self) -> Option<Result<TraceSet, FormatError>> {
        match self {
            Source::Stream(stream) => stream.next(),
            Source::Fetched(traces, _) => traces.take().map(Ok),
        }
    }

    /// Returns the source's warnings and notices.
    fn diagnostics(&self) -> Vec<Diagnostic> {
        let (warnings, notices) = match self {
            Source::Stream(stream) => (stream.warnings(), stream.notices()),
            Source::Fetched(_, warnings) => (warnings.clone(), Vec::new()),
        };
        let notices = notices.into_iter().map(|notice| match notice {
            Notice::InferredMapping(toml) => Diagnostic::Mapping(toml),
            notice => Diagnostic::Line(notice.to_string()),
        });
        warnings
            .iter()
            .map(|warning| Diagnostic::Line(warning.to_string()))
            .chain(notices)
            .collect()
    }
}

/// A message about an input. Inputs with an equal one are reported together.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Diagnostic {
    Line(String),
    Mapping(String),
}

/// Maximum number of files open at once.
const MAX_OPEN: usize = 128;
/// Maximum number of files for which read-ahead is used.
const MAX_READ_AHEAD: usize = 8;

impl Inputs {
    /// Opens each input and detects its format. An item that must fit in memory, such as a span,
    /// may have `most_item_bytes` bytes, or 64 MB if that is more.
    pub(crate) fn open(
        inputs: &[&str],
        most_item_bytes: usize,
        options: &InputOptions,
    ) -> Result<Inputs> {
        let mut files = expand_directories(inputs, options)?;
        // Collecting from all nodes yields an empty file for a node that is down.
        if files.len() > 1 && !files.iter().all(|file| is_empty(file)) {
            files.retain(|file| {
                let is_empty = is_empty(file);
                if is_empty {
                    note!("{file}: skipped an empty file");
                }
                !is_empty
            });
        }
        let has_many = files.len() > MAX_OPEN;
        let threads = (files.len() <= MAX_READ_AHEAD).then(|| options.threads.clone());
        let open = |input: &String| {
            let name = source_name(input);
            let mut source = Source::open(input, options, most_item_bytes, threads.clone())?;
            if !has_many {
                return Ok(Open { name, source: Some(source), reached_ns: 0 });
            }
            // With many files, read them in order of their first span.
            let first = source.next_batch().transpose().with_context(|| name.clone())?;
            let starts = first.iter().flat_map(|batch| &batch.spans).map(|span| span.start_ns);
            let reached_ns = starts.min().unwrap_or(0);
            Ok(Open { name: input.clone(), source: None, reached_ns })
        };
        let open: Vec<Open> = files.iter().map(open).collect::<Result<_>>()?;
        let all = open.iter().enumerate().map(|(index, input)| Reverse((input.reached_ns, index)));
        let (waiting, reading) = all.partition(|_| has_many);
        let deduplicator = (files.len() > 1).then(Deduplicator::default);
        Ok(Inputs {
            open,
            reading,
            waiting,
            options: options.clone(),
            most_item_bytes,
            has_spans: false,
            deduplicator,
            warnings: Vec::new(),
        })
    }

    /// Removes the input to read next from its queue, and returns its index.
    fn furthest_behind(&mut self) -> Option<usize> {
        let opens = self.reading.len() < MAX_OPEN && self.waiting.peek() > self.reading.peek();
        let Reverse((_, index)) = if opens { self.waiting.pop() } else { self.reading.pop() }?;
        Some(index)
    }

    /// Adds batches to `explainer` for as long as a single input can be parsed in parallel. This is
    /// faster than [`next_batch`](Self::next_batch), which must then read on.
    pub(crate) fn feed(&mut self, explainer: &mut Explainer) {
        let [Open { name, source: Some(Source::Stream(stream)), .. }] = &mut self.open[..] else {
            return;
        };
        let options = &self.options;
        let in_parallel = |batch: &mut TraceSet| {
            name_file(batch, name);
            map_and_redact(batch, options);
        };
        while stream.can_feed() {
            explainer.add_from(|add| {
                stream.feed(&in_parallel, &mut |mut batch| {
                    options.repairs.apply(&mut batch);
                    add(batch);
                });
            });
        }
    }

    /// Returns the next batch of spans. Fails on a truncated or corrupt input, or if no input has
    /// any spans.
    pub(crate) fn next_batch(&mut self) -> Result<Option<TraceSet>> {
        loop {
            let Some(index) = self.furthest_behind() else {
                let rest = self.deduplicator.take().map(finish);
                if let Some(rest) = rest.filter(|rest| !rest.spans.is_empty()) {
                    return Ok(Some(prepare(rest, &self.options)));
                }
                if self.has_spans {
                    return Ok(None);
                }
                self.warn(None);
                let names: Vec<_> = self.open.iter().map(|input| &*input.name).collect();
                bail!("{}: no spans found", source_names(&names));
            };
            let next = &mut self.open[index];
            let source = match &mut next.source {
                Some(source) => source,
                none => none.insert(Source::open(
                    &next.name,
                    &self.options,
                    self.most_item_bytes,
                    None,
                )?),
            };
            match source.next_batch() {
                Some(Ok(mut batch)) => {
                    name_file(&mut batch, &next.name);
                    let starts = batch.spans.iter().map(|span| span.start_ns);
                    next.reached_ns = starts.max().unwrap_or(0).max(next.reached_ns);
                    self.reading.push(Reverse((next.reached_ns, index)));
                    self.has_spans = true;
                    if let Some(deduplicator) = &mut self.deduplicator {
                        deduplicator.filter(index, &mut batch);
                    }
                    if batch.spans.is_empty() {
                        continue;
                    }
                    return Ok(Some(prepare(batch, &self.options)));
                }
                Some(Err(error)) => {
                    return Err(anyhow::Error::new(error).context(next.name.clone()));
                }
                None => {
                    self.warnings.extend(
                        source
                            .diagnostics()
                            .into_iter()
                            .map(|message| (next.name.clone(), message)),
                    );
                    next.source = None;
                }
            }
        }
    }

    /// Prints the inputs' warnings to stderr, and those for `spans` if given.
    pub(crate) fn warn(&self, spans: Option<&TraceSet>) {
        if let Some(spans) = spans {
            let names: Vec<&str> = self.open.iter().map(|input| &*input.name).collect();
            for warning in format::anomalies(spans) {
                note!("{}: {}", source_names(&names), repairs::describe(&warning, spans));
            }
        }
        let mut inputs = std::collections::BTreeMap::new();
        for (name, message) in &self.warnings {
            inputs.entry(message).or_insert_with(Vec::new).push(name);
        }
        for (message, names) in inputs {
            match message {
                Diagnostic::Line(line) => note!("{}: {line}", source_names(&names)),
                Diagnostic::Mapping(toml) => print_mapping(&source_names(&names), toml),
            }
        }
    }
}
