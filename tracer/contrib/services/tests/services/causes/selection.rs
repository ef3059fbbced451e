//! Findings that depend on how requests are selected, weighted and stratified.

use raftlens_analysis::{
    ComponentPart, Confidence, Filter, Novelty, Options, Pattern, ReasonKind, Report,
};
use raftlens_model::SpanKind;

use super::{BEGIN_NS, MS, Run};
use crate::analyzed::{analyzed, analyzed_with};

impl Run {
    /// 400 requests, two per second, whose query takes `query_us(number)` microseconds or so.
    pub(super) fn run_with_queries(query_us: impl Fn(u64) -> u64) -> Run {
        let mut run = Run::new();
        for number in 0..400 {
            let query = run.about(query_us(number));
            run.request(number, number * 500_000, (query, 100));
        }
        run
    }
}

fn slow_shelf(number: u64) -> u64 {
    if number % 20 == 17 { 90_000 } else { 500 }
}

#[test]
fn a_threshold_selects_requests_and_keeps_the_finding() {
    for (threshold_ns, expected) in [(30 * MS, Some("url.path=/shelves/17")), (9_000 * MS, None)] {
        let mut options = Options::default();
        options.threshold_ns = Some(threshold_ns);
        let analysis = analyzed_with(Run::run_with_queries(slow_shelf).traces(), options);
        let first = analysis.report().first_finding();
        assert_eq!(first.map(|finding| finding.subject()).as_deref(), expected);
    }
}

#[test]
fn filters_select_requests_by_any_of_their_spans() {
    let path = |path: &str| Filter::default().attribute("url.path", path).unwrap();
    for (filter, requests) in [
        (Filter::default().service("store"), 400),
        (Filter::default().service("store").operation("SELECT crates"), 400),
        (Filter::default().service("till").operation("SELECT crates"), 0),
        (path("/shelves/17").service("store"), 20),
        (path("/shelves/17").attribute("thread.id", "11").unwrap(), 1),
    ] {
        let mut options = Options::default();
        options.filter = filter.clone();
        let analysis = analyzed_with(Run::run_with_queries(slow_shelf).traces(), options);
        let counted = analysis.report().budgets.first().map_or(0, |budget| budget.requests);
        assert_eq!(counted, requests, "{filter:?}");
    }
    assert!((0..16).try_fold(Filter::default(), |all, _| all.attribute("a", "b")).is_err());
}

#[test]
fn a_baseline_marks_findings_as_new_or_already_present() {
    for (baseline, novelty, current) in [
        (Run::run_with_queries(|_| 500), Novelty::New, 1),
        (Run::run_with_queries(slow_shelf), Novelty::Preexisting, 0),
    ] {
        let found = Run::run_with_queries(slow_shelf).findings_against(baseline);
        let predicate = found[0].service().predicate.as_ref().unwrap().to_string();
        assert_eq!((&*predicate, found[0].impact.novelty), ("url.path=/shelves/17", Some(novelty)));
        assert_eq!(found.iter().filter(|finding| finding.is_current()).count(), current);
    }
}

#[test]
fn sampled_traces_count_by_their_probability() {
    let mut run = Run::run_with_queries(|number| if number % 4 > 0 { 90_000 } else { 500 });
    let fast = run.spans.iter_mut().filter(|span| span.trace_id.0 % 4 == 1);
    fast.for_each(|span| span.trace_state = "ot=th:f".into());
    let analysis = analyzed(run.traces());
    let budget = &analysis.report().budgets[0];
    let sampled = analysis.breakdown().requests.search.sampled_traces;
    assert_eq!((budget.requests, sampled), (1_900, Some(400)));
    assert!((290..=310).contains(&budget.slow), "{}", budget.slow);
    assert!(budget.p50_ns.unwrap() < 20 * MS);
}

#[test]
fn a_short_incident_has_its_start_end_and_size() {
    let incident = |number| if (160..230).contains(&number) { 200_000 } else { 500 };
    let first = &Run::run_with_queries(incident).findings()[0];
    let window = first.service().window.unwrap();
    assert_eq!((first.kind, first.confidence), (ReasonKind::Changed, Confidence::Confirmed));
    assert_eq!(
        (window.since_ns, window.until_ns),
        (BEGIN_NS + 80_000 * MS, Some(BEGIN_NS + 114_500 * MS))
    );
    assert!((180 * MS..240 * MS).contains(&first.service().parts[0].more_ns), "{first:?}");
}

#[test]
fn a_stall_is_found_from_the_callers_that_wait_to_be_accepted() {
    let mut run = Run::new();
    for number in 0..600 {
        let at_us = number * 60_000;
        // The store is stopped for 700 ms in every nine seconds.
        let stopped_us = 700_000_u64.saturating_sub((at_us + 4_000_000) % 9_000_000);
        run.request(number, at_us, (500, 100 + stopped_us));
    }
    let first = &run.findings()[0];
    assert_eq!(
        (first.service().pattern, &*first.subject()),
        (Some(Pattern::Standstill), "store"),
        "{first:?}"
    );
}

#[test]
fn nested_spans_of_one_name_are_no_second_mode() {
    let mut run = Run::new();
    for number in 0..200 {
        let (trace, at_us, work_us) = (u128::from(number) + 1, number * 500_000, run.about(40_000));
        let mut parent = None;
        for depth in 0..3 {
            let times = (at_us + depth * 50, at_us + work_us - depth * 50);
            let kind = if depth == 2 { SpanKind::Client } else { SpanKind::Internal };
            parent = Some(run.span(trace, (0, "load", kind, parent, times), &[]));
        }
    }
    assert_eq!(run.findings().len(), 0);
}

#[test]
fn a_straggler_is_named_by_the_attribute_that_only_it_has() {
    let mut run = Run::new();
    for number in 0..100 {
        let (trace, at_us) = (u128::from(number) + 1, number * 500_000);
        let times_us: Vec<u64> =
            (0..8).map(|shard| run.about(if shard == 5 { 80_000 } else { 4_000 })).collect();
        let end_us = at_us + 1_000 + times_us.iter().max().unwrap();
        let root = run.span(trace, (0, "search", SpanKind::Server, None, (at_us, end_us)), &[]);
        for (shard, us) in times_us.into_iter().enumerate() {
            let call = (0, "query", SpanKind::Client, Some(root), (at_us + 500, at_us + 500 + us));
            run.span(trace, call, &[("shard", &format!("shard-{shard}"))]);
        }
    }
    let first = &run.findings()[0];
    assert_eq!(
        (&*first.subject(), first.service().pattern),
        ("shard=shard-5", Some(Pattern::OneSlowOfMany))
    );
}

#[test]
fn a_late_consumer_makes_its_request_slow() {
    let mut run = Run::new();
    for number in 0..200 {
        let (trace, at_us) = (u128::from(number) + 1, number * 500_000);
        let root =
            run.span(trace, (0, "order", SpanKind::Server, None, (at_us, at_us + 5_000)), &[]);
        let send = (0, "send", SpanKind::Producer, Some(root), (at_us + 1_000, at_us + 2_000));
        let send = run.span(trace, send, &[]);
        let start_us = at_us + 2_000 + run.about(if number % 10 == 0 { 900_000 } else { 1_000 });
        run.span(
            trace,
            (1, "bill", SpanKind::Consumer, Some(send), (start_us, start_us + 700)),
            &[],
        );
    }
    let Report { findings: found, budgets, .. } = run.report();
    let component = &found[0].component;
    assert_eq!(
        (budgets[0].slow, component.part, &*component.operation),
        (20, ComponentPart::Queue, "bill")
    );
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_calls_of_a_huge_request_are_counted_in_full_long_test() {
    let mut run = Run::new();
    for number in 0..10 {
        let (trace, at_us) = (u128::from(number) + 1, number * 60_000_000);
        let calls = if number < 3 { 101_000 } else { 1 };
        let root = (0, "export", SpanKind::Server, None, (at_us, at_us + calls * 100 + 100));
        let root = run.span(trace, root, &[]);
        for from_us in (0..calls).map(|call| at_us + 50 + call * 100) {
            run.span(
                trace,
                (0, "fetch", SpanKind::Client, Some(root), (from_us, from_us + 90)),
                &[],
            );
        }
    }
    let first = &run.findings()[0];
    assert!(first.headline.starts_with("till fetch is called 101000 times"), "{}", first.headline);
}
