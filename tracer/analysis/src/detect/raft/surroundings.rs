//! The context of a read, from the rest of its input: the leader of each region over time, slow
//! links, and node activity.
//!
//! A read that found no leader cannot show whether there was none, and a read with one late message
//! cannot show whether the whole link was slow. Concurrent reads can.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::{TraceId, WaitState};

use crate::attribution::raft::attribution::{Attribution, Share};
use crate::attribution::raft::sampling::SamplingSelection;
use crate::attribution::timeline::Timelines;
use crate::attribution::timeline::history::History;
use crate::attribution::timeline::write::{reassign, split_write};
use crate::detect::extensions::LogState;
use crate::prepare::roles::Role;
use crate::requests::request::Leaders;
use crate::stats::periods::length;

/// Maximum number of selections retained: more than the requests of one window.
const MAX_SELECTIONS: usize = 1 << 18;

/// The context from the other reads and spans of an input.
#[derive(Debug, Default)]
pub struct Surroundings {
    /// By region: the longest wait of a read until its leader stepped down, in nanoseconds.
    stepped_down: BTreeMap<i64, u64>,
    pub(crate) spans: SpanContext,
    /// The events in the nodes' logs.
    pub(crate) logs: LogState,
}

/// The context from spans outside the reads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpanContext {
    pub(crate) timelines: Timelines,
    /// Only if the input may be drawn.
    pub history: Option<History>,
    /// The selection of each tail-sampled read and write, by end time and trace.
    selections: BTreeMap<(u64, TraceId), SamplingSelection>,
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
                    let selection = SamplingSelection::new(assembly, at);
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

    /// Adds what the spans of its store say about a traced request: which store that is, the fsyncs and
    /// applies of a write (see `write.rs`), and how long a blocked Raft thread left it in the mailbox.
    pub(crate) fn complete(&self, mut request: Attribution) -> Attribution {
        if request.facts.logged.is_some() {
            return request;
        }
        if !request.retried.is_empty() {
            let attempts = std::mem::take(&mut request.retried).into_iter();
            request.retried = attempts.map(|attempt| self.complete(attempt)).collect();
            request.join_attempts();
            return request;
        }
        request.facts.store = request.facts.store.or_else(|| self.timelines.store_of(&request));

        // An attempt gets its role and its mailbox wait when the Raft thread takes it.
        let facts = &request.facts;
        let timeline = facts.store.and_then(|store| self.timelines.store(store));
        if facts.role.is_none()
            && facts.stay.is_none()
            && let Some(wait) = request.longest_interval(WaitState::Quorum)
            && let Some(timeline) = timeline.filter(|timeline| timeline.times_requests())
            && let Some((blocker, _)) = timeline.blocker(&wait, |it| timeline.is_parallel(it))
            && blocker.period().contains(&wait.start)
        {
            reassign(
                &mut request.shares,
                &blocker.period(),
                &[WaitState::Quorum],
                WaitState::Mailbox,
            );
        }

        if request.facts.is_traced_write() {
            split_write(&mut request, &self.timelines);
        }
        request
    }

    /// Returns how a read was selected, if the input is tail-sampled.
    pub(crate) fn selection(&self, read: &Attribution) -> Option<SamplingSelection> {
        self.selections.get(&(read.end_ns(), read.trace_id)).copied()
    }

    /// Forgets the selection of a read that has been judged.
    pub(crate) fn forget(&mut self, read: &Attribution) {
        self.selections.remove(&(read.end_ns(), read.trace_id));
    }

    /// Extends a read back to the client's call, if its request waited in the socket of a blocked
    /// node. The node's own spans start only after that wait.
    pub(crate) fn with_socket_wait(&self, read: &Attribution) -> Option<Attribution> {
        let sent_ns = self.timelines.sent_ns(read).filter(|_| read.retried.is_empty())?;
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
        found
    }

    /// Takes the events of the nodes' logs.
    pub(crate) fn take_logs(&mut self, logs: LogState) {
        self.logs = logs;
    }

    pub(crate) fn add(&mut self, read: &Attribution) {
        for attempt in read.attempts() {
            if let Some(region) = attempt.facts.region
                && attempt.facts.error_type.as_deref() == Some("leader_changed")
            {
                let longest = self.stepped_down.entry(region).or_default();
                *longest = (*longest).max(attempt.duration_ns);
            }
        }
    }

    /// Returns the leaders of `region` around `at_ns`.
    pub fn leaders(&self, region: i64, at_ns: u64) -> Leaders {
        let [before, after] = self.spans.timelines.sightings_around(Some(region), at_ns);
        let after = before.filter(|seen| seen.at_ns == at_ns).or(after);
        let from_ns = before.map_or(0, |seen| seen.at_ns);
        let gap_ns = after.map_or(u64::MAX, |seen| seen.at_ns.saturating_sub(from_ns));

        // An isolated leader steps down after one election timeout, and electing the next takes up
        // to two.
        let election_ns =
            self.stepped_down.get(&region).map_or(u64::MAX, |ns| ns.saturating_mul(2));
        Leaders {
            before: before.map(|seen| seen.store),
            after: after.map(|seen| seen.store),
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
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attribution::raft::attribution::Share;
    use crate::attribution::raft::facts::Ack;
    use crate::attribution::raft::facts::Facts;
    use crate::attribution::raft::facts::ReadKind;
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
        Attribution {
            root,
            trace_id,
            start_ns,
            duration_ns,
            shares: vec![share],
            facts,
            retried: Vec::new(),
        }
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
        late.facts.error = Some("the leader changed".into());
        late.facts.error_type = Some("leader_changed".into());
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
