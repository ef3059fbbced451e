//! The messages that one read or write waited for, with the times at which they left and arrived.

use raftlens_model::WaitState;

use super::attribution::Attribution;
use super::facts::{Ack, MailboxWait};
use crate::stats::periods::Period;

/// A directed link: the sending and the receiving store.
pub(crate) type LinkId = (i64, i64);

/// The time of one message between two stores. Its start is on the sender's clock, and its end on
/// the receiver's.
#[derive(Clone, Debug)]
pub(crate) struct Transit {
    pub(crate) link: LinkId,
    pub(crate) period: Period,
    /// Whether the start is the time of sending. Otherwise the period includes time on the sender.
    pub(crate) has_send_time: bool,
    /// Whether the end is the time of arrival. Otherwise the period includes the receiver's queue.
    pub(crate) has_arrival_time: bool,
}

/// One direction of a heartbeat or append round trip, from the span that caused the message to the
/// one that handled it.
pub(crate) struct Leg {
    pub(crate) period: Period,
    pub(crate) on_sender: Option<MailboxWait>,
    pub(crate) transit: Transit,
    pub(crate) in_mailbox: Option<MailboxWait>,
}

impl Leg {
    fn new(
        link: LinkId,
        period: Period,
        on_sender: Option<MailboxWait>,
        in_mailbox: Option<MailboxWait>,
    ) -> Leg {
        let [kept_ns, queued_ns] =
            [on_sender, in_mailbox].map(|wait| wait.map_or(0, |wait| wait.wait_ns));
        let transit = Transit {
            link,
            period: period.start.saturating_add(kept_ns)..period.end.saturating_sub(queued_ns),
            // Some stores record zero for a delay that they do not measure.
            has_send_time: kept_ns > 0,
            has_arrival_time: in_mailbox.is_some(),
        };
        Leg { period, on_sender, transit, in_mailbox }
    }
}

impl Ack {
    /// Returns both directions of the round trip that `leader` began at `start_ns`, if the voter's
    /// step is in the trace.
    pub(crate) fn legs(&self, leader: i64, start_ns: u64) -> Option<[Leg; 2]> {
        let asked_ns = self.asked_ns?;
        Some([
            Leg::new((leader, self.store), start_ns..asked_ns, self.kept_by_leader, self.at_voter),
            Leg::new(
                (self.store, leader),
                asked_ns..self.at_ns,
                self.kept_by_voter,
                self.at_leader,
            ),
        ])
    }
}

impl Attribution {
    /// Whether a follower served it, and its wait states do not separate the way to the leader.
    pub(crate) fn has_unsplit_hop(&self) -> bool {
        self.facts.asked_leader() && self.in_state_ns(WaitState::AskLeader) == 0
    }

    /// Returns the leader and the start of the request's round, if it has one of its own. A batched read
    /// has the acks of a round that began before it.
    pub(crate) fn own_round(&self) -> Option<(i64, u64)> {
        let facts = &self.facts;
        if facts.acks.is_empty() || facts.batch_leader.is_some() || facts.joined_renewal {
            return None;
        }
        facts.leader.or(facts.store).zip(self.round_start_ns())
    }

    /// Returns when the leader began the round of the last attempt, if that is known.
    pub(crate) fn round_start_ns(&self) -> Option<u64> {
        if self.has_unsplit_hop() {
            return self.facts.read_index_requests_ns.last().copied();
        }

        // An earlier attempt has failed, or has not reached the leader.
        let is_before = |state| matches!(state, WaitState::Backoff | WaitState::AskLeader);
        let before = self.shares.iter().rposition(|share| is_before(share.state));
        let mut shares = self.shares[before.unwrap_or(0)..].iter();
        let first = shares.find(|share| {
            let is_own_write = self.facts.is_write()
                && matches!(share.state, WaitState::WriterQueue | WaitState::WriterFsync);
            is_own_write
                || matches!(
                    share.state,
                    WaitState::Quorum | WaitState::RaftLog | WaitState::Agreement
                )
        });
        first.map(|share| share.from_ns)
    }

    /// Iterates over the first ack of each voter from `start_ns` on. Later ones answer retransmissions.
    /// An ack without its heartbeat may be that of another round, and does not hide the request's own.
    pub(crate) fn first_acks(&self, start_ns: u64) -> impl Iterator<Item = &Ack> {
        /// Maximum number of acks that are searched: several rounds of any real group.
        const MAX_ACKS: usize = 64;

        let acks = &self.facts.acks[self.facts.acks.partition_point(|ack| ack.at_ns < start_ns)..];
        let numbered = acks.iter().take(MAX_ACKS).enumerate();
        numbered
            .filter(|(at, ack)| {
                acks[..*at].iter().all(|earlier| {
                    earlier.store != ack.store
                        || earlier.asked_ns.is_none() && ack.asked_ns.is_some()
                })
            })
            .map(|(_, ack)| ack)
    }

    /// Returns the time from a follower's last ReadIndex request to its response, if no quorum was part of that.
    pub(crate) fn lease_round_trip(&self) -> Option<Period> {
        if self.facts.mode.as_deref() != Some("replica_lease") {
            return None;
        }

        let asked = self.shares.iter().rposition(|share| share.state == WaitState::AskLeader)?;
        let response =
            self.shares[asked..].iter().find(|share| share.state == WaitState::LeaderAnswer)?;

        // Like a heartbeat round, it begins before its message leaves the sender.
        let on_sender =
            self.shares[..asked].last().filter(|share| share.state == WaitState::HopMailbox);
        Some(on_sender.unwrap_or(&self.shares[asked]).from_ns..response.to_ns)
    }

    /// Returns the message between a follower and its leader that a period in `state` stands for.
    pub(crate) fn hop(&self, state: WaitState, period: Period) -> Option<Transit> {
        let (follower, leader) = self.facts.store.zip(self.facts.leader)?;
        let link = match state {
            WaitState::AskLeader => (follower, leader),
            WaitState::LeaderAnswer => (leader, follower),
            _ => return None,
        };

        let stays = &self.facts.hop_stays;
        Some(Transit {
            link,
            period,
            has_send_time: stays
                .iter()
                .any(|wait| wait.with_sender && wait.store == Some(link.0) && wait.wait_ns > 0),
            has_arrival_time: stays
                .iter()
                .any(|wait| !wait.with_sender && wait.store == Some(link.1)),
        })
    }
}
