//! Explains a request by the events of the members that it needed: the one that served it, and the
//! leader.
//!
//! A rule looks for evidence of one cause, and [`weigh`] picks the best supported candidate. Without a
//! candidate, `not_shown.rs` names no cause.

mod disk;
mod leaders;
mod not_shown;
mod stalled;
mod work;

use std::cell::RefCell;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::attribution::{Attribution, EVENT, Logged};
use raftlens_analysis::internal::results::{Diagnosis, Evidence, Rejected};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::{NodeEvent, WaitState};

use super::cluster::Logs;
use super::diagnosis::{UNNAMED_MEMBER, UNNAMED_PEER, weigh};
use super::events::{Event, Window};
use super::evidence_kind::EvidenceKind;
use super::incidents;
use super::node_log::NodeLog;
use super::trial::{Claim, Trial};
use crate::readers::EventKind;
use crate::rules::attribution::LoggedExt as _;
use crate::rules::diagnosis::DiagnosisExt as _;

/// A timer that fires this many nanoseconds late shows a stalled process: two heartbeat intervals.
const LATE_TIMER_NS: u64 = 200_000_000;
/// Events within this many nanoseconds of a request belong to the same incident.
const EVIDENCE_MARGIN_NS: u64 = 5_000_000_000;
/// Events within one heartbeat interval count as simultaneous.
const MOMENT_NS: u64 = 100_000_000;

/// The causes that lie with the member that served the request.
const LOCAL_CAUSES: [Cause; 9] = [
    Cause::ApplyLagLeader,
    Cause::ApplyLagReplica,
    Cause::SnapshotInstall,
    Cause::Compaction,
    Cause::Defragmentation,
    Cause::Authentication,
    Cause::OutOfSpace,
    Cause::DamagedData,
    Cause::LargeRange,
];

/// The input of the rules.
struct VerdictCase<'a> {
    request: &'a Attribution,
    logged: &'a Logged,
    logs: &'a Logs,
    /// The node that served the request.
    node: &'a NodeLog,
    /// The leader when the request arrived, if its log was read.
    leader: Option<&'a NodeLog>,
    /// The member id of that leader.
    leader_id: Option<&'a str>,
    window: Window,
    /// The events during the request that failed a test.
    rejected: RefCell<Vec<Rejected>>,
}

/// Diagnoses a request, citing its own line first.
pub(super) fn diagnose(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    let longest_wait = request.largest();
    let took = write_duration(request.duration_ns);
    let wait = longest_wait.and_then(|(state, ns)| {
        let wait = match state {
            WaitState::Quorum => "waiting for ReadIndex",
            WaitState::Agreement => "waiting for Raft consensus",
            WaitState::ApplyLag => "waiting for apply",
            WaitState::EngineRead if logged.is_write => "in apply",
            WaitState::EngineRead => "reading keys",
            _ => return None,
        };
        Some(format!("{} of {took} {wait}", write_duration(ns)))
    });
    let own = logged.cite_with_error(request, wait.unwrap_or_else(|| format!("took {took}")));
    let node = logs.node(&logged.node).filter(|_| request.facts.mode.as_deref() == Some(EVENT));
    let event = node.and_then(|node| incidents::cite_event(request, logged, node));
    let mut diagnosis = find_cause(request, logged, logs);
    // etcd logs what is slow inside of it, so a span that it did not log was slow elsewhere.
    let is_unlogged =
        !logged.has_line() && request.facts.error.is_none() && logs.node(&logged.node).is_some();
    if is_unlogged && diagnosis.is_not_shown() && logs.threshold_ns.is_none() {
        diagnosis = Diagnosis::ordinary("the member logged nothing about it");
    }
    if diagnosis.members.is_empty() && LOCAL_CAUSES.contains(&diagnosis.cause) {
        diagnosis = diagnosis.on(&logged.node.name);
    }
    Diagnosis { longest_wait, ..diagnosis }.cite_first([event.unwrap_or(own)])
}

/// Finds the cause, without citing the request's own line.
pub(super) fn find_cause(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    let unknown = NodeLog::default();
    let node = logs.node(&logged.node).unwrap_or(&unknown);
    let leader_id = logs.leader_at(node, request.start_ns).map(|id| &**id);
    let leader = leader_id
        .and_then(|id| logs.member(id))
        .or_else(|| only_heartbeat_sender(logs, request.start_ns));
    let window = Window::new(request.start_ns, request.duration_ns);
    let case = VerdictCase {
        request,
        logged,
        logs,
        node,
        leader,
        leader_id,
        window,
        rejected: RefCell::default(),
    };

    let diagnosis = case.diagnose();
    Diagnosis { rejected: case.rejected.into_inner(), ..diagnosis }
}

/// Returns the only node that logged late heartbeats. It must have been the leader at `at_ns`, unless it
/// has logged an election since the last of them.
pub(super) fn only_heartbeat_sender(logs: &Logs, at_ns: u64) -> Option<&NodeLog> {
    let mut senders = logs.with(NodeEvent::LateHeartbeat);
    let sender = senders.next().filter(|_| senders.next().is_none())?;

    let Some(election) = sender.events(NodeEvent::NewLeader).highest_term_by(at_ns) else {
        return Some(sender);
    };
    let mut heartbeats = sender.all(NodeEvent::LateHeartbeat).iter();
    heartbeats.any(|heartbeat| heartbeat.end_ns >= election.end_ns).then_some(sender)
}

impl VerdictCase<'_> {
    fn diagnose(&self) -> Diagnosis {
        if let Some(refusal) = self.refused() {
            return refusal;
        }
        // Time in the storage engine has nothing to do with the other members.
        let rules: &[fn(&Self) -> Option<Diagnosis>] = match self.own_work() {
            Some(_) => &[Self::own_work, Self::own_slow_fsync],
            None => &[
                Self::new_voter,
                Self::own_timer,
                Self::apply_blocked,
                Self::apply_lag,
                Self::slow_fsync,
                Self::isolated,
                Self::leader_change,
                Self::late_heartbeat,
                Self::large_response,
                Self::dropped_messages,
            ],
        };
        weigh(rules.iter().filter_map(|rule| rule(self)).collect())
            .unwrap_or_else(|| self.not_shown())
    }

    /// Returns whether over half of the duration was in these states.
    fn is_mostly(&self, states: &[WaitState]) -> bool {
        EvidenceKind::mostly_in(self.request, states).is_some()
    }

    fn waits_for_quorum(&self) -> bool {
        self.is_mostly(&[WaitState::Quorum, WaitState::Agreement])
    }

    fn name<'a>(&self, node: &'a NodeLog) -> &'a str {
        if node.name.name.is_empty() { UNNAMED_MEMBER } else { &node.name.name }
    }

    /// Returns `n1`, or `the leader, n1`.
    fn name_with_role(&self, node: &NodeLog) -> String {
        format!("{}{}", if self.is_leader(node) { "the leader, " } else { "" }, self.name(node))
    }

    /// Returns the name of the peer that an event refers to, or else its id.
    fn peer_name<'a>(&'a self, event: &'a Event) -> &'a str {
        let name = |id| self.logs.member(id).map_or(id, |node| self.name(node));
        event.peer.as_deref().map_or(UNNAMED_PEER, name)
    }

    /// Returns the leader and the serving node, each once. The request of a client may have gone to
    /// any member.
    fn needed(&self) -> impl Iterator<Item = &NodeLog> {
        let leader = self.leader.filter(|leader| leader.name != self.node.name);
        let any = self.node.name.name.is_empty().then(|| self.logs.all());
        let any = any.into_iter().flatten().filter(move |node| !self.is_leader(node));
        leader.into_iter().chain([self.node]).chain(any)
    }

    /// Returns the serving node, and then the others that have an event of this kind.
    fn candidates(&self, kind: NodeEvent) -> impl Iterator<Item = &NodeLog> {
        [self.node].into_iter().chain(self.logs.others_with(kind, &self.node.name))
    }

    fn is_leader(&self, node: &NodeLog) -> bool {
        self.leader.is_some_and(|leader| leader.name == node.name)
    }

    fn near(&self) -> Window {
        self.window.wider(EVIDENCE_MARGIN_NS, EVIDENCE_MARGIN_NS)
    }

    /// Cites an event with its duration.
    fn cite(&self, node: &NodeLog, event: &Event, text: &str) -> Evidence {
        let took = event.took_ns.map(|ns| format!(", {}", write_duration(ns))).unwrap_or_default();
        node.cite(event, format!("{text}{took}"))
    }

    /// Cites the longest event of a kind in `window`, with the number of all.
    fn cite_longest(
        &self,
        node: &NodeLog,
        kind: NodeEvent,
        window: Window,
        text: &str,
    ) -> Option<Evidence> {
        let mut line = self.cite(node, self.longest(node, kind, window)?, text);
        if let count @ 2.. = node.during(kind, self.node, window).count() {
            line.text += &format!(" (longest of {count})");
        }
        Some(line)
    }

    fn first<'a>(&self, node: &'a NodeLog, kind: NodeEvent, window: Window) -> Option<&'a Event> {
        node.during(kind, self.node, window).min_by_key(|event| event.end_ns)
    }

    fn longest<'a>(&self, node: &'a NodeLog, kind: NodeEvent, window: Window) -> Option<&'a Event> {
        node.longest(kind, self.node, window).map(|(event, _)| event)
    }

    fn trial(&self) -> Trial<'_> {
        let leader = self.leader.map(|leader| &*leader.name.name).or(self.leader_id);
        Trial { logs: self.logs, node: self.node, window: self.window, leader }
    }

    /// Returns the longest event of a kind during the request, if it passes the tests of a cause.
    fn claim<'a>(
        &self,
        node: &'a NodeLog,
        kind: impl Into<EventKind>,
    ) -> Option<(&'a Event, EvidenceKind)> {
        let claim = self.unrefuted(node, kind)?;
        Some((claim.event, EvidenceKind::tested(claim.outcomes)?))
    }

    /// Returns the longest event of a kind during the request, if it fails no test.
    fn unrefuted<'a>(&self, node: &'a NodeLog, kind: impl Into<EventKind>) -> Option<Claim<'a>> {
        let rejected = match self.trial().test(node, kind.into())? {
            Ok(claim) => return Some(claim),
            Err(rejected) => rejected,
        };

        let mut all = self.rejected.borrow_mut();
        if all.iter().all(|known| known.label != rejected.label) {
            all.push(rejected);
        }
        None
    }

    /// Returns the number of entries between the applied index and the read index.
    fn entries_behind(&self) -> i64 {
        let facts = &self.request.facts;
        facts.read_index.unwrap_or(0).saturating_sub(facts.applied_index.unwrap_or(0))
    }
}
