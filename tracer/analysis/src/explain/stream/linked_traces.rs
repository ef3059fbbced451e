//! The window in parts that no link leads out of, each so small that it stays near the processor
//! while its spans are put together and explained.
//!
//! Putting a window of a few hundred thousand spans together as a whole goes ten times through all of
//! them, and to places all over it for parents and links; most of the time would be spent waiting for
//! memory. Traces that links connect are in one part, so an explanation finds what it would find in
//! the whole window.

use crate::explain::requests::Filter;
use crate::explain::stream::compact_spans::{BriefView, Briefs};
use crate::explain::stream::open_traces::OpenTraces;
use raftlens_model::Resource;
use raftlens_model::joined_sets::JoinedSets;
use raftlens_model::view::{LinkView, SpanSet, SpanView};

/// A part has so many spans, or as many as hang together.
const PART_SPANS: usize = 1_024;
/// Of a trace that nothing is to be explained of.
const NO_PART: u32 = u32::MAX;

/// Which spans make up each part, as indices of the window's briefs.
#[derive(Debug)]
pub(crate) struct Parts {
    /// Of all parts, each in the order of arrival.
    spans: Vec<u32>,
    /// Where each part begins, and where the last one ends.
    starts: Vec<usize>,
}

impl Parts {
    /// The traces that are due, and all that links connect with them.
    pub(crate) fn of(open: &OpenTraces) -> Parts {
        let mut sets = JoinedSets::new(open.places());
        for (trace, linked) in open.links_between_traces() {
            sets.join(trace, linked);
        }
        let mut is_due = vec![false; open.places()];
        for trace in open.due_traces() {
            is_due[sets.find(trace) as usize] = true;
        }
        // The sets in the order of their first spans, with their sizes.
        let set_of: Vec<u32> = open.briefs.traces().iter().map(|trace| sets.find(*trace)).collect();
        let mut sizes = vec![0; open.places()];
        let mut order = Vec::new();
        for set in set_of.iter().copied().filter(|set| is_due[*set as usize]) {
            if sizes[set as usize] == 0 {
                order.push(set);
            }
            sizes[set as usize] += 1;
        }
        let mut part_of = vec![NO_PART; open.places()];
        let mut starts = vec![0];
        let (mut first, mut end) = (0, 0);
        for set in order {
            part_of[set as usize] = starts.len() as u32 - 1;
            end += sizes[set as usize];
            if end - first >= PART_SPANS {
                starts.push(end);
                first = end;
            }
        }
        if end > first {
            starts.push(end);
        }
        let mut next = starts.clone();
        let mut spans = vec![0; end];
        for (at, set) in (0..).zip(set_of) {
            if let Some(next) = next.get_mut(part_of[set as usize] as usize) {
                spans[*next] = at;
                *next += 1;
            }
        }
        Parts { spans, starts }
    }

    /// Leaves out spans, given as indices of the window's briefs in their order.
    pub(crate) fn leave_out(&mut self, spans: &[u32]) {
        let mut kept = Vec::with_capacity(self.spans.len());
        let mut starts = vec![0];
        for range in self.starts.windows(2) {
            let of_part = self.spans.get(range[0]..range[1]).unwrap_or_default();
            kept.extend(of_part.iter().filter(|it| spans.binary_search(it).is_err()));
            starts.push(kept.len());
        }
        (self.spans, self.starts) = (kept, starts);
    }

    /// The parts, as sets of spans.
    pub(crate) fn each<'a>(&'a self, briefs: &'a Briefs) -> impl Iterator<Item = Part<'a>> {
        let ranges = self.starts.windows(2);
        ranges.map(|range| Part { briefs, spans: &self.spans[range[0]..range[1]] })
    }
}

/// One part: spans of the window.
#[derive(Clone, Copy)]
pub(crate) struct Part<'a> {
    briefs: &'a Briefs,
    /// As indices of the briefs.
    pub(crate) spans: &'a [u32],
}

impl Part<'_> {
    /// Returns the filter that the spans were matched against.
    pub(crate) fn filter(&self) -> &Filter {
        &self.briefs.filter
    }

    /// Whether a span of the part is one of those that `chosen` says of all spans of the window.
    pub(crate) fn is_among(&self, chosen: &[bool], at: usize) -> bool {
        let at = self.spans.get(at).map(|it| *it as usize);
        at.and_then(|it| chosen.get(it)).is_some_and(|it| *it)
    }

    /// The spans whose read index a span joined.
    pub(crate) fn carriers(&self, at: usize) -> impl Iterator<Item = LinkView<'_>> {
        let links = self.view(at).into_iter().flat_map(BriefView::links);
        links.filter(|link| link.kind == Some("batch"))
    }
}

impl SpanSet for Part<'_> {
    type View<'b>
        = BriefView<'b>
    where
        Self: 'b;

    fn count(&self) -> usize {
        self.spans.len()
    }

    fn view(&self, at: usize) -> Option<BriefView<'_>> {
        self.spans.get(at).and_then(|at| self.briefs.view(*at as usize))
    }

    fn resources(&self) -> &[Resource] {
        self.briefs.resources()
    }
}
