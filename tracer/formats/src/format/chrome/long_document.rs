//! Makes the spans of a long document of another program some at a time, when it has ended.
//!
//! Events come in any order, so before the end nobody knows that a slice has all that is inside it. They wait
//! [packed](super::packed) and are then gone through once more, in their order; each is held only until the
//! last has come that [belongs](super::belonging) to it. The spans are those of the document as a whole.

use std::mem;

use super::belonging::Belonged;
use super::document::{Document, EVENTS_BETWEEN_LOOKS, PART_EVENTS, need_room};
use super::event::Event;
use super::packed::Packed;
use super::tracks::ByTrack;
use crate::format::builder::Builder;
use crate::format::parse::fault::Parsed;

/// A document that has ended.
pub(super) struct LongDocument {
    document: Document,
    packed: Packed,
    belonged: Belonged,
    /// Those that were unpacked and not looked at.
    unpacked: std::vec::IntoIter<Box<Event>>,
    /// Each with the number of the last event that it needs.
    held: Vec<(usize, Box<Event>)>,
}

impl LongDocument {
    pub(super) fn new(document: Document, mut packed: Packed) -> Self {
        let belonged = mem::take(&mut packed.belonging).finish();
        LongDocument { document, packed, belonged, unpacked: Default::default(), held: Vec::new() }
    }

    /// Makes the next spans; what is left, if anything is.
    pub(super) fn make_some(mut self, builder: &mut Builder) -> Parsed<Option<Self>> {
        // What is not complete is looked at again only when as much has come.
        let enough = self.held.len() + PART_EVENTS.max(self.held.len());
        let mut reached = usize::MAX;
        while let Some(event) = self.next_event() {
            let order = event.order;
            self.held.push((self.belonged.last_needed(&event), event));
            if self.held.len().is_multiple_of(EVENTS_BETWEEN_LOOKS) {
                need_room(self.held.len(), 0)?;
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
        let is_whole = self.document.is_whole;
        self.document.make_spans(&mut operations, &mut threads, is_whole, builder);
        if reached != usize::MAX {
            return Ok(Some(self));
        }
        self.document.finish(builder);
        Ok(None)
    }

    fn next_event(&mut self) -> Option<Box<Event>> {
        if self.unpacked.as_slice().is_empty() {
            self.unpacked = self.packed.pop_some()?.into_iter();
        }
        self.unpacked.next()
    }
}
