//! The demo and the test commands in `CONTRIBUTING.md` select the same features as plain `cargo test`,
//! so that each crate is compiled once for all of them.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

/// What the alias `cargo test-all` selects.
const WORKSPACE: [&str; 2] = ["--workspace", "--exclude=raftlens-store"];

/// Returns each crate that the tests of some packages need, with its features.
fn builds(selection: &[&str]) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--offline", "--prefix", "none", "--format", "{p} {f}"])
        .args(selection)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let tree = String::from_utf8(output.stdout).unwrap();
    tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
#[ignore = "medium: needs crates that `cargo test` does not download"]
fn the_documented_test_commands_share_the_builds_of_cargo_test_medium_test() {
    let page = fs::read_to_string("CONTRIBUTING.md").unwrap();
    let table = page.split("\n## ").nth(2).unwrap().lines().filter(|line| line.starts_with('|'));
    let commands: Vec<&str> = table.flat_map(|line| line.split('`').skip(1).step_by(2)).collect();
    assert!(commands.len() > 10, "{commands:?}");

    let all = builds(&WORKSPACE);
    for command in commands {
        assert!(!command.contains("features"), "`{command}` selects features");

        // Without `-p`, a command only filters the targets of the default packages or of the workspace.
        let words: Vec<&str> = command.split(' ').collect();
        let packages: Vec<&[&str]> = words.windows(2).filter(|pair| pair[0] == "-p").collect();
        if !packages.is_empty() {
            let others = &builds(&packages.concat()) - &all;
            assert!(others.is_empty(), "`{command}` compiles these again: {others:#?}");
        }
    }

    let others = &builds(&[]) - &all;
    assert!(others.is_empty(), "`cargo test-all` compiles these again: {others:#?}");

    assert!(!builds(&["-p", "raftlens-graph"]).is_subset(&all));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn cargo_test_reuses_the_analysis_of_the_demo_medium_test() {
    let package = |build: &String| build.split(' ').take(2).collect::<Vec<_>>().join(" ");
    let alone = builds(&["--no-default-features", "--edges=normal", "--package=raftlens-analysis"]);
    let reused: BTreeSet<String> = alone.iter().map(package).collect();

    let demo = builds(&["--no-default-features", "--edges=normal"]);
    let mut others = &demo - &builds(&[]);
    others.retain(|build| reused.contains(&package(build)));
    assert!(others.is_empty(), "`cargo test` enables more features of {others:#?}");
}

#[test]
#[ignore = "long: needs the crates of RocksDB, which `cargo test` does not download"]
fn rocksdb_changes_no_crate_below_the_store_long_test() {
    let name = |build: &String| build.split(' ').take(2).collect::<Vec<_>>().join(" ");
    let plain = builds(&[]);
    let shared: BTreeSet<String> = plain.iter().map(name).collect();

    // RocksDB's build script has its own copy of bitflags, which nothing else uses on the host.
    let mut others = &builds(&["--features=rocksdb"]) - &plain;
    others.retain(|build| shared.contains(&name(build)));
    others.retain(|build| !build.starts_with("raftlens") && !build.starts_with("bitflags"));
    assert!(others.is_empty(), "RocksDB enables more features of {others:#?}");
}
