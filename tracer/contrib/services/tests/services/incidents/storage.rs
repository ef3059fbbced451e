//! The calls with which the requests of some generated systems end: to a cache, after a miss to a
//! database, and to a ledger that may serve only a few at once. Requests share the ledger's slots,
//! so these calls are simulated together, in order of their arrival.

use raftlens_model::{Attribute, Span, SpanId, SpanKind, Status, Value};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::generator::{Fault, Recording, log_uniform};

/// The span names of the three calls.
pub(crate) const CACHE: &str = "GET prices";
pub(crate) const QUERY: &str = "SELECT prices";
pub(crate) const LEDGER: &str = "write ledger";

/// The parameters of these calls.
#[derive(Clone, Debug)]
pub(crate) struct Storage {
    /// The ledger's limit during the fault, and whether the wait for it is inside its span.
    pub(crate) slots: usize,
    is_wait_inside: bool,
    /// The median durations of a ledger call, and of a query or a timeout, in milliseconds.
    work_ms: f64,
    penalty_ms: f64,
    /// The fraction of requests that miss the cache or time out during the fault.
    rate: f64,
    /// The fraction of cache calls that fail at once and are retried, with or without a fault.
    background_errors: f64,
    sigma: f64,
}

impl Storage {
    /// Draws the parameters for requests that are `apart_ms` apart and take `median_ms`.
    pub(crate) fn new(
        seed: u64,
        fault: Fault,
        (apart_ms, median_ms): (f64, f64),
        sigma: f64,
    ) -> Storage {
        let rng = &mut SmallRng::seed_from_u64(!seed);
        let slots = if fault == Fault::Mutex { 1 } else { rng.random_range(2..=8) };
        // Half of the fault-free systems have as many calls in flight, but no limit.
        let is_busy = matches!(fault, Fault::Pool | Fault::Mutex)
            || fault == Fault::None && rng.random_bool(0.5);
        let utilization = rng.random_range(0.6..0.98) / (sigma * sigma / 2.0).exp();
        Storage {
            slots,
            is_wait_inside: rng.random_bool(0.5),
            work_ms: if is_busy { utilization * slots as f64 * apart_ms } else { 1.0 },
            penalty_ms: median_ms * log_uniform(rng, 1.0, 20.0),
            rate: log_uniform(rng, 0.05, 0.6),
            background_errors: if rng.random_bool(0.5) { rng.random_range(0.0..0.3) } else { 0.0 },
            sigma,
        }
    }

    /// Appends the calls to each request, given as the index of its root span and its fault.
    pub(crate) fn append(
        &self,
        recording: &mut Recording,
        roots: &[(usize, Fault)],
        (mut rng, resolution_ns): (SmallRng, u64),
    ) {
        let spans = &mut recording.traces.spans;
        let call = |spans: &mut Vec<Span>,
                    root: usize,
                    (name, system): (&str, &str),
                    [from_ns, to_ns]: [u64; 2],
                    error: Option<&str>| {
            let start_ns = from_ns / resolution_ns * resolution_ns;
            spans[root].end_ns = to_ns;
            spans.push(Span {
                trace_id: spans[root].trace_id,
                span_id: SpanId(1 << 32 | spans.len() as u64),
                parent_span_id: Some(spans[root].span_id),
                name: name.into(),
                kind: SpanKind::Client,
                // The ledger's pool is in one process.
                resource: if name == LEDGER { 0 } else { spans[root].resource },
                start_ns,
                end_ns: start_ns + (to_ns - from_ns),
                status: error.map_or(Status::Unset, |message| Status::Error(message.into())),
                attributes: vec![Attribute {
                    key: "db.system".into(),
                    value: Value::Str(system.into()),
                }],
                ..Span::default()
            });
        };
        let mut arrivals = Vec::new();
        for (number, &(root, fault)) in roots.iter().enumerate() {
            let [cache_ns, penalty_ns, work_ns] = [0.5, self.penalty_ms, self.work_ms].map(|ms| {
                let normal = (0..12).map(|_| rng.random_range(0.0..1.0)).sum::<f64>() - 6.0;
                (ms * 1e6 * (normal * self.sigma).exp()) as u64
            });
            let (is_hit, is_refused) =
                (rng.random_bool(self.rate), rng.random_bool(self.background_errors));
            let is_evicted = rng.random_bool(0.002);
            let steps = [
                (is_refused, (CACHE, "redis"), 100_000, Some("connection reset")),
                (
                    is_hit && fault == Fault::HandledErrors,
                    (CACHE, "redis"),
                    penalty_ns,
                    Some("timeout"),
                ),
                (true, (CACHE, "redis"), cache_ns, None),
                (
                    is_evicted || is_hit && fault == Fault::CacheMiss,
                    (QUERY, "mysql"),
                    penalty_ns,
                    None,
                ),
            ];
            for (_, name, ns, error) in steps.into_iter().filter(|step| step.0) {
                let from_ns = spans[root].end_ns + 20_000;
                call(spans, root, name, [from_ns, from_ns + ns], error);
            }
            arrivals.push((spans[root].end_ns + 20_000, number, work_ns));
        }
        arrivals.sort_unstable();
        let mut free_ns = vec![0; self.slots];
        for (arrival_ns, number, work_ns) in arrivals {
            let (root, fault) = roots[number];
            let mut start_ns = arrival_ns;
            if matches!(fault, Fault::Pool | Fault::Mutex) {
                let slot = free_ns.iter_mut().min().unwrap();
                start_ns = arrival_ns.max(*slot + rng.random_range(0..200_000));
                *slot = start_ns + work_ns;
            }
            let from_ns = if self.is_wait_inside { arrival_ns } else { start_ns };
            call(spans, root, (LEDGER, "ledger"), [from_ns, start_ns + work_ns], None);
            recording.durations_ms[number] =
                (spans[root].end_ns - spans[root].start_ns) as f64 / 1e6;
        }
    }
}
