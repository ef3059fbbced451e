//! Tests against ClickHouse's engine: raftlens reports its counts, and a database and a file give
//! the same findings. `make test-clickhouse` downloads the engine and runs them.

mod context;
mod coverage;
mod server;

use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;
use server::{ClickHouse, Kind};

/// 2026-09-21 14:00:00 UTC.
const BEGIN_S: u64 = 1_789_999_200;
const PERIOD: &str = "since=2026-09-21T14:00:00Z&until=2026-09-21T15:00:00Z";

fn raftlens(arguments: &[&str], variables: &[(&str, &str)]) -> Output {
    let mut command = Command::new(crate::program::PATH);
    command.args(arguments).envs(variables.iter().copied());
    command.output().unwrap()
}

fn succeed(arguments: &[&str]) -> String {
    let output = raftlens(arguments, &[]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn reasons(input: &str) -> Vec<Value> {
    let found: Value = serde_json::from_str(&succeed(&["slow", "--json", input])).unwrap();
    found["reasons"].as_array().unwrap().clone()
}

/// Inserts an hour of a ticket office's requests, with three spans each. Every 160th calls the slow
/// hall `opera`, and the visitor `v-77` always waits.
fn fill(server: &ClickHouse, requests: u32) {
    server.create();
    server.ask(&format!(
        "INSERT INTO otel_traces (Timestamp, TraceId, SpanId, ParentSpanId, SpanName, SpanKind, ServiceName,
            ResourceAttributes, SpanAttributes, Duration, StatusCode)
         WITH number AS id, id % 160 = 9 AS is_opera, id % 997 = 5 AS is_77,
            toUInt64(20000000 + sipHash64(id) % 9000000) AS own,
            own + if(is_opera, 400000000, 0) + if(is_77, 300000000, 0) AS whole,
            toInt64({BEGIN_S}000000000 + id * intDiv(3600000000000, {requests})) AS begin,
            arrayJoin([0, 1, 2]) AS depth
         SELECT fromUnixTimestamp64Nano(begin + depth * 1000000), lower(hex(sipHash128(id))),
            lower(hex(sipHash64(id, depth))), if(depth = 0, '', lower(hex(sipHash64(id, toUInt8(depth - 1))))),
            ['POST /tickets', 'GET', 'GET /seats'][depth + 1], ['Server', 'Client', 'Server'][depth + 1],
            ['office', 'office', 'halls'][depth + 1],
            {},
            {},
            whole - depth * 2000000, 'Unset'
         FROM numbers({requests})",
        server.attributes("'service.name', ['office', 'office', 'halls'][depth + 1]"),
        server.attributes(
            "'hall', if(depth = 2, if(is_opera, 'opera', concat('stage-', toString(id % 7))), ''),
             'visitor', if(depth = 0, if(is_77, 'v-77', concat('v-', toString(1000 + id % 9000))), '')"
        )
    ));
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn reasons_have_the_counts_of_all_requests() {
    let server = ClickHouse::start(Kind::Maps, &[]);
    fill(&server, 80_000);
    let input = server.input(PERIOD);
    let output = raftlens(&["slow", "--json", &input], &[]);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("preliminary, from ") && said.contains(" of 80000 requests: "), "{said}");
    let found: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(found["slow"], 580, "{found:#}");
    assert_eq!(found["requests"], 80_000);
    // A threshold among the slow requests is used unchanged.
    let above =
        server.ask("SELECT countIf(ParentSpanId = '' AND Duration >= 425e6) FROM otel_traces");
    let told = succeed(&["slow", "--threshold", "425ms", &input]);
    assert!(
        told.contains(" 425 ms ")
            && told.contains(&format!(" {}/", above.trim_matches(['[', ']']))),
        "{told}"
    );
    let reason = |what: &str| {
        let reasons = found["reasons"].as_array().unwrap();
        reasons.iter().find(|reason| reason["what"] == what).unwrap_or_else(|| panic!("{found:#}"))
    };
    let opera = reason("hall=opera");
    // 160 and 997 are coprime, so the two causes are independent.
    let both = server.ask(
        "SELECT countIf(number % 160 = 9), countIf(number % 997 = 5 AND number % 160 != 9) FROM numbers(80000)",
    );
    let [with, others]: [u64; 2] = serde_json::from_str(&both).unwrap();
    assert_eq!(with + others, 580);
    assert_eq!((&opera["slow_with"], &opera["others_with"]), (&with.into(), &0.into()));
    assert_eq!(opera["others"], 80_000 - 580);
    assert_eq!(reason("visitor=v-77")["others_with"], 0);
    // A prefix of the id is enough.
    let id = opera["traces"][0].as_str().unwrap();
    let story = succeed(&["explain", &input, &id[..10]]);
    assert!(story.contains(&id[..8]) && story.contains("halls GET /seats"), "{story}");
    // With a service filter, the requests are the calls to that service.
    let halls = reasons(
        &server.input("since=2026-09-21T14:00:00Z&until=2026-09-21T15:00:00Z&service=halls"),
    );
    assert_eq!((&halls[0]["what"], &halls[0]["slow_with"]), (&"hall=opera".into(), &with.into()));
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn a_file_with_the_same_traces_gives_the_same_reasons() {
    for kind in [Kind::Maps, Kind::Json] {
        let server = ClickHouse::start(kind, &[]);
        fill(&server, 4_000);
        let input = server.input(PERIOD);
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("traces.otlp.jsonl");
        let file = file.to_str().unwrap();
        succeed(&["convert", &input, "-o", file]);
        let [of_database, of_file] = [reasons(&input), reasons(file)];
        assert_eq!(of_database, of_file);
        assert_eq!(of_database[0]["what"], "hall=opera", "{of_database:#?}");
        for limit in [100, 1_000] {
            let sampled = reasons(&format!("{input}&limit={limit}&maxSpans=11000"));
            for field in ["kind", "what", "slow_with", "others_with", "changed"] {
                assert_eq!(sampled[0][field], of_file[0][field], "limit={limit}: {sampled:#?}");
            }
        }
    }
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn users_with_few_rights_are_served_and_passwords_are_never_said() {
    let guard = ["--user", "ann", "--password", "s3cret", "--frozen-settings"];
    let server = ClickHouse::start(Kind::Maps, &guard);
    fill(&server, 4_000);
    let input = server.input(PERIOD);
    let wrong = [("CLICKHOUSE_USER", "ann"), ("CLICKHOUSE_PASSWORD", "gue55")];
    let refused = raftlens(&["slow", &input], &wrong);
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("CLICKHOUSE_PASSWORD"), "{said}");
    assert!(!said.contains("gue55"), "{said}");
    let right = [("CLICKHOUSE_USER", "ann"), ("CLICKHOUSE_PASSWORD", "s3cret")];
    let output = raftlens(&["slow", &input], &right);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.contains("cannot set query limits"), "{said}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("hall=opera"));
    assert!(Path::new("../../docs/backends.md").exists());
}
