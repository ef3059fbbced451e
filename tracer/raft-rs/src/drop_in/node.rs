//! The recorded state of one replica, which its Raft loop, its handlers and a dump share.

use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};

use raftlens_record::internal::fork::{ForkMutex, try_lock};

use super::facts::{Fact, Place, RequestKind, Stall};
use super::lane::{Ending, Lane, Surroundings};
use super::process::Recording;
use super::ready_work::{AppliedBy, ReadyWork};
use super::stalls::{NextTick, Stalls};
use super::{LONG_NS, length, meter};
use crate::group_facts::{Election, GroupFacts, Silence, StateSink};
use crate::view::Observed;

/// The number of facts that go to the history at once, whose lock all replicas share. Until then they
/// take up to 500 bytes each of the 8 KB of a group.
const BATCH: usize = 4;
/// The first replicas of a process have larger batches, which save a twentieth of the cost of a read.
const LARGE_BATCH: usize = 32;
const REPLICAS_WITH_LARGE_BATCH: usize = 8;
/// How long a dump waits for a replica. The dump of a panic may run on the thread that holds its lock.
const LOCK_TIMEOUT: Duration = Duration::from_millis(500);

/// One replica.
pub(super) struct Node {
    pub(super) place: Place,
    pub(super) recording: Recording,
    /// Those of its store.
    pub(super) stalls: Arc<Stalls>,
    /// The number of facts in a batch.
    batch: usize,
    state: ForkMutex<NodeState>,
}

#[derive(Default)]
pub(super) struct NodeState {
    /// The facts that have yet to go to the history.
    pub(super) facts: Vec<Fact>,
    pub(super) group: GroupFacts,
    pub(super) reads: Lane,
    pub(super) writes: Lane,
    pub(super) work: ReadyWork,
    pub(super) next_tick: Option<NextTick>,
    pub(super) has_leader: bool,
    /// Whether that leader is another node.
    pub(super) is_follower: bool,
    /// The time of its last call, in nanoseconds.
    pub(super) last_call_ns: u64,
}

impl NodeState {
    pub(super) fn lane(&mut self, kind: RequestKind) -> &mut Lane {
        match kind {
            RequestKind::Read => &mut self.reads,
            RequestKind::Write => &mut self.writes,
        }
    }

    /// Notes that the entries up to `index` are applied, which ends the apply waits of some rounds.
    pub(super) fn applied_to(&mut self, index: u64, by: AppliedBy, now_ns: u64) {
        let NodeState { work, facts, reads, writes, .. } = self;
        work.applied_to(index, by, now_ns, facts, |work, at_ns| {
            reads.rounds.on_applied(work, at_ns);
            writes.rounds.on_applied(work, at_ns);
        });
    }

    /// Returns the elections, silences, fsyncs and applies that have not ended.
    fn open_states(&self, now_ns: u64) -> Vec<Fact> {
        let mut facts = Vec::new();
        if let Some(election) = self.group.election() {
            facts.push(Fact::Election { election: Box::new(election), end_ns: now_ns });
        }
        for silence in self.group.silences() {
            facts.push(Fact::Silence { silence: Box::new(silence), end_ns: now_ns });
        }
        self.work.add_open(now_ns, &mut facts);
        facts
    }
}

/// What has not ended on a replica.
pub(super) struct OpenFacts {
    pub(super) facts: Vec<Fact>,
    /// The stall of its store, if this replica shows one.
    pub(super) stall: Option<Stall>,
}

impl Node {
    /// Returns a replica of a process that has `others` already.
    pub(super) fn new(
        place: Place,
        recording: Recording,
        stalls: Arc<Stalls>,
        others: usize,
    ) -> Node {
        let batch = if others < REPLICAS_WITH_LARGE_BATCH { LARGE_BATCH } else { BATCH };
        Node { place, recording, stalls, batch, state: ForkMutex::default() }
    }

    /// Reads the clock, in nanoseconds.
    #[inline]
    pub(super) fn now_ns(&self) -> u64 {
        self.recording.recorder.monotonic_ns()
    }

    /// Reads the clock for a call of the Raft loop, in nanoseconds, and measures the calling thread.
    #[inline]
    pub(super) fn loop_now_ns(&self) -> u64 {
        meter::lap(&self.recording.recorder)
    }

    pub(super) fn state(&self) -> MutexGuard<'_, NodeState> {
        self.state.lock()
    }

    /// Notes that the Raft loop runs at `now_ns`, and returns the state.
    pub(super) fn enter(&self, now_ns: u64) -> MutexGuard<'_, NodeState> {
        let mut state = self.state();
        if state.facts.len() >= self.batch {
            self.flush(&mut state);
        }

        self.stalls.on_call(now_ns, &mut state.facts);
        let own_gap = std::mem::replace(&mut state.last_call_ns, now_ns)..now_ns;
        if length(&own_gap) >= LONG_NS {
            self.stalls.on_resumed(state.work.is_busy(), state.next_tick, &own_gap);
        }
        state
    }

    /// Moves the facts that have ended to the history.
    pub(super) fn flush(&self, state: &mut NodeState) {
        if state.facts.is_empty() {
            return;
        }
        self.recording.process.history.lock().extend(self.place, state.facts.drain(..));
        state.facts.shrink_to(2 * self.batch);
    }

    /// Adds a request, and returns its number.
    pub(super) fn begin_request(&self, kind: RequestKind) -> u64 {
        // With the time taken under the lock, the numbers are in the order of the starts.
        let mut state = self.state();
        state.lane(kind).begin(self.now_ns())
    }

    /// Records the end of a request.
    pub(super) fn end_request(&self, kind: RequestKind, number: u64, ending: Ending) {
        let state = &mut *self.state();
        let now_ns = self.now_ns();

        let around = self.surroundings(state, now_ns);
        let lane = if kind == RequestKind::Read { &mut state.reads } else { &mut state.writes };
        let request = lane.end(kind, number, ending, &around, &state.work);
        state.facts.extend(request.map(|request| Fact::Request(Box::new(request))));
        if state.facts.len() >= self.batch {
            self.flush(state);
        }
    }

    fn surroundings(&self, state: &NodeState, now_ns: u64) -> Surroundings {
        Surroundings {
            now_ns,
            has_leader: state.has_leader,
            is_follower: state.is_follower,
            next_tick: state.next_tick,
            is_busy: state.work.is_busy(),
            last_call_ns: self.stalls.last_call_ns(),
        }
    }

    /// Notes that the host's own applier has reached `index`.
    pub(super) fn applied_late(&self, index: u64) {
        self.state().applied_to(index, AppliedBy::Applier, self.now_ns());
    }

    /// Flushes the facts that have ended, and returns the others, with at most `max_requests` requests.
    pub(super) fn open_facts(&self, now_ns: u64, max_requests: usize) -> Option<OpenFacts> {
        let mut state = self.state_within(LOCK_TIMEOUT)?;
        self.flush(&mut state);

        let mut facts = state.open_states(now_ns);
        let around = self.surroundings(&state, now_ns);
        let reads = state.reads.open_requests(RequestKind::Read, &around, &state.work);
        let requests =
            reads.chain(state.writes.open_requests(RequestKind::Write, &around, &state.work));
        facts.extend(requests.take(max_requests).map(|request| Fact::Request(Box::new(request))));

        let stall = self.stalls.ongoing(state.work.is_busy(), state.next_tick, now_ns);
        Some(OpenFacts { facts, stall })
    }

    fn state_within(&self, timeout: Duration) -> Option<MutexGuard<'_, NodeState>> {
        let start = Instant::now();
        while start.elapsed() <= timeout {
            if let Some(state) = try_lock(self.state.get(NodeState::default)) {
                return Some(state);
            }
            std::thread::yield_now();
        }
        None
    }

    /// Ends the states of a replica that the host has dropped. Its requests may go on.
    pub(super) fn close(&self) {
        let state = &mut *self.state();
        let open = state.open_states(self.now_ns());
        state.facts.extend(open);
        state.facts.extend(self.stalls.take_latest());

        (state.group, state.work, state.next_tick) = Default::default();
        self.flush(state);
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.flush(&mut self.state());
    }
}

/// A dump asks for the states that go on, so only those that have ended are recorded.
impl StateSink for Vec<Fact> {
    fn election(&mut self, node: &Observed<'_>, election: &Election) {
        if election.winner.is_some() {
            self.push(Fact::Election { election: Box::new(*election), end_ns: node.now_ns });
        }
    }

    fn silence_lasts(&mut self, _: &Observed<'_>, _: u64, _: &Silence) {}

    fn silence_ends(&mut self, node: &Observed<'_>, _: u64, silence: &Silence) {
        self.push(Fact::Silence { silence: Box::new(*silence), end_ns: node.now_ns });
    }
}
