//! The queues, conditions and data edges of the read path, by name. They are read off `core/src`, and not off a chart.

use std::sync::Arc;

use raftlens_callgraph::internal::recipe::Recipe;
use raftlens_render::internal::draw_with_geometry;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::{CallFlow, CallFlowOptions, EdgeKind, FlowGraph, NodeKind};

use crate::stage_charts::{CORE, DEMO_SPANS, from_source, script_spans};

/// Each queue, with the only step that takes a request from it.
const QUEUES: [(&str, &str); 4] = [
    ("Queue.messages", "propose"),
    ("Peer.pending_reads", "apply_reads"),
    ("Peer.lagging_reads", "answer_lagging_reads"),
    ("Peer.proposals", "answer_write"),
];

/// A run with every read mode.
const READ_MODES: &str = "examples/read_modes.sim";

/// Draws spans from a root, with further keys of a recipe.
fn chart(traces: &TraceSet, root: &str, keys: &str) -> FlowGraph {
    let recipe =
        Recipe::parse(&format!("trace = 't'\nsource = '.'\nstyle = 'spans'\n{keys}")).unwrap();
    let mut options = CallFlowOptions::default();
    (options.spans.root, options.edits, options.max_nodes) =
        (Some(root.to_owned()), recipe.edits(), recipe.max_nodes);
    options.source = Some(Arc::clone(&CORE).span_source(&recipe.options()));
    CallFlow::of_program(traces, None, &options).unwrap().graph
}

fn heads<'a>(graph: &'a FlowGraph, tail: &str) -> Vec<&'a str> {
    let own = graph.edges().filter(|(_, from, ..)| graph.node(*from).title == tail);
    own.map(|(_, _, to, _)| graph.node(to).title.as_str()).collect()
}

#[track_caller]
fn label(graph: &FlowGraph, tail: &str, head: &str) -> String {
    let mut edges = graph.edges();
    let found = edges
        .find(|(_, from, to, _)| graph.node(*from).title == tail && graph.node(*to).title == head);
    found.unwrap_or_else(|| panic!("no edge from {tail} to {head}")).3.words.join(" ")
}

#[track_caller]
fn assert_nothing_false(graph: &FlowGraph) {
    for (queue, step) in QUEUES {
        assert!(
            heads(graph, queue).iter().all(|head| *head == step),
            "{queue}: {:?}",
            heads(graph, queue)
        );
    }
    for (.., edge) in graph.edges() {
        let text = edge.words.join(" ");
        let switches = ["rules", "Rule", "lease_was_valid", "fail_point", "spans_enabled"];
        assert!(!switches.iter().any(|word| text.contains(word)), "{text}");
    }
}

#[track_caller]
fn assert_joining(graph: &FlowGraph) {
    assert!(label(graph, "read_index", "back_mut").ends_with("if is_leader"));
    assert!(label(graph, "read_index", "push_command").ends_with("and can_amend_read"));
    assert_eq!(heads(graph, "push_command"), ["Peer.pending_reads"]);
    assert_eq!(heads(graph, "Peer.pending_reads"), ["apply_reads"]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn without_a_recipe_each_stage_has_the_later_ones_and_their_queues_long_test() {
    for traces in [&*DEMO_SPANS, &script_spans(READ_MODES)] {
        let below: [(&str, &[&str]); 5] = [
            ("async_snapshot", &["send", "Queue.messages", "propose", "inspect", "apply_reads"]),
            (
                "route",
                &["Queue.messages", "propose", "inspect", "Peer.pending_reads", "apply_reads"],
            ),
            ("propose", &["inspect", "Peer.pending_reads", "apply_reads"]),
            ("inspect", &["RequestPolicy::ReadIndex"]),
            ("apply_reads", &["response_read"]),
        ];
        for (root, titles) in below {
            let graph = chart(traces, root, "");
            assert_nothing_false(&graph);
            for title in titles {
                assert!(
                    graph.nodes().any(|(_, node)| node.title == *title),
                    "{root} lacks {title}"
                );
            }
        }

        let whole = chart(traces, "propose", "max-nodes = 400");
        assert_nothing_false(&whole);
        assert_joining(&whole);
        assert_eq!(label(&whole, "propose", "read_index"), "case RequestPolicy::ReadIndex");
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_recipe_that_names_a_withdrawn_queue_or_condition_gets_a_warning_long_test() {
    let keys = "show = ['get_store_commit_index', 'back_mut', 'push_command', 'apply_reads']
        highlight = 'Peer.proposals'
        conditions = { '!lease_was_valid' = 'ReadLocal' }";
    let graph = chart(&script_spans(READ_MODES), "propose", keys);
    assert_joining(&graph);

    let warnings = graph.warnings().concat();
    assert!(
        warnings.contains("Peer.proposals") && warnings.contains("lease_was_valid"),
        "{warnings}"
    );
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_six_charts_have_their_conditions_and_their_data_long_test() {
    let charts = from_source();
    let graph = |name: &str| &charts.iter().find(|chart| chart.0 == name).unwrap().2;
    for (.., graph) in &charts[..6] {
        assert_nothing_false(graph);
    }

    assert_eq!(heads(graph("async_snapshot"), "redirect"), ["RaftCommand", "send"]);
    assert!(
        label(graph("async_snapshot"), "propose_raft_command", "execute")
            .ends_with("or the lease check fails")
    );
    assert_eq!(heads(graph("router_send"), "Queue.messages"), ["propose"]);

    let outcomes =
        graph("inspect").nodes().filter(|(_, node)| node.title.starts_with("RequestPolicy"));
    assert_eq!(outcomes.count(), 2);
    for (_, _, to, edge) in graph("inspect").edges() {
        let is_outcome = graph("inspect").node(to).kind == NodeKind::Case;
        assert_eq!(edge.kind == EdgeKind::Call, !is_outcome, "nothing calls an outcome");
    }
    assert_eq!(heads(graph("inspect"), "LeaseState::Valid"), ["RequestPolicy::ReadLocal"]);

    assert_eq!(
        label(graph("read_local"), "read_local", "handle_read"),
        "unless must_wait_for_apply"
    );
    assert_eq!(
        label(graph("read_index"), "read_index", "push_command"),
        "if is_leader and a request is in flight and can_amend_read"
    );
    assert_eq!(heads(graph("read_index"), "push_command"), ["Peer.pending_reads"]);
    assert_eq!(heads(graph("read_index"), "ReadIdGen::new_v4"), ["read_index"]);

    assert_eq!(heads(graph("apply_reads"), "Ready"), ["ReadState"]);
    assert_eq!(heads(graph("apply_reads"), "ReadState"), ["apply_reads"]);
    assert_eq!(
        label(graph("apply_reads"), "apply_reads", "advance_replica_reads"),
        "if !is_leader()"
    );
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_charts_fit_a_screen_with_their_frames_and_whole_quotes_and_no_count_medium_test() {
    let frames = [
        ("inspect", "raft-rs"),
        ("read_index", "raft-rs"),
        ("read_index", "leader"),
        ("apply_reads", "leader"),
        ("apply_reads", "follower"),
    ];

    for (name, recipe, graph) in from_source() {
        let (svg, geometry) = draw_with_geometry(graph, &Default::default()).unwrap();

        // That chart has a second root below the first: the reads that waited for apply.
        let max_height = if name == "apply_reads" { 1_100.0 } else { 800.0 };
        assert!(
            geometry.size.width <= 880.0 && geometry.size.height <= max_height,
            "{name}: {:?}",
            geometry.size
        );
        assert!(svg.contains("class=\"code\""), "{name} quotes nothing");
        for quote in recipe.edits().quotes.values() {
            assert!(!quote.contains('…') && !quote.contains("..."), "{name}: {quote}");
        }

        let texts = Vec::from_iter(
            svg.lines().filter_map(|it| it.strip_suffix("</text>")?.rsplit('>').next()),
        );
        assert!(!texts.iter().any(|text| text.contains(['×', '%'])), "{name}: {texts:?}");
        for (_, title) in frames.iter().filter(|(chart, _)| *chart == name) {
            assert!(texts.contains(title), "{name} lacks the frame {title}");
        }
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn steps_and_branches_stand_in_the_order_of_the_code_long_test() {
    let charts = from_source();
    let graph = |name: &str| &charts.iter().find(|chart| chart.0 == name).unwrap().2;

    // Rule S1: the snapshot precedes the lease check.
    assert_eq!(
        heads(graph("async_snapshot"), "propose_raft_command")[..4],
        ["pre_propose_raft_command", "take_snapshot", "is_in_leader_lease", "execute"]
    );

    // The tests of `policy_for`. No read takes both branches, so only the source orders them.
    let tests = ["NotLocal::ReplicaRead", "NotLocal::ReadQuorum", "has_applied_to_current_term"];
    assert_eq!(heads(graph("inspect"), "inspect")[..3], tests);

    assert_eq!(heads(graph("read_local"), "Peer.lagging_reads"), ["answer_lagging_reads"]);
}
