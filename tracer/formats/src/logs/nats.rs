//! Message table for NATS JetStream, whose streams are Raft groups.
//!
//! The messages come from `server/client.go`, `server/jetstream_cluster.go` and `server/raft.go`. A
//! server logs only requests that took seconds, and never a publisher's wait time.

use super::table::{Kind, Message, MessageKind, Store};
use raftlens_model::Happening;

const fn happened(text: &'static str, happening: Happening) -> Message {
    Message { text, tells: MessageKind::Happened(happening), marker: None }
}

/// Message table for NATS with JetStream.
pub(super) const NATS: Store = Store {
    looks: &["Starting nats-server", "JetStream cluster", "RAFT ["],
    name: "NATS",
    requests: "nats",
    messages: &[
        Message {
            text: "Readloop processing time: {took}",
            tells: MessageKind::Request(Kind::Write),
            marker: None,
        },
        Message {
            text: "Internal subscription on {request} took too long: {took}",
            tells: MessageKind::Request(Kind::Read),
            marker: None,
        },
        happened("Self is new JetStream cluster metadata leader", Happening::RoleChange),
        happened("JetStream cluster new metadata leader: {peer}/", Happening::NewLeader),
        happened("JetStream cluster no metadata leader", Happening::LostLeader),
        happened("JetStream cluster new stream leader for", Happening::RoleChange),
        happened("has NO quorum, stalled", Happening::LostQuorum),
        happened("JetStream out of resources", Happening::OutOfSpace),
        happened("JetStream has not established contact with a meta leader", Happening::NoLeader),
        happened("JetStream is not current with the meta leader", Happening::FellBehind),
        happened("JetStream stream '{_}' is not current", Happening::FellBehind),
        happened("JetStream consumer '{_}' is not current", Happening::FellBehind),
        happened("Falling behind in health check", Happening::FellBehind),
        happened("Catchup for stream {_} stalled", Happening::FellBehind),
        happened("falling behind", Happening::SlowApply),
        happened("append entries pending", Happening::SlowApply),
        happened("Router connection closed: Stale Connection", Happening::LostPeer),
        happened("Error trying to connect to route", Happening::LostPeer),
        happened("Slow Consumer Detected", Happening::FullBuffer),
        Message { text: "  Name:     {name}", tells: MessageKind::Member, marker: None },
    ],
    ..Store::EMPTY
};
