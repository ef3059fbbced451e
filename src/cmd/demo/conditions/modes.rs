//! Reads on a healthy cluster, in each mode.

use std::time::Duration;

use anyhow::Result;
use raftlens_core::{ReadFrom, SnapContext};
use tokio::time::Instant;

use crate::cmd::demo::drive::{Driver, KEY, OTHER_KEY};

/// Mode 1: a lease read on the caller's thread.
pub(crate) async fn lease(driver: &Driver) -> Result<()> {
    for _ in 0..300 {
        driver.read(ReadFrom::Leader).await?;
    }
    Ok(())
}

/// Mode 2: the reads of a batch share a snapshot. They go to one store, as a batch request does.
pub(crate) async fn shared_snapshot(driver: &Driver) -> Result<()> {
    driver.read(ReadFrom::Leader).await?;
    for _ in 0..30 {
        let (kv, ctx) = driver.client.context(KEY, ReadFrom::Leader)?;
        let read_id = Some(kv.begin_batch());
        for _ in 0..3 {
            let ctx = SnapContext { read_id: read_id.clone(), ..ctx.clone() };
            let snapshot = kv.async_snapshot(ctx).await?.value;
            snapshot.get(KEY)?;
        }
        kv.end_batch();
    }
    Ok(())
}

/// Mode 6, sequential quorum reads, and mode 5, concurrent reads batched in one heartbeat round.
pub(crate) async fn quorum(driver: &Driver) -> Result<()> {
    for _ in 0..60 {
        driver.read(ReadFrom::LeaderQuorum).await?;
    }
    for _ in 0..5 {
        let mut reads = tokio::task::JoinSet::new();
        for _ in 0..20 {
            let client = driver.client.clone();
            reads.spawn(async move { client.read(KEY, ReadFrom::LeaderQuorum).await });
        }
        while let Some(read) = reads.join_next().await {
            read??;
        }
    }
    Ok(())
}

/// Mode 13: ReadIndex without a read, on the leader and on a replica.
pub(crate) async fn read_index_only(driver: &Driver) -> Result<()> {
    let follower = driver.follower().await?;
    for from in [ReadFrom::Leader, ReadFrom::Replica(follower)] {
        for _ in 0..20 {
            let (kv, ctx) = driver.client.context(KEY, from)?;
            kv.read_index(ctx).await?;
        }
    }
    Ok(())
}

/// Mode 8: replica reads, whose ReadIndex the leader serves from its lease. Also mode 3 for single
/// keys. Returns the mean latency of a replica read.
pub(crate) async fn replica(driver: &Driver) -> Result<Duration> {
    const READS: u32 = 60;

    let follower = driver.follower().await?;
    let started = Instant::now();
    for _ in 0..READS {
        driver.read(ReadFrom::Replica(follower)).await?;
    }
    let mean = started.elapsed() / READS;

    for key in [KEY, OTHER_KEY] {
        let (kv, ctx) = driver.client.context(key, ReadFrom::Replica(follower))?;
        for _ in 0..10 {
            kv.get(ctx.clone(), key.to_vec()).await?;
        }
    }
    Ok(mean)
}
