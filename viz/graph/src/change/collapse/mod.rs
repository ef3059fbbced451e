//! Collapses a graph until it fits a screen. Important nodes are retained; the others become a few
//! group nodes that show their member count, call count and time.
//!
//! The finding, the path to it and the stages of a Raft read always stay. The other retained nodes are those with the most time and the most errors or, in a chart without
//! measurements, those closest to the entry points. The rest are grouped by service, or by caller
//! if one service owns nearly all of them. Nothing is dropped: a group lists its [members](Fold).

mod build;
mod select;

use thiserror::Error;

pub use crate::graph::collapsed_group::{CollapsedGroup, GroupMember};
use crate::graph::flow_graph::FlowGraph;
use crate::input::from_trace::similar_names;

/// Default node limit: the number of nodes that are legible on a laptop without zooming.
pub const DEFAULT_MAX_NODES: usize = 40;

/// Options for collapsing a graph.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CollapseOptions {
    /// Maximum number of nodes, including collapsed groups; defaults to [`DEFAULT_MAX_NODES`].
    pub boxes_max: usize,
    /// Maximum call depth of a retained node, from the chart's entry points.
    pub depth_max: Option<usize>,
    /// Names to expand fully: a collapsed group, a service, or a node with its callees.
    pub open: Vec<String>,
}

impl Default for CollapseOptions {
    fn default() -> Self {
        CollapseOptions { boxes_max: DEFAULT_MAX_NODES, depth_max: None, open: Vec::new() }
    }
}

/// Error: a name to expand matches nothing.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("no collapsed group, service or node is named {name:?}; similar names: {}", near.join(", "))]
pub struct ExpandError {
    /// The requested name.
    pub name: String,
    /// Similar names, best match first.
    pub near: Vec<String>,
}

impl FlowGraph {
    /// Collapses the graph to the node limit in `options`. A graph within the limit is unchanged.
    ///
    /// # Errors
    /// Fails if a name to expand matches nothing.
    pub fn collapsed(&self, options: &CollapseOptions) -> Result<FlowGraph, ExpandError> {
        let is_expanded = select::expanded_nodes(self, &options.open).map_err(|name| {
            let names = self.nodes().flat_map(|(_, node)| {
                node.owner.first().map(String::as_str).into_iter().chain([node.identity.as_str()])
            });
            ExpandError { name: name.to_owned(), near: similar_names(name, names) }
        })?;
        if self.node_count() <= options.boxes_max && options.depth_max.is_none() {
            return Ok(self.clone());
        }
        Ok(build::build(self, &select::groups(self, options, &is_expanded)))
    }
}

#[cfg(test)]
mod tests;
