//! Injects faults into an etcd cluster. A seed determines their strength, node and time.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::cluster::{Cluster, Member};

/// The faults that can be injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    Nothing,
    /// Slow fsync on the leader.
    LeaderDisk,
    /// Slow fsync on the member that serves the reads.
    ReaderDisk,
    /// The leader is paused repeatedly, for less than an election timeout.
    LeaderStops,
    /// The member that serves the reads is paused.
    ReaderStops,
    /// Network delay on the leader's messages.
    Network,
    /// The leader is killed.
    LeaderDies,
    /// A follower is paused during many writes, and then serves reads.
    Lag,
    /// Ranges of many megabytes.
    LargeRange,
    /// Slightly slow fsync on all members; etcd logs none below one second.
    MildDisks,
    /// Slightly slow fsync on the leader.
    MildLeaderDisk,
    /// A second voter is added to a single member, and never starts.
    NewVoter,
    /// The leader's database is defragmented.
    Defragmentation,
    /// Many revisions are compacted at once.
    Compaction,
    /// Two of three members die.
    NoMajority,
    /// A member is partitioned, keeps campaigning, and rejoins.
    Isolated,
    /// The same with pre-vote, so it does not disrupt the others.
    IsolatedAsks,
    /// A small network delay on the leader's messages.
    MildNetwork,
    /// The leader is paused many times, for about half a second each.
    ShortPauses,
    /// No fault, but the logs run through an orderly shutdown of all members.
    Shutdown,
}

impl Fault {
    pub(crate) const ALL: [Fault; 20] = [
        Fault::Nothing,
        Fault::LeaderDisk,
        Fault::ReaderDisk,
        Fault::LeaderStops,
        Fault::ReaderStops,
        Fault::Network,
        Fault::LeaderDies,
        Fault::Lag,
        Fault::LargeRange,
        Fault::MildDisks,
        Fault::MildLeaderDisk,
        Fault::NewVoter,
        Fault::Defragmentation,
        Fault::Compaction,
        Fault::NoMajority,
        Fault::Isolated,
        Fault::IsolatedAsks,
        Fault::MildNetwork,
        Fault::ShortPauses,
        Fault::Shutdown,
    ];

    /// Returns the size of the cluster.
    pub(crate) fn members(self) -> usize {
        if self == Fault::NewVoter { 1 } else { 3 }
    }

    /// Returns the extra arguments of the members.
    pub(crate) fn arguments(self, edition: &str) -> &'static [&'static str] {
        let is_old = edition.starts_with("3.4") || edition.starts_with("3.5");
        match self {
            Fault::Isolated => &["--pre-vote=false"],
            Fault::IsolatedAsks => &["--pre-vote=true"],
            Fault::Compaction if is_old => &["--experimental-compaction-batch-limit=1000000"],
            Fault::Compaction => &["--compaction-batch-limit=1000000"],
            _ => &[],
        }
    }

    /// Returns the expected cause; `None` if no read should be slow.
    pub(crate) fn cause(self) -> Option<&'static str> {
        match self {
            Fault::Nothing | Fault::Shutdown => None,
            Fault::LeaderDisk | Fault::ReaderDisk | Fault::MildDisks | Fault::MildLeaderDisk => {
                Some("disk_sync")
            }
            Fault::NewVoter => Some("new_voter"),
            Fault::Defragmentation => Some("defragmentation"),
            Fault::Compaction => Some("compaction"),
            Fault::NoMajority => Some("no_leader"),
            Fault::LeaderStops | Fault::ReaderStops | Fault::ShortPauses => Some("runtime_stall"),
            Fault::Network | Fault::MildNetwork | Fault::IsolatedAsks => Some("quorum_network"),
            Fault::LeaderDies | Fault::Isolated => Some("leader_change"),
            Fault::Lag => Some("apply_lag_replica"),
            Fault::LargeRange => Some("large_range"),
        }
    }
}

/// A seeded random number generator.
pub(crate) struct Draw(u64);

impl Draw {
    pub(crate) fn new(seed: u64) -> Draw {
        Draw(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1)
    }

    /// Returns a number below `count`.
    pub(crate) fn below(&mut self, count: u64) -> u64 {
        // SplitMix64.
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ mixed >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
        (mixed ^ mixed >> 31) % count
    }

    fn ms(&mut self, from: u64, to: u64) -> Duration {
        Duration::from_millis(from + self.below(to - from))
    }
}

/// A description of the injected fault, and the maximum read latency during it.
pub(crate) struct Planted {
    pub(crate) how: String,
    pub(crate) longest_read: Duration,
}

/// Injects a fault under a load of reads and writes.
pub(crate) fn plant(cluster: &Cluster, fault: Fault, draw: &mut Draw) -> Planted {
    let leader = cluster.leader().unwrap_or(0);
    let size = cluster.members.len();
    let follower = (leader + 1 + draw.below(2) as usize) % size;
    let reader = if draw.below(3) == 0 { leader } else { follower };
    let reader = match fault {
        Fault::Lag | Fault::LeaderDies | Fault::ReaderStops => follower,
        Fault::NoMajority | Fault::Defragmentation | Fault::Compaction => leader,
        _ => reader,
    };
    let (led_by, read) = (&cluster.members[leader], &cluster.members[reader]);
    for key in 0..20 {
        let _ = led_by.put(&format!("key{key}"), b"before");
    }
    let place = format!("{} leads, {} is read", led_by.name, read.name);
    let mut longest_read = Duration::ZERO;
    let how = match fault {
        Fault::Nothing | Fault::Shutdown => {
            longest_read = load(cluster, reader, Duration::from_secs(4));
            format!("the longest read took {} ms", longest_read.as_millis())
        }
        Fault::LeaderDisk => slow_disk(cluster, led_by, reader, draw.ms(1050, 1800)),
        Fault::ReaderDisk => slow_disk(cluster, read, reader, draw.ms(1050, 1800)),
        Fault::LeaderStops => stops(cluster, led_by, reader, draw.ms(450, 850), 3),
        Fault::ShortPauses => stops(cluster, led_by, reader, draw.ms(300, 600), 7),
        Fault::ReaderStops => stops(cluster, read, reader, draw.ms(600, 2500), 3),
        Fault::Network | Fault::MildNetwork => {
            let delay = if fault == Fault::Network { draw.ms(200, 450) } else { draw.ms(70, 160) };
            led_by.proxy.delay(delay);
            longest_read = load(cluster, reader, Duration::from_secs(4));
            led_by.proxy.delay(Duration::ZERO);
            format!("{} ms each way", delay.as_millis())
        }
        Fault::LeaderDies => {
            std::thread::scope(|scope| {
                scope.spawn(|| load(cluster, reader, Duration::from_secs(5)));
                sleep(Duration::from_millis(700));
                led_by.signal("-KILL");
            });
            "killed".to_owned()
        }
        Fault::Lag => lag(led_by, read, draw.ms(6500, 8500)),
        Fault::MildDisks | Fault::MildLeaderDisk => {
            let delay = draw.ms(30, 300);
            let slow: Vec<&Member> = match fault {
                Fault::MildDisks => cluster.members.iter().collect(),
                _ => vec![led_by],
            };
            let mut tracers: Vec<Child> = slow.iter().map(|member| inject(member, delay)).collect();
            longest_read = load(cluster, reader, Duration::from_secs(7));
            for tracer in &mut tracers {
                let _ = tracer.kill();
                let _ = tracer.wait();
            }
            format!("each sync of {} members takes {} ms more", slow.len(), delay.as_millis())
        }
        Fault::NewVoter => {
            let body = r#"{"peerURLs":["http://127.0.0.1:9"]}"#;
            let _ = led_by.ask("/v3/cluster/member/add", body, Duration::from_secs(8));
            load(cluster, reader, Duration::from_secs(9));
            "a second member is added and does not run".to_owned()
        }
        Fault::Defragmentation => {
            let value = vec![b'x'; 900_000];
            let count = 110 + draw.below(50);
            for key in 0..count {
                let _ = led_by.put(&format!("large{key:04}"), &value);
            }
            std::thread::scope(|scope| {
                scope.spawn(|| longest_read = load(cluster, reader, Duration::from_secs(5)));
                sleep(Duration::from_millis(700));
                let _ = led_by.ask("/v3/maintenance/defragment", "{}", Duration::from_secs(30));
            });
            format!("{count} values of 900 kB are rewritten")
        }
        Fault::Compaction => {
            let (count, revision) = write_revisions(led_by, 350 + draw.below(150));
            std::thread::scope(|scope| {
                scope.spawn(|| longest_read = load(cluster, reader, Duration::from_secs(6)));
                sleep(Duration::from_millis(700));
                let body = format!(r#"{{"revision":"{revision}","physical":true}}"#);
                let _ = led_by.ask("/v3/kv/compaction", &body, Duration::from_secs(30));
            });
            format!("{count} old values are removed at once")
        }
        Fault::NoMajority => {
            std::thread::scope(|scope| {
                scope.spawn(|| load(cluster, reader, Duration::from_secs(12)));
                sleep(Duration::from_millis(700));
                for member in cluster.members.iter().filter(|member| member.name != led_by.name) {
                    member.signal("-KILL");
                }
            });
            "both others are killed".to_owned()
        }
        Fault::Isolated | Fault::IsolatedAsks => {
            let cut_off = &cluster.members[follower];
            std::thread::scope(|scope| {
                scope.spawn(|| longest_read = load(cluster, leader, Duration::from_secs(14)));
                sleep(Duration::from_millis(700));
                // Partition it in both directions.
                cut_off.proxy.cut(true);
                let mut tracer = trace(cut_off, "connect", "error=ECONNREFUSED");
                cluster.members.iter().for_each(|member| member.proxy.hang_up());
                sleep(draw.ms(5000, 7000));
                let _ = tracer.kill();
                let _ = tracer.wait();
                cut_off.proxy.cut(false);
            });
            format!("{} is cut off for a while", cut_off.name)
        }
        Fault::LargeRange => {
            let value = vec![b'x'; 900_000];
            let count = 60 + draw.below(40);
            for key in 0..count {
                let _ = led_by.put(&format!("large{key:04}"), &value);
            }
            sleep(Duration::from_secs(1));
            std::thread::scope(|scope| {
                for _ in 0..6 {
                    scope.spawn(|| read.range("large", Some("largf")));
                }
            });
            format!("{count} values of 900 kB, six times at once")
        }
    };
    sleep(Duration::from_millis(700));
    Planted { how: format!("{place}; {how}"), longest_read }
}

/// Overwrites the same keys in large transactions. Returns the number of values and the last
/// revision.
fn write_revisions(leader: &Member, transactions: u64) -> (u64, u64) {
    /// etcd's limit on operations per transaction.
    const KEYS: u64 = 128;
    let value = "eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4";
    let put = |key: u64| {
        let key = super::cluster::base64(format!("old{key:03}").as_bytes());
        format!(r#"{{"requestPut":{{"key":"{key}","value":"{value}"}}}}"#)
    };
    let puts: Vec<String> = (0..KEYS).map(put).collect();
    let body = format!(r#"{{"success":[{}]}}"#, puts.join(","));
    let mut revision = 0;
    for _ in 0..transactions {
        let answer = leader.ask("/v3/kv/txn", &body, Duration::from_secs(8)).unwrap_or_default();
        let told = answer.split_once(r#""revision":""#).and_then(|(_, it)| it.split('"').next());
        revision = told.and_then(|text| text.parse().ok()).unwrap_or(revision);
    }
    (transactions * KEYS, revision)
}

/// Writes to the leader and reads from one member in loops. Returns the maximum read latency.
fn load(cluster: &Cluster, reader: usize, time: Duration) -> Duration {
    let until = Instant::now() + time;
    let longest_ms = AtomicU64::new(0);
    std::thread::scope(|scope| {
        scope.spawn(move || {
            for number in 0.. {
                if Instant::now() > until {
                    break;
                }
                let writer = cluster.leader().unwrap_or(reader);
                let _ = cluster.members[writer].put(&format!("key{}", number % 20), b"during");
                sleep(Duration::from_millis(60));
            }
        });
        // Several readers, so that one read is always in flight.
        for _ in 0..4 {
            scope.spawn(|| {
                while Instant::now() < until {
                    let asked = Instant::now();
                    let _ = cluster.members[reader].range("key1", None);
                    longest_ms.fetch_max(asked.elapsed().as_millis() as u64, Ordering::Relaxed);
                    // Leave CPU time for the members.
                    sleep(Duration::from_millis(5));
                }
            });
        }
    });
    Duration::from_millis(longest_ms.into_inner())
}

fn slow_disk(cluster: &Cluster, member: &Member, reader: usize, delay: Duration) -> String {
    let mut tracer = inject(member, delay);
    load(cluster, reader, Duration::from_secs(7));
    let _ = tracer.kill();
    let _ = tracer.wait();
    format!("each sync of {} takes {} ms more", member.name, delay.as_millis())
}

/// Delays every `fdatasync` of a member from now on.
fn inject(member: &Member, delay: Duration) -> Child {
    trace(member, "fdatasync", &format!("delay_enter={}", delay.as_micros()))
}

/// Injects a fault into every system call of one kind from now on.
fn trace(member: &Member, call: &str, what: &str) -> Child {
    let child = Command::new("strace")
        .args(["-f", "-qq", "-o", "/dev/null", "-e"])
        .arg(format!("trace={call}"))
        .args(["-e", &format!("inject={call}:{what}")])
        .args(["-p", &member.pid().to_string()])
        .stderr(Stdio::null())
        .spawn();
    sleep(Duration::from_millis(300));
    child.expect("strace is installed")
}

fn stops(cluster: &Cluster, member: &Member, reader: usize, pause: Duration, count: u32) -> String {
    std::thread::scope(|scope| {
        scope.spawn(|| load(cluster, reader, Duration::from_secs(6)));
        for _ in 0..count {
            sleep(Duration::from_millis(2_700) / count);
            member.signal("-STOP");
            sleep(pause);
            member.signal("-CONT");
        }
    });
    format!("{} is paused {count} times for {} ms", member.name, pause.as_millis())
}

/// Pauses the follower during many writes, and reads from it as soon as it resumes. The pause
/// exceeds its peers' send timeout.
fn lag(leader: &Member, follower: &Member, pause: Duration) -> String {
    let value = vec![b'x'; 300_000];
    let mut written = 0;
    for _ in 0..2 {
        follower.signal("-STOP");
        let until = Instant::now() + pause;
        while Instant::now() < until {
            let _ = leader.put(&format!("key{}", written % 20), &value);
            written += 1;
        }
        follower.signal("-CONT");
        let _ = follower.range("key1", None);
        sleep(Duration::from_millis(500));
    }
    format!("{} stands still twice while {written} values are written", follower.name)
}

/// Returns a required tool that is not installed, if any.
pub(crate) fn missing_tool() -> Option<&'static str> {
    ["strace", "kill"].into_iter().find(|tool| {
        let folders = std::env::var_os("PATH").unwrap_or_default();
        !std::env::split_paths(&folders)
            .any(|folder: std::path::PathBuf| is_file(&folder.join(tool)))
    })
}

fn is_file(path: &Path) -> bool {
    path.is_file()
}
