//! The interface of a layout engine, and the limits of its input.

use thiserror::Error;

use super::geometry::{Placed, Size, SizedGraph, SizedPort};

/// Maximum width or height of a node or label, in points.
const MAX_SIDE: f64 = 100_000.0;

/// A layout engine for left-to-right graphs.
pub trait Layout {
    /// The name that `--layout` takes.
    fn name(&self) -> &'static str;

    /// Lays out `graph`.
    ///
    /// # Errors
    /// Fails if the graph is inconsistent, or the engine is missing or fails.
    fn place(&self, graph: &SizedGraph) -> Result<Placed, LayoutError>;
}

/// Maximum number of nodes and edges passed to an engine.
const MAX_NODES: usize = 250_000;
const MAX_EDGES: usize = 500_000;

/// A layout failure.
#[derive(Debug, Error)]
pub enum LayoutError {
    /// A size is NaN, not positive, or too large.
    #[error(
        "{what} {index} has size {width} x {height}: width and height must be from 0 to 100000 points"
    )]
    BadSize {
        /// `node`, `port of node`, `cluster title` or `label of edge`.
        what: &'static str,
        /// Its index.
        index: usize,
        /// Its width.
        width: f64,
        /// Its height.
        height: f64,
    },
    /// The graph is too large to lay out within minutes.
    #[error(
        "{boxes} nodes and {arrows} edges exceed the layout limits ({MAX_NODES} and \
         {MAX_EDGES}): draw part of the graph, or write it as DOT"
    )]
    TooLarge {
        /// Number of nodes.
        boxes: usize,
        /// Number of edges.
        arrows: usize,
    },
    /// An index is out of range, or a cluster contains itself.
    #[error(
        "{what} {index} refers to {refers_to}, which does not exist or does not come before it"
    )]
    BadReference {
        /// The kind of element that holds the reference.
        what: &'static str,
        /// Its index.
        index: usize,
        /// The target of the reference.
        refers_to: String,
    },
    /// Graphviz was requested but is not installed.
    #[error("`dot` is not on the PATH: install Graphviz, or draw with `--layout embedded`")]
    DotNotInstalled,
    /// Graphviz is installed but failed.
    #[error("`dot` failed: {reason}")]
    DotFailed {
        /// The error message from Graphviz or the OS.
        reason: String,
    },
    /// The embedded engine failed on this graph.
    #[error("the embedded layout failed on {boxes} nodes and {arrows} edges: {reason}")]
    EmbeddedFailed {
        /// Number of nodes.
        boxes: usize,
        /// Number of edges.
        arrows: usize,
        /// The error message.
        reason: String,
    },
}

/// Rejects graphs that no engine could lay out.
pub fn validate(graph: &SizedGraph) -> Result<(), LayoutError> {
    let (nodes, edges) = (graph.nodes.len(), graph.edges.len());
    if nodes > MAX_NODES || edges > MAX_EDGES {
        return Err(LayoutError::TooLarge { boxes: nodes, arrows: edges });
    }
    for (index, cluster) in graph.clusters.iter().enumerate() {
        check_size("cluster title", index, cluster.title)?;
        // Allow only smaller indices, so that a cluster cannot contain itself.
        check_reference("cluster", index, "cluster", cluster.parent, index)?;
    }
    for (index, sized) in graph.nodes.iter().enumerate() {
        check_size("node", index, sized.size)?;
        check_reference("node", index, "cluster", sized.cluster, graph.clusters.len())?;
        if let Some(y) = sized.anchor {
            check_size("port of node", index, Size { width: 0.0, height: y })?;
        }
        for SizedPort { area, .. } in &sized.ports {
            check_size("port of node", index, Size { width: area.x, height: area.y })?;
            check_size("port of node", index, Size { width: area.width, height: area.height })?;
        }
    }
    for (index, edge) in graph.edges.iter().enumerate() {
        check_size("label of edge", index, edge.label.unwrap_or_default())?;
        for cluster in [edge.hints.from_cluster, edge.hints.to_cluster] {
            check_reference("edge", index, "cluster", cluster, graph.clusters.len())?;
        }
        for (end, port) in [(edge.from, edge.from_port), (edge.to, edge.to_port)] {
            check_reference("edge", index, "node", Some(end), graph.nodes.len())?;
            check_reference("edge", index, "port", port, graph.nodes[end].ports.len())?;
        }
    }
    for (index, (_, group)) in graph.hints.ranks.iter().enumerate() {
        for member in group {
            check_reference("rank group", index, "node", Some(*member), graph.nodes.len())?;
        }
    }
    Ok(())
}

fn check_size(what: &'static str, index: usize, size: Size) -> Result<(), LayoutError> {
    let good = |side: f64| (0.0..=MAX_SIDE).contains(&side);
    if good(size.width) && good(size.height) {
        return Ok(());
    }
    Err(LayoutError::BadSize { what, index, width: size.width, height: size.height })
}

fn check_reference(
    what: &'static str,
    index: usize,
    to: &'static str,
    reference: Option<usize>,
    limit: usize,
) -> Result<(), LayoutError> {
    match reference {
        Some(found) if found >= limit => {
            Err(LayoutError::BadReference { what, index, refers_to: format!("{to} {found}") })
        }
        Some(_) | None => Ok(()),
    }
}
