//! Forwarding that runs: a queue and a sender for each signal, on a thread of their own.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::runtime;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::causes::{Explained, Judging, Sampler, Verdicts};
use super::client::Client;
use super::counts::{CauseCounts, Counting, LetGoCounts};
use super::destination::Destinations;
use super::inlet::Inlet;
use super::queue::{OpenError, Queue};
use super::sender::{Sender, Source};
use super::{ForwardCounts, ForwardError, Forwarding, SignalCounts, metrics};
use crate::receiver::Signal;
use crate::receiver::onward::MoreMetrics;

/// How long what waits has at the end to be sent.
const GRACE: Duration = Duration::from_secs(5);

/// Forwarding that runs, on a thread of its own.
#[derive(Debug)]
pub struct Forwarder {
    /// Where traces go, for people.
    place: String,
    known: Known,
    /// Says to stop when it changes or is dropped.
    stop: watch::Sender<bool>,
    thread: JoinHandle<()>,
}

/// What is known from outside.
#[derive(Clone, Debug)]
struct Known {
    lanes: Vec<Lane>,
    causes: Arc<CauseCounts>,
    let_go: Arc<LetGoCounts>,
    verdicts: Option<watch::Receiver<Verdicts>>,
}

impl Known {
    fn counts(&self) -> ForwardCounts {
        let signals = self.lanes.iter().map(|it| (it.signal, it.counts())).collect();
        let found = self.verdicts.as_ref().map(|it| Arc::clone(&it.borrow().found));
        ForwardCounts {
            signals,
            causes: self.causes.all(),
            ongoing: found.map(|it| it.ongoing.clone()).unwrap_or_default(),
            let_go: self.let_go.all(),
        }
    }
}

/// What is known of one signal from outside.
#[derive(Clone, Debug)]
struct Lane {
    signal: Signal,
    queue: Arc<Queue>,
    counts: Arc<Counting>,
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
    /// Opens the queues, and begins to send what waits in them.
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
        let let_go = Arc::new(LetGoCounts::default());
        let mut verdicts = None;
        let (stop, stopped) = watch::channel(false);
        let mut lanes = Vec::new();
        let mut senders = Vec::new();
        let mut adders = BTreeMap::new();
        for (signal, destination) in destinations.0 {
            let folder = forwarding.queue.join(signal.name());
            let (queue, adder) =
                Queue::open(&folder, forwarding.most_queue_bytes).map_err(fault(folder.clone()))?;
            let counts = Arc::new(Counting::default());
            let lane = Lane { signal, queue: Arc::clone(&queue), counts: Arc::clone(&counts) };
            lanes.push(lane);
            let source = match is_judged && signal == Signal::Traces {
                true => {
                    let judging = Judging::start(forwarding.settle).map_err(disk_fault)?;
                    verdicts = Some(judging.watch());
                    let sampler = forwarding.keep.map(|it| Sampler::new(it, Arc::clone(&let_go)));
                    let timing = (forwarding.settle, stopped.clone());
                    let explained = Explained::new(
                        queue.reader(),
                        judging,
                        sampler,
                        forwarding.redaction,
                        timing,
                    );
                    Source::WithCauses(Box::new(explained), Arc::clone(&causes))
                }
                false => Source::AsTheyCame(queue.reader()),
            };
            let client = Client::new(destination)?;
            senders.push((Sender { signal, queue, client, counts }, source));
            adders.insert(signal, adder);
        }
        let known = Known { lanes, causes, let_go, verdicts };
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
        Ok((Forwarder { place, known, stop, thread }, Inlet::new(adders, is_synced)))
    }

    /// The host, port and protocol of the backend, for people.
    pub fn place(&self) -> &str {
        &self.place
    }

    /// What became of what was forwarded so far.
    pub fn counts(&self) -> ForwardCounts {
        self.known.counts()
    }

    /// Writes the counts for `/metrics`, and does not keep forwarding alive.
    pub(super) fn metrics(&self) -> MoreMetrics {
        let known = self.known.clone();
        Box::new(move |text| metrics::write(text, &known.counts()))
    }

    /// Sends what waits, as far as the backend takes it soon; the rest stays on disk.
    pub async fn stop(self) -> ForwardCounts {
        let _ = self.stop.send(true);
        // A panic there is told by the thread itself.
        let _ = tokio::task::spawn_blocking(move || self.thread.join()).await;
        self.known.counts()
    }
}

async fn until_done(mut stopped: watch::Receiver<bool>, lanes: &[Lane]) {
    // An error is a forwarder that was dropped.
    let _ = stopped.wait_for(|it| *it).await;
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
