//! Breaks a statement's latency down into sequential phases and their sub-phases, using its slow
//! log fields.
//!
//! Some fields are sums over concurrent requests and may exceed the statement's duration. Their
//! phases are capped at the longest possible duration, and the evidence keeps the sums as TiDB
//! logged them.

mod write;

use super::fields::Field;
use super::plan::Operator;
use super::record::Record;
use raftlens_model::StoreStep;

/// Phases shorter than 1/N of the statement's duration are omitted.
pub(super) const PHASES_MAX: u64 = 200;

/// The evidence for throttling by resource control.
const THROTTLED: &[(&str, Field)] = &[("Time_queued_by_rc", Field::Limited)];

/// A phase of a statement's execution.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::logs) struct Phase<'a> {
    pub(in crate::logs) step: StoreStep,
    pub(in crate::logs) ns: u64,
    /// The reason, if the step alone does not imply it.
    pub(in crate::logs) reason: String,
    /// The address of the store that it waited for.
    pub(in crate::logs) store: &'a str,
    /// The region.
    pub(in crate::logs) region: u64,
    /// The number of the line that logged it.
    pub(in crate::logs) line: u64,
    /// The evidence in that line.
    pub(in crate::logs) evidence: Evidence<'a>,
    /// Whether it is a sub-phase of the preceding top-level phase.
    pub(in crate::logs) is_subphase: bool,
}

/// The log's evidence for a phase.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::logs) enum Evidence<'a> {
    /// Fields with their values.
    Fields(&'static [(&'static str, Field)]),
    /// A value inside of a field with details.
    Detail(&'static str, &'a str, &'a str),
    /// The statistics of a plan operator.
    Operator(&'a Operator),
}

impl Phase<'_> {
    /// Creates the phase of a statement that only sent store requests, for which no details are
    /// logged.
    pub(super) fn from_requests(ns: u64, line: u64) -> Self {
        Phase {
            step: StoreStep::Requests,
            ns,
            reason: String::new(),
            store: "",
            region: 0,
            line,
            evidence: Evidence::Fields(&[("Query_time", Field::Took)]),
            is_subphase: false,
        }
    }
}

/// Lays phases out sequentially, capped at the statement's duration.
struct PhaseBuilder<'a, 'b> {
    record: &'b Record<'a>,
    phases: Vec<Phase<'a>>,
    /// The time not yet attributed, in nanoseconds.
    remaining_ns: u64,
    /// Minimum duration of a reported phase, in nanoseconds.
    min_ns: u64,
}

/// Returns the phases of `record`, whose duration is `took_ns`.
pub(in crate::logs) fn phases<'a>(record: &Record<'a>, took_ns: u64) -> Vec<Phase<'a>> {
    let min_ns = (took_ns / PHASES_MAX).max(1);
    let mut all = PhaseBuilder { record, phases: Vec::new(), remaining_ns: took_ns, min_ns };
    all.plan();
    // The write phases come last and are exact; reads get at most the remainder.
    let written_ns: u64 =
        [Field::Prewrite, Field::Commit, Field::CommitTimestamp, Field::Latch, Field::Answer]
            .into_iter()
            .map(|field| record.ns(field))
            .sum();
    let kept_ns = written_ns.min(all.remaining_ns);
    all.remaining_ns -= kept_ns;
    all.before_reading();
    all.read();
    all.cached_table(took_ns);
    all.remaining_ns += kept_ns;
    all.write();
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
        });
        ns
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
        if self.concurrent_throttling_ns() == 0 {
            add(self, StoreStep::Limited, Field::Limited, THROTTLED);
        }
        let evidence = &[("LockKeys_time", Field::Locks)];
        let mut lock_ns = add(self, StoreStep::LockKeys, Field::Locks, evidence);
        // This times the whole call, including its Raft write.
        let details = record.text(Field::LockRpc);
        self.add_request_waits(details, ("slowest_rpc", Field::LockRpc), &mut lock_ns);
        if record.ns(Field::BuildTasks) >= self.min_ns {
            let evidence = &[("build_task_duration", Field::BuildTasks)];
            self.add(StoreStep::RegionCache, record.ns(Field::BuildTasks), evidence);
        }
        let evidence = &[("tot_learner_read", Field::LearnerRead)];
        self.add(StoreStep::LearnerRead, record.ns(Field::LearnerRead), evidence);
        add(
            self,
            StoreStep::Retry,
            Field::Retried,
            &[("Exec_retry_time", Field::Retried), ("Exec_retry_count", Field::Retries)],
        );
    }

    /// Returns `Time_queued_by_rc` if it is a sum over concurrent requests, and otherwise 0.
    fn concurrent_throttling_ns(&self) -> u64 {
        let is_concurrent = self.record.number(Field::CopTasks) > 1;
        if is_concurrent { self.record.ns(Field::Limited) } else { 0 }
    }

    fn read(&mut self) {
        let record = self.record;
        let (wait_ns, process_ns) = (record.ns(Field::Wait), record.ns(Field::Process));
        let cop_backoff_ns = record.ns(Field::Backoff);
        let snapshot_ns = record.ns(Field::Snapshot);
        let others = [
            process_ns,
            cop_backoff_ns,
            record.ns(Field::Suspend),
            self.concurrent_throttling_ns(),
        ];
        let sum_ns = others.into_iter().fold(wait_ns.max(snapshot_ns), u64::saturating_add);

        // A store that did almost no work reports none, and the statement still waited for it.
        let has_only_wait = record.ns(Field::CopTime) > 0 && record.ns(Field::KvTotal) == 0;
        if sum_ns > 0 || has_only_wait {
            self.coprocessor(sum_ns, snapshot_ns, cop_backoff_ns);
        }
        // Point gets bypass the coprocessor.
        let others_ns: u64 = [Field::Prewrite, Field::Commit, Field::Locks]
            .into_iter()
            .map(|field| record.ns(field))
            .sum();
        let requests_ns = record.ns(Field::KvTotal).saturating_sub(others_ns + sum_ns);
        let backoff_ns = record
            .ns(Field::BackoffTotal)
            .saturating_sub(cop_backoff_ns + record.ns(Field::CommitBackoff));
        let evidence =
            &[("Backoff_total", Field::BackoffTotal), ("Backoff_types", Field::BackoffTypes)];
        if self.add(StoreStep::Backoff, backoff_ns, evidence) > 0 {
            self.set_reasons(Field::BackoffTypes);
        }
        self.add(StoreStep::Requests, requests_ns, &[("KV_total", Field::KvTotal)]);
        let pd_ns = record
            .ns(Field::PdTotal)
            .saturating_sub(record.ns(Field::Timestamp) + record.ns(Field::CommitTimestamp));
        self.add(StoreStep::Timestamp, pd_ns, &[("PD_total", Field::PdTotal)]);
    }

    /// Adds the wait of a write to a cached table. TiDB logs that it happened, but not its
    /// duration.
    fn cached_table(&mut self, took_ns: u64) {
        let is_match = self.record.text(Field::CachedTable).eq_ignore_ascii_case("true");
        if is_match && self.remaining_ns > took_ns / 2 {
            let evidence =
                &[("IsWriteCacheTable", Field::CachedTable), ("Query_time", Field::Took)];
            self.add(StoreStep::CachedTable, self.remaining_ns, evidence);
        }
    }

    /// Adds the coprocessor phases. Their requests ran concurrently, so each kind of time gets a
    /// proportional share of the wall time.
    fn coprocessor(&mut self, sum_ns: u64, snapshot_ns: u64, backoff_ns: u64) {
        let record = self.record;
        // The total response wait is logged from 4.0 on. For earlier versions, use the remaining
        // time.
        let told_ns = record.ns(Field::CopTime);
        let passed_ns = if told_ns > 0 { told_ns } else { sum_ns };
        let passed_ns = self.add(
            StoreStep::Coprocessor,
            passed_ns,
            &[("Num_cop_tasks", Field::CopTasks), ("Cop_time", Field::CopTime)],
        );
        if passed_ns == 0 {
            return;
        }
        let phase = |ns: u64| {
            let share = u128::from(ns) * u128::from(passed_ns) / u128::from(sum_ns.max(passed_ns));
            u64::try_from(share).unwrap_or(u64::MAX)
        };
        let blocks_ns = record.ns(Field::BlockReadTime).min(record.ns(Field::Process));
        let mut remaining_ns = passed_ns;
        let waited = record.text(Field::WaitAddress);
        let worked = record.text(Field::ProcessAddress);
        const QUEUE: &[(&str, Field)] = &[
            ("Wait_time", Field::Wait),
            ("Process_time", Field::Process),
            ("Num_cop_tasks", Field::CopTasks),
            ("Cop_wait_max", Field::WaitMax),
            ("Cop_wait_addr", Field::WaitAddress),
        ];
        const SNAPSHOT: &[(&str, Field)] = &[
            ("Get_snapshot_time", Field::Snapshot),
            ("Wait_time", Field::Wait),
            ("Cop_wait_addr", Field::WaitAddress),
        ];
        const SUSPENDED: &[(&str, Field)] = &[("Suspend_time", Field::Suspend)];
        const BLOCKS: &[(&str, Field)] = &[
            ("Rocksdb_block_read_time", Field::BlockReadTime),
            ("Rocksdb_block_read_count", Field::BlocksRead),
            ("Process_time", Field::Process),
            ("Cop_proc_addr", Field::ProcessAddress),
        ];
        const PROCESS: &[(&str, Field)] = &[
            ("Process_time", Field::Process),
            ("Total_keys", Field::TotalKeys),
            ("Process_keys", Field::ProcessedKeys),
            ("Rocksdb_delete_skipped_count", Field::DeletedKeys),
            ("Num_cop_tasks", Field::CopTasks),
            ("Cop_proc_max", Field::ProcessMax),
            ("Cop_proc_addr", Field::ProcessAddress),
        ];
        let waits = [
            (
                StoreStep::CoprocessorQueue,
                record.ns(Field::Wait).saturating_sub(snapshot_ns),
                waited,
                QUEUE,
            ),
            (StoreStep::Snapshot, snapshot_ns, waited, SNAPSHOT),
            (StoreStep::Suspended, record.ns(Field::Suspend), worked, SUSPENDED),
            (StoreStep::Limited, self.concurrent_throttling_ns(), "", THROTTLED),
            (StoreStep::Blocks, blocks_ns, worked, BLOCKS),
            (
                StoreStep::Process,
                record.ns(Field::Process).saturating_sub(blocks_ns),
                worked,
                PROCESS,
            ),
        ];
        for (step, ns, store, evidence) in waits {
            let line = evidence.first().map_or(0, |(_, field)| record.line(*field));
            let phase = Phase {
                step,
                ns: phase(ns),
                reason: String::new(),
                store,
                region: record.number(Field::Region),
                line,
                evidence: Evidence::Fields(evidence),
                is_subphase: true,
            };
            self.add_subphase(phase, &mut remaining_ns);
        }
        let worst = record.backoffs.iter().max_by_key(|backoff| backoff.ns);
        let evidence = &[("Backoff_time", Field::Backoff), ("Backoff_types", Field::BackoffTypes)];
        let reason = worst.map_or(record.text(Field::BackoffTypes), |backoff| backoff.kind);
        let phase = Phase {
            step: StoreStep::Backoff,
            ns: phase(backoff_ns),
            reason: reasons(reason),
            store: "",
            region: record.number(Field::Region),
            line: record.line(Field::Backoff),
            evidence: Evidence::Fields(evidence),
            is_subphase: true,
        };
        self.add_subphase(phase, &mut remaining_ns);
        // The part of the response wait that the stores do not account for was spent outside them.
        const AROUND: &[(&str, Field)] = &[
            ("Cop_time", Field::CopTime),
            ("Process_time", Field::Process),
            ("Wait_time", Field::Wait),
            ("Num_cop_tasks", Field::CopTasks),
        ];
        if told_ns > 0 {
            let around = self.new_phase(StoreStep::OnTheWay, remaining_ns, AROUND);
            self.add_subphase(around, &mut remaining_ns);
        }
    }

    /// Sets the last phase's reasons from `field`, or from the coprocessor's backoffs.
    fn set_reasons(&mut self, field: Field) {
        let record = self.record;
        let worst = record
            .backoffs
            .iter()
            .max_by_key(|backoff| backoff.ns)
            .map_or("", |backoff| backoff.kind);
        let detail = record.text(Field::BackoffDetail);
        let found = [record.text(field), worst, detail].into_iter().find(|text| !text.is_empty());
        if let (Some(phase), Some(found)) = (self.phases.last_mut(), found) {
            phase.reason = reasons(found);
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
