//! Layout engine that runs an installed Graphviz `dot`, for positioning only.
//!
//! Nodes, rows, labels and titles are passed as fixed-size cells, so `dot` never measures text. It
//! returns coordinates as JSON; the y axis, which points up in Graphviz, is flipped here.

use std::io::{ErrorKind, Write};
use std::process::{Command, Stdio};

use raftlens_layout::internal::{
    Child, Layout, LayoutError, Placed, PlacedEdge, Point, ReadingOrder, Rect, Size, SizedGraph,
    SizedNode, place_labels, reading_order, validate,
};
use serde_json::Value;

use crate::dot::escape::quoted;
use crate::dot::syntax::{self, Attributes};

/// Points in an inch, the unit of `width` and `height`.
const INCH: f64 = 72.0;
/// Number of line segments per curve segment.
const CURVE_STEPS: usize = 8;

/// Layout engine that runs an installed Graphviz `dot`.
#[derive(Clone, Debug)]
pub struct Graphviz {
    program: String,
}

impl Default for Graphviz {
    fn default() -> Self {
        Graphviz { program: "dot".to_owned() }
    }
}

impl Graphviz {
    /// Runs `program` instead of the `dot` on the PATH.
    pub fn with_program(program: impl Into<String>) -> Self {
        Graphviz { program: program.into() }
    }

    /// Runs the program with `input` on stdin and returns its stdout.
    fn run(&self, input: &str) -> Result<Vec<u8>, LayoutError> {
        let failed = |reason: String| LayoutError::DotFailed { reason };
        let mut child = Command::new(&self.program)
            .arg("-Tjson")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|error| match error.kind() {
                ErrorKind::NotFound => LayoutError::DotNotInstalled,
                _ => failed(error.to_string()),
            })?;
        // `dot` reads all of its input before it writes, so writing first cannot block for ever.
        let written = child.stdin.take().map(|mut pipe| pipe.write_all(input.as_bytes()));
        let output = child.wait_with_output().map_err(|error| failed(error.to_string()))?;
        if !output.status.success() {
            return Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
        }
        match written {
            Some(Err(error)) => Err(failed(error.to_string())),
            Some(Ok(())) | None => Ok(output.stdout),
        }
    }
}

impl Layout for Graphviz {
    fn name(&self) -> &'static str {
        "dot"
    }

    fn place(&self, graph: &SizedGraph) -> Result<Placed, LayoutError> {
        validate(graph)?;
        if graph.nodes.is_empty() {
            return Ok(Placed::default());
        }
        let output = self.run(&write(graph, &reading_order(graph)))?;
        let unreadable = || LayoutError::DotFailed {
            reason: "its output lacks the position of a node or edge".to_owned(),
        };
        // Labels come with stray bytes in some versions; numbers and ids are plain ASCII.
        let text = String::from_utf8_lossy(&output);
        let output: Value = serde_json::from_str(&text).map_err(|_| unreadable())?;
        let mut placed = read(graph, &output).ok_or_else(unreadable)?;
        place_labels(graph, &mut placed);
        placed.normalize();
        Ok(placed)
    }
}

/// Serializes the graph as DOT, with sizes in place of text.
fn write(graph: &SizedGraph, order: &ReadingOrder) -> String {
    let mut stmts = vec![
        syntax::graph_defaults(vec![
            ("rankdir", quoted("LR")),
            ("newrank", quoted("true")),
            ("nodesep", quoted("0.25")),
            ("ranksep", quoted("0.5")),
        ]),
        syntax::node_defaults(vec![("fixedsize", quoted("true"))]),
        syntax::edge_defaults(vec![("arrowhead", quoted("none"))]),
    ];
    stmts.extend(level_statements(graph, order, 0));
    for (index, edge) in graph.edges.iter().enumerate() {
        let mut attributes: Attributes = vec![("id", quoted(&format!("a{index}")))];
        if let Some(label) = edge.label {
            attributes.push(("label", spacer(label)));
        }
        let tail = port(&graph.nodes[edge.from], edge.from_port);
        let head = port(&graph.nodes[edge.to], edge.to_port);
        stmts.push(syntax::edge(
            (&format!("b{}", edge.from), tail.as_deref()),
            (&format!("b{}", edge.to), head.as_deref()),
            attributes,
        ));
    }
    syntax::print(syntax::digraph("chart", stmts))
}

/// Writes one level's nodes and clusters in reading order, because `dot` breaks ties by file order.
fn level_statements(
    graph: &SizedGraph,
    order: &ReadingOrder,
    level: usize,
) -> Vec<syntax::tree::Stmt> {
    let stmt = |child: &Child| match child {
        Child::Node(index) => syntax::node(&format!("b{index}"), sized_node(&graph.nodes[*index])),
        Child::Cluster(index) => {
            let title = graph.clusters[*index].title;
            let attributes = vec![
                ("label", spacer(title)),
                ("labeljust", quoted("l")),
                ("margin", quoted("12")),
            ];
            syntax::cluster(
                &index.to_string(),
                attributes,
                level_statements(graph, order, index + 1),
            )
        }
    };
    order.levels[level].iter().map(stmt).collect()
}

/// A node of exactly the measured size. An empty label keeps `dot` from measuring any font.
fn sized_node(sized: &SizedNode) -> Attributes {
    let Size { width, height } = sized.size;
    let mut attributes = vec![
        ("width", quoted(&format!("{:.4}", width / INCH))),
        ("height", quoted(&format!("{:.4}", height / INCH))),
    ];
    if sized.ports.is_empty() {
        attributes.extend([("shape", quoted("box")), ("label", quoted(""))]);
    } else {
        attributes.extend([
            ("shape", quoted("none")),
            ("margin", quoted("0")),
            ("label", rows(sized)),
        ]);
    }
    attributes
}

/// Builds cells for a node's rows, so that edges attach at the right heights.
fn rows(sized: &SizedNode) -> String {
    let mut cells = Vec::new();
    // Split cells at row boundaries: a header without a port, then one cell per row.
    let mut cursor = 0.0;
    let mut cell = |from: f64, to: f64, port: String| {
        let (width, height) = (sized.size.width.floor(), (to - from).floor().max(1.0));
        cells.push(format!(
            "<TR><TD FIXEDSIZE=\"TRUE\" WIDTH=\"{width}\" HEIGHT=\"{height}\"{port}></TD></TR>"
        ));
    };
    for (index, row) in sized.ports.iter().enumerate() {
        let (top, bottom) = (row.area.y, row.area.bottom());
        if top > cursor + 0.5 {
            cell(cursor, top, " PORT=\"anchor\"".to_owned());
        }
        cell(top.max(cursor), bottom, format!(" PORT=\"p{index}\""));
        cursor = bottom;
    }
    if sized.size.height > cursor + 0.5 {
        cell(cursor, sized.size.height, String::new());
    }
    table(&cells.concat())
}

/// Returns the cell that an edge attaches to. Nodes without rows have none; edges attach to their
/// border.
fn port(sized: &SizedNode, port: Option<usize>) -> Option<String> {
    let anchor = || sized.anchor.filter(|_| !sized.ports.is_empty()).map(|_| "anchor".to_owned());
    port.map(|index| format!("p{index}")).or_else(anchor)
}

/// A blank of a given size, in place of text.
fn spacer(size: Size) -> String {
    let (width, height) = (size.width.ceil(), size.height.ceil());
    table(&format!("<TR><TD FIXEDSIZE=\"TRUE\" WIDTH=\"{width}\" HEIGHT=\"{height}\"></TD></TR>"))
}

/// A table that adds nothing to its cells: no borders, no gaps.
fn table(rows: &str) -> String {
    format!(
        "<<TABLE BORDER=\"0\" CELLBORDER=\"0\" CELLSPACING=\"0\" CELLPADDING=\"0\">{rows}</TABLE>>"
    )
}

/// Parses coordinates; `None` if a node, cluster or edge has none.
fn read(graph: &SizedGraph, output: &Value) -> Option<Placed> {
    let top = *numbers(output.get("bb")?.as_str()?)?.get(3)?;
    let mut nodes = vec![None; graph.nodes.len()];
    let mut clusters = vec![None; graph.clusters.len()];
    for object in list(output, "objects") {
        let name = object.get("name")?.as_str()?;
        if let Some(index) = index_after_prefix(name, "cluster_") {
            let corners = numbers(object.get("bb")?.as_str()?)?;
            let [left, low, right, high] = corners[..] else { return None };
            let rect = Rect { x: left, y: top - high, width: right - left, height: high - low };
            *clusters.get_mut(index)? = Some(rect);
        } else if let Some(index) = index_after_prefix(name, "b") {
            let at = numbers(object.get("pos")?.as_str()?)?;
            let Size { width, height } = graph.nodes.get(index)?.size;
            let (x, y) = (at.first()? - width / 2.0, top - at.get(1)? - height / 2.0);
            *nodes.get_mut(index)? = Some(Rect { x, y, width, height });
        }
    }
    let mut edges = vec![None; graph.edges.len()];
    for bound in list(output, "edges") {
        let index = index_after_prefix(bound.get("id")?.as_str()?, "a")?;
        let size = graph.edges.get(index)?.label;
        *edges.get_mut(index)? = Some(read_edge(bound, top, size)?);
    }
    Some(Placed {
        size: Size::default(),
        nodes: nodes.into_iter().collect::<Option<_>>()?,
        clusters: clusters.into_iter().collect::<Option<_>>()?,
        edges: edges.into_iter().collect::<Option<_>>()?,
    })
}

/// Parses one edge's route. Its label is centred on `lp`, with our size rather than the rounded
/// one.
fn read_edge(bound: &Value, top: f64, label: Option<Size>) -> Option<PlacedEdge> {
    let at = |pair: &str| {
        let numbers = numbers(pair)?;
        Some(Point { x: *numbers.first()?, y: top - *numbers.get(1)? })
    };
    let mut curve = Vec::new();
    for pair in bound.get("pos")?.as_str()?.split_whitespace() {
        // `s,x,y` and `e,x,y` are arrowhead tips, which we draw ourselves.
        if !pair.starts_with(['s', 'e']) {
            curve.push(at(pair)?);
        }
    }
    // Without `lp` the label is placed later, as if it had none.
    let label = match (bound.get("lp").and_then(Value::as_str), label) {
        (Some(middle), Some(size)) => {
            let middle = at(middle)?;
            let (x, y) = (middle.x - size.width / 2.0, middle.y - size.height / 2.0);
            Some(Rect { x, y, width: size.width, height: size.height })
        }
        _ => None,
    };
    Some(PlacedEdge { points: flattened(&curve)?, label })
}

/// Flattens a chain of cubic Bézier curves.
fn flattened(curve: &[Point]) -> Option<Vec<Point>> {
    let mut points = vec![*curve.first()?];
    for [a, b, c, d] in curve.windows(4).step_by(3).filter_map(|segment| segment.first_chunk()) {
        for step in 1..=CURVE_STEPS {
            let t = step as f64 / CURVE_STEPS as f64;
            let u = 1.0 - t;
            let mix = |a: f64, b: f64, c: f64, d: f64| {
                u * u * u * a + 3.0 * u * u * t * b + 3.0 * u * t * t * c + t * t * t * d
            };
            points.push(Point { x: mix(a.x, b.x, c.x, d.x), y: mix(a.y, b.y, c.y, d.y) });
        }
    }
    (points.len() > 1).then_some(points)
}

/// Parses comma-separated numbers; `None` if any is not finite, so that such coordinates do not
/// propagate.
fn numbers(text: &str) -> Option<Vec<f64>> {
    let number = |part: &str| part.parse::<f64>().ok().filter(|number| number.is_finite());
    text.split(',').map(|part| number(part.trim())).collect()
}

/// Parses the index in a generated name such as `b12`.
fn index_after_prefix(name: &str, prefix: &str) -> Option<usize> {
    name.strip_prefix(prefix)?.parse().ok()
}

fn list<'a>(object: &'a Value, key: &str) -> &'a [Value] {
    object.get(key).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_program_is_reported() {
        let graph = SizedGraph { nodes: vec![SizedNode::default()], ..SizedGraph::default() };
        let error = Graphviz::with_program("no-such-dot").place(&graph).unwrap_err();
        assert!(matches!(error, LayoutError::DotNotInstalled), "{error}");
    }

    #[test]
    fn a_straight_curve_stays_straight() {
        let curve: Vec<Point> = (0..7).map(|x| Point { x: f64::from(x), y: 1.0 }).collect();
        let points = flattened(&curve).unwrap();
        assert_eq!(points.len(), 1 + 2 * CURVE_STEPS);
        assert!(points.iter().all(|point| (point.y - 1.0).abs() < 1e-9));
        assert_eq!(points.last(), curve.last());
    }
}
