//! Finds out why requests were slow: [`analyze`] reads inputs, and returns one [`Analysis`].
//!
//! ```
//! use raftlens_analysis::{Analysis, Options};
//! # let file = "checkout:pay: close time.busy=9ms time.idle=0ns\n\
//! #     checkout: close time.busy=10ms time.idle=0ns\n".as_bytes();
//!
//! let spans = raftlens_formats::read(file)?.traces;
//! let analysis = Analysis::from_traces(spans, &Options::default());
//!
//! println!("{analysis}");
//! assert_eq!(analysis.traces().map(|it| it.spans.len()), Some(2));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The analysis is computed once, from one [`Options`]. It has the [`Report`], with a time [`Budget`]
//! for each population of requests and the ranked [`Finding`]s, and each retained [`Request`]. Every
//! output renders this value and decides nothing, so all of them agree.
//!
//! This crate is the module `analysis` of `raftlens-tracer`.

#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod analysis;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod attribution;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod detect;
#[doc(hidden)]
pub mod internal;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod prepare;
mod registry;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod report;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod requests;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod results;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod show;
#[allow(missing_docs, reason = "only the other crates of raftlens use these items")]
mod stats;
mod tuning;

pub use analysis::{
    AcknowledgedWrite, Analysis, Basis, Budget, BudgetRow, Cause, CauseRow, CauseTable, Change,
    Class, Component, ComponentPart, Confidence, Counts, Details, Election, Explanation, Filter,
    Finding, Gap, GapKind, Impact, Input, InputError, LeaseMisses, LongestRequest, MissedWrite,
    Moment, Novelty, OperationLatency, Options, OtherCause, Pattern, Place, Population, Predicate,
    ReadModeRow, ReasonKind, Report, Request, RequestRate, Retain, Section, ServiceDetails,
    ShareOf, SpanMapping, StepOperations, StoreDetails, Test, Unit, analyze,
};
pub use raftlens_model::WaitState;
