//! Plays a script, and returns both the simulator's truth and the findings on its spans.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_core::Tracer;
use raftlens_core::sim::script::play_with;
use raftlens_core::sim::{AskRead, Asked, Happening, OpId, OpResult, Watch};
use raftlens_tracer::analysis::{Analysis, Finding, Options, Population};
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::simulated::Recorder;
use tracing::level_filters::LevelFilter;

use crate::scenario::Scenario;

#[path = "../../src/cmd/sim/propagation.rs"]
mod propagation;

/// A read that takes longer is harmed, in nanoseconds: 25 times the slowest healthy read.
const HARMED_NS: u64 = 10_000_000;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Counts {
    pub(crate) reads: u64,
    pub(crate) failed: u64,
}

/// What happened, from the simulator's own record and without any span.
#[derive(Debug, Default)]
pub(crate) struct Truth {
    pub(crate) counts: Counts,
    /// Whether a peer won an election after the first request.
    pub(crate) has_election: bool,
    /// The reads that failed or were slow.
    harmed: BTreeSet<OpId>,
}

impl Truth {
    /// Plays a script, and calls `at_end` while its stores still run.
    fn play_and<T>(script: &str, watch: &Watch, at_end: impl FnOnce() -> T) -> (Truth, T) {
        let played = play_with(script, &[], |config| {
            config.tracer = Tracer::new(propagation::RecordedPropagator);
            config.watch = Some(Watch { story: 0..u64::MAX, ..watch.clone() });
        });
        let world = played.unwrap().world.unwrap();
        let story = world.story();

        let mut truth = Truth::default();
        let mut periods_ns = BTreeMap::new();
        for scene in &story.scenes {
            match &scene.what {
                Happening::Called(op) => {
                    periods_ns.insert(*op, scene.at_ns..watch.time.now_ns());
                }
                Happening::Answered(op, _) => periods_ns.get_mut(op).unwrap().end = scene.at_ns,
                Happening::Leads { .. } => truth.has_election |= !periods_ns.is_empty(),
                _ => {}
            }
        }

        for (op, period_ns) in periods_ns {
            let operation = &story.operations[&op];
            let Asked::Read(ask) = operation.asked else { continue };
            let has_failed = matches!(operation.result, OpResult::Failed(_));
            truth.counts.reads += 1;
            truth.counts.failed += u64::from(has_failed);

            // The consumer of an index goes on waiting after the store has responded.
            let is_timed = !matches!(ask, AskRead::Index { .. });
            if has_failed || is_timed && period_ns.end - period_ns.start > HARMED_NS {
                truth.harmed.insert(op);
            }
        }
        (truth, at_end())
    }
}

/// One recorded and analyzed run.
pub(crate) struct Run {
    pub(crate) truth: Truth,
    pub(crate) reported: Counts,
    pub(crate) findings: Vec<Finding>,
}

impl Run {
    pub(crate) fn new(script: &str) -> Run {
        Run::with_spans(script, |_| {})
    }

    /// Analyzes the spans after `change` has edited them.
    pub(crate) fn with_spans(script: &str, change: impl FnOnce(&mut TraceSet)) -> Run {
        let watch = Watch::default();
        let time = watch.time.clone();
        let recorder = Recorder::with_level(move || time.now_ns(), 0..u64::MAX, LevelFilter::INFO);
        let (truth, mut traces) =
            recorder.record(|| Truth::play_and(script, &watch, || recorder.take("store")));
        change(&mut traces);

        let analysis = Analysis::from_traces(traces, &Options::default());
        let budget = analysis.report().budget(Population::Reads).unwrap();
        let reported = Counts { reads: budget.requests, failed: budget.failed };
        Run { truth, reported, findings: analysis.report().findings.clone() }
    }

    /// Whether it has a harmed read that is healthy in the same script without one fault.
    pub(crate) fn is_harmed_by(&self, scenario: &Scenario, fault: usize) -> bool {
        let script = scenario.script_without(Some(fault));
        let (without, ()) = Truth::play_and(&script, &Watch::default(), || {});
        !self.truth.harmed.is_subset(&without.harmed)
    }

    pub(crate) fn headlines(&self) -> String {
        self.findings.iter().map(describe).collect::<Vec<_>>().join(" | ")
    }
}

pub(crate) fn describe(finding: &Finding) -> String {
    format!("[{}] {} ({} requests)", finding.label, finding.headline, finding.affected)
}
