//! Tells whether the reads of a picture are the sample of a flight recorder.

use raftlens_graph::internal::is_tail_sampled;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::recorded::KEPT;

/// What a picture of a sample says about its figures.
pub(super) const SAMPLE: &str = "The flight recorder keeps mostly slow and failed requests, so these figures are not typical of the store.";

/// Bounds the search for the root span of a read's trace, so that a deep trace takes linear time.
const MAX_DEPTH: usize = 64;

/// Whether a flight recorder has selected the trace of a span from many more.
pub(super) fn is_of_tail_sample(assembly: &Assembly<'_>, span: usize) -> bool {
    let ancestors = std::iter::successors(Some(span), |at| assembly.parent(*at)).take(MAX_DEPTH);
    let mut reasons = ancestors.filter_map(|at| assembly.traces().spans[at].attribute(KEPT));
    reasons.next().is_some_and(is_tail_sampled)
}
