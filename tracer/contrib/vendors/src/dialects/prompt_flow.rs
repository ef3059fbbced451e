//! Adapter for Prompt flow runs, which have a call tree and a separate list of nodes.

use raftlens_formats::internal::format::{inside, list};
use raftlens_model::{Attribute, Value, find};

/// Inserts the nodes into the call tree if calls were not recorded, so that the tree has only the
/// flow. Returns `None` for other entries.
pub(crate) fn with_nodes(entries: &[Attribute]) -> Option<Vec<Attribute>> {
    let nodes = list(find(entries, "node_runs")?)?;
    let [Value::Map(run)] = &list(find(entries, "flow_runs")?)?[..] else { return None };
    let [Value::Map(flow)] = &list(find(run, "api_calls")?)?[..] else { return None };
    if find(flow, "children").and_then(list).is_some_and(|list| !list.is_empty()) {
        return None;
    }
    let as_call = |node: &Value| {
        let Value::Map(node) = node else { return None };
        let name = Attribute { key: "name".into(), value: find(node, "node")?.clone() };
        let is_kept =
            |entry: &&Attribute| !entry.key.ends_with("run_id") && &*entry.key != "api_calls";
        Some(Value::Map(Box::new(node.iter().filter(is_kept).cloned().chain([name]).collect())))
    };
    let flow = with(flow, "children", nodes.iter().filter_map(as_call).collect());
    let run = with(run, "api_calls", vec![Value::Map(flow.into())]);
    Some(with(entries, "flow_runs", vec![Value::Map(run.into())]))
}

/// Returns whether a key among `entries` holds the nodes, and the call tree has them too.
pub(super) fn repeats_calls(key: &str, entries: &[Attribute]) -> bool {
    let has_calls = |run: &Value| {
        inside(Some(run), &["api_calls"]).and_then(list).is_some_and(|calls| !calls.is_empty())
    };
    key == "node_runs"
        && find(entries, "flow_runs").and_then(list).is_some_and(|runs| runs.iter().any(has_calls))
}

fn with(entries: &[Attribute], key: &str, values: Vec<Value>) -> Vec<Attribute> {
    let list = Attribute { key: key.into(), value: Value::Array(values.into()) };
    entries.iter().filter(|entry| &*entry.key != key).cloned().chain([list]).collect()
}
