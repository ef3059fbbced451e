//! The five rules of `docs/pictures.md`, on simulated clusters and generated services. `SEEDS=A..B`
//! runs other seeds.

use std::collections::{BTreeSet, HashSet};
use std::fs;
use std::ops::Range;

use raftlens_model::internal::view::SpanView as _;
use raftlens_test_support::svg::accented;
use raftlens_test_support::{Sweep, synthetic_services};
use raftlens_tracer::analysis::{Analysis, Finding, Options, Place, Retain, analyze};
use raftlens_tracer::model::{
    Attribute, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value,
};
use raftlens_views::internal::incident::{Incident, MarkKind};
use raftlens_views::internal::request_view::{ActivationKind, MessageKind, RequestView};
use raftlens_viz::{call_flow, incident_timeline, sequence};
use roxmltree::{Document, Node};

use crate::production::{Run, seeds};
use crate::program::stdout_of_line;
use crate::sequence::assert_legible;

const MS: u64 = 1_000_000;

fn analysis_of(traces: TraceSet) -> Analysis {
    let mut options = Options::default();
    options.retain = Retain::Requests;
    Analysis::from_traces(traces, &options)
}

/// Returns the distinct lines of text in an SVG or DOT chart that have `key`, for an inline snapshot.
#[track_caller]
pub(crate) fn labels_with(chart: &str, key: &str) -> String {
    let drawing = chart.split("<script").next().unwrap();
    let lines = drawing.split(['"', '<', '>', '\n']).flat_map(|text| text.split("\\n"));
    let mut lines = Vec::from_iter(lines.filter(|line| line.contains(key)));
    assert!(!lines.is_empty(), "no text has `{key}`:\n{drawing}");
    lines.sort_unstable();
    lines.dedup();
    lines.join("\n")
}

/// Returns the lines of text of each element of a class.
pub(crate) fn texts(svg: &str, class: &str) -> Vec<Vec<String>> {
    let document = Document::parse(svg).unwrap();
    let has_class = |node: &Node<'_, '_>| {
        node.attribute("class").is_some_and(|all| all.split(' ').any(|it| it == class))
    };
    let lines = |group: Node<'_, '_>| {
        group
            .descendants()
            .filter(|it| it.has_tag_name("text"))
            .filter_map(|it| it.text().map(str::to_owned))
            .collect()
    };
    document.descendants().filter(has_class).map(lines).collect()
}

/// Returns the durations in a text, such as `25.3 ms`.
fn durations(text: &str) -> Vec<String> {
    let words: Vec<&str> = text.split([' ', ',', ':', ';', '(', ')']).collect();
    let pairs = words
        .windows(2)
        .filter(|pair| pair[0].parse::<f64>().is_ok() && ["µs", "ms", "s"].contains(&pair[1]));
    pairs.map(|pair| pair.join(" ")).collect()
}

/// The times that the spans of an input have, with the start or end of a recorded mailbox wait or state.
struct Recorded(HashSet<u64>);

impl Recorded {
    fn new(traces: &TraceSet) -> Recorded {
        let mut times = HashSet::new();
        for span in &traces.spans {
            let queued_ns =
                span.attribute("wait.mailbox_ns").and_then(Value::as_int).unwrap_or(0) as u64;
            times.extend([
                span.start_ns,
                span.end_ns,
                span.start_ns - queued_ns,
                span.start_ns + queued_ns,
            ]);
            let elapsed_ns = span.attribute("raft.elapsed_ns").and_then(Value::as_int);
            times.extend(elapsed_ns.map(|ns| span.start_ns - ns as u64));
            times.extend(span.events.iter().map(|event| event.time_ns));
        }
        Recorded(times)
    }

    fn has(&self, time_ns: &Range<u64>) -> bool {
        self.0.contains(&time_ns.start) && self.0.contains(&time_ns.end)
    }
}

/// Rule 2: the figures of the title are in the drawing. Rule 5: names are distinct.
fn check_text(svg: &str, title: &str, names: &str, parts: &[&str]) {
    let drawn =
        parts.iter().flat_map(|class| texts(svg, class)).flatten().collect::<Vec<_>>().join(" ");
    for figure in durations(title) {
        assert!(drawn.contains(&figure), "{figure} of `{title}` is not in: {drawn}");
    }

    let all = texts(svg, names);
    let distinct: BTreeSet<_> = all.iter().map(|lines| &lines[..lines.len().min(2)]).collect();
    assert_eq!(distinct.len(), all.len(), "{all:?}");
}

fn check_timeline(analysis: &Analysis, finding: &Finding, recorded: &Recorded) {
    let (incident, svg) =
        (Incident::new(analysis, analysis.traces(), Some(0)), incident_timeline(analysis).unwrap());
    check_text(&svg, &incident.title, "lane", &["lane"]);
    assert_legible(&svg);

    // Rule 1: a solid mark was recorded.
    for mark in incident.lanes.iter().flat_map(|lane| &lane.marks) {
        assert!(
            mark.is_inferred || mark.kind != MarkKind::Wait && recorded.has(&mark.time_ns),
            "{}: {mark:?}",
            incident.title
        );
    }
    assert_eq!(svg.contains("class=\"inferred"), svg.contains("(inferred)"));

    // Rules 3 and 4: each place at fault has the accent, and so do marks on it.
    let marked = accented(&svg);
    let places = if finding.is_on_store() {
        &finding.at_fault[..]
    } else {
        &finding.at_fault[..finding.at_fault.len().min(1)]
    };
    for end in places.iter().flat_map(Place::ends) {
        assert!(marked.contains(&end.to_string()), "{}: {end} is not in: {marked}", incident.title);
    }
    let has_cause = incident
        .lanes
        .iter()
        .any(|lane| lane.is_at_fault() && lane.marks.iter().any(|mark| mark.is_cause));
    assert!(has_cause, "{}", incident.title);
}

fn check_sequence(analysis: &Analysis, trace: TraceId, recorded: &Recorded) {
    let diagram = RequestView::new(analysis, Some(trace)).unwrap();
    let (svg, title) = (sequence::svg(&diagram), &diagram.title);
    check_text(&svg, title, "lifeline", &["activation", "message", "axis", "legend"]);
    assert_legible(&svg);

    // Rule 1: solid work and arrivals were recorded, and no message is also drawn as inferred.
    for bar in diagram.activations.iter().filter(|bar| bar.kind != ActivationKind::Wait) {
        assert!(bar.is_inferred || recorded.has(&bar.time_ns), "{title}: {bar:?}");
    }
    let arrows = || diagram.messages.iter().filter(|it| it.kind != MessageKind::RoundTrip);
    for message in arrows() {
        assert!(
            message.is_inferred || recorded.0.contains(&message.time_ns.end),
            "{title}: {message:?}"
        );
        let acks =
            arrows().filter(|it| it.from == message.from && it.label.text.starts_with("ack"));
        assert!(acks.count() <= 1, "{title}");
    }
    assert_eq!(svg.contains(" inferred\""), svg.contains("dotted: inferred"));

    // Rules 3 and 4: the cause, its places and all failures are visible.
    let marked = accented(&svg);
    assert!(diagram.finding_intervals().next().is_some(), "{title}");
    let verdicts = analysis.requests_in(trace).iter().filter_map(|request| request.explanation());
    for end in verdicts.flat_map(|verdict| &verdict.at_fault).flat_map(Place::ends) {
        assert!(marked.contains(&end.to_string()), "{title}: {end} is not in: {marked}");
    }
    let has_failure = analysis
        .traces()
        .unwrap()
        .spans
        .iter()
        .any(|span| span.trace_id == trace && span.has_failed());
    assert!(!has_failure || svg.contains("failed") || svg.contains("no response"), "{title}");
}

/// Checks the three pictures of the first finding, and returns whether there is one.
fn check(traces: TraceSet) -> bool {
    let analysis = analysis_of(traces);
    let Some(finding) = analysis.report().first_finding() else {
        assert_eq!(accented(&incident_timeline(&analysis).unwrap()), "");
        return false;
    };

    let recorded = Recorded::new(analysis.traces().unwrap());
    check_timeline(&analysis, finding, &recorded);
    for trace in finding.requests.iter().step_by(finding.requests.len() / 5 + 1) {
        check_sequence(&analysis, *trace, &recorded);
    }

    let marked = accented(&call_flow(&analysis).unwrap());
    assert!(marked.contains(finding.label), "{}: {marked}", finding.headline);
    for place in finding.at_fault.iter().take(5).filter(|_| finding.is_on_store()) {
        let id = place.ends()[0].to_string().replace("store ", "");
        let note = marked.lines().find(|line| line.starts_with(finding.label)).unwrap_or_default();
        assert!(note.split([' ', ',']).any(|word| word == id), "{place}: {marked}");
    }
    true
}

fn check_simulated_clusters(sweep: Sweep) {
    let checked =
        sweep.of(seeds("1..16")).filter(|seed| check(Run::new(*seed, "random", "random").traces));
    assert!(checked.count() > 0);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_rules_hold_for_simulated_clusters_medium_test() {
    check_simulated_clusters(Sweep::First(2));
}

#[test]
#[ignore = "long: the whole sweep"]
fn the_rules_hold_for_simulated_clusters_long_test() {
    check_simulated_clusters(Sweep::All);
}

fn check_services_with_long_names(sweep: Sweep) {
    let checked = sweep.of(seeds("1..22")).filter(|seed| {
        let mut traces = synthetic_services::make(*seed).traces;
        for attribute in traces
            .resources
            .iter_mut()
            .flat_map(|it| &mut it.attributes)
            .filter(|it| &*it.key == "service.name")
        {
            attribute.value = Value::Str(
                format!("retail-platform-europe-{}", attribute.value.as_str().unwrap()).into(),
            );
        }
        check(traces)
    });
    assert!(checked.count() > 0);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_rules_hold_for_generated_services_with_long_names_medium_test() {
    check_services_with_long_names(Sweep::First(3));
}

#[test]
#[ignore = "long: the whole sweep"]
fn the_rules_hold_for_generated_services_with_long_names_long_test() {
    check_services_with_long_names(Sweep::All);
}

#[test]
fn logs_without_traces_have_a_timeline_with_the_member_at_fault() {
    let analysis =
        analyze(["tracer/contrib/logs/tests/store_logs/3.6-slow-disk"], &Options::default())
            .unwrap();
    let svg = incident_timeline(&analysis).unwrap();

    assert!(accented(&svg).contains(&analysis.report().findings[0].at_fault[0].to_string()));
    assert_eq!(texts(&svg, "lane").len(), 3);
    assert_legible(&svg);
}

/// Returns writes on 50 stores, whose fsyncs are all slow now and then.
fn many_members(writes: u64) -> TraceSet {
    let mut traces = TraceSet { resources: vec![Resource::default()], spans: Vec::new() };
    for number in 0..writes {
        let took_ns = if number / 50 % 7 == 0 {
            30 * MS + number % 23 * MS
        } else {
            MS / 2 + number % 17 * 10_000
        };
        let store =
            Attribute { key: "raft.store_id".into(), value: Value::Int(number as i64 % 50 + 1) };
        for (name, id) in [("raft.write", 1), ("raft.persist", 2)] {
            let start_ns = 1_700_000_000_000 * MS + number * 2 * MS;
            traces.spans.push(Span {
                trace_id: TraceId((2 * number + id).into()),
                span_id: SpanId(id),
                name: name.into(),
                start_ns: start_ns + id,
                end_ns: start_ns + took_ns - id,
                attributes: vec![store.clone()],
                ..Span::default()
            });
        }
    }
    traces
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_timeline_of_fifty_members_counts_everything_and_stays_small_long_test() {
    let analysis = analysis_of(many_members(60_000));
    let (incident, svg) =
        (Incident::new(&analysis, None, Some(0)), incident_timeline(&analysis).unwrap());

    assert_eq!(incident.requests.iter().map(|it| it.latencies.count()).sum::<u64>(), 60_000);
    assert!(incident.lanes.iter().all(|lane| lane.lengths.count() == 1_200));
    assert_eq!(
        incident.lanes.iter().filter(|lane| lane.is_at_fault()).count(),
        analysis.report().findings[0].at_fault.len()
    );
    assert!(svg.len() < 1_000_000, "{} bytes", svg.len());
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_small_window_draws_the_same_lanes_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let page = fs::read_to_string("docs/pictures.md").unwrap();
    for command in
        page.lines().filter_map(|line| line.trim_start_matches("$ ").strip_prefix("raftlens "))
    {
        stdout_of_line(directory.path(), command);
    }

    let drawn = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();
    stdout_of_line(directory.path(), "slow run/seed-3.otlp.jsonl --window 1MiB -o streamed.svg");
    assert_eq!(accented(&drawn("streamed.svg")), accented(&drawn("timeline.svg")));
}

#[test]
fn the_call_that_blocks_a_backend_has_a_lane() {
    let text =
        |key: &str, value: &str| Attribute { key: key.into(), value: Value::Str(value.into()) };
    let services = ["web", "mail", "rates", "search"];
    let resources = services.map(|name| Resource { attributes: vec![text("service.name", name)] });
    let mut traces = TraceSet { resources: resources.into(), spans: Vec::new() };

    let mut add = |service: u32, root: &str, command: Option<&str>, time_ms: Range<u64>| {
        let id = traces.spans.len() as u64 + 1;
        let root = Span {
            trace_id: TraceId(id.into()),
            span_id: SpanId(id),
            name: root.into(),
            kind: SpanKind::Server,
            resource: service,
            start_ns: time_ms.start * MS,
            end_ns: time_ms.end * MS,
            ..Span::default()
        };
        traces.spans.extend(command.map(|command| Span {
            span_id: SpanId(id + 1),
            parent_span_id: Some(root.span_id),
            name: command.into(),
            kind: SpanKind::Client,
            attributes: vec![text("db.system", "redis"), text("server.address", "cache")],
            ..root.clone()
        }));
        traces.spans.push(root);
    };

    // Every 10 s, KEYS blocks Redis for 900 ms. A GET arrives every 400 ms, and waits for its end.
    for at_ms in (1_000..61_000).step_by(400) {
        let blocked_until_ms = at_ms / 10_000 * 10_000 + 900;
        add(0, "GET /product", Some("GET"), at_ms + 50..blocked_until_ms.max(at_ms + 50) + 2);
        (1..4).for_each(|service| add(service, "GET /", None, at_ms..at_ms + 5));
    }
    for at_ms in (10_000..60_000).step_by(10_000) {
        add(0, "GET /admin", Some("KEYS"), at_ms..at_ms + 900);
    }

    let analysis = analysis_of(traces);
    assert_eq!(analysis.report().findings[0].label, "stall", "{analysis}");
    assert!(incident_timeline(&analysis).unwrap().contains(">KEYS<"));
}
