//! The shapes and text of a scene that are no node, edge or cluster, such as a table beside a chart.

use raftlens_layout::internal::{Point, Rect};

use crate::graph::flow_graph::NodeId;
use crate::graph::style::Color;
use crate::graph::text::Line;

/// The style of a line of text.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct TextStyle {
    /// Class for the style sheet.
    pub(crate) class: &'static str,
    /// Font size in points.
    pub(crate) size: f64,
    /// Colour where there is no style sheet.
    pub(crate) fill: &'static str,
}

/// The point of a line of text that its position refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anchor {
    /// Its left end.
    Start,
    /// Its middle.
    Middle,
    /// Its right end.
    End,
}

/// One shape, at its final position.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Shape {
    Text {
        style: TextStyle,
        line: Line,
        at: Point,
        anchor: Anchor,
    },
    Bar {
        class: &'static str,
        color: Color,
        rect: Rect,
    },
    /// A horizontal line that separates or leads the eye.
    Rule {
        from: Point,
        to_x: f64,
        is_dotted: bool,
    },
}

/// Shapes that belong together.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Group {
    pub(crate) class: &'static str,
    /// The node that they are about.
    pub(crate) of: Option<NodeId>,
    pub(crate) is_bold: bool,
    pub(crate) shapes: Vec<Shape>,
}

impl Group {
    pub(crate) fn new(class: &'static str) -> Group {
        Group { class, ..Group::default() }
    }

    pub(crate) fn bold(class: &'static str) -> Group {
        Group { is_bold: true, ..Group::new(class) }
    }

    pub(crate) fn text(&mut self, style: TextStyle, line: Line, anchor: Anchor, at: Point) {
        self.shapes.push(Shape::Text { style, line, at, anchor });
    }

    /// Adds lines of text below each other, from the baseline of the first.
    pub(crate) fn paragraph(&mut self, style: TextStyle, lines: &[Line], first: Point, pitch: f64) {
        for (row, line) in lines.iter().enumerate() {
            let at = Point { y: first.y + pitch * row as f64, ..first };
            self.text(style, line.clone(), Anchor::Start, at);
        }
    }
}
