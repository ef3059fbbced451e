//! The wording of the reports on logs and metrics, as snapshots in `tests/cli/logs/`.

use std::process::Output;

use serde_json::Value;

use crate::program;
use raftlens_test_support::snapshot::assert_snapshot;

const DIRECTORY: &str = "../cli/logs";

fn run(directory: &str, arguments: &str) -> Output {
    program::succeed(program::command(directory).args(arguments.split(' ')))
}

#[test]
fn reports_match_their_snapshots() {
    for (name, directory, arguments) in [
        (
            "etcd",
            "../../tracer/contrib/logs/tests/store_logs/3.6-slow-disk",
            "slow n1.log n2.log n3.log",
        ),
        ("tidb", DIRECTORY, "slow tidb-slow.log"),
        ("tidb-by-digest", DIRECTORY, "slow tidb-slow.log --group-by digest --top 2"),
        ("tikv-metrics", DIRECTORY, "slow tikv-metrics.txt"),
    ] {
        let report = String::from_utf8(run(directory, arguments).stdout).unwrap();
        assert_snapshot(format!("{DIRECTORY}/{name}.golden"), &report);
    }
}

#[test]
fn json_has_confidence_and_digests() {
    let json =
        |arguments| serde_json::from_slice::<Value>(&run(DIRECTORY, arguments).stdout).unwrap();
    let report = json("slow tidb-slow.log --json");
    assert_eq!(report["groups"][0]["confidence"], "confirmed");
    assert_eq!(report["log_findings"][0]["evidence"][0]["line"], 43);
    let groups = &json("slow tidb-slow.log --json --group-by digest")["groups"];
    assert_eq!([&groups[0]["count"], &groups[1]["count"]], [6, 2]);
    assert_eq!(groups[1]["statement"], "SELECT COUNT(*) FROM loans WHERE reader = ?");
}

#[test]
fn the_chart_has_the_branches_of_the_metrics() {
    let output = run(DIRECTORY, "draw tikv-metrics.txt --chart async_snapshot -o -");
    let chart = String::from_utf8(output.stdout).unwrap();
    assert!(chart.contains("9000 reads") && chart.contains("lease_expire"), "{chart}");
}
