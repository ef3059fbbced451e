//! Recognizes fields that duplicate spans found elsewhere in a document.

use super::children::is_trace_of_langfuse;
use raftlens_model::{Attribute, Value, find};

/// Returns whether a field duplicates the spans of another one. Tempo repeats the first span set
/// for older clients, Langfuse exports have the observations both in and next to the trace, and
/// Prompt flow repeats a flow's calls by node.
pub(super) fn is_repeated(key: &str, entries: &[Attribute]) -> bool {
    match key {
        "spanSet" => entries.iter().any(|entry| &*entry.key == "spanSets"),
        // Kibana also repeats the first transaction.
        "entryTransaction" => find(entries, "traceItems").is_some(),
        "trace" => is_trace_of_langfuse(entries),
        "node_runs" => match find(entries, "flow_runs") {
            Some(Value::Array(runs)) => runs.iter().any(has_calls),
            _ => false,
        },
        _ => false,
    }
}

fn has_calls(run: &Value) -> bool {
    let Value::Map(run) = run else { return false };
    matches!(find(run, "api_calls"), Some(Value::Array(calls)) if !calls.is_empty())
}
