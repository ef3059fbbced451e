//! The only module that knows graphviz-rust: DOT statements and their printer.

use graphviz_rust::dot_structures::{
    Attribute, Edge, EdgeTy, Graph, GraphAttributes, Id, Node, NodeId, Port, Stmt, Subgraph, Vertex,
};
use graphviz_rust::printer::{DotPrinter, PrinterContext};

use super::escape::quoted;

pub(crate) use graphviz_rust::dot_structures as tree;

/// Attributes as key and value; values are DOT text that is already quoted.
pub(crate) type Attributes = Vec<(&'static str, String)>;

/// A node statement.
pub(crate) fn node(name: &str, attributes: Attributes) -> Stmt {
    Stmt::Node(Node::new(NodeId(escaped(name), None), list(attributes)))
}

/// An edge statement; endpoints are names with an optional port.
pub(crate) fn edge(
    from: (&str, Option<&str>),
    to: (&str, Option<&str>),
    attributes: Attributes,
) -> Stmt {
    let end = |(name, port): (&str, Option<&str>)| {
        let port = port.map(|port| Port(Some(escaped(port)), None));
        Vertex::N(NodeId(escaped(name), port))
    };
    Stmt::Edge(Edge { ty: EdgeTy::Pair(end(from), end(to)), attributes: list(attributes) })
}

/// A cluster with its contents.
pub(crate) fn cluster(name: &str, attributes: Attributes, inside: Vec<Stmt>) -> Stmt {
    let mut stmts = vec![graph_defaults(attributes)];
    stmts.extend(inside);
    Stmt::Subgraph(Subgraph { id: escaped(&format!("cluster_{name}")), stmts })
}

/// `graph[...]`, for the enclosing graph or cluster.
pub(crate) fn graph_defaults(attributes: Attributes) -> Stmt {
    Stmt::GAttribute(GraphAttributes::Graph(list(attributes)))
}

/// `node[...]`.
pub(crate) fn node_defaults(attributes: Attributes) -> Stmt {
    Stmt::GAttribute(GraphAttributes::Node(list(attributes)))
}

/// `edge[...]`.
pub(crate) fn edge_defaults(attributes: Attributes) -> Stmt {
    Stmt::GAttribute(GraphAttributes::Edge(list(attributes)))
}

/// The whole file: one statement a line.
pub(crate) fn print(name: &str, stmts: Vec<Stmt>) -> String {
    let graph = Graph::DiGraph { id: escaped(name), strict: false, stmts };
    // Edges longer than the inline size are printed as they are, so all are.
    let mut context = PrinterContext::default();
    format!("{}\n", graph.print(context.with_inline_size(0)))
}

fn escaped(text: &str) -> Id {
    Id::Escaped(quoted(text))
}

/// Passes all attributes as one. Before 0.9.7, graphviz-rust puts a comma between them, and a stored file must not
/// depend on its version.
fn list(attributes: Attributes) -> Vec<Attribute> {
    let mut attributes = attributes.into_iter();
    let Some((first_key, mut text)) = attributes.next() else { return Vec::new() };

    // Each value is quoted already, or an HTML-like label.
    for (key, value) in attributes {
        text.extend([" ", key, "=", &value]);
    }
    vec![Attribute(Id::Plain(first_key.to_owned()), Id::Plain(text))]
}
