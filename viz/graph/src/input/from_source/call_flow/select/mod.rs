//! Selects the nodes of a chart: a ranked draft, the nodes that an author names, paths, or callers.
//! Hiding comes last, so that it never adds a node.

mod draft;
mod hide;
mod named;
mod paths;

use std::collections::{BTreeMap, BTreeSet};

use super::names::Pattern;
use super::program::{Edge, Node, Program, Relation};
use super::relevance::Noise;
use super::{CallFlowError, CallFlowOptions, Collapsed, gaps};

/// The nodes of a chart.
#[derive(Clone, Default)]
pub(super) struct Selection {
    /// Each node with the node that it is drawn below; a parent precedes its children.
    pub(super) nodes: Vec<(Node, Option<Node>)>,
    /// The nodes to highlight.
    pub(super) targets: Vec<Node>,
    /// The nodes that each name of the options was found to mean.
    pub(super) named: BTreeMap<String, Vec<Node>>,
    /// Edges that run through hidden nodes, each with its tail.
    pub(super) bridges: Vec<(Node, Edge)>,
    pub(super) collapsed: Collapsed,
    /// The selected nodes, and the nodes that represent them.
    pub(super) selected: BTreeSet<Node>,
    pub(super) displayed: BTreeSet<Node>,
}

impl Selection {
    fn add(&mut self, node: &Node, parent: Option<&Node>) -> bool {
        let is_new = self.selected.insert(node.clone());
        if is_new {
            self.displayed.insert(node.displayed_as());
            self.nodes.push((node.clone(), parent.cloned()));
        }
        is_new
    }

    /// Returns the wrappers and hidden functions that drawn edges run through.
    pub(super) fn passed_functions(&self, program: &Program<'_>) -> BTreeSet<usize> {
        let mut passed: BTreeSet<usize> =
            self.bridges.iter().flat_map(|(_, edge)| edge.via.clone()).collect();
        for node in &self.selected {
            let edges = program.edges(node);
            passed.extend(
                edges
                    .iter()
                    .filter(|edge| self.selected.contains(&edge.to))
                    .flat_map(|edge| &edge.via),
            );
        }
        passed
    }

    /// Returns the drawn nodes that `name` means. There are several only if they have one label.
    pub(super) fn find(
        &self,
        program: &Program<'_>,
        name: &str,
    ) -> Result<Vec<Node>, CallFlowError> {
        let pattern = Pattern::new(program.model, name);
        let mut found: Vec<Node> =
            self.displayed.iter().filter(|node| pattern.matches(program, node)).cloned().collect();
        if let Some(named) = self.named.get(name) {
            found.retain(|node| named.iter().any(|other| other.displayed_as() == *node));
        }
        if found.iter().any(|node| program.label(node) == name) {
            found.retain(|node| program.label(node) == name);
        }

        // A node that is only on the way to a named one is less likely to be meant.
        let is_named = |node: &Node| self.named.values().any(|named| named.contains(node));
        if found.iter().any(is_named) {
            found.retain(is_named);
        }

        let labels: BTreeSet<String> = found.iter().map(|node| program.label(node)).collect();
        let name = name.to_owned();
        match labels.len() {
            0 => Err(CallFlowError::NotDrawn {
                name,
                near: pattern.similar(program, self.displayed.iter()),
            }),
            1 => Ok(found),
            _ => Err(CallFlowError::Ambiguous { name, candidates: labels.into_iter().collect() }),
        }
    }
}

/// Selects the nodes that `options` ask for.
pub(super) fn select(
    program: &Program<'_>,
    options: &CallFlowOptions,
) -> Result<Selection, CallFlowError> {
    let model = program.model;
    let roots = options.root.as_deref().map(|name| model.require_functions(name)).transpose()?;
    let roots = roots.map(|roots| program.without_copies(&model.with_implementations(roots)));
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
            let mut selection = paths::paths(program, roots, target, options)
                .ok_or_else(|| no_path(program, roots, target, options))?;
            named::add(program, &mut selection, options)?;
            selection
        }
        (Some(roots), _) => {
            let mut selection = Selection::default();
            for root in roots.iter().take(options.max_nodes.max(1)) {
                selection.add(&Node::Function(*root), None);
            }
            named::add(program, &mut selection, options)?;
            if options.is_draft() {
                draft::fill(program, &mut selection, options);
            }
            selection
        }
    };
    if let Some(target) = &target {
        selection.targets = selection
            .displayed
            .iter()
            .filter(|node| target.is_target(program, node))
            .cloned()
            .collect();
    }

    let hidden = hide::apply(program, &mut selection, options)?;
    if options.is_draft() {
        selection.collapsed = count_collapsed(program, &selection, &hidden);
    }
    selection.collapsed.hidden = hidden.len();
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

fn count_collapsed(
    program: &Program<'_>,
    selection: &Selection,
    hidden: &BTreeSet<Node>,
) -> Collapsed {
    let mut reasons: BTreeMap<Node, Option<Noise>> = BTreeMap::new();
    for (node, _) in &selection.nodes {
        for edge in program.edges(node).iter().filter(|edge| edge.kind != Relation::Invoke) {
            if !selection.displayed.contains(&edge.to.displayed_as()) && !hidden.contains(&edge.to)
            {
                let reason = reasons.entry(edge.to.displayed_as()).or_insert(edge.noise);
                *reason = reason.and(edge.noise);
            }
        }
    }
    let mut collapsed = Collapsed::default();
    for (node, reason) in reasons {
        match (node, reason) {
            (Node::Gap(..), None) => collapsed.unresolved += 1,
            _ => collapsed.add(reason),
        }
    }
    collapsed
}
