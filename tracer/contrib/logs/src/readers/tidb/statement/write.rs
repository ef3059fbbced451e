//! Latency breakdown of a write statement: prewrite, commit, and the waits of their slowest
//! requests.

use raftlens_formats::internal::format::parse_duration;
use raftlens_model::internal::store_step::StoreStep;

use super::{Evidence, PhaseBuilder, reasons};
use crate::readers::tidb::details;
use crate::readers::tidb::fields::Field;
use crate::readers::tidb::request_times::sum;

impl<'a> PhaseBuilder<'a, '_> {
    pub(super) fn write(&mut self) {
        let record = self.record;
        self.add(
            StoreStep::Latch,
            record.ns(Field::Latch),
            &[("Local_latch_wait_time", Field::Latch)],
        );
        self.add(
            StoreStep::CommitTimestamp,
            record.ns(Field::LatestTimestamp),
            &[("Get_latest_ts_time", Field::LatestTimestamp)],
        );
        let (prewrite_ns, binlog_ns) = (record.ns(Field::Prewrite), record.ns(Field::Binlog));
        let backoff_ns = record.ns(Field::CommitBackoff);
        const PREWRITE: &[(&str, Field)] = &[
            ("Prewrite_time", Field::Prewrite),
            ("Write_keys", Field::WriteKeys),
            ("Write_size", Field::WriteSize),
            ("Txn_retry", Field::TransactionRetries),
        ];
        let ns = self.add(StoreStep::Prewrite, prewrite_ns, PREWRITE);
        let prewrite_rpc = record.text(Field::PrewriteRpc);
        let mut remaining_ns = ns;
        if ns > 0 {
            let types = [Field::PrewriteBackoffTypes, Field::BackoffTypes];
            let has_failed = types.iter().any(|field| !record.text(*field).is_empty());
            // The details cover only answered requests, not failed ones.
            let failed_ns = ns.saturating_sub(total_ns(prewrite_rpc).unwrap_or(ns));
            let backoff_ns = if has_failed { backoff_ns.max(failed_ns) } else { backoff_ns };
            self.add_backoff(backoff_ns, types, &mut remaining_ns);
            let field = ("Slowest_prewrite_rpc_detail", Field::PrewriteRpc);
            self.add_request_waits(prewrite_rpc, field, &mut remaining_ns);
            let resolved_ns = record.ns(Field::ResolvedLocks);
            let resolved = self.new_phase(
                StoreStep::ResolveLocks,
                resolved_ns,
                &[("Resolve_lock_time", Field::ResolvedLocks)],
            );
            self.add_subphase(resolved, &mut remaining_ns);
            let binlog = self.new_phase(
                StoreStep::Binlog,
                if binlog_ns > ns / 2 { binlog_ns } else { 0 },
                &[("Binlog_prewrite_time", Field::Binlog)],
            );
            self.add_subphase(binlog, &mut remaining_ns);
        }
        self.add(
            StoreStep::CommitTimestamp,
            record.ns(Field::CommitTimestamp),
            &[("Get_commit_ts_time", Field::CommitTimestamp)],
        );
        const COMMIT: &[(&str, Field)] =
            &[("Commit_time", Field::Commit), ("Write_keys", Field::WriteKeys)];
        let ns = self.add(StoreStep::Commit, record.ns(Field::Commit), COMMIT);
        if ns > 0 {
            let mut remaining_ns = ns;
            let types = [Field::CommitBackoffTypes, Field::CommitBackoffTypes];
            self.add_backoff(backoff_ns.saturating_sub(prewrite_ns), types, &mut remaining_ns);
            // Some versions repeat the prewrite details here; a real commit would have the same
            // duration only by coincidence.
            let commit_rpc = record.text(Field::CommitRpc);
            let is_as_long = |total_ns: u64| total_ns <= ns && total_ns > ns / 10 * 9;
            if commit_rpc != prewrite_rpc || total_ns(commit_rpc).is_some_and(is_as_long) {
                let field = ("Commit_primary_rpc_detail", Field::CommitRpc);
                self.add_request_waits(commit_rpc, field, &mut remaining_ns);
            }
        }
        self.add(
            StoreStep::Answer,
            record.ns(Field::Answer),
            &[("Write_sql_response_total", Field::Answer), ("Result_rows", Field::Rows)],
        );
    }

    fn add_backoff(&mut self, ns: u64, types: [Field; 2], remaining_ns: &mut u64) {
        let evidence = &[
            ("Commit_backoff_time", Field::CommitBackoff),
            ("Prewrite_Backoff_types", Field::PrewriteBackoffTypes),
            ("Backoff_types", Field::BackoffTypes),
        ];
        let types = types.map(|field| self.record.text(field));
        let mut phase = self.new_phase(StoreStep::Backoff, ns, evidence);
        phase.reason = reasons(types.into_iter().find(|text| !text.is_empty()).unwrap_or_default());
        self.add_subphase(phase, remaining_ns);
    }

    /// Adds the store-side waits of a phase's slowest request.
    pub(super) fn add_request_waits(
        &mut self,
        details: &'a str,
        (name, field): (&'static str, Field),
        remaining_ns: &mut u64,
    ) {
        let (mut store, mut region, mut total_ns, mut wall_ns) = ("", 0, 0, 0);
        let mut persist_ns = 0;
        let mut found: Vec<(StoreStep, u64, &'a str, &'a str)> = Vec::new();
        details::each(details, |around, key, value| {
            let step = match (around, key) {
                ("", "total") => return total_ns = parse_duration(value).unwrap_or(0),
                ("", "region_id") => return region = value.parse().unwrap_or(0),
                ("", "store") => return store = value,
                (_, "tikv_wall_time") => return wall_ns = parse_duration(value).unwrap_or(0),
                (_, "tikv_grpc_wait_time") => StoreStep::GrpcQueue,
                ("scheduler", "process") => StoreStep::EngineRead,
                (_, "latch_wait") => StoreStep::Latch,
                (_, "pessimistic_lock_wait") => StoreStep::LockWait,
                (_, "throttle") => StoreStep::FlowControl,
                (_, "get_snapshot_time") => StoreStep::Snapshot,
                ("block", "read_time") => StoreStep::Blocks,
                (_, "store_batch_wait" | "propose_send_wait") => StoreStep::RaftQueue,
                ("persist_log", "total") => StoreStep::RaftLog,
                (_, "commit_log") => StoreStep::Replicate,
                (_, "apply_batch_wait") => StoreStep::ApplyQueue,
                ("apply", "total") => StoreStep::Apply,
                _ => return,
            };
            let ns = parse_duration(value).unwrap_or(0);
            if step == StoreStep::RaftLog {
                persist_ns = ns;
            }
            found.push((step, ns, key, value));
        });
        // The scheduler's processing includes its block reads.
        let blocks = found.iter().find(|(step, ..)| *step == StoreStep::Blocks);
        let blocks_ns = blocks.map_or(0, |(_, ns, ..)| *ns);
        found.retain_mut(|(step, ns, ..)| {
            *ns = ns.saturating_sub(if *step == StoreStep::EngineRead { blocks_ns } else { 0 });
            *ns >= self.min_ns || !matches!(step, StoreStep::EngineRead | StoreStep::GrpcQueue)
        });
        // Sort by step; the order in the text is only roughly chronological.
        found.sort_by_key(|(step, ..)| *step as u8);
        // It slept behind a request of this duration, so the wait is less than the total.
        *remaining_ns = (*remaining_ns).min(total_ns.max(wall_ns));
        let on_store_ns = sum(found.iter().map(|(_, ns, ..)| *ns));
        for (step, ns, key, value) in found {
            // The leader persists the entry while it replicates it.
            let ns = if step == StoreStep::Replicate { ns.saturating_sub(persist_ns) } else { ns };
            let mut phase = self.new_phase(step, ns, &[]);
            (phase.store, phase.region) = (store, region);
            (phase.line, phase.evidence) =
                (self.record.line(field), Evidence::Detail(name, key, value));
            self.add_subphase(phase, remaining_ns);
        }
        let outside_ns =
            if wall_ns > 0 { total_ns.saturating_sub(wall_ns.max(on_store_ns)) } else { 0 };
        let mut phase = self.new_phase(StoreStep::OnTheWay, outside_ns, &[]);
        (phase.store, phase.region) = (store, region);
        (phase.line, phase.evidence) =
            (self.record.line(field), Evidence::Detail(name, "total", "more than tikv_wall_time"));
        self.add_subphase(phase, remaining_ns);
    }
}

/// Returns the total duration in a request's details.
fn total_ns(details: &str) -> Option<u64> {
    let total = details.strip_prefix("{total:")?.split(',').next()?;
    parse_duration(total)
}
