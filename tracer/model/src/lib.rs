//! The span model, and what needs nothing else: trace assembly, views of spans, and redaction.
//!
//! Every reader fills a [`TraceSet`]; every writer, analysis and chart takes one. `assemble` links its
//! spans into trees. `view` abstracts over full spans and the compact records of a stream. [`WaitState`]
//! and [`NodeEvent`] name what delays a request or a node.
//!
//! ```
//! use raftlens_model::internal::assemble::Assembly;
//! use raftlens_model::{Span, SpanId, TraceSet};
//!
//! let root = Span { span_id: SpanId(1), end_ns: 900, ..Span::default() };
//! let child = Span { span_id: SpanId(2), parent_span_id: Some(SpanId(1)), end_ns: 600, ..Span::default() };
//! let traces = TraceSet { resources: Vec::new(), spans: vec![root, child] };
//!
//! let assembly = Assembly::new(&traces);
//! assert_eq!((assembly.children(0), assembly.self_ns(0)), (&[1][..], 300));
//! ```
//!
//! This crate is part of `raftlens-tracer`. Its module `internal` serves the sibling crates, and
//! may change in any release.

#[doc(hidden)]
pub mod internal;

#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod adoption;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod assemble;
mod client_names;
pub mod conventions;
mod coverage;
mod duration;
mod enum_table;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod fault;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod fingerprint;
mod histogram;
mod mutex;
mod node_event;
mod open_spans;
mod operation;
mod operation_names;
mod order;
mod parts;
mod pod_names;
mod profile;
pub mod read_stages;
#[cfg(feature = "redact")]
pub mod redact;
mod repair;
mod request_names;
mod routes;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod shared_ids;
pub mod sketch;
mod slices;
mod spans;
mod static_interner;
mod store_step;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod stored_verdicts;
mod stream_roots;
mod text;
mod view;
mod wait_state;

pub use node_event::NodeEvent;
pub use spans::{
    ArcStr, Attribute, Link, Resource, Span, SpanEvent, SpanId, SpanKind, Status, TraceId,
    TraceSet, Value, find,
};
pub use wait_state::WaitState;
