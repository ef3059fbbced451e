//! Decides when the next version of a file is due. It reads no clock.
//!
//! A program that makes progress gets a version every few seconds. One that does not may hang, so its open calls
//! must go on ageing. It may as well be an idle server, so those versions come at growing intervals, within a budget.

use std::time::{Duration, Instant};

use raftlens_record::internal::ChartProgress;

/// The time until the first version, and between the first two: less than it takes to press Ctrl-C.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);
/// The limit to which the interval doubles: about the time to switch to the terminal and press Ctrl-C.
const MAX_INTERVAL: Duration = Duration::from_secs(2);
/// Writing a file takes at most 1/N of one core.
const LOAD_DIVISOR: u32 = 20;
/// Without progress, a version is due once the idle time has grown by 1/N. An idle day then has about 45.
const AGEING_DIVISOR: u32 = 4;
/// Those versions may take this time, which is enough for the first seconds of a hang in an unoptimized build.
const AGEING_ALLOWANCE: Duration = Duration::from_millis(250);
/// Beyond that, they take at most 1/N of the idle time.
const IDLE_LOAD_DIVISOR: u32 = 100;

/// The times of the versions of one file.
pub(crate) struct Schedule {
    next_check: Instant,
    interval: Duration,
    /// The time that the latest version took.
    cost: Duration,
    /// `None` before the first version.
    idle: Option<IdlePeriod>,
}

/// The period since the program was last seen to make progress.
struct IdlePeriod {
    progress: ChartProgress,
    start: Instant,
    /// Its length at the latest version.
    written_at: Duration,
    /// The expected time of all its versions but the first.
    spent: Duration,
}

impl Schedule {
    pub(crate) fn new(now: Instant) -> Schedule {
        Schedule {
            next_check: now + FIRST_INTERVAL,
            interval: FIRST_INTERVAL,
            cost: Duration::ZERO,
            idle: None,
        }
    }

    /// Whether it is time to ask for the program's progress, which takes a scan of its open spans.
    pub(crate) fn is_check_due(&self, now: Instant) -> bool {
        now >= self.next_check
    }

    /// Whether the file needs a new version.
    pub(crate) fn is_outdated(&self, now: Instant, progress: ChartProgress) -> bool {
        let Some(idle) = self.idle.as_ref().filter(|idle| idle.progress == progress) else {
            return true;
        };
        if !progress.has_open_span() {
            return false;
        }

        let length = now.saturating_duration_since(idle.start);
        let has_aged = length >= idle.written_at + idle.written_at / AGEING_DIVISOR;
        let budget = AGEING_ALLOWANCE + length / IDLE_LOAD_DIVISOR;
        has_aged && idle.spent + self.cost <= budget
    }

    /// Notes a check that has led to no version.
    pub(crate) fn postpone(&mut self, now: Instant) {
        self.next_check = now + self.interval;
    }

    /// Notes the start of a version.
    pub(crate) fn note_start(&mut self, now: Instant, progress: ChartProgress) {
        self.postpone(now);
        match &mut self.idle {
            Some(idle) if idle.progress == progress => {
                idle.written_at = now.saturating_duration_since(idle.start);
                idle.spent += self.cost;
            }
            idle => {
                let (written_at, spent) = (Duration::ZERO, Duration::ZERO);
                *idle = Some(IdlePeriod { progress, start: now, written_at, spent });
            }
        }
    }

    /// Notes the end of a version that took `cost`.
    pub(crate) fn note_end(&mut self, now: Instant, cost: Duration) {
        self.cost = cost;
        self.next_check = now + self.interval.max(cost * LOAD_DIVISOR);
        self.interval = MAX_INTERVAL.min(self.interval * 2);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HANG: ChartProgress = ChartProgress::new(1, true);
    const DAY: Duration = Duration::from_secs(86_400);

    /// Returns the start times of the versions of a run, if each takes `cost`.
    fn versions(
        length: Duration,
        cost: Duration,
        progress_at: impl Fn(Duration) -> ChartProgress,
    ) -> Vec<Duration> {
        let start = Instant::now();
        let mut schedule = Schedule::new(start);
        let mut times = Vec::new();

        while schedule.next_check < start + length {
            let now = schedule.next_check;
            let progress = progress_at(now - start);
            if schedule.is_outdated(now, progress) {
                times.push(now - start);
                schedule.note_start(now, progress);
                schedule.note_end(now + cost, cost);
            } else {
                schedule.postpone(now);
            }
        }
        times
    }

    #[test]
    fn a_hang_is_never_much_older_than_its_file_and_a_day_has_few_versions() {
        let times = versions(DAY, Duration::from_millis(20), |_| HANG);
        assert!(times.len() < 60 && times[times.len() - 1] > DAY * 3 / 4, "{times:?}");

        for pair in times.windows(2) {
            assert!(pair[1] - pair[0] < pair[0] / 4 + MAX_INTERVAL * 2, "{times:?}");
        }
    }

    #[test]
    fn a_large_chart_ages_within_a_hundredth_of_the_idle_time() {
        let cost = Duration::from_secs(1);
        let times = versions(DAY, cost, |_| HANG);
        assert!(times[times.len() - 1] > DAY * 3 / 4, "{times:?}");

        for (count, time) in (0..).zip(&times) {
            assert!(cost * count <= AGEING_ALLOWANCE + *time / 100, "{times:?}");
        }
    }

    #[test]
    fn without_an_open_span_an_idle_program_has_one_version() {
        let times = versions(DAY, Duration::from_millis(20), |_| ChartProgress::new(1, false));
        assert_eq!(times, [FIRST_INTERVAL]);
    }

    #[test]
    fn a_hang_after_a_long_idle_period_is_drawn_and_ages_at_once() {
        let progress_at = |time| if time < DAY { ChartProgress::new(0, true) } else { HANG };
        let times = versions(DAY + Duration::from_secs(8), Duration::from_millis(20), progress_at);
        assert!(times.iter().filter(|time| **time >= DAY).count() >= 3, "{times:?}");
    }
}
