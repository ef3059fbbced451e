//! Gives the nodes, clusters, edges and labels of a chart their positions. It knows sizes, and no span or text.
//!
//! Every engine takes a `SizedGraph` and returns a `Placed`. Measurement happens before and rendering after,
//! both in `raftlens-render`, so engines are interchangeable and can be compared.
//!
//! | to lay out | see | edges are routed in |
//! |---|---|---|
//! | any graph, in ranks | `layered/` | `layered/route/`, and then `channels/` |
//! | a tree of calls, in columns | `columns/` | `columns/curves.rs` |
//! | a tree of calls, as an outline | `indented/` | `indented/lanes.rs` |
//!
//! `verify` and `quality` judge the result of any engine. Users depend on `raftlens-graph` or `raftlens-viz`.

#![forbid(unsafe_code)]

mod channels;
mod columns;
mod embedded;
mod engine;
mod fit;
mod geometry;
mod indented;
#[doc(hidden)]
pub mod internal;
mod json;
mod labels;
mod layered;
mod quality;
mod reading_order;
mod rounding;
mod verify;
