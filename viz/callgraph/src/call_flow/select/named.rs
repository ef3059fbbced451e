//! Selects the nodes that an author names, and the paths that connect them with the root.
//!
//! This is a Steiner tree, built by the shortest-path heuristic of Takahashi and Matsuyama (1980): the
//! named node that is nearest to the tree so far joins it next. A short name thus means the function
//! that fits the rest of the chart, and the order of the names does not matter.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::Selection;
use crate::call_flow::entry::parse;
use crate::call_flow::literal_arguments::{Link, avoiding_dead_links, dead_link};
use crate::call_flow::names::Pattern;
use crate::call_flow::program::{Program, ProgramEdge, ProgramNode};
use crate::call_flow::search::{
    CALL_COST, Reached, dijkstra_until, path_to, successors, successors_without,
};
use crate::call_flow::site_names::SiteName;
use crate::call_flow::{CallFlowError, CallFlowOptions, gaps};

/// Extra cost of following a message, set by hand. It is inferred, and so must not cut short a chain of
/// calls of the usual depth.
const MESSAGE_PENALTY: u32 = 8 * CALL_COST;

/// The names that must be drawn.
struct Pending<'a, 'm> {
    program: &'a Program<'m>,
    patterns: Vec<Pattern<'a>>,
    /// The positions of those that have no node yet.
    open: BTreeSet<usize>,
    /// For each node that a search has met, the positions of all that match it.
    matches: RefCell<HashMap<ProgramNode, Vec<usize>>>,
}

impl<'a, 'm> Pending<'a, 'm> {
    fn new(program: &'a Program<'m>, options: &'a CallFlowOptions) -> Self {
        let patterns: Vec<_> =
            options.required_names().map(|name| Pattern::new(program.model, name)).collect();
        Pending {
            program,
            open: (0..patterns.len()).collect(),
            patterns,
            matches: RefCell::default(),
        }
    }

    /// Returns the positions of the open names that match a node.
    fn matching(&self, node: &ProgramNode) -> Vec<usize> {
        let find = || {
            self.open
                .iter()
                .copied()
                .filter(|index| self.patterns[*index].matches(self.program, node))
                .collect()
        };
        let mut matches = self.matches.borrow_mut();
        let all = matches.entry(node.clone()).or_insert_with(find);
        all.iter().copied().filter(|index| self.open.contains(index)).collect()
    }
}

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
    let stated: Vec<(&str, ProgramNode)> =
        tails.iter().zip(heads).filter_map(|(tail, head)| Some((tail.text, head?))).collect();
    let mut pending = Pending::new(program, options);
    let (mut frontier, mut seen) = (Vec::new(), 0);

    while !pending.open.is_empty() {
        let is_wanted = |node: &ProgramNode| !pending.matching(node).is_empty();

        // A search need not start at a node whose callees are all selected, so a chain takes linear time.
        frontier.extend(selection.nodes[seen..].iter().map(|(node, _)| node.clone()));
        seen = selection.nodes.len();
        frontier.retain(|node| {
            let has_new_callee =
                successors(program, node).iter().any(|(to, _)| !selection.selected.contains(to));
            has_new_callee
                || is_wanted(node)
                || tails.iter().any(|tail| tail.matches(program, node))
        });
        let without = |banned: &BTreeSet<Link>| {
            let next = |node: &ProgramNode| successors_without(program, node, banned);
            let reached = search(selection, &frontier, &stated, &next, &is_wanted);
            reached.keys().any(is_wanted).then_some(reached)
        };
        let mut reached = avoiding_dead_links(&without, &|reached| {
            let mut found = reached.keys().filter(|node| is_wanted(node));
            found.find_map(|node| dead_link(program, &path_to(reached, node)))
        })
        .unwrap_or_default();

        let is_resolved = reached.keys().any(is_wanted);
        if !is_resolved {
            // The tail of a stated edge may be out of reach, as another thread is.
            let mut waiting = tails.iter().filter(|tail| !selection.named.contains_key(tail.text));
            if let Some(root) = waiting.find_map(|tail| tail.definition(program))
                && selection.add(&root, None)
            {
                continue;
            }

            let next = |node: &ProgramNode| gaps::with_guesses(program, node, &is_wanted);
            let tree: Vec<ProgramNode> =
                selection.nodes.iter().map(|(node, _)| node.clone()).collect();
            reached = search(selection, &tree, &stated, &next, &is_wanted);
        }

        let found: Vec<&ProgramNode> = reached.keys().filter(|node| is_wanted(node)).collect();
        if found.is_empty() {
            for pattern in pending.open.iter().map(|index| &pending.patterns[*index]) {
                errors.push(unreached(
                    program,
                    pattern,
                    pattern.similar(program, reached.keys()),
                    options,
                ));
            }
            break;
        }

        let mut done = Vec::new();
        for node in found {
            let path = path_to(&reached, node);
            if options.is_map() && !is_resolved {
                add_without_path(program, selection, &path);
            } else {
                path.into_iter().for_each(|step| {
                    selection.add_inferred(program, step, reached[step].previous.as_ref())
                });
            }
            for index in pending.matching(node) {
                selection
                    .named
                    .entry(pending.patterns[index].text.to_owned())
                    .or_default()
                    .push(node.clone());
                done.push(index);
            }
        }
        for index in done {
            pending.open.remove(&index);
        }
    }

    place_stated_calls(program, selection, options);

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

/// Gives a stated call the place of each unresolved call that has its name, and so its order and its frames.
fn place_stated_calls(program: &Program<'_>, selection: &mut Selection, options: &CallFlowOptions) {
    for edge in options.edges.iter().filter(|_| !options.is_map()) {
        let nodes = |entry| {
            let name = SiteName::new(program.model, entry).callee.text;
            selection.named.get(name).cloned().unwrap_or_default()
        };
        let (tails, heads) = (nodes(&edge.from), nodes(&edge.to));

        for tail in tails {
            let is_linked =
                |head: &ProgramNode| selection.links.contains(&(tail.clone(), head.clone()));
            let mut calls = gaps::calls_by_name(program, &tail, &heads);
            calls.retain(|call| is_linked(&call.to));
            for call in calls {
                let is_same = |(own, it): &(_, ProgramEdge)| {
                    *own == tail && (&it.to, it.step) == (&call.to, call.step)
                };
                selection.inferred.retain(|known| !is_same(known));
                selection.inferred.push((tail.clone(), call));
            }
        }
    }
}

/// Adds the end of a path that follows an unresolved call as a root, since a map has no guessed edge.
fn add_without_path(program: &Program<'_>, selection: &mut Selection, path: &[&ProgramNode]) {
    let Some(node) = path.last() else { return };
    let is_guess =
        |call: &&[&ProgramNode]| program.edges(call[0]).iter().all(|edge| edge.to != *call[1]);
    if let Some(call) = path.windows(2).find(is_guess) {
        selection.unreached.push(((*node).clone(), call[0].clone()));
    }
    selection.add(node, None);
}

/// Searches from `starts` to the nearest wanted nodes, along `next` and the stated edges.
fn search(
    selection: &Selection,
    starts: &[ProgramNode],
    stated: &[(&str, ProgramNode)],
    next: &dyn Fn(&ProgramNode) -> Vec<(ProgramNode, u32)>,
    is_wanted: &dyn Fn(&ProgramNode) -> bool,
) -> BTreeMap<ProgramNode, Reached> {
    let edges = |node: &ProgramNode| {
        let penalty = if matches!(node, ProgramNode::Data(_)) { MESSAGE_PENALTY } else { 0 };
        let own = next(node).into_iter().map(|(to, cost)| (to, cost + penalty));

        // A stated edge leads on from the node that its tail was found to mean.
        let leaving = stated.iter().filter(|(tail, _)| {
            selection.named.get(*tail).is_some_and(|named| named.contains(node))
        });
        own.chain(leaving.map(|(_, head)| (head.clone(), CALL_COST))).collect()
    };

    // A path never returns into the selection, whose nodes all count as starts.
    let outwards = |node: &ProgramNode| {
        let mut edges: Vec<(ProgramNode, u32)> = edges(node);
        edges.retain(|(to, _)| !selection.selected.contains(to));
        edges
    };
    dijkstra_until(starts, &outwards, is_wanted)
}

fn unreached(
    program: &Program<'_>,
    pattern: &Pattern<'_>,
    near: Vec<String>,
    options: &CallFlowOptions,
) -> CallFlowError {
    let name = pattern.text.to_owned();
    for entry in &options.show {
        let names = parse(entry);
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
