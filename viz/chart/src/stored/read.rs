//! Reads the nodes and edges of a chart that any version has written as SVG, DOT or Mermaid.

use std::collections::{HashMap, HashSet};

use raftlens_model::internal::profile::RUN;

use super::{Node, NodeId, OmittedRoots, StoredChart};

/// A node as its file has it.
struct WrittenNode {
    id: String,
    name: String,
    is_data: bool,
    calls: u64,
    /// Its figures and notes.
    lines: Vec<String>,
}

/// An edge as its file has it.
struct WrittenEdge {
    tail: String,
    head: String,
    /// Its classes and its label.
    text: String,
    /// Whether the file does not say where it stands among the edges of its tail.
    is_unordered: bool,
}

impl WrittenEdge {
    fn new(tail: String, head: String, text: String) -> WrittenEdge {
        WrittenEdge { is_unordered: text.contains("concurrent"), tail, head, text }
    }
}

impl StoredChart {
    /// Reads a file. Returns `None` if it is no chart of raftlens.
    pub(super) fn read(text: &str) -> Option<StoredChart> {
        let (nodes, edges) = match text.split_whitespace().next()? {
            "<svg" => read_svg(text),
            "digraph" => read_dot(text),
            _ => read_mermaid(text),
        };

        let omitted_roots = match between(text, ">not drawn: ", "<") {
            Some(legend) if legend.contains("set-up call") && !legend.contains("other root") => {
                OmittedRoots::SetUp
            }
            Some(_) => OmittedRoots::Any,
            None if text.starts_with("<svg") => OmittedRoots::None,
            None => OmittedRoots::SetUp,
        };
        let mut chart = StoredChart { nodes: Vec::new(), omitted_roots };

        // An edge leads to the first step of a node, and leaves from its last.
        let mut ends = HashMap::new();
        for node in &nodes {
            let first = chart.nodes.len();
            chart.add_steps(node);
            ends.insert(&node.id, (first, chart.nodes.len() - 1));
        }

        let mut heads = HashSet::new();
        for WrittenEdge { tail, head, text, is_unordered } in &edges {
            let (tail, head) = (ends.get(tail)?.1, ends.get(head)?.0);
            let is_of_run = chart.nodes[tail].name == RUN;
            chart.nodes[tail].callees.push(head);
            chart.nodes[head].is_unordered |= is_unordered;
            chart.nodes[head].is_entry |=
                is_of_run || text.contains("inferred") || text.contains("during");
            heads.insert(head);
        }
        for (first, _) in ends.values().filter(|(first, _)| !heads.contains(first)) {
            chart.nodes[*first].is_entry = true;
        }
        (!chart.nodes.is_empty()).then_some(chart)
    }

    /// Adds a node, and one for each step that it names after an arrow.
    fn add_steps(&mut self, written: &WrittenNode) {
        let has_line = |text: &str| written.lines.iter().any(|line| line.contains(text));
        let undrawn = written.lines.iter().find_map(|line| between(line, "(+", " more)"));
        let node = Node {
            name: without_suffixes(&written.name),
            is_data: written.is_data,
            calls: written.calls,
            undrawn: undrawn.and_then(|count| count.parse().ok()).unwrap_or(0),
            is_called_elsewhere: has_line("also called elsewhere"),
            ..Node::default()
        };
        self.nodes.push(node.clone());

        for inner in written.lines.iter().filter_map(|line| line.strip_prefix("→ ")) {
            let names =
                match between(inner, "the same ", " steps").and_then(|it| it.parse::<u8>().ok()) {
                    Some(count) => vec!["…"; count.into()],
                    None => vec![inner],
                };
            for name in names {
                let next: NodeId = self.nodes.len();
                self.nodes[next - 1].callees.push(next);
                self.nodes.push(Node { name: without_suffixes(name), ..node.clone() });
            }
        }
    }
}

/// Removes what tells a node from its namesakes, and writes the title of equal siblings as a pattern.
fn without_suffixes(name: &str) -> String {
    let is_number = |text: &str| text.parse::<u32>().is_ok();
    if name
        .strip_suffix(" others")
        .and_then(|it| it.rsplit_once(" and "))
        .is_some_and(|it| is_number(it.1))
    {
        return "…".to_owned();
    }

    let name = name.rsplit_once(" #").filter(|it| is_number(it.1)).map_or(name, |it| it.0);
    name.rsplit_once(" (line ").map_or(name, |it| it.0).to_owned()
}

fn read_svg(text: &str) -> (Vec<WrittenNode>, Vec<WrittenEdge>) {
    let (mut nodes, mut edges) = (Vec::new(), Vec::new());
    for group in text.split("<g id=\"").skip(1) {
        let tag = group.split('>').next().unwrap_or_default();
        let attribute = |key: &str| between(tag, &format!(" {key}=\""), "\"").map(without_entities);
        let class = attribute("class").unwrap_or_default();

        // The tooltip has each note on one line, however the node wraps it.
        let tooltip = without_entities(between(group, "<title>", "</title>").unwrap_or_default());
        let mut lines = Vec::from_iter(tooltip.lines().skip(1).map(str::to_owned));

        if let Some((tail, head)) = attribute("data-from").zip(attribute("data-to")) {
            edges.push(WrittenEdge::new(tail, head, class + &lines.concat()));
        } else if let Some(name) = attribute("data-identity") {
            lines.extend(between(group, "(+", " more)").map(|count| format!("(+{count} more)")));
            nodes.push(WrittenNode {
                id: tag.split('"').next().unwrap_or_default().to_owned(),
                name,
                is_data: !class.contains("function"),
                calls: attribute("data-calls").and_then(|calls| calls.parse().ok()).unwrap_or(0),
                lines,
            });
        }
    }
    restore_order(&nodes, &mut edges);
    (nodes, edges)
}

/// An SVG lists the hand-offs before the calls, which are drawn over them. Its nodes are in pre-order, so they give
/// the order of a caller that has both, except for shared code, which stands below its first caller.
fn restore_order(nodes: &[WrittenNode], edges: &mut [WrittenEdge]) {
    let tails = |is_hand_off: bool| {
        let own = edges.iter().filter(|edge| edge.text.starts_with("arrow data") == is_hand_off);
        HashSet::<String>::from_iter(own.map(|edge| edge.tail.clone()))
    };
    let mixed = &tails(true) & &tails(false);
    let heads = Vec::from_iter(edges.iter().map(|edge| edge.head.clone()));

    for edge in edges.iter_mut().filter(|edge| mixed.contains(&edge.tail)) {
        edge.is_unordered |= heads.iter().filter(|head| **head == edge.head).count() > 1;
    }
    edges.sort_by_cached_key(|edge| {
        nodes.iter().position(|node| node.id == edge.head).filter(|_| mixed.contains(&edge.tail))
    });
}

fn read_dot(text: &str) -> (Vec<WrittenNode>, Vec<WrittenEdge>) {
    let (mut nodes, mut numbered_edges) = (Vec::new(), Vec::new());
    for line in text.lines() {
        let Some((id, rest)) = dot_string(line.trim_start()) else { continue };
        let attribute = |key: &str| Some(dot_string(rest.split_once(&format!("{key}="))?.1)?.0);
        let class = attribute("class").unwrap_or_default();
        let tooltip = attribute(" tooltip").unwrap_or_default();

        if !rest.starts_with('[') {
            let Some((head, _)) = rest.split_once(" -> ").and_then(|it| dot_string(it.1)) else {
                continue;
            };
            let number = attribute(" headlabel").and_then(|it| it.parse::<usize>().ok());
            let text = class + &attribute(" label").unwrap_or_default();
            numbered_edges.push((number, WrittenEdge::new(id, head, text)));
            continue;
        }

        let label = attribute(" label").unwrap_or_default();
        nodes.push(WrittenNode {
            id,
            name: tooltip.lines().next().unwrap_or_default().to_owned(),
            is_data: !class.contains("function"),
            calls: between(&tooltip, "\nexecuted ", "×").and_then(count).unwrap_or(0),
            lines: label.lines().skip(1).map(str::to_owned).collect(),
        });
    }

    // Graphviz puts the last edge of a node on top, and an edge that it may move has a number.
    numbered_edges.reverse();
    numbered_edges.sort_by_key(|(number, _)| *number);
    (nodes, numbered_edges.into_iter().map(|(_, edge)| edge).collect())
}

/// Returns the text of the quoted string with which some DOT begins, and the rest.
fn dot_string(code: &str) -> Option<(String, &str)> {
    let mut characters = code.strip_prefix('"')?.chars();
    let mut text = String::new();
    loop {
        match characters.next()? {
            '"' => return Some((text.replace("&amp;", "&"), characters.as_str())),
            '\\' => text.push(characters.next().map(|it| if it == 'n' { '\n' } else { it })?),
            character => text.push(character),
        }
    }
}

fn read_mermaid(text: &str) -> (Vec<WrittenNode>, Vec<WrittenEdge>) {
    let (mut nodes, mut edges) = (Vec::new(), Vec::new());
    for line in text.lines().map(str::trim).filter(|line| line.starts_with('b')) {
        let (id, rest) = line.split_at(line.find([' ', '[', '(']).unwrap_or(0));
        let label = between(rest, "\"", "\"").unwrap_or_default();

        if let Some((_, head)) = rest.rsplit_once(' ').filter(|_| rest.starts_with(' ')) {
            edges.push(WrittenEdge::new(id.to_owned(), head.to_owned(), label.to_owned()));
            continue;
        }

        let mut lines = label.split("<br/>").map(without_mermaid_entities);
        let name = lines.next().unwrap_or_default();
        let lines = Vec::from_iter(lines);

        // A single call has no count.
        let calls = lines.iter().find_map(|line| count(line.split_once('×')?.0)).unwrap_or(1);
        nodes.push(WrittenNode {
            id: id.to_owned(),
            name,
            is_data: !rest.starts_with("[\""),
            calls,
            lines,
        });
    }
    (nodes, edges)
}

fn without_entities(xml: &str) -> String {
    let entities = [
        ("&quot;", "\""),
        ("&#39;", "'"),
        ("&#10;", "\n"),
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&amp;", "&"),
    ];
    entities
        .iter()
        .fold(xml.to_owned(), |text, (entity, character)| text.replace(entity, character))
}

/// Decodes `#lt;` and `#95;`.
fn without_mermaid_entities(code: &str) -> String {
    let mut pieces = code.split('#');
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for (entity, rest) in pieces.filter_map(|piece| piece.split_once(';')) {
        match entity.parse().ok().and_then(char::from_u32) {
            Some(character) => text.push(character),
            None => text += &without_entities(&format!("&{entity};")),
        }
        text += rest;
    }
    text
}

/// Parses `1,024`.
fn count(text: &str) -> Option<u64> {
    text.replace(',', "").parse().ok()
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    Some(text.split_once(start)?.1.split_once(end)?.0)
}
