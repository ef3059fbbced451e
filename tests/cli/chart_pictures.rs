//! Checks that the SVG next to the hand-written chart in `dot/` matches what `raftlens` draws now.

use std::fs;
use std::path::Path;

use raftlens_layout::internal::{Embedded, Layout as _, layout_violations};
use raftlens_render::internal::sized;
use raftlens_test_support::snapshot::assert_snapshot;
use raftlens_viz::{DotOptions, FlowGraph};

use crate::program;

/// The one chart that has no recipe.
const HAND_WRITTEN: &str = "dot/9_write.dot";

fn drawn(chart: &Path) -> String {
    let output = program::succeed(program::command(".").arg("draw").arg(chart));
    String::from_utf8(output.stdout).unwrap()
}

/// The simulator repeats this run exactly.
#[test]
#[ignore = "medium: slow without optimization"]
fn only_the_call_flow_of_slow_has_the_diagnosis_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let raftlens = |line: &str| {
        let output = program::succeed(program::command(directory.path()).args(line.split(' ')));
        String::from_utf8(output.stdout).unwrap()
    };
    raftlens("sim --inject quorum_network,apply_lag_replica --seeds 1 -o run");
    let drawn = raftlens("draw run/seed-1.otlp.jsonl");
    raftlens("slow run/seed-1.otlp.jsonl --picture call-flow -o why.svg");
    let why = fs::read_to_string(directory.path().join("why.svg")).unwrap();
    let [has_finding, is_named] = ["function wait finding", ">quorum_network: "];
    assert!(why.contains(has_finding) && why.contains(is_named), "{why}");

    // Only `slow` has the diagnosis.
    assert!(!drawn.contains(has_finding) && !drawn.contains("quorum_network"), "{drawn}");
    assert!(
        drawn.contains(">async_snapshot: 1,008 reads<") && drawn.contains(">share of the time<")
    );
}

#[test]
fn the_committed_svg_is_up_to_date() {
    let chart = Path::new(HAND_WRITTEN);
    assert_snapshot(chart.with_extension("svg"), &drawn(chart));
}

#[test]
fn nothing_overlaps_and_no_edge_crosses_a_node() {
    let bytes = fs::read(HAND_WRITTEN).unwrap();
    let sized = sized(&FlowGraph::from_dot(&bytes, &DotOptions::default()).unwrap());
    let placed = Embedded.place(&sized).unwrap();
    assert_eq!(layout_violations(&sized, &placed), Vec::<String>::new());
}
