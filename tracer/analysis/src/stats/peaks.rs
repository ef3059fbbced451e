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
pub struct Peak {
    pub length_ns: u64,
    pub(crate) start_ns: u64,
    pub trace_id: TraceId,
}

impl Peak {
    pub fn period(&self) -> Period {
        self.start_ns..self.start_ns + self.length_ns
    }
}

/// The longest of the intervals in one cell of the grid, and their number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cell {
    peak: Peak,
    count: u64,
}

/// Some of many intervals, and the lengths of all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peaks {
    /// By column and row. Until a scatter plot is first thinned, each trace has its own cell.
    cells: BTreeMap<(u64, u32, Option<TraceId>), Cell>,
    /// The binary logarithm of the width of a column, in nanoseconds.
    width_bits: u32,
    /// Whether the grid has rows by length, so that short intervals stay below the long ones.
    has_rows: bool,
    pub lengths: Sketch,
}

impl Peaks {
    /// Returns an empty scatter plot.
    pub fn scatter() -> Peaks {
        Peaks { has_rows: true, ..Peaks::default() }
    }

    pub fn add(&mut self, period: &Period, trace_id: TraceId) {
        self.lengths.add(length(period));
        let peak = Peak { length_ns: length(period), start_ns: period.start, trace_id };
        self.keep(Cell { peak, count: 1 });
    }

    pub fn merge(&mut self, other: &Peaks) {
        self.lengths.merge(&other.lengths);
        other.cells.values().for_each(|cell| self.keep(*cell));
    }

    /// Returns the intervals that `is_first` accepts, and the others. Those that were not kept go with
    /// the longest of their cell, so the two counts add up to that of all.
    pub(crate) fn partition(&self, is_first: impl Fn(&Peak) -> bool) -> [Peaks; 2] {
        let mut parts = [(); 2].map(|()| Peaks { has_rows: self.has_rows, ..Peaks::default() });
        for cell in self.cells.values() {
            let part = &mut parts[usize::from(!is_first(&cell.peak))];
            part.lengths.add_many(cell.peak.length_ns, cell.count);
            part.keep(*cell);
        }
        parts
    }

    /// Iterates over the kept intervals, column by column.
    pub fn iter(&self) -> impl Iterator<Item = &Peak> {
        self.cells.values().map(|cell| &cell.peak)
    }

    fn keep(&mut self, cell: Cell) {
        self.insert(cell);

        let limit = if self.has_rows { MAX_DOTS } else { MAX_COLUMNS };
        while self.cells.len() > limit {
            self.width_bits += 1;
            for cell in std::mem::take(&mut self.cells).into_values() {
                self.insert(cell);
            }
        }
    }

    fn insert(&mut self, Cell { peak, count }: Cell) {
        let row =
            if self.has_rows { (peak.length_ns as f64).log2() * ROWS_PER_OCTAVE } else { 0.0 };
        let trace_id = (self.has_rows && self.width_bits == 0).then_some(peak.trace_id);
        let kept = self
            .cells
            .entry((peak.start_ns >> self.width_bits, row as u32, trace_id))
            .or_insert(Cell { peak, count: 0 });
        *kept = Cell { peak: peak.max(kept.peak), count: kept.count + count };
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

    #[test]
    fn a_partition_separates_requests_that_began_together() {
        let mut all = Peaks::scatter();
        all.add(&(0..100), TraceId(1));
        all.add(&(0..101), TraceId(2));

        let parts = all.partition(|peak| peak.trace_id == TraceId(1));
        assert_eq!(parts.map(|part| part.lengths.count()), [1, 1]);
    }

    #[test]
    fn a_partition_counts_the_intervals_that_were_not_kept() {
        let mut all = Peaks::scatter();
        for start_ns in (0..9_000).chain(1_000_000..1_003_000) {
            all.add(&(start_ns..start_ns + 5), TraceId(1));
        }

        let parts = all.partition(|peak| peak.start_ns < 500_000);
        assert_eq!(parts.map(|part| part.lengths.count()), [9_000, 3_000]);
    }
}
