//! Message table for CockroachDB 2.0 to 25.
//!
//! The messages come from `pkg/kv/kvserver/` (liveness, Raft, leases; `pkg/storage/` up to 19.2)
//! and from the storage engines: `pkg/storage/rocksdb.go` and Pebble's `vfs/disk_health.go`.

use super::table::{Kind, Message, MessageKind, Store};
use raftlens_model::Happening;

const fn happened(text: &'static str, happening: Happening) -> Message {
    Message { text, tells: MessageKind::Happened(happening), marker: None }
}

/// Message table for CockroachDB.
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
        // A node writes to its own disk before it sends a liveness heartbeat.
        Message {
            text: "slow heartbeat took {took}; err=disk write failed",
            tells: MessageKind::Happened(Happening::SlowSync),
            marker: Some("err=disk write failed while updating node liveness"),
        },
        // Each node writes its own record every few seconds, like any client.
        Message {
            text: "{request} heartbeat took {took}",
            tells: MessageKind::Request(Kind::Write),
            marker: Some("slow heartbeat took "),
        },
        // The disk.
        happened("disk slowness detected: {_} has been ongoing for {took}", Happening::SlowSync),
        happened("disk slowness detected: ", Happening::SlowSync),
        happened("disk stall detected: ", Happening::SlowSync),
        happened("slow non-blocking raft commit: commit-wait {took} ", Happening::SlowSync),
        Message {
            text: "batch {_} commit took {took} (>",
            tells: MessageKind::Happened(Happening::SlowSync),
            marker: Some("] commit took "),
        },
        happened("handle raft ready: {took} [", Happening::SlowRaftThread),
        happened("raft ready handling: {took} [", Happening::SlowRaftThread),
        // Writes are throttled at a score of 1 or more.
        happened("IO overload: compaction score 1", Happening::WriteStall),
        happened("IO overload: compaction score 2", Happening::WriteStall),
        happened("IO overload: compaction score 3", Happening::WriteStall),
        happened("write stall beginning", Happening::WriteStall),
        // Ranges that cannot reach a quorum.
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
