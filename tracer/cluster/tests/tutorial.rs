//! Runs the program of the tutorial. It changes the working directory, so it has a process of its own.

#![allow(clippy::unwrap_used)]

use std::time::Duration;

use raftlens_cluster::ClusterConfig;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let config = ClusterConfig::new("data", Vec::new()).with_lease(Duration::from_millis(5));
    let cluster = raftlens_cluster::start(config).await?;

    for _ in 0..100 {
        cluster.client().get(b"key").await?;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    raftlens_cluster::save(&cluster.stop().await?, "reads.otlp.pb")?;
    Ok(())
}

#[test]
fn it_saves_a_hundred_reads_that_found_the_lease_expired() {
    let directory = tempfile::tempdir().unwrap();
    std::env::set_current_dir(&directory).unwrap();
    main().unwrap();

    let analysis = raftlens_analysis::analyze(["reads.otlp.pb"], &Default::default()).unwrap();
    let spans = &analysis.traces().unwrap().spans;
    let count = |name: &str| spans.iter().filter(|span| &*span.name == name).count();
    assert_eq!(count("async_snapshot"), 100);
    assert!(count("apply_reads") > 50);
}
