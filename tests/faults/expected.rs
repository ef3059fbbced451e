//! Compares a report with the injected fault, and its counts and p99 with the client's log.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use crate::client_log::{Operation, Request};

/// The labels of the stalls that a busy host causes by itself.
const HOST_NOISE: [&str; 2] = ["runtime_stall", "disk_sync"];
/// The tolerance of a p99. A client also times what lies just outside a span, where its thread may be
/// preempted. That can move a request across the rank, so the bounds are at the neighbouring percentiles.
const P99_QUANTILES: [f64; 2] = [0.985, 0.995];
const P99_SHARE: f64 = 0.1;
const P99_SLACK: Duration = Duration::from_millis(10);
/// The most requests that a killed client has begun and not logged: a few for each of its tasks.
const MAX_UNLOGGED: usize = 20;

/// The place of a fault.
#[derive(Clone, Debug)]
enum Place {
    /// There is no fault.
    Nowhere,
    /// The process: a report names no store, or all three.
    Process,
    /// A store that a report must name, and those that it may name.
    Store { store: u64, others: Vec<u64> },
}

/// The first finding that is true to a fault.
#[derive(Debug)]
pub(crate) struct Expected {
    /// It has one of these.
    labels: &'static [&'static str],
    place: Place,
    /// A part of its headline.
    phrase: &'static str,
}

impl Expected {
    pub(crate) fn no_fault() -> Expected {
        Expected { labels: &HOST_NOISE, place: Place::Nowhere, phrase: "" }
    }

    pub(crate) fn of_process(labels: &'static [&'static str]) -> Expected {
        Expected { labels, place: Place::Process, phrase: "" }
    }

    pub(crate) fn on_store(store: u64, labels: &'static [&'static str]) -> Expected {
        Expected { labels, place: Place::Store { store, others: Vec::new() }, phrase: "" }
    }

    /// Lets the finding on a store also name others, which the fault has reached.
    pub(crate) fn or_also_on(mut self, stores: Vec<u64>) -> Expected {
        if let Place::Store { others, .. } = &mut self.place {
            *others = stores;
        }
        self
    }

    /// Also demands a phrase in the headline.
    pub(crate) fn saying(self, phrase: &'static str) -> Expected {
        Expected { phrase, ..self }
    }

    /// Returns what is wrong in the JSON of `raftlens slow`. It may lack the requests of the last `max_loss`.
    pub(crate) fn mistakes(
        &self,
        report: &Value,
        log: &[Request],
        max_loss: Option<Duration>,
    ) -> Vec<String> {
        let mut mistakes = self.mistakes_in_finding(&report["findings"][0]);
        for operation in Operation::ALL {
            mistakes.extend(mistakes_in_figures(report, operation, log, max_loss));
        }
        mistakes
    }

    fn mistakes_in_finding(&self, finding: &Value) -> Vec<String> {
        let Some(label) = finding["label"].as_str() else {
            return match self.place {
                Place::Nowhere => Vec::new(),
                _ => vec![format!("there is no finding; expected {:?}", self.labels)],
            };
        };
        let headline = finding["headline"].as_str().unwrap();

        let mut mistakes = Vec::new();
        if !self.labels.contains(&label) {
            mistakes.push(format!("the label is {label}; expected {:?}", self.labels));
        }
        if !headline.contains(self.phrase) {
            mistakes.push(format!("the headline {headline:?} lacks {:?}", self.phrase));
        }

        let named = [("at_fault", stores_at_fault(finding)), ("the headline", stores_in(headline))];
        for (part, stores) in named {
            if !self.place.admits(&stores) {
                mistakes
                    .push(format!("{part} has the stores {stores:?}; expected {:?}", self.place));
            }
        }
        mistakes
    }
}

impl Place {
    fn admits(&self, stores: &BTreeSet<u64>) -> bool {
        match self {
            Place::Nowhere => true,
            Place::Process => stores.is_empty() || *stores == BTreeSet::from([1, 2, 3]),
            Place::Store { store, others } => {
                stores.contains(store) && stores.iter().all(|it| it == store || others.contains(it))
            }
        }
    }
}

fn stores_at_fault(finding: &Value) -> BTreeSet<u64> {
    let mut stores = BTreeSet::new();
    for place in finding["at_fault"].as_array().unwrap() {
        let ends = place["ends"].as_array().into_iter().flatten();
        stores.extend(ends.chain([place]).filter_map(|place| place["store_id"].as_u64()));
    }
    stores
}

/// Returns the numbers in phrases such as `store 1` and `stores 1, 2 and 3`.
fn stores_in(headline: &str) -> BTreeSet<u64> {
    let mut stores = BTreeSet::new();
    let mut words = headline.split([' ', '(']);

    while let Some(word) = words.next() {
        let following = Vec::from_iter(words.clone());
        let list = match word {
            "store" => following.get(..1),
            // A list ends with the number after its `and`.
            "stores" => {
                following.iter().position(|it| *it == "and").and_then(|at| following.get(..at + 2))
            }
            _ => None,
        };

        let items = list.into_iter().flatten().filter(|item| **item != "and");
        stores.extend(items.map_while(|item| leading_number(item)));
    }
    stores
}

fn leading_number(word: &str) -> Option<u64> {
    word.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok()
}

fn mistakes_in_figures(
    report: &Value,
    operation: Operation,
    log: &[Request],
    max_loss: Option<Duration>,
) -> Vec<String> {
    let name = operation.population();
    let budget = report["budgets"].as_array().unwrap().iter().find(|it| it["population"] == name);
    let figure = |key: &str| budget.map_or(0, |budget| budget[key].as_u64().unwrap());

    let mut requests = Vec::from_iter(log.iter().filter(|it| it.operation == operation));
    let (count, logged) = (figure("requests") as usize, requests.len());
    let counts = match max_loss {
        None => logged..=logged,
        Some(max_loss) => {
            let written_until = log.last().unwrap().end.saturating_sub(max_loss);
            requests.partition_point(|it| it.end <= written_until)..=logged + MAX_UNLOGGED
        }
    };

    let mut mistakes = Vec::new();
    if !counts.contains(&count) {
        mistakes.push(format!("the report has {count} {name}; the client had {counts:?}"));
    }
    if max_loss.is_some() {
        requests.truncate(count);
    }

    let (failed, true_failed) =
        (figure("failed"), requests.iter().filter(|it| it.has_failed).count());
    if failed != true_failed as u64 {
        mistakes
            .push(format!("the report has {failed} failed {name}; the client had {true_failed}"));
    }

    let p99 = Duration::from_nanos(figure("p99_ns"));
    if let Some([least, most]) = p99_bounds(&requests)
        && !(least..=most).contains(&p99)
    {
        mistakes.push(format!(
            "the p99 of the {name} is {p99:?}; the client had {least:?} to {most:?}"
        ));
    }
    mistakes
}

/// Returns the least and the greatest p99 that agree with some requests, if there are any.
fn p99_bounds(requests: &[&Request]) -> Option<[Duration; 2]> {
    let mut latencies = Vec::from_iter(requests.iter().map(|request| request.latency));
    latencies.sort();

    let last = latencies.len().checked_sub(1)? as f64;
    let least = latencies[(last * P99_QUANTILES[0]).floor() as usize];
    let most = latencies[(last * P99_QUANTILES[1]).ceil() as usize];
    Some([
        least.mul_f64(1.0 - P99_SHARE).saturating_sub(P99_SLACK),
        most.mul_f64(1.0 + P99_SHARE) + P99_SLACK,
    ])
}

#[test]
fn a_headline_names_stores_and_no_other_numbers() {
    for (headline, stores) in [
        ("store 2, 9 times (store 3's disk)", &[2, 3][..]),
        ("fsync on stores 1 and 2; 54 requests on other stores, links or regions", &[1, 2]),
        ("stores 1, 2 and 3, 40 times", &[1, 2, 3]),
        ("all stores paused for 2 s and 5 ms", &[]),
    ] {
        assert_eq!(Vec::from_iter(stores_in(headline)), stores, "{headline}");
    }
}

#[test]
fn each_kind_of_mistake_is_noticed() {
    use serde_json::json;

    let read = |second| Request {
        operation: Operation::Read,
        end: Duration::from_secs(second),
        latency: Duration::from_millis(100),
        has_failed: second == 1,
    };
    let log = Vec::from_iter((1..=10).map(read));
    let right = json!({
        "findings": [{"label": "disk_sync", "headline": "slow fsync on store 2, 9 times", "at_fault": [{"store_id": 2}]}],
        "budgets": [{"population": "reads", "requests": 10, "failed": 1, "p99_ns": 100_000_000}],
    });
    let expected = Expected::on_store(2, &["disk_sync"]).saying("fsync");
    let mistakes_with = |pointer: &str, value: Value, max_loss| {
        let mut report = right.clone();
        *report.pointer_mut(pointer).unwrap() = value;
        expected.mistakes(&report, &log, max_loss).len()
    };

    assert_eq!(expected.mistakes(&right, &log, None), [""; 0]);
    for (pointer, value) in [
        ("/findings", json!([])),
        ("/findings/0/label", json!("write_stall")),
        ("/findings/0/headline", json!("slow fsync on stores 1 and 2")),
        ("/findings/0/headline", json!("slow disk on store 2")),
        ("/findings/0/at_fault/0/store_id", json!(1)),
        ("/budgets/0/requests", json!(9)),
        ("/budgets/0/failed", json!(0)),
        ("/budgets/0/p99_ns", json!(50_000_000)),
    ] {
        assert_eq!(mistakes_with(pointer, value, None), 1, "{pointer}");
    }

    let max_loss = Some(Duration::from_secs(3));
    let after_sigkill = |count| mistakes_with("/budgets/0/requests", json!(count), max_loss);
    assert_eq!([7, 6].map(after_sigkill), [0, 1]);
    assert_eq!(Expected::of_process(&["disk_sync"]).mistakes(&right, &log, None).len(), 2);
}
