//! Large layered graphs, flat or clustered, for measuring time and memory.

use raftlens_graph::Direction;

use super::{Chart, ChartCluster, ChartEdge, ChartNode, Random};

/// A cluster covers this many layers and this many nodes per layer.
const BLOCK: usize = 5;

/// Returns a layered call graph with about 1.3 edges per node, most to a nearby node in the next
/// layer. With `clustered`, each block of 25 nodes is a cluster.
pub(crate) fn chart(nodes: usize, clustered: bool) -> Chart {
    let mut random = Random::new(nodes as u64);
    let width = ((nodes as f64).sqrt().ceil() as usize).max(1).next_multiple_of(BLOCK);
    let kind = if clustered { "clustered" } else { "flat" };
    let mut chart = Chart {
        name: format!("layered_{nodes}_{kind}"),
        direction: Direction::LeftRight,
        nodes: Vec::with_capacity(nodes),
        clusters: Vec::new(),
        edges: Vec::new(),
    };
    let blocks = width / BLOCK;
    for index in 0..nodes {
        let (layer, place) = (index / width, index % width);
        let cluster = layer / BLOCK * blocks + place / BLOCK;
        while clustered && chart.clusters.len() <= cluster {
            let name = format!("module {}", chart.clusters.len());
            chart.clusters.push(ChartCluster { name, parent: None });
        }
        let cluster = clustered.then_some(cluster);
        chart.nodes.push(ChartNode {
            title: format!("step_{index}"),
            cluster,
            ..ChartNode::default()
        });
        if layer == 0 {
            continue;
        }
        let mut from = |layers: usize, places: usize| {
            let layer = layer - random.between(1, layers.min(layer));
            let place = (place + random.below(2 * places + 1)).saturating_sub(places);
            layer * width + place.min(width - 1)
        };
        let (near, far) = (from(1, 1), from(3, 6));
        chart.connect(ChartEdge { from: near, to: index, ..ChartEdge::default() });
        if random.chance(0.3) && far != near {
            chart.connect(ChartEdge { from: far, to: index, ..ChartEdge::default() });
        }
    }
    chart.sort_nodes();
    chart
}

/// The sizes that are measured, in nodes.
pub(crate) const SIZES: [usize; 6] = [100, 300, 1_000, 2_000, 5_000, 10_000];
