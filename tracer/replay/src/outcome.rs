//! The figures of the reads of one run, and whether two runs agree.

use raftlens_analysis::internal::results::figures::share;
use raftlens_core::ReadMode;
use raftlens_model::Span;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::sketch::Sketch;

/// The span of a whole read.
pub(super) const READ: &str = "async_snapshot";

/// Two times agree within this share of the recorded one. Predictions are meant to hold within a fifth.
const TOLERANCE: f64 = 0.15;
/// They also agree within this many nanoseconds: the time that code and the scheduler take, and the simulator omits.
const TOLERANCE_NS: f64 = 1e6;
/// The shares of lease reads and of failures agree within this difference. The value is a choice.
const SHARE_TOLERANCE: f64 = 0.05;

/// The reads of a run.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Their latencies, with those of the failed ones.
    pub times: Sketch,
    /// The number of those that a lease served.
    pub by_lease: u64,
    /// The number of those that failed.
    pub failed: u64,
}

impl Outcome {
    pub(super) fn add(&mut self, read: &Span) {
        let by_lease = [ReadMode::LeaseLocal, ReadMode::LeaseShared, ReadMode::ReadLocal];
        let mode = read.text("read.mode");

        self.times.add(read.duration_ns());
        self.by_lease += u64::from(by_lease.iter().any(|it| Some(it.as_str()) == mode));
        self.failed += u64::from(read.attribute("error.type").is_some());
    }

    /// Returns their mean latency, in nanoseconds.
    pub fn mean_ns(&self) -> u64 {
        (self.times.sum_ns() / u128::from(self.times.count().max(1))) as u64
    }

    /// Returns the 99th percentile of their latencies, in nanoseconds.
    pub fn p99_ns(&self) -> u64 {
        self.times.quantile_ns(0.99).unwrap_or(0)
    }

    /// Returns each figure in which a replay differs from this recording.
    pub(super) fn differences(&self, replay: &Outcome) -> Vec<String> {
        let mut differences = Vec::new();
        for (name, own, other) in
            [("mean", self.mean_ns(), replay.mean_ns()), ("p99", self.p99_ns(), replay.p99_ns())]
        {
            if own.abs_diff(other) as f64 > TOLERANCE_NS.max(TOLERANCE * own as f64) {
                differences.push(format!(
                    "its {name} is {}, not {}",
                    duration(other),
                    duration(own)
                ));
            }
        }

        let reads = self.times.count();
        if self.by_lease.abs_diff(replay.by_lease) as f64 > SHARE_TOLERANCE * reads as f64 {
            let [own, other] = [self, replay].map(|it| share(it.by_lease, reads));
            differences.push(format!("{other} of its reads use the lease, not {own}"));
        }

        // A few failures matter more than their share.
        let allowed =
            (TOLERANCE * self.failed as f64).clamp(1.0, (SHARE_TOLERANCE * reads as f64).max(1.0));
        if self.failed.abs_diff(replay.failed) as f64 > allowed {
            differences.push(format!("{} of its reads fail, not {}", replay.failed, self.failed));
        }
        differences
    }
}
