//! `FlowGraph`: the chart of `raftlens-render`, with the constructors that need spans or a reader.

use std::ops::{Deref, DerefMut};

use raftlens_import::internal::from_dot::{DotOptions, read_dot};
use raftlens_import::internal::parse::DotError;
use raftlens_render::internal::{
    DrawError, DrawOptions, EdgeId, FlowEdge, FlowNode, Flowchart, NodeId,
};

/// A graph of nodes and edges with their measurements.
///
/// It dereferences to a [`Flowchart`], which has the fields, and the methods for nodes and edges.
#[derive(Clone, Debug, Default)]
pub struct FlowGraph(Flowchart);

impl FlowGraph {
    /// An empty graph.
    pub fn new(title: impl Into<String>) -> FlowGraph {
        FlowGraph(Flowchart::new(title))
    }

    /// Reads a hand-written DOT file, expanding any macros.
    ///
    /// A node is identified by its name in the file, and a cluster by the names of its enclosing
    /// subgraphs. The nodes, edges and clusters are the same as in Graphviz.
    ///
    /// ```
    /// # use raftlens_graph as raftlens_viz;
    /// use raftlens_viz::{FlowGraph, draw};
    ///
    /// let graph = FlowGraph::from_dot(b"digraph { checkout -> pay }", &Default::default())?;
    /// assert_eq!((graph.node_count(), graph.edge_count()), (2, 1));
    /// assert!(draw(&graph, &Default::default())?.contains("checkout"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if `bytes` is not valid DOT. The error has the file, line, column and expected input.
    pub fn from_dot(bytes: &[u8], options: &DotOptions) -> Result<FlowGraph, DotError> {
        read_dot(bytes, options).map(FlowGraph)
    }

    /// Returns the subgraph induced by the nodes that `keep` accepts, in the same order.
    pub fn select(&self, keep: impl FnMut(&FlowNode) -> bool) -> FlowGraph {
        FlowGraph(self.0.select(keep))
    }
}

// Through `DerefMut`, an argument could not borrow the graph, as in `graph.add_edge(graph.find(..)?, ..)`.
impl FlowGraph {
    /// See [`Flowchart::add_node`].
    pub fn add_node(&mut self, node: FlowNode) -> NodeId {
        self.0.add_node(node)
    }

    /// See [`Flowchart::add_edge`].
    pub fn add_edge(&mut self, from: NodeId, to: NodeId, edge: FlowEdge) -> EdgeId {
        self.0.add_edge(from, to, edge)
    }

    /// See [`Flowchart::add_parallel_edge`].
    pub fn add_parallel_edge(&mut self, from: NodeId, to: NodeId, edge: FlowEdge) -> EdgeId {
        self.0.add_parallel_edge(from, to, edge)
    }

    /// See [`Flowchart::add_failures`].
    pub fn add_failures(&mut self, id: NodeId, count: u64) {
        self.0.add_failures(id, count);
    }

    /// See [`Flowchart::add_edge_failures`].
    pub fn add_edge_failures(&mut self, id: EdgeId, count: u64) {
        self.0.add_edge_failures(id, count);
    }
}

impl From<Flowchart> for FlowGraph {
    fn from(chart: Flowchart) -> FlowGraph {
        FlowGraph(chart)
    }
}

impl Deref for FlowGraph {
    type Target = Flowchart;

    fn deref(&self) -> &Flowchart {
        &self.0
    }
}

impl DerefMut for FlowGraph {
    fn deref_mut(&mut self) -> &mut Flowchart {
        &mut self.0
    }
}

/// Renders `graph` as SVG, DOT, Mermaid or JSON text. The output is deterministic.
///
/// # Errors
/// Fails if layout fails: `dot` is requested but missing, or the engine cannot handle the graph.
pub fn draw(graph: &FlowGraph, options: &DrawOptions) -> Result<String, DrawError> {
    raftlens_render::internal::draw(graph, options)
}
