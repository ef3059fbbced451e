//! Proposes writes and admin commands, and responds once they are applied.

use std::ops::Range;

use prost::Message as _;

use crate::apply::{Applied, split_region};
use crate::clock::Instant;
use crate::engine::{Engine, Family, check_key};
use crate::error::Error;
use crate::ids::RegionId;
use crate::peer::context::PollContext;
use crate::peer::write_spans::TracedWrite;
use crate::peer::{Peer, Proposal, ProposalKind};
use crate::peer_storage::load_region_state;
use crate::region::{PeerMeta, PeerRole};
use crate::request::admin::{AdminCommand, Split};
use crate::request::callback::{RaftCommand, WriteResponse};
use crate::request::checks::{check_entry_size, check_mutations};
use crate::request::region_snapshot::check_key_in_region;
use crate::request::{Body, COMMIT_MERGE_CONTEXT, CommandOrigin, LogCommand, RaftCmdRequest};
use crate::trace::spans::{enter_function, function_span};

/// Whether a peer can be the target of a leader transfer: a voter with data.
fn may_lead(peer: &PeerMeta) -> bool {
    matches!(peer.role(), PeerRole::Voter | PeerRole::IncomingVoter) && !peer.is_witness
}

/// The [`ProposalKind`] of a request.
fn kind_of(request: &RaftCmdRequest) -> ProposalKind {
    match &request.body {
        Body::Admin(AdminCommand::Split(_)) => ProposalKind::Split,
        Body::Admin(AdminCommand::PrepareMerge(_)) => ProposalKind::PrepareMerge,
        _ => ProposalKind::Normal,
    }
}

impl<E: Engine> Peer<E> {
    /// Proposes a write or admin command. The response is sent after apply (rule T5).
    pub(crate) fn propose_entry(
        &mut self,
        ctx: &PollContext<E>,
        command: RaftCommand<E::Snapshot>,
    ) {
        let _span = enter_function!("propose_entry", "Peer", "Peer::propose_entry");
        if matches!(command.request.body, Body::Write(_))
            && let Err(error) = ctx.disk_space.check()
        {
            return command.callback.fail(error, self.term());
        }
        let proposed = match &command.request.body {
            Body::Admin(AdminCommand::ChangePeers(change)) => {
                self.propose_change_peers(ctx, change)
            }
            _ => {
                let encoded = self.encode(ctx, &command.request);
                encoded.and_then(|data| self.propose_data(Vec::new(), data))
            }
        };
        match proposed {
            Ok(index) => self.proposals.push_back(Proposal {
                index,
                term: self.term(),
                // Start of the poll round, before the entry was passed to raft-rs (rule L1).
                propose_time: ctx.now,
                kind: kind_of(&command.request),
                traced: TracedWrite::new(ctx, &command),
                command: Some(command),
            }),
            Err(error) => command.callback.fail(error, self.term()),
        }
    }

    /// Proposes a no-op whose commit renews a suspect lease (rule L5), unless one is in flight.
    pub(crate) fn propose_empty_entry(&mut self, ctx: &PollContext<E>) {
        let last_index = self.raft_group.raft.raft_log.last_index();
        let in_flight = self
            .proposals
            .back()
            .is_some_and(|last| last.command.is_none() && last.index == last_index);
        if in_flight {
            return;
        }
        // raft-rs drops proposals during a leader transfer. The next read retries.
        if let Ok(index) = self.propose_data(Vec::new(), Vec::new()) {
            let (term, propose_time) = (self.term(), ctx.now);
            let kind = ProposalKind::Normal;
            self.proposals.push_back(Proposal::internal(index, term, propose_time, kind));
        }
    }

    /// Starts a leader transfer and responds without waiting for it to complete.
    pub(crate) fn propose_transfer_leader(
        &mut self,
        ctx: &PollContext<E>,
        command: RaftCommand<E::Snapshot>,
    ) {
        let _span =
            enter_function!("propose_transfer_leader", "Peer", "Peer::propose_transfer_leader");
        if let Body::TransferLeader(to) = command.request.body {
            if !self.region().peer(to).is_some_and(may_lead) {
                let region = self.region_id();
                let reason =
                    format!("peer {to} has no vote or no data, so it cannot be the leader");
                return command.callback.fail(Error::InvalidAdmin { region, reason }, self.term());
            }
            self.raft_transfer_leader(ctx, to.0);
        }
        let index = self.storage().commit_index();
        command.callback.invoke_write(WriteResponse { result: Ok(index), trace: command.trace });
    }

    /// raft-rs drops all proposals from now on, and sends `MsgTimeoutNow` once the target has the whole log.
    fn raft_transfer_leader(&mut self, ctx: &PollContext<E>, to: u64) {
        let span = function_span!("transfer_leader", "raft-rs", "RawNode::transfer_leader");
        let _entered = span.enter();
        self.raft_group.transfer_leader(to);
        self.trace_transfer(ctx, &span, self.term() + 1);
    }

    /// Runs on every tick. A witness can be elected because it may be the only peer with the whole
    /// log. It cannot serve reads, so it transfers leadership to a peer with data.
    pub(crate) fn transfer_leader_if_witness(&mut self) {
        let raft = &self.raft_group.raft;
        if !self.meta.is_witness || !self.is_leader() || raft.lead_transferee.is_some() {
            return;
        }
        let others = self.region().peers.iter().filter(|peer| may_lead(peer));
        let matched =
            |peer: &&PeerMeta| raft.prs().get(peer.id).map_or(0, |progress| progress.matched);
        if let Some(next) = others.max_by_key(matched).map(|peer| peer.id) {
            self.raft_group.transfer_leader(next);
        }
    }

    fn encode(&self, ctx: &PollContext<E>, request: &RaftCmdRequest) -> Result<Vec<u8>, Error> {
        if let Some(target) = self.merging.prepared.as_ref().map(|merge| merge.target.region_id()) {
            return Err(Error::RegionMerging { region: self.region_id(), target });
        }
        let mut log = LogCommand { epoch: request.header.epoch, ..LogCommand::default() };
        let origin = match request.header.flashback {
            true => CommandOrigin::Flashback,
            false => CommandOrigin::Client,
        };
        match &request.body {
            Body::Write(mutations) => {
                for mutation in mutations {
                    check_key_in_region(&mutation.key, self.region())?;
                }
                check_mutations(mutations)?;
                log.mutations.clone_from(mutations);
                log.origin = origin as i32;
            }
            Body::Admin(AdminCommand::Split(split)) => {
                // Apply would fail with the same error; failing here saves a log entry.
                split_region(self.region(), split)?;
                self.check_pieces(ctx, split)?;
                log.origin = origin as i32;
                log.admin = Some(AdminCommand::Split(split.clone()));
            }
            Body::Admin(AdminCommand::PrepareMerge(prepare)) => {
                let prepare = self.complete_prepare_merge(ctx, prepare)?;
                log.origin = origin as i32;
                log.admin = Some(AdminCommand::PrepareMerge(prepare));
            }
            Body::Admin(
                admin @ (AdminCommand::CommitMerge(_)
                | AdminCommand::RollbackMerge(_)
                | AdminCommand::CompactLog(_)),
            ) => {
                let reason = format!(
                    "{} is an internal command that only its replicas propose",
                    admin.as_str()
                );
                return Err(Error::InvalidAdmin { region: self.region_id(), reason });
            }
            Body::Admin(admin) => log.admin = Some(admin.clone()),
            Body::Read(_) | Body::TransferLeader(_) => {}
        }
        Ok(log.encode_to_vec())
    }

    /// Validates the new regions of a split. This cannot run on apply, where each store would need
    /// to know all the others.
    fn check_pieces(&self, ctx: &PollContext<E>, split: &Split) -> Result<(), Error> {
        let region = self.region_id();
        for piece in &split.pieces {
            check_key(Family::Data, &piece.split_key)?;
            let id = RegionId(piece.region_id);
            let exists = load_region_state(&ctx.engine, id)?.is_some();
            if exists || !ctx.pd.reserve_id(id, region) {
                let reason =
                    format!("region {id} exists or has existed: a new region needs an unused id");
                return Err(Error::InvalidAdmin { region, reason });
            }
        }
        Ok(())
    }

    /// Proposes an internal admin command. If it is dropped, a later tick proposes it again.
    pub(crate) fn propose_internal(
        &mut self,
        ctx: &PollContext<E>,
        log: &LogCommand,
        kind: ProposalKind,
    ) {
        let context = match kind {
            ProposalKind::CommitMerge => COMMIT_MERGE_CONTEXT.to_vec(),
            _ => Vec::new(),
        };
        if let Ok(index) = self.propose_data(context, log.encode_to_vec()) {
            let (term, propose_time) = (self.term(), ctx.now);
            self.proposals.push_back(Proposal::internal(index, term, propose_time, kind));
        }
    }

    fn propose_data(&mut self, context: Vec<u8>, data: Vec<u8>) -> Result<u64, Error> {
        check_entry_size(data.len())?;
        let index = self.raft_group.raft.raft_log.last_index() + 1;
        let region = self.region_id();
        self.raft_group
            .propose(context, data)
            .map_err(|error| Error::ProposalRefused { region, reason: error.to_string() })?;
        Ok(index)
    }

    /// Responds to the write at an applied index. Proposals with a lower (term, index) were
    /// overwritten by a later leader and fail. `applying` is when the apply worker ran its batch.
    pub(crate) fn answer_write(
        &mut self,
        ctx: &PollContext<E>,
        applied: Applied,
        applying: Option<&Range<Instant>>,
    ) {
        let region = self.region_id();
        let last = (applied.term, applied.index);
        while self.proposals.front().is_some_and(|next| (next.term, next.index) <= last) {
            let Some(Proposal { index, term, command, traced, .. }) = self.proposals.pop_front()
            else {
                return;
            };
            let Some(command) = command else { continue };
            let result = if (index, term) == (applied.index, applied.term) {
                applied.result.clone().map(|()| index)
            } else {
                let reason = "another leader overwrote its log entry";
                Err(Error::StaleCommand { region, reason })
            };
            let span =
                traced.and_then(|write| self.enter_answer_write(ctx, (index, write), applying));
            let trace =
                span.as_ref().and_then(|span| ctx.tracer.context_of(span)).or(command.trace);
            command.callback.invoke_write(WriteResponse { result, trace });
        }
    }
}
