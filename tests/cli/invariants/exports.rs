//! Exports survive the attribute limit of a pipeline, and report damage.

use raftlens_tracer::format::Format;
use serde_json::{Value, json};

use super::matrix::{causes, items, services};
use crate::sandbox::Sandbox;

/// Calls `edit` on each member named `key`, at any depth.
fn edit_all(json: &mut Value, key: &str, edit: &dyn Fn(&mut Value)) {
    json.get_mut(key).into_iter().for_each(edit);
    match json {
        Value::Array(items) => items.iter_mut().for_each(|item| edit_all(item, key, edit)),
        Value::Object(members) => members.values_mut().for_each(|item| edit_all(item, key, edit)),
        _ => {}
    }
}

fn truncated(mut export: Value, bytes: usize) -> Value {
    edit_all(&mut export, "value", &|value| {
        if let Value::String(text) = value {
            *text = String::from_utf8_lossy(&text.as_bytes()[..bytes.min(text.len())]).into_owned();
        }
    });
    export
}

fn export(sandbox: &Sandbox, source: &str) -> Value {
    serde_json::from_str(&sandbox.stdout(&["convert", source, "--slow", "-f", "jaeger"])).unwrap()
}

fn report(sandbox: &Sandbox, export: &Value) -> Value {
    sandbox.write_text("export.json", &export.to_string());
    sandbox.json(&["slow", "export.json"])
}

fn is_damaged(report: &Value) -> bool {
    items(&report["gaps"]).iter().any(|gap| gap["kind"] == "damaged")
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn attributes_fit_2048_bytes_and_damage_is_a_gap_long_test() {
    let sandbox = Sandbox::new();
    sandbox.stdout(&["sim", "--inject", "disk_sync", "--seeds", "7", "-o", "."]);
    sandbox.write("services", &services(1), Format::OtlpProtobuf);

    let [mut reads, requests] =
        ["seed-7.otlp.jsonl", "services"].map(|name| export(&sandbox, name));
    for whole in [&reads, &requests] {
        assert!(truncated(whole.clone(), 2_048) == *whole);
        assert!(!is_damaged(&report(&sandbox, whole)));
        assert!(is_damaged(&report(&sandbox, &truncated(whole.clone(), 512))));
    }

    edit_all(&mut reads, "logs", &|events| *events = json!([]));
    assert!(is_damaged(&report(&sandbox, &reads)));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn one_trace_of_an_export_has_its_finding_medium_test() {
    let sandbox = Sandbox::new();
    sandbox.write("services", &services(1), Format::OtlpProtobuf);
    let whole = export(&sandbox, "services");

    let mut traces = items(&whole["data"]).iter();
    let one = traces.find(|trace| !trace.to_string().contains("stored.report")).unwrap();
    let [expected, found] = [&whole, &json!({ "data": [one] })].map(|part| report(&sandbox, part));
    assert_eq!(causes(&found["findings"]), causes(&expected["findings"]));
}

/// Release 9bce3396 stored a verdict only in the tags of the displayed span, and never split a payload.
#[test]
fn a_verdict_without_a_report_and_an_unsplit_payload_open_whole() {
    let old: Value =
        serde_json::from_str(include_str!("../exports/verdict-only.jaeger.json")).unwrap();
    let sandbox = Sandbox::new();

    let whole = report(&sandbox, &old);
    assert!(!is_damaged(&whole));
    assert_eq!(whole["findings"][0]["cause"], "disk_sync");
    assert!(is_damaged(&report(&sandbox, &truncated(old, 2_048))));
}
