//! The recorder's final summary of received and forwarded data, as text and JSON.

use raftlens_tracer::forward::{CauseCount, ForwardCounts, Signal, SignalCounts};
use raftlens_tracer::receiver::{Counts, Reason};
use raftlens_tracer::sorting::Order as _;
use serde_json::{Value, json};

/// Number of requests for signals other than traces.
pub(crate) fn others(counts: &Counts) -> u64 {
    let of_others = counts.refused.iter().filter(|(reason, _)| *reason == Reason::NotTraces);
    of_others.map(|(_, count)| count).sum()
}

/// Returns the lines of the summary that ends a recording.
pub(crate) fn summary(counts: &Counts, forwarded: Option<&ForwardCounts>) -> Vec<String> {
    let files: Vec<_> = counts.files.iter().map(|file| file.display().to_string()).collect();
    let into = if files.is_empty() { String::new() } else { format!(": {}", files.join(", ")) };
    let Counts { spans, requests, bytes, .. } = counts;
    let mut lines = vec![format!("{spans} spans in {requests} requests, {bytes} bytes{into}")];
    if counts.rejected_spans > 0 {
        lines.push(format!("{} spans without ids were left out", counts.rejected_spans));
    }
    if others(counts) > 0 {
        lines.push(format!("{} requests were not for traces", others(counts)));
    }
    if counts.refused_total() > others(counts) {
        let refused = counts.refused.iter().filter(|(reason, _)| *reason != Reason::NotTraces);
        let reasons = refused.map(|(reason, count)| format!("{count} {reason}"));
        lines.push(format!("requests refused: {}", reasons.collect::<Vec<_>>().join(", ")));
    }
    if let Some(fault) = &counts.last_fault {
        lines.push(fault.clone());
    }
    for (signal, counts) in forwarded.iter().flat_map(|stats| &stats.signals) {
        lines.extend(signal_summary(*signal, counts));
    }
    let let_go: u64 =
        forwarded.iter().flat_map(|stats| &stats.let_go).map(|dropped| dropped.requests).sum();
    if let_go > 0 {
        lines.push(format!("{let_go} usual requests were let go"));
    }
    for it in forwarded.iter().flat_map(|stats| top_causes(&stats.causes)) {
        let CauseCount { verdict, operation, cause, requests, .. } = it;
        lines.push(format!("{requests} x {operation} {verdict}: {cause}"));
    }
    lines
}

/// The causes with the most requests.
fn top_causes(causes: &[CauseCount]) -> Vec<&CauseCount> {
    const LISTED_MAX: usize = 5;
    let mut causes: Vec<&CauseCount> = causes.iter().collect();
    causes.order_by_key(|cause| std::cmp::Reverse(cause.requests));
    causes.truncate(LISTED_MAX);
    causes
}

/// Summary lines for one forwarded signal; none for an unused signal other than traces.
fn signal_summary(signal: Signal, counts: &SignalCounts) -> Vec<String> {
    let is_of_spans = signal == Signal::Traces;
    let things = |spans: u64, requests: u64| match is_of_spans {
        true => format!("{spans} spans"),
        false => format!("{requests} requests for {}", signal.name()),
    };
    let mut lines = Vec::new();
    if counts.requests > 0 || is_of_spans {
        lines.push(format!("forwarded {}", things(counts.spans, counts.requests)));
    }
    if counts.rejected_spans > 0 {
        lines.push(format!("the backend left {} spans out", counts.rejected_spans));
    }
    if counts.refused_requests > 0 {
        let refused = things(counts.refused_spans, counts.refused_requests);
        lines.push(format!("the backend refused {refused}"));
    }
    let refusal = counts.last_refusal.as_ref();
    if let Some(why) = refusal.filter(|_| counts.refused_requests + counts.rejected_spans > 0) {
        lines.push(format!("it said: {why}"));
    }
    if counts.waiting_bytes > 0 {
        let waiting = match is_of_spans {
            true => format!("{} spans wait", counts.waiting_spans),
            false => format!("{} bytes of {} wait", counts.waiting_bytes, signal.name()),
        };
        let why = counts.stopped_by.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
        lines.push(format!("{waiting} on disk for the next start{why}"));
    }
    if counts.damaged_bytes > 0 {
        lines.push(format!("{} bytes on disk were damaged", counts.damaged_bytes));
    }
    lines
}

pub(crate) fn in_json(counts: &Counts, forwarded: Option<&ForwardCounts>) -> Value {
    let refused = counts.refused.iter();
    let refused = refused.map(|(reason, count)| (reason.name().to_owned(), json!(count)));
    let mut told = json!({
        "spans": counts.spans,
        "requests": counts.requests,
        "bytes": counts.bytes,
        "rejected_spans": counts.rejected_spans,
        "refused": Value::Object(refused.collect()),
        "files": counts.files,
        "last_fault": counts.last_fault,
    });
    if let Some(forwarded) = forwarded {
        let signals = forwarded.signals.iter();
        let signals = signals.map(|(signal, it)| (signal.name().to_owned(), signal_in_json(it)));
        told["forwarded"] = Value::Object(signals.collect());
        let causes = forwarded.causes.iter().map(|cause| {
            json!({
                "verdict": cause.verdict,
                "operation": cause.operation,
                "cause": cause.cause,
                "requests": cause.requests,
            })
        });
        told["causes"] = causes.collect();
        let let_go = forwarded.let_go.iter();
        let let_go = let_go.map(|dropped| (dropped.operation.clone(), json!(dropped.requests)));
        told["let_go"] = Value::Object(let_go.collect());
    }
    told
}

fn signal_in_json(counts: &SignalCounts) -> Value {
    json!({
        "requests": counts.requests,
        "spans": counts.spans,
        "rejected_spans": counts.rejected_spans,
        "refused_requests": counts.refused_requests,
        "refused_spans": counts.refused_spans,
        "retries": counts.retries,
        "waiting_spans": counts.waiting_spans,
        "waiting_bytes": counts.waiting_bytes,
        "damaged_bytes": counts.damaged_bytes,
        "stopped_by": counts.stopped_by,
        "last_refusal": counts.last_refusal,
    })
}
