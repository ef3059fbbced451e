//! The flight recorder of the process, which traced clusters use one after another.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftlens_record::model::TraceSet;
use raftlens_record::model::view::recorded::KEPT;
use raftlens_record::recorder::FlightRecorder;
use tracing::level_filters::LevelFilter;

use crate::traced::ClusterError;

/// The recorder's memory budget, in bytes. Finished traces get 3/8 of it, which is taken as they come.
const MEMORY_BYTES: usize = 256 << 20;

/// The stores have threads of their own, so only a global subscriber sees their spans. It is `None` if the
/// program had set another one.
static RECORDER: OnceLock<Option<FlightRecorder>> = OnceLock::new();
static IS_IN_USE: AtomicBool = AtomicBool::new(false);

/// The exclusive use of the recorder, until it is dropped.
#[derive(Debug)]
pub(crate) struct Recording(pub(crate) &'static FlightRecorder);

impl Recording {
    /// Installs the recorder if necessary. It records nothing yet.
    pub(crate) fn claim() -> Result<Recording, ClusterError> {
        let recorder =
            RECORDER.get_or_init(install).as_ref().ok_or(ClusterError::OtherSubscriber)?;
        if IS_IN_USE.swap(true, Ordering::AcqRel) {
            return Err(ClusterError::AlreadyRunning);
        }
        Ok(Recording(recorder))
    }

    /// Starts to keep every trace, with the spans of its stages.
    pub(crate) fn begin(&self) {
        self.0.keep_all_for(Duration::MAX);
        self.0.set_level(LevelFilter::INFO);
    }

    /// Returns the traces. If some had no room, the first span counts them.
    pub(crate) fn end(self) -> TraceSet {
        let mut traces = self.0.kept();

        // All traces are kept. With the reasons for keeping each, an analysis would take them for a sample.
        for span in &mut traces.spans {
            span.attributes.retain(|attribute| &*attribute.key != KEPT);
        }
        traces
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        self.0.set_level(LevelFilter::OFF);
        drop(self.0.take_kept());
        IS_IN_USE.store(false, Ordering::Release);
    }
}

fn install() -> Option<FlightRecorder> {
    let builder = FlightRecorder::builder().level(LevelFilter::OFF).memory_bytes(MEMORY_BYTES);

    // A snapshot of an open trace would repeat its spans, and all traces end with the cluster.
    let recorder = builder.show_open_after(None).build();
    tracing::subscriber::set_global_default(recorder.clone()).ok()?;
    Some(recorder)
}
