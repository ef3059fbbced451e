//! Output of `raftlens slow` other than its text: JSON, charts and the exit status.

pub(crate) mod charts;
pub(crate) mod database;
pub(crate) mod gate;
pub(crate) mod json;
mod log_json;
pub(crate) mod picture;
