//! Validates a layout from any engine: no overlaps, and every element where it belongs.

use super::geometry::{Placed, Point, Rect, SizedGraph};

/// Tolerance for rounding errors, in points.
const TOLERANCE: f64 = 0.5;

/// Returns the violations in `placed` as a layout of `graph`; empty if it is valid.
///
/// Checks that sizes are preserved; everything is inside the drawing; no nodes overlap; nodes and
/// clusters are inside their own cluster and outside all others; edges end at their nodes and pass
/// through no other node and no cluster that contains neither endpoint; and labels touch no node or
/// other label.
pub fn layout_violations(graph: &SizedGraph, placed: &Placed) -> Vec<String> {
    let mut violations = Vec::new();
    // With lists of other lengths, the comparisons below would silently skip some.
    let counts = (placed.nodes.len(), placed.clusters.len(), placed.edges.len());
    if counts != (graph.nodes.len(), graph.clusters.len(), graph.edges.len()) {
        return vec!["nodes, clusters or edges were lost".to_owned()];
    }
    check_bounds(placed, &mut violations);
    check_nodes(graph, placed, &mut violations);
    check_clusters(graph, placed, &mut violations);
    check_edges(graph, placed, &mut violations);
    check_labels(graph, placed, &mut violations);
    violations
}

/// Checks that everything has finite coordinates inside the drawing.
fn check_bounds(placed: &Placed, violations: &mut Vec<String>) {
    let whole = Rect { x: 0.0, y: 0.0, width: placed.size.width, height: placed.size.height };
    let labels = placed.edges.iter().filter_map(|edge| edge.label.as_ref());
    for rect in placed.nodes.iter().chain(&placed.clusters).chain(labels) {
        // NaN fails every comparison, so it is caught here as well.
        if !whole.contains(rect, TOLERANCE) {
            violations.push(format!("{rect:?} is outside the drawing"));
        }
    }
    for point in placed.edges.iter().flat_map(|edge| &edge.points) {
        let at = Rect { x: point.x, y: point.y, width: 0.0, height: 0.0 };
        if !whole.contains(&at, TOLERANCE) {
            violations.push(format!("{point:?} is outside the drawing"));
        }
    }
}

/// Checks that nodes keep their sizes, do not overlap, and are inside exactly their own clusters.
fn check_nodes(graph: &SizedGraph, placed: &Placed, violations: &mut Vec<String>) {
    for (index, (sized, rect)) in graph.nodes.iter().zip(&placed.nodes).enumerate() {
        let same = (sized.size.width - rect.width).abs() < TOLERANCE
            && (sized.size.height - rect.height).abs() < TOLERANCE;
        if !same {
            violations.push(format!("node {index} was resized"));
        }
        for (other, other_rect) in placed.nodes.iter().enumerate().skip(index + 1) {
            if rect.overlaps(other_rect, TOLERANCE) {
                violations.push(format!("nodes {index} and {other} overlap"));
            }
        }
        let ancestors = graph.clusters_of(index);
        for (cluster, cluster_rect) in placed.clusters.iter().enumerate() {
            let inside = ancestors.contains(&cluster);
            if inside && !cluster_rect.contains(rect, TOLERANCE) {
                violations.push(format!("node {index} extends outside cluster {cluster}"));
            }
            if !inside && cluster_rect.overlaps(rect, TOLERANCE) {
                violations.push(format!("node {index} overlaps unrelated cluster {cluster}"));
            }
        }
    }
}

/// Checks that clusters fit their titles and are either nested or disjoint.
fn check_clusters(graph: &SizedGraph, placed: &Placed, violations: &mut Vec<String>) {
    let is_ancestor = |outer: usize, inner: usize| {
        let mut next = Some(inner);
        while let Some(cluster) = next {
            if cluster == outer {
                return true;
            }
            next = graph.clusters[cluster].parent;
        }
        false
    };
    for (outer, rect) in placed.clusters.iter().enumerate() {
        let title = graph.clusters[outer].title;
        if rect.width + TOLERANCE < title.width || rect.height + TOLERANCE < title.height {
            violations.push(format!("cluster {outer} has no space for its title"));
        }
        for (inner, inner_rect) in placed.clusters.iter().enumerate().skip(outer + 1) {
            if is_ancestor(outer, inner) {
                if !rect.contains(inner_rect, TOLERANCE) {
                    violations.push(format!("cluster {inner} extends outside cluster {outer}"));
                }
            } else if rect.overlaps(inner_rect, TOLERANCE) {
                violations.push(format!("clusters {outer} and {inner} overlap"));
            }
        }
    }
}

/// Checks that edges attach to their endpoints and avoid unrelated nodes and clusters.
fn check_edges(graph: &SizedGraph, placed: &Placed, violations: &mut Vec<String>) {
    for (index, (sized, edge)) in graph.edges.iter().zip(&placed.edges).enumerate() {
        let (Some(first), Some(last)) = (edge.points.first(), edge.points.last()) else {
            violations.push(format!("edge {index} was not routed"));
            continue;
        };
        let ends = [
            (first, sized.from, sized.hints.from_cluster),
            (last, sized.to, sized.hints.to_cluster),
        ];
        for (point, end, border) in ends {
            // An edge may be clipped to the border of a cluster around its endpoint.
            let border = border.and_then(|cluster| placed.clusters.get(cluster));
            let ends_at_border = border.is_some_and(|cluster| distance(point, cluster) < 2.0);
            if distance(point, &placed.nodes[end]) > 2.0 && !ends_at_border {
                violations.push(format!("edge {index} does not end at node {end}"));
            }
        }
        let intersects =
            |rect: &Rect| edge.points.windows(2).any(|pair| crosses(&pair[0], &pair[1], rect));
        for (other, rect) in placed.nodes.iter().enumerate() {
            if other != sized.from && other != sized.to && intersects(rect) {
                violations.push(format!("edge {index} passes through node {other}"));
            }
        }
        let mut own_clusters = graph.clusters_of(sized.from);
        own_clusters.extend(graph.clusters_of(sized.to));
        for (cluster, rect) in placed.clusters.iter().enumerate() {
            if !own_clusters.contains(&cluster) && intersects(rect) {
                violations.push(format!("edge {index} passes through unrelated cluster {cluster}"));
            }
        }
    }
}

/// Checks that all labels are placed and overlap neither nodes nor each other.
fn check_labels(graph: &SizedGraph, placed: &Placed, violations: &mut Vec<String>) {
    let labels: Vec<(usize, &Rect)> = (placed.edges.iter().enumerate())
        .filter_map(|(index, edge)| edge.label.as_ref().map(|rect| (index, rect)))
        .collect();
    if labels.len() != graph.edges.iter().filter(|edge| edge.label.is_some()).count() {
        violations.push("labels were lost".to_owned());
    }
    for (position, (index, rect)) in labels.iter().enumerate() {
        if let Some(other) = placed.nodes.iter().position(|other| other.overlaps(rect, TOLERANCE)) {
            violations.push(format!("label of edge {index} covers node {other}"));
        }
        for (other, other_rect) in &labels[position + 1..] {
            if rect.overlaps(other_rect, TOLERANCE) {
                violations.push(format!("labels of edges {index} and {other} overlap"));
            }
        }
    }
}

/// Returns the distance from a point to a rectangle. It is zero inside too, because some engines
/// end edges slightly inside rounded shapes.
fn distance(point: &Point, rect: &Rect) -> f64 {
    let dx = (rect.x - point.x).max(point.x - rect.right()).max(0.0);
    let dy = (rect.y - point.y).max(point.y - rect.bottom()).max(0.0);
    dx.hypot(dy)
}

/// Whether a segment crosses the interior of `rect` (Liang-Barsky clipping).
pub(crate) fn crosses(a: &Point, b: &Point, rect: &Rect) -> bool {
    let (dx, dy) = (b.x - a.x, b.y - a.y);
    let (mut from, mut to) = (0.0f64, 1.0f64);
    let sides = [
        (-dx, a.x - rect.x - TOLERANCE),
        (dx, rect.right() - TOLERANCE - a.x),
        (-dy, a.y - rect.y - TOLERANCE),
        (dy, rect.bottom() - TOLERANCE - a.y),
    ];
    for (slope, space) in sides {
        if slope == 0.0 {
            if space < 0.0 {
                return false;
            }
            continue;
        }
        let at = space / slope;
        if slope < 0.0 { from = from.max(at) } else { to = to.min(at) }
    }
    (to - from) * dx.hypot(dy) > 2.0
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::super::geometry::{PlacedEdge, Size, SizedEdge, SizedNode};
    use super::*;

    /// Returns the faults of two adjacent nodes and an edge between them, after `corrupt` corrupts
    /// the layout.
    fn violations_after(corrupt: impl FnOnce(&mut Placed)) -> Vec<String> {
        let size = Size { width: 10.0, height: 10.0 };
        let sized = SizedNode { size, ..SizedNode::default() };
        let label = Some(Size { width: 4.0, height: 4.0 });
        let graph = SizedGraph {
            nodes: vec![sized.clone(), sized],
            clusters: vec![],
            edges: vec![SizedEdge { from: 0, to: 1, label, ..SizedEdge::default() }],
            ..SizedGraph::default()
        };
        let rect = |x: f64| Rect { x, y: 0.0, width: 10.0, height: 10.0 };
        let mut placed = Placed {
            size: Size { width: 40.0, height: 10.0 },
            nodes: vec![rect(0.0), rect(30.0)],
            clusters: vec![],
            edges: vec![PlacedEdge {
                points: vec![Point { x: 10.0, y: 5.0 }, Point { x: 30.0, y: 5.0 }],
                label: Some(Rect { x: 18.0, y: 3.0, width: 4.0, height: 4.0 }),
            }],
        };
        corrupt(&mut placed);
        layout_violations(&graph, &placed)
    }

    #[test]
    fn a_valid_layout_has_no_violations() {
        assert_eq!(violations_after(|_| {}), Vec::<String>::new());
    }

    #[test]
    fn every_kind_of_violation_is_found() {
        assert!(violations_after(|placed| placed.nodes[1].x = 5.0)[0].contains("overlap"));
        assert!(violations_after(|placed| placed.nodes[1].x = f64::NAN)[0].contains("outside"));
        assert!(violations_after(|placed| placed.nodes[1].width = 7.0)[0].contains("resized"));
        expect!["edge 0 does not end at node 0"]
            .assert_eq(&violations_after(|placed| placed.edges[0].points[0].x = 15.0)[0]);
        assert!(violations_after(|placed| placed.edges[0].label = None)[0].contains("lost"));
        let on_node = Rect { x: 8.0, y: 3.0, width: 4.0, height: 4.0 };
        assert!(
            violations_after(|placed| placed.edges[0].label = Some(on_node))[0].contains("covers")
        );
        assert!(violations_after(|placed| placed.edges.clear())[0].contains("lost"));
    }
}
