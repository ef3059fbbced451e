//! Heat map: maps one metric of nodes and edges to a five-step colour scale.

use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId};
use crate::graph::latency::Latency;
use crate::graph::style::Color;
use crate::graph::units;

/// The metric that colours nodes and edges. In a graph built from spans, a node's time is its self
/// time, so that a wrapper is not hot because of its callees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Heat {
    /// No colouring; edge thickness shows the share of time.
    #[default]
    None,
    /// Call count, on a log scale.
    Count,
    /// The median, in nanoseconds, on a log scale.
    P50,
    /// The 99th percentile, in nanoseconds, on a log scale.
    P99,
    /// Time relative to the element with the most time, on a linear scale.
    Share,
}

/// Minimum ratio between the hottest value and the bottom of the scale.
const MIN_DYNAMIC_RANGE: f64 = 10.0;
/// Steps of the scale.
pub(crate) const STEPS: usize = 5;

const fn pair(fill: Color, line: Color) -> (Color, Color) {
    (fill, line)
}

const fn color(light: &'static str, dark: &'static str) -> Color {
    Color { light, dark }
}

/// Fill and stroke of each step, coolest first. The steps are distinguishable by lightness alone.
pub(crate) const SCALE: [(Color, Color); STEPS] = [
    pair(color("#fff8ef", "#2a2620"), color("#d9c7ae", "#6f6350")),
    pair(color("#ffeed7", "#3a2e1f"), color("#e2b070", "#94713f")),
    pair(color("#ffe0bb", "#4a341c"), color("#dc8b39", "#bd8238")),
    pair(color("#ffd09f", "#5b391a"), color("#c9641a", "#e2933d")),
    pair(color("#ffbd86", "#6e3d17"), color("#a43b0c", "#ffab55")),
];

/// The heat step of every node and edge; `None` if not measured.
pub(crate) struct HeatMap {
    heat: Heat,
    is_self_time: bool,
    nodes: Vec<f64>,
    edges: Vec<f64>,
    min: f64,
    max: f64,
}

impl HeatMap {
    pub(crate) fn new(graph: &FlowGraph, heat: Heat) -> HeatMap {
        let is_self_time = heat != Heat::Count && !graph.timings.self_times.is_empty();
        let node_value = |(id, node): (NodeId, &FlowNode)| {
            value(heat, node.calls, graph.self_time(id).unwrap_or(&node.latency))
        };
        // The callee's colour already shows a call's time, so the edge shows transit time.
        let edge_value = |(id, _, _, edge): (EdgeId, NodeId, NodeId, &FlowEdge)| match edge.kind {
            EdgeKind::Call if is_self_time => {
                graph.transit_time(id).map_or(0.0, |transit| value(heat, edge.count, transit))
            }
            EdgeKind::Call | EdgeKind::Data => value(heat, edge.count, &edge.latency),
        };
        let nodes: Vec<f64> = graph.nodes().map(node_value).collect();
        let edges: Vec<f64> = graph.edges().map(edge_value).collect();
        let max = nodes.iter().chain(&edges).copied().fold(0.0, f64::max);
        let measured = nodes.iter().chain(&edges).copied().filter(|value| *value > 0.0);
        // Keep small differences small: the coolest step is well below the hottest value.
        let min = measured.fold(max / MIN_DYNAMIC_RANGE, f64::min);
        HeatMap { heat, is_self_time, nodes, edges, min, max }
    }

    pub(crate) fn node_step(&self, index: usize) -> Option<usize> {
        self.step(self.nodes[index])
    }

    pub(crate) fn edge_step(&self, index: usize) -> Option<usize> {
        self.step(self.edges[index])
    }

    /// Returns the legend text for the scale, if there is one.
    pub(crate) fn legend_text(&self) -> Option<String> {
        let (min, max) = (self.min as u64, self.max as u64);
        let text = match self.heat {
            Heat::None => return None,
            Heat::Count => {
                format!("call count, {}× to {}×", units::count(min.max(1)), units::count(max))
            }
            Heat::P50 => format!("p50, {} to {}", units::duration(min), units::duration(max)),
            Heat::P99 => format!("p99, {} to {}", units::duration(min), units::duration(max)),
            Heat::Share => "share of total time".to_owned(),
        };
        let text = if self.is_self_time { format!("self time: {text}") } else { text };
        (self.max > 0.0).then_some(text)
    }

    fn step(&self, value: f64) -> Option<usize> {
        if value <= 0.0 {
            return None;
        }
        let share = match self.heat {
            Heat::None => return None,
            Heat::Share => value / self.max,
            // Latencies and counts in one chart often differ by orders of magnitude.
            Heat::Count | Heat::P50 | Heat::P99 => {
                (value / self.min).ln() / (self.max / self.min).ln()
            }
        };
        Some(((share * STEPS as f64).ceil() as usize).clamp(1, STEPS) - 1)
    }
}

fn value(heat: Heat, count: u64, latency: &Latency) -> f64 {
    match heat {
        Heat::None => 0.0,
        Heat::Count => count as f64,
        Heat::P50 => latency.p50_ns().unwrap_or(0) as f64,
        Heat::P99 => latency.p99_ns().unwrap_or(0) as f64,
        Heat::Share => latency.sum_ns() as f64,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(calls: &[u64]) -> Vec<Option<usize>> {
        let mut graph = FlowGraph::new("");
        for (index, calls) in calls.iter().enumerate() {
            let identity = index.to_string();
            graph.add_node(FlowNode { identity, calls: *calls, ..FlowNode::default() });
        }
        let heat_map = HeatMap::new(&graph, Heat::Count);
        (0..calls.len()).map(|index| heat_map.node_step(index)).collect()
    }

    #[test]
    fn the_scale_spans_the_measured_range() {
        assert_eq!(steps(&[10_000, 100_000, 0]), [Some(0), Some(4), None]);
        assert_eq!(steps(&[10, 1_000, 100_000]), [Some(0), Some(2), Some(4)]);
        // A 10% difference keeps the colour, and a single value is the hottest.
        assert_eq!(steps(&[100, 110]), [Some(4), Some(4)]);
        assert_eq!(steps(&[7]), [Some(4)]);
        assert_eq!(steps(&[u64::MAX, 1]), [Some(4), Some(0)]);
    }
}
