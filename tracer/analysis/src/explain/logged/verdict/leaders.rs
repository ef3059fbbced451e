//! Rules for who leads and who is there: elections, members that come and go, connections.

use std::collections::BTreeSet;

use super::{Case, Found, LATE_TIMER_NS, MOMENT_NS, NEAR_NS, Window};
use crate::explain::logged::logs::{Event, NodeLog};
use crate::explain::{Cause, WaitState};
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;

/// A leader is lost for long when others would have had time for several elections.
const LONG_WITHOUT_LEADER_NS: u64 = 10_000_000_000;
/// Peers that lost a node so much earlier than it lost them were connected to one that did not run.
const NOTICED_LATE_NS: u64 = 1_000_000_000;
/// Who was added so long ago and does not run is no new member any more.
const NEW_NS: u64 = 600_000_000_000;

/// How many peers these are: some messages name one as `n2`, others as `{Voter n2 10.0.0.2:8300}`.
fn distinct(peers: &BTreeSet<&str>) -> usize {
    let is_part = |peer: &&&str| {
        let mut words = peers.iter().flat_map(|it| it.split([' ', '{', '}']).skip(1));
        words.any(|word| word == **peer)
    };
    peers.iter().filter(|peer| !is_part(peer)).count()
}

impl Case<'_> {
    /// A voter was added and does not run yet: it counts for the majority all the same.
    pub(super) fn new_voter(&self) -> Option<Found> {
        let is_waiting = self.is_mostly(&[WaitState::Quorum, WaitState::Agreement]);
        if !is_waiting && self.read.facts.error.is_none() {
            return None;
        }
        let window = self.window.wider(NEW_NS, 0);
        let (node, added, peer) = self.all().find_map(|node| {
            let mut added =
                node.during(Happening::MemberAdded, self.node, window).map(|(it, _)| it);
            let is_new = |event: &&Event| self.is_new_voter(node, event);
            let added = added.find(is_new)?;
            Some((node, added, added.peer.as_deref()?))
        })?;
        let mut lines = vec![self.told(node, added, &format!("member {peer} was added"))];
        let lost = node.during(Happening::LostPeer, self.node, window).map(|(event, _)| event);
        let lost = lost.filter(|event| event.peer.as_deref() == Some(peer)).last();
        lines.extend(lost.map(|event| self.told(node, event, "it could not reach that member")));
        let sentence = format!(
            "a voter was just added and did not run yet, but counts for the majority: {peer}"
        );
        Some(Found::new(Cause::NewVoter, sentence, lines))
    }

    /// Whether a member was added to a cluster that ran, and had not been reached when the request came.
    fn is_new_voter(&self, node: &NodeLog, added: &Event) -> bool {
        let Some(peer) = added.peer.as_deref().filter(|peer| **peer != *node.member()) else {
            return false;
        };
        // The first members of a cluster are added all at once.
        let around = Window { from_ns: added.end_ns, to_ns: added.end_ns }.wider(NEAR_NS, NEAR_NS);
        let all = node.events(Happening::MemberAdded).overlapping(around);
        let together = all.filter(|it| it.peer.as_deref() != Some(node.member())).take(2).count();
        let since = Window {
            from_ns: added.end_ns,
            to_ns: node.on_own_clock(self.node, self.window.from_ns),
        };
        let mut reached = node.events(Happening::PeerActive).overlapping(since);
        let is_reached = reached.any(|it| {
            it.peer.as_deref() == Some(peer)
                && it.end_ns >= since.from_ns
                && it.end_ns <= since.to_ns
        });
        together == 1 && !is_reached
    }

    /// The node lost its peers and its leader, and found the same leader again in the same term: the others
    /// had gone on without it.
    pub(super) fn cut_off(&self) -> Option<Found> {
        let window = self.window.wider(MOMENT_NS, MOMENT_NS);
        let lost = self.first(self.node, Happening::LostLeader, window)?;
        let again = self.node.found_again(lost)?;
        let before =
            Window { from_ns: lost.end_ns.saturating_sub(2 * NEAR_NS), to_ns: lost.end_ns };
        let peer = self.first(self.node, Happening::LostPeer, before)?;
        let name = self.name(self.node);
        let lines = [
            self.told(self.node, peer, "it had lost a peer"),
            self.told(self.node, lost, "it had lost its leader"),
            self.told(self.node, again, "it had the same leader again, in the same term"),
        ];
        let took = write_duration(again.end_ns.saturating_sub(lost.end_ns));
        let sentence = format!(
            "{name} was cut off from the others, which went on; it knew no leader for {took}"
        );
        Some(Found::new(Cause::QuorumNetwork, sentence, lines))
    }

    /// There was an election, or nobody led.
    pub(super) fn leader_change(&self) -> Option<Found> {
        let window = self.window.wider(MOMENT_NS, MOMENT_NS);
        let lost = |node| self.first(node, Happening::LostLeader, window);
        let new = |node| self.first(node, Happening::NewLeader, window);
        let lost_at = self.all().find_map(|node| Some((node, lost(node)?)));
        let new_at = self.all().find_map(|node| Some((node, new(node)?)));
        let says_so =
            self.read.facts.error.as_deref().is_some_and(|error| {
                error.contains("leader changed") || error.contains("no leader")
            });
        if lost_at.is_none() && new_at.is_none() && !says_so {
            return self.leaderless();
        }
        let mut lines = Vec::new();
        lines.extend(lost_at.map(|(node, event)| self.told(node, event, "it had lost its leader")));
        lines.extend(new_at.map(|(node, event)| self.told(node, event, "it had a new leader")));
        if let Some(found) = self.returned_member(&mut lines) {
            return Some(found);
        }
        let why = self.gave_up_late(&mut lines).or_else(|| self.why_leader_fell(&mut lines));
        if let Some(found) = why {
            return Some(found);
        }
        let old = self.leader.map_or("the leader", |leader| self.name(leader));
        let again = self.all().filter_map(|node| {
            let since = lost_at.map_or(self.window.to_ns, |(_, event)| event.end_ns);
            Some(node.events(Happening::NewLeader).first_ending_from(since)?.end_ns - since)
        });
        let without_ns = again.min();
        if new_at.is_none() && without_ns.is_none_or(|ns| ns > LONG_WITHOUT_LEADER_NS) {
            let for_how_long = match without_ns {
                Some(ns) => format!("for {}", write_duration(ns)),
                None => "from then on, as far as these logs go".to_owned(),
            };
            let sentence = format!("nobody led {for_how_long}");
            lines.extend(self.lost_peers().map(|(_, line)| line));
            return Some(Found::new(Cause::NoLeader, sentence, lines));
        }
        if let Some((node, line)) = self.lost_peers() {
            lines.push(line);
            let sentence =
                format!("{} lost all its peers at once, and with them the leader", self.name(node));
            return Some(Found::new(Cause::QuorumNetwork, sentence, lines));
        }
        let sentence = format!("{old} no longer led, and another node was elected");
        Some(Found::new(Cause::LeaderChange, sentence, lines))
    }

    /// Nobody led when the request came, and nobody does yet.
    fn leaderless(&self) -> Option<Found> {
        let last = |what| self.node.events(what).last_ending_by(self.window.to_ns);
        let none = self.node.longest(Happening::NoLeader, self.node, self.window);
        let lost = [last(Happening::LostLeader), last(Happening::LostQuorum)].into_iter().flatten();
        let lost = lost
            .max_by_key(|it| it.end_ns)
            .filter(|lost| last(Happening::NewLeader).is_none_or(|new| new.end_ns <= lost.end_ns));
        let (event, words) = match (lost, none) {
            (Some(event), _) => (event, "it had lost its leader"),
            (None, Some((event, _))) => (event, "it knew no leader"),
            (None, None) => return None,
        };
        let mut lines = vec![self.told(self.node, event, words)];
        lines.extend(self.lost_peers().map(|(_, line)| line));
        Some(Found::new(Cause::NoLeader, "nobody led".to_owned(), lines))
    }

    /// A member had been cut off, went on asking for votes, and came back with a later term than that of
    /// the leader, which then has to follow.
    fn returned_member(&self, lines: &mut Vec<String>) -> Option<Found> {
        let window = self.window.wider(NEAR_NS, MOMENT_NS);
        let (node, event) = self.all().find_map(|node| {
            let lost = self.first(node, Happening::LostLeader, window)?;
            // Only who led has to give that up.
            lost.peer
                .as_deref()
                .filter(|leader| **leader == *node.member() && !leader.is_empty())?;
            let mut later = node.during(Happening::HigherTerm, self.node, window);
            let (event, _) =
                later.find(|(it, _)| it.end_ns <= lost.end_ns.saturating_add(MOMENT_NS))?;
            Some((node, event))
        })?;
        let peer = event.peer.as_deref()?;
        // Whoever was elected had the votes of others, who missed the leader, too.
        let is_elected = self.all().any(|node| {
            let after = Window { from_ns: event.end_ns, to_ns: event.end_ns };
            let mut new =
                node.events(Happening::NewLeader).overlapping(after.wider(MOMENT_NS, NEAR_NS));
            new.any(|it| it.peer.as_deref() == Some(peer))
        });
        if is_elected {
            return None;
        }
        let (name, who) =
            (self.name(node), self.logs.member(peer).map_or(peer, |it| self.name(it)));
        lines.push(self.told(node, event, &format!("a message of {who} had a higher term")));
        lines.push(
            "--pre-vote lets a member ask first whether anybody would vote for it; it is on by default \
             from 3.5 on"
                .to_owned(),
        );
        let sentence =
            format!("{who} came back with a higher term, and {name} had to give up the lead");
        Some(Found::new(Cause::LeaderChange, sentence, std::mem::take(lines)))
    }

    /// A node that the request needed and that lost all others at once, with the line that shows it.
    fn lost_peers(&self) -> Option<(&NodeLog, String)> {
        let window = self.window.wider(2 * NEAR_NS, 0);
        self.needed().find_map(|node| {
            let lost = node.during(Happening::LostPeer, self.node, window);
            let peers: BTreeSet<&str> =
                lost.filter_map(|(event, _)| event.peer.as_deref()).collect();
            let event = self.first(node, Happening::LostPeer, window)?;
            let count = distinct(&peers);
            let words = format!("it had lost {count} peers at once");
            (count > 1).then(|| (node, self.told(node, event, &words)))
        })
    }

    /// What the log of the leader that was lost says: its disk, or that it did not run.
    fn why_leader_fell(&self, lines: &mut Vec<String>) -> Option<Found> {
        let leader = self.leader?;
        let window = self.window.wider(NEAR_NS / 2, NEAR_NS / 2);
        let name = self.name(leader);
        if let Some((event, _)) = leader.longest(Happening::SlowSync, self.node, window) {
            lines.push(self.told(leader, event, "a slow sync of its disk"));
            let sentence =
                format!("{name} led and waited for its disk, until another one was elected");
            return Some(Found::new(Cause::DiskSync, sentence, std::mem::take(lines)));
        }
        let before = self.window.wider(NEAR_NS, 0);
        if self.is_often(leader)
            && let Some((event, _)) = leader.longest(Happening::LateHeartbeat, self.node, before)
        {
            let mut found = self.of_late_heartbeat(leader, event);
            lines.append(&mut found.evidence);
            found.evidence = std::mem::take(lines);
            return Some(found);
        }
        // Whoever runs and is connected notices a new term at once.
        let others = self.logs.others(&leader.name);
        let elected = others.filter_map(|node| {
            let event = self.first(node, Happening::NewLeader, window)?;
            Some((node.on_clock_of(event.end_ns, leader), event.term.clone()))
        });
        let (elected_ns, term) = elected.min_by_key(|(at_ns, _)| *at_ns)?;
        let noticed = leader.events(Happening::NewLeader).with_term(term.as_ref()).next()?;
        let late_ns = noticed.end_ns.saturating_sub(elected_ns);
        let is_cut_off = [Happening::LostQuorum, Happening::LostPeer].into_iter().any(|what| {
            leader
                .during(what, self.node, window)
                .any(|(it, _)| it.end_ns + MOMENT_NS < noticed.end_ns)
        });
        if late_ns < LATE_TIMER_NS {
            return None;
        }
        let late = write_duration(late_ns);
        let line = format!("{}: it noticed that {late} later", leader.line(noticed));
        lines.push(line);
        let (cause, sentence) = if is_cut_off {
            (Cause::QuorumNetwork, format!("{name} led and was cut off from the others"))
        } else {
            (
                Cause::RuntimeStall,
                format!("{name} led and did not run, until another one was elected"),
            )
        };
        Some(Found::new(cause, sentence, std::mem::take(lines)))
    }

    /// A leader does without one of several peers, unless that was asked.
    fn can_do_without(&self, node: &NodeLog, lost: &Event) -> bool {
        let peer = lost.peer.as_deref().and_then(|id| self.logs.member(id));
        let is_asked = peer.is_none_or(|peer| peer.name == self.node.name);
        let others = self.logs.others(&node.name);
        let window = self.window.wider(2 * NEAR_NS, 0);
        let is_lost = |other: &&NodeLog| {
            let mut events = node.during(Happening::LostPeer, self.node, window);
            events.any(|(it, _)| it.peer.as_deref() == Some(other.member()))
        };
        let (lost, left): (Vec<_>, Vec<_>) = others.partition(is_lost);
        self.is_leader(node) && !is_asked && left.len() >= lost.len()
    }

    pub(super) fn lost_peer(&self) -> Option<Found> {
        let (node, event) = self.needed().find_map(|node| {
            let (event, _) = node.longest(Happening::LostPeer, self.node, self.window)?;
            (!self.can_do_without(node, event)).then_some((node, event))
        })?;
        // Who stood still loses its peers when it runs again, long after they have lost it.
        let before_ns = event.start_ns.saturating_sub(NOTICED_LATE_NS);
        let before = Window { from_ns: before_ns.saturating_sub(2 * NEAR_NS), to_ns: before_ns };
        if node.name == self.node.name && self.missed_in(before, Happening::LostPeer, "").is_some()
        {
            return None;
        }
        let peer = event
            .peer
            .as_deref()
            .map_or("a peer", |id| self.logs.member(id).map_or(id, |node| self.name(node)));
        let line = self.told(node, event, &format!("it had lost {peer}"));
        let sentence = format!("the connection between {} and {peer} was broken", self.name(node));
        Some(Found::new(Cause::QuorumNetwork, sentence, [line]))
    }
}
