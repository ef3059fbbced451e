//! Detects that the Raft loop did not run, from the gaps between its calls.
//!
//! The host ticks at a fixed interval, so a gap of more than two intervals between any two calls
//! means that the loop was blocked or off-CPU. The interval is the median of recent ones, which
//! tolerates late ticks and the bursts that follow them.

use std::time::{Duration, Instant};

/// The number of tick intervals in the median.
const INTERVALS: usize = 9;
/// Minimum stall that is reported: above the scheduling delays of a busy machine.
const MIN_STALL: Duration = Duration::from_millis(50);

#[derive(Debug, Default)]
pub(crate) struct StallDetector {
    intervals: [Duration; INTERVALS],
    ticks: usize,
    last_tick: Option<Instant>,
    last_call: Option<Instant>,
    /// `None` until enough ticks have been seen.
    threshold: Option<Duration>,
}

impl StallDetector {
    /// Records a call at `now`. Returns the time since the previous one if that was a stall.
    pub(crate) fn call(&mut self, now: Instant) -> Option<Duration> {
        let gap = now.saturating_duration_since(self.last_call.replace(now)?);
        (gap > self.threshold?).then_some(gap)
    }

    /// Records a tick at `now`.
    pub(crate) fn tick(&mut self, now: Instant) {
        let Some(last) = self.last_tick.replace(now) else { return };
        self.intervals[self.ticks % INTERVALS] = now.saturating_duration_since(last);
        self.ticks = self.ticks.wrapping_add(1);
        if self.ticks >= INTERVALS {
            let mut sorted = self.intervals;
            sorted.sort_unstable();
            self.threshold = Some(MIN_STALL.max(sorted[INTERVALS / 2].saturating_mul(2)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_gap_of_more_than_two_ticks_is_a_stall() {
        let (mut detector, mut now) = (StallDetector::default(), Instant::now());
        let mut tick_after = |ms| {
            now += Duration::from_millis(ms);
            let stall = detector.call(now);
            detector.tick(now);
            stall.map(|gap| gap.as_millis())
        };
        assert_eq!([100; 12].map(&mut tick_after), [None; 12]);
        let gaps = [190, 400, 0, 0, 0, 100, 201];
        assert_eq!(gaps.map(tick_after), [None, Some(400), None, None, None, None, Some(201)]);
    }
}
