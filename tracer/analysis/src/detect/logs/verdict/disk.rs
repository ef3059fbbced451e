//! Rules for a slow disk. etcd logs an fsync only above 1 s, so a shorter one shows only in what it
//! delays: the leader's heartbeats, and apply on any member. A paused process delays the same, and
//! one that is paused during an fsync even logs that as slow.

use raftlens_formats::logs::EventKind;
use raftlens_model::{Happening, WaitState};

use super::{Case, MOMENT_NS, NEAR_NS, UNLOGGED_FSYNCS};
use crate::detect::logs::events::{Event, Window};
use crate::detect::logs::node_log::NodeLog;
use crate::detect::logs::trial::Claim;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::logs::Diagnosis;

/// etcd logs the time by which a heartbeat exceeds two intervals, so the gap is this much longer.
const HEARTBEAT_GAP_NS: u64 = 200_000_000;
/// This many slow fsyncs within a minute are not pauses that happened to fall into an fsync.
const REPEATED_FSYNCS: usize = 3;
/// This many heartbeat gaps without time in between show a disk that is slow at every write.
const BACK_TO_BACK_GAPS: usize = 3;
/// Members on a shared disk are slow within this many nanoseconds of each other.
const SHARED_DISK_NS: u64 = 1_000_000_000;
/// A lag of at most this many entries is no backlog.
const FEW_ENTRIES: i64 = 3;

/// Returns the time in which a leader sent no heartbeat.
fn gap(late: &Event) -> Window {
    Window { from_ns: late.start_ns.saturating_sub(HEARTBEAT_GAP_NS), to_ns: late.end_ns }
}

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

    /// A needed member logged a slow fsync shortly before or after the request.
    pub(super) fn fsync_nearby(&self) -> Option<Diagnosis> {
        self.needed().find_map(|node| {
            let line =
                self.cite_longest(node, Happening::SlowSync, self.near(), "slow fsync nearby")?;
            Some(self.slow_disk_on(node, Confidence::Possible).cite([line]))
        })
    }

    /// The serving member logged slow fsyncs around the request, so its apply lag is a symptom of that.
    pub(super) fn fsyncs_around(&self) -> Option<Diagnosis> {
        let around = self.minute_around();
        let line =
            self.cite_longest(self.node, Happening::SlowSync, around, "slow fsync nearby")?;

        let is_repeated =
            self.node.during(Happening::SlowSync, self.node, around).count() >= REPEATED_FSYNCS;
        let confidence = if is_repeated { Confidence::Likely } else { Confidence::Possible };
        Some(self.slow_disk_on(self.node, confidence).cite([line]))
    }

    /// The leader sent no heartbeat during much of the request.
    pub(super) fn late_heartbeat(&self) -> Option<Diagnosis> {
        let leader = self.leader?;
        if let Some(Claim { event, outcomes }) = self.claim(leader, Happening::LateHeartbeat) {
            return Some(self.disk_or_stall(leader, event).tested(outcomes));
        }
        // Requests that piled up during a gap are served right after it.
        let late = self.longest(
            leader,
            Happening::LateHeartbeat,
            Window::new(self.window.from_ns, 0).wider(MOMENT_NS, MOMENT_NS),
        )?;
        (late.took_ns? >= self.request.duration_ns)
            .then(|| self.disk_or_stall(leader, late).at_most(Confidence::Possible))
    }

    /// The request failed on a leader that sent heartbeats late around that time.
    pub(super) fn late_heartbeat_nearby(&self) -> Option<Diagnosis> {
        let leader = self.leader.filter(|leader| leader.name == self.node.name)?;
        self.request.facts.error.as_ref()?;
        let late = self.longest(leader, Happening::LateHeartbeat, self.near())?;
        Some(self.disk_or_stall(leader, late).at_most(Confidence::Possible))
    }

    /// Decides whether a late heartbeat came from the leader's disk or from a pause of its process.
    pub(super) fn disk_or_stall(&self, leader: &NodeLog, late: &Event) -> Diagnosis {
        let name = self.name(leader);
        let heartbeat = [self.cite(leader, late, "late heartbeat")];
        let disk = |confidence| self.slow_disk_on(leader, confidence).cite(heartbeat.clone());
        let stall = |confidence| {
            let summary = format!("the leader, {name}, stalled");
            Diagnosis::new(Cause::RuntimeStall, confidence, summary)
                .on(name)
                .cite(heartbeat.clone())
                .or([Cause::DiskSync])
        };
        if let Some(line) =
            self.cite_longest(leader, Happening::SlowSync, self.minute_around(), "slow fsync")
        {
            return disk(Confidence::Likely).cite([line]);
        }
        let gaps = self.heartbeat_gaps(leader);
        if let Some(dump) = self.logs.dump_of(leader)
            && let Some(fsyncs) = self.logs.fsyncs_over(dump, MOMENT_NS)
            && fsyncs.saturating_mul(2) < gaps.len() as u64
        {
            let text =
                format!("{fsyncs} fsyncs over 100 ms, too few for {} late heartbeats", gaps.len());
            return stall(Confidence::Likely).cite([dump.cite(text)]);
        }
        let same_time = self.window.wider(SHARED_DISK_NS, SHARED_DISK_NS);
        let slow_apply =
            |node| self.cite_longest(node, Happening::SlowApply, same_time, "slow apply");
        let elsewhere: Vec<_> = self
            .logs
            .others_with(Happening::SlowApply, &leader.name)
            .filter_map(slow_apply)
            .collect();
        // A pause also stretches an apply, but only one that lies within a gap.
        let is_in_gap = |apply: &Event| {
            let mut gaps = gaps.iter().map(|gap| gap.wider(MOMENT_NS, MOMENT_NS));
            gaps.any(|gap| gap.from_ns <= apply.start_ns && apply.end_ns <= gap.to_ns)
        };
        let mut applies = leader.during(Happening::SlowApply, self.node, self.near());
        let outside = applies.find(|apply| !is_in_gap(apply));
        if !elsewhere.is_empty() || outside.is_some() || is_back_to_back(&gaps) {
            let own =
                slow_apply(leader).or(outside.map(|apply| self.cite(leader, apply, "slow apply")));
            return disk(Confidence::Likely).cite(own).cite(elsewhere).note(UNLOGGED_FSYNCS);
        }
        // Without the other members' logs, the usual cause comes first.
        let is_alone = self.logs.others(&leader.name).next().is_none();
        let diagnosis =
            if is_alone { disk(Confidence::Possible) } else { stall(Confidence::Possible) };
        diagnosis.note(UNLOGGED_FSYNCS)
    }

    /// Returns the distinct heartbeat gaps near the request, in order.
    pub(super) fn heartbeat_gaps(&self, leader: &NodeLog) -> Vec<Window> {
        let late =
            leader.during(Happening::LateHeartbeat, self.node, self.near().wider(NEAR_NS, NEAR_NS));
        let mut gaps: Vec<Window> = late.map(gap).collect();
        // Each gap is logged once per follower.
        gaps.dedup_by(|next, gap| next.to_ns.abs_diff(gap.to_ns) <= MOMENT_NS);
        gaps
    }

    /// A needed member applied slowly. Apply takes microseconds unless a backend commit blocks it.
    pub(super) fn slow_apply(&self) -> Option<Diagnosis> {
        let near = self.window.wider(SHARED_DISK_NS, SHARED_DISK_NS);
        self.needed().find_map(|node| {
            // A truncated line has no duration, and a short apply explains no long wait.
            let took_ns = self.longest(node, Happening::SlowApply, near)?.took_ns?;
            let line = self.cite_longest(node, Happening::SlowApply, near, "slow apply")?;
            (took_ns >= self.request.duration_ns / 4).then(|| {
                self.slow_disk_on(node, Confidence::Possible).cite([line]).note(UNLOGGED_FSYNCS)
            })
        })
    }

    /// The read waited long for so few entries that apply must have been blocked.
    pub(super) fn few_entries_behind(&self) -> Option<Diagnosis> {
        let behind = self.entries_behind();
        let has_other_cause =
            self.logs.has_fast_own_disk(self.node) || self.reconnected().is_some();
        if !(1..=FEW_ENTRIES).contains(&behind) || has_other_cause {
            return None;
        }
        let note = format!(
            "the apply lag was only {behind}, so apply was probably blocked by a backend commit"
        );
        Some(self.slow_disk_on(self.node, Confidence::Possible).note(note).note(UNLOGGED_FSYNCS))
    }

    /// In a single-member cluster, a quorum wait is a wait for the disk.
    pub(super) fn only_member(&self) -> Option<Diagnosis> {
        let is_alone = self.leader_id.is_some_and(|id| *id == *self.node.member())
            && self.logs.others(&self.node.name).next().is_none()
            && !self.node.has_peers();
        if !is_alone {
            return None;
        }

        // Without steps, only a log from the start on shows that there never was a peer.
        let has_start = !self.node.all(EventKind::STARTUP).is_empty();
        let may_wait =
            self.waits_for_quorum() || has_start && self.is_mostly(&[WaitState::Unattributed]);
        if !may_wait {
            return None;
        }

        let summary = format!("{} waited for its own disk or CPU", self.name(self.node));
        let diagnosis = Diagnosis { summary, ..self.slow_disk_on(self.node, Confidence::Possible) };
        Some(
            diagnosis
                .note("it is the only member, so there is no network wait")
                .note(UNLOGGED_FSYNCS),
        )
    }
}

/// Returns whether several gaps follow each other with at most a heartbeat interval in between.
pub(super) fn is_back_to_back(gaps: &[Window]) -> bool {
    let touch = |pair: &[Window]| pair[1].from_ns <= pair[0].to_ns.saturating_add(MOMENT_NS);
    gaps.windows(BACK_TO_BACK_GAPS).any(|run| run.windows(2).all(touch))
}
