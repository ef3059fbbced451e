//! Rules for waits on the Raft read path: `async_snapshot` in TiKV, and ReadIndex and apply wait in
//! TiFlash.

use raftlens_formats::logs::EventKind;
use raftlens_model::Happening;

use super::Case;
use super::nearby::NEAR_NS;
use crate::detect::logs::event_findings::region_name;
use crate::detect::logs::events::{Event, Window};
use crate::detect::logs::ground::Ground::Stated;
use crate::results::cause::Cause;
use crate::results::logs::Diagnosis;

/// TiKV retries a lost ReadIndex after an election timeout, 10 s by default; a wait of twice that
/// was not retried.
const UNRETRIED_NS: u64 = 20_000_000_000;
/// The causes in a store's metrics that delay a snapshot.
const SNAPSHOT_CAUSES: [Cause; 7] = [
    Cause::EngineSnapshot,
    Cause::PollerBusy,
    Cause::QuorumSlow,
    Cause::LeaseExpired,
    Cause::LeaderChange,
    Cause::EpochChange,
    Cause::ApplyLagReplica,
];

impl Case<'_> {
    /// Explains `async_snapshot` by the store's log, or else by its metrics.
    pub(super) fn snapshot_wait(&self, store: &str) -> Diagnosis {
        let region = region_name(self.wait.region);
        let near = |name, text| self.cite_near(EventKind::Named(name), text);
        if let Some(line) = near("read index dropped", "ReadIndex dropped") {
            let summary = format!(
                "the new leader of {region} dropped a ReadIndex before it had committed in its term"
            );
            let retry = self.cite_near(Happening::ReadIndexRetried, "ReadIndex retried");
            return Diagnosis::likely(Stated(line), Cause::NewLeader, summary).cite(retry);
        }
        let refused = ["read index refused by split", "read index refused by merge"];
        if let Some(line) = refused.into_iter().find_map(|name| near(name, "ReadIndex refused")) {
            let summary =
                format!("the snapshot waited for a split or merge of {region} to be applied");
            return Diagnosis::likely(Stated(line), Cause::SplitOrMerge, summary);
        }
        if let Some(line) = self.leader_change() {
            let summary = format!("the leader of {region} changed during the snapshot request");
            return Diagnosis::likely(Stated(line), Cause::LeaderChange, summary);
        }
        if let Some(line) = self.cite_near(Happening::SlowRaftThread, "slow raft loop") {
            let summary = format!("the snapshot waited for a busy raft thread on {store}");
            return Diagnosis::likely(Stated(line), Cause::PollerBusy, summary);
        }
        if let Some(line) = self.cite_near(Happening::ReadIndexRetried, "ReadIndex retried") {
            let summary = format!("a ReadIndex of {region} was lost and retried");
            return Diagnosis::likely(Stated(line), Cause::ReadIndexLate, summary)
                .with_topic("async_snapshot");
        }
        self.follower_read().or_else(|| self.measured_snapshot_wait()).unwrap_or_else(|| {
            self.measured(Cause::AsyncSnapshot, format!("slow read snapshot of {region} on {store}"))
                .note("the log does not show why. It may be a ReadIndex after the lease expired, a new leader, or a busy raft thread")
                .cite(self.dump().and_then(|dump| {
                    let facts = self.logs.facts_of(dump);
                    (!facts.is_empty()).then(|| dump.cite(facts.join("; ")))
                }))
        })
    }

    /// Returns an incident of the store on the read path.
    fn measured_snapshot_wait(&self) -> Option<Diagnosis> {
        let store = &self.dump()?.name.name;
        let mut incidents = self.logs.incidents_during(self.request);
        let incident = incidents.find(|own| {
            own.members.contains(store) && SNAPSHOT_CAUSES.contains(&own.id.nearest())
        })?;
        Some(Diagnosis::of_incident(incident))
    }

    /// Explains the snapshot wait of a replica that was a follower when the read arrived.
    fn follower_read(&self) -> Option<Diagnosis> {
        let (node, region) = (self.logs.node(&self.logged.node)?, self.wait.region?);
        // The scan is bounded, since a store may log the role changes of 100,000 regions.
        let changes = node.all(Happening::RoleChange);
        let before =
            &changes[..changes.partition_point(|event| event.start_ns <= self.wait.from_ns)];
        let role = before.iter().rev().take(1_000).find(|event| event.region == Some(region))?;
        if !role.has_tag("follower") {
            return None;
        }
        let line = node.cite(role, "the replica was a follower");
        let fact = format!("a follower read of region {region} waited for its snapshot");
        let candidates = [Cause::ApplyLagReplica, Cause::ReadIndexLate];
        let diagnosis = Diagnosis::not_shown(Cause::AsyncSnapshot, &fact, &candidates).cite([line]);
        if self.wait.ns < UNRETRIED_NS {
            return Some(diagnosis);
        }
        let note = "a lost ReadIndex should have been retried by then, and no retry was logged";
        Some(diagnosis.note(note).with_topic("lost_read_index"))
    }

    /// Explains a learner's wait for its applied index.
    pub(super) fn apply_wait(&self) -> Diagnosis {
        let node = &self.logged.node.name;
        let window = self.window().wider(NEAR_NS, 0);
        let waiting =
            self.find(EventKind::Named("learner wait"), window, |own, _| own.name.name == *node);
        let region = waiting.and_then(|(_, event)| event.region).or(self.wait.region);
        let waiting = waiting.map(|(own, event)| own.cite(event, "waiting for the applied index"));
        let is_same = |_: &_, event: &Event| region.is_some() && event.region == region;
        match self.find(EventKind::Named("region split"), window, is_same) {
            Some((own, split)) => {
                let summary = format!(
                    "a learner read on {node} waited for {}, just created by a split",
                    region_name(region)
                );
                Diagnosis::likely(Stated(own.cite(split, "split")), Cause::SplitOrMerge, summary)
                    .cite(waiting)
            }
            None => {
                let summary =
                    format!("a learner read on {node} waited for apply to reach the read index");
                self.measured(Cause::ApplyLagReplica, summary).cite(waiting)
            }
        }
    }

    /// Explains a learner's wait for the leader's ReadIndex response.
    pub(super) fn read_index_wait(&self) -> Diagnosis {
        let (node, window) = (&self.logged.node.name, self.window());
        let after = Window::new(window.to_ns, 2 * NEAR_NS);
        let gave_up =
            self.find(Happening::UnavailableRegion, after, |own, _| own.name.name == *node);
        let Some(region) = self.wait.region.or(gave_up.and_then(|(_, event)| event.region)) else {
            return self.measured(
                Cause::ReadIndexLate,
                format!("a learner read on {node} waited for ReadIndex responses"),
            );
        };
        let moved = self
            .leader_change_in(window.wider(NEAR_NS, 0), |_, event| event.region == Some(region));
        let lost = format!("{node} got no ReadIndex response for region {region}");
        let diagnosis = match moved {
            Some(line) => Diagnosis::likely(
                Stated(line),
                Cause::LeaderChange,
                lost + " during a leader transfer",
            ),
            None => self.measured(Cause::ReadIndexLate, lost),
        };
        let gave_up = gave_up.map(|(own, event)| {
            own.cite(event, format!("fell back to a remote read of region {region}"))
        });
        diagnosis.cite_first(gave_up)
    }
}
