//! Isolates a test that installs the global subscriber, or that observes its whole process.

use std::process::Command;
use std::{env, thread};

/// Runs `scenario` in a child process of the calling test, and returns its stderr.
pub(crate) fn in_own_process(variables: &[(&str, &str)], scenario: impl FnOnce()) -> String {
    const CHILD: &str = "RAFTLENS_TEST_CHILD";
    if env::var_os(CHILD).is_some() {
        scenario();
        std::process::exit(0);
    }
    let output = Command::new(env::current_exe().unwrap())
        .args(["--exact", thread::current().name().unwrap(), "--include-ignored", "--nocapture"])
        .env(CHILD, "1")
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{}\n{stderr}", output.status);
    stderr
}
