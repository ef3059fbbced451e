//! Streaming analysis: the same results as for the whole input, in bounded memory, with a count of
//! whatever did not fit.

use std::collections::BTreeMap;

use raftlens_analysis::Options;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::attribution::{EngineUse, attribute, reads};
use raftlens_analysis::internal::detect::{Totals, contrast};
use raftlens_analysis::internal::prepare::clocks;
use raftlens_analysis::internal::results::figures::GroupBy;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Attribute, Resource, Span, SpanId, TraceId, TraceSet, Value, WaitState};
use raftlens_test_support::synthetic_reads::Reads;

const MIB: usize = 1 << 20;

fn explained(settings: Options, batches: impl IntoIterator<Item = TraceSet>) -> Totals {
    let mut pipeline = Pipeline::new(&settings);
    batches.into_iter().for_each(|batch| pipeline.add(batch));
    pipeline.finish()
}

fn with_window(window_bytes: usize) -> Options {
    let mut options = Options::embedded();
    options.window_bytes = window_bytes;
    options
}

/// Formats the results that must not depend on how the input was split.
fn summary(explained: &Totals) -> String {
    let reads = &explained.reads;
    let groups: Vec<_> = reads
        .groups()
        .iter()
        .map(|(name, group)| {
            (name.to_string(), group.count, group.total_ns, group.slowest[0].read.trace_id)
        })
        .collect();
    let states: Vec<_> =
        reads.states().iter().map(|total| (total.state, total.times.sum_ns())).collect();
    let (count, judged, failed) = (reads.count(), reads.judged(), reads.failed());
    format!("{count} {judged} {failed}\n{groups:?}\n{states:?}\n{:?}", reads.differences())
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn findings_do_not_depend_on_the_window_size_long_test() {
    let batches = |size: usize| {
        let mut reads = Reads::new(7);
        (0..20_000 / size).map(move |_| reads.batch(size))
    };
    let whole = explained(Options::embedded(), batches(20_000));
    assert!(whole.whole.is_some());
    assert_eq!(whole.reads.count(), 20_000);
    assert!(whole.reads.judged() > 50 && whole.reads.judged() < 1_000);
    for size in [10, 500] {
        let narrow = explained(with_window(2 * MIB), batches(size));
        assert!(narrow.whole.is_none());
        assert_eq!(summary(&narrow), summary(&whole));
        assert_eq!((narrow.unfit, narrow.missing_batch_leaders), (whole.unfit, 0));
        assert_eq!(narrow.spans, whole.spans);
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_span_may_come_before_or_after_those_that_it_belongs_to_medium_test() {
    let mut set = Reads::new(3).batch(2_000);
    let whole = explained(Options::embedded(), [set.clone()]);
    // Spans are reordered within an eighth of the window.
    for part in set.spans.chunks_mut(60) {
        part.reverse();
    }
    let batches = set
        .spans
        .chunks(100)
        .map(|spans| TraceSet { resources: set.resources.clone(), spans: spans.to_vec() });
    let mixed = explained(with_window(MIB), batches);
    assert_eq!(summary(&mixed), summary(&whole));
    assert_eq!(mixed.unfit, Default::default());
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_split_window_gives_the_same_verdicts_long_test() {
    let mut set = Reads::new(11).batch(20_000);
    // Related spans are as far apart as possible.
    set.spans.sort_by_key(|span| span.span_id.0.wrapping_mul(0x9E37_79B9_7F4A_7C15));
    let assembly = Assembly::new(&set);
    let mut expected: BTreeMap<WaitState, u128> = BTreeMap::new();
    let mut joined = 0;
    for root in reads(&assembly) {
        let read = attribute(&assembly, root).unwrap();
        joined += usize::from(read.facts.batch_leader.is_some());
        for share in &read.shares {
            *expected.entry(share.state).or_default() += u128::from(share.to_ns - share.from_ns);
        }
    }
    assert!(joined > 1_000);
    let explained = explained(Options::embedded(), [set.clone()]);
    let found =
        explained.reads.states().into_iter().map(|total| (total.state, total.times.sum_ns()));
    assert_eq!(found.collect::<BTreeMap<_, _>>(), expected);
    assert_eq!(explained.missing_batch_leaders, 0);
}

#[test]
fn a_batch_leader_outside_the_window_is_counted() {
    let mut reads = Reads::new(1);
    let first = reads.batch(1);
    let fill = Reads::new(2).batch(5_000);
    let second = reads.batch(1);
    let found = explained(with_window(MIB), [first, fill, second]);
    assert_eq!((found.missing_batch_leaders, found.reads.count()), (1, 5_002));
    // One batch leader is missing from the input.
    let mut reads = Reads::new(1);
    reads.batch(1);
    let found = explained(Options::embedded(), [reads.batch(1)]);
    assert_eq!((found.missing_batch_leaders, found.reads.count()), (1, 1));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_span_that_comes_too_late_is_counted_medium_test() {
    let mut set = Reads::new(1).batch(1);
    let late = TraceSet { resources: set.resources.clone(), spans: vec![set.spans.remove(0)] };
    let found = explained(with_window(MIB), [set, Reads::new(2).batch(5_000), late]);
    assert_eq!((found.unfit.late_spans, found.reads.count()), (1, 5_001));
}

fn plain(trace: u128, id: u64, parent: u64, times: std::ops::Range<u64>) -> Span {
    let name = if parent == 0 { "request" } else { "call" };
    Span { trace_id: TraceId(trace), ..crate::critical_path::span(name, id, parent, times) }
}

fn set_of(spans: Vec<Span>) -> TraceSet {
    TraceSet { resources: Vec::new(), spans }
}

/// Compact records of empty spans are half the size of the spans, so those of the first trace would
/// have been evicted by the end.
#[test]
fn an_input_that_fits_is_given_back_with_its_resources_however_small_its_spans_are() {
    let service = |name: &str| {
        let name = Attribute { key: "service.name".into(), value: Value::Str(name.into()) };
        Resource { attributes: vec![name] }
    };
    let batches: Vec<TraceSet> = (0..100)
        .map(|batch| {
            let spans =
                (0..30).map(|index| plain(batch + 1, index + 1, u64::from(index > 0), 5..6));
            let resource = service(if batch < 50 { "first" } else { "second" });
            TraceSet { resources: vec![resource], spans: spans.collect() }
        })
        .collect();
    let whole = explained(with_window(MIB), batches.clone()).whole.unwrap();
    assert_eq!(whole.spans.len(), 3_000);
    for (batch, spans) in batches.iter().zip(whole.spans.chunks(30)) {
        let of_span = |span: &Span| whole.resources[span.resource as usize].clone();
        assert!(spans.iter().all(|span| of_span(span) == batch.resources[0]));
    }
}

#[test]
#[ignore = "long: a large input"]
fn a_trace_of_a_million_spans_is_analyzed_or_reported_as_truncated_long_test() {
    let count = 1_000_000;
    let spans = |from: u64| {
        let mut spans: Vec<_> = (from.max(2)..from + 10_000)
            .map(|index| plain(1, index, 1, index..index + 1))
            .collect();
        if from == 0 {
            spans.push(plain(1, 1, 0, 0..count));
        }
        set_of(spans)
    };
    let batches = || (0..count / 10_000).map(|index| spans(index * 10_000));
    let whole = explained(with_window(1 << 30), batches());
    let operations = whole.paths.operations();
    assert_eq!((&*operations[0].name, operations[0].spans), ("call", 999_998));
    assert_eq!(whole.unfit, Default::default());

    let cut = explained(with_window(64 * MIB), batches());
    assert_eq!((cut.unfit.cut_traces, cut.paths.durations().count()), (1, 1));
    let operations = cut.paths.operations();
    let held = operations.iter().find(|operation| &*operation.name == "call").unwrap().spans as u64;
    assert!(held > 10_000 && held + cut.unfit.left_out_spans + 2 == count, "{held}");
}

#[test]
fn many_traces_that_do_not_end_are_cut_before_they_fill_the_window() {
    let spans = |round: u64| {
        (0..1_000).map(move |trace| plain(trace, round + 1, round, round..round + 5)).collect()
    };
    let found = explained(with_window(MIB), (0..20).map(|round| set_of(spans(round))));
    assert!(found.unfit.cut_traces > 0 && found.unfit.late_spans > 0, "{:?}", found.unfit);
    assert_eq!(found.spans, 20_000);
}

#[test]
fn an_empty_input_has_empty_results() {
    for batches in [vec![], vec![TraceSet::default()]] {
        let found = explained(Options::embedded(), batches);
        assert_eq!((found.spans, found.reads.count(), found.paths.durations().count()), (0, 0, 0));
        assert!(found.paths.operations().is_empty() && found.reads.groups().is_empty());
    }
}

#[test]
fn a_read_knows_its_batch_size() {
    let set = Reads::new(11).batch(400);
    let assembly = Assembly::new(&set);
    let found: Vec<_> =
        reads(&assembly).iter().filter_map(|root| attribute(&assembly, *root)).collect();
    let sharing = |mode: &str| {
        let of_mode = found.iter().filter(|read| read.facts.mode.as_deref() == Some(mode));
        of_mode.map(|read| read.facts.batch).collect::<Vec<_>>()
    };
    assert_eq!(sharing("read_index"), [2; 100]);
    assert_eq!(sharing("read_index_batched"), [2; 100]);
    assert_eq!(sharing("replica_lease"), [1; 100]);
    assert_eq!(sharing("lease_local"), [0; 100]);
}

#[test]
fn batch_size_and_engine_counters_correlate_with_slow_reads() {
    let set = Reads::new(11).batch(400);
    let assembly = Assembly::new(&set);
    let mut found: Vec<_> =
        reads(&assembly).iter().filter_map(|root| attribute(&assembly, *root)).collect();
    for read in found.iter_mut().filter(|read| read.facts.batch == 2) {
        read.facts.engine =
            Some(EngineUse { block_reads: 3, tombstones: 1, ..EngineUse::default() });
    }
    let (slow, normal): (Vec<_>, Vec<_>) = found.iter().partition(|read| read.facts.batch > 0);
    let differences = contrast(&slow, &normal);
    let with = |what: &str| {
        let found = differences.iter().find(|difference| difference.what == what).unwrap();
        (found.slow_with, found.slow, found.normal_with, found.normal)
    };
    assert_eq!(with("in a round of 2 to 3 reads"), (200, 300, 0, 100));
    assert_eq!(with("alone in its round"), (100, 300, 0, 100));
    assert_eq!(with("joined a carrier"), (100, 300, 0, 100));
    assert_eq!(with("fetched blocks"), (200, 300, 0, 100));
    assert_eq!(with("passed deleted keys"), (200, 300, 0, 100));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn reads_are_grouped_by_the_selected_key_medium_test() {
    for (group_by, name) in
        [(GroupBy::Region, "region "), (GroupBy::Store, "store "), (GroupBy::Mode, "re")]
    {
        let mut options = Options::embedded();
        options.group_by = group_by;
        options.top = 3;
        let found = explained(options, [Reads::new(5).batch(5_000)]);
        let groups = found.reads.groups();
        assert!(groups.len() > 1);
        assert_eq!(
            groups.iter().map(|(_, group)| group.count).sum::<usize>(),
            found.reads.judged()
        );
        for (found, group) in groups {
            assert!(found.starts_with(name), "{found}");
            assert!(group.slowest.len() <= 3);
            assert_eq!(group.slowest_traces(usize::MAX).len(), group.count);
            let durations = group.slowest.iter().map(|slow| slow.read.duration_ns);
            assert!(durations.is_sorted_by(|a, b| a >= b));
        }
    }
}

#[test]
fn a_faster_quorum_changes_the_reads_that_waited_for_it() {
    let what_if = vec!["quorum=-200us".parse().unwrap(), "no_such=-1ms".parse().unwrap()];
    let mut options = Options::embedded();
    options.what_if = what_if;
    let settings = options;
    let found = explained(settings, [Reads::new(5).batch(4_000)]);
    let [faster, none] = found.reads.outcomes() else { panic!() };
    // Lease reads need no quorum; every other read waits at least that long for one.
    assert!(faster.with >= 2_000 && faster.with <= 3_000);
    let sums = (faster.before.sum_ns(), faster.after.sum_ns());
    let saved = sums.0 - sums.1;
    assert!(saved > 2_000 * 190_000 && saved <= 3_000 * 200_000, "{saved}");
    assert_eq!((none.with, &none.before), (0, &none.after));
}

#[test]
fn clocks_that_differ_are_found_and_corrected_before_reads_are_attributed() {
    let reads = |ahead_ns: [i64; 3]| {
        let mut reads = Reads::new(9);
        reads.ahead_ns = ahead_ns;
        reads.batch(4_000)
    };
    let agreeing = explained(Options::embedded(), [reads([0; 3])]);
    assert!(agreeing.clocks.pairs().iter().all(|pair| pair.ahead_ns == Some(0)));

    let skewed = reads([0, 5_000_000, -20_000_000]);
    let found = explained(Options::embedded(), [skewed.clone()]);
    for (pair, truth) in found.clocks.pairs().iter().zip([5_000_000_i64, -20_000_000]) {
        let interval = pair.interval;
        assert!(interval.at_least_ns.unwrap() <= truth && truth <= interval.at_most_ns.unwrap());
        // Transit times are 100 us to 200 us, which bounds the precision.
        assert!((pair.ahead_ns.unwrap() - truth).abs() < 150_000, "{pair:?}");
        assert!(!pair.has_moved);
    }
    // Uncorrected, a follower's ReadIndex would seem to reach the leader 5 ms early.
    let share = |explained: &Totals| {
        let states = explained.reads.states();
        let asked = states.iter().find(|total| total.state == WaitState::AskLeader);
        asked.map_or(0, |total| total.times.sum_ns() / 1_000)
    };
    let (right, corrected) = (share(&agreeing) as f64, share(&found) as f64);
    assert!((corrected - right).abs() < right / 2.0, "{corrected} for {right} us");
    assert_eq!(found.reads.judged(), agreeing.reads.judged());

    let mut set = skewed;
    clocks::correct(&mut set);
    assert_eq!(set.spans, found.whole.unwrap().spans);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_clock_step_during_the_input_is_followed_medium_test() {
    let mut reads = Reads::new(9);
    let mut batches = Vec::new();
    for ahead in [5_000_000, 0] {
        reads.ahead_ns = [0, ahead, 0];
        batches.extend((0..200).map(|_| reads.batch(20)));
    }
    let found = explained(with_window(MIB), batches);
    let pairs = found.clocks.pairs();
    let moved = pairs.iter().find(|pair| pair.node == "store 2" || pair.against == "store 2");
    let moved = moved.unwrap();
    assert!(moved.has_moved, "{pairs:?}");
    assert_eq!(moved.ahead_ns, Some(0));
}

/// Requests `GET /` with one call each.
fn requests(ids: std::ops::Range<u128>) -> TraceSet {
    let span = |trace: u128, id: u64, name: &str, times: (u64, u64)| Span {
        trace_id: TraceId(trace),
        span_id: SpanId(id),
        parent_span_id: (id > 1).then_some(SpanId(1)),
        name: name.into(),
        start_ns: trace as u64 * 1_000 + times.0,
        end_ns: trace as u64 * 1_000 + times.1,
        ..Span::default()
    };
    let both = |trace| [span(trace, 1, "GET /", (0, 900)), span(trace, 2, "redis", (100, 400))];
    TraceSet { resources: vec![Resource::default()], spans: ids.flat_map(both).collect() }
}

#[test]
fn spans_that_were_sent_twice_count_once() {
    let once = explained(Options::embedded(), [requests(1..101)]);
    for window_bytes in [Options::embedded().window_bytes, MIB] {
        // An exporter retries a batch whose response was lost.
        let batches = [requests(1..61), requests(41..61), requests(61..101)];
        let found = explained(with_window(window_bytes), batches);
        assert_eq!(found.sent_again, 40);
        let spans = |explained: &Totals| {
            explained
                .paths
                .operations()
                .iter()
                .map(|of| (of.name.to_string(), of.spans))
                .collect::<Vec<_>>()
        };
        assert_eq!(spans(&found), spans(&once));
        assert_eq!(found.paths.durations().count(), 100);
        assert_eq!(found.whole.map(|whole| whole.spans.len()), Some(200));
    }
}
