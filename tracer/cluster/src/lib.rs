//! One call starts an embedded Raft cluster whose reads and writes are traced through all their stages.
//!
//! This is one of the three parts of raftlens, beside the tracer (`raftlens-tracer`) and viz (`raftlens-viz`).
//! `examples/cluster_to_cause.rs` in the repository uses all three.
//!
//! ```
//! use std::time::Duration;
//!
//! use raftlens_cluster::ClusterConfig;
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let directory = tempfile::tempdir().unwrap();
//! # std::env::set_current_dir(&directory).unwrap();
//! let config = ClusterConfig::new("data", Vec::new()).with_lease(Duration::from_millis(5));
//! let cluster = raftlens_cluster::start(config).await?;
//!
//! for _ in 0..100 {
//!     cluster.client().get(b"key").await?;
//!     tokio::time::sleep(Duration::from_millis(10)).await;
//! }
//! raftlens_cluster::save(&cluster.stop().await?, "reads.otlp.pb")?;
//! # Ok(())
//! # }
//! ```
//!
//! | to | use |
//! |---|---|
//! | send the traces to Jaeger | `start_with_otlp`, with the feature `otlp` |
//! | delay a link, or slow a disk | [`Cluster::delay_link`], [`Cluster::slow_disk`] |
//! | find or move the leader | [`Cluster::leader`], [`Cluster::transfer_leader`] |
//! | stop or restart a node | [`Cluster::stop_store`], [`Cluster::restart_store`] |
//! | record only with the program's own subscriber | `tracer`, with the default feature `otel` |
//! | store the data on disk | the feature `rocksdb`; without it, the data directory holds only the recording |
//! | explain a run that crashed or was killed | `raftlens slow data/recording`; see [`start`] |

#[cfg(feature = "otlp")]
mod export;
mod file;
mod host;
mod on_disk;
mod propagation;
mod recording;
mod traced;

pub use file::save;
#[cfg(feature = "otel")]
pub use propagation::tracer;
pub use raftlens_core as store;
#[doc(no_inline)]
pub use raftlens_core::{Cluster, ClusterConfig, ReadFrom, StoreId};
#[doc(no_inline)]
pub use raftlens_formats::internal::export::write_otlp_protobuf;
#[doc(no_inline)]
pub use raftlens_record::model::TraceSet;
#[cfg(feature = "otlp")]
pub use traced::start_with_otlp;
pub use traced::{ClusterError, TracedCluster, start};
