//! The timeline of each link between two stores: its messages, and their normal transit time.
//!
//! Queueing only ever adds to a transit time, so the fastest messages show the distance, as the
//! minimum RTT does in BBR (Cardwell et al., 2016). The median would not do: a lasting fault, or a
//! recorder that keeps slow requests, makes most messages slow. Each direction has its own normal
//! time, which thereby absorbs what is left of the clock offset.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::sketch::Sketch;

use super::holdups::{self, Mechanism};
use super::store::{MIN_SLOW_NS, Timeline};
use super::{MAX_ENTRIES, keep_latest};
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::route::{LinkId, Transit};
use crate::stats::periods::{Period, length, overlap};

/// The quantile that is taken as normal: the minimum, but for a few mismatched spans.
const NORMAL_QUANTILE: f64 = 0.01;
/// Minimum number of times that have a normal value.
const MIN_SAMPLES: u64 = 4;
/// A message of this size takes 2 ms at 1 Gbit/s, in bytes.
const LARGE_BYTES: u32 = 256 << 10;
/// Maximum number of links, and of Raft groups whose members are known.
const MAX_LINKS: usize = 4_096;
/// Maximum number of followers per Raft group.
pub(crate) const MAX_FOLLOWERS: usize = 16;
/// Maximum number of messages that are compared with one wait.
const MAX_COMPARED: usize = 1_000;

/// What a message carried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Payload {
    Entries,
    /// A follower's ReadIndex request, or its response.
    ReadIndex,
    Other,
}

/// One message. Sorts by arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LinkMessage {
    pub(super) arrived_ns: u64,
    pub(super) sent_ns: u64,
    pub(super) payload: Payload,
}

/// The messages from one store to another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Link {
    pub(super) messages: Vec<LinkMessage>,
    transits: Sketch,
    /// The times from a leader's heartbeat or append to the ack, on the leader's clock.
    round_trips: Sketch,
    /// The end and the start of slow heartbeat RPCs.
    rpcs: Vec<(u64, u64)>,
    /// The arrival and the size in bytes of large messages.
    large: Vec<(u64, u32)>,
    /// The normal transit time in nanoseconds; zero if there are too few messages.
    pub(crate) normal_ns: u64,
    normal_rtt_ns: Option<u64>,
    pub(crate) mechanism: Option<Mechanism>,
}

/// All links.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Links {
    links: BTreeMap<LinkId, Link>,
    /// The stores that have acked, by leader and region.
    followers: BTreeMap<(i64, Option<i64>), BTreeSet<i64>>,
    /// The number of entries since the last eviction.
    added: usize,
}

impl Links {
    /// Adds the messages of a request. The fast ones show that their receiver was idle, which a
    /// store that `is_self_accounting` records anyway.
    pub(super) fn add_request(&mut self, request: &Attribution, is_self_accounting: bool) {
        let facts = &request.facts;
        let min_ns = if is_self_accounting { MIN_SLOW_NS } else { 0 };

        // A wait that lasts to the end of a request is that for a message which did not arrive.
        let has_response = facts.error.is_none() && facts.waits_in.is_none();
        for share in request.shares.iter().filter(|it| has_response || it.to_ns < request.end_ns())
        {
            if let Some(transit) = request.hop(share.state, share.from_ns..share.to_ns) {
                self.add(&transit, Payload::ReadIndex, min_ns);
            }
        }

        let Some((leader, start_ns)) = request.own_round() else { return };
        for ack in request.first_acks(start_ns) {
            self.add_follower((leader, facts.region), ack.store);
            if let Some(link) = self.entry((leader, ack.store)) {
                link.round_trips.add(ack.at_ns - start_ns);
            }
            if let Some([outbound, inbound]) = ack.legs(leader, start_ns) {
                let payload = if facts.is_write() { Payload::Entries } else { Payload::Other };
                self.add(&outbound.transit, payload, min_ns);
                self.add(&inbound.transit, Payload::Other, min_ns);
            }
        }
    }

    fn add_follower(&mut self, group: (i64, Option<i64>), follower: i64) {
        if self.followers.len() < MAX_LINKS || self.followers.contains_key(&group) {
            let followers = self.followers.entry(group).or_default();
            if followers.len() < MAX_FOLLOWERS {
                followers.insert(follower);
            }
        }
    }

    fn add(&mut self, transit: &Transit, payload: Payload, min_ns: u64) {
        let Period { start: sent_ns, end: arrived_ns } = transit.period;
        let Some(link) = self.entry(transit.link).filter(|_| sent_ns <= arrived_ns) else { return };

        link.transits.add(arrived_ns - sent_ns);
        if arrived_ns - sent_ns >= min_ns {
            link.messages.push(LinkMessage { arrived_ns, sent_ns, payload });
        }
    }

    pub(super) fn add_rpc_message(&mut self, link: LinkId, period: Period) {
        self.add(
            &Transit { link, period, has_send_time: true, has_arrival_time: true },
            Payload::Other,
            MIN_SLOW_NS,
        );
    }

    pub(super) fn add_rpc(&mut self, link: LinkId, period: Period) {
        let Some(link) = self.entry(link) else { return };

        link.round_trips.add(length(&period));
        if length(&period) >= MIN_SLOW_NS {
            link.rpcs.push((period.end, period.start));
        }
    }

    pub(super) fn add_size(&mut self, link: LinkId, arrived_ns: u64, bytes: u32) {
        if bytes >= LARGE_BYTES
            && let Some(link) = self.entry(link)
        {
            link.large.push((arrived_ns, bytes));
        }
    }

    fn entry(&mut self, link: LinkId) -> Option<&mut Link> {
        self.added += 1;
        if self.added > MAX_ENTRIES {
            self.evict();
        }

        let has_room = self.links.len() < MAX_LINKS || self.links.contains_key(&link);
        (has_room && link.0 != link.1).then(|| self.links.entry(link).or_default())
    }

    fn evict(&mut self) {
        self.added = 0;
        let limit = MAX_ENTRIES / self.links.len().max(1);
        for link in self.links.values_mut() {
            keep_latest(&mut link.messages, limit);
            keep_latest(&mut link.rpcs, limit);
            keep_latest(&mut link.large, limit);
        }
    }

    /// Sorts the messages, and derives what is normal.
    pub(super) fn settle(&mut self, stores: &BTreeMap<i64, Timeline>) {
        self.evict();
        for ((_, receiver), link) in &mut self.links {
            link.normal_ns = normal_ns(&link.transits).unwrap_or(0);
            link.normal_rtt_ns = normal_ns(&link.round_trips);
            link.mechanism = holdups::mechanism(link, stores.get(receiver));
        }
    }

    pub(crate) fn get(&self, link: LinkId) -> Option<&Link> {
        self.links.get(&link)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = LinkId> {
        self.links.keys().copied()
    }

    /// Iterates over the periods in which any message was overdue, from [`MIN_SLOW_NS`] on.
    pub(super) fn overdue_messages(&self) -> impl Iterator<Item = (LinkId, Payload, Period)> {
        let delays = self.links.iter().flat_map(|(id, link)| {
            link.messages.iter().map(|it| (*id, it.payload, link.delay(it)))
        });
        delays.filter(|(.., delay)| length(delay) >= MIN_SLOW_NS)
    }

    /// Returns the normal round-trip time between a leader and a follower, in nanoseconds.
    pub(crate) fn normal_rtt_ns(&self, leader: i64, follower: i64) -> Option<u64> {
        let outbound = self.get((leader, follower))?;

        // A store that is always blocked delays every round trip, but not every message.
        let inbound_ns = self.get((follower, leader)).map_or(0, |link| link.normal_ns);
        let has_both = outbound.normal_ns > 0 && inbound_ns > 0;
        let by_messages = has_both.then(|| outbound.normal_ns.saturating_add(inbound_ns));
        outbound.normal_rtt_ns.into_iter().chain(by_messages).min()
    }

    /// Iterates over the stores that have acked to the leader of a region.
    pub(crate) fn followers(&self, leader: i64, region: Option<i64>) -> impl Iterator<Item = i64> {
        self.followers.get(&(leader, region)).into_iter().flatten().copied()
    }

    /// Returns the normal time in which a leader hears from a majority, in nanoseconds.
    pub(crate) fn normal_quorum_ns(&self, leader: i64, region: Option<i64>) -> Option<u64> {
        let followers = self.followers(leader, region);
        let mut times_ns: Vec<u64> =
            followers.filter_map(|follower| self.normal_rtt_ns(leader, follower)).collect();

        times_ns.sort_unstable();
        times_ns.get(times_ns.len().saturating_sub(1) / 2).copied()
    }

    /// Returns the voter whose heartbeat RPC ended a quorum `wait` on `leader`.
    pub(crate) fn voter_by_rpc(&self, leader: i64, wait: &Period) -> Option<i64> {
        let outbound = self.links.range((leader, i64::MIN)..=(leader, i64::MAX));
        let ends = outbound
            .filter_map(|((_, voter), link)| Some((link.rpc_that_ended(wait)?.end, *voter)));
        ends.max().map(|(_, voter)| voter)
    }

    /// Whether `store` handled a message in its normal time during `period`.
    pub(super) fn has_prompt_message(&self, store: i64, period: &Period) -> bool {
        let mut inbound = self.links.iter().filter(|((_, receiver), _)| *receiver == store);
        inbound.any(|(_, link)| {
            let limit_ns = MIN_SLOW_NS.max(link.normal_ns / 20);
            let mut messages = link
                .arriving_from(period.start)
                .take_while(|message| message.arrived_ns < period.end);
            messages.any(|message| length(&link.delay(message)) < limit_ns)
        })
    }
}

fn normal_ns(times: &Sketch) -> Option<u64> {
    times.quantile_ns(NORMAL_QUANTILE).filter(|_| times.count() >= MIN_SAMPLES)
}

impl Link {
    fn arriving_from(&self, at_ns: u64) -> impl Iterator<Item = &LinkMessage> {
        self.messages[self.messages.partition_point(|message| message.arrived_ns < at_ns)..]
            .iter()
            .take(MAX_COMPARED)
    }

    /// Returns the period in which a message was overdue, on the receiver's clock.
    pub(super) fn delay(&self, message: &LinkMessage) -> Period {
        message.sent_ns.saturating_add(self.normal_ns)..message.arrived_ns
    }

    /// Iterates over the periods of at least `min_ns` in which a heartbeat, an append or an ack was
    /// overdue during `within`.
    pub(crate) fn delays(&self, within: &Period, min_ns: u64) -> impl Iterator<Item = Period> {
        let messages = self
            .arriving_from(within.start)
            .filter(|message| message.payload != Payload::ReadIndex);
        let delays = messages.map(|message| self.delay(message));
        delays.filter(move |delay| {
            length(delay) >= min_ns.max(MIN_SLOW_NS) && overlap(delay, within) > 0
        })
    }

    /// Iterates over the delays of the messages that arrived around `at_ns`, up to the first in each direction
    /// that was overdue for less than `min_ns`.
    pub(super) fn run_of_delays(&self, at_ns: u64, min_ns: u64) -> impl Iterator<Item = Period> {
        /// Maximum number of messages in each direction. Few in a row are all taken after a long gap.
        const MAX_RUN: usize = 32;

        let (earlier, later) = self
            .messages
            .split_at(self.messages.partition_point(|message| message.arrived_ns < at_ns));
        let is_late = move |delay: &Period| length(delay) >= min_ns;
        let earlier = earlier
            .iter()
            .rev()
            .take(MAX_RUN)
            .map(|message| self.delay(message))
            .take_while(is_late);
        let later =
            later.iter().take(MAX_RUN).map(|message| self.delay(message)).take_while(is_late);
        earlier.chain(later)
    }

    /// Whether such a message was in transit for at least `min_ns` during `within`, normally or not.
    pub(crate) fn has_transit(&self, within: &Period, min_ns: u64) -> bool {
        let messages = self
            .arriving_from(within.start)
            .filter(|message| message.payload != Payload::ReadIndex);
        let mut transits = messages.map(|message| message.sent_ns..message.arrived_ns);
        transits.any(|transit| {
            transit.start < within.end && length(&transit) >= min_ns.max(MIN_SLOW_NS)
        })
    }

    /// Returns the heartbeat RPC that covers most of `wait` and ended closest to its end, within 20%.
    /// It may predate the request: a leader sends the next heartbeat only after it.
    pub(crate) fn rpc_that_ended(&self, wait: &Period) -> Option<Period> {
        let earlier = &self.rpcs[..self.rpcs.partition_point(|(end_ns, _)| *end_ns <= wait.end)];
        let rpcs =
            earlier.iter().rev().take(MAX_COMPARED).map(|(end_ns, start_ns)| *start_ns..*end_ns);

        rpcs.take_while(|rpc| rpc.end >= wait.end - length(wait) / 5)
            .find(|rpc| overlap(rpc, wait) > length(wait) / 2)
    }

    /// Returns the total size in bytes of the large messages that arrived during a `delay`.
    pub(crate) fn large_bytes(&self, delay: &Period) -> u64 {
        let later = &self.large[self.large.partition_point(|(at_ns, _)| *at_ns < delay.start)..];
        let ahead = later.iter().take(MAX_COMPARED).take_while(|(at_ns, _)| *at_ns <= delay.end);
        ahead.map(|(_, bytes)| u64::from(*bytes)).sum()
    }
}
