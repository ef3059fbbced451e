//! Draws the spans of a program as a call-flow chart, in SVG or DOT and without Graphviz.
//!
//! This is one of the three parts of raftlens, beside the store (`raftlens-cluster`) and the tracer (`raftlens-tracer`).
//! `examples/cluster_to_cause.rs` in the repository uses all three.
//!
//! A chart takes two items: [`FlowGraph::call_flow`] and [`draw`]. The spans come from a file, as here, or from
//! `recorder.kept()` of `raftlens-tracer`.
//!
//! ```
//! use raftlens_viz::{DrawOptions, FlowGraph, Format, draw};
//! # let file = "checkout:pay: close time.busy=9ms time.idle=0ns\n\
//! #     checkout: close time.busy=10ms time.idle=0ns\n".as_bytes();
//!
//! let spans = raftlens_tracer::format::read(file)?.traces;
//! let graph = FlowGraph::call_flow(&spans, &Default::default())?;
//!
//! let svg = draw(&graph, &DrawOptions::default())?;
//! let dot = draw(&graph, &DrawOptions { format: Format::Dot, ..Default::default() })?;
//! # assert!(svg.contains(">pay<") && dot.starts_with("digraph"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! If that is all you need, depend on `raftlens-graph`. It has the same items but `from_source`, and compiles neither the
//! analysis nor the readers. To draw your own program with one line, use `raftlens-chart`.
//!
//! # Other graphs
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
//! A graph is built from spans ([`FlowGraph::call_flow`], or [`FlowGraph::from_trace`] for one node per
//! operation), from hand-written DOT ([`FlowGraph::from_dot`]), or with [`FlowGraph::add_node`] and
//! [`FlowGraph::add_edge`]. [`draw`] renders it with a built-in layout, or with an installed `dot` ([`Engine`]).
//!
//! [`call_flow`] draws an analysis of `raftlens-tracer`, with its first finding marked, and [`CallFlow`]
//! does so with options.
//!
//! Everything that needs no analysis is re-exported from `raftlens-graph` and the crates below it. This crate
//! adds the pictures of a report: the [`incident_timeline`], [`CallFlow`], [`sequence`] diagrams, and
//! the web [`page`] of `raftlens view`.
//!
//! The crate does not depend on how spans are recorded. Only its charts of a store's reads know Raft.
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
//! - `inferred` for an edge that only the times of spans suggest, and `concurrent` for a call that
//!   overlaps another
//! - `end` for an edge endpoint label
//! - `faint` for elements that a measured run never executed
//! - `heat0` to `heat4` ([`Heat`])
//! - `never-taken`, `silent`, `gone`, `undocumented`, `code-only` and, in a diff, `added`,
//!   `removed`, `slower`, `faster`
//!
//! `data-seen` lists the views that contain an element. Every colour is a CSS variable
//! on `.raftlens-chart` that a page can override: `--ground`, `--ink`, `--quiet`, `--call`,
//! `--data`, `--finding`, `--cluster-line`, `--cluster0` and so on, `--function-fill`, `--function-line` and so
//! on for each kind, `--heat0-fill`, `--heat0-line` and so on. Nodes appear in the file, and
//! receive keyboard focus, in reading order.

#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod internal;

mod call_flow;
mod canvas;
mod captions;
mod incident;
pub mod page;
mod scale;
pub mod sequence;
mod short_names;
mod waterfall;

pub use call_flow::{CallFlow, CallFlowError, CallFlowOptions, Drawn, call_flow};
pub use incident::incident_timeline;
#[cfg(feature = "source")]
#[doc(inline)]
pub use raftlens_callgraph as from_source;
#[cfg(feature = "pdf")]
pub use raftlens_graph::pdf;
pub use raftlens_graph::{
    Direction, DotError, DotOptions, DrawError, DrawOptions, EdgeId, EdgeKind, Engine, FlowEdge,
    FlowGraph, FlowNode, Flowchart, Format, FromTraceError, Heat, NodeId, NodeKind, Options,
    SpanSource, draw, graphviz_rust, petgraph,
};
#[cfg(feature = "png")]
pub use raftlens_graph::{Picture, PictureError, PictureOptions, png};
