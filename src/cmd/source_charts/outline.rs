//! The call tree of a recipe as JSON: what the editor shows, and what `draw --outline --json` prints.

use std::collections::HashSet;

use anyhow::{Result, bail};
use raftlens_callgraph::internal::recipe::Recipe;
use raftlens_graph::internal::picker::{CallOutline, OutlineStep};
use raftlens_viz::internal::with_span_outline;
use serde::Serialize;
use serde_json::json;

use super::Loader;
use crate::cmd::Usage;
use crate::input::chart_spans::ChartSpans;
use crate::output;

/// A step of the tree. The rows are in pre-order, since a nested form would be as deep as the calls.
#[derive(Serialize)]
pub(crate) struct Row {
    /// Its position among the roots, and then among the callees of each step on the way.
    pub(crate) path: Vec<usize>,
    #[serde(flatten)]
    pub(crate) step: OutlineStep,
    /// Whether its callees follow.
    pub(crate) is_expanded: bool,
}

/// Lists the roots, and the callees of each step that `is_open`.
pub(crate) fn rows(
    outline: &dyn CallOutline,
    mut is_open: impl FnMut(&[usize], &OutlineStep) -> bool,
) -> Vec<Row> {
    let callees = |caller: &[usize]| {
        let steps = outline.callees(caller).into_iter().enumerate().rev();
        Vec::from_iter(steps.map(|(position, step)| ([caller, &[position]].concat(), step)))
    };

    let (mut rows, mut stack) = (Vec::new(), callees(&[]));
    while let Some((path, step)) = stack.pop() {
        let is_expanded = step.has_callees && is_open(&path, &step);
        if is_expanded {
            stack.extend(callees(&path));
        }
        rows.push(Row { path, step, is_expanded });
    }
    rows
}

impl Loader<'_> {
    /// Fails if the chart of a recipe is no tree of calls.
    pub(crate) fn check_has_outline(recipe: &Recipe) -> Result<()> {
        let reason = if recipe.is_of_spans() && recipe.edits().is_folded {
            "a chart with one node per operation has no call tree; draw it without --style map or --all-calls"
        } else if !recipe.is_call_flow()
            || recipe.root.is_none() && recipe.to.is_some() && !recipe.is_of_spans()
        {
            "only a call flow that starts at a function has a call tree; add --root, without --by or --all-calls"
        } else {
            return Ok(());
        };
        bail!(Usage(reason.to_owned()))
    }

    /// Calls `visit` with the call tree of a recipe.
    pub(crate) fn with_outline<T>(
        &mut self,
        recipe: &Recipe,
        visit: impl FnOnce(&dyn CallOutline) -> T,
    ) -> Result<T> {
        Loader::check_has_outline(recipe)?;
        if !recipe.is_of_spans() {
            let options = self.options(recipe)?;
            return Ok(self.model(recipe)?.with_outline(&options, visit)?);
        }

        let options = super::span_options(recipe, self.span_source(recipe)?);
        let ChartSpans { traces, analysis } = self.spans(recipe)?;
        Ok(with_span_outline(traces, analysis.as_ref(), &options, visit)?)
    }

    /// Prints the call tree with the name of each step. It has the callees of the drawn steps, or with `depth`
    /// those of each function down to that depth, once.
    pub(crate) fn print_outline_as_json(&mut self, recipe: &Recipe) -> Result<()> {
        #[derive(Serialize)]
        struct NamedRow {
            name: Option<String>,
            #[serde(flatten)]
            row: Row,
        }

        self.read_inputs(recipe)?;
        let steps = self.with_outline(recipe, |outline| {
            let mut opened = HashSet::new();
            let rows = rows(outline, |path, step| {
                let Some(depth) = recipe.depth else { return step.is_open };
                let function = step.definition.as_ref().filter(|_| !recipe.is_of_spans());
                path.len() <= depth
                    && function.is_none_or(|it| opened.insert((it.file.clone(), it.line)))
            });
            Vec::from_iter(
                rows.into_iter().map(|row| NamedRow { name: outline.name(&row.path), row }),
            )
        })?;
        output::pretty_json(&json!({ "steps": steps }));
        Ok(())
    }
}
