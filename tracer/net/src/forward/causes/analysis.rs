//! A background thread that periodically analyses recent requests and publishes the results to the
//! sender.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

use foldhash::fast::RandomState;
use tokio::sync::watch;

use super::reads;
use super::window::Window;
use crate::forward::Ongoing;
use raftlens_analysis::explain::{
    Explainer, Pattern, Reason, ReasonKind, Settings, is_store_work, time_reasons,
};
use raftlens_model::assemble::Assembly;
use raftlens_model::{ArcStr, Span, SpanId, Status, TraceId, TraceSet};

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
#[derive(Clone, Debug, PartialEq, Eq)]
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
    let mut explainer = Explainer::in_memory(Settings::default());
    batches.into_iter().for_each(|batch| explainer.add(batch));
    let explained = explainer.finish();
    let verdicts = explained.verdicts();
    let has_store = explained.reads.count() + explained.writes.count() > 0;
    let Some(traces) = explained.whole else { return Found::default() };
    let reasons = explained.paths.reasons();
    let slow: HashSet<TraceId, RandomState> = reasons.slow_requests.iter().copied().collect();
    let mut reason_of: ByTrace<&Reason> = ByTrace::default();
    for reason in &reasons.reasons {
        for request in reason.requests.iter().filter(|id| slow.contains(id)) {
            // The strongest reason comes first.
            reason_of.entry(*request).or_insert(reason);
        }
    }
    let assembly = Assembly::new(&traces);
    let failed = failed_spans(&traces);
    let mut found = Found::default();
    let mut starts: ByTrace<u64> = ByTrace::default();
    let mut names: HashMap<(u32, ArcStr), Arc<str>, RandomState> = HashMap::default();
    let (of_stores, requests): (Vec<_>, Vec<_>) =
        assembly.roots().partition(|root| has_store && is_store_work(&assembly, *root));
    for root in requests {
        let Some(span) = traces.spans.get(root) else { continue };
        let verdict = if matches!(span.status, Status::Error(_)) {
            Verdict::Failed
        } else if slow.contains(&span.trace_id) {
            Verdict::Slow
        } else {
            Verdict::Normal
        };
        let cause = match verdict {
            Verdict::Failed => {
                let failed = failed.get(&span.trace_id).map_or(&[][..], Vec::as_slice);
                Some(failure_cause(&traces, root, failed))
            }
            Verdict::Slow => latency_cause(&assembly, root, reason_of.get(&span.trace_id).copied()),
            Verdict::Normal => None,
        };
        let start = starts.entry(span.trace_id).or_insert(span.start_ns);
        *start = span.start_ns.min(*start);
        let operation = Arc::clone(
            names
                .entry((span.resource, span.name.clone()))
                .or_insert_with(|| operation_of(&traces, span).into()),
        );
        let classified = found.requests.entry(span.trace_id);
        let classified = classified.or_insert(Classified {
            verdict,
            operation,
            trace_state: span.trace_state.clone(),
        });
        classified.verdict = classified.verdict.max(verdict);
        if let Some(cause) = cause {
            found.causes.insert(span.span_id, Arc::new(cause));
        }
    }
    found.ongoing = ongoing(&reasons.reasons, &slow, &starts);
    reads::add(&assembly, &verdicts, &mut found);
    // The background work of Raft threads.
    for span in of_stores.into_iter().filter_map(|root| traces.spans.get(root)) {
        let has_failed = matches!(span.status, Status::Error(_));
        let verdict = if has_failed { Verdict::Failed } else { Verdict::Normal };
        found.requests.entry(span.trace_id).or_insert_with(|| Classified {
            verdict,
            operation: operation_of(&traces, span).into(),
            trace_state: span.trace_state.clone(),
        });
    }
    found
}

/// Findings that are still active as of the latest request. A finding whose requests are mostly
/// covered by a stronger one is a duplicate and is skipped.
fn ongoing(
    reasons: &[Reason],
    slow: &HashSet<TraceId, RandomState>,
    starts: &ByTrace<u64>,
) -> Vec<Ongoing> {
    let Some(now_ns) = starts.values().max() else { return Vec::new() };
    let mut covered: HashSet<TraceId, RandomState> = HashSet::default();
    let mut since = |reason: &Reason| {
        let requests = reason.requests.iter().filter(|id| slow.contains(id));
        let known = requests.clone().filter(|id| covered.contains(id)).count();
        let is_known = known * 2 > requests.clone().count();
        let starts = requests.clone().filter_map(|id| starts.get(id));
        let (first, last) = (starts.clone().min()?, starts.max()?);
        if is_known || now_ns.saturating_sub(*last) > RESOLVED_AFTER_NS {
            return None;
        }
        covered.extend(requests);
        let since_ns = reason.changed.as_ref().and_then(|change| change.since_ns);
        Some(Ongoing {
            cause: reason.what.clone(),
            sentence: reason.sentence.clone(),
            since_ns: since_ns.unwrap_or(*first),
        })
    };
    reasons.iter().filter_map(&mut since).collect()
}

/// Indices of the failed spans of each trace.
fn failed_spans(traces: &TraceSet) -> ByTrace<Vec<usize>> {
    let mut places: ByTrace<Vec<usize>> = ByTrace::default();
    for (at, span) in traces.spans.iter().enumerate() {
        if matches!(span.status, Status::Error(_)) {
            places.entry(span.trace_id).or_default().push(at);
        }
    }
    places
}

pub(super) fn service_of<'a>(traces: &'a TraceSet, span: &Span) -> &'a str {
    let resource = traces.resources.get(span.resource as usize);
    resource.and_then(|resource| resource.service_name()).unwrap_or("")
}

/// The service and the name of a span.
pub(super) fn operation_of(traces: &TraceSet, span: &Span) -> String {
    format!("{} {}", service_of(traces, span), span.name).trim_start().to_owned()
}

/// The cause of a slow request: the finding it shares with other slow requests, or else its own
/// largest time contributor.
fn latency_cause(
    assembly: &Assembly<'_, TraceSet>,
    root: usize,
    reason: Option<&Reason>,
) -> Option<Cause> {
    let traces = assembly.traces();
    let operation = operation_of(traces, traces.spans.get(root)?);
    let own = time_reasons(assembly, root).into_iter().next();
    let place = own.as_ref().and_then(|own| traces.spans.get(own.span));
    // These findings name their service, regardless of where this request spent most time.
    let is_service = |reason: &&Reason| {
        matches!(reason.kind, ReasonKind::Changed | ReasonKind::Pattern(Pattern::Standstill))
    };
    let named = reason.filter(is_service).map(|reason| &*reason.what);
    let named = named.filter(|name| {
        traces.resources.iter().any(|resource| resource.service_name() == Some(name))
    });
    let service =
        named.or(place.map(|span| service_of(traces, span))).unwrap_or_default().to_owned();
    let (kind, what, sentence, mut evidence) = match (reason, &own) {
        (Some(it), _) => (it.kind, &it.what, &it.sentence, it.evidence.clone()),
        (None, Some(it)) => (it.kind, &it.what, &it.sentence, it.evidence.clone()),
        (None, None) => return None,
    };
    if let (Some(_), Some(own)) = (reason, &own) {
        evidence.push(format!("this request: {}", own.sentence));
    }
    Some(Cause {
        verdict: Verdict::Slow.as_str(),
        operation,
        what: what.clone(),
        kind: kind.as_str(),
        sentence: sentence.clone(),
        evidence,
        service,
    })
}

/// Blames the failed span that ended first; on a tie, the one that started last.
fn failure_cause(traces: &TraceSet, root: usize, failed: &[usize]) -> Cause {
    let spans = failed.iter().filter_map(|at| traces.spans.get(*at));
    let first = spans.min_by_key(|span| (span.end_ns, u64::MAX - span.start_ns));
    let operation = |span: &Span| operation_of(traces, span);
    let what = first.map(operation).unwrap_or_default();
    let message = match first.map(|span| &span.status) {
        Some(Status::Error(message)) if !message.is_empty() => format!(": {message}"),
        _ => String::new(),
    };
    Cause {
        verdict: Verdict::Failed.as_str(),
        operation: traces.spans.get(root).map(operation).unwrap_or_default(),
        sentence: format!("{what} failed{message}"),
        what,
        kind: "failure",
        evidence: Vec::new(),
        service: first.map(|span| service_of(traces, span).to_owned()).unwrap_or_default(),
    }
}
