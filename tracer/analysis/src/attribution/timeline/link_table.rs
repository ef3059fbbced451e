//! The table of directed links: for each direction, the periods in which it delayed or lost messages.
//!
//! A request shows that it waited for the network, but only on the link whose message happened to arrive
//! first. The places at fault are therefore read from this table, which has the messages of all requests and
//! the silences of all stores. A message that waited for a stalled store is not in it.
//!
//! A leader's silence only says that no round trip was completed. What the follower recorded meanwhile says
//! which half failed. A cut is called one-way only by contrast: its opposite direction must be seen to work.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::WaitState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::store_facts::FactKind;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::sketch::Sketch;

use super::links::Payload;
use super::states::{PeerRole, State};
use super::store::{LONG_NS, MIN_SLOW_NS};
use super::{MAX_ENTRIES, MAX_KEYS, Timelines, keep_latest};
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::route::LinkId;
use crate::attribution::raft::stages::sender;
use crate::prepare::roles::RoleMessageKind;
use crate::stats::periods::{Period, length, merge, overlap, touching, widened};

/// Maximum number of messages on one link that are compared with a wait.
const MAX_COMPARED: usize = 256;

/// The messages from one store to another, by the spans that handled them. Times are in nanoseconds since the
/// Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Steps {
    /// The shortest measured transit in nanoseconds, which is the distance and any clock offset.
    min_ns: Option<u64>,
    /// All measured transits.
    transits: Sketch,
    /// The arrival and the departure of each message that took [`LONG_NS`], or [`MIN_SLOW_NS`] more than that.
    long: Vec<(u64, u64)>,
    /// When messages were handled, to a millisecond.
    heard_ns: Vec<u64>,
    /// When a ReadIndex request was repeated and when it had first left, if only the repetition arrived.
    repeated: Vec<(u64, u64)>,
}

/// A message that its link delayed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LateMessage {
    pub(crate) transit: Period,
    /// The part of that after its normal time.
    pub(crate) overdue: Period,
}

/// What one direction of a link did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Direction {
    /// The messages that it delayed by [`LONG_NS`] or more, by their arrival.
    late: Vec<LateMessage>,
    /// The merged periods in which messages were overdue, by the binary logarithm of their delay in nanoseconds.
    delays: BTreeMap<u32, Vec<Period>>,
    /// The merged periods in which it lost messages, and the silences in which it still delivered some.
    lost: Vec<Period>,
    working: Vec<Period>,
}

/// All directed links.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LinkTable {
    steps: BTreeMap<LinkId, Steps>,
    directions: BTreeMap<LinkId, Direction>,
}

impl LinkTable {
    /// Adds a handled message, and its transit time if both of its ends were measured.
    pub(super) fn add_step<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        at: usize,
        link: LinkId,
    ) {
        let Some(step) = assembly.traces().view(at) else { return };
        if self.steps.len() >= MAX_KEYS && !self.steps.contains_key(&link) {
            return;
        }

        let steps = self.steps.entry(link).or_default();
        let arrived_ns =
            step.start_ns().saturating_sub(step.nanoseconds(Key::Mailbox).unwrap_or(0));
        if steps.heard_ns.last().is_none_or(|last_ns| last_ns.abs_diff(arrived_ns) >= MIN_SLOW_NS) {
            steps.heard_ns.push(arrived_ns);
        }

        let Some(transit) = transit(assembly, at) else { return };
        let min_ns = length(&transit).min(steps.min_ns.unwrap_or(u64::MAX));
        steps.min_ns = Some(min_ns);
        steps.transits.add(length(&transit));
        if length(&transit) >= LONG_NS.min(min_ns.saturating_add(MIN_SLOW_NS)) {
            steps.long.push((transit.end, transit.start));
        }
    }

    /// Adds the lost ReadIndex request of a follower read. No silence shows a loss in that direction while
    /// heartbeats are lost too.
    pub(super) fn add_request(&mut self, read: &Attribution) {
        let facts = &read.facts;
        let Some(link) = facts.store.zip(facts.leader) else { return };
        let Some(wait) = read.longest_interval(WaitState::NoAnswer) else { return };

        if facts.read_index_requests_ns.first().is_some_and(|first_ns| *first_ns >= wait.end)
            && let Some(steps) = self.steps.get_mut(&link)
        {
            steps.repeated.push((wait.end, wait.start));
        }
    }

    /// Sorts the messages, and forgets the oldest.
    pub(super) fn settle(&mut self) {
        let limit = MAX_ENTRIES / 4 / self.steps.len().max(1);
        for steps in self.steps.values_mut() {
            keep_latest(&mut steps.long, limit);
            keep_latest(&mut steps.heard_ns, limit);
            keep_latest(&mut steps.repeated, limit);
        }
    }

    /// Returns the late message on a link that overlaps most of a period, and least else.
    pub(crate) fn late_message(&self, link: LinkId, period: &Period) -> Option<&LateMessage> {
        let late = &self.directions.get(&link)?.late;
        let later = &late[late.partition_point(|it| it.transit.end < period.start)..];

        let during = later.iter().take(MAX_COMPARED).filter(|it| overlap(&it.transit, period) > 0);
        during
            .max_by_key(|it| (overlap(&it.transit, period), std::cmp::Reverse(length(&it.transit))))
    }

    /// Whether a link delayed any message around one `delay` on another, by about half as much or more.
    pub(crate) fn is_delayed(&self, link: LinkId, delay: &Period) -> bool {
        let Some(direction) = self.directions.get(&link) else { return false };
        let (around, least) = (widened(delay, length(delay)), magnitude(length(delay) / 2));

        direction.delays.range(least..).any(|(_, periods)| !touching(periods, &around).is_empty())
    }

    /// Whether a link was slow for nearly all of its messages, and no slower around one `delay` on any link.
    /// Requests that were fast met that too, so it does not explain the slow ones.
    pub(crate) fn is_steadily_slow(&self, link: LinkId, delay: &Period) -> bool {
        /// The quantile of its transits that stands for nearly all of them.
        const USUAL_QUANTILE: f64 = 0.05;

        let usual_ns = self.steps.get(&link).and_then(|it| it.transits.quantile_ns(USUAL_QUANTILE));
        let Some(usual_ns) = usual_ns.filter(|ns| *ns >= MIN_SLOW_NS) else { return false };

        // Half as long again is more than jitter.
        let message = self.late_message(link, delay);
        message.is_none_or(|it| length(&it.transit) < usual_ns.saturating_add(usual_ns / 2))
    }

    /// Whether the stores record when the messages of a link leave and arrive.
    pub(crate) fn is_timed(&self, link: LinkId) -> bool {
        self.steps.get(&link).is_some_and(|steps| steps.min_ns.is_some())
    }

    /// Iterates over the links from and to a store.
    pub(crate) fn links_of(&self, store: i64) -> impl Iterator<Item = LinkId> {
        self.directions.keys().copied().filter(move |(from, to)| *from == store || *to == store)
    }

    /// Returns the directions at fault between a store and the `others` that it lost during a period.
    pub(crate) fn cut(&self, store: i64, others: &[i64], period: &Period) -> BTreeSet<LinkId> {
        let both = others.iter().flat_map(|other| [(store, *other), (*other, store)]);
        let both = BTreeSet::from_iter(both);

        // An election ends the silences of one leader, and those of its successor show the same cut.
        let around = widened(period, length(period) / 2);
        let has = |link: LinkId, periods: fn(&Direction) -> &[Period]| {
            self.directions.get(&link).is_some_and(|it| !touching(periods(it), &around).is_empty())
        };
        let is_lost = |link: LinkId| has(link, |direction| &direction.lost);
        let works = |link: LinkId| !is_lost(link) && has(link, |direction| &direction.working);

        let is_mutual =
            both.iter().any(|(from, to)| is_lost((*from, *to)) && is_lost((*to, *from)));

        // A transport that resends delivers its messages late once a cut has healed, so this goes first.
        if is_mutual {
            return both;
        }

        // A link that becomes slow is silent until its first late message arrives.
        let delayed =
            BTreeSet::from_iter(both.iter().copied().filter(|link| self.is_delayed(*link, period)));
        if !delayed.is_empty() {
            return delayed;
        }

        if !both.iter().any(|link| works(*link)) {
            return both;
        }

        // A link of which nothing else is known keeps both of its directions.
        let is_at_fault = |&(from, to): &LinkId| {
            is_lost((from, to)) || !is_lost((to, from)) && (!works((from, to)) || works((to, from)))
        };
        both.into_iter().filter(is_at_fault).collect()
    }
}

impl Direction {
    fn add_delay(&mut self, overdue: Period) {
        self.delays.entry(magnitude(length(&overdue))).or_default().push(overdue);
    }
}

impl Timelines {
    /// Judges each late message and each silence, and replaces the directions of the table.
    pub(super) fn judge_links(&mut self) {
        let mut directions = BTreeMap::new();
        self.add_delays(&mut directions);
        for (link, steps) in self.link_table.steps.iter().filter(|(_, it)| !it.repeated.is_empty())
        {
            let waits = steps.repeated.iter().map(|(end_ns, start_ns)| *start_ns..*end_ns);
            directions.entry(*link).or_default().lost.extend(waits);
        }
        for silence in self.states.all(FactKind::Silence) {
            self.add_silence(silence, &mut directions);
        }

        for Direction { delays, lost, working, .. } in directions.values_mut() {
            delays.values_mut().chain([lost, working]).for_each(merge);
        }
        self.link_table.directions = directions;
    }

    fn add_delays(&self, directions: &mut BTreeMap<LinkId, Direction>) {
        for (link, steps) in &self.link_table.steps {
            for &(arrived_ns, sent_ns) in &steps.long {
                let transit = sent_ns..arrived_ns;
                let overdue = sent_ns.saturating_add(steps.min_ns.unwrap_or(0))..arrived_ns;

                // If no message was faster, it may be distance. But none is so long that a peer misses it.
                let is_missed = length(&transit) >= LONG_NS
                    && length(&overdue) < LONG_NS
                    && self.states.is_missed(*link, &transit);
                let overdue = if is_missed { transit.clone() } else { overdue };
                if length(&overdue) < MIN_SLOW_NS || self.was_stalled(link.1, &overdue) {
                    continue;
                }

                let direction = directions.entry(*link).or_default();
                direction.add_delay(overdue.clone());
                if length(&overdue) >= LONG_NS {
                    direction.late.push(LateMessage { transit, overdue });
                }
            }
        }

        // The waits of requests stand in for the messages that no step has timed.
        for (link, payload, overdue) in self.links.overdue_messages() {
            let is_timed = payload != Payload::ReadIndex && self.link_table.is_timed(link);
            if !is_timed
                && self.was_in_transit(link, &overdue)
                && !self.was_stalled(link.0, &overdue)
                && !self.was_stalled(link.1, &overdue)
            {
                directions.entry(link).or_default().add_delay(overdue);
            }
        }
    }

    /// Whether a store could not take or send a message for most of its delay.
    fn was_stalled(&self, store: i64, delay: &Period) -> bool {
        let pauses = self.states.on_store(FactKind::Pause, store, delay);
        let mut stalled_ns =
            pauses.map(|it| overlap(&it.period, delay)).fold(0, u64::saturating_add);

        // A store that accounts for its threads has taken their time out of the transit already.
        if let Some(timeline) = self.store(store).filter(|_| !self.is_self_accounting) {
            let parts = timeline.account(delay, None, &mut vec![delay.clone()]);
            let blocking = parts.iter().filter(|part| !timeline.is_parallel(&part.activity));
            stalled_ns = stalled_ns.max(blocking.map(|part| part.ns).sum());
        }
        stalled_ns > length(delay) / 2
    }

    /// Adds what a silence says of both directions between its two stores.
    fn add_silence(&self, silence: &State, directions: &mut BTreeMap<LinkId, Direction>) {
        let Some(silent) = silence.peer else { return };
        let (inbound, outbound) = ((silent, silence.store), (silence.store, silent));

        let lost = match silence.role {
            // A leader that has stepped down sends no more heartbeats.
            PeerRole::Follower if self.states.step_down_before(silence).is_some() => return,
            PeerRole::Follower => Some(inbound),
            PeerRole::Leader => match self.hears_leader(silence, silent) {
                Some(true) => Some(inbound),
                Some(false) => Some(outbound),
                None => None,
            },
            // A voter that has a leader ignores a candidate.
            PeerRole::Candidate => return,
        };
        if let Some(link) = lost {
            directions.entry(link).or_default().lost.push(silence.period.clone());
        }

        // A silence outlasts its cut until the next heartbeat, so only its first half shows what worked.
        let Period { start, end } = silence.period;
        let during = silence.noticed_ns..start.midpoint(end);

        for link in [inbound, outbound] {
            let is_heard = self.link_table.steps.get(&link).is_some_and(|steps| {
                let next = steps.heard_ns.partition_point(|at_ns| *at_ns < during.start);
                steps.heard_ns.get(next).is_some_and(|at_ns| during.contains(at_ns))
            });
            let has_heartbeats =
                silence.role == PeerRole::Leader && (link, lost) == (outbound, Some(inbound));
            if is_heard || has_heartbeats {
                directions.entry(link).or_default().working.push(silence.period.clone());
            }
        }
    }

    /// Returns whether a follower heard the leader that missed it; `None` if the input does not show that.
    fn hears_leader(&self, silence: &State, follower: i64) -> Option<bool> {
        let leader = silence.store;
        let others = self.states.in_group(FactKind::Silence, silence.region, &silence.overdue());
        let is_mutual = |it: &&State| {
            (it.store, it.peer, it.role) == (follower, Some(leader), PeerRole::Follower)
                && self.states.step_down_before(it).is_none()
        };
        if others.iter().any(is_mutual) {
            return Some(false);
        }

        // Any heartbeat would end the election of a peer, or the term of a deposed leader.
        let [last, next] =
            self.states.elections_around(follower, silence.region, silence.noticed_ns);
        let is_in_election = last.is_some_and(|it| it.period.end > silence.noticed_ns);
        let followed = last.map_or(next.and_then(|it| it.peer), |it| it.leader);
        if is_in_election || followed == Some(follower) {
            return Some(false);
        }

        // A follower notices a silence up to two ticks after its leader, which takes at least one. It records that
        // only while it runs.
        let onset_ns = silence.noticed_ns - silence.period.start;
        let would_notice = length(&silence.period) / 3 >= onset_ns
            && self.liveness.was_up(follower, &silence.period);
        would_notice.then_some(true)
    }
}

/// Returns the binary logarithm of a duration in nanoseconds.
fn magnitude(ns: u64) -> u32 {
    ns.max(1).ilog2()
}

/// Returns the time from the departure of a message to its arrival.
fn transit<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> Option<Period> {
    let step = assembly.traces().view(at)?;
    let (kept_ns, queued_ns) =
        (step.nanoseconds(Key::MessageKept)?, step.nanoseconds(Key::Mailbox)?);

    // A repeated ReadIndex request follows the span that sent the first one.
    if RoleMessageKind::from_span(step)? == RoleMessageKind::ReadIndex {
        return None;
    }
    let cause = assembly.traces().view(sender(assembly, at)?)?;
    Some(cause.start_ns().saturating_add(kept_ns)..step.start_ns().saturating_sub(queued_ns))
}
