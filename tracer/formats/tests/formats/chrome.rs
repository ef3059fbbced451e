//! Chrome trace events: the output that viewers need, and the variants that other producers write.

use std::collections::HashMap;

use raftlens_formats::{Format, FormatError, ReadReport, Warning, read, read_partial, write};
use raftlens_model::{Attribute, Resource, Span, SpanId, TraceSet, Value};
use serde_json::Value as Json;

fn events(list: &str) -> ReadReport {
    read(format!("[{list}]").as_bytes()).unwrap()
}

fn named<'a>(report: &'a ReadReport, name: &str) -> &'a Span {
    report.traces.spans.iter().find(|span| &*span.name == name).unwrap()
}

#[test]
fn slices_of_threads_nest_by_order_and_by_time() {
    let report = events(
        r#"{"ph":"M","name":"process_name","pid":7,"args":{"name":"store"}},
        {"ph":"M","name":"thread_name","pid":7,"tid":"1","args":{"name":"raft"}},
        {"ph":"X","name":"inner","pid":7,"tid":1,"ts":2,"dur":1.5,"args":{"n":1,"deep":{"a":[true,null]}}},
        {"ph":"X","name":"outer","pid":7,"tid":1,"ts":1,"dur":10,"cat":"io"},
        {"ph":"i","name":"tick","pid":7,"tid":1,"ts":2.25,"s":"t","args":{"k":"v"}},
        {"ph":"B","name":"pair","pid":7,"tid":2,"ts":"5"},
        {"ph":"B","name":"nested","pid":7,"tid":2,"ts":6,"args":{"a":1}},
        {"ph":"E","pid":7,"tid":2,"ts":6.001,"args":{"b":2,"a":3}},
        {"ph":"E","pid":7,"tid":2,"ts":9}"#,
    );
    assert_eq!(report.warnings, []);
    let (inner, outer) = (named(&report, "inner"), named(&report, "outer"));
    assert_eq!((outer.start_ns, outer.end_ns), (1_000, 11_000));
    assert_eq!((inner.start_ns, inner.end_ns), (2_000, 3_500));
    assert_eq!(inner.parent_span_id, Some(outer.span_id), "written before its caller, as X are");
    assert_eq!(inner.trace_id, outer.trace_id);
    assert_eq!(inner.attribute("n"), Some(&Value::Int(1)));
    assert_eq!(inner.text("thread.name"), Some("raft"));
    assert_eq!(inner.attribute("thread.id"), Some(&Value::Int(1)));
    assert_eq!(outer.text("chrome.category"), Some("io"));
    assert_eq!((&*inner.events[0].name, inner.events[0].time_ns), ("tick", 2_250));
    let resource = &report.traces.resources[outer.resource as usize];
    assert_eq!(resource.service_name(), Some("store"));
    let (pair, nested) = (named(&report, "pair"), named(&report, "nested"));
    assert_eq!((pair.start_ns, pair.end_ns, pair.parent_span_id), (5_000, 9_000, None));
    assert_eq!((nested.end_ns, nested.parent_span_id), (6_001, Some(pair.span_id)));
    assert_eq!(nested.attribute("a"), Some(&Value::Int(3)), "as its end says");
    assert_eq!(nested.attribute("b"), Some(&Value::Int(2)));
    assert_ne!(pair.trace_id, outer.trace_id, "each outermost slice is a trace");
}

#[test]
fn asynchronous_operations_nest_by_category_and_id() {
    let report = events(
        r#"{"ph":"b","cat":"rpc","id":"0x1","name":"get","pid":1,"tid":1,"ts":0},
        {"ph":"b","cat":"rpc","id":"0x2","name":"other","pid":1,"tid":1,"ts":1},
        {"ph":"b","cat":"rpc","id":"0x1","name":"send","pid":2,"tid":4,"ts":2},
        {"ph":"n","cat":"rpc","id":"0x1","name":"sent","pid":2,"tid":4,"ts":3},
        {"ph":"e","cat":"rpc","id":"0x1","name":"send","pid":2,"tid":4,"ts":4},
        {"ph":"e","cat":"rpc","id":"0x1","name":"get","pid":1,"tid":1,"ts":9},
        {"ph":"e","cat":"rpc","id":"0x2","name":"other","pid":1,"tid":1,"ts":5},
        {"ph":"b","cat":"rpc","id2":{"local":"0x1"},"name":"mine","pid":1,"tid":1,"ts":6},
        {"ph":"e","cat":"rpc","id2":{"local":"0x1"},"name":"mine","pid":1,"tid":1,"ts":7}"#,
    );
    assert_eq!(report.warnings, []);
    let (get, send) = (named(&report, "get"), named(&report, "send"));
    assert_eq!(send.parent_span_id, Some(get.span_id), "across processes");
    assert_eq!((&*send.events[0].name, send.events[0].time_ns), ("sent", 3_000));
    assert_ne!(named(&report, "other").trace_id, get.trace_id);
    assert_ne!(named(&report, "mine").trace_id, get.trace_id, "a local id is not the global one");
    assert_ne!(get.resource, send.resource);
}

#[test]
fn operations_of_one_id_that_overlap_are_siblings() {
    // As async Rust writes them through tracing-chrome; `q` and `h` run concurrently.
    let report = events(
        r#"{"ph":"b","cat":"app","id":1,"name":"request","pid":1,"tid":0,"ts":0},
        {"ph":"b","cat":"app","id":1,"name":"q","pid":1,"tid":0,"ts":10,"args":{"n":1}},
        {"ph":"b","cat":"app","id":1,"name":"h","pid":1,"tid":0,"ts":20},
        {"ph":"b","cat":"app","id":1,"name":"inner","pid":1,"tid":0,"ts":25},
        {"ph":"e","cat":"app","id":1,"name":"inner","pid":1,"tid":0,"ts":28},
        {"ph":"e","cat":"app","id":1,"name":"q","pid":1,"tid":0,"ts":30,"args":{"n":2}},
        {"ph":"e","cat":"app","id":1,"name":"h","pid":1,"tid":0,"ts":1020},
        {"ph":"e","cat":"app","id":1,"name":"request","pid":1,"tid":0,"ts":1030},
        {"ph":"B","name":"one","pid":1,"tid":3,"ts":0},
        {"ph":"B","name":"two","pid":1,"tid":3,"ts":10},
        {"ph":"E","name":"one","pid":1,"tid":3,"ts":20},
        {"ph":"E","name":"two","pid":1,"tid":3,"ts":90}"#,
    );
    assert_eq!(report.warnings, []);
    let span = |name| named(&report, name);
    let request = Some(span("request").span_id);
    assert_eq!((span("q").duration_ns(), span("q").parent_span_id), (20_000, request));
    assert_eq!((span("h").duration_ns(), span("h").parent_span_id), (1_000_000, request));
    assert_eq!(span("inner").parent_span_id, Some(span("h").span_id));
    assert_eq!(span("q").attribute("n"), Some(&Value::Int(2)));
    assert_eq!((span("one").duration_ns(), span("two").duration_ns()), (20_000, 80_000));
    assert_eq!((span("one").parent_span_id, span("two").parent_span_id), (None, None));
}

#[test]
fn flows_become_links() {
    let report = events(
        r#"{"ph":"X","name":"a","pid":1,"tid":1,"ts":0,"dur":10},
        {"ph":"s","name":"f","cat":"c","id":7,"pid":1,"tid":1,"ts":5},
        {"ph":"X","name":"b","pid":1,"tid":2,"ts":20,"dur":10},
        {"ph":"t","name":"f","cat":"c","id":7,"pid":1,"tid":2,"ts":25},
        {"ph":"X","name":"around","pid":1,"tid":3,"ts":30,"dur":10},
        {"ph":"f","bp":"e","name":"f","cat":"c","id":7,"pid":1,"tid":3,"ts":31},
        {"ph":"f","name":"f","cat":"c","id":7,"pid":1,"tid":3,"ts":32},
        {"ph":"X","name":"next","pid":1,"tid":3,"ts":50,"dur":10},
        {"ph":"X","name":"out","pid":1,"tid":4,"ts":50,"dur":10,"bind_id":"0x9","flow_out":true},
        {"ph":"X","name":"in","pid":1,"tid":5,"ts":60,"dur":10,"bind_id":"0x9","flow_in":true},
        {"ph":"s","name":"nowhere","cat":"c","id":8,"pid":1,"tid":9,"ts":5}"#,
    );
    let links = |name| -> Vec<SpanId> {
        named(&report, name).links.iter().map(|link| link.span_id).collect()
    };
    let id = |name| named(&report, name).span_id;
    assert_eq!(links("a"), []);
    assert_eq!(links("b"), [id("a")]);
    assert_eq!(links("around"), [id("b")]);
    assert_eq!(links("next"), [id("b")], "without bp the flow ends in the next slice");
    assert_eq!(links("in"), [id("out")]);
    assert_eq!(report.warnings, [Warning::LooseFlows(1)]);
}

#[test]
fn malformed_events_are_counted_and_skipped() {
    let report = events(
        r#"{"ph":"E","pid":1,"tid":1,"ts":1},
        {"ph":"B","name":"late","pid":1,"tid":1,"ts":20},
        {"ph":"B","name":"open","pid":1,"tid":1,"ts":10},
        {"ph":"X","name":"cut","pid":1,"tid":2,"ts":0,"dur":10},
        {"ph":"X","name":"over","pid":1,"tid":2,"ts":5,"dur":10},
        {"ph":"C","name":"memory","pid":1,"ts":3,"args":{"used":5}},
        {"ph":"P","name":"sample","pid":1,"ts":3},
        {"ph":"X","name":"timeless","pid":1,"tid":3},
        {"ph":"X","name":"point","pid":1,"tid":3,"ts":30},
        {"ph":"i","name":"alone","pid":5,"tid":3,"ts":4},
        {"ph":"X","name":"early","pid":1,"tid":4,"ts":-5,"dur":10}"#,
    );
    for expected in [
        Warning::NeverBegun(1),
        Warning::NeverEnded(2),
        Warning::OutOfOrder(1),
        Warning::Overlapping(1),
        Warning::NotCarriedOver(2),
        Warning::WithoutTime(2),
        Warning::LooseEvents(1),
    ] {
        assert!(report.warnings.contains(&expected), "{expected:?} in {:?}", report.warnings);
        assert!(expected.to_string().chars().next().unwrap().is_ascii_digit(), "{expected}");
    }
    let (open, late) = (named(&report, "open"), named(&report, "late"));
    assert_eq!((open.end_ns, late.end_ns), (35_000, 35_000), "the last time in the file");
    assert_eq!(late.parent_span_id, Some(open.span_id), "put in order");
    assert_eq!(named(&report, "over").parent_span_id, None);
    let early = named(&report, "early");
    assert_eq!((early.start_ns, early.duration_ns()), (0, 10_000), "all times move by as much");
    assert!(report.traces.spans.iter().all(|span| &*span.name != "timeless"));
}

#[test]
fn the_closing_bracket_may_be_missing_but_not_a_part_of_an_event() {
    let one = r#"{"ph":"X","name":"a","pid":1,"tid":1,"ts":0,"dur":1,"args":{"x":{}}}"#;
    for whole in [
        format!("[{one}]"),
        format!("[{one}"),
        format!("[{one},\n"),
        format!("[{one},\n]\n"),
        format!("{one}\n"),
        format!("{one},\n"),
        format!("{{\"traceEvents\":[{one}],\"metadata\":{{\"x\":1}}}}"),
    ] {
        let report = read(whole.as_bytes()).unwrap_or_else(|error| panic!("{whole}: {error}"));
        assert_eq!(report.traces.spans.len(), 1, "{whole}");
        assert_eq!(report.format, Some(Format::ChromeJson));
    }
    let cut = format!("[{one},{}", &one[..one.len() - 1]);
    let report = read_partial(cut.as_bytes());
    assert_eq!(report.traces.spans.len(), 1);
    let Some(FormatError::Cut { position, whole_spans: 1, .. }) = report.error else {
        panic!("{:?}", report.error);
    };
    assert_eq!(position.byte, cut.len());
    for broken in [format!("[{one},x]"), format!("[{one}]x"), format!("[{one},,]")] {
        let error = read(broken.as_bytes()).unwrap_err();
        assert!(matches!(error, FormatError::Syntax { .. }), "{broken}: {error}");
    }
}

#[test]
fn generated_ids_are_deterministic_and_unique() {
    let list = r#"{"ph":"X","name":"a","pid":1,"tid":1,"ts":0,"dur":0},
        {"ph":"X","name":"a","pid":1,"tid":1,"ts":0,"dur":0}"#;
    let (first, second) = (events(list), events(list));
    assert_eq!(first.traces, second.traces);
    assert_ne!(first.traces.spans[0].span_id, first.traces.spans[1].span_id);
    let more = events(&format!(
        r#"{{"ph":"C","name":"x","ts":0}},{list},{{"ph":"X","name":"b","pid":1,"tid":1,"ts":9,"dur":1}}"#
    ));
    assert_eq!(more.traces.spans[0].span_id, first.traces.spans[0].span_id, "not by position");
}

#[test]
fn fractions_of_a_microsecond_are_nanoseconds() {
    let report = events(
        r#"{"ph":"X","name":"whole","pid":1,"tid":1,"ts":7.002,"dur":0.013},
        {"ph":"B","name":"pair","pid":1,"tid":1,"ts":8.5},
        {"ph":"E","pid":1,"tid":1,"ts":8.501}"#,
    );
    let times = |name| (named(&report, name).start_ns, named(&report, name).end_ns);
    assert_eq!((times("whole"), times("pair")), ((7_002, 7_015), (8_500, 8_501)));
    assert_eq!(report.warnings, []);
}

#[test]
fn a_flow_between_processes_ends_in_the_slice_that_starts_with_it() {
    let report = events(
        r#"{"ph":"X","name":"send","pid":1,"tid":1,"ts":40,"dur":5},
        {"ph":"s","name":"job","cat":"queue","id":"a1","pid":1,"tid":1,"ts":40},
        {"ph":"f","name":"job","cat":"queue","id":"a1","pid":2,"tid":7,"ts":60},
        {"ph":"X","name":"receive","pid":2,"tid":7,"ts":60,"dur":5}"#,
    );
    let links: Vec<_> = named(&report, "receive").links.iter().map(|link| link.span_id).collect();
    assert_eq!(links, [named(&report, "send").span_id]);
}

/// Two nodes of one service, overlapping siblings, a link, an event, nanoseconds.
fn two_nodes() -> TraceSet {
    let attribute =
        |key: &str, text: &str| format!(r#"{{"key":"{key}","value":{{"stringValue":"{text}"}}}}"#);
    let span = |id: u64, parent: &str, times: (u64, u64), more: &str| {
        format!(
            r#"{{"traceId":"000000000000000000000000000000aa","spanId":"{id:016x}","parentSpanId":"{parent}",
            "name":"s{id}","startTimeUnixNano":"{}","endTimeUnixNano":"{}"{more}}}"#,
            1_790_000_000_000_000_000 + times.0,
            1_790_000_000_000_000_000 + times.1
        )
    };
    let root = "0000000000000001";
    let link =
        r#","links":[{"traceId":"000000000000000000000000000000aa","spanId":"0000000000000002"}]"#;
    let event = r#","events":[{"timeUnixNano":"1790000000000001500","name":"retry"}]"#;
    let store = |number: &str| format!(r#","attributes":[{}]"#, attribute("raft.store_id", number));
    let spans = [
        span(1, "", (1, 9_001), &store("1")),
        span(2, root, (1_001, 5_003), event),
        span(3, root, (2_000, 6_000), link),
        span(4, root, (7_000, 8_000), &store("2")),
    ];
    let text = format!(
        r#"{{"resourceSpans":[{{"resource":{{"attributes":[{}]}},"scopeSpans":[{{"spans":[{}]}}]}}]}}"#,
        attribute("service.name", "kv"),
        spans.join(",")
    );
    read(text.as_bytes()).unwrap().traces
}

#[test]
fn output_has_processes_tracks_nanoseconds_and_flows() {
    let mut bytes = Vec::new();
    write(&two_nodes(), &mut bytes, Format::ChromeJson).unwrap();
    let file: Json = serde_json::from_slice(&bytes).unwrap();
    assert_eq!(file["otherData"]["anchor_ns"], "1790000000000000001");
    let events = file["traceEvents"].as_array().unwrap();
    let of_phase = |phase: &str| -> Vec<&Json> {
        events.iter().filter(|event| event["ph"] == phase).collect()
    };
    let names: Vec<_> = of_phase("M").iter().map(|event| &event["args"]["name"]).collect();
    assert_eq!(names, ["kv store 1", "kv store 2"]);
    let begins = of_phase("b");
    let begin = |name: &str| *begins.iter().find(|event| event["name"] == name).unwrap();
    assert_eq!(begin("s2")["ts"].as_f64(), Some(1.0));
    assert_eq!(begin("s3")["ts"].as_f64(), Some(1.999));
    assert_eq!(begin("s1")["id"], "000000000000000000000000000000aa");
    assert_eq!(begin("s2")["id"], begin("s1")["id"], "a child is on its caller's track");
    assert_ne!(begin("s3")["id"], begin("s2")["id"], "siblings that overlap are not");
    assert_eq!(begin("s2")["pid"], begin("s1")["pid"], "a child is on its caller's node");
    assert_ne!(begin("s4")["pid"], begin("s1")["pid"]);
    assert_ne!(begin("s4")["cat"], begin("s1")["cat"], "ids are global, so categories differ");
    let points = of_phase("n");
    let arrow = |direction: &str| *points.iter().find(|event| event[direction] == true).unwrap();
    assert_eq!(arrow("flow_out")["bind_id"], arrow("flow_in")["bind_id"]);
    assert_eq!(arrow("flow_out")["id"], begin("s2")["id"]);
    assert_eq!(arrow("flow_in")["id"], begin("s3")["id"]);
    let retry = points.iter().find(|event| event["name"] == "retry").unwrap();
    assert_eq!(retry["ts"].as_f64(), Some(1.499));
}

#[test]
fn nodes_are_named_by_instance_and_by_store() {
    let mut set = two_nodes();
    let of = |set: &TraceSet| -> Vec<String> {
        let mut bytes = Vec::new();
        write(set, &mut bytes, Format::ChromeJson).unwrap();
        let file: Json = serde_json::from_slice(&bytes).unwrap();
        let events = file["traceEvents"].as_array().unwrap();
        let names = events.iter().filter(|event| event["ph"] == "M");
        names.map(|event| event["args"]["name"].as_str().unwrap().to_owned()).collect()
    };
    let instance =
        Attribute { key: "service.instance.id".into(), value: Value::Str("grid 5".into()) };
    set.resources[0].attributes.push(instance);
    assert_eq!(of(&set), ["kv grid 5 store 1", "kv grid 5 store 2"]);
    for span in &mut set.spans {
        span.attributes.clear();
    }
    set.resources.push(set.resources[0].clone());
    set.resources[1].attributes.push(Attribute { key: "x".into(), value: Value::Int(1) });
    set.spans[3].resource = 1;
    assert_eq!(of(&set), ["kv grid 5", "kv grid 5 (2)"], "two resources are two nodes");
    // A name that is itself like one with a number.
    for (index, name) in ["kv", "kv (2)", "kv", "kv"].into_iter().enumerate() {
        let service = Attribute { key: "service.name".into(), value: Value::Str(name.into()) };
        let number = Attribute { key: "n".into(), value: Value::Int(index as i64) };
        set.resources.truncate(index);
        set.resources.push(Resource { attributes: vec![service, number] });
        set.spans[index].resource = index as u32;
    }
    assert_eq!(of(&set), ["kv", "kv (2)", "kv (3)", "kv (4)"]);
}

#[test]
fn every_track_nests() {
    let mut bytes = Vec::new();
    write(&two_nodes(), &mut bytes, Format::ChromeJson).unwrap();
    let file: Json = serde_json::from_slice(&bytes).unwrap();
    let mut open: HashMap<String, Vec<String>> = HashMap::new();
    let mut latest: HashMap<String, f64> = HashMap::new();
    for event in file["traceEvents"].as_array().unwrap() {
        let track = format!("{} {}", event["cat"], event["id"]);
        let stack = open.entry(track.clone()).or_default();
        match event["ph"].as_str().unwrap() {
            "b" => stack.push(event["name"].to_string()),
            "e" => assert_eq!(stack.pop(), Some(event["name"].to_string())),
            "n" => assert!(!stack.is_empty(), "{event} is inside a span"),
            _ => continue,
        }
        let time = event["ts"].as_f64().unwrap();
        assert!(latest.insert(track, time).is_none_or(|before| before <= time), "{event}");
    }
    assert!(open.values().all(Vec::is_empty));
}

#[test]
fn unfinished_slices_do_not_enclose_later_work() {
    let report = events(
        r#"{"ph":"X","name":"task","pid":1,"tid":1,"ts":1,"dur":2},
        {"ph":"B","name":"collect","pid":1,"tid":1,"ts":5},
        {"ph":"X","name":"task","pid":1,"tid":1,"ts":9,"dur":90}"#,
    );
    assert_eq!(named(&report, "collect").duration_ns(), 4_000);
    assert!(report.traces.spans.iter().all(|span| span.parent_span_id.is_none()));
    assert_eq!(report.warnings, [Warning::NeverEnded(1)]);
}

#[test]
fn pytorch_base_time_is_applied() {
    let text = r#"{"baseTimeNanoseconds":1790000000000000000,"traceEvents":[{"ph":"X","name":"a","pid":1,"tid":1,"ts":5,"dur":2}]}"#;
    let report = read(text.as_bytes()).unwrap();
    assert_eq!(named(&report, "a").start_ns, 1_790_000_000_000_005_000);
}

/// Rounds of work on three threads, with all kinds of events, some of them far from where they belong.
fn long_list(rounds: usize) -> String {
    let (mut events, mut late) = (Vec::new(), Vec::new());
    for round in 0..rounds {
        let event = |phase: &str, name: &str, ts: usize, more: &str| {
            let (tid, ts) = (round % 3, 1 + round * 100 + ts);
            format!(r#"{{"ph":"{phase}","name":"{name}","pid":1,"tid":{tid},"ts":{ts}{more}}}"#)
        };
        let id = format!(r#","cat":"c","id":{round}"#);
        events.extend([
            event("B", "task", 0, ""),
            event("X", "inner", 10, &format!(r#","dur":20,"args":{{"round":{round}}}"#)),
            event("i", "mark", 15, ""),
            event("b", "load", 20, &id),
            event("E", "task", 50, ""),
            event("i", "outside", 60, ""),
        ]);
        let list = if round % 500 == 0 { &mut late } else { &mut events };
        list.extend([event("X", "around", 5, r#","dur":40"#), event("e", "load", 900, &id)]);
        match round % 700 {
            0 => events.push(event("s", "post", 12, &format!(r#","id":{}"#, round / 700))),
            // It binds to the next slice of its thread, after an instant.
            601 => events.push(event("f", "post", 55, &format!(r#","id":{}"#, round / 700))),
            _ => {}
        }
        if round + 300 == rounds {
            events.push(event("B", "never ends", 70, ""));
        }
    }
    late.push(r#"{"ph":"M","name":"process_name","pid":1,"args":{"name":"late"}}"#.to_owned());
    format!("[{},{}]", events.join(","), late.join(","))
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn streaming_a_long_third_party_file_gives_the_same_spans_long_test() {
    let whole = long_list(10_000);
    for text in [&whole[..], &whole[..whole.len() - 1_000], &whole.repeat(2)] {
        let expected = read_partial(text.as_bytes());
        let mut stream = raftlens_formats::stream(text.as_bytes()).unwrap();
        let (mut found, mut error, mut largest) = (Vec::new(), None, 0);
        let with_resources = |set: TraceSet| {
            let resource = move |span: &Span| set.resources[span.resource as usize].clone();
            set.spans.into_iter().map(move |span| (resource(&span), Span { resource: 0, ..span }))
        };
        for batch in &mut stream {
            match batch {
                Ok(batch) => {
                    largest = largest.max(batch.spans.len());
                    found.extend(with_resources(batch));
                }
                Err(fault) => error = Some(fault.to_string()),
            }
        }
        assert_eq!(error, expected.error.map(|error| error.to_string()));
        assert!(stream.warnings().iter().all(|warning| expected.warnings.contains(warning)));
        assert!(!stream.warnings().is_empty() && largest <= 1_024);
        let mut expected: Vec<_> = with_resources(expected.traces).collect();
        for spans in [&mut found, &mut expected] {
            spans.sort_by_key(|(_, span)| span.span_id);
            // A whole read removes duplicates.
            spans.dedup();
        }
        assert!(found.iter().filter(|(_, span)| !span.links.is_empty()).count() > 10);
        assert!(found == expected, "{} and {} spans", found.len(), expected.len());
    }
}

/// Reads `+name` and `-name` as the async events of tracing-chrome, each function in its own module.
/// Returns `parent>name` for each span, with a `?` if that parent is inferred.
fn async_calls(script: &str) -> Vec<String> {
    let event = |(ts, step): (usize, &str)| {
        let (phase, name) = (if step.starts_with('+') { "b" } else { "e" }, &step[1..]);
        format!(
            r#"{{".file":"src/{name}.rs",".line":7,"cat":"app::{name}","id":1,"name":"{name}","ph":"{phase}","pid":1,"tid":0,"ts":{ts}}}"#
        )
    };
    let events: Vec<String> = script.split(' ').enumerate().map(event).collect();
    let spans = read(format!("[{}]", events.join(",")).as_bytes()).unwrap().traces.spans;

    let mut calls = Vec::new();
    for span in &spans[1..] {
        assert_eq!(span.text("code.file.path"), Some(&*format!("src/{}.rs", span.name)));
        assert_eq!(span.text("chrome.category"), Some(&*format!("app::{}", span.name)));

        let parent = spans.iter().find(|other| Some(other.span_id) == span.parent_span_id).unwrap();
        calls.push(format!("{}>{}{}", parent.name, span.name, "?".repeat(span.links.len())));
    }
    calls
}

#[test]
fn the_modules_of_tracing_chrome_are_one_tree() {
    assert_eq!(async_calls("+serve +load +page -page -load -serve"), ["serve>load", "load>page"]);
}

#[test]
fn concurrent_futures_of_tracing_chrome_do_not_call_each_other() {
    let join_all = "+main +get +sql +get +sql -sql +map -map -get -sql +map -map -get -main";
    let expected = ["main>get", "get>sql", "main>get?", "get>sql", "get>map", "get>map"];
    assert_eq!(async_calls(join_all), expected);
}

#[test]
fn the_root_module_of_tracing_chrome_joins_its_tree_without_locations() {
    let event = |phase: &str, id: u32, category: &str, name: &str, ts: u32| {
        format!(
            r#"{{"cat":"{category}","id":{id},"name":"{name}","ph":"{phase}","pid":1,"tid":0,"ts":{ts}}}"#
        )
    };
    let text = [
        event("b", 1, "mailer", "main", 0),
        event("b", 1, "smtp::client", "send", 10),
        event("b", 1, "mailer", "sign", 20),
        event("e", 1, "mailer", "sign", 30),
        event("e", 1, "smtp::client", "send", 40),
        event("e", 1, "mailer", "main", 50),
        // Without a module among them, categories still separate operations.
        event("b", 2, "net", "fetch", 60),
        event("b", 2, "gpu", "paint", 70),
        event("e", 2, "gpu", "paint", 80),
        event("e", 2, "net", "fetch", 90),
    ];
    let report = events(&text.join(","));

    let span = |name| named(&report, name);
    assert_eq!(span("send").parent_span_id, Some(span("main").span_id));
    assert_eq!(span("sign").parent_span_id, Some(span("send").span_id));
    assert_eq!(span("main").text("chrome.category"), Some("mailer"));
    assert_eq!(span("paint").parent_span_id, None);
}

#[test]
fn an_async_slice_without_an_end_is_no_recorded_parent() {
    let report = events(
        r#"{"ph":"b","cat":"node.fs.async","id":"0x1","name":"open","pid":1,"tid":1,"ts":0},
        {"ph":"b","cat":"node.fs.async","id":"0x1","name":"read","pid":1,"tid":1,"ts":20},
        {"ph":"b","cat":"node.fs.async","id":"0x1","name":"copy","pid":1,"tid":1,"ts":21},
        {"ph":"e","cat":"node.fs.async","id":"0x1","name":"copy","pid":1,"tid":1,"ts":22},
        {"ph":"e","cat":"node.fs.async","id":"0x1","name":"read","pid":1,"tid":1,"ts":30}"#,
    );
    let is_inferred = |name| raftlens_model::internal::profile::is_inferred(named(&report, name));
    assert_eq!(["read", "copy"].map(is_inferred), [true, false]);
}

#[test]
fn pairs_with_equal_times_nest_by_the_order_of_their_events() {
    // The complete slices are written at their ends, which says nothing about the pairs.
    let report = events(
        r#"{"ph":"X","name":"callee","pid":1,"tid":1,"ts":2,"dur":1},
        {"ph":"X","name":"caller","pid":1,"tid":1,"ts":1,"dur":3},
        {"ph":"B","name":"empty","pid":1,"tid":1,"ts":10},
        {"ph":"E","pid":1,"tid":1,"ts":10},
        {"ph":"B","name":"outer","pid":1,"tid":1,"ts":10},
        {"ph":"B","name":"inner","pid":1,"tid":1,"ts":10},
        {"ph":"E","pid":1,"tid":1,"ts":20},
        {"ph":"E","pid":1,"tid":1,"ts":20}"#,
    );

    let outer = named(&report, "outer");
    assert_eq!(named(&report, "empty").parent_span_id, None);
    assert_eq!(outer.parent_span_id, None);
    assert_eq!(named(&report, "inner").parent_span_id, Some(outer.span_id));
}

#[test]
fn a_service_named_like_a_rust_module_round_trips() {
    let request = r#"{"resourceSpans":[{
        "resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop::orders"}}]},
        "scopeSpans":[{"spans":[
            {"traceId":"000000000000000000000000000000aa","spanId":"0000000000000001","name":"order",
             "startTimeUnixNano":"1000","endTimeUnixNano":"9000",
             "events":[{"timeUnixNano":"2000","name":"checked"}]}]}]}]}"#;
    let traces = read(request.as_bytes()).unwrap().traces;

    let mut file = Vec::new();
    write(&traces, &mut file, Format::ChromeJson).unwrap();
    let report = read(&file[..]).unwrap();

    assert_eq!(report.warnings, []);
    assert_eq!(report.traces, traces);
}
