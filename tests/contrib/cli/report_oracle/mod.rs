//! Each figure of a report is recomputed from generated requests, by code that shares nothing with the
//! analysis.
//!
//! `RAFTLENS_ORACLE_SEEDS=FIRST..END` selects other seeds, and `RAFTLENS_ORACLE_BIN` another binary.

mod logs;
mod services;

use std::ffi::OsString;
use std::process::Command;
use std::{env, fs};

/// The first figure of a report that differs from the truth.
type Checked = Result<(), String>;

fn slow(files: &[(impl AsRef<str>, String)], options: &[&str]) -> String {
    raftlens("slow", files, options)
}

/// Returns the standard output of a subcommand on some files, each with its name and its text.
fn raftlens(subcommand: &str, files: &[(impl AsRef<str>, String)], options: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let own = OsString::from(crate::program::PATH);
    let mut command = Command::new(env::var_os("RAFTLENS_ORACLE_BIN").unwrap_or(own));
    command.current_dir(&directory).arg(subcommand).args(options);
    for (name, text) in files {
        fs::write(directory.path().join(name.as_ref()), text).unwrap();
        command.arg(name.as_ref());
    }

    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Checks each seed, and fails with the first line of every failure and all of the first.
fn check_seeds(default: Vec<u64>, check: fn(u64) -> Checked) {
    let seeds = match env::var("RAFTLENS_ORACLE_SEEDS") {
        Ok(range) => {
            let (first, end) = range.split_once("..").expect("the seeds must be FIRST..END");
            (first.parse().unwrap()..end.parse().unwrap()).collect()
        }
        Err(_) => default,
    };

    let mut failures = Vec::new();
    for seed in seeds.iter().copied() {
        if let Err(error) = check(seed) {
            failures.push(format!("seed {seed}: {error}"));
        }
    }

    let first_lines: Vec<&str> = failures.iter().filter_map(|error| error.lines().next()).collect();
    assert!(
        failures.is_empty(),
        "{} of {} seeds fail:\n{}\n\n{}",
        failures.len(),
        seeds.len(),
        first_lines.join("\n"),
        failures[0]
    );
}
