//! A time that lacks dropped or unfinished calls is a lower bound, and is not ranked against whole times.

use raftlens_graph::Format;
use raftlens_model::internal::open_spans::OPEN;
use raftlens_model::internal::view::recorded::SAMPLED;
use raftlens_model::{TraceSet, Value};

use super::facts::{chart, set, text, titles};
use super::golden::traces;

/// Returns spans, of which those with some names have a mark.
fn marked(tree: &str, names: &[&str], mark: &str) -> TraceSet {
    let mut spans = traces(tree);
    for span in spans.spans.iter_mut().filter(|span| names.contains(&&*span.name)) {
        set(span, mark, Value::Bool(true));
    }
    spans
}

/// Returns the heads of the bold edges.
fn bold_path(spans: &TraceSet) -> Vec<String> {
    let dot = text(spans, Format::Dot);
    let edges = dot.lines().filter(|line| line.contains("penwidth=\"2.6\""));
    let heads = edges.filter_map(|line| line.split_once(" -> \"")?.1.split_once('"'));
    heads.map(|(name, _)| name.to_owned()).collect()
}

#[test]
fn the_totals_of_a_sample_and_of_its_callees_are_lower_bounds() {
    let tree =
        "import 0 100\n  row 0 10\n    parse 0 4\n  row 30 40\n    parse 30 34\n  index 70 100";
    let dot = text(&marked(tree, &["row"], SAMPLED), Format::Dot);
    for label in ["row\\n2× · total ≥ 20.0 ms", "parse\\n2× · total ≥ 8.00 ms", "index\\n30.0 ms"]
    {
        assert!(dot.contains(label), "{label}: {dot}");
    }
}

#[test]
fn the_bold_path_passes_a_sample_only_where_no_dropped_call_can_change_it() {
    let path = |tree: &str, samples: &[&str]| bold_path(&marked(tree, samples, SAMPLED));

    // With the dropped ones, the rows may have had up to 60 ms.
    let in_doubt = "import 0 100\n  row 0 30\n  index 60 100";
    assert_eq!(path(in_doubt, &[]), ["index"]);
    assert_eq!(path(in_doubt, &["row"]), [""; 0]);

    // Here they have had at most 30 ms, and next the recorded ones suffice.
    assert_eq!(path("import 0 100\n  row 0 10\n  index 30 100", &["row"]), ["index"]);
    let long_sample = "import 0 100\n  row 0 30\n    parse 0 25\n  index 80 100";
    assert_eq!(path(long_sample, &["row"]), ["row", "parse"]);

    // Two samples may have different rates, and one on another thread has no bound.
    assert_eq!(path(long_sample, &["row", "index"]), [""; 0]);
    assert_eq!(path("import 0 100\n  row 10 40\n  index 30 100", &["row"]), [""; 0]);
}

#[test]
fn no_bold_path_starts_at_a_root_that_a_sample_may_exceed() {
    let request = |start: u64| {
        let [job, job_end] = [start + 10, start + 90];
        format!(
            "ping {start} {job}\n  cache {start} {job}\njob {job} {job_end}\n  sort {job} {job_end}\n"
        )
    };
    let tree = String::from_iter((0..12).map(|number| request(number * 100)));
    let path = |samples: &[&str]| bold_path(&marked(&tree, samples, SAMPLED));

    assert_eq!(path(&[]), ["sort"]);
    assert_eq!(path(&["job"]), ["sort"]);
    assert_eq!(path(&["ping"]), [""; 0]);
}

#[test]
fn a_sample_is_not_left_out_for_whole_steps_with_more_recorded_time() {
    let mut tree = "import 0 9000\n  row 0 1\n    parse 0 1\n".to_owned();
    for (start, letter) in (5_000..).step_by(50).zip(('a'..='z').chain('A'..='Z')) {
        tree += &format!("  {letter}{letter}{letter} {start} {}\n", start + 50);
    }

    assert!(!titles(&chart(&traces(&tree))).contains(&"row"));
    assert!(titles(&chart(&marked(&tree, &["row"], SAMPLED))).contains(&"row"));
}

#[test]
fn the_median_of_calls_that_are_still_open_is_a_lower_bound() {
    let tree = "request 0 90\n  lock 10 90\nrequest 5 90\n  lock 10 90";
    let dot = text(&marked(tree, &["request", "lock"], OPEN), Format::Dot);
    assert!(dot.contains("lock\\n2× · median ≥ 80.0 ms"), "{dot}");
}
