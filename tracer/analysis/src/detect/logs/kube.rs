//! Explains a request to the Kubernetes API server by its longest step and, if that was a wait for
//! etcd, by etcd's logs.

use raftlens_formats::logs::details::{AUTHENTICATION, AUTHORIZATION};
use raftlens_model::duration::write_duration;
use raftlens_model::{Happening, WaitState};

use super::cluster::Logs;
use super::events::Window;
use super::{event_findings, verdict};
use crate::account::logs::details::Detail;
use crate::account::logs::{KUBERNETES, Logged};
use crate::account::raft::attribution::Attribution;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::logs::Diagnosis;

/// A list is large from twice the default page size on, and a response from this many bytes on.
const LARGE_OBJECTS: i64 = 1_000;
const LARGE_BYTES: i64 = 10 << 20;
/// A webhook failure is logged at most this many nanoseconds after its request has ended.
const LOG_DELAY_NS: u64 = 100_000_000;
/// The causes of a wait in the API server itself, and not in etcd.
const OWN_LAYERS: [Cause; 3] = [Cause::StoreQueue, Cause::Admission, Cause::Authentication];
/// etcd is fast with a mean below this many nanoseconds, which is several times a healthy request.
const FAST_STORAGE_NS: u64 = 50_000_000;
/// A request takes at most this multiple of a mean, which includes calm periods.
const MAX_MEAN_RATIO: u64 = 20;

pub(super) fn diagnose(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    if event_findings::has_event_near(request, logs) {
        // Its data store is not etcd.
        return event_findings::diagnose(request, logged, logs);
    }
    let longest = request.largest().filter(|(_, ns)| *ns > request.duration_ns / 2);
    let state = longest.map(|(state, _)| state);
    let (spent, took) =
        (write_duration(longest.map_or(0, |(_, ns)| ns)), write_duration(request.duration_ns));
    let text = match state {
        Some(WaitState::Admission) => format!("{spent} of {took} in admission"),
        Some(WaitState::Client) => format!("{spent} of {took} writing the response"),
        Some(WaitState::Agreement) => format!("{spent} of {took} waiting for etcd"),
        Some(WaitState::Queue) => format!("{spent} of {took} in an APF queue"),
        _ => format!("took {took}"),
    };
    let mut diagnosis = find_cause(request, logged, logs, state);
    let detail =
        logs.details.get(request.trace_id).filter(|_| diagnosis.cause == Cause::LargeRange);
    if let Some((resource, client)) = detail.and_then(listed) {
        let size = diagnosis.size.as_ref().map(|size| format!(": {size}")).unwrap_or_default();
        diagnosis.summary = format!("large LIST of {resource} by {client}{size}");
    }

    diagnosis.evidence.insert(0, logged.cite(request, text));
    Diagnosis { longest_wait: longest, ..diagnosis }
}

fn find_cause(
    request: &Attribution,
    logged: &Logged,
    logs: &Logs,
    state: Option<WaitState>,
) -> Diagnosis {
    let failure = failed_webhook(request, logs);
    if state == Some(WaitState::Admission) || failure.is_some() {
        let called =
            logs.details.get(request.trace_id).and_then(|detail| detail.webhook.as_deref());
        let diagnosis = match called.or(failure.as_ref().and_then(|(webhook, _)| *webhook)) {
            Some(name) => {
                Diagnosis::confirmed(Cause::Admission, format!("slow admission webhook {name}"))
            }
            None => measured(request, logs, &[Cause::Admission]).unwrap_or_else(|| {
                Diagnosis::likely(Cause::Admission, "slow admission, usually a webhook")
            }),
        };
        let limit = if called.is_some() { Confidence::Confirmed } else { Confidence::Likely };
        return diagnosis.at_most(limit).cite(failure.map(|(_, line)| line));
    }
    let objects =
        logged.keys.filter(|keys| *keys >= LARGE_OBJECTS).map(|keys| format!("{keys} objects"));
    if state == Some(WaitState::Client) {
        let bytes = logged.bytes.filter(|bytes| *bytes >= LARGE_BYTES);
        return match objects.or(bytes.map(|bytes| format!("{:.0} MB", bytes as f64 / 1e6))) {
            Some(size) => Diagnosis::large(
                Confidence::Likely,
                "large response",
                format!("{size} to serialize and send"),
            ),
            None => Diagnosis::possible(Cause::SlowClient, "the client read the response slowly")
                .or([Cause::LargeRange]),
        };
    }
    if state == Some(WaitState::Queue) {
        let unnamed =
            || Diagnosis::confirmed(Cause::StoreQueue, "queued by API Priority and Fairness");
        return Diagnosis {
            confidence: Confidence::Confirmed,
            ..measured(request, logs, &[Cause::StoreQueue]).unwrap_or_else(unnamed)
        };
    }
    let tag = logs.details.get(request.trace_id).and_then(|detail| detail.tag.as_deref());
    if tag == Some(AUTHENTICATION) {
        let summary = "slow authentication, usually a token webhook or an OIDC provider";
        return Diagnosis::confirmed(Cause::Authentication, summary).with_topic("token_review");
    }
    if tag == Some(AUTHORIZATION) {
        let unnamed = || {
            Diagnosis::confirmed(Cause::Authentication, "slow authorization, usually a webhook")
                .with_topic(AUTHORIZATION)
        };
        return measured(request, logs, &[Cause::Authentication]).unwrap_or_else(unnamed);
    }
    if state.is_none_or(|state| state == WaitState::Unattributed)
        && let Some(diagnosis) = measured(request, logs, &OWN_LAYERS)
    {
        return diagnosis;
    }

    let (is_storage, has_steps) = (state == Some(WaitState::Agreement), request.shares.len() > 1);
    let end_ns = request.start_ns.saturating_add(request.duration_ns);
    if logs.covers_etcd(request.start_ns, end_ns) && (is_storage || !has_steps) {
        // Without an event that explains it, it waited for what etcd's own requests did.
        let own = verdict::find_cause(request, logged, logs);
        let of_store =
            logs.summary.of_store(request).filter(|_| own.confidence == Confidence::Possible);
        let found = of_store.map_or(own, |found| Diagnosis { help: Vec::new(), ..found.clone() });
        let is_guess = found.confidence == Confidence::Possible;
        return is_guess
            .then(|| without_connection(request, logged, logs))
            .flatten()
            .unwrap_or(found);
    }
    if let Some(diagnosis) = without_connection(request, logged, logs) {
        diagnosis
    } else if let Some(objects) = objects {
        Diagnosis::large(Confidence::Likely, "large list", objects)
    } else if let Some(diagnosis) = cluster_wide_list(request, logs) {
        diagnosis
    } else if is_storage {
        // A write's storage step may include admission.
        Diagnosis::likely(Cause::QuorumSlow, "the API server waited for etcd")
            .or(logged.is_write.then_some(Cause::Admission))
    } else if has_steps {
        Diagnosis::possible(Cause::Unknown, "most of the time was spent in the API server itself")
    } else {
        Diagnosis::possible(Cause::Unknown, "the API server logged no steps")
            .or([Cause::QuorumSlow])
    }
}

/// Blames the connection to etcd, if the API server could not open one during the request.
fn without_connection(request: &Attribution, logged: &Logged, logs: &Logs) -> Option<Diagnosis> {
    let is_about_connection =
        |kind| kind == Happening::StoreUnreachable || kind == Happening::BadCertificate;
    event_findings::by_tested_events(request, logs.node(&logged.node)?, logs, is_about_connection)
}

/// Returns the slow layer in the API server's metrics, if it is slow enough to explain a request.
fn measured(request: &Attribution, logs: &Logs, layers: &[Cause]) -> Option<Diagnosis> {
    let mut incidents = logs.incidents_during(request);
    let incident =
        incidents.find(|own| *own.store == *KUBERNETES && layers.contains(&own.cause))?;
    Some(Diagnosis::of_incident(incident))
}

/// Blames a LIST of all namespaces for its own time, if the metrics show that etcd was fast for others.
fn cluster_wide_list(request: &Attribution, logs: &Logs) -> Option<Diagnosis> {
    let detail = logs.details.get(request.trace_id).filter(|detail| listed(detail).is_some())?;
    let text = detail.request.as_deref()?;
    if ["/namespaces/", "scope:namespace", "limit="].iter().any(|part| text.contains(part)) {
        return None;
    }

    let mut dumps = logs.dumps().iter();
    let line = dumps.find_map(|dump| {
        let mean_ns = logs.mean_ns(dump, "storage")?;
        let is_fast = mean_ns < FAST_STORAGE_NS.min(request.duration_ns / MAX_MEAN_RATIO);
        is_fast
            .then(|| dump.cite(format!("etcd request latency, mean {}", write_duration(mean_ns))))
    })?;
    Some(
        Diagnosis::large(Confidence::Likely, "large list", "all namespaces".to_owned())
            .cite([line]),
    )
}

/// Returns the resource and the client of a LIST, from its audit event or its `Trace[]` line.
fn listed(detail: &Detail) -> Option<(&str, &str)> {
    let text = detail.request.as_deref()?;
    if let Some(resource) = detail.operation.strip_prefix("list ") {
        return Some((resource, text.rsplit_once(" by ")?.1));
    }

    let field = |key: &str| {
        text.split([',', ' '])
            .find_map(|pair| pair.strip_prefix(key))
            .filter(|value| !value.is_empty())
    };
    let resource = field("resource:").or_else(|| field("url:")?.rsplit('/').next());
    resource
        .zip(field("user-agent:").or_else(|| field("client:")))
        .filter(|_| detail.operation.starts_with("List"))
}

/// Returns the name and line of a webhook that failed during the request.
fn failed_webhook<'a>(
    request: &Attribution,
    logs: &'a Logs,
) -> Option<(Option<&'a str>, Evidence)> {
    let window = Window::new(request.start_ns, request.duration_ns).wider(0, LOG_DELAY_NS);
    logs.with(Happening::WebhookFailed).find_map(|node| {
        let event = node.during(Happening::WebhookFailed, node, window).next()?;
        Some((event.peer.as_deref(), node.cite(event, "webhook call failed")))
    })
}
