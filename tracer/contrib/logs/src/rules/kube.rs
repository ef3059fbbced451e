//! Explains a request to the Kubernetes API server by its longest step and, if that was a wait for
//! etcd, by etcd's logs.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::attribution::{Attribution, Logged};
use raftlens_analysis::internal::results::{Diagnosis, Evidence, KUBERNETES};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::{NodeEvent, WaitState};

use super::cluster::Logs;
use super::events::Window;
use super::evidence_kind::EvidenceKind;
use super::trial::{LOG_DELAY_NS, Trial, test_response};
use super::{event_findings, verdict};
use crate::readers::EventKind;
use crate::readers::details::{AUTHENTICATION, AUTHORIZATION};
use crate::rules::attribution::LoggedExt as _;
use crate::rules::attribution::details::Detail;
use crate::rules::diagnosis::DiagnosisExt as _;

/// A list is large from twice the default page size on, and a response from this many bytes on.
const LARGE_OBJECTS: i64 = 1_000;
const LARGE_BYTES: i64 = 10 << 20;
/// The causes of a wait in the API server itself, and not in etcd.
const OWN_LAYERS: [Cause; 3] = [Cause::StoreQueue, Cause::Admission, Cause::Authentication];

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

    Diagnosis { longest_wait: longest, ..diagnosis }
        .cite_first([logged.cite_with_error(request, text)])
}

fn find_cause(
    request: &Attribution,
    logged: &Logged,
    logs: &Logs,
    state: Option<WaitState>,
) -> Diagnosis {
    if let Some(diagnosis) = in_own_layer(request, logged, logs) {
        return diagnosis;
    }
    if state.is_none_or(|state| state == WaitState::Unattributed)
        && let Some(diagnosis) = measured(request, logs, &OWN_LAYERS)
    {
        return diagnosis;
    }

    let storage = EvidenceKind::mostly_in(request, &[WaitState::Agreement]);
    let has_steps = request.shares.len() > 1;
    if logs.covers_etcd(request.start_ns, request.end_ns()) && (storage.is_some() || !has_steps) {
        // Without an event that explains it, it waited for what etcd's own requests did.
        let own = verdict::find_cause(request, logged, logs);
        let of_store = logs.summary.of_store(request).filter(|_| own.is_not_shown());
        let found = of_store.map_or(own, |found| Diagnosis { help: Vec::new(), ..found.clone() });
        if !found.is_not_shown() {
            return found;
        }
        return without_connection(request, logged, logs).unwrap_or(found);
    }

    if let Some(diagnosis) = without_connection(request, logged, logs) {
        return diagnosis;
    }
    if let Some(objects) = many_objects(logged)
        && let Some(evidence_kind) = test_response(logged, request.duration_ns)
    {
        return Diagnosis::large(evidence_kind, "large list", objects);
    }
    if storage.is_some() {
        return Diagnosis::not_shown(Cause::QuorumSlow, "the API server waited for etcd");
    }
    Diagnosis::not_shown(Cause::Unknown, "the API server was slow")
}

/// Explains a request whose longest step was a layer of the API server itself.
fn in_own_layer(request: &Attribution, logged: &Logged, logs: &Logs) -> Option<Diagnosis> {
    if let Some(diagnosis) =
        in_admission(request, logged, logs).or_else(|| to_lost_client(request, logs))
    {
        return Some(diagnosis);
    }

    if let Some(step) = EvidenceKind::mostly_in(request, &[WaitState::Client]) {
        let bytes = logged.bytes.filter(|bytes| *bytes >= LARGE_BYTES);
        let size =
            many_objects(logged).or(bytes.map(|bytes| format!("{:.0} MB", bytes as f64 / 1e6)));
        let Some(size) = size else {
            return Some(Diagnosis::not_shown(Cause::Unknown, "writing the response was slow"));
        };
        let size = format!("{size} to serialize and send");
        return Some(Diagnosis::large(step, "large response", size).at_most_likely());
    }

    // The metrics add the priority level or the webhook.
    if let Some(step) = EvidenceKind::mostly_in(request, &[WaitState::Queue]) {
        let own = Diagnosis::new(step, Cause::StoreQueue, "queued by API Priority and Fairness");
        let named = measured(request, logs, &[Cause::StoreQueue]);
        return Some(
            named.map_or(own.clone(), |named| Diagnosis { confidence: own.confidence, ..named }),
        );
    }

    let detail = logs.details.get(request.trace_id)?;
    if let Some(evidence_kind) = EvidenceKind::own_tag(detail, AUTHENTICATION) {
        let slow = Diagnosis::new(evidence_kind, Cause::Authentication, "slow authentication");
        return Some(slow.with_topic("token_review"));
    }
    let evidence_kind = EvidenceKind::own_tag(detail, AUTHORIZATION)?;
    measured(request, logs, &[Cause::Authentication])
        .or_else(|| Some(Diagnosis::new(evidence_kind, Cause::Authorization, "slow authorization")))
}

/// Explains a request that was mostly in admission, or a write that waited until a webhook failed.
fn in_admission(request: &Attribution, logged: &Logged, logs: &Logs) -> Option<Diagnosis> {
    let failure =
        last_failure(request, logs, NodeEvent::WebhookFailed.into(), "webhook call failed");
    let failure = failure.filter(|_| logged.is_write);
    let step = EvidenceKind::mostly_in(request, &[WaitState::Admission]);
    let evidence_kind = step.or_else(|| failure.as_ref()?.evidence_kind.clone())?;

    let slow_webhook = |name| format!("slow admission webhook {name}");
    let called = logs.details.get(request.trace_id).and_then(|detail| detail.webhook.as_deref());
    let diagnosis = match (called, failure.as_ref().and_then(|failure| failure.peer)) {
        (Some(name), _) => Diagnosis::new(evidence_kind, Cause::Admission, slow_webhook(name)),
        (None, Some(name)) => {
            Diagnosis::likely(evidence_kind, Cause::Admission, slow_webhook(name))
        }
        (None, None) => measured(request, logs, &[Cause::Admission])
            .unwrap_or_else(|| Diagnosis::new(evidence_kind, Cause::Admission, "slow admission"))
            .at_most_likely(),
    };
    Some(diagnosis.cite(failure.map(|failure| failure.line)))
}

/// Explains a request that waited until a write to its own client timed out.
fn to_lost_client(request: &Attribution, logs: &Logs) -> Option<Diagnosis> {
    let kind = EventKind::Named("response timed out");
    let Failure { peer, line, evidence_kind } =
        last_failure(request, logs, kind, "write timed out")?;
    let (host, _) = peer?.rsplit_once(':')?;
    let text = logs.details.get(request.trace_id)?.request.as_deref()?;
    text.split([',', ' ']).find(|pair| pair.strip_prefix("client:") == Some(host))?;

    let summary = format!("the client {host} did not read its response");
    Some(Diagnosis::likely(evidence_kind?, Cause::SlowClient, summary).cite([line]))
}

fn many_objects(logged: &Logged) -> Option<String> {
    logged.keys.filter(|keys| *keys >= LARGE_OBJECTS).map(|keys| format!("{keys} objects"))
}

/// Blames the connection to etcd, if the API server could not open one during the request.
fn without_connection(request: &Attribution, logged: &Logged, logs: &Logs) -> Option<Diagnosis> {
    let is_about_connection =
        |kind| kind == NodeEvent::StoreUnreachable || kind == NodeEvent::BadCertificate;
    event_findings::by_tested_events(request, logs.node(&logged.node)?, logs, is_about_connection)
}

/// Returns the slow layer in the API server's metrics, if it is slow enough to explain a request.
fn measured(request: &Attribution, logs: &Logs, layers: &[Cause]) -> Option<Diagnosis> {
    let mut incidents = logs.incidents_during(request);
    let incident =
        incidents.find(|own| *own.store == *KUBERNETES && layers.contains(&own.id.nearest()))?;
    Some(Diagnosis::of_incident(incident))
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

/// A call of the API server that failed during a request.
struct Failure<'a> {
    peer: Option<&'a str>,
    line: Evidence,
    /// `None` if it failed too early to explain the request.
    evidence_kind: Option<EvidenceKind>,
}

fn last_failure<'a>(
    request: &Attribution,
    logs: &'a Logs,
    kind: EventKind,
    text: &str,
) -> Option<Failure<'a>> {
    let window = Window::new(request.start_ns, request.duration_ns);
    logs.with(kind).find_map(|node| {
        let event = node.during(kind, node, window.wider(0, LOG_DELAY_NS)).last()?;
        let trial = Trial { logs, node, window, leader: None };
        let evidence_kind = trial.test_state(Window { from_ns: 0, to_ns: event.end_ns });
        Some(Failure { peer: event.peer.as_deref(), line: node.cite(event, text), evidence_kind })
    })
}
