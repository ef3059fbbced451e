//! The rows of TiDB's statements: their times, and that the report, `explain`, the JSON and the map tell the same.
//!
//! The plans were written for this test after the formats of versions 4 to 8, and their rows computed by hand.

use raftlens_analysis::internal::results::StatementTimes;
use serde_json::Value;

use crate::program;

/// An operator: its id with its indentation, its task, and its execution details.
type Operator<'a> = (&'a str, &'a str, &'a str);

const ROOT: &str = "root";
const COP: &str = "cop[tikv]";

fn plan(operators: &[Operator<'_>]) -> String {
    let row =
        |(id, task, info): &Operator<'_>| format!("| {id} | 1.00 | 1 | {task} | {info} | |\n");
    let rows: String = operators.iter().map(row).collect();
    format!("| id | estRows | actRows | task | execution info | operator info |\n{rows}")
}

/// Returns a record of the slow log with some lines of fields.
fn record(fields: &str) -> String {
    format!(
        "# Time: 2024-03-05T10:00:00.5Z\n# Digest: ab\n{fields}\n# Succ: true\nselect * from bins;\n"
    )
}

/// Runs a command on an input. Returns its output, and then the file `map.svg` if it wrote that.
fn run(command: &str, input: &str, options: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("input.txt"), input).unwrap();
    let output = program::command(directory.path())
        .args([command, "input.txt"])
        .args(options)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let picture = std::fs::read_to_string(directory.path().join("map.svg")).unwrap_or_default();
    String::from_utf8(output.stdout).unwrap() + &picture
}

/// Checks the rows in milliseconds and the cause, and that `explain` has the same rows. Returns the report.
#[track_caller]
fn check(input: &str, rows_ms: &[(&str, u64)], cause: &str) -> Value {
    let report: Value = serde_json::from_str(&run("slow", input, &["--json"])).unwrap();
    let rows = &report["slow_operations"][0]["statement_rows"];
    let times_ns =
        rows.as_array().unwrap().iter().map(|row| (&row["row"], row["time_ns"].as_u64().unwrap()));

    let rounded =
        times_ns.clone().map(|(row, ns)| (row.as_str().unwrap(), (ns + 500_000) / 1_000_000));
    assert_eq!(Vec::from_iter(rounded.filter(|(_, ms)| *ms > 0)), rows_ms);
    assert_eq!(times_ns.map(|(_, ns)| ns).sum::<u64>(), report["slow_operations"][0]["max_ns"]);
    assert_eq!(report["findings"][0]["cause"], cause, "{}", report["findings"][0]["headline"]);

    let explained: Value = serde_json::from_str(&run("explain", input, &["--json"])).unwrap();
    assert_eq!(&explained["reads"][0]["statement_rows"], rows);
    report
}

fn is_scaled(report: &Value) -> bool {
    let rows = report["slow_operations"][0]["statement_rows"].as_array().unwrap();
    rows.iter().any(|row| row["is_scaled"] == true)
}

const READER: &str = "time:200ms, loops:2, cop_task: {num: 1, max: 180ms, tot_proc: 130ms, tot_wait: 25ms}, \
    rpc_info:{Cop:{num_rpc:1, total_time:180ms}}, backoff{regionMiss: 14ms}";
const SELECTION: &str = "tikv_task:{time:125ms, loops:9}, scan_detail: {total_process_keys: 9000, \
    get_snapshot_time: 5ms, rocksdb: {block: {}}}, time_detail: {total_process_time: 130ms, \
    total_suspend_time: 7ms, total_wait_time: 25ms, total_kv_read_wall_time: 40ms, \
    tikv_grpc_process_time: 1ms, tikv_grpc_wait_time: 2ms, tikv_wall_time: 169ms}";

fn plan_with_every_timer() -> String {
    plan(&[
        ("TableReader_7", ROOT, READER),
        ("└─Selection_6", COP, SELECTION),
        ("  └─TableFullScan_5", COP, "tikv_task:{time:40ms, loops:9}"),
    ])
}

#[test]
fn each_timer_of_a_coprocessor_read_has_its_row() {
    let rows = [
        ("backoff", 14),
        ("network", 11),
        ("grpc", 3),
        ("read_pool", 27),
        ("async_snapshot", 5),
        ("engine_read", 40),
        ("computing", 90),
        ("not_itemized", 4),
        ("in_tidb", 6),
    ];
    let report = check(&plan_with_every_timer(), &rows, "computing");

    assert!(!is_scaled(&report));
    assert_eq!(report["findings"][0]["headline"], "slow plan operator Selection_6 on TiKV");
}

#[test]
fn the_report_explain_and_the_map_have_the_same_rows() {
    let input = plan_with_every_timer();
    let rows = [
        ("backoff", "14.0 ms"),
        ("network", "11.0 ms"),
        ("gRPC", "3.00 ms"),
        ("read pool", "27.0 ms"),
        ("async_snapshot", "5.00 ms"),
        ("engine read", "40.0 ms"),
        ("computing", "90.0 ms"),
        ("not itemized", "4.00 ms"),
        ("in TiDB", "6.00 ms"),
    ];

    for command in ["slow", "explain"] {
        let text = run(command, &input, &[]);
        let places = rows.map(|(name, time)| text.find(&format!("{time}  {name}")).expect(&text));
        assert!(places.is_sorted(), "{text}");
    }
    for map in [
        run("draw", &input, &["-o", "map.svg"]),
        run("slow", &input, &["--picture", "call-flow", "-o", "map.svg"]),
    ] {
        for texts in [rows.map(|(name, _)| name), rows.map(|(_, time)| time)] {
            let places = texts.map(|text| map.find(&format!(">{text}</text>")).expect(text));
            assert!(places.is_sorted(), "{texts:?}");
        }
    }
}

#[test]
fn the_backoff_of_a_get_needs_no_finished_request() {
    let info = "time:40.2s, loops:1, regionMiss_backoff:{num:31, total_time:2010 ms},\
        tikvRPC_backoff:{num:20, total_time:38s}";
    let rows = [("backoff", 40_010), ("not_itemized", 190)];
    check(&plan(&[("Point_Get_1", ROOT, info)]), &rows, "store_unreachable");
}

#[test]
fn the_processing_of_a_get_is_its_engine_read() {
    let timers = "total_process_time: 60ms, total_wait_time: 30ms, total_kv_read_wall_time: 90ms, tikv_wall_time: 90ms";
    let rows = [
        ("network", 8),
        ("read_pool", 20),
        ("async_snapshot", 10),
        ("engine_read", 60),
        ("in_tidb", 2),
    ];

    // Older versions have no group around the timers.
    for timers in [format!("time_detail: {{{timers}}}"), timers.to_owned()] {
        let info = format!(
            "time:100ms, loops:2, Get:{{num_rpc:1, total_time:98ms}}, scan_detail: {{get_snapshot_time: 10ms}}, {timers}"
        );
        check(&plan(&[("Point_Get_1", ROOT, &info)]), &rows, "engine");
    }
}

#[test]
fn the_verdict_lies_in_the_largest_row_and_not_in_the_longest_step() {
    let info = "time:1s, loops:2, BatchGet:{num_rpc:1, total_time:1s}, time_detail: {total_suspend_time: 300ms, \
        total_wait_time: 300ms, tikv_wall_time: 600ms}, scan_detail: {get_snapshot_time: 9µs}";
    let rows = [("network", 400), ("read_pool", 600)];
    check(&plan(&[("Batch_Point_Get_1", ROOT, info)]), &rows, "store_queue");
}

#[test]
fn parallel_requests_and_operators_are_scaled() {
    let side = |time: &str, process: &str, wait: &str, all: &str| {
        format!(
            "{time}, loops:3, cop_task: {{num: 9}}, rpc_info:{{Cop:{{num_rpc:9, total_time:{all}}}}}, \
             scan_detail: {{get_snapshot_time: 1µs}}, time_detail: {{total_process_time: {process}, \
             total_wait_time: {wait}, total_kv_read_wall_time: {process}, tikv_wall_time: {all}}}"
        )
    };
    let input = plan(&[
        ("Sort_3", ROOT, "time:1.1s, loops:2"),
        ("└─IndexLookUp_7", ROOT, "time:1s, loops:2, index_task: {total_time: 1s}"),
        ("  ├─IndexRangeScan_5(Build)", COP, &side("time:1s", "2s", "0s", "2s")),
        ("  └─TableRowIDScan_6(Probe)", COP, &side("total_time:4s", "1s", "7s", "8s")),
    ]);
    let report =
        check(&input, &[("read_pool", 700), ("engine_read", 300), ("in_tidb", 100)], "store_queue");

    assert!(is_scaled(&report));
    for output in [
        run("slow", &input, &[]),
        run("explain", &input, &[]),
        run("draw", &input, &["-o", "map.svg"]),
    ] {
        // A picture wraps the note after its first sentence at the earliest.
        let opening = StatementTimes::SCALED.split([',', '.', ';', ':']).next().unwrap();
        assert!(output.contains(opening), "{output}");
    }
}

#[test]
fn many_small_readers_are_not_the_time_of_tidb() {
    let info =
        "time:10ms, loops:2, Get:{num_rpc:1, total_time:10ms}, time_detail: {tikv_wall_time: 1ms}";
    let mut operators = vec![("Union_1", ROOT, "time:3s, loops:2")];
    operators.extend([("├─Point_Get_2", ROOT, info); 300]);
    check(&plan(&operators), &[("network", 2_700), ("not_itemized", 300)], "network");
}

#[test]
fn what_an_old_version_does_not_divide_is_one_row() {
    let reader = "time:1s, loops:2, cop_task: {num: 2, max: 600ms, tot_proc: 200ms, tot_wait: 700ms, rpc_time: 990ms}";
    let input = plan(&[
        ("TableReader_7", ROOT, reader),
        (
            "└─TableFullScan_5",
            COP,
            "tikv_task:{proc max:110ms, min:80ms, p80:110ms, p95:110ms, iters:9, tasks:2}",
        ),
    ]);
    let report = check(&input, &[("not_itemized", 990), ("in_tidb", 10)], "store_queue");

    let row = &report["slow_operations"][0]["statement_rows"][0];
    assert_eq!(row["largest_step"], "read pool or async_snapshot");
}

#[test]
fn the_tasks_of_the_operators_divide_the_processing_before_time_detail() {
    let input = plan(&[
        (
            "TableReader_7",
            ROOT,
            "time:1s, loops:2, cop_task: {num: 4, tot_proc: 950ms, rpc_time: 1s}",
        ),
        ("└─TopN_6", COP, "tikv_task:{proc max:300ms, avg: 200ms, iters:9, tasks:4}"),
        ("  └─TableFullScan_5", COP, "tikv_task:{proc max:90ms, avg: 50ms, iters:9, tasks:4}"),
    ]);
    check(&input, &[("engine_read", 200), ("computing", 600), ("not_itemized", 200)], "computing");
}

#[test]
fn the_rest_of_a_record_is_in_tidb_only_if_its_requests_are_measured() {
    let measured = record(
        "# Query_time: 10\n# Cop_time: 2 Process_time: 24\n# Num_cop_tasks: 90\n# KV_total: 30",
    );
    assert!(is_scaled(&check(
        &measured,
        &[("not_itemized", 2_000), ("in_tidb", 8_000)],
        "unknown"
    )));

    let unmeasured = record("# Query_time: 10\n# Compile_time: 1");
    check(&unmeasured, &[("not_itemized", 9_000), ("in_tidb", 1_000)], "unknown");
}

#[test]
fn a_record_keeps_its_own_steps_beside_those_of_its_plan() {
    // The table `slow_query` has the plan as text.
    let operators = [
        "id\ttask\texecution info",
        "SelectLock_3\troot\ttime:2s, loops:2, lock_keys: {time:900ms, region:1, keys:4}",
        "└─Batch_Point_Get_2\troot\ttime:1.1s, loops:2, BatchGet:{num_rpc:1, total_time:1.1s}, tikv_wall_time: 100ms",
    ];
    let input = format!(
        "Time,Query_time,Compile_time,LockKeys_time,KV_total,Digest,Plan,Query\n\
         2024-03-05 10:00:00.5,2.3,0.3,0.9,2,ab,\"{}\",select * from bins for update\n",
        operators.join("\n")
    );
    let rows =
        [("network", 1_000), ("not_itemized", 100), ("locks_and_commit", 900), ("in_tidb", 300)];
    assert!(!is_scaled(&check(&input, &rows, "network")));
}

#[test]
fn a_statement_under_pessimistic_locks_is_not_told_to_use_them() {
    let input =
        record("# Query_time: 3\n# Exec_retry_time: 2.9 Exec_retry_count: 40\n# KV_total: 0");
    let report = check(&input, &[("locks_and_commit", 2_900), ("in_tidb", 100)], "write_conflict");

    let help = report["findings"][0]["help"].to_string();
    assert!(help.contains("reduce contention") && !help.contains("use pessimistic"), "{help}");
}

#[test]
fn absurd_timers_still_add_up_to_the_statement() {
    let huge = "99999999999999999999";
    let details = format!("{{total:1s, commit_log: {huge}s, apply_batch_wait: {huge}s}}");
    let input = record(&format!(
        "# Query_time: 3\n# Cop_time: 2 Wait_time: {huge} Process_time: {huge}\n\
         # Prewrite_time: 1 Slowest_prewrite_rpc_detail: {details}"
    ));
    check(&input, &[("not_itemized", 2_000), ("locks_and_commit", 1_000)], "store_queue");
}

#[test]
fn a_decoded_plan_is_read_from_the_table_around_it() {
    let input = "+------+\n| \tid\ttask\testRows\toperator info\tactRows\texecution info\tmemory\tdisk\n\
        \tPoint_Get_1\troot\t1\ttable:bins\t1\ttime:2s, loops:1, txnLockFast_backoff:{num:9, total_time:2s}\tN/A\tN/A |\n\
        +------+\n";
    check(input, &[("backoff", 2_000)], "lock_wait");
}
