//! Decides what each file of a running store gets, so that together they have every request once.
//!
//! A whole dump every second would take megabytes a second from the disk of the host's log. So most rounds write
//! only what is new, and a dump replaces their files when those reach a limit.

use std::collections::HashSet;
use std::io;
use std::path::Path;

use raftlens_record::internal::DumpTime;

use super::facts::Fact;
use super::files::{Files, MAX_SEGMENTS};
use super::history::{Record, RequestId};
use super::process::Recording;
use super::spans::{self, Context, RoundTrips};

/// Maximum number of records that one round writes whole, which take about 1 MB. Of more, it writes a sample.
const MAX_ROUND_RECORDS: usize = 4_096;
/// The number of records since a dump from which the next is due: as many as the history has at most.
const MAX_NEW_RECORDS: usize = 53_248;

/// The files of a store, and what they have.
pub(super) struct Rolling {
    files: Files,
    /// `None` before the first dump, and after an error.
    written: Option<Written>,
}

/// The records that a dump and the files beside it have.
struct Written {
    /// The position of the first record that they lack.
    next: u64,
    /// The number of records since the dump.
    new_records: usize,
    /// The time of the dump. Later files take its offset between the clocks, in case the wall clock is set.
    dumped_at: DumpTime,
    is_sample: bool,
    round_trips: RoundTrips,
    /// The requests that the dump has as unfinished. They stay so until the next one.
    unfinished: HashSet<RequestId>,
    /// Whether the last round had anything that had not ended.
    had_open: bool,
}

impl Rolling {
    /// Starts the files of a run.
    pub(super) fn start(directory: &Path, store: i64) -> io::Result<Rolling> {
        Ok(Rolling { files: Files::start(directory, store)?, written: None })
    }

    /// Writes a dump.
    pub(super) fn write_all(
        &mut self,
        Recording { recorder, process }: &Recording,
    ) -> io::Result<()> {
        let (mut dump, now) = recorder.empty_dump();
        let snapshot = process.snapshot(0, now.monotonic_ns);
        let (is_sample, mut round_trips) = (snapshot.is_sample, RoundTrips::default());
        let context = Context { now, salt: process.salt, is_sample };
        spans::add(&mut dump, &snapshot.records, context, &mut round_trips);
        spans::add_totals(&mut dump, &snapshot);

        self.written = None;
        self.files.replace_dump(&dump)?;

        let open = snapshot.records.iter().filter(|record| record.is_open());
        self.written = Some(Written {
            next: snapshot.end,
            new_records: 0,
            dumped_at: now,
            is_sample,
            round_trips,
            unfinished: open.filter_map(Record::request_id).collect(),
            had_open: false,
        });
        Ok(())
    }

    /// Writes what has changed since the last call.
    pub(super) fn write_new(&mut self, recording: &Recording) -> io::Result<()> {
        let has_room = |written: &Written| {
            self.files.segments() < MAX_SEGMENTS && written.new_records < MAX_NEW_RECORDS
        };
        let Some(mut written) = self.written.take().filter(has_room) else {
            return self.write_all(recording);
        };

        let (mut ended, now) = recording.recorder.empty_dump();
        let mut snapshot = recording.process.snapshot(written.next, now.monotonic_ns);
        if !written.is_changed_by(&snapshot.records) {
            self.written = Some(written);
            return Ok(());
        }

        // A short run keeps a single file, for the same cost.
        if snapshot.end <= MAX_ROUND_RECORDS as u64 {
            return self.write_all(recording);
        }
        if snapshot.records.len() > MAX_ROUND_RECORDS {
            snapshot.thin();
        }
        snapshot.records.retain(|record| {
            record.request_id().is_none_or(|id| !written.unfinished.contains(&id))
        });
        written.is_sample |= snapshot.is_sample;

        let (now, salt) = (written.on_clock_of_dump(now), recording.process.salt);
        let context = Context { now, salt, is_sample: written.is_sample };
        let (ended_records, open_records) =
            snapshot.records.split_at(snapshot.records.partition_point(|record| !record.is_open()));

        // The next round replaces the open file, so its requests claim no round trip for good.
        let mut open = ended.clone();
        spans::add(&mut ended, ended_records, context, &mut written.round_trips);
        spans::add(&mut open, open_records, context, &mut written.round_trips.clone());
        spans::add_totals(&mut open, &snapshot);

        // The old open file goes first, because a request must never be in two files.
        self.files.replace_open(&open)?;
        if !ended.spans.is_empty() {
            self.files.add_segment(&ended)?;
        }

        written.next = snapshot.end;
        written.new_records += ended_records.len();
        written.had_open = open_records.iter().any(goes_on);
        self.written = Some(written);
        Ok(())
    }
}

impl Written {
    /// Whether the records of a round are worth its files. An idle store writes none.
    fn is_changed_by(&self, records: &[Record]) -> bool {
        self.had_open || records.iter().any(|record| !record.is_open() || goes_on(record))
    }

    fn on_clock_of_dump(&self, now: DumpTime) -> DumpTime {
        let elapsed_ns = now.monotonic_ns.saturating_sub(self.dumped_at.monotonic_ns);
        DumpTime { unix_ns: self.dumped_at.unix_ns.saturating_add(elapsed_ns), ..now }
    }
}

/// Whether an open record is more than the empty stall that every snapshot has.
fn goes_on(record: &Record) -> bool {
    !matches!(&record.fact, Fact::Stall(stall) if stall.gap.is_empty())
}
