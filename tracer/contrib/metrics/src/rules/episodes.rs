//! Finds the periods in which requests were slow or failed.
//!
//! The baseline of a curve is the lower quartile of its values, which a fault does not move unless it
//! lasts for three quarters of the time. An interval is abnormal if it differs from that by the ratio
//! and the floor of its signal, or exceeds its limit. Abnormal intervals that are close together form
//! a run, and the runs of all members that are long or large enough form an episode. Noise just
//! before or after an incident would join it in this way, so it is trimmed off again. The runs of a
//! lasting state are left to `conditions.rs`.

use raftlens_analysis::internal::stats::periods::{self, Period, hull, length, overlap};

use super::conditions;
use super::curve::{Curve, Curves, Interval, median_length};
use super::member::Member;
use super::signals::{DOWN, Measure, NO_LEADER, Trigger};

const SECOND_NS: u64 = 1_000_000_000;
/// Abnormal intervals that are at most this far apart belong together, in nanoseconds. Bursts of one
/// fault, such as a defragmentation of one member after another, are often seconds apart.
pub(super) const GAP_NS: u64 = 20 * SECOND_NS;
/// A run is long from this many nanoseconds of abnormal intervals on.
const LONG_NS: u64 = 10 * SECOND_NS;
/// A shorter run is large if it is as much as the floor for this many seconds. For request latency
/// that is a stall of about a second, in which etcd elects another leader.
const LARGE_S: f64 = 125.0;
/// The bursts at one end of an episode are noise if they have less than this share of the area of its
/// largest burst. It was chosen by judgement, and checked on two recordings of etcd on a busy host.
const NOISE_SHARE: f64 = 0.1;
/// Such a burst is an episode of its own from this area on, in square seconds: a rise of 50 ms, which is
/// twice that on a busy host, for a minute.
const OWN_AREA: f64 = 3.0;
/// A new cluster has its leader within this many nanoseconds.
const START_UP_NS: u64 = 30 * SECOND_NS;

/// A period in which something was wrong.
#[derive(Clone, Debug, Default)]
pub(super) struct Episode {
    pub(super) period_ns: Period,
    /// Whether it lasts for all of the input, which then has no baseline.
    pub(super) is_standing: bool,
    /// Whether it is the whole period, in which only values above their guidelines count.
    pub(super) is_guideline: bool,
    /// The latency above the baseline, summed over all requests, in seconds.
    pub(super) excess_s: f64,
    /// Whether it has more than a rise in latency, such as failures or an election.
    pub(super) has_events: bool,
    /// Its abnormal intervals of latency, and the whole runs of other signals.
    pub(super) parts: Vec<Burst>,
    /// Whether it has a lasting state, such as a member that is down.
    pub(super) has_state: bool,
    /// The periods in which it had more than that, in time order.
    pub(super) symptoms_ns: Vec<Period>,
    /// The time between samples at its start, in nanoseconds.
    pub(super) step_ns: u64,
}

/// An unbroken period in which some signal was abnormal.
#[derive(Clone, Debug)]
pub(super) struct Burst {
    period_ns: Period,
    /// The rise in latency times its duration, in square seconds; `None` if it has more than latency.
    area: Option<f64>,
}

impl Episode {
    /// Returns its size in nanoseconds. Failures lose no time that was measured, and count with their
    /// period.
    pub(super) fn weight_ns(&self) -> u64 {
        let excess_ns = (self.excess_s * 1e9) as u64;
        if self.has_events || excess_ns == 0 {
            excess_ns.max(length(&self.period_ns))
        } else {
            excess_ns
        }
    }

    /// Returns whether it is a state that clients did not notice for most of its time.
    pub(super) fn is_condition(&self) -> bool {
        self.has_state
            && self.symptoms_ns.iter().map(length).sum::<u64>() < length(&self.period_ns) / 2
    }

    pub(super) fn merge(&mut self, other: &Episode) {
        self.has_state |= other.has_state;
        self.symptoms_ns.extend_from_slice(&other.symptoms_ns);
        periods::merge(&mut self.symptoms_ns);

        self.period_ns = hull(self.period_ns.clone(), other.period_ns.clone());
        self.excess_s += other.excess_s;
        self.has_events |= other.has_events;
        self.parts.extend(other.parts.iter().cloned());
    }

    /// Removes the small bursts of latency at both ends from its period, and returns those that are
    /// small only beside it.
    fn trim(&mut self) -> Vec<Episode> {
        let mut bursts = self.parts.clone();
        bursts.sort_by_key(|burst| burst.period_ns.start);
        bursts.dedup_by(|next, last| {
            let is_joined = next.period_ns.start <= last.period_ns.end;
            if is_joined {
                last.period_ns.end = last.period_ns.end.max(next.period_ns.end);
                last.area = last.area.zip(next.area).map(|(one, other)| one + other);
            }
            is_joined
        });

        // Of many equal bursts, each has a small share of the sum, so the largest one is the measure.
        let largest = bursts.iter().filter_map(|burst| burst.area).fold(0.0, f64::max);
        let noise = largest * NOISE_SHARE;
        let first = first_beyond(bursts.iter(), noise);
        let last = first_beyond(bursts.iter().rev(), noise);
        if let Some((first, last)) = first.zip(last) {
            self.period_ns = first.period_ns.start..last.period_ns.end;
        }

        let all: f64 = bursts.iter().filter_map(|burst| burst.area).sum();
        let own_episode = |burst: Burst| {
            let area = burst.area.filter(|area| *area >= OWN_AREA)?;
            let (period_ns, excess_s) = (burst.period_ns.clone(), self.excess_s * area / all);
            let (parts, step_ns) = (vec![burst], self.step_ns);
            Some(Episode { period_ns, excess_s, parts, step_ns, ..Episode::default() })
        };
        bursts.retain(|burst| overlap(&burst.period_ns, &self.period_ns) == 0);
        bursts.into_iter().filter_map(own_episode).collect()
    }
}

/// Returns the first burst that has more than latency, or that brings the sum of the areas to `noise`.
fn first_beyond<'a>(bursts: impl Iterator<Item = &'a Burst>, noise: f64) -> Option<&'a Burst> {
    let mut sum = 0.0;
    for burst in bursts {
        let Some(area) = burst.area else { return Some(burst) };
        sum += area;
        if sum >= noise {
            return Some(burst);
        }
    }
    None
}

/// Returns the curves whose change is an incident.
pub(super) fn triggers<'a>(curves: &'a Curves<'a>) -> impl Iterator<Item = &'a Curve<'a>> {
    let has_latency = curves.has_latency();
    curves.all.iter().filter(move |curve| match curve.signal.trigger {
        Trigger::Never => false,
        Trigger::Fallback => !has_latency,
        Trigger::Latency | Trigger::Always => true,
    })
}

/// Returns the episodes of a cluster. `waits_ns` are the periods in which its callers waited for it.
pub(super) fn find(curves: &Curves<'_>, waits_ns: &[Period]) -> Vec<Episode> {
    let has_latency = curves.has_latency();
    let mut all: Vec<Episode> =
        triggers(curves).flat_map(|curve| runs(curve, &curves.cluster.sampled_ns)).collect();
    let waits = waits_ns.iter().filter(|_| !has_latency);
    all.extend(waits.map(|wait| Episode {
        period_ns: wait.clone(),
        has_events: true,
        parts: vec![Burst { period_ns: wait.clone(), area: None }],
        symptoms_ns: vec![wait.clone()],
        ..Episode::default()
    }));

    // A problem that never ends must not swallow an incident in its middle.
    let mut passing: Vec<Episode> =
        all.extract_if(.., |run| run.has_state && !run.is_standing).collect();
    all.sort_by_key(|run| (run.is_standing, run.period_ns.start));
    all.dedup_by(|next, last| {
        let is_close = next.period_ns.start <= last.period_ns.end.saturating_add(GAP_NS);
        let is_same = is_close && next.is_standing == last.is_standing;
        if is_same {
            last.merge(next);
        }
        is_same
    });

    passing.extend(all.extract_if(.., |episode| !episode.is_standing));
    all.extend(conditions::join(passing, curves.cluster.sampled_ns.end));

    all.retain(|episode| !is_start_up(curves, episode));
    let passing = all.iter_mut().filter(|episode| !episode.is_standing);
    let neighbors: Vec<Episode> = passing.flat_map(Episode::trim).collect();
    all.extend(neighbors);
    all.sort_by_key(|episode| (episode.is_standing, episode.period_ns.start));
    all
}

/// Returns the value of an interval, unless it has too few observations.
pub(super) fn value(curve: &Curve<'_>, interval: &Interval) -> Option<f64> {
    interval.sum.value().filter(|_| curve.is_reliable(interval.sum))
}

/// Returns the lower quartile of a curve's values.
pub(super) fn baseline(curve: &Curve<'_>) -> Option<f64> {
    // With a few scrapes, each interval may have a part of the fault.
    let lifetime = curve.lifetime.and_then(|sum| sum.value());
    let values = curve.intervals.iter().filter_map(|interval| value(curve, interval));
    lower_quartile(values.chain(lifetime).collect())
}

pub(super) fn lower_quartile(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len().saturating_sub(1) / 4).copied()
}

/// Returns the runs of one curve that are long or large enough.
fn runs(curve: &Curve<'_>, sampled_ns: &Period) -> Vec<Episode> {
    let signal = curve.signal;
    let counts_events = signal.measure.counts_events();

    // One dump counts the events of a whole life, which may be months.
    if counts_events && curve.member.is_one_dump {
        return Vec::new();
    }
    let Some(normal) = baseline(curve) else { return Vec::new() };

    let is_abnormal = |interval: &&Interval| {
        value(curve, interval).is_some_and(|value| match counts_events {
            true => value > 0.0,
            false => signal.is_change(normal, value) || signal.is_over_limit(value),
        })
    };
    let abnormal: Vec<&Interval> = curve.intervals.iter().filter(is_abnormal).collect();

    let runs = abnormal.chunk_by(|last, next| {
        let step_ns = length(&last.period_ns).min(length(&next.period_ns));
        next.period_ns.start - last.period_ns.end <= GAP_NS.max(step_ns)
    });
    runs.filter_map(|run| {
        let period_ns = run.first()?.period_ns.start..run.last()?.period_ns.end;
        let rise = |interval: &Interval| (interval.sum.value().unwrap_or(0.0) - normal).max(0.0);
        let area = |interval: &Interval| rise(interval) * length(&interval.period_ns) as f64 / 1e9;
        let sum = |term: &dyn Fn(&Interval) -> f64| {
            run.iter().map(|interval| term(interval)).sum::<f64>()
        };

        let is_enough = match signal.events {
            Some(least) => sum(&|interval| interval.sum.amount) >= least,
            None => {
                let is_large = signal.floor > 0.0 && sum(&area) >= signal.floor * LARGE_S;
                is_large || sum(&|interval| length(&interval.period_ns) as f64) >= LONG_NS as f64
            }
        };

        let is_latency = signal.trigger == Trigger::Latency;
        let has_no_baseline =
            signal.is_over_limit(normal) || counts_events && normal > 0.0 && run.len() > 3;
        let burst = |interval: &&Interval| Burst {
            period_ns: interval.period_ns.clone(),
            area: Some(area(interval)),
        };
        let parts = match is_latency {
            true => run.iter().map(burst).collect(),
            false => vec![Burst { period_ns: period_ns.clone(), area: None }],
        };

        // A member without a leader is in a state too, but cannot serve its clients.
        let has_state = signal.measure == Measure::Zero;
        let is_symptom = !has_state || signal.id == NO_LEADER;
        let near_ns = periods::widened(&run.first()?.period_ns, GAP_NS);
        is_enough.then(|| Episode {
            parts,
            has_state,
            symptoms_ns: Vec::from_iter(is_symptom.then(|| period_ns.clone())),
            step_ns: median_length(curve.touching(&near_ns).iter()),
            is_guideline: false,
            is_standing: has_no_baseline && length(&period_ns) >= length(sampled_ns) / 10 * 9,
            period_ns,
            excess_s: if is_latency {
                sum(&|interval| rise(interval) * interval.sum.weight)
            } else {
                0.0
            },
            has_events: signal.trigger == Trigger::Always && signal.id != DOWN,
        })
    })
    .collect()
}

/// Returns whether an episode is the first election of members that have just started.
fn is_start_up(curves: &Curves<'_>, episode: &Episode) -> bool {
    let cluster = curves.cluster;
    let has_just_started = |member: &Member| {
        let started_ns =
            member.gauge_at("start_time", 0).map(|seconds| seconds.saturating_mul(SECOND_NS));
        started_ns.is_some_and(|ns| episode.period_ns.end <= ns.saturating_add(START_UP_NS))
    };
    cluster.is_timed && cluster.members.iter().all(has_just_started)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trimmed(parts: &[(Period, Option<f64>)]) -> Period {
        let burst =
            |(period_ns, area): &(Period, _)| Burst { period_ns: period_ns.clone(), area: *area };
        let mut episode =
            Episode { parts: parts.iter().map(burst).collect(), ..Episode::default() };
        episode.trim();
        episode.period_ns
    }

    #[test]
    fn separate_noise_at_either_end_is_trimmed() {
        let parts =
            [(0..2, Some(1.0)), (9..11, Some(1.0)), (20..60, Some(99.0)), (70..72, Some(1.0))];
        assert_eq!(trimmed(&parts), 20..60);
    }

    #[test]
    fn a_fault_beside_a_far_worse_one_stays_an_episode() {
        let burst = |period_ns, area| Burst { period_ns, area: Some(area) };
        let parts = vec![burst(0..2, 1.0), burst(10..70, 6.0), burst(85..190, 900.0)];
        let mut episode = Episode { parts, ..Episode::default() };

        let neighbors = episode.trim();
        assert_eq!(episode.period_ns, 85..190);
        assert_eq!(neighbors.len(), 1);
        assert_eq!(neighbors[0].period_ns, 10..70);
    }

    #[test]
    fn a_gradual_start_an_event_and_equal_bursts_stay() {
        assert_eq!(trimmed(&[(18..20, Some(1.0)), (20..60, Some(99.0))]), 18..60);
        assert_eq!(trimmed(&[(0..2, None), (20..60, Some(99.0))]), 0..60);
        assert_eq!(trimmed(&[(0..2, Some(5.0)), (9..11, Some(5.0)), (18..20, Some(5.0))]), 0..20);
    }
}
