//! Rebuilds the span trees of a `tracing` log, whose close events name their ancestors but have no IDs.
//!
//! A span's parent is the next span to close that has the logged names and fields and encloses it.
//! Where several do, the fields of their ancestors decide. If those agree too, as they do for overlapping
//! requests without fields, the times decide: a child starts when its parent starts or its previous
//! sibling ends. Children are assigned greedily in order of their start. Later passes also use the
//! order of calls that the previous pass found, which is hard EM over a bigram model.

use std::collections::HashMap;
use std::sync::Arc;

use raftlens_model::{Span, TraceId};

use super::scope::{Fields, Parent, Path, TracingLogScope};
use crate::format::builder::Builder;
use crate::format::parse::ids::fnv1a_128;

/// Maximum number of closed spans examined as children of one span, and of open spans as parents of
/// one. They bound CPU time on crafted input.
const MAX_CHILDREN: usize = 10_000;
pub(super) const MAX_PARENTS: usize = 256;
/// The time between the end of a span and its log line, at most, in nanoseconds.
pub(super) const LOGGING_NS: u64 = 1_000_000;
/// The cost of a call in an unusual place, in nanoseconds: one tick of tokio's timer, which wakes
/// several tasks at once.
const UNUSUAL_NS: f64 = 1_000_000.0;
/// Two parents whose costs are this close cannot be told apart, in nanoseconds: the last logged digit
/// of a span of 10 ms.
const TIE_NS: f64 = 50_000.0;
const PASSES: usize = 3;

/// A span that has closed. Paths are numbered.
struct ClosedSpan {
    path: usize,
    fields: Fields,
    /// The fields that its line showed for its ancestors, the parent first. They may record more later.
    ancestry: Arc<[Fields]>,
    parent: Option<usize>,
    is_dated: bool,
}

impl ClosedSpan {
    fn may_be_child_of(&self, fields: &Fields) -> bool {
        self.ancestry.first().is_some_and(|early| early.may_become(fields))
    }

    /// Returns whether this span's ancestors above its parent can be the ancestors of `parent`.
    fn shares_ancestors(&self, parent: &ClosedSpan) -> bool {
        // In a JSON log, the ancestors of a task may come from a line before or after that of its child.
        let mut pairs = self.ancestry.iter().skip(1).zip(parent.ancestry.iter());
        pairs.all(|(own, other)| own.may_become(other) || other.may_become(own))
    }
}

/// The spans of a log, in the order in which they closed.
#[derive(Default)]
pub(super) struct SpanTree {
    paths: HashMap<Path, usize>,
    /// For each path, the spans whose parent has that path and is still open.
    waiting: Vec<Vec<usize>>,
    closed: Vec<ClosedSpan>,
}

/// Returns the most by which a logged duration is off, in nanoseconds: it has three significant digits.
pub(super) fn rounding_ns(duration_ns: u64) -> u64 {
    duration_ns / 100
}

/// Returns the earliest time at which a child of a span can seem to start.
pub(super) fn earliest_ns(start_ns: u64, duration_ns: u64) -> u64 {
    start_ns.saturating_sub(rounding_ns(duration_ns) + LOGGING_NS)
}

impl SpanTree {
    /// Adds the next one of `spans`, and returns the start of its first child. Without
    /// timestamps there is no `earliest_ns`.
    pub(super) fn add(
        &mut self,
        own: TracingLogScope,
        parent: Option<Parent>,
        earliest_ns: Option<u64>,
        spans: &[Span],
    ) -> Option<u64> {
        let (index, path, from_ns) =
            (self.closed.len(), self.number(own.path), earliest_ns.unwrap_or(0));
        let waiting = &mut self.waiting[path];
        let recent = waiting
            .iter()
            .rev()
            .take(MAX_CHILDREN)
            .take_while(|child| spans[**child].end_ns >= from_ns)
            .count();
        let is_child = |child: &mut usize| {
            spans[*child].start_ns >= from_ns && self.closed[*child].may_be_child_of(&own.fields)
        };
        let children: Vec<usize> = waiting.extract_if(waiting.len() - recent.., is_child).collect();
        for child in &children {
            self.closed[*child].parent = Some(index);
        }

        if let Some(parent) = &parent {
            let path = self.number(parent.path);
            self.waiting[path].push(index);
        }
        self.closed.push(ClosedSpan {
            path,
            fields: own.fields,
            ancestry: parent.map(|parent| parent.ancestry).unwrap_or_default(),
            parent: None,
            is_dated: earliest_ns.is_some(),
        });
        children.iter().map(|child| spans[*child].start_ns).min()
    }

    fn number(&mut self, path: Path) -> usize {
        if let Some(known) = self.paths.get(&path) {
            return *known;
        }
        self.paths.insert(path, self.waiting.len());
        self.waiting.push(Vec::new());
        self.waiting.len() - 1
    }

    /// Gives each span its parent and its trace.
    pub(super) fn finish(mut self, builder: &mut Builder) {
        let spans = &mut builder.traces.spans;
        let (choices, mut order, mut ties) = (self.choices(spans), CallOrder::default(), 0);
        for _ in 0..PASSES {
            (order, ties) = self.assign(&choices, &order, spans);
        }
        builder.notices.ambiguous_parents += ties;

        // Parents close later, so they come after their children.
        for (index, closed) in self.closed.iter().enumerate().rev() {
            (spans[index].trace_id, spans[index].parent_span_id) = match closed.parent {
                Some(parent) => (spans[parent].trace_id, Some(spans[parent].span_id)),
                None => (TraceId(fnv1a_128(&format!("trace of {}", spans[index].span_id))), None),
            };
        }
    }

    /// Returns each child with its possible parents, by its start; nothing if none has several.
    fn choices(&self, spans: &[Span]) -> Vec<(usize, Vec<usize>)> {
        let mut by_path = vec![Vec::new(); self.waiting.len()];
        for (index, closed) in self.closed.iter().enumerate() {
            by_path[closed.path].push(index);
        }

        let mut choices = Vec::new();
        for (index, child) in self.closed.iter().enumerate().filter(|(_, child)| child.is_dated) {
            let Some(first) = child.parent else { continue };
            let peers = &by_path[self.closed[first].path];
            let later =
                peers[peers.partition_point(|peer| *peer < first)..].iter().take(MAX_PARENTS);
            let fits = |peer: &usize| {
                earliest_ns(spans[*peer].start_ns, spans[*peer].duration_ns())
                    <= spans[index].start_ns
                    && child.may_be_child_of(&self.closed[*peer].fields)
            };
            choices.push((index, later.copied().filter(fits).collect::<Vec<_>>()));
        }

        if choices.iter().all(|(_, parents)| parents.len() < 2) {
            return Vec::new();
        }

        // No candidate agrees if an ancestor has replaced a value. The times then decide among all.
        for (child, parents) in &mut choices {
            let agrees =
                |parent: &usize| self.closed[*child].shares_ancestors(&self.closed[*parent]);
            if parents.iter().any(agrees) {
                parents.retain(agrees);
            }
        }

        choices.sort_by_key(|(child, _)| spans[*child].start_ns);
        choices
    }

    /// Gives each child its best parent. Returns the resulting order of calls, and the number of ties.
    fn assign(
        &mut self,
        choices: &[(usize, Vec<usize>)],
        known: &CallOrder,
        spans: &[Span],
    ) -> (CallOrder, usize) {
        let (mut order, mut ties) = (CallOrder::default(), 0);
        let mut latest: HashMap<usize, Progress> = HashMap::new();

        for (child, parents) in choices {
            let (span, path) = (&spans[*child], self.closed[*child].path);
            let progress = |parent: usize| {
                latest.get(&parent).copied().unwrap_or(Progress::new(&spans[parent]))
            };
            let mut costs: Vec<(f64, usize)> = parents
                .iter()
                .map(|parent| {
                    (known.cost_ns((span, path), &spans[*parent], progress(*parent)), *parent)
                })
                .collect();
            costs.sort_by(|a, b| a.0.total_cmp(&b.0));
            let Some(&(best_ns, parent)) = costs.first() else { continue };
            ties += usize::from(
                costs.get(1).is_some_and(|(next_ns, _)| *next_ns < best_ns * 1.5 + TIE_NS),
            );

            let before = progress(parent);
            order.add(before.path, Some(path));
            latest.insert(
                parent,
                Progress {
                    path: Some(path),
                    started_ns: span.start_ns,
                    ready_ns: span.end_ns.max(before.ready_ns),
                },
            );
            self.closed[*child].parent = Some(parent);
        }

        for last in latest.into_values() {
            order.add(last.path, None);
        }
        (order, ties)
    }
}

/// How far a parent has come: the path and the start of its latest child, and the end of all so far.
#[derive(Clone, Copy)]
struct Progress {
    path: Option<usize>,
    started_ns: u64,
    ready_ns: u64,
}

impl Progress {
    fn new(parent: &Span) -> Progress {
        Progress { path: None, started_ns: parent.start_ns, ready_ns: parent.start_ns }
    }
}

/// How often one path follows another among siblings. `None` is the start or the end of their parent.
#[derive(Default)]
struct CallOrder {
    pairs: HashMap<[Option<usize>; 2], f64>,
    calls: HashMap<Option<usize>, f64>,
}

impl CallOrder {
    fn add(&mut self, previous: Option<usize>, next: Option<usize>) {
        *self.pairs.entry([previous, next]).or_default() += 1.0;
        *self.calls.entry(next).or_default() += 1.0;
    }

    /// Returns how badly a child with its path fits a parent, in nanoseconds.
    fn cost_ns(&self, (child, path): (&Span, usize), parent: &Span, progress: Progress) -> f64 {
        let calls = self.calls.get(&Some(path)).copied().unwrap_or(1.0);
        let share = |pair| self.pairs.get(&pair).map_or(0.0, |count| count / calls);

        // Calls that are joined start together, but most calls follow one another.
        let after_ns = child.start_ns.abs_diff(progress.ready_ns) as f64;
        let beside_ns = child.start_ns.abs_diff(progress.started_ns) as f64 + UNUSUAL_NS / 2.0;
        let before_end_ns = (parent.end_ns.abs_diff(child.end_ns) as f64).min(UNUSUAL_NS);
        after_ns.min(beside_ns)
            + (1.0 - share([progress.path, Some(path)])) * UNUSUAL_NS
            + share([Some(path), None]) * before_end_ns
    }
}
