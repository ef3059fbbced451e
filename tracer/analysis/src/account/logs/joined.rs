//! Counts a request once although several sources describe it: etcd's log and its server span, or
//! the logs of a Vault standby and of the active node that it forwarded to.
//!
//! Such requests are held until the input has ended. A record then belongs to the shortest unclaimed
//! record of the other source that contains it in time.

use raftlens_formats::logs::details::FROM_CLIENT;
use raftlens_model::conventions::is_of_log;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::{SpanSet, SpanView};
use raftlens_model::{Resource, SpanId, SpanKind, TraceId, WaitState};

use super::details::{Detail, Details};
use super::{ETCD, Logged};
use crate::account::raft::attribution::{Attribution, Share};
use crate::account::raft::facts::Facts;
use crate::detect::logs::cluster::Logs;
use crate::detect::logs::tables;
use crate::results::evidence::NodeName;
use crate::stats::histogram::Sketch;

/// The latency in nanoseconds from which etcd logs a request, by default.
const ETCD_SLOW_NS: u64 = 100_000_000;
/// Two records of a request differ by this many nanoseconds at most: logs round to milliseconds.
const TOLERANCE_NS: u64 = 5_000_000;
/// Maximum number of records held of each source, which take about 1 KB each.
pub(super) const HELD_MAX: usize = 50_000;
/// Bounds the search for the other record of a request, so that CPU time stays linear.
const CANDIDATES_MAX: usize = 256;

/// A request with the id of its span and its details.
pub(crate) type Record = (Attribution, SpanId, Option<Detail>);

/// The requests that may have a second record.
#[derive(Default)]
pub(crate) struct Joined {
    /// The slow and failed server spans of etcd.
    traced: Vec<Record>,
    logged: Vec<Record>,
    /// The durations of all server spans.
    durations: Sketch,
    /// The number of records beyond [`HELD_MAX`].
    overflow: u64,
}

/// Returns whether the input has etcd's logs or metrics, whose report then covers etcd's spans too.
pub(crate) fn has_etcd_log(resources: &[Resource]) -> bool {
    resources.iter().any(|resource| is_of_log(resource) && resource.service_name() == Some(ETCD))
}

/// Returns whether etcd recorded the span at index `at`.
pub(crate) fn is_etcd_span<S: SpanSet>(spans: &S, at: usize) -> bool {
    spans.view(at).is_some_and(|span| {
        let service =
            spans.resources().get(span.resource() as usize).and_then(Resource::service_name);
        service == Some(ETCD)
            || span.kind() == SpanKind::Server && span.name().starts_with("etcdserverpb.")
    })
}

/// Returns whether a span is etcd's own of a key-value request. Watches and leases are streams.
pub(super) fn is_server_span<'a>(span: impl SpanView<'a>) -> bool {
    span.kind() == SpanKind::Server && span.name().starts_with("etcdserverpb.KV/")
}

impl Joined {
    /// Counts the span at index `root` if it is a [server span](is_server_span), and holds it if it was
    /// slow or failed.
    pub(crate) fn add_span<S: SpanSet>(
        &mut self,
        spans: &S,
        root: usize,
        logs: &Logs,
        details: &mut Details,
    ) {
        let span = spans
            .view(root)
            .filter(|span| is_server_span(*span) && logs.is_in_period(span.start_ns()));
        let Some(span) = span else { return };
        let (trace_id, start_ns, duration_ns) =
            (span.trace_id(), span.start_ns(), span.duration_ns());
        self.durations.add(duration_ns);
        let error = details
            .take_error((trace_id, span.span_id()))
            .filter(|error| tables::is_server_error(ETCD, error));
        if error.is_none() && duration_ns < logs.threshold_ns.unwrap_or(u64::MAX).min(ETCD_SLOW_NS)
        {
            return;
        }
        if self.traced.len() >= HELD_MAX {
            return self.overflow += 1;
        }
        let name = NodeName::from_resource(spans.resources().get(span.resource() as usize)).name;
        let operation = span.name().rsplit('/').next().unwrap_or_default();
        let logged = Logged {
            store: ETCD.into(),
            node: NodeName { name, file: format!("trace {:.8}", trace_id.to_string()).into() },
            is_write: operation != "Range",
            ..Logged::default()
        };
        let to_ns = start_ns.saturating_add(duration_ns);
        let shares = vec![Share { state: WaitState::Unattributed, from_ns: start_ns, to_ns }];
        let facts = Facts { error, logged: Some(Box::new(logged)), ..Facts::default() };
        let request = Attribution { root, trace_id, start_ns, duration_ns, shares, facts };
        self.traced.push((request, span.span_id(), None));
    }

    /// Holds a logged request that may have a second record, and returns any other.
    pub(crate) fn hold(&mut self, record: Record) -> Option<Record> {
        let is_etcd = record.0.facts.logged.as_ref().is_some_and(|logged| *logged.store == *ETCD);
        let is_traced = is_etcd && record.0.facts.mode.is_none() && self.durations.count() > 0;
        if !is_traced && forwarded_request(&record).is_none() {
            return Some(record);
        }
        if self.logged.len() >= HELD_MAX {
            self.overflow += 1;
            return Some(record);
        }
        self.logged.push(record);
        None
    }

    /// Returns the traces of the slow and failed server spans.
    pub(crate) fn traces(&self) -> impl Iterator<Item = TraceId> {
        self.traced.iter().map(|(request, ..)| request.trace_id)
    }

    /// Returns each held request once, and notes the totals in `logs`.
    pub(crate) fn finish(mut self, logs: &mut Logs) -> Vec<Record> {
        (logs.traced, logs.unjoined) = (self.durations, self.overflow);
        let order =
            |(request, ..): &Record| (request.start_ns, request.duration_ns, request.trace_id);
        self.traced.order_by_key(order);
        self.logged.order_by_key(order);
        let mut is_claimed = vec![false; self.traced.len()];
        for (request, ..) in &mut self.logged {
            // Spans and logs may name a member differently; then the times decide alone.
            let fits = |span: &Record| {
                node(&span.0)
                    .is_none_or(|own| logs.node(own).is_none() || is_same_node(&span.0, request))
            };
            if let Some(at) = claim(&self.traced, &mut is_claimed, request, fits) {
                request.facts.error =
                    self.traced[at].0.facts.error.clone().or(request.facts.error.take());
            }
        }
        let mut is_taken = vec![false; self.logged.len()];
        let mut is_forwarded = |record: &Record| {
            let text = forwarded_request(record);
            let fits = |outer: &Record| {
                forwarded_request(outer) == text
                    && !is_same_node(&outer.0, &record.0)
                    && (outer.0.duration_ns, outer.0.trace_id)
                        > (record.0.duration_ns, record.0.trace_id)
            };
            text.is_some() && claim(&self.logged, &mut is_taken, &record.0, fits).is_some()
        };
        let is_copy: Vec<bool> = self.logged.iter().map(&mut is_forwarded).collect();
        let records =
            self.logged.into_iter().zip(is_copy).chain(self.traced.into_iter().zip(is_claimed));
        records.filter(|(_, is_copy)| !is_copy).map(|(record, _)| record).collect()
    }
}

fn node(request: &Attribution) -> Option<&NodeName> {
    request.facts.logged.as_ref().map(|logged| &logged.node)
}

fn is_same_node(one: &Attribution, other: &Attribution) -> bool {
    node(one).map(|node| &node.name) == node(other).map(|node| &node.name)
}

/// Returns the text of a request if it has the client's address, which forwarding keeps.
fn forwarded_request((request, _, detail): &Record) -> Option<&str> {
    let is_hashicorp =
        request.facts.logged.as_ref().is_some_and(|logged| *logged.store == *super::HASHICORP);
    detail.as_ref()?.request.as_deref().filter(|text| is_hashicorp && text.contains(FROM_CLIENT))
}

/// Claims the shortest of `records`, which are sorted by start, that `fits` and contains `inner`.
fn claim(
    records: &[Record],
    is_claimed: &mut [bool],
    inner: &Attribution,
    fits: impl Fn(&Record) -> bool,
) -> Option<usize> {
    let end_ns = |request: &Attribution| request.start_ns.saturating_add(request.duration_ns);
    let latest_ns = inner.start_ns.saturating_add(TOLERANCE_NS);
    let earlier = (0..records.partition_point(|(outer, ..)| outer.start_ns <= latest_ns)).rev();
    let containing = earlier.take(CANDIDATES_MAX).filter(|at| {
        !is_claimed[*at]
            && end_ns(&records[*at].0).saturating_add(TOLERANCE_NS) >= end_ns(inner)
            && fits(&records[*at])
    });
    let at = containing.min_by_key(|at| records[*at].0.duration_ns)?;
    is_claimed[at] = true;
    Some(at)
}
