//! The plain call graph of a source, reduced until it is legible.

use anyhow::{Result, bail};
use raftlens_callgraph::internal::recipe::Recipe;
use raftlens_render::internal::fitted_font_size;
use raftlens_viz::FlowGraph;
use raftlens_viz::from_source::{FlowOptions, SourceModel, callers_graph, flow_graph};

use crate::output::note;

/// Default depth of the plain call graph, and the depth down to which it is reduced to stay legible.
const DEFAULT_DEPTH: usize = 6;
const MIN_DEPTH: usize = 2;
/// Smallest font size that is legible without zooming, in points.
pub(super) const MIN_FONT_SIZE: f64 = 9.0;
/// Fewest nodes to which the plain call graph is reduced to stay legible.
const MIN_NODES: usize = 10;
/// Default node limit of the plain call graph.
pub(super) const DEFAULT_MAX_NODES: usize = 150;

/// Returns the plain call graph, as deep as stays legible unless a limit was given.
pub(super) fn graph(recipe: &Recipe, model: &SourceModel) -> Result<FlowGraph> {
    // The call graph knows no re-exports.
    let defined = |name: &String| match Vec::from_iter(model.definitions(name)).as_slice() {
        [only] => only.clone(),
        _ => name.clone(),
    };
    let read = model.graph();
    let mut options = FlowOptions {
        title: super::title(recipe),
        root: recipe.root.as_ref().map(defined),
        depth: recipe.depth.unwrap_or(DEFAULT_DEPTH),
        most: recipe.max_nodes.unwrap_or(DEFAULT_MAX_NODES),
    };
    let drawn = |options: &FlowOptions| match &recipe.to {
        None => flow_graph(read, options),
        Some(to) => callers_graph(read, &defined(to), options),
    };
    let mut graph = drawn(&options)?;
    let is_part = options.root.is_some() || recipe.to.is_some();
    if is_part && recipe.depth.is_none() && recipe.max_nodes.is_none() {
        while options.depth > MIN_DEPTH && fitted_font_size(&graph)? < MIN_FONT_SIZE {
            options.depth -= 1;
            graph = drawn(&options)?;
        }
        if options.depth < DEFAULT_DEPTH {
            let depth = options.depth;
            note!("drawn to depth {depth}, to stay legible (--depth {DEFAULT_DEPTH} shows more)");
        }
    }
    if !is_part && !recipe.all_calls && recipe.depth.is_none() && recipe.max_nodes.is_none() {
        let all = graph.node_count();
        while graph.node_count() > MIN_NODES && fitted_font_size(&graph)? < MIN_FONT_SIZE {
            options.most = graph.node_count() * 4 / 5;
            graph = drawn(&options)?;
        }
        if graph.node_count() < all {
            note!(
                "the {} functions with the most calls are drawn, to stay legible (--max-nodes shows more)",
                graph.node_count()
            );
        }
    }
    if graph.edge_count() == 0 {
        let hint = "without --all-calls, macro bodies and hand-offs are followed too";
        match (&recipe.root, &recipe.to) {
            (Some(root), Some(to)) => {
                bail!("no chain of direct calls leads from {root} to {to}; {hint}")
            }
            (None, Some(to)) => note!("no function calls {to} directly; {hint}"),
            (Some(root), None) => {
                note!("{root} calls no function of this source directly; {hint}")
            }
            (None, None) => {}
        }
    }
    Ok(graph)
}
