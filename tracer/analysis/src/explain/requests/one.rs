//! Why one request took its time, from its spans alone: the patterns in it, and the operation that
//! most of it was spent in.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use serde::Serialize;

use super::patterns::{Found, Pattern, patterns};
use super::reasons::{ReasonKind, timer};
use super::request::{Request, handed_over_ns};
use super::words::{Told, known_timer};
use crate::explain::critical_path::{CriticalPath, Doing, request_path};
use raftlens_model::assemble::Assembly;
use raftlens_model::called_names::is_method;
use raftlens_model::duration::write_duration;
use raftlens_model::operation_names::shape;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::{SpanSet, SpanView};
use raftlens_model::{ArcStr, SpanKind};

/// An operation that takes this part of the time itself is named.
const OWN_MIN: f64 = 0.3;
/// A pattern that takes this part of the time is named.
const PATTERN_MIN: f64 = 0.2;
/// So many reasons are told.
const REASONS_MAX: usize = 6;

/// Where time of one request went, and why.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct TimeReason {
    /// What it is about.
    pub kind: ReasonKind,
    /// The operation, as `payment POST bank`.
    pub what: String,
    /// The span: an index into the set's spans.
    pub span: usize,
    /// Time on the critical path that it accounts for, in nanoseconds.
    pub ns: u64,
    /// The same as a part of the request's time.
    pub share: f64,
    /// The reason in a sentence.
    pub sentence: String,
    /// What it rests on, a line each.
    pub evidence: Vec<String>,
}

/// Names of operations that serve one look at some spans.
#[derive(Default)]
pub(crate) struct Names {
    ids: HashMap<(ArcStr, ArcStr), u32, RandomState>,
}

impl Names {
    fn id<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, span: usize) -> u32 {
        let spans = assembly.traces();
        let Some(view) = spans.view(span) else { return u32::MAX };
        let service = service_of(spans, view.resource());
        let name = operation_of(assembly, span);
        let name = shape(&name).map_or(name, Into::into);
        let next = self.ids.len() as u32;
        *self.ids.entry((service.into(), name)).or_insert(next)
    }
}

pub(crate) fn service_of<S: SpanSet>(spans: &S, resource: u32) -> &str {
    let resource = spans.resources().get(resource as usize);
    resource.and_then(|it| it.service_name()).unwrap_or("")
}

/// The name of a span's operation; where a client's says the method alone, that of what it called.
pub(crate) fn operation_of<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize) -> ArcStr {
    let spans = assembly.traces();
    let Some(view) = spans.view(span) else { return ArcStr::new() };
    let name = view.operation();
    if view.kind() != SpanKind::Client || !is_method(&name) {
        return name;
    }
    let mut called = assembly.children(span).iter().filter_map(|it| spans.view(*it));
    called.find(|it| it.kind() == SpanKind::Server).map_or(name, |it| it.name().clone())
}

/// `payment POST bank`.
pub(crate) fn label_of<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize) -> String {
    let spans = assembly.traces();
    let Some(view) = spans.view(span) else { return String::new() };
    let service = service_of(spans, view.resource());
    let name = operation_of(assembly, span);
    if service.is_empty() { name.to_string() } else { format!("{service} {name}") }
}

/// Why the request that begins at span `root` took its time, the most of it first.
pub fn time_reasons<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> Vec<TimeReason> {
    let (path, _) = request_path(assembly, root);
    let mut request = Request::new(assembly, &path);
    let mut names = Names::default();
    for below in &mut request.spans {
        below.operation = names.id(assembly, below.span);
    }
    let whole_ns = request.duration_ns.max(1) as f64;
    let mut found: Vec<TimeReason> = Vec::new();
    let mut before_queries = Vec::new();
    for pattern in patterns(assembly, &request, &path) {
        // Of one request nobody knows whether it worked or waited before it called.
        let is_told = pattern.pattern != Pattern::BeforeFirstCall;
        if !is_told {
            before_queries.extend(request.spans.get(pattern.at).map(|it| (it.span, pattern.ns)));
        }
        if is_told && pattern.ns as f64 >= whole_ns * PATTERN_MIN {
            found.push(of_pattern(assembly, &request, &pattern));
        }
    }
    let own = request.spans.iter().max_by_key(|below| below.own_ns);
    if let Some(most) = own.filter(|it| it.own_ns as f64 >= whole_ns * OWN_MIN) {
        let is_told = found.iter().any(|it| it.span == most.span && it.ns > most.own_ns / 2);
        if !is_told {
            let is_wait = |(span, ns): &(usize, u64)| *span == most.span && *ns > most.own_ns / 2;
            let is_before_query = before_queries.iter().any(is_wait);
            let own = own_time(assembly, &path, most.span, most.own_ns, is_before_query);
            found.push(own);
        }
    }
    found.order_by_key(|it| std::cmp::Reverse(it.ns));
    found.truncate(REASONS_MAX);
    found
}

fn of_pattern<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    request: &Request,
    found: &Found,
) -> TimeReason {
    let span = request.spans.get(found.at).map_or(0, |below| below.span);
    let what = label_of(assembly, span);
    let told = Told {
        pattern: found.pattern,
        what: &what,
        calls: found.calls as u64,
        others_ns: found.others_ns,
        ns: found.ns,
        to: found.to.as_deref(),
    };
    let mut sentence = told.sentence();
    let mut evidence = Vec::new();
    if found.pattern == Pattern::CallsInSequence {
        // One request alone cannot show whether they need each other.
        sentence = format!(
            "{what} makes {} calls one after another: at the same time they would take {} less, if \
             none needs the answer of another",
            found.calls,
            write_duration(found.ns)
        );
    }
    if found.pattern == Pattern::OnTheWay {
        evidence.extend(may_be_timer(found.ns));
    }
    if let Some(gap) = &found.gap {
        sentence = format!("{what}: {} {}", write_duration(found.ns), gap.words());
        evidence.extend(gap.holder().map(|holder| format!("held by {holder}")));
    }
    TimeReason {
        kind: ReasonKind::Pattern(found.pattern),
        span,
        ns: found.ns,
        share: found.ns as f64 / request.duration_ns.max(1) as f64,
        sentence,
        evidence,
        what,
    }
}

/// Time in which an operation waited for nothing that was recorded.
fn own_time<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    path: &CriticalPath,
    span: usize,
    own_ns: u64,
    is_before_query: bool,
) -> TimeReason {
    let what = label_of(assembly, span);
    let share = own_ns as f64 / path.duration_ns().max(1) as f64;
    let view = assembly.traces().view(span);
    let has_failed = view.is_some_and(SpanView::has_failed);
    let failed = match view.and_then(SpanView::failure) {
        Some(said) => format!(", and failed: {said}"),
        None if has_failed => ", and failed".to_owned(),
        None => String::new(),
    };
    let is_cold = [span, path.root].into_iter().filter_map(|it| assembly.traces().view(it));
    let why = match is_cold.into_iter().any(SpanView::is_cold_start) {
        true => ": a cold start, which loads the function first",
        // Nothing recorded says whether it worked or waited.
        false if is_before_query => {
            ", most of it before its first call, as when it waits for a connection of the pool"
        }
        false => "",
    };
    let waited_ns = handed_over_ns(path, span, (0, u64::MAX));
    let had_not_begun = waited_ns > own_ns / 2;
    let sentence = match missing_call(assembly, span, own_ns) {
        Some((called, ns)) => format!(
            "{what} waited for {}, which took {}; the span between them is missing",
            label_of(assembly, called),
            write_duration(ns)
        ),
        None if had_not_begun => {
            format!("{what} began {} after what led to it had ended", write_duration(waited_ns))
        }
        None => format!(
            "{what} itself took {}, {:.0} % of the time{why}{failed}",
            write_duration(own_ns),
            share * 100.0
        ),
    };
    let mut evidence: Vec<String> = match assembly.children(span) {
        _ if had_not_begun => vec!["it may have lain in a queue, or waited for a timer".to_owned()],
        [] if is_client(assembly, span) => vec!["what it called recorded nothing".to_owned()],
        [] => vec!["it called nothing that was recorded".to_owned()],
        _ => longest_own(assembly, path, span).into_iter().collect(),
    };
    evidence.extend(may_be_timer(own_ns).filter(|_| !has_failed && !had_not_begun));
    TimeReason {
        kind: ReasonKind::SlowOperation,
        what,
        span,
        ns: own_ns,
        share,
        sentence,
        evidence,
    }
}

/// What waits for so long is told as a possibility: one request alone does not show that others do, too.
fn may_be_timer(ns: u64) -> Option<String> {
    let (who, look) = known_timer(timer::timer_of(ns)?)?;
    Some(format!("{who}: {look}"))
}

/// What ran for most of a span's own time in the same trace, and was called by a span that is not there.
fn missing_call<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    span: usize,
    own_ns: u64,
) -> Option<(usize, u64)> {
    let spans = assembly.traces();
    let caller = spans.view(span)?;
    // A request that began elsewhere may be beside this one.
    if caller.parent_span_id().is_some() && assembly.roots().any(|root| root == span) {
        return None;
    }
    let orphans = assembly.roots().filter_map(|root| {
        let view = spans.view(root)?;
        let is_inside = view.start_ns() >= caller.start_ns() && view.end_ns() <= caller.end_ns();
        let is_orphan = view.parent_span_id().is_some() && view.trace_id() == caller.trace_id();
        (is_inside && is_orphan).then(|| (root, view.duration_ns()))
    });
    orphans.max_by_key(|(_, ns)| *ns).filter(|(_, ns)| *ns > own_ns / 2)
}

/// Whether the span is a call of another process.
fn is_client<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize) -> bool {
    let kind = assembly.traces().view(span).map(SpanView::kind);
    matches!(kind, Some(SpanKind::Client | SpanKind::Producer))
}

/// The longest time that a span itself ran, between which two of its calls.
fn longest_own<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    path: &CriticalPath,
    span: usize,
) -> Option<String> {
    let own = |at: &usize| {
        path.steps.get(*at).is_some_and(|it| it.span == span && it.doing == Doing::Running)
    };
    let at = (0..path.steps.len()).filter(own).max_by_key(|at| path.steps[*at].duration_ns())?;
    let time = write_duration(path.steps[at].duration_ns());
    let name = |at: Option<usize>| {
        let step = at.and_then(|at| path.steps.get(at)).filter(|it| it.span != span)?;
        Some(operation_of(assembly, step.span))
    };
    Some(match (name(at.checked_sub(1)), name(Some(at + 1))) {
        (Some(before), Some(after)) => format!("{time} of it between {before} and {after}"),
        (Some(before), None) => format!("{time} of it after {before}"),
        (None, Some(after)) => format!("{time} of it before {after}"),
        (None, None) => return None,
    })
}
