//! Message table for kine, which stores Kubernetes data in an SQL database and is embedded in k3s,
//! vcluster and MicroK8s.
//!
//! The messages come from its `pkg/metrics/metrics.go` and `pkg/logstructured/sqllog/sql.go`, and
//! from `pkg/kine/server/` of k8s-dqlite.

use super::table::{Kind, Message, MessageKind, Store};
use raftlens_model::Happening;

const fn message(text: &'static str, tells: MessageKind) -> Message {
    Message { text, tells, marker: None }
}

/// Message table for kine.
pub(super) const KINE: Store = Store {
    looks: &["Kine available at", "kine.sock", "daemon-k8s-dqlite"],
    name: "kine",
    requests: "kine",
    messages: &[
        message(
            "Slow SQL (started: {_}) (total time: {took}): {request}\n",
            MessageKind::Request(Kind::Read),
        ),
        message("Slow SQL: {request}\" duration={took} ", MessageKind::Request(Kind::Read)),
        message("Compact failed: {error}", MessageKind::Happened(Happening::CompactionFailed)),
        message("err:\"database is locked\"", MessageKind::Happened(Happening::SlowSync)),
        message(
            "failed to update node lease, error: database is locked",
            MessageKind::Happened(Happening::SlowSync),
        ),
        message(
            "error while range on {request} : query",
            MessageKind::Happened(Happening::QueryTimedOut),
        ),
    ],
    // Such a statement writes a single row.
    implied_events: &[("INSERT INTO kine", Happening::SlowSync)],
    ..Store::EMPTY
};
