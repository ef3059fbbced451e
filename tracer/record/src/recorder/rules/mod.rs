//! The tail sampling rules, and their precomputed per-callsite thresholds.

mod baseline;
pub(crate) mod class;
mod fair_queue;
pub(crate) mod kept;
mod outliers;
pub(crate) mod parked;
pub(crate) mod peers;
pub(crate) mod quota;
pub(crate) mod reasons;
pub(crate) mod shared_ids;

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftlens_model::internal::view::store_facts;

use crate::recorder::callsites::{self, ByCallsite, Callsite};
use crate::recorder::histogram::{Distribution, Histograms};
use crate::recorder::rules::baseline::RootSampler;
use crate::recorder::rules::outliers::LatencyHistory;
use crate::recorder::timer::Scale;
use crate::warn::warn;

/// Marks a callsite whose rules have not been resolved yet.
const UNRESOLVED: u64 = u64::MAX;
/// No limit.
const NEVER: u64 = u64::MAX;
/// Minimum sample size for a percentile threshold.
const MIN_SAMPLES: u64 = 500;
/// Fields that indicate an error. They are watched in addition to the configured flags.
pub(crate) const ERROR_FIELDS: [&str; 3] = ["error", "otel.status_code", "error.type"];

/// The configured sampling rules.
#[derive(Clone, Debug)]
pub(crate) struct Rules {
    /// Latency thresholds by span name, for root and non-root spans.
    pub(crate) limits: HashMap<String, Duration>,
    /// The latency threshold for all root spans.
    pub(crate) root_threshold: Option<Duration>,
    /// The quantile and multiplier of the moving threshold for root spans, such as `(0.99, 1.5)`.
    pub(crate) percentile: Option<(f64, f64)>,
    /// The same for non-root spans.
    pub(crate) stage_percentile: Option<(f64, f64)>,
    /// Whether root spans get a threshold from their median. Any explicit one for them turns it off.
    pub(crate) keep_outliers: bool,
    /// Whether baseline traces are sampled per root callsite, instead of at one total rate.
    pub(crate) sample_per_root: bool,
    /// Fields that cause a trace to be kept.
    pub(crate) flags: Vec<String>,
    pub(crate) keep_errors: bool,
    /// The names of spans that always start a trace.
    pub(crate) request_spans: Vec<String>,
    /// Whether it records for a chart: a long trace goes on in fragments, and few fields are recorded.
    pub(crate) is_for_chart: bool,
    /// Whether it records a simulation, whose spans have no polls, and whose memory grows as needed.
    pub(crate) is_for_simulation: bool,
}

impl Rules {
    /// Whether a field causes its trace to be kept. The facts of a Raft store always are: they are rare,
    /// and the duration of their span says nothing about their weight.
    pub(crate) fn is_flag(&self, field: &str) -> bool {
        field == store_facts::ELAPSED || self.flags.iter().any(|flag| flag == field)
    }
}

/// The rules, resolved per callsite.
///
/// Callsites on one code path have consecutive numbers, so the data needed for every span is stored
/// contiguously, apart from the data for root spans.
pub(crate) struct Limits {
    /// A bitmask of the watched fields.
    fields: ByCallsite<AtomicU64>,
    /// The threshold for non-root spans in ticks: the lower of the fixed and the moving one.
    stages: ByCallsite<AtomicU64>,
    /// The thresholds for root spans.
    roots: ByCallsite<RootThresholds>,
    pub(crate) baseline: RootSampler,
}

/// The thresholds of a root span, in ticks.
struct RootThresholds {
    /// The fixed threshold.
    fixed: AtomicU64,
    /// The moving threshold: the lower of those from the percentile and from the median.
    recent: AtomicU64,
}

impl Limits {
    pub(crate) fn new() -> Self {
        let never = || AtomicU64::new(NEVER);
        Limits {
            fields: ByCallsite::new(|| AtomicU64::new(UNRESOLVED)),
            stages: ByCallsite::new(never),
            roots: ByCallsite::new(|| RootThresholds { fixed: never(), recent: never() }),
            baseline: RootSampler::new(),
        }
    }

    /// Returns the bitmask of the callsite's watched fields.
    #[inline(always)]
    pub(crate) fn fields(&self, callsite: u32, rules: &Rules, scale: impl Fn() -> Scale) -> u64 {
        match self.fields.at(callsite).load(Ordering::Relaxed) {
            UNRESOLVED => self.resolve(callsite, rules, scale()),
            fields => fields,
        }
    }

    #[cold]
    fn resolve(&self, callsite: u32, rules: &Rules, scale: Scale) -> u64 {
        let Some(found) = callsites::find(callsite) else { return 0 };
        self.set_limits(callsite, found, rules, scale);
        // The top bit stays clear, so that no mask equals `UNRESOLVED`.
        let named = found.fields().into_iter().take(63).enumerate();
        let watched = named.filter(|(_, name)| ERROR_FIELDS.contains(name) || rules.is_flag(name));
        let fields = watched.fold(0, |fields, (index, _)| fields | 1 << index);
        self.fields.at(callsite).store(fields, Ordering::Relaxed);
        fields
    }

    fn set_limits(&self, number: u32, callsite: Callsite, rules: &Rules, scale: Scale) {
        let limit = rules.limits.get(callsite.name()).copied();
        let root = limit.into_iter().chain(rules.root_threshold).min();
        let ticks = |limit: Option<Duration>| limit.map_or(NEVER, |limit| scale.ticks(limit));
        self.roots.at(number).fixed.store(ticks(root), Ordering::Relaxed);
        self.stages.at(number).store(ticks(limit), Ordering::Relaxed);
    }

    /// Warns of each rule for a span name that has not been recorded.
    pub(crate) fn warn_of_unmatched(&self, rules: &Rules) {
        let is_recorded = |name: &str| {
            callsites::all().any(|(number, callsite)| {
                callsite.name() == name
                    && self.fields.at(number).load(Ordering::Relaxed) != UNRESOLVED
            })
        };
        let thresholds = rules.limits.keys().map(|name| ("keep_slower_than", name));
        let requests = rules.request_spans.iter().map(|name| ("request_span", name));
        for (rule, name) in thresholds.chain(requests).filter(|(_, name)| !is_recorded(name)) {
            warn(&format!(
                "the rule {rule}({name:?}) has matched no span so far. Use the name in the span \
                 macro, not `otel.name`. A DEBUG span, such as tower-http's, needs \
                 `.level(LevelFilter::DEBUG)` on the builder"
            ));
        }
    }

    /// Returns whether a root span exceeded its fixed threshold, and whether it exceeded its moving
    /// one.
    #[inline(always)]
    pub(crate) fn root_is_slow(&self, callsite: u32, ticks: u64) -> (bool, bool) {
        let limits = self.roots.at(callsite);
        (
            ticks > limits.fixed.load(Ordering::Relaxed),
            ticks > limits.recent.load(Ordering::Relaxed),
        )
    }

    /// Whether a non-root span exceeded its threshold.
    #[inline(always)]
    pub(crate) fn stage_is_slow(&self, callsite: u32, ticks: u64) -> bool {
        ticks > self.stages.at(callsite).load(Ordering::Relaxed)
    }
}

/// The latency distributions per callsite from which the moving thresholds are computed.
#[derive(Clone, Default)]
pub(crate) struct RecentLatencies {
    by_callsite: HashMap<u32, CallsiteLatencies>,
}

#[derive(Clone, Default)]
struct CallsiteLatencies {
    /// The totals at the last update.
    seen: Distribution,
    /// An exponentially decaying distribution, halved on each update.
    recent: Distribution,
    history: LatencyHistory,
}

impl RecentLatencies {
    /// Adds the spans counted since the last update, `elapsed` ago, and recomputes the thresholds and
    /// sampling rates.
    pub(crate) fn update(
        &mut self,
        limits: &Limits,
        rules: &Rules,
        histograms: &Histograms,
        scale: Scale,
        elapsed: Duration,
    ) {
        let has_percentile = rules.percentile.is_some() || rules.stage_percentile.is_some();

        for (number, callsite) in callsites::all() {
            limits.set_limits(number, callsite, rules, scale);
            if !has_percentile && !rules.sample_per_root {
                continue;
            }
            let total = histograms.distribution(number);
            if total.count() == 0 {
                continue;
            }

            let latencies = self.by_callsite.entry(number).or_default();
            let added = total.since(&latencies.seen);
            latencies.seen = total;
            latencies.recent.decay_and_add(&added);
            latencies.history.add(&added);

            latencies.set_moving_limits(number, limits, rules, scale);
            if rules.sample_per_root {
                limits.baseline.update(number, added.count(), elapsed);
            }
        }
    }
}

impl CallsiteLatencies {
    fn set_moving_limits(&self, number: u32, limits: &Limits, rules: &Rules, scale: Scale) {
        let limit = |rule: Option<(f64, f64)>| {
            let (quantile, factor) = rule.filter(|_| self.recent.count() >= MIN_SAMPLES)?;
            Some((self.recent.quantile(quantile)? as f64 * factor) as u64)
        };
        let outlier = self.history.threshold(scale).filter(|_| rules.keep_outliers);

        // With too few spans for a new threshold, the last one stays.
        if let Some(root) = limit(rules.percentile).into_iter().chain(outlier).min() {
            limits.roots.at(number).recent.store(root, Ordering::Relaxed);
        }
        if let Some(stage) = limit(rules.stage_percentile) {
            limits.stages.at(number).fetch_min(stage, Ordering::Relaxed);
        }
    }
}
