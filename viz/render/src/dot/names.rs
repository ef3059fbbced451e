//! Node and port IDs for DOT output: readable, unique and unambiguous to a parser.

use std::collections::HashSet;

use crate::graph::flow_graph::{Cluster, FlowNode, Flowchart, NodeKind};

/// Compass point names. A port with such a name would be parsed as a compass point.
const COMPASS: &[&str] = &["n", "ne", "e", "se", "s", "sw", "w", "nw", "c", "_"];

/// Maximum length of a name, in characters. Two of them, escaped, still fit a string of Graphviz.
const MAX_NAME: usize = 1_000;

/// Cuts a long name, such as an SQL statement. It is made unique afterwards.
fn start_of(name: &str) -> &str {
    name.char_indices().nth(MAX_NAME).map_or(name, |(end, _)| &name[..end])
}

/// Returns a unique name for each node: its identity, prefixed with its owner on a collision.
pub(crate) fn node_names(graph: &Flowchart) -> Vec<String> {
    let mut taken = HashSet::new();
    let mut names = Vec::with_capacity(graph.node_count());
    for (_, node) in graph.nodes() {
        // A name from a DOT file is preserved, even if empty.
        let is_unnamed = node.identity.is_empty() && node.authored.is_none();
        let identity = if is_unnamed { "unnamed" } else { &node.identity };
        let (identity, owner) = match node.authored {
            Some(_) => (identity, node.owner.join("/")),
            None => (start_of(identity), start_of(&node.owner.join("/")).to_owned()),
        };
        let mut name = identity.to_owned();
        let mut attempt = 1;
        while taken.contains(&name) {
            let number = if attempt == 1 { String::new() } else { format!(" {attempt}") };
            name = format!("{owner}/{identity}{number}");
            attempt += 1;
        }
        taken.insert(name.clone());
        names.push(name);
    }
    names
}

/// Returns a unique name for each cluster, based on its path. Service names may contain slashes,
/// and Graphviz merges clusters with the same name.
pub(super) fn cluster_names(clusters: &[Cluster]) -> Vec<String> {
    let mut taken = HashSet::new();
    let mut names = Vec::with_capacity(clusters.len());
    for cluster in clusters {
        let mut name = start_of(&cluster.path.join("/")).to_owned();
        while !taken.insert(name.clone()) {
            name.push('_');
        }
        names.push(name);
    }
    names
}

/// The port names of a record's fields, in their order.
pub(crate) fn port_names(node: &FlowNode) -> Vec<String> {
    let NodeKind::Struct { fields } = &node.kind else { return Vec::new() };
    let mut taken = HashSet::new();
    let mut names = Vec::with_capacity(fields.len());
    for (index, field) in fields.iter().enumerate() {
        let is_identifier_char = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let usable = !field.is_empty()
            && field.chars().all(is_identifier_char)
            && !COMPASS.contains(&field.as_str());
        let mut name = if usable { field.clone() } else { format!("field_{index}") };
        while !taken.insert(name.clone()) {
            name.push('_');
        }
        names.push(name);
    }
    names
}

/// Returns the DOT name of the port that an edge refers to.
pub(super) fn port_name(node: &FlowNode, field: Option<&str>) -> Option<String> {
    let NodeKind::Struct { fields } = &node.kind else { return None };
    let at = fields.iter().position(|name| Some(name.as_str()) == field)?;
    port_names(node).into_iter().nth(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_for_any_owner_names() {
        let cluster = |path: &[&str]| Cluster {
            path: path.iter().map(|part| (*part).to_owned()).collect(),
            parent: None,
        };
        let clusters = [cluster(&["a/b"]), cluster(&["a"]), cluster(&["a", "b"])];
        assert_eq!(cluster_names(&clusters), ["a/b", "a", "a/b_"]);
        let mut graph = Flowchart::new("names");
        for owner in ["x", "y", "y "] {
            let owner = vec![owner.to_owned()];
            graph.add_node(FlowNode { identity: "f".to_owned(), owner, ..FlowNode::default() });
        }
        assert_eq!(node_names(&graph), ["f", "y/f", "y /f"]);
    }

    #[test]
    fn ports_are_identifiers_and_not_compass_points() {
        let fields = ["term", "n", "a b", "term", ""].map(str::to_owned).to_vec();
        let record = FlowNode { kind: NodeKind::Struct { fields }, ..FlowNode::default() };
        assert_eq!(port_names(&record), ["term", "field_1", "field_2", "term_", "field_4"]);
        assert_eq!(port_name(&record, Some("a b")).as_deref(), Some("field_2"));
        assert_eq!(port_name(&record, Some("none")), None);
    }
}
