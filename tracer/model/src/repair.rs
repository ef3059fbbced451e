//! Recognises three instrumentation defects that would mislead an analysis: truncated trace ids,
//! spans that a connection pool keeps open, and root spans whose parent is never recorded.

use std::collections::{BTreeMap, HashMap, HashSet};

use foldhash::fast::RandomState;

use crate::assemble::{Assembly, Place};
use crate::view::SpanView as _;
use crate::{ArcStr, Resource, Span, SpanKind, TraceId, TraceSet};

/// The event that tower-http's `TraceLayer` logs when the response is ready.
const RESPONSE_EVENT: &str = "finished processing request";
/// Minimum time after the response for a span to count as kept open, in nanoseconds. Idle timeouts
/// of pools are seconds to minutes; writing a response body usually takes less.
const MIN_KEPT_OPEN_NS: u64 = 1_000_000_000;
/// Minimum number of requests for "every request has a missing parent" to be no coincidence.
const MIN_REQUESTS: usize = 5;

/// The changes that [`repair`] made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Repairs {
    /// By service: the number of spans whose trace id was truncated to its lower 64 bits.
    pub truncated_ids: BTreeMap<String, usize>,
    /// By span name: the number of spans that stayed open after the response, and the longest such
    /// time in nanoseconds.
    pub kept_open: BTreeMap<ArcStr, (usize, u64)>,
}

/// Repairs the spans, and adds what it changed to `repairs`.
pub fn repair(traces: &mut TraceSet, repairs: &mut Repairs) {
    restore_trace_ids(traces, repairs);
    end_at_response(traces, repairs);
}

/// Moves a trace with a 64-bit id into the 128-bit trace that has the same lower half and the parent
/// of one of its spans.
fn restore_trace_ids(traces: &mut TraceSet, repairs: &mut Repairs) {
    let is_short = |span: &&Span| span.trace_id.0 >> 64 == 0;
    let short = traces.spans.iter().filter(is_short).count();
    if short == 0 || short == traces.spans.len() {
        return;
    }
    let parents: HashSet<_, RandomState> = (traces.spans.iter().filter(is_short))
        .filter_map(|span| Some((span.trace_id, span.parent_span_id?)))
        .collect();
    let lower_half = |id: TraceId| TraceId(id.0 & u128::from(u64::MAX));
    let callers = traces.spans.iter().filter(|span| !is_short(span));
    let full_ids: HashMap<_, _, RandomState> = callers
        .filter(|span| parents.contains(&(lower_half(span.trace_id), span.span_id)))
        .map(|span| (lower_half(span.trace_id), span.trace_id))
        .collect();
    for span in &mut traces.spans {
        let Some(full) = full_ids.get(&span.trace_id) else { continue };
        span.trace_id = *full;
        let service = traces.resources.get(span.resource as usize).and_then(Resource::service_name);
        *repairs.truncated_ids.entry(service.unwrap_or("a service").to_owned()).or_default() += 1;
    }
}

/// Ends a request when its response was logged, if an idle descendant kept it open long after that.
///
/// hyper's connection task inherits the span of the call that opened the connection, so that span and
/// its ancestors close only when the pool drops the connection. The call itself had returned when its
/// next sibling started, or at the latest by the response.
fn end_at_response(traces: &mut TraceSet, repairs: &mut Repairs) {
    let responded = |(at, span): (usize, &Span)| {
        let event = span.events.iter().rfind(|event| &*event.name == RESPONSE_EVENT)?;
        let is_late = span.end_ns.saturating_sub(event.time_ns) >= MIN_KEPT_OPEN_NS;
        (is_late && event.time_ns >= span.start_ns).then_some((at, event.time_ns))
    };
    let requests: Vec<_> = traces.spans.iter().enumerate().filter_map(responded).collect();
    if requests.is_empty() {
        return;
    }
    let (assembly, spans) = (Assembly::new(&*traces), &traces.spans);
    let mut ends: BTreeMap<usize, u64> = BTreeMap::new();
    for (request, response_ns) in requests {
        // Work that starts after the response, such as streaming a body, is real.
        let is_held = |at: usize| {
            let span = &spans[at];
            span.start_ns <= response_ns
                && span.end_ns >= response_ns.saturating_add(MIN_KEPT_OPEN_NS)
                && span.busy_percent().is_none_or(|percent| percent == 0)
        };
        if ends.contains_key(&request) || !assembly.children(request).iter().any(|at| is_held(*at))
        {
            continue;
        }
        let mut open = vec![(request, response_ns)];
        while let Some((at, end_ns)) = open.pop() {
            if ends.insert(at, end_ns).is_some() {
                continue;
            }
            let (children, before) = (assembly.children(at), open.len());
            for (place, child) in children.iter().enumerate().filter(|(_, at)| is_held(**at)) {
                let next_ns = children.get(place + 1).map_or(end_ns, |next| spans[*next].start_ns);
                open.push((*child, next_ns.min(end_ns).max(spans[*child].start_ns)));
            }
            if open.len() == before {
                let (count, longest_ns) =
                    repairs.kept_open.entry(spans[at].name.clone()).or_default();
                *count += 1;
                *longest_ns = spans[at].end_ns.saturating_sub(response_ns).max(*longest_ns);
            }
        }
    }
    for (at, end_ns) in ends {
        let span = &mut traces.spans[at];
        span.end_ns = end_ns;
        // The idle time includes the time in the pool.
        span.attributes.retain(|attribute| &*attribute.key != "idle_ns");
    }
}

/// Returns the services in which every trace starts with a span whose parent is missing, with their
/// numbers of requests, if these are the only orphans. The input is then complete: the caller is not
/// traced, or a middleware invents a parent id.
pub fn untraced_callers(traces: &TraceSet) -> Option<BTreeMap<&str, usize>> {
    let assembly = Assembly::new(traces);
    let mut root_counts: HashMap<TraceId, usize, RandomState> = HashMap::default();
    assembly.roots().for_each(|at| *root_counts.entry(traces.spans[at].trace_id).or_default() += 1);
    // By service: the number of orphans and of all requests.
    let mut services: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for (at, span) in traces.spans.iter().enumerate() {
        let is_orphan = assembly.place(at) == Place::Orphan;
        // A flight recorder may have kept one side of a call only.
        if is_orphan && (root_counts.get(&span.trace_id) != Some(&1) || span.sampling().is_some()) {
            return None;
        }
        let is_nested = assembly
            .parent(at)
            .is_some_and(|parent| traces.spans[parent].resource == span.resource);
        if is_orphan || span.kind == SpanKind::Server && !is_nested {
            let service =
                traces.resources.get(span.resource as usize).and_then(Resource::service_name);
            let (orphans, all) = services.entry(service.unwrap_or("the service")).or_default();
            (*orphans, *all) = (*orphans + usize::from(is_orphan), *all + 1);
        }
    }
    services.retain(|_, (orphans, _)| *orphans > 0);
    let is_systematic = |(orphans, all): &(usize, usize)| orphans == all && *all >= MIN_REQUESTS;
    (!services.is_empty() && services.values().all(is_systematic))
        .then(|| services.into_iter().map(|(service, (_, all))| (service, all)).collect())
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;
    use crate::{SpanEvent, SpanId};

    const MS: u64 = 1_000_000;

    fn span(trace: u128, (id, parent): (u64, u64), ms: Range<u64>) -> Span {
        Span {
            trace_id: TraceId(trace),
            span_id: SpanId(id),
            parent_span_id: (parent != 0).then_some(SpanId(parent)),
            name: format!("span {id}").into(),
            kind: SpanKind::Server,
            start_ns: ms.start * MS,
            end_ns: ms.end * MS,
            ..Span::default()
        }
    }

    fn repaired(spans: Vec<Span>) -> (Vec<Span>, Repairs) {
        let (mut traces, mut repairs) =
            (TraceSet { resources: Vec::new(), spans }, Repairs::default());
        repair(&mut traces, &mut repairs);
        (traces.spans, repairs)
    }

    #[test]
    fn a_truncated_id_is_restored_only_below_its_caller() {
        let (first, second) = (9 << 64 | 5, 9 << 64 | 6);
        let (spans, repairs) = repaired(vec![
            span(5, (3, 2), 2..3),
            span(5, (2, 1), 1..4),
            span(first, (1, 0), 0..5),
            span(second, (1, 0), 0..5),
            span(6, (2, 7), 1..4),
        ]);
        let ids: Vec<_> = spans.iter().map(|span| span.trace_id.0).collect();
        assert_eq!(ids, [first, first, first, second, 6]);
        assert_eq!(repairs.truncated_ids.values().sum::<usize>(), 2);
    }

    #[test]
    fn a_span_that_outlives_the_logged_response_ends_before_it() {
        let request = |response_ms: u64| {
            let mut root = span(1, (1, 0), 0..60_000);
            let (time_ns, name) = (response_ms * MS, RESPONSE_EVENT.into());
            root.events.push(SpanEvent {
                time_ns,
                name,
                attributes: Vec::new(),
                dropped_attributes: 0,
            });
            vec![root, span(1, (2, 1), 5..60_000), span(1, (3, 1), 30..38)]
        };
        let (spans, repairs) = repaired(request(40));
        assert_eq!(spans.iter().map(|span| span.end_ns / MS).collect::<Vec<_>>(), [40, 30, 38]);
        assert_eq!(repairs.kept_open, [("span 2".into(), (1, 59_960 * MS))].into());
        // This request did wait for the call.
        assert_eq!(repaired(request(60_000)), (request(60_000), Repairs::default()));
    }

    #[test]
    fn a_missing_parent_is_systematic_only_if_every_request_has_one() {
        let spans =
            (1..=6).flat_map(|trace| [span(trace, (1, 99), 0..5), span(trace, (2, 1), 1..2)]);
        let mut traces = TraceSet { resources: Vec::new(), spans: spans.collect() };
        assert_eq!(untraced_callers(&traces), Some([("the service", 6)].into()));
        for (at, parent) in [(0, None), (1, Some(SpanId(98)))] {
            let before = std::mem::replace(&mut traces.spans[at].parent_span_id, parent);
            assert_eq!(untraced_callers(&traces), None);
            traces.spans[at].parent_span_id = before;
        }
    }
}
