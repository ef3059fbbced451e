//! What a fix of one finding would gain.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::budget::Population;
use super::figures::duration;

/// The p99 latency with and without a finding. It displays as `p99 172 ms -> about 1.1 ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Estimate {
    /// The requests that it is about.
    pub population: Population,
    /// Their measured p99, in nanoseconds.
    pub p99_ns: u64,
    /// Their estimated p99 without the finding, in nanoseconds.
    pub p99_without_ns: u64,
}

impl fmt::Display for Estimate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let of = if self.population == Population::Writes { "write " } else { "" };
        write!(f, "{of}p99 {} -> about {}", duration(self.p99_ns), duration(self.p99_without_ns))
    }
}
