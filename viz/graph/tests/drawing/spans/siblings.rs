//! Which siblings share a node, and which keep their names.

use raftlens_graph::internal::Edits;
use raftlens_model::TraceSet;

use super::facts::{chart, titles};
use super::golden::traces;
use super::page::edited;

/// Returns a suite of tests with the same two steps, in whose names `{}` stands for the test.
fn suite(tests: &[&str], steps: [&str; 2]) -> TraceSet {
    let mut tree = "suite 0 1000\n".to_owned();
    for (start, test) in (0..).step_by(100).zip(tests) {
        let [first, second] = steps.map(|step| step.replace("{}", test));
        let [middle, end] = [start + 40, start + 90];
        tree += &format!(
            "  {test} {start} {end}\n    {first} {start} {middle}\n    {second} {middle} {end}\n"
        );
    }
    traces(&tree)
}

const TESTS: [&str; 5] = ["test_add", "test_sub", "test_mul", "test_div", "test_neg"];

#[test]
fn siblings_with_the_same_callees_are_one_node_with_all_their_calls() {
    let graph = chart(&suite(&TESTS, ["{}::open", "verify"]));
    assert_eq!(titles(&graph), ["suite", "test_…", "…::open", "verify"]);
    assert_eq!(Vec::from_iter(graph.nodes().map(|(_, node)| node.calls)), [1, 5, 5, 5]);

    let actors = chart(&suite(&["ann", "bob", "cat", "dan"], ["receive", "reply"]));
    assert_eq!(titles(&actors), ["suite", "ann and 3 others", "receive", "reply"]);
}

#[test]
fn three_siblings_and_one_that_an_author_names_keep_their_names() {
    assert_eq!(chart(&suite(&TESTS[..3], ["open", "verify"])).node_count(), 10);

    let edits = Edits { highlight: vec!["test_neg".into()], ..Edits::default() };
    let graph = edited(&suite(&TESTS, ["open", "verify"]), edits);
    assert_eq!(
        titles(&graph),
        ["suite", "test_add and 3 others", "open", "verify", "test_neg", "open", "verify"]
    );
}

#[test]
fn the_name_of_equal_siblings_shows_one_node() {
    let edits = Edits { show: vec!["…::open".into()], ..Edits::default() };
    assert_eq!(
        titles(&edited(&suite(&TESTS, ["{}::open", "verify"]), edits)),
        ["suite", "…::open"]
    );
}

#[test]
fn only_the_longest_route_lists_the_middleware() {
    let mut tree = String::new();
    for (start, route, ms) in
        [(0, "cart", 90), (100, "cart", 90), (200, "user", 60), (300, "user", 60)]
    {
        tree += &format!("get_{route} {start} {}\n", start + ms);
        for (from, name) in (start..).zip(["use_cors", "use_log", "use_json", "use_auth"]) {
            tree += &format!("  {name} {from} {}\n", from + 1);
        }
        tree += &format!("  {route} {} {}\n", start + 5, start + ms);
    }

    let expected = [
        "get_cart", "use_cors", "use_log", "use_json", "use_auth", "cart", "get_user", "use_…",
        "user",
    ];
    assert_eq!(titles(&chart(&traces(&tree))), expected);
}

#[test]
fn siblings_that_differ_in_a_number_are_one_node_with_their_numbered_callees() {
    let workers = ["worker-1", "worker-2", "worker-3", "worker-4"];
    let graph = chart(&suite(&workers, ["pull({})", "emit"]));
    assert_eq!(titles(&graph), ["suite", "worker-…", "pull(worker-…)", "emit"]);
    assert_eq!(Vec::from_iter(graph.nodes().map(|(_, node)| node.calls)), [1, 4, 4, 4]);
}
