//! The clusters of a map: one for each owner, and those that an author asks for.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_render::internal::{CLUSTER_SIZE, wrap_between_names};
use raftlens_source::internal::naming;
use raftlens_source::internal::outline::NameId;

use super::{Nodes, TEXT_WIDTH};
use crate::call_flow::program::{External, ProgramNode};
use crate::call_flow::render::Renderer;
use crate::call_flow::unfold::UnfoldCluster;

/// Most lines of the condition of a branch.
const TITLE_LINES: usize = 4;

impl Renderer<'_, '_> {
    /// Returns the type or the module that a node belongs to.
    pub(super) fn owner(&self, node: &ProgramNode) -> Option<String> {
        let model = self.program.model;
        match node {
            ProgramNode::Field(id) => Some(self.type_cluster(model.outlines.fields.get(id)?.owner)),
            // Two locks or lists have their type in common by chance.
            ProgramNode::Boundary(External { owner, .. }) => {
                owner.clone().filter(|owner| !naming::is_plain_std(owner))
            }
            ProgramNode::Data(_) | ProgramNode::Returned(..) | ProgramNode::Gap(..) => None,
            _ => {
                let function = node.function().or(node.body().map(|(function, _)| function))?;
                let declared = &model.graph.functions[function];
                if declared.name.contains("::") {
                    return declared.owner.last().cloned();
                }

                // The root module may be named after its directory, which differs between checkouts.
                declared.module.rsplit_once("::").map(|(_, module)| module.to_owned())
            }
        }
    }

    /// Returns the cluster of a type. Where types share a name, it is that of the type's methods, or else
    /// has the name of its file.
    fn type_cluster(&self, id: NameId) -> String {
        let model = self.program.model;
        let own = &model.graph.names[id];
        let namesakes = model.graph.names.iter().filter(|other| other.name == own.name);
        if namesakes.count() == 1 {
            return own.name.clone();
        }

        let mut functions = model.outlines.functions.iter().zip(&model.graph.functions);
        let of_methods = functions.find_map(|(outline, function)| {
            let owner = function.owner.last()?;
            (outline.self_type == Some(id) && owner.ends_with(&own.name)).then(|| owner.clone())
        });
        of_methods.unwrap_or_else(|| {
            let path = own.file.trim_end_matches(".rs").trim_end_matches("/mod");
            format!("{}::{}", path.rsplit('/').next().unwrap_or(path), own.name)
        })
    }

    /// Returns the path of clusters around each node, and records their titles.
    pub(super) fn cluster_paths(&mut self, nodes: &Nodes) -> Vec<Vec<String>> {
        let mut paths: Vec<Vec<String>> =
            nodes.all.iter().map(|members| Vec::from_iter(self.owner(&members.node))).collect();
        self.place_unowned(nodes, &mut paths);

        // A node is in the first cluster that any of its calls is in.
        let mut clusters: BTreeMap<&UnfoldCluster, Vec<usize>> = BTreeMap::new();
        for (position, members) in nodes.all.iter().enumerate() {
            let own = members.calls.iter().filter_map(|call| self.tree.clusters.get(call)).min();
            own.into_iter().for_each(|cluster| clusters.entry(cluster).or_default().push(position));
        }

        for (cluster, members) in clusters {
            let path = self.authored_path(cluster, &members, &paths);
            members.into_iter().for_each(|position| paths[position].clone_from(&path));
        }
        paths
    }

    /// Puts a record beside the methods of its type. Any other node without an owner joins its callers, if
    /// they are in one cluster, so that its edges stay short.
    fn place_unowned(&self, nodes: &Nodes, paths: &mut [Vec<String>]) {
        for (position, members) in nodes.all.iter().enumerate() {
            // A function of the root module would seem to be in the module of its caller.
            if !paths[position].is_empty() || members.node.function().is_some() {
                continue;
            }

            let own_type = match members.node {
                ProgramNode::Data(id) => Some(vec![self.type_cluster(id)]),
                _ => None,
            };
            let parents = members.calls.iter().filter_map(|call| self.tree.calls[*call].parent);
            let mut around: BTreeSet<Vec<String>> =
                parents.map(|parent| paths[nodes.of_call[parent]].clone()).collect();

            if let Some(own_type) = own_type.filter(|own| paths.contains(own)) {
                paths[position] = own_type;
            } else if around.len() == 1 {
                paths[position] = around.pop_first().unwrap_or_default();
            }
        }
    }

    /// Returns the path of a group or a branch. It lies within an owner, if it is a part of that owner.
    fn authored_path(
        &mut self,
        cluster: &UnfoldCluster,
        members: &[usize],
        paths: &[Vec<String>],
    ) -> Vec<String> {
        let (mut path, title, name) = match cluster {
            UnfoldCluster::Branch((function, _), condition) => {
                let caller = ProgramNode::Function(*function);
                let name = format!("{condition} (in {})", self.program.name(&caller));
                (Vec::from_iter(self.owner(&caller)), condition, name)
            }
            // A group with the name of an owner adds to that owner's cluster.
            UnfoldCluster::Group(title) if paths.iter().any(|path| path.first() == Some(title)) => {
                return vec![title.clone()];
            }
            UnfoldCluster::Group(title) => {
                let first = &paths[members[0]];
                let is_part = members.iter().all(|member| paths[*member] == *first)
                    && paths.iter().filter(|path| path.first() == first.first()).count()
                        > members.len();
                let owner = if is_part { first.clone() } else { Vec::new() };
                (owner, title, format!("{title} (group)"))
            }
        };
        path.push(name);

        let lines = wrap_between_names(title, CLUSTER_SIZE, TEXT_WIDTH, TITLE_LINES)
            .into_iter()
            .map(|line| line.text);
        let annotations = &mut self.graph.annotations;
        annotations.cluster_titles.insert(path.clone(), lines.collect::<Vec<_>>().join("\n"));
        annotations.groups.extend(matches!(cluster, UnfoldCluster::Group(_)).then(|| path.clone()));
        path
    }
}
