//! Determines which subgraphs are clusters and assigns each node to its cluster.

use std::collections::{HashMap, HashSet};

use raftlens_render::internal::{AuthoredCluster, TextLine};

use super::label::{self, Substitutions};
use super::{attributes, html, style};
use crate::parse::{Document, Subgraph, Value};

/// The clusters of a document.
pub(crate) struct Clusters {
    // For each subgraph, the subgraph index of the cluster that it is or belongs to; zero for none.
    around: Vec<usize>,
    // For each subgraph that is a cluster, the names from the outermost one to it.
    paths: HashMap<usize, Vec<String>>,
    // For each node its innermost cluster; zero is none.
    node_clusters: Vec<usize>,
    by_name: HashMap<String, usize>,
}

impl Clusters {
    /// Visits the subgraphs in file order. A node in several sibling clusters belongs to the first,
    /// as in Graphviz.
    pub(crate) fn new(document: &Document) -> Clusters {
        let count = document.subgraphs.len();
        let mut clusters = Clusters {
            around: vec![0; count],
            paths: HashMap::new(),
            node_clusters: vec![0; document.nodes.len()],
            by_name: HashMap::new(),
        };
        let mut taken: HashSet<Vec<String>> = HashSet::new();
        let mut stack: Vec<usize> = document.subgraphs[0].children.iter().rev().copied().collect();
        while let Some(index) = stack.pop() {
            let subgraph = &document.subgraphs[index];
            let outer = clusters.around[subgraph.parent];
            clusters.around[index] = outer;
            if is_cluster(subgraph) {
                clusters.around[index] = index;
                let mut path = clusters.paths.get(&outer).cloned().unwrap_or_default();
                path.push(subgraph.name.to_string());
                // Same-named clusters in different subgraphs are distinct.
                while !taken.insert(path.clone()) {
                    path.iter_mut().next_back().into_iter().for_each(|name| name.push('\''));
                }
                clusters.paths.insert(index, path);
                clusters.by_name.entry(subgraph.name.to_string()).or_insert(index);
                for node in document.members(index) {
                    if clusters.node_clusters[node] == outer {
                        clusters.node_clusters[node] = index;
                    }
                }
            }
            stack.extend(subgraph.children.iter().rev());
        }
        clusters
    }

    pub(crate) fn is_cluster(&self, subgraph: usize) -> bool {
        self.paths.contains_key(&subgraph)
    }

    /// The clusters around a node, outermost first.
    pub(crate) fn owner(&self, node: usize) -> Vec<String> {
        self.paths.get(&self.node_clusters[node]).cloned().unwrap_or_default()
    }

    /// The clusters around a node as indices of subgraphs, outermost first.
    pub(crate) fn ancestors(&self, document: &Document, node: usize) -> Vec<usize> {
        let mut ancestors = Vec::new();
        let mut next = self.node_clusters[node];
        while next != 0 {
            ancestors.push(next);
            next = self.around[document.subgraphs[next].parent];
        }
        ancestors.reverse();
        ancestors
    }

    /// Returns the path of the cluster that contains a subgraph.
    pub(crate) fn enclosing_cluster_path(&self, subgraph: usize) -> Vec<String> {
        self.paths.get(&self.around[subgraph]).cloned().unwrap_or_default()
    }

    /// Whether a cluster has this name.
    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    /// The cluster of this name, if it holds `inside` and not `outside`: what `lhead` may name.
    pub(crate) fn around(&self, name: &str, inside: usize, outside: usize) -> Option<Vec<String>> {
        let path = self.paths.get(self.by_name.get(name)?)?;
        let contains = |node: usize| {
            self.paths
                .get(&self.node_clusters[node])
                .is_some_and(|node_path| node_path.starts_with(path))
        };
        (contains(inside) && !contains(outside)).then(|| path.clone())
    }

    /// Returns the authored attributes of each cluster that contains a node.
    pub(crate) fn authored(&self, document: &Document) -> HashMap<Vec<String>, AuthoredCluster> {
        let entry = |(index, path): (&usize, &Vec<String>)| {
            let subgraph = &document.subgraphs[*index];
            let get = |name: &str| subgraph.get(name).map(|value| value.text.to_string());
            let authored = AuthoredCluster {
                attributes: attributes(&subgraph.attributes),
                title: title(subgraph),
                look: style::cluster_style(&get),
            };
            (path.clone(), authored)
        };
        let mut used = HashSet::new();
        for node in 0..self.node_clusters.len() {
            let mut next = self.node_clusters[node];
            while next != 0 && used.insert(next) {
                next = self.around[document.subgraphs[next].parent];
            }
        }
        self.paths.iter().filter(|(index, _)| used.contains(index)).map(entry).collect()
    }
}

/// Graphviz draws a border round subgraphs of such a name, or with `cluster=true`.
fn is_cluster(subgraph: &Subgraph) -> bool {
    let attribute = subgraph.own.iter().find(|(key, _)| &**key == "cluster");
    let has_attribute = attribute.is_some_and(|(_, Value { text, .. })| {
        matches!(text.to_ascii_lowercase().as_str(), "true" | "yes")
            || text.parse::<i64>().is_ok_and(|number| number != 0)
    });
    has_attribute || (subgraph.name.starts_with("cluster") && !subgraph.is_anonymous)
}

fn title(subgraph: &Subgraph) -> Vec<TextLine> {
    let names = Substitutions { graph: &subgraph.name, ..Substitutions::default() };
    match subgraph.get("label") {
        Some(value) if value.is_html => html::cells(&value.text, &names).lines,
        Some(value) => label::lines(&value.text, &names),
        None => Vec::new(),
    }
}
