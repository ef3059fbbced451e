//! Injects causes into a simulated cluster.

use std::convert::Infallible;
use std::time::Duration;

use raftlens_core::{Pd, Tracer};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::clock::whole_ns;
use crate::command::Command;
use crate::config::{SimConfig, SimError, Watch};
use crate::known_causes::cause::{Cause, Need, need};
use crate::known_causes::cluster::{PlantedCluster, WARM_UP, settings};
use crate::known_causes::course::Course;
use crate::known_causes::plan::Pace;
use crate::known_causes::{Plant, Planted, RECORDED_NS};
use crate::world::World;
use crate::world::requests::Request;

/// Runs a seed with injected causes. `tracer` propagates its traces, and `watch` gives the recorder
/// the true time.
///
/// # Errors
/// [`SimError`] if the world cannot be created.
pub fn run_planted(
    seed: u64,
    plant: &Plant,
    tracer: Tracer,
    watch: Watch,
) -> Result<Vec<Planted>, SimError> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let causes = plant.causes(Cause::ALL, &mut rng);
    let config = SimConfig { tracer, watch: Some(watch), ..shape(seed, &causes, &mut rng) };
    let mut world = World::new(config)?;

    // Under this load a slow engine would saturate the Raft thread, and add causes that were not injected.
    world.burdens_only_local_reads = true;
    // For causes on followers, all regions have the same leader.
    let (first, together) = (rng.random_range(1..=world.nodes()), need(&causes, Need::OneLeader));
    for region in world.known_regions() {
        let step = if together { 0 } else { region.id };
        world.elect((first + step) % world.nodes() + 1, region.id)?;
    }
    let Ok(planted) = Course::new(&mut world, seed, rng).run(&causes);
    Ok(planted)
}

/// Three nodes and one to three regions. The run supplies its own clients.
fn shape(seed: u64, causes: &[Cause], rng: &mut SmallRng) -> SimConfig {
    let regions = rng.random_range(1..=3).max(if need(causes, Need::TwoRegions) { 2 } else { 1 });
    let longer_us = if need(causes, Need::HighLatency) { 400 } else { 0 };
    let fastest_us = rng.random_range(100..400) + longer_us;
    SimConfig {
        split_keys: [b"h", b"q"].iter().take(regions - 1).map(|key| key.to_vec()).collect(),
        clients: 0,
        core: settings(SimConfig::core(), causes),
        latency_ns: fastest_us * 1000..fastest_us * rng.random_range(1500..2500),
        poll_delay_ns: 5_000..rng.random_range(30_000..120_000),
        disk_ns: 50_000..rng.random_range(150_000..400_000),
        apply_ns: 10_000..rng.random_range(30_000..100_000),
        ..SimConfig::new(seed)
    }
}

impl PlantedCluster for World {
    type Refusal = Infallible;

    fn pd(&self) -> &Pd {
        &self.pd
    }

    fn nodes(&self) -> u64 {
        World::nodes(self)
    }

    fn pace(&self) -> Pace {
        Pace {
            election: self.core.election_timeout(),
            lease: self.core.max_leader_lease,
            hop: Duration::from_nanos(self.config.latency_ns.start),
            gap: Duration::from_micros(1_000)..Duration::from_micros(2_500),
        }
    }

    fn leader(&self, region: u64) -> Option<u64> {
        World::leader(self, region)
    }

    fn begin_recording(&mut self) {}

    fn run_until(&mut self, at: Duration) {
        World::run_until(self, self.true_ns(at));
    }

    fn true_ns(&self, at: Duration) -> u64 {
        RECORDED_NS.start - whole_ns(WARM_UP) + whole_ns(at)
    }

    fn execute(&mut self, command: &Command) -> Result<(), Infallible> {
        World::execute(self, command);
        Ok(())
    }

    fn ask(&mut self, requests: Vec<Request>) {
        for request in requests {
            World::ask(self, request);
        }
    }

    fn finish(&mut self) {
        self.run_for(self.core.deadline + Duration::from_millis(100));
    }
}
