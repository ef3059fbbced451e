//! A node's Raft thread in simulated time, running the same `peer::round` as real stores.
//!
//! Time passes while a round waits for the disk, so the node can crash and its readers continue.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftlens_core::engine::{Durability, Engine};
use raftlens_core::internal::{
    ApplyTask, ClockHandle, EffectSink, Mailbox, NO_REGION, PeerFsm, PeerMsg, PendingWrite,
    PollContext, Polled, ReplacePeer, Resident, Round, RoundWait, Router, Scheduled, Work,
    WriteTask, create_peers_on_messages, handle_messages,
};
use raftlens_core::{Error, Instant, Pd, PdTask, RaftMessage, RegionId};
use rand::RngExt;
use rand::rngs::SmallRng;

use crate::clock::TrueTime;
use crate::disk::{Disk, DiskSnapshot};
use crate::oracle::{CommittedEntries, Entry, Invariant};
use crate::trace_log::mix;
use crate::world::World;
use crate::world::network::Network;
use crate::world::node::{Node, PollStage, Running};
use crate::world::queue::{Event, EventQueue};
use crate::world::story::Timeline;

/// The regions of a round, and the simulated queues of the store.
struct Simulated<'a> {
    node: u64,
    truth: &'a TrueTime,
    polled: &'a mut Vec<(RegionId, bool)>,
    fsms: &'a mut BTreeMap<RegionId, PeerFsm<Disk>>,
    ended: &'a mut BTreeMap<RegionId, PeerFsm<Disk>>,
    applied: &'a mut BTreeMap<RegionId, u64>,
    apply: &'a mut std::collections::VecDeque<ApplyTask>,
    log_writes: &'a mut Vec<WriteTask>,
    router: &'a Router<DiskSnapshot>,
    scheduler: &'a tokio::sync::mpsc::UnboundedSender<Scheduled>,
    mailbox_capacity: usize,
    clock: ClockHandle,
    network: &'a mut Network,
    rng: &'a mut SmallRng,
    queue: &'a mut EventQueue,
    incarnations: &'a [u32],
    story: &'a mut Timeline,
    committed: &'a mut CommittedEntries,
    pd: &'a Pd,
    /// PD received a report.
    has_news: bool,
    found: Result<(), String>,
}

impl Polled<Disk> for Simulated<'_> {
    fn each(&mut self, visit: &mut dyn FnMut(&mut PeerFsm<Disk>, &mut bool)) {
        for (region, is_ready) in self.polled.iter_mut() {
            if let Some(fsm) = self.ended.get_mut(region).or_else(|| self.fsms.get_mut(region)) {
                visit(fsm, is_ready);
            }
        }
    }
}

impl EffectSink<Disk> for Simulated<'_> {
    fn send(&mut self, messages: Vec<RaftMessage>) {
        let Simulated { network, rng, queue, incarnations, story, truth, .. } = self;
        let now_ns = truth.now_ns();
        for message in messages {
            let is_in_story = story.sent(now_ns, &message);
            let lost = network.counts.lost;
            network.send(now_ns, rng, message, &mut |at_ns, message| {
                let incarnation = incarnations[message.to.store_id as usize - 1];
                let message = Box::new(message);
                queue.push(at_ns, Event::Deliver { message, incarnation });
            });
            if is_in_story && network.counts.lost > lost {
                story.lost_last();
            }
        }
    }

    fn submit(&mut self, task: WriteTask) {
        self.log_writes.push(task);
    }

    fn apply(&mut self, task: ApplyTask) {
        let region = task.region_id;
        let fsm = self.ended.get(&region).or_else(|| self.fsms.get(&region));
        let term = fsm.map_or(0, |fsm| fsm.peer.term());
        for entry in task.entries() {
            let digest = mix(mix(0, &entry.data), &(entry.get_entry_type() as i32).to_le_bytes());
            let entry = Entry { index: entry.index, term: entry.term, digest };
            let found = self.committed.committed(region.0, self.node, term, entry);
            self.found = std::mem::replace(&mut self.found, Ok(())).and(found);
        }
        self.apply.push_back(task);
    }

    fn post(&mut self, region: RegionId, message: PeerMsg<DiskSnapshot>) {
        self.router.post(region, message);
    }

    fn schedule_pd(&mut self, task: PdTask) {
        self.has_news = true;
        self.pd.schedule(task, self.router);
    }

    fn drop_peer(&mut self, region: RegionId) {
        if let Some(fsm) = self.fsms.remove(&region) {
            self.ended.insert(region, fsm);
        }
        self.applied.remove(&region);
        self.router.unregister(region);
    }

    fn replace_peer(
        &mut self,
        region: RegionId,
        replace: &mut ReplacePeer<'_, Disk>,
    ) -> Result<bool, Error> {
        let resident = match self.fsms.get(&region) {
            None => Resident::Absent,
            Some(_) if self.polled.iter().any(|(polled, _)| *polled == region) => {
                let _ = self.scheduler.send(Scheduled::Region(NO_REGION));
                return Ok(false);
            }
            Some(fsm) => fsm.peer.resident(),
        };
        if let Some(fsm) = replace(resident)? {
            self.router.unregister(region);
            self.applied.insert(region, fsm.peer.storage().applied_index());
            self.fsms.insert(region, fsm);
            let mailbox = Mailbox::new(
                region,
                self.mailbox_capacity,
                self.scheduler.clone(),
                self.clock.clone(),
            );
            self.router.register(region, Arc::new(mailbox));
        }
        Ok(true)
    }
}

impl Running {
    /// Returns since when a message has waited for the regions that are next in the run queue.
    fn next_round_waits_since(&self) -> Option<Instant> {
        let regions = self.scheduled.iter().filter(|region| **region != NO_REGION);
        let next = regions.take(self.ctx.config.poll_batch);
        next.filter_map(|region| self.router.mailbox(*region)?.waiting_since()).min()
    }
}

impl World {
    /// Schedules a round for a node with pending work.
    pub(crate) fn wake(&mut self, node: u64) {
        let delay = self.config.poll_delay_ns.clone();
        let now_ns = self.now_ns();
        let index = node as usize - 1;
        let (paused, incarnation) = {
            let node = &self.nodes[index];
            (node.paused_raft > 0, node.incarnation)
        };
        let Some(running) = &mut self.nodes[index].running else { return };
        while let Ok(Scheduled::Region(region)) = running.schedule.try_recv() {
            running.scheduled.push(region);
        }
        if paused || running.scheduled.is_empty() || running.stage != PollStage::Idle {
            return;
        }
        running.stage = PollStage::Planned;
        let at_ns = now_ns.max(running.reads_until_ns) + random_span(&mut self.rng, &delay);
        self.queue.push(at_ns, Event::Poll { node, incarnation });
    }

    /// Starts a round.
    pub(crate) fn poll(&mut self, node: u64) {
        let index = node as usize - 1;
        let Node { running, paused_raft, .. } = &mut self.nodes[index];
        let Some(running) = running else { return };
        if *paused_raft > 0 {
            running.stage = PollStage::Idle;
            return;
        }
        running.ctx.now = running.ctx.monotonic_raw_now();
        let waiting_since = running.next_round_waits_since();
        running.ctx.note_running(waiting_since);
        running.polled.clear();
        running.round = Round::default();
        let unknown = running.router.take_unknown();
        let begun = self.with_store(node, |running, store| {
            create_peers_on_messages(running.ctx, unknown, store)
        });
        if let Err(error) = begun {
            return self.stop_store(node, &error);
        }
        let Node { running, burdens, .. } = &mut self.nodes[index];
        let Some(running) = running else { return };
        let Running { ctx, scheduled, polled, others_first, .. } = running;
        let keeper = match burdens.is_empty() {
            true => None,
            false => scheduled.iter().position(|region| burdens.contains_key(region)),
        };
        let keeper = keeper.filter(|_| scheduled.len() == 1 || !*others_first);
        *others_first = keeper.is_some();
        let round: Vec<RegionId> = match keeper {
            Some(index) => vec![scheduled.remove(index)],
            None => {
                let batch = scheduled.len().min(ctx.config.poll_batch);
                scheduled.drain(..batch).collect()
            }
        };
        let kept_ns = match (keeper, round.first()) {
            (Some(_), Some(region)) => burdens.get(region).copied(),
            _ => None,
        };
        polled.extend(round.into_iter().map(|region| (region, false)));
        match kept_ns {
            Some(span_ns) => self.keep_busy(node, span_ns),
            None => self.handle(node),
        }
    }

    /// Handles the messages of the round's regions.
    fn handle(&mut self, node: u64) {
        let Some(running) = &mut self.node_mut(node).running else { return };
        let Running { ctx, fsms, router, polled, .. } = running;
        let mut messages = Vec::new();
        polled.retain(|(region, _)| {
            let (Some(mailbox), Some(fsm)) = (router.mailbox(*region), fsms.get_mut(region)) else {
                return false;
            };
            let since = ctx.begin_work(Work::Region(*region));
            handle_messages(ctx, &mailbox, fsm, &mut messages);
            ctx.end_work(Work::Region(*region), since);
            true
        });
        self.polled_regions += polled.len() as u64;
        self.note_read_ids(node);
        self.resume(node);
    }

    /// Keeps the Raft thread busy with one region for `span_ns`.
    fn keep_busy(&mut self, node: u64, span_ns: u64) {
        let (now_ns, incarnation) = (self.now_ns(), self.node(node).incarnation);
        let Some(running) = &mut self.node_mut(node).running else { return };
        running.stage = PollStage::Busy;
        let work = running.polled.first().map(|(region, _)| Work::Region(*region));
        running.held_since = work.map(|work| running.ctx.begin_work(work));
        self.queue.push(now_ns + span_ns, Event::ContinuePoll { node, incarnation });
    }

    /// Continues the round after that.
    pub(crate) fn poll_on(&mut self, node: u64) {
        let Some(running) = &mut self.node_mut(node).running else { return };
        let now = running.ctx.monotonic_raw_now();
        if let (Some((region, _)), Some(since)) =
            (running.polled.first(), running.held_since.take())
        {
            running.ctx.meter.add_cpu(now.saturating_since(since));
            running.ctx.end_work(Work::Region(*region), since);
        }
        running.ctx.now = now;
        self.handle(node);
    }

    /// Handles the completion of a round's synced write.
    pub(crate) fn persisted(&mut self, node: u64) {
        let is_paused = self.node(node).paused_raft > 0;
        let Some(running) = &mut self.node_mut(node).running else { return };
        match running.held_since.take() {
            Some(since) => {
                let took = running.ctx.monotonic_raw_now().saturating_since(since);
                running.ctx.meter.add_fsync(took);
                running.ctx.end_work(Work::Disk, since);
            }
            // The write has completed during a pause, which is over.
            None if !is_paused => running.ctx.note_running(running.router.waiting_since()),
            None => {}
        }
        if is_paused {
            running.stage = PollStage::PersistedWhilePaused;
            return;
        }
        match self.write(node, Durability::Synced) {
            Ok(()) => self.resume(node),
            Err(error) => self.stop_store(node, &error),
        }
    }

    /// Runs the round until it ends or waits for the disk.
    fn resume(&mut self, node: u64) {
        loop {
            let step =
                self.with_store(node, |running, store| running.round.resume(running.ctx, store));
            self.plan_apply(node);
            let written = match step.and_then(|wait| self.start_log_write(node).map(|()| wait)) {
                Ok(None) => return self.end_round(node),
                Ok(Some(RoundWait::Write(Durability::Synced))) => return self.wait_for_disk(node),
                Ok(Some(RoundWait::Write(durability))) => self.write(node, durability),
                Ok(Some(RoundWait::Writer(write))) if write.times().is_some() => Ok(()),
                Ok(Some(RoundWait::Writer(write))) => return self.wait_for_writer(node, write),
                Err(error) => Err(error),
            };
            if let Err(error) = written {
                return self.stop_store(node, &error);
            }
        }
    }

    /// Runs a step of the round with the node's store and the simulated queues.
    fn with_store<R: Default>(
        &mut self,
        node: u64,
        step: impl FnOnce(&mut OneRound<'_>, &mut Simulated<'_>) -> Result<R, Error>,
    ) -> Result<R, Error> {
        let World { truth, nodes, network, rng, queue, incarnations, story, oracles, pd, .. } =
            self;
        let Some(running) = &mut nodes[node as usize - 1].running else { return Ok(R::default()) };
        let Running {
            ctx,
            round,
            polled,
            fsms,
            ended,
            applied,
            apply,
            writer,
            router,
            scheduler,
            ..
        } = running;
        let mut store = Simulated {
            node,
            truth,
            polled,
            fsms,
            ended,
            applied,
            apply,
            log_writes: &mut writer.queue,
            router,
            scheduler,
            mailbox_capacity: ctx.config.mailbox_capacity,
            clock: ctx.clock.clone(),
            network,
            rng,
            queue,
            incarnations,
            story,
            committed: &mut oracles.committed,
            pd,
            has_news: false,
            found: Ok(()),
        };
        let done = step(&mut OneRound { ctx, round }, &mut store);
        let Simulated { has_news, found, .. } = store;
        let decided = std::mem::take(&mut running.ctx.effects.decided);
        if has_news {
            self.update_regions();
        }
        if let Err(words) = found {
            self.violate(Invariant::CommittedEntries, words, Vec::new());
        }
        for (region, what) in decided {
            self.met(node, region.0, what);
        }
        done
    }

    fn wait_for_disk(&mut self, node: u64) {
        let (at_ns, incarnation) = (self.end_of_fsync_ns(node), self.node(node).incarnation);
        self.queue.push(at_ns, Event::Persisted { node, incarnation });
        self.block_on_disk(node);
    }

    fn wait_for_writer(&mut self, node: u64, write: PendingWrite) {
        let Some(running) = &mut self.node_mut(node).running else { return };
        running.writer.awaited = Some(write);
        self.block_on_disk(node);
    }

    fn block_on_disk(&mut self, node: u64) {
        let Some(running) = &mut self.node_mut(node).running else { return };
        running.stage = PollStage::Persisting;
        running.held_since = Some(running.ctx.begin_work(Work::Disk));
        self.observe(node);
    }

    fn end_round(&mut self, node: u64) {
        let Some(running) = &mut self.node_mut(node).running else { return };
        let observed = running.regions_to_observe();
        let Running { fsms, router, polled, .. } = running;
        for (region, _) in polled.drain(..) {
            let unfinished = fsms.get(&region).is_some_and(|fsm| fsm.has_ready);
            if let Some(mailbox) = router.mailbox(region) {
                mailbox.release(unfinished);
            }
        }
        running.ended.clear();
        running.stage = PollStage::Idle;
        self.observe_regions(node, &observed);
        self.wake(node);
    }

    fn write(&mut self, node: u64, durability: Durability) -> Result<(), Error> {
        let Some(running) = &mut self.node_mut(node).running else { return Ok(()) };
        let writes = &mut running.ctx.effects.writes;
        if writes.is_empty() {
            return Ok(());
        }
        running.ctx.engine.write(writes, durability)?;
        writes.clear();
        if durability == Durability::Synced {
            self.note_synced(node);
        }
        Ok(())
    }

    /// Tells the oracle that an fsync has made all applied entries of a node durable.
    pub(crate) fn note_synced(&mut self, node: u64) {
        let Some(running) = &self.nodes[node as usize - 1].running else { return };
        for (region, applied) in &running.applied {
            self.oracles.applied.synced(node, region.0, *applied);
        }
    }

    /// Stops a store after a fatal error, as `Poller::run` does.
    pub(crate) fn stop_store(&mut self, node: u64, error: &Error) {
        if let Some(running) = &self.node(node).running {
            running.ctx.watchdog.stop(Some(error));
        }
        match error {
            // Expected. The store restarts when space is available.
            Error::DiskFull(why) => self.note(node, "stops", why),
            error => {
                self.violate(Invariant::StoreStopped, format!("n{node}: {error}"), Vec::new());
            }
        }

        // Callers read the snapshots of this round now. No snapshot outlives a power loss, but a
        // simulated one would, without the writes that were lost.
        self.take_answers();
        self.crash_node(node);
    }
}

/// The parts of a store that a round needs besides its regions and effect sink.
struct OneRound<'a> {
    ctx: &'a mut PollContext<Disk>,
    round: &'a mut Round,
}

/// A random duration from a range, which may be a single value.
pub(crate) fn random_span(rng: &mut SmallRng, span: &std::ops::Range<u64>) -> u64 {
    if span.is_empty() { span.start } else { rng.random_range(span.clone()) }
}
