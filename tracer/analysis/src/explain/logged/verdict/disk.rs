//! Rules for a disk. etcd logs a sync only from one second on, so one that takes less is seen by what
//! it holds up: heartbeats of the leader, and the applying of writes on any member.

use super::{Case, Found, MOMENT_NS, NEAR_NS, UNSEEN_SYNCS, Window};
use crate::explain::logged::logs::{Event, NodeLog};
use crate::explain::{Cause, WaitState};
use raftlens_model::Happening;

/// A heartbeat that is late is late by this much more: so long after the last one it is due.
const HEARTBEAT_NS: u64 = 200_000_000;
/// A process that stands still does so now and then, and a slow disk is slow at every write: so many late
/// heartbeats in ten seconds are those of a disk.
const OFTEN: usize = 5;
/// Members whose disks are one, or as busy, are slow within the same second.
const SAME_MOMENT_NS: u64 = 1_000_000_000;
/// So many entries are no backlog.
const FEW_ENTRIES: i64 = 3;

impl Case<'_> {
    pub(super) fn slow_disk(&self) -> Option<Found> {
        let slow =
            self.needed().find_map(|node| Some((node, self.weighty(node, Happening::SlowSync)?)));
        let (node, event) = slow?;
        let line = self.told(node, event, "a slow sync of the disk");
        let role = if self.is_leader(node) { ", which led," } else { "" };
        let sentence = format!("{}{role} waited for its disk", self.name(node));
        Some(Found::new(Cause::DiskSync, sentence, [line]))
    }

    /// The leader sent nothing for a while. Usually its disk is why, unless it seems to have stood still.
    pub(super) fn late_heartbeat(&self) -> Option<Found> {
        let leader = self.leader?;
        let event = self.weighty(leader, Happening::LateHeartbeat)?;
        Some(self.of_late_heartbeat(leader, event))
    }

    /// Its only log is that of the leader, which had been late with its own heartbeats shortly before it got no
    /// answer.
    pub(super) fn late_before(&self) -> Option<Found> {
        let leader = self.leader.filter(|leader| leader.name == self.node.name)?;
        self.read.facts.error.as_ref()?;
        let (event, _) = leader.longest(Happening::LateHeartbeat, self.node, self.near())?;
        Some(self.of_late_heartbeat(leader, event))
    }

    pub(super) fn of_late_heartbeat(&self, leader: &NodeLog, event: &Event) -> Found {
        let name = self.name(leader);
        let near = self.near();
        let late = self.told_all(leader, Happening::LateHeartbeat, near, "a heartbeat was late");
        let mut lines: Vec<String> = late.into_iter().collect();
        let around = self.window.wider(6 * NEAR_NS, 6 * NEAR_NS);
        if let Some((sync, _)) = leader.longest(Happening::SlowSync, self.node, around) {
            lines.push(self.told(leader, sync, "a slow sync of the disk"));
            let sentence = format!("{name}, which led, sent nothing, and its disk was slow then");
            return Found::new(Cause::DiskSync, sentence, lines);
        }
        let others = self.logs.others(&leader.name);
        let moment = self.window.wider(SAME_MOMENT_NS, SAME_MOMENT_NS);
        let words = "it was slow to apply a write at the same moment";
        let applied: Vec<String> = others
            .filter_map(|node| self.told_all(node, Happening::SlowApply, moment, words))
            .collect();
        let is_alone = self.logs.others(&leader.name).next().is_none();
        if self.has_fast_disk(leader) {
            lines.push("its syncs and commits were measured, and are fast".to_owned());
            let sentence = format!("{name}, which led, stood still");
            return Found::new(Cause::RuntimeStall, sentence, lines);
        }
        if applied.is_empty()
            && !is_alone
            && !self.is_often(leader)
            && !self.applied_slowly(leader, event)
        {
            lines.push(
                "no member was slow to apply a write then, and other heartbeats were in time, so it was no \
                 disk that is always slow. A single sync of less than 1 s would look the same: \
                 etcd_disk_wal_fsync_duration_seconds counts them"
                    .to_owned(),
            );
            let sentence = format!("{name}, which led, stood still");
            return Found::new(Cause::RuntimeStall, sentence, lines);
        }
        lines.extend(applied);
        let words = "it was slow to apply a write";
        lines.extend(self.told_all(leader, Happening::SlowApply, near, words));
        lines.push(UNSEEN_SYNCS.to_owned());
        let sentence = format!("{name}, which led, waited for its disk");
        Found::new(Cause::DiskSync, sentence, lines)
    }

    /// Whether heartbeats were late again and again.
    pub(super) fn is_often(&self, leader: &NodeLog) -> bool {
        let late = leader.during(Happening::LateHeartbeat, self.node, self.near());
        // One for each of the others is logged at the same time.
        let mut moments: Vec<u64> = late.map(|(event, _)| event.end_ns / MOMENT_NS).collect();
        moments.sort_unstable();
        moments.dedup_by(|one, before| one.abs_diff(*before) <= 1);
        moments.len() >= OFTEN
    }

    /// Whether the leader was slow to apply a write, and not only because it stood still in the middle of
    /// that.
    fn applied_slowly(&self, leader: &NodeLog, late: &Event) -> bool {
        let gap = Window {
            from_ns: late.start_ns.saturating_sub(HEARTBEAT_NS + MOMENT_NS),
            to_ns: late.end_ns.saturating_add(MOMENT_NS),
        };
        let mut applied = leader.during(Happening::SlowApply, self.node, self.near());
        applied.any(|(event, _)| event.start_ns < gap.from_ns || event.end_ns > gap.to_ns)
    }

    /// A member that the request needed was slow to apply writes, which takes microseconds unless the
    /// database is closed for a commit to the disk.
    pub(super) fn slow_applying(&self) -> Option<Found> {
        let words = "it was slow to apply a write, which waits for commits to the disk";
        let near = self.window.wider(SAME_MOMENT_NS, SAME_MOMENT_NS);
        let (node, line) = self.needed().find_map(|node| {
            // A line that was cut off does not say what was slow, and a short wait explains no long one.
            let took_ns = node.longest(Happening::SlowApply, self.node, near)?.0.took_ns?;
            if took_ns < self.read.duration_ns / 4 {
                return None;
            }
            Some((node, self.told_all(node, Happening::SlowApply, near, words)?))
        })?;
        let role = if self.is_leader(node) { ", which led," } else { "" };
        let sentence = format!("{}{role} waited for its disk", self.name(node));
        Some(Found::new(Cause::DiskSync, sentence, [line, UNSEEN_SYNCS.to_owned()]))
    }

    /// It waited long for so little to be applied that applying cannot have been busy: it was held up.
    pub(super) fn few_entries_behind(&self) -> Option<Found> {
        let behind = self.entries_behind();
        let is_other = self.has_fast_disk(self.node) || self.was_away().is_some();
        if !(1..=FEW_ENTRIES).contains(&behind) || is_other {
            return None;
        }
        let entries = if behind == 1 { "entry" } else { "entries" };
        let line = format!(
            "it waited for {behind} {entries} to be applied, which takes microseconds unless a commit is \
             written; one huge write, or too little processor time, would look the same"
        );
        let sentence = format!("{} waited for a commit to its disk", self.name(self.node));
        Some(Found::new(Cause::DiskSync, sentence, [line, UNSEEN_SYNCS.to_owned()]))
    }

    /// There is one member, so whoever waits for a majority waits for its disk.
    pub(super) fn only_member(&self) -> Option<Found> {
        let is_waiting = self.is_mostly(&[WaitState::Quorum, WaitState::Agreement]);
        let is_alone = self.leader_id.is_some_and(|id| *id == *self.node.member())
            && self.logs.others(&self.node.name).next().is_none()
            && !self.node.has_peers();
        if !is_waiting || !is_alone {
            return None;
        }
        let sentence =
            format!("{} is the only member, and waited for its disk", self.name(self.node));
        Some(Found::new(Cause::DiskSync, sentence, [UNSEEN_SYNCS.to_owned()]))
    }

    /// The disk was slow shortly before or after.
    pub(super) fn disk_nearby(&self) -> Option<Found> {
        let near = self.needed().find_map(|node| {
            let (event, _) = node.longest(Happening::SlowSync, self.node, self.near())?;
            Some((node, event))
        });
        let (node, event) = near?;
        let line = self.told(node, event, "a slow sync of the disk, shortly before or after");
        let sentence = format!("the disk of {} was slow then", self.name(node));
        Some(Found::new(Cause::DiskSync, sentence, [line]))
    }
}
