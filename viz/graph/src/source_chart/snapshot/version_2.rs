//! Judges the pictures of the second snapshot format, which framed guards and worded conditions differently.
//!
//! Their snapshots have all calls, conditions and guards, so `changes` tells whether they are still true.
//! Such a picture passes if it also has the nodes and the texts that its recipe gives.

use super::Snapshot;
use super::version_1::{has_steps_and_texts, squeezed};
use crate::graph::flow_graph::FlowGraph;
use crate::source_chart::{CallFlowOptions, OptionEmphasis};

/// Whether a recipe asks for something that no picture of version 1 or 2 has.
pub(super) fn has_later_options(options: &CallFlowOptions) -> bool {
    options.is_map()
        || !options.guards
        || !options.other_roots.is_empty()
        || options.emphasis != OptionEmphasis::default()
}

/// Whether an old picture has the nodes and the texts of `chart`, whose snapshot is `current`.
pub(super) fn has_same_content(
    old: &Snapshot,
    current: &Snapshot,
    chart: &FlowGraph,
    options: &CallFlowOptions,
) -> bool {
    // A label may be for a condition that no frame prints.
    let frames = chart.annotations.cluster_titles.values().map(|title| squeezed(title));
    let frames: String = frames.collect();
    let labels = options.conditions.values().map(|label| squeezed(label));
    let mut printed = labels.filter(|label| frames.contains(label));

    (options.is_draft() || old.node_count == chart.node_count())
        && printed.all(|label| old.text.contains(&label))
        && has_steps_and_texts(old, current, chart, options)
}
