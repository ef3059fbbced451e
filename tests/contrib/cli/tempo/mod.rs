//! `raftlens slow tempo:...` reports counts over all requests, or why it cannot; against a mock of
//! Tempo.

mod server;
mod trace_ql;

use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use server::{Behaviour, serve, serve_with};
use trace_ql::Span;

use crate::program;

/// Generates 50 minutes of a ticket office's requests. In the second half, every tenth calls the
/// slow hall `opera`, in two spans. Visitor 77 always waits, and every fourth request is to
/// `films`.
fn office(requests: u64) -> Vec<Vec<Span>> {
    let begin_ns = (UNIX_EPOCH.elapsed().unwrap().as_secs() - 3_060) * 1_000_000_000;
    let trace = |id: u64| {
        let (is_opera, is_77) = (id % 10 == 1 && id >= requests / 2, id % 1_000 == 506);
        let hall_ns = 18_000_000 + id * 7_919 % 997 * 4_000 + u64::from(is_opera) * 400_000_000;
        let span = |depth: u64, service: &str, name: &str, took_ns: u64| {
            Span::from([
                ("nestedSetParent", if depth == 0 { (-1).into() } else { depth.into() }),
                ("resource.service.name", service.into()),
                ("name", name.into()),
                ("kind", "unspecified".into()),
                ("start", (begin_ns + id * (3_000_000_000_000 / requests) + depth * 1_000).into()),
                ("duration", (took_ns - depth * 2_000).into()),
            ])
        };
        let mut first =
            span(0, "office", "POST /tickets", hall_ns + u64::from(is_77) * 200_000_000);
        first.insert("span.visitor", (if is_77 { 77 } else { 100 + id % 2_999 }).into());
        let hall = if is_opera { "opera".to_owned() } else { format!("stage-{}", id % 7) };
        let below = |depth| {
            let service = if id.is_multiple_of(4) { "films" } else { "halls" };
            let mut span = span(depth, service, "GET /seats", hall_ns);
            span.insert("span.hall", hall.as_str().into());
            span
        };
        vec![first, below(1), below(2)]
    };
    (0..requests).map(trace).collect()
}

/// Returns the standard output and standard error of a command that must succeed.
fn raftlens(arguments: &[&str]) -> [String; 2] {
    let output = program::command(".").args(arguments).output().unwrap();
    let both = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(output.status.success(), "{}", both[1]);
    both
}

fn slow_json(input: &str) -> Value {
    program::json(".", &["slow", input])
}

#[track_caller]
fn assert_says(reported: &[String; 2], expected: &str) {
    // Reports wrap long lines, and indent the rest.
    let unwrapped = reported.concat().replace("\n    ", " ");
    assert!(
        reported.concat().contains(expected) || unwrapped.contains(expected),
        "no {expected:?} in\n{}",
        reported.concat()
    );
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn reasons_have_the_counts_of_all_requests_long_test() {
    let input = serve(office(12_000), None);
    let reported = raftlens(&["slow", &input, "--verbose"]);
    assert_says(&reported, "hall=opera in 600 of 612 slow requests, 0 of 11388 others");
    assert_says(&reported, "nearly all of them ");
    assert_says(&reported, "12 of the 12 requests with visitor=77 are slow");
    assert_says(&reported, "12000 requests");
    assert_says(&reported, "   612 slow");
    // The histogram alone would say 23.7 ms.
    let threshold = reported[0].lines().find(|line| line.contains(" 612/12000 ")).unwrap();
    let median = threshold.split_whitespace().nth(2).unwrap();
    assert!(median.starts_with("19.") || median.starts_with("20."), "{median}");
    // A search gives the first 200 traces, and this is none of them.
    let see = reported[0].lines().find(|line| line.contains("example:")).unwrap();
    let id = see.rsplit(' ').next().unwrap();
    assert_says(&raftlens(&["explain", &input, id]), "halls GET /seats");
}

#[test]
fn a_service_selects_the_requests_and_a_least_duration_the_slow_ones() {
    let input = serve(office(4_000), None);
    let report = slow_json(&format!("{input}?service=halls&minDuration=300ms"));

    assert_eq!(report["reasons"][0]["what"], "hall=opera", "{report:#}");
    let counts = json!({"slow_with": 200, "slow": 200, "others_with": 0, "others": 2_800});
    assert_eq!(report["findings"][0]["counts"], counts);
    let limit = &report["limits"][0];
    assert_eq!([&limit["limit_ns"], &limit["slow"], &limit["requests"]], [300_000_000, 200, 3_000]);
}

#[test]
fn failures_and_rare_operations_are_counted() {
    let mut traces = office(4_000);
    for span in traces.iter_mut().step_by(4).flatten() {
        span.insert("status", "error".into());
    }
    // Their limit is below what the frequent operation usually takes.
    for (at, trace) in traces.iter_mut().skip(3).step_by(40).enumerate() {
        trace.truncate(1);
        trace[0].extend([("name", format!("GET /{at}").into()), ("duration", 900_000.into())]);
    }
    let report = slow_json(&serve(traces, None));
    assert_eq!([&report["requests"], &report["slow"]], [4_000, 204]);

    let findings = report["findings"].as_array().unwrap();
    let errors = findings.iter().find(|finding| finding["label"] == "errors").unwrap();
    let component = &errors["component"];
    assert_eq!([&component["service"], &component["operation"]], ["films", "GET /seats"]);
    assert_eq!(errors["error_rates"][1], 1.0);

    let index = findings.iter().position(|finding| finding == errors).unwrap();
    let rows = report["causes"][0]["rows"].as_array().unwrap();
    let row = rows.iter().find(|row| row["finding"] == index);
    assert_eq!(row.map(|row| &row["requests"]), Some(&json!(1_000)), "{errors:#} {rows:#?}");
}

#[test]
#[ignore = "long: waits for a timeout"]
fn a_tempo_without_metrics_is_reported_in_one_line_long_test() {
    for (refusal, why) in [
        (("", 404, ""), "has no TraceQL metrics"),
        (
            ("", 400, "time range exceeds the allowed duration of 30m0s\n"),
            "queries to 30m0s (query_frontend",
        ),
        (("", 400, "range (1h0m0s) exceeds 15m0s. start=1"), "queries to 15m0s ("),
        (("", 500, "empty ring\n"), "500: empty ring"),
        (("", 200, "{}"), "do not match its traces"),
        (("", 200, r#"{"status":"PARTIAL"}"#), "only some series"),
        (("", 200, r#"{"series":7}"#), "cannot be read"),
        (("kind", 200, "{}"), "filter_server_spans: false"),
        (("compare", 400, "parse error"), "parse error"),
        // `<<` occurs in the queries that count a finding.
        (("%3C%3C", 200, "{}"), "do not match its traces"),
    ] {
        let input = serve(office(600), Some(refusal));
        let [found, printed] = raftlens(&["slow", "--json", &input]);
        let [of_search, said_of_search] = raftlens(&["slow", "--json", &format!("{input}?q={{}}")]);
        assert_eq!(found, of_search, "{why}");
        let is_new = |line: &&str| !said_of_search.contains(line) && !line.contains("preliminary");
        let more: Vec<&str> = printed.lines().filter(is_new).collect();
        assert!(matches!(more[..], [only] if only.contains(why)), "{why}: {printed}");
    }
}

#[test]
fn few_requests_are_all_fetched() {
    let reported = raftlens(&["slow", &serve(office(150), None)]);
    assert_says(&reported, "150 requests");
    assert!(!reported[1].contains("Tempo"), "{}", reported[1]);
}

#[test]
fn a_gap_in_the_metrics_is_named_and_the_whole_range_is_sampled() {
    // The incident is over before the metrics start.
    let mut early = office(3_000);
    let starts: Vec<_> = early.iter().map(|trace| trace[0]["start"].clone()).collect();
    for (trace, start) in early.iter_mut().zip(starts.into_iter().rev()) {
        trace.iter_mut().for_each(|span| drop(span.insert("start", start.clone())));
    }
    let recent = serve_with(early, Behaviour { recent_s: Some(1_200), ..Behaviour::default() });
    let mut rootless = office(3_000);
    for span in rootless.iter_mut().skip(1).step_by(2).flatten() {
        span.insert("nestedSetParent", 0.into());
    }
    for (input, gap) in
        [(recent, "flush_to_storage"), (serve(rootless, None), "exported elsewhere")]
    {
        let output = raftlens(&["slow", "--json", &format!("{input}?limit=400")]);
        assert_says(&output, gap);
        let found: Value = serde_json::from_str(&output[0]).unwrap();
        assert!(found["slow"].as_u64().unwrap() >= 10, "{found:#}");
        assert!(!output[1].contains("over all"), "{}", output[1]);
    }
}

#[test]
fn queries_fit_the_maximum_range_and_url_length() {
    let mut traces = office(3_600);
    for (id, trace) in traces.iter_mut().enumerate() {
        let letters = [id / 30 % 12, id / 360].map(|digit| char::from(b'k' + digit as u8));
        let name = format!("GET /office/tickets/seasonal/offers/{}", String::from_iter(letters));
        trace[0].insert("name", name.into());
    }
    let input = serve_with(traces, Behaviour { max_range_s: Some(3_600), ..Behaviour::default() });
    let output = raftlens(&["slow", &format!("{input}?lookback=1h")]);
    assert_says(&output, "of 3600 requests");
    assert_says(&output, "counted over all");
}
