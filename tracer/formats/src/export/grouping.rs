//! Groups spans by trace and by resource, as the writers of all formats lay them out.

use std::collections::HashMap;

use raftlens_model::{Attribute, Span, TraceSet};

/// Maximum number of spans grouped by resource. Streaming readers need the spans of a trace close
/// together.
const BATCH_SPANS: usize = 1_024;

/// Splits a set into batches of whole traces, earliest first.
pub(crate) fn batches(traces: &TraceSet) -> Vec<Vec<&Span>> {
    if traces.spans.len() <= BATCH_SPANS {
        return vec![traces.spans.iter().collect()];
    }
    let mut batches: Vec<Vec<&Span>> = Vec::new();
    for mut spans in by_trace(traces) {
        match batches.last_mut().filter(|batch| batch.len() + spans.len() <= BATCH_SPANS) {
            Some(batch) => batch.append(&mut spans),
            None => batches.push(spans),
        }
    }
    batches
}

/// Groups spans by trace. In a large set, traces are sorted by start time.
pub(crate) fn by_trace(traces: &TraceSet) -> Vec<Vec<&Span>> {
    let mut grouped = groups(traces.spans.iter(), |span| span.trace_id);
    if traces.spans.len() > BATCH_SPANS {
        grouped.sort_by_cached_key(|spans| spans.iter().map(|span| span.start_ns).min());
    }
    grouped
}

/// Groups `items` by key, groups and their members in order of first appearance.
pub(crate) fn groups<T, K: std::hash::Hash + Eq>(
    items: impl IntoIterator<Item = T>,
    key: impl Fn(&T) -> K,
) -> Vec<Vec<T>> {
    let mut positions = HashMap::new();
    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        let position = *positions.entry(key(&item)).or_insert(groups.len());
        if position == groups.len() {
            groups.push(Vec::new());
        }
        groups[position].push(item);
    }
    groups
}

/// Returns the attributes of a span's resource. They are empty if the index is out of range, which
/// can only happen in a manually built set.
pub(crate) fn resource_attributes<'a>(traces: &'a TraceSet, span: &Span) -> &'a [Attribute] {
    traces.resources.get(span.resource as usize).map_or(&[], |resource| &resource.attributes)
}
