//! Goes from a cluster to a cause and its picture: slows the reads of three stores, prints the report, and
//! writes the map of the finding to `why.svg`.
//!
//! `cargo run --example cluster_to_cause`
//!
//! In a package of your own, it needs:
//!
//! ```sh
//! cargo add tokio --features macros,rt-multi-thread,time
//! cargo add --git REPOSITORY raftlens-cluster
//! cargo add --git REPOSITORY raftlens-tracer
//! cargo add --git REPOSITORY raftlens-viz
//! ```

#![allow(clippy::print_stdout)]

use std::time::Duration;

use raftlens_cluster::{ClusterConfig, ReadFrom, StoreId};
use raftlens_tracer::analysis::{Analysis, Options};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // The store: each of these reads waits for a quorum.
    let cluster = raftlens_cluster::start(ClusterConfig::new("data", Vec::new())).await?;
    for count in 0..100 {
        if count == 90 {
            cluster.delay_link(StoreId(1), StoreId(2), Duration::from_millis(400));
            cluster.delay_link(StoreId(1), StoreId(3), Duration::from_millis(400));
        }
        cluster.client().read(b"key", ReadFrom::LeaderQuorum).await?;
    }

    // The tracer: why were some of them slow?
    let analysis = Analysis::from_traces(cluster.stop().await?, &Options::default());
    println!("{analysis}");

    // viz: the map of those reads.
    std::fs::write("why.svg", raftlens_viz::call_flow(&analysis)?)?;
    Ok(())
}
