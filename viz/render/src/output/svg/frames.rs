//! Writes the frames of a chart in columns: a filled one for an owner, and a dashed one for a case.

use raftlens_layout::internal::{Placed, Point};

use super::markup::{Markup, TextStyle};
use crate::graph::describe;
use crate::graph::flow_graph::{EdgeKind, Flowchart};
use crate::graph::style::{self, CLUSTER_SIZE, MEASUREMENT_SIZE, SECONDARY_TEXT, TEXT};
use crate::output::measure::Scene;
use crate::output::measure::compact::Role;

/// The rules of the style sheet for such a chart. A branch has a shape of its own, and so needs no colour.
pub(super) const RULES: [&str; 4] = [
    ".frame .border{stroke:var(--call)}",
    ".frame .title,.box .code{fill:var(--ink)}",
    ".case .shape{fill:var(--function-fill);stroke:var(--function-line)}",
    ".case .rule{stroke:var(--function-line)}",
];

const RADIUS: f64 = 8.0;
const DETAIL_STYLE: TextStyle =
    TextStyle { class: "note", size: MEASUREMENT_SIZE, fill: SECONDARY_TEXT.light };

/// Returns, for each frame, the number of filled ones around it; `None` if it has no fill itself.
pub(super) fn fill_levels(graph: &Flowchart) -> Vec<Option<usize>> {
    let frames = &graph.annotations.frames;

    let (mut levels, mut counts) = (Vec::new(), Vec::new());
    for (index, cluster) in frames.clusters.iter().enumerate() {
        let outer = cluster.parent.map_or(0, |parent| counts[parent]);
        let is_filled = frames.conditions.binary_search(&index).is_err();
        levels.push(is_filled.then_some(outer));
        counts.push(outer + usize::from(is_filled));
    }
    levels
}

/// Writes all frames, outermost first.
pub(super) fn write(out: &mut Markup, graph: &Flowchart, scene: &Scene, placed: &Placed) {
    let clusters = graph.annotations.frames.clusters.iter().zip(fill_levels(graph));

    for (index, (cluster, level)) in clusters.enumerate() {
        let rect = &placed.clusters[index];
        let title = describe::truncate(&graph.cluster_title(cluster));

        let color = if let Some(level) = level {
            let class = format!("cluster depth{}", level % style::CLUSTER_FILLS.len());
            out.open("g", &[("class", &class), ("data-owner", &title)]);
            out.element("title", &[], &title);

            let fill = ("fill", style::cluster_fill(level).light);
            out.rect("ground", rect, RADIUS, &[fill, ("stroke", style::CLUSTER_LINE.light)]);
            SECONDARY_TEXT
        } else {
            out.open("g", &[("class", "frame"), ("data-case", &title)]);
            out.element("title", &[], &title);

            let stroke = ("stroke", style::edge_color(EdgeKind::Call).light);
            out.rect(
                "border",
                rect,
                RADIUS,
                &[("fill", "none"), stroke, ("stroke-dasharray", "4 3")],
            );
            TEXT
        };

        for text in &scene.frame_titles[index] {
            let at = Point { x: rect.x + text.at.x, y: rect.y + text.at.y };
            if text.role == Role::Name {
                out.open("g", &[("font-weight", "bold")]);
                out.text(
                    TextStyle { class: "title", size: CLUSTER_SIZE, fill: color.light },
                    &text.line,
                    at,
                );
                out.close("g");
            } else {
                out.text(DETAIL_STYLE, &text.line, at);
            }
        }
        out.close("g");
    }
}
