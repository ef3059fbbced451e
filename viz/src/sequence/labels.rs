//! Measures the labels of a sequence diagram, and places each where it covers the least.
//!
//! Placement is greedy, as in the candidate-position method for map labels (Christensen, Marks and
//! Shieber, 1995): the labels of the cause choose first, each from a list of positions in order of
//! preference.

use raftlens_layout::internal::{Point, Rect};
use raftlens_render::internal::{Anchor, Line};
use raftlens_views::internal::request_view::{Emphasis, Label};

use crate::canvas::{BOLD_FACTOR, SMALL, wrap_within};

/// Font sizes in pixels: of the cause, of other labels, and of details.
const FINDING_SIZE: f64 = 13.5;
pub(super) const LABEL_SIZE: f64 = 11.5;
pub(super) const DETAIL_SIZE: f64 = SMALL.size;
/// Line height as a multiple of the font size.
pub(super) const LINE_HEIGHT: f64 = 1.28;
/// Maximum number of details under one label.
const MAX_DETAILS: usize = 3;
/// Maximum number of lines of a label, and of a detail: enough for an error between seven lifelines.
const MAX_LINES: usize = 6;

/// One line of a label.
#[derive(Clone)]
pub(super) struct Row {
    pub(super) line: Line,
    pub(super) size: f64,
    pub(super) is_detail: bool,
}

/// A label, wrapped and measured.
#[derive(Clone, Default)]
pub(super) struct Text {
    pub(super) rows: Vec<Row>,
    pub(super) width: f64,
    pub(super) height: f64,
}

impl Text {
    pub(super) fn new(label: &Label, emphasis: Emphasis, max_width: f64) -> Text {
        let mut text = Text::default();
        if label.text.is_empty() {
            return text;
        }
        let is_finding = emphasis == Emphasis::Finding;
        let (size, factor) =
            if is_finding { (FINDING_SIZE, BOLD_FACTOR) } else { (LABEL_SIZE, 1.0) };
        // A number stays on the line of its unit.
        let join = |text: String, unit| text.replace(&format!(" {unit}"), &format!("\u{a0}{unit}"));
        let joined = ["ms", "µs"].into_iter().fold(label.text.clone(), join);
        let lines = wrap_within(&joined, size, max_width / factor, MAX_LINES).into_iter();
        let lines = lines.map(|line| Line {
            text: line.text.replace('\u{a0}', " "),
            width: line.width * factor,
            ..line
        });
        text.rows.extend(lines.map(|line| Row { line, size, is_detail: false }));
        for detail in label.details.iter().take(MAX_DETAILS) {
            let lines = wrap_within(detail, DETAIL_SIZE, max_width, MAX_LINES).into_iter();
            text.rows.extend(lines.map(|line| Row { line, size: DETAIL_SIZE, is_detail: true }));
        }
        text.width = text.rows.iter().map(|row| row.line.width).fold(0.0, f64::max);
        text.height = text.rows.iter().map(|row| row.size * LINE_HEIGHT).sum();
        text
    }
}

/// A label at its position.
#[derive(Clone)]
pub(super) struct Placed {
    pub(super) text: Text,
    pub(super) rect: Rect,
    pub(super) anchor: Anchor,
}

impl Placed {
    /// Puts the top of `text` at `y`, and its anchor at `x`.
    pub(super) fn new(text: &Text, anchor: Anchor, x: f64, y: f64) -> Placed {
        let x = match anchor {
            Anchor::Start => x,
            Anchor::Middle => x - text.width / 2.0,
            Anchor::End => x - text.width,
        };
        let rect = Rect { x, y, width: text.width, height: text.height };
        Placed { text: text.clone(), rect, anchor }
    }
}

/// What a label should not cover.
pub(super) struct Obstacles {
    /// The area that labels must stay in.
    pub(super) canvas: Rect,
    pub(super) lifelines: Vec<f64>,
    pub(super) bars: Vec<Rect>,
    pub(super) arrows: Vec<[Point; 2]>,
    pub(super) labels: Vec<Rect>,
    /// The number of labels that found no position clear of other labels and of bars.
    pub(super) collisions: usize,
}

impl Obstacles {
    /// Returns the best of `candidates`, each with the cost of not being the preferred one.
    pub(super) fn place(&mut self, candidates: Vec<(f64, Placed)>) -> Option<Placed> {
        let candidates = candidates.into_iter().filter(|(_, label)| label.text.height > 0.0);
        let costs = candidates.map(|(cost, mut label)| {
            // A label at an edge moves inwards instead of being cut.
            let last_x = self.canvas.x + self.canvas.width - label.rect.width;
            label.rect.x = label.rect.x.min(last_x).max(self.canvas.x);
            (cost + self.cost(&label.rect), label)
        });
        let (_, best) = costs.min_by(|a, b| a.0.total_cmp(&b.0))?;

        let mut others = self.labels.iter().chain(&self.bars);
        self.collisions += usize::from(others.any(|other| shared_area(&best.rect, other) > 1.0));

        let Rect { x, y, width, height } = best.rect;
        self.labels.push(Rect { x: x - 4.0, y, width: width + 8.0, height });
        Some(best)
    }

    /// The weights rank the defects: clipped text, text on text, on a bar, on an arrow, on a lifeline.
    fn cost(&self, rect: &Rect) -> f64 {
        let outside = rect.width * rect.height - shared_area(rect, &self.canvas);
        let covered = |others: &[Rect], least: f64| -> f64 {
            let areas = others.iter().map(|other| shared_area(rect, other));
            areas.filter(|area| *area > 1.0).map(|area| least + area).sum()
        };
        let arrows = self.arrows.iter().filter(|arrow| crosses(arrow, rect)).count();
        let is_covered = |x: &&f64| (rect.x - 3.0..rect.x + rect.width + 3.0).contains(*x);
        let lifelines = self.lifelines.iter().filter(is_covered).count();
        10.0 * outside
            + 4.0 * covered(&self.labels, 200.0)
            + covered(&self.bars, 300.0)
            + 250.0 * arrows as f64
            + 45.0 * lifelines as f64
    }
}

fn shared_area(a: &Rect, b: &Rect) -> f64 {
    let width = (a.x + a.width).min(b.x + b.width) - a.x.max(b.x);
    let height = (a.y + a.height).min(b.y + b.height) - a.y.max(b.y);
    width.max(0.0) * height.max(0.0)
}

/// Returns the least and the greatest y of an arrow between two x.
pub(super) fn extent([from, to]: &[Point; 2], left: f64, right: f64) -> [f64; 2] {
    let y = |x: f64| {
        let along = if from.x == to.x { 0.0 } else { (x - from.x) / (to.x - from.x) };
        from.y + (to.y - from.y) * along.clamp(0.0, 1.0)
    };
    [y(left).min(y(right)), y(left).max(y(right))]
}

fn crosses(arrow @ [from, to]: &[Point; 2], rect: &Rect) -> bool {
    let (left, right) = (rect.x, rect.x + rect.width);
    let [top, bottom] = extent(arrow, left, right);
    from.x.min(to.x) < right
        && left < from.x.max(to.x)
        && top < rect.y + rect.height
        && rect.y < bottom
}
