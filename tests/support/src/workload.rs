//! Generates traces of a random service topology, with an optional injected fault.

use proptest::prelude::*;
use raftlens_model::{
    Attribute, Resource, Span, SpanId, SpanKind, Status, TraceId, TraceSet, Value,
};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;

/// One millisecond in nanoseconds.
pub const MS: u64 = 1_000_000;
/// Start of the first request, in nanoseconds since the Unix epoch.
const EPOCH_NS: u64 = 1_780_000_000_000 * MS;
/// Time between the starts of two requests, in nanoseconds.
const ARRIVAL_NS: u64 = 250 * MS;
/// Self time that a fault adds, in nanoseconds: far above the noise of any generated request.
const FAULT_NS: u64 = 400 * MS;
const SERVICES: [&str; 5] = ["gateway", "orders", "billing", "catalog", "search"];
const OPERATIONS: [&str; 7] =
    ["checkout", "lookup", "reserve", "charge", "render", "rank", "audit"];
const TENANTS: [&str; 6] = ["amber", "birch", "cedar", "dune", "elm", "fern"];
/// The attribute of a root span that names its tenant.
pub const TENANT: &str = "tenant";

/// The fault that makes some requests slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// No request is slow.
    None,
    /// The last operation is slow for one tenant.
    SlowTenant,
    /// The last operation is slow in a random tenth of the requests.
    SlowOperation,
}

/// The parameters of a set of traces; proptest shrinks these.
#[derive(Clone, Debug)]
pub struct Workload {
    /// The seed of the topology and of all durations.
    pub seed: u64,
    /// The number of requests, each of which is one trace.
    pub requests: usize,
    /// The number of services.
    pub services: usize,
    /// The number of operations in the call graph.
    pub operations: usize,
    /// Whether an operation may make its calls in parallel.
    pub has_fan_out: bool,
    /// The injected fault.
    pub fault: Fault,
}

/// Workloads with a number of requests in the given range.
pub fn workloads(requests: std::ops::Range<usize>) -> impl Strategy<Value = Workload> {
    let faults =
        prop_oneof![Just(Fault::None), Just(Fault::SlowTenant), Just(Fault::SlowOperation)];
    let sizes = (requests, 1..=SERVICES.len(), 1..=OPERATIONS.len());
    (any::<u64>(), sizes, any::<bool>(), faults).prop_map(
        |(seed, (requests, services, operations), has_fan_out, fault)| Workload {
            seed,
            requests,
            services,
            operations,
            has_fan_out,
            fault,
        },
    )
}

/// A node of the call tree that every request follows.
struct Operation {
    caller: Option<usize>,
    service: u32,
    self_ns: u64,
    calls_in_parallel: bool,
}

/// The spans of one request while they are generated.
struct Request<'a> {
    topology: &'a [Operation],
    random: &'a mut SmallRng,
    trace_id: TraceId,
    is_slow: bool,
    spans: Vec<Span>,
}

impl Workload {
    /// Generates the traces in order of time. Every trace is complete, and its root span comes last.
    pub fn traces(&self) -> TraceSet {
        let mut random = SmallRng::seed_from_u64(self.seed);
        let services = self.services.min(self.operations);
        let operation = |index: usize| Operation {
            caller: (index > 0).then(|| random.random_range(0..index)),
            service: (index % services) as u32,
            self_ns: random.random_range(2 * MS..6 * MS),
            calls_in_parallel: self.has_fan_out && random.random(),
        };
        let topology: Vec<Operation> = (0..self.operations).map(operation).collect();
        let mut spans = Vec::new();
        for number in 0..self.requests as u64 {
            let tenant = random.random_range(0..TENANTS.len());
            let is_slow = match self.fault {
                Fault::None => false,
                Fault::SlowTenant => tenant == 0,
                Fault::SlowOperation => random.random_ratio(1, 10),
            };
            let start_ns = EPOCH_NS + number * ARRIVAL_NS + random.random_range(0..ARRIVAL_NS);
            let trace_id = TraceId(random.random::<u128>() | 1);
            let (topology, random) = (&topology[..], &mut random);
            let mut request = Request { topology, random, trace_id, is_slow, spans: Vec::new() };
            request.run(0, None, start_ns);
            let root = request.spans.last_mut().unwrap();
            root.attributes.push(text(TENANT, TENANTS[tenant]));
            spans.append(&mut request.spans);
        }
        let resource = |name: &&str| Resource {
            attributes: vec![text("service.name", name), text("host.name", &format!("{name}-a"))],
        };
        TraceSet { resources: SERVICES[..services].iter().map(resource).collect(), spans }
    }
}

impl Request<'_> {
    /// Adds the span of an operation and of all that it calls; returns its end in nanoseconds.
    fn run(&mut self, index: usize, parent: Option<SpanId>, start_ns: u64) -> u64 {
        let topology = self.topology;
        let operation = &topology[index];
        let span_id = SpanId(self.random.random::<u64>() | 1);
        let self_ns = operation.self_ns + self.random.random_range(0..operation.self_ns / 4);
        let first_call_ns = start_ns + self_ns / 2;
        let mut now_ns = first_call_ns;
        for callee in (0..topology.len()).filter(|callee| topology[*callee].caller == Some(index)) {
            let after_ns = if operation.calls_in_parallel { first_call_ns } else { now_ns };
            let call_ns = after_ns + self.random.random_range(1_000..100_000);
            now_ns = now_ns.max(self.run(callee, Some(span_id), call_ns));
        }
        let is_faulty = self.is_slow && index + 1 == topology.len();
        let end_ns = now_ns + self_ns / 2 + if is_faulty { FAULT_NS } else { 0 };
        self.spans.push(Span {
            trace_id: self.trace_id,
            span_id,
            parent_span_id: parent,
            name: OPERATIONS[index].into(),
            kind: SpanKind::Server,
            start_ns,
            end_ns,
            resource: operation.service,
            scope_name: "workload".into(),
            status: Status::Unset,
            ..Span::default()
        });
        end_ns
    }
}

/// An attribute with a string value.
pub fn text(key: &str, value: &str) -> Attribute {
    Attribute { key: key.into(), value: Value::Str(value.into()) }
}
