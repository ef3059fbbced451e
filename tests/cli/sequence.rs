//! Sequence diagrams: `explain -o`, `draw --sequence` and the library, on every kind of input.

use std::fs;
use std::ops::Range;
use std::path::Path;

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use raftlens_test_support::svg::accented;
use raftlens_tracer::analysis::{Analysis, Options};
use raftlens_tracer::model::{
    Attribute, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value,
};
use raftlens_views::internal::request_view::{ActivationKind, Emphasis, RequestView};
use raftlens_viz::sequence::{mermaid, svg};

use crate::program;

const US: u64 = 1_000;

/// Asserts that the picture fits a page, and that no two lines of text overlap.
pub(crate) fn assert_legible(svg: &str) {
    let document = roxmltree::Document::parse(svg).unwrap();
    let number = |node: roxmltree::Node<'_, '_>, name| node.attribute(name)?.parse::<f64>().ok();
    let root = document.root_element();
    let (width, height) = (number(root, "width").unwrap(), number(root, "height").unwrap());
    assert!(width <= 880.0 && height <= 1100.0, "{width} x {height}");
    let mut boxes: Vec<(&str, [f64; 4])> = Vec::new();
    for node in document.descendants().filter(|node| node.has_tag_name("text")) {
        let [x, y, size] = ["x", "y", "font-size"].map(|name| number(node, name).unwrap());
        let text = node.text().unwrap();
        // Bold text has no stated width, and its characters average half an em.
        let length = number(node, "textLength").unwrap_or(text.chars().count() as f64 * size / 2.0);
        let left = match node.attribute("text-anchor") {
            Some("middle") => x - length / 2.0,
            Some(_) => x - length,
            None => x,
        };
        let own = [left, y - 0.7 * size, left + length, y];
        assert!(size >= 11.0 && own[0] >= 0.0 && own[2] <= width && y <= height, "{text}");
        for (other, [left, top, right, bottom]) in &boxes {
            let overlaps = own[0] < *right && *left < own[2] && own[1] < *bottom && *top < own[3];
            assert!(!overlaps, "{text:?} covers {other:?}");
        }
        boxes.push((text, own));
    }
}

/// Builds traces, with times in microseconds.
#[derive(Default)]
struct Recording {
    traces: TraceSet,
    trace: u128,
}

impl Recording {
    /// Adds a span; one without a parent starts a trace.
    fn span(
        &mut self,
        service: &str,
        name: &str,
        parent: Option<SpanId>,
        us: Range<u64>,
    ) -> SpanId {
        self.trace += u128::from(parent.is_none());
        let resources = &mut self.traces.resources;
        let known = resources.iter().position(|resource| resource.service_name() == Some(service));
        let resource = known.unwrap_or_else(|| {
            let name = Attribute { key: "service.name".into(), value: Value::Str(service.into()) };
            resources.push(Resource { attributes: vec![name] });
            resources.len() - 1
        });
        let span_id = SpanId(self.traces.spans.len() as u64 + 1);
        self.traces.spans.push(Span {
            trace_id: TraceId(self.trace),
            span_id,
            parent_span_id: parent,
            name: name.into(),
            resource: resource as u32,
            start_ns: us.start * US,
            end_ns: us.end * US,
            ..Span::default()
        });
        span_id
    }

    fn last(&mut self) -> &mut Span {
        self.traces.spans.last_mut().unwrap()
    }

    fn set(&mut self, key: &str, value: Value) {
        self.last().attributes.push(Attribute { key: key.into(), value });
    }

    fn raft(&mut self, store: i64, name: &str, parent: Option<SpanId>, us: Range<u64>) -> SpanId {
        let id = self.span(&format!("kv-{store}"), name, parent, us);
        self.set("raft.store_id", Value::Int(store));
        id
    }

    fn step(&mut self, (from, to): (i64, i64), kind: &str, parent: SpanId, at_us: u64) -> SpanId {
        let id = self.raft(to, "raft.step", Some(parent), at_us..at_us + 10);
        self.set("message.type", Value::Str(kind.into()));
        self.set("message.from_store", Value::Int(from));
        id
    }

    /// Adds a read on store 3 whose ReadIndex reaches the leader, store 1, after `delay_us`. The ack
    /// of store 2 comes 2 ms after the response.
    fn follower_read(&mut self, at: u64, delay_us: u64) {
        let asked = at + delay_us;
        let read = self.raft(3, "raft.read", None, at..asked + 700);
        let attempt = self.raft(3, "raft.read_index", Some(read), at..asked + 620);
        self.set("raft.role", Value::Str("follower".into()));
        let request = self.step((3, 1), "read_index", attempt, asked);
        for (voter, acked) in [(3, 400), (2, 2_700)] {
            let heartbeat = self.step((1, voter), "heartbeat", request, asked + 200);
            self.step((voter, 1), "heartbeat_response", heartbeat, asked + acked);
        }
        self.step((1, 3), "read_index_response", request, asked + 600);
        self.raft(3, "raft.storage_read", Some(read), asked + 620..asked + 700);
    }

    fn query(&mut self, service: &str, name: &str, parent: SpanId, us: Range<u64>) {
        self.span(service, name, Some(parent), us);
        self.last().kind = SpanKind::Client;
        self.set("db.system", Value::Str("postgresql".into()));
    }

    /// Returns the diagram of the latest trace.
    fn diagram(&self) -> RequestView {
        let analysis = Analysis::from_traces(self.traces.clone(), &Options::default());
        RequestView::new(&analysis, Some(TraceId(self.trace))).unwrap()
    }
}

fn names(diagram: &RequestView) -> Vec<&str> {
    diagram.lifelines.iter().map(|lifeline| &*lifeline.name).collect()
}

#[test]
fn a_read_shows_the_fsync_of_another_trace_and_a_late_ack() {
    let mut recording = Recording::default();
    for number in 0..30 {
        recording.raft(1, "raft.persist", None, number * 10_000..number * 10_000 + 300);
        recording.follower_read(number * 10_000 + 1_000, 200);
    }
    recording.raft(1, "raft.persist", None, 999_000..1_030_000);
    recording.follower_read(1_000_000, 30_000);
    let diagram = recording.diagram();
    expect!["Slow Raft log fsync on store 1: 30.0 ms of this 30.7 ms read"]
        .assert_eq(&diagram.title);
    assert_eq!(names(&diagram), ["store 3", "store 1", "store 2"]);
    let causes = diagram.activations.iter().filter(|bar| bar.emphasis == Emphasis::Finding);
    let causes: Vec<_> = causes.map(|bar| (bar.lifeline, bar.kind, &*bar.label.text)).collect();
    assert_eq!(causes, [(1, ActivationKind::Concurrent, "fsync 31.0 ms")]);
    let request = &diagram.messages[0];
    assert_eq!((&*request.label.text, request.time_ns.end), ("ReadIndex", diagram.time_ns.start));
    let late = diagram.messages.iter().find(|message| message.from == 2).unwrap();
    assert_eq!((late.emphasis, late.time_ns.end), (Emphasis::Context, 1_032_700 * US));
    assert_legible(&svg(&diagram));
    assert!(accented(&svg(&diagram)).contains("fsync 31.0 ms"));
    assert!(mermaid(&diagram).contains("0.25)\n  Note over p1: fsync 31.0 ms"));
}

#[test]
fn a_write_shows_the_fsync_of_its_batch() {
    let mut recording = Recording::default();
    for number in 0..=30 {
        let (at, fsync_us) = (number * 100_000, if number == 30 { 40_000 } else { 300 });
        recording.raft(1, "raft.persist", None, at + 50..at + 50 + fsync_us);
        recording.raft(1, "raft.write", None, at..at + fsync_us + 500);
    }
    let diagram = recording.diagram();
    assert_eq!(diagram.title, "Slow Raft log fsync on store 1: 40.0 ms of this 40.5 ms write");
    assert_eq!(accented(&svg(&diagram)).matches("fsync 40.0 ms").count(), 1);
}

#[test]
fn repeated_calls_are_one_loop() {
    let mut recording = Recording::default();
    let root = recording.span("gateway", "GET /orders", None, 0..90_000);
    let shop = recording.span("shop", "list orders", Some(root), 1_000..89_000);
    for number in 0..40 {
        recording.query(
            "shop",
            "SELECT items",
            shop,
            2_000 + number * 2_100..4_000 + number * 2_100,
        );
    }
    let diagram = recording.diagram();
    assert!(diagram.title.starts_with("N+1: shop SELECT items"), "{}", diagram.title);
    assert_eq!(names(&diagram), ["gateway", "shop", "postgresql"]);
    assert_eq!((diagram.messages.len(), diagram.loops.len()), (4, 1));
    expect![[r#"
        postgresql
        40 calls, 80.0 ms in total"#]]
    .assert_eq(&accented(&svg(&diagram)));
    let mermaid = mermaid(&diagram);
    let lines = mermaid.lines().map(str::trim).skip_while(|line| !line.starts_with("loop "));
    expect![[r#"
        loop 40 sequential calls
        p1->>p2: SELECT items ×40"#]]
    .assert_eq(&Vec::from_iter(lines.take(2)).join("\n"));
    assert_legible(&svg(&diagram));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn fifty_services_and_ten_thousand_spans_are_summarized_around_the_cause_medium_test() {
    let mut wide = Recording::default();
    let root = wide.span("gateway", "GET /", None, 0..2_000_000);
    for number in 0..10_000 {
        let (service, at) = (format!("service-{}", number % 50), number * 100);
        wide.span(&service, &format!("call {}", number % 7), Some(root), at..at + 90);
    }
    wide.span("slowest", "render", Some(root), 1_000_000..1_999_000);
    let mut deep = Recording::default();
    let mut parent = None;
    for number in 0..50 {
        let service = if number == 49 { "slowest".to_owned() } else { format!("service-{number}") };
        parent = Some(deep.span(&service, "render", parent, number * 10..1_000_000 - number * 10));
    }
    for recording in [wide, deep] {
        let diagram = recording.diagram();
        assert!(diagram.lifelines.len() <= 7 && diagram.notes[0].starts_with("Not drawn: "));
        assert!(accented(&svg(&diagram)).contains("slowest"), "{}", diagram.title);
        assert_legible(&svg(&diagram));
    }
}

#[test]
fn text_from_traces_stays_text() {
    let texts = ["</text><script>x</script>", "a;b\nend", "%%{init: {}}%%", "#35;", "$$x$$", " "];
    let long = "long ".repeat(2_000);
    for text in texts.into_iter().chain([&*long]) {
        let mut recording = Recording::default();
        let root = recording.span("gateway", text, None, 0..9_000);
        recording.span(text, text, Some(root), 100..8_000);
        let (svg, mermaid) = (svg(&recording.diagram()), mermaid(&recording.diagram()));
        let document = roxmltree::Document::parse(&svg).unwrap();
        assert!(!document.descendants().any(|node| node.has_tag_name("script")));
        assert_legible(&svg);
        assert_eq!(mermaid.lines().count(), 15, "{mermaid}");
        let without_ours = mermaid.replace("<br/>", "");
        assert!(!without_ours.contains(['<', '%', '$', '{']), "{mermaid}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn extreme_timestamps_are_drawn_medium_test() {
    let times = [0, 1, u64::MAX / 2, u64::MAX];
    for case in 0..times.len().pow(4) {
        let time = |digit: u32| times[case / times.len().pow(digit) % times.len()];
        let mut recording = Recording::default();
        let root = recording.span("a", "request", None, 0..0);
        (recording.last().start_ns, recording.last().end_ns) = (time(0), time(1));
        recording.span("b", "call", Some(root), 0..0);
        (recording.last().start_ns, recording.last().end_ns) = (time(2), time(3));
        let svg = svg(&recording.diagram());
        assert!(
            !svg.contains("NaN") && !svg.replace("inferred", "").contains("inf"),
            "case {case}"
        );
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn each_injected_fault_is_marked_legibly_long_test() {
    let faults = [
        ("disk_sync", "fsync"),
        ("quorum_network", "in transit"),
        ("quorum_voter", "Raft thread"),
        ("poller_busy", "Raft thread: busy"),
        ("apply_lag_replica", "apply wait"),
        ("engine_tombstones", "tombstones"),
    ];
    for (fault, label) in faults {
        let directory = tempfile::tempdir().unwrap();
        program::stdout_of_line(directory.path(), &format!("sim --inject {fault} --seeds 2 -o ."));
        let svg = program::stdout_of_line(directory.path(), "explain seed-2.otlp.jsonl -f svg");
        assert!(accented(&svg).contains(label), "{fault}: {}", accented(&svg));
        assert_legible(&svg);
    }
}

#[test]
fn a_logged_request_has_a_lifeline_for_each_node() {
    let svg = program::stdout_of_line(
        Path::new("tracer/contrib/logs/tests/store_logs/3.6-slow-disk"),
        "explain n1.log n2.log n3.log -f svg",
    );
    assert!(!accented(&svg).is_empty() && svg.contains(">leader"), "{svg}");
    assert_legible(&svg);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn explain_and_draw_give_the_same_sequence_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let run = |command: &str| program::stdout_of_line(directory.path(), command);
    run("sim --inject disk_sync --seeds 7 -o .");
    assert!(run("explain seed-7.otlp.jsonl -o why.svg").contains("cause[disk_sync]"));
    let drawn = fs::read_to_string(directory.path().join("why.svg")).unwrap();
    assert!(run("draw seed-7.otlp.jsonl --sequence") == drawn);
    for (name, start) in [("why.png", "\u{fffd}PNG"), ("why.pdf", "%PDF"), ("why.mmd", "sequenceD")]
    {
        run(&format!("explain seed-7.otlp.jsonl -o {name}"));
        let bytes = fs::read(directory.path().join(name)).unwrap();
        assert!(String::from_utf8_lossy(&bytes).starts_with(start), "{name}");
    }
    let refused = program::run_line(directory.path(), "explain missing.jsonl -o why.dot");
    assert_eq!(refused.status.code(), Some(2));
    expect!["raftlens: -o why.dot: a sequence diagram is written as .svg, .png, .pdf or .mmd"]
        .assert_eq(&lines_with(&program::stderr(&refused), ".mmd"));
}

#[test]
fn concurrent_work_in_one_process_has_a_lifeline_per_task() {
    let mut recording = Recording::default();
    let root = recording.span("app", "handle", None, 0..10_000);
    recording.span("app", "parse", Some(root), 0..600);
    recording.span("app", "load_user", Some(root), 1_000..4_000);
    recording.span("app", "load_cart", Some(root), 1_100..9_900);

    let diagram = recording.diagram();
    let names: Vec<_> = diagram.lifelines.iter().map(|it| (&*it.name, &*it.role)).collect();
    assert_eq!(names, [("app", ""), ("load_user", "task"), ("load_cart", "task")]);
    assert!(svg(&diagram).contains("parse 600 µs"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn our_read_names_its_stages_and_mermaid_overlaps_its_waits_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    program::stdout_of_line(directory.path(), "sim --inject disk_sync --seeds 7 -o .");
    let text = program::stdout_of_line(directory.path(), "explain seed-7.otlp.jsonl -f mermaid");

    for stage in ["async_snapshot", "route", "propose", "inspect", "apply_reads"] {
        assert!(text.contains(stage), "{stage}: {text}");
    }
    let before = &text[..text.find(": Raft thread#58; fsync").unwrap()];
    assert!(
        before.matches(" activate ").count() >= before.matches(" deactivate ").count() + 2,
        "{text}"
    );
    assert_eq!(text.matches(" activate ").count(), text.matches(" deactivate ").count());
}

#[test]
#[ignore = "medium: slow without optimization"]
fn only_a_message_that_was_late_has_a_time_in_transit_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let healthy =
        "world renew-by-tick=on; elect n1; write n1 k v; repeat 5ms for 200ms read n3 k replica";
    for fault in [
        "hold MsgReadIndex n3->n1; r: read n3 k replica; run 2ms; drop MsgReadIndex n3->n1",
        "stall disk n2,n3 20ms; w: repeat 7ms for 100ms write n1 k; repeat 5ms for 100ms read n1 k quorum",
    ] {
        let script = format!("{healthy}; {fault}; run 1s").replace("; ", "\n");
        fs::write(directory.path().join("a.sim"), script).unwrap();
        program::stdout_of_line(directory.path(), "sim --script a.sim -o .");

        let text =
            program::stdout_of_line(directory.path(), "explain script.otlp.jsonl -f mermaid");
        assert!(text.contains(" ms") && !text.contains("ms in transit"), "{text}");
    }
}
