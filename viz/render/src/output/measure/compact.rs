//! Measures a node of an indented tree of calling contexts: its qualifier, name and figure on one line, and its notes
//! below them.
//!
//! SVG pins each text to its measured width, so these nodes reserve no room for a wider fallback font.

use raftlens_layout::internal::{Point, SizedNode};

use super::{
    MAX_TITLE_LINES, MIN_WIDTH, NodeText, SHAPE_PADDING, TITLE_LINE, TREE_TEXT_WIDTH, embolden,
    field_lines, with_fields,
};
use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::{Flowchart, NodeId, NodeKind};
use crate::graph::style::{CODE_SIZE, MEASUREMENT_SIZE, TITLE_SIZE};
use crate::graph::text::{Line, code_lines, wrap, wrap_between_names};
use crate::output::svg::inner_width;

/// Padding of the text, the gap before a figure, and the height of a note, in points.
const PAD_X: f64 = 8.0;
const PAD_Y: f64 = 3.5;
const FIGURE_GAP: f64 = 9.0;
const NOTE_LINE: f64 = 13.0;
/// The baseline of a text, as a fraction of its line.
pub(super) const BASELINE: f64 = 0.78;
/// The greatest and the least width of a line, in points: about 80 and 27 characters.
const MAX_LINE_WIDTH: f64 = 480.0;
const MIN_LINE_WIDTH: f64 = 160.0;
/// The indentation of a callee, and what a frame takes on both sides, in points.
const INDENT: f64 = 27.0;
const FRAME_WIDTH: f64 = 12.0;
/// The width that texts leave for the padding of a node and for a few edges beside the tree, in points.
const RESERVED_WIDTH: f64 = 80.0;
/// The width of the label of such an edge, in points.
pub(super) const SIDE_LABEL_WIDTH: f64 = 150.0;
/// Maximum width of a note, in points: about 50 characters.
const NOTE_WIDTH: f64 = 300.0;

/// What a text in a node says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Name,
    Qualifier,
    Note,
    Code,
}

/// A text, with the start of its baseline relative to the corner of its node.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PlacedText {
    pub(crate) role: Role,
    pub(crate) line: Line,
    pub(crate) at: Point,
}

impl PlacedText {
    fn right(&self) -> f64 {
        self.at.x + self.line.width
    }
}

/// The texts of a node so far.
struct Header {
    texts: Vec<PlacedText>,
    left: f64,
    bottom: f64,
}

impl Header {
    fn add_line(&mut self, role: Role, line: Line) {
        let height = if matches!(role, Role::Note | Role::Code) { NOTE_LINE } else { TITLE_LINE };
        let at = Point { x: self.left, y: self.bottom + height * BASELINE };
        self.texts.push(PlacedText { role, line, at });
        self.bottom += height;
    }

    /// Adds a figure after the name. A wrapped name may have more room on its first line.
    fn add_figure(&mut self, line: Line, max_width: f64) {
        if let [first, second] = &self.texts[..]
            && first.at.y < second.at.y
            && first.right() < second.right()
            && first.right() + FIGURE_GAP + line.width <= self.left + max_width
        {
            let x = (first.right() + FIGURE_GAP).max(second.right() - line.width);
            let at = Point { x, ..first.at };
            return self.texts.push(PlacedText { role: Role::Note, line, at });
        }
        self.append(Role::Note, line, FIGURE_GAP, max_width);
    }

    /// Adds a text after the last one, or on a new line if it would exceed `max_width` there.
    fn append(&mut self, role: Role, line: Line, gap: f64, max_width: f64) {
        match self.texts.last() {
            Some(last) if last.right() + gap + line.width <= self.left + max_width => {
                let at = Point { x: last.right() + gap, ..last.at };
                self.texts.push(PlacedText { role, line, at });
            }
            _ => self.add_line(role, line),
        }
    }
}

/// Returns the width that the texts of each node have if all above it is indented, in points.
pub(super) fn text_widths(graph: &Flowchart) -> Vec<f64> {
    let (frames, parents) = (&graph.annotations.frames, graph.tree_parents());
    let mut callee_counts = vec![0; graph.node_count()];
    parents.iter().flatten().for_each(|(parent, _)| callee_counts[parent.index()] += 1);

    let mut indents: Vec<f64> = Vec::new();
    for parent in &parents {
        // Of a chain of only callees, the layout indents just the first.
        indents.push(parent.map_or(0.0, |(parent, _)| {
            let is_chain = callee_counts[parent.index()] == 1
                && frames.of_node[parent.index()] == frames.of_node[indents.len()];
            indents[parent.index()] + if is_chain { INDENT / 2.0 } else { INDENT }
        }));
    }

    let width = |(indent, frame): (&f64, &Option<usize>)| {
        let depth = std::iter::successors(*frame, |at| frames.clusters[*at].parent).count();
        let rest = inner_width(graph) - RESERVED_WIDTH - indent - FRAME_WIDTH * depth as f64;
        rest.clamp(MIN_LINE_WIDTH, MAX_LINE_WIDTH)
    };
    indents.iter().zip(&frames.of_node).map(width).collect()
}

/// Returns the size and the texts of a node whose lines have `max_width` points.
pub(super) fn measure(graph: &Flowchart, id: NodeId, max_width: f64) -> (SizedNode, NodeText) {
    let (node, context) = (graph.node(id), graph.timings.contexts.get(&id));

    let is_wait = graph.annotations.mark(&node.identity) == Some(Mark::Wait);
    let has_tips = is_wait || node.kind == NodeKind::Case;
    let left = PAD_X + if has_tips { SHAPE_PADDING } else { 0.0 };
    let mut header = Header { texts: Vec::new(), left, bottom: PAD_Y };

    // SVG drops a space at the end of a text, so that becomes a gap.
    let qualifier = context.map_or("", |context| &context.qualifier);
    let gap = if qualifier.ends_with(' ') { Line::new(" ", TITLE_SIZE).width } else { 0.0 };
    if !qualifier.is_empty() {
        header.add_line(
            Role::Qualifier,
            Line::truncated(qualifier.trim_end(), TITLE_SIZE, max_width),
        );
    }
    for (row, line) in name_lines(graph, id, max_width).into_iter().enumerate() {
        match row {
            0 => header.append(Role::Name, line, gap, max_width),
            _ => header.add_line(Role::Name, line),
        }
    }

    let figures = joined(&describe::figures(graph, id));
    if !figures.is_empty() {
        let line = Line::truncated(&figures, MEASUREMENT_SIZE, TREE_TEXT_WIDTH);
        header.add_figure(line, max_width);
    }
    for note in node.note.iter().flat_map(|note| note.split('\n')) {
        // A note may be as wide as the name above it.
        let width =
            header.texts.iter().map(PlacedText::right).fold(NOTE_WIDTH.min(max_width), f64::max);
        for line in wrap_between_names(note, MEASUREMENT_SIZE, width, usize::MAX) {
            header.add_line(Role::Note, line);
        }
    }

    for line in code_lines(context.map_or("", |it| &it.quote), CODE_SIZE, max_width) {
        header.add_line(Role::Code, line);
    }

    let fields = field_lines(node, MEASUREMENT_SIZE, NOTE_WIDTH.min(max_width));
    let ends = header.texts.iter().map(PlacedText::right);
    let right = ends.chain(fields.iter().map(|line| left + line.width)).fold(0.0, f64::max);
    let corner = if node.kind == NodeKind::Variable { SHAPE_PADDING } else { 0.0 };
    let width = (right + left + corner).ceil().max(MIN_WIDTH);

    // Edges attach on the line of the name, unless the shape has a tip in its middle.
    let mut sized = with_fields(width, header.bottom + PAD_Y, fields.len());
    sized.anchor = (!has_tips).then_some(PAD_Y + TITLE_LINE / 2.0);
    (sized, NodeText { placed: header.texts, fields, ..NodeText::default() })
}

/// Joins figures as in `redis · 2 ms (+3 more)`.
pub(super) fn joined(figures: &[String]) -> String {
    figures.join(" · ").replace(" · (+", " (+")
}

/// Wraps the name of a node. It is short and distinct already, and must not be cut again.
fn name_lines(graph: &Flowchart, id: NodeId, max_width: f64) -> Vec<Line> {
    let name = &graph.node(id).title;
    let mut lines = wrap_between_names(name, TITLE_SIZE, max_width, MAX_TITLE_LINES);
    let is_cut = lines.last().is_some_and(|line| line.text.ends_with('…'));
    if is_cut || Line::new(name, TITLE_SIZE).width <= max_width {
        lines = wrap(name, TITLE_SIZE, TREE_TEXT_WIDTH, MAX_TITLE_LINES);
    }

    if graph.emphasis.finding_nodes.contains(&id) {
        lines.iter_mut().for_each(embolden);
    }
    lines
}
