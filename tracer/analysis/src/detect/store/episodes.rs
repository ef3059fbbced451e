//! Divides the slow and failed requests of one cause and place by time, in bounded memory.
//!
//! On a real machine, the cause of a fault also occurs as noise, long before and after it. Only as
//! episodes can the two be told apart.

use std::collections::BTreeMap;

use super::cause_totals::CauseTotals;
use crate::requests::explanation::Subject;
use crate::results::cause::Cause;
use crate::results::place::Place;
use crate::stats::periods::{Period, hull, widened};

/// Requests that are closer than this many nanoseconds are concurrent: above the time between two requests
/// of a client that notices a fault.
pub(super) const CONCURRENT_NS: u64 = 100_000_000;
/// Maximum number of episodes, of a few kilobytes each. Beyond it, the gap that divides them doubles.
const MAX_EPISODES: usize = 256;

/// What the requests of an episode have in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FaultKey {
    pub(super) cause: Cause,
    pub(super) main_place: Option<Place>,
    /// The error of a refusal, or the recorded reason of a holdup.
    pub(super) mechanism: Option<Subject>,
}

/// Requests that follow each other closely.
#[derive(Clone, Debug)]
pub(super) struct Episode {
    pub(super) period: Period,
    pub(super) totals: CauseTotals,
}

/// The episodes of one cause and place.
#[derive(Clone, Debug, Default)]
pub(super) struct Episodes {
    /// By their start.
    all: BTreeMap<u64, Episode>,
    doublings: u32,
}

impl Episodes {
    /// Returns the totals to which a request of this period must be added.
    pub(super) fn totals_for(&mut self, request: Period) -> &mut CauseTotals {
        while self.all.len() >= MAX_EPISODES {
            self.doublings += 1;
            for episode in std::mem::take(&mut self.all).into_values() {
                self.insert(episode);
            }
        }
        self.insert(Episode { period: request, totals: CauseTotals::default() })
    }

    /// Joins an episode with those that are near it.
    fn insert(&mut self, mut episode: Episode) -> &mut CauseTotals {
        let gap_ns = CONCURRENT_NS.saturating_mul(2_u64.saturating_pow(self.doublings));
        let near = widened(&episode.period, gap_ns);

        while let Some((&start_ns, last)) = self.all.range(..=near.end).next_back()
            && last.period.end >= near.start
            && let Some(mut known) = self.all.remove(&start_ns)
        {
            // The larger one stays in place, so that a long episode is not copied for each request.
            if known.totals.count > episode.totals.count {
                std::mem::swap(&mut known, &mut episode);
            }
            episode.totals.absorb(&known.totals);
            episode.period = hull(episode.period, known.period);
        }
        &mut self.all.entry(episode.period.start).or_insert(episode).totals
    }

    /// Iterates over the episodes in time order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Episode> {
        self.all.values()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// Returns the start in milliseconds and the number of requests of each episode.
    fn episodes(starts_ms: impl IntoIterator<Item = u64>) -> Vec<(u64, u64)> {
        let mut episodes = Episodes::default();
        for start_ms in starts_ms {
            episodes.totals_for(start_ms * MS..(start_ms + 10) * MS).count += 1;
        }
        episodes.iter().map(|it| (it.period.start / MS, it.totals.count)).collect()
    }

    #[test]
    fn a_late_request_joins_the_episodes_on_both_sides() {
        assert_eq!(episodes([0, 200, 1_000]), [(0, 1), (200, 1), (1_000, 1)]);
        assert_eq!(episodes([0, 200, 1_000, 100]), [(0, 3), (1_000, 1)]);
    }

    #[test]
    fn many_episodes_are_coarsened_and_lose_no_request() {
        let found = episodes((0..5_000).map(|at| at * at));
        assert!(found.len() <= MAX_EPISODES);
        assert_eq!(found.iter().map(|(_, requests)| requests).sum::<u64>(), 5_000);
    }
}
