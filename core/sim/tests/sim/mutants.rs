//! Mutation testing of the safety rules: each is disabled in turn, and random search must detect
//! that. The search starts from seeds alone, never from a scenario.
//!
//! The table in `mutants.md` is a snapshot of the first failing seed of each rule. `MUTANTS_FIRST` selects
//! other seeds.

use std::io::Write as _;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use expect_test::expect_file;
use raftlens_core::{Outcome, Rule, Rules};
use raftlens_store_sim::{RunConfig, Violation, World, operate_in, operators_config, run};

use crate::rules;

/// The runs in which a rule must be found: about ten CPU minutes in a release build.
const SEEDS_MAX: u64 = 4000;
/// The default of `raftlens sim --operators`.
const OPERATORS_MAX: u64 = 2000;
/// The runs in which a redundant rule must not be found.
const REDUNDANT_SEEDS: u64 = 20;

/// The rules that operator runs find sooner than runs with faults.
const BY_OPERATORS: &[Rule] = &[Rule::M7, Rule::F2, Rule::F3];
/// The rules that the search finds too rarely for a test.
const BY_SCENARIO: &[Rule] =
    &[Rule::M6, Rule::M8, Rule::L19, Rule::L20, Rule::B6, Rule::P14, Rule::W4, Rule::W5];

/// The first violation of the run with faults and this seed.
fn run_with_faults(seed: u64, rules: Rules) -> Option<Violation> {
    let report = run(seed, &RunConfig::varied(seed, rules)).expect("a world");
    report.violations.into_iter().next()
}

/// The first violation of the operator run with this seed.
fn run_with_operators(seed: u64, rules: Rules) -> Option<Violation> {
    let mut world = World::new(operators_config(seed, rules)).expect("a world");
    operate_in(&mut world).violations.into_iter().next()
}

/// The violation with the lowest seed, searching on all cores.
fn first_violation(
    seeds: Range<u64>,
    rule: Rule,
    run: fn(u64, Rules) -> Option<Violation>,
) -> Option<Violation> {
    let (next, found) = (AtomicU64::new(seeds.start), Mutex::new(Vec::new()));
    let lock = || found.lock().unwrap_or_else(PoisonError::into_inner);
    let worker = || {
        while lock().is_empty() {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return;
            }
            let violation = run(seed, Rules::ALL_ON.without(rule));
            lock().extend(violation);
        }
    };

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(worker);
        }
    });

    let first = lock().drain(..).min_by_key(|violation| violation.seed)?;
    assert_eq!(run(first.seed, Rules::ALL_ON), None, "it also fails with {} enabled", rule.id());
    Some(first)
}

fn seeds(count: u64) -> Range<u64> {
    let first = std::env::var("MUTANTS_FIRST").map_or(1, |text| text.parse().expect("a number"));
    first..first + count
}

/// The cells of a rule's row after its ID; `None` if the search does not find it.
fn detection(rule: Rule) -> Option<String> {
    if BY_SCENARIO.contains(&rule) {
        let script = rules::scripts::for_rule(rule).pop()?;
        return Some(format!("the scenario `{script}` | |"));
    }

    let (search, violation) = match BY_OPERATORS.contains(&rule) {
        true => ("operators", first_violation(seeds(OPERATORS_MAX), rule, run_with_operators)?),
        false => ("faults", first_violation(seeds(SEEDS_MAX), rule, run_with_faults)?),
    };
    let without_witness = if violation.needs_no_witness() { ", without a witness" } else { "" };
    let (seed, invariant) = (violation.seed, violation.invariant.as_str());
    Some(format!("{search} | {seed} | {invariant}{without_witness}"))
}

#[test]
#[ignore = "takes many minutes: `make mutants` runs it"]
fn the_search_finds_every_disabled_rule() {
    let mut table =
        "| rule | found by | first failing seed | invariant |\n|---|---|--:|---|\n".to_owned();
    let mut missed = Vec::new();
    for rule in Rule::ALL.iter().filter(|rule| rule.outcome() != Outcome::Redundant) {
        let Some(cells) = detection(*rule) else {
            missed.push(rule.id());
            continue;
        };

        let row = format!("| {} | {cells} |\n", rule.id());
        // Bypasses the output capture of the test harness.
        let _ = write!(std::io::stdout(), "{row}");
        table.push_str(&row);
    }

    assert!(missed.is_empty(), "the search does not find {missed:?}");
    if std::env::var_os("MUTANTS_FIRST").is_none() {
        assert_documented(&table);
    }
}

#[test]
#[ignore = "takes many minutes: `make mutants` runs it"]
fn the_search_finds_no_redundant_rule() {
    for rule in Rule::ALL.iter().filter(|rule| rule.outcome() == Outcome::Redundant) {
        let found = first_violation(seeds(REDUNDANT_SEEDS), *rule, run_with_faults);
        assert_eq!(found, None, "{} is not redundant", rule.id());
    }
}

/// Compares the table with that of the documentation.
fn assert_documented(table: &str) {
    const BEGIN: &str = "<!-- rules -->\n";
    const END: &str = "<!-- end of rules -->";
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/sim/mutants.md");
    let text = std::fs::read_to_string(&path).expect("the page");

    let (before, rest) = text.split_once(BEGIN).expect("where the table begins");
    let (_, after) = rest.split_once(END).expect("where it ends");
    let path = std::path::absolute(path).expect("a path");
    expect_file![path].assert_eq(&format!("{before}{BEGIN}{table}{END}{after}"));
}
