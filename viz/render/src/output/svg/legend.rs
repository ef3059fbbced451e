//! The legend: a sample of each element kind in the chart, and notes on anything not drawn.

use raftlens_layout::internal::{Point, Rect};

use super::markup::{Markup, TextStyle};
use super::{Shading, edges, nodes};
use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{ChartKind, EdgeKind, FlowEdge, Flowchart, NodeKind, Omitted, Tone};
use crate::graph::heat::STEPS;
use crate::graph::provenance::Provenance;
use crate::graph::style::{self, Color, NODE_STYLES, SECONDARY_TEXT};
use crate::graph::text::Line;

const SIZE: f64 = 10.5;
const ROW: f64 = 20.0;
/// Offset from the middle of a row to its text baseline.
const BASELINE: f64 = SIZE * 0.36;
const SAMPLE: f64 = 30.0;
const GAP: f64 = 22.0;
/// Gap between the chart and the legend, in points.
const TOP_GAP: f64 = 18.0;

const CAPTION_STYLE: TextStyle =
    TextStyle { class: "words", size: SIZE, fill: SECONDARY_TEXT.light };

/// A sample with its caption.
struct Entry {
    sample: LegendSample,
    caption: Line,
    /// Font size of the caption, in points.
    size: f64,
}

enum LegendSample {
    Node(NodeKind),
    Edge((EdgeKind, Tone), f64),
    Error,
    Mark(Mark),
    Provenance(Provenance),
    Faint,
    Inferred(EdgeKind),
    Awaited,
    Heat(&'static [(Color, Color); STEPS]),
    Finding,
    MainPath,
    None,
}

/// Returns the top of the row whose text is on `baseline`.
pub(super) fn row_top(baseline: f64) -> f64 {
    baseline - BASELINE - ROW / 2.0 - TOP_GAP
}

/// All entries, broken into rows.
#[derive(Default)]
pub(super) struct Legend {
    rows: Vec<Vec<Entry>>,
}

impl Legend {
    /// Builds the legend of `graph`, in rows of at most `width`.
    pub(super) fn new(graph: &Flowchart, shading: &Shading, width: f64) -> Legend {
        if graph.annotations.omits_legend {
            return Legend::default();
        }

        let mut rows: Vec<Vec<Entry>> = Vec::new();
        let mut used = f64::INFINITY;
        for mut entry in entries(graph, shading) {
            if graph.annotations.is_for_column() || graph.is_report() {
                entry.size = style::TREE_TEXT_SIZE;
                entry.caption = Line::truncated(&entry.caption.text, entry.size, width);
            }

            // A report's legend should fit one line, so it reserves no room for a wider font.
            if graph.is_report() {
                entry.caption.max_width = entry.caption.width - GAP / 4.0;
            }
            let entry_width = entry.width();
            if used + entry_width > width {
                rows.push(Vec::new());
                used = 0.0;
            }
            used += entry_width;
            if let Some(row) = rows.last_mut() {
                row.push(entry);
            }
        }
        Legend { rows }
    }

    /// Returns the height, including the gap above.
    pub(super) fn height(&self) -> f64 {
        if self.rows.is_empty() { 0.0 } else { TOP_GAP + ROW * self.rows.len() as f64 }
    }

    /// Width of the widest row.
    pub(super) fn width(&self) -> f64 {
        let widths = self.rows.iter().map(|row| row.iter().map(Entry::width).sum());
        widths.fold(0.0, f64::max)
    }

    /// Writes all rows below each other from `corner` on.
    pub(super) fn write(&self, out: &mut Markup, corner: Point) {
        if self.rows.is_empty() {
            return;
        }
        out.open("g", &[("class", "legend")]);
        for (index, row) in self.rows.iter().enumerate() {
            let y = corner.y + TOP_GAP + ROW * index as f64;
            let mut x = corner.x;
            for entry in row {
                entry.write(out, Point { x, y });
                x += entry.width();
            }
        }
        out.close("g");
    }
}

impl Entry {
    /// Measures the caption, so that rows can be wrapped before drawing.
    fn new(sample: LegendSample, caption: &str) -> Entry {
        Entry { sample, caption: Line::new(caption, SIZE), size: SIZE }
    }

    /// Returns the sample's width, including the gap to its caption.
    fn sample_width(&self) -> f64 {
        if matches!(self.sample, LegendSample::None) { 0.0 } else { SAMPLE + 6.0 }
    }

    /// Width by the widest font, so that entries do not run into each other in any viewer.
    fn width(&self) -> f64 {
        self.sample_width() + self.caption.max_width + GAP
    }

    /// Draws the sample with the same code as the chart, so the two always match.
    fn write(&self, out: &mut Markup, corner: Point) {
        let middle = corner.y + ROW / 2.0;
        match &self.sample {
            LegendSample::Node(kind) => {
                let style = style::node_style(kind);
                let rect = Rect { x: corner.x, y: middle - 7.0, width: SAMPLE, height: 14.0 };
                out.open("g", &[("class", style.class)]);
                nodes::shape(out, &rect, kind, style);
                out.close("g");
            }
            LegendSample::Mark(mark) => {
                let (style, stroke) = (style::mark_style(*mark), style::mark_stroke(*mark));
                let rect = Rect { x: corner.x, y: middle - 7.0, width: SAMPLE, height: 14.0 };
                out.open("g", &[("class", style.class), stroke]);
                match mark {
                    Mark::Wait => nodes::wait_shape(out, &rect, style),
                    _ => nodes::shape(out, &rect, &NodeKind::Function, style),
                }
                out.close("g");
            }
            LegendSample::Error => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                out.open("g", &[("class", "arrow data wrong")]);
                edges::line(out, &ends, style::ERROR.stroke.light, None, 2.6);
                out.close("g");
            }
            LegendSample::Edge((kind, tone), width) => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                let class = match kind {
                    EdgeKind::Call => "arrow call",
                    EdgeKind::Data => "arrow data",
                };
                out.open("g", &[("class", class)]);
                let dashed = (*kind == EdgeKind::Data).then_some("6 3");
                let color = style::tone_color(*kind, *tone).light;
                edges::line(out, &ends, color, dashed, *width);
                out.close("g");
            }
            LegendSample::Provenance(provenance) => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                let edge = FlowEdge { provenance: *provenance, ..FlowEdge::new(EdgeKind::Call) };
                let dashed = provenance.is_dashed().then_some("3 3");
                let color = style::effective_edge_color(&edge).light;
                out.open("g", &[("class", &format!("arrow call {}", provenance.class()))]);
                edges::line(out, &ends, color, dashed, style::edge_width(0.2));
                out.close("g");
            }
            LegendSample::Faint => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                out.open("g", &[("class", "arrow call faint"), ("opacity", "0.45")]);
                let color = style::edge_color(EdgeKind::Call).light;
                edges::line(out, &ends, color, None, style::edge_width(0.0));
                out.close("g");
            }
            LegendSample::Inferred(kind) => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                out.open("g", &[("class", &format!("arrow {} inferred", edges::class(*kind)))]);
                let color = style::edge_color(*kind).light;
                edges::line(out, &ends, color, Some(edges::DOTTED), style::edge_width(0.1));
                out.close("g");
            }

            LegendSample::Awaited => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                out.open("g", &[("class", "arrow data")]);
                let color = style::edge_color(EdgeKind::Data).light;
                edges::line(out, &ends, color, None, style::edge_width(0.1));
                out.close("g");
            }
            LegendSample::Finding => {
                let rect = Rect { x: corner.x, y: middle - 7.0, width: SAMPLE, height: 14.0 };
                out.open("g", &[("class", "accent"), ("stroke-width", "2")]);
                nodes::shape(out, &rect, &NodeKind::Function, style::FINDING);
                out.close("g");
            }
            LegendSample::MainPath => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                out.open("g", &[("class", "arrow call main")]);
                edges::line(out, &ends, style::MAIN_PATH.light, None, style::BOLD_WIDTH);
                out.close("g");
            }
            LegendSample::Heat(scale) => {
                let side = SAMPLE / scale.len() as f64;
                for (step, (fill, line)) in scale.iter().enumerate() {
                    let x = corner.x + side * step as f64;
                    let rect = Rect { x, y: middle - 6.0, width: side, height: 12.0 };
                    out.open("g", &[("class", &format!("heat{step}"))]);
                    out.rect("shape", &rect, 0.0, &[("fill", fill.light), ("stroke", line.light)]);
                    out.close("g");
                }
            }
            LegendSample::None => {}
        }
        let at = Point { x: corner.x + self.sample_width(), y: middle + BASELINE };
        out.text(TextStyle { size: self.size, ..CAPTION_STYLE }, &self.caption, at);
    }
}

/// Says what the dashed edges of a tree lead to.
fn data_caption(graph: &Flowchart) -> &'static str {
    let dashed = graph.edges().filter(|(.., edge)| edge.kind == EdgeKind::Data);
    let (outcomes, others): (Vec<_>, Vec<_>) =
        dashed.partition(|(_, _, to, _)| graph.node(*to).kind == NodeKind::Case);

    match (outcomes.is_empty(), others.is_empty()) {
        (true, _) => "data or hand-off",
        (false, true) => "outcome",
        (false, false) => "outcome, data or hand-off",
    }
}

/// Returns entries only for elements that occur in this chart.
fn entries(graph: &Flowchart, shading: &Shading) -> Vec<Entry> {
    let mut entries = Vec::new();
    // Only the author knows what an authored chart's shapes and colours mean.
    let has_counts = graph.edges().any(|(.., edge)| edge.count > 0);
    if graph.authored.is_some() && (graph.is_merged() || !has_counts) {
        entries.extend(overlay_entries(graph, shading));
        entries.extend(
            omitted_caption(graph.left_out).map(|caption| Entry::new(LegendSample::None, &caption)),
        );
        return entries;
    }
    if !graph.emphasis.finding_nodes.is_empty() {
        entries.push(Entry::new(LegendSample::Finding, style::FINDING.name));
    }
    let is_map = graph.annotations.is_structure();
    let kinds = [
        NodeKind::Function,
        NodeKind::Case,
        NodeKind::Variable,
        NodeKind::Struct { fields: Vec::new() },
    ];
    for (kind, style) in kinds.into_iter().zip(NODE_STYLES) {
        // The fields of a record do not matter here, only that it is one.
        let same =
            |other: &NodeKind| std::mem::discriminant(other) == std::mem::discriminant(&kind);
        // A report's plain nodes need no explanation.
        let is_obvious = graph.is_report() && kind == NodeKind::Function
            || graph.annotations.has_columns() && kind == NodeKind::Case;

        // An external function has its own entry.
        let mut nodes = graph
            .nodes()
            .filter(|(_, node)| graph.annotations.mark(&node.identity) != Some(Mark::External));
        if !is_obvious && nodes.any(|(_, node)| same(&node.kind)) {
            let caption = match graph.reading {
                ChartKind::Flow if is_map && kind == NodeKind::Variable => "field or value",
                ChartKind::Flow => graph.node_noun.unwrap_or(style.name),
                ChartKind::Time => timeline_caption(&kind),
            };
            entries.push(Entry::new(LegendSample::Node(kind), caption));
        }
    }
    for mark in Mark::ALL {
        let is_obvious = graph.annotations.has_columns() && mark == Mark::Highlight;
        if !is_obvious
            && graph.nodes().any(|(_, node)| graph.annotations.mark(&node.identity) == Some(mark))
        {
            entries.push(Entry::new(LegendSample::Mark(mark), style::mark_style(mark).name));
        }
    }
    let is_tree = graph.is_tree();
    let mut dashed = graph.edges().filter(|(.., edge)| edge.kind == EdgeKind::Data);
    let edges = match graph.reading {
        ChartKind::Flow if dashed.all(|(.., edge)| edge.via.as_deref() == Some("name")) => {
            [(EdgeKind::Call, "call"), (EdgeKind::Data, "possible call")]
        }
        ChartKind::Flow
            if is_tree && graph.nodes().all(|(_, node)| node.kind == NodeKind::Function) =>
        {
            [(EdgeKind::Call, "call"), (EdgeKind::Data, "hand-off")]
        }
        ChartKind::Flow if is_tree => {
            [(EdgeKind::Call, "call"), (EdgeKind::Data, data_caption(graph))]
        }
        ChartKind::Flow => [(EdgeKind::Call, "call"), (EdgeKind::Data, "data or hand-off")],
        ChartKind::Time => {
            [(EdgeKind::Call, "next event in this process"), (EdgeKind::Data, "message")]
        }
    };
    let has_forks = is_tree && graph.edges().any(|(_, from, to, _)| from.index() + 1 < to.index());
    let awaited = &graph.emphasis.awaited_edges;
    for (kind, mut caption) in edges {
        if has_forks && kind == EdgeKind::Call {
            caption = "calls, in order of start";
        }
        let is_plain = |edge: &FlowEdge| edge.kind == kind && edge.tone == Tone::Plain;
        let is_dotted = |id| (is_map || is_tree) && graph.emphasis.inferred_edges.contains(&id);
        if graph
            .edges()
            .any(|(id, .., edge)| is_plain(edge) && !is_dotted(id) && !awaited.contains(&id))
        {
            let sample = LegendSample::Edge((kind, Tone::Plain), style::edge_width(0.1));
            entries.push(Entry::new(sample, caption));
        }
    }
    if !awaited.is_empty() {
        entries.push(Entry::new(LegendSample::Awaited, "awaited remote call"));
    }
    if !graph.emphasis.inferred_edges.is_empty() {
        entries.push(match is_map {
            true => Entry::new(LegendSample::Inferred(EdgeKind::Data), "stated by the author"),
            false => Entry::new(
                LegendSample::Inferred(EdgeKind::Call),
                "runs during it; no call is recorded",
            ),
        });
    }

    if graph.edges().any(|(.., edge)| edge.tone == Tone::Wrong) {
        let caption = match graph.reading {
            ChartKind::Flow => "back edge of a cycle",
            ChartKind::Time => style::ERROR.name,
        };
        entries.push(Entry::new(LegendSample::Error, caption));
    }
    if graph.main_path().contains(&true) {
        let is_by_time = is_tree && graph.emphasis.finding_nodes.is_empty();
        let caption = if is_by_time { "the most time" } else { graph.emphasis.main_path_name() };
        entries.push(Entry::new(LegendSample::MainPath, caption));
    } else if !is_tree
        && !graph.annotations.omits_times
        && graph.edges().any(|(.., edge)| edge.latency.count() > 0)
    {
        let hot = LegendSample::Edge((EdgeKind::Call, Tone::Plain), style::edge_width(1.0));
        entries.push(Entry::new(hot, "edge width: share of time"));
    }
    let has_percentiles = graph.edges().any(|(.., edge)| edge.latency.count() > 1)
        || graph.nodes().any(|(_, node)| node.latency.count() > 1);

    // A tree of contexts says itself what its figures are.
    if has_percentiles && !is_tree && !graph.annotations.omits_times {
        entries.push(Entry::new(LegendSample::None, "n× p50 / p99: calls, latency"));
    } else if !is_tree
        && graph.edges().any(|(.., edge)| edge.count > u64::from(graph.is_from_spans()))
    {
        entries.push(Entry::new(LegendSample::None, "n×: calls"));
    }
    if !is_tree && !graph.collapsed_groups().is_empty() {
        entries
            .push(Entry::new(LegendSample::None, "n more: collapsed nodes, listed in the tooltip"));
    }
    entries.extend(overlay_entries(graph, shading));
    if shading.not_executed.any() && !graph.is_merged() {
        entries.push(Entry::new(LegendSample::Faint, "faint: not executed in this run"));
    }
    if graph.repeated_calls().contains(&true) {
        entries.push(Entry::new(LegendSample::Faint, "another caller"));
    }
    entries.extend(
        graph.annotations.legend.iter().map(|caption| Entry::new(LegendSample::None, caption)),
    );
    entries.extend(
        omitted_caption(graph.left_out).map(|caption| Entry::new(LegendSample::None, &caption)),
    );
    entries
}

/// Returns the entries for the shading, and for the marks of a check or a comparison.
fn overlay_entries(graph: &Flowchart, shading: &Shading) -> Vec<Entry> {
    let heat = LegendSample::Heat(shading.heat_map.scale);
    let mut entries =
        Vec::from_iter(shading.heat_map.legend_text().map(|caption| Entry::new(heat, &caption)));

    for provenance in Provenance::all_set().filter(|provenance| !graph.mutes(*provenance)) {
        let nodes = graph.nodes().any(|(_, item)| item.provenance == provenance);
        if nodes || graph.edges().any(|(.., item)| item.provenance == provenance) {
            entries
                .push(Entry::new(LegendSample::Provenance(provenance), provenance.description()));
        }
    }
    entries
}

/// Returns the name of a node kind in a timeline.
fn timeline_caption(kind: &NodeKind) -> &'static str {
    match kind {
        NodeKind::Function => "request or response",
        NodeKind::Case => "state change",
        NodeKind::Variable => "external event",
        NodeKind::Struct { .. } => "record",
    }
}

/// Describes the input that could not be drawn.
fn omitted_caption(left_out: Omitted) -> Option<String> {
    let parts: Vec<String> = [
        (
            left_out.unknown_parents,
            "call from a span that is not in the input",
            "calls from spans that are not in the input",
        ),
        (
            left_out.unknown_links,
            "link to a span that is not in the input",
            "links to spans that are not in the input",
        ),
        (
            left_out.unknown_from,
            "event whose `from` names no node",
            "events whose `from` names no node",
        ),
        (left_out.more_graphs, "more graph in the file", "more graphs in the file"),
        (left_out.colors, "unknown colour", "unknown colours"),
        (left_out.heads, "unsupported arrowhead shape", "unsupported arrowhead shapes"),
        (left_out.functions, "more function", "more functions"),
    ]
    .into_iter()
    .filter(|(count, ..)| *count > 0)
    .map(|(count, singular, plural)| {
        format!(
            "{} {}",
            crate::graph::units::count(count),
            if count == 1 { singular } else { plural }
        )
    })
    .collect();
    (!parts.is_empty()).then(|| format!("not drawn: {}", parts.join(", ")))
}
