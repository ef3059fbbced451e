//! Renders an edge as a band, whose width is its count.

use raftlens_layout::internal::Point;

use super::markup::{Markup, number};
use crate::graph::flow_graph::{FlowEdge, Tone};
use crate::graph::style::{self, Color};
use crate::output::measure::Band;

/// Returns the CSS classes and the colour of a band.
pub(super) fn look(edge: &FlowEdge, band: Band) -> (&'static str, Color) {
    match edge.tone {
        Tone::Wrong => (" way", style::ERROR.stroke),
        Tone::Plain if band.is_shortcut => (" way shortcut", style::SHORTCUT),
        Tone::Plain => (" way", style::WAY),
    }
}

pub(super) fn write(out: &mut Markup, points: &[Point], edge: &FlowEdge, band: Band) {
    let (_, color) = look(edge, band);

    // A wide line would cover the tip of its head, so it ends within the base.
    let mut shaft = points.to_vec();
    let head = arrowhead(points, band.width);
    if let Some(([_, corner, _], end)) = head.zip(shaft.last_mut()) {
        end.x = corner.x + (end.x - corner.x).signum();
    }

    // A style has precedence over the width that other lines get under the pointer.
    let (path, width) = (polyline(&shaft), format!("stroke-width:{}px", number(band.width)));
    let mut attributes = vec![("class", "line"), ("d", &*path), ("fill", "none")];
    attributes.extend([("stroke", color.light), ("stroke-linejoin", "round"), ("style", &width)]);
    attributes.extend((edge.count == 0).then_some(("stroke-dasharray", "3 3")));
    out.empty("path", &attributes);

    if let Some(corners) = head {
        let path = polyline(&corners) + "Z";
        out.empty("path", &[("class", "head"), ("d", &path), ("fill", color.light)]);
    }
}

fn polyline(points: &[Point]) -> String {
    let pairs = points.iter().map(|at| format!("{} {}", number(at.x), number(at.y)));
    format!("M{}", Vec::from_iter(pairs).join("L"))
}

/// Returns the tip and the corners of the head of a band that enters a node from the side. All others run down, and
/// need none.
fn arrowhead(points: &[Point], width: f64) -> Option<[Point; 3]> {
    let [.., before, tip] = *points else { return None };
    if before.x == tip.x {
        return None;
    }

    let reach = width / 2.0 + 3.0;
    let length = (reach + 4.0).min((before.x - tip.x).abs());
    let x = tip.x + (before.x - tip.x).signum() * length;
    Some([tip, Point { x, y: tip.y - reach }, Point { x, y: tip.y + reach }])
}
