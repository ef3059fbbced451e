//! Stage 1: turns each request into a row of calls, samples the rows in bounded memory, and groups
//! the calls into one series per component.

pub(crate) mod busy_time;
pub(crate) mod census;
pub(crate) mod dataset;
pub(crate) mod delayed_ack;
pub(crate) mod features;
pub(crate) mod first_requests;
pub(crate) mod row;
pub(crate) mod sample;
pub(crate) mod series;
pub(crate) mod statements;
pub(crate) mod targets;
mod truncate;
