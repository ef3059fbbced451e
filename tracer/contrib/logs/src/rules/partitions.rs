//! Tells a member that is cut off from a cluster that has no leader. Both log the same lines.

use raftlens_model::NodeEvent::{LostLeader, LostQuorum, NewLeader};

use super::cluster::Logs;
use super::events::{Event, Window};
use super::node_log::NodeLog;

/// Members that lose a leader within this many nanoseconds lost it together: ten election timeouts.
const TOGETHER_NS: u64 = 10_000_000_000;

/// A time in which one member had no leader, while the others kept theirs.
pub(super) struct CutOff<'a> {
    /// The line in which it lost the leader.
    pub(super) lost: &'a Event,
    /// On its clock.
    pub(super) period: Window,
}

impl Logs {
    /// Returns the last time by `at_ns` that a member lost its leader, if no other member did.
    pub(super) fn cut_off<'a>(&self, node: &'a NodeLog, at_ns: u64) -> Option<CutOff<'a>> {
        let lost = node.events(LostLeader).last_ending_by(at_ns)?;
        let to_ns = match node.find_same_event(lost) {
            Some(again) => again.end_ns,
            None => self.kept_leader_until(node, lost)?,
        };
        Some(CutOff { lost, period: Window { from_ns: lost.end_ns, to_ns } })
    }

    /// Returns until when the logs of the leader and of another follower show no election. Without
    /// pre-vote, the member that was cut off starts one when it returns.
    fn kept_leader_until(&self, node: &NodeLog, lost: &Event) -> Option<u64> {
        let leader =
            self.member(lost.peer.as_deref()?).filter(|leader| leader.name != node.name)?;
        let together = Window::new(lost.end_ns, 0).wider(TOGETHER_NS, TOGETHER_NS);

        let has_lost = |kind| {
            let mut others = self.others_with(kind, &node.name);
            others.any(|other| other.during(kind, node, together).next().is_some())
        };
        if [LostLeader, LostQuorum].into_iter().any(has_lost) {
            return None;
        }

        let is_witness =
            |other: &NodeLog| other.name != leader.name && other.covers(node, together);
        if !leader.covers(node, together)
            || !self.others_with(NewLeader, &node.name).any(is_witness)
        {
            return None;
        }

        let found = node.events(NewLeader).first_ending_from(lost.end_ns);
        found.map(|event| event.end_ns).or_else(|| Some(node.period()?.to_ns))
    }
}
