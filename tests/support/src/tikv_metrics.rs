//! Synthetic time series of three stores, whose names and labels follow TiKV 8.5 under TiUP.

use std::fmt::Write as _;

const START_S: u64 = 1_772_373_600;
const SCRAPE_S: u64 = 30;
const FAULT_S: std::ops::Range<u64> = 900..1_200;
/// The instance of the store with the fault.
pub const FAULTY: &str = "10.0.1.2:20180";
/// The requests of each kind per second.
const RATE: f64 = 1_000.0;

/// What a store does. Times are means in seconds, and counts are per second unless they are per scan.
#[derive(Clone, Copy, Debug)]
pub struct Store {
    /// The wait for the read pool.
    pub pool_s: f64,
    /// The fraction of reads that need a ReadIndex.
    pub read_index_share: f64,
    /// The wait of a ReadIndex to be proposed.
    pub propose_s: f64,
    /// The wait of a ReadIndex to be confirmed.
    pub confirm_s: f64,
    /// The processing of a coprocessor request.
    pub scan_s: f64,
    /// The time in ANALYZE requests, in cores.
    pub analyze_cores: f64,
    /// The wait for a gRPC thread.
    pub grpc_s: f64,
    /// Returned keys.
    pub keys_per_scan: f64,
    /// Visited versions.
    pub versions_per_scan: f64,
    /// Skipped tombstones.
    pub tombstones_per_scan: f64,
    /// Block cache misses.
    pub cache_misses: f64,
    /// Bytes that compactions write.
    pub compaction_bytes: f64,
    /// An append to the Raft log.
    pub append_s: f64,
    /// The wait for an apply thread.
    pub apply_wait_s: f64,
    /// The delay of a write by flow control.
    pub flow_control_s: f64,
    /// Calls of `kv_check_txn_status`.
    pub lock_checks: f64,
    /// The reason for which local reads are rejected.
    pub rejected_for: &'static str,
    /// The RTT to the other stores.
    pub ping_s: f64,
}

/// A store without a fault.
pub const HEALTHY: Store = Store {
    pool_s: 30e-6,
    read_index_share: 0.002,
    propose_s: 50e-6,
    confirm_s: 600e-6,
    scan_s: 0.001,
    analyze_cores: 0.0,
    grpc_s: 100e-6,
    keys_per_scan: 200.0,
    versions_per_scan: 210.0,
    tombstones_per_scan: 5.0,
    cache_misses: 100.0,
    compaction_bytes: 2e6,
    append_s: 0.001,
    apply_wait_s: 80e-6,
    flow_control_s: 0.0,
    lock_checks: 0.2,
    rejected_for: "lease_expire",
    ping_s: 200e-6,
};

impl Store {
    /// Returns the increase per second of each counter, by its name and labels.
    fn rates(&self) -> Vec<(String, f64)> {
        let redirected = RATE * self.read_index_share;
        let local_s = 20e-6;
        let snapshot_s = (1.0 - self.read_index_share) * local_s
            + self.read_index_share * (self.propose_s + self.confirm_s);
        let wait_s = self.pool_s + snapshot_s;
        let write_s = self.append_s + self.ping_s + self.apply_wait_s;
        let throttled = if self.flow_control_s > 0.0 { RATE } else { 0.0 };

        let (rpc, stage) =
            ("grpc_msg_duration_seconds", "storage_engine_async_request_duration_seconds");
        let histograms = [
            (rpc, r#"type="kv_get","#, RATE, wait_s + 100e-6 + self.grpc_s),
            (rpc, r#"type="coprocessor","#, RATE, wait_s + self.scan_s + self.grpc_s),
            (rpc, r#"type="kv_prewrite","#, RATE, write_s + self.flow_control_s),
            (rpc, r#"type="kv_check_txn_status","#, self.lock_checks, 0.001),
            (stage, r#"type="write","#, RATE, write_s),
            (stage, r#"type="snapshot","#, RATE, snapshot_s),
            (stage, r#"type="snapshot_local_read","#, RATE - redirected, local_s),
            (stage, r#"type="snapshot_read_index_propose_wait","#, redirected, self.propose_s),
            (stage, r#"type="snapshot_read_index_confirm","#, redirected, self.confirm_s),
            ("yatp_pool_schedule_wait_duration", r#"name="unified-read-pool","#, RATE, self.pool_s),
            ("scheduler_processing_read_duration_seconds", r#"type="get","#, RATE, 100e-6),
            ("scheduler_throttle_duration_seconds", "", throttled, self.flow_control_s),
            (
                "coprocessor_request_wait_seconds",
                r#"req="select",type="schedule","#,
                RATE,
                self.pool_s,
            ),
            ("coprocessor_request_handle_seconds", r#"req="select","#, RATE, self.scan_s),
            (
                "coprocessor_scan_keys",
                r#"req="select",kind="processed_keys","#,
                RATE,
                self.keys_per_scan,
            ),
            (
                "coprocessor_scan_keys",
                r#"req="select",kind="total","#,
                RATE,
                self.versions_per_scan,
            ),
            (
                "coprocessor_request_handle_seconds",
                r#"req="analyze_table","#,
                self.analyze_cores,
                1.0,
            ),
            ("raftstore_append_log_duration_seconds", "", RATE, self.append_s),
            ("raftstore_commit_log_duration_seconds", "", RATE, self.append_s + self.ping_s),
            ("raftstore_apply_wait_time_duration_secs", "", RATE, self.apply_wait_s),
        ];
        let counters = [
            (
                r#"coprocessor_rocksdb_perf{req="select",metric="internal_delete_skipped_count","#,
                RATE * self.tombstones_per_scan,
            ),
            (r#"engine_cache_efficiency{db="kv",type="block_cache_data_miss","#, self.cache_misses),
            (
                r#"engine_compaction_flow_bytes{db="kv",type="bytes_written","#,
                self.compaction_bytes,
            ),
            ("raftstore_local_read_executed_requests{", RATE - redirected),
        ];

        let mut rates = Vec::from(counters.map(|(name, rate)| (name.to_owned(), rate)));
        for (name, labels, count, mean) in histograms {
            rates.push((format!("{name}_count{{{labels}"), count));
            rates.push((format!("{name}_sum{{{labels}"), count * mean));
        }
        for reason in ["lease_expire", "no_lease"] {
            let rate = if reason == self.rejected_for { redirected } else { 0.0 };
            rates.push((format!(r#"raftstore_local_read_reject_total{{reason="{reason}","#), rate));
        }
        rates
    }
}

/// Returns 25 minutes of three stores in OpenMetrics, in which the second is `faulty` for five.
pub fn recording(faulty: Store) -> String {
    let mut text = String::new();
    let scrapes = || (0..=1_500).step_by(SCRAPE_S as usize);
    let has_fault = |store: u32, at_s: u64| store == 2 && FAULT_S.contains(&at_s.saturating_sub(1));
    let (calm, harmed) = (HEALTHY.rates(), faulty.rates());

    for store in 1..=3 {
        for ((name, calm), (_, harmed)) in calm.iter().zip(&harmed) {
            let mut total = 0.0;
            for at_s in scrapes() {
                total += SCRAPE_S as f64 * if has_fault(store, at_s) { harmed } else { calm };
                writeln!(
                    text,
                    r#"tikv_{name}job="tikv",instance="10.0.1.{store}:20180"}} {total} {}"#,
                    START_S + at_s
                )
                .unwrap();
            }
        }

        for peer in (1..=3).filter(|peer| *peer != store) {
            let exporter = format!("10.0.1.{store}:9115");
            let labels = format!(
                r#"job="blackbox_exporter_{exporter}_icmp",instance="{exporter}",ping="10.0.1.{peer}""#
            );
            for at_s in scrapes() {
                let is_slow = has_fault(store, at_s) || has_fault(peer, at_s);
                let ping_s = if is_slow { faulty.ping_s } else { HEALTHY.ping_s };
                writeln!(text, "probe_duration_seconds{{{labels}}} {ping_s} {}", START_S + at_s)
                    .unwrap();
            }
        }
    }
    text
}
