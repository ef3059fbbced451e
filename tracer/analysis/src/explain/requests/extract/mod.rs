//! Stage 1: turns each request into a row of calls, samples the rows in bounded memory, and groups
//! the calls into one series per component.

pub(crate) mod attributes;
pub(super) mod busy_time;
pub(super) mod called_systems;
pub(super) mod dataset;
pub(super) mod delayed_ack;
pub(super) mod features;
pub(super) mod row;
pub(super) mod sample;
pub(super) mod series;
pub(super) mod statements;
pub(super) mod targets;
pub(super) mod tree;
mod workload;
