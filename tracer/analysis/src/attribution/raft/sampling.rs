//! Tells why the flight recorder kept a read. In a tail-sampled input most reads are slow, so their
//! median is no baseline, and a missing span is not evidence.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Sampling, SpanSet, SpanView};

/// Maximum number of ancestors searched for a read's local root span.
const MAX_DEPTH: usize = 64;

/// The reason why a read is in a tail-sampled input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SamplingSelection {
    /// It was sampled regardless of its latency, so it represents all reads.
    pub(crate) is_baseline: bool,
    /// It was kept for exceeding a latency threshold, and accounts for most of that latency.
    pub(crate) is_slow: bool,
}

impl SamplingSelection {
    /// Returns the selection of the read at `root`, or `None` if it was not tail-sampled.
    pub(crate) fn new<S: SpanSet>(
        assembly: &Assembly<'_, S>,
        root: usize,
    ) -> Option<SamplingSelection> {
        let spans = assembly.traces();
        let mut ancestors = ancestors(assembly, root).filter_map(|at| spans.view(at));
        let (kept, sampling) = ancestors.find_map(|span| Some((span, span.sampling()?)))?;
        let Sampling { is_baseline, is_slow } = sampling;
        let dominates = spans.view(root)?.duration_ns() >= kept.duration_ns() / 2;
        Some(SamplingSelection { is_baseline, is_slow: is_slow && dominates })
    }
}

/// Iterates over `span` and its ancestors, nearest first.
pub(crate) fn ancestors<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    span: usize,
) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(span), |at| assembly.parent(*at)).take(MAX_DEPTH)
}
