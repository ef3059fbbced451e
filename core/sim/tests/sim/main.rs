//! Simulator tests: runs are deterministic, and random search passes with all rules enabled and
//! fails when one is broken.

mod busy_threshold;
mod calls;
mod control;
mod full_disk;
mod hibernation;
mod log_writer;
mod mutants;
mod operator_scripts;
mod regions;
mod rules;
mod scenarios;
mod script_loads;
mod scripts;
mod seeds;
mod settings;
mod tikv_settings;

use std::time::Duration;

use expect_test::expect;
use raftlens_core::{Config, ConfigError, Consistency, Rule, Rules};
use raftlens_store_sim::{
    Fault, Invariant, OpResult, Report, RunConfig, SimConfig, SimError, World, run,
};

fn seconds(seconds: u64) -> RunConfig {
    RunConfig { duration: Duration::from_secs(seconds), ..RunConfig::default() }
}

/// Formats a report for a failure message.
fn describe(report: &Report) -> String {
    let mut text = String::new();
    for violation in &report.violations {
        text.push_str(&format!("{violation}\n"));
        for op in &violation.operations {
            text.push_str(&format!("    {op:?}\n"));
        }
    }
    text
}

#[track_caller]
fn assert_sound(world: &mut World) {
    assert!(world.check_history(), "{:#?}", world.violations());
    assert!(world.violations().is_empty(), "{:#?}", world.violations());
}

fn assert_clean(seeds: std::ops::RangeInclusive<u64>, config: &RunConfig) {
    for seed in seeds {
        let report = run(seed, config).expect("a world");
        assert!(report.violations.is_empty(), "{}", describe(&report));
        assert!(report.answered() > 100, "seed {seed} did next to nothing: {report:?}");
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_same_seed_gives_the_same_bytes_long_test() {
    let config = seconds(3);
    let mut hashes = Vec::new();
    for seed in 1..=10 {
        let (first, second) = (run(seed, &config).unwrap(), run(seed, &config).unwrap());
        assert_eq!(first, second);
        hashes.push(first.hash);
    }
    hashes.sort_unstable();
    hashes.dedup();
    assert_eq!(hashes.len(), 10, "each seed is a world of its own");
}

#[test]
#[ignore = "long: a search over many seeds"]
fn random_search_finds_nothing_in_strict_consistency_long_test() {
    assert_clean(1..=200, &seconds(5));
}

#[test]
#[ignore = "long: a search over many seeds"]
fn learners_and_more_voters_are_as_safe_long_test() {
    let mut config = seconds(4);
    config.sim.learners = 1;
    assert_clean(1..=30, &config);
    config.sim.voters = 5;
    assert_clean(1..=20, &config);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn peers_added_to_spare_nodes_are_safe_long_test() {
    let mut config = seconds(4);
    config.sim.spares = 1;
    assert_clean(1..=30, &config);
}

#[test]
#[ignore = "long: a search over many seeds"]
fn every_mode_and_every_fault_takes_part_long_test() {
    let reports: Vec<Report> = (1..=30).map(|seed| run(seed, &seconds(10)).unwrap()).collect();
    let modes = |mode: &str| reports.iter().any(|report| report.operations.contains_key(mode));
    for mode in [
        "write",
        "lease_local",
        "lease_shared",
        "read_local",
        "read_index",
        "read_index_batched",
        "read_quorum",
        "replica_lease",
        "replica_quorum",
        "read_index_rpc",
    ] {
        assert!(modes(mode), "no {mode}");
    }
    for change in [
        "split",
        "prepare-merge",
        "commit-merge",
        "change-peers",
        "enter-joint",
        "compact-log",
        "snapshot-installed",
    ] {
        let made = reports.iter().any(|report| report.changes.contains_key(change));
        assert!(made, "no {change}");
    }
    for fault in Fault::all() {
        let begun = reports.iter().any(|report| report.faults.contains_key(fault.as_str()));
        assert!(begun, "no {fault}");
    }
    assert!(reports.iter().any(|report| report.network.duplicated > 0));
    assert!(reports.iter().any(|report| report.sleeps > 0), "no region ever slept");
    // Correct peers never send messages that only faulty ones can.
    for label in ["malformed_entries", "beyond_log", "impossible_term", "forged_sender", "stranger"]
    {
        assert!(reports.iter().all(|report| !report.refused.contains_key(label)), "{label}");
    }
    let is_rough = |report: &&Report| report.network.lost > 0 && report.elections > 5;
    assert!(reports.iter().filter(is_rough).count() > 20);
}

#[cfg(feature = "rocksdb")]
#[test]
fn the_real_engine_runs_in_the_same_world() {
    let mut config = seconds(1);
    config.sim.disk = raftlens_store_sim::DiskKind::Rocks;
    let (first, second) = (run(5, &config).unwrap(), run(5, &config).unwrap());
    assert!(first.violations.is_empty(), "{}", describe(&first));
    assert_eq!(first.hash, second.hash);
}

/// The seeds that violate an invariant.
fn finding(
    seeds: std::ops::RangeInclusive<u64>,
    config: &RunConfig,
    invariant: Invariant,
) -> impl Iterator<Item = u64> {
    seeds.filter(move |seed| {
        let report = run(*seed, config).expect("a world");
        report.violations.iter().any(|found| found.invariant == invariant)
    })
}

/// The number of seeds that violate an invariant.
fn found(seeds: std::ops::RangeInclusive<u64>, config: &RunConfig, invariant: Invariant) -> usize {
    finding(seeds, config, invariant).count()
}

#[test]
#[ignore = "long: a search over many seeds"]
fn a_lease_longer_than_an_election_is_found_long_test() {
    let mut config = seconds(5);
    config.allow_unsafe = true;
    config.sim.core.max_leader_lease = Duration::from_millis(190);
    assert!(found(1..=20, &config, Invariant::LeaseExclusive) >= 10);
    assert!(found(1..=60, &config, Invariant::Linearizability) >= 1);
}

#[test]
#[ignore = "long: a search over many seeds"]
fn clocks_beyond_the_allowed_drift_are_found_long_test() {
    // The slowest and fastest clocks differ by fifty percent; the lease allows four.
    let mut config = seconds(5);
    config.allow_unsafe = true;
    config.sim.core.allowed_drift = 0.2;
    assert!(found(1..=60, &config, Invariant::LeaseExclusive) >= 2);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn rules_that_are_off_are_found_long_test() {
    let cases = [
        (Rule::L1, Invariant::LeaseExclusive),
        (Rule::L6, Invariant::LeaseExclusive),
        (Rule::T6, Invariant::Linearizability),
        (Rule::X1, Invariant::Linearizability),
        (Rule::P4, Invariant::OneAnswer),
        (Rule::T9, Invariant::OneAnswer),
        (Rule::M1, Invariant::LeaseExclusive),
        (Rule::M2, Invariant::LeaseExclusive),
        (Rule::M3, Invariant::LeaseExclusive),
    ];
    for (rule, invariant) in cases {
        let mut config = seconds(5);
        config.sim.rules = Rules::ALL_ON.without(rule);
        // The rarest of them fails in one seed of eighty.
        let is_found = (1..=240).any(|seed| found(seed..=seed, &config, invariant) == 1);
        assert!(is_found, "{} is off and nothing shows it", rule.id());
    }
}

#[test]
fn a_response_is_checked_after_its_client_has_given_up() {
    let mut config = seconds(3);
    config.sim.clients = 12;
    config.faults = vec![Fault::PauseRaft];
    let mut world = raftlens_store_sim::prepare(1, &config).unwrap();
    let report = raftlens_store_sim::run_in(&mut world, &config);
    assert!(report.violations.is_empty(), "{}", describe(&report));

    // The report counts what clients got in time, and the history also has the late responses.
    let history = world.history();
    let returned = history.ops.iter().filter(|op| op.returned_ns.is_some()).count() as u64;
    assert!(report.operations["given_up"] > 0 && returned > report.answered(), "{report:?}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_recorded_script_replays_holds_old_regions_and_reseeding_medium_test() {
    use raftlens_store_sim::script::play;
    use raftlens_store_sim::{RunPath, Turn, prepare_path, run_in};

    let mut config = seconds(2);
    config.faults = vec![Fault::Delay, Fault::Split, Fault::Merge, Fault::TransferLeader];
    let path = RunPath { seed: 1, turns: vec![Turn { at_ns: 500_000_000, seed: 2 }] };
    let mut world = prepare_path(&path, &config).unwrap();
    world.record_script();
    run_in(&mut world, &config);

    let script = world.recorded_script().unwrap();
    for command in ["\nhold ", "\nrelease ", " version=", "\nreseed 2\n"] {
        assert!(script.contains(command), "no {command:?}");
    }
    assert_eq!(play(&script, &[]).unwrap().violations, []);
}

#[test]
fn every_rule_has_a_scenario_that_fails_only_without_it() {
    let mut wrong = Vec::new();
    for rule in Rule::ALL {
        let scenarios = rules::for_rule(*rule);
        if scenarios.is_empty() && rules::scripts::for_rule(*rule).is_empty() {
            wrong.push(format!("{} has no scenario", rule.id()));
        }
        wrong.extend(scenarios.into_iter().filter_map(|scenario| scenario.verdict().err()));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn paused_read_is_rejected_and_would_be_safe_without_rule_m4() {
    for (rules, is_answered) in [(Rules::ALL_ON, false), (Rules::ALL_ON.without(Rule::M4), true)] {
        let mut world = rules::world(rules, rules::as_it_is);
        let result = rules::regions::paused_read(&mut world);
        assert_eq!(matches!(result, OpResult::Value { .. }), is_answered, "{result:?}");
        assert!(world.check_history(), "{:?}", world.violations());
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn mixed_reads_are_not_linearizable_in_the_consistency_of_tikv_long_test() {
    let mut config = seconds(5);
    config.sim.core.consistency = Consistency::Tikv;
    assert!(found(1..=20, &config, Invariant::Linearizability) >= 3, "hole H1");
}

#[test]
fn invalid_worlds_are_rejected() {
    let unsafe_lease = SimConfig {
        core: Config { max_leader_lease: Duration::from_secs(1), ..SimConfig::core() },
        ..SimConfig::new(1)
    };
    let refused = World::new(unsafe_lease).unwrap_err();
    assert!(matches!(refused, SimError::Config(ConfigError::UnsafeLease { .. })), "{refused}");
    for (voters, learners) in [(0, 0), (10, 0), (3, 10)] {
        let refused = World::new(SimConfig { voters, learners, ..SimConfig::new(1) }).unwrap_err();
        assert!(matches!(refused, SimError::OutOfRange { .. }), "{refused}");
    }
    let no_keys = World::new(SimConfig { keys: Vec::new(), ..SimConfig::new(1) }).unwrap_err();
    expect!["keys is 0, but it must be at least 1"].assert_eq(&no_keys.to_string());
}
