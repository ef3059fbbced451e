//! Fields in which a program has its spans a second time.

use super::callees::is_trace_of_langfuse;
use raftlens_model::{Attribute, Value, find};

/// Whether a field has the spans of another one once more: Tempo has the first set by itself, for those who
/// know no others, what people download from Langfuse has the observations in the trace and beside it, and
/// Prompt flow has the calls of a flow once more by its nodes.
pub(super) fn is_repeated(key: &str, entries: &[Attribute]) -> bool {
    match key {
        "spanSet" => entries.iter().any(|it| &*it.key == "spanSets"),
        // Kibana has the first transaction by itself as well.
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
