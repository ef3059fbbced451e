//! The budget of TiKV's reads, and the causes in its metrics.

use raftlens_analysis::analysis::Analysis;
use raftlens_analysis::analysis::figures::ReadStage;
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
