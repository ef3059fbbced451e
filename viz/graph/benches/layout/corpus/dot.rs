//! Writes a chart as DOT in two forms: with labels, as people write it by hand, and with fixed
//! sizes instead of labels, so that `dot` and another engine lay out identical nodes.

use std::fmt::Write;

use raftlens_graph::Direction;
use raftlens_layout::internal::{Size, SizedGraph, SizedNode};

use super::{Chart, ChartEdge, ChartNode};

/// Points in an inch, the unit of `width` and `height`.
const INCH: f64 = 72.0;

/// Writes the chart with labels, which `dot` measures itself.
pub(crate) fn write(chart: &Chart) -> String {
    write_with(chart, &Texts)
}

/// Writes the chart with the fixed sizes of `sized`, so that `dot` measures no text.
pub(crate) fn write_sized(chart: &Chart, sized: &SizedGraph) -> String {
    write_with(chart, &Sizes(sized))
}

/// The attribute lists of nodes, clusters and edges.
trait Attributes {
    fn defaults(&self) -> &'static str;
    fn of_node(&self, chart: &Chart, index: usize) -> String;
    fn of_cluster(&self, chart: &Chart, index: usize) -> String;
    fn label(&self, chart: &Chart, index: usize) -> Option<String>;
    /// The record port for an edge that names no field.
    fn head(&self, of: &ChartNode) -> Option<&'static str>;
}

fn write_with(chart: &Chart, attributes: &dyn Attributes) -> String {
    let direction = match chart.direction {
        Direction::LeftRight => "LR",
        Direction::RightLeft => "RL",
        Direction::TopDown => "TB",
        Direction::BottomUp => "BT",
    };
    let mut out = format!("digraph {} {{\n", quoted(&chart.name));
    let _ = writeln!(out, "    rankdir={direction};\n    newrank=true;");
    let _ = writeln!(out, "    {};", attributes.defaults());
    write_level(chart, attributes, None, 1, &mut out);
    for (index, edge) in chart.edges.iter().enumerate() {
        let end = |node: usize, field: Option<usize>| {
            let head = || attributes.head(&chart.nodes[node]).map(str::to_owned);
            match field.map(|field| format!("f{field}")).or_else(head) {
                Some(port) => format!("n{node}:{port}"),
                None => format!("n{node}"),
            }
        };
        let ChartEdge { from, to, from_field, to_field, .. } = *edge;
        let _ = write!(out, "    {} -> {}", end(from, from_field), end(to, to_field));
        let mut authored = Vec::new();
        authored.extend(attributes.label(chart, index).map(|label| format!("label={label}")));
        authored.extend(edge.is_data.then(|| "style=dashed".to_owned()));
        match authored.is_empty() {
            true => out.push_str(";\n"),
            false => {
                let _ = writeln!(out, " [{}];", authored.join(" "));
            }
        }
    }
    out.push_str("}\n");
    out
}

fn write_level(
    chart: &Chart,
    attributes: &dyn Attributes,
    level: Option<usize>,
    depth: usize,
    out: &mut String,
) {
    let indent = "    ".repeat(depth);
    for (index, _) in
        chart.clusters.iter().enumerate().filter(|(_, element)| element.parent == level)
    {
        let authored = attributes.of_cluster(chart, index);
        let _ = writeln!(out, "{indent}subgraph cluster_{index} {{\n{indent}    {authored};");
        write_level(chart, attributes, Some(index), depth + 1, out);
        let _ = writeln!(out, "{indent}}}");
    }
    for (index, _) in chart.nodes.iter().enumerate().filter(|(_, element)| element.cluster == level)
    {
        let _ = writeln!(out, "{indent}n{index} [{}];", attributes.of_node(chart, index));
    }
}

/// Attributes with the original labels.
struct Texts;

impl Attributes for Texts {
    fn defaults(&self) -> &'static str {
        "node [shape=box]"
    }

    fn of_node(&self, chart: &Chart, index: usize) -> String {
        let node = &chart.nodes[index];
        let mut lines = vec![node.title.as_str()];
        lines.extend(node.note.as_deref());
        if node.fields.is_empty() {
            return format!("label={}", quoted(&lines.join("\n")));
        }
        let plain = |text: &str| {
            let special = |c: char| "{}|<>".contains(c);
            text.chars()
                .flat_map(|c| special(c).then_some('\\').into_iter().chain([c]))
                .collect::<String>()
        };
        let mut cells: Vec<String> = vec![format!("<head> {}", plain(&lines.join("\n")))];
        let fields = node.fields.iter().enumerate();
        cells.extend(fields.map(|(index, field)| format!("<f{index}> {}", plain(field))));
        let cells = cells.join("|");
        // Record cells run across the rank direction; braces flip them, so that fields are stacked.
        let label = match chart.direction {
            Direction::LeftRight | Direction::RightLeft => cells,
            Direction::TopDown | Direction::BottomUp => format!("{{{cells}}}"),
        };
        format!("shape=record label=\"{}\"", label.replace('"', "\\\"").replace('\n', "\\n"))
    }

    fn of_cluster(&self, chart: &Chart, index: usize) -> String {
        format!("label={}", quoted(&chart.clusters[index].name))
    }

    fn label(&self, chart: &Chart, index: usize) -> Option<String> {
        chart.edges[index].label.as_deref().map(quoted)
    }

    fn head(&self, _: &ChartNode) -> Option<&'static str> {
        None
    }
}

/// Attributes with fixed sizes.
struct Sizes<'a>(&'a SizedGraph);

impl Attributes for Sizes<'_> {
    fn defaults(&self) -> &'static str {
        "node [shape=box fixedsize=true label=\"\"]"
    }

    fn of_node(&self, _: &Chart, index: usize) -> String {
        let node = &self.0.nodes[index];
        let Size { width, height } = node.size;
        let mut authored = format!("width={:.4} height={:.4}", width / INCH, height / INCH);
        if !node.ports.is_empty() {
            let _ = write!(authored, " shape=none margin=0 label={}", rows(node));
        }
        authored
    }

    fn of_cluster(&self, _: &Chart, index: usize) -> String {
        format!("label={}", blank(self.0.clusters[index].title))
    }

    fn label(&self, _: &Chart, index: usize) -> Option<String> {
        self.0.edges[index].label.map(blank)
    }

    fn head(&self, node: &ChartNode) -> Option<&'static str> {
        (!node.fields.is_empty()).then_some("head")
    }
}

/// Returns the cells of a record: its header, and one per field.
fn rows(node: &SizedNode) -> String {
    let width = node.size.width.floor();
    let cell = |port: &str, height: f64| {
        format!(
            "<TR><TD PORT=\"{port}\" FIXEDSIZE=\"TRUE\" WIDTH=\"{width}\" HEIGHT=\"{}\"></TD></TR>",
            height.floor().max(1.0)
        )
    };
    let head = node.ports.first().map_or(node.size.height, |port| port.area.y);
    let fields = node.ports.iter().enumerate();
    let fields = fields.map(|(index, port)| cell(&format!("f{index}"), port.area.height));
    table(&format!("{}{}", cell("head", head), fields.collect::<String>()))
}

fn blank(size: Size) -> String {
    let (width, height) = (size.width.ceil(), size.height.ceil());
    table(&format!("<TR><TD FIXEDSIZE=\"TRUE\" WIDTH=\"{width}\" HEIGHT=\"{height}\"></TD></TR>"))
}

fn table(rows: &str) -> String {
    format!(
        "<<TABLE BORDER=\"0\" CELLBORDER=\"0\" CELLSPACING=\"0\" CELLPADDING=\"0\">{rows}</TABLE>>"
    )
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\\\"").replace('\n', "\\n"))
}
