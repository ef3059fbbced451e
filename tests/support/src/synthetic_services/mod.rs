//! Generates the traces of a shop's services, with one injected cause of slow requests or none, and
//! the ground truth. One seed determines the services, the call graph, durations, request
//! attributes, the cause, its strength and the share of affected requests.
//!
//! The noise is that of real traces: varying durations, random pauses and errors, and unrelated
//! attributes.

mod plan;
mod run;

use raftlens_model::TraceSet;

pub use plan::Cause;
use plan::Shop;

/// A run with its ground truth.
pub struct Made {
    /// All spans.
    pub traces: TraceSet,
    /// The causes that `raftlens slow --score` must find; none in a clean run.
    pub causes: Vec<String>,
    /// If the cause is an attribute of the request, and slows a step in another process: the finding on that
    /// step. A call is split only by the attributes of its own process, so this finding is right too.
    pub remote_step: Option<String>,
    /// A description of the injected cause.
    pub description: String,
    /// The number of requests that it slowed by at least 50%.
    pub slowed: usize,
}

/// Minimum number of requests that an injected cause must slow.
const SLOWED_MIN: usize = 10;

/// Generates the run of a seed. If the cause slows too few requests, because it is off the critical
/// path or rarely reached, another shop is planned.
pub fn make(seed: u64) -> Made {
    let cause = Cause::of(seed);
    let plans = (0..100).map(|other| Shop::plan(seed.wrapping_add(other << 32), cause));
    let mut runs = plans.map(|shop| run::run(&shop, seed));
    let has_effect = |made: &Made| {
        matches!(cause, Cause::Nothing | Cause::FirstCall) || made.slowed >= SLOWED_MIN
    };
    runs.find(has_effect).unwrap_or_else(|| make_with(seed, cause))
}

/// Generates the run of a seed with the given cause.
pub fn make_with(seed: u64, cause: Cause) -> Made {
    run::run(&Shop::plan(seed, cause), seed)
}

/// Whether a report has a finding for the cause of a seed. The other causes are only rows of its tables.
pub fn is_found_as_cause(seed: u64) -> bool {
    !matches!(Cause::of(seed), Cause::CallsInSequence | Cause::FirstCall)
}
