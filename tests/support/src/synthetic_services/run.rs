//! Runs a planned shop, and records spans with durations, attributes, errors and pauses.

use std::collections::HashSet;

use raftlens_model::{
    Attribute, Resource, Span, SpanId, SpanKind, Status, TraceId, TraceSet, Value,
};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::Made;
use super::plan::{Call, Calls, Cause, Shop};

const BEGIN_NS: u64 = 1_760_000_000_000_000_000;
/// One in N spans pauses for a reason that no trace shows.
const PAUSES: f64 = 0.000_3;
const ERRORS: f64 = 0.004;
/// The transit time of a message or a call, in microseconds.
const TRANSIT_US: f64 = 200.0;

struct Run<'a> {
    shop: &'a Shop,
    rng: SmallRng,
    spans: Vec<Span>,
    trace_id: TraceId,
    /// For each service, the instance that serves this request.
    processes: Vec<usize>,
    first_resources: Vec<usize>,
    is_slow: bool,
    extra_us: f64,
    median_us: f64,
    connected: HashSet<(usize, usize)>,
    /// For each request: its root operation, its duration, and whether it had the cause.
    took_us: Vec<(usize, f64, bool)>,
}

pub(super) fn run(shop: &Shop, seed: u64) -> Made {
    let mut first_resources = Vec::new();
    let mut resources = Vec::new();
    for (service, count) in shop.services.iter().zip(&shop.instances) {
        first_resources.push(resources.len());
        for instance in 0..*count {
            let attribute =
                |key: &str, value: String| Attribute { key: key.into(), value: text(value) };
            resources.push(Resource {
                attributes: vec![
                    attribute("service.name", (*service).to_owned()),
                    attribute("service.instance.id", format!("{service}-{instance}")),
                    attribute("telemetry.sdk.language", "go".to_owned()),
                ],
            });
        }
    }
    let mut run = Run {
        shop,
        rng: SmallRng::seed_from_u64(seed),
        spans: Vec::new(),
        trace_id: TraceId(0),
        processes: vec![0; shop.services.len()],
        first_resources,
        is_slow: false,
        extra_us: 0.0,
        median_us: 0.0,
        connected: HashSet::new(),
        took_us: Vec::new(),
    };
    run.median_us = run.usual();
    run.spans.clear();
    run.connected.clear();
    run.extra_us = run.median_us * shop.strength;
    let mut now_us = 0.0;
    for number in 0..shop.requests {
        run.trace_id = TraceId((u128::from(seed) << 64) + number as u128 + 1);
        run.request(now_us);
        now_us += run.rng.random_range(0.0..20_000.0);
    }
    let causes = run.truth();
    let description = format!(
        "{:?} at {:?}: {:.0} % of {} requests, {:.1} times {:.1} ms more",
        shop.cause,
        causes,
        shop.part * 100.0,
        shop.requests,
        shop.strength,
        run.median_us / 1_000.0
    );
    let slowed = run.slowed();
    let remote_step = run.remote_step();
    let traces = TraceSet { resources, spans: run.spans };
    Made { traces, causes, remote_step, description, slowed }
}

fn text(value: String) -> Value {
    Value::Str(value.into())
}

impl Run<'_> {
    /// The median of requests without a cause, in microseconds.
    fn usual(&mut self) -> f64 {
        let mut all: Vec<f64> = (0..101)
            .map(|at| {
                let root = &self.shop.roots[at % self.shop.roots.len()];
                self.call(root, 0.0, None)
            })
            .collect();
        all.sort_by(f64::total_cmp);
        all[50]
    }

    /// Counts the requests with the cause that took 1.5 times the median of their operation.
    fn slowed(&self) -> usize {
        let medians: Vec<f64> = (0..self.shop.roots.len())
            .map(|root| {
                let of_root = self.took_us.iter().filter(|request| request.0 == root);
                let mut all: Vec<f64> = of_root.map(|request| request.1).collect();
                all.sort_by(f64::total_cmp);
                all.get(all.len() / 2).copied().unwrap_or(0.0)
            })
            .collect();
        let is_slowed =
            |request: &&(usize, f64, bool)| request.2 && request.1 >= medians[request.0] * 1.5;
        self.took_us.iter().filter(is_slowed).count()
    }

    fn request(&mut self, now_us: f64) {
        let shop = self.shop;
        for (process, count) in self.processes.iter_mut().zip(&shop.instances) {
            *process = self.rng.random_range(0..*count);
        }
        let mut request_attributes = Vec::new();
        for mark in &shop.request_attributes {
            let mut left = self.rng.random_range(0.0..1.0);
            let value = mark.values.iter().position(|(_, part)| {
                left -= part;
                left <= 0.0
            });
            request_attributes.push(value.unwrap_or(0));
        }
        let items = (self.rng.random_range(0.0_f64..1.0).powi(2) * 59.0) as i64 + 1;
        self.is_slow = match shop.cause {
            Cause::Nothing | Cause::FirstCall => false,
            // A few affected requests are fast, and a few others slow.
            Cause::Attribute => {
                let has = request_attributes[shop.slow_attribute.0] == shop.slow_attribute.1;
                self.rng.random_bool(if has { 0.95 } else { 0.002 })
            }
            Cause::Range => self.rng.random_bool(if items >= shop.from { 0.95 } else { 0.002 }),
            _ => self.rng.random_bool(shop.part),
        };
        let first = self.spans.len();
        let root = self.rng.random_range(0..shop.roots.len());
        let end_us = self.call(&shop.roots[root], now_us, None);
        self.took_us.push((root, end_us - now_us, self.is_slow));
        let user = self.rng.random_range(1..200_000_i64);
        let span = &mut self.spans[first];
        for (mark, value) in shop.request_attributes.iter().zip(request_attributes) {
            let value = text(mark.values[value].0.clone());
            span.attributes.push(Attribute { key: mark.key.into(), value });
        }
        let request = format!("{:032x}", self.trace_id.0.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        for (key, value) in [
            ("cart.items", Value::Int(items)),
            ("user.id", Value::Int(user)),
            ("request.id", text(request)),
        ] {
            span.attributes.push(Attribute { key: key.into(), value });
        }
    }

    fn self_us(&mut self, call: &Call) -> f64 {
        // An approximately normal number: the sum of twelve uniform ones.
        let normal: f64 = (0..12).map(|_| self.rng.random_range(0.0..1.0)).sum::<f64>() - 6.0;
        let pause = if self.rng.random_bool(PAUSES) { self.median_us * 4.0 } else { 0.0 };
        call.self_us * (normal * call.spread).exp() + pause
    }

    fn is_target(&self, call: &Call, causes: &[Cause]) -> bool {
        self.is_slow && call.id == self.shop.target && causes.contains(&self.shop.cause)
    }

    fn span(
        &mut self,
        (service, name): (usize, &str),
        parent: Option<u64>,
        kind: SpanKind,
    ) -> usize {
        let resource = self.first_resources[service] + self.processes[service];
        let id = self.spans.len() as u64 + 1;
        self.spans.push(Span {
            trace_id: self.trace_id,
            span_id: SpanId(id),
            parent_span_id: parent.map(SpanId),
            name: name.into(),
            kind,
            resource: resource as u32,
            ..Span::default()
        });
        self.spans.len() - 1
    }

    fn time(&mut self, at: usize, (from_us, to_us): (f64, f64)) {
        let ns = |us: f64| BEGIN_NS + (us * 1_000.0) as u64;
        (self.spans[at].start_ns, self.spans[at].end_ns) = (ns(from_us), ns(to_us));
    }

    /// Runs an operation in its service, and returns its end time.
    fn call(&mut self, call: &Call, start_us: f64, parent: Option<u64>) -> f64 {
        let kind = match parent {
            None => SpanKind::Server,
            Some(_) if call.calls.is_empty() => SpanKind::Client,
            Some(_) => SpanKind::Internal,
        };
        self.inside((call, kind), start_us, parent)
    }

    fn inside(
        &mut self,
        (call, kind): (&Call, SpanKind),
        start_us: f64,
        parent: Option<u64>,
    ) -> f64 {
        let at = self.span((call.service, &call.name), parent, kind);
        let id = self.spans[at].span_id.0;
        let mut self_us = self.self_us(call);
        if self.is_target(call, &[Cause::Attribute, Cause::Range, Cause::SlowOperation]) {
            self_us += self.extra_us;
        }
        if self.rng.random_bool(ERRORS) {
            self.spans[at].status = Status::Error("failed".into());
        }
        let piece_us = self_us / (call.calls.len() + 1) as f64;
        let mut now_us = start_us + piece_us;
        for calls in &call.calls {
            now_us = self.calls(call, calls, now_us, id) + piece_us;
        }
        self.time(at, (start_us, now_us));
        now_us
    }

    fn calls(&mut self, caller: &Call, calls: &Calls, now_us: f64, parent: u64) -> f64 {
        match calls {
            Calls::Parallel(calls) if !self.is_target(caller, &[Cause::CallsInSequence]) => {
                let ends = calls.iter().map(|call| self.remote(caller, call, now_us, parent));
                ends.fold(now_us, f64::max)
            }
            Calls::Sequence(calls) | Calls::Parallel(calls) => {
                calls.iter().fold(now_us, |now_us, call| self.remote(caller, call, now_us, parent))
            }
            Calls::Shards(call, many) => {
                let is_slow = self.is_target(call, &[Cause::OneSlowOfMany]);
                let slow = is_slow.then(|| self.rng.random_range(0..*many));
                let mut end_us = now_us;
                for at in 0..*many {
                    let extra_us = if Some(at) == slow { self.extra_us } else { 0.0 };
                    let slower = Call { self_us: call.self_us + extra_us, ..call.clone() };
                    end_us = end_us.max(self.call(&slower, now_us, Some(parent)));
                }
                end_us
            }
            Calls::Message(call) => self.message(caller, call, now_us, parent),
        }
    }

    /// Sends a message, and waits for its consumer.
    fn message(&mut self, caller: &Call, call: &Call, now_us: f64, parent: u64) -> f64 {
        let name = format!("send {}", call.name);
        let at = self.span((caller.service, &name), Some(parent), SpanKind::Producer);
        let sent_us = now_us + TRANSIT_US;
        self.time(at, (now_us, sent_us));
        let id = self.spans[at].span_id.0;
        let is_late = self.is_target(call, &[Cause::Queue]);
        let wait_us = TRANSIT_US + if is_late { self.extra_us } else { 0.0 };
        self.inside((call, SpanKind::Consumer), sent_us + wait_us, Some(id))
    }

    /// A call to another service has a client and a server span; one to a database only a client
    /// span.
    fn remote(&mut self, caller: &Call, call: &Call, start_us: f64, parent: u64) -> f64 {
        if self.is_target(call, &[Cause::RepeatedCalls]) {
            let many = (self.extra_us / call.self_us).clamp(10.0, 400.0) as usize;
            return (0..many).fold(start_us, |now_us, _| self.call(call, now_us, Some(parent)));
        }
        if self.is_target(call, &[Cause::Retries]) {
            let many = self.rng.random_range(1..=3);
            let each_us = self.extra_us / many as f64;
            let mut now_us = start_us;
            for _ in 0..many {
                // The call fails, and is retried after a backoff.
                let at = self.span((call.service, &call.name), Some(parent), SpanKind::Client);
                self.spans[at].status = Status::Error("unavailable".into());
                self.time(at, (now_us, now_us + each_us * 0.6));
                now_us += each_us;
            }
            return self.call(call, now_us, Some(parent));
        }
        if call.service == caller.service {
            return self.call(call, start_us, Some(parent));
        }
        let at = self.span((caller.service, &call.name), Some(parent), SpanKind::Client);
        let id = self.spans[at].span_id.0;
        let processes = (self.processes[caller.service], self.processes[call.service]);
        let is_new = call.id == self.shop.target
            && self.shop.cause == Cause::FirstCall
            && self.connected.insert(processes);
        let is_slow = is_new || self.is_target(call, &[Cause::OnTheWay]);
        let way_us = TRANSIT_US + if is_slow { self.extra_us } else { 0.0 };
        let end_us =
            self.inside((call, SpanKind::Server), start_us + way_us, Some(id)) + TRANSIT_US;
        self.time(at, (start_us, end_us));
        end_us
    }

    /// Returns the finding on the step that an attribute of the request slows, unless that step runs in the
    /// process of the root span.
    fn remote_step(&self) -> Option<String> {
        let shop = self.shop;
        if !matches!(shop.cause, Cause::Attribute | Cause::Range) {
            return None;
        }

        for root in &shop.roots {
            let mut found = None;
            find(root, root, shop.target, &mut found);
            let Some((caller, call)) = found else { continue };

            if caller.service != root.service || call.service != root.service {
                let service = &shop.services[call.service];
                return Some(format!("slow_operation: {service} {}", call.name));
            }
        }
        None
    }

    /// Returns the expected findings.
    fn truth(&self) -> Vec<String> {
        let shop = self.shop;
        let mut found = None;
        shop.roots.iter().for_each(|root| find(root, root, shop.target, &mut found));
        let (caller, call) = found.unwrap_or((&shop.roots[0], &shop.roots[0]));
        let of = |service: usize| format!("{} {}", shop.services[service], call.name);
        vec![match shop.cause {
            Cause::Nothing => return Vec::new(),
            Cause::Attribute => {
                let mark = &shop.request_attributes[shop.slow_attribute.0];
                format!("{}={}", mark.key, mark.values[shop.slow_attribute.1].0)
            }
            Cause::Range => "cart.items>=".to_owned(),
            Cause::SlowOperation => format!("slow_operation: {}", of(call.service)),
            Cause::RepeatedCalls => format!("repeated_calls: {}", of(call.service)),
            Cause::Retries => format!("retries: {}", of(call.service)),
            Cause::OneSlowOfMany => format!("one_slow_of_many: {}", of(call.service)),
            Cause::CallsInSequence => format!("calls_in_sequence: {}", of(call.service)),
            Cause::OnTheWay => format!("on_the_way: {}", of(caller.service)),
            Cause::Queue => format!("queue: {}", of(call.service)),
            Cause::FirstCall => format!("first_call: {}", of(caller.service)),
        }]
    }
}

/// Finds a call by id, with its caller.
fn find<'a>(caller: &'a Call, call: &'a Call, id: usize, found: &mut Option<(&'a Call, &'a Call)>) {
    if call.id == id {
        *found = Some((caller, call));
    }
    for calls in &call.calls {
        match calls {
            Calls::Sequence(calls) | Calls::Parallel(calls) => {
                calls.iter().for_each(|inner| find(call, inner, id, found));
            }
            Calls::Shards(it, _) | Calls::Message(it) => find(call, it, id, found),
        }
    }
}
