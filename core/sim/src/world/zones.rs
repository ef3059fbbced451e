//! Availability zones, between which a message takes longer.

use rand::RngExt;
use rand::rngs::SmallRng;

/// The zones of a world. Its nodes take them in turn, so n1 and n4 share one of three.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Zones {
    /// The number of zones.
    pub count: u64,
    /// The least time of a message between two of them, in nanoseconds.
    pub latency_ns: u64,
    /// Such a message takes up to this many nanoseconds more, drawn uniformly.
    pub jitter_ns: u64,
}

impl Default for Zones {
    /// One zone. The latency is a usual one within a cloud region.
    fn default() -> Self {
        Zones { count: 1, latency_ns: 1_000_000, jitter_ns: 0 }
    }
}

impl Zones {
    /// Draws the time of a message between two nodes, in nanoseconds; `None` if they share a zone.
    pub(crate) fn transit_ns(self, from: u64, to: u64, rng: &mut SmallRng) -> Option<u64> {
        if (from - 1) % self.count == (to - 1) % self.count {
            return None;
        }

        let jitter_ns = if self.jitter_ns > 0 { rng.random_range(0..self.jitter_ns) } else { 0 };
        Some(self.latency_ns + jitter_ns)
    }
}
