//! Rules for hashicorp/raft and NATS, which log neither request steps nor slow disks.

use super::Case;
use crate::account::logs::{is_api_server, runs_etcd};
use crate::results::cause::Cause;
use crate::results::logs::Diagnosis;

impl Case<'_> {
    pub(super) fn has_sparse_log(&self) -> bool {
        let store = &self.logged.store;
        !store.is_empty() && !runs_etcd(store) && !is_api_server(store)
    }

    pub(super) fn unexplained_in_sparse_log(&self) -> Diagnosis {
        let (node, store) = (self.name(self.node), &self.logged.store);
        // NATS logs only the time of its own thread.
        if &**store == "NATS" {
            let summary =
                format!("{node} was slow to process it locally, most often for lack of CPU");
            return Diagnosis::possible(Cause::RuntimeStall, summary)
                .on(&self.logged.node.name)
                .or([Cause::LargeRange, Cause::DiskSync]);
        }
        waited_for_quorum(node, store)
    }
}

/// The diagnosis of a request near which a store with a sparse log has nothing.
pub(in crate::detect::logs) fn waited_for_quorum(node: &str, store: &str) -> Diagnosis {
    Diagnosis::possible(Cause::QuorumSlow, format!("{node} waited for the leader and a quorum"))
        .note(format!(
            "no election or lost connection was logged, and {store} does not log slow disks"
        ))
        .or([Cause::DiskSync, Cause::QuorumNetwork])
}
