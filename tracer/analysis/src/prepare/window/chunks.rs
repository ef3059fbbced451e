//! Regroups the batches of a second pass into chunks of complete traces.
//!
//! The first pass has measured how far apart related spans are at most. A trace is complete once that
//! many spans have followed it, and leaves with the traces that it is linked with.

use std::collections::HashMap;
use std::mem;

use foldhash::fast::RandomState;
use petgraph::unionfind::UnionFind;
use raftlens_model::internal::fingerprint::Fingerprinter;
use raftlens_model::{Resource, Span, TraceId, TraceSet};

/// The least number of spans that are added between two chunks; about 2 MB, which fit the CPU cache.
const CHUNK_SPANS: usize = 4_096;
/// The first chunk is larger, because a chart decides by it how to group spans.
const FIRST_CHUNK_SPANS: usize = 4 * CHUNK_SPANS;
/// The number of buffered spans from which links no longer hold a trace back: one default window.
const MAX_LINKED_SPANS: usize = 200_000;

/// The spans of traces that may be incomplete.
#[derive(Default)]
pub(crate) struct Chunks {
    /// The largest distance between related spans, in spans of the input.
    max_distance: u64,
    /// The number of spans of the input so far, including those that were not added.
    position: u64,
    /// The spans, each after the position of its batch.
    spans: Vec<(u64, Span)>,
    resources: Resources,
    /// The number of spans at which the next chunk is taken.
    next_len: usize,
}

/// Distinct resources.
#[derive(Default)]
struct Resources {
    list: Vec<Resource>,
    by_fingerprint: HashMap<u64, u32, RandomState>,
    fingerprinter: Fingerprinter,
}

impl Resources {
    /// Adds those of `old` that `spans` refer to, and renumbers the spans.
    fn adopt<'a>(&mut self, old: &[Resource], spans: impl Iterator<Item = &'a mut Span>) {
        let mut numbers = vec![None; old.len()];
        for span in spans {
            let at = span.resource as usize;
            span.resource = match numbers.get_mut(at) {
                Some(number) => *number.get_or_insert_with(|| self.intern(&old[at])),
                None => u32::MAX,
            };
        }
    }

    fn intern(&mut self, resource: &Resource) -> u32 {
        *self.by_fingerprint.entry(self.fingerprinter.of(resource)).or_insert_with(|| {
            self.list.push(resource.clone());
            self.list.len() as u32 - 1
        })
    }
}

impl Chunks {
    pub(crate) fn new(max_distance: u64) -> Chunks {
        Chunks { max_distance, next_len: FIRST_CHUNK_SPANS, ..Chunks::default() }
    }

    /// Adds what was kept of a batch of `read` spans. Returns a chunk if it is time for one.
    pub(crate) fn add(&mut self, mut kept: TraceSet, read: usize) -> Option<TraceSet> {
        self.position += read as u64;
        self.resources.adopt(&kept.resources, kept.spans.iter_mut());
        self.spans.extend(kept.spans.into_iter().map(|span| (self.position, span)));

        (self.spans.len() >= self.next_len).then(|| self.take_complete())
    }

    /// Whether it holds far more spans than the distance and the links can explain.
    pub(crate) fn is_overfull(&self) -> bool {
        self.spans.len() as u64 / 4 > self.max_distance.max(MAX_LINKED_SPANS as u64)
    }

    /// Returns the last chunk.
    pub(crate) fn finish(self) -> TraceSet {
        TraceSet {
            resources: self.resources.list,
            spans: self.spans.into_iter().map(|(_, span)| span).collect(),
        }
    }

    fn take_complete(&mut self) -> TraceSet {
        let mut is_open = self.open_spans().into_iter();
        let mut spans = Vec::with_capacity(self.spans.len());
        spans.extend(
            self.spans.extract_if(.., |_| is_open.next() == Some(false)).map(|(_, span)| span),
        );
        // Doubling keeps the work per span constant.
        self.next_len = 2 * self.spans.len() + CHUNK_SPANS;

        let (old, mut own) = (mem::take(&mut self.resources).list, Resources::default());
        own.adopt(&old, spans.iter_mut());
        self.resources.adopt(&old, self.spans.iter_mut().map(|(_, span)| span));
        TraceSet { resources: own.list, spans }
    }

    /// Returns, for each span, whether its trace or a linked one may get more spans.
    fn open_spans(&self) -> Vec<bool> {
        let mut numbers: HashMap<TraceId, u32, RandomState> = HashMap::default();
        let mut traces = Vec::with_capacity(self.spans.len());
        for (_, span) in &self.spans {
            let next = numbers.len() as u32;
            traces.push(*numbers.entry(span.trace_id).or_insert(next));
        }

        let mut linked = UnionFind::<u32>::new(numbers.len());
        if self.spans.len() < MAX_LINKED_SPANS {
            for ((_, span), trace) in self.spans.iter().zip(&traces) {
                for other in span.links.iter().filter_map(|link| numbers.get(&link.trace_id)) {
                    linked.union(*trace, *other);
                }
            }
        }

        let mut is_open = vec![false; numbers.len()];
        for ((position, _), trace) in self.spans.iter().zip(&traces) {
            is_open[linked.find_mut(*trace) as usize] |=
                self.position - position <= self.max_distance;
        }
        traces.into_iter().map(|trace| is_open[linked.find_mut(trace) as usize]).collect()
    }
}
