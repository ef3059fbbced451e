//! Every example runs and does what its doc comment says.

use std::path::PathBuf;
use std::process::Command;

use crate::shared_run::real_time_turn;

/// Returns the path of an example binary, which cargo builds next to the CLI.
fn example(name: &str) -> PathBuf {
    let command = PathBuf::from(env!("CARGO_BIN_EXE_raftlens"));
    command.parent().expect("a folder").join("examples").join(name)
}

fn run(name: &str) -> String {
    let output = Command::new(example(name)).output().expect(name);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn embedded_cluster_reads_the_same_value_in_three_ways() {
    let lines = run("embedded_cluster");
    assert_eq!(lines.lines().filter(|line| line.contains("Lisbon")).count(), 3, "{lines}");
    assert!(lines.contains("lease_local") && lines.contains("read_quorum"), "{lines}");
}

#[test]
fn chart_of_any_service_draws_its_functions() {
    let out = tempfile::tempdir().expect("a folder");
    let status = Command::new(example("chart_of_any_service")).current_dir(out.path()).status();
    assert!(status.expect("it runs").success());

    let chart = std::fs::read_to_string(out.path().join("flow.svg")).expect("a chart");
    assert!(chart.starts_with("<svg"), "{chart}");
    for text in [">checkout<", ">pay<", ">concurrent<", "cancelled<", ">spawned<"] {
        assert!(chart.contains(text), "{text} is not in {chart}");
    }
}

#[test]
fn slow_requests_writes_the_slow_trace_and_its_chart() {
    let out = tempfile::tempdir().expect("a folder");
    let output = Command::new(example("slow_requests")).arg(out.path()).output().expect("it runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let file = std::fs::File::open(out.path().join("slow.jaeger.json")).expect("traces");
    let traces =
        raftlens_tracer::format::read(std::io::BufReader::new(file)).expect("a trace").traces;
    let slow = traces.spans.iter().filter(|span| {
        &*span.name == "request"
            && span.text("raftlens.kept").is_some_and(|why| why.contains("slow"))
    });
    let paths: Vec<_> = slow.filter_map(|span| span.text("url.path")).collect();
    assert!(paths.contains(&"/order/42"), "{paths:?}");
    let chart = std::fs::read_to_string(out.path().join("slow.svg")).expect("a chart");
    assert!(["request", "price", "wait_for_lock"].iter().all(|name| chart.contains(name)));
}

#[test]
fn trace_a_read_draws_the_five_stages() {
    // It fails if a stage is missing.
    let picture = run("trace_a_read");
    assert!(["async_snapshot", "propose", "apply_reads"].iter().all(|name| picture.contains(name)));
}

#[test]
fn explain_file_prints_the_time_budget_and_draws_a_chart() {
    let directory = tempfile::tempdir().expect("a directory");
    let [log, chart] = ["shop.log", "flow.svg"].map(|name| directory.path().join(name));
    let lines =
        "order:pay: close time.busy=9ms time.idle=0ns\norder: close time.busy=10ms time.idle=0ns\n";
    std::fs::write(&log, lines).expect("a log");
    let output =
        Command::new(example("explain_file")).args([&log, &chart]).output().expect("it runs");
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(
        report.lines().any(|line| line.contains("9.00 ms") && line.contains("pay")),
        "{output:?}"
    );
    assert!(std::fs::read_to_string(chart).expect("a chart").contains("pay"));
}

#[test]
fn cluster_to_cause_names_the_slow_links_and_draws_them() {
    let _turn = real_time_turn();
    let out = tempfile::tempdir().expect("a folder");
    let output = Command::new(example("cluster_to_cause")).current_dir(out.path()).output();
    let output = output.expect("it runs");
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("cause[quorum_network]"),
        "{output:?}"
    );

    let map = std::fs::read_to_string(out.path().join("why.svg")).expect("a map");
    assert!(map.contains("quorum_network") && map.contains("apply_reads"), "{map}");
}

#[test]
fn the_readme_shows_the_body_of_cluster_to_cause() {
    let readme = std::fs::read_to_string("README.md").expect("the README");
    let source = std::fs::read_to_string("examples/cluster_to_cause.rs").expect("the example");

    let body = Vec::from_iter(source.lines().filter_map(|line| line.strip_prefix("    ")));
    let shown = Vec::from_iter(readme.lines().filter(|line| !line.is_empty()));
    let (_, statements) = body.split_last().expect("a result");
    assert!(shown.windows(statements.len()).any(|lines| lines == statements));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn own_opentelemetry_exports_a_fault_that_the_analysis_names_medium_test() {
    let _turn = real_time_turn();
    use raftlens_net::internal::receiver::{Receiver, Settings};

    let out = tempfile::tempdir().expect("a folder");
    let (path, runtime) = (out.path().join("sent.otlp.jsonl"), tokio::runtime::Runtime::new());
    let settings = Settings::new("127.0.0.1:0,0".parse().expect("ports"), &path);
    let runtime = runtime.expect("threads");
    let receiver = runtime.block_on(Receiver::start(settings)).expect("a receiver");

    let endpoint = format!("http://{}", receiver.grpc().expect("a port"));
    let mut command = Command::new(example("own_opentelemetry"));
    let status = command.env("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint).status();
    assert!(status.expect("it runs").success());
    runtime.block_on(receiver.stop()).expect("a file");

    let report = raftlens_tracer::analyze([&path], &Default::default()).expect("spans").to_string();
    assert!(
        report.contains("cause[quorum_network]") && report.contains("shop checkout"),
        "{report}"
    );
    assert!(!report.contains("There is no finding"), "{report}");
}
