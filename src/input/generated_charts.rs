//! Draws the recipes of `dot/` for any run of the reference store, without its source.

use raftlens_graph::internal::Edits;
use raftlens_render::internal::DrawnWords;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::{
    CallFlow, CallFlowError, CallFlowOptions, FlowGraph, FromTraceError, SpanSource,
};
use serde::Deserialize;

use crate::output::{note, redaction};

/// The recipes, with what `core/src` says about their steps. `make manual-charts` writes this file.
const RECIPES: &str = include_str!("generated_charts.json");

/// One recipe.
#[derive(Deserialize)]
pub(crate) struct GeneratedChart {
    /// Its name for `--chart`, and that of its files in the demo.
    pub(crate) name: String,
    pub(crate) title: Option<String>,
    root: Option<String>,
    pub(crate) edits: Edits,
    words: DrawnWords,
}

/// Returns all recipes, in the order of their files.
pub(crate) fn all() -> serde_json::Result<Vec<GeneratedChart>> {
    serde_json::from_str(RECIPES)
}

impl GeneratedChart {
    /// Draws the steps that `traces` has, and names the others on standard error.
    pub(crate) fn draw(self, traces: &TraceSet) -> Result<FlowGraph, CallFlowError> {
        let mut options = CallFlowOptions::default();
        options.spans = redaction::span_options();
        (options.title, options.spans.root, options.edits) = (self.title, self.root, self.edits);
        options.source = Some(SpanSource::stored(self.words));

        // No read may have taken some branch, or the run was recorded below level TRACE.
        let mut missing = Vec::new();
        let graph = loop {
            match CallFlow::of_program(traces, None, &options) {
                Err(CallFlowError::Step(error)) if options.edits.remove_step(error.name()) => {
                    // Without any of its steps, the recipe would draw a first draft of the whole run.
                    if options.edits.show.is_empty() && options.spans.root.is_none() {
                        let (root, near) = (error.name().to_owned(), Vec::new());
                        return Err(FromTraceError::RootNotFound { root, near }.into());
                    }
                    missing.push(error.name().to_owned());
                }
                flow => break flow?.graph,
            }
        };

        if !missing.is_empty() {
            note!(
                "{}: left out the steps without a span in this run, such as {}",
                self.name,
                missing.join(", ")
            );
        }
        Ok(graph)
    }
}
