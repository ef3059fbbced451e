//! Runs the command in a temporary directory and decodes what it writes.
#![allow(dead_code, reason = "each test binary uses its part")]

use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;
use std::process::{Command, Output};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::TraceSet;
use serde_json::Value;
use tempfile::TempDir;

/// A temporary working directory.
pub(crate) struct Sandbox(TempDir);

impl Sandbox {
    pub(crate) fn new() -> Sandbox {
        Sandbox(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, traces: &TraceSet, format: Format) {
        format::write_file(traces, &self.0.path().join(name), format).unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> TraceSet {
        format::read(&std::fs::read(self.0.path().join(name)).unwrap()[..]).unwrap().traces
    }

    pub(crate) fn read_text(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    pub(crate) fn write_text(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(crate::program::PATH);
        command.args(arguments).current_dir(self.0.path());
        command
    }

    /// Returns standard output of a run that must succeed. `diff` exits with 1 if its inputs differ.
    pub(crate) fn stdout(&self, arguments: &[&str]) -> String {
        let Output { status, stdout, stderr } = self.command(arguments).output().unwrap();
        let has_differences =
            arguments[0] == "diff" && status.code() == Some(1) && !stdout.is_empty();
        assert!(
            status.success() || has_differences,
            "{arguments:?}: {}",
            String::from_utf8_lossy(&stderr)
        );
        String::from_utf8(stdout).unwrap()
    }

    /// Returns the exit status and standard error of a run.
    pub(crate) fn stderr(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let output = self.command(arguments).output().unwrap();
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    }

    pub(crate) fn json(&self, arguments: &[&str]) -> Value {
        serde_json::from_str(&self.stdout(&[arguments, &["--json"]].concat())).unwrap()
    }

    /// As [`Sandbox::json`], with the file `stdin` on standard input.
    pub(crate) fn json_from_stdin(&self, arguments: &[&str], stdin: &str) -> Value {
        let stdin = File::open(self.0.path().join(stdin)).unwrap();
        let output = self.command(arguments).arg("--json").stdin(stdin).output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// Saves the page of `view` and returns its embedded JSON documents; the overview is the first.
    pub(crate) fn page(&self, arguments: &[&str]) -> Vec<Value> {
        let page = self.stdout(&[&["view", "-o", "-"], arguments].concat());
        let decode = |element: &str| {
            let packed = STANDARD.decode(element.split(['>', '<']).nth(1).unwrap()).unwrap();
            let mut json = String::new();
            flate2::read::GzDecoder::new(&packed[..]).read_to_string(&mut json).unwrap();
            serde_json::from_str(&json).unwrap()
        };
        page.split("<script type=\"text/plain\"").skip(1).map(decode).collect()
    }
}
