//! Records the spans of the raftlens span convention, once the work that they describe is over.

use std::ops::Range;
use std::time::Duration;

use raftlens_record::internal::{Timestamp, keep_backlog};
use raftlens_record::kind;
use raftlens_record::recorder::{FlightRecorder, Kind, ReadContext, Values};

use crate::attribute;

/// Declares a span kind whose first fields are those that [`describe`] sets.
macro_rules! raft_kind {
    ($name:literal $(, $field:literal)*) => {
        kind!($name, "raft.store_id", "raft.region_id", "error.type", "otel.status_code" $(, $field)*)
    };
}

/// The index of the first field after the common ones.
const OWN: usize = 4;

static READ: Kind = raft_kind!("raft.read");
static WRITE: Kind = raft_kind!("raft.write");
static READ_INDEX: Kind =
    raft_kind!("raft.read_index", "raft.role", "wait.mailbox_ns", "message.from_store");
static COMMIT: Kind =
    raft_kind!("raft.commit", "raft.role", "wait.mailbox_ns", "message.from_store");
static APPLY_WAIT: Kind = raft_kind!("raft.apply_wait");
static PERSIST: Kind = raft_kind!("raft.persist");
static APPLY: Kind = raft_kind!("raft.apply");
static HEARTBEAT: Kind = raft_kind!("raft.heartbeat", "otel.kind", "message.from_store");
static ELECTION: Kind = raft_kind!("raft.election", "message.from_store", "raft.leader_id");
static STALL: Kind = raft_kind!("raft.stall", "wait.mailbox_ns");

/// The shortest apply wait of a read, in nanoseconds. A read that need not wait returns well within it.
const MIN_READ_APPLY_WAIT_NS: u64 = 100_000;

/// The store and Raft group of a span, as far as they are known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) store_id: Option<i64>,
    pub(super) region_id: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestKind {
    Read,
    Write,
}

/// What a Raft group did for one request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Outcome {
    pub(super) place: Place,
    /// When the core took it from its queue.
    pub(super) dequeued: Option<Timestamp>,
    /// When its quorum wait ended, if that was before the response.
    pub(super) agreed: Option<Timestamp>,
    /// The voter that completed the quorum.
    pub(super) voter: Option<i64>,
    pub(super) error_type: Option<&'static str>,
}

/// Records a request and its waits. Below the application's own span `parent`, it records only the waits.
pub(super) fn request(
    recorder: &FlightRecorder,
    kind: RequestKind,
    parent: Option<ReadContext>,
    period: Range<Timestamp>,
    outcome: Outcome,
) {
    if let Some(parent) = parent {
        return waits(recorder, kind, parent, period, outcome);
    }

    let root_kind = match kind {
        RequestKind::Read => &READ,
        RequestKind::Write => &WRITE,
    };
    let root =
        recorder.start(root_kind, |values| describe(values, outcome.place, outcome.error_type));
    waits(recorder, kind, root.context(), period.clone(), outcome);
    root.finish_as(period);
}

/// Records the quorum wait and the apply wait of a request.
fn waits(
    recorder: &FlightRecorder,
    kind: RequestKind,
    parent: ReadContext,
    Range { start, end }: Range<Timestamp>,
    Outcome { place, dequeued, agreed, voter, error_type }: Outcome,
) {
    let (quorum_kind, min_apply_wait_ns) = match kind {
        RequestKind::Read => (&READ_INDEX, MIN_READ_APPLY_WAIT_NS),
        RequestKind::Write => (&COMMIT, 1),
    };
    let agreed = agreed.unwrap_or(end).min(end);
    let queued_ns = dequeued.map(|dequeued| attribute(recorder.ns_between(start, dequeued)));

    let quorum = recorder.start_under(parent, quorum_kind, |values| {
        let values = describe(values, place, error_type).text(OWN, "leader");
        optional(optional(values, OWN + 1, queued_ns), OWN + 2, voter)
    });
    quorum.finish_as(start..agreed);

    if recorder.ns_between(agreed, end) >= min_apply_wait_ns {
        recorder.start_under(parent, &APPLY_WAIT, |values| values).finish_as(agreed..end);
    }
}

pub(super) fn persist(recorder: &FlightRecorder, place: Place, period: Range<Timestamp>) {
    recorder.start(&PERSIST, |values| describe(values, place, None)).finish_as(period);
}

pub(super) fn apply(recorder: &FlightRecorder, place: Place, period: Range<Timestamp>) {
    recorder.start(&APPLY, |values| describe(values, place, None)).finish_as(period);
}

/// One `AppendEntries` round trip from the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RoundTrip {
    pub(super) voter: i64,
    pub(super) period: Range<Timestamp>,
    pub(super) has_response: bool,
}

pub(super) fn heartbeat(recorder: &FlightRecorder, place: Place, rpc: RoundTrip) {
    let error_type = (!rpc.has_response).then_some("unavailable");
    let span = recorder.start(&HEARTBEAT, |values| {
        describe(values, place, error_type).text(OWN, "client").int(OWN + 1, rpc.voter)
    });
    span.finish_as(rpc.period);
}

/// A change of leader, from a node's last contact with the previous one until it knew the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Election {
    pub(super) previous_leader: i64,
    pub(super) leader: i64,
    pub(super) period: Range<Timestamp>,
}

pub(super) fn election(recorder: &FlightRecorder, place: Place, election: Election) {
    let span = recorder.start(&ELECTION, |values| {
        let values = describe(values, place, None);
        values.int(OWN, election.previous_leader).int(OWN + 1, election.leader)
    });
    span.keep();
    span.finish_as(election.period);
}

/// Records a stall that has just ended.
pub(super) fn stall(recorder: &FlightRecorder, store_id: i64, length: Duration) {
    let place = Place { store_id: Some(store_id), region_id: None };
    let length_ns = attribute(length.as_nanos());

    recorder.start(&STALL, |values| describe(values, place, None).int(OWN, length_ns)).keep();
    keep_backlog(recorder, length);
}

/// Sets the fields that [`raft_kind`] gives every span.
fn describe<'a, 'b>(
    values: Values<'a, 'b>,
    place: Place,
    error_type: Option<&str>,
) -> Values<'a, 'b> {
    let values = optional(optional(values, 0, place.store_id), 1, place.region_id);
    match error_type {
        Some(error_type) => values.text(2, error_type).text(3, "ERROR"),
        None => values,
    }
}

fn optional<'a, 'b>(values: Values<'a, 'b>, index: usize, value: Option<i64>) -> Values<'a, 'b> {
    match value {
        Some(value) => values.int(index, value),
        None => values,
    }
}
