//! Records the elections of a Raft group and its silent peers, as `raft.election` and `raft.silence`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raft::eraftpb::{Message, MessageType};
use raft::{CAMPAIGN_TRANSFER, INVALID_ID, Raft, StateRole, Storage};
use tracing::field::Empty;
use tracing::{Span, info_span};

use crate::attribute;

/// A lasting state gets a new span this often, because only ended spans are exported. It is the batch
/// delay of the OTLP exporter.
const SPAN_LIFETIME: Duration = Duration::from_secs(1);

/// A node at one moment, with the IDs that its spans have.
pub(crate) struct Observed<'a, T: Storage> {
    pub(crate) raft: &'a Raft<T>,
    pub(crate) group_id: Option<i64>,
    pub(crate) store_ids: Option<&'a (dyn Fn(u64) -> u64 + Send + Sync)>,
    pub(crate) now: Instant,
}

impl<T: Storage> Observed<'_, T> {
    fn store(&self, raft_id: u64) -> i64 {
        attribute(self.store_ids.map_or(raft_id, |store_of| store_of(raft_id)))
    }
}

/// What one node has seen of its group.
#[derive(Default)]
pub(crate) struct GroupFacts {
    /// The leader's Raft ID and its term.
    leader: Option<(u64, u64)>,
    election: Option<Election>,
    /// The peers that owe this node a message, by Raft ID.
    contacts: BTreeMap<u64, Contact>,
}

struct Election {
    state: Ongoing,
    lost: Option<u64>,
    reason: &'static str,
}

struct Contact {
    /// The time since its last message.
    silence: Ongoing,
    quiet_ticks: usize,
    /// The role of this node.
    role: &'static str,
}

/// A state that has begun, with its latest span and the start of that.
struct Ongoing {
    since: Instant,
    span: Option<(Span, Instant)>,
}

impl Ongoing {
    fn new(since: Instant) -> Ongoing {
        Ongoing { since, span: None }
    }

    /// Returns a recent span. `start` makes one from the nanoseconds that the state has lasted.
    fn record(&mut self, now: Instant, start: impl FnOnce(i64) -> Span) -> &Span {
        self.span.take_if(|(_, started)| now.saturating_duration_since(*started) >= SPAN_LIFETIME);
        let elapsed_ns = attribute(now.saturating_duration_since(self.since).as_nanos());
        &self.span.get_or_insert_with(|| (start(elapsed_ns), now)).0
    }
}

impl Election {
    fn record<T: Storage>(&mut self, node: &Observed<'_, T>) -> &Span {
        self.state.record(node.now, |elapsed_ns| {
            info_span!(
                parent: None, "raft.election",
                raft.store_id = node.store(node.raft.id),
                raft.region_id = node.group_id,
                raft.elapsed_ns = elapsed_ns,
                raft.reason = self.reason,
                message.from_store = self.lost.map(|id| node.store(id)),
                raft.leader_id = Empty,
                raft.term = Empty,
            )
        })
    }
}

/// Returns the `raft.reason` of the election, should this message make its receiver lose its leader.
pub(crate) fn election_reason(message: &Message) -> &'static str {
    match message.get_msg_type() {
        MessageType::MsgTimeoutNow => "transfer",
        MessageType::MsgRequestVote if message.context[..] == *CAMPAIGN_TRANSFER => "transfer",
        _ => "higher_term",
    }
}

impl GroupFacts {
    /// Ends the silence of a sender, if this is the message that was due.
    pub(crate) fn on_received(&mut self, message: &Message, now: Instant) {
        let kind = match message.get_msg_type() {
            MessageType::MsgHeartbeat => "heartbeat",
            MessageType::MsgHeartbeatResponse => "heartbeat_response",
            MessageType::MsgAppend => "append",
            MessageType::MsgAppendResponse => "append_response",
            _ => return,
        };
        let Some(contact) = self.contacts.get_mut(&message.from) else { return };

        if let Some((span, _)) = &contact.silence.span {
            span.record("message.type", kind);
        }
        (contact.silence, contact.quiet_ticks) = (Ongoing::new(now), 0);
    }

    /// Records a change of leader or term. Call it after each tick and each message.
    pub(crate) fn watch_leader<T: Storage>(
        &mut self,
        node: &Observed<'_, T>,
        reason: &'static str,
    ) {
        let current = (node.raft.leader_id, node.raft.term);
        if self.leader == Some(current) {
            return;
        }

        let lost = self.leader.take().map(|(id, _)| id);
        let election = self.election.get_or_insert_with(|| {
            // By the span convention, an election counts from the last contact with the lost leader.
            let since = match lost.and_then(|id| self.contacts.get(&id)) {
                Some(contact) if reason == "timeout" => contact.silence.since,
                _ => node.now,
            };
            let reason = if lost.is_some() { reason } else { "start" };
            Election { state: Ongoing::new(since), lost, reason }
        });

        let span = election.record(node);
        if node.raft.leader_id != INVALID_ID {
            span.record("raft.leader_id", node.store(node.raft.leader_id));
            span.record("raft.term", attribute(node.raft.term));
            *self = GroupFacts { leader: Some(current), ..GroupFacts::default() };
        }
    }

    /// Records the peers whose heartbeat or ack is overdue. Call it before each tick.
    pub(crate) fn on_tick<T: Storage>(&mut self, node: &Observed<'_, T>) {
        let raft = node.raft;
        let is_leader = raft.state == StateRole::Leader;
        let role = if is_leader { "leader" } else { "follower" };

        // A leader expects acks from all members, and a follower heartbeats from its leader.
        self.contacts.retain(|id, _| raft.prs().get(*id).is_some());
        for (id, _) in raft.prs().iter() {
            if *id != raft.id && (is_leader || *id == raft.leader_id) {
                let contact = Contact { silence: Ongoing::new(node.now), quiet_ticks: 0, role };
                self.contacts.entry(*id).or_insert(contact);
            }
        }

        // The ticks of two nodes are out of phase by up to one.
        for (id, contact) in &mut self.contacts {
            contact.quiet_ticks += 1;
            if contact.quiet_ticks <= raft.heartbeat_timeout() + 1 {
                continue;
            }
            let voters = raft.prs().conf().voters();
            contact.silence.record(node.now, |elapsed_ns| {
                info_span!(
                    parent: None, "raft.silence",
                    raft.store_id = node.store(raft.id),
                    raft.region_id = node.group_id,
                    raft.elapsed_ns = elapsed_ns,
                    raft.role = contact.role,
                    raft.peer_role = if voters.contains(*id) { "voter" } else { "learner" },
                    raft.voters = attribute(voters.ids().len()),
                    message.from_store = node.store(*id),
                    message.type = Empty,
                )
            });
        }
    }
}
