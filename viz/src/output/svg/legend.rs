//! The legend: a sample of each element kind in the chart, and notes on anything not drawn.

use super::Tint;
use super::markup::{Markup, TextLook};
use super::{arrows, boxes};
use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{ChartKind, EdgeKind, FlowEdge, FlowGraph, NodeKind, Omitted, Tone};
use crate::graph::heat::SCALE;
use crate::graph::provenance::Provenance;
use crate::graph::style::{self, BOX_STYLES, QUIET};
use crate::graph::text::Line;
use crate::layout::{Point, Rect};

const SIZE: f64 = 10.5;
const ROW: f64 = 20.0;
/// Offset from the middle of a row to its text baseline.
const BASELINE: f64 = SIZE * 0.36;
const SAMPLE: f64 = 30.0;
const GAP: f64 = 22.0;
/// Gap between the chart and the legend, in points.
const ABOVE: f64 = 18.0;

const WORDS_LOOK: TextLook = TextLook { class: "words", size: SIZE, fill: QUIET.light };

/// A sample with its caption.
struct Entry {
    sample: Sample,
    words: Line,
}

enum Sample {
    Box(NodeKind),
    Arrow((EdgeKind, Tone), f64),
    Wrong,
    Mark(Mark),
    Provenance(Provenance),
    Faint,
    Heat,
    None,
}

/// Returns the top of the row whose text is on `baseline`.
pub(super) fn above(baseline: f64) -> f64 {
    baseline - BASELINE - ROW / 2.0 - ABOVE
}

/// All entries, broken into rows.
pub(super) struct Legend {
    rows: Vec<Vec<Entry>>,
}

impl Legend {
    /// Builds the legend of `graph`, in rows of at most `width`.
    pub(super) fn new(graph: &FlowGraph, tint: &Tint, width: f64) -> Legend {
        let mut rows: Vec<Vec<Entry>> = Vec::new();
        let mut used = f64::INFINITY;
        for entry in entries(graph, tint) {
            let needs = entry.width();
            if used + needs > width {
                rows.push(Vec::new());
                used = 0.0;
            }
            used += needs;
            if let Some(row) = rows.last_mut() {
                row.push(entry);
            }
        }
        Legend { rows }
    }

    /// Returns the height, including the gap above.
    pub(super) fn height(&self) -> f64 {
        if self.rows.is_empty() { 0.0 } else { ABOVE + ROW * self.rows.len() as f64 }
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
            let y = corner.y + ABOVE + ROW * index as f64;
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
    fn new(sample: Sample, words: &str) -> Entry {
        Entry { sample, words: Line::new(words, SIZE) }
    }

    /// Returns the sample's width, including the gap to its caption.
    fn sample_width(&self) -> f64 {
        if matches!(self.sample, Sample::None) { 0.0 } else { SAMPLE + 6.0 }
    }

    /// Width by the widest font, so that entries do not run into each other in any viewer.
    fn width(&self) -> f64 {
        self.sample_width() + self.words.room + GAP
    }

    /// Draws the sample with the same code as the chart, so the two always match.
    fn write(&self, out: &mut Markup, corner: Point) {
        let middle = corner.y + ROW / 2.0;
        match &self.sample {
            Sample::Box(kind) => {
                let look = style::box_style(kind);
                let rect = Rect { x: corner.x, y: middle - 7.0, width: SAMPLE, height: 14.0 };
                out.open("g", &[("class", look.class)]);
                boxes::shape(out, &rect, kind, look);
                out.close("g");
            }
            Sample::Mark(mark) => {
                let (look, stroke) = (style::mark_style(*mark), style::mark_stroke(*mark));
                let rect = Rect { x: corner.x, y: middle - 7.0, width: SAMPLE, height: 14.0 };
                out.open("g", &[("class", look.class), stroke]);
                boxes::shape(out, &rect, &NodeKind::Function, look);
                out.close("g");
            }
            Sample::Wrong => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                out.open("g", &[("class", "arrow data wrong")]);
                arrows::line(out, &ends, style::WRONG.line.light, None, 2.6);
                out.close("g");
            }
            Sample::Arrow((kind, tone), width) => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                let class = match kind {
                    EdgeKind::Call => "arrow call",
                    EdgeKind::Data => "arrow data",
                };
                out.open("g", &[("class", class)]);
                let dashed = (*kind == EdgeKind::Data).then_some("6 3");
                let color = style::color_of(*kind, *tone).light;
                arrows::line(out, &ends, color, dashed, *width);
                out.close("g");
            }
            Sample::Provenance(provenance) => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                let arrow = FlowEdge { provenance: *provenance, ..FlowEdge::new(EdgeKind::Call) };
                let dashed = provenance.is_dashed().then_some("3 3");
                let color = style::color_of_arrow(&arrow).light;
                out.open("g", &[("class", &format!("arrow call {}", provenance.class()))]);
                arrows::line(out, &ends, color, dashed, style::arrow_width(0.2));
                out.close("g");
            }
            Sample::Faint => {
                let ends = [corner.x, corner.x + SAMPLE].map(|x| Point { x, y: middle });
                out.open("g", &[("class", "arrow call faint"), ("opacity", "0.45")]);
                let color = style::arrow_color(EdgeKind::Call).light;
                arrows::line(out, &ends, color, None, style::arrow_width(0.0));
                out.close("g");
            }
            Sample::Heat => {
                let side = SAMPLE / SCALE.len() as f64;
                for (step, (fill, line)) in SCALE.iter().enumerate() {
                    let x = corner.x + side * step as f64;
                    let rect = Rect { x, y: middle - 6.0, width: side, height: 12.0 };
                    out.open("g", &[("class", &format!("heat{step}"))]);
                    out.rect("shape", &rect, 0.0, &[("fill", fill.light), ("stroke", line.light)]);
                    out.close("g");
                }
            }
            Sample::None => {}
        }
        let at = Point { x: corner.x + self.sample_width(), y: middle + BASELINE };
        out.text(WORDS_LOOK, &self.words, at);
    }
}

/// Returns entries only for elements that occur in this chart.
fn entries(graph: &FlowGraph, tint: &Tint) -> Vec<Entry> {
    let mut entries = Vec::new();
    // Only the author knows what an authored chart's shapes and colours mean.
    if graph.authored.is_some() && graph.edges().all(|(.., arrow)| arrow.count == 0) {
        entries.extend(left_out(graph.left_out).map(|words| Entry::new(Sample::None, &words)));
        return entries;
    }
    let kinds = [
        NodeKind::Function,
        NodeKind::Case,
        NodeKind::Variable,
        NodeKind::Struct { fields: Vec::new() },
    ];
    for (kind, look) in kinds.into_iter().zip(BOX_STYLES) {
        // The fields of a record do not matter here, only that it is one.
        let same =
            |other: &NodeKind| std::mem::discriminant(other) == std::mem::discriminant(&kind);
        if graph.nodes().any(|(_, flow_box)| same(&flow_box.kind)) {
            let words = match graph.reading {
                ChartKind::Flow => graph.boxes_are.unwrap_or(look.name),
                ChartKind::Time => in_time(&kind),
            };
            entries.push(Entry::new(Sample::Box(kind), words));
        }
    }
    for mark in Mark::ALL {
        if graph.nodes().any(|(_, node)| graph.annotations.mark(&node.identity) == Some(mark)) {
            entries.push(Entry::new(Sample::Mark(mark), style::mark_style(mark).name));
        }
    }
    let arrows = match graph.reading {
        ChartKind::Flow => [(EdgeKind::Call, "call"), (EdgeKind::Data, "data, hand-over")],
        ChartKind::Time => [(EdgeKind::Call, "next in this place"), (EdgeKind::Data, "message")],
    };
    for (kind, words) in arrows {
        let is_plain = |arrow: &FlowEdge| arrow.kind == kind && arrow.tone == Tone::Plain;
        if graph.edges().any(|(.., arrow)| is_plain(arrow)) {
            let sample = Sample::Arrow((kind, Tone::Plain), style::arrow_width(0.1));
            entries.push(Entry::new(sample, words));
        }
    }
    if graph.edges().any(|(.., arrow)| arrow.tone == Tone::Wrong) {
        let words = match graph.reading {
            ChartKind::Flow => "leads back, in a circle",
            ChartKind::Time => style::WRONG.name,
        };
        entries.push(Entry::new(Sample::Wrong, words));
    }
    if graph.edges().any(|(.., arrow)| arrow.latency.p50_ns().is_some()) {
        let hot = Sample::Arrow((EdgeKind::Call, Tone::Plain), style::arrow_width(1.0));
        entries.push(Entry::new(hot, "thicker: more of the time"));
        entries.push(Entry::new(Sample::None, "n× p50 / p99: how often, how long"));
    } else if graph.edges().any(|(.., arrow)| arrow.count > 0) {
        entries.push(Entry::new(Sample::None, "n×: how often"));
    }
    if !graph.collapsed_groups().is_empty() {
        entries.push(Entry::new(Sample::None, "n more: several in one, named by the tooltip"));
    }
    entries.extend(tint.heated.words().map(|words| Entry::new(Sample::Heat, &words)));
    for provenance in Provenance::SAID {
        let boxes = graph.nodes().any(|(_, it)| it.provenance == provenance);
        if boxes || graph.edges().any(|(.., it)| it.provenance == provenance) {
            entries.push(Entry::new(Sample::Provenance(provenance), provenance.words()));
        }
    }
    if tint.not_executed.any() && !graph.is_merged() {
        entries.push(Entry::new(Sample::Faint, "faint: never taken in this run"));
    }
    if graph.repeated_calls().contains(&true) {
        entries.push(Entry::new(Sample::Faint, "another caller"));
    }
    entries.extend(graph.annotations.legend.iter().map(|words| Entry::new(Sample::None, words)));
    entries.extend(left_out(graph.left_out).map(|words| Entry::new(Sample::None, &words)));
    entries
}

/// Returns the name of a node kind in a timeline.
fn in_time(kind: &NodeKind) -> &'static str {
    match kind {
        NodeKind::Function => "asked or answered",
        NodeKind::Case => "a change of state",
        NodeKind::Variable => "from outside",
        NodeKind::Struct { .. } => "record",
    }
}

/// Describes the input that could not be drawn.
fn left_out(left_out: Omitted) -> Option<String> {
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
            "origin of an event that names no box",
            "origins of events that name no box",
        ),
        (left_out.more_graphs, "further graph of the file", "further graphs of the file"),
        (left_out.colors, "unknown colour", "unknown colours"),
        (left_out.heads, "form of arrow head", "forms of arrow heads"),
        (left_out.functions, "further function", "further functions"),
    ]
    .into_iter()
    .filter(|(count, ..)| *count > 0)
    .map(|(count, one, many)| {
        format!("{} {}", crate::graph::units::count(count), if count == 1 { one } else { many })
    })
    .collect();
    (!parts.is_empty()).then(|| format!("not drawn: {}", parts.join(", ")))
}
