//! A profile is one run, unless its root spans are the requests of a server.

use std::io::Cursor;

use raftlens_analysis::{Analysis, Input, Options, analyze};
use raftlens_formats::Format;
use raftlens_formats::internal::format;
use serde_json::{Value, json};

/// A slice of a process and a thread, with its start and end in milliseconds.
fn slice(name: &str, (pid, tid): (u64, u64), (from, to): (u64, u64)) -> Value {
    json!({"name": name, "ph": "X", "pid": pid, "tid": tid, "ts": from * 1_000, "dur": (to - from) * 1_000})
}

fn analysis_of(bytes: Vec<u8>) -> Analysis {
    let input = Input::Reader("profile".to_owned(), Box::new(Cursor::new(bytes)));
    analyze([input], &Options::default()).unwrap()
}

/// Returns the number of requests, their time in milliseconds, and the largest row.
fn budget(analysis: &Analysis) -> (u64, u64, String) {
    let budget = &analysis.report().budgets[0];
    let largest = budget.rows.iter().max_by_key(|row| row.time_ns).unwrap();
    (budget.requests, budget.time_ns / 1_000_000, largest.name.clone())
}

fn budget_of(events: &[Value]) -> (u64, u64, String) {
    budget(&analysis_of(json!(events).to_string().into_bytes()))
}

#[test]
fn successive_phases_are_one_run() {
    let events = [
        slice("read", (1, 1), (0, 400)),
        slice("link", (1, 1), (400, 1_000)),
        slice("sort", (1, 1), (400, 700)),
        slice("pack", (1, 1), (700, 1_000)),
    ];
    assert_eq!(budget_of(&events), (1, 1_000, "read".to_owned()));
}

#[test]
fn builds_that_are_a_day_apart_are_separate_runs() {
    const DAY_MS: u64 = 86_400_000;
    let events = [slice("build", (1, 1), (0, 400)), slice("build", (1, 1), (DAY_MS, DAY_MS + 600))];
    assert_eq!(budget_of(&events), (2, 1_000, "build".to_owned()));
}

#[test]
fn the_steps_of_many_hosts_are_one_run_that_waits_for_the_slowest() {
    let mut events = Vec::new();
    for host in 1..=10 {
        events.push(slice("copy", (host, 1), (0, 10 * host)));
        events.push(slice("restart", (host, 1), (100, 100 + 50 * host)));
    }
    assert_eq!(budget_of(&events), (1, 600, "restart".to_owned()));
}

#[test]
fn a_worker_gets_time_only_if_its_phase_waits_for_it() {
    let main = [slice("main", (1, 1), (0, 1_000)), slice("join", (1, 1), (100, 900))];
    let with_worker = |time| budget_of(&[&main[..], &[slice("job", (1, 2), time)]].concat());

    assert_eq!(with_worker((110, 890)), (1, 1_000, "job".to_owned()));
    assert_eq!(with_worker((110, 700)), (1, 1_000, "join".to_owned()));
}

#[test]
fn the_requests_of_a_server_stay_apart_also_within_its_main_function() {
    let mut events = Vec::new();
    for request in 0..20 {
        let start = 10 + 100 * request;
        events.push(slice("handle", (1, 2 + request % 3), (start, start + 10)));
        events.push(slice("query", (1, 2 + request % 3), (start + 1, start + 9)));
    }
    assert_eq!(budget_of(&events).0, 20);

    events.push(slice("serve", (1, 1), (0, 5_000)));
    assert_eq!(budget_of(&events).0, 21);
}

#[test]
fn a_converted_profile_in_many_batches_is_the_same_run() {
    let mut events = vec![slice("setup", (1, 1), (0, 100)), slice("build", (1, 1), (100, 3_100))];
    events.extend((0..3_000).map(|job| slice("compile", (1, 2), (100 + job, 101 + job))));
    let traces = format::read(json!(events).to_string().as_bytes()).unwrap().traces;

    let mut converted = Vec::new();
    format::write(&traces, &mut converted, Format::OtlpJsonLines).unwrap();
    assert_eq!(budget(&analysis_of(converted)), (1, 3_100, "compile".to_owned()));
}

#[test]
fn the_name_of_a_thread_does_not_decide_what_a_request_is() {
    let requests = ["tokio-runtime-worker", "shop-worker"].map(|thread| {
        let name =
            json!({"name": "thread_name", "ph": "M", "pid": 1, "tid": 1, "args": {"name": thread}});
        let mut events = vec![name];
        for start in (0..20).map(|request| 10 * request) {
            events.extend([("serve", start), ("lookup", start + 1)].map(|(name, from)| {
                let mut event = slice(name, (1, 1), (from, start + 8));
                event["cat"] = json!("shop::api");
                event
            }));
        }
        budget_of(&events).0
    });
    assert_eq!(requests, [20, 20]);
}
