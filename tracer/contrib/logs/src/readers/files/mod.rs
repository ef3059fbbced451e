//! Works on the spans of whole files: names their nodes, removes overlaps, and joins them to traces.

pub(crate) mod file_names;
pub(crate) mod functions;
pub(crate) mod join;
pub(crate) mod overlap;
pub(crate) mod set;
