//! Draws the maps of the generated scripts, and counts their figures again from the spans.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;

use expect_test::expect;
use raftlens_tracer::analysis::{Analysis, Finding, Options, Retain};
use raftlens_tracer::model::{Span, SpanId, TraceId, TraceSet};
use raftlens_viz::{CallFlow, CallFlowOptions, DrawOptions, FlowGraph, Format, draw};

use crate::map_svg::{Row, assert_is_legible, nanoseconds, rows};
use crate::run::record;
use crate::scenario::Scenario;

/// The five stages, each with its function.
const STAGES: [(&str, &str); 5] = [
    ("async_snapshot", "RaftKv::async_snapshot"),
    ("route", "RaftRouter::send"),
    ("propose", "Peer::propose"),
    ("inspect", "Peer::inspect"),
    ("apply_reads", "Peer::apply_reads"),
];
/// The rows that divide each wait which the root span of a served read records.
const WAITS: [(&str, &[&str]); 3] = [
    ("wait.mailbox_ns", &["mailbox wait"]),
    (
        "wait.quorum_ns",
        &[
            "wait without response",
            "ReadIndex request in transit",
            "ReadIndex message queued",
            "leader's lease valid",
            "quorum wait",
            "ReadIndex response in transit",
        ],
    ),
    ("wait.apply_ns", &["apply wait", "snapshot install", "head-of-line blocking", "apply_reads"]),
];
/// The relative error of a figure: it has three digits, and a quantile comes from a sketch.
const TOLERANCE: f64 = 0.015;

/// The root spans of the reads, and the functions that ran for each trace.
struct Reads<'a> {
    roots: Vec<&'a Span>,
    functions: HashSet<(TraceId, &'a str)>,
}

impl<'a> Reads<'a> {
    fn of(traces: &'a TraceSet) -> Reads<'a> {
        // A crash loses spans. One whose parent is lost is no longer part of a read.
        let ids: HashSet<SpanId> = traces.spans.iter().map(|span| span.span_id).collect();
        let is_attached = |span: &&Span| span.parent_span_id.is_none_or(|id| ids.contains(&id));

        let function = |span: &'a Span| match span.text("code.function.name")? {
            // This runs the same stage for a lease read.
            "Peer::answer_lagging_reads" => Some((span.trace_id, "Peer::apply_reads")),
            function => Some((span.trace_id, function)),
        };
        Reads {
            roots: traces.spans.iter().filter(|span| &*span.name == "async_snapshot").collect(),
            functions: traces.spans.iter().filter(is_attached).filter_map(function).collect(),
        }
    }
}

fn analyze(traces: &TraceSet) -> Analysis {
    let mut options = Options::default();
    options.retain = Retain::Requests;
    Analysis::from_traces(traces.clone(), &options)
}

fn map(analysis: &Analysis, traces: &TraceSet, findings: &[Finding]) -> FlowGraph {
    CallFlow::from_spans(analysis, traces, findings, &CallFlowOptions::default()).unwrap().graph
}

fn drawn(graph: &FlowGraph, format: Format) -> String {
    draw(graph, &DrawOptions { format, ..DrawOptions::default() }).unwrap()
}

fn wait_ns(root: &Span, key: &str) -> f64 {
    root.attribute(key).and_then(|value| value.as_int()).unwrap_or(0) as f64
}

fn has_failed(root: &Span) -> bool {
    root.attribute("error").is_some()
}

#[track_caller]
fn assert_close(drawn_ns: f64, true_ns: f64, what: &str) {
    // Each mean is rounded to a nanosecond.
    assert!(
        (drawn_ns - true_ns).abs() <= true_ns * TOLERANCE + 10.0,
        "{what}: {drawn_ns} for {true_ns}"
    );
}

/// Checks what holds for every map: its geometry, its counts, and that all formats have them.
fn check_line(graph: &FlowGraph, reads: &Reads<'_>, name: &str) -> Vec<Row> {
    let svg = drawn(graph, Format::Svg);
    assert_is_legible(&svg, name);
    let rows = rows(&svg);

    // The stages keep their order and their column, and count the reads that ran them.
    let mut last_y = 0.0;
    for (title, function) in STAGES {
        // The mode of a served read shows its stages, also if a crash has lost their spans.
        let has_run = |root: &&&Span| {
            let mode = root.text("read.mode").unwrap_or_default();
            let is_implied = mode.starts_with("replica_")
                || ["read_index", "read_index_batched", "read_quorum"].contains(&mode);
            reads.functions.contains(&(root.trace_id, function))
                || is_implied && rows.iter().any(|row| row.title == title)
        };
        let count = reads.roots.iter().filter(has_run).count() as u64;
        let row = rows.iter().find(|row| row.title == title);
        assert_eq!(row.map_or(0, Row::count), count, "{name}: {title}");

        if let Some(row) = row {
            assert!(row.area[0] == rows[0].area[0] && row.area[1] > last_y, "{name}: {title}");
            last_y = row.area[1];
        }
    }

    // Every read that arrives somewhere goes on, is served, or leaves the line.
    for row in &rows[1..] {
        let is_end = row.is_exit() || row.title == "response";
        assert_eq!(row.leaving, if is_end { 0 } else { row.arriving }, "{name}: {row:?}");
        assert!(
            row.is_exit() || row.title == "unattributed" || row.arriving == row.count(),
            "{name}: {row:?}"
        );
    }
    check_errors(&rows, reads, name);

    // No script makes the engine fail, so no read leaves the line after it.
    let engine = rows.iter().position(|row| row.title == "engine read").unwrap_or(rows.len());
    assert!(!rows[engine..].iter().any(|row| row.title.ends_with(" failed")), "{name}");

    let (dot, mermaid) = (drawn(graph, Format::Dot), drawn(graph, Format::Mermaid));
    let edges = svg.matches("data-from=").count();
    assert_eq!(
        (dot.matches("[id=").count(), dot.matches("\" -> \"").count()),
        (rows.len(), edges),
        "{name}"
    );
    let is_edge = |line: &&str| line.split(' ').nth(3).is_some_and(|word| word.contains("->"));
    assert_eq!(
        mermaid.lines().filter(|line| line.starts_with("  b")).filter(is_edge).count(),
        edges
    );
    for figure in rows.iter().flat_map(|row| &row.figures).filter(|figure| *figure != "–") {
        let escaped = figure.replace('<', "#lt;").replace('%', "#37;");
        assert!(
            (dot.contains(&format!(": {figure}")) || dot.contains(&format!("\\n{figure}")))
                && mermaid.contains(&escaped),
            "{name}: {figure}"
        );
    }
    rows
}

/// The exits have all failed reads, each with its error.
fn check_errors(rows: &[Row], reads: &Reads<'_>, name: &str) {
    let mut recorded: BTreeMap<&str, u64> = BTreeMap::new();
    for root in reads.roots.iter().filter(|root| has_failed(root)) {
        *recorded.entry(root.text("error.type").unwrap()).or_default() += 1;
    }

    let exits = Vec::from_iter(rows.iter().filter(|row| row.title.ends_with(" failed")));
    assert_eq!(
        exits.iter().map(|row| row.count()).sum::<u64>(),
        recorded.values().sum::<u64>(),
        "{name}"
    );
    for (error, count) in recorded {
        let of_line = |row: &Row, line: &String| match line.strip_suffix(error)? {
            "" => Some(row.count()),
            number => number.trim().replace(',', "").parse().ok(),
        };
        let lines =
            exits.iter().flat_map(|row| row.texts.iter().filter_map(|line| of_line(row, line)));
        let has_others =
            exits.iter().any(|row| row.texts.iter().any(|line| line.ends_with("other errors")));
        assert!(lines.sum::<u64>() == count || has_others, "{name}: {error}: {exits:?}");
    }
}

/// Checks the quantiles and the shares of a map without a finding.
fn check_all_reads(rows: &[Row], reads: &Reads<'_>, name: &str) {
    let mut latencies = Vec::from_iter(reads.roots.iter().map(|root| root.duration_ns()));
    latencies.sort_unstable();
    for (figure, quantile) in rows[0].figures.iter().zip([0.5, 0.99]) {
        let rank = (quantile * latencies.len() as f64).ceil() as usize;
        assert_close(nanoseconds(figure), latencies[rank - 1] as f64, name);
    }

    let percent = |row: &Row| {
        row.figures.get(2).map_or(0, |it| it.trim_end_matches('%').parse().unwrap_or(0))
    };
    assert_eq!(rows[1..].iter().map(percent).sum::<u64>(), percent(&rows[0]), "{name}");
}

/// Checks the two columns of means. A read that failed records no waits, so only its total is known.
fn check_finding(rows: &[Row], reads: &Reads<'_>, finding: &Finding, all: &[Finding], name: &str) {
    assert!(rows.iter().any(|row| row.is_finding), "{name}");
    let (own, mut others): (Vec<&Span>, Vec<&Span>) =
        reads.roots.iter().partition(|root| finding.requests.contains(&root.trace_id));
    others.retain(|root| all.iter().all(|other| !other.requests.contains(&root.trace_id)));
    let svg_sum = |column: usize, is_wanted: &dyn Fn(&Row) -> bool| -> f64 {
        let figures =
            rows[1..].iter().filter(|row| is_wanted(row)).filter_map(|row| row.figures.get(column));
        figures.filter(|figure| *figure != "–").map(|figure| nanoseconds(figure)).sum()
    };

    for (column, group) in [others, own].iter().filter(|group| !group.is_empty()).enumerate() {
        let mean = |ns: &dyn Fn(&Span) -> f64| {
            group.iter().map(|root| ns(root)).sum::<f64>() / group.len() as f64
        };
        let total_ns = mean(&|root| root.duration_ns() as f64);
        assert_close(nanoseconds(&rows[0].figures[column]), total_ns, name);

        let is_complete = |root: &&Span| {
            let has_stages = root.attribute("wait.mailbox_ns").is_none()
                || reads.functions.contains(&(root.trace_id, "Peer::propose"));
            root.attribute("read.mode").is_some() && !has_failed(root) && has_stages
        };
        for (key, titles) in WAITS.iter().filter(|_| group.iter().all(is_complete)) {
            let drawn_ns = svg_sum(column, &|row| titles.contains(&&*row.title));
            let (of_all_ns, name) = (mean(&|root| wait_ns(root, key)), format!("{name}: {key}"));

            // A mean is over the reads that passed its row, and a wait with several rows has one for each.
            let passed = group.iter().filter(|root| root.attribute(key).is_some()).count();
            if titles.len() == 1 && passed > 0 {
                assert_close(drawn_ns, of_all_ns * group.len() as f64 / passed as f64, &name);
            } else {
                assert!(drawn_ns >= of_all_ns * (1.0 - TOLERANCE) - 1.0, "{name}: {drawn_ns}");
            }
        }
    }
}

fn check_maps(seeds: Range<u64>) {
    let (mut findings, mut with_failures) = (0, 0);
    for seed in seeds.clone() {
        let (truth, traces) = record(&Scenario::generate(seed).script());
        let (analysis, reads) = (analyze(&traces), Reads::of(&traces));
        assert_eq!(reads.roots.len() as u64, truth.counts.reads, "seed {seed}");

        let name = format!("seed {seed}");
        check_all_reads(&check_line(&map(&analysis, &traces, &[]), &reads, &name), &reads, &name);

        for (number, finding) in analysis.report().findings.iter().enumerate() {
            if !reads.roots.iter().any(|root| finding.requests.contains(&root.trace_id)) {
                continue;
            }
            let name = format!("seed {seed}, finding {number}");
            let graph = map(&analysis, &traces, std::slice::from_ref(finding));
            let rows = check_line(&graph, &reads, &name);
            check_finding(&rows, &reads, finding, &analysis.report().findings, &name);

            findings += 1;
            with_failures += u64::from(rows.iter().any(|row| row.is_exit()));
        }
    }
    assert!(seeds.count() < 30 || findings > 10 && with_failures > 3);
}

#[test]
fn maps_agree_with_the_spans() {
    check_maps(crate::seeds());
}

#[test]
#[ignore = "long: the whole sweep"]
fn maps_agree_with_the_spans_long_test() {
    check_maps(crate::ALL_SEEDS);
}

/// Returns the map of a script with its first finding, if it has one.
fn map_of(commands: &str) -> FlowGraph {
    let (_, traces) =
        record(&format!("world renew-by-tick=on; elect n1; {commands}").replace("; ", "\n"));
    let analysis = analyze(&traces);
    map(&analysis, &traces, &analysis.report().findings)
}

/// Returns the titles of the boxes that follow one.
fn successors<'a>(graph: &'a FlowGraph, title: &str) -> Vec<&'a str> {
    let edges = graph.edges().filter(|(_, from, ..)| graph.node(*from).title == title);
    edges.map(|(_, _, to, _)| &*graph.node(to).title).collect()
}

#[test]
fn a_dead_store_has_its_exit_marked_and_no_bypass_for_its_lost_spans() {
    let graph = map_of(
        "f: repeat 10ms for 600ms read n3 k replica; run 400ms; crash n3; run 300ms; restart n3; run 1s",
    );

    assert_eq!(successors(&graph, "local reader"), ["route"]);
    assert_eq!(successors(&graph, "mailbox wait"), ["propose"]);
    assert_eq!(successors(&graph, "async_snapshot"), ["20 failed", "local reader"]);

    let marked = rows(&drawn(&graph, Format::Svg)).into_iter().filter(|row| row.is_finding);
    assert_eq!(Vec::from_iter(marked.map(|row| row.title)), ["20 failed"]);
}

#[test]
fn a_request_for_an_index_does_not_pass_the_engine() {
    let graph = map_of("repeat 10ms for 100ms read n3 k index=n3");
    assert!(graph.nodes().all(|(_, node)| node.title != "engine read"));
    assert!(graph.nodes().any(|(_, node)| node.title == "response"));
}

#[test]
fn the_branch_of_followers_has_the_reads_that_waited_without_a_response() {
    let graph = map_of(
        "f: repeat 10ms for 1s read n3 k replica; run 300ms; lose n1<->n3 40%; run 500ms; lose n1<->n3 0%; run 1s",
    );

    let named = graph.edges().filter(|(.., edge)| edge.words == ["on a follower"]);
    assert_eq!(named.map(|(.., edge)| edge.count).sum::<u64>(), 100);
}

#[test]
fn a_store_without_reads_has_the_map_of_its_writes() {
    let graph = map_of("repeat 10ms for 300ms write n1 k");
    assert_eq!(graph.title, "async_write: 30 writes");
    let svg = drawn(&graph, Format::Svg);
    let note = svg.split(['<', '>', '\n']).find(|text| text.contains("majority"));
    expect!["The leader waits for the acks of a majority of the voters."].assert_eq(note.unwrap());
}
