//! A node's Prometheus counters and histograms, from one dump or as the difference of two.

use std::collections::BTreeMap;
use std::fmt;

use raftlens_formats::logs::known_metrics;
use raftlens_model::duration::write_duration;

use crate::detect::metrics::member::{DUMP_TIMES_NS, Member, Points, SeriesKey};
use crate::stats::periods::Period;

/// Fewer samples than this have no percentile or mean that could be a finding.
pub(super) const SAMPLES_MIN: u64 = 10;

/// The metrics of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Metrics {
    series: Vec<Series>,
    /// The first and the last dump, if there are several.
    ends: Option<Box<[Metrics; 2]>>,
}

/// A histogram or, with a single bucket, a counter or gauge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Series {
    key: String,
    /// The value of the label that distinguishes it from other series of the metric.
    pub(super) label: String,
    /// Upper bounds in nanoseconds (`u64::MAX` for `+Inf`), with cumulative counts.
    buckets: Vec<(u64, u64)>,
}

/// The bucket that holds a quantile. Its bounds are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Quantile {
    /// 0 for the first bucket.
    pub(super) above_ns: u64,
    /// Twice the lower bound for the bucket `+Inf`.
    pub(super) at_most_ns: u64,
    is_unbounded: bool,
}

impl fmt::Display for Quantile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_unbounded {
            true => write!(f, "> {}", write_duration(self.above_ns)),
            false => write!(f, "<= {}", write_duration(self.at_most_ns)),
        }
    }
}

impl Series {
    /// Returns the number of observations, or the value of a counter or gauge.
    pub(super) fn count(&self) -> u64 {
        self.buckets.last().map_or(0, |(_, count)| *count)
    }

    /// Returns the bucket of a percentile, or `None` without observations.
    pub(super) fn percentile(&self, percent: u64) -> Option<Quantile> {
        let rank = u128::from(self.count()) * u128::from(percent);
        let index = self.buckets.iter().position(|(_, count)| u128::from(*count) * 100 >= rank)?;
        let above_ns = index.checked_sub(1).map_or(0, |lower| self.buckets[lower].0);
        let is_unbounded = self.buckets[index].0 == u64::MAX;
        let at_most_ns =
            if is_unbounded { above_ns.saturating_mul(2) } else { self.buckets[index].0 };
        (rank > 0).then_some(Quantile { above_ns, at_most_ns, is_unbounded })
    }

    /// Returns the bucket of a percentile, if there are enough observations for a finding.
    pub(super) fn reliable_percentile(&self, percent: u64) -> Option<Quantile> {
        self.percentile(percent).filter(|_| self.count() >= SAMPLES_MIN)
    }

    /// Returns the first bucket bound of at least `ns`, and the number of observations above it.
    pub(super) fn count_above(&self, ns: u64) -> Option<(u64, u64)> {
        let (bound_ns, within) = self.buckets.iter().find(|(bound_ns, _)| *bound_ns >= ns)?;
        Some((*bound_ns, self.count().saturating_sub(*within))).filter(|(_, count)| *count > 0)
    }

    fn since(&self, before: &Series) -> Series {
        let pairs = self.buckets.iter().zip(&before.buckets);
        let buckets = pairs.map(|((bound, now), (_, then))| (*bound, now.saturating_sub(*then)));
        Series { buckets: buckets.collect(), ..self.clone() }
    }

    fn is_gauge(&self) -> bool {
        known_metrics().iter().any(|metric| metric.is_gauge && metric.key == self.key)
    }
}

impl Metrics {
    /// Parses the attribute `log.metrics`: `fsync/ 0.001:10 0.002:12;has_leader/ :1;`.
    pub(super) fn parse(text: &str) -> Metrics {
        let bucket = |text: &str| {
            let (bound, count) = text.split_once(':')?;
            let seconds = if bound.is_empty() { 0.0 } else { bound.parse::<f64>().ok()? };
            // The cast saturates, so `+Inf` becomes `u64::MAX`.
            Some(((seconds * 1e9).round() as u64, count.parse().ok()?))
        };
        let series = |part: &str| {
            let (name, rest) = part.split_once(' ')?;
            let (key, label) = name.split_once('/')?;
            let buckets = rest.split(' ').filter_map(bucket).collect();
            Some(Series { key: key.to_owned(), label: label.to_owned(), buckets })
        };
        Metrics { series: text.split(';').filter_map(series).collect(), ends: None }
    }

    /// Returns the increase of each counter of a member in a period, and the last value of each gauge.
    pub(super) fn of_period(member: &Member, period_ns: &Period) -> Metrics {
        let mut all: Vec<Series> = Vec::new();
        for (SeriesKey { key, label, bound_ns }, points) in &member.series {
            if all.last().is_none_or(|last| (&last.key, &last.label) != (key, label)) {
                all.push(Series { key: key.clone(), label: label.clone(), buckets: Vec::new() });
            }
            let Some(series) = all.last_mut() else { continue };

            let within = points
                .iter()
                .skip(1)
                .filter(|(ns, _)| period_ns.start < *ns && *ns <= period_ns.end);
            let mut values = within.map(|(_, value)| *value);
            let total = if series.is_gauge() {
                values.next_back()
            } else {
                values.reduce(u64::saturating_add)
            };
            series.buckets.extend(total.map(|total| (bound_ns.unwrap_or(0), total)));
        }

        all.retain(|series| !series.buckets.is_empty());
        Metrics { series: all, ends: None }
    }

    /// Returns two dumps as series of two points; `None` for one dump.
    pub(super) fn as_series(&self) -> Option<BTreeMap<SeriesKey, Points>> {
        let earlier = self.earlier()?;
        let mut all = BTreeMap::new();

        for Series { key, label, buckets } in &self.series {
            let before = earlier.get(key, label).map_or(&[][..], |series| &series.buckets);
            for (index, (bound_ns, value)) in buckets.iter().enumerate() {
                let first = before.get(index).map_or(0, |(_, value)| *value);
                let series = SeriesKey {
                    key: key.clone(),
                    label: label.clone(),
                    bound_ns: Some(*bound_ns).filter(|ns| *ns > 0),
                };
                all.insert(series, DUMP_TIMES_NS.into_iter().zip([first, *value]).collect());
            }
        }
        Some(all)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.series.is_empty()
    }

    /// Returns the earlier dump, if these are the increase between two.
    pub(super) fn earlier(&self) -> Option<&Metrics> {
        self.ends.as_ref().map(|ends| &ends[0])
    }

    /// Returns all series of a metric, by its key in `stores/metrics.toml`.
    pub(super) fn all(&self, key: &str) -> impl Iterator<Item = &Series> {
        self.series.iter().filter(move |series| series.key == key)
    }

    pub(super) fn get(&self, key: &str, label: &str) -> Option<&Series> {
        self.series.iter().find(|series| series.key == key && series.label == label)
    }

    /// Returns the value of a counter or gauge without labels.
    pub(super) fn number(&self, key: &str) -> Option<u64> {
        self.get(key, "").map(Series::count)
    }

    /// Returns the increase between the first and the last dump of one node, in whichever order they come.
    pub(super) fn between(self, other: Metrics) -> Metrics {
        let total = |metrics: &Metrics| -> u128 {
            let counters = metrics.series.iter().filter(|series| !series.is_gauge());
            counters.map(|series| u128::from(series.count())).sum()
        };
        let [before, after] = match self.ends.map(|ends| *ends) {
            Some([first, last]) if total(&other) < total(&first) => [other, last],
            Some([first, last]) if total(&other) < total(&last) => [first, last],
            Some([first, _]) => [first, other],
            None => {
                let own = Metrics { series: self.series, ends: None };
                if total(&own) <= total(&other) { [own, other] } else { [other, own] }
            }
        };

        let increase = |now: &Series| {
            // A counter that went down was reset by a restart.
            let then = before.get(&now.key, &now.label).filter(|then| then.count() <= now.count());
            then.filter(|_| !now.is_gauge()).map_or_else(|| now.clone(), |then| now.since(then))
        };
        let series = after.series.iter().map(increase).collect();
        Metrics { series, ends: Some(Box::new([before, after])) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_dumps_give_the_increase_from_the_first_to_the_last() {
        let dumps =
            [30, 50, 10, 40, 70].map(|count| Metrics::parse(&format!("fsync/ 0.001:{count};")));
        assert_eq!(dumps.into_iter().reduce(Metrics::between).unwrap().number("fsync"), Some(60));
    }

    #[test]
    fn two_dumps_give_the_increase_in_either_order() {
        let before = Metrics::parse("fsync/ 0.008:1000 0.512:1000 +Inf:1000;has_leader/ :1;");
        let after = Metrics::parse("fsync/ 0.008:1010 0.512:1099 +Inf:1100;has_leader/ :1;");
        let between = before.clone().between(after.clone());
        assert_eq!(between, after.between(before));
        assert_eq!((between.number("fsync"), between.number("has_leader")), (Some(100), Some(1)));
        let fsync = between.get("fsync", "").unwrap();
        assert_eq!(fsync.percentile(99).unwrap().to_string(), "<= 512 ms");
        assert_eq!(fsync.percentile(100).unwrap().to_string(), "> 512 ms");
        assert_eq!(fsync.count_above(100_000_000), Some((512_000_000, 1)));
    }
}
