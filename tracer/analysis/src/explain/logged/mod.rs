//! Explains the requests and node events that [`logs`](raftlens_formats::logs) reads from a store's log.
//!
//! A log has little on each request but much on the nodes, so a verdict correlates a request with the
//! events of all nodes at that time ([`Logs`]), and cites each by file and line. [`LogReport`] has
//! the causes in a whole input with their details, and `findings.rs` puts them into the report.
//!
//! | input | rules |
//! |---|---|
//! | etcd, NATS | `verdict.rs` weighs the evidence for each cause |
//! | hashicorp/raft | `hashicorp/` starts from the outages and the timers of the cluster |
//! | TiDB, TiKV, TiFlash | `steps.rs` starts from the longest logged step |
//! | the Kubernetes API server | `kube.rs`, which defers to etcd's rules |
//! | other stores, and events without a request | `event_findings.rs`, by the table `stores/events.toml` |
//! | metrics | `etcd_metrics.rs` and `tikv_metrics.rs` |
//!
//! The advice is in `stores/`, one file per store.

mod details;
mod diagnosis;
mod etcd_metrics;
mod event_findings;
mod events;
mod findings;
mod hashicorp;
mod incidents;
pub(super) mod joined;
mod kube;
mod logs;
mod members;
mod memo;
mod metrics;
mod node_log;
mod nodes;
mod occurrences;
mod report;
mod steps;
mod summary;
mod tables;
mod tikv_metrics;
mod verdict;
mod waits;
mod waits_of_node;

pub(super) use details::Details;
pub use diagnosis::{Alternative, Diagnosis, Evidence};
pub(crate) use findings::findings;
pub(super) use incidents::incidents;
pub use logs::{Logs, NodeName};
pub use occurrences::Occurrence;
pub use report::{LogFinding, LogReport, WarningGroup};
pub use summary::{DigestTotals, Example, RecordKind};
pub use tables::next_step;
pub(super) use tables::next_step_of;
pub use tikv_metrics::ReadBranch;
pub use waits::{LoggedWait, LoggedWaits};
pub(super) use waits_of_node::WaitsOfNodes;

use crate::explain::{Attribution, Facts, Verdict};
use raftlens_formats::logs::{READ_ROUND, STORE_REQUEST};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, Value, find};

/// Service names of stores.
const ETCD: &str = "etcd";
const KUBERNETES: &str = "kube-apiserver";
const TIKV: &str = "TiKV";
const HASHICORP: &str = "hashicorp/raft";
const LIBRARIES: [&str; 2] = ["raft-rs", "openraft"];

/// The [`Facts::mode`] of a write's apply phase on one member.
pub(crate) const APPLY: &str = "apply";
/// The [`Facts::mode`] of a node event or a metrics dump that stands in for a request.
const EVENT: &str = "event";

/// Returns whether a mode is only a part of a request: every member applies a write, a statement
/// sends many store requests, and a read waits for a ReadIndex round.
pub(crate) fn is_part(mode: &str) -> bool {
    matches!(mode, APPLY | STORE_REQUEST | READ_ROUND)
}

/// The origin and size of a logged request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logged {
    /// The store, such as `etcd`.
    pub store: ArcStr,
    /// The node that served it.
    pub node: NodeName,
    /// Its line number.
    pub line: i64,
    /// Whether it is a write.
    pub is_write: bool,
    /// The response size in bytes.
    pub bytes: Option<i64>,
    /// The number of keys returned.
    pub keys: Option<i64>,
}

impl Logged {
    /// Cites the request's own line.
    fn cite(&self, request: &Attribution, text: String) -> Evidence {
        let time_ns = request.start_ns.saturating_add(request.duration_ns);
        Evidence { node: self.node.clone(), line: self.line, time_ns, text, quote: None }
    }
}

/// Returns whether a span is a logged request.
pub(super) fn is_request<'a>(span: impl SpanView<'a>) -> bool {
    span.has(Key::LogRequest)
}

/// Attributes the time of the request at span `root` to its waits, which are its children.
pub(super) fn attribute<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
) -> Option<Attribution> {
    let spans = assembly.traces();
    let span = spans.view(root)?;
    let (start_ns, end_ns) = (span.start_ns(), span.end_ns().max(span.start_ns()));
    let (shares, waits) = waits::divide(assembly, root, (start_ns, end_ns));
    let resource = spans.resources().get(span.resource() as usize);
    let logged = Logged {
        store: resource.and_then(|resource| resource.service_name()).unwrap_or_default().into(),
        node: NodeName::from_resource(resource),
        line: span.number(Key::LogLine).unwrap_or(0),
        // Statements are compared with one another, whether they write or not.
        is_write: span.text(Key::LogRequest).is_some_and(|kind| {
            !matches!(&**kind, "read" | "statement" | STORE_REQUEST | READ_ROUND)
        }),
        bytes: span.number(Key::ResponseBytes),
        keys: span.number(Key::Keys),
    };
    let facts = Facts {
        read_index: span.number(Key::ReadIndex),
        applied_index: span.number(Key::AppliedIndex),
        error: span.text(Key::Error).cloned(),
        mode: span.text(Key::LogRequest).filter(|kind| is_part(kind)).cloned(),
        region: waits.as_ref().and_then(|waits| waits.longest.first()?.region),
        logged: Some(Box::new(logged)),
        waits: waits.map(Box::new),
        version: resource.and_then(|resource| {
            let mut names = ["service.version", "log.releases"].into_iter();
            match names.find_map(|name| find(&resource.attributes, name))? {
                Value::Str(version) => Some(ArcStr::clone(version)),
                _ => None,
            }
        }),
        ..Facts::default()
    };
    let (trace_id, duration_ns) = (span.trace_id(), end_ns - start_ns);
    Some(Attribution { root, trace_id, start_ns, duration_ns, shares, facts })
}

/// Returns the verdict on a logged request.
pub(super) fn judge(request: &Attribution, logged: &Logged, logs: &Logs) -> Verdict {
    complete(find_cause(request, logged, logs), request, logged).verdict()
}

/// Applies the rules of the request's store. The result may lack evidence and advice.
fn find_cause(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    if let Some(waits) = &request.facts.waits {
        steps::find_cause(request, logged, waits, logs)
    } else if *logged.store == *HASHICORP
        && let Some(diagnosis) = hashicorp::diagnose(request, logged, logs)
    {
        diagnosis
    } else if let Some(diagnosis) = incidents::diagnose_metrics(request, logged, logs) {
        diagnosis
    } else if event_findings::applies(request, logged) {
        event_findings::diagnose(request, logged, logs)
    } else if *logged.store == *KUBERNETES {
        kube::diagnose(request, logged, logs)
    } else {
        verdict::diagnose(request, logged, logs)
    }
}

/// Adds the remaining evidence and the advice to the result of [`find_cause`].
fn complete(diagnosis: Diagnosis, request: &Attribution, logged: &Logged) -> Diagnosis {
    let version = request.facts.version.as_deref().unwrap_or_default();
    steps::cite_waits(diagnosis, request, logged).with_advice(&logged.store, version)
}

impl Logs {
    /// Diagnoses a request; `None` unless it is from a log.
    pub fn diagnose(&self, request: &Attribution) -> Option<Diagnosis> {
        let logged = request.facts.logged.as_deref()?;
        Some(complete(find_cause(request, logged, self), request, logged))
    }

    /// Judges a slow request and counts it in the summary; `None` unless it is from a log. To save
    /// time, a verdict that `is_kept` rejects lacks evidence.
    pub(super) fn judge_and_count(
        &mut self,
        request: &Attribution,
        is_kept: impl FnOnce(&Verdict) -> bool,
    ) -> Option<Verdict> {
        let logged = request.facts.logged.as_deref()?;
        let mut diagnosis = find_cause(request, logged, self);
        let mut verdict = diagnosis.verdict();
        if self.summary.is_slowest(request, diagnosis.cause) || is_kept(&verdict) {
            diagnosis = complete(diagnosis, request, logged);
            verdict = diagnosis.verdict();
        }
        let detail = self.details.take(request.trace_id).unwrap_or_default();
        self.summary.add(request, logged, detail, diagnosis);
        Some(verdict)
    }
}
