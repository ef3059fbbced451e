//! Counts a request once although several sources describe it.
//!
//! | records | joined by |
//! |---|---|
//! | the API server's `Trace[]` lines and its audit event | the audit ID |
//! | etcd's log line and its server span | time and member |
//! | the logs of a Vault standby and of the active node | time and request text |
//!
//! Such requests are held until the input has ended. Without an ID, a record then belongs to the
//! shortest unclaimed record of the other source that contains it in time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::attribution::{Attribution, Facts, Logged, Share, SpanKey};
use raftlens_analysis::internal::results::{ETCD, HASHICORP, NodeName};
use raftlens_model::conventions::is_of_log;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, Resource, SpanId, SpanKind, TraceId, WaitState};

use super::details::Detail;
use crate::readers::details::FROM_CLIENT;

/// The latency in nanoseconds from which etcd logs a request, by default.
const ETCD_SLOW_NS: u64 = 100_000_000;
/// Two records of a request differ by this many nanoseconds at most: logs round to milliseconds.
const TOLERANCE_NS: u64 = 5_000_000;
/// Maximum number of records held of each source, which take about 1 KB each.
pub(super) const HELD_MAX: usize = 50_000;
/// Bounds the search for the other record of a request, so that CPU time stays linear.
const CANDIDATES_MAX: usize = 256;

/// What one source says about a request.
pub(crate) struct JoinedRecord {
    pub(crate) request: Attribution,
    pub(crate) span: SpanId,
    pub(crate) detail: Option<Detail>,
}

impl JoinedRecord {
    fn key(&self) -> SpanKey {
        (self.request.trace_id, self.span)
    }

    fn node(&self) -> Option<&NodeName> {
        self.request.facts.logged.as_ref().map(|logged| &logged.node)
    }

    fn is_on_node_of(&self, other: &JoinedRecord) -> bool {
        self.node().map(|node| &node.name) == other.node().map(|node| &node.name)
    }

    fn is_of_store(&self, store: &str) -> bool {
        self.request.facts.logged.as_ref().is_some_and(|logged| *logged.store == *store)
    }

    fn audit_id(&self) -> Option<&ArcStr> {
        self.detail.as_ref()?.audit_id.as_ref().filter(|id| !id.is_empty())
    }

    /// Returns the text of the request if it has the client's address, which forwarding keeps.
    fn forwarded_text(&self) -> Option<&str> {
        let text = self.detail.as_ref()?.request.as_deref()?;
        (self.is_of_store(HASHICORP) && text.contains(FROM_CLIENT)).then_some(text)
    }

    /// Orders the records of one request by how much they say: a webhook's name, then the time that
    /// has a wait state, in nanoseconds.
    fn precision(&self) -> (bool, u64) {
        let unknown_ns = self.request.in_state_ns(WaitState::Unattributed);
        let has_webhook = self.detail.as_ref().is_some_and(|detail| detail.webhook.is_some());
        (has_webhook, self.request.duration_ns.saturating_sub(unknown_ns))
    }
}

/// The requests that may have a second record.
#[derive(Default)]
pub(crate) struct Joined {
    /// The slow and failed server spans of etcd.
    traced: Vec<JoinedRecord>,
    logged: Vec<JoinedRecord>,
    /// The durations of all server spans.
    pub(crate) durations: Sketch,
    /// The number of records beyond [`HELD_MAX`].
    pub(crate) overflow: u64,
    /// Each record that was joined to another, and that other one.
    pub(crate) pairs: Vec<[SpanKey; 2]>,
    /// The names of logs that turned out to describe the process of another log.
    pub(crate) aliases: BTreeSet<ArcStr>,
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
pub(crate) fn is_server_span<'a>(span: impl SpanView<'a>) -> bool {
    span.kind() == SpanKind::Server && span.name().starts_with("etcdserverpb.KV/")
}

impl Joined {
    /// Counts a [server span](is_server_span), and holds it if it was slow or failed with `error`.
    /// Returns whether it was either.
    pub(crate) fn add_span<'a>(
        &mut self,
        span: impl SpanView<'a>,
        resources: &[Resource],
        error: Option<ArcStr>,
        threshold_ns: Option<u64>,
    ) -> bool {
        let (trace_id, start_ns, duration_ns) =
            (span.trace_id(), span.start_ns(), span.duration_ns());
        self.durations.add(duration_ns);
        if error.is_none() && duration_ns < threshold_ns.unwrap_or(u64::MAX).min(ETCD_SLOW_NS) {
            return false;
        }
        if self.traced.len() >= HELD_MAX {
            self.overflow += 1;
            return true;
        }

        // The span becomes a logged request without steps, so that the rules for logs apply.
        let name = NodeName::from_resource(resources.get(span.resource() as usize)).name;
        let logged = Logged {
            store: ETCD.into(),
            node: NodeName { name, file: format!("trace {:.8}", trace_id.to_string()).into() },
            is_write: is_server_write(span),
            ..Logged::default()
        };
        let to_ns = start_ns.saturating_add(duration_ns);
        let shares = vec![Share { state: WaitState::Unattributed, from_ns: start_ns, to_ns }];
        let facts = Facts { error, logged: Some(Box::new(logged)), ..Facts::default() };
        let request = Attribution {
            root: 0,
            trace_id,
            start_ns,
            duration_ns,
            shares,
            facts,
            retried: Vec::new(),
        };
        self.traced.push(JoinedRecord { request, span: span.span_id(), detail: None });
        true
    }

    /// Holds a logged request that may have a second record, and returns any other.
    pub(crate) fn hold(&mut self, record: JoinedRecord) -> Option<JoinedRecord> {
        let is_traced = record.is_of_store(ETCD)
            && record.request.facts.mode.is_none()
            && self.durations.count() > 0;
        if !is_traced && record.forwarded_text().is_none() && record.audit_id().is_none() {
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
        self.traced.iter().map(|record| record.request.trace_id)
    }

    /// Returns each held request once. `has_log` says whether the log of a node was read.
    pub(crate) fn finish(&mut self, has_log: &dyn Fn(&NodeName) -> bool) -> Vec<JoinedRecord> {
        for records in [&mut self.traced, &mut self.logged] {
            records.sort_by_key(|JoinedRecord { request, .. }| {
                (request.start_ns, request.duration_ns, request.trace_id)
            });
        }

        self.join_spans(has_log);
        self.join_forwarded();
        self.join_audit_events();

        let copies: HashSet<SpanKey, RandomState> =
            self.pairs.iter().map(|[copy, _]| *copy).collect();
        let records = self.logged.drain(..).chain(self.traced.drain(..));
        records.filter(|record| !copies.contains(&record.key())).collect()
    }

    /// Joins etcd's server spans to its log lines, which have the steps but not the error.
    fn join_spans(&mut self, has_log: &dyn Fn(&NodeName) -> bool) {
        let mut is_claimed = vec![false; self.traced.len()];
        for line in self.logged.iter_mut().filter(|line| line.is_of_store(ETCD)) {
            // Spans and logs may name a member differently; then the times decide alone.
            let fits =
                |span: &JoinedRecord| !span.node().is_some_and(has_log) || span.is_on_node_of(line);
            let Some(at) = claim(&self.traced, &mut is_claimed, &line.request, fits) else {
                continue;
            };

            let span = &self.traced[at];
            self.pairs.push([span.key(), line.key()]);
            if let Some(error) = &span.request.facts.error {
                line.request.facts.error = Some(error.clone());
            }
        }
    }

    /// Joins a forwarded request to the longer one on the node that forwarded it.
    fn join_forwarded(&mut self) {
        let mut is_claimed = vec![false; self.logged.len()];
        for inner in &self.logged {
            let Some(text) = inner.forwarded_text() else { continue };
            let fits = |outer: &JoinedRecord| {
                outer.forwarded_text() == Some(text)
                    && !outer.is_on_node_of(inner)
                    && (outer.request.duration_ns, outer.key())
                        > (inner.request.duration_ns, inner.key())
            };
            if let Some(at) = claim(&self.logged, &mut is_claimed, &inner.request, fits) {
                self.pairs.push([inner.key(), self.logged[at].key()]);
            }
        }
    }

    /// Joins the records with one audit ID to the most precise of them.
    fn join_audit_events(&mut self) {
        let mut by_id: BTreeMap<&ArcStr, Vec<&JoinedRecord>> = BTreeMap::new();
        for record in &self.logged {
            if let Some(id) = record.audit_id() {
                by_id.entry(id).or_default().push(record);
            }
        }

        let mut partners: BTreeMap<ArcStr, BTreeSet<ArcStr>> = BTreeMap::new();
        for mut records in by_id.into_values() {
            records.sort_by_key(|record| Reverse(record.precision()));
            let Some((best, copies)) = records.split_first() else { continue };
            for copy in copies.iter().filter(|copy| copy.key() != best.key()) {
                self.pairs.push([copy.key(), best.key()]);
                if let Some((one, other)) = copy.node().zip(best.node())
                    && one.name != other.name
                {
                    partners.entry(one.name.clone()).or_default().insert(other.name.clone());
                    partners.entry(other.name.clone()).or_default().insert(one.name.clone());
                }
            }
        }
        self.join_processes(&partners);
    }

    /// Gives one name to the logs that share requests. A log with several `partners` collects the
    /// events of several processes, and is no process itself.
    fn join_processes(&mut self, partners: &BTreeMap<ArcStr, BTreeSet<ArcStr>>) {
        let mut renamed: BTreeMap<&ArcStr, &ArcStr> = BTreeMap::new();
        for (name, others) in partners {
            let Some(other) = others.first() else { continue };
            if others.len() > 1 {
                self.aliases.insert(name.clone());
            } else if other < name && partners.get(other).is_some_and(|its| its.len() == 1) {
                self.aliases.insert(name.clone());
                renamed.insert(name, other);
            }
        }

        for logged in
            self.logged.iter_mut().filter_map(|record| record.request.facts.logged.as_mut())
        {
            if let Some(name) = renamed.get(&logged.node.name) {
                logged.node.name = ArcStr::clone(name);
            }
        }
    }
}

/// Returns whether a [server span](is_server_span) is that of a write.
pub(crate) fn is_server_write<'a>(span: impl SpanView<'a>) -> bool {
    !span.name().ends_with("/Range")
}

/// Claims the shortest of `records`, which are sorted by start, that `fits` and contains `inner`.
fn claim(
    records: &[JoinedRecord],
    is_claimed: &mut [bool],
    inner: &Attribution,
    fits: impl Fn(&JoinedRecord) -> bool,
) -> Option<usize> {
    let end_ns = |request: &Attribution| request.start_ns.saturating_add(request.duration_ns);
    let latest_ns = inner.start_ns.saturating_add(TOLERANCE_NS);
    let earlier = (0..records.partition_point(|outer| outer.request.start_ns <= latest_ns)).rev();
    let containing = earlier.take(CANDIDATES_MAX).filter(|at| {
        !is_claimed[*at]
            && end_ns(&records[*at].request).saturating_add(TOLERANCE_NS) >= end_ns(inner)
            && fits(&records[*at])
    });
    let at = containing.min_by_key(|at| records[*at].request.duration_ns)?;
    is_claimed[at] = true;
    Some(at)
}
