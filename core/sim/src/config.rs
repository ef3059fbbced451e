//! The configuration of a simulated world, and its validation.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use raftlens_core::{
    ClusterTag, Config, ConfigError, Error, PeerMeta, PeerRole, Region, RegionEpoch, Rules, Tracer,
};

use crate::clock::TrueTime;
use crate::disk::DiskKind;
use crate::world::zones::Zones;

/// The configuration of a simulated world.
#[derive(Clone, Debug)]
pub struct SimConfig {
    /// The seed for all random choices.
    pub seed: u64,
    /// Number of nodes with a voter.
    pub voters: u64,
    /// Number of further nodes with a learner.
    pub learners: u64,
    /// Number of further nodes that start without a peer.
    pub spares: u64,
    /// Split keys of the initial regions. N keys give N + 1 regions.
    pub split_keys: Vec<Vec<u8>>,
    /// The keys that clients use.
    pub keys: Vec<Vec<u8>>,
    /// Number of clients.
    pub clients: usize,
    /// A client's think time between operations, in nanoseconds.
    pub think_ns: Range<u64>,
    /// Whether clients also issue replica reads. With TiKV's consistency that alone breaks
    /// linearizability (gap H1).
    pub replica_reads: bool,
    /// The configuration of every store.
    pub core: Config,
    /// Per-node overrides. Their election and lease settings must match the others' (gap H6).
    pub other_settings: BTreeMap<u64, Config>,
    /// Sends the common timing fingerprint from every node. In an unchecked world this hides
    /// differing settings, to show their effect.
    pub hides_settings: bool,
    /// Enabled safety rules.
    pub rules: Rules,
    /// Propagates trace context across queues and nodes.
    pub tracer: Tracer,
    /// An optional observer from the start of the run.
    pub watch: Option<Watch>,
    /// The storage engine of the nodes.
    pub disk: DiskKind,
    /// Message latency, in nanoseconds.
    pub latency_ns: Range<u64>,
    /// The zones of the nodes.
    pub zones: Zones,
    /// Delay before a poll round, in nanoseconds. Messages that arrive meanwhile form one batch.
    pub poll_delay_ns: Range<u64>,
    /// Latency of a synced write, in nanoseconds.
    pub disk_ns: Range<u64>,
    /// Duration of one apply task, in nanoseconds.
    pub apply_ns: Range<u64>,
}

/// Observes one world from its start.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// The true time, which the world adopts and advances.
    pub time: TrueTime,
    /// The interval for which a [`Story`](super::Story) is kept, in nanoseconds.
    pub story: Range<u64>,
}

impl SimConfig {
    /// Three nodes, two regions and six clients, with random latencies.
    pub fn new(seed: u64) -> Self {
        SimConfig {
            seed,
            voters: 3,
            learners: 0,
            spares: 0,
            split_keys: vec![b"m".to_vec()],
            keys: [b"a", b"b", b"x", b"y"].map(|key| key.to_vec()).to_vec(),
            clients: 6,
            think_ns: 0..12_000_000,
            core: Config { hibernate_after_ticks: Some(4), ..SimConfig::core() },
            other_settings: BTreeMap::new(),
            hides_settings: false,
            replica_reads: true,
            rules: Rules::ALL_ON,
            tracer: Tracer::default(),
            watch: None,
            disk: DiskKind::Memory,
            latency_ns: 50_000..700_000,
            zones: Zones::default(),
            poll_delay_ns: 5_000..150_000,
            disk_ns: 50_000..600_000,
            apply_ns: 10_000..300_000,
        }
    }

    /// Three nodes, one region, no clients and fixed latencies, for scripts.
    pub fn scripted(seed: u64) -> Self {
        SimConfig {
            split_keys: Vec::new(),
            clients: 0,
            core: SimConfig::core(),
            latency_ns: 100_000..100_000,
            poll_delay_ns: 10_000..10_000,
            disk_ns: 50_000..50_000,
            apply_ns: 10_000..10_000,
            ..SimConfig::new(seed)
        }
    }

    /// Store settings with 10 ms ticks, an election timeout of 10 ticks, and a lease close to the
    /// limit for 2% drift. Less slack exposes a broken rule sooner.
    pub fn core() -> Config {
        Config {
            base_tick: Duration::from_millis(10),
            max_leader_lease: Duration::from_micros(86_000),
            allowed_drift: 0.02,
            deadline: Duration::from_millis(900),
            // Small limits, so that log compaction and snapshots are frequent.
            raft_log_gc_entries: 40,
            raft_log_max_entries: 120,
            snapshot_idle_ticks: 20,
            allow_remove_leader: true,
            ..Config::default()
        }
    }

    /// The configuration of a node's store.
    pub(super) fn settings_of(&self, node: u64) -> &Config {
        self.other_settings.get(&node).unwrap_or(&self.core)
    }

    /// The cluster tag on a node's messages.
    pub(super) fn cluster_tag(&self, node: u64) -> ClusterTag {
        let advertised = if self.hides_settings { &self.core } else { self.settings_of(node) };
        ClusterTag { cluster_id: 1, timing: advertised.timing_fingerprint() }
    }

    /// Rejects settings that are unsafe on one node or inconsistent between nodes.
    pub(super) fn validate(&self) -> Result<(), SimError> {
        self.core.validate()?;
        for (node, settings) in &self.other_settings {
            settings.validate()?;
            if settings.timing_fingerprint() != self.core.timing_fingerprint() {
                return Err(SimError::OtherTiming { node: *node });
            }
        }
        Ok(())
    }

    pub(super) fn nodes(&self) -> u64 {
        self.voters + self.learners + self.spares
    }

    pub(super) fn regions(&self) -> Vec<Region> {
        let start_keys = std::iter::once(Vec::new()).chain(self.split_keys.iter().cloned());
        let end_keys = self.split_keys.iter().cloned().chain(std::iter::once(Vec::new()));
        let region = |(number, (start_key, end_key)): (u64, (Vec<u8>, Vec<u8>))| {
            let id = number + 1;
            let peer = |store_id| PeerMeta {
                // Unique in the cluster: 101, 102, 103 for region 1.
                id: id * 100 + store_id,
                store_id,
                role: match store_id > self.voters {
                    true => PeerRole::Learner as i32,
                    false => PeerRole::Voter as i32,
                },
                is_witness: false,
            };
            Region {
                id,
                start_key,
                end_key,
                epoch: RegionEpoch { conf_ver: 1, version: 1 },
                peers: (1..=self.voters + self.learners).map(peer).collect(),
                is_in_flashback: false,
            }
        };
        (0..).zip(start_keys.zip(end_keys)).map(region).collect()
    }
}

/// Why a world cannot be created.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum SimError {
    /// A store setting is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Two nodes have different election or lease settings (rule L16, gap H6).
    #[error(
        "n{node} has another tick, election timeout, lease or drift than the others: it would help \
         to elect a leader while another one trusts its lease"
    )]
    OtherTiming {
        /// The node.
        node: u64,
    },
    /// A store failed to start.
    #[error(transparent)]
    Store(#[from] Error),
    /// A size is out of range.
    #[error("{name} is {value}, but it must be {must}")]
    OutOfRange {
        /// The name of the setting.
        name: &'static str,
        /// The configured value.
        value: u64,
        /// The allowed range.
        must: &'static str,
    },
}

impl SimConfig {
    /// Rejects sizes that are out of range.
    pub(super) fn check_sizes(&self) -> Result<(), SimError> {
        check_range("voters", self.voters, 1..=9, "from 1 to 9")?;
        check_range("learners", self.learners, 0..=9, "from 0 to 9")?;
        check_range("spares", self.spares, 0..=9, "from 0 to 9")?;
        check_range("zones", self.zones.count, 1..=self.nodes(), "from 1 to the number of nodes")?;
        for (name, ns) in
            [("zone-latency", self.zones.latency_ns), ("zone-jitter", self.zones.jitter_ns)]
        {
            check_range(name, ns, 0..=60_000_000_000, "at most a minute, in nanoseconds")?;
        }
        check_range("clients", self.clients as u64, 0..=1000, "at most 1000")?;
        check_range("keys", self.keys.len() as u64, 1..=100_000, "at least 1")
    }
}

fn check_range(
    name: &'static str,
    value: u64,
    range: std::ops::RangeInclusive<u64>,
    must: &'static str,
) -> Result<(), SimError> {
    if range.contains(&value) { Ok(()) } else { Err(SimError::OutOfRange { name, value, must }) }
}
