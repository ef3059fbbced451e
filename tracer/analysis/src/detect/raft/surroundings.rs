//! The context of a read, from the rest of its input: the leader of each region over time, slow
//! links, and node activity.
//!
//! A read that found no leader cannot show whether there was none, and a read with one late message
//! cannot show whether the whole link was slow. Concurrent reads can.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};
use raftlens_model::{TraceId, WaitState};

use crate::account::raft::attribution::{Attribution, Share};
use crate::account::raft::sampling::Selection;
use crate::account::timeline::Timelines;
use crate::account::timeline::history::History;
use crate::account::timeline::write::split_write;
use crate::detect::logs::cluster::Logs;
use crate::detect::raft::quorum::{ack_window, completing_ack};
use crate::prepare::roles::Role;
use crate::requests::request::Leaders;
use crate::stats::periods::length;

/// Minimum quorum wait whose last ack is retained, in nanoseconds: the minimum latency of a slow read.
const MIN_SLOW_QUORUM_NS: u64 = 1_000_000;
/// Maximum number of selections retained: more than the requests of one window.
const MAX_SELECTIONS: usize = 1 << 18;
/// Maximum number of entries retained per region.
const MAX_RETAINED: usize = 100_000;
/// Part of the error message of a read whose leader stepped down.
const STEPPED_DOWN: &str = "leader or term changed";

/// The context from the other reads and spans of an input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Surroundings {
    /// By region: the times at which a store served a read as leader, sorted.
    leaders: BTreeMap<i64, Vec<(u64, i64)>>,
    /// By region and store: the first of those times.
    first_led_ns: BTreeMap<(i64, i64), u64>,
    /// By region: the longest wait of a read until its leader stepped down, in nanoseconds.
    stepped_down: BTreeMap<i64, u64>,

    /// The acks that completed a slow quorum: leader, time and voter.
    completing_acks: BTreeSet<(i64, u64, i64)>,
    /// Whether any read has the span of a handled message.
    has_steps: bool,
    pub(crate) spans: SpanContext,
    /// The events in the nodes' logs.
    pub(crate) logs: Logs,
}

/// The context from spans outside the reads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SpanContext {
    pub(crate) timelines: Timelines,
    /// Only if the input may be drawn.
    pub(crate) history: Option<History>,
    /// The selection of each tail-sampled read and write, by end time and trace.
    selections: BTreeMap<(u64, TraceId), Selection>,
}

impl SpanContext {
    /// Adds the spans in `parts`, which must share their resources and cover one time range.
    pub(crate) fn observe<S: SpanSet>(&mut self, parts: &[Assembly<'_, S>]) {
        let mut has_raft_spans = false;
        for assembly in parts {
            for (at, span) in assembly.traces().views().enumerate() {
                let role = Role::from_span(span);
                has_raft_spans |= role.is_some();
                if matches!(role, Some(Role::Read | Role::Write)) {
                    let selection = Selection::new(assembly, at);
                    let key = (span.end_ns().max(span.start_ns()), span.trace_id());
                    self.selections.extend(selection.map(|selection| (key, selection)));
                }
            }
        }
        if has_raft_spans {
            self.timelines.observe(parts);
        }

        while self.selections.len() > MAX_SELECTIONS {
            self.selections.pop_first();
        }
    }

    /// Splits the waits of a traced write by the spans of its store; see `write.rs`.
    pub(crate) fn split_write(&self, mut request: Attribution) -> Attribution {
        if request.facts.is_traced_write() {
            split_write(&mut request, &self.timelines);
        }
        request
    }

    /// Returns how a read was selected, if the input is tail-sampled.
    pub(crate) fn selection(&self, read: &Attribution) -> Option<Selection> {
        self.selections.get(&(read.end_ns(), read.trace_id)).copied()
    }

    /// Forgets the selection of a read that has been judged.
    pub(crate) fn forget(&mut self, read: &Attribution) {
        self.selections.remove(&(read.end_ns(), read.trace_id));
    }

    /// Extends a read back to the client's call, if its request waited in the socket of a blocked
    /// node. The node's own spans start only after that wait.
    pub(crate) fn with_socket_wait(&self, read: &Attribution) -> Option<Attribution> {
        let sent_ns = self.timelines.sent_ns(read)?;
        let waited_ns = read.start_ns.checked_sub(sent_ns)?;
        if self.timelines.store(read.facts.store?)?.occupied_ns(&(sent_ns..read.start_ns))
            <= waited_ns / 2
        {
            return None;
        }

        let mut extended = read.clone();
        let share = Share { state: WaitState::Queue, from_ns: sent_ns, to_ns: read.start_ns };
        extended.shares.insert(0, share);
        extended.start_ns = sent_ns;
        extended.duration_ns = read.duration_ns.saturating_add(waited_ns);
        Some(extended)
    }
}

impl Surroundings {
    /// Collects the context from `reads`.
    pub fn from_reads<'a>(reads: impl IntoIterator<Item = &'a Attribution>) -> Surroundings {
        let mut found = Surroundings::default();
        for read in reads {
            found.add(read);
            found.spans.timelines.add_request(read);
        }

        found.spans.timelines.settle();
        found.sorted()
    }

    /// Finishes the collection.
    pub(crate) fn sorted(mut self) -> Surroundings {
        self.leaders.values_mut().for_each(|served| served.sort_by_key(|(at_ns, _)| *at_ns));
        self
    }

    /// Takes the events of the nodes' logs.
    pub(crate) fn take_logs(&mut self, logs: Logs) {
        self.logs = logs;
    }

    pub(crate) fn add(&mut self, read: &Attribution) {
        let facts = &read.facts;
        self.has_steps |= !facts.acks.is_empty() || !facts.questions_ns.is_empty();
        if let Some(region) = facts.region {
            self.add_to_region(region, read);
        }
        let Some(leader) = facts.leader.or(facts.store) else { return };
        if let Some(wait) = read
            .longest_interval(WaitState::Quorum)
            .filter(|wait| length(wait) >= MIN_SLOW_QUORUM_NS)
        {
            let ack = completing_ack(read, &wait);
            self.completing_acks.extend(ack.map(|ack| (leader, ack.at_ns, ack.store)));
        }
    }

    fn add_to_region(&mut self, region: i64, read: &Attribution) {
        let facts = &read.facts;
        let error = facts.error.as_deref();
        if error.is_some_and(|error| error.contains(STEPPED_DOWN)) {
            let longest = self.stepped_down.entry(region).or_default();
            *longest = (*longest).max(read.duration_ns);
        }
        let Some(store) = facts.store else { return };
        if error.is_some() {
            return;
        }
        // The facts of a read that its client retried are those of the attempt that failed.
        let has_served = read.shares.last().is_none_or(|last| last.state != WaitState::Backoff);
        if !facts.asked_leader() && facts.mode.is_some() && has_served {
            self.add_leader(region, store, read.end_ns());
        }
        // Responding to a follower's ReadIndex also proves leadership.
        if let (Some(leader), Some(at_ns)) = (facts.leader, facts.questions_ns.last()) {
            self.add_leader(region, leader, *at_ns);
        }
    }

    fn add_leader(&mut self, region: i64, store: i64, at_ns: u64) {
        let first_ns = self.first_led_ns.entry((region, store)).or_insert(at_ns);
        *first_ns = at_ns.min(*first_ns);

        let served = self.leaders.entry(region).or_default();
        if served.len() < MAX_RETAINED {
            served.push((at_ns, store));
        }
    }

    /// Whether a store had served a read as the leader of `region` by `at_ns`.
    pub(super) fn has_led(&self, region: i64, store: i64, at_ns: u64) -> bool {
        self.first_led_ns.get(&(region, store)).is_some_and(|first_ns| *first_ns <= at_ns)
    }

    /// Returns the leaders of `region` around `at_ns`.
    pub fn leaders(&self, region: i64, at_ns: u64) -> Leaders {
        let served = self.leaders.get(&region).map_or(&[][..], |served| served);
        let until = served.partition_point(|(served_ns, _)| *served_ns <= at_ns);
        let before = served.get(..until).and_then(<[_]>::last);
        let after = served.get(served.partition_point(|(served_ns, _)| *served_ns < at_ns));
        let from = before.map_or(0, |(at_ns, _)| *at_ns);
        let gap_ns = after.map_or(u64::MAX, |(at_ns, _)| at_ns.saturating_sub(from));
        // An isolated leader steps down after one election timeout, and electing the next takes up
        // to two.
        let election_ns =
            self.stepped_down.get(&region).map_or(u64::MAX, |ns| ns.saturating_mul(2));
        Leaders {
            before: before.map(|(_, store)| *store),
            after: after.map(|(_, store)| *store),
            gap_ns,
            was_long: gap_ns > election_ns,
        }
    }

    /// Whether a concurrent message on the link from `link.0` to `link.1` was in transit for at least
    /// half as long as `span_ns`.
    pub fn is_slow_link(&self, link: (i64, i64), span_ns: Range<u64>) -> bool {
        let link = self.spans.timelines.links.get(link);
        link.is_some_and(|link| link.has_transit(&span_ns, length(&span_ns) / 2))
    }

    /// Returns a link from or to `store` that was slow during `span_ns`.
    pub fn slow_link_at(&self, store: i64, span_ns: &Range<u64>) -> Option<(i64, i64)> {
        let mut links =
            self.spans.timelines.links.ids().filter(|(from, to)| *from == store || *to == store);
        links.find(|link| self.is_slow_link(*link, span_ns.clone()))
    }

    /// Returns the voter whose ack, in another trace, ended a quorum wait on `leader`.
    pub(super) fn voter_that_ended(&self, leader: i64, wait: &Range<u64>) -> Option<i64> {
        let Range { start, end } = ack_window(wait);
        let mut acks =
            self.completing_acks.range((leader, start, i64::MIN)..(leader, end, i64::MIN));
        let voter = acks.next_back().map(|(.., voter)| *voter);
        voter.or_else(|| self.spans.timelines.links.voter_by_rpc(leader, wait))
    }

    /// Whether the absence of a `step` span proves nothing: the read was tail-sampled, or the store
    /// records no steps.
    pub(super) fn may_lack_steps(&self, read: &Attribution) -> bool {
        !self.has_steps || self.spans.selection(read).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::account::raft::attribution::Share;
    use crate::account::raft::facts::Ack;
    use crate::account::raft::facts::Facts;
    use crate::account::raft::facts::ReadKind;
    use raftlens_model::TraceId;
    use raftlens_model::WaitState;

    fn read(store: i64, at_ns: u64) -> Attribution {
        let facts = Facts {
            region: Some(1),
            store: Some(store),
            mode: Some("read_quorum".into()),
            asked: ReadKind::Quorum,
            role: Some("leader".into()),
            ..Facts::default()
        };
        let share = Share { state: WaitState::Quorum, from_ns: at_ns - 10, to_ns: at_ns };
        let (root, trace_id, start_ns, duration_ns) = (0, TraceId(1), at_ns - 10, 10);
        Attribution { root, trace_id, start_ns, duration_ns, shares: vec![share], facts }
    }

    #[test]
    fn a_store_that_serves_a_read_is_the_leader() {
        let reads = [read(1, 100), read(1, 200), read(2, 500), read(2, 900), read(1, 1500)];
        let around = Surroundings::from_reads(&reads);
        let seen = |at_ns| {
            let leaders = around.leaders(1, at_ns);
            (leaders.before, leaders.after, leaders.gap_ns, leaders.was_long)
        };
        assert_eq!(seen(150), (Some(1), Some(1), 100, false));
        assert_eq!(seen(300), (Some(1), Some(2), 300, false));
        assert_eq!(seen(2000), (Some(1), None, u64::MAX, false));
        assert_eq!(around.leaders(2, 700).before, None);
    }

    #[test]
    fn a_gap_is_long_if_it_is_longer_than_an_election() {
        let mut late = read(1, 250);
        late.duration_ns = 200;
        late.facts.error = Some("the region's leader or term changed before it was".into());
        let around =
            Surroundings::from_reads(&[read(1, 100), late, read(2, 400), read(1, 100_000)]);
        assert!(!around.leaders(1, 390).was_long);
        assert!(around.leaders(1, 500).was_long);
    }

    fn ack(store: i64) -> Ack {
        Ack {
            store,
            asked_ns: Some(50_000_000),
            kept_by_leader: None,
            at_voter: None,
            kept_by_voter: None,
            at_ns: 50_500_000,
            at_leader: None,
        }
    }

    #[test]
    fn a_link_is_slow_if_a_concurrent_message_was_delayed_on_it() {
        let mut slow = read(1, 90_000_000);
        slow.shares[0].from_ns = 10_000_000;
        slow.facts.acks.push(ack(2));
        let around = Surroundings::from_reads(&[slow]);
        assert!(around.is_slow_link((1, 2), 20_000_000..70_000_000));
        assert!(!around.is_slow_link((1, 2), 60_000_000..70_000_000), "at another time");
        assert!(!around.is_slow_link((1, 2), 20_000_000..220_000_000), "much shorter");
        assert!(!around.is_slow_link((2, 1), 20_000_000..70_000_000), "the reverse link was fast");
    }

    #[test]
    fn only_the_link_of_the_completing_voter_is_blamed() {
        let mut slow = read(1, 90_000_000);
        slow.shares[0].from_ns = 10_000_000;
        slow.facts.acks.extend([ack(2), ack(3)]);
        let around = Surroundings::from_reads(&[slow]);
        let link = |voter| around.slow_link_at(voter, &(20_000_000..70_000_000));
        assert_eq!((link(2), link(3), link(4)), (Some((1, 2)), Some((1, 3)), None));
    }
}
