//! Crosses the kinds of input with the options and the outputs. Every output must have the counts,
//! causes and places of `slow --json`, and every option must change the result or be refused.

use std::collections::BTreeSet;

use raftlens_test_support::workload::{Fault, MS, Workload};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{TraceId, TraceSet, Value as Attr};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};

use crate::sandbox::Sandbox;

const SEED: u64 = 7;
const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tracer/contrib/logs/tests");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Reads,
    Writes,
    Services,
    Logs,
    Events,
    Metrics,
}

impl Kind {
    /// Makes an input of this kind that has a fault, and returns its path.
    pub(super) fn create(self, sandbox: &Sandbox) -> String {
        let traces = match self {
            Kind::Logs => return format!("{FIXTURES}/store_logs/3.6-slow-disk"),
            Kind::Events => return format!("{FIXTURES}/etcd_causes/heartbeats-only.log"),
            Kind::Metrics => return format!("{FIXTURES}/etcd_causes/metrics-slow-disk.txt"),
            Kind::Reads => simulated(sandbox, "async_snapshot"),
            Kind::Writes => simulated(sandbox, "async_write"),
            Kind::Services => services(SEED),
        };
        let name = format!("{self:?}.otlp.pb");
        sandbox.write(&name, &traces, Format::OtlpProtobuf);
        name
    }
}

pub(super) fn services(seed: u64) -> TraceSet {
    Workload {
        seed,
        requests: 200,
        services: 3,
        operations: 4,
        has_fan_out: false,
        fault: Fault::SlowTenant,
    }
    .traces()
}

/// Returns up to 200 traces with a span `root`, from a simulated cluster with a slow disk.
fn simulated(sandbox: &Sandbox, root: &str) -> TraceSet {
    sandbox.stdout(&["sim", "--inject", "disk_sync", "--seeds", &SEED.to_string(), "-o", "."]);
    let mut traces = sandbox.read(&format!("seed-{SEED}.otlp.jsonl"));

    let roots: Vec<_> = traces.spans.iter().filter(|span| *span.name == *root).collect();
    let kept: BTreeSet<TraceId> =
        roots.iter().step_by(roots.len().div_ceil(200)).map(|span| span.trace_id).collect();
    traces.spans.retain(|span| kept.contains(&span.trace_id));
    traces
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().unwrap()
}

fn total(report: &Value, count: &str) -> u64 {
    items(&report["budgets"]).iter().map(|budget| budget[count].as_u64().unwrap()).sum()
}

/// The label, headline and places of each finding that a baseline lacks.
pub(super) fn causes(findings: &Value) -> Vec<Value> {
    let current = items(findings)
        .iter()
        .filter(|it| it["novelty"] != "preexisting" && it["is_inconclusive"] != true);
    current.map(|it| json!([it["label"], it["headline"], it["at_fault"]])).collect()
}

/// Only the letters and digits, so that wrapping, escaping and capitals do not matter.
fn letters(text: &str) -> String {
    let text = text.replace("&gt;", "").replace("&lt;", "").replace("#62;", "").replace("#58;", "");
    text.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_lowercase()
}

/// Inputs and options, with the report that all outputs must agree with.
struct Case<'a> {
    sandbox: &'a Sandbox,
    arguments: Vec<&'a str>,
    report: Value,
}

impl<'a> Case<'a> {
    #[allow(clippy::print_stdout, reason = "the output of a failed test names its case")]
    fn new(sandbox: &'a Sandbox, inputs: &[&'a str], options: &[&'a str]) -> Case<'a> {
        let arguments = [inputs, options].concat();
        println!("slow {}", arguments.join(" "));
        let report = sandbox.json(&[&["slow"], &arguments[..]].concat());
        Case { sandbox, arguments, report }
    }

    fn run(&self, command: &[&str]) -> String {
        self.sandbox.stdout(&[command, &self.arguments].concat())
    }

    fn check(&self) {
        self.check_page();
        if causes(&self.report["findings"]).is_empty() {
            return;
        }

        let first = &self.report["findings"][0];
        for format in ["text", "markdown"] {
            let text = letters(&self.run(&["slow", "-f", format]));
            let position =
                |finding: &Value| text.find(&letters(finding["headline"].as_str().unwrap()));
            let positions: Option<Vec<usize>> =
                items(&self.report["findings"]).iter().map(position).collect();
            assert_eq!(positions.expect(format).into_iter().min(), position(first), "{format}");
        }
        self.check_example(first);
    }

    fn check_page(&self) {
        let page = self.sandbox.page(&self.arguments).remove(0);
        assert_eq!(causes(&page["answers"]), causes(&self.report["findings"]));
        assert_eq!(page["requests"], total(&self.report, "requests"));
        for class in ["slow", "failed"] {
            let rows = items(&page["rows"][class]).iter().filter(|mark| **mark == 1);
            assert_eq!(rows.count() as u64, total(&self.report, class), "{class}");
        }
    }

    /// `explain` gives the example of a finding that finding, in JSON and the diagram. The text has the
    /// verdict of a read, but of any other request only its own figures.
    fn check_example(&self, finding: &Value) {
        let mut headline = finding["headline"].clone();
        let mut formats = &["text", "mermaid"][..];
        if let Some(id) = finding["examples"][0].as_str() {
            let explained: Value =
                serde_json::from_str(&self.run(&["explain", "--json", "--trace-id", id])).unwrap();
            assert_eq!(explained["findings"][0], *finding);
            if let Some(read) = items(&explained["reads"]).first() {
                assert_eq!(
                    (&read["cause"], &read["at_fault"][0]),
                    (&finding["cause"], &finding["at_fault"][0])
                );
                headline = read["verdict"].clone();
            } else {
                self.check_example_text(id, finding);

                // The caption of a diagram may end before the last clause.
                headline = headline.as_str().unwrap().split(';').next().into();
                formats = &["mermaid"];
            }
        }

        for format in formats {
            let output = self.run(&["explain", "-f", format]);
            assert!(
                letters(&output).contains(&letters(headline.as_str().unwrap())),
                "{headline}: {output}"
            );
        }
    }

    /// `explain` chooses the example of a finding on services, and names its step as the largest.
    fn check_example_text(&self, id: &str, finding: &Value) {
        let text = self.run(&["explain"]);
        let by_id = self.run(&["explain", "--trace-id", id]);
        assert_eq!(text.lines().next(), by_id.lines().next());

        let [service, operation] =
            ["service", "operation"].map(|key| finding["component"][key].as_str().unwrap());
        let headline = text.split("\n\n").nth(1).unwrap_or_default();
        assert!(headline.contains(&format!("{service} {operation}")), "{operation}: {text}");
    }

    /// Checks the outputs that take none of the options.
    fn check_chart_and_exports(&self, kinds: &[Kind]) {
        if total(&self.report, "requests") > 0 {
            let headline = self.report["findings"][0]["headline"].as_str().unwrap();
            self.run(&["slow", "-o", "why.dot"]);
            let chart = self.sandbox.read_text("why.dot");
            assert!(letters(&chart).contains(&letters(headline)), "{headline}: {chart}");

            let plain = self.run(&["draw", "-f", "dot", "-o", "-"]);
            assert!(!letters(&plain).contains(&letters(headline)), "{headline}: {plain}");
        }
        if !kinds.iter().all(|kind| [Kind::Reads, Kind::Writes, Kind::Services].contains(kind)) {
            return;
        }

        self.run(&["convert", "--slow", "-o", "slow.jaeger.json"]);
        let export = self.sandbox.json(&["slow", "slow.jaeger.json"]);
        assert_eq!(export["findings"], self.report["findings"]);

        // In the Jaeger view, exactly the slow and failed reads and writes have a cause.
        let mut traces = TraceSet::default();
        self.arguments.iter().for_each(|input| traces.append(self.sandbox.read(input)));
        let view = raftlens_views::internal::jaeger_export::jaeger_export(&traces).traces;
        let requests = view.spans.iter().filter(|span| !span.name.starts_with("cause: "));
        let with_cause: Vec<_> = requests.filter(|span| span.text("cause").is_some()).collect();
        assert!(with_cause.iter().all(|span| span.attribute("slow") == Some(&Attr::Bool(true))));
        assert_eq!(
            with_cause.len() as u64,
            total(&self.report, "slow") - self.report["slow"].as_u64().unwrap_or(0)
        );
    }

    fn refuses(&self, option: &str) -> bool {
        self.report["refused_options"].to_string().contains(option)
    }
}

/// Returns a time that divides the requests of a report, or else one after its events.
fn dividing_time(report: &Value) -> String {
    let period = &report["budgets"][0]["period_ns"];
    let ns = match period["start"].as_u64().zip(period["end"].as_u64()) {
        Some((start_ns, end_ns)) => start_ns.midpoint(end_ns),
        None => {
            report["findings"][0]["windows_ns"][0]["end"].as_u64().unwrap_or(0) + 3_600_000 * MS
        }
    };
    jiff::Timestamp::from_nanosecond(ns.into()).unwrap().to_string()
}

fn cross(kinds: &[Kind]) {
    let sandbox = Sandbox::new();
    let inputs: Vec<String> = kinds.iter().map(|kind| kind.create(&sandbox)).collect();
    let inputs: Vec<&str> = inputs.iter().map(String::as_str).collect();
    let case = |options| Case::new(&sandbox, &inputs, options);

    // Each input keeps its findings beside the others.
    let whole = case(&[]);
    for input in &inputs {
        let alone = causes(&sandbox.json(&["slow", input])["findings"]);
        assert_ne!(alone[0][2], json!([]), "{input} has a place at fault");
        assert!(
            alone.iter().all(|cause| causes(&whole.report["findings"]).contains(cause)),
            "{input}"
        );
    }
    assert_eq!(
        total(&whole.report, "requests") == 0,
        matches!(kinds, [Kind::Events | Kind::Metrics])
    );
    whole.check();
    whole.check_chart_and_exports(kinds);

    // A time divides the requests between --since and --until.
    let time = dividing_time(&whole.report);
    let [since, until] =
        ["--since", "--until"].map(|option| Case::new(&sandbox, &inputs, &[option, &time]));
    assert_eq!(
        total(&since.report, "requests") + total(&until.report, "requests"),
        total(&whole.report, "requests")
    );
    assert!(
        since.refuses("--since")
            || (&since.report["budgets"], &since.report["findings"])
                != (&whole.report["budgets"], &whole.report["findings"])
    );
    since.check();
    until.check();

    let lenient = case(&["--threshold", "3600s"]);
    assert_eq!(total(&lenient.report, "slow"), 0);
    assert!(
        lenient.refuses("--threshold") || lenient.report["findings"] != whole.report["findings"]
    );
    lenient.check();

    let baseline: Vec<&str> = inputs.iter().flat_map(|input| ["--baseline", input]).collect();
    let same = Case::new(&sandbox, &inputs, &baseline);
    assert!(same.refuses("--baseline") || causes(&same.report["findings"]).is_empty());
    same.check();

    for command in [&["slow"][..], &["explain"], &["view", "-o", "page.html"]] {
        let (code, message) =
            sandbox.stderr(&[command, &inputs, &["--service", "nobody"]].concat());
        assert!(
            code == Some(1) && message.contains("no request matches"),
            "{command:?}: {message}"
        );
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn reads_long_test() {
    cross(&[Kind::Reads]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn writes_long_test() {
    cross(&[Kind::Writes]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn requests_of_services_long_test() {
    cross(&[Kind::Services]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn logs_long_test() {
    cross(&[Kind::Logs]);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn event_only_logs_medium_test() {
    cross(&[Kind::Events]);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn metrics_long_test() {
    cross(&[Kind::Metrics]);
}

#[test]
#[ignore = "long: many commands on large inputs"]
fn mixtures_long_test() {
    let traced = [Kind::Reads, Kind::Writes, Kind::Services];
    let mut random = StdRng::seed_from_u64(SEED);
    for logged in [Kind::Logs, Kind::Events, Kind::Metrics] {
        cross(&[*traced.choose(&mut random).unwrap(), logged]);
    }
    cross(&[Kind::Reads, Kind::Services]);
}
