//! A read that missed an acknowledged write is the first finding, and no sound run has one.

use std::ops::Range;

use raftlens_tracer::analysis::{Analysis, Finding, Options, Place, Request, Retain};
use raftlens_tracer::model::{Span, TraceSet, Value};
use raftlens_views::internal::request_view::RequestView;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::run::{Run, record};
use crate::scenario::Scenario;

const LABEL: &str = "linearizability_violation";
const MS: i64 = 1_000_000;

/// A `MsgTimeoutNow` outlives its transfer. Without rule L19, store 2 is elected while store 1 has a lease.
fn late_transfer(options: &str, read: &str) -> TraceSet {
    let script = format!(
        "world {options}\nelect n1\nwrite n1 k v1\nrun 25ms\nhold MsgTimeoutNow n1->n2\ntransfer n2\nrun 130ms\n\
         read n1 k\nrun 5ms\ncut n2,n3->n1\nrelease MsgTimeoutNow n1->n2\nrun until n2 leads\n\
         write n2 k v2\nrepeat 2ms for 40ms read n1 k {read}\nrun 100ms"
    );
    record(&script).1
}

fn analyze(traces: TraceSet) -> Analysis {
    let mut options = Options::default();
    options.retain = Retain::Requests;
    Analysis::from_traces(traces, &options)
}

fn violation(traces: TraceSet) -> Option<Finding> {
    analyze(traces).report().findings.iter().find(|finding| finding.label == LABEL).cloned()
}

/// Moves the clock of each store. A span without a store has that of its parent.
fn skew(traces: &mut TraceSet, offset_ns: impl Fn(i64, u64) -> i64) {
    let by_id = std::collections::HashMap::<_, _>::from_iter(
        traces.spans.iter().map(|it| (it.span_id, it)),
    );
    let store_of = |span: &Span| {
        let mut ancestors =
            std::iter::successors(Some(span), |it| by_id.get(&it.parent_span_id?).copied());
        ancestors.find_map(|it| it.attribute("raft.store_id").and_then(Value::as_int))
    };
    let stores = Vec::from_iter(traces.spans.iter().map(store_of));

    // No time may become negative.
    for (span, store) in traces.spans.iter_mut().zip(stores) {
        let shift_ns = 10_000 * MS + store.map_or(0, |store| offset_ns(store, span.start_ns));
        span.start_ns = span.start_ns.saturating_add_signed(shift_ns);
        span.end_ns = span.end_ns.saturating_add_signed(shift_ns);
    }
}

#[test]
fn the_lease_reads_of_a_deposed_leader_come_first() {
    let analysis = analyze(late_transfer("rules-off=L19", ""));
    let first = &analysis.report().findings[0];
    assert_eq!((first.label, first.impact.affected), (LABEL, 20));
    assert_eq!(first.at_fault, [Place::Store(1)]);

    let missed = analysis.requests().iter().find_map(Request::missed_write).unwrap();
    assert_eq!((missed.write.store, missed.lease.map(|(holder, _)| holder)), (2, Some(1)));
    assert!(missed.applied_index < missed.write.index);

    let view = RequestView::new(&analysis, None).unwrap();
    let names = Vec::from_iter(view.lifelines.iter().map(|lifeline| &*lifeline.name));
    assert_eq!(names, ["writer", "store 2", "store 1", "reader"]);

    assert!(violation(late_transfer("", "")).is_none());
}

#[test]
fn the_timeline_marks_the_reads_that_missed_a_write() {
    let run = Run::new(include_str!("../../examples/incidents/deposed_leader.sim"));
    let own = run.timeline.requests.iter().find(|series| series.name == "this finding");

    assert_eq!(own.map(|series| series.latencies.count()), Some(20));
}

#[test]
fn a_violation_is_found_through_a_constant_skew() {
    let mut traces = late_transfer("rules-off=L19", "");
    skew(&mut traces, |store, _| [-300, 200, 0][store as usize - 1] * MS);

    // The first read is within a round trip of the write.
    assert_eq!(violation(traces).map(|finding| finding.impact.affected), Some(19));
}

#[test]
fn a_stale_read_and_a_recording_without_indexes_have_none() {
    let stale = "world advance-ts=5ms\nelect n1\nwrite n1 k v\nrun 200ms\npause apply n3\nwrite n1 k w\n\
                 repeat 2ms for 20ms read n3 k stale=100ms";
    assert!(violation(record(stale).1).is_none());

    let mut traces = late_transfer("rules-off=L19", "");
    for span in &mut traces.spans {
        span.attributes.retain(|attribute| attribute.key != "snapshot.applied_index");
    }
    assert!(violation(traces).is_none());
}

#[test]
fn a_read_of_a_batch_begins_with_the_batch() {
    let script = "world consistency=tikv\nelect n1\nwrite n1 k v\nrun 5ms\nbatch b n1\nread n1 k batch=b\n\
                  run 1ms\nwrite n1 k w\nrun 1ms\nread n1 k last-of=b";
    let traces = record(script).1;

    assert!(traces.spans.iter().any(|span| span.attribute("read.batch_age_ns").is_some()));
    assert!(violation(traces).is_none());
}

#[test]
fn a_second_cluster_counts_its_indexes_anew() {
    let first = "world\nelect n1\nrepeat 1ms for 20ms write n1 k";
    let (mut traces, second) = (record(first).1, record("world\nelect n2\nrun 5ms\nread n2 k").1);

    traces.spans.extend(second.spans.into_iter().map(|mut span| {
        let moved = span.links.iter_mut().map(|link| &mut link.trace_id);
        moved.chain([&mut span.trace_id]).for_each(|id| id.0 += 1 << 64);
        Span {
            start_ns: span.start_ns + 1_000_000_000,
            end_ns: span.end_ns + 1_000_000_000,
            ..span
        }
    }));
    assert!(violation(traces).is_none());
}

/// Checks runs with up to two faults and steady writes: as recorded, with skewed clocks, and with a step in one.
fn check_sound_runs(seeds: Range<u64>) {
    for seed in seeds {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let consistency = ["strict", "tikv"][seed as usize % 2];
        let script = Scenario::generate(seed).script().replacen(
            "world",
            &format!("world consistency={consistency}"),
            1,
        );
        let script =
            script.replacen("\nread0:", "\nwrites: repeat 7ms for 900ms write leader a\nread0:", 1);
        let (truth, traces) = record(&script);
        assert_eq!(truth.violations, 0);

        let offsets_ns: [i64; 8] = std::array::from_fn(|_| {
            let limit_ns = [MS / 20, 5 * MS, 2_000 * MS][rng.random_range(0..3)];
            rng.random_range(-limit_ns..limit_ns)
        });
        let (stepped, step_at_ns) =
            (rng.random_range(1..=3), truth.start_ns + rng.random_range(0..600) * MS as u64);

        let (mut skewed, mut with_step) = (traces.clone(), traces.clone());
        skew(&mut skewed, |store, _| offsets_ns[store as usize]);
        skew(&mut with_step, |store, at_ns| {
            if store == stepped && at_ns > step_at_ns { offsets_ns[0] } else { 0 }
        });
        for (name, traces) in [("recorded", traces), ("skewed", skewed), ("stepped", with_step)] {
            let found = violation(traces).map(|finding| finding.evidence);
            assert_eq!(found, None, "seed {seed}, {name}");
        }
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_sound_run_has_no_violation_medium_test() {
    check_sound_runs(crate::seeds());
}

#[test]
#[ignore = "long: the whole sweep"]
fn a_sound_run_has_no_violation_long_test() {
    check_sound_runs(crate::ALL_SEEDS);
}
