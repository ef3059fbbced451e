//! Reads a previous layout in `layout-json` format, so that nodes stay near their old positions
//! when a similar graph is laid out.
//!
//! It is passed to [`draw`](crate::output::draw::draw) in the options. Nodes are matched by name.

use std::collections::HashMap;

use raftlens_layout::internal::{Direction, Point};
use serde_json::Value;
use thiserror::Error;

use crate::dot;
use crate::graph::flow_graph::Flowchart;

/// Node positions from a previous layout.
#[derive(Clone, Debug, PartialEq)]
pub struct Previous {
    is_vertical: bool,
    // Node centres by name, in points from the top left.
    positions: HashMap<String, Point>,
}

/// A failure to parse a previous layout.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum PreviousError {
    /// It is not JSON at all.
    #[error("line {line}, column {column}: not JSON ({reason}); write one with -f layout-json")]
    NotJson {
        /// Line of the error, from 1.
        line: usize,
        /// Column of the error, from 1.
        column: usize,
        /// The parser's error message.
        reason: String,
    },
    /// The JSON is not a layout.
    #[error("the JSON has no {missing}, so it is not a layout: write one with -f layout-json")]
    NoLayout {
        /// The missing field.
        missing: &'static str,
    },
    /// A node lacks a name or position.
    #[error("node {index} (of `nodes`, from 0) has no {missing}: regenerate the layout")]
    BadBox {
        /// Index of the node.
        index: usize,
        /// The missing field.
        missing: &'static str,
    },
}

impl Previous {
    /// Parses [`Format::LayoutJson`](crate::output::draw_options::Format::LayoutJson) output: an object with `rankdir`
    /// and `nodes`, each node with `name` (or a string `id`), `x` and `y`.
    ///
    /// # Errors
    /// Fails if `text` is not JSON or does not describe a layout.
    pub fn parse(text: &str) -> Result<Previous, PreviousError> {
        let json: Value = serde_json::from_str(text).map_err(|error| PreviousError::NotJson {
            line: error.line(),
            column: error.column(),
            reason: error.to_string(),
        })?;
        let is_vertical = match json["rankdir"].as_str() {
            Some("LR" | "RL") => false,
            Some("TB" | "BT") => true,
            _ => return Err(PreviousError::NoLayout { missing: "`rankdir` of LR, RL, TB or BT" }),
        };
        let Some(nodes) = json["nodes"].as_array() else {
            return Err(PreviousError::NoLayout { missing: "array `nodes`" });
        };
        let mut positions = HashMap::with_capacity(nodes.len());
        for (index, node) in nodes.iter().enumerate() {
            let bad = |missing| PreviousError::BadBox { index, missing };
            let name = node["name"].as_str().or_else(|| node["id"].as_str());
            let name = name.ok_or_else(|| bad("string `name`"))?;
            let number = |key| node[key].as_f64();
            let x = number("x").ok_or_else(|| bad("number `x`"))?;
            let y = number("y").ok_or_else(|| bad("number `y`"))?;
            // For duplicate names, the first node wins.
            positions.entry(name.to_owned()).or_insert(Point { x, y });
        }
        Ok(Previous { is_vertical, positions })
    }

    /// Returns the rank direction to use when none is specified, to match the previous layout.
    pub(crate) fn direction(&self) -> Direction {
        if self.is_vertical { Direction::TopDown } else { Direction::LeftRight }
    }

    /// Returns the number of nodes.
    pub fn len(&self) -> usize {
        self.positions.len()
    }

    /// Whether there are no nodes.
    pub fn is_empty(&self) -> bool {
        self.positions.is_empty()
    }

    /// Returns the number of nodes of `graph` that the previous layout contains.
    pub fn shared_node_count(&self, graph: &Flowchart) -> usize {
        dot::node_names(graph).iter().filter(|name| self.positions.contains_key(*name)).count()
    }

    /// Returns the previous centres of the nodes of `graph`, in node order, for a layout in
    /// `direction`.
    pub(crate) fn positions(&self, graph: &Flowchart, direction: Direction) -> Vec<Option<Point>> {
        let is_vertical = matches!(direction, Direction::TopDown | Direction::BottomUp);
        let names = dot::node_names(graph);
        let positions = names.iter().map(|name| self.positions.get(name).copied());
        if is_vertical == self.is_vertical {
            return positions.collect();
        }
        // The rank direction changed, so transpose the coordinates.
        positions.map(|position| position.map(|Point { x, y }| Point { x: y, y: x })).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::flow_graph::FlowNode;

    const TWO: &str = r#"{"rankdir":"LR","nodes":[{"id":0,"name":"b","x":1,"y":2.5},
        {"id":"c","x":3,"y":4}]}"#;

    #[test]
    fn nodes_match_by_name_and_follow_the_rank_direction() {
        let mut graph = Flowchart::new("");
        for name in ["a", "b", "c"] {
            let (identity, title) = (name.to_owned(), name.to_owned());
            graph.add_node(FlowNode { identity, title, ..FlowNode::default() });
        }
        let previous = Previous::parse(TWO).unwrap();
        assert_eq!((previous.len(), previous.shared_node_count(&graph)), (2, 2));
        let at = |x, y| Some(Point { x, y });
        let positions = previous.positions(&graph, Direction::RightLeft);
        assert_eq!(positions, [None, at(1.0, 2.5), at(3.0, 4.0)]);
        let transposed = previous.positions(&graph, Direction::TopDown);
        assert_eq!(transposed, [None, at(2.5, 1.0), at(4.0, 3.0)]);
    }

    #[test]
    fn invalid_layout_is_rejected_with_the_missing_field() {
        let rows = [
            ("{\n  nodes", "line 2"),
            ("[]", "rankdir"),
            ("7", "rankdir"),
            (r#"{"rankdir":"XY","nodes":[]}"#, "rankdir"),
            (r#"{"rankdir":"LR","nodes":{}}"#, "nodes"),
            (r#"{"rankdir":"LR","nodes":[{"id":0,"x":1,"y":1}]}"#, "node 0"),
            (r#"{"rankdir":"LR","nodes":[{"id":"a","x":1,"y":1},{"name":"b","x":"1"}]}"#, "`x`"),
            (r#"{"rankdir":"LR","nodes":[{"name":"b","x":1,"y":1e999}]}"#, "JSON"),
        ];
        for (text, expected) in rows {
            let error = Previous::parse(text).unwrap_err().to_string();
            assert!(error.contains(expected) && error.contains("layout"), "{text}: {error}");
        }
    }
}
