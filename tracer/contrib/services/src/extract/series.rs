//! Groups the calls of all rows into one series of observations per component.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_analysis::ComponentPart;
use raftlens_analysis::internal::prepare::NONE;
use raftlens_analysis::internal::stats::Distribution;
use raftlens_model::SpanKind;

use super::dataset::Dataset;
use super::row::{Call, Row};
use crate::tuning::SERVICE_TUNING;

/// The quantile that stands for a stratum's normal time. The lower quartile stays normal while up
/// to three quarters of the calls are slow.
const NORMAL_QUANTILE: f64 = 0.25;

/// Identifies a component.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ComponentKey {
    pub(crate) operation: u32,
    pub(crate) part: ComponentPart,
    /// The called operation of a transit time, or the one before a pause; otherwise [`NONE`].
    pub(crate) callee: u32,
}

impl ComponentKey {
    /// The whole duration of requests of any operation.
    pub(crate) const REQUEST: Self =
        Self { operation: NONE, part: ComponentPart::Request, callee: NONE };

    pub(crate) fn new(row: &Row, call: &Call) -> Self {
        let callee = row.call(call.callee).filter(|_| call.part == ComponentPart::Transit);
        let callee = callee.map_or(NONE, |callee| callee.operation);
        ComponentKey { operation: call.operation, part: call.part, callee }
    }
}

/// One call of a component.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Observation {
    pub(crate) row: u32,
    pub(crate) call: u32,
    /// The group of comparable calls: see [`Strata::of`].
    pub(crate) stratum: u32,
    pub(crate) weight: f64,
    /// The component's time, and the part of it on the critical path, in nanoseconds.
    pub(crate) ns: f64,
    pub(crate) path_ns: f64,
    /// The value that splits are searched on: the log ratio of the time to the stratum's normal time, or, in
    /// a series of failures, 1 for a failed call and 0 for others.
    pub(crate) score: f64,
}

/// The calls of one component, in the order of their rows.
#[derive(Clone, Debug)]
pub(crate) struct Series {
    pub(crate) key: ComponentKey,
    pub(crate) observations: Vec<Observation>,
    /// The number of observations in the input; the others are the baseline's.
    current: usize,
    /// The input's critical-path time above normal, in nanoseconds: a bound on any excess here.
    pub(crate) potential_ns: f64,
}

impl Series {
    fn new(data: &Dataset, key: ComponentKey, observations: Vec<Observation>) -> Series {
        let current = observations
            .partition_point(|observation| (observation.row as usize) < data.current().len());
        Series { key, observations, current, potential_ns: 0.0 }
    }

    pub(crate) fn current(&self) -> &[Observation] {
        &self.observations[..self.current]
    }

    pub(crate) fn baseline(&self) -> &[Observation] {
        &self.observations[self.current..]
    }

    fn scored(mut self) -> Series {
        let normal = stratum_quantiles(self.current(), NORMAL_QUANTILE, 1);
        for observation in &mut self.observations[..self.current] {
            let normal_ns = normal.get(&observation.stratum).copied().unwrap_or(observation.ns);
            observation.score = log_ratio(observation.ns, normal_ns);
            let above_ns = (observation.ns - normal_ns).clamp(0.0, observation.path_ns);
            self.potential_ns += observation.weight * above_ns;
        }
        self
    }
}

/// Numbers the groups of comparable calls.
#[derive(Default)]
struct Strata(HashMap<[u32; 3], u32, RandomState>);

impl Strata {
    /// Returns the stratum of a call: its root operation, its caller, and its role among spans of the same
    /// name. A client span and a server span often share one, and so do a span that does the work and one
    /// that forwards it. A client span without a child may only have lost it.
    fn of(&mut self, row: &Row, call: &Call) -> u32 {
        let caller = row.call(call.parent).map_or(NONE, |parent| parent.operation);
        let is_client = call.kind == SpanKind::Client;
        let is_leaf = !is_client && call.children.is_empty();
        let role = u32::from(is_leaf) << 1 | u32::from(is_client);

        let next = self.0.len() as u32;
        *self.0.entry([row.root, caller, role]).or_insert(next)
    }
}

/// Returns the logarithm of the ratio of two durations in nanoseconds, above the noise floor.
pub(crate) fn log_ratio(ns: f64, reference_ns: f64) -> f64 {
    ((ns + SERVICE_TUNING.noise_floor_ns) / (reference_ns + SERVICE_TUNING.noise_floor_ns)).ln()
}

/// Returns a quantile of the time in each stratum that has at least `least` observations.
pub(crate) fn stratum_quantiles(
    observations: &[Observation],
    quantile: f64,
    least: usize,
) -> HashMap<u32, f64, RandomState> {
    let mut strata: HashMap<u32, Vec<(f64, f64)>, RandomState> = HashMap::default();
    for observation in observations {
        strata.entry(observation.stratum).or_default().push((observation.ns, observation.weight));
    }
    let large = strata.into_iter().filter(|(_, values)| values.len() >= least);
    large.map(|(key, values)| (key, Distribution::from_iter(values).quantile(quantile))).collect()
}

/// All series of a dataset.
#[derive(Debug)]
pub(crate) struct AllSeries {
    /// The times of each component, sorted by key.
    pub(crate) components: Vec<Series>,
    /// The durations of whole requests.
    pub(crate) requests: Series,
    /// The outcomes of each operation at which a failure starts.
    pub(crate) failures: Vec<Series>,
}

impl AllSeries {
    pub(crate) fn new(data: &Dataset) -> Self {
        let mut components: HashMap<ComponentKey, Vec<Observation>, RandomState> =
            HashMap::default();
        let mut failures: BTreeMap<u32, Vec<Observation>> = BTreeMap::new();
        for row in data.current() {
            for call in row.calls.iter().filter(|call| call.is_failure_origin()) {
                failures.entry(call.operation).or_default();
            }
        }
        let mut strata = Strata::default();
        let mut requests = Vec::with_capacity(data.rows.len());
        for (index, row) in (0..).zip(&data.rows) {
            let observe = |call: u32, ns: u64, path_ns: u64| Observation {
                row: index,
                call,
                stratum: row.root,
                weight: row.weight,
                ns: ns as f64,
                path_ns: path_ns as f64,
                score: 0.0,
            };
            requests.push(observe(0, row.net_ns(), row.net_ns()));
            for (at, call) in (0..).zip(&row.calls) {
                let key = ComponentKey::new(row, call);
                let time = observe(at, call.self_ns, call.path_ns);
                components
                    .entry(key)
                    .or_default()
                    .push(Observation { stratum: strata.of(row, call), ..time });
                if let Some(outcomes) = failures.get_mut(&call.operation)
                    && call.part != ComponentPart::Queue
                    && call.has_failed == call.is_failure_origin()
                {
                    let score = f64::from(u8::from(call.is_failure_origin()));
                    let observation = observe(at, call.duration_ns, call.subtree_ns);
                    outcomes.push(Observation { score, ..observation });
                }
            }
        }
        let mut components: BTreeMap<_, _> = components.into_iter().collect();
        adopt_unanswered_calls(data, &mut components);
        let of_failures = |(operation, observations)| {
            Series::new(data, ComponentKey { operation, ..ComponentKey::REQUEST }, observations)
        };
        let of_times = |(key, observations)| Series::new(data, key, observations).scored();
        AllSeries {
            components: components.into_iter().map(of_times).collect(),
            requests: of_times((ComponentKey::REQUEST, requests)),
            failures: failures.into_iter().map(of_failures).collect(),
        }
    }

    /// Returns the series of a component.
    pub(crate) fn get(&self, key: ComponentKey) -> Option<&Series> {
        let at = self.components.binary_search_by_key(&key, |series| series.key);
        at.ok()
            .map(|at| &self.components[at])
            .or((key == self.requests.key).then_some(&self.requests))
    }
}

/// Counts client spans without their server span as transit time, less the median server time, if
/// the operation always calls the same one. So a timeout is slow, and a lost span or a refused
/// connection is not.
fn adopt_unanswered_calls(data: &Dataset, all: &mut BTreeMap<ComponentKey, Vec<Observation>>) {
    let keys: Vec<ComponentKey> = all.keys().copied().collect();
    for keys in keys.chunk_by(|a, b| a.operation == b.operation) {
        let [own, transit] = *keys else { continue };
        if (own.part, transit.part) != (ComponentPart::SelfTime, ComponentPart::Transit) {
            continue;
        }

        // A server span may have the service and the name of its client span.
        let is_client = |it: &&Observation| {
            data.row(it.row).call(it.call).is_some_and(|call| call.kind == SpanKind::Client)
        };
        let (calls, others): (Vec<Observation>, _) = all[&own].iter().partition(is_client);
        if calls.len() > all[&transit].len() * SERVICE_TUNING.min_peers {
            continue;
        }
        let server_ns = all[&transit].iter().filter_map(|observation| {
            let row = data.row(observation.row);
            Some((
                row.call(row.call(observation.call)?.callee)?.duration_ns as f64,
                observation.weight,
            ))
        });
        let server_ns = server_ns.collect::<Distribution>().median();
        let transit_ns = all[&transit]
            .iter()
            .map(|observation| (observation.ns, observation.weight))
            .collect::<Distribution>()
            .median();
        let unanswered = calls.into_iter().filter_map(|observation| {
            let ns = observation.ns - server_ns;
            let path_ns = observation.path_ns.min(ns);
            (ns > transit_ns).then_some(Observation { ns, path_ns, ..observation })
        });
        all.insert(own, others);
        let observations = all.entry(transit).or_default();
        observations.extend(unanswered);
        observations.sort_by_key(|observation| (observation.row, observation.call));
    }
    all.retain(|_, observations| !observations.is_empty());
}
