//! The exponential backoff of client-go, the client library of TiDB.
//!
//! Each kind of error has its own series of sleeps, which doubles from a base up to a cap. With "equal
//! jitter", the second half of each sleep is random. The figures are those of `config/retry/config.go`.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::SmallRng;

const NS_PER_MS: u64 = 1_000_000;

/// A read fails after this much sleep: `getMaxBackoff` of 20 s, times the default `tidb_backoff_weight` of 2.
const BUDGET_MS: u64 = 40_000;
/// The sleeps for a busy server have this budget instead.
const BUSY_BUDGET_MS: u64 = 600_000;

/// A series of sleeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum BackoffKind {
    RegionMiss,
    RegionScheduling,
    Rpc,
    ServerBusy,
    DiskFull,
}

impl BackoffKind {
    /// Its name in TiDB's slow log.
    pub(super) fn name(self) -> &'static str {
        match self {
            BackoffKind::RegionMiss => "regionMiss",
            BackoffKind::RegionScheduling => "regionScheduling",
            BackoffKind::Rpc => "tikvRPC",
            BackoffKind::ServerBusy => "tikvServerBusy",
            BackoffKind::DiskFull => "tikvDiskFull",
        }
    }

    /// Its first and its longest sleep, in milliseconds.
    fn base_and_cap_ms(self) -> (u64, u64) {
        match self {
            BackoffKind::RegionMiss | BackoffKind::RegionScheduling => (2, 500),
            BackoffKind::Rpc => (100, 2_000),
            BackoffKind::ServerBusy => (2_000, 10_000),
            BackoffKind::DiskFull => (500, 5_000),
        }
    }

    fn has_jitter(self) -> bool {
        matches!(self, BackoffKind::Rpc | BackoffKind::ServerBusy)
    }
}

/// The sleeps of one read so far.
#[derive(Debug, Default)]
pub(super) struct Backoffer {
    counts: BTreeMap<BackoffKind, u32>,
    slept_ms: u64,
    slept_busy_ms: u64,
}

impl Backoffer {
    /// Returns the next sleep of a kind, in nanoseconds; `None` once the budget is spent.
    pub(super) fn next_sleep_ns(&mut self, kind: BackoffKind, rng: &mut SmallRng) -> Option<u64> {
        if self.slept_ms >= BUDGET_MS || self.slept_busy_ms >= BUSY_BUDGET_MS {
            return None;
        }

        let count = self.counts.entry(kind).or_default();
        let (base_ms, cap_ms) = kind.base_and_cap_ms();
        let mut sleep_ms = base_ms.saturating_mul(2_u64.saturating_pow(*count)).min(cap_ms);
        *count += 1;
        if kind.has_jitter() {
            sleep_ms = sleep_ms / 2 + rng.random_range(0..sleep_ms / 2);
        }

        match kind {
            BackoffKind::ServerBusy => self.slept_busy_ms += sleep_ms,
            _ => self.slept_ms += sleep_ms,
        }
        Some(sleep_ms * NS_PER_MS)
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    fn sleeps_ms(kind: BackoffKind) -> Vec<u64> {
        let (mut backoffer, mut rng) = (Backoffer::default(), SmallRng::seed_from_u64(1));
        std::iter::from_fn(|| Some(backoffer.next_sleep_ns(kind, &mut rng)? / NS_PER_MS)).collect()
    }

    #[test]
    fn sleeps_double_up_to_their_cap_until_the_budget_is_spent() {
        let misses = sleeps_ms(BackoffKind::RegionMiss);
        assert_eq!(misses[..10], [2, 4, 8, 16, 32, 64, 128, 256, 500, 500]);
        assert_eq!(misses.iter().sum::<u64>(), 40_010);

        let busy = sleeps_ms(BackoffKind::ServerBusy);
        assert!((1_000..2_000).contains(&busy[0]) && (2_000..4_000).contains(&busy[1]));
        assert!((600_000..610_000).contains(&busy.iter().sum::<u64>()));
    }
}
