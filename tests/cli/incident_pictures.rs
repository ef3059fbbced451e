//! Timelines, sequence diagrams and waterfalls show the failures, the period and the scope of their input.

use std::collections::BTreeMap;
use std::fs;

use expect_test::expect;
use raftlens_test_support::synthetic_services;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Attribute, Span, TraceSet, Value};
use roxmltree::{Document, Node};
use tempfile::TempDir;

use crate::pictures::texts;
use crate::program::stdout_of_line;
use crate::sequence::assert_legible;

const SPANS: &str = "out/script.otlp.jsonl";

/// The reads of a follower fail while it is cut off for 500 ms.
const PARTITION: &str = "
world renew-by-tick=on
elect n1
write n1 k v
slow * 1ms
a: repeat 10ms for 2s read n3 k replica
run 1s
cut n3<->n1,n2
run 500ms
heal
";

/// The leader pauses for 300 ms, 12 s into a run of 20 s. No read fails.
const PAUSE: &str = "
world tick=1s lease=8s deadline=30s
elect n1
write n1 k v
slow * 1ms
a: repeat 20ms for 20s read n1 k quorum
run 12s
pause raft n1
run 300ms
resume raft n1
";

/// A directory with the spans of an input.
struct Input {
    directory: TempDir,
    traces: TraceSet,
}

impl Input {
    fn simulate(script: &str) -> Input {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("a.sim"), script).unwrap();
        stdout_of_line(&directory, "sim --script a.sim -o out");

        let bytes = fs::read(directory.path().join(SPANS)).unwrap();
        Input { directory, traces: format::read(&bytes[..]).unwrap().traces }
    }

    fn of(traces: TraceSet) -> Input {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("out")).unwrap();
        format::write_file(&traces, &directory.path().join(SPANS), Format::OtlpJsonLines).unwrap();
        Input { directory, traces }
    }

    /// Returns the picture of a subcommand, which must fit a page.
    fn draw(&self, subcommand: &str, options: &str) -> String {
        stdout_of_line(&self.directory, &format!("{subcommand} {SPANS} {options} -o a.svg"));
        let svg = fs::read_to_string(self.directory.path().join("a.svg")).unwrap();
        assert_legible(&svg);
        svg
    }

    /// Returns the failed reads by their `error.type`.
    fn failed_reads(&self) -> BTreeMap<&str, Vec<&Span>> {
        let mut failed: BTreeMap<&str, Vec<&Span>> = BTreeMap::new();
        for span in self.traces.spans.iter().filter(|span| &*span.name == "async_snapshot") {
            if let Some(error) = span.attribute("error.type").and_then(Value::as_str) {
                failed.entry(error).or_default().push(span);
            }
        }
        failed
    }
}

fn text_of(svg: &str, class: &str) -> String {
    texts(svg, class).concat().join(" ")
}

fn has_class(node: Node<'_, '_>, class: &str) -> bool {
    node.attribute("class").is_some_and(|all| all.split(' ').any(|name| name == class))
}

fn child<'a>(parent: Node<'a, 'a>, class: &str) -> Node<'a, 'a> {
    parent.children().find(|node| has_class(*node, class)).unwrap()
}

fn number(node: Node<'_, '_>, attribute: &str) -> f64 {
    node.attribute(attribute).unwrap().parse().unwrap()
}

/// Returns the x of the label of a time on an axis.
fn x_of(axis: Node<'_, '_>, time: &str) -> f64 {
    number(axis.children().find(|node| node.text() == Some(time)).unwrap(), "x")
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_timeline_counts_and_marks_the_failed_reads_medium_test() {
    let input = Input::simulate(PARTITION);
    let (svg, failed) = (input.draw("slow", "--picture timeline"), input.failed_reads());
    let total: usize = failed.values().map(Vec::len).sum();
    assert!(failed.len() > 1, "the script has several errors");

    let heading = text_of(&svg, "heading");
    let failures = heading.rsplit(". ").next().unwrap();
    expect!["TOTAL requests of this finding failed: no_leader (34), leader_changed (17)"]
        .assert_eq(&failures.replacen(&total.to_string(), "TOTAL", 1));
    for (error, reads) in &failed {
        assert!(heading.contains(&format!("{error} ({})", reads.len())), "{heading}");
    }
    assert!(text_of(&svg, "legend").contains("failed request"));

    // The reads are 10 ms apart, so each has room for its own cross.
    let document = Document::parse(&svg).unwrap();
    let crosses = child(document.root_element(), "failed");
    assert_eq!(crosses.attribute("d").unwrap().matches('M').count(), total);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_pictures_of_a_failed_read_name_its_error_long_test() {
    let input = Input::simulate(PARTITION);
    assert!(!input.failed_reads().is_empty());

    for (error, reads) in input.failed_reads() {
        for kind in ["sequence", "waterfall"] {
            let svg = input.draw("explain", &format!("{} --picture {kind}", reads[0].trace_id));
            let text = text_of(&svg, &format!("raftlens-{kind}"));
            assert!(text.contains("failed after"), "{text}");
            assert!(text.contains(&format!("error: {error}")), "{text}");
        }
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_short_pause_fills_the_timeline_and_the_overview_locates_it_long_test() {
    let input = Input::simulate(PAUSE);
    let svg = input.draw("slow", "--picture timeline");
    assert!(input.failed_reads().is_empty());
    assert!(!text_of(&svg, "raftlens-timeline").contains("failed"));

    let document = Document::parse(&svg).unwrap();
    let root = document.root_element();
    let axis = child(root, "axis");
    let (start_x, end_x) = (x_of(axis, "00:00:12.000"), x_of(axis, "00:00:12.300"));
    assert!(end_x - start_x > 300.0, "{start_x}..{end_x}");

    // The caption of the lane at fault starts where the pause does.
    let mut lines = child(root, "finding").children();
    let caption = lines.find(|node| node.text().is_some_and(|it| it.contains("Raft thread")));
    assert!((number(caption.unwrap(), "x") - start_x).abs() < 10.0);

    // The frame in the overview surrounds the pause, and little else.
    let overview = child(root, "overview");
    let (x_5, x_15) = (x_of(overview, "00:00:05"), x_of(overview, "00:00:15"));
    let frame = child(overview, "frame");
    let [from_s, to_s] = [number(frame, "x"), number(frame, "x") + number(frame, "width")]
        .map(|x| 5.0 + 10.0 * (x - x_5) / (x_15 - x_5));
    assert!((11.7..12.0).contains(&from_s) && (12.3..12.6).contains(&to_s), "{from_s}..{to_s}");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_timeline_of_a_flight_recorder_dump_says_that_it_is_a_sample_long_test() {
    let complete = Input::simulate(PAUSE);
    assert!(!complete.draw("slow", "--picture timeline").contains("sample"));

    let mut traces = complete.traces;
    for span in traces.spans.iter_mut().filter(|span| &*span.name == "async_snapshot") {
        let reason = if span.duration_ns() > 10_000_000 { "percentile" } else { "baseline" };
        span.attributes
            .push(Attribute { key: "raftlens.kept".into(), value: Value::Str(reason.into()) });
    }
    let svg = Input::of(traces).draw("slow", "--picture timeline");
    assert!(text_of(&svg, "heading").contains("a sample"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_timeline_of_services_beyond_the_window_says_that_it_is_a_sample_medium_test() {
    let input = Input::of(synthetic_services::make(1).traces);
    assert!(!input.draw("slow", "--picture timeline").contains("sample"));

    let svg = input.draw("slow", "--picture timeline --window 1MiB");
    assert!(text_of(&svg, "heading").contains("a sample"));
}

#[test]
fn the_pictures_of_the_manual_fit_a_page() {
    let mut checked = 0;
    for entry in ["docs", "docs/incidents"].into_iter().flat_map(|name| fs::read_dir(name).unwrap())
    {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "svg") {
            continue;
        }

        let svg = fs::read_to_string(&path).unwrap();
        let kinds = ["timeline", "sequence", "waterfall"];
        if kinds.iter().any(|kind| svg.contains(&format!("class=\"raftlens-{kind}\""))) {
            assert_legible(&svg);
            checked += 1;
        }
    }
    assert!(checked >= 10);
}
