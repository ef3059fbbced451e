//! Explains the slow and failed requests of any service, in five stages. `docs/method.md` describes
//! the method.
//!
//! | stage | directory | result |
//! |---|---|---|
//! | extract | `extract/` | one row per request, sampled; one series of calls per component |
//! | detect | `detect/` | labels on critical-path time: N+1, retry, stall, lock |
//! | select | `select/` | splits into target and reference: attribute, outliers, window, threshold |
//! | compare | `compare/` | candidates, scored by excess time and merged |
//! | render | `render/` | a [`Finding`] for each |
//!
//! All thresholds are in `tuning.rs`. `single.rs` explains one request, and `diff.rs` compares two.

mod analyzer;
mod backend_finding;
mod budget;
mod compare;
mod detect;
mod diff;
mod extract;
mod finding;
mod finding_json;
#[doc(hidden)]
pub mod keys;
mod reason;
mod render;
mod select;
mod single;
mod statistics;
mod tuning;

pub(crate) use analyzer::{Analyzer, Attributes, Collector, Extracted};
pub use diff::{ComparedPart, Comparison, PartChange, compare_requests};
pub(crate) use extract::attributes;
pub(crate) use extract::dataset::OperationName;
pub(crate) use extract::sample::request_hash;
pub(crate) use extract::tree::{Request, operation_of};
pub use finding::{
    ChangedPart, Component, Finding, FindingTable, Latency, Novelty, Part, Pattern, Predicate,
    ReasonKind, ShareOf, Test, Window,
};
pub(crate) use finding_json::by_name;
pub use reason::{CallsBetween, Changed, NewError, Reason, Reasons, RequestLimit};
#[doc(hidden)]
pub use select::counted::{CountedOperation, STEP_LIMITS, limits_of_counted};
pub use select::filter::{Filter, TooManyConditions};
pub(crate) use select::slow::Thresholds;
pub use single::{TimeReason, time_reasons};
pub(crate) use single::{findings_of_slowest, label_of};
pub use statistics::Counts;
pub(crate) use statistics::ln_binomial_tail;
pub(crate) use tuning::TUNING;
