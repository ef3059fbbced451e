//! Finds the blind periods of a cluster, in which no member has samples. They are neither an all-clear
//! nor an outage.

use raftlens_analysis::internal::stats::periods::{self, Period, complement, length, widened};

use super::member::{Cluster, Member, SeriesKey};
use super::restarts;
use crate::readers::known_metrics;

const SECOND_NS: u64 = 1_000_000_000;
/// A gap is over this many times as long as the intervals beside it, so one lost scrape is none.
const STEPS: u64 = 3;
/// The least and the greatest time for which the newest sample may be late, in nanoseconds: three usual
/// scrapes, and twice the time after which Prometheus takes a series for stale.
const LATE_NS: [u64; 2] = [45 * SECOND_NS, 600 * SECOND_NS];

/// Records the blind periods, and discards the failed scrapes that only they explain.
pub(super) fn apply(cluster: &mut Cluster) {
    let end_ns = cluster.range_ns.end;
    let mut seen_ns: Vec<Period> =
        cluster.members.iter().flat_map(|member| seen_ns(member, end_ns)).collect();
    periods::merge(&mut seen_ns);

    let Some(first) = seen_ns.first() else { return };
    cluster.blind_ns = complement(&seen_ns, &(first.start..end_ns));
    cluster.blind_ns.retain(|blind_ns| length(blind_ns) >= LATE_NS[0]);

    // If the only member does not respond, it is more likely down than Prometheus is cut off.
    if cluster.members.len() > 1 {
        for member in &mut cluster.members {
            forget_failed_scrapes(member, &cluster.blind_ns);
        }
    }
}

/// Returns the periods in which a member has samples without a gap, up to `end_ns`.
fn seen_ns(member: &Member, end_ns: u64) -> Vec<Period> {
    let is_own = |series: &SeriesKey| {
        !known_metrics().iter().any(|metric| metric.key == series.key && !metric.is_of_store())
    };
    let own = member.series.iter().filter(|(series, _)| is_own(series));
    let Some(points) = own.map(|(_, points)| points).max_by_key(|points| points.len()) else {
        return Vec::new();
    };
    let intervals: Vec<Period> = points.windows(2).map(|pair| pair[0].0..pair[1].0).collect();

    // A long range has several steps, and its first interval may be the only coarse one.
    let is_gap = |index: usize| {
        let Some(before) = index.checked_sub(1).map(|before| &intervals[before]) else {
            return false;
        };
        let step_ns = length(before).max(intervals.get(index + 1).map_or(0, length));
        length(&intervals[index]) > step_ns.saturating_mul(STEPS)
    };
    let kept = (0..intervals.len()).filter(|index| !is_gap(*index));
    let mut seen_ns: Vec<Period> = kept.map(|index| intervals[index].clone()).collect();

    let step_ns = seen_ns.last().map_or(u64::MAX, length);
    let late_ns = step_ns.saturating_mul(STEPS).clamp(LATE_NS[0], LATE_NS[1]);
    let last_ns = points.last().map(|(ns, _)| *ns);
    seen_ns.extend(last_ns.filter(|ns| end_ns.saturating_sub(*ns) <= late_ns).map(|ns| ns..end_ns));
    seen_ns
}

/// Returns whether a period without samples of one member lies in a blind period. Members are scraped at
/// different times, so it may be a little longer.
pub(super) fn explains(blind_ns: &[Period], period_ns: &Period) -> bool {
    let mut all = blind_ns.iter().map(|blind_ns| widened(blind_ns, LATE_NS[0]));
    all.any(|blind_ns| blind_ns.start <= period_ns.start && period_ns.end <= blind_ns.end)
}

/// Keeps the failed scrapes of a member that was down for longer, or that has restarted.
fn forget_failed_scrapes(member: &mut Member, blind_ns: &[Period]) {
    if blind_ns.is_empty() {
        return;
    }
    let restarts = restarts::of_member(member);
    let Some(points) = member.series.get_mut(&SeriesKey::new("up", "", None)) else { return };

    let is_explained = |run: &[(u64, u64)]| {
        let period_ns = run[0].0..run[run.len() - 1].0;
        let near_ns = widened(&period_ns, LATE_NS[0]);
        run[0].1 == 0
            && explains(blind_ns, &period_ns)
            && !restarts.iter().any(|restart| near_ns.contains(&restart.seen_ns))
    };
    let runs = points.chunk_by(|one, next| one.1 == next.1);
    *points = runs.filter(|run| !is_explained(run)).flatten().copied().collect();
}
