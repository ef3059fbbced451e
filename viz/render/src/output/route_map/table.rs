//! Sets the columns of figures beside a route map, with their headings and totals.

use raftlens_layout::internal::{Point, Rect};

use super::{BASELINE, COLUMNS_LEFT, MARGIN, MapLayout, NAME, NOTE, PADDING, SMALL_LINE, WIDTH};
use crate::graph::flow_graph::{Flowchart, NodeId};
use crate::graph::route_map::{MapCell, RouteMap};
use crate::graph::style::{self, TITLE_SIZE};
use crate::graph::text::Line;
use crate::output::measure::embolden;
use crate::output::shapes::{Anchor, Group, Shape, TextStyle};

const FIGURE: TextStyle = TextStyle { class: "figure", ..NAME };
const ACCENT: &str = style::FINDING.stroke.light;

/// The height of a bar, and the room for the figure after the longest, in pixels.
const BAR_HEIGHT: f64 = 14.0;
const FIGURE_WIDTH: f64 = 58.0;

/// Returns the guides, the headings, one group for each row, and the totals.
pub(super) fn groups(graph: &Flowchart, map: &RouteMap, layout: &MapLayout) -> Vec<Group> {
    let table = Table { map, layout };
    let rows = graph.nodes().skip(1).map(|(id, _)| table.row(id, graph.is_finding(id)));

    let mut groups = vec![table.guides(), table.headings()];
    groups.extend(rows.chain(table.totals()));
    groups
}

struct Table<'a> {
    map: &'a RouteMap,
    layout: &'a MapLayout,
}

impl Table<'_> {
    /// Returns the middle of the first line of a row.
    fn middle(&self, index: usize) -> f64 {
        self.layout.placed.nodes[index].y + self.layout.node_height / 2.0
    }

    /// Leads the eye from each node with figures to those. A guide stops at a label.
    fn guides(&self) -> Group {
        let (mut group, placed) = (Group::new("guides"), &self.layout.placed);
        for (index, row) in self.map.rows.iter().enumerate().skip(1) {
            if row.cells.iter().all(|cell| cell.text.is_empty()) {
                continue;
            }

            let y = self.middle(index);
            let labels = placed.edges.iter().filter_map(|arrow| arrow.label);
            let in_the_way = labels.filter(|rect| (rect.y..=rect.bottom()).contains(&y));
            let x = in_the_way.fold(placed.nodes[index].right(), |x, rect| x.max(rect.right()));

            let from = Point { x: x + 4.0, y };
            group.shapes.push(Shape::Rule { from, to_x: COLUMNS_LEFT + 10.0, is_dotted: true });
        }
        group
    }

    fn headings(&self) -> Group {
        let mut group = Group::bold("columns");
        for (column, ([left, width], lines)) in self.map.columns.iter().zip(&self.layout.columns) {
            let accent = TextStyle { class: "figure accent", fill: ACCENT, ..FIGURE };
            let style = if column.is_accent { accent } else { FIGURE };
            let (anchor, x) = if column.has_bars {
                (Anchor::Start, left + PADDING)
            } else {
                (Anchor::End, left + width - PADDING)
            };

            for (row, mut line) in lines.iter().cloned().rev().enumerate().rev() {
                embolden(&mut line);
                let y = self.layout.headings_y - SMALL_LINE * row as f64;
                group.text(style, line, anchor, Point { x, y });
            }
        }
        group
    }

    fn row(&self, id: NodeId, is_finding: bool) -> Group {
        let (row, y) = (&self.map.rows[id.index()], self.middle(id.index()));
        let class = if is_finding { "row finding" } else { "row" };
        let mut group = Group { of: Some(id), ..Group::new(class) };

        // In a row with figures, a dash keeps a later one from being read as that of this column.
        let dash = MapCell { text: "–".to_owned(), bar: 0.0 };
        let has_figures = row.cells.iter().any(|cell| !cell.text.is_empty());
        for (column, cell) in row.cells.iter().enumerate() {
            let cell = if cell.text.is_empty() && has_figures { &dash } else { cell };
            self.add_cell(&mut group, column, cell, y, is_finding);
        }

        let accent = TextStyle { class: "note accent", fill: ACCENT, ..NOTE };
        let style = if is_finding { accent } else { NOTE };
        let y = y + self.layout.node_height / 2.0 + SMALL_LINE - BASELINE;
        let notes = &self.layout.notes[id.index()];
        group.paragraph(style, notes, Point { x: COLUMNS_LEFT, y }, SMALL_LINE);
        group
    }

    /// Sets the figures of the first row below a rule, as the sums of a table.
    fn totals(&self) -> Option<Group> {
        let (first, y) = (self.map.rows.first()?, self.layout.total_y);
        let mut group = Group { of: Some(NodeId::new(0)), ..Group::bold("row total") };

        let from = Point { x: COLUMNS_LEFT, y: y - self.layout.node_height / 2.0 };
        group.shapes.push(Shape::Rule { from, to_x: WIDTH - MARGIN, is_dotted: false });

        let mut name = Line::new(&self.map.total, TITLE_SIZE);
        embolden(&mut name);
        let at = Point { x: COLUMNS_LEFT - 4.0, y: y + BASELINE };
        group.text(TextStyle { class: "subheading", ..NAME }, name, Anchor::End, at);

        for (column, cell) in first.cells.iter().enumerate() {
            self.add_cell(&mut group, column, cell, y, false);
        }
        Some(group)
    }

    /// Adds one figure, after its bar if its column has them.
    fn add_cell(&self, group: &mut Group, column: usize, cell: &MapCell, y: f64, is_finding: bool) {
        let ([left, width], column) = (self.layout.columns[column].0, &self.map.columns[column]);
        let (line, baseline) = (Line::new(&cell.text, TITLE_SIZE), y + BASELINE);
        if !column.has_bars {
            group.text(FIGURE, line, Anchor::End, Point { x: left + width - PADDING, y: baseline });
            return;
        }

        let (class, color) = match (column.is_accent, is_finding) {
            (true, true) => ("bar accent", style::FINDING.stroke),
            (true, false) => ("bar affected", style::AFFECTED_BAR),
            (false, _) => ("bar", style::BAR),
        };
        let mut x = left + PADDING;
        let length = cell.bar * (width - PADDING - FIGURE_WIDTH);
        if length >= 0.5 {
            let rect = Rect { x, y: y - BAR_HEIGHT / 2.0, width: length, height: BAR_HEIGHT };
            group.shapes.push(Shape::Bar { class, color, rect });
            x += length + 5.0;
        }
        group.text(FIGURE, line, Anchor::Start, Point { x, y: baseline });
    }
}
