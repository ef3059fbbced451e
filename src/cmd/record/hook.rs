//! Runs the user's command when a cause of slow requests starts or ends, to notify a chat or pager.

use std::process::{Command, Stdio};
use std::thread;

use crate::output::note;

/// Runs `command` in the system shell. The message is passed in `RAFTLENS_CAUSE`, so text from a
/// service cannot inject commands.
pub(crate) fn run(command: &str, message: &str) {
    let (shell, option) = if cfg!(windows) { ("cmd", "/C") } else { ("sh", "-c") };
    let child = Command::new(shell)
        .args([option, command])
        .env("RAFTLENS_CAUSE", message)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn();
    match child {
        // Reap the child without blocking.
        Ok(mut child) => drop(thread::spawn(move || child.wait())),
        Err(error) => note!("--on-change: {shell}: {error}"),
    }
}
