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
        let [with, without] = [self.p99_ns, self.p99_without_ns].map(duration);
        if with == without {
            return write!(f, "{of}p99 would still be {with}");
        }
        write!(f, "{of}p99 {with} -> about {without}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_estimate_without_gain_promises_none() {
        let text = |p99_without_ns| {
            Estimate { population: Population::Reads, p99_ns: 40_600_000, p99_without_ns }
                .to_string()
        };
        assert_eq!(text(40_599_000), "p99 would still be 40.6 ms");
        assert_eq!(text(1_500_000), "p99 40.6 ms -> about 1.50 ms");
    }
}
