//! Adds up spans by calling context: the spans of one operation below one node.
//!
//! This is the calling context tree of Ammons, Ball and Larus (PLDI 1997). A graph with one node per
//! operation joins the callers of a shared helper with all of its callees, and so has paths that nothing
//! took. In the tree, every path from a root happened, and the figures of a node do not depend on which
//! others are drawn. As in that paper, a recursive call returns to the context of its ancestor.

mod operations;
mod order;
mod walk;

use std::ops::Range;

use foldhash::HashMap;
use raftlens_model::Span;
use raftlens_model::assemble::Assembly;
use raftlens_model::profile::RUN;

use crate::graph::flow_graph::Omitted;
use crate::graph::latency::Latency;
use crate::input::from_trace::Scope;
pub(crate) use operations::Operation;
use operations::Operations;
use order::CallOrder;

/// The index of a context. A context comes after its caller.
pub type ContextId = usize;

/// From this number of contexts, small spans get no new one, and from twice as many no span does. With
/// their sketches, those take about 20 MB, a tenth of the memory of the analysis.
const MANY_CONTEXTS: usize = 15_000;
/// Maximum depth of a context. No chart is legible at a tenth of it.
const MAX_DEPTH: usize = 500;

/// The spans of one operation below one node.
#[derive(Debug, Default)]
pub(crate) struct Context {
    pub(crate) caller: Option<ContextId>,
    pub(crate) operation: usize,
    pub(crate) depth: usize,
    pub(crate) calls: u64,
    /// The number of those calls that came from its own spans or their descendants.
    pub(crate) recursive_calls: u64,
    pub(crate) failures: u64,
    /// The number of requests that have such a span.
    pub(crate) requests: u64,
    /// The durations of its spans. A recursive call that starts within the outer one is part of that.
    pub(crate) latency: Latency,
    pub(crate) self_times: Latency,
    /// From the first start of its spans to their last end, in nanoseconds since the Unix epoch.
    pub(crate) period_ns: Option<Range<u64>>,
    /// The time that its calls spent between two processes.
    pub(crate) transits: Latency,
    /// The critical-path time in its spans, and in the queues or pauses before them, in nanoseconds.
    pub(crate) own_ns: u128,
    pub(crate) queued_ns: u128,
    /// The number of its spans that ran on another task, thread or process than their caller.
    pub(crate) hand_offs: u64,
    /// Whether only the times connect any of its spans to the caller.
    pub(crate) is_inferred: bool,
    /// The kind of the link that leads here, or the record field that an event names.
    pub(crate) via: Option<String>,
    /// The context of an ancestor that its spans call again.
    pub(crate) recursion: Option<ContextId>,
    /// The operation that its spans link to, besides their caller.
    pub(crate) follows: Option<usize>,
    /// The least depth from which a span came here without recursion.
    pub(crate) direct_from: usize,
    /// The last end of its spans above the current one, in nanoseconds since the Unix epoch; else zero.
    open_until_ns: u64,
    /// The last request that had such a span.
    last_request: u64,
}

impl Context {
    fn extend_to(&mut self, span: &Span) {
        let period_ns = self.period_ns.get_or_insert(span.start_ns..span.end_ns);
        *period_ns = period_ns.start.min(span.start_ns)..period_ns.end.max(span.end_ns);
    }

    /// Returns the length of its period, in nanoseconds.
    pub(crate) fn elapsed_ns(&self) -> u64 {
        self.period_ns.as_ref().map_or(0, |period| period.end.saturating_sub(period.start))
    }
}

/// The calling contexts of the chunks so far.
#[derive(Default)]
pub struct ContextTree {
    pub(crate) contexts: Vec<Context>,
    operations: Operations,
    /// The context that each call leads to.
    callees: HashMap<Call, ContextId>,
    order: CallOrder,
    /// The number of root spans.
    requests: u64,
    /// Whether a root span has a parent, so that it is only a part of a request.
    pub(crate) has_inner_roots: bool,
    /// The length of all critical paths, in nanoseconds; zero without an analysis.
    pub(crate) total_ns: u128,
    pub(crate) left_out: Omitted,
}

/// A call of an operation, or a link to it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Call {
    caller: Option<ContextId>,
    operation: usize,
    is_link: bool,
}

/// The context of each span of a chunk.
pub struct SpanContexts(Vec<u32>);

impl SpanContexts {
    const NONE: u32 = u32::MAX;

    /// Returns the context of the span at an index, if that is selected.
    pub fn get(&self, span: usize) -> Option<ContextId> {
        self.0.get(span).filter(|id| **id != SpanContexts::NONE).map(|id| *id as ContextId)
    }
}

impl ContextTree {
    /// Adds the spans in `scope`, which must be complete traces.
    pub fn add(&mut self, assembly: &Assembly<'_>, scope: &Scope<'_>) -> SpanContexts {
        walk::add(self, assembly, scope)
    }

    /// Adds nanoseconds of a critical path, which lie in the spans of a context or else before them.
    pub fn add_path_time(&mut self, id: Option<ContextId>, ns: u64, is_before: bool) {
        self.total_ns += u128::from(ns);

        let Some(context) = id.map(|id| &mut self.contexts[id]) else { return };
        if is_before {
            context.queued_ns += u128::from(ns);
        } else {
            context.own_ns += u128::from(ns);
        }
    }

    /// Returns the number of contexts.
    pub fn node_count(&self) -> usize {
        self.contexts.len()
    }

    /// Whether a context has no caller.
    pub fn is_root(&self, id: ContextId) -> bool {
        self.contexts[id].caller.is_none()
    }

    /// Whether a root operation came after the tree was full.
    pub(crate) fn has_further_roots(&self) -> bool {
        (0..self.contexts.len()).any(|id| self.is_root(id) && self.operation(id).is_rest)
    }

    /// Whether the spans of a context are several polls, as are those of its callers. In one run, they then
    /// probably are one future, which lasts from the first to the last.
    pub(crate) fn is_polled(&self, id: ContextId) -> bool {
        let path = std::iter::successors(Some(id), |id| self.contexts[*id].caller);
        let mut below_run = path.filter(|id| self.operation(*id).node.identity != RUN).peekable();

        self.requests == 1
            && below_run.peek().is_some()
            && below_run.all(|id| self.operation(id).may_be_poll && self.contexts[id].calls > 1)
    }

    /// Returns the total duration of the spans of a context, in nanoseconds.
    pub fn total_time_ns(&self, id: ContextId) -> u128 {
        self.contexts[id].latency.sum_ns()
    }

    /// Returns the callees of a context.
    pub fn callees_of(&self, id: ContextId) -> impl Iterator<Item = ContextId> {
        (id..self.contexts.len()).filter(move |callee| self.contexts[*callee].caller == Some(id))
    }

    pub(crate) fn operation(&self, id: ContextId) -> &Operation {
        &self.operations.all[self.contexts[id].operation]
    }

    pub(crate) fn operations(&self) -> &[Operation] {
        &self.operations.all
    }

    /// Returns the callees of each context, in the order in which they start.
    pub(crate) fn ordered_callees(&self) -> Vec<Vec<ContextId>> {
        self.order.sort(&self.contexts)
    }

    /// Returns the context that a call leads to, which is new if it is the first. Beyond the limits, all
    /// further callees of a context share one.
    fn callee(&mut self, mut call: Call, is_large: bool) -> ContextId {
        if let Some(known) = self.callees.get(&call) {
            return *known;
        }

        let depth = call.caller.map_or(0, |caller| self.contexts[caller].depth + 1);
        let limit = if is_large { 2 * MANY_CONTEXTS } else { MANY_CONTEXTS };
        let in_rest = call.caller.filter(|caller| self.operation(*caller).is_rest);
        if let Some(rest) = in_rest {
            return rest;
        }
        if depth >= MAX_DEPTH || self.contexts.len() >= limit {
            call.operation = self.operations.rest();
            if let Some(known) = self.callees.get(&call) {
                return *known;
            }
        }

        let id = self.ancestor(call).unwrap_or_else(|| {
            let Call { caller, operation, .. } = call;
            let context =
                Context { caller, operation, depth, direct_from: depth, ..Context::default() };
            self.contexts.push(context);
            self.contexts.len() - 1
        });
        self.callees.insert(call, id);
        id
    }

    /// Returns the context that a recursive call returns to. A request that comes back to a proxy or a
    /// gateway is no recursion, so the search ends at the border of a service. Links can form a loop
    /// across services.
    fn ancestor(&self, call: Call) -> Option<ContextId> {
        let operation = &self.operations.all[call.operation];
        let mut namesakes = std::iter::successors(call.caller, |id| self.contexts[*id].caller)
            .take_while(|id| call.is_link || self.operation(*id).service == operation.service)
            .filter(|id| self.contexts[*id].operation == call.operation);

        // Two layers of instrumentation often give one request two spans of one name.
        let nearest = namesakes.next()?;
        let is_function = operation.is_slice || !operation.module.is_empty();
        (is_function || namesakes.next().is_some()).then_some(nearest)
    }
}
