//! Beginnings and ends become slices: stretches of time with a name, one inside the other.

use std::collections::HashSet;

use super::event::Event;
use super::flows::{Bind, Flows};
use super::own::{self, OwnEvent};
use super::pairs::Pairs;
use super::tracks::Track;
use crate::format::Warning;
use crate::format::builder::Interner;
use raftlens_model::{Attribute, SpanEvent};

/// A stretch of time. A caller always stands before what it called.
pub(super) struct Slice {
    pub(super) begin: Box<Event>,
    pub(super) track: usize,
    pub(super) parent: Option<usize>,
    pub(super) start_ns: i128,
    /// `None` in a damaged file when the end was not seen.
    pub(super) end_ns: Option<i128>,
    /// What happened inside, times in nanoseconds since the file's zero.
    pub(super) events: Vec<(i128, SpanEvent)>,
}

/// Everything that was found, before it becomes spans.
pub(super) struct Found {
    pub(super) tracks: Vec<Track>,
    pub(super) slices: Vec<Slice>,
    /// Room for pairing beginnings with ends.
    pub(super) pairs: Pairs,
    pub(super) flows: Flows,
    /// Events that say themselves which span they belong to.
    pub(super) own_events: Vec<OwnEvent>,
    /// The last time in the file.
    pub(super) last_ns: i128,
    /// Whether the file is whole; if not, what has no end is left out.
    pub(super) is_whole: bool,
    /// Whether threads have no ends at all, only slices that are complete. Chrome writes a beginning then for
    /// what was running when it saved a part of the recording, and never says when it ended.
    pub(super) lacks_ends: bool,
    pub(super) unclosed: usize,
    pub(super) unopened: usize,
    pub(super) out_of_order: usize,
    pub(super) overlapping: usize,
    pub(super) loose_events: usize,
}

impl Found {
    pub(super) fn new(last_ns: i128, is_whole: bool) -> Self {
        Found {
            tracks: Vec::new(),
            slices: Vec::new(),
            pairs: Pairs::default(),
            flows: Flows::default(),
            own_events: Vec::new(),
            last_ns,
            is_whole,
            lacks_ends: false,
            unclosed: 0,
            unopened: 0,
            out_of_order: 0,
            overlapping: 0,
            loose_events: 0,
        }
    }

    /// What may be odd about slices.
    pub(super) const WARNINGS: [fn(usize) -> Warning; 6] = [
        Warning::NeverEnded,
        Warning::NeverBegun,
        Warning::OutOfOrder,
        Warning::Overlapping,
        Warning::LooseEvents,
        Warning::LooseFlows,
    ];

    /// How often each of them occurred.
    pub(super) fn odd(&self) -> [usize; Self::WARNINGS.len()] {
        let Found { unclosed, unopened, out_of_order, overlapping, loose_events, .. } = *self;
        [unclosed, unopened, out_of_order, overlapping, loose_events, self.flows.loose()]
    }

    /// Sorts by time; what happens at the same time stays in the order of the file.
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
        self.unclosed += usize::from(self.is_whole);
        self.is_whole.then_some(self.last_ns)
    }

    /// Adds a slice, and its part in a flow.
    pub(super) fn push(&mut self, slice: Slice) -> usize {
        let index = self.slices.len();
        self.flows.bind_self(&slice.begin, index);
        self.slices.push(slice);
        index
    }

    /// Adds an event to the slice around it.
    pub(super) fn happens(&mut self, event: Box<Event>, around: Option<usize>) {
        let Some(index) = around else {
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

    /// The slices of one asynchronous operation.
    pub(super) fn async_track(
        &mut self,
        track: Track,
        events: &mut Vec<Box<Event>>,
        interner: &mut Interner,
    ) {
        self.sort(events);
        let track_index = self.tracks.len();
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
                        start_ns,
                        end_ns: None,
                        events: Vec::new(),
                    });
                }
                'n' => match own::event(event, interner) {
                    own::Point::Ours(event) => self.own_events.push(event),
                    own::Point::Arrow => {}
                    own::Point::Foreign(event) => self.happens(event, pairs.innermost()),
                },
                _ => match pairs.end(&event.name, order) {
                    Some(index) => {
                        let slice = &mut self.slices[index];
                        slice.end_ns = event.time_ns;
                        // The end of one of ours only says which span it is of.
                        if slice.begin.own.is_none() || event.args.len() > 1 {
                            add_args(&mut slice.begin.args, event.args);
                        }
                    }
                    None => self.unopened += 1,
                },
            }
        }
        pairs.each_parent(|index, parent| {
            self.slices[index].parent = parent;
            if self.slices[index].end_ns.is_none() {
                self.slices[index].end_ns = self.missing_end();
            }
        });
        self.pairs = pairs;
    }
}

/// Adds what the end of a slice says to what its beginning said. What both say is as the end has it.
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

/// Which end of a flow an event is.
pub(super) fn bind_kind(event: &Event) -> Option<Bind> {
    match event.phase {
        's' => Some(Bind::Out),
        't' => Some(Bind::Step),
        'f' => Some(Bind::In),
        _ => None,
    }
}
