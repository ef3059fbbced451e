//! Why the slowest of a few requests took its time, where there are too few to compare them.

use super::one::{TimeReason, label_of, time_reasons};
use super::patterns::Pattern;
use super::reasons::{Reason, ReasonKind};
use crate::explain::clocks::correct;
use crate::explain::critical_path::{CriticalPath, Doing, request_path, whole_path};
use raftlens_model::TraceSet;
use raftlens_model::assemble::Assembly;
use raftlens_model::duration::write_duration;

/// More requests than this can be compared.
pub(crate) const FEW: u64 = 7;

/// The reasons of the slowest request in `traces`, which have `requests` of them.
pub(crate) fn reasons_of_slowest(traces: &TraceSet, requests: u64) -> Vec<Reason> {
    let mut traces = traces.clone();
    correct(&mut traces);
    let assembly = Assembly::new(&traces);
    let paths = assembly.roots().map(|root| request_path(&assembly, root));
    let slowest = paths.max_by_key(|(path, outlasted_ns)| path.duration_ns().max(*outlasted_ns));
    let Some((slowest, outlasted_ns)) = slowest else { return Vec::new() };
    let Some(span) = traces.spans.get(slowest.root) else { return Vec::new() };
    let whose = match requests {
        0 | 1 => None,
        _ => Some(format!(
            "in the slowest of {requests} requests, {} of {}",
            label_of(&assembly, slowest.root),
            write_duration(slowest.duration_ns())
        )),
    };
    let reason = |it: TimeReason| Reason {
        kind: it.kind,
        what: it.what,
        share: it.share,
        slow_with: 1,
        slow: 1,
        others_with: 0,
        others: requests.saturating_sub(1),
        also: Vec::new(),
        sentence: it.sentence,
        evidence: whose.iter().cloned().chain(it.evidence).collect(),
        traces: vec![span.trace_id.to_string()],
        requests: vec![span.trace_id],
        changed: None,
    };
    let late = (outlasted_ns > slowest.duration_ns()).then(|| late_work(&assembly, &slowest));
    late.flatten().into_iter().chain(time_reasons(&assembly, slowest.root)).map(reason).collect()
}

/// What took longest of the work that went on when a request had ended.
fn late_work(assembly: &Assembly<'_>, request: &CriticalPath) -> Option<TimeReason> {
    let whole = whole_path(assembly, request.root);
    let longest = whole.steps.iter().max_by_key(|step| step.duration_ns())?;
    let (what, took) = (label_of(assembly, longest.span), write_duration(longest.duration_ns()));
    let (kind, sentence) = match longest.doing {
        Doing::HandedOver { from } => (
            ReasonKind::Pattern(Pattern::Queue),
            format!("what {} sent waited {took} until {what} took it", label_of(assembly, from)),
        ),
        Doing::Running => (ReasonKind::SlowOperation, format!("{what} itself took {took}")),
    };
    let root = label_of(assembly, request.root);
    Some(TimeReason {
        kind,
        what,
        span: longest.span,
        ns: longest.duration_ns(),
        share: longest.duration_ns() as f64 / whole.duration_ns().max(1) as f64,
        sentence,
        evidence: vec![format!(
            "{root} had ended after {} and did not wait for it",
            write_duration(request.duration_ns())
        )],
    })
}
