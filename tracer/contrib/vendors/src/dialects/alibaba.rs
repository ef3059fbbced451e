//! Adapter for the call graphs in Alibaba's published cluster traces.
//!
//! The caller (`um`) and the callee (`dm`) each record a call under the same id, the callee with a
//! negative duration (`rt`). Times are milliseconds since the start of the recording.

use raftlens_formats::internal::format::{integer, text_of};
use raftlens_model::{Attribute, Value, find};

use crate::mapping::resolve::entry;

/// Returns whether a table has the columns of this data set.
pub(crate) fn has_columns(columns: &[&str]) -> bool {
    let has = |name: &str| columns.iter().any(|column| column.trim() == name);
    ["traceid", "um", "dm", "rt"].into_iter().all(has) && (has("rpcid") || has("rpc_id"))
}

/// Rewrites a row with the common field names; returns `None` for other records.
pub(super) fn translate(entries: &[Attribute]) -> Option<Vec<Attribute>> {
    let has = |key: &str| find(entries, key).is_some();
    // An external caller has no name.
    if !["traceid", "dm"].into_iter().all(has) || !has("um") && !has("interface") {
        return None;
    }
    let text = |key: &str| {
        let text = find(entries, key).and_then(text_of)?;
        let is_missing = matches!(&*text, "" | "(?)" | "UNKNOWN" | "UNAVAILABLE" | "NAN");
        (!is_missing).then_some(text)
    };
    let duration_ms = match find(entries, "rt")? {
        Value::Double(number) => *number,
        value => integer(value)? as f64,
    };
    let rpc_type = text("rpctype").unwrap_or_default();
    let is_callee = duration_ms < 0.0 || text("um").is_none();
    let (service, kind) = match &*rpc_type {
        "mq" => (text("dm"), "consumer"),
        _ if is_callee => (text("dm"), "server"),
        _ => (text("um"), "client"),
    };
    let target = text("interface").or_else(|| text("dm")).unwrap_or_else(|| "call".to_owned());
    let rename = |original: &Attribute| match &*original.key {
        "traceid" => entry("trace_id", original.value.clone()),
        "rpcid" | "rpc_id" => entry("span_id", original.value.clone()),
        "timestamp" => entry("start_ms", original.value.clone()),
        "service" => entry("request_type", original.value.clone()),
        "rt" => entry("duration_ms", Value::Double(duration_ms.abs())),
        _ => original.clone(),
    };
    let mut common: Vec<Attribute> = entries.iter().map(rename).collect();
    let name = format!("{rpc_type} {target}").trim().to_owned();
    for (key, text) in
        [("name", Some(name)), ("service.name", service), ("span.kind", Some(kind.to_owned()))]
    {
        common.extend(text.map(|text| entry(key, Value::Str(text.into()))));
    }
    Some(common)
}
