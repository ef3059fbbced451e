//! Detects the pauses of a process that few requests are in, by the backlog that follows them.
//!
//! While an entry service is paused, its requests wait in socket buffers and have no span yet. When it
//! resumes, they all start at once. Each silence and its burst are tested against a Poisson process.
//! Clients that send batches look the same, so the traffic must also be steady at other times, and keep
//! its mean rate.

use std::ops::Range;

use raftlens_analysis::internal::stats::ln_binomial_tail;
use raftlens_analysis::internal::tuning::TUNING;

use crate::tuning::SERVICE_TUNING;

/// A backlog is accepted within 1/N of the pause that caused it.
const BURST_DIVISOR: u64 = 4;
/// The fewest requests of a backlog, and the fewest that would have arrived during its pause.
const MIN_BACKLOG: usize = 3;
/// At least 1/N of the requests must come before the first pause or after the last.
const STEADY_DIVISOR: usize = 5;

/// Returns the time after a pause in which its backlog starts.
pub(super) fn burst(pause: &Range<u64>) -> Range<u64> {
    pause.end..pause.end.saturating_add((pause.end - pause.start) / BURST_DIVISOR)
}

/// Returns the pauses of at least `least_ns`, given the sorted span boundaries and request starts of a
/// process. All are in nanoseconds.
pub(super) fn find(events: &[u64], arrivals: &[u64], least_ns: u64) -> Vec<Range<u64>> {
    let [first_ns, .., last_ns] = *arrivals else { return Vec::new() };
    let (all, period_ns) = (arrivals.len(), (last_ns - first_ns).max(1) as f64);
    let within = |period: &Range<u64>| {
        arrivals.partition_point(|ns| *ns < period.end)
            - arrivals.partition_point(|ns| *ns < period.start)
    };
    let share = |period: &Range<u64>| (period.end - period.start) as f64 / period_ns;

    let (mut pauses, mut significant) = (Vec::new(), 0);
    for pause in events
        .windows(2)
        .map(|pair| pair[0]..pair[1])
        .filter(|pause| pause.end - pause.start >= least_ns)
    {
        let (missed, backlog) = (share(&pause) * all as f64, within(&burst(&pause)));
        if missed < MIN_BACKLOG as f64
            || backlog < MIN_BACKLOG
            || (backlog as f64) < missed / 2.0
            || share(&pause) >= 1.0
        {
            continue;
        }

        // The expected number of such pauses by chance. The first request only ends the silence.
        let ln_expected = (all as f64).ln() - missed
            + ln_binomial_tail(backlog as u64 - 1, all as u64, share(&burst(&pause)));
        significant += usize::from(ln_expected < TUNING.alpha.ln());
        pauses.extend((ln_expected < -1.0).then_some(pause));
    }

    let Some((first, last)) = pauses.first().zip(pauses.last()) else { return pauses };
    let incident = first.start..burst(last).end;
    let (inside, outside) = (within(&incident), all - within(&incident));
    let rate_ratio =
        (inside as f64 / share(&incident)) / (outside as f64 / (1.0 - share(&incident)));
    let is_steady =
        outside >= all / STEADY_DIVISOR && rate_ratio.ln().abs() < SERVICE_TUNING.volume_ratio.ln();
    if significant >= TUNING.min_requests && is_steady { pauses } else { Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// Returns the pauses of 30 s of requests, of which those in `paused_ms` are held for up to 500 ms.
    fn pauses(paused_ms: Range<u64>) -> usize {
        let held = |ms: u64| {
            if paused_ms.contains(&ms) { ms.next_multiple_of(500) * MS + ms } else { ms * MS }
        };
        let arrivals: Vec<u64> = (0..600).map(|at| held(at * 50 + 1)).collect();
        find(&arrivals, &arrivals, 10 * MS).len()
    }

    #[test]
    fn bursts_are_pauses_only_in_steady_traffic() {
        assert_eq!([pauses(0..0), pauses(10_000..15_000), pauses(0..30_000)], [0, 10, 0]);
    }
}
