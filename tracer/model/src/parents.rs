//! Whom a viewer takes for the parent of each span, and which links it must not see for that.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use crate::{Span, SpanId, TraceId, TraceSet};

/// Viewers see microseconds.
#[doc(hidden)]
pub fn seen_us(ns: u64) -> u64 {
    ns / 1_000
}

/// The spans of each trace, as indices into the set, in the order of the set.
#[doc(hidden)]
pub fn by_trace(traces: &TraceSet) -> Vec<Vec<usize>> {
    let mut places: HashMap<TraceId, usize, RandomState> = HashMap::default();
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for (at, span) in traces.spans.iter().enumerate() {
        let place = *places.entry(span.trace_id).or_insert_with(|| {
            groups.push(Vec::new());
            groups.len() - 1
        });
        if let Some(group) = groups.get_mut(place) {
            group.push(at);
        }
    }
    groups
}

/// Where the spans of one trace are, by their ids; of two with one id, the first.
#[doc(hidden)]
pub type Places = HashMap<SpanId, usize, RandomState>;

#[doc(hidden)]
pub fn places(traces: &TraceSet, trace: &[usize]) -> Places {
    let mut places = Places::default();
    for at in trace {
        if let Some(span) = traces.spans.get(*at) {
            places.entry(span.span_id).or_insert(*at);
        }
    }
    places
}

/// The links that would be taken for parents, and make a ring or put a parent behind its child.
///
/// ```
/// # use raftlens_model::{TraceSet, parents::Parents};
/// # let traces = TraceSet::default();
/// let parents = Parents::of(&traces);
/// for (at, span) in traces.spans.iter().enumerate() {
///     let references = span.links.iter().enumerate().filter(|(link, _)| !parents.hides(at, *link));
///     println!("{}: {} references", span.name, references.count());
/// }
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parents {
    /// For each span with such links, how many of its first links those are that are looked at before
    /// a parent is found, or all of them; of these, the ones into the trace are hidden.
    hidden: HashMap<usize, Vec<usize>, RandomState>,
}

impl Parents {
    /// Looks at all traces of a set; takes time proportional to its spans and links.
    pub fn of(traces: &TraceSet) -> Parents {
        let mut parents = Parents::default();
        for trace in by_trace(traces) {
            let places = places(traces, &trace);
            parents.add(traces, &trace, &places);
        }
        parents
    }

    /// Whether a link of a span must not be shown as a reference: both by their indices.
    pub fn hides(&self, span: usize, link: usize) -> bool {
        self.hidden.get(&span).is_some_and(|links| links.contains(&link))
    }

    /// How many links that are.
    pub fn hidden(&self) -> usize {
        self.hidden.values().map(Vec::len).sum()
    }

    fn add(&mut self, traces: &TraceSet, trace: &[usize], places: &Places) {
        let spans = trace.iter().filter_map(|at| Some((*at, traces.spans.get(*at)?)));
        let is_top = |span: &Span| span.parent_span_id.and_then(|id| places.get(&id)).is_none();
        let tops: Vec<_> = spans.clone().filter(|(_, span)| is_top(span)).collect();
        if tops.iter().all(|(_, span)| span.links.is_empty()) {
            return;
        }
        // Each tree below a caller is one; a link joins its tree to another one, once.
        let mut trees = Trees::default();
        for (at, span) in spans {
            if let Some(parent) = span.parent_span_id.and_then(|id| places.get(&id)) {
                trees.join(at, *parent);
            }
        }
        for (at, span) in tops {
            for (number, link) in span.links.iter().enumerate() {
                // As in Jaeger's user interface, the trace that the link names is not looked at.
                let Some(to) = places.get(&link.span_id) else { continue };
                let is_earlier = traces
                    .spans
                    .get(*to)
                    .is_some_and(|to| seen_us(to.start_ns) <= seen_us(span.start_ns));
                if is_earlier && link.trace_id == span.trace_id && trees.join(at, *to) {
                    break;
                }
                self.hidden.entry(at).or_default().push(number);
            }
        }
    }
}

/// Which spans hang together, while they are put together.
#[derive(Default)]
struct Trees(HashMap<usize, usize, RandomState>);

impl Trees {
    fn top(&mut self, mut at: usize) -> usize {
        while let Some(up) = self.0.get(&at).copied() {
            // Halving the way for whoever comes next keeps all ways short.
            if let Some(further) = self.0.get(&up).copied() {
                self.0.insert(at, further);
            }
            at = up;
        }
        at
    }

    /// Hangs one on the other; false if they hang together already.
    fn join(&mut self, at: usize, on: usize) -> bool {
        let (top, on) = (self.top(at), self.top(on));
        if top == on {
            return false;
        }
        self.0.insert(top, on);
        true
    }
}
