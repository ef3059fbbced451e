//! Each output gives a logged request its own verb and steps, and no date, peer or wait that its log lacks.

use std::fs;
use std::process::Command;

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::{Value, json};

use crate::text::{flat, passage_with};

/// The outputs of a subcommand, each without line breaks and alignment.
struct Output {
    report: String,
    /// The report as it was printed.
    printed: String,
    warnings: String,
    /// The file `out.svg`, if the options name it.
    picture: String,
}

fn run(arguments: &[&str], files: &[(&str, &str)]) -> Output {
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(crate::program::PATH);
    command.current_dir(&directory).args(arguments);
    for (name, text) in files {
        fs::write(directory.path().join(name), text).unwrap();
        command.arg(name);
    }

    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let words = |bytes: &[u8]| flat(&String::from_utf8_lossy(bytes));
    let picture = fs::read(directory.path().join("out.svg")).unwrap_or_default();
    Output {
        report: words(&output.stdout),
        printed: String::from_utf8_lossy(&output.stdout).into_owned(),
        warnings: words(&output.stderr),
        picture: words(&picture),
    }
}

fn first_finding(files: &[(&str, &str)]) -> Value {
    let mut report: Value = serde_json::from_str(&run(&["slow", "--json"], files).printed).unwrap();
    report["findings"][0].take()
}

/// Returns the text and the picture of every output that shows a request.
fn all_outputs(files: &[(&str, &str)]) -> String {
    let commands: [&[&str]; 5] = [
        &["slow", "--verbose", "--totals", "-o", "out.svg"],
        &["slow", "--picture", "call-flow", "-o", "out.svg"],
        &["slow", "--picture", "timeline", "-o", "out.svg"],
        &["explain", "-o", "out.svg"],
        &["draw", "-o", "out.svg"],
    ];
    let outputs = commands.map(|arguments| run(arguments, files));
    outputs.map(|output| format!("{} {}", output.report, output.picture)).join(" ")
}

/// Returns the first date with a year in a text.
fn full_date(text: &str) -> Option<&str> {
    let is_date = |word: &&str| {
        let digits: Vec<usize> = word.split('-').map(str::len).collect();
        digits == [4, 2, 2]
    };
    text.split(|letter: char| !letter.is_ascii_digit() && letter != '-').find(is_date)
}

fn statement(fields: &str, sql: &str) -> String {
    format!(
        "# Time: 2023-09-14T08:12:40.25Z\n# Txn_start_ts: 1\n# Query_time: 4.0\n# {fields}\n# Succ: true\n{sql};\n"
    )
}

fn http_line(day_and_time: &str, verb: &str) -> String {
    format!(
        "I{day_and_time}.250000 1 httplog.go:131] \"HTTP\" verb=\"{verb}\" URI=\"/api/v1/nodes\" \
         latency=\"3.2s\" userAgent=\"helm\" resp=200\n"
    )
}

const API_TRACE: &str = "\
I0914 08:12:40.250000 1 trace.go:205] Trace[1694679160]: \"Update\" url:/api/v1/nodes/w3 (14-Sep-2023 08:12:39.050) (total time: 1200ms):
Trace[1694679160]: ---\"Object stored in database\" 1190ms (08:12:40.240)
Trace[1694679160]: [1.2s] [1.2s] END
";

fn etcd_line(time: &str, message: &str) -> String {
    let ts = format!("2023-09-14T{time}Z");
    let record = json!({"level": "info", "ts": ts, "caller": "etcdserver/server.go:1",
        "msg": message, "local-member-id": "77aa01"});
    format!("{record}\n")
}

fn etcd_write() -> String {
    let record = json!({"level": "info", "ts": "2023-09-14T08:12:40.2Z",
        "caller": "traceutil/trace.go:171", "msg": "trace[5] put", "detail": "{key:/k; }",
        "duration": "700ms", "end": "2023-09-14T08:12:40.2Z",
        "steps": ["trace[5] 'process raft request'  (duration: 690ms)"], "step_count": 1});
    format!("{record}\n")
}

fn vault_line(method: &str) -> String {
    format!(
        "2023-09-14T08:12:40.250Z [INFO]  storage.raft: entering leader state: leader=\"Node at 10.2.0.1:8201 [Leader]\"\n\
         2023-09-14T08:30:00.250Z [DEBUG] core: completed_request: start_time=2023-09-14T08:29:58Z \
         duration=2100ms client_address=10.2.0.9:5000 status_code=200 request_path=/v1/kv/app \
         request_method={method}\n"
    )
}

#[test]
fn a_statement_is_a_read_or_a_write_by_its_verb_or_its_written_keys() {
    let cases = [
        ("Compile_time: 3.0", "-- from cron\n/* job 7 */ DELETE FROM carts", "TiDB writes 1"),
        ("Compile_time: 3.0", "alter table carts add index (owner)", "TiDB writes 1"),
        ("Prewrite_time: 3.0 Write_keys: 2", "execute add_cart", "TiDB writes 1"),
        ("Compile_time: 3.0", "(select 1) union (select 2)", "TiDB reads 1"),
        ("Compile_time: 3.0", "analyze table carts", "TiDB statements 1"),
    ];
    for (fields, sql, row) in cases {
        let report = run(&["slow"], &[("db.log", &statement(fields, sql))]).report;
        assert!(report.contains(row), "{sql}: {report}");
    }
}

#[test]
fn an_http_request_has_its_method_in_every_output() {
    for (log, method) in
        [(http_line("0914 08:12:40", "LIST"), "LIST"), (vault_line("LIST"), "LIST")]
    {
        let files = [("a.log", &*log)];
        assert!(run(&["slow"], &files).report.contains("1 slow read"), "{log}");

        let explained = run(&["explain", "-o", "out.svg"], &files);
        assert!(explained.report.contains(&format!("{method} on a ")), "{}", explained.report);
        assert!(explained.picture.contains(&format!(">{method}<")), "{log}");
    }
}

#[test]
fn the_call_of_a_client_is_not_raft_consensus() {
    let tidb =
        statement("Prewrite_time: 3.1 Commit_time: 0.7 Write_keys: 4", "update carts set n = 1");
    for log in [&tidb, API_TRACE] {
        let outputs = all_outputs(&[("a.log", log)]);
        assert!(
            outputs.contains("storage call") && !outputs.contains("Raft consensus"),
            "{outputs}"
        );

        let json = run(&["slow", "--json"], &[("a.log", log)]).report;
        assert!(json.contains("storage call from a") && !json.contains("Raft consensus"), "{json}");
    }

    // etcd does run Raft.
    assert!(all_outputs(&[("a.log", &etcd_write())]).contains("Raft consensus on a"));
}

#[test]
fn a_request_without_steps_waited_for_nothing_in_particular() {
    let log = vault_line("PUT");
    let files = [("v1.log", &*log)];
    let finding = first_finding(&files);
    assert!(finding["is_unexplained"] == true && finding["wait_state"].is_null(), "{finding:#}");
    expect!["requests were slow, and the log does not show why"]
        .assert_eq(finding["headline"].as_str().unwrap());

    let picture = run(&["explain", "-o", "out.svg"], &files).picture;
    assert!(picture.contains("waited 2.10 s") && !picture.contains("quorum"), "{picture}");
}

#[test]
fn no_output_has_a_year_that_the_log_lacks() {
    let klog = http_line("0914 23:59:58", "GET") + &http_line("0915 00:00:09", "PUT");
    let syslog = "Sep 14 23:59:58 cp1 etcd[88]: read-only range request \"key:\\\"/k\\\" \" with \
                  result \"range_response_count:1 size:9\" took too long (1.4s) to execute\n";
    for (log, warning) in [
        (
            &*klog,
            expect![
                "raftlens: warning: a.log: the timestamps have no year; the current one is assumed for --since, JSON, and comparisons with other inputs"
            ],
        ),
        (
            syslog,
            expect![
                "raftlens: warning: a.log: the timestamps have no year; the current one is assumed for --since, JSON, and comparisons with other inputs"
            ],
        ),
    ] {
        let files = [("a.log", log)];
        let outputs = all_outputs(&files);
        assert_eq!(full_date(&outputs), None, "{outputs}");
        assert!(outputs.contains("09-14 23:59:5"), "{outputs}");
        warning.assert_eq(&run(&["slow"], &files).warnings);
    }
}

#[test]
fn one_line_with_a_year_dates_its_log() {
    let log = http_line("0914 08:12:30", "GET") + API_TRACE;
    let output = run(&["slow"], &[("a.log", &log)]);
    assert!(output.report.contains("2023-09-14 08:12:27-08:12:40 UTC"), "{}", output.report);
    assert!(!output.warnings.contains("year"), "{}", output.warnings);
}

#[test]
fn no_output_has_a_date_if_the_log_has_no_timestamps() {
    let log = "etcdserver: read-only range request \"key:\\\"/k\\\" \" with result \
               \"range_response_count:1 size:9\" took too long (1.4s) to execute\n";
    let outputs = all_outputs(&[("a.log", log)]);
    assert!(outputs.contains("1 slow read"), "{outputs}");
    assert_eq!(full_date(&outputs), None, "{outputs}");
}

#[test]
fn the_id_of_a_trace_is_no_time() {
    let stream = API_TRACE.replace("1694679160", "999999999").replace("nodes/w3", "nodes/w3/proxy");
    let report = run(&["slow", "--verbose"], &[("a.log", &stream)]).report;
    assert!(report.contains("2023-09-14") && !report.contains("2001-"), "{report}");
}

#[test]
fn a_cluster_of_one_is_told_nothing_about_peers() {
    let alone = etcd_line("08:00:00.1", "started as single-node; fast-forwarding election ticks");
    let Output { report, printed, .. } = run(&["slow"], &[("n1.log", &(alone + &etcd_write()))]);
    expect!["n1 waited for Raft consensus, and the log does not show why"]
        .assert_eq(&lines_with(&printed, "n1 waited"));
    for words in ["quorum_network", "other members", "the leader"] {
        assert!(!report.contains(words), "{words}: {report}");
    }
}

#[test]
fn the_cited_steps_of_a_statement_are_drawn_once() {
    let log = statement("Compile_time: 2.2\n# Wait_TS: 1.5", "select * from carts");
    let picture = run(&["explain", "-o", "out.svg"], &[("db.log", &log)]).picture;
    assert!(picture.contains("get timestamp"), "{picture}");
    assert!(!picture.contains("not waited for") && !picture.contains("of 4.00 s: "), "{picture}");
}

#[test]
fn the_rows_of_operations_reconcile_with_the_number_of_requests() {
    // One apply follows the write closely, and the other comes an hour later.
    let apply = |time| {
        let message =
            "request \"put:<key:/j>\" with result \"size:5\" took too long (300ms) to execute";
        etcd_line(time, message)
    };
    let log = etcd_write() + &apply("08:12:44.5") + &apply("09:12:44.5");

    let Output { report, printed, .. } = run(&["slow"], &[("n1.log", &log)]);
    expect!["not counted as requests: 1 of the applies, which may be parts of others"]
        .assert_eq(&passage_with(&printed, "requests:"));
    for words in ["2 slow requests", "etcd writes 1", "etcd applies 2"] {
        assert!(report.contains(words), "{words}: {report}");
    }
}

#[test]
fn a_dump_without_the_total_has_a_count_and_no_share() {
    let rejected = "tikv_raftstore_local_read_reject_total{reason=\"lease_expire\"} 250\n";
    let whole = format!("{rejected}tikv_raftstore_local_read_executed_requests 750\n");
    for (dump, figure) in [(rejected, "lease_expire: 250"), (&whole, "lease_expire: 25%")] {
        let report = run(&["slow"], &[("kv.txt", dump)]).report;
        assert!(report.contains(figure), "{report}");
    }
}

#[test]
fn a_leader_that_wins_its_own_election_is_not_replaced() {
    let headline = |winner: &str| {
        let failure = json!({"level": "warn", "ts": "2023-09-14T08:12:43.1Z",
            "caller": "etcdserver/util.go:170", "msg": "apply request took too long", "took": "3s",
            "prefix": "read-only range ", "request": "key:\"/k\" ", "response": "",
            "error": "etcdserver: leader changed"});
        let log = etcd_line("08:00:00", "raft.node: 77aa01 elected leader 88bb02 at term 2")
            + &etcd_line("08:12:40.5", "raft.node: 77aa01 lost leader 88bb02 at term 3")
            + &etcd_line(
                "08:12:43",
                &format!("raft.node: 77aa01 elected leader {winner} at term 4"),
            )
            + &format!("{failure}\n");
        first_finding(&[("a.log", &log)])["headline"].as_str().unwrap().to_owned()
    };

    expect!["the leader, 88bb02, lost its leadership and was elected again"]
        .assert_eq(&headline("88bb02"));
    expect!["the leader, 88bb02, was lost and another was elected"].assert_eq(&headline("99cc03"));
}

#[test]
fn a_dump_names_only_the_programs_that_it_has() {
    let section = |container: &str, lines: &str| {
        format!("==== START logs for container {container} of pod a/{container}-1 ====\n{lines}")
    };
    let deprecation = "Flag --old has been deprecated, and will be removed in a later version.\n\
        I0914 08:12:30.000000 1 server.go:557] external host was not specified, using 10.0.0.1\n";
    let java = "[2023-09-14 08:12:33,965] [INFO] [] [Starter.java:48] [started] [port=80]\n";
    let dump =
        section("kube-apiserver", &format!("{deprecation}{API_TRACE}")) + &section("shop", java);

    let report = run(&["slow"], &[("minikube-apiserver.log", &dump)]).report;
    assert!(report.starts_with("1 kube-apiserver node 2023-09-14"), "{report}");
}

#[test]
fn a_finding_on_events_does_not_deny_an_earlier_slow_request() {
    let log = "\
2023-09-14 08:01:00.500000 W | etcdserver: apply entries took too long [620ms for 3 entries]
2023-09-14 08:09:00.000000 I | raft: 77aa0177aa0177aa became follower at term 9
2023-09-14 08:09:00.000200 I | raft: raft.node: 77aa0177aa0177aa lost leader 88bb0288bb0288bb at term 9
2023-09-14 08:09:00.004000 I | raft: raft.node: 77aa0177aa0177aa elected leader 99cc0399cc0399cc at term 9
2023-09-14 08:09:06.000000 W | etcdserver: timed out waiting for read index response
";
    let Output { report, printed, picture, .. } =
        run(&["explain", "-o", "out.svg"], &[("etcd.log", log)]);
    let remark = lines_with(&printed, "logged request");
    expect!["no logged request belongs to the first finding"].assert_eq(&remark);
    assert!(picture.contains("logged request"), "{picture}");
    for output in [report, picture] {
        assert!(!output.contains("no slow request"), "{output}");
    }
}

#[test]
fn the_time_before_a_storage_call_is_not_that_call() {
    let report = |step| {
        let log = API_TRACE.replace("Object stored in database", step);
        run(&["slow"], &[("api.log", &log)]).report
    };

    for step in ["Object stored in database", "About to write a response"] {
        assert!(report(step).contains("storage call"), "{}", report(step));
    }
    for step in ["About to List from storage", "About to delete object from database"] {
        assert!(!report(step).contains("storage call"), "{}", report(step));
    }
}
