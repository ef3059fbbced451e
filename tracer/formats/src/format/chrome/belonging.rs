//! Which events need each other to become spans: those of one stretch of a track in which something is open
//! all the time, and those of stretches that a flow connects.
//!
//! It may take more for belonging together than does, which only holds them in memory for longer: so tracks
//! and flows are known by a hash, and times are cut to 64 bits.

use std::collections::HashMap;
use std::hash::BuildHasher as _;

use foldhash::quality::FixedState;

use super::event::Event;
use raftlens_model::joined_sets::JoinedSets;

/// Stretches are put together when their room is used up, which then takes so many more at least.
const STRETCHES_MIN: usize = 4_096;

/// A time in a track.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    track: u64,
    ns: i64,
}

#[derive(Clone, Copy)]
struct Stretch {
    from: Place,
    to_ns: i64,
    /// The number of its last event.
    last: usize,
}

impl Stretch {
    /// Grows by another one, if they touch; whether they do.
    fn take_in(&mut self, other: &Stretch) -> bool {
        let touches = self.from.track == other.from.track
            && self.from.ns <= other.to_ns
            && other.from.ns <= self.to_ns;
        if touches {
            self.from = self.from.min(other.from);
            (self.to_ns, self.last) = (self.to_ns.max(other.to_ns), self.last.max(other.last));
        }
        touches
    }
}

/// The beginnings and ends of a thread so far.
struct Nesting {
    /// How many slices are open, and since when one is.
    depth: usize,
    since_ns: i64,
    latest_ns: i64,
}

/// An event that takes part in a flow.
struct InFlow {
    flow: u64,
    place: Place,
    /// Whether it may belong to the next slice, and not to the one around it.
    may_wait: bool,
}

/// What is known while events come.
#[derive(Default)]
pub(super) struct Belonging {
    stretches: Vec<Stretch>,
    threads: HashMap<u64, Nesting, FixedState>,
    flows: Vec<InFlow>,
}

/// What is known when all have come.
pub(super) struct Belonged {
    /// In order, and apart from each other; each with the last event of all that belongs to it.
    stretches: Vec<Stretch>,
}

impl Belonging {
    pub(super) fn add(&mut self, event: &Event) {
        let place = place_of(event);
        let end_ns =
            event.time_ns.unwrap_or_default() + event.duration_ns.unwrap_or_default().max(0);
        let (from_ns, to_ns) = match event.phase {
            'B' | 'E' => self.nest(place, event.phase == 'B'),
            'X' => (place.ns, cut(end_ns)),
            _ if event.is_async() => (i64::MIN, i64::MAX),
            _ => (place.ns, place.ns),
        };
        self.push(Stretch { from: Place { ns: from_ns, ..place }, to_ns, last: event.order });
        let id = event.id.as_deref().unwrap_or_default();
        let of_events = matches!(event.phase, 's' | 't' | 'f').then_some((&*event.name, id));
        let of_slices = event.flow.as_deref().map(|id| ("", id));
        for flow in of_events.into_iter().chain(of_slices) {
            let (flow, may_wait) = (hash(flow), event.phase == 'f' && !event.binds_around);
            self.flows.push(InFlow { flow, place, may_wait });
        }
    }

    /// The stretch that a beginning or an end is in, as far as it is known.
    fn nest(&mut self, Place { track, ns }: Place, is_begin: bool) -> (i64, i64) {
        let first = Nesting { depth: 0, since_ns: ns, latest_ns: ns };
        let nesting = self.threads.entry(track).or_insert(first);
        if ns < nesting.latest_ns {
            // What is open when is known only once all are sorted.
            return (i64::MIN, i64::MAX);
        }
        nesting.latest_ns = ns;
        if nesting.depth == 0 {
            nesting.since_ns = ns;
        }
        nesting.depth = if is_begin { nesting.depth + 1 } else { nesting.depth.saturating_sub(1) };
        (nesting.since_ns, ns)
    }

    fn push(&mut self, mut stretch: Stretch) {
        // Events that follow one another are mostly of one stretch.
        while self.stretches.pop_if(|last| stretch.take_in(last)).is_some() {}
        if self.stretches.len() == self.stretches.capacity() {
            self.merge();
            self.stretches.reserve_exact(STRETCHES_MIN.max(self.stretches.len() / 2));
        }
        self.stretches.push(stretch);
    }

    /// Sorts the stretches, and makes one of those that touch.
    fn merge(&mut self) {
        self.stretches.sort_unstable_by_key(|it| it.from);
        self.stretches.dedup_by(|next, sum| sum.take_in(next));
    }

    /// No more events come.
    pub(super) fn finish(mut self) -> Belonged {
        for (track, open) in self.threads.iter().filter(|(_, it)| it.depth > 0) {
            let from = Place { track: *track, ns: open.since_ns };
            self.stretches.push(Stretch { from, to_ns: i64::MAX, last: 0 });
        }
        self.merge();
        let mut belonged = Belonged { stretches: self.stretches };
        let mut sets = JoinedSets::new(belonged.stretches.len());
        let mut first_of_flow: HashMap<u64, u32, FixedState> = HashMap::default();
        // A stretch may have no slice, so what waits for one takes those behind it along.
        let mut waits = vec![false; belonged.stretches.len()];
        for InFlow { flow, place, may_wait } in self.flows {
            let at = belonged.find(place);
            sets.join(at as u32, *first_of_flow.entry(flow).or_insert(at as u32));
            waits[at] |= may_wait;
        }
        for (at, pair) in belonged.stretches.windows(2).enumerate() {
            if waits[at] && pair[0].from.track == pair[1].from.track {
                sets.join(at as u32, at as u32 + 1);
                waits[at + 1] |= pair[1].from.ns == pair[1].to_ns;
            }
        }
        let stretches = &mut belonged.stretches;
        for at in 0..stretches.len() {
            let first = sets.find(at as u32) as usize;
            stretches[first].last = stretches[first].last.max(stretches[at].last);
        }
        for at in 0..stretches.len() {
            stretches[at].last = stretches[sets.find(at as u32) as usize].last;
        }
        belonged
    }
}

impl Belonged {
    /// The number of the last event that an event needs.
    pub(super) fn last_needed(&self, event: &Event) -> usize {
        self.stretches.get(self.find(place_of(event))).map_or(0, |it| it.last)
    }

    /// The stretch of a place at which an event was.
    fn find(&self, place: Place) -> usize {
        self.stretches.partition_point(|it| it.from <= place).saturating_sub(1)
    }
}

fn place_of(event: &Event) -> Place {
    let track = match event.is_async() {
        true => hash((&*event.category, event.id.as_deref().unwrap_or_default())),
        false => !hash((&*event.process, &*event.thread)),
    };
    Place { track, ns: cut(event.time_ns.unwrap_or_default()) }
}

fn hash(texts: (&str, &str)) -> u64 {
    FixedState::default().hash_one(texts)
}

fn cut(ns: i128) -> i64 {
    ns.clamp(i64::MIN.into(), i64::MAX.into()) as i64
}
