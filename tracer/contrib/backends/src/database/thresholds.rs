//! Per-operation latency thresholds, computed from backend histograms by the same rules as for
//! files.

use std::collections::BTreeMap;

use raftlens_analysis::internal::results::figures::RequestLimit;
use raftlens_model::internal::operation_names::shape;
use raftlens_services::select::counted::{CountedOperation, STEP_LIMITS, limits_of_counted};

use crate::clickhouse::durations::least_step_ns;
use crate::clickhouse::survey::Operation;

/// Minimum request count for an operation to get its own threshold. The remaining operations of a
/// service are pooled.
const REQUESTS_MIN: u64 = 10;
/// The same minimum for names that contain an ID, which are rarely distinct operations.
const WITH_ID_MIN: u64 = 200;
/// Operation name of a service's pooled operations.
pub(super) const OTHERS: &str = "";
/// The quantile one standard deviation below the median of a normal distribution.
const LOW_QUANTILE: f64 = 0.158_7;

/// Latency threshold at or above which requests of a root operation are slow.
#[derive(Clone, Debug)]
pub(super) struct SlowThreshold {
    pub(super) service: String,
    pub(super) operation: String,
    pub(super) limit_ns: u64,
    pub(super) requests: u64,
    pub(super) slow: u64,
    median_ns: u64,
}

/// Computes all thresholds, sorted by descending number of slow requests. At most `own_max`
/// operations get their own.
pub(super) fn thresholds(
    all: &[Operation],
    own_max: usize,
    threshold_ns: Option<u64>,
) -> Vec<SlowThreshold> {
    let operations = &pool_rare_operations(all, own_max);
    let counted: Vec<CountedOperation> = operations.iter().map(counted).collect();
    let found = match threshold_ns {
        Some(threshold_ns) => vec![Some(threshold_ns); operations.len()],
        None => limits_of_counted(&counted),
    };
    let limit = |(operation, limit_ns): (&Operation, Option<u64>)| {
        // Counts are exact at bucket boundaries; an explicit threshold needs `recount`.
        let limit_ns = threshold_ns.or(limit_ns.map(least_step_ns))?;
        let Operation { service, name, durations, .. } = operation;
        Some(SlowThreshold {
            service: service.clone(),
            operation: name.clone(),
            limit_ns,
            requests: durations.count(),
            slow: durations.at_least_step(limit_ns),
            median_ns: durations.quantile_ns(0.5),
        })
    };
    let mut thresholds: Vec<SlowThreshold> =
        operations.iter().zip(found).filter_map(limit).collect();
    thresholds.sort_by_key(|limit| std::cmp::Reverse((limit.slow, limit.requests)));
    thresholds
}

/// The high-volume operations, followed by one pooled operation per service.
fn pool_rare_operations(all: &[Operation], own_max: usize) -> Vec<Operation> {
    let mut own = Vec::new();
    let mut others: BTreeMap<&str, Operation> = BTreeMap::new();
    for operation in all {
        let min = if shape(&operation.name).is_some() { WITH_ID_MIN } else { REQUESTS_MIN };
        if own.len() < own_max && operation.durations.count() >= min {
            own.push(operation.clone());
            continue;
        }
        let in_service = others.entry(&operation.service).or_default();
        in_service.service.clone_from(&operation.service);
        in_service.durations.add_all(&operation.durations);
        in_service.failed += operation.failed;
    }
    own.into_iter().chain(others.into_values()).collect()
}

fn counted(operation: &Operation) -> CountedOperation {
    let durations = &operation.durations;
    let median_ns = durations.quantile_ns(0.5);
    let mut requests_from = [durations.count() as f64; STEP_LIMITS.len() + 1];
    for (from, times) in requests_from[1..].iter_mut().zip(STEP_LIMITS) {
        *from = durations.at_least_ns((median_ns as f64 * times) as u64);
    }
    CountedOperation { median_ns, low_ns: durations.quantile_ns(LOW_QUANTILE), requests_from }
}

/// Total number of slow requests.
pub(super) fn slow(thresholds: &[SlowThreshold]) -> u64 {
    thresholds.iter().map(|limit| limit.slow).sum()
}

/// Index of an operation's threshold: its own if it has one, otherwise its service's pooled one.
pub(super) fn position(
    thresholds: &[SlowThreshold],
    service: &str,
    operation: &str,
) -> Option<usize> {
    let all = thresholds.iter().enumerate().filter(|(_, it)| it.is_of(service, operation));
    all.max_by_key(|(_, it)| it.operation.len()).map(|(at, _)| at)
}

/// Replaces histogram estimates with exact counts of slow requests by service and operation.
pub(super) fn recount(
    thresholds: &mut [SlowThreshold],
    slow: impl Iterator<Item = (String, String, u64)>,
) {
    thresholds.iter_mut().for_each(|limit| limit.slow = 0);
    for (service, operation, count) in slow {
        if let Some(at) = position(thresholds, &service, &operation) {
            thresholds[at].slow =
                thresholds[at].slow.saturating_add(count).min(thresholds[at].requests);
        }
    }
    thresholds.sort_by_key(|limit| std::cmp::Reverse((limit.slow, limit.requests)));
}

impl SlowThreshold {
    /// Whether this threshold applies to a root operation.
    fn is_of(&self, service: &str, operation: &str) -> bool {
        self.service == service && (self.operation == operation || self.operation == OTHERS)
    }

    /// Converts the threshold to its report form.
    pub(super) fn to_limit(&self) -> RequestLimit {
        let SlowThreshold { service, operation, limit_ns, requests, slow, median_ns } = self;
        let operation = if operation == OTHERS { "(other operations)" } else { operation };
        let operation = match service.is_empty() {
            true => operation.to_owned(),
            false => format!("{service} {operation}"),
        };
        RequestLimit::new(operation, (*slow, *requests), *limit_ns, *median_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clickhouse::durations::Durations;
    use crate::database::clickhouse::conditions::is_slow;

    #[test]
    fn operations_with_ids_share_a_threshold() {
        let operation = |number: u64| {
            let mut durations = Durations::default();
            durations.add(if number.is_multiple_of(100) { 176 } else { 128 }, 90);
            let name = format!("GET /cart/{number}");
            Operation { service: "shop".to_owned(), name, durations, failed: 0 }
        };
        let operations: Vec<_> = (0..10_000).map(operation).collect();
        let found = thresholds(&operations, 500, None);
        let [others] = &found[..] else { panic!("{found:?}") };
        assert_eq!((others.requests, others.slow), (900_000, 9_000));
        assert!(others.is_of("shop", "GET /cart/17") && !others.is_of("bank", "GET /cart/17"));
        assert_eq!(others.to_limit().operation, "shop (other operations)");
        assert!(is_slow(&found).contains(&format!("ServiceName = 'shop', {}", others.limit_ns)));
    }

    #[test]
    fn a_rare_operation_that_always_takes_long_is_not_slow() {
        let all = [("GET /cart", 128, 150), ("GET /report", 176, 30)].map(|(name, step, count)| {
            let mut operation = Operation { name: name.to_owned(), ..Operation::default() };
            operation.durations.add(step, count);
            operation
        });
        assert_eq!(slow(&thresholds(&all, 500, None)), 0);
    }

    #[test]
    fn thresholds_are_per_operation() {
        let mut durations = Durations::default();
        // Most take 64 µs, and some 64 times as long.
        durations.add(128, 99_000);
        durations.add(176, 1_000);
        let operation =
            Operation { service: "shop".to_owned(), name: "it's".to_owned(), durations, failed: 0 };
        let all = [operation];
        let found = thresholds(&all, 500, None);
        assert_eq!((found[0].requests, slow(&found)), (100_000, 1_000));
        assert!((100_000..4_000_000).contains(&found[0].limit_ns), "{found:?}");
        let condition = is_slow(&found);
        assert!(
            condition.contains(r"ServiceName = 'shop', transform(toString(SpanName), ['it\'s'], [")
        );
        assert_eq!(thresholds(&all, 500, Some(70_000))[0].slow, 1_000);
    }
}
