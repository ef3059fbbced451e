//! Coordinate assignment along the rank direction: the offset of each rank, and of each node within
//! it.
//!
//! Step 9 of the layered layout. A rank is as wide as its widest node, and the gaps between ranks
//! leave space for the borders of clusters that start or end there. A sink is aligned to the front
//! of its rank and a source to the back, which minimizes their edge lengths.

use crate::layered::component::Component;
use crate::layered::layers::{Kind, Layers};

/// Gap between a cluster's border and the next rank, in points.
const BORDER_GAP: f64 = 10.0;

/// Coordinates on the `along` axis.
#[derive(Clone, Debug, Default)]
pub(crate) struct Along {
    /// Start and end of each rank.
    pub(crate) ranks: Vec<(f64, f64)>,
    /// Start and end of each item.
    pub(crate) items: Vec<(f64, f64)>,
    /// Start and end of each cluster.
    pub(crate) clusters: Vec<(f64, f64)>,
    /// The part of the gap after each rank that is free of nodes and borders.
    pub(crate) gaps: Vec<(f64, f64)>,
}

/// Assigns `along` coordinates; `rank_gap` is the rank separation, in points.
pub(crate) fn place(component: &Component, layers: &Layers, rank_gap: f64) -> Along {
    let count = layers.ranks.len();
    let fronts = border_space_before(component, layers);
    let has_labels = layers.items.iter().any(|item| matches!(item.kind, Kind::Label(_)));
    // With labels, every other rank holds only labels, so its two gaps count as one.
    let rank_gap = if has_labels { rank_gap * 0.55 } else { rank_gap };
    let none = (f64::INFINITY, f64::NEG_INFINITY);
    let mut inner = vec![none; component.clusters.len()];
    let mut ends: Vec<Vec<usize>> = vec![Vec::new(); count];
    for (cluster, span) in layers.spans.iter().enumerate().rev() {
        ends[span.last].push(cluster);
    }
    let mut along = Along {
        ranks: Vec::with_capacity(count),
        items: vec![(0.0, 0.0); layers.items.len()],
        clusters: vec![(0.0, 0.0); component.clusters.len()],
        gaps: Vec::with_capacity(count),
    };
    let mut from = 0.0;
    for (rank, row) in layers.ranks.iter().enumerate() {
        let width = row.iter().map(|item| layers.items[*item as usize].along).fold(0.0, f64::max);
        let end = from + width;
        along.ranks.push((from, end));
        for item in row {
            let range = align_in_rank(layers, *item, (from, end));
            along.items[*item as usize] = range;
            let item = &layers.items[*item as usize];
            if let (Some(cluster), Kind::Node(_) | Kind::Label(_)) = (item.cluster, item.kind) {
                let known = inner[cluster];
                inner[cluster] = (known.0.min(range.0), known.1.max(range.1));
            }
        }
        // Inner clusters come first in the list; outer ones extend around them.
        let mut reach = end;
        for cluster in &ends[rank] {
            let padding = &component.clusters[*cluster].padding;
            let first = inner[*cluster].0 - padding.front;
            let range = (first, (inner[*cluster].1 + padding.back).max(first + padding.min_along));
            along.clusters[*cluster] = range;
            reach = reach.max(range.1);
            if let Some(parent) = component.clusters[*cluster].parent {
                inner[parent] = (inner[parent].0.min(range.0), inner[parent].1.max(range.1));
            }
        }
        let front = fronts.get(rank + 1).copied().unwrap_or(0.0);
        let has_borders = reach > end || front > 0.0;
        let min_gap = if has_borders { 2.0 * BORDER_GAP } else { 0.0 };
        from = (end + rank_gap).max(reach + min_gap + front);
        along.gaps.push((reach, from - front));
    }
    along
}

/// Aligns an item within its rank, towards the side where most of its edges lead.
fn align_in_rank(layers: &Layers, index: u32, (from, end): (f64, f64)) -> (f64, f64) {
    let item = &layers.items[index as usize];
    let space = (end - from - item.along).max(0.0);
    let into = layers.segments_in[index as usize].len();
    let out = layers.segments_out[index as usize].len();
    let fraction = match item.kind {
        Kind::Node(_) if out == 0 && into > 0 => 0.0,
        Kind::Node(_) if into == 0 && out > 0 => 1.0,
        Kind::Node(_) | Kind::Dummy(_) | Kind::Label(_) | Kind::Placeholder => {
            0.5 + (out as f64 - into as f64).clamp(-2.0, 2.0) * 0.125
        }
    };
    let front = from + space * fraction;
    (front, front + item.along)
}

/// Returns the space needed for cluster borders before each rank.
fn border_space_before(component: &Component, layers: &Layers) -> Vec<f64> {
    let mut fronts = vec![0.0f64; layers.ranks.len()];
    for (index, span) in layers.spans.iter().enumerate() {
        let padding =
            component.ancestors(Some(index)).take_while(|at| layers.spans[*at].first == span.first);
        let sum = padding.map(|at| component.clusters[at].padding.front).sum();
        fronts[span.first] = fronts[span.first].max(sum);
    }
    fronts
}
