//! The events of one document, which become slices and spans when all of them are there, or all of some.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::event::Event;
use super::ids::Ids;
use super::not_work;
use super::packed::Packed;
use super::slices::Found;
use super::spans::Spans;
use super::tracks::ByTrack;
use super::value::{label, value};
use super::{ANCHOR, RESOURCE};
use crate::format::Warning;
use crate::format::builder::{Builder, Values};
use crate::format::giving_back::give_back;
use crate::format::input::free_memory::lacks_room;
use crate::format::parse::fault::{Fault, FaultKind, Parsed};
use crate::format::parse::json::Cursor;
use raftlens_model::sorting::Order as _;
use raftlens_model::{ArcStr, Attribute, Value, find};

/// After so many of our own events, what is complete is handed out.
pub(super) const PART_EVENTS: usize = 1024;
/// That is every track without an event among the last part of so many.
const LAST_PART: usize = 4;
/// After so many events it is looked whether there is room for their spans.
pub(super) const EVENTS_BETWEEN_LOOKS: usize = 1 << 16;
/// More events of others are packed.
const UNPACKED_MAX: usize = 1 << 16;

/// What is known of a process besides its events.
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
    /// Whether it ended as it should.
    pub(super) is_whole: bool,
    /// Whether it said when its time zero was before its events, as we write it.
    pub(super) is_own: bool,
    /// When its time zero was, in nanoseconds since the Unix epoch.
    anchor_ns: u64,
    first_ns: i128,
    last_ns: i128,
    pub(super) processes: HashMap<ArcStr, Process, RandomState>,
    /// The index of each one's resource in the set, once it is needed.
    pub(super) resources: HashMap<ArcStr, u32, RandomState>,
    pub(super) thread_names: HashMap<(ArcStr, ArcStr), ArcStr, RandomState>,
    threads: ByTrack,
    operations: ByTrack,
    /// In their place, once there are many.
    pub(super) packed: Option<Packed>,
    /// How many of their events were not complete when others were handed out.
    left: usize,
    /// Whether threads have complete slices, and ends of others.
    has_complete: bool,
    has_ends: bool,
    not_carried: usize,
    without_time: usize,
    pub(super) out_of_range: usize,
    /// How often each of [`Found::WARNINGS`] occurred.
    odd: [usize; Found::WARNINGS.len()],
}

/// Makes spans of a document.
pub(super) struct Reading<'a> {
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

    /// Takes the moment from which PyTorch counts.
    pub(super) fn take_base(&mut self, cursor: &mut Cursor<'_>) -> Parsed<()> {
        cursor.peek()?;
        let start = cursor.at;
        cursor.skip()?;
        let digits = str::from_utf8(&cursor.bytes[start..cursor.at]).unwrap_or_default();
        self.anchor_ns = digits.trim_matches('"').parse().unwrap_or(self.anchor_ns);
        Ok(())
    }

    /// Takes the next event, which ends `at` a byte.
    pub(super) fn add(&mut self, mut event: Box<Event>, at: usize, may_pack: bool) -> Parsed<()> {
        event.order = self.events;
        self.events += 1;
        self.take(event);
        if may_pack && !self.is_own && self.held_events() > UNPACKED_MAX {
            self.pack();
        }
        if self.events.is_multiple_of(EVENTS_BETWEEN_LOOKS) {
            // Packed ones need room as well, though less, for those that come.
            let events = if self.packed.is_some() { 2 * UNPACKED_MAX } else { self.held_events() };
            // Making spans of what is held would need that room as well.
            need_room(events, at).inspect_err(|_| *self = Document::default())?;
        }
        Ok(())
    }

    /// From now on events are held packed.
    fn pack(&mut self) {
        let all = [&mut self.threads, &mut self.operations].map(std::mem::take);
        let mut events: Vec<Box<Event>> = all.into_iter().flat_map(ByTrack::into_events).collect();
        events.order_by_key(|it| it.order);
        let packed = self.packed.insert(Packed::default());
        events.into_iter().for_each(|it| packed.push(it));
    }

    fn take(&mut self, mut event: Box<Event>) {
        // Chrome's older names for asynchronous work, of which a step has no name of its own.
        event.phase = match event.phase {
            'S' => 'b',
            'T' | 'p' => 'n',
            'F' => 'e',
            phase => phase,
        };
        // Operations that are named by their own number are of one kind, which their category names.
        if !self.is_own
            && event.id.as_ref() == Some(&event.name)
            && !event.category.is_empty()
            && event.name.bytes().all(|it| it.is_ascii_digit())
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
                self.not_carried += 1;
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

    /// How many events wait for the end.
    fn held_events(&self) -> usize {
        self.operations.events() + self.threads.events()
    }

    /// Makes spans of the operations of which nothing came for a while, if all in them has ended.
    pub(super) fn finish_complete(&mut self, builder: &mut Builder) {
        let part = self.operations.events();
        // What is not complete is looked at again only when as much has come.
        if part < PART_EVENTS.max(2 * self.left) {
            return;
        }
        let mut complete = self.operations.split_complete(self.events - part / LAST_PART);
        self.left = self.operations.events();
        self.make_spans(&mut complete, &mut ByTrack::default(), true, builder);
    }

    /// Puts the slices together and makes spans of them, of all that ended.
    pub(super) fn finish(mut self, builder: &mut Builder) {
        let mut operations = std::mem::take(&mut self.operations);
        let mut threads = std::mem::take(&mut self.threads);
        let is_whole = self.is_whole;
        self.make_spans(&mut operations, &mut threads, is_whole, builder);
        builder.notice(Found::WARNINGS.iter().zip(self.odd).map(|(warning, count)| warning(count)));
        builder.notice([
            Warning::NotCarriedOver(self.not_carried),
            Warning::WithoutTime(self.without_time),
            Warning::OutOfRange(self.out_of_range),
        ]);
    }

    /// Makes spans of events that need no others.
    pub(super) fn make_spans(
        &mut self,
        operations: &mut ByTrack,
        threads: &mut ByTrack,
        is_whole: bool,
        builder: &mut Builder,
    ) {
        let mut found = Found::new(self.last_ns, is_whole);
        found.lacks_ends = self.has_complete && !self.has_ends;
        operations.take_all(|track, events| {
            found.async_track(track, events, &mut builder.interner);
        });
        threads.take_all(|track, events| found.thread_track(track, events));
        let mut slices = std::mem::take(&mut found.slices);
        slices.reverse();
        let own_events = std::mem::take(&mut found.own_events);
        let mut spans = Spans::default();
        let mut ids = Ids::default();
        let mut reading = Reading { builder, document: self };
        // What is around each slice that is left out; callers stand before what they called.
        let mut around: HashMap<usize, Option<usize>> = HashMap::new();
        for index in 0.. {
            let Some(mut slice) = slices.pop() else { break };
            give_back(&mut slices);
            if let Some(outer) = slice.parent.and_then(|parent| around.get(&parent)) {
                slice.parent = *outer;
            }
            if slice.begin.own.is_none() && not_work::is_it(&slice.begin) {
                around.insert(index, slice.parent);
                slice.end_ns = None;
            }
            reading.add(slice, &found.tracks, &mut ids, &mut spans);
        }
        found.loose_events += reading.place(own_events, &mut spans);
        let Reading { builder, document } = reading;
        document.not_carried += around.len();
        document.odd.iter_mut().zip(found.odd()).for_each(|(sum, count)| *sum += count);
        found.flows.link(&mut spans.spans, &spans.span_of);
        let spans = spans.in_order();
        match builder.traces.spans.is_empty() {
            true => builder.traces.spans = spans,
            false => builder.traces.spans.extend(spans),
        }
        // The next batch has resources of its own.
        document.resources.clear();
    }

    /// A time of the document in nanoseconds since the Unix epoch, and whether it had to be moved
    /// to fit. Where the document has times before zero, as Bazel's have, all move by as much:
    /// durations and distances stay.
    pub(super) fn absolute(&self, relative_ns: i128) -> (u64, bool) {
        let anchor_ns = i128::from(self.anchor_ns);
        let time_ns = relative_ns + anchor_ns.max(-self.first_ns);
        let inside = time_ns.clamp(0, i128::from(u64::MAX));
        (inside as u64, inside != time_ns)
    }
}

/// Refuses `at` a byte to go on where there is no room for the spans of so many events.
pub(super) fn need_room(events: usize, at: usize) -> Parsed<()> {
    let Some(free_mb) = lacks_room(events) else { return Ok(()) };
    let reason = format!(
        "its trace events may come in any order, so they are in memory, and the {free_mb} MB that are free \
         do not suffice for their spans; free some, or record for a shorter time"
    );
    Err(Box::new(Fault { at, kind: FaultKind::NoRoom(reason) }))
}
