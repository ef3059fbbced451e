//! Builds the tree of the drawn calls with its blocks and owners, and removes from the nodes what its frames say.

use raftlens_render::internal::NodeId;

use super::ChartBuilder;
use super::blocks::{FIRST_BRANCH, REPEATS};
use crate::call_tree::frames::no_frame_around;
use crate::call_tree::frames::{CallTree, Element, TreeNode};

/// Maximum length of a name with its module, in characters: one line of a column.
const MAX_QUALIFIED: usize = 21;

impl ChartBuilder<'_> {
    /// Stores the frames in the graph.
    pub(super) fn add_frames(&mut self) {
        let Some(callers) = self.graph.context_callers() else { return };
        let mut tree = CallTree::default();
        let mut callees = vec![Vec::new(); callers.len()];
        for ((node, _), caller) in self.graph.nodes().zip(&callers) {
            match caller {
                Some(caller) => callees[caller.index()].push(node),
                None => tree.roots.push(Element::Call(node)),
            }
        }

        for (node, callees) in (0..).map(NodeId::new).zip(callees) {
            let body = self.cases(self.calling_steps.get(&node).copied(), &callees);
            tree.nodes.push(TreeNode { body, ..self.tree_node(node) });
        }

        self.add_concurrency_notes();
        let is_in_owner = tree.add_frames(&mut self.graph);
        self.remove_qualifiers(&callers, &is_in_owner);
        self.explain_frames();
    }

    fn tree_node(&self, node: NodeId) -> TreeNode {
        let owner = &self.graph.node(node).owner;
        let is_group = self.graph.annotations.groups.contains(owner);
        let arrivals = self.only_calls.get(&node).map(|call| &self.steps.calls[*call].arrivals);

        // The only service says nothing about a step.
        let mut services = self.nodes.keys().map(|step| &self.steps.operation(*step).service);
        let is_only_service =
            !self.has_services && services.any(|service| *owner == [service.as_str()]);
        let has_frame = is_group || self.form.has_owner_frames && !is_only_service;

        TreeNode {
            body: Vec::new(),
            owner: if has_frame { owner.clone() } else { Vec::new() },
            leaves_owner: self.hand_offs.contains(&node) && !is_group,
            is_detached: arrivals.is_some_and(|it| it.are_most(it.detached)),
        }
    }

    /// Removes the qualifier of each node whose frame names its owner, or whose caller does.
    fn remove_qualifiers(&mut self, callers: &[Option<NodeId>], is_in_owner: &[bool]) {
        // Callees come first, while their callers still have their qualifiers.
        for (index, caller) in callers.iter().enumerate().rev() {
            let (node, contexts) = (NodeId::new(index), &self.graph.timings.contexts);
            let qualifier = |id: NodeId| contexts.get(&id).map(|it| &it.qualifier);
            let is_inherited = caller
                .is_some_and(|it| !is_in_owner[it.index()] && qualifier(it) == qualifier(node));
            let is_in_title =
                qualifier(node).is_some_and(|it| self.graph.node(node).title.contains(it.as_str()));
            if is_in_owner[index] || is_inherited || is_in_title {
                self.graph.timings.contexts.entry(node).and_modify(|it| it.qualifier.clear());
            }
        }

        // In a column, a long module would take a line of its own before the name. The tooltip has it.
        if self.has_services || !self.graph.annotations.has_columns() {
            return;
        }
        for (step, node) in &self.nodes {
            let is_type = !self.steps.operation(*step).node.owner.is_empty();
            let title = self.graph.node(*node).title.chars().count();
            if let Some(context) = self.graph.timings.contexts.get_mut(node)
                && !is_type
                && context.qualifier.chars().count() + title > MAX_QUALIFIED
            {
                context.qualifier.clear();
            }
        }
    }

    /// Adds the legend of the frames, and warns of an author's names that fit none.
    fn explain_frames(&mut self) {
        let annotations = &mut self.graph.annotations;
        for step in self.growth.edits.frames.keys().filter(|it| !self.frame_names.contains(it)) {
            annotations.warnings.push(no_frame_around(step));
        }

        let titles =
            || annotations.frames.clusters.iter().filter_map(|it| it.path.last()?.lines().next());
        if titles().any(|title| title == FIRST_BRANCH) {
            let unit =
                if titles().any(|title| title == REPEATS) { "call or round" } else { "call" };
            annotations
                .legend
                .insert(0, format!("either, or: no recorded {unit} took two of them"));
        }
    }
}
