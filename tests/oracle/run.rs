//! Plays a script, and returns both the simulator's truth and the findings on its spans.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use raftlens_core::{ReadMode, Tracer};
use raftlens_store_sim::script::play_with;
use raftlens_store_sim::{
    AskRead, Asked, CallRecord, NodeEvent, OpId, OpResult, ReadQuorum, Watch,
};
use raftlens_tracer::analysis::{Analysis, Finding, Options, Population, Retain};
use raftlens_tracer::model::{TraceId, TraceSet, Value};
use raftlens_tracer::simulated::Recorder;
use raftlens_views::internal::incident::Incident;
use raftlens_views::internal::jaeger_export::JaegerExport;
use tracing::level_filters::LevelFilter;

use crate::scenario::Scenario;

/// A read that takes longer is harmed, in nanoseconds: 25 times the slowest healthy read.
pub(crate) const HARMED_NS: u64 = 10_000_000;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Counts {
    pub(crate) reads: u64,
    pub(crate) failed: u64,
}

/// What happened, from the simulator's own record and without any span.
#[derive(Debug, Default)]
pub(crate) struct Truth {
    pub(crate) counts: Counts,
    /// When the first request was issued, in nanoseconds. The times of a script count from there.
    pub(crate) start_ns: u64,
    /// The elections that were won, in order.
    pub(crate) elections: Vec<Election>,
    /// The reads and writes.
    pub(crate) requests: BTreeMap<OpId, Issued>,
    /// The times in transit of all messages, in nanoseconds.
    pub(crate) transits_ns: BTreeSet<u64>,
    pub(crate) quorums: BTreeMap<OpId, ReadQuorum>,
    /// The pool waits and retries of each read.
    pub(crate) calls: BTreeMap<OpId, CallRecord>,
    pub(crate) violations: usize,
    /// The reads that failed or were slow.
    harmed: BTreeSet<OpId>,
}

/// The moment at which a store became the leader of a region.
#[derive(Debug)]
pub(crate) struct Election {
    pub(crate) at_ns: u64,
    pub(crate) region: u64,
    pub(crate) winner: u64,
}

/// One request, as its client saw it.
#[derive(Debug)]
pub(crate) struct Issued {
    pub(crate) period_ns: Range<u64>,
    pub(crate) store: u64,
    pub(crate) region: u64,
    pub(crate) is_read: bool,
    /// The way in which it was asked to read; `None` for a write.
    pub(crate) kind: Option<AskRead>,
    /// Whether the client's wait ends with the store's response.
    pub(crate) is_timed: bool,
    pub(crate) has_failed: bool,
    /// How it was served, if it was a successful read.
    pub(crate) mode: Option<ReadMode>,
}

impl Truth {
    /// Whether a peer won an election after a time.
    pub(crate) fn has_election_after(&self, at_ns: u64) -> bool {
        self.elections.iter().any(|election| election.at_ns > at_ns)
    }

    /// Plays a script without recording it.
    pub(crate) fn play(script: &str) -> Truth {
        Truth::play_and(script, &Watch::default(), || {}).0
    }

    /// Plays a script, and calls `at_end` while its stores still run.
    fn play_and<T>(script: &str, watch: &Watch, at_end: impl FnOnce() -> T) -> (Truth, T) {
        let played = play_with(script, &[], |config| {
            config.tracer = Tracer::new(raftlens_replay::internal::RecordedPropagator);
            config.watch = Some(Watch { story: 0..u64::MAX, ..watch.clone() });
        });
        let world = played.unwrap().world.unwrap();
        let story = world.story();

        let mut truth = Truth { quorums: world.read_quorums(), ..Truth::default() };
        truth.violations = world.violations().len();
        let mut periods_ns = BTreeMap::new();
        for scene in &story.scenes {
            match &scene.what {
                NodeEvent::Called(op) => {
                    periods_ns.insert(*op, scene.at_ns..watch.time.now_ns());
                }
                NodeEvent::Answered(op, _) => periods_ns.get_mut(op).unwrap().end = scene.at_ns,
                NodeEvent::Leads { .. } => truth.elections.push(Election {
                    at_ns: scene.at_ns,
                    region: scene.region,
                    winner: scene.node.unwrap(),
                }),
                NodeEvent::Received(message) => {
                    truth.transits_ns.insert(scene.at_ns - message.sent_ns);
                }
                _ => {}
            }
        }

        truth.start_ns = periods_ns.values().map(|period| period.start).min().unwrap();
        for (op, period_ns) in periods_ns {
            let operation = &story.operations[&op];
            truth.calls.extend(world.call_record(op).map(|record| (op, record.clone())));
            let kind = if let Asked::Read(kind) = operation.asked { Some(kind) } else { None };
            let is_read = kind.is_some();
            let has_failed = matches!(operation.result, OpResult::Failed(_));
            truth.counts.reads += u64::from(is_read);
            truth.counts.failed += u64::from(is_read && has_failed);

            // The consumer of an index goes on waiting after the store has responded.
            let is_timed = !matches!(operation.asked, Asked::Read(AskRead::Index { .. }));
            if is_read && (has_failed || is_timed && period_ns.end - period_ns.start > HARMED_NS) {
                truth.harmed.insert(op);
            }

            let mode =
                if let OpResult::Value { mode, .. } = operation.result { Some(mode) } else { None };
            let (store, region) = (operation.node, operation.region);
            truth.requests.insert(
                op,
                Issued { period_ns, store, region, is_read, kind, is_timed, has_failed, mode },
            );
        }
        (truth, at_end())
    }
}

/// Plays a script, and returns its truth and its spans.
pub(crate) fn record(script: &str) -> (Truth, TraceSet) {
    let watch = Watch::default();
    let time = watch.time.clone();
    let recorder = Recorder::with_level(move || time.now_ns(), 0..u64::MAX, LevelFilter::INFO);
    recorder.record(|| Truth::play_and(script, &watch, || recorder.take("store")))
}

/// One recorded and analyzed run.
pub(crate) struct Run {
    pub(crate) truth: Truth,
    pub(crate) reported: Counts,
    pub(crate) findings: Vec<Finding>,
    /// The requests of each finding.
    pub(crate) requests: Vec<Vec<OpId>>,
    /// The store of each row in Jaeger that says that an ack completed a quorum, by its read.
    pub(crate) completing_acks: Vec<(OpId, String)>,
    /// The same for the rows of the voters that a failed read waited for.
    pub(crate) silent_voters: Vec<(OpId, String)>,
    /// The timeline of the first finding.
    pub(crate) timeline: Incident,
}

impl Run {
    pub(crate) fn new(script: &str) -> Run {
        Run::with_spans(script, |_| {})
    }

    /// Analyzes the spans after `change` has edited them.
    pub(crate) fn with_spans(script: &str, change: impl FnOnce(&mut TraceSet)) -> Run {
        let (truth, mut traces) = record(script);
        change(&mut traces);

        let mut options = Options::default();
        options.retain = Retain::Requests;
        let analysis = Analysis::from_traces(traces.clone(), &options);
        let budget = analysis.report().budget(Population::Reads).unwrap();
        let reported = Counts { reads: budget.requests, failed: budget.failed };

        let (findings, operations) = (analysis.report().findings.clone(), operations(&traces));
        let mut requests = vec![Vec::new(); findings.len()];
        for request in analysis.requests() {
            for finding in &request.findings {
                requests[*finding].push(operations[&request.trace_id]);
            }
        }

        let view = JaegerExport::new(&traces, &analysis).traces;
        let [completing_acks, silent_voters] = ["ack completed the quorum", "no ack"].map(|name| {
            let rows = view.spans.iter().filter(|span| span.name == name);
            Vec::from_iter(rows.filter_map(|row| {
                let store = view.resources[row.resource as usize].service_name().unwrap();
                Some((*operations.get(&row.trace_id)?, store.to_owned()))
            }))
        });

        let timeline = Incident::new(&analysis, None, Some(0));
        Run { truth, reported, findings, requests, completing_acks, silent_voters, timeline }
    }

    /// Whether it has a harmed read that is healthy in the same script without one fault.
    pub(crate) fn is_harmed_by(&self, scenario: &Scenario, fault: usize) -> bool {
        let script = scenario.script_without(Some(fault));
        let without = Truth::play(&script);
        !self.truth.harmed.is_subset(&without.harmed)
    }

    pub(crate) fn headlines(&self) -> String {
        self.findings.iter().map(describe).collect::<Vec<_>>().join(" | ")
    }
}

/// Returns the operation of each trace.
pub(crate) fn operations(traces: &TraceSet) -> BTreeMap<TraceId, OpId> {
    let mut operations = BTreeMap::new();
    for span in &traces.spans {
        if let Some(Value::Int(op)) = span.attribute("sim.op") {
            operations.insert(span.trace_id, OpId(*op as _));
        }
    }
    operations
}

pub(crate) fn describe(finding: &Finding) -> String {
    format!("[{}] {} ({} requests)", finding.label, finding.headline, finding.impact.affected)
}
