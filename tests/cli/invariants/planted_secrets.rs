//! Secrets of common forms reach nothing that is made for sharing, by the command or by the library.

use raftlens_test_support::workload::{Fault, Workload, text};
use raftlens_tracer::analysis::{Analysis, Options};
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Span, SpanId, Status, TraceId, TraceSet};
use raftlens_views::internal::jaeger_export::jaeger_export;
use raftlens_viz::FlowGraph;

use crate::sandbox::Sandbox;

/// Every secret has this in it. It is split, so that no scanner takes this file for a leak.
const MARK: &str = concat!("Zq7Lw2Xv", "9Kd4Hs8B");

/// An attribute and its value, in which `%` is the secret.
const FORMS: [(&str, &str); 25] = [
    ("http.request.header.authorization", "Bearer %"),
    ("http.request.header.cookie", "theme=dark; sid=%"),
    ("http.request.header.x-api-key", "%"),
    ("db.password", "%"),
    ("db.connection_string", "Server=db;User Id=app;Password=%;"),
    ("db.url", "postgres://app:%@db/shop"),
    ("url.full", "https://bucket.example/o?X-Amz-Signature=%"),
    ("webhook", "https://hooks.slack.com/services/T01/B02/%"),
    ("request.body", r#"{"user":"ida","password":"%"}"#),
    ("request.form", "grant_type=client_credentials&client_secret=%"),
    ("request.xml", "<login><password>%</password></login>"),
    ("sql.account", "ALTER USER app IDENTIFIED WITH mysql_native_password BY '%'"),
    ("sql.set", "SET PASSWORD FOR app = '%'"),
    ("sql.insert", "INSERT INTO users (name, password) VALUES ('ida', '%')"),
    ("redis.statement", "AUTH %"),
    ("job.download", "curl -u app:% https://example.org"),
    ("job.backup", "mysqldump -uroot -p% shop"),
    ("job.environment", "AWS_SECRET_ACCESS_KEY=% ./deploy"),
    ("tls.material", "-----BEGIN PRIVATE KEY-----\n%\n-----END PRIVATE KEY-----"),
    ("claims", "eyJhbGciOiJIUzI1NiJ9.e30.%"),
    ("github.response", "bad credentials for ghp_%"),
    ("stripe.response", "no such account sk_live_%"),
    ("slack.response", "xoxb-% was revoked"),
    ("maps.response", "AIza% is restricted"),
    ("config", r#"Config { api_key: Some("%"), retries: 3 }"#),
];

/// Gives every span all forms as attributes, and one of them in its error.
fn plant(mut traces: TraceSet) -> TraceSet {
    let forms = FORMS.map(|(key, form)| (key, form.replace('%', MARK)));
    let attributes = forms.each_ref().map(|(key, value)| text(key, value));

    traces.resources.iter_mut().for_each(|it| it.attributes.extend_from_slice(&attributes));
    for (index, span) in traces.spans.iter_mut().enumerate().filter(|(index, _)| index % 7 == 0) {
        span.attributes.extend_from_slice(&attributes);
        if index % 49 == 0 {
            span.status = Status::Error(format!("mysql -p{MARK} failed").into());
        }
    }
    traces
}

fn services() -> TraceSet {
    let fault = Fault::SlowTenant;
    let workload =
        Workload { seed: 3, requests: 120, services: 2, operations: 2, has_fan_out: false, fault };
    let mut traces = plant(workload.traces());

    for span in traces.spans.iter_mut().filter(|span| span.parent_span_id.is_some()) {
        span.name = format!("curl -u app:{MARK}").into();
    }
    traces
}

/// Reads of a store, whose export for Jaeger encloses the recorded spans.
fn reads(sandbox: &Sandbox) -> TraceSet {
    let script = "world\nelect n1\nwrite n1 k v\nread n1 k\nread n2 k\nread n1 k\n";
    sandbox.write_text("reads.sim", script);
    sandbox.stdout(&["sim", "--script", "reads.sim", "-o", "run"]);
    plant(sandbox.read("run/script.otlp.jsonl"))
}

/// Returns all that an export holds: its text, and the spans that raftlens reads back from it.
fn exported(sandbox: &Sandbox, options: &[&str], output: &str) -> String {
    sandbox.stdout(&[&["convert", "input", "-o", output], options].concat());
    let bytes = std::fs::read(sandbox.path(output)).unwrap();
    format!("{}{:?}", String::from_utf8_lossy(&bytes), sandbox.read(output))
}

#[test]
#[ignore = "medium: slow without optimization"]
fn no_export_for_sharing_has_a_secret_and_a_copy_has_all_medium_test() {
    let sandbox = Sandbox::new();
    for traces in [services(), reads(&sandbox)] {
        sandbox.write("input", &traces, Format::OtlpJsonLines);

        for (options, output) in [
            (&[][..], "all.jaeger.json"),
            (&["--full-record"], "full.jaeger.json"),
            (&["--slow=0ms"], "slow.jaeger.json"),
            (&["--slow=0ms"], "slow.otlp.pb"),
        ] {
            let redacted = exported(&sandbox, options, output);
            assert!(!redacted.contains(MARK) && redacted.contains("REDACTED"), "{output}");

            let exact = exported(&sandbox, &[options, &["--no-redact"]].concat(), output);
            assert!(exact.contains(MARK) && !exact.contains("REDACTED"), "{output}");
        }

        sandbox.stdout(&["convert", "input", "-o", "copy.otlp.jsonl"]);
        let [copy, input] = ["copy.otlp.jsonl", "input"].map(|name| sandbox.read_text(name));
        assert_eq!(copy.matches(MARK).count(), input.matches(MARK).count());
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn an_export_of_a_streamed_input_has_no_secret_long_test() {
    let sandbox = Sandbox::new();
    let fault = Fault::SlowTenant;
    let workload = Workload {
        seed: 3,
        requests: 4_000,
        services: 2,
        operations: 2,
        has_fan_out: false,
        fault,
    };
    sandbox.write("input", &plant(workload.traces()), Format::OtlpJsonLines);

    let redacted = exported(&sandbox, &["--slow", "--window", "1MiB"], "slow.jaeger.json");
    assert!(!redacted.contains(MARK) && redacted.contains("REDACTED"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_export_keeps_the_report_of_its_source_medium_test() {
    let sandbox = Sandbox::new();
    sandbox.write("input", &services(), Format::OtlpJsonLines);
    sandbox.stdout(&["convert", "input", "--slow", "-o", "slow.jaeger.json"]);

    let [source, export] = ["input", "slow.jaeger.json"].map(|it| sandbox.json(&["slow", it]));
    assert!(!source["findings"].as_array().unwrap().is_empty());
    assert_eq!(source["findings"][0]["headline"], export["findings"][0]["headline"]);
    assert!(!export.to_string().contains(MARK));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_stored_findings_of_an_exact_export_are_redacted_when_it_is_read_medium_test() {
    let mut traces = TraceSet { resources: vec![Default::default()], spans: Vec::new() };
    for request in 1..=64_u64 {
        let (key, ms) = if request % 8 == 0 { (MARK, 300) } else { ("Ty6bN3sJe9Fa1GuK", 5) };
        let start_ns = (1_790_000_000 + request) * 1_000_000_000;
        traces.spans.push(Span {
            trace_id: TraceId(request.into()),
            span_id: SpanId(request),
            name: "GET /cart".into(),
            start_ns,
            end_ns: start_ns + ms * 1_000_000,
            attributes: vec![text("api_key", key)],
            ..Span::default()
        });
    }

    let sandbox = Sandbox::new();
    sandbox.write("all", &traces, Format::OtlpJsonLines);
    sandbox.stdout(&["convert", "all", "--slow", "--no-redact", "-f", "otlp-jsonl", "-o", "input"]);

    let [source, export] = ["all", "input"].map(|it| sandbox.json(&["slow", it]));
    assert_eq!(source["findings"][0]["predicate"]["key"], "api_key");
    assert_eq!(source["findings"], export["findings"]);
    assert!(!exported(&sandbox, &[], "again.jaeger.json").contains(MARK));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn no_output_of_a_script_has_its_secrets_medium_test() {
    let sandbox = Sandbox::new();
    let script = format!(
        "world\nelect n1\nwrite n1 db/password {MARK}\nwrite n1 db/password {MARK}2\nread n1 db/password\n\
         write n1 ghp_{MARK} v\nsay n1 password={MARK}\ncheck\n"
    );
    sandbox.write_text("secrets.sim", &script);

    let printed = sandbox.stdout(&["sim", "--script", "secrets.sim", "-o", "run"]);
    assert!(printed.contains("-> sound"), "{printed}");
    for output in
        [printed, sandbox.read_text("run/script.svg"), sandbox.read_text("run/script.dot")]
    {
        assert!(!output.contains(MARK) && output.contains("REDACTED"), "{output}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn no_report_picture_or_page_has_a_secret_medium_test() {
    let sandbox = Sandbox::new();
    sandbox.write("input", &services(), Format::OtlpJsonLines);

    let page = serde_json::Value::from(sandbox.page(&["input"])).to_string();
    assert!(!page.contains(MARK) && page.contains("REDACTED"));
    for command in [
        "slow input --verbose",
        "slow input --json",
        "explain input --verbose",
        "explain input -o -",
        "draw input",
        "draw input --sequence",
    ] {
        let output = sandbox.stdout(&Vec::from_iter(command.split(' ')));
        assert!(!output.contains(MARK) && output.contains("REDACTED"), "{command}");
    }
}

#[test]
fn the_library_redacts_its_reports_and_pictures_by_default() {
    let traces = services();
    let analysis = Analysis::from_traces(traces.clone(), &Options::default());
    let svg = |graph| raftlens_viz::draw(&graph, &Default::default()).unwrap();

    let mut export = Vec::new();
    let view = jaeger_export(&reads(&Sandbox::new()));
    format::write(&view.traces, &mut export, Format::JaegerJson).unwrap();

    for (name, output) in [
        ("report", analysis.to_string()),
        ("its call flow", raftlens_viz::call_flow(&analysis).unwrap()),
        ("call_flow", svg(FlowGraph::call_flow(&traces, &Default::default()).unwrap())),
        ("from_trace", svg(FlowGraph::from_trace(&traces, &Default::default()).unwrap())),
        ("jaeger_export", format!("{:?}", format::read(&export[..]).unwrap().traces)),
    ] {
        assert!(!output.contains(MARK) && output.contains("REDACTED"), "{name}");
    }

    let redaction = raftlens_tracer::redact::Redaction::NONE;
    let exact = raftlens_viz::Options { redaction, ..Default::default() };
    assert!(svg(FlowGraph::call_flow(&traces, &exact).unwrap()).contains(MARK));
}
