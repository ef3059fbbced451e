//! Coverage-guided random search.
//!
//! Each run reports its situations (see `coverage`). A later run replays the same seed up to shortly
//! before a rare situation and then continues with a new seed.

use std::collections::BTreeMap;
use std::fmt;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::config::SimError;
use crate::world::World;
use crate::world::queue::Event;
use crate::world::run::{Report, RunConfig, prepare, run_in};

/// A coverage point: an event and the state of its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Situation {
    /// The event.
    pub what: &'static str,
    /// The concurrent activity on the node.
    pub during: &'static str,
    /// The peer's role and lease state.
    pub role: &'static str,
}

impl fmt::Display for Situation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, during {}, {}", self.what, self.during, self.role)
    }
}

/// A point at which a run is reseeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Turn {
    /// The time, in nanoseconds of true time.
    pub at_ns: u64,
    /// The new seed.
    pub seed: u64,
}

/// A reproducible run: a seed and its reseeding points.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunPath {
    /// The initial seed.
    pub seed: u64,
    /// The reseeding points, in order.
    pub turns: Vec<Turn>,
}

/// Runs a path.
///
/// # Errors
/// [`SimError`] if the world cannot be created.
pub fn run_path(path: &RunPath, config: &RunConfig) -> Result<Report, SimError> {
    Ok(run_in(&mut prepare_path(path, config)?, config))
}

/// Creates the initial world of a path.
///
/// # Errors
/// [`SimError`] if the world cannot be created.
pub fn prepare_path(path: &RunPath, config: &RunConfig) -> Result<World, SimError> {
    let mut world = prepare(path.seed, config)?;
    world.take_turns(&path.turns);
    Ok(world)
}

/// The coverage of one situation.
#[derive(Clone, Debug)]
struct KnownState {
    /// Number of runs that reached it.
    runs: u64,
    /// Number of runs that branched from it.
    begun: u64,
    /// One run that reached it, and when.
    path: RunPath,
    at_ns: u64,
}

/// Chooses runs from the coverage of earlier ones.
#[derive(Clone, Debug, Default)]
pub struct Steering {
    known: BTreeMap<Situation, KnownState>,
    chosen: u64,
}

/// Maximum time before a situation at which a run branches, so that its causes vary too.
const LEAD_NS: u64 = 60_000_000;

impl Steering {
    /// The next run for an unused seed. Every other run starts from scratch; the rest branch from a
    /// rare situation.
    pub fn next(&mut self, seed: u64) -> RunPath {
        self.chosen += 1;
        let rarest = self.known.values_mut().min_by_key(|known| known.runs + 2 * known.begun);
        let new = RunPath { seed, turns: Vec::new() };
        let Some(known) = rarest.filter(|_| self.chosen.is_multiple_of(2)) else { return new };
        known.begun += 1;
        let mut rng = SmallRng::seed_from_u64(seed);
        let at_ns = known.at_ns.saturating_sub(rng.random_range(0..LEAD_NS));
        let mut path = known.path.clone();
        path.turns.retain(|turn| turn.at_ns < at_ns);
        path.turns.push(Turn { at_ns, seed });
        path
    }

    /// Adds the coverage of a finished run.
    pub fn learn(&mut self, path: &RunPath, report: &Report) {
        for (situation, at_ns) in &report.situations {
            let (path, at_ns) = (path.clone(), *at_ns);
            let new = || KnownState { runs: 0, begun: 0, path: path.clone(), at_ns };
            let known = self.known.entry(*situation).or_insert_with(new);
            known.runs += 1;
            // Vary the run that later ones branch from.
            if known.runs.is_power_of_two() {
                (known.path, known.at_ns) = (path, at_ns);
            }
        }
    }

    /// The number of runs that reached each situation, rarest first.
    pub fn situations(&self) -> Vec<(Situation, u64)> {
        let mut all: Vec<_> = self.known.iter().map(|(what, known)| (*what, known.runs)).collect();
        all.sort_by_key(|(what, runs)| (*runs, *what));
        all
    }
}

impl World {
    pub(crate) fn take_turns(&mut self, turns: &[Turn]) {
        for Turn { at_ns, seed } in turns {
            self.queue.push(*at_ns, Event::Turn { seed: *seed });
        }
    }

    /// Reseeds all random generators.
    pub(crate) fn turn(&mut self, seed: u64) {
        self.rng = SmallRng::seed_from_u64(seed);
        let drawn = self.rng.random();
        self.nemesis.turn(drawn);
        for client in &mut self.clients {
            client.turn(seed);
        }
    }
}
