//! The inputs ([`PollContext`]) and outputs ([`Effects`]) of the sans-IO peer.
//!
//! A peer owns no clock, thread, socket or source of randomness. The driver passes it the context
//! and executes the effects in order: messages that need not wait for the disk, then writes, then
//! apply tasks.

use std::sync::Arc;

use rand::RngExt;
use rand::rngs::SmallRng;

use crate::apply::ApplyTask;
use crate::clock::{ClockHandle, Instant};
use crate::config::Config;
use crate::engine::{Engine, Family, StatisticsLevel, WriteBatch};
use crate::error::Error;
use crate::ids::{ReadIdGen, RegionId, StoreId};
use crate::local_reader::delegate::StoreMeta;
use crate::occupied_range::OccupiedRange;
use crate::pd::{Pd, PdTask};
use crate::peer::disk_space::DiskSpace;
use crate::region::Region;
use crate::request::callback::{ReadValue, ReadWaits};
use crate::request::region_snapshot::{RegionSnapshot, check_key_in_region};
use crate::request::{RaftCmdRequest, ReadCommand};
use crate::router::message::{CasualMessage, ClusterTag, RaftMessage};
use crate::router::message_checks::RefusedMessages;
use crate::rules::{Rules, fail_point};
use crate::trace::context::Tracer;
use crate::trace::spans::{case, enter_function};
use crate::trace::thread_log::{ThreadLog, Work};
use crate::trace::thread_meter::{ThreadMeter, ThreadTimes};
use crate::trace::watchdog::Watchdog;

/// A request to start a peer whose state is already in the engine.
#[derive(Debug)]
pub(crate) struct PeerCreation {
    pub(crate) region: RegionId,
    /// Campaign immediately: the parent region's leader was on this store at the split.
    pub(crate) campaigns: bool,
    /// Keeps other regions' data out of the range until the peer is running.
    pub(crate) range: OccupiedRange,
}

/// Side effects that the driver executes for its peers.
#[derive(Debug, Default)]
pub struct Effects {
    /// Messages that may be sent before `writes` are persisted.
    pub(crate) messages: Vec<RaftMessage>,
    /// Writes to persist before `Peer::on_persisted` is called.
    pub writes: WriteBatch,
    /// Whether `writes` need an fsync, or may become durable with a later one.
    pub(crate) must_sync: bool,
    /// Whether the round must wait for `writes` and all earlier ones, even if the store has a log writer.
    pub(crate) must_wait: bool,
    /// Committed entries to apply, in order.
    pub(crate) apply: Vec<ApplyTask>,
    /// Messages to other regions of this store.
    pub(crate) local: Vec<(RegionId, CasualMessage)>,
    /// Peers to start after the writes.
    pub(crate) creations: Vec<PeerCreation>,
    /// Peers to drop after the writes.
    pub(crate) destroyed: Vec<RegionId>,
    /// Queries and heartbeats for PD.
    pub(crate) pd: Vec<PdTask>,
    /// A fatal error, after which the store must stop.
    pub(crate) fault: Option<Error>,
    /// Branches taken in split, merge and membership code, for the simulator's coverage checks.
    #[cfg(feature = "sim")]
    pub decided: Vec<(RegionId, &'static str)>,
}

impl Effects {
    /// Records a branch for the simulator's coverage checks. A no-op without the feature `sim`.
    #[inline]
    pub(crate) fn decide(&mut self, region: RegionId, what: &'static str) {
        #[cfg(feature = "sim")]
        self.decided.push((region, what));
        #[cfg(not(feature = "sim"))]
        let _ = (region, what);
    }
}

/// The environment of a store's peers during one poll round.
#[derive(Debug)]
pub struct PollContext<E: Engine> {
    pub store_id: StoreId,
    pub config: Arc<Config>,
    /// Attached to every outgoing message.
    pub cluster: ClusterTag,
    /// Whether the disk has free space.
    pub disk_space: DiskSpace,
    /// Counters of rejected messages.
    pub refused: Arc<RefusedMessages>,
    pub engine: E,
    pub clock: ClockHandle,
    /// Start of this poll round, used as the send time of all its proposals (rule L1).
    pub now: Instant,
    pub ids: ReadIdGen,
    pub meta: StoreMeta,
    /// The cluster's regions and stores, used to reject invalid admin commands.
    pub pd: Pd,
    pub tracer: Tracer,
    /// Recent slow activity of this store's Raft threads.
    pub log: ThreadLog,
    pub watchdog: Watchdog,
    /// The meter of the thread that has this context.
    pub meter: ThreadMeter,
    /// In a round of a real thread, when its last work ended. No simulated time passes between work.
    pub between_work_since: Option<Instant>,
    /// A restarted store grants no vote before this time: a lease may rely on it (rule L15).
    pub votes_from: Instant,
    /// Enabled safety rules: all of them, except in a simulation.
    pub rules: Rules,
    /// Source of the seeds of peers that are created later.
    pub seeds: SmallRng,
    pub effects: Effects,
}

impl<E: Engine> PollContext<E> {
    /// Reads the clock.
    pub fn monotonic_raw_now(&self) -> Instant {
        self.clock.0.monotonic_raw_now()
    }

    /// Notes that this Raft thread runs. Its messages wait since `waiting_since`.
    pub fn note_running(&mut self, waiting_since: Option<Instant>) {
        let (now, lap) = self.meter.lap_now(|| self.clock.0.monotonic_raw_now());
        self.watchdog.on_running(waiting_since, lap, now);
    }

    /// Notes that this real thread begins a round. Its messages wait since `waiting_since`.
    pub(crate) fn begin_round(&mut self, waiting_since: Option<Instant>) {
        self.watchdog.begin_round();
        self.note_running(waiting_since);
        self.between_work_since = Some(self.monotonic_raw_now());
    }

    /// Notes the end of that round.
    pub(crate) fn end_round(&mut self) {
        let (now, lap) = self.lap(Work::Round, self.between_work_since);
        self.watchdog.end_round(lap, now);
        self.between_work_since = None;
    }

    /// Notes that this Raft thread begins some work, and returns the time.
    pub fn begin_work(&mut self, work: Work) -> Instant {
        let (now, lap) = self.lap(Work::Round, self.between_work_since);
        self.watchdog.begin(work.into(), lap, now);
        now
    }

    /// Notes the end of the work that began at `since`.
    pub fn end_work(&mut self, work: Work, since: Instant) {
        let (now, lap) = self.lap(work, Some(since));
        self.watchdog.end(work.into(), since, lap, now);
        if self.between_work_since.is_some() {
            self.between_work_since = Some(now);
        }
    }

    /// Takes a lap of the meter, and logs the `work` that this thread has done `since`.
    fn lap(&mut self, work: Work, since: Option<Instant>) -> (Instant, Option<ThreadTimes>) {
        let (now, lap) = self.meter.lap_now(|| self.clock.0.monotonic_raw_now());

        // A wait for a CPU is no work, however short. When in the interval it came is not known.
        if let Some(since) = since {
            let run_queue = lap.and_then(|lap| lap.usage.run_queue).unwrap_or_default();
            self.log.note(work, since + run_queue, now);
        }
        (now, lap)
    }

    /// Whether the log is written on a thread of its own.
    pub(crate) fn has_log_writer(&self) -> bool {
        self.config.store_io_pool_size > 0
    }

    /// Makes this round wait for its writes and all earlier ones. A snapshot and the end of a peer read and delete
    /// state in the engine, also on other threads, and must not overtake a write of that state (rule W3).
    pub(crate) fn await_writes(&mut self) {
        fail_point!(self.rules, W3 => return);
        self.effects.must_wait = true;
    }

    /// The seed for a new peer's election timeouts.
    pub fn next_seed(&mut self) -> u64 {
        self.seeds.random()
    }

    /// Whether a lease from before the restart may still rely on this store not voting (rule L15).
    pub(crate) fn maybe_in_unsafe_vote_period(&self) -> bool {
        fail_point!(self.rules, L15 => return false);
        self.monotonic_raw_now() < self.votes_from
    }

    /// Reads the current state of the engine. It adds the engine time to `waits`. A `ReadIndex`
    /// command returns `read_index`.
    pub(crate) fn execute(
        &self,
        request: &RaftCmdRequest,
        region: &Arc<Region>,
        read_index: u64,
        waits: &mut ReadWaits,
    ) -> Result<ReadValue<E::Snapshot>, Error> {
        let _span = enter_function!("execute", "PollContext", "PollContext::execute");
        match request.read() {
            Some(ReadCommand::Get { key }) => {
                case!("CmdType::Get", "PollContext", from = "PollContext::execute");
                self.get_value(key, region, waits)
            }
            Some(ReadCommand::Snap) => {
                case!("CmdType::Snap", "PollContext", from = "PollContext::execute");
                Ok(self.get_snapshot(region, waits))
            }
            Some(ReadCommand::ReadIndex) => {
                case!("CmdType::ReadIndex", "PollContext", from = "PollContext::execute");
                Ok(self.set_read_index(read_index))
            }
            Some(ReadCommand::Renew) | None => Ok(ReadValue::Nothing),
        }
    }

    /// Reads one key.
    fn get_value(
        &self,
        key: &[u8],
        region: &Region,
        waits: &mut ReadWaits,
    ) -> Result<ReadValue<E::Snapshot>, Error> {
        let _span = enter_function!("get_value", "PollContext", "PollContext::get_value");
        self.check_key(key, region)?;
        let before = self.monotonic_raw_now();
        let (found, usage) =
            self.engine.measure(StatisticsLevel::Counts, |engine| engine.get(Family::Data, key));
        (waits.engine, waits.usage) = (self.monotonic_raw_now().saturating_since(before), usage);
        Ok(ReadValue::Value(found?))
    }

    /// The engine holds all regions of the store, but this peer's lease and read index say nothing about a key
    /// that has left its range (rule S5).
    fn check_key(&self, key: &[u8], region: &Region) -> Result<(), Error> {
        fail_point!(self.rules, S5 => return Ok(()));
        check_key_in_region(key, region)
    }

    /// Takes a snapshot of the region.
    fn get_snapshot(&self, region: &Arc<Region>, waits: &mut ReadWaits) -> ReadValue<E::Snapshot> {
        let _span = enter_function!("get_snapshot", "PollContext", "PollContext::get_snapshot");
        let before = self.monotonic_raw_now();
        let snapshot = self.engine.snapshot();
        waits.snapshot = self.monotonic_raw_now().saturating_since(before);
        ReadValue::Snapshot(RegionSnapshot::new(snapshot, Arc::clone(region)))
    }

    fn set_read_index(&self, read_index: u64) -> ReadValue<E::Snapshot> {
        let _span = enter_function!("set_read_index", "PollContext", "PollContext::set_read_index");
        ReadValue::Index(read_index)
    }
}
