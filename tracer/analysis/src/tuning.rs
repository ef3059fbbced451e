//! The thresholds that the detectors for stores share with those for services.
//!
//! A finding needs three requests that lose 1 ms each, and significance at a family-wise level of 0.001. A
//! request is slow from three times the median of the unaffected requests of its root operation, and from 1 ms
//! at least. The values were set by judgement, not by a parameter sweep.

const MS: f64 = 1e6;

/// The thresholds of the request analysis.
pub struct Tuning {
    /// Family-wise significance level, divided among all tests of a kind (Bonferroni).
    pub alpha: f64,
    /// Fewest requests behind a finding or a baseline median: one or two are an anecdote.
    pub min_requests: usize,
    /// Least excess time per affected request, in nanoseconds.
    pub min_excess_ns: f64,

    /// Least slowdown of the requests that a finding affects; also the default of `--tolerance`.
    pub min_slowdown: f64,
    /// Slowdown at which a few requests are a finding whatever their share.
    pub extreme_slowdown: f64,
    /// An incident that ends sooner is a burst, not a regression, in nanoseconds.
    pub(crate) max_burst_ns: u64,
    /// Least ratio of a rate to its baseline for something to be new.
    pub novelty_ratio: f64,

    /// A request is slow from this multiple of its operation's median; a straggler likewise.
    pub slow_ratio: f64,
    /// Fewest requests of an operation for its median to define what is slow.
    pub min_median_requests: usize,

    /// Shortest wait of a Raft request that stands out from the latency tail, in nanoseconds.
    pub(crate) min_store_wait_ns: u64,

    /// Shortest stall, in nanoseconds: one scheduler time slice or a young-generation GC is shorter.
    pub min_stall_ns: u64,

    /// Fewest sequential calls of an N+1.
    pub min_repeats: usize,
    /// Least fraction of events that must agree with a detector's explanation.
    pub agreement: f64,
}

/// The thresholds in use.
pub const TUNING: Tuning = Tuning {
    alpha: 0.001,
    min_requests: 3,
    min_excess_ns: MS,

    min_slowdown: 0.1,
    extreme_slowdown: 20.0,
    max_burst_ns: 30_000_000_000,
    novelty_ratio: 3.0,

    slow_ratio: 3.0,
    min_median_requests: 8,

    min_store_wait_ns: 10_000_000,

    min_stall_ns: 10_000_000,

    min_repeats: 5,
    agreement: 0.7,
};
