//! Names the types of the figures behind a report, for the outputs in other crates. They may change in
//! any release.

pub use raftlens_formats::internal::format::LogSource;
pub use raftlens_model::sketch::Sketch;

pub use super::breakdown::{
    Breakdown, CauseSearch, InputBreakdown, NodeBreakdown, RecordCounts, RequestBreakdown,
    SlowGroup, SlowRequest, StoreBreakdown, StoreThreshold,
};
pub use super::two_runs::{Pair, TwoRuns};
pub use crate::attribution::what_if::{WhatIf, WhatIfOutcome};
pub use crate::prepare::clocks::{ClockPair, Clocks};
pub use crate::results::cause::Cause;
pub use crate::results::dates::DateStyle;
pub use crate::results::log_facts::{Burst, LogFacts, SlowOperations};
pub use crate::results::logs::{
    Diagnosis, DigestTotals, Example, LogFinding, LogReport, Occurrence, ReadBranch, RecordKind,
    WarningGroup,
};
pub use crate::results::read_budget::{ReadBudget, ReadStage, StageTime};
pub use crate::results::statement::{RowTime, StatementRow, StatementTimes};
pub use crate::results::tables::{Difference, GroupBy, Operation, RequestLimit, StateTotal};
pub use crate::stats::regression_gate::WorseThan;
