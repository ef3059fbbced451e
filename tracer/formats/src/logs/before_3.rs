//! What TiDB and TiKV log in text, which they did up to 2.1; from 3.0 on everything stands in brackets
//! (`tikv.rs`).
//!
//! The names are those of `executor/adapter.go` and `store/tikv/coprocessor.go` of TiDB, and of
//! `src/coprocessor/` and `src/raftstore/store/store.rs` of TiKV. The requests to stores that TiDB logs look alike in
//! all versions.

use super::table::{Kind, Message, Number, Step, Store, Tells};
use raftlens_model::{Happening, StoreStep};

const fn message(text: &'static str, tells: Tells) -> Message {
    Message { text, tells, marker: None }
}

const fn step(field: &'static str, step: StoreStep) -> Step {
    Step { text: field, name: step.as_str(), state: step.state() }
}

const fn number(before: &'static str, attribute: &'static str) -> Number {
    Number { before, attribute }
}

/// TiDB.
pub(super) const TIDB_TEXT: Store = Store {
    looks: &["[SLOW_QUERY] ", "[TIME_COP_PROCESS] ", " region_request.go:", " pd.go:"],
    name: "TiDB",
    requests: "tidb",
    has_broken_lines: true,
    messages: &[
        message("[SLOW_QUERY] cost_time:", Tells::Statement),
        message("[TIME_COP_PROCESS] resp_time:", Tells::Statement),
        message("get timestamp too slow: {took}", Tells::Happened(Happening::SlowTimestamp)),
        message(
            "tikv reports `ServerIsBusy`, reason: {_} peer:<id:{_} {peer} >",
            Tells::Happened(Happening::PeerBusy),
        ),
    ],
    ..Store::EMPTY
};

/// TiKV.
pub(super) const TIKV_TEXT: Store = Store {
    looks: &[" INFO endpoint.rs:", " INFO tracker.rs:", " WARN store.rs:", " INFO raft.rs:"],
    name: "TiKV",
    requests: "tikvpb.Tikv/",
    messages: &[
        message("[region {region}] [slow-query] execute takes ", Tells::Waits(Kind::Read)),
        Message {
            text: "takes {took} [waiting: ",
            tells: Tells::Waits(Kind::Read),
            marker: Some(" [waiting: "),
        },
        message("Failed to send Raft Message due to full", Tells::Happened(Happening::Busy)),
        message(
            "pending peers include {_} [takes {took}]",
            Tells::Happened(Happening::SlowRaftThread),
        ),
        // Without the file these are lines of etcd, which stands on the same library.
        Message {
            text: "[region {region}] {_} became leader at term {term}",
            tells: Tells::Happened(Happening::RoleChange),
            marker: Some(" raft.rs:"),
        },
        Message {
            text: "[region {region}] {_} became follower at term {term}",
            tells: Tells::Happened(Happening::RoleChange),
            marker: Some(" raft.rs:"),
        },
        Message {
            text: "[region {region}] {_} is starting a new election at term {term}",
            tells: Tells::Happened(Happening::Election),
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
        // In 2.1 the keys are not counted themselves, but what the engine went through.
        number("internal_key_skipped_count: ", "engine.keys"),
        number("internal_delete_skipped_count: ", "engine.tombstones"),
        number("block_read_count: ", "engine.block_reads"),
        number("[region ", "raft.region_id"),
        number("start_ts: ", "txn.start_ts"),
    ],
    ..Store::EMPTY
};
