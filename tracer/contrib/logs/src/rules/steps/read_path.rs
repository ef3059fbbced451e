//! Rules for waits on the Raft read path: `async_snapshot` in TiKV, and ReadIndex and apply wait in
//! TiFlash.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::Diagnosis;
use raftlens_model::NodeEvent;

use super::Case;
use super::nearby::WAIT_MARGIN_NS;
use crate::readers::EventKind;
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::event_findings::region_name;
use crate::rules::events::{Event, Window};

/// TiKV retries a lost ReadIndex after an election timeout, 10 s by default; a wait of twice that
/// was not retried.
const UNRETRIED_NS: u64 = 20_000_000_000;
/// The summaries of the causes that a store's line states.
const DROPPED: &str =
    "the new leader of {region} dropped a ReadIndex before it had committed in its term";
const REFUSED: &str = "the snapshot waited for a split or merge of {region} to be applied";
const MOVED: &str = "the leader of {region} changed during the snapshot request";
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
        let found = self.logged_snapshot_wait(store, &region).or_else(|| self.follower_read());
        found.or_else(|| self.measured_snapshot_wait()).unwrap_or_else(|| {
            self.measured(
                Cause::AsyncSnapshot,
                format!("slow read snapshot of {region} on {store}"),
            )
            .note("the log does not show why")
            .cite(self.dump().and_then(|dump| {
                let facts = self.logs.facts_of(dump);
                (!facts.is_empty()).then(|| dump.cite(facts.join("; ")))
            }))
        })
    }

    /// Returns the first cause that a line of the store states.
    fn logged_snapshot_wait(&self, store: &str, region: &str) -> Option<Diagnosis> {
        let near = |name, text| self.cite_near(EventKind::Named(name), text);
        let refused = ["read index refused by split", "read index refused by merge"];
        let refused = refused.into_iter().find_map(|name| near(name, "ReadIndex refused"));
        let busy = self.cite_near(NodeEvent::SlowRaftThread, "slow raft loop");
        let retry = self.cite_near(NodeEvent::ReadIndexRetried, "ReadIndex retried");

        let lines = [
            (Cause::NewLeader, near("read index dropped", "ReadIndex dropped"), DROPPED),
            (Cause::SplitOrMerge, refused, REFUSED),
            (Cause::LeaderChange, self.leader_change(), MOVED),
            (Cause::PollerBusy, busy, "the snapshot waited for a busy raft thread on {store}"),
            (Cause::ReadIndexLate, retry.clone(), "a ReadIndex of {region} was lost and retried"),
        ];
        let found = lines.into_iter().find_map(|(cause, line, summary)| {
            self.by_line(
                line?,
                cause,
                summary.replace("{region}", region).replace("{store}", store),
            )
        })?;
        Some(match found.cause {
            Cause::NewLeader => found.cite(retry),
            Cause::ReadIndexLate => found.with_topic("async_snapshot"),
            _ => found,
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
        let changes = node.all(NodeEvent::RoleChange);
        let before =
            &changes[..changes.partition_point(|event| event.start_ns <= self.wait.from_ns)];
        let role = before.iter().rev().take(1_000).find(|event| event.region == Some(region))?;
        if !role.has_tag("follower") {
            return None;
        }
        let line = node.cite(role, "the replica was a follower");
        let fact = format!("a follower read of region {region} waited for its snapshot");
        let diagnosis = Diagnosis::not_shown(Cause::AsyncSnapshot, &fact).cite([line]);
        if self.wait.ns < UNRETRIED_NS {
            return Some(diagnosis);
        }
        let note = "a lost ReadIndex should have been retried by then, and no retry was logged";
        Some(diagnosis.note(note).with_topic("lost_read_index"))
    }

    /// Explains a learner's wait for its applied index.
    pub(super) fn apply_wait(&self) -> Diagnosis {
        let node = &self.logged.node.name;
        let window = self.window().wider(WAIT_MARGIN_NS, 0);
        let waiting =
            self.find(EventKind::Named("learner wait"), window, |own, _| own.name.name == *node);
        let region = waiting.and_then(|(_, event)| event.region).or(self.wait.region);
        let waiting = waiting.map(|(own, event)| own.cite(event, "waiting for the applied index"));
        let is_same = |_: &_, event: &Event| region.is_some() && event.region == region;
        let split = self.find(EventKind::Named("region split"), window, is_same);

        let waited = format!("a learner read on {node} waited for");
        let new = format!("{waited} {}, just created by a split", region_name(region));
        let found = split
            .and_then(|(own, it)| self.by_line(own.cite(it, "split"), Cause::SplitOrMerge, new));
        let lag =
            || self.measured(Cause::ApplyLagReplica, waited + " apply to reach the read index");
        found.unwrap_or_else(lag).cite(waiting)
    }

    /// Explains a learner's wait for the leader's ReadIndex response.
    pub(super) fn read_index_wait(&self) -> Diagnosis {
        let (node, window) = (&self.logged.node.name, self.window());
        let after = Window::new(window.to_ns, 2 * WAIT_MARGIN_NS);
        let gave_up =
            self.find(NodeEvent::UnavailableRegion, after, |own, _| own.name.name == *node);
        let Some(region) = self.wait.region.or(gave_up.and_then(|(_, event)| event.region)) else {
            return self.measured(
                Cause::ReadIndexLate,
                format!("a learner read on {node} waited for ReadIndex responses"),
            );
        };
        let moved = self.leader_change_in(window.wider(WAIT_MARGIN_NS, 0), |_, event| {
            event.region == Some(region)
        });
        let lost = format!("{node} got no ReadIndex response for region {region}");
        let during = format!("{lost} during a leader transfer");
        let diagnosis = moved.and_then(|line| self.by_line(line, Cause::LeaderChange, during));
        let diagnosis = diagnosis.unwrap_or_else(|| self.measured(Cause::ReadIndexLate, lost));
        let gave_up = gave_up.map(|(own, event)| {
            own.cite(event, format!("fell back to a remote read of region {region}"))
        });
        diagnosis.cite_first(gave_up)
    }
}
