//! Coordinate assignment within ranks: positions nodes, dummy nodes and cluster borders with one
//! network simplex run.
//!
//! Step 8 of the layered layout. Constraints separate neighbours in a rank and make each cluster
//! enclose its members and exclude everything else; weights straighten long edges (Gansner et al.
//! 1993, section 4.2, with cluster borders as additional nodes of the auxiliary graph).

use foldhash::HashMap;

use crate::layered::component::Component;
use crate::layered::layers::{EDGE_GAP, Kind, LayerItem, Layers};
use crate::layered::place::relax;
use crate::layered::simplex;
use crate::layered::simplex::Arc;

/// Simplex units per point.
pub(crate) const SCALE: f64 = 2.0;
/// Gap between a cluster and its neighbour, in points.
const CLUSTER_GAP: f64 = 12.0;
/// Gap between a passing edge and a node, in points.
const PASS_GAP: f64 = 8.0;
/// Minimum length of an edge between neighbours in a rank, in points: twice its arrowhead.
const FLAT_EDGE_GAP: f64 = 16.0;
/// Cost of making a cluster larger across, per point.
const CLUSTER_WEIGHT: i64 = 3;
/// Work budget of the network simplex: pivots times nodes.
const WORK_BUDGET: usize = 400_000_000;

/// Coordinates on the `across` axis.
#[derive(Clone, Debug, Default)]
pub(crate) struct Across {
    /// Centre of each item.
    pub(crate) items: Vec<f64>,
    /// Lower and upper bound of each cluster.
    pub(crate) clusters: Vec<(f64, f64)>,
}

/// Assigns `across` coordinates; `node_gap` is the node separation, in points.
pub(crate) fn place(
    component: &Component,
    layers: &Layers,
    offsets: &[[f64; 2]],
    node_gap: f64,
) -> Across {
    let mut arcs = CrossConstraints {
        arcs: Vec::new(),
        net: component,
        layers,
        node_gap,
        edge_gaps: flat_edge_gaps(component, layers),
    };
    let items = layers.items.len();
    arcs.add_rank_constraints();
    arcs.clusters();
    let mut nodes = items + 2 * component.clusters.len();
    let mut start = relax::initial_positions(layers, offsets, &arcs.arcs, nodes);
    for (index, segment) in layers.segments.iter().enumerate() {
        let weight = arcs.weight(segment.edge as usize, segment.ends);
        if weight == 0 {
            continue;
        }
        let shift = units(offsets[index][0] - offsets[index][1]);
        // An auxiliary node below both endpoints, whose cost is their distance.
        let auxiliary = nodes as u32;
        nodes += 1;
        let min_lengths = [(-shift).max(0), shift.max(0)];
        for (end, min_lengths) in segment.ends.into_iter().zip(min_lengths) {
            arcs.arcs.push(Arc { from: auxiliary, to: end, min_length: min_lengths, weight });
        }
        let [a, b] = segment.ends.map(|end| start[end as usize]);
        start.push((a - min_lengths[0]).min(b - min_lengths[1]));
    }
    prefer_smallest_coordinates(component, &mut arcs.arcs, &mut start);
    let nodes = nodes + 1;
    let positions = simplex::solve(nodes, &arcs.arcs, WORK_BUDGET / nodes, Some(start));
    let at = |node: usize| positions[node] as f64 / SCALE;
    Across {
        items: (0..items).map(at).collect(),
        clusters: (0..component.clusters.len())
            .map(|cluster| (at(items + 2 * cluster), at(items + 2 * cluster + 1)))
            .collect(),
    }
}

/// Breaks ties in favour of the smallest `across` coordinates: a source node pulls on all nodes
/// with arcs whose total weight is below any other. Otherwise the pivot sequence would decide, and
/// the same component could look different in two charts.
fn prefer_smallest_coordinates(component: &Component, arcs: &mut Vec<Arc>, start: &mut Vec<i64>) {
    let scale = component.nodes.len() as i64 + 1;
    arcs.iter_mut().for_each(|arc| arc.weight *= scale);
    let first = start.len() as u32;
    // Nodes are the first items.
    arcs.extend((0..component.nodes.len() as u32).map(|to| Arc {
        from: first,
        to,
        min_length: 0,
        weight: 1,
    }));
    start.push(start.iter().copied().min().unwrap_or(0));
}

/// Returns the space for each edge within a rank and its label, in points, by its ends in both orders.
fn flat_edge_gaps(component: &Component, layers: &Layers) -> HashMap<[u32; 2], f64> {
    let mut gaps = HashMap::default();
    for (edge, _) in
        component.edges.iter().zip(&layers.chains).filter(|(_, chain)| chain.is_empty())
    {
        let gap = edge.label.map_or(0.0, |(_, across)| across + PASS_GAP).max(FLAT_EDGE_GAP);
        let (from, to) = (edge.from as u32, edge.to as u32);
        gaps.extend([([from, to], gap), ([to, from], gap)]);
    }
    gaps
}

/// Converts points to simplex units, rounding up to preserve minimum gaps.
fn units(points: f64) -> i64 {
    (points * SCALE).ceil() as i64
}

struct CrossConstraints<'a> {
    arcs: Vec<Arc>,
    net: &'a Component,
    layers: &'a Layers,
    node_gap: f64,
    edge_gaps: HashMap<[u32; 2], f64>,
}

impl CrossConstraints<'_> {
    fn separate(&mut self, from: usize, to: usize, points: f64) {
        let (from, to) = (from as u32, to as u32);
        self.arcs.push(Arc { from, to, min_length: units(points), weight: 0 });
    }

    fn border(&self, cluster: usize, is_last: bool) -> usize {
        self.layers.items.len() + 2 * cluster + usize::from(is_last)
    }

    /// Adds separation constraints between neighbours in each rank, or the cluster borders between
    /// them.
    fn add_rank_constraints(&mut self) {
        for rank in &self.layers.ranks {
            let mut before: Option<u32> = None;
            for id in rank {
                self.add_neighbour_constraint(before, *id);
                before = Some(*id);
            }
            if let Some(last) = before {
                self.close(last, None);
            }
        }
    }

    fn add_neighbour_constraint(&mut self, before: Option<u32>, id: u32) {
        let item = &self.layers.items[id as usize];
        let Some(before) = before else {
            self.open(id, None);
            return;
        };
        let first = &self.layers.items[before as usize];
        if first.cluster == item.cluster {
            let edge_gap = self.edge_gaps.get(&[before, id]).copied().unwrap_or(0.0);
            let gap = self.gap(first, item).max(edge_gap);
            self.separate(before as usize, id as usize, first.after + gap + item.before);
            return;
        }
        let shared = self.net.common_ancestor(first.cluster, item.cluster);
        let closed = self.close(before, shared);
        let opened = self.open(id, shared);
        let (from, bound) = closed.unwrap_or((before as usize, first.after));
        let (to, other) = opened.unwrap_or((id as usize, item.before));
        let passes = |item: &LayerItem, border: Option<_>| border.is_none() && is_dummy(item);
        let gap =
            if passes(first, closed) || passes(item, opened) { PASS_GAP } else { CLUSTER_GAP };
        self.separate(from, to, bound + gap + other);
    }

    /// Constrains the borders of the clusters that end after `id`, up to `outer`; returns the
    /// outermost.
    fn close(&mut self, id: u32, outer: Option<usize>) -> Option<(usize, f64)> {
        let item = &self.layers.items[id as usize];
        let mut inner = (id as usize, item.after);
        let mut found = None;
        for cluster in self.net.ancestors(item.cluster).take_while(|at| Some(*at) != outer) {
            let border = self.border(cluster, true);
            self.separate(inner.0, border, inner.1 + self.net.clusters[cluster].padding.after);
            inner = (border, 0.0);
            found = Some(inner);
        }
        found
    }

    /// Constrains the borders of the clusters that start before `id`.
    fn open(&mut self, id: u32, outer: Option<usize>) -> Option<(usize, f64)> {
        let item = &self.layers.items[id as usize];
        let mut inner = (id as usize, item.before);
        let mut found = None;
        for cluster in self.net.ancestors(item.cluster).take_while(|at| Some(*at) != outer) {
            let border = self.border(cluster, false);
            self.separate(border, inner.0, inner.1 + self.net.clusters[cluster].padding.before);
            inner = (border, 0.0);
            found = Some(inner);
        }
        found
    }

    /// Gives each cluster its minimum size and penalizes any excess.
    fn clusters(&mut self) {
        for (index, cluster) in self.net.clusters.iter().enumerate() {
            let (first, last) = (self.border(index, false), self.border(index, true));
            self.arcs.push(Arc {
                from: first as u32,
                to: last as u32,
                min_length: units(cluster.padding.min_across),
                weight: CLUSTER_WEIGHT,
            });
            if cluster.padding.entry > 0.0
                && let Some(entry) = self.entry(index)
            {
                self.separate(first, entry as usize, cluster.padding.entry);
            }
        }
    }

    /// Returns the first item, in `across` order, at which an edge enters a cluster from the
    /// previous rank.
    fn entry(&self, cluster: usize) -> Option<u32> {
        let rank = self.layers.ranks.get(self.layers.spans[cluster].first)?;
        let is_in =
            |id: u32| self.net.is_descendant(self.layers.items[id as usize].cluster, cluster);
        let is_entered = |id: &&u32| {
            let mut segments = self.layers.segments_in[**id as usize].iter();
            is_in(**id)
                && segments.any(|segment| !is_in(self.layers.segments[*segment as usize].ends[0]))
        };
        rank.iter().find(is_entered).copied()
    }

    fn gap(&self, a: &LayerItem, b: &LayerItem) -> f64 {
        match (is_dummy(a), is_dummy(b)) {
            (true, true) => EDGE_GAP,
            (true, false) | (false, true) => PASS_GAP.min(self.node_gap),
            (false, false) => self.node_gap,
        }
    }

    /// Returns a segment's cost per point of `across` distance. Longer edges are kept straighter.
    fn weight(&self, edge: usize, ends: [u32; 2]) -> i64 {
        let nodes = ends.iter().filter(|end| self.layers.is_node(**end)).count();
        let straightness = match nodes {
            0 => 8.0,
            1 => 3.0,
            _ => 1.0,
        };
        let weight = self.net.edges[edge].hints.weight.clamp(0.0, 1000.0);
        // Even a zero-weight edge should stay reasonably straight.
        ((weight.max(0.1) * straightness * 2.0).round() as i64).max(1)
    }
}

/// Whether an item is only a dummy node or a placeholder.
fn is_dummy(item: &LayerItem) -> bool {
    matches!(item.kind, Kind::Dummy(_) | Kind::Placeholder)
}
