//! Selects the paths from a root to a target, or the callers of a target, with Dijkstra's algorithm.

use std::collections::BTreeSet;

use super::Selection;
use crate::call_flow::literal_arguments::{Link, avoiding_dead_links, dead_link};
use crate::call_flow::names::Pattern;
use crate::call_flow::program::{Program, ProgramNode};
use crate::call_flow::search::{
    CALL_COST, dijkstra, path_to, predecessors, successors, successors_without,
};
use crate::call_flow::{CallFlowOptions, gaps};

/// Paths that cost at most this much more than the cheapest one are drawn too: two more calls.
const PATH_SLACK: u32 = 2 * CALL_COST;

/// Selects the cheapest path from `roots` to `targets`, whatever its length, and then those that cost
/// little more. Without a resolved path, the steps style follows unresolved calls by name. Returns none if there is no path.
pub(super) fn paths(
    program: &Program<'_>,
    roots: &[usize],
    target: &Pattern<'_>,
    max_nodes: usize,
    options: &CallFlowOptions,
) -> Option<Selection> {
    let is_target = |node: &ProgramNode| target.is_target(program, node);
    let along = |next: &dyn Fn(&ProgramNode) -> Vec<(ProgramNode, u32)>| {
        paths_along(program, roots, target, max_nodes, next)
    };

    let resolved = avoiding_dead_links(
        &|banned| along(&|node| successors_without(program, node, banned)),
        &|(_, dead)| dead.clone(),
    )
    .map(|(selection, _)| selection);
    if options.is_map() {
        return resolved;
    }
    resolved.or_else(|| Some(along(&|node| gaps::with_guesses(program, node, &is_target))?.0))
}

/// Also returns a link on one of the paths that a literal argument makes useless.
fn paths_along(
    program: &Program<'_>,
    roots: &[usize],
    target: &Pattern<'_>,
    max_nodes: usize,
    next: &dyn Fn(&ProgramNode) -> Vec<(ProgramNode, u32)>,
) -> Option<(Selection, Option<Link>)> {
    let nodes = |functions: &[usize]| {
        functions.iter().copied().map(ProgramNode::Function).collect::<Vec<_>>()
    };
    let is_target = |node: &ProgramNode| target.is_target(program, node);
    let forward =
        dijkstra(&nodes(roots), |node| if is_target(node) { Vec::new() } else { next(node) });
    let ends: Vec<ProgramNode> = forward.keys().filter(|node| is_target(node)).cloned().collect();
    let before = predecessors(forward.keys().filter(|node| !is_target(node)), next);
    let backward = dijkstra(&ends, |node| before.get(node).cloned().unwrap_or_default());
    let mut through: Vec<(u32, &ProgramNode)> =
        backward.iter().map(|(node, rest)| (forward[node].cost + rest.cost, node)).collect();
    through.sort();
    let cheapest = through.first()?.0;
    let (mut selection, mut dead) = (Selection::default(), None);
    for (_, node) in through.iter().take_while(|(cost, _)| *cost <= cheapest + PATH_SLACK) {
        let mut path = path_to(&forward, node);
        path.extend(path_to(&backward, node).into_iter().rev().skip(1));
        let added =
            path.iter().filter(|node| !selection.displayed.contains(&node.displayed_as())).count();
        let is_simple = path.iter().map(|node| node.displayed_as()).collect::<BTreeSet<_>>().len()
            == path.len();
        if selection.nodes.is_empty()
            || (is_simple && selection.displayed.len() + added <= max_nodes)
        {
            dead = dead.or_else(|| dead_link(program, &path));
            for (index, node) in path.iter().enumerate() {
                selection.add_inferred(
                    program,
                    node,
                    index.checked_sub(1).map(|previous| path[previous]),
                );
            }
        }
    }
    let on_paths: BTreeSet<ProgramNode> = backward.keys().map(ProgramNode::displayed_as).collect();
    selection.collapsed.others = on_paths.len() - selection.displayed.len();
    Some((selection, dead))
}

/// Selects the nearest callers of `targets`.
pub(super) fn callers(
    program: &Program<'_>,
    target: &Pattern<'_>,
    options: &CallFlowOptions,
) -> Selection {
    let functions: Vec<ProgramNode> =
        (0..program.model.graph.functions.len()).map(ProgramNode::Function).collect();
    let all = dijkstra(&functions, |node| successors(program, node));
    let before = predecessors(all.keys(), |node| successors(program, node));
    let is_target = |node: &&ProgramNode| target.is_target(program, node);
    let ends: Vec<ProgramNode> = all.keys().filter(is_target).cloned().collect();
    let backward = dijkstra(&ends, |node| before.get(node).cloned().unwrap_or_default());
    let mut nearest: Vec<(u32, &ProgramNode)> =
        backward.iter().map(|(node, found)| (found.cost, node)).collect();
    nearest.sort();
    let mut selection = Selection::default();
    for (_, node) in nearest {
        // A tree of callers has each function once, whichever part of it makes the call.
        let found = &backward[node];
        let (node, callee) =
            (node.displayed_as(), found.previous.as_ref().map(ProgramNode::displayed_as));

        let fits = selection.displayed.len() < options.max_nodes.max(1);
        let is_connected = callee.as_ref().is_none_or(|callee| selection.selected.contains(callee));
        if fits && is_connected && options.max_depth.is_none_or(|limit| found.depth <= limit) {
            selection.add(&node, callee.as_ref());
        }
    }
    let all_callers: BTreeSet<ProgramNode> =
        backward.keys().map(ProgramNode::displayed_as).collect();
    selection.collapsed.others = all_callers.len() - selection.displayed.len();
    selection
}
