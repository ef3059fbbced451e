//! Table layout for authored nodes: sizes columns and rows to their contents, in one top-down and
//! one bottom-up pass over the cell tree.

use raftlens_layout::internal::{Outline, Rect, Size, SizedNode};

use super::polygons::{scale_factor, vertices};
use super::{MIN_WIDTH, NOTE_LINE, PAD_X, PAD_Y, TITLE_LINE};
use crate::graph::authored::{Align, AuthoredNode, Cell, Rgba, Shape};
use crate::graph::style::{NOTE_SIZE, TITLE_SIZE};
use crate::graph::text::Line;

/// Maximum line width; authors insert their own line breaks.
const MAX_LINE_WIDTH: f64 = 900.0;
/// Maximum lines per cell; the last one indicates truncation.
const MAX_LINES: usize = 120;
/// Gap between a node's concentric outlines, in points.
pub(crate) const OUTLINE_GAP: f64 = 4.0;
/// Size of a point-shaped node.
const POINT_SIZE: f64 = 8.0;

/// A laid-out cell of a node.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PlacedCell {
    /// Relative to the node's top-left corner.
    pub(crate) area: Rect,
    pub(crate) lines: Vec<(Line, Align)>,
    pub(crate) port: Option<String>,
    pub(crate) fill: Option<Rgba>,
    pub(crate) has_border: bool,
}

/// All cells of an authored node, outermost first, with its measurements below them.
#[derive(Clone, Debug, PartialEq, Default)]
pub(crate) struct PlacedCells {
    pub(crate) cells: Vec<PlacedCell>,
    /// The text area, which is smaller than the node for ellipses and diamonds.
    pub(crate) inner: Rect,
    /// Whether the text is directly in the node rather than in cells.
    pub(crate) is_plain: bool,
    /// Font size relative to the default.
    pub(crate) scale: f64,
}

/// A cell with its minimum size.
struct MeasuredCell<'a> {
    cell: &'a Cell,
    lines: Vec<(Line, Align)>,
    children: Vec<MeasuredCell<'a>>,
    columns: Vec<f64>,
    rows: Vec<f64>,
    size: Size,
}

/// Lays out an authored node, with the `notes` lines below its text.
pub(crate) fn authored(authored: &AuthoredNode, notes: &[Line]) -> (SizedNode, PlacedCells) {
    if authored.shape == Shape::Point {
        let size = Size { width: POINT_SIZE, height: POINT_SIZE };
        let sized = SizedNode { size, outline: Outline::Ellipse, ..SizedNode::default() };
        return (sized, PlacedCells::default());
    }
    let size = authored.font_tenths.map_or(TITLE_SIZE, |tenths| f64::from(tenths) / 10.0);
    let scale = size / TITLE_SIZE;
    let measured = measure_cell(&authored.cell, size);
    let notes_height = NOTE_LINE * notes.len() as f64;
    let widest =
        notes.iter().map(|note| note.max_width + 2.0 * PAD_X).fold(measured.size.width, f64::max);
    let inner = Size {
        width: widest.ceil().max(MIN_WIDTH),
        height: (measured.size.height + notes_height).ceil(),
    };
    let is_plain = authored.cell.grid.is_empty();
    let min_size = Size { width: f64::from(authored.least.0), height: f64::from(authored.least.1) };
    // Cells stretch to fill an oversized node; for curved shapes, only the outline grows.
    let corners = vertices(authored);
    let is_filled = is_rectangular(authored.shape) && corners.is_none();
    let inner = if is_filled { max_size(inner, min_size) } else { inner };
    let (size, outline) = match corners {
        Some(corners) => {
            let factor = scale_factor(&corners);
            let size = Size {
                width: (inner.width * factor).ceil(),
                height: (inner.height * factor).ceil(),
            };
            (size, Outline::Rect)
        }
        None => outer_size(authored.shape, inner, is_plain),
    };
    let more = 2.0 * OUTLINE_GAP * f64::from(authored.outlines.saturating_sub(1));
    let size = Size { width: size.width + more, height: size.height + more };
    let size = max_size(size, min_size);
    let corner = ((size.width - inner.width) / 2.0, (size.height - inner.height) / 2.0);
    let inner = Rect { x: corner.0, y: corner.1, width: inner.width, height: inner.height };
    let mut cells = Vec::new();
    let area = Rect { height: inner.height - notes_height, ..inner };
    place(&measured, area, &mut cells);
    (
        SizedNode { size, outline, ..SizedNode::default() },
        PlacedCells { cells, inner, is_plain, scale },
    )
}

/// Whether a shape's content extends to its outline.
fn is_rectangular(shape: Shape) -> bool {
    matches!(
        shape,
        Shape::Box | Shape::Record | Shape::RoundRecord | Shape::Plain | Shape::Underline
    )
}

fn max_size(size: Size, min_size: Size) -> Size {
    Size { width: size.width.max(min_size.width), height: size.height.max(min_size.height) }
}

/// Returns the outer size of a shape that encloses `inner`.
fn outer_size(shape: Shape, inner: Size, is_plain: bool) -> (Size, Outline) {
    let Size { width, height } = inner;
    let grown = |x: f64, y: f64| Size { width: (width * x).ceil(), height: (height * y).ceil() };
    let wider = |factor: f64| Size { width: width + factor, height };
    match shape {
        // Text between the padding of its lines may reach into the curve a little.
        Shape::Ellipse if is_plain => {
            let root = std::f64::consts::SQRT_2;
            let (text_width, text_height) = (width - 2.0 * PAD_X + 4.0, height - PAD_Y);
            let size = Size {
                width: (text_width * root).ceil().max(MIN_WIDTH),
                height: (text_height * root).ceil(),
            };
            (
                Size { width: size.width.max(width), height: size.height.max(height) },
                Outline::Ellipse,
            )
        }
        Shape::Diamond => (grown(1.7, 2.4), Outline::Diamond),
        Shape::Ellipse => (grown(1.42, 1.42), Outline::Ellipse),
        Shape::Hexagon | Shape::Parallelogram => (wider(height.min(40.0)), Outline::Rect),
        Shape::Note => (wider(8.0), Outline::Rect),
        Shape::Cylinder => (Size { width, height: height + 12.0 }, Outline::Rect),
        Shape::Box
        | Shape::Record
        | Shape::RoundRecord
        | Shape::Plain
        | Shape::Point
        | Shape::Underline => (inner, Outline::Rect),
    }
}

fn measure_cell(cell: &Cell, size: f64) -> MeasuredCell<'_> {
    if cell.grid.is_empty() {
        let mut lines: Vec<(Line, Align)> = cell
            .lines
            .iter()
            .take(MAX_LINES)
            .map(|line| (Line::truncated(&line.text, size, MAX_LINE_WIDTH), line.align))
            .collect();
        if cell.lines.len() > MAX_LINES {
            lines.push((Line::new("…", size), Align::Center));
        }
        let widest = lines.iter().map(|(line, _)| line.max_width).fold(0.0, f64::max);
        let min_size = Size {
            width: (widest + 2.0 * PAD_X).ceil(),
            height: TITLE_LINE * size / TITLE_SIZE * lines.len().max(1) as f64 + 2.0 * PAD_Y,
        };
        return MeasuredCell {
            cell,
            lines,
            children: Vec::new(),
            columns: Vec::new(),
            rows: Vec::new(),
            size: min_size,
        };
    }
    let children: Vec<MeasuredCell<'_>> =
        cell.grid.iter().map(|part| measure_cell(&part.cell, size)).collect();
    let spans = |track_range: fn(&crate::graph::authored::GridCell) -> (usize, usize),
                 side: fn(&Size) -> f64| {
        let wanted = cell
            .grid
            .iter()
            .zip(&children)
            .map(|(part, measured)| (track_range(part), side(&measured.size)));
        tracks(wanted.collect())
    };
    let columns = spans(|part| (part.at.0, part.span.0.max(1)), |size| size.width);
    let rows = spans(|part| (part.at.1, part.span.1.max(1)), |size| size.height);
    let min_size = Size { width: columns.iter().sum(), height: rows.iter().sum() };
    MeasuredCell { cell, lines: Vec::new(), children, columns, rows, size: min_size }
}

/// Computes column widths or row heights. Single-span cells are sized first; any shortfall of
/// multi-span cells is then distributed.
fn tracks(mut wanted: Vec<((usize, usize), f64)>) -> Vec<f64> {
    let count = wanted.iter().map(|((at, span), _)| at + span).max().unwrap_or(0);
    let mut tracks = vec![0.0f64; count];
    wanted.sort_by_key(|((_, span), _)| *span);
    for ((at, span), extent) in wanted {
        let part = &mut tracks[at..at + span];
        let shortfall = extent - part.iter().sum::<f64>();
        if shortfall > 0.0 {
            part.iter_mut().for_each(|track| *track += shortfall / span as f64);
        }
    }
    tracks
}

/// Assigns areas to a cell and its children, distributing spare space evenly.
fn place(measured: &MeasuredCell<'_>, area: Rect, out: &mut Vec<PlacedCell>) {
    out.push(PlacedCell {
        area,
        lines: measured.lines.clone(),
        port: measured.cell.port.clone(),
        fill: measured.cell.fill,
        has_border: measured.cell.has_border,
    });
    if measured.children.is_empty() {
        return;
    }
    let boundaries = |tracks: &[f64], start: f64, whole: f64| -> Vec<f64> {
        let more = (whole - tracks.iter().sum::<f64>()).max(0.0) / tracks.len() as f64;
        let mut at = start;
        let mut boundaries = vec![at];
        boundaries.extend(tracks.iter().map(|track| {
            at += track + more;
            at
        }));
        boundaries
    };
    let columns = boundaries(&measured.columns, area.x, area.width);
    let rows = boundaries(&measured.rows, area.y, area.height);
    for (part, inner) in measured.cell.grid.iter().zip(&measured.children) {
        let (left, top) = (columns[part.at.0], rows[part.at.1]);
        let right = columns[part.at.0 + part.span.0.max(1)];
        let bottom = rows[part.at.1 + part.span.1.max(1)];
        let area = Rect { x: left, y: top, width: right - left, height: bottom - top };
        place(inner, area, out);
    }
}

/// Line height and font size.
pub(crate) const CELL_LINE: (f64, f64) = (TITLE_LINE, TITLE_SIZE);
/// The same for the notes below.
pub(crate) const CELL_NOTE: (f64, f64) = (NOTE_LINE, NOTE_SIZE);
