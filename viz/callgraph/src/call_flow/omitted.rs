//! Accounts for what a chart does not draw.

use std::collections::{BTreeMap, BTreeSet};

use super::names::Pattern;
use super::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use super::relevance::Noise;
use super::select::Selection;
use super::site_names::SiteName;
use super::unfold::SiteTree;
use super::{CallFlowOptions, Collapsed};

/// Depth to which an undrawn callee is searched for a shown step. Set by hand: further down, nearly
/// every function of a large program leads to a lock or a write.
const SEARCH_DEPTH: usize = 3;
/// Most functions that one line of the legend names.
const MAX_NAMED: usize = 3;

/// Counts the callees of the drawn functions that have no node, by reason.
pub(super) fn count_collapsed(program: &Program<'_>, tree: &SiteTree) -> Collapsed {
    let displayed = tree.displayed();
    let mut reasons: BTreeMap<ProgramNode, Option<Noise>> = BTreeMap::new();
    for call in tree.calls.iter().filter(|call| !matches!(call.node, ProgramNode::Method(_))) {
        for edge in
            program.edges(&call.node).iter().filter(|edge| edge.kind != ProgramRelation::Invoke)
        {
            let callee = edge.to.displayed_as();
            if !displayed.contains(&callee) && !tree.hidden.contains(&edge.to) {
                let reason = reasons.entry(callee).or_insert(edge.noise);
                *reason = reason.and(edge.noise);
            }
        }
    }

    let mut collapsed = Collapsed::default();
    for (node, reason) in reasons {
        match (node, reason) {
            (ProgramNode::Gap(..), None) => collapsed.unresolved += 1,
            _ => collapsed.add(reason),
        }
    }
    collapsed
}

/// Returns a line for each shown step that also runs inside callees which the chart leaves out. A reader
/// would otherwise take the drawn calls for all of them.
pub(super) fn other_callers(
    program: &Program<'_>,
    selection: &Selection,
    tree: &SiteTree,
    options: &CallFlowOptions,
) -> Vec<String> {
    if options.show.is_empty() {
        return Vec::new();
    }

    // An author who hides a function knows that it is missing.
    let hidden: Vec<Pattern<'_>> =
        options.hide.iter().map(|entry| SiteName::new(program.model, entry).callee).collect();
    let displayed = tree.displayed();
    let drawn = selection.selected.iter().filter(|node| node.body().is_some());
    let mut undrawn: BTreeSet<ProgramNode> =
        drawn.flat_map(|node| certain_callees(program, node)).collect();
    undrawn.retain(|node| {
        let is_hidden = hidden.iter().any(|pattern| pattern.covers(program, node));
        !is_hidden && !selection.displayed.contains(&node.displayed_as())
    });

    let mut callers: BTreeMap<&ProgramNode, BTreeSet<String>> = BTreeMap::new();
    for callee in &undrawn {
        let below = nodes_below(program, callee);
        for step in selection.named.values().flatten() {
            if step.is_call() && below.contains(step) && displayed.contains(step) {
                callers.entry(step).or_default().insert(program.label(callee));
            }
        }
    }

    let line = |(step, names): (&ProgramNode, BTreeSet<String>)| {
        format!("not drawn: {} also runs in {}", program.label(step), short_list(names))
    };
    let mut lines: Vec<String> = match options.is_map() && callers.len() > 1 {
        // A map does not claim to have every execution, so one line will do.
        true => {
            let names = short_list(callers.into_values().flatten().collect());
            vec![format!("not drawn: some of these steps also run in {names}")]
        }
        false => callers.into_iter().map(line).collect(),
    };

    // A short name was taken for one function, and a drawn one calls another that it fits.
    for name in selection.named.keys().filter(|name| options.show.contains(name)) {
        let pattern = Pattern::new(program.model, name);
        let fitting = undrawn
            .iter()
            .filter(|node| node.function().is_some() && pattern.matches(program, node));
        let others: BTreeSet<String> = fitting.map(|node| program.label(node)).collect();
        if !others.is_empty() {
            lines.push(format!("not drawn: {name} also fits {}", short_list(others)));
        }
    }
    lines
}

fn short_list(names: BTreeSet<String>) -> String {
    let mut list = Vec::from_iter(names);
    if list.len() > MAX_NAMED {
        let more = list.split_off(MAX_NAMED).len();
        list.push(format!("and {more} more"));
    }
    list.join(", ")
}

/// Returns what a function reaches within [`SEARCH_DEPTH`] resolved calls.
fn nodes_below(program: &Program<'_>, node: &ProgramNode) -> BTreeSet<ProgramNode> {
    let mut found = BTreeSet::new();
    let mut level = vec![node.clone()];
    for _ in 0..SEARCH_DEPTH {
        level = level.iter().flat_map(|node| certain_callees(program, node)).collect();
        level.retain(|node| found.insert(node.clone()));
    }
    found
}

/// Returns the callees that are resolved, and are no noise.
pub(super) fn certain_callees(program: &Program<'_>, node: &ProgramNode) -> Vec<ProgramNode> {
    let is_certain =
        |edge: &&ProgramEdge| edge.kind == ProgramRelation::Call && edge.noise.is_none();
    program.edges(node).iter().filter(is_certain).map(|edge| edge.to.clone()).collect()
}
