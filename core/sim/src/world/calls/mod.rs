//! The outer half of a TiKV read, for scripts: a client that retries, a read pool, and stale reads.
//!
//! A call is one read of such a client, from its first attempt to its outcome.
//!
//! ```text
//! client.rs  -->  read_pool.rs  -->  attempt.rs  -->  RaftKv, or safe_ts.rs for a stale read
//!    ^                                   |
//!    +------------  backoff.rs  <--------+ an error
//! ```
//!
//! A read that needs none of this is no call. Calls draw nothing from the world's generator, so they
//! change no latency of a script.

mod attempt;
mod backoff;
mod busy_threshold;
mod client;
mod read_pool;
mod safe_ts;
mod spans;
mod versions;

use std::collections::BTreeMap;
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::SmallRng;

use self::busy_threshold::BusyUntil;
use self::client::{Call, Route};
use self::safe_ts::Update;
use self::versions::CallVersions;
use crate::world::World;
use crate::world::requests::OpId;

pub(crate) use self::read_pool::{PoolSize, ReadPool};
pub(crate) use self::safe_ts::SafeTs;
pub(crate) use self::spans::STALE_READ;

/// The options of a world that concern calls.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CallConfig {
    /// The read pool of each store; `None` if each read has a thread of its own.
    pub(crate) pool: Option<PoolSize>,
    /// Whether the client retries a failed read.
    pub(crate) has_backoff: bool,
    /// The interval at which a leader advances the safe-ts of its peers.
    pub(crate) advance_ts: Duration,
    /// The estimated wait in a read pool above which a read goes to a follower; zero for never.
    pub(crate) busy_threshold: Duration,
}

impl Default for CallConfig {
    fn default() -> Self {
        // The safe-ts advances as often as a script's leader sends heartbeats.
        CallConfig {
            pool: None,
            has_backoff: false,
            advance_ts: Duration::from_millis(20),
            busy_threshold: Duration::ZERO,
        }
    }
}

/// The options of one read that make it a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReadOptions {
    /// The age of the state that a stale read asks for.
    pub(crate) staleness: Option<Duration>,
    /// The number of keys that the engine has to visit.
    pub(crate) keys: u32,
}

/// The simulator's own record of a call's waits and retries so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CallRecord {
    /// The node and the error code of each attempt that failed.
    pub errors: Vec<(u64, &'static str)>,
    /// The time in the queues of read pools, in nanoseconds.
    pub queued_ns: u64,
    /// The sum of the client's sleeps, in nanoseconds.
    pub slept_ns: u64,
    /// The sum of its round trips to other stores, in nanoseconds.
    pub transit_ns: u64,
    /// The timestamp of a stale read, in nanoseconds of true time.
    pub read_ts: Option<u64>,
}

/// A request's part in a call.
#[derive(Clone, Debug)]
pub(crate) struct CallRequest {
    pub(crate) options: ReadOptions,
    /// Whether it goes to the leader that the client has cached.
    pub(crate) is_for_leader: bool,
    /// Whether its current attempt is a follower read, because that leader is busy.
    pub(crate) avoids_leader: bool,
    pub(crate) record: CallRecord,
}

/// A scheduled step of a call, or of the safe-ts.
#[derive(Debug)]
pub(crate) enum CallEvent {
    /// The client's sleep ends.
    WakeUp { op: OpId },
    /// A further attempt reaches its store.
    Arrive { op: OpId },
    /// The client stops waiting for an attempt.
    TimeOut { op: OpId, attempt: usize },
    /// A thread of a read pool has finished a task.
    TaskEnds { node: u64, incarnation: u32, op: OpId },
    /// All leaders advance their safe-ts.
    AdvanceTs,
    /// A new safe-ts reaches a peer.
    SafeTs { node: u64, incarnation: u32, region: u64, update: Update },
}

/// The state of all calls.
#[derive(Debug)]
pub(crate) struct Calls {
    pub(crate) config: CallConfig,
    open: BTreeMap<OpId, Call>,
    /// The client's region cache.
    routes: Vec<Route>,
    busy_until: BusyUntil,
    /// The former values of each key; `None` in a world without stale reads.
    pub(crate) versions: Option<CallVersions>,
    /// Draws the jitter of backoffs, and the loss of safe-ts updates.
    rng: SmallRng,
}

impl Calls {
    pub(crate) fn new(seed: u64) -> Calls {
        Calls {
            config: CallConfig::default(),
            open: BTreeMap::new(),
            routes: Vec::new(),
            busy_until: BusyUntil::new(),
            versions: None,
            rng: SmallRng::seed_from_u64(!seed),
        }
    }

    /// Returns a read's part in a call; `None` if it needs none.
    pub(crate) fn request(
        &self,
        options: ReadOptions,
        is_for_leader: bool,
    ) -> Option<Box<CallRequest>> {
        let is_call = self.config.pool.is_some()
            || self.config.has_backoff
            || options != ReadOptions::default();
        is_call.then(|| {
            Box::new(CallRequest {
                options,
                is_for_leader,
                avoids_leader: false,
                record: Default::default(),
            })
        })
    }
}

impl World {
    pub(super) fn handle_call_event(&mut self, event: CallEvent) {
        match event {
            CallEvent::WakeUp { op } => self.wake_up(op),
            CallEvent::Arrive { op } => self.arrive(op),
            CallEvent::TimeOut { op, attempt } => self.time_out_attempt(op, attempt),
            CallEvent::TaskEnds { node, incarnation, op } if self.runs(node, incarnation) => {
                self.end_task(node, op);
                self.run_tasks(node);
            }
            CallEvent::AdvanceTs => self.advance_safe_ts(),
            CallEvent::SafeTs { node, incarnation, region, update }
                if self.runs(node, incarnation) =>
            {
                self.receive_safe_ts(node, region, update);
            }
            // Scheduled before the node crashed.
            CallEvent::TaskEnds { .. } | CallEvent::SafeTs { .. } => {}
        }
    }

    /// Runs until all calls have ended. Their timeouts and their backoff budget bound that.
    pub(crate) fn finish_calls(&mut self) {
        while !self.calls.open.is_empty() && self.step(u64::MAX) {}
    }

    /// Returns the record of a read's pool waits and retries; `None` if it is subject to neither.
    pub fn call_record(&self, op: OpId) -> Option<&CallRecord> {
        Some(&self.request(op).call.as_ref()?.record)
    }

    fn update_record(&mut self, op: OpId, update: impl FnOnce(&mut CallRecord)) {
        if let Some(call) = &mut self.request_mut(op).call {
            update(&mut call.record);
        }
    }

    fn schedule_call(&mut self, after_ns: u64, event: CallEvent) {
        let at_ns = self.now_ns().saturating_add(after_ns);
        self.queue.push(at_ns, super::queue::Event::Call(event));
    }
}
