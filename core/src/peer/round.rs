//! One poll round of a Raft thread, independent of the thread that runs it.
//!
//! ```text
//! handle the messages of every region
//! collect the Ready of every region (repeated up to READIES_MAX times)
//! send the messages that need not wait for the disk
//! write: the round yields here and resumes when the write is done
//! dispatch apply tasks and local messages; create and destroy peers
//! finish the persisted Readies, and execute their effects in the same order
//! ```
//!
//! A store with a log writer hands the write to that, and yields only if a peer asks for it. Its peers then
//! finish their Readies in a later round: see `unpersisted.rs`.
//!
//! Safety depends on this order, so it is implemented once. `store::poller` drives it on threads,
//! and `sim` in simulated time, where a node can lose power during the write.

use raft::Ready;

use crate::apply::ApplyTask;
use crate::engine::{Durability, Engine};
use crate::error::Error;
use crate::ids::RegionId;
use crate::log_writer::{PendingWrite, WriteTask};
use crate::pd::PdTask;
use crate::peer::context::PollContext;
use crate::peer::create::create_peer;
use crate::peer::create_on_message::create_or_reject;
use crate::peer::{PeerFsm, PeerFsmDelegate};
use crate::router::mailbox::Mailbox;
use crate::router::message::{CasualMessage, PeerMsg, RaftMessage};

/// Maximum Readies per region and round. A single-voter group needs two; the rest wait for the next
/// round.
const READIES_MAX: usize = 4;

/// The regions of a round, including those destroyed during it.
pub trait Polled<E: Engine> {
    /// Visits each region with a flag that tells whether its last Ready is being persisted.
    fn each(&mut self, visit: &mut dyn FnMut(&mut PeerFsm<E>, &mut bool));
}

/// The peer that a store currently runs for a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resident {
    /// None.
    Absent,
    /// An uninitialized peer, created by a message and waiting for its first snapshot.
    Uninitialized {
        /// Its peer ID.
        peer: u64,
        /// The `conf_ver` of that message.
        created_in_conf_ver: u64,
    },
    /// An initialized peer.
    Initialized,
}

/// Given the current peer of a region, returns its replacement, or `None` to keep it.
pub type ReplacePeer<'a, E> = dyn FnMut(Resident) -> Result<Option<PeerFsm<E>>, Error> + 'a;

/// The destinations of a round's effects: a store's queues and threads, or their simulation.
pub trait EffectSink<E: Engine> {
    /// Sends messages to other stores.
    fn send(&mut self, messages: Vec<RaftMessage>);
    /// Queues a task for the log writer.
    fn submit(&mut self, task: WriteTask);
    /// Schedules an apply task.
    fn apply(&mut self, task: ApplyTask);
    /// Sends a message to a region of this store.
    fn post(&mut self, region: RegionId, message: PeerMsg<E::Snapshot>);
    /// Schedules a PD task.
    fn schedule_pd(&mut self, task: PdTask);
    /// Drops the peer of a region.
    fn drop_peer(&mut self, region: RegionId);
    /// Calls `replace` with exclusive access to a region. Returns false if another thread holds the
    /// region and the caller must retry.
    fn replace_peer(
        &mut self,
        region: RegionId,
        replace: &mut ReplacePeer<'_, E>,
    ) -> Result<bool, Error>;
}

/// The progress of a round.
#[derive(Debug, Default)]
pub struct Round {
    next: RoundStep,
    readies: usize,
    /// Whether any region had a Ready in this iteration.
    any: bool,
    /// The state of the last writes.
    written: Written,
}

/// What a round needs before it can resume.
#[derive(Debug)]
pub enum RoundWait {
    /// The caller writes `ctx.effects.writes` with this durability, and clears them.
    Write(Durability),
    /// The caller waits until the log writer has finished this write.
    Writer(PendingWrite),
}

/// The state of the writes of a step, when the round goes on.
#[derive(Debug, Default)]
pub(crate) enum Written {
    /// They and all earlier ones are in the engine.
    #[default]
    Done,
    /// The log writer has them, if there were any.
    Submitted(Option<PendingWrite>),
}

/// The next step of a round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum RoundStep {
    #[default]
    Collect,
    /// The writes of the Readies are persisted.
    Persisted,
    /// The writes made while finishing those Readies are persisted.
    Finished,
}

impl Round {
    /// Runs until it must wait for a write, or returns `None` when the round is over.
    pub fn resume<E: Engine>(
        &mut self,
        ctx: &mut PollContext<E>,
        store: &mut (impl Polled<E> + EffectSink<E>),
    ) -> Result<Option<RoundWait>, Error> {
        loop {
            match self.next {
                RoundStep::Collect => {
                    if self.readies == READIES_MAX {
                        return Ok(None);
                    }
                    self.readies += 1;
                    self.any = false;
                    store.each(&mut |fsm, is_ready| {
                        *is_ready = PeerFsmDelegate { fsm, ctx }.collect_ready();
                        self.any |= *is_ready;
                    });
                    self.next = RoundStep::Persisted;
                }
                RoundStep::Persisted => {
                    dispatch_after_write(ctx, store)?;
                    if !self.any {
                        return Ok(None);
                    }
                    store.each(&mut |fsm, is_ready| {
                        if *is_ready {
                            PeerFsmDelegate { fsm, ctx }.post_write(&self.written);
                        }
                    });
                    self.next = RoundStep::Finished;
                }
                RoundStep::Finished => {
                    dispatch_after_write(ctx, store)?;
                    self.next = RoundStep::Collect;
                    continue;
                }
            }
            send_before_write(ctx, store)?;
            if let Some(wait) = self.start_write(ctx, store) {
                return Ok(Some(wait));
            }
        }
    }

    /// Starts the writes of this step, and returns what the round must wait for.
    fn start_write<E: Engine>(
        &mut self,
        ctx: &mut PollContext<E>,
        store: &mut (impl Polled<E> + EffectSink<E>),
    ) -> Option<RoundWait> {
        let must_sync = std::mem::take(&mut ctx.effects.must_sync);
        let must_wait = std::mem::take(&mut ctx.effects.must_wait);
        let durability = if must_sync { Durability::Synced } else { Durability::Unsynced };
        let has_writes = !ctx.effects.writes.is_empty();

        self.written = Written::Done;
        if !ctx.has_log_writer() {
            return has_writes.then_some(RoundWait::Write(durability));
        }
        // A task without writes still waits for those before it.
        if must_wait {
            return Some(RoundWait::Writer(submit_writes(ctx, store, durability)));
        }

        self.written =
            Written::Submitted(has_writes.then(|| submit_writes(ctx, store, durability)));
        None
    }
}

/// Hands the writes of this step to the log writer.
fn submit_writes<E: Engine>(
    ctx: &mut PollContext<E>,
    store: &mut (impl Polled<E> + EffectSink<E>),
    durability: Durability,
) -> PendingWrite {
    let mut regions = Vec::new();
    store.each(&mut |fsm, _| {
        if fsm.peer.collected.as_ref().is_some_and(Ready::must_sync) {
            regions.push(fsm.peer.region_id());
        }
    });

    let (batch, pending) = (std::mem::take(&mut ctx.effects.writes), PendingWrite::default());
    let submitted_at = ctx.monotonic_raw_now();
    store.submit(WriteTask { batch, durability, regions, submitted_at, pending: pending.clone() });
    pending
}

/// Handles the queued messages of one region.
pub fn handle_messages<E: Engine>(
    ctx: &mut PollContext<E>,
    mailbox: &Mailbox<E::Snapshot>,
    fsm: &mut PeerFsm<E>,
    messages: &mut Vec<PeerMsg<E::Snapshot>>,
) {
    mailbox.take(ctx.config.poll_batch, messages);
    PeerFsmDelegate { fsm, ctx }.handle_msgs(messages);
    mailbox.set_skips_ticks(fsm.peer.can_skip_ticks(&ctx.config));
}

/// Handles messages for regions without a peer here, creating peers where needed. Runs before a
/// round.
pub fn create_peers_on_messages<E: Engine>(
    ctx: &mut PollContext<E>,
    messages: impl IntoIterator<Item = Box<RaftMessage>>,
    sink: &mut impl EffectSink<E>,
) -> Result<(), Error> {
    for message in messages {
        let region = message.region_id;
        let mut exists = true;
        sink.replace_peer(region, &mut |resident| {
            let created = match resident {
                Resident::Absent => create_or_reject(ctx, &message),
                Resident::Uninitialized { .. } | Resident::Initialized => return Ok(None),
            };
            exists = created.is_some();
            Ok(created)
        })?;
        if exists {
            sink.post(region, PeerMsg::RaftMessage(message));
        }
    }
    Ok(())
}

/// Sends the messages that need not wait for the disk.
fn send_before_write<E: Engine>(
    ctx: &mut PollContext<E>,
    sink: &mut impl EffectSink<E>,
) -> Result<(), Error> {
    let effects = &mut ctx.effects;
    if let Some(fault) = effects.fault.take() {
        return Err(fault);
    }
    if !effects.messages.is_empty() {
        sink.send(std::mem::take(&mut effects.messages));
    }
    Ok(())
}

/// Executes the effects that had to wait for the write.
fn dispatch_after_write<E: Engine>(
    ctx: &mut PollContext<E>,
    sink: &mut impl EffectSink<E>,
) -> Result<(), Error> {
    for task in std::mem::take(&mut ctx.effects.apply) {
        ctx.watchdog.on_apply_scheduled(ctx.monotonic_raw_now());
        sink.apply(task);
    }
    for (region, message) in std::mem::take(&mut ctx.effects.local) {
        sink.post(region, PeerMsg::Casual(message));
    }
    for task in std::mem::take(&mut ctx.effects.pd) {
        sink.schedule_pd(task);
    }
    for region in std::mem::take(&mut ctx.effects.destroyed) {
        sink.drop_peer(region);
    }
    for creation in std::mem::take(&mut ctx.effects.creations) {
        let region = creation.region;
        let is_done =
            sink.replace_peer(region, &mut |resident| create_peer(ctx, &creation, resident))?;
        if !is_done {
            ctx.effects.creations.push(creation);
            continue;
        }
        // The peer now exists or never will, so release its range.
        drop(creation.range);
        if creation.campaigns {
            sink.post(region, PeerMsg::Casual(CasualMessage::Campaign));
        }
    }
    Ok(())
}
