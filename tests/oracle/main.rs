//! Compares the findings on generated scripts with what the simulator knows to be true.
//!
//! | property | holds if |
//! |---|---|
//! | sound | no finding claims a state that never was, or blames a store without a fault |
//! | true figures | counts, periods, lengths, chains, ranks and deciding acks are the simulator's |
//! | complete | a fault that harmed reads is named, with its store |
//! | monotone | a fault that is named is still named at four times its size |
//! | counted | each read that was issued is in the report once, and so is each failure |
//!
//! `maps.rs` draws the same scripts, and `report.rs` recounts their printed reports. `accounts.rs` reads each
//! finding back from every output, and compares its links with the script. `calls.rs` has scripts of its own,
//! with a read pool, a client's backoff and stale reads. `shares.rs` has two overlapping faults, and
//! `missed_writes.rs` the violations of linearizability.
//!
//! `RAFTLENS_ORACLE_SEEDS=5000..6000` runs other seeds. With one seed, its script is printed.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a test that prints its score")]

mod accounts;
mod calls;
mod errors;
mod faults;
mod figures;
mod headlines;
mod holdups;
mod leases;
mod link_faults;
mod links;
mod map_svg;
mod maps;
mod missed_writes;
mod properties;
mod report;
mod run;
mod scenario;
mod shares;
mod stories;

use std::ops::Range;

use properties::{is_named, unsound_findings};
use run::Run;
use scenario::{LogWrites, Scenario};

/// The violations of each property, and the number of cases that it was tested on.
#[derive(Debug, Default)]
struct Score {
    runs: usize,
    unsound: Vec<String>,
    miscounted: Vec<String>,
    false_figures: Vec<String>,
    harmful: usize,
    unnamed: Vec<String>,
    enlarged: usize,
    not_monotone: Vec<String>,
}

impl Score {
    fn add(&mut self, seed: u64, log_writes: LogWrites) {
        let scenario = Scenario::generate(seed).with(log_writes);
        let run = self.check(&scenario);

        for (index, fault) in scenario.faults.iter().enumerate() {
            if !run.is_harmed_by(&scenario, index) {
                continue;
            }
            self.harmful += 1;
            if !is_named(fault, &run.findings) {
                self.unnamed.push(format!("seed {seed}: {fault:?}: {}", run.headlines()));
                continue;
            }

            // A second fault would begin in another state of the cluster.
            if scenario.faults.len() > 1 {
                continue;
            }
            self.enlarged += 1;
            let larger = scenario.enlarged(4);
            let worse = self.check(&larger);
            if !is_named(&larger.faults[0], &worse.findings) {
                self.not_monotone.push(format!("seed {seed}: {fault:?}: {}", worse.headlines()));
            }
        }
    }

    /// Runs a scenario, and checks the properties that hold for any run.
    fn check(&mut self, scenario: &Scenario) -> Run {
        let run = Run::new(&scenario.script());
        let Scenario { seed, faults, .. } = scenario;
        self.runs += 1;

        for finding in unsound_findings(faults, &run) {
            self.unsound.push(format!("seed {seed}: {faults:?}: {}", run::describe(finding)));
        }
        for statement in figures::false_figures(scenario, &run) {
            self.false_figures.push(format!("seed {seed}: {faults:?}: {statement}"));
        }
        if run.reported != run.truth.counts {
            let (reported, issued) = (run.reported, run.truth.counts);
            self.miscounted.push(format!("seed {seed}: {reported:?} instead of {issued:?}"));
        }
        run
    }
}

/// The seeds of the long tests.
const ALL_SEEDS: Range<u64> = 0..200;

/// Returns the first seeds, or those that `RAFTLENS_ORACLE_SEEDS` selects.
fn seeds() -> Range<u64> {
    if let Ok(range) = std::env::var("RAFTLENS_ORACLE_SEEDS") {
        let (from, to) = range.split_once("..").unwrap();
        return from.parse().unwrap()..to.parse().unwrap();
    }
    0..6
}

fn check_findings(seeds: Range<u64>, log_writes: LogWrites) {
    let mut score = Score::default();
    for seed in seeds.clone() {
        score.add(seed, log_writes);
    }
    if seeds.clone().count() == 1 {
        println!("{}", Scenario::generate(seeds.start).with(log_writes).script());
    }

    let properties = [
        ("unsound", &score.unsound, score.runs, "runs"),
        ("miscounted", &score.miscounted, score.runs, "runs"),
        ("false figures", &score.false_figures, score.runs, "runs"),
        ("unnamed", &score.unnamed, score.harmful, "harmful faults"),
        ("not monotone", &score.not_monotone, score.enlarged, "enlarged faults"),
    ];
    for (name, violations, cases, noun) in properties {
        for violation in violations {
            println!("{name}: {violation}");
        }
        println!("total {name}: {} in {cases} {noun}", violations.len());
    }

    assert!(score.unsound.is_empty() && score.miscounted.is_empty());
    assert!(score.false_figures.is_empty() && score.not_monotone.is_empty());
    assert!(score.harmful > 0 && score.unnamed.len() * 20 <= score.harmful);
}

#[test]
fn findings_agree_with_the_simulator() {
    check_findings(seeds(), LogWrites::RaftThread);
}

#[test]
#[ignore = "long: the whole sweep"]
fn findings_agree_with_the_simulator_long_test() {
    check_findings(ALL_SEEDS, LogWrites::RaftThread);
}

#[test]
fn findings_with_a_log_writer_agree_with_the_simulator() {
    check_findings(seeds(), LogWrites::Writer);
}

#[test]
#[ignore = "long: the whole sweep"]
fn findings_with_a_log_writer_agree_with_the_simulator_long_test() {
    check_findings(ALL_SEEDS, LogWrites::Writer);
}
