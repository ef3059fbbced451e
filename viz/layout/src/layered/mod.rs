//! Layered (Sugiyama) layout for directed graphs with nested clusters and ports.
//!
//! ```text
//! Frame --Component::split--> Component --acyclic, rank--> Ranking --Layers::new, order--> Layers
//!   --place (ports, across, along)--> coordinates --route (funnel, detour), pack--> Placed
//! ```
//!
//! The phases are cycle removal, rank assignment, crossing minimization, coordinate assignment and
//! edge routing, following Sugiyama, Tagawa and Toda (1981) and Gansner, Koutsofios, North and Vo
//! (1993). There are two differences: ranks are global across clusters, so the drawing has one
//! reading order, and edges are routed around nodes and unrelated clusters as obstacles.

mod acyclic;
mod component;
mod frame;
mod layers;
mod order;
mod pack;
mod place;
mod rank;
mod route;
mod simplex;

use super::geometry::{Placed, PlacedEdge, Point, Rect, Size, SizedGraph, SizedNode, Splines};
use component::Component;
use frame::Frame;
use place::{across, along, ports};
use route::RouteScene;

/// Default node separation within a rank, in points.
const NODE_GAP: f64 = 16.0;
/// Default rank separation, in points.
const RANK_GAP: f64 = 36.0;

/// Lays out a validated graph.
pub(crate) fn place(graph: &SizedGraph) -> Placed {
    let mut is_empty = vec![true; graph.clusters.len()];
    for cluster in &graph.clusters {
        if let Some(parent) = cluster.parent {
            is_empty[parent] = false;
        }
    }
    for cluster in graph.nodes.iter().filter_map(|sized| sized.cluster) {
        is_empty[cluster] = false;
    }
    if !is_empty.contains(&true) {
        return place_filled(graph);
    }
    // Give each empty cluster a zero-size node, so that it gets a position.
    let mut filled = graph.clone();
    for cluster in (0..is_empty.len()).filter(|cluster| is_empty[*cluster]) {
        filled.nodes.push(SizedNode { cluster: Some(cluster), ..SizedNode::default() });
    }
    let mut placed = place_filled(&filled);
    placed.nodes.truncate(graph.nodes.len());
    placed
}

/// Like [`place`], for a graph without empty clusters.
fn place_filled(graph: &SizedGraph) -> Placed {
    let frame = Frame::new(graph);
    let components = Component::split(graph, &frame);
    let gaps = (
        graph.hints.box_gap.filter(|gap| gap.is_finite()).unwrap_or(NODE_GAP).clamp(4.0, 500.0),
        graph.hints.rank_gap.filter(|gap| gap.is_finite()).unwrap_or(RANK_GAP).clamp(16.0, 2000.0),
    );
    let mut layouts: Vec<Placed> = components
        .iter()
        .map(|component| place_component(component, gaps, graph.hints.splines))
        .collect();
    layouts.iter_mut().for_each(Placed::normalize);
    let offsets = pack::pack(&layouts, frame.aspect(graph.hints.aspect));
    let mut placed = Placed {
        size: Size::default(),
        nodes: vec![Rect::default(); graph.nodes.len()],
        clusters: vec![Rect::default(); graph.clusters.len()],
        edges: vec![PlacedEdge::default(); graph.edges.len()],
    };
    for ((component, layout), (dx, dy)) in components.iter().zip(layouts).zip(offsets) {
        for (rect, origin) in layout.nodes.iter().zip(&component.global_indices) {
            placed.nodes[*origin] = rect.moved(dx, dy);
        }
        for (rect, cluster) in layout.clusters.iter().zip(&component.clusters) {
            placed.clusters[cluster.global_index] = rect.moved(dx, dy);
        }
        for (mut edge, sized) in layout.edges.into_iter().zip(&component.edges) {
            for at in &mut edge.points {
                *at = Point { x: at.x + dx, y: at.y + dy };
            }
            edge.label = edge.label.map(|rect| rect.moved(dx, dy));
            placed.edges[sized.global_index] = edge;
        }
    }
    frame.restore(&mut placed);
    placed
}

/// Lays out one connected component.
fn place_component(
    component: &Component,
    (node_gap, rank_gap): (f64, f64),
    splines: Splines,
) -> Placed {
    let ranking = rank::rank(component);
    let layers = order::order(component, &ranking);
    let offsets = ports::offsets(component, &ranking, &layers);
    let across = across::place(component, &layers, &offsets, node_gap);
    let along = along::place(component, &layers, rank_gap);
    let scene = RouteScene {
        net: component,
        ranking: &ranking,
        layers: &layers,
        offsets: &offsets,
        across: &across,
        along: &along,
    };
    route::route(&scene, splines)
}
