//! Promotes an enclosing object with a name and times to the root span if its spans leave most of
//! its duration uncovered. Usually it only duplicates their root span.

use raftlens_formats::internal::format::{Builder, FIRST_NS, Record};
use raftlens_model::Attribute;

use super::children::holds_children;
use super::span::{Enclosing, span};
use super::span_times::{Extent, times};

/// Makes the object the parent of the spans from `first` on, if it adds information, and returns
/// whether it did. `inside` is the context of those spans.
pub(super) fn promote_to_root(
    entries: &[Attribute],
    inside: &Enclosing,
    builder: &mut Builder,
    first: usize,
) -> bool {
    if !entries.iter().any(holds_children) || !has_more_detail(entries, builder, first) {
        return false;
    }
    let own: Vec<Attribute> =
        entries.iter().filter(|entry| !holds_children(entry)).cloned().collect();
    let enclosing = Enclosing { is_part: true, start: None, ..inside.clone() };
    let Some((root, _)) = span(&own, &enclosing, builder) else { return false };
    for span in
        builder.traces.spans[first..].iter_mut().filter(|span| span.trace_id == root.trace_id)
    {
        span.parent_span_id.get_or_insert(root.span_id);
    }
    builder.traces.spans.push(root);
    true
}

fn has_more_detail(entries: &[Attribute], builder: &Builder, first: usize) -> bool {
    /// Smaller gaps are instrumentation overhead.
    const LEAST_NS: u64 = 1_000_000;
    let record = Record::new(entries);
    let own = times(&record, &Enclosing::new(builder)).filter(|_| record.name().is_some());
    let duration_ns = own.and_then(|own| match own.duration {
        Extent::Known(duration_ns) => Some(duration_ns),
        Extent::Until(end_ns) => end_ns.checked_sub(own.start_ns),
        Extent::Open | Extent::Unitless { .. } => None,
    });
    let spans = &builder.traces.spans[first..];
    let (Some(duration_ns), Some(one)) = (duration_ns, spans.first()) else { return false };
    let (start_ns, end_ns) = spans
        .iter()
        .fold((u64::MAX, 0), |all, span| (all.0.min(span.start_ns), all.1.max(span.end_ns)));
    // Their durations are unknown until the unit is inferred.
    !builder.unitless_durations.is_open()
        && start_ns >= FIRST_NS
        && duration_ns > LEAST_NS
        && end_ns.saturating_sub(start_ns) < duration_ns / 2
        && spans.iter().all(|span| span.trace_id == one.trace_id)
        && spans.iter().any(|span| span.parent_span_id.is_none())
}
