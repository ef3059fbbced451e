//! Self times and waits on a critical path sum to the duration of the request.

use std::collections::HashMap;

use proptest::prelude::*;
use proptest::sample::select;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::attribution::{CriticalPath, critical_path};
use raftlens_model::internal::assemble::Assembly;
use raftlens_test_support::edge_case_traces::Maker;
use raftlens_test_support::workload::{MS, Workload, workloads};
use raftlens_tracer::analysis::Options;
use raftlens_tracer::model::TraceSet;

use crate::config;

/// The rounding of a span by a tracer with a coarse wall clock. Its duration stays exact.
#[derive(Clone, Copy, Debug)]
enum Rounding {
    Exact,
    Down(u64),
    Nearest(u64),
}

fn roundings() -> impl Strategy<Value = Rounding> {
    select(vec![Rounding::Exact, Rounding::Down(1_000), Rounding::Down(MS), Rounding::Nearest(MS)])
}

/// Rounds all starts, then adds `offset_ns`, as a clock correction does.
fn recorded(mut traces: TraceSet, rounding: Rounding, offset_ns: u64) -> TraceSet {
    for span in &mut traces.spans {
        let start_ns = match rounding {
            Rounding::Exact => span.start_ns,
            Rounding::Down(unit) => span.start_ns / unit * unit,
            Rounding::Nearest(unit) => (span.start_ns + unit / 2) / unit * unit,
        } + offset_ns;
        (span.start_ns, span.end_ns) = (start_ns, start_ns + span.duration_ns());
    }
    traces
}

fn paths(traces: &TraceSet) -> Vec<CriticalPath> {
    let assembly = Assembly::new(traces);
    assembly.roots().map(|root| critical_path(&assembly, root)).collect()
}

/// Checks that the steps cover the root span without gaps or overlaps.
fn check_coverage(traces: &TraceSet) -> Result<(), TestCaseError> {
    for path in paths(traces) {
        let root = &traces.spans[path.root];
        let mut now_ns = root.start_ns;
        for step in &path.steps {
            prop_assert_eq!(step.from_ns, now_ns);
            now_ns = step.to_ns;
        }
        let sum_ns: u64 = path.by_span().iter().map(|(_, ns)| ns).sum();
        prop_assert_eq!(sum_ns, root.duration_ns());
    }
    Ok(())
}

proptest! {
    #![proptest_config(config(128))]

    #[test]
    fn steps_sum_to_the_duration(workload in workloads(1..20), rounding in roundings()) {
        let traces = recorded(workload.traces(), rounding, 0);
        check_coverage(&traces)?;
        let mut pipeline = Pipeline::new(&Options::embedded());
        pipeline.add(traces);
        let totals = pipeline.finish().paths;
        let operations = totals.operations();
        let self_ns: u128 = operations.iter().map(|operation| operation.on_path.sum_ns()).sum();
        prop_assert_eq!(self_ns, totals.durations().sum_ns());
    }

    #[test]
    fn steps_sum_to_the_duration_of_malformed_traces(seed in any::<u64>()) {
        check_coverage(&Maker::new(seed).set())?;
    }

    /// Each end of a span and of its calls may be off by one clock tick, and by no more.
    #[test]
    fn rounded_starts_keep_sequential_calls_on_the_path(
        workload in workloads(1..20),
        rounding in roundings(),
        offset_ns in prop_oneof![Just(0), 0..MS],
    ) {
        let exact = Workload { has_fan_out: false, ..workload }.traces();
        let self_times = |traces: &TraceSet| -> HashMap<usize, u64> {
            paths(traces).iter().flat_map(CriticalPath::by_span).collect()
        };
        let actual = self_times(&recorded(exact.clone(), rounding, offset_ns));
        for (index, expected_ns) in self_times(&exact) {
            let id = Some(exact.spans[index].span_id);
            let calls = exact.spans.iter().filter(|span| span.parent_span_id == id).count() as u64;
            prop_assert!(actual.contains_key(&index), "span {index} left the path");
            prop_assert!(actual[&index].abs_diff(expected_ns) <= (calls + 1) * MS, "span {index}");
        }
    }
}
