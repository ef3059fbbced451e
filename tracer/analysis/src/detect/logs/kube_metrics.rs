//! Interprets the metrics of the Kubernetes API server: the layer in which its requests spend their time.

use raftlens_formats::logs::details::AUTHORIZATION;
use raftlens_model::duration::write_duration;

use super::dumps::Dump;
use super::metrics::{Metrics, SAMPLES_MIN};
use crate::results::cause::Cause;
use crate::results::logs::Diagnosis;

/// A layer is slow from this mean on, in nanoseconds: several times a whole healthy request.
const SLOW_MEAN_NS: u64 = 50_000_000;
/// It must also have 1/N of the time of all requests.
const SHARE_DIVISOR: u64 = 4;

/// A request takes at most this multiple of a layer's mean, which includes its calm periods.
pub(super) const MAX_MEAN_RATIO: u64 = 20;

/// A part of the API server that a request can wait in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layer {
    Queue,
    Admission,
    Authorization,
    Storage,
}

impl Layer {
    /// The layers that are not etcd.
    pub(super) const OWN: [Layer; 3] = [Layer::Queue, Layer::Admission, Layer::Authorization];

    /// Returns its key in `stores/metrics.toml`, and the noun for the value of its label.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Layer::Queue => ("apf", "priority level"),
            Layer::Admission => ("admission", "admission webhook"),
            Layer::Authorization => ("authorization", "authorization webhook"),
            Layer::Storage => ("storage", "etcd"),
        }
    }
}

/// The time of all requests in one priority level, in one webhook, or in etcd.
pub(super) struct Spent<'a> {
    layer: Layer,
    name: &'a str,
    count: u64,
    pub(super) total_ns: u64,
}

impl Spent<'_> {
    pub(super) fn mean_ns(&self) -> u64 {
        self.total_ns / self.count.max(1)
    }

    fn place(&self) -> String {
        format!("{} {}", self.layer.names().1, self.name).trim_end().to_owned()
    }

    fn describe(&self) -> String {
        let [total, mean] = [self.total_ns, self.mean_ns()].map(write_duration);
        format!("{} requests spent {total} in {}, {mean} on average", self.count, self.place())
    }

    pub(super) fn diagnosis(&self, dump: &Dump) -> Diagnosis {
        let place = self.place();
        let diagnosis = match self.layer {
            Layer::Queue => Diagnosis::likely(
                Cause::StoreQueue,
                format!("queued by API Priority and Fairness in {place}"),
            ),
            Layer::Admission => Diagnosis::likely(Cause::Admission, format!("slow {place}")),
            Layer::Authorization => {
                Diagnosis::likely(Cause::Authentication, format!("slow {place}"))
                    .with_topic(AUTHORIZATION)
            }
            Layer::Storage => {
                Diagnosis::likely(Cause::QuorumSlow, "the API server waited for etcd")
            }
        };
        diagnosis.cite([dump.cite(self.describe())])
    }
}

/// Returns the part of a layer with the most time.
fn largest(metrics: &Metrics, layer: Layer) -> Option<Spent<'_>> {
    let key = layer.names().0;
    let parts = metrics.all(key).filter_map(|series| {
        let total_ns =
            metrics.get(&format!("{key}_sum_us"), &series.label)?.count().saturating_mul(1_000);
        Some(Spent { layer, name: &series.label, count: series.count(), total_ns })
    });
    parts.filter(|spent| spent.count > 0).max_by_key(|spent| spent.total_ns)
}

/// Returns the part of some layers with the most time, if it is slow and much of all request time.
pub(super) fn slowest<'a>(metrics: &'a Metrics, layers: &[Layer]) -> Option<Spent<'a>> {
    let sums = ["served_sum_us", "apf_sum_us", "admission_sum_us"]
        .into_iter()
        .flat_map(|key| metrics.all(key));
    let all_ns =
        sums.map(|series| series.count().saturating_mul(1_000)).fold(0, u64::saturating_add);

    let spent = layers
        .iter()
        .filter_map(|layer| largest(metrics, *layer))
        .max_by_key(|spent| spent.total_ns)?;
    (spent.count >= SAMPLES_MIN
        && spent.mean_ns() >= SLOW_MEAN_NS
        && spent.total_ns >= all_ns / SHARE_DIVISOR)
        .then_some(spent)
}

/// Describes the mean latency of etcd, if it is healthy and too low to explain a request of `duration_ns`.
pub(super) fn fast_storage(metrics: &Metrics, duration_ns: u64) -> Option<String> {
    let spent = largest(metrics, Layer::Storage).filter(|spent| spent.count >= SAMPLES_MIN)?;
    (spent.mean_ns() < SLOW_MEAN_NS.min(duration_ns / MAX_MEAN_RATIO)).then(|| spent.describe())
}

/// Returns what the metrics alone show, with the request time in nanoseconds that it explains. A wait
/// for etcd is left to the evidence of etcd, if the input `has_etcd`.
pub(super) fn diagnose(dump: &Dump, has_etcd: bool) -> Option<(Diagnosis, u64)> {
    let storage = || slowest(&dump.metrics, &[Layer::Storage]).filter(|_| !has_etcd);
    if let Some(spent) = slowest(&dump.metrics, &Layer::OWN).or_else(storage) {
        return Some((spent.diagnosis(dump), spent.total_ns));
    }

    let level = dump
        .metrics
        .all("apf_rejected")
        .max_by_key(|series| series.count())
        .filter(|series| series.count() >= SAMPLES_MIN)?;
    let summary =
        format!("API Priority and Fairness rejects requests in priority level {}", level.label);
    Some((
        Diagnosis::confirmed(Cause::StoreBusy, summary)
            .cite([dump.cite(format!("{} requests rejected", level.count()))]),
        0,
    ))
}

/// Summarizes the metrics.
pub(super) fn describe(metrics: &Metrics) -> Vec<String> {
    let parts =
        Layer::OWN.into_iter().chain([Layer::Storage]).filter_map(|layer| largest(metrics, layer));
    parts
        .map(|spent| format!("{} mean {}", spent.place(), write_duration(spent.mean_ns())))
        .collect()
}
