//! Compares the table by cause with what each of two overlapping faults costs, for clients that retry.
//!
//! Each script runs four times: without a fault, with each alone, and with both. The cost of a fault lies between
//! what it costs alone and what its removal saves.

use std::ops::Range;

use raftlens_tracer::analysis::{Analysis, Confidence, Finding, Options, Place};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::properties::{family, is_at};
use crate::run::{Truth, describe, record};
use crate::scenario::{Fault, Kind};

/// A share may lie this far outside its range.
const TOLERANCE: f64 = 0.15;
/// Two faults that together cost less, in nanoseconds, have no shares worth the name.
const MIN_LOST_NS: f64 = 50e6;

/// A fault whose `size_ms` is the delay that it adds, and which lasts for its own time.
#[derive(Clone, Copy, Debug)]
struct Lasting {
    fault: Fault,
    length_ms: u64,
}

impl Lasting {
    /// Its length and its delay are log-uniform, from 100 ms and from 15 ms.
    fn generate(rng: &mut SmallRng, stores: &[u64], start_ms: u64) -> Lasting {
        let (kind, store) = (*Kind::ALL.choose(rng).unwrap(), *stores.choose(rng).unwrap());
        let [length_ms, size_ms] =
            [100.0, 15.0].map(|least| (least * 15_f64.powf(rng.random())) as u64);
        Lasting { fault: Fault { kind, store, start_ms, size_ms }, length_ms }
    }

    fn labels(&self) -> &'static [&'static str] {
        // A delay that lasts is a partition to Raft, whatever its size.
        family(&Fault { size_ms: self.length_ms, ..self.fault })
    }

    fn is_named_by(&self, finding: &Finding) -> bool {
        self.labels().contains(&finding.label)
            && finding.at_fault.iter().any(|it| is_at(&self.fault, it))
    }
}

struct Case {
    voters: u64,
    /// The world, and its load.
    opening: String,
    end_ms: u64,
    faults: [Lasting; 2],
}

impl Case {
    fn generate(seed: u64) -> Case {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let voters = *[3, 3, 5].choose(rng).unwrap();
        let leader = rng.random_range(1..=voters);

        // Most faults are on a store that the reads need.
        let (mut stores, mut reads) =
            (vec![leader, leader, rng.random_range(1..=voters)], Vec::new());
        for _ in 0..rng.random_range(1..=2) {
            let replica = rng.random_range(1..=voters);
            reads.push(match rng.random_range(0..4) {
                0 => "leader k".to_owned(),
                1 => "leader k quorum".to_owned(),
                _ => {
                    stores.push(replica);
                    format!("n{replica} k replica")
                }
            });
        }

        // Two faults of one kind would be one finding.
        let start_ms = rng.random_range(1_000..1_100);
        let first = Lasting::generate(rng, &stores, start_ms);
        let start_ms = start_ms + rng.random_range(0..first.length_ms);
        let mut candidates = std::iter::repeat_with(|| Lasting::generate(rng, &stores, start_ms));
        let second = candidates.find(|it| it.labels() != first.labels()).unwrap();

        let faults = [first, second];
        let end_ms =
            faults.iter().map(|it| it.fault.start_ms + it.length_ms).max().unwrap() + 1_500;
        let timing = ["", "tick=100ms lease=850ms deadline=5s"].choose(rng).unwrap();
        let writer = ["", "store-io-pool-size=1"].choose(rng).unwrap();
        let mut opening = format!(
            "world seed={seed} voters={voters} backoff=on renew-by-tick=on {timing} {writer}\n\
             elect n{leader}\nwrite n{leader} k v\nwrites: repeat {}ms for {end_ms}ms write leader k\n",
            rng.random_range(80..300)
        );
        for (number, read) in reads.iter().enumerate() {
            let interval_ms = rng.random_range(20..50);
            opening +=
                &format!("reads{number}: repeat {interval_ms}ms for {end_ms}ms read {read}\n");
        }
        Case { voters, opening, end_ms, faults }
    }

    fn script(&self, faults: &[Lasting]) -> String {
        let mut commands = Vec::new();
        for Lasting { fault, length_ms } in faults {
            let [begin, end] = fault.commands(self.voters);
            commands.extend([(fault.start_ms, begin), (fault.start_ms + length_ms, end)]);
        }
        commands.push((self.end_ms + 3_000, "check".to_owned()));
        commands.sort_by_key(|(at_ms, _)| *at_ms);

        let (mut script, mut now_ms) = (self.opening.clone(), 0);
        for (at_ms, command) in commands {
            script += &format!("run {}ms\n{command}\n", at_ms - now_ms);
            now_ms = at_ms;
        }
        script
    }
}

/// Returns the sum of all latencies, in nanoseconds.
fn total_ns(truth: &Truth) -> f64 {
    truth.requests.values().map(|it| (it.period_ns.end - it.period_ns.start) as f64).sum()
}

#[derive(Default)]
struct Score {
    /// The scripts whose faults cost time, and those of them in which both shares are right.
    scripts: usize,
    right_scripts: usize,
    right_shares: usize,
    blamed_healthy: Vec<String>,
}

impl Score {
    fn add(&mut self, seed: u64) {
        let case = Case::generate(seed);
        let (truth, traces) = record(&case.script(&case.faults));
        let analysis = Analysis::from_traces(traces, &Options::default());
        let findings = &analysis.report().findings;

        let is_healthy = |place: &Place| case.faults.iter().all(|it| !is_at(&it.fault, place));
        let confirmed = findings.iter().filter(|it| it.confidence == Confidence::Confirmed);
        for finding in confirmed.filter(|it| it.at_fault.iter().any(is_healthy)) {
            self.blamed_healthy.push(format!(
                "seed {seed}: {:?}: {}",
                case.faults,
                describe(finding)
            ));
        }

        let cost_ns = |faults: &[Lasting]| total_ns(&Truth::play(&case.script(faults)));
        let (healthy_ns, both_ns) = (cost_ns(&[]), total_ns(&truth));
        if both_ns - healthy_ns < MIN_LOST_NS {
            return;
        }

        let alone_ns = case.faults.map(|fault| cost_ns(&[fault]));
        let mut right = 0;
        for (at, fault) in case.faults.iter().enumerate() {
            let ends = [alone_ns[at] - healthy_ns, both_ns - alone_ns[1 - at]];
            let [one, other] = ends.map(|ns| (ns / (both_ns - healthy_ns)).clamp(0.0, 1.0));
            let share: f64 =
                findings.iter().filter(|it| fault.is_named_by(it)).map(|it| it.impact.share).sum();

            if (one.min(other) - TOLERANCE..=one.max(other) + TOLERANCE).contains(&share) {
                right += 1;
            } else {
                println!(
                    "seed {seed}: {fault:?} cost {one:.2} to {other:.2}, and has {:.2}",
                    share.abs()
                );
            }
        }
        self.scripts += 1;
        self.right_scripts += usize::from(right == 2);
        self.right_shares += right;
    }
}

fn check_shares(seeds: Range<u64>, least_percent: usize) {
    let mut score = Score::default();
    seeds.clone().for_each(|seed| score.add(seed));
    if seeds.clone().count() == 1 {
        let case = Case::generate(seeds.start);
        println!("{}", case.script(&case.faults));
    }

    let Score { scripts, right_scripts, right_shares, blamed_healthy } = score;
    println!(
        "{right_shares} of {} shares, both in {right_scripts} of {scripts} scripts",
        2 * scripts
    );
    assert_eq!(blamed_healthy, [""; 0]);
    assert!(scripts > 0 && right_shares * 100 >= 2 * scripts * least_percent);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn two_faults_get_the_time_that_they_cost_medium_test() {
    check_shares(crate::seeds(), 80);
}

#[test]
#[ignore = "long: the whole sweep"]
fn two_faults_get_the_time_that_they_cost_long_test() {
    check_shares(1_000..1_300, 88);
}

/// Returns the findings on a leader with a lease of 850 ms, after these lines.
fn findings(lines: &str) -> Vec<Finding> {
    let script = format!(
        "world renew-by-tick=on tick=100ms lease=850ms deadline=5s\nelect n1\nwrite n1 k v\n{lines}"
    );
    Analysis::from_traces(record(&script).1, &Options::default()).report().findings.clone()
}

#[test]
fn a_pause_within_a_longer_fsync_costs_nothing() {
    let found = findings(
        "load: repeat 5ms for 1s read n1 k quorum\nrun 600ms\nstall disk n1 90ms\nlate: write n1 k w\n\
         run 5ms\nstall disk n1 0ms\npause all n1\nrun 65ms\nresume all n1",
    );
    assert_eq!(Vec::from_iter(found.iter().map(|it| it.label)), ["disk_sync"]);
}

#[test]
fn a_short_pause_does_not_join_the_long_one_of_another_store() {
    let found = findings(
        "load: repeat 20ms for 2s read n1 k quorum\nrun 1s\npause all n1\nrun 200ms\npause all n2,n3\n\
         run 15ms\nresume all n2,n3\nrun 200ms\nresume all n1",
    );
    assert_eq!(found[0].at_fault, [Place::Store(1)]);
}

#[test]
fn a_recorded_cause_has_a_finding_however_small_it_is_beside_another() {
    let script = "world\nelect n1\nload: repeat 5ms for 3s read n1 k quorum\nrun 1s\npause raft n1\nrun 20ms\n\
                  resume raft n1\nrun 1s\npause raft n1\nrun 85ms\nresume raft n1";
    let analysis = Analysis::from_traces(record(script).1, &Options::default());

    let table = &analysis.report().causes[0];
    assert!(table.rows.iter().all(|row| row.finding.is_some()), "{table:?}");
}
