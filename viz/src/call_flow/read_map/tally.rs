//! Adds up the ways of some requests: those of one run, or those of a finding.

use std::collections::BTreeMap;

use raftlens_analysis::internal::attribution::{Attribution, SharedRounds};
use raftlens_analysis::internal::results::StatementTimes;
use raftlens_render::internal::Latency;
use raftlens_tracer::analysis::WaitState;
use raftlens_tracer::model::TraceId;

use super::stops::{Stop, Stops};
use super::way::{Branch, Outcome, Recording, Way};

/// Maximum number of distinct texts that are counted; a faulty input may have any number.
const MAX_TEXTS: usize = 1_000;
/// Stands for the texts beyond a limit.
pub(super) const OTHERS: &str = "others";

/// The requests at one stop or exit.
#[derive(Clone, Default)]
pub(super) struct Visits {
    /// The time of each there.
    pub(super) times: Latency,
    pub(super) max_ns: u64,
    /// The number that spent any.
    pub(super) waited: u64,
    /// The number on the line through it, with those that have no such step.
    pub(super) passed: u64,
    /// The traces of `times`, if the tally lists them.
    pub(super) traces: Vec<TraceId>,
}

impl Visits {
    fn add(&mut self, ns: u64, trace: Option<TraceId>) {
        self.traces.extend(trace);
        self.times.record(ns);
        self.max_ns = self.max_ns.max(ns);
        self.waited += u64::from(ns > 0);
    }
}

/// How often each of some texts has occurred.
#[derive(Clone, Default)]
pub(super) struct TextCounts(BTreeMap<String, u64>);

impl TextCounts {
    pub(super) fn add(&mut self, text: &str, count: u64) {
        let is_full = self.0.len() >= MAX_TEXTS && !self.0.contains_key(text);
        *self.0.entry(if is_full { OTHERS } else { text }.to_owned()).or_default() += count;
    }

    pub(super) fn merge(&mut self, other: &TextCounts) {
        other.0.iter().for_each(|(text, count)| self.add(text, *count));
    }

    pub(super) fn count(&self, text: &str) -> u64 {
        self.0.get(text).copied().unwrap_or(0)
    }

    pub(super) fn total(&self) -> u64 {
        self.0.values().sum()
    }

    /// Returns at most `limit` entries, the most frequent first. The last may stand for all others.
    pub(super) fn most_frequent(&self, limit: usize) -> Vec<(&str, u64)> {
        let mut all = Vec::from_iter(self.0.iter().map(|(text, count)| (text.as_str(), *count)));
        all.sort_by_key(|(text, count)| (*text == OTHERS, std::cmp::Reverse(*count)));
        if all.len() > limit {
            let others = all.drain(limit - 1..).map(|(_, count)| count).sum();
            all.push((OTHERS, others));
        }
        all
    }
}

/// The requests that left the line after one stop.
#[derive(Clone, Default)]
pub(super) struct Exit {
    /// Their times from there to their end.
    pub(super) visits: Visits,
    pub(super) errors: TextCounts,
    pub(super) unfinished: u64,
}

/// The sums of some requests.
#[derive(Clone)]
pub(super) struct Tally {
    /// By stop. Those of the request have the whole latency.
    stops: Vec<Visits>,
    /// By the index of the last stop.
    pub(super) exits: BTreeMap<usize, Exit>,
    pub(super) ways: BTreeMap<(Stops, Branch), u64>,
    /// The stops that any span or wait shows.
    pub(super) shown: Stops,
    /// Why the local reader routed reads to the Raft thread.
    pub(super) reasons: TextCounts,
    /// The errors of the first attempts of retried reads, with their stores.
    pub(super) first_errors: TextCounts,
    /// Whether the client of any has slept between two attempts.
    pub(super) has_slept: bool,
    pub(super) shared_rounds: SharedRounds,
    pub(super) statements: StatementTimes,
    pub(super) lists_traces: bool,
}

impl Default for Tally {
    fn default() -> Tally {
        Tally {
            stops: vec![Visits::default(); Stop::COUNT],
            exits: BTreeMap::new(),
            ways: BTreeMap::new(),
            shown: Stops::default(),
            reasons: TextCounts::default(),
            first_errors: TextCounts::default(),
            has_slept: false,
            shared_rounds: SharedRounds::default(),
            statements: StatementTimes::default(),
            lists_traces: false,
        }
    }
}

impl Tally {
    pub(super) fn add(&mut self, way: &Way<'_>, read: &Attribution) {
        self.shown.add_all(way.shown);
        *self.ways.entry((way.passed, way.branch)).or_default() += 1;
        self.shared_rounds.add(&read.last_attempt().facts);
        self.statements.add(read);
        let trace = self.lists_traces.then_some(read.trace_id);

        for stop in way.passed.iter() {
            let ns =
                if stop == Stop::Request { read.duration_ns } else { way.times_ns[stop.index()] };

            // The line leads all requests past these, but only some have such a wait. Another store need not record
            // a step that took no time.
            let is_optional = match (stop, way.recording) {
                (Stop::Request | Stop::Response, _) => false,
                (Stop::Wait(WaitState::Unattributed), _) | (_, Recording::Waits) => true,
                (
                    Stop::Wait(WaitState::Mailbox | WaitState::PollBatch | WaitState::ApplyLag)
                    | Stop::Engine,
                    Recording::Convention,
                ) => !way.shown.has(stop),
                _ => false,
            };
            let visits = &mut self.stops[stop.index()];
            visits.passed += 1;
            if ns > 0 || !is_optional {
                visits.add(ns, trace);
            }
        }

        if way.outcome != Outcome::Served {
            self.add_exit(way, trace);
        }
        if way.passed.has(Stop::ROUTE) {
            self.reasons.add(&reason(read.last_attempt()), 1);
        }
        if let Some(first) = read.retried.first().filter(|_| way.passed.has(Stop::FailedAttempts)) {
            let store = first.facts.store.map(|store| format!(" on store {store}"));
            let error = first.facts.error_name().unwrap_or("error");
            self.first_errors.add(&format!("{error}{}", store.unwrap_or_default()), 1);
            self.has_slept |= read.facts.has_slept();
        }
    }

    fn add_exit(&mut self, way: &Way<'_>, trace: Option<TraceId>) {
        let last = way.shown.iter().next_back().unwrap_or(Stop::Request);
        let exit = self.exits.entry(last.index()).or_default();

        exit.visits.add(way.exit_ns, trace);
        match way.outcome {
            Outcome::Failed(error) => exit.errors.add(error, 1),
            Outcome::Unfinished | Outcome::Served => exit.unfinished += 1,
        }
    }

    pub(super) fn at(&self, stop: Stop) -> &Visits {
        &self.stops[stop.index()]
    }

    /// Returns the number of its requests.
    pub(super) fn count(&self) -> u64 {
        self.at(Stop::Request).times.count()
    }

    pub(super) fn failed(&self) -> u64 {
        self.exits.values().map(|exit| exit.errors.total()).sum()
    }
}

/// Returns in words why the local reader has not served a read.
fn reason(read: &Attribution) -> String {
    // After a retry, the recorded reason is the error of the first attempt.
    if read.facts.mode.as_deref() == Some("read_index_retried") {
        return "retried".to_owned();
    }

    match read.facts.reject.as_deref() {
        Some("applied_term") => "term not yet applied".to_owned(),
        Some("replica_read") => "replica read".to_owned(),
        Some("read_quorum") => "quorum read".to_owned(),
        Some("suspect") => "lease suspect".to_owned(),
        Some("lease_expire") => "lease expired".to_owned(),
        Some(other) => other.replace('_', " "),
        None => "no recorded reason".to_owned(),
    }
}
