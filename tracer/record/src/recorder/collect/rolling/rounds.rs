//! One round of a rolling writer: takes the new traces from the collector, and writes them with their losses.
//!
//! One span of a file counts the traces that were lost since the file before, in
//! `raftlens.dropped_traces`. A deleted file passes its traces and its counts on to the next one. So
//! the sum of that attribute over the directory is the number of traces that are not in it.

use std::{fs, io};

use raftlens_formats::internal::export::{RotatingFiles, encode_otlp_protobuf, ignore_missing};
use raftlens_model::{Resource, SpanId, TraceSet};

use super::RollingOptions;
use super::directory::{OPEN_FILE, RunDirectory};
use crate::recorder::FlightRecorder;
use crate::recorder::collect::collector::overdue_traces;
use crate::recorder::collect::unwritten::{Queue, Unwritten};
use crate::recorder::counts::note_dropped_traces;
use crate::recorder::rules::kept::{KeptTrace, remove_reasons, trace_set};
use crate::warn::warn;

/// The shares of the size limit, in sixteenths: of the three series, and of the open traces.
const NORMAL_SHARE: u64 = 7;
const SLOW_SHARE: u64 = 6;
const STATES_SHARE: u64 = 2;
const OPEN_SHARE: u64 = 1;
const SHARES: u64 = NORMAL_SHARE + SLOW_SHARE + STATES_SHARE + OPEN_SHARE;
/// The decoded traces of one file have at most 1/N of the limit of its series, so a rotation drops little.
const FILE_DIVISOR: u64 = 16;
/// An upper bound on what the count of dropped traces adds to a file, in bytes.
const COUNT_BYTES: u64 = 64;

/// The limit on the files of a series: a quarter of an hour at one a second. More would slow down a reader.
const MAX_FILES: usize = 1_000;

/// The files of one kind of trace, and the limit on their total size.
struct Series {
    files: RotatingFiles,
    max_bytes: u64,
}

/// The state of a writer between its rounds.
pub(super) struct Rounds {
    recorder: FlightRecorder,
    output: Output,
    states: Series,
    slow: Series,
    normal: Series,
    /// The traces that wait for a request, or for the end of a write error.
    unwritten: Unwritten,
    /// The recorder's count of the traces that never reached its collector, as of the last round.
    uncollected: u64,
    /// The root and the number of spans of each trace in the [`OPEN_FILE`].
    open: Vec<(SpanId, usize)>,
    has_warned: bool,
}

impl Rounds {
    pub(super) fn new(recorder: FlightRecorder, options: &RollingOptions) -> Rounds {
        let share_bytes = options.max_bytes / SHARES;
        let output = Output {
            directory: RunDirectory::new(options.directory.clone()),
            options: options.clone(),
            max_open_bytes: OPEN_SHARE * share_bytes,
            resource: recorder.0.collector().resource.clone(),
            is_sample: true,
        };

        let [states, slow, normal] = output.directory.series();
        Rounds {
            uncollected: recorder.0.recording.counters.uncollected(),
            recorder,
            output,
            states: Series { files: states, max_bytes: STATES_SHARE * share_bytes },
            slow: Series { files: slow, max_bytes: SLOW_SHARE * share_bytes },
            normal: Series { files: normal, max_bytes: NORMAL_SHARE * share_bytes },
            unwritten: Unwritten::default(),
            open: Vec::new(),
            has_warned: false,
        }
    }

    /// Moves the directory of an earlier run aside, so that it is not taken for that of an idle one.
    pub(super) fn move_earlier_run(&mut self) {
        if self.output.directory.path().exists() {
            let result = self.output.directory.claim();
            self.report(result);
        }
    }

    /// Writes the traces that have ended since the last round, and those that have been open for as long.
    pub(super) fn write_new(&mut self) {
        // It collects by itself, so a stalled collector thread delays nothing. Under one lock, no trace is both
        // finished and open.
        let shared = &self.recorder.0;
        let mut collector = shared.collector();
        collector.poll(&shared.recording, false);
        let Some(new) = collector.unwritten.as_mut().map(std::mem::take) else { return };
        let open = overdue_traces(&shared.recording, super::WRITE_INTERVAL);
        drop(collector);

        self.write(new, &open);
    }

    /// Writes the last traces of the run, and all that are still open.
    pub(super) fn write_last(&mut self, last: Last) {
        self.write(last.finished, &last.open);
    }

    fn write(&mut self, new: Unwritten, open: &[KeptTrace]) {
        let counters = &self.recorder.0.recording.counters;

        // The count falls if a refused trace is kept after all. An earlier file has counted that one.
        let uncollected = counters.uncollected().max(self.uncollected);
        self.unwritten.append(new);
        self.unwritten.dropped += uncollected - self.uncollected;
        self.uncollected = uncollected;
        self.output.is_sample = counters.is_sample();

        // A span that only grows older, such as that of a server's main loop, is no activity.
        let sizes = Vec::from_iter(open.iter().filter_map(root_and_size));
        if self.unwritten.is_idle() && sizes == self.open {
            return;
        }

        let result = self.write_files(open);
        if result.is_ok() {
            self.open = sizes;
        }
        self.report(result);
    }

    fn write_files(&mut self, open: &[KeptTrace]) -> io::Result<()> {
        let Rounds { output, unwritten, .. } = self;
        output.directory.create()?;

        // The old snapshots may be all that shows a hang, so they stay unless there is room for what
        // replaces them. Of a backlog, only the start must fit.
        let snapshots = output.encode_open(open)?;
        let queued = [&unwritten.states, &unwritten.slow, &unwritten.normal].map(queued_bytes);
        let finished_bytes = queued.iter().sum::<u64>().min(output.max_open_bytes);
        output.check_free_space(snapshots.len() as u64 + finished_bytes)?;

        // The snapshots go first: a trace must never be in two files.
        let open_file = output.directory.path().join(OPEN_FILE);
        if snapshots.is_empty() {
            ignore_missing(fs::remove_file(open_file))?;
        } else {
            fs::rename(output.directory.write_partial(&snapshots)?, open_file)?;
        }

        output.drain(&mut unwritten.states, &mut self.states, &mut unwritten.dropped)?;
        output.drain(&mut unwritten.slow, &mut self.slow, &mut unwritten.dropped)?;
        output.drain(&mut unwritten.normal, &mut self.normal, &mut unwritten.dropped)
    }

    fn report(&mut self, result: io::Result<()>) {
        let Err(error) = result else { return };
        if std::mem::replace(&mut self.has_warned, true) {
            return;
        }

        warn(&format!(
            "the recording cannot be written to {}: {error}. The program continues, and the write is \
             retried silently; check that the directory is writable, has free space and serves one run at a time",
            self.output.directory.path().display()
        ));
    }
}

/// The traces of a run that has ended.
#[derive(Default)]
pub(super) struct Last {
    pub(super) finished: Unwritten,
    pub(super) open: Vec<KeptTrace>,
}

/// Returns the size of the traces of a queue while they are decoded.
fn queued_bytes(queue: &Queue) -> u64 {
    queue.iter().map(|trace| trace.bytes() as u64).sum()
}

fn root_and_size(trace: &KeptTrace) -> Option<(SpanId, usize)> {
    Some((trace.spans.first()?.span_id, trace.spans.len()))
}

/// Encodes traces, and writes them within the limits.
struct Output {
    directory: RunDirectory,
    options: RollingOptions,
    max_open_bytes: u64,
    resource: Resource,
    is_sample: bool,
}

impl Output {
    /// Moves the traces of `queue` to `series`. `dropped` counts the lost traces that no file counts yet.
    fn drain(&self, queue: &mut Queue, series: &mut Series, dropped: &mut u64) -> io::Result<()> {
        while !queue.is_empty() {
            let traces = next_file(queue, series.max_bytes / FILE_DIVISOR);
            let count = traces.len();
            let mut message = self.encode(&traces, 0)?;

            let bytes = message.len() as u64 + COUNT_BYTES;
            if bytes > series.max_bytes {
                *dropped += count as u64;
                queue.remove_oldest(count);
                continue;
            }

            self.check_free_space(bytes)?;
            series.files.trim(MAX_FILES - 1, series.max_bytes - bytes, dropped)?;
            if *dropped > 0 {
                message = self.encode(&traces, *dropped)?;
            }

            series.files.add(&self.directory.write_partial(&message)?, count as u64 + *dropped)?;
            *dropped = 0;
            queue.remove_oldest(count);
        }
        Ok(())
    }

    /// Encodes as many open traces as fit one file. The first of them counts the others.
    fn encode_open(&self, open: &[KeptTrace]) -> io::Result<Vec<u8>> {
        let (mut fitting, mut bytes) = (Vec::new(), COUNT_BYTES);
        for trace in open {
            let trace_bytes = self.encode(&[trace], 0)?.len() as u64;
            if bytes + trace_bytes <= self.max_open_bytes {
                bytes += trace_bytes;
                fitting.push(trace);
            }
        }
        self.encode(&fitting, (open.len() - fitting.len()) as u64)
    }

    fn encode(&self, traces: &[&KeptTrace], dropped: u64) -> io::Result<Vec<u8>> {
        let mut set: TraceSet = trace_set(traces.iter().copied(), &self.resource);
        if !self.is_sample {
            remove_reasons(&mut set.spans);
        }
        note_dropped_traces(&mut set.spans, dropped);

        let mut message = Vec::new();
        encode_otlp_protobuf(&set, &mut message)?;
        Ok(message)
    }

    /// Fails if a write of `bytes` would take space that the program needs.
    fn check_free_space(&self, bytes: u64) -> io::Result<()> {
        let RollingOptions { reserve_bytes, free_bytes, .. } = self.options;
        let Some(free) = free_bytes(self.directory.path()) else { return Ok(()) };

        if free < reserve_bytes.saturating_add(bytes) {
            let text = format!("its disk has {free} bytes free, and it leaves {reserve_bytes}");
            return Err(io::Error::new(io::ErrorKind::StorageFull, text));
        }
        Ok(())
    }
}

/// Returns the oldest traces of a queue that have `max_bytes` while decoded, and at least one.
fn next_file(queue: &Queue, max_bytes: u64) -> Vec<&KeptTrace> {
    let (mut traces, mut bytes) = (Vec::new(), 0);
    for trace in queue.iter() {
        bytes += trace.bytes() as u64;
        if bytes > max_bytes && !traces.is_empty() {
            break;
        }
        traces.push(trace);
    }
    traces
}
