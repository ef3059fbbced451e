//! Rules for leadership and membership: elections, restarts, members that are cut off, and new voters.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::Diagnosis;
use raftlens_model::NodeEvent;
use raftlens_model::internal::duration::write_duration;

use super::{EVIDENCE_MARGIN_NS, LATE_TIMER_NS, MOMENT_NS, VerdictCase};
use crate::readers::EventKind;
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::events::{Event, Window};
use crate::rules::evidence_kind::{EvidenceKind, of_event};
use crate::rules::incidents::shutdown_before;
use crate::rules::node_log::NodeLog;
use crate::rules::partitions::CutOff;
use crate::rules::trial::Trial;

/// A cluster without a leader for this many nanoseconds had time for several elections.
const LEADERLESS_NS: u64 = 10_000_000_000;
/// etcd's default election timeout in nanoseconds: a leader was silent this long before it was lost.
const ELECTION_TIMEOUT_NS: u64 = 1_000_000_000;
/// A member counts as new for this many nanoseconds after it was added.
const NEW_MEMBER_NS: u64 = 600_000_000_000;

impl VerdictCase<'_> {
    /// A voter was added and is not running yet, but already counts towards the quorum.
    pub(super) fn new_voter(&self) -> Option<Diagnosis> {
        if !self.waits_for_quorum() && self.request.facts.error.is_none() {
            return None;
        }
        let window = self.window.wider(NEW_MEMBER_NS, 0);
        self.candidates(NodeEvent::MemberAdded).find_map(|node| {
            let mut added = node.during(NodeEvent::MemberAdded, self.node, window);
            let added = added.find(|event| self.is_new_voter(node, event))?;
            let peer = added.peer.as_deref()?;
            let lost = node
                .during(NodeEvent::LostPeer, self.node, window)
                .filter(|event| event.peer == added.peer);
            let lost =
                lost.last().map(|event| self.cite(node, event, "that member is unreachable"));
            let since_ns = node.on_clock_of(added.end_ns, self.node);
            let evidence_kind =
                self.trial().test_state(Window { from_ns: since_ns, ..Window::ALL })?;
            let summary = format!(
                "voter {peer} was just added and had not connected, but counts towards the quorum"
            );
            let line = self.cite(node, added, "member added");
            Some(
                Diagnosis::new(evidence_kind, Cause::NewVoter, summary)
                    .on(peer)
                    .cite([line])
                    .cite(lost),
            )
        })
    }

    /// Returns whether a member joined a running cluster and had not connected when the request arrived.
    fn is_new_voter(&self, node: &NodeLog, added: &Event) -> bool {
        // A member logs its own addition again at each start, and the leader is running.
        let is_running = |peer: &str| peer == node.member() || Some(peer) == self.leader_id;
        if added.peer.as_deref().is_none_or(is_running) {
            return false;
        }
        // The initial members are added all at once.
        let around = Window::new(added.end_ns, 0).wider(EVIDENCE_MARGIN_NS, EVIDENCE_MARGIN_NS);
        let all = node.events(NodeEvent::MemberAdded).overlapping(around);
        let together =
            all.filter(|event| event.peer.as_deref() != Some(node.member())).take(2).count();
        let since = Window {
            from_ns: added.end_ns,
            to_ns: self.node.on_clock_of(self.window.from_ns, node),
        };
        let mut connected = node.events(NodeEvent::PeerActive).overlapping(since);
        together == 1 && !connected.any(|event| event.peer == added.peer)
    }

    /// This is the stand-in of a line about dropped messages.
    pub(super) fn dropped_messages(&self) -> Option<Diagnosis> {
        let mut drops = self.node.during(NodeEvent::FullBuffer, self.node, self.window);
        let event = drops.find(|event| event.line == self.logged.line)?;
        let (name, peer) = (self.name(self.node), self.peer_name(event));
        if !event.has_tag("peer inactive") {
            let fact = format!("{name} dropped messages to {peer}");
            return Some(Diagnosis::not_shown(Cause::Unknown, &fact).on(peer));
        }

        let line = self.cite(self.node, event, &format!("dropped messages to {peer}"));
        let summary = format!("member {peer} is down or unreachable from {name}");
        let diagnosis = Diagnosis::likely(of_event(line), Cause::QuorumNetwork, summary).note(
            "remote-peer-active is false: there is no connection, so the network is not overloaded",
        );
        Some(diagnosis.on(peer).with_topic("dead_peer"))
    }

    /// The serving node lost its peers and its leader, while the others kept their quorum.
    pub(super) fn isolated(&self) -> Option<Diagnosis> {
        let (node, name) = (self.node, self.name(self.node));
        let CutOff { lost, period } =
            self.logs.cut_off(node, self.window.to_ns.saturating_add(MOMENT_NS))?;
        let evidence_kind = self.trial().test_period(node, period.wider(ELECTION_TIMEOUT_NS, 0))?;
        let peer =
            self.first(node, NodeEvent::LostPeer, period.wider(2 * EVIDENCE_MARGIN_NS, 0))?;

        let took = write_duration(period.to_ns.saturating_sub(period.from_ns));
        let summary =
            format!("{name} was partitioned for {took}, while the others kept their leader");
        let lines =
            [self.cite(node, peer, "lost a peer"), self.cite(node, lost, "lost the leader")];
        let again = node
            .find_same_event(lost)
            .map(|again| self.cite(node, again, "same leader in the same term"));
        let diagnosis = Diagnosis::likely(evidence_kind, Cause::QuorumNetwork, summary);
        Some(diagnosis.on(&node.name.name).cite(lines).cite(again))
    }

    /// There was an election, or no leader.
    pub(super) fn leader_change(&self) -> Option<Diagnosis> {
        if self.isolated().is_some() {
            return None;
        }

        let window = self.window.wider(MOMENT_NS, MOMENT_NS);
        let find = |kind| {
            self.candidates(kind).find_map(|node| Some((node, self.first(node, kind, window)?)))
        };
        let (lost, elected) = (find(NodeEvent::LostLeader), find(NodeEvent::NewLeader));
        let stated = EvidenceKind::own_error(self.request, &["leader changed", "no leader"]);
        if lost.is_none() && elected.is_none() && stated.is_none() {
            return self.leaderless();
        }

        let [lost_ns, elected_ns] = [lost, elected]
            .map(|found| found.map(|(node, event)| node.on_clock_of(event.end_ns, self.node)));
        let evidence_kind = stated.or_else(|| self.test_election(lost_ns, elected_ns))?;
        let lines = [(lost, "lost the leader"), (elected, "learned of the new leader")];
        let lines = lines
            .into_iter()
            .filter_map(|(found, text)| found.map(|(node, event)| self.cite(node, event, text)));

        let found = self
            .planned_restart(&evidence_kind)
            .or_else(|| self.why_leader_failed(&evidence_kind, lost_ns.or(elected_ns)))
            .or_else(|| lost.and_then(|(node, event)| self.same_leader(node, event)));
        let has_changed = EvidenceKind::own_error(self.request, &["leader changed"]).is_some();
        let is_elected = elected.is_some() || lost.is_none() && has_changed;
        let diagnosis = found.unwrap_or_else(|| {
            self.election(evidence_kind, lost.map(|(_, event)| event), is_elected)
        });
        Some(diagnosis.cite_first(lines))
    }

    /// Tests the time without a leader. Either end of it may lie outside the request.
    fn test_election(&self, lost_ns: Option<u64>, elected_ns: Option<u64>) -> Option<EvidenceKind> {
        // A follower waits for up to two election timeouts before it gives up its leader.
        let from_ns = lost_ns.unwrap_or(0).saturating_sub(2 * ELECTION_TIMEOUT_NS);

        // A request that was sent to the old leader is lost, and waits for its own timeout.
        let is_lost = self.request.facts.error.is_some();
        let to_ns = elected_ns.filter(|_| !is_lost).unwrap_or(u64::MAX);
        self.trial().test_state(Window { from_ns, to_ns: to_ns.saturating_add(MOMENT_NS) })
    }

    /// The node lost its leader and found it again in the same term, so nobody was elected.
    fn same_leader(&self, node: &NodeLog, lost: &Event) -> Option<Diagnosis> {
        let again = node.find_same_event(lost)?;
        let took = write_duration(again.end_ns.saturating_sub(lost.end_ns));
        let fact = format!(
            "{} missed its leader's heartbeats for {took} without an election",
            self.name(node)
        );

        Some(Diagnosis::not_shown(Cause::QuorumSlow, &fact).on(&node.name.name))
    }

    /// Describes an election whose reason the logs do not show.
    fn election(
        &self,
        evidence_kind: EvidenceKind,
        lost: Option<&Event>,
        is_elected: bool,
    ) -> Diagnosis {
        let since_ns = lost.map_or(self.window.to_ns, |event| event.end_ns);
        let elections = self.candidates(NodeEvent::NewLeader);
        let next = elections
            .filter_map(|node| node.events(NodeEvent::NewLeader).first_ending_from(since_ns))
            .min_by_key(|event| event.end_ns);
        let leaderless_ns = next.map(|event| event.end_ns - since_ns);
        if !is_elected && leaderless_ns.is_none_or(|ns| ns > LEADERLESS_NS) {
            let how_long = leaderless_ns.map_or("until the end of the logs".to_owned(), |ns| {
                format!("for {}", write_duration(ns))
            });
            let summary = format!("no leader {how_long}");
            return Diagnosis::likely(evidence_kind, Cause::NoLeader, summary).cite(self.nearby());
        }

        let name = self.leader.map(|leader| self.name(leader)).or(self.leader_id);
        let old = name.map_or(String::new(), |name| format!(", {name},"));

        // The old leader may win the election, and a log need not name the winner.
        let winner = next.and_then(|event| event.peer.as_deref());
        let summary = match self.leader_id.zip(winner) {
            Some((before, after)) if before == after => {
                format!("the leader{old} lost its leadership and was elected again")
            }
            Some(_) => format!("the leader{old} was lost and another was elected"),
            None => format!("the leader{old} was lost and an election followed"),
        };
        Diagnosis::likely(evidence_kind, Cause::LeaderChange, summary)
            .on(name.unwrap_or_default())
            .cite(self.nearby())
    }

    /// A member was shut down, or the serving node was starting and had no leader yet.
    fn planned_restart(&self, evidence_kind: &EvidenceKind) -> Option<Diagnosis> {
        let stop = shutdown_before(self.logs, self.node, self.window.to_ns);
        let (node, event, what) =
            stop.map(|(node, event)| (node, event, "orderly shutdown")).or_else(|| {
                let start = self
                    .node
                    .during(EventKind::STARTUP, self.node, self.window.wider(LEADERLESS_NS, 0))
                    .last()?;
                let led = self.node.events(NodeEvent::NewLeader).first_ending_from(start.end_ns)?;
                let is_first =
                    led.end_ns >= self.window.from_ns && led.end_ns - start.end_ns <= LEADERLESS_NS;
                is_first.then_some((self.node, start, "start-up"))
            })?;
        let (line, name) = (node.cite(event, what), self.name(node));
        let summary = format!("leader change during the {what} of {name}");
        let diagnosis = Diagnosis::likely(evidence_kind.clone(), Cause::LeaderChange, summary);
        Some(diagnosis.cite([line]).on(name).with_topic("planned_restart"))
    }

    /// There was no leader when the request arrived, nor when it ended.
    fn leaderless(&self) -> Option<Diagnosis> {
        let last = |kind| self.node.events(kind).last_ending_by(self.window.to_ns);
        let lost = [last(NodeEvent::LostLeader), last(NodeEvent::LostQuorum)].into_iter().flatten();
        let lost = lost.max_by_key(|event| event.end_ns);
        let lost = lost
            .filter(|lost| last(NodeEvent::NewLeader).is_none_or(|new| new.end_ns <= lost.end_ns));

        // An excerpt may begin after the leader was lost, and then has only the elections.
        let campaign = || {
            let event =
                last(NodeEvent::Election).filter(|event| event.end_ns >= self.near().from_ns)?;
            last(NodeEvent::NewLeader)
                .is_none_or(|new| new.end_ns.saturating_add(LEADERLESS_NS) < event.end_ns)
                .then_some(event)
        };
        let (event, text) = lost
            .map(|event| (event, "lost the leader"))
            .or_else(|| {
                Some((self.longest(self.node, NodeEvent::NoLeader, self.window)?, "no leader"))
            })
            .or_else(|| Some((campaign()?, "election")))?;

        let next = self.node.events(NodeEvent::NewLeader).first_ending_from(event.end_ns);
        let evidence_kind = self.test_election(None, next.map(|elected| elected.end_ns))?;
        let took = lost.zip(next).map(|(lost, next)| next.end_ns - lost.end_ns);
        let took = took.map(|ns| format!(" for {}", write_duration(ns))).unwrap_or_default();

        let summary = format!("{} had no leader{took}", self.name(self.node));
        self.planned_restart(&evidence_kind).or_else(|| {
            let diagnosis = Diagnosis::likely(evidence_kind, Cause::NoLeader, summary);
            Some(diagnosis.cite([self.cite(self.node, event, text)]).cite(self.nearby()))
        })
    }

    /// Finds the reason for an election in the former leader's log: its disk, a restart, a partition or a
    /// stall. `noticed_ns` is when a member first logged the election.
    fn why_leader_failed(
        &self,
        evidence_kind: &EvidenceKind,
        noticed_ns: Option<u64>,
    ) -> Option<Diagnosis> {
        let leader = self.leader?;
        let (window, name) =
            (self.window.wider(EVIDENCE_MARGIN_NS / 2, EVIDENCE_MARGIN_NS / 2), self.name(leader));

        // What must be explained is the silence that made the followers time out.
        let silence =
            Window::new(noticed_ns.unwrap_or(self.window.to_ns), 0).wider(ELECTION_TIMEOUT_NS, 0);
        let trial = Trial { window: silence, ..self.trial() };
        if let Some(Ok(claim)) = trial.test(leader, NodeEvent::SlowSync.into()) {
            let summary = format!("slow disk on the leader, {name}, which lost its leadership");
            let diagnosis =
                Diagnosis::likely(EvidenceKind::tested(claim.outcomes)?, Cause::DiskSync, summary)
                    .on(name);
            let line = self.cite(leader, claim.event, "slow fsync");
            return Some(diagnosis.cite([line]));
        }

        // A member that is running and connected learns of a new term at once.
        let elected =
            self.logs.others_with(NodeEvent::NewLeader, &leader.name).filter_map(|node| {
                let event = self.first(node, NodeEvent::NewLeader, window)?;
                Some((node.on_clock_of(event.end_ns, leader), event.term.as_ref()))
            });
        let (elected_ns, term) = elected.min_by_key(|(at_ns, _)| *at_ns)?;
        let noticed = leader.events(NodeEvent::NewLeader).with_term(term).next()?;
        let late_ns = noticed.end_ns.checked_sub(elected_ns).filter(|ns| *ns >= LATE_TIMER_NS)?;

        // A process that started in between was not there to learn of it.
        let between = Window {
            from_ns: elected_ns.saturating_sub(EVIDENCE_MARGIN_NS),
            to_ns: noticed.end_ns,
        };
        let of_leader = |cause, what: &str, line| {
            let summary = format!("the leader, {name}, {what}");
            Diagnosis::likely(evidence_kind.clone(), cause, summary).cite([line]).on(name)
        };
        if let Some(start) = leader.events(EventKind::STARTUP).overlapping(between).next() {
            let what = "restarted, and another was elected";
            return Some(of_leader(Cause::LeaderChange, what, leader.cite(start, "start-up")));
        }

        let was_running = [NodeEvent::LostQuorum, NodeEvent::LostPeer].into_iter().any(|kind| {
            let mut events = leader.during(kind, self.node, window);
            events.any(|event| event.end_ns.saturating_add(MOMENT_NS) < noticed.end_ns)
        });
        let late = format!("learned of the election {} late", write_duration(late_ns));
        let line = leader.cite(noticed, late);
        if was_running {
            let what = "was partitioned from its followers";
            return Some(of_leader(Cause::QuorumNetwork, what, line));
        }
        Some(of_leader(Cause::RuntimeStall, "stalled until another was elected", line))
    }
}
