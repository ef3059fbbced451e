//! Runs the traced read path, and writes its chart as SVG and DOT and its spans as OTLP.
//!
//! ```sh
//! cargo run -p read_path -- [--lease MS] [--link MS] [--disk MS] [--output DIRECTORY]
//! ```
//!
//! The chart names each stage by its function, so `route` is `RaftRouter::send`. The causes of slow reads need
//! the analysis, which this package does not build: pass the OTLP file to `raftlens slow`.

#![allow(clippy::print_stdout, clippy::print_stderr)]

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use std::{env, fs};

use raftlens_cluster::{Cluster, ClusterConfig, ReadFrom, StoreId, TraceSet, save};
use raftlens_graph::{DrawOptions, FlowGraph, Format, Options, draw};

const USAGE: &str = "usage: read_path [--lease MS] [--link MS] [--disk MS] [--output DIRECTORY]";

const KEY: &[u8] = b"city";
/// The first leader of the only region, and its followers.
const LEADER: StoreId = StoreId(1);
const FOLLOWERS: [StoreId; 2] = [StoreId(2), StoreId(3)];

/// The workload is one second of reads, and each tenth round also has a write and a follower read.
const ROUNDS: u32 = 100;
const PAUSE: Duration = Duration::from_millis(10);
/// The faults begin with this round, so that most reads show what is normal.
const FIRST_FAULTY_ROUND: u32 = 75;

/// The settings of one run.
#[derive(Default)]
struct Knobs {
    /// The leader lease, if it is not the store's default.
    lease: Option<Duration>,
    /// The added latency of the links from the leader.
    link: Duration,
    /// The added latency of the leader's fsyncs.
    disk: Duration,
    output: PathBuf,
}

#[tokio::main]
async fn main() -> ExitCode {
    match run().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("read_path: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run() -> Result<(), Box<dyn Error>> {
    let knobs = parse(env::args().skip(1))?;
    fs::create_dir_all(&knobs.output)?;

    // Without the feature `rocksdb` of `raftlens-cluster`, the data stays in memory.
    let mut config = ClusterConfig::new(knobs.output.join("data"), Vec::new());
    if let Some(lease) = knobs.lease {
        config = config.with_lease(lease);
    }

    let cluster = raftlens_cluster::start(config).await?;
    let modes = run_workload(&cluster, &knobs).await?;
    let traces = cluster.stop().await?;

    for (mode, reads) in modes {
        println!("{reads:>4} reads by {mode}");
    }
    write_files(&traces, &knobs.output)
}

fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Knobs, String> {
    let mut knobs = Knobs { output: "out/read_path".into(), ..Knobs::default() };

    while let Some(flag) = arguments.next() {
        let value = arguments.next().ok_or(USAGE)?;
        let time = value.parse().map(Duration::from_millis);
        let time =
            time.map_err(|_| format!("{flag} {value}: expected whole milliseconds, such as 5"));

        match flag.as_str() {
            "--lease" => knobs.lease = Some(time?),
            "--link" => knobs.link = time?,
            "--disk" => knobs.disk = time?,
            "--output" => knobs.output = value.into(),
            _ => return Err(USAGE.to_owned()),
        }
    }
    Ok(knobs)
}

/// Reads and writes one key, and returns the number of reads in each mode.
async fn run_workload(
    cluster: &Cluster,
    knobs: &Knobs,
) -> Result<BTreeMap<&'static str, u32>, Box<dyn Error>> {
    let client = cluster.client();
    let mut modes = BTreeMap::new();

    for round in 0..ROUNDS {
        if round == FIRST_FAULTY_ROUND {
            cluster.slow_disk(LEADER, knobs.disk);
            for follower in FOLLOWERS {
                cluster.delay_link(LEADER, follower, knobs.link);
            }
        }

        let mut from = ReadFrom::Leader;
        if round % 10 == 0 {
            client.put(KEY, round.to_string().as_bytes()).await?;
            from = ReadFrom::Replica(FOLLOWERS[0]);
        }

        let answer = client.read(KEY, from).await?;
        *modes.entry(answer.mode.as_str()).or_default() += 1;
        tokio::time::sleep(PAUSE).await;
    }
    Ok(modes)
}

fn write_files(traces: &TraceSet, directory: &Path) -> Result<(), Box<dyn Error>> {
    let options = Options { root: Some("async_snapshot".to_owned()), ..Options::default() };
    let graph = FlowGraph::call_flow(traces, &options)?;

    for (name, format) in [("reads.svg", Format::Svg), ("reads.dot", Format::Dot)] {
        let path = directory.join(name);
        fs::write(&path, draw(&graph, &DrawOptions { format, ..DrawOptions::default() })?)?;
        println!("wrote {}", path.display());
    }

    let path = directory.join("spans.otlp.pb");
    save(traces, &path)?;
    println!("wrote {}", path.display());
    Ok(())
}
