//! Takes the place of `logs` in a build without that feature, which reads no log.

use std::collections::HashMap;

use raftlens_formats::internal::format::Overlap;
use raftlens_tracer::model::{TraceId, TraceSet};

pub(crate) struct NodeNames;

impl NodeNames {
    pub(crate) fn of_files(_: impl IntoIterator<Item = String>) -> NodeNames {
        NodeNames
    }

    pub(crate) fn name_file(&self, _: &mut TraceSet, _: &str) {}
}

#[derive(Default)]
pub(crate) struct Deduplicator {}

impl Deduplicator {
    pub(crate) fn filter(&mut self, _: usize, _: &mut TraceSet) {}

    pub(crate) fn finish(&mut self) -> TraceSet {
        TraceSet::default()
    }

    pub(crate) fn overlaps(&self) -> Vec<Overlap> {
        Vec::new()
    }
}

#[cfg(feature = "source")]
pub(crate) fn as_functions(_: &TraceSet) -> TraceSet {
    TraceSet::default()
}

pub(crate) fn join(_: &mut TraceSet) -> HashMap<TraceId, TraceId> {
    HashMap::new()
}

pub(crate) fn strip_details(_: &mut TraceSet) {}
