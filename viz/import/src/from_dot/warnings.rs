//! Lints a DOT file for statements that have no effect but were probably meant to have one.

use std::collections::HashSet;
use std::rc::Rc;

use raftlens_render::internal::Flowchart;
use raftlens_render::internal::NodeId;

use super::clusters::Clusters;
use super::{html, is_true, port};
use crate::parse::{Document, Edge, Value};

/// The attributes that affect a drawing here. A name one edit away from one of them is a typo.
const SUPPORTED_ATTRIBUTES: &str = "arrowhead arrowtail bgcolor class cluster color colorscheme compound constraint \
    fillcolor fontcolor fontsize headlabel headport height label lhead ltail minlen nodesep pencolor \
    penwidth peripheries rankdir ranksep shape splines style taillabel tailport tooltip weight width xlabel";

/// Returns the warnings for a document, each once; `graph` has its nodes.
pub(super) fn find(document: &Document, clusters: &Clusters, graph: &Flowchart) -> Vec<String> {
    let mut warnings = misspelt_attributes(document);
    warnings.extend(
        all_attributes(document).filter_map(|(name, value)| unsupported_value(&name, &value)),
    );
    let rankdir = document.subgraphs[0].get("rankdir").map_or("TB", |value| &value.text);
    for subgraph in &document.subgraphs[1..] {
        let own =
            subgraph.own.iter().find(|(key, value)| &**key == "rankdir" && &*value.text != rankdir);
        if let Some((_, value)) = own {
            let name = if subgraph.is_anonymous {
                "a subgraph".to_owned()
            } else {
                format!("{:?}", subgraph.name)
            };
            warnings.push(format!(
                "rankdir={:?} in {name} is ignored, as in Graphviz: only the whole graph has a direction; \
                 {{rank=same; a; b}} puts nodes side by side",
                value.text
            ));
        }
    }
    for edge in &document.edges {
        warnings.extend(edge_warnings(document, clusters, graph, edge));
    }
    let mut seen = HashSet::new();
    warnings.retain(|warning| seen.insert(warning.clone()));
    warnings
}

fn all_attributes(document: &Document) -> impl Iterator<Item = (Rc<str>, Value)> {
    let graphs = document.subgraphs.iter().map(|subgraph| subgraph.own.clone());
    let nodes = document.nodes.iter().map(|node| node.attributes.all());
    let edges = document.edges.iter().map(|edge| edge.attributes.all());
    graphs.chain(nodes).chain(edges).flatten()
}

/// Returns the warning for a value of which only a part is drawn.
fn unsupported_value(name: &str, value: &Value) -> Option<String> {
    if value.is_html {
        let ignored = html::ignored_attribute(&value.text)?;
        return Some(format!(
            "{ignored} in an HTML label is ignored; {}",
            match ignored {
                "a list of colours" => "only the first colour is drawn",
                _ => "tables and cells are as large as their text",
            }
        ));
    }
    (name.ends_with("color") && value.text.contains(':')).then(|| {
        format!(
            "{name}={:?}: only the first colour of a list is drawn, without stripes or gradients",
            value.text
        )
    })
}

fn misspelt_attributes(document: &Document) -> Vec<String> {
    let mut seen = HashSet::new();
    let names = all_attributes(document).map(|(name, _)| name);
    let unknown = names.filter(|name| {
        seen.insert(name.clone()) && !SUPPORTED_ATTRIBUTES.split(' ').any(|known| known == &**name)
    });
    let warning = |name: Rc<str>| {
        let is_near = |known: &&str| {
            name.len().abs_diff(known.len()) <= 1 && strsim::osa_distance(&name, known) == 1
        };
        let suggestion = SUPPORTED_ATTRIBUTES.split(' ').find(is_near)?;
        // Graphviz has these too, although they are one edit from `height` and `width`.
        (!matches!(&*name, "lheight" | "lwidth"))
            .then(|| format!("unknown attribute {name:?} is ignored; did you mean {suggestion}?"))
    };
    unknown.filter_map(warning).collect()
}

fn edge_warnings(
    document: &Document,
    clusters: &Clusters,
    graph: &Flowchart,
    edge: &Edge,
) -> Vec<String> {
    let name = |node: usize| &document.nodes[node].name;
    let get = |key: &str| {
        edge.attributes.get(key).map(|value| &*value.text).filter(|text| !text.is_empty())
    };
    let is_compound = document.subgraphs[0]
        .get("compound")
        .is_some_and(|value| !value.text.is_empty() && is_true(&value.text));
    let mut warnings = Vec::new();
    for (end, other, cluster_key, port_key) in [
        (&edge.tail, &edge.head, "ltail", "tailport"),
        (&edge.head, &edge.tail, "lhead", "headport"),
    ] {
        if let Some(cluster) = get(cluster_key) {
            let reason = if !clusters.has_name(cluster) {
                Some("there is no such cluster".to_owned())
            } else if !is_compound {
                Some("it needs compound=true on the graph".to_owned())
            } else {
                let is_valid = clusters.around(cluster, end.node, other.node).is_some();
                (!is_valid).then(|| {
                    format!(
                        "the cluster must contain {:?} and not {:?}",
                        name(end.node),
                        name(other.node)
                    )
                })
            };
            warnings.extend(
                reason.map(|reason| format!("{cluster_key}={cluster:?} is ignored: {reason}")),
            );
        }
        if let Some(raw) = end.port.as_deref().or(get(port_key)).filter(|raw| !raw.is_empty()) {
            let (field, side) = port(graph.node(NodeId::new(end.node)).authored.as_deref(), raw);
            let is_compass_point =
                !raw.contains(':') && (side.is_some() || matches!(raw, "c" | "_"));
            if field.is_none() && !is_compass_point {
                warnings.push(format!(
                    "node {:?} has no port {raw:?}; the edge attaches to the whole node",
                    name(end.node)
                ));
            }
        }
    }
    warnings
}

#[cfg(test)]
mod tests {

    #[test]
    fn colour_lists_and_cell_sizes_are_reported() {
        let rows = [
            (r#"a -> b [color="red:blue"]"#, Some("color=\"red:blue\": only the first colour")),
            (
                r#"a [label=<<table><tr><TD HEIGHT="3"></TD></tr></table>>]"#,
                Some("height in an HTML label"),
            ),
            (
                r#"a [label=<<table bgcolor="red:blue"><tr><td/></tr></table>>]"#,
                Some("a list of colours"),
            ),
            (r#"a [color=red height=2 label=<height="3">]"#, None),
        ];
        for (statement, expected) in rows {
            let dot = format!("digraph {{ {statement} }}");
            let warnings = crate::from_dot::read_dot(dot.as_bytes(), &Default::default())
                .unwrap()
                .warnings()
                .to_vec();
            assert_eq!(warnings.len(), usize::from(expected.is_some()), "{warnings:?}");
            assert!(expected.is_none_or(|start| warnings[0].starts_with(start)), "{warnings:?}");
        }
    }
}
