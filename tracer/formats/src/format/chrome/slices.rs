//! Assembles begin and end events into slices: named, nested time intervals.

use std::collections::HashSet;

use raftlens_model::internal::open_spans::OPEN;
use raftlens_model::{Attribute, SpanEvent, Value};

use super::event::Event;
use super::flows::{Bind, Flows};
use super::futures;
use super::own::{self, OwnEvent};
use super::pairs::Pairs;
use super::tracks::Track;
use crate::format::builder::report::Warning;
use crate::format::parse::interner::Interner;

/// A time interval on a track. Parents always precede their children.
pub(super) struct Slice {
    pub(super) begin: Box<Event>,
    pub(super) track: usize,
    pub(super) parent: Option<usize>,
    /// Whether concurrent slices enclose it too, so that its parent is a choice among them.
    pub(super) is_parent_inferred: bool,
    pub(super) start_ns: i128,
    /// `None` in a damaged file when the end was not seen.
    pub(super) end_ns: Option<i128>,
    /// Events inside the slice, with times in nanoseconds since the file's time origin.
    pub(super) events: Vec<(i128, SpanEvent)>,
}

/// The slices and events of a document, before conversion to spans.
pub(super) struct SliceSet {
    pub(super) tracks: Vec<Track>,
    pub(super) slices: Vec<Slice>,
    /// Reusable buffer for matching begin and end events.
    pub(super) pairs: Pairs,
    pub(super) flows: Flows,
    /// Events with an explicit reference to their span.
    pub(super) own_events: Vec<OwnEvent>,
    /// The last time in the file.
    pub(super) last_ns: i128,
    /// Whether the file is complete. If not, unfinished slices are skipped.
    pub(super) is_terminated: bool,
    /// Whether threads have only complete slices and no end events. Chrome then writes a begin
    /// event for whatever was running when it flushed part of the recording, and never ends it.
    pub(super) lacks_ends: bool,
    pub(super) unclosed: usize,
    pub(super) unopened: usize,
    pub(super) out_of_order: usize,
    pub(super) overlapping: usize,
    pub(super) loose_events: usize,
}

impl SliceSet {
    pub(super) fn new(last_ns: i128, is_terminated: bool) -> Self {
        SliceSet {
            tracks: Vec::new(),
            slices: Vec::new(),
            pairs: Pairs::default(),
            flows: Flows::default(),
            own_events: Vec::new(),
            last_ns,
            is_terminated,
            lacks_ends: false,
            unclosed: 0,
            unopened: 0,
            out_of_order: 0,
            overlapping: 0,
            loose_events: 0,
        }
    }

    /// The warnings that slices can cause.
    pub(super) const WARNINGS: [fn(usize) -> Warning; 6] = [
        Warning::NeverEnded,
        Warning::NeverBegun,
        Warning::OutOfOrder,
        Warning::Overlapping,
        Warning::LooseEvents,
        Warning::LooseFlows,
    ];

    /// Returns the count for each warning.
    pub(super) fn warning_counts(&self) -> [usize; Self::WARNINGS.len()] {
        let SliceSet { unclosed, unopened, out_of_order, overlapping, loose_events, .. } = *self;
        [unclosed, unopened, out_of_order, overlapping, loose_events, self.flows.loose()]
    }

    /// Sorts events by time, keeping the file order for ties.
    pub(super) fn sort(&mut self, events: &mut [Box<Event>]) {
        let mut latest = i128::MIN;
        for event in &*events {
            let time_ns = event.time_ns.unwrap_or_default();
            self.out_of_order += usize::from(time_ns < latest);
            latest = latest.max(time_ns);
        }
        events.sort_by_key(|event| event.time_ns);
    }

    /// The end of a slice whose end was not seen.
    pub(super) fn missing_end(&mut self) -> Option<i128> {
        self.unclosed += usize::from(self.is_terminated);
        self.is_terminated.then_some(self.last_ns)
    }

    /// Adds a slice, and its part in a flow.
    pub(super) fn push(&mut self, slice: Slice) -> usize {
        let index = self.slices.len();
        self.flows.bind_self(&slice.begin, index);
        self.slices.push(slice);
        index
    }

    /// Adds an event to the slice around it.
    pub(super) fn add_instant(&mut self, event: Box<Event>, enclosing: Option<usize>) {
        let Some(index) = enclosing else {
            self.loose_events += 1;
            return;
        };
        self.flows.bind_self(&event, index);
        let time_ns = event.time_ns.unwrap_or_default();
        let event = SpanEvent {
            time_ns: 0,
            name: event.name,
            attributes: event.args,
            dropped_attributes: 0,
        };
        self.slices[index].events.push((time_ns, event));
    }

    /// Builds the slices of one async operation.
    pub(super) fn async_track(
        &mut self,
        track: Track,
        events: &mut Vec<Box<Event>>,
        interner: &mut Interner,
    ) {
        self.sort(events);
        let (track_index, first) = (self.tracks.len(), self.slices.len());
        self.tracks.push(track);
        let mut pairs = std::mem::take(&mut self.pairs);
        for (order, event) in events.drain(..).enumerate() {
            match event.phase {
                'b' => {
                    let index = self.slices.len();
                    pairs.begin(event.name.clone(), index);
                    let start_ns = event.time_ns.unwrap_or_default();
                    self.push(Slice {
                        begin: event,
                        track: track_index,
                        parent: None,
                        is_parent_inferred: false,
                        start_ns,
                        end_ns: None,
                        events: Vec::new(),
                    });
                }
                'n' => match own::event(event, interner) {
                    own::Point::Restored(event) => self.own_events.push(event),
                    own::Point::FlowEnd => {}
                    own::Point::Foreign(event) => self.add_instant(event, pairs.innermost()),
                },
                _ => match pairs.end(&event.name, order) {
                    Some(index) => {
                        let slice = &mut self.slices[index];
                        slice.end_ns = event.time_ns;
                        // The end event of our own spans only has the span index.
                        if slice.begin.own.is_none() || event.args.len() > 1 {
                            add_args(&mut slice.begin.args, event.args);
                        }
                    }
                    None => self.unopened += 1,
                },
            }
        }
        pairs.each_parent(|index, parent| {
            // Node reuses an ID once its operation is over, even if that has no end event. In
            // tracing-chrome, an ID is in use for as long as any of its spans is open.
            let outer = parent.map(|parent| &self.slices[parent]);
            self.slices[index].is_parent_inferred = outer.is_some_and(|outer| {
                outer.end_ns.is_none() && outer.begin.own.is_none() && !outer.begin.has_module()
            });
            self.slices[index].parent = parent;
        });
        self.pairs = pairs;

        for index in first..self.slices.len() {
            if self.slices[index].end_ns.is_none() {
                self.slices[index].end_ns = self.missing_end();
                mark_open(&mut self.slices[index].begin);
            }
        }

        futures::separate(&mut self.slices[first..], first);
    }
}

/// Notes that a slice has no end event, so that its duration is only a lower bound.
pub(super) fn mark_open(begin: &mut Event) {
    if begin.own.is_none() {
        begin.args.push(Attribute { key: OPEN.into(), value: Value::Bool(true) });
    }
}

/// Merges the `args` of an end event into those of its begin event. The end event wins conflicts.
pub(super) fn add_args(args: &mut Vec<Attribute>, more: Vec<Attribute>) {
    if more.is_empty() {
        return;
    }
    if let [only] = &more[..] {
        args.retain(|attribute| attribute.key != only.key);
    } else {
        let newer: HashSet<_> = more.iter().map(|attribute| attribute.key.clone()).collect();
        args.retain(|attribute| !newer.contains(&attribute.key));
    }
    args.extend(more);
}

/// Returns an event's role in its flow.
pub(super) fn bind_kind(event: &Event) -> Option<Bind> {
    match event.phase {
        's' => Some(Bind::Out),
        't' => Some(Bind::Step),
        'f' => Some(Bind::In),
        _ => None,
    }
}
