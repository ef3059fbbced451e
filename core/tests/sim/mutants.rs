//! Mutation testing of the safety rules: each is disabled in turn, and its scenario and random
//! search must detect that.
//!
//! Each rule gets `MUTANTS_SEEDS` worlds of `MUTANTS_SECONDS` simulated seconds. If none fails, the
//! search continues up to `MUTANTS_MAX` worlds. `UPDATE_GOLDENFILES=1` also runs
//! `MUTANTS_OPERATORS` operator runs and writes the results into docs/simulation.md.

use crate::rules;

use std::io::Write as _;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use raftlens_core::sim::{Fault, Invariant, RunConfig, World, operate_in, operators_config, run};
use raftlens_core::{Consistency, Outcome, Rule, Rules};

/// Sized to finish in about three minutes on two cores.
const SEEDS: u64 = 30;
const SECONDS: u64 = 4;
/// The default of `raftlens sim --operators`.
const OPERATORS: u64 = 2000;

/// The result of a search: the number of violating worlds per invariant, and the first of them.
#[derive(Clone, Debug, Default)]
struct Search {
    /// The number of worlds searched.
    seeds: u64,
    by_kind: Vec<(Invariant, usize, u64)>,
}

impl Search {
    fn note(&mut self, invariant: Invariant, seed: u64) {
        match self.by_kind.iter_mut().find(|(known, ..)| *known == invariant) {
            Some((_, count, first)) => (*count, *first) = (*count + 1, seed.min(*first)),
            None => self.by_kind.push((invariant, 1, seed)),
        }
    }

    fn count(&self, invariant: Invariant) -> usize {
        self.by_kind.iter().find(|(known, ..)| *known == invariant).map_or(0, |found| found.1)
    }

    /// Adds the result of a continued search.
    fn and(mut self, seeds: u64, first: Option<(Invariant, u64)>) -> Self {
        self.seeds = seeds;
        if let Some((invariant, seed)) = first {
            self.note(invariant, seed);
        }
        self
    }

    fn summary(&self) -> String {
        let seeds = self.seeds;
        let summary = |(invariant, count, first): &(Invariant, usize, u64)| {
            format!("{} {count}/{seeds} (seed {first})", invariant.as_str())
        };
        match self.by_kind.is_empty() {
            true => format!("nothing in {seeds}"),
            false => self.by_kind.iter().map(summary).collect::<Vec<_>>().join(", "),
        }
    }
}

fn from_env(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().map_or(default, |text| text.parse().expect("a number"))
}

/// Varies the kind of world by seed, since each kind masks some rules. Worlds with TiKV's
/// consistency have no replica reads, which would be violations by themselves (gap H1).
fn world_of(seed: u64, seconds: u64, rules: Rules) -> RunConfig {
    let mut config = RunConfig { duration: Duration::from_secs(seconds), ..RunConfig::default() };
    config.sim.rules = rules;
    match seed % 7 {
        // Strict consistency, the default.
        0 => {}
        1 => config.sim.learners = 1,
        2 => read_leaders_as_tikv(&mut config),
        3 => {
            read_leaders_as_tikv(&mut config);
            one_busy_region(&mut config);
        }
        // Mostly faults that depose leaders, with many clients on the old one.
        4 => {
            read_leaders_as_tikv(&mut config);
            one_busy_region(&mut config);
            config.faults = vec![
                Fault::Partition,
                Fault::OneWayCut,
                Fault::Delay,
                Fault::TransferLeader,
                Fault::PauseApply,
            ];
        }
        // Mostly region and membership changes, with peers that miss them.
        5 => {
            config.sim.spares = 1;
            config.faults = vec![
                Fault::Split,
                Fault::Merge,
                Fault::ChangePeers,
                Fault::Partition,
                Fault::OneWayCut,
                Fault::CrashRestart,
                Fault::TransferLeader,
            ];
        }
        // Mostly faults that move keys between regions and regions between leaders.
        _ => {
            read_leaders_as_tikv(&mut config);
            config.sim.think_ns = 0..3_000_000;
            config.faults = vec![
                Fault::Split,
                Fault::Merge,
                Fault::PauseApply,
                Fault::TransferLeader,
                Fault::OneWayCut,
            ];
        }
    }
    config
}

fn read_leaders_as_tikv(config: &mut RunConfig) {
    config.sim.core.consistency = Consistency::Tikv;
    config.sim.replica_reads = false;
}

fn one_busy_region(config: &mut RunConfig) {
    config.sim.split_keys.clear();
    config.sim.keys = vec![b"a".to_vec()];
    config.sim.think_ns = 0..3_000_000;
}

/// Searches with each set of rules, on all cores.
fn search(all: &[Rules], seeds: u64, seconds: u64) -> Vec<Search> {
    let next = AtomicUsize::new(0);
    let worker = || {
        let mut found = Vec::new();
        loop {
            let job = next.fetch_add(1, Ordering::Relaxed);
            let (index, seed) = (job / seeds as usize, job as u64 % seeds + 1);
            let Some(rules) = all.get(index) else { return found };
            let report = run(seed, &world_of(seed, seconds, *rules)).expect("a world");
            let mut kinds: Vec<_> =
                report.violations.iter().map(|violation| violation.invariant).collect();
            kinds.dedup();
            kinds.sort_by_key(|kind| kind.as_str());
            kinds.dedup();
            found.extend(kinds.into_iter().map(|kind| (index, kind, seed)));
        }
    };
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get());
    let mut searches = vec![Search { seeds, ..Search::default() }; all.len()];
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(worker)).collect();
        for worker in workers {
            for (index, kind, seed) in worker.join().expect("a worker ends") {
                searches[index].note(kind, seed);
            }
        }
    });
    searches
}

/// Continues a search until the first violation or `max` worlds. Returns the number of worlds and
/// the violation.
fn search_on(rules: Rules, seeds: u64, max: u64, seconds: u64) -> (u64, Option<(Invariant, u64)>) {
    let shows = |seed| {
        let report = run(seed, &world_of(seed, seconds, rules)).expect("a world");
        report.violations.first().map(|violation| violation.invariant)
    };
    let first = first_of(seeds + 1..max + 1, &shows);
    (first.map_or(max, |(_, seed)| seed), first)
}

/// The first operator run that fails under these rules.
fn search_operators(rules: Rules, max: u64) -> Option<(Invariant, u64)> {
    let shows = |seed| {
        let mut world = World::new(operators_config(seed, rules)).expect("a world");
        operate_in(&mut world).violations.first().map(|violation| violation.invariant)
    };
    first_of(1..max + 1, &shows)
}

/// The first violation and its seed, searching on all cores.
fn first_of(
    seeds: Range<u64>,
    shows: &(dyn Fn(u64) -> Option<Invariant> + Sync),
) -> Option<(Invariant, u64)> {
    let (next, found) = (AtomicU64::new(seeds.start), Mutex::new(None::<(Invariant, u64)>));
    let first = || *found.lock().unwrap_or_else(PoisonError::into_inner);
    let worker = || {
        while first().is_none() {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return;
            }
            if let Some(invariant) = shows(seed) {
                let mut found = found.lock().unwrap_or_else(PoisonError::into_inner);
                if found.is_none_or(|(_, known)| seed < known) {
                    *found = Some((invariant, seed));
                }
            }
        }
    };
    on_all_cores(&worker);
    first()
}

fn on_all_cores(worker: &(dyn Fn() + Sync)) {
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get());
    std::thread::scope(|scope| {
        (0..cores).for_each(|_| {
            scope.spawn(worker);
        });
    });
}

/// One table row (expectation, scenario result, search result) and its mismatches.
fn row(rule: Rule, search: &Search) -> (String, Vec<String>) {
    let (id, mut wrong) = (rule.id(), Vec::new());
    let expected = rules::noticed_by(rule.outcome());
    let is_redundant = rule.outcome() == Outcome::Redundant;
    let scenarios = rules::for_rule(rule);
    // `sim/scripts.rs` checks that each script has its stated result.
    let mut shown = rules::scripts::for_rule(rule);
    if scenarios.is_empty() && shown.is_empty() {
        wrong.push(format!("{id} has no scenario"));
    }
    for scenario in scenarios {
        match scenario.verdict() {
            Ok(()) => shown.push(scenario.shows.to_owned()),
            Err(words) => wrong.push(words),
        }
    }
    if is_redundant && !search.by_kind.is_empty() {
        wrong.push(format!("{id} is not redundant: {}", search.summary()));
    }
    let pair = rules::for_rule(rule).iter().find_map(|scenario| scenario.pair);
    let caught = match pair {
        Some(pair) => format!("redundant with {}", pair.id()),
        None => expected.as_str().to_owned(),
    };
    let by_chance = match (is_redundant, search.count(expected)) {
        (false, 0) if search.by_kind.is_empty() => "script only".to_owned(),
        _ => search.summary(),
    };
    (format!("{id:<5}{caught:<22}{:<80}{by_chance}", shown.join("; ")), wrong)
}

#[test]
fn every_mutant_is_detected_as_expected() {
    let (seeds, seconds) = (from_env("MUTANTS_SEEDS", SEEDS), from_env("MUTANTS_SECONDS", SECONDS));
    let max = from_env("MUTANTS_MAX", seeds);
    let mut all = vec![Rules::ALL_ON];
    all.extend(Rule::ALL.iter().map(|rule| Rules::ALL_ON.without(*rule)));
    let mut searches = search(&all, seeds, seconds);
    for (rule, found) in Rule::ALL.iter().zip(&mut searches[1..]) {
        if rule.outcome() != Outcome::Redundant && found.by_kind.is_empty() && max > seeds {
            let (seeds, first) = search_on(Rules::ALL_ON.without(*rule), seeds, max, seconds);
            *found = std::mem::take(found).and(seeds, first);
        }
    }
    let mut wrong = Vec::new();
    if !searches[0].by_kind.is_empty() {
        wrong.push(format!("with every rule on: {}", searches[0].summary()));
    }
    let mut table = format!(
        "{:<5}{:<22}{:<80}by chance, in {seeds} worlds of {seconds} s\n",
        "off", "caught by", "the scenario shows"
    );
    for (rule, search) in Rule::ALL.iter().zip(&searches[1..]) {
        let (line, faults) = row(*rule, search);
        table.push_str(&format!("{line}\n"));
        wrong.extend(faults);
    }
    // Bypasses the output capture of the test harness.
    let _ = writeln!(std::io::stdout(), "\n{table}");
    assert!(wrong.is_empty(), "{wrong:#?}");
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        write_table(&searches[1..], seconds);
    }
}

/// Writes the table of detection rates into the documentation.
fn write_table(searches: &[Search], seconds: u64) {
    const BEGIN: &str = "<!-- rules -->\n";
    const END: &str = "<!-- end of rules -->";
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/simulation.md");
    let text = std::fs::read_to_string(&path).expect("the page");
    let (before, rest) = text.split_once(BEGIN).expect("where the table begins");
    let (_, after) = rest.split_once(END).expect("where it ends");
    let operators = from_env("MUTANTS_OPERATORS", OPERATORS);
    let mut table = format!(
        "| rule | failing {seconds} s runs (first seed) | invariant | first failing of {operators} operator runs | invariant | scenario |\n\
         |---|---|---|---|---|---|\n"
    );
    for (rule, search) in Rule::ALL.iter().zip(searches) {
        if rule.outcome() == Outcome::Redundant {
            continue;
        }
        let (id, seeds) = (rule.id(), search.seeds);
        let most = search.by_kind.iter().max_by_key(|(_, count, _)| count);
        let worlds = match most {
            Some((invariant, count, first)) => {
                format!("{count} of {seeds} ({first}) | {}", invariant.as_str())
            }
            None => format!("0 of {seeds} |"),
        };
        let first = search_operators(Rules::ALL_ON.without(*rule), operators);
        let by_operators = match first {
            Some((invariant, first)) => format!("{first} | {}", invariant.as_str()),
            None => "none |".to_owned(),
        };
        // The scenario describes the required interleaving.
        let scenario = match (most, first, rules::scripts::for_rule(*rule).first()) {
            (None, None, Some(name)) => format!("[script](../core/tests/sim/scenarios/{name})"),
            (None, None, None) => {
                rules::for_rule(*rule).first().map_or("", |scenario| scenario.shows).to_owned()
            }
            _ => String::new(),
        };
        table.push_str(&format!("| {id} | {worlds} | {by_operators} | {scenario} |\n"));
    }
    std::fs::write(&path, format!("{before}{BEGIN}{table}{END}{after}")).expect("written");
}
