//! The baselines for our layout: `dot` as a subprocess, and the `elkrs` library.

pub(crate) mod dot;
pub(crate) mod elk;
/// The same reading order that `viz` passes to `dot`.
#[path = "../../../src/layout/reading_order.rs"]
#[allow(dead_code, reason = "its tests run in the library")]
mod order;

mod geometry {
    pub(super) use raftlens_graph::*;
}

use std::thread;

use raftlens_graph::{Embedded, Layout, Placed, SizedGraph};

/// Stack size of layout threads. `elkrs` recurses once per node of a chain.
const STACK_BYTES: usize = 1 << 30;

/// Runs our layout; `None` if it fails.
pub(crate) fn ours(graph: &SizedGraph) -> Option<Placed> {
    Embedded.place(graph).ok()
}

/// Runs `elkrs`; `None` if it fails or panics.
pub(crate) fn elkrs(graph: &SizedGraph) -> Option<Placed> {
    thread::scope(|scope| {
        let builder = thread::Builder::new().stack_size(STACK_BYTES);
        builder.spawn_scoped(scope, || elk::place(graph)).ok()?.join().ok()?
    })
}
