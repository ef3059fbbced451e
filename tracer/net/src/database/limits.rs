//! Which of all requests are slow, by the counts of the database and the rules for those of a file.

use std::collections::BTreeMap;

use crate::live::clickhouse::durations::least_step_ns;
use crate::live::clickhouse::survey::Operation;
use raftlens_analysis::explain::{CountedOperation, RequestLimit, STEP_LIMITS, limits_of_counted};
use raftlens_model::operation_names::shape;
use raftlens_model::sorting::Order as _;

/// Operations have limits of their own only with so many requests. The others of a service are taken together.
const REQUESTS_MIN: u64 = 10;
/// The same for a name with an id in it, which is seldom an operation of its own.
const WITH_ID_MIN: u64 = 200;
/// The operation that stands for the others of a service.
pub(super) const OTHERS: &str = "";
/// So far below its middle a standard deviation lies.
const DEVIATION_BELOW: f64 = 0.158_7;

/// From which duration on requests are slow that begin with an operation.
#[derive(Clone, Debug)]
pub(super) struct SlowFrom {
    pub(super) service: String,
    pub(super) operation: String,
    pub(super) limit_ns: u64,
    pub(super) requests: u64,
    pub(super) slow: u64,
    median_ns: u64,
}

/// The limits of all operations, those with the most slow requests first. The first `own_max` may have one
/// of their own.
pub(super) fn limits(
    all: &[Operation],
    own_max: usize,
    threshold_ns: Option<u64>,
) -> Vec<SlowFrom> {
    let operations = &together(all, own_max);
    let counted: Vec<CountedOperation> = operations.iter().map(counted).collect();
    let found = match threshold_ns {
        Some(threshold_ns) => vec![Some(threshold_ns); operations.len()],
        None => limits_of_counted(&counted),
    };
    let limit = |(operation, limit_ns): (&Operation, Option<u64>)| {
        // Counts are exact where the steps of the survey begin; a threshold needs `recount`.
        let limit_ns = threshold_ns.or(limit_ns.map(least_step_ns))?;
        let Operation { service, name, durations, .. } = operation;
        Some(SlowFrom {
            service: service.clone(),
            operation: name.clone(),
            limit_ns,
            requests: durations.count(),
            slow: durations.at_least_step(limit_ns),
            median_ns: durations.quantile_ns(0.5),
        })
    };
    let mut limits: Vec<SlowFrom> = operations.iter().zip(found).filter_map(limit).collect();
    limits.order_by_key(|it| std::cmp::Reverse((it.slow, it.requests)));
    limits
}

/// The operations with many requests, then one for the others of each service.
fn together(all: &[Operation], own_max: usize) -> Vec<Operation> {
    let mut own = Vec::new();
    let mut others: BTreeMap<&str, Operation> = BTreeMap::new();
    for operation in all {
        let least = if shape(&operation.name).is_some() { WITH_ID_MIN } else { REQUESTS_MIN };
        if own.len() < own_max && operation.durations.count() >= least {
            own.push(operation.clone());
            continue;
        }
        let of_service = others.entry(&operation.service).or_default();
        of_service.service.clone_from(&operation.service);
        of_service.durations.add_all(&operation.durations);
        of_service.failed += operation.failed;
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
    CountedOperation { median_ns, low_ns: durations.quantile_ns(DEVIATION_BELOW), requests_from }
}

/// How many requests are slow.
pub(super) fn slow(limits: &[SlowFrom]) -> u64 {
    limits.iter().map(|it| it.slow).sum()
}

/// Which limit holds for an operation: its own, before that of the others of its service.
pub(super) fn position(limits: &[SlowFrom], service: &str, operation: &str) -> Option<usize> {
    let all = limits.iter().enumerate().filter(|(_, it)| it.is_of(service, operation));
    all.max_by_key(|(_, it)| it.operation.len()).map(|(at, _)| at)
}

/// Puts exact counts of slow requests, by service and operation, where a survey knows them by steps.
pub(super) fn recount(limits: &mut [SlowFrom], slow: impl Iterator<Item = (String, String, u64)>) {
    limits.iter_mut().for_each(|it| it.slow = 0);
    for (service, operation, count) in slow {
        if let Some(at) = position(limits, &service, &operation) {
            limits[at].slow = limits[at].slow.saturating_add(count).min(limits[at].requests);
        }
    }
    limits.order_by_key(|it| std::cmp::Reverse((it.slow, it.requests)));
}

impl SlowFrom {
    /// Whether it holds for requests that begin with an operation.
    fn is_of(&self, service: &str, operation: &str) -> bool {
        self.service == service && (self.operation == operation || self.operation == OTHERS)
    }

    /// The same as people read it.
    pub(super) fn told(&self) -> RequestLimit {
        let SlowFrom { service, operation, limit_ns, requests, slow, median_ns } = self;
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
    use crate::database::clickhouse::conditions::is_slow;
    use crate::live::clickhouse::durations::Durations;

    #[test]
    fn operations_with_ids_in_their_names_have_one_limit() {
        let operation = |number: u64| {
            let mut durations = Durations::default();
            durations.add(if number.is_multiple_of(100) { 176 } else { 128 }, 90);
            let name = format!("GET /cart/{number}");
            Operation { service: "shop".to_owned(), name, durations, failed: 0 }
        };
        let operations: Vec<_> = (0..10_000).map(operation).collect();
        let found = limits(&operations, 500, None);
        let [others] = &found[..] else { panic!("{found:?}") };
        assert_eq!((others.requests, others.slow), (900_000, 9_000));
        assert!(others.is_of("shop", "GET /cart/17") && !others.is_of("bank", "GET /cart/17"));
        assert_eq!(others.told().operation, "shop (other operations)");
        assert!(is_slow(&found).contains(&format!("ServiceName = 'shop', {}", others.limit_ns)));
    }

    #[test]
    fn a_rare_operation_that_always_takes_long_is_not_slow() {
        let all = [("GET /cart", 128, 150), ("GET /report", 176, 30)].map(|(name, step, count)| {
            let mut operation = Operation { name: name.to_owned(), ..Operation::default() };
            operation.durations.add(step, count);
            operation
        });
        assert_eq!(slow(&limits(&all, 500, None)), 0);
    }

    #[test]
    fn limits_are_those_of_each_operation() {
        let mut durations = Durations::default();
        // 64 µs for most, and 64 times as long for some.
        durations.add(128, 99_000);
        durations.add(176, 1_000);
        let operation =
            Operation { service: "shop".to_owned(), name: "it's".to_owned(), durations, failed: 0 };
        let all = [operation];
        let found = limits(&all, 500, None);
        assert_eq!((found[0].requests, slow(&found)), (100_000, 1_000));
        assert!((100_000..4_000_000).contains(&found[0].limit_ns), "{found:?}");
        let condition = is_slow(&found);
        assert!(
            condition.contains(r"ServiceName = 'shop', transform(toString(SpanName), ['it\'s'], [")
        );
        assert_eq!(limits(&all, 500, Some(70_000))[0].slow, 1_000);
    }
}
