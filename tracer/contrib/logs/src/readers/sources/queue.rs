//! The records of one source that wait for their parser, and the order in which they were written.

use std::cmp::Ordering;
use std::collections::VecDeque;

use raftlens_formats::internal::format::LogTime;

use crate::readers::envelope::EnvelopeRecord;
use crate::readers::own_time;

/// One line.
pub(super) struct QueueEntry {
    pub(super) text: Box<str>,
    /// The time in its envelope.
    pub(super) time: Option<LogTime>,
    /// The 1-based number of its line in the input.
    pub(super) line: u64,
    is_continuation: bool,
}

impl QueueEntry {
    /// Returns its own time or else that of its envelope, in nanoseconds since the Unix epoch.
    pub(super) fn time_ns(&self, year: u64) -> Option<u64> {
        own_time(&self.text, year).or(self.time).map(|time| time.ns)
    }

    /// Returns the memory that it takes, in bytes.
    fn bytes(&self) -> usize {
        self.text.len() + size_of::<QueueEntry>()
    }
}

/// Lines in the order in which they are parsed.
#[derive(Default)]
pub(super) struct Queue {
    entries: VecDeque<QueueEntry>,
    /// The memory that they take, in bytes.
    bytes: usize,
}

/// The lines of one message, and its time in nanoseconds since the Unix epoch.
struct QueueMessage {
    time_ns: Option<u64>,
    lines: std::ops::Range<usize>,
}

impl Queue {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn push(&mut self, record: &EnvelopeRecord<'_>) {
        let EnvelopeRecord { text, context, line, is_continuation } = *record;
        let entry = QueueEntry { text: text.into(), time: context.time, line, is_continuation };
        self.bytes += entry.bytes();
        self.entries.push_back(entry);
    }

    /// Removes lines from the front until they have at least `bytes`, or none is left.
    pub(super) fn take(&mut self, bytes: usize) -> Vec<QueueEntry> {
        let (kept_bytes, mut taken) = (self.bytes.saturating_sub(bytes), Vec::new());
        while self.bytes > kept_bytes
            && let Some(entry) = self.entries.pop_front()
        {
            self.bytes -= entry.bytes();
            taken.push(entry);
        }
        taken
    }

    /// Returns the text of all lines.
    pub(super) fn text(&self) -> Vec<u8> {
        let mut text = Vec::with_capacity(self.bytes);
        for entry in &self.entries {
            text.extend_from_slice(entry.text.as_bytes());
            text.push(b'\n');
        }
        text
    }

    /// Returns the first time that a line itself has, in nanoseconds since the Unix epoch.
    pub(super) fn first_own_time_ns(&self, year: u64) -> Option<u64> {
        self.entries.iter().find_map(|entry| own_time(&entry.text, year)).map(|time| time.ns)
    }

    /// Sorts the messages by time, and returns whether they were in another order.
    pub(super) fn sort(&mut self, year: u64) -> bool {
        if self.is_in_own_order(year) {
            return false;
        }

        // Some exports give all records the time of the export, or none.
        let first_time = self.entries.front().and_then(|entry| entry.time);
        let has_times = self.entries.iter().any(|entry| entry.time != first_time);
        let mut messages = self.messages(|entry| match has_times {
            true => entry.time.map(|time| time.ns),
            false => own_time(&entry.text, year).map(|time| time.ns),
        });

        let times: Vec<u64> = messages.iter().filter_map(|message| message.time_ns).collect();
        let (forward, backward) = count_steps(&times);
        if backward == 0 {
            return false;
        }

        // A stable sort keeps the order of equal times, so that must be reversed first.
        if backward > forward {
            messages.reverse();
        }
        let mut last_ns = None;
        for message in &mut messages {
            last_ns = message.time_ns.or(last_ns);
            message.time_ns = last_ns;
        }
        messages.sort_by_key(|message| message.time_ns);

        let mut entries: Vec<Option<QueueEntry>> = self.entries.drain(..).map(Some).collect();
        let lines = messages.into_iter().flat_map(|message| message.lines);
        self.entries.extend(lines.filter_map(|line| entries[line].take()));
        true
    }

    /// Returns whether the times in the lines go forward, whatever those of the envelopes do.
    fn is_in_own_order(&self, year: u64) -> bool {
        /// Threads log out of order by less than this, in nanoseconds.
        const JITTER_NS: u64 = 1_000_000_000;

        let times = self.entries.iter().filter_map(|entry| own_time(&entry.text, year));
        let times: Vec<u64> = times.map(|time| time.ns).collect();
        let (forward, backward) = count_steps(&times);
        forward > backward
            && times.windows(2).all(|pair| pair[0].saturating_sub(pair[1]) < JITTER_NS)
    }

    fn messages(&self, time_ns: impl Fn(&QueueEntry) -> Option<u64>) -> Vec<QueueMessage> {
        let mut messages: Vec<QueueMessage> = Vec::new();
        for (index, entry) in self.entries.iter().enumerate() {
            match messages.last_mut() {
                Some(message) if entry.is_continuation => message.lines.end = index + 1,
                _ => {
                    messages.push(QueueMessage { time_ns: time_ns(entry), lines: index..index + 1 })
                }
            }
        }
        messages
    }
}

/// Counts the steps forward and backward between successive times.
fn count_steps(times: &[u64]) -> (usize, usize) {
    let steps = |order| times.windows(2).filter(|pair| pair[0].cmp(&pair[1]) == order).count();
    (steps(Ordering::Less), steps(Ordering::Greater))
}
