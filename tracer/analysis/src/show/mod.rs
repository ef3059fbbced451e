//! Renders an analysis: as text, as timelines and diagrams, for trace viewers, and into exports.
//!
//! A renderer gets an [`Analysis`](crate::analysis::Analysis), and the spans of what it draws. It
//! decides what fits and how it looks, but never which request was slow or why. It reads typed fields,
//! and prints sentences without looking into them.

pub mod document;
mod export;
pub mod incident;
pub mod jaeger_export;
pub mod request_view;
pub mod selection;
pub mod statement_rows;
pub mod text;
pub mod viewer;
pub mod waits;
