//! Runs of the example stores give the same cause and place from a real Jaeger as from their files.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use raftlens_net::internal::live::JaegerQuery;
use raftlens_tracer::model::Span;

use super::server::Jaeger;
use super::succeed;
use crate::context::cluster::{SLOW_WRITE, slow_follower_disks};
use crate::context::{FOLLOWER_DISKS, fault, json};
use crate::spans::read;

/// Returns the command of an example that `.ci/jaeger` has built.
fn example(variable: &str) -> Command {
    let program = std::env::var_os(variable);
    Command::new(program.unwrap_or_else(|| panic!("{variable} is not set: run `make test-jaeger`")))
}

/// Compares `slow` on the search for `service`, and `explain` on the slowest requests.
fn assert_same_answers(directory: &Path, service: &str) {
    let jaeger = Jaeger::start();
    let mut spans = Vec::new();
    for file in directory.read_dir().unwrap() {
        let traces = read(&file.unwrap().path());
        jaeger.send(&traces);
        spans.extend(traces.spans);
    }
    let (files, ui) = (directory.to_str().unwrap(), jaeger.ui().url);

    let search = format!("{ui}/search?limit=20&lookback=1h&maxDuration&service={service}");
    let [expected, found] = [files, &search].map(|input| json(&["slow", input]));
    assert!(expected["findings"][0]["cause"].is_string(), "{expected:#}");
    assert_eq!(fault(&found["findings"][0]), fault(&expected["findings"][0]));

    for name in ["raft.read", "raft.write"] {
        let requests = spans.iter().filter(|span| *span.name == *name);
        let id = requests.max_by_key(|span| span.duration_ns()).unwrap().trace_id.to_string();
        let expected = json(&["explain", files, &id]);
        let found = json(&["explain", &format!("{ui}/trace/{id}")]);
        assert_eq!(fault(&found["reads"][0]), fault(&expected["reads"][0]), "{name}");
    }
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn the_go_example_gives_the_answers_of_its_files() {
    for (fault, writer) in [("slow-disk", "1"), ("slow-leader-disk", "2")] {
        let directory = tempfile::tempdir().unwrap();
        let arguments = ["-fault", fault, "-writer", writer, "-o"];
        succeed(example("RAFTLENS_GO_STORE").args(arguments).arg(directory.path()));
        assert_same_answers(directory.path(), &format!("store-{writer}"));
    }
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn the_raft_rs_example_gives_the_answers_of_its_files() {
    for (fault, service) in [("slow-disk", "store-1"), ("slow-leader-disk", "store-2")] {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = example("RAFTLENS_RAFT_RS_CLUSTER");
        cluster.envs((service != "store-1").then_some(("CLUSTER_VIA_FOLLOWER", "1")));
        succeed(cluster.arg(fault).arg(directory.path()));
        assert_same_answers(directory.path(), service);
    }
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn the_exporter_of_a_user_shows_the_stages_in_that_users_trace() {
    let jaeger = Jaeger::start();
    let mut program = example("RAFTLENS_OWN_OPENTELEMETRY");
    succeed(program.env("OTEL_EXPORTER_OTLP_ENDPOINT", jaeger.otlp_grpc()));

    // Jaeger stores its spans in batches.
    let search = "service=shop&operation=checkout&limit=200";
    let is_request = |span: &&Span| &*span.name == "checkout";
    let spans = (0..100).find_map(|_| {
        std::thread::sleep(Duration::from_millis(100));
        let spans =
            jaeger.query(search).parse::<JaegerQuery>().ok()?.fetch().ok()?.report.traces.spans;
        (spans.iter().filter(is_request).count() == 100).then_some(spans)
    });
    let spans = spans.expect("100 requests");
    for request in spans.iter().filter(is_request) {
        for stage in ["async_snapshot", "route", "propose", "inspect", "apply_reads"] {
            let is_stage = |span: &Span| span.trace_id == request.trace_id && &*span.name == stage;
            assert!(spans.iter().any(is_stage), "{stage} is not in {}", request.trace_id);
        }
    }

    let report = json(&["slow", &jaeger.query(search)]);
    assert_eq!(report["findings"][0]["cause"], "quorum_network", "{report:#}");
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn one_trace_among_100_000_spans_takes_at_most_20_requests() {
    let (jaeger, traces) = (Jaeger::start(), slow_follower_disks(11_200, 900));
    assert!(traces.spans.len() >= 100_000);
    jaeger.send(&traces);

    let ui = jaeger.ui();
    let report = json(&["explain", &format!("{}/trace/{SLOW_WRITE}", ui.url)]);
    assert_eq!(fault(&report["reads"][0]), FOLLOWER_DISKS);
    assert!(ui.requests().len() <= 20, "{}", ui.requests().len());
}
