//! Parses the events of a Kubernetes audit log. From 1.24 on, a request that took over 500 ms has
//! annotations `apiserver.latency.k8s.io/*` with the time in each layer; see `k8s.io/apiserver`,
//! `pkg/endpoints/request/webhook_duration.go`.

use serde_json::Value;

use super::kube_traces::{LONG_RUNNING, OpenTrace};
use super::moment_ns;
use super::time::parse_duration;

/// The API server's own threshold for latency annotations, in nanoseconds.
const SLOW_FROM_NS: u64 = 500_000_000;
/// The annotations in the order of a request, each with a step name that `kube_traces.rs` maps to
/// a wait state.
const LAYERS: [(&str, &str); 9] = [
    ("authentication", "authentication"),
    ("authorization", "authorization"),
    ("apf-queue-wait", "APF queue wait"),
    ("mutating-webhook", "mutating webhook"),
    ("validating-webhook", "validating webhook"),
    ("etcd", "etcd"),
    ("transform-response-object", "transform the response"),
    ("serialize-response-object", "serialize the response"),
    ("response-write", "Writing http response"),
];

/// Returns the time of the audit event in `line`, in nanoseconds since the Unix epoch.
pub(super) fn time_ns(line: &str) -> Option<u64> {
    moment_ns(line.split_once("\"stageTimestamp\"")?.1.split('"').nth(1)?)
}

/// Returns the request of the audit event in `line`, if it completed and was slow.
pub(super) fn slow_request(line: &str, number: u64) -> Option<OpenTrace> {
    let json = &line[line.find("{\"")?..];
    let event: Value = serde_json::Deserializer::from_str(json).into_iter().next()?.ok()?;
    let (verb, object) = (event["verb"].as_str()?, &event["objectRef"]);
    let is_long_running = verb == "watch"
        || object["subresource"].as_str().is_some_and(|name| LONG_RUNNING.contains(&name));
    let start_ns = moment_ns(event["requestReceivedTimestamp"].as_str()?)?;
    let took_ns = moment_ns(event["stageTimestamp"].as_str()?)?.checked_sub(start_ns)?;
    if event["stage"] != "ResponseComplete" || is_long_running || took_ns < SLOW_FROM_NS {
        return None;
    }
    let step = |(layer, name): &(&str, &str)| {
        let value = event["annotations"][format!("apiserver.latency.k8s.io/{layer}")].as_str()?;
        Some(((*name).to_owned(), parse_duration(value)?))
    };
    let uri = event["requestURI"].as_str().unwrap_or_default();
    let user = event["user"]["username"].as_str().unwrap_or("an unknown user");
    Some(OpenTrace {
        name: format!("{verb} {}", object["resource"].as_str().unwrap_or("request")),
        detail: super::request::shortened(&format!("{verb} {uri} by {user}")),
        start_ns,
        took_ns,
        line: number,
        audit_id: event["auditID"].as_str().map(str::to_owned),
        steps: LAYERS.iter().filter_map(step).collect(),
        ..OpenTrace::default()
    })
}
