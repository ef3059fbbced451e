//! Counts slow operations by kind and by time, in any order, and divides the requests into bursts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raftlens_analysis::internal::attribution::{Attribution, Logged};
use raftlens_analysis::internal::results::{
    BURST_GAP_NS, Burst, LoggedError, SlowOperations, StatementTimes, TIDB, dated_hull,
};
use raftlens_analysis::internal::stats::periods::{Period, hull};
use raftlens_model::ArcStr;
use raftlens_model::sketch::Sketch;

use super::steps::StepTimes;
use crate::readers::{READ_ROUND, STORE_REQUEST};
use crate::rules::attribution::{APPLY, statements};

/// The kinds of operation that are a part of a request, each with the kind of that request.
const PARTS: [(&str, &str); 3] =
    [("applies", "writes"), ("store requests", "statements"), ("ReadIndex rounds", "reads")];

/// Maximum number of distinct error messages. It only bounds memory: a message may have an ID.
const ERRORS_MAX: usize = 1_000;

fn is_part(name: &str) -> bool {
    PARTS.iter().any(|(part, _)| *part == name)
}

/// One slow operation, or several equal ones.
pub(super) struct RequestOperation<'a> {
    pub(super) program: &'a ArcStr,
    /// Its kind, in the plural.
    pub(super) name: &'static str,
    pub(super) period_ns: Period,
    pub(super) count: u64,
    pub(super) took_ns: Option<u64>,
    /// Its error message, if it failed.
    pub(super) error: Option<&'a str>,
    /// Whether a client waited for it, as it does not for a heartbeat.
    pub(super) is_request: bool,
}

/// The operations of one kind in one program.
#[derive(Clone, Debug, PartialEq, Eq)]
struct KindTotals {
    count: u64,
    failed: u64,
    durations: Sketch,
    steps: StepTimes,
    statements: StatementTimes,
    period_ns: Period,
    is_request: bool,
}

/// The requests of one kind and program that began in one interval.
#[derive(Clone, Debug, PartialEq, Eq)]
struct IntervalTotals {
    count: u64,
    total_ns: u64,
    max_ns: u64,
    period_ns: Period,
}

/// The slow operations of all logs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SlowRequests {
    kinds: BTreeMap<(ArcStr, &'static str), KindTotals>,
    /// By the number of the interval since the Unix epoch. No pause within one ends a burst.
    intervals: BTreeMap<(u64, ArcStr, &'static str), IntervalTotals>,
    /// The number of failed operations by program and error message.
    errors: BTreeMap<(ArcStr, String), u64>,
    /// The number of slow or failed parts that are not judged as requests.
    pub(super) uncounted_parts: u64,
    /// Whether a request is counted only because it failed.
    pub(in crate::rules) has_fast_failure: bool,
}

impl SlowRequests {
    /// Counts a slow or failed request, or a part of one that no other line describes. `operation` is
    /// its span name.
    pub(crate) fn add_request(&mut self, request: &Attribution, logged: &Logged, operation: &str) {
        let name = match request.facts.mode.as_deref() {
            Some(APPLY) => "applies",
            Some(STORE_REQUEST) => "store requests",
            Some(READ_ROUND) => "ReadIndex rounds",
            _ if *logged.store == *"kine" => "SQL statements",
            _ if logged.is_write => "writes",
            _ if *logged.store == *TIDB && !statements::is_query(operation) => "statements",
            _ => "reads",
        };
        self.add(&RequestOperation {
            program: &logged.store,
            name,
            period_ns: request.start_ns..request.end_ns(),
            count: 1,
            took_ns: Some(request.duration_ns),
            error: request.facts.error.as_deref(),
            is_request: true,
        });
        if let Some(kind) = self.kinds.get_mut(&(logged.store.clone(), name)) {
            match request.is_statement() {
                true => kind.statements.add(request),
                false => kind.steps.add(request, logged),
            }
        }
    }

    pub(super) fn add(&mut self, operation: &RequestOperation<'_>) {
        let RequestOperation { program, name, ref period_ns, count, took_ns, error, is_request } =
            *operation;
        if let Some(message) = error {
            self.add_error(program, message, count);
        }

        let kind = self.kinds.entry((program.clone(), name)).or_insert_with(|| KindTotals {
            count: 0,
            failed: 0,
            durations: Sketch::default(),
            steps: StepTimes::default(),
            statements: StatementTimes::default(),
            period_ns: period_ns.clone(),
            is_request,
        });
        kind.count = kind.count.saturating_add(count);
        kind.failed = kind.failed.saturating_add(if error.is_some() { count } else { 0 });
        kind.period_ns = dated_hull(kind.period_ns.clone(), period_ns.clone());
        if let Some(ns) = took_ns {
            kind.durations.add(ns);
        }
        if !is_request {
            return;
        }

        let key = (period_ns.start / BURST_GAP_NS, program.clone(), name);
        let empty =
            IntervalTotals { count: 0, total_ns: 0, max_ns: 0, period_ns: period_ns.clone() };
        let interval = self.intervals.entry(key).or_insert(empty);
        interval.count = interval.count.saturating_add(count);
        interval.total_ns = interval.total_ns.saturating_add(took_ns.unwrap_or(0));
        interval.max_ns = interval.max_ns.max(took_ns.unwrap_or(0));
        interval.period_ns = hull(interval.period_ns.clone(), period_ns.clone());
    }

    fn add_error(&mut self, program: &ArcStr, message: &str, count: u64) {
        let mut key = (program.clone(), message.to_owned());
        if self.errors.len() >= ERRORS_MAX && !self.errors.contains_key(&key) {
            key.1 = "(other errors)".to_owned();
        }
        let total = self.errors.entry(key).or_default();
        *total = total.saturating_add(count);
    }

    /// Returns the errors, the most frequent first.
    pub(super) fn errors(&self) -> Vec<LoggedError> {
        let mut errors = Vec::new();
        for ((program, message), count) in self.errors.clone() {
            errors.push(LoggedError { program, message, count });
        }
        errors.sort_by_key(|error| Reverse(error.count));
        errors
    }

    /// Returns the totals of each kind: the requests first, and then the longest total.
    pub(super) fn operations(&self) -> Vec<SlowOperations> {
        let mut kinds: Vec<_> = self.kinds.iter().collect();
        kinds.sort_by_key(|(_, kind)| {
            Reverse((kind.is_request, kind.durations.sum_ns(), kind.count))
        });

        let row =
            |((program, name), kind): (&(ArcStr, &'static str), &KindTotals)| SlowOperations {
                program: program.to_string(),
                name: self.row_name(program, name),
                count: kind.count,
                failed: kind.failed,
                p50_ns: kind.durations.quantile_ns(0.5),
                max_ns: (kind.durations.count() > 0).then(|| kind.durations.most_ns()),
                period_ns: kind.period_ns.clone(),
                total_ns: u64::try_from(kind.durations.sum_ns()).unwrap_or(u64::MAX),
                steps: kind.steps.rows(),
                statement_rows: kind.statements.rows(),
                is_part: is_part(name),
            };
        kinds.into_iter().map(row).collect()
    }

    /// Returns the name of a kind in the table. Beside reads or writes, `statements` would seem to be
    /// their total.
    fn row_name(&self, program: &ArcStr, name: &'static str) -> &'static str {
        if name == "statements" && self.has_any(program, &["reads", "writes"]) {
            return "other statements";
        }
        name
    }

    /// Returns whether a program has logged an operation of one of these kinds.
    fn has_any(&self, program: &ArcStr, names: &[&'static str]) -> bool {
        names.iter().any(|name| self.kinds.contains_key(&(program.clone(), *name)))
    }

    /// Returns the programs and kinds of the requests in an interval and the two next to it.
    fn kinds_near(&self, interval: u64) -> impl Iterator<Item = (&ArcStr, &'static str)> {
        let from = (interval.saturating_sub(1), ArcStr::default(), "");
        let near = self.intervals.range(from..).take_while(move |(key, _)| key.0 <= interval + 1);
        near.map(|((_, program, name), _)| (program, *name))
    }

    /// Returns whether these operations are parts of others that the program logs at about that time.
    fn has_whole_of(&self, interval: u64, program: &ArcStr, name: &str) -> bool {
        let Some((_, whole)) = PARTS.iter().find(|(part, _)| *part == name) else { return false };

        // A statement may run for hours, so its start says nothing about its parts.
        if *whole == "statements" {
            return self.has_any(program, &["reads", "writes", "statements"]);
        }
        self.kinds_near(interval).any(|kind| kind == (program, whole))
    }

    /// Returns whether a part may belong to a whole slow request of any program, judging by their times.
    pub(crate) fn may_have_whole(&self, part: &Attribution) -> bool {
        part.facts.mode.as_deref() == Some(STORE_REQUEST)
            || self.kinds_near(part.start_ns / BURST_GAP_NS).any(|(_, name)| !is_part(name))
    }

    /// Returns the bursts in time order, each with the total duration of its requests in nanoseconds.
    pub(super) fn bursts(&self) -> Vec<(Burst, u64)> {
        let mut intervals: Vec<_> = self.intervals.iter().collect();
        intervals.retain(|((at, program, name), _)| !self.has_whole_of(*at, program, name));
        intervals.sort_by_key(|(_, interval)| interval.period_ns.start);

        let mut bursts: Vec<(Burst, u64)> = Vec::new();
        for ((_, program, _), interval) in intervals {
            let period_ns = interval.period_ns.clone();
            let has_ended = |(last, _): &(Burst, u64)| {
                period_ns.start.saturating_sub(last.period_ns.end) > BURST_GAP_NS
            };
            if bursts.last().is_none_or(has_ended) {
                bursts.push((
                    Burst { period_ns: period_ns.clone(), requests: Default::default(), max_ns: 0 },
                    0,
                ));
            }

            let Some((burst, total_ns)) = bursts.last_mut() else { continue };
            burst.period_ns.end = burst.period_ns.end.max(period_ns.end);
            burst.max_ns = burst.max_ns.max(interval.max_ns);
            *burst.requests.entry(program.clone()).or_default() += interval.count;
            *total_ns = total_ns.saturating_add(interval.total_ns);
        }
        bursts
    }
}
