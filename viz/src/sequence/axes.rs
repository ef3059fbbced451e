//! The axes of a sequence diagram: an x for each lifeline, and a y for each moment.
//!
//! A linear time axis would squeeze the microsecond steps around a long wait into one pixel, and a
//! purely ordinal one would hide the wait. Each pair of successive moments is therefore apart in
//! proportion to its time, or further if an arrow or a label needs the room. That is the longest
//! path through a graph of minimum distances, and bisection finds the scale that fills the height.

use raftlens_views::internal::request_view::{
    Activation, ActivationKind, Emphasis, Message, MessageKind, RequestView,
};

use super::labels::Text;
use crate::canvas::{MARGIN, WIDTH};

/// The x of the time axis, whose labels are to its left.
pub(super) const AXIS_X: f64 = 62.0;
/// The least and the greatest height of the whole request, without the rows that its messages add.
const MIN_TIME_HEIGHT: f64 = 160.0;
const MAX_TIME_HEIGHT: f64 = 280.0;
/// The least drop of an arrow, and the least distance to the next one without a label.
const ARROW_DROP: f64 = 3.0;
const ARROW_GAP: f64 = 10.0;
/// The widest label that widens the space between two lifelines.
const MAX_LABEL_WIDTH: f64 = 230.0;
/// The width below which no label is wrapped: about two words.
pub(super) const MIN_LABEL_WIDTH: f64 = 84.0;
/// The part of the space between two lifelines that bars and gaps take.
const LABEL_INSET: f64 = 30.0;

/// Returns the x of each lifeline. The space beside each is in proportion to its widest label.
pub(super) fn columns(sequence: &RequestView) -> Vec<f64> {
    let count = sequence.lifelines.len();
    // Space `n` is to the left of lifeline `n`.
    let mut spaces = vec![120.0_f64; count + 1];
    (spaces[0], spaces[count]) = (50.0, 70.0);
    let mut widen = |at: usize, text: Text| {
        if let Some(space) = spaces.get_mut(at).filter(|_| text.height > 0.0) {
            *space = space.max(text.width + LABEL_INSET + 6.0);
        }
    };
    for message in &sequence.messages {
        if message.from.abs_diff(message.to) == 1 {
            let text = Text::new(&message.label, message.emphasis, MAX_LABEL_WIDTH);
            widen(message.from.max(message.to), text);
        }
    }
    for bar in &sequence.activations {
        let text = Text::new(&bar.label, bar.emphasis, MAX_LABEL_WIDTH);
        widen(bar.lifeline + usize::from(!prefers_left(bar)), text);
    }
    let available = WIDTH - AXIS_X - MARGIN;
    let total: f64 = spaces.iter().sum();
    // Spare width goes between the lifelines first, up to a length at which arrows are easy to follow.
    let spare = (available - total).max(0.0);
    let inner = (spare / count.saturating_sub(1).max(1) as f64).min(180.0);
    let outer = (spare - inner * count.saturating_sub(1) as f64) / 2.0;
    let scale = (available / total).min(1.0);
    let mut x = AXIS_X + outer - inner;
    let advance = |space: &f64| {
        x += space * scale + inner;
        x.round()
    };
    spaces[..count].iter().map(advance).collect()
}

/// Returns the width for a label between two lifelines, in pixels.
fn label_width(columns: &[f64], from: usize, to: usize) -> f64 {
    let [from, to] = [from, to].map(|at| columns.get(at).copied().unwrap_or(AXIS_X));
    ((to - from).abs() - LABEL_INSET).max(MIN_LABEL_WIDTH)
}

/// Returns the width for a label on the wider side of a lifeline, in pixels.
fn width_beside(columns: &[f64], lifeline: usize) -> f64 {
    let x = columns.get(lifeline).copied().unwrap_or(AXIS_X);
    let left = lifeline.checked_sub(1).and_then(|at| columns.get(at)).unwrap_or(&AXIS_X);
    let right = columns.get(lifeline + 1).unwrap_or(&WIDTH);
    ((x - left).max(right - x) - LABEL_INSET).clamp(MIN_LABEL_WIDTH, MAX_LABEL_WIDTH)
}

/// Whether the label of an activation goes to its left, if there is room.
pub(super) fn prefers_left(bar: &Activation) -> bool {
    bar.kind == ActivationKind::Queued
        || bar.lifeline == 0 && bar.kind != ActivationKind::Concurrent
}

/// A point on the time axis: a time, and a rank among the message ends at that time (0 is none).
type Moment = (u64, usize);

/// The y of every moment of a diagram.
pub(super) struct TimeAxis<'a> {
    sequence: &'a RequestView,
    moments: Vec<Moment>,
    ys: Vec<f64>,
}

impl<'a> TimeAxis<'a> {
    /// Lays the moments out from `top`, over `height` if their labels fit into it. Each label gets
    /// `stretch` times its own height.
    pub(super) fn new(
        sequence: &'a RequestView,
        columns: &[f64],
        top: f64,
        height: f64,
        stretch: f64,
    ) -> TimeAxis<'a> {
        let bars = sequence.activations.iter().map(|bar| &bar.time_ns);
        let times = bars.chain([&sequence.time_ns]).flat_map(|time| [time.start, time.end]);
        let ends = sequence.messages.iter().enumerate().flat_map(|(at, message)| ends(at, message));
        let mut moments: Vec<Moment> = times.map(|ns| (ns, 0)).chain(ends).collect();
        moments.sort();
        moments.dedup();
        let mut axis = TimeAxis { sequence, moments, ys: Vec::new() };
        let distances = axis.distances(columns, stretch);
        let (mut low, mut high) = (MIN_TIME_HEIGHT, MAX_TIME_HEIGHT);
        for _ in 0..12 {
            let scale = (low + high) / 2.0;
            match axis.solve(&distances, scale, 0.0).last().is_some_and(|last| *last > height) {
                true => high = scale,
                false => low = scale,
            }
        }
        axis.ys = axis.solve(&distances, low, top);
        axis
    }

    fn index(&self, moment: Moment) -> usize {
        self.moments.partition_point(|other| *other < moment)
    }

    /// Returns the moments at which an activation starts and ends: those of the messages that start
    /// and end it, if there are any.
    fn bar_indices(&self, bar: &Activation) -> [usize; 2] {
        let messages = || self.sequence.messages.iter().enumerate();
        let arrival = messages()
            .filter(|(_, it)| it.to == bar.lifeline && it.time_ns.end == bar.time_ns.start)
            .map(|(at, it)| ends(at, it)[1])
            .next();
        let departures = messages()
            .filter(|(_, it)| it.from == bar.lifeline && it.time_ns.start == bar.time_ns.end)
            .map(|(at, it)| ends(at, it)[0]);
        // What a request does after the cause must not seem to overlap it.
        let departure =
            if bar.emphasis == Emphasis::Finding { departures.min() } else { departures.max() };

        let start = self.index(arrival.unwrap_or((bar.time_ns.start, 0)));
        [start, self.index(departure.unwrap_or((bar.time_ns.end, 0))).max(start)]
    }

    /// Returns the minimum distances as the later moment, the earlier one and the distance, in order.
    fn distances(&self, columns: &[f64], stretch: f64) -> Vec<(usize, usize, f64)> {
        let sequence = self.sequence;
        let mut distances = Vec::new();
        let indices = |at: usize, message| ends(at, message).map(|moment| self.index(moment));
        for (at, message) in sequence.messages.iter().enumerate() {
            let [sent, arrived] = indices(at, message);
            distances.push((arrived, sent, ARROW_DROP));
            let width = label_width(columns, message.from, message.to);
            let label = Text::new(&message.label, message.emphasis, width).height * stretch;
            // A slow message has room for its label beside it, unless the diagram is crowded.
            let is_slow = message.time_ns.end.saturating_sub(message.time_ns.start)
                > sequence.duration_ns() / 5;
            let frame = sequence.loops.iter().any(|repeated| repeated.first == at);
            let room = ARROW_GAP
                + if is_slow && stretch <= 1.0 { 0.0 } else { label }
                + if frame { 12.0 } else { 0.0 };
            for (other_at, other) in sequence.messages.iter().enumerate() {
                let earlier = indices(other_at, other).into_iter().rfind(|end| *end < sent);
                let shares_space = message.from.min(message.to) < other.from.max(other.to)
                    && other.from.min(other.to) < message.from.max(message.to);
                let is_cause = other.to == message.from;
                let room = if other.kind == MessageKind::RoundTrip {
                    0.0
                } else if shares_space {
                    room
                } else {
                    f64::from(u8::from(is_cause)) * 5.0
                };
                distances.extend(earlier.map(|earlier| (sent, earlier, room)));
            }
        }
        for bar in &sequence.activations {
            let [start, end] = self.bar_indices(bar);
            let width = width_beside(columns, bar.lifeline);
            let label = Text::new(&bar.label, bar.emphasis, width).height * stretch;
            if label > 0.0 {
                let is_finding = bar.emphasis == Emphasis::Finding;
                // An instant makes room for its label before the next moment.
                let end = end.max(start + 1);
                distances.push((end, start, label + if is_finding { 14.0 } else { 4.0 }));
            }
        }
        distances.sort_by_key(|(later, earlier, _)| (*later, *earlier));
        distances
    }

    /// Returns the y of each moment if the whole request is at least `scale` high.
    fn solve(&self, distances: &[(usize, usize, f64)], scale: f64, top: f64) -> Vec<f64> {
        let window = &self.sequence.time_ns;
        let total = self.sequence.duration_ns().max(1) as f64;
        let mut distances = distances.iter().peekable();
        let mut ys: Vec<f64> = Vec::with_capacity(self.moments.len());
        for (at, (ns, _)) in self.moments.iter().enumerate() {
            let mut y = top;
            if let Some(last) = at.checked_sub(1) {
                let last_ns = self.moments[last].0;
                let step = (ns - last_ns) as f64 / total * scale;
                // Time outside the request is only hinted at.
                let is_outside = *ns <= window.start || last_ns >= window.end;
                y = ys[last] + if is_outside { step.min(22.0) } else { step };
            }
            while let Some((_, earlier, distance)) = distances.next_if(|next| next.0 <= at) {
                y = y.max(ys.get(*earlier).map_or(top, |earlier| earlier + distance));
            }
            ys.push(y);
        }
        ys
    }

    fn at(&self, index: usize) -> f64 {
        self.ys.get(index).copied().unwrap_or_else(|| self.bottom())
    }

    /// Returns the y of a time at which something starts or ends.
    pub(super) fn y(&self, ns: u64) -> f64 {
        self.at(self.index((ns, 0)))
    }

    pub(super) fn bar(&self, bar: &Activation) -> [f64; 2] {
        self.bar_indices(bar).map(|index| self.at(index))
    }

    /// Returns the y at which message number `at` is sent and arrives.
    pub(super) fn message(&self, at: usize, message: &Message) -> [f64; 2] {
        ends(at, message).map(|moment| self.at(self.index(moment)))
    }

    pub(super) fn bottom(&self) -> f64 {
        self.ys.last().copied().unwrap_or(0.0)
    }
}

/// Returns the moments of a message. Of those at one time, arrivals from earlier come first, and
/// departures for later come last.
fn ends(at: usize, message: &Message) -> [Moment; 2] {
    /// More than any diagram has ends of messages.
    const PHASE: usize = 1 << 24;

    let [sent, arrived] = if message.time_ns.is_empty() { [PHASE; 2] } else { [2 * PHASE, 0] };
    [(message.time_ns.start, sent + 2 * at + 1), (message.time_ns.end, arrived + 2 * at + 2)]
}
