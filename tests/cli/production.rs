//! Findings on a simulated raft-rs store under production conditions: their calibration, and the two
//! laws of evidence. `SEEDS=A..B` runs other seeds.

#![allow(clippy::print_stdout, reason = "the calibration prints its table")]

use std::collections::BTreeMap;
use std::path::Path;

use raftlens_formats::internal::format;
use raftlens_tracer::analysis::{
    Analysis, Cause, Confidence, Finding, GapKind, Options, Place, Report,
};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Span, TraceSet};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::program;
use crate::sandbox::Sandbox;

const MS: u64 = 1_000_000;

/// One simulated run.
pub(crate) struct Run {
    truth: Value,
    pub(crate) traces: TraceSet,
}

impl Run {
    pub(crate) fn new(seed: u64, cause: &str, conditions: &str) -> Run {
        let directory = tempfile::tempdir().unwrap();
        let arguments = [
            "sim",
            "--inject",
            cause,
            "--conditions",
            conditions,
            "--seeds",
            &seed.to_string(),
            "-o",
        ];
        program::succeed(program::command(".").args(arguments).arg(directory.path()));

        let read = |name: &str| std::fs::read(Path::join(directory.path(), name)).unwrap();
        let truth = serde_json::from_slice::<Value>(&read("truth.json")).unwrap()["runs"][0].take();
        let mut traces = format::read_shown_as(
            &read(truth["trace"].as_str().unwrap())[..],
            Format::OtlpJsonLines,
        )
        .traces;

        // Number the resources like their stores, from 0.
        let names: Vec<String> =
            traces.resources.iter().map(|it| it.service_name().unwrap().to_owned()).collect();
        for span in &mut traces.spans {
            span.resource =
                names[span.resource as usize]["store-".len()..].parse::<u32>().unwrap() - 1;
        }
        traces.resources.sort_by(|one, other| one.service_name().cmp(&other.service_name()));
        traces.resources.dedup();
        Run { truth, traces }
    }

    /// Returns the first run with this kind of fault.
    fn with_fault(fault: &str, cause: &str, conditions: &str) -> Run {
        (1..20)
            .map(|seed| Run::new(seed, cause, conditions))
            .find(|run| run.truth["fault"] == fault)
            .unwrap()
    }

    fn report(&self) -> Report {
        analyze(self.traces.clone())
    }

    /// Whether a finding has the injected cause, and blames only faulty stores or links.
    fn is_right(&self, finding: &Finding) -> bool {
        // A late ReadIndex message is a network delay too.
        let cause = finding
            .cause
            .map(|cause| if cause == Cause::ReadIndexLate { Cause::QuorumNetwork } else { cause });
        let faulty = self.truth["at_fault"].as_array().unwrap();
        let is_faulty = |place: &Place| {
            faulty.iter().any(|store| *place == Place::Store(store.as_i64().unwrap()))
        };

        cause.is_some_and(|cause| self.truth["causes"][0] == cause.as_str())
            && finding.label != "leader_placement"
            && finding.at_fault.first().is_some_and(|place| place.ends().iter().all(is_faulty))
    }

    fn describe(&self, finding: Option<&Finding>) -> String {
        let found = finding.map(|found| format!("{} {}", found.confidence, found.headline));
        let [seed, fault, stores, conditions] =
            ["seed", "fault", "at_fault", "conditions"].map(|key| &self.truth[key]);
        format!("seed {seed}, {fault} on {stores} with {conditions}: {}", found.unwrap_or_default())
    }
}

fn analyze(traces: TraceSet) -> Report {
    Analysis::from_traces(traces, &Options::default()).report().clone()
}

/// Whether `make soak` runs the test, with all of its seeds or cases.
pub(crate) fn is_soak() -> bool {
    std::env::var_os("RAFTLENS_SOAK").is_some()
}

pub(crate) fn seeds(default: &str) -> std::ops::RangeInclusive<u64> {
    let text = std::env::var("SEEDS").unwrap_or_else(|_| default.to_owned());
    let (first, last) = text.split_once("..").unwrap();
    first.parse().unwrap()..=last.parse().unwrap()
}

#[test]
#[ignore = "long: an accuracy rate needs all its seeds"]
fn confidence_is_calibrated_long_test() {
    let mut rows: BTreeMap<String, (u32, u32)> = BTreeMap::new();
    for run in seeds(if is_soak() { "1..30" } else { "1..15" })
        .map(|seed| Run::new(seed, "random", "random"))
    {
        let report = run.report();
        let first = report.first_finding();
        let mut count = |row: &str, holds: bool, finding| {
            let (good, all) = rows.entry(row.to_owned()).or_default();
            (*good, *all) = (*good + u32::from(holds), *all + 1);
            if !holds {
                println!("{row}: {}", run.describe(finding));
            }
        };

        for finding in
            report.findings.iter().filter(|finding| finding.confidence > Confidence::Possible)
        {
            count(finding.confidence.as_str(), run.is_right(finding), Some(finding));
        }
        let sure = first.filter(|finding| finding.confidence > Confidence::Possible);
        if run.truth["fault"].is_null() {
            count("quiet", sure.is_none(), first);
            continue;
        }

        count("named", sure.is_some_and(|finding| run.is_right(finding)), first);
    }

    println!("{rows:?}");
    for (row, percent) in [("confirmed", 98), ("likely", 85), ("named", 80), ("quiet", 95)] {
        let (good, all) = rows[row];
        assert!(good * 100 >= all * percent, "{row}: {good} of {all}");
    }
}

/// Returns changes of a recording that lose no information.
fn neutral_changes(traces: &TraceSet, rng: &mut SmallRng) -> Vec<(&'static str, TraceSet)> {
    let mut twice = traces.clone();
    twice.spans.extend(traces.spans.iter().cloned());
    twice.spans.shuffle(rng);

    let on_clock = |clock: &dyn Fn(u64) -> u64, store| {
        let mut changed = traces.clone();
        for span in changed.spans.iter_mut().filter(|span| span.resource == store) {
            (span.start_ns, span.end_ns) =
                (clock(span.start_ns), clock(span.start_ns) + span.duration_ns());
        }
        changed
    };
    let offset_ns = rng.random_range(MS..3_000 * MS);

    vec![
        ("a shuffled copy", twice),
        ("clock drift", on_clock(&|ns| ns + offset_ns + ns / 4_000, rng.random_range(0..3))),
        (
            "a clock step",
            on_clock(&|ns| ns + offset_ns * u64::from(ns > 9_000 * MS), rng.random_range(0..3)),
        ),
    ]
}

/// Returns parts of a recording.
fn lossy_changes(traces: &TraceSet, rng: &mut SmallRng) -> Vec<(&'static str, TraceSet)> {
    let without = |is_lost: &dyn Fn(&Span) -> bool| {
        let mut changed = traces.clone();
        changed.spans.retain(|span| !is_lost(span));
        changed
    };
    let hash = |id: u64| SmallRng::seed_from_u64(id).random::<u32>();
    let store = rng.random_range(0..3);

    let mut no_waits = traces.clone();
    for span in no_waits.spans.iter_mut().filter(|span| &*span.name != "raft.stall") {
        span.attributes.retain(|attribute| !attribute.key.ends_with("_ns"));
    }

    vec![
        ("no leader", without(&|span| span.resource == 0)),
        ("no nearest voter", without(&|span| span.resource == 1)),
        ("a short file", without(&|span| span.resource == store && span.start_ns > 6_000 * MS)),
        (
            "a hole in a file",
            without(&|span| {
                span.resource == store && (3_000..12_000).contains(&(span.start_ns / MS))
            }),
        ),
        ("1 trace in 8", without(&|span| hash(span.trace_id.0 as u64) % 8 != 0)),
        ("a fifth of the spans lost", without(&|span| hash(span.span_id.0) % 5 == 0)),
        ("no fsyncs", without(&|span| &*span.name == "raft.persist")),
        ("no stalls", without(&|span| &*span.name == "raft.stall")),
        ("no steps", without(&|span| &*span.name == "raft.step")),
        (
            "only requests",
            without(&|span| matches!(&*span.name, "raft.persist" | "raft.apply" | "raft.stall")),
        ),
        ("no queue times", no_waits),
    ]
}

#[test]
#[ignore = "long: an accuracy rate needs all its seeds"]
fn more_evidence_keeps_a_right_answer_and_less_is_never_confidently_wrong_long_test() {
    let (mut violations, mut lossy, mut still_named) = (Vec::new(), 0, 0);
    for seed in seeds(if is_soak() { "1..14" } else { "1..4" }) {
        let conditions = ["none", "five-voters,load", "distance", "constant"][seed as usize % 4];
        let (run, rng) = (Run::new(seed, "random", conditions), &mut SmallRng::seed_from_u64(seed));
        if !run.report().first_finding().is_some_and(|finding| run.is_right(finding)) {
            continue;
        }

        for (name, traces) in neutral_changes(&run.traces, rng) {
            let report = analyze(traces);
            if !report.first_finding().is_some_and(|finding| run.is_right(finding)) {
                violations.push(format!("{name}: {}", run.describe(report.first_finding())));
            }
        }
        for (name, traces) in lossy_changes(&run.traces, rng) {
            lossy += 1;
            match analyze(traces).first_finding() {
                Some(finding) if run.is_right(finding) => still_named += 1,
                Some(finding) if finding.confidence > Confidence::Possible => {
                    violations.push(format!("{name}: {}", run.describe(Some(finding))));
                }
                _ => {}
            }
        }
    }

    println!("{still_named} of {lossy} parts keep the cause");
    assert!(violations.is_empty(), "{}", violations.join("\n"));
    assert!(still_named * 2 > lossy, "saying nothing is no solution");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_headline_names_the_mechanism_long_test() {
    let rows = [
        ("packet-loss", "quorum_network", "constant", "packet loss "),
        ("large-entries", "quorum_network", "none", "large messages"),
        ("hot-group", "poller_busy", "none", "busy with region 1"),
        ("overload", "poller_busy", "none", "overloaded"),
        ("voter-disks", "disk_sync", "five-voters", "fsync on stores 2, 3 and 4"),
    ];
    for (fault, cause, conditions, words) in rows {
        let report = Run::with_fault(fault, cause, conditions).report();
        assert!(report.findings[0].headline.contains(words), "{}", report.findings[0].headline);
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_recurring_fault_has_its_period_and_a_missing_store_is_named_medium_test() {
    let mut run = Run::with_fault("leader-disk", "disk_sync", "load,skew");
    let report = run.report();
    assert!((2_500 * MS..3_700 * MS).contains(&report.findings[0].impact.period_ns.unwrap()));
    assert_eq!(report.gaps, []);

    run.traces.spans.retain(|span| span.resource != 0);
    let report = run.report();
    assert_eq!((report.gaps[0].kind, &report.gaps[0].stores[..]), (GapKind::NoSpans, &[1][..]));
    assert_eq!(
        (report.findings[0].confidence, &report.findings[0].at_fault[..]),
        (Confidence::Possible, &[Place::Store(1)][..])
    );
}

#[test]
#[ignore = "medium: slow without optimization"]
fn distance_is_a_finding_only_if_the_leader_is_far_from_all_clients_medium_test() {
    assert!(Run::new(1, "none", "distance,dump").report().findings.is_empty());
    let mut run = Run::new(1, "none", "distance");
    assert!(run.report().findings.is_empty());

    let mut options = Options::default();
    options.baseline = Some(Analysis::from_traces(run.traces.clone(), &options).into());
    assert!(Analysis::from_traces(run.traces.clone(), &options).report().findings.is_empty());

    run.traces.spans.retain(|span| &*span.name != "raft.read" || span.resource == 2);
    assert_eq!(run.report().findings[0].label, "leader_placement");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_seed_gives_the_same_run_medium_test() {
    let [first, second] = [(); 2].map(|()| Run::new(7, "random", "random"));
    assert!(first.truth == second.truth && first.traces == second.traces);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_export_shows_a_message_to_a_blocked_store_as_queued_medium_test() {
    let sandbox = Sandbox::new();
    sandbox.write(
        "run.otlp.jsonl",
        &Run::new(1, "disk_sync", "none").traces,
        Format::OtlpJsonLines,
    );
    sandbox.stdout(&["convert", "run.otlp.jsonl", "--slow", "-o", "slow.jaeger.json"]);

    assert!(sandbox.read_text("slow.jaeger.json").contains(r#""ack queued""#));
}
