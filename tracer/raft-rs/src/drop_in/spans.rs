//! Makes the spans of `docs/spans.md` from the records of a process.

use std::collections::{HashMap, HashSet};

use raftlens_model::internal::view::recorded::{KEPT, UNSEEN};
use raftlens_model::internal::view::store_facts::ELAPSED;
use raftlens_record::internal::DumpTime;
use raftlens_record::model::conventions::LINK_KIND;
use raftlens_record::model::{ArcStr, Attribute, Link, Span, SpanId, Status, TraceSet, Value};
use raftlens_threads::ThreadUsage;

use super::facts::{
    Attempt, Fact, Place, RaftCall, RequestFact, RequestKind, Stall, Step, Work, WorkKind,
};
use super::history::{Record, Snapshot};
use super::ids::{Hop, TraceKey, hash};
use super::{LONG_NS, Period, length};
use crate::group_facts::{Election, Silence};
use crate::quorum::Quorum;
use crate::view::MessageKind;
use crate::{attribute, role};

/// The W3C trace flag `sampled`.
const SAMPLED: u32 = 1;

/// A shorter time without an input is not recorded, in nanoseconds: the least that the analysis calls slow.
const MIN_UNSEEN_NS: u64 = 1_000_000;

/// The values that the spans of one file share.
#[derive(Clone, Copy)]
pub(super) struct Context {
    pub(super) now: DumpTime,
    /// A number that is unique to the process.
    pub(super) salt: u64,
    /// Whether records are missing.
    pub(super) is_sample: bool,
}

/// Adds the spans of some records to a dump. `round_trips` has those of the files that are read with it.
pub(super) fn add(
    dump: &mut TraceSet,
    records: &[Record],
    context: Context,
    round_trips: &mut RoundTrips,
) {
    round_trips.find_repeated(records);

    let (spans, now) = (&mut dump.spans, context.now);
    let mut writer =
        Writer { spans, texts: HashMap::new(), now, place: Place::default(), round_trips };
    for record in records {
        let root = writer.spans.len();
        writer.add_record(record, context.salt);
        if let Some(span) = writer.spans.get_mut(root).filter(|_| context.is_sample) {
            let value = Value::Str(reason_to_keep(record).into());
            span.attributes.push(Attribute { key: KEPT.into(), value });
        }
    }
}

/// Adds the totals of a snapshot to a dump. Another store may have a sample although this one has not.
pub(super) fn add_totals(dump: &mut TraceSet, Snapshot { reads, writes, .. }: &Snapshot) {
    let Some(resource) = dump.resources.first_mut() else { return };
    let totals = [
        ("raftlens.total.reads", reads.requests),
        ("raftlens.total.failed_reads", reads.failed),
        ("raftlens.total.writes", writes.requests),
        ("raftlens.total.failed_writes", writes.failed),
    ];
    for (key, count) in totals {
        resource
            .attributes
            .push(Attribute { key: key.into(), value: Value::Int(attribute(count)) });
    }
}

/// Returns the value of `raftlens.kept`, in the words of the flight recorder.
fn reason_to_keep(record: &Record) -> &'static str {
    match &record.fact {
        _ if record.is_baseline => "baseline",
        Fact::Request(request) if request.is_open => "open",
        Fact::Request(request) if request.error.is_some() => "error",
        _ => "percentile",
    }
}

/// Ends work where a stall hides its true end: any stall for work that the Raft loop reports, and a pause of
/// the process for all work.
pub(super) fn cut_work_at_stalls(records: &mut [Record]) {
    let mut stalls: Vec<(Option<i64>, Stall)> = Vec::new();
    for record in records.iter() {
        if let Fact::Stall(stall) = &record.fact
            && !stall.gap.is_empty()
        {
            stalls.push((record.place.store, Stall::clone(stall)));
        }
    }
    stalls.sort_by_key(|(store, stall)| (*store, stall.gap.end));

    for Record { place, fact, .. } in records {
        let Fact::Work(Work { period, unseen_ns, .. }) = fact else { continue };
        let earliest = (place.store, period.end.saturating_sub(LONG_NS));
        let first = stalls.partition_point(|(store, it)| (*store, it.gap.end) < earliest);

        for (store, stall) in &stalls[first..] {
            if *store != place.store || stall.gap.end > period.end.saturating_add(LONG_NS) {
                break;
            }

            // After a pause, the Raft loop may run before the thread that records it.
            let hides_end = stall.is_pause || (unseen_ns.is_some() && stall.gap.end <= period.end);
            if hides_end && period.start < stall.gap.end && stall.gap.start < period.end {
                period.end = stall.gap.start.max(period.start);
                break;
            }
        }
    }
}

/// The round trips that have got spans.
#[derive(Clone, Default)]
pub(super) struct RoundTrips {
    /// When each hop was first seen, in nanoseconds.
    first_ns: HashMap<SpanId, u64>,
    /// The keys that stand for more than one round trip, because the host repeats its contexts. Their messages
    /// cannot be told apart, so they get no spans.
    repeated: HashSet<TraceKey>,
    /// The round trips that are in the trace of a request. Others that share one have traces of their own.
    claimed: HashSet<TraceKey>,
}

impl RoundTrips {
    fn find_repeated(&mut self, records: &[Record]) {
        for Record { place, fact, .. } in records {
            let (Some(key), Some(store)) = (fact.key(), place.store) else { continue };
            let (hop, at_ns) = match fact {
                Fact::Step(step) => (hops(step, store).0, step.at_ns),
                Fact::Request(request) => {
                    match request.attempt.as_ref().and_then(|attempt| attempt.call) {
                        Some(call) => (hop_of_attempt(call, store), call.at_ns),
                        None => continue,
                    }
                }
                _ => continue,
            };
            if *self.first_ns.entry(key.hop_id(hop)).or_insert(at_ns) != at_ns {
                self.repeated.insert(key);
            }
        }
    }

    /// Returns whether a request may have the trace of a round trip, which only the first one may.
    fn claim(&mut self, key: TraceKey) -> bool {
        !self.repeated.contains(&key) && self.claimed.insert(key)
    }
}

/// Returns the place of a step on `store` in its round trip, and that of the span which sent its message.
fn hops(step: &Step, store: i64) -> (Hop, Hop) {
    match step.kind {
        MessageKind::ReadIndex => (Hop::Round, Hop::Request(step.from)),
        MessageKind::Heartbeat | MessageKind::Append => (Hop::Voter(store), Hop::Round),
        MessageKind::ReadIndexResponse => (Hop::Response(store), Hop::Round),
        _ => (Hop::Ack(step.from), Hop::Voter(step.from)),
    }
}

fn hop_of_attempt(call: RaftCall, store: i64) -> Hop {
    if call.is_leader { Hop::Round } else { Hop::Request(store) }
}

/// Appends spans. Its methods for attributes act on the last one.
struct Writer<'a> {
    spans: &'a mut Vec<Span>,
    /// The names, keys and values that spans share.
    texts: HashMap<&'static str, ArcStr>,
    now: DumpTime,
    /// That of the current record.
    place: Place,
    round_trips: &'a mut RoundTrips,
}

impl Writer<'_> {
    fn add_record(&mut self, record: &Record, salt: u64) {
        let Record { place, fact, .. } = record;
        self.place = *place;

        // A request has the same IDs in every dump. A state that goes on gets a new span, as the convention says.
        let ids = [place.store, place.group].map(|id| id.unwrap_or(-1).cast_unsigned());
        let is_open_state = record.is_open() && !matches!(fact, Fact::Request(_));
        let salt = if is_open_state { hash([salt, self.now.monotonic_ns]) } else { salt };
        let start_ns = fact.period().start;
        let own_key = |kind, detail| TraceKey(hash([salt, ids[0], ids[1], start_ns, kind, detail]));

        match fact {
            Fact::Request(it) => self.add_request(it, own_key(it.kind as u64, it.number)),
            Fact::Step(step) => self.add_step(step),
            Fact::Work(work) if work.period.is_empty() => {}
            Fact::Work(Work { kind, period, unseen_ns }) => {
                let name = if *kind == WorkKind::Persist { "raft.persist" } else { "raft.apply" };
                self.begin_root(name, own_key(2, *kind as u64), period);
                self.unseen(unseen_ns.unwrap_or(0));
            }
            Fact::Stall(stall) => {
                let stall_ns = length(&fact.period());
                self.place.group = None;
                self.begin_root(
                    "raft.stall",
                    own_key(3, stall_ns),
                    &(stall.gap.end..stall.gap.end),
                );
                self.int("wait.mailbox_ns", stall_ns);
                self.usage(stall.usage);
            }
            Fact::Pause { period, usage } => {
                self.begin_root("raft.pause", own_key(7, 0), &(period.end..period.end));
                self.int(ELAPSED, length(period));
                self.usage(usage.as_deref().copied());
            }
            Fact::Election { election, end_ns } => {
                self.add_election(election, *end_ns, own_key(4, 0))
            }
            Fact::Silence { silence, end_ns } => {
                self.add_silence(silence, *end_ns, own_key(5, silence.peer.cast_unsigned()));
            }
            Fact::Start { is_restart, .. } => {
                self.place.group = None;
                self.begin_root("raft.start", own_key(6, 0), &fact.period());
                self.int(ELAPSED, 0);
                self.text("raft.reason", if *is_restart { "restart" } else { "new" });
            }
        }
    }

    fn add_request(&mut self, request: &RequestFact, own_key: TraceKey) {
        let (name, attempt_name) = match request.kind {
            RequestKind::Read => ("raft.read", "raft.read_index"),
            RequestKind::Write => ("raft.write", "raft.commit"),
        };
        let call = request.attempt.as_ref().and_then(|attempt| attempt.call);
        let round = call.and_then(|call| call.key);
        let round = round.filter(|key| self.round_trips.claim(*key));
        let (trace, root) = (round.unwrap_or(own_key), own_key.span_id(0));

        self.begin(name, trace, root, None, &request.period);
        self.error(request.error);
        if request.is_leased {
            self.text("read.mode", "lease_local");
        }
        if request.is_open {
            self.set("raftlens.open", Value::Bool(true));
            self.text("raftlens.waits_in", open_wait(request, attempt_name).unwrap_or(name));
        }

        if let Some(lost) = &request.lost_attempt {
            self.begin(attempt_name, trace, own_key.span_id(1), Some(root), &lost.period);
            self.describe_attempt(lost);
        }
        if let Some(attempt) = &request.attempt {
            let id = match (round, call, self.place.store) {
                (Some(key), Some(call), Some(store)) => key.hop_id(hop_of_attempt(call, store)),
                _ => own_key.span_id(2),
            };
            self.begin(attempt_name, trace, id, Some(root), &attempt.period);
            self.describe_attempt(attempt);
        }

        if let Some(wait) = &request.apply_wait {
            self.begin("raft.apply_wait", trace, own_key.span_id(3), Some(root), &wait.period);
            self.int("read.index", wait.index);
            self.int("raft.applied_index", wait.applied);
            if wait.disk_ns > 0 {
                self.int("wait.apply_disk_ns", wait.disk_ns);
            }
            if !wait.has_entry {
                self.text("wait.state", "replication");
            }
        }
        if let Some(period) = &request.storage_read {
            self.begin("raft.storage_read", trace, own_key.span_id(4), Some(root), period);
        }
    }

    fn describe_attempt(&mut self, attempt: &Attempt) {
        if let Some(call) = attempt.call {
            self.text("raft.role", role(call.is_leader));
            self.int(
                "wait.mailbox_ns",
                length(&(attempt.period.start..call.at_ns.min(attempt.period.end))),
            );
        }
        self.error(attempt.error);

        // The ack may be that of a later round, and so in another trace.
        if let Some(quorum) = &attempt.quorum {
            if Some(quorum.completed_by) != self.place.store {
                self.int("message.from_store", quorum.completed_by);
            }
            self.quorum(quorum);
        }
    }

    fn add_step(&mut self, step: &Step) {
        let Some(store) =
            self.place.store.filter(|_| !self.round_trips.repeated.contains(&step.key))
        else {
            return;
        };
        let (own, sender) = hops(step, store);

        self.begin("raft.step", step.key, step.key.hop_id(own), None, &(step.at_ns..step.at_ns));
        self.text("message.type", step.kind.name());
        self.int("message.from_store", step.from);
        if step.bytes > 0 {
            self.int("message.size_bytes", step.bytes);
        }
        self.unseen(step.unseen_ns);
        if let Some(quorum) = &step.quorum {
            self.quorum(quorum);
        }

        let kind =
            Attribute { key: self.shared(LINK_KIND), value: Value::Str(self.shared("message")) };
        let link = Link {
            trace_id: step.key.trace_id(),
            span_id: step.key.hop_id(sender),
            trace_state: ArcStr::default(),
            attributes: vec![kind],
            dropped_attributes: 0,
            flags: SAMPLED,
        };
        if let Some(span) = self.spans.last_mut() {
            span.links = vec![link];
        }
    }

    fn add_election(&mut self, election: &Election, end_ns: u64, key: TraceKey) {
        self.begin_root("raft.election", key, &(election.noticed_ns..end_ns));
        self.int(ELAPSED, length(&(election.since_ns..election.noticed_ns)));
        self.text("raft.reason", election.reason);
        if let Some(lost) = election.lost {
            self.int("message.from_store", lost);
        }
        if let Some(winner) = election.winner {
            self.int("raft.leader_id", winner.store);
            self.int("raft.term", winner.term);
        }
    }

    fn add_silence(&mut self, silence: &Silence, end_ns: u64, key: TraceKey) {
        self.begin_root("raft.silence", key, &(silence.noticed_ns..end_ns));
        self.int(ELAPSED, length(&(silence.since_ns..silence.noticed_ns)));
        self.text("raft.role", role(silence.is_leader));
        self.text("raft.peer_role", silence.peer_role());
        self.int("raft.voters", silence.voters);
        self.int("message.from_store", silence.peer);
        if let Some(kind) = silence.ended_by {
            self.text("message.type", kind.name());
        }
    }

    fn begin_root(&mut self, name: &'static str, key: TraceKey, period: &Period) {
        self.begin(name, key, key.span_id(0), None, period);
    }

    /// Appends a span with the IDs of the current replica.
    fn begin(
        &mut self,
        name: &'static str,
        trace: TraceKey,
        span_id: SpanId,
        parent: Option<SpanId>,
        period: &Period,
    ) {
        let start_ns =
            self.now.unix_ns.saturating_add(period.start).saturating_sub(self.now.monotonic_ns);
        let span = Span {
            trace_id: trace.trace_id(),
            span_id,
            parent_span_id: parent,
            flags: SAMPLED,
            name: self.shared(name),
            start_ns,
            end_ns: start_ns.saturating_add(length(period)),
            scope_name: self.shared(env!("CARGO_CRATE_NAME")),
            ..Span::default()
        };
        self.spans.push(span);

        if let Some(store) = self.place.store {
            self.int("raft.store_id", store);
        }
        if let Some(group) = self.place.group {
            self.int("raft.region_id", group);
        }
    }

    fn quorum(&mut self, quorum: &Quorum) {
        self.int("quorum.completed_by", quorum.completed_by);
        self.set("quorum.voters", Value::Str(quorum.voters().into()));
        if let Some(missing) = quorum.missing() {
            self.set("quorum.missing", Value::Str(missing.into()));
        }
    }

    fn unseen(&mut self, unseen_ns: u64) {
        if unseen_ns >= MIN_UNSEEN_NS {
            self.int(UNSEEN, unseen_ns);
        }
    }

    fn usage(&mut self, usage: Option<ThreadUsage>) {
        let Some(ThreadUsage { cpu, run_queue }) = usage else { return };
        self.int("thread.cpu_ns", cpu.as_nanos());
        if let Some(run_queue) = run_queue {
            self.int("thread.run_queue_ns", run_queue.as_nanos());
        }
    }

    fn error(&mut self, error: Option<&'static str>) {
        let Some(error) = error else { return };
        self.text("error.type", error);

        let status = Status::Error(self.shared(error));
        if let Some(span) = self.spans.last_mut() {
            span.status = status;
        }
    }

    fn int(&mut self, key: &'static str, number: impl TryInto<i64>) {
        self.set(key, Value::Int(attribute(number)));
    }

    fn text(&mut self, key: &'static str, text: &'static str) {
        let value = Value::Str(self.shared(text));
        self.set(key, value);
    }

    fn set(&mut self, key: &'static str, value: Value) {
        let key = self.shared(key);
        if let Some(span) = self.spans.last_mut() {
            span.attributes.push(Attribute { key, value });
        }
    }

    fn shared(&mut self, text: &'static str) -> ArcStr {
        self.texts.entry(text).or_insert_with(|| text.into()).clone()
    }
}

/// Returns the name of the span that an unfinished request waits in.
fn open_wait(request: &RequestFact, attempt_name: &'static str) -> Option<&'static str> {
    let waits = [
        ("raft.storage_read", request.storage_read.as_ref()),
        ("raft.apply_wait", request.apply_wait.as_ref().map(|wait| &wait.period)),
        (attempt_name, request.attempt.as_ref().map(|attempt| &attempt.period)),
    ];
    let is_open = |period: &Period| period.end == request.period.end;
    waits.into_iter().find(|(_, period)| period.is_some_and(is_open)).map(|(name, _)| name)
}
