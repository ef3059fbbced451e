//! Starts and stops a traced cluster.

use std::ops::{Deref, DerefMut};

use raftlens_core::{Cluster, ClusterConfig, StoreError};
use raftlens_record::model::TraceSet;
use raftlens_record::recorder::FlightRecorder;
#[cfg(feature = "otlp")]
use raftlens_record::{ExportError, InitError};
use thiserror::Error;

#[cfg(feature = "otlp")]
use crate::export::Export;
use crate::on_disk::rolling_options;
use crate::recording::Recording;

/// The first leaders are awaited for this many election timeouts: as long as the simulator gives a cluster
/// to recover from any fault.
const ELECTION_TIMEOUTS: u32 = 30;

/// The reason that a traced cluster did not start, or that its traces were not delivered.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// Never returned: a cluster runs beside the program's subscriber.
    #[error(
        "the program already has a global `tracing` subscriber; to record with that one, set \
         `config.tracer = raftlens_cluster::tracer()` and call `Cluster::start`"
    )]
    OtherSubscriber,
    /// Never returned: several clusters can run at once.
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
    export: Option<Export>,
}

/// Starts a cluster on the current tokio runtime, and waits for its leaders. From then on, its
/// traces are recorded in memory, at the level INFO. Beyond 96 MiB the oldest traces are dropped.
///
/// A thread also writes them every second to the directory `recording` in `config.path`, which
/// `raftlens slow` can read after a crash. That takes at most 64 MiB. Three earlier runs are kept as
/// `.recording-1` to `.recording-3`, and a crash loop does not displace its first.
/// A write error is reported once on stderr, and fails nothing.
///
/// It replaces `config.tracer`. Set up a logger or chart first: that then gets the stores' events and spans
/// too. In a program without one, the recorder becomes the global subscriber.
///
/// # Errors
/// Fails if a store does not start, or a region elects no leader.
pub async fn start(mut config: ClusterConfig) -> Result<TracedCluster, ClusterError> {
    let (mut recording, tracer) = Recording::claim();
    let (settings, files) = (config.config.clone(), rolling_options(&config));
    config.tracer = tracer;

    let cluster = Cluster::start(config).await?;
    let limit = settings.election_timeout().saturating_mul(ELECTION_TIMEOUTS);
    if let Err(error) = cluster.wait_for_leaders(limit).await {
        cluster.stop().await;
        return Err(ClusterError::NoLeader(error));
    }

    // The reads that waited for the leaders are not the user's.
    recording.begin(files);
    Ok(TracedCluster {
        cluster,
        recording,
        #[cfg(feature = "otlp")]
        export: None,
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
    let export = Export::new(url, &config.path)?;
    Ok(TracedCluster { export, ..start(config).await? })
}

impl TracedCluster {
    /// Returns the recorder. Its `set_level` with TRACE records every function of the read path.
    pub fn recorder(&self) -> &FlightRecorder {
        &self.recording.recorder
    }

    /// Stops all stores, and returns the recorded spans. It waits up to 1 s for the last write to the directory
    /// `recording`, as dropping the cluster does.
    ///
    /// # Errors
    /// Fails only if the cluster has an OTLP endpoint, and the traces did not reach it. They are then
    /// saved as `unsent.otlp.pb` in the data directory.
    pub async fn stop(self) -> Result<TraceSet, ClusterError> {
        let (traces, delivery) = self.stop_and_keep().await;
        delivery.map(|()| traces)
    }

    /// Like [`stop`](Self::stop), but returns the recorded spans beside any error.
    pub async fn stop_and_keep(self) -> (TraceSet, Result<(), ClusterError>) {
        self.cluster.stop().await;
        let traces = self.recording.end();

        #[cfg(feature = "otlp")]
        if let Some(export) = self.export {
            let copy = traces.clone();
            return match tokio::task::spawn_blocking(move || export.send(&copy)).await {
                Ok(delivery) => (traces, delivery.map_err(ClusterError::Export)),
                Err(error) => (traces, Err(error.into())),
            };
        }
        (traces, Ok(()))
    }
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
