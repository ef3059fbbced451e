//! The elements of a view on its lifelines, without coordinates.

use std::ops::Range;

use raftlens_analysis::internal::stats::periods::{length, overlap};

use super::RequestView;
use super::wording::timed;

/// A store, a service or a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lifeline {
    /// Its name, such as `store 1`.
    pub name: String,
    /// Its part in the request, such as `leader`; may be empty.
    pub role: String,
    /// Whether the verdict blames it, or a link to it.
    pub is_at_fault: bool,
}

/// The importance of an element to the latency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Emphasis {
    /// The request did not wait for it.
    Context,
    /// It is on the critical path.
    #[default]
    Critical,
    /// It is the cause.
    Finding,
}

/// The text beside an element.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Label {
    /// Its name and duration; empty for an element without a label.
    pub text: String,
    /// Supporting facts, one line each.
    pub details: Vec<String>,
}

/// The activity of a lifeline during an [`Activation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ActivationKind {
    /// The request waited for something else.
    Wait,
    /// The request ran.
    Work,
    /// Work of another trace, such as an fsync, or a stall.
    Concurrent,
    /// A message had arrived, and was not yet handled.
    Queued,
}

/// An interval on a lifeline.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Activation {
    /// An index into [`RequestView::lifelines`].
    pub lifeline: usize,
    /// Its start and end.
    pub time_ns: Range<u64>,
    /// Whether its time was concluded, and not recorded.
    pub is_inferred: bool,
    /// Whether it is a call that failed.
    pub has_failed: bool,
    /// The kind of activity.
    pub kind: ActivationKind,
    /// Its importance to the latency.
    pub emphasis: Emphasis,
    /// Its text.
    pub label: Label,
}

/// The kind of a [`Message`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MessageKind {
    /// A call or a one-way message.
    Request,
    /// The response to a call.
    Response,
    /// A message whose arrival was not recorded.
    Lost,
    /// The time from a request to its response, where the input does not show which of them was slow.
    RoundTrip,
}

/// A message between two lifelines.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Message {
    /// The sender, as an index into [`RequestView::lifelines`].
    pub from: usize,
    /// The receiver.
    pub to: usize,
    /// When it was sent and when it arrived.
    pub time_ns: Range<u64>,
    /// Whether the message or its time was concluded, and not recorded.
    pub is_inferred: bool,
    /// Its kind.
    pub kind: MessageKind,
    /// Its importance to the latency.
    pub emphasis: Emphasis,
    /// Its text.
    pub label: Label,
}

/// Repeated calls, drawn as the first request and the last response.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Loop {
    /// The first request, as an index into [`RequestView::messages`].
    pub first: usize,
    /// The last response.
    pub last: usize,
    /// The count and the order, such as `40 sequential calls`.
    pub text: String,
}

impl Label {
    pub fn new(text: impl Into<String>) -> Label {
        Label { text: text.into(), details: Vec::new() }
    }

    pub fn with(mut self, details: impl IntoIterator<Item = String>) -> Label {
        self.details.extend(details.into_iter().filter(|line| !line.is_empty()));
        self
    }
}

#[doc(hidden)]
impl RequestView {
    /// Returns the index of the lifeline with this name, adding it if it is new.
    pub fn lifeline(&mut self, name: &str) -> usize {
        self.lifelines.iter().position(|known| known.name == name).unwrap_or_else(|| {
            self.lifelines.push(Lifeline { name: name.to_owned(), ..Lifeline::default() });
            self.lifelines.len() - 1
        })
    }

    pub fn activate(
        &mut self,
        lifeline: usize,
        time_ns: Range<u64>,
        kind: ActivationKind,
    ) -> &mut Activation {
        let (time_ns, at) = (ordered(time_ns), self.activations.len());
        let (emphasis, label) = (Emphasis::Critical, Label::default());
        self.activations.push(Activation {
            lifeline,
            time_ns,
            is_inferred: false,
            has_failed: false,
            kind,
            emphasis,
            label,
        });
        &mut self.activations[at]
    }

    pub fn send(
        &mut self,
        (from, to): (usize, usize),
        time_ns: Range<u64>,
        kind: MessageKind,
    ) -> &mut Message {
        let (time_ns, at) = (ordered(time_ns), self.messages.len());
        let (emphasis, label) = (Emphasis::Critical, Label::default());
        self.messages.push(Message {
            from,
            to,
            time_ns,
            is_inferred: false,
            kind,
            emphasis,
            label,
        });
        &mut self.messages[at]
    }

    /// Adds a message that nothing recorded, but that the protocol needs at about this time.
    pub fn infer(&mut self, ends: (usize, usize), at_ns: u64, name: &str) -> &mut Message {
        let message = self.send(ends, at_ns..at_ns, MessageKind::Request);
        (message.is_inferred, message.label) = (true, Label::new(name));
        message
    }

    /// Marks a round trip as the cause. Unless it `is_measured`, `time_ns` is a wait that contains it.
    pub fn blame_round_trip(
        &mut self,
        ends: (usize, usize),
        time_ns: Range<u64>,
        is_measured: bool,
    ) {
        let name = if is_measured { "network round trip" } else { "network delay within" };
        let label = timed(name, &time_ns).with(["the one-way times were not recorded".to_owned()]);

        let trip = self.send(ends, time_ns, MessageKind::RoundTrip);
        (trip.emphasis, trip.is_inferred, trip.label) = (Emphasis::Finding, !is_measured, label);
    }

    /// Returns the duration of the request, in nanoseconds.
    pub fn duration_ns(&self) -> u64 {
        length(&self.time_ns)
    }

    /// Whether `time_ns` covers at least 1/`divisor` of the request.
    pub fn covers(&self, time_ns: &Range<u64>, divisor: u64) -> bool {
        overlap(time_ns, &self.time_ns).saturating_mul(divisor) >= self.duration_ns().max(1)
    }

    /// Iterates over the intervals of the elements that show the cause.
    pub fn finding_intervals(&self) -> impl Iterator<Item = &Range<u64>> {
        let bars = self.activations.iter().map(|bar| (bar.emphasis, &bar.time_ns));
        let arrows = self.messages.iter().map(|message| (message.emphasis, &message.time_ns));
        bars.chain(arrows)
            .filter(|(emphasis, _)| *emphasis == Emphasis::Finding)
            .map(|element| element.1)
    }

    /// Returns the time of the request that the cause covers, in nanoseconds.
    pub fn finding_ns(&self) -> u64 {
        let mut intervals: Vec<&Range<u64>> = self.finding_intervals().collect();
        intervals.sort_by_key(|interval| interval.start);
        let (mut now, mut sum) = (self.time_ns.start, 0);
        for interval in intervals {
            sum += overlap(interval, &(now..self.time_ns.end));
            now = now.max(interval.end);
        }
        sum
    }
}

/// Clock skew can put an end before its start.
fn ordered(time_ns: Range<u64>) -> Range<u64> {
    time_ns.start.min(time_ns.end)..time_ns.end
}
