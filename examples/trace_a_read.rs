//! Traces one ReadIndex read through the five stages of the read path, prints their durations,
//! and draws the read.
//!
//! `cargo run --example trace_a_read > read.svg`
//!
//! In a package of your own, it needs:
//!
//! ```sh
//! cargo add tokio --features macros,rt-multi-thread,time
//! cargo add tempfile
//! cargo add --git REPOSITORY raftlens-cluster
//! cargo add --git REPOSITORY raftlens-viz
//! ```

#![allow(clippy::print_stdout, clippy::print_stderr)]

use raftlens_cluster::{ClusterConfig, ReadFrom};
use raftlens_viz::{FlowGraph, Options, draw};

const STAGES: [&str; 5] = ["async_snapshot", "route", "propose", "inspect", "apply_reads"];

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let directory = tempfile::tempdir()?;
    let cluster = raftlens_cluster::start(ClusterConfig::new(directory.path(), Vec::new())).await?;

    // A lease read would end in the second stage.
    cluster.client().read(b"city", ReadFrom::LeaderQuorum).await?;
    let traces = cluster.stop().await?;

    for stage in STAGES {
        let span = traces.spans.iter().rfind(|span| &*span.name == stage).ok_or(stage)?;
        eprintln!("{stage:<15} {:>6} µs", span.duration_ns() / 1_000);
    }
    let (title, root) = ("One ReadIndex read".to_owned(), Some(STAGES[0].to_owned()));
    let graph = FlowGraph::from_trace(&traces, &Options { title, root, ..Options::default() })?;
    println!("{}", draw(&graph, &Default::default())?);
    Ok(())
}
