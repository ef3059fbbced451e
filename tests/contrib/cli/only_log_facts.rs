//! A report on logs names no coincidence as a cause, and prints the figures that the log has.
//!
//! The inputs were written for this test, after the sources of etcd, TiDB, NATS and the API server.

use expect_test::expect;
use serde_json::{Value, json};

use crate::sandbox::Sandbox;
use crate::text::{flat, passage_with};

fn with_log(log: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write_text("m1.log", log);
    sandbox
}

fn printed(log: &str) -> String {
    with_log(log).stdout(&["slow", "m1.log"])
}

/// Returns the report without its line breaks and alignment.
fn slow(log: &str) -> String {
    flat(&printed(log))
}

fn first_finding(log: &str) -> Value {
    with_log(log).json(&["slow", "m1.log"])["findings"][0].take()
}

fn first_headline(log: &str) -> String {
    first_finding(log)["headline"].as_str().unwrap().to_owned()
}

fn stamp(second: f64) -> String {
    format!("2026-02-03T08:{:02}:{:09.6}Z", (second / 60.0) as u32, second % 60.0)
}

/// Returns a line of etcd.
fn line(second: f64, message: &str, mut fields: Value) -> String {
    let head = json!({ "level": "warn", "ts": stamp(second), "caller": "etcdserver/server.go:1", "msg": message });
    fields.as_object_mut().unwrap().extend(head.as_object().unwrap().clone());
    format!("{fields}\n")
}

/// Returns the trace of an operation that spent all its time in one step.
fn traced(operation: &str, detail: &str, step: &str, [start, end]: [f64; 2]) -> String {
    let took = format!("{}s", end - start);
    let steps = [format!("trace[1] '{step}'  (duration: {took})")];
    let fields = json!({ "detail": detail, "duration": took, "start": stamp(start), "end": stamp(end), "steps": steps });
    line(end, &format!("trace[1] {operation}"), fields)
}

fn read(period: [f64; 2]) -> String {
    let step = "agreement among raft nodes before linearized reading";
    traced("range", "{range_begin:/a; response_count:1; }", step, period)
}

fn warning(second: f64, took: &str, request: &str, response: &str) -> String {
    let prefix = if request.starts_with("key") { "read-only range " } else { "" };
    let fields = json!({ "took": took, "expected-duration": "100ms", "prefix": prefix, "request": request, "response": response });
    line(second, "apply request took too long", fields)
}

fn elected(second: f64) -> String {
    line(second, "raft.node: 1a2b3c4d5e6f7081 elected leader 8070605040302010 at term 9", json!({}))
}

#[test]
fn a_snapshot_explains_only_the_reads_that_waited_for_it() {
    let step = "applied index is now lower than readState.Index";
    let round = traced(
        "linearizableReadLoop",
        "{readStateIndex:90; appliedIndex:10; }",
        step,
        [10.0, 12.0],
    );
    let report = |at| {
        slow(&[round.clone(), read([10.0, 12.0]), line(at, "applied snapshot", json!({}))].concat())
    };

    assert!(report(11.9).contains("cause[snapshot_install]"));
    assert!(!report(10.1).contains("cause[") && !report(15.0).contains("cause["));
}

#[test]
fn an_election_explains_only_the_reads_that_it_covers() {
    assert!(slow(&(elected(14.5) + &read([10.0, 15.0]))).contains("cause[leader_change]"));
    assert!(!slow(&(elected(10.05) + &read([10.0, 15.0]))).contains("cause["));
}

#[test]
fn a_time_without_a_leader_lasts_until_the_election() {
    let member = |second, text| line(second, &format!("1a2b3c4d5e6f7081 {text}"), json!({}));
    let stepped_down = member(10.0, "stepped down to follower since quorum is not active");
    let dropped = member(14.0, "no leader at term 8; dropping index reading msg");
    expect!["m1 had no leader for 7.00 s"]
        .assert_eq(&first_headline(&[stepped_down, dropped, elected(17.0)].concat()));
}

#[test]
fn a_response_explains_only_the_time_that_its_size_can_take() {
    let report =
        |took| slow(&warning(20.0, took, "key:\"a\" ", "range_response_count:2000 size:40000"));
    assert!(report("300ms").contains("cause[large_range]"));
    assert!(!report("9s").contains("cause["));
}

#[test]
fn one_long_login_is_no_load_of_password_checks() {
    let log = |took| {
        warning(20.0, took, "header:<ID:1 > authenticate:<name:a >", "size:5")
            + &warning(20.0, took, "key:\"a\" ", "range_response_count:1 size:9")
    };
    assert!(slow(&log("200ms")).contains("cause[authentication]"));
    assert!(!slow(&log("9s")).contains("cause["));
}

#[test]
fn a_read_during_which_the_machine_slept_counts_once() {
    let stats = json!({
        "start time": stamp(10.0), "time spent": "2s", "response type": "/etcdserverpb.KV/Range",
        "response count": 1, "response size": 9, "request content": "key:\"/a\" ",
    });
    let report = slow(&(read([598.0, 600.0]) + &line(600.0, "request stats", stats)));
    assert!(report.contains(" 1 slow read "), "{report}");
}

#[test]
fn a_read_loop_of_nats_is_not_counted_beside_its_read() {
    let report = slow(
        "[7] 2026/02/03 08:00:05.000100 [WRN] Internal subscription on \"$JS.API.STREAM.INFO.a\" took too long: 2.5s\n\
         [7] 2026/02/03 08:00:05.000300 [WRN] 10.1.1.1:4000 - cid:3 - Readloop processing time: 2.5s\n",
    );
    assert!(report.contains(" 1 slow read "), "{report}");
}

const API_START: &str =
    "I0203 08:00:00.000000 1 options.go:1] external host was not specified, using 10.1.1.1\n";

#[test]
fn harmless_lines_of_the_api_server_are_no_causes() {
    let dial = |why| {
        format!(
            "{API_START}W0203 08:00:01.000000 1 logging.go:1] transport: Error while dialing: dial tcp 10.1.1.1:2379: {why}\n"
        )
    };
    assert!(slow(&dial("connect: connection refused")).contains("cause[store_unreachable]"));
    assert!(!slow(&dial("operation was canceled")).contains("cause["));

    let addon =
        "E0203 08:00:01.000000 1 available_controller.go:1] v1.a.io failed with: no response\n";
    let report = printed(&format!("{API_START}{addon}"));
    assert!(!report.contains("cause["), "{report}");
    expect!["note: the availability check of the extension API server for v1.a.io failed (1 line, m1.log:2); no request timed out then"].assert_eq(&passage_with(&report, "v1.a.io"));
}

#[test]
fn a_write_that_timed_out_explains_only_the_request_of_its_client() {
    let log = |client| {
        format!(
            "E0203 08:05:00.000000 1 writers.go:1] apiserver was unable to write a JSON response: write tcp 10.1.1.1:6443->10.1.1.7:5000: write: connection timed out\n\
             I0203 08:05:00.001000 1 trace.go:1] Trace[1]: \"List\" client:{client},url:/api/v1/pods (03-Feb-2026 08:00:00.001) (total time: 300000ms):\n"
        )
    };
    assert!(slow(&log("10.1.1.7")).contains("cause[slow_client]"));
    assert!(!slow(&log("10.1.1.70")).contains("cause["));
}

#[test]
fn a_wait_of_the_api_server_for_etcd_is_no_cause() {
    let finding = first_finding(
        "I0203 08:00:02.000000 1 trace.go:1] Trace[1]: \"GuaranteedUpdate etcd3\" type:*core.Pod (03-Feb-2026 08:00:00.000) (total time: 2000ms):\n\
         Trace[1]: ---\"Transaction committed\" 1999ms (08:00:02.000)\nTrace[1]: [2s] [2s] END\n",
    );
    assert_eq!([&finding["label"], &finding["wait_state"]], ["quorum_slow", "agreement"]);
    assert_eq!(finding["is_unexplained"], true);
}

fn plan(rows: &str, footer: &str) -> String {
    format!(
        "| id | estRows | actRows | task | access object | execution info | operator info | memory | disk |\n{rows}{footer}\n"
    )
}

#[test]
fn a_plan_gives_its_spill_its_scanned_rows_and_the_time_of_its_client() {
    let sort = |took| {
        format!("| Sort_1 | 9.00 | 9 | root | | time:{took}, loops:2 | a | 1 MB | 75.5 MB |\n")
    };
    expect!["note: plan: Sort_1 spilled 75.5 MB to disk"]
        .assert_eq(&passage_with(&printed(&plan(&sort("4s"), "")), "75.5 MB"));

    let report = printed(&plan(&sort("2ms"), "1 row in set (1 min 3.50 sec)"));
    assert!(report.contains("63.5 s"), "{report}");
    expect!["note: plan: its operators took only 2.00 ms; Sort_1 spilled 75.5 MB to disk"]
        .assert_eq(&passage_with(&report, "operators"));

    let scan = "| TableReader_2 | 1.00 | 1 | root | | time:3s, loops:2, cop_task: {num: 4, tot_proc: 9s} | data | 1 KB | N/A |\n\
                | └─TableFullScan_1 | 1.00 | 7000000 | cop[tikv] | table:alias | | none | N/A | N/A |\n";
    let report = slow(&plan(scan, ""));
    assert!(report.contains("7000000 keys scanned") && !report.contains("TABLE alias"), "{report}");
}

#[test]
fn a_failed_load_of_statistics_is_named() {
    let report = printed(
        "# Time: 2026-02-03T08:00:02.0Z\n# Txn_start_ts: 1\n# Query_time: 0.7\n# Compile_time: 0.69\n\
         # Optimize_time: 0.68\n# IsSyncStatsFailed: true\nselect 1;\n",
    );
    expect!["cause[planning]: the optimizer waited for table statistics to load"]
        .assert_eq(&passage_with(&report, "cause[planning]"));
    assert!(!report.contains("prepared"), "{report}");
}

#[test]
fn a_store_request_is_quoted_in_its_own_words_and_its_backoff_is_cited() {
    let report = printed(
        "[2026/02/03 08:00:02.000 +00:00] [INFO] [coprocessor.go:1] [\"[TIME_COP_PROCESS] resp_time:500ms txnStartTS:1 \
         region_id:4 store_addr:10.1.1.1:20160 backoff_ms:400 backoff_types:[txnLock] kv_process_ms:450\"]\n",
    );
    assert!(report.contains("\"kv_process_ms:450"), "{report}");
    expect!["--> m1.log:1 08:00:02.000: 400 ms of 850 ms: backoff (txnLock), region 4"]
        .assert_eq(&passage_with(&report, "(txnLock)"));
}
