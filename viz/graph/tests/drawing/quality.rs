//! Checks hard constraints of the embedded layout on the first charts of the `benches/layout`
//! corpus. The benchmark measures the other quality metrics.

use raftlens_layout::internal::{
    Embedded, Layout, Point, Quality, Rect, layout_violations, quality,
};

use crate::corpus;

const CHARTS: usize = 60;

#[test]
fn no_overlaps_node_crossings_or_lost_edges() {
    let mut bad = Vec::new();
    let mut total = Quality::default();
    for chart in corpus::charts(CHARTS) {
        let graph = chart.sized();
        let placed = match Embedded.place(&graph) {
            Ok(placed) => placed,
            Err(error) => {
                bad.push(format!("{}: {error}", chart.name));
                continue;
            }
        };
        bad.extend(
            layout_violations(&graph, &placed)
                .into_iter()
                .map(|item| format!("{}: {item}", chart.name)),
        );
        total = total + quality(&graph, &placed);
    }
    assert_eq!(bad, Vec::<String>::new());
    let zeros = [
        ("arrows through boxes", total.through_boxes),
        ("arrows through foreign clusters", total.through_clusters),
        ("overlapping boxes", total.box_overlaps),
        ("overlapping clusters", total.cluster_overlaps),
        ("containment", total.containment),
        ("lost", total.lost),
    ];
    assert_eq!(zeros.map(|(name, _)| (name, 0)), zeros);
}

/// Returns the minimum distance from a route to a node, sampled at one-point intervals.
fn clearance(route: &[Point], rect: &Rect) -> f64 {
    let steps = route.windows(2).flat_map(|piece| {
        let (x, y) = (piece[1].x - piece[0].x, piece[1].y - piece[0].y);
        let count = x.hypot(y).ceil().max(1.0) as usize;
        (0..=count).map(move |step| {
            let share = step as f64 / count as f64;
            (piece[0].x + share * x, piece[0].y + share * y)
        })
    });
    let off = |at: f64, from: f64, end: f64| (from - at).max(at - end).max(0.0);
    let clearance =
        steps.map(|(x, y)| off(x, rect.x, rect.right()).hypot(off(y, rect.y, rect.bottom())));
    clearance.fold(f64::INFINITY, f64::min)
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn rounded_corners_keep_two_points_of_clearance_long_test() {
    let mut near = Vec::new();
    for chart in corpus::charts(CHARTS) {
        let graph = chart.sized();
        let Ok(placed) = Embedded.place(&graph) else { continue };
        for (sized, edge) in graph.edges.iter().zip(&placed.edges) {
            let drawn = edge.flattened();
            for (index, rect) in placed.nodes.iter().enumerate() {
                let is_end = index == sized.from || index == sized.to;
                let left = clearance(&drawn, rect);
                // Rounding cannot add clearance where the polyline itself is closer.
                if !is_end && left < clearance(&edge.points, rect).min(2.0) - 0.1 {
                    near.push(format!("{}: {left:.2} points to box {index}", chart.name));
                }
            }
        }
    }
    assert_eq!(near, Vec::<String>::new());
}

#[test]
fn corpus_has_the_documented_size_and_variety() {
    let charts = corpus::charts(corpus::CHARTS);
    assert!(charts.len() >= 300);
    let any = |has: fn(&corpus::Chart) -> bool| charts.iter().filter(|item| has(item)).count();
    assert!(charts.iter().all(|item| (5..=62).contains(&item.nodes.len())));
    assert!(any(|item| item.clusters.len() >= 8) >= 3);
    assert!(any(|item| item.nodes.iter().any(|of_node| !of_node.fields.is_empty())) >= 100);
    assert!(any(|item| item.edges.iter().any(|edge| edge.from_field.is_some())) >= 100);
    assert!(any(|item| item.edges.iter().any(|edge| edge.label.is_some())) >= 100);
    assert!(any(|item| item.edges.iter().any(|edge| edge.from == edge.to)) >= 10);
    let has_hub = |item: &corpus::Chart| {
        (0..item.nodes.len()).any(|hub| {
            item.edges.iter().filter(|edge| edge.from == hub || edge.to == hub).count() >= 15
        })
    };
    assert!(any(has_hub) >= 8);
    let is_deep = |item: &corpus::Chart| {
        let depth =
            |cluster| std::iter::successors(Some(cluster), |at: &usize| item.clusters[*at].parent);
        (0..item.clusters.len()).any(|cluster| depth(cluster).count() == 3)
    };
    assert!(any(is_deep) >= 15);
    let mut names: Vec<&str> = charts.iter().map(|item| item.name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), charts.len());
}
