//! A horizontal time axis.

use std::ops::Range;

use raftlens_model::internal::duration::write_duration;

/// Maps a period in nanoseconds to the pixels from `left` to `right`.
#[derive(Clone, Debug)]
pub(crate) struct Scale {
    pub(crate) time_ns: Range<u64>,
    pub(crate) left: f64,
    pub(crate) right: f64,
}

impl Scale {
    pub(crate) fn length_ns(&self) -> u64 {
        self.time_ns.end.saturating_sub(self.time_ns.start).max(1)
    }

    /// Returns the x of a time; one outside the period is at its nearer end.
    pub(crate) fn x(&self, ns: u64) -> f64 {
        let along = ns.saturating_sub(self.time_ns.start) as f64 / self.length_ns() as f64;
        self.left + along.min(1.0) * (self.right - self.left)
    }
}

/// Returns the least of 1, 2, 5, 10, 20 and so on that is at least `least`.
pub(crate) fn round_step(least: u64) -> u64 {
    let decade = 10_u64.pow(least.max(1).ilog10());
    let mut steps = [1, 2, 5, 10].into_iter().map(|factor| decade.saturating_mul(factor));
    steps.find(|step| *step >= least).unwrap_or(u64::MAX)
}

/// Writes the duration of a tick, without zeros after the decimal point.
pub(crate) fn round_duration(ns: u64) -> String {
    if ns == 0 {
        return "0".to_owned();
    }
    write_duration(ns).replace(".00 ", " ").replace(".0 ", " ")
}
