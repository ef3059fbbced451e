//! Generates the requests of a service with known delays and failures, and writes them as OTLP JSON.

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

const MS: u64 = 1_000_000;
/// The start of the first request: 2026-09-21, in nanoseconds since the Unix epoch.
const EPOCH_NS: u64 = 1_790_000_000 * 1_000 * MS;
/// The time between two requests. A prime number of milliseconds, so that no delay looks like a timer.
const INTERVAL_NS: u64 = 1_013 * MS;

pub(super) const WARNING: &str = "frames are stuck";

const ROUTES: [&str; 4] = ["hives", "honey", "queens", "swarms"];
/// No name is part of another, or of any sentence of a report.
const STEPS: [[&str; 4]; 4] = [
    ["weigh", "smoke", "lift", "brush"],
    ["uncap", "spin", "strain", "bottle"],
    ["graft", "hatch", "cage", "paint"],
    ["scout", "bait", "shake", "rehouse"],
];

/// The way in which the instrumentation records a request's route.
#[derive(Clone, Copy, PartialEq)]
enum Naming {
    /// The root span is named `GET /hives`.
    SpanName,
    /// The root span is named `request`, and has the method and the URI as attributes.
    Attributes,
    /// The root span is named `request`, and has the handler as its only child.
    Handler,
}

impl Naming {
    fn operation(self, route: &str) -> String {
        match self {
            Naming::Handler => format!("farm list_{route}"),
            _ => format!("farm GET /{route}"),
        }
    }
}

/// One step of a request.
#[derive(Clone)]
pub(super) struct Step {
    pub(super) name: &'static str,
    pub(super) ns: u64,
    /// The part of it that was injected.
    pub(super) delay_ns: u64,
    /// Whether a service of its own runs it.
    is_remote: bool,
    pub(super) has_failed: bool,
}

impl Step {
    /// Whether it logs [`WARNING`] as it starts.
    pub(super) fn has_warning(&self) -> bool {
        self.delay_ns > 0 && !self.has_failed
    }
}

/// A request, which runs its steps sequentially and does nothing else.
pub(super) struct Request {
    pub(super) number: u64,
    route: &'static str,
    /// The name that a report must give to its operation.
    pub(super) operation: String,
    pub(super) steps: Vec<Step>,
}

impl Request {
    pub(super) fn ns(&self) -> u64 {
        self.steps.iter().map(|step| step.ns).sum()
    }

    pub(super) fn has_failed(&self) -> bool {
        self.steps.iter().any(|step| step.has_failed)
    }

    pub(super) fn is_delayed(&self) -> bool {
        self.steps.iter().any(|step| step.delay_ns > 0)
    }

    pub(super) fn start_s(&self) -> u64 {
        (EPOCH_NS + self.number * INTERVAL_NS) / (1_000 * MS)
    }
}

/// A generated input.
pub(super) struct Input {
    pub(super) requests: Vec<Request>,
    pub(super) threshold_ns: Option<u64>,
    naming: Naming,
}

pub(super) fn input(seed: u64) -> Input {
    let mut random = StdRng::seed_from_u64(seed);
    let naming = [Naming::SpanName, Naming::Attributes, Naming::Handler][seed as usize % 3];
    let mut requests = healthy_requests(&mut random, naming);

    // All faults are in the first route, each in a step of its own.
    let normal_ns = of_first_route(&mut requests).map(|request| request.ns()).max().unwrap();
    let delays = random.random_range(0..=2);
    for step in 1..=delays {
        delay(&mut random, &mut requests, step, normal_ns);
    }
    if random.random_bool(0.4) {
        fail(&mut random, &mut requests, normal_ns);
    }

    // A route that is ten times as expensive always exceeds this threshold.
    let threshold_ns = random.random_bool(0.25).then_some((2 * normal_ns).next_multiple_of(MS));
    Input { requests, threshold_ns, naming }
}

/// Returns an input with batch jobs of over 20,000 spans, and with long polls that take most of the time.
pub(super) fn large_input(seed: u64) -> Input {
    const BATCH_STEPS: usize = 20_000;
    const POLL_NS: u64 = 30_000 * MS;

    let mut random = StdRng::seed_from_u64(seed);
    let naming = [Naming::Handler, Naming::SpanName, Naming::Attributes][seed as usize % 3];
    let mut requests = healthy_requests(&mut random, naming);
    requests.retain(|request| request.route == ROUTES[0]);
    let normal_ns = requests.iter().map(Request::ns).max().unwrap();
    delay(&mut random, &mut requests, 1, normal_ns);

    let first_number = requests.last().unwrap().number + 1;
    for (number, index) in (first_number..).zip([1, 2, 2, 2, 1, 2, 2]) {
        let step = |name, ns| Step { name, ns, delay_ns: 0, is_remote: false, has_failed: false };
        let steps = match index {
            // The many short calls come first, so a limit on the spans would lose the long ones.
            1 => Vec::from_iter((0..BATCH_STEPS).map(|at| match at < BATCH_STEPS * 3 / 4 {
                true => step(STEPS[1][at % 2], jitter(&mut random, MS / 4)),
                false => step(STEPS[1][2], jitter(&mut random, 8 * MS)),
            })),
            _ => vec![step(STEPS[2][0], jitter(&mut random, POLL_NS))],
        };
        let route = ROUTES[index];
        requests.push(Request { number, route, operation: naming.operation(route), steps });
    }
    Input { requests, threshold_ns: None, naming }
}

fn healthy_requests(random: &mut StdRng, naming: Naming) -> Vec<Request> {
    let mut requests = Vec::new();
    for (index, route) in ROUTES.into_iter().enumerate().take(random.random_range(2..=4)) {
        // The second route is ten times as expensive, and the fourth is one long batch job.
        let (scale, count) = match index {
            0 => (1, random.random_range(150..300)),
            1 => (10, random.random_range(20..60)),
            2 => (1, random.random_range(20..100)),
            _ => (500, 1),
        };
        let mut steps = Vec::new();
        for name in STEPS[index].into_iter().take(random.random_range(3..=4)) {
            let (ns, is_remote) = (scale * random.random_range(4 * MS..12 * MS), random.random());
            steps.push(Step { name, ns, delay_ns: 0, is_remote, has_failed: false });
        }

        let operation = naming.operation(route);
        for _ in 0..count {
            let mut steps = steps.clone();
            steps.iter_mut().for_each(|step| step.ns = jitter(random, step.ns));
            requests.push(Request { number: 0, route, operation: operation.clone(), steps });
        }
    }

    requests.shuffle(random);
    for (number, request) in (0..).zip(&mut requests) {
        request.number = number;
    }
    requests
}

fn jitter(random: &mut StdRng, ns: u64) -> u64 {
    (ns as f64 * random.random_range(0.97..1.03)) as u64
}

fn of_first_route(requests: &mut [Request]) -> impl Iterator<Item = &mut Request> {
    requests.iter_mut().filter(|request| request.route == ROUTES[0])
}

/// Delays one step, either throughout a period or in requests at random.
fn delay(random: &mut StdRng, requests: &mut [Request], step: usize, normal_ns: u64) {
    let added_ns = (normal_ns as f64 * random.random_range(4.0..12.0)) as u64;
    let share = random.random_range(0.08..0.2);

    // Periods start close together, so that two of them overlap.
    let all = requests.len() as f64;
    let start = random.random_range(0.4..0.5);
    let period = (all * start) as u64..(all * (start + share)) as u64;
    let is_periodic = random.random();

    for request in of_first_route(requests) {
        let is_delayed = match is_periodic {
            true => period.contains(&request.number),
            false => random.random_bool(share),
        };
        if is_delayed {
            let step = &mut request.steps[step];
            step.delay_ns = jitter(random, added_ns);
            step.ns += step.delay_ns;
        }
    }
}

/// Makes some requests fail in their first step, either at once or after a long wait.
fn fail(random: &mut StdRng, requests: &mut [Request], normal_ns: u64) {
    let wait_ns = *[0, 20 * normal_ns].choose(random).unwrap();
    for request in of_first_route(requests) {
        if request.is_delayed() || !random.random_bool(0.06) {
            continue;
        }

        request.steps.truncate(1);
        let step = &mut request.steps[0];
        (step.has_failed, step.delay_ns) = (true, jitter(random, wait_ns));
        step.ns += step.delay_ns;
    }
}

/// The spans of one request.
struct Trace {
    id: u64,
    spans: Vec<Value>,
}

/// The properties of a span other than its times.
struct Identity<'a> {
    service: &'a str,
    name: &'a str,
    /// OTLP's span kind.
    kind: u8,
    has_failed: bool,
    has_warning: bool,
    attributes: Value,
}

const INTERNAL: u8 = 1;
const SERVER: u8 = 2;
const CLIENT: u8 = 3;

impl Trace {
    /// Adds a span, and returns its number.
    fn add(
        &mut self,
        parent: Option<usize>,
        identity: &Identity<'_>,
        start_ns: u64,
        ns: u64,
    ) -> usize {
        let number = self.spans.len() + 1;
        let warning = json!({
            "timeUnixNano": start_ns.to_string(),
            "name": WARNING,
            "attributes": [attribute("level", "WARN")],
        });
        let span = json!({
            "traceId": format!("{:032x}", self.id),
            "spanId": format!("{number:016x}"),
            "parentSpanId": parent.map(|parent| format!("{parent:016x}")).unwrap_or_default(),
            "name": identity.name,
            "kind": identity.kind,
            "startTimeUnixNano": start_ns.to_string(),
            "endTimeUnixNano": (start_ns + ns).to_string(),
            "attributes": identity.attributes,
            "events": Vec::from_iter(identity.has_warning.then_some(warning)),
            "status": if identity.has_failed { json!({"code": 2, "message": "refused"}) } else { json!({}) },
        });
        self.spans.push(json!({
            "resource": {"attributes": [attribute("service.name", identity.service)]},
            "scopeSpans": [{"spans": [span]}],
        }));
        number
    }
}

fn attribute(key: &str, value: &str) -> Value {
    json!({"key": key, "value": {"stringValue": value}})
}

impl Input {
    /// Returns one line of OTLP JSON per request. The trace ID of a request is its number plus one.
    pub(super) fn otlp(&self) -> String {
        let line = |request| json!({"resourceSpans": self.spans(request)}).to_string() + "\n";
        self.requests.iter().map(line).collect()
    }

    fn spans(&self, request: &Request) -> Vec<Value> {
        let mut trace = Trace { id: request.number + 1, spans: Vec::new() };
        let mut now_ns = EPOCH_NS + request.number * INTERVAL_NS;
        let own = |name, kind, has_failed| Identity {
            service: "farm",
            name,
            kind,
            has_failed,
            has_warning: false,
            attributes: json!([]),
        };

        let name = request.operation.strip_prefix("farm ").unwrap();
        let mut root = own("request", SERVER, request.has_failed());
        match self.naming {
            Naming::SpanName => root.name = name,
            Naming::Attributes => {
                let uri = format!("/{}?page={}", request.route, request.number);
                root.attributes = json!([attribute("method", "GET"), attribute("uri", &uri)]);
            }
            Naming::Handler => {}
        }
        let mut parent = trace.add(None, &root, now_ns, request.ns());
        if self.naming == Naming::Handler {
            let handler = own(name, INTERNAL, request.has_failed());
            parent = trace.add(Some(parent), &handler, now_ns, request.ns());
        }

        for step in &request.steps {
            let (mut work, mut caller) = (own(step.name, INTERNAL, step.has_failed), parent);
            work.has_warning = step.has_warning();
            if step.is_remote {
                let call = own("call", CLIENT, step.has_failed);
                caller = trace.add(Some(parent), &call, now_ns, step.ns);
                (work.service, work.kind) = (step.name, SERVER);
            }
            trace.add(Some(caller), &work, now_ns, step.ns);
            now_ns += step.ns;
        }
        trace.spans
    }
}
