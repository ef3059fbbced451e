//! Every record of a trace file is used, counted in a warning, or reported as an error.

use std::num::NonZeroUsize;

use proptest::prelude::*;
use proptest::sample::select;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_formats::internal::format::Notice;
use raftlens_test_support::workload::workloads;
use raftlens_tracer::Threads;
use raftlens_tracer::analysis::Options;
use raftlens_tracer::format::{Format, Warning};
use raftlens_tracer::model::{SpanId, TraceSet};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;

use crate::config;
use crate::encoding::{export_lines, write};
use crate::reading::{Outcome, deliveries};

/// A line that a collector's file exporter writes between traces.
const LOG_RECORDS: &str =
    r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"up"}}]}]}]}"#;

/// Returns the number of spans that were returned or counted, and of skipped log lines.
fn accounted(outcome: &Outcome) -> (usize, usize) {
    let (mut spans, mut other_signals) = (outcome.traces.spans.len(), 0);
    for notice in &outcome.notices {
        match notice {
            Notice::WithoutId(count) | Notice::SentAgain(count) => spans += count,
            Notice::OtherSignals(count) => other_signals += count,
            _ => {}
        }
    }
    (spans, other_signals)
}

/// Whether the reader reported that it skipped something. Orphan spans only hint at that.
fn is_reported(outcome: &Outcome) -> bool {
    let is_skip = |warning: &Warning| !matches!(warning, Warning::WithoutParent(_));
    outcome.error.is_some() || !outcome.notices.is_empty() || outcome.warnings.iter().any(is_skip)
}

proptest! {
    #![proptest_config(config(128))]

    #[test]
    fn invalid_repeated_and_foreign_otlp_records_are_counted(
        workload in workloads(1..30),
        log_lines in 0..4_usize,
        delivery in deliveries(),
    ) {
        let mut random = SmallRng::seed_from_u64(workload.seed);
        let mut traces = workload.traces();
        let mut records = Vec::new();
        for mut span in traces.spans.drain(..) {
            match random.random_range(0..12) {
                0 => span.span_id = SpanId(0),
                1 => records.push(span.clone()),
                _ => {}
            }
            records.push(span);
        }
        traces.spans = records;
        let mut lines = export_lines(&traces, 10, &mut random);
        for _ in 0..log_lines {
            lines.insert(random.random_range(0..=lines.len()), LOG_RECORDS.to_owned());
        }
        let outcome = delivery.read((lines.join("\n") + "\n").as_bytes());
        prop_assert!(outcome.error.is_none(), "{:?}", outcome.error);
        prop_assert_eq!(accounted(&outcome), (traces.spans.len(), log_lines));
    }

    /// A writer that crashed and was restarted leaves a truncated line in the middle of a file.
    #[test]
    fn a_damaged_line_is_reported(
        workload in workloads(2..30),
        (line, cut) in any::<(prop::sample::Index, prop::sample::Index)>(),
        keeps_start in any::<bool>(),
        delivery in deliveries(),
    ) {
        let traces = workload.traces();
        let mut lines = export_lines(&traces, 10, &mut SmallRng::seed_from_u64(workload.seed));
        let line = line.get_mut(&mut lines);
        let end = line.split_off(1 + cut.index(line.len() - 1));
        if !keeps_start {
            *line = end;
        }
        let outcome = delivery.read((lines.join("\n") + "\n").as_bytes());
        let read = outcome.traces.spans.len();
        prop_assert!(is_reported(&outcome) || read == traces.spans.len(), "{read} spans, no warning");
    }

    #[test]
    fn a_truncated_file_is_an_error(
        workload in workloads(1..30),
        format in select(vec![Format::OtlpJson, Format::JaegerJson, Format::ZipkinJson]),
        share in 0.01..0.99_f64,
        delivery in deliveries(),
    ) {
        let bytes = write(&workload.traces(), format);
        let kept = (bytes.trim_ascii_end().len() as f64 * share) as usize;
        let outcome = delivery.read(&bytes[..kept]);
        prop_assert!(outcome.error.is_some(), "{} spans, no error", outcome.traces.spans.len());
    }

    #[test]
    fn concatenated_files_are_read_whole_or_reported(
        workload in workloads(2..20),
        formats in [select(Format::ALL.to_vec()), select(Format::ALL.to_vec())],
        delivery in deliveries(),
    ) {
        let traces = workload.traces();
        let (first, second) = traces.spans.split_at(workload.requests / 2 * workload.operations);
        let file = |(spans, format): (&[_], Format)| {
            write(&TraceSet { resources: traces.resources.clone(), spans: spans.to_vec() }, format)
        };
        let bytes: Vec<u8> = [first, second].into_iter().zip(formats).flat_map(file).collect();
        let outcome = delivery.read(&bytes);
        let read = outcome.traces.spans.len();
        prop_assert!(is_reported(&outcome) || read == traces.spans.len(), "{read} spans, no warning");
    }
}

proptest! {
    #![proptest_config(config(32))]

    /// A window that is too small for the disorder of the input splits traces, and must say so.
    #[test]
    fn requests_that_a_small_window_miscounts_are_reported(
        workload in workloads(50..200),
        window_bytes in 4_000..200_000_usize,
        threads in 1..=3_usize,
    ) {
        let mut traces = workload.traces();
        traces.spans.shuffle(&mut SmallRng::seed_from_u64(workload.seed));
let mut options = Options::embedded();
options.window_bytes = window_bytes;
        let mut pipeline = Pipeline::new(&options);
    pipeline.threads = Threads::new(NonZeroUsize::new(threads).unwrap());
        for spans in traces.spans.chunks(16) {
            pipeline.add(TraceSet { resources: traces.resources.clone(), spans: spans.to_vec() });
        }
        let explained = pipeline.finish();
        prop_assert_eq!(explained.spans, traces.spans.len() as u64);
        let counted = explained.paths.durations().count() as usize - explained.paths.without_root();
        let dropped = (explained.unfit.late_spans + explained.unfit.left_out_spans) as usize;
        prop_assert!(counted <= workload.requests, "{counted} requests");
        prop_assert!(counted + dropped >= workload.requests, "{counted} requests, {dropped} dropped");
    }
}
