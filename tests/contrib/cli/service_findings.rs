//! The text and the pictures of findings on services, profiles and `tracing` logs.

use std::fs;

use expect_test::expect;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program::stdout_of_line;
use raftlens_test_support::svg::accented;

const START_US: u64 = 1_780_000_000_000_000;

/// Returns a directory with one file `in`.
fn input(text: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("in"), text).unwrap();
    directory
}

/// Returns a Zipkin span. The first of a trace is the parent of the second, and so on.
fn span(
    (trace, id): (u64, u64),
    (service, name): (&str, &str),
    (start_us, duration_us): (u64, u64),
    tenant: &str,
) -> Value {
    json!({
        "traceId": format!("{:016x}", trace + 1), "id": format!("{id:016x}"),
        "parentId": (id > 1).then(|| format!("{:016x}", id - 1)),
        "name": name, "timestamp": START_US + start_us, "duration": duration_us,
        "localEndpoint": {"serviceName": service}, "tags": {"tenant": tenant},
    })
}

/// Returns requests in which one tenant of eight spends `added_us` more in `authorize`, whose child
/// takes about 20 ms and has a heavy tail.
fn tenants(added_us: u64) -> String {
    tenants_with(0, added_us)
}

/// The same, where `authorize` takes `usual_us` more for every tenant.
fn tenants_with(usual_us: u64, added_us: u64) -> String {
    let mut rng = SmallRng::seed_from_u64(3);
    let mut spans = Vec::new();
    for trace in 0..800 {
        let tenant = format!("t{}", rng.random_range(0..8));
        let own_us =
            usual_us + rng.random_range(200..300) + if tenant == "t5" { added_us } else { 0 };
        let query_us = (15_000.0 / rng.random_range(0.02_f64..1.0).sqrt()) as u64;
        let at_us = trace * 400_000;
        let all_us = own_us + query_us;
        spans.extend([
            span((trace, 1), ("api", "get"), (at_us, all_us + 100), &tenant),
            span((trace, 2), ("api", "authorize"), (at_us + 50, all_us), &tenant),
            span((trace, 3), ("api", "query"), (at_us + 50 + own_us, query_us), &tenant),
        ]);
    }
    json!(spans).to_string()
}

#[test]
fn a_difference_within_the_ordinary_latency_is_listed_below_the_findings() {
    let report = |usual_us: u64, added_us: u64, options: &str| -> Value {
        let directory = input(&tenants_with(usual_us, added_us));
        serde_json::from_str(&stdout_of_line(directory.path(), &format!("slow in --json{options}")))
            .unwrap()
    };
    let subset = |report: &Value| {
        let findings = report["findings"].as_array().unwrap();
        findings.iter().find(|it| it["component"]["operation"] == "authorize").unwrap().clone()
    };

    assert_eq!(subset(&report(1_000, 8_000, ""))["is_minor"], true);
    assert_eq!(subset(&report(1_000, 60_000, ""))["is_minor"], Value::Null);
    assert_eq!(subset(&report(1_000, 8_000, " --threshold 25ms"))["is_minor"], Value::Null);

    // The same 8 ms are never minor in a step that otherwise takes 250 µs.
    assert_eq!(subset(&report(0, 8_000, ""))["is_minor"], Value::Null);
}

#[test]
fn a_finding_on_self_time_is_plotted_as_self_time() {
    let directory = input(&tenants(60_000));
    stdout_of_line(directory.path(), "slow in -o why.svg");

    let svg = fs::read_to_string(directory.path().join("why.svg")).unwrap();
    let captions = svg.split(['<', '>']).filter(|text| text.contains("of api authorize"));
    expect!["self time of api authorize"].assert_eq(&Vec::from_iter(captions).join("\n"));
    let medians: Vec<&str> =
        svg.split("×, p50 ").skip(1).map(|it| it.split('<').next().unwrap()).collect();
    assert!(medians.ends_with(&["249 µs", "60.2 ms"]), "{medians:?}");
}

#[test]
fn a_general_slowdown_is_drawn_on_every_service() {
    let services = ["edge", "orders", "stock", "prices"];
    let mut rng = SmallRng::seed_from_u64(5);
    let mut spans = Vec::new();
    for trace in 0..600 {
        let factor = if (250..400).contains(&trace) { 5 } else { 1 };
        let own_us = services.map(|_| rng.random_range(2_000..9_000) * factor);
        for (at, service) in services.into_iter().enumerate() {
            let start_us = trace * 200_000 + own_us[..at].iter().sum::<u64>();
            let time = (start_us, own_us[at..].iter().sum());
            spans.push(span((trace, at as u64 + 1), (service, "handle"), time, "t"));
        }
    }

    let directory = input(&json!(spans).to_string());
    assert!(
        stdout_of_line(directory.path(), "slow in -o why.svg").contains("everything is slower")
    );
    let marked = accented(&fs::read_to_string(directory.path().join("why.svg")).unwrap());
    assert!(services.iter().all(|service| marked.lines().any(|line| line == *service)), "{marked}");
}

#[test]
fn a_call_that_only_the_slow_frames_of_a_profile_make_is_the_first_row() {
    let slice = |name: &str, start_us: u64, duration_us: u64| json!({"name": name, "ph": "X", "pid": 1, "tid": 1, "ts": start_us, "dur": duration_us});
    let mut events = Vec::new();
    for frame in 0..200 {
        let start_us = frame * 50_000;
        let extra_us = if frame % 20 == 7 { 30_000 } else { 0 };
        events.push(slice("frame", start_us, 5_000 + extra_us));
        // It has the most self time, but the same in every frame.
        events.push(slice("physics", start_us + 10, 4_000));
        if extra_us > 0 {
            events.push(slice("pathfind", start_us + 4_500, extra_us));
        }
    }

    let text = stdout_of_line(input(&json!(events).to_string()).path(), "slow in");
    let first_row = text.lines().find(|line| line.contains('%'));
    assert!(
        first_row.is_some_and(|row| row.contains("100%") && row.ends_with("pathfind")),
        "{text}"
    );
}

#[test]
fn a_wait_is_shown_between_the_events_of_its_own_request() {
    let log = "\
2026-05-01T10:00:00.001000Z  INFO job{id=1}: app::mail: connecting to the relay
2026-05-01T10:00:00.101000Z  INFO job{id=2}: app::mail: nothing to send
2026-05-01T10:00:00.110000Z  INFO job{id=2}: app::mail: close time.busy=1ms time.idle=9ms
2026-05-01T10:00:00.895000Z  INFO job{id=1}: app::mail: relay answered
2026-05-01T10:00:00.900000Z  INFO job{id=1 sent=3}: app::mail: close time.busy=2ms time.idle=898ms
";

    let text = stdout_of_line(input(log).path(), "explain in");
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("connecting to the relay") && text.contains("relay answered"), "{text}");
    assert!(text.contains("894 ms") && !text.contains("nothing to send"), "{text}");
}
