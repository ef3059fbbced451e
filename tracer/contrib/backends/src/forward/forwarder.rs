//! The running forwarder: one queue and one sender per signal, on a dedicated thread.

use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use raftlens_net::internal::otlp::Backoff;
use raftlens_net::internal::receiver::{Monitor, Signal};
use tokio::runtime;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::causes::{AnalysisThread, Explained, Sampler, Verdicts};
use super::client::Client;
use super::counts::{CauseCounts, DroppedCounters, SignalCounters};
use super::destination::Destinations;
use super::inlet::QueueInput;
use super::queue::{OpenError, Queue};
use super::sender::{Sender, SenderSource};
use super::{ForwardCounts, ForwardError, Forwarding, SignalCounts, metrics};

/// Time allowed to drain the queues on shutdown.
const GRACE: Duration = Duration::from_secs(5);

/// Handle to a running forwarder thread.
#[derive(Debug)]
pub struct Forwarder {
    /// The trace backend, for display.
    place: String,
    notices: Vec<String>,
    stats: SharedStats,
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

impl Monitor for SharedStats {
    fn write_metrics(&self, text: &mut String) {
        metrics::write(text, &self.counts());
    }

    /// An unreachable backend is no fault while the queue has space: nothing is lost. Nor is the
    /// rejection of other signals, which is normal for a trace backend.
    fn fault(&self) -> Option<String> {
        self.lanes.iter().find_map(|lane| {
            let counts = lane.counts.lock();
            if lane.signal == Signal::Traces && counts.rejects_everything(Instant::now()) {
                let reason = counts.last_refusal.as_deref().unwrap_or("no reason given");
                return Some(format!("the backend rejects all traces: {reason}"));
            }
            counts.stopped_by.clone().filter(|_| counts.has_crashed)
        })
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
        let waiting = self.queue.backlog();
        SignalCounts {
            waiting_spans: waiting.spans,
            waiting_bytes: waiting.bytes,
            damaged_bytes: self.queue.damaged_bytes(),
            ..self.counts.lock().clone()
        }
    }
}

impl Forwarder {
    /// Opens the queues and starts sending their contents.
    pub(super) fn start(
        forwarding: &Forwarding,
        destinations: Destinations,
        backoff: Backoff,
        is_synced: bool,
    ) -> Result<(Forwarder, QueueInput), ForwardError> {
        let fault = |path: PathBuf| {
            |error: OpenError| match error {
                OpenError::InUse => ForwardError::QueueInUse(path),
                OpenError::Format(version) => ForwardError::QueueFormat { path, version },
                OpenError::Disk(source) => ForwardError::Queue { path, source },
            }
        };
        let place = destinations.describe();
        let mut notices: Vec<String> =
            destinations.0.iter().filter_map(|(_, to)| to.endpoint.notice.clone()).collect();
        notices.dedup();
        let is_analysed = forwarding.explains || forwarding.keep.is_some();
        let causes = Arc::new(CauseCounts::default());
        let let_go = Arc::new(DroppedCounters::default());
        let mut verdicts = None;
        let (stop, stopped) = watch::channel(false);
        let mut lanes = Vec::new();
        let mut senders = Vec::new();
        for (signal, destination) in destinations.0.iter().cloned() {
            let directory = forwarding.queue.join(signal.name());
            let queue = Queue::open(&directory, forwarding.most_queue_bytes)
                .map_err(fault(directory.clone()))?;
            let counts = Arc::new(SignalCounters::default());
            let lane = Lane { signal, queue: Arc::clone(&queue), counts: Arc::clone(&counts) };
            lanes.push(lane);
            let source = match is_analysed && signal == Signal::Traces {
                true => {
                    let analysis =
                        AnalysisThread::start(forwarding.settle).map_err(ForwardError::Thread)?;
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
                    SenderSource::WithCauses(Box::new(explained), Arc::clone(&causes))
                }
                false => SenderSource::Passthrough(queue.reader()),
            };
            let traces = destinations.traces_beside(signal, &destination);
            let trace_client = traces.cloned().map(Client::new).transpose()?;
            let client = Client::new(destination)?;
            let sender = Sender::new(queue, client, trace_client, Arc::clone(&counts), backoff);
            senders.push(supervise(sender.run(source), counts));
        }
        let queues = lanes.iter().map(|lane| (lane.signal, Arc::clone(&lane.queue)));
        let inlet = QueueInput::new(queues, forwarding.most_queue_bytes, is_synced);
        let stats = SharedStats { lanes, causes, let_go, verdicts };
        let watched = stats.lanes.clone();
        let (report_start, started) = mpsc::channel();
        let body = move || match runtime::Builder::new_current_thread().enable_all().build() {
            Err(error) => drop(report_start.send(error)),
            Ok(runtime) => {
                drop(report_start);
                senders.into_iter().for_each(|sender| drop(runtime.spawn(sender)));
                runtime.block_on(until_done(stopped, &watched));
            }
        };
        let thread = thread::Builder::new().name("raftlens-forward".to_owned()).spawn(body);
        let thread = thread.map_err(ForwardError::Thread)?;
        match started.recv() {
            Ok(error) => Err(ForwardError::Thread(error)),
            Err(_) => Ok((Forwarder { place, notices, stats, stop, thread }, inlet)),
        }
    }

    /// Notices about the configuration that the user should see, such as an implicit choice of TLS.
    pub fn notices(&self) -> &[String] {
        &self.notices
    }

    /// Host, port and protocol of the backend, for display.
    pub fn place(&self) -> &str {
        &self.place
    }

    /// Returns the current forwarding statistics.
    pub fn counts(&self) -> ForwardCounts {
        self.stats.counts()
    }

    /// Returns the source of `/metrics` and `/healthz`; it does not keep the forwarder alive.
    pub(super) fn monitor(&self) -> Box<dyn Monitor> {
        Box::new(self.stats.clone())
    }

    /// Drains the queues for a short grace period and stops; the remainder stays on disk.
    pub async fn stop(self) -> ForwardCounts {
        let _ = self.stop.send(true);
        // The thread reports its own panic.
        let _ = tokio::task::spawn_blocking(move || self.thread.join()).await;
        self.stats.counts()
    }
}

/// Runs a sender, and reports a panic in its counters.
async fn supervise(sender: impl Future<Output = ()> + Send + 'static, counts: Arc<SignalCounters>) {
    if let Err(error) = tokio::spawn(sender).await
        && error.is_panic()
    {
        let mut counts = counts.lock();
        counts.has_crashed = true;
        counts.stopped_by = Some(format!("the forwarder crashed and needs a restart: {error}"));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_crashed_sender_is_reported() {
        let counts = Arc::new(SignalCounters::default());
        supervise(async { panic!("a bug") }, Arc::clone(&counts)).await;
        let counts = counts.lock();
        assert!(counts.has_crashed && !counts.is_backend_up());
        assert!(counts.stopped_by.as_ref().unwrap().contains("a bug"));
    }
}
