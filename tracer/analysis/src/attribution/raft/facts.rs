//! The facts recorded in the spans of a read or write, from which the verdict takes its evidence.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, SpanId, SpanKind, TraceId, WaitState};

use crate::attribution::extensions;
use crate::attribution::raft::client_side::PoolTask;
use crate::attribution::raft::engine::EngineUse;
use crate::attribution::raft::errors::{is_cancellation, known_error};
use crate::attribution::raft::logged::{Logged, LoggedWaits};
use crate::attribution::raft::stages::{StageStep, Stages, sender};
use crate::prepare::roles::{Role, RoleMessageKind, neutral_role};
use crate::results::cause::Cause;
use crate::results::wait_labels::wait_label;

/// The kind of read that the caller requested, however it was served. Each has its own baseline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ReadKind {
    /// A leader read, served under the lease if possible.
    #[default]
    Leader,
    /// A read that always uses ReadIndex.
    Quorum,
    /// A follower read.
    Replica,
    /// A scan on any replica.
    Scan,
}

impl ReadKind {
    /// Returns the label used in tables and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            ReadKind::Leader => "leader",
            ReadKind::Quorum => "quorum",
            ReadKind::Replica => "replica",
            ReadKind::Scan => "scan",
        }
    }
}

/// A mailbox wait, and what the store's Raft threads did during it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MailboxWait {
    /// The store.
    pub store: Option<i64>,
    /// The wait, in nanoseconds.
    pub wait_ns: u64,
    /// The part that the threads spent on disk I/O, in nanoseconds, if recorded.
    pub disk_ns: Option<u64>,
    /// The part that they spent polling regions, in nanoseconds, if recorded.
    pub poller_ns: Option<u64>,
    /// The region that took most of that time.
    pub region: Option<i64>,
    /// Whether the message waited on its sender instead of in the receiver's mailbox.
    pub with_sender: bool,
}

/// The activity of a Raft thread during a mailbox wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ThreadActivity {
    /// Disk I/O.
    Disk,
    /// Polling regions.
    Poller,
    /// Off-CPU.
    Nobody,
    /// Not recorded.
    Unknown,
}

impl MailboxWait {
    fn in_mailbox<'a>(span: impl SpanView<'a>) -> Option<MailboxWait> {
        Some(MailboxWait {
            store: span.number(Key::Store),
            wait_ns: span.nanoseconds(Key::Mailbox)?,
            disk_ns: span.nanoseconds(Key::Disk),
            poller_ns: span.nanoseconds(Key::Poller),
            region: span.number(Key::PollerRegion),
            with_sender: false,
        })
    }

    /// Reads the delay of a message on its sender from the receiver's span.
    fn on_sender<'a>(span: impl SpanView<'a>) -> Option<MailboxWait> {
        Some(MailboxWait {
            store: span.number(Key::MessageFrom),
            wait_ns: span.nanoseconds(Key::MessageKept)?,
            disk_ns: span.nanoseconds(Key::MessageKeptDisk),
            poller_ns: span.nanoseconds(Key::MessageKeptPoller),
            region: None,
            with_sender: true,
        })
    }

    /// Returns the duration of a server span: the handler of an RPC responds when it ends.
    fn in_handler<'a>(span: impl SpanView<'a>) -> Option<MailboxWait> {
        (span.kind() == SpanKind::Server).then(|| MailboxWait {
            store: span.number(Key::Store),
            wait_ns: span.duration_ns(),
            with_sender: true,
            ..MailboxWait::default()
        })
    }

    /// Returns the thread's dominant activity and its time in nanoseconds.
    pub fn largest(&self) -> (ThreadActivity, u64) {
        let (Some(disk), Some(poller)) = (self.disk_ns, self.poller_ns) else {
            return (ThreadActivity::Unknown, self.wait_ns);
        };
        let off_cpu = self.wait_ns.saturating_sub(disk).saturating_sub(poller);
        let parts = [
            (ThreadActivity::Disk, disk),
            (ThreadActivity::Poller, poller),
            (ThreadActivity::Nobody, off_cpu),
        ];
        parts.into_iter().max_by_key(|(_, ns)| *ns).unwrap_or((ThreadActivity::Unknown, 0))
    }
}

/// A voter's ack of the heartbeat of a read, or of the append of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ack {
    /// The voter's store.
    pub store: i64,
    /// When the voter handled the leader's heartbeat, if its span is there.
    pub asked_ns: Option<u64>,
    /// The heartbeat's delay on the leader.
    pub kept_by_leader: Option<MailboxWait>,
    /// The heartbeat's wait in the voter's mailbox.
    pub at_voter: Option<MailboxWait>,
    /// The ack's delay on the voter.
    pub kept_by_voter: Option<MailboxWait>,
    /// When the leader handled the ack.
    pub at_ns: u64,
    /// The ack's wait in the leader's mailbox.
    pub at_leader: Option<MailboxWait>,
}

impl Ack {
    /// Iterates over the waits of the heartbeat and the ack, in time order.
    pub fn stays(&self) -> impl Iterator<Item = &MailboxWait> {
        [&self.kept_by_leader, &self.at_voter, &self.kept_by_voter, &self.at_leader]
            .into_iter()
            .flatten()
    }
}

/// The facts recorded in the spans of a read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The span of a traced request or attempt.
    pub span_id: SpanId,
    /// The store that served the read.
    pub store: Option<i64>,
    /// The region.
    pub region: Option<i64>,
    /// The kind of read.
    pub asked: ReadKind,
    /// The read mode that served it, `read.mode`; `write` for a traced write.
    pub mode: Option<ArcStr>,
    /// Why the local reader rejected it (`reject.reason`), or its first ReadIndex attempt failed.
    pub reject: Option<ArcStr>,
    /// The replica's Raft role when it received the read.
    pub role: Option<ArcStr>,
    /// The read's wait in the mailbox of its region.
    pub stay: Option<MailboxWait>,
    /// The sender and mailbox waits of a follower's ReadIndex request and its response, or the mailbox
    /// wait of a write's apply result.
    pub hop_stays: Vec<MailboxWait>,
    /// The part of the apply wait that went to fsyncs of the Raft log, in nanoseconds.
    pub apply_disk_ns: Option<u64>,
    /// The lease state on the Raft thread, or on a follower's leader.
    pub lease: Option<ArcStr>,
    /// The remaining lease time, in nanoseconds.
    pub lease_remaining_ns: Option<i64>,
    /// The source of the last lease renewal.
    pub lease_renewed_by: Option<ArcStr>,
    /// The batch leader: the read whose ReadIndex round this one joined.
    pub batch_leader: Option<(TraceId, SpanId)>,
    /// Whether it was batched with an in-flight lease renewal.
    pub joined_renewal: bool,
    /// The number of recorded reads in its ReadIndex batch; zero if it needed no quorum.
    pub batch: usize,
    /// The read that it was queued behind.
    pub in_front: Option<(TraceId, SpanId)>,
    /// The acks that the leader handled for it, earliest first.
    pub acks: Vec<Ack>,
    /// When the leader handled each ReadIndex request of the follower for this read.
    pub read_index_requests_ns: Vec<u64>,
    /// The leader that handled a follower's ReadIndex request or forwarded proposal.
    pub leader: Option<i64>,
    /// The read index.
    pub read_index: Option<i64>,
    /// The applied index when the Raft thread received the read.
    pub applied_index: Option<i64>,
    /// The log index that the request is ordered at: that of a write, or the applied index of a read's snapshot.
    pub log_index: Option<i64>,
    /// For a read that shares a snapshot, the time since its batch arrived, in nanoseconds.
    pub batch_age_ns: Option<u64>,
    /// The recorded number of a later attempt.
    pub attempt_number: Option<u32>,
    /// Whether the analysis has found that a read missed an acknowledged write.
    pub has_missed_write: bool,
    /// Whether the lease had run out while the region hibernated.
    pub has_hibernated: bool,
    /// The longest task during its waits in a read pool.
    pub pool_task: Option<Box<PoolTask>>,
    /// The engine's work, if any.
    pub engine: Option<EngineUse>,
    /// The error message.
    pub error: Option<ArcStr>,
    /// The kind of that error, `error.type`.
    pub error_type: Option<ArcStr>,
    /// For a read that was recorded unfinished: its most recently started open span.
    pub waits_in: Option<ArcStr>,
    /// The last recorded stage, and its store.
    pub last: Option<(ArcStr, Option<i64>)>,
    /// The log entry, for a read from a log.
    pub logged: Option<Box<Logged>>,
    /// The waits, if that log itemizes them. For a traced read, those in a read pool and in its client.
    pub waits: Option<Box<LoggedWaits>>,
    /// The version of the store that wrote the log, if known.
    pub version: Option<ArcStr>,
}

impl Facts {
    /// Returns the advice for `cause`. For a read from a log, it is specific to the store and its version.
    pub fn next_step(&self, cause: Cause) -> &'static str {
        self.advice(cause)
    }

    pub fn advice(&self, cause: Cause) -> &'static str {
        if let (Some(advice), None) = (cause.traced_advice(), &self.logged) {
            return advice;
        }

        let cause = cause.counted_as();
        if self.specific_cause(cause) == Cause::Cancelled {
            return Cause::Cancelled.next_step();
        }
        extensions::logs().next_step(self, cause).unwrap_or(cause.next_step())
    }

    /// Returns the name of a wait state in this request.
    pub fn wait_label(&self, state: WaitState) -> &'static str {
        let own =
            self.client_side_label(state).or_else(|| extensions::logs().wait_label(self, state));
        own.unwrap_or_else(|| wait_label(state))
    }

    /// Whether the request is a write, from a trace or from a log.
    pub fn is_write(&self) -> bool {
        self.logged.as_ref().map_or_else(|| self.is_traced_write(), |logged| logged.is_write)
    }

    pub(crate) fn is_traced_write(&self) -> bool {
        self.logged.is_none() && self.mode.as_deref() == Some(WRITE)
    }

    /// If the request failed, returns its `error.type` or, without one, its error message.
    pub fn error_name(&self) -> Option<&str> {
        let message = self.error.as_deref()?;
        Some(self.error_type.as_deref().unwrap_or(message))
    }

    /// Whether the client went away before the response.
    pub(crate) fn is_cancelled(&self) -> bool {
        self.error_type.as_deref().is_some_and(is_cancellation)
    }

    pub(crate) fn new<'a, V: SpanView<'a>>(root: V, stages: &Stages<V>) -> Facts {
        let text = |span: Option<V>, key: Key| span?.text(key).cloned();
        let lease = stages.inspect.or(stages.lease_of_leader);
        let state = text(lease, Key::LeaseState);
        let reject = text(Some(root), Key::RejectReason);
        let forwarded =
            if stages.is_write { RoleMessageKind::Proposal } else { RoleMessageKind::ReadIndex };
        let requests = || stages.steps_of(forwarded);
        let hops = requests().chain(stages.steps_of(RoleMessageKind::ReadIndexResponse));
        let applied = stages.apply_reads.map(|(_, span)| span);
        let engine = EngineUse::from_span(root);
        let mode = if stages.is_write { Some(WRITE.into()) } else { text(Some(root), Key::Mode) };

        // The mode shows a follower read, also if `propose` was lost with its store.
        let is_replica = mode.as_deref().is_some_and(|mode| mode.starts_with("replica_"));
        let role =
            text(stages.propose, Key::Role).or_else(|| is_replica.then(|| "follower".into()));

        let has_joined = mode.as_deref() == Some("read_index_batched");
        let has_batch_leader =
            applied.is_some_and(|span| span.links().any(|link| link.kind == Some("batch")));
        let facts = Facts {
            span_id: root.span_id(),
            store: root.number(Key::Store),
            region: root.number(Key::Region),
            asked: match reject.as_deref() {
                _ if engine.is_some_and(|used| used.keys.is_some()) => ReadKind::Scan,
                Some("read_quorum") => ReadKind::Quorum,
                Some("replica_read") => ReadKind::Replica,
                _ => ReadKind::Leader,
            },
            mode,
            reject,
            role,
            stay: stages.propose.and_then(MailboxWait::in_mailbox),
            hop_stays: hops
                .flat_map(|step| [MailboxWait::on_sender(step), MailboxWait::in_mailbox(step)])
                .chain([applied.and_then(MailboxWait::in_mailbox)])
                .flatten()
                .collect(),
            apply_disk_ns: applied
                .or(stages.phase(Role::ApplyWait))
                .and_then(|span| span.nanoseconds(Key::ApplyDisk)),
            lease: state.as_deref().map(lease_label),
            lease_remaining_ns: lease.unwrap_or(root).number(Key::LeaseRemaining),
            lease_renewed_by: text(lease, Key::LeaseRenewedBy),
            batch_leader: None,
            joined_renewal: has_joined && !has_batch_leader && applied.is_some(),
            batch: 0,
            in_front: stages.apply_reads.and_then(|(_, span)| in_front(span)),
            acks: Vec::new(),
            read_index_requests_ns: requests().map(V::start_ns).collect(),
            leader: requests().find_map(|request| request.number(Key::Store)),
            read_index: applied
                .or(stages.phase(Role::ApplyWait))
                .and_then(|span| span.number(Key::ReadIndex)),
            applied_index: stages.propose.and_then(|span| span.number(Key::AppliedIndex)),
            log_index: root.number(if stages.is_write {
                Key::WriteIndex
            } else {
                Key::SnapshotIndex
            }),
            batch_age_ns: root.nanoseconds(Key::BatchAge),
            has_hibernated: text(stages.propose, Key::LeaseExpiredIn).as_deref()
                == Some("hibernation"),
            pool_task: None,
            attempt_number: root.number(Key::AttemptNumber).and_then(|it| u32::try_from(it).ok()),
            has_missed_write: false,
            engine,
            error: text(Some(root), Key::Error),
            error_type: text(Some(root), Key::ErrorType),
            waits_in: text(Some(root), Key::WaitsIn),
            logged: None,
            waits: None,
            version: None,
            last: stages.last.map(|span| (ArcStr::clone(span.name()), span.number(Key::Store))),
        };
        match neutral_role(root.name()) {
            Some(_) => facts.with_phases(root, stages),
            None => facts.with_open_wait(root, stages),
        }
    }

    /// Marks a read as unfinished if it went to the Raft thread, and has neither a mode nor an error.
    fn with_open_wait<'a, V: SpanView<'a>>(mut self, root: V, stages: &Stages<V>) -> Facts {
        let is_redirected = self.reject.is_some() && stages.route.is_some();
        let has_outcome =
            self.mode.is_some() || self.error.is_some() || stages.apply_reads.is_some();
        if is_redirected && !has_outcome && stages.retry.is_none() {
            self.waits_in.get_or_insert_with(|| root.name().clone());
        }
        self
    }

    /// Whether a read was rejected for the term in its header, which may be of any age.
    pub(crate) fn has_stale_term(&self) -> bool {
        self.first_error() == Some("stale_command") && self.role.is_none() && !self.is_write()
    }

    /// Whether its store rejected it for want of a leader, and no leader has a span of it.
    pub fn found_no_leader(&self) -> bool {
        self.first_error() == Some("no_leader") && self.read_index_requests_ns.is_empty()
    }

    /// Whether the store responded to its first attempt with a result.
    pub fn is_answered(&self) -> bool {
        self.first_error().is_none() && self.waits_in.is_none()
    }

    /// Returns the `error.type` of the attempt that made the caller retry, or else that of the request.
    pub fn first_error(&self) -> Option<&str> {
        match self.mode.as_deref() {
            Some(RETRIED) => self.reject.as_deref(),
            Some(WRITE) => self.reject.as_deref().or(self.error_type.as_deref()),
            _ => self.error_type.as_deref(),
        }
    }

    /// Whether an attempt failed, and its client made another.
    pub fn is_retried(&self) -> bool {
        match self.mode.as_deref() {
            Some(RETRIED) => true,
            Some(WRITE) => self.reject.is_some(),
            _ => false,
        }
    }

    /// Adds the facts of the neutral convention, which may be on the root or its children.
    fn with_phases<'a, V: SpanView<'a>>(mut self, root: V, stages: &Stages<V>) -> Facts {
        let attempt = stages.attempts().next_back();
        let spans = || attempt.into_iter().chain(stages.phase(Role::ApplyWait)).chain([root]);
        let number = |key| spans().find_map(|span| span.number(key));
        self.store = self.store.or_else(|| number(Key::Store));
        self.region = self.region.or_else(|| number(Key::Region));
        self.role = spans().find_map(|span| span.text(Key::Role).cloned());
        self.read_index = number(Key::ReadIndex);
        self.applied_index = number(Key::AppliedIndex);
        self.stay = attempt.and_then(MailboxWait::in_mailbox);
        if self.asked_leader() {
            self.asked = ReadKind::Replica;
        }
        if let Some(failed) = stages.failed_attempt() {
            self.reject = failed.text(Key::ErrorType).cloned();
            if !stages.is_write {
                self.mode = Some(RETRIED.into());
            }
        }
        self.mode = self.mode.or_else(|| attempt.map(|_| "read_index".into()));
        // A read fails with its last attempt, unless that was one of several concurrent ones.
        let is_confirmed = stages.attempts().any(|span| !span.has(Key::ErrorType));
        let last_error =
            attempt.filter(|_| !is_confirmed).and_then(|span| span.text(Key::ErrorType));
        let is_specific = |error: &&ArcStr| known_error(Some(error), "").is_some();
        self.error_type =
            last_error.filter(is_specific).or(self.error_type.as_ref()).or(last_error).cloned();
        let failed = root.has_failed().then(|| ArcStr::from("error status"));
        self.error = self.error.or_else(|| self.error_type.clone()).or(failed);
        self
    }

    /// Whether a follower served the read, through a ReadIndex request to its leader.
    pub fn asked_leader(&self) -> bool {
        self.role.as_deref().is_some_and(|role| role != "leader") && !self.is_stale_read()
    }

    /// Whether the leader answered a follower from its lease. A read that failed afterwards has no mode.
    pub fn has_lease_of_leader(&self) -> bool {
        match self.mode.as_deref() {
            Some(mode) => mode == "replica_lease",
            None => {
                self.asked_leader()
                    && self.lease.as_deref() == Some("valid")
                    && self.acks.is_empty()
            }
        }
    }

    /// Iterates over the mailbox waits of the read and of its ReadIndex messages.
    pub fn stays(&self) -> impl Iterator<Item = &MailboxWait> {
        self.stay.iter().chain(&self.hop_stays)
    }
}

/// Returns the lease state in lower case, without its type name.
fn lease_label(state: &str) -> ArcStr {
    state.trim_start_matches("LeaseState::").to_lowercase().into()
}

fn in_front<'a>(apply_reads: impl SpanView<'a>) -> Option<(TraceId, SpanId)> {
    let link = apply_reads.links().find(|link| link.kind == Some("head_of_line"))?;
    Some((link.trace_id, link.span_id))
}

/// Returns the acks of the heartbeats or appends in `stages`, earliest first.
pub(crate) fn acks<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    stages: &Stages<S::View<'a>>,
) -> Vec<Ack> {
    let (request, response) = match stages.is_write {
        true => (RoleMessageKind::Append, RoleMessageKind::AppendResponse),
        false => (RoleMessageKind::Heartbeat, RoleMessageKind::HeartbeatResponse),
    };
    let responses = stages.steps.iter().filter(|step| step.message == Some(response));
    let is_heartbeat = |step: &S::View<'a>| RoleMessageKind::from_span(*step) == Some(request);
    let has_one_round = stages.attempts().nth(1).is_none();
    let mut voters = Vec::new();
    let ack = |StageStep { at, span, .. }: &StageStep<S::View<'a>>| {
        let store = span.number(Key::MessageFrom)?;
        let is_first = has_one_round && !voters.contains(&store);
        voters.push(store);

        let cause = sender(assembly, *at);
        let heartbeat = cause.and_then(|at| assembly.traces().view(at)).filter(is_heartbeat);
        let mut heartbeats = stages.steps_of(request).take(MAX_SEARCHED);
        let earliest = heartbeats.find(|step| step.number(Key::Store) == Some(store));

        // If a voter's first ack answers a repeated heartbeat, the time was lost on the way back. And a
        // store that passes on the read's own context links no ack to its heartbeat.
        let heartbeat = if is_first { earliest.or(heartbeat) } else { heartbeat.or(earliest) };
        Some(Ack {
            store,
            asked_ns: heartbeat.map(|step| step.start_ns()),
            kept_by_leader: heartbeat.and_then(MailboxWait::on_sender),
            at_voter: heartbeat.and_then(MailboxWait::in_mailbox),
            kept_by_voter: MailboxWait::on_sender(*span)
                .or_else(|| MailboxWait::in_handler(heartbeat?)),
            at_ns: span.start_ns(),
            at_leader: MailboxWait::in_mailbox(*span),
        })
    };
    let mut acks: Vec<Ack> = responses.take(MAX_ACKS).filter_map(ack).collect();
    // The ack of another round may have confirmed the read, which then names only its voter.
    if let Some(attempt) = stages.attempts().next_back()
        && let Some(store) = attempt.number(Key::MessageFrom)
    {
        let at_ns = attempt.end_ns();
        let ack = Ack {
            store,
            asked_ns: None,
            kept_by_leader: None,
            at_voter: None,
            kept_by_voter: None,
            at_ns,
            at_leader: None,
        };
        acks.insert(acks.partition_point(|earlier| earlier.at_ns <= at_ns), ack);
    }
    acks
}

/// Maximum number of heartbeats searched for that of a voter: several rounds of any real group.
const MAX_SEARCHED: usize = 64;
/// Maximum number of acks per read. The earliest ones complete the quorum.
const MAX_ACKS: usize = 1_000;

/// The [`Facts::mode`] of a read with a failed `raft.read_index` span, or a `raft.retry`.
pub const RETRIED: &str = "read_index_retried";

/// The [`Facts::mode`](crate::attribution::raft::facts::Facts::mode) of a traced write.
pub(crate) const WRITE: &str = "write";
