//! Runs `elkrs`: converts a graph to ELK JSON and reads the layout back.
//!
//! ELK's coordinates are relative to the enclosing cluster (for edges, the innermost cluster that
//! contains both ends). This module makes them absolute.

use serde_json::{Map, Value, json};

use super::order::{Child, reading_order};
use raftlens_graph::{Direction, Placed, PlacedEdge, Point, Rect, Size, SizedGraph, SizedNode};

/// Padding between a cluster's border and its contents.
const CLUSTER_PADDING: f64 = 14.0;

/// The order in which elements are passed to ELK.
///
/// ELK breaks cycles between clusters arbitrarily, which can put a chart's entry in the middle. So
/// edges that run against the reading order are passed reversed.
struct ReadingOrder {
    /// Children of the whole chart (first entry), then those of each cluster.
    levels: Vec<Vec<Child>>,
    /// Each node's position in a depth-first traversal of the levels.
    place: Vec<usize>,
    /// For each edge, whether it runs backwards.
    is_reversed: Vec<bool>,
}

impl ReadingOrder {
    fn of(graph: &SizedGraph) -> ReadingOrder {
        let levels = reading_order(graph).levels;
        let mut place = vec![0; graph.boxes.len()];
        let mut stack: Vec<Child> = levels[0].iter().rev().copied().collect();
        for count in 0.. {
            match stack.pop() {
                Some(Child::Node(index)) => place[index] = count,
                Some(Child::Cluster(index)) => stack.extend(levels[index + 1].iter().rev()),
                None => break,
            }
        }
        let edges = graph.arrows.iter();
        let against = edges.map(|edge| place[edge.from] > place[edge.to]).collect();
        ReadingOrder { levels, place, is_reversed: against }
    }
}

/// Lays out `graph`. Its nesting depth is limited by the thread's stack.
pub(crate) fn place(graph: &SizedGraph) -> Option<Placed> {
    let order = ReadingOrder::of(graph);
    let answer = elkrs::create_elk().layout_json(&write(graph, &order).to_string()).ok()?;
    read(graph, &order, &answer)
}

/// The graph as ELK JSON, children and edges in reading order.
fn write(graph: &SizedGraph, order: &ReadingOrder) -> Value {
    let mut edges: Vec<usize> = (0..graph.arrows.len()).collect();
    // Nodes are visited in reading order, and the edges of a node keep their order.
    edges.sort_by_key(|index| order.place[graph.arrows[*index].from]);
    let writer = Writer { graph, order, ports: ports(graph, order) };
    json!({
        "id": "chart",
        "layoutOptions": options(graph),
        "children": writer.level(0),
        "edges": edges.iter().map(|index| writer.edge(*index)).collect::<Vec<_>>(),
    })
}

/// Returns the ELK layout options.
fn options(graph: &SizedGraph) -> Value {
    // More iterations reduce crossings, but on large graphs they cost seconds for little gain.
    let tries = match graph.arrows.len() {
        0..80 => 20,
        80..400 => 7,
        400.. => 3,
    };
    json!({
        "elk.algorithm": "layered",
        "elk.direction": match graph.hints.direction {
            Direction::LeftRight => "RIGHT",
            Direction::RightLeft => "LEFT",
            Direction::TopDown => "DOWN",
            Direction::BottomUp => "UP",
        },
        "elk.hierarchyHandling": "INCLUDE_CHILDREN",
        "elk.edgeRouting": "POLYLINE",
        "elk.randomSeed": "1",
        "elk.padding": "[top=0,left=0,bottom=0,right=0]",
        "elk.spacing.nodeNode": "18",
        "elk.spacing.edgeNode": "12",
        "elk.spacing.edgeEdge": "9",
        "elk.spacing.edgeLabel": "3",
        "elk.spacing.componentComponent": "28",
        "elk.layered.spacing.nodeNodeBetweenLayers": "20",
        "elk.layered.spacing.edgeNodeBetweenLayers": "10",
        "elk.layered.spacing.edgeEdgeBetweenLayers": "8",
        "elk.layered.nodePlacement.strategy": "BRANDES_KOEPF",
        "elk.layered.nodePlacement.favorStraightEdges": "true",
        "elk.layered.considerModelOrder.strategy": "PREFER_EDGES",
        "elk.layered.considerModelOrder.components": "MODEL_ORDER",
        "elk.layered.thoroughness": tries.to_string(),
        "elk.layered.mergeHierarchyEdges": "false",
    })
}

/// Writes one graph; ports are made beforehand, because each belongs to an edge.
struct Writer<'a> {
    graph: &'a SizedGraph,
    order: &'a ReadingOrder,
    ports: Vec<Vec<Value>>,
}

impl Writer<'_> {
    /// The children of a level, in the order in which they are to be read.
    fn level(&self, level: usize) -> Vec<Value> {
        // Recursion is as deep as clusters are nested; the engine runs on a large stack.
        self.order.levels[level]
            .iter()
            .map(|child| match child {
                Child::Node(index) => self.sized_node(*index),
                Child::Cluster(index) => self.cluster(*index),
            })
            .collect()
    }

    /// Returns a node. Records have fixed ports; on other nodes ELK distributes the edges.
    fn sized_node(&self, index: usize) -> Value {
        let sized = &self.graph.boxes[index];
        let mut out = json!({
            "id": format!("b{index}"),
            "width": sized.size.width,
            "height": sized.size.height,
        });
        if has_rows(sized) {
            out["ports"] = Value::Array(self.ports[index].clone());
            out["layoutOptions"] = json!({ "elk.portConstraints": "FIXED_POS" });
        }
        out
    }

    /// Returns a cluster, with top padding and a minimum width for its title.
    fn cluster(&self, index: usize) -> Value {
        let title = self.graph.clusters[index].title;
        let top = title.height + CLUSTER_PADDING;
        let min = title.width + 2.0 * CLUSTER_PADDING;
        json!({
            "id": format!("c{index}"),
            "children": self.level(index + 1),
            "layoutOptions": {
                "elk.padding": format!(
                    "[top={top},left={CLUSTER_PADDING},bottom={CLUSTER_PADDING},right={CLUSTER_PADDING}]"
                ),
                "elk.nodeSize.constraints": "MINIMUM_SIZE",
                "elk.nodeSize.minimum": format!("({min},{top})"),
                "elk.hierarchyHandling": "INCLUDE_CHILDREN",
            },
        })
    }

    /// Returns an edge with space for its label, reversed if it runs against the reading order.
    fn edge(&self, index: usize) -> Value {
        let edge = &self.graph.arrows[index];
        let end = |of_node: usize, which: &str| match has_rows(&self.graph.boxes[of_node]) {
            true => format!("p{index}{which}"),
            false => format!("b{of_node}"),
        };
        let (tail, head) = (end(edge.from, "t"), end(edge.to, "h"));
        let turned = self.order.is_reversed[index];
        let (source, target) = if turned { (head, tail) } else { (tail, head) };
        let mut out = Map::new();
        out.insert("id".to_owned(), json!(format!("a{index}")));
        out.insert("sources".to_owned(), json!([source]));
        out.insert("targets".to_owned(), json!([target]));
        if let Some(label) = edge.label {
            // An inline label lies on its edge, so it is clear which edge it belongs to.
            let inline = json!({
                "elk.edgeLabels.placement": "CENTER",
                "elk.edgeLabels.inline": "true",
            });
            let size = json!({
                "id": format!("l{index}"),
                "text": "x",
                "width": label.width,
                "height": label.height,
                "layoutOptions": inline,
            });
            out.insert("labels".to_owned(), json!([size]));
        }
        Value::Object(out)
    }
}

/// Whether edges must attach to this node at fixed heights.
fn has_rows(sized: &SizedNode) -> bool {
    !sized.ports.is_empty() || sized.anchor.is_some()
}

/// Returns one port per edge end of each record, at the row's height and on the side facing the
/// edge.
fn ports(graph: &SizedGraph, order: &ReadingOrder) -> Vec<Vec<Value>> {
    let mut ports = vec![Vec::new(); graph.boxes.len()];
    for (index, edge) in graph.arrows.iter().enumerate() {
        let turned = order.is_reversed[index];
        let ends =
            [(edge.from, edge.from_port, "t", !turned), (edge.to, edge.to_port, "h", turned)];
        for (of_node, port, which, east) in ends {
            let sized = &graph.boxes[of_node];
            if !has_rows(sized) {
                continue;
            }
            let middle = sized.anchor.unwrap_or(sized.size.height / 2.0);
            let y = port.map_or(middle, |port| sized.ports[port].area.center().y);
            ports[of_node].push(json!({
                "id": format!("p{index}{which}"),
                "width": 0, "height": 0,
                "x": if east { sized.size.width } else { 0.0 },
                "y": y,
                "layoutOptions": { "elk.port.side": if east { "EAST" } else { "WEST" } },
            }));
        }
    }
    ports
}

/// Parses the layout; `None` if a coordinate is missing or not finite.
fn read(graph: &SizedGraph, order: &ReadingOrder, laid_out: &Value) -> Option<Placed> {
    let mut placed = Placed {
        boxes: vec![Rect::default(); graph.boxes.len()],
        clusters: vec![Rect::default(); graph.clusters.len()],
        arrows: vec![PlacedEdge::default(); graph.arrows.len()],
        size: Size::default(),
    };
    let mut open = vec![(laid_out, Point::default())];
    // Child coordinates are relative to the parent, so origins are passed down.
    while let Some((node, origin)) = open.pop() {
        for child in list(node, "children") {
            let place = rect(child, origin)?;
            let (kind, index) = split_id(child)?;
            match kind {
                "b" => *placed.boxes.get_mut(index)? = place,
                _ => *placed.clusters.get_mut(index)? = place,
            }
            open.push((child, Point { x: place.x, y: place.y }));
        }
        for edge in list(node, "edges") {
            let (_, index) = split_id(edge)?;
            let mut edge = read_edge(edge, origin)?;
            if *order.is_reversed.get(index)? {
                edge.points.reverse();
            }
            *placed.arrows.get_mut(index)? = edge;
        }
    }
    let complete = placed.arrows.iter().all(|edge| edge.points.len() >= 2);
    fit(&mut placed);
    complete.then_some(placed)
}

/// Returns an edge's sections as one polyline, and its label position.
fn read_edge(edge: &Value, origin: Point) -> Option<PlacedEdge> {
    let mut points = Vec::new();
    for section in list(edge, "sections") {
        points.push(point(section.get("startPoint")?, origin)?);
        for bend in list(section, "bendPoints") {
            points.push(point(bend, origin)?);
        }
        points.push(point(section.get("endPoint")?, origin)?);
    }
    // Zero-length segments have no direction, which arrowheads need.
    points.dedup();
    let label = list(edge, "labels").first().map(|label| rect(label, origin));
    let label = match label {
        Some(found) => Some(found?),
        None => None,
    };
    Some(PlacedEdge { points, label })
}

/// `b12` as its kind and number.
fn split_id(node: &Value) -> Option<(&str, usize)> {
    let id = node.get("id")?.as_str()?;
    let (kind, number) = id.split_at_checked(1)?;
    Some((kind, number.parse().ok()?))
}

/// Returns an array field, or an empty slice if ELK omits it.
fn list<'a>(node: &'a Value, key: &str) -> &'a [Value] {
    node.get(key).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn point(at: &Value, origin: Point) -> Option<Point> {
    let (x, y) = (number(at, "x")?, number(at, "y")?);
    Some(Point { x: x + origin.x, y: y + origin.y })
}

fn rect(shape: &Value, origin: Point) -> Option<Rect> {
    let corner = point(shape, origin)?;
    let (width, height) = (number(shape, "width")?, number(shape, "height")?);
    Some(Rect { x: corner.x, y: corner.y, width, height })
}

/// Returns a finite number. Anything else fails the parse instead of producing a wrong layout.
fn number(object: &Value, key: &str) -> Option<f64> {
    object.get(key).and_then(Value::as_f64).filter(|number| number.is_finite())
}

/// Computes the layout's size. It starts at the origin, unless edges are routed outside.
fn fit(placed: &mut Placed) {
    let labels = placed.arrows.iter().filter_map(|edge| edge.label.as_ref());
    let rects = placed.boxes.iter().chain(&placed.clusters).chain(labels);
    let corners = rects.flat_map(|rect| [(rect.x, rect.y), (rect.right(), rect.bottom())]);
    let points = placed.arrows.iter().flat_map(|edge| &edge.points).map(|at| (at.x, at.y));
    let (mut min, mut max) = ((f64::MAX, f64::MAX), (f64::MIN, f64::MIN));
    for (x, y) in corners.chain(points) {
        min = (min.0.min(x), min.1.min(y));
        max = (max.0.max(x), max.1.max(y));
    }
    placed.size = Size { width: max.0 - min.0, height: max.1 - min.1 };
}
