//! Parses the events of a Kubernetes audit log. From 1.24 on, a request that took over 500 ms has
//! annotations `apiserver.latency.k8s.io/*` with the time in each layer; see `k8s.io/apiserver`,
//! `pkg/endpoints/request/webhook_duration.go`.

use std::collections::BTreeSet;

use raftlens_formats::internal::format::{moment_ns, parse_duration};
use serde_json::Value;

use super::traces::{LONG_RUNNING, OpenTrace};

/// The API server's own threshold for latency annotations, in nanoseconds.
const SLOW_FROM_NS: u64 = 500_000_000;
/// The annotations in the order of a request, each with a step name that `traces.rs` maps to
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

/// Maximum number of open streams that are remembered.
const MAX_STREAMS: usize = 100_000;

/// What an audit event says.
pub(crate) enum Outcome {
    /// A request completed, and was slow.
    Slow(Box<OpenTrace>),
    /// A request was rejected because of overload, at a time in nanoseconds since the Unix epoch.
    Rejected { at_ns: u64, request: String },
    /// A fast request, a stream, or an earlier stage.
    Ordinary,
    /// The line is not well-formed.
    Damaged,
}

/// The state of an audit log.
#[derive(Default)]
pub(crate) struct Audit {
    /// The times of the first and the last event, in nanoseconds since the Unix epoch.
    pub(crate) period_ns: Option<(u64, u64)>,
    /// The ids of the requests that have started their response, which only long-running ones log.
    streams: BTreeSet<String>,
}

impl Audit {
    /// Reads the event in the line with this 1-based number.
    pub(crate) fn read(&mut self, line: &str, number: u64) -> Outcome {
        let json = &line[line.find('{').unwrap_or(0)..];
        let Some(Ok(event)) = serde_json::Deserializer::from_str(json).into_iter::<Value>().next()
        else {
            return Outcome::Damaged;
        };
        self.outcome(&event, number).unwrap_or(Outcome::Ordinary)
    }

    fn outcome(&mut self, event: &Value, number: u64) -> Option<Outcome> {
        let at_ns = moment_ns(event["stageTimestamp"].as_str()?)?;
        let (first_ns, last_ns) = self.period_ns.unwrap_or((at_ns, at_ns));
        self.period_ns = Some((first_ns.min(at_ns), last_ns.max(at_ns)));

        let id = event["auditID"].as_str()?;
        if event["stage"] == "ResponseStarted" && self.streams.len() < MAX_STREAMS {
            self.streams.insert(id.to_owned());
        }
        if event["stage"] != "ResponseComplete" || self.streams.remove(id) || is_long_running(event)
        {
            return None;
        }

        let verb = event["verb"].as_str()?;
        let uri = event["requestURI"].as_str().unwrap_or_default();
        let user = event["user"]["username"].as_str().unwrap_or("an unknown user");
        let request =
            || crate::readers::records::request::shortened(&format!("{verb} {uri} by {user}"));
        let start_ns = moment_ns(event["requestReceivedTimestamp"].as_str()?)?;
        let took_ns = at_ns.checked_sub(start_ns)?;
        if took_ns < SLOW_FROM_NS {
            return is_overload(event).then(|| Outcome::Rejected { at_ns, request: request() });
        }

        let step = |(layer, name): &(&str, &str)| {
            let value =
                event["annotations"][format!("apiserver.latency.k8s.io/{layer}")].as_str()?;
            Some(((*name).to_owned(), parse_duration(value)?))
        };
        Some(Outcome::Slow(Box::new(OpenTrace {
            name: format!(
                "{verb} {}",
                event["objectRef"]["resource"].as_str().unwrap_or("request")
            ),
            detail: request(),
            start_ns,
            took_ns,
            line: number,
            audit_id: Some(id.to_owned()),
            steps: LAYERS.iter().filter_map(step).collect(),
            ..OpenTrace::default()
        })))
    }
}

/// Returns whether a request runs until its client ends it; see `pkg/server/filters/longrunning.go`.
fn is_long_running(event: &Value) -> bool {
    matches!(event["verb"].as_str(), Some("watch" | "proxy"))
        || event["objectRef"]["subresource"]
            .as_str()
            .is_some_and(|name| LONG_RUNNING.contains(&name))
        || event["requestURI"].as_str().is_some_and(|uri| uri.starts_with("/debug/pprof/"))
}

/// Returns whether a request was rejected because of overload. A disruption budget and a watch cache
/// that is still starting answer with the same status.
fn is_overload(event: &Value) -> bool {
    let status = &event["responseStatus"];
    status["code"] == 429
        && event["objectRef"]["subresource"] != "eviction"
        && !status["message"].as_str().is_some_and(|message| message.contains("initializing"))
}
