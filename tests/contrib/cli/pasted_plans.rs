//! A TiDB plan gives the same rows in each form in which people paste or export it.

use serde_json::Value;

use crate::sandbox::Sandbox;

const COP_TASK: &str = "time:902ms, loops:2, cop_task: {num: 1, max: 900ms, proc_keys: 700}, \
                        rpc_info:{Cop:{num_rpc:1, total_time:900ms}}";

/// Returns the cells of a plan whose request has these timers, in milliseconds.
fn plan(wait_ms: u64, suspended_ms: u64) -> Vec<[String; 7]> {
    let timers = format!(
        "tikv_task:{{time:90ms, loops:4}}, scan_detail: {{get_snapshot_time: 2ms}}, \
         time_detail: {{total_process_time: 190ms, \
         total_suspend_time: {suspended_ms}ms, total_wait_time: {wait_ms}ms, tikv_wall_time: 895ms}}"
    );
    let rows = [
        ["id", "estRows", "actRows", "task", "access object", "execution info", "operator info"],
        ["Limit_3", "5.00", "5", "root", "", "time:904ms, loops:2", "count:5"],
        ["└─TableReader_9", "5.00", "5", "root", "", COP_TASK, "data:TableFullScan_8"],
        ["  └─TableFullScan_8", "700.00", "700", "cop[tikv]", "table:hives", &timers, "keep order"],
    ];
    rows.map(|row| row.map(str::to_owned)).to_vec()
}

fn joined(rows: &[[String; 7]], [before, between, after]: [&str; 3]) -> String {
    rows.iter().map(|row| format!("{before}{}{after}\n", row.join(between))).collect()
}

fn table(rows: &[[String; 7]]) -> String {
    joined(rows, ["| ", " | ", " |"])
}

fn statement_rows(text: &str) -> Value {
    let sandbox = Sandbox::new();
    sandbox.write_text("plan.txt", text);
    sandbox.json(&["slow", "plan.txt"])["slow_operations"][0]["statement_rows"].clone()
}

#[test]
fn each_form_of_a_plan_has_the_rows_of_the_console_table() {
    let rows = plan(700, 0);
    let expected = statement_rows(&table(&rows));
    assert!(expected.to_string().contains("read_pool"), "{expected}");

    for form in [
        table(&rows).replace("└─", "??"),
        table(&rows).replace('\n', "\n\n"),
        joined(&rows, ["\"", "\",\"", "\""]),
        joined(&rows, ["\"", "\";\"", "\""]),
        joined(&rows, ["", "    ", ""]),
    ] {
        assert_eq!(statement_rows(&form), expected, "{form}");
    }
}

#[test]
fn suspended_time_counts_once_whether_or_not_the_wait_includes_it() {
    let [apart, included] = [plan(300, 400), plan(700, 400)].map(|rows| table(&rows));

    assert_eq!(statement_rows(&included), statement_rows(&apart));
}

#[test]
fn a_row_that_is_cut_off_is_not_time_in_tidb() {
    let text = table(&plan(700, 0));
    let sandbox = Sandbox::new();
    sandbox.write_text("plan.txt", &text[..text.find("proc_keys").unwrap()]);

    let output = sandbox.command(&["slow", "plan.txt"]).output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
    assert!(!stdout.contains("in TiDB") && stderr.contains("truncated"), "{stdout}{stderr}");
}
