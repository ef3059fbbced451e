//! Says where a request waited if no rule shows why, and which causes its deployment can have.

use raftlens_formats::logs::EventKind;
use raftlens_model::{Happening, WaitState};

use super::Case;
use crate::account::logs::{is_api_server, runs_etcd};
use crate::detect::logs::node_log::NodeLog;
use crate::results::cause::Cause;
use crate::results::evidence::Evidence;
use crate::results::logs::{Alternative, Diagnosis};

/// A request that failed after this many nanoseconds did not wait for a disk: the leader would have
/// been replaced by then.
const NO_DISK_NS: u64 = 5_000_000_000;

const UNLOGGED_FSYNCS: &str = "etcd logs an fsync only above 1 s";

/// Events that a reader wants to know of, although they were not during the request or failed a test.
const NEARBY: [(Happening, &str); 5] = [
    (Happening::SlowSync, "slow fsync nearby"),
    (Happening::LateHeartbeat, "late heartbeat nearby"),
    (Happening::SlowApply, "slow apply nearby"),
    (Happening::LostPeer, "lost peer nearby"),
    (Happening::FullBuffer, "dropped messages nearby"),
];

impl Case<'_> {
    /// The diagnosis where no event explains the request.
    pub(super) fn not_shown(&self) -> Diagnosis {
        let mut diagnosis = self.where_it_waited();

        // Revoking a lease deletes all its keys at once, but behind a slow disk any write takes as long.
        if let Some((event, _)) = self.claim(self.node, EventKind::Named("lease revocation")) {
            diagnosis.alternatives.push(Alternative { cause: Cause::LargeWrite, check: None });
            diagnosis = diagnosis.cite([self.cite(self.node, event, "lease revocation")]);
        }
        diagnosis
    }

    fn where_it_waited(&self) -> Diagnosis {
        if self.has_sparse_log() {
            return self.not_shown_in_sparse_log();
        }
        if self.is_mostly(&[WaitState::EngineRead]) {
            let fact = format!("the storage engine of {} was slow", self.name(self.node));
            return self.not_shown_on(self.node, Cause::Engine, &fact);
        }

        let has_timed_out =
            self.request.facts.error.is_some() && self.request.duration_ns >= NO_DISK_NS;
        let is_client = is_api_server(&self.logged.store);
        let (wait, what) = if is_client && (has_timed_out || self.waits_for_quorum()) {
            (Cause::QuorumSlow, "waited for etcd")
        } else if has_timed_out && self.is_only_member() {
            (Cause::QuorumSlow, "did not complete a request in time")
        } else if has_timed_out {
            (Cause::QuorumSlow, "got no response from the leader or a quorum")
        } else if self.waits_for_quorum() {
            (Cause::QuorumSlow, "waited for Raft consensus")
        } else {
            (Cause::Unknown, "was slow")
        };

        let has_fast_disk = self.logs.has_fast_disk(self.node);
        let mut candidates = vec![Cause::DiskSync, Cause::QuorumNetwork, Cause::RuntimeStall];
        candidates.retain(|cause| match cause {
            Cause::DiskSync => !has_fast_disk && !has_timed_out,
            Cause::QuorumNetwork => !self.is_only_member(),
            _ => true,
        });

        let subject = if is_client { "the API server" } else { self.name(self.node) };
        let fact = format!("{subject} {what}");
        let mut diagnosis = Diagnosis::not_shown(wait, &fact, &candidates).cite(self.nearby());
        if has_fast_disk {
            diagnosis
                .notes
                .push(format!("the metrics of {} show a fast disk", self.name(self.node)));
        } else if !has_timed_out {
            diagnosis.notes.push(UNLOGGED_FSYNCS.to_owned());
        }
        diagnosis.notes.extend(self.about_leader());
        diagnosis
    }

    /// The same where one member was blocked, which a slow disk and a pause of its process both do.
    pub(super) fn not_shown_on(&self, node: &NodeLog, wait: Cause, fact: &str) -> Diagnosis {
        let diagnosis = match self.logs.has_fast_own_disk(node) {
            true => Diagnosis::not_shown(wait, fact, &[Cause::RuntimeStall])
                .note(format!("the metrics of {} show a fast disk", self.name(node))),
            false => Diagnosis::not_shown(wait, fact, &[Cause::DiskSync, Cause::RuntimeStall])
                .note(UNLOGGED_FSYNCS),
        };

        let (kind, text) = NEARBY[0];
        diagnosis.on(&node.name.name).cite(self.cite_longest(node, kind, self.near(), text))
    }

    /// Cites the longest event of each kind that the leader or the serving node logged near the request.
    pub(super) fn nearby(&self) -> impl Iterator<Item = Evidence> {
        NEARBY.into_iter().filter_map(|(kind, text)| {
            self.needed().find_map(|node| self.cite_longest(node, kind, self.near(), text))
        })
    }

    /// Whether the logs state that there is one member, or else the serving node leads, has never named
    /// a peer, and is the only member with a log.
    pub(super) fn is_only_member(&self) -> bool {
        if self.logs.has_one_member {
            return true;
        }

        self.leader_id.is_some_and(|id| *id == *self.node.member())
            && !self.node.has_peers()
            && !self.logs.others(&self.node.name).any(NodeLog::runs_etcd)
    }

    /// Says why the leader's log could show no more.
    fn about_leader(&self) -> Option<String> {
        Some(match (self.leader, self.leader_id) {
            _ if self.is_only_member() && is_api_server(&self.logged.store) => {
                "etcd has only one member".to_owned()
            }
            _ if self.is_only_member() => {
                "it is the only member, so there is no network wait".to_owned()
            }
            (Some(leader), _) if !leader.covers(self.node, self.window) => format!(
                "the log of the leader, {}, does not cover this time (idle, cut short, or in another time zone), so its silence proves nothing",
                self.name(leader)
            ),
            (Some(_), _) => return None,
            (None, Some(id)) => {
                format!(
                    "pass the log of the leader, member {id}: it would show a slow disk or a stall"
                )
            }
            (None, None) => "the logs do not show which member was the leader".to_owned(),
        })
    }

    /// Whether the store logs neither the steps of requests nor slow disks, as hashicorp/raft and NATS do.
    fn has_sparse_log(&self) -> bool {
        let store = &self.logged.store;
        !store.is_empty() && !runs_etcd(store) && !is_api_server(store)
    }

    fn not_shown_in_sparse_log(&self) -> Diagnosis {
        let (node, store) = (self.name(self.node), &self.logged.store);
        if &**store != "NATS" {
            return without_steps(store);
        }

        // NATS logs only the time of its own thread.
        let candidates = [Cause::RuntimeStall, Cause::LargeRange, Cause::DiskSync];
        Diagnosis::not_shown(Cause::Unknown, &format!("{node} was slow to process it"), &candidates)
            .on(&self.logged.node.name)
    }
}

/// The diagnosis of a request near which a store with a sparse log has nothing.
pub(in crate::detect::logs) fn without_steps(store: &str) -> Diagnosis {
    // Its line has only the total, and does not say how much of that was in Raft.
    let candidates = [Cause::DiskSync, Cause::QuorumNetwork];
    Diagnosis::not_shown(Cause::QuorumSlow, "requests were slow", &candidates).note(format!(
        "no election or lost connection was logged, and {store} does not log slow disks"
    ))
}
