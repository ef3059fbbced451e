//! Places the bars, arrows, loop frames and time marks of a sequence diagram.

use std::cmp::Reverse;

use raftlens_layout::internal::{Point, Rect};
use raftlens_render::internal::{Anchor, Line};
use raftlens_views::internal::request_view::{
    Activation, ActivationKind, Emphasis, MessageKind, RequestView,
};

use super::axes::{AXIS_X, MIN_LABEL_WIDTH, TimeAxis, columns, prefers_left};
use super::labels::{DETAIL_SIZE, Obstacles, Placed, Text, extent};
use crate::canvas::WIDTH;

const BAR_WIDTH: f64 = 13.0;
/// The least length of a lifeline, which leaves room for the label of a single instant.
const MIN_HEIGHT: f64 = 110.0;
const MIN_BAR_HEIGHT: f64 = 3.0;
/// The distance between a shape and its label.
const LABEL_GAP: f64 = 7.0;
/// The least distance between two time marks.
const MARK_GAP: f64 = 17.0;
/// The factors on the height for each label that are tried if labels collide.
const STRETCHES: [f64; 4] = [1.2, 1.5, 1.9, 2.5];
/// The lowest end of the lifelines that stretching may cause: a page of 1,100 pixels, less the legend.
const MAX_BOTTOM: f64 = 1_010.0;

/// The geometry of a diagram. Each list is parallel to that of the [`RequestView`].
pub(super) struct Scene {
    pub(super) columns: Vec<f64>,
    pub(super) bars: Vec<(Rect, Option<Placed>)>,
    pub(super) arrows: Vec<([Point; 2], Option<Placed>)>,
    /// The frame of each loop, and the box of its text.
    pub(super) frames: Vec<Option<[Rect; 2]>>,
    /// The marks of the time axis from top to bottom: a time and its y.
    pub(super) marks: Vec<(u64, f64)>,
    pub(super) bottom: f64,
    /// The number of labels that cover another label or a bar.
    collisions: usize,
}

impl Scene {
    /// Lays `sequence` out below `top`, and above `bottom` if it fits.
    pub(super) fn new(sequence: &RequestView, top: f64, bottom: f64) -> Scene {
        let mut best = Scene::stretched(sequence, top, bottom, 1.0);

        // The width is fixed, so a crowded diagram can only grow downwards.
        for stretch in STRETCHES {
            if best.collisions == 0 {
                break;
            }
            let scene = Scene::stretched(sequence, top, bottom, stretch);
            if scene.collisions < best.collisions && scene.bottom <= MAX_BOTTOM {
                best = scene;
            }
        }
        best
    }

    fn stretched(sequence: &RequestView, top: f64, bottom: f64, stretch: f64) -> Scene {
        let columns = columns(sequence);
        let first_y = top + 30.0 * stretch;
        let axis = TimeAxis::new(sequence, &columns, first_y, bottom - top - 44.0, stretch);
        let mut scene = Scene {
            columns,
            collisions: 0,
            bars: Vec::new(),
            arrows: Vec::new(),
            frames: Vec::new(),
            marks: marks(sequence, &axis),
            bottom: (axis.bottom() + 14.0).max(top + MIN_HEIGHT),
        };
        scene.bars = sequence
            .activations
            .iter()
            .map(|activation| (scene.bar(sequence, &axis, activation), None))
            .collect();
        for (at, message) in sequence.messages.iter().enumerate() {
            let [sent, arrived] = axis.message(at, message);
            let is_rightward = message.to > message.from;
            let from = Point { x: scene.edge(sequence, message.from, sent, is_rightward), y: sent };
            let mut to =
                Point { x: scene.edge(sequence, message.to, arrived, !is_rightward), y: arrived };
            if message.kind == MessageKind::Lost {
                to.x = from.x + (to.x - from.x) * 0.85;
            }
            scene.arrows.push(([from, to], None));
        }
        scene.frames =
            sequence.loops.iter().map(|repeated| scene.frame(sequence, repeated)).collect();
        scene.place_labels(sequence, top);
        scene
    }

    fn x(&self, lifeline: usize) -> f64 {
        self.columns.get(lifeline).copied().unwrap_or(AXIS_X)
    }

    fn bar(&self, sequence: &RequestView, axis: &TimeAxis<'_>, bar: &Activation) -> Rect {
        let [top, bottom] = axis.bar(bar);
        let height =
            (bottom - top).max(if bar.label.text.is_empty() { MIN_BAR_HEIGHT } else { 7.0 });
        let (offset, width) = match bar.kind {
            ActivationKind::Concurrent if has_two_lanes(sequence, axis, bar.lifeline) => {
                (BAR_WIDTH + 3.0, BAR_WIDTH)
            }
            ActivationKind::Queued if bar.emphasis != Emphasis::Finding => {
                (-BAR_WIDTH / 2.0 - 7.0, 2.0)
            }
            _ => (0.0, BAR_WIDTH),
        };
        Rect { x: self.x(bar.lifeline) + offset - width / 2.0, y: top, width, height }
    }

    /// Returns the x at which an arrow touches one side of a lifeline or of its bars.
    fn edge(&self, sequence: &RequestView, lifeline: usize, y: f64, is_right: bool) -> f64 {
        self.outline(sequence, lifeline, [y - 4.0, y + 4.0], is_right)
            + if is_right { 1.5 } else { -1.5 }
    }

    /// Returns the outermost x of the bars on one side of a lifeline between two y.
    fn outline(
        &self,
        sequence: &RequestView,
        lifeline: usize,
        [top, bottom]: [f64; 2],
        is_right: bool,
    ) -> f64 {
        let bars = sequence.activations.iter().zip(&self.bars).filter(|(bar, (rect, _))| {
            bar.lifeline == lifeline && rect.y <= bottom && top <= rect.y + rect.height
        });
        bars.fold(self.x(lifeline), |x, (_, (rect, _))| match is_right {
            true => x.max(rect.x + rect.width),
            false => x.min(rect.x),
        })
    }

    fn frame(
        &self,
        sequence: &RequestView,
        repeated: &raftlens_views::internal::request_view::Loop,
    ) -> Option<[Rect; 2]> {
        let message = sequence.messages.get(repeated.first)?;
        let (first, last) = (self.arrows.get(repeated.first)?.0, self.arrows.get(repeated.last)?.0);
        let [left, right] = [message.from.min(message.to), message.from.max(message.to)]
            .map(|lifeline| self.x(lifeline));
        let (x, y) = (left - BAR_WIDTH, first[0].y - 20.0);
        let frame = Rect { x, y, width: right + BAR_WIDTH - x, height: last[1].y + 6.0 - y };
        let width = Line::new(&loop_caption(repeated), DETAIL_SIZE).width;
        let middle = (first[1].y + last[0].y) / 2.0;
        let has_room = last[0].y - first[1].y > 20.0 && width < right - left - 2.0 * BAR_WIDTH;
        let height = if has_room { 18.0 } else { 0.0 };
        Some([frame, Rect { x: left + BAR_WIDTH, y: middle - 9.0, width, height }])
    }

    fn place_labels(&mut self, sequence: &RequestView, top: f64) {
        let (x, height) = (AXIS_X + 6.0, self.bottom + 14.0 - top);
        let mut obstacles = Obstacles {
            canvas: Rect { x, y: top, width: WIDTH - x - 12.0, height },
            lifelines: self.columns.clone(),
            bars: self.bars.iter().map(|(rect, _)| *rect).collect(),
            arrows: self
                .arrows
                .iter()
                .zip(&sequence.messages)
                .filter(|(_, message)| message.kind != MessageKind::RoundTrip)
                .map(|((ends, _), _)| *ends)
                .collect(),
            labels: self.frames.iter().flatten().map(|[_, text]| *text).collect(),
            collisions: 0,
        };
        let arrows = sequence.messages.iter().enumerate().map(|(at, it)| (it.emphasis, true, at));
        let bars = sequence.activations.iter().enumerate().map(|(at, it)| (it.emphasis, false, at));
        let mut order: Vec<(Emphasis, bool, usize)> = arrows.chain(bars).collect();
        // An arrow has fewer good positions than a bar.
        order.sort_by_key(|(emphasis, is_arrow, at)| {
            (*emphasis != Emphasis::Finding, !is_arrow, Reverse(*emphasis), *at)
        });
        for (_, is_arrow, at) in order {
            match is_arrow {
                true => self.arrows[at].1 = obstacles.place(self.arrow_labels(sequence, at)),
                false => self.bars[at].1 = obstacles.place(self.bar_labels(sequence, at)),
            }
        }
        self.collisions = obstacles.collisions;
    }

    /// Returns the positions for the label of a message: along its arrow, above or below.
    fn arrow_labels(&self, sequence: &RequestView, at: usize) -> Vec<(f64, Placed)> {
        let (message, ends @ [from, to]) = (&sequence.messages[at], &self.arrows[at].0);
        let length = (to.x - from.x).abs();
        if message.kind == MessageKind::RoundTrip {
            let text =
                Text::new(&message.label, message.emphasis, (length - 20.0).max(MIN_LABEL_WIDTH));
            return vec![(
                0.0,
                Placed::new(
                    &text,
                    Anchor::Middle,
                    (from.x + to.x) / 2.0,
                    (from.y + to.y - text.height) / 2.0,
                ),
            )];
        }

        let mut candidates = Vec::new();
        for (cost, width) in [(0.0, (length - 10.0).clamp(MIN_LABEL_WIDTH, 330.0)), (30.0, 160.0)] {
            let text = Text::new(&message.label, message.emphasis, width);
            for step in [0, -1, 1, -2, 2, -3, 3, -4, 4, -5, 5] {
                let x = from.x + (to.x - from.x) * (0.5 + f64::from(step) * 0.07);
                let [top, bottom] =
                    extent(ends, x - text.width / 2.0 - 10.0, x + text.width / 2.0 + 10.0);
                let cost = cost + 3.0 * f64::from(i32::abs(step));
                candidates
                    .push((cost, Placed::new(&text, Anchor::Middle, x, top - text.height - 2.0)));
                candidates.push((cost + 40.0, Placed::new(&text, Anchor::Middle, x, bottom + 3.0)));
            }
        }
        candidates
    }

    /// Returns the positions for the label of an activation: along its bar, on either side.
    fn bar_labels(&self, sequence: &RequestView, at: usize) -> Vec<(f64, Placed)> {
        let (bar, rect) = (&sequence.activations[at], &self.bars[at].0);
        let mut candidates = Vec::new();
        if bar.label.text.is_empty() {
            return candidates;
        }
        for is_right in [true, false] {
            let edge = self.outline(
                sequence,
                bar.lifeline,
                [rect.y + 1.0, rect.y + rect.height - 1.0],
                is_right,
            );
            let own = if is_right { rect.x + rect.width } else { rect.x };
            let (anchor, x, room) = if is_right {
                let next =
                    self.columns.get(bar.lifeline + 1).map_or(WIDTH - 14.0, |x| x - BAR_WIDTH);
                (Anchor::Start, edge + LABEL_GAP, next - edge - LABEL_GAP)
            } else {
                let previous = bar
                    .lifeline
                    .checked_sub(1)
                    .map_or(AXIS_X + 8.0, |left| self.x(left) + BAR_WIDTH);
                (Anchor::End, edge - LABEL_GAP, edge - LABEL_GAP - previous)
            };
            // A label on the far side of another bar would seem to belong to that one.
            let is_hidden = (edge - own).abs() > BAR_WIDTH / 2.0 + 1.0;
            let side = 20.0 * f64::from(u8::from(is_right == prefers_left(bar)))
                + 200.0 * f64::from(u8::from(is_hidden));
            let widths = [room, 250.0, room * 0.6].map(|width| width.clamp(MIN_LABEL_WIDTH, 340.0));
            for width in widths {
                let text = Text::new(&bar.label, bar.emphasis, width);
                let is_cut = text.rows.iter().any(|row| row.line.text.ends_with('…'));
                let cost = side + 12.0 * text.rows.len() as f64 + if is_cut { 200.0 } else { 0.0 };
                let slack = (rect.height - text.height).abs().max(text.height);
                for step in [0, -1, 1, -2, 2, -3, 3, -4, 4] {
                    let y =
                        rect.y + (rect.height - text.height) / 2.0 + slack * f64::from(step) / 8.0;
                    let cost = cost + 3.0 * f64::from(i32::abs(step));
                    candidates.push((cost, Placed::new(&text, anchor, x, y)));
                }
            }
        }
        candidates
    }
}

/// Whether the work of other traces on a lifeline overlaps its own bars, and so goes beside them.
fn has_two_lanes(sequence: &RequestView, axis: &TimeAxis<'_>, lifeline: usize) -> bool {
    let extents = |kinds: &'static [ActivationKind]| {
        let bars = sequence.activations.iter();
        bars.filter(move |bar| bar.lifeline == lifeline && kinds.contains(&bar.kind))
            .map(|bar| axis.bar(bar))
    };
    extents(&[ActivationKind::Concurrent]).any(|[top, bottom]| {
        let bottom = bottom.max(top + 2.0 * MIN_BAR_HEIGHT);
        let mut own = extents(&[ActivationKind::Wait, ActivationKind::Work]);
        own.any(|[own_top, own_bottom]| own_bottom.min(bottom) - own_top.max(top) > MIN_BAR_HEIGHT)
    })
}

/// Chooses the marks of the time axis: the ends of the request, of the cause, and of the other long
/// intervals, as far as they were recorded and have room.
fn marks(sequence: &RequestView, axis: &TimeAxis<'_>) -> Vec<(u64, f64)> {
    let bars = sequence
        .activations
        .iter()
        .filter(|bar| !bar.is_inferred)
        .map(|activation| (activation.emphasis, &activation.time_ns, axis.bar(activation)));
    let arrows = sequence.messages.iter().enumerate().filter(|(_, message)| !message.is_inferred);
    let arrows = arrows.map(|(at, it)| (it.emphasis, &it.time_ns, axis.message(at, it)));
    let length = |time_ns: &std::ops::Range<u64>| time_ns.end.saturating_sub(time_ns.start);
    let mut long: Vec<_> = bars
        .chain(arrows)
        .filter(|element| length(element.1) > sequence.duration_ns() / 8)
        .collect();
    long.sort_by_key(|(emphasis, time_ns, _)| Reverse((*emphasis, length(time_ns))));
    let window = &sequence.time_ns;
    let ends = long
        .into_iter()
        .flat_map(|(_, time, [top, bottom])| [(time.end, bottom), (time.start, top)]);
    let mut marks = vec![(window.start, axis.y(window.start))];
    for (ns, y) in [(window.end, axis.y(window.end))].into_iter().chain(ends) {
        let is_apart = |(other_ns, other_y): &(u64, f64)| {
            (y - other_y).abs() >= MARK_GAP && ns.abs_diff(*other_ns) > sequence.duration_ns() / 200
        };
        if ns > window.start && marks.iter().all(is_apart) {
            marks.push((ns, y));
        }
    }
    marks.sort_by_key(|(ns, _)| *ns);
    marks
}

/// Returns the text in the frame of a loop.
pub(super) fn loop_caption(repeated: &raftlens_views::internal::request_view::Loop) -> String {
    format!("loop: {}", repeated.text)
}
