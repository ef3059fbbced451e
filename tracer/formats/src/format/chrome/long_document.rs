//! Converts a large third-party document to spans incrementally, after it has been read.
//!
//! Events may come in any order, so no slice is known to be complete before the end of the
//! document. Events are buffered in a [compact encoding](super::event_queue) and then replayed in order.
//! Each is held only until the last event of its [group](super::belonging) arrives. The spans are
//! the same as if the document were converted at once.

use std::mem;

use raftlens_model::internal::fault::Parsed;

use super::document::{Document, EVENTS_PER_MEMORY_CHECK, PART_EVENTS, check_memory};
use super::event::Event;
use super::event_queue::EventQueue;
use super::groups::EventGroups;
use super::tracks::ByTrack;
use crate::format::builder::Builder;

/// A fully read document whose spans are still to be built.
pub(super) struct LongDocument {
    document: Document,
    packed: EventQueue,
    event_groups: EventGroups,
    /// Decoded events that have not been processed.
    unpacked: std::vec::IntoIter<Box<Event>>,
    /// Buffered events, each with the sequence number of the last event that it depends on.
    held: Vec<(usize, Box<Event>)>,
}

impl LongDocument {
    pub(super) fn new(document: Document, mut packed: EventQueue) -> Self {
        let event_groups = mem::take(&mut packed.groups).finish();
        LongDocument {
            document,
            packed,
            event_groups,
            unpacked: Default::default(),
            held: Vec::new(),
        }
    }

    /// Builds the next spans and returns the remainder, if any.
    pub(super) fn build_next(mut self, builder: &mut Builder) -> Parsed<Option<Self>> {
        // Rescan incomplete events only after as many new ones have arrived, to amortize the cost.
        let enough = self.held.len() + PART_EVENTS.max(self.held.len());
        let mut reached = usize::MAX;
        while let Some(event) = self.next_event() {
            let order = event.order;
            self.held.push((self.event_groups.last_needed(&event), event));
            if self.held.len().is_multiple_of(EVENTS_PER_MEMORY_CHECK) {
                check_memory(self.held.len(), 0)?;
            }
            if self.held.len() >= enough {
                reached = order;
                break;
            }
        }
        let (mut operations, mut threads) = (ByTrack::default(), ByTrack::default());
        for (_, event) in self.held.extract_if(.., |(last, _)| *last <= reached) {
            if event.is_async() { operations.push(event) } else { threads.push(event) }
        }
        let is_terminated = self.document.is_terminated;
        self.document.make_spans(&mut operations, &mut threads, is_terminated, builder);
        if reached != usize::MAX {
            return Ok(Some(self));
        }
        self.document.finish(builder);
        Ok(None)
    }

    fn next_event(&mut self) -> Option<Box<Event>> {
        if self.unpacked.as_slice().is_empty() {
            self.unpacked = self.packed.pop_block()?.into_iter();
        }
        self.unpacked.next()
    }
}
