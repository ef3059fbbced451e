//! Explains the requests and node events that [`logs`](crate::readers) reads from a store's log.
//!
//! A log has little on each request but much on the nodes, so a verdict correlates a request with the
//! events of all nodes at that time ([`Logs`]), and cites each by file and line. `LogReport` has
//! the causes in a whole input with their details, and `findings.rs` puts them into the report.
//! Every cause needs one of the kinds of evidence in `evidence_kind.rs`. `facts/` counts without judging.
//!
//! | input | rules |
//! |---|---|
//! | etcd, NATS | `verdict.rs` weighs the evidence for each cause |
//! | hashicorp/raft | `hashicorp/` starts from the outages and the timers of the cluster |
//! | TiDB, TiKV, TiFlash | `steps.rs` starts from the longest logged step |
//! | the Kubernetes API server | `kube.rs`, which defers to etcd's rules |
//! | etcd's own events | `incidents.rs` puts each through the rules of a request |
//! | other stores and events | `event_findings.rs`, by the table `stores/events.toml` |
//! | any of these with metrics | `measured.rs` asks [`metrics`](raftlens_metrics::rules), whose cause comes before those above |
//!
//! The advice is in `stores/`, one file per store. Before these rules, `node_records.rs` decodes events and
//! series, `rounds.rs` takes the requests out of a stream, and `attribution/` divides their time. After them,
//! `merge.rs` joins their findings with those in metrics, and `show/` has their text and diagrams.
//! `extension.rs` connects all of that to the analysis.

pub(crate) mod attribution;
pub mod cluster;
pub(crate) mod diagnosis;
mod dumps;
pub(crate) mod event_findings;
pub(crate) mod events;
mod evidence_kind;
mod extension;
mod facts;
pub(crate) mod findings;
pub(crate) mod hashicorp;
mod history;
pub(crate) mod incident_groups;
pub(crate) mod incidents;
pub(crate) mod kube;
mod measured;
pub(crate) mod members;
pub(crate) mod memo;
pub mod merge;
pub(crate) mod node_log;
mod node_records;
pub(crate) mod nodes;
pub(crate) mod occurrences;
mod partitions;
pub(crate) mod report;
mod rounds;
mod routine;
mod series;
mod show;
pub(crate) mod steps;
pub(crate) mod summary;
pub(crate) mod tables;
mod trial;
pub(crate) mod verdict;

use raftlens_analysis::internal::attribution::{Attribution, EVENT, Logged};
use raftlens_analysis::internal::results::{Diagnosis, ETCD, HASHICORP};
use raftlens_analysis::{Cause, Explanation};

use crate::rules::attribution::is_api_server;
use crate::rules::cluster::Logs;
use crate::rules::diagnosis::DiagnosisExt as _;

/// The topic of the advice that names the measurement which a store's log lacks.
const UNMEASURED: &str = "unmeasured";

/// Finds the cause in metrics, or else in logs. The result may lack evidence and advice.
fn find_cause(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    let mut own = apply_rules(request, logged, logs);
    if own.is_not_shown() && logs.dumps().is_empty() {
        own.topic.get_or_insert(UNMEASURED);
    }
    logs.with_measured_cause(request, logged, own)
}

/// Applies the rules of the request's store.
fn apply_rules(request: &Attribution, logged: &Logged, logs: &Logs) -> Diagnosis {
    if let Some(waits) = &request.facts.waits {
        steps::find_cause(request, logged, waits, logs)
    } else if *logged.store == *HASHICORP
        && let Some(diagnosis) = hashicorp::diagnose(request, logged, logs)
    {
        diagnosis
    } else if event_findings::applies(request, logged, logs) {
        event_findings::diagnose(request, logged, logs)
    } else if is_api_server(&logged.store) {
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

/// Whether a request is from the log of a store's client, and so is judged after the store's own.
pub(super) fn is_of_caller(request: &Attribution) -> bool {
    request.facts.logged.as_ref().is_some_and(|logged| is_api_server(&logged.store))
}

impl Logs {
    /// Diagnoses a request; `None` unless it is from a log.
    pub fn diagnose(&self, request: &Attribution) -> Option<Diagnosis> {
        let logged = request.facts.logged.as_deref()?;
        Some(complete(find_cause(request, logged, self), request, logged))
    }

    /// Judges a slow request and counts it in the summary; `None` unless it is from a log. To save
    /// time, one whose cause `is_kept` rejects lacks evidence.
    pub(super) fn judge_and_count(
        &mut self,
        request: &Attribution,
        is_kept: impl FnOnce(Cause) -> bool,
    ) -> Option<Explanation> {
        let logged = request.facts.logged.as_deref()?;
        let mut diagnosis = find_cause(request, logged, self);

        let cause = summary::key_of(&diagnosis, &logged.store);
        if self.summary.is_slowest(request, &cause) || is_kept(diagnosis.id.counted_as()) {
            diagnosis = complete(diagnosis, request, logged);
        }
        let explanation = diagnosis.to_explanation(&request.facts);
        if *logged.store == *ETCD {
            self.summary.add_of_store(request, &diagnosis);
        }

        let detail = self.details.take(request.trace_id).unwrap_or_default();
        let is_stand_in = request.facts.mode.as_deref() == Some(EVENT);
        self.summary.add(request, logged, detail, diagnosis, is_stand_in);
        Some(explanation)
    }
}
