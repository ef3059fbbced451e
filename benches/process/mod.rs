//! Runs the command, and measures its time and memory on Linux.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The resource usage of one run.
#[derive(Clone, Copy)]
pub(crate) struct Run {
    /// The CPU time of all threads, in seconds.
    pub(crate) cpu_s: f64,
    pub(crate) wall_s: f64,
    /// The peak resident memory, in megabytes.
    pub(crate) memory: f64,
}

/// Returns the command, or the build that `RAFTLENS` names.
pub(crate) fn raftlens() -> Command {
    Command::new(
        std::env::var_os("RAFTLENS").unwrap_or_else(|| env!("CARGO_BIN_EXE_raftlens").into()),
    )
}

/// Runs the command, and samples its memory.
#[allow(dead_code, reason = "not every benchmark that includes this module has an input file")]
pub(crate) fn measure(arguments: &[&str], file: &Path) -> Run {
    measure_command(raftlens().args(arguments).arg(file))
}

/// Runs any command, and samples its memory.
pub(crate) fn measure_command(command: &mut Command) -> Run {
    let before = children_cpu_seconds();
    let start = Instant::now();
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let status = format!("/proc/{}/status", child.id());
    let mut memory = 0.0_f64;
    let ended = loop {
        let told = fs::read_to_string(&status).unwrap_or_default();
        let most = told.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kilobytes = most.and_then(|it| it.trim().trim_end_matches(" kB").parse::<f64>().ok());
        memory = memory.max(kilobytes.unwrap_or(0.0) / 1024.0);
        match child.try_wait().unwrap() {
            Some(ended) => break ended,
            None => std::thread::sleep(Duration::from_millis(2)),
        }
    };
    assert!(ended.success(), "{command:?}");
    Run { cpu_s: children_cpu_seconds() - before, wall_s: start.elapsed().as_secs_f64(), memory }
}

/// Returns the CPU time of all terminated child processes, in seconds.
fn children_cpu_seconds() -> f64 {
    const TICKS_A_SECOND: f64 = 100.0;
    let stat = fs::read_to_string("/proc/self/stat").unwrap();
    // The program name is in parentheses, and may contain spaces.
    let fields = stat.rsplit_once(')').unwrap().1.split_whitespace().skip(13).take(2);
    fields.map(|ticks| ticks.parse::<f64>().unwrap()).sum::<f64>() / TICKS_A_SECOND
}
