//! Judges whether a picture of an earlier snapshot format is still that of its recipe.
//!
//! Its digest cannot be computed again, since today's chart of the same recipe has other frames, words or drafts.
//! `changes.rs` tells whether its calls are still those of the source. It must also have the steps and the texts
//! that its recipe gives, none that the recipe hides, and the size that the recipe allows.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_graph::FlowGraph;
use raftlens_graph::internal::is_path_named;
use raftlens_render::internal::{Mark, chart_size};

use super::super::labels::base_name;
use super::super::names::last_segment;
use super::super::options::OptionEmphasis;
use super::{CallFlowOptions, ELEMENT, Snapshot, unescaped};
use crate::call_flow::entry::parse;

/// A text that was cut has kept at least this many bytes: the narrowest line of any version.
const MIN_CUT_LENGTH: usize = 20;

/// A draft may end 1/N of its nodes below its limit, because all calls of its next function did not fit.
const UNUSED_NODES_DIVISOR: usize = 8;

/// What the SVG of such a picture shows.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Picture {
    /// Its text without white space, so that wrapping does not matter.
    text: String,
    /// The number of nodes with each name.
    nodes: BTreeMap<String, usize>,
    highlights: usize,
    /// In pixels.
    width: u32,
}

impl Picture {
    pub(super) fn read(svg: &str) -> Picture {
        let elements = svg.split('<').filter(|element| !element.starts_with(&ELEMENT[1..]));
        let texts = elements.filter_map(|element| Some(element.split_once('>')?.1));
        let mut picture =
            Picture { text: squeezed(&unescaped(&String::from_iter(texts))), ..Picture::default() };

        for identity in attribute_values(svg, "data-identity") {
            *picture.nodes.entry(base_name(&unescaped(identity)).to_owned()).or_default() += 1;
        }
        let classes = attribute_values(svg, "class");
        picture.highlights =
            classes.filter(|it| it.starts_with("box ") && it.contains(" highlight")).count();
        let width = attribute_values(svg, "width").next().and_then(|it| it.parse::<f64>().ok());
        picture.width = width.unwrap_or(0.0) as u32;
        picture
    }

    /// Whether it has a text, whole or up to an ellipsis.
    fn has(&self, text: &str) -> bool {
        let text = squeezed(text.trim_end_matches('…'));
        let mut starts =
            text.char_indices().map(|(at, _)| &text[..at]).filter(|it| it.len() >= MIN_CUT_LENGTH);
        self.text.contains(&text) || starts.any(|start| self.text.contains(&format!("{start}…")))
    }
}

fn attribute_values<'a>(svg: &'a str, name: &str) -> impl Iterator<Item = &'a str> {
    let values = Vec::from_iter(svg.split(&format!(" {name}=\"")).skip(1));
    values.into_iter().filter_map(|rest| Some(rest.split_once('"')?.0))
}

fn squeezed(text: &str) -> String {
    text.replace(char::is_whitespace, "")
}

/// Whether an `old` picture can stand for `chart`, which has the snapshot `current`.
pub(super) fn looks_like(
    old: &Snapshot,
    current: &Snapshot,
    chart: &FlowGraph,
    options: &CallFlowOptions,
) -> bool {
    // A picture without functions is no call flow. Those have not changed, so their digests decide.
    if old.functions.is_empty() || old.version < 3 && has_later_options(options) {
        return false;
    }

    // No earlier picture could omit its footer, or keep columns that are too wide.
    if !options.has_footer || options.keeps_columns {
        return false;
    }

    // A draft has room for other nodes today. The first format merged calls, and the maps of the third had others.
    let has_same_steps = options.is_draft() || old.version == 3 && options.is_map() || {
        let node_count: usize = old.picture.nodes.values().sum();
        step_names(old) == step_names(current)
            && (old.version < 2 || node_count == chart.node_count())
    };

    let is_too_wide = !options.is_map()
        && old.picture.width > options.width
        && chart_size(chart).is_ok_and(|size| size.width <= f64::from(options.width));
    has_same_steps
        && !is_too_wide
        && !(options.is_draft() && has_other_limits(old, current, chart, options))
        && !has_hidden_step(old, chart, options)
        && has_edits(old, chart, options)
}

/// Whether an `old` draft was made with another `depth` or `max-nodes`. It records neither, but a draft of any
/// version grows until it meets one of them.
fn has_other_limits(
    old: &Snapshot,
    current: &Snapshot,
    chart: &FlowGraph,
    options: &CallFlowOptions,
) -> bool {
    let (old_nodes, nodes) = (old.picture.nodes.values().sum::<usize>(), chart.node_count());
    let (old_depth, depth) = (call_depth(old), call_depth(current));

    let has_too_many = old_nodes > options.max_nodes.max(nodes);
    let is_too_deep = options.max_depth.is_some_and(|limit| old_depth > limit.max(depth));
    if has_too_many || is_too_deep {
        return true;
    }

    // Without a limit, a draft ends with its page, which has room for other nodes today. The first format
    // merged calls.
    if options.is_first_draft() || old.version < 2 {
        return false;
    }
    let has_too_few = nodes > old_nodes + (old_nodes / UNUSED_NODES_DIVISOR).max(1);
    let is_too_shallow = options.max_depth.is_some() && depth > old_depth && nodes > old_nodes;
    has_too_few || is_too_shallow
}

/// Returns the most calls that any drawn step is away from a root, by breadth-first search.
fn call_depth(snapshot: &Snapshot) -> usize {
    let calls = step_names(snapshot).into_iter();
    let calls = Vec::from_iter(calls.filter_map(|(caller, step)| Some((caller, step?))));

    let is_called =
        |name: &str| calls.iter().any(|(caller, step)| *step == name && *caller != name);
    let mut reached = BTreeSet::from_iter(calls.iter().map(|(caller, _)| *caller));
    reached.retain(|name| !is_called(name));

    let mut depth = 0;
    loop {
        let next = calls
            .iter()
            .filter(|(caller, step)| reached.contains(caller) && !reached.contains(step));
        let next = Vec::from_iter(next.map(|(_, step)| *step));
        if next.is_empty() {
            return depth;
        }
        reached.extend(next);
        depth += 1;
    }
}

/// Whether a recipe asks for something that no picture of version 1 or 2 has.
fn has_later_options(options: &CallFlowOptions) -> bool {
    options.is_map()
        || !options.guards
        || !options.other_roots.is_empty()
        || options.emphasis != OptionEmphasis::default()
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

/// Whether it has more nodes of some name than `chart`, and the recipe hides that name, its type or its module.
fn has_hidden_step(old: &Snapshot, chart: &FlowGraph, options: &CallFlowOptions) -> bool {
    old.picture.nodes.iter().any(|(name, count)| {
        let now = chart.nodes().filter(|(_, node)| base_name(&node.identity) == name).count();
        let function = old.functions.iter().find(|function| function.name == *name);
        let path = format!("{}::{name}", function.map_or("", |function| &function.module));

        let mut hidden =
            options.hide.iter().filter_map(|entry| parse(entry).pop()).map(|it| it.name);
        *count > now
            && hidden
                .any(|it| is_path_named(&path, it) || is_path_named(&path, &format!("{it}::*")))
    })
}

/// Whether it has the names, texts and highlights of the recipe.
fn has_edits(old: &Snapshot, chart: &FlowGraph, options: &CallFlowOptions) -> bool {
    let tables = [&options.authored_notes, &options.titles, &options.frame_titles];
    let mut texts =
        Vec::from_iter(tables.into_iter().flat_map(BTreeMap::values).map(String::as_str));
    texts.extend(options.groups.keys().chain([&options.title]).map(String::as_str));
    texts.extend(options.edges.iter().map(|edge| edge.label.as_str()));

    // The root of `a > b` is drawn too, unless it is hidden.
    let names = options.required_names().filter(|name| !options.hide.iter().any(|it| it == name));
    texts.extend(
        names
            .map(last_segment)
            .filter(|_| options.is_draft() || options.is_map() && old.version == 3),
    );

    // A label may be for a condition that no frame prints.
    let frames =
        String::from_iter(chart.clusters().0.iter().map(|frame| chart.cluster_title(frame)));
    texts.extend(
        options.conditions.values().map(String::as_str).filter(|label| frames.contains(label)),
    );

    for (_, node) in chart.nodes() {
        let is_old = !options.is_draft()
            && old.functions.iter().any(|function| function.name == node.identity);
        let lines = node.note.iter().filter(|_| is_old).flat_map(|note| note.lines().next());
        texts.extend(lines.filter(|line| !line.starts_with("see ") && !line.starts_with("via ")));
    }

    let has_highlight = chart.annotations.has(Mark::Highlight);
    has_highlight == (old.picture.highlights > 0)
        && texts.into_iter().all(|text| old.picture.has(text))
}
