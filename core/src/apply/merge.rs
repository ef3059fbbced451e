//! Applies `PrepareMerge`, `CommitMerge` and `RollbackMerge`.
//!
//! The target's new range and the source's tombstone are written in one batch. Every key is
//! therefore always in exactly one region, and a live source proves that the target has not
//! absorbed it. By then the local source peer has applied its whole log (see
//! `peer/region_change/merge`).

use std::sync::Arc;

use raft::eraftpb::Entry;

use super::{ApplyContext, RegionChange};
use crate::codec::StoredEntry;
use crate::error::Error;
use crate::peer_storage::{
    MergeState, MergedRegion, RegionState, TombstoneReason, put_region_state,
};
use crate::region::{Region, RegionEpoch};
use crate::request::admin::{CommitMerge, PrepareMerge};

/// Prepares a source region, which accepts no further writes.
pub(super) fn apply_prepare_merge(
    ctx: &mut ApplyContext,
    entry: &Entry,
    prepare: &PrepareMerge,
) -> Result<(), Error> {
    check_neighbours(&ctx.region, &prepare.target)?;
    let region = next_epoch(&ctx.region);
    let PrepareMerge { target, min_index } = prepare.clone();
    let merging = MergeState { target, min_index, commit: entry.index };
    ctx.merging = Some(merging.clone());
    ctx.set_region(region);
    ctx.changes.push(RegionChange::PrepareMerge { region: Arc::clone(&ctx.region), merging });
    Ok(())
}

/// Absorbs a prepared source, with the records of the regions merged into it.
pub(super) fn apply_commit_merge(
    ctx: &mut ApplyContext,
    epoch: RegionEpoch,
    merge: &CommitMerge,
    taken: &[MergedRegion],
) -> Result<(), Error> {
    let (region, source) = (&ctx.region, &merge.source);
    if epoch != region.epoch {
        // The source will see the target's new epoch and roll back.
        let (requested, current) = (epoch, region.epoch);
        return Err(Error::EpochNotMatch { region: region.region_id(), requested, current });
    }
    check_neighbours(source, region)?;
    let mut merged = region.as_ref().clone();
    merged.epoch.version = source.epoch.version.max(region.epoch.version) + 1;
    if source.end_key == region.start_key && !source.end_key.is_empty() {
        merged.start_key.clone_from(&source.start_key);
    } else {
        merged.end_key.clone_from(&source.end_key);
    }
    let CommitMerge { source, commit, entries } = merge.clone();
    let last = RegionState { taken: taken.to_vec(), ..RegionState::normal(source.clone()) };
    put_region_state(&last.tombstone(TombstoneReason::Merged), &mut ctx.batch);
    let into = merged.id;
    ctx.taken.extend(taken.iter().cloned());
    let entries = entries.iter().map(StoredEntry::from).collect();
    ctx.taken.push(MergedRegion { source, commit, entries, into });
    ctx.set_region(merged);
    let (region, source) = (Arc::clone(&ctx.region), merge.source.region_id());
    let taken = ctx.taken.clone();
    ctx.changes.push(RegionChange::CommitMerge { region, source, taken });
    Ok(())
}

/// Drops the records of merged regions that have no peer left on any store.
///
/// A prepared source keeps them, because its list is already being sent to its target.
pub(super) fn apply_forget(ctx: &mut ApplyContext, gone: &[u64]) {
    if ctx.merging.is_none() {
        ctx.taken.retain(|taken| !gone.contains(&taken.source.id));
        ctx.set_region(ctx.region.as_ref().clone());
        ctx.changes.push(RegionChange::Forget { taken: ctx.taken.clone() });
    }
}

/// Rolls back a prepared merge that the target can no longer commit.
pub(super) fn apply_rollback_merge(ctx: &mut ApplyContext, commit: u64) -> Result<(), Error> {
    if ctx.merging.as_ref().map(|merging| merging.commit) != Some(commit) {
        let reason = format!("there is no prepared merge at index {commit} to roll back");
        return Err(Error::InvalidAdmin { region: ctx.region.region_id(), reason });
    }
    let region = next_epoch(&ctx.region);
    ctx.merging = None;
    ctx.set_region(region);
    ctx.changes.push(RegionChange::RollbackMerge { region: Arc::clone(&ctx.region) });
    Ok(())
}

/// Increments both epoch fields, to reject earlier reads, writes and membership changes.
fn next_epoch(region: &Region) -> Region {
    let RegionEpoch { conf_ver, version } = region.epoch;
    let epoch = RegionEpoch { conf_ver: conf_ver + 1, version: version + 1 };
    Region { epoch, ..region.clone() }
}

/// Checks that two regions can merge: adjacent, with peers on the same stores in the same roles.
///
/// # Errors
/// [`Error::InvalidAdmin`] for the region `source`.
pub(crate) fn check_neighbours(source: &Region, target: &Region) -> Result<(), Error> {
    let refuse = |what: &str| {
        let reason = format!("cannot merge into region {}: {what}", target.id);
        Err(Error::InvalidAdmin { region: source.region_id(), reason })
    };
    if source.id == target.id {
        return refuse("they are the same");
    }
    let touches =
        |one: &Region, other: &Region| !one.end_key.is_empty() && one.end_key == other.start_key;
    if !touches(source, target) && !touches(target, source) {
        return refuse("their ranges are not adjacent");
    }
    let places = |region: &Region| {
        let mut places: Vec<_> =
            region.peers.iter().map(|peer| (peer.store_id, peer.role, peer.is_witness)).collect();
        places.sort_unstable();
        places
    };
    if places(source) != places(target) {
        return refuse("their replicas are not on the same stores in the same roles");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::region::PeerMeta;

    fn region(id: u64, from: &str, to: &str, stores: &[u64]) -> Region {
        let peer = |store_id: &u64| PeerMeta {
            id: id * 10 + store_id,
            store_id: *store_id,
            ..PeerMeta::default()
        };
        Region {
            id,
            start_key: from.into(),
            end_key: to.into(),
            epoch: RegionEpoch { conf_ver: 1, version: id },
            peers: stores.iter().map(peer).collect(),
            is_in_flashback: false,
        }
    }

    fn context(region: Region) -> ApplyContext {
        let (batch, changes) = (crate::engine::WriteBatch::new(), Vec::new());
        let (region, merging, taken) = (Arc::new(region), None, Vec::new());
        ApplyContext { region, merging, taken, batch, changes }
    }

    #[test]
    fn the_target_covers_both_ranges_from_either_side() {
        for (source, target, range) in [
            (region(1, "a", "m", &[1]), region(2, "m", "", &[1]), ("a", "")),
            (region(1, "m", "", &[1]), region(2, "a", "m", &[1]), ("a", "")),
            (region(3, "", "c", &[1]), region(2, "c", "d", &[1]), ("", "d")),
        ] {
            let version = source.id.max(2) + 1;
            let mut ctx = context(target.clone());
            let merge = CommitMerge { source, ..CommitMerge::default() };
            apply_commit_merge(&mut ctx, target.epoch, &merge, &[]).unwrap();
            assert_eq!(
                (&ctx.region.start_key[..], &ctx.region.end_key[..]),
                (range.0.as_bytes(), range.1.as_bytes())
            );
            assert_eq!(ctx.region.epoch.version, version);
        }
    }

    #[test]
    fn target_with_changed_epoch_rejects_merge() {
        let target = region(2, "m", "", &[1]);
        let old = RegionEpoch { conf_ver: 0, ..target.epoch };
        let merge = CommitMerge { source: region(1, "a", "m", &[1]), ..CommitMerge::default() };
        let error = apply_commit_merge(&mut context(target), old, &merge, &[]).unwrap_err();
        assert!(matches!(error, Error::EpochNotMatch { .. }));
    }

    #[test]
    fn merge_requires_adjacent_colocated_regions() {
        let rows = [
            (region(1, "a", "c", &[1]), region(2, "d", "", &[1]), "not adjacent"),
            (region(1, "a", "m", &[1]), region(1, "m", "", &[1]), "the same"),
            (region(1, "a", "m", &[1, 2]), region(2, "m", "", &[1, 3]), "same stores"),
            (region(1, "a", "", &[1]), region(2, "", "a", &[1, 2]), "same stores"),
        ];
        for (source, target, words) in rows {
            let error = check_neighbours(&source, &target).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
    }

    #[test]
    fn only_a_prepared_merge_is_rolled_back() {
        let mut ctx = context(region(1, "a", "m", &[1]));
        assert!(apply_rollback_merge(&mut ctx, 7).is_err());
        let target = region(2, "m", "", &[1]);
        let prepare = PrepareMerge { target, min_index: 5 };
        let entry = Entry { index: 7, ..Entry::default() };
        apply_prepare_merge(&mut ctx, &entry, &prepare).unwrap();
        assert!(apply_rollback_merge(&mut ctx, 6).is_err());
        apply_rollback_merge(&mut ctx, 7).unwrap();
        assert_eq!(ctx.region.epoch, RegionEpoch { conf_ver: 3, version: 3 });
    }
}
