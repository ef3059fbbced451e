//! Plans a shop: its operations, its request attributes, and the injected cause.

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

/// The causes that can be injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// No cause: a healthy run.
    Nothing,
    /// Requests with one value of an attribute are slow.
    Attribute,
    /// Requests with a large number are slow.
    Range,
    /// One operation has more self time.
    SlowOperation,
    /// An operation repeats a call (N+1).
    RepeatedCalls,
    /// A call fails and is retried.
    Retries,
    /// One of several parallel calls is a straggler.
    OneSlowOfMany,
    /// Calls that are usually parallel run in sequence.
    CallsInSequence,
    /// An RPC spends longer in the network.
    OnTheWay,
    /// A message waits longer in its queue.
    Queue,
    /// The first call of an instance is slow (cold start).
    FirstCall,
}

impl Cause {
    pub(crate) const ALL: [Cause; 11] = [
        Cause::Nothing,
        Cause::Attribute,
        Cause::Range,
        Cause::SlowOperation,
        Cause::RepeatedCalls,
        Cause::Retries,
        Cause::OneSlowOfMany,
        Cause::CallsInSequence,
        Cause::OnTheWay,
        Cause::Queue,
        Cause::FirstCall,
    ];

    /// Returns the cause of a seed; all are equally frequent.
    pub(crate) fn of(seed: u64) -> Cause {
        Cause::ALL[(seed % Cause::ALL.len() as u64) as usize]
    }
}

/// A group of calls that an operation makes.
#[derive(Clone, Debug)]
pub(crate) enum Calls {
    Sequence(Vec<Call>),
    Parallel(Vec<Call>),
    /// N parallel copies of one call.
    Shards(Call, usize),
    /// A message whose consumer is awaited.
    Message(Call),
}

/// An operation and what it calls.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) id: usize,
    pub(crate) service: usize,
    pub(crate) name: String,
    /// The median self time in microseconds, and the standard deviation of its logarithm.
    pub(crate) self_us: f64,
    pub(crate) spread: f64,
    pub(crate) calls: Vec<Calls>,
}

/// A request attribute, with its values and their frequencies.
#[derive(Clone, Debug)]
pub(crate) struct RequestAttribute {
    pub(crate) key: &'static str,
    pub(crate) values: Vec<(String, f64)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Shop {
    pub(crate) services: Vec<&'static str>,
    /// The number of instances of each service.
    pub(crate) instances: Vec<usize>,
    pub(crate) roots: Vec<Call>,
    pub(crate) request_attributes: Vec<RequestAttribute>,
    pub(crate) requests: usize,
    pub(crate) cause: Cause,
    /// The operation that the cause is in.
    pub(crate) target: usize,
    /// The attribute and value of [`Cause::Attribute`].
    pub(crate) slow_attribute: (usize, usize),
    /// The threshold of [`Cause::Range`].
    pub(crate) from: i64,
    /// The fraction of slow requests, and their extra time relative to the median.
    pub(crate) part: f64,
    pub(crate) strength: f64,
}

const SERVICES: [&str; 12] = [
    "front", "cart", "catalog", "payment", "stock", "search", "users", "mail", "prices", "reviews",
    "shipping", "ads",
];
const VERBS: [&str; 8] = ["get", "list", "find", "check", "load", "update", "count", "rank"];
const ROOTS: [&str; 6] =
    ["GET /", "GET /cart", "POST /order", "GET /product", "GET /search", "POST /login"];
const STORES: [&str; 4] = ["SELECT", "redis GET", "UPDATE", "cache get"];

struct Planner {
    rng: SmallRng,
    services: Vec<&'static str>,
    next: usize,
}

impl Shop {
    /// Plans the shop of a seed, with whatever the cause needs.
    pub(crate) fn plan(seed: u64, cause: Cause) -> Shop {
        let mut rng = SmallRng::seed_from_u64(seed.wrapping_mul(0x9E37_79B9).wrapping_add(17));
        let many = rng.random_range(5..=10);
        let mut services = SERVICES.to_vec();
        services.truncate(many);
        let instances = services.iter().map(|_| rng.random_range(1..=6)).collect();
        let mut planner = Planner { rng, services: services.clone(), next: 0 };
        let roots: Vec<Call> = (0..planner.rng.random_range(1..=4))
            .map(|at| {
                let mut root = planner.call(0, 0);
                root.name = ROOTS[at].to_owned();
                root
            })
            .collect();
        let request_attributes = planner.request_attributes();
        let rng = &mut planner.rng;
        let requests = rng.random_range(400..1_500);
        let mut shop = Shop {
            services,
            instances,
            roots,
            request_attributes,
            requests,
            cause,
            target: 0,
            slow_attribute: (0, 0),
            from: 0,
            part: (rng.random_range(0.03_f64.ln()..0.3_f64.ln())).exp(),
            strength: (rng.random_range(1.2_f64.ln()..9.0_f64.ln())).exp(),
        };
        shop.aim(&mut planner);
        shop
    }

    /// Chooses the operation for the cause, and adds one if none fits.
    fn aim(&mut self, planner: &mut Planner) {
        let root = planner.rng.random_range(0..self.roots.len());
        let mut ids = Vec::new();
        match self.cause {
            Cause::Nothing => {}
            Cause::Attribute | Cause::Range | Cause::SlowOperation => {
                self.roots.iter().for_each(|root| {
                    collect(root, &mut ids, &|call, _| call.calls.is_empty().then_some(call.id))
                });
            }
            Cause::RepeatedCalls | Cause::Retries => {
                let leaf = planner.leaf(self.roots[root].service);
                ids.push(leaf.id);
                self.roots[root].calls.push(Calls::Sequence(vec![leaf]));
            }
            Cause::OneSlowOfMany => {
                let service = planner.other(0);
                let mut shard = planner.leaf(service);
                shard.service = service;
                ids.push(shard.id);
                let many = planner.rng.random_range(6..=20);
                self.roots[root].calls.push(Calls::Shards(shard, many));
            }
            Cause::CallsInSequence => {
                // Similar durations; otherwise running them sequentially would cost little.
                let calls: Vec<Call> = (0..planner.rng.random_range(4..=6))
                    .map(|_| {
                        let service = planner.other(0);
                        let mut call = planner.leaf(service);
                        call.self_us = planner.rng.random_range(18_000.0..25_000.0);
                        call.name = format!("{} {}", call.name, call.id);
                        call
                    })
                    .collect();
                self.roots[root].calls = vec![Calls::Parallel(calls)];
                ids.push(self.roots[root].id);
            }
            Cause::OnTheWay => {
                let service = planner.other(0);
                let mut call = planner.leaf(service);
                call.service = service;
                ids.push(call.id);
                self.roots[root].calls.push(Calls::Sequence(vec![call]));
            }
            Cause::Queue => {
                let service = planner.other(0);
                let mut call = planner.leaf(service);
                call.service = service;
                ids.push(call.id);
                self.roots[root].calls.push(Calls::Message(call));
            }
            Cause::FirstCall => {
                let service = planner.other(0);
                let mut call = planner.leaf(service);
                call.service = service;
                ids.push(call.id);
                self.roots[root].calls.push(Calls::Sequence(vec![call]));
                // A cause that occurs once per process needs several processes.
                self.instances[0] = self.instances[0].max(5);
                self.strength = self.strength.max(3.0);
            }
        }
        self.target = ids.choose(&mut planner.rng).copied().unwrap_or(0);
        if self.cause == Cause::Attribute {
            let mark = planner.rng.random_range(0..self.request_attributes.len());
            let fit = |(_, part): &&(String, f64)| (0.03..0.35).contains(part);
            let values = &self.request_attributes[mark].values;
            let value = values.iter().position(|value| fit(&value)).unwrap_or(values.len() - 1);
            self.slow_attribute = (mark, value);
        }
        self.from = planner.rng.random_range(25..45);
    }
}

/// Collects the results of `wanted` for a call and its descendants.
fn collect(call: &Call, ids: &mut Vec<usize>, wanted: &dyn Fn(&Call, usize) -> Option<usize>) {
    ids.extend(wanted(call, ids.len()));
    for calls in &call.calls {
        match calls {
            Calls::Sequence(calls) | Calls::Parallel(calls) => {
                calls.iter().for_each(|inner| collect(inner, ids, wanted));
            }
            // A slow call there would be a straggler.
            Calls::Shards(..) => {}
            Calls::Message(call) => collect(call, ids, wanted),
        }
    }
}

impl Planner {
    fn other(&mut self, than: usize) -> usize {
        let at = self.rng.random_range(1..self.services.len());
        (than + at) % self.services.len()
    }

    /// A leaf call, to a database or a cache.
    fn leaf(&mut self, service: usize) -> Call {
        let store = STORES[self.rng.random_range(0..STORES.len())];
        let name = format!("{store} {}", self.services[service]);
        self.made(service, name, (800.0, 6_000.0))
    }

    fn made(&mut self, service: usize, name: String, (least, most): (f64, f64)) -> Call {
        self.next += 1;
        Call {
            id: self.next,
            service,
            name,
            self_us: self.rng.random_range(least..most),
            spread: self.rng.random_range(0.1..0.4),
            calls: Vec::new(),
        }
    }

    fn call(&mut self, service: usize, depth: usize) -> Call {
        let verb = VERBS[self.rng.random_range(0..VERBS.len())];
        let name = format!("{}.{verb}", self.services[service]);
        let mut call = self.made(service, name, (1_000.0, 8_000.0));
        if depth >= 3 {
            return call;
        }
        for _ in 0..self.rng.random_range(1..=3 - depth.min(2)) {
            let many = self.rng.random_range(1..=3);
            let mut calls = Vec::new();
            for _ in 0..many {
                let is_leaf = self.rng.random_bool(0.4 + 0.2 * depth as f64);
                calls.push(match is_leaf {
                    true => self.leaf(service),
                    false => {
                        let other = self.other(service);
                        self.call(other, depth + 1)
                    }
                });
            }
            call.calls.push(match self.rng.random_range(0..10) {
                0..6 => Calls::Sequence(calls),
                6..9 => Calls::Parallel(calls),
                _ => {
                    let other = self.other(service);
                    Calls::Shards(self.leaf(other), 5)
                }
            });
        }
        call
    }

    fn request_attributes(&mut self) -> Vec<RequestAttribute> {
        let all: [(&str, &[&str]); 6] = [
            ("region", &["eu-1", "eu-2", "us-1", "us-2", "ap-1", "sa-1"]),
            ("customer.tier", &["free", "silver", "gold", "test"]),
            ("app.version", &["3.1.0", "3.1.1", "3.2.0-rc1", "3.0.9"]),
            ("client", &["web", "ios", "android", "partner-api", "kiosk"]),
            ("db.shard", &["0", "1", "2", "3", "4", "5", "6", "7"]),
            ("feature.new_prices", &["off", "on"]),
        ];
        let mut request_attributes = Vec::new();
        for (key, values) in all {
            // The most frequent value comes first.
            let weights: Vec<f64> = values
                .iter()
                .enumerate()
                .map(|(at, _)| self.rng.random_range(0.5..1.5) / (at + 1) as f64)
                .collect();
            let sum: f64 = weights.iter().sum();
            let values = values.iter().zip(weights);
            let values = values.map(|(value, weight)| ((*value).to_owned(), weight / sum));
            request_attributes.push(RequestAttribute { key, values: values.collect() });
        }
        request_attributes
    }
}
