//! Layered (Sugiyama) layout for directed graphs with nested clusters and ports.
//!
//! ```text
//! Frame --Net::parts--> Net --acyclic, rank--> Ranking --Layers::new--> Layers --order--> Layers
//!   --ends, across, shorten--> places across --along--> places
//!   --route (funnel, detour)--> Placed --pack, restore--> Placed
//! ```
//!
//! The phases are cycle removal, rank assignment, crossing minimization, coordinate assignment and
//! edge routing, following Sugiyama, Tagawa and Toda (1981) and Gansner, Koutsofios, North and Vo
//! (1993). There are two differences: ranks are global across clusters, so the drawing has one
//! reading order, and edges are routed around nodes and unrelated clusters as obstacles.

mod acyclic;
mod frame;
mod layers;
mod net;
mod order;
mod pack;
mod place;
mod rank;
mod route;
mod simplex;

use super::geometry::{Placed, PlacedEdge, Point, Rect, Size, SizedGraph, SizedNode, Splines};
use frame::Frame;
use layers::Layers;
use net::Net;
use place::across::Across;
use place::{across, along, ends};
use rank::Ranking;
use route::Scene;

/// Default node separation within a rank, in points.
const BOX_GAP: f64 = 16.0;
/// Default rank separation, in points.
const RANK_GAP: f64 = 36.0;

/// Maximum factor by which `across` edge length may grow to keep nodes in input order.
const MAX_STRETCHED: f64 = 1.3;

/// Lays out a validated graph.
pub(crate) fn place(graph: &SizedGraph) -> Placed {
    let mut is_empty = vec![true; graph.clusters.len()];
    for cluster in &graph.clusters {
        if let Some(parent) = cluster.parent {
            is_empty[parent] = false;
        }
    }
    for cluster in graph.boxes.iter().filter_map(|sized| sized.cluster) {
        is_empty[cluster] = false;
    }
    if !is_empty.contains(&true) {
        return place_filled(graph);
    }
    // Give each empty cluster a zero-size node, so that it gets a position.
    let mut filled = graph.clone();
    for cluster in (0..is_empty.len()).filter(|cluster| is_empty[*cluster]) {
        filled.boxes.push(SizedNode { cluster: Some(cluster), ..SizedNode::default() });
    }
    let mut placed = place_filled(&filled);
    placed.boxes.truncate(graph.boxes.len());
    placed
}

/// Like [`place`], for a graph without empty clusters.
fn place_filled(graph: &SizedGraph) -> Placed {
    let frame = Frame::new(graph);
    let nets = Net::parts(graph, &frame);
    let gaps = (
        graph.hints.box_gap.filter(|gap| gap.is_finite()).unwrap_or(BOX_GAP).clamp(4.0, 500.0),
        graph.hints.rank_gap.filter(|gap| gap.is_finite()).unwrap_or(RANK_GAP).clamp(16.0, 2000.0),
    );
    let mut parts: Vec<Placed> =
        nets.iter().map(|net| part(net, gaps, graph.hints.splines)).collect();
    parts.iter_mut().for_each(Placed::fit);
    let places = pack::pack(&parts, frame.aspect(graph.hints.aspect));
    let mut placed = Placed {
        size: Size::default(),
        boxes: vec![Rect::default(); graph.boxes.len()],
        clusters: vec![Rect::default(); graph.clusters.len()],
        arrows: vec![PlacedEdge::default(); graph.arrows.len()],
    };
    for ((net, part), (dx, dy)) in nets.iter().zip(parts).zip(places) {
        for (rect, origin) in part.boxes.iter().zip(&net.origins) {
            placed.boxes[*origin] = rect.moved(dx, dy);
        }
        for (rect, cluster) in part.clusters.iter().zip(&net.clusters) {
            placed.clusters[cluster.origin] = rect.moved(dx, dy);
        }
        for (mut arrow, sized) in part.arrows.into_iter().zip(&net.arrows) {
            for at in &mut arrow.points {
                *at = Point { x: at.x + dx, y: at.y + dy };
            }
            arrow.label = arrow.label.map(|rect| rect.moved(dx, dy));
            placed.arrows[sized.origin] = arrow;
        }
    }
    frame.restore(&mut placed);
    placed
}

/// Lays out one connected component.
fn part(net: &Net, (box_gap, rank_gap): (f64, f64), splines: Splines) -> Placed {
    let ranking = rank::rank(net);
    let Spread { layers, offsets, across } = spread(net, &ranking, box_gap);
    let along = along::place(net, &layers, rank_gap);
    let scene = Scene {
        net,
        ranking: &ranking,
        layers: &layers,
        offsets: &offsets,
        across: &across,
        along: &along,
    };
    route::route(&scene, splines)
}

/// An ordering with its `across` coordinates.
struct Spread {
    layers: Layers,
    offsets: Vec<[f64; 2]>,
    across: Across,
}

impl Spread {
    /// Returns the total `across` distance of all edges.
    fn stretch(&self) -> f64 {
        self.across.stretch(&self.layers, &self.offsets)
    }
}

/// Orders the ranks of a component, staying close to the input order unless that lengthens edges
/// much, and avoiding long detours with little benefit.
fn spread(net: &Net, ranking: &Ranking, box_gap: f64) -> Spread {
    let placed = |layers: Layers| {
        let offsets = ends::offsets(net, ranking, &layers);
        let across = across::place(net, &layers, &offsets, box_gap);
        Spread { layers, offsets, across }
    };
    let (found, settled) = order::order(net, ranking);
    let found = placed(found);
    let most = MAX_STRETCHED * found.stretch();
    let settled = settled.into_iter().map(placed).find(|spread| spread.stretch() <= most);
    let chosen = settled.unwrap_or(found);
    let shorter = order::shorten::shorten(net, &chosen.layers, &chosen.across).map(placed);
    shorter.filter(|spread| spread.stretch() < chosen.stretch()).unwrap_or(chosen)
}
