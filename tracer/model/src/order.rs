//! The order of spans, which depends only on what they record and never on their places in an input.

use std::cmp::Ordering;

use crate::view::{SpanSet, SpanView as _};

/// Span IDs below this were counted up. A random ID of 64 bits is one of them once in four billion.
const COUNTED_IDS: u64 = 1 << 32;

/// Compares the spans at two indices by start time.
///
/// Rounded or simulated clocks give many spans one start. IDs that were counted up then tell which began first.
/// Otherwise the end and the name decide before the ID, so that all requests of one kind get the same order.
pub fn compare<S: SpanSet>(spans: &S, one: usize, other: usize) -> Ordering {
    let (Some(one), Some(other)) = (spans.view(one), spans.view(other)) else {
        return one.cmp(&other);
    };
    let counter = |span: S::View<'_>| span.span_id().0.min(COUNTED_IDS);

    one.start_ns()
        .cmp(&other.start_ns())
        .then_with(|| counter(one).cmp(&counter(other)))
        .then_with(|| one.end_ns().cmp(&other.end_ns()))
        .then_with(|| one.name().cmp(other.name()))
        .then_with(|| (one.trace_id(), one.span_id()).cmp(&(other.trace_id(), other.span_id())))
}
