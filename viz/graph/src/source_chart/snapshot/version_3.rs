//! Judges the pictures of the third and fourth snapshot formats, whose edges and drafts differ from today's.
//!
//! `changes` tells whether their functions and calls are still those of the source. Such a picture then
//! passes, unless its recipe has a name or a text that it lacks.

use super::Snapshot;
use super::version_1::squeezed;
use crate::source_chart::CallFlowOptions;
use crate::source_chart::names::last_segment;

/// Whether an old picture has the steps that `options` name, and their title, notes, groups and labels.
pub(super) fn has_recipe_texts(old: &Snapshot, options: &CallFlowOptions) -> bool {
    let labels = options.edges.iter().map(|edge| &edge.label);
    let texts = options.authored_notes.values().chain(options.groups.keys()).chain(labels);
    let texts = texts.chain([&options.title]).map(String::as_str);

    // The root of `a > b` is drawn too, unless it is hidden.
    let names = options.required_names().filter(|name| !options.hide.iter().any(|it| it == name));
    let names = names.map(last_segment);

    // A picture without functions is no call flow, and has not changed.
    !old.functions.is_empty() && texts.chain(names).all(|text| old.text.contains(&squeezed(text)))
}
