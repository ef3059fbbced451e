//! The thresholds that decide what is a finding on services.
//!
//! A finding needs what `TUNING` of the analysis asks of every finding, and the size below.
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
//! If the first finding slows requests by less than makes them slow, the threshold is halfway to those.
//!
//! Values marked "generator" were set by judgement, not by a parameter sweep, and checked on seeds
//! 0 to 399 of `tracer/contrib/services/tests/services/incidents`.
//! The first groups are shared by several detectors on purpose; the other fields have
//! one purpose each. The thresholds of other stages, and the bounds on memory and work, stand beside
//! the code that uses them.

const MS: f64 = 1e6;

/// The thresholds that only the detectors for services use.
pub(crate) struct ServiceTuning {
    /// Significance level for a finding to be `confirmed`, and for tests whose observations are
    /// correlated in time (change points, missing calls).
    pub(crate) strict_alpha: f64,
    /// Added to durations before taking ratios, in nanoseconds, so that timer noise is no ratio.
    pub(crate) noise_floor_ns: f64,
    /// Quantile at which durations are winsorized before their mean is taken.
    pub(crate) winsor_quantile: f64,
    /// Largest ratio to the reference's maximum that counts as evidence in the tail test.
    pub(crate) max_tail_ratio: f64,

    /// Least ratio of a component's time to its baseline in a regression (generator).
    pub(crate) regression_ratio: f64,
    /// Least slowdown that is reported for all services together.
    pub(crate) diffuse_slowdown: f64,
    /// Least ratio for a split that was searched for, in attributes or in time (generator).
    pub(crate) split_ratio: f64,
    /// Least share of the time of all requests, or of their count for failures (generator).
    pub(crate) min_share: f64,
    /// Least slowdown for outliers and for bursts, which noise also produces.
    pub(crate) outlier_slowdown: f64,
    /// Most observations in the valley between two modes, relative to each mode.
    pub(crate) max_valley: f64,
    /// Fewest requests on each side of a change point.
    pub(crate) min_window_requests: usize,
    /// Shortest incident that has ended, in nanoseconds. Shorter ones are pauses or outliers.
    pub(crate) min_window_ns: u64,
    /// Least ratio of call counts or request rates that is reported as a change in traffic.
    pub(crate) volume_ratio: f64,
    /// Probability of superiority (AUC) from which a split is `likely` (generator).
    pub(crate) likely_auc: f64,
    /// The same for `confirmed` (generator).
    pub(crate) confirmed_auc: f64,
    /// The rank of a failed request, in multiples of the mean request duration.
    pub(crate) failure_cost: f64,

    /// Fewest services that must be slower for "everything" to be.
    pub(crate) min_global_services: usize,

    /// Least share of a request's time for a wait to be labelled.
    pub(crate) label_share: f64,
    /// Least share of a request's time that a finding must add to count it as affected.
    pub(crate) noticeable_share: f64,
    /// Least share of one request's time for the self time of a span to be its reason.
    pub(crate) self_time_share: f64,
    /// Least share of an operation's requests for a pattern to be its usual behaviour.
    pub(crate) prevalent_share: f64,
    /// Least ratio of a wait to the rest of its requests' time, for a finding without a comparison.
    /// At 0.5 the wait is a third of the whole.
    pub(crate) dominant_ratio: f64,
    /// Least share of their requests' time for an N+1 or a concurrency limit, which are measured
    /// and not inferred; the same as for one request in `explain`.
    pub(crate) measured_share: f64,
    /// Shortest median of a dominant wait, in nanoseconds: two scheduler time slices.
    pub(crate) min_dominant_wait_ns: u64,
    /// Least share of all time that a component could explain, for it to be searched for a split.
    pub(crate) min_potential_share: f64,
    /// Least share of outliers among the calls with an attribute, for it to explain them.
    pub(crate) outlier_share: f64,
    /// Least median slowdown of all components, as a ratio, for everything to be slower alike.
    pub(crate) uniform_ratio: f64,

    /// Least share of a candidate's time that stronger ones claim, for it to be merged into one.
    pub(crate) duplicate_share: f64,
    /// Least impact of a merged candidate relative to the stronger one, to remain a facet of it.
    pub(crate) facet_ratio: f64,
    /// A change point within this many first requests is the filling of a queue, not a regression.
    pub(crate) max_ramp_up_requests: usize,
    /// Least share of a finding's time that one label must have to describe it.
    pub(crate) common_label_share: f64,
    /// Largest share of the earlier calls that a version may have and still be a deployment.
    pub(crate) max_early_version_share: f64,

    /// Largest share of an operation's spans that may lack a call, for that call to be usual.
    pub(crate) max_omitted_share: f64,
    /// Most growth of all calls, relative to that of one callee's, for traffic to be rerouted.
    pub(crate) max_rerouted_growth: f64,

    /// Most time lost in transit, relative to that inside a service, for requests to have entered a stall.
    pub(crate) max_transit_ratio: f64,
    /// Shortest wait for a lock, and shortest transaction that holds one, in nanoseconds.
    pub(crate) min_lock_wait_ns: u64,
    /// Least share of a statement's wait time that must end with a holder's commit.
    pub(crate) blocked_share: f64,
    /// Least share of the calls that were due when a slot became free and started then.
    pub(crate) handoff_share: f64,
    /// A handoff follows within this fraction of the mean time between free slots.
    pub(crate) handoff_fraction: f64,
    /// Largest share of queueing behind unusually long calls, which are a pause and not a limit.
    pub(crate) max_paused_share: f64,
    /// Least share of queueing behind the request's own calls, for the limit to be self-inflicted.
    pub(crate) self_inflicted_share: f64,

    /// Fewest parallel calls among which one is a straggler, and fewest waits behind a stall or lock.
    pub(crate) min_peers: usize,
    /// Fewest calls that must have waited for a concurrency limit: enough for a sign test.
    pub(crate) min_queued: usize,
    /// Least ratio of a first call to the later ones.
    pub(crate) first_call_ratio: u64,
    /// Tolerance for two events to count as simultaneous, in nanoseconds: a thread's wake-up.
    pub(crate) simultaneous_ns: u64,
    /// Requests resume within this fraction of a stall's length after it.
    pub(crate) resume_fraction: f64,
    /// A lock wait ends within this fraction of its length of the holder's commit.
    pub(crate) release_fraction: f64,
}

/// The thresholds in use.
pub(crate) const SERVICE_TUNING: ServiceTuning = ServiceTuning {
    strict_alpha: 1e-6,
    noise_floor_ns: 0.1 * MS,
    winsor_quantile: 0.95,
    max_tail_ratio: 8.0,

    regression_ratio: 1.5,
    diffuse_slowdown: 0.3,
    split_ratio: 2.0,
    min_share: 0.02,
    outlier_slowdown: 1.0,
    max_valley: 1.0 / 3.0,
    min_window_requests: 12,
    min_window_ns: 10_000_000_000,
    volume_ratio: 1.5,
    likely_auc: 0.75,
    confirmed_auc: 0.9,
    failure_cost: 3.0,

    min_global_services: 2,

    label_share: 0.1,
    noticeable_share: 0.1,
    self_time_share: 0.3,
    prevalent_share: 0.5,
    dominant_ratio: 0.5,
    measured_share: 0.2,
    min_dominant_wait_ns: 20_000_000,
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

    max_transit_ratio: 0.1,
    min_lock_wait_ns: 10_000_000,
    blocked_share: 0.5,
    handoff_share: 0.5,
    handoff_fraction: 0.1,
    max_paused_share: 0.5,
    self_inflicted_share: 0.5,

    min_peers: 4,
    min_queued: 12,
    first_call_ratio: 5,
    simultaneous_ns: 5_000_000,
    resume_fraction: 0.25,
    release_fraction: 0.05,
};
