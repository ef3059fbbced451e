//! The event loop of a simulated cluster, with its clients and its network.

use std::collections::BTreeMap;

use raft::Result;
use raft::eraftpb::Message;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::recording::Recording;
use crate::scenario::{FaultKind, LEADER, LOADED_NS, Scenario};
use crate::store::{Event, Store};
use crate::{MS, SECOND};

/// The time of one byte on a link of 1 Gbit/s, in nanoseconds.
const NS_PER_BYTE: u64 = 8;
/// Linux's minimum retransmission timeout, in nanoseconds.
const RETRANSMISSION_NS: u64 = 200 * MS;
/// The fraction of messages that a lossy link has to retransmit.
const LOSS_RATE: f64 = 0.03;
/// The number of writes in a burst of a hot Raft group.
const HOT_WRITES: u64 = 25;
/// The reads per second that an overload adds; about 1.5 times what the leader can serve.
const SURGE_PER_SECOND: f64 = 800.0;
/// The end of a run, in nanoseconds: late enough for any backlog to drain.
pub(crate) const END_NS: u64 = LOADED_NS.end + 3 * SECOND;

/// What the stores share.
pub(crate) struct Cluster<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) now_ns: u64,
    pub(crate) read_latencies_ns: Vec<u64>,
    rng: SmallRng,
    /// The coming events of each store, by time and serial number.
    events: BTreeMap<(u64, u64), (u64, Event)>,
    serial: u64,
    /// The latest delivery on each connection, which keeps its messages in order.
    delivered_ns: BTreeMap<(u64, u64), u64>,
}

impl Cluster<'_> {
    /// Runs a scenario, and returns the p99 of its reads in nanoseconds.
    pub(crate) fn run(scenario: &Scenario, recording: &mut Recording) -> Result<u64> {
        let mut cluster = Cluster {
            scenario,
            now_ns: 0,
            read_latencies_ns: Vec::new(),
            rng: SmallRng::seed_from_u64(scenario.seed.rotate_left(32)),
            events: BTreeMap::new(),
            serial: 0,
            delivered_ns: BTreeMap::new(),
        };
        cluster.schedule_clients();

        let mut stores = Vec::new();
        for id in 1..=scenario.voters() {
            let dispatch = recording.dispatch(id);
            let store = tracing::dispatcher::with_default(&dispatch, || {
                Store::new(id, scenario, &recording.time)
            })?;
            stores.push((store, dispatch));
            cluster.schedule(id * MS, id, Event::Timer);
        }

        while let Some(((now_ns, _), (id, event))) = cluster.events.pop_first() {
            cluster.now_ns = now_ns;
            recording.time.set(now_ns);
            if id == LEADER && matches!(event, Event::Timer) {
                recording.poll();
            }

            let (store, dispatch) = &mut stores[id as usize - 1];
            tracing::dispatcher::with_default(dispatch, || store.handle(event, &mut cluster))?;
        }

        let latencies_ns = &mut cluster.read_latencies_ns;
        latencies_ns.sort_unstable();
        Ok(latencies_ns.get(latencies_ns.len() * 99 / 100).copied().unwrap_or(0))
    }

    /// Schedules an open-loop load. A run without the fault draws the same regular requests.
    fn schedule_clients(&mut self) {
        let scenario = self.scenario;
        for at_ns in self.arrivals(scenario.reads_per_second) {
            let (store, group) = (self.rng.random_range(1..=scenario.voters()), self.any_group());
            self.schedule(at_ns, store, Event::Read { group });
        }
        for at_ns in self.arrivals(scenario.writes_per_second) {
            let group = self.any_group();
            self.schedule(at_ns, LEADER, Event::Write { group, bytes: 100, cpu_ns: 0 });
        }

        for at_ns in self.arrivals(SURGE_PER_SECOND) {
            if scenario.delay_ns(FaultKind::Overload, &[], at_ns) > 0 {
                let group = self.any_group();
                self.schedule(at_ns, LEADER, Event::Read { group });
            }
        }
        for at_ns in LOADED_NS.step_by(SECOND as usize / 2) {
            if let delay_ns @ 1.. = scenario.delay_ns(FaultKind::LargeEntries, &[], at_ns) {
                self.schedule(
                    at_ns,
                    LEADER,
                    Event::Write { group: 0, bytes: delay_ns / NS_PER_BYTE, cpu_ns: 0 },
                );
            }
            if let delay_ns @ 1.. = scenario.delay_ns(FaultKind::HotGroup, &[], at_ns) {
                for _ in 0..HOT_WRITES {
                    self.schedule(
                        at_ns,
                        LEADER,
                        Event::Write { group: 0, bytes: 100, cpu_ns: delay_ns / HOT_WRITES },
                    );
                }
            }
        }
    }

    /// Returns the times of a Poisson process.
    fn arrivals(&mut self, per_second: f64) -> Vec<u64> {
        let next = |at_ns: &u64| {
            let gap_s = -self.rng.random_range(1e-9..1.0_f64).ln() / per_second;
            Some(at_ns + (gap_s * SECOND as f64) as u64).filter(|at_ns| LOADED_NS.contains(at_ns))
        };
        std::iter::successors(Some(LOADED_NS.start), next).collect()
    }

    fn any_group(&mut self) -> usize {
        self.rng.random_range(0..self.scenario.groups)
    }

    /// Schedules an event of a store, `after_ns` from now.
    pub(crate) fn schedule(&mut self, after_ns: u64, store: u64, event: Event) {
        self.serial += 1;
        self.events.insert((self.now_ns + after_ns, self.serial), (store, event));
    }

    /// Varies a duration by up to 30%.
    pub(crate) fn jitter(&mut self, ns: u64) -> u64 {
        (ns as f64 * self.rng.random_range(0.7..1.3)) as u64
    }

    /// Returns the delay that a fault adds on a store now, in nanoseconds.
    pub(crate) fn delay_ns(&self, kind: FaultKind, store: u64) -> u64 {
        self.scenario.delay_ns(kind, &[store], self.now_ns)
    }

    /// Sends a message over an ordered connection.
    pub(crate) fn send(&mut self, group: usize, message: Message) {
        let (scenario, ends) = (self.scenario, [message.from, message.to]);
        let latency_ns: u64 =
            ends.iter().map(|store| scenario.latencies_ns[*store as usize - 1]).sum();
        let bytes: u64 = message.entries.iter().map(|entry| entry.data.len() as u64).sum();

        let mut transit_ns =
            latency_ns + self.jitter(MS / 20 + latency_ns / 10) + bytes * NS_PER_BYTE;
        transit_ns += scenario.delay_ns(FaultKind::Latency, &ends, self.now_ns);
        if scenario.delay_ns(FaultKind::PacketLoss, &ends, self.now_ns) > 0
            && self.rng.random_bool(LOSS_RATE)
        {
            transit_ns += RETRANSMISSION_NS + 2 * latency_ns;
        }

        let delivered_ns = self.delivered_ns.entry((message.from, message.to)).or_default();
        *delivered_ns = (self.now_ns + transit_ns).max(*delivered_ns);
        let after_ns = *delivered_ns - self.now_ns;
        self.schedule(after_ns, message.to, Event::Message { group, message: Box::new(message) });
    }
}
