//! Rules for a slow disk. etcd logs an fsync only above 1 s, so a shorter one shows only in what it
//! delays, such as the leader's heartbeats. A paused process delays the same, and one that is paused during
//! an fsync even logs that as slow.

use raftlens_model::Happening;

use super::{Case, MOMENT_NS, NEAR_NS};
use crate::detect::logs::events::Window;
use crate::detect::logs::node_log::NodeLog;
use crate::detect::logs::trial::Claim;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::logs::Diagnosis;

/// This many slow fsyncs within a minute are not pauses that happened to fall into an fsync.
const REPEATED_FSYNCS: usize = 3;

impl Case<'_> {
    fn slow_disk_on(&self, node: &NodeLog, confidence: Confidence) -> Diagnosis {
        let summary = format!("slow disk on {}", self.name_with_role(node));
        let diagnosis = Diagnosis::new(Cause::DiskSync, confidence, summary).on(&node.name.name);
        diagnosis.or((confidence < Confidence::Confirmed).then_some(Cause::RuntimeStall))
    }

    fn minute_around(&self) -> Window {
        self.window.wider(6 * NEAR_NS, 6 * NEAR_NS)
    }

    /// A member logged slow fsyncs during the request.
    pub(super) fn slow_fsync(&self) -> Option<Diagnosis> {
        let mut nodes = self.leader.into_iter().chain(self.candidates(Happening::SlowSync));
        nodes.find_map(|node| self.slow_fsync_on(node))
    }

    pub(super) fn own_slow_fsync(&self) -> Option<Diagnosis> {
        self.slow_fsync_on(self.node)
    }

    fn slow_fsync_on(&self, node: &NodeLog) -> Option<Diagnosis> {
        let Claim { event, outcomes } = self.claim(node, Happening::SlowSync)?;
        let mut around = node.during(Happening::SlowSync, self.node, self.minute_around());
        let is_repeated = around.nth(REPEATED_FSYNCS - 1).is_some();
        let confidence = if is_repeated { Confidence::Confirmed } else { Confidence::Likely };
        let mut diagnosis = self
            .slow_disk_on(node, confidence)
            .cite([self.cite(node, event, "slow fsync")])
            .tested(outcomes);
        if self.is_leader(node) || node.name == self.node.name {
            return Some(diagnosis);
        }

        // One follower alone delays no quorum.
        let others = self.trial().with_slow_fsyncs().filter(|other| other.name != node.name);
        for other in others {
            diagnosis.summary += &format!(", {}", self.name(other));
            let line = self.cite_longest(other, Happening::SlowSync, self.window, "slow fsync");
            diagnosis = diagnosis.on(&other.name.name).cite(line);
        }
        Some(diagnosis)
    }

    /// The serving member kept logging slow fsyncs around the request. A backlog of entries outlasts the
    /// fsync that caused it, so these need not overlap the request.
    pub(super) fn backlog_behind_fsyncs(&self) -> Option<Diagnosis> {
        let around = self.minute_around();
        self.node.during(Happening::SlowSync, self.node, around).nth(REPEATED_FSYNCS - 1)?;

        let line = self.cite_longest(self.node, Happening::SlowSync, around, "slow fsync nearby");
        Some(self.slow_disk_on(self.node, Confidence::Likely).cite(line))
    }

    /// The leader sent no heartbeat during much of the request. Only its metrics can show that this was
    /// not for its disk.
    pub(super) fn late_heartbeat(&self) -> Option<Diagnosis> {
        let leader = self.leader?;
        let Claim { event, outcomes } = self.claim(leader, Happening::LateHeartbeat)?;
        let (name, line) = (self.name(leader), [self.cite(leader, event, "late heartbeat")]);

        let gaps = self.heartbeat_gaps(leader);
        if let Some(dump) = self.logs.dump_of(leader)
            && let Some(fsyncs) = self.logs.fsyncs_over(dump, MOMENT_NS)
            && fsyncs.saturating_mul(2) < gaps
        {
            let text = format!("{fsyncs} fsyncs over 100 ms, too few for {gaps} late heartbeats");
            let stall =
                Diagnosis::likely(Cause::RuntimeStall, format!("the leader, {name}, stalled"));
            let stall = stall.on(name).cite(line).cite([dump.cite(text)]);
            return Some(stall.or([Cause::DiskSync]).tested(outcomes));
        }

        let fact = format!("the leader, {name}, sent heartbeats late");
        Some(self.not_shown_on(leader, Cause::QuorumSlow, &fact).cite(line))
    }

    /// Counts the gaps between heartbeats near the request. Each is logged once per follower.
    fn heartbeat_gaps(&self, leader: &NodeLog) -> u64 {
        let late =
            leader.during(Happening::LateHeartbeat, self.node, self.near().wider(NEAR_NS, NEAR_NS));
        let mut ends_ns: Vec<u64> = late.map(|event| event.end_ns).collect();
        ends_ns.dedup_by(|next, last| next.abs_diff(*last) <= MOMENT_NS);
        ends_ns.len() as u64
    }
}
