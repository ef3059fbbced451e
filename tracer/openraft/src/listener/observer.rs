//! Receives openraft's spans and events from the subscriber, and passes each to the group whose task it
//! is in.
//!
//! Fields are formatted before the state is locked, because that runs the application's `Display` code.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use raftlens_record::internal::{SpanListener, Timestamp};
use raftlens_record::recorder::{FlightRecorder, ReadContext};
use tracing::span::{Attributes, Id};
use tracing::{Event, Metadata};

use super::convention::{self, Outcome, Place, RequestKind, RoundTrip};
use super::fields::{
    VoteChange, event_field, has_ok_result, message, span_field, store_id, trailing_number,
};
use super::groups::{Group, GroupKey, Groups};
use super::missing::{self, SignalCounts};
use super::reads::Reads;
use super::signals::{EventSignals, Signal, identify_span};
use super::spans::{Followed, Request, Role, Spans, is_in_wrapper};
use super::writes::Writes;
use crate::lock;

/// The state behind a `Listener`.
pub(super) struct Observer {
    recorder: FlightRecorder,
    events: EventSignals,
    counts: SignalCounts,
    spans: Spans,
    state: Mutex<State>,
    /// 0.10: whether a flush callback has run outside the task of its core.
    has_writer_thread: AtomicBool,
}

#[derive(Default)]
struct State {
    groups: Groups,
    reads: Reads,
    writes: Writes,
}

/// The observer as a party of a tee.
pub(super) struct SharedObserver(pub(super) Arc<Observer>);

impl SpanListener for SharedObserver {
    fn wants(&self, metadata: &Metadata<'_>) -> bool {
        match metadata.is_span() {
            true => identify_span(metadata).is_some(),
            false => self.0.events.wants(metadata),
        }
    }

    fn new_span(&self, attributes: &Attributes<'_>, id: &Id, recorded: Option<ReadContext>) {
        let Some(signal) = identify_span(attributes.metadata()) else { return };
        self.0.counts.add(signal);

        if let Some(span) = self.0.on_span(signal, attributes, recorded) {
            self.0.spans.insert(id, span);
        }
    }

    fn event(&self, event: &Event<'_>) {
        let disable = || self.0.recorder.rebuild_interest_soon();
        let Some(signal) = self.0.events.identify(event, disable) else { return };

        self.0.counts.add(signal);
        self.0.on_event(signal, event);
    }

    fn enter(&self, id: &Id) {
        self.0.spans.enter(id);
    }

    fn exit(&self, id: &Id) {
        self.0.spans.exit(id);
    }

    fn clone_span(&self, id: &Id) {
        self.0.spans.add_handle(id);
    }

    fn drop_span(&self, id: &Id) {
        if let Some(span) = self.0.spans.drop_handle(id) {
            self.0.on_close(span);
        }
    }
}

/// The handlers return `None` as soon as a signal turns out to concern nothing that is followed.
impl Observer {
    pub(super) fn new(recorder: FlightRecorder) -> Observer {
        Observer {
            recorder,
            events: EventSignals::new(),
            counts: SignalCounts::new(),
            spans: Spans::new(),
            state: Mutex::default(),
            has_writer_thread: AtomicBool::new(false),
        }
    }

    pub(super) fn recorder(&self) -> &FlightRecorder {
        &self.recorder
    }

    pub(super) fn has_groups(&self) -> bool {
        self.state().groups.iter().next().is_some()
    }

    /// Records a stall for every store of the process. One of zero length is the periodic marker.
    pub(super) fn on_stall(&self, length: Duration) {
        if length.is_zero() {
            self.counts.check().iter().for_each(|warning| missing::warn(warning));
        }
        if self.counts.has(Signal::OwnStall) {
            return;
        }

        let store_ids = self.state().groups.store_ids();
        for store_id in store_ids {
            convention::stall(&self.recorder, store_id, length);
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Handles a new span, and returns it if it is to be followed.
    fn on_span(
        &self,
        signal: Signal,
        attributes: &Attributes<'_>,
        recorded: Option<ReadContext>,
    ) -> Option<Followed> {
        let (current, start) = (self.spans.current(), self.recorder.now());

        let (role, group) = match signal {
            Signal::Node => {
                let store_id = store_id(&span_field(attributes, "id"));
                let cluster_name = span_field(attributes, "cluster");
                (Role::Node, Some(self.state().groups.add(store_id, &cluster_name)))
            }
            Signal::NodeTask => (Role::NodeTask, self.spans.get(attributes.parent()?)?.group),
            // In 0.10 the worker's task names the group already.
            Signal::WorkerLoop if current.is_some() => return None,
            Signal::WorkerLoop => (Role::WorkerLoop, None),
            Signal::Apply => (Role::Apply, Some(self.group_of_worker(current?)?)),
            Signal::OwnRequest => (Role::OwnRequest(recorded?), None),
            Signal::Read => (new_request(RequestKind::Read, current)?, None),
            Signal::Write => (new_request(RequestKind::Write, current)?, None),
            _ => (self.on_group_span(signal, attributes, current?, start)?, current?.group),
        };
        Some(Followed { role, group, start })
    }

    /// Handles a new span in a task of a group.
    fn on_group_span(
        &self,
        signal: Signal,
        attributes: &Attributes<'_>,
        parent: Followed,
        now: Timestamp,
    ) -> Option<Role> {
        let key = parent.group?;
        let target = || store_id(&span_field(attributes, "target"));

        match (signal, parent.role) {
            (Signal::Persist, _) => Some(Role::Persist),
            (Signal::Replication | Signal::HeartbeatTask, _) => {
                Some(Role::Sender { voter: target() })
            }
            (Signal::AppendRpc, Role::Sender { voter }) => {
                Some(Role::AppendRpc { voter, has_response: false })
            }
            (Signal::ReadDequeued, _) => {
                Some(Role::ReadDequeued(self.state().reads.on_dequeued(key, now)))
            }
            (Signal::Probe, Role::ReadDequeued(round)) => {
                self.state().reads.update(round, |round| round.probes_sent += 1);
                Some(Role::Probe { round, voter: target() })
            }
            (Signal::ProbeWaiter, Role::ReadDequeued(round)) => Some(Role::ProbeWaiter(round)),
            (Signal::WriteDequeued, _) => {
                self.state().writes.on_dequeued(key, now);
                Some(Role::WriteDequeued)
            }
            (Signal::BatchDequeued, _) => {
                self.state().writes.on_dequeued(key, now);
                Some(Role::BatchDequeued)
            }
            _ => {
                self.on_instant_span(signal, attributes, parent, now);
                None
            }
        }
    }

    /// Handles a span of which only the start matters.
    fn on_instant_span(
        &self,
        signal: Signal,
        attributes: &Attributes<'_>,
        parent: Followed,
        now: Timestamp,
    ) -> Option<()> {
        let key = parent.group?;
        let first_truncated = match signal {
            Signal::Truncate => trailing_number(&span_field(attributes, "since")),
            _ => None,
        };

        let State { groups, reads, writes } = &mut *self.state();
        let group = groups.get_mut(key)?;
        match (signal, parent.role) {
            (Signal::LeaderAppend, Role::WriteDequeued) => {
                writes.on_accepted((key, group), parent.start, None);
            }
            (Signal::HeartbeatRound, Role::ReadDequeued(round)) => {
                reads.update(round, |round| round.awaits_heartbeat = true);
                group.followers.on_heartbeat_round(now);
            }
            (Signal::LeaderContact, _) => group.on_leader_contact(now),
            (Signal::Truncate, _) if writes.on_truncated(key, first_truncated?) => {
                group.deposed = Some(now);
            }
            _ => {}
        }
        Some(())
    }

    /// Returns the group of the state machine worker that runs on this thread.
    fn group_of_worker(&self, worker: Followed) -> Option<GroupKey> {
        if worker.group.is_some() || !matches!(worker.role, Role::WorkerLoop) {
            return worker.group;
        }

        let group = self.state().groups.adopt_worker();
        self.spans.set_current(Followed { group, ..worker });
        group
    }

    fn on_event(&self, signal: Signal, event: &Event<'_>) -> Option<()> {
        if signal == Signal::Flushed {
            return self.on_flushed(event);
        }

        // Reading the id of an append is costly, and needed only if another thread flushes.
        if signal == Signal::IoSubmitted && !self.has_writer_thread.load(Ordering::Relaxed) {
            return None;
        }

        let current = self.spans.current()?;
        match (signal, current.role) {
            (Signal::Responded, Role::Request(request)) => {
                let outcome = Some(self.take_outcome(request.kind, current.start, true));
                let role = Role::Request(Request { outcome, ..request });
                self.spans.set_current(Followed { role, ..current });
            }
            // A call that is not followed, such as `append_entries`.
            (Signal::Responded, _) => {}
            (Signal::Stopped, Role::Request(request)) => {
                let place = self.state().groups.common_place();
                let outcome = Outcome { place, error_type: Some("stopped"), ..Outcome::default() };
                let role = Role::Request(Request { outcome: Some(outcome), ..request });
                self.spans.set_current(Followed { role, ..current });
            }
            (Signal::NotLeader, Role::ReadDequeued(round)) => {
                self.state().reads.update(round, |round| round.is_refused = true);
            }
            (Signal::ProbeFailed, Role::ProbeWaiter(round)) => {
                let voter = store_id(&event_field(event, "target"));
                self.state().reads.update(round, |round| {
                    let failed = round.probes.iter_mut().filter(|probe| probe.voter == voter);
                    failed.for_each(|probe| probe.has_response = false);
                });
            }
            (_, Role::Sender { voter }) => {
                self.on_sender_event(signal, event, current.group?, voter)?
            }
            (Signal::AppendResponse, Role::AppendRpc { voter, .. }) => {
                let now = self.recorder.now();
                self.with_group(current.group?, |group| {
                    group.followers.on_response(voter, true, now)
                });
                let role = Role::AppendRpc { voter, has_response: true };
                self.spans.set_current(Followed { role, ..current });
            }
            (Signal::IndexAssigned, Role::BatchDequeued) => {
                let (key, index) = (current.group?, trailing_number(&message(event))?);
                let State { groups, writes, .. } = &mut *self.state();
                writes.on_accepted((key, groups.get(key)?), current.start, Some(index));
            }
            _ => return self.on_core_event(signal, event, current.group?),
        }
        Some(())
    }

    /// Handles an event of a task that sends to `voter`, in openraft 0.10.
    fn on_sender_event(
        &self,
        signal: Signal,
        event: &Event<'_>,
        key: GroupKey,
        voter: i64,
    ) -> Option<()> {
        let has_response = signal == Signal::StreamResponse && has_ok_result(event);
        // From 0.10.2, the event for the end of a heartbeat also says whether it has failed.
        let lacks_reply =
            signal == Signal::HeartbeatEnded && message(event).ends_with(", reply: None");
        let now = self.recorder.now();

        let mut state = self.state();
        let Group { place, followers, .. } = state.groups.get_mut(key)?;
        match signal {
            Signal::StreamStarted => followers.on_new_stream(voter),
            Signal::StreamRequest => followers.on_request(voter, now),
            Signal::StreamResponse => {
                self.record_round_trip(*place, followers.on_response(voter, has_response, now)?);
            }
            Signal::HeartbeatEnded if lacks_reply => followers.on_heartbeat_failed(voter),
            Signal::HeartbeatEnded => followers.on_heartbeat_ended(voter, now),
            Signal::HeartbeatFailed => followers.on_heartbeat_failed(voter),
            Signal::HeartbeatIdle => {
                self.record_round_trip(*place, followers.on_heartbeat_idle(voter, now)?)
            }
            _ => {}
        }
        Some(())
    }

    /// Handles an event of a group's core.
    fn on_core_event(&self, signal: Signal, event: &Event<'_>, key: GroupKey) -> Option<()> {
        let now = || self.recorder.now();

        match signal {
            Signal::LeaderFlushed => {
                let index = trailing_number(&event_field(event, "upto"))?;
                self.state().writes.on_flushed(key, index);
            }
            Signal::Committed => {
                self.with_group(key, |group| group.unapplied += 1);
                self.on_committed(key, self.index_in(event, "upto_index", key)?);
            }
            Signal::Applied => {
                self.with_group(key, |group| group.unapplied = group.unapplied.saturating_sub(1));
                let index = self.index_in(event, "last_applied", key)?;
                self.state().writes.on_answerable(key, index);
            }
            Signal::CommittedToWorker => {
                let index = self.index_in(event, "message", key)?;
                self.on_committed(key, index);
                self.state().writes.on_answerable(key, index);
            }
            Signal::AppendStarted => self.with_group(key, |group| group.on_append(now()))?,
            Signal::IoSubmitted => self.on_io_submitted(event, key)?,
            Signal::VoteChanged => {
                let vote = VoteChange::parse(&message(event))?;
                let (place, election) =
                    self.with_group(key, |group| (group.place, group.on_vote_change(vote, now())))?;
                convention::election(&self.recorder, place, election?);
            }
            _ => {}
        }
        Some(())
    }

    /// Returns the log index in a field, if a write may be waiting for it. Followers format nothing.
    fn index_in(&self, event: &Event<'_>, field: &str, key: GroupKey) -> Option<u64> {
        if !self.state().writes.has_proposals(key) {
            return None;
        }
        trailing_number(&event_field(event, field))
    }

    fn on_committed(&self, key: GroupKey, index: u64) {
        let State { groups, writes, .. } = &mut *self.state();
        if let Some(group) = groups.get(key) {
            writes.on_committed((key, group), index, self.recorder.now());
        }
    }

    /// Reads the id of an append that has just started.
    fn on_io_submitted(&self, event: &Event<'_>, key: GroupKey) -> Option<()> {
        if !self.with_group(key, |group| group.needs_io_id())? {
            return None;
        }

        let text = message(event);
        let (_, io_id) = text.rsplit_once("; new_submitted: ")?;
        self.with_group(key, |group| group.set_io_id(io_id))
    }

    /// Records the appends that a flush callback of 0.10 completes.
    fn on_flushed(&self, event: &Event<'_>) -> Option<()> {
        let now = self.recorder.now();
        let record = |group: &mut Group, count| {
            let place = group.place;
            group.flush(count).for_each(|start| self.record_persist(place, start, now));
        };

        // Inside `append`, the callback completes the latest append of that core, and so all earlier ones.
        if let Some(key) = self.spans.current().and_then(|task| task.group) {
            return self.with_group(key, |group| record(group, usize::MAX));
        }

        self.has_writer_thread.store(true, Ordering::Relaxed);
        let text = message(event);
        let (_, io_id) = text.rsplit_once(" completed: ")?;
        self.state().groups.find_flushed(io_id).map(|(group, count)| record(group, count))
    }

    fn on_close(&self, span: Followed) -> Option<()> {
        let period = || span.start..self.recorder.now();
        let place = || self.with_group(span.group?, |group| group.place);

        match span.role {
            Role::Node => {
                let State { groups, writes, .. } = &mut *self.state();
                groups.remove(span.group?);
                writes.remove_group(span.group?);
            }
            Role::Request(Request { kind, parent, is_wrapped, outcome }) => {
                let outcome = outcome.unwrap_or_else(|| self.take_outcome(kind, span.start, false));
                if !is_wrapped {
                    convention::request(&self.recorder, kind, parent, period(), outcome);
                }
            }
            Role::Probe { round, voter } => {
                // The waiter reports a failure only afterwards.
                let probe = RoundTrip { voter, period: period(), has_response: true };
                self.state().reads.update(round, |round| round.probes.push(probe));
            }
            Role::AppendRpc { voter, has_response } => {
                let rpc = RoundTrip { voter, period: period(), has_response };
                self.record_round_trip(place()?, rpc);
            }
            Role::Persist => self.record_persist(place()?, span.start, self.recorder.now()),
            Role::Apply if !self.counts.has(Signal::OwnApply) => {
                convention::apply(&self.recorder, place()?, period());
            }
            _ => {}
        }
        Some(())
    }

    /// Matches a request that began at `start` with what a group did for it.
    fn take_outcome(&self, kind: RequestKind, start: Timestamp, has_response: bool) -> Outcome {
        let State { groups, reads, writes } = &mut *self.state();

        let matched = match kind {
            RequestKind::Write if has_response => writes.take_answered(start, groups),
            RequestKind::Write => writes.take_abandoned(start),
            RequestKind::Read => {
                reads.take(start, has_response, groups).map(|(outcome, probes)| {
                    probes
                        .into_iter()
                        .for_each(|probe| self.record_round_trip(outcome.place, probe));
                    outcome
                })
            }
        };
        let mut outcome = matched
            .unwrap_or_else(|| Outcome { place: groups.common_place(), ..Outcome::default() });

        if !has_response {
            // The caller dropped the future, after a timeout or a disconnect.
            outcome.error_type = Some("cancelled");
        } else if kind == RequestKind::Read && outcome.error_type.is_none() {
            outcome.agreed = Some(self.recorder.now());
        }
        outcome
    }

    fn record_persist(&self, place: Place, start: Timestamp, end: Timestamp) {
        if !self.counts.has(Signal::OwnPersist) {
            convention::persist(&self.recorder, place, start..end);
        }
    }

    fn record_round_trip(&self, place: Place, rpc: RoundTrip) {
        if !self.counts.has(Signal::OwnHeartbeat) {
            convention::heartbeat(&self.recorder, place, rpc);
        }
    }

    fn with_group<T>(&self, key: GroupKey, act: impl FnOnce(&mut Group) -> T) -> Option<T> {
        self.state().groups.get_mut(key).map(act)
    }
}

/// Returns the role of an API span inside `current`, unless it is a part of a request that has begun.
fn new_request(kind: RequestKind, current: Option<Followed>) -> Option<Role> {
    let parent = match current.map(|span| span.role) {
        Some(Role::Request(_)) => return None,
        Some(Role::OwnRequest(parent)) => Some(parent),
        _ => None,
    };
    Some(Role::Request(Request { kind, parent, is_wrapped: is_in_wrapper(), outcome: None }))
}
