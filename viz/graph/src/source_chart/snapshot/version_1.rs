//! Judges the pictures of the first snapshot format, which drew all calls of a function as one node.
//!
//! Today's chart of the same recipe has more frames, so the digests differ. Such a picture still passes
//! if it merges no calls, loses nothing to `hide`, and has the steps and texts that the recipe gives.

use std::collections::BTreeSet;

use raftlens_source::internal::outline::BlockKind;

use super::sites::Difference;
use super::{CurrentStep, DrawnFunction, Snapshot, SnapshotChangeKind, unescaped};
use crate::graph::flow_graph::FlowGraph;
use crate::source_chart::CallFlowOptions;
use crate::source_chart::branches::final_jump;
use crate::source_chart::names::Pattern;
use crate::source_chart::program::{Program, ProgramNode};

/// Returns the text of an SVG without its tags and white space, so that wrapping does not matter.
pub(super) fn visible_text(svg: &str) -> String {
    let texts = svg.split('<').filter_map(|element| Some(element.split_once('>')?.1));
    squeezed(&unescaped(&texts.collect::<String>()))
}

pub(super) fn squeezed(text: &str) -> String {
    text.chars().filter(|character| !character.is_whitespace() && *character != '…').collect()
}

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

/// Whether an old picture has the steps and the texts of `chart`, whose snapshot is `current`.
pub(super) fn has_same_content(
    old: &Snapshot,
    current: &Snapshot,
    chart: &FlowGraph,
    options: &CallFlowOptions,
) -> bool {
    // Labels for conditions did not exist.
    options.conditions.is_empty() && has_steps_and_texts(old, current, chart, options)
}

/// The part of [`has_same_content`] that holds for every earlier version.
pub(super) fn has_steps_and_texts(
    old: &Snapshot,
    current: &Snapshot,
    chart: &FlowGraph,
    options: &CallFlowOptions,
) -> bool {
    // Other kinds of charts have not changed.
    if old.functions.is_empty() {
        return false;
    }

    // A draft has room for other nodes today, and its recipe names none.
    if !options.is_draft() && step_names(old) != step_names(current) {
        return false;
    }

    let is_present = |text: &str| old.text.contains(&squeezed(text));
    let authored = options.authored_notes.values().chain(options.groups.keys());
    let mut authored =
        authored.chain(options.edges.iter().map(|edge| &edge.label)).chain([&options.title]);

    // A comment may be cut at another place, so its first line stands for it.
    let mut comments = chart.nodes().filter_map(|(_, node)| {
        let is_old = old.functions.iter().any(|function| function.name == node.identity);
        let line = node.note.as_ref()?.lines().next()?;
        (is_old && !line.starts_with("see ") && !line.starts_with("via ")).then_some(line)
    });
    authored.all(|text| is_present(text)) && (options.is_draft() || comments.all(is_present))
}

/// Returns each function's name, alone and with that of each drawn step.
fn step_names(snapshot: &Snapshot) -> BTreeSet<(&str, Option<&str>)> {
    let mut names = BTreeSet::new();
    for function in &snapshot.functions {
        names.insert((function.name.as_str(), None));
        names.extend(
            function.steps.iter().map(|step| (function.name.as_str(), Some(step.name.as_str()))),
        );
    }
    names
}
