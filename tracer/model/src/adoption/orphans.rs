//! Places each orphan below the innermost span of its trace around it. Its parent was lost, but was
//! probably there.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use foldhash::fast::RandomState;

use crate::assemble::{Assembly, InferredParent, Place};
use crate::view::{Key, SpanSet, SpanView};
use crate::{SpanId, SpanKind, TraceId};

/// An orphan may stick out of its parent by 1/N of its duration, which allows for rounded times.
const ROUNDING_DIVISOR: u64 = 100;
/// Maximum number of spans that are examined for one orphan, among the tops of its trace and as many
/// below them. It keeps the repair linear.
const MAX_EXAMINED: usize = 256;

/// Returns a parent for each orphan that has a span around it.
pub fn adopt<S: SpanSet>(assembly: &Assembly<'_, S>) -> Vec<InferredParent> {
    let mut parents = Vec::new();
    if (0..assembly.traces().count()).any(|at| assembly.place(at) == Place::Orphan) {
        Adoption::new(assembly).adopt_all(&mut parents);
    }
    parents
}

/// Whether a span follows the conventions of a Raft store or a log, which record their waits.
pub fn is_of_store<'a>(span: impl SpanView<'a>) -> bool {
    span.has(Key::Store) || span.has(Key::LogRequest) || span.has(Key::LogEvent)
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
        families
            .sort_by_key(|family| Reverse(family.time_ns.end.saturating_sub(family.time_ns.start)));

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
        let slack_ns = time_ns.end.saturating_sub(time_ns.start) / ROUNDING_DIVISOR;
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
