//! Message tables for TiKV, TiFlash, PD and TiDB 3.0 to 8.5.
//!
//! The messages come from TiKV's `src/coprocessor/tracker.rs` (slow queries and their waits) and
//! `components/raftstore` (Raft threads, leaders), RocksDB's own log, TiFlash's
//! `LearnerReadWorker`, and the client's `oracle/oracles/pd.go`.

use super::table::{Field, Kind, Message, MessageKind, Number, Step, Store};
use raftlens_model::{Happening, StoreStep};

const fn message(text: &'static str, tells: MessageKind) -> Message {
    Message { text, tells, marker: None }
}

const fn happened(text: &'static str, happening: Happening) -> Message {
    message(text, MessageKind::Happened(happening))
}

/// Defines a field that holds the duration of a step.
const fn step(field: &'static str, step: StoreStep) -> Step {
    Step { text: field, name: step.as_str(), state: step.state() }
}

const fn number(before: &'static str, attribute: &'static str) -> Number {
    Number { before, attribute }
}

const FIELDS: &[(&str, Field)] = &[
    ("total_lifetime", Field::Took),
    ("req_time", Field::Took),
    ("takes", Field::TookMilliseconds),
    ("time_takes", Field::Took),
    ("cost time", Field::Took),
    ("cost", Field::Took),
    ("tag", Field::Operation),
    ("region_id", Field::Region),
    ("to_peer", Field::Peer),
    ("peer", Field::Peer),
    ("err", Field::Error),
    ("term", Field::Term),
];

/// Substrings that identify the lines of these programs.
const LOOKS: &[&str] = &["] [INFO] [", "] [WARN] [", "] [ERROR] [", "] [DEBUG] [", "] [FATAL] ["];

/// The defaults that their tables share.
const IN_BRACKETS: Store =
    Store { looks: LOOKS, is_in_brackets: true, fields: FIELDS, ..Store::EMPTY };

/// Message table for TiKV.
pub(super) const TIKV: Store = Store {
    name: "TiKV",
    requests: "tikvpb.Tikv/",
    messages: &[
        message("slow-query", MessageKind::Waits(Kind::Read)),
        // Threads that were busy for a long time.
        happened("pending peers include", Happening::SlowRaftThread),
        happened("handle {_} peer messages", Happening::SlowRaftThread),
        happened("handle {_} store messages", Happening::SlowRaftThread),
        happened("async write too slow", Happening::SlowSync),
        happened("handle ready {_} committed entries", Happening::SlowApply),
        // Leaders.
        happened("try to transfer leader", Happening::LeaderTransfer),
        happened("starts to transfer leadership to {peer}", Happening::LeaderTransfer),
        happened("transfer leader", Happening::LeaderTransfer),
        happened("became leader at term {term}", Happening::RoleChange),
        happened("became follower at term {term}", Happening::RoleChange),
        happened("starting a new election", Happening::Election),
        happened("peer is not leader", Happening::NotLeader),
        happened("re-propose read index request", Happening::ReadIndexRetried),
        // A replica that was too far behind, or is new.
        happened("begin to apply snapshot", Happening::SnapshotBegan),
        happened("apply new data", Happening::SnapshotApplied),
        // Overload.
        happened("scheduler is busy", Happening::Busy),
        happened("raftstore is busy", Happening::Busy),
        happened("Stalling writes because", Happening::WriteStall),
        happened("Stopping writes because", Happening::WriteStall),
        happened("Welcome to TiKV", Happening::Started),
    ],
    steps: &[
        step("wait_time.schedule", StoreStep::CoprocessorQueue),
        step("schedule_wait_time", StoreStep::CoprocessorQueue),
        step("wait_time.snapshot", StoreStep::Snapshot),
        step("snapshot_wait_time", StoreStep::Snapshot),
        step("wait_time.suspend", StoreStep::Suspended),
        step("total_suspend_time", StoreStep::Suspended),
        // Up to 3.1 the wait is not broken down.
        step("wait_time", StoreStep::CoprocessorQueue),
        step("total_process_time", StoreStep::Process),
    ],
    numbers: &[
        number("scan.processed=", "engine.keys"),
        number("scan_iter_processed=", "engine.keys"),
        number("scan.total=", "engine.versions"),
        number("scan_iter_ops=", "engine.versions"),
        number("internal_delete_skipped_count=", "engine.tombstones"),
        number("block_read_count=", "engine.block_reads"),
        number("region_id=", "raft.region_id"),
        number("txn_start_ts=", "txn.start_ts"),
    ],
    ..IN_BRACKETS
};

/// Message table for TiFlash.
pub(super) const TIFLASH: Store = Store {
    name: "TiFlash",
    requests: "tiflash",
    messages: &[
        message(
            "[Learner Read] Batch read index, {_}cost={took},",
            MessageKind::Step(Kind::Read, StoreStep::ReadIndex),
        ),
        message(
            "[Learner Read] batch read index | wait index cost {ms} ms",
            MessageKind::Step(Kind::Read, StoreStep::WaitIndex),
        ),
        message(
            "[Learner Read] wait index cost {ms} ms",
            MessageKind::Step(Kind::Read, StoreStep::WaitIndex),
        ),
        happened("wait learner index {_} timeout", Happening::FellBehind),
        happened(
            "Start to build remote request for {_} regions ({region}) for table",
            Happening::UnavailableRegion,
        ),
    ],
    steps: &[step("read index", StoreStep::ReadIndex), step("wait index", StoreStep::WaitIndex)],
    ..IN_BRACKETS
};

/// Message table for PD.
pub(super) const PD: Store = Store {
    name: "PD",
    requests: "pdpb.PD/",
    messages: &[
        happened("no longer a leader because lease has expired", Happening::LostLeader),
        happened("PD leader is ready to serve", Happening::NewLeader),
        happened("keep alive lease too slow", Happening::SlowTimestamp),
        happened("lease grants too slow", Happening::SlowTimestamp),
        happened("clock offset", Happening::ClockDrift),
    ],
    ..IN_BRACKETS
};

/// Message table for TiDB's server log, as opposed to its slow log.
pub(super) const TIDB: Store = Store {
    name: "TiDB",
    requests: "tidb",
    messages: &[
        happened("get timestamp too slow", Happening::SlowTimestamp),
        happened("tikv reports `ServerIsBusy`", Happening::PeerBusy),
        happened("switch region peer to next due to send request fail", Happening::LostPeer),
        // Retries were exhausted; the first word is the backoff reason.
        happened("regionMiss backoffer.maxSleep ", Happening::UnavailableRegion),
        happened("regionScheduling backoffer.maxSleep ", Happening::UnavailableRegion),
        happened("tikvServerBusy backoffer.maxSleep ", Happening::PeerBusy),
        happened("tiflashServerBusy backoffer.maxSleep ", Happening::PeerBusy),
        happened("tikvRPC backoffer.maxSleep ", Happening::StoreUnreachable),
        happened("tiflashRPC backoffer.maxSleep ", Happening::StoreUnreachable),
        happened("pdRPC backoffer.maxSleep ", Happening::SlowTimestamp),
        message("expensive_query", MessageKind::Statement),
    ],
    ..IN_BRACKETS
};
