//! The injectable clock, which lets a recorder run on simulated time.

/// A source of time.
pub trait TimeSource: Send + Sync + 'static {
    /// Returns the current time, in nanoseconds since the epoch of the span timestamps.
    fn now_ns(&self) -> u64;
}

impl<F: Fn() -> u64 + Send + Sync + 'static> TimeSource for F {
    fn now_ns(&self) -> u64 {
        self()
    }
}
