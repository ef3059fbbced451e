//! The delays between the attempts of an export: exponential backoff with jitter.

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

/// Retry delays.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    /// The first delay, multiplied by 1.5 after each failure. Also the floor for a server's delay.
    pub initial: Duration,
    pub max: Duration,
    /// The ceiling for a server's delay.
    pub max_requested: Duration,
}

impl Backoff {
    /// The ceiling is the OpenTelemetry Collector's default `max_elapsed_time`.
    pub const DEFAULT: Backoff = Backoff {
        initial: Duration::from_millis(500),
        max: Duration::from_secs(15),
        max_requested: Duration::from_secs(300),
    };

    /// The delay after `failures` consecutive failures. Without a `requested` delay it has 50% to
    /// 100% jitter, so that clients do not retry in lockstep.
    pub(super) fn delay(&self, failures: u32, requested: Option<Duration>) -> Duration {
        if let Some(requested) = requested {
            return requested.clamp(self.initial, self.max_requested);
        }
        let factor = 1.5_f64.powi(failures.clamp(1, 32) as i32 - 1);
        let jitter = (512 + RandomState::new().hash_one(0) % 512) as f64 / 1024.0;
        self.initial.mul_f64(factor).min(self.max).mul_f64(jitter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_requested_delay_has_a_floor_and_a_ceiling() {
        let delay = |seconds| Backoff::DEFAULT.delay(1, Some(Duration::from_secs(seconds)));
        assert_eq!(delay(0), Duration::from_millis(500));
        assert_eq!(delay(60), Duration::from_secs(60));
        assert_eq!(delay(u64::MAX), Duration::from_secs(300));
        assert!(Backoff::DEFAULT.delay(u32::MAX, None) <= Backoff::DEFAULT.max);
    }
}
