//! Identifies the program of one source, and passes each of its lines through the steps.

pub(crate) mod dispatch;
pub(crate) mod line_times;
pub(crate) mod program;
pub(crate) mod reader;
mod templates;
pub(crate) mod warnings;
