//! The recorder's final summary of received and forwarded data, as text and JSON.

use raftlens_analysis::internal::results::figures::count;
use raftlens_backends::forward::{CauseCount, ForwardCounts, Signal, SignalCounts};
use raftlens_net::internal::receiver::{Counts, Reason};
use serde_json::{Value, json};

/// Number of requests for signals other than traces.
pub(crate) fn other_signals(counts: &Counts) -> u64 {
    let matching = counts.refused.iter().filter(|(reason, _)| *reason == Reason::NotTraces);
    matching.map(|(_, count)| count).sum()
}

/// Returns the lines of the summary that ends a recording.
pub(crate) fn lines(counts: &Counts, forwarded: Option<&ForwardCounts>) -> Vec<String> {
    let mut lines = vec![received(counts)];
    if counts.rejected_spans > 0 {
        lines.push(format!("{} spans without valid IDs were dropped", counts.rejected_spans));
    }
    if other_signals(counts) > 0 {
        lines.push(format!("{} requests were not for traces", other_signals(counts)));
    }
    if counts.refused_total() > other_signals(counts) {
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
        lines.push(format!("{let_go} requests were dropped by sampling"));
    }
    for count in forwarded.iter().flat_map(|stats| top_causes(&stats.causes)) {
        let CauseCount { verdict, operation, cause, requests, .. } = count;
        lines.push(format!("{requests} x {operation} {verdict}: {cause}"));
    }
    lines
}

/// Says what was received, and what was written to files. A forwarder may write none.
fn received(counts: &Counts) -> String {
    let (spans, exports) = (count(counts.spans, "span"), count(counts.requests, "OTLP export"));
    if counts.files.is_empty() {
        return format!("{spans} in {exports}");
    }

    let files: Vec<_> = counts.files.iter().map(|file| file.display().to_string()).collect();
    format!("{spans} in {exports}, {} bytes: {}", counts.bytes, files.join(", "))
}

/// The causes with the most requests.
fn top_causes(causes: &[CauseCount]) -> Vec<&CauseCount> {
    const LISTED_MAX: usize = 5;
    let mut causes: Vec<&CauseCount> = causes.iter().collect();
    causes.sort_by_key(|cause| std::cmp::Reverse(cause.requests));
    causes.truncate(LISTED_MAX);
    causes
}

/// Summary lines for one forwarded signal; none for an unused signal other than traces.
fn signal_summary(signal: Signal, counts: &SignalCounts) -> Vec<String> {
    let is_traces = signal == Signal::Traces;
    let amount = |spans: u64, requests: u64| match is_traces {
        true => format!("{spans} spans"),
        false => format!("{requests} requests for {}", signal.name()),
    };
    let mut lines = Vec::new();
    if counts.requests > 0 || is_traces {
        lines.push(format!("forwarded {}", amount(counts.spans, counts.requests)));
    }
    if counts.rejected_spans > 0 {
        lines.push(format!(
            "the backend rejected {} spans (partial success)",
            counts.rejected_spans
        ));
    }
    if counts.refused_requests > 0 {
        let refused = amount(counts.refused_spans, counts.refused_requests);
        lines.push(format!("the backend rejected {refused}"));
    }
    let refusal = counts.last_refusal.as_ref();
    if let Some(reason) = refusal.filter(|_| counts.refused_requests + counts.rejected_spans > 0) {
        lines.push(format!("last error: {reason}"));
    }
    if counts.waiting_bytes > 0 {
        let waiting = match is_traces {
            true => format!("{} spans", counts.waiting_spans),
            false => format!("{} bytes of {}", counts.waiting_bytes, signal.name()),
        };
        let reason =
            counts.stopped_by.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
        lines.push(format!("{waiting} remain queued on disk for the next start{reason}"));
    }
    if counts.damaged_bytes > 0 {
        lines.push(format!("{} queued bytes were corrupt and are lost", counts.damaged_bytes));
    }
    lines
}

pub(crate) fn json(counts: &Counts, forwarded: Option<&ForwardCounts>) -> Value {
    let refused = counts.refused.iter();
    let refused = refused.map(|(reason, count)| (reason.name().to_owned(), json!(count)));
    let mut summary = json!({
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
        let signals =
            signals.map(|(signal, counts)| (signal.name().to_owned(), signal_json(counts)));
        summary["forwarded"] = Value::Object(signals.collect());
        let causes = forwarded.causes.iter().map(|cause| {
            json!({
                "verdict": cause.verdict,
                "operation": cause.operation,
                "cause": cause.cause,
                "requests": cause.requests,
            })
        });
        summary["causes"] = causes.collect();
        let let_go = forwarded.let_go.iter();
        let let_go = let_go.map(|dropped| (dropped.operation.clone(), json!(dropped.requests)));
        summary["let_go"] = Value::Object(let_go.collect());
    }
    summary
}

fn signal_json(counts: &SignalCounts) -> Value {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_stated_only_with_their_files() {
        let mut counts = Counts { spans: 2, requests: 1, ..Counts::default() };
        assert_eq!(received(&counts), "2 spans in 1 OTLP export");

        (counts.bytes, counts.files) = (90, vec!["a.jsonl".into()]);
        assert_eq!(received(&counts), "2 spans in 1 OTLP export, 90 bytes: a.jsonl");
    }
}
