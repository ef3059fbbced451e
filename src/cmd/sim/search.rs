//! Runs seeds in parallel and aggregates the results.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::Duration;

use raftlens_core::{Consistency, Rules, Tracer};
use raftlens_store_sim::{
    Fault, Report, RunConfig, RunPath, SimError, Situation, Steering, Turn, World, operate_in,
    operators_config, prepare_path, run_in,
};

/// Aggregated results of all seeds.
#[derive(Debug, Default)]
pub(crate) struct SearchResults {
    /// Number of seeds run.
    pub(crate) seeds: u64,
    /// Total simulated time, in nanoseconds.
    pub(crate) simulated_ns: u128,
    pub(crate) events: u64,
    pub(crate) elections: u64,
    pub(crate) operations: BTreeMap<&'static str, u64>,
    pub(crate) faults: BTreeMap<&'static str, u64>,
    /// Reports of the failing seeds in seed order, each with the path to replay it.
    pub(crate) violated: BTreeMap<u64, (RunPath, Report)>,
    /// Number of runs that reached each situation, rarest first.
    pub(crate) situations: Vec<(Situation, u64)>,
    /// Whether the user interrupted the search.
    pub(crate) is_interrupted: bool,
}

impl SearchResults {
    fn add(&mut self, seed: u64, path: RunPath, mut report: Report) {
        self.seeds += 1;
        self.simulated_ns += u128::from(report.simulated_ns);
        self.events += report.events;
        self.elections += report.elections;
        for (sum, counts) in
            [(&mut self.operations, &report.operations), (&mut self.faults, &report.faults)]
        {
            for (name, count) in counts {
                *sum.entry(name).or_default() += count;
            }
        }
        if !report.violations.is_empty() {
            // Thousands of logs would exhaust memory; a replay regenerates the log.
            report.log = Vec::new();
            self.violated.insert(seed, (path, report));
        }
    }
}

/// The settings of runs with random faults. What is `None` varies with the seed.
#[derive(Clone, Debug)]
pub(crate) struct FaultRuns {
    pub(crate) rules: Rules,
    pub(crate) faults: Vec<Fault>,
    pub(crate) duration: Duration,
    pub(crate) members: Option<Members>,
    pub(crate) consistency: Option<Consistency>,
}

/// The nodes of a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Members {
    pub(crate) voters: u64,
    pub(crate) learners: u64,
}

impl FaultRuns {
    fn config(&self, seed: u64) -> RunConfig {
        let mut config = RunConfig::varied(seed, self.rules);
        (config.faults, config.duration) = (self.faults.clone(), self.duration);

        let sim = &mut config.sim;
        if let Some(Members { voters, learners }) = self.members {
            (sim.voters, sim.learners, sim.spares) = (voters, learners, 0);
        }
        // Whoever asks for TiKV's consistency also gets the replica reads that violate it (gap H1).
        if let Some(consistency) = self.consistency {
            (sim.core.consistency, sim.replica_reads) = (consistency, true);
        }
        config
    }
}

/// The workload of a run.
#[derive(Clone, Debug)]
pub(crate) enum Workload {
    /// Client requests with random faults.
    Faults(FaultRuns),
    /// Operator actions, with these rules enabled.
    Operators(Rules),
}

impl Workload {
    /// Creates the initial world of a run.
    pub(crate) fn prepare(&self, path: &RunPath, tracer: Tracer) -> Result<World, SimError> {
        match self {
            Workload::Faults(runs) => {
                let mut config = runs.config(path.seed);
                config.sim.tracer = tracer;
                prepare_path(path, &config)
            }
            Workload::Operators(rules) => {
                let mut config = operators_config(path.seed, *rules);
                config.tracer = tracer;
                World::new(config)
            }
        }
    }

    /// Runs the workload to completion, in the world that was prepared for `path`.
    pub(crate) fn run_in(&self, path: &RunPath, world: &mut World) -> Report {
        match self {
            Workload::Faults(runs) => run_in(world, &runs.config(path.seed)),
            Workload::Operators(_) => operate_in(world),
        }
    }
}

/// Search options.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SearchOptions {
    /// Number of parallel runs.
    pub(crate) jobs: usize,
    /// Whether to stop at the first violation.
    pub(crate) only_first: bool,
    /// Whether to steer runs towards rarely reached situations.
    pub(crate) steers: bool,
}

/// Runs the seeds until `stop` is set, calling `done` after each one.
pub(crate) fn search(
    seeds: &[RangeInclusive<u64>],
    turns: &[Turn],
    workload: &Workload,
    how: SearchOptions,
    stop: &AtomicBool,
    done: &dyn Fn(&SearchResults),
) -> Result<SearchResults, SimError> {
    let found_one = AtomicBool::new(false);
    let next = Mutex::new(seeds.iter().cloned().flatten());
    let steering = Mutex::new(Steering::default());
    let take = || {
        let mut seeds = next.lock().unwrap_or_else(PoisonError::into_inner);
        let is_over = stop.load(Ordering::Relaxed) || found_one.load(Ordering::Relaxed);
        let seed = if is_over { None } else { seeds.next() }?;
        let path = match how.steers {
            true => steering.lock().unwrap_or_else(PoisonError::into_inner).next(seed),
            false => RunPath { seed, turns: turns.to_vec() },
        };
        Some((seed, path))
    };
    let (sender, reports) = mpsc::channel();
    let mut found = SearchResults::default();
    std::thread::scope(|scope| {
        for _ in 0..how.jobs {
            let sender = sender.clone();
            scope.spawn(|| {
                let sender = sender;
                while let Some((seed, path)) = take() {
                    let world = workload.prepare(&path, Tracer::default());
                    let report = world.map(|mut world| workload.run_in(&path, &mut world));
                    // The receiver is dropped after a world fails to start.
                    if sender.send((seed, path, report)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        for (seed, path, report) in &reports {
            let report = report?;
            steering.lock().unwrap_or_else(PoisonError::into_inner).learn(&path, &report);
            found.add(seed, path, report);
            if how.only_first && !found.violated.is_empty() {
                found_one.store(true, Ordering::Relaxed);
            }
            done(&found);
        }
        drop(reports);
        Ok::<(), SimError>(())
    })?;
    found.situations = steering.into_inner().unwrap_or_else(PoisonError::into_inner).situations();
    found.is_interrupted = stop.load(Ordering::Relaxed);
    Ok(found)
}
