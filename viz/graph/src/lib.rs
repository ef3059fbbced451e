//! Draws spans as a call-flow chart.
//!
//! [`FlowGraph::call_flow`] turns spans into a graph, and [`draw`] writes that as SVG or DOT. The crate
//! `raftlens-record` supplies the spans of your own program.
//!
//! ```
//! use raftlens_graph::{DrawOptions, FlowGraph, Format, draw};
//! # let file = "checkout:pay: close time.busy=9ms time.idle=0ns\n\
//! #     checkout: close time.busy=10ms time.idle=0ns\n".as_bytes();
//!
//! let spans = raftlens_formats::read(file)?.traces;
//! let graph = FlowGraph::call_flow(&spans, &Default::default())?;
//!
//! let svg = draw(&graph, &DrawOptions::default())?;
//! let dot = draw(&graph, &DrawOptions { format: Format::Dot, ..Default::default() })?;
//! assert!(svg.contains(">pay<") && dot.starts_with("digraph"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! To draw your own program with one line, use `raftlens-chart`.
//!
//! This crate is the part of `raftlens-viz` that compiles no analysis and no reader of trace files.
//! Items hidden from these docs serve that crate and may change in any release.
//!
//! `from_spans` adds spans up by caller, and `call_tree` selects and frames the calls, also for `raftlens-callgraph`.
//! `collapse` shrinks a chart that is no tree, and `compare` finds the changes between two.

#![forbid(unsafe_code)]

#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod call_tree;
mod collapse;
mod compare;
mod flow_graph;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod from_spans;
#[doc(hidden)]
pub mod internal;
mod span_source;
#[cfg(feature = "stored-words")]
mod stored_words;

pub use {graphviz_rust, petgraph};

pub use crate::from_spans::{FromTraceError, Options};
pub use flow_graph::{FlowGraph, draw};
pub use raftlens_import::internal::from_dot::DotOptions;
pub use raftlens_import::internal::parse::DotError;
pub use raftlens_layout::internal::Direction;
pub use raftlens_render::internal::Heat;
#[cfg(feature = "pdf")]
pub use raftlens_render::internal::pdf;
pub use raftlens_render::internal::{DrawError, DrawOptions, Engine, Format};
pub use raftlens_render::internal::{
    EdgeId, EdgeKind, FlowEdge, FlowNode, Flowchart, NodeId, NodeKind,
};
#[cfg(feature = "png")]
pub use raftlens_render::internal::{Picture, PictureError, PictureOptions, png};
pub use span_source::SpanSource;
