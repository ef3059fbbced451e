//! Adapter for SOFATracer's digest logs, which have the end of a span and its duration.

use raftlens_formats::internal::format::{
    Unit, counted, duration_ns, text_of, timestamp, url_path,
};
use raftlens_model::{Attribute, Value, find};

use crate::mapping::resolve::entry;

/// Rewrites a log line with the common field names; returns `None` for other records.
pub(super) fn translate(entries: &[Attribute]) -> Option<Vec<Attribute>> {
    let has_all = |keys: [&str; 2]| keys.iter().all(|key| find(entries, key).is_some());
    // Older versions use the second pair of keys.
    let has_trace = || has_all(["traceId", "time"]) || has_all(["tracerId", "timestamp"]);
    if !has_all(["local.app", "spanId"]) || !has_trace() {
        return None;
    }
    let text = |key: &str| find(entries, key).and_then(text_of).filter(|text| !text.is_empty());
    // A call that failed before it was sent has zero duration.
    let duration = text("time.cost.milliseconds")
        .or_else(|| text("client.elapse.time"))
        .or_else(|| find(entries, "error").map(|_| "0".into()))?;
    let duration_ns = match duration.parse() {
        Ok(millis) => counted(&Value::Int(millis), Unit::Millis)?,
        Err(_) => duration_ns(&duration)?,
    };
    let end_ns = timestamp(find(entries, "time").or_else(|| find(entries, "timestamp"))?)?.0;
    let target = text("request.url").map(|url| url_path(&url).to_owned());
    let target = target.or_else(|| text("service")).or_else(|| text("sql"));
    let name = [text("method"), target].into_iter().flatten().collect::<Vec<_>>().join(" ");
    let mut common: Vec<Attribute> = entries
        .iter()
        .filter(|entry| !matches!(&*entry.key, "time" | "timestamp" | "service" | "tracerId"))
        .cloned()
        .collect();
    common.extend(find(entries, "tracerId").map(|id| entry("trace_id", id.clone())));
    let times = [("start_time", end_ns.saturating_sub(duration_ns)), ("end_time", end_ns)];
    common.extend(times.map(|(key, time_ns)| entry(key, Value::Int(time_ns as i64))));
    for (key, text) in [("name", Some(name)), ("service.name", text("local.app"))] {
        common.extend(text.map(|text| entry(key, Value::Str(text.into()))));
    }
    Some(common)
}
