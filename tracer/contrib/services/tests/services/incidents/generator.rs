//! Generates a random system, its traces, and one injected fault from a seed.
//!
//! The seed varies the topology, replicas, fan-out, request mix, tail weight, noisy neighbours, clock
//! resolution, sampling, incident length, and the fault's size down to the noise.

use raftlens_model::{
    Attribute, Resource, Span, SpanId, SpanKind, Status, TraceId, TraceSet, Value,
};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::storage::Storage;

const START_NS: u64 = 1_790_000_000_000_000_000;
/// The length of a recording, in milliseconds.
const PERIOD_MS: f64 = 120_000.0;

/// The injected fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    None,
    /// One service's self time rises.
    SelfTime,
    /// All packets that one service sends are delayed.
    Egress,
    /// One replica's self time rises.
    SlowHost,
    /// One replica refuses connections, and callers retry on another.
    DeadHost,
    /// Some calls of one service fail.
    Errors,
    /// The most expensive root operation becomes more frequent.
    Mix,
    /// Everything takes longer.
    Global,
    /// The last call of every request needs one of a few workers or connections.
    Pool,
    /// The same with one.
    Mutex,
    /// Many requests miss the cache, and query the database.
    CacheMiss,
    /// Calls to the cache time out, and succeed when they are retried.
    HandledErrors,
}

const FAULTS: [Fault; 10] = [
    Fault::None,
    Fault::SelfTime,
    Fault::Egress,
    Fault::SlowHost,
    Fault::None,
    Fault::DeadHost,
    Fault::Errors,
    Fault::Mix,
    Fault::Global,
    Fault::None,
];

const STORAGE_FAULTS: [Fault; 6] =
    [Fault::None, Fault::Pool, Fault::Mutex, Fault::None, Fault::CacheMiss, Fault::HandledErrors];

/// An operation and the calls that it makes.
#[derive(Clone, Debug)]
struct Operation {
    service: usize,
    name: String,
    self_ms: f64,
    /// Sequential groups of calls: the callee, the most calls, and whether in parallel.
    calls: Vec<(Operation, u32, bool)>,
}

/// A system and its fault.
#[derive(Clone, Debug)]
pub(crate) struct System {
    seed: u64,
    roots: Vec<(Operation, f64)>,
    replicas: Vec<usize>,
    /// The standard deviation of log durations, and the probability of a Pareto-distributed pause.
    sigma: f64,
    pauses: f64,
    /// The amplitude of slow drift in each service's speed, as a logarithm.
    drift: f64,
    resolution_ns: u64,
    /// Whether requests faster than twice the median are sampled at 25%.
    is_tail_sampled: bool,
    requests: usize,
    pub(crate) fault: Fault,
    pub(crate) service: usize,
    pub(crate) replica: usize,
    /// The added time, as a multiple of the median request duration.
    pub(crate) size: f64,
    /// The incident's start and end, as fractions of the recording; `None` for all of it.
    pub(crate) window: Option<(f64, f64)>,
    median_ms: f64,
    /// The calls with which every request ends, if any.
    pub(crate) storage: Option<Storage>,
}

/// A recording.
pub(crate) struct Recording {
    pub(crate) traces: TraceSet,
    /// The duration in milliseconds of each request, or NaN if it has a failed call.
    pub(crate) durations_ms: Vec<f64>,
}

pub(crate) fn service_name(service: usize) -> String {
    format!("service-{}", char::from(b'a' + service as u8))
}

pub(crate) fn host_name(service: usize, replica: usize) -> String {
    format!("host-{}{replica:02}", char::from(b'a' + service as u8))
}

pub(super) fn log_uniform(rng: &mut SmallRng, low: f64, high: f64) -> f64 {
    rng.random_range(low.ln()..high.ln()).exp()
}

fn operation(rng: &mut SmallRng, service: usize, services: usize, depth: usize) -> Operation {
    let name = ["list", "load", "check", "store"].choose(rng).unwrap();
    let groups = if depth < 3 && service + 1 < services {
        rng.random_range(usize::from(depth == 0)..4 - depth)
    } else {
        0
    };
    let calls = (0..groups).map(|_| {
        let callee = rng.random_range(service + 1..services);
        let callee = operation(rng, callee, services, depth + 1);
        let most = if callee.calls.is_empty() && rng.random_bool(0.3) {
            rng.random_range(2..9)
        } else {
            1
        };
        (callee, most, rng.random_bool(0.5))
    });
    let calls = calls.collect();
    // An operation's cost depends on its name, so that it is similar under different callers.
    let self_ms = 1.0 + ((service * 7 + name.len() * 3) % 9) as f64 * rng.random_range(0.8..1.25);
    Operation { service, name: (*name).to_owned(), self_ms, calls }
}

fn callees(operation: &Operation, all: &mut Vec<usize>) {
    for (callee, ..) in &operation.calls {
        all.push(callee.service);
        callees(callee, all);
    }
}

impl System {
    pub(crate) fn new(seed: u64) -> System {
        System::with_fault(seed, FAULTS[seed as usize % FAULTS.len()])
    }

    /// A system with Poisson arrivals, whose requests end with calls to a cache and a database.
    /// Limits show only if all calls are recorded, so it is not sampled.
    pub(crate) fn with_storage(seed: u64) -> System {
        let fault = STORAGE_FAULTS[seed as usize % STORAGE_FAULTS.len()];
        let system = System { is_tail_sampled: false, ..System::with_fault(seed, fault) };
        let apart_ms = PERIOD_MS / system.requests as f64;
        let storage = Storage::new(seed, fault, (apart_ms, system.median_ms), system.sigma);
        System { storage: Some(storage), ..system }
    }

    fn with_fault(seed: u64, fault: Fault) -> System {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let services = rng.random_range(3..=12);
        let mut roots: Vec<(Operation, f64)> = (0..rng.random_range(2..=4))
            .map(|at| {
                let name = format!("GET /{}", ["search", "item", "cart", "home"][at]);
                (Operation { name, ..operation(rng, 0, services, 0) }, rng.random_range(1.0..4.0))
            })
            .collect();
        if fault == Fault::Mix {
            roots[0].0.self_ms += 100.0;
            roots[0].1 = 0.7;
        }
        let mut called = Vec::new();
        roots.iter().for_each(|(root, _)| callees(root, &mut called));
        let service = *called.choose(rng).unwrap();
        let mut replicas: Vec<usize> = (0..services).map(|_| rng.random_range(1..=4)).collect();
        if matches!(fault, Fault::SlowHost | Fault::DeadHost) || rng.random_bool(0.2) {
            replicas[service] = log_uniform(rng, 2.0, 51.0) as usize;
        }
        let start = rng.random_range(0.15..0.7);
        let end = if rng.random_bool(0.5) { 1.0 } else { start + rng.random_range(0.08..0.2) };
        let mut system = System {
            seed,
            roots,
            sigma: rng.random_range(0.1..0.7),
            pauses: *[0.0, 0.005, 0.03].choose(rng).unwrap(),
            drift: *[0.0, 0.05, 0.15].choose(rng).unwrap(),
            resolution_ns: *[1, 1_000, 1_000_000].choose(rng).unwrap(),
            is_tail_sampled: rng.random_bool(0.2),
            requests: log_uniform(rng, 200.0, 1_200.0) as usize,
            fault,
            service,
            replica: rng.random_range(0..replicas[service]),
            replicas,
            size: log_uniform(rng, 0.05, 10.0),
            window: rng.random_bool(0.35).then_some((start, end)),
            median_ms: 0.0,
            storage: None,
        };
        let mut durations_ms =
            System { requests: 101, ..system.clone() }.record(2, false).durations_ms;
        durations_ms.sort_by(f64::total_cmp);
        system.median_ms = durations_ms[50];
        system
    }

    /// Generates recording number `run`. With and without the fault, its requests are the same.
    pub(crate) fn record(&self, run: u64, has_fault: bool) -> Recording {
        let rng = |stream: u64| SmallRng::seed_from_u64(self.seed << 32 | run << 24 | stream);
        let attribute = |key: &str, value: String| Attribute {
            key: key.into(),
            value: Value::Str(value.into()),
        };
        let mut recording = Recording { traces: TraceSet::default(), durations_ms: Vec::new() };
        let mut first_resources = Vec::new();
        for (service, replicas) in self.replicas.iter().enumerate() {
            first_resources.push(recording.traces.resources.len());
            recording.traces.resources.extend((0..*replicas).map(|replica| Resource {
                attributes: vec![
                    attribute("service.name", service_name(service)),
                    attribute("host.name", host_name(service, replica)),
                ],
            }));
        }
        let mut noise = rng(0);
        let phases: Vec<f64> = self.replicas.iter().map(|_| noise.random_range(0.0..7.0)).collect();
        let mut roots = Vec::new();
        for number in 1..=self.requests as u64 {
            let mut rng = rng(number);
            let fraction = (number as f64 - rng.random_range(0.0..1.0)) / self.requests as f64;
            let fraction =
                if self.storage.is_some() { rng.random_range(0.0..1.0) } else { fraction };
            let is_incident =
                has_fault && self.window.is_none_or(|(from, to)| (from..to).contains(&fraction));
            let fault = if is_incident { self.fault } else { Fault::None };
            let boost = if fault == Fault::Mix { 1.0 + 4.0 * self.size.min(4.0) } else { 1.0 };
            let weight = |(root, weight): &(Operation, f64)| {
                if root.name == "GET /search" { weight * boost } else { *weight }
            };
            let (root, _) = self.roots.choose_weighted(&mut rng, weight).unwrap();
            let speeds =
                phases.iter().map(|phase| (self.drift * (phase + fraction * 4.0).sin()).exp());
            let tenant =
                format!("tenant-{}", rng.random_range(0..12_u32).min(rng.random_range(0..12)));
            let (items, is_kept) = (rng.random_range(1..200), rng.random_bool(0.25));
            let mut request = Request {
                system: self,
                first_resources: &first_resources,
                trace_id: TraceId(u128::from(run) << 64 | u128::from(number)),
                speeds: speeds.collect(),
                fault,
                spans: Vec::new(),
                rng,
            };
            let start_ms = (run as f64 * 10.0 + fraction) * PERIOD_MS;
            let replica = request.rng.random_range(0..self.replicas[0]);
            let duration_ms = request.serve(root, (None, replica), start_ms).0 - start_ms;
            let mut spans = request.spans;
            let has_failed = spans.iter().any(|span| matches!(span.status, Status::Error(_)));
            recording.durations_ms.push(if has_failed { f64::NAN } else { duration_ms });
            spans[0].attributes = vec![
                attribute("tenant", tenant),
                Attribute { key: "items".into(), value: Value::Int(items) },
            ];
            let is_sampled =
                self.is_tail_sampled && !has_failed && duration_ms < 2.0 * self.median_ms;
            if is_sampled {
                spans.iter_mut().for_each(|span| span.trace_state = "ot=th:c".into());
            }
            roots.push((recording.traces.spans.len(), fault));
            recording.traces.spans.extend(spans.into_iter().filter(|_| !is_sampled || is_kept));
        }
        if let Some(storage) = &self.storage {
            storage.append(&mut recording, &roots, (rng(1 << 23), self.resolution_ns));
        }
        recording
    }
}

/// One request in the making.
struct Request<'a> {
    system: &'a System,
    first_resources: &'a [usize],
    trace_id: TraceId,
    speeds: Vec<f64>,
    fault: Fault,
    spans: Vec<Span>,
    rng: SmallRng,
}

impl Request<'_> {
    fn draw_ms(&mut self, median_ms: f64) -> f64 {
        let normal = (0..12).map(|_| self.rng.random_range(0.0..1.0)).sum::<f64>() - 6.0;
        let pareto = self.rng.random_range(1e-6..1.0_f64).powf(-1.0 / 1.5);
        let pause = if self.rng.random_bool(self.system.pauses) { 2.0 * pareto } else { 1.0 };
        let global = if self.fault == Fault::Global { 1.0 + self.system.size } else { 1.0 };
        median_ms * (normal * self.system.sigma).exp() * pause * global
    }

    /// Returns the time that the fault adds if `applies`, in milliseconds.
    fn added_ms(&mut self, applies: bool) -> f64 {
        let jitter = self.rng.random_range(0.7..1.3);
        if applies { self.system.size * self.system.median_ms * jitter } else { 0.0 }
    }

    fn open(
        &mut self,
        name: &str,
        kind: SpanKind,
        (parent, resource): (Option<usize>, usize),
    ) -> usize {
        self.spans.push(Span {
            trace_id: self.trace_id,
            span_id: SpanId(self.spans.len() as u64 + 1),
            parent_span_id: parent.map(|at| SpanId(at as u64 + 1)),
            name: name.into(),
            kind,
            resource: resource as u32,
            ..Span::default()
        });
        self.spans.len() - 1
    }

    /// Sets the times of a span. Only its start is rounded, as in Node.js.
    fn close(&mut self, at: usize, (start_ms, end_ms): (f64, f64), error: Option<&str>) {
        let resolution_ns = self.system.resolution_ns;
        let span = &mut self.spans[at];
        span.start_ns = START_NS + (start_ms * 1e6) as u64 / resolution_ns * resolution_ns;
        span.end_ns = span.start_ns + ((end_ms - start_ms) * 1e6) as u64;
        span.status = error.map_or(Status::Unset, |message| Status::Error(message.into()));
    }

    /// Adds a server span; returns its end and whether it failed.
    fn serve(
        &mut self,
        operation: &Operation,
        (parent, replica): (Option<usize>, usize),
        start_ms: f64,
    ) -> (f64, bool) {
        let resource = self.first_resources[operation.service] + replica;
        let at = self.open(&operation.name, SpanKind::Server, (parent, resource));
        let is_faulty = operation.service == self.system.service;
        let is_slow = self.fault == Fault::SelfTime
            || self.fault == Fault::SlowHost && replica == self.system.replica;
        let self_ms = self.draw_ms(operation.self_ms) * self.speeds[operation.service]
            + self.added_ms(is_faulty && is_slow);
        let fails = self.rng.random_bool((self.system.size / 3.0).min(0.9))
            && is_faulty
            && self.fault == Fault::Errors;
        let (mut now_ms, mut has_failed) = (start_ms + self_ms / 2.0, fails);
        for (callee, most, is_parallel) in &operation.calls {
            let from_ms = now_ms;
            for _ in 0..self.rng.random_range(1..=*most) {
                let (end_ms, failed) = self.call(
                    (operation.service, at, resource),
                    callee,
                    if *is_parallel { from_ms } else { now_ms },
                );
                (now_ms, has_failed) = (now_ms.max(end_ms), has_failed || failed);
            }
        }
        let end_ms = now_ms + self_ms / 2.0;
        self.close(
            at,
            (start_ms, end_ms),
            has_failed.then_some(if fails { "out of memory" } else { "upstream error" }),
        );
        (end_ms, has_failed)
    }

    /// Adds a client span and its server span; returns its end and whether it failed.
    fn call(
        &mut self,
        (service, parent, resource): (usize, usize, usize),
        callee: &Operation,
        mut start_ms: f64,
    ) -> (f64, bool) {
        let replicas = self.system.replicas[callee.service];
        let mut replica = self.rng.random_range(0..replicas);
        let name = format!("{}/{}", service_name(callee.service), callee.name);
        let open = |request: &mut Self, replica: usize| {
            let at = request.open(&name, SpanKind::Client, (Some(parent), resource));
            let value = Value::Str(host_name(callee.service, replica).into());
            request.spans[at].attributes.push(Attribute { key: "server.address".into(), value });
            at
        };
        if (self.fault, callee.service, replica)
            == (Fault::DeadHost, self.system.service, self.system.replica)
        {
            let at = open(self, replica);
            self.close(at, (start_ms, start_ms + 1.0), Some("connection refused"));
            (start_ms, replica) = (start_ms + 1.5, (replica + 1) % replicas);
        }
        let at = open(self, replica);
        let [request_ms, response_ms] = [service, callee.service].map(|sender| {
            self.draw_ms(0.3)
                + self.added_ms(self.fault == Fault::Egress && sender == self.system.service)
        });
        let (end_ms, has_failed) = self.serve(callee, (Some(at), replica), start_ms + request_ms);
        self.close(at, (start_ms, end_ms + response_ms), has_failed.then_some("upstream error"));
        (end_ms + response_ms, has_failed)
    }
}
