//! Describes the spans of one trace, for the outputs that draw them: their kinds, wait states and
//! critical path. These items may change in any release.

pub use super::choice::{ChosenTrace, WhyChosen};
pub use super::one_trace::{Lead, MainRequest, RequestReasons, first_failure};
pub use crate::attribution::critical_path::{
    CriticalPath, Step, StepKind, critical_path, last_end_ns, request_path,
};
pub use crate::attribution::one_way_tasks::is_one_way_task;
pub use crate::attribution::path_breakdown::queues::{RequestSteps, budgeted_steps};
pub use crate::attribution::path_breakdown::repair::assemble;
pub use crate::attribution::path_breakdown::rows::{TimeTable, sum_of_rows};
pub use crate::attribution::problems::{Problem, ProblemKind, problems};
pub use crate::attribution::raft::attribution::{
    Attribution, Share, attribute, is_read, is_store_span, is_store_work, is_write,
};
pub use crate::attribution::raft::facts::ThreadActivity;
pub use crate::attribution::raft::shared_rounds::SharedRounds;
pub use crate::results::one_request::{ComparedPart, Comparison, PartChange, TimeReason, TimeRow};
pub use crate::results::wait_labels::wait_label;
