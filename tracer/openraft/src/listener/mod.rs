//! Derives the span convention from openraft's own `tracing` spans and events.
//!
//! ```text
//! openraft -> signals -> observer -> groups, reads, writes -> convention -> flight recorder
//! ```
//!
//! `signals` recognizes openraft's callsites, and `observer` knows in which task each one fires. `groups`
//! follows the state of each Raft group. openraft's API spans do not name their group, so `reads` and
//! `writes` match each finished request with what a group did for it. Only then does `convention` record
//! its spans, with the times that were observed.

mod convention;
mod fields;
mod followers;
mod groups;
mod missing;
mod observer;
mod reads;
mod signals;
mod spans;
mod writes;

use std::sync::Arc;
use std::time::Duration;

use raftlens_record::internal::{DEFAULT_THRESHOLD, Stopwatch, watch_stalls};
use raftlens_record::recorder::{FlightRecorder, Tee};
use tracing::Subscriber;
use tracing::dispatcher::SetGlobalDefaultError;
use tracing::level_filters::STATIC_MAX_LEVEL;

use self::observer::{Observer, SharedObserver};

pub(crate) use self::spans::traced_by_wrapper;

/// The interval at which [`Listener::watch_runtime`] looks for the first Raft node.
const STARTUP_POLL: Duration = Duration::from_millis(50);
/// The number of those intervals after which it warns: one minute.
const STARTUP_POLLS_TO_WARN: u64 = 1200;

/// Traces an unmodified store on openraft 0.9 or 0.10, with any number of Raft groups.
///
/// It turns openraft's own spans and events into those of the span convention, and gives them to a
/// flight recorder. Install it before the store starts.
///
/// ```no_run
/// use raftlens_openraft::Listener;
/// use raftlens_record::recorder::{DumpTo, FlightRecorder};
///
/// # async fn serve() {}
/// # async fn run(id: u64) -> Result<(), Box<dyn std::error::Error>> {
/// let logger = tracing_subscriber::fmt().finish();
///
/// let recorder = FlightRecorder::builder().service_name(format!("store-{id}")).build();
/// let listener = Listener::new(&recorder);
/// listener.install(logger)?;
/// tokio::spawn(listener.watch_runtime(tokio::time::sleep));
/// serve().await;
/// recorder.dump(&DumpTo::otlp_protobuf(format!("store-{id}.otlp.pb")))?;
/// # Ok(())
/// # }
/// ```
///
/// # Limits
///
/// - It raises `LevelFilter::current()` to trace, and formats node IDs and log IDs.
/// - Its spans go to the flight recorder only, when the request ends. Each request is a trace of its own.
/// - A group's ID is the number that ends its `cluster_name`. Otherwise groups are numbered as they start, so start
///   them in the same order on every store. A node ID that is not a number is hashed.
/// - openraft does not log a request's group or result, so both are inferred. Two requests that return together can
///   be swapped. A read that is cancelled in its apply wait appears successful. So does one that meets a higher
///   vote in 0.9, or that gets responses from only a minority in 0.10.
///
/// # Your own spans
///
/// Within your own `raft.read` or `raft.write`, the listener adds only the waits. Once a process records its own
/// `raft.persist`, `raft.apply`, `raft.heartbeat` or `raft.stall`, the listener stops recording that span.
///
/// The listener's `raft.persist` lasts until the flush callback, and so includes a writer thread's queue. If you
/// record your own and another thread flushes, drop the span on that thread after the flush. An fsync after the
/// callback needs its own span.
///
/// With a `Tracer` beside the listener, leave out the tracer's `watch_runtime` and `persist_span`, and give it the
/// listener's node and group IDs. No request is counted twice.
#[derive(Clone)]
pub struct Listener {
    observer: Arc<Observer>,
    stall_threshold: Duration,
}

impl Listener {
    /// Creates a listener for `recorder`. It warns on stderr if openraft's spans are compiled out.
    pub fn new(recorder: &FlightRecorder) -> Listener {
        if let Some(warning) = missing::compiled_out(STATIC_MAX_LEVEL) {
            missing::warn(&warning);
        }

        let observer = Arc::new(Observer::new(recorder.clone()));
        Listener { observer, stall_threshold: DEFAULT_THRESHOLD }
    }

    /// Sets the shortest stall that [`watch_runtime`](Self::watch_runtime) records; 5 ms by default.
    /// Its timer fires twice in that time.
    #[must_use]
    pub fn with_stall_threshold(mut self, threshold: Duration) -> Listener {
        self.stall_threshold = threshold;
        self
    }

    /// Installs the listener, its recorder and `logger` as the global subscriber. Call it instead of
    /// `logger.init()`; see [`FlightRecorder::install`] and [`beside`](Self::beside).
    ///
    /// # Errors
    ///
    /// If a global subscriber is already installed.
    pub fn install<S>(&self, logger: S) -> Result<(), SetGlobalDefaultError>
    where
        S: Subscriber + Send + Sync,
    {
        self.beside(logger).install()
    }

    /// Returns the listener, its recorder and `logger` as one subscriber, for `set_global_default` or
    /// `with_default`.
    ///
    /// It is like [`FlightRecorder::beside`], but records only the requested spans, such as `raft.*`.
    /// The application's other spans and its log lines need
    /// [`also_record`](raftlens_record::recorder::Builder::also_record).
    pub fn beside<S: Subscriber>(&self, logger: S) -> Tee<S> {
        let observer = SharedObserver(Arc::clone(&self.observer));
        self.observer.recorder().beside(logger).only_requested().with_listener(observer)
    }

    /// Like [`beside`](Self::beside), but with [`FlightRecorder::tee`], which records the application's
    /// spans and events even if `logger` has turned them off. That can change the program, and stderr
    /// says so once.
    pub fn tee<S: Subscriber>(&self, logger: S) -> Tee<S> {
        let observer = SharedObserver(Arc::clone(&self.observer));
        self.observer.recorder().tee(logger).with_listener(observer)
    }

    /// Records a span `raft.stall` whenever `sleep` returns late, and warns on stderr if openraft lacks a
    /// span that the listener needs. Spawn it on the runtime that runs Raft; it never returns.
    pub fn watch_runtime<F: Future, S: Fn(Duration) -> F>(
        &self,
        sleep: S,
    ) -> impl Future<Output = ()> + use<F, S> {
        let Listener { observer, stall_threshold } = self.clone();

        async move {
            // A stall is recorded for a store, whose id is known only once it has started.
            let mut polls = 0;
            while !observer.has_groups() {
                sleep(STARTUP_POLL).await;
                polls += 1;
                if polls == STARTUP_POLLS_TO_WARN {
                    missing::warn(missing::NO_RAFT_NODE);
                }
            }

            let record = |stall| observer.on_stall(stall);
            watch_stalls(Stopwatch::default(), stall_threshold, sleep, record).await;
        }
    }
}

impl std::fmt::Debug for Listener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Listener({:?})", self.observer.recorder())
    }
}
