//! The values and helpers that only the sibling crates and the CLI need. They may change in any release.
//!
//! Outputs import this module, so it has nothing of `detect/`.

pub use super::breakdown::{
    Breakdown, CauseSearch, InputBreakdown, NodeBreakdown, RecordCounts, RequestBreakdown,
    SlowGroup, SlowRequest, StoreBreakdown, StoreThreshold,
};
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
pub use crate::prepare::wanted::{SLOWEST_PER_GROUP, TraceIds, Wanted};
pub use crate::prepare::window::trace_state::adjusted_count;
pub use crate::results::budget::BudgetRow;
pub use crate::results::finding::{Component, Part, Pattern, Predicate, ReasonKind, Test};
pub use crate::results::logs::{
    Diagnosis, DigestTotals, Example, LogFinding, LogReport, Occurrence, ReadBranch, RecordKind,
    WarningGroup,
};
pub use crate::results::one_request::{ComparedPart, Comparison, PartChange, TimeReason};
pub use crate::results::reason::Reason;
pub use crate::results::tables::{Difference, GroupBy, Operation, RequestLimit, StateTotal};
pub use crate::stats::regression_gate::WorseThan;
pub use crate::stats::significance::Counts;
pub use raftlens_model::WaitState;
pub use raftlens_model::sketch::Sketch;
