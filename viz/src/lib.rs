//! raftlens-viz draws flow graphs of traced services, as SVG (without external tools) or as DOT.
//!
//! ```text
//! TraceSet --FlowGraph::from_trace--> FlowGraph --measure--> sizes --Layout--> Placed --> SVG
//! *.dot --FlowGraph::from_dot-------> FlowGraph --------------------------------------> DOT
//! ```
//!
//! [`FlowGraph`] is the intermediate representation: nodes in nested clusters by owner, and edges
//! with counts and latencies ([`FlowNode`], [`FlowEdge`]). In the names of public fields, JSON
//! fields and SVG classes, `box` means node, `arrow` means edge, and `fold` means collapsed group.
//!
//! A graph is built from spans ([`FlowGraph::from_trace`]), from hand-written DOT
//! ([`FlowGraph::from_dot`]) or from a reference chart ([`Chart`]), and [`draw`] renders it. A
//! [`Layout`] sees only sizes, so engines are interchangeable: [`Embedded`] (a Sugiyama layout) and
//! [`Lanes`] (swimlanes, for timelines) are built in, and [`Graphviz`] runs an installed `dot`.
//!
//! ```
//! use raftlens_viz::{FlowEdge, EdgeKind, DrawOptions, FlowNode, FlowGraph, draw};
//!
//! let mut graph = FlowGraph::new("One call");
//! let mut add = |name: &str| {
//!     let (identity, title) = (format!("Peer::{name}"), name.to_owned());
//!     graph.add_node(FlowNode { identity, title, owner: vec!["Peer".to_owned()], ..FlowNode::default() })
//! };
//! let (propose, inspect) = (add("propose"), add("inspect"));
//! let mut call = FlowEdge::new(EdgeKind::Call);
//! call.record(12_300); // nanoseconds
//! graph.add_edge(propose, inspect, call);
//! let svg = draw(&graph, &DrawOptions::default())?;
//! assert!(svg.contains("12.3 µs"));
//! # Ok::<(), raftlens_viz::DrawError>(())
//! ```
//!
//! [`CallFlow`] is the chart of traces that the command line draws, with their first finding marked.
//!
//! Modules follow the pipeline: `input` builds the graph defined in `graph`; `change` collapses,
//! diffs and checks it; `call_flow` adds the report; `layout` assigns coordinates; `output` renders it. `dot` reads and writes
//! the DOT language, and `page` is the web page of `raftlens view`.
//!
//! The crate is independent of Raft and of how spans are recorded.
//!
//! # The SVG, for scripts and style sheets
//! IDs and classes are stable across releases. IDs are derived from names only.
//!
//! | element | id | classes | attributes |
//! |---|---|---|---|
//! | a node | `box-Peer.inspect` | `box`, then `function`, `case`, `variable` or `struct` | `data-identity`, `data-calls`, `data-p50-ns`, `data-p99-ns`, `data-file`, `data-line` |
//! | an edge | `call-TAIL--HEAD`, `data-TAIL--HEAD` | `arrow`, then `call` or `data` | `data-from`, `data-to` (ids), `data-count`, `data-p50-ns`, `data-p99-ns` |
//! | a cluster | | `cluster`, `depth0` to `depth2` | `data-owner` |
//! | an edge label | | `label` | |
//! | the legend | | `legend` | |
//!
//! Additional classes:
//!
//! - `wrong`; `target`, `external` and `wait` for those nodes
//! - `finding` for the nodes, edges and labels that a [`CallFlow`] marks, and `main` for the edges
//!   that lead there; `plot` for its latency plot
//! - `end` for an edge endpoint label
//! - `faint` for elements that a measured run never executed
//! - `heat0` to `heat4` ([`Heat`])
//! - `never-taken`, `silent`, `gone`, `undocumented`, `code-only` and, in a diff, `added`,
//!   `removed`, `slower`, `faster` ([`Provenance`])
//!
//! `data-seen` lists the views that contain an element ([`Presence`]). Every colour is a CSS variable
//! on `.raftlens-chart` that a page can override: `--ground`, `--ink`, `--quiet`, `--call`,
//! `--data`, `--finding`, `--cluster-line`, `--cluster0` and so on, `--function-fill`, `--function-line` and so
//! on for each kind, `--heat0-fill`, `--heat0-line` and so on. Nodes appear in the file, and
//! receive keyboard focus, in reading order.

#![forbid(unsafe_code)]

mod call_flow;
mod change;
mod deprecated;
mod dot;
mod graph;
mod input;
mod layout;
mod output;
pub mod page;

pub use call_flow::{CallFlow, CallFlowError, CallFlowOptions, Drawn};
#[cfg(feature = "source")]
pub use change::check;
pub use change::collapse::{
    CollapseOptions, CollapsedGroup, DEFAULT_MAX_NODES, ExpandError, GroupMember,
};
pub use change::diff;
#[cfg(feature = "source")]
pub use change::merge;
pub use deprecated::*;
pub use dot::{DotError, DotErrorKind};
pub use graph::authored::{
    Align, ArrowHead, AuthoredCluster, AuthoredEdge, AuthoredGraph, AuthoredNode, AuthoredRank,
    AuthoredStyle, Cell, DotAttribute, GridCell, Rgba, Shape, TextLine,
};
pub use graph::flow_graph::{
    ChartKind, Cluster, EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind, Omitted,
    Tone,
};
pub use graph::heat::Heat;
pub use graph::latency::Latency;
pub use graph::provenance::{Presence, Provenance};
pub use graph::units::duration;
pub use input::chart::{Chart, ChartEdge, ChartError, ChartNode};
pub use input::from_dot::DotOptions;
#[cfg(feature = "source")]
pub use input::from_source;
pub use input::from_trace::{FromTraceError, Options, RootOperation, root_operations};
pub use input::previous::{Previous, PreviousError};
pub use layout::{
    Direction, EdgeHints, Embedded, Graphviz, Hints, Lanes, Layout, LayoutError, Outline, Placed,
    PlacedEdge, Point, Quality, RankKind, Rect, Side, Size, SizedCluster, SizedEdge, SizedGraph,
    SizedNode, SizedPort, Splines, layout_json, layout_violations, quality,
};
pub use output::draw::{DrawError, DrawOptions, Engine, Format, draw, draw_with, sized};
pub use output::interactive::interactive;
pub use output::legible::fitted_font_size;
#[cfg(feature = "pdf")]
pub use output::picture::pdf;
#[cfg(feature = "png")]
pub use output::picture::{Picture, PictureError, PictureFonts, PictureOptions, png};
pub use output::sequence;
