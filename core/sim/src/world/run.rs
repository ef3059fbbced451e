//! Runs one seed: a phase with faults, a phase without, and the final checks.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use raftlens_core::{Consistency, Rule, Rules};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::command::Command;
use crate::config::{SimConfig, SimError};
use crate::fault::Fault;
use crate::oracle::{Invariant, Violation, liveness};
use crate::world::World;
use crate::world::network::NetworkCounts;
use crate::world::requests::{AskRead, OpResult};
use crate::world::steer::Situation;

/// The configuration of a run.
#[derive(Clone, Debug)]
pub struct RunConfig {
    /// The world. Its seed is replaced by the run's.
    pub sim: SimConfig,
    /// The enabled faults.
    pub faults: Vec<Fault>,
    /// Duration of the phase with faults, in true time.
    pub duration: Duration,
    /// Accepts settings that `Config::validate` rejects, to show their
    /// effect.
    pub allow_unsafe: bool,
}

impl Default for RunConfig {
    /// Ten seconds with all faults.
    fn default() -> Self {
        RunConfig {
            sim: SimConfig::new(0),
            faults: Fault::all(),
            duration: Duration::from_secs(10),
            allow_unsafe: false,
        }
    }
}

impl RunConfig {
    /// The default run on a cluster that is drawn from the seed, since each kind of cluster masks
    /// some rules. It varies the members, the regions, the load, the log limits and the consistency.
    pub fn varied(seed: u64, rules: Rules) -> Self {
        // Another stream than that of the world with this seed.
        let mut rng = SmallRng::seed_from_u64(!seed);
        let mut sim = SimConfig { rules, ..SimConfig::new(seed) };

        // With five voters, a deposed leader can keep a follower. With one, raft-rs needs no
        // quorum, and only a learner makes that a cluster.
        sim.voters = [3, 3, 3, 3, 3, 3, 5, 5, 5, 4, 2, 1][rng.random_range(0..12)];
        sim.learners = u64::from(sim.voters == 1 || rng.random_ratio(1, 4));
        sim.spares = [0, 0, 1, 2][rng.random_range(0..4)];

        if rng.random_ratio(1, 3) {
            sim.split_keys.clear();
        }
        if rng.random_ratio(1, 3) {
            sim.think_ns = 0..3_000_000;
        }
        // A peer that misses a few entries then needs a snapshot.
        if rng.random_ratio(1, 3) {
            (sim.core.raft_log_gc_entries, sim.core.raft_log_max_entries) = (5, 10);
        }

        // Strict consistency masks some rules. Without it, replica reads would be violations by
        // themselves (gap H1).
        let needs_tikv =
            Rule::ALL.iter().any(|rule| rule.is_covered_by_strict() && !rules.holds(*rule));
        if rng.random_ratio(1, 5) || needs_tikv {
            sim.core.consistency = Consistency::Tikv;
            sim.replica_reads = false;
        }

        let needs_writer =
            Rule::ALL.iter().any(|rule| rule.needs_log_writer() && !rules.holds(*rule));
        sim.core.store_io_pool_size = usize::from(needs_writer);
        RunConfig { sim, ..RunConfig::default() }
    }
}

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// The hash of the event log.
    pub hash: u64,
    /// The number of events.
    pub events: u64,
    /// The number of operations, by mode.
    pub operations: BTreeMap<&'static str, u64>,
    /// Counts of applied changes other than writes, such as splits, merges and snapshots.
    pub changes: BTreeMap<&'static str, u64>,
    /// The situations that occurred, each with its first time in nanoseconds of true time.
    pub situations: BTreeMap<Situation, u64>,
    /// The number of injected faults, by kind.
    pub faults: BTreeMap<&'static str, u64>,
    /// The number of leaders elected.
    pub elections: u64,
    /// The number of times that a leader hibernated.
    pub sleeps: u64,
    /// The nonzero counts of rejected messages, by kind.
    pub refused: BTreeMap<&'static str, u64>,
    /// The message counters of the network.
    pub network: NetworkCounts,
    /// The simulated duration, in nanoseconds.
    pub simulated_ns: u64,
    /// The violations; empty for a clean run.
    pub violations: Vec<Violation>,
    /// The last log lines, if there was a violation.
    pub log: Vec<String>,
}

impl Report {
    /// The number of successful reads and writes.
    pub fn answered(&self) -> u64 {
        let without = ["refused", "given_up", "transfer", "split", "prepare-merge", "change-peers"];
        let counted = self.operations.iter().filter(|(name, _)| !without.contains(name));
        counted.map(|(_, count)| count).sum()
    }
}

/// Runs one seed. A store panic is reported as a violation.
///
/// # Errors
/// [`SimError`] if the world cannot be created.
pub fn run(seed: u64, config: &RunConfig) -> Result<Report, SimError> {
    Ok(run_in(&mut prepare(seed, config)?, config))
}

/// Creates the initial world of a seed.
///
/// # Errors
/// [`SimError`] if the world cannot be created.
pub fn prepare(seed: u64, config: &RunConfig) -> Result<World, SimError> {
    let sim = SimConfig { seed, ..config.sim.clone() };
    match config.allow_unsafe {
        true => World::new_unchecked(sim),
        false => World::new(sim),
    }
}

/// Runs a world that [`prepare`] created.
pub fn run_in(world: &mut World, config: &RunConfig) -> Report {
    let ended = catch_unwind(AssertUnwindSafe(|| world.run_phases(config)));
    if let Err(panic) = ended {
        world.violate(Invariant::StoreStopped, panic_message(panic.as_ref()), Vec::new());
    }
    world.report()
}

/// The message of a panic.
pub(crate) fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let words = text.or_else(|| panic.downcast_ref::<&str>().copied());
    format!("panic: {}", words.unwrap_or("without words"))
}

impl World {
    fn run_phases(&mut self, config: &RunConfig) {
        self.campaign_everywhere();
        self.start_clients();
        self.start_faults(&config.faults);
        self.run_for(config.duration);

        self.end_faults();
        // Long enough for a response to the last request.
        let settling = Duration::from_nanos(self.answer_max_ns());
        // On half of the seeds clients continue. On the others they stop, so that no later read
        // rescues a lost one.
        if self.config.seed.is_multiple_of(2) {
            self.expect_client_progress(settling / 2);
        }
        self.clients.iter_mut().for_each(|client| client.is_stopped = true);
        self.probe_regions();
        self.expect_to_settle(self.settle_max());
        self.run_for(settling);
        if let Err(words) = self.oracles.one_answer.overdue(self.now_ns()) {
            self.violate(Invariant::OneAnswer, words, Vec::new());
        }
        self.check_history();
    }

    /// Starts the first elections instead of waiting for timeouts.
    pub(crate) fn campaign_everywhere(&mut self) {
        let regions: Vec<u64> = self.regions.iter().map(|region| region.id).collect();
        for region in regions {
            let node = (region - 1) % self.config.voters + 1;
            self.execute_random(Command::Campaign { node, region });
        }
    }

    /// Checks that every client makes progress.
    fn expect_client_progress(&mut self, usual: Duration) {
        let (since_ns, limit) = (self.now_ns(), self.settle_max());
        self.run_for(usual);
        while let Some(client) = self.starved_client(since_ns) {
            if self.now_ns() - since_ns > limit.as_nanos() as u64 {
                let limit_ms = limit.as_millis();
                let words =
                    format!("client {client} has had no successful request for {limit_ms} ms");
                return self.violate(Invariant::Liveness, words, Vec::new());
            }
            self.run_for(self.config.core.base_tick);
        }
    }

    /// Checks that a write and a read succeed on every region in bounded time.
    fn probe_regions(&mut self) {
        let limit = 30 * self.config.core.election_timeout();
        let regions: Vec<_> =
            self.regions.iter().map(|region| (region.id, region.start_key.clone())).collect();
        let mut probes = Vec::new();
        for (region, start_key) in regions {
            // The successor of the start key lies in the region, however small it is.
            let key = [start_key.as_slice(), &[0]].concat();
            // Look the region up on each attempt, since a merge may be in progress.
            let write = self.probe(limit, &key, |world, leader| {
                let value = format!("probe.{}", world.requests.len());
                world.start_write(leader, &key, value.as_bytes())
            });
            probes.push((region, "write", write));
            let read = self.probe(limit, &key, |world, leader| {
                world.start_read(leader, &key, AskRead::Leader)
            });
            probes.push((region, "read", read));
        }
        let limit_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        if let Err(words) = liveness(probes, limit_ms) {
            self.violate(Invariant::Liveness, words, Vec::new());
        }
    }

    /// Retries a request until it succeeds. Returns the last failure if it never does.
    pub(crate) fn probe(
        &mut self,
        limit: Duration,
        key: &[u8],
        ask: impl Fn(&mut World, u64) -> super::requests::OpId,
    ) -> Option<String> {
        let until_ns = self.now_ns() + limit.as_nanos() as u64;
        let mut failure = "there is no leader".to_owned();
        while self.now_ns() < until_ns {
            if let Some(leader) = self.leader(self.region_for(key)) {
                let op = ask(self, leader);
                match self.wait(op, self.config.core.deadline) {
                    OpResult::Value { .. } | OpResult::Written => return None,
                    other => failure = format!("{other:?}"),
                }
            }
            self.run_for(self.config.core.base_tick);
        }
        Some(failure)
    }

    /// The report of the run so far.
    pub fn report(&self) -> Report {
        let violations = self.violations().to_vec();
        let log = match violations.is_empty() {
            true => Vec::new(),
            false => self.log().map(str::to_owned).collect(),
        };
        Report {
            seed: self.config.seed,
            hash: self.trace_hash(),
            events: self.events(),
            operations: self.operations().clone(),
            changes: self.changes.clone(),
            situations: self.situations.clone(),
            faults: self.nemesis.begun().clone(),
            elections: self.elections(),
            sleeps: self.sleeps,
            refused: self.refused_messages(),
            network: self.network.counts,
            simulated_ns: self.now_ns(),
            violations,
            log,
        }
    }
}
