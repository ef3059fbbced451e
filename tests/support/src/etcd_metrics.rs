//! Writes what Prometheus scrapes from the members of etcd, their containers and their hosts.
//!
//! Each fault moves its own signal and those downstream of it, by about as much as on a real cluster.
//! Every series has noise of its own, and a harmless compaction runs every five minutes.

use std::io::{self, Write};
use std::ops::Range;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

/// The time of the first scrape, in seconds since the Unix epoch: 2026-03-01T14:00:00Z.
pub const START_S: u64 = 1_772_373_600;
/// The number of the member that has the fault, unless an [`Event`] names another; the first is `cp1`.
pub const FAULTY: usize = 2;

/// The time from one compaction to the next, and the start and the length of the first, in seconds.
const COMPACTION_PERIOD_S: u64 = 300;
const COMPACTION_S: Range<u64> = 110..120;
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

/// What goes wrong on a member.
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
    /// Its container is at its memory limit, and thrashes.
    MemoryLimit,
    /// Clients compare and swap one key, and mostly fail.
    TxnConflicts,
    /// A compaction blocks the requests of all members.
    LongCompaction,
    /// Its requests are slow, and no other metric changes.
    Unexplained,
}

/// One fault at one time.
#[derive(Clone, Debug)]
pub struct Event {
    /// The fault.
    pub fault: Fault,
    /// The number of the member that has it.
    pub member: usize,
    /// When it acts, in seconds after [`START_S`].
    pub period_s: Range<u64>,
}

/// One run of a cluster.
#[derive(Clone, Debug)]
pub struct Recording {
    /// The fault of the member [`FAULTY`].
    pub fault: Fault,
    /// When it acts, in seconds after [`START_S`].
    pub fault_s: Range<u64>,
    /// Further faults.
    pub others: Vec<Event>,
    /// The number of members.
    pub members: usize,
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
    events: &'a [Event],
    random: StdRng,
    out: &'a mut W,
    member: usize,
    labels: String,
    /// The seconds by which its scrapes follow those of the first target.
    phase_s: u64,
    /// The periods in which it has no samples, and after which it counts from zero.
    down_s: Vec<Range<u64>>,
}

impl Recording {
    /// Returns a run of three members for half an hour, with a fault from 14:12 to 14:22.
    pub fn new(fault: Fault) -> Recording {
        Recording {
            fault,
            fault_s: 720..1_320,
            others: Vec::new(),
            members: 3,
            seconds: 1_800,
            scrape_s: 15,
            has_node_labels: true,
            subnet: 0,
            seed: 1,
        }
    }

    /// Returns all faults.
    pub fn events(&self) -> Vec<Event> {
        let first = Event { fault: self.fault, member: FAULTY, period_s: self.fault_s.clone() };
        [first].into_iter().chain(self.others.iter().cloned()).collect()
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
        let events = &self.events();
        for member in 1..=self.members {
            let host = format!("10.0.{}.{member}", self.subnet);
            let node = format!(r#",node="cp{member}""#);
            let pod = format!(r#"{node},pod="etcd-cp{member}""#);
            let if_labelled =
                |labels: &str| if self.has_node_labels { labels.to_owned() } else { String::new() };

            let outages = events
                .iter()
                .filter(|event| event.fault == Fault::MemberDown && event.member == member);
            let mut scrape = Scrape {
                run: self,
                events,
                random: StdRng::seed_from_u64(self.seed << 8 | member as u64),
                out,
                member,
                labels: format!(r#"job="db",instance="{host}:2381"{}"#, if_labelled(&pod)),
                phase_s: member as u64,
                down_s: outages.map(|event| event.period_s.clone()).collect(),
            };
            scrape.requests()?;
            scrape.stages()?;
            scrape.process()?;

            scrape.labels =
                format!(r#"job="kubelet",instance="{host}:10250",container="etcd"{pod}"#);
            (scrape.phase_s, scrape.down_s) = (self.scrape_s / 2, Vec::new());
            scrape.container()?;

            scrape.labels = format!(r#"job="hosts",instance="{host}:9100"{}"#, if_labelled(&node));
            scrape.phase_s = self.scrape_s / 3;
            scrape.host()?;
        }
        Ok(())
    }

    /// Returns the id of a member.
    pub fn id(&self, member: usize) -> String {
        format!("{:02x}ab{member}", self.subnet)
    }
}

/// The value of a metric without a fault, and while each fault acts.
#[derive(Clone)]
struct Levels {
    normal: f64,
    faulty: Vec<(Range<u64>, f64)>,
}

impl Levels {
    fn constant(normal: f64) -> Levels {
        Levels { normal, faulty: Vec::new() }
    }

    /// Adds the faults of other levels, which yield to its own.
    fn or(mut self, other: Levels) -> Levels {
        self.faulty.extend(other.faulty);
        self
    }

    fn at(&self, at_s: u64) -> f64 {
        let own = self.faulty.iter().find(|(period_s, _)| period_s.contains(&at_s));
        own.map_or(self.normal, |(_, value)| *value)
    }

    /// Returns the times within a period at which the value may change.
    fn edges(&self, period_s: &Range<u64>) -> impl Iterator<Item = u64> {
        let edges = self.faulty.iter().flat_map(|(own_s, _)| [own_s.start, own_s.end]);
        edges.filter(|edge_s| period_s.contains(edge_s))
    }
}

/// Cuts a period where any of some levels changes, and returns the start and the seconds of each part.
fn parts(period_s: &Range<u64>, levels: &[&Levels]) -> Vec<(u64, f64)> {
    let mut edges: Vec<u64> = levels.iter().flat_map(|own| own.edges(period_s)).collect();
    edges.extend([period_s.start, period_s.end]);
    edges.sort_unstable();
    edges.windows(2).map(|pair| (pair[0], (pair[1] - pair[0]) as f64)).collect()
}

/// Returns the share of observations up to a bound, in a log-logistic distribution with this mean.
fn share_within(bound: f64, mean: f64) -> f64 {
    // With the shape 4, the median is 0.9 of the mean, and the p99 three times the mean.
    1.0 / (1.0 + (0.9 * mean / bound).powi(4))
}

impl<W: Write> Scrape<'_, W> {
    /// Returns `normal`, and the values of those `faults` that happen to a member that `is_near`.
    fn on(&self, is_near: impl Fn(usize) -> bool, normal: f64, faults: &[(Fault, f64)]) -> Levels {
        let mut faulty = Vec::new();
        for (fault, value) in faults {
            let own =
                self.events.iter().filter(|event| event.fault == *fault && is_near(event.member));
            faulty.extend(own.map(|event| (event.period_s.clone(), *value)));
        }
        Levels { normal, faulty }
    }

    fn anywhere(&self, normal: f64, faults: &[(Fault, f64)]) -> Levels {
        self.on(|_| true, normal, faults)
    }

    fn here(&self, normal: f64, faults: &[(Fault, f64)]) -> Levels {
        self.on(|member| member == self.member, normal, faults)
    }

    fn is_down(&self, at_s: u64) -> bool {
        self.down_s.iter().any(|period_s| period_s.contains(&at_s))
    }

    fn times(&self) -> impl Iterator<Item = u64> + use<W> {
        (self.phase_s..self.run.seconds).step_by(self.run.scrape_s as usize)
    }

    /// Writes one value for each scrape.
    fn series(&mut self, name: &str, labels: &str, values: &[f64]) -> io::Result<()> {
        let comma = if labels.is_empty() { "" } else { "," };
        let series = format!("{name}{{{}{comma}{labels}}}", self.labels);
        for (at_s, value) in self.times().zip(values) {
            if !self.is_down(at_s) || name == "up" {
                writeln!(self.out, "{series} {value:.4} {}", START_S + at_s)?;
            }
        }
        Ok(())
    }

    fn gauge(&mut self, name: &str, labels: &str, levels: &Levels) -> io::Result<()> {
        let values: Vec<f64> = self.times().map(|at_s| levels.at(at_s)).collect();
        self.series(name, labels, &values)
    }

    /// Returns a random factor for each scrape.
    fn noise(&mut self, range: Range<f64>) -> Vec<f64> {
        self.times().map(|_| self.random.random_range(range.clone())).collect()
    }

    /// Adds up a rate per second, which follows from a scrape's index and the values of `levels`. The
    /// process has run for an hour without a fault.
    fn totals(&self, levels: [&Levels; 2], rate: impl Fn(usize, [f64; 2]) -> f64) -> Vec<f64> {
        let mut total = rate(0, levels.map(|own| own.normal)) * 3_600.0;
        let mut totals = Vec::new();
        for (index, at_s) in self.times().enumerate() {
            let period_s = at_s.saturating_sub(self.run.scrape_s)..at_s;
            for (from_s, seconds) in parts(&period_s, &levels) {
                let increase = rate(index, levels.map(|own| own.at(from_s))) * seconds;
                total = if self.is_down(from_s) { 0.0 } else { total + increase };
            }
            totals.push(total);
        }
        totals
    }

    /// Writes a counter with these rates per second.
    fn counter(&mut self, name: &str, labels: &str, rates: &Levels) -> io::Result<()> {
        let noise = self.noise(0.8..1.2);
        let totals = self.totals([rates; 2], |index, [rate, _]| rate * noise[index]);
        self.series(name, labels, &totals)
    }

    /// Writes a histogram with these rates and means in seconds. On a busy host, the means of a
    /// healthy member vary by a factor of two.
    fn histogram(
        &mut self,
        name: &str,
        labels: &str,
        rates: &Levels,
        means: &Levels,
    ) -> io::Result<()> {
        let (of_rate, of_mean) = (self.noise(0.8..1.2), self.noise(0.7..1.4));
        let mut write = |suffix: &str, labels: &str, weight: &dyn Fn(f64) -> f64| {
            let totals = self.totals([rates, means], |index, [rate, mean]| {
                rate * of_rate[index] * weight(mean * of_mean[index])
            });
            self.series(&format!("{name}_{suffix}"), labels, &totals)
        };

        write("count", labels, &|_| 1.0)?;
        write("sum", labels, &|mean| mean)?;
        for bound in BOUNDS {
            let le = format!(r#"le="{}""#, bound.to_string().replace("inf", "+Inf"));
            let labels = if labels.is_empty() { le } else { format!("{labels},{le}") };
            write("bucket", &labels, &|mean| share_within(bound, mean))?;
        }
        Ok(())
    }

    fn requests(&mut self) -> io::Result<()> {
        let shared = [
            Fault::Throttling,
            Fault::SlowDisk,
            Fault::DiskContention,
            Fault::LargeWrites,
            Fault::WriteFlood,
            Fault::PacketLoss,
            Fault::Delay,
            Fault::Pauses,
            Fault::TxnConflicts,
        ];
        let latency = self
            .anywhere(0.002, &[(Fault::LongCompaction, 1.0)])
            .or(self.here(0.0, &[(Fault::Unexplained, 0.08), (Fault::MemoryLimit, 0.5)]))
            .or(self.anywhere(0.0, &shared.map(|fault| (fault, 0.08))));

        let puts = self.here(10.0, &[(Fault::WriteFlood, 2_000.0)]);
        for (method, rates) in [("Range", Levels::constant(20.0)), ("Put", puts)] {
            let labels = format!(r#"grpc_method="{method}",{KV}"#);
            self.histogram("grpc_server_handling_seconds", &labels, &rates, &latency)?;
            self.counter("grpc_server_msg_received_total", &labels, &rates)?;
            self.counter(
                "grpc_server_handled_total",
                &format!(r#"grpc_code="OK",{labels}"#),
                &rates,
            )?;
        }

        let transactions = self.here(1.0, &[(Fault::TxnConflicts, 300.0)]);
        self.counter(
            "grpc_server_msg_received_total",
            &format!(r#"grpc_method="Txn",{KV}"#),
            &transactions,
        )?;
        let keys = self.anywhere(33.0, &[(Fault::WriteFlood, 2_020.0)]);
        let proposals = keys.clone().or(self.anywhere(0.0, &[(Fault::TxnConflicts, 330.0)]));
        self.counter("etcd_mvcc_put_total", "", &keys)?;
        self.counter("etcd_server_proposals_applied_total", "", &proposals)?;

        let rejected = self.anywhere(0.0, &[(Fault::Quota, 10.0)]);
        let labels = format!(r#"grpc_code="ResourceExhausted",grpc_method="Put",{KV}"#);
        self.counter("grpc_server_handled_total", &labels, &rejected)?;

        let written = [(Fault::LargeWrites, 5e6), (Fault::WriteFlood, 6e5)];
        self.counter(
            "etcd_network_client_grpc_received_bytes_total",
            "",
            &self.here(3e3, &written),
        )?;
        self.counter("etcd_disk_wal_write_bytes_total", "", &self.anywhere(9e3, &written))?;
        self.counter("etcd_network_client_grpc_sent_bytes_total", "", &Levels::constant(6e3))
    }

    fn stages(&mut self) -> io::Result<()> {
        let own =
            [Fault::Throttling, Fault::SlowDisk, Fault::DiskContention].map(|fault| (fault, 0.04));
        let fsync = self.here(0.0015, &own).or(self.anywhere(0.0, &[(Fault::LargeWrites, 0.012)]));
        self.histogram(
            "etcd_disk_wal_fsync_duration_seconds",
            "",
            &Levels::constant(30.0),
            &fsync,
        )?;
        self.histogram(
            "etcd_disk_backend_commit_duration_seconds",
            "",
            &Levels::constant(10.0),
            &fsync,
        )?;

        let late = self.here(0.0, &[(Fault::Pauses, 2.0)]);
        self.counter("etcd_server_heartbeat_send_failures_total", "", &late)?;
        self.compactions()?;

        let member = self.member;
        for peer in (1..=self.run.members).filter(|peer| *peer != member) {
            let slow = [Fault::Delay, Fault::PacketLoss, Fault::Throttling, Fault::Pauses]
                .map(|fault| (fault, 0.04));
            let rtt = self.on(|faulty| [member, peer].contains(&faulty), 0.001, &slow);
            let (id, probes) = (self.run.id(peer), Levels::constant(0.2));
            self.histogram(
                "etcd_network_peer_round_trip_time_seconds",
                &format!(r#"To="{id}""#),
                &probes,
                &rtt,
            )?;

            let active = self.on(|faulty| faulty == peer, 1.0, &[(Fault::MemberDown, 0.0)]);
            self.gauge("etcd_network_active_peers", &format!(r#"Remote="{id}""#), &active)?;
        }
        Ok(())
    }

    /// Writes the pauses of compactions, of which a routine one takes 1.5 s in short batches.
    fn compactions(&mut self) -> io::Result<()> {
        let mut pauses_ms = self.anywhere(0.0, &[(Fault::LongCompaction, 800.0)]);
        for start_s in (0..self.run.seconds).step_by(COMPACTION_PERIOD_S as usize) {
            pauses_ms
                .faulty
                .push((start_s + COMPACTION_S.start..start_s + COMPACTION_S.end, 150.0));
        }
        self.counter(
            "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_sum",
            "",
            &pauses_ms,
        )
    }

    fn process(&mut self) -> io::Result<()> {
        let one = &Levels::constant(1.0);
        self.gauge("up", "", &self.here(1.0, &[(Fault::MemberDown, 0.0)]))?;
        self.gauge("etcd_server_id", &format!(r#"server_id="{}""#, self.run.id(self.member)), one)?;
        self.gauge("etcd_server_has_leader", "", one)?;
        self.gauge("etcd_server_is_leader", "", &Levels::constant(f64::from(self.member == 1)))?;
        self.gauge("etcd_server_quota_backend_bytes", "", &Levels::constant(2e9))?;
        self.gauge(
            "etcd_mvcc_db_total_size_in_bytes",
            "",
            &self.anywhere(1.5e9, &[(Fault::Quota, 2e9)]),
        )?;

        let busy =
            [(Fault::WriteFlood, 0.6), (Fault::LargeWrites, 0.12), (Fault::TxnConflicts, 0.15)];
        self.counter("process_cpu_seconds_total", "", &self.anywhere(0.05, &busy))?;

        let restart = |down_s: &Range<u64>| (down_s.end..u64::MAX, (START_S + down_s.end) as f64);
        let faulty = self.down_s.iter().rev().map(restart).collect();
        self.gauge(
            "process_start_time_seconds",
            "",
            &Levels { normal: (START_S - 3_600) as f64, faulty },
        )
    }

    fn container(&mut self) -> io::Result<()> {
        self.counter("container_cpu_cfs_periods_total", "", &Levels::constant(10.0))?;
        self.counter(
            "container_cpu_cfs_throttled_periods_total",
            "",
            &self.here(0.0, &[(Fault::Throttling, 9.9)]),
        )?;
        self.gauge(
            "container_spec_cpu_quota",
            "",
            &self.here(2e5, &[(Fault::Throttling, 3_500.0)]),
        )?;
        self.gauge("container_spec_cpu_period", "", &Levels::constant(1e5))?;

        let faults = self.here(2.0, &[(Fault::MemoryLimit, 400.0), (Fault::LongCompaction, 300.0)]);
        let labels = r#"failure_type="pgmajfault",scope="container""#;
        self.counter("container_memory_failures_total", labels, &faults)?;
        self.counter(
            "container_memory_failcnt",
            "",
            &self.here(0.0, &[(Fault::MemoryLimit, 8_000.0)]),
        )
    }

    fn host(&mut self) -> io::Result<()> {
        let busy = self
            .here(0.02, &[(Fault::SlowDisk, 1.2), (Fault::DiskContention, 1.2)])
            .or(self.anywhere(0.0, &[(Fault::LargeWrites, 0.4)]));
        let written = self
            .here(3e5, &[(Fault::DiskContention, 1e8)])
            .or(self.anywhere(0.0, &[(Fault::LargeWrites, 1.1e7)]));
        self.counter(
            "node_disk_writes_completed_total",
            r#"device="vdb""#,
            &Levels::constant(60.0),
        )?;
        self.counter("node_disk_write_time_seconds_total", r#"device="vdb""#, &busy)?;
        self.counter("node_disk_written_bytes_total", r#"device="vdb""#, &written)?;

        // The faulty member has two lossy links, and the others one.
        let lossy = |normal, per_link: f64| {
            let own = self.here(normal, &[(Fault::PacketLoss, 2.0 * per_link)]);
            own.or(self.anywhere(0.0, &[(Fault::PacketLoss, per_link)]))
        };
        let (retransmitted, timeouts) = (lossy(0.02, 6.0), lossy(0.0, 1.0));
        self.counter("node_netstat_Tcp_OutSegs", "", &Levels::constant(200.0))?;
        self.counter("node_netstat_Tcp_RetransSegs", "", &retransmitted)?;
        self.counter("node_netstat_TcpExt_TCPTimeouts", "", &timeouts)
    }
}
