//! Buffers the events of one document, and converts them to slices and spans once the document, or
//! an independent part of it, is complete.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::internal::fault::{Fault, FaultKind, Parsed};
use raftlens_model::{ArcStr, Attribute, Value, find};

use super::event::Event;
use super::event_queue::EventQueue;
use super::ids::Ids;
use super::slices::SliceSet;
use super::spans::Spans;
use super::tracks::ByTrack;
use super::value::{label, value};
use super::{ANCHOR, RESOURCE, ignored};
use crate::format::builder::Builder;
use crate::format::builder::report::Warning;
use crate::format::input::free_memory::low_memory_mb;
use crate::format::parse::interner::Values;
use crate::format::parse::json::Cursor;
use crate::format::shrink::shrink_drained;

/// Number of our own events after which complete tracks are emitted.
pub(super) const PART_EVENTS: usize = 1024;
/// A track counts as complete if it has no event in the last 1/N of the events.
const LAST_PART: usize = 4;
/// Number of events between checks for available memory.
pub(super) const EVENTS_PER_MEMORY_CHECK: usize = 1 << 16;
/// Number of third-party events above which they are stored in the compact encoding.
const MAX_UNENCODED_EVENTS: usize = 1 << 16;

/// Process metadata.
#[derive(Default)]
pub(super) struct Process {
    pub(super) name: Option<ArcStr>,
    pub(super) labels: Option<ArcStr>,
    pub(super) resource: Option<Vec<Attribute>>,
}

/// The events of one document.
#[derive(Default)]
pub(super) struct Document {
    pub(super) events: usize,
    /// Whether the document ended properly.
    pub(super) is_terminated: bool,
    /// Whether the time origin preceded the events, as in our own files.
    pub(super) is_own: bool,
    /// The time origin, in nanoseconds since the Unix epoch.
    anchor_ns: u64,
    first_ns: i128,
    last_ns: i128,
    pub(super) processes: HashMap<ArcStr, Process, RandomState>,
    /// Resource index of each process, assigned on first use.
    pub(super) resources: HashMap<ArcStr, u32, RandomState>,
    pub(super) thread_names: HashMap<(ArcStr, ArcStr), ArcStr, RandomState>,
    threads: ByTrack,
    operations: ByTrack,
    /// The compactly encoded events, used instead once there are many.
    pub(super) packed: Option<EventQueue>,
    /// The begin events of Clang's `Source` slices that have not ended.
    headers: Vec<Box<Event>>,
    /// Number of events that were incomplete at the last flush.
    left: usize,
    /// Whether threads have complete slices, and whether they have end events.
    has_complete: bool,
    has_ends: bool,
    unconverted: usize,
    without_time: usize,
    pub(super) out_of_range: usize,
    /// Count for each of [`Found::WARNINGS`].
    warning_counts: [usize; SliceSet::WARNINGS.len()],
}

/// Converts a document to spans.
pub(super) struct Converter<'a> {
    pub(super) builder: &'a mut Builder,
    pub(super) document: &'a mut Document,
}

impl Document {
    pub(super) fn take_anchor(
        &mut self,
        cursor: &mut Cursor<'_>,
        values: &mut Values<'_>,
    ) -> Parsed<()> {
        let data = value(cursor, values, 0)?;
        if let Value::Map(entries) = data
            && let Some(text) = find(&entries, ANCHOR).and_then(Value::as_str)
        {
            self.anchor_ns = text.parse().map_err(|_| {
                let reason =
                    format!("{ANCHOR}: {text:?} is not a time in nanoseconds, expected digits");
                Fault::invalid(cursor.at, reason)
            })?;
            self.is_own = self.events == 0;
        }
        Ok(())
    }

    /// Parses PyTorch's base timestamp.
    pub(super) fn take_base(&mut self, cursor: &mut Cursor<'_>) -> Parsed<()> {
        cursor.peek()?;
        let start = cursor.at;
        cursor.skip()?;
        let digits = str::from_utf8(&cursor.bytes[start..cursor.at]).unwrap_or_default();
        self.anchor_ns = digits.trim_matches('"').parse().unwrap_or(self.anchor_ns);
        Ok(())
    }

    /// Adds the next event, which ends at byte offset `at`.
    pub(super) fn add(&mut self, mut event: Box<Event>, at: usize, may_pack: bool) -> Parsed<()> {
        event.order = self.events;
        self.events += 1;
        self.take(event);
        if may_pack && !self.is_own && self.held_events() > MAX_UNENCODED_EVENTS {
            self.pack();
        }
        if self.events.is_multiple_of(EVENTS_PER_MEMORY_CHECK) {
            // Encoded events need less memory, but incoming ones still need some.
            let events =
                if self.packed.is_some() { 2 * MAX_UNENCODED_EVENTS } else { self.held_events() };
            // Drop the buffered events, since converting them would need the same memory.
            check_memory(events, at).inspect_err(|_| *self = Document::default())?;
        }
        Ok(())
    }

    /// Switches to the compact encoding.
    fn pack(&mut self) {
        let all = [&mut self.threads, &mut self.operations].map(std::mem::take);
        let mut events: Vec<Box<Event>> = all.into_iter().flat_map(ByTrack::into_events).collect();
        events.sort_by_key(|event| event.order);
        let packed = self.packed.insert(EventQueue::default());
        events.into_iter().for_each(|event| packed.push(event));
    }

    /// Clang 19 writes the reading of a header as async events, although its thread does that work. Returns
    /// one complete slice for both, and any other event as it is.
    fn join_header(&mut self, event: Box<Event>) -> Option<Box<Event>> {
        if !event.is_async() || event.category != "Source" || event.name != "Source" {
            return Some(event);
        }
        if event.phase == 'b' {
            self.headers.push(event);
            return None;
        }

        let Some(mut slice) = self.headers.pop() else { return Some(event) };
        slice.duration_ns = event.time_ns.zip(slice.time_ns).map(|(end, start)| end - start);
        (slice.phase, slice.order, slice.id) = ('X', event.order, None);
        Some(slice)
    }

    fn take(&mut self, event: Box<Event>) {
        let Some(mut event) = self.join_header(event) else { return };

        // Chrome's legacy async phases, in which a step has no name of its own.
        event.phase = match event.phase {
            'S' => 'b',
            'T' | 'p' => 'n',
            'F' => 'e',
            phase => phase,
        };
        // Operations that are named after their own id are of one kind, given by their category.
        if !self.is_own
            && event.id.as_ref() == Some(&event.name)
            && !event.category.is_empty()
            && event.name.bytes().all(|byte| byte.is_ascii_digit())
        {
            event.name = event.category.clone();
        }
        self.has_complete |= event.phase == 'X';
        self.has_ends |= event.phase == 'E';
        let track = match event.phase {
            'M' => return self.take_metadata(*event),
            'B' | 'E' | 'X' | 'i' | 'I' | 's' | 't' | 'f' => &mut self.threads,
            'b' | 'n' | 'e' => &mut self.operations,
            _ => {
                self.unconverted += 1;
                return;
            }
        };
        let Some(time_ns) = event.time_ns else {
            self.without_time += 1;
            return;
        };
        self.without_time += usize::from(event.phase == 'X' && event.duration_ns.is_none());
        let end_ns = time_ns + event.duration_ns.unwrap_or_default().max(0);
        self.first_ns = self.first_ns.min(time_ns);
        self.last_ns = self.last_ns.max(end_ns);
        match &mut self.packed {
            Some(packed) => packed.push(event),
            None => track.push(event),
        }
    }

    fn take_metadata(&mut self, event: Event) {
        let text = |key| find(&event.args, key).and_then(label);
        match &*event.name {
            "process_name" => {
                let resource = match find(&event.args, RESOURCE) {
                    Some(Value::Map(attributes)) => Some(attributes.to_vec()),
                    _ => None,
                };
                let name = text("name");
                let process = self.processes.entry(event.process).or_default();
                process.name = name;
                process.resource = resource;
            }
            "process_labels" => {
                let labels = text("labels");
                self.processes.entry(event.process).or_default().labels = labels;
            }
            "thread_name" => {
                if let Some(name) = text("name") {
                    self.thread_names.insert((event.process, event.thread), name);
                }
            }
            _ => {}
        }
    }

    /// Returns the number of buffered events.
    fn held_events(&self) -> usize {
        self.operations.events() + self.threads.events()
    }

    /// Converts the operations that have no recent events and no open slices.
    pub(super) fn finish_complete(&mut self, builder: &mut Builder) {
        let part = self.operations.events();
        // Rescan incomplete events only after as many new ones have arrived, to amortize the cost.
        if part < PART_EVENTS.max(2 * self.left) {
            return;
        }
        let mut complete = self.operations.split_complete(self.events - part / LAST_PART);
        self.left = self.operations.events();
        self.make_spans(&mut complete, &mut ByTrack::default(), true, builder);
    }

    /// Assembles the slices and converts all finished ones to spans.
    pub(super) fn finish(mut self, builder: &mut Builder) {
        let mut operations = std::mem::take(&mut self.operations);
        let mut threads = std::mem::take(&mut self.threads);
        let is_terminated = self.is_terminated;
        self.make_spans(&mut operations, &mut threads, is_terminated, builder);
        builder.notice(
            SliceSet::WARNINGS
                .iter()
                .zip(self.warning_counts)
                .map(|(warning, count)| warning(count)),
        );
        builder.notice([
            Warning::NotCarriedOver(self.unconverted + self.headers.len()),
            Warning::WithoutTime(self.without_time),
            Warning::OutOfRange(self.out_of_range),
        ]);
    }

    /// Converts a self-contained group of events to spans.
    pub(super) fn make_spans(
        &mut self,
        operations: &mut ByTrack,
        threads: &mut ByTrack,
        is_terminated: bool,
        builder: &mut Builder,
    ) {
        let mut found = SliceSet::new(self.last_ns, is_terminated);
        found.lacks_ends = self.has_complete && !self.has_ends;
        operations.join_root_modules();
        operations.take_all(|track, events| {
            found.async_track(track, events, &mut builder.interner);
        });
        threads.take_all(|track, events| found.thread_track(track, events));
        let mut slices = std::mem::take(&mut found.slices);
        slices.reverse();
        let own_events = std::mem::take(&mut found.own_events);
        let mut spans = Spans::default();
        let mut ids = Ids::default();
        let mut reading = Converter { builder, document: self };
        // The enclosing slice of each skipped slice. Parents precede their children.
        let mut enclosing: HashMap<usize, Option<usize>> = HashMap::new();
        for index in 0.. {
            let Some(mut slice) = slices.pop() else { break };
            shrink_drained(&mut slices);
            if let Some(outer) = slice.parent.and_then(|parent| enclosing.get(&parent)) {
                slice.parent = *outer;
            }
            if slice.begin.own.is_none() && ignored::is_ignored(&slice.begin) {
                enclosing.insert(index, slice.parent);
                slice.end_ns = None;
            }
            reading.add(slice, &found.tracks, &mut ids, &mut spans);
        }
        found.loose_events += reading.place(own_events, &mut spans);
        let Converter { builder, document } = reading;
        document.unconverted += enclosing.len();
        document
            .warning_counts
            .iter_mut()
            .zip(found.warning_counts())
            .for_each(|(sum, count)| *sum += count);
        found.flows.link(&mut spans.spans, &spans.span_of);
        let spans = spans.in_order();
        match builder.traces.spans.is_empty() {
            true => builder.traces.spans = spans,
            false => builder.traces.spans.extend(spans),
        }
        // The next batch has resources of its own.
        document.resources.clear();
    }

    /// Converts a document time to nanoseconds since the Unix epoch, and returns whether it was
    /// clamped. If the document has negative times, as Bazel's do, all times are shifted equally,
    /// which preserves durations and offsets.
    pub(super) fn absolute(&self, relative_ns: i128) -> (u64, bool) {
        let anchor_ns = i128::from(self.anchor_ns);
        let time_ns = relative_ns + anchor_ns.max(-self.first_ns);
        let inside = time_ns.clamp(0, i128::from(u64::MAX));
        (inside as u64, inside != time_ns)
    }
}

/// Fails at byte offset `at` if there is not enough memory for the spans of `events` events.
pub(super) fn check_memory(events: usize, at: usize) -> Parsed<()> {
    let Some(free_mb) = low_memory_mb(events) else { return Ok(()) };
    let reason = format!(
        "its trace events may come in any order, so they are buffered, and the {free_mb} MB that \
         are free do not suffice for their spans; free memory, or record for a shorter time"
    );
    Err(Box::new(Fault { at, kind: FaultKind::OutOfMemory(reason) }))
}
