//! Layout of the six read-path charts: nothing overlaps, and they read left to right.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

use raftlens_graph::{DrawOptions, FlowGraph, Format, draw};
use raftlens_layout::internal::{Embedded, Layout, Placed, SizedGraph, layout_violations};
use raftlens_render::internal::{Graphviz, sized};

use crate::fixtures::{CHARTS, chart};

/// The entry node of each chart. It must be left of every node that it reaches.
const ENTRIES: [(&str, &str); 6] = [
    ("async_snapshot", "engine_async_snapshot"),
    ("router_send", "RaftRouter_send"),
    ("inspect", "propose"),
    ("read_local", "propose"),
    ("read_index", "propose"),
    ("apply_reads", "collect_ready"),
];

fn place(graph: &FlowGraph) -> (SizedGraph, Placed) {
    let sized = sized(graph);
    let placed = Embedded.place(&sized).unwrap();
    (sized, placed)
}

#[test]
fn nothing_overlaps_and_no_edge_crosses_a_node() {
    for name in CHARTS {
        for measured in [true, false] {
            let (sized, placed) = place(&chart(name, measured));
            assert_eq!(layout_violations(&sized, &placed), Vec::<String>::new(), "{name}");
        }
    }
}

/// Edges may enter a cluster by its upper border, but the title there stays legible.
#[test]
fn no_edge_runs_over_a_title() {
    for name in CHARTS {
        let (sized, placed) = place(&chart(name, true));
        for (cluster, rect) in sized.clusters.iter().zip(&placed.clusters) {
            for (index, edge) in placed.edges.iter().enumerate() {
                let points = edge.flattened();
                let steps = points.windows(2).flat_map(|pair| {
                    (0..=64).map(|step| {
                        let at = |a: f64, b: f64| a + (b - a) * f64::from(step) / 64.0;
                        (at(pair[0].x, pair[1].x), at(pair[0].y, pair[1].y))
                    })
                });
                let mut on_title = steps.filter(|(x, y)| {
                    (rect.x..rect.x + cluster.title.width).contains(x)
                        && (rect.y + 2.0..rect.y + cluster.title.height).contains(y)
                });
                assert_eq!(on_title.next(), None, "{name}: arrow {index}");
            }
        }
    }
}

#[test]
fn the_entry_is_leftmost() {
    for (name, entry) in ENTRIES {
        let graph = chart(name, true);
        let (_, placed) = place(&graph);
        let rect = &placed.nodes[graph.find_identity(entry).unwrap().index()];
        let left = placed.nodes.iter().map(|rect| rect.x).fold(f64::INFINITY, f64::min);
        assert!(rect.x < left + rect.width, "{name}: {entry} begins at {}", rect.x);
    }
}

#[test]
fn almost_all_edges_run_to_the_right() {
    let (mut edges, mut backwards) = (0, 0);
    for name in CHARTS {
        let graph = chart(name, true);
        let (_, placed) = place(&graph);
        for (_, from, to, _) in graph.edges() {
            let middle = |index: usize| placed.nodes[index].center().x;
            edges += 1;
            backwards += usize::from(middle(from.index()) > middle(to.index()) + 1.0);
        }
    }
    // Callbacks into the calling cluster must be back edges; the charts have five.
    assert_eq!(edges, 111);
    assert!(backwards <= 5, "{backwards} arrows run backwards");
}

#[test]
fn the_same_chart_gives_the_same_bytes() {
    for name in CHARTS {
        for format in [Format::Svg, Format::Dot, Format::LayoutJson] {
            let options = DrawOptions { format, ..DrawOptions::default() };
            let one = draw(&chart(name, true), &options).unwrap();
            assert_eq!(one, draw(&chart(name, true), &options).unwrap(), "{name} {format:?}");
        }
    }
}

#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn graphviz_also_lays_out_the_charts() {
    for name in CHARTS {
        let sized = sized(&chart(name, true));
        let mut found = layout_violations(&sized, &Graphviz::default().place(&sized).unwrap());
        // `dot` routes some edges through nodes, so only nodes, clusters and labels are checked.
        found.retain(|violation| !violation.contains("passes through"));
        assert_eq!(found, Vec::<String>::new(), "{name}");
    }
}
