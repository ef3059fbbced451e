//! Partitions the window into parts that no link crosses, each small enough to stay in the CPU
//! cache while its spans are assembled and analyzed.
//!
//! Assembling a window of a few hundred thousand spans at once takes ten passes over them, with
//! random access for parents and links, so cache misses would dominate. Linked traces are placed in
//! the same part (by union-find), so the results are the same as for the whole window.
//!
//! Linked traces are ordered by their first spans, and their spans by start. Whatever breaks a tie by the index of
//! a span therefore does not depend on the order of the input.

use petgraph::unionfind::UnionFind;
use raftlens_model::internal::order::compare;
use raftlens_model::internal::view::{LinkView, SpanSet, SpanView};
use raftlens_model::{Resource, TraceId};

use crate::prepare::filter::Filter;
use crate::prepare::window::compact_spans::{CompactSpanView, CompactSpans};
use crate::prepare::window::open_traces::OpenTraces;

/// The target number of spans per part. Linked traces are never split, so a part may be larger.
const PART_SPANS: usize = 1_024;
/// The index of a set whose spans have not been seen yet.
const NO_SET: u32 = u32::MAX;

/// Traces that links connect.
struct LinkedSet {
    /// The start and the trace of its first span.
    first: (u64, TraceId),
    /// Its representative in the union-find structure.
    id: u32,
    spans: usize,
}

/// The spans of each part, as indices into the window's span records.
#[derive(Debug)]
pub(crate) struct Parts {
    /// The spans of all parts, concatenated.
    spans: Vec<u32>,
    /// The start offset of each part in `spans`, followed by the end of the last.
    starts: Vec<usize>,
}

impl Parts {
    /// Partitions the traces that are due, and all traces transitively linked with them.
    pub(crate) fn new(open: &OpenTraces) -> Parts {
        let mut sets = UnionFind::<u32>::new(open.slots());
        for (trace, linked) in open.links_between_traces() {
            sets.union(trace, linked);
        }
        let mut is_due = vec![false; open.slots()];
        for trace in open.due_traces() {
            is_due[sets.find_mut(trace) as usize] = true;
        }

        let mut due_sets: Vec<LinkedSet> = Vec::new();
        let mut places = vec![NO_SET; open.slots()];
        let set_of: Vec<u32> =
            open.records.traces().iter().map(|trace| sets.find_mut(*trace)).collect();
        for (span, set) in
            open.records.views().zip(&set_of).filter(|(_, set)| is_due[**set as usize])
        {
            let (place, first) = (&mut places[*set as usize], (span.start_ns(), span.trace_id()));
            if *place == NO_SET {
                *place = due_sets.len() as u32;
                due_sets.push(LinkedSet { first, id: *set, spans: 0 });
            }
            let known = &mut due_sets[*place as usize];
            (known.first, known.spans) = (known.first.min(first), known.spans + 1);
        }
        due_sets.sort_unstable_by_key(|set| set.first);

        // From here on, `places` has the offset of the next span of each set.
        let mut starts = vec![0];
        let (mut first, mut end) = (0, 0);
        for set in &due_sets {
            places[set.id as usize] = end as u32;
            end += set.spans;
            if end - first >= PART_SPANS {
                starts.push(end);
                first = end;
            }
        }
        if end > first {
            starts.push(end);
        }

        let mut spans = vec![0; end];
        for (at, set) in (0..).zip(set_of).filter(|(_, set)| is_due[*set as usize]) {
            let place = &mut places[set as usize];
            spans[*place as usize] = at;
            *place += 1;
        }

        let mut rest = &mut spans[..];
        for set in &due_sets {
            let Some(own) = rest.split_off_mut(..set.spans) else { break };
            own.sort_by(|a, b| compare(&open.records, *a as usize, *b as usize));
        }
        Parts { spans, starts }
    }

    /// Removes spans, given as sorted indices into the window's span records.
    pub(crate) fn remove(&mut self, spans: &[u32]) {
        let mut kept = Vec::with_capacity(self.spans.len());
        let mut starts = vec![0];
        for range in self.starts.windows(2) {
            let of_part = self.spans.get(range[0]..range[1]).unwrap_or_default();
            kept.extend(of_part.iter().filter(|span| spans.binary_search(span).is_err()));
            starts.push(kept.len());
        }
        (self.spans, self.starts) = (kept, starts);
    }

    /// Returns each part as a span set.
    pub(crate) fn each<'a>(
        &'a self,
        records: &'a CompactSpans,
    ) -> impl Iterator<Item = LinkedTracePart<'a>> {
        let ranges = self.starts.windows(2);
        ranges.map(|range| LinkedTracePart { records, spans: &self.spans[range[0]..range[1]] })
    }
}

/// One part of the window.
#[derive(Clone, Copy)]
pub struct LinkedTracePart<'a> {
    records: &'a CompactSpans,
    /// The spans of the part, as indices into `records`.
    pub(crate) spans: &'a [u32],
}

impl LinkedTracePart<'_> {
    /// Returns the filter that the spans were matched against.
    pub(crate) fn filter(&self) -> &Filter {
        &self.records.filter
    }

    /// Whether span `at` of the part is set in `chosen`, a mask over all spans of the window.
    pub fn is_among(&self, chosen: &[bool], at: usize) -> bool {
        let at = self.spans.get(at).map(|index| *index as usize);
        at.and_then(|index| chosen.get(index)).is_some_and(|flag| *flag)
    }

    /// Returns the links from a span to the leaders of the ReadIndex batches that it joined.
    pub(crate) fn batch_leaders(&self, at: usize) -> impl Iterator<Item = LinkView<'_>> {
        let links = self.view(at).into_iter().flat_map(CompactSpanView::links);
        links.filter(|link| link.kind == Some("batch"))
    }
}

impl SpanSet for LinkedTracePart<'_> {
    type View<'b>
        = CompactSpanView<'b>
    where
        Self: 'b;

    fn count(&self) -> usize {
        self.spans.len()
    }

    fn view(&self, at: usize) -> Option<CompactSpanView<'_>> {
        self.spans.get(at).and_then(|at| self.records.view(*at as usize))
    }

    fn resources(&self) -> &[Resource] {
        self.records.resources()
    }
}
