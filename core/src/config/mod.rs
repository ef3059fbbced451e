//! Store configuration and its validation, including the lease safety bound.

use std::time::Duration;

use crate::rules::{Rules, fail_point};

/// The consistency of leader reads relative to replica reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Consistency {
    /// Leader and replica reads are linearizable together: a leader read waits until the leader has
    /// applied everything committed at its arrival (rule X1).
    #[default]
    Strict,
    /// TiKV's behaviour: a leader read may miss a write that a replica read has already returned
    /// (gap H1, rule T7).
    Tikv,
}

/// The configuration of one store.
///
/// All stores of a cluster must use the same tick, election timeout and lease (rule L16).
///
/// # Examples
///
/// ```
/// use raftlens_core::{Config, ConfigError};
///
/// let mut config = Config::default();
/// assert!(config.validate().is_ok());
///
/// // A lease as long as the election timeout could overlap the next leader's.
/// config.max_leader_lease = config.election_timeout();
/// assert!(matches!(config.validate(), Err(ConfigError::UnsafeLease { .. })));
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Duration of one Raft tick.
    pub base_tick: Duration,
    /// Heartbeat interval, in ticks.
    pub heartbeat_ticks: usize,
    /// Minimum election timeout, in ticks. The randomized timeout is up to twice as long.
    pub election_ticks: usize,
    /// Duration of the leader lease.
    pub max_leader_lease: Duration,
    /// Maximum relative error of any clock's rate; 0.01 is 1%.
    pub allowed_drift: f64,
    /// The consistency of leader reads relative to replica reads.
    pub consistency: Consistency,
    /// Remaining lease time at which the lease is renewed; `None` for a quarter of the lease.
    pub renew_lease_advance: Option<Duration>,
    /// Whether an idle leader renews its lease on ticks.
    pub renew_lease_by_tick: bool,
    /// Ticks after which a follower retries an unanswered ReadIndex request (rule P4).
    pub read_index_retry_ticks: usize,
    /// A follower that lags by at least this many entries rejects replica reads (rule P9).
    pub follower_read_max_log_gap: u64,
    /// Idle ticks after which a region hibernates and stops sending heartbeats until its next
    /// request. `None` disables hibernation.
    pub hibernate_after_ticks: Option<usize>,
    /// A peer that has hibernated for an election timeout gets only one of this many ticks. It needs them to report
    /// to PD, and to notice that it was removed.
    pub hibernated_tick_interval: u64,
    /// Whether a new commit index is piggybacked on the next message instead of broadcast.
    pub skip_bcast_commit: bool,
    /// Whether the commit of a new leader's first entry, of a split and of a merge is broadcast even then, as in
    /// TiKV.
    pub bcast_urgent_commits: bool,
    /// Free disk space, in bytes, below which the store rejects new writes and its followers reject
    /// replica reads (rule P11). Zero disables the reserve.
    pub disk_reserve_bytes: u64,
    /// Maximum number of commands queued in one region's mailbox.
    pub mailbox_capacity: usize,
    /// Maximum number of regions per poll round, and of messages per region.
    pub poll_batch: usize,
    /// Default request timeout.
    pub deadline: Duration,
    /// Number of applied entries that triggers log compaction, up to the index that all peers have.
    pub raft_log_gc_entries: u64,
    /// Maximum log length, in entries. A peer that lags further behind gets a snapshot.
    pub raft_log_max_entries: u64,
    /// Ticks without progress after which the sender or receiver abandons a snapshot.
    pub snapshot_idle_ticks: usize,
    /// Whether a membership change may remove the current leader.
    pub allow_remove_leader: bool,
    /// Number of Raft threads.
    pub raft_pollers: usize,
    /// Number of apply threads.
    pub apply_workers: usize,
    /// With 0, the Raft threads write the log themselves. With more, they hand it to a log writer and go on, as
    /// in TiKV. There is one writer whatever the number, because all writes share one log and its fsync.
    pub store_io_pool_size: usize,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            base_tick: Duration::from_millis(100),
            heartbeat_ticks: 2,
            election_ticks: 10,
            max_leader_lease: Duration::from_millis(850),
            allowed_drift: 0.01,
            consistency: Consistency::Strict,
            renew_lease_advance: None,
            renew_lease_by_tick: true,
            read_index_retry_ticks: 4,
            follower_read_max_log_gap: 100,
            hibernate_after_ticks: None,
            hibernated_tick_interval: 1,
            skip_bcast_commit: true,
            bcast_urgent_commits: false,
            disk_reserve_bytes: 16 << 20,
            mailbox_capacity: 4096,
            poll_batch: 64,
            deadline: Duration::from_secs(5),
            raft_log_gc_entries: 1_000,
            raft_log_max_entries: 50_000,
            snapshot_idle_ticks: 60,
            allow_remove_leader: false,
            raft_pollers: 2,
            apply_workers: 1,
            store_io_pool_size: 0,
        }
    }
}

/// Upper limit for configured durations.
const WEEK: Duration = Duration::from_secs(7 * 24 * 3600);

/// An unsafe or out-of-range setting.
#[derive(Clone, Debug, thiserror::Error, PartialEq)]
pub enum ConfigError {
    /// Another leader could be elected while the lease is still valid (rules L2, L3).
    #[error(
        "unsafe lease: max_leader_lease {lease:?} * (1 + drift {drift}) = {stretched:?} exceeds \
         (election_ticks {election_ticks} - 1) * base_tick {tick:?} * (1 - drift) = {silence:?}; \
         shorten the lease or lengthen the election timeout"
    )]
    UnsafeLease {
        /// The configured lease.
        lease: Duration,
        /// The configured drift.
        drift: f64,
        /// The real duration of the lease on the slowest allowed clock.
        stretched: Duration,
        /// The configured election timeout, in ticks.
        election_ticks: usize,
        /// The configured tick.
        tick: Duration,
        /// The shortest time for which a voter with the fastest allowed clock withholds its vote.
        silence: Duration,
    },
    /// A value is out of range.
    #[error("{name} is {value}, but it must be {must}")]
    OutOfRange {
        /// The name of the setting.
        name: &'static str,
        /// The configured value.
        value: String,
        /// The allowed range.
        must: &'static str,
    },
}

impl Config {
    /// Short timeouts for tests and demos: an election takes less than a second.
    pub fn fast() -> Self {
        Config {
            base_tick: Duration::from_millis(40),
            max_leader_lease: Duration::from_millis(340),
            deadline: Duration::from_secs(3),
            ..Config::default()
        }
    }

    /// The minimum election timeout.
    pub fn election_timeout(&self) -> Duration {
        self.base_tick * u32::try_from(self.election_ticks).unwrap_or(u32::MAX)
    }

    /// Whether a leader's read waits until everything committed at its arrival is applied. A follower may already have
    /// returned a write that the leader has not applied, and a later read must not miss it (rule X1).
    pub(crate) fn awaits_commit_index(&self, rules: Rules) -> bool {
        fail_point!(rules, X1 => return false);
        self.consistency == Consistency::Strict
    }

    /// A hash of the settings that must be equal on all stores (rule L16). A voter with a shorter
    /// election timeout could elect a new leader while the old leader's lease is still valid.
    pub fn timing_fingerprint(&self) -> u64 {
        let settings = [
            self.base_tick.as_nanos() as u64,
            self.election_ticks as u64,
            self.max_leader_lease.as_nanos() as u64,
            self.allowed_drift.to_bits(),
        ];
        // FNV-1a, word by word.
        settings.iter().fold(0xcbf2_9ce4_8422_2325, |hash: u64, setting| {
            (hash ^ setting).wrapping_mul(0x0000_0100_0000_01b3).rotate_left(29)
        })
    }

    /// The remaining lease time at which the lease is renewed.
    pub fn renew_advance(&self) -> Duration {
        self.renew_lease_advance.unwrap_or(self.max_leader_lease / 4)
    }

    /// Checks the ranges of all settings and the lease safety bound of core/READ_PATH.md.
    ///
    /// A voter that hears from its leader just before a tick counts that tick, so it withholds its
    /// vote for one tick less than the election timeout (rule L2). With clock drift `d`, a slow
    /// leader stretches its lease and a fast voter shortens its timeout (rule L3). Hence `lease *
    /// (1 + d) <= (election_ticks - 1) * tick * (1 - d)`.
    pub fn validate(&self) -> Result<(), ConfigError> {
        self.validate_ranges()?;
        let drift = self.allowed_drift;
        let silence = (self.election_timeout() - self.base_tick).mul_f64(1.0 - drift);
        let stretched = self.max_leader_lease.mul_f64(1.0 + drift);
        if stretched > silence {
            return Err(ConfigError::UnsafeLease {
                lease: self.max_leader_lease,
                drift,
                stretched,
                election_ticks: self.election_ticks,
                tick: self.base_tick,
                silence,
            });
        }
        Ok(())
    }

    fn validate_ranges(&self) -> Result<(), ConfigError> {
        let range = |holds: bool, name, value: String, must| {
            if holds { Ok(()) } else { Err(ConfigError::OutOfRange { name, value, must }) }
        };
        range(
            self.base_tick >= Duration::from_millis(1) && self.base_tick <= Duration::from_secs(60),
            "base_tick",
            format!("{:?}", self.base_tick),
            "from 1 ms to 60 s",
        )?;
        range(
            self.heartbeat_ticks > 0,
            "heartbeat_ticks",
            self.heartbeat_ticks.to_string(),
            "at least 1",
        )?;
        range(
            self.election_ticks > self.heartbeat_ticks && self.election_ticks <= 10_000,
            "election_ticks",
            self.election_ticks.to_string(),
            "more than heartbeat_ticks and at most 10000",
        )?;
        range(
            (0.0..0.5).contains(&self.allowed_drift),
            "allowed_drift",
            self.allowed_drift.to_string(),
            "from 0 to less than 0.5",
        )?;
        range(
            !self.max_leader_lease.is_zero() && self.max_leader_lease <= WEEK,
            "max_leader_lease",
            format!("{:?}", self.max_leader_lease),
            "more than zero and at most a week",
        )?;
        range(
            self.raft_log_gc_entries >= 2,
            "raft_log_gc_entries",
            self.raft_log_gc_entries.to_string(),
            "at least 2",
        )?;
        range(
            self.raft_log_max_entries >= self.raft_log_gc_entries,
            "raft_log_max_entries",
            self.raft_log_max_entries.to_string(),
            "at least raft_log_gc_entries",
        )?;
        range(
            self.snapshot_idle_ticks > self.election_ticks,
            "snapshot_idle_ticks",
            self.snapshot_idle_ticks.to_string(),
            "more than election_ticks, or a snapshot would not outlive an election",
        )?;
        range(
            self.renew_lease_advance.is_none_or(|advance| advance < self.max_leader_lease),
            "renew_lease_advance",
            format!("{:?}", self.renew_advance()),
            "less than max_leader_lease, or a lease that was just renewed is renewed again",
        )?;
        range(
            self.deadline >= self.base_tick && self.deadline <= WEEK,
            "deadline",
            format!("{:?}", self.deadline),
            "from one base_tick, the interval at which it is checked, to a week",
        )?;
        // A leader skips a tick when it proposes hibernation. If it did so once per heartbeat
        // interval, it would never send a heartbeat.
        range(
            self.hibernate_after_ticks
                .is_none_or(|ticks| ticks > self.heartbeat_ticks && ticks <= 1_000_000),
            "hibernate_after_ticks",
            self.hibernate_after_ticks.unwrap_or_default().to_string(),
            "more than heartbeat_ticks and at most 1000000, or none",
        )?;
        range(
            self.hibernated_tick_interval > 0,
            "hibernated_tick_interval",
            self.hibernated_tick_interval.to_string(),
            "at least 1",
        )?;
        range(
            self.follower_read_max_log_gap > 0,
            "follower_read_max_log_gap",
            self.follower_read_max_log_gap.to_string(),
            "at least 1, or no replica could ever read",
        )?;
        for (name, value, max, must) in [
            ("read_index_retry_ticks", self.read_index_retry_ticks, 1_000_000, "1 to 1000000"),
            ("mailbox_capacity", self.mailbox_capacity, 1 << 24, "1 to 16777216"),
            ("poll_batch", self.poll_batch, 1 << 20, "1 to 1048576"),
            ("raft_pollers", self.raft_pollers, 1024, "1 to 1024"),
            ("apply_workers", self.apply_workers, 1024, "1 to 1024"),
        ] {
            range((1..=max).contains(&value), name, value.to_string(), must)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
