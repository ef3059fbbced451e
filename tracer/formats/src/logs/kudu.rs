//! Message table for Apache Kudu and YugabyteDB, whose Raft and WAL code derives from Kudu's.
//!
//! The messages come from `consensus/log.cc`, `consensus/raft_consensus.cc`, `rpc/` and
//! `util/stopwatch.h` of both, and from YugabyteDB's `util/long_operation_tracker.cc`.

use super::table::{Kind, Message, MessageKind, Store};
use raftlens_model::Happening;

const fn message(text: &'static str, tells: MessageKind) -> Message {
    Message { text, tells, marker: None }
}

const fn happened(text: &'static str, happening: Happening) -> Message {
    message(text, MessageKind::Happened(happening))
}

/// Message table for Kudu and YugabyteDB.
pub(super) const KUDU: Store = Store {
    looks: &[
        " raft_consensus.cc:",
        " log.cc:",
        " long_operation_tracker.cc:",
        " consensus_queue.cc:",
    ],
    name: "YugabyteDB or Kudu",
    requests: "yb.",
    messages: &[
        happened("Fsync log took a long time: real {took}", Happening::SlowSync),
        happened("Append to log took a long time: real {took}", Happening::SlowSync),
        // Stack frames of a stalled thread.
        happened("DBImpl::WaitForFlushMemTable", Happening::WriteStall),
        happened("DBImpl::DelayWrite", Happening::WriteStall),
        message("Read took a long time: {took}", MessageKind::Request(Kind::Read)),
        message("Write took a long time: {took}", MessageKind::Request(Kind::Write)),
        happened("UpdateReplica took a long time: {took}", Happening::SlowApply),
        Message {
            text: "Call {request} {_} took {took} (",
            tells: MessageKind::Request(Kind::Write),
            marker: Some("(request call id "),
        },
        happened("detected failure of leader {peer}", Happening::LostLeader),
        happened("Starting pre-election", Happening::Election),
        happened("Starting leader election", Happening::Election),
    ],
    ..Store::EMPTY
};
