//! Verdicts on the logs of real etcd clusters: three members on loopback, one seeded fault, and
//! `raftlens slow n1.log n2.log n3.log`. `make test-etcd` builds etcd and runs it.
//!
//! `RAFTLENS_ETCD_34`, `_35`, `_36` and `_37` name the binaries; unset ones are skipped.
//! `RAFTLENS_ETCD_SEEDS=3..6` selects seeds (one by default), `RAFTLENS_ETCD_FAULTS=Lag,Network`
//! selects faults, and `RAFTLENS_ETCD_KEEP=DIR` keeps the logs.

// A panic in a helper fails its test.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod cluster;
mod fault;
mod score;

use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::ops::Range;
use std::path::Path;

use cluster::{Cluster, Edition};
use fault::{Draw, Fault, missing_tool, plant};
use score::{Run, Score, Verdict};
use serde_json::Value;

use crate::program;

fn editions() -> Vec<Edition> {
    let known: [(&str, &str, &[&str]); 6] = [
        ("3.4 text", "RAFTLENS_ETCD_34", &["--logger=capnslog"]),
        ("3.4 JSON", "RAFTLENS_ETCD_34", &["--logger=zap"]),
        ("3.5", "RAFTLENS_ETCD_35", &[]),
        ("3.6", "RAFTLENS_ETCD_36", &[]),
        ("3.6 console", "RAFTLENS_ETCD_36", &["--log-format=console"]),
        ("3.7", "RAFTLENS_ETCD_37", &[]),
    ];
    let is_there = |(name, variable, arguments): (&'static str, &str, &[&'static str])| {
        Some(Edition {
            name,
            program: env::var_os(variable)?.into(),
            arguments: arguments.to_vec(),
        })
    };
    known.into_iter().filter_map(is_there).collect()
}

fn seeds() -> Range<u64> {
    let text = env::var("RAFTLENS_ETCD_SEEDS").unwrap_or_else(|_| "1..2".to_owned());
    let (from, to) = text.split_once("..").expect("seeds are FROM..TO");
    from.parse().unwrap()..to.parse().unwrap()
}

/// Returns the log and metrics files of a run.
fn files(folder: &Path) -> Vec<String> {
    let names = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name());
    let names = names.map(|name| name.to_string_lossy().into_owned());
    let mut names: Vec<_> =
        names.filter(|name| name.ends_with(".log") || name.ends_with(".txt")).collect();
    names.sort();
    names
}

/// Saves the metrics of all members.
fn measure(cluster: &Cluster, folder: &Path, when: &str) {
    for member in &cluster.members {
        if let Ok(metrics) = member.metrics() {
            fs::write(folder.join(format!("metrics-{}-{when}.txt", member.name)), metrics).unwrap();
        }
    }
}

/// Returns the first finding; `None` if nothing was slow.
fn verdict(folder: &Path, with_metrics: bool) -> Option<Verdict> {
    let logs = files(folder).into_iter().filter(|name| with_metrics || name.ends_with(".log"));
    let output = program::succeed(program::command(folder).args(["slow", "--json"]).args(logs));
    let found: Value = serde_json::from_slice(&output.stdout).unwrap();
    let group = found["groups"].as_array()?.first()?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    Some(Verdict { cause: text(&group["name"]), confidence: text(&group["confidence"]) })
}

fn describe(verdict: &Option<Verdict>) -> String {
    match verdict {
        Some(Verdict { cause, confidence }) => format!("{cause} ({confidence})"),
        None => "nothing".to_owned(),
    }
}

#[test]
#[ignore = "needs etcd: make test-etcd"]
fn the_planted_fault_is_the_verdict() {
    if let Some(tool) = missing_tool() {
        panic!("there is no {tool}: install it");
    }
    let chosen = env::var("RAFTLENS_ETCD_FAULTS").ok();
    let is_chosen = |fault: &Fault| {
        let name = format!("{fault:?}");
        chosen.as_ref().is_none_or(|chosen| chosen.split(',').any(|choice| choice == name))
    };
    let keep = env::var_os("RAFTLENS_ETCD_KEEP");
    let mut matrix: BTreeMap<(Fault, String), usize> = BTreeMap::new();
    let mut score = Score::default();
    for edition in editions() {
        for fault in Fault::ALL.into_iter().filter(is_chosen) {
            for seed in seeds() {
                let folder = tempfile::tempdir().unwrap();
                let mut edition = edition.clone();
                edition.arguments.extend(fault.arguments(edition.name));
                let cluster = Cluster::start(&edition, folder.path(), fault.members()).unwrap();
                measure(&cluster, folder.path(), "before");
                let planted_now = plant(&cluster, fault, &mut Draw::new(seed));
                measure(&cluster, folder.path(), "after");
                if fault == Fault::Shutdown || (seed + fault as u64).is_multiple_of(3) {
                    cluster.shut_down();
                }
                drop(cluster);

                let run = Run {
                    cause: fault.cause(),
                    longest_read: planted_now.longest_read,
                    from_logs: verdict(folder.path(), false),
                    with_metrics: verdict(folder.path(), true),
                };
                let outcome = score.add(&run);

                let (name, how) = (edition.name, planted_now.how);
                let [word, beside] = [&run.from_logs, &run.with_metrics].map(describe);
                println!("{outcome:?}: etcd {name}, {fault:?}, seed {seed} ({how}): {word}");
                if beside != word {
                    println!("  with metrics: {beside}");
                }
                *matrix.entry((fault, word)).or_default() += 1;
                if let Some(keep) = &keep {
                    let name = format!("{}-{fault:?}-{seed}", edition.name.replace(' ', "-"));
                    let kept = Path::new(keep).join(name);
                    fs::create_dir_all(&kept).unwrap();
                    for file in files(folder.path()) {
                        fs::copy(folder.path().join(&file), kept.join(file)).unwrap();
                    }
                }
            }
        }
    }
    println!("\nplanted, found, runs:");
    for ((fault, found), runs) in &matrix {
        println!("  {:<12} {found:<18} {runs}", format!("{fault:?}"));
    }
    println!("{score:?}");

    assert!(!matrix.is_empty(), "no etcd was named");
    assert_eq!(score.check_claims(), Ok(()));

    // The log never shows the cause of some faults, so a selection of faults has no limit.
    if chosen.is_none() {
        assert_eq!(score.check_abstentions(), Ok(()));
    }
}
