//! `draw --chart NAME` selects a generated chart of `dot/`, for spans, logs and metrics.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;

use crate::pictures::labels_with;
use crate::program;

/// Ten lease reads, three that ask for a quorum, and two on a follower.
const SCRIPT: &str = "world
    elect n1
    write n1 k v
    repeat 1ms for 10ms read n1 k
    repeat 1ms for 3ms read n1 k quorum
    repeat 1ms for 2ms read n2 k replica";

/// Returns a directory with the spans of a script, as `script.otlp.jsonl`.
fn recorded(script: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("s.sim"), script).unwrap();
    program::succeed(
        program::command(directory.path()).args(["sim", "--script", "s.sim", "-o", "."]),
    );
    directory
}

/// Returns the SVG and the messages of `raftlens draw`.
fn draw(directory: &Path, arguments: &str) -> (String, String) {
    let output =
        program::succeed(program::command(directory).arg("draw").args(arguments.split(' ')));
    (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

/// Returns the number of calls of each node, by its identity.
fn calls(svg: &str) -> BTreeMap<String, u64> {
    let document = roxmltree::Document::parse(svg).unwrap();
    let nodes = document.descendants().filter_map(|node| {
        let calls = node.attribute("data-calls").map_or(0, |calls| calls.parse().unwrap());
        Some((node.attribute("data-identity")?.to_owned(), calls))
    });
    nodes.collect()
}

#[test]
fn a_name_draws_its_recipe_with_the_counts_of_the_run() {
    let run = recorded(SCRIPT);
    let (svg, messages) = draw(run.path(), "script.otlp.jsonl --chart inspect");

    let counts = calls(&svg);
    assert_eq!(counts["Peer::inspect"], 5);
    assert_eq!((counts["NotLocal::ReadQuorum"], counts["NotLocal::ReplicaRead"]), (3, 2));
    assert!(svg.contains(">header.read_quorum<"), "{svg}");

    // No read got as far as the lease.
    assert!(!counts.contains_key("RequestPolicy::ReadLocal"));
    assert!(messages.contains("left out") && messages.contains("RequestPolicy::ReadLocal"));

    assert_eq!(draw(run.path(), "--chart inspect --trace script.otlp.jsonl").0, svg);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn steps_that_take_no_simulated_time_stand_in_the_order_of_the_code_medium_test() {
    let run = recorded(SCRIPT);
    let (dot, _) = draw(run.path(), "script.otlp.jsonl --chart read_index -f dot");

    let steps =
        ["Peer::pre_read_index", "ReadIdGen::new_v4", "RawNode::read_index", "ReadIndexRequest"];
    let edges = steps.map(|step| dot.find(&format!("\"Peer::read_index\" -> \"{step}\"")).unwrap());
    assert!(edges.is_sorted(), "{dot}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_run_without_the_root_of_a_recipe_gets_the_whole_chart_medium_test() {
    let run = recorded(SCRIPT);
    let (svg, messages) = draw(run.path(), "script.otlp.jsonl --chart transfer_leader");

    assert_eq!(calls(&svg)["Peer::suspect_lease"], 0);
    assert!(
        messages.contains("no span of this run") && !messages.contains("has no edge"),
        "{messages}"
    );
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_chart_of_responses_has_the_reads_that_waited_for_apply_medium_test() {
    let run = recorded(
        "world
        elect n1
        write n1 k v
        stall apply n2 20ms
        load: repeat 30ms for 300ms write n1 k
        repeat 10ms for 300ms read n2 k replica
        run 200ms",
    );
    let counts = calls(&draw(run.path(), "script.otlp.jsonl --chart apply_reads").0);

    let responses = counts.iter().filter(|(name, _)| name.contains("response_read"));
    assert_eq!(responses.map(|(_, calls)| calls).sum::<u64>(), 30, "{counts:?}");
    assert!(counts["Peer::post_apply"] > 0, "{counts:?}");
}

#[test]
fn a_queue_stands_after_its_sender_and_not_after_the_step_that_drains_it() {
    let run = recorded(SCRIPT);
    let has_queue = |root| {
        let (dot, _) = draw(run.path(), &format!("script.otlp.jsonl --root {root} -f dot"));
        dot.lines().any(|line| line.contains("pending_reads\" ["))
    };
    assert!(has_queue("Peer::read_index") && !has_queue("response_read"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_renewal_and_a_transfer_each_have_their_chart_medium_test() {
    let run = recorded(&fs::read_to_string("dot/lease.sim").unwrap());

    let (svg, messages) = draw(run.path(), "script.otlp.jsonl --chart renew_lease");
    let counts = calls(&svg);
    assert!(counts["Lease::renew"] > 0 && !messages.contains("left out"), "{messages}");
    assert_eq!(counts["Lease::renew"], counts["LocalReader::maybe_renew_lease_advance"]);

    let (svg, messages) = draw(run.path(), "script.otlp.jsonl --chart transfer_leader");
    assert!(!messages.contains("left out"), "{messages}");
    for step in ["Peer::suspect_lease", "Lease::expire", "Lease::renew"] {
        assert_eq!(calls(&svg)[step], 1, "{step}");
    }
}

#[test]
fn a_log_gives_its_times_to_the_generated_chart() {
    let (svg, messages) = draw(Path::new("tests/cli/logs"), "tidb-slow.log --chart async_snapshot");

    let counts = calls(&svg);
    assert_eq!((counts["RaftKv::async_snapshot"], counts["LocalReader::redirect"]), (7, 0));
    expect!["no data in the log"].assert_eq(&labels_with(&svg, "no data"));
    assert!(svg.contains("lease.inspect(snapshot_at)"));
    assert!(!svg.contains("traversed"), "it has figures of another run");
    expect![
        "raftlens: the log has total times for RaftKv::async_snapshot 7.00 ms; no data for 16 nodes"
    ]
    .assert_eq(&lines_with(&messages, "RaftKv::async_snapshot"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_source_does_not_contradict_a_generated_chart_medium_test() {
    let run = recorded(SCRIPT);
    fs::write(run.path().join("lib.rs"), "struct Peer; impl Peer { fn propose(&self) {} }")
        .unwrap();

    let (svg, messages) = draw(run.path(), "--chart inspect --source lib.rs");
    expect!["raftlens: inspect: generated from the reference store, so --source does not check it; `raftlens check` takes its recipe"].assert_eq(&lines_with(&messages, "--source"));
    assert!(calls(&svg).contains_key("Raft::in_lease") && !svg.contains("not in the code"));

    let with_source = draw(run.path(), "--chart inspect --source lib.rs --trace script.otlp.jsonl");
    assert_eq!(with_source.0, draw(run.path(), "script.otlp.jsonl --chart inspect").0);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_directory_gets_the_operations_that_have_a_node_of_the_chart_medium_test() {
    let run = recorded(SCRIPT);
    let (_, messages) = draw(run.path(), "script.otlp.jsonl --chart inspect -o charts/");

    assert!(messages.contains("skipped collect_ready"), "{messages}");
    assert!(fs::read_dir(run.path().join("charts")).unwrap().count() > 0);
}
