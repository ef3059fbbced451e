//! Where the time of a statement went, by what its fields say: the parts of its time, one after the
//! other, and what is inside of them.
//!
//! A few fields are sums over requests that ran side by side, and may be longer than the statement. Their
//! parts are made as long as they can have been, and the evidence has the sums as TiDB wrote them.

mod write;

use super::fields::Field;
use super::plan::Operator;
use super::record::Record;
use raftlens_model::StoreStep;

/// Parts that take less of the statement's time than one of so many are left out.
pub(super) const PARTS_MAX: u64 = 200;

/// A part of a statement's time.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::logs) struct Part<'a> {
    pub(in crate::logs) step: StoreStep,
    pub(in crate::logs) ns: u64,
    /// Why, if the step alone does not say it.
    pub(in crate::logs) reason: String,
    /// The store that it waited for, as its address.
    pub(in crate::logs) store: &'a str,
    /// The region.
    pub(in crate::logs) region: u64,
    /// The line that tells it.
    pub(in crate::logs) line: u64,
    /// What that line says, in its own words.
    pub(in crate::logs) says: Says<'a>,
    /// It is inside of the last part that is not.
    pub(in crate::logs) is_inside: bool,
}

/// The words of a log for a part.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::logs) enum Says<'a> {
    /// Fields with their values.
    Fields(&'static [(&'static str, Field)]),
    /// A value inside of a field with details.
    Detail(&'static str, &'a str, &'a str),
    /// What an operator of the plan counted.
    Operator(&'a Operator),
}

impl Part<'_> {
    /// The time of a statement that did nothing but to ask stores, of which nothing is told.
    pub(super) fn of_requests(ns: u64, line: u64) -> Self {
        Part {
            step: StoreStep::Requests,
            ns,
            reason: String::new(),
            store: "",
            region: 0,
            line,
            says: Says::Fields(&[("Query_time", Field::Took)]),
            is_inside: false,
        }
    }
}

/// Puts parts one behind the other, no longer together than the statement.
struct Parts<'a, 'b> {
    record: &'b Record<'a>,
    parts: Vec<Part<'a>>,
    /// What is left of the statement's time.
    left_ns: u64,
    /// The shortest part that is told.
    least_ns: u64,
}

/// The parts of the time of `record`, which took `took_ns`.
pub(in crate::logs) fn parts<'a>(record: &Record<'a>, took_ns: u64) -> Vec<Part<'a>> {
    let least_ns = (took_ns / PARTS_MAX).max(1);
    let mut all = Parts { record, parts: Vec::new(), left_ns: took_ns, least_ns };
    all.plan();
    // What is written comes last, and is known exactly; what is read may have as much as is left.
    let written_ns: u64 =
        [Field::Prewrite, Field::Commit, Field::CommitTimestamp, Field::Latch, Field::Answer]
            .into_iter()
            .map(|field| record.ns(field))
            .sum();
    let kept_ns = written_ns.min(all.left_ns);
    all.left_ns -= kept_ns;
    all.before_reading();
    all.read();
    all.cached_table(took_ns);
    all.left_ns += kept_ns;
    all.write();
    all.parts
}

impl<'a> Parts<'a, '_> {
    /// Adds a part; gives how long it could be.
    fn add(&mut self, step: StoreStep, ns: u64, says: &'static [(&'static str, Field)]) -> u64 {
        let ns = ns.min(self.left_ns);
        self.left_ns -= ns;
        if ns < self.least_ns {
            return 0;
        }
        let line =
            says.first().map_or(self.record.first_line, |(_, field)| self.record.line(*field));
        self.parts.push(Part {
            step,
            ns,
            reason: String::new(),
            store: "",
            region: 0,
            line,
            says: Says::Fields(says),
            is_inside: false,
        });
        ns
    }

    /// Adds a part inside of the last one that is not inside of another.
    fn add_inside(&mut self, part: Part<'a>, left_ns: &mut u64) {
        let ns = part.ns.min(*left_ns);
        *left_ns -= ns;
        if ns >= self.least_ns {
            self.parts.push(Part { ns, is_inside: true, ..part });
        }
    }

    fn plan(&mut self) {
        let record = self.record;
        self.add(StoreStep::Parse, record.ns(Field::Parse), &[("Parse_time", Field::Parse)]);
        let statistics_ns = record.ns(Field::StatisticsWait);
        let subqueries_ns = record.ns(Field::Subqueries);
        // The last two are in the first, where that is told.
        let compile_ns = [Field::Compile, Field::Rewrite, Field::Optimize];
        let compile_ns = compile_ns.into_iter().map(|it| record.ns(it)).max().unwrap_or(0);
        self.add(
            StoreStep::Statistics,
            statistics_ns,
            &[("Opt_stats_sync_wait", Field::StatisticsWait), ("Compile_time", Field::Compile)],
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
        let add = |all: &mut Self, step, field, says| all.add(step, record.ns(field), says);
        add(self, StoreStep::Timestamp, Field::Timestamp, &[("Wait_TS", Field::Timestamp)]);
        add(self, StoreStep::Memory, Field::MemoryWait, &[("Mem_arbitration", Field::MemoryWait)]);
        add(self, StoreStep::Limited, Field::Limited, &[("Time_queued_by_rc", Field::Limited)]);
        add(self, StoreStep::LockKeys, Field::Locks, &[("LockKeys_time", Field::Locks)]);
        add(
            self,
            StoreStep::Retry,
            Field::Retried,
            &[("Exec_retry_time", Field::Retried), ("Exec_retry_count", Field::Retries)],
        );
    }

    fn read(&mut self) {
        let record = self.record;
        let (wait_ns, process_ns) = (record.ns(Field::Wait), record.ns(Field::Process));
        let cop_backoff_ns = record.ns(Field::Backoff);
        let snapshot_ns = record.ns(Field::Snapshot);
        let sum_ns = wait_ns.max(snapshot_ns) + process_ns + cop_backoff_ns;
        if sum_ns > 0 {
            self.coprocessor(sum_ns, snapshot_ns, cop_backoff_ns);
        }
        // Reads of single rows ask the store without its coprocessor.
        let others_ns: u64 = [Field::Prewrite, Field::Commit, Field::Locks]
            .into_iter()
            .map(|it| record.ns(it))
            .sum();
        let requests_ns = record.ns(Field::KvTotal).saturating_sub(others_ns + sum_ns);
        let backoff_ns = record
            .ns(Field::BackoffTotal)
            .saturating_sub(cop_backoff_ns + record.ns(Field::CommitBackoff));
        let says =
            &[("Backoff_total", Field::BackoffTotal), ("Backoff_types", Field::BackoffTypes)];
        if self.add(StoreStep::Backoff, backoff_ns, says) > 0 {
            self.say_why(Field::BackoffTypes);
        }
        self.add(StoreStep::Requests, requests_ns, &[("KV_total", Field::KvTotal)]);
        let pd_ns = record
            .ns(Field::PdTotal)
            .saturating_sub(record.ns(Field::Timestamp) + record.ns(Field::CommitTimestamp));
        self.add(StoreStep::Timestamp, pd_ns, &[("PD_total", Field::PdTotal)]);
    }

    /// TiDB says that a write was to a cached table, and not how long it waited for that.
    fn cached_table(&mut self, took_ns: u64) {
        let is_it = self.record.text(Field::CachedTable).eq_ignore_ascii_case("true");
        if is_it && self.left_ns > took_ns / 2 {
            let says = &[("IsWriteCacheTable", Field::CachedTable), ("Query_time", Field::Took)];
            self.add(StoreStep::CachedTable, self.left_ns, says);
        }
    }

    /// Requests to the coprocessor ran side by side: each kind of their time has its share of the time
    /// that passed.
    fn coprocessor(&mut self, sum_ns: u64, snapshot_ns: u64, backoff_ns: u64) {
        let record = self.record;
        // The wait for all answers is told from 4.0 on. Before that, they had as much time as is left.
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
        let part = |ns: u64| {
            let share = u128::from(ns) * u128::from(passed_ns) / u128::from(sum_ns.max(passed_ns));
            u64::try_from(share).unwrap_or(u64::MAX)
        };
        let blocks_ns = record.ns(Field::BlockReadTime).min(record.ns(Field::Process));
        let mut left_ns = passed_ns;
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
            (StoreStep::Blocks, blocks_ns, worked, BLOCKS),
            (
                StoreStep::Process,
                record.ns(Field::Process).saturating_sub(blocks_ns),
                worked,
                PROCESS,
            ),
        ];
        for (step, ns, store, says) in waits {
            let line = says.first().map_or(0, |(_, field)| record.line(*field));
            let part = Part {
                step,
                ns: part(ns),
                reason: String::new(),
                store,
                region: record.number(Field::Region),
                line,
                says: Says::Fields(says),
                is_inside: true,
            };
            self.add_inside(part, &mut left_ns);
        }
        let worst = record.backoffs.iter().max_by_key(|it| it.ns);
        let says = &[("Backoff_time", Field::Backoff), ("Backoff_types", Field::BackoffTypes)];
        let reason = worst.map_or(record.text(Field::BackoffTypes), |it| it.kind);
        let part = Part {
            step: StoreStep::Backoff,
            ns: part(backoff_ns),
            reason: reasons(reason),
            store: "",
            region: record.number(Field::Region),
            line: record.line(Field::Backoff),
            says: Says::Fields(says),
            is_inside: true,
        };
        self.add_inside(part, &mut left_ns);
        // What the stores did not need of the wait for their answers was spent around them.
        const AROUND: &[(&str, Field)] = &[
            ("Cop_time", Field::CopTime),
            ("Process_time", Field::Process),
            ("Wait_time", Field::Wait),
            ("Num_cop_tasks", Field::CopTasks),
        ];
        if told_ns > 0 {
            let around = self.of_field(StoreStep::OnTheWay, left_ns, AROUND);
            self.add_inside(around, &mut left_ns);
        }
    }

    /// Gives the last part the reasons that `field` has, or those of the coprocessor.
    fn say_why(&mut self, field: Field) {
        let record = self.record;
        let worst = record.backoffs.iter().max_by_key(|it| it.ns).map_or("", |it| it.kind);
        let detail = record.text(Field::BackoffDetail);
        let found = [record.text(field), worst, detail].into_iter().find(|it| !it.is_empty());
        if let (Some(part), Some(found)) = (self.parts.last_mut(), found) {
            part.reason = reasons(found);
        }
    }

    fn of_field(
        &self,
        step: StoreStep,
        ns: u64,
        says: &'static [(&'static str, Field)],
    ) -> Part<'a> {
        let line = says.first().map_or(0, |(_, field)| self.record.line(*field));
        Part {
            step,
            ns,
            reason: String::new(),
            store: "",
            region: 0,
            line,
            says: Says::Fields(says),
            is_inside: true,
        }
    }
}

/// The kinds in a list such as `[txnLock regionMiss regionMiss]`, each once and with how often it came;
/// those first that wait longest each time.
fn reasons(list: &str) -> String {
    /// The kinds that begin with a wait of 100 ms and more, the longest first.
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
    for word in words.map(|word| word.split(':').next().unwrap_or(word)).filter(|it| !it.is_empty())
    {
        match kinds.iter_mut().find(|(kind, _)| *kind == word) {
            Some((_, count)) => *count += 1,
            None => kinds.push((word, 1)),
        }
    }
    kinds.sort_by_key(|(kind, count)| {
        let place = LONG.iter().position(|it| it == kind).unwrap_or(LONG.len());
        (place, std::cmp::Reverse(*count))
    });
    let told = kinds.into_iter().take(4).map(|(kind, count)| match count {
        1 => kind.to_owned(),
        _ => format!("{kind} × {count}"),
    });
    told.collect::<Vec<_>>().join(", ")
}
