//! Puts a logged event through the four tests of a cause of one request.
//!
//! | test | an event passes if |
//! |---|---|
//! | order | it began before most of the request's wait |
//! | size | its kind covers a third of the request |
//! | place | its node served the request or was the leader; or no quorum was without a slow fsync |
//! | contrast | events of its kind and length mostly come with slow requests |
//!
//! Lines without a duration are tested as the state that they begin or end, or else by their order alone.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::attribution::Logged;
use raftlens_analysis::internal::results::{Outcome, Outcomes, Rejected};
use raftlens_analysis::internal::stats::periods::{self, Period, touching, widened};
use raftlens_metrics::rules::causality;
use raftlens_metrics::rules::causality::Roles;
use raftlens_model::{ArcStr, NodeEvent};

use super::cluster::Logs;
use super::events::{Event, Window};
use super::evidence_kind::EvidenceKind;
use super::node_log::NodeLog;
use super::tables;
use crate::readers::EventKind;

/// etcd logs no fsync below this many nanoseconds, so the one that a request met first may be missing.
const RESOLUTION_NS: u64 = 1_000_000_000;
/// A lost connection is noticed up to this many nanoseconds from the requests that it delays.
const DETECTION_DELAY_NS: u64 = 10_000_000_000;

/// A line may be written this many nanoseconds after the request that it is about has ended.
pub(super) const LOG_DELAY_NS: u64 = 100_000_000;
/// The most that a key and a byte of a response explain, in nanoseconds: a read from an SSD, and 10 MB/s.
const KEY_NS: f64 = 100_000.0;
const BYTE_NS: f64 = 100.0;
/// The tests of something that is about the request itself, before its order and size are known. It is
/// only looked for in slow requests, so its harmless occurrences are unknown.
const OF_REQUEST: Outcomes = Outcomes {
    order: Outcome::NotNeeded,
    size: Outcome::NotNeeded,
    place: Outcome::Passed,
    contrast: Outcome::Unchecked,
};

/// Tests that a line which names the request's own region or store precedes its end. Times are in nanoseconds.
pub(super) fn test_line(logged_ns: u64, end_ns: u64) -> Option<EvidenceKind> {
    let order = causality::order(logged_ns, end_ns, LOG_DELAY_NS);
    let (size, contrast) = (Outcome::Unchecked, Outcome::NotNeeded);
    EvidenceKind::tested(Outcomes { order, size, contrast, ..OF_REQUEST })
}

/// Tests that the size of a response can account for a duration in nanoseconds.
pub(super) fn test_response(logged: &Logged, duration_ns: u64) -> Option<EvidenceKind> {
    let reach_ns =
        logged.keys.unwrap_or(0) as f64 * KEY_NS + logged.bytes.unwrap_or(0) as f64 * BYTE_NS;
    let size = causality::size_by_time(reach_ns / duration_ns.max(1) as f64);
    EvidenceKind::tested(Outcomes { size, ..OF_REQUEST })
}

/// The times at which any request was slow.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SlowTimes {
    /// By node, on its own clock.
    of_nodes: BTreeMap<ArcStr, Vec<Period>>,
    /// All of them on the clock of the first node, merged.
    all_ns: Vec<Period>,
}

impl SlowTimes {
    pub(super) fn add(&mut self, node: &ArcStr, request_ns: Period) {
        let periods_ns = self.of_nodes.entry(node.clone()).or_default();
        match periods_ns.last_mut() {
            Some(last) if last.start <= request_ns.end && request_ns.start <= last.end => {
                *last = periods::hull(last.clone(), request_ns);
            }
            _ => periods_ns.push(request_ns),
        }
    }

    /// Merges the times of all nodes. `ahead_ns` returns the offset of a node's clock.
    pub(super) fn settle(&mut self, ahead_ns: impl Fn(&ArcStr) -> i64) {
        self.all_ns.clear();
        for (node, periods_ns) in &mut self.of_nodes {
            periods::merge(periods_ns);
            let back_ns = -ahead_ns(node);
            let moved = |ns: u64| ns.saturating_add_signed(back_ns);
            self.all_ns
                .extend(periods_ns.iter().map(|own_ns| moved(own_ns.start)..moved(own_ns.end)));
        }
        periods::merge(&mut self.all_ns);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all_ns.is_empty()
    }

    /// Returns how many of an event's lines came with a slow request.
    pub(super) fn harmful_lines(&self, node: &NodeLog, event: &Event) -> u64 {
        let Window { from_ns, to_ns } = event.window().moved(-node.ahead_ns);
        let margin_ns = if event.took_ns.is_some() { 0 } else { DETECTION_DELAY_NS };
        let slow_ns = touching(&self.all_ns, &widened(&(from_ns..to_ns), margin_ns));
        if slow_ns.is_empty() {
            return 0;
        }
        if event.count == 1 || from_ns == to_ns {
            return event.count;
        }

        // The repetitions of a line may have gone on for hours.
        let mut near_ns: Vec<Period> =
            slow_ns.iter().map(|own_ns| widened(own_ns, DETECTION_DELAY_NS)).collect();
        periods::merge(&mut near_ns);
        let event =
            Event { start_ns: from_ns, end_ns: to_ns, count: event.count, ..Event::default() };
        near_ns.iter().map(|own_ns| event.count_in(own_ns)).sum::<u64>().min(event.count)
    }
}

/// The events of one kind on one node, longest first, with the totals of the lines up to each.
#[derive(Clone, Debug, Default)]
pub(super) struct Harm(Vec<AtLeast>);

/// The lines of the events that took at least some time.
#[derive(Clone, Copy, Debug, Default)]
struct AtLeast {
    took_ns: Option<u64>,
    harmful: u64,
    harmless: u64,
}

impl Harm {
    fn new(logs: &Logs, node: &NodeLog, kind: EventKind) -> Harm {
        // Requests outside of the selected period were not read, so an event there only seems harmless.
        let selected = node.all(kind).iter().filter(|event| logs.is_selected(event.window(), None));
        let mut events: Vec<&Event> = selected.collect();
        events.sort_by_key(|event| Reverse(event.took_ns));

        let add = |total: &mut AtLeast, event: &Event| {
            let harmful = logs.slow_times.harmful_lines(node, event);
            total.took_ns = event.took_ns;
            total.harmful = total.harmful.saturating_add(harmful);
            total.harmless = total.harmless.saturating_add(event.count - harmful);
            Some(*total)
        };
        Harm(events.into_iter().scan(AtLeast::default(), add).collect())
    }

    /// Tests the events that are about as long as this one, or longer.
    fn contrast(&self, event: &Event) -> Outcome {
        let least_ns = event.took_ns.map(|ns| ns - ns / 4);
        let longer = &self.0[..self.0.partition_point(|total| total.took_ns >= least_ns)];
        let AtLeast { harmful, harmless, .. } = longer.last().copied().unwrap_or_default();
        causality::contrast_by_share(harmless, harmful)
    }
}

/// A slow request, and the nodes that it depends on.
#[derive(Clone, Copy)]
pub(super) struct Trial<'a> {
    pub(super) logs: &'a Logs,
    /// The node that served it, on whose clock `window` is.
    pub(super) node: &'a NodeLog,
    pub(super) window: Window,
    /// The name of the leader, or its member ID if its log is missing; `None` if it is unknown.
    pub(super) leader: Option<&'a str>,
}

/// An event that failed no test.
pub(super) struct Claim<'a> {
    pub(super) event: &'a Event,
    pub(super) outcomes: Outcomes,
}

impl<'a> Trial<'a> {
    /// Tests the events of one kind on `node` during the request; `None` if it has none.
    pub(super) fn test<'b>(
        &self,
        node: &'b NodeLog,
        kind: EventKind,
    ) -> Option<Result<Claim<'b>, Rejected>> {
        let (event, total_ns) = node.longest(kind, self.node, self.window)?;
        let first_ns =
            node.during(kind, self.node, self.window).map(|event| event.start_ns).min()?;

        // A line without a duration is written when the fault is noticed, which may be at its end.
        let (order, size) = match event.took_ns {
            Some(_) => self.order_and_size(node.on_clock_of(first_ns, self.node), total_ns),
            None => (Outcome::Unchecked, Outcome::Unchecked),
        };
        let outcomes = Outcomes {
            order,
            size,
            place: self.place(node, kind == EventKind::Standard(NodeEvent::SlowSync)),
            contrast: self.logs.contrast(node, kind, event),
        };

        Some(match outcomes.failure() {
            None => Ok(Claim { event, outcomes }),
            Some((test, reason)) => {
                let label = tables::meaning(kind).map_or(kind.as_str(), |meaning| meaning.label());
                Err(Rejected { label, test, reason: reason.to_owned() })
            }
        })
    }

    /// Tests a state of `node` that two lines delimit, such as a stall. `period` is on its clock.
    pub(super) fn test_period(&self, node: &NodeLog, period: Window) -> Option<EvidenceKind> {
        let period = period.moved(self.node.ahead_ns - node.ahead_ns);
        self.test_state(period).filter(|_| self.place(node, false) == Outcome::Passed)
    }

    /// Tests a state of the whole Raft group, such as having no leader. `period` is on the request's clock.
    pub(super) fn test_state(&self, period: Window) -> Option<EvidenceKind> {
        // An event that stands in for a request may have no duration.
        let request = self.window.wider(0, u64::from(self.window.from_ns == self.window.to_ns));
        let covered_ns =
            periods::overlap(&(period.from_ns..period.to_ns), &(request.from_ns..request.to_ns));

        let (order, size) = self.order_and_size(period.from_ns, covered_ns);
        EvidenceKind::tested(Outcomes { order, size, ..OF_REQUEST })
    }

    /// Tests events that begin at `first_ns`, and cover `covered_ns` of the request.
    fn order_and_size(&self, first_ns: u64, covered_ns: u64) -> (Outcome, Outcome) {
        let duration_ns = self.window.to_ns.saturating_sub(self.window.from_ns);
        let resolution_ns = RESOLUTION_NS.max(duration_ns / 2);
        (
            causality::order(first_ns, self.window.from_ns, resolution_ns),
            causality::size_by_time(covered_ns as f64 / duration_ns.max(1) as f64),
        )
    }

    /// Returns the members whose slow fsyncs cover enough of the request to be its cause.
    pub(super) fn with_slow_fsyncs(&self) -> impl Iterator<Item = &'a NodeLog> + use<'a> {
        let Trial { logs, node: clock, window, .. } = *self;
        let duration_ns = window.to_ns.saturating_sub(window.from_ns).max(1);

        logs.with(NodeEvent::SlowSync).filter(move |node| {
            let total_ns = node.longest(NodeEvent::SlowSync, clock, window).map_or(0, |(_, ns)| ns);
            causality::size_by_time(total_ns as f64 / duration_ns as f64) == Outcome::Passed
        })
    }

    /// A follower sends no ack during an fsync, so those of several followers can block every quorum.
    fn place(&self, node: &NodeLog, is_fsync: bool) -> Outcome {
        /// Logs do not say how large their cluster is. This is the smallest usual one.
        const MIN_MEMBERS: usize = 3;

        let mut claimed = BTreeSet::from([&*node.name.name]);
        let mut members = MIN_MEMBERS;
        if is_fsync && self.with_slow_fsyncs().any(|slow| slow.name == node.name) {
            claimed.extend(self.with_slow_fsyncs().map(|slow| &*slow.name.name));

            // An event of one node does not inherit the role of another.
            claimed.retain(|name| {
                *name == &*node.name.name
                    || *name != &*self.node.name.name && Some(*name) != self.leader
            });
        }
        if claimed.len() > 1 {
            members = members.max(self.logs.etcd_members);
        }

        let serving = Some(&*self.node.name.name).filter(|name| !name.is_empty());
        let roles = Roles {
            members,
            affected: serving.into_iter().collect(),
            leaders: self.leader.map(|leader| [leader].into()),
        };
        causality::place(&claimed, &roles)
    }
}

impl Logs {
    /// Tests whether an event, or one like it, is as common without slow requests.
    pub(super) fn contrast(&self, node: &NodeLog, kind: EventKind, event: &Event) -> Outcome {
        // A blocked node may only have been idle.
        if tables::meaning(kind).is_some_and(|meaning| meaning.blocks) {
            return Outcome::NotNeeded;
        }
        if self.slow_times.is_empty() {
            return Outcome::Unchecked;
        }
        node.events(kind).harm.get(|| Harm::new(self, node, kind)).contrast(event)
    }
}
