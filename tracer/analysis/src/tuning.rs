//! The thresholds that decide what is a finding on services.
//!
//! A finding needs three requests that lose 1 ms each, significance at a family-wise level of 0.001,
//! and the size below.
//!
//! | finding | least size |
//! |---|---|
//! | regression against a baseline | component 3 times as slow and its requests 10% slower, or 1.5 times and 30%; if nearly every call is slower (AUC ≥ 0.9), both 10% |
//! | more calls | 1.5 times as many, and their requests 10% slower than in a baseline, or 30% in a window |
//! | fewer calls | 2% of the spans lack a call that 90% made in the baseline, or all lack one |
//! | regression in a window | its requests 30% slower; 12 requests on each side |
//! | burst (10 to 30 s), outliers | their requests twice as slow |
//! | attribute | calls twice as slow (1.5 times with AUC ≥ 0.9), their requests 10% slower |
//! | attributes, outliers and patterns | 2% of all request time, or requests 20 times as slow |
//! | pattern without a comparison | a third of its requests' time, and 20 ms for a wait; a fifth for an N+1 or a concurrency limit |
//! | everything slower | mean latency 30% higher |
//!
//! A request is slow from three times the median of the unaffected requests of its root operation, and
//! from 1 ms at least. If the first finding slows requests by less, the threshold is halfway to those.
//!
//! Values marked "generator" were set by judgement, not by a parameter sweep, and checked on seeds
//! 0 to 399 of `tracer/contrib/services/tests/services/incidents`.
//! The first groups and `agreement` are shared by several detectors on purpose; the other fields have
//! one purpose each. The thresholds of other stages, and the bounds on memory and work, stand beside
//! the code that uses them.

const MS: f64 = 1e6;

/// The thresholds of the request analysis.
pub struct Tuning {
    /// Family-wise significance level, divided among all tests of a kind (Bonferroni).
    pub alpha: f64,
    /// Significance level for a finding to be `confirmed`, and for tests whose observations are
    /// correlated in time (change points, missing calls).
    pub strict_alpha: f64,
    /// Fewest requests behind a finding or a baseline median: one or two are an anecdote.
    pub min_requests: usize,
    /// Least excess time per affected request, in nanoseconds.
    pub min_excess_ns: f64,
    /// Added to durations before taking ratios, in nanoseconds, so that timer noise is no ratio.
    pub noise_floor_ns: f64,
    /// Quantile at which durations are winsorized before their mean is taken.
    pub winsor_quantile: f64,
    /// Largest ratio to the reference's maximum that counts as evidence in the tail test.
    pub max_tail_ratio: f64,

    /// Least ratio of a component's time to its baseline in a regression (generator).
    pub regression_ratio: f64,
    /// Least slowdown of the requests that a finding affects; also the default of `--tolerance`.
    pub min_slowdown: f64,
    /// Least slowdown that is reported for all services together.
    pub diffuse_slowdown: f64,
    /// Least ratio for a split that was searched for, in attributes or in time (generator).
    pub split_ratio: f64,
    /// Least share of the time of all requests, or of their count for failures (generator).
    pub min_share: f64,
    /// Slowdown at which a few requests are a finding whatever their share.
    pub extreme_slowdown: f64,
    /// Least slowdown for outliers and for bursts, which noise also produces.
    pub outlier_slowdown: f64,
    /// Most observations in the valley between two modes, relative to each mode.
    pub max_valley: f64,
    /// Fewest requests on each side of a change point.
    pub min_window_requests: usize,
    /// Shortest incident that has ended, in nanoseconds. Shorter ones are pauses or outliers.
    pub min_window_ns: u64,
    /// An incident that ends sooner is a burst, not a regression, in nanoseconds.
    pub(crate) max_burst_ns: u64,
    /// Least ratio of a rate to its baseline for something to be new.
    pub novelty_ratio: f64,
    /// Least ratio of call counts or request rates that is reported as a change in traffic.
    pub volume_ratio: f64,
    /// Probability of superiority (AUC) from which a split is `likely` (generator).
    pub likely_auc: f64,
    /// The same for `confirmed` (generator).
    pub confirmed_auc: f64,
    /// The rank of a failed request, in multiples of the mean request duration.
    pub failure_cost: f64,

    /// A request is slow from this multiple of its operation's median; a straggler likewise.
    pub slow_ratio: f64,
    /// Fewest requests of an operation for its median to define what is slow.
    pub min_median_requests: usize,

    /// Fewest services that must be slower for "everything" to be.
    pub min_global_services: usize,

    /// Least share of a request's time for a wait to be labelled.
    pub label_share: f64,
    /// Least share of a request's time that a finding must add to count it as affected.
    pub noticeable_share: f64,
    /// Least share of one request's time for the self time of a span to be its reason.
    pub self_time_share: f64,
    /// Least share of an operation's requests for a pattern to be its usual behaviour.
    pub prevalent_share: f64,
    /// Least ratio of a wait to the rest of its requests' time, for a finding without a comparison.
    /// At 0.5 the wait is a third of the whole.
    pub dominant_ratio: f64,
    /// Least share of their requests' time for an N+1 or a concurrency limit, which are measured
    /// and not inferred; the same as for one request in `explain`.
    pub measured_share: f64,
    /// Shortest median of a dominant wait, in nanoseconds: two scheduler time slices.
    pub min_dominant_wait_ns: u64,
    /// Shortest wait of a Raft request that stands out from the latency tail, in nanoseconds.
    pub(crate) min_store_wait_ns: u64,
    /// Least share of all time that a component could explain, for it to be searched for a split.
    pub min_potential_share: f64,
    /// Least share of outliers among the calls with an attribute, for it to explain them.
    pub outlier_share: f64,
    /// Least median slowdown of all components, as a ratio, for everything to be slower alike.
    pub uniform_ratio: f64,

    /// Least share of a candidate's time that stronger ones claim, for it to be merged into one.
    pub duplicate_share: f64,
    /// Least impact of a merged candidate relative to the stronger one, to remain a facet of it.
    pub facet_ratio: f64,
    /// A change point within this many first requests is the filling of a queue, not a regression.
    pub max_ramp_up_requests: usize,
    /// Least share of a finding's time that one label must have to describe it.
    pub common_label_share: f64,
    /// Largest share of the earlier calls that a version may have and still be a deployment.
    pub max_early_version_share: f64,

    /// Largest share of an operation's spans that may lack a call, for that call to be usual.
    pub max_omitted_share: f64,
    /// Most growth of all calls, relative to that of one callee's, for traffic to be rerouted.
    pub max_rerouted_growth: f64,

    /// Shortest stall, in nanoseconds: one scheduler time slice or a young-generation GC is shorter.
    pub min_stall_ns: u64,
    /// Most time lost in transit, relative to that inside a service, for requests to have entered a stall.
    pub max_transit_ratio: f64,
    /// Shortest wait for a lock, and shortest transaction that holds one, in nanoseconds.
    pub min_lock_wait_ns: u64,
    /// Least share of a statement's wait time that must end with a holder's commit.
    pub blocked_share: f64,
    /// Least share of the calls that were due when a slot became free and started then.
    pub handoff_share: f64,
    /// A handoff follows within this fraction of the mean time between free slots.
    pub handoff_fraction: f64,
    /// Largest share of queueing behind unusually long calls, which are a pause and not a limit.
    pub max_paused_share: f64,
    /// Least share of queueing behind the request's own calls, for the limit to be self-inflicted.
    pub self_inflicted_share: f64,

    /// Fewest sequential calls of an N+1.
    pub min_repeats: usize,
    /// Fewest parallel calls among which one is a straggler, and fewest waits behind a stall or lock.
    pub min_peers: usize,
    /// Fewest calls that must have waited for a concurrency limit: enough for a sign test.
    pub min_queued: usize,
    /// Least ratio of a first call to the later ones.
    pub first_call_ratio: u64,
    /// Least fraction of events that must agree with a detector's explanation.
    pub agreement: f64,
    /// Tolerance for two events to count as simultaneous, in nanoseconds: a thread's wake-up.
    pub simultaneous_ns: u64,
    /// Requests resume within this fraction of a stall's length after it.
    pub resume_fraction: f64,
    /// A lock wait ends within this fraction of its length of the holder's commit.
    pub release_fraction: f64,
}

/// The thresholds in use.
pub const TUNING: Tuning = Tuning {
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

    min_global_services: 2,

    label_share: 0.1,
    noticeable_share: 0.1,
    self_time_share: 0.3,
    prevalent_share: 0.5,
    dominant_ratio: 0.5,
    measured_share: 0.2,
    min_dominant_wait_ns: 20_000_000,
    min_store_wait_ns: 10_000_000,
    min_potential_share: 0.01,
    outlier_share: 0.5,
    uniform_ratio: 1.2,

    duplicate_share: 0.5,
    facet_ratio: 0.5,
    max_ramp_up_requests: 24,
    common_label_share: 0.5,
    max_early_version_share: 0.1,

    max_omitted_share: 0.1,
    max_rerouted_growth: 0.5,

    min_stall_ns: 10_000_000,
    max_transit_ratio: 0.1,
    min_lock_wait_ns: 10_000_000,
    blocked_share: 0.5,
    handoff_share: 0.5,
    handoff_fraction: 0.1,
    max_paused_share: 0.5,
    self_inflicted_share: 0.5,

    min_repeats: 5,
    min_peers: 4,
    min_queued: 12,
    first_call_ratio: 5,
    agreement: 0.7,
    simultaneous_ns: 5_000_000,
    resume_fraction: 0.25,
    release_fraction: 0.05,
};
