//! Detects spans that a trace viewer cannot display correctly.

use std::fmt;

use raftlens_formats::internal::parents::{Places, by_trace, places, truncate_to_us};
use raftlens_model::{Span, SpanId, TraceId, TraceSet};

/// The reason why a viewer cannot display a span correctly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Fault {
    /// Every span of the trace has a parent, so none is the root: the trace opens as an empty page.
    NoRoot,
    /// The span's ancestors form a cycle, so neither it nor its descendants are shown.
    Unreached,
    /// The parent starts after the span, whose bar is then clipped or out of range.
    ParentAfterChild,
}

/// A span that a viewer cannot display correctly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DisplayError {
    /// The reason.
    pub fault: Fault,
    /// The trace id.
    pub trace_id: TraceId,
    /// The span id; that of the trace's first span if there is no root.
    pub span_id: SpanId,
}

impl Fault {
    /// All variants.
    pub const ALL: [Fault; 3] = [Fault::NoRoot, Fault::Unreached, Fault::ParentAfterChild];

    /// Describes `count` occurrences of this fault.
    pub fn describe(self, count: usize) -> String {
        let some = |one: &str, many: &str| match count {
            1 => format!("1 {one}"),
            _ => format!("{count} {many}"),
        };
        match self {
            Fault::NoRoot => format!(
                "{} no root: a viewer shows an empty page",
                some("trace has", "traces have")
            ),
            Fault::Unreached => format!(
                "{} among their own ancestors: a viewer does not show them",
                some("span is", "spans are")
            ),
            Fault::ParentAfterChild => format!(
                "{} before the parent span that a viewer shows",
                some("span starts", "spans start")
            ),
        }
    }
}

impl fmt::Display for DisplayError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (span {} of trace {})", self.fault.describe(1), self.span_id, self.trace_id)
    }
}

/// Returns the spans that a viewer cannot display correctly.
///
/// Applies the rule of the Jaeger UI: a span's parent is the first of its parent id and its links,
/// in this order, that refers to a span of the trace.
///
/// Files that raftlens writes have no such faults, because it hides links that would be mistaken
/// for parents (see `Parents` in `raftlens-formats`).
pub fn check(traces: &TraceSet) -> Vec<DisplayError> {
    let mut found = Vec::new();
    for trace in by_trace(traces) {
        check_trace(traces, &trace, &mut found);
    }
    found
}

fn check_trace(traces: &TraceSet, trace: &[usize], found: &mut Vec<DisplayError>) {
    let places = places(traces, trace);
    let span = |at: usize| traces.spans.get(at);
    let mut reached = vec![Reached::Unknown; trace.len()];
    let numbers: std::collections::HashMap<usize, usize, foldhash::fast::RandomState> =
        trace.iter().enumerate().map(|(number, at)| (*at, number)).collect();
    let parents: Vec<Option<usize>> = trace
        .iter()
        .map(|at| numbers.get(&span(*at).and_then(|span| parent(span, &places))?).copied())
        .collect();
    for start in 0..trace.len() {
        settle(start, &parents, &mut reached);
    }
    let violation = |fault: Fault, number: usize| {
        let span = trace.get(number).and_then(|at| span(*at))?;
        Some(DisplayError { fault, trace_id: span.trace_id, span_id: span.span_id })
    };
    if parents.iter().all(Option::is_some) {
        found.extend(violation(Fault::NoRoot, 0));
        return;
    }
    for (number, parent) in parents.iter().enumerate() {
        if reached.get(number) != Some(&Reached::Yes) {
            found.extend(violation(Fault::Unreached, number));
            continue;
        }
        let start_us = |number: usize| {
            trace
                .get(number)
                .and_then(|at| span(*at))
                .map_or(0, |span| truncate_to_us(span.start_ns))
        };
        if parent.is_some_and(|parent| start_us(parent) > start_us(number)) {
            found.extend(violation(Fault::ParentAfterChild, number));
        }
    }
}

/// Returns the span that a viewer treats as the parent.
fn parent(span: &Span, places: &Places) -> Option<usize> {
    let links = span.links.iter().map(|link| link.span_id);
    span.parent_span_id.into_iter().chain(links).find_map(|id| places.get(&id).copied())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Reached {
    Unknown,
    /// On the path that is being followed.
    Visiting,
    Yes,
    No,
}

/// Follows the ancestors of a span up to a root, a cycle, or a span whose reachability is known.
fn settle(start: usize, parents: &[Option<usize>], reached: &mut [Reached]) {
    let mut path = Vec::new();
    let mut next = Some(start);
    let is_reached = loop {
        let Some(at) = next else { break Reached::Yes };
        match reached.get(at) {
            Some(Reached::Unknown) => {}
            Some(Reached::Yes) => break Reached::Yes,
            Some(Reached::Visiting | Reached::No) | None => break Reached::No,
        }
        if let Some(slot) = reached.get_mut(at) {
            *slot = Reached::Visiting;
        }
        path.push(at);
        next = parents.get(at).copied().flatten();
    };
    for at in path {
        if let Some(slot) = reached.get_mut(at) {
            *slot = is_reached;
        }
    }
}
