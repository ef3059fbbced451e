//! Removes hidden nodes from a selection.
//!
//! In a draft, what only a hidden node calls goes with it. On a path to a named node, the edge runs
//! through the hidden one instead.

use std::collections::{BTreeMap, BTreeSet};

use super::Selection;
use crate::input::from_source::call_flow::names::Pattern;
use crate::input::from_source::call_flow::program::{Edge, Node, Program, Relation};
use crate::input::from_source::call_flow::{CallFlowError, CallFlowOptions};

/// Removes the nodes of `options.hide`, and returns them.
pub(super) fn apply(
    program: &Program<'_>,
    selection: &mut Selection,
    options: &CallFlowOptions,
) -> Result<BTreeSet<Node>, CallFlowError> {
    let hidden = hidden_nodes(program, selection, options)?;
    if hidden.is_empty() {
        return Ok(hidden);
    }

    let old = std::mem::take(&mut selection.nodes);
    let parents: BTreeMap<&Node, &Node> =
        old.iter().filter_map(|(node, parent)| Some((node, parent.as_ref()?))).collect();
    let ancestors = |node| std::iter::successors(Some(node), |node| parents.get(node).copied());
    let named: Vec<Node> = selection.named.values().flatten().cloned().collect();
    let required: BTreeSet<&Node> = named.iter().flat_map(ancestors).collect();
    selection.selected.clear();
    selection.displayed.clear();

    let mut orphans = Vec::new();
    for (node, parent) in old.iter().filter(|(node, _)| !hidden.contains(node)) {
        if parent.as_ref().is_none_or(|parent| selection.selected.contains(parent)) {
            selection.add(node, parent.as_ref());
        } else if required.contains(node) {
            let mut path: Vec<&Node> = ancestors(node).collect();
            let kept =
                path.iter().position(|above| selection.selected.contains(above)).unwrap_or(0);
            path.truncate(kept + 1);
            path.reverse();
            selection.bridges.extend(bridge(program, &path).map(|edge| (path[0].clone(), edge)));
            selection.add(node, Some(path[0]));
        } else {
            orphans.push(node);
        }
    }

    // An orphan stays if another drawn function calls it.
    let mut next = 0;
    while let Some((caller, _)) = selection.nodes.get(next).filter(|_| options.is_draft()).cloned()
    {
        for edge in program
            .edges(&caller)
            .iter()
            .filter(|edge| edge.noise.is_none() && orphans.contains(&&edge.to))
        {
            selection.add(&edge.to, Some(&caller));
        }
        next += 1;
    }
    Ok(hidden)
}

fn hidden_nodes(
    program: &Program<'_>,
    selection: &Selection,
    options: &CallFlowOptions,
) -> Result<BTreeSet<Node>, CallFlowError> {
    let mut hidden = BTreeSet::new();
    for name in &options.hide {
        let pattern = Pattern::new(program.model, name);
        let covers = |node: &Node| pattern.covers(program, node);
        if !selection.selected.iter().any(covers) && !program.has_node(covers) {
            return Err(CallFlowError::NothingToHide {
                name: name.clone(),
                near: pattern.similar(program, selection.displayed.iter()),
            });
        }

        for (node, parent) in &selection.nodes {
            let Some(parent) = parent else { continue };
            let edges = program.edges(parent);
            let mut wrappers =
                edges.iter().filter(|edge| edge.to == *node).flat_map(|edge| &edge.via);
            // Hiding a type spares those of its functions that are asked for by name.
            let is_spared = selection.named.values().any(|named| named.contains(node))
                && !pattern.matches(program, node);
            if !is_spared
                && (covers(node) || wrappers.any(|wrapper| covers(&Node::Function(*wrapper))))
            {
                hidden.insert(node.clone());
            }
        }
    }
    Ok(hidden)
}

/// Returns one edge for a path. It is a hand-off, or uncertain, if any of its parts is.
fn bridge(program: &Program<'_>, path: &[&Node]) -> Option<Edge> {
    let parts = path.windows(2).map(|pair| {
        let known = program.edges(pair[0]).iter().find(|edge| edge.to == *pair[1]).cloned();
        known.unwrap_or_else(|| Edge::new(pair[1].clone(), Relation::Stated, (1.0, None)))
    });
    parts.reduce(|mut joined, next| {
        joined.via.extend(joined.to.body().map(|(function, _)| function));
        joined.via.extend(next.via);
        if matches!(joined.kind, Relation::Call | Relation::Build | Relation::Dispatch)
            && next.kind != Relation::Call
        {
            joined.kind = next.kind;
        }
        Edge { to: next.to, noise: None, ..joined }
    })
}
