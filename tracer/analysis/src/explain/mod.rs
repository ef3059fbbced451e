//! Latency analysis: explains where the time of a Raft read, or of any request, went.
//!
//! | module | purpose |
//! |---|---|
//! | [`Report`] | the result: time budgets and findings, which every output renders |
//! | [`critical_path`](mod@critical_path) | the span that a request waited for at each moment |
//! | `requests` | findings on the slow and failed requests of any service (`docs/method.md`) |
//! | [`wait_states`] | the states in which a read can wait |
//! | [`facts`] | the facts extracted from the spans of a read |
//! | [`attribution`] | assigns each nanosecond of a read to exactly one wait state |
//! | [`verdict`] | the cause of a slow read, with evidence and a next step |
//! | [`contrast`](mod@contrast) | attributes and wait states that correlate with slow reads |
//! | `logged` | diagnoses from the logs and metrics of stores |
//! | [`clocks`] | clock skew estimation and correction |
//! | [`defects`] | finds and repairs the mistakes of instrumentation |
//! | [`explainer`] | runs the analysis on a stream, in one pass and bounded memory |
//! | [`read_totals`], [`path_totals`] | aggregates over reads and over critical paths |
//! | [`what_if`] | predicted latency if one wait state or operation changed |
//! | [`sketch`] | a compact, mergeable latency histogram |
//!
//! Directories follow their subject: `read` analyzes one Raft read, `requests` the requests of any
//! service, `logged` store logs and `clocks` node clocks; `stream` buffers incoming spans and
//! `totals` aggregates the results. All of them work on the span model, independently of how the
//! spans were collected.

pub mod clocks;
mod confidence;
pub mod critical_path;
pub mod defects;
pub mod logged;
mod read;
mod report;
mod requests;
mod stream;
mod totals;
pub(crate) mod wait_labels;

pub use clocks::{ClockPair, Clocks, Interval};
pub use confidence::Confidence;
pub use critical_path::{
    CriticalPath, Step, StepKind, critical_path, last_end_ns, request_path, whole_path,
};
pub use logged::Logged;
pub use raftlens_model::wait_state as wait_states;
pub use raftlens_model::{Happening, WaitState};
pub use read::attribution::{
    self, Attribution, Share, attribute, is_store_work, reads, reads_and_writes,
};
#[doc(hidden)]
pub use read::attribution::{is_read, is_store_span, is_write};
pub use read::facts::{self, Ack, Facts, MailboxWait, ReadKind, ThreadActivity};
pub use read::verdict::{self, Verdict, judge};
pub(crate) use read::{Activity, ActivityKind, MessageKind, Role, Stages};
pub use read::{
    Capability, Cause, Coverage, EngineUse, Leaders, SpanMapping, SpanMappingError, Surroundings,
};
pub(crate) use report::stored;
pub use report::{Budget, BudgetRow, Population, Report, Scope};
#[doc(hidden)]
pub use report::{ReadVerdict, ReadVerdicts};
pub(crate) use requests::operation_of;
pub use requests::{
    CallsBetween, Changed, ChangedPart, ComparedPart, Comparison, Component, Counts, Filter,
    Finding, FindingTable, Latency, NewError, Novelty, Part, PartChange, Pattern, Predicate,
    Reason, ReasonKind, Reasons, RequestLimit, ShareOf, Test, TimeReason, TooManyConditions,
    Window, compare_requests, time_reasons,
};
#[doc(hidden)]
pub use requests::{CountedOperation, STEP_LIMITS, keys, limits_of_counted};
pub use stream::Overflow;
pub use stream::explainer::{self, Explained, Explainer, Settings};
#[doc(hidden)]
pub use stream::trace_state::adjusted_count;
pub use totals::contrast::{self, Difference, contrast};
pub use totals::histogram::{self as sketch, Sketch};
pub use totals::path_totals::{self, Operation, PathTotals};
pub use totals::read_totals::{self, Group, GroupBy, JudgedRead, Limit, ReadTotals, StateTotal};
pub use totals::what_if::{self, Outcome, WhatIf, WhatIfError};
pub use totals::{Worse, WorseIn, WorseThan};

// Released names.
#[doc(hidden)]
#[allow(deprecated, reason = "re-exported for released programs")]
pub use self::{
    critical_path::Doing,
    facts::{Asked, Held, Stay},
    read_totals::Told,
};

#[doc(hidden)]
#[deprecated = "renamed to `Overflow`"]
pub type Unfit = Overflow;
