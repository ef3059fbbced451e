//! Tests two stores that raftlens knows only from message tables: a server on
//! `github.com/hashicorp/raft`, and NATS JetStream. Each run has three real members on loopback and
//! one fault, and runs `raftlens slow` on their logs. `make test-stores` builds the binaries and
//! runs it.
//!
//! `RAFTLENS_RAFT_KV` and `RAFTLENS_NATS` name the programs; `RAFTLENS_STORES_KEEP=DIR` keeps the logs.

// A panic in a helper fails its test.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod cluster;
use std::env;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use cluster::{Cluster, Fault, Kind};
use serde_json::Value;

/// The latency from which a request counts as slow.
const LOGGED_FROM: Duration = Duration::from_millis(100);

/// For each store and fault, the accepted causes. The logs limit the precision: hashicorp/raft logs
/// no slow disk, and NATS no slow request.
const EXPECTED: &[(Kind, Fault, &[&str])] = &[
    (Kind::HashicorpRaft, Fault::Nothing, &["nothing"]),
    (Kind::HashicorpRaft, Fault::SlowDisk, &["quorum_slow"]),
    (Kind::HashicorpRaft, Fault::LeaderStops, &["leader_change", "runtime_stall", "no_leader"]),
    (Kind::HashicorpRaft, Fault::Cut, &["quorum_network", "leader_change", "no_leader"]),
    (Kind::Nats, Fault::Nothing, &["nothing"]),
    (Kind::Nats, Fault::LeaderStops, &["leader_change"]),
    (Kind::Nats, Fault::Cut, &["leader_change"]),
];

/// Returns the cause with the most request time, or else the main node event.
fn answer(folder: &Path) -> Vec<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    let logs = ["n1.log", "n2.log", "n3.log"];
    let output = command.args(["slow", "--json"]).args(logs).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let found: Value = serde_json::from_slice(&output.stdout).unwrap();
    let words = |list: &str, key: &str| -> Vec<String> {
        let all = found[list].as_array().into_iter().flatten();
        all.filter_map(|row| Some(row[key].as_str()?.to_owned())).collect()
    };
    let causes = [words("groups", "name"), words("write_groups", "name")].concat();
    match causes.into_iter().next() {
        Some(cause) => vec![cause],
        None => words("occurrences", "what"),
    }
}

#[test]
#[ignore = "needs the programs: make test-stores"]
fn a_table_is_enough_for_a_store() {
    let keep = env::var_os("RAFTLENS_STORES_KEEP");
    let (mut right, mut runs) = (0, 0);
    for (kind, fault, expected) in EXPECTED {
        let Some(program) = env::var_os(kind.variable()) else { continue };
        let folder = tempfile::tempdir().unwrap();
        let cluster = Cluster::start(*kind, Path::new(&program), folder.path()).unwrap();
        let longest = cluster.plant(*fault);
        drop(cluster);
        let mut found = answer(folder.path());
        if found.is_empty() {
            found.push("nothing".to_owned());
        }
        let is_right = found.iter().any(|word| expected.contains(&word.as_str()));
        // If requests were slow without a fault, no verdict counts as wrong.
        let was_busy = *fault == Fault::Nothing && longest >= LOGGED_FROM;
        let mark = match (is_right, was_busy) {
            (true, _) => "right",
            (false, true) => "BUSY",
            (false, false) => "WRONG",
        };
        let longest = longest.as_millis();
        println!("{mark}: {kind:?}, {fault:?}, up to {longest} ms: {}", found.join(", "));
        (right, runs) = (right + usize::from(is_right || was_busy), runs + 1);
        if let Some(keep) = &keep {
            let kept = Path::new(keep).join(format!("{kind:?}-{fault:?}"));
            fs::create_dir_all(&kept).unwrap();
            for log in ["n1.log", "n2.log", "n3.log"] {
                fs::copy(folder.path().join(log), kept.join(log)).unwrap();
            }
        }
    }
    println!("{right} of {runs} runs are right");
    assert!(runs > 0, "no program was named");
    assert_eq!(right, runs);
}
