//! Every threshold of the request analysis. `docs/method.md` explains them.
//!
//! Values marked "generator" were set by judgement, not by a parameter sweep, and checked on seeds
//! 0 to 399 of `tracer/tests/analysis/incidents`.
//! Bounds on memory and work are not thresholds; they stand beside the code that they bound.

const MS: f64 = 1e6;

/// The thresholds of the request analysis.
pub(crate) struct Tuning {
    /// Family-wise significance level, divided among all tests of a kind (Bonferroni).
    pub(crate) alpha: f64,
    /// Significance level for a finding to be `confirmed`, and for tests whose observations are
    /// correlated in time (change points, missing calls).
    pub(crate) strict_alpha: f64,
    /// Fewest requests behind a finding or a baseline median: one or two are an anecdote.
    pub(crate) min_requests: usize,
    /// Least excess time per affected request, in nanoseconds.
    pub(crate) min_excess_ns: f64,
    /// Added to durations before taking ratios, in nanoseconds, so that timer noise is no ratio.
    pub(crate) noise_floor_ns: f64,
    /// Quantile at which durations are winsorized before their mean is taken.
    pub(crate) winsor_quantile: f64,
    /// Largest ratio to the reference's maximum that counts as evidence in the tail test.
    pub(crate) max_tail_ratio: f64,

    /// Least ratio of a component's time to its baseline in a regression (generator).
    pub(crate) regression_ratio: f64,
    /// Least slowdown of the requests that a finding affects; also the default of `--tolerance`.
    pub(crate) min_slowdown: f64,
    /// Least slowdown that is reported without naming a service: load, mix or everything slower.
    pub(crate) diffuse_slowdown: f64,
    /// Least ratio for a split that was searched for, in attributes or in time (generator).
    pub(crate) split_ratio: f64,
    /// Least share of the time of all requests, or of their count for failures (generator).
    pub(crate) min_share: f64,
    /// Slowdown at which a few requests are a finding whatever their share.
    pub(crate) extreme_slowdown: f64,
    /// Least slowdown for outliers and for bursts, which noise also produces.
    pub(crate) outlier_slowdown: f64,
    /// Most observations in the valley between two modes, relative to each mode.
    pub(crate) max_valley: f64,
    /// Fewest requests on each side of a change point.
    pub(crate) min_window_requests: usize,
    /// Shortest incident that has ended, in nanoseconds. Shorter ones are pauses or outliers.
    pub(crate) min_window_ns: u64,
    /// An incident that ends sooner is a burst, not a regression, in nanoseconds.
    pub(crate) max_burst_ns: u64,
    /// Least ratio of a rate to its baseline for something to be new.
    pub(crate) novelty_ratio: f64,
    /// Least ratio of call counts or request rates that is reported as a change in traffic.
    pub(crate) volume_ratio: f64,
    /// Probability of superiority (AUC) from which a split is `likely` (generator).
    pub(crate) likely_auc: f64,
    /// The same for `confirmed` (generator).
    pub(crate) confirmed_auc: f64,
    /// The rank of a failed request, in multiples of the mean request duration.
    pub(crate) failure_cost: f64,

    /// A request is slow from this multiple of its operation's median; a straggler likewise.
    pub(crate) slow_ratio: f64,
    /// Fewest requests of an operation for its median to define what is slow.
    pub(crate) min_median_requests: usize,

    /// Least share of the excess time of slow requests for a component to be a finding by that alone.
    /// The largest component of recorded fault-free services has 16% to 32%.
    pub(crate) excess_share: f64,
    /// Fewest services that must be slower for "everything" to be.
    pub(crate) min_global_services: usize,

    /// Least share of a request's time for a wait to be labelled.
    pub(crate) label_share: f64,
    /// Least share of their requests' time for a pattern to be a finding without a comparison.
    pub(crate) dominant_share: f64,
    /// Least share of their requests' time for an N+1 or a concurrency limit, which are measured
    /// and not inferred; the same as for one request in `explain`.
    pub(crate) measured_share: f64,
    /// Shortest wait that is reported as a stall, lock wait or dominant wait, in nanoseconds: one
    /// scheduler time slice or a young-generation GC is shorter.
    pub(crate) min_wait_ns: u64,
    /// Fewest sequential calls of an N+1.
    pub(crate) min_repeats: usize,
    /// Fewest parallel calls among which one is a straggler, and fewest waits behind a stall or lock.
    pub(crate) min_peers: usize,
    /// Fewest calls that must have waited for a concurrency limit: enough for a sign test.
    pub(crate) min_queued: usize,
    /// Largest median absolute deviation of evenly spaced completions, relative to their spacing.
    /// That of a Poisson process is 0.69.
    pub(crate) max_spacing_spread: f64,
    /// Least ratio of a first call to the later ones.
    pub(crate) first_call_ratio: u64,
    /// Least fraction of events that must agree with a detector's explanation.
    pub(crate) agreement: f64,
    /// Tolerance for two events to count as simultaneous, in nanoseconds: a thread's wake-up.
    pub(crate) simultaneous_ns: u64,
    /// Requests resume within this fraction of a stall's length after it.
    pub(crate) resume_fraction: f64,
    /// A lock wait ends within this fraction of its length of the holder's commit.
    pub(crate) release_fraction: f64,
}

/// The thresholds in use.
pub(crate) const TUNING: Tuning = Tuning {
    alpha: 0.001,
    strict_alpha: 1e-6,
    min_requests: 3,
    min_excess_ns: MS,
    noise_floor_ns: 0.1 * MS,
    winsor_quantile: 0.95,
    max_tail_ratio: 8.0,

    regression_ratio: 1.5,
    min_slowdown: 0.1,
    diffuse_slowdown: 0.3,
    split_ratio: 2.0,
    min_share: 0.02,
    extreme_slowdown: 20.0,
    outlier_slowdown: 1.0,
    max_valley: 1.0 / 3.0,
    min_window_requests: 12,
    min_window_ns: 10_000_000_000,
    max_burst_ns: 30_000_000_000,
    novelty_ratio: 3.0,
    volume_ratio: 1.5,
    likely_auc: 0.75,
    confirmed_auc: 0.9,
    failure_cost: 3.0,

    slow_ratio: 3.0,
    min_median_requests: 8,

    excess_share: 0.35,
    min_global_services: 2,

    label_share: 0.1,
    dominant_share: 0.5,
    measured_share: 0.2,
    min_wait_ns: 10_000_000,
    min_repeats: 5,
    min_peers: 4,
    min_queued: 12,
    max_spacing_spread: 0.4,
    first_call_ratio: 5,
    agreement: 0.7,
    simultaneous_ns: 5_000_000,
    resume_fraction: 0.25,
    release_fraction: 0.05,
};
