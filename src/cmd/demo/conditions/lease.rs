//! Reads while the leader lease is expired or suspect.

use std::time::Duration;

use anyhow::Result;
use raftlens_core::{
    Action, FilterId, MessageFilter, MessageKind, ReadFrom, RejectReason, StoreId,
};
use tokio::task::JoinSet;

use crate::cmd::demo::drive::{Driver, KEY, REGION};

/// Holds all append and heartbeat responses in transit to `leader`.
fn hold_acknowledgements(driver: &Driver, leader: StoreId) -> [FilterId; 2] {
    use raft::eraftpb::MessageType::{MsgAppendResponse, MsgHeartbeatResponse};
    [MsgAppendResponse, MsgHeartbeatResponse].map(|kind| {
        let filter = MessageFilter {
            to: Some(leader),
            kind: Some(MessageKind::Raft(kind)),
            region: Some(REGION),
            ..MessageFilter::default()
        };
        driver.cluster.network().add_filter(filter, Action::Hold)
    })
}

/// Modes 4, 5 and 7: the lease expires because acknowledgements are held. The first read issues a
/// ReadIndex request, later reads are batched with it, and a replica read waits for the same
/// quorum. Then the acknowledgements are released.
pub(crate) async fn expired(driver: &Driver) -> Result<()> {
    // The acknowledgements are held longer than the lease, but not so long that the leader steps down.
    let expiry = driver.config.max_leader_lease + Duration::from_millis(10);
    let pause = driver.pause.min(driver.config.election_timeout().saturating_sub(expiry));

    for _ in 0..4 {
        let leader = driver.leader().await?;
        let follower = StoreId(leader.0 % 3 + 1);
        let held = hold_acknowledgements(driver, leader);
        tokio::time::sleep(expiry).await;
        let mut reads = JoinSet::new();
        for from in [ReadFrom::Leader; 6].into_iter().chain([ReadFrom::Replica(follower); 2]) {
            let client = driver.client.clone();
            reads.spawn(async move { client.read(KEY, from).await });
        }
        tokio::time::sleep(pause).await;
        for filter in held {
            driver.cluster.network().remove_filter(filter);
        }
        while let Some(read) = reads.join_next().await {
            read??;
        }
    }
    Ok(())
}

/// Suspect lease: a leader transfer is in progress and its outcome is unknown. Every read needs a
/// quorum, reads are not batched (rule B2), and writes are rejected.
pub(crate) async fn suspect(driver: &Driver) -> Result<()> {
    let leader = driver.leader().await?;
    let target = StoreId(leader.0 % 3 + 1);
    let timeout_now = MessageFilter {
        from: Some(leader),
        kind: Some(MessageKind::Raft(raft::eraftpb::MessageType::MsgTimeoutNow)),
        ..MessageFilter::default()
    };
    let dropped = driver.cluster.network().add_filter(timeout_now, Action::Drop);
    // The leader sends `MsgTimeoutNow` only once the target has caught up, so retry.
    driver
        .poll_until("a suspect lease", || async {
            driver.client.transfer_leader(REGION, target).await.ok()?;
            let answer = driver.client.read(KEY, ReadFrom::Leader).await.ok()?;
            (answer.reject == Some(RejectReason::Suspect)).then_some(())
        })
        .await?;

    // The second read of a pair finds the request of the first in flight, and may not join it.
    let reads = async {
        for _ in 0..10 {
            tokio::try_join!(driver.read(ReadFrom::Leader), driver.read(ReadFrom::Leader))?;
        }
        anyhow::Ok(())
    };
    // The leader drops a write until it aborts the transfer, so the client has to retry.
    let write = driver.client.write(b"key-transfer", Some(b"retried".to_vec()));
    let (read, written) = tokio::join!(reads, write);
    read.and(written.map(drop).map_err(Into::into))?;
    driver.cluster.network().remove_filter(dropped);
    // The transfer is aborted after one election timeout. A read then proposes its own entry, which
    // renews the lease and makes it valid again (rule L5).
    driver
        .poll_until("a valid lease", || async {
            let answer = driver.client.read(KEY, ReadFrom::Leader).await.ok()?;
            answer.reject.is_none().then_some(())
        })
        .await
}
