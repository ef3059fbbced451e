//! The peer's entry point on the Raft thread: handles its mailbox in order, then collects the
//! resulting Ready.

use std::time::Duration;

use crate::clock::Instant;
use crate::engine::Engine;
use crate::error::{Error, reason};
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::hibernate::WokenBy;
use crate::peer::round::Written;
use crate::request::callback::{Callback, RaftCommand};
use crate::request::checks::{check_flashback, check_region_epoch, check_term};
use crate::request::{Body, RaftCmdRequest, ReadCommand, RequestHeader};
use crate::router::mailbox::MAILBOX;
use crate::router::message::{CasualMessage, PeerMsg};
use crate::trace::context::{HandOver, TraceContext};
use crate::trace::spans::{continued_span, function_spans_enabled, round_span};
use crate::trace::thread_log::WaitParts;

/// The driver's state for one region.
pub struct PeerFsm<E: Engine> {
    pub peer: Peer<E>,
    /// Messages have arrived since the last Ready was collected.
    pub has_ready: bool,
}

/// A peer paired with its context for one poll round.
pub(crate) struct PeerFsmDelegate<'a, E: Engine> {
    pub(crate) fsm: &'a mut PeerFsm<E>,
    pub(crate) ctx: &'a mut PollContext<E>,
}

/// When a command was dequeued, and its time in the mailbox.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Dequeued {
    pub(crate) at: Instant,
    pub(crate) mailbox_wait: Duration,
    /// The activity of the Raft threads during that wait.
    pub(crate) parts: WaitParts,
}

impl<E: Engine> PeerFsmDelegate<'_, E> {
    /// Handles a batch of mailbox messages.
    pub(crate) fn handle_msgs(&mut self, messages: &mut Vec<PeerMsg<E::Snapshot>>) {
        for message in messages.drain(..) {
            if self.fsm.peer.is_gone {
                reject_after_destroy(&self.fsm.peer, message);
                continue;
            }
            let Some(message) = self.fsm.peer.filter_if_frozen(self.ctx, message) else { continue };
            self.fsm.has_ready = true;
            let reason = self.fsm.peer.election_reason(&message);
            match message {
                PeerMsg::RaftCommand(command) => {
                    self.fsm.peer.wake(self.ctx, WokenBy::Request);
                    self.handle_command(*command);
                }
                PeerMsg::RaftMessage(message) => self.fsm.peer.on_raft_message(self.ctx, *message),
                PeerMsg::ApplyRes(result) => self.fsm.peer.post_apply(self.ctx, result),
                PeerMsg::Persisted => self.fsm.peer.on_persist_ready(self.ctx),
                PeerMsg::Tick => self.on_tick(),
                PeerMsg::Casual(casual) => self.on_casual(casual),
            }
            self.fsm.peer.watch_leader(self.ctx, reason);
            self.fsm.peer.choose_commit_broadcast(&self.ctx.config);
            self.fsm.peer.redraw_election_timeout(&self.ctx.config);
        }
    }

    fn handle_command(&mut self, command: RaftCommand<E::Snapshot>) {
        let at = self.ctx.monotonic_raw_now();
        let mailbox_wait = at.saturating_since(command.sent_at);
        let parts = self.ctx.log.split(command.sent_at, at);
        let dequeued = Dequeued { at, mailbox_wait, parts };
        if command.is_expired(at) {
            // The caller has timed out. Serving it would only delay other requests (rule N5).
            return command.fail_expired(at, self.fsm.peer.term());
        }
        self.propose_raft_command(command, dequeued);
    }

    /// Validates a command against the peer's state and proposes it.
    pub(crate) fn propose_raft_command(
        &mut self,
        command: RaftCommand<E::Snapshot>,
        dequeued: Dequeued,
    ) {
        if let Err(error) = self.pre_propose_raft_command(&command.request) {
            let term = self.fsm.peer.term();
            return command.callback.fail(error, term);
        }
        self.fsm.peer.propose(self.ctx, command, dequeued);
    }

    /// Checks store, peer, role, witness, flashback, term and epoch.
    fn pre_propose_raft_command(&self, request: &RaftCmdRequest) -> Result<(), Error> {
        let (peer, header) = (&self.fsm.peer, &request.header);
        let region = peer.region();
        if header.store_id != self.ctx.store_id {
            return Err(Error::StoreNotMatch {
                expected: header.store_id,
                found: self.ctx.store_id,
            });
        }
        if header.peer_id != peer.meta.peer_id() {
            return Err(Error::PeerNotMatch {
                region: region.region_id(),
                expected: header.peer_id,
                found: peer.meta.peer_id(),
            });
        }
        let allows_replica_read = header.replica_read || is_read_index(request);
        if !peer.is_leader() && !allows_replica_read {
            let (region, leader) = (region.region_id(), peer.leader());
            return Err(Error::NotLeader { region, leader });
        }
        if peer.meta.is_witness && request.read().is_some() {
            return Err(Error::IsWitness(region.region_id()));
        }
        if !peer.is_initialized() || peer.is_handling_snapshot() {
            let (region, reason) = (region.region_id(), reason::WAITS_FOR_SNAPSHOT);
            return Err(Error::DataIsNotReady { region, reason });
        }
        if peer.wait_data && request.read().is_some() {
            let (region, reason) = (region.region_id(), reason::WAITS_FOR_DATA);
            return Err(Error::DataIsNotReady { region, reason });
        }
        check_flashback(request, region)?;
        check_term(header, peer.term())?;
        check_region_epoch(header, region)
    }

    fn on_tick(&mut self) {
        let peer = &mut self.fsm.peer;
        // The message of the log writer may have met a full mailbox, or a frozen peer.
        peer.on_persist_ready(self.ctx);
        peer.election_waits.tick();
        peer.watch_tick(self.ctx);
        let hibernating = peer.hibernate_on_tick(self.ctx);
        if !hibernating {
            if peer.is_log_ready_for_election() {
                peer.raft_group.tick();
            }
            peer.retry_pending_reads(self.ctx);
        }
        peer.fail_expired_commands(self.ctx);
        peer.report_leadership(self.ctx);
        peer.forget_aborted_transfer();
        peer.transfer_leader_if_witness();
        peer.check_merge(self.ctx);
        peer.check_stale_peer(self.ctx);
        peer.leave_joint_configuration(self.ctx);
        peer.compact_if_needed(self.ctx);
        peer.check_incoming_snapshot(self.ctx);
        peer.check_outgoing_snapshot(self.ctx);
        // A hibernating region serves no reads, so its lease may expire.
        if self.ctx.config.renew_lease_by_tick && !hibernating {
            // An idle leader's renewals would fill a recording, so they have no trace.
            self.renew_lease_if_needed(None);
        }
    }

    fn on_casual(&mut self, casual: CasualMessage) {
        self.fsm.peer.wake(self.ctx, WokenBy::Request);
        match casual {
            CasualMessage::RenewLease { trace } => {
                let advance = self.ctx.config.renew_advance();
                let lease = &mut self.fsm.peer.leader_lease;
                if !lease.needs_renewal(self.ctx.now, advance) {
                    // The remote lease lags behind the real bound.
                    lease.refresh_remote();
                }
                self.renew_lease_if_needed(trace);
            }
            CasualMessage::QueryRegionLeaderResp { leader } => {
                self.fsm.peer.wake_up(self.ctx, leader);
            }
            CasualMessage::RequestMerge(merge_request) => {
                self.fsm.peer.wake(self.ctx, WokenBy::Request);
                self.fsm.peer.on_merge_request(self.ctx, *merge_request);
            }
            CasualMessage::CatchUp(catch_up) => self.fsm.peer.catch_up(self.ctx, *catch_up),
            CasualMessage::CaughtUp { source, commit } => {
                self.fsm.peer.on_source_caught_up(self.ctx, source, commit);
            }
            CasualMessage::Superseded { by } => self.fsm.peer.end_superseded(self.ctx, by),
            CasualMessage::Merged { into } => self.fsm.peer.end_merged(self.ctx, into),
            CasualMessage::Freeze { by, request } => self.fsm.peer.freeze(self.ctx, by, request),
            CasualMessage::Frozen { source, request } => {
                self.fsm.peer.on_source_frozen(self.ctx, source, request);
            }
            CasualMessage::Unfreeze | CasualMessage::Wake => {}
            CasualMessage::Campaign => self.fsm.peer.campaign(self.ctx),
        }
    }

    /// Renews a lease that is about to expire, with an internal ReadIndex request (mode 15, rule
    /// L17).
    fn renew_lease_if_needed(&mut self, trace: Option<TraceContext>) {
        let span = continued_span!(
            "renew_lease_if_needed",
            "Peer",
            "PeerFsmDelegate::renew_lease_if_needed",
            self.ctx,
            trace,
            HandOver::Mailbox,
            MAILBOX
        );
        let _entered = span.enter();

        let peer = &self.fsm.peer;
        let ends_soon =
            peer.leader_lease.needs_renewal(self.ctx.now, self.ctx.config.renew_advance());
        let awaits_quorum = peer.pending_reads.has_unresolved();
        let committed_in_term = peer.raft_group.raft.commit_to_current_term();
        let is_needed = peer.is_leader() && ends_soon && !awaits_quorum && committed_in_term;
        if !is_needed {
            return;
        }

        let header = RequestHeader {
            region_id: peer.region_id(),
            peer_id: peer.meta.peer_id(),
            store_id: self.ctx.store_id,
            epoch: peer.region().epoch,
            read_quorum: true,
            ..RequestHeader::default()
        };
        let request = RaftCmdRequest { header, body: Body::Read(ReadCommand::Renew) };
        let (sent_at, callback) = (self.ctx.now, Callback::none());
        let command = RaftCommand { request, callback, sent_at, trace: None, deadline: None };
        let (mailbox_wait, parts) = (Duration::ZERO, WaitParts::default());
        let dequeued = Dequeued { at: sent_at, mailbox_wait, parts };
        self.fsm.peer.propose(self.ctx, command, dequeued);
        self.fsm.peer.watch_renewal(self.ctx, &span);
    }

    /// Handles the peer's Ready, if there is one. Returns true if its writes must be persisted and
    /// [`PeerFsmDelegate::post_write`] called.
    pub(crate) fn collect_ready(&mut self) -> bool {
        let peer = &mut self.fsm.peer;
        if !std::mem::take(&mut self.fsm.has_ready) || !peer.raft_group.has_ready() {
            return false;
        }
        // Trace a Ready only if reads are waiting for it. An idle leader's renewals would fill a recording.
        let span = if !function_spans_enabled() || !peer.pending_reads.has_callers() {
            tracing::Span::none()
        } else {
            round_span!(
                "collect_ready",
                "Peer",
                "PeerFsmDelegate::collect_ready",
                self.ctx.store_id
            )
        };
        let _entered = span.enter();
        peer.handle_raft_ready_append(self.ctx);
        true
    }

    /// Continues after the writes of the last Ready are persisted, or handed to the log writer.
    pub(crate) fn post_write(&mut self, written: &Written) {
        if self.fsm.peer.is_gone {
            // raft-rs expects the leader to be a member, which a removed peer no longer is.
            return;
        }
        match written {
            Written::Done => self.fsm.peer.on_persisted(self.ctx),
            Written::Submitted(write) => self.fsm.peer.on_submitted(self.ctx, write.as_ref()),
        }
        self.fsm.peer.redraw_election_timeout(&self.ctx.config);
        // In a single-voter group, persisting an entry commits it.
        self.fsm.has_ready |= self.fsm.peer.raft_group.has_ready();
    }
}

/// Fails a command that arrives in the round in which its peer was destroyed (rule N3).
fn reject_after_destroy<E: Engine>(peer: &Peer<E>, message: PeerMsg<E::Snapshot>) {
    if let PeerMsg::RaftCommand(command) = message {
        command.callback.fail(Error::RegionNotFound(peer.region_id()), peer.term());
    }
}

fn is_read_index(request: &RaftCmdRequest) -> bool {
    matches!(request.read(), Some(ReadCommand::ReadIndex))
}
