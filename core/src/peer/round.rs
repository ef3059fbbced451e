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
//! Safety depends on this order, so it is implemented once. `store::poller` drives it on threads,
//! and `sim` in simulated time, where a node can lose power during the write.

use crate::apply::ApplyTask;
use crate::engine::{Durability, Engine};
use crate::error::Error;
use crate::ids::RegionId;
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
    /// Runs until the next write, or returns `None` when the round is over. The caller writes
    /// `ctx.effects.writes` with the returned durability, clears them, and calls again.
    pub fn resume<E: Engine>(
        &mut self,
        ctx: &mut PollContext<E>,
        store: &mut (impl Polled<E> + EffectSink<E>),
    ) -> Result<Option<Durability>, Error> {
        loop {
            match self.next {
                RoundStep::Collect if self.readies == READIES_MAX => return Ok(None),
                RoundStep::Collect => {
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
                            PeerFsmDelegate { fsm, ctx }.post_persist();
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
            if let Some(durability) = send_before_write(ctx, store)? {
                return Ok(Some(durability));
            }
        }
    }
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

/// Sends the messages that need not wait for the disk. Returns the durability of the pending write,
/// if there is one.
fn send_before_write<E: Engine>(
    ctx: &mut PollContext<E>,
    sink: &mut impl EffectSink<E>,
) -> Result<Option<Durability>, Error> {
    let effects = &mut ctx.effects;
    if let Some(fault) = effects.fault.take() {
        return Err(fault);
    }
    if !effects.messages.is_empty() {
        sink.send(std::mem::take(&mut effects.messages));
    }
    let durability = match std::mem::take(&mut effects.must_sync) {
        true => Durability::Synced,
        false => Durability::Unsynced,
    };
    Ok((!effects.writes.is_empty()).then_some(durability))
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
