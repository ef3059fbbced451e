//! Tests of the Mermaid reader.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::error::{MAX_BYTES, MAX_DEPTH};
use super::*;
use crate::from_dot::DotOptions;

/// A chart with most of the syntax.
const SAMPLE: &str = r#"---
title: "Orders: \"v2\""
---
%%{init: {
  "theme": "dark"}}%%
flowchart LR
  accTitle: one; two --> three
  accDescr { several
    lines }
  start([Start]) --> check{"Valid?<br/>#quot;x#quot;"}:::hot
  subgraph store [Store]
    direction TB
    %% a "comment
    db[(Rows)] -. read .-> cache@{ shape: doc, label: "a, b\\c" }
    subgraph Inner part
      note["`**bold** snake_case
      second`"] ~~~ plain
    end
  end
  check -->|yes| store & 读取; check e1@== no ==> db
  e1@{ animate: true }
  classDef hot fill:#f96,color:white;
  style store fill:#eee
  linkStyle 0 stroke:red
  click db "https://example.com/a;b"
"#;

fn chart(body: &str) -> MermaidChart {
    parse(&format!("graph TD\n{body}")).unwrap()
}

fn ids(chart: &MermaidChart) -> Vec<&str> {
    chart.nodes.iter().map(|node| node.id.as_str()).collect()
}

fn error(body: &str) -> (usize, usize, MermaidErrorKind) {
    let error = parse(&format!("graph TD\n{body}")).unwrap_err();
    (error.line, error.column, error.kind)
}

#[test]
fn diagram_type_follows_the_preamble() {
    assert_eq!(diagram_type(SAMPLE), Some("flowchart"));
    assert_eq!(diagram_type("\u{feff}%% note\r\nstateDiagram-v2\r\n"), Some("stateDiagram-v2"));
    assert_eq!(diagram_type("%% only a comment"), None);
    assert!(is_flowchart("graph;a") && is_flowchart("flowchart-elk TD") && !is_flowchart("graphs"));
    assert_eq!(parse("pie").unwrap_err().kind, MermaidErrorKind::NotFlowchart);
}

#[test]
fn sample_parses_with_either_line_ending() {
    let chart = parse(SAMPLE).unwrap();
    assert_eq!(chart.title.as_deref(), Some("Orders: \"v2\""));
    assert_eq!(ids(&chart), ["start", "check", "db", "cache", "note", "plain", "store", "读取"]);
    assert_eq!(
        Vec::from_iter(chart.nodes.iter().map(|node| node.line)),
        [10, 10, 14, 14, 16, 17, 20, 20]
    );
    assert_eq!(
        Vec::from_iter(chart.edges.iter().map(|edge| (edge.from, edge.to))),
        [(0, 1), (2, 3), (4, 5), (1, 6), (1, 7), (1, 2)]
    );
    assert!(chart.nodes[1].shape.is_decision() && chart.nodes[3].shape.is_data());
    assert!(chart.nodes[6].is_subgraph && chart.skipped_lines.is_empty());
    assert_eq!(parse(&SAMPLE.replace('\n', "\r\n")).unwrap(), chart);
}

#[test]
fn labels_become_plain_text() {
    for (declaration, expected) in [
        (r"a[one<BR />two\nthree]", "one|two|three"),
        ("a(\"#quot;x#quot; &amp; #35; #lt;b#gt;\")", "\"x\" & # <b>"),
        ("a[fa:fa-car <b>Car</b> 1 < 2]", "Car 1 < 2"),
        ("a[\"<a href=\"x\">link</a>\"]", "link"),
        ("a[\"`**b** _i_ a_b_c 2 * 3\n next`\"]", "b i a_b_c 2 * 3|next"),
        ("a[/in/out/]", "in/out"),
        ("a@{\n shape: cyl\n label: 'it''s'\n}", "it's"),
        ("a[first]\na[last]\na", "last"),
    ] {
        assert_eq!(chart(declaration).nodes[0].label.as_ref().unwrap().join("|"), expected);
    }
}

#[test]
fn arrows_have_a_stroke_direction_and_label() {
    // The flags are: directed, dotted, thick, invisible.
    for (edges, label, flags) in [
        (
            &["-->", "---->", "--o", "--x", " e@--> ", "\n-->\n"][..],
            None,
            [true, false, false, false],
        ),
        (&["---", "<-->", " o--o ", " x--x "], None, [false; 4]),
        (&["-->|a-b|", " --> |\"a-b\"| ", "-- a-b -->"], Some("a-b"), [true, false, false, false]),
        (&["-. t .->", "-..->|t|", "-.t-.->"], Some("t"), [true, true, false, false]),
        (&["== t ===", "<== t ==>"], Some("t"), [false, false, true, false]),
        (&["~~~"], None, [false, false, false, true]),
    ] {
        for arrow in edges {
            let chart = chart(&format!("a-1.x{arrow}b/c:d"));
            let edge = &chart.edges[0];
            assert_eq!(ids(&chart), ["a-1.x", "b/c:d"], "{arrow}");
            assert_eq!(edge.label.as_deref(), label, "{arrow}");
            assert_eq!([edge.is_directed, edge.is_dotted, edge.is_thick, edge.is_invisible], flags);
        }
    }
}

#[test]
fn first_subgraph_to_end_owns_a_node() {
    let chart = chart(
        "a\nsubgraph outer\na & b\nsubgraph \"The inner\"\nb --> outer\nend\nend\nsubgraph z[Z]\na\nend",
    );
    let subgraphs =
        chart.subgraphs.iter().map(|subgraph| (&*subgraph.id, &*subgraph.title, subgraph.parent));
    assert_eq!(
        Vec::from_iter(subgraphs),
        [("outer", "outer", None), ("subGraph0", "The inner", Some(0)), ("z", "Z", None)]
    );
    assert_eq!([chart.nodes[0].subgraph, chart.nodes[1].subgraph], [Some(0), Some(1)]);
}

#[test]
fn unknown_statements_are_skipped_and_listed() {
    let chart = chart("title My chart\nblock x {\n p --> q\n}\na");
    assert_eq!((ids(&chart), &chart.skipped_lines[..]), (vec!["a"], &[2, 3][..]));
}

#[test]
fn errors_have_a_line_and_column() {
    use MermaidErrorKind::*;
    assert_eq!(error("读[x --> b[y]"), (2, 2, UnclosedBracket("]")));
    assert_eq!(error("a@{ shape: cyl"), (2, 2, UnclosedBracket("}")));
    assert_eq!(error("a(\"x)"), (2, 3, UnclosedQuote));
    assert_eq!(error("a\n subgraph s\nb"), (3, 2, UnclosedSubgraph));
    assert_eq!(error("subgraph s\na -->\nend"), (3, 3, MissingTarget));
    assert_eq!(error("a -- b"), (2, 3, UnclosedArrow));
    assert_eq!(error("a -> b"), (2, 3, Unexpected('-')));
    assert_eq!(error("my node --> b"), (2, 4, Unexpected('n')));
    assert_eq!(error("a & .-b"), (2, 5, MissingNode));
    assert_eq!(error("end"), (2, 1, UnmatchedEnd));
}

#[test]
fn input_beyond_a_limit_is_refused() {
    use MermaidErrorKind::*;
    let group = ["a"; 200].join(" & ");
    let mentions = (0..=MAX_DEPTH).map(|level| format!("subgraph s{level}\ns{}\nend\n", level + 1));
    assert_eq!(error(&format!("{group} --> {group}")).2, TooManyEdges);
    assert_eq!(error(&"subgraph s\n".repeat(MAX_DEPTH + 1)).2, TooDeep);
    assert_eq!(error(&String::from_iter(mentions)).2, TooDeep);
    assert_eq!(error(&"a".repeat(3_000)).2, TooLong);
    assert_eq!(error(&" ".repeat(MAX_BYTES)).2, TooLarge);
}

/// Asserts that relabelling any node adds `text` to its label and changes nothing else.
fn assert_relabels(source: &str, text: &str) {
    let before = parse(source).unwrap();
    for (index, node) in before.nodes.iter().enumerate() {
        let statement = before.relabel(index, text);
        let after = parse(&format!("{source}\n{statement}")).expect(&statement);

        let mut label = node.label.clone().unwrap_or_else(|| vec![node.id.clone()]);
        label.push(text.to_owned());
        let found = &after.nodes[index];
        assert!(!statement.contains('\n'));
        assert_eq!(found.label, Some(label), "{statement}");
        assert_eq!(
            (found.shape, found.subgraph, &found.colors),
            (node.shape, node.subgraph, &node.colors)
        );
        assert_eq!((ids(&after), &after.edges), (ids(&before), &before.edges));
    }
}

#[test]
fn relabel_adds_one_line_of_text() {
    let shapes = "graph\na(((x)))-->b[\\x/]-->c>x<y]-->d(-x-)-->e[`x`]-->f[\" \"]-->_g_\nh{{x}}@{shape: 'cyl', label: '\"'}";
    for text in ["p50 3 ms", "\"]<b>`*x*` _y_ #35; &amp; \\n fa:fa-x %%{a}%% direction LR; style"] {
        assert_relabels(SAMPLE, text);
        assert_relabels(shapes, text);
    }
    assert_eq!(chart("a[(Rows)]").relabel(0, "p50: 3 ms"), "a[(\"Rows<br>p50: 3 ms\")]");
}

#[test]
fn subgraphs_and_symbols_show_no_label() {
    let chart = chart("a --> b@{ shape: doc } --> c@{ shape: fork } --> s\nsubgraph s\nend");
    assert_eq!(
        Vec::from_iter(chart.nodes.iter().map(MermaidNode::shows_label)),
        [true, true, false, false]
    );
}

#[test]
fn dot_has_the_same_chart() {
    let dot = parse(SAMPLE).unwrap().to_dot();
    for expected in [
        "rankdir=LR;",
        r##""check" [label="Valid?\n\"x\"", shape=diamond, style=filled, fillcolor="#ff9966", fontcolor="/svg/white"];"##,
        r#""check" -> "db" [label="yes"];"#,
        r#""note" -> "plain" [style=invis, dir=none];"#,
    ] {
        assert!(dot.contains(expected), "{expected}\n{dot}");
    }

    let graph = crate::from_dot::read_dot(dot.as_bytes(), &DotOptions::default()).unwrap();
    assert_eq!((graph.node_count(), graph.edge_count()), (7, 6));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn mutated_charts_convert_or_report_a_position_medium_test() {
    let alphabet = Vec::from_iter("[](){}<>|\"'`\\/-=.~&;:@%#*_ \n\rxo读".chars());
    let mut random = SmallRng::seed_from_u64(1);
    for _ in 0..1_000 {
        let mut characters = Vec::from_iter(SAMPLE.chars());
        for _ in 0..random.random_range(1..4) {
            let at = random.random_range(0..characters.len());
            let inserted = alphabet[random.random_range(0..alphabet.len())];
            characters.splice(at..at + random.random_range(0..2), [inserted]);
        }

        let text = String::from_iter(characters);
        match parse(&text) {
            Ok(chart) => {
                let dot = chart.to_dot();
                assert!(
                    crate::from_dot::read_dot(dot.as_bytes(), &DotOptions::default()).is_ok(),
                    "{dot}"
                );
                assert!(
                    (0..chart.nodes.len()).all(|node| !chart.relabel(node, "x").contains('\n'))
                );
            }
            Err(error) => assert!(error.line <= text.lines().count() + 1, "{error}"),
        }
    }
}
