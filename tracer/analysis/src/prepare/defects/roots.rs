//! Finds root spans that are no requests: streams, and duplicates around a request.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::stream_roots::{SESSION_NS, is_declared, is_session};
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{SpanKind, TraceId};

use super::{Defect, DefectKind, DefectOccurrence, Repair};
use crate::prepare::names::{label_of, service_of};
use crate::tuning::TUNING;

/// A stream is this many times as long as the median request. Among long calls it is one of them.
const STREAM_RATIO: u64 = 10;
/// A duplicate starts and ends within this time of its request, in nanoseconds: a few handlers.
const HANDLER_NS: u64 = 2_000_000;
/// Maximum number of server spans that are compared with one root.
const MAX_COMPARED: usize = 16;

/// A root span, with the index of its part and its index there.
struct Root<V> {
    part: usize,
    at: usize,
    span: V,
}

/// Adds the streams and the duplicate roots to the occurrences of their parts.
pub(super) fn find<S: SpanSet>(parts: &[Assembly<'_, S>], found: &mut [Vec<DefectOccurrence>]) {
    let mut roots = Vec::new();
    for (part, assembly) in parts.iter().enumerate() {
        let all = assembly
            .roots()
            .filter_map(|at| Some(Root { part, at, span: assembly.traces().view(at)? }));
        roots.extend(
            all.filter(|root| !root.span.has(Key::Store) && !root.span.has(Key::LogRequest)),
        );
    }

    let mut remove = |root: &Root<S::View<'_>>, kind: DefectKind, example: TraceId, what: &str| {
        let assembly = &parts[root.part];
        let name = label_of(assembly, root.at);
        let description = format!("{name} {what}, and is not counted as a request");
        let operation = shape(&name).unwrap_or(name);
        let defect = Defect {
            kind,
            operation,
            description,
            count: 1,
            example,
            size_ns: root.span.duration_ns(),
        };
        let repairs =
            assembly.descendants(root.at).into_iter().map(|at| (at, Repair::Remove)).collect();
        found[root.part].push(DefectOccurrence { span: root.at, defect, repairs });
    };

    for root in streams(parts, &roots) {
        let what = format!("stays open for {}", write_duration(root.span.duration_ns()));
        remove(root, DefectKind::Stream, root.span.trace_id(), &what);
    }
    for (copies, example) in duplicates(parts, &roots) {
        for root in copies {
            remove(
                root,
                DefectKind::DuplicateRoot,
                example,
                "only encloses a server span of another trace",
            );
        }
    }
}

/// Returns the streams, if there are enough other requests that they would hide.
fn streams<'a, 'r, S: SpanSet>(
    parts: &[Assembly<'a, S>],
    roots: &'r [Root<S::View<'a>>],
) -> Vec<&'r Root<S::View<'a>>> {
    let is_declared = |root: &Root<S::View<'a>>| is_declared(&parts[root.part], root.at);
    let (mut streams, mut others): (Vec<_>, Vec<_>) =
        roots.iter().partition(|root| is_declared(root) || is_session(&parts[root.part], root.at));
    if streams.is_empty() || others.len() < TUNING.min_median_requests {
        return Vec::new();
    }

    // A request that polls for long looks like a session, but its operation also has short ones.
    let short: BTreeSet<_> = others
        .iter()
        .filter(|root| root.span.duration_ns() < SESSION_NS)
        .map(|root| root.span.name())
        .collect();
    let middle = others.len() / 2;
    let median_ns = others
        .select_nth_unstable_by_key(middle, |root| root.span.duration_ns())
        .1
        .span
        .duration_ns();
    streams.retain(|root| {
        root.span.duration_ns() / STREAM_RATIO >= median_ns
            && (is_declared(root) || !short.contains(root.span.name()))
    });
    streams
}

/// Returns the roots of each operation that mostly duplicates server spans, with one of their traces.
fn duplicates<'a, 'r, S: SpanSet>(
    parts: &[Assembly<'a, S>],
    roots: &'r [Root<S::View<'a>>],
) -> Vec<(Vec<&'r Root<S::View<'a>>>, TraceId)> {
    let Some(spans) = parts.first().map(Assembly::traces) else { return Vec::new() };
    let mut childless: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for root in roots
        .iter()
        .filter(|root| matches!(root.span.kind(), SpanKind::Internal | SpanKind::Unspecified))
    {
        if root.span.parent_span_id().is_none() && parts[root.part].children(root.at).is_empty() {
            childless
                .entry((service_of(spans, root.span.resource()), root.span.name()))
                .or_default()
                .push(root);
        }
    }
    childless.retain(|_, roots| roots.len() >= TUNING.min_median_requests);
    if childless.is_empty() {
        return Vec::new();
    }

    let all = parts.iter().flat_map(|assembly| assembly.traces().views());
    let mut servers: Vec<_> = all.filter(|span| span.kind() == SpanKind::Server).collect();
    servers.sort_unstable_by_key(|span| (span.end_ns(), span.trace_id()));

    let mut found = Vec::new();
    for ((service, _), roots) in childless {
        let enclosed = |root: &&Root<S::View<'a>>| {
            let ended =
                &servers[..servers.partition_point(|server| server.end_ns() <= root.span.end_ns())];
            let mut own = ended
                .iter()
                .rev()
                .take(MAX_COMPARED)
                .filter(|server| service_of(spans, server.resource()) == service);
            own.find(|server| fills(**server, root.span)).map(|server| server.trace_id())
        };
        let traces: Vec<TraceId> = roots.iter().filter_map(enclosed).collect();
        if traces.len() as f64 >= roots.len() as f64 * TUNING.agreement {
            found.extend(traces.iter().min().map(|example| (roots, *example)));
        }
    }
    found
}

/// Whether a span that ends within another one also starts in it, and leaves little of it.
fn fills<'a, V: SpanView<'a>>(inner: V, outer: V) -> bool {
    let rest_ns = outer.duration_ns().saturating_sub(inner.duration_ns());
    inner.start_ns() >= outer.start_ns() && rest_ns <= HANDLER_NS.min(outer.duration_ns() / 2)
}
