//! What the other crates of raftlens share. It may change in any release.

pub use crate::call_flow::read_budget::read_budget_chart;
pub use crate::call_flow::{ProgramFlow, with_span_outline};
pub use crate::incident::incident_svg;
pub use crate::waterfall::waterfall_svg;

/// The page of `raftlens draw --edit`, which fetches all that it shows.
pub const EDITOR_SHELL: &str = include_str!("../page/dist/editor.html");
