//! Applies committed entries to the engine.
//!
//! The data and the apply state are written in one batch, so a crash cannot separate them. Each
//! task reloads the region from the engine, because an earlier task may have changed it after the
//! peer created this one.

mod change_peers;
mod compact_log;
mod merge;
mod snapshot;
mod split;

use std::ops::Range;
use std::sync::Arc;

use prost::Message as _;
use raft::eraftpb::{ConfChangeV2, Entry, EntryType};

use crate::clock::Instant;
use crate::codec::conf_change_context;
use crate::engine::{Durability, Engine, Family, WriteBatch};
use crate::error::Error;
use crate::ids::{PeerId, RegionId};
use crate::occupied_range::OccupiedRange;
use crate::peer_storage::{
    ApplyState, MergeState, MergedRegion, RegionState, TombstoneReason, TruncatedState,
    load_region, load_region_state, put_apply_state, put_region_state,
};
use crate::region::Region;
use crate::request::admin::AdminCommand;
use crate::request::checks::{
    check_flashback_for_range_change, check_flashback_state, check_mutations,
};
use crate::request::{CommandOrigin, LogCommand};
use crate::rules::{Rules, fail_point};

pub(crate) use self::change_peers::{change_peers, conf_change};
pub(crate) use self::merge::check_neighbours;
pub(crate) use self::snapshot::destroy;
pub(crate) use self::split::split_region;

/// A unit of work for one region's apply worker.
#[derive(Debug)]
pub struct ApplyTask {
    pub region_id: RegionId,
    pub peer_id: PeerId,
    pub work: ApplyWork,
    /// Enabled safety rules.
    pub rules: Rules,
}

/// The kinds of apply task.
#[derive(Debug)]
pub enum ApplyWork {
    /// Committed entries, in order.
    Entries(Vec<Entry>),
    /// First step of a snapshot installation: delete the range.
    CleanRange,
    /// Second step: ingest the staged chunks.
    Ingest,
    /// Delete a destroyed peer's data and log.
    Destroy(DestroyTask),
}

/// The parameters for cleaning up a destroyed peer.
#[derive(Debug)]
pub struct DestroyTask {
    /// Why the peer was destroyed.
    pub(crate) end: TombstoneReason,
    /// The `conf_ver` in which a member reported the removal.
    pub(crate) removed_in: u64,
    /// The committed position that this member reported.
    pub(crate) committed: ApplyState,
    /// Keeps other data out of the range until it is empty.
    pub(crate) range: Option<OccupiedRange>,
}

impl DestroyTask {
    /// Parameters for a removed peer that is not running.
    pub(crate) fn removed_in(conf_ver: u64) -> Self {
        let committed = ApplyState::default();
        DestroyTask { end: TombstoneReason::Removed, removed_in: conf_ver, committed, range: None }
    }
}

impl ApplyTask {
    /// The entries to apply; empty for other tasks.
    #[cfg(feature = "sim")]
    pub fn entries(&self) -> &[Entry] {
        match &self.work {
            ApplyWork::Entries(entries) => entries,
            ApplyWork::CleanRange | ApplyWork::Ingest | ApplyWork::Destroy(_) => &[],
        }
    }
}

/// The result of applying one entry.
#[derive(Debug)]
pub struct Applied {
    pub index: u64,
    pub term: u64,
    pub result: Result<(), Error>,
}

/// The result of an apply task.
#[derive(Debug)]
pub struct ApplyRes {
    pub applied_index: u64,
    pub(crate) applied_term: u64,
    pub results: Vec<Applied>,
    /// Changes to the region, in log order.
    pub changes: Vec<RegionChange>,
    /// When the task ran, for the spans of its writes. The apply worker sets it.
    pub applying: Option<Range<Instant>>,
}

/// The effect of an admin command, which the peer must follow.
#[derive(Debug)]
pub enum RegionChange {
    /// The region metadata changed: a flashback started or ended.
    Region(Arc<Region>),
    /// The region was split into `derived`, which keeps its ID, and `created`.
    Split { derived: Arc<Region>, created: Vec<Arc<Region>> },
    /// The region is prepared as a merge source.
    PrepareMerge { region: Arc<Region>, merging: MergeState },
    /// The region absorbed `source`. `taken` lists all regions merged into it.
    CommitMerge { region: Arc<Region>, source: RegionId, taken: Vec<MergedRegion> },
    /// Records of merged regions were dropped; `taken` lists the remaining ones.
    Forget { taken: Vec<MergedRegion> },
    /// A prepared merge was rolled back.
    RollbackMerge { region: Arc<Region> },
    /// The membership changed. `change` is for raft-rs.
    ChangePeers { region: Arc<Region>, change: ConfChangeV2 },
    /// The log can be truncated.
    CompactLog { truncated: TruncatedState },
    /// A snapshot is installed.
    SnapshotInstalled,
}

impl RegionChange {
    /// The label for counters.
    #[cfg(feature = "sim")]
    pub fn as_str(&self) -> &'static str {
        match self {
            RegionChange::Region(_) => "flashback",
            RegionChange::Split { .. } => "split",
            RegionChange::PrepareMerge { .. } => "prepare-merge",
            RegionChange::CommitMerge { .. } => "commit-merge",
            RegionChange::Forget { .. } => "forget-merged",
            RegionChange::RollbackMerge { .. } => "rollback-merge",
            RegionChange::ChangePeers { region, .. } if region.is_joint() => "enter-joint",
            RegionChange::ChangePeers { .. } => "change-peers",
            RegionChange::CompactLog { .. } => "compact-log",
            RegionChange::SnapshotInstalled => "snapshot-installed",
        }
    }
}

/// The state of a region and the write batch while its entries are applied.
pub(crate) struct ApplyContext {
    pub(crate) region: Arc<Region>,
    /// The region's pending merge, if any.
    pub(crate) merging: Option<MergeState>,
    /// Regions merged into this one that may still have a peer on some store.
    pub(crate) taken: Vec<MergedRegion>,
    pub(crate) batch: WriteBatch,
    pub(crate) changes: Vec<RegionChange>,
}

impl ApplyContext {
    /// Updates the region and adds its state to the batch.
    fn set_region(&mut self, region: Region) {
        let (merging, taken) = (self.merging.clone(), self.taken.clone());
        let state = RegionState { merging, taken, ..RegionState::normal(region) };
        put_region_state(&state, &mut self.batch);
        self.region = Arc::new(state.region);
    }
}

/// Runs a task. Returns `None` if the peer needs no result. The write is not synced: after a crash
/// the entries are replayed from the log, which is.
pub fn apply<E: Engine>(engine: &E, task: ApplyTask) -> Result<Option<ApplyRes>, Error> {
    let ApplyTask { region_id, peer_id, work, rules } = task;
    match work {
        ApplyWork::Entries(entries) => apply_entries(engine, region_id, peer_id, &entries, rules),
        ApplyWork::CleanRange => snapshot::clean_range(engine, region_id).map(|()| None),
        ApplyWork::Ingest => snapshot::ingest(engine, region_id),
        ApplyWork::Destroy(mut leftover) => {
            let state = load_region_state(engine, region_id)?;
            // An uninitialized peer has no state, so any state here is its successor's.
            let has_successor = leftover.range.is_none() && state.is_some();
            // The peer has since applied its own removal, and its peer list may name its successor.
            if state.is_some_and(|state| state.region.peer(peer_id).is_none()) {
                leftover.removed_in = 0;
            }
            if !has_successor {
                destroy(engine, region_id, &leftover)?;
            }
            // The range is empty and can be released.
            drop(leftover.range);
            Ok(None)
        }
    }
}

fn apply_entries<E: Engine>(
    engine: &E,
    region_id: RegionId,
    peer_id: PeerId,
    entries: &[Entry],
    rules: Rules,
) -> Result<Option<ApplyRes>, Error> {
    let state = load_region(engine, region_id)?;
    let RegionState { region, merging, taken, is_tombstone, applying, .. } = state;
    if let Some(snapshot) = applying {
        return match entries.last() {
            Some(Entry { index, .. }) if *index > snapshot.applied_index => {
                let snapshot = snapshot.applied_index;
                let early = format!(
                    "region {region_id}: the log entry {index} came before the data of snapshot {snapshot}"
                );
                Err(Error::Engine(early))
            }
            // A snapshot supersedes these entries.
            _ => Ok(None),
        };
    }
    if is_tombstone || region.peer(peer_id).is_none() {
        // An earlier entry removed the peer.
        return Ok(None);
    }
    // A witness keeps the log, not the data.
    let has_data = !region.peer(peer_id).is_some_and(|peer| peer.is_witness);
    let (batch, changes) = (WriteBatch::default(), Vec::new());
    let mut ctx = ApplyContext { region: Arc::new(region), merging, taken, batch, changes };
    let is_known = |region| has_newer_state(engine, region, rules);
    let mut results = Vec::with_capacity(entries.len());
    let (mut applied_index, mut applied_term) = (0, 0);
    for entry in entries {
        (applied_index, applied_term) = (entry.index, entry.term);
        let result = match decode(entry)? {
            None => Ok(()),
            Some(command) => apply_command(&mut ctx, entry, &command, has_data, &is_known)?,
        };
        results.push(Applied { index: entry.index, term: entry.term, result });
        if ctx.region.peer(peer_id).is_none() {
            break;
        }
    }
    let state = ApplyState { applied_index, applied_term };
    put_apply_state(region_id, &state, &mut ctx.batch);
    engine.write(&ctx.batch, Durability::Unsynced)?;
    Ok(Some(ApplyRes {
        applied_index,
        applied_term,
        results,
        changes: ctx.changes,
        applying: None,
    }))
}

/// Whether the store already has the state of a region that a split creates. That state came by a snapshot,
/// and is newer than the split, so the split must not overwrite it (rule M8).
fn has_newer_state<E: Engine>(engine: &E, region: RegionId, rules: Rules) -> Result<bool, Error> {
    fail_point!(rules, M8 => return Ok(false));
    Ok(load_region_state(engine, region)?.is_some())
}

/// Whether this store has or had a peer of a region.
type IsKnown<'a> = &'a dyn Fn(RegionId) -> Result<bool, Error>;

/// Applies one command. The inner error is a rejection, which depends only on the log and is the
/// same on every peer. The outer error is an engine failure.
fn apply_command(
    ctx: &mut ApplyContext,
    entry: &Entry,
    command: &LogCommand,
    has_data: bool,
    is_known: IsKnown<'_>,
) -> Result<Result<(), Error>, Error> {
    if command.epoch.version != ctx.region.epoch.version {
        let (requested, current) = (command.epoch, ctx.region.epoch);
        let region = ctx.region.region_id();
        return Ok(Err(Error::EpochNotMatch { region, requested, current }));
    }
    if !command.forget.is_empty() {
        merge::apply_forget(ctx, &command.forget);
    }
    let refused =
        check_mutations(&command.mutations).and_then(|()| check_origin(command, &ctx.region));
    if let Err(refused) = refused {
        return Ok(Err(refused));
    }
    if has_data {
        write_mutations(command, &mut ctx.batch);
    }
    match &command.admin {
        None => Ok(Ok(())),
        Some(AdminCommand::Split(split)) => {
            let is_flashback = command.origin() == CommandOrigin::Flashback;
            split::apply_split(ctx, split, is_flashback, is_known)
        }
        Some(admin) => Ok(apply_admin(ctx, entry, command, admin)),
    }
}

/// Checks an entry against the current flashback state, which may have changed since it was
/// proposed.
fn check_origin(command: &LogCommand, region: &Region) -> Result<(), Error> {
    let is_flashback = match command.origin() {
        CommandOrigin::Unspecified => return Ok(()),
        CommandOrigin::Client => false,
        CommandOrigin::Flashback => true,
    };
    match &command.admin {
        None => check_flashback_state(is_flashback, region),
        Some(AdminCommand::PrepareMerge(_)) => check_flashback_for_range_change(false, region),
        Some(_) => check_flashback_for_range_change(is_flashback, region),
    }
}

/// Decodes an entry; `None` for a no-op. A corrupt entry stops the store, because skipping it would
/// make this peer diverge.
fn decode(entry: &Entry) -> Result<Option<LogCommand>, Error> {
    let damaged = |error: prost::DecodeError| {
        let Entry { index, term, .. } = entry;
        Error::Engine(format!("the log entry {index} of term {term} is damaged: {error}"))
    };
    let bytes = match entry.get_entry_type() {
        EntryType::EntryNormal => std::borrow::Cow::Borrowed(entry.get_data()),
        EntryType::EntryConfChangeV2 => {
            conf_change_context(entry.get_data()).map_err(damaged)?.into()
        }
        // This crate never proposes these.
        EntryType::EntryConfChange => return Ok(None),
    };
    if bytes.is_empty() {
        return Ok(None);
    }
    LogCommand::decode(bytes.as_ref()).map(Some).map_err(damaged)
}

/// Whether an entry is a split.
pub(crate) fn is_split(entry: &Entry) -> bool {
    matches!(decode(entry), Ok(Some(LogCommand { admin: Some(AdminCommand::Split(_)), .. })))
}

/// Whether an entry is a `PrepareMerge`.
pub(crate) fn is_prepare_merge(entry: &Entry) -> bool {
    matches!(decode(entry), Ok(Some(LogCommand { admin: Some(AdminCommand::PrepareMerge(_)), .. })))
}

/// The `conf_ver` at which a membership change was proposed; `None` for any other entry.
pub(crate) fn peers_changed_in(entry: &Entry) -> Option<u64> {
    let command = decode(entry).ok().flatten()?;
    matches!(command.admin, Some(AdminCommand::ChangePeers(_))).then_some(command.epoch.conf_ver)
}

fn write_mutations(command: &LogCommand, batch: &mut WriteBatch) {
    for mutation in &command.mutations {
        match &mutation.value {
            Some(value) => batch.put(Family::Data, mutation.key.clone(), value.clone()),
            None => batch.delete(Family::Data, mutation.key.clone()),
        }
    }
}

fn apply_admin(
    ctx: &mut ApplyContext,
    entry: &Entry,
    command: &LogCommand,
    admin: &AdminCommand,
) -> Result<(), Error> {
    let epoch = command.epoch;
    match admin {
        AdminCommand::SetFlashback(on) => {
            ctx.set_region(Region { is_in_flashback: *on, ..ctx.region.as_ref().clone() });
            ctx.changes.push(RegionChange::Region(Arc::clone(&ctx.region)));
            Ok(())
        }
        // Handled by the caller, because it reads the engine.
        AdminCommand::Split(_) => Ok(()),
        AdminCommand::PrepareMerge(prepare) => merge::apply_prepare_merge(ctx, entry, prepare),
        AdminCommand::CommitMerge(merge) => {
            merge::apply_commit_merge(ctx, epoch, merge, &command.taken)
        }
        AdminCommand::RollbackMerge(rollback) => merge::apply_rollback_merge(ctx, rollback.commit),
        AdminCommand::CompactLog(compact) => compact_log::apply_compact_log(ctx, entry, *compact),
        AdminCommand::ChangePeers(change) => change_peers::apply_change_peers(ctx, epoch, change),
    }
}

#[cfg(test)]
mod tests;
