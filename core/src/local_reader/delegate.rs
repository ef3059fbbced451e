//! [`ReadDelegate`], a versioned copy of the peer state that a local read needs.
//!
//! The peer updates the source delegate in [`StoreMeta`]. Readers cache copies and compare one
//! version number before each use (rule S3). Dropping the source also bumps the version, so a copy
//! cannot outlive its peer unnoticed (rule S4).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::clock::Instant;
use crate::engine::{EngineSnapshot, Family, StatisticsLevel};
use crate::error::Error;
use crate::ids::{PeerId, RegionId};
use crate::lease::remote::RemoteLease;
use crate::lease::state::LeaseState;
use crate::local_reader::reject::RejectReason;
use crate::occupied_range::{OccupiedRange, OccupiedRanges};
use crate::region::Region;
use crate::request::callback::{ReadMode, ReadResponse, ReadValue, ReadWaits};
use crate::request::region_snapshot::{MaybeShared, RegionSnapshot, check_key_in_region};
use crate::request::{RaftCmdRequest, ReadCommand};
use crate::trace::spans::{Entered, enter_function, function_spans_enabled};

/// A peer's commit and applied index, published to readers for rule X1.
///
/// `commit` is stored before any message that could reveal it to another node is sent. `applied` is
/// stored after the engine has the data and before the write is acknowledged.
#[derive(Debug, Default)]
pub struct ReadProgress {
    commit: AtomicU64,
    applied: AtomicU64,
}

impl ReadProgress {
    pub(crate) fn set_commit(&self, index: u64) {
        self.commit.fetch_max(index, Ordering::Release);
    }

    pub(crate) fn set_applied(&self, index: u64) {
        self.applied.fetch_max(index, Ordering::Release);
    }

    /// Returns the applied index. A snapshot that was taken before has no acknowledged write beyond it.
    #[inline]
    pub(crate) fn applied_index(&self) -> u64 {
        self.applied.load(Ordering::Acquire)
    }

    /// Whether the commit index is at most `applied_index`.
    pub(crate) fn commit_is_within(&self, applied_index: u64) -> bool {
        self.commit.load(Ordering::Acquire) <= applied_index
    }

    /// Whether every entry that was committed at the time of the call is applied.
    ///
    /// The commit index is loaded first. A reader that finds it applied and then takes a snapshot
    /// sees everything that any node returned before the read began.
    #[inline]
    pub fn has_applied_all(&self) -> bool {
        let commit = self.commit.load(Ordering::Acquire);
        self.applied.load(Ordering::Acquire) >= commit
    }
}

/// The shared version of a source delegate, and the version at which this copy was made.
#[derive(Debug)]
pub(crate) struct TrackVer {
    current: Arc<AtomicU64>,
    seen: u64,
    /// The source bumps the version when it is dropped; copies do not.
    is_source: bool,
}

impl TrackVer {
    fn source() -> Self {
        TrackVer { current: Arc::new(AtomicU64::new(0)), seen: 0, is_source: true }
    }

    /// Whether the source has changed since this copy was made (rule S3).
    pub(crate) fn any_new(&self) -> bool {
        self.current.load(Ordering::Relaxed) > self.seen
    }

    fn bump(&self) {
        self.current.fetch_add(1, Ordering::Relaxed);
    }
}

impl Clone for TrackVer {
    fn clone(&self) -> Self {
        TrackVer {
            current: Arc::clone(&self.current),
            seen: self.current.load(Ordering::Relaxed),
            is_source: false,
        }
    }
}

impl Drop for TrackVer {
    fn drop(&mut self) {
        if self.is_source {
            self.bump();
        }
    }
}

/// The state of one region that a local read needs: region, term and lease.
#[derive(Clone, Debug)]
pub struct ReadDelegate {
    #[doc(hidden)]
    pub region: Arc<Region>,
    pub(crate) peer_id: PeerId,
    #[doc(hidden)]
    pub term: u64,
    #[doc(hidden)]
    pub applied_term: u64,
    #[doc(hidden)]
    pub leader_lease: Option<RemoteLease>,
    /// Set while a leader transfer makes the lease suspect. Only selects the reject reason.
    pub(crate) suspect: bool,
    /// Time of the last update. An older cached snapshot is invalid for this region (rule S2).
    pub(crate) last_valid_ts: Instant,
    pub(crate) is_witness: bool,
    pub(crate) wait_data: bool,
    pub(crate) progress: Arc<ReadProgress>,
    pub(crate) track_ver: TrackVer,
}

/// An update to a read delegate.
#[derive(Debug)]
pub(crate) enum Progress {
    Region(Arc<Region>),
    Term(u64),
    AppliedTerm(u64),
    LeaderLease(RemoteLease),
    Suspect(bool),
}

impl ReadDelegate {
    pub(crate) fn new(
        region: Arc<Region>,
        peer_id: PeerId,
        progress: Arc<ReadProgress>,
        now: Instant,
    ) -> Self {
        let is_witness = region.peer(peer_id).is_some_and(|peer| peer.is_witness);
        ReadDelegate {
            region,
            peer_id,
            term: 0,
            applied_term: 0,
            leader_lease: None,
            suspect: false,
            last_valid_ts: now,
            is_witness,
            wait_data: false,
            progress,
            track_ver: TrackVer::source(),
        }
    }

    /// Applies one state change and bumps the version.
    pub(crate) fn update(&mut self, progress: Progress, now: Instant) {
        self.last_valid_ts = now;
        match progress {
            Progress::Region(region) => {
                self.is_witness = region.peer(self.peer_id).is_some_and(|peer| peer.is_witness);
                self.region = region;
            }
            Progress::Term(term) => self.term = term,
            Progress::AppliedTerm(term) => self.applied_term = term,
            Progress::LeaderLease(lease) => {
                self.leader_lease = Some(lease);
                self.suspect = false;
            }
            Progress::Suspect(suspect) => self.suspect = suspect,
        }
        self.track_ver.bump();
    }

    /// The lease check: is the lease still valid after the snapshot? That was taken before
    /// `snapshot_at`.
    #[inline]
    pub(crate) fn is_in_leader_lease(&self, snapshot_at: Instant) -> Result<(), RejectReason> {
        let _span = self.enter_is_in_leader_lease(snapshot_at);
        let Some(lease) = &self.leader_lease else { return Err(RejectReason::NoLease) };

        // A lease is valid only for its own term (rule L9).
        if lease.term() == self.term && lease.inspect(snapshot_at) == LeaseState::Valid {
            return Ok(());
        }

        if lease.term() != self.term {
            return Err(RejectReason::TermMismatch);
        }
        Err(if self.suspect { RejectReason::Suspect } else { RejectReason::LeaseExpire })
    }

    /// Enters the span of [`Self::is_in_leader_lease`], which records the remaining lease time.
    #[inline]
    fn enter_is_in_leader_lease(&self, snapshot_at: Instant) -> Entered {
        if !function_spans_enabled() {
            return Entered::new(None);
        }
        let lease = self.leader_lease.as_ref();
        let remaining_ns = lease.and_then(|lease| lease.remaining_ns(snapshot_at));
        let renewed_by =
            lease.filter(|_| remaining_ns.is_some()).map(|lease| lease.renewed_by().as_str());
        enter_function!(
            "is_in_leader_lease",
            "LocalReader/leader lease",
            "ReadDelegate::is_in_leader_lease",
            lease.remaining_ns = remaining_ns,
            lease.renewed_by = renewed_by
        )
    }

    /// Executes a read on a snapshot that the lease covers.
    pub(crate) fn execute<S: EngineSnapshot>(
        &self,
        request: &RaftCmdRequest,
        snapshot: MaybeShared<S>,
        mode: ReadMode,
    ) -> ReadResponse<S> {
        let _span = enter_function!("execute", "LocalReader/leader lease", "ReadDelegate::execute");
        let mut waits = ReadWaits::default();
        let result = match request.read() {
            Some(ReadCommand::Get { key }) => {
                check_key_in_region(key, &self.region).and_then(|()| {
                    let (found, usage) = snapshot.measure(StatisticsLevel::Counts, |snapshot| {
                        snapshot.get(Family::Data, key)
                    });
                    waits.usage = usage;
                    Ok(ReadValue::Value(found?))
                })
            }
            Some(ReadCommand::Snap) => Ok(ReadValue::Snapshot(RegionSnapshot::from_shared(
                snapshot,
                Arc::clone(&self.region),
            ))),
            // The policy of these commands is never `ReadLocal`.
            Some(ReadCommand::ReadIndex | ReadCommand::Renew) | None => {
                Err(Error::ReadIndexNotReady {
                    region: self.region.region_id(),
                    reason: "the local reader cannot produce one",
                })
            }
        };
        ReadResponse {
            result,
            term: self.term,
            mode: Some(mode),
            waits,
            snapshot: None,
            trace: None,
        }
    }
}

/// The evidence that a peer was orphaned by a merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OrphanEvidence {
    /// Every other store of its group reported the region gone: its log will receive nothing more.
    Group,
    /// PD knows newer regions that cover its whole range. The peer may still receive messages.
    Driver,
}

/// Store-wide state shared by peers and readers, mainly the source delegates.
#[derive(Clone, Default)]
pub struct StoreMeta {
    delegates: Arc<Mutex<BTreeMap<RegionId, ReadDelegate>>>,
    /// Number of rejected snapshot chunks, by reason.
    piece_faults: Arc<Mutex<BTreeMap<&'static str, u64>>>,
    /// Ranges of destroyed peers whose data is not deleted yet.
    occupied: OccupiedRanges,
    /// Regions that no longer exist elsewhere but still have an orphaned peer here.
    orphan: Arc<Mutex<BTreeMap<RegionId, OrphanEvidence>>>,
    /// Regions whose peer here has applied its whole log and needs a snapshot from the leader.
    needs_snapshot: Arc<Mutex<BTreeSet<RegionId>>>,
}

impl StoreMeta {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<RegionId, ReadDelegate>> {
        // A panic elsewhere cannot leave the map half updated.
        self.delegates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Clones a region's delegate for a reader.
    pub fn delegate(&self, region: RegionId) -> Option<ReadDelegate> {
        self.lock().get(&region).cloned()
    }

    /// Calls `read` on a region's delegate without cloning it.
    #[cfg(feature = "sim")]
    pub fn with_delegate<R>(
        &self,
        region: RegionId,
        read: impl FnOnce(&ReadDelegate) -> Option<R>,
    ) -> Option<R> {
        self.lock().get(&region).and_then(read)
    }

    pub(crate) fn insert(&self, region: RegionId, delegate: ReadDelegate) {
        self.lock().insert(region, delegate);
    }

    /// Removes the source delegate. Must precede the deletion of the region's data (rule S6).
    pub(crate) fn remove(&self, region: RegionId) {
        self.lock().remove(&region);
        self.set_needs_snapshot(region, false);
    }

    /// The other regions on this store that overlap `region`.
    pub(crate) fn overlapping(&self, region: &Region) -> Vec<Arc<Region>> {
        let delegates = self.lock();
        let others = delegates.values().map(|delegate| &delegate.region);
        let overlaps =
            |other: &&Arc<Region>| other.id != region.id && region.overlaps(other.as_ref());
        others.filter(overlaps).cloned().collect()
    }

    /// The regions that have a peer on this store.
    pub(crate) fn regions(&self) -> Vec<Arc<Region>> {
        self.lock().values().map(|delegate| Arc::clone(&delegate.region)).collect()
    }

    /// Reserves a range until the returned guard is dropped.
    pub(crate) fn occupy(&self, region: Arc<Region>) -> OccupiedRange {
        let mut occupied = self.occupied.lock().unwrap_or_else(PoisonError::into_inner);
        let number = occupied.last_key_value().map_or(0, |(last, _)| last + 1);
        occupied.insert(number, region);
        OccupiedRange { number, all: Arc::clone(&self.occupied) }
    }

    /// Whether the range overlaps data of a destroyed peer that is not deleted yet.
    pub(crate) fn is_occupied(&self, region: &Region) -> bool {
        let occupied = self.occupied.lock().unwrap_or_else(PoisonError::into_inner);
        occupied.values().any(|other| region.overlaps(other))
    }

    /// Marks a peer as orphaned by a merge of which no record exists.
    pub(crate) fn mark_orphaned(&self, region: RegionId, by: OrphanEvidence) {
        let mut orphan = self.orphan.lock().unwrap_or_else(PoisonError::into_inner);
        let known = orphan.entry(region).or_insert(by);
        if by == OrphanEvidence::Driver {
            *known = by;
        }
    }

    /// Clears the mark because the peer's group is still alive. Evidence from PD stays valid.
    pub(crate) fn unmark_orphaned(&self, region: RegionId) {
        let mut orphan = self.orphan.lock().unwrap_or_else(PoisonError::into_inner);
        orphan.retain(|known, by| *known != region || *by == OrphanEvidence::Driver);
    }

    /// The evidence that a peer is orphaned, if any.
    pub(crate) fn orphan_evidence(&self, region: RegionId) -> Option<OrphanEvidence> {
        self.orphan.lock().unwrap_or_else(PoisonError::into_inner).get(&region).copied()
    }

    /// Sets whether a peer can catch up only through a snapshot.
    pub(crate) fn set_needs_snapshot(&self, region: RegionId, needed: bool) {
        let mut regions = self.needs_snapshot.lock().unwrap_or_else(PoisonError::into_inner);
        match needed {
            true => regions.insert(region),
            false => regions.remove(&region),
        };
    }

    /// Whether a peer can catch up only through a snapshot.
    pub(crate) fn needs_snapshot(&self, region: RegionId) -> bool {
        self.needs_snapshot.lock().unwrap_or_else(PoisonError::into_inner).contains(&region)
    }

    pub(crate) fn count_piece_fault(&self, name: &'static str) {
        let mut faults = self.piece_faults.lock().unwrap_or_else(PoisonError::into_inner);
        *faults.entry(name).or_default() += 1;
    }

    /// Number of rejected snapshot chunks, by reason.
    #[cfg(feature = "sim")]
    pub fn piece_faults(&self) -> BTreeMap<&'static str, u64> {
        self.piece_faults.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn update(&self, region: RegionId, now: Instant, progress: Progress) {
        if let Some(delegate) = self.lock().get_mut(&region) {
            delegate.update(progress, now);
        }
    }
}

impl fmt::Debug for StoreMeta {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.lock().keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lease::state::RenewedBy;

    fn delegate() -> ReadDelegate {
        let region = Region { id: 1, ..Region::default() };
        ReadDelegate::new(Arc::new(region), PeerId(1), Arc::default(), Instant::from_ns(0))
    }

    #[test]
    fn copy_detects_update_and_removal_of_source() {
        let meta = StoreMeta::default();
        let region = RegionId(1);
        meta.insert(region, delegate());
        let copy = meta.delegate(region).unwrap();
        assert!(!copy.track_ver.any_new());
        meta.update(region, Instant::from_ns(5), Progress::Term(3));
        assert!(copy.track_ver.any_new());

        let copy = meta.delegate(region).unwrap();
        assert_eq!((copy.term, copy.last_valid_ts), (3, Instant::from_ns(5)));
        drop(meta.delegate(region));
        assert!(!copy.track_ver.any_new(), "dropping a copy must not bump the version");
        meta.remove(region);
        assert!(copy.track_ver.any_new());
    }

    #[test]
    fn lease_check_reports_reject_reason() {
        let (now, mut delegate) = (Instant::from_ns(50), delegate());
        delegate.term = 2;
        assert_eq!(delegate.is_in_leader_lease(now), Err(RejectReason::NoLease));
        let lease = RemoteLease::new(Instant::from_ns(100), 1, RenewedBy::Write);
        delegate.leader_lease = Some(lease);
        assert_eq!(delegate.is_in_leader_lease(now), Err(RejectReason::TermMismatch));
        delegate.term = 1;
        assert_eq!(delegate.is_in_leader_lease(now), Ok(()));
        let late = Instant::from_ns(100);
        assert_eq!(delegate.is_in_leader_lease(late), Err(RejectReason::LeaseExpire));
        delegate.suspect = true;
        assert_eq!(delegate.is_in_leader_lease(late), Err(RejectReason::Suspect));
    }

    #[test]
    fn progress_compares_applied_with_commit() {
        let progress = ReadProgress::default();
        assert!(progress.has_applied_all());
        progress.set_commit(4);
        assert!(!progress.has_applied_all());
        progress.set_applied(4);
        assert!(progress.has_applied_all());
    }
}
