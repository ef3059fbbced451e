//! What kine logs, which keeps the data of Kubernetes in a database of SQL: k3s, vcluster and MicroK8s have it
//! inside.
//!
//! The names are those of its `pkg/metrics/metrics.go` and `pkg/logstructured/sqllog/sql.go`, and of
//! `pkg/kine/server/` of k8s-dqlite.

use super::table::{Kind, Message, Store, Tells};
use raftlens_model::Happening;

const fn message(text: &'static str, tells: Tells) -> Message {
    Message { text, tells, marker: None }
}

/// kine.
pub(super) const KINE: Store = Store {
    looks: &["Kine available at", "kine.sock", "daemon-k8s-dqlite"],
    name: "kine",
    requests: "kine",
    messages: &[
        message(
            "Slow SQL (started: {_}) (total time: {took}): {request}\n",
            Tells::Request(Kind::Read),
        ),
        message("Slow SQL: {request}\" duration={took} ", Tells::Request(Kind::Read)),
        message("Compact failed: {error}", Tells::Happened(Happening::CompactionFailed)),
        message("err:\"database is locked\"", Tells::Happened(Happening::SlowSync)),
        message(
            "failed to update node lease, error: database is locked",
            Tells::Happened(Happening::SlowSync),
        ),
        message(
            "error while range on {request} : query",
            Tells::Happened(Happening::QueryTimedOut),
        ),
    ],
    // Such a statement writes a single row.
    telling: &[("INSERT INTO kine", Happening::SlowSync)],
    ..Store::EMPTY
};
