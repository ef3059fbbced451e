//! The critical-path breakdown of one request: which span each nanosecond of it belongs to.
//!
//! ```text
//! spans -> repair the tree -> walk it -> follow waits -> critical-path breakdown -> rows, patterns, pictures, JSON
//! ```
//!
//! | step | file |
//! |---|---|
//! | orphans and enclosed work get parents, once for all requests | `repair.rs` |
//! | the walk gives disjoint intervals that add up to the request | `../critical_path.rs` |
//! | polls, watchers and callers of queues pass their time on | `polls.rs`, `waits.rs`, `queues.rs` |
//! | the intervals are added up by operation and target | `one_request/rows.rs` of `raftlens-views` |
//!
//! Every output reads its figures here, and there are two. The *self time* of a span is the part that no
//! child covers. Its *critical-path time* is the part of that for which the request waited. They differ
//! where work runs in parallel. The models are CRISP (Zhang et al., USENIX ATC 2022) and pprof's `top`.

mod polls;
pub(crate) mod queues;
pub(crate) mod repair;
pub(crate) mod waits;

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::request_names::is_middleware_name;
use raftlens_model::internal::view::{SpanSet, SpanView};

use super::critical_path::{CriticalPath, Step, StepKind, last_end_ns, path_until, recorded_path};
use crate::prepare::attributes::NONE;
use crate::prepare::names::service_of;
use queues::{QueueWait, queue_wait};
use waits::InferredWait;

/// The largest capacity that a hash table of 32 slots has.
const TYPICAL_SPANS: usize = 28;

/// Most rounds of following polls and waits. Each service of a chain can add one.
const MAX_ROUNDS: usize = 4;

/// A span of a request.
#[derive(Clone, Copy, Debug)]
pub struct Node {
    /// The index into the span set.
    pub span: usize,
    /// The parent's index in the critical-path breakdown; [`NONE`] without one.
    pub parent: u32,
    /// The children are adjacent, in order of their start.
    pub first_child: u32,
    pub child_count: u32,
    /// Its critical-path time, in nanoseconds.
    pub own_ns: u64,
    /// The same including all descendants, and the pauses before them.
    pub path_ns: u64,
    /// The operation id, which the caller assigns.
    pub operation: u32,
}

/// Time on the critical path in which one span had ended and the next one had not started.
#[derive(Clone, Copy, Debug)]
pub struct Pause {
    /// The spans on either side, as indices into [`PathBreakdown::spans`].
    pub after: usize,
    pub before: usize,
    pub ns: u64,
}

/// The critical path of a request, and its span tree with the time of each span on that path.
#[derive(Debug)]
pub struct PathBreakdown {
    pub path: CriticalPath,
    /// The length of the path, in nanoseconds.
    pub duration_ns: u64,
    /// The time for which async work continued after the path, in nanoseconds.
    pub outlasted_ns: u64,
    /// In breadth-first order, so parents come before their children.
    pub spans: Vec<Node>,
    /// The span that names the request, as an index into `spans`: its root span, or the handler below a
    /// root span that has the same name for every route.
    handler: usize,
    /// The waits that the path follows without a parent or a link.
    pub waits: Vec<InferredWait>,
    /// The queue wait of each consumer, on the critical path or not.
    pub queue_waits: Vec<QueueWait>,
    /// In order of time.
    pub pauses: Vec<Pause>,
    /// Maps indices of the span set to indices of `spans`.
    places: HashMap<u32, u32, RandomState>,
}

impl PathBreakdown {
    /// Accounts for the request with root span `root`, up to its response.
    pub fn new<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> PathBreakdown {
        let (path, outlasted_ns) = recorded_path(assembly, root);
        PathBreakdown::from_path(assembly, path, outlasted_ns)
    }

    /// Accounts for the same request up to the end of all work that it caused.
    pub(crate) fn with_async_work<S: SpanSet>(
        assembly: &Assembly<'_, S>,
        root: usize,
    ) -> PathBreakdown {
        PathBreakdown::from_path(
            assembly,
            path_until(assembly, root, last_end_ns(assembly, root)),
            0,
        )
    }

    /// Follows the waits of a recorded path, and adds it up by span.
    pub(super) fn from_path<S: SpanSet>(
        assembly: &Assembly<'_, S>,
        path: CriticalPath,
        outlasted_ns: u64,
    ) -> PathBreakdown {
        let mut breakdown = PathBreakdown {
            duration_ns: path.duration_ns(),
            path,
            outlasted_ns,
            spans: Vec::with_capacity(TYPICAL_SPANS),
            handler: 0,
            waits: Vec::new(),
            queue_waits: Vec::new(),
            pauses: Vec::new(),
            places: HashMap::with_capacity_and_hasher(TYPICAL_SPANS, RandomState::default()),
        };
        if assembly.traces().view(breakdown.path.root).is_none() {
            return breakdown;
        }
        breakdown.add_subtree(assembly, breakdown.path.root);
        breakdown.handler = breakdown.find_handler(assembly.traces());

        // The work beside a poll may have a wait of its own, and awaited work may have a poll.
        for _ in 0..MAX_ROUNDS {
            let known = breakdown.waits.len();
            polls::follow(assembly, &mut breakdown);
            waits::follow(assembly, &mut breakdown);
            if breakdown.waits.len() == known {
                break;
            }
        }
        queues::follow(assembly, &mut breakdown);

        breakdown.add_up(assembly);
        breakdown
    }

    /// Descends from the root span through middleware, for as long as that calls exactly one function.
    /// Durations play no part, or a slow request could become another operation.
    fn find_handler<S: SpanSet>(&self, spans: &S) -> usize {
        let mut at = 0;
        while let Some(span) = spans.view(self.spans[at].span) {
            if !is_middleware_name(&span.operation()) {
                return at;
            }

            // A remote call or a spawned task is a step of the request, and does not say what it is.
            let [child] = self.children(at) else { break };
            let is_local = spans.view(child.span).is_some_and(|child| {
                child.resource() == span.resource()
                    && !matches!(child.kind(), SpanKind::Client | SpanKind::Producer)
                    && !child.has_peer()
                    && !child.polls().is_spawned
            });
            if !is_local {
                break;
            }
            at = self.spans[at].first_child as usize;
        }
        0
    }

    /// Returns the operation id of the request: that of its handler.
    pub fn operation(&self) -> u32 {
        self.spans.get(self.handler).map_or(NONE, |node| node.operation)
    }

    /// Gives each step to its span, and the time of each span to its ancestors.
    fn add_up<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>) {
        for index in 0..self.path.steps.len() {
            let step = self.path.steps[index];
            let (at, ns) = (self.place_or_add(assembly, step.span), step.duration_ns());
            match step.doing {
                StepKind::Running => self.spans[at].own_ns += ns,
                StepKind::HandedOver { from } => {
                    let after = self.place_or_add(assembly, from);
                    self.spans[at].path_ns += ns;
                    self.pauses.push(Pause { after, before: at, ns });
                }
            }
        }

        for at in (0..self.spans.len()).rev() {
            let node = &mut self.spans[at];
            node.path_ns += node.own_ns;
            let Node { parent, path_ns, .. } = *node;
            if let Some(parent) = self.spans.get_mut(parent as usize) {
                parent.path_ns += path_ns;
            }
        }
    }

    /// Puts `steps`, which are disjoint and in order, in place of the parts of the path that they
    /// overlap, where `replaces` accepts the old and the new step. The path keeps its length.
    fn overlay(&mut self, steps: &[Step], replaces: impl Fn(&Step, &Step) -> bool) {
        let mut merged = Vec::with_capacity(self.path.steps.len() + steps.len());

        for old in &self.path.steps {
            let first = steps.partition_point(|new| new.to_ns <= old.from_ns);
            let overlapping = steps[first..].iter().take_while(|new| new.from_ns < old.to_ns);

            let mut now = old.from_ns;
            for new in overlapping.filter(|new| replaces(old, new)) {
                let (from_ns, to_ns) = (new.from_ns.max(now), new.to_ns.min(old.to_ns));
                merged.push(Step { from_ns: now, to_ns: from_ns, ..*old });
                merged.push(Step { from_ns, to_ns, ..*new });
                now = to_ns;
            }
            merged.push(Step { from_ns: now, ..*old });
        }

        // One new step may have been cut by several old ones.
        merged.retain(|step| step.duration_ns() > 0);
        merged.dedup_by(|next, last| {
            let is_same = (next.span, next.doing) == (last.span, last.doing);
            if is_same {
                last.to_ns = next.to_ns;
            }
            is_same
        });
        self.path.steps = merged;
    }

    /// Returns the index in the critical-path breakdown of a span of the set, which it adds if a link led to it.
    fn place_or_add<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, span: usize) -> usize {
        self.place(span).unwrap_or_else(|| {
            let at = self.spans.len();
            self.add_subtree(assembly, span);
            at
        })
    }

    fn add_subtree<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, top: usize) {
        let kind = |span: usize| assembly.traces().view(span).map(SpanView::kind);
        let mut at = self.spans.len();
        self.add(top, NONE);

        while let Some(node) = self.spans.get(at).copied() {
            let first_child = self.spans.len() as u32;

            // A consumer of the same trace may have a link to its producer in place of a parent.
            let consumers =
                assembly.followers(node.span).iter().map(|link| link.to).filter(|to| {
                    kind(*to) == Some(SpanKind::Consumer) && assembly.is_handed_over(*to)
                });
            for child in assembly.children(node.span).iter().copied().chain(consumers) {
                self.add(child, at as u32);
            }

            let child_count = self.spans.len() as u32 - first_child;
            self.spans[at] = Node { first_child, child_count, ..node };
            self.queue_waits.extend(queue_wait(assembly, self, at));
            at += 1;
        }
    }

    /// Appends a span, unless links have led to it before.
    fn add(&mut self, span: usize, parent: u32) {
        let next = self.spans.len() as u32;
        if *self.places.entry(span as u32).or_insert(next) != next {
            return;
        }

        self.spans.push(Node {
            span,
            parent,
            first_child: 0,
            child_count: 0,
            own_ns: 0,
            path_ns: 0,
            operation: NONE,
        });
    }

    /// Returns the index in the critical-path breakdown of a span of the set.
    pub fn place(&self, span: usize) -> Option<usize> {
        self.places.get(&(span as u32)).map(|at| *at as usize)
    }

    /// Returns the critical-path time of a span of the set within an interval, in nanoseconds.
    pub fn own_ns_in(&self, span: usize, interval: Range<u64>) -> u64 {
        let steps = self.path.steps.iter();
        let steps = steps.filter(|step| step.span == span && step.doing == StepKind::Running);
        steps
            .map(|step| {
                step.to_ns.min(interval.end).saturating_sub(step.from_ns.max(interval.start))
            })
            .sum()
    }

    /// Returns the children of a node, earliest first.
    pub fn children(&self, at: usize) -> &[Node] {
        self.spans.get(at).map_or(&[], |node| self.children_of(node))
    }

    /// The same for the node itself.
    pub fn children_of(&self, node: &Node) -> &[Node] {
        let first = node.first_child as usize;
        self.spans.get(first..first + node.child_count as usize).unwrap_or_default()
    }

    /// Returns the index of a node's parent.
    pub fn parent(&self, at: usize) -> Option<usize> {
        self.spans.get(at).filter(|node| node.parent != NONE).map(|node| node.parent as usize)
    }

    /// Returns the index of the server span that a node calls, if it is the client side of one call.
    /// The time of such a node is transit time.
    pub fn callee<S: SpanSet>(&self, spans: &S, at: usize) -> Option<usize> {
        let node = self.spans.get(at).filter(|node| node.child_count > 0)?;
        let client = spans.view(node.span)?;
        let is_remote = |resource: u32| {
            resource != client.resource()
                && service_of(spans, resource) != service_of(spans, client.resource())
        };

        let is_client = match client.kind() {
            SpanKind::Client => true,
            // Without span kinds, a service's entry span does work itself; only its children are calls.
            SpanKind::Unspecified | SpanKind::Internal if node.child_count == 1 => {
                !is_remote(spans.view(self.spans[self.parent(at)?].span)?.resource())
            }
            _ => false,
        };
        if !is_client {
            return None;
        }

        let children = self.children(at).iter().filter_map(|child| spans.view(child.span));
        let mut servers = children.enumerate().filter(|(_, child)| {
            is_remote(child.resource())
                || (client.kind(), child.kind()) == (SpanKind::Client, SpanKind::Server)
        });
        let (server, _) = servers.next()?;
        servers.next().is_none().then_some(node.first_child as usize + server)
    }
}
