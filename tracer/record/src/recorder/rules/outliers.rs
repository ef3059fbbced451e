//! The default latency threshold of a root span, derived from its long-term median.
//!
//! The p99.9 rule alone needs 500 recent spans, keeps one trace in a thousand, and adapts to an incident
//! within seconds. A median over minutes needs few spans, and an incident barely moves it.

use std::time::Duration;

use crate::recorder::histogram::Distribution;
use crate::recorder::timer::Scale;

/// The multiple of the median from which the analysis calls a request slow.
const MEDIAN_FACTOR: u64 = 3;
/// The least excess over the median. Shorter delays are CPU scheduling on a busy machine.
const MIN_EXCESS: Duration = Duration::from_millis(10);
/// Minimum sample size for a median. It is small, so that rare spans get a threshold too.
const MIN_SAMPLES: u64 = 5;
/// The half-life of the history, in updates that added spans: five minutes under steady traffic.
const HALF_LIFE_UPDATES: u32 = 300;

/// Returns the duration above which a span is an outlier, for a median. Both are in nanoseconds.
pub(super) fn outlier_threshold_ns(median_ns: u64) -> u64 {
    median_ns
        .saturating_mul(MEDIAN_FACTOR)
        .max(median_ns.saturating_add(MIN_EXCESS.as_nanos() as u64))
}

/// The durations of one callsite in the last minutes.
#[derive(Clone, Default)]
pub(super) struct LatencyHistory {
    durations: Distribution,
    updates: u32,
}

impl LatencyHistory {
    /// Adds the spans of one update interval.
    pub(super) fn add(&mut self, spans: &Distribution) {
        if spans.count() == 0 {
            return;
        }

        self.updates = (self.updates + 1) % HALF_LIFE_UPDATES;
        match self.updates {
            0 => self.durations.decay_and_add(spans),
            _ => self.durations.add(spans),
        }
    }

    /// Returns the duration in ticks above which a span is an outlier, once enough are known.
    pub(super) fn threshold(&self, scale: Scale) -> Option<u64> {
        if self.durations.count() < MIN_SAMPLES {
            return None;
        }

        let median = self.durations.quantile(0.5)?;
        let least = median.saturating_add(scale.ticks(MIN_EXCESS));
        Some(median.saturating_mul(MEDIAN_FACTOR).max(least))
    }
}
