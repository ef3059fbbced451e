//! An embedded multi-Raft key-value store whose linearizable read path is fully traced.
//!
//! A read passes up to five stages, and each is a span of that name.
//!
//! | stage | what happens | in |
//! |---|---|---|
//! | `async_snapshot` | [`RaftKv::async_snapshot`] accepts the read, and ends with its one response. | `raft_kv` |
//! | `route` | If the caller's thread cannot serve it under a valid lease, it goes to the region's mailbox. | `local_reader`, `router` |
//! | `propose` | A Raft thread takes it from there. | `peer/fsm`, `peer/propose` |
//! | `inspect` | The peer checks its lease, and chooses a [`RequestPolicy`]: a lease read or ReadIndex. | `local_reader/checks`, `peer/read/inspect` |
//! | `apply_reads` | Once a quorum has confirmed it and its index is applied, it gets an engine snapshot. | `peer/read/apply_reads` |
//!
//! The design follows TiKV's raftstore, on top of raft-rs. The key space is divided into regions,
//! each a Raft group with a peer on several stores. The crate depends only on the `tracing` facade.
//!
//! ```
//! use raftlens_core::{Cluster, ClusterConfig, ReadFrom};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let directory = tempfile::tempdir()?;
//! let cluster = Cluster::start(ClusterConfig::new(directory.path(), Vec::new())).await?;
//! cluster.wait_for_leaders(std::time::Duration::from_secs(30)).await?;
//!
//! cluster.client().write(b"city", Some(b"Lisbon".to_vec())).await?;
//! let read = cluster.client().read(b"city", ReadFrom::LeaderQuorum).await?;
//! assert_eq!(read.value, Some(b"Lisbon".to_vec()));
//! cluster.stop().await;
//! # Ok(())
//! # }
//! ```
//!
//! # Entry points
//!
//! Each has an example.
//!
//! | to | use |
//! |---|---|
//! | run several stores in one process | [`Cluster`] and its [`Client`] |
//! | run one store | [`Store`] |
//! | send a request to a particular peer | [`RaftKv`] |
//! | check that a lease is safe | [`Config::validate`] |
//! | use the leader lease on its own | [`Lease`] |
//! | link spans across threads and stores | [`Propagator`] |
//! | use a storage engine directly | [`engine`] |
//!
//! The crate `raftlens-store-sim` runs a cluster in deterministic simulation, and checks histories for
//! linearizability.
//!
//! # Other modules
//!
//! - `lease` is the leader lease. `local_reader` takes its snapshot, then reads the clock, then checks the lease.
//! - `peer/read/read_local` serves a lease read. `peer/read/read_index` starts a ReadIndex request, whose
//!   reads wait in `peer/read/queue` until `peer/step` and `peer/ready` bring the acknowledgements.
//! - `raft_kv/record` records the mode, wait times and engine statistics on the read's span.
//! - `peer/write` proposes writes, and `apply` executes committed entries.
//! - `peer/region_change` and `apply` implement split, merge, membership change and log compaction.
//!   `snapshot` transfers a region to a peer that cannot catch up from the log.
//! - `peer_storage` and [`engine`] persist the log and the data.
//! - `store` drives the sans-IO peers on threads.
//! - `trace/spans` lists all spans and attributes.
//!
//! Comments cite safety rules by ID, such as L1, T4 or X1. `READ_PATH.md` defines them. A rule that the
//! simulator can disable has a function that says why it is needed, and opens with a `fail_point!`.

#![allow(
    clippy::useless_conversion,
    reason = "the field types of raft-rs messages depend on its codec; see `codec`"
)]
#![cfg_attr(
    not(feature = "sim"),
    allow(unreachable_pub, reason = "only `internal` exports these items")
)]

/// Compiles and runs the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

#[cfg_attr(feature = "sim", allow(missing_docs, reason = "only the simulator uses these items"))]
mod apply;
mod clock;
mod cluster;
mod codec;
mod config;
pub mod engine;
mod error;
mod ids;
#[cfg(feature = "sim")]
#[doc(hidden)]
pub mod internal;
mod lease;
#[cfg_attr(feature = "sim", allow(missing_docs, reason = "only the simulator uses these items"))]
mod local_reader;
mod log_writer;
mod merged_region;
mod occupied_range;
mod pd;
#[cfg_attr(feature = "sim", allow(missing_docs, reason = "only the simulator uses these items"))]
mod peer;
mod peer_storage;
mod raft_kv;
mod region;
mod request;
#[cfg_attr(feature = "sim", allow(missing_docs, reason = "only the simulator uses these items"))]
mod router;
mod rules;
#[cfg_attr(feature = "sim", allow(missing_docs, reason = "only the simulator uses these items"))]
mod snapshot;
mod store;
#[cfg_attr(feature = "sim", allow(missing_docs, reason = "only the simulator uses these items"))]
mod trace;
mod transport;

pub use clock::{Clock, Instant, ManualClock, MonotonicRawClock};
pub use cluster::client::{Client, ReadFrom};
pub use cluster::{Cluster, ClusterConfig};
pub use config::{Config, ConfigError, Consistency};
pub use error::Error;
pub use ids::{PeerId, ReadIdGen, RegionId, StoreId};
pub use lease::Lease;
pub use lease::remote::RemoteLease;
pub use lease::state::{LeaseState, RenewedBy};
pub use local_reader::delegate::{ReadDelegate, ReadProgress};
pub use local_reader::reject::{RejectCounters, RejectReason};
pub use local_reader::snapshot_cache::ThreadReadId;
pub use pd::{Pd, PdTask};
pub use raft_kv::{Answer, RaftKv, SnapContext};
pub use region::{PeerMeta, PeerRole, Region, RegionEpoch};
pub use request::admin::{
    AdminCommand, ChangePeers, CommitMerge, CompactLog, PeerChange, PeerChangeKind, PrepareMerge,
    RollbackMerge, Split, SplitPiece,
};
pub use request::callback::{
    Callback, RaftCommand, ReadMode, ReadResponse, ReadValue, ReadWaits, SnapshotFacts,
    WriteResponse,
};
pub use request::policy::{NotLocal, RequestPolicy};
pub use request::region_snapshot::{KeyValue, RegionSnapshot, ScanRange};
pub use request::{Body, Mutation, RaftCmdRequest, ReadCommand, RequestHeader};
pub use router::message::{
    ClusterTag, MessageKind, Payload, RaftMessage, SleepPoint, StalePeerMessage,
};
pub use router::message_checks::{RefusedMessage, RefusedMessages};
pub use rules::{Outcome, Rule, Rules, UnknownRule};
pub use snapshot::{PieceFault, SnapshotAsk, SnapshotPiece};
pub use store::{ApplyGate, Store, StoreConfig, StoreError};
pub use trace::context::{HandOver, NoPropagation, Propagator, TraceContext, Tracer};
pub use transport::{Action, FilterId, LocalNetwork, MessageFilter};
