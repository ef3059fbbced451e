//! Runs somebody's command when a cause of slow requests begins or ends, so that it reaches a chat or a pager.

use std::process::{Command, Stdio};
use std::thread;

use crate::output::note;

/// Runs `command` by the system's shell; what there is to tell is in the variable `RAFTLENS_CAUSE`, which no
/// text of a service can break out of.
pub(crate) fn tell(command: &str, words: &str) {
    let (shell, option) = if cfg!(windows) { ("cmd", "/C") } else { ("sh", "-c") };
    let child = Command::new(shell)
        .args([option, command])
        .env("RAFTLENS_CAUSE", words)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn();
    match child {
        // Somebody has to wait for it, and nothing else is to.
        Ok(mut child) => drop(thread::spawn(move || child.wait())),
        Err(error) => note!("--tell: {shell}: {error}"),
    }
}
