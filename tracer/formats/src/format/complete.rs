//! Completes spans from related spans: resolves the parent when client and server share a span id
//! or the parent is given as a link, and infers missing start times.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::internal::shared_ids::{Call, calls};
use raftlens_model::{Attribute, Link, Span, SpanId, Status, TraceId, TraceSet, find};

use super::parse::ids::foreign_span_id;

/// Value that marks a link to the parent: in `opentracing.ref_type` for Jaeger references, and
/// under other keys for other producers.
const CHILD_OF: &str = "child_of";
/// The start of 1973, in nanoseconds. Smaller timestamps are relative to some other origin.
const SINCE_1970_NS: u64 = 100_000_000_000_000_000;

/// Limit on the attributes compared, which bounds CPU time on crafted input.
const MAX_COMPARED: usize = 256;

/// Fills in missing span data from related spans, and returns the number of spans without a start
/// time. `zero_is_none` means that zero is not a valid start time in this input.
pub(super) fn complete(traces: &mut TraceSet, zero_is_none: bool) -> usize {
    let spans = &mut traces.spans;
    let (mut lacks_start, mut has_real_time) = (false, zero_is_none);
    for span in &mut *spans {
        if span.parent_span_id.is_none() && !span.links.is_empty() {
            promote_parent_link(span);
        }
        lacks_start |= span.start_ns == 0;
        has_real_time |= span.start_ns >= SINCE_1970_NS;
    }
    if !lacks_start || !has_real_time {
        return 0;
    }
    join_fragments(spans);
    let count = find_starts(spans);
    spans.retain(|span| span.start_ns != 0);
    // If zero is not a valid start, the reader has already counted them.
    if zero_is_none { 0 } else { count }
}

/// Merges late updates into their spans. An update has the ids of a span that was already sent, and
/// no times.
fn join_fragments(spans: &mut Vec<Span>) {
    let key = |span: &Span| (span.trace_id, span.span_id, span.resource);
    let mut timed: HashMap<_, usize, RandomState> = HashMap::default();
    for (at, span) in spans.iter().enumerate().filter(|(_, other)| other.start_ns != 0) {
        timed.entry(key(span)).or_insert(at);
    }
    let whole_of = |span: &Span| {
        timed.get(&key(span)).copied().filter(|_| (span.start_ns, span.end_ns) == (0, 0))
    };
    for at in 0..spans.len() {
        let Some(whole) = whole_of(&spans[at]) else { continue };
        let (fragment, whole) = (spans[at].clone(), &mut spans[whole]);
        if whole.name.is_empty() {
            whole.name = fragment.name;
        }
        if whole.status == Status::Unset {
            whole.status = fragment.status;
        }
        let known = whole.attributes.len();
        for attribute in fragment.attributes {
            if find(&whole.attributes[..known.min(MAX_COMPARED)], &attribute.key).is_none() {
                whole.attributes.push(attribute);
            }
        }
        whole.events.extend(fragment.events);
    }
    spans.retain(|span| whole_of(span).is_none());
}

/// Turns a link that is marked as a parent reference into the parent.
fn promote_parent_link(span: &mut Span) {
    let is_parent = |link: &Link| {
        let is_flag = |entry: &Attribute| {
            entry.value.as_str().is_some_and(|kind| kind.eq_ignore_ascii_case(CHILD_OF))
        };
        link.attributes.iter().any(is_flag)
            && link.trace_id == span.trace_id
            && link.span_id != span.span_id
    };
    if let Some(at) = span.links.iter().position(is_parent) {
        span.parent_span_id = Some(span.links.remove(at).span_id);
    }
}

/// The time range of a span's children.
#[derive(Clone, Copy)]
struct ChildRange {
    start_ns: u64,
    end_ns: u64,
}

/// Starts each span without a start time with its parent or its first child, and returns their
/// number. A span with neither starts at its end time, or with the earliest span.
fn find_starts(spans: &mut [Span]) -> usize {
    /// Maximum depth to which start times are propagated.
    const MAX_STEPS: usize = 16;
    let lacking: Vec<usize> = (0..spans.len()).filter(|at| spans[*at].start_ns == 0).collect();
    for _ in 0..MAX_STEPS {
        let mut starts: HashMap<(TraceId, SpanId), u64> = HashMap::new();
        let mut inside: HashMap<(TraceId, SpanId), ChildRange> = HashMap::new();
        for span in spans.iter().filter(|span| span.start_ns != 0) {
            starts.entry((span.trace_id, span.span_id)).or_insert(span.start_ns);
            let Some(parent) = span.parent_span_id else { continue };
            let this = ChildRange { start_ns: span.start_ns, end_ns: span.end_ns };
            let all = inside.entry((span.trace_id, parent)).or_insert(this);
            all.start_ns = all.start_ns.min(span.start_ns);
            all.end_ns = all.end_ns.max(span.end_ns);
        }
        let mut has_found = false;
        for at in &lacking {
            let span = &mut spans[*at];
            if span.start_ns != 0 {
                continue;
            }
            let of_parent = span.parent_span_id.and_then(|id| starts.get(&(span.trace_id, id)));
            let called = inside.get(&(span.trace_id, span.span_id));
            has_found |= begin(span, of_parent.copied(), called.copied());
        }
        if !has_found {
            break;
        }
    }
    let first_ns = spans.iter().map(|span| span.start_ns).filter(|start_ns| *start_ns != 0).min();
    for at in &lacking {
        let span = &mut spans[*at];
        match (span.start_ns, span.end_ns) {
            (0, SINCE_1970_NS..) => span.start_ns = span.end_ns,
            // The duration is useful even without a start.
            (0, 1..) => {
                span.start_ns = first_ns.unwrap_or(0);
                span.end_ns = span.end_ns.saturating_add(span.start_ns);
            }
            _ => {}
        }
    }
    lacking.len()
}

/// Sets a span's start time; returns whether one was found.
fn begin(span: &mut Span, of_parent: Option<u64>, called: Option<ChildRange>) -> bool {
    // A span with a duration but no start stores the duration as its end.
    let has_end = span.end_ns >= SINCE_1970_NS;
    let (duration_ns, end_ns) = if has_end { (0, Some(span.end_ns)) } else { (span.end_ns, None) };
    let Some(start_ns) = (match (called, of_parent) {
        (Some(inside), None) => Some(inside.start_ns),
        (Some(inside), Some(start_ns)) if duration_ns == 0 && !has_end => {
            Some(start_ns.max(inside.start_ns))
        }
        (_, start_ns) => start_ns,
    }) else {
        return false;
    };
    let of_called = called.filter(|_| duration_ns == 0).map(|children| children.end_ns);
    span.start_ns = end_ns.map_or(start_ns, |end_ns| start_ns.min(end_ns));
    let end_ns = end_ns.or(of_called).unwrap_or(start_ns.saturating_add(duration_ns));
    span.end_ns = end_ns.max(span.start_ns);
    true
}

/// Assigns a deterministic new id to each server span that shares its client's id, and returns
/// their number. Call it after merging several files into one set.
///
/// Readers do this for each file. [`Assembly`](raftlens_model::internal::assemble::Assembly) distinguishes
/// the two sides even without it.
pub fn split_shared_ids(traces: &mut TraceSet) -> usize {
    let mut first: HashMap<(TraceId, SpanId), u32, RandomState> =
        HashMap::with_capacity_and_hasher(traces.spans.len(), RandomState::default());
    let mut again = Vec::new();
    for (at, span) in (0..u32::MAX).zip(&traces.spans) {
        let earlier = *first.entry((span.trace_id, span.span_id)).or_insert(at);
        if earlier != at {
            again.push((at, earlier));
        }
    }
    drop(first);
    if again.is_empty() {
        return 0;
    }
    let calls = calls(traces, &again);
    // Assign the new ids first, because the servers' children need them.
    let (mut own, mut counts) = (HashMap::new(), HashMap::new());
    for Call { caller: parent, span } in &calls {
        let [of_parent, ids] =
            [*parent, *span].map(|at| (traces.spans[at].trace_id, traces.spans[at].span_id));
        if of_parent == ids {
            let count = counts.entry(ids).or_insert(0);
            own.insert(*span, server_id(ids, *count));
            *count += 1;
        }
    }
    for Call { caller: parent, span } in calls {
        let id = own.get(&parent).copied().unwrap_or(traces.spans[parent].span_id);
        traces.spans[span].parent_span_id = Some(id);
    }
    for (span, id) in &own {
        traces.spans[*span].span_id = *id;
    }
    own.len()
}

fn server_id((trace_id, span_id): (TraceId, SpanId), number: usize) -> SpanId {
    foreign_span_id(&format!("server {number} of {trace_id} {span_id}"))
}
