//! Message table for servers built on `github.com/hashicorp/raft`, such as Consul, Nomad and Vault.
//!
//! The messages come from its `raft.go` and `replication.go`, and from the HTTP servers of Consul
//! and Nomad, which log every request at `debug` level. The library does not log slow disks.

use super::table::{Field, Kind, Message, MessageKind, Store};
use raftlens_model::Happening;

const fn happened(text: &'static str, happening: Happening) -> Message {
    Message { text, tells: MessageKind::Happened(happening), marker: None }
}

const fn request(text: &'static str) -> Message {
    Message { text, tells: MessageKind::Request(Kind::Write), marker: None }
}

/// Message table for any server built on hashicorp/raft.
pub(super) const HASHICORP: Store = Store {
    looks: &[
        "raft: entering follower state",
        "raft: entering leader state",
        "raft: initial config",
        "[WARN] raft: ",
        "[INFO] raft: ",
        "] consul: ",
    ],
    name: "hashicorp/raft",
    // All requests are logged; only those above this threshold are reported.
    slow_from_ns: 100_000_000,
    fields: &[("latency", Field::Took), ("duration", Field::Took)],
    messages: &[
        // The leader accepts no writes while it waits for its disk.
        happened("timed out enqueuing operation", Happening::WritesRefused),
        happened("error: No cluster leader", Happening::NoLeader),
        happened("error=\"No cluster leader\"", Happening::NoLeader),
        // Not a request itself: `Request finished` follows, with the latency.
        Message { text: "http: Request error: ", tells: MessageKind::Member, marker: None },
        request("Request finished: method={prefix} url={request} from={_} latency={took}"),
        request("request complete: method={prefix} path={request} duration={took}"),
        request("http: Request {prefix} {request} ({took}) from="),
        // Leaders.
        happened("entering leader state: leader=\"Node at {leader} [Leader]", Happening::NewLeader),
        happened(
            "entering follower state: follower=\"Node at {member} [Follower]\" leader-address={peer} leader-id=",
            Happening::NewLeader,
        ),
        happened(
            "heartbeat timeout reached, starting election: last-leader-addr={peer} last-leader-id=",
            Happening::LostLeader,
        ),
        // A node that names no leader had none: the cluster is bootstrapping.
        happened(
            "heartbeat timeout reached, starting election: last-leader={peer}",
            Happening::LostLeader,
        ),
        happened("failed to contact quorum of nodes, stepping down", Happening::LostQuorum),
        // Up to 2019, without fields.
        happened("raft: Node at {leader} [Leader] entering Leader state", Happening::NewLeader),
        happened(
            "raft: Node at {member} [Follower] entering Follower state (Leader: {peer})",
            Happening::NewLeader,
        ),
        happened("raft: Heartbeat timeout", Happening::LostLeader),
        happened("Election timeout reached", Happening::Election),
        happened("raft: Failed to contact quorum of nodes, stepping down", Happening::LostQuorum),
        happened("raft: Failed to contact {peer} in {took}", Happening::LostPeer),
        happened("raft: Failed to heartbeat to {peer}: ", Happening::LostPeer),
        happened("raft: Failed to AppendEntries to {peer}: ", Happening::LostPeer),
        // Peers.
        happened("failed to contact: server-id={peer} time={took}", Happening::LostPeer),
        happened("failed to heartbeat to: peer={peer} ", Happening::LostPeer),
        happened("failed to appendEntries to: peer={peer} error=", Happening::LostPeer),
        happened("failed to make requestVote RPC: target={peer} error=", Happening::LostPeer),
        happened("Failed to make RequestVote RPC to {peer}: ", Happening::LostPeer),
        happened(
            "memberlist: Was able to connect to {peer} but other probes failed",
            Happening::LostPeer,
        ),
        happened(
            "memberlist: Was able to connect to {peer} over TCP but UDP probes failed",
            Happening::LostPeer,
        ),
        happened("leadership lost while committing log", Happening::LostQuorum),
        happened("Installed remote snapshot", Happening::SnapshotApplied),
    ],
    read_prefix: "GET",
    ..Store::EMPTY
};
