//! A graph that is drawn like a transit map: one row for each node, with columns of figures beside the line.
//!
//! Its producer fixes the order and the track of each node, so it needs no layout engine, and a node has the same
//! place for every input.

use crate::graph::flow_graph::{EdgeId, Flowchart, NodeId};

/// The horizontal place of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Track {
    /// On the main line.
    Main,
    /// On a branch beside it.
    Side,
    /// Left of it, where a way ends early.
    Exit,
}

/// A column of figures.
#[derive(Clone, Debug)]
pub struct MapColumn {
    /// Its heading.
    pub title: String,
    /// The words before and after one of its figures in DOT, Mermaid and tooltips.
    pub words: [&'static str; 2],
    /// Whether each figure has a bar.
    pub has_bars: bool,
    /// Whether it is about a finding.
    pub is_accent: bool,
}

/// One figure.
#[derive(Clone, Debug, Default)]
pub struct MapCell {
    /// Empty if its row has none in this column.
    pub text: String,
    /// The length of its bar, from 0 to 1.
    pub bar: f64,
}

/// What the row of a node shows beside its title.
#[derive(Clone, Debug)]
pub struct MapRow {
    /// The horizontal place of the node.
    pub track: Track,
    /// Whether its title is bold.
    pub is_stage: bool,
    /// What it stands for, in one sentence for its tooltip.
    pub meaning: &'static str,
    /// The count within the node; empty if its title has that.
    pub count: String,
    /// Further lines within the node.
    pub details: Vec<String>,
    /// One for each column.
    pub cells: Vec<MapCell>,
    /// Sentences below its figures.
    pub notes: Vec<String>,
}

/// The rows and columns of a graph. Each edge leads to a later node.
#[derive(Clone, Debug, Default)]
pub struct RouteMap {
    /// One for each node, in order. The figures of the first are the totals, which stand below the last.
    pub rows: Vec<MapRow>,
    /// The columns, from left to right.
    pub columns: Vec<MapColumn>,
    /// The name of the totals.
    pub total: String,
    /// The edges that skip the slow part of the way.
    pub shortcuts: Vec<EdgeId>,
}

impl RouteMap {
    /// Returns the lines below the title of a node, for a format without columns.
    pub(crate) fn lines(&self, id: NodeId) -> Vec<String> {
        let row = &self.rows[id.index()];
        let mut lines = Vec::from_iter((!row.count.is_empty()).then(|| format!("{}×", row.count)));
        lines.extend_from_slice(&row.details);

        if id.index() == 0 {
            lines.push(format!("{}:", self.total));
        }
        for (column, cell) in self.columns.iter().zip(&row.cells) {
            let [before, after] = column.words;
            lines.extend((!cell.text.is_empty()).then(|| format!("{before}{}{after}", cell.text)));
        }
        lines.extend_from_slice(&row.notes);
        lines
    }

    /// Returns the length of the last bar of a node, from 0 to 1. A format without bars shades the node by it.
    pub(crate) fn bar(&self, id: NodeId) -> f64 {
        self.rows[id.index()].cells.last().map_or(0.0, |cell| cell.bar)
    }
}

impl Flowchart {
    /// Returns its map, unless a caller has since added a node or an edge that has no place there.
    pub(crate) fn route_map(&self) -> Option<&RouteMap> {
        let map = self.annotations.route_map.as_deref()?;
        let fits = map.rows.len() == self.node_count()
            && self.edges().all(|(_, from, to, _)| from.index() < to.index());
        fits.then_some(map)
    }
}
