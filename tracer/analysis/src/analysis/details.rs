//! The parts of an analysis that only the sibling crates and the CLI need. They may change in any
//! release.

use raftlens_model::TraceSet;

use crate::analysis::options::{Options, UNBOUNDED_WINDOW};
use crate::analysis::pipeline::Pipeline;

pub use super::index::TraceSummary;
pub use super::one_trace::{Lead, MainRequest, RequestReasons, first_failure};
pub use super::replay::Replayed;
pub use crate::account::capabilities::{Capability, Coverage};
pub use crate::account::critical_path::{
    CriticalPath, Step, StepKind, awaited_path, critical_path, last_end_ns, request_path,
};
pub use crate::account::raft::attribution::{
    Attribution, is_read, is_store_span, is_store_work, is_write,
};
pub use crate::account::raft::facts::ThreadActivity;
pub use crate::account::what_if::{Outcome, WhatIf};
pub use crate::detect::logs::cluster::Logs;
pub use crate::detect::logs::diagnosis::Diagnosis;
pub use crate::detect::logs::occurrences::Occurrence;
pub use crate::detect::logs::report::{LogFinding, LogReport, WarningGroup};
pub use crate::detect::logs::summary::{DigestTotals, Example, RecordKind};
pub use crate::detect::logs::tikv_metrics::ReadBranch;
pub use crate::detect::raft::surroundings::Leaders;
pub use crate::detect::retention::{SLOWEST_PER_GROUP, TraceIds, Wanted};
pub use crate::detect::services::diff::{ComparedPart, Comparison, PartChange};
pub use crate::detect::services::keys;
pub use crate::detect::services::paths::path_totals::{Operation, PathTotals};
pub use crate::detect::services::reason::{Reason, Reasons, RequestLimit};
pub use crate::detect::services::select::counted::{
    CountedOperation, STEP_LIMITS, limits_of_counted,
};
pub use crate::detect::services::single::TimeReason;
pub use crate::detect::store::contrast::Difference;
pub use crate::detect::store::read_totals::{Group, GroupBy, JudgedRead, ReadTotals, StateTotal};
pub use crate::detect::totals::Totals;
pub use crate::prepare::clocks::{ClockPair, Clocks};
pub use crate::prepare::defects::{self, Defect};
pub use crate::prepare::inputs::directory::Directory;
pub use crate::prepare::inputs::origin::Origin;
pub use crate::prepare::inputs::{
    InputNote, MAX_NAMED, Observer, Reader, describe_warning, list_names,
};
pub use crate::prepare::mapping::SpanMapping;
pub use crate::prepare::period::parse_moment;
pub use crate::prepare::trace_query::TraceQuery;
pub use crate::prepare::window::trace_state::adjusted_count;
pub use crate::results::budget::BudgetRow;
pub use crate::results::finding::{Component, Part, Pattern, Predicate, ReasonKind, Test};
pub use crate::stats::regression_gate::WorseThan;
pub use crate::stats::significance::Counts;
pub use raftlens_model::WaitState;
pub use raftlens_model::sketch::Sketch;

/// Runs all stages but the last on spans that are in memory; see `Analysis::from_totals`.
pub fn detect(batches: Vec<TraceSet>, options: &Options) -> Totals {
    let mut pipeline =
        Pipeline::new(&Options { window_bytes: UNBOUNDED_WINDOW, ..options.clone() });
    for batch in batches {
        pipeline.add(batch);
    }
    pipeline.finish()
}
