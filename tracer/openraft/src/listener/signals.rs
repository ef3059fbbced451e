//! Recognizes the spans and events of openraft 0.9 and 0.10 that the listener relies on.
//!
//! A span is known by its module and name. Most events have only a message, which their metadata does not
//! contain. So all events of a few modules are enabled at first, each is identified when it first fires,
//! and those that mean nothing are disabled again.

use std::sync::OnceLock;

use tracing::{Event, Level, Metadata};

use super::fields::{first_piece, message};

const API: &str = "openraft::raft";
const API_CHANNEL: &str = "openraft::raft::raft_inner";
const CORE: &str = "openraft::core::raft_core";
const WORKER: &str = "openraft::core::sm::worker";
const REPLICATION: &str = "openraft::replication";
const STREAM: &str = "openraft::replication::stream_state";
const HEARTBEATS: &str = "openraft::core::heartbeat::handle";
const HEARTBEAT: &str = "openraft::core::heartbeat::worker";
const ENGINE: &str = "openraft::engine::engine_impl";
const LEADER: &str = "openraft::engine::handler::leader_handler";
const FOLLOWER: &str = "openraft::engine::handler::following_handler";
const PROGRESS: &str = "openraft::engine::handler::replication_handler";
const VOTE: &str = "openraft::engine::handler::vote_handler";
const FLUSH_CALLBACK: &str = "openraft::storage::callback";
const IO_PROGRESS: &str = "openraft::raft_state::io_state::io_progress";

/// The modules in which [`identify_event`] knows an event.
const EVENT_MODULES: [&str; 11] = [
    API_CHANNEL,
    CORE,
    REPLICATION,
    STREAM,
    HEARTBEAT,
    ENGINE,
    LEADER,
    PROGRESS,
    VOTE,
    FLUSH_CALLBACK,
    IO_PROGRESS,
];

/// Capacity of [`EventSignals`]. Those modules have about 300 events in both versions together.
const EVENT_SLOTS: usize = 1024;

/// The meaning of a span or an event. Those without a version are in both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Signal {
    /// The lifetime of one Raft node.
    Node,
    /// A task of that node: its core or, in 0.10, its state machine worker.
    NodeTask,
    /// The loop of the state machine worker, which in 0.9 does not name its node.
    WorkerLoop,
    /// A linearizable read, in the caller's task.
    Read,
    /// A write, in the caller's task.
    Write,
    /// The core has responded to the caller.
    Responded,
    /// The core stopped before it responded.
    Stopped,

    /// The core takes a read from its queue.
    ReadDequeued,
    /// The core finds that it is not the leader.
    NotLeader,
    /// 0.9: the heartbeat RPC of one read to one voter.
    Probe,
    /// 0.9: the task that waits for the probes of a read.
    ProbeWaiter,
    /// 0.9: a probe has failed.
    ProbeFailed,
    /// The leader asks for a round of heartbeats.
    HeartbeatRound,

    /// 0.9: the core takes a write from its queue.
    WriteDequeued,
    /// 0.10: the core takes a batch of writes from its queue.
    BatchDequeued,
    /// The leader accepts entries.
    LeaderAppend,
    /// 0.10: an entry gets its log index.
    IndexAssigned,
    /// 0.9: the leader has flushed its log up to an index.
    LeaderFlushed,
    /// 0.9: the log is committed up to an index.
    Committed,
    /// 0.9: the core is about to respond to the writes up to an index.
    Applied,
    /// 0.10: the log is committed up to an index, and the worker will respond to the writes.
    CommittedToWorker,
    /// A follower discards entries that conflict with the leader's.
    Truncate,

    /// 0.9: a log append, until its flush callback.
    Persist,
    /// 0.10: a log append starts.
    AppendStarted,
    /// 0.10: an I/O operation gets its id.
    IoSubmitted,
    /// 0.10: the flush callback, on any thread.
    Flushed,
    /// The state machine applies entries.
    Apply,

    /// The task that replicates to one follower.
    Replication,
    /// 0.9: one `AppendEntries` RPC of that task.
    AppendRpc,
    /// 0.9: its response.
    AppendResponse,
    /// 0.10: that task starts a stream of requests.
    StreamStarted,
    /// 0.10: it sends a request.
    StreamRequest,
    /// 0.10: it gets a response, or an RPC error.
    StreamResponse,
    /// 0.10: the task that sends heartbeats to one follower.
    HeartbeatTask,
    /// 0.10: its RPC has ended, in any way.
    HeartbeatEnded,
    /// 0.10: that RPC has not confirmed the leadership.
    HeartbeatFailed,
    /// 0.10: the task is ready for the next heartbeat.
    HeartbeatIdle,
    /// A follower handles an `AppendEntries` request.
    LeaderContact,
    /// The node's vote changes.
    VoteChanged,

    /// The application's own `raft.read` or `raft.write`.
    OwnRequest,
    /// The application's own `raft.persist`.
    OwnPersist,
    /// The application's own `raft.apply`.
    OwnApply,
    /// The application's own `raft.heartbeat`.
    OwnHeartbeat,
    /// The application's own `raft.stall`. It is the last signal; see [`Signal::COUNT`].
    OwnStall,
}

impl Signal {
    pub(super) const COUNT: usize = Signal::OwnStall as usize + 1;
}

/// Returns the meaning of a span.
pub(super) fn identify_span(metadata: &Metadata<'_>) -> Option<Signal> {
    Some(match (metadata.name(), metadata.target()) {
        ("RaftCore", API) => Signal::Node,
        ("main", CORE) | ("sm_worker", API) => Signal::NodeTask,
        ("worker_loop", WORKER) => Signal::WorkerLoop,
        ("ensure_linearizable" | "get_read_log_id" | "get_read_linearizer", API) => Signal::Read,
        ("client_write", API) => Signal::Write,
        ("handle_check_is_leader_request" | "handle_get_linearizer", CORE) => Signal::ReadDequeued,
        ("spawn_is_leader", CORE) => Signal::Probe,
        ("spawn_is_leader_waiting", CORE) => Signal::ProbeWaiter,
        ("send_heartbeat", LEADER) => Signal::HeartbeatRound,
        ("write_entry", CORE) => Signal::WriteDequeued,
        ("write_entries", CORE) => Signal::BatchDequeued,
        ("leader_append_entries", LEADER) => Signal::LeaderAppend,
        ("truncate_logs", FOLLOWER) => Signal::Truncate,
        ("append_to_log", CORE) => Signal::Persist,
        ("apply", WORKER) => Signal::Apply,
        ("replication", CORE) => Signal::Replication,
        ("heartbeat", HEARTBEATS) => Signal::HeartbeatTask,
        ("send_log_entries", REPLICATION) => Signal::AppendRpc,
        ("handle_append_entries_request", CORE) => Signal::LeaderContact,
        ("raft.read" | "raft.write", _) => Signal::OwnRequest,
        ("raft.persist", _) => Signal::OwnPersist,
        ("raft.apply", _) => Signal::OwnApply,
        ("raft.heartbeat", _) => Signal::OwnHeartbeat,
        ("raft.stall", _) => Signal::OwnStall,
        _ => return None,
    })
}

/// Returns the meaning of an event. It never formats the payload of an entry.
fn identify_event(event: &Event<'_>) -> Option<Signal> {
    let metadata = event.metadata();
    let has = |field| metadata.fields().field(field).is_some();
    let is_error = *metadata.level() == Level::ERROR;
    let start = first_piece(event);

    // Messages of these three modules start alike, and contain only ids.
    let contains = |text| message(event).contains(text);

    Some(match metadata.target() {
        API_CHANNEL if is_error => Signal::Stopped,
        API_CHANNEL if contains("receives result") => Signal::Responded,
        IO_PROGRESS if contains("; new_submitted: ") => Signal::IoSubmitted,
        HEARTBEAT if contains(" sent a heartbeat: ") => Signal::HeartbeatEnded,
        HEARTBEAT if contains(" is waiting for a new heartbeat") => Signal::HeartbeatIdle,
        HEARTBEAT if contains(" failed to send a heartbeat") => Signal::HeartbeatFailed,
        HEARTBEAT if contains("returned no response") => Signal::HeartbeatFailed,
        HEARTBEAT if contains("seen a higher vote") => Signal::HeartbeatFailed,

        CORE if start.starts_with("timeout while confirming leadership") => Signal::ProbeFailed,
        CORE if has("upto_index") => Signal::Committed,
        CORE if start.ends_with("::apply_to_state_machine") => Signal::CommittedToWorker,
        CORE if start.ends_with("::handle_apply_result") => Signal::Applied,
        CORE if start == "AppendEntries: " => Signal::AppendStarted,
        ENGINE if start.starts_with("this node is NOT a leader") => Signal::NotLeader,
        ENGINE if start.starts_with("not a leader") => Signal::NotLeader,
        LEADER if start == "assign log id: " => Signal::IndexAssigned,
        PROGRESS if has("upto") => Signal::LeaderFlushed,
        REPLICATION if start.contains("new stream start") => Signal::StreamStarted,
        STREAM if start == "next_request: AppendEntries: " => Signal::StreamRequest,
        REPLICATION if start == "AppendEntries RPC response: " => Signal::StreamResponse,
        REPLICATION if start == "append_entries resp" => Signal::AppendResponse,
        VOTE if start == "vote is changing from " => Signal::VoteChanged,
        FLUSH_CALLBACK if start.ends_with("::io_completed") => Signal::Flushed,
        _ => return None,
    })
}

/// The meanings of the events that have fired, in an append-only hash table with linear probing.
pub(super) struct EventSignals(Box<[OnceLock<Known>]>);

struct Known {
    /// The address of the callsite's metadata.
    address: usize,
    signal: Option<Signal>,
}

impl EventSignals {
    pub(super) fn new() -> EventSignals {
        EventSignals((0..EVENT_SLOTS).map(|_| OnceLock::new()).collect())
    }

    /// Whether an event has a meaning, or may turn out to have one.
    pub(super) fn wants(&self, metadata: &Metadata<'_>) -> bool {
        is_candidate(metadata) && self.find(metadata).is_none_or(|known| known.signal.is_some())
    }

    /// Returns the meaning of an event. `on_irrelevant` runs the first time that one has none.
    pub(super) fn identify(
        &self,
        event: &Event<'_>,
        on_irrelevant: impl FnOnce(),
    ) -> Option<Signal> {
        let metadata = event.metadata();
        if !is_candidate(metadata) {
            return None;
        }
        if let Some(known) = self.find(metadata) {
            return known.signal;
        }

        let (address, signal) = (address_of(metadata), identify_event(event));
        let is_stored = self
            .probe(address)
            .any(|slot| slot.get_or_init(|| Known { address, signal }).address == address);
        if is_stored && signal.is_none() {
            on_irrelevant();
        }
        signal
    }

    fn find(&self, metadata: &Metadata<'_>) -> Option<&Known> {
        let address = address_of(metadata);
        self.probe(address).map_while(OnceLock::get).find(|known| known.address == address)
    }

    fn probe(&self, address: usize) -> impl Iterator<Item = &OnceLock<Known>> {
        let home = address / size_of::<Metadata<'_>>();
        (0..EVENT_SLOTS).map(move |step| &self.0[(home + step) % EVENT_SLOTS])
    }
}

/// Whether a callsite is an event of [`EVENT_MODULES`]. openraft's `tracing::enabled!` checks are not
/// events, so they stay false.
fn is_candidate(metadata: &Metadata<'_>) -> bool {
    metadata.is_event() && EVENT_MODULES.contains(&metadata.target())
}

fn address_of(metadata: &Metadata<'_>) -> usize {
    std::ptr::from_ref(metadata).addr()
}
