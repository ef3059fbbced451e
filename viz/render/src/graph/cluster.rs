//! The cluster tree of a `Flowchart`, derived from the owner paths of its nodes.

use std::collections::HashMap;

use crate::graph::flow_graph::{EdgeId, Flowchart, NodeId};

/// A cluster: an owner path that contains a node or another cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// Names from the outermost owner to this one; never empty.
    pub path: Vec<String>,
    /// Index of the enclosing cluster.
    pub parent: Option<usize>,
}

/// The direct members of a cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterMembers {
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) clusters: Vec<usize>,
}

/// The frames of a tree. One cluster for all nodes of an owner would break the order of the calls.
#[derive(Clone, Debug, Default)]
pub struct Frames {
    /// Parents before children.
    pub clusters: Vec<Cluster>,
    /// The innermost frame of each node.
    pub of_node: Vec<Option<usize>>,
    /// The frames that stand for a condition or another case, in ascending order.
    pub conditions: Vec<usize>,
    /// The edges into those frames.
    pub labels: HashMap<EdgeId, FramedLabel>,
}

/// The lines of a call's condition.
#[derive(Clone, Debug)]
pub struct FramedLabel {
    /// All of it.
    pub whole: Vec<String>,
    /// The part that no frame around the call states.
    pub rest: Vec<String>,
}

impl Flowchart {
    /// Whether a cluster stands for a condition that several calls share, or for another case.
    pub(crate) fn is_condition(&self, cluster: &Cluster) -> bool {
        let Frames { clusters, conditions, .. } = &self.annotations.frames;
        conditions.iter().any(|index| clusters[*index] == *cluster)
    }

    /// Returns all clusters, parents before children, and the cluster of each node.
    pub fn clusters(&self) -> (Vec<Cluster>, Vec<Option<usize>>) {
        if let Some(frames) = self.frames() {
            return (frames.clusters.clone(), frames.of_node.clone());
        }

        let mut clusters: Vec<Cluster> = Vec::new();
        let mut by_path: HashMap<&[String], usize> = HashMap::new();
        let mut node_clusters = Vec::with_capacity(self.node_count());
        for owner in &self.first_owners {
            let is_used = self.nodes().any(|(_, node)| node.owner.first() == Some(owner));
            let path = std::slice::from_ref(owner);
            if is_used && !by_path.contains_key(path) {
                by_path.insert(path, clusters.len());
                clusters.push(Cluster { path: path.to_vec(), parent: None });
            }
        }
        for (_, node) in self.nodes() {
            let mut parent = None;
            for depth in 1..=node.owner.len() {
                let path = &node.owner[..depth];
                let index = *by_path.entry(path).or_insert_with(|| {
                    clusters.push(Cluster { path: path.to_vec(), parent });
                    clusters.len() - 1
                });
                parent = Some(index);
            }
            node_clusters.push(parent);
        }
        (clusters, node_clusters)
    }

    /// Returns the nodes and clusters directly inside each of `clusters`; the last entry is the top
    /// level. The arguments are those that [`Flowchart::clusters`] returns.
    pub(crate) fn cluster_members(
        clusters: &[Cluster],
        node_clusters: &[Option<usize>],
    ) -> Vec<ClusterMembers> {
        let top = clusters.len();
        let mut members = vec![ClusterMembers::default(); top + 1];
        for (index, cluster) in node_clusters.iter().enumerate() {
            members[cluster.unwrap_or(top)].nodes.push(NodeId::new(index));
        }
        for (index, cluster) in clusters.iter().enumerate() {
            members[cluster.parent.unwrap_or(top)].clusters.push(index);
        }
        members
    }

    /// Returns the lines of a cluster's title. Only a case has several.
    pub(crate) fn cluster_title_lines(&self, cluster: &Cluster) -> Vec<String> {
        let title = self.cluster_title(cluster);
        if !self.annotations.is_for_column() && !self.is_condition(cluster) {
            return vec![title];
        }
        title.split('\n').map(str::to_owned).collect()
    }

    /// Returns a cluster's title: the authored one, or else the owner's name.
    #[doc(hidden)]
    pub fn cluster_title(&self, cluster: &Cluster) -> String {
        let authored =
            self.authored.as_ref().and_then(|authored| authored.clusters.get(&cluster.path));
        match authored {
            Some(authored) => {
                let lines: Vec<&str> = authored.title.iter().map(|line| line.text.trim()).collect();
                let separator = if self.is_tree() { "\n" } else { " " };
                lines.join(separator).trim().to_owned()
            }
            None if cluster.parent.is_none() && cluster.path.len() > 1 && !self.is_tree() => {
                cluster.path.join(" / ")
            }
            None => {
                let title = self.annotations.cluster_titles.get(&cluster.path);
                title.or(cluster.path.last()).cloned().unwrap_or_default()
            }
        }
    }
}
