//! Says where a request waited if no rule shows why.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::{Diagnosis, Evidence};
use raftlens_model::{NodeEvent, WaitState};

use super::VerdictCase;
use crate::readers::EventKind;
use crate::rules::attribution::is_api_server;
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::node_log::NodeLog;

/// A request that failed after this many nanoseconds has timed out: etcdctl's default timeout.
const TIMEOUT_NS: u64 = 5_000_000_000;

/// Events that a reader wants to know of, although they were not during the request or failed a test.
const NEARBY: [(NodeEvent, &str); 4] = [
    (NodeEvent::SlowSync, "slow fsync nearby"),
    (NodeEvent::LateHeartbeat, "late heartbeat nearby"),
    (NodeEvent::LostPeer, "lost peer nearby"),
    (NodeEvent::FullBuffer, "dropped messages nearby"),
];

impl VerdictCase<'_> {
    /// The diagnosis where no event explains the request.
    pub(super) fn not_shown(&self) -> Diagnosis {
        let revocation = self.claim(self.node, EventKind::Named("lease revocation"));
        let line = revocation.map(|(event, _)| self.cite(self.node, event, "lease revocation"));
        self.where_it_waited().cite(line)
    }

    fn where_it_waited(&self) -> Diagnosis {
        let name = self.name(self.node);
        if &*self.logged.store == "NATS" {
            // NATS logs only the time of its own thread.
            let fact = format!("{name} was slow to process it");
            return Diagnosis::not_shown(Cause::Unknown, &fact).on(&self.logged.node.name);
        }
        if self.is_mostly(&[WaitState::EngineRead]) {
            let fact = format!("the storage engine of {name} was slow");
            return self.not_shown_on(self.node, Cause::Engine, &fact);
        }

        let has_timed_out =
            self.request.facts.error.is_some() && self.request.duration_ns >= TIMEOUT_NS;
        let is_client = is_api_server(&self.logged.store);
        let (wait, what) = if is_client && (has_timed_out || self.waits_for_quorum()) {
            (Cause::QuorumSlow, "waited for etcd")
        } else if has_timed_out {
            (Cause::QuorumSlow, "did not complete a request in time")
        } else if self.waits_for_quorum() {
            (Cause::QuorumSlow, "waited for Raft consensus")
        } else {
            (Cause::Unknown, "was slow")
        };

        let subject = if is_client { "the API server" } else { name };
        Diagnosis::not_shown(wait, &format!("{subject} {what}")).cite(self.nearby())
    }

    /// The same where the wait was on one member.
    pub(super) fn not_shown_on(&self, node: &NodeLog, wait: Cause, fact: &str) -> Diagnosis {
        let (kind, text) = NEARBY[0];
        let fsync = self.cite_longest(node, kind, self.near(), text);
        Diagnosis::not_shown(wait, fact).on(&node.name.name).cite(fsync)
    }

    /// Cites the longest event of each kind that the leader or the serving node logged near the request.
    pub(super) fn nearby(&self) -> impl Iterator<Item = Evidence> {
        NEARBY.into_iter().filter_map(|(kind, text)| {
            self.needed().find_map(|node| self.cite_longest(node, kind, self.near(), text))
        })
    }
}
