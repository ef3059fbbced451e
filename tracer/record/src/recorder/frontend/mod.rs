//! The recorder's front ends: `tracing` subscriber, tee, layer and direct API.

pub(crate) mod direct;
pub(crate) mod format_once;
pub(crate) mod layer;
pub(crate) mod listener;
pub(crate) mod log_bridge;
pub(crate) mod log_level;
pub(crate) mod log_loss;
pub(crate) mod log_records;
pub(crate) mod lookup;
pub(crate) mod setup;
pub(crate) mod subscriber;
pub(crate) mod tee;
pub(crate) mod tee_ids;
pub(crate) mod tee_logger;
pub(crate) mod tee_policy;
mod value_set;
