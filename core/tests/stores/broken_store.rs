//! A panic on a Raft thread stops its store: pending and later requests fail immediately instead of
//! waiting for a region that nothing drives.

// The test polls conditions in real time, with a timeout.
#![allow(clippy::disallowed_methods, clippy::unwrap_used)]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::ThreadId;
use std::time::Duration;

use raft::eraftpb::MessageType;
use raftlens_core::{
    Action, Clock, Cluster, ClusterConfig, Config, Error, Instant, MessageFilter, MessageKind,
    MonotonicRawClock, ReadFrom, StoreId,
};

const LIMIT: Duration = Duration::from_secs(20);

/// A clock that can be made to panic on every thread but the test's.
struct FaultyClock {
    is_faulty: AtomicBool,
    test: ThreadId,
}

impl Clock for FaultyClock {
    fn monotonic_raw_now(&self) -> Instant {
        let is_mine = std::thread::current().id() == self.test;
        assert!(is_mine || !self.is_faulty.load(Ordering::SeqCst), "the clock has stopped");
        MonotonicRawClock.monotonic_raw_now()
    }
}

// Single-threaded, so that every other thread that reads the clock belongs to a store.
#[tokio::test(flavor = "current_thread")]
async fn raft_thread_panic_fails_all_pending_requests() {
    let folder = tempfile::tempdir().unwrap();
    let is_faulty = AtomicBool::new(false);
    let clock = Arc::new(FaultyClock { is_faulty, test: std::thread::current().id() });
    let mut config = ClusterConfig::new(folder.path(), Vec::new());
    config.config = Config { deadline: LIMIT, ..Config::fast() };
    config.clock = Arc::<FaultyClock>::clone(&clock);
    let cluster = Cluster::start(config).await.unwrap();
    cluster.wait_for_leaders(LIMIT).await.unwrap();

    let client = cluster.client();
    let kind = Some(MessageKind::Raft(MessageType::MsgHeartbeatResponse));
    let filter = MessageFilter { kind, ..MessageFilter::default() };
    let held = cluster.network().add_filter(filter, Action::Hold);
    let (kv, ctx) = client.context(b"a", ReadFrom::LeaderQuorum).unwrap();
    let (waiting_kv, waiting_ctx) = (kv.clone(), ctx.clone());
    let waiting = tokio::spawn(async move { waiting_kv.async_snapshot(waiting_ctx).await });
    while cluster.network().held(held) == 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    clock.is_faulty.store(true, Ordering::SeqCst);
    let answer = tokio::time::timeout(LIMIT / 4, waiting).await.expect("an answer").unwrap();
    assert!(matches!(answer, Err(Error::Stopped(_))), "{:?}", answer.err());
    let asking = tokio::time::timeout(LIMIT / 4, kv.async_snapshot(ctx.clone()));
    assert!(asking.await.expect("an answer").is_err());
    let store: StoreId = ctx.header.store_id;
    let failure = cluster.store(store).unwrap().failure().expect("a failure");
    assert!(matches!(failure, Error::Broken(_)), "{failure}");
    assert!(failure.to_string().contains("the clock has stopped"), "{failure}");
    drop(kv);
    cluster.stop().await;
}
