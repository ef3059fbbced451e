//! The budget of TiKV's reads, and the causes in its metrics.

use std::fmt::Write as _;

use raftlens_analysis::Analysis;
use raftlens_analysis::internal::results::ReadStage;
use raftlens_test_support::etcd_metrics::START_S;
use raftlens_test_support::tikv_metrics::{FAULTY, HEALTHY, Store, recording};

use super::time_series::{analyzed, findings, keep};

/// Returns the stages that grew in the most harmed kind of read.
fn grown(analysis: &Analysis) -> Vec<ReadStage> {
    let budget = &analysis.report().findings[0].read_budgets()[0];
    budget.stages.iter().filter(|time| time.has_grown).map(|time| time.stage).collect()
}

#[test]
fn each_cause_is_found_with_its_store_and_the_stage_that_grew() {
    use ReadStage::{Confirm, Engine, Pool, ProposeWait, Unexplained};
    let scans = Store { scan_s: 0.04, ..HEALTHY };
    let rounds = Store { read_index_share: 0.5, ..HEALTHY };

    let cases: [(Store, &str, &[ReadStage]); 15] = [
        (Store { analyze_cores: 4.0, pool_s: 0.02, ..HEALTHY }, "large_range", &[Pool]),
        (Store { grpc_s: 0.007, ..HEALTHY }, "unknown", &[Unexplained]),
        (Store { keys_per_scan: 30e3, versions_per_scan: 31e3, ..scans }, "large_range", &[Engine]),
        (Store { versions_per_scan: 60e3, ..scans }, "many_revisions", &[Engine]),
        (Store { tombstones_per_scan: 80e3, ..scans }, "engine_tombstones", &[Engine]),
        (Store { cache_misses: 6e3, ..scans }, "engine_blocks", &[Engine]),
        (Store { compaction_bytes: 3e8, append_s: 0.03, ..scans }, "compaction", &[Engine]),
        (scans, "engine", &[Engine]),
        (Store { pool_s: 0.03, ..HEALTHY }, "store_queue", &[Pool]),
        (Store { propose_s: 0.04, ..rounds }, "poller_busy", &[ProposeWait]),
        (Store { confirm_s: 0.06, apply_wait_s: 0.07, ..rounds }, "apply_lag_replica", &[Confirm]),
        (Store { confirm_s: 0.03, ping_s: 0.03, ..rounds }, "quorum_network", &[Confirm]),
        (Store { confirm_s: 0.06, ..rounds }, "quorum_slow", &[Confirm]),
        (Store { flow_control_s: 0.2, ..HEALTHY }, "write_stall", &[]),
        (Store { lock_checks: 700.0, ..HEALTHY }, "lock_wait", &[]),
    ];
    for (store, kind, stages) in cases {
        let analysis = analyzed(&[&recording(store)]);
        assert_eq!(findings(&analysis), [(kind, FAULTY.to_owned())]);
        assert_eq!(grown(&analysis), stages, "{kind}");
    }
    assert_eq!(findings(&analyzed(&[&recording(HEALTHY)])), []);
}

#[test]
fn a_change_outside_the_stage_that_grew_is_no_cause() {
    // Leases expire more often, which costs microseconds, while scans lose 40 ms.
    let analysis =
        analyzed(&[&recording(Store { scan_s: 0.04, read_index_share: 0.2, ..HEALTHY })]);
    assert_eq!(findings(&analysis), [("engine", FAULTY.to_owned())]);
}

#[test]
fn the_stages_add_up_and_one_without_a_metric_is_unexplained() {
    let text = recording(Store { scan_s: 0.04, pool_s: 0.006, ..HEALTHY });
    let analysis = analyzed(&[&text]);
    let budget = &analysis.report().findings[0].read_budgets()[0];
    let main = budget.stages.iter().filter(|time| !time.stage.is_branch());
    assert_eq!(budget.requests, "coprocessor requests");
    assert!((main.map(|time| time.during).sum::<f64>() - budget.during).abs() < 1e-6);
    assert!((budget.stage(ReadStage::Engine).unwrap().during - 0.04).abs() < 1e-4);

    let partial = keep(&text, |line| !line.contains("coprocessor_request_handle"));
    assert_eq!(grown(&analyzed(&[&partial])), [ReadStage::Unexplained]);
}

#[test]
fn a_wait_that_other_tasks_have_too_never_exceeds_its_read() {
    // Long scans at a low priority multiply the pool's mean wait.
    let multiply = |line: &str| match line.rsplitn(3, ' ').collect::<Vec<_>>()[..] {
        [at, value, series] if series.contains("pool_schedule_wait_duration_sum") => {
            format!("{series} {} {at}\n", value.parse::<f64>().unwrap() * 10.0)
        }
        _ => format!("{line}\n"),
    };
    let text: String = recording(Store { pool_s: 0.03, ..HEALTHY }).lines().map(multiply).collect();

    let analysis = analyzed(&[&text]);
    let budgets = analysis.report().findings[0].read_budgets();
    let budget = budgets.iter().find(|own| own.requests == "point reads").unwrap();
    let main = budget.stages.iter().filter(|time| !time.stage.is_branch());
    assert!((main.map(|time| time.during).sum::<f64>() - budget.during).abs() < 1e-6);
    assert!(budget.stage(ReadStage::Unexplained).unwrap().during < 1e-9);
}

/// Half an hour of one store, whose rates change for seven minutes.
#[derive(Default)]
struct OneStore(String);

const RPC: &str = "grpc_msg_duration_seconds";
const SNAPSHOT: &str = "storage_engine_async_request_duration_seconds";
const POOL: &str = "yatp_pool_schedule_wait_duration";
const GETS: &str = "scheduler_processing_read_duration_seconds";

impl OneStore {
    /// Adds a counter with its increase per second before and during the fault.
    fn counter(&mut self, name: &str, labels: &str, [before, during]: [f64; 2]) {
        for at_s in (0..1_800_u64).step_by(15) {
            let faulty_s = at_s.clamp(1_020, 1_440) - 1_020;
            let total = before * (7_200 + at_s - faulty_s) as f64 + during * faulty_s as f64;
            let series = format!(r#"tikv_{name}{{{labels},job="tikv",instance="{FAULTY}"}}"#);
            writeln!(self.0, "{series} {total} {}", START_S + at_s).unwrap();
        }
    }

    /// Adds a histogram with its rate and its mean in seconds, each before and during the fault.
    fn timer(&mut self, name: &str, labels: &str, rates: [f64; 2], means_s: [f64; 2]) {
        self.counter(&format!("{name}_count"), labels, rates);
        self.counter(&format!("{name}_sum"), labels, [0, 1].map(|at| rates[at] * means_s[at]));
    }
}

#[test]
fn the_waits_between_the_slices_of_a_scan_belong_to_the_read_pool() {
    // A scan of 16 ms yields after every millisecond, and only its first wait has a label.
    let (rates, waits_s) = ([500.0; 2], [40e-6, 0.005]);
    let totals_s = waits_s.map(|wait_s| 16.0 * wait_s + 0.016);

    let mut store = OneStore::default();
    store.timer(POOL, r#"name="unified-read-pool""#, [8_000.0; 2], waits_s);
    for (kind, means_s) in [("schedule", waits_s), ("snapshot", [20e-6; 2])] {
        let labels = format!(r#"req="select",type="{kind}""#);
        store.timer("coprocessor_request_wait_seconds", &labels, rates, means_s);
    }
    store.timer("coprocessor_request_handle_seconds", r#"req="select""#, rates, [0.016; 2]);
    store.timer("coprocessor_request_duration_seconds", r#"req="select""#, rates, totals_s);
    store.timer(RPC, r#"type="coprocessor""#, rates, totals_s.map(|total_s| total_s + 100e-6));

    let analysis = analyzed(&[&store.0]);
    assert_eq!(findings(&analysis)[0].0, "store_queue");
    assert_eq!(grown(&analysis), [ReadStage::Pool]);
}

#[test]
fn a_second_wait_for_the_read_pool_after_a_read_index_is_explained() {
    let (rates, waits_s) = ([1_500.0; 2], [40e-6, 0.01]);

    let mut store = OneStore::default();
    store.timer(POOL, r#"name="unified-read-pool""#, [3_000.0; 2], waits_s);
    store.timer(RPC, r#"type="kv_get""#, rates, waits_s.map(|wait_s| 2.0 * wait_s + 0.001));
    store.timer(GETS, r#"type="get""#, rates, [100e-6; 2]);
    for kind in ["snapshot", "snapshot_read_index_confirm"] {
        store.timer(SNAPSHOT, &format!(r#"type="{kind}""#), rates, [800e-6; 2]);
    }

    assert_eq!(grown(&analyzed(&[&store.0])), [ReadStage::Pool]);
}

#[test]
fn the_engine_time_of_batched_gets_is_explained() {
    // During the fault most gets come in batches of eight, which one thread answers in turn.
    let (engine_s, wait_s) = (0.004, 0.006);
    let batch = r#"type="batch_get_command""#;

    let mut store = OneStore::default();
    store.timer(RPC, r#"type="kv_get""#, [2_000.0, 400.0], [250e-6, wait_s + engine_s]);
    let batched_s = [0.0, wait_s + 4.5 * engine_s];
    store.timer(RPC, r#"type="kv_batch_get_command""#, [0.0, 1_600.0], batched_s);
    store.timer(GETS, r#"type="get""#, [2_000.0, 400.0], [100e-6, engine_s]);
    store.timer("scheduler_command_duration_seconds", batch, [0.0, 200.0], [0.0, 8.0 * engine_s]);
    store.timer(POOL, r#"name="unified-read-pool""#, [2_000.0, 600.0], [40e-6, wait_s]);

    let analysis = analyzed(&[&store.0]);
    assert_eq!(grown(&analysis), [ReadStage::Engine]);
    let budget = &analysis.report().findings[0].read_budgets()[0];
    assert!(budget.stage(ReadStage::Unexplained).unwrap().during < 1e-4, "{budget:?}");
}

#[test]
fn a_counter_is_read_with_the_suffix_that_otlp_adds() {
    let text = recording(Store { tombstones_per_scan: 80e3, scan_s: 0.04, ..HEALTHY });
    let text = text.replace("rocksdb_perf{", "rocksdb_perf_total{");
    assert_eq!(findings(&analyzed(&[&text])), [("engine_tombstones", FAULTY.to_owned())]);
}
