//! Selects the nodes that an author names, and the paths that connect them with the root.
//!
//! This is a Steiner tree, built by the shortest-path heuristic of Takahashi and Matsuyama (1980): the
//! named node that is nearest to the tree so far joins it next. A short name thus means the function
//! that fits the rest of the chart, and the order of the names does not matter.

use std::collections::BTreeMap;

use super::Selection;
use crate::input::from_source::call_flow::names::Pattern;
use crate::input::from_source::call_flow::program::{Node, Program};
use crate::input::from_source::call_flow::search::{
    CALL_COST, Reached, dijkstra_until, path_to, successors,
};
use crate::input::from_source::call_flow::site_names::{self, SiteName};
use crate::input::from_source::call_flow::{CallFlowError, CallFlowOptions, gaps};

/// Extra cost of following a message, set by hand. It is inferred, and so must not cut short a chain of
/// calls of the usual depth.
const MESSAGE_PENALTY: u32 = 8 * CALL_COST;

/// Adds the nodes of `show`, `expand` and `to`, and the ends of the stated edges. Each name that cannot
/// be reached is added to `errors`.
pub(super) fn add(
    program: &Program<'_>,
    selection: &mut Selection,
    options: &CallFlowOptions,
    errors: &mut Vec<CallFlowError>,
) {
    let callee = |entry| SiteName::new(program.model, entry).callee;
    let tails: Vec<Pattern<'_>> = options.edges.iter().map(|edge| callee(&edge.from)).collect();
    let heads = options.edges.iter().map(|edge| callee(&edge.to).definition(program));
    let stated: Vec<(&str, Node)> =
        tails.iter().zip(heads).filter_map(|(tail, head)| Some((tail.text, head?))).collect();
    let mut pending: Vec<Pattern<'_>> =
        options.required_names().map(|name| Pattern::new(program.model, name)).collect();

    while !pending.is_empty() {
        let is_wanted = |node: &Node| pending.iter().any(|pattern| pattern.matches(program, node));
        let mut reached = search(selection, &stated, &|node| successors(program, node), &is_wanted);

        if !reached.keys().any(is_wanted) {
            // The tail of a stated edge may be out of reach, as another thread is.
            let mut waiting = tails.iter().filter(|tail| !selection.named.contains_key(tail.text));
            if let Some(root) = waiting.find_map(|tail| tail.definition(program))
                && selection.add(&root, None)
            {
                continue;
            }

            let next = |node: &Node| gaps::with_guesses(program, node, &is_wanted);
            reached = search(selection, &stated, &next, &is_wanted);
        }

        let found: Vec<&Node> = reached.keys().filter(|node| is_wanted(node)).collect();
        if found.is_empty() {
            for pattern in &pending {
                errors.push(unreached(
                    program,
                    pattern,
                    pattern.similar(program, reached.keys()),
                    options,
                ));
            }
            break;
        }

        for node in found {
            for step in path_to(&reached, node) {
                selection.add_inferred(program, step, reached[step].previous.as_ref());
            }
            for pattern in pending.iter().filter(|pattern| pattern.matches(program, node)) {
                selection.named.entry(pattern.text.to_owned()).or_default().push(node.clone());
            }
        }
        pending.retain(|pattern| !selection.named.contains_key(pattern.text));
    }

    // A draft ranks the callees of an expanded function first; other charts take them all.
    for name in options.expanded_names().filter(|_| !options.is_draft()) {
        for node in selection.named.get(name).cloned().unwrap_or_default() {
            for edge in program.edges(&node).iter().filter(|edge| edge.noise.is_none()) {
                if program.can_follow(&node, edge) {
                    selection.add(&edge.to, Some(&node));
                }
            }
        }
    }
}

/// Searches from the selection so far to the nearest wanted nodes, along `next` and the stated edges.
fn search(
    selection: &Selection,
    stated: &[(&str, Node)],
    next: &dyn Fn(&Node) -> Vec<(Node, u32)>,
    is_wanted: &dyn Fn(&Node) -> bool,
) -> BTreeMap<Node, Reached> {
    let edges = |node: &Node| {
        let penalty = if matches!(node, Node::Data(_)) { MESSAGE_PENALTY } else { 0 };
        let own = next(node).into_iter().map(|(to, cost)| (to, cost + penalty));

        // A stated edge leads on from the node that its tail was found to mean.
        let leaving = stated.iter().filter(|(tail, _)| {
            selection.named.get(*tail).is_some_and(|named| named.contains(node))
        });
        own.chain(leaving.map(|(_, head)| (head.clone(), CALL_COST))).collect()
    };

    let tree: Vec<Node> = selection.nodes.iter().map(|(node, _)| node.clone()).collect();
    dijkstra_until(&tree, &edges, is_wanted)
}

fn unreached(
    program: &Program<'_>,
    pattern: &Pattern<'_>,
    near: Vec<String>,
    options: &CallFlowOptions,
) -> CallFlowError {
    let name = pattern.text.to_owned();
    for entry in &options.show {
        let names = site_names::parse(entry);
        if names.iter().skip(1).any(|callee| callee.name == name) {
            return CallFlowError::NotCalled { name, entry: entry.clone(), near };
        }

        let is_called =
            |function: &usize| program.model.graph.calls.iter().any(|call| call.to == *function);
        if names[0].name == name
            && names.len() == 1
            && *entry != name
            && pattern.functions.iter().any(is_called)
        {
            return CallFlowError::NoSuchCall { name: entry.clone() };
        }
    }

    match (options.expand.contains(&name), pattern.functions.is_empty()) {
        (true, true) => program.model.not_found(&name).into(),
        (true, false) => CallFlowError::NothingToExpand { name },
        (false, true) => CallFlowError::NothingToShow { name, near },
        (false, false) => CallFlowError::NotReached { name },
    }
}
