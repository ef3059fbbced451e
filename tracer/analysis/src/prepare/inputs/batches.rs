//! Streams several inputs in batches, so that memory does not grow with their size.
//!
//! This is a k-way merge by time: the next batch comes from the input that is furthest behind, so that
//! the spans of a trace arrive close together although each process wrote its own file.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashSet};
use std::path::{Path, PathBuf};

use raftlens_formats::internal::format;
use raftlens_formats::internal::format::{FileList, FileSet, LogSource, Notice, describe_overlaps};
use raftlens_formats::{Format, SpanStream, Warning};
use raftlens_model::TraceSet;
use raftlens_model::internal::repair::{Repairs, repair};
use raftlens_model::redact::Redactors;

use super::{Input, InputError, InputNote, Reader, Reading, describe_warning, list_names};
use crate::prepare::inputs::directory::{Directory, files_below};
use crate::prepare::request_spans::split_requests;
use crate::prepare::stored::is_export;

/// Maximum number of files open at once: half of the default limit of macOS.
const MAX_OPEN: usize = 128;
/// Maximum number of files for which read-ahead is used.
const MAX_READ_AHEAD: usize = 8;

/// Maximum size in bytes of a file that is read whole when it is opened; a dump of etcd has half of it.
const MAX_SMALL_BYTES: u64 = 256 << 10;
/// Maximum number of spans that such files hold until their turn: about one batch of a large file.
const MAX_HELD_SPANS: usize = 50_000;

/// Indices of inputs, each after its `reached_ns`; the earliest is on top.
type ByTime = BinaryHeap<Reverse<(u64, usize)>>;

/// The inputs of an analysis while they are read.
pub struct Inputs {
    all: Vec<Position>,
    /// The unfinished inputs that are open, and those that wait for the open file limit.
    open: ByTime,
    closed: ByTime,
    reading: Reading,
    redactors: Redactors,
    has_spans: bool,
    files: Option<Box<dyn FileSet>>,
    /// The error of the first input that turned out to be unrelated only at its end.
    unrelated: Option<InputError>,
    /// The files that were found in a directory, and not named themselves.
    found: HashSet<String>,
    /// The sources of the logs that have ended.
    pub(crate) sources: Vec<LogSource>,
    /// False for a single input, and after the last batch.
    may_overlap: bool,
    /// The messages of the readers, each with the inputs that it is about.
    messages: BTreeMap<InputNote, Vec<String>>,
    /// The notes that no observer has taken.
    pub(crate) notes: Vec<InputNote>,
    /// The warnings of the readers, which are also among the notes.
    pub(crate) warnings: Vec<Warning>,
    pub(crate) repairs: Repairs,
    /// Whether spans are not repaired, because an export writes them as they were recorded.
    pub(crate) is_verbatim: bool,
    /// The format of the first file.
    pub(crate) format: Option<Format>,
}

/// How far one input has been read.
struct Position {
    name: String,
    source: Source,
    /// The latest span start so far, in nanoseconds since the Unix epoch.
    reached_ns: u64,
    /// The first batch of an export or of a small file, while other inputs are read.
    deferred: Option<TraceSet>,
}

enum Source {
    /// A file that waits for the open file limit.
    Closed(PathBuf),
    Stream(Box<SpanStream<Reader>>),
    /// A small file that has been read to its end.
    Ended(Box<Summary>),
    /// The spans that remain, if any.
    Memory(Option<TraceSet>),
}

/// What the reader of an input has found besides spans.
struct Summary {
    format: Format,
    sources: Vec<LogSource>,
    warnings: Vec<Warning>,
    notices: Vec<Notice>,
}

impl Summary {
    fn new(stream: &SpanStream<Reader>) -> Summary {
        Summary {
            format: stream.format(),
            sources: stream.sources().to_vec(),
            warnings: stream.warnings(),
            notices: stream.notices(),
        }
    }
}

impl Position {
    /// Opens one of `total` inputs, and detects its format. `room` is the number of spans that small
    /// files may still hold.
    fn open(
        input: Input,
        total: usize,
        room: &mut usize,
        reading: &Reading,
    ) -> Result<Position, InputError> {
        let name = input.name();
        let reader = match input {
            Input::Traces(_, traces) => {
                return Ok(Position {
                    name,
                    source: Source::Memory(Some(traces)),
                    reached_ns: 0,
                    deferred: None,
                });
            }
            Input::Path(path) if total > MAX_OPEN => {
                return Position::peek(name, path, room, reading);
            }
            Input::Path(path) => reading.open(&path)?,
            Input::Reader(_, reader) => reader,
        };

        let mut stream = reading.stream(&name, reader)?;
        if total <= MAX_READ_AHEAD {
            stream = stream.with_threads(reading.threads.clone());
        }
        Ok(Position {
            name,
            source: Source::Stream(Box::new(stream)),
            reached_ns: 0,
            deferred: None,
        })
    }

    /// Finds the time of the first span of a file, and leaves the file closed until then. A small file
    /// keeps its spans, so that it is read only once.
    fn peek(
        name: String,
        path: PathBuf,
        room: &mut usize,
        reading: &Reading,
    ) -> Result<Position, InputError> {
        let mut position =
            Position { name, source: Source::Closed(path.clone()), reached_ns: 0, deferred: None };
        let first = match position.next_batch(reading) {
            // Reading it again accounts for its sources.
            Err(error) if error.is_unrelated() && matches!(position.source, Source::Stream(_)) => {
                None
            }
            first => first?,
        };
        let first = first.unwrap_or_default();
        position.reached_ns = first.spans.iter().map(|span| span.start_ns).min().unwrap_or(0);

        let is_small = (1..=*room).contains(&first.spans.len())
            && path.metadata().is_ok_and(|file| file.is_file() && file.len() <= MAX_SMALL_BYTES);
        if is_small
            && let Source::Stream(stream) = &mut position.source
            && stream.next().is_none()
        {
            *room -= first.spans.len();
            position.source = Source::Ended(Box::new(Summary::new(stream)));
            return Ok(Position { deferred: Some(first), ..position });
        }

        position.source = Source::Closed(path);
        Ok(position)
    }

    fn next_batch(&mut self, reading: &Reading) -> Result<Option<TraceSet>, InputError> {
        if let Some(batch) = self.deferred.take() {
            return Ok(Some(batch));
        }
        match &mut self.source {
            Source::Memory(traces) => Ok(traces.take()),
            Source::Ended(_) => Ok(None),
            Source::Stream(stream) => stream
                .next()
                .transpose()
                .map_err(|error| InputError::Format { input: self.name.clone(), error }),
            Source::Closed(path) => {
                self.source =
                    Source::Stream(Box::new(reading.stream(&self.name, reading.open(path)?)?));
                self.next_batch(reading)
            }
        }
    }
}

impl Inputs {
    /// Opens the inputs. One that is empty or unrelated gets a note, unless all of them are: whoever
    /// collects the logs of all nodes gets such a file from a node that is idle or down.
    pub(crate) fn open(given: Vec<Input>, reading: Reading) -> Result<Inputs, InputError> {
        let paths = given.iter().filter_map(|input| match input {
            Input::Path(path) => Some(path.as_path()),
            Input::Reader(name, _) => Some(Path::new(name)),
            Input::Traces(..) => None,
        });
        let mut inputs = Inputs {
            all: Vec::new(),
            open: ByTime::new(),
            closed: ByTime::new(),
            redactors: Redactors::new(reading.redaction),
            reading,
            has_spans: false,
            files: FileList::OnDisk(files_below(paths)).into_set(),
            unrelated: None,
            found: HashSet::new(),
            sources: Vec::new(),
            may_overlap: false,
            messages: BTreeMap::new(),
            notes: Vec::new(),
            warnings: Vec::new(),
            repairs: Repairs::default(),
            is_verbatim: false,
            format: None,
        };

        let mut errors = Vec::new();
        let files = inputs.expand_directories(given, &mut errors);
        let (total, mut room) = (files.len(), MAX_HELD_SPANS);
        for input in files {
            match Position::open(input, total, &mut room, &inputs.reading) {
                Ok(position) => inputs.enqueue(position),
                Err(error) => errors.push(error),
            }
        }

        for error in errors {
            if inputs.all.is_empty() || !error.is_unrelated() && !inputs.is_of_found_file(&error) {
                return Err(error);
            }
            if error.is_unrelated() {
                inputs.note(InputNote::Line(error.skipped()));
            } else {
                inputs.skip_damaged(&error);
            }
        }
        inputs.may_overlap = inputs.all.len() > 1;
        Ok(inputs)
    }

    fn expand_directories(
        &mut self,
        given: Vec<Input>,
        errors: &mut Vec<InputError>,
    ) -> Vec<Input> {
        let mut files = Vec::new();
        for input in given {
            match input {
                Input::Path(path) if path.is_dir() => {
                    match Directory::search(&path, &self.reading.format) {
                        Ok(directory) => {
                            let names = directory.files.iter().map(|it| it.display().to_string());
                            self.found.extend(names);
                            files.extend(directory.files.into_iter().map(Input::Path));
                            if let Some(line) = directory.note {
                                self.note(InputNote::Line(line));
                            }
                        }
                        Err(error) => errors.push(error),
                    }
                }
                input => files.push(input),
            }
        }
        files
    }

    /// Whether an error is about one file of a directory. The user wants the others all the same: a power
    /// failure may have cut the newest file of a recording.
    fn is_of_found_file(&self, error: &InputError) -> bool {
        matches!(error, InputError::Format { input, .. } | InputError::Open { input, .. }
            if self.found.contains(input))
    }

    fn skip_damaged(&mut self, error: &InputError) {
        let warning = Warning::DamagedFile(error.to_string());
        self.note(InputNote::Line(warning.to_string()));
        self.warnings.push(warning);
    }

    fn enqueue(&mut self, position: Position) {
        let queue = if matches!(position.source, Source::Closed(_) | Source::Ended(_)) {
            &mut self.closed
        } else {
            &mut self.open
        };
        queue.push(Reverse((position.reached_ns, self.all.len())));
        self.all.push(position);
    }

    fn note(&mut self, note: InputNote) {
        match self.reading.observer {
            Some(observer) => (observer.note)(&note),
            None => self.notes.push(note),
        }
    }

    /// Removes the input to read next from its queue, and returns its index.
    fn furthest_behind(&mut self) -> Option<usize> {
        let opens = self.open.len() < MAX_OPEN && self.closed.peek() > self.open.peek();
        let Reverse((_, index)) = if opens { self.closed.pop() } else { self.open.pop() }?;
        Some(index)
    }

    /// Whether [`feed`](Self::feed) would read anything.
    pub(crate) fn can_feed(&mut self) -> bool {
        match &mut self.all[..] {
            [Position { source: Source::Stream(stream), .. }] => {
                self.has_spans && stream.can_feed()
            }
            _ => false,
        }
    }

    /// Passes batches to `add` while a single input can be parsed in parallel. This is faster than
    /// [`next_batch`](Self::next_batch), which must then read on.
    pub(crate) fn feed(&mut self, add: &mut (dyn FnMut(TraceSet) + Send)) {
        let Inputs { all, reading, redactors, repairs, is_verbatim, files, .. } = self;
        let [Position { name, source: Source::Stream(stream), .. }] = &mut all[..] else { return };

        let in_parallel = |batch: &mut TraceSet| {
            files.iter().for_each(|files| files.name_file(batch, name));
            reading.map_spans(batch);
            redactors.apply(batch);
        };
        stream.feed(&in_parallel, &mut |mut batch| {
            if !*is_verbatim {
                repair(&mut batch, repairs);
            }
            add(batch);
        });
    }

    /// Returns the next batch of spans, redacted and repaired.
    ///
    /// # Errors
    /// Fails on a truncated or corrupt input, or if no input has any spans.
    pub fn next_batch(&mut self) -> Result<Option<TraceSet>, InputError> {
        let Some(mut batch) = self.next_recorded()? else { return Ok(None) };
        if self.reading.request_spans.is_empty() {
            return Ok(Some(batch));
        }

        // A span may come long before the request that it is part of, so those need the whole input.
        while let Some(next) = self.next_recorded()? {
            batch.append(next);
        }
        if let Some(line) = split_requests(&mut batch, &self.reading.request_spans) {
            self.note(InputNote::Line(line));
        }
        Ok(Some(batch))
    }

    /// Returns the next batch with the traces that were recorded.
    fn next_recorded(&mut self) -> Result<Option<TraceSet>, InputError> {
        let Some(mut batch) = self.next_unique()?.or_else(|| self.held_back()) else {
            if self.has_spans {
                return Ok(None);
            }
            self.finish(None);
            return Err(self
                .unrelated
                .take()
                .unwrap_or(InputError::NoSpans { inputs: self.names() }));
        };

        self.reading.map_spans(&mut batch);
        self.reading.redaction.apply(&mut batch);
        if !self.is_verbatim {
            repair(&mut batch, &mut self.repairs);
        }
        Ok(Some(batch))
    }

    /// Returns the next batch that has more than the log records of earlier ones.
    fn next_unique(&mut self) -> Result<Option<TraceSet>, InputError> {
        while let Some(index) = self.furthest_behind() {
            let next = match self.all[index].next_batch(&self.reading) {
                // Only its end shows that a bundle has nothing of use.
                Err(error) if error.is_unrelated() => {
                    self.unrelated.get_or_insert(error);
                    None
                }
                Err(error) if self.all.len() > 1 && self.is_of_found_file(&error) => {
                    self.skip_damaged(&error);
                    None
                }
                next => next?,
            };
            let Some(mut batch) = next else {
                self.close(index);
                continue;
            };

            let input = &mut self.all[index];

            // One batch of an export spans far more time than the window holds of its source. Read
            // last, its traces are known to be copies.
            if self.may_overlap && input.reached_ns < u64::MAX && is_export(&batch) {
                (input.reached_ns, input.deferred) = (u64::MAX, Some(batch));
                self.open.push(Reverse((u64::MAX, index)));
                continue;
            }

            input.reached_ns =
                batch.spans.iter().map(|span| span.start_ns).fold(input.reached_ns, u64::max);
            self.open.push(Reverse((input.reached_ns, index)));
            self.has_spans = true;

            if let Some(files) = &mut self.files {
                files.name_file(&mut batch, &input.name);
                if self.may_overlap {
                    files.remove_overlap(index, &mut batch);
                }
            }
            if !batch.spans.is_empty() {
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }

    /// Returns the requests near the ends of logs, of which another file might have had more.
    fn held_back(&mut self) -> Option<TraceSet> {
        let may_overlap = std::mem::take(&mut self.may_overlap);
        let (rest, overlaps) = self.files.as_mut().filter(|_| may_overlap)?.finish();
        for line in describe_overlaps(&overlaps) {
            self.note(InputNote::Line(line));
        }
        (!rest.spans.is_empty()).then_some(rest)
    }

    /// Closes an input that has ended, and keeps the messages of its reader.
    fn close(&mut self, index: usize) {
        let input = &mut self.all[index];
        let summary = match std::mem::replace(&mut input.source, Source::Memory(None)) {
            Source::Stream(stream) => Summary::new(&stream),
            Source::Ended(summary) => *summary,
            Source::Closed(_) | Source::Memory(_) => return,
        };

        if index == 0 {
            self.format = Some(summary.format);
        }

        self.sources.extend(summary.sources.into_iter().map(|source| {
            let member = Some(&*source.file).filter(|member| !member.is_empty());
            let file =
                member.map_or(input.name.clone(), |member| format!("{}/{member}", input.name));
            LogSource { file, ..source }
        }));

        self.warnings.extend(summary.warnings.iter().map(|warning| warning.in_file(&input.name)));
        let warnings =
            summary.warnings.into_iter().map(|warning| InputNote::Line(warning.to_string()));
        let notices = summary.notices.into_iter().map(|notice| match notice {
            Notice::InferredMapping(toml) => InputNote::Mapping(String::new(), toml),
            notice => InputNote::Line(notice.to_string()),
        });
        for message in warnings.chain(notices) {
            self.messages.entry(message).or_default().push(input.name.clone());
        }
    }

    /// Turns the messages of the readers into notes, after those on `spans` if all were retained.
    pub(crate) fn finish(&mut self, spans: Option<&TraceSet>) {
        if let Some(spans) = spans {
            for warning in format::anomalies(spans) {
                self.note(InputNote::Line(format!(
                    "{}: {}",
                    self.names(),
                    describe_warning(&warning, spans)
                )));
            }
        }

        for (message, names) in std::mem::take(&mut self.messages) {
            self.note(match message {
                InputNote::Line(line) => InputNote::Line(format!("{}: {line}", list_names(&names))),
                InputNote::Mapping(_, toml) => InputNote::Mapping(list_names(&names), toml),
            });
        }
    }

    fn names(&self) -> String {
        list_names(&self.all.iter().map(|input| &input.name).collect::<Vec<_>>())
    }
}
