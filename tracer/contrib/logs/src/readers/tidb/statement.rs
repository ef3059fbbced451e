//! Breaks a statement's latency down into sequential phases and their sub-phases, using its slow
//! log fields.
//!
//! Some fields are sums over concurrent requests and may exceed the statement's duration. Their
//! phases are scaled to the time that passed, and the evidence keeps the sums as TiDB logged them.

mod read;
mod write;

use raftlens_model::internal::store_step::StoreStep;

use super::fields::Field;
use super::plan::{Operator, Plan, Reader};
use super::record::Record;
use super::request_times::sum;

/// Phases shorter than 1/N of the statement's duration are omitted, except for the steps of reads.
pub(super) const PHASES_MAX: u64 = 200;

/// The evidence for throttling by resource control.
const THROTTLED: &[(&str, Field)] = &[("Time_queued_by_rc", Field::Limited)];

/// A phase of a statement's execution.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::readers) struct Phase<'a> {
    pub(in crate::readers) step: StoreStep,
    pub(in crate::readers) ns: u64,
    /// The reason, if the step alone does not imply it.
    pub(in crate::readers) reason: String,
    /// The address of the store that it waited for.
    pub(in crate::readers) store: &'a str,
    /// The region.
    pub(in crate::readers) region: u64,
    /// The number of the line that logged it.
    pub(in crate::readers) line: u64,
    /// The evidence in that line.
    pub(in crate::readers) evidence: Evidence<'a>,
    /// Whether it is a sub-phase of the preceding top-level phase.
    pub(in crate::readers) is_subphase: bool,
    /// Whether it is a sum over parallel requests, scaled to the time that passed.
    pub(in crate::readers) is_scaled: bool,
}

/// The log's evidence for a phase.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::readers) enum Evidence<'a> {
    /// Fields with their values.
    Fields(&'static [(&'static str, Field)]),
    /// A value inside of a field with details.
    Detail(&'static str, &'a str, &'a str),
    /// The statistics of a plan operator.
    Operator(&'a Operator),
    /// The timers of an operator's requests.
    Timers(Reader<'a>),
}

/// Lays phases out sequentially, capped at the statement's duration.
struct PhaseBuilder<'a, 'b> {
    record: &'b Record<'a>,
    phases: Vec<Phase<'a>>,
    /// The duration of the statement, in nanoseconds.
    took_ns: u64,
    /// The time not yet attributed, in nanoseconds.
    remaining_ns: u64,
    /// Minimum duration of a reported phase, in nanoseconds.
    min_ns: u64,
}

/// Returns the phases of `record`, whose duration is `took_ns`. Its reads are those of a plan, if one is given with
/// the number of its first line. The time that no phase has was spent in TiDB.
pub(in crate::readers) fn phases<'a>(
    record: &Record<'a>,
    took_ns: u64,
    plan: Option<(&'a Plan, u64)>,
) -> Vec<Phase<'a>> {
    let min_ns = (took_ns / PHASES_MAX).max(1);
    let mut all =
        PhaseBuilder { record, phases: Vec::new(), took_ns, remaining_ns: took_ns, min_ns };
    all.plan();

    // The write phases come last and are exact; reads get at most the remainder.
    let written =
        [Field::Prewrite, Field::Commit, Field::CommitTimestamp, Field::Latch, Field::Answer];
    let kept_ns = sum(written.map(|field| record.ns(field))).min(all.remaining_ns);
    all.remaining_ns -= kept_ns;
    all.before_reading();
    match plan {
        Some((plan, first_line)) => all.operators(plan, first_line),
        None => all.read(),
    }
    all.cached_table();

    all.remaining_ns += kept_ns;
    all.write();

    // If nothing measures the reads, the rest may as well have been spent outside of TiDB.
    let has_totals = record.ns(Field::CopTime) > 0 || !record.text(Field::KvTotal).is_empty();
    match plan {
        Some((plan, _)) if plan.is_untimed_get() => all.rest(StoreStep::Requests),
        None if !has_totals => all.rest(StoreStep::Unlogged),
        _ => {}
    }
    all.phases
}

impl<'a> PhaseBuilder<'a, '_> {
    /// Adds a phase and returns its capped duration.
    fn add(&mut self, step: StoreStep, ns: u64, evidence: &'static [(&'static str, Field)]) -> u64 {
        let ns = ns.min(self.remaining_ns);
        self.remaining_ns -= ns;
        if ns < self.min_ns {
            return 0;
        }
        let line =
            evidence.first().map_or(self.record.first_line, |(_, field)| self.record.line(*field));
        self.phases.push(Phase {
            step,
            ns,
            reason: String::new(),
            store: "",
            region: 0,
            line,
            evidence: Evidence::Fields(evidence),
            is_subphase: false,
            is_scaled: false,
        });
        ns
    }

    /// Gives a step all time that no phase has.
    fn rest(&mut self, step: StoreStep) {
        let named_ns =
            sum(self.phases.iter().filter(|phase| !phase.is_subphase).map(|phase| phase.ns));
        let rest_ns = self.took_ns.saturating_sub(named_ns);
        let phase = self.new_phase(step, rest_ns, &[("Query_time", Field::Took)]);
        self.phases.extend((rest_ns > 0).then_some(Phase { is_subphase: false, ..phase }));
    }

    /// Adds the phases of a plan.
    fn operators(&mut self, plan: &'a Plan, first_line: u64) {
        // The locks of `SELECT FOR UPDATE` already have their phase, and are also in the time of an operator.
        let locking_ns = if self.record.ns(Field::Locks) > 0 { plan.locking_ns() } else { 0 };
        let passed_ns = plan.took_ns().min(self.remaining_ns.saturating_add(locking_ns));
        for mut phase in plan.phases(passed_ns, self.min_ns, self.record) {
            self.remaining_ns -=
                if phase.is_subphase { 0 } else { phase.ns.min(self.remaining_ns) };
            phase.line += first_line;
            self.phases.push(phase);
        }
    }

    /// Adds a sub-phase to the last top-level phase.
    fn add_subphase(&mut self, phase: Phase<'a>, remaining_ns: &mut u64) {
        let ns = phase.ns.min(*remaining_ns);
        *remaining_ns -= ns;
        if ns >= self.min_ns {
            self.phases.push(Phase { ns, is_subphase: true, ..phase });
        }
    }

    fn plan(&mut self) {
        let record = self.record;
        self.add(StoreStep::Parse, record.ns(Field::Parse), &[("Parse_time", Field::Parse)]);

        // Versions without that wait only say that it timed out, which then is most of the optimization.
        let has_timed_out = record.text(Field::StatisticsWait).is_empty()
            && record.text(Field::HasStatisticsFailed).eq_ignore_ascii_case("true");
        let statistics_ns =
            record.ns(if has_timed_out { Field::Optimize } else { Field::StatisticsWait });
        let subqueries_ns = record.ns(Field::Subqueries);
        // The first field, if present, includes the other two.
        let compile_ns = [Field::Compile, Field::Rewrite, Field::Optimize];
        let compile_ns = compile_ns.into_iter().map(|field| record.ns(field)).max().unwrap_or(0);
        self.add(
            StoreStep::Statistics,
            statistics_ns,
            if has_timed_out {
                &[
                    ("Optimize_time", Field::Optimize),
                    ("IsSyncStatsFailed", Field::HasStatisticsFailed),
                ]
            } else {
                &[("Opt_stats_sync_wait", Field::StatisticsWait), ("Compile_time", Field::Compile)]
            },
        );
        self.add(
            StoreStep::Subqueries,
            subqueries_ns,
            &[("Preproc_subqueries_time", Field::Subqueries), ("Compile_time", Field::Compile)],
        );
        self.add(
            StoreStep::Plan,
            compile_ns.saturating_sub(statistics_ns).saturating_sub(subqueries_ns),
            &[
                ("Compile_time", Field::Compile),
                ("Rewrite_time", Field::Rewrite),
                ("Optimize_time", Field::Optimize),
            ],
        );
    }

    fn before_reading(&mut self) {
        let record = self.record;
        let add = |all: &mut Self, step, field, evidence| all.add(step, record.ns(field), evidence);

        // TiDB repeats the wait of a transaction's first statement in its later ones, however short.
        if record.ns(Field::Timestamp) <= record.ns(Field::Took) {
            add(self, StoreStep::Timestamp, Field::Timestamp, &[("Wait_TS", Field::Timestamp)]);
        }
        add(self, StoreStep::Memory, Field::MemoryWait, &[("Mem_arbitration", Field::MemoryWait)]);
        if record.concurrent_throttling_ns() == 0 {
            add(self, StoreStep::Limited, Field::Limited, THROTTLED);
        }
        let evidence = &[("LockKeys_time", Field::Locks)];
        let mut lock_ns = add(self, StoreStep::LockKeys, Field::Locks, evidence);
        // This times the whole call, including its Raft write.
        let details = record.text(Field::LockRpc);
        self.add_request_waits(details, ("slowest_rpc", Field::LockRpc), &mut lock_ns);
        add(
            self,
            StoreStep::Retry,
            Field::Retried,
            &[("Exec_retry_time", Field::Retried), ("Exec_retry_count", Field::Retries)],
        );
    }

    /// Adds the wait of a write to a cached table. TiDB logs that it happened, but not its
    /// duration.
    fn cached_table(&mut self) {
        let is_match = self.record.text(Field::CachedTable).eq_ignore_ascii_case("true");
        if is_match && self.remaining_ns > self.took_ns / 2 {
            let evidence =
                &[("IsWriteCacheTable", Field::CachedTable), ("Query_time", Field::Took)];
            self.add(StoreStep::CachedTable, self.remaining_ns, evidence);
        }
    }

    fn new_phase(
        &self,
        step: StoreStep,
        ns: u64,
        evidence: &'static [(&'static str, Field)],
    ) -> Phase<'a> {
        let line = evidence.first().map_or(0, |(_, field)| self.record.line(*field));
        Phase {
            step,
            ns,
            reason: String::new(),
            store: "",
            region: 0,
            line,
            evidence: Evidence::Fields(evidence),
            is_subphase: true,
            is_scaled: false,
        }
    }
}

/// Summarizes a list such as `[txnLock regionMiss regionMiss]` as distinct kinds with counts,
/// longest backoff first.
fn reasons(list: &str) -> String {
    /// The kinds whose initial backoff is at least 100 ms, longest first.
    const LONG: [&str; 8] = [
        "tikvServerBusy",
        "serverBusy",
        "tiflashServerBusy",
        "tikvDiskFull",
        "pdRPC",
        "tikvRPC",
        "tiflashRPC",
        "txnLock",
    ];
    let words = list.trim_matches(['[', ']', '{', '}']).split([' ', ',', '"']);
    let mut kinds: Vec<(&str, u32)> = Vec::new();
    for word in
        words.map(|word| word.split(':').next().unwrap_or(word)).filter(|word| !word.is_empty())
    {
        match kinds.iter_mut().find(|(kind, _)| *kind == word) {
            Some((_, count)) => *count += 1,
            None => kinds.push((word, 1)),
        }
    }
    kinds.sort_by_key(|(kind, count)| {
        let place = LONG.iter().position(|known| known == kind).unwrap_or(LONG.len());
        (place, std::cmp::Reverse(*count))
    });
    let told = kinds.into_iter().take(4).map(|(kind, count)| match count {
        1 => kind.to_owned(),
        _ => format!("{kind} × {count}"),
    });
    told.collect::<Vec<_>>().join(", ")
}
