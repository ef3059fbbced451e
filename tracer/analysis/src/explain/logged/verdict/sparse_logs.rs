//! Rules for hashicorp/raft and NATS, which log neither request steps nor slow disks.

use super::{Case, LATE_TIMER_NS};
use crate::explain::Cause;
use crate::explain::logged::diagnosis::Diagnosis;
use crate::explain::logged::{ETCD, KUBERNETES};
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;

impl Case<'_> {
    pub(super) fn has_sparse_log(&self) -> bool {
        !["", ETCD, KUBERNETES].contains(&&*self.logged.store)
    }

    /// In hashicorp/raft the leader's lease is no longer than a follower's heartbeat timeout, so an
    /// isolated leader steps down first. One that steps down later was stalled.
    pub(super) fn stepped_down_late(&self) -> Option<Diagnosis> {
        if &*self.logged.store != "hashicorp/raft" {
            return None;
        }
        self.all().find_map(|leader| {
            let stepped_down = self.first(leader, Happening::LostQuorum, self.near())?;
            let is_leader = |peer: &str| leader.member().is_empty() || peer == leader.member();
            let timeouts = self.logs.others(&leader.name).filter_map(|other| {
                let mut lost = other.during(Happening::LostLeader, self.node, self.near());
                let lost = lost.find(|event| event.peer.as_deref().is_none_or(is_leader))?;
                Some(other.on_clock_of(lost.end_ns, leader))
            });
            let late_ns = stepped_down
                .end_ns
                .checked_sub(timeouts.min()?)
                .filter(|ns| *ns >= LATE_TIMER_NS)?;
            let text =
                format!("stepped down {} after its followers timed out", write_duration(late_ns));
            Some(self.stalled_until_election(leader).cite([leader.cite(stepped_down, text)]))
        })
    }

    pub(super) fn unexplained_in_sparse_log(&self) -> Diagnosis {
        let (node, store) = (self.name(self.node), &self.logged.store);
        // NATS logs only the time of its own thread.
        if &**store == "NATS" {
            let summary =
                format!("{node} was slow to process it locally, most often for lack of CPU");
            return Diagnosis::possible(Cause::RuntimeStall, summary)
                .or([Cause::LargeRange, Cause::DiskSync]);
        }
        Diagnosis::possible(Cause::QuorumSlow, format!("{node} waited for the leader and a quorum"))
            .note(format!(
                "no election or lost connection was logged, and {store} does not log slow disks"
            ))
            .or([Cause::DiskSync, Cause::QuorumNetwork])
    }
}
