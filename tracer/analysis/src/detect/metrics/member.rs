//! The series of a member, and the members of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_formats::logs::metrics::{Target, TargetSeries};
use raftlens_model::ArcStr;

use crate::results::evidence::NodeName;
use crate::stats::periods::{Period, hull};

/// Times in nanoseconds since the Unix epoch, each with a gauge's value or a counter's increase. The
/// first value of a counter is its total since the process started.
pub(crate) type Points = Vec<(u64, u64)>;

/// What tells the series of a member apart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SeriesKey {
    /// The key of the metric in `metrics.toml`.
    pub(crate) key: String,
    pub(crate) label: String,
    /// The upper bound of a bucket in nanoseconds; `u64::MAX` for `+Inf`.
    pub(crate) bound_ns: Option<u64>,
}

/// One process of a store, with the series of its container and its host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Member {
    /// Its name, and the file that has its metrics.
    pub(crate) name: NodeName,
    /// The id by which its peers know it; may be empty.
    pub(crate) id: String,
    /// The targets that it was scraped as; a restarted pod may have a new address.
    pub(crate) targets: BTreeSet<Target>,
    pub(crate) series: BTreeMap<SeriesKey, Points>,
}

/// The members of one Raft cluster, or the API servers of one Kubernetes cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cluster {
    pub(crate) store: ArcStr,
    /// What tells it from other clusters of the store; empty if there are none.
    pub(crate) name: String,
    pub(crate) members: Vec<Member>,
    /// Whether the times are real; those of dumps only give their order.
    pub(crate) is_timed: bool,
    /// The period that was asked for.
    pub(crate) range_ns: Period,
    /// The period of the members' samples, which includes the baseline.
    pub(crate) sampled_ns: Period,
    /// The reasons for which the series are incomplete.
    pub(crate) warnings: BTreeSet<String>,
}

impl Member {
    /// Adds the series of a target. Where the member has one already, they continue it.
    pub(super) fn add(&mut self, target: &TargetSeries) {
        for series in &target.series {
            // The cast saturates, so `+Inf` becomes `u64::MAX`.
            let seconds = series.bound.as_ref().map(|bound| bound.parse().unwrap_or(f64::INFINITY));
            let bound_ns = seconds.map(|seconds| (seconds * 1e9).round() as u64);
            let key = SeriesKey { key: series.key.clone(), label: series.label.clone(), bound_ns };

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
        let first = SeriesKey { key: key.to_owned(), label: String::new(), bound_ns: None };
        self.series.range(first..).take_while(move |(series, _)| series.key == key)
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

impl Cluster {
    /// Makes a cluster of members that have two dumps each, at the times [`DUMP_TIMES_NS`].
    pub(crate) fn of_dumps(store: ArcStr, members: Vec<Member>) -> Cluster {
        let period = DUMP_TIMES_NS[0]..DUMP_TIMES_NS[1];
        Cluster {
            store,
            members,
            range_ns: period.clone(),
            sampled_ns: period,
            ..Cluster::default()
        }
    }

    /// Returns the name of the member with this id, or else the id.
    pub(super) fn name_of<'a>(&'a self, id: &'a str) -> &'a str {
        let member = self.members.iter().find(|member| member.id == id);
        member.map_or(id, |member| &member.name.name)
    }
}

/// The times that stand for an earlier and a later dump. A minute is long enough for any episode.
pub(crate) const DUMP_TIMES_NS: [u64; 2] = [1, 60_000_000_001];
