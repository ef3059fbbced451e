//! Groups the events that must be converted to spans together: those in an interval of a track
//! during which some slice is always open, and those in intervals connected by a flow.
//!
//! The grouping is conservative: a false positive only keeps events in memory longer. Tracks and
//! flows are therefore identified by a hash, and timestamps are truncated to 64 bits.

use std::collections::HashMap;
use std::hash::BuildHasher as _;

use foldhash::quality::FixedState;
use petgraph::unionfind::UnionFind;

use super::event::Event;

/// Intervals are merged when their buffer is full, which then has room for at least this many more.
const MIN_INTERVALS: usize = 4_096;

/// A point in time on a track.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct GroupPlace {
    track: u64,
    ns: i64,
}

#[derive(Clone, Copy)]
struct GroupInterval {
    from: GroupPlace,
    to_ns: i64,
    /// Sequence number of its last event.
    last: usize,
}

impl GroupInterval {
    /// Merges `other` into this interval if they touch, and returns whether they do.
    fn merge_if_touching(&mut self, other: &GroupInterval) -> bool {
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

/// Nesting state of a thread's begin and end events.
struct Nesting {
    /// Number of open slices, and the time since which any has been open.
    depth: usize,
    since_ns: i64,
    latest_ns: i64,
}

/// An event that takes part in a flow.
struct FlowEvent {
    flow: u64,
    place: GroupPlace,
    /// Whether it may bind to the next slice instead of the enclosing one.
    may_wait: bool,
}

/// Grouping state while events arrive.
#[derive(Default)]
pub(super) struct Grouping {
    intervals: Vec<GroupInterval>,
    threads: HashMap<u64, Nesting, FixedState>,
    flows: Vec<FlowEvent>,
}

/// The final grouping, after all events have arrived.
pub(super) struct EventGroups {
    /// Sorted, disjoint intervals, each with the last event of its group.
    intervals: Vec<GroupInterval>,
}

impl Grouping {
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
        self.push(GroupInterval {
            from: GroupPlace { ns: from_ns, ..place },
            to_ns,
            last: event.order,
        });
        let id = event.id.as_deref().unwrap_or_default();
        let of_events = matches!(event.phase, 's' | 't' | 'f').then_some((&*event.name, id));
        let of_slices = event.flow.as_deref().map(|id| ("", id));
        for flow in of_events.into_iter().chain(of_slices) {
            let (flow, may_wait) = (hash(flow), event.phase == 'f' && !event.binds_enclosing);
            self.flows.push(FlowEvent { flow, place, may_wait });
        }
    }

    /// Returns the interval known so far that contains a begin or end event.
    fn nest(&mut self, GroupPlace { track, ns }: GroupPlace, is_begin: bool) -> (i64, i64) {
        let first = Nesting { depth: 0, since_ns: ns, latest_ns: ns };
        let nesting = self.threads.entry(track).or_insert(first);
        if ns < nesting.latest_ns {
            // Nesting is only known once all events are sorted.
            return (i64::MIN, i64::MAX);
        }
        nesting.latest_ns = ns;
        if nesting.depth == 0 {
            nesting.since_ns = ns;
        }
        nesting.depth = if is_begin { nesting.depth + 1 } else { nesting.depth.saturating_sub(1) };
        (nesting.since_ns, ns)
    }

    fn push(&mut self, mut stretch: GroupInterval) {
        // Consecutive events are usually in the same interval.
        while self.intervals.pop_if(|last| stretch.merge_if_touching(last)).is_some() {}
        if self.intervals.len() == self.intervals.capacity() {
            self.merge();
            self.intervals.reserve_exact(MIN_INTERVALS.max(self.intervals.len() / 2));
        }
        self.intervals.push(stretch);
    }

    /// Sorts the intervals and merges those that touch.
    fn merge(&mut self) {
        self.intervals.sort_unstable_by_key(|interval| interval.from);
        self.intervals.dedup_by(|next, sum| sum.merge_if_touching(next));
    }

    /// Computes the final grouping.
    pub(super) fn finish(mut self) -> EventGroups {
        for (track, open) in self.threads.iter().filter(|(_, nesting)| nesting.depth > 0) {
            let from = GroupPlace { track: *track, ns: open.since_ns };
            self.intervals.push(GroupInterval { from, to_ns: i64::MAX, last: 0 });
        }
        self.merge();
        let mut event_groups = EventGroups { intervals: self.intervals };
        let mut sets = UnionFind::<u32>::new(event_groups.intervals.len());
        let mut first_of_flow: HashMap<u64, u32, FixedState> = HashMap::default();
        // An interval may have no slice, so a flow that binds to the next slice also pulls in the
        // following intervals.
        let mut waits = vec![false; event_groups.intervals.len()];
        for FlowEvent { flow, place, may_wait } in self.flows {
            let at = event_groups.find(place);
            sets.union(at as u32, *first_of_flow.entry(flow).or_insert(at as u32));
            waits[at] |= may_wait;
        }
        for (at, pair) in event_groups.intervals.windows(2).enumerate() {
            if waits[at] && pair[0].from.track == pair[1].from.track {
                sets.union(at as u32, at as u32 + 1);
                waits[at + 1] |= pair[1].from.ns == pair[1].to_ns;
            }
        }
        let intervals = &mut event_groups.intervals;
        for at in 0..intervals.len() {
            let first = sets.find_mut(at as u32) as usize;
            intervals[first].last = intervals[first].last.max(intervals[at].last);
        }
        for at in 0..intervals.len() {
            intervals[at].last = intervals[sets.find_mut(at as u32) as usize].last;
        }
        event_groups
    }
}

impl EventGroups {
    /// Returns the sequence number of the last event that `event` depends on.
    pub(super) fn last_needed(&self, event: &Event) -> usize {
        self.intervals.get(self.find(place_of(event))).map_or(0, |interval| interval.last)
    }

    /// Returns the interval that contains an event's position.
    fn find(&self, place: GroupPlace) -> usize {
        self.intervals.partition_point(|interval| interval.from <= place).saturating_sub(1)
    }
}

fn place_of(event: &Event) -> GroupPlace {
    let track = match event.is_async() {
        // A tree of tracing-chrome has one ID, but may have several categories.
        true => hash(("", event.id.as_deref().unwrap_or_default())),
        false => !hash((&*event.process, &*event.thread)),
    };
    GroupPlace { track, ns: cut(event.time_ns.unwrap_or_default()) }
}

fn hash(texts: (&str, &str)) -> u64 {
    FixedState::default().hash_one(texts)
}

fn cut(ns: i128) -> i64 {
    ns.clamp(i64::MIN.into(), i64::MAX.into()) as i64
}
