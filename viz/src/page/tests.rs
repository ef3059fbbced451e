//! Tests of the page data and the exported file, on small traces.

use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_tracer::analysis::{Analysis, Options};
use raftlens_tracer::model::{Attribute, Resource, Span, SpanId, Status, TraceId, TraceSet, Value};
use serde_json::Value as Json;

use super::*;

/// `count` requests of a shop; every tenth waits for its bank.
fn shop(count: u64) -> TraceSet {
    let mut traces = TraceSet::default();
    for service in ["frontend", "payment"] {
        let name = Attribute { key: "service.name".into(), value: Value::Str(service.into()) };
        traces.resources.push(Resource { attributes: vec![name] });
    }
    for number in 0..count {
        let is_slow = number % 10 == 3;
        let start_ns = 1_700_000_000_000_000_000 + number * 10_000_000;
        let took_ns = if is_slow { 90_000_000 } else { 5_000_000 };
        let trace_id = TraceId(u128::from(number + 1) << 100 | 7);
        let region = if is_slow { "eu" } else { "us" };
        let root = Span {
            trace_id,
            span_id: SpanId(1),
            name: "POST /checkout".into(),
            start_ns,
            end_ns: start_ns + took_ns,
            attributes: vec![Attribute { key: "region".into(), value: Value::Str(region.into()) }],
            ..Span::default()
        };
        let bank = Span {
            span_id: SpanId(2),
            parent_span_id: Some(SpanId(1)),
            name: "bank <b>".into(),
            start_ns: start_ns + 1_000_000,
            end_ns: start_ns + took_ns - 1_000_000,
            resource: 1,
            attributes: Vec::new(),
            ..root.clone()
        };
        traces.spans.extend([root, bank]);
    }
    traces
}

/// The same requests in the `number`-th minute of a stream, with their own trace IDs.
fn minute(number: u64, count: u64) -> TraceSet {
    let mut traces = shop(count);
    for span in &mut traces.spans {
        span.trace_id.0 += u128::from(number);
        span.start_ns += number * 60_000_000_000;
        span.end_ns += number * 60_000_000_000;
    }
    traces
}

fn parse(text: &str) -> Json {
    serde_json::from_str(text).unwrap()
}

#[test]
fn the_call_flow_is_that_of_draw_with_the_finding_marked() {
    let mut page = Page::new("shop");
    page.add(shop(100));
    let chart = parse(&page.chart("").unwrap());
    let svg = chart["svg"].as_str().unwrap();
    assert!(svg.contains("box function finding") && svg.contains("region=eu"), "{svg}");
    assert!(page.chart("*").unwrap().contains("box function finding"));
    assert_eq!(chart["boxes"][1]["rows"].as_array().unwrap().len(), 100);
}

#[test]
fn slow_requests_are_attributed_as_explain_does() {
    let mut page = Page::new("shop");
    page.add(shop(100));
    let overview = parse(&page.overview());
    assert_eq!(overview["requests"], 100);
    let slow = overview["rows"]["why"].as_array().unwrap().iter().filter(|why| **why == 0).count();
    assert_eq!(slow, 10);
    assert_eq!(overview["whys"][0]["title"], "payment bank <b>");
    assert_eq!(overview["sentences"][0], "payment bank <b> has 88.0 ms of self time (98%)");
    assert_eq!(overview["columns"][0]["key"], "region");
}

#[test]
fn top_finding_matches_slow_and_lists_its_rows() {
    let mut pipeline = Pipeline::new(&Options::embedded());
    pipeline.add(shop(100));
    let explained = pipeline.finish();
    let expected = explained.paths.reasons().current().next().unwrap();
    let mut page = Page::new("shop");
    page.add(shop(100));
    let overview = parse(&page.overview());
    let first = &overview["answers"][0];
    assert_eq!(first["sentence"], expected.sentence());
    assert_eq!(first["key"], "region");
    assert_eq!(first["rows"], serde_json::json!([3, 10, 10, 10, 10, 10, 10, 10, 10, 10]));
    assert_eq!(first["example"].as_u64().unwrap() % 10, 3);
}

#[test]
fn page_and_analysis_agree_on_slow_requests() {
    // Every tenth request takes 1.6, 2.4 or 4 times as long as the others.
    let counts = [8_000_000, 12_000_000, 20_000_000].map(|took_ns| {
        let mut traces = shop(400);
        for (number, span) in traces.spans.iter_mut().enumerate() {
            if number / 2 % 10 == 3 {
                span.end_ns = span.start_ns + took_ns - 2_000_000 * (number as u64 % 2);
            }
        }
        let mut pipeline = Pipeline::new(&Options::embedded());
        pipeline.add(traces.clone());
        let expected = pipeline.finish().paths.reasons().clone();
        let mut page = Page::new("shop");
        page.add(traces);
        let overview = parse(&page.overview());
        let slow = overview["rows"]["slow"].as_array().unwrap().iter().filter(|flag| **flag == 1);
        assert_eq!(slow.count() as u64, expected.slow);
        assert_eq!(overview["answers"].as_array().unwrap().len(), expected.findings.len());
        expected.slow
    });
    assert_eq!(counts[2], 40);
}

#[test]
fn a_page_of_a_database_has_all_requests_and_some_traces() {
    let mut options = Options::embedded();
    options.window_bytes = usize::MAX / 2;
    let mut pipeline = Pipeline::new(&options);
    pipeline.add(shop(100));
    let mut page = Page::new("ClickHouse");
    // One group began before all that are here.
    let begin_ns: u64 = 1_699_999_999_000_000_000;
    let all = [(0, 5_000_000, 900), (1_500_000_000, 90_000_000, 100)];
    let counted = |(after_ns, took_ns, requests): (u64, u64, u64)| CountedRequests {
        start_ns: begin_ns + after_ns,
        took_ns,
        requests,
    };
    page.show_counted(
        Analysis::from_totals(pipeline.finish(), &Options::embedded()),
        all.map(counted).to_vec(),
    );
    let overview = parse(&page.overview());
    assert_eq!(overview["base_ns"], begin_ns.to_string());
    assert_eq!(overview["all"]["requests"], serde_json::json!([900, 100]));
    assert_eq!(overview["all"]["at"], serde_json::json!([0, 1_500_000_000]));
    assert_eq!(overview["rows"]["at"][0], 1_000_000_000);
    assert_eq!(
        overview["rows"]["slow"].as_array().unwrap().iter().filter(|flag| **flag == 1).count(),
        10
    );
    assert_eq!(overview["answers"][0]["rows"].as_array().unwrap().len(), 10);
}

#[test]
fn a_stream_has_the_findings_of_a_file_however_it_is_batched() {
    let (whole, mut file, mut stream) = (shop(100), Page::new("shop"), Page::live("shop"));
    for spans in whole.spans.chunks(4) {
        stream.add(TraceSet { resources: whole.resources.clone(), spans: spans.to_vec() });
    }
    // An exporter that retries sends them twice.
    stream.add(whole.clone());
    file.add(whole);

    let [found, expected] = [&stream, &file].map(|page| parse(&page.overview()));
    assert_eq!(found["answers"][0]["key"], "region");
    assert_eq!(
        (&found["answers"], &found["budgets"]),
        (&expected["answers"], &expected["budgets"])
    );
    assert_eq!(found["live"]["requests"], 100);
}

#[test]
fn a_timeline_has_its_spans_and_its_critical_path() {
    let mut page = Page::new("shop");
    page.add(shop(20));
    let id = parse(&page.overview())["rows"]["id"][3].as_str().unwrap().to_owned();
    let timeline = parse(&page.timeline(&id).unwrap());
    assert_eq!(timeline["took"], 90_000_000);
    assert_eq!(timeline["spans"][1]["parent"], 0);
    assert_eq!(
        timeline["path"],
        serde_json::json!([
            [0, 0, 1_000_000],
            [1, 1_000_000, 89_000_000],
            [0, 89_000_000, 90_000_000]
        ])
    );
    assert!(page.timeline("ffffffff").is_none());
}

#[test]
fn every_value_of_a_request_can_be_found() {
    let mut traces = shop(20);
    let version = Attribute { key: "service.version".into(), value: Value::Str("2.3.1".into()) };
    traces.resources[1].attributes.push(version);
    // The child span has a different value than the root span.
    let zone = Attribute { key: "region".into(), value: Value::Str("asia".into()) };
    traces.spans[7].attributes.push(zone);
    let mut page = Page::new("shop");
    page.add(traces);
    let values = parse(&page.values());
    let known = |key: &str| {
        let keys = values["keys"].as_array().unwrap();
        keys.iter().find(|entry| entry["key"] == key).unwrap()
    };
    assert_eq!(known("service.version")["rows"].as_array().unwrap().len(), 20);
    assert_eq!(known("region")["values"], serde_json::json!(["us", "eu", "asia"]));
    // The fourth request has two, one for each of its spans.
    assert_eq!(known("region")["rows"][4], 0);
    assert_eq!(values["left_out"], 0);
}

#[test]
fn without_findings_slow_is_a_multiple_of_the_baseline() {
    let mut traces = shop(100);
    for (number, span) in traces.spans.iter_mut().enumerate() {
        let took_ns = if number / 2 == 50 { 40_000_000 } else { 5_000_000 };
        span.end_ns = span.start_ns + took_ns - 2_000_000 * (number as u64 % 2);
        span.attributes.clear();
    }
    let mut page = Page::new("shop");
    page.add(traces);
    let overview = parse(&page.overview());
    let slow =
        overview["rows"]["slow"].as_array().unwrap().iter().filter(|flag| **flag == 1).count();
    assert_eq!((slow, &overview["limits"][0]["from"]), (1, &serde_json::json!(15_000_001)));
}

#[test]
fn a_chart_opens_one_service_or_all() {
    let mut page = Page::new("shop");
    page.add(shop(20));
    let nodes = |open: &str| parse(&page.chart(open).unwrap())["boxes"].as_array().unwrap().len();
    assert_eq!((nodes(""), nodes("*"), nodes("-"), nodes("payment")), (2, 2, 2, 2));
    assert!(page.chart("nobody").is_none());
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_file_stays_within_its_size_limit_and_keeps_slow_requests_medium_test() {
    let mut page = Page::new("</title><script>alert(1)</script>");
    page.add(shop(5_000));
    let max_bytes = SHELL.len() + 120_000;
    let file = page.file(max_bytes).unwrap();
    assert!(file.len() <= max_bytes, "{} bytes", file.len());
    assert!(file.contains("id=\"timelines-0\""));
    assert!(!file.contains("<script>alert"));
}

#[test]
#[ignore = "long: a large input"]
fn a_live_page_is_bounded_and_evicts_slow_requests_last_long_test() {
    let mut page = Page::live("live");
    for number in 0..12 {
        page.add(minute(number, 5_000));
    }
    assert!(page.request_count() <= content::MAX_LIVE_REQUESTS);
    let overview = parse(&page.overview());
    let slow = overview["rows"]["why"].as_array().unwrap().iter().filter(|why| **why == 0).count();
    assert_eq!(slow, 12 * 500);
    assert!(overview["live"]["let_go"].as_u64().unwrap() >= 20_000);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_live_page_keeps_normal_requests_beside_slow_ones_and_counts_all_long_test() {
    let mut page = Page::live("live");
    for number in 0..12 {
        let mut traces = minute(number, 5_000);
        for pair in traces.spans.chunks_mut(2).skip(1_000) {
            pair[0].status = Status::Error("no".into());
        }
        page.add(traces);
    }
    let overview = parse(&page.overview());
    let whys = overview["rows"]["why"].as_array().unwrap();
    let normal = whys.iter().filter(|why| **why == -1).count();
    // Of 60,000 only 10,800 were normal, and all of them stay.
    assert_eq!((normal, whys.len() <= content::MAX_LIVE_REQUESTS), (10_800, true));
    assert_eq!(overview["live"]["requests"], 60_000);
    assert_eq!(overview["live"]["failed"], 48_000);
    // What failed may have been slow as well.
    assert_eq!(overview["live"]["slow"], 6_000);
}

#[test]
fn a_request_whose_parts_come_one_by_one_stays_one_row() {
    let whole = minute(1, 40);
    let mut first = whole.clone();
    // The called service has not sent its spans yet.
    first.spans.retain(|span| span.parent_span_id.is_none());
    let mut page = Page::live("live");
    page.add(shop(100));
    let settled = parse(&page.overview());
    let version = page.version();
    page.show_provisional(first);
    assert_eq!(parse(&page.overview())["live"]["requests"], 140);
    page.show_provisional(whole.clone());
    let so_far = parse(&page.overview());
    assert_eq!((so_far["live"]["requests"].as_u64(), page.request_count()), (Some(140), 140));
    assert!(page.version() > version);
    page.show_provisional(TraceSet::default());
    let back = parse(&page.overview());
    assert_eq!((&back["live"], &back["rows"]), (&settled["live"], &settled["rows"]));
    page.add(whole);
    assert_eq!(parse(&page.overview())["live"]["requests"], 140);
}

#[test]
fn late_spans_change_the_row_of_their_request() {
    let mut whole = shop(100);
    // Requests of their own beside those that are there.
    whole.spans.iter_mut().for_each(|span| span.trace_id.0 += 1);
    let mut first = whole.clone();
    first.spans.retain(|span| span.parent_span_id.is_none());
    let [mut page, mut expected] = [(); 2].map(|()| Page::live("live"));
    page.add(shop(100));
    page.add(first.clone());
    page.replace(&first, whole.clone());
    expected.add(shop(100));
    expected.add(whole);
    let [found, wanted] = [&page, &expected].map(|page| parse(&page.overview()));
    for part in ["live", "spans"] {
        assert_eq!(found[part], wanted[part], "{part}");
    }
    for column in ["id", "took", "failed", "spans", "kept"] {
        assert!(found["rows"][column] == wanted["rows"][column], "{column}");
    }
    assert_eq!(page.chart("*"), expected.chart("*"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_retained_live_request_can_be_opened_medium_test() {
    let mut page = Page::live("live");
    page.settled.archive(page.analyze(shop(200)));
    let rows = parse(&page.overview())["rows"].take();
    let mut kept = 0;
    for (id, is_kept) in rows["id"].as_array().unwrap().iter().zip(rows["kept"].as_array().unwrap())
    {
        let timeline = page.timeline(id.as_str().unwrap());
        assert_eq!(timeline.is_some(), *is_kept == 1);
        if let Some(timeline) = timeline {
            assert_eq!(parse(&timeline)["spans"][0]["name"], "POST /checkout");
            kept += 1;
        }
    }
    assert!((20..100).contains(&kept), "{kept}");
}

#[test]
fn failures_are_attributed_to_the_first_failed_span() {
    let mut traces = shop(3);
    traces.spans[0].status = Status::Error("".into());
    traces.spans[1].status = Status::Error("no money".into());
    let mut page = Page::new("shop");
    page.add(traces);
    let overview = parse(&page.overview());
    assert_eq!(overview["sentences"][0], "payment bank <b> failed: no money");
    assert_eq!(overview["rows"]["failed"], serde_json::json!([1, 0, 0]));
}

#[test]
fn the_first_requests_of_a_stream_are_slow_once_that_is_known() {
    // Alone, the fourth request has nothing to be compared with.
    let mut later = shop(100);
    let first =
        TraceSet { resources: later.resources.clone(), spans: later.spans.drain(6..8).collect() };
    let id = first.spans[0].trace_id.to_string();
    let mut page = Page::live("shop");
    page.add(first);
    assert!(!page.content().find(&id).unwrap().is_slow);

    page.add(later);
    assert!(page.content().find(&id).unwrap().reason.is_some());
    assert!(page.content().find(&id).unwrap().is_kept);
    assert_eq!(parse(&page.overview())["live"]["slow"], 10);
}

#[test]
fn a_column_has_the_values_of_every_process() {
    let mut traces = shop(20);
    let version = |number: &str| Attribute {
        key: "service.version".into(),
        value: Value::Str(number.into()),
    };
    traces.resources.push(traces.resources[1].clone());
    for (resource, number) in traces.resources.iter_mut().zip(["9.0", "1.4", "1.5"]) {
        resource.attributes.push(version(number));
    }
    traces.spans[7].resource = 2;
    let mut page = Page::new("shop");
    page.add(traces);
    let overview = parse(&page.overview());
    let columns = overview["columns"].as_array().unwrap();
    let column = columns.iter().find(|column| column["key"] == "service.version").unwrap();
    assert_eq!(column["values"], serde_json::json!(["9.0", "1.4", "1.5"]));
    assert_eq!(column["more"][3], serde_json::json!([3, 2]));
    assert!(columns.iter().all(|column| column["key"] != "service.name"), "all rows have both");
}

#[test]
fn the_stacks_of_a_request_add_up_to_its_duration() {
    let mut page = Page::new("shop");
    page.add(shop(20));
    let stacks = parse(&page.work())["stacks"].take();
    assert_eq!(stacks["frames"], serde_json::json!([[-1, 0], [0, 1]]));
    assert_eq!(stacks["ns"].as_array().unwrap()[6..8], [2_000_000, 88_000_000]);
}

#[test]
fn lanes_have_the_concurrent_requests_of_each_process() {
    let mut page = Page::new("shop");
    page.add(shop(20));
    let lanes = |row: usize| {
        let id = page.content().requests[row].trace_id.to_string();
        parse(&page.timeline(&id).unwrap())["lanes"].take()
    };
    assert_eq!(lanes(0), serde_json::json!([]));
    let payment = lanes(3)[1].take();
    assert_eq!(payment["service"], "payment");
    // The slow request lasts while eight more start.
    assert_eq!(payment["spans"].as_array().unwrap().len(), 9);
    assert_eq!(payment["spans"][1]["at"], 11_000_000);
}
