//! What CockroachDB logs, from 2.0 to 25.
//!
//! The names are those of `pkg/kv/kvserver/` (liveness, raft, leases; `pkg/storage/` up to 19.2) and of the engines:
//! `pkg/storage/rocksdb.go` and Pebble's `vfs/disk_health.go`.

use super::table::{Kind, Message, Store, Tells};
use raftlens_model::Happening;

const fn happened(text: &'static str, happening: Happening) -> Message {
    Message { text, tells: Tells::Happened(happening), marker: None }
}

/// CockroachDB.
pub(super) const COCKROACH: Store = Store {
    looks: &[
        " kv/kvserver/",
        " storage/replica",
        " storage/store.go:",
        " storage/node_liveness.go:",
        " util/admission/",
    ],
    name: "CockroachDB",
    requests: "/cockroach.roachpb.Internal/",
    messages: &[
        // It writes to its own disk before it says that it lives.
        Message {
            text: "slow heartbeat took {took}; err=disk write failed",
            tells: Tells::Happened(Happening::SlowSync),
            marker: Some("err=disk write failed while updating node liveness"),
        },
        // Each node writes a record of its own every few seconds, as any client would.
        Message {
            text: "{request} heartbeat took {took}",
            tells: Tells::Request(Kind::Write),
            marker: Some("slow heartbeat took "),
        },
        // The disk.
        happened("disk slowness detected: {_} has been ongoing for {took}", Happening::SlowSync),
        happened("disk slowness detected: ", Happening::SlowSync),
        happened("disk stall detected: ", Happening::SlowSync),
        happened("slow non-blocking raft commit: commit-wait {took} ", Happening::SlowSync),
        Message {
            text: "batch {_} commit took {took} (>",
            tells: Tells::Happened(Happening::SlowSync),
            marker: Some("] commit took "),
        },
        happened("handle raft ready: {took} [", Happening::SlowRaftThread),
        happened("raft ready handling: {took} [", Happening::SlowRaftThread),
        // Writes are held up from a score of 1 on.
        happened("IO overload: compaction score 1", Happening::WriteStall),
        happened("IO overload: compaction score 2", Happening::WriteStall),
        happened("IO overload: compaction score 3", Happening::WriteStall),
        happened("write stall beginning", Happening::WriteStall),
        // Ranges that get no answer from a majority of their replicas.
        happened("have been waiting {took} for proposing command", Happening::UnavailableRegion),
        happened("have been waiting {took} for slow proposal", Happening::UnavailableRegion),
        happened(
            "have been waiting {took} attempting to acquire lease",
            Happening::UnavailableRegion,
        ),
        happened("have been waiting {took} sending RPC to", Happening::UnavailableRegion),
        happened("slow range RPC: have been waiting {took} (", Happening::UnavailableRegion),
        happened(
            "breaker: now tripped with error: {_}lost quorum (down: {peer}); ",
            Happening::UnavailableRegion,
        ),
        happened("breaker: now tripped with error: ", Happening::UnavailableRegion),
        happened("but lacks a quorum of live replicas", Happening::UnavailableRegion),
        happened("failing ping request from node {peer}", Happening::LostPeer),
        happened("clock synchronization error", Happening::ClockDrift),
    ],
    ..Store::EMPTY
};
