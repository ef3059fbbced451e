//! Per-operation latency distributions, from Tempo's histogram.
//!
//! Tempo's buckets are powers of two, and `quantile_over_time` has the same resolution. That is too
//! coarse for thresholds such as 1.5 times the median, so the sample supplies the distribution
//! within each bucket.

use std::collections::BTreeMap;

use raftlens_model::{TraceSet, Value};

use super::trace_ql::SERVICE;
use crate::clickhouse::durations::step_of;
use crate::clickhouse::survey::Operation;
use crate::database::analysis::root_spans;
use crate::tempo::metrics::Series;

/// With fewer sampled requests in a bucket, its requests are spread evenly.
const SAMPLED_MIN: usize = 5;

/// The operations, by descending request count.
pub(super) fn operations(buckets: &[Series], sample: &TraceSet) -> Vec<Operation> {
    let mut sampled: BTreeMap<[String; 2], Vec<i16>> = BTreeMap::new();
    for (service, span) in root_spans(sample) {
        let names = [service.to_owned(), span.name.to_string()];
        sampled.entry(names).or_default().push(step_of(span.duration_ns()));
    }
    let mut all: BTreeMap<[String; 2], Operation> = BTreeMap::new();
    for bucket in buckets {
        let Some(Value::Double(most_s)) = bucket.label("__bucket") else { continue };
        let most_ns = (most_s * 1e9).round() as u64;
        let within = step_of(most_ns / 2)..step_of(most_ns);
        let names = [SERVICE, "name"].map(|label| bucket.text(label));
        let mut steps = sampled.get(&names).cloned().unwrap_or_default();
        steps.retain(|step| within.contains(step));
        if steps.len() < SAMPLED_MIN {
            steps = within.collect();
        }
        let durations = &mut all.entry(names).or_default().durations;
        for (at, step) in (0..).zip(&steps) {
            // The quotients sum to the bucket's count.
            durations.add(*step, (bucket.count() + at) / steps.len() as u64);
        }
    }
    let named = |([service, name], it): ([String; 2], Operation)| Operation { service, name, ..it };
    let mut all: Vec<Operation> = all.into_iter().map(named).collect();
    all.sort_by_key(|operation| std::cmp::Reverse(operation.durations.count()));
    all
}
