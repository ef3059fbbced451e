//! Stage 1: turns files into complete traces that can be trusted.
//!
//! It gets spans in batches, from any number of inputs and in almost any order. It decides which spans
//! belong together, which are copies, and what their times really were. Later stages subtract
//! timestamps and count requests, so a duplicate, a skewed clock or a leaked context would come out as
//! latency. Nothing here knows what is slow.
//!
//! Sorting the whole input would be simpler, but needs memory for all of it. Exporters write the spans of
//! a trace close together, so a bounded window suffices, and counts what did not fit.

pub(crate) mod attributes;
pub(crate) mod called_systems;
pub(crate) mod clocks;
pub(crate) mod corrections;
pub(crate) mod defects;
pub(crate) mod filter;
pub(crate) mod inputs;
pub(crate) mod mapping;
pub(crate) mod modules;
pub(crate) mod names;
pub(crate) mod node_records;
pub(crate) mod period;
pub(crate) mod processes;
pub(crate) mod request_spans;
pub(crate) mod roles;
pub(crate) mod stored;
pub(crate) mod trace_query;
pub(crate) mod wanted;
pub(crate) mod window;
