//! The wording of the reports on logs and metrics, as golden files in `tests/cli/logs/`.
//!
//! `UPDATE_GOLDENFILES=1 cargo test --test cli log_reports::` rewrites them.

use std::fs;
use std::process::Output;

use serde_json::Value;

use crate::program;

const DIRECTORY: &str = "tests/cli/logs";

fn run(directory: &str, arguments: &str) -> Output {
    program::succeed(program::command(directory).args(arguments.split(' ')))
}

#[test]
fn reports_match_their_golden_files() {
    for (name, directory, arguments) in [
        ("etcd", "tracer/contrib/logs/tests/store_logs/3.6-slow-disk", "slow n1.log n2.log n3.log"),
        ("tidb", DIRECTORY, "slow tidb-slow.log"),
        ("tidb-by-digest", DIRECTORY, "slow tidb-slow.log --group-by digest --top 2"),
        ("tikv-metrics", DIRECTORY, "slow tikv-metrics.txt"),
    ] {
        let report = String::from_utf8(run(directory, arguments).stdout).unwrap();
        let golden = format!("{DIRECTORY}/{name}.golden");
        if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
            fs::write(&golden, &report).unwrap();
        }
        assert_eq!(report, fs::read_to_string(&golden).unwrap(), "{golden}");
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
