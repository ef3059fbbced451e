//! Counts the requests of each operation, in the input and in its baseline.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raftlens_model::internal::pod_names::workload;

use super::PathTotals;
use crate::detect::paths::on_paths::Longest;
use crate::results::budget::{LongestRequest, OperationLatency};
use crate::results::finding::Component;
use crate::results::tables::Operation;
use crate::stats::regression_gate::RegressionGateOutcomes;

/// Maximum number of operations in a budget, which every export stores.
const MAX_LATENCIES: usize = 100;

impl PathTotals {
    /// Returns the latency of the requests of each operation, those with the most time first.
    pub(super) fn latencies(&self) -> Vec<OperationLatency> {
        // The pods of a deployment are one service.
        let mut by_name: BTreeMap<String, (u32, RegressionGateOutcomes)> = BTreeMap::new();
        for (id, outcomes) in &self.on_paths.begun {
            let entry = by_name.entry(self.workload_label(*id));
            entry.or_insert_with(|| (*id, RegressionGateOutcomes::default())).1.merge(outcomes);
        }

        let mut all = Vec::from_iter(by_name);
        all.sort_by_key(|(_, (_, outcomes))| Reverse(outcomes.durations.sum_ns()));
        all.truncate(MAX_LATENCIES);

        let mut latencies = Vec::new();
        for (operation, (id, outcomes)) in all {
            let limit = self.reasons().limits.iter().find(|limit| limit.operation == operation);
            let baseline = self.baseline.get(&self.identity(id));
            latencies.push(OperationLatency {
                operation,
                slow: limit.map(|limit| limit.slow),
                limit_ns: limit.map(|limit| limit.limit_ns).filter(|ns| *ns < u64::MAX),
                baseline: baseline.map(|outcomes| Box::new(latency(outcomes))),
                ..latency(&outcomes)
            });
        }
        latencies
    }

    pub(super) fn longest(&self) -> Option<LongestRequest> {
        let Longest { duration_ns, trace_id, operation } = self.on_paths.longest?;
        Some(LongestRequest { operation: self.workload_label(operation), duration_ns, trace_id })
    }

    /// Joins the outcomes of operations by what identifies them across pods and inputs.
    pub(super) fn by_identity<'a>(
        &self,
        all: impl IntoIterator<Item = (&'a u32, &'a RegressionGateOutcomes)>,
    ) -> BTreeMap<(String, String), RegressionGateOutcomes> {
        let mut joined: BTreeMap<_, RegressionGateOutcomes> = BTreeMap::new();
        for (id, outcomes) in all {
            joined.entry(self.identity(*id)).or_default().merge(outcomes);
        }
        joined
    }

    fn identity(&self, id: u32) -> (String, String) {
        let operation = self.operations.get(id as usize);
        operation.map(|operation| operation.to_name().identity()).unwrap_or_default()
    }

    /// Returns the service and the operation as findings name them: without the suffix of a pod.
    fn workload_label(&self, id: u32) -> String {
        let Some(Operation { service, name, .. }) = self.operations.get(id as usize) else {
            return String::new();
        };
        let (service, operation) = (workload(service).to_owned(), name.to_string());
        Component { service, operation, ..Component::default() }.to_string()
    }
}

/// Returns the counts and the latency of some requests, without a name.
fn latency(
    RegressionGateOutcomes { durations, failed }: &RegressionGateOutcomes,
) -> OperationLatency {
    OperationLatency {
        requests: durations.count(),
        failed: *failed,
        p50_ns: durations.quantile_ns(0.5).unwrap_or(0),
        p99_ns: durations.quantile_ns(0.99),
        max_ns: durations.most_ns(),
        time_ns: u64::try_from(durations.sum_ns()).unwrap_or(u64::MAX),
        ..OperationLatency::default()
    }
}
