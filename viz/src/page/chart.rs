//! The laid-out call graph: the nodes, collapsed groups and edges of `raftlens draw`, sized for the
//! page.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::Write as _;

use raftlens_tracer::operation_names::{OperationName, shape};
use raftlens_tracer::sorting::Order as _;

use super::document::{Chart, ChartArrow, ChartBox, ChartCluster};
use super::operations::{Count, Operation, Operations, Way};
use super::values::shortened;
use crate::change::collapse::CollapseOptions;
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode};
use crate::graph::style::TITLE_SIZE;
use crate::graph::text::{Line, wrap};
use crate::layout::{
    Embedded, Placed, Point, Size, SizedCluster, SizedEdge, SizedGraph, SizedNode, corners,
    place_to_fit_room,
};

/// Expands as much as fits.
pub(super) const AS_FITS: &str = "";
/// Expands all services.
pub(super) const ALL: &str = "*";
/// Expands nothing.
pub(super) const NONE: &str = "-";

/// Node limit when one service is expanded.
const OF_ONE: usize = 80;
/// Node limit when everything is expanded.
const MANY: usize = 250;

/// The chart's viewport on a laptop.
const ROOM: Size = Size { width: 1_110.0, height: 600.0 };
/// Maximum title length in a tooltip, in characters.
const MAX_TITLE: usize = 200;
/// Maximum line width and line count of a title.
const TITLE_ROOM: f64 = 210.0;
const TITLE_LINES: usize = 3;
const PAD_X: f64 = 9.0;
/// Minimum width, for the text that the page adds below the title.
const MIN_WIDTH: f64 = 100.0;
/// Height of a node without its title lines, and of one such line.
const BOX_HEIGHT: f64 = 23.0;
const TITLE_LINE: f64 = 15.0;
const CLUSTER_TITLE: f64 = 16.0;

/// A node: one operation or a collapsed group.
#[derive(Debug, Default)]
struct Place {
    title: String,
    service: String,
    ops: Vec<u32>,
    is_fold: bool,
}

/// Returns the chart with a service or group expanded; `None` if that does not exist or there is
/// nothing to draw.
pub(super) fn chart(operations: &Operations, open: &str) -> Option<Chart> {
    let (places, arrows) = match open {
        NONE => services(operations),
        _ => folded(operations, open)?,
    };
    if places.is_empty() {
        return None;
    }
    let (mut graph, clusters) = sized(&places, &arrows);
    let placed = place_to_fit_room(&Embedded, &mut graph, ROOM).ok()?;
    Some(document(open, &places, &clusters, &arrows, &placed))
}

type Arrows = BTreeMap<(usize, usize, Way), Count>;

/// Builds one node per service. Beyond [`MANY`] services, those with the least critical-path time
/// share one: more would be illegible, and layout takes superlinear time.
fn services(operations: &Operations) -> (Vec<Place>, Arrows) {
    let mut path_ns: HashMap<&str, u64> = HashMap::new();
    for (_, operation) in called(operations) {
        *path_ns.entry(&operation.service).or_default() += operation.path_ns;
    }
    let mut ranked: Vec<(&str, u64)> = path_ns.into_iter().collect();
    ranked.order_by_key(|(service, ns)| (Reverse(*ns), *service));
    let collapsed: HashSet<&str> = ranked.iter().skip(MANY).map(|(service, _)| *service).collect();
    let mut places: Vec<Place> = Vec::new();
    let mut known: HashMap<Option<&str>, usize> = HashMap::new();
    let mut of_operation = HashMap::new();
    for (number, operation) in called(operations) {
        let service = Some(&*operation.service).filter(|service| !collapsed.contains(service));
        let at = *known.entry(service).or_insert_with(|| {
            let title = match service {
                None => format!("other services ({})", collapsed.len()),
                Some("") => "no service".to_owned(),
                Some(service) => service.to_owned(),
            };
            let service = service.unwrap_or_default().to_owned();
            places.push(Place { title, service, is_fold: true, ..Place::default() });
            places.len() - 1
        });
        places[at].ops.push(number);
        of_operation.insert(number, at);
    }
    let mut arrows = Arrows::new();
    for ((from, to, way), count) in &operations.calls {
        let (Some(from), Some(to)) = (of_operation.get(from), of_operation.get(to)) else {
            continue;
        };
        if from != to {
            let sum = arrows.entry((*from, *to, *way)).or_default();
            sum.all += count.all;
            sum.failed += count.failed;
        }
    }
    (places, arrows)
}

/// Iterates over the called operations in order of first call, like `raftlens draw`.
fn called(operations: &Operations) -> impl Iterator<Item = (u32, &Operation)> {
    let known = (0..).zip(&operations.known);
    let mut called: Vec<_> = known.filter(|(_, operation)| operation.calls > 0).collect();
    called.order_by_key(|(_, operation)| operation.first_ns);
    called.into_iter()
}

/// Maps each node's key in the full graph to its operations.
type Members = HashMap<(Vec<String>, String), Vec<u32>>;

/// Returns the call graph, collapsed as by `raftlens draw`.
fn folded(operations: &Operations, open: &str) -> Option<(Vec<Place>, Arrows)> {
    let (graph, members) = flow(operations);
    let mut options = CollapseOptions::default();
    let graph = match open {
        AS_FITS => graph.folded_until_read(&options, |graph| points(&drawn(graph, &members))),
        ALL => {
            options.boxes_max = MANY;
            graph.collapsed(&options)
        }
        _ => {
            options.boxes_max = OF_ONE;
            options.open.push(open.to_owned());
            graph.collapsed(&options)
        }
    };
    Some(drawn(&graph.ok()?, &members))
}

/// Returns the font size of names when the whole chart is visible.
fn points((places, arrows): &(Vec<Place>, Arrows)) -> f64 {
    let (mut graph, _) = sized(places, arrows);
    let placed = place_to_fit_room(&Embedded, &mut graph, ROOM);
    placed.map_or(f64::INFINITY, |placed| TITLE_SIZE * placed.size.scale_into(ROOM))
}

/// Returns a graph's nodes and edges, with their operations.
fn drawn(graph: &FlowGraph, members: &Members) -> (Vec<Place>, Arrows) {
    let of_box = |owner: &[String], identity: &str| {
        members.get(&(owner.to_vec(), identity.to_owned())).cloned().unwrap_or_default()
    };
    let places = graph.nodes().map(|(id, flow_box)| {
        let fold = graph.collapsed_group(id);
        Place {
            title: flow_box.title.clone(),
            service: flow_box.owner.first().cloned().unwrap_or_default(),
            ops: match fold {
                Some(fold) => fold
                    .members
                    .iter()
                    .flat_map(|member| of_box(&member.owner, &member.identity))
                    .collect(),
                None => of_box(&flow_box.owner, &flow_box.identity),
            },
            is_fold: fold.is_some(),
        }
    });
    let mut arrows = Arrows::new();
    for (id, from, to, arrow) in graph.edges().filter(|(_, from, to, _)| from != to) {
        let way = match arrow.kind {
            EdgeKind::Call => Way::Call,
            EdgeKind::Data => Way::HandOver,
        };
        let sum = arrows.entry((from.index(), to.index(), way)).or_default();
        sum.all += arrow.count;
        sum.failed += graph.edge_failures(id);
    }
    (places.collect(), arrows)
}

/// Builds a node per operation, merging those whose names differ only in IDs.
fn flow(operations: &Operations) -> (FlowGraph, Members) {
    let mut names: HashMap<(&str, String), (OperationName, Vec<u32>)> = HashMap::new();
    let mut order = Vec::new();
    for (number, operation) in called(operations) {
        let shape = shape(&operation.name).unwrap_or_else(|| operation.name.to_string());
        let key = (&*operation.service, shape);
        if !names.contains_key(&key) {
            order.push(key.clone());
        }
        let (name, members) = names
            .entry(key)
            .or_insert_with(|| (OperationName::new(operation.name.clone()), Vec::new()));
        name.add(&operation.name);
        members.push(number);
    }
    let mut graph = FlowGraph::new("");
    let (mut members, mut places) = (Members::new(), HashMap::new());
    for key in &order {
        let Some((name, numbers)) = names.get(key) else { continue };
        let owner: Vec<String> =
            Some(key.0.to_owned()).filter(|service| !service.is_empty()).into_iter().collect();
        let identity = name.as_str().to_string();
        let mut flow_box = FlowNode {
            title: identity.clone(),
            identity: identity.clone(),
            owner: owner.clone(),
            ..FlowNode::default()
        };
        let known = numbers.iter().filter_map(|number| operations.known.get(*number as usize));
        for operation in known {
            flow_box.calls += operation.calls;
            flow_box.latency.record(operation.total_ns);
        }
        let place = graph.add_node(flow_box);
        places.extend(numbers.iter().map(|number| (*number, place)));
        members.entry((owner, identity)).or_default().extend(numbers);
    }
    let mut calls: Vec<_> = operations.calls.iter().collect();
    calls.order_by_key(|(ends, _)| **ends);
    for ((from, to, way), count) in calls {
        let (Some(from), Some(to)) = (places.get(from), places.get(to)) else { continue };
        let kind = match way {
            Way::Call => EdgeKind::Call,
            Way::HandOver => EdgeKind::Data,
        };
        let mut arrow = FlowEdge::new(kind);
        arrow.count = count.all;
        arrow.latency.record(count.total_ns);
        let arrow = graph.add_edge(*from, *to, arrow);
        graph.add_edge_failures(arrow, count.failed);
    }
    (graph, members)
}

/// Returns all sizes, and the services drawn as clusters.
fn sized<'a>(places: &'a [Place], arrows: &Arrows) -> (SizedGraph, Vec<&'a str>) {
    let mut framed: Vec<&str> = Vec::new();
    for place in places.iter().filter(|place| !place.is_fold && !place.service.is_empty()) {
        if !framed.contains(&&*place.service) {
            framed.push(&place.service);
        }
    }
    let cluster = |service: &str| SizedCluster {
        parent: None,
        title: Size { width: Line::new(service, TITLE_SIZE).room + PAD_X, height: CLUSTER_TITLE },
    };
    let sized_box = |place: &Place| {
        let lines = title_lines(&place.title);
        let widest = lines.iter().map(|line| line.room).fold(0.0, f64::max);
        let width = (widest + 2.0 * PAD_X).max(MIN_WIDTH);
        SizedNode {
            size: Size { width, height: BOX_HEIGHT + TITLE_LINE * lines.len() as f64 },
            cluster: framed.iter().position(|service| *service == place.service),
            ..SizedNode::default()
        }
    };
    let arrow = |(from, to, _): &(usize, usize, Way)| SizedEdge {
        from: *from,
        to: *to,
        ..SizedEdge::default()
    };
    let graph = SizedGraph {
        boxes: places.iter().map(sized_box).collect(),
        clusters: framed.iter().map(|service| cluster(service)).collect(),
        arrows: arrows.keys().map(arrow).collect(),
        ..SizedGraph::default()
    };
    (graph, framed)
}

/// Wraps a title to fit its node.
fn title_lines(title: &str) -> Vec<Line> {
    wrap(title, TITLE_SIZE, TITLE_ROOM, TITLE_LINES)
}

fn document(
    open: &str,
    places: &[Place],
    clusters: &[&str],
    arrows: &Arrows,
    placed: &Placed,
) -> Chart {
    let boxes = places.iter().zip(&placed.boxes).map(|(place, rect)| ChartBox {
        title: shortened(&place.title, MAX_TITLE),
        lines: title_lines(&place.title).into_iter().map(|line| line.text).collect(),
        service: place.service.clone(),
        folded: if place.is_fold { place.ops.len() } else { 0 },
        ops: place.ops.clone(),
        x: round(rect.x),
        y: round(rect.y),
        w: round(rect.width),
        h: round(rect.height),
    });
    let clusters = clusters.iter().zip(&placed.clusters).map(|(title, rect)| ChartCluster {
        title: (*title).to_owned(),
        x: round(rect.x),
        y: round(rect.y),
        w: round(rect.width),
        h: round(rect.height),
    });
    let arrows =
        arrows.iter().zip(&placed.arrows).map(|(((from, to, way), count), arrow)| ChartArrow {
            from: *from,
            to: *to,
            kind: match way {
                Way::Call => "call",
                Way::HandOver => "handover",
            },
            count: count.all,
            failed: count.failed,
            d: path(&arrow.points),
        });
    Chart {
        open: open.to_owned(),
        width: round(placed.size.width),
        height: round(placed.size.height),
        boxes: boxes.collect(),
        clusters: clusters.collect(),
        arrows: arrows.collect(),
    }
}

/// A polyline with round corners.
fn path(points: &[Point]) -> String {
    let (Some(first), Some(last)) = (points.first(), points.last()) else { return String::new() };
    let mut path = format!("M{} {}", round(first.x), round(first.y));
    for (corner, at) in corners(points).zip(points.iter().skip(1)) {
        let _ = match corner {
            Some(it) => write!(
                path,
                "L{} {}Q{} {} {} {}",
                round(it.enter.x),
                round(it.enter.y),
                round(it.at.x),
                round(it.at.y),
                round(it.leave.x),
                round(it.leave.y)
            ),
            None => write!(path, "L{} {}", round(at.x), round(at.y)),
        };
    }
    let _ = write!(path, "L{} {}", round(last.x), round(last.y));
    path
}

/// Tenths are enough for a screen.
fn round(number: f64) -> f64 {
    (number * 10.0).round() / 10.0
}
