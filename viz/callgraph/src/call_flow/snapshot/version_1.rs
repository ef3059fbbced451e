//! Finds what a picture of the first snapshot format misstates. It drew all calls of a function as one node.

use std::collections::BTreeSet;

use raftlens_source::internal::outline::BlockKind;

use super::sites::Difference;
use super::{CurrentStep, DrawnFunction, SnapshotChangeKind};
use crate::call_flow::CallFlowOptions;
use crate::call_flow::branches::final_jump;
use crate::call_flow::names::Pattern;
use crate::call_flow::program::{Program, ProgramNode};

/// Returns what the picture has always misstated about a function. `steps` are its drawn steps.
pub(super) fn misstatements(
    program: &Program<'_>,
    old: &DrawnFunction,
    function: usize,
    steps: &[&CurrentStep],
    options: &CallFlowOptions,
) -> Vec<Difference> {
    // A tree of callers says nothing about order.
    if options.root.is_none() {
        return Vec::new();
    }

    // With `show`, each guard had its own node for a callee.
    let outline = program.outline(function);
    let node_of = |call: &usize| {
        let mut blocks = outline.ancestors(outline.steps[*call].block);
        let is_loop = |block: usize| matches!(outline.blocks[block].kind, BlockKind::Loop(_));
        blocks.find(|block| {
            !options.show.is_empty() && !is_loop(*block) && final_jump(outline, *block).is_some()
        })
    };

    let mut differences = Vec::new();
    for step in steps {
        // Each place that returns a variant had its own node.
        let is_returned = step.nodes.iter().any(|node| matches!(node, ProgramNode::Returned(..)));
        let nodes: BTreeSet<_> = step.calls.iter().map(node_of).collect();
        if !is_returned && nodes.len() < step.calls.len() {
            let text =
                format!("the picture merges the {} calls of {}", step.calls.len(), step.step.name);
            differences.push((SnapshotChangeKind::Outdated, text, Some(step.line)));
        }
    }

    let node = ProgramNode::Function(function);
    let is_hidden =
        options.hide.iter().any(|name| Pattern::new(program.model, name).matches(program, &node));
    let has_condition =
        old.steps.iter().flat_map(|step| &step.conditions).any(|code| !code.is_empty());
    if is_hidden && (has_condition || old.steps.len() > 1) {
        let text = "the picture does not keep the order and conditions of this hidden function";
        differences.push((SnapshotChangeKind::Outdated, text.to_owned(), None));
    }
    differences
}
