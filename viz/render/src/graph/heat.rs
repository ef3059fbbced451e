//! Heat map: maps one metric of nodes and edges to a five-step colour scale.

use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowNode, Flowchart, NodeId};
use crate::graph::labels::MIN_PRINTED_SHARE;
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
/// Minimum share of the critical paths that is shaded: less would round to 0%.
const MIN_SHADED_SHARE: f64 = 0.005;
/// Steps of the scale.
pub(crate) const STEPS: usize = 5;

const fn pair(fill: Color, line: Color) -> (Color, Color) {
    (fill, line)
}

const fn color(light: &'static str, dark: &'static str) -> Color {
    Color { light, dark }
}

/// Returns the fill and stroke of each step, coolest first. The steps are distinguishable by
/// lightness alone. A chart that carries a report keeps the warm colours for its finding.
pub(crate) fn scale(graph: &Flowchart) -> &'static [(Color, Color); STEPS] {
    if graph.is_report() { &QUIET_SCALE } else { &WARM_SCALE }
}

const QUIET_SCALE: [(Color, Color); STEPS] = [
    pair(color("#eef4fa", "#25303c"), color("#7c93a8", "#6b8299")),
    pair(color("#dde9f5", "#28394b"), color("#7290ad", "#6f8fae")),
    pair(color("#cbdef0", "#2b425a"), color("#6488ac", "#769cc2")),
    pair(color("#b9d2ea", "#2e4a68"), color("#557ea6", "#7fa9d4")),
    pair(color("#a7c6e4", "#315376"), color("#44719d", "#8ab7e6")),
];

const WARM_SCALE: [(Color, Color); STEPS] = [
    pair(color("#fff8ef", "#2a2620"), color("#d9c7ae", "#6f6350")),
    pair(color("#ffeed7", "#3a2e1f"), color("#e2b070", "#94713f")),
    pair(color("#ffe0bb", "#4a341c"), color("#dc8b39", "#bd8238")),
    pair(color("#ffd09f", "#5b391a"), color("#c9641a", "#e2933d")),
    pair(color("#ffbd86", "#6e3d17"), color("#a43b0c", "#ffab55")),
];

#[doc(hidden)]
impl Flowchart {
    /// Returns the shading that it has unless a user chooses one. A call flow of spans has none.
    pub fn default_heat(&self) -> Heat {
        if self.is_report() && !self.is_tree() { Heat::Share } else { Heat::None }
    }
}

/// The heat step of every node and edge; `None` if not measured.
pub struct HeatMap {
    heat: Heat,
    pub(crate) scale: &'static [(Color, Color); STEPS],
    is_self_time: bool,
    /// Whether the values are shares of the critical paths, from 0 to 1.
    is_path_share: bool,
    nodes: Vec<f64>,
    edges: Vec<f64>,
    min: f64,
    max: f64,
}

impl HeatMap {
    /// Computes the shades of a chart for a metric.
    pub fn new(graph: &Flowchart, heat: Heat) -> HeatMap {
        let is_omitted = graph.annotations.omits_times && heat != Heat::Count;
        let heat = if is_omitted { Heat::None } else { heat };

        let is_self_time = heat != Heat::Count && !graph.timings.self_times.is_empty();
        let is_path_share = heat == Heat::Share && graph.annotations.total_ns > 0;
        let is_tree_share = heat == Heat::Share && graph.is_tree();
        let map = graph.route_map().filter(|_| heat == Heat::Share);
        let node_value = |(id, node): (NodeId, &FlowNode)| match is_path_share {
            _ if map.is_some() => {
                map.map(|map| map.bar(id)).filter(|bar| *bar >= MIN_SHADED_SHARE).unwrap_or(0.0)
            }
            true => graph.time_share(id).filter(|share| *share >= MIN_SHADED_SHARE).unwrap_or(0.0),
            false if is_tree_share => {
                graph.timings.contexts.get(&id).map_or(0.0, |context| context.self_ns as f64)
            }
            false => value(heat, node.calls, graph.self_time(id).unwrap_or(&node.latency)),
        };
        // The callee's colour already shows a call's time, so the edge shows transit time.
        let edge_value = |(id, _, _, edge): (EdgeId, NodeId, NodeId, &FlowEdge)| match edge.kind {
            _ if is_path_share || is_tree_share => 0.0,
            EdgeKind::Call if is_self_time => {
                graph.transit_time(id).map_or(0.0, |transit| value(heat, edge.count, transit))
            }
            EdgeKind::Call | EdgeKind::Data => value(heat, edge.count, &edge.latency),
        };
        let mut nodes: Vec<f64> = graph.nodes().map(node_value).collect();
        let edges: Vec<f64> = graph.edges().map(edge_value).collect();
        let max = nodes.iter().chain(&edges).copied().fold(0.0, f64::max);

        // A chart of spans has many small steps, which would all get the first shade.
        if is_tree_share && !is_path_share {
            nodes.iter_mut().filter(|it| **it < max * MIN_PRINTED_SHARE).for_each(|it| *it = 0.0);
        }
        let measured = nodes.iter().chain(&edges).copied().filter(|value| *value > 0.0);
        // Keep small differences small: the coolest step is well below the hottest value.
        let min = measured.fold(max / MIN_DYNAMIC_RANGE, f64::min);
        HeatMap { heat, scale: scale(graph), is_self_time, is_path_share, nodes, edges, min, max }
    }

    /// Returns the shade of a node, by its index, if it has one.
    pub fn node_step(&self, index: usize) -> Option<usize> {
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
            Heat::Share if self.is_path_share => "share of the critical path".to_owned(),
            Heat::Share if self.is_self_time => {
                return (self.max > 0.0).then(|| "self time".to_owned());
            }
            Heat::Share => "share of total time".to_owned(),
        };
        let text = if self.is_self_time && !self.is_path_share {
            format!("self time: {text}")
        } else {
            text
        };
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
        let mut graph = Flowchart::new("");
        for (index, calls) in calls.iter().enumerate() {
            let identity = index.to_string();
            graph.add_node(FlowNode { identity, calls: *calls, ..FlowNode::default() });
        }
        let heat_map = HeatMap::new(&graph, Heat::Count);
        (0..calls.len()).map(|index| heat_map.node_step(index)).collect()
    }

    /// Returns the contrast ratio of two colours, as WCAG 2 defines it.
    fn contrast(one: &str, other: &str) -> f64 {
        let [one, other] = [one, other].map(|color| {
            let [red, green, blue] = [1, 3, 5].map(|at| {
                let value = f64::from(u8::from_str_radix(&color[at..at + 2], 16).unwrap()) / 255.0;
                if value <= 0.04045 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) }
            });
            0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05
        });
        one.max(other) / one.min(other)
    }

    #[test]
    fn text_has_enough_contrast_on_every_shade_in_both_modes() {
        use crate::graph::style::*;
        assert!((contrast("#000000", "#ffffff") - 21.0).abs() < 1e-9);

        let styles = NODE_STYLES.iter().chain(&PROVENANCE_STYLES).chain([&ERROR, &FINDING]);
        let shades = QUIET_SCALE.iter().chain(&WARM_SCALE).map(|(fill, _)| *fill);
        let mut pairs = vec![(FINDING.stroke, FINDING.fill)];
        for fill in shades.chain(styles.map(|style| style.fill)) {
            pairs.extend([TEXT, NOTE_ON_SHADE, FAILURE_ON_SHADE].map(|text| (text, fill)));
        }
        pairs.extend(CLUSTER_FILLS.map(|fill| (SECONDARY_TEXT, fill)));

        for (text, fill) in pairs {
            let least = contrast(text.light, fill.light).min(contrast(text.dark, fill.dark));
            assert!(least >= 4.5, "{text:?} on {fill:?}: {least:.2}");
        }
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
