//! A bounded export queue with a background thread. The program only enqueues; if a slow receiver
//! fills the queue, further spans are dropped and counted.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use opentelemetry_sdk::trace::{SpanData, SpanExporter};
use raftlens_model::redact::Redaction;

use super::environment::BatchConfig;
use super::error::ExportError;
use super::exporter_logs::{CapturedResponse, LogCapture, PartialSuccess};
use super::pipeline::Sink;
use crate::fork::ProcessLocal;
use crate::warn::warn;

/// The export thread's sleep interval when idle.
const IDLE: Duration = Duration::from_secs(1);
/// Advice appended to export errors.
const ADVICE: &str = "check that a collector or Jaeger listens there for OTLP over this protocol \
                      (4317 is the usual port for gRPC, 4318 for HTTP)";

/// How failed exports are reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failures {
    /// By the next flush, for which the caller waits anyway.
    Returned,
    /// The first one also on stderr, because a service may run for weeks without a flush.
    Printed,
}

/// Whether the exporter could be created.
type Started = Result<(), String>;
/// The body of an export thread.
type Run = Arc<dyn Fn(&SharedQueue, &mpsc::Sender<Started>) + Send + Sync>;

pub(super) struct ExportQueue {
    endpoint: String,
    config: BatchConfig,
    run: Run,
    worker: ProcessLocal<Worker>,
}

impl std::fmt::Debug for ExportQueue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ExportQueue({})", self.endpoint)
    }
}

/// An export thread and its queue.
struct Worker {
    shared: Arc<SharedQueue>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Worker {
    fn spawn(run: &Run) -> (Worker, mpsc::Receiver<Started>) {
        let (shared, (started, outcome)) = (Arc::new(SharedQueue::default()), mpsc::channel());
        let spawned = crate::background::spawn("raftlens-otlp", {
            let (run, shared, started) = (Arc::clone(run), Arc::clone(&shared), started.clone());
            move || {
                run(&shared, &started);
                shared.stop();
            }
        });
        if let Err(error) = &spawned {
            let _ = started.send(Err(format!("no thread could be started: {error}")));
            shared.stop();
        }
        (Worker { shared, thread: Mutex::new(spawned.ok()) }, outcome)
    }
}

#[derive(Debug, Default)]
struct SharedQueue {
    state: Mutex<QueueState>,
    /// Signalled when the export thread has work.
    work: Condvar,
    /// Signalled when a batch has completed.
    progress: Condvar,
}

#[derive(Debug, Default)]
struct QueueState {
    waiting: VecDeque<SpanData>,
    /// Spans dropped because the queue was full or stopping.
    overflow: u64,
    /// Spans that failed to export or were rejected; the next field counts those already reported.
    lost: u64,
    lost_reported: u64,
    last_error: String,
    /// The number of spans in the current request.
    in_flight: usize,
    is_urgent: bool,
    is_stopping: bool,
    has_stopped: bool,
}

impl SharedQueue {
    /// Notes that there is no export thread any more. Further spans count as dropped.
    fn stop(&self) {
        let mut state = self.lock();
        (state.is_stopping, state.has_stopped) = (true, true);
        self.progress.notify_all();
    }

    fn lock(&self) -> MutexGuard<'_, QueueState> {
        // The state is consistent between statements, so poisoning can be ignored.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ExportQueue {
    /// Starts the export thread. `make` runs on it, because a blocking HTTP client must not be
    /// created, used or dropped inside an async runtime, which the caller may be in. It runs again
    /// in each forked child.
    pub(super) fn start<E: SpanExporter + 'static>(
        endpoint: String,
        config: BatchConfig,
        failures: Failures,
        make: impl FnOnce() -> Result<E, String> + Clone + Send + Sync + 'static,
    ) -> Result<ExportQueue, String> {
        let receiver = endpoint.clone();
        let run: Run = Arc::new(move |shared, started| {
            let captured = CapturedResponse::default();
            tracing::subscriber::with_default(LogCapture(captured.clone()), || {
                match make.clone()() {
                    Ok(exporter) => {
                        let _ = started.send(Ok(()));
                        send_all(shared, config, &exporter, &captured, &receiver, failures);
                        let _ = exporter.shutdown();
                    }
                    Err(reason) => {
                        let _ = started.send(Err(reason));
                    }
                }
            });
        });
        let (worker, outcome) = Worker::spawn(&run);
        outcome.recv().unwrap_or_else(|_| Err("the exporter panicked".to_owned()))?;
        Ok(ExportQueue { endpoint, config, run, worker: ProcessLocal::new(worker) })
    }

    /// Returns the worker of this process. The spans that a child inherits are the parent's to send.
    fn worker(&self) -> &Worker {
        self.worker.get(|_| Worker::spawn(&self.run).0)
    }

    fn shared(&self) -> &SharedQueue {
        &self.worker().shared
    }

    /// Waits until no span is queued or in flight, and reports the losses since the last call.
    fn drain(&self, timeout: Duration) -> Result<(), ExportError> {
        let deadline = Instant::now() + timeout;
        let mut state = self.shared().lock();
        state.is_urgent = true;
        self.shared().work.notify_all();
        while !state.has_stopped && (!state.waiting.is_empty() || state.in_flight > 0) {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                let spans = (state.waiting.len() + state.in_flight) as u64;
                let endpoint = self.endpoint.clone();
                return Err(ExportError::Timeout { endpoint, waited: timeout, spans });
            }
            let waited = self.shared().progress.wait_timeout(state, left);
            state = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
        state.is_urgent = false;
        let spans = state.lost - state.lost_reported;
        state.lost_reported = state.lost;
        if spans == 0 {
            return Ok(());
        }
        let (endpoint, reason) =
            (self.endpoint.clone(), Redaction::SECRETS.text(&state.last_error).into_owned());
        Err(ExportError::NotDelivered { endpoint, spans, reason })
    }
}

impl Sink for ExportQueue {
    fn accept(&self, span: SpanData) {
        let mut state = self.shared().lock();
        if state.waiting.len() >= self.config.max_queue_size || state.is_stopping {
            state.overflow += 1;
            return;
        }
        state.waiting.push_back(span);
        // The first span starts the batch delay, and a full batch ends it.
        if [1, self.config.max_batch_size].contains(&state.waiting.len()) {
            self.shared().work.notify_all();
        }
    }

    fn flush(&self, timeout: Duration) -> Result<(), ExportError> {
        self.drain(timeout)
    }

    fn shutdown(&self, timeout: Duration) -> Result<(), ExportError> {
        let outcome = self.drain(timeout);
        self.shared().lock().is_stopping = true;
        self.shared().work.notify_all();
        let thread = self.worker().thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        // After a timeout the thread may hang in a request; the program does not wait for it.
        if let (Some(thread), false) = (thread, matches!(outcome, Err(ExportError::Timeout { .. })))
        {
            let _ = thread.join();
        }
        outcome
    }

    fn dropped(&self) -> u64 {
        let state = self.shared().lock();
        state.overflow + state.lost
    }
}

/// Exports batches until stopped. A successful request may still have rejected spans, which `captured`
/// captures.
fn send_all(
    shared: &SharedQueue,
    config: BatchConfig,
    exporter: &impl SpanExporter,
    captured: &CapturedResponse,
    receiver: &str,
    failures: Failures,
) {
    let (mut has_warned, mut has_failed) = (false, false);
    while let Some(batch) = next_batch(shared, config) {
        let sent = batch.len() as u64;
        let (lost, reason) = match futures_executor::block_on(exporter.export(batch)) {
            Ok(()) => {
                let response = captured.take();
                // Warn immediately, because a service may run for weeks without a flush, but only
                // once, because every response may be the same.
                if response != PartialSuccess::default()
                    && !std::mem::replace(&mut has_warned, true)
                {
                    warn(&format!("{receiver} {response}"));
                }
                (response.rejected.min(sent), format!("it {response}"))
            }
            Err(error) => {
                let reason = format!("{error}; {ADVICE}");
                if failures == Failures::Printed && !std::mem::replace(&mut has_failed, true) {
                    let reason = Redaction::SECRETS.text(&reason);
                    warn(&format!("spans were not delivered to {receiver}: {reason}"));
                }
                (sent, reason)
            }
        };
        let mut state = shared.lock();
        state.in_flight = 0;
        if lost > 0 {
            state.lost += lost;
            state.last_error = reason;
        }
        drop(state);
        shared.progress.notify_all();
    }
}

/// Waits for a full batch, the batch delay or a flush. Returns `None` on shutdown.
fn next_batch(shared: &SharedQueue, config: BatchConfig) -> Option<Vec<SpanData>> {
    let BatchConfig { max_batch_size, delay, .. } = config;
    let mut state = shared.lock();
    let mut deadline = None;
    loop {
        if state.is_stopping && state.waiting.is_empty() {
            return None;
        }
        let is_urgent =
            state.is_urgent || state.is_stopping || state.waiting.len() >= max_batch_size;
        let now = Instant::now();
        if !state.waiting.is_empty() && (is_urgent || deadline.is_some_and(|due| due <= now)) {
            let count = state.waiting.len().min(max_batch_size);
            state.in_flight = count;
            return Some(state.waiting.drain(..count).collect());
        }
        // The delay counts from when the first span was seen waiting.
        if state.waiting.is_empty() {
            deadline = None;
        } else {
            deadline.get_or_insert(now + delay);
        }
        let left = deadline.map_or(IDLE, |due: Instant| due.saturating_duration_since(now));
        let waited = shared.work.wait_timeout(state, left);
        state = waited.unwrap_or_else(PoisonError::into_inner).0;
    }
}

#[cfg(test)]
mod tests {
    use opentelemetry::InstrumentationScope;
    use opentelemetry::trace::{SpanContext, SpanId, SpanKind, Status};
    use opentelemetry_sdk::error::OTelSdkResult;
    use opentelemetry_sdk::trace::{SpanEvents, SpanLinks};
    use std::time::SystemTime;

    use super::*;

    /// An exporter that signals each batch, then blocks until it is released.
    #[derive(Clone, Debug)]
    struct Gate {
        entered: mpsc::Sender<usize>,
        leave: Arc<Mutex<mpsc::Receiver<()>>>,
    }

    impl SpanExporter for Gate {
        async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
            self.entered.send(batch.len()).expect("the test listens");
            // A closed channel lets everything pass.
            let _ = self.leave.lock().expect("one user").recv();
            Ok(())
        }
    }

    fn span() -> SpanData {
        SpanData {
            span_context: SpanContext::empty_context(),
            parent_span_id: SpanId::INVALID,
            parent_span_is_remote: false,
            span_kind: SpanKind::Internal,
            name: "read".into(),
            start_time: SystemTime::UNIX_EPOCH,
            end_time: SystemTime::UNIX_EPOCH,
            attributes: Vec::new(),
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links: SpanLinks::default(),
            status: Status::Unset,
            instrumentation_scope: InstrumentationScope::default(),
        }
    }

    #[test]
    fn a_slow_receiver_fills_the_queue_and_the_rest_is_counted() {
        let config = BatchConfig::default();
        let BatchConfig { max_queue_size, max_batch_size, .. } = config;
        let (entered, batches) = mpsc::channel();
        let (release, leave) = mpsc::channel();
        let gate = Gate { entered, leave: Arc::new(Mutex::new(leave)) };
        let queue =
            ExportQueue::start("http://slow".to_owned(), config, Failures::Returned, || Ok(gate))
                .unwrap();
        (0..max_batch_size).for_each(|_| queue.accept(span()));
        assert_eq!(batches.recv(), Ok(max_batch_size), "the exporter blocks on the first batch");
        (0..max_queue_size + 10).for_each(|_| queue.accept(span()));
        assert_eq!(queue.dropped(), 10);
        let error = queue.flush(Duration::ZERO).unwrap_err();
        let waiting = (max_queue_size + max_batch_size) as u64;
        assert!(matches!(error, ExportError::Timeout { spans, .. } if spans == waiting), "{error}");
        drop(release);
        queue.shutdown(Duration::from_secs(60)).unwrap();
        assert_eq!(
            batches.try_iter().sum::<usize>(),
            max_queue_size,
            "the whole queue was delivered"
        );
        queue.accept(span());
        assert_eq!(queue.dropped(), 11, "spans are dropped after shutdown");
    }
}
