//! Prepares traces for display: adds spans for waits, works around viewer limits, selects
//! traces, and builds sequence diagrams.

mod raft_requests;
pub mod reader_view;
pub mod selection;
pub mod sequence;
pub mod viewer;
