//! The call flow of `raftlens draw`, with the position and the requests of each node.

use raftlens_graph::{DrawOptions, NodeId};
use raftlens_layout::internal::Rect;
use raftlens_model::internal::assemble::Assembly;
use raftlens_render::internal::{Geometry, draw_with_geometry};
use raftlens_tracer::model::Span;

use super::content::Content;
use super::document::{Chart, ChartNode};
use super::overview::Rows;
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
pub(super) fn chart(page: &Content, rows: &Rows<'_>, expand: &str) -> Option<Chart> {
    let CallFlow { graph, traces, .. } = call_flow(page, expand)?;
    let options = DrawOptions { heat: graph.default_heat(), ..DrawOptions::default() };
    let (svg, Geometry { size, origin, placed }) = draw_with_geometry(&graph, &options).ok()?;

    let node = |id: NodeId, rect: &Rect| {
        let node = graph.node(id);
        let cluster = node.owner.first().map_or("", String::as_str);
        ChartNode {
            title: truncate(&node.title, MAX_TITLE),
            service: graph.operation_of(id).map_or(cluster, |(service, _)| service).to_owned(),
            folded: graph.collapsed_group(id).map_or(0, |group| group.members.len()),
            identity: node.identity.clone(),
            rows: rows.encode(traces.get(id.index()).into_iter().flatten()),
            x: rect.x + origin.x,
            y: rect.y + origin.y,
            w: rect.width,
            h: rect.height,
        }
    };

    // The rows of a live page may have moved on when the chart arrives.
    let ids = || rows.requests.iter().map(|request| request.trace_id.to_string()).collect();
    Some(Chart {
        open: expand.to_owned(),
        width: size.width,
        height: size.height,
        boxes: graph.nodes().zip(&placed.nodes).map(|((id, _), rect)| node(id, rect)).collect(),
        ids: page.live.is_some().then(ids),
        svg,
    })
}

/// Builds the call flow of all spans or, on a live page, of its window.
fn call_flow(page: &Content, expand: &str) -> Option<CallFlow> {
    let skipped = if page.live.is_some() { page.batches.len().checked_sub(1)? } else { 0 };
    let batches = || page.batches.iter().skip(skipped);
    let mut traces = batches().next()?.representative();
    batches().skip(1).for_each(|batch| traces.to_mut().append(batch.traces.clone()));

    let mut options = CallFlowOptions { lists_traces: true, ..CallFlowOptions::default() };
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
    CallFlow::build(&traces, &page.findings, &waits, &is_normal, &options).ok()
}
