//! Lease reads of one key on an embedded cluster, in timed rounds.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raftlens_core::engine::StoreEngine;
use raftlens_core::{Clock, Cluster, ClusterConfig, RaftKv, ReadFrom, ReadMode, SnapContext};

pub(crate) const ROUNDS: usize = 15;
const ROUND: Duration = Duration::from_millis(300);
const KEY: &[u8] = b"key";

/// The cluster and key under test.
pub(crate) struct Reads {
    pub(crate) cluster: Cluster,
    kv: RaftKv<StoreEngine>,
    ctx: SnapContext,
    _folder: tempfile::TempDir,
}

impl Reads {
    pub(crate) async fn start(clock: impl Clock) -> Reads {
        let folder = tempfile::tempdir().expect("a folder");
        let mut config = ClusterConfig::new(folder.path(), Vec::new());
        config.tracer = raftlens_cluster::tracer();
        config.clock = Arc::new(clock);
        let cluster = Cluster::start(config).await.expect("three stores");
        cluster.wait_for_leaders(Duration::from_secs(10)).await.expect("a leader");
        let client = cluster.client();
        client.write(KEY, Some(b"value".to_vec())).await.expect("a write");
        let (kv, ctx) = client.context(KEY, ReadFrom::Leader).expect("a leader");
        Reads { cluster, kv, ctx, _folder: folder }
    }

    /// Reads per second, in one round.
    pub(crate) async fn round(&self) -> f64 {
        let start = Instant::now();
        let mut reads = 0_u32;
        while start.elapsed() < ROUND {
            self.read(64).await;
            reads += 64;
        }
        f64::from(reads) / start.elapsed().as_secs_f64()
    }

    /// Performs `times` reads.
    #[inline(never)]
    pub(crate) async fn read(&self, times: u32) {
        for _ in 0..times {
            let answer = self.kv.async_snapshot(self.ctx.clone()).await.expect("a lease read");
            assert!(answer.mode == ReadMode::LeaseLocal || answer.reject.is_some());
            assert!(answer.value.get(KEY).expect("a value").is_some());
        }
    }
}
