//! What the other crates of raftlens share. It may change in any release.

pub use crate::call_flow::ProgramFlow;
pub use crate::call_flow::read_budget::read_budget_chart;
pub use crate::incident::incident_svg;
pub use crate::waterfall::waterfall_svg;
