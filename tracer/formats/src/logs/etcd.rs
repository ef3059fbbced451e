//! Message table for etcd 3.2 to 3.7: capnslog text up to 3.4, zap JSON from 3.4 on.
//!
//! The messages come from etcd's `pkg/traceutil/trace.go` (traces and steps), `server/etcdserver/`
//! (requests, ReadIndex, heartbeats), `server/storage/` (disk), `rafthttp` (peers) and the raft
//! library (elections).

use super::table::{Field, Kind, Message, MessageKind, Number, Operation, Step, Store};
use raftlens_model::{Happening, WaitState};

const fn message(text: &'static str, tells: MessageKind) -> Message {
    Message { text, tells, marker: None }
}

const fn happened(text: &'static str, happening: Happening) -> Message {
    message(text, MessageKind::Happened(happening))
}

const fn operation(text: &'static str, kind: Kind) -> Operation {
    Operation { text, kind }
}

const fn step(text: &'static str, name: &'static str, state: WaitState) -> Step {
    Step { text, name, state }
}

const fn number(before: &'static str, attribute: &'static str) -> Number {
    Number { before, attribute }
}

/// Message table for etcd.
pub(super) const ETCD: Store = Store {
    looks: &[
        "etcdserver",
        "etcdmain",
        "rafthttp",
        "\"mvcc/",
        "\"embed/",
        "| mvcc",
        "| wal:",
        "| embed:",
    ],
    name: "etcd",
    requests: "etcdserverpb.KV/",
    fields: &[
        ("took", Field::Took),
        ("duration", Field::Took),
        ("exceeded-duration", Field::Took),
        ("clock-drift", Field::Took),
        ("start", Field::Start),
        ("end", Field::End),
        ("operation", Field::Operation),
        ("prefix", Field::Prefix),
        ("request", Field::Request),
        ("response", Field::Response),
        ("detail", Field::Detail),
        ("steps", Field::Steps),
        ("error", Field::Error),
        ("local-member-id", Field::Member),
        ("name", Field::Name),
        ("to", Field::Peer),
        ("peer-id", Field::Peer),
        ("remote-peer-id", Field::Peer),
        ("added-peer-id", Field::Peer),
        ("added-peer-is-learner", Field::Learner),
        ("compact-revision", Field::Term),
        ("etcd-version", Field::Version),
        ("local-server-version", Field::Version),
        ("start time", Field::Start),
        ("time spent", Field::Took),
        ("response type", Field::Operation),
        ("request content", Field::Request),
        ("response size", Field::Response),
    ],
    messages: &[
        // Requests. Reads are timed end to end; for writes, each member times only the apply.
        message("apply request took too long", MessageKind::Request(Kind::Apply)),
        message(
            "read-only range request {request} with result {response} took too long ({took}) to execute",
            MessageKind::Request(Kind::Read),
        ),
        message(
            "read-only range request {request} took too long ({took}) to execute",
            MessageKind::Request(Kind::Read),
        ),
        message(
            "read-only txn request {request} with result {response} took too long ({took}) to execute",
            MessageKind::Request(Kind::Read),
        ),
        message(
            "request {request} with result {response} took too long ({took}) to execute",
            MessageKind::Request(Kind::Apply),
        ),
        message(
            "request {request} took too long ({took}) to execute",
            MessageKind::Request(Kind::Apply),
        ),
        message(
            "apply entries took too long [{took} for {_} entries]",
            MessageKind::Request(Kind::Apply),
        ),
        Message { text: "request stats", tells: MessageKind::Stats, marker: Some("time spent") },
        message("trace[{_}] {operation}", MessageKind::Steps),
        // ReadIndex.
        happened(
            "waiting for ReadIndex response took too long, retrying",
            Happening::ReadIndexRetried,
        ),
        happened("ignored out-of-date read index response", Happening::ReadIndexStale),
        happened("timed out waiting for read index response", Happening::ReadIndexTimedOut),
        // The disk.
        happened("slow fdatasync", Happening::SlowSync),
        happened("sync duration of {took}, expected less than {_}", Happening::SlowSync),
        // Heartbeats.
        happened(
            "failed to send out heartbeat on time (exceeded the {_} timeout for {took}, to {peer})",
            Happening::LateHeartbeat,
        ),
        happened("leader failed to send out heartbeat on time", Happening::LateHeartbeat),
        happened(
            "failed to send out heartbeat on time (exceeded the {_} timeout for {took})",
            Happening::LateHeartbeat,
        ),
        happened(
            "failed to send out heartbeat on time (deadline exceeded for {took})",
            Happening::LateHeartbeat,
        ),
        happened("failed to send out heartbeat on time", Happening::LateHeartbeat),
        // Leaders.
        happened("raft.node: {member} elected leader {peer} at term {term}", Happening::NewLeader),
        happened(
            "raft.node: {member} changed leader from {_} to {peer} at term {term}",
            Happening::NewLeader,
        ),
        happened("raft.node: {member} lost leader {peer} at term {term}", Happening::LostLeader),
        happened("{member} is starting a new election at term {term}", Happening::Election),
        happened(
            "{member} stepped down to follower since quorum is not active",
            Happening::LostQuorum,
        ),
        happened(
            "{member} [term: {_}] received a MsgAppResp message with higher term from {peer} [term: {term}]",
            Happening::HigherTerm,
        ),
        happened(
            "{member} [term: {_}] received a MsgVote message with higher term from {peer} [term: {term}]",
            Happening::HigherTerm,
        ),
        happened("{member} no leader at term {term}; dropping", Happening::NoLeader),
        happened("serving /health false; no leader", Happening::NoLeader),
        // Peers.
        happened("added member {peer} [{_}] to cluster", Happening::MemberAdded),
        happened("added member", Happening::MemberAdded),
        happened("peer became active", Happening::PeerActive),
        happened("peer {peer} became active", Happening::PeerActive),
        happened("lost TCP streaming connection with remote peer", Happening::LostPeer),
        happened("lost the TCP streaming connection with peer {peer} (", Happening::LostPeer),
        happened("peer became inactive", Happening::LostPeer),
        happened("peer {peer} became inactive", Happening::LostPeer),
        happened("prober detected unhealthy status", Happening::LostPeer),
        happened("health check for peer {peer} could not connect: {error}\n", Happening::LostPeer),
        happened("failed to reach the peerURL({_}) of member {peer} (", Happening::LostPeer),
        happened(
            "rejected connection from {_} (error \"tls: {_} does not match any of {error}\n",
            Happening::BadCertificate,
        ),
        happened(
            "rejected connection from {_} (error {error}, ServerName",
            Happening::BadCertificate,
        ),
        happened("rejected connection", Happening::BadCertificate),
        happened(
            "dropped internal Raft message since sending buffer is full",
            Happening::FullBuffer,
        ),
        happened("dropped internal raft message to {peer} since", Happening::FullBuffer),
        happened("prober found high clock drift", Happening::ClockDrift),
        happened(
            "the clock difference against peer {peer} is too high [{took} >",
            Happening::ClockDrift,
        ),
        // A member that was started with different data than its peers.
        happened(
            "request sent was ignored (cluster ID mismatch: peer[{peer}]=",
            Happening::ForeignMember,
        ),
        happened(
            "request sent was ignored (cluster ID mismatch: remote[{peer}]=",
            Happening::ForeignMember,
        ),
        happened(
            "request sent was ignored by remote peer due to cluster ID mismatch",
            Happening::ForeignMember,
        ),
        // Storage maintenance.
        happened("message exceeded backend quota; raising alarm", Happening::OutOfSpace),
        happened("applying raft message exceeded backend quota", Happening::OutOfSpace),
        happened("alarm raised memberID:{_} alarm:NOSPACE", Happening::OutOfSpace),
        Message {
            text: "alarm raised",
            tells: MessageKind::Happened(Happening::OutOfSpace),
            marker: Some("NOSPACE"),
        },
        happened("alarm NOSPACE raised by peer", Happening::OutOfSpace),
        // Corrupt or missing data, which prevents startup.
        happened("read wal error (", Happening::DamagedData),
        happened("failed to read WAL, cannot be repaired", Happening::DamagedData),
        happened("failed to repair WAL", Happening::DamagedData),
        happened("recovering backend from snapshot error", Happening::DamagedData),
        happened("failed to recover v3 backend from snapshot", Happening::DamagedData),
        happened("Was the raft log corrupted, truncated, or lost?", Happening::DamagedData),
        happened("member {_} has already been bootstrapped", Happening::DamagedData),
        happened("finished scheduled compaction at {term} (took {took})", Happening::Compaction),
        happened("finished scheduled compaction", Happening::Compaction),
        happened("finished defragmenting directory", Happening::Defragmentation),
        happened("finished defragment", Happening::Defragmentation),
        happened("starting defragment", Happening::DefragmentationBegan),
        happened("starting to defragment the storage backend", Happening::DefragmentationBegan),
        happened("finished defragmenting the storage backend", Happening::Defragmentation),
        happened("received and saved database snapshot", Happening::SnapshotReceived),
        happened("applying snapshot", Happening::SnapshotBegan),
        happened("applied snapshot", Happening::SnapshotApplied),
        happened("finished applying incoming snapshot", Happening::SnapshotApplied),
        happened("received signal; shutting down", Happening::Stopped),
        happened("received terminated signal, shutting down", Happening::Stopped),
        // Node identity.
        message("starting an etcd server", MessageKind::Member),
        message("etcd Version: {version}", MessageKind::Member),
        message("starting server... [version: {version}, cluster", MessageKind::Member),
        message("starting member {member} in cluster", MessageKind::Member),
        message("restarting member {member} in cluster", MessageKind::Member),
        message("starting etcd server", MessageKind::Member),
        message("embed: name = {name}", MessageKind::Member),
        message("etcdserver: name = {name}", MessageKind::Member),
        message("published {Name:{name} ClientURLs", MessageKind::Member),
        message("{member} became follower at term", MessageKind::Member),
        message("{member} became leader at term", MessageKind::Member),
        message("published local member to cluster through raft", MessageKind::Member),
        // 3.7 has the operation in a field.
        Message { text: "trace", tells: MessageKind::Steps, marker: Some("step_count") },
    ],
    operations: &[
        operation("range", Kind::Read),
        operation("linearizableReadLoop", Kind::ReadRound),
        operation("/etcdserverpb.KV/Range", Kind::Read),
        operation("/etcdserverpb.Cluster/MemberList", Kind::Read),
        operation("/etcdserverpb.Maintenance/Status", Kind::Read),
    ],
    steps: &[
        step("agreement among raft nodes before linearized reading", "agree", WaitState::Agreement),
        step("read index received", "quorum", WaitState::Quorum),
        step("applied index is now lower than readState.Index", "apply", WaitState::ApplyLag),
        step("process raft request", "process raft request", WaitState::Agreement),
        step("get authentication metadata", "authenticate", WaitState::LocalReader),
        step("range keys from in-memory index tree", "range keys", WaitState::EngineRead),
        step("keys only range from in-memory index tree", "range keys", WaitState::EngineRead),
        step("count revisions from in-memory index tree", "count revisions", WaitState::EngineRead),
        step("range keys from bolt db", "read values", WaitState::EngineRead),
        step("filter and sort the key-value pairs", "filter and sort", WaitState::EngineRead),
        step("assemble the response", "assemble", WaitState::EngineRead),
        step("get key's previous created_revision", "get previous", WaitState::EngineRead),
        step("get previous kv pair", "get previous", WaitState::EngineRead),
        step("marshal mvccpb.KeyValue", "marshal", WaitState::EngineRead),
        step("attach lease to kv pair", "attach lease", WaitState::EngineRead),
        step("check and update compact revision", "check revision", WaitState::EngineRead),
        step("schedule compaction", "schedule", WaitState::EngineRead),
        step("physically apply compaction", "remove revisions", WaitState::EngineRead),
        step("physically toApply compaction", "remove revisions", WaitState::EngineRead),
        step("store kv pair into bolt db", "store", WaitState::EngineRead),
        step("check requests", "check requests", WaitState::EngineRead),
        step("compare", "compare", WaitState::EngineRead),
    ],
    numbers: &[
        number("response_count:", "engine.keys"),
        number("range_response_count:", "engine.keys"),
        number("size:", "response.bytes"),
        number("req_size:", "request.bytes"),
        number("readStateIndex:", "read.index"),
        number("appliedIndex:", "raft.applied_index"),
    ],
    heavy: &["compaction:<", "delete_range", "lease_revoke", "authenticate:<"],
    implied_events: &[("authenticate:<", Happening::PasswordCheck)],
    releases: &[("txn/util.go", "3.6 to 3.7"), ("etcdserver/util.go", "3.4 to 3.5")],
    read_only: "read_only:true",
    read_prefix: "read-only",
    ..Store::EMPTY
};
