//! A report on services opens with its three tables, and has few findings.

use expect_test::expect;
use serde_json::{Value, json};

use crate::sandbox::Sandbox;
use crate::text::rows_with;

const START_US: u64 = 1_780_000_000_000_000;

/// One step of a request: a span of its own service.
struct Step {
    service: &'static str,
    name: String,
    ms: u64,
    tags: Value,
}

fn step(service: &'static str, name: &str, ms: u64) -> Step {
    Step { service, name: name.to_owned(), ms, tags: json!({}) }
}

/// Zipkin spans of requests that start a second apart.
#[derive(Default)]
struct Requests {
    spans: Vec<Value>,
    count: u64,
}

impl Requests {
    /// Adds a request to the service `dock`, which runs its steps in sequence and fails with any of them.
    fn add(&mut self, operation: &str, mut tags: Value, steps: &[Step]) {
        self.count += 1;
        let root = format!("{:016x}", self.count << 8);
        let start_us = START_US + self.count * 1_000_000;

        let mut at_us = start_us + 100;
        for (number, step) in (1..).zip(steps) {
            let us = step.ms * 1_000 + self.count % 7 * 10;
            self.spans.push(json!({
                "traceId": root, "parentId": root, "id": format!("{:016x}", (self.count << 8) + number),
                "name": step.name, "timestamp": at_us, "duration": us, "tags": step.tags,
                "localEndpoint": {"serviceName": step.service},
            }));
            at_us += us;
        }

        if steps.iter().any(|step| step.tags.get("error").is_some()) {
            tags["error"] = json!("true");
        }
        self.spans.push(json!({
            "traceId": root, "id": root, "name": operation, "kind": "SERVER", "tags": tags,
            "timestamp": start_us, "duration": at_us - start_us + 100,
            "localEndpoint": {"serviceName": "dock"},
        }));
    }

    fn save(&self, sandbox: &Sandbox, name: &str) {
        sandbox.write_text(name, &json!(self.spans).to_string());
    }

    fn report(&self, options: &[&str]) -> String {
        let sandbox = Sandbox::new();
        self.save(&sandbox, "in.json");
        sandbox.stdout(&[&["slow", "in.json"], options].concat())
    }
}

/// Returns the first 25 lines of a report as one line.
fn first_screen(report: &str) -> String {
    report.lines().take(25).flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in: {text}");
}

const GOODS: [&str; 12] =
    ["ale", "bark", "coal", "dye", "eel", "flax", "gin", "hemp", "ink", "jute", "kelp", "lime"];

#[test]
fn the_tables_fit_25_lines_and_keep_what_is_notable_whatever_the_names() {
    for padding in ["", &" and so on".repeat(30)] {
        let mut requests = Requests::default();
        for number in 0..600 {
            let good = GOODS[number % 12];
            let mut load = step("crane", &format!("load {good}{padding}"), 20);
            match good {
                "coal" => load.ms = 400,
                "flax" if number % 5 == 0 => load.ms = 200,
                "ink" => (load.ms, load.tags) = (1, json!({"error": format!("spilt{padding}")})),
                _ => {}
            }
            requests.add(&format!("ship {good}{padding}"), json!({}), &[load]);
        }

        let screen = first_screen(&requests.report(&[]));
        assert_has(&screen, "100% 100% total of");
        assert_has(&screen, "50 50 crane load ink");
        assert_has(&screen, "63% 0% 400 ms crane load coal");
        assert_has(&screen, "9% 100% 56.0 ms crane load flax");
    }
}

#[test]
fn a_step_names_the_operation_with_the_most_time_in_it() {
    let mut requests = Requests::default();
    for _ in 0..30 {
        requests.add("ship", json!({}), &[step("crane", "load", 30), step("desk", "stamp", 5)]);
        requests.add("store", json!({}), &[step("crane", "load", 10)]);
    }

    let screen = first_screen(&requests.report(&[]));
    assert_has(&screen, "20.0 ms crane load (ship and 1 more)");
    assert_has(&screen, "5.03 ms desk stamp (ship)");
}

#[test]
fn many_small_steps_of_one_service_are_named_together() {
    let mut requests = Requests::default();
    for number in 0..144 {
        let name = format!("load {} and {}", GOODS[number % 12], GOODS[number / 12 % 4]);
        requests.add("ship", json!({}), &[step("crane", &name, 30), step("desk", "stamp", 5)]);
    }

    let screen = Vec::from_iter(requests.report(&[]).lines().take(25)).join("\n");
    expect!["74% 26.5 ms all other steps, mostly of crane"]
        .assert_eq(&rows_with(&screen, "of crane"));
}

#[test]
fn a_proxy_with_one_span_name_has_the_routes_of_its_servers() {
    let mut requests = Requests::default();
    for number in 0..100 {
        let (route, ms) = if number % 10 == 0 { ("GET /watch", 800) } else { ("GET /list", 5) };
        requests.add("front door", json!({}), &[step("desk", route, ms)]);
    }
    requests.spans.iter_mut().for_each(|span| span["kind"] = json!("SERVER"));

    let screen = first_screen(&requests.report(&[]));
    assert_has(&screen, " 0 slow ");
    assert_has(&screen, "800 ms dock GET /watch");
}

#[test]
fn each_table_compares_with_a_baseline_file_or_an_earlier_period() {
    let add = |requests: &mut Requests, load_ms: u64, failures: u64| {
        for number in 0..50 {
            let mut stamp = step("desk", "stamp", 5);
            if number < failures {
                stamp.tags = json!({"error": "no ink"});
            }
            requests.add("ship", json!({}), &[step("crane", "load", load_ms), stamp]);
        }
    };
    let (mut before, mut now, mut both) = Default::default();
    add(&mut before, 10, 2);
    add(&mut now, 80, 9);
    add(&mut both, 10, 2);
    add(&mut both, 80, 9);

    let sandbox = Sandbox::new();
    before.save(&sandbox, "before.json");
    now.save(&sandbox, "now.json");
    both.save(&sandbox, "both.json");
    let by_file = sandbox.stdout(&["slow", "now.json", "--baseline", "before.json"]);
    let by_period = sandbox.stdout(&["slow", "both.json", "--since", "20:27:31"]);

    for screen in [first_screen(&by_file), first_screen(&by_period)] {
        assert_has(&screen, "50 -> 50 2 -> 9 15.3 ms -> 85.3 ms");
        assert_has(&screen, "2 -> 9 50 -> 50 desk stamp: no ink");
        assert_has(&screen, "100% 10.0 ms -> 80.0 ms crane load");
    }
}

#[test]
fn only_three_findings_with_a_tenth_of_the_harm_are_printed() {
    for (delays_ms, shown) in [([800, 700, 600, 500], 3), ([900, 60, 50, 40], 1)] {
        let mut requests = Requests::default();
        for number in 0..800 {
            let (kind, service) = (number % 4, ["crane", "desk", "gate", "tug"][number % 4]);
            let delay_ms = if number / 4 % 10 == kind { delays_ms[kind] } else { 0 };
            requests.add(GOODS[kind], json!({}), &[step(service, "work", 5 + delay_ms)]);
        }

        let report = requests.report(&[]);
        assert_eq!(report.matches("  example: ").count(), shown, "{report}");
        assert_has(&report, &format!("\n{} more finding", 4 - shown));
        assert!(!report.contains("  cause\n"), "{report}");

        let verbose = requests.report(&["--verbose"]);
        assert_eq!(verbose.matches("  example: ").count(), 4, "{verbose}");
        assert_has(&verbose, "  cause\n");
    }
}

#[test]
fn an_attribute_of_the_caller_does_not_explain_the_time_of_a_callee() {
    let mut requests = Requests::default();
    for number in 0..200 {
        let (pod, ms) = if number < 100 { ("dock-old", 6) } else { ("dock-new", 36) };
        let steps = [step("crane", "load", ms), step("desk", "stamp", 30)];
        requests.add("ship", json!({"pod": pod}), &steps);
    }

    // As a client span, the root has the address of its callee too, which `pod` is not.
    for kind in ["SERVER", "CLIENT"] {
        for span in &mut requests.spans {
            span["kind"] = json!(if span["name"] == "ship" { kind } else { "SERVER" });
        }

        let report = requests.report(&["--verbose"]);
        assert_has(&report, "regression: crane");
        assert!(!report.contains("dock-new slows"), "{report}");
    }
}

#[test]
fn a_slowdown_at_the_start_is_not_compared_with_a_time_before_it() {
    let mut requests = Requests::default();
    for number in 0..200 {
        requests.add("ship", json!({}), &[step("crane", "load", if number < 60 { 90 } else { 6 })]);
    }

    let report = requests.report(&["--verbose"]);
    assert_has(&report, "other times");
    assert!(!report.contains(" before "), "{report}");
}
