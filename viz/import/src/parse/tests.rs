//! Tests that parse errors have a location and a hint, and that huge inputs are parsed or rejected.

use expect_test::expect;

use super::super::preprocess::Source;
use super::*;

fn refused(text: &str) -> DotError {
    document(&Source::plain(text, Some("x.dot"))).unwrap_err()
}

#[test]
fn errors_have_a_position_and_a_hint() {
    let table = [
        ("", expect!["x.dot: line 1, column 1: no graph found: expected `digraph NAME {`"]),
        (
            "digraph a {\n  b -> \n}",
            expect!["x.dot: line 3, column 1: expected a node name or a subgraph, found `}`"],
        ),
        (
            "digraph a {\n  读 -> \"c\n}",
            expect![[r#"x.dot: line 2, column 8: unterminated string: close it with `"`"#]],
        ),
        (
            "digraph { a -- b }",
            expect!["x.dot: line 1, column 13: expected `->` in this kind of graph, found `--`"],
        ),
        (
            "digraph { a?b }",
            expect!["x.dot: line 1, column 12: unexpected character '?': quote the name"],
        ),
    ];
    for (text, expected) in table {
        expected.assert_eq(&refused(text).to_string());
    }
}

#[test]
fn depth_and_products_are_bounded() {
    let deep = format!("digraph {{{}", "{".repeat(100_000));
    assert_eq!(refused(&deep).fault, DotErrorKind::TooDeep);
    let many: String = (0..3_000).map(|at| format!("a{at} ")).collect();
    let product = format!("digraph {{ {{{many}}} -> {{{many}}} -> {{{many}}} }}");
    assert!(matches!(refused(&product).fault, DotErrorKind::TooManyArrows { .. }));
    let defaults: String = (0..300).map(|at| format!("a{at}=1 ")).collect();
    let defaults = format!("digraph {{ node [{defaults}] }}");
    assert!(matches!(refused(&defaults).fault, DotErrorKind::TooManyDefaults { .. }));
}

/// A 100 MB file is rejected when it exceeds a limit, before memory runs out.
#[test]
#[ignore = "long: a large input"]
fn oversized_graphs_are_rejected_long_test() {
    let nodes: String = (0..=1_000_000).map(|at| format!("a{at};")).collect();
    let kind = refused(&format!("digraph {{{nodes}}}")).fault;
    assert_eq!(kind, DotErrorKind::TooMany { what: "nodes", most: 1_000_000 });
    let kind = refused(&format!("digraph {{{}}}", "{}".repeat(1_000_001))).fault;
    assert_eq!(kind, DotErrorKind::TooMany { what: "subgraphs", most: 1_000_000 });
    let kind = refused(&format!("digraph {{{}}}", "a->b;".repeat(2_000_001))).fault;
    assert_eq!(kind, DotErrorKind::TooManyArrows { most: 2_000_000 });
}

#[test]
#[ignore = "medium: slow without optimization"]
fn long_strings_and_many_statements_are_read_medium_test() {
    let long = "\\\"x".repeat(400_000);
    let text = format!("digraph {{ a [label=\"{long}\"] }}");
    let read = document(&Source::plain(text, None)).unwrap();
    assert_eq!(read.nodes[0].attributes.get("label").unwrap().text.len(), 800_000);
    let many: String = (0..100_000).map(|at| format!("a{at} -> a{}\n", at + 1)).collect();
    let read = document(&Source::plain(format!("digraph {{ {many} }}"), None)).unwrap();
    assert_eq!((read.nodes.len(), read.edges.len()), (100_001, 100_000));
}

#[test]
fn defaults_apply_to_later_elements_in_scope() {
    let text =
        "digraph { a node[x=1] b subgraph s { node[x=2] b c {d} } e edge[y=1] a->b a->c[y=2] }";
    let read = document(&Source::plain(text, None)).unwrap();
    let x = |at: usize| read.nodes[at].attributes.get("x").map(|value| value.text.to_string());
    let found: Vec<Option<String>> = (0..5).map(x).collect();
    let expected = [None, Some("1"), Some("2"), Some("2"), Some("1")];
    assert_eq!(found, expected.map(|value| value.map(str::to_owned)));
    let y: Vec<_> =
        read.edges.iter().map(|edge| &*edge.attributes.get("y").unwrap().text).collect();
    assert_eq!(y, ["1", "2"]);
}
