//! Divides the self time of an operator among its requests to the stores, its writes and its own work.

use raftlens_model::internal::store_step::StoreStep;

use super::super::details;
use super::super::fields::Field;
use super::super::record::Record;
use super::super::request_times::{RequestTimes, overlaps, share, sum};
use super::super::statement::{self, Evidence, Phase};
use super::statistics::{self, Timer};
use super::{Operator, SelfTime};

/// Detail groups that map to a single slow log field.
const WHOLE: [(&str, Field); 3] = [
    ("slowest_rpc: ", Field::LockRpc),
    ("slowest_prewrite_rpc: ", Field::PrewriteRpc),
    ("commit_primary_rpc: ", Field::CommitRpc),
];

/// An operator in TiDB, with those that ran in a store on its behalf.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Reader<'a> {
    operator: &'a Operator,
    /// From the top down. A side of an `IndexLookUp` that has its own requests is also the first of these.
    in_store: Vec<&'a Operator>,
}

impl<'a> Reader<'a> {
    /// Returns the reader of `operator`, which `behind` follows in the plan.
    pub(super) fn new(operator: &'a Operator, behind: &'a [Operator]) -> Reader<'a> {
        let mut in_store = Vec::from_iter(operator.is_in_store.then_some(operator));

        // What lies below another timed operator is that one's.
        let (mut timed_depth, mut timed_sides) = (None, 0);
        for below in behind.iter().take_while(|below| below.depth > operator.depth) {
            if timed_depth.is_none_or(|depth| below.depth <= depth) {
                timed_depth = below.took_ns().map(|_| below.depth);
                timed_sides += usize::from(timed_depth.is_some());
            }
            if timed_depth.is_none() && below.is_in_store {
                in_store.push(below);
            }
        }

        // The side of an `IndexLookUp` that got no rows has no details.
        if timed_sides > 0 && in_store.iter().all(|side| side.info.is_empty()) {
            in_store.clear();
        }
        Reader { operator, in_store }
    }

    fn operators(&self) -> impl Iterator<Item = &'a Operator> {
        let own = (!self.operator.is_in_store).then_some(self.operator);
        own.into_iter().chain(self.in_store.iter().copied())
    }

    /// Returns whether it does nothing but fetch rows.
    fn only_fetches(&self) -> bool {
        !self.in_store.is_empty() || self.operator.name.contains("Point_Get")
    }

    /// Returns the topmost operators in the store: two for an `IndexLookUp` whose sides have no requests of their own.
    fn tops(&self) -> impl Iterator<Item = &'a Operator> {
        let depth = self.in_store.first().map(|first| first.depth);
        self.in_store.iter().copied().filter(move |operator| Some(operator.depth) == depth)
    }

    /// Returns the time of the topmost operators in TiKV over all tasks in nanoseconds, if they have that.
    fn tops_ns(&self) -> Option<u64> {
        self.tops().filter_map(|top| top.statistics.all_tasks_ns()).reduce(u64::saturating_add)
    }

    /// Returns the time of the scans in TiKV over all tasks, in nanoseconds.
    fn scans_ns(&self) -> u64 {
        let scans = self.in_store.iter().filter(|operator| operator.name.contains("Scan"));
        sum(scans.filter_map(|scan| scan.statistics.all_tasks_ns()))
    }

    fn uses_tiflash(&self) -> bool {
        self.in_store.iter().any(|operator| operator.is_in_tiflash())
    }

    /// Returns a timer in nanoseconds. Versions differ in which operator has it, and some repeat it.
    fn get(&self, timer: Timer) -> Option<u64> {
        self.operators().filter_map(|operator| operator.statistics.get(timer)).max()
    }

    fn ns(&self, timer: Timer) -> u64 {
        self.get(timer).unwrap_or(0)
    }

    /// Returns the timers of its read requests to TiKV.
    pub(super) fn times(&self) -> RequestTimes {
        let mut times = RequestTimes {
            backoff_ns: self.ns(Timer::Backoff),
            resolve_locks_ns: self.ns(Timer::ResolveLocks),
            rpc_ns: self.operator.statistics.rpc_ns().unwrap_or(0),
            wall_ns: self.get(Timer::Wall),
            grpc_ns: self.ns(Timer::Grpc),
            wait_ns: self.ns(Timer::Wait).max(self.ns(Timer::TaskWait)),
            snapshot_ns: self.get(Timer::Snapshot),
            suspended_ns: self.ns(Timer::Suspended),
            process_ns: self.ns(Timer::Process).max(self.ns(Timer::TaskProcess)),
            blocks_ns: self.ns(Timer::Blocks),
            ..RequestTimes::default()
        };
        if times.process_ns == 0 {
            times.process_ns = self.store_operators_ns(times.rpc_ns);
        }

        let timers = [Timer::Snapshot, Timer::OnlyTask, Timer::SlowestTask];
        times.has_store_timers = times.process_ns > 0
            || times.wait_ns > 0
            || timers.into_iter().any(|timer| self.get(timer).is_some());
        self.divide_processing(&mut times);
        times
    }

    /// Returns the time of the operators in TiKV in nanoseconds, for versions that have no other timer there.
    fn store_operators_ns(&self, rpc_ns: u64) -> u64 {
        if let Some(ns) = self.tops_ns() {
            return ns;
        }

        // The slowest task stands for all.
        let slowest_ns = self.ns(Timer::SlowestTask);
        match self.ns(Timer::SlowestResponse) {
            0 => slowest_ns,
            response_ns => share(slowest_ns.min(response_ns), rpc_ns, response_ns),
        }
    }

    /// Says how much of the processing was reading, and how much computing.
    fn divide_processing(&self, times: &mut RequestTimes) {
        // A get only reads.
        if self.in_store.is_empty() {
            times.engine_ns = times.process_ns;
            return;
        }

        // If no request has finished, the time of a side of an `IndexLookUp` is TiDB's wait for it.
        if times.rpc_ns == 0 {
            return;
        }

        // `total_kv_read_wall_time` is the time of the scan operator, which older versions have too.
        let scan_ns = self.scans_ns();
        times.engine_ns = self.get(Timer::KvRead).unwrap_or(scan_ns);

        // Before `time_detail`, the processing included the time for which a task was suspended.
        let is_all_work = self.operators().any(|operator| operator.statistics.has_time_detail);
        times.compute_ns = match is_all_work {
            true => times.process_ns,
            false => self.tops_ns().unwrap_or(0).saturating_sub(scan_ns),
        };
    }

    /// Returns the name of the operator above the scan whose self time is most of the computing, if any is.
    fn busiest_in_store(&self, times: &RequestTimes) -> Option<&'a str> {
        let self_time = |pair: &[&'a Operator]| {
            let below_ns = pair[1].statistics.all_tasks_ns()?;
            Some((pair[0].statistics.all_tasks_ns()?.checked_sub(below_ns)?, &*pair[0].name))
        };
        let (ns, name) = self.in_store.windows(2).filter_map(self_time).max()?;
        let compute_ns = times.compute_ns.min(times.process_ns.saturating_sub(times.engine_ns));
        (ns > compute_ns / 2).then_some(name)
    }

    /// Quotes the timers from which a step was computed.
    pub(in crate::readers) fn evidence(&self, step: StoreStep) -> String {
        use Timer::*;

        let timers: &[Timer] = match step {
            StoreStep::Backoff | StoreStep::ResolveLocks => &[Backoff, ResolveLocks],
            StoreStep::RegionCache => &[LoadRegions],
            StoreStep::LearnerRead => &[LearnerRead],
            StoreStep::OnTheWay | StoreStep::Client => &[Rpc, Wall],
            StoreStep::GrpcQueue => &[Grpc, Wall],
            StoreStep::CoprocessorQueue | StoreStep::StoreWait | StoreStep::Snapshot => {
                &[TaskWait, Wait, Snapshot]
            }
            StoreStep::Suspended => &[Suspended, Process],
            StoreStep::Blocks => &[Blocks, TaskProcess, Process],
            StoreStep::EngineRead | StoreStep::Compute | StoreStep::Process => {
                &[TaskProcess, Process, KvRead, OnlyTask, MeanTask]
            }
            StoreStep::Untimed => &[Wall, Wait, Suspended, Process],
            StoreStep::OutsideTimers => &[Rpc, TaskProcess, TaskWait, Process, Wait],
            _ => return self.operator.evidence(),
        };

        let mut quoted = Vec::new();
        statistics::quote(&self.operator.info, &[Operator], &mut quoted);
        self.operators()
            .for_each(|operator| statistics::quote(&operator.info, timers, &mut quoted));
        format!("{}: {}", self.operator.words(), super::abbreviate(&quoted.join(", ")))
    }

    fn phase(&self, step: StoreStep, ns: u64) -> Phase<'a> {
        Phase {
            evidence: Evidence::Timers(self.clone()),
            ..Phase::from_operator(step, ns, self.operator)
        }
    }

    /// Breaks down its self time. `statement` has the fields of the slow log, if the plan is from there.
    pub(super) fn phases(&self, time: SelfTime, statement: &Record<'a>) -> Vec<Phase<'a>> {
        let mut phases = self.write_phases(time.given_ns);
        let written_ns =
            sum(phases.iter().filter(|phase| !phase.is_subphase).map(|phase| phase.ns));

        // The fields have the same phases, and also those that follow the plan.
        if statement.has_writes() {
            phases.clear();
        }

        // The timers are compared with the time that the operator measured, and then get their part of the wall time.
        let mut remaining_ns = time.given_ns.saturating_sub(written_ns);
        let mut take = |ns: u64| {
            let taken_ns = share(ns, time.given_ns, time.measured_ns).min(remaining_ns);
            remaining_ns -= taken_ns;
            taken_ns
        };
        phases.push(self.phase(StoreStep::RegionCache, take(self.ns(Timer::LoadRegions))));
        phases.push(self.phase(StoreStep::LearnerRead, take(self.ns(Timer::LearnerRead))));

        let mut times = self.times();
        if self.uses_tiflash() {
            times = RequestTimes { backoff_ns: times.backoff_ns, ..RequestTimes::default() };
        }
        let passed_ns = take(times.total_ns());
        phases.extend(self.request_phases(&times, passed_ns, statement));

        phases.push(self.phase(self.remaining_step(), remaining_ns));
        phases.retain(|phase| phase.ns > 0);
        phases
    }

    /// Returns the step for the time that no timer has.
    fn remaining_step(&self) -> StoreStep {
        if self.uses_tiflash() {
            return StoreStep::TiFlash;
        }
        if !self.only_fetches() {
            return StoreStep::Operator;
        }

        // A reader has no statistics until a request has finished. Old versions have none at all, or none of
        // the table side of an `IndexLookUp`.
        let has_all_requests =
            self.operator.statistics.rpc_ns().is_some() && self.tops().count() < 2;
        if has_all_requests { StoreStep::Client } else { StoreStep::Requests }
    }

    /// Returns a phase for its read requests, followed by their steps.
    fn request_phases(
        &self,
        times: &RequestTimes,
        passed_ns: u64,
        statement: &Record<'a>,
    ) -> Vec<Phase<'a>> {
        let is_get = self.in_store.is_empty();
        let whole = if is_get { StoreStep::Requests } else { StoreStep::Coprocessor };
        let mut phases = vec![Phase::from_operator(whole, passed_ns, self.operator)];

        // The timers of a single request exceed it only by their rounding.
        let is_alone =
            self.operator.statistics.responses == 1 && !overlaps(times.rpc_ns, passed_ns);
        let is_scaled = overlaps(times.total_ns(), passed_ns) && !is_alone;

        for (step, ns) in times.steps_within(passed_ns) {
            let reason = match step {
                StoreStep::Backoff => {
                    statistics::longest_backoff(&self.operator.info).map(|backoff| backoff.kind)
                }
                StoreStep::Compute => self.busiest_in_store(times),
                _ => None,
            };
            phases.push(Phase {
                reason: reason.unwrap_or_default().to_owned(),
                store: if is_get { "" } else { statement.slowest_store(step) },
                is_subphase: true,
                is_scaled,
                ..self.phase(step, ns)
            });
        }
        phases
    }

    /// Returns the phases of its pessimistic locks and its commit, within `took_ns`.
    fn write_phases(&self, took_ns: u64) -> Vec<Phase<'a>> {
        let operator = self.operator;
        let record = operator.write_fields();
        if !record.has_writes() {
            return Vec::new();
        }

        let mut phases = statement::phases(&record, took_ns, None);
        phases.retain(|phase| phase.step != StoreStep::Unlogged);
        for phase in &mut phases {
            if !phase.is_subphase && phase.reason.is_empty() {
                operator.name.clone_into(&mut phase.reason);
            }
            if matches!(phase.evidence, Evidence::Fields(_)) {
                phase.evidence = Evidence::Operator(operator);
            }
        }
        phases
    }
}

impl Operator {
    /// Returns its details of locks and commits as the equivalent fields of the slow log.
    pub(super) fn write_fields(&self) -> Record<'_> {
        let mut record = Record::new(self.line);
        if !self.statistics.has_writes {
            return record;
        }

        details::each_nested(&self.info, |groups, name, value| {
            let field = match (groups, name) {
                (["lock_keys"], "time") => Field::Locks,
                (["commit_txn"], "prewrite") => Field::Prewrite,
                (["commit_txn"], "get_commit_ts") => Field::CommitTimestamp,
                (["commit_txn"], "commit") => Field::Commit,
                (["commit_txn"], "write_keys") => Field::WriteKeys,
                _ => return,
            };
            record.set(field, value, 0);
        });
        for (name, field) in WHOLE {
            if let Some((_, behind)) = self.info.split_once(name) {
                let end = details::enclosed_bytes(behind);
                record.set(field, behind.get(..end).unwrap_or_default(), 0);
            }
        }
        record
    }
}

/// Sums a store counter over all operators.
pub(super) fn count(operators: &[Operator], field: Field) -> u64 {
    let wanted = match field {
        Field::ProcessedKeys => ("scan_detail", "total_process_keys"),
        Field::TotalKeys => ("scan_detail", "total_keys"),
        Field::DeletedKeys => ("rocksdb", "delete_skipped_count"),
        Field::WriteKeys => ("commit_txn", "write_keys"),
        _ => return 0,
    };

    let mut total = 0_u64;
    for operator in operators {
        details::each(&operator.info, |around, name, value| {
            if (around, name) == wanted {
                total = total.saturating_add(value.parse().unwrap_or(0));
            }
        });
    }
    total
}
