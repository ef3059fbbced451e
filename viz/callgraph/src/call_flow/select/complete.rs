//! Adds the places of a shown step that the shortest paths miss.
//!
//! One path per name connects a chart. A reader, however, takes a drawn function that lacks a shown step
//! for one that skips it.

use std::collections::{BTreeMap, BTreeSet};

use super::Selection;
use crate::call_flow::entry::parse;
use crate::call_flow::omitted::certain_callees;
use crate::call_flow::program::{Program, ProgramEdge, ProgramNode};
use crate::call_flow::relevance::Noise;
use crate::call_flow::search::{dijkstra, dijkstra_until, path_to, successors};
use crate::call_flow::{CallFlowOptions, gaps, site_names};

/// Most helpers that are added between a function and a step. Set by hand: further down, nearly every
/// function of a large program leads to a lock or a write, and the legend names those.
const MAX_HELPERS: usize = 2;

/// Draws each call that an entry `caller > callee` names. The search for a name ends at its nearest node, while an
/// unresolved call or a returned variant has a node in each place.
pub(super) fn add_picked_calls(program: &Program<'_>, selection: &mut Selection) {
    let mut next = 0;
    while let Some((tail, _)) = selection.nodes.get(next).cloned() {
        next += 1;
        for pick in program.picks.iter().filter(|pick| pick.has_caller(program, &tail)) {
            let mut edges = program.edges(&tail).to_vec();
            edges.retain(|edge| pick.matches(program, &tail, edge));
            if edges.is_empty() && !program.is_map {
                edges = gaps::guesses(program, &tail);
                edges.retain(|edge| pick.matches(program, &tail, edge));

                // Of several functions that the name fits, the search has chosen.
                let named = selection.named.get(pick.callee.text);
                edges.retain(|edge| named.is_some_and(|named| named.contains(&edge.to)));
            }

            for edge in edges.iter().filter(|edge| !is_incidental(edge)) {
                selection.add_inferred(program, &edge.to, Some(&tail));
                let named = selection.named.entry(pick.callee.text.to_owned()).or_default();
                named.extend((!named.contains(&edge.to)).then(|| edge.to.clone()));
            }
        }
    }
}

fn is_incidental(edge: &ProgramEdge) -> bool {
    matches!(edge.noise, Some(Noise::Logging | Noise::TestDouble))
}

/// Draws each step of `show` in every drawn function that has it.
pub(super) fn add_omitted(
    program: &Program<'_>,
    selection: &mut Selection,
    options: &CallFlowOptions,
) {
    let names = options.show.iter().flat_map(|entry| parse(entry));
    let names: BTreeSet<&str> = names.map(|written| written.name).collect();

    for name in &names {
        let steps = selection.named.get(*name).cloned().unwrap_or_default();
        steps.iter().for_each(|step| add_through_helpers(program, selection, step));
    }
    for name in names {
        add_twins(program, selection, name);
    }
}

/// Joins the first root of a map to each root that it shares no node with, by the nearest message which
/// that one handles with a drawn call.
pub(super) fn add_hand_offs(program: &Program<'_>, selection: &mut Selection) {
    let roots = selection.nodes.iter().filter(|(_, parent)| parent.is_none());
    let roots: Vec<ProgramNode> = roots.map(|(root, _)| root.clone()).collect();

    for root in roots.iter().skip(1) {
        let (sender, receiver) =
            (below(program, selection, &roots[0]), below(program, selection, root));
        let shown: BTreeSet<ProgramNode> = receiver.iter().map(ProgramNode::displayed_as).collect();
        if sender.iter().any(|node| shown.contains(&node.displayed_as())) {
            continue;
        }

        let is_handler = |node: &ProgramNode| {
            matches!(node, ProgramNode::Handler(_))
                && shown.contains(&node.displayed_as())
                && program.edges(node).iter().any(|edge| shown.contains(&edge.to.displayed_as()))
        };
        let reached = dijkstra_until(&sender, &|node| successors(program, node), &is_handler);
        let Some(handler) = reached.keys().find(|node| is_handler(node)) else { continue };
        for call in path_to(&reached, handler).windows(2) {
            selection.add(call[1], Some(call[0]));
        }
    }
}

/// Returns a node, and all that are drawn below it.
fn below(program: &Program<'_>, selection: &Selection, node: &ProgramNode) -> Vec<ProgramNode> {
    let drawn = |node: &ProgramNode| {
        selection.calls(program, node).into_iter().map(|edge| (edge.to, 1)).collect()
    };
    dijkstra(std::slice::from_ref(node), drawn).into_keys().collect()
}

/// Adds what the drawn functions call or return under the same label as a shown step, and the other implementations
/// that a call of one may run. The search passes over those of another build.
fn add_twins(program: &Program<'_>, selection: &mut Selection, name: &str) {
    let Some(steps) = selection.named.get(name) else { return };
    let labels: BTreeSet<String> = steps.iter().map(|step| program.label(step)).collect();

    let mut twins = Vec::new();
    for (tail, _) in &selection.nodes {
        let edges = program.edges(tail);
        let call =
            |edge: &ProgramEdge| program.outline(tail.body()?.0).steps[edge.step?].context.dispatch;
        let shown = edges.iter().filter(|edge| steps.contains(&edge.to));
        let shown_calls: BTreeSet<usize> = shown.filter_map(call).collect();

        for edge in edges.iter() {
            let is_alternative = call(edge).is_some_and(|call| shown_calls.contains(&call));
            let is_twin = matches!(edge.to, ProgramNode::Function(_) | ProgramNode::Returned(..))
                && !is_incidental(edge)
                && !selection.displayed.contains(&edge.to)
                && (is_alternative || labels.contains(&program.label(&edge.to)))
                && is_meant(program, name, &edge.to);
            twins.extend(is_twin.then(|| (tail.clone(), edge.to.clone())));
        }
    }

    for (tail, twin) in twins {
        selection.add(&twin, Some(&tail));
        selection.named.entry(name.to_owned()).or_default().push(twin);
    }
}

/// Whether a name fits a node; it may have a module that excludes a namesake.
fn is_meant(program: &Program<'_>, name: &str, node: &ProgramNode) -> bool {
    site_names::SiteName::new(program.model, name).callee.matches(program, node)
}

/// Connects a step to each function that is drawn with other calls, and reaches it through helpers.
fn add_through_helpers(program: &Program<'_>, selection: &mut Selection, step: &ProgramNode) {
    // A predicate has no effect that a function could seem to skip.
    let is_predicate = step.function().is_some_and(|own| program.outline(own).is_predicate);
    if !step.is_call() || is_predicate {
        return;
    }

    // Callees come first, since a path from one of them also serves its callers.
    let functions: Vec<ProgramNode> =
        selection.nodes.iter().rev().map(|(node, _)| node.clone()).collect();
    let has_helper = |node: &ProgramNode| {
        let mut callees = certain_callees(program, node).into_iter();
        callees.any(|callee| {
            callee.body().is_some() && !selection.displayed.contains(&callee.displayed_as())
        })
    };
    let functions: Vec<ProgramNode> =
        functions.into_iter().filter(|node| node.body().is_some() && has_helper(node)).collect();
    for function in &functions {
        while let Some(path) = path_through_helpers(program, selection, function, step)
            && is_missing(program, selection, &path)
        {
            path.windows(2).for_each(|call| _ = selection.add(&call[1], Some(&call[0])));
        }
    }
}

/// Whether a chart without a path from a drawn function to a shown step would mislead.
fn is_missing(program: &Program<'_>, selection: &Selection, path: &[ProgramNode]) -> bool {
    let [function, _, .., step] = path else { return false };
    let drawn = |node: &ProgramNode| {
        selection.calls(program, node).into_iter().map(|edge| (edge.to, 1)).collect()
    };
    let below = dijkstra(std::slice::from_ref(function), drawn);

    match below.get(step) {
        // A function without any drawn call is closed, and claims nothing. A root is never closed.
        None => below.len() > 1 || selection.nodes.contains(&(function.clone(), None)),
        // `write_all` on two files is two steps, as two functions of one name are. Both are drawn if they
        // are equally near.
        Some(reached) => {
            matches!(step, ProgramNode::Boundary(_)) && reached.depth + 1 == path.len()
        }
    }
}

/// Returns the shortest chain of certain calls from a function to a step, through undrawn functions.
fn path_through_helpers(
    program: &Program<'_>,
    selection: &Selection,
    function: &ProgramNode,
    step: &ProgramNode,
) -> Option<Vec<ProgramNode>> {
    let mut depths = BTreeMap::from([(function.clone(), 0)]);
    let mut level = vec![function.clone()];
    for depth in 1..=MAX_HELPERS {
        level = level.iter().flat_map(|node| certain_callees(program, node)).collect();
        level.retain(|node| {
            !selection.displayed.contains(&node.displayed_as())
                && *depths.entry(node.clone()).or_insert(depth) == depth
        });
        level.sort_unstable();
        level.dedup();
    }

    let next = |node: &ProgramNode| {
        let callees = certain_callees(program, node).into_iter();
        callees.filter(|to| to == step || depths.contains_key(to)).map(|to| (to, 1)).collect()
    };
    let reached = dijkstra(std::slice::from_ref(function), next);
    reached.contains_key(step).then(|| path_to(&reached, step).into_iter().cloned().collect())
}
