//! Groups events by track: a thread or an async operation.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::event::Event;
use crate::format::shrink::shrink_drained;
use raftlens_model::ArcStr;

/// A timeline on which slices nest.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Track {
    Thread { process: ArcStr, thread: ArcStr },
    Async { process: Option<ArcStr>, category: ArcStr, id: ArcStr, scope: ArcStr },
}

impl Track {
    fn from_event(event: &Event) -> Track {
        match event.is_async() {
            true => Track::Async {
                process: event.is_local.then(|| event.process.clone()),
                category: event.category.clone(),
                id: event.id.clone().unwrap_or_default(),
                scope: event.scope.clone(),
            },
            false => Track::Thread { process: event.process.clone(), thread: event.thread.clone() },
        }
    }

    /// Returns whether `event` is on this track.
    fn has(&self, event: &Event) -> bool {
        let is_async = event.is_async();
        match self {
            Track::Async { process, category, id, scope } => {
                is_async
                    && event.id.as_ref().map_or(id.is_empty(), |event_id| event_id == id)
                    && *category == event.category
                    && *scope == event.scope
                    && process.as_ref() == event.is_local.then_some(&event.process)
            }
            Track::Thread { process, thread } => {
                !is_async && *process == event.process && *thread == event.thread
            }
        }
    }

    /// Returns the async track without its category, if that can be the name of a crate.
    fn without_crate_name(&self) -> Option<Track> {
        let mut track = self.clone();
        let Track::Async { category, .. } = &mut track else { return None };
        let name = std::mem::take(category);
        let is_identifier = name.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
        (is_identifier && !name.is_empty()).then_some(track)
    }
}

/// A track that is still receiving events.
struct Open {
    track: Track,
    /// Sequence number of its last event.
    last: usize,
    /// Number of begin events minus end events.
    begun: i64,
}

/// Events with their tracks. They share one list, because there may be very many tracks with few
/// events each.
#[derive(Default)]
pub(super) struct ByTrack {
    tracks: Vec<Open>,
    indexes: HashMap<Track, u32, RandomState>,
    events: Vec<(u32, Box<Event>)>,
    /// The last event's track, cached because the next event is usually on the same one.
    last: u32,
}

impl ByTrack {
    pub(super) fn push(&mut self, event: Box<Event>) {
        let is_last =
            self.tracks.get(self.last as usize).is_some_and(|open| open.track.has(&event));
        if !is_last {
            let track = Track::from_event(&event);
            let next = self.tracks.len() as u32;
            self.last = *self.indexes.entry(track.clone()).or_insert(next);
            if self.last == next {
                self.tracks.push(Open { track, last: 0, begun: 0 });
            }
        }
        if let Some(open) = self.tracks.get_mut(self.last as usize) {
            open.last = event.order;
            open.begun += i64::from(event.phase == 'b') - i64::from(event.phase == 'e');
        }
        self.events.push((self.last, event));
    }

    /// Returns all events in arrival order.
    pub(super) fn into_events(self) -> impl Iterator<Item = Box<Event>> {
        self.events.into_iter().map(|(_, event)| event)
    }

    /// Returns the number of events.
    pub(super) fn events(&self) -> usize {
        self.events.len()
    }

    /// Moves the spans of a crate's root module into the tree of tracing-chrome that has their ID.
    /// Without locations, only the `::` in the categories of its other spans identifies that producer.
    pub(super) fn join_root_modules(&mut self) {
        let mut is_tree = vec![false; self.tracks.len()];
        for (track, event) in &self.events {
            is_tree[*track as usize] |= event.has_module();
        }
        if !is_tree.contains(&true) {
            return;
        }

        let tree_of = |open: &Open| {
            let tree = *self.indexes.get(&open.track.without_crate_name()?)?;
            is_tree[tree as usize].then_some(tree)
        };
        let trees: Vec<Option<u32>> = self.tracks.iter().map(tree_of).collect();
        for (track, event) in &mut self.events {
            if let Some(tree) = trees[*track as usize] {
                *track = tree;
                event.take_call_site(None, None);
            }
        }
    }

    /// Calls `take` with each track and its events, in order of first appearance.
    pub(super) fn take_all(&mut self, mut take: impl FnMut(Track, &mut Vec<Box<Event>>)) {
        self.indexes.clear();
        let mut events = std::mem::take(&mut self.events);
        events.sort_by_key(|(track, _)| *track);
        events.reverse();
        let mut track_hash = Vec::new();
        for (index, open) in (0..).zip(self.tracks.drain(..)) {
            while let Some((_, event)) = events.pop_if(|(track, _)| *track == index) {
                track_hash.push(event);
            }
            shrink_drained(&mut events);
            take(open.track, &mut track_hash);
            track_hash.clear();
        }
    }

    /// Removes and returns the tracks that have no open slice and no event from sequence number
    /// `recent` on.
    pub(super) fn split_complete(&mut self, recent: usize) -> ByTrack {
        let mut complete = ByTrack::default();
        let all = std::mem::take(self);
        let mut moved = Vec::with_capacity(all.tracks.len());
        for open in all.tracks {
            let is_complete = open.last < recent && open.begun == 0;
            let to = if is_complete { &mut complete } else { &mut *self };
            let index = to.tracks.len() as u32;
            moved.push((is_complete, index));
            if !is_complete {
                to.indexes.insert(open.track.clone(), index);
            }
            to.tracks.push(open);
        }
        complete.events.reserve_exact(all.events.len());
        for (track, event) in all.events {
            let (is_complete, index) = moved[track as usize];
            let to = if is_complete { &mut complete } else { &mut *self };
            to.events.push((index, event));
        }
        complete
    }
}
