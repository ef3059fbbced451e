//! A traced cluster records whole reads, and the analysis finds the faults that are injected into it.

#![allow(clippy::unwrap_used)]

use std::time::Duration;

use raftlens_analysis::analysis::inputs::defects;
use raftlens_analysis::analysis::{Analysis, Cause, Finding, Options, Place, Population};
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

/// Returns the finding with this label, which must blame `store`. A busy machine may add others.
///
/// `RAFTLENS_KEEP_SPANS` names a directory for the recordings.
fn finding(traces: TraceSet, label: &str, store: i64) -> Finding {
    if let Some(directory) = std::env::var_os("RAFTLENS_KEEP_SPANS") {
        let path = std::path::Path::new(&directory).join(format!("{label}.otlp.pb"));
        raftlens_cluster::write_otlp_protobuf(&traces, &path).unwrap();
    }

    let analysis = Analysis::from_traces(traces, &Options::default());
    let found = analysis.report().findings.iter().find(|finding| {
        let mut blamed = finding.at_fault.iter().flat_map(Place::ends);
        finding.label == label && blamed.any(|place| *place == Place::Store(store))
    });
    assert!(found.is_some(), "{analysis}");
    found.unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hung_disk_of_the_leader_is_named_and_not_its_election() {
    let (cluster, _data, _turn) = start().await;
    read(&cluster, 30).await;

    // The fsync outlasts the longest election timeout, which is 2 s.
    cluster.slow_disk(StoreId(1), Duration::from_secs(3));
    let client = cluster.client();
    let write = tokio::spawn(async move { client.write(b"key", Some(b"new".to_vec())).await });
    tokio::time::sleep(Duration::from_millis(500)).await;
    cluster.slow_disk(StoreId(1), Duration::ZERO);

    read(&cluster, 30).await;
    drop(write.await.unwrap());

    let finding = finding(cluster.stop().await.unwrap(), "disk_sync", 1);
    assert!(finding.chain.len() > 1, "{finding:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isolated_follower_is_named_without_an_election() {
    let (cluster, _data, _turn) = start().await;
    let (client, follower) = (cluster.client(), ReadFrom::Replica(StoreId(3)));
    for _ in 0..30 {
        client.read(b"key", follower).await.unwrap();
    }

    // The first read waits until the follower gives up on its leader.
    cluster.network().isolate(StoreId(3));
    for _ in 0..5 {
        client.read_once(b"key", follower).await.unwrap_err();
    }
    cluster.network().heal();
    client.read(b"key", follower).await.unwrap();

    let finding = finding(cluster.stop().await.unwrap(), "partition", 3);
    assert!(!finding.chain.contains(&"leader_change".to_owned()), "{finding:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_waits_for_the_successor_of_a_stopped_leader_is_one_request() {
    let (mut cluster, _data, _turn) = start().await;
    read(&cluster, 30).await;
    cluster.stop_store(StoreId(1)).await;
    read(&cluster, 30).await;
    let traces = cluster.stop().await.unwrap();

    let analysis = Analysis::from_traces(traces.clone(), &Options::default());
    let reads = analysis.report().budget(Population::Reads).unwrap();
    assert_eq!((reads.requests, reads.failed), (60, 0));

    let finding = finding(traces, "member_down", 1);
    assert_eq!(finding.chain, ["member_down", "leader_change"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_whose_caller_stops_waiting_keeps_its_wait() {
    let (cluster, _data, _turn) = start().await;
    let (client, follower) = (cluster.client(), ReadFrom::Replica(StoreId(2)));
    client.read(b"key", follower).await.unwrap();

    cluster.store(StoreId(2)).unwrap().apply_gate().close();
    client.write(b"key", Some(b"new".to_vec())).await.unwrap();
    tokio::time::timeout(DELAY * 10, client.read(b"key", follower)).await.unwrap_err();

    finding(cluster.stop().await.unwrap(), "apply_lag_replica", 2);
}
