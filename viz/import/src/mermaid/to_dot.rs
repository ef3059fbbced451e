//! Converts a flowchart to DOT.

use std::collections::HashMap;

use raftlens_render::internal::escape::quoted;

use super::style::Colors;
use super::{MermaidChart, MermaidEdge, MermaidNode, MermaidShape};

/// Maximum length of a label, in characters. Escaped, it fits Graphviz's 16,384 bytes for a string.
const MAX_LABEL_CHARACTERS: usize = 3_000;

/// A step in the depth-first traversal of the subgraphs.
enum ToDotStep {
    Open(usize),
    Close,
}

impl MermaidChart {
    /// Returns the chart as DOT, with the Mermaid IDs as node names.
    ///
    /// An edge to a subgraph goes to its first node. If it has none, the subgraph becomes a node.
    pub fn to_dot(&self) -> String {
        let mut lines =
            vec!["digraph {".to_owned(), format!("rankdir={};", self.direction.rankdir())];
        let endpoints = self.endpoints();

        // The statements directly within each subgraph, or within `None` for the top level.
        let titles: HashMap<&str, &str> =
            self.subgraphs.iter().map(|subgraph| (&*subgraph.id, &*subgraph.title)).collect();
        let mut statements: HashMap<Option<usize>, Vec<String>> = HashMap::new();
        for (index, node) in self.nodes.iter().enumerate() {
            if endpoints[index] == index {
                let title = titles.get(&*node.id).copied();
                statements.entry(node.subgraph).or_default().push(node_statement(node, title));
            }
        }
        lines.extend(statements.remove(&None).unwrap_or_default());

        let mut children: HashMap<Option<usize>, Vec<ToDotStep>> = HashMap::new();
        for (index, subgraph) in self.subgraphs.iter().enumerate().rev() {
            children.entry(subgraph.parent).or_default().push(ToDotStep::Open(index));
        }
        let mut stack = children.remove(&None).unwrap_or_default();
        while let Some(step) = stack.pop() {
            let ToDotStep::Open(index) = step else {
                lines.push("}".to_owned());
                continue;
            };
            let subgraph = &self.subgraphs[index];
            lines.push(format!("subgraph cluster_{index} {{"));
            lines.push(format!(
                "graph [{}];",
                cluster_attributes(&subgraph.title, &subgraph.colors)
            ));
            lines.extend(statements.remove(&Some(index)).unwrap_or_default());
            stack.push(ToDotStep::Close);
            stack.extend(children.remove(&Some(index)).unwrap_or_default());
        }

        for edge in &self.edges {
            let [from, to] = [edge.from, edge.to].map(|end| name(&self.nodes[endpoints[end]]));
            lines.push(format!("{from} -> {to}{};", edge_attributes(edge)));
        }
        if let Some(title) = &self.title {
            lines.push(format!("graph [label={}, labelloc=t];", label(title)));
        }
        lines.join("\n") + "\n}\n"
    }

    /// Returns, for each node, the index of the node at which its edges end.
    fn endpoints(&self) -> Vec<usize> {
        let mut first_nodes: HashMap<&str, usize> = HashMap::new();
        for (index, node) in self.nodes.iter().enumerate().filter(|(_, node)| !node.is_subgraph) {
            for ancestor in
                std::iter::successors(node.subgraph, |inner| self.subgraphs[*inner].parent)
            {
                first_nodes.entry(&self.subgraphs[ancestor].id).or_insert(index);
            }
        }

        let nodes = self.nodes.iter().enumerate();
        nodes.map(|(index, node)| first_nodes.get(&*node.id).copied().unwrap_or(index)).collect()
    }
}

/// Quotes the ID of a node, which contains no quote or control character.
fn name(node: &MermaidNode) -> String {
    // DOT keeps backslashes in a name, but a final one would escape the closing quote.
    if node.id.ends_with('\\') {
        return quoted(&node.id);
    }
    format!("\"{}\"", node.id)
}

/// Quotes a label with `\n` between its lines, and truncates it to the length that Graphviz accepts.
fn label(text: &str) -> String {
    let mut shown: String = text.chars().take(MAX_LABEL_CHARACTERS).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }

    let mut lines = Vec::new();
    for line in shown.lines().map(quoted) {
        lines.push(line[1..line.len() - 1].to_owned());
    }
    format!("\"{}\"", lines.join("\\n"))
}

/// Returns the statement for a node; `title` is that of the empty subgraph that it stands for.
fn node_statement(node: &MermaidNode, title: Option<&str>) -> String {
    let text = node.label.as_ref().map_or_else(|| node.id.clone(), |lines| lines.join("\n"));
    let mut attributes =
        format!("label={}, shape={}", label(title.unwrap_or(&text)), dot_shape(node.shape));

    let is_rounded = matches!(node.shape, MermaidShape::Rounded | MermaidShape::Stadium);
    attributes += match (is_rounded, node.colors.fill.is_some()) {
        (true, true) => ", style=\"rounded,filled\"",
        (true, false) => ", style=rounded",
        (false, true) => ", style=filled",
        (false, false) => "",
    };
    if node.shape == MermaidShape::Subroutine {
        attributes += ", peripheries=2";
    }

    let Colors { fill, stroke, text } = &node.colors;
    for (key, color) in [("fillcolor", fill), ("color", stroke), ("fontcolor", text)] {
        if let Some(color) = color {
            attributes += &format!(", {key}={}", quoted(color));
        }
    }
    format!("{} [{attributes}];", name(node))
}

fn cluster_attributes(title: &str, colors: &Colors) -> String {
    // A cluster inherits the attributes of its parent, so each one is set.
    let style = if colors.fill.is_some() { "filled" } else { "solid" };
    let mut attributes = format!("label={}, style={style}", label(title));
    for (key, color) in
        [("fillcolor", &colors.fill), ("color", &colors.stroke), ("fontcolor", &colors.text)]
    {
        attributes += &format!(", {key}={}", quoted(color.as_deref().unwrap_or_default()));
    }
    attributes
}

/// Returns the bracketed attributes of an edge, or nothing if it has the defaults.
fn edge_attributes(edge: &MermaidEdge) -> String {
    let mut attributes =
        Vec::from_iter(edge.label.iter().map(|text| format!("label={}", label(text))));
    for (applies, attribute) in [
        (edge.is_dotted, "style=dotted"),
        (edge.is_thick, "style=bold"),
        (edge.is_invisible, "style=invis"),
        (edge.is_bidirectional, "dir=both"),
        (!edge.is_bidirectional && !edge.is_directed, "dir=none"),
    ] {
        if applies {
            attributes.push(attribute.to_owned());
        }
    }

    if attributes.is_empty() {
        return String::new();
    }
    format!(" [{}]", attributes.join(", "))
}

fn dot_shape(shape: MermaidShape) -> &'static str {
    match shape {
        MermaidShape::Rectangle
        | MermaidShape::Rounded
        | MermaidShape::Stadium
        | MermaidShape::Subroutine => "box",
        MermaidShape::Cylinder | MermaidShape::Storage => "cylinder",
        MermaidShape::Circle => "circle",
        MermaidShape::DoubleCircle => "doublecircle",
        MermaidShape::Ellipse => "ellipse",
        MermaidShape::Asymmetric => "cds",
        MermaidShape::Rhombus => "diamond",
        MermaidShape::Hexagon => "hexagon",
        MermaidShape::Parallelogram => "parallelogram",
        MermaidShape::Trapezoid => "trapezium",
        MermaidShape::InvertedTrapezoid => "invtrapezium",
        MermaidShape::Triangle => "triangle",
        MermaidShape::Document => "note",
        MermaidShape::Text => "plaintext",
    }
}
