//! Selects the nodes that an author names, and the paths that connect them with the root.
//!
//! This is a Steiner tree, built by the shortest-path heuristic of Takahashi and Matsuyama (1980): the
//! named node that is nearest to the tree so far joins it next. A short name thus means the function
//! that fits the rest of the chart, and the order of the names does not matter.

use super::Selection;
use crate::input::from_source::call_flow::names::Pattern;
use crate::input::from_source::call_flow::program::{Node, Program};
use crate::input::from_source::call_flow::search::{
    CALL_COST, dijkstra_until, path_to, successors,
};
use crate::input::from_source::call_flow::{CALLS, CallFlowError, CallFlowOptions};

/// Extra cost of following a message, set by hand. It is inferred, and so must not cut short a chain of
/// calls of the usual depth.
const MESSAGE_PENALTY: u32 = 8 * CALL_COST;

/// Adds the nodes of `show`, `expand` and `to`, and the ends of the stated edges.
pub(super) fn add(
    program: &Program<'_>,
    selection: &mut Selection,
    options: &CallFlowOptions,
) -> Result<(), CallFlowError> {
    let pattern = |name| Pattern::new(program.model, name);
    let stated: Vec<(Pattern<'_>, Node)> = options
        .edges
        .iter()
        .filter_map(|edge| Some((pattern(&edge.from), pattern(&edge.to).definition(program)?)))
        .collect();
    let mut pending: Vec<Pattern<'_>> = options.required_names().map(pattern).collect();

    while let Some(first) = pending.first() {
        // A stated edge leads on from the node that its tail was found to mean.
        let next = |node: &Node| {
            let leaving = stated.iter().filter(|(from, _)| {
                selection.named.get(from.text).is_some_and(|named| named.contains(node))
            });
            let penalty = if matches!(node, Node::Data(_)) { MESSAGE_PENALTY } else { 0 };
            successors(program, node)
                .into_iter()
                .map(|(to, cost)| (to, cost + penalty))
                .chain(leaving.map(|(_, to)| (to.clone(), CALL_COST)))
                .collect()
        };
        let is_wanted = |node: &Node| pending.iter().any(|pattern| pattern.matches(program, node));
        let tree: Vec<Node> = selection.nodes.iter().map(|(node, _)| node.clone()).collect();
        let reached = dijkstra_until(&tree, &next, &is_wanted);

        let found: Vec<&Node> = reached.keys().filter(|node| is_wanted(node)).collect();
        if found.is_empty() {
            // The tail of a stated edge may be out of reach, as another thread is.
            let mut tails = pending
                .iter()
                .filter(|pattern| options.edges.iter().any(|edge| edge.from == pattern.text));
            let Some(root) = tails.find_map(|tail| tail.definition(program)) else {
                return Err(unreached(
                    program,
                    first,
                    first.similar(program, reached.keys()),
                    options,
                ));
            };
            selection.add(&root, None);
            continue;
        }

        for node in found {
            for step in path_to(&reached, node) {
                selection.add(step, reached[step].previous.as_ref());
            }
            for pattern in pending.iter().filter(|pattern| pattern.matches(program, node)) {
                selection.named.entry(pattern.text.to_owned()).or_default().push(node.clone());
            }
        }
        pending.retain(|pattern| !selection.named.contains_key(pattern.text));
    }

    // A draft ranks the callees of an expanded function first; other charts take them all.
    for name in options.expanded_names().filter(|_| !options.is_draft()) {
        for node in selection.named[name].clone() {
            for edge in program.edges(&node).iter().filter(|edge| edge.noise.is_none()) {
                if program.can_follow(&node, edge) {
                    selection.add(&edge.to, Some(&node));
                }
            }
        }
    }
    Ok(())
}

fn unreached(
    program: &Program<'_>,
    pattern: &Pattern<'_>,
    near: Vec<String>,
    options: &CallFlowOptions,
) -> CallFlowError {
    let name = pattern.text.to_owned();
    let is_paired =
        |entry: &&String| entry.split(CALLS).skip(1).any(|callee| callee.trim() == name);
    if let Some(entry) = options.show.iter().find(is_paired) {
        return CallFlowError::NotCalled { name, entry: entry.clone(), near };
    }
    match (options.expand.contains(&name), pattern.functions.is_empty()) {
        (true, true) => program.model.not_found(&name).into(),
        (true, false) => CallFlowError::NothingToExpand { name },
        (false, true) => CallFlowError::NothingToShow { name, near },
        (false, false) => CallFlowError::NotReached { name },
    }
}
