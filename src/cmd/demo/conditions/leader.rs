//! Reads during leader changes.

use anyhow::Result;
use raftlens_core::{Action, Error, MessageFilter, MessageKind, ReadFrom, SnapContext, StoreId};

use crate::cmd::demo::drive::{Driver, KEY, REGION, expect_error};

/// A new leader that has not committed an entry of its term may not know what its predecessor
/// acknowledged, so it serves no reads (rules T1, T2, T12).
pub(crate) async fn uncommitted_no_op(driver: &Driver) -> Result<()> {
    let old = driver.leader().await?;
    let new = StoreId(old.0 % 3 + 1);
    let appends = MessageFilter {
        from: Some(new),
        kind: Some(MessageKind::Raft(raft::eraftpb::MessageType::MsgAppend)),
        region: Some(REGION),
        ..MessageFilter::default()
    };
    let held = driver.cluster.network().add_filter(appends, Action::Hold);
    driver.client.transfer_leader(REGION, new).await?;
    driver
        .poll_until("the new leader", || async {
            let (_, leader) = driver.cluster.pd().region(REGION)?;
            (leader?.store() == new).then_some(())
        })
        .await?;
    for _ in 0..5 {
        let read = driver.client.read_once(KEY, ReadFrom::Leader).await;
        expect_error("a read of a leader without an entry of its term", read, |error| {
            matches!(error, Error::ReadIndexNotReady { .. })
        })?;
    }
    driver.cluster.network().remove_filter(held);
    // A read that starts now is served as soon as the entry is applied.
    driver.read(ReadFrom::Leader).await?;
    Ok(())
}

/// A partitioned replica loses its leader; it rejects reads at once and queries its peers (rule
/// P7).
pub(crate) async fn no_known_leader(driver: &Driver) -> Result<()> {
    let follower = driver.follower().await?;
    let cut = driver.cluster.network().isolate(follower);
    let (kv, ctx) = driver.client.context(KEY, ReadFrom::Replica(follower))?;
    let ctx = SnapContext { deadline: Some(driver.config.base_tick * 5), ..ctx };
    driver
        .poll_until("a replica without a leader", || async {
            let read = kv.async_snapshot(ctx.clone()).await;
            matches!(read, Err(Error::NotLeader { leader: None, .. })).then_some(())
        })
        .await?;

    // The client retries one more read until the partition has healed.
    let heal = async {
        tokio::time::sleep(driver.config.base_tick).await;
        for filter in cut {
            driver.cluster.network().remove_filter(filter);
        }
    };
    tokio::join!(driver.read(ReadFrom::Replica(follower)), heal).0
}
