//! Folds a calling context tree into a graph with one node for each operation, as pprof's graph has.
//!
//! The figures of a node are the sums over its contexts. A tree has one edge into each context, so the edges of
//! links come from the spans themselves.

#[cfg(test)]
mod tests;
#[cfg(test)]
mod time_tests;

use foldhash::HashMap;
use raftlens_model::conventions::LINK_KIND;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Span, TraceSet, Value, find};
use raftlens_render::internal::{EdgeId, EdgeKind, FlowEdge, FlowNode, Mark, NodeId, NodeKind};

use super::discriminators::Discriminators;
use super::{ContextId, ContextTree, DataEdge, Operation, SpanContexts};
use crate::FlowGraph;
use crate::call_tree::names::similar_names;
use crate::from_spans::{Edits, FromTraceError, Options, Scope};

impl FlowGraph {
    /// Builds the flow graph of `traces`: one node per function, and one edge per call or hand-off
    /// between two functions. [`FlowGraph::call_flow`] has a node per caller instead, and fits a screen.
    ///
    /// ```
    /// # mod raftlens_tracer { pub use raftlens_formats as format; }
    /// # use raftlens_graph as raftlens_viz;
    /// use raftlens_viz::{FlowGraph, draw};
    ///
    /// // Any `BufRead` in any supported format, such as a file. This is a `tracing` log.
    /// let log = "checkout:pay: close time.busy=9ms time.idle=0ns\n\
    ///            checkout: close time.busy=10ms time.idle=0ns\n";
    /// let traces = raftlens_tracer::format::read(log.as_bytes())?.traces;
    /// let graph = FlowGraph::from_trace(&traces, &Default::default())?;
    /// assert!(draw(&graph, &Default::default())?.contains("pay"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if there are no spans, or `options` excludes all of them.
    pub fn from_trace(traces: &TraceSet, options: &Options) -> Result<FlowGraph, FromTraceError> {
        let traces = &*options.redaction.applied_to(traces);
        let (assembly, scope) = (Assembly::new(traces), Scope::new(traces, options, |_| true)?);
        let mut tree = ContextTree::for_fold(options);
        let contexts = tree.add_chunk(&assembly, &scope);
        tree.fold(&assembly, &contexts).select(options)
    }

    /// Like [`FlowGraph::from_trace`], for two runs to be compared. Spans are grouped into operations
    /// the same way in both.
    pub fn from_two_runs(
        runs: [&TraceSet; 2],
        options: &Options,
    ) -> [Result<FlowGraph, FromTraceError>; 2] {
        let runs = runs.map(|traces| options.redaction.applied_to(traces));
        let runs = runs.each_ref().map(|traces| &**traces);
        let runs =
            runs.map(|traces| (Assembly::new(traces), Scope::new(traces, options, |_| true)));

        let mut discriminators = Discriminators::default();
        for (assembly, scope) in &runs {
            if let Ok(scope) = scope {
                discriminators.add(&Discriminators::find(assembly, scope));
            }
        }

        runs.map(|(assembly, scope)| {
            let mut tree = ContextTree::for_fold(options);
            tree.operations.discriminators = Some(discriminators.clone());
            let contexts = tree.add_chunk(&assembly, &scope?);
            tree.fold(&assembly, &contexts).select(options)
        })
    }
}

/// A graph of operations.
pub struct Fold {
    /// The graph.
    pub graph: FlowGraph,
    /// The node of each context.
    pub nodes: HashMap<ContextId, NodeId>,
}

impl ContextTree {
    /// Returns an empty tree for a whole input. It has no limit, since its fold must count every span.
    pub fn for_fold(options: &Options) -> ContextTree {
        let mut tree = ContextTree::new(&options.hide);
        tree.set_shown(&Edits::default().with_steps_of(options));
        tree.is_unbounded = true;
        tree
    }

    /// Folds the tree, whose spans are those of `assembly` with these `contexts`.
    pub fn fold(&self, assembly: &Assembly<'_>, contexts: &SpanContexts) -> Fold {
        let mut fold = self.fold_calls();
        fold.add_links(assembly, contexts);
        fold
    }

    /// Folds the tree without its spans. It then has only the links that lead to a context.
    pub(in crate::from_spans) fn fold_alone(&self) -> Fold {
        let mut fold = self.fold_calls();
        for (id, context) in self.contexts.iter().enumerate().filter(|(_, it)| it.is_link) {
            let Some(caller) = context.caller else { continue };
            let (count, via) = (context.arrivals.count, context.arrivals.via.clone());
            fold.graph.add_edge(
                fold.nodes[&caller],
                fold.nodes[&id],
                FlowEdge { count, via, ..FlowEdge::new(EdgeKind::Data) },
            );
        }

        fold
    }

    fn fold_calls(&self) -> Fold {
        let mut fold = Fold { graph: FlowGraph::default(), nodes: HashMap::default() };
        fold.graph.left_out = self.left_out;
        fold.graph.annotations.total_ns = self.total_ns;
        fold.add_nodes(self);

        let edges = Vec::from_iter((0..self.contexts.len()).map(|id| fold.add_call(self, id)));
        fold.add_positions(self, &edges);
        fold.add_recursions(self);
        fold.add_values(self);
        fold
    }
}

impl Fold {
    /// Returns the graph with its title, and with only the nodes that `options` name.
    ///
    /// # Errors
    ///
    /// Fails if no node remains.
    pub fn select(mut self, options: &Options) -> Result<FlowGraph, FromTraceError> {
        self.graph.title.clone_from(&options.title);
        let Some(wanted) = &options.boxes else { return Ok(self.graph) };

        let graph = &self.graph;
        let titles =
            Vec::from_iter(wanted.iter().filter(|name| graph.find_identity(name).is_none()));
        let selected =
            graph.select(|node| wanted.contains(&node.identity) || titles.contains(&&node.title));
        if selected.node_count() > 0 {
            return Ok(selected);
        }

        let known = graph.nodes().map(|(_, node)| node.identity.as_str());
        let near = similar_names(wanted.first().map_or("", String::as_str), known);
        Err(FromTraceError::NoBoxSelected { asked: wanted.len(), near })
    }

    fn add_nodes(&mut self, tree: &ContextTree) {
        // Functions come first, so that an event which names one points to its node.
        let mut ids =
            Vec::from_iter((0..tree.contexts.len()).filter(|id| !tree.operation(*id).is_run));
        ids.sort_by_key(|id| (tree.operation(*id).outer.is_some(), tree.contexts[*id].start_ns));

        let mut by_operation: HashMap<usize, NodeId> = HashMap::default();
        for id in ids {
            let (context, operation) = (&tree.contexts[id], tree.operation(id));
            let node =
                *by_operation.entry(context.operation).or_insert_with(|| self.add_node(operation));
            self.nodes.insert(id, node);

            // Such an event is no further call.
            if operation.node.kind == NodeKind::Function
                || self.graph.node(node).kind != NodeKind::Function
            {
                context.figures.add_to(&mut self.graph, node);
            }
        }
    }

    fn add_node(&mut self, operation: &Operation) -> NodeId {
        let mut node = operation.node.clone();
        if node.kind != NodeKind::Function
            && let Some(known) = self.function_named(&node)
        {
            return known;
        }

        if node.owner.is_empty() && !operation.service.is_empty() {
            node.owner.push(operation.service.clone());
        }
        if operation.is_wait {
            self.graph.annotations.marks.insert(node.identity.clone(), Mark::Wait);
        }
        self.graph.add_node(node)
    }

    fn function_named(&self, event: &FlowNode) -> Option<NodeId> {
        let id = self.graph.find_identity(&event.identity)?;
        (self.graph.node(id).kind == NodeKind::Function).then_some(id)
    }

    /// Adds the edge into a context, unless that is a link, or only the times suggest it.
    fn add_call(&mut self, tree: &ContextTree, id: ContextId) -> Option<EdgeId> {
        let (context, operation) = (&tree.contexts[id], tree.operation(id));
        let (tail, head) = (*self.nodes.get(&context.caller?)?, self.nodes[&id]);
        let count =
            context.figures.calls - context.figures.recursive_calls - context.arrivals.inferred;
        if context.is_link || count == 0 {
            return None;
        }

        let kind = if operation.is_data { EdgeKind::Data } else { EdgeKind::Call };
        let (latency, to_port) = (context.figures.latency.clone(), context.arrivals.via.clone());
        let edge = self.graph.add_edge(
            tail,
            head,
            FlowEdge { count, latency, to_port, ..FlowEdge::new(kind) },
        );

        // Of a recursion, nothing says whether the calls along this edge have failed, or the inner ones.
        if context.figures.recursive_calls == 0 {
            self.graph.add_edge_failures(edge, context.figures.failures);
        }
        if context.arrivals.transits.count() > 0 {
            self.graph.timings.transits.entry(edge).or_default().merge(&context.arrivals.transits);
        }
        if operation.node.kind != NodeKind::Function {
            self.graph.timings.untimed_edges.insert(edge);
        }
        Some(edge)
    }

    /// Adds up the positions of each call among those of its caller. `edges` has that of each context.
    fn add_positions(&mut self, tree: &ContextTree, edges: &[Option<EdgeId>]) {
        let stored = (0..tree.contexts.len()).filter_map(|id| tree.runs.of(id));
        for (run, count) in stored.flat_map(|runs| &runs.counts) {
            // Repeated calls share a position.
            for (position, calls) in
                (0..).zip(run.chunk_by(|one, next| one.context() == next.context()))
            {
                let Some(edge) = edges[calls[0].context()] else { continue };
                let sum = self.graph.timings.call_positions.entry(edge).or_default();
                *sum += position * u128::from(*count) * calls.len() as u128;
            }
        }
    }

    fn add_recursions(&mut self, tree: &ContextTree) {
        for ((caller, callee), count) in &tree.recursive_calls {
            let edge = FlowEdge { count: *count, ..FlowEdge::new(EdgeKind::Call) };
            self.graph.add_edge(self.nodes[caller], self.nodes[callee], edge);
        }
    }

    /// Adds the edges of the events whose source lies outside their span.
    fn add_values(&mut self, tree: &ContextTree) {
        for (id, context) in
            tree.contexts.iter().enumerate().filter(|(id, _)| tree.operation(*id).outer.is_some())
        {
            for edge in &context.data_edges {
                let DataEdge::From(name) = edge else { continue };
                let Some(source) = self.graph.find_identity(name) else {
                    self.graph.left_out.unknown_from += context.figures.calls;
                    continue;
                };
                let edge =
                    FlowEdge { count: context.figures.calls, ..FlowEdge::new(EdgeKind::Data) };
                let edge = self.graph.add_edge(source, self.nodes[&id], edge);
                self.graph.timings.untimed_edges.insert(edge);
            }
        }
    }

    /// Adds a hand-off for each link, with the time that it waited.
    fn add_links(&mut self, assembly: &Assembly<'_>, contexts: &SpanContexts) {
        let spans = &assembly.traces().spans;
        let mut linking =
            Vec::from_iter((0..spans.len()).filter(|at| !spans[*at].links.is_empty()));
        linking.sort_by_key(|at| (spans[*at].start_ns, spans[*at].span_id));

        let mut edges = HashMap::default();
        for at in linking {
            for link in &spans[at].links {
                let Some(from) = assembly.find(link.trace_id, link.span_id) else { continue };
                let Some((tail, head)) = contexts.get(from).zip(contexts.get(at)) else { continue };
                let (tail, head) = (self.nodes[&tail], self.nodes[&head]);
                let via = find(&link.attributes, LINK_KIND).and_then(Value::as_str);
                let edge = *edges.entry((tail, head, via)).or_insert_with(|| {
                    let edge =
                        FlowEdge { via: via.map(str::to_owned), ..FlowEdge::new(EdgeKind::Data) };
                    self.graph.add_edge(tail, head, edge)
                });
                self.graph.edge_mut(edge).record(wait_ns(&spans[from], &spans[at]));
            }
        }
    }
}

/// Returns the time that a hand-off waited: from the end of its source, or from its start if it was still open.
fn wait_ns(source: &Span, receiver: &Span) -> u64 {
    let since_ns = if receiver.start_ns >= source.end_ns { source.end_ns } else { source.start_ns };
    receiver.start_ns.saturating_sub(since_ns)
}
