//! What the writers escape is read back unchanged, and what is read is written again.

use raftlens_render::internal::Flowchart;
use raftlens_render::internal::escape::{id, quoted, raw, record_field};
use raftlens_render::internal::{DrawOptions, Format, draw};

use crate::chart::Chart;
use crate::from_dot::label::{Substitutions, joined, lines};
use crate::from_dot::{DotOptions, record};
use crate::parse;
use crate::preprocess::Source;

const HOSTILE: &[&str] =
    &["a\"b", "a\\", "\\n", "<b>|{x} y</b>", "a & b &lt; c", "读 🦀", "}\"];b[", "\\\"", ""];

/// Returns the parsed label of a node written with this value.
fn label_of(written: &str) -> String {
    let source = Source::plain(format!("digraph {{ a [label={written}] }}"), None);
    let document = parse::document(&source).unwrap();
    document.nodes[0].attributes.get("label").unwrap().text.to_string()
}

#[test]
fn quoted_text_round_trips() {
    for text in HOSTILE {
        let raw = label_of(&quoted(text));
        assert_eq!(joined(&lines(&raw, &Substitutions::default()), " "), *text);
    }
}

#[test]
fn record_fields_round_trip() {
    for text in HOSTILE {
        let raw = label_of(&format!("\"{}|<p> {}\"", record_field(text), record_field("x")));
        let cell = record::cells(&raw, &Substitutions::default(), true, &[]);
        let [first, second] = &cell.grid[..] else { panic!("{text}: {cell:?}") };
        assert_eq!(joined(&first.cell.lines, " "), *text);
        assert_eq!(second.cell.port.as_deref(), Some("p"));
    }
}

#[test]
fn control_characters_do_not_reach_the_file() {
    assert_eq!(quoted("a\0b\nc"), "\"a b c\"");
}

#[test]
fn ids_of_html_strings_round_trip() {
    for text in ["a\\", "a\\\"b", "<b>a\\\n</b>", "\\\\\\\"", "plain", "a > \"b\""] {
        assert_eq!(label_of(&id(text)), text);
    }
    assert_eq!(id("a\\\\"), "\"a\\\\\"");
}

#[test]
fn raw_text_round_trips() {
    for text in ["a\\nb\\l", "say \"x\"", "\\\\", "\\\\\"", "two\nlines", "读"] {
        assert_eq!(label_of(&raw(text)), text);
    }
    // Text that only an HTML label can hold is kept, with its backslash doubled.
    assert_eq!(label_of(&raw("a\\")), "a\\\\");
}

#[test]
fn description_states_the_rank_direction() {
    let ways = [
        ("LR", "left to right"),
        ("RL", "right to left"),
        ("TB", "top to bottom"),
        ("BT", "bottom to top"),
    ];
    for (rankdir, way) in ways {
        let chart = format!("digraph {{ rankdir={rankdir}; a -> b }}");
        let graph = crate::from_dot::read_dot(chart.as_bytes(), &DotOptions::default()).unwrap();
        let svg = draw(&graph, &DrawOptions::default()).unwrap();
        let says = format!("<desc id=\"chart-desc\">2 nodes and 1 edge, read from {way}.</desc>");
        assert!(svg.contains(&says), "{rankdir}: {svg}");
    }
}

#[test]
fn a_chart_is_written_with_clusters_kinds_and_links() {
    let chart = Chart::parse(
        r#"digraph c { label="two \"views\"";
            subgraph cluster_p { label="Peer";
                a [id="Peer::propose", label="propose", URL="core/src/peer.rs", class="function"];
                b [id="Policy::Local", label="Local", class="case"]; }
            r [shape=record, id="Reads", label="<t> Reads|<n> next", class="struct"];
            a -> b [class="call"]; a -> r:n [class="data"];
        }"#,
    )
    .unwrap();
    let mut graph = Flowchart::from(&chart);
    let first = graph.edges().next().unwrap().0;
    graph.edge_mut(first).record(1_500);
    let options = DrawOptions { format: Format::Mermaid, ..DrawOptions::default() };
    assert_eq!(
        draw(&graph, &options).unwrap(),
        r##"---
title: "two \"views\""
---
flowchart LR
  b2[["Reads<br/>next"]]
  subgraph c0["Peer"]
    b0["propose"]
    b1(["Local"])
  end
  b0 -->|"1×<br/>1.50 µs"| b1
  b0 -.-> b2
  classDef function fill:#ffffff,stroke:#7c93a8
  class b0 function
  classDef case fill:#fff6dd,stroke:#c79a2b
  class b1 case
  classDef struct fill:#f1effa,stroke:#8a7fc0
  class b2 struct
  click b0 href "core/src/peer.rs" "Peer::propose, in Peer, core/src/peer.rs"
  %% edges attached to a record field: 1
"##
    );
}
