//! Pauses the leader of a real NATS JetStream cluster, or partitions it. NATS logs no slow request, so
//! both show as a leader change.

use std::env;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use raftlens_test_support::ports::reserved_address;
use serde_json::Value;

use crate::program;
use crate::proxy::Proxy;

/// The duration of a fault: more than the election timeout.
const FAULT: Duration = Duration::from_secs(14);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Nothing,
    LeaderPaused,
    /// All members are partitioned.
    Partition,
}

struct Member {
    proxy: Proxy,
    process: Child,
    log: PathBuf,
}

struct Cluster(Vec<Member>);

impl Cluster {
    fn start(program: &Path, directory: &Path) -> Cluster {
        let ports = [(); 6].map(|()| reserved_address().port());
        let proxies = [0, 1, 2].map(|at| Proxy::start(ports[at]).unwrap());
        let routes =
            proxies.each_ref().map(|proxy| format!("nats://127.0.0.1:{}", proxy.port)).join(",");
        fs::create_dir_all(directory).unwrap();
        let member = |(at, proxy): (usize, Proxy)| {
            let name = format!("n{}", at + 1);
            let log = directory.join(format!("{name}.log"));
            let mut command = Command::new(program);
            command
                .args(["-js", "-n", &name, "-cluster_name", "c", "-a", "127.0.0.1"])
                .args(["-p", &ports[at + 3].to_string(), "-sd"])
                .arg(directory.join(&name))
                .args(["-cluster", &format!("nats://127.0.0.1:{}", ports[at])])
                .args(["-cluster_advertise", &format!("127.0.0.1:{}", proxy.port)])
                .args(["-routes", &routes]);
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(&log).unwrap());
            Member { proxy, process: command.spawn().unwrap(), log }
        };
        Cluster(proxies.into_iter().enumerate().map(member).collect())
    }

    /// Waits for a leader, and returns it.
    fn leader(&self) -> &Member {
        let until = Instant::now() + Duration::from_secs(60);
        let leads = |member: &&Member| {
            fs::read_to_string(&member.log)
                .unwrap()
                .contains("Self is new JetStream cluster metadata leader")
        };
        loop {
            if let Some(leader) = self.0.iter().find(leads) {
                return leader;
            }
            assert!(Instant::now() < until, "there is no leader");
            sleep(Duration::from_millis(100));
        }
    }

    fn inject(&self, fault: Fault) {
        let process = self.leader().process.id().to_string();
        let signal = |name: &str| {
            assert!(Command::new("kill").args([name, &process]).status().unwrap().success())
        };
        let cut = |is_cut| self.0.iter().for_each(|member| member.proxy.cut(is_cut));
        sleep(Duration::from_secs(2));
        match fault {
            Fault::Nothing => {}
            Fault::LeaderPaused => {
                signal("-STOP");
                sleep(FAULT);
                signal("-CONT");
            }
            Fault::Partition => {
                cut(true);
                self.0.iter().for_each(|member| member.proxy.hang_up());
                sleep(FAULT);
                cut(false);
            }
        }
        sleep(Duration::from_secs(2));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Kill all before waiting for any, or the last one logs that it lost its peers.
        self.0.iter_mut().for_each(|member| drop(member.process.kill()));
        self.0.iter_mut().for_each(|member| drop(member.process.wait()));
    }
}

#[test]
#[ignore = "needs the program: make test-stores"]
fn faults_in_nats_are_found() {
    let Some(program) = env::var_os("RAFTLENS_NATS") else { return println!("NATS is SKIPPED") };
    for fault in [Fault::Nothing, Fault::LeaderPaused, Fault::Partition] {
        let temporary = tempfile::tempdir().unwrap();
        let kept = env::var_os("RAFTLENS_STORES_KEEP")
            .map(|kept| Path::new(&kept).join(format!("Nats-{fault:?}")));
        let directory = kept.as_deref().unwrap_or(temporary.path());
        Cluster::start(Path::new(&program), directory).inject(fault);
        let output = program::command(directory)
            .args(["slow", "--json", "n1.log", "n2.log", "n3.log"])
            .output()
            .unwrap();
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        let cause = report["findings"][0]["cause"].as_str();
        println!("Nats-{fault:?}: {cause:?}");
        assert_eq!(cause, (fault != Fault::Nothing).then_some("leader_change"), "{fault:?}");
    }
}
