//! Holds the calling contexts of a recorded run, in the form in which charts are compared with them.

use std::collections::{HashMap, HashSet};

use raftlens_graph::internal::{ContextTree, NameIndex, Operation, Scope};
use raftlens_graph::{FromTraceError, Options, SpanSource};
use raftlens_model::TraceSet;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::pod_names::workload;
use raftlens_render::internal::{Latency, NodeKind, key};

/// The spans of a run, added up by calling context.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Run {
    pub(super) operations: Vec<Operation>,
    pub(super) contexts: Vec<RunContext>,
    pub(super) names: NameIndex,
    /// The contexts of each operation.
    pub(super) by_operation: Vec<Vec<usize>>,
    /// The contexts by which requests enter a service, by the key of its name and of its workload.
    pub(super) entries: HashMap<String, Vec<usize>>,
    /// The limit beyond which spans have lost their names, if the run has reached one.
    pub reached_limit: Option<String>,
}

/// The spans of one operation below one caller.
#[derive(Clone, Debug, Default)]
pub(super) struct RunContext {
    pub(super) operation: usize,
    /// Whether it has no caller, or one in another service.
    pub(super) is_entry: bool,
    pub(super) is_root: bool,
    pub(super) calls: u64,
    pub(super) latency: Latency,
    /// The time in which any of its spans is open, in nanoseconds.
    pub(super) open_ns: u128,
    pub(super) callees: Vec<RunCallee>,
    pub(super) spans: Vec<Period>,
}

#[derive(Clone, Debug)]
pub(super) struct RunCallee {
    pub(super) context: usize,
    pub(super) count: u64,
    /// Whether the spans record it as a call, and not as a link, an event or a guess from the times.
    pub(super) is_call: bool,
}

/// The time of a span, in nanoseconds since the Unix epoch, with the number of its trace.
#[derive(Clone, Copy, Debug)]
pub(super) struct Period {
    pub(super) trace: usize,
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
}

impl Run {
    /// Adds up all spans. With a source, a span has the name of the function that it is placed in.
    ///
    /// # Errors
    /// Fails if there is no span.
    pub fn new(traces: &TraceSet, source: Option<SpanSource>) -> Result<Run, FromTraceError> {
        let scope = Scope::new(traces, &Options::default(), |_| true)?;
        let mut tree = ContextTree::new(&[]);
        tree.set_source(source);
        let span_contexts = tree.add(&Assembly::new(traces), &scope);

        let mut contexts = Vec::new();
        for (id, context) in tree.contexts.iter().enumerate() {
            let service = &tree.operation(id).service;
            let caller = context.caller.filter(|caller| !tree.operation(*caller).is_run);
            contexts.push(RunContext {
                operation: context.operation,
                is_entry: caller.is_none_or(|caller| tree.operation(caller).service != *service),
                is_root: caller.is_none(),
                calls: context.figures.calls,
                latency: context.figures.latency.clone(),
                open_ns: context.figures.open_ns,
                ..RunContext::default()
            });
        }

        for (caller, id) in tree.calls() {
            let (callee, arrivals) = (&tree.contexts[id], &tree.contexts[id].arrivals);
            let is_recursion = callee.caller != Some(caller);
            let is_recorded = arrivals.count > arrivals.inferred + arrivals.nested;

            // A consumer that nobody waits for has got a message, and no call.
            let is_message = tree.operation(id).is_request && arrivals.detached == arrivals.count;
            contexts[caller].callees.push(RunCallee {
                context: id,
                count: if is_recursion { callee.figures.recursive_calls } else { arrivals.count },
                is_call: is_recorded && !is_recursion && !callee.is_link && !is_message,
            });
        }

        let mut numbers = HashMap::new();
        for (index, span) in traces.spans.iter().enumerate() {
            let Some(id) = span_contexts.get(index) else { continue };
            let next = numbers.len();
            let trace = *numbers.entry(span.trace_id).or_insert(next);
            let (start_ns, end_ns) =
                (span.start_ns, span.start_ns.saturating_add(span.duration_ns()));
            contexts[id].spans.push(Period { trace, start_ns, end_ns });
        }

        let (operations, reached_limit) = (tree.operations().to_vec(), tree.reached_limit());
        Ok(Run { operations, contexts, reached_limit, ..Run::default() }.indexed())
    }

    fn indexed(mut self) -> Run {
        self.names = NameIndex::new(&self.operations);
        self.by_operation = vec![Vec::new(); self.operations.len()];

        for (id, context) in self.contexts.iter().enumerate() {
            self.by_operation[context.operation].push(id);
            if !context.is_entry {
                continue;
            }

            let service = &self.operations[context.operation].service;
            for key in HashSet::from([key(service), key(workload(service))]) {
                self.entries.entry(key).or_default().push(id);
            }
        }
        self
    }

    pub(super) fn operation(&self, context: usize) -> &Operation {
        &self.operations[self.contexts[context].operation]
    }

    /// Whether a context is a branch, a value or a wait within a span.
    pub(super) fn is_event(&self, context: usize) -> bool {
        let operation = self.operation(context);
        operation.outer.is_some() || operation.node.kind != NodeKind::Function
    }
}
