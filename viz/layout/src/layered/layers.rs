//! Builds the proper layered graph of a component: each edge becomes a chain of segments
//! between adjacent ranks.
//!
//! Step 5 of the layered layout. An edge gets a dummy node in each rank that it crosses,
//! and its label goes in the middle rank. A cluster with no item in a rank that it spans gets a
//! placeholder there, which keeps other items out.

use crate::layered::component::Component;
use crate::layered::rank::Ranking;

/// Gap between two parallel edges, in points.
pub(crate) const EDGE_GAP: f64 = 7.0;
/// Space that a self-loop needs beside its node, in points.
pub(crate) const LOOP_SPACE: f64 = 11.0;

/// The kind of an item in a rank.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A node of the component.
    Node(usize),
    /// A dummy node of an edge.
    Dummy(usize),
    /// The label of an edge.
    Label(usize),
    /// A placeholder for a cluster.
    Placeholder,
}

/// An element of a rank.
#[derive(Clone, Debug)]
pub(crate) struct LayerItem {
    pub(crate) kind: Kind,
    pub(crate) rank: usize,
    pub(crate) cluster: Option<usize>,
    /// The `across` distances from its centre to its lower and upper bound.
    pub(crate) before: f64,
    pub(crate) after: f64,
    /// Width along.
    pub(crate) along: f64,
}

/// A segment of an edge between two adjacent ranks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Segment {
    /// Item in the earlier rank, and in the later one.
    pub(crate) ends: [u32; 2],
    /// Attachment order on each of its items, from 0 to 63 on the `across` axis.
    pub(crate) port_keys: [u8; 2],
    pub(crate) edge: u32,
    /// The endpoints of its edge.
    pub(crate) edge_ends: [u32; 2],
}

/// Ranks that a cluster spans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RankSpan {
    pub(crate) first: usize,
    pub(crate) last: usize,
}

/// The proper layered graph of a component.
#[derive(Clone, Debug, Default)]
pub(crate) struct Layers {
    pub(crate) items: Vec<LayerItem>,
    /// Items of each rank, in their order across.
    pub(crate) ranks: Vec<Vec<u32>>,
    pub(crate) segments: Vec<Segment>,
    /// Segments of each item towards earlier ranks, and towards later ones.
    pub(crate) segments_in: Vec<Vec<u32>>,
    pub(crate) segments_out: Vec<Vec<u32>>,
    /// Items of each edge, from the earlier rank to the later; empty for a flat edge.
    pub(crate) chains: Vec<Vec<u32>>,
    pub(crate) spans: Vec<RankSpan>,
    /// Number of self-loops of each node.
    pub(crate) loops: Vec<usize>,
}

impl Layers {
    /// Builds the layers of a ranked component, with each rank in creation order.
    ///
    /// `exits_early` specifies whether each edge exits its tail's clusters immediately and enters
    /// its head's as late as possible.
    pub(crate) fn new(component: &Component, ranking: &Ranking, exits_early: bool) -> Layers {
        let mut layers = Layers {
            ranks: vec![Vec::new(); ranking.count],
            chains: vec![Vec::new(); component.edges.len()],
            spans: spans(component, ranking),
            loops: vec![0; component.nodes.len()],
            ..Layers::default()
        };
        let mut extra = vec![0.0f64; component.nodes.len()];
        for edge in component.edges.iter().filter(|edge| edge.from == edge.to) {
            layers.loops[edge.from] += 1;
            extra[edge.from] += LOOP_SPACE + edge.label.map_or(0.0, |label| label.1 + 2.0);
        }
        for (index, node) in component.nodes.iter().enumerate() {
            let half = node.across / 2.0;
            layers.add(LayerItem {
                kind: Kind::Node(index),
                rank: ranking.rank[index],
                cluster: node.cluster,
                before: half,
                after: half + extra[index],
                along: node.along,
            });
        }
        for index in 0..component.edges.len() {
            layers.add_chain(component, ranking, index, exits_early);
        }
        layers.add_placeholders(component);
        layers
    }

    fn add(&mut self, item: LayerItem) -> u32 {
        let id = self.items.len() as u32;
        self.ranks[item.rank].push(id);
        self.items.push(item);
        self.segments_in.push(Vec::new());
        self.segments_out.push(Vec::new());
        id
    }

    /// Adds the chain of one edge.
    fn add_chain(
        &mut self,
        component: &Component,
        ranking: &Ranking,
        index: usize,
        exits_early: bool,
    ) {
        let edge = &component.edges[index];
        let (mut ends, mut ports) = ((edge.from, edge.to), (edge.from_port, edge.to_port));
        if ranking.reversed[index] {
            (ends, ports) = ((ends.1, ends.0), (ports.1, ports.0));
        }
        let (first, last) = (ranking.rank[ends.0], ranking.rank[ends.1]);
        if first == last {
            return;
        }
        let clusters = (component.nodes[ends.0].cluster, component.nodes[ends.1].cluster);
        let shared = component.common_ancestor(clusters.0, clusters.1);
        let label_rank = usize::midpoint(first, last);
        let mut chain = vec![ends.0 as u32];
        for rank in first + 1..last {
            let cluster = if exits_early {
                shared
            } else {
                self.cluster_at_rank(component, clusters, shared, rank)
            };
            let label = edge.label.filter(|_| rank == label_rank);
            let half = label.map_or(0.0, |label| label.1 / 2.0);
            chain.push(self.add(LayerItem {
                kind: if label.is_some() { Kind::Label(index) } else { Kind::Dummy(index) },
                rank,
                cluster,
                before: half,
                after: half,
                along: label.map_or(0.0, |label| label.0),
            }));
        }
        chain.push(ends.1 as u32);
        let key = |node: usize, port: Option<usize>| {
            let node = &component.nodes[node];
            let middle = port
                .map(|port| f64::midpoint(node.ports[port].across.0, node.ports[port].across.1))
                .or(node.anchor)
                .unwrap_or(node.across / 2.0);
            (middle / node.across.max(1.0) * 63.0).round().clamp(0.0, 63.0) as u8
        };
        let keys = (key(ends.0, ports.0), key(ends.1, ports.1));
        for (position, pair) in chain.windows(2).enumerate() {
            let id = self.segments.len() as u32;
            let keys = [
                if position == 0 { keys.0 } else { 32 },
                if position + 2 == chain.len() { keys.1 } else { 32 },
            ];
            let (ends, edge_ends) = ([pair[0], pair[1]], [edge.from as u32, edge.to as u32]);
            self.segments.push(Segment { ends, port_keys: keys, edge: index as u32, edge_ends });
            self.segments_out[pair[0] as usize].push(id);
            self.segments_in[pair[1] as usize].push(id);
        }
        self.chains[index] = chain;
    }

    /// Returns the cluster in which an edge crosses `rank`. It stays in its tail's clusters as long
    /// as they last and enters its head's as soon as they start; where both are present, it runs
    /// between them.
    fn cluster_at_rank(
        &self,
        component: &Component,
        (tail, head): (Option<usize>, Option<usize>),
        shared: Option<usize>,
        rank: usize,
    ) -> Option<usize> {
        let covers = |cluster: &usize| {
            let RankSpan { first, last } = self.spans[*cluster];
            (first..=last).contains(&rank)
        };
        let within = |end: Option<usize>| {
            component.ancestors(end).take_while(|at| Some(*at) != shared).find(covers)
        };
        match (within(tail), within(head)) {
            (Some(found), None) | (None, Some(found)) => Some(found),
            (None, None) | (Some(_), Some(_)) => shared,
        }
    }

    /// Adds placeholders where a cluster has no item in a rank that it spans.
    fn add_placeholders(&mut self, component: &Component) {
        let mut has_item: Vec<Vec<bool>> =
            self.spans.iter().map(|span| vec![false; span.last + 1 - span.first]).collect();
        for item in &self.items {
            for cluster in component.ancestors(item.cluster) {
                has_item[cluster][item.rank - self.spans[cluster].first] = true;
            }
        }
        // Inner clusters first: their placeholders also serve the outer ones.
        for cluster in (0..component.clusters.len()).rev() {
            for rank in self.spans[cluster].first..=self.spans[cluster].last {
                if has_item[cluster][rank - self.spans[cluster].first] {
                    continue;
                }
                for outer in component.ancestors(Some(cluster)) {
                    has_item[outer][rank - self.spans[outer].first] = true;
                }
                self.add(LayerItem {
                    kind: Kind::Placeholder,
                    rank,
                    cluster: Some(cluster),
                    before: 0.0,
                    after: 0.0,
                    along: 0.0,
                });
            }
        }
    }

    /// Whether an item is a real node.
    pub(crate) fn is_node(&self, item: u32) -> bool {
        matches!(self.items[item as usize].kind, Kind::Node(_))
    }

    /// Returns each item's position in its rank.
    pub(crate) fn positions(&self) -> Vec<u32> {
        let mut positions = vec![0; self.items.len()];
        self.write_positions(&mut positions);
        positions
    }

    /// Writes each item's position in its rank.
    pub(crate) fn write_positions(&self, positions: &mut [u32]) {
        for rank in &self.ranks {
            for (position, item) in rank.iter().enumerate() {
                positions[*item as usize] = position as u32;
            }
        }
    }
}

/// Returns the ranks that each cluster spans, based on its nodes.
fn spans(component: &Component, ranking: &Ranking) -> Vec<RankSpan> {
    let mut spans = vec![RankSpan { first: usize::MAX, last: 0 }; component.clusters.len()];
    for (node, sized) in component.nodes.iter().enumerate() {
        let rank = ranking.rank[node];
        for cluster in component.ancestors(sized.cluster) {
            let span = &mut spans[cluster];
            *span = RankSpan { first: span.first.min(rank), last: span.last.max(rank) };
        }
    }
    spans
}
