//! Reads under apply lag.

use anyhow::{Context as _, Result};
use raftlens_core::{ReadFrom, StoreId};
use tokio::task::JoinSet;

use crate::cmd::demo::drive::{Driver, KEY};

/// Mode 3: the leader has committed entries that it has not applied. The local reader must not
/// serve the read (rule X1); the Raft thread serves it under the lease once they are applied.
pub(crate) async fn leader_behind(driver: &Driver) -> Result<()> {
    let leader = driver.leader().await?;
    with_apply_lag(driver, leader, ReadFrom::Leader).await
}

/// A replica read waits until the replica has applied the leader's read index (rule T6).
pub(crate) async fn replica_behind(driver: &Driver) -> Result<()> {
    let follower = driver.follower().await?;
    with_apply_lag(driver, follower, ReadFrom::Replica(follower)).await
}

async fn with_apply_lag(driver: &Driver, store: StoreId, from: ReadFrom) -> Result<()> {
    for round in 0..5 {
        let gate = driver.cluster.store(store).context("the store is not running")?.apply_gate();
        gate.close();
        let mut tasks = JoinSet::new();
        let writer = driver.client.clone();
        let value = format!("written while store {store} was behind, {round}").into_bytes();
        tasks.spawn(async move { writer.write(KEY, Some(value)).await });

        // The reads must arrive after the write has committed. It returns once the leader has applied
        // it, so if the leader is paused, there is no event to wait for.
        if let Ok(Some(written)) = tokio::time::timeout(driver.pause, tasks.join_next()).await {
            written??;
        }
        for _ in 0..4 {
            let client = driver.client.clone();
            tasks.spawn(async move { client.read(KEY, from).await.map(drop) });
        }
        tokio::time::sleep(driver.pause).await;
        gate.open();
        while let Some(done) = tasks.join_next().await {
            done??;
        }
    }
    Ok(())
}
