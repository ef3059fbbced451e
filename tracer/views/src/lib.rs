//! Turns an analysis into what its pictures and exports show. `raftlens-viz` draws them.
//!
//! | module | job |
//! |---|---|
//! | `one_request` | the request that stands for a trace, its time by operation, and the findings that apply to it |
//! | `request_view` | that request, as the tree of `explain`, the waterfall and the sequence diagram have it |
//! | `incident` | the timeline of the stores, links or operations around a finding |
//! | `jaeger_export`, `viewer` | the waits and the cause of a read as spans, and what trace viewers need of spans |
//! | `selection`, `export` | the traces of an export, with the analysis in their attributes |
//!
//! A view gets an `Analysis`, and the spans of what it shows. It decides what fits, but never which request
//! was slow, or what is a finding. It reads typed fields, and prints sentences without looking into them.

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only the other crates of raftlens use its items")]

mod attempts;
mod export;
mod incident;
#[doc(hidden)]
pub mod internal;
mod jaeger_export;
mod one_request;
mod request_view;
mod selection;
mod statement_rows;
mod viewer;
mod waits;
