//! Adds up spans by calling context: the spans of one operation below one node.
//!
//! This is the calling context tree of Ammons, Ball and Larus (PLDI 1997). A graph with one node per
//! operation joins the callers of a shared helper with all of its callees, and so has paths that nothing
//! took. In the tree, every path from a root happened, and the figures of a node do not depend on which
//! others are drawn. As in that paper, a recursive call returns to the context of its ancestor.

mod after_response;
mod attributes;
mod data;
mod discriminators;
mod drops;
mod figures;
mod fold;
mod forest;
mod marks;
mod nesting;
mod operations;
mod overlaps;
mod placing;
mod recorded;
mod routes;
mod running;
mod runs;
mod split;
mod subject;
mod union;
mod walk;
mod whole_run;
mod wrappers;

use std::collections::BTreeMap;
use std::sync::OnceLock;

use foldhash::{HashMap, HashSet};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::open_spans::Unrecorded;
use raftlens_model::internal::view::recorded::Dropped;
use raftlens_render::internal::{Omitted, units};

use super::names::{self, ExactNames};
use crate::from_spans::Scope;
use crate::span_source::SpanSource;
use operations::Operations;
use overlaps::Overlaps;
use runs::Runs;
use subject::Roots;
use walk::Chunk;

pub(crate) use data::{DataEdge, QueueId};
pub(crate) use figures::{Arrivals, Figures, Merged};
pub(crate) use fold::Fold;
pub use marks::is_tail_sampled;
pub use operations::Operation;
pub use recorded::RecordedCall;
pub use running::RunningTree;
pub(crate) use runs::{RunCall, RunDetail};
pub(crate) use subject::Subject;

/// The index of a context. A context comes after its caller.
pub type ContextId = usize;

/// Maximum number of contexts. With their sketches, those take about 20 MB.
const MAX_CONTEXTS: usize = 30_000;
/// Maximum depth of a context. No chart is legible at a tenth of it.
const MAX_DEPTH: usize = 500;

/// The spans of one operation below one node.
#[derive(Clone, Debug, Default)]
pub struct Context {
    pub caller: Option<ContextId>,
    pub operation: usize,
    pub(crate) depth: usize,
    /// Whether a link leads to its spans, in place of a parent.
    pub is_link: bool,
    /// The queue that its spans name.
    pub(crate) queue: Option<QueueId>,
    /// The values that its spans exchange with other nodes.
    pub(crate) data_edges: Vec<DataEdge>,
    pub figures: Figures,
    /// In a comparison, the figures of the earlier run.
    pub(crate) before: Figures,
    pub arrivals: Arrivals,
    /// The first start of its spans, in nanoseconds since the Unix epoch.
    pub(crate) start_ns: u64,
    pub(crate) recursion: Option<Recursion>,
    /// The operation that its spans link to, besides their caller.
    pub(crate) follows: Option<usize>,
    /// The least depth from which a span came here without recursion.
    pub(crate) direct_from: usize,
    /// The last end of its spans above the current one, in nanoseconds since the Unix epoch; else zero.
    open_until_ns: u64,
    /// The last request that had such a span.
    last_request: u64,
    /// How often the callees of one of its spans were added, and that number of its caller when it last had
    /// a span.
    visits: u64,
    last_caller: u64,
    /// The last end of the calls that this span of its caller waited for, in nanoseconds since the Unix epoch.
    awaited_until_ns: u64,
}

impl Context {
    /// Notes that the span of its caller with this number has reached it.
    fn add_caller(&mut self, number: u64) {
        if std::mem::replace(&mut self.last_caller, number) != number {
            self.arrivals.callers += 1;
            self.awaited_until_ns = 0;
        }
    }

    /// Adds the time of a call that no earlier call of the same caller covers.
    fn add_awaited(&mut self, time_ns: &std::ops::Range<u64>) {
        let new_ns = time_ns.end.saturating_sub(time_ns.start.max(self.awaited_until_ns));
        self.arrivals.awaited_ns += u128::from(new_ns);
        self.awaited_until_ns = self.awaited_until_ns.max(time_ns.end);
    }
}

/// The way from a context back to itself or to an ancestor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Recursion {
    pub(crate) to: ContextId,
    /// Whether it is a call, and not a link or a task that goes on after its parent.
    pub(crate) is_call: bool,
}

/// The calling contexts of the chunks so far.
#[derive(Clone, Default)]
pub struct ContextTree {
    pub contexts: Vec<Context>,
    operations: Operations,
    /// The operations whose own names look like patterns, by those names. It is built when a user's name is one.
    pub(super) exact_names: OnceLock<ExactNames>,
    /// The context that each call leads to.
    callees: HashMap<ContextCall, ContextId>,
    /// The number of calls from a context back to itself or to an ancestor.
    recursive_calls: BTreeMap<(ContextId, ContextId), u64>,
    /// Whether it may have any number of contexts.
    is_unbounded: bool,
    /// The names of the queues.
    queues: Vec<String>,
    pub(super) runs: Runs,
    pub(super) overlaps: Overlaps,
    /// The names of the operations, modules and services whose spans are skipped.
    hide: Vec<String>,
    /// If not empty, the names of the only steps besides the roots that get a context.
    shown: Vec<String>,
    /// Whether the stages of Raft reads get a context too, and no other span.
    keeps_stages: bool,
    /// With either: the caller and the callee of every call, as operations, before any is folded.
    pub(super) unfolded_calls: HashSet<(Option<u32>, u32)>,
    pub(super) source: Option<SpanSource>,
    /// The number of root spans.
    requests: u64,
    pub(crate) subject: Subject,
    feed: Feed,
    pub(crate) is_comparison: bool,
    /// Whether a root span has a parent, so that it is only a part of a request.
    pub(crate) has_inner_roots: bool,
    /// The length of all critical paths, in nanoseconds; zero without an analysis.
    pub(crate) total_ns: u128,
    pub(crate) left_out: Omitted,
    /// What the recorder had no room for.
    pub(crate) dropped: Dropped,
    /// The same for a running program, which also knows how much it has recorded.
    pub(crate) sample: Option<ContextSample>,
    /// Whether its spans are those that a flight recorder has kept of many more.
    pub(crate) is_tail_sample: bool,
    /// The number of spans that look cancelled, by context and callsite.
    unproven_cancellations: BTreeMap<(ContextId, u32), u64>,
    /// Whether its chart must not depend on any duration.
    pub(crate) is_timeless: bool,
}

/// How much of a running program is in its tree.
#[derive(Clone, Copy)]
pub(crate) struct ContextSample {
    /// The numbers of recorded root spans, and of all recorded spans.
    pub(crate) requests: u64,
    pub(crate) spans: u64,
    pub(crate) unrecorded: Unrecorded,
}

/// The mode in which spans are added to a tree.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Feed {
    /// All at once.
    #[default]
    Whole,
    /// In chunks of complete requests.
    Stream,
    /// As they end, in a program that may turn out to be one run.
    Running,
}

/// A call of an operation, or a link to it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct ContextCall {
    caller: Option<ContextId>,
    operation: usize,
    is_link: bool,
    queue: Option<QueueId>,
    /// Whether it must not return to an ancestor, although the same call by a parent does.
    is_apart: bool,
}

impl ContextCall {
    fn new(caller: Option<ContextId>, operation: usize) -> ContextCall {
        ContextCall { caller, operation, is_link: false, queue: None, is_apart: false }
    }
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
    /// Returns an empty tree that skips the spans of the named operations, modules and services.
    pub fn new(hide: &[String]) -> ContextTree {
        ContextTree { hide: hide.to_vec(), ..ContextTree::default() }
    }

    /// Lets it name spans by their attributes, where a new name has `{key}`. That must be set before any
    /// span is added.
    pub fn set_names(&mut self, new_names: &BTreeMap<String, String>) {
        self.operations.templates.clone_from(new_names);
        self.operations.templates.retain(|_, new| names::placeholders(new).next().is_some());
    }

    /// Whether any span of this name has got another from its attributes.
    pub(super) fn is_named_by_attribute(&self, name: &str) -> bool {
        self.operations.templates.contains_key(name)
            && self.operations().iter().any(|one| one.renamed_from.as_deref() == Some(name))
    }

    /// Adds the spans in `scope` of a whole input. `assembly` must have the recorded parents.
    pub fn add(&mut self, assembly: &Assembly<'_>, scope: &Scope<'_>) -> SpanContexts {
        let chunk = Chunk::new(self, assembly, scope);
        let roots = chunk.roots();
        self.subject = roots.subject();
        let has_run = self.subject == Subject::Run && roots.are_several();
        chunk.add_to(self, has_run)
    }

    /// Adds some complete traces of a stream. Their spans without a parent are all roots.
    pub fn add_chunk(&mut self, assembly: &Assembly<'_>, scope: &Scope<'_>) -> SpanContexts {
        self.feed = Feed::Stream;
        Chunk::new(self, assembly, scope).add_to(self, false)
    }

    /// Adds two runs, whose contexts are matched by their paths. Returns the contexts of the later one.
    pub fn add_comparison(
        &mut self,
        assemblies: [&Assembly<'_>; 2],
        scopes: [&Scope<'_>; 2],
    ) -> SpanContexts {
        self.is_comparison = true;
        self.operations.ignore_line_numbers();
        let [before, after] = [0, 1].map(|run| Chunk::new(self, assemblies[run], scopes[run]));

        // Both runs need the same root, or no path would match.
        let roots = [before.roots(), after.roots()];
        self.subject = roots[0].subject().max(roots[1].subject());
        let has_run = self.subject == Subject::Run && roots.iter().any(Roots::are_several);
        before.add_to(self, has_run);
        for context in &mut self.contexts {
            context.before = std::mem::take(&mut context.figures);
        }
        after.add_to(self, has_run)
    }

    /// Removes all durations. The order of the calls and their overlaps stay.
    pub fn forget_times(&mut self) {
        self.is_timeless = true;
        for context in &mut self.contexts {
            context.figures.forget_times();
            context.arrivals.transits = Default::default();
            context.arrivals.waits = Default::default();
        }
    }

    /// Returns, for each operation, whether it is hidden.
    pub(super) fn hidden_operations(&self) -> Vec<bool> {
        let is_hidden = |one| self.hide.iter().any(|name| names::is_part(self, one, name));
        (0..self.operations.all.len()).map(is_hidden).collect()
    }

    /// Returns the names to hide that match no span.
    pub(super) fn unused_hide(&self) -> impl Iterator<Item = &String> {
        let count = self.operations.all.len();
        self.hide.iter().filter(move |name| !(0..count).any(|one| names::is_part(self, one, name)))
    }

    /// Adds nanoseconds of a critical path, which lie in the spans of a context or else before them.
    pub fn add_path_time(&mut self, id: Option<ContextId>, ns: u64, is_before: bool) {
        self.total_ns += u128::from(ns);

        let Some(context) = id.map(|id| &mut self.contexts[id]) else { return };
        if is_before {
            context.figures.queued_ns += u128::from(ns);
        } else {
            context.figures.own_ns += u128::from(ns);
        }
    }

    /// Returns the spans of an input that an author's name of a step means.
    pub fn spans_named(
        mut self,
        assembly: &Assembly<'_>,
        scope: &Scope<'_>,
        name: &str,
    ) -> Vec<usize> {
        let contexts = self.add_chunk(assembly, scope);
        let is_named =
            Vec::from_iter((0..self.node_count()).map(|id| names::is_step(&self, id, name)));
        let mut spans = scope.spans.clone();
        spans.retain(|at| contexts.get(*at).is_some_and(|id| is_named[id]));
        spans
    }

    /// Returns the number of contexts.
    pub fn node_count(&self) -> usize {
        self.contexts.len()
    }

    /// Whether a context has no caller.
    pub fn is_root(&self, id: ContextId) -> bool {
        self.contexts[id].caller.is_none()
    }

    /// Returns the number of operations that have spans without a recorded caller.
    pub fn root_count(&self) -> usize {
        let is_top = |context: &&Context| context.caller.is_none() || context.arrivals.inferred > 0;
        self.contexts
            .iter()
            .filter(is_top)
            .filter(|it| !self.operations.all[it.operation].is_run)
            .count()
    }

    /// Returns the number of root spans whose operations came after the tree was full.
    pub(crate) fn further_roots(&self) -> u64 {
        let ids = (0..self.contexts.len()).filter(|id| self.is_root(*id));
        let further = ids.filter(|id| self.operation(*id).is_rest);
        further.map(|id| self.contexts[id].arrivals.count).sum()
    }

    /// Names the limit that the tree has reached, if any. Beyond it, spans are counted without their names.
    pub fn reached_limit(&self) -> Option<String> {
        let further = (0..self.contexts.len()).filter(|id| self.operation(*id).is_rest);
        let depth = further.map(|id| self.contexts[id].depth).min()?;

        let names = self.operations.max_count.filter(|max| self.operations.all.len() >= *max);
        Some(match names {
            Some(max) => format!("{} names", units::count(max as u64)),
            None if depth >= MAX_DEPTH => format!("{MAX_DEPTH} levels of calls"),
            None => format!("{} call paths", units::count(MAX_CONTEXTS as u64)),
        })
    }

    /// Returns the time in which any span of a context is open, in nanoseconds, over all requests.
    pub fn total_time_ns(&self, id: ContextId) -> u128 {
        self.contexts[id].figures.open_ns
    }

    /// Returns the wait with this title that the spans of a context record.
    pub fn wait_of(&self, id: ContextId, title: &str) -> Option<ContextId> {
        let operation = self.operations.find_wait(self.contexts[id].operation, title)?;
        self.callees.get(&ContextCall::new(Some(id), operation)).copied()
    }

    /// Counts a wait of `ns` nanoseconds that a log line states of a span of a context. Returns its context.
    pub fn add_logged_wait(&mut self, id: ContextId, title: &str, ns: u64) -> ContextId {
        let operation =
            self.operations.of_titled_wait(self.contexts[id].operation, title.to_owned());
        let wait = self.callee(ContextCall::new(Some(id), operation), false);

        let figures = &mut self.contexts[wait].figures;
        figures.calls += 1;
        figures.open_ns += u128::from(ns);
        figures.latency.record(ns);
        figures.self_times.record(ns);
        wait
    }

    /// Returns the callees of a context.
    pub fn callees_of(&self, id: ContextId) -> impl Iterator<Item = ContextId> {
        (id..self.contexts.len()).filter(move |callee| self.contexts[*callee].caller == Some(id))
    }

    /// Returns the caller and the callee of each call, in order. A recursive call leads to an ancestor.
    pub fn calls(&self) -> std::collections::BTreeSet<(ContextId, ContextId)> {
        let of_contexts =
            self.contexts.iter().enumerate().filter_map(|(id, it)| Some((it.caller?, id)));
        let recursive = self.callees.iter().filter_map(|(call, id)| Some((call.caller?, *id)));
        of_contexts.chain(recursive).collect()
    }

    pub fn operation(&self, id: ContextId) -> &Operation {
        &self.operations.all[self.contexts[id].operation]
    }

    pub fn operations(&self) -> &[Operation] {
        &self.operations.all
    }

    /// Returns the context that a call leads to, which is new if it is the first. Beyond the limits, all
    /// further callees of a context share one.
    fn callee(&mut self, mut call: ContextCall, may_recur: bool) -> ContextId {
        if let Some(known) = self.callees.get(&call).copied() {
            let is_recursion = Some(known) <= call.caller;
            if may_recur || !is_recursion {
                return known;
            }
            return self.callee(ContextCall { is_apart: true, ..call }, false);
        }

        let depth = call.caller.map_or(0, |caller| self.contexts[caller].depth + 1);
        let in_rest = call.caller.filter(|caller| self.operation(*caller).is_rest);
        if let Some(rest) = in_rest {
            return rest;
        }
        if depth >= MAX_DEPTH || self.contexts.len() >= MAX_CONTEXTS && !self.is_unbounded {
            (call.operation, call.queue) = (self.operations.rest(), None);
            if let Some(known) = self.callees.get(&call) {
                return *known;
            }
        }

        let ancestor = if may_recur { self.ancestor(call) } else { None };
        let id = ancestor.unwrap_or_else(|| {
            let ContextCall { caller, operation, is_link, queue, .. } = call;
            self.contexts.push(Context {
                caller,
                operation,
                is_link,
                queue,
                depth,
                direct_from: depth,
                start_ns: u64::MAX,
                ..Context::default()
            });
            self.contexts.len() - 1
        });
        self.callees.insert(call, id);
        id
    }

    /// Returns the context that a recursive call returns to. A request that comes back to a proxy or a
    /// gateway is no recursion, so the search ends at the border of a service. Links can form a loop
    /// across services.
    fn ancestor(&self, call: ContextCall) -> Option<ContextId> {
        let operation = &self.operations.all[call.operation];
        let mut namesakes = std::iter::successors(call.caller, |id| self.contexts[*id].caller)
            .take_while(|id| call.is_link || self.operation(*id).service == operation.service)
            .filter(|id| self.contexts[*id].operation == call.operation);

        // Two layers of instrumentation often give one request two spans of one name, and a function that
        // others lie between has often another job. Only the third span then shows a loop.
        let nearest = namesakes.next()?;
        let is_function = operation.is_slice || !operation.module.is_empty();

        // A slice within its namesake may be the same span, which is entered again. It gets a context of its
        // own, unless an author has asked for one node.
        let is_function = is_function && (operation.has_recorded_parents() || self.has_wrappers());
        let calls_itself = is_function && call.caller == Some(nearest);
        (calls_itself || namesakes.next().is_some()).then_some(nearest)
    }
}
