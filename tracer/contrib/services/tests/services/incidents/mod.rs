//! Accuracy and calibration of findings on generated incidents. The thresholds were adjusted on
//! seeds 0 to 399; for figures, use others:
//!
//! ```text
//! SEEDS=1000..2000 cargo test --release -p raftlens-services --test services incidents:: -- --include-ignored --nocapture
//! ```
#![allow(clippy::print_stdout, reason = "the figures are the result")]

mod generator;
mod storage;

use std::collections::BTreeMap;

use raftlens_analysis::{Analysis, ComponentPart, Confidence, Finding, Novelty, Pattern, Test};

use crate::analyzed::analyzed;
use crate::compared::compared;
use generator::{Fault, System, host_name, service_name};

/// Whether a fault shows in the traces: at least 12 requests have a failed call, or they take 30%
/// longer than they would have.
fn shows(system: &System, faulty_ms: &[f64]) -> bool {
    let healthy_ms = system.record(1, false).durations_ms;
    let pairs = || faulty_ms.iter().zip(&healthy_ms).filter(|(faulty, healthy)| faulty != healthy);
    let (faulty, healthy) = pairs().fold((0.0, 0.0), |sum, pair| (sum.0 + pair.0, sum.1 + pair.1));
    let affected = pairs().count() as f64;
    affected >= 12.0 && (faulty.is_nan() || faulty - healthy >= 0.3 * healthy)
}

/// Whether a finding names the injected fault.
fn is_right(system: &System, finding: &Finding) -> bool {
    let service = service_name(system.service);
    let host = Test::Equals(host_name(system.service, system.replica));
    let component = &finding.component;
    match system.fault {
        Fault::None | Fault::Mix => false,
        Fault::Global => finding.subject() == "all services",
        Fault::Pool | Fault::Mutex => {
            finding.service().pattern == Some(Pattern::ConcurrencyLimit)
                && component.operation == storage::LEDGER
        }
        Fault::CacheMiss => component.operation == storage::QUERY,
        Fault::HandledErrors => {
            component.operation == storage::CACHE
                && (finding.is_counted() || finding.service().pattern == Some(Pattern::Retries))
        }
        Fault::SlowHost | Fault::DeadHost => finding
            .service()
            .predicate
            .iter()
            .chain(&finding.service().also)
            .any(|predicate| predicate.test == host),
        _ if !finding.service().suspects.is_empty() => {
            finding.service().suspects.contains(&service)
        }
        _ => {
            component.service == service
                || component.part == ComponentPart::Transit && component.callee == Some(service)
        }
    }
}

/// Returns the findings that claim an incident. A loop of calls is a true N+1 in any recording.
fn alarms(analysis: &Analysis) -> impl Iterator<Item = &Finding> {
    let findings = analysis.report().findings.iter();
    findings.filter(|finding| {
        finding.is_current()
            && (finding.impact.novelty == Some(Novelty::New)
                || finding.service().pattern != Some(Pattern::RepeatedCalls))
    })
}

/// Analyses the systems of a range of seeds, and returns the rate of right answers by measure.
fn measure(system: fn(u64) -> System) -> impl Fn(&str) -> f64 {
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "0..60".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    // Numbers of right and of all cases.
    let mut tally: BTreeMap<String, [u32; 2]> = BTreeMap::new();
    let mut count = |name: String, is_right: bool| {
        let counts = tally.entry(name).or_default();
        *counts = [counts[0] + u32::from(is_right), counts[1] + 1];
    };
    for seed in first.parse().unwrap()..end.parse().unwrap() {
        let system = system(seed);
        let recording = system.record(1, true);
        let analysis = match system.window {
            Some(_) => analyzed(recording.traces),
            None => compared(recording.traces, system.record(0, false).traces),
        };
        let first = alarms(&analysis).next();
        let is_first_right = first.is_some_and(|finding| is_right(&system, finding));
        if let Some(finding) = first {
            count(format!("first findings that are {}", finding.confidence), is_first_right);
        }
        let is_miss = match system.fault {
            Fault::None => {
                let name = if system.window.is_none() { "pairs" } else { "single recordings" };
                count(format!("quiet on fault-free {name}"), first.is_none());
                first.is_some()
            }
            // No step is slower, and the table of operations has the counts.
            Fault::Mix => first.is_some(),
            fault if shows(&system, &recording.durations_ms) => {
                count(format!("fault first: {fault:?}"), is_first_right);
                count("fault first".to_owned(), is_first_right);
                !is_first_right
            }
            _ => first.is_some() && !is_first_right,
        };
        if is_miss {
            let found = first.map(|finding| {
                format!("{} {}: {}", finding.confidence, finding.label, finding.headline)
            });
            let System { fault, service, size, window, storage, .. } = system;
            println!(
                "seed {seed}: {fault:?} {} size {size:.2} {window:.2?} {storage:.2?}: {found:?}",
                service_name(service)
            );
        }
    }
    for (name, [right, all]) in &tally {
        println!("{right:5} of {all:5}  {name}");
    }
    move |name: &str| f64::from(tally[name][0]) / f64::from(tally[name][1])
}

#[test]
#[ignore = "long: an accuracy rate needs all its seeds"]
fn limits_cache_misses_and_handled_errors_come_first_long_test() {
    let rate = measure(System::with_storage);
    assert!(rate("fault first") >= 0.81, "measured on seeds 0 to 59: 30 of 37");
    assert!(rate("quiet on fault-free pairs") >= 0.99);
    assert!(rate("quiet on fault-free single recordings") >= 0.99);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn injected_faults_come_first_and_confirmed_findings_are_right_long_test() {
    let rate = measure(System::new);
    assert!(rate("fault first") >= 0.84, "measured on seeds 0 to 59: 27 of 32");
    assert!(rate("quiet on fault-free pairs") >= 0.99);
    assert!(rate(&format!("first findings that are {}", Confidence::Confirmed)) >= 0.98);
}
