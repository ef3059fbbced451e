//! Renders a route map: its bands, lines and nodes, and the columns of figures beside them.

use super::ids::Ids;
use super::markup::{Markup, TextStyle, number};
use super::nodes;
use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::{EdgeKind, FlowGraph, NodeId, NodeKind, Tone};
use crate::graph::route_map::{MapCell, RouteMap};
use crate::graph::source_link::source_link;
use crate::graph::style::{
    self, BACKGROUND, Color, HEADING_SIZE, MEASUREMENT_SIZE, NodeStyle, SECONDARY_TEXT, TEXT,
    TITLE_SIZE,
};
use crate::graph::text::Line;
use crate::layout::{Point, Rect};
use crate::output::measure::embolden;
use crate::output::route_map::{
    COLUMNS_LEFT, HEADING_LINE, MARGIN, MapLayout, SMALL_LINE, SUBTITLE_LINE, SUBTITLE_SIZE,
    detail_lines, fitted,
};

const WAY: Color = Color { light: "#a9bacb", dark: "#566879" };
const SHORTCUT: Color = Color { light: "#8fcf9f", dark: "#3f7d52" };
const WAIT_FILL: Color = Color { light: "#e2edf7", dark: "#23384c" };
const BAR: Color = Color { light: "#7d9cbb", dark: "#6e92b5" };
const LIGHT_ACCENT: Color = Color { light: "#f0b48f", dark: "#8a5330" };

/// The colours that only a map has, by the names of their CSS variables.
pub(super) const COLORS: [(&str, Color); 5] = [
    ("way", WAY),
    ("shortcut", SHORTCUT),
    ("wait-fill", WAIT_FILL),
    ("bar", BAR),
    ("finding-bar", LIGHT_ACCENT),
];

/// The rules that only a map has. They come last, to override the others.
pub(super) const RULES: &str = "\
.arrow.way .line{stroke:var(--way)}
.arrow.way.shortcut .line{stroke:var(--shortcut)}
.arrow.way .head{fill:var(--way)}
.arrow.way.shortcut .head{fill:var(--shortcut)}
.arrow.way.wrong .line{stroke:var(--wrong-line)}
.arrow.way:hover .line{stroke:var(--main)}
.box.wait:not(.finding) .shape{fill:var(--wait-fill)}
.guide{stroke:var(--cluster-line)}
.figure{fill:var(--ink)}
.figure.accent,.note.accent{fill:var(--finding)}
.bar{fill:var(--bar)}
.bar.affected{fill:var(--finding-bar)}
.bar.accent{fill:var(--finding)}
";

const NAME: TextStyle = TextStyle { class: "title", size: TITLE_SIZE, fill: TEXT.light };
const NOTE: TextStyle =
    TextStyle { class: "note", size: MEASUREMENT_SIZE, fill: SECONDARY_TEXT.light };
const FIGURE: TextStyle = TextStyle { class: "figure", ..NAME };
const ACCENT: &str = style::FINDING.stroke.light;

/// The space between the border of a node and its text, and between a bar and its figure, in pixels.
const PADDING: f64 = 10.0;
/// The height of a bar, and the room for the figure after the longest, in pixels.
const BAR_HEIGHT: f64 = 14.0;
const FIGURE_WIDTH: f64 = 58.0;
/// The distance from the middle of a line of text to its baseline, in pixels.
const BASELINE: f64 = 4.0;

/// Renders a map that is placed as `layout`.
pub(crate) fn write(
    graph: &FlowGraph,
    map: &RouteMap,
    layout: &MapLayout,
    source_url: Option<&str>,
) -> String {
    let size = layout.placed.size;
    let summary = "A map with one row for each step, read from top to bottom. The width of a line is its count.";
    let mut writer =
        RouteMapWriter { out: Markup::new(), graph, map, layout, ids: Ids::new(graph) };
    super::open(&mut writer.out, graph, summary, (size, 1.0));
    let background = Rect { x: 0.0, y: 0.0, width: size.width, height: size.height };
    writer.out.rect("ground", &background, 0.0, &[("fill", BACKGROUND.light)]);

    writer.headings();
    writer.bands();
    writer.guides();
    writer.lines();
    for (id, _) in graph.nodes() {
        writer.node(id, source_url);
    }
    writer.columns();
    writer.legend();

    writer.out.close("svg");
    writer.out.finish()
}

struct RouteMapWriter<'a> {
    out: Markup,
    graph: &'a FlowGraph,
    map: &'a RouteMap,
    layout: &'a MapLayout,
    ids: Ids,
}

impl RouteMapWriter<'_> {
    /// Writes lines of text below each other, from the baseline of the first.
    fn paragraph(&mut self, style: TextStyle, lines: &[Line], first: Point, distance: f64) {
        for (row, line) in lines.iter().enumerate() {
            self.out.text(style, line, Point { y: first.y + distance * row as f64, ..first });
        }
    }

    fn bold(&mut self, write: impl FnOnce(&mut Self)) {
        self.out.open("g", &[("font-weight", "bold")]);
        write(self);
        self.out.close("g");
    }

    /// Returns the middle of the first line of a row.
    fn middle(&self, index: usize) -> f64 {
        self.layout.placed.boxes[index].y + self.layout.node_height / 2.0
    }

    fn is_finding(&self, index: usize) -> bool {
        self.graph.emphasis.finding_nodes.contains(&NodeId::new(index))
    }

    fn headings(&mut self) {
        let MapLayout { heading, subtitle, .. } = self.layout;
        let style = TextStyle { class: "heading", size: HEADING_SIZE, ..NAME };
        let at = Point { x: MARGIN, y: MARGIN + HEADING_SIZE };
        self.bold(|writer| writer.paragraph(style, heading, at, HEADING_LINE));

        let style = TextStyle { class: "subheading", size: SUBTITLE_SIZE, ..NOTE };
        let y = MARGIN + HEADING_LINE * heading.len() as f64 + SUBTITLE_SIZE + 2.0;
        self.paragraph(style, subtitle, Point { x: MARGIN, y }, SUBTITLE_LINE);
    }

    fn bands(&mut self) {
        for (cluster, rect) in self.graph.clusters().0.iter().zip(&self.layout.placed.clusters) {
            let owner = describe::truncate(&cluster.path.join(" / "));
            self.out.open("g", &[("class", "cluster depth0"), ("data-owner", &owner)]);
            let colors =
                [("fill", style::cluster_fill(0).light), ("stroke", style::CLUSTER_LINE.light)];
            self.out.rect("ground", rect, 8.0, &colors);

            // The line to an exit leaves a node below its middle, and so passes below this.
            let title = Line::new(&owner, MEASUREMENT_SIZE);
            let at = Point { x: rect.x + 6.0, y: rect.y + SMALL_LINE };
            self.out.text(TextStyle { class: "title", ..NOTE }, &title, at);
            self.out.close("g");
        }
    }

    /// Leads the eye from each node with figures to those. A guide stops at a label.
    fn guides(&mut self) {
        for (index, row) in self.map.rows.iter().enumerate().skip(1) {
            if row.cells.iter().all(|cell| cell.text.is_empty()) {
                continue;
            }

            let y = self.middle(index);
            let labels = self.layout.labels.iter().flatten().map(|label| label.rect);
            let in_the_way = labels.filter(|rect| (rect.y..=rect.bottom()).contains(&y));
            let from = in_the_way
                .fold(self.layout.placed.boxes[index].right(), |x, rect| x.max(rect.right()));

            let path =
                format!("M{} {}H{}", number(from + 4.0), number(y), number(COLUMNS_LEFT + 10.0));
            let look = [("stroke", style::CLUSTER_LINE.light), ("stroke-dasharray", "1.5 3")];
            self.out.empty("path", &[("class", "guide"), ("d", &path), look[0], look[1]]);
        }
    }

    fn lines(&mut self) {
        // Where two share a piece, the thinner one lies on top.
        let mut edges = Vec::from_iter(self.graph.edges());
        edges.sort_by_key(|(.., edge)| std::cmp::Reverse(edge.count));

        for (id, from, to, edge) in edges {
            let (way, color) = match edge.tone {
                Tone::Wrong => ("way wrong", style::ERROR.stroke),
                Tone::Plain if self.map.shortcuts.contains(&id) => ("way shortcut", SHORTCUT),
                Tone::Plain => ("way", WAY),
            };
            let kind = if edge.kind == EdgeKind::Call { "call" } else { "data" };
            let (class, count) = (format!("arrow {kind} {way}"), edge.count.to_string());
            self.out.open(
                "g",
                &[
                    ("id", self.ids.edge(id.index())),
                    ("class", &class),
                    ("role", "graphics-symbol"),
                    ("data-from", self.ids.node(from.index())),
                    ("data-to", self.ids.node(to.index())),
                    ("data-count", &count),
                ],
            );
            let ends = (self.graph.node(from), self.graph.node(to));
            let tooltip = describe::edge_tooltip(self.graph, id, ends).join("\n");
            self.out.element("title", &[], &tooltip);

            // A wide line would cover the tip of its head, so it ends within the base.
            let mut points = self.layout.placed.arrows[id.index()].points.clone();
            let head = self.arrowhead(id.index());
            if let Some(([_, corner, _], end)) = head.zip(points.last_mut()) {
                end.x = corner.x + (end.x - corner.x).signum();
            }

            let points = points.iter();
            let path =
                Vec::from_iter(points.map(|at| format!("{} {}", number(at.x), number(at.y))));
            let (path, width) =
                (format!("M{}", path.join("L")), number(self.layout.line_widths[id.index()]));
            let mut look =
                vec![("class", "line"), ("d", &*path), ("fill", "none"), ("stroke", color.light)];

            // A style has precedence over the width that other charts give a line under the pointer.
            let width = format!("stroke-width:{width}px");
            look.extend([("stroke-linejoin", "round"), ("style", &width)]);
            look.extend((edge.count == 0).then_some(("stroke-dasharray", "3 3")));
            self.out.empty("path", &look);
            if let Some(corners) = head {
                let corners = corners.map(|at| format!("{} {}", number(at.x), number(at.y)));
                let path = format!("M{}Z", corners.join("L"));
                self.out.empty("path", &[("class", "head"), ("d", &path), ("fill", color.light)]);
            }
            self.out.close("g");

            if let Some(label) = &self.layout.labels[id.index()] {
                self.out.open("g", &[("class", "label")]);
                self.out.element("title", &[], &tooltip);
                let at = Point { x: label.rect.x, y: label.rect.y + MEASUREMENT_SIZE };
                self.paragraph(
                    TextStyle { class: "measured", ..NOTE },
                    &label.lines,
                    at,
                    SMALL_LINE,
                );
                self.out.close("g");
            }
        }
    }

    /// Returns the tip and the corners of the head of a line that enters a node from the side. All others run down,
    /// and need none.
    fn arrowhead(&self, edge: usize) -> Option<[Point; 3]> {
        let [.., before, tip] = self.layout.placed.arrows[edge].points[..] else { return None };
        if before.x == tip.x {
            return None;
        }

        let reach = self.layout.line_widths[edge] / 2.0 + 3.0;
        let length = (reach + 4.0).min((before.x - tip.x).abs());
        let x = tip.x + (before.x - tip.x).signum() * length;
        Some([tip, Point { x, y: tip.y - reach }, Point { x, y: tip.y + reach }])
    }

    fn node(&mut self, id: NodeId, source_url: Option<&str>) {
        let (node, index) = (self.graph.node(id), id.index());
        let is_wait = self.graph.annotations.mark(&node.identity) == Some(Mark::Wait);
        let own = style::node_style(&node.kind);
        let look = match node.tone {
            _ if self.is_finding(index) => style::FINDING,
            Tone::Wrong => style::ERROR,
            Tone::Plain if is_wait => NodeStyle { fill: WAIT_FILL, ..own },
            Tone::Plain => own,
        };

        let mut class = format!("box {}{}", own.class, if is_wait { " wait" } else { "" });
        class += &nodes::classes(node.tone, node.provenance, None, false);
        class += if self.is_finding(index) { " finding" } else { "" };
        let (data, link) = (nodes::data_attributes(node), source_link(node, source_url));
        let label = describe::truncate(&node.identity);
        let mut attributes = vec![("id", self.ids.node(index)), ("class", &*class)];
        attributes.extend([("role", "graphics-symbol"), ("aria-label", &*label)]);
        attributes.extend(data.iter().map(|(key, value)| (*key, value.as_str())));
        attributes.extend(link.is_none().then_some(("tabindex", "0")));
        self.out.open("g", &attributes);

        // The whole node is the link. The tooltip must be the first child.
        link.iter().for_each(|link| self.out.open("a", &[("href", link)]));
        let meaning = self.map.rows[index].meaning.to_owned();
        let tooltip = [vec![node.title.clone(), meaning], self.map.lines(id)].concat();
        self.out.element("title", &[], &describe::node_tooltip_with(node, tooltip).join("\n"));

        let rect = self.layout.placed.boxes[index];
        let radius = if is_wait || node.kind == NodeKind::Case {
            self.layout.node_height / 2.0
        } else {
            5.0
        };
        let is_strong = self.is_finding(index) || self.map.rows[index].is_stage;
        let border = ("stroke-width", if is_strong { "1.8" } else { "1" });
        self.out.rect(
            "shape",
            &rect,
            radius,
            &[("fill", look.fill.light), ("stroke", look.stroke.light), border],
        );
        self.node_text(index, rect);

        link.iter().for_each(|_| self.out.close("a"));
        self.out.close("g");
    }

    fn node_text(&mut self, index: usize, rect: Rect) {
        let (node, row) = (self.graph.node(NodeId::new(index)), &self.map.rows[index]);
        let y = self.middle(index) + BASELINE;
        let count = Line::new(&row.count, MEASUREMENT_SIZE);

        // A long title is squeezed by up to a tenth before it is cut.
        let room =
            rect.width - 2.0 * PADDING - count.width - if row.count.is_empty() { 0.0 } else { 4.0 };
        let mut title = fitted(&node.title, TITLE_SIZE, room * 1.1, 1);
        let is_bold = row.is_stage || node.tone == Tone::Wrong || self.is_finding(index);
        for line in &mut title {
            if is_bold {
                embolden(line);
            }
            line.width = line.width.min(room);
        }

        let style =
            TextStyle { fill: if self.is_finding(index) { ACCENT } else { NAME.fill }, ..NAME };
        let at = Point { x: rect.x + PADDING, y };
        if is_bold {
            self.bold(|writer| writer.paragraph(style, &title, at, 0.0));
        } else {
            self.paragraph(style, &title, at, 0.0);
        }
        self.out.right_aligned(NOTE, &count, Point { x: rect.right() - PADDING, y });

        let at = Point { y: y + SMALL_LINE + 1.0, ..at };
        self.paragraph(NOTE, &detail_lines(row, rect.width), at, SMALL_LINE);
    }

    fn columns(&mut self) {
        let (map, layout) = (self.map, self.layout);
        self.out.open("g", &[("class", "columns")]);
        self.bold(RouteMapWriter::column_headings);

        for (index, row) in map.rows.iter().enumerate().skip(1) {
            let y = self.middle(index);
            let class = if self.is_finding(index) { "row finding" } else { "row" };
            self.out.open("g", &[("class", class), ("data-of", self.ids.node(index))]);
            for (column, cell) in row.cells.iter().enumerate() {
                // In a row with figures, a dash keeps a later one from being read as that of this column.
                let dash = MapCell { text: "–".to_owned(), bar: 0.0 };
                let has_figures = row.cells.iter().any(|cell| !cell.text.is_empty());
                let cell = if cell.text.is_empty() && has_figures { &dash } else { cell };
                self.cell(column, cell, y, self.is_finding(index));
            }

            let accent = TextStyle { class: "note accent", fill: ACCENT, ..NOTE };
            let style = if self.is_finding(index) { accent } else { NOTE };
            let at =
                Point { x: COLUMNS_LEFT, y: y + layout.node_height / 2.0 + SMALL_LINE - BASELINE };
            self.paragraph(style, &layout.notes[index], at, SMALL_LINE);
            self.out.close("g");
        }

        self.totals();
        self.out.close("g");
    }

    fn column_headings(&mut self) {
        for (column, ([left, width], lines)) in self.map.columns.iter().zip(&self.layout.columns) {
            let accent = TextStyle { class: "figure accent", fill: ACCENT, ..FIGURE };
            let style = if column.is_accent { accent } else { FIGURE };

            for (row, line) in lines.iter().rev().enumerate().rev() {
                let (mut line, y) =
                    (line.clone(), self.layout.headings_y - SMALL_LINE * row as f64);
                embolden(&mut line);
                match column.has_bars {
                    true => self.out.text(style, &line, Point { x: *left + PADDING, y }),
                    false => {
                        self.out.right_aligned(style, &line, Point { x: left + width - PADDING, y })
                    }
                }
            }
        }
    }

    /// Writes one figure, after its bar if its column has them.
    fn cell(&mut self, column: usize, cell: &MapCell, y: f64, is_finding: bool) {
        let ([left, width], column) = (self.layout.columns[column].0, &self.map.columns[column]);
        let (line, baseline) = (Line::new(&cell.text, TITLE_SIZE), y + BASELINE);
        if !column.has_bars {
            return self.out.right_aligned(
                FIGURE,
                &line,
                Point { x: left + width - PADDING, y: baseline },
            );
        }

        let (class, color) = match (column.is_accent, is_finding) {
            (true, true) => ("bar accent", ACCENT),
            (true, false) => ("bar affected", LIGHT_ACCENT.light),
            (false, _) => ("bar", BAR.light),
        };
        let mut x = left + PADDING;
        let length = cell.bar * (width - PADDING - FIGURE_WIDTH);
        if length >= 0.5 {
            let bar = Rect { x, y: y - BAR_HEIGHT / 2.0, width: length, height: BAR_HEIGHT };
            self.out.rect(class, &bar, 1.5, &[("fill", color)]);
            x += length + 5.0;
        }
        self.out.text(FIGURE, &line, Point { x, y: baseline });
    }

    /// Writes the figures of the first row below a rule, as the sums of a table.
    fn totals(&mut self) {
        let (map, y) = (self.map, self.layout.total_y);
        let Some(first) = map.rows.first() else { return };
        self.out.open("g", &[("class", "row total"), ("data-of", self.ids.node(0))]);

        let (top, right) =
            (y - self.layout.node_height / 2.0, self.layout.placed.size.width - MARGIN);
        let rule = format!("M{} {}H{}", number(COLUMNS_LEFT), number(top), number(right));
        self.out.empty(
            "path",
            &[("class", "guide"), ("d", &rule), ("stroke", style::CLUSTER_LINE.light)],
        );

        self.bold(|writer| {
            let mut name = Line::new(&map.total, TITLE_SIZE);
            embolden(&mut name);
            let at = Point { x: COLUMNS_LEFT - 4.0, y: y + BASELINE };
            writer.out.right_aligned(TextStyle { class: "subheading", ..NAME }, &name, at);

            for (column, cell) in first.cells.iter().enumerate() {
                writer.cell(column, cell, y, false);
            }
        });
        self.out.close("g");
    }

    fn legend(&mut self) {
        self.out.open("g", &[("class", "legend")]);
        let at = Point { x: MARGIN, y: self.layout.legend_y };
        self.paragraph(NOTE, &self.layout.legend, at, SMALL_LINE);
        self.out.close("g");
    }
}
