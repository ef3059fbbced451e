//! Explains a request whose steps are logged, as TiDB's, TiKV's and TiFlash's are. The longest step
//! locates the time; its counters, and the logs and metrics of the stores, give the cause.

mod nearby;
mod read_path;

use raftlens_formats::logs::details::UNDIVIDED_WAIT;
use raftlens_model::duration::write_duration;
use raftlens_model::{Happening, StoreStep, WaitState};

use super::cluster::Logs;
use super::event_findings::region_name;
use super::tables;
use crate::account::logs::Logged;
use crate::account::logs::details::Detail;
use crate::account::logs::waits::{LoggedWait, LoggedWaits};
use crate::account::raft::attribution::Attribution;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::logs::Diagnosis;

/// Waits other than the longest are cited if they take 1/N of the duration or more.
const CITED_RATIO: u64 = 5;
/// A scan of this many keys is slow by itself.
const MANY_KEYS: i64 = 100_000;
/// The typical time to read and process one key, in nanoseconds.
const KEY_NS: u64 = 1_000;
/// A scan is dominated by old versions or tombstones from this ratio to its keys, and this count, on.
const VERSIONS_PER_KEY: i64 = 10;
const MANY_VERSIONS: i64 = 5_000;
/// A transaction is large from this many keys on, which is TiDB's former `stmt-count-limit`.
const MANY_WRITES: i64 = 5_000;

/// The input of the rules.
#[derive(Clone, Copy)]
struct Case<'a> {
    request: &'a Attribution,
    logged: &'a Logged,
    waits: &'a LoggedWaits,
    logs: &'a Logs,
    detail: Option<&'a Detail>,
    /// The wait to explain.
    wait: &'a LoggedWait,
}

/// Finds the cause; [`cite_waits`] adds the request's own evidence.
pub(super) fn find_cause(
    request: &Attribution,
    logged: &Logged,
    waits: &LoggedWaits,
    logs: &Logs,
) -> Diagnosis {
    let Some(wait) = waits.longest.first() else {
        return Diagnosis::possible(Cause::Unknown, "the request has no duration");
    };
    let case =
        Case { request, logged, waits, logs, detail: logs.details.get(request.trace_id), wait };
    let mut diagnosis = case.diagnose();
    // A commit without details probably waited for the same as the prewrite that has them.
    if diagnosis.cause == Cause::SlowWrite
        && let Some(wait) =
            waits.longest.get(1).filter(|next| next.ns >= request.duration_ns / CITED_RATIO)
        && !wait.store.is_empty()
    {
        let note = "the longest phase has no details; the cause is that of the phase that has them";
        diagnosis = Case { wait, ..case }.diagnose().at_most(Confidence::Likely).note(note);
    }
    let place = if diagnosis.members.is_empty() { wait.place(&logged.store) } else { &wait.store };
    let diagnosis = case.with_statistics(diagnosis).on(place);
    Diagnosis { longest_wait: Some((wait.state, wait.ns)), ..diagnosis }
}

/// Puts the request's longest waits, plan and error before the other evidence.
pub(super) fn cite_waits(
    mut diagnosis: Diagnosis,
    request: &Attribution,
    logged: &Logged,
) -> Diagnosis {
    let Some(waits) = &request.facts.waits else { return diagnosis };
    let cite = |wait: &LoggedWait| {
        let (part, whole) = (write_duration(wait.ns), write_duration(request.duration_ns));
        let region = wait.region.map(|region| format!(", region {region}")).unwrap_or_default();
        let on = if wait.store.is_empty() { "" } else { " on " };
        let text = format!("{part} of {whole}: {}{region}{on}{}", step_name(wait), wait.store);
        Evidence {
            line: if wait.line > 0 { wait.line } else { logged.line },
            // TiFlash's durations are in prose, not in fields.
            quote: Some(wait.says.clone())
                .filter(|fields| !fields.is_empty() && *logged.store != *"TiFlash"),
            ..logged.cite(request, text)
        }
    };
    let is_cited = |(index, wait): &(usize, &LoggedWait)| {
        *index == 0 || wait.ns >= request.duration_ns / CITED_RATIO
    };
    let cited = waits.longest.iter().enumerate().filter(is_cited).map(|(_, wait)| cite(wait));
    diagnosis.evidence.splice(..0, cited);
    diagnosis.notes.extend((!waits.plan.is_empty()).then(|| format!("plan: {}", waits.plan)));
    diagnosis.notes.extend(request.facts.error.as_ref().map(|error| format!("failed: {error}")));
    diagnosis
}

/// Returns the name of a wait in standard terms; span names are fixed by earlier releases.
fn step_name(wait: &LoggedWait) -> String {
    let (_, reason) = wait.step.split_once(": ").unwrap_or_default();
    let name = match StoreStep::of(&wait.step) {
        Some(StoreStep::Operator) => return reason.to_owned(),
        Some(StoreStep::OnTheWay) => "outside the store",
        Some(StoreStep::WaitIndex) => "wait index",
        Some(StoreStep::Retry) => "statement retry",
        Some(step) => step.as_str(),
        None if wait.step.is_empty() => "unattributed",
        None => return wait.step.to_string(),
    };
    if reason.is_empty() { name.to_owned() } else { format!("{name} ({reason})") }
}

impl Case<'_> {
    /// Returns the name of the store that the request waited for.
    fn store(&self) -> String {
        match &*self.wait.store {
            "" if &*self.logged.store == "TiDB" => "TiKV".to_owned(),
            "" => self.logged.node.name.to_string(),
            address => format!("TiKV {address}"),
        }
    }

    fn diagnose(&self) -> Diagnosis {
        self.write_stall().unwrap_or_else(|| self.by_step())
    }

    /// A write stall shows in several steps of a write.
    fn write_stall(&self) -> Option<Diagnosis> {
        use StoreStep::{Apply, ApplyQueue, Commit, FlowControl, Prewrite, RaftLog};
        let step = StoreStep::of(&self.wait.step)?;
        let is_write =
            matches!(step, Apply | ApplyQueue | FlowControl | RaftLog | Prewrite | Commit);
        if is_write
            && self.wait.store.is_empty()
            && let Some((node, event)) =
                self.find(Happening::WriteStall, self.window().wider(nearby::NEAR_NS, 0), |_, _| {
                    true
                })
        {
            let name = &node.name.name;
            return Some(
                Diagnosis::likely(Cause::WriteStall, format!("RocksDB write stall on {name}"))
                    .on(name)
                    .cite([node.cite(event, "write stall")]),
            );
        }

        let line = self.cite_near(Happening::WriteStall, "write stall").filter(|_| is_write)?;
        Some(
            Diagnosis::likely(
                Cause::WriteStall,
                format!("RocksDB write stall on {}", self.store()),
            )
            .cite([line]),
        )
    }

    fn by_step(&self) -> Diagnosis {
        let (step, reason) = self.wait.step.split_once(": ").unwrap_or((&self.wait.step, ""));
        let Some(step) = StoreStep::of(step) else { return self.unattributed() };
        let store = self.store();
        let on_store =
            |cause, what: &str| Diagnosis::confirmed(cause, format!("{what} on {store}"));
        match step {
            StoreStep::Parse | StoreStep::Plan | StoreStep::Subqueries => {
                Diagnosis::confirmed(Cause::Planning, "slow query planning")
            }
            StoreStep::Statistics => {
                Diagnosis::confirmed(Cause::Planning, "the optimizer waited for table statistics to load")
            }
            StoreStep::Timestamp | StoreStep::CommitTimestamp => {
                Diagnosis::likely(Cause::TimestampOracle, "slow TSO from PD").or([Cause::RuntimeStall, Cause::Network])
            }
            StoreStep::Limited => {
                Diagnosis::confirmed(Cause::ResourceLimit, "throttled: its resource group had used up its request units")
            }
            StoreStep::Memory => Diagnosis::confirmed(Cause::ResourceLimit, "waited for memory"),
            StoreStep::LockKeys => Diagnosis::likely(Cause::LockWait, "slow pessimistic locking, usually a lock conflict")
                .note("LockKeys_time covers the whole request, including its snapshot and Raft write")
                .or([Cause::DiskSync, Cause::AsyncSnapshot]),
            StoreStep::ResolveLocks | StoreStep::LockWait => {
                Diagnosis::confirmed(Cause::LockWait, "waited for a lock of another transaction")
            }
            StoreStep::CachedTable => {
                Diagnosis::likely(Cause::LockWait, "a write to a cached table waited for its read lease to expire")
                    .note("the lease lasts tidb_table_cache_lease seconds").with_topic("cached_table")
            }
            StoreStep::Latch => on_store(Cause::LockWait, "latch wait behind writes of the same keys"),
            StoreStep::CoprocessorQueue | StoreStep::Suspended => self.queue_wait(step, &store),
            StoreStep::GrpcQueue => on_store(Cause::StoreQueue, "gRPC queue wait").with_topic("grpc_queue"),
            StoreStep::RegionCache => {
                Diagnosis::likely(Cause::EpochChange, "loading regions from PD into TiDB's region cache was slow")
            }
            StoreStep::Snapshot => self.snapshot_wait(&store),
            StoreStep::Blocks => on_store(Cause::EngineBlocks, "block cache misses read from disk"),
            StoreStep::Process => self.scan(&store),
            StoreStep::Coprocessor | StoreStep::Requests => {
                Diagnosis::possible(Cause::Unknown, format!("waited for requests to {store}, without further details"))
            }
            StoreStep::ReadIndex => self.read_index_wait(),
            StoreStep::WaitIndex => self.apply_wait(),
            StoreStep::LearnerRead => {
                Diagnosis::likely(Cause::ApplyLagReplica, "slow learner read: TiFlash waited to catch up with its leader")
                    .or([Cause::ReadIndexLate])
            }
            StoreStep::FlowControl => on_store(Cause::StoreBusy, "flow control throttled writes"),
            StoreStep::RaftQueue => on_store(Cause::PollerBusy, "a write waited for a raft thread")
                .cite(self.cite_near(Happening::SlowRaftThread, "slow raft loop")),
            StoreStep::RaftLog => on_store(Cause::DiskSync, "slow Raft log write"),
            StoreStep::Replicate => {
                Diagnosis::confirmed(Cause::QuorumSlow, format!("the followers of {store} acknowledged a write late"))
                    .note("the cause is a follower's disk, its raft threads, or the network between the stores")
            }
            StoreStep::ApplyQueue | StoreStep::Apply => on_store(Cause::ApplyLagLeader, "slow apply"),
            StoreStep::OnTheWay => self.outside_store(&store),
            StoreStep::Prewrite | StoreStep::Commit => self.undivided_write(),
            StoreStep::Backoff => self.backoff(reason),
            StoreStep::Retry => Diagnosis::confirmed(Cause::WriteConflict, "retried after a write conflict"),
            StoreStep::Operator => Diagnosis::confirmed(Cause::Computing, format!("slow plan operator {reason}")),
            StoreStep::Binlog => Diagnosis::confirmed(Cause::SlowWrite, "waited for the binlog write"),
            StoreStep::Answer => {
                Diagnosis::likely(Cause::SlowClient, "the client read the result slowly").or([Cause::LargeRange])
            }
        }
    }

    /// Blames the statistics for work on far more rows than the optimizer estimated.
    fn with_statistics(&self, diagnosis: Diagnosis) -> Diagnosis {
        let table = self.detail.and_then(|detail| detail.misestimated_table.as_deref());
        let Some(table) =
            table.filter(|_| matches!(diagnosis.cause, Cause::Computing | Cause::LargeRange))
        else {
            return diagnosis;
        };
        let summary = format!(
            "bad row estimate for {table}, probably stale statistics: {}",
            diagnosis.summary
        );
        let help = vec![format!("refresh the statistics: ANALYZE TABLE {table}")];
        Diagnosis { summary, help, ..diagnosis }
            .at_most(Confidence::Likely)
            .with_topic("statistics")
    }

    fn queue_wait(&self, step: StoreStep, store: &str) -> Diagnosis {
        let what = if step == StoreStep::Suspended {
            "suspended in the read pool"
        } else {
            "coprocessor queue wait"
        };
        let mut diagnosis = Diagnosis::confirmed(Cause::StoreQueue, format!("{what} on {store}"));
        let worked_ns = self.request.in_state_ns(WaitState::EngineRead);
        if worked_ns.saturating_mul(10) < self.wait.ns {
            diagnosis = diagnosis.note("not the cause: processing took under a tenth of its wait, so other requests filled the pool");
        }
        let tag = self.detail.and_then(|detail| detail.tag.as_deref());
        if step == StoreStep::Suspended || tag != Some(UNDIVIDED_WAIT) {
            return diagnosis;
        }
        diagnosis
            .at_most(Confidence::Possible)
            .note("this log does not separate queue wait from snapshot wait (lease or ReadIndex)")
            .or([Cause::AsyncSnapshot])
    }

    fn outside_store(&self, store: &str) -> Diagnosis {
        let summary = format!("time outside the store: in transit to or from {store}");
        if !self.wait.store.is_empty() {
            return Diagnosis::likely(Cause::Network, summary).or([Cause::RuntimeStall]);
        }
        // This is the remainder of `Cop_time`.
        Diagnosis::possible(Cause::Network, summary)
            .note("TiKV 7.0 to 8.5.4 report time suspended in the read pool only in the plan (total_suspend_time)")
            .or([Cause::StoreQueue, Cause::RuntimeStall])
    }

    /// Explains processing time by the numbers of keys, versions and tombstones.
    fn scan(&self, store: &str) -> Diagnosis {
        let LoggedWaits { keys, versions, tombstones, .. } = *self.waits;
        let dominates = |count: i64| count >= MANY_VERSIONS && count / VERSIONS_PER_KEY >= keys;
        if dominates(tombstones) {
            Diagnosis::likely(
                Cause::EngineTombstones,
                format!("the scan on {store} skipped many tombstones"),
            )
            .note(format!("{tombstones} tombstones skipped for {keys} keys"))
        } else if dominates(versions) {
            Diagnosis::likely(
                Cause::ManyRevisions,
                format!("the scan on {store} read many old MVCC versions"),
            )
            .note(format!("{versions} versions scanned for {keys} keys"))
        } else if keys.max(versions) >= MANY_KEYS {
            large_scan(keys.max(versions))
        } else {
            Diagnosis::possible(Cause::Engine, format!("{store} was slow to read few keys"))
                .or([Cause::RuntimeStall, Cause::EngineBlocks])
        }
    }

    fn undivided_write(&self) -> Diagnosis {
        let keys = self.waits.written_keys;
        if keys >= MANY_WRITES {
            return Diagnosis::likely(Cause::LargeWrite, "large transaction")
                .note(format!("{keys} keys written"));
        }
        Diagnosis::possible(Cause::SlowWrite, "slow write in TiKV, without further details")
            .or([Cause::DiskSync, Cause::QuorumSlow])
    }

    /// Explains a backoff by its first kind; `reason` lists them, the longest first.
    fn backoff(&self, reason: &str) -> Diagnosis {
        let kind = reason.split([' ', ',']).next().unwrap_or_default();
        let Some(meaning) = tables::backoff(kind) else {
            let kind = if kind.is_empty() { "an unlogged reason" } else { kind };
            return Diagnosis::possible(Cause::Unknown, format!("backoff for {kind}"));
        };
        let diagnosis =
            meaning.diagnosis(meaning.summary.replace("{region}", &region_name(self.wait.region)));
        let change =
            (diagnosis.cause == Cause::LeaderChange).then(|| self.leader_change()).flatten();
        diagnosis.cite(change)
    }

    /// Explains the time outside all steps.
    fn unattributed(&self) -> Diagnosis {
        // Old versions omit a part of the stores' time.
        let keys = self.waits.keys.max(self.waits.versions);
        let keys_ns = u64::try_from(keys).unwrap_or(0).saturating_mul(KEY_NS);
        if keys >= MANY_KEYS && keys_ns >= self.wait.ns {
            return large_scan(keys);
        }
        let summary =
            format!("time in {} itself, such as joins, sorts or aggregation", self.logged.store);
        Diagnosis::possible(Cause::Computing, summary).or([Cause::RuntimeStall])
    }
}

fn large_scan(keys: i64) -> Diagnosis {
    Diagnosis::likely(Cause::LargeRange, "large scan")
        .note(format!("{keys} keys scanned; an index may be missing or unused"))
}
