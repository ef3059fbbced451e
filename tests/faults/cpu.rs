//! Takes the CPU from some threads of the process under test, with `taskset` and `chrt`.

use std::fs;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

/// The number of busy threads. Beside each, a thread of the policy SCHED_IDLE has a weight of 3 to 1,024.
const BUSY_THREADS: usize = 3;

/// Makes the threads of this name wait for a CPU: they share one with busy threads, at the lowest priority.
///
/// # Errors
/// Says what the system lacks.
pub(crate) fn starve(process: u32, name: &str, duration: Duration) -> Result<(), String> {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let allowed = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"));
    let allowed = allowed.ok_or("the kernel does not list the allowed CPUs")?.trim();
    let last_cpu = allowed.rsplit([',', '-']).next().unwrap();
    if last_cpu == allowed {
        return Err("there is only one CPU, so every store would starve".to_owned());
    }

    let starved = threads_named(process, name);
    assert!(!starved.is_empty(), "no thread is named {name}");
    for thread in &starved {
        run("taskset", &["-pc", last_cpu, thread])?;
        run("chrt", &["--idle", "-p", "0", thread])?;
    }

    thread::scope(|scope| {
        for _ in 0..BUSY_THREADS {
            scope.spawn(|| spin(last_cpu, duration));
        }
    });

    for thread in &starved {
        run("taskset", &["-pc", allowed, thread])?;

        // Only a privileged user may leave SCHED_IDLE. Without the busy threads, it gets a CPU again anyway.
        let _ = run("chrt", &["--other", "-p", "0", thread]);
    }
    Ok(())
}

/// Returns the IDs of the threads of a process that have this name.
fn threads_named(process: u32, name: &str) -> Vec<String> {
    let mut threads = Vec::new();
    for task in fs::read_dir(format!("/proc/{process}/task")).unwrap().flatten() {
        if fs::read_to_string(task.path().join("comm")).is_ok_and(|comm| comm.trim() == name) {
            threads.push(task.file_name().into_string().unwrap());
        }
    }
    threads
}

fn spin(cpu: &str, duration: Duration) {
    let own = fs::read_link("/proc/thread-self").unwrap();
    run("taskset", &["-pc", cpu, own.file_name().unwrap().to_str().unwrap()]).unwrap();

    let start = Instant::now();
    while start.elapsed() < duration {
        std::hint::spin_loop();
    }
}

fn run(program: &str, arguments: &[&str]) -> Result<(), String> {
    let output = Command::new(program).args(arguments).output();
    let output = output.map_err(|error| format!("{program} does not run: {error}"))?;

    if !output.status.success() {
        return Err(format!(
            "{program} failed: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        ));
    }
    Ok(())
}
