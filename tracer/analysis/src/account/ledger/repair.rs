//! Repairs the span tree by time, where the recorded parents would hide work from the critical path.
//!
//! - An orphan goes below the innermost span around it. Its parent was lost, but was probably there.
//! - A span without children that only encloses the work of its siblings gets that work as children. It
//!   was not made the current span, so the calls within it name its parent.
//!
//! The spans stay as they were recorded. Only the assembly changes, and it knows which parents are
//! inferred, so outputs can mark them. Clocks must have been corrected before.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_model::assemble::{Assembly, InferredParent, Place};
use raftlens_model::coverage::covered_ns;
use raftlens_model::profile::is_inferred;
use raftlens_model::view::{Key, SpanSet, SpanView};
use raftlens_model::{SpanId, SpanKind, TraceId};

use super::waits::BUSY_PERCENT;
use crate::stats::periods::length;

/// An orphan may stick out of its parent by 1/N of its duration, which allows for rounded times.
const ROUNDING_DIVISOR: u64 = 100;
/// Maximum number of spans that are examined for one orphan, among the tops of its trace and as many
/// below them. It keeps the repair linear.
const MAX_EXAMINED: usize = 256;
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
    let mut has_orphans = false;

    for at in 0..assembly.traces().count() {
        has_orphans |= assembly.place(at) == Place::Orphan;
        if assembly.children(at).len() > 1 {
            nest_enclosed(assembly, assembly.children(at), &mut parents);
        }
    }

    if has_orphans {
        Adoption::new(assembly).adopt_all(&mut parents);
    }
    parents
}

/// Whether a span follows the conventions of a Raft store or a log, which record their waits.
fn is_of_store<'a>(span: impl SpanView<'a>) -> bool {
    span.has(Key::Store) || span.has(Key::LogRequest) || span.has(Key::LogEvent)
}

/// Moves siblings below those that enclose them. Inner spans come later, and so override outer ones.
fn nest_enclosed<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    siblings: &[usize],
    parents: &mut Vec<InferredParent>,
) {
    let spans = assembly.traces();
    let mut budget = siblings.len() * MAX_PASSES;

    for (place, outer_at) in siblings.iter().enumerate() {
        // A profile has recorded all nesting on a thread, so the spans of two threads are no calls.
        let Some(outer) = spans.view(*outer_at) else { continue };
        if !matches!(outer.kind(), SpanKind::Internal | SpanKind::Unspecified)
            || !assembly.children(*outer_at).is_empty()
            || is_inferred(outer)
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

        // A call starts in the process of its true parent, and a server span in any.
        enclosed.retain(|(_, span)| {
            span.end_ns() <= outer.end_ns()
                && (span.resource() == outer.resource() || span.kind() == SpanKind::Server)
        });
        if only_encloses(assembly, outer, &enclosed) {
            parents.extend(
                enclosed.iter().map(|(span, _)| InferredParent { span: *span, parent: *outer_at }),
            );
        }
    }
}

/// Whether a span shows no work of its own, and later calls or subtrees fill half of it. With less, it
/// would remain the larger row anyway. Those that start with it may be parallel tasks, unless they also
/// leave nothing of it uncovered.
fn only_encloses<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    outer: S::View<'a>,
    enclosed: &[(usize, S::View<'a>)],
) -> bool {
    let is_busy = outer.busy_percent().is_some_and(|percent| percent >= BUSY_PERCENT);
    if is_busy || outer.has_peer() || is_of_store(outer) {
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

/// Orphans with one missing parent, which are siblings.
struct Family {
    trace_id: TraceId,
    members: Vec<usize>,
    /// From the first start to the last end, in nanoseconds since the Unix epoch.
    time_ns: Range<u64>,
}

/// The search for the parents of orphans.
struct Adoption<'a, 'b, S> {
    assembly: &'a Assembly<'b, S>,
    /// For each trace, the tops of the trees that can adopt: its root spans, and the longer orphans.
    tops: HashMap<TraceId, Vec<usize>, RandomState>,
}

impl<'a, 'b, S: SpanSet> Adoption<'a, 'b, S> {
    fn new(assembly: &'a Assembly<'b, S>) -> Self {
        let mut tops: HashMap<TraceId, Vec<usize>, RandomState> = HashMap::default();
        for at in assembly.tops().iter().filter(|at| assembly.place(**at) == Place::Root) {
            if let Some(span) = assembly.traces().view(*at) {
                tops.entry(span.trace_id()).or_default().push(*at);
            }
        }
        Adoption { assembly, tops }
    }

    /// Adopts the longest family first. Only then can its members adopt, so there is no cycle.
    fn adopt_all(&mut self, parents: &mut Vec<InferredParent>) {
        let spans = self.assembly.traces();
        let mut families = self.families();
        families.sort_by_key(|family| Reverse(length(&family.time_ns)));

        for Family { trace_id, members, time_ns } in families {
            // Siblings have one parent. If no span is around them all, that one outlived its own.
            let shared = self.innermost(members[0], &time_ns);

            for span in members.iter().copied() {
                let Some(view) = spans.view(span) else { continue };
                let parent = shared.or_else(|| self.innermost(span, &view.time_ns()));
                parents.extend(parent.map(|parent| InferredParent { span, parent }));
            }
            self.tops.entry(trace_id).or_default().extend(members);
        }
    }

    fn families(&self) -> Vec<Family> {
        let mut families: BTreeMap<(TraceId, Option<SpanId>), Family> = BTreeMap::new();

        for at in self.assembly.orphans() {
            let Some(span) = self.assembly.traces().view(at) else { continue };
            if is_of_store(span) {
                continue;
            }

            // Orphans come in order of their start.
            let trace_id = span.trace_id();
            let family = families.entry((trace_id, span.parent_span_id())).or_insert_with(|| {
                Family { trace_id, members: Vec::new(), time_ns: span.time_ns() }
            });
            family.members.push(at);
            family.time_ns.end = family.time_ns.end.max(span.end_ns());
        }
        families.into_values().collect()
    }

    /// Returns the shortest span around `time_ns` that can be an ancestor of an orphan.
    fn innermost(&self, orphan: usize, time_ns: &Range<u64>) -> Option<usize> {
        let (assembly, spans) = (self.assembly, self.assembly.traces());
        let orphan = spans.view(orphan)?;
        let slack_ns = length(time_ns) / ROUNDING_DIVISOR;
        let latest_start_ns = time_ns.start.saturating_add(slack_ns);

        // An untraced caller leaves a server span without a parent for each call. They are requests of
        // their own, even if one runs during another.
        let is_request = matches!(orphan.kind(), SpanKind::Server | SpanKind::Consumer);
        let tops = self.tops.get(&orphan.trace_id())?.iter().take(MAX_EXAMINED).copied();
        let mut open: Vec<usize> = tops.collect();
        let has_root = open.iter().any(|top| assembly.place(*top) == Place::Root);

        let mut best = None;
        for _ in 0..2 * MAX_EXAMINED {
            let Some(at) = open.pop() else { break };
            let Some(span) = spans.view(at) else { continue };
            if span.start_ns() > latest_start_ns
                || span.end_ns().saturating_add(slack_ns) < time_ns.end
                || is_of_store(span)
            {
                continue;
            }

            // A client span is the parent of spans in other processes only.
            let is_local = span.resource() == orphan.resource();
            let fits = match span.kind() {
                SpanKind::Client => !is_local || is_request,
                _ => has_root || !is_request,
            };
            if fits {
                // Local work belongs to its own process, if that has a span around it.
                let rank = (is_local && !is_request, Reverse(span.duration_ns()));
                if best.is_none_or(|(best_rank, _)| rank >= best_rank) {
                    best = Some((rank, at));
                }
            }

            let children = assembly.children(at);
            let started = children.partition_point(|child| {
                spans.view(*child).is_some_and(|child| child.start_ns() <= latest_start_ns)
            });
            open.extend(&children[started.saturating_sub(MAX_EXAMINED / 4)..started]);
        }
        best.map(|(_, at)| at)
    }
}
