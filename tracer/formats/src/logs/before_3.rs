//! Message tables for the plain-text logs of TiDB and TiKV up to 2.1. From 3.0 on they use the
//! bracketed format (`tikv.rs`).
//!
//! The messages come from TiDB's `executor/adapter.go` and `store/tikv/coprocessor.go`, and from
//! TiKV's `src/coprocessor/` and `src/raftstore/store/store.rs`. TiDB logs store requests in the
//! same way in all versions.

use super::table::{Kind, Message, MessageKind, Number, Step, Store};
use raftlens_model::{Happening, StoreStep};

const fn message(text: &'static str, tells: MessageKind) -> Message {
    Message { text, tells, marker: None }
}

const fn step(field: &'static str, step: StoreStep) -> Step {
    Step { text: field, name: step.as_str(), state: step.state() }
}

const fn number(before: &'static str, attribute: &'static str) -> Number {
    Number { before, attribute }
}

/// Message table for TiDB's text log.
pub(super) const TIDB_TEXT: Store = Store {
    looks: &["[SLOW_QUERY] ", "[TIME_COP_PROCESS] ", " region_request.go:", " pd.go:"],
    name: "TiDB",
    requests: "tidb",
    has_broken_lines: true,
    messages: &[
        message("[SLOW_QUERY] cost_time:", MessageKind::Statement),
        message("[TIME_COP_PROCESS] resp_time:", MessageKind::Statement),
        message("get timestamp too slow: {took}", MessageKind::Happened(Happening::SlowTimestamp)),
        message(
            "tikv reports `ServerIsBusy`, reason: {_} peer:<id:{_} {peer} >",
            MessageKind::Happened(Happening::PeerBusy),
        ),
    ],
    ..Store::EMPTY
};

/// Message table for TiKV's text log.
pub(super) const TIKV_TEXT: Store = Store {
    looks: &[" INFO endpoint.rs:", " INFO tracker.rs:", " WARN store.rs:", " INFO raft.rs:"],
    name: "TiKV",
    requests: "tikvpb.Tikv/",
    messages: &[
        message("[region {region}] [slow-query] execute takes ", MessageKind::Waits(Kind::Read)),
        Message {
            text: "takes {took} [waiting: ",
            tells: MessageKind::Waits(Kind::Read),
            marker: Some(" [waiting: "),
        },
        message("Failed to send Raft Message due to full", MessageKind::Happened(Happening::Busy)),
        message(
            "pending peers include {_} [takes {took}]",
            MessageKind::Happened(Happening::SlowRaftThread),
        ),
        // Without the file name these would be etcd lines, since etcd uses the same library.
        Message {
            text: "[region {region}] {_} became leader at term {term}",
            tells: MessageKind::Happened(Happening::RoleChange),
            marker: Some(" raft.rs:"),
        },
        Message {
            text: "[region {region}] {_} became follower at term {term}",
            tells: MessageKind::Happened(Happening::RoleChange),
            marker: Some(" raft.rs:"),
        },
        Message {
            text: "[region {region}] {_} is starting a new election at term {term}",
            tells: MessageKind::Happened(Happening::Election),
            marker: Some(" raft.rs:"),
        },
    ],
    steps: &[
        step("wait takes ", StoreStep::CoprocessorQueue),
        step("[waiting: ", StoreStep::CoprocessorQueue),
        step("execute takes ", StoreStep::Process),
    ],
    numbers: &[
        number("hit: ", "engine.keys"),
        number("keys: ", "engine.versions"),
        // 2.1 logs no key count, only the keys that the engine iterated over.
        number("internal_key_skipped_count: ", "engine.keys"),
        number("internal_delete_skipped_count: ", "engine.tombstones"),
        number("block_read_count: ", "engine.block_reads"),
        number("[region ", "raft.region_id"),
        number("start_ts: ", "txn.start_ts"),
    ],
    ..Store::EMPTY
};
