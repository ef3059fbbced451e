//! The series of a member, and the members of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::NodeName;
use raftlens_analysis::internal::stats::periods::{Period, hull, intersection, overlap};
use raftlens_model::ArcStr;

use super::histogram::Histogram;
use crate::readers::{Target, TargetSeries};

/// Prometheus' default scrape interval, with a little jitter, in nanoseconds. A longer one is a query's step.
pub(super) const SCRAPE_MAX_NS: u64 = 62_000_000_000;
/// The metrics whose label is the id of a peer.
pub(super) const PEER_KEYS: [&str; 4] = ["active_peer", "way", "way_count", "heartbeat"];

/// Times in nanoseconds since the Unix epoch, each with a gauge's value or a counter's increase. The
/// first value of a counter is its total since the process started.
pub(crate) type Points = Vec<(u64, u64)>;

/// What tells the series of a member apart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SeriesKey {
    /// The key of the metric in `metrics.toml`.
    pub(crate) key: String,
    pub(crate) label: String,
    /// The upper bound of a bucket in nanoseconds; `u64::MAX` for `+Inf`.
    pub(crate) bound_ns: Option<u64>,
}

impl SeriesKey {
    /// Makes a key with the bound of a bucket as Prometheus writes it, in seconds.
    pub(super) fn new(key: &str, label: &str, bound: Option<&str>) -> SeriesKey {
        // The cast saturates, so `+Inf` becomes `u64::MAX`.
        let seconds = bound.map(|bound| bound.parse().unwrap_or(f64::INFINITY));
        let bound_ns = seconds.map(|seconds| (seconds * 1e9).round() as u64);
        SeriesKey { key: key.to_owned(), label: label.to_owned(), bound_ns }
    }
}

/// One process of a store, with the series of its container and its host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// Its name, and the file that has its metrics.
    pub name: NodeName,
    /// The id by which its peers know it; may be empty.
    pub id: String,
    /// The targets that it was scraped as; a restarted pod may have a new address.
    pub targets: BTreeSet<Target>,
    pub series: BTreeMap<SeriesKey, Points>,
    /// Whether all that is known of it is one dump, so that nothing can be seen to change.
    pub is_one_dump: bool,
    /// Whether its samples come from several processes in turn, and so give no rates.
    pub is_load_balanced: bool,
    /// The last time at which it was certainly a member, if it was removed from its cluster.
    pub removed_ns: Option<u64>,
}

/// The members of one Raft cluster, or the API servers of one Kubernetes cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    pub store: ArcStr,
    /// What tells it from other clusters of the store; empty if there are none.
    pub name: String,
    pub members: Vec<Member>,
    /// The names of members by the ids that their peers have for them, and by their hosts.
    pub names: BTreeMap<String, ArcStr>,
    /// Whether the times are real; those of dumps only give their order.
    pub is_timed: bool,
    /// Whether these are only some of the dumps of a store, which are judged in groups.
    pub is_partial: bool,
    /// The period that was asked for.
    pub range_ns: Period,
    /// The period of the members' samples, which includes the baseline.
    pub sampled_ns: Period,
    /// The periods in which no member has samples, in time order.
    pub blind_ns: Vec<Period>,
    /// The reasons for which the series are incomplete.
    pub warnings: BTreeSet<String>,
}

impl Member {
    /// Adds the series of a target. Where the member has one already, they continue it.
    pub(super) fn add(&mut self, target: &TargetSeries) {
        for series in &target.series {
            let key = SeriesKey::new(&series.key, &series.label, series.bound.as_deref());
            let points = self.series.entry(key).or_default();
            let is_continued = !points.is_empty() && !series.is_gauge;
            for (index, (time_ms, value)) in target.times_ms.iter().zip(&series.values).enumerate()
            {
                let (time_ns, Some(value)) = (time_ms.saturating_mul(1_000_000), *value) else {
                    continue;
                };
                if points.last().is_none_or(|(last_ns, _)| *last_ns < time_ns) {
                    points.push((time_ns, if is_continued && index == 0 { 0 } else { value }));
                }
            }
        }
    }

    /// Returns the series of a metric, by label and then by bucket.
    pub(crate) fn all<'a>(
        &'a self,
        key: &'a str,
    ) -> impl Iterator<Item = (&'a SeriesKey, &'a Points)> {
        self.series
            .range(SeriesKey::new(key, "", None)..)
            .take_while(move |(series, _)| series.key == key)
    }

    /// Returns whether it has a metric, or the sum or the count of that.
    pub(super) fn exports(&self, key: &str) -> bool {
        let first = self.series.range(SeriesKey::new(key, "", None)..).next();
        first.is_some_and(|(series, _)| series.key.starts_with(key))
    }

    /// Returns the increase of a counter in a period, or the number of observations of a histogram.
    pub(crate) fn total(&self, key: &str, label: &str, period_ns: &Period) -> u64 {
        let is_total = |series: &SeriesKey| {
            series.label == label && series.bound_ns.is_none_or(|ns| ns == u64::MAX)
        };
        let series = self.all(key).filter(|(series, _)| is_total(series));
        let increases =
            series.map(|(_, points)| increase(points, &|own| overlap(own, period_ns) > 0));
        increases.fold(0, u64::saturating_add)
    }

    /// Adds up the buckets of a histogram, for some label values and some intervals.
    pub(crate) fn histogram(
        &self,
        key: &str,
        has_label: &dyn Fn(&str) -> bool,
        is_within: &dyn Fn(&Period) -> bool,
    ) -> Histogram {
        let mut histogram = Histogram::default();
        for (series, points) in self.all(key).filter(|(series, _)| has_label(&series.label)) {
            if let Some(bound_ns) = series.bound_ns {
                histogram.add(bound_ns, increase(points, is_within));
            }
        }
        histogram
    }

    /// Removes the samples after a period. One stays where the period lies between two scrapes.
    pub(super) fn end_with(&mut self, period_ns: &Period) {
        for points in self.series.values_mut() {
            let within = points.partition_point(|(ns, _)| *ns <= period_ns.end);
            let has_own = points[..within].last().is_none_or(|(ns, _)| *ns > period_ns.start);
            let is_next_scrape =
                |(ns, _): &(u64, u64)| *ns <= period_ns.end.saturating_add(SCRAPE_MAX_NS);
            points.truncate(
                within + usize::from(!has_own && points.get(within).is_some_and(is_next_scrape)),
            );
        }
    }

    /// Returns the period of its samples.
    pub(super) fn sampled_ns(&self) -> Option<Period> {
        let period = |points: &Points| Some(points.first()?.0..points.last()?.0);
        self.series.values().filter_map(period).reduce(hull)
    }

    /// Returns the last value of a gauge up to a time, or else its first.
    pub(super) fn gauge_at(&self, key: &str, time_ns: u64) -> Option<u64> {
        let (_, points) = self.all(key).next()?;
        let after = points.partition_point(|(ns, _)| *ns <= time_ns);
        points.get(after.saturating_sub(1)).map(|(_, value)| *value)
    }

    /// Returns whether it was the leader at a time, if it exports that.
    pub(super) fn is_leader_at(&self, time_ns: u64) -> Option<bool> {
        self.gauge_at("is_leader", time_ns).map(|value| value > 0)
    }
}

/// Adds up the increases of a counter in some of its intervals.
fn increase(points: &Points, is_within: &dyn Fn(&Period) -> bool) -> u64 {
    let pairs = points.windows(2).filter(|pair| is_within(&(pair[0].0..pair[1].0)));
    pairs.map(|pair| pair[1].1).fold(0, u64::saturating_add)
}

impl Cluster {
    /// Makes a cluster of members that have dumps, at the times `DUMP_TIMES_NS`. `name_of` gives the
    /// name of the member with an id.
    pub fn of_dumps(
        store: ArcStr,
        members: Vec<Member>,
        name_of: &dyn Fn(&str) -> ArcStr,
    ) -> Cluster {
        let peers =
            members.iter().flat_map(|member| PEER_KEYS.iter().flat_map(|key| member.all(key)));
        let names =
            peers.map(|(series, _)| (series.label.clone(), name_of(&series.label))).collect();

        let period = DUMP_TIMES_NS[0]..DUMP_TIMES_NS[1];
        Cluster {
            store,
            members,
            names,
            range_ns: period.clone(),
            sampled_ns: period,
            ..Cluster::default()
        }
    }

    /// Returns the period to report on. A selection does not apply to dumps, which have no time.
    pub(crate) fn period_in(&self, selected_ns: &Period) -> Period {
        match self.is_timed {
            true => intersection(&self.range_ns, selected_ns),
            false => self.sampled_ns.clone(),
        }
    }

    /// Returns whether nothing is known about the end of the range.
    pub(super) fn has_blind_end(&self) -> bool {
        self.blind_ns.last().is_some_and(|blind_ns| blind_ns.end >= self.range_ns.end)
    }

    /// Returns the name of the member with this id, or else the id.
    pub(super) fn name_of<'a>(&'a self, id: &'a str) -> &'a str {
        self.names.get(id).map_or(id, |name| name)
    }
}

/// The times that stand for an earlier and a later dump. A minute is long enough for any episode.
pub(crate) const DUMP_TIMES_NS: [u64; 2] = [1, 60_000_000_001];
