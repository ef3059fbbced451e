//! Rules for a slow disk. etcd logs an fsync only above 1 s, so a shorter one shows only in what it
//! delays, such as the leader's heartbeats. A paused process delays the same, and one that is paused during
//! an fsync even logs that as slow.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::Diagnosis;
use raftlens_model::NodeEvent;

use super::{EVIDENCE_MARGIN_NS, VerdictCase};
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::events::Window;
use crate::rules::evidence_kind::EvidenceKind;
use crate::rules::node_log::NodeLog;

/// This many slow fsyncs within a minute are not pauses that happened to fall into an fsync.
const REPEATED_FSYNCS: usize = 3;

impl VerdictCase<'_> {
    fn slow_disk_on(&self, node: &NodeLog, evidence_kind: EvidenceKind) -> Diagnosis {
        let summary = format!("slow disk on {}", self.name_with_role(node));
        Diagnosis::new(evidence_kind, Cause::DiskSync, summary).on(&node.name.name)
    }

    fn minute_around(&self) -> Window {
        self.window.wider(6 * EVIDENCE_MARGIN_NS, 6 * EVIDENCE_MARGIN_NS)
    }

    /// A member logged slow fsyncs during the request.
    pub(super) fn slow_fsync(&self) -> Option<Diagnosis> {
        let mut nodes = self.leader.into_iter().chain(self.candidates(NodeEvent::SlowSync));
        nodes.find_map(|node| self.slow_fsync_on(node))
    }

    pub(super) fn own_slow_fsync(&self) -> Option<Diagnosis> {
        self.slow_fsync_on(self.node)
    }

    fn slow_fsync_on(&self, node: &NodeLog) -> Option<Diagnosis> {
        let (event, evidence_kind) = self.claim(node, NodeEvent::SlowSync)?;
        let mut diagnosis =
            self.slow_disk_on(node, evidence_kind).cite([self.cite(node, event, "slow fsync")]);

        let mut around = node.during(NodeEvent::SlowSync, self.node, self.minute_around());
        if around.nth(REPEATED_FSYNCS - 1).is_none() {
            diagnosis = diagnosis.at_most_likely();
        }
        if self.is_leader(node) || node.name == self.node.name {
            return Some(diagnosis);
        }

        // One follower alone delays no quorum.
        let others = self.trial().with_slow_fsyncs().filter(|other| other.name != node.name);
        for other in others {
            diagnosis.summary += &format!(", {}", self.name(other));
            let line = self.cite_longest(other, NodeEvent::SlowSync, self.window, "slow fsync");
            diagnosis = diagnosis.on(&other.name.name).cite(line);
        }
        Some(diagnosis)
    }

    /// The serving member logged slow fsyncs both before and after the request. A backlog of entries
    /// outlasts the fsync that caused it, so what is tested is the period that they span.
    pub(super) fn backlog_behind_fsyncs(&self) -> Option<Diagnosis> {
        let around = self.minute_around();
        let fsyncs = || self.node.during(NodeEvent::SlowSync, self.node, around);
        fsyncs().nth(REPEATED_FSYNCS - 1)?;

        // No backlog takes longer to clear than the disk was blocked.
        let (_, blocked_ns) = self.node.longest(NodeEvent::SlowSync, self.node, around)?;
        if blocked_ns < self.request.duration_ns {
            return None;
        }

        let period = Window { from_ns: fsyncs().next()?.start_ns, to_ns: fsyncs().last()?.end_ns };
        let evidence_kind = self.trial().test_period(self.node, period)?;
        let line = self.cite_longest(self.node, NodeEvent::SlowSync, around, "slow fsync nearby");
        Some(self.slow_disk_on(self.node, evidence_kind).cite(line))
    }

    /// The leader sent no heartbeat during much of the request.
    pub(super) fn late_heartbeat(&self) -> Option<Diagnosis> {
        let leader = self.leader?;
        let claim = self.unrefuted(leader, NodeEvent::LateHeartbeat)?;

        let fact = format!("the leader, {}, sent heartbeats late", self.name(leader));
        let line = self.cite(leader, claim.event, "late heartbeat");
        Some(self.not_shown_on(leader, Cause::QuorumSlow, &fact).cite([line]))
    }
}
