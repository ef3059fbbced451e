//! For the tests: runs a cluster, and compares the verdicts with the latencies that its client
//! measured. With `--nocapture`, the tests print the score of each run.

#![allow(clippy::print_stdout, reason = "the scores are the output of this example")]

use std::collections::{BTreeSet, HashMap};
use std::time::{Duration, Instant};
use std::{fs, thread};

use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::detect::Totals;
use raftlens_tracer::analysis::{Cause, Options};
use raftlens_tracer::model::{TraceId, TraceSet};

use crate::fault::Fault;
use crate::harness::{AFFECTED, Request, Run};

/// The required share of affected requests with the right verdict, in percent; the count is rounded down.
const MIN_PERCENT_RIGHT: usize = 95;
/// A fault affects about 20 reads and 6 writes; with fewer than this, it was not injected properly.
const MIN_AFFECTED: usize = 10;
/// Maximum number of runs per fault and kind of recording: on an idle machine, and on a busy one.
const MAX_IDLE_RUNS: usize = 3;
const MAX_RUNS: usize = 15;
/// The machine is busy if a sleeping thread wakes this late: more than a time slice of Linux.
const LATE_WAKEUP: Duration = Duration::from_millis(8);

/// One run, analyzed without a threshold.
struct Outcome {
    run: String,
    traces: TraceSet,
    explained: Totals,
    requests: Vec<Request>,
}

fn run(fault: Fault, has_recorder: bool) -> Outcome {
    let directory = tempfile::tempdir().unwrap();
    let run = Run { fault, directory: directory.path().to_owned(), has_recorder, short: None };
    let requests = run.start(&["--exact", "tests::process", "--ignored", "--nocapture"]).unwrap();
    assert!(requests.len() >= 20, "only {} requests", requests.len());
    let mut traces = TraceSet::default();
    for file in fs::read_dir(directory.path()).unwrap() {
        let bytes = fs::read(file.unwrap().path()).unwrap();
        if !bytes.is_empty() {
            traces.append(raftlens_tracer::format::read(&bytes[..]).unwrap().traces);
        }
    }
    let mut options = Options::embedded();
    options.top = 1_000;
    let mut pipeline = Pipeline::new(&options);
    pipeline.add(traces.clone());
    let run = format!("{fault:?}, {}", if has_recorder { "recorder" } else { "OTLP" });
    Outcome { run, traces, explained: pipeline.finish(), requests }
}

/// Runs a cluster, and also returns whether the machine was busy, by a timer outside of the cluster.
fn run_and_watch_machine(fault: Fault, has_recorder: bool) -> (Outcome, bool) {
    let running = thread::spawn(move || run(fault, has_recorder));
    let mut was_busy = false;
    while !running.is_finished() {
        let asleep = Instant::now();
        thread::sleep(Duration::from_millis(1));
        was_busy |= asleep.elapsed() > LATE_WAKEUP;
    }
    (running.join().unwrap(), was_busy)
}

/// Checks a run with each kind of recording. A stall of the test machine is a real fault that gets its
/// own verdict, so a run that fails the check is repeated: twice, and more often on a busy machine.
fn assert_runs(fault: Fault, check: impl Fn(&Outcome) -> Result<(), String> + Sync) {
    let passes = |has_recorder| {
        let (mut errors, mut idle_runs) = (Vec::new(), 0);
        loop {
            let (outcome, was_busy) = run_and_watch_machine(fault, has_recorder);
            let Err(error) = check(&outcome) else { return };

            println!("{error}");
            errors.push(error);
            idle_runs += usize::from(!was_busy);
            assert!(idle_runs < MAX_IDLE_RUNS && errors.len() < MAX_RUNS, "{errors:#?}");
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| passes(false));
        passes(true);
    });
}

/// Asserts the cause and a part of the verdict for the affected reads and writes. In an election, the
/// client's store is a follower, which does not wait for writes.
pub(crate) fn assert_verdict(fault: Fault, cause: Cause, part: &str) {
    assert_runs(fault, |outcome| {
        check_verdicts(outcome, false, fault, cause, part)?;
        if fault == Fault::Election {
            Ok(())
        } else {
            check_verdicts(outcome, true, fault, cause, part)
        }
    });
}

/// Checks the affected reads or writes, and that one of them is a trace across the client and the
/// stores. A request that was not recorded counts as wrong.
fn check_verdicts(
    Outcome { run, traces, explained, requests }: &Outcome,
    is_write: bool,
    fault: Fault,
    cause: Cause,
    part: &str,
) -> Result<(), String> {
    let (run, totals, min_affected) = match is_write {
        true => (format!("{run}, writes"), &explained.writes, MIN_AFFECTED / 3),
        false => (format!("{run}, reads"), &explained.reads, MIN_AFFECTED),
    };
    let findings = totals.findings();
    let slow = findings.iter().flat_map(|(_, group)| &group.slowest);
    let verdicts: HashMap<_, _> = slow.map(|slow| (slow.read.trace_id, &slow.verdict)).collect();
    let is_right = |request: &&Request| {
        let verdict = verdicts.get(&request.trace);
        verdict.is_some_and(|verdict| {
            verdict.cause.nearest() == cause && verdict.headline.contains(part)
        })
    };
    let is_affected =
        |request: &&Request| request.is_write == is_write && request.latency >= AFFECTED;
    let (right, wrong): (Vec<_>, Vec<_>) = requests.iter().filter(is_affected).partition(is_right);
    let affected = right.len() + wrong.len();
    println!("{run}: {} of {affected} right", right.len());
    if affected < min_affected || right.len() < affected * MIN_PERCENT_RIGHT / 100 {
        let describe = |request: &Request| {
            (request.latency, verdicts.get(&request.trace).map(|verdict| &verdict.headline))
        };
        let wrong: Vec<_> = wrong.into_iter().take(10).map(describe).collect();
        return Err(format!("{run}: of {affected} affected, the first wrong ones: {wrong:?}"));
    }
    let processes = |trace: TraceId| {
        let spans = traces.spans.iter().filter(|span| span.trace_id == trace);
        spans.map(|span| span.resource).collect::<BTreeSet<_>>().len()
    };
    let most = right.iter().map(|request| processes(request.trace)).max().unwrap_or(0);
    // The old leader is cut off in an election. A write may commit before it is sent to store 3, and so
    // may a read of openraft 0.10, which has one heartbeat in flight.
    let shares_heartbeats = env!("CARGO_CRATE_NAME") == "cluster_0_10";
    let expected = if fault == Fault::Election || is_write || shares_heartbeats { 3 } else { 4 };
    (most >= expected).then_some(()).ok_or(format!("{run}: no trace has over {most} processes"))
}

/// Asserts that a cluster without a fault has no finding, on reads, on writes or on the client's requests.
pub(crate) fn assert_no_finding() {
    assert_runs(Fault::None, |Outcome { run, explained, .. }| {
        let on_reads = [explained.reads.findings(), explained.writes.findings()].concat();
        let on_reads = on_reads.iter().map(|(_, group)| &group.slowest[0].verdict.headline);
        let on_requests = explained.paths.reasons().findings.iter().map(|found| &found.headline);
        let findings: Vec<_> = on_reads.chain(on_requests).collect();
        println!("{run}: {} findings", findings.len());
        findings.is_empty().then_some(()).ok_or(format!("{run}: {findings:?}"))
    });
}
