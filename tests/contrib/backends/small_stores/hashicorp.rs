//! Injects faults into real Vault, Nomad and Consul clusters, and runs `raftlens slow` on the directory
//! of their logs and metrics. Runs alternate between text logs with requests and JSON logs without.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::Duration;
use std::{env, fs};

use serde_json::Value;

use super::servers::{Program, Servers};
use crate::program;

/// The duration of a fault: more than the longest heartbeat timeout, 10 s.
const FAULT: Duration = Duration::from_secs(13);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Nothing,
    /// Each fsync takes 300 ms longer.
    SlowDisk,
    /// Messages to the server and its responses take 150 ms longer.
    SlowLink,
    Paused,
    Killed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    Leader,
    Follower,
}

/// A fault, with the cause that the first finding must have.
type Run = (Fault, Target, Option<&'static str>);

const RUNS: [Run; 8] = [
    (Fault::Nothing, Target::Leader, None),
    (Fault::SlowDisk, Target::Leader, Some("disk_sync")),
    (Fault::SlowDisk, Target::Follower, Some("disk_sync")),
    (Fault::SlowLink, Target::Follower, Some("quorum_network")),
    (Fault::Paused, Target::Leader, Some("runtime_stall")),
    (Fault::Paused, Target::Follower, Some("runtime_stall")),
    (Fault::Killed, Target::Leader, Some("leader_change")),
    (Fault::Killed, Target::Follower, Some("quorum_voter")),
];

fn inject(servers: &Servers, fault: Fault, at: usize) {
    let process = servers.all[at].process.id().to_string();
    let signal = |name: &str| {
        assert!(Command::new("kill").args([name, &process]).status().unwrap().success())
    };
    match fault {
        Fault::Nothing => sleep(FAULT),
        Fault::SlowDisk => {
            let mut strace = Command::new("strace");
            strace.args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=fdatasync,fsync", "-e"]);
            strace.args(["inject=fdatasync,fsync:delay_enter=300000", "-p", &process]);
            let mut strace = strace.stderr(Stdio::null()).spawn().expect("strace is installed");
            sleep(FAULT);
            strace.kill().unwrap();
            strace.wait().unwrap();
        }
        Fault::SlowLink => {
            servers.all[at].proxy.delay(Duration::from_millis(150));
            sleep(FAULT);
            servers.all[at].proxy.delay(Duration::ZERO);
        }
        Fault::Paused => {
            signal("-STOP");
            sleep(FAULT);
            signal("-CONT");
        }
        Fault::Killed => {
            signal("-KILL");
            sleep(FAULT + Duration::from_secs(7));
        }
    }
}

/// Injects a fault while clients read and write through all servers, and returns the faulty one's name.
fn run(servers: &Servers, fault: Fault, target: Target) -> String {
    sleep(Duration::from_secs(4));
    let at = (servers.leader().unwrap() + usize::from(target == Target::Follower)) % 3;
    servers.save_metrics("before");
    let is_over = &AtomicBool::new(false);
    scope(|scope| {
        for through in 0..3 {
            scope.spawn(move || {
                for method in ["GET", "PUT", "GET"]
                    .iter()
                    .cycle()
                    .take_while(|_| !is_over.load(Ordering::Relaxed))
                {
                    servers.access(through, method);
                    sleep(Duration::from_millis(100));
                }
            });
        }
        sleep(Duration::from_secs(3));
        let injected = scope.spawn(|| inject(servers, fault, at)).join();
        sleep(Duration::from_secs(5));
        is_over.store(true, Ordering::Relaxed);
        injected.unwrap();
    });
    servers.save_metrics("after");
    format!("n{}", at + 1)
}

/// Runs one fault on a new cluster, and returns whether the first finding is right.
fn is_found(
    program: Program,
    binary: &Path,
    (fault, target, expected): Run,
    is_json: bool,
) -> bool {
    let (temporary, name) =
        (tempfile::tempdir().unwrap(), format!("{program:?}-{fault:?}-{target:?}"));
    let kept = env::var_os("RAFTLENS_STORES_KEEP").map(|kept| Path::new(&kept).join(&name));
    let directory = kept.as_deref().unwrap_or(temporary.path());
    let member = run(&Servers::start(program, binary, directory, is_json).unwrap(), fault, target);
    let output = program::command(directory).args(["slow", "--json", "."]).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let first = &report["findings"][0];
    let is_right = first["cause"].as_str() == expected
        && (expected.is_none() || first["component"]["service"] == *member);
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let (mark, load) =
        (if is_right { "right" } else { "WRONG" }, load.split(' ').next().unwrap_or_default());
    println!("{mark}: {name} on {member}, load {load}: {} {}", first["cause"], first["headline"]);
    is_right
}

/// Runs every fault on one program, if `variable` names its binary.
fn faults_are_found(program: Program, variable: &str) {
    let Some(binary) = env::var_os(variable) else { return println!("{program:?} is SKIPPED") };
    // Consul cannot advertise the port of a proxy.
    let runs = RUNS
        .into_iter()
        .filter(|(fault, ..)| (program, *fault) != (Program::Consul, Fault::SlowLink));
    // One cluster at a time: concurrent ones share the disk and the CPUs, and so slow each other.
    let runs = (program as usize..).zip(runs);
    let wrong = runs
        .filter(|(number, run)| !is_found(program, Path::new(&binary), *run, number % 2 == 1))
        .count();
    assert_eq!(wrong, 0);
}

#[test]
#[ignore = "needs the program: make test-stores"]
fn faults_in_vault_are_found() {
    faults_are_found(Program::Vault, "RAFTLENS_VAULT");
}

#[test]
#[ignore = "needs the program: make test-stores"]
fn faults_in_nomad_are_found() {
    faults_are_found(Program::Nomad, "RAFTLENS_NOMAD");
}

#[test]
#[ignore = "needs the program: make test-stores"]
fn faults_in_consul_are_found() {
    faults_are_found(Program::Consul, "RAFTLENS_CONSUL");
}
