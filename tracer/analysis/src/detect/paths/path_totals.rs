//! Aggregates the critical paths of many requests, and holds their findings.
//!
//! An operation is a span name within a service.

mod latencies;
mod retained;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem;
use std::ops::Range;
use std::sync::OnceLock;

use foldhash::fast::RandomState;
use raftlens_formats::Threads;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::routes::{RequestCount, shared_routes};
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::redact::Redaction;
use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, SpanId, TraceId};

use crate::attribution::critical_path::CriticalPath;
use crate::attribution::path_breakdown::queues::late_start_ns;
use crate::attribution::stacks::Stacks;
use crate::attribution::what_if::{WhatIf, WhatIfOutcome};
use crate::detect::extensions;
use crate::detect::extensions::{Search, ServiceState};
use crate::detect::paths::background::Background;
use crate::detect::paths::on_paths::OnPaths;
use crate::detect::paths::operation_ids::OperationIds;
use crate::detect::paths::walked::WalkedRequest;
use crate::detect::paths::workload::OperationName;
use crate::prepare::attributes::{AttributeIds, Attributes};
use crate::prepare::defects::{Defect, Defects};
use crate::prepare::wanted::Wanted;
use crate::prepare::window::linked_traces::LinkedTracePart;
use crate::requests::reasons::Reasons;
use crate::results::budget::Budget;
use crate::results::report::Report;
use crate::stats::regression_gate::{RegressionGateOutcomes, WorseThan};

pub(crate) use crate::results::tables::Operation;

impl Operation {
    fn to_name(&self) -> OperationName {
        OperationName { service: self.service.clone(), name: self.name.clone() }
    }
}

/// The critical paths of many requests.
#[derive(Debug, Default)]
pub struct PathTotals {
    operations: Vec<Operation>,
    ids: OperationIds,
    /// The ids of the operations that have become part of a route, each with the id of that route.
    merged: BTreeMap<u32, u32>,
    on_paths: OnPaths,
    /// The requests before `period_ns`, by operation.
    earlier: BTreeMap<u32, RegressionGateOutcomes>,
    /// The requests of the baseline, by the identity of their operation.
    baseline: BTreeMap<(String, String), RegressionGateOutcomes>,
    stacks: Option<Stacks>,
    defects: Defects,
    /// The defects of each trace, if requests are retained.
    pub(crate) defects_by_trace: BTreeMap<TraceId, Defects>,
    pub(crate) background: Background,
    /// The user's threshold for all requests, in nanoseconds.
    threshold_ns: Option<u64>,
    /// The start times of the requests to explain, in nanoseconds since the Unix epoch.
    period_ns: Option<Range<u64>>,
    keeps_requests: bool,
    requests: Vec<Unclassified>,
    /// The detector that finds the causes, and the conditions of its search.
    services: ServiceState,
    pub search: Search,
    /// Computed on first use, since a baseline may be set after the stream has ended.
    reasons: OnceLock<Reasons>,
    /// Whether the input is an export of slow requests, and the report of its source if that applies.
    pub(crate) is_export: bool,
    /// Whether a profiler wrote the input.
    pub is_profile: bool,
    pub source_report: Option<Report>,
}

/// A retained request, until its threshold is known.
#[derive(Clone, Copy, Debug)]
struct Unclassified {
    trace_id: TraceId,
    span_id: SpanId,
    /// The ID of its root operation.
    operation: u32,
    start_ns: u64,
    duration_ns: u64,
    /// Its longest queue wait outside the critical path, which counts towards the threshold.
    late_ns: u64,
    has_failed: bool,
}

impl PathTotals {
    pub(crate) fn new(threshold_ns: Option<u64>, what_if: &[WhatIf], threads: &Threads) -> Self {
        PathTotals {
            services: ServiceState(extensions::services().start(threshold_ns, threads)),
            on_paths: OnPaths::new(threshold_ns, what_if),
            threshold_ns,
            ..PathTotals::default()
        }
    }

    /// Assigns ids to the operations of a request; false if it is after the period to explain.
    pub(crate) fn number<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        walked: &mut WalkedRequest,
    ) -> bool {
        let Some(root) = assembly.traces().view(walked.breakdown.path.root) else { return false };
        let period_ns = self.period_ns.clone().unwrap_or(0..u64::MAX);
        if root.start_ns() >= period_ns.end && self.period_ns.is_some() {
            return false;
        }
        for node in &mut walked.breakdown.spans {
            node.operation = self.id(assembly, node.span);
        }
        if root.start_ns() >= period_ns.start && self.on_paths.counts(walked) {
            self.add_stacks(assembly, &walked.breakdown.path);
        }

        if self.keeps_requests && root.start_ns() >= period_ns.start {
            self.requests.push(Unclassified {
                trace_id: root.trace_id(),
                span_id: root.span_id(),
                operation: walked.breakdown.operation(),
                start_ns: root.start_ns(),
                duration_ns: walked.breakdown.path.duration_ns(),
                late_ns: late_start_ns(assembly, &walked.breakdown),
                has_failed: root.has_failed(),
            });
        }
        true
    }

    /// Adds requests whose operations have ids.
    pub(crate) fn add(
        &mut self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        requests: &[WalkedRequest],
        attributes: Attributes<'_>,
    ) {
        let since_ns = self.period_ns.as_ref().map_or(0, |period| period.start);
        for request in requests {
            let median_ns = || self.on_paths.all.quantile_ns(0.5).unwrap_or(0);
            self.services.add(
                assembly,
                (&request.breakdown, request.weight),
                attributes,
                &median_ns,
            );

            let Some(root) = assembly.traces().view(request.breakdown.path.root) else { continue };
            if root.start_ns() >= since_ns {
                self.on_paths.add(assembly, request, &mut self.operations);
            } else {
                let outcomes = self.earlier.entry(request.breakdown.operation()).or_default();
                outcomes.durations.add_many(request.breakdown.path.duration_ns(), request.count);
                outcomes.failed += u64::from(root.has_failed()) * request.count;
            }
        }
    }

    /// Sets latency thresholds in nanoseconds, by the service and name of the root span.
    pub(crate) fn slow_from(&mut self, limits_ns: &[([String; 2], u64)]) {
        self.services.set_counted_thresholds(limits_ns);
    }

    /// Returns the report, for a later stage to complete.
    pub fn reasons_mut(&mut self) -> &mut Reasons {
        self.reasons();
        self.reasons.get_mut().expect("the report has just been computed")
    }

    /// Skips the search for a change point.
    pub(crate) fn be_baseline(&mut self) {
        self.search.is_stationary = true;
    }

    /// Explains only requests that start in a period; earlier ones are the baseline.
    pub(crate) fn explain_only(&mut self, period_ns: Range<u64>) {
        self.services.set_period(period_ns.clone());
        self.search.is_restricted = true;
        self.period_ns = Some(period_ns);
    }

    fn id<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, at: usize) -> u32 {
        self.ids.id(&mut self.operations, assembly, at) as u32
    }

    /// Also keeps the critical paths as stacks.
    pub(crate) fn keep_stacks(&mut self) {
        self.stacks = Some(Stacks::default());
    }

    /// Lists the requests of each finding. Unless only some are `wanted`, also disables sampling.
    pub(crate) fn keep_requests(&mut self, wanted: Option<Wanted>) {
        if !mem::replace(&mut self.keeps_requests, true) && wanted.is_none() {
            self.services.keep_all();
        }
        self.services.prefer(wanted);
    }

    pub(crate) fn has_stacks(&self) -> bool {
        self.stacks.is_some()
    }

    /// Adds only the stacks of a request.
    pub(crate) fn add_stacks<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        path: &CriticalPath,
    ) {
        if let Some(mut stacks) = self.stacks.take() {
            stacks.add(assembly, path, |at| self.id(assembly, at));
            self.stacks = Some(stacks);
        }
    }

    /// Calls `emit` with each line of [`stacks`](Self::stacks), without holding them all.
    pub fn each_stack(&self, emit: &mut dyn FnMut(&str)) {
        if let Some(stacks) = &self.stacks {
            stacks.each_line(&|id| self.label(id as usize), emit);
        }
    }

    /// Ends the stream and builds the request analyzer.
    pub(crate) fn finish(&mut self, attributes: AttributeIds) {
        self.merge_routes();
        self.baseline = self.by_identity(&self.earlier);
        let names: Vec<OperationName> = self.operations.iter().map(Operation::to_name).collect();
        let median_ns = self.on_paths.all.quantile_ns(0.5).unwrap_or(0);
        self.services.finish(&names, attributes, median_ns);
        self.search.defects = mem::take(&mut self.defects).into_list();
        self.search.keeps_requests = self.keeps_requests;
    }

    /// Makes one operation of the rare ones that share a route.
    fn merge_routes(&mut self) {
        let mut counts = Vec::new();
        for (id, Operation { service, name, .. }) in (0..).zip(&self.operations) {
            let requests = self.on_paths.begun.get(&id).map_or(0, |own| own.durations.count());
            counts.push(RequestCount { service, name, requests });
        }

        for (route, ids) in shared_routes(&counts) {
            let (first, name) = (ids[0], ArcStr::from(route));
            for id in ids {
                self.operations[id].name = name.clone();
                self.ids.names.remove(&id);
                if id != first {
                    self.merge_operation(id as u32, first as u32);
                }
            }
        }
        for request in &mut self.requests {
            request.operation = *self.merged.get(&request.operation).unwrap_or(&request.operation);
        }
    }

    /// Adds the totals of one operation to those of another.
    fn merge_operation(&mut self, from: u32, into: u32) {
        let outcomes = self.on_paths.begun.remove(&from).unwrap_or_default();
        self.on_paths.begun.entry(into).or_default().merge(&outcomes);

        let source = self.operations[from as usize].clone();
        let target = &mut self.operations[into as usize];
        target.on_path.merge(&source.on_path);
        target.slack.merge(&source.slack);
        target.spans += source.spans;
        self.merged.insert(from, into);
    }

    /// Sets the traces whose Raft read has a specific verdict, which findings must not restate.
    pub(crate) fn set_judged_reads(&mut self, traces: BTreeSet<TraceId>) {
        self.search.judged_reads = traces;
    }

    /// Records that some requests are from an export. Its findings are joined with the others by trace.
    pub(crate) fn set_export(&mut self) {
        self.is_export = true;
        self.search.keeps_requests = true;
    }

    pub(crate) fn add_defect(&mut self, defect: Defect) {
        if self.keeps_requests {
            self.defects_by_trace.entry(defect.example).or_default().add(defect.clone());
        }
        self.defects.add(defect);
    }

    /// Records that a filter restricts the requests of the input.
    pub(crate) fn set_restricted(&mut self) {
        self.search.is_restricted = true;
    }

    /// Makes `before` the baseline.
    pub(crate) fn compare_with(&mut self, before: &PathTotals) {
        self.services.set_baseline(&*before.services);
        self.baseline = before.by_identity(&before.on_paths.begun);
        self.reasons = OnceLock::new();
        self.source_report = None;
    }

    /// Compares the latency and error rate of each root operation with those in `before`.
    pub(crate) fn compare(&self, before: &PathTotals, tolerance: f64, into: &mut WorseThan) {
        let identities = before.operations.iter().map(|operation| operation.to_name().identity());
        let known: HashMap<_, u32, RandomState> =
            identities.zip(0..).filter(|(_, id)| !before.merged.contains_key(id)).collect();
        for (id, operation) in (0..).zip(&self.operations) {
            let earlier = known.get(&operation.to_name().identity());
            let earlier = earlier.and_then(|id| before.on_paths.begun.get(id));
            if let Some((before, now)) = earlier.zip(self.on_paths.begun.get(&id)) {
                into.compare(&self.label(id as usize), [before, now], tolerance);
            }
        }
    }

    /// Redacts the findings and the names of operations.
    pub(crate) fn redact(&mut self, redaction: Redaction) {
        self.reasons_mut().redact(redaction);
        for operation in &mut self.operations {
            operation.name = (&*redaction.text(&operation.name)).into();
        }
    }

    /// Returns the service and the operation, such as `payment POST bank`.
    fn label(&self, id: usize) -> String {
        let Some(Operation { service, name, .. }) = self.operations.get(id) else {
            return String::new();
        };
        if service.is_empty() { name.to_string() } else { format!("{service} {name}") }
    }

    /// Returns the findings, with the counts of slow and failed requests.
    pub fn reasons(&self) -> &Reasons {
        self.reasons.get_or_init(|| {
            let mut reasons = self.services.analyze(&self.search);
            if !self.search.judged_reads.is_empty() {
                let sample = self.services.sampled_traces();
                let judged =
                    self.search.judged_reads.iter().filter(|trace| sample.contains(*trace));
                reasons.with_judged_reads = judged.count() as u64;
            }
            if reasons.budget.is_tail_sampled || reasons.budget.has_baseline {
                return reasons;
            }

            // The analyzer has the median of its sample. Reports give that of the budget's histogram.
            let medians = self
                .on_paths
                .begun
                .keys()
                .filter_map(|id| Some((self.label(*id as usize), self.p50_ns(*id)?)));
            let medians: HashMap<String, u64, RandomState> = medians.collect();
            for limit in &mut reasons.limits {
                limit.median_ns = medians.get(&limit.operation).copied().unwrap_or(limit.median_ns);
            }
            reasons
        })
    }

    /// Returns the median latency of a root operation in nanoseconds, if it has several requests.
    fn p50_ns(&self, operation: u32) -> Option<u64> {
        let durations = &self.on_paths.begun.get(&operation)?.durations;
        if durations.count() > 1 { durations.quantile_ns(0.5) } else { None }
    }

    /// Replaces the retained requests with those of another input.
    pub fn adopt_requests(&mut self, sample: PathTotals) {
        // Operations are numbered per input, and so these requests have no median.
        self.requests = sample
            .requests
            .into_iter()
            .map(|request| Unclassified { operation: u32::MAX, ..request })
            .collect();
    }

    /// Returns the time budget, without its findings.
    pub(crate) fn budget(&self) -> Budget {
        let found = self.reasons();
        // A backend counts all requests but returns a sample that favours slow ones.
        let durations = Some(self.all_durations())
            .filter(|times| times.count() >= found.requests || found.sampled.is_some());
        let percentile = |quantile| durations.and_then(|times| times.quantile_ns(quantile));
        Budget {
            requests: found.requests,
            slow: found.slow,
            failed: found.failed,
            period_ns: found.period_ns.clone(),
            p50_ns: percentile(0.5),
            p99_ns: percentile(0.99),
            operations: if durations.is_some() { self.latencies() } else { Vec::new() },
            longest: if durations.is_some() { self.longest() } else { None },
            ..found.budget.clone()
        }
    }

    /// Returns the operations whose names contain ids, with their number of distinct names, in
    /// descending order.
    pub fn renamed(&self) -> Vec<(&str, usize)> {
        let mut renamed: Vec<(&str, usize)> =
            self.ids.names.values().map(|name| (&**name.as_str(), name.names())).collect();
        renamed.retain(|(_, names)| *names > 1);
        renamed.sort_by_key(|(name, names)| (std::cmp::Reverse(*names), *name));
        renamed
    }

    /// Returns the durations of the requests; with a threshold, of those that reach it.
    pub fn durations(&self) -> &Sketch {
        &self.on_paths.durations
    }

    /// Returns the durations of all requests, regardless of any threshold.
    pub fn all_durations(&self) -> &Sketch {
        &self.on_paths.all
    }

    /// Returns the number of requests whose root span has a missing parent.
    pub fn without_root(&self) -> usize {
        self.on_paths.without_root
    }

    /// Returns the number of requests with async work after their end, and the total duration of
    /// that work in nanoseconds.
    pub fn outlasted(&self) -> (u64, u64) {
        self.on_paths.outlasted
    }

    /// Returns the operations by descending critical-path time, which sums to the request
    /// durations.
    pub fn operations(&self) -> Vec<&Operation> {
        let distinct = (0..).zip(&self.operations).filter(|(id, _)| !self.merged.contains_key(id));
        let mut found: Vec<&Operation> = distinct.map(|(_, operation)| operation).collect();
        found.sort_by(|a, b| {
            let by_time = b.on_path.sum_ns().cmp(&a.on_path.sum_ns());
            by_time.then_with(|| (&a.name, &a.service).cmp(&(&b.name, &b.service)))
        });
        found
    }

    /// Returns the what-if results in the order of the settings.
    pub fn outcomes(&self) -> &[WhatIfOutcome] {
        &self.on_paths.outcomes
    }
}
