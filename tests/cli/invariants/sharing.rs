//! Reports, charts, pages and error messages hold no secrets and cannot control a terminal.

use raftlens_test_support::workload::{Fault, TENANT, Workload, text};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Status, TraceSet};

use crate::sandbox::Sandbox;

const SECRET: &str = "Zq7Lw2Xv9Kd4Hs8B";

/// Requests of which those of one tenant are slow.
fn traces() -> TraceSet {
    let fault = Fault::SlowTenant;
    Workload { seed: 3, requests: 120, services: 2, operations: 2, has_fan_out: false, fault }
        .traces()
}

/// The same, with the tenant known only by its bearer token, and secrets in other places.
fn traces_with_secrets() -> TraceSet {
    let mut traces = traces();
    traces.resources[1].attributes.push(text("db.url", &format!("mysql://app:{SECRET}@db/shop")));
    for span in &mut traces.spans {
        if let Some(tenant) = span.text(TENANT) {
            let header = format!("Bearer {SECRET}{tenant}");
            span.attributes = vec![text("http.request.header.authorization", &header)];
        } else {
            span.name = format!("GET /stock?api_key={SECRET}").into();
            span.status = Status::Error(format!("rejected Cookie: id={SECRET}").into());
            span.attributes
                .push(text("db.query.text", "SELECT * FROM users WHERE name = 'Quince'"));
        }
    }
    traces
}

/// Returns all text that the subcommands make of `input` for people and programs.
fn reports(sandbox: &Sandbox, options: &[&str]) -> Vec<(String, String)> {
    let commands: [&[&str]; 9] = [
        &["slow", "input"],
        &["slow", "input", "--json"],
        &["slow", "input", "-f", "folded"],
        &["explain", "input"],
        &["explain", "input", "--json"],
        &["diff", "plain", "input"],
        &["draw", "input", "-f", "svg"],
        &["draw", "input", "-f", "dot"],
        &["draw", "input", "-f", "mermaid"],
    ];
    let run = |command: &[&str]| (command.join(" "), sandbox.stdout(&[command, options].concat()));
    commands.into_iter().map(run).collect()
}

fn sandbox_with(input: &TraceSet) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write("plain", &traces(), Format::OtlpJsonLines);
    sandbox.write("input", input, Format::OtlpJsonLines);
    sandbox
}

fn page_text(sandbox: &Sandbox, arguments: &[&str]) -> String {
    serde_json::Value::from(sandbox.page(arguments)).to_string()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn secrets_are_redacted_unless_the_user_opts_out_medium_test() {
    let sandbox = sandbox_with(&traces_with_secrets());
    for (command, report) in reports(&sandbox, &[]) {
        assert!(!report.contains(SECRET) && report.contains("REDACTED"), "{command}: {report}");
    }
    assert!(!page_text(&sandbox, &["input"]).contains(SECRET));
    for (command, report) in reports(&sandbox, &["--no-redact"]) {
        assert!(!report.contains("REDACTED"), "{command}: {report}");
    }
    assert!(page_text(&sandbox, &["input", "--no-redact"]).contains(SECRET));
    let converted = sandbox.stdout(&["convert", "input"]);
    assert!(converted.contains(SECRET) && !converted.contains("REDACTED"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_slow_client_is_still_found_by_the_fingerprint_of_its_token_medium_test() {
    let sandbox = sandbox_with(&traces_with_secrets());
    let [plain, redacted] = ["plain", "input"].map(|input| sandbox.json(&["slow", input]));
    let is_token = |reason: &&serde_json::Value| {
        reason["what"].as_str().unwrap().starts_with("http.request.header.authorization=REDACTED-")
    };
    let reason = redacted["reasons"].as_array().unwrap().iter().find(is_token).unwrap();
    assert_eq!(reason["slow_with"], plain["reasons"][0]["slow_with"]);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn sql_literals_are_masked_on_request_medium_test() {
    let sandbox = sandbox_with(&traces_with_secrets());
    assert!(page_text(&sandbox, &["input"]).contains("'Quince'"));
    let masked = page_text(&sandbox, &["input", "--mask-sql"]);
    assert!(!masked.contains("Quince") && masked.contains("WHERE name = ?"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn error_messages_do_not_repeat_credentials_medium_test() {
    let sandbox = Sandbox::new();
    sandbox.write_text("broken", &format!("{{\"resourceSpans\": \"https://a/?token={SECRET}\"}}"));
    let url = format!("http://app:{SECRET}@127.0.0.1:1");
    let (jaeger, tempo) = (format!("jaeger:x{url}"), format!("tempo:{url}?limit=x"));
    let record =
        ["record", "--listen", "http=127.0.0.1:0", "--queue", "q", "--for", "1s", "--forward"];
    let header = format!("authorization: Basic {SECRET}==");
    for (arguments, headers) in [
        (vec!["slow", &url], ""),
        (vec!["slow", &jaeger], ""),
        (vec!["slow", &tempo], ""),
        (vec!["slow", "broken"], ""),
        (vec!["slow", "input", "--threshold", &url], ""),
        ([&record[..], &[&url]].concat(), ""),
        ([&record[..], &[&url["http://".len()..]]].concat(), ""),
        ([&record[..], &["http://127.0.0.1:1"]].concat(), &header),
    ] {
        let mut command = sandbox.command(&arguments);
        let output = command.env("OTEL_EXPORTER_OTLP_HEADERS", headers).output().unwrap();
        let message = String::from_utf8_lossy(&output.stderr).to_lowercase();
        assert!(!output.status.success(), "{arguments:?}");
        assert!(!message.contains(&SECRET.to_lowercase()), "{arguments:?}: {message}");
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn text_from_the_input_cannot_control_the_terminal_long_test() {
    let hostile = |name: &str| {
        format!("{name}\x1b]0;title\x07\u{9b}2J\r\nforged line{}", " padding".repeat(20_000))
    };
    let mut traces = traces();
    traces.resources[1].attributes[0] = text("service.name", &hostile("orders"));
    for span in &mut traces.spans {
        span.name = hostile(&span.name).into();
        if let Some(tenant) = span.text(TENANT) {
            span.attributes = vec![text("tenant\x1b[31m", &format!("{tenant}\nforged line"))];
        }
    }
    traces.spans.truncate(60);
    let sandbox = sandbox_with(&traces);
    for (command, report) in reports(&sandbox, &[]) {
        let control =
            report.chars().find(|character| character.is_control() && !"\n\t".contains(*character));
        assert_eq!(control, None, "{command}");
        let is_for_people = !command.contains("--json") && !command.contains("-f");
        for line in report.lines().filter(|_| is_for_people) {
            assert!(!line.starts_with("forged") && line.len() < 2_000, "{command}: {line:.100}");
        }
    }
    let output = sandbox.command(&["slow", "missing\x1b[2J\nraftlens: forged"]).output().unwrap();
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(!message.contains('\x1b') && !message.contains("\nraftlens"), "{message}");
}
