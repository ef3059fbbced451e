//! Sends, receives and installs Raft snapshots. The transfer format is in `snapshot/`.

use std::collections::BTreeSet;
use std::time::Duration;

use prost::Message as _;
use raft::SnapshotStatus;
use raft::eraftpb::{Message, MessageType};

use crate::apply::{ApplyTask, ApplyWork};
use crate::clock::Instant;
use crate::engine::{Engine, Family, keys};
use crate::ids::RegionId;
use crate::peer::context::PollContext;
use crate::peer::{Merging, Peer, Resident, may_replace_orphan};
use crate::peer_storage::{MergedRegion, TombstoneReason, load_region_state, put_region_state};
use crate::region::{PeerMeta, Region};
use crate::router::message::{CasualMessage, Payload};
use crate::rules::fail_point;
use crate::snapshot::{Incoming, PieceFault, SnapshotAsk, SnapshotMeta, SnapshotPiece, Taken};

/// The snapshot state of a peer.
#[derive(Debug, Default)]
pub struct Snapshots {
    incoming: Option<Incoming>,
    /// Set while a snapshot is being installed, or must be resumed after a restart.
    pub installing: Option<Installing>,
    /// A snapshot offered during an installation, and its sender. Handled afterwards.
    next: Option<(PeerMeta, Box<Message>)>,
    /// A snapshot was rejected as overlapping, and no entry has been committed since.
    pub(crate) needs_snapshot: bool,
    /// When the current snapshot was offered.
    offered_at: Option<Instant>,
    /// When the last snapshot was offered and when it was installed.
    last: Option<(Instant, Instant)>,
    /// Merge sources that are frozen until the snapshot is installed.
    frozen_sources: BTreeSet<RegionId>,
    /// Number of the current freeze request. Acknowledgements of earlier ones are stale.
    freeze_request: u64,
}

impl Snapshots {
    /// The time after `since` that was spent receiving and installing a snapshot, if any.
    pub(crate) fn install_since(&self, since: Instant) -> Option<Duration> {
        let (from, to) = self.last?;
        Some(to.saturating_since(from.max(since))).filter(|span| !span.is_zero())
    }
}

/// The state of a snapshot installation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Installing {
    /// Found unfinished after a restart.
    Interrupted,
    /// Passed to the apply worker.
    Running,
}

/// The sending side.
impl<E: Engine> Peer<E> {
    /// Handles a request for a chunk. A request for a discarded snapshot is ignored: the receiver
    /// times out and raft-rs creates a new one.
    pub(crate) fn on_snapshot_ask(
        &mut self,
        ctx: &mut PollContext<E>,
        to: PeerMeta,
        ask: &SnapshotAsk,
    ) {
        let Some(piece) = self.storage().snapshot_piece(ask) else { return };
        match piece {
            Ok(piece) => self.send_to(ctx, to, Payload::SnapshotPiece(Box::new(piece))),
            Err(error) => tracing::warn!(%error, "cannot read snapshot chunk"),
        }
    }

    /// Runs on every tick. Discards an idle snapshot and reports the failure to raft-rs, which
    /// retries.
    pub(crate) fn check_outgoing_snapshot(&mut self, ctx: &PollContext<E>) {
        let idle_max = ctx.config.snapshot_idle_ticks;
        if !self.storage().is_snapshot_idle(idle_max) || !self.is_leader() {
            return;
        }
        let waiting: Vec<u64> = self
            .raft_group
            .raft
            .prs()
            .iter()
            .filter(|(_, progress)| progress.state == raft::ProgressState::Snapshot)
            .map(|(id, _)| *id)
            .collect();
        for id in waiting {
            self.raft_group.report_snapshot(id, SnapshotStatus::Failure);
        }
    }

    fn send_to(&self, ctx: &mut PollContext<E>, to: PeerMeta, payload: Payload) {
        let message = self.extra_message(ctx, to, payload);
        ctx.effects.messages.push(message);
    }
}

/// The receiving side.
impl<E: Engine> Peer<E> {
    /// Whether a snapshot is being installed, so that the range's data is incomplete (rule P3).
    pub(crate) fn is_handling_snapshot(&self) -> bool {
        fail_point!(self.rules, P3 => return false);
        self.snapshots.installing.is_some()
    }

    /// Whether the data matches the applied index. A snapshot advances the index first.
    pub fn has_complete_data(&self) -> bool {
        self.snapshots.installing.is_none()
    }

    /// Reports a snapshot as failed to the leader, as a transport would after losing it.
    fn refuse_snapshot(&mut self, ctx: &mut PollContext<E>, leader: PeerMeta) {
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgSnapStatus);
        (message.from, message.to) = (self.meta.id, leader.id);
        (message.term, message.reject) = (self.term(), true);
        self.send_to(ctx, leader, Payload::Raft(Box::new(message)));
    }

    /// Handles a `MsgSnapshot`. raft-rs receives it only after all data has arrived.
    pub(crate) fn on_snapshot_offered(
        &mut self,
        ctx: &mut PollContext<E>,
        from: PeerMeta,
        message: Box<Message>,
    ) {
        if self.snapshots.installing.is_some() || self.has_pending_snapshot() {
            // The leader has compacted its log and sends nothing else until this snapshot is
            // answered.
            self.snapshots.next = Some((from, message));
            return;
        }
        let snapshot = message.get_snapshot().clone();
        let index = snapshot.metadata.as_ref().map_or(0, |metadata| metadata.index);
        let Ok(meta) = SnapshotMeta::decode(snapshot.get_data()) else {
            tracing::warn!(region = self.region().id, "dropped a snapshot without metadata");
            return;
        };
        if index <= self.storage().commit_index() {
            // raft-rs responds with this peer's current position.
            return self.step(ctx, *message, false);
        }
        if let Some(incoming) = &mut self.snapshots.incoming
            && incoming.meta.id == meta.id
        {
            incoming.message = message;
            incoming.from = from;
            return self.request_next_chunk(ctx);
        }
        let others = ctx.meta.overlapping(&meta.region);
        if !others.iter().all(|other| self.replaces(ctx, &meta, other)) {
            ctx.effects.decide(meta.region.region_id(), "snapshot that is too early");
            self.set_needs_snapshot(
                ctx,
                self.storage().applied_index() == self.raft_group.raft.raft_log.committed,
            );
            let wake = |other: &std::sync::Arc<Region>| (other.region_id(), CasualMessage::Wake);
            ctx.effects.local.extend(others.iter().map(wake));
            // A split or merge is not applied here yet. The leader must not wait for this snapshot:
            // after the split, the log alone may suffice.
            return self.refuse_snapshot(ctx, from);
        }
        ctx.await_writes();
        let started = Incoming::begin(&ctx.engine, meta, from, message, &mut ctx.effects.writes);
        match started {
            Ok(incoming) => {
                self.snapshots.incoming = Some(incoming);
                self.snapshots.offered_at = Some(ctx.now);
            }
            Err(error) => {
                ctx.effects.fault = Some(error.into());
                return;
            }
        }
        self.request_next_chunk(ctx);
    }

    /// Requests the next chunk, or passes the complete snapshot to raft-rs.
    fn request_next_chunk(&mut self, ctx: &mut PollContext<E>) {
        let Some(incoming) = &self.snapshots.incoming else { return };
        if incoming.is_complete() {
            return self.step_snapshot(ctx);
        }
        let (from, ask) = (incoming.from, incoming.ask());
        self.send_to(ctx, from, Payload::SnapshotAsk(Box::new(ask)));
    }

    /// Passes a complete snapshot to raft-rs, after freezing the peers of regions merged into it.
    /// The snapshot contains their data, and the `CommitMerge` they wait for will never arrive.
    fn step_snapshot(&mut self, ctx: &mut PollContext<E>) {
        let Some(incoming) = &self.snapshots.incoming else { return };
        let metadata =
            incoming.message.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.as_ref());
        let (index, term) = metadata.map_or((0, 0), |metadata| (metadata.index, metadata.term));
        if self.raft_group.raft.raft_log.match_term(index, term) {
            // The log has caught up in the meantime; raft-rs would only advance the commit index.
            self.snapshots.incoming = None;
            return;
        }
        if self.last_applying_index > self.storage().applied_index() {
            // Pending apply tasks must not run between the installation steps.
            return;
        }
        if ctx.meta.is_occupied(&incoming.meta.region) {
            return;
        }
        let others = ctx.meta.overlapping(&incoming.meta.region);
        let into = incoming.meta.region.region_id();
        if !others.iter().all(|other| self.replaces(ctx, &incoming.meta, other)) {
            return;
        }
        let request = self.snapshots.freeze_request;
        let mut all_frozen = true;
        for other in others.iter().map(|other| other.region_id()) {
            let Some(message) = self.freeze_message(other, into, request) else { continue };
            ctx.effects.local.push((other, message));
            all_frozen = false;
        }
        if !all_frozen {
            return;
        }
        if let Some(incoming) = self.snapshots.incoming.take() {
            self.step(ctx, *incoming.message, false);
            if !self.has_pending_snapshot() {
                // raft-rs ignored a snapshot from an earlier term. Another one will be offered.
                self.unfreeze_sources(ctx);
            }
        }
    }

    /// What a merge source must still be told. It stays, frozen, until the write that installs the snapshot: if
    /// it ended sooner, a crash would leave the range without data (rule M7).
    fn freeze_message(
        &self,
        source: RegionId,
        by: RegionId,
        request: u64,
    ) -> Option<CasualMessage> {
        fail_point!(self.rules, M7 => return Some(CasualMessage::Superseded { by }));
        let is_frozen = self.snapshots.frozen_sources.contains(&source);
        (!is_frozen).then_some(CasualMessage::Freeze { by, request })
    }

    /// Whether the snapshot may replace the peer of `other`: that region was merged directly into
    /// the snapshot's region and has nothing left to apply. Any other region could still apply data
    /// that no other store has (rule M7).
    fn replaces(&self, ctx: &PollContext<E>, meta: &SnapshotMeta, other: &Region) -> bool {
        fail_point!(self.rules, M7 => return meta.region.supersedes(other));

        let is_merged = |taken: &MergedRegion| {
            let source = &taken.source;
            taken.into == meta.region.id && source.id == other.id && source.epoch == other.epoch
        };
        meta.taken.iter().any(is_merged) || may_replace_orphan(ctx, &meta.region, other)
    }

    /// Handles a merge source's acknowledgement that it is frozen.
    pub(crate) fn on_source_frozen(
        &mut self,
        ctx: &mut PollContext<E>,
        source: RegionId,
        request: u64,
    ) {
        let is_wanted = self.snapshots.incoming.is_some();
        if is_wanted && request == self.snapshots.freeze_request {
            if self.snapshots.frozen_sources.insert(source) {
                self.step_snapshot(ctx);
            }
        } else if !is_wanted && self.snapshots.installing.is_none() && !self.has_pending_snapshot()
        {
            ctx.effects.local.push((source, CasualMessage::Unfreeze));
        }
    }

    /// Whether raft-rs holds a snapshot that this round has yet to install. Frozen sources must not
    /// resume then: destroying one later would delete the snapshot's data (rule M7).
    pub(super) fn has_pending_snapshot(&self) -> bool {
        self.raft_group.raft.raft_log.unstable.snapshot.is_some()
    }

    /// Unfreezes the merge sources because the snapshot is not installed now.
    pub(crate) fn unfreeze_sources(&mut self, ctx: &mut PollContext<E>) {
        self.snapshots.freeze_request += 1;
        for source in std::mem::take(&mut self.snapshots.frozen_sources) {
            ctx.effects.local.push((source, CasualMessage::Unfreeze));
        }
    }

    /// Destroys the frozen sources and their data in the write that installs the snapshot. Part of
    /// their range may now belong to another region, which brings its own snapshot.
    fn destroy_frozen_sources(&mut self, ctx: &mut PollContext<E>) {
        let into = self.region_id();
        for source in std::mem::take(&mut self.snapshots.frozen_sources) {
            let state = match load_region_state(&ctx.engine, source) {
                Ok(Some(state)) => state,
                // Unreachable: the source has acknowledged the freeze.
                Ok(None) => continue,
                Err(error) => {
                    ctx.effects.fault = Some(error.into());
                    return;
                }
            };
            ctx.meta.remove(source);
            let writes = &mut ctx.effects.writes;
            writes.delete_range(Family::Raft, keys::raft_state(source), keys::raft_end(source));
            let Region { start_key, end_key, .. } = state.region.clone();
            writes.delete_range(Family::Data, start_key, end_key);
            put_region_state(&state.tombstone(TombstoneReason::Merged), writes);
            ctx.effects.local.push((source, CasualMessage::Merged { into }));
        }
    }

    /// Handles a received chunk.
    pub(crate) fn on_snapshot_piece(&mut self, ctx: &mut PollContext<E>, piece: SnapshotPiece) {
        ctx.await_writes();
        let number = piece.number;
        let taken = match &mut self.snapshots.incoming {
            None => Err(PieceFault::OtherSnapshot { number }),
            Some(incoming) => incoming.take(piece, &mut ctx.effects.writes),
        };
        match taken {
            Ok(Taken::More | Taken::Complete) => self.request_next_chunk(ctx),
            Err(fault) => {
                ctx.meta.count_piece_fault(fault.as_str());
                tracing::debug!(region = self.region().id, %fault, "snapshot chunk rejected");
                match fault {
                    PieceFault::ForeignKey { .. } => self.snapshots.incoming = None,
                    PieceFault::Checksum { .. } | PieceFault::Missing { .. } => {
                        self.request_next_chunk(ctx);
                    }
                    PieceFault::OtherSnapshot { .. } | PieceFault::Repeated { .. } => {}
                }
            }
        }
    }

    /// Runs on every tick. Requests the missing chunk again, or abandons an idle transfer.
    pub(crate) fn check_incoming_snapshot(&mut self, ctx: &mut PollContext<E>) {
        self.resume_install(ctx);
        let idle_max = ctx.config.snapshot_idle_ticks;
        let Some(incoming) = &mut self.snapshots.incoming else {
            if !self.snapshots.frozen_sources.is_empty() && !self.has_pending_snapshot() {
                self.unfreeze_sources(ctx);
            }
            return;
        };
        incoming.idle_ticks += 1;
        if incoming.idle_ticks > idle_max {
            // Staged chunks are kept, so the transfer resumes if the same snapshot is offered
            // again.
            self.snapshots.incoming = None;
        } else {
            self.request_next_chunk(ctx);
        }
    }

    /// Installs a snapshot that raft-rs has accepted: resets the log and schedules the data ingest.
    pub(crate) fn install_snapshot(
        &mut self,
        ctx: &mut PollContext<E>,
        snapshot: &raft::eraftpb::Snapshot,
    ) {
        let Ok(meta) = SnapshotMeta::decode(snapshot.get_data()) else { return };
        let metadata = snapshot.get_metadata();
        let (index, term) = (metadata.index, metadata.term);
        let was_initialized = self.is_initialized();
        let region = std::sync::Arc::new(meta.region.clone());
        let store = self.raft_group.mut_store();
        store.begin_install(&meta, index, term, &mut ctx.effects.writes);
        ctx.effects.must_sync = true;
        ctx.await_writes();
        // The snapshot covers the held entries.
        self.merging = Merging::new(meta.merging, meta.taken);
        self.set_needs_snapshot(ctx, false);
        self.destroy_frozen_sources(ctx);
        self.snapshots.incoming = None;
        self.last_applying_index = index;
        self.progress.set_commit(self.storage().commit_index());
        self.progress.set_applied(index);
        if !was_initialized {
            let delegate = crate::local_reader::delegate::ReadDelegate::new(
                std::sync::Arc::clone(&region),
                self.meta.peer_id(),
                std::sync::Arc::clone(&self.progress),
                ctx.now,
            );
            ctx.meta.insert(region.region_id(), delegate);
        }
        self.set_region(ctx, region);
        self.push_install(ctx);
    }

    /// Resumes an installation that a restart interrupted: on the first tick, or before the first
    /// entries, which depend on its data.
    pub(crate) fn resume_install(&mut self, ctx: &mut PollContext<E>) {
        if self.snapshots.installing == Some(Installing::Interrupted) {
            self.push_install(ctx);
        }
    }

    fn push_install(&mut self, ctx: &mut PollContext<E>) {
        self.snapshots.installing = Some(Installing::Running);
        let (region_id, peer_id) = (self.region_id(), self.meta.peer_id());
        for work in [ApplyWork::CleanRange, ApplyWork::Ingest] {
            ctx.effects.apply.push(ApplyTask { region_id, peer_id, work, rules: ctx.rules });
        }
    }

    /// Completes the installation. Reads that waited for it continue (rule P10).
    pub(crate) fn on_snapshot_installed(&mut self, ctx: &mut PollContext<E>) {
        self.snapshots.installing = None;
        let offered_at = self.snapshots.offered_at.take();
        self.snapshots.last = offered_at.map(|at| (at, ctx.now));
        if let Some((from, message)) = self.snapshots.next.take() {
            self.on_snapshot_offered(ctx, from, message);
        }
    }

    /// Whether the peer knows its region. One created by a message does not until its first
    /// snapshot.
    pub fn is_initialized(&self) -> bool {
        !self.region().peers.is_empty()
    }

    /// This peer's state, for a caller that may replace it.
    pub fn resident(&self) -> Resident {
        match self.is_initialized() {
            true => Resident::Initialized,
            false => Resident::Uninitialized {
                peer: self.meta.id,
                created_in_conf_ver: self.created_in_conf_ver,
            },
        }
    }

    /// The number of chunks received; `None` if no transfer is running.
    #[cfg(feature = "sim")]
    pub fn snapshot_pieces(&self) -> Option<u64> {
        self.snapshots.incoming.as_ref().map(Incoming::pieces)
    }
}
