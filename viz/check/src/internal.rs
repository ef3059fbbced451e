//! What the other crates of raftlens use of this one. It may change in any release.

pub use crate::check::{CheckOptions, Mismatch, fix};
pub use crate::evidence::Evidence;
pub use crate::evidence::run::Run;
pub use crate::findings::{Findings, Remark};
pub use crate::merge::merge_checked;
pub use crate::model::WrittenChart;
pub use crate::read::{ChartFile, ChartLanguage};

pub mod logged {
    pub use crate::logged::{annotate, mark_silent};
}
