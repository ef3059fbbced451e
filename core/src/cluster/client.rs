//! The client of an embedded cluster: routes a request by key and retries retryable errors.

// The client sleeps between retries. It is outside the deterministic state machine.
#![allow(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use crate::engine::StoreEngine;
use crate::error::Error;
use crate::ids::{PeerId, RegionId, StoreId};
use crate::pd::Pd;
use crate::raft_kv::{Answer, RaftKv, SnapContext};
use crate::region::{PeerMeta, Region};
use crate::request::{Mutation, RequestHeader};

/// The [`RaftKv`] of each running store, shared with clients.
pub(crate) type StoreHandles = Arc<RwLock<BTreeMap<StoreId, RaftKv<StoreEngine>>>>;

/// Delay between retries.
const BACKOFF: Duration = Duration::from_millis(5);

/// The peer and method that serve a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadFrom {
    /// The leader, using its lease if it is valid.
    #[default]
    Leader,
    /// The leader, always using ReadIndex.
    LeaderQuorum,
    /// The peer on this store, as a replica read.
    Replica(StoreId),
}

/// A client of an embedded [`Cluster`](crate::Cluster).
///
/// # Examples
///
/// ```
/// # use raftlens_core::{Cluster, ClusterConfig};
/// use raftlens_core::{ReadFrom, ReadMode};
///
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let directory = tempfile::tempdir()?;
/// # let cluster = Cluster::start(ClusterConfig::new(directory.path(), Vec::new())).await?;
/// # cluster.wait_for_leaders(std::time::Duration::from_secs(30)).await?;
/// let client = cluster.client();
/// client.write(b"key", Some(b"value".to_vec())).await?;
///
/// let answer = client.read(b"key", ReadFrom::LeaderQuorum).await?;
/// assert_eq!(answer.value, Some(b"value".to_vec()));
/// assert!(matches!(answer.mode, ReadMode::ReadQuorum | ReadMode::ReadIndexBatched));
/// # cluster.stop().await;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Client {
    handles: StoreHandles,
    pd: Pd,
    deadline: Duration,
}

impl Client {
    pub(crate) fn new(handles: StoreHandles, pd: Pd, deadline: Duration) -> Self {
        Client { handles, pd, deadline }
    }

    /// Reads `key` from the leader.
    ///
    /// # Errors
    /// The last [`Error`], if retries do not succeed before the deadline.
    pub async fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.read(key, ReadFrom::Leader).await?.value)
    }

    /// Reads `key` and reports the mode and wait times.
    ///
    /// # Errors
    /// Those of [`Client::get`].
    pub async fn read(&self, key: &[u8], from: ReadFrom) -> Result<Answer<Option<Vec<u8>>>, Error> {
        let attempts = async {
            loop {
                let error = match self.read_once(key, from).await {
                    Ok(answer) => return Ok(answer),
                    Err(error) => error,
                };
                // A new leader will be elected, but an explicitly chosen store has no substitute.
                let is_gone = matches!((from, &error), (ReadFrom::Replica(_), Error::Stopped(_)));
                if is_gone || !error.is_retryable() {
                    return Err(error);
                }
                tokio::time::sleep(BACKOFF).await;
            }
        };
        tokio::time::timeout(self.deadline, attempts)
            .await
            .unwrap_or_else(|_| Err(self.deadline_exceeded(key)))
    }

    /// One attempt of [`Client::read`], without retries.
    ///
    /// # Errors
    /// Any [`Error`].
    pub async fn read_once(
        &self,
        key: &[u8],
        from: ReadFrom,
    ) -> Result<Answer<Option<Vec<u8>>>, Error> {
        let (kv, ctx) = self.context(key, from)?;
        let target = ctx.header.peer_id;
        let answer = kv.async_snapshot(ctx).await.inspect_err(|error| self.learn(target, error))?;
        let Answer { value: snapshot, term, mode, waits, reject } = answer;
        Ok(Answer { value: snapshot.get(key)?, term, mode, waits, reject })
    }

    /// Puts `key`, or deletes it if `value` is `None`. Returns once the leader has applied the
    /// write.
    ///
    /// A write with an undetermined result is not retried, since it could be applied twice.
    ///
    /// # Errors
    /// The last [`Error`]. If [`Error::is_undetermined`], the write may have taken effect.
    pub async fn write(&self, key: &[u8], value: Option<Vec<u8>>) -> Result<(), Error> {
        let mutation = Mutation { key: key.to_vec(), value };
        let attempts = async {
            loop {
                let error = match self.context(key, ReadFrom::Leader) {
                    Ok((kv, ctx)) => {
                        let target = ctx.header.peer_id;
                        let Err(error) = kv.write(ctx, vec![mutation.clone()]).await else {
                            return Ok(());
                        };
                        // Any other error means that the write was not applied.
                        if error.is_undetermined() {
                            return Err(error);
                        }
                        self.learn(target, &error);
                        error
                    }
                    Err(error) => error,
                };
                if !error.is_retryable() {
                    return Err(error);
                }
                tokio::time::sleep(BACKOFF).await;
            }
        };
        tokio::time::timeout(self.deadline, attempts)
            .await
            .unwrap_or_else(|_| Err(self.deadline_exceeded(key)))
    }

    /// Starts a leader transfer to the peer on store `to`. Success does not mean that it has
    /// completed.
    ///
    /// # Errors
    /// Any [`Error`].
    pub async fn transfer_leader(&self, region: RegionId, to: StoreId) -> Result<(), Error> {
        let (region, leader) = self.pd.region(region).ok_or(Error::RegionNotFound(region))?;
        let id = region.region_id();
        let to = *region.peer_on(to).ok_or(Error::RegionNotFound(id))?;
        let leader = leader.ok_or(Error::NotLeader { region: id, leader: None })?;
        let kv = self.store_kv(id, leader.store())?;
        kv.transfer_leader(context(&region, leader), to.peer_id()).await
    }

    /// The store handle and request context for a read of `key`.
    ///
    /// # Errors
    /// [`Error::NoRegionForKey`]; [`Error::NotLeader`] while no leader is known; [`Error::Stopped`]
    /// if the store is not running.
    pub fn context(
        &self,
        key: &[u8],
        from: ReadFrom,
    ) -> Result<(RaftKv<StoreEngine>, SnapContext), Error> {
        let (region, leader) =
            self.pd.region_for(key).ok_or_else(|| Error::NoRegionForKey { key: key.to_vec() })?;
        let id = region.region_id();
        let peer = match from {
            ReadFrom::Leader | ReadFrom::LeaderQuorum => {
                leader.ok_or(Error::NotLeader { region: id, leader: None })?
            }
            ReadFrom::Replica(store) => *region.peer_on(store).ok_or(Error::RegionNotFound(id))?,
        };
        let mut ctx = context(&region, peer);
        ctx.header.read_quorum = from == ReadFrom::LeaderQuorum;
        ctx.header.replica_read = matches!(from, ReadFrom::Replica(_));
        Ok((self.store_kv(id, peer.store())?, ctx))
    }

    fn store_kv(&self, region: RegionId, store: StoreId) -> Result<RaftKv<StoreEngine>, Error> {
        let handles = self.handles.read().unwrap_or_else(PoisonError::into_inner);
        handles.get(&store).cloned().ok_or(Error::Stopped(region))
    }

    /// Updates PD after a `NotLeader` error from the presumed leader. A hint from any other peer is
    /// ignored, because it may be older than PD's view.
    fn learn(&self, target: PeerId, error: &Error) {
        if let Error::NotLeader { region, leader } = error {
            let known = self.pd.region(*region).and_then(|(_, leader)| leader);
            if let Some(known) = known.filter(|known| known.peer_id() == target) {
                self.pd.suspect_leader(*region, known, *leader);
            }
        }
    }

    fn deadline_exceeded(&self, key: &[u8]) -> Error {
        let region = self.pd.region_for(key).map_or(RegionId(0), |(region, _)| region.region_id());
        let waited_ms = u64::try_from(self.deadline.as_millis()).unwrap_or(u64::MAX);
        Error::DeadlineExceeded { region, waited_ms }
    }
}

/// The request context for one peer of a region.
fn context(region: &Region, peer: PeerMeta) -> SnapContext {
    let header = RequestHeader {
        region_id: region.region_id(),
        peer_id: peer.peer_id(),
        store_id: peer.store(),
        epoch: region.epoch,
        ..RequestHeader::default()
    };
    SnapContext { header, ..SnapContext::default() }
}
