//! Counts, percentiles and the first finding do not depend on order, origin of time or names.

use std::num::NonZeroUsize;

use proptest::prelude::*;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::detect::Totals;
use raftlens_test_support::workload::{MS, TENANT, Workload, text, workloads};
use raftlens_tracer::analysis::Options;
use raftlens_tracer::model::{Resource, Span, SpanId, TraceId, TraceSet, Value};
use raftlens_tracer::{Threads, format};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;

use crate::config;
use crate::encoding::export_lines;

/// The figures that hold for every request, whatever is considered slow.
#[derive(Debug, PartialEq)]
struct Sums {
    requests: u64,
    total_ns: u128,
    p50_p99_ns: [Option<u64>; 2],
}

/// The part of a report that must not change.
#[derive(Debug, PartialEq)]
struct Summary {
    totals: Sums,
    slow: u64,
    first_finding: Option<String>,
}

fn explain(
    batches: impl IntoIterator<Item = TraceSet>,
    settings: Options,
    threads: usize,
) -> Totals {
    let threads = Threads::new(NonZeroUsize::new(threads).unwrap());
    let mut pipeline = Pipeline::new(&settings);
    pipeline.threads = threads;
    batches.into_iter().for_each(|batch| pipeline.add(batch));
    pipeline.finish()
}

fn summarize(explained: &Totals) -> Summary {
    let (durations, reasons) = (explained.paths.durations(), explained.paths.reasons());
    let first = reasons.current().next();
    Summary {
        totals: Sums {
            requests: durations.count(),
            total_ns: durations.sum_ns(),
            p50_p99_ns: [0.5, 0.99].map(|quantile| durations.quantile_ns(quantile)),
        },
        slow: reasons.slow,
        first_finding: first
            .map(|reason| format!("{}: {}", reason.kind.as_str(), reason.subject())),
    }
}

fn summary(traces: TraceSet) -> Summary {
    summarize(&explain([traces], Options::embedded(), 1))
}

/// Parses each of `files` groups of lines on its own.
fn read_files(lines: &[String], files: usize) -> Vec<TraceSet> {
    let read = |lines: &[String]| format::read(lines.join("\n").as_bytes()).unwrap().traces;
    lines.chunks(lines.len().div_ceil(files)).map(read).collect()
}

fn shuffled_lines(workload: &Workload) -> Vec<String> {
    let mut random = SmallRng::seed_from_u64(workload.seed);
    let mut lines = export_lines(&workload.traces(), 12, &mut random);
    lines.shuffle(&mut random);
    lines
}

/// A new name whose alphabetical order differs from that of the old names.
fn renamed(name: &str) -> String {
    name.chars().rev().collect()
}

proptest! {
    #![proptest_config(config(32))]

    #[test]
    fn shuffling_lines_and_splitting_files_changes_nothing(
        workload in workloads(1..700),
        files in 1..5_usize,
        threads in 1..=3_usize,
    ) {
        let batches = read_files(&shuffled_lines(&workload), files);
        let actual = summarize(&explain(batches, Options::embedded(), threads));
        prop_assert_eq!(actual.totals.requests, workload.requests as u64);
        prop_assert_eq!(actual, summary(workload.traces()));
    }

    #[test]
    fn the_window_size_changes_nothing(
        workload in workloads(100..700),
        window_bytes in 60_000..300_000_usize,
        threads in 1..=3_usize,
    ) {
        let traces = workload.traces();
        let batch = |spans: &[Span]| {
            TraceSet { resources: traces.resources.clone(), spans: spans.to_vec() }
        };
let mut options = Options::embedded();
options.window_bytes = window_bytes;
        let settings = options;
        let actual = summarize(&explain(traces.spans.chunks(10).map(batch), settings, threads));
        prop_assert_eq!(actual, summary(traces));
    }

    #[test]
    fn shifting_all_times_changes_nothing(
        workload in workloads(1..700),
        shift_ns in 0..400 * 86_400_000 * MS,
    ) {
        let mut shifted = workload.traces();
        for span in &mut shifted.spans {
            (span.start_ns, span.end_ns) = (span.start_ns - shift_ns, span.end_ns - shift_ns);
        }
        prop_assert_eq!(summary(shifted), summary(workload.traces()));
    }

    #[test]
    fn renaming_keys_and_services_only_renames_the_finding(workload in workloads(1..700)) {
        let mut traces = workload.traces();
        let mut expected = summary(traces.clone());
        let mut old_names = vec![TENANT.to_owned()];
        for resource in &mut traces.resources {
            let name = resource.service_name().unwrap().to_owned();
            resource.attributes[0].value = Value::Str(renamed(&name).into());
            old_names.push(name);
        }
        for attribute in traces.spans.iter_mut().flat_map(|span| &mut span.attributes) {
            attribute.key = renamed(&attribute.key).into();
        }
        expected.first_finding = expected.first_finding.map(|finding| {
            old_names.iter().fold(finding, |finding, name| finding.replace(name, &renamed(name)))
        });
        prop_assert_eq!(summary(traces), expected);
    }

    #[test]
    fn a_raft_read_does_not_hide_other_requests(
        workload in workloads(1..300),
        is_in_own_process in any::<bool>(),
        position in any::<prop::sample::Index>(),
    ) {
        let mut traces = workload.traces();
        let expected = summary(traces.clone());
        traces.resources.push(Resource { attributes: vec![text("service.name", "store")] });
        let start_ns = traces.spans[0].start_ns;
        let read = Span {
            trace_id: TraceId(2),
            span_id: SpanId(2),
            name: "async_snapshot".into(),
            start_ns,
            end_ns: start_ns + MS,
            resource: if is_in_own_process { traces.resources.len() as u32 - 1 } else { 0 },
            ..Span::default()
        };
        traces.spans.insert(position.index(traces.spans.len()), read);
        let explained = explain([traces], Options::embedded(), 1);
        prop_assert_eq!(explained.reads.count(), 1);
        prop_assert_eq!(summarize(&explained), expected);
    }
}
