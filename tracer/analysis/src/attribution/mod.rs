//! Stage 2: says where the time of each request went.
//!
//! It gets complete traces, and assigns every nanosecond of a request to one thing that the request was
//! waiting for. For any service that is a span on the critical path (`critical_path.rs`), and the result
//! is the request's critical-path breakdown (`path_breakdown/`). A Raft store
//! records the short steps between its waits, so there it is a wait state (`raft/`).
//! What the stores and their links did meanwhile goes into one timeline for each (`timeline/`).
//!
//! Summing span durations would count parallel work twice and waits not at all. The segments of a
//! request add up to its latency, so budgets add up too. They are facts, and name no cause.

pub(crate) mod awaited;
pub(crate) mod capabilities;
pub(crate) mod critical_path;
pub(crate) mod extensions;
pub(crate) mod one_way_tasks;
pub(crate) mod path_breakdown;
pub(crate) mod raft;
pub(crate) mod slack;
pub(crate) mod stacks;
pub(crate) mod timeline;
pub(crate) mod what_if;

use raftlens_model::{SpanId, TraceId};

/// The ID of a span within all traces.
pub type SpanKey = (TraceId, SpanId);
