//! Samples normal traces per root span callsite, so that frequent background work cannot displace the
//! samples of requests.
//!
//! Each trace is sampled with the probability that gives the wanted rate at the last second's traffic.
//! The draws are a Weyl sequence (Weyl, 1916) over the thread's trace count. Taking the first trace
//! after a timer tick would prefer slow ones, and taking every Nth would alias with a periodic workload.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use crate::recorder::callsites::ByCallsite;

/// The wanted samples per second and callsite.
const SAMPLES_PER_SECOND: f64 = 2.0;
/// Maximum samples per callsite between two updates. After an idle second every trace is drawn, so a
/// burst needs a cap. Twice the wanted rate leaves room for chance.
const MAX_SAMPLES_PER_UPDATE: u32 = 4;
/// The increment of the Weyl sequence: 2^32 over the golden ratio.
const WEYL_INCREMENT: u32 = 0x9e37_79b9;

/// The sampling state of all callsites. Nothing is sampled before a callsite's first update.
pub(crate) struct RootSampler(ByCallsite<Rate>);

#[derive(Default)]
struct Rate {
    /// The sampling probability, as a fraction of `u32::MAX`.
    probability: AtomicU32,
    samples_left: AtomicU32,
}

impl RootSampler {
    pub(crate) fn new() -> Self {
        RootSampler(ByCallsite::new(Rate::default))
    }

    /// Whether to keep a trace with this root. It is the thread's trace number `sequence`.
    #[inline(always)]
    pub(crate) fn is_sample(&self, callsite: u32, sequence: u64) -> bool {
        let rate = self.0.at(callsite);
        let draw = (sequence as u32).wrapping_mul(WEYL_INCREMENT);
        if draw >= rate.probability.load(Ordering::Relaxed) {
            return false;
        }

        let take = |left: u32| left.checked_sub(1);
        rate.samples_left.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok()
    }

    /// Adapts to a callsite that had `spans` in the time `elapsed`.
    pub(crate) fn update(&self, callsite: u32, spans: u64, elapsed: Duration) {
        let share = SAMPLES_PER_SECOND * elapsed.as_secs_f64() / spans.max(1) as f64;
        let rate = self.0.at(callsite);

        rate.probability.store((share.min(1.0) * f64::from(u32::MAX)) as u32, Ordering::Relaxed);
        rate.samples_left.store(MAX_SAMPLES_PER_UPDATE, Ordering::Relaxed);
    }
}
