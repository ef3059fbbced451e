//! A Raft thread: polls the scheduled regions in rounds and batches their disk writes.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use tokio::sync::mpsc;

use crate::apply::ApplyTask;
use crate::clock::ClockHandle;
use crate::engine::{Durability, Engine};
use crate::error::Error;
use crate::ids::RegionId;
use crate::log_writer::WriteTask;
use crate::pd::{Pd, PdTask};
use crate::peer::context::PollContext;
use crate::peer::{
    EffectSink, PeerFsm, Polled, ReplacePeer, Resident, Round, RoundWait, create_peers_on_messages,
    handle_messages,
};
use crate::router::mailbox::{Mailbox, Scheduled};
use crate::router::message::{PeerMsg, RaftMessage};
use crate::router::{NO_REGION, Router};
use crate::store::Fsms;
use crate::store::disk_delay::DiskDelay;
use crate::trace::thread_log::Work;
use crate::trace::thread_meter::ThreadMeter;
use crate::transport::Transport;

/// One poller thread.
pub(crate) struct Poller<E: Engine> {
    pub(crate) ctx: PollContext<E>,
    pub(crate) fsms: Fsms<E>,
    pub(crate) router: Router<E::Snapshot>,
    /// The run queue, shared by a store's pollers. One of them waits on it at a time.
    pub(crate) schedule: Arc<Mutex<mpsc::UnboundedReceiver<Scheduled>>>,
    pub(crate) wake: mpsc::UnboundedSender<Scheduled>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) apply: Vec<mpsc::UnboundedSender<ApplyTask>>,
    pub(crate) writer: mpsc::UnboundedSender<WriteTask>,
    pub(crate) pd: Pd,
    pub(crate) disk_delay: DiskDelay,
    pub(crate) failure: Arc<OnceLock<Error>>,
}

/// A region that is being polled.
struct PolledRegion<'a, E: Engine> {
    mailbox: Arc<Mailbox<E::Snapshot>>,
    fsm: MutexGuard<'a, PeerFsm<E>>,
    is_ready: bool,
}

impl<E: Engine> Poller<E> {
    /// Polls until the store stops, then fails the pending requests of all regions.
    pub(crate) fn run(mut self) {
        self.ctx.meter = ThreadMeter::of_this_thread();
        let ended = catch_unwind(AssertUnwindSafe(|| self.poll_until_stopped()));
        if let Err(error) = ended.unwrap_or_else(|panic| Err(broken("raft", panic.as_ref()))) {
            tracing::error!(%error, store = self.ctx.store_id.0, "the store stops");
            self.ctx.watchdog.stop(Some(&error));
            let _ = self.failure.set(error);
            self.router.close();
            let _ = self.wake.send(Scheduled::Stop);
        }
        // Every poller does this on exit, so the last one finds what the others left.
        let fsms = self.fsms.read().unwrap_or_else(PoisonError::into_inner).clone();
        for (region, fsm) in &fsms {
            fsm.lock().unwrap_or_else(PoisonError::into_inner).peer.stop();
            self.ctx.meta.remove(*region);
        }
    }

    fn poll_until_stopped(&mut self) -> Result<(), Error> {
        let mut messages = Vec::new();
        while let Some(batch) = self.next_batch() {
            let fsms: Vec<_> = {
                let known = self.fsms.read().unwrap_or_else(PoisonError::into_inner);
                let found = batch.iter().filter_map(|region| {
                    Some((self.router.mailbox(*region)?, Arc::clone(known.get(region)?)))
                });
                found.collect()
            };
            let regions = fsms.iter().map(|(mailbox, fsm)| {
                let fsm = fsm.lock().unwrap_or_else(PoisonError::into_inner);
                PolledRegion { mailbox: Arc::clone(mailbox), fsm, is_ready: false }
            });
            let mut polled: Vec<_> = regions.collect();
            self.poll(&mut polled, &mut messages)?;
            for PolledRegion { mailbox, fsm, .. } in polled {
                let unfinished = fsm.has_ready;
                drop(fsm);
                mailbox.release(unfinished);
            }
            self.ctx.end_round();
        }
        Ok(())
    }

    /// Waits for scheduled regions; `None` when the store stops.
    fn next_batch(&mut self) -> Option<Vec<RegionId>> {
        let mut schedule = self.schedule.lock().unwrap_or_else(PoisonError::into_inner);
        let mut batch = Vec::new();
        let mut next = schedule.blocking_recv();
        loop {
            match next {
                Some(Scheduled::Region(region)) => batch.push(region),
                Some(Scheduled::Stop) | None => {
                    // Pass the signal on to the next poller.
                    let _ = self.wake.send(Scheduled::Stop);
                    return None;
                }
            }
            if batch.len() >= self.ctx.config.poll_batch {
                return Some(batch);
            }
            match schedule.try_recv() {
                Ok(scheduled) => next = Some(scheduled),
                Err(_) => return Some(batch),
            }
        }
    }

    fn poll(
        &mut self,
        polled: &mut [PolledRegion<'_, E>],
        messages: &mut Vec<PeerMsg<E::Snapshot>>,
    ) -> Result<(), Error> {
        let Poller { ctx, fsms, router, wake, transport, apply, writer, pd, disk_delay, .. } = self;
        let waiting_since = polled.iter().filter_map(|it| it.mailbox.waiting_since()).min();
        let (mailbox_capacity, clock) = (ctx.config.mailbox_capacity, ctx.clock.clone());
        let mut store = PollerRound {
            polled,
            fsms,
            router,
            wake,
            transport,
            apply,
            writer,
            pd,
            mailbox_capacity,
            clock,
        };
        ctx.now = ctx.monotonic_raw_now();
        ctx.begin_round(waiting_since);
        create_peers_on_messages(ctx, router.take_unknown(), &mut store)?;
        for region in store.polled.iter_mut() {
            let work = Work::Region(region.fsm.peer.region_id());
            let since = ctx.begin_work(work);
            handle_messages(ctx, &region.mailbox, &mut region.fsm, messages);
            ctx.end_work(work, since);
        }
        let mut round = Round::default();
        while let Some(wait) = round.resume(ctx, &mut store)? {
            let since = ctx.begin_work(Work::Disk);
            match wait {
                RoundWait::Write(durability) => write(ctx, durability, disk_delay)?,
                RoundWait::Writer(write) => {
                    ctx.meter.add_fsync(write.wait()?.wait_since(since).total())
                }
            }
            ctx.end_work(Work::Disk, since);
        }
        Ok(())
    }
}

/// Writes the log on this Raft thread.
fn write<E: Engine>(
    ctx: &mut PollContext<E>,
    durability: Durability,
    disk_delay: &DiskDelay,
) -> Result<(), Error> {
    ctx.engine.write(&ctx.effects.writes, durability)?;
    if durability == Durability::Synced {
        ctx.meter.add_fsync(disk_delay.wait());
    }
    ctx.effects.writes.clear();
    Ok(())
}

/// The regions of a round, and the queues and tables shared by a store's threads.
struct PollerRound<'a, 'b, E: Engine> {
    /// Locked by this thread for the whole round.
    polled: &'a mut [PolledRegion<'b, E>],
    fsms: &'a Fsms<E>,
    router: &'a Router<E::Snapshot>,
    wake: &'a mpsc::UnboundedSender<Scheduled>,
    transport: &'a Arc<dyn Transport>,
    apply: &'a [mpsc::UnboundedSender<ApplyTask>],
    writer: &'a mpsc::UnboundedSender<WriteTask>,
    pd: &'a Pd,
    mailbox_capacity: usize,
    clock: ClockHandle,
}

impl<E: Engine> Polled<E> for PollerRound<'_, '_, E> {
    fn each(&mut self, visit: &mut dyn FnMut(&mut PeerFsm<E>, &mut bool)) {
        self.polled.iter_mut().for_each(|region| visit(&mut region.fsm, &mut region.is_ready));
    }
}

impl<E: Engine> EffectSink<E> for PollerRound<'_, '_, E> {
    fn send(&mut self, messages: Vec<RaftMessage>) {
        self.transport.send(messages);
    }

    fn submit(&mut self, task: WriteTask) {
        // The writer outlives the pollers.
        let _ = self.writer.send(task);
    }

    fn apply(&mut self, task: ApplyTask) {
        let worker = task.region_id.0 as usize % self.apply.len();
        // The worker outlives the pollers.
        let _ = self.apply[worker].send(task);
    }

    fn post(&mut self, region: RegionId, message: PeerMsg<E::Snapshot>) {
        self.router.post(region, message);
    }

    fn schedule_pd(&mut self, task: PdTask) {
        self.pd.schedule(task, self.router);
    }

    fn drop_peer(&mut self, region: RegionId) {
        let mut fsms = self.fsms.write().unwrap_or_else(PoisonError::into_inner);
        // This thread is polling the peer, so its last handle is dropped with the round.
        fsms.remove(&region);
        self.router.unregister(region);
    }

    fn replace_peer(
        &mut self,
        region: RegionId,
        replace: &mut ReplacePeer<'_, E>,
    ) -> Result<bool, Error> {
        let mut fsms = self.fsms.write().unwrap_or_else(PoisonError::into_inner);
        let resident = match fsms.get(&region).map(|fsm| fsm.try_lock()) {
            None => Resident::Absent,
            Some(Ok(fsm)) => fsm.peer.resident(),
            Some(Err(_)) => {
                // Retry in a round without the region, which this thread may be polling.
                let _ = self.wake.send(Scheduled::Region(NO_REGION));
                return Ok(false);
            }
        };
        if let Some(fsm) = replace(resident)? {
            self.router.unregister(region);
            fsms.insert(region, Arc::new(Mutex::new(fsm)));
            let mailbox =
                Mailbox::new(region, self.mailbox_capacity, self.wake.clone(), self.clock.clone());
            self.router.register(region, Arc::new(mailbox));
        }
        Ok(true)
    }
}

/// Converts the panic of a store thread to an error.
pub(crate) fn broken(thread: &str, panic: &(dyn Any + Send)) -> Error {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
    let text = text.unwrap_or_else(|| "without a message".to_owned());
    Error::Broken(format!("its {thread} thread panicked: {text}"))
}
