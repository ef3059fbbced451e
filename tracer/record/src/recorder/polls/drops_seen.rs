//! The evidence, by callsite, that spans are entered once more to drop their futures.
//!
//! One completion that is followed by such an entry proves it. A future that always loses a race has no
//! completion. But `select!` often polls it before the winner, and so it is entered twice in one poll of its
//! caller. A future that enters its span by hand can end like that by chance, so only a share of them counts.

use std::sync::atomic::{AtomicU8, Ordering};

use crate::recorder::callsites::{ByCallsite, UNKNOWN};

/// The score of a callsite with a completion.
const PROVEN: u8 = u8::MAX;
/// A lost race with two entries adds this, and any other takes one off. So the score rises from a fifth of
/// them on; with up to four branches, `select!` polls the loser first in a quarter or more.
const RACE_SCORE: u8 = 4;
/// Three such races suffice, and ten outlast a streak of others.
const ENOUGH: u8 = 3 * RACE_SCORE;
const MAX_SCORE: u8 = 10 * RACE_SCORE;

/// A score for each callsite.
pub(crate) struct DropsSeen(ByCallsite<AtomicU8>);

impl DropsSeen {
    pub(crate) fn new() -> DropsSeen {
        DropsSeen(ByCallsite::new(AtomicU8::default))
    }

    pub(crate) fn has(&self, callsite: u32) -> bool {
        callsite != UNKNOWN && self.0.at(callsite).load(Ordering::Relaxed) >= ENOUGH
    }

    #[inline(always)]
    pub(super) fn add_completion(&self, callsite: u32) {
        // Nearly every span finds it set, and leaves the cache line shared.
        let score = self.0.at(callsite);
        if score.load(Ordering::Relaxed) != PROVEN {
            score.store(PROVEN, Ordering::Relaxed);
        }
    }

    /// Adds a span that looks cancelled.
    pub(super) fn add_cancellation(&self, callsite: u32, was_entered_twice: bool) {
        let next = |score: u8| match score {
            PROVEN => None,
            _ if was_entered_twice => Some(MAX_SCORE.min(score + RACE_SCORE)),
            _ => score.checked_sub(1),
        };
        let _ = self.0.at(callsite).try_update(Ordering::Relaxed, Ordering::Relaxed, next);
    }
}
