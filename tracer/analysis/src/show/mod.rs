//! Prepares traces for display: adds spans for waits, works around viewer limits, and selects
//! traces.

pub mod reader_view;
pub mod selection;
pub mod sequence;
pub mod viewer;
