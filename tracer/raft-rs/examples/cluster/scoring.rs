//! For the tests: runs a cluster, and compares the verdicts with the latencies that its client
//! measured. With `--nocapture`, the tests print the score of each run.

#![allow(clippy::print_stdout, reason = "the scores are the figures of BENCHMARKS.md")]

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;
use std::{fs, thread};

use raftlens_tracer::explain::{Cause, Explained, Explainer, Settings};
use raftlens_tracer::model::{TraceId, TraceSet};

use crate::fault::Fault;
use crate::harness::{AFFECTED, Run};

/// The required share of affected reads with the right verdict, in percent.
const MIN_PERCENT_RIGHT: usize = 95;
/// A fault affects about 30 reads; with fewer than this, it was not injected properly.
const MIN_AFFECTED: usize = 10;
/// Maximum number of runs per fault and kind of recording.
const MAX_RUNS: usize = 3;

/// One run, analyzed without a threshold.
struct Outcome {
    run: String,
    traces: TraceSet,
    explained: Explained,
    latencies: Vec<(TraceId, Duration)>,
}

fn run(fault: Fault, has_recorder: bool) -> Outcome {
    let directory = tempfile::tempdir().unwrap();
    let run = Run { fault, directory: directory.path().to_owned(), has_recorder };
    let latencies = run.start(&["--exact", "tests::process", "--ignored", "--nocapture"]).unwrap();
    assert!(latencies.len() >= 20, "only {} reads", latencies.len());
    let mut traces = TraceSet::default();
    for file in fs::read_dir(directory.path()).unwrap() {
        let bytes = fs::read(file.unwrap().path()).unwrap();
        if !bytes.is_empty() {
            traces.append(raftlens_tracer::format::read(&bytes[..]).unwrap().traces);
        }
    }
    let mut explainer = Explainer::new(Settings { keep: 1_000, ..Settings::default() });
    explainer.add(traces.clone());
    let run = format!("{fault:?}, {}", if has_recorder { "recorder" } else { "OTLP" });
    Outcome { run, traces, explained: explainer.finish(), latencies }
}

/// Checks a run with each kind of recording. A stall of the test machine is a real fault that gets its
/// own verdict, so a run that fails the check is repeated, twice at most.
fn assert_runs(fault: Fault, check: impl Fn(&Outcome) -> Result<(), String> + Sync) {
    let passes = |has_recorder| {
        let mut errors = Vec::new();
        while let Err(error) = check(&run(fault, has_recorder)) {
            println!("{error}");
            errors.push(error);
            assert!(errors.len() < MAX_RUNS, "{errors:#?}");
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| passes(false));
        passes(true);
    });
}

/// Asserts the cause and a part of the verdict for the affected reads, and that one of them is a
/// trace across the client and all three stores. A read that was not recorded counts as wrong.
pub(crate) fn assert_verdict(fault: Fault, cause: Cause, part: &str) {
    assert_runs(fault, |Outcome { run, traces, explained, latencies }| {
        let findings = explained.reads.findings();
        let slow = findings.iter().flat_map(|(_, group)| &group.slowest);
        let verdicts: HashMap<_, _> =
            slow.map(|slow| (slow.read.trace_id, &slow.verdict)).collect();
        let is_right = |trace| {
            let verdict = verdicts.get(trace);
            verdict.is_some_and(|verdict| verdict.cause == cause && verdict.sentence.contains(part))
        };
        let affected = latencies.iter().filter(|(_, latency)| *latency >= AFFECTED);
        let (right, wrong): (Vec<_>, Vec<_>) = affected.partition(|(trace, _)| is_right(trace));
        let affected = right.len() + wrong.len();
        println!("{run}: {} of {affected} right", right.len());
        if affected < MIN_AFFECTED || right.len() * 100 < affected * MIN_PERCENT_RIGHT {
            let describe = |(trace, latency): &(TraceId, Duration)| {
                (*latency, verdicts.get(trace).map(|verdict| &verdict.sentence))
            };
            let wrong: Vec<_> = wrong.into_iter().map(describe).collect();
            return Err(format!("{run}: of {affected} affected reads, these are wrong: {wrong:?}"));
        }
        let processes = |trace: TraceId| {
            let spans = traces.spans.iter().filter(|span| span.trace_id == trace);
            spans.map(|span| span.resource).collect::<BTreeSet<_>>().len()
        };
        let most = right.iter().map(|(trace, _)| processes(*trace)).max().unwrap_or(0);
        // The old leader is cut off in an election.
        let expected = if fault == Fault::Election { 3 } else { 4 };
        (most >= expected).then_some(()).ok_or(format!("{run}: no trace has over {most} processes"))
    });
}

/// Asserts that a cluster without a fault has no finding, on reads or on the client's requests.
pub(crate) fn assert_no_finding() {
    assert_runs(Fault::None, |Outcome { run, explained, .. }| {
        let on_reads = explained.reads.findings();
        let on_reads = on_reads.iter().map(|(_, group)| &group.slowest[0].verdict.sentence);
        let on_requests = explained.paths.reasons().findings.iter().map(|found| &found.headline);
        let findings: Vec<_> = on_reads.chain(on_requests).collect();
        println!("{run}: {} findings", findings.len());
        findings.is_empty().then_some(()).ok_or(format!("{run}: {findings:?}"))
    });
}
