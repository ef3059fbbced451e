//! Thins timed intervals for a plot, in bounded memory and independently of their order.
//!
//! Each cell of a grid keeps its longest interval, and the cells double in width when there are too
//! many. This is the maximum of M4 aggregation (Jugel et al., 2014). A mean would hide the one slow
//! fsync that matters, and would be a mark that nothing recorded.

use std::collections::BTreeMap;

use raftlens_model::TraceId;
use raftlens_model::sketch::Sketch;

use super::periods::{Period, length};

/// Maximum number of cells of a lane: one per pixel of a screen.
const MAX_COLUMNS: usize = 1_024;
/// Maximum number of cells of a scatter plot: about as many dots as fill it.
const MAX_DOTS: usize = 4_096;
/// The number of rows of a scatter plot per doubling of the length.
const ROWS_PER_OCTAVE: f64 = 4.0;

/// An interval that was kept. Sorts by length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Peak {
    pub(crate) length_ns: u64,
    pub(crate) start_ns: u64,
    pub(crate) trace_id: TraceId,
}

impl Peak {
    pub(crate) fn period(&self) -> Period {
        self.start_ns..self.start_ns + self.length_ns
    }
}

/// Some of many intervals, and the lengths of all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Peaks {
    /// By column and row.
    cells: BTreeMap<(u64, u32), Peak>,
    /// The binary logarithm of the width of a column, in nanoseconds.
    width_bits: u32,
    /// Whether the grid has rows by length, so that short intervals stay below the long ones.
    has_rows: bool,
    pub(crate) lengths: Sketch,
}

impl Peaks {
    /// Returns an empty scatter plot.
    pub(crate) fn scatter() -> Peaks {
        Peaks { has_rows: true, ..Peaks::default() }
    }

    pub(crate) fn add(&mut self, period: &Period, trace_id: TraceId) {
        self.lengths.add(length(period));
        self.keep(Peak { length_ns: length(period), start_ns: period.start, trace_id });
    }

    pub(crate) fn merge(&mut self, other: &Peaks) {
        self.lengths.merge(&other.lengths);
        other.iter().for_each(|peak| self.keep(*peak));
    }

    /// Iterates over the kept intervals, column by column.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Peak> {
        self.cells.values()
    }

    fn keep(&mut self, peak: Peak) {
        self.insert(peak);

        let limit = if self.has_rows { MAX_DOTS } else { MAX_COLUMNS };
        while self.cells.len() > limit {
            self.width_bits += 1;
            for peak in std::mem::take(&mut self.cells).into_values() {
                self.insert(peak);
            }
        }
    }

    fn insert(&mut self, peak: Peak) {
        let row =
            if self.has_rows { (peak.length_ns as f64).log2() * ROWS_PER_OCTAVE } else { 0.0 };
        let kept = self.cells.entry((peak.start_ns >> self.width_bits, row as u32)).or_insert(peak);
        *kept = peak.max(*kept);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_interval_survives_in_any_order() {
        let periods: Vec<Period> = (0..20_000)
            .map(|n| n * 1_000..n * 1_000 + if n == 777 { 900 } else { n % 7 })
            .collect();
        let (mut forward, mut backward) = (Peaks::default(), Peaks::default());
        periods.iter().for_each(|period| forward.add(period, TraceId(1)));
        periods.iter().rev().for_each(|period| backward.add(period, TraceId(1)));

        assert!(forward.iter().eq(backward.iter()));
        assert!((MAX_COLUMNS / 2..=MAX_COLUMNS).contains(&forward.iter().count()));
        assert_eq!(forward.iter().max().unwrap().period(), periods[777]);
        assert_eq!(forward.lengths.count(), 20_000);
    }
}
