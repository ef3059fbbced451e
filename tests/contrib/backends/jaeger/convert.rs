//! The reads of a script, sent by `convert --jaeger`, are found by the searches of the Jaeger UI.

use std::collections::BTreeSet;
use std::time::SystemTime;

use serde_json::Value;

use super::server::Jaeger;
use crate::context::{fault, json};
use crate::program;

/// The default lookback of the UI, in microseconds.
const HOUR_US: u128 = 3_600_000_000;

/// Returns the IDs of the traces that the UI finds in the last hour by one tag.
fn search(jaeger: &Jaeger, service: &str, key: &str, value: &str) -> BTreeSet<String> {
    let end = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_micros();
    let period = format!("start={}&end={end}", end - HOUR_US);
    let tags = format!("%7B%22{key}%22:%22{value}%22%7D");
    let path = format!("/api/traces?service={service}&limit=1500&{period}&tags={tags}");

    let response: Value = serde_json::from_slice(&jaeger.get(&path)).unwrap();
    let traces = response["data"].as_array().unwrap();
    traces.iter().map(|trace| trace["traceID"].as_str().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn reads_of_a_script_are_found_by_their_cause_and_by_having_failed() {
    let (jaeger, folder) = (Jaeger::start(), tempfile::tempdir().unwrap());
    let script = ["sim", "--script", "../../examples/incidents/hung_disk.sim", "-o"];
    program::succeed(program::command(".").args(script).arg(folder.path()));
    let file = folder.path().join("script.otlp.jsonl");
    let (file, url) = (file.to_str().unwrap(), jaeger.otlp_http());
    program::stdout(".", &["convert", file, "--jaeger", &url]);

    // The failed reads, as the file has them.
    let spans = crate::spans::read(file.as_ref()).spans;
    let failed = spans.iter().filter(|span| {
        let store = span.attribute("raft.store_id").and_then(|id| id.as_int());
        *span.name == *"async_snapshot" && store == Some(1) && span.text("error.type").is_some()
    });
    let failed = BTreeSet::from_iter(failed.map(|span| span.trace_id.to_string()[..8].to_owned()));
    assert!(!failed.is_empty());

    let found = search(&jaeger, "store-1", "otel.status_code", "ERROR");
    let prefixes = BTreeSet::from_iter(found.iter().map(|id| format!("{id:0>32}")[..8].to_owned()));
    assert!(failed.is_subset(&prefixes), "{failed:?} {prefixes:?}");

    // A read of that cause has the same explanation from Jaeger as from the file.
    let of_cause = search(&jaeger, "store-1", "cause", "disk_sync");
    let id = of_cause.iter().find(|id| id.get(..8).is_some_and(|it| failed.contains(it))).unwrap();
    let expected = json(&["explain", file, &id[..8]]);
    let read_back = json(&["explain", &format!("{}/trace/{id}", jaeger.ui().url)]);
    assert_eq!(fault(&read_back["reads"][0]), fault(&expected["reads"][0]));

    // A second send adds traces, and extends none.
    program::stdout(".", &["convert", file, "--jaeger", &url]);
    assert_eq!(search(&jaeger, "store-1", "otel.status_code", "ERROR").len(), 2 * found.len());
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn a_jaeger_that_keeps_fewer_traces_than_a_page_is_searched_whole() {
    let (jaeger, folder) = (Jaeger::start_with(&[], 100), tempfile::tempdir().unwrap());
    let start_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() - 100_000;
    let row = |id: u128| format!("{id:032x},{id:016x},shop,pay,{},5\n", start_ms + id * 1_000);
    let rows: String = (1..=90).map(row).collect();

    let header = "trace_id,span_id,service,name,start_time,duration_ms\n";
    std::fs::write(folder.path().join("spans.csv"), header.to_owned() + &rows).unwrap();
    program::stdout(folder.path(), &["convert", "spans.csv", "--jaeger", &jaeger.otlp_http()]);

    let report = json(&["slow", &format!("jaeger:{}?service=shop", jaeger.ui().url)]);
    assert_eq!(report["requests"], 90);
}
