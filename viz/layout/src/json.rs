//! Engine-neutral JSON export of a layout, for comparing layout engines.
//!
//! | field | has |
//! |---|---|
//! | `rankdir`, `w`, `h` | the direction and the size of the whole; y grows downwards |
//! | `nodes` | `id`, `name`, the centre `x` and `y`, `w` and `h` |
//! | `clusters` | `id`, the bounding box `bb`, `parent`, and `nodes` with those of nested clusters |
//! | `edges` | `tail`, `head`, and `pts`: the route as drawn, with rounded corners as short segments |

use serde_json::{Value, json};

use super::geometry::{Placed, Point, SizedGraph};

/// Serializes `placed` as one line of JSON; `names` are the node names, in order.
pub fn layout_json(graph: &SizedGraph, placed: &Placed, names: &[String]) -> String {
    let layout = json!({
        "rankdir": graph.hints.direction.rankdir(),
        "w": round(placed.size.width),
        "h": round(placed.size.height),
        "nodes": nodes(placed, names),
        "clusters": clusters(graph, placed),
        "edges": edges(graph, placed),
    });
    layout.to_string()
}

fn nodes(placed: &Placed, names: &[String]) -> Vec<Value> {
    let mut nodes = Vec::new();
    for (index, rect) in placed.nodes.iter().enumerate() {
        let name = names.get(index).cloned().unwrap_or_else(|| format!("box {index}"));
        let middle = rect.center();
        nodes.push(json!({
            "id": index,
            "name": name,
            "x": round(middle.x),
            "y": round(middle.y),
            "w": round(rect.width),
            "h": round(rect.height),
        }));
    }
    nodes
}

fn clusters(graph: &SizedGraph, placed: &Placed) -> Vec<Value> {
    let mut members = vec![Vec::new(); graph.clusters.len()];
    for index in 0..graph.nodes.len() {
        for cluster in graph.clusters_of(index) {
            members[cluster].push(index);
        }
    }

    let mut clusters = Vec::new();
    for (index, rect) in placed.clusters.iter().enumerate() {
        clusters.push(json!({
            "id": format!("cluster {index}"),
            "bb": [round(rect.x), round(rect.y), round(rect.right()), round(rect.bottom())],
            "nodes": members[index],
            "parent": graph.clusters[index].parent.map(|parent| format!("cluster {parent}")),
        }));
    }
    clusters
}

fn edges(graph: &SizedGraph, placed: &Placed) -> Vec<Value> {
    let mut edges = Vec::new();
    for (sized, route) in graph.edges.iter().zip(&placed.edges) {
        let points: Vec<Value> =
            route.flattened().iter().map(|Point { x, y }| json!([round(*x), round(*y)])).collect();
        edges.push(json!({ "tail": sized.from, "head": sized.to, "pts": points }));
    }
    edges
}

/// Hundredths are enough, and keep the bytes the same on every machine.
fn round(number: f64) -> f64 {
    (number * 100.0).round() / 100.0
}
