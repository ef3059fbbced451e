//! Collects the samples of known metrics, and turns them into one span per target.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use raftlens_model::TraceSet;

use super::dump::{self, Totals};
use super::labels::{Labels, Target};
use super::table::{Metric, OWN_ID, PANEL, known_containers, named};
use super::target::TargetSeries;
use super::{CONTAINER, replicas};

/// Maximum number of samples; they take 320 MB.
const SAMPLES_MAX: usize = 20_000_000;
/// Maximum number of series; each takes about 1 kB with its labels.
const SERIES_MAX: usize = 300_000;

/// Input that cannot be added to [`Samples`].
#[derive(Debug, thiserror::Error)]
pub enum SamplesError {
    /// It is no result of a query.
    #[error("not a result of Prometheus' query API: {0}")]
    NoResult(String),
}

/// The samples of one series.
#[derive(Debug)]
pub(super) struct RawSeries {
    pub(super) metric: &'static Metric,
    pub(super) target: Target,
    /// The value of the label that the metric is kept apart by.
    pub(super) label: String,
    /// The upper bound of a histogram's bucket, as it was first written.
    pub(super) bound: Option<String>,
    /// Its labels without those of a replica, if it has any of these.
    pub(super) replica_of: Option<Labels>,
    /// Times in milliseconds since the Unix epoch, which are 0 if unknown, with their values.
    pub(super) points: Vec<(u64, f64)>,
}

/// The samples of an input.
#[derive(Debug, Default)]
pub struct Samples {
    series: Vec<RawSeries>,
    /// Indices into `series`, by the metric's key and all labels.
    index: BTreeMap<(&'static str, Labels), usize>,
    /// The member id of each target that exports one.
    member_ids: BTreeMap<Target, String>,
    /// The start of the last line of text, and the index of its series.
    pub(super) last_line: Option<(String, usize)>,
    count: usize,
    /// The reasons for which the samples are incomplete.
    warnings: BTreeSet<String>,
}

impl Samples {
    /// Returns whether there is no sample of a store or a panel.
    pub fn is_empty(&self) -> bool {
        !self.series.iter().any(RawSeries::is_subject)
    }

    /// Returns the targets of one kind, such as [`CONTAINER`].
    pub fn targets(&self, kind: &str) -> BTreeSet<&Target> {
        let series = self.series.iter().filter(|series| series.metric.store == kind);
        series.map(|series| &series.target).collect()
    }

    /// Returns the reasons for which the samples are incomplete.
    pub fn warnings(&self) -> impl Iterator<Item = &str> {
        self.warnings.iter().map(String::as_str)
    }

    /// Notes a warning in a response of Prometheus.
    pub fn warn_of_partial_answer(&mut self, warning: &str) {
        self.warn(format!("the answer of Prometheus is partial: {warning}"));
    }

    /// Notes why the samples are incomplete.
    pub(super) fn warn(&mut self, warning: String) {
        /// A server may repeat one problem in many words.
        const WARNINGS_MAX: usize = 5;

        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.insert(warning);
        }
    }

    /// Notes the member id in a series' labels. Returns whether the metric is one that has it.
    pub(super) fn add_member_id(&mut self, name: &str, labels: &Labels) -> bool {
        let Some((_, label)) = OWN_ID.iter().find(|(known, _)| *known == name) else {
            return false;
        };
        if let Some(id) = labels.get(*label) {
            self.member_ids.insert(Target::from_labels(labels), id.clone());
        }
        true
    }

    /// Returns the index of a series, unless the analysis has no use for it.
    pub(super) fn series_named(&mut self, name: &str, labels: Labels) -> Option<usize> {
        let metric = named(name)?;

        // A query that sums over the label has selected by it.
        let selecting =
            metric.only.as_ref().and_then(|(name, start)| Some((labels.get(name)?, start)));
        if selecting.is_some_and(|(value, start)| !value.starts_with(start)) {
            return None;
        }
        if metric.store == CONTAINER && !is_container_of_store(&labels) {
            return None;
        }

        let label = metric.by.as_ref().and_then(|name| labels.get(name));
        self.series_of(metric, label.cloned().unwrap_or_default(), labels)
    }

    /// Returns the index of a series, which it adds if it is new and within the limit.
    pub(super) fn series_of(
        &mut self,
        metric: &'static Metric,
        label: String,
        mut labels: Labels,
    ) -> Option<usize> {
        // Prometheus 3 writes le="1" as le="1.0", and both are one series.
        let bound = labels.get("le").cloned();
        if let Some(number) = bound.as_ref().and_then(|bound| bound.parse::<f64>().ok()) {
            labels.insert("le".to_owned(), number.to_string());
        }

        let key = (&*metric.key, labels);
        if let Some(index) = self.index.get(&key) {
            return Some(*index);
        }
        if self.series.len() >= SERIES_MAX {
            self.warn(format!(
                "only the first {SERIES_MAX} series were read; select fewer targets"
            ));
            return None;
        }

        let target = Target::from_labels(&key.1);
        let replica_of = replicas::without_replica(&key.1);
        self.series.push(RawSeries {
            metric,
            target,
            label,
            bound,
            replica_of,
            points: Vec::new(),
        });
        self.index.insert(key, self.series.len() - 1);
        Some(self.series.len() - 1)
    }

    /// Adds a time in milliseconds and a value to a series. Returns whether it is kept.
    pub(super) fn push(&mut self, series: usize, (time_ms, value): (u64, f64)) -> bool {
        if !value.is_finite() || value < 0.0 {
            return false;
        }
        if self.count >= SAMPLES_MAX {
            self.warn(format!(
                "only the first {SAMPLES_MAX} samples were read; select a shorter period"
            ));
            return false;
        }

        self.count += 1;
        self.series.get_mut(series).map(|series| series.points.push((time_ms, value))).is_some()
    }

    /// Adds the `/metrics` page of one member, whose series get this `instance`.
    pub fn add_dump(&mut self, text: &str, instance: &str) {
        for line in text.lines() {
            self.add_line(line);
        }

        let target = Target { instance: instance.to_owned(), ..Target::default() };
        self.series.iter_mut().for_each(|series| series.target = target.clone());
        let id = std::mem::take(&mut self.member_ids).into_values().next();
        self.member_ids.extend(id.map(|id| (target, id)));
    }

    /// Removes the samples of a period, so that it can be read again at a shorter step.
    pub fn remove(&mut self, period_ms: &Range<u64>) {
        for series in &mut self.series {
            series.points.retain(|(ms, _)| !period_ms.contains(ms));
        }
        self.count = self.series.iter().map(|series| series.points.len()).sum();
    }

    /// Returns the series of each target. `range_ns` is as for [`finish`](Self::finish).
    pub fn by_target(
        &mut self,
        range_ns: Option<Range<u64>>,
    ) -> impl Iterator<Item = TargetSeries> {
        self.series.iter_mut().for_each(|series| series.points.sort_by_key(|(ms, _)| *ms));
        replicas::deduplicate(&mut self.series);

        let mut by_target: BTreeMap<(&Target, &str), Vec<&RawSeries>> = BTreeMap::new();
        let is_used =
            |series: &&RawSeries| !series.points.is_empty() && !series.metric.is_for_dumps;
        for series in self.series.iter().filter(is_used) {
            by_target.entry((&series.target, &series.metric.store)).or_default().push(series);
        }

        let (member_ids, warnings) = (&self.member_ids, &self.warnings);
        by_target.into_iter().map(move |((target, kind), series)| TargetSeries {
            member_id: member_ids.get(target).cloned().unwrap_or_default(),
            range_ns: range_ns.clone(),
            warnings: warnings.iter().cloned().collect(),
            ..TargetSeries::new(kind, target, &series)
        })
    }

    /// Adds a span for each target. `range_ns` is the period that was asked for, if the samples
    /// include a baseline around it.
    pub fn finish(mut self, range_ns: Option<Range<u64>>, traces: &mut TraceSet) {
        if self.series.iter().any(RawSeries::has_several_times) {
            for timed in self.by_target(range_ns) {
                Totals::from_series(&timed).add_timed_span(&timed, traces);
            }
            return;
        }

        replicas::deduplicate(&mut self.series);
        self.series.retain(|series| !series.points.is_empty());
        dump::add_spans(&self.series, &self.member_ids, traces);
    }
}

impl RawSeries {
    /// Returns whether it makes its target a subject of the report.
    fn is_subject(&self) -> bool {
        self.metric.is_of_store() || self.metric.store == PANEL
    }

    fn has_several_times(&self) -> bool {
        let times_ms = || self.points.iter().map(|(ms, _)| *ms);
        let ends = times_ms().min().zip(times_ms().max());
        ends.is_some_and(|(first_ms, last_ms)| 0 < first_ms && first_ms < last_ms)
    }
}

/// cAdvisor reports all containers of a host, and each pod's total with an empty container name.
fn is_container_of_store(labels: &Labels) -> bool {
    let Target { pod, container, .. } = Target::from_labels(labels);
    let is_total = labels.get("container").is_some_and(|name| name.is_empty() || name == "POD");
    let is_store = |name: &String| pod.contains(name) || container.contains(name);

    !is_total && (pod.is_empty() || known_containers().iter().any(is_store))
}
