//! Builds the statements of graphviz-rust's graph, and prints that.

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

/// A directed graph.
pub(crate) fn digraph(name: &str, stmts: Vec<Stmt>) -> Graph {
    Graph::DiGraph { id: escaped(name), strict: false, stmts }
}

/// The whole file: one statement a line.
pub(crate) fn print(mut graph: Graph) -> String {
    let (Graph::DiGraph { stmts, .. } | Graph::Graph { stmts, .. }) = &mut graph;
    stmts.iter_mut().for_each(join_attributes);

    // Edges longer than the inline size are printed as they are, so all are.
    let mut context = PrinterContext::default();
    format!("{}\n", graph.print(context.with_inline_size(0)))
}

fn escaped(text: &str) -> Id {
    Id::Escaped(quoted(text))
}

/// Returns the ID that some DOT text is.
pub(crate) fn id(text: String) -> Id {
    match text.chars().next() {
        Some('"') => Id::Escaped(text),
        Some('<') => Id::Html(text),
        _ => Id::Plain(text),
    }
}

fn list(attributes: Attributes) -> Vec<Attribute> {
    let attribute = |(key, value): (&str, String)| Attribute(Id::Plain(key.to_owned()), id(value));
    attributes.into_iter().map(attribute).collect()
}

/// Makes the attributes of a statement one. Before 0.9.7, graphviz-rust prints a comma between them, and a stored
/// file must not depend on its version.
fn join_attributes(statement: &mut Stmt) {
    let attributes = match statement {
        Stmt::Node(Node { attributes, .. })
        | Stmt::Edge(Edge { attributes, .. })
        | Stmt::GAttribute(
            GraphAttributes::Graph(attributes)
            | GraphAttributes::Node(attributes)
            | GraphAttributes::Edge(attributes),
        ) => attributes,
        Stmt::Subgraph(subgraph) => return subgraph.stmts.iter_mut().for_each(join_attributes),
        Stmt::Attribute(_) => return,
    };

    let text = |id: Id| match id {
        Id::Html(text) | Id::Escaped(text) | Id::Plain(text) | Id::Anonymous(text) => text,
    };
    let mut all = std::mem::take(attributes).into_iter();
    let Some(Attribute(first_key, first_value)) = all.next() else { return };
    let mut joined = text(first_value);
    for Attribute(key, value) in all {
        joined.extend([" ", &text(key), "=", &text(value)]);
    }
    attributes.push(Attribute(first_key, Id::Plain(joined)));
}
