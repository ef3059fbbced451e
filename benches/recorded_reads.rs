//! Benchmarks the overhead of the flight recorder: lease reads per second through `RaftKv`, on one
//! thread and one embedded cluster, with the recorder and without any instrumentation.
//!
//! `make bench-reads` runs it. The peer is this program built with the feature `compiled-out`,
//! which removes every `tracing` macro. The two alternate: `--compiled-out PATH` names the peer,
//! which runs with `--paced` and measures one round per line of input. Without a peer, the baseline
//! is the recorder at level `OFF`.
//!
//! Prints a table, or with `--json` one object per row. `--only info 20000` just performs N reads
//! at one level, for counting instructions, which vary less than time.

#![allow(clippy::print_stdout)]

mod lease_reads;

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Instant;

use raftlens_core::{Clock, MonotonicRawClock};
use raftlens_test_support::rounds::spread;
use raftlens_tracer::recorder::FlightRecorder;
use serde_json::json;
use tracing::level_filters::LevelFilter;

use crate::lease_reads::{ROUNDS, Reads};

/// The same program without instrumentation.
struct Peer {
    child: Child,
    requests: ChildStdin,
    rates: BufReader<ChildStdout>,
}

impl Peer {
    fn start(path: &str) -> Peer {
        let mut child = Command::new(path)
            .arg("--paced")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the peer that --compiled-out names");
        let requests = child.stdin.take().expect("piped");
        let rates = BufReader::new(child.stdout.take().expect("piped"));
        Peer { child, requests, rates }
    }

    fn round(&mut self) -> f64 {
        self.requests.write_all(b"\n").expect("the peer runs");
        let mut line = String::new();
        self.rates.read_line(&mut line).expect("the peer answers");
        line.trim().parse().expect("a rate")
    }

    fn stop(mut self) {
        drop(self.requests);
        self.child.wait().expect("the peer ends");
    }
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let has = |flag: &str| arguments.iter().any(|argument| argument == flag);
    let runtime = tokio::runtime::Runtime::new().expect("threads");
    if has("--paced") {
        paced(&runtime);
        return;
    }
    if cfg!(feature = "compiled-out") {
        println!("this is the peer; `make bench-reads` runs both");
        return;
    }
    if let Some(only) = arguments.iter().position(|argument| argument == "--only") {
        let level = arguments.get(only + 1).and_then(|level| level.parse().ok());
        let times = arguments.get(only + 2).and_then(|times| times.parse().ok());
        only_reads(&runtime, level.expect("a level"), times.expect("how many reads"));
        return;
    }
    let path = arguments.iter().position(|argument| argument == "--compiled-out");
    let peer = path.and_then(|place| arguments.get(place + 1)).map(|path| Peer::start(path));
    let recorder = FlightRecorder::builder().service_name("bench").build();
    tracing::subscriber::set_global_default(recorder.clone()).expect("the first");
    let rows = measure(&runtime, &recorder, peer);
    rows.print(has("--json"));
}

/// A clock that also works under valgrind, where the default one cannot find its vDSO call.
struct StdClock(Instant);

impl Clock for StdClock {
    fn monotonic_raw_now(&self) -> raftlens_core::Instant {
        raftlens_core::Instant::from_ns(self.0.elapsed().as_nanos() as u64)
    }
}

/// Reads at one level.
fn only_reads(runtime: &tokio::runtime::Runtime, level: LevelFilter, times: u32) {
    let recorder = FlightRecorder::builder().service_name("bench").build();
    tracing::subscriber::set_global_default(recorder.clone()).expect("the first");
    recorder.set_level(level);
    let reads = runtime.block_on(Reads::start(StdClock(Instant::now())));
    runtime.block_on(reads.read(times));
    runtime.block_on(reads.cluster.stop());
}

/// Measures a round for each line of standard input.
fn paced(runtime: &tokio::runtime::Runtime) {
    let reads = runtime.block_on(Reads::start(MonotonicRawClock));
    for line in std::io::stdin().lines() {
        if line.is_err() {
            break;
        }
        println!("{}", runtime.block_on(reads.round()));
    }
    runtime.block_on(reads.cluster.stop());
}

struct Rows {
    peer_name: &'static str,
    peer: Vec<f64>,
    stages: Vec<f64>,
    functions: Vec<f64>,
}

fn measure(
    runtime: &tokio::runtime::Runtime,
    recorder: &FlightRecorder,
    mut peer: Option<Peer>,
) -> Rows {
    recorder.set_level(LevelFilter::OFF);
    let reads = runtime.block_on(Reads::start(MonotonicRawClock));
    let round = |level: LevelFilter| {
        recorder.set_level(level);
        runtime.block_on(reads.round())
    };
    let peer_name = if peer.is_some() { "compiled out" } else { "recorder off" };
    let mut rows = Rows { peer_name, peer: vec![], stages: vec![], functions: vec![] };
    for _ in 0..ROUNDS {
        rows.stages.push(round(LevelFilter::INFO));
        rows.peer.push(match &mut peer {
            Some(peer) => {
                recorder.set_level(LevelFilter::OFF);
                peer.round()
            }
            None => round(LevelFilter::OFF),
        });
        rows.functions.push(round(LevelFilter::TRACE));
    }
    recorder.set_level(LevelFilter::OFF);
    assert_eq!(recorder.counts().traces_without_room, 0, "there was room for every read");
    runtime.block_on(reads.cluster.stop());
    if let Some(peer) = peer {
        peer.stop();
    }
    rows
}

impl Rows {
    fn print(&self, as_json: bool) {
        for (case, ours) in [("stage spans", &self.stages), ("function spans", &self.functions)] {
            let ratios: Vec<f64> =
                ours.iter().zip(&self.peer).map(|(ours, peer)| ours / peer).collect();
            let (low, ratio, high) = spread(&ratios);
            let ((_, ours, _), (_, peer, _)) = (spread(ours), spread(&self.peer));
            let peer_name = self.peer_name;
            if as_json {
                let row = json!({
                    "bench": "recorded_reads", "case": format!("lease read, {case} recorded"),
                    "ours": ours, "peer": peer, "peer_name": peer_name, "ratio": ratio,
                    "low": low, "high": high, "unit": "reads/s", "runs": ROUNDS,
                });
                println!("{row}");
            } else {
                println!(
                    "{case:<16} {ours:>9.0} reads/s, {peer_name} {peer:>9.0}, ratio {ratio:.3} ({low:.3} to {high:.3})"
                );
            }
        }
    }
}
