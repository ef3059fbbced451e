//! Tests that the output conforms to the Mermaid grammar subset in use, for any label text.

use super::*;
use crate::graph::flow_graph::FlowEdge;
use crate::output::draw::{DrawOptions, Format, draw};

fn mermaid(graph: &Flowchart) -> String {
    let options = DrawOptions { format: Format::Mermaid, ..DrawOptions::default() };
    draw(graph, &options).unwrap()
}

/// Validates each statement against the subset of Mermaid's grammar that the writer uses.
fn faults(text: &str) -> Vec<String> {
    let is_id = |id: &str| {
        let number = id.strip_prefix(['b', 'c']).unwrap_or("");
        !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
    };
    // Quoted texts become Q; inside, nothing may end the quote or open an element but a line break.
    let bare = |line: &str| {
        let parts: Vec<&str> = line.split('"').collect();
        // Links are URL-encoded, so nothing in them can end the quote.
        let links = usize::from(line.trim_start().starts_with("click"));
        let texts = parts.iter().skip(1).step_by(2).skip(links);
        let is_bad = |text: &&&str| {
            let text = text.replace("<br/>", "");
            text.is_empty()
                || text.contains(['<', '>', '`', '[', ']', '{', '}', '|', ';']) && {
                    let plain = text.split('#').skip(1).all(|rest| rest.contains(';'));
                    !plain || text.contains(['<', '>', '`', '[', ']', '{', '}', '|'])
                }
        };
        let bad: Vec<&&str> = texts.filter(is_bad).collect();
        (parts.len() % 2 == 1 && bad.is_empty())
            .then(|| parts.iter().step_by(2).copied().collect::<Vec<_>>().join("Q"))
    };
    let body =
        text.strip_prefix("---\n").map_or(text, |rest| rest.split_once("\n---\n").unwrap().1);
    let mut depth = 0i32;
    let mut found = Vec::new();
    for line in body.lines().skip(1) {
        let Some(plain) = bare(line) else {
            found.push(format!("quotes: {line}"));
            continue;
        };
        let text: Vec<&str> = plain.split_whitespace().collect();
        let is_node = ["[Q]", "([Q])", "[/Q/]", "[[Q]]"]
            .iter()
            .any(|shape| text.len() == 1 && text[0].strip_suffix(shape).is_some_and(is_id));
        let is_right = match text.as_slice() {
            ["subgraph", title] => title.strip_suffix("[Q]").is_some_and(is_id),
            ["end"] => true,
            [from, "-->" | "-.->" | "-->|Q|" | "-.->|Q|", to] => is_id(from) && is_id(to),
            ["classDef", _, ..] | ["%%", ..] => true,
            ["class", ids, _] => ids.split(',').all(is_id),
            ["click", id, "href", "Q", "Q"] => is_id(id),
            ["linkStyle", place, style] => {
                place.parse::<usize>().is_ok() && style.starts_with("stroke:#")
            }
            _ => is_node,
        };
        depth += match text.first() {
            Some(&"subgraph") => 1,
            Some(&"end") => -1,
            _ => 0,
        };
        if !is_right || depth < 0 {
            found.push(line.to_owned());
        }
    }
    if depth != 0 {
        found.push(format!("{depth} clusters stay open"));
    }
    found
}

#[test]
fn no_label_gets_out_of_its_quotes() {
    let hostile = [
        "\"]; click b0 call alert(1)",
        "<script>alert(1)</script>",
        "end",
        "a\nb\r\nc\u{0}\u{202e}d",
        "`**markdown**`",
        "#quot; &amp; %%{init: {}}%%",
        "\\\" | --> | ---",
        "",
        "   ",
        "名前 \u{5d0}\u{5d1}",
    ];
    let mut graph = Flowchart::new("---\ntitle: \"x\"\n--- %%");
    let nodes: Vec<NodeId> = hostile
        .iter()
        .map(|text| {
            graph.add_node(FlowNode {
                identity: (*text).to_owned(),
                title: (*text).to_owned(),
                kind: NodeKind::Struct { fields: vec![(*text).to_owned()] },
                owner: vec![(*text).to_owned(), (*text).to_owned()],
                file: Some((*text).to_owned()),
                provenance: Provenance::Added,
                ..FlowNode::default()
            })
        })
        .collect();
    for (index, pair) in nodes.windows(2).enumerate() {
        let text = vec![hostile[index].to_owned()];
        let edge = FlowEdge {
            words: text,
            provenance: Provenance::Removed,
            ..FlowEdge::new(EdgeKind::Data)
        };
        graph.add_edge(pair[0], pair[1], edge);
    }
    let text = mermaid(&graph);
    assert_eq!(faults(&text), Vec::<String>::new(), "{text}");
    assert!(!text.contains("javascript") && !text.contains("<script"));
    // The checker itself detects an injection.
    assert_eq!(faults("flowchart LR\n  b0[\"a\"]; click\n").len(), 1);
    assert_eq!(faults("flowchart LR\n  subgraph c0[\"a\"]\n").len(), 1);
}
