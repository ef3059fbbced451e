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
        let message = "-o: the input has no calls between services or operations to draw";
        return Err(Usage(message.to_owned()).into());
    }
    let reason = explained.paths.reasons().reasons.iter().find(|reason| reason.changed.is_some());
    let graph = graph(&calls, reason);
    PictureArgs::to(&path.to_string_lossy()).write(&graph, Heat::None, None)
}

fn graph(calls: &[CallsBetween], reason: Option<&Reason>) -> FlowGraph {
    let changed = reason.and_then(|reason| reason.changed.as_ref());
    let when =
        changed.and_then(|change| change.when()).map(|when| format!(" {when}")).unwrap_or_default();
    let title =
        reason.map_or_else(|| "nothing changed".into(), |reason| format!("{}{when}", reason.what));
    let mut graph = FlowGraph::new(title);
    let parts = changed.map_or(&[][..], |change| &change.parts);
    let total_ns = |part: &ChangedPart| part.more_ns as f64 * part.calls as f64;
    let max_ns = parts.first().map_or(0.0, total_ns);
    let parts: Vec<&ChangedPart> =
        parts.iter().filter(|part| total_ns(part) >= max_ns * PART_MIN).collect();
    let mut nodes = BTreeMap::new();
    for name in calls.iter().flat_map(|call| [&call.from, &call.to]) {
        nodes.entry(name.as_str()).or_insert_with(|| {
            let is_own = |part: &&&ChangedPart| {
                part.to.is_none() && (part.service == *name || part.operation == *name)
            };
            // A finding without timings applies to its service.
            let is_reason = reason.is_some_and(|reason| {
                parts.is_empty() && reason.what.split(' ').next() == Some(name.as_str())
            });
            let part = parts.iter().find(is_own);
            let mut node = FlowNode {
                identity: name.clone(),
                title: name.clone(),
                note: part.map(|part| increase(part)).or(is_reason.then(|| "changed".to_owned())),
                ..FlowNode::default()
            };
            if node.note.is_some() {
                node.provenance = Provenance::Slower;
            }
            graph.add_node(node)
        });
    }
    for call in calls {
        let (Some(from), Some(to)) = (nodes.get(&*call.from), nodes.get(&*call.to)) else {
            continue;
        };
        let mut edge = FlowEdge::new(EdgeKind::Call);
        edge.count = call.calls;
        let transit = parts.iter().find(|part| {
            part.service == call.from && part.to.as_ref().is_some_and(|to| *to == call.to)
        });
        if let Some(transit) = transit {
            edge.provenance = Provenance::Slower;
            edge.words.push(format!("{} in transit", increase(transit)));
        }
        graph.add_edge(*from, *to, edge);
    }
    graph
}

fn increase(part: &ChangedPart) -> String {
    format!("+{}", write_duration(part.more_ns))
}
