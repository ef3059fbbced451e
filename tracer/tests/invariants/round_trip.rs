//! Writing and re-reading a format preserves everything that its table says it can hold.

use proptest::prelude::*;
use proptest::sample::select;
use raftlens_formats::internal::format::losses;
use raftlens_test_support::edge_case_traces::Maker;
use raftlens_test_support::workload::workloads;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::TraceSet;

use crate::config;
use crate::encoding::{canonical, difference, write};
use crate::reading::deliveries;

/// Realistic traces, or small sets of extreme ids, times, keys and values.
fn trace_sets() -> impl Strategy<Value = TraceSet> {
    prop_oneof![
        workloads(1..20).prop_map(|workload| workload.traces()),
        any::<u64>().prop_map(|seed| Maker::new(seed).set()),
    ]
}

fn writable_formats() -> impl Strategy<Value = Format> {
    select(Format::ALL.into_iter().filter(|format| format.is_writable()).collect::<Vec<_>>())
}

proptest! {
    #![proptest_config(config(256))]

    #[test]
    fn a_chain_of_conversions_loses_nothing(
        original in trace_sets(),
        chain in prop::collection::vec((writable_formats(), deliveries()), 1..4),
    ) {
        let expected = canonical(&original);
        let mut traces = original.clone();
        for (format, delivery) in chain {
            prop_assert!(losses(&original, format).lost.is_empty());
            let outcome = delivery.read(&write(&traces, format));
            prop_assert!(outcome.error.is_none(), "{format}: {:?}", outcome.error);
            traces = outcome.traces;
            let difference = difference(&canonical(&traces), &expected);
            prop_assert!(difference.is_none(), "{format}: {}", difference.unwrap_or_default());
        }
    }
}
