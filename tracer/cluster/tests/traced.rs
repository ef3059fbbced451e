//! A traced cluster records whole reads, and the analysis finds the faults that are injected into it.

#![allow(clippy::unwrap_used)]

use std::time::Duration;

use raftlens_analysis::analysis::inputs::defects;
use raftlens_analysis::analysis::{Analysis, Cause, Options};
use raftlens_cluster::{ClusterConfig, ClusterError, ReadFrom, StoreId, TraceSet, TracedCluster};
use tempfile::TempDir;
use tokio::sync::{Mutex, MutexGuard};

const DELAY: Duration = Duration::from_millis(60);

/// A process has one traced cluster at a time.
static TURN: Mutex<()> = Mutex::const_new(());

async fn start() -> (TracedCluster, TempDir, MutexGuard<'static, ()>) {
    let turn = TURN.lock().await;
    let data = tempfile::tempdir().unwrap();
    let cluster = raftlens_cluster::start(ClusterConfig::new(data.path(), Vec::new())).await;
    (cluster.unwrap(), data, turn)
}

async fn read(cluster: &TracedCluster, count: usize) {
    for _ in 0..count {
        cluster.client().read(b"key", ReadFrom::LeaderQuorum).await.unwrap();
    }
}

/// Returns the causes of the requests that took half of the delay or more.
fn causes(traces: TraceSet) -> Vec<Cause> {
    let mut options = Options::default();
    options.threshold_ns = Some(DELAY.as_nanos() as u64 / 2);
    let analysis = Analysis::from_traces(traces, &options);
    assert!(!analysis.to_string().starts_with("a sample"), "{analysis}");

    analysis.requests().iter().filter_map(|request| Some(request.explanation()?.cause)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_read_has_its_five_stages_and_nothing_else_is_a_read() {
    let (cluster, _data, _turn) = start().await;
    read(&cluster, 3).await;
    let traces = cluster.stop().await.unwrap();

    let reads = Vec::from_iter(traces.spans.iter().filter(|span| &*span.name == "async_snapshot"));
    assert_eq!(reads.len(), 3);
    for read in reads {
        for stage in ["route", "propose", "inspect", "apply_reads"] {
            let mut own = traces.spans.iter().filter(|span| span.trace_id == read.trace_id);
            assert!(own.any(|span| &*span.name == stage), "no {stage}");
        }
    }
    assert_eq!(defects::cut_off_stages(&traces), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_cluster_is_refused_while_the_first_runs() {
    let (cluster, data, _turn) = start().await;
    let config = ClusterConfig::new(data.path().join("second"), Vec::new());

    let refused = raftlens_cluster::start(config.clone()).await;
    assert!(matches!(refused, Err(ClusterError::AlreadyRunning)), "{refused:?}");

    read(&cluster, 1).await;
    cluster.stop().await.unwrap();
    let second = raftlens_cluster::start(config).await.unwrap().stop().await.unwrap();
    assert!(second.spans.iter().all(|span| &*span.name != "async_snapshot"));
}

#[tokio::test(flavor = "multi_thread")]
async fn delayed_links_are_found_as_network_delay() {
    let (cluster, _data, _turn) = start().await;
    read(&cluster, 30).await;

    for delay in [DELAY, Duration::ZERO] {
        cluster.delay_link(StoreId(1), StoreId(2), delay);
        cluster.delay_link(StoreId(1), StoreId(3), delay);
        read(&cluster, 5).await;
    }

    let causes = causes(cluster.stop().await.unwrap());
    assert!(
        causes.iter().filter(|cause| **cause == Cause::QuorumNetwork).count() >= 4,
        "{causes:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_disk_is_found_and_outlasts_a_restart() {
    let (mut cluster, _data, _turn) = start().await;
    for _ in 0..30 {
        cluster.client().write(b"key", Some(b"fast".to_vec())).await.unwrap();
    }

    // With store 3 down, each write needs the disk of store 2.
    cluster.slow_disk(StoreId(2), DELAY);
    cluster.stop_store(StoreId(2)).await;
    cluster.start_store(StoreId(2)).unwrap();
    cluster.stop_store(StoreId(3)).await;
    for _ in 0..5 {
        cluster.client().write(b"key", Some(b"slow".to_vec())).await.unwrap();
    }

    let causes = causes(cluster.stop().await.unwrap());
    assert!(causes.iter().filter(|cause| **cause == Cause::DiskSync).count() >= 3, "{causes:?}");
}
