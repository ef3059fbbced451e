//! The figures of a report on logs are those of the generated requests.
//!
//! `RAFTLENS_ORACLE_SEEDS=FIRST..END` selects other seeds, and `RAFTLENS_ORACLE_BIN` another binary.

mod generate;
mod json;
mod text;
mod truth;

use std::ffi::OsString;
use std::ops::Range;
use std::process::Command;
use std::{env, fs};

use generate::Input;

/// Every mix of programs occurs three times in these.
const DEFAULT_SEEDS: Range<u64> = 0..15;

/// These give reports that fit one screen only with the tightest limits.
const LONG_REPORT_SEEDS: [u64; 3] = [10_002, 10_185, 10_193];

/// The first figure of a report that differs from the truth.
type Checked = Result<(), String>;

fn seeds() -> Vec<u64> {
    let Ok(range) = env::var("RAFTLENS_ORACLE_SEEDS") else {
        return DEFAULT_SEEDS.chain(LONG_REPORT_SEEDS).collect();
    };
    let (first, end) = range.split_once("..").expect("RAFTLENS_ORACLE_SEEDS must be FIRST..END");
    (first.parse().unwrap()..end.parse().unwrap()).collect()
}

/// Returns the standard output of `raftlens slow` on an input.
fn slow(input: &Input, options: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let own = OsString::from(env!("CARGO_BIN_EXE_raftlens"));
    let mut command = Command::new(env::var_os("RAFTLENS_ORACLE_BIN").unwrap_or(own));
    command.current_dir(&directory).arg("slow").args(options);
    for (name, text) in &input.files {
        fs::write(directory.path().join(name), text).unwrap();
        command.arg(name);
    }
    if let Some(ms) = input.threshold_ms {
        command.args(["--threshold", &format!("{ms}ms")]);
    }

    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn check(input: &Input) -> Checked {
    let report = slow(input, &[]);
    text::check(input, &report).map_err(|error| format!("{error}\n{report}"))?;

    let report = slow(input, &["--verbose"]);
    text::check_verbose(input, &report).map_err(|error| format!("{error}\n{report}"))?;

    json::check(input, &serde_json::from_str(&slow(input, &["--json"])).unwrap())
}

#[test]
fn every_figure_is_that_of_the_generated_requests() {
    let mut failures = Vec::new();
    for seed in seeds() {
        if let Err(error) = check(&generate::input(seed)) {
            failures.push(format!("seed {seed}: {error}"));
        }
    }

    let first_lines: Vec<&str> = failures.iter().filter_map(|error| error.lines().next()).collect();
    assert!(
        failures.is_empty(),
        "{} of {} seeds fail:\n{}\n\n{}",
        failures.len(),
        seeds().len(),
        first_lines.join("\n"),
        failures[0]
    );
}
