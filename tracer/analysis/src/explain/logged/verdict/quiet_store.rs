//! What can be said where a store logs neither the steps of its requests nor a slow disk: what is left when
//! nothing else was logged cannot be told apart.

use super::{Case, Found, LATE_TIMER_NS, NEAR_NS};
use crate::explain::Cause;
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;

/// The stores that log a slow disk.
const TELL_OF_DISKS: [&str; 3] = ["", "etcd", "kube-apiserver"];

/// The stores that log only how long their own thread was busy with a request.
const ALONE: [&str; 1] = ["NATS"];

/// The stores whose leader gives up the lead before any follower can miss it: its lease is never longer than
/// the time without heartbeats after which a follower asks for votes.
const GIVE_UP_FIRST: [&str; 1] = ["hashicorp/raft"];

impl Case<'_> {
    /// A leader gave up the lead only when others had missed it for long: whoever is cut off does so before
    /// them, so this one did not run.
    pub(super) fn gave_up_late(&self, lines: &mut Vec<String>) -> Option<Found> {
        if !GIVE_UP_FIRST.contains(&&*self.logged.store) {
            return None;
        }
        let window = self.window.wider(NEAR_NS, NEAR_NS);
        let (leader, gave_up, late_ns) = self.all().find_map(|leader| {
            let gave_up = self.first(leader, Happening::LostQuorum, window)?;
            let missed = self.logs.others(&leader.name).filter_map(|other| {
                let mut lost = other.during(Happening::LostLeader, self.node, window);
                let of_it = |peer: &str| leader.member().is_empty() || *peer == *leader.member();
                let (lost, _) = lost.find(|(it, _)| it.peer.as_deref().is_none_or(of_it))?;
                Some(other.on_clock_of(lost.end_ns, leader))
            });
            let late_ns = gave_up.end_ns.checked_sub(missed.min()?)?;
            (late_ns >= LATE_TIMER_NS).then_some((leader, gave_up, late_ns))
        })?;
        let (name, late) = (self.name(leader), write_duration(late_ns));
        lines.push(format!(
            "{}: it noticed {late} after others that it had lost them, where a leader that runs is first",
            leader.line(gave_up)
        ));
        let sentence = format!("{name} led and did not run, until another one was elected");
        Some(Found::new(Cause::RuntimeStall, sentence, std::mem::take(lines)))
    }

    pub(super) fn is_quiet_store(&self) -> bool {
        !TELL_OF_DISKS.contains(&&*self.logged.store)
    }

    pub(super) fn of_quiet_store(&self) -> Found {
        let node = self.name(self.node);
        if ALONE.contains(&&*self.logged.store) {
            let sentence =
                format!("{node} took long over it itself: it asks no other server meanwhile");
            let line = "possible: too little processor time, most often; a large stream that it had to look through; \
                        or a slow disk";
            return Found::new(Cause::RuntimeStall, sentence, [line.to_owned()]);
        }
        let store = &self.logged.store;
        let sentence = format!("{node} waited for the leader and a majority");
        let line = format!(
            "no member logged an election or a lost connection then. Possible: the leader's disk, of which \
             {store} logs nothing, its processor time, or a slow network"
        );
        Found::new(Cause::QuorumSlow, sentence, [line])
    }
}
