//! Lists the recorded calls of a tree with the code that made them, which gives a chart of that source its figures.

use raftlens_model::TraceSet;
use raftlens_model::internal::assemble::Assembly;

use super::{ContextId, ContextTree, Figures};
use crate::from_spans::{FromTraceError, Options, Scope};
use crate::span_source::SpanSite;

/// The spans of one context.
pub struct RecordedCall<'a> {
    /// The context of their parents. It comes earlier in the list.
    pub caller: Option<ContextId>,
    /// `None` for an event or a wait.
    pub site: Option<&'a SpanSite>,
    pub figures: &'a Figures,
}

impl ContextTree {
    /// Returns the tree of all spans, in which those of different lines are different operations.
    pub fn by_site(traces: &TraceSet) -> Result<ContextTree, FromTraceError> {
        let options = Options::default();
        let mut tree = ContextTree::for_fold(&options);
        tree.operations.has_source = true;
        tree.add_chunk(&Assembly::new(traces), &Scope::new(traces, &options, |_| true)?);
        Ok(tree)
    }

    /// Returns the calls of each context.
    pub fn recorded_calls(&self) -> Vec<RecordedCall<'_>> {
        let mut calls = Vec::new();
        for (id, context) in self.contexts.iter().enumerate() {
            let operation = self.operation(id);
            let has_parent = !context.is_link && context.arrivals.inferred == 0;
            calls.push(RecordedCall {
                caller: context.caller.filter(|_| has_parent),
                site: (operation.outer.is_none() && !operation.is_rest).then_some(&operation.site),
                figures: &context.figures,
            });
        }

        calls
    }
}
