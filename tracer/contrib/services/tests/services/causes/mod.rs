//! Causes from real services, each in its own run with realistic noise: varying durations, and
//! sequential ports and thread ids.

mod concurrency;
mod figures;
mod long_runs;
mod selection;

use expect_test::expect;
use raftlens_analysis::{Component, ComponentPart, Finding, Pattern, ReasonKind, Report};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{
    Attribute, Resource, Span, SpanId, SpanKind, Status, TraceId, TraceSet, Value,
};
use raftlens_services::single::time_reasons;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::analyzed::analyzed;
use crate::compared::{compared, first_sentence};

const SERVICES: [&str; 2] = ["till", "store"];
const BEGIN_NS: u64 = 1_780_000_000_000_000_000;
const MS: u64 = 1_000_000;

/// Requests to a till, which calls a store, which queries its database.
struct Run {
    rng: SmallRng,
    spans: Vec<Span>,
}

/// The description of a span: its service, its parent, and its time in microseconds.
type SpanSpec<'a> = (usize, &'a str, SpanKind, Option<u64>, (u64, u64));

impl Run {
    fn new() -> Run {
        Run { rng: SmallRng::seed_from_u64(7), spans: Vec::new() }
    }

    /// Draws microseconds around `usual` from a right-skewed distribution.
    fn about(&mut self, usual: u64) -> u64 {
        let normal: f64 = (0..12).map(|_| self.rng.random_range(0.0..1.0)).sum::<f64>() - 6.0;
        (usual as f64 * (normal * 0.35).exp()) as u64
    }

    fn span(&mut self, trace: u128, of: SpanSpec<'_>, attributes: &[(&str, &str)]) -> u64 {
        let (service, name, kind, parent, (from_us, to_us)) = of;
        let id = self.spans.len() as u64 + 1;
        let attribute =
            |(key, value): &(&str, &str)| Attribute { key: (*key).into(), value: text(value) };
        self.spans.push(Span {
            trace_id: TraceId(trace),
            span_id: SpanId(id),
            parent_span_id: parent.map(SpanId),
            name: name.into(),
            kind,
            resource: service as u32,
            start_ns: BEGIN_NS + from_us * 1_000,
            end_ns: BEGIN_NS + to_us * 1_000,
            attributes: attributes.iter().map(attribute).collect(),
            ..Span::default()
        });
        id
    }

    /// Adds a request at `at_us`, with a query of `query_us` and a transit time of `transit_us`.
    fn request(&mut self, number: u64, at_us: u64, (query_us, transit_us): (u64, u64)) -> u64 {
        let [front, shelf] = [4_000, 3_000].map(|usual| self.about(usual));
        let trace = u128::from(number) + 1;
        let called = (at_us + front, at_us + front + transit_us + shelf + query_us);
        let path = format!("/shelves/{}", number % 20);
        let port = (33_000 + number * 7).to_string();
        let thread = (10 + number / 9).to_string();
        let marks = [("url.path", &*path), ("client.port", &*port), ("thread.id", &*thread)];
        let root = self.span(
            trace,
            (0, "GET /shelves/{id}", SpanKind::Server, None, (at_us, called.1 + front / 2)),
            &marks,
        );
        let url = format!("http://10.0.0.{}:80{path}", number % 2);
        let call = self.span(
            trace,
            (0, "GET", SpanKind::Client, Some(root), called),
            &[("url.full", &*url)],
        );
        let served = (called.0 + transit_us, called.1);
        let shelf_span = self.span(
            trace,
            (1, "GET /shelves", SpanKind::Server, Some(call), served),
            &[("url.path", &*path)],
        );
        let query = (served.1 - query_us, served.1);
        let statement = [("db.statement", "SELECT pears FROM crates WHERE shelf = ?")];
        self.span(trace, (1, "SELECT", SpanKind::Client, Some(shelf_span), query), &statement);
        root
    }

    fn traces(self) -> TraceSet {
        let resource = |service: &&str| Resource {
            attributes: vec![Attribute { key: "service.name".into(), value: text(service) }],
        };
        TraceSet { resources: SERVICES.iter().map(resource).collect(), spans: self.spans }
    }

    fn report(self) -> Report {
        analyzed(self.traces()).report().clone()
    }

    fn findings(self) -> Vec<Finding> {
        self.report().findings
    }

    fn findings_against(self, baseline: Run) -> Vec<Finding> {
        compared(self.traces(), baseline.traces()).report().findings.clone()
    }
}

fn text(value: &str) -> Value {
    Value::Str(value.into())
}

#[test]
fn a_cause_in_one_place_stands_out_there() {
    let mut run = Run::new();
    for number in 0..400 {
        let query = if number % 20 == 17 { 9_000 } else { 500 };
        let query = run.about(query);
        run.request(number, number * 50_000, (query, 100));
    }
    let found = run.findings();
    let first = &found[0];
    assert_eq!((first.kind, &*first.subject()), (ReasonKind::Attribute, "url.path=/shelves/17"));
    assert_eq!(found[0].component.to_string(), "store SELECT crates");
}

#[test]
fn ports_and_thread_ids_are_proxies_for_time_and_no_cause() {
    let mut run = Run::new();
    for number in 0..400 {
        let query = if number >= 300 { 40_000 } else { 500 };
        let query = run.about(query);
        run.request(number, number * 50_000, (query, 100));
    }
    let found = run.findings();
    assert!(!found.is_empty());
    for finding in &found {
        assert!(!finding.headline.contains("port") && !finding.headline.contains("thread"));
    }
}

#[test]
fn a_stalled_process_is_named_with_its_running_span() {
    let mut run = Run::new();
    for number in 0..600 {
        let at_us = number * 20_000;
        run.request(number, at_us, (500, 100));
        if number % 40 == 20 {
            // The report blocks every other request in the till.
            let report = (at_us + 30_000, at_us + 230_000);
            let trace = 10_000 + u128::from(number);
            run.span(trace, (0, "GET /report", SpanKind::Server, None, report), &[]);
        }
    }
    // Span starts and ends during the stall move to its end.
    let reports: Vec<(u64, u64)> = run
        .spans
        .iter()
        .filter(|span| &*span.name == "GET /report")
        .map(|span| (span.start_ns, span.end_ns))
        .collect();
    for span in
        run.spans.iter_mut().filter(|span| span.resource == 0 && &*span.name != "GET /report")
    {
        for (start_ns, end_ns) in &reports {
            let delayed = |ns: u64| {
                if (*start_ns..*end_ns).contains(&ns) { end_ns + (ns - start_ns) / 100 } else { ns }
            };
            (span.start_ns, span.end_ns) = (delayed(span.start_ns), delayed(span.end_ns));
        }
    }
    let found = run.findings();
    let still =
        found.iter().find(|finding| finding.kind == ReasonKind::Pattern(Pattern::Standstill));
    let still = still.unwrap();
    assert_eq!(still.subject(), "till");
    expect!["till paused 6 times, 200 ms on average, while till GET /report ran"]
        .assert_eq(&still.headline);
}

#[test]
fn failed_requests_are_explained_by_the_instance_that_they_called() {
    let mut run = Run::new();
    for number in 0..300 {
        let query = run.about(500);
        let root = run.request(number, number * 50_000, (query, 100));
        if number % 7 == 1 {
            for span in &mut run.spans[root as usize - 1..=root as usize] {
                span.status = Status::Error("refused".into());
            }
            run.spans.truncate(root as usize + 1);
            // This host rejects every request; the other replicas respond.
            let url = format!("http://10.0.0.9:80/shelves/{}", number % 20);
            run.spans[root as usize].attributes[0].value = text(&url);
        }
    }
    let found = run.findings();
    let first = &found[0];
    assert_eq!((first.kind, &*first.subject()), (ReasonKind::Failures, "host=10.0.0.9:80"));
    assert_eq!(
        (
            first.impact.counts.slow_with,
            first.impact.counts.slow,
            first.impact.counts.others_with,
            first.impact.counts.others
        ),
        (43, 43, 0, 257)
    );
}

#[test]
fn retries_count_with_their_backoff() {
    let mut run = Run::new();
    for number in 0..300 {
        let at_us = number * 60_000;
        let (trace, path) = (u128::from(number) + 1, [("url.full", "https://bank.example/pay")]);
        let tries = if number % 6 == 0 { 4 } else { 1 };
        let end_us = at_us + 2_000 + tries * 400_000 - 390_000;
        let root = run.span(trace, (0, "POST /pay", SpanKind::Server, None, (at_us, end_us)), &[]);
        for at in 0..tries {
            let from_us = at_us + 1_000 + at * 400_000;
            let took = run.about(8_000).min(10_000);
            let call = (0, "POST", SpanKind::Client, Some(root), (from_us, from_us + took));
            let id = run.span(trace, call, &path);
            if at + 1 < tries {
                run.spans[id as usize - 1].status = Status::Error("429".into());
            }
        }
    }
    let found = run.findings();
    let first = &found[0];
    assert_eq!(first.kind, ReasonKind::Pattern(Pattern::Retries), "{}", first.headline);
    assert_eq!(&*first.subject(), "till POST bank.example/pay");
}

#[test]
fn a_few_delayed_acknowledgements_are_no_reason() {
    let mut run = Run::new();
    for number in 0..400 {
        let [query, other] = [3_000, 9_000].map(|usual| run.about(usual));
        let root = run.request(number, number * 50_000, (query + other, 100));
        if number % 25 == 3 {
            // The root and its client span; the server has finished.
            for span in &mut run.spans[root as usize - 1..=root as usize] {
                span.end_ns += 42 * MS;
            }
        }
    }
    let reported: Vec<String> =
        run.findings().into_iter().map(|finding| finding.headline).collect();
    assert!(reported.is_empty(), "{reported:?}");
}

#[test]
fn a_server_that_ends_after_its_client_is_no_proof_of_a_wrong_clock() {
    let mut run = Run::new();
    for number in 0..50 {
        run.request(number, number * 50_000, (500, 100));
    }
    for span in run.spans.iter_mut().filter(|span| &*span.name == "GET /shelves") {
        span.end_ns += 3 * MS;
    }
    let mut traces = TraceSet {
        resources: ["a", "b"]
            .map(|host| Resource {
                attributes: vec![Attribute { key: "host.name".into(), value: text(host) }],
            })
            .into(),
        spans: run.spans,
    };
    let before = traces.spans.clone();
    let clocks = raftlens_analysis::internal::prepare::clocks::correct(&mut traces);
    assert_eq!(clocks.pairs()[0].ahead_ns, Some(0));
    assert_eq!(traces.spans, before);
}

const DATABASE: [(&str, &str); 3] =
    [("db.system", "postgresql"), ("server.address", "10.0.0.7"), ("server.port", "5432")];

impl Run {
    /// Adds a request with one statement, with its interval in microseconds and its outcome.
    fn statement(&mut self, number: u64, (name, statement): (&str, &str), times: [u64; 4]) -> u64 {
        let [from_us, asked_us, answered_us, to_us] = times;
        let trace = u128::from(number) + 1;
        let root = self.span(trace, (1, name, SpanKind::Server, None, (from_us, to_us)), &[]);
        let of = (1, statement, SpanKind::Client, Some(root), (asked_us, answered_us));
        self.span(trace, of, &DATABASE);
        root
    }
}

#[test]
fn a_stalled_database_is_named() {
    let mut run = Run::new();
    for number in 0..900 {
        let from_us = number * 15_000;
        let asked_us = from_us + run.about(2_000);
        // Every third second its machine stalls for 500 ms. The first stall has no earlier response
        // to compare with.
        let paused_us = asked_us % 3_000_000;
        let waited_us = 500_000_u64.saturating_sub(paused_us);
        let answered_us = asked_us + waited_us + run.about(800);
        let of = [("GET /pears", "SELECT pears"), ("GET /plums", "SELECT plums")];
        let to_us = answered_us + 1_000;
        run.statement(number, of[number as usize % 2], [from_us, asked_us, answered_us, to_us]);
    }
    let found = run.findings();
    assert_eq!(found[0].kind, ReasonKind::Pattern(Pattern::Standstill));
    expect!["postgresql at 10.0.0.7:5432 sent no responses 4 times, 513 ms on average"]
        .assert_eq(&found[0].headline);
}

#[test]
fn a_lock_holder_is_found_from_its_waiters() {
    let mut run = Run::new();
    for number in 0..900 {
        let from_us = number * 15_000;
        let asked_us = from_us + run.about(2_000);
        if number % 100 == 50 {
            let times = [from_us, asked_us, asked_us + 900, from_us + 300_000];
            run.statement(number, ("POST /restock", "UPDATE shelves"), times);
            continue;
        }
        // From request 50 of every 100, the shelf is locked for 300 ms.
        let held_until_us = (number / 100 * 100 + 50) * 15_000 + 299_500;
        let is_held = number % 100 > 50 && asked_us < held_until_us && number % 2 == 0;
        let free_us = if is_held { held_until_us } else { asked_us };
        let answered_us = free_us + run.about(800);
        let times = [from_us, asked_us, answered_us, answered_us + 1_000];
        run.statement(number, ("POST /reserve", "UPDATE shelves"), times);
    }
    let found = run.findings();
    let first = &found[0];
    assert_eq!(
        (first.service().pattern, &*first.subject()),
        (Some(Pattern::HeldLock), "store UPDATE shelves")
    );
    assert!(first.headline.ends_with("store POST /restock"), "the holder: {}", first.headline);
    assert_eq!(first.service().culprits[0].0 % 100, 51, "the trace of the holder");
}

#[test]
fn a_constant_wait_is_found_and_gets_no_guess_at_a_timeout() {
    let mut run = Run::new();
    for number in 0..600 {
        // Every 19th call resolves the name of its store, and DNS times out.
        let lost_us = if number % 19 == 7 { 5_000_000 + run.about(3_000) } else { 0 };
        run.request(number, number * 50_000, (500, 100 + lost_us));
    }
    let found = run.findings();
    let first = &found[0];
    assert_eq!((&*first.subject(), first.impact.affected), ("till GET /shelves/*", 32));
    expect!["till GET /shelves/* (transit to store) takes 5.00 s in 32 of 600 calls, 100 µs in the others"].assert_eq(&first.headline);
    assert!(first.evidence.is_empty() && first.help.is_empty(), "{first:?}");
}

#[test]
fn a_call_without_its_server_span_is_not_said_to_be_in_the_network() {
    let (mut baseline, mut run) = (Run::new(), Run::new());
    for number in 0..200 {
        baseline.request(number, number * 500_000, (500, 100));
        run.request(number, number * 500_000, (90_000, 100));
    }

    // Only the first requests have the spans of the store.
    run.spans.retain(|span| span.resource == 0 || span.trace_id.0 <= 10);
    let first = &run.findings_against(baseline)[0];
    expect!["till -> store: +85.2 ms without a server span per call"].assert_eq(&first.headline);
}

#[test]
fn an_error_message_is_that_of_all_failures_or_says_that_it_is_not() {
    for (other, expected) in [("refused", "%: refused"), ("reset", "%: most often refused")] {
        let mut run = Run::new();
        for number in 0..200 {
            let root = run.request(number, number * 50_000, (500, 100));
            if number % 3 == 0 {
                let message = if number % 21 == 0 { other } else { "refused" };
                run.spans[root as usize - 1].status = Status::Error(message.into());
            }
        }
        let first = &run.findings()[0];
        assert!(first.headline.ends_with(expected), "{first:?}");
    }
}

#[test]
fn failures_are_counted_among_all_requests_and_not_in_a_sample() {
    let mut run = Run::new();
    for number in 0..6_000 {
        let root = run.request(number, number * 50_000, (500, 100));
        if number % 60 == 3 {
            run.spans[root as usize + 1].status = Status::Error("no stock".into());
            run.spans[root as usize - 1].status = Status::Error("".into());
        }
    }
    let found = run.findings();
    let failures = found.iter().find(|finding| finding.kind == ReasonKind::Failures);
    assert_eq!(
        failures.map(|finding| (
            finding.impact.counts.slow,
            finding.impact.counts.slow + finding.impact.counts.others
        )),
        Some((100, 6_000))
    );
}

#[test]
fn failures_quote_their_error_message() {
    let mut run = Run::new();
    for number in 0..400 {
        let root = run.request(number, number * 50_000, (500, 100));
        if number % 20 % 7 == 3 {
            let failed = format!("KeyError: 'vat_id' of order {number}");
            let shelf = root + 2;
            run.spans[shelf as usize - 1].status = Status::Error(failed.into());
            run.spans[root as usize - 1].status = Status::Error("".into());
        }
    }
    let found = run.findings();
    let first = &found[0];
    assert_eq!((&*first.component.to_string(), first.impact.affected), ("store GET /shelves", 60));
    assert!(first.headline.ends_with(": KeyError: 'vat_id' of order *"), "{}", first.headline);
}

#[test]
fn a_call_with_most_of_the_excess_time_is_reported_despite_high_variance() {
    let mut run = Run::new();
    for number in 0..150 {
        let from_us = number * 3_000_000;
        // Log-uniform between a millisecond and a second.
        let usual_us = (1_000.0 * f64::powf(1_000.0, run.rng.random_range(0.0..1.0))) as u64;
        let has_call = number % 2 == 0;
        let call_us = if number % 6 == 0 { 2_000_000 + run.about(90_000) } else { usual_us / 2 };
        let asked_us = from_us + usual_us;
        let trace = u128::from(number) + 1;
        let to_us = asked_us + if has_call { call_us } else { 0 };
        let root =
            run.span(trace, (0, "GET /", SpanKind::Server, None, (from_us, to_us + 90)), &[]);
        if has_call {
            let of = (1, "GET /weather", SpanKind::Server, Some(root), (asked_us, to_us));
            run.span(trace, of, &[]);
        }
    }
    let found = run.findings();
    let reported = first_sentence(&found);
    assert!(reported.contains("store GET /weather"), "{reported}");
}

#[test]
fn where_a_sampler_kept_the_slow_requests_they_are_still_the_slow_ones() {
    let mut run = Run::new();
    for number in 0..400 {
        // One of two instances is slow; the other's requests were sampled at 10%.
        let is_slow = number % 2 == 1;
        if is_slow || number % 20 == 4 {
            let query = run.about(if is_slow { 90_000 } else { 500 });
            run.request(number, number * 50_000, (query, 100));
        }
    }
    let found = run.findings();
    let first = &found[0];
    assert_eq!((first.kind, &*first.subject()), (ReasonKind::Attribute, "host=10.0.0.1:80"));
}

/// Without span kinds, the service identifies a remote call. A rare edge has the same transit time
/// as others.
#[test]
fn high_transit_time_on_a_rare_edge_has_the_lost_time() {
    let mut run = Run::new();
    for number in 0..400 {
        let at_us = number * 50_000;
        let transit_us = if number % 20 == 0 { 90_000 + run.about(4_000) } else { 300 };
        let work_us = run.about(5_000);
        let end = at_us + 2 * transit_us + work_us + 2_000;
        let trace = u128::from(number) + 1;
        let kind = SpanKind::Unspecified;
        let root = run.span(trace, (0, "GET /order", kind, None, (at_us, end)), &[]);
        // Most requests call only the till.
        let (asked, name) = if number % 20 == 0 { (1, "quote") } else { (0, "price") };
        let call = run.span(trace, (0, name, kind, Some(root), (at_us + 1_000, end - 500)), &[]);
        let there = (at_us + 1_000 + transit_us, at_us + 1_000 + transit_us + work_us);
        run.span(trace, (asked, name, kind, Some(call), there), &[]);
    }

    let rows = run.report().budgets.remove(0).rows;
    let worst = rows.iter().max_by_key(|row| row.excess_ns).unwrap();
    let Component { service, operation, part, callee, .. } = &worst.component;
    assert_eq!((&**service, &**operation), ("till", "quote"));
    assert_eq!((*part, callee.as_deref()), (ComponentPart::Transit, Some("store")));
}

#[test]
fn a_change_after_a_gap_starts_at_its_first_request() {
    let mut run = Run::new();
    for number in 0..400 {
        let (pause_us, query) = if number >= 200 { (30_000_000, 40_000) } else { (0, 500) };
        let query = run.about(query);
        run.request(number, number * 50_000 + pause_us, (query, 100));
    }
    let since_ns =
        run.findings().iter().find_map(|finding| Some(finding.service().window?.since_ns));
    assert!(since_ns.unwrap().abs_diff(BEGIN_NS + 40_000 * MS) < 1_000 * MS, "{since_ns:?}");
}

#[test]
fn queue_time_is_not_self_time_of_the_consumer() {
    let mut run = Run::new();
    let root = run.span(1, (0, "schedule", SpanKind::Internal, None, (0, 1_000)), &[]);
    run.span(1, (0, "remind", SpanKind::Internal, Some(root), (30_001_000, 30_005_000)), &[]);
    let traces = TraceSet { resources: vec![Resource::default()], spans: run.spans };
    let found = time_reasons(&Assembly::new(&traces), 0);
    assert_eq!(found[0].sentence, "30.0 s (>99%) pass between schedule and remind");
}
