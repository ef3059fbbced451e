//! Repairs the span tree by time, where the recorded parents would hide work from the critical path.
//!
//! - An orphan goes below the innermost span around it. Its parent was lost, but was probably there.
//! - A span without children that only encloses the work of its siblings gets that work as children. It
//!   was not made the current span, so the calls within it name its parent.
//! - Such a span is also the caller of a sibling in another service, as TiDB's RPC is of TiKV's work.
//!
//! The spans stay as they were recorded. Only the assembly changes, and it knows which parents are
//! inferred, so outputs can mark them. Clocks must have been corrected before.

use raftlens_model::SpanKind;
use raftlens_model::internal::adoption::orphans::{self, is_of_store};
use raftlens_model::internal::assemble::{Assembly, InferredParent};
use raftlens_model::internal::coverage::covered_ns;
use raftlens_model::internal::profile::is_inferred;
use raftlens_model::internal::view::{SpanSet, SpanView};

use super::waits::BUSY_PERCENT;
use crate::prepare::names::service_of;

/// Parallel tasks start within this time of each other, in nanoseconds, or within 1/N of the longer one.
const SPAWN_NS: u64 = 100_000;
const SPAWN_DIVISOR: u64 = 100;
/// Enclosing spans are searched in this many passes over their siblings at most.
const MAX_PASSES: usize = 8;

/// Assembles spans whose clocks are corrected, and repairs their tree. All outputs use this tree.
pub fn assemble<S: SpanSet>(spans: &S) -> Assembly<'_, S> {
    let mut assembly = Assembly::new(spans);
    assembly.set_inferred_parents(&inferred_parents(&assembly));
    assembly
}

/// Returns the repairs of a recorded tree.
pub(crate) fn inferred_parents<S: SpanSet>(assembly: &Assembly<'_, S>) -> Vec<InferredParent> {
    let mut parents = Vec::new();
    for at in 0..assembly.traces().count() {
        if assembly.children(at).len() > 1 {
            nest_enclosed(assembly, at, &mut parents);
        }
    }

    parents.extend(orphans::adopt(assembly));
    parents
}

/// Moves siblings below those that enclose them. Inner spans come later, and so override outer ones.
fn nest_enclosed<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    parent: usize,
    parents: &mut Vec<InferredParent>,
) {
    let (spans, siblings) = (assembly.traces(), assembly.children(parent));
    let service = |at: usize| spans.view(at).map(|span| service_of(spans, span.resource()));
    let mut budget = siblings.len() * MAX_PASSES;

    for (place, outer_at) in siblings.iter().enumerate() {
        // A profile has recorded all nesting on a thread, so the spans of two threads are no calls. A
        // recorded future was the current span in all its polls.
        let Some(outer) = spans.view(*outer_at) else { continue };
        if !matches!(outer.kind(), SpanKind::Internal | SpanKind::Unspecified)
            || !assembly.children(*outer_at).is_empty()
            || is_inferred(outer)
            || outer.polls().is_future
        {
            continue;
        }

        let later = siblings[place + 1..].iter().filter_map(|at| Some((*at, spans.view(*at)?)));
        let during = later.take_while(|(_, span)| span.start_ns() < outer.end_ns());
        let mut enclosed: Vec<_> = during.take(budget).collect();
        budget -= enclosed.len();

        // A sibling of the same name is a parallel task.
        if enclosed.is_empty() || enclosed.iter().any(|(_, span)| span.name() == outer.name()) {
            continue;
        }

        enclosed.retain(|(_, span)| span.end_ns() <= outer.end_ns());
        if may_call(outer) && service(*outer_at) == service(parent) {
            let remote = enclosed.iter().filter(|(at, span)| {
                service(*at) != service(parent)
                    && !is_inferred(*span)
                    && span.kind() != SpanKind::Consumer
            });
            parents
                .extend(remote.map(|(span, _)| InferredParent { span: *span, parent: *outer_at }));
        }

        // A call starts in the process of its true parent, and a server span in any.
        enclosed.retain(|(_, span)| {
            span.resource() == outer.resource() || span.kind() == SpanKind::Server
        });
        if only_encloses(assembly, outer, &enclosed) {
            parents.extend(
                enclosed.iter().map(|(span, _)| InferredParent { span: *span, parent: *outer_at }),
            );
        }
    }
}

/// Whether a span may have waited for a call: it is not busy, and no Raft store recorded its waits.
fn may_call<'a>(span: impl SpanView<'a>) -> bool {
    span.busy_percent().is_none_or(|percent| percent < BUSY_PERCENT) && !is_of_store(span)
}

/// Whether a span shows no work of its own, and later calls or subtrees fill half of it. With less, it
/// would remain the larger row anyway. Those that start with it may be parallel tasks, unless they also
/// leave nothing of it uncovered.
fn only_encloses<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    outer: S::View<'a>,
    enclosed: &[(usize, S::View<'a>)],
) -> bool {
    if !may_call(outer) || outer.has_peer() {
        return false;
    }

    let work = enclosed.iter().filter(|(at, span)| {
        let is_call = matches!(span.kind(), SpanKind::Client | SpanKind::Server) || span.has_peer();
        is_call || !assembly.children(*at).is_empty()
    });
    let times = work.map(|(_, span)| span.time_ns());

    let slack_ns = SPAWN_NS.max(outer.duration_ns() / SPAWN_DIVISOR);
    let later = times.clone().filter(|time| time.start > outer.start_ns().saturating_add(slack_ns));
    let uncovered_ns = outer.duration_ns().saturating_sub(covered_ns(outer.time_ns(), times));

    covered_ns(outer.time_ns(), later) > outer.duration_ns() / 2
        || uncovered_ns < outer.duration_ns() / SPAWN_DIVISOR
}
