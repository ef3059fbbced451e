//! What only one family of findings has: those on a Raft store, or those on services.

use std::sync::{Arc, LazyLock};

use raftlens_model::redact::Redaction;
use raftlens_model::{TraceId, WaitState};
use serde::{Deserialize, Serialize};

use super::{Finding, Pattern, Predicate, RequestRate, Test, Window};
use crate::results::changes::Change;
use crate::results::evidence::Evidence;
use crate::results::finding_json::{DetailsJson, by_name, hexadecimal};
use crate::results::measured::MeasuredIncident;
use crate::results::place::Place;

/// The details of a finding.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(into = "DetailsJson", from = "DetailsJson")]
pub enum Details {
    /// Those of a finding in the traces, the logs or the metrics of a Raft store.
    Store(StoreDetails),
    /// Those of a finding on the requests of services.
    Service(ServiceDetails),
}

/// The details of a finding on a Raft store.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoreDetails {
    /// The labels of the fault and of what it led to, such as `disk_sync` and `leader_change`. It is empty
    /// unless a Raft store recorded the fault.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub chain: Vec<String>,
    /// The wait state in which the affected reads or writes lost the most time; `None` if all were refused at once.
    #[serde(with = "by_name")]
    pub wait_state: Option<WaitState>,
    /// That of the reads alone, if the writes lost more time in another.
    #[serde(with = "by_name", skip_serializing_if = "Option::is_none")]
    pub read_wait_state: Option<WaitState>,
    /// The error with which a store refused them within 1 ms, if it did so with at least half of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit: Option<String>,
    /// The store or link at which they waited, such as `store 1`; for logs, the first node at fault.
    pub place: Option<String>,
    /// The other voters that a slow or failed quorum waited for, for another or an unknown reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub awaited: Vec<Place>,
    /// Those of them that were down or cut off meanwhile.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<Place>,
    /// The root operations of the application's requests that a cause in a Raft store slows.
    pub callers: Vec<String>,
    /// The rate of the requests to a Raft store meanwhile, if that was at least three times the usual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_rate: Option<RequestRate>,
    /// The lines of logs and metrics that support it. Exports do not store them.
    #[serde(skip_deserializing)]
    pub cited: Vec<Evidence>,
    /// What changed in the metrics of a store at that time: the cause, and then the most upstream first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change>,
    /// Whether it only says where logged requests waited, because no line shows why.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unexplained: bool,
    /// All wait states and places in which they lost much time.
    #[serde(skip)]
    pub waits: Vec<(WaitState, String)>,
    /// The main verdict on each store at fault, in one line.
    #[serde(skip)]
    pub verdicts: Vec<(Place, String)>,
    /// The incident in metrics that it is, or that it explains.
    #[serde(skip)]
    pub measured: Option<Arc<MeasuredIncident>>,
    /// For logs and metrics, the members at fault, if there are several. The JSON has them in `suspects`.
    #[serde(skip)]
    pub members: Vec<String>,
}

/// The details of a finding on services.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceDetails {
    /// The way in which the time is lost.
    pub pattern: Option<Pattern>,
    /// The components that regressed, the one with the most excess time first.
    pub parts: Vec<ChangedPart>,
    /// The attribute that sets the affected requests or calls apart.
    pub predicate: Option<Predicate>,
    /// Other attributes that select the same requests or calls.
    pub also: Vec<Predicate>,
    /// The service at fault, if one component does not say it all: a transit time has two ends.
    pub suspects: Vec<String>,
    /// When it started and ended, if that is within the input.
    pub window: Option<Window>,
    /// Durations with and without it.
    pub table: Option<FindingTable>,
    /// Traces that caused it for others, such as the holder of a lock: one per example, if known.
    #[serde(with = "hexadecimal")]
    pub culprits: Vec<TraceId>,
}

/// Durations of the reference group and of the affected group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingTable {
    /// The names of both groups, such as `before` and `after`.
    pub columns: [String; 2],
    /// The measured components, with their durations in both groups.
    pub rows: Vec<(String, [FindingLatency; 2])>,
}

/// A summary of durations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingLatency {
    /// The number of durations.
    pub count: u64,
    /// Their median, in nanoseconds.
    pub p50_ns: u64,
    /// Their 99th percentile, in nanoseconds.
    pub p99_ns: u64,
}

/// A component that regressed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedPart {
    /// The service; for a transit time, the caller.
    pub service: String,
    /// The operation.
    pub operation: String,
    /// The called service, for a transit time.
    pub to: Option<String>,
    /// Added time per call, in nanoseconds.
    pub more_ns: u64,
    /// The number of calls.
    pub calls: u64,
}

impl StoreDetails {
    /// Returns details with only the members at fault in logs or metrics, the most suspect first.
    pub fn on_members(members: &[impl ToString]) -> StoreDetails {
        let mut members = Vec::from_iter(members.iter().map(ToString::to_string));
        let place = members.first().cloned();
        if members.len() < 2 {
            members.clear();
        }
        StoreDetails { place, members, ..StoreDetails::default() }
    }
}

impl Finding {
    /// Returns its details on a Raft store, which are empty for a finding on services.
    pub fn store(&self) -> &StoreDetails {
        static EMPTY: LazyLock<StoreDetails> = LazyLock::new(StoreDetails::default);
        match &self.details {
            Details::Store(details) => details,
            Details::Service(_) => &EMPTY,
        }
    }

    /// Returns its details on services, which are empty for a finding on a Raft store.
    pub fn service(&self) -> &ServiceDetails {
        static EMPTY: LazyLock<ServiceDetails> = LazyLock::new(ServiceDetails::default);
        match &self.details {
            Details::Service(details) => details,
            Details::Store(_) => &EMPTY,
        }
    }
}

impl Details {
    pub(super) fn redact(&mut self, redaction: Redaction) {
        let redact = |text: &mut String| *text = redaction.text(text).into_owned();
        let ServiceDetails { table, parts, predicate, also, .. } = match self {
            Details::Store(store) => {
                return store.callers.iter_mut().chain(&mut store.exit).for_each(redact);
            }
            Details::Service(service) => service,
        };

        let rows = table.iter_mut().flat_map(|table| &mut table.rows).map(|(name, _)| name);
        rows.chain(parts.iter_mut().map(|part| &mut part.operation)).for_each(redact);
        for predicate in predicate.iter_mut().chain(also) {
            if let Test::Equals(value) = &mut predicate.test {
                *value = redaction.value(&predicate.key, value);
            }
        }
    }
}
