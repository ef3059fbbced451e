//! Simulated clients, which write and read in every mode.
//!
//! Like a real client, each caches the leader and updates it only after an error or a timeout.
//! Clients that still use a deposed leader are the ones that could read stale data. A rejected
//! operation is not retried, and an unanswered one is abandoned; its late response is still checked.
//! After a split or merge some reads still use the old region. The reads of a batch share a read ID
//! and are spread over time.

use std::collections::BTreeMap;

use raftlens_core::{Error, ThreadReadId};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};

use crate::world::World;
use crate::world::queue::Event;
use crate::world::requests::{AskRead, OpId, OpResult, Request, RequestBody};

/// Backoff after an error, in nanoseconds.
const BACKOFF_NS: std::ops::Range<u64> = 500_000..5_000_000;
/// Gap between the reads of a batch, in nanoseconds.
const BATCH_GAP_NS: std::ops::Range<u64> = 0..3_000_000;
/// Client timeout, in nanoseconds. Usually shorter than an election, or no client would find the
/// new leader while the old one still trusts its lease.
const TIMEOUT_NS: std::ops::Range<u64> = 20_000_000..120_000_000;
/// The timeout of an impatient client, in nanoseconds: a few round trips. Its requests pile up on a
/// stalled peer, as those of many clients would.
const SHORT_TIMEOUT_NS: std::ops::Range<u64> = 3_000_000..15_000_000;
/// The client that waits for every response.
const PATIENT_CLIENT: usize = 0;
/// Polling interval of an idle client, in nanoseconds.
const LULL_NS: std::ops::Range<u64> = 5_000_000..15_000_000;

/// One client.
#[derive(Debug)]
pub(crate) struct SimClient {
    rng: SmallRng,
    id: usize,
    /// The cached leader of each region.
    leaders: BTreeMap<u64, u64>,
    writes: u64,
    /// Number of pending requests.
    waiting: usize,
    failed: bool,
    /// The time of its last successful response.
    pub(crate) succeeded_ns: u64,
    pub(crate) is_stopped: bool,
}

impl SimClient {
    pub(crate) fn new(seed: u64, id: usize) -> Self {
        let rng = client_rng(seed, id);
        let (leaders, failed, is_stopped) = (BTreeMap::new(), false, false);
        let succeeded_ns = 0;
        SimClient { rng, id, leaders, writes: 0, waiting: 0, failed, succeeded_ns, is_stopped }
    }

    /// Reseeds the client.
    pub(crate) fn turn(&mut self, seed: u64) {
        self.rng = client_rng(seed, self.id);
    }
}

/// The generator of a client. The factor, 2^64 divided by the golden ratio, spreads adjacent seeds.
fn client_rng(seed: u64, id: usize) -> SmallRng {
    SmallRng::seed_from_u64(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ id as u64)
}

/// In a read-heavy world, one in this many writes is kept.
const WRITES_LEFT: u32 = 4;

/// The workload skew of a world.
///
/// In half of the worlds all clients use one key, so its region stays busy while the others
/// hibernate. In half they mostly read, so a briefly partitioned peer still has the whole log and
/// can be elected while the old lease is valid. In half they are impatient.
#[derive(Clone, Debug, Default)]
pub(crate) struct Interest {
    pub(crate) only_key: Option<usize>,
    mostly_reads: bool,
    is_impatient: bool,
}

impl World {
    /// Starts the clients.
    pub(crate) fn start_clients(&mut self) {
        // Not the world's generator: a recorded script has no clients, and must draw the same
        // latencies.
        let mut rng = client_rng(self.config.seed, self.clients.len());
        if rng.random() {
            self.interest.only_key = Some(rng.random_range(0..self.config.keys.len()));
        }
        self.interest.mostly_reads = rng.random();
        self.interest.is_impatient = rng.random();

        for client in 0..self.clients.len() {
            let at_ns = self.now_ns() + self.clients[client].rng.random_range(0..10_000_000);
            self.queue.push(at_ns, Event::Client { client });
        }
    }

    /// Starts a client's next operation.
    pub(crate) fn client_step(&mut self, client: usize) {
        if self.clients[client].is_stopped {
            return;
        }
        if self.lulls > 0 {
            let at_ns = self.now_ns() + self.clients[client].rng.random_range(LULL_NS);
            return self.queue.push(at_ns, Event::Client { client });
        }
        let mut kind = self.clients[client].rng.random_range(0..20);
        let key = self.some_key(client);
        let is_write = (2..8).contains(&kind);
        if is_write
            && self.interest.mostly_reads
            && !self.clients[client].rng.random_ratio(1, WRITES_LEFT)
        {
            // Turn the write into one of the read types.
            kind += 8;
        }
        // Read from the leader instead.
        let kind = if kind >= 15 && !self.config.replica_reads { 8 } else { kind };
        self.clients[client].failed = false;
        if kind < 2 {
            return self.batch(client, key);
        }
        let node = self.target(client, key, kind);
        let what = match kind {
            2..8 => {
                let writer = &mut self.clients[client];
                writer.writes += 1;
                RequestBody::Write(format!("{}.{}", writer.id, writer.writes).into_bytes())
            }
            8..12 => RequestBody::Read(AskRead::Leader),
            12 => RequestBody::Read(AskRead::Scan),
            13..15 => RequestBody::Read(AskRead::Quorum),
            15..18 => RequestBody::Read(AskRead::Replica),
            _ => {
                let nodes = self.nodes.len() as u64;
                let consumer = self.clients[client].rng.random_range(1..=nodes);
                RequestBody::Read(AskRead::Index { consumer })
            }
        };
        let op = self.client_request(client, node, key, what);
        self.submit(op);
        self.await_answer(client, op);
    }

    /// Chooses the target node of a request.
    fn target(&mut self, client: usize, key: usize, kind: u32) -> u64 {
        let region = self.region_of(key);
        let nodes = self.nodes.len() as u64;
        let SimClient { rng, leaders, .. } = &mut self.clients[client];
        let any = rng.random_range(1..=nodes);
        // Sometimes send a leader read to an arbitrary peer, since a deposed leader must reject it.
        // Writes are misdirected less often.
        let strays = if (2..8).contains(&kind) { 20 } else { 5 };
        if kind >= 15 || rng.random_range(0..strays) == 0 {
            return any;
        }
        *leaders.entry(region).or_insert(any)
    }

    fn some_key(&mut self, client: usize) -> usize {
        let key = self.clients[client].rng.random_range(0..self.config.keys.len());
        self.interest.only_key.unwrap_or(key)
    }

    fn region_of(&self, key: usize) -> u64 {
        self.region_for(&self.config.keys[key])
    }

    fn client_request(&mut self, client: usize, node: u64, key: usize, what: RequestBody) -> OpId {
        let region = self.region_of(key);
        let mut request = Request::new(node, region, &self.config.keys[key], what);
        request.client = Some(client);

        // Half of the reads have not yet heard of a recent split or merge.
        if matches!(request.what, RequestBody::Read(_)) {
            let versions = self.recent_versions(&request.key);
            let rng = &mut self.clients[client].rng;
            if !versions.is_empty() && rng.random() {
                let version = versions.choose(rng).copied();
                request = self.in_version(request, version);
            }
        }

        self.clients[client].waiting += 1;
        self.new_request(request)
    }

    /// Starts two or three reads with one read ID. All are invoked now, and the first is submitted
    /// now.
    fn batch(&mut self, client: usize, key: usize) {
        let node = self.target(client, key, 0);
        let read_id = ThreadReadId::new(self.node(node).clock.as_ref());
        let count = self.clients[client].rng.random_range(2..=3);
        let mut ops = Vec::with_capacity(count);
        for part in 0..count {
            let key = match part {
                0 => key,
                _ => self.some_key(client),
            };
            let op = self.client_request(client, node, key, RequestBody::Read(AskRead::Leader));
            self.set_batch(op, read_id.clone(), part + 1 == count);
            ops.push(op);
        }
        self.record_batch(node, &read_id);
        let mut at_ns = self.now_ns();
        for op in &ops[1..] {
            at_ns += self.clients[client].rng.random_range(BATCH_GAP_NS);
            self.queue.push(at_ns, Event::BatchNext { op: *op });
        }
        self.submit(ops[0]);
        ops.iter().for_each(|op| self.await_answer(client, *op));
    }

    /// Schedules the client timeout of a pending request.
    fn await_answer(&mut self, client: usize, op: OpId) {
        if self.request(op).result != OpResult::Pending {
            return;
        }

        // The consumer of a read index may have no peer, and then never responds.
        let has_consumer =
            matches!(self.request(op).what, RequestBody::Read(AskRead::Index { .. }));
        let patience_ns = if client == PATIENT_CLIENT && !has_consumer {
            self.answer_max_ns()
        } else if self.interest.is_impatient {
            self.clients[client].rng.random_range(SHORT_TIMEOUT_NS)
        } else {
            self.clients[client].rng.random_range(TIMEOUT_NS)
        };
        self.queue.push(self.now_ns() + patience_ns, Event::GiveUp { op });
    }

    /// Handles the completion of a client's request.
    pub(crate) fn client_answered(&mut self, client: usize, op: OpId) {
        let request = self.request(op);
        let (region, node) = (request.region, request.node);
        let nodes = self.nodes.len() as u64;
        let (failed, hint) = match &request.result {
            OpResult::Failed(Error::NotLeader { leader, .. }) => {
                (true, Some(leader.map(|leader| leader.store_id)))
            }
            OpResult::Failed(Error::ServerIsBusy { .. } | Error::ReadIndexNotReady { .. }) => {
                (true, None)
            }
            OpResult::Failed(_) | OpResult::GivenUp => (true, Some(None)),
            OpResult::Value { .. } | OpResult::Written | OpResult::Pending => (false, None),
        };
        let (think, now_ns) = (self.config.think_ns.clone(), self.now_ns());
        let state = &mut self.clients[client];
        state.waiting = state.waiting.saturating_sub(1);
        state.failed |= failed;
        if !failed {
            state.succeeded_ns = now_ns;
        }
        if let Some(hint) = hint
            && state.leaders.get(&region) == Some(&node)
        {
            let other = hint.unwrap_or_else(|| state.rng.random_range(1..=nodes));
            state.leaders.insert(region, other);
        }
        if state.waiting == 0 && !state.is_stopped {
            let span = if state.failed { BACKOFF_NS } else { think };
            let at_ns = super::poll::random_span(&mut state.rng, &span);
            self.queue.push(self.now_ns() + at_ns, Event::Client { client });
        }
    }
}
