//! Explains one request from its own spans: its patterns, and the span with the most self time.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_model::assemble::Assembly;
use raftlens_model::duration::write_duration;
use raftlens_model::operation_names::shape;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, SpanKind, TraceSet};

use super::detect;
use super::detect::timers::timeout_of;
use super::extract::busy_time::SelfTime;
use super::extract::row::{Detail, Label, Pauses, Row};
use super::extract::tree::Request;
use super::one_run::name_largest_steps;
use super::render::advice;
use super::render::patterns::{Callee, pattern_help, pattern_sentence, timeout_help};
use crate::account::critical_path::{
    CriticalPath, StepKind, recorded_path, request_path, whole_path,
};
use crate::account::raft::attribution::{is_store_work, reads_and_writes};
use crate::account::waits::{self, InferredWait};
use crate::prepare::names::{component_of, label_of, operation_of, service_of};
use crate::results::confidence::Confidence;
use crate::results::finding::{Basis, Component, Finding, Part, Pattern, ReasonKind, ShareOf};
use crate::results::one_request::TimeReason;
use crate::stats::significance::Counts;
use crate::tuning::TUNING;

/// Most reasons for one request.
const REASONS_MAX: usize = 6;

impl TimeReason {
    /// Returns a short term for reports, as [`Finding::label`] is.
    pub fn label(&self) -> &'static str {
        match self.kind {
            ReasonKind::Pattern(pattern) => pattern.label(),
            ReasonKind::Pause => "pause",
            _ => "self time",
        }
    }

    /// Returns what to check next.
    pub fn help(&self) -> Option<&'static str> {
        self.help
    }
}

/// Returns why the request that starts at span `root` took its time, the largest share first.
pub fn time_reasons<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> Vec<TimeReason> {
    let spans = assembly.traces();
    let (mut path, _) = recorded_path(assembly, root);
    let waits = waits::follow(assembly, &mut path);
    let mut request = Request::new(assembly, &path).with_waits(waits);
    let mut ids: HashMap<(&str, ArcStr), u32, RandomState> = HashMap::default();
    for node in &mut request.spans {
        let service = spans.view(node.span).map_or("", |view| service_of(spans, view.resource()));
        let (name, next) = (operation_of(assembly, node.span), ids.len() as u32);
        node.operation =
            *ids.entry((service, shape(&name).map_or(name, Into::into))).or_insert(next);
    }
    let mut row = Row::new(assembly, (&request, &path), &[]);
    detect::label(&mut row, &detect::PER_REQUEST);
    // Only other requests can show that calls do not depend on each other.
    row.labels.retain(|label| label.pattern != Pattern::CallsInSequence);

    let least_ns = (2 * row.least_label_ns()).max(1);
    // One request cannot show whether the time before a query was work or a wait, and work after
    // the response is not its time.
    let (gaps, labels): (Vec<&Label>, Vec<&Label>) = (row.labels.iter())
        .filter(|label| label.ns >= least_ns && label.ns <= request.duration_ns)
        .partition(|label| label.pattern == Pattern::BeforeFirstCall);
    let mut found: Vec<TimeReason> = labels
        .into_iter()
        .filter_map(|label| explain_label(assembly, (&request, &row), label))
        .collect();

    if let Some(most) = most_self_time(&request, &found) {
        let node = &request.spans[most.longest];
        let is_before_query =
            gaps.iter().any(|gap| gap.call as usize == most.longest && gap.ns > node.own_ns / 2);
        let reason = self_time(assembly, &path, (node.span, node.own_ns), is_before_query);
        let all = request.spans.iter().filter(|other| other.operation == node.operation).count();
        found.push(with_other_calls(reason, &most, all, request.duration_ns));
    }
    let longest = row.pauses.iter().max_by_key(|pauses| pauses.ns);
    found.extend(longest.and_then(|pauses| pause(assembly, &request, pauses)));

    for reason in &mut found {
        let is_during = |wait: &&InferredWait| {
            path.steps
                .iter()
                .any(|step| step.span == reason.span && wait.time_ns.contains(&step.from_ns))
        };
        let is_peer = |wait: &&InferredWait| {
            assembly.descendants(wait.work).iter().any(|at| label_of(assembly, *at) == reason.what)
        };
        let wait = request.waits.iter().find(is_during).or(request.waits.first().filter(is_peer));
        reason.inferred = wait.map(|wait| wait.describe(assembly));
        reason.evidence.extend(reason.inferred.clone());
    }

    found.order_by_key(|reason| std::cmp::Reverse(reason.ns));
    found.truncate(REASONS_MAX);
    found
}

/// Describes the pauses between two operations, if they are much of the request.
fn pause<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    request: &Request,
    pauses: &Pauses,
) -> Option<TimeReason> {
    let share = pauses.ns as f64 / request.duration_ns.max(1) as f64;
    if share < TUNING.self_time_share {
        return None;
    }

    let [previous, span] = pauses.around_longest.map(|at| request.spans[at].span);
    let [previous, what] = [previous, span].map(|span| label_of(assembly, span));
    let (total, percent) = (write_duration(pauses.ns), share * 100.0);
    let mut sentence = format!("{total} ({percent:.0}%) pass between {previous} and {what}");
    if pauses.count > 1 {
        let longest = write_duration(pauses.longest_ns);
        sentence += &format!(", in {} pauses of up to {longest}", pauses.count);
    }

    Some(TimeReason {
        kind: ReasonKind::Pause,
        what,
        span,
        ns: pauses.ns,
        peers_ns: 0,
        inferred: None,
        is_sum: false,
        share,
        sentence,
        evidence: Vec::new(),
        help: Some(advice::PAUSE),
    })
}

/// The self time of one operation on a critical path.
#[derive(Clone, Copy)]
struct OperationTime {
    ns: u64,
    calls: usize,
    /// The index in the request of its call with the most self time.
    longest: usize,
}

/// Returns the operation with the most self time, if that is much and no pattern explains it.
fn most_self_time(request: &Request, patterns: &[TimeReason]) -> Option<OperationTime> {
    let mut operations: BTreeMap<u32, OperationTime> = BTreeMap::new();
    for (at, node) in request.spans.iter().enumerate().filter(|(_, node)| node.own_ns > 0) {
        let time = operations.entry(node.operation).or_insert(OperationTime {
            ns: 0,
            calls: 0,
            longest: at,
        });
        time.ns += node.own_ns;
        time.calls += 1;
        if node.own_ns >= request.spans[time.longest].own_ns {
            time.longest = at;
        }
    }

    // A pattern states the sum of its calls itself.
    let mut most = operations.into_values().max_by_key(|time| time.ns)?;
    let is_sum = |reason: &TimeReason| {
        reason.kind != ReasonKind::Pattern(Pattern::Queue) && reason.ns > most.ns / 2
    };
    if patterns.iter().any(is_sum) || request.spans[most.longest].own_ns > most.ns / 10 * 9 {
        let (longest, node) =
            request.spans.iter().enumerate().max_by_key(|(_, node)| node.own_ns)?;
        most = OperationTime { ns: node.own_ns, calls: 1, longest };
    }

    let span = request.spans[most.longest].span;
    let is_explained = patterns.iter().any(|reason| reason.span == span && reason.ns > most.ns / 2);
    (most.ns as f64 >= request.duration_ns as f64 * TUNING.self_time_share && !is_explained)
        .then_some(most)
}

/// Extends the reason about one span to all calls of its operation on the critical path. The request
/// has `recorded` of them.
fn with_other_calls(
    mut reason: TimeReason,
    all: &OperationTime,
    recorded: usize,
    request_ns: u64,
) -> TimeReason {
    if all.calls == 1 {
        return reason;
    }

    reason.is_sum = true;
    (reason.ns, reason.share) = (all.ns, all.ns as f64 / request_ns.max(1) as f64);
    let scope = if all.calls < recorded { " on the critical path" } else { "" };
    let sentence = format!(
        "{} has {} of self time ({:.0}%) in {} calls{scope}",
        reason.what,
        write_duration(all.ns),
        reason.share * 100.0,
        all.calls
    );
    let longest = std::mem::replace(&mut reason.sentence, sentence);
    reason.evidence.insert(0, longest.replacen(&reason.what, "the longest", 1));
    reason
}

/// Returns where a failed request failed first, with the status and the message.
pub(crate) fn failure(assembly: &Assembly<'_>, root: usize) -> Option<String> {
    let spans = &assembly.traces().spans;
    spans.get(root).filter(|root| root.has_failed())?;

    // A span that only waits repeats the failure of the work.
    let waits = waits::follow(assembly, &mut recorded_path(assembly, root).0);
    let rank = |at: &usize| (waits.iter().all(|wait| wait.waiter != *at), spans[*at].end_ns);
    let failed_child = |at: &usize| {
        assembly
            .children(*at)
            .iter()
            .copied()
            .filter(|child| spans[*child].has_failed())
            .max_by_key(rank)
    };
    let chain: Vec<usize> = std::iter::successors(Some(root), failed_child).collect();

    // Wrappers between a request and the call that failed it often have no status.
    let below = assembly
        .descendants(*chain.last()?)
        .into_iter()
        .filter(|at| spans[*at].has_failed() && !chain.contains(at));
    let origin = below.max_by_key(rank);
    let mut messages =
        origin.iter().chain(chain.iter().rev()).filter_map(|at| Some((*at, spans[*at].failure()?)));
    messages.next().map(|(at, message)| format!("{} failed: {message}", label_of(assembly, at)))
}

fn explain_label<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    (request, row): (&Request, &Row),
    label: &Label,
) -> Option<TimeReason> {
    let call = row.call(label.call)?;
    let span_of = |at: u32| request.spans.get(at as usize).map(|node| node.span);
    let span = span_of(if call.part == Part::Queue { call.callee } else { label.call })?;
    let callee = span_of(call.callee).map(|span| component_of(assembly, span).service);
    let what = label_of(assembly, span);
    let evidence = match &label.detail {
        Detail::Gap(gap) => gap.holder().map(|holder| format!("held by {holder}")),
        _ if label.pattern == Pattern::OnTheWay => timeout_hint(label.ns),
        _ => None,
    };
    Some(TimeReason {
        kind: ReasonKind::Pattern(label.pattern),
        span,
        ns: label.ns,
        peers_ns: label.peers_ns,
        inferred: None,
        is_sum: false,
        share: label.ns as f64 / request.duration_ns.max(1) as f64,
        sentence: pattern_sentence(&what, label, &callee.unwrap_or_default()),
        evidence: evidence.into_iter().collect(),
        help: Some(pattern_help(label.pattern, Callee::new(&component_of(assembly, span)))),
        what,
    })
}

/// Describes `ns` nanoseconds in which a span waited for nothing that was recorded.
fn self_time<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    path: &CriticalPath,
    (span, ns): (usize, u64),
    is_before_query: bool,
) -> TimeReason {
    let what = label_of(assembly, span);
    let share = ns as f64 / path.duration_ns().max(1) as f64;
    let view = assembly.traces().view(span);
    let has_failed = view.is_some_and(SpanView::has_failed);
    let failure = match view.and_then(SpanView::failure) {
        Some(message) => format!(", and failed: {message}"),
        None if has_failed => ", and failed".to_owned(),
        None => String::new(),
    };
    let mut ends = [span, path.root].into_iter().filter_map(|index| assembly.traces().view(index));
    let busy = SelfTime::new(assembly, span, ns);
    let cause = match ends.any(SpanView::is_cold_start) {
        true => ", in a cold start",
        false if is_before_query => {
            ", mostly before its first query (possibly a connection-pool wait)"
        }
        false => busy.map_or("", SelfTime::clause),
    };
    let sentence = match orphan_within(assembly, span, ns) {
        Some((orphan, ns)) => format!(
            "{what} waited for {}, which took {}; the span between them is missing",
            label_of(assembly, orphan),
            write_duration(ns)
        ),
        None => format!(
            "{what} has {} of self time ({:.0}%){cause}{failure}",
            write_duration(ns),
            share * 100.0
        ),
    };
    let is_client = matches!(view.map(SpanView::kind), Some(SpanKind::Client | SpanKind::Producer));
    let mut evidence: Vec<String> = match assembly.children(span) {
        [] if is_client => vec!["no server span".to_owned()],
        [] => vec!["no child spans".to_owned()],
        _ => longest_gap(assembly, path, span).into_iter().collect(),
    };
    if let Some(busy) = busy {
        evidence.insert(0, busy.evidence().to_owned());
    }
    let may_be_timeout = !has_failed && busy != Some(SelfTime::Busy);
    evidence.extend(timeout_hint(ns).filter(|_| may_be_timeout));
    TimeReason {
        kind: ReasonKind::SlowOperation,
        what,
        span,
        ns,
        peers_ns: 0,
        inferred: None,
        is_sum: false,
        share,
        sentence,
        evidence,
        help: None,
    }
}

fn timeout_hint(ns: u64) -> Option<String> {
    timeout_help(timeout_of(ns)?).map(|help| format!("possibly a timeout: {help}"))
}

/// Returns an orphan span of the same trace that covers most of a span's self time, and its duration.
fn orphan_within<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    span: usize,
    self_ns: u64,
) -> Option<(usize, u64)> {
    let spans = assembly.traces();
    let caller = spans.view(span)?;
    // Another orphan may be a sibling.
    if caller.parent_span_id().is_some() && assembly.roots().any(|root| root == span) {
        return None;
    }
    let orphans = assembly.roots().filter_map(|root| {
        let view = spans.view(root)?;
        let is_inside = view.start_ns() >= caller.start_ns() && view.end_ns() <= caller.end_ns();
        let is_orphan = view.parent_span_id().is_some() && view.trace_id() == caller.trace_id();
        (is_inside && is_orphan).then(|| (root, view.duration_ns()))
    });
    orphans.max_by_key(|(_, ns)| *ns).filter(|(_, ns)| *ns > self_ns / 2)
}

/// Describes the longest uninstrumented gap of a span by the child spans around it.
fn longest_gap<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    path: &CriticalPath,
    span: usize,
) -> Option<String> {
    let own = path
        .steps
        .iter()
        .enumerate()
        .filter(|(_, step)| step.span == span && step.doing == StepKind::Running);
    let (at, step) = own.max_by_key(|(_, step)| step.duration_ns())?;
    let child = |at: Option<usize>| {
        let mut inner = path.steps.get(at?)?.span;
        while let Some(parent) = assembly.parent(inner) {
            if parent == span {
                return Some(operation_of(assembly, inner));
            }
            inner = parent;
        }
        None
    };
    let position = match (child(at.checked_sub(1)), child(Some(at + 1))) {
        (Some(before), Some(after)) => format!("between {before} and {after}"),
        (Some(before), None) => format!("after {before}"),
        (None, Some(after)) => format!("before {after}"),
        (None, None) => return None,
    };
    Some(format!("{} uninstrumented gap {position}", write_duration(step.duration_ns())))
}

/// Returns the reasons of the slowest request as findings, if there are too few requests to compare.
pub(crate) fn findings_of_slowest(traces: &TraceSet, requests: u64) -> Vec<Finding> {
    if !(1..TUNING.min_median_requests as u64).contains(&requests) {
        return Vec::new();
    }
    let assembly = Assembly::new(traces);
    // The report on Raft requests covers the work of stores, which `requests` does not count.
    let has_stores = !reads_and_writes(&assembly).is_empty()
        || traces.spans.iter().any(|span| span.has(Key::LogEvent));
    let roots = assembly.roots().filter(|root| !(has_stores && is_store_work(&assembly, *root)));
    let paths = roots.map(|root| request_path(&assembly, root));
    let slowest = paths.max_by_key(|(path, async_ns)| path.duration_ns().max(*async_ns));
    let Some((path, _)) = slowest else { return Vec::new() };
    let Some(root) = traces.spans.get(path.root) else { return Vec::new() };
    let context = (requests > 1).then(|| {
        let (name, time) = (label_of(&assembly, path.root), write_duration(path.duration_ns()));
        format!("in the slowest of {requests} requests: {name}, {time}")
    });
    let error = failure(&assembly, path.root).map(|text| format!("error: {text}"));
    let finding = |reason: TimeReason| {
        let component = component_of(&assembly, reason.span);
        let part = if reason.kind == ReasonKind::Pause { Part::Pause } else { component.part };
        Finding {
            basis: Basis::OneTrace,
            at_fault: component_of(&assembly, reason.span).place().into_iter().collect(),
            windows_ns: Vec::from_iter(Some(root.start_ns..root.end_ns)),
            kind: reason.kind,
            label: reason.label(),
            help: reason.help().map(str::to_owned).into_iter().collect(),
            headline: reason.sentence,
            // Without a comparison, nothing shows that the request was slow.
            confidence: Confidence::Possible,

            component: Component { part, ..component },

            pattern: if let ReasonKind::Pattern(pattern) = reason.kind {
                Some(pattern)
            } else {
                None
            },

            excess_ns: reason.ns,
            share: reason.share,
            share_of: ShareOf::AllTime,
            affected: 1,
            counts: Counts { slow_with: 1, slow: 1, others_with: 0, others: requests - 1 },

            evidence: error.iter().chain(&context).cloned().chain(reason.evidence).collect(),
            examples: vec![root.trace_id],
            requests: vec![root.trace_id],
            ..Finding::empty()
        }
    };
    all_reasons(&assembly, path.root).into_iter().map(finding).collect()
}

/// Returns the reasons of a request, after that of its async work if that took longer.
pub(crate) fn all_reasons(assembly: &Assembly<'_>, root: usize) -> Vec<TimeReason> {
    let (path, async_ns) = request_path(assembly, root);
    let late = (async_ns > path.duration_ns()).then(|| async_work(assembly, &path)).flatten();

    let mut reasons: Vec<TimeReason> =
        late.into_iter().chain(time_reasons(assembly, root)).collect();
    reasons.iter_mut().for_each(|reason| name_largest_steps(assembly, root, reason));
    reasons
}

/// Describes the longest step of a request including the work after its response.
fn async_work(assembly: &Assembly<'_>, request: &CriticalPath) -> Option<TimeReason> {
    let whole = whole_path(assembly, request.root);
    let longest = whole.steps.iter().max_by_key(|step| step.duration_ns())?;
    let (what, took) = (label_of(assembly, longest.span), write_duration(longest.duration_ns()));
    let spans = &assembly.traces().spans;
    let is_message = |from: usize| {
        spans[from].kind == SpanKind::Producer || spans[longest.span].kind == SpanKind::Consumer
    };
    let (kind, sentence) = match longest.doing {
        StepKind::HandedOver { from } if !is_message(from) => (
            ReasonKind::Pause,
            format!("{took} pass between {} and {what}", label_of(assembly, from)),
        ),
        StepKind::HandedOver { from } => (
            ReasonKind::Pattern(Pattern::Queue),
            format!("a message from {} waited {took} for {what}", label_of(assembly, from)),
        ),
        StepKind::Running => (ReasonKind::SlowOperation, format!("{what} has {took} of self time")),
    };
    let (root, duration) =
        (label_of(assembly, request.root), write_duration(request.duration_ns()));
    Some(TimeReason {
        kind,
        what,
        span: longest.span,
        ns: longest.duration_ns(),
        peers_ns: 0,
        inferred: None,
        is_sum: false,
        share: longest.duration_ns() as f64 / whole.duration_ns().max(1) as f64,
        sentence,
        evidence: vec![format!("async work: {root} ended after {duration} without waiting for it")],
        help: match kind {
            ReasonKind::Pause => Some(advice::PAUSE),
            ReasonKind::Pattern(pattern) => Some(pattern_help(pattern, Callee::Other)),
            _ => None,
        },
    })
}
