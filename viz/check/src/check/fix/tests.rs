//! Tests that a fix changes only the wrong statements.

use super::*;

const CHART: &str = r#"// The first line is the author's.
digraph g {
    rankdir=LR; /* across */
    subgraph cluster_a {
        label="A";
        one [id="A::one", label="one", URL="src/a.rs", class="function"]; // the first
        two [id="A::two", label="two", URL="src/a.rs", class="function"];
    }
    one -> two [class="call"]; // what it does
    // What follows.
    one -> "three" [class="call"];
    "three" -> two:n -> one;
}
"#;

fn fixed(faults: &[Mismatch]) -> Fixed {
    fix(CHART, &Chart::parse(CHART).unwrap(), faults)
}

fn no_call(from: &str, to: &str) -> Mismatch {
    let chart = Chart::parse(CHART).unwrap();
    let name = |at: usize| chart.nodes[at].name.as_str();
    let is_match = |edge: &raftlens_import::internal::ChartEdge| {
        name(edge.from) == from && name(edge.to) == to
    };
    let of = chart.edges.iter().position(is_match).unwrap();
    Mismatch::NoCall { of, from: from.to_owned(), to: to.to_owned() }
}

#[test]
fn a_renamed_node_keeps_its_position_and_style() {
    let now = Some(("A::first".to_owned(), "src/b.rs".to_owned()));
    let found = fixed(&[Mismatch::NoCode { of: 0, name: "A::one".to_owned(), now }]);
    let line =
        r#"one [id="A::first", label="first", URL="src/b.rs", class="function"]; // the first"#;
    let old = CHART.lines().nth(5).unwrap().trim();
    assert_eq!(found.text, CHART.replace(old, line));
    assert!(found.left.is_empty());
}

#[test]
fn an_edge_is_removed_with_its_line_or_alone() {
    let found = fixed(&[no_call("one", "three")]);
    assert_eq!(found.text, CHART.replace("    one -> \"three\" [class=\"call\"];\n", ""));
    // The trailing comment is kept.
    let found = fixed(&[no_call("one", "two")]);
    assert_eq!(found.text, CHART.replace("one -> two [class=\"call\"];", ""));
}

#[test]
fn an_edge_in_a_chain_needs_a_manual_fix() {
    let fault = no_call("two", "one");
    let found = fixed(std::slice::from_ref(&fault));
    assert_eq!((found.text.as_str(), found.left), (CHART, vec![fault]));
}

#[test]
fn a_new_edge_is_inserted_once_after_its_siblings() {
    let (from, to) = (|| "A::one".to_owned(), || "A::two".to_owned());
    let in_code = Mismatch::NotDrawn { of: (0, 1), from: from(), to: to(), place: String::new() };
    let in_run = Mismatch::Taken { of: (0, 1), from: from(), to: to(), count: 1 };
    let found = fixed(&[in_code, in_run]);
    let last = "one -> \"three\" [class=\"call\"];";
    let with = format!("{last}\n    one -> two [class=\"call\"];");
    assert_eq!(found.text, CHART.replace(last, &with));
}

#[test]
fn malformed_text_is_split_into_disjoint_slices() {
    for text in ["", "\"", "digraph { a -> ", "<<<", "a:b:c -> }{ ] [", "/*", "é -> \u{7f}\"\\"] {
        let mut end = 0;
        for Statement { range, .. } in statements(text) {
            assert!(end <= range.start && text.get(range.clone()).is_some(), "{range:?} of {text}");
            end = range.end;
        }
    }
    assert_eq!(statements("a:b:c -> }{ ] [")[0].ends, ["a"]);
}
