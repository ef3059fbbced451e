//! Chooses the periods that are fetched, and their steps.
//!
//! A range of a few hours is read at the scrape interval. A longer one is read at a coarse step, and
//! then again around the times at which something may have happened.

use std::ops::Range;

/// The number of samples that one pass over all series should have at most, which takes 100 MB.
const SAMPLES_MAX: u64 = 6_000_000;
/// The least and the greatest number of steps of the first pass; Prometheus allows 11,000.
const STEPS: [u64; 2] = [60, 1_440];
/// The greatest number of steps of the second pass: an incident of minutes takes about a hundred.
const FINE_STEPS_MAX: u64 = 3_000;
/// The usual scrape interval in seconds. A longer step is coarse.
const FINE_STEP_S: u64 = 15;
/// Steps that divide the usual scrape intervals, so that equal intervals stay equal, in seconds.
const SHORT_STEPS_S: [u64; 5] = [1, 2, 3, 5, FINE_STEP_S];
/// The time before an incident that is read finely, in seconds: two of Kubernetes' compactions.
const LEAD_S: u64 = 11 * 60;
/// A long suspect period is read in parts of this many seconds, as far as the steps last.
const PART_S: u64 = 3_600;

/// The period of one range query, in seconds since the Unix epoch. Its end is its last step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Grid {
    pub(super) period_s: Range<u64>,
    pub(super) step_s: u64,
}

impl Grid {
    /// Returns the first pass over a period, for this number of series.
    pub(super) fn over(period_s: &Range<u64>, series: u64) -> Grid {
        let steps = (SAMPLES_MAX / series.max(1)).clamp(STEPS[0], STEPS[1]);
        let length_s = period_s.end - period_s.start;

        let least_s = length_s.div_ceil(steps);
        let short_s = SHORT_STEPS_S.into_iter().find(|step_s| *step_s >= least_s);
        let step_s = short_s.unwrap_or(least_s.next_multiple_of(FINE_STEP_S));

        // Steps are aligned to the clock, so that a sample has the same time whenever it is asked for.
        let end_s = period_s.end - period_s.end % step_s.min(FINE_STEP_S);
        let start_s = end_s.saturating_sub(length_s.next_multiple_of(step_s));
        Grid { period_s: start_s..end_s, step_s }
    }

    pub(super) fn steps(&self) -> u64 {
        (self.period_s.end - self.period_s.start) / self.step_s + 1
    }

    pub(super) fn is_coarse(&self) -> bool {
        self.step_s > FINE_STEP_S
    }

    /// Returns the second pass, in time order. `suspects_s` are the periods to read, the most
    /// important first. Each result begins just after a step of this grid, and ends on one.
    pub(super) fn around(&self, suspects_s: &[Range<u64>], series: u64) -> Vec<Grid> {
        let budget_s = (SAMPLES_MAX * 2 / series.max(1)).min(FINE_STEPS_MAX) * FINE_STEP_S;

        let mut chosen: Vec<Range<u64>> = Vec::new();
        for suspect_s in suspects_s {
            for start_s in suspect_s.clone().step_by(PART_S as usize) {
                let part_s = start_s.saturating_sub(LEAD_S)..suspect_s.end.min(start_s + PART_S);
                let with_part = self.merged(&chosen, &part_s);
                if with_part.iter().map(|period| period.end - period.start).sum::<u64>() > budget_s
                {
                    break;
                }
                chosen = with_part;
            }
        }

        let fine = |period_s: Range<u64>| Grid {
            period_s: period_s.start + FINE_STEP_S..period_s.end,
            step_s: FINE_STEP_S,
        };
        chosen.into_iter().filter(|period_s| !period_s.is_empty()).map(fine).collect()
    }

    /// Adds a period, extended to whole steps, to disjoint ones.
    fn merged(&self, periods_s: &[Range<u64>], new_s: &Range<u64>) -> Vec<Range<u64>> {
        let Range { start: first_s, end: last_s } = self.period_s;
        let offset_s = |time_s: u64| time_s.clamp(first_s, last_s) - first_s;
        let start_s = first_s + offset_s(new_s.start) / self.step_s * self.step_s;
        let end_s = (first_s + offset_s(new_s.end).next_multiple_of(self.step_s)).min(last_s);

        let mut all = periods_s.to_vec();
        all.push(start_s..end_s);
        all.sort_unstable_by_key(|period_s| period_s.start);

        // A single coarse step between fine ones would look like a gap in the samples.
        all.dedup_by(|next, last| {
            let is_close = next.start <= last.end + self.step_s;
            if is_close {
                last.end = last.end.max(next.end);
            }
            is_close
        });
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WEEK_S: u64 = 604_800;

    #[test]
    fn an_hour_is_read_once_and_a_week_again_around_its_suspects() {
        assert_eq!(Grid::over(&(0..5_400), 500).step_s, 5);

        let week = Grid::over(&(0..WEEK_S), 500);
        let fine = week.around(&[84_000..84_420, 4_200..4_620, 5_460..5_880], 500);
        let periods: Vec<_> = fine.iter().map(|grid| grid.period_s.clone()).collect();
        assert_eq!((week.step_s, periods), (420, vec![3_375..5_880, 83_175..84_420]));
    }

    #[test]
    fn the_steps_do_not_depend_on_the_second_of_asking() {
        for (length_s, shift_s) in [(7_260, 1), (7_260, 14), (WEEK_S, 7)] {
            let grid = |shift_s| Grid::over(&(9_000 + shift_s..9_000 + length_s + shift_s), 500);
            assert_eq!(grid(shift_s), grid(0));
        }
    }

    #[test]
    fn the_second_pass_keeps_to_its_steps() {
        let fine = Grid::over(&(0..WEEK_S), 500).around(&[0..WEEK_S, 1..2], 500);
        let steps: u64 = fine.iter().map(Grid::steps).sum();
        assert!((FINE_STEPS_MAX / 2..=FINE_STEPS_MAX).contains(&steps), "{steps}");
    }
}
