//! Selects the nodes of a chart: a ranked draft, the nodes that an author names, paths, or callers.
//! It knows nothing of `hide`, which therefore never adds a node.

mod complete;
mod draft;
mod named;
mod page;
mod paths;

use std::collections::{BTreeMap, BTreeSet};

use super::names::Pattern;
use super::program::{Program, ProgramEdge, ProgramNode};
use super::relevance::Noise;
use super::{CallFlowError, CallFlowOptions, Collapsed, gaps};

/// The nodes of a chart.
#[derive(Clone, Default)]
pub(super) struct Selection {
    /// Each node with the node that it is drawn below; a parent precedes its children.
    pub(super) nodes: Vec<(ProgramNode, Option<ProgramNode>)>,
    /// The nodes to highlight.
    pub(super) targets: Vec<ProgramNode>,
    /// The nodes that each name of the options was found to mean.
    pub(super) named: BTreeMap<String, Vec<ProgramNode>>,
    /// The callers and callees that were selected together. A draft draws no other calls.
    pub(super) links: BTreeSet<(ProgramNode, ProgramNode)>,
    /// The unresolved calls that were followed by name, each with its tail.
    pub(super) inferred: Vec<(ProgramNode, ProgramEdge)>,
    /// In a map: the named nodes that only an unresolved call may lead to, each with the caller of that call.
    pub(super) unreached: Vec<(ProgramNode, ProgramNode)>,
    pub(super) is_draft: bool,
    /// Whether each function is one node, which must then have all its calls of the others.
    is_map: bool,
    pub(super) collapsed: Collapsed,
    /// The selected nodes, and the nodes that represent them.
    pub(super) selected: BTreeSet<ProgramNode>,
    pub(super) displayed: BTreeSet<ProgramNode>,
}

impl Selection {
    /// Adds a node below a parent, and returns whether the node is new.
    fn add(&mut self, node: &ProgramNode, parent: Option<&ProgramNode>) -> bool {
        self.links.extend(parent.map(|parent| (parent.clone(), node.clone())));

        let is_new = self.selected.insert(node.clone());
        if is_new {
            self.displayed.insert(node.displayed_as());
            self.nodes.push((node.clone(), parent.cloned()));
        }
        is_new
    }

    /// As [`Selection::add`], for a node that only an unresolved call of `parent` may lead to.
    fn add_inferred(
        &mut self,
        program: &Program<'_>,
        node: &ProgramNode,
        parent: Option<&ProgramNode>,
    ) {
        let is_new_link =
            |parent: &&ProgramNode| !self.links.contains(&((*parent).clone(), node.clone()));
        if let Some(parent) = parent.filter(is_new_link) {
            let guesses =
                gaps::guesses(program, parent).into_iter().filter(|edge| edge.to == *node);
            let is_resolved = program.edges(parent).iter().any(|edge| edge.to == *node);
            self.inferred
                .extend(guesses.filter(|_| !is_resolved).map(|edge| (parent.clone(), edge)));
        }
        self.add(node, parent);
    }

    /// Whether an author has asked for a node by name.
    pub(super) fn is_named(&self, node: &ProgramNode) -> bool {
        self.named.values().flatten().any(|named| named == node)
    }

    /// Returns the named nodes, and those on the way to them.
    pub(super) fn required(&self) -> BTreeSet<ProgramNode> {
        let mut required: BTreeSet<ProgramNode> = self.named.values().flatten().cloned().collect();
        for (node, parent) in self.nodes.iter().rev() {
            if required.contains(node) {
                required.extend(parent.clone());
            }
        }
        required
    }

    /// Returns the edges of `tail` that are drawn. Of the calls of one callee these are all or none,
    /// apart from those in log statements and metrics.
    pub(super) fn calls(&self, program: &Program<'_>, tail: &ProgramNode) -> Vec<ProgramEdge> {
        let all = program.edges(tail);
        let is_incidental =
            |edge: &ProgramEdge| matches!(edge.noise, Some(Noise::Logging | Noise::Metric));
        let mut drawn: Vec<&ProgramEdge> =
            all.iter().filter(|it| self.draws(program, tail, it)).collect();

        // With one of its definitions alone, a call of every build would seem to be made by only some.
        if self.is_draft {
            let is_variant =
                |edge: &&ProgramEdge| drawn.iter().any(|it| program.are_variants(tail, it, edge));
            drawn.extend(Vec::from_iter(all.iter().filter(is_variant)));
        }
        let drawn: BTreeSet<&ProgramNode> = drawn.into_iter().map(|edge| &edge.to).collect();
        let with_steps: BTreeSet<&ProgramNode> =
            all.iter().filter(|edge| !is_incidental(edge)).map(|edge| &edge.to).collect();

        let is_kept = |edge: &&ProgramEdge| {
            drawn.contains(&edge.to) && !(is_incidental(edge) && with_steps.contains(&edge.to))
        };
        let mut edges: Vec<ProgramEdge> = all.iter().filter(is_kept).cloned().collect();

        // A guess takes the place of its unresolved call.
        for (_, guess) in self.inferred.iter().filter(|(own, _)| own == tail) {
            edges.retain(|edge| {
                let is_unknown = matches!(edge.to, ProgramNode::Gap(..) | ProgramNode::Boundary(_));
                !is_unknown || edge.step != guess.step
            });
            edges.push(guess.clone());
        }
        edges
    }

    fn draws(&self, program: &Program<'_>, tail: &ProgramNode, edge: &ProgramEdge) -> bool {
        if self.links.contains(&(tail.clone(), edge.to.clone())) {
            return true;
        }
        if !self.is_map && (self.is_draft || !program.can_follow(tail, edge)) {
            return false;
        }
        if self.is_named(&edge.to) {
            return !matches!(edge.noise, Some(Noise::Logging | Noise::TestDouble));
        }

        // Two values of one struct have nothing else in common, unless it is a message. Neither have two
        // calls into another crate.
        let is_shared = match &edge.to {
            ProgramNode::Function(_) | ProgramNode::Provided(..) => {
                self.displayed.contains(&edge.to.displayed_as())
            }
            ProgramNode::Data(_) => {
                self.selected.contains(&edge.to) && !program.edges(&edge.to).is_empty()
            }
            ProgramNode::Boundary(_) => false,
            _ => self.selected.contains(&edge.to),
        };
        if !self.is_map {
            return is_shared && edge.noise.is_none();
        }

        // In a map, a missing edge between two nodes says that there is no such call.
        let is_drawn = self.displayed.contains(&edge.to.displayed_as());
        is_drawn && !matches!(edge.noise, Some(Noise::Logging | Noise::Metric))
    }

    /// Of the functions that one name of a root means, removes those that lead to no other node, if some do.
    fn remove_idle_roots(&mut self, program: &Program<'_>, namesakes: &[usize]) {
        let roots = self.nodes.iter().filter(|(_, parent)| parent.is_none()).map(|(root, _)| root);
        let roots =
            roots.filter(|root| root.function().is_some_and(|own| namesakes.contains(&own)));
        let (idle, active): (Vec<&ProgramNode>, Vec<&ProgramNode>) = roots.partition(|root| {
            let is_linked = self.links.iter().any(|(tail, _)| tail == *root);
            !is_linked && !self.is_named(root) && self.calls(program, root).is_empty()
        });
        if active.is_empty() {
            return;
        }

        let idle: Vec<ProgramNode> = idle.into_iter().cloned().collect();
        self.nodes.retain(|(node, _)| !idle.contains(node));
        self.selected.retain(|node| !idle.contains(node));
        self.displayed.retain(|node| !idle.contains(node));
    }
}

/// Selects the nodes that `options` ask for. A wrong name is added
/// to `errors`, unless nothing can be selected without it.
pub(super) fn select(
    program: &Program<'_>,
    options: &CallFlowOptions,
    errors: &mut Vec<CallFlowError>,
) -> Result<Selection, CallFlowError> {
    let model = program.model;
    let mut by_name = Vec::new();
    for name in options.roots() {
        let functions = model.with_implementations(model.require_functions(name)?);
        by_name.push(program.without_copies(&functions));
    }
    let roots = options.root.is_some().then(|| by_name.concat());

    let target = options.to.as_deref().map(|name| Pattern::new(program.model, name));
    if let Some(target) =
        target.as_ref().filter(|target| !program.has_node(|node| target.is_target(program, node)))
    {
        return Err(model.not_found(target.text).into());
    }

    let mut selection = match (&roots, &target) {
        (None, None) => return Err(CallFlowError::NoStart),
        (None, Some(_)) if !options.show.is_empty() => return Err(CallFlowError::ShowWithoutRoot),
        (None, Some(target)) => paths::callers(program, target, options),
        (Some(roots), Some(target)) if options.edges.is_empty() => {
            let mut selection = page::paths(program, roots, target, options)
                .ok_or_else(|| no_path(program, roots, target, options))?;
            named::add(program, &mut selection, options, errors);
            selection
        }
        (Some(roots), _) => {
            let (is_draft, is_map) = (options.is_draft(), options.is_map());
            let mut selection = Selection { is_draft, is_map, ..Selection::default() };
            for root in roots.iter().take(options.max_nodes.max(1)) {
                selection.add(&ProgramNode::Function(*root), None);
            }
            named::add(program, &mut selection, options, errors);
            if options.is_draft() {
                selection = page::filled(program, &selection, options);
            } else {
                by_name.iter().for_each(|roots| selection.remove_idle_roots(program, roots));
            }
            selection
        }
    };
    selection.is_map = options.is_map();
    complete::add_picked_calls(program, &mut selection);
    complete::add_omitted(program, &mut selection, options);
    if options.is_map() && !options.other_roots.is_empty() {
        complete::add_hand_offs(program, &mut selection);
    }

    if let Some(target) = &target {
        selection.targets = selection
            .displayed
            .iter()
            .filter(|node| target.is_target(program, node))
            .cloned()
            .collect();
    }
    Ok(selection)
}

fn no_path(
    program: &Program<'_>,
    roots: &[usize],
    target: &Pattern<'_>,
    options: &CallFlowOptions,
) -> CallFlowError {
    let (root, to) = (options.root.clone().unwrap_or_default(), target.text.to_owned());
    match gaps::nearest(program, roots, target) {
        gaps if gaps.is_empty() => CallFlowError::NoPath { root, to },
        gaps => CallFlowError::UnresolvedPath { root, to, gaps },
    }
}
