//! Says where the time of a read, or of any request, went: the critical path of a trace, the wait
//! states of a read, and the verdict on both.
//!
//! | module | what it gives |
//! |---|---|
//! | [`critical_path`](mod@critical_path) | what a request waited for at each moment, for the trace of any service |
//! | [`wait_states`] | the table of what a read can wait for |
//! | [`facts`] | what the spans of a read say |
//! | [`attribution`] | each nanosecond of a read, given to exactly one wait state |
//! | [`verdict`] | the cause in a sentence, with evidence and a next step |
//! | [`contrast`](mod@contrast) | what sets slow reads apart from the others |
//! | [`clocks`] | how far the clocks of the nodes are apart, and spans moved accordingly |
//! | [`explainer`] | all of it for a stream of any length, in one pass and bounded memory |
//! | [`read_totals`], [`path_totals`] | what is kept of many reads, and of many critical paths |
//! | [`what_if`] | how durations would change if one thing took less |
//! | [`sketch`] | how long many things took, in little memory |
//!
//! The files are in folders by what they look at: `read` at one read, `requests` at those of any
//! service, `stream` at spans as they come, `totals` at many of them, `clocks` at the clocks of the
//! nodes.
//! All of it reads the plain model, so it knows nothing of how spans were collected.

pub mod clocks;
mod confidence;
pub mod critical_path;
pub mod logged;
mod read;
mod requests;
mod stream;
mod totals;

pub use clocks::{ClockPair, Clocks, Interval};
pub use confidence::Confidence;
pub use critical_path::{
    CriticalPath, Doing, Step, critical_path, last_end_ns, request_path, whole_path,
};
pub use logged::Logged;
pub use raftlens_model::wait_state as wait_states;
pub use raftlens_model::{Happening, WaitState};
pub use read::attribution::{self, Attribution, Share, attribute, is_store_work, reads};
#[doc(hidden)]
pub use read::attribution::{is_read, is_store_span};
pub use read::facts::{self, Ack, Asked, Facts, Held, Stay};
pub use read::verdict::{self, Verdict, judge};
pub use read::{
    Capability, Cause, Coverage, EngineUse, Leaders, SpanMapping, SpanMappingError, Surroundings,
};
pub use requests::{
    CallsBetween, Changed, ChangedPart, ComparedPart, Comparison, Component, Counts, Filter,
    Finding, FindingTable, Latency, Novelty, Part, PartChange, Pattern, Predicate, Reason,
    ReasonKind, Reasons, RequestLimit, Test, TimeReason, TooManyConditions, Window,
    compare_requests, time_reasons,
};
#[doc(hidden)]
pub use requests::{CountedOperation, STEP_LIMITS, keys, limits_of_counted};
pub use stream::Unfit;
pub use stream::explainer::{self, Explained, Explainer, Settings};
#[doc(hidden)]
pub use stream::judge_reads::slow_from_ns;
pub(crate) use stream::judge_reads::usual_limit_ns;
#[doc(hidden)]
pub use stream::trace_state::adjusted_count;
pub use totals::contrast::{self, Difference, contrast};
pub use totals::histogram::{self as sketch, Sketch};
pub use totals::path_totals::{self, Operation, PathTotals};
pub use totals::read_totals::{self, Group, GroupBy, Limit, ReadTotals, StateTotal, Told};
pub use totals::what_if::{self, Outcome, WhatIf, WhatIfError};
pub use totals::{Worse, WorseIn, WorseThan};
