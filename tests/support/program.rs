//! Runs the CLI. A test binary includes this file, because Cargo gives the path of a program only to the
//! tests of its package.
#![allow(dead_code, reason = "each test binary uses its part")]

use std::path::Path;
use std::process::{Command, Output};

/// The path of the CLI, which has the name of its package.
pub(crate) const PATH: &str = env!(concat!("CARGO_BIN_EXE_", env!("CARGO_PKG_NAME")));

/// Returns the command, to run in `directory`. It exports to no collector that the environment names.
pub(crate) fn command(directory: impl AsRef<Path>) -> Command {
    let mut command = Command::new(PATH);
    command.current_dir(directory);
    for variable in ["ENDPOINT", "PROTOCOL", "TRACES_ENDPOINT", "TRACES_PROTOCOL"] {
        command.env_remove(format!("OTEL_EXPORTER_OTLP_{variable}"));
    }
    command
}

/// Returns the output of a run that may fail.
pub(crate) fn run(directory: impl AsRef<Path>, arguments: &[&str]) -> Output {
    command(directory).args(arguments).output().unwrap()
}

/// As [`run`], for a line of arguments without quoting.
pub(crate) fn run_line(directory: impl AsRef<Path>, line: &str) -> Output {
    command(directory).args(line.split_whitespace()).output().unwrap()
}

/// Returns the output of any command, which must succeed.
#[track_caller]
pub(crate) fn succeed(command: &mut Command) -> Output {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", stderr(&output));
    output
}

/// Returns the standard output of a run that must succeed.
#[track_caller]
pub(crate) fn stdout(directory: impl AsRef<Path>, arguments: &[&str]) -> String {
    String::from_utf8(succeed(command(directory).args(arguments)).stdout).unwrap()
}

/// As [`stdout`], for a line of arguments without quoting.
#[track_caller]
pub(crate) fn stdout_of_line(directory: impl AsRef<Path>, line: &str) -> String {
    stdout(directory, &Vec::from_iter(line.split_whitespace()))
}

/// Returns the result of a run with `--json` that must succeed.
#[track_caller]
pub(crate) fn json(directory: impl AsRef<Path>, arguments: &[&str]) -> serde_json::Value {
    serde_json::from_str(&stdout(directory, &[arguments, &["--json"]].concat())).unwrap()
}

pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}
