//! Decides how many of the ranked calls a chart has: those that fit its node limit and, in a first draft, a page.

use raftlens_graph::internal::select;
use raftlens_graph::internal::select::Ranked;
use raftlens_render::internal::fits_page;

use super::super::names::Pattern;
use super::super::program::{Program, ProgramNode};
use super::super::{CallFlowOptions, render, unfold};
use super::{Selection, draft, paths};

/// Returns `base` with the most important calls below it that fit.
pub(super) fn filled(
    program: &Program<'_>,
    base: &Selection,
    options: &CallFlowOptions,
) -> Selection {
    // The nodes that are there already come first, so that their callees have a caller.
    let mut order = Vec::from_iter(
        base.nodes
            .iter()
            .map(|(node, parent)| Ranked { caller: parent.clone(), callee: node.clone() }),
    );
    order.extend(draft::rank(program, base, options, options.max_nodes));

    let with_calls = |calls: &[Ranked<ProgramNode>]| {
        let mut selection = base.clone();
        for Ranked { caller, callee } in calls {
            selection.add(callee, caller.as_ref());
        }
        selection
    };

    // What an author hides or explains must not bring in other steps.
    let plain = options.without_edits();
    let counts = base.nodes.len()..=order.len();
    let count = select::fill(&mut order, counts, &Ranked::clone, &|calls| {
        fits(program, &with_calls(calls), &plain)
    });
    with_calls(&order[..count])
}

/// Selects the paths from `roots` to a target that fit the node limit. The cheapest is drawn at any limit.
pub(super) fn paths(
    program: &Program<'_>,
    roots: &[usize],
    target: &Pattern<'_>,
    options: &CallFlowOptions,
) -> Option<Selection> {
    let (plain, within) =
        (options.without_edits(), |limit| paths::paths(program, roots, target, limit, options));
    if !options.show.is_empty() {
        return within(options.max_nodes);
    }

    // A function may be called from several places on those paths.
    let fits = |limit| within(limit).is_none_or(|selection| fits(program, &selection, &plain));
    within(select::largest(1, options.max_nodes.max(1), &fits).unwrap_or(1))
}

fn fits(program: &Program<'_>, selection: &Selection, options: &CallFlowOptions) -> bool {
    // A map has one node for all calls of a function.
    if options.is_map() {
        return true;
    }

    let Ok(tree) = unfold::unfold(program, selection, options, &mut Vec::new()) else {
        return false;
    };
    tree.calls.len() <= options.max_nodes
        && (!options.is_first_draft()
            || fits_page(&render::render(program, selection, &tree, options), false))
}
