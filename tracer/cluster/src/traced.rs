//! Starts and stops a traced cluster.

use std::ops::{Deref, DerefMut};

use raftlens_core::{Cluster, ClusterConfig, StoreError};
use raftlens_record::model::TraceSet;
use raftlens_record::recorder::FlightRecorder;
#[cfg(feature = "otlp")]
use raftlens_record::{Destination, ExportError, InitError};
use thiserror::Error;

use crate::propagation::tracer;
use crate::recording::Recording;

/// The first leaders are awaited for this many election timeouts: as long as the simulator gives a cluster
/// to recover from any fault.
const ELECTION_TIMEOUTS: u32 = 30;

/// The reason that a traced cluster did not start, or that its traces were not delivered.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// The program has a global subscriber of its own.
    #[error(
        "the program already has a global `tracing` subscriber; to record with that one, set \
         `config.tracer = raftlens_cluster::tracer()` and call `Cluster::start`"
    )]
    OtherSubscriber,
    /// The traces of two clusters would be mixed up.
    #[error("another traced cluster is running in this process; stop it first")]
    AlreadyRunning,
    /// A store did not start.
    #[error("the cluster did not start: {0}")]
    Store(#[from] StoreError),
    /// A region has no leader.
    #[error("the cluster elected no leader: {0}")]
    NoLeader(#[source] raftlens_core::Error),
    /// The URL is no OTLP endpoint.
    #[cfg(feature = "otlp")]
    #[error(transparent)]
    Endpoint(#[from] InitError),
    /// The endpoint did not accept the traces.
    #[cfg(feature = "otlp")]
    #[error(transparent)]
    Export(#[from] ExportError),
    /// The task that sends the traces did not finish.
    #[cfg(feature = "otlp")]
    #[error("the traces were not sent: {0}")]
    Interrupted(#[from] tokio::task::JoinError),
}

/// A running [`Cluster`], to which it dereferences, and the recording of its spans.
#[derive(Debug)]
#[must_use = "`stop` returns the traces"]
pub struct TracedCluster {
    cluster: Cluster,
    recording: Recording,
    #[cfg(feature = "otlp")]
    destination: Option<Destination>,
}

/// Starts a cluster on the current tokio runtime, and waits for its leaders. From then on, every trace of
/// the process is recorded in memory, at the level INFO. Beyond 96 MiB the oldest traces are dropped.
///
/// It replaces `config.tracer`, and installs a flight recorder as the global subscriber.
///
/// # Errors
/// Fails if the program has another subscriber or another traced cluster, or the cluster does not start.
pub async fn start(mut config: ClusterConfig) -> Result<TracedCluster, ClusterError> {
    let recording = Recording::claim()?;
    let settings = config.config.clone();
    config.tracer = tracer();

    let cluster = Cluster::start(config).await?;
    let limit = settings.election_timeout().saturating_mul(ELECTION_TIMEOUTS);
    if let Err(error) = cluster.wait_for_leaders(limit).await {
        cluster.stop().await;
        return Err(ClusterError::NoLeader(error));
    }

    // The reads that waited for the leaders are not the user's.
    recording.begin();
    Ok(TracedCluster {
        cluster,
        recording,
        #[cfg(feature = "otlp")]
        destination: None,
    })
}

/// Like [`start`], and [`TracedCluster::stop`] also sends the traces to the OTLP/HTTP endpoint at `url`,
/// such as `http://localhost:4318`. They are sent together, because the cause of a slow read is in the others.
///
/// # Errors
/// Those of [`start`], and [`ClusterError::Endpoint`].
#[cfg(feature = "otlp")]
pub async fn start_with_otlp(
    config: ClusterConfig,
    url: &str,
) -> Result<TracedCluster, ClusterError> {
    let destination = Destination::find(Some(url))?;
    Ok(TracedCluster { destination, ..start(config).await? })
}

impl TracedCluster {
    /// Returns the recorder. Its `set_level` with TRACE records every function of the read path.
    pub fn recorder(&self) -> &FlightRecorder {
        self.recording.0
    }

    /// Stops all stores, and returns the recorded spans. Another traced cluster can then start.
    ///
    /// # Errors
    /// Fails only if the cluster has an OTLP endpoint, and the traces did not reach it.
    pub async fn stop(self) -> Result<TraceSet, ClusterError> {
        self.cluster.stop().await;
        let traces = self.recording.end();

        #[cfg(feature = "otlp")]
        if let Some(destination) = self.destination {
            return tokio::task::spawn_blocking(|| send(destination, traces)).await?;
        }
        Ok(traces)
    }
}

/// Sends each request with its stages, waits and cause, and returns the spans as they were recorded.
#[cfg(feature = "otlp")]
fn send(destination: Destination, traces: TraceSet) -> Result<TraceSet, ClusterError> {
    let view = raftlens_analysis::show::reader_view::reader_view(&traces).without_background();
    destination.send(&view.traces)?;
    Ok(traces)
}

impl Deref for TracedCluster {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl DerefMut for TracedCluster {
    fn deref_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }
}
