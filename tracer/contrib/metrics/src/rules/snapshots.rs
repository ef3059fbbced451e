//! Turns the dumps of a member's `/metrics` into series of two points.
//!
//! With two dumps, the first point has the life of the process until the earlier one, and the second the
//! increase to the later one. With one dump, the first point is the start of the process.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::member::{DUMP_TIMES_NS, Member, SeriesKey};
use super::restarts::DRIFT_S;
use crate::readers::{PANEL_DURATION, PANEL_NUMBER, known_metrics};

/// The values in one dump.
type Snapshot = BTreeMap<SeriesKey, u64>;

/// The earliest and the latest dump of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshots {
    /// `None` if there is only one.
    earlier: Option<Snapshot>,
    later: Snapshot,
}

impl Snapshots {
    /// Parses the attribute `log.metrics`: `fsync/ 0.001:10 0.002:12;has_leader/ :1;`.
    pub fn parse(text: &str) -> Snapshots {
        let mut later = Snapshot::new();
        for (name, values) in text.split(';').filter_map(|series| series.split_once(' ')) {
            let Some((key, label)) = name.split_once('/') else { continue };
            let series = |bound| SeriesKey::new(key, label, bound);

            for (bound, value) in values.split(' ').filter_map(|value| value.split_once(':')) {
                let Ok(value) = value.parse() else { continue };
                if bound.is_empty() {
                    later.insert(series(None), value);
                    continue;
                }

                // Buckets ascend, and a pasted histogram may lack the last one.
                later.insert(series(Some(bound)), value);
                later.insert(series(Some("+Inf")), value);
            }
        }
        Snapshots { earlier: None, later }
    }

    /// Adds another dump of the member, in any order.
    pub fn add(&mut self, other: Snapshots) {
        let mut all: Vec<Snapshot> = self.earlier.take().into_iter().collect();
        all.extend([std::mem::take(&mut self.later), other.later]);

        all.sort_by(by_time);
        self.later = all.pop().unwrap_or_default();
        self.earlier = all.into_iter().next();
    }

    pub fn is_empty(&self) -> bool {
        self.later.is_empty()
    }

    /// Returns the legends of its values that a query has computed.
    pub fn legends(&self) -> impl Iterator<Item = &str> + Clone {
        self.later.keys().map(|series| &*series.label)
    }

    /// Returns whether the program only links etcd. Every member syncs its WAL when it starts.
    pub fn is_of_library(&self) -> bool {
        let value = |key, bound| self.later.get(&SeriesKey::new(key, "", bound));
        let fsyncs = value("fsync", Some("+Inf")).or(value("fsync_count", None));
        fsyncs == Some(&0) && value("has_leader", None) == Some(&0)
    }

    /// Returns a member with these series, and without a name.
    pub fn to_member(&self) -> Member {
        let has_restarted =
            self.earlier.as_ref().is_some_and(|earlier| is_restart(earlier, &self.later));

        let mut member = Member { is_one_dump: self.earlier.is_none(), ..Member::default() };
        for (series, &last) in &self.later {
            let first = self.earlier.as_ref().and_then(|earlier| earlier.get(series)).copied();
            let values = match first {
                _ if is_gauge(&series.key) => [first.unwrap_or(last), last],
                Some(first) if first <= last && !has_restarted => [first, last - first],
                // The counter is new, or a restart has reset it.
                first => [first.unwrap_or(0), last],
            };
            member.series.insert(series.clone(), DUMP_TIMES_NS.into_iter().zip(values).collect());
        }
        member
    }
}

/// Orders dumps by the start of their process, and then by their counters, which only grow.
fn by_time(one: &Snapshot, other: &Snapshot) -> Ordering {
    if is_restart(one, other) || is_restart(other, one) {
        return start_s(one).cmp(&start_s(other));
    }

    let total = |snapshot: &Snapshot| -> u128 {
        let counters = snapshot.iter().filter(|(series, _)| !is_gauge(&series.key));
        counters.map(|(_, value)| u128::from(*value)).sum()
    };
    total(one).cmp(&total(other))
}

fn is_restart(earlier: &Snapshot, later: &Snapshot) -> bool {
    start_s(earlier) > 0 && start_s(later) > start_s(earlier).saturating_add(DRIFT_S)
}

/// Returns the start of the process in seconds since the Unix epoch; 0 if it is unknown.
fn start_s(snapshot: &Snapshot) -> u64 {
    snapshot.get(&SeriesKey::new("start_time", "", None)).copied().unwrap_or(0)
}

fn is_gauge(key: &str) -> bool {
    [PANEL_DURATION, PANEL_NUMBER].contains(&key)
        || known_metrics().iter().any(|metric| metric.is_gauge && metric.key == key)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn increase(dumps: &[&str]) -> u64 {
        let mut all = Snapshots::parse(dumps[0]);
        dumps[1..].iter().for_each(|dump| all.add(Snapshots::parse(dump)));
        all.to_member().series[&SeriesKey::new("puts", "", None)][1].1
    }

    #[test]
    fn dumps_in_any_order_give_the_increase_from_the_first_to_the_last() {
        assert_eq!(increase(&["puts/ :30;"]), 30);
        assert_eq!(increase(&["puts/ :30;", "puts/ :70;", "puts/ :10;", "puts/ :40;"]), 60);
    }

    #[test]
    fn the_dump_after_a_restart_is_the_later_one() {
        assert_eq!(increase(&["puts/ :5;start_time/ :9000;", "puts/ :800;start_time/ :1000;"]), 5);
    }
}
