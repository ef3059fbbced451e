//! The layout of a chart in columns: what it guarantees for any program, and where it puts a deep one.

use raftlens_graph::internal::Edits;
use raftlens_graph::{DrawOptions, FlowGraph};
use raftlens_layout::internal::{Placed, Point, Rect};
use raftlens_render::internal::{draw_with_geometry, sized};

use super::facts::{chart, titles};
use super::golden::traces;
use super::page::{edited, in_services, random_services, visible};
use super::programs::Program;

/// Two edges share a segment if they are this close for this long, in points.
const SHARED_DISTANCE: f64 = 0.75;
const SHARED_LENGTH: usize = 12;

fn placed(graph: &FlowGraph) -> Placed {
    draw_with_geometry(graph, &DrawOptions::default()).unwrap().1.placed
}

fn column_count(placed: &Placed) -> usize {
    let lefts = placed.nodes.iter().map(|rect| rect.x.round() as i64);
    std::collections::BTreeSet::from_iter(lefts).len()
}

/// Returns points of a path that are one point apart.
fn samples(path: &[Point]) -> Vec<Point> {
    let (mut points, mut next) = (Vec::new(), 0.0);
    for ends in path.windows(2) {
        let (dx, dy) = (ends[1].x - ends[0].x, ends[1].y - ends[0].y);
        let length = dx.hypot(dy);
        while next < length {
            points.push(Point {
                x: ends[0].x + dx * next / length,
                y: ends[0].y + dy * next / length,
            });
            next += 1.0;
        }
        next -= length;
    }
    points
}

fn holds(rect: &Rect, point: &Point) -> bool {
    rect.overlaps(&Rect { x: point.x, y: point.y, width: 0.0, height: 0.0 }, 0.5)
}

/// Returns the most successive points of one path that lie on another.
fn shared_length(one: &[Point], other: &[Point]) -> usize {
    let cell = |point: &Point| ((point.x / 2.0) as i64, (point.y / 2.0) as i64);
    let mut cells = std::collections::HashMap::<_, Vec<&Point>>::new();
    other.iter().for_each(|point| cells.entry(cell(point)).or_default().push(point));

    let is_on_other = |point: &Point| {
        let (x, y) = cell(point);
        let around = (x - 1..=x + 1).flat_map(|x| (y - 1..=y + 1).map(move |y| (x, y)));
        let mut near = around.filter_map(|at| cells.get(&at)).flatten();
        near.any(|it| (it.x - point.x).hypot(it.y - point.y) < SHARED_DISTANCE)
    };
    one.split(|point| !is_on_other(point)).map(<[Point]>::len).max().unwrap_or(0)
}

/// Checks that no edge crosses a node, a title or the label of another, that no two edges share a segment, and
/// that a frame holds exactly its members.
pub(super) fn check_columns(graph: &FlowGraph, seed: u64) {
    let placed = placed(graph);
    let paths = Vec::from_iter(placed.edges.iter().map(|edge| samples(&edge.flattened())));

    let sized = sized(graph);
    let titles = placed.clusters.iter().zip(&sized.clusters).map(|(rect, frame)| Rect {
        x: rect.x + 8.0,
        y: rect.y + 5.0,
        width: frame.title.width,
        height: frame.title.height - 2.0,
    });
    let titles = Vec::from_iter(titles);

    for (index, path) in paths.iter().enumerate() {
        let others = placed.edges.iter().enumerate().filter(|(other, _)| *other != index);
        let labels = others.filter_map(|(_, edge)| edge.label.as_ref());
        for rect in placed.nodes.iter().chain(&titles).chain(labels) {
            assert!(
                !path.iter().any(|it| holds(rect, it)),
                "seed {seed}: edge {index} crosses {rect:?}"
            );
        }
        for (other, later) in paths.iter().enumerate().skip(index + 1) {
            let length = shared_length(path, later);
            assert!(
                length < SHARED_LENGTH,
                "seed {seed}: edges {index} and {other} share {length}"
            );
        }
    }

    for (node, rect) in placed.nodes.iter().enumerate() {
        for other in &placed.nodes[node + 1..] {
            assert!(!rect.overlaps(other, 0.0), "seed {seed}: node {node} overlaps another");
            assert!(rect.x != other.x || rect.width == other.width, "seed {seed}: node {node}");
        }
        for (frame, area) in placed.clusters.iter().enumerate() {
            let is_member = sized.clusters_of(node).contains(&frame);
            let is_inside =
                if is_member { area.contains(rect, 0.0) } else { area.overlaps(rect, 0.0) };
            assert_eq!(is_inside, is_member, "seed {seed}: node {node} and frame {frame}");
        }
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_first_chart_has_five_columns_on_a_page_and_the_frame_of_a_service_only_its_steps_long_test() {
    for seed in 0..100 {
        let spans = if seed < 12 { Program::new(seed).traces() } else { random_services(seed) };
        let graph = chart(&spans);
        check_columns(&graph, seed);

        let geometry = draw_with_geometry(&graph, &DrawOptions::default()).unwrap().1;
        assert!(geometry.size.width <= 880.0 && geometry.size.height <= 1_100.0, "seed {seed}");
        assert!(graph.node_count() <= 24 && column_count(&geometry.placed) <= 5, "seed {seed}");

        let (frames, of_node) = graph.clusters();
        for ((_, node), frame) in graph.nodes().zip(of_node) {
            let path = frame.map_or(&[][..], |frame| &frames[frame].path);
            let mut services = path.iter().filter(|title| title.len() == 1);
            assert!(
                services.all(|service| node.owner == [service.as_str()]),
                "seed {seed}: {node:?}"
            );
        }
    }
}

#[test]
fn a_caller_stands_at_the_middle_of_its_callees() {
    let nodes = placed(&chart(&traces(
        "get 0 90\n  open 0 10\n  read 20 30\n  parse 40 50\n  close 60 70",
    )))
    .nodes;

    assert_eq!(nodes[0].center().y, nodes[1].center().y.midpoint(nodes[4].center().y));
    assert!(nodes[1..].windows(2).all(|two| two[0].x == two[1].x && two[0].y < two[1].y));
}

/// Returns a chain of calls, with a sibling after each of those at the depths `forks`.
fn chain(length: usize, forks: &[usize]) -> String {
    let line = |depth: usize, name: &str, time: &str| {
        format!("{}{name}_{} {time}\n", "  ".repeat(depth), char::from(b'g' + depth as u8))
    };
    let calls = (0..length).map(|depth| line(depth, "go", &format!("0 {}", 900 - 50 * depth)));
    let siblings = forks
        .iter()
        .rev()
        .map(|at| line(*at, "end", &format!("{0} {1}", 910 - 50 * at, 940 - 50 * at)));
    calls.chain(siblings).collect()
}

#[test]
fn an_only_callee_stands_below_its_caller_no_more_often_than_needed() {
    for (length, stacks) in [(5, 0), (6, 1), (8, 3)] {
        let placed = placed(&chart(&traces(&chain(length, &[]))));
        let below = placed.nodes.windows(2).filter(|two| two[0].x == two[1].x).count();
        assert_eq!((placed.nodes.len(), column_count(&placed), below), (length, 5, stacks));
    }
}

#[test]
fn a_subtree_without_room_is_closed_and_an_indented_chart_has_it() {
    let spans = traces(&chain(8, &[1, 2, 3, 4, 5, 6, 7]));
    let graph = chart(&spans);
    assert_eq!(column_count(&placed(&graph)), 5);
    assert!(graph.node_count() < 15 && visible(&graph).concat().contains("(+1 more)"));

    assert_eq!(super::page::indented(&spans).node_count(), 15);
}

#[test]
fn an_author_is_told_if_the_named_steps_need_more_columns_than_a_page_has() {
    let spans = traces(&chain(9, &[1, 2, 3, 4, 5, 6, 7, 8]));
    let all = edited(&spans, Edits { is_indented: true, ..Edits::default() });
    let show = Vec::from_iter(titles(&all).into_iter().map(String::from));

    let graph = edited(&spans, Edits { show, ..Edits::default() });
    assert_eq!(graph.node_count(), 17);
    assert!(graph.warnings()[0].contains("indented"), "{:?}", graph.warnings());
    check_columns(&graph, 0);
}

#[test]
fn a_service_has_a_frame_where_its_steps_are_neighbours() {
    let tree = "a_main 0 90\n  a_get 0 30\n    b_read 1 20\n      b_disk 2 9\n    c_log 21 29";
    let graph = chart(&in_services(tree));

    let (frames, of_node) = graph.clusters();
    let owners = Vec::from_iter(of_node.iter().map(|it| it.map_or("", |it| &frames[it].path[0])));
    assert_eq!(owners, ["a", "a", "b", "b", ""]);
    assert!(visible(&graph).contains(&"c:".to_owned()));
}
