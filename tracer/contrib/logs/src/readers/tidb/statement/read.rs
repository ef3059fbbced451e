//! Latency breakdown of a statement's reads, from the fields of the slow log alone.

use raftlens_model::internal::store_step::StoreStep;

use super::super::fields::Field;
use super::super::record::Record;
use super::super::request_times::{RequestTimes, overlaps, sum};
use super::{Phase, PhaseBuilder, reasons};

impl<'a> Record<'a> {
    /// Returns the timers of the coprocessor requests. The fields say neither how long TiKV had a request, nor how much
    /// of its processing was reading.
    fn coprocessor_times(&self) -> RequestTimes {
        let mut times = RequestTimes {
            backoff_ns: self.ns(Field::Backoff),
            throttled_ns: self.concurrent_throttling_ns(),
            wait_ns: self.ns(Field::Wait),
            snapshot_ns: (!self.text(Field::Snapshot).is_empty()).then(|| self.ns(Field::Snapshot)),
            suspended_ns: self.ns(Field::Suspend),
            process_ns: self.ns(Field::Process),
            blocks_ns: self.ns(Field::BlockReadTime),
            has_store_timers: true,
            ..RequestTimes::default()
        };

        // `Cop_time`, from 4.0 on, is the wait for the responses. `KV_total` also has the gets, but no task takes
        // longer than that wait.
        let waited_ns = self.ns(Field::CopTime);
        let most_ns = waited_ns.saturating_mul(self.number(Field::CopTasks).max(1));
        let least_ns = waited_ns.saturating_sub(sum([times.backoff_ns, times.throttled_ns]));
        times.rpc_ns = self.read_rpc_ns().clamp(least_ns, most_ns);
        times
    }

    /// Returns the sum of all read requests in nanoseconds.
    fn read_rpc_ns(&self) -> u64 {
        let writes = [Field::Prewrite, Field::Commit, Field::Locks];
        self.ns(Field::KvTotal).saturating_sub(sum(writes.map(|field| self.ns(field))))
    }

    /// Returns the sum of all backoffs of reads in nanoseconds.
    pub(in crate::readers::tidb) fn read_backoff_ns(&self) -> u64 {
        let all_ns = self.ns(Field::BackoffTotal).saturating_sub(self.ns(Field::CommitBackoff));
        all_ns.max(self.ns(Field::Backoff))
    }

    /// Returns `Time_queued_by_rc` if it is a sum over concurrent requests, and otherwise 0.
    pub(in crate::readers::tidb) fn concurrent_throttling_ns(&self) -> u64 {
        let is_concurrent = self.number(Field::CopTasks) > 1;
        if is_concurrent { self.ns(Field::Limited) } else { 0 }
    }

    /// Returns the address of the store on which a step of a coprocessor task took longest, if that is logged.
    pub(in crate::readers::tidb) fn slowest_store(&self, step: StoreStep) -> &'a str {
        use StoreStep::*;

        match step {
            CoprocessorQueue | StoreWait | Snapshot => self.text(Field::WaitAddress),
            Suspended | Blocks | EngineRead | Compute | Process => self.text(Field::ProcessAddress),
            OnTheWay | GrpcQueue | Untimed if self.number(Field::CopTasks) == 1 => {
                self.text(Field::ProcessAddress)
            }
            _ => "",
        }
    }
}

impl<'a> PhaseBuilder<'a, '_> {
    pub(super) fn read(&mut self) {
        let record = self.record;
        let coprocessor = record.coprocessor_times();
        let passed_ns = match record.ns(Field::CopTime) {
            0 => coprocessor.total_ns(),
            waited_ns => waited_ns,
        };
        const COPROCESSOR: &[(&str, Field)] =
            &[("Num_cop_tasks", Field::CopTasks), ("Cop_time", Field::CopTime)];
        let passed_ns = self.add(StoreStep::Coprocessor, passed_ns, COPROCESSOR);
        for (step, ns) in coprocessor.steps_within(passed_ns) {
            let mut phase = self.coprocessor_phase(step, ns);
            phase.is_scaled =
                overlaps(coprocessor.total_ns(), passed_ns) && record.number(Field::CopTasks) != 1;
            self.phases.push(phase);
        }

        self.gets(&coprocessor);
        let timestamps_ns = sum([record.ns(Field::Timestamp), record.ns(Field::CommitTimestamp)]);
        let pd_ns = record.ns(Field::PdTotal).saturating_sub(timestamps_ns);
        self.add(StoreStep::Timestamp, pd_ns, &[("PD_total", Field::PdTotal)]);
    }

    /// Adds the requests that bypass the coprocessor, of which the fields have only two sums.
    fn gets(&mut self, coprocessor: &RequestTimes) {
        let record = self.record;
        let between_ns = sum([coprocessor.backoff_ns, coprocessor.throttled_ns]);
        let coprocessor_ns = coprocessor.total_ns().saturating_sub(between_ns);
        let gets = RequestTimes {
            backoff_ns: record.read_backoff_ns() - coprocessor.backoff_ns,
            rpc_ns: record.read_rpc_ns().saturating_sub(coprocessor_ns),
            ..RequestTimes::default()
        };

        let passed_ns = gets.total_ns().min(self.remaining_ns);
        self.remaining_ns -= passed_ns;
        for (step, ns) in gets.steps_within(passed_ns) {
            let mut phase = self.new_phase(step, ns, &[("KV_total", Field::KvTotal)]);
            if step == StoreStep::Backoff {
                const BACKOFF: &[(&str, Field)] = &[
                    ("Backoff_total", Field::BackoffTotal),
                    ("Backoff_types", Field::BackoffTypes),
                ];
                let kinds = [
                    record.text(Field::BackoffTypes),
                    self.longest_backoff().unwrap_or_default(),
                    record.text(Field::BackoffDetail),
                ];
                phase = self.new_phase(step, ns, BACKOFF);
                phase.reason =
                    reasons(kinds.into_iter().find(|kind| !kind.is_empty()).unwrap_or_default());
            }

            let is_scaled = overlaps(gets.total_ns(), passed_ns);
            self.phases.push(Phase { is_subphase: false, is_scaled, ..phase });
        }
    }

    fn longest_backoff(&self) -> Option<&'a str> {
        self.record.backoffs.iter().max_by_key(|backoff| backoff.ns).map(|backoff| backoff.kind)
    }

    fn coprocessor_phase(&self, step: StoreStep, ns: u64) -> Phase<'a> {
        let record = self.record;
        let mut phase = self.new_phase(step, ns, evidence(step));
        phase.store = record.slowest_store(step);
        phase.region = record.number(Field::Region);
        if step == StoreStep::Backoff {
            phase.reason =
                reasons(self.longest_backoff().unwrap_or(record.text(Field::BackoffTypes)));
        }
        phase
    }
}

/// Returns the fields that show a step of the coprocessor requests.
fn evidence(step: StoreStep) -> &'static [(&'static str, Field)] {
    match step {
        StoreStep::Limited => super::THROTTLED,
        StoreStep::Backoff => {
            &[("Backoff_time", Field::Backoff), ("Backoff_types", Field::BackoffTypes)]
        }
        StoreStep::CoprocessorQueue | StoreStep::StoreWait => &[
            ("Wait_time", Field::Wait),
            ("Process_time", Field::Process),
            ("Num_cop_tasks", Field::CopTasks),
            ("Cop_wait_max", Field::WaitMax),
            ("Cop_wait_addr", Field::WaitAddress),
        ],
        StoreStep::Snapshot => &[
            ("Get_snapshot_time", Field::Snapshot),
            ("Wait_time", Field::Wait),
            ("Cop_wait_addr", Field::WaitAddress),
        ],
        StoreStep::Suspended => &[("Suspend_time", Field::Suspend)],
        StoreStep::Blocks => &[
            ("Rocksdb_block_read_time", Field::BlockReadTime),
            ("Rocksdb_block_read_count", Field::BlocksRead),
            ("Process_time", Field::Process),
            ("Cop_proc_addr", Field::ProcessAddress),
        ],
        StoreStep::Process => &[
            ("Process_time", Field::Process),
            ("Total_keys", Field::TotalKeys),
            ("Process_keys", Field::ProcessedKeys),
            ("Rocksdb_delete_skipped_count", Field::DeletedKeys),
            ("Num_cop_tasks", Field::CopTasks),
            ("Cop_proc_max", Field::ProcessMax),
            ("Cop_proc_addr", Field::ProcessAddress),
        ],
        _ => &[
            ("Cop_time", Field::CopTime),
            ("Process_time", Field::Process),
            ("Wait_time", Field::Wait),
            ("Num_cop_tasks", Field::CopTasks),
        ],
    }
}
