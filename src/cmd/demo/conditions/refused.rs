//! Rejected reads: each gets a typed error, and its trace shows which check rejected it.

use anyhow::Result;
use raftlens_core::{
    AdminCommand, Error, PeerId, ReadFrom, ReadMode, RegionId, SnapContext, StoreId,
};

use crate::cmd::demo::drive::{Driver, KEY, expect_error};

/// Most flashbacks in one run. The first is enough on an idle machine.
const MAX_FLASHBACKS: usize = 5;

/// Requests that name the wrong store, replica, region, epoch, term or key.
pub(crate) async fn invalid_context(driver: &Driver) -> Result<()> {
    driver.leader().await?;
    let (kv, good) = driver.client.context(KEY, ReadFrom::Leader)?;
    type Corrupt = fn(&mut SnapContext);
    type Expected = fn(&Error) -> bool;
    let cases: [(&str, Corrupt, Expected); 6] = [
        (
            "a read for another store",
            |ctx| ctx.header.store_id = StoreId(99),
            |error| matches!(error, Error::StoreNotMatch { .. }),
        ),
        (
            "a read for another replica",
            |ctx| ctx.header.peer_id = PeerId(ctx.header.peer_id.0 + 1000),
            |error| matches!(error, Error::PeerNotMatch { .. }),
        ),
        (
            "a read for an unknown region",
            |ctx| ctx.header.region_id = RegionId(99),
            |error| matches!(error, Error::RegionNotFound(_)),
        ),
        (
            "a read for another epoch",
            |ctx| ctx.header.epoch.version += 1,
            |error| matches!(error, Error::EpochNotMatch { .. }),
        ),
        (
            "a read from an old term",
            |ctx| ctx.header.term = 1,
            |error| matches!(error, Error::StaleCommand { .. }),
        ),
        (
            "a stale read",
            |ctx| ctx.header.stale_read_ts = Some(1),
            |error| matches!(error, Error::DataIsNotReady { .. }),
        ),
    ];
    for (what, corrupt, expected) in cases {
        let mut ctx = good.clone();
        corrupt(&mut ctx);
        expect_error(what, kv.async_snapshot(ctx).await, expected)?;
    }
    let outside = kv.get(good, b"zzz".to_vec()).await;
    expect_error("a read of a key outside its region", outside, |error| {
        matches!(error, Error::KeyNotInRegion { .. })
    })
}

/// A region in flashback accepts only flashback requests.
pub(crate) async fn flashback(driver: &Driver) -> Result<()> {
    driver.leader().await?;
    let (kv, ctx) = driver.client.context(KEY, ReadFrom::Leader)?;
    let mut flashback = ctx.clone();
    flashback.header.flashback = true;
    let early = kv.async_snapshot(flashback.clone()).await;
    expect_error("a flashback that was not prepared", early, |error| {
        matches!(error, Error::FlashbackNotPrepared(_))
    })?;

    // A flashback withdraws the local reader's lease, so the Raft thread serves the next reads under its own
    // (mode 3). After a stall, that has expired too, and the last read renews it.
    for _ in 0..MAX_FLASHBACKS {
        kv.admin(ctx.clone(), AdminCommand::SetFlashback(true)).await?;
        let during = kv.async_snapshot(ctx.clone()).await;
        expect_error("a read during a flashback", during, |error| {
            matches!(error, Error::FlashbackInProgress(_))
        })?;
        let get = kv.get(flashback.clone(), KEY.to_vec()).await?;

        kv.admin(ctx.clone(), AdminCommand::SetFlashback(false)).await?;
        let snapshot = kv.async_snapshot(ctx.clone()).await?;
        if [get.mode, snapshot.mode] == [ReadMode::ReadLocal; 2] {
            break;
        }
    }
    Ok(())
}
