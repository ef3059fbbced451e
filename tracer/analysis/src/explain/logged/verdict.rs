//! Why a request that a log tells was slow: what happened to the nodes that it needed, in the order in
//! which such things explain each other.
//!
//! A rule gives a cause only with lines that show it. Where no line does, the verdict says which nodes
//! are out of the question, and what the log of the leader would add if it is not there.

mod disk;
mod leaders;
mod measured;
mod quiet_store;
mod stalled;
mod work;

use super::Logged;
use super::logs::{Event, Logs, NodeLog, Window};
use super::waits_of_node::Waits;
use crate::explain::{Attribution, Cause, Verdict, WaitState};
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;

/// What should have happened so much earlier waited for a process that did not run.
const LATE_TIMER_NS: u64 = 200_000_000;
/// What happens within this time around a request belongs to the same trouble.
const NEAR_NS: u64 = 5_000_000_000;
const MOMENT_NS: u64 = 100_000_000;
/// Syncs that take less than 200 ms leave no line, and a request waits for a few of them: what took longer
/// than this did not wait for a disk of which nothing is logged.
const QUIET_DISK_NS: u64 = 350_000_000;
/// A request that took little more than the time from which on etcd logs it, 100 ms, proves nothing by what
/// is not there.
const CLEARLY_SLOW_NS: u64 = 150_000_000;

/// What no log of etcd says.
const UNSEEN_SYNCS: &str =
    "etcd logs no sync below 1 s: etcd_disk_wal_fsync_duration_seconds counts them";

/// What would look the same in a log.
const OR_ELSE: &str = "a slow way between members, or a process without processor time, would look the same: \
     etcd_network_peer_round_trip_time_seconds and container_cpu_cfs_throttled_periods_total count those";
/// Who got no answer for so long did not wait for a disk: its leader would have lost the lead meanwhile.
const NO_DISK_NS: u64 = 5_000_000_000;

/// A cause with its sentence and its lines.
struct Found {
    cause: Cause,
    sentence: String,
    evidence: Vec<String>,
}

impl Found {
    fn new(cause: Cause, sentence: String, evidence: impl IntoIterator<Item = String>) -> Found {
        Found { cause, sentence, evidence: evidence.into_iter().collect() }
    }
}

/// What a rule looks at.
struct Case<'a> {
    read: &'a Attribution,
    logged: &'a Logged,
    logs: &'a Logs,
    /// The node that was asked.
    node: &'a NodeLog,
    /// Who led when the request came, if its log is there.
    leader: Option<&'a NodeLog>,
    /// The member's id of that leader.
    leader_id: Option<&'a str>,
    window: Window,
}

/// Why the request took its time, or failed.
pub(in crate::explain) fn judge(read: &Attribution, logged: &Logged, logs: &Logs) -> Verdict {
    let largest = read.largest();
    let (state, state_ns) = largest.map_or((None, 0), |(state, ns)| (Some(state), ns));
    let unknown = NodeLog::default();
    let node = logs.node(&logged.node).unwrap_or(&unknown);
    let leader_id = logs.leader_at(node, read.start_ns).map(|it| &**it);
    let to_ns = read.start_ns.saturating_add(read.duration_ns);
    let case = Case {
        read,
        logged,
        logs,
        node,
        leader: leader_id.and_then(|id| logs.member(id)).or_else(|| case_leader(logs)),
        leader_id,
        window: Window { from_ns: read.start_ns, to_ns },
    };
    let mut found = case.find();
    let line = logged.node.line(logged.line);
    let took = write_duration(read.duration_ns);
    let mut evidence = vec![match state {
        // What is told of one moment took no time.
        _ if read.duration_ns == 0 => format!("{line}: it happened there"),
        Some(WaitState::Unattributed) | None => format!("{line}: it took {took}"),
        Some(state) => format!("{line}: {} of {took} went to {state}", write_duration(state_ns)),
    }];
    if let Some(error) = &read.facts.error {
        evidence.push(format!("{line}: it ended with: {error}"));
    }
    if logged.line == 0 {
        // What was measured stands in no line.
        evidence.clear();
    }
    evidence.append(&mut found.evidence);
    Verdict { cause: found.cause, state, state_ns, sentence: found.sentence, evidence }
}

/// The only node that sent heartbeats, where no line says who led.
fn case_leader(logs: &Logs) -> Option<&NodeLog> {
    let mut sent = logs.all().filter(|node| !node.of(Happening::LateHeartbeat).is_empty());
    sent.next().filter(|_| sent.next().is_none())
}

impl Case<'_> {
    fn find(&self) -> Found {
        let rules: [fn(&Self) -> Option<Found>; 21] = [
            Self::refused,
            Self::new_voter,
            Self::own_work,
            Self::own_timer,
            Self::applying_held_up,
            Self::behind,
            Self::slow_disk,
            Self::cut_off,
            Self::leader_change,
            Self::measured,
            Self::late_heartbeat,
            Self::large_answer,
            Self::lost_peer,
            Self::slow_applying,
            Self::was_away,
            Self::disk_nearby,
            Self::only_member,
            Self::silent_node,
            Self::full_buffer,
            Self::way_between,
            Self::late_before,
        ];
        rules.iter().find_map(|rule| rule(self)).unwrap_or_else(|| self.unknown())
    }

    fn state_ns(&self, states: &[WaitState]) -> u64 {
        states.iter().map(|state| self.read.in_state_ns(*state)).sum()
    }

    fn is_mostly(&self, states: &[WaitState]) -> bool {
        self.state_ns(states) > self.read.duration_ns / 2
    }

    fn name<'a>(&self, node: &'a NodeLog) -> &'a str {
        if node.name.name.is_empty() { "the member that was asked" } else { &node.name.name }
    }

    /// The nodes without which the request cannot go on, each once: its own and the leader. Of a request of
    /// another program it is not known whom it asked, so it may be any.
    fn needed(&self) -> impl Iterator<Item = &NodeLog> {
        let leader = self.leader.filter(|leader| leader.name != self.node.name);
        let is_unknown = self.node.name.name.is_empty();
        let any = self.logs.all().filter(move |node| {
            is_unknown && self.leader.is_none_or(|leader| leader.name != node.name)
        });
        leader.into_iter().chain([self.node]).chain(any)
    }

    fn told(&self, node: &NodeLog, event: &Event, words: &str) -> String {
        let took = event.took_ns.map(|ns| format!(", {}", write_duration(ns))).unwrap_or_default();
        format!("{}: {words}{took}", node.line(event))
    }

    /// The longest of what happened of one kind, and how often it did.
    fn told_all(
        &self,
        node: &NodeLog,
        what: Happening,
        window: Window,
        words: &str,
    ) -> Option<String> {
        let (event, _) = node.longest(what, self.node, window)?;
        let count = node.during(what, self.node, window).count();
        let often = if count > 1 { format!(", the longest of {count}") } else { String::new() };
        Some(self.told(node, event, words) + &often)
    }

    /// The longest event of a kind, if all of them lasted for a good part of the request.
    fn weighty<'a>(&self, node: &'a NodeLog, what: Happening) -> Option<&'a Event> {
        let together_ns: u64 = node.during(what, self.node, self.window).map(|(_, ns)| ns).sum();
        let (event, _) = node.longest(what, self.node, self.window)?;
        (together_ns >= self.read.duration_ns / 4).then_some(event)
    }

    /// How many entries the node had to catch up with.
    fn entries_behind(&self) -> i64 {
        let facts = &self.read.facts;
        let (index, applied) = (facts.read_index.unwrap_or(0), facts.applied_index.unwrap_or(0));
        index.saturating_sub(applied)
    }

    fn near(&self) -> Window {
        self.window.wider(NEAR_NS, NEAR_NS)
    }

    fn is_leader(&self, node: &NodeLog) -> bool {
        self.leader.is_some_and(|leader| leader.name == node.name)
    }

    fn all(&self) -> impl Iterator<Item = &NodeLog> {
        [self.node].into_iter().chain(self.logs.others(&self.node.name))
    }

    fn first<'a>(&self, node: &'a NodeLog, what: Happening, window: Window) -> Option<&'a Event> {
        node.during(what, self.node, window).map(|(event, _)| event).min_by_key(|it| it.end_ns)
    }

    /// What a peer says of the node in the time before the request: that it took no messages.
    fn missed(&self, what: Happening, words: &str) -> Option<String> {
        self.missed_in(self.window.wider(2 * NEAR_NS, 0), what, words)
    }

    fn missed_in(&self, window: Window, what: Happening, words: &str) -> Option<String> {
        self.logs.others(&self.node.name).find_map(|peer| {
            let mut events = peer.during(what, self.node, window);
            let (event, _) = events.find(|(event, _)| {
                let of = event.peer.as_deref().and_then(|id| self.logs.member(id));
                of.is_some_and(|of| of.name == self.node.name)
            })?;
            Some(self.told(peer, event, words))
        })
    }

    fn dropped(&self) -> Option<String> {
        self.missed(Happening::FullBuffer, "it dropped messages to that node, which took none")
    }

    /// The node had been away until shortly before.
    fn was_away(&self) -> Option<Found> {
        let lost = || self.missed(Happening::LostPeer, "it had lost that node shortly before");
        let line = self.dropped().or_else(lost)?;
        if self.is_leader(self.node) {
            // Whoever leads has nothing to catch up with, but waits for what was lost on the way.
            let window = self.window.wider(2 * NEAR_NS, 0);
            let own = self.first(self.node, Happening::LostPeer, window)?;
            let own = self.told(self.node, own, "it had lost a peer itself");
            let name = self.name(self.node);
            let sentence =
                format!("the connections of {name}, which led, were broken shortly before");
            return Some(Found::new(Cause::QuorumNetwork, sentence, [own, line]));
        }
        let sentence = format!("{} had been away, and had to catch up first", self.name(self.node));
        Some(Found::new(Cause::ApplyLagReplica, sentence, [line]))
    }

    /// Nothing happened to the nodes that were needed, so it was the way between them.
    fn way_between(&self) -> Option<Found> {
        if self.is_quiet_store() {
            return None;
        }
        // Of a client it is not known whom it asked.
        let is_known = !self.node.name.name.is_empty() && self.read.duration_ns >= CLEARLY_SLOW_NS;
        let leader = self.leader.filter(|_| is_known)?;
        let has_others = self.logs.others(&leader.name).next().is_some();
        if !has_others || self.logged.is_write && !self.is_mostly(&[WaitState::Agreement]) {
            return None;
        }
        let (node, name) = (self.name(self.node), self.name(leader));
        let between = match self.is_leader(self.node) {
            true => format!("{name} (which led) and the others"),
            false => format!("{node} and {name} (which led)"),
        };
        let waits = self.logs.waits.of(&self.node.name);
        if let Some(found) = self.always_long(waits, &between) {
            return Some(found);
        }
        if self.read.duration_ns < QUIET_DISK_NS || waits == Waits::Different {
            let sentence =
                format!("most likely a disk: {node} waited for {name}, which led, and a majority");
            let lines = [UNSEEN_SYNCS, OR_ELSE].map(str::to_owned);
            return Some(Found::new(Cause::DiskSync, sentence, lines));
        }
        let line = format!(
            "neither {name} nor {node} logged a slow disk, a late heartbeat or an election at that time"
        );
        let sentence = format!("messages between {between} took long");
        Some(Found::new(Cause::QuorumNetwork, sentence, [line]))
    }

    /// Most reads waited equally long, which no disk does.
    fn always_long(&self, waits: Waits, between: &str) -> Option<Found> {
        let Waits::Alike(from_ns, to_ns) = waits else { return None };
        let line = format!(
            "most reads there waited {} to {}: a long way is long each time, a disk is now quick and now slow",
            write_duration(from_ns),
            write_duration(to_ns)
        );
        let sentence = format!("messages between {between} took long");
        Some(Found::new(Cause::QuorumNetwork, sentence, [line]))
    }

    /// It dropped messages, since a peer took none: that one was away, or the way to it was full.
    fn full_buffer(&self) -> Option<Found> {
        let window = self.window.wider(MOMENT_NS, MOMENT_NS);
        let (node, event) = self.needed().find_map(|node| {
            Some((node, node.longest(Happening::FullBuffer, self.node, window)?.0))
        })?;
        let peer = event.peer.as_deref();
        let peer = peer.map_or("a peer", |id| self.logs.member(id).map_or(id, |it| self.name(it)));
        let line =
            self.told(node, event, &format!("it dropped messages to {peer}, which took none"));
        let sentence = format!(
            "{} could not send to {peer}: the network was full, or {peer} was overloaded or away",
            self.name(node)
        );
        Some(Found::new(Cause::QuorumNetwork, sentence, [line]))
    }

    /// What one log alone cannot tell.
    fn unknown(&self) -> Found {
        if self.is_quiet_store() {
            return self.of_quiet_store();
        }
        let node = self.name(self.node);
        let is_waiting = self.is_mostly(&[WaitState::Quorum, WaitState::Agreement]);
        let late = self.all().find_map(|node| {
            let (event, _) = node.longest(Happening::LateHeartbeat, self.node, self.near())?;
            let words = format!("{} sent heartbeats late, as with a slow disk", self.name(node));
            Some(self.told(node, event, &words))
        });
        let line = late.unwrap_or_else(|| match (self.leader, self.leader_id) {
            (Some(_), _) => "no member logged any trouble at that time".to_owned(),
            (None, Some(id)) => format!(
                "member {id} led, and its log is not here: it would say whether its disk or its process \
                 was slow"
            ),
            (None, None) => "the log of the member that led is not here: it would say whether its disk or \
                             its process was slow"
                .to_owned(),
        });
        let has_failed = self.read.facts.error.is_some();
        if has_failed && self.read.duration_ns >= NO_DISK_NS {
            let sentence = format!("{node} got no answer from the leader and a majority");
            return Found::new(Cause::QuorumSlow, sentence, [line, OR_ELSE.to_owned()]);
        }
        if is_waiting && self.has_fast_disk(self.node) {
            let sentence = format!("{node} waited for the leader and a majority");
            let measured = format!("the syncs and commits of {node} were measured, and are fast");
            return Found::new(Cause::QuorumSlow, sentence, [line, measured]);
        }
        let between = format!("{node} and the leader, or from there to the others,");
        if let Some(found) = self.always_long(self.logs.waits.of(&self.node.name), &between) {
            return found;
        }
        // The disk is the usual reason, and nothing speaks against it.
        if is_waiting {
            let sentence =
                format!("most likely a disk: {node} waited for the leader and a majority");
            let lines = [line, UNSEEN_SYNCS.to_owned(), OR_ELSE.to_owned()];
            return Found::new(Cause::DiskSync, sentence, lines);
        }
        if self.is_mostly(&[WaitState::Unattributed]) && !self.has_fast_disk(self.node) {
            let sentence = format!("most likely a disk, that of {node} or of the leader");
            let lines = [line, UNSEEN_SYNCS.to_owned(), OR_ELSE.to_owned()];
            return Found::new(Cause::DiskSync, sentence, lines);
        }
        let sentence = "its log does not say where its time went".to_owned();
        Found::new(Cause::Unknown, sentence, [line])
    }
}
