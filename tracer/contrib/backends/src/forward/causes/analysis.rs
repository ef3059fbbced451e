//! A background thread that periodically analyses recent requests and publishes the results to the
//! sender.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::analysis::backend::detect;
use raftlens_analysis::{Analysis, Options};
use raftlens_model::{ArcStr, Span, SpanId, TraceId, TraceSet};
use tokio::sync::watch;

use super::window::Window;
use crate::forward::Ongoing;

/// A finding is resolved when no slow request has had it for this long, in nanoseconds.
pub(super) const RESOLVED_AFTER_NS: u64 = 60_000_000_000;
/// Minimum sleep between analysis passes.
const MIN_SLEEP: Duration = Duration::from_millis(1_000);
/// Ratio of sleep time to pass duration, which limits the analysis to 25% of one core.
const SLEEP_RATIO: u32 = 3;
/// Maximum sleep: on a busy machine passes are slow anyway, and the backlog grows.
const MAX_SLEEP: Duration = Duration::from_secs(5);
/// Minimum sleep while the buffer is full and waiting for the next pass.
const URGENT_SLEEP: Duration = Duration::from_millis(100);

/// The cause of a slow or failed request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::forward) struct Cause {
    /// `slow` or `failed`.
    pub(in crate::forward) verdict: &'static str,
    /// Service and name of the request's root span.
    pub(in crate::forward) operation: String,
    /// Stable identifier of the cause: an operation, or an attribute with its value.
    pub(in crate::forward) what: String,
    /// Machine-readable kind of cause.
    pub(in crate::forward) kind: &'static str,
    pub(in crate::forward) sentence: String,
    pub(in crate::forward) evidence: Vec<String>,
    /// The service where the time was spent or the failure originated.
    pub(in crate::forward) service: String,
}

pub(super) type ByTrace<T> = HashMap<TraceId, T, RandomState>;

/// Progress and results of the latest analysis pass.
#[derive(Clone, Debug, Default)]
pub(in crate::forward) struct Verdicts {
    /// Number of the last batch whose traces were complete and analysed.
    pub(super) complete_to: u64,
    pub(in crate::forward) found: Arc<Found>,
}

/// Analysis results for recent requests.
#[derive(Debug, Default)]
pub(in crate::forward) struct Found {
    /// Causes by root span ID; most requests have none.
    pub(super) causes: HashMap<SpanId, Arc<Cause>, RandomState>,
    /// Requests whose root span was seen.
    pub(super) requests: ByTrace<Classified>,
    /// Current findings about slow requests, strongest first.
    pub(in crate::forward) ongoing: Vec<Ongoing>,
}

/// Classification of one request.
#[derive(Clone, Debug)]
pub(super) struct Classified {
    pub(super) verdict: Verdict,
    /// Service and name of the root span.
    pub(super) operation: Arc<str>,
    /// W3C `tracestate` of the root span.
    pub(super) trace_state: ArcStr,
}

/// Outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Normal,
    Slow,
    Failed,
}

impl Verdict {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Verdict::Normal => "usual",
            Verdict::Slow => "slow",
            Verdict::Failed => "failed",
        }
    }
}

/// Handle to the analysis thread's window and results.
#[derive(Clone, Debug)]
pub(in crate::forward) struct AnalysisThread {
    window: Arc<Mutex<Window>>,
    verdicts: watch::Receiver<Verdicts>,
}

impl AnalysisThread {
    /// Starts the analysis thread, which runs until the handle is dropped.
    ///
    /// `settle` is the time allowed for the rest of a trace to arrive after its first part.
    pub(in crate::forward) fn start(settle: Duration) -> std::io::Result<AnalysisThread> {
        let window = Arc::new(Mutex::new(Window::new(settle)));
        let (results, verdicts) = watch::channel(Verdicts::default());
        let shared = Arc::downgrade(&window);
        let body = move || run(&shared, &results);
        thread::Builder::new().name("raftlens-explain".to_owned()).spawn(body)?;
        Ok(AnalysisThread { window, verdicts })
    }

    /// Subscribes to the results without keeping the thread alive.
    pub(in crate::forward) fn watch(&self) -> watch::Receiver<Verdicts> {
        self.verdicts.clone()
    }

    pub(super) fn window(&self) -> MutexGuard<'_, Window> {
        self.window.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn verdicts(&self) -> Verdicts {
        self.verdicts.borrow().clone()
    }

    /// Whether the thread has panicked, so that no more results will come.
    pub(super) fn has_ended(&self) -> bool {
        self.verdicts.has_changed().is_err()
    }

    /// Waits for new results.
    pub(super) async fn changed(&mut self) {
        if self.verdicts.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

fn run(window: &Weak<Mutex<Window>>, results: &watch::Sender<Verdicts>) {
    while let Some(window) = window.upgrade() {
        let start = Instant::now();
        let now = window.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = now.complete_to() != results.borrow().complete_to;
        let view = is_new.then(|| now.view());
        let (complete_to, is_urgent) = (now.complete_to(), now.is_urgent);
        drop(now);
        drop(window);
        if let Some(view) = view {
            let found = Arc::new(analyse(view.complete_traces()));
            results.send_replace(Verdicts { complete_to, found });
        }
        let took = start.elapsed();
        thread::sleep(match is_urgent {
            true => URGENT_SLEEP.max(took),
            false => (took * SLEEP_RATIO).clamp(MIN_SLEEP, MAX_SLEEP),
        });
    }
}

/// Analyses the requests in `batches`.
pub(super) fn analyse(batches: Vec<TraceSet>) -> Found {
    let options = Options::embedded();
    super::found::found(&Analysis::from_totals(detect(batches, &options), &options))
}

pub(super) fn service_of<'a>(traces: &'a TraceSet, span: &Span) -> &'a str {
    let resource = traces.resources.get(span.resource as usize);
    resource.and_then(|resource| resource.service_name()).unwrap_or("")
}

/// The service and the name of a span.
pub(super) fn operation_of(traces: &TraceSet, span: &Span) -> String {
    format!("{} {}", service_of(traces, span), span.name).trim_start().to_owned()
}
