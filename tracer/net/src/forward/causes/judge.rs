//! Explains the last requests again and again, on a thread of its own, and keeps what it found for whoever
//! sends them on.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

use foldhash::fast::RandomState;
use tokio::sync::watch;

use super::reads::{self, Divided};
use super::window::Window;
use crate::forward::Ongoing;
use raftlens_analysis::explain::{
    Changed, Explainer, Pattern, Reason, ReasonKind, Settings, time_reasons,
};
use raftlens_model::assemble::Assembly;
use raftlens_model::{ArcStr, Span, SpanId, Status, TraceId, TraceSet};

/// A reason that no slow request has had for so long is over.
pub(super) const OVER_AFTER_NS: u64 = 60_000_000_000;
/// How long to rest after a look, at least.
const REST: Duration = Duration::from_millis(1_000);
/// The rest is so many times as long as the look, so that explaining takes a fourth of a processor.
const REST_TIMES: u32 = 3;
/// On a busy machine a look takes long by itself, and what waits for the next one adds up.
const LONGEST_REST: Duration = Duration::from_secs(5);
/// The least rest while as much as can be held waits for the next look.
const SHORT_REST: Duration = Duration::from_millis(100);

/// Why a request was slow, or failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::forward) struct Cause {
    /// `slow` or `failed`.
    pub(in crate::forward) verdict: &'static str,
    /// The service and name of what the request asked for.
    pub(in crate::forward) operation: String,
    /// What it is, in words that stay the same: an operation, or an attribute with its value.
    pub(in crate::forward) what: String,
    /// The kind of it, for programs.
    pub(in crate::forward) kind: &'static str,
    pub(in crate::forward) sentence: String,
    pub(in crate::forward) evidence: Vec<String>,
    /// The service in which the time went, or the fault began.
    pub(in crate::forward) service: String,
}

pub(super) type ByTrace<T> = HashMap<TraceId, T, RandomState>;

/// How far the last look went, and what it found.
#[derive(Clone, Debug, Default)]
pub(in crate::forward) struct Verdicts {
    /// Up to this batch of the window the requests were whole, and were looked at.
    pub(super) whole_to: u64,
    pub(in crate::forward) found: Arc<Found>,
}

/// What was found of the last requests.
#[derive(Debug, Default)]
pub(in crate::forward) struct Found {
    /// By the first span of a request; most requests have none.
    pub(super) causes: HashMap<SpanId, Arc<Cause>, RandomState>,
    /// Requests with a beginning.
    pub(super) requests: ByTrace<Judged>,
    /// What slow requests have in common now, the strongest reason first.
    pub(in crate::forward) ongoing: Vec<Ongoing>,
}

/// What was found of a request.
#[derive(Clone, Debug)]
pub(super) struct Judged {
    pub(super) verdict: Verdict,
    /// The service and the name of what was asked for.
    pub(super) operation: Arc<str>,
}

/// How a request went.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Usual,
    Slow,
    Failed,
}

impl Verdict {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Verdict::Usual => "usual",
            Verdict::Slow => "slow",
            Verdict::Failed => "failed",
        }
    }
}

/// The requests that are looked at, and what was found.
#[derive(Clone, Debug)]
pub(in crate::forward) struct Judging {
    window: Arc<Mutex<Window>>,
    verdicts: watch::Receiver<Verdicts>,
}

impl Judging {
    /// Looks until all that know of it are gone.
    ///
    /// `settle` is how long after the first part of a request the others are there.
    pub(in crate::forward) fn start(settle: Duration) -> std::io::Result<Judging> {
        let window = Arc::new(Mutex::new(Window::new(settle)));
        let (told, verdicts) = watch::channel(Verdicts::default());
        let looked_at = Arc::downgrade(&window);
        let look = move || look(&looked_at, &told);
        thread::Builder::new().name("raftlens-explain".to_owned()).spawn(look)?;
        Ok(Judging { window, verdicts })
    }

    /// A way to what is found that does not keep the thread going.
    pub(in crate::forward) fn watch(&self) -> watch::Receiver<Verdicts> {
        self.verdicts.clone()
    }

    pub(super) fn window(&self) -> MutexGuard<'_, Window> {
        self.window.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn verdicts(&self) -> Verdicts {
        self.verdicts.borrow().clone()
    }

    /// Whether nothing more will be found, since the thread has ended with a panic.
    pub(super) fn has_ended(&self) -> bool {
        self.verdicts.has_changed().is_err()
    }

    /// Comes back when there are new verdicts.
    pub(super) async fn changed(&mut self) {
        if self.verdicts.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

fn look(window: &Weak<Mutex<Window>>, told: &watch::Sender<Verdicts>) {
    while let Some(window) = window.upgrade() {
        let start = Instant::now();
        let now = window.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = now.whole_to() != told.borrow().whole_to;
        let view = is_new.then(|| now.view());
        let (whole_to, is_urgent) = (now.whole_to(), now.is_urgent);
        drop(now);
        drop(window);
        if let Some(view) = view {
            let found = Arc::new(judge(view.whole()));
            told.send_replace(Verdicts { whole_to, found });
        }
        let took = start.elapsed();
        thread::sleep(match is_urgent {
            true => SHORT_REST.max(took),
            false => (took * REST_TIMES).clamp(REST, LONGEST_REST),
        });
    }
}

/// Explains the requests of some batches.
fn judge(batches: Vec<TraceSet>) -> Found {
    let Divided { stores, others } = Divided::of(batches);
    let mut found = requests(others);
    reads::explain(stores, &mut found);
    found
}

/// Explains what services were asked for.
fn requests(batches: Vec<TraceSet>) -> Found {
    // They are in memory already, so the explainer may keep them whole.
    let settings = Settings { window_bytes: usize::MAX / 2, ..Settings::default() };
    let mut explainer = Explainer::new(settings);
    explainer.keep_requests();
    batches.into_iter().for_each(|it| explainer.add(it));
    let explained = explainer.finish();
    let Some(traces) = explained.whole else { return Found::default() };
    let reasons = explained.paths.reasons();
    let slow: HashSet<TraceId, RandomState> = reasons.slow_requests.iter().copied().collect();
    let mut reason_of: ByTrace<&Reason> = ByTrace::default();
    for reason in &reasons.reasons {
        for request in reason.requests.iter().filter(|it| slow.contains(it)) {
            // The strongest reason comes first.
            reason_of.entry(*request).or_insert(reason);
        }
    }
    let assembly = Assembly::new(&traces);
    let failed = failed_spans(&traces);
    let mut found = Found::default();
    let mut starts: ByTrace<u64> = ByTrace::default();
    let mut names: HashMap<(u32, ArcStr), Arc<str>, RandomState> = HashMap::default();
    for root in assembly.roots() {
        let Some(span) = traces.spans.get(root) else { continue };
        let verdict = if matches!(span.status, Status::Error(_)) {
            Verdict::Failed
        } else if slow.contains(&span.trace_id) {
            Verdict::Slow
        } else {
            Verdict::Usual
        };
        let cause = match verdict {
            Verdict::Failed => {
                let failed = failed.get(&span.trace_id).map_or(&[][..], Vec::as_slice);
                Some(of_failure(&traces, root, failed))
            }
            Verdict::Slow => of_slowness(&assembly, root, reason_of.get(&span.trace_id).copied()),
            Verdict::Usual => None,
        };
        let start = starts.entry(span.trace_id).or_insert(span.start_ns);
        *start = span.start_ns.min(*start);
        let operation = Arc::clone(
            names
                .entry((span.resource, span.name.clone()))
                .or_insert_with(|| operation_of(&traces, span).into()),
        );
        let judged = found.requests.entry(span.trace_id);
        let judged = judged.or_insert(Judged { verdict, operation });
        judged.verdict = judged.verdict.max(verdict);
        if let Some(cause) = cause {
            found.causes.insert(span.span_id, Arc::new(cause));
        }
    }
    found.ongoing = ongoing(&reasons.reasons, &slow, &starts);
    found
}

/// The reasons that slow requests still have, as seen from the last request. What most requests of a
/// stronger reason have as well is the same seen from elsewhere, and not told again.
fn ongoing(
    reasons: &[Reason],
    slow: &HashSet<TraceId, RandomState>,
    starts: &ByTrace<u64>,
) -> Vec<Ongoing> {
    let Some(now_ns) = starts.values().max() else { return Vec::new() };
    let mut told: HashSet<TraceId, RandomState> = HashSet::default();
    let mut since = |reason: &Reason| {
        let requests = reason.requests.iter().filter(|it| slow.contains(it));
        let known = requests.clone().filter(|it| told.contains(it)).count();
        let is_known = known * 2 > requests.clone().count();
        let starts = requests.clone().filter_map(|it| starts.get(it));
        let (first, last) = (starts.clone().min()?, starts.max()?);
        if is_known || now_ns.saturating_sub(*last) > OVER_AFTER_NS {
            return None;
        }
        told.extend(requests);
        // Since when is said by whoever tells it.
        let when = reason.changed.as_ref().and_then(Changed::when);
        let rest = when.and_then(|it| reason.sentence.strip_prefix(&format!("{it}, ")));
        let since_ns = reason.changed.as_ref().and_then(|it| it.since_ns);
        Some(Ongoing {
            cause: reason.what.clone(),
            sentence: rest.unwrap_or(&reason.sentence).to_owned(),
            since_ns: since_ns.unwrap_or(*first),
        })
    };
    reasons.iter().filter_map(&mut since).collect()
}

/// The spans of each trace that failed.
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
    resource.and_then(|it| it.service_name()).unwrap_or("")
}

/// The service and the name of a span.
pub(super) fn operation_of(traces: &TraceSet, span: &Span) -> String {
    format!("{} {}", service_of(traces, span), span.name).trim_start().to_owned()
}

/// What the request shares with other slow ones, or else what most of its own time went to.
fn of_slowness(
    assembly: &Assembly<'_, TraceSet>,
    root: usize,
    reason: Option<&Reason>,
) -> Option<Cause> {
    let traces = assembly.traces();
    let operation = operation_of(traces, traces.spans.get(root)?);
    let own = time_reasons(assembly, root).into_iter().next();
    let place = own.as_ref().and_then(|it| traces.spans.get(it.span));
    // These name their service, wherever this one request spent most.
    let is_service = |it: &&Reason| {
        matches!(it.kind, ReasonKind::Changed | ReasonKind::Pattern(Pattern::Standstill))
    };
    let named = reason.filter(is_service).map(|it| &*it.what);
    let named =
        named.filter(|name| traces.resources.iter().any(|it| it.service_name() == Some(name)));
    let service = named.or(place.map(|it| service_of(traces, it))).unwrap_or_default().to_owned();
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

/// The span that failed first made the others fail: of those that ended together, the last to begin.
fn of_failure(traces: &TraceSet, root: usize, failed: &[usize]) -> Cause {
    let spans = failed.iter().filter_map(|at| traces.spans.get(*at));
    let first = spans.min_by_key(|it| (it.end_ns, u64::MAX - it.start_ns));
    let operation = |span: &Span| operation_of(traces, span);
    let what = first.map(operation).unwrap_or_default();
    let message = match first.map(|it| &it.status) {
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
        service: first.map(|it| service_of(traces, it).to_owned()).unwrap_or_default(),
    }
}
