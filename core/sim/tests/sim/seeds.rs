//! Random search over many seeds, with clients and faults or with operators.
//!
//! The fixed tests always play the same runs. The fresh ones are ignored unless `make soak` runs
//! them: their seeds derive from the commit. `FRESH_SEEDS` and `FRESH_OPERATORS` set their number,
//! and `FRESH_FIRST` the first seed. The first failure ends a search and is printed as a minimal
//! script.

// The time limit for shrinking is real time, which no simulated world sees.
#![allow(clippy::disallowed_methods)]

use std::io::Write as _;
use std::ops::Range;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use raftlens_core::Rules;
use raftlens_store_sim::script::shrink;
use raftlens_store_sim::{
    RunConfig, RunPath, Steering, World, operate_in, operators_config, prepare_path, run_in,
    run_path,
};

/// The seeds of the long tests.
const FIXED_SEEDS: Range<u64> = 1..101;
const FIXED_OPERATORS: Range<u64> = 1..1001;

/// The default sizes of a fresh search.
const FRESH_SEEDS: u64 = 500;
const FRESH_OPERATORS: u64 = 3000;

/// The time limit for shrinking a failing script.
const SHRINK_MAX: Duration = Duration::from_secs(45);

/// Whether the Raft threads wait for their writes of the log.
#[derive(Clone, Copy, Debug)]
enum LogWrites {
    Synchronous,
    Asynchronous,
}

impl LogWrites {
    fn pool_size(self) -> usize {
        match self {
            LogWrites::Synchronous => 0,
            LogWrites::Asynchronous => 1,
        }
    }
}

fn first_few(seeds: Range<u64>) -> Range<u64> {
    seeds.start..seeds.start + (seeds.end - seeds.start) / 30
}

fn from_env(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().expect("a number"))
}

/// A range of seeds that starts at a point derived from the commit, or at 0 outside a repository.
fn fresh_seeds(count_variable: &str, default_count: u64) -> Range<u64> {
    let first = from_env("FRESH_FIRST").unwrap_or_else(|| {
        let output = Command::new("git").args(["rev-parse", "--short=10", "HEAD"]).output();
        let commit = output.ok().and_then(|output| String::from_utf8(output.stdout).ok());
        let number = commit.and_then(|commit| u64::from_str_radix(commit.trim(), 16).ok());
        number.unwrap_or(0) % 1_000_000_000 * 10_000
    });
    first..first + from_env(count_variable).unwrap_or(default_count)
}

/// The recorded script of a failed run, shrunk as far as the time limit allows.
fn minimal_script(world: &World) -> String {
    let (script, start) = (world.recorded_script().expect("it was recorded"), Instant::now());
    shrink(&script, &[], 400, &|| start.elapsed() < SHRINK_MAX).unwrap_or(script)
}

/// Prints a line, bypassing the output capture of the test harness.
fn print(line: &str) {
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// Runs seeds on all cores until one fails. `run` returns a failed run and its violation, and
/// `script` the script that reproduces it.
fn search<Run: Send>(
    name: &str,
    seeds: Range<u64>,
    run: impl Fn(u64) -> Option<(Run, String)> + Sync,
    script: impl Fn(u64, &Run) -> String,
) {
    print(&format!("{name}: seeds {} to {}", seeds.start, seeds.end - 1));
    let (next, failure) = (AtomicU64::new(seeds.start), Mutex::new(None));
    let lock = || failure.lock().unwrap_or_else(PoisonError::into_inner);
    let worker = || {
        while lock().is_none() {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return;
            }
            if let Some((failed, violation)) = run(seed) {
                lock().get_or_insert((seed, failed, violation));
            }
        }
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        (0..cores).for_each(|_| {
            scope.spawn(worker);
        });
    });
    if let Some((seed, failed, violation)) = lock().take() {
        print(&format!("{violation}\n{}", script(seed, &failed)));
        panic!("{name}: seed {seed} failed: {violation}");
    }
}

/// A steered search depends on the order in which its threads finish, so its runs are not fixed.
fn search_with_faults(seeds: Range<u64>, writes: LogWrites, is_steered: bool) {
    let varied = |seed| {
        let mut config = RunConfig::varied(seed, Rules::ALL_ON);
        config.sim.core.store_io_pool_size = writes.pool_size();
        config
    };
    let steering = Mutex::new(Steering::default());
    let run = |seed| {
        let steering = || steering.lock().unwrap_or_else(PoisonError::into_inner);
        let path =
            if is_steered { steering().next(seed) } else { RunPath { seed, turns: Vec::new() } };
        let report = run_path(&path, &varied(path.seed)).expect("a world");
        steering().learn(&path, &report);
        let violation = format!("{path:?}: {}", report.violations.first()?);
        Some((path, violation))
    };
    let script = |_, path: &RunPath| {
        let config = varied(path.seed);
        let mut world = prepare_path(path, &config).expect("a world");
        world.record_script();
        run_in(&mut world, &config);
        minimal_script(&world)
    };
    search(&format!("clients and faults, {writes:?} writes"), seeds, run, script);
}

fn search_with_operators(seeds: Range<u64>, writes: LogWrites) {
    let new = |seed| {
        let mut config = operators_config(seed, Rules::ALL_ON);
        config.core.store_io_pool_size = writes.pool_size();
        World::new(config).expect("a world")
    };
    let run = |seed| {
        let report = operate_in(&mut new(seed));
        report.violations.first().map(|violation| ((), violation.to_string()))
    };
    let script = |seed, (): &()| {
        let mut world = new(seed);
        world.record_script();
        operate_in(&mut world);
        minimal_script(&world)
    };
    search(&format!("operators, {writes:?} writes"), seeds, run, script);
}

#[test]
fn fixed_seeds_have_no_violation() {
    search_with_faults(first_few(FIXED_SEEDS), LogWrites::Synchronous, false);
}

#[test]
#[ignore = "long: the whole sweep"]
fn fixed_seeds_have_no_violation_long_test() {
    search_with_faults(FIXED_SEEDS, LogWrites::Synchronous, false);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn fixed_operator_runs_converge_medium_test() {
    search_with_operators(first_few(FIXED_OPERATORS), LogWrites::Synchronous);
}

#[test]
#[ignore = "long: the whole sweep"]
fn fixed_operator_runs_converge_long_test() {
    search_with_operators(FIXED_OPERATORS, LogWrites::Synchronous);
}

#[test]
#[ignore = "differs for every commit: `make soak` runs it"]
fn fresh_seeds_have_no_violation() {
    search_with_faults(fresh_seeds("FRESH_SEEDS", FRESH_SEEDS), LogWrites::Synchronous, true);
}

#[test]
#[ignore = "differs for every commit: `make soak` runs it"]
fn fresh_operator_runs_converge() {
    search_with_operators(fresh_seeds("FRESH_OPERATORS", FRESH_OPERATORS), LogWrites::Synchronous);
}

#[test]
fn with_a_writer_fixed_seeds_have_no_violation() {
    search_with_faults(first_few(FIXED_SEEDS), LogWrites::Asynchronous, false);
}

#[test]
#[ignore = "long: the whole sweep"]
fn with_a_writer_fixed_seeds_have_no_violation_long_test() {
    search_with_faults(FIXED_SEEDS, LogWrites::Asynchronous, false);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn with_a_writer_fixed_operator_runs_converge_medium_test() {
    search_with_operators(first_few(FIXED_OPERATORS), LogWrites::Asynchronous);
}

#[test]
#[ignore = "long: the whole sweep"]
fn with_a_writer_fixed_operator_runs_converge_long_test() {
    search_with_operators(FIXED_OPERATORS, LogWrites::Asynchronous);
}

#[test]
#[ignore = "differs for every commit: `make soak` runs it"]
fn with_a_writer_fresh_seeds_have_no_violation() {
    search_with_faults(fresh_seeds("FRESH_SEEDS", FRESH_SEEDS), LogWrites::Asynchronous, true);
}

#[test]
#[ignore = "differs for every commit: `make soak` runs it"]
fn with_a_writer_fresh_operator_runs_converge() {
    search_with_operators(fresh_seeds("FRESH_OPERATORS", FRESH_OPERATORS), LogWrites::Asynchronous);
}
