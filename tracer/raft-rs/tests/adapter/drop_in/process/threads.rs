//! The reasons for a long gap between the calls of a real thread, which only Linux counts in full.

#![cfg(target_os = "linux")]

use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use expect_test::expect;
use raftlens_raft_rs::Replica;
use raftlens_tracer::analysis::{Analysis, Options};

use super::super::marks::leader;
use super::{read_all, record, run_host, write};

const TICK: Duration = Duration::from_millis(5);
/// The length of each fault, beside which the noise of a busy machine is small.
const FAULT: Duration = Duration::from_millis(1_500);

/// Serves writes, of which one waits while the Raft thread has a fault.
fn serve_through(fault: impl FnOnce()) {
    let Some(_) = record() else { return };
    let mut node = leader(1);
    let mut fault = Some(fault);

    for serial in 0..60 {
        sleep(TICK);
        node.tick();
        let waiting = Replica::default().start_write();
        if let Some(fault) = fault.take_if(|_| serial == 40) {
            fault();
        }
        write(&mut node, 1);
        waiting.finish(Ok::<(), ()>(())).unwrap();
    }
}

/// Returns the headline of the first finding on a host.
fn first_headline(name: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    run_host(name, directory.path());

    let analysis = Analysis::from_traces(read_all(directory.path()), &Options::default());
    analysis.report().findings.first().expect("a finding").headline.clone()
}

#[test]
#[ignore = "a later test runs it in a child process"]
fn blocked_host() {
    serve_through(|| sleep(FAULT));
}

#[test]
#[ignore = "a later test runs it in a child process"]
fn paused_host() {
    let script = format!("kill -STOP $PPID; sleep {}; kill -CONT $PPID", FAULT.as_secs_f32());
    serve_through(|| assert!(Command::new("sh").args(["-c", &script]).status().unwrap().success()));
}

#[test]
#[ignore = "a later test runs it in a child process"]
fn spinning_host() {
    serve_through(|| {
        let start = Instant::now();
        while start.elapsed() < FAULT {}
    });
}

#[test]
fn a_blocked_thread_a_paused_process_and_a_running_thread_are_told_apart() {
    expect!["Raft thread on store 1 blocked off-CPU"]
        .assert_eq(&first_headline("threads::blocked_host"));
    expect!["process pause on store 1"].assert_eq(&first_headline("threads::paused_host"));

    // Beside other tests, a thread that never sleeps may get less than half of a CPU.
    let headline = first_headline("threads::spinning_host");
    assert!(
        ["Raft thread on store 1 busy", "CPU starvation on store 1"].contains(&&*headline),
        "{headline}"
    );
}
