//! `raftlens slow --score` on generated services with one injected cause or none. Prints the
//! confusion matrix. The seeds are fixed; `SEEDS=FIRST..LAST` selects others:
//!
//! ```text
//! SEEDS=1000..1500 cargo test --profile ci --test cli injected_services:: -- --ignored --nocapture
//! ```

// A panic in a helper fails its test.
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout)]

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use raftlens_test_support::synthetic_services;
use raftlens_tracer::format::{Format, write_file};
use serde_json::{Value, json};

/// The number of runs whose traces are on disk at once.
const AT_ONCE: usize = 22;

/// `repeated_calls: stock SELECT stock` as `repeated_calls`; attributes as `attribute`.
fn kind(words: &str) -> &str {
    match words.split_once(": ") {
        Some((kind, _)) => kind,
        None if words == "nothing" => words,
        None => "attribute",
    }
}

#[test]
#[ignore = "long: an accuracy rate needs all its seeds"]
fn injected_causes_are_found_and_clean_runs_have_no_finding_long_test() {
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "1..44".to_owned());
    let (first, last) = seeds.split_once("..").unwrap();
    let seeds = first.parse().unwrap()..=last.parse().unwrap();
    let seeds = Vec::from_iter(seeds.filter(|seed| synthetic_services::is_found_as_cause(*seed)));
    let mut sums: BTreeMap<&str, u64> = BTreeMap::new();
    let mut matrix: BTreeMap<(String, String), u64> = BTreeMap::new();
    for seeds in seeds.chunks(AT_ONCE) {
        let directory = tempfile::tempdir().unwrap();
        let mut remote_steps: Vec<(String, String)> = Vec::new();
        let run = |seed: &u64| {
            let made = synthetic_services::make(*seed);
            remote_steps.extend(made.causes.first().cloned().zip(made.remote_step));
            let name = format!("seed-{seed}.otlp.pb");
            write_file(&made.traces, &directory.path().join(&name), Format::OtlpProtobuf).unwrap();
            json!({"trace": name, "causes": made.causes})
        };
        let runs: Vec<Value> = seeds.iter().map(run).collect();
        let truth = json!({"runs": runs}).to_string();
        fs::write(directory.path().join("truth.json"), truth).unwrap();
        let mut command = Command::new(crate::program::PATH);
        command.current_dir(directory.path()).args([
            "slow",
            ".",
            "--score",
            "truth.json",
            "--json",
        ]);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let score: Value = serde_json::from_slice(&output.stdout).unwrap();
        for key in ["runs", "right", "clean_runs", "clean_right"] {
            *sums.entry(key).or_default() += score[key].as_u64().unwrap();
        }
        for (planted, row) in score["matrix"].as_object().unwrap() {
            for (found, count) in row.as_object().unwrap() {
                let found = if planted == found {
                    "right".to_owned()
                } else if remote_steps.contains(&(planted.clone(), found.clone())) {
                    *sums.entry("right").or_default() += count.as_u64().unwrap();
                    "its step, in another process".to_owned()
                } else {
                    format!("{} ({found})", kind(found))
                };
                let cell = (kind(planted).to_owned(), found);
                *matrix.entry(cell).or_default() += count.as_u64().unwrap();
            }
        }
    }
    for ((planted, found), count) in &matrix {
        println!("{planted:>20}: {found} {count}");
    }
    println!("{sums:?}");
    assert!(sums["right"] * 100 >= sums["runs"] * 95, "{sums:?}");
    assert!(sums["clean_right"] * 100 >= sums["clean_runs"] * 99, "{sums:?}");
}
