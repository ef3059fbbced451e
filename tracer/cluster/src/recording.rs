//! The flight recorder of a traced cluster: the global subscriber if that is free, and otherwise its own.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use raftlens_core::Tracer;
use raftlens_record::internal::{RollingOptions, RollingWriter};
use raftlens_record::model::TraceSet;
use raftlens_record::recorder::FlightRecorder;
use tracing::dispatcher::{Dispatch, get_default};
use tracing::level_filters::LevelFilter;
use tracing::subscriber::NoSubscriber;

use crate::host::Host;
use crate::propagation::{default_subscriber_tracer, tee_tracer};

/// The recorder's memory budget, in bytes. Finished traces get 3/8 of it, which is taken as they come.
const MEMORY_BYTES: usize = 256 << 20;

/// The global subscriber, if a cluster has installed it.
static GLOBAL: Mutex<Option<Dispatch>> = Mutex::new(None);
static IS_GLOBAL_IN_USE: AtomicBool = AtomicBool::new(false);

/// The exclusive use of a recorder, until it is dropped.
#[derive(Debug)]
pub(crate) struct Recording {
    pub(crate) recorder: FlightRecorder,
    is_global: bool,
    /// The writer of its files, from `begin` on.
    writer: Option<RollingWriter>,
}

impl Recording {
    /// Returns a recording that has not begun, and the tracer that sends a cluster's spans to it.
    pub(crate) fn claim() -> (Recording, Tracer) {
        let mut host = get_default(Dispatch::clone);

        // In a program without a subscriber, the recorder becomes that, and so has the program's spans too.
        if let Some(recorder) = global_recorder(&host) {
            if !IS_GLOBAL_IN_USE.swap(true, Ordering::AcqRel) {
                return (
                    Recording { recorder, is_global: true, writer: None },
                    default_subscriber_tracer(),
                );
            }

            // Another cluster has that recorder, and must not get the spans of this one.
            host = Dispatch::none();
        }

        let recorder = new_recorder();
        let tee = recorder.beside_installed(Host::new(host));
        (Recording { recorder, is_global: false, writer: None }, tee_tracer(tee))
    }

    /// Starts to keep every trace, with the spans of its stages, in memory and in `files`.
    pub(crate) fn begin(&mut self, files: RollingOptions) {
        self.recorder.begin_run();
        self.writer = Some(RollingWriter::start(&self.recorder, files));
        self.recorder.set_level(LevelFilter::INFO);
    }

    /// Returns the traces, including those that are still open. If some had no room, the first span counts them.
    pub(crate) fn end(self) -> TraceSet {
        self.recorder.run_traces()
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        self.recorder.set_level(LevelFilter::OFF);
        drop(self.writer.take());
        drop(self.recorder.take_kept());
        if self.is_global {
            IS_GLOBAL_IN_USE.store(false, Ordering::Release);
        }
    }
}

fn install() -> Option<Dispatch> {
    new_recorder().install_alone().ok()
}

/// Returns the global recorder, unless `host`, the thread's default, is a subscriber of the program.
fn global_recorder(host: &Dispatch) -> Option<FlightRecorder> {
    let mut global = GLOBAL.lock().unwrap_or_else(PoisonError::into_inner);
    if global.is_none() && host.is::<NoSubscriber>() {
        *global = install();
    }

    let recorder = global.as_ref()?.downcast_ref::<FlightRecorder>()?;
    let is_host = host.downcast_ref().is_some_and(|host| std::ptr::eq(host, recorder));
    (is_host || host.is::<NoSubscriber>()).then(|| recorder.clone())
}

fn new_recorder() -> FlightRecorder {
    let builder = FlightRecorder::builder().level(LevelFilter::OFF).memory_bytes(MEMORY_BYTES);

    // A snapshot of an open trace would repeat its spans, and all traces end with the cluster.
    builder.show_open_after(None).build()
}
