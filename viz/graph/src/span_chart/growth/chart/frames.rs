//! Chooses the frames of an indented chart: around the steps of one owner, and around the calls under one
//! condition. A step outside the frame of its owner names that itself, as in `Type::method`.
//!
//! A frame is a rectangle that holds only its members. Successive nodes can always share one. To hold later
//! ones too, it needs all that lies between to stand to the right of it, and a page has the width for only a
//! few such columns. So one pass in pre-order extends each frame as far as the number of columns allows.

use std::collections::HashMap;
use std::ops::Range;

use super::ChartBuilder;
use super::condition_text::{condition_lines, condition_title};
use crate::graph::cluster::{Cluster, FramedLabel, Frames};
use crate::graph::flow_graph::NodeId;

/// Maximum number of conditions around a node. Deeper ones are labels on its edge.
const MAX_CONDITION_DEPTH: usize = 2;

/// Successive callees under one condition, with all below them.
struct FrameCondition {
    title: String,
    nodes: Range<usize>,
    /// Whether its nodes have several owners, so that it can lie in no frame of one.
    is_mixed: bool,
}

/// The nodes that could share the frame of an owner.
struct Region {
    owner: Vec<String>,
    nodes: Vec<usize>,
    /// The number of regions between a root and it.
    level: usize,
    /// Whether a later node of its owner has found no room in it.
    is_closed: bool,
    /// Whether it has the nodes that found no room in the region of their caller.
    is_continuation: bool,
}

impl ChartBuilder<'_> {
    /// Stores the frames in the graph, and removes the qualifiers that they make redundant.
    pub(super) fn add_frames(&mut self) {
        let Some(callers) = self.graph.context_callers() else { return };
        let callers = Vec::from_iter(callers.iter().map(|caller| caller.map(NodeId::index)));
        if !self.growth.edits.is_indented {
            return self.nest_frames(callers);
        }

        let mut frames = Frames {
            of_node: vec![None; callers.len()],
            columns: self.form.columns,
            ..Frames::default()
        };

        let conditions = self.shared_conditions(&callers, &mut frames);
        for region in self.regions(&callers, &conditions) {
            if self.has_frame(&region) {
                region
                    .nodes
                    .iter()
                    .for_each(|at| frames.of_node[*at] = Some(frames.clusters.len()));
                frames.clusters.push(Cluster { path: region.owner, parent: None });
            }
        }
        let is_in_owner =
            Vec::from_iter(frames.of_node.iter().map(|frame| {
                frame.is_some_and(|frame| !self.is_group(&frames.clusters[frame].path))
            }));
        self.remove_qualifiers(&callers, &is_in_owner);

        for FrameCondition { title, nodes, .. } in conditions {
            let parent = frames.of_node[nodes.start];
            let mut path = parent.map_or(Vec::new(), |outer| frames.clusters[outer].path.clone());
            path.push(title);

            frames.of_node[nodes].fill(Some(frames.clusters.len()));
            frames.conditions.push(frames.clusters.len());
            frames.clusters.push(Cluster { path, parent });
        }
        self.graph.annotations.frames = frames;
    }

    pub(super) fn owner_of(&self, node: usize) -> &[String] {
        &self.graph.node(NodeId::new(node)).owner
    }

    pub(super) fn is_group(&self, owner: &[String]) -> bool {
        self.graph.annotations.groups.iter().any(|group| group == owner)
    }

    /// Whether a node runs on another thread or task, and so leaves the frame of its type or module. It
    /// stays in its service, and in an author's group.
    pub(super) fn leaves_frame(&self, node: usize) -> bool {
        self.hand_offs.contains(&NodeId::new(node)) && !self.is_group(self.owner_of(node))
    }

    /// Finds the conditions that successive callees share, outer ones first, and shortens their labels.
    fn shared_conditions(
        &self,
        callers: &[Option<usize>],
        frames: &mut Frames,
    ) -> Vec<FrameCondition> {
        // The index after the last node below each.
        let mut ends = Vec::from_iter(1..=callers.len());
        for (node, caller) in callers.iter().enumerate().rev() {
            caller.inspect(|caller| ends[*caller] = ends[*caller].max(ends[node]));
        }

        // What no frame says yet of the condition of each node.
        let mut unsaid: Vec<&[String]> = vec![&[]; callers.len()];
        self.conditions.iter().for_each(|(id, call)| unsaid[id.index()] = &call.parts);

        let mut found: Vec<FrameCondition> = Vec::new();
        for first in 0..callers.len() {
            while let Some(part) = unsaid[first].first() {
                let around = Vec::from_iter(found.iter().filter(|it| it.nodes.contains(&first)));
                let limit = around.last().map_or(callers.len(), |outer| outer.nodes.end);

                let siblings = std::iter::successors(Some(first), |at| ends.get(*at).copied());
                let siblings = Vec::from_iter(siblings.take_while(|at| {
                    *at < limit
                        && callers[*at] == callers[first]
                        && unsaid[*at].first() == Some(part)
                        && (*at..ends[*at]).all(|inner| self.may_share_condition(first, inner))
                }));
                if siblings.len() < 2 || around.len() >= MAX_CONDITION_DEPTH {
                    break;
                }

                let mut shared = unsaid[first];
                while !siblings.iter().all(|at| unsaid[*at].starts_with(shared)) {
                    shared = &shared[..shared.len() - 1];
                }
                siblings.iter().for_each(|at| unsaid[*at] = &unsaid[*at][shared.len()..]);

                let nodes = first..ends[siblings[siblings.len() - 1]];
                let is_mixed = nodes
                    .clone()
                    .any(|at| self.owner_of(at) != self.owner_of(first) || self.leaves_frame(at));
                found.push(FrameCondition { title: condition_title(shared), nodes, is_mixed });
            }
        }

        for (id, call) in &self.conditions {
            let [whole, rest] = [&call.parts[..], unsaid[id.index()]].map(condition_lines);
            frames
                .labels
                .extend((whole != rest).then_some((call.edge, FramedLabel { whole, rest })));
        }
        found
    }

    /// Whether one condition may enclose two nodes. It must not take one out of its group or service.
    fn may_share_condition(&self, one: usize, other: usize) -> bool {
        // Shared code also runs for its other callers.
        let mut steps = self.nodes.iter().filter(|(_, node)| node.index() == other);
        if steps.any(|(step, _)| self.steps.steps[*step].callers.len() > 1) {
            return false;
        }

        let [one, other] = [one, other].map(|node| self.owner_of(node));
        one == other || !(self.has_services || self.is_group(one) || self.is_group(other))
    }

    /// Divides the nodes into regions. A node joins that of its caller, or the last one entered from there.
    fn regions(&self, callers: &[Option<usize>], conditions: &[FrameCondition]) -> Vec<Region> {
        let mut regions: Vec<Region> = Vec::new();
        let mut of_node: Vec<usize> = Vec::new();
        let mut last_entered: HashMap<Option<usize>, usize> = HashMap::new();

        for (node, caller) in callers.iter().enumerate() {
            let is_mixed = conditions.iter().any(|it| it.is_mixed && it.nodes.contains(&node));
            let owner = if is_mixed { &[] } else { self.owner_of(node) };
            let outer = caller.map(|caller| of_node[caller]);

            let own = outer.filter(|it| regions[*it].owner == owner && !self.leaves_frame(node));
            let neighbour = last_entered.get(&outer).copied().filter(|it| {
                let first = regions[*it].nodes[0];
                regions[*it].owner == owner
                    && self.leaves_frame(first) == self.leaves_frame(node)
                    && (callers[first] == *caller || self.form.columns > 1)
            });

            let mut joined = None;
            for candidate in own.into_iter().chain(neighbour) {
                if self.has_room(&regions, candidate, &of_node) {
                    joined = Some(candidate);
                    break;
                }
                regions[candidate].is_closed = true;
            }

            let region = joined.unwrap_or(regions.len());
            if joined.is_none() {
                last_entered.insert(outer, region);
                regions.push(Region {
                    owner: owner.to_vec(),
                    nodes: Vec::new(),
                    level: outer.map_or(0, |outer| regions[outer].level + 1),
                    is_closed: false,
                    is_continuation: own.is_some(),
                });
            }
            regions[region].nodes.push(node);
            of_node.push(region);
        }
        regions
    }

    /// Whether the nodes since the last one of a region fit into the columns beside it.
    fn has_room(&self, regions: &[Region], index: usize, of_node: &[usize]) -> bool {
        let Region { owner, nodes, level, is_closed, .. } = &regions[index];
        let columns = if owner.is_empty() { 1 } else { self.form.columns.max(1) };

        let mut between = of_node[nodes[nodes.len() - 1]..].iter();
        !is_closed && between.all(|other| regions[*other].level < level + columns)
    }

    /// Whether a region has only some steps of the only service. Outside its frame, the others would seem to
    /// be of another service.
    fn is_part_of_only_service(&self, region: &Region) -> bool {
        region.nodes.len() < self.graph.node_count() && self.is_only_service(&region.owner)
    }

    pub(super) fn is_only_service(&self, owner: &[String]) -> bool {
        let mut services = self.nodes.keys().map(|step| &self.steps.operation(*step).service);
        !self.has_services && services.any(|service| owner == [service.as_str()])
    }

    fn has_frame(&self, region: &Region) -> bool {
        match self.form.columns {
            _ if region.owner.is_empty() => false,
            _ if self.is_group(&region.owner) => true,
            _ if self.is_part_of_only_service(region) => false,
            0 => false,
            1 => region.nodes.len() > 1 && !region.is_continuation,
            _ => true,
        }
    }

    /// Removes the qualifier of each node whose frame names its owner, or whose caller does.
    pub(super) fn remove_qualifiers(&mut self, callers: &[Option<usize>], is_in_owner: &[bool]) {
        // Callees come first, while their callers still have their qualifiers.
        for (node, caller) in callers.iter().enumerate().rev() {
            let contexts = &self.graph.timings.contexts;
            let qualifier = |at: usize| contexts.get(&NodeId::new(at)).map(|it| &it.qualifier);
            let is_inherited =
                caller.is_some_and(|it| !is_in_owner[it] && qualifier(it) == qualifier(node));

            let id = NodeId::new(node);
            let is_in_title =
                qualifier(node).is_some_and(|it| self.graph.node(id).title.contains(it.as_str()));
            if is_in_owner[node] || is_inherited || is_in_title {
                self.graph.timings.contexts.entry(id).and_modify(|it| it.qualifier.clear());
            }
        }
    }
}
