//! A query to a backend is analyzed with its context, or reported as partial; against mocks.

pub(crate) mod cluster;
mod server;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cluster::{SLOW_WRITE, slow_follower_disks};
use flate2::read::GzDecoder;
use raftlens_test_support::http::{Server, response};
use serde_json::Value;

use crate::program;

pub(crate) fn json(arguments: &[&str]) -> Value {
    serde_json::from_str(&program::stdout(".", &[arguments, &["--json"]].concat())).unwrap()
}

/// Returns the cause and the places of a finding or a verdict.
pub(crate) fn fault(found: &Value) -> String {
    let places = found["at_fault"].as_array().into_iter().flatten();
    let mut places: Vec<&str> = places.filter_map(|place| place["name"].as_str()).collect();
    places.sort_unstable();
    format!("{}: {}", found["cause"].as_str().unwrap_or("no cause"), places.join(", "))
}

pub(crate) const FOLLOWER_DISKS: &str = "disk_sync: store 2, store 3";

fn is_partial(report: &Value) -> bool {
    report["gaps"].as_array().unwrap().iter().any(|gap| gap["kind"] == "not_fetched")
}

/// Starts a mock of Jaeger below the base path `/ui`.
fn jaeger(writes: u64, age_s: u64) -> Server {
    let all = slow_follower_disks(writes, age_s);
    Server::start(move |_, target| server::jaeger(&all, target.strip_prefix("/ui").unwrap()))
}

#[test]
fn a_link_is_explained_by_the_fsyncs_of_other_stores() {
    let server = jaeger(400, 90_000);
    let link = format!("{}/ui/trace/{SLOW_WRITE}", server.url);

    let report = json(&["explain", &link.replace("//", "//ann:secret@")]);
    assert_eq!(fault(&report["reads"][0]), FOLLOWER_DISKS);
    assert_eq!((report["trace_url"].as_str(), server.requests().len()), (Some(&*link), 4));
    assert!(!is_partial(&report));

    assert!(program::stdout(".", &["explain", &link, "-f", "svg"]).contains("fsync"));
    let comparison =
        program::run(".", &["diff", &format!("{}/ui/trace/7...{SLOW_WRITE}", server.url)]);
    assert!(String::from_utf8_lossy(&comparison.stdout).contains("40.7 ms"), "{comparison:?}");
}

#[test]
fn a_search_for_slow_requests_gets_typical_ones_and_links_back() {
    let server = jaeger(400, 600);
    let search = format!("{}/ui/search?service=store-1&tags={{\"slow\":\"true\"}}", server.url);

    let report = json(&["slow", &search]);
    assert_eq!(fault(&report["findings"][0]), FOLLOWER_DISKS);
    assert_eq!(report["scope"], "selection");

    let link = report["findings"][0]["example_urls"][0].as_str().unwrap();
    assert!(program::stdout(".", &["slow", &search]).contains(&format!("trace: {link}\n")));
}

#[test]
fn the_page_links_back() {
    let traces = format!("{}/ui/trace/", jaeger(220, 600).url);
    let page = program::stdout(".", &["view", &format!("{traces}{SLOW_WRITE}"), "-o", "-"]);

    let element = page.split("<script type=\"text/plain\"").nth(1).unwrap();
    let packed = STANDARD.decode(element.split(['>', '<']).nth(1).unwrap()).unwrap();
    let overview: Value = serde_json::from_reader(GzDecoder::new(&packed[..])).unwrap();
    assert_eq!(overview["trace_url"], traces);
    assert_eq!(overview["rows"]["id"][0].as_str().unwrap().len(), 32);
}

#[test]
fn since_reaches_the_query_and_a_long_period_is_paged() {
    let search = format!("jaeger:{}/ui?service=store-1", jaeger(1_500, 9_000).url);
    let since = (std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() - 10_000).to_string();

    let report = json(&["slow", &search, "--since", &since]);
    assert_eq!(report["budgets"][0]["requests"], 1_500);
    assert_eq!(fault(&report["findings"][0]), FOLLOWER_DISKS);
    assert!(!is_partial(&report));
}

#[test]
fn a_failure_midway_makes_the_report_partial() {
    let all = slow_follower_disks(400, 600);
    let server = Server::start(move |number, target| match number {
        ..=2 => server::jaeger(&all, target),
        _ => response("500 Internal Server Error", "shard down"),
    });

    let report = json(&["slow", &format!("{}/search?service=store-1", server.url)]);
    assert!(is_partial(&report) && report["gaps"].to_string().contains("shard down"));
    assert_eq!(report["findings"][0]["confidence"], "possible");
    assert_eq!(server.requests().len(), 3);
}

#[test]
fn a_redirect_to_another_host_is_refused() {
    let other = Server::start(|_, _| response("200 OK", "{}"));
    let moved = format!("302 Found\r\nLocation: {}", other.url.replace("127.0.0.1", "localhost"));
    let server = Server::start(move |_, _| response(&moved, ""));

    let output = program::run(".", &["explain", &format!("{}/trace/1", server.url)]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("redirected to"), "{output:?}");
    assert_eq!(other.requests().len(), 0);
}

#[test]
fn the_jaeger_view_has_the_blocking_fsync_and_names_its_stores() {
    let search = format!("{}/ui/search?service=store-1", jaeger(400, 600).url);
    let view = program::stdout(".", &["convert", &search, "--slow", "-f", "jaeger"]);

    assert_eq!(view.matches("\"cause: slow disk (fsync)\"").count(), 20);
    assert_eq!(view.matches("\"blocked by Raft log fsync\"").count(), 20);
}

#[test]
fn a_trace_in_tempo_gets_the_same_context() {
    let all = slow_follower_disks(400, 600);
    let server = Server::start(move |_, target| server::tempo(&all, target));

    let report = json(&["explain", &format!("tempo:{}", server.url), &SLOW_WRITE.to_string()]);
    assert_eq!(fault(&report["reads"][0]), FOLLOWER_DISKS);
}
