//! Regressions: `raftlens slow --baseline`, `--since` and `raftlens diff`, on a small shop with one
//! fault at a time.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use expect_test::expect;
use serde_json::{Value, json};

use crate::program;
use crate::text::flat;

const MS: u64 = 1_000_000;
/// 2026-03-01T14:00:00Z.
const BEGIN_NS: u64 = 1_772_373_600_000_000_000;

/// The injected fault.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Wrong {
    Nothing,
    /// Network delay to and from `cart`.
    WayToCart,
    /// The same for `card`, which few requests call.
    WayToCard,
    /// `stock` has more self time.
    Stock,
    /// `web` is starved of CPU: it sends and receives late.
    Web,
    /// One in four queries of `stock` fails.
    StockFails,
}

/// Generates requests to `web`, which calls `cart` and `stock`; `order` calls `cart` too.
struct Shop {
    random: u64,
    spans: String,
    next_id: u64,
    wrong: Wrong,
    version: &'static str,
}

/// An open span.
#[derive(Clone, Copy)]
struct At {
    trace: u64,
    parent: u64,
    now_ns: u64,
}

impl Shop {
    fn new(seed: u64) -> Shop {
        let head = "trace_id,span_id,parent_span_id,service.name,name,start_time_unix_nano,duration_nano,\
                    status.code,resource.attributes\n";
        let random = seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1;
        Shop { random, spans: head.into(), next_id: 1, wrong: Wrong::Nothing, version: "1.4" }
    }

    fn draw(&mut self) -> f64 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        (self.random >> 11) as f64 / (1_u64 << 53) as f64
    }

    /// Draws about `ms`, and occasionally ten times that.
    fn takes(&mut self, ms: f64) -> u64 {
        let usual = ms * (0.7 + 0.6 * self.draw());
        let long = if self.draw() < 0.03 { 10.0 } else { 1.0 };
        (usual * long * MS as f64) as u64
    }

    /// Writes a span and its children, and returns its end time.
    fn span(
        &mut self,
        at: At,
        (service, name): (&str, &str),
        inside: impl FnOnce(&mut Shop, At) -> u64,
    ) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        let end_ns = inside(self, At { parent: id, ..at });
        let status = if end_ns % 2 == 1 { "ERROR" } else { "OK" };
        let parent = if at.parent == 0 { String::new() } else { format!("{:016x}", at.parent) };
        let duration_ns = end_ns - at.now_ns;
        writeln!(
            self.spans,
            "{:032x},{id:016x},{parent},{service},{name},{},{duration_ns},{status},\"{{\"\"service.version\"\":\"\"{}\"\"}}\"",
            at.trace, at.now_ns, self.version
        )
        .unwrap();
        // An odd time marks a failed span; its caller does not fail.
        end_ns / 2 * 2
    }

    fn call(&mut self, from: &str, to: &str, at: At) -> u64 {
        let name = format!("GET /{to}");
        let mut way = self.takes(1.0);
        if matches!((self.wrong, to), (Wrong::WayToCart, "cart") | (Wrong::WayToCard, "card"))
            || (self.wrong, from) == (Wrong::Web, "web")
        {
            way += self.takes(60.0);
        }
        self.span(at, (from, &format!("call {to}")), |shop, at| {
            let sent = At { now_ns: at.now_ns + way / 4 * 2, ..at };
            let served = shop.span(sent, (to, &name), |shop, at| shop.serve(to, at));
            served + way / 4 * 2
        })
    }

    fn serve(&mut self, service: &str, mut at: At) -> u64 {
        let is_slow = (self.wrong, service) == (Wrong::Stock, "stock");
        at.now_ns += self.takes(if is_slow { 80.0 } else { 2.0 }) / 2 * 2;
        let query = self.takes(3.0) / 2 * 2;
        let fails = (self.wrong, service) == (Wrong::StockFails, "stock") && self.draw() < 0.25;
        let name = format!("SELECT {service}");
        self.span(at, (service, &name), |_, at| at.now_ns + query + u64::from(fails))
    }

    /// Writes requests at four per second, from the given second of the run.
    fn run(&mut self, from_s: u64, requests: u64) {
        for number in 0..requests {
            let trace = self.next_id;
            let at =
                At { trace, parent: 0, now_ns: BEGIN_NS + from_s * 1_000 * MS + number * 250 * MS };
            let root = if number % 3 == 2 { "order" } else { "web" };
            let is_gift = number % 21 == 4;
            self.span(at, (root, "GET /"), |shop, mut at| {
                if is_gift {
                    at.now_ns = shop.call(root, "card", at);
                }
                at.now_ns = shop.call(root, "cart", at);
                if root == "web" {
                    at.now_ns = shop.call(root, "stock", at);
                }
                at.now_ns + shop.takes(4.0) / 2 * 2
            });
        }
    }

    fn write(&self, directory: &Path, name: &str) {
        fs::write(directory.join(name), &self.spans).unwrap();
    }
}

fn raftlens(arguments: &[&str], directory: &Path) -> String {
    let output = program::command(directory).args(arguments).output().unwrap();
    assert_ne!(output.status.code(), Some(2), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn slow(arguments: &[&str], directory: &Path) -> Value {
    serde_json::from_str(&raftlens(&[&["slow", "--json"], arguments].concat(), directory)).unwrap()
}

/// Returns the sentences of the regression findings.
fn regressions(report: &Value) -> Vec<String> {
    let reasons = report["reasons"].as_array().unwrap().iter();
    let changed = reasons.filter(|reason| reason["kind"] == "changed");
    changed.map(|reason| reason["sentence"].as_str().unwrap().to_owned()).collect()
}

/// Returns the regression findings of `slow` with these arguments.
fn changes(arguments: &[&str], directory: &Path) -> Vec<String> {
    regressions(&slow(arguments, directory))
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_service_that_changed_is_named_and_not_its_callers_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut before = Shop::new(1);
    before.run(0, 200);
    before.write(directory, "before.csv");
    for (wrong, expected) in [
        (Wrong::WayToCart, expect!["regression: calls to cart: +63.3 ms of network or queue time"]),
        (Wrong::Stock, expect!["regression: stock adds 81.7 ms of self time to GET /stock"]),
        (Wrong::Web, expect!["regression: calls from web: +82.2 ms of network or queue time"]),
        (Wrong::StockFails, expect!["errors: stock SELECT stock: error rate 0% -> 34%"]),
    ] {
        let mut during = Shop::new(2);
        during.wrong = wrong;
        during.run(3_600, 120);
        during.write(directory, "during.csv");
        let found = changes(&["during.csv", "--baseline", "before.csv"], directory);
        let [sentence] = &found[..] else { panic!("{wrong:?}: {found:#?}") };
        expected.assert_eq(sentence);

        let reported = raftlens(&["diff", "before.csv", "during.csv"], directory);
        assert!(flat(&reported).starts_with(sentence), "{wrong:?}: {reported}");
    }
}

#[test]
fn three_calls_are_enough_if_each_takes_many_times_as_long() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut before = Shop::new(1);
    before.run(0, 200);
    before.write(directory, "before.csv");
    let found_while = |wrong: Wrong| {
        let mut during = Shop::new(2);
        during.wrong = wrong;
        during.run(3_600, 50);
        during.write(directory, "during.csv");
        slow(&["during.csv", "--baseline", "before.csv"], directory)
    };

    let first = &found_while(Wrong::WayToCard)["findings"][0];
    assert_eq!(first["label"], "regression", "{first:#}");
    assert_eq!(first["suspects"], json!(["card"]), "{first:#}");
    assert_eq!([&first["component"]["part"], &first["component"]["callee"]], ["transit", "card"]);

    assert_eq!(regressions(&found_while(Wrong::Nothing)), Vec::<String>::new());
}

#[test]
fn the_moment_at_which_something_changed_is_found() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut shop = Shop::new(3);
    shop.run(0, 360);
    (shop.wrong, shop.version) = (Wrong::Stock, "1.5");
    shop.run(90, 120);
    shop.write(directory, "run.csv");
    let found = changes(&["run.csv"], directory);
    let [printed] = &found[..] else { panic!("{found:#?}") };
    let (what, time) = printed.split_once(", since 14:01:").unwrap();
    assert!(
        (28..=31).contains(&time.trim_end_matches(" UTC").parse::<u64>().unwrap()),
        "{printed}"
    );
    assert!(what.starts_with("regression: stock 1.5 adds "), "{printed}");

    // The same with an explicit time.
    let found = changes(&["run.csv", "--since", "14:01:30"], directory);
    assert!(found.len() == 1 && found[0].starts_with("regression: stock 1.5 adds "), "{found:#?}");
    let found = changes(&["run.csv", "--since", "14:00:40", "--until", "14:01:30"], directory);
    assert_eq!(found, Vec::<String>::new());
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn baseline_latency_has_no_finding_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    for seed in 10..15 {
        let mut shop = Shop::new(seed);
        shop.run(0, 150);
        shop.write(directory, &format!("{}.csv", seed % 2));
        assert_eq!(
            changes(&[&format!("{}.csv", seed % 2)], directory),
            Vec::<String>::new(),
            "{seed}"
        );
        if seed > 10 {
            let found = changes(&["0.csv", "--baseline", "1.csv"], directory);
            assert_eq!(found, Vec::<String>::new(), "{seed}");
        }
    }
}
