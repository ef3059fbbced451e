//! Writes what Prometheus scrapes from three etcd members, their containers and their hosts.
//!
//! Each fault moves its own signal and those downstream of it, by about as much as on a real cluster.

use std::io::{self, Write};
use std::ops::Range;

use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};

/// The time of the first scrape, in seconds since the Unix epoch: 2026-03-01T14:00:00Z.
pub const START_S: u64 = 1_772_373_600;
/// The number of the member that has the fault; the members are `cp1` to `cp3`.
pub const FAULTY: usize = 2;

const MEMBERS: [usize; 3] = [1, 2, 3];
const KV: &str = r#"grpc_service="etcdserverpb.KV",grpc_type="unary""#;
/// The upper bounds of the buckets of every histogram, in seconds.
const BOUNDS: [f64; 13] = [
    0.001,
    0.002,
    0.004,
    0.008,
    0.016,
    0.032,
    0.064,
    0.128,
    0.256,
    0.512,
    1.024,
    2.048,
    f64::INFINITY,
];

/// What goes wrong on the member [`FAULTY`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Nothing.
    None,
    /// Its CPU limit is lowered.
    Throttling,
    /// Its disk is slow.
    SlowDisk,
    /// Another process saturates its disk.
    DiskContention,
    /// A client writes large values through it.
    LargeWrites,
    /// A client sends it many more puts.
    WriteFlood,
    /// Its links lose packets.
    PacketLoss,
    /// Its links have a delay.
    Delay,
    /// It leads, and is paused again and again, each time for less than an election timeout.
    Pauses,
    /// It is down, and then starts again.
    MemberDown,
    /// The database reaches its quota.
    Quota,
    /// Its requests are slow, and no other metric changes.
    Unexplained,
}

/// One run of a cluster.
#[derive(Clone, Debug)]
pub struct Recording {
    /// The fault.
    pub fault: Fault,
    /// When it acts, in seconds after [`START_S`].
    pub fault_s: Range<u64>,
    /// The length of the run, in seconds.
    pub seconds: u64,
    /// The scrape interval, in seconds.
    pub scrape_s: u64,
    /// Whether the series of etcd and of the node exporter have the labels `node` and `pod`.
    pub has_node_labels: bool,
    /// The third byte of the members' addresses, which also makes their ids differ.
    pub subnet: u8,
    /// The seed of the noise.
    pub seed: u64,
}

/// The metrics of one scrape target.
struct Scrape<'a, W> {
    run: &'a Recording,
    out: &'a mut W,
    member: usize,
    labels: String,
    /// The seconds by which its scrapes follow those of the first target.
    phase_s: u64,
    /// Whether it has no samples while its member is down, and counts from zero afterwards.
    is_process: bool,
}

impl Recording {
    /// Returns a run of half an hour, with a fault from 14:12 to 14:22.
    pub fn new(fault: Fault) -> Recording {
        Recording {
            fault,
            fault_s: 720..1_320,
            seconds: 1_800,
            scrape_s: 15,
            has_node_labels: true,
            subnet: 0,
            seed: 1,
        }
    }

    /// Returns the run as OpenMetrics, without the closing `# EOF`.
    pub fn text(&self) -> String {
        let mut text = Vec::new();
        self.write(&mut text).unwrap();
        String::from_utf8(text).unwrap()
    }

    /// Writes [`text`](Self::text).
    ///
    /// # Errors
    ///
    /// Returns the errors of `out`.
    pub fn write(&self, out: &mut impl Write) -> io::Result<()> {
        for member in MEMBERS {
            let host = format!("10.0.{}.{member}", self.subnet);
            let node = format!(r#",node="cp{member}""#);
            let pod = format!(r#"{node},pod="etcd-cp{member}""#);
            let if_labelled =
                |labels: &str| if self.has_node_labels { labels.to_owned() } else { String::new() };

            let labels = format!(r#"job="db",instance="{host}:2381"{}"#, if_labelled(&pod));
            let mut scrape =
                Scrape { run: self, out, member, labels, phase_s: member as u64, is_process: true };
            scrape.requests()?;
            scrape.stages()?;
            scrape.process()?;

            scrape.labels =
                format!(r#"job="kubelet",instance="{host}:10250",container="etcd"{pod}"#);
            (scrape.phase_s, scrape.is_process) = (self.scrape_s / 2, false);
            scrape.container()?;

            scrape.labels = format!(r#"job="hosts",instance="{host}:9100"{}"#, if_labelled(&node));
            scrape.phase_s = self.scrape_s / 3;
            scrape.host()?;
        }
        Ok(())
    }

    fn id(&self, member: usize) -> String {
        format!("{:02x}ab{member}", self.subnet)
    }
}

/// The value of a metric without the fault, and while it acts.
type Levels = [f64; 2];

impl<W: Write> Scrape<'_, W> {
    /// Returns `normal`, and the value for the run's fault if it is among `faults`.
    fn anywhere(&self, normal: f64, faults: &[(Fault, f64)]) -> Levels {
        let own = faults.iter().find(|(fault, _)| *fault == self.run.fault);
        [normal, own.map_or(normal, |(_, value)| *value)]
    }

    /// Like `anywhere`, on the faulty member only.
    fn here(&self, normal: f64, faults: &[(Fault, f64)]) -> Levels {
        self.anywhere(normal, if self.member == FAULTY { faults } else { &[] })
    }

    fn is_restarted(&self) -> bool {
        self.is_process && self.run.fault == Fault::MemberDown && self.member == FAULTY
    }

    fn times(&self) -> impl Iterator<Item = u64> + use<W> {
        (self.phase_s..self.run.seconds).step_by(self.run.scrape_s as usize)
    }

    fn sample(&mut self, name: &str, labels: &str, value: f64, at_s: u64) -> io::Result<()> {
        if self.is_restarted() && self.run.fault_s.contains(&at_s) && name != "up" {
            return Ok(());
        }
        let comma = if labels.is_empty() { "" } else { "," };
        writeln!(self.out, "{name}{{{}{comma}{labels}}} {value:.4} {}", self.labels, START_S + at_s)
    }

    fn gauge(&mut self, name: &str, labels: &str, levels: Levels) -> io::Result<()> {
        for at_s in self.times() {
            self.sample(name, labels, levels[usize::from(self.run.fault_s.contains(&at_s))], at_s)?;
        }
        Ok(())
    }

    /// Writes a counter with these rates per second. All counters of a target have the same noise.
    fn counter(&mut self, name: &str, labels: &str, rates: Levels) -> io::Result<()> {
        let mut random = StdRng::seed_from_u64(self.run.seed + self.member as u64);
        let Range { start, end } = self.run.fault_s;
        let mut total = rates[0] * 3_600.0;

        for at_s in self.times() {
            let from_s = at_s.saturating_sub(self.run.scrape_s);
            let faulty_s = at_s.min(end).saturating_sub(from_s.max(start));
            let increase =
                rates[1] * faulty_s as f64 + rates[0] * (at_s - from_s - faulty_s) as f64;

            let is_down = self.is_restarted() && self.run.fault_s.contains(&at_s);
            total = if is_down { 0.0 } else { total + increase * random.random_range(0.8..1.2) };
            self.sample(name, labels, total, at_s)?;
        }
        Ok(())
    }

    /// Writes a histogram with these rates and means in seconds.
    fn histogram(
        &mut self,
        name: &str,
        labels: &str,
        rates: Levels,
        means: Levels,
    ) -> io::Result<()> {
        self.counter(&format!("{name}_count"), labels, rates)?;
        self.counter(&format!("{name}_sum"), labels, [0, 1].map(|at| rates[at] * means[at]))?;

        for bound in BOUNDS {
            let le = format!(r#"le="{}""#, bound.to_string().replace("inf", "+Inf"));
            let labels = if labels.is_empty() { le } else { format!("{labels},{le}") };
            let within = [0, 1].map(|at| if means[at] <= bound { rates[at] } else { 0.0 });
            self.counter(&format!("{name}_bucket"), &labels, within)?;
        }
        Ok(())
    }

    fn requests(&mut self) -> io::Result<()> {
        let latency = match self.run.fault {
            Fault::None | Fault::Quota | Fault::MemberDown => [0.002; 2],
            Fault::Unexplained => self.here(0.002, &[(Fault::Unexplained, 0.08)]),
            _ => [0.002, 0.08],
        };
        let puts = self.here(10.0, &[(Fault::WriteFlood, 2_000.0)]);
        for (method, rates) in [("Range", [20.0; 2]), ("Put", puts)] {
            let labels = format!(r#"grpc_method="{method}",{KV}"#);
            self.histogram("grpc_server_handling_seconds", &labels, rates, latency)?;
            self.counter("grpc_server_msg_received_total", &labels, rates)?;
            self.counter(
                "grpc_server_handled_total",
                &format!(r#"grpc_code="OK",{labels}"#),
                rates,
            )?;
        }

        let rejected = self.anywhere(0.0, &[(Fault::Quota, 10.0)]);
        let labels = format!(r#"grpc_code="ResourceExhausted",grpc_method="Put",{KV}"#);
        self.counter("grpc_server_handled_total", &labels, rejected)?;

        let written = [(Fault::LargeWrites, 5e6), (Fault::WriteFlood, 6e5)];
        self.counter(
            "etcd_network_client_grpc_received_bytes_total",
            "",
            self.here(3e3, &written),
        )?;
        self.counter("etcd_disk_wal_write_bytes_total", "", self.anywhere(9e3, &written))?;
        self.counter("etcd_network_client_grpc_sent_bytes_total", "", [6e3; 2])
    }

    fn stages(&mut self) -> io::Result<()> {
        let own =
            [Fault::Throttling, Fault::SlowDisk, Fault::DiskContention].map(|fault| (fault, 0.04));
        let fsync = match self.run.fault {
            Fault::LargeWrites => [0.0015, 0.012],
            _ => self.here(0.0015, &own),
        };
        self.histogram("etcd_disk_wal_fsync_duration_seconds", "", [30.0; 2], fsync)?;
        self.histogram("etcd_disk_backend_commit_duration_seconds", "", [10.0; 2], fsync)?;

        let late = self.here(0.0, &[(Fault::Pauses, 2.0)]);
        self.counter("etcd_server_heartbeat_send_failures_total", "", late)?;

        let member = self.member;
        for peer in MEMBERS.into_iter().filter(|peer| *peer != member) {
            let slow = [Fault::Delay, Fault::PacketLoss, Fault::Throttling, Fault::Pauses]
                .map(|fault| (fault, 0.04));
            let rtt =
                self.anywhere(0.001, if [member, peer].contains(&FAULTY) { &slow } else { &[] });
            let id = self.run.id(peer);
            self.histogram(
                "etcd_network_peer_round_trip_time_seconds",
                &format!(r#"To="{id}""#),
                [0.2; 2],
                rtt,
            )?;

            let active = self.anywhere(1.0, &[(Fault::MemberDown, f64::from(peer != FAULTY))]);
            self.gauge("etcd_network_active_peers", &format!(r#"Remote="{id}""#), active)?;
        }
        Ok(())
    }

    fn process(&mut self) -> io::Result<()> {
        self.gauge("up", "", self.here(1.0, &[(Fault::MemberDown, 0.0)]))?;
        self.gauge(
            "etcd_server_id",
            &format!(r#"server_id="{}""#, self.run.id(self.member)),
            [1.0; 2],
        )?;
        self.gauge("etcd_server_has_leader", "", [1.0; 2])?;
        self.gauge("etcd_server_is_leader", "", [f64::from(self.member == 1); 2])?;
        self.gauge("etcd_server_quota_backend_bytes", "", [2e9; 2])?;
        self.gauge(
            "etcd_mvcc_db_total_size_in_bytes",
            "",
            self.anywhere(1.5e9, &[(Fault::Quota, 2e9)]),
        )?;

        let cpu = self.anywhere(0.05, &[(Fault::WriteFlood, 0.6), (Fault::LargeWrites, 0.12)]);
        self.counter("process_cpu_seconds_total", "", cpu)?;
        for at_s in self.times() {
            let has_restarted = self.is_restarted() && at_s >= self.run.fault_s.end;
            let started_s =
                if has_restarted { START_S + self.run.fault_s.end } else { START_S - 3_600 };
            self.sample("process_start_time_seconds", "", started_s as f64, at_s)?;
        }
        Ok(())
    }

    fn container(&mut self) -> io::Result<()> {
        self.counter("container_cpu_cfs_periods_total", "", [10.0; 2])?;
        self.counter(
            "container_cpu_cfs_throttled_periods_total",
            "",
            self.here(0.0, &[(Fault::Throttling, 9.9)]),
        )?;
        self.gauge(
            "container_spec_cpu_quota",
            "",
            self.here(2e5, &[(Fault::Throttling, 3_500.0)]),
        )?;
        self.gauge("container_spec_cpu_period", "", [1e5; 2])
    }

    fn host(&mut self) -> io::Result<()> {
        let (busy, written) = match self.run.fault {
            Fault::LargeWrites => ([0.02, 0.4], [3e5, 1.1e7]),
            _ => (
                self.here(0.02, &[(Fault::SlowDisk, 1.2), (Fault::DiskContention, 1.2)]),
                self.here(3e5, &[(Fault::DiskContention, 1e8)]),
            ),
        };
        self.counter("node_disk_writes_completed_total", r#"device="vdb""#, [60.0; 2])?;
        self.counter("node_disk_write_time_seconds_total", r#"device="vdb""#, busy)?;
        self.counter("node_disk_written_bytes_total", r#"device="vdb""#, written)?;

        // The faulty member has two lossy links, and the others one.
        let links = if self.member == FAULTY { 2.0 } else { 1.0 };
        self.counter("node_netstat_Tcp_OutSegs", "", [200.0; 2])?;
        self.counter(
            "node_netstat_Tcp_RetransSegs",
            "",
            self.anywhere(0.02, &[(Fault::PacketLoss, 6.0 * links)]),
        )?;
        self.counter(
            "node_netstat_TcpExt_TCPTimeouts",
            "",
            self.anywhere(0.0, &[(Fault::PacketLoss, links)]),
        )
    }
}
