//! Attributes each nanosecond of a read or write to exactly one wait state.
//!
//! A read is a span `raft.read` or `async_snapshot`; `docs/spans.md` has the span convention.
//! The spans that it caused, through children and links on any node, give the timestamps at which it
//! passed from one wait to the next. Each timestamp is clamped to the time that earlier ones left, so
//! the shares always sum to the read's latency. Time that no span or `wait.*_ns` attribute covers is
//! `unattributed`.
//!
//! A batched read waited for the quorum of its batch leader, so its acks come from that trace; see
//! [`Facts::batch_leader`]. A write is a span `raft.write` or `async_write`, and `write.rs` lists its wait
//! states.

use std::ops::Range;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{TraceId, WaitState};

use crate::attribution::extensions::Spans;
use crate::attribution::raft::client_side::{self, STALE_READ};
use crate::attribution::raft::errors::{ends_a_wait, is_timeout};
use crate::attribution::raft::facts::{Facts, ReadKind, acks};
use crate::attribution::raft::hop::{Hop, attribute_hop};
use crate::attribution::raft::retries::attribute_retried;
use crate::attribution::raft::sampling::{SamplingSelection, ancestors};
use crate::attribution::raft::stages::Stages;
use crate::prepare::roles::{Role, RoleMessageKind, neutral_role};

/// One interval of a read, in nanoseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share {
    /// The wait state.
    pub state: WaitState,
    /// The start.
    pub from_ns: u64,
    /// The end.
    pub to_ns: u64,
}

/// The latency breakdown of one read or write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attribution {
    /// The read's span, as an index into the set's spans.
    pub root: usize,
    /// The read's trace.
    pub trace_id: TraceId,
    /// The start, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// The latency, in nanoseconds.
    pub duration_ns: u64,
    /// The wait intervals, in time order and without gaps.
    pub shares: Vec<Share>,
    /// The recorded facts. If its client retried, they have the first target and the outcome.
    pub facts: Facts,
    /// The attempts of a request that its client retried, in time order; otherwise empty. Each has its
    /// own store, waits and error.
    pub retried: Vec<Attribution>,
}

impl Attribution {
    /// Returns its attempts. A request that was not retried is its only one.
    pub fn attempts(&self) -> &[Attribution] {
        if self.retried.is_empty() { std::slice::from_ref(self) } else { &self.retried }
    }

    /// Returns the number of the attempt with this index, counted from 1. A client need not record them all.
    pub fn attempt_number(&self, attempt: usize) -> usize {
        let recorded = self.retried.get(attempt).and_then(|it| it.facts.attempt_number);
        recorded.map_or(0, |number| number as usize).max(attempt + 1)
    }

    /// Returns the attempt that has the outcome.
    pub fn last_attempt(&self) -> &Attribution {
        self.retried.last().unwrap_or(self)
    }

    /// Returns the time from the end of the attempt with this index to the next one, or to the end.
    pub fn backoff_after(&self, attempt: usize) -> Range<u64> {
        let from_ns = self.attempts().get(attempt).map_or(self.end_ns(), Attribution::end_ns);
        from_ns..self.attempts().get(attempt + 1).map_or(self.end_ns(), |next| next.start_ns)
    }

    /// Nanoseconds in one state.
    pub fn in_state_ns(&self, state: WaitState) -> u64 {
        let shares = self.shares.iter().filter(|share| share.state == state);
        shares.map(|share| share.to_ns - share.from_ns).sum()
    }

    /// Every state with its nanoseconds, in the order of [`WaitState::ALL`].
    pub fn by_state(&self) -> impl Iterator<Item = (WaitState, u64)> {
        let mut sums = [0; WaitState::ALL.len()];
        for share in &self.shares {
            if let Some(sum) = sums.get_mut(share.state as usize) {
                *sum += share.to_ns - share.from_ns;
            }
        }
        WaitState::ALL.iter().copied().zip(sums)
    }

    /// When the wait for a quorum began.
    pub fn quorum_from_ns(&self) -> Option<u64> {
        let mut shares = self.shares.iter();
        shares.find(|share| share.state == WaitState::Quorum).map(|share| share.from_ns)
    }

    /// Returns the end, in nanoseconds since the Unix epoch.
    pub fn end_ns(&self) -> u64 {
        self.start_ns.saturating_add(self.duration_ns)
    }

    /// Returns the end of the first attempt that failed, or else of the request.
    pub(crate) fn failed_ns(&self) -> u64 {
        let backoff = self.shares.iter().find(|share| share.state == WaitState::Backoff);
        backoff.map_or(self.end_ns(), |share| share.from_ns)
    }

    /// Returns the longest interval in `state`.
    pub fn longest_interval(&self, state: WaitState) -> Option<Range<u64>> {
        let shares = self.shares.iter().filter(|share| share.state == state);
        let longest = shares.max_by_key(|share| share.to_ns - share.from_ns)?;
        Some(longest.from_ns..longest.to_ns)
    }

    /// The dominant wait state, with its nanoseconds.
    pub fn largest(&self) -> Option<(WaitState, u64)> {
        self.by_state()
            .filter(|(_, sum)| *sum > 0)
            .max_by_key(|(state, sum)| (*sum, std::cmp::Reverse(*state)))
    }
}

/// The reads of a set: its spans `raft.read` and `async_snapshot`, in the order of the set.
pub fn reads<S: SpanSet>(assembly: &Assembly<'_, S>) -> Vec<usize> {
    let spans = assembly.traces().views().enumerate();
    let reads = spans.filter(|(_, span)| is_read(*span)).map(|(index, _)| index);
    reads.filter(|read| !is_forwarded(assembly, *read)).collect()
}

/// The reads of a set and its spans `raft.write` and `async_write`, in the order of the set.
/// [`attribute`] takes both, and [`Facts::is_write`] tells them apart.
pub fn reads_and_writes<S: SpanSet>(assembly: &Assembly<'_, S>) -> Vec<usize> {
    let is_request = |span: S::View<'_>| {
        matches!(Role::from_span(span), Some(Role::Read | Role::Write)) || span.has(Key::LogRequest)
    };
    let spans = assembly.traces().views().enumerate();
    let requests = spans.filter(|(_, span)| is_request(*span)).map(|(index, _)| index);
    requests.filter(|request| !is_forwarded(assembly, *request)).collect()
}

/// Whether a `raft.read` or `raft.write` serves another of its kind, as a leader serves the request that a
/// follower forwards. The outer span is the request: it has the caller's latency and outcome.
fn is_forwarded<S: SpanSet>(assembly: &Assembly<'_, S>, request: usize) -> bool {
    let role_at = |at: usize| neutral_role(assembly.traces().view(at)?.name());
    let mut callers = ancestors(assembly, request).skip(1).peekable();
    if callers.peek().is_none() {
        return false;
    }

    let role = role_at(request);
    role.is_some() && callers.any(|caller| role_at(caller) == role)
}

/// Whether a span stands for a traced write.
pub fn is_write<'a>(span: impl SpanView<'a>) -> bool {
    Role::from_span(span) == Some(Role::Write)
}

/// Whether a span stands for a read.
pub fn is_read<'a>(span: impl SpanView<'a>) -> bool {
    Role::from_span(span) == Some(Role::Read) || span.has(Key::LogRequest)
}

/// Whether the span at index `root` is the work of a Raft store: a read, a write, background work of
/// a raftstore thread, or a line of a store's log. Reports on reads cover these; every other root span
/// is an ordinary request, even in the same process.
pub fn is_store_work<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> bool {
    assembly.traces().view(root).is_some_and(is_store_span)
}

/// Whether a span was recorded by a Raft store or read from its log.
pub fn is_store_span<'a>(span: impl SpanView<'a>) -> bool {
    // Released versions of `raftlens-core` recorded a Ready round without a store id.
    let has_role =
        || neutral_role(span.name()).is_some() || Role::from_span(span) == Some(Role::ReadyRound);
    span.has(Key::Store) || span.has(Key::LogEvent) || is_read(span) || has_role()
}

/// Computes the latency breakdown of the read or write at span `root`, in time proportional to its
/// spans and those of its batch leader.
pub fn attribute<S: Spans>(assembly: &Assembly<'_, S>, root: usize) -> Option<Attribution> {
    let span = assembly.traces().view(root)?;
    if span.has(Key::LogRequest) {
        return S::attribute_logged(assembly, root);
    }

    let stages = Stages::new(assembly, root);
    match stages.retry {
        Some(retry) => attribute_retried(assembly, root, retry, stages),
        None => attribute_attempt(assembly, root, stages),
    }
}

/// Computes the latency breakdown of a request up to its `raft.retry`, or of one `raft.attempt`.
pub(super) fn attribute_attempt<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    root: usize,
    stages: Stages<S::View<'a>>,
) -> Option<Attribution> {
    let span = assembly.traces().view(root)?;
    let mut facts = Facts::new(span, &stages);
    let (now, mut end) = (span.start_ns(), span.end_ns().max(span.start_ns()));
    if let Some(retry) = stages.retry.and_then(|at| assembly.traces().view(at)) {
        end = retry.start_ns().clamp(now, end);
        facts.error_type = retry.text(Key::ErrorType).cloned();
        facts.error.clone_from(&facts.error_type);
        facts.waits_in = None;
    }

    if let Some(leader) = stages.batch_leader(assembly) {
        let first = assembly.traces().view(leader)?;
        facts.batch_leader = Some((first.trace_id(), first.span_id()));
        let round = Stages::new(assembly, leader);
        facts.acks = acks(assembly, &round);
        facts.batch = 1 + round.joined_by.len();
    } else {
        facts.acks = acks(assembly, &stages);
        let waited = stages.apply_reads.is_some_and(|(_, served)| served.has(Key::Quorum));
        facts.batch = usize::from(waited) + stages.joined_by.len();
    }
    let mut timeline = AttributionTimeline { now, end, shares: Vec::with_capacity(TYPICAL_SHARES) };
    if stages.is_write && neutral_role(span.name()).is_none() {
        attribute_write_stages(&mut timeline, &stages, &facts);
    } else if stages.is_write && stages.attempts().next().is_none() {
        let applying = stages.phase(Role::ApplyWait).map_or(end, SpanView::start_ns);
        timeline.until(applying, WaitState::Agreement);
        attribute_phases(&mut timeline, assembly, &stages, &facts);
    } else if stages.propose.is_none() && !stages.phases.is_empty() {
        attribute_phases(&mut timeline, assembly, &stages, &facts);
    } else {
        let is_complete = facts.asked_leader() && SamplingSelection::new(assembly, root).is_none();
        attribute_stages(&mut timeline, assembly, span, &stages, &facts, is_complete);
    }

    let mut read = Attribution {
        root,
        trace_id: span.trace_id(),
        start_ns: span.start_ns(),
        duration_ns: end - now,
        shares: timeline.shares,
        facts,
        retried: Vec::new(),
    };
    client_side::add_steps(&mut read, &stages.outer);
    Some(read)
}

/// The initial capacity for the intervals of a read; few have more.
const TYPICAL_SHARES: usize = 8;

/// Splits a read's time into intervals, from its start.
pub(super) struct AttributionTimeline {
    pub(super) now: u64,
    end: u64,
    shares: Vec<Share>,
}

impl AttributionTimeline {
    /// Attributes the unattributed time before `until` to `state`.
    pub(super) fn until(&mut self, until: u64, state: WaitState) {
        let until = until.clamp(self.now, self.end);
        if until > self.now {
            self.shares.push(Share { state, from_ns: self.now, to_ns: until });
            self.now = until;
        }
    }

    /// Attributes the last part of the time before `until` to the engine, and the rest to `state`.
    fn with_engine(&mut self, until: u64, engine: EngineTimes, state: WaitState) {
        let EngineTimes { snapshot_ns, read_ns, .. } = engine;
        let read_at = until.saturating_sub(read_ns);
        self.until(read_at.saturating_sub(snapshot_ns), state);
        self.until(read_at, WaitState::EngineSnapshot);
        self.until(until, WaitState::EngineRead);
    }

    /// Attributes the next time to the waits for the log writer that a span has under these keys.
    pub(super) fn log_writer<'a>(&mut self, span: impl SpanView<'a>, queue: Key, fsync: Key) {
        self.lasting(span.nanoseconds(queue).unwrap_or(0), WaitState::WriterQueue);
        self.lasting(span.nanoseconds(fsync).unwrap_or(0), WaitState::WriterFsync);
    }

    fn lasting(&mut self, duration_ns: u64, state: WaitState) {
        self.until(self.now.saturating_add(duration_ns), state);
    }
}

/// Engine time in nanoseconds: the snapshot and the read on the serving thread, and a scan of that
/// snapshot on the caller's thread.
#[derive(Clone, Copy, Default)]
struct EngineTimes {
    snapshot_ns: u64,
    read_ns: u64,
    by_caller_ns: u64,
}

impl EngineTimes {
    fn on_caller(self) -> EngineTimes {
        EngineTimes { read_ns: self.by_caller_ns, ..EngineTimes::default() }
    }
}

fn engine_times<'a>(root: impl SpanView<'a>, facts: &Facts) -> EngineTimes {
    let on_thread = |raft| facts.engine.map_or(0, |used| used.on_thread_ns(raft));
    EngineTimes {
        snapshot_ns: root.nanoseconds(Key::Snapshot).unwrap_or(0),
        read_ns: on_thread(true),
        by_caller_ns: on_thread(false),
    }
}

/// Attributes a read with TiKV's stages. See [`Hop`] for `is_complete`.
fn attribute_stages<'a, S: SpanSet>(
    timeline: &mut AttributionTimeline,
    assembly: &Assembly<'a, S>,
    root: S::View<'a>,
    stages: &Stages<S::View<'a>>,
    facts: &Facts,
    is_complete: bool,
) {
    let Some(propose) = stages.propose else {
        return attribute_from_root(timeline, root, stages, facts);
    };
    let engine = engine_times(root, facts);
    let mailbox = propose.nanoseconds(Key::Mailbox).unwrap_or(0);
    let sent = propose.start_ns().saturating_sub(mailbox);
    let sent = stages.route.map_or(sent, |route| route.start_ns().min(sent));
    // Just before forwarding, the local reader may have taken a snapshot that no lease covered.
    let wasted = root.nanoseconds(Key::ReaderSnapshot).unwrap_or(0);
    timeline.until(sent.saturating_sub(wasted), WaitState::LocalReader);
    timeline.until(sent, WaitState::EngineSnapshot);
    timeline.until(sent.saturating_add(mailbox), WaitState::Mailbox);
    timeline.until(propose.start_ns(), WaitState::PollBatch);
    let Some((_, apply_reads)) = stages.apply_reads else {
        let engine = if facts.mode.is_some() { engine } else { EngineTimes::default() };
        timeline.with_engine(propose.end_ns(), engine, WaitState::Propose);
        if facts.waits_in.is_some()
            || facts.error_type.as_deref().is_some_and(ends_a_wait)
            || !stages.steps.is_empty() && facts.error.is_some()
        {
            return attribute_unanswered(timeline, assembly, stages, facts, is_complete);
        }

        // The root has these waits too, and outlives an `apply_reads` that was lost with its store.
        timeline.lasting(root.nanoseconds(Key::Quorum).unwrap_or(0), WaitState::Quorum);
        timeline.lasting(root.nanoseconds(Key::Apply).unwrap_or(0), WaitState::ApplyLag);
        let rest = if facts.error.is_some() {
            WaitState::NoAnswer
        } else if facts.mode.as_deref() == Some("read_local") {
            WaitState::Wake
        } else {
            WaitState::Unattributed
        };
        return timeline.with_engine(timeline.end, engine.on_caller(), rest);
    };
    let apply = apply_reads.nanoseconds(Key::Apply);
    let confirmed = apply_reads.start_ns().saturating_sub(apply.unwrap_or(0));
    timeline.until(propose.end_ns().min(confirmed.max(propose.start_ns())), WaitState::Propose);
    if facts.asked_leader() && apply_reads.nanoseconds(Key::Quorum).is_some() {
        attribute_hop(timeline, assembly, stages, Hop { confirmed, is_complete, attempt: None });
    }
    let waited = if apply_reads.nanoseconds(Key::Quorum).is_some() {
        WaitState::Quorum
    } else {
        // A lease read that waits for apply needs no quorum.
        WaitState::ApplyLag
    };
    timeline.until(confirmed, waited);
    timeline.log_writer(apply_reads, Key::Writer, Key::Fsync);
    let install = apply_reads.nanoseconds(Key::Install).unwrap_or(0);
    let installing = apply_reads.start_ns().saturating_sub(install);
    timeline.until(installing, after_confirmed(apply_reads, facts));
    if install > 0 {
        timeline.until(apply_reads.start_ns(), WaitState::Install);
    }

    // The caller may have its response before the Raft thread leaves the span.
    let served = apply_reads.end_ns().min(timeline.end.saturating_sub(engine.by_caller_ns));
    timeline.with_engine(served, engine, WaitState::Answer);
    timeline.with_engine(timeline.end, engine.on_caller(), WaitState::Wake);
}

/// Attributes the waits after `propose` of a read that failed, or is unfinished.
fn attribute_unanswered<'a, S: SpanSet>(
    timeline: &mut AttributionTimeline,
    assembly: &Assembly<'a, S>,
    stages: &Stages<S::View<'a>>,
    facts: &Facts,
    is_complete: bool,
) {
    // Releases up to 0.1.3 recorded no `raft.apply_wait`. The response or the lease then shows it.
    let has_lease = facts.lease.as_deref() == Some("valid");
    let needs_no_quorum = has_lease && !facts.asked_leader() && facts.asked == ReadKind::Leader;
    let response = stages.steps_of(RoleMessageKind::ReadIndexResponse).next();
    let confirmed = match stages.phase(Role::ApplyWait).or(response) {
        Some(span) => span.start_ns(),
        None if needs_no_quorum && facts.reject.as_deref() != Some("applied_term") => timeline.now,
        None => timeline.end,
    };

    if facts.asked_leader() {
        attribute_hop(timeline, assembly, stages, Hop { confirmed, is_complete, attempt: None });
    }
    timeline.until(confirmed, WaitState::Quorum);
    timeline.until(timeline.end, WaitState::ApplyLag);
}

/// Attributes a write with the stages of `raftlens-core`.
fn attribute_write_stages<'a, V: SpanView<'a>>(
    timeline: &mut AttributionTimeline,
    stages: &Stages<V>,
    facts: &Facts,
) {
    let ns = |span: V, key| span.nanoseconds(key).unwrap_or(0);
    let before = |span: V, key| span.start_ns().saturating_sub(ns(span, key));
    let Some(propose) = stages.propose else {
        let state =
            if facts.error.is_some() { WaitState::Mailbox } else { WaitState::Unattributed };
        return timeline.until(timeline.end, state);
    };
    timeline.until(propose.start_ns(), WaitState::Mailbox);
    timeline.until(propose.end_ns(), WaitState::Propose);
    if let Some(persisted) = stages.persisted {
        timeline.lasting(ns(persisted, Key::Poller), WaitState::PollBatch);
        if persisted.has(Key::Fsync) {
            let written_ns = ns(persisted, Key::Writer).saturating_add(ns(persisted, Key::Fsync));
            let submitted_ns = before(persisted, Key::Mailbox).saturating_sub(written_ns);
            timeline.until(submitted_ns, WaitState::Propose);
            timeline.log_writer(persisted, Key::Writer, Key::Fsync);
            timeline.until(persisted.start_ns(), WaitState::PollBatch);
        } else {
            timeline.until(before(persisted, Key::Disk), WaitState::Propose);
            timeline.until(persisted.start_ns(), WaitState::RaftLog);
        }
    }
    let Some((_, answer)) = stages.apply_reads else {
        let state =
            if facts.error.is_some() { WaitState::NoAnswer } else { WaitState::Unattributed };
        return timeline.until(timeline.end, state);
    };
    timeline.until(before(answer, Key::Apply), WaitState::Quorum);
    let applied_ns = before(answer, Key::Mailbox);
    timeline.until(applied_ns.saturating_sub(ns(answer, Key::Engine)), WaitState::ApplyLag);
    timeline.until(applied_ns, WaitState::Applying);
    timeline.until(answer.start_ns(), WaitState::ApplyLag);
    timeline.until(timeline.end, WaitState::Wake);
}

/// Attributes a read or write of the neutral convention, whose child spans are its waits.
fn attribute_phases<'a, S: SpanSet>(
    timeline: &mut AttributionTimeline,
    assembly: &Assembly<'a, S>,
    stages: &Stages<S::View<'a>>,
    facts: &Facts,
) {
    let mut gap = WaitState::Unattributed;
    for (role, span) in &stages.phases {
        timeline.until(span.start_ns(), gap);
        gap = WaitState::Unattributed;
        let state = match role {
            Role::ApplyWait => WaitState::ApplyLag,
            Role::StorageRead => WaitState::EngineRead,
            _ => {
                let queued_ns = span.nanoseconds(Key::Mailbox).unwrap_or(0);
                timeline.until(span.start_ns().saturating_add(queued_ns), WaitState::Mailbox);
                if span.has(Key::ErrorType) && !stages.is_cancelled(*span) {
                    gap = WaitState::Backoff;
                    WaitState::NoAnswer
                } else {
                    if facts.asked_leader() {
                        let (confirmed, attempt) = (span.end_ns(), Some(span.span_id()));
                        let hop = Hop { confirmed, is_complete: false, attempt };
                        attribute_hop(timeline, assembly, stages, hop);
                    }
                    WaitState::Quorum
                }
            }
        };
        timeline.until(span.end_ns(), state);
    }
    let rest = match gap {
        WaitState::Backoff => WaitState::NoAnswer,
        // A forwarded proposal has yet to commit, and any other to be applied.
        _ if stages.is_write && stages.phase(Role::ApplyWait).is_none() => WaitState::Agreement,
        gap => gap,
    };
    timeline.until(timeline.end, rest);
}

/// Returns the wait state of a read after its index was confirmed.
fn after_confirmed<'a>(apply_reads: impl SpanView<'a>, facts: &Facts) -> WaitState {
    if facts.in_front.is_some() {
        return WaitState::HeadOfLine;
    }
    let waited = apply_reads.links().any(|link| link.kind == Some("apply"));
    match (facts.read_index, facts.applied_index) {
        (Some(index), Some(applied)) if waited && applied < index => WaitState::ApplyLag,
        // A store that records no links cannot say whether the read waited.
        (Some(index), Some(applied)) if applied < index && apply_reads.links().next().is_none() => {
            WaitState::ApplyLag
        }
        (Some(_), Some(_)) if waited => WaitState::HeadOfLine,
        _ => WaitState::Answer,
    }
}

/// Attributes a read without spans from a Raft thread.
fn attribute_from_root<'a, V: SpanView<'a>>(
    timeline: &mut AttributionTimeline,
    root: V,
    stages: &Stages<V>,
    facts: &Facts,
) {
    let is_local =
        matches!(facts.mode.as_deref(), Some("lease_local" | "lease_shared" | STALE_READ));
    let engine = engine_times(root, facts);
    if is_local {
        let engine = EngineTimes { read_ns: engine.by_caller_ns, ..engine };
        return timeline.with_engine(timeline.end, engine, WaitState::LocalReader);
    }
    if let Some(route) = stages.route
        && (facts.error.is_some() || facts.waits_in.is_some())
    {
        timeline.until(route.start_ns(), WaitState::LocalReader);
        return timeline.until(timeline.end, WaitState::Mailbox);
    }
    if let Some(error) = &facts.error {
        // A read that waited until its error has lost the spans that show where, with its store.
        let error_type = facts.error_type.as_deref();
        let has_waited = error_type.is_some_and(ends_a_wait) || is_timeout(error_type, error);

        // Only a store with TiKV's stages has a local reader that rejects reads.
        let is_unknown = has_waited || neutral_role(root.name()).is_some();
        let state = if is_unknown { WaitState::Unattributed } else { WaitState::LocalReader };
        return timeline.until(timeline.end, state);
    }
    // The read's own attributes may still give its waits.
    let waits = [
        (Key::Mailbox, WaitState::Mailbox),
        (Key::Quorum, WaitState::Quorum),
        (Key::Apply, WaitState::ApplyLag),
        (Key::Snapshot, WaitState::EngineSnapshot),
        (Key::Engine, WaitState::EngineRead),
    ];
    for (key, state) in waits {
        timeline.lasting(root.nanoseconds(key).unwrap_or(0), state);
    }
    timeline.until(timeline.end, WaitState::Unattributed);
}
