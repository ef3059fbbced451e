//! `raftlens slow -o why.svg`: a call graph annotated with what changed, by how much and since
//! when.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;
use raftlens_tracer::explain::{CallsBetween, ChangedPart, Explained, Reason};
use raftlens_tracer::write_duration;
use raftlens_viz::{EdgeKind, FlowEdge, FlowGraph, FlowNode, Heat, Provenance};

use crate::picture::PictureArgs;
use crate::usage::Usage;

/// Minimum excess latency for a part to be highlighted, relative to the largest part.
const PART_MIN: f64 = 0.05;

/// Whether the path is a diagram file instead of a directory.
pub(crate) fn is_picture(path: &Path) -> bool {
    let ending = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
    !path.is_dir() && ["svg", "png", "pdf", "dot", "mmd"].contains(&ending)
}

/// Draws the input's call graph, annotated with its first finding of a change.
pub(crate) fn draw(path: &Path, explained: &Explained) -> Result<()> {
    let calls = explained.calls_between();
    if calls.is_empty() {
        let message =
            "-o: no service and no operation calls another one here, so there is nothing to draw";
        return Err(Usage(message.to_owned()).into());
    }
    let reason = explained.paths.reasons().reasons.iter().find(|reason| reason.changed.is_some());
    let graph = graph(&calls, reason);
    PictureArgs::to(&path.to_string_lossy()).write(&graph, Heat::None, None)
}

fn graph(calls: &[CallsBetween], reason: Option<&Reason>) -> FlowGraph {
    let changed = reason.and_then(|reason| reason.changed.as_ref());
    let when =
        changed.and_then(|change| change.when()).map(|it| format!(" {it}")).unwrap_or_default();
    let title =
        reason.map_or_else(|| "nothing changed".into(), |reason| format!("{}{when}", reason.what));
    let mut graph = FlowGraph::new(title);
    let parts = changed.map_or(&[][..], |change| &change.parts);
    let all_ns = |it: &ChangedPart| it.more_ns as f64 * it.calls as f64;
    let most_ns = parts.first().map_or(0.0, all_ns);
    let parts: Vec<&ChangedPart> =
        parts.iter().filter(|part| all_ns(part) >= most_ns * PART_MIN).collect();
    let mut boxes = BTreeMap::new();
    for name in calls.iter().flat_map(|call| [&call.from, &call.to]) {
        boxes.entry(name.as_str()).or_insert_with(|| {
            let of_it = |it: &&&ChangedPart| {
                it.to.is_none() && (it.service == *name || it.operation == *name)
            };
            // A finding without timings applies to its service.
            let is_reason = reason.is_some_and(|reason| {
                parts.is_empty() && reason.what.split(' ').next() == Some(name.as_str())
            });
            let part = parts.iter().find(of_it);
            let mut shown = FlowNode {
                identity: name.clone(),
                title: name.clone(),
                note: part.map(|part| more(part)).or(is_reason.then(|| "changed".to_owned())),
                ..FlowNode::default()
            };
            if shown.note.is_some() {
                shown.provenance = Provenance::Slower;
            }
            graph.add_node(shown)
        });
    }
    for it in calls {
        let (Some(from), Some(to)) = (boxes.get(&*it.from), boxes.get(&*it.to)) else { continue };
        let mut arrow = FlowEdge::new(EdgeKind::Call);
        arrow.count = it.calls;
        let way = parts.iter().find(|part| {
            part.service == it.from && part.to.as_ref().is_some_and(|to| *to == it.to)
        });
        if let Some(way) = way {
            arrow.provenance = Provenance::Slower;
            arrow.words.push(format!("{} on the way", more(way)));
        }
        graph.add_edge(*from, *to, arrow);
    }
    graph
}

fn more(part: &ChangedPart) -> String {
    format!("+{}", write_duration(part.more_ns))
}
