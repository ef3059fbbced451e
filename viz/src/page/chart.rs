//! The call flow of `raftlens draw`, with the position and the operations of each node.

use raftlens_graph::internal::{Geometry, Rect, draw_with_geometry, number};
use raftlens_graph::{DrawOptions, EdgeKind, FlowGraph, NodeId};
use raftlens_tracer::internal::model::assemble::Assembly;
use raftlens_tracer::model::Span;

use super::content::Content;
use super::document::{Chart, ChartCluster, ChartEdge, ChartNode};
use super::values::truncate;
use crate::call_flow::is_normal;
use crate::{CallFlow, CallFlowOptions};

/// Expands as much as is legible.
pub(super) const EXPAND_AUTO: &str = "";
/// Expands all services.
pub(super) const EXPAND_ALL: &str = "*";
/// Expands as little as possible.
const EXPAND_NONE: &str = "-";

/// Node limit when everything is expanded; layout takes superlinear time.
const MAX_NODES: usize = 250;
/// Maximum title length in a tooltip, in characters.
const MAX_TITLE: usize = 200;

/// Returns the chart with a service or group expanded; `None` if that does not exist or there is
/// nothing to draw.
pub(super) fn chart(page: &Content, expand: &str) -> Option<Chart> {
    let graph = call_flow(page, expand)?;
    let options = DrawOptions { heat: graph.default_heat(), ..DrawOptions::default() };
    let (svg, geometry) = draw_with_geometry(&graph, &options).ok()?;
    let Geometry { size, origin, placed } = &geometry;
    let moved = |rect: &Rect| Rect { x: rect.x + origin.x, y: rect.y + origin.y, ..*rect };

    let mut clusters = Vec::new();
    for (cluster, rect) in graph.clusters().0.iter().zip(&placed.clusters) {
        let Rect { x, y, width: w, height: h } = moved(rect);
        clusters.push(ChartCluster { title: cluster.path.join(" / "), x, y, w, h });
    }

    Some(Chart {
        open: expand.to_owned(),
        width: size.width,
        height: size.height,
        boxes: graph
            .nodes()
            .zip(&placed.boxes)
            .map(|((id, _), rect)| node(page, &graph, id, moved(rect)))
            .collect(),
        clusters,
        arrows: edges(&graph, &geometry),
        svg,
    })
}

/// Builds the call flow of all spans or, on a live page, of its window.
fn call_flow(page: &Content, expand: &str) -> Option<FlowGraph> {
    let skipped = if page.live.is_some() { page.batches.len().checked_sub(1)? } else { 0 };
    let batches = || page.batches.iter().skip(skipped);
    let mut traces = batches().next()?.representative();
    batches().skip(1).for_each(|batch| traces.to_mut().append(batch.traces.clone()));

    let mut options = CallFlowOptions::default();
    let part = if page.indexed_requests.is_some() { "a sample of " } else { "" };
    options.spans.title = format!("{part}{}", page.title);
    match expand {
        EXPAND_AUTO => {}
        EXPAND_ALL => options.max_nodes = Some(MAX_NODES),
        EXPAND_NONE => options.max_nodes = Some(traces.resources.len().clamp(2, MAX_NODES)),
        name => options.expand.push(name.to_owned()),
    }

    let waits = |assembly: &Assembly<'_>, root: usize| {
        batches().find_map(|batch| batch.analysis.request(&traces.spans[root])?.waits_in(assembly))
    };
    let is_normal = |span: &Span| batches().find_map(|batch| is_normal(&batch.analysis, span));
    Some(CallFlow::build(&traces, &page.findings, &waits, &is_normal, &options).ok()?.graph)
}

fn node(page: &Content, graph: &FlowGraph, id: NodeId, rect: Rect) -> ChartNode {
    let node = graph.node(id);
    let members = graph.collapsed_group(id).map_or(&[][..], |group| &group.members);
    let mut ops: Vec<u32> = members
        .iter()
        .flat_map(|member| {
            operations(page, member.owner.first().map_or("", String::as_str), &member.identity)
        })
        .collect();

    // The cluster of a calling context may be its module.
    let cluster = node.owner.first().map_or("", String::as_str);
    let (service, operation) = graph.operation_of(id).unwrap_or((cluster, &node.identity));
    for name in [operation, &node.title] {
        if ops.is_empty() {
            ops = operations(page, service, name);
        }
    }

    let title = truncate(&node.title, MAX_TITLE);
    let Rect { x, y, width: w, height: h } = rect;
    ChartNode {
        lines: vec![title.clone()],
        title,
        service: service.to_owned(),
        folded: members.len(),
        identity: node.identity.clone(),
        ops,
        x,
        y,
        w,
        h,
    }
}

/// Returns the operations of a name: those of a service if it has any, or else all.
fn operations(page: &Content, service: &str, name: &str) -> Vec<u32> {
    let is_own = |number: &u32| *service == *page.operations.list[*number as usize].service;
    let (own, others): (Vec<_>, Vec<_>) = page.operations.named(name).into_iter().partition(is_own);
    if own.is_empty() { others } else { own }
}

fn edges(graph: &FlowGraph, Geometry { origin, placed, .. }: &Geometry) -> Vec<ChartEdge> {
    let mut edges = Vec::new();
    for ((id, from, to, edge), route) in graph.edges().zip(&placed.arrows) {
        let points: Vec<String> = route
            .points
            .iter()
            .map(|point| format!("{} {}", number(point.x + origin.x), number(point.y + origin.y)))
            .collect();
        edges.push(ChartEdge {
            from: from.index(),
            to: to.index(),
            kind: if edge.kind == EdgeKind::Call { "call" } else { "handover" },
            count: edge.count,
            failed: graph.edge_failures(id),
            d: format!("M{}", points.join("L")),
        });
    }
    edges
}
