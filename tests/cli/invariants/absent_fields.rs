//! A report claims no more after optional fields were removed from a log or a plan.

use std::collections::BTreeSet;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::matrix::items;
use crate::sandbox::Sandbox;

/// A log, in which `«…»` encloses what a version or a setting may omit.
fn log(rng: &mut StdRng, kind: u64) -> String {
    let keys: u64 = [7, 3_000, 900_000][rng.random_range(0..3)];
    let [work, wait] = [[1.8, 0.1], [0.1, 1.8], [0.1, 0.1]][rng.random_range(0..3)];
    match kind {
        0 => format!(
            "# Time: 2026-02-03T08:00:02.0Z\n# Txn_start_ts: 463000000000000001\n# Query_time: 2.0\n\
             «# Parse_time: 0.001\n»«# Process_time: {work} Wait_time: {wait} Get_snapshot_time: 0.001\n»\
             «# Process_keys: {keys} Total_keys: {keys}\n»«# Cop_proc_addr: 10.1.1.1:20160\n»select * from t;\n"
        ),
        1 => format!(
            "[2026/02/03 08:00:02.000 +00:00] [INFO] [tracker.rs:1] [slow-query] «[scan.processed={keys}] \
             [scan.total={keys}] »«[wait_time={wait}s] »[total_process_time={work}s] [total_lifetime=2s]« [region_id=4]»\n"
        ),
        2 => format!(
            "| id | estRows | actRows | task | access object | execution info | operator info |\n\
             | TableReader_2 | 1.00 | 1 | root | | time:2s, loops:2, cop_task: {{num: 1«, tot_proc: {work}s, tot_wait: {wait}s»}} | data |\n\
             | └─TableFullScan_1 | {keys} | «{keys}» | cop[tikv] | «table:t» | «scan_detail: {{total_process_keys: {keys}}}» | none |\n"
        ),
        _ => format!(
            r#"{{"level":"warn","ts":"2026-02-03T08:00:02.000Z","caller":"txn/util.go:1","msg":"apply request took too long","took":"2s","expected-duration":"100ms","prefix":"read-only range ","request":"«key:\"a\" »","response":"«range_response_count:{keys} »«size:{keys}0»"}}
"#
        ),
    }
}

fn with_parts(log: &str, mut is_kept: impl FnMut() -> bool) -> String {
    let parts = log.split(['«', '»']).enumerate();
    parts.filter(|(at, _)| at % 2 == 0 || is_kept()).map(|(_, part)| part).collect()
}

/// Returns the causes that a report names, and the counts of keys in its headlines.
fn claims(sandbox: &Sandbox, log: &str) -> BTreeSet<String> {
    sandbox.write_text("store.log", log);
    let report = sandbox.json(&["slow", "store.log"]);

    let mut claims = BTreeSet::new();
    for finding in items(&report["findings"]) {
        let headline = finding["headline"].as_str().unwrap();
        assert!(!headline.contains("few") && !headline.contains("itself"), "{headline}");
        if finding["confidence"] != "possible" {
            claims.insert(finding["cause"].to_string());
        }

        let words: Vec<&str> = headline.split(' ').collect();
        let counts = words.windows(2).filter(|pair| pair[1].starts_with("keys"));
        claims.extend(counts.map(|pair| pair[0].to_owned()));
    }
    claims
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn removing_optional_fields_adds_no_claim_long_test() {
    let (sandbox, mut rng) = (Sandbox::new(), StdRng::seed_from_u64(128));
    let mut lost = 0;
    for round in 0..48 {
        let log = log(&mut rng, round % 4);
        let whole = claims(&sandbox, &with_parts(&log, || true));

        for _ in 0..3 {
            let part = with_parts(&log, || rng.random_bool(0.5));
            let claimed = claims(&sandbox, &part);
            assert!(claimed.is_subset(&whole), "{claimed:?} instead of {whole:?} in\n{part}");
            lost += whole.len() - claimed.len();
        }
    }
    assert!(lost > 10, "the removed fields must matter");
}
