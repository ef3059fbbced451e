//! What the input could have shown of each store.
//!
//! A sampled-out fsync and a fast fsync look the same, so the absence of a span is evidence only
//! where spans of its kind are complete. Two things must be in a complete input, and measure that:
//! an fsync during every committed write, and an empty `raft.stall` every ten seconds.

use std::collections::BTreeMap;

use raftlens_model::internal::view::{Key, SpanView};

use super::Timelines;
use super::store::{LONG_NS, Timeline};
use crate::attribution::raft::route::LinkId;
use crate::prepare::roles::Role;
use crate::results::gap::{Gap, GapKind};
use crate::stats::periods::{self, Period, length, overlap, widened};

/// The interval of the empty stalls in the span convention, in nanoseconds.
const MARKER_INTERVAL_NS: u64 = 10_000_000_000;
/// A store without a span for this long may be outside its recording, in nanoseconds: ten of the
/// usual heartbeat intervals.
const SILENCE_NS: u64 = 1_000_000_000;
/// A disk takes at least this long for one flush in ten, in nanoseconds: an NVMe drive with a protected
/// cache needs about half of it for its fastest.
const MIN_FLUSH_NS: u64 = 50_000;
/// Minimum number of `raft.persist` spans that have such a tenth.
const MIN_FLUSHES: u64 = 10;
/// A request that ends sooner after it began to wait has not timed out, in nanoseconds: the resolution
/// of Tokio's timer.
const MIN_TIMEOUT_NS: u64 = 1_000_000;
/// Clients cancel a request now and then. From one in this many, it is the instrumentation.
const DETACHED_DIVISOR: u64 = 10;
/// This many writes without an fsync can lie at the edges of a file or a window.
const EDGE_WRITES: u64 = 2;

/// How much of one kind of activity the input has for a store and a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Observed {
    /// All of it, or all that is long enough to matter.
    Complete,
    /// A part, regardless of its length.
    Sampled,
    /// None, although the store did such work.
    Missing,
    /// None, and nothing shows whether there was any.
    Unknown,
    /// The input has no span of the store at that time.
    NoSpans,
}

/// The counts behind the coverage of one store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Seen {
    /// From its first span to its last.
    period: Option<Period>,
    /// The periods near any of its spans. The holes are lost exports, or downtime.
    recorded: Vec<Period>,
    /// Whether a flight recorder selected its spans.
    is_dump: bool,
    /// The shortest span that the recorder kept as slow, in nanoseconds.
    min_kept_slow_ns: Option<u64>,
    shortest_stall_ns: Option<u64>,
    /// Whether a request does not say when the Raft thread took it, and whether one does.
    has_untimed_request: bool,
    pub(super) has_timed_request: bool,
    /// The quorum waits within a request, and those of them for which it did not wait.
    attempts: u64,
    detached_attempts: u64,
    markers: u64,
    writes: u64,
    writes_with_fsync: u64,
    /// The committed writes and the fsyncs of the current round.
    new_writes: Vec<Period>,
    new_fsyncs: Vec<Period>,
}

impl Seen {
    /// Whether the store is known to record every long stall.
    pub(super) fn has_stalls(&self) -> bool {
        self.shortest_stall_ns.is_some_and(|ns| ns <= LONG_NS)
    }

    pub(super) fn add<'a>(&mut self, span: impl SpanView<'a>, role: Role) {
        let (start_ns, end_ns) = (span.start_ns(), span.end_ns().max(span.start_ns()));
        let period = self.period.get_or_insert(start_ns..end_ns);
        *period = period.start.min(start_ns)..period.end.max(end_ns);

        let waited_ns = span.nanoseconds(Key::Mailbox).unwrap_or(0);
        let near = widened(&(start_ns.saturating_sub(waited_ns)..end_ns), SILENCE_NS);
        match self.recorded.last_mut().filter(|last| overlap(last, &near) > 0) {
            Some(last) => *last = last.start.min(near.start)..last.end.max(near.end),
            None => self.recorded.push(near),
        }

        if let Some(sampling) = span.sampling() {
            self.is_dump = true;
            if sampling.is_slow {
                lower(&mut self.min_kept_slow_ns, span.duration_ns());
            }
        }

        match (role, span.nanoseconds(Key::Mailbox)) {
            (Role::ReadIndex | Role::Commit, None) => self.has_untimed_request = true,
            (Role::ReadIndex | Role::Commit, Some(_)) => self.has_timed_request = true,
            (Role::Persist, _) => self.new_fsyncs.push(start_ns..end_ns),
            // A write that was still open at a dump may not have reached the log.
            (Role::Write, _) if span.has(Key::WaitsIn) => {}
            (Role::Write, _) if !span.has_failed() && !span.has(Key::ErrorType) => {
                self.new_writes.push(start_ns..end_ns)
            }
            (Role::Stall, Some(stall_ns)) => {
                lower(&mut self.shortest_stall_ns, stall_ns);
                self.markers += u64::from(stall_ns == 0);
            }
            _ => {}
        }
    }

    /// Adds a `raft.read_index` or `raft.commit`, and notes whether its `request` only started it.
    pub(super) fn add_attempt<'a>(
        &mut self,
        attempt: impl SpanView<'a>,
        request: impl SpanView<'a>,
    ) {
        let awaited_ns = request.end_ns().saturating_sub(attempt.start_ns());
        let is_detached = awaited_ns < MIN_TIMEOUT_NS.min(attempt.duration_ns() / 2);

        self.attempts += 1;
        self.detached_attempts += u64::from(is_detached && !request.has(Key::ErrorType));
    }

    /// Looks for an fsync during each new write. Its own may follow the commit, if an earlier one is slow.
    pub(super) fn settle(&mut self, limit: usize) {
        periods::merge(&mut self.recorded);
        self.recorded.drain(..self.recorded.len().saturating_sub(limit));

        let mut fsyncs = std::mem::take(&mut self.new_fsyncs);
        periods::merge(&mut fsyncs);

        for write in std::mem::take(&mut self.new_writes) {
            self.writes += 1;
            self.writes_with_fsync += u64::from(!periods::touching(&fsyncs, &write).is_empty());
        }
    }
}

fn lower(least: &mut Option<u64>, value: u64) {
    *least = Some(least.map_or(value, |least| least.min(value)));
}

/// The same counts for all stores, which share their code and their sampler.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct CoverageTotals {
    has_fsyncs: bool,
    has_writes: bool,
    is_sampled: bool,
    shortest_stall_ns: Option<u64>,
}

impl CoverageTotals {
    pub(super) fn new(stores: &BTreeMap<i64, Timeline>) -> CoverageTotals {
        let mut totals = CoverageTotals::default();
        let (mut writes, mut found, mut markers, mut expected_markers) = (0, 0, 0, 0);

        for Timeline { seen, fsync_lengths, apply_lengths, .. } in stores.values() {
            totals.has_fsyncs |= fsync_lengths.count() > 0;
            totals.has_writes |= seen.writes + apply_lengths.count() > 0;
            if let Some(stall_ns) = seen.shortest_stall_ns {
                lower(&mut totals.shortest_stall_ns, stall_ns);
            }
            if seen.is_dump {
                continue;
            }

            writes += seen.writes;
            found += seen.writes_with_fsync;
            markers += seen.markers;
            expected_markers += seen.period.as_ref().map_or(0, length) / MARKER_INTERVAL_NS;
        }

        let lacks_fsyncs = totals.has_fsyncs
            && (writes - found > EDGE_WRITES.max(writes / 20) || found * 2 < writes);
        let has_probes = totals.has_fsyncs && writes > EDGE_WRITES;
        let lacks_markers = !has_probes && markers > 0 && markers * 3 < expected_markers * 2;
        CoverageTotals { is_sampled: lacks_fsyncs || lacks_markers, ..totals }
    }
}

/// Whether a backend returned all traces of `period`.
fn is_fetched(fetched: Option<&[Period]>, period: &Period) -> bool {
    fetched
        .is_none_or(|all| all.iter().any(|one| one.start <= period.start && period.end <= one.end))
}

impl Timelines {
    /// Keeps the writes whose fsyncs were never fetched from counting as a sign of sampling.
    pub(super) fn forget_unfetched_writes(&mut self) {
        for Timeline { seen, .. } in self.stores.values_mut() {
            seen.new_writes.retain(|write| is_fetched(self.fetched.as_deref(), write));
        }
    }

    /// Returns whether an fsync on `store` that explains `wait` would be in the input.
    pub(crate) fn fsyncs_observed(&self, store: i64, wait: &Period) -> Observed {
        let Some(timeline) = self.covering(store, wait) else { return Observed::NoSpans };
        let CoverageTotals { has_fsyncs, has_writes, is_sampled, .. } = self.totals;

        if !is_fetched(self.fetched.as_deref(), wait) {
            let has_some = timeline.fsync_lengths.count() > 0;
            return if has_some { Observed::Sampled } else { Observed::Missing };
        }

        // A dump has only the fsyncs above the recorder's threshold.
        if timeline.seen.is_dump && has_fsyncs {
            let threshold_ns = timeline.seen.min_kept_slow_ns.unwrap_or(0).min(LONG_NS);
            return if length(wait) >= threshold_ns {
                Observed::Complete
            } else {
                Observed::Sampled
            };
        }

        match timeline.fsync_lengths.count() {
            _ if is_sampled && has_fsyncs => Observed::Sampled,
            1.. => Observed::Complete,
            0 if has_writes && !timeline.seen.is_dump => Observed::Missing,
            0 => Observed::Unknown,
        }
    }

    /// Returns whether a stall of `store` that explains `wait` would be in the input.
    pub(crate) fn stalls_observed(&self, store: i64, wait: &Period) -> Observed {
        match self.totals.shortest_stall_ns {
            _ if self.covering(store, wait).is_none() => Observed::NoSpans,
            _ if self.totals.is_sampled => Observed::Sampled,
            _ if !is_fetched(self.fetched.as_deref(), wait) => Observed::Sampled,
            Some(stall_ns) if stall_ns <= length(wait).max(LONG_NS) => Observed::Complete,
            _ => Observed::Unknown,
        }
    }

    /// Whether the input would show anything that kept the Raft thread of `store` from a message during `wait`.
    pub(crate) fn shows_thread(&self, store: i64, wait: &Period) -> bool {
        self.is_self_accounting || self.stalls_observed(store, wait) == Observed::Complete
    }

    /// Whether the Raft thread of `store` handled a request or a message at once during `period`. Its
    /// mailbox is a FIFO queue, so nothing older was waiting there.
    pub(crate) fn was_idle(&self, store: i64, period: &Period) -> bool {
        let Some(timeline) = self.store(store).filter(|_| !self.has_rpcs) else { return false };
        timeline.has_prompt_request(period) || self.links.has_prompt_message(store, period)
    }

    /// Whether a link is known to have delayed a message that was `overdue`, and not only the queue of its receiver.
    ///
    /// A store that takes no input meanwhile may be idle, polling on a timer, or blocked. But a slow link delays
    /// every message alike. So in an unbroken run of late messages, one that was late before such a gap proves all.
    pub(crate) fn was_in_transit(&self, link: LinkId, overdue: &Period) -> bool {
        let Some(Timeline { measured, .. }) = self.store(link.1) else { return true };
        let least_ns = length(overdue) / 2;
        if measured.in_transit_ns(overdue) >= least_ns {
            return true;
        }

        let Some(link) = self.links.get(link) else { return false };
        let mut run = link.run_of_delays(overdue.end, least_ns);
        run.any(|delay| measured.in_transit_ns(&delay) >= least_ns)
    }

    /// Whether the requests that the Raft thread of `store` handled during a stall would show.
    pub(crate) fn shows_work(&self, store: i64) -> bool {
        self.has_rpcs
            || self.store(store).is_some_and(|Timeline { seen, .. }| {
                seen.has_timed_request || !seen.has_untimed_request
            })
    }

    /// Returns the timeline of a store, if its recording includes `wait`.
    fn covering(&self, store: i64, wait: &Period) -> Option<&Timeline> {
        let timeline = self.store(store)?;
        (timeline.seen.is_dump || !periods::touching(&timeline.seen.recorded, wait).is_empty())
            .then_some(timeline)
    }

    /// Returns the periods in which a store recorded spans; `None` if its silence means nothing.
    pub(super) fn recorded(&self, store: i64) -> Option<Vec<Period>> {
        let Some(Timeline { seen, .. }) = self.store(store) else { return Some(Vec::new()) };
        (!seen.is_dump && !self.totals.is_sampled && !self.is_self_accounting)
            .then(|| seen.recorded.clone())
    }

    /// Returns the nanoseconds that a store has recorded between the first request of the input and its last.
    /// Stores start and stop one after another, which hides no fault.
    fn recorded_during_requests_ns(&self, seen: &Seen) -> u64 {
        let requests = self.load.period.clone().unwrap_or(0..u64::MAX);
        seen.recorded.iter().map(|period| overlap(period, &requests)).sum()
    }

    /// Lists what the input lacks.
    pub(crate) fn gaps(&self) -> Vec<Gap> {
        let mut gaps: BTreeMap<GapKind, Vec<i64>> = BTreeMap::new();
        for sender in self.senders.iter().filter(|sender| !self.stores.contains_key(sender)) {
            gaps.entry(GapKind::NoSpans).or_default().push(*sender);
        }

        if let Some(store) = self.states.unseen_acks_on {
            gaps.insert(GapKind::UnseenMessages, vec![store]);
        }

        for Timeline { store, fsync_lengths, seen, .. } in self.stores() {
            if seen.detached_attempts > seen.attempts / DETACHED_DIVISOR {
                gaps.entry(GapKind::ShortRequests).or_default().push(*store);
            }

            let is_short = fsync_lengths.quantile_ns(0.9).is_some_and(|ns| ns < MIN_FLUSH_NS);
            if is_short && fsync_lengths.count() >= MIN_FLUSHES {
                gaps.entry(GapKind::ShortFsyncs).or_default().push(*store);
            }
        }

        let recorded_ns = |seen: &Seen| self.recorded_during_requests_ns(seen);
        let longest_ns = self.stores().map(|timeline| recorded_ns(&timeline.seen)).max();
        for Timeline { store, seen, .. } in self.stores().filter(|_| !self.is_self_accounting) {
            let Some(period) = seen.period.as_ref().filter(|_| !seen.is_dump) else { continue };
            let mut add = |kind| gaps.entry(kind).or_default().push(*store);

            if !self.totals.is_sampled
                && recorded_ns(seen).saturating_add(SILENCE_NS) < longest_ns.unwrap_or(0) / 10 * 9
            {
                add(GapKind::ShortPeriod);
            }
            if self.totals.is_sampled {
                add(GapKind::Sampled);
            }
            if self.fsyncs_observed(*store, period) == Observed::Missing {
                add(GapKind::NoFsyncs);
            }
            if self.stalls_observed(*store, period) == Observed::Unknown {
                add(GapKind::NoStalls);
            }
        }
        gaps.into_iter().map(|(kind, stores)| Gap::new(kind, stores)).collect()
    }
}
