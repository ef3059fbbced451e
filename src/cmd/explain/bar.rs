//! Draws intervals of a request as a bar of text, whose length is their time.

use std::cmp::Reverse;
use std::ops::Range;

/// The cells of a whole request, so that a row fits 100 columns.
const WIDTH: usize = 20;

/// Fills as many cells of the time axis as the intervals cover together: those that they cover most. Less
/// than half a cell is a thin mark.
pub(super) fn bar(periods_ns: impl Iterator<Item = Range<u64>>, axis_ns: &Range<u64>) -> String {
    let length_ns = axis_ns.end.saturating_sub(axis_ns.start).max(1) as f64;
    let position = |ns: u64| ns.saturating_sub(axis_ns.start) as f64 / length_ns * WIDTH as f64;
    let mut periods_ns: Vec<Range<u64>> = periods_ns.collect();
    periods_ns.sort_by_key(|period| period.start);
    let Some(first) = periods_ns.first() else { return String::new() };

    // Parallel spans cover their time once.
    let (mut covered, mut reached) = ([0.0; WIDTH], 0.0_f64);
    for period in &periods_ns {
        let (from, to) = (position(period.start).max(reached), position(period.end));
        for (cell, part) in covered.iter_mut().enumerate() {
            *part += (to.min(cell as f64 + 1.0) - from.max(cell as f64)).max(0.0);
        }
        reached = reached.max(to);
    }

    let start = (position(first.start) as usize).min(WIDTH - 1);
    let mut order: Vec<usize> = (0..WIDTH).collect();
    order.sort_by_key(|cell| Reverse(((covered[*cell] * 1e6) as u64, *cell == start)));

    let (mut cells, filled) = ([' '; WIDTH], covered.iter().sum::<f64>().round() as usize);
    cells[order[0]] = '▏';
    order.iter().take(filled).for_each(|cell| cells[*cell] = '█');
    cells.iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_is_as_long_as_its_time() {
        let drawn = |periods: &[(u64, u64)]| {
            bar(periods.iter().map(|(from, to)| *from..*to), &(0..2_000)).trim_end().to_owned()
        };

        assert_eq!(drawn(&[(200, 500)]), "  ███");
        assert_eq!(drawn(&[(200, 500), (200, 500)]), "  ███");
        assert_eq!(drawn(&[(0, 5), (300, 310), (1_900, 1_901)]), "   ▏");

        let short: Vec<(u64, u64)> = (0..20).map(|at| (at * 100, at * 100 + 10)).collect();
        assert_eq!(drawn(&short).matches('█').count(), 2);
    }
}
