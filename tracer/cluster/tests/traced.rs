//! A traced cluster records whole reads, and the analysis finds the faults that are injected into it.

#![allow(clippy::unwrap_used)]

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use raftlens_analysis::internal::prepare::defects;
use raftlens_analysis::{Analysis, Cause, Finding, Options, Place, Population};
use raftlens_cluster::store::Consistency;
use raftlens_cluster::{ClusterConfig, ReadFrom, StoreId, TraceSet, TracedCluster};
use raftlens_record::recorder::FlightRecorder;
use tempfile::TempDir;
use tokio::sync::{Mutex, MutexGuard};
use tracing::Instrument as _;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id};
use tracing::subscriber::set_default;
use tracing_subscriber::layer::{Context, SubscriberExt as _};
use tracing_subscriber::{Layer, Registry};

#[cfg(feature = "otlp")]
use raftlens_test_support::ports::reserved_address;

/// Four times the pause of a virtual machine at its CPU quota, and well below the election timeout.
const DELAY: Duration = Duration::from_millis(400);

/// The tests measure real time, so they take turns.
static TURN: Mutex<()> = Mutex::const_new(());

async fn start() -> (TracedCluster, TempDir, MutexGuard<'static, ()>) {
    let turn = TURN.lock().await;
    let data = tempfile::tempdir().unwrap();
    let cluster = raftlens_cluster::start(ClusterConfig::new(data.path(), Vec::new())).await;
    (cluster.unwrap(), data, turn)
}

async fn start_in(data: &TempDir, name: &str) -> TracedCluster {
    raftlens_cluster::start(ClusterConfig::new(data.path().join(name), Vec::new())).await.unwrap()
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

    analysis
        .requests()
        .iter()
        .filter_map(|request| Some(request.explanation()?.cause.nearest()))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_read_has_its_five_stages_and_nothing_else_is_a_read() {
    let (cluster, _data, _turn) = start().await;
    read(&cluster, 3).await;
    assert_whole_reads(&cluster.stop().await.unwrap(), 3);
}

fn assert_whole_reads(traces: &TraceSet, count: usize) {
    let reads = Vec::from_iter(traces.spans.iter().filter(|span| &*span.name == "async_snapshot"));
    assert_eq!(reads.len(), count);
    for read in reads {
        for stage in ["route", "propose", "inspect", "apply_reads"] {
            let mut own = traces.spans.iter().filter(|span| span.trace_id == read.trace_id);
            assert!(own.any(|span| &*span.name == stage), "no {stage}");
        }
    }
    assert_eq!(defects::cut_off_stages(traces), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn clusters_that_run_at_once_record_only_their_own_reads() {
    let (first, data, _turn) = start().await;
    let second = start_in(&data, "second").await;
    let third = start_in(&data, "third").await;

    tokio::join!(read(&first, 3), read(&second, 5), read(&third, 7));
    for (cluster, reads) in [(first, 3), (second, 5), (third, 7)] {
        assert_whole_reads(&cluster.stop().await.unwrap(), reads);
    }
    assert_whole_reads(&start_in(&data, "later").await.stop().await.unwrap(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_survives_a_transfer_and_a_restart() {
    let (mut cluster, _data, _turn) = start().await;
    cluster.client().put(b"key", b"value").await.unwrap();

    cluster.transfer_leader(b"key", StoreId(2)).await.unwrap();
    assert_eq!(cluster.leader(b"key"), Some(StoreId(2)));

    cluster.stop_store(StoreId(3)).await;
    cluster.transfer_leader(b"key", StoreId(3)).await.unwrap_err();
    cluster.restart_store(StoreId(3)).await.unwrap();

    let answer = cluster.client().read(b"key", ReadFrom::Replica(StoreId(3))).await.unwrap();
    assert_eq!(answer.value.unwrap(), b"value");
    cluster.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn each_read_of_the_client_has_its_engine_read() {
    let (cluster, _data, _turn) = start().await;
    let client = cluster.client();
    client.get(b"key").await.unwrap();
    client.read(b"key", ReadFrom::Replica(StoreId(2))).await.unwrap();
    client.read_once(b"key", ReadFrom::LeaderQuorum).await.unwrap();

    let traces = cluster.stop().await.unwrap();

    // A follower that knows no leader yet refuses the first attempt, and then a retry reads the engine.
    let attempts =
        traces.spans.iter().filter(|span| matches!(&*span.name, "async_snapshot" | "raft.attempt"));
    let threads = Vec::from_iter(attempts.filter_map(|attempt| attempt.text("engine.thread")));
    assert_eq!(threads, ["caller"; 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_is_retried_is_one_request() {
    let (mut cluster, _data, _turn) = start().await;
    let leader = cluster.leader(b"key").unwrap();
    cluster.stop_store(leader).await;
    cluster.client().put(b"key", b"value").await.unwrap();

    let traces = cluster.stop().await.unwrap();
    assert!(traces.spans.iter().any(|span| &*span.name == "raft.attempt"));
    let analysis = Analysis::from_traces(traces, &Options::default());

    let (report, gaps) = (analysis.report(), &analysis.report().gaps);
    let writes = report.budget(Population::Writes).unwrap();
    assert_eq!((writes.requests, writes.failed), (1, 0));
    assert!(gaps.iter().all(|gap| !gap.description.contains("dropped")), "{gaps:?}");
}

/// A logger that lists the scope of each span that closes, and counts the open ones.
#[derive(Clone, Default)]
struct Scopes {
    closed: Arc<std::sync::Mutex<Vec<String>>>,
    open: Arc<AtomicI64>,
}

impl Layer<Registry> for Scopes {
    fn on_new_span(&self, _: &Attributes<'_>, _: &Id, _: Context<'_, Registry>) {
        self.open.fetch_add(1, Ordering::Relaxed);
    }

    fn on_close(&self, id: Id, context: Context<'_, Registry>) {
        let scope = context.span_scope(&id).unwrap().from_root().map(|span| span.name());
        self.closed.lock().unwrap().push(Vec::from_iter(scope).join(" > "));
        self.open.fetch_sub(1, Ordering::Relaxed);
    }
}

#[tokio::test]
async fn a_logger_keeps_its_filter_and_its_spans_beside_a_cluster() {
    for (level, logged_reads) in [(LevelFilter::INFO, 4), (LevelFilter::WARN, 0)] {
        let scopes = Scopes::default();
        let _logger = set_default(Registry::default().with(scopes.clone().with_filter(level)));

        let (cluster, _data, _turn) = start().await;
        read(&cluster, 4).instrument(tracing::warn_span!("request")).await;
        assert_whole_reads(&cluster.stop().await.unwrap(), 4);

        // On a busy machine, the monitor thread may still be recording a pause.
        let all_closed = async {
            while scopes.open.load(Ordering::Relaxed) != 0 {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(5), all_closed).await.expect("a span stays open");

        let closed = scopes.closed.lock().unwrap();
        let count = |scope: &str| closed.iter().filter(|closed| *closed == scope).count();
        assert_eq!((count("request"), count("request > async_snapshot")), (1, logged_reads));
    }
}

#[tokio::test]
async fn the_recorder_of_the_program_also_gets_whole_reads() {
    let recorder = FlightRecorder::builder().build();
    recorder.keep_all_for(Duration::MAX);
    let _chart = set_default(recorder.clone());

    let (cluster, _data, _turn) = start().await;
    read(&cluster, 4).await;
    assert_whole_reads(&cluster.stop().await.unwrap(), 4);
    assert_whole_reads(&recorder.kept(), 4);
}

#[tokio::test]
async fn a_stopped_leader_is_named_beside_a_logger() {
    let _logger = set_default(Registry::default());
    let (mut cluster, _data, _turn) = start().await;
    read(&cluster, 30).await;
    cluster.stop_store(StoreId(1)).await;
    read(&cluster, 30).await;

    let finding = finding(cluster.stop().await.unwrap(), "member_down", 1);
    assert_eq!(finding.store().chain, ["member_down", "leader_change"]);
}

#[cfg(feature = "otlp")]
#[tokio::test(flavor = "multi_thread")]
async fn a_recording_that_is_not_delivered_is_returned_and_saved() {
    let (_turn, data) = (TURN.lock().await, tempfile::tempdir().unwrap());
    let closed = reserved_address();
    let config = ClusterConfig::new(data.path(), Vec::new());
    let cluster =
        raftlens_cluster::start_with_otlp(config, &format!("http://{closed}")).await.unwrap();
    read(&cluster, 3).await;

    let (traces, delivery) = cluster.stop_and_keep().await;
    let error = delivery.unwrap_err();
    assert!(matches!(error, raftlens_cluster::ClusterError::Export(_)), "{error}");
    assert!(error.to_string().contains("unsent.otlp.pb"), "{error}");
    assert_whole_reads(&traces, 3);

    let saved =
        raftlens_analysis::analyze([data.path().join("unsent.otlp.pb")], &Options::default());
    assert_whole_reads(saved.unwrap().traces().unwrap(), 3);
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

/// Records writes beside reads on all stores, while the log writer of one store has a slow disk.
async fn with_slow_writer(store: StoreId) -> Analysis {
    let (_turn, data) = (TURN.lock().await, tempfile::tempdir().unwrap());
    let mut config = ClusterConfig::new(data.path(), Vec::new());
    (config.config.store_io_pool_size, config.config.consistency) = (1, Consistency::Tikv);
    let cluster = raftlens_cluster::start(config).await.unwrap();
    let client = cluster.client();

    for (delay, writes) in [(Duration::ZERO, 30), (DELAY, 5)] {
        cluster.slow_disk(store, delay);
        for _ in 0..writes {
            let read = async |from| {
                // Long enough for the write to reach the disks.
                tokio::time::sleep(delay / 8).await;
                client.read(b"key", from).await.unwrap();
            };
            let [second, third] = [2, 3].map(|id| read(ReadFrom::Replica(StoreId(id))));
            let write = async { client.put(b"key", b"value").await.unwrap() };
            tokio::join!(write, read(ReadFrom::Leader), second, third);
        }
    }

    let mut options = Options::default();
    options.threshold_ns = Some(DELAY.as_nanos() as u64 / 2);
    Analysis::from_traces(cluster.stop().await.unwrap(), &options)
}

/// Returns the numbers of reads and of writes in the finding on the disk of a store.
fn delayed_by_disk(analysis: &Analysis, store: i64) -> [usize; 2] {
    let mut findings = analysis.report().findings.iter();
    let found =
        findings.position(|it| it.label == "disk_sync" && it.at_fault == [Place::Store(store)]);
    assert!(found.is_some(), "{analysis}");

    let requests = analysis.requests().iter().filter(|it| it.findings.contains(&found.unwrap()));
    let (writes, reads): (Vec<_>, Vec<_>) =
        requests.partition(|it| it.population == Population::Writes);
    [reads.len(), writes.len()]
}

#[tokio::test(flavor = "multi_thread")]
async fn with_a_log_writer_the_disk_of_the_leader_delays_only_writes() {
    let analysis = with_slow_writer(StoreId(1)).await;
    assert_eq!(delayed_by_disk(&analysis, 1), [0, 5], "{analysis}");
}

#[tokio::test(flavor = "multi_thread")]
async fn with_a_log_writer_the_disk_of_a_follower_delays_only_its_reads() {
    let analysis = with_slow_writer(StoreId(2)).await;
    assert_eq!(delayed_by_disk(&analysis, 2), [5, 0], "{analysis}");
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
    assert!(finding.store().chain.len() > 1, "{finding:?}");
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
    assert!(!finding.store().chain.contains(&"leader_change".to_owned()), "{finding:?}");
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
    assert_eq!(finding.store().chain, ["member_down", "leader_change"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_whose_caller_stops_waiting_keeps_its_wait() {
    let (cluster, _data, _turn) = start().await;
    let (client, follower) = (cluster.client(), ReadFrom::Replica(StoreId(2)));
    client.read(b"key", follower).await.unwrap();

    cluster.store(StoreId(2)).unwrap().apply_gate().close();
    client.write(b"key", Some(b"new".to_vec())).await.unwrap();
    tokio::time::timeout(DELAY * 2, client.read(b"key", follower)).await.unwrap_err();

    finding(cluster.stop().await.unwrap(), "apply_lag_replica", 2);
}
