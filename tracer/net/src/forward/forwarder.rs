//! The running forwarder: one queue and one sender per signal, on a dedicated thread.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::runtime;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::causes::{AnalysisThread, Explained, Sampler, Verdicts};
use super::client::Client;
use super::counts::{CauseCounts, DroppedCounters, SignalCounters};
use super::destination::Destinations;
use super::inlet::Inlet;
use super::queue::{OpenError, Queue};
use super::sender::{Sender, Source};
use super::{ForwardCounts, ForwardError, Forwarding, SignalCounts, metrics};
use crate::receiver::Signal;
use crate::receiver::onward::MoreMetrics;

/// Time allowed to drain the queues on shutdown.
const GRACE: Duration = Duration::from_secs(5);

/// Handle to a running forwarder thread.
#[derive(Debug)]
pub struct Forwarder {
    /// The trace backend, for display.
    place: String,
    known: SharedStats,
    /// Signals shutdown when changed or dropped.
    stop: watch::Sender<bool>,
    thread: JoinHandle<()>,
}

/// Statistics shared with other threads.
#[derive(Clone, Debug)]
struct SharedStats {
    lanes: Vec<Lane>,
    causes: Arc<CauseCounts>,
    let_go: Arc<DroppedCounters>,
    verdicts: Option<watch::Receiver<Verdicts>>,
}

impl SharedStats {
    fn counts(&self) -> ForwardCounts {
        let signals = self.lanes.iter().map(|lane| (lane.signal, lane.counts())).collect();
        let found = self.verdicts.as_ref().map(|verdicts| Arc::clone(&verdicts.borrow().found));
        ForwardCounts {
            signals,
            causes: self.causes.all(),
            ongoing: found.map(|found| found.ongoing.clone()).unwrap_or_default(),
            let_go: self.let_go.all(),
        }
    }
}

/// Shared queue and counters of one signal.
#[derive(Clone, Debug)]
struct Lane {
    signal: Signal,
    queue: Arc<Queue>,
    counts: Arc<SignalCounters>,
}

impl Lane {
    fn counts(&self) -> SignalCounts {
        let waiting = self.queue.waiting();
        SignalCounts {
            waiting_spans: waiting.spans,
            waiting_bytes: waiting.bytes,
            damaged_bytes: self.queue.damaged_bytes(),
            ..self.counts.now().clone()
        }
    }
}

impl Forwarder {
    /// Opens the queues and starts sending their contents.
    pub(super) fn start(
        forwarding: &Forwarding,
        destinations: Destinations,
        is_synced: bool,
    ) -> Result<(Forwarder, Inlet), ForwardError> {
        let fault = |path: PathBuf| {
            |error: OpenError| match error {
                OpenError::InUse => ForwardError::QueueInUse(path),
                OpenError::Disk(source) => ForwardError::Queue { path, source },
            }
        };
        let place = destinations.in_words();
        let disk_fault = |source| ForwardError::Queue { path: forwarding.queue.clone(), source };
        let is_judged = forwarding.explains || forwarding.keep.is_some();
        let causes = Arc::new(CauseCounts::default());
        let let_go = Arc::new(DroppedCounters::default());
        let mut verdicts = None;
        let (stop, stopped) = watch::channel(false);
        let mut lanes = Vec::new();
        let mut senders = Vec::new();
        let mut appenders = BTreeMap::new();
        for (signal, destination) in destinations.0 {
            let folder = forwarding.queue.join(signal.name());
            let (queue, appender) =
                Queue::open(&folder, forwarding.most_queue_bytes).map_err(fault(folder.clone()))?;
            let counts = Arc::new(SignalCounters::default());
            let lane = Lane { signal, queue: Arc::clone(&queue), counts: Arc::clone(&counts) };
            lanes.push(lane);
            let source = match is_judged && signal == Signal::Traces {
                true => {
                    let analysis = AnalysisThread::start(forwarding.settle).map_err(disk_fault)?;
                    verdicts = Some(analysis.watch());
                    let sampler =
                        forwarding.keep.map(|keep| Sampler::new(keep, Arc::clone(&let_go)));
                    let timing = (forwarding.settle, stopped.clone());
                    let explained = Explained::new(
                        queue.reader(),
                        analysis,
                        sampler,
                        forwarding.redaction,
                        timing,
                    );
                    Source::WithCauses(Box::new(explained), Arc::clone(&causes))
                }
                false => Source::Passthrough(queue.reader()),
            };
            let client = Client::new(destination)?;
            senders.push((Sender { signal, queue, client, counts }, source));
            appenders.insert(signal, appender);
        }
        let known = SharedStats { lanes, causes, let_go, verdicts };
        let watched = known.lanes.clone();
        let body = move || {
            let Ok(runtime) = runtime::Builder::new_current_thread().enable_all().build() else {
                return;
            };
            runtime.block_on(async {
                for (sender, source) in senders {
                    tokio::spawn(sender.run(source));
                }
                until_done(stopped, &watched).await;
            });
        };
        let thread = thread::Builder::new().name("raftlens-forward".to_owned()).spawn(body);
        let thread = thread.map_err(disk_fault)?;
        Ok((Forwarder { place, known, stop, thread }, Inlet::new(appenders, is_synced)))
    }

    /// Host, port and protocol of the backend, for display.
    pub fn place(&self) -> &str {
        &self.place
    }

    /// Returns the current forwarding statistics.
    pub fn counts(&self) -> ForwardCounts {
        self.known.counts()
    }

    /// Returns a writer for `/metrics` that does not keep the forwarder alive.
    pub(super) fn metrics(&self) -> MoreMetrics {
        let known = self.known.clone();
        Box::new(move |text| metrics::write(text, &known.counts()))
    }

    /// Drains the queues for a short grace period and stops; the remainder stays on disk.
    pub async fn stop(self) -> ForwardCounts {
        let _ = self.stop.send(true);
        // The thread reports its own panic.
        let _ = tokio::task::spawn_blocking(move || self.thread.join()).await;
        self.known.counts()
    }
}

async fn until_done(mut stopped: watch::Receiver<bool>, lanes: &[Lane]) {
    // An error means that the forwarder was dropped.
    let _ = stopped.wait_for(|is_stopped| *is_stopped).await;
    let is_done = |lane: &Lane| {
        let counts = lane.counts();
        counts.waiting_bytes == 0 || counts.stopped_by.is_some()
    };
    let done = async {
        while !lanes.iter().all(is_done) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    let _ = timeout(GRACE, done).await;
}
