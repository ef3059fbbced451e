//! The laid-out call graph: the nodes, collapsed groups and edges of `raftlens draw`, sized for the
//! page.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::Write as _;

use raftlens_graph::internal::{Line, TITLE_SIZE, corners, place_to_fit_viewport, wrap};
use raftlens_graph::{
    CollapseOptions, DrawOptions, EdgeKind, Embedded, FlowEdge, FlowGraph, FlowNode, Heat, Placed,
    Point, Size, SizedCluster, SizedEdge, SizedGraph, SizedNode, draw,
};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::operation_names::{OperationName, shape};
use raftlens_tracer::sorting::Order as _;

use super::Page;
use super::document::{Chart, ChartCluster, ChartEdge, ChartNode};
use super::operations::{Count, EdgeType, Operation, Operations};
use super::values::truncate;
use crate::call_flow::{CallFlow, CallFlowOptions};

/// Expands as much as fits.
pub(super) const EXPAND_AUTO: &str = "";
/// Expands all services.
pub(super) const EXPAND_ALL: &str = "*";
/// Expands nothing.
pub(super) const EXPAND_NONE: &str = "-";

/// Node limit when one service is expanded.
const MAX_NODES_ONE_SERVICE: usize = 80;
/// Node limit when everything is expanded.
const MAX_NODES_ALL: usize = 250;

/// The chart's viewport on a laptop.
const VIEWPORT: Size = Size { width: 1_110.0, height: 600.0 };
/// Maximum title length in a tooltip, in characters.
const MAX_TITLE: usize = 200;
/// Maximum line width and line count of a title.
const TITLE_WIDTH: f64 = 210.0;
const TITLE_LINES: usize = 3;
const PAD_X: f64 = 9.0;
/// Minimum width, for the text that the page adds below the title.
const MIN_WIDTH: f64 = 100.0;
/// Height of a node without its title lines, and of one such line.
const NODE_HEIGHT: f64 = 23.0;
const TITLE_LINE: f64 = 15.0;
const CLUSTER_TITLE: f64 = 16.0;

/// A node: one operation or a collapsed group.
#[derive(Debug, Default)]
struct OperationNode {
    title: String,
    service: String,
    ops: Vec<u32>,
    is_group: bool,
}

/// Returns the chart with a service or group expanded; `None` if that does not exist or there is
/// nothing to draw.
pub(super) fn chart(page: &Page, expand: &str) -> Option<Chart> {
    let operations = &page.operations;
    let (nodes, edges) = match expand {
        EXPAND_NONE => services(operations),
        _ => collapsed(operations, expand)?,
    };
    if nodes.is_empty() {
        return None;
    }
    let (mut graph, clusters) = sized(&nodes, &edges);
    let placed = place_to_fit_viewport(&Embedded, &mut graph, VIEWPORT).ok()?;
    let svg = (expand == EXPAND_AUTO && page.live.is_none()).then(|| call_flow(page)).flatten();
    Some(Chart { svg, ..document(expand, &nodes, &clusters, &edges, &placed) })
}

/// Draws all spans of the page as `raftlens draw` does.
fn call_flow(page: &Page) -> Option<String> {
    let mut traces = Cow::Borrowed(&page.batches.front()?.traces);
    page.batches.iter().skip(1).for_each(|batch| traces.to_mut().append(batch.traces.clone()));
    let mut options = CallFlowOptions::default();
    options.spans.title.clone_from(&page.title);
    let waits = |assembly: &Assembly<'_>, root: usize| {
        page.batches
            .iter()
            .find_map(|batch| batch.analysis.request(&traces.spans[root])?.waits_in(assembly))
    };
    let flow =
        CallFlow::build(&traces, page.findings.as_deref().unwrap_or_default(), &waits, &options)
            .ok()?;
    draw(&flow.graph, &DrawOptions { heat: Heat::Share, ..DrawOptions::default() }).ok()
}

type Edges = BTreeMap<(usize, usize, EdgeType), Count>;

/// Builds one node per service. Beyond [`MAX_NODES_ALL`] services, those with the least critical-path time
/// share one: more would be illegible, and layout takes superlinear time.
fn services(operations: &Operations) -> (Vec<OperationNode>, Edges) {
    let mut path_ns: HashMap<&str, u64> = HashMap::new();
    for (_, operation) in called_operations(operations) {
        *path_ns.entry(&operation.service).or_default() += operation.path_ns;
    }
    let mut ranked: Vec<(&str, u64)> = path_ns.into_iter().collect();
    ranked.order_by_key(|(service, ns)| (Reverse(*ns), *service));
    let collapsed: HashSet<&str> =
        ranked.iter().skip(MAX_NODES_ALL).map(|(service, _)| *service).collect();
    let mut nodes: Vec<OperationNode> = Vec::new();
    let mut known: HashMap<Option<&str>, usize> = HashMap::new();
    let mut node_of = HashMap::new();
    for (number, operation) in called_operations(operations) {
        let service = Some(&*operation.service).filter(|service| !collapsed.contains(service));
        let at = *known.entry(service).or_insert_with(|| {
            let title = match service {
                None => format!("other services ({})", collapsed.len()),
                Some("") => "no service".to_owned(),
                Some(service) => service.to_owned(),
            };
            let service = service.unwrap_or_default().to_owned();
            nodes.push(OperationNode {
                title,
                service,
                is_group: true,
                ..OperationNode::default()
            });
            nodes.len() - 1
        });
        nodes[at].ops.push(number);
        node_of.insert(number, at);
    }
    let mut edges = Edges::new();
    for ((from, to, kind), count) in &operations.calls {
        let (Some(from), Some(to)) = (node_of.get(from), node_of.get(to)) else {
            continue;
        };
        if from != to {
            let sum = edges.entry((*from, *to, *kind)).or_default();
            sum.total += count.total;
            sum.failed += count.failed;
        }
    }
    (nodes, edges)
}

/// Iterates over the called operations in order of first call, like `raftlens draw`.
fn called_operations(operations: &Operations) -> impl Iterator<Item = (u32, &Operation)> {
    let known = (0..).zip(&operations.list);
    let mut called: Vec<_> = known.filter(|(_, operation)| operation.calls > 0).collect();
    called.order_by_key(|(_, operation)| operation.first_ns);
    called.into_iter()
}

/// Maps each node's key in the full graph to its operations.
type Members = HashMap<(Vec<String>, String), Vec<u32>>;

/// Returns the call graph, collapsed as by `raftlens draw`.
fn collapsed(operations: &Operations, expand: &str) -> Option<(Vec<OperationNode>, Edges)> {
    let (graph, members) = flow_graph(operations);
    let mut options = CollapseOptions::default();
    let graph = match expand {
        EXPAND_AUTO => graph.collapsed_until_legible_by(&options, |graph| {
            font_size(&to_page_graph(graph, &members))
        }),
        EXPAND_ALL => {
            options.boxes_max = MAX_NODES_ALL;
            graph.collapsed(&options)
        }
        _ => {
            options.boxes_max = MAX_NODES_ONE_SERVICE;
            options.open.push(expand.to_owned());
            graph.collapsed(&options)
        }
    };
    Some(to_page_graph(&graph.ok()?, &members))
}

/// Returns the font size of names when the whole chart is visible.
fn font_size((nodes, edges): &(Vec<OperationNode>, Edges)) -> f64 {
    let (mut graph, _) = sized(nodes, edges);
    let placed = place_to_fit_viewport(&Embedded, &mut graph, VIEWPORT);
    placed.map_or(f64::INFINITY, |placed| TITLE_SIZE * placed.size.scale_to_fit(VIEWPORT))
}

/// Returns a graph's nodes and edges, with their operations.
fn to_page_graph(graph: &FlowGraph, members: &Members) -> (Vec<OperationNode>, Edges) {
    let operations_of = |owner: &[String], identity: &str| {
        members.get(&(owner.to_vec(), identity.to_owned())).cloned().unwrap_or_default()
    };
    let nodes = graph.nodes().map(|(id, node)| {
        let group = graph.collapsed_group(id);
        OperationNode {
            title: node.title.clone(),
            service: node.owner.first().cloned().unwrap_or_default(),
            ops: match group {
                Some(group) => group
                    .members
                    .iter()
                    .flat_map(|member| operations_of(&member.owner, &member.identity))
                    .collect(),
                None => operations_of(&node.owner, &node.identity),
            },
            is_group: group.is_some(),
        }
    });
    let mut edges = Edges::new();
    for (id, from, to, edge) in graph.edges().filter(|(_, from, to, _)| from != to) {
        let kind = match edge.kind {
            EdgeKind::Call => EdgeType::Call,
            EdgeKind::Data => EdgeType::HandOff,
        };
        let sum = edges.entry((from.index(), to.index(), kind)).or_default();
        sum.total += edge.count;
        sum.failed += graph.edge_failures(id);
    }
    (nodes.collect(), edges)
}

/// Builds a node per operation, merging those whose names differ only in IDs.
fn flow_graph(operations: &Operations) -> (FlowGraph, Members) {
    let mut names: HashMap<(&str, String), (OperationName, Vec<u32>)> = HashMap::new();
    let mut order = Vec::new();
    for (number, operation) in called_operations(operations) {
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
    let (mut members, mut node_ids) = (Members::new(), HashMap::new());
    for key in &order {
        let Some((name, numbers)) = names.get(key) else { continue };
        let owner: Vec<String> =
            Some(key.0.to_owned()).filter(|service| !service.is_empty()).into_iter().collect();
        let identity = name.as_str().to_string();
        let mut node = FlowNode {
            title: identity.clone(),
            identity: identity.clone(),
            owner: owner.clone(),
            ..FlowNode::default()
        };
        let known = numbers.iter().filter_map(|number| operations.list.get(*number as usize));
        for operation in known {
            node.calls += operation.calls;
            node.latency.record(operation.total_ns);
        }
        let node_id = graph.add_node(node);
        node_ids.extend(numbers.iter().map(|number| (*number, node_id)));
        members.entry((owner, identity)).or_default().extend(numbers);
    }
    let mut calls: Vec<_> = operations.calls.iter().collect();
    calls.order_by_key(|(ends, _)| **ends);
    for ((from, to, kind), count) in calls {
        let (Some(from), Some(to)) = (node_ids.get(from), node_ids.get(to)) else { continue };
        let kind = match kind {
            EdgeType::Call => EdgeKind::Call,
            EdgeType::HandOff => EdgeKind::Data,
        };
        let mut edge = FlowEdge::new(kind);
        edge.count = count.total;
        edge.latency.record(count.total_ns);
        let edge = graph.add_edge(*from, *to, edge);
        graph.add_edge_failures(edge, count.failed);
    }
    (graph, members)
}

/// Returns all sizes, and the services drawn as clusters.
fn sized<'a>(nodes: &'a [OperationNode], edges: &Edges) -> (SizedGraph, Vec<&'a str>) {
    let mut clustered: Vec<&str> = Vec::new();
    for node in nodes.iter().filter(|node| !node.is_group && !node.service.is_empty()) {
        if !clustered.contains(&&*node.service) {
            clustered.push(&node.service);
        }
    }
    let cluster = |service: &str| SizedCluster {
        parent: None,
        title: Size {
            width: Line::new(service, TITLE_SIZE).max_width + PAD_X,
            height: CLUSTER_TITLE,
        },
    };
    let sized_node = |node: &OperationNode| {
        let lines = title_lines(&node.title);
        let widest = lines.iter().map(|line| line.max_width).fold(0.0, f64::max);
        let width = (widest + 2.0 * PAD_X).max(MIN_WIDTH);
        SizedNode {
            size: Size { width, height: NODE_HEIGHT + TITLE_LINE * lines.len() as f64 },
            cluster: clustered.iter().position(|service| *service == node.service),
            ..SizedNode::default()
        }
    };
    let edge = |(from, to, _): &(usize, usize, EdgeType)| SizedEdge {
        from: *from,
        to: *to,
        ..SizedEdge::default()
    };
    let graph = SizedGraph {
        boxes: nodes.iter().map(sized_node).collect(),
        clusters: clustered.iter().map(|service| cluster(service)).collect(),
        arrows: edges.keys().map(edge).collect(),
        ..SizedGraph::default()
    };
    (graph, clustered)
}

/// Wraps a title to fit its node.
fn title_lines(title: &str) -> Vec<Line> {
    wrap(title, TITLE_SIZE, TITLE_WIDTH, TITLE_LINES)
}

fn document(
    expand: &str,
    nodes: &[OperationNode],
    clusters: &[&str],
    edges: &Edges,
    placed: &Placed,
) -> Chart {
    let nodes = nodes.iter().zip(&placed.boxes).map(|(node, rect)| ChartNode {
        title: truncate(&node.title, MAX_TITLE),
        lines: title_lines(&node.title).into_iter().map(|line| line.text).collect(),
        service: node.service.clone(),
        folded: if node.is_group { node.ops.len() } else { 0 },
        ops: node.ops.clone(),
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
    let edges =
        edges.iter().zip(&placed.arrows).map(|(((from, to, kind), count), edge)| ChartEdge {
            from: *from,
            to: *to,
            kind: match kind {
                EdgeType::Call => "call",
                EdgeType::HandOff => "handover",
            },
            count: count.total,
            failed: count.failed,
            d: path(&edge.points),
        });
    Chart {
        open: expand.to_owned(),
        width: round(placed.size.width),
        height: round(placed.size.height),
        boxes: nodes.collect(),
        clusters: clusters.collect(),
        arrows: edges.collect(),
        svg: None,
    }
}

/// A polyline with round corners.
fn path(points: &[Point]) -> String {
    let (Some(first), Some(last)) = (points.first(), points.last()) else { return String::new() };
    let mut path = format!("M{} {}", round(first.x), round(first.y));
    for (corner, at) in corners(points).zip(points.iter().skip(1)) {
        let _ = match corner {
            Some(corner) => write!(
                path,
                "L{} {}Q{} {} {} {}",
                round(corner.enter.x),
                round(corner.enter.y),
                round(corner.at.x),
                round(corner.at.y),
                round(corner.leave.x),
                round(corner.leave.y)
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
