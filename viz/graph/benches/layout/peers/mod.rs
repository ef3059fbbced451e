//! Our layout, and its baseline: `dot` as a subprocess.

pub(crate) mod dot;
/// The same reading order that `viz` passes to `dot`.
#[path = "../../../../layout/src/reading_order.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is part of raftlens-layout, where its tests run")]
mod order;

mod geometry {
    pub(super) use raftlens_layout::internal::{SizedCluster, SizedEdge, SizedGraph, SizedNode};
}

use raftlens_layout::internal::{Embedded, Layout, Placed, SizedGraph};

/// Runs our layout; `None` if it fails.
pub(crate) fn ours(graph: &SizedGraph) -> Option<Placed> {
    Embedded.place(graph).ok()
}
