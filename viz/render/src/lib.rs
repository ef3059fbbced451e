//! Defines the chart, and writes it as SVG, DOT, Mermaid, PNG or PDF. It knows no span and no source.
//!
//! | module | job |
//! |---|---|
//! | `graph` | the type `Flowchart`: nodes, edges and clusters, with their figures and styles |
//! | `dot` | writes the DOT language |
//! | `output` | measures the text, calls `raftlens-layout`, and writes each format; start with `output/draw.rs` |
//!
//! Users depend on `raftlens-graph` or `raftlens-viz`.

#![forbid(unsafe_code)]

mod dot;
mod graph;
#[doc(hidden)]
pub mod internal;
mod output;
