//! The palette and dimensions shared by all writers.
//!
//! Each colour has a light and a dark variant. Colour is never the only cue: data edges are dashed,
//! and each node kind has its own shape.

use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowNode, Flowchart, NodeKind, Tone};
use crate::graph::provenance::Provenance;

/// The requested font; text is measured with its metrics (those of Arial and Helvetica).
pub(crate) const FONT: &str = "Arial";
/// The first name of [`FONT_STACK`].
#[cfg(feature = "png")]
pub(crate) const PRIMARY_FAMILY: &str = "Liberation Sans";
/// The fonts that a viewer may use, best first; all but the last few are as wide as `FONT`.
pub const FONT_STACK: &str = "'Liberation Sans', Arial, Helvetica, Arimo, 'Noto Sans', \
     'Noto Sans CJK SC', 'PingFang SC', 'Microsoft YaHei', 'WenQuanYi Micro Hei', sans-serif";
/// Font size of a node title, in points.
pub(crate) const TITLE_SIZE: f64 = 12.0;
/// Font size of node measurements and record fields, in points.
pub(crate) const NOTE_SIZE: f64 = 9.5;
/// Font size of an edge label, in points.
pub(crate) const EDGE_LABEL_SIZE: f64 = 9.0;
/// Font size of measurements in a chart of spans, where they are most of the text, in points.
pub const MEASUREMENT_SIZE: f64 = 11.0;
/// Font size and fonts of quoted code. Each of those fonts is 0.6 of its size wide.
pub(crate) const CODE_SIZE: f64 = 11.0;
pub(crate) const CODE_FONT_STACK: &str = "'Liberation Mono', 'Courier New', Cousine, monospace";
/// Font size of a cluster title, in points.
pub const CLUSTER_SIZE: f64 = 11.5;
/// Font size of the chart title, in points.
pub(crate) const HEADING_SIZE: f64 = 17.0;
/// Smallest font size in a call tree, which is read unscaled in a column of text.
pub const TREE_TEXT_SIZE: f64 = 11.0;
/// The smallest text that is legible in a map which is scaled to its column, in pixels.
const MIN_MAP_TEXT_SIZE: f64 = 9.0;

/// Returns the width of the widest map whose text is legible in a column of `width` pixels.
pub fn max_map_width(width: u32) -> f64 {
    f64::from(width) * TREE_TEXT_SIZE / MIN_MAP_TEXT_SIZE
}

/// Returns the font size of the notes and record fields of `graph`, in points.
pub(crate) fn note_size(graph: &Flowchart) -> f64 {
    if graph.annotations.is_for_column() {
        return TREE_TEXT_SIZE;
    }
    if graph.is_from_spans() || graph.is_tree() { MEASUREMENT_SIZE } else { NOTE_SIZE }
}

/// Returns the font size of the labels at the ends of edges, such as the call order, in points.
pub(crate) fn end_label_size(graph: &Flowchart) -> f64 {
    if graph.is_from_spans() || graph.is_tree() { MEASUREMENT_SIZE } else { EDGE_LABEL_SIZE }
}

/// Returns the font size of the edge labels of `graph`, in points.
pub(crate) fn edge_label_size(graph: &Flowchart) -> f64 {
    if graph.annotations.is_for_column() {
        return TREE_TEXT_SIZE;
    }
    if graph.is_from_spans() || graph.is_tree() { MEASUREMENT_SIZE } else { EDGE_LABEL_SIZE }
}

/// A colour with light-mode and dark-mode variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Color {
    /// The CSS colour in light mode.
    pub light: &'static str,
    /// The CSS colour in dark mode.
    pub dark: &'static str,
}

const fn color(light: &'static str, dark: &'static str) -> Color {
    Color { light, dark }
}

/// Background.
pub const BACKGROUND: Color = color("#ffffff", "#14181d");
/// Primary text.
pub const TEXT: Color = color("#1f2933", "#e4e9ee");
/// Secondary text.
pub const SECONDARY_TEXT: Color = color("#55636f", "#9fb0bd");
/// Secondary text and failure rates in the nodes of a chart of spans. On the darkest shade, they still have
/// the contrast of 4.5 to 1 that WCAG 2 asks for.
pub(crate) const NOTE_ON_SHADE: Color = color("#434f5b", "#bfcbd5");
pub(crate) const FAILURE_ON_SHADE: Color = color("#9a1616", "#ffb8b1");
/// Border of a cluster.
pub(crate) const CLUSTER_LINE: Color = color("#cdd6de", "#37424d");
/// Clusters, by depth; deeper ones repeat.
pub(crate) const CLUSTER_FILLS: [Color; 3] =
    [color("#f5f8fa", "#1a2027"), color("#eaf0f4", "#212932"), color("#dfe8ee", "#28323d")];

/// The style of one node kind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeStyle {
    /// CSS class and variable prefix.
    pub(crate) class: &'static str,
    /// Name in the legend.
    pub(crate) name: &'static str,
    /// Fill colour.
    pub(crate) fill: Color,
    /// Border.
    pub(crate) stroke: Color,
}

const FUNCTION: NodeStyle = NodeStyle {
    class: "function",
    name: "function",
    fill: color("#ffffff", "#232c36"),
    stroke: color("#7c93a8", "#6b8299"),
};
const CASE: NodeStyle = NodeStyle {
    class: "case",
    name: "branch taken",
    fill: color("#fff6dd", "#3a321b"),
    stroke: color("#c79a2b", "#b8912f"),
};
const VARIABLE: NodeStyle = NodeStyle {
    class: "variable",
    name: "value",
    fill: color("#eef7ee", "#1f3024"),
    stroke: color("#6fa377", "#5f9268"),
};
const STRUCT: NodeStyle = NodeStyle {
    class: "struct",
    name: "record",
    fill: color("#f1effa", "#2a2740"),
    stroke: color("#8a7fc0", "#8379b8"),
};

/// Style of a node marked as an error, of any kind.
pub(crate) const ERROR: NodeStyle = NodeStyle {
    class: "wrong",
    name: "violation",
    fill: color("#fde8e6", "#43211f"),
    stroke: color("#c62828", "#ef6b62"),
};

/// The one accent: the style of the node or edge that a finding names.
pub(crate) const FINDING: NodeStyle = NodeStyle {
    class: "finding",
    name: "finding",
    fill: color("#ffefe4", "#4a2410"),
    stroke: color("#c2410c", "#fb923c"),
};
/// Stroke width of a finding and of the main path, in points.
pub(crate) const BOLD_WIDTH: f64 = 2.6;
/// Colour of the calls on the main path.
pub(crate) const MAIN_PATH: Color = color("#33414e", "#cfd8e0");

/// Style of an undocumented node.
pub(crate) const UNDOCUMENTED: NodeStyle = NodeStyle {
    class: "undocumented",
    name: "not documented",
    fill: color("#e3f0ff", "#16304d"),
    stroke: color("#1565c0", "#64a8f0"),
};

/// Style of a node added in a diff.
pub(crate) const ADDED: NodeStyle = NodeStyle {
    class: "added",
    name: "new",
    fill: color("#f4e9fb", "#33203f"),
    stroke: color("#7b1fa2", "#c58be0"),
};

/// Style of a node that became slower.
pub(crate) const SLOWER: NodeStyle = NodeStyle {
    class: "slower",
    name: "slower than before",
    fill: color("#fff0e0", "#42290f"),
    stroke: color("#d95f02", "#f09a4a"),
};

/// Returns the style of a marked node. Its colours are those of existing CSS variables, named by
/// [`mark_variable`].
pub(crate) fn mark_style(mark: Mark) -> NodeStyle {
    match mark {
        Mark::Target => NodeStyle { class: "target", name: "target", ..UNDOCUMENTED },
        Mark::External => NodeStyle { class: "external", name: "external function", ..FUNCTION },
        Mark::Wait => NodeStyle { class: "wait", name: "wait", ..FUNCTION },
        Mark::Highlight => NodeStyle { class: "highlight", name: "highlighted", ..CASE },
    }
}

/// Returns the stem of the CSS variables with the colours of a mark.
pub(crate) fn mark_variable(mark: Mark) -> &'static str {
    match mark {
        Mark::Target => UNDOCUMENTED.class,
        Mark::External | Mark::Wait => FUNCTION.class,
        Mark::Highlight => CASE.class,
    }
}

/// Returns the SVG attribute that distinguishes a marked node without colour.
pub(crate) fn mark_stroke(mark: Mark) -> (&'static str, &'static str) {
    match mark {
        Mark::Target | Mark::Highlight => ("stroke-width", "2.5"),
        Mark::External => ("stroke-dasharray", "3 3"),
        Mark::Wait => ("stroke-width", "1"),
    }
}

/// The colours of a map: its lines, its waits, and its bars for all reads and for those of a finding.
pub(crate) const WAY: Color = Color { light: "#a9bacb", dark: "#566879" };
pub(crate) const SHORTCUT: Color = Color { light: "#8fcf9f", dark: "#3f7d52" };
pub(crate) const WAIT_FILL: Color = Color { light: "#e2edf7", dark: "#23384c" };
pub(crate) const BAR: Color = Color { light: "#7d9cbb", dark: "#6e92b5" };
pub(crate) const AFFECTED_BAR: Color = Color { light: "#f0b48f", dark: "#8a5330" };

/// The provenance-specific styles.
pub(crate) const PROVENANCE_STYLES: [NodeStyle; 3] = [UNDOCUMENTED, ADDED, SLOWER];

/// Returns the style with which a provenance overrides that of the node kind, if any.
pub(crate) fn provenance_style(provenance: Provenance) -> Option<NodeStyle> {
    match provenance {
        Provenance::Gone | Provenance::Removed => Some(ERROR),
        Provenance::Undocumented | Provenance::Faster => Some(UNDOCUMENTED),
        Provenance::Added => Some(ADDED),
        Provenance::Slower => Some(SLOWER),
        Provenance::Unsaid | Provenance::NeverTaken | Provenance::CodeOnly | Provenance::Silent => {
            None
        }
    }
}

/// All kinds, in the order of the legend.
pub(crate) const NODE_STYLES: [NodeStyle; 4] = [FUNCTION, CASE, VARIABLE, STRUCT];

/// Returns a node's style: that of its kind, or red if it is marked as an error.
pub(crate) fn effective_node_style(node: &FlowNode) -> NodeStyle {
    let style = node_style(&node.kind);
    let overriding = match node.tone {
        Tone::Wrong => Some(ERROR),
        Tone::Plain => provenance_style(node.provenance),
    };
    match overriding {
        Some(overriding) => NodeStyle { fill: overriding.fill, stroke: overriding.stroke, ..style },
        None => style,
    }
}

/// Returns the style of a node kind.
pub(crate) fn node_style(kind: &NodeKind) -> NodeStyle {
    match kind {
        NodeKind::Function => FUNCTION,
        NodeKind::Case => CASE,
        NodeKind::Variable => VARIABLE,
        NodeKind::Struct { .. } => STRUCT,
    }
}

/// Returns the fill of a cluster at nesting level `depth`.
pub(crate) fn cluster_fill(depth: usize) -> Color {
    CLUSTER_FILLS[depth % CLUSTER_FILLS.len()]
}

/// Calls are grey, data is green.
pub(crate) fn edge_color(kind: EdgeKind) -> Color {
    match kind {
        EdgeKind::Call => color("#8796a3", "#7f8e9b"),
        EdgeKind::Data => color("#3d9955", "#4fae68"),
    }
}

/// Returns an edge's colour: that of its kind, or red.
pub(crate) fn tone_color(kind: EdgeKind, tone: Tone) -> Color {
    match tone {
        Tone::Plain => edge_color(kind),
        Tone::Wrong => ERROR.stroke,
    }
}

/// Like [`tone_color`], but takes provenance into account.
pub(crate) fn effective_edge_color(edge: &FlowEdge) -> Color {
    match provenance_style(edge.provenance) {
        Some(overriding) => overriding.stroke,
        None => tone_color(edge.kind, edge.tone),
    }
}

/// Returns an edge's stroke width, emphasizing edges marked as errors.
pub(crate) fn effective_edge_width(edge: &FlowEdge, share: f64) -> f64 {
    match edge.tone {
        Tone::Plain => edge_width(share),
        Tone::Wrong => 2.6,
    }
}

/// Returns the stroke width for a share of time: 1.1 to 3.2 points, so that hot edges stand out
/// without hiding others.
pub(crate) fn edge_width(share: f64) -> f64 {
    1.1 + 2.1 * share.clamp(0.0, 1.0).sqrt()
}

/// Returns each edge's time as a fraction of the longest edge's; zero if not measured.
pub(crate) fn time_shares(graph: &Flowchart) -> Vec<f64> {
    let sums: Vec<u128> = graph.edges().map(|(.., edge)| edge.latency.sum_ns()).collect();
    let max = sums.iter().copied().max().unwrap_or(0).max(1);
    sums.into_iter().map(|sum| sum as f64 / max as f64).collect()
}
