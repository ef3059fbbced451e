//! When each store was seen to be up or down.

use std::collections::BTreeMap;

use raftlens_model::internal::view::store_facts::FactKind;
use raftlens_model::internal::view::{Key, SpanView};

use super::store::MIN_SLOW_NS;
use super::{MAX_ENTRIES, MAX_STORES, keep_latest};
use crate::attribution::raft::errors::{STORE_DOWN, ends_a_wait};
use crate::prepare::roles::Role;
use crate::stats::periods::{Period, hull, length};

/// A store has vanished if it is silent for this many nanoseconds, or until the input ends: more than the
/// interval of the empty stalls, which even an idle store records.
const VANISHED_NS: u64 = 12_000_000_000;
/// The last nanoseconds of an input, which show nothing: an RPC that was open then looks like a success.
const EDGE_NS: u64 = 1_000_000_000;

/// The sorted times of what one store did, in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct LivenessSigns {
    /// It did Raft work, or recorded a state.
    up_ns: Vec<u64>,
    /// A client found it down, or it was about to restart.
    down_ns: Vec<u64>,
    /// A Raft thread took a request or a message from its mailbox.
    dequeued_ns: Vec<u64>,
    /// It began any span, or a message from it was handled. These outlive its last export.
    heard_ns: Vec<u64>,
    /// The latest start of a span of its own.
    last_span_ns: u64,
    /// When it last responded to a request, with a result or a rejection.
    last_response_ns: u64,
    /// From the first request that went to it to the last.
    requests: Option<Period>,
}

impl LivenessSigns {
    fn add_request(&mut self, at_ns: u64) {
        self.requests = self.requests.take().into_iter().chain(Some(at_ns..at_ns)).reduce(hull);
    }
}

/// The signs of life of all stores.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Liveness(BTreeMap<i64, LivenessSigns>);

impl Liveness {
    fn entry(&mut self, store: i64) -> Option<&mut LivenessSigns> {
        let has_room = self.0.len() < MAX_STORES || self.0.contains_key(&store);
        has_room.then(|| self.0.entry(store).or_default())
    }

    /// Adds a span of a store. Of a request with a `retry`, only the first attempt was on that store.
    pub(super) fn add<'a, V: SpanView<'a>>(
        &mut self,
        span: V,
        retry: Option<V>,
        role: Role,
        store: i64,
    ) {
        // A store records its stop as it begins, so that is no sign of life.
        if role == Role::Fact && span.store_fact().is_some_and(|it| it.kind == FactKind::Stop) {
            return;
        }

        let Some(signs) = self.entry(store) else { return };
        let (start_ns, error) = (span.start_ns(), retry.unwrap_or(span).text(Key::ErrorType));
        let end_ns = retry.map_or(span.end_ns(), V::start_ns);
        if matches!(role, Role::Read | Role::Write) {
            signs.add_request(start_ns);
        }

        // The root span of a request is its client's, and says nothing of the store unless that responded.
        let is_request = matches!(role, Role::Read | Role::Write | Role::RetryAttempt);
        if is_request && error.is_some_and(|error| *error == *STORE_DOWN) {
            // One that had been waiting there ends when the store does.
            let has_waited = end_ns.saturating_sub(start_ns) >= MIN_SLOW_NS;
            signs.heard_ns.extend(has_waited.then(|| end_ns - 1));
            return signs.down_ns.push(end_ns);
        }
        if is_request && !span.has(Key::WaitsIn) && error.is_none_or(|error| !ends_a_wait(error)) {
            signs.last_response_ns = signs.last_response_ns.max(end_ns);
        }
        signs.heard_ns.push(start_ns);
        signs.last_span_ns = signs.last_span_ns.max(start_ns);

        match role {
            Role::Propose | Role::Step => {
                signs.dequeued_ns.push(start_ns);
                signs.up_ns.push(start_ns);
            }
            Role::Persist => signs.up_ns.push(start_ns),
            Role::Fact => signs.up_ns.extend([start_ns, span.end_ns()]),
            _ => {}
        }
    }

    /// Adds a message from a store. One that asks for a read index shows that it serves reads.
    pub(super) fn add_message(&mut self, store: i64, at_ns: u64, is_read_index: bool) {
        let Some(signs) = self.entry(store) else { return };
        signs.heard_ns.push(at_ns);
        if is_read_index {
            signs.add_request(at_ns);
        }
    }

    /// Notes that a store was down until it started at `at_ns`.
    pub(super) fn add_restart(&mut self, store: i64, at_ns: u64) {
        if let Some(signs) = self.entry(store) {
            signs.down_ns.push(at_ns.saturating_sub(1));
        }
    }

    /// Sorts the times, and forgets the oldest.
    pub(super) fn settle(&mut self) {
        let limit = MAX_ENTRIES / self.0.len().max(1);
        for LivenessSigns { up_ns, down_ns, dequeued_ns, heard_ns, .. } in self.0.values_mut() {
            for times_ns in [up_ns, down_ns, dequeued_ns] {
                keep_latest(times_ns, limit);
            }

            // The latest of each millisecond is exact enough for an outage.
            keep_latest(heard_ns, usize::MAX);
            heard_ns.dedup_by(|later, earlier| {
                let is_near = *later / 1_000_000 == *earlier / 1_000_000;
                *earlier = if is_near { *later } else { *earlier };
                is_near
            });
            keep_latest(heard_ns, limit);
        }
    }

    /// Whether a store was serving requests when a period began: it had got one, and had not stopped getting them.
    pub(crate) fn serves_requests(&self, store: i64, period: &Period) -> bool {
        let Some(requests) = self.0.get(&store).and_then(|signs| signs.requests.as_ref()) else {
            return false;
        };
        requests.start <= period.start
            && period.start <= requests.end.saturating_add(length(period))
    }

    /// Whether a store has a span that shows it to be up within a period.
    pub(crate) fn was_up(&self, store: i64, period: &Period) -> bool {
        let next_ns = self.0.get(&store).and_then(|seen| first_from(&seen.up_ns, period.start));
        next_ns.is_some_and(|at_ns| at_ns <= period.end)
    }

    /// Whether a store began any span within a period, or a message from it was handled.
    pub(crate) fn was_heard(&self, store: i64, period: &Period) -> bool {
        let next_ns = self.0.get(&store).and_then(|seen| first_from(&seen.heard_ns, period.start));
        next_ns.is_some_and(|at_ns| at_ns <= period.end)
    }

    /// Whether a store responded to any request after a time.
    pub(crate) fn has_responded(&self, store: i64, since_ns: u64) -> bool {
        self.0.get(&store).is_some_and(|signs| signs.last_response_ns > since_ns)
    }

    /// Whether a Raft thread of a store ran well within a period.
    pub(super) fn has_run(&self, store: i64, period: &Period) -> bool {
        let margin_ns = length(period) / 200;
        let signs = self.0.get(&store);
        let next_ns = signs.and_then(|it| first_from(&it.dequeued_ns, period.start + margin_ns));
        next_ns.is_some_and(|at_ns| at_ns < period.end - margin_ns)
    }

    /// Returns the last time at which any store was heard.
    pub(crate) fn last_heard_ns(&self) -> Option<u64> {
        self.0.values().filter_map(|signs| signs.heard_ns.last()).max().copied()
    }

    pub(super) fn next_down_ns(&self, store: i64, from_ns: u64) -> Option<u64> {
        first_from(&self.0.get(&store)?.down_ns, from_ns)
    }

    /// Returns the gap between a store's spans around `at_ns`, if a client found it down in that gap, or it
    /// restarted at the end. The store went down at some time in the gap.
    pub(crate) fn down_around(&self, store: i64, at_ns: u64) -> Option<Period> {
        let LivenessSigns { up_ns, down_ns, heard_ns, .. } = self.0.get(&store)?;
        let (before, after) = up_ns.split_at(up_ns.partition_point(|seen_ns| *seen_ns <= at_ns));
        let gap = before.last().copied().unwrap_or(0)..after.first().copied().unwrap_or(u64::MAX);
        let found_ns = first_from(down_ns, gap.start).filter(|ns| gap.contains(ns))?;

        // A killed process loses its last spans, but its responses and messages show that it still ran.
        let heard = &heard_ns[..heard_ns.partition_point(|ns| *ns < found_ns)];
        let start_ns = heard.last().map_or(gap.start, |ns| gap.start.max(*ns));
        (start_ns <= at_ns).then_some(start_ns..gap.end)
    }

    /// Whether the other stores go on after `from_ns` without a sign of life from `store`.
    pub(crate) fn has_vanished(&self, store: i64, from_ns: u64) -> bool {
        let last_ns = self.last_heard_ns();
        let silence = from_ns..from_ns.saturating_add(VANISHED_NS);
        let until_ns = silence.end.min(last_ns.map_or(0, |ns| ns.saturating_sub(EDGE_NS)));
        let Some(signs) = self.0.get(&store) else { return from_ns < until_ns };

        // Its own spans count up to the very end.
        from_ns < until_ns
            && !silence.contains(&signs.last_span_ns)
            && first_from(&signs.heard_ns, from_ns).is_none_or(|at_ns| at_ns >= until_ns)
    }
}

fn first_from(sorted_ns: &[u64], from_ns: u64) -> Option<u64> {
    sorted_ns.get(sorted_ns.partition_point(|at_ns| *at_ns < from_ns)).copied()
}
