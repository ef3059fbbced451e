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

use crate::geometry::{
    Direction, EdgeHints, Hints, Outline, Placed, PlacedEdge, Point, RankKind, Rect, Side, Size,
    SizedCluster, SizedEdge, SizedGraph, SizedNode, SizedPort, Splines,
};
use channels::{separate_edges, widen_gaps};
use embedded::Embedded;
use engine::validate;
use engine::{Layout, LayoutError};
use fit::place_to_fit;
use indented::Indented;
use json::layout_json;
use quality::{Quality, quality};
use rounding::Corner;
use rounding::corners;
use verify::layout_violations;
