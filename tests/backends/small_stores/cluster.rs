//! A three-member cluster on loopback, with a proxy for each member's peer traffic, and its faults.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::proxy::Proxy;

/// A store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    HashicorpRaft,
    Nats,
}

impl Kind {
    /// Returns the environment variable that names its binary.
    pub(crate) fn variable(self) -> &'static str {
        match self {
            Kind::HashicorpRaft => "RAFTLENS_RAFT_KV",
            Kind::Nats => "RAFTLENS_NATS",
        }
    }

    /// Returns the message that a member logs when it becomes leader.
    fn leads(self) -> &'static str {
        match self {
            Kind::HashicorpRaft => "entering leader state",
            Kind::Nats => "Self is new JetStream cluster metadata leader",
        }
    }
}

/// The faults that can be injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Nothing,
    /// Each fsync on the leader takes almost a second longer.
    SlowDisk,
    /// The leader is paused.
    LeaderStops,
    /// All members are partitioned.
    Cut,
}

struct Member {
    proxy: Proxy,
    client_port: u16,
    process: Child,
    log: std::path::PathBuf,
}

pub(crate) struct Cluster {
    kind: Kind,
    members: Vec<Member>,
}

/// The timeout for electing a leader.
const LEADER_WITHIN: Duration = Duration::from_secs(60);

impl Cluster {
    /// Starts three members, and waits for a leader.
    pub(crate) fn start(kind: Kind, program: &Path, folder: &Path) -> io::Result<Cluster> {
        // Keep these ports bound until the proxies have their own.
        let held: io::Result<Vec<_>> =
            (0..6).map(|_| TcpListener::bind(("127.0.0.1", 0))).collect();
        let held = held?;
        let ports: io::Result<Vec<u16>> = held
            .iter()
            .map(|listener| listener.local_addr().map(|address| address.port()))
            .collect();
        let ports = ports?;
        let proxies: io::Result<Vec<Proxy>> =
            ports[..3].iter().map(|port| Proxy::start(*port)).collect();
        let proxies = proxies?;
        let behind: Vec<u16> = proxies.iter().map(|proxy| proxy.port).collect();
        drop(held);
        let mut members = Vec::new();
        for (at, proxy) in proxies.into_iter().enumerate() {
            let name = format!("n{}", at + 1);
            let (data, log) = (folder.join(&name), folder.join(format!("{name}.log")));
            fs::create_dir_all(&data)?;
            let mut command = Command::new(program);
            match kind {
                Kind::HashicorpRaft => {
                    let member = |at: usize| {
                        let (own, peers, client) = (ports[at], behind[at], ports[at + 3]);
                        let host = "127.0.0.1";
                        format!("n{}={host}:{own}={host}:{peers}={host}:{client}", at + 1)
                    };
                    command.arg(&data).arg(&name).args((0..3).map(member));
                }
                Kind::Nats => {
                    let routes: Vec<String> =
                        behind.iter().map(|port| format!("nats://127.0.0.1:{port}")).collect();
                    command
                        .args(["-js", "-n", &name, "-cluster_name", "c", "-a", "127.0.0.1"])
                        .args(["-p", &ports[at + 3].to_string(), "-sd"])
                        .arg(&data)
                        .args(["-cluster", &format!("nats://127.0.0.1:{}", ports[at])])
                        .args(["-cluster_advertise", &format!("127.0.0.1:{}", behind[at])])
                        .args(["-routes", &routes.join(",")]);
                }
            }
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(&log)?);
            members.push(Member {
                proxy,
                client_port: ports[at + 3],
                process: command.spawn()?,
                log,
            });
        }
        let cluster = Cluster { kind, members };
        let until = Instant::now() + LEADER_WITHIN;
        while cluster.leader().is_none() {
            if Instant::now() > until {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "there is no leader"));
            }
            sleep(Duration::from_millis(100));
        }
        sleep(Duration::from_secs(1));
        Ok(cluster)
    }

    /// Returns the latest leader, according to the logs.
    fn leader(&self) -> Option<usize> {
        let leads = |member: &Member| {
            fs::read_to_string(&member.log).is_ok_and(|log| log.contains(self.kind.leads()))
        };
        self.members.iter().position(leads)
    }

    /// Injects the fault while another member serves requests. Returns the maximum latency.
    pub(crate) fn plant(&self, fault: Fault) -> Duration {
        let leader = self.leader().unwrap_or(0);
        let process = self.members[leader].process.id().to_string();
        let reader = &self.members[(leader + 1) % 3];
        let signal = |signal: &str| {
            let _ = Command::new("kill").args([signal, &process]).status();
        };
        std::thread::scope(|scope| {
            let asked = scope.spawn(|| ask_again_and_again(self.kind, reader.client_port));
            sleep(Duration::from_secs(1));
            match fault {
                Fault::Nothing => {}
                Fault::SlowDisk => {
                    let inject = "inject=fdatasync,fsync:delay_enter=900000";
                    let tracer = Command::new("strace")
                        .args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=fdatasync,fsync", "-e"])
                        .args([inject, "-p", &process])
                        .stderr(Stdio::null())
                        .spawn();
                    let mut tracer = tracer.expect("strace is installed");
                    sleep(Duration::from_secs(6));
                    let _ = tracer.kill();
                    let _ = tracer.wait();
                }
                Fault::LeaderStops => {
                    signal("-STOP");
                    sleep(Duration::from_secs(if self.kind == Kind::Nats { 14 } else { 4 }));
                    signal("-CONT");
                }
                Fault::Cut => {
                    let cut =
                        |is_cut| self.members.iter().for_each(|member| member.proxy.cut(is_cut));
                    cut(true);
                    self.members.iter().for_each(|member| member.proxy.hang_up());
                    sleep(Duration::from_secs(if self.kind == Kind::Nats { 14 } else { 4 }));
                    cut(false);
                }
            }
            sleep(Duration::from_secs(2));
            asked.join().unwrap_or_default()
        })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Kill all at once, or the last one logs that it lost its peers.
        let all = self.members.iter().map(|member| member.process.id().to_string());
        let _ = Command::new("kill").arg("-KILL").args(all).status();
        for member in &mut self.members {
            let _ = member.process.wait();
        }
    }
}

/// Reads and writes for some seconds, if the store has a simple client protocol.
fn ask_again_and_again(kind: Kind, port: u16) -> Duration {
    let until = Instant::now() + Duration::from_secs(9);
    let mut longest = Duration::ZERO;
    while kind == Kind::HashicorpRaft && Instant::now() < until {
        for method in ["GET", "PUT"] {
            let asked = Instant::now();
            let _ = ask(method, port);
            longest = longest.max(asked.elapsed());
        }
        sleep(Duration::from_millis(30));
    }
    longest
}

fn ask(method: &str, port: u16) -> io::Result<()> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(Duration::from_secs(9)))?;
    write!(
        stream,
        "{method} /pear HTTP/1.1\r\nHost: n\r\nConnection: close\r\nContent-Length: 1\r\n\r\n4"
    )?;
    stream.read_to_end(&mut Vec::new()).map(drop)
}
