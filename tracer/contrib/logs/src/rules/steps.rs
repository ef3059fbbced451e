//! Explains a request whose steps are logged, as TiDB's, TiKV's and TiFlash's are. The longest step
//! locates the time, for a statement within its largest row; its counters, and the logs and metrics of the stores, give the cause.

mod nearby;
mod read_path;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::attribution::{Attribution, Logged, LoggedWait, LoggedWaits};
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::results::{Diagnosis, Evidence, step_label};
use raftlens_model::NodeEvent;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::store_step::StoreStep;

use super::cluster::Logs;
use super::event_findings::region_name;
use super::evidence_kind::EvidenceKind;
use super::{tables, trial};
use crate::readers::details::UNDIVIDED_WAIT;
use crate::rules::attribution::LoggedExt as _;
use crate::rules::attribution::details::Detail;
use crate::rules::attribution::waits::{LoggedWaitExt as _, LoggedWaitsExt as _, Scanned};
use crate::rules::diagnosis::DiagnosisExt as _;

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
    let Some(wait) = request.explained_wait() else {
        return Diagnosis::not_shown(Cause::Unknown, "the request has no duration");
    };
    let case =
        Case { request, logged, waits, logs, detail: logs.details.get(request.trace_id), wait };
    let diagnosis = case.diagnose();

    let place = if diagnosis.members.is_empty() { wait.place(&logged.store) } else { &wait.store };
    Diagnosis { longest_wait: Some((wait.state, wait.ns)), ..diagnosis.on(place) }
}

/// Puts the request's longest waits, plan and error before the other evidence.
pub(super) fn cite_waits(
    mut diagnosis: Diagnosis,
    request: &Attribution,
    logged: &Logged,
) -> Diagnosis {
    let Some(waits) = &request.facts.waits else { return diagnosis };
    let explained = request.explained_wait();
    let is_explained = |wait: &LoggedWait| explained.is_some_and(|other| std::ptr::eq(other, wait));
    let cite = |wait: &LoggedWait| {
        let (part, whole) = (write_duration(wait.ns), write_duration(request.duration_ns));
        let region = wait.region.map(|region| format!(", region {region}")).unwrap_or_default();
        let on = if wait.store.is_empty() { "" } else { " on " };
        let text =
            format!("{part} of {whole}: {}{region}{on}{}", step_name(&wait.step), wait.store);
        Evidence {
            line: if wait.line > 0 { wait.line } else { logged.line },
            // TiFlash's durations are in prose, not in fields.
            quote: Some(wait.says.clone())
                .filter(|fields| !fields.is_empty() && *logged.store != *"TiFlash")
                .filter(|_| is_explained(wait) || !request.is_statement()),
            ..logged.cite(request, text)
        }
    };
    let is_long = |wait: &&LoggedWait| wait.ns >= request.duration_ns / CITED_RATIO;
    let others = waits.longest.iter().filter(is_long).filter(|wait| !is_explained(wait));
    let cited = explained.into_iter().chain(others).map(cite);
    diagnosis.evidence.splice(..0, cited);
    diagnosis.notes.extend((!waits.plan.is_empty()).then(|| format!("plan: {}", waits.plan)));
    diagnosis.notes.extend(request.facts.error.as_ref().map(|error| format!("failed: {error}")));
    diagnosis
}

/// Returns the name of a wait in standard terms, with its reason.
pub(super) fn step_name(step: &str) -> String {
    let (_, reason) = step.split_once(": ").unwrap_or_default();
    let name = match StoreStep::of(step) {
        Some(StoreStep::Operator) if reason != StoreStep::SEVERAL => return reason.to_owned(),
        Some(step) => step_label(step),
        None if step.is_empty() => "unattributed",
        None => return step.to_owned(),
    };
    if reason.is_empty() { name.to_owned() } else { format!("{name} ({reason})") }
}

/// Whether a plan operator of TiDB, such as `Insert_1`, writes rows.
fn is_write(operator: &str) -> bool {
    ["Insert", "Update", "Delete"].iter().any(|name| operator.starts_with(name))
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

    /// A cause that the step itself is.
    fn measured(&self, cause: impl Into<Cause>, summary: impl Into<String>) -> Diagnosis {
        Diagnosis::new(EvidenceKind::logged_wait(self.wait), cause, summary)
    }

    /// A cause that is most of what the step, or one of its counters, measures.
    fn likely(&self, cause: impl Into<Cause>, summary: impl Into<String>) -> Diagnosis {
        self.measured(cause, summary).at_most_likely()
    }

    /// A cause that a line about the request's region or store states, unless that follows the request.
    fn by_line(&self, line: Evidence, cause: Cause, summary: String) -> Option<Diagnosis> {
        let evidence_kind = trial::test_line(line.time_ns, self.request.end_ns())?;
        Some(Diagnosis::likely(evidence_kind, cause, summary).cite([line]))
    }

    /// A write stall shows in several steps of a write.
    fn write_stall(&self) -> Option<Diagnosis> {
        use StoreStep::{Apply, ApplyQueue, Commit, FlowControl, Prewrite, RaftLog};
        let step = StoreStep::of(&self.wait.step)?;
        if !matches!(step, Apply | ApplyQueue | FlowControl | RaftLog | Prewrite | Commit) {
            return None;
        }

        // Without the address of its store, the write may have gone to any.
        let window = self.window().wider(nearby::WAIT_MARGIN_NS, 0);
        let anywhere = self.find(NodeEvent::WriteStall, window, |_, _| self.wait.store.is_empty());
        let (line, name) = match anywhere {
            Some((node, event)) => (node.cite(event, "write stall"), node.name.name.to_string()),
            None => (self.cite_near(NodeEvent::WriteStall, "write stall")?, self.store()),
        };
        let diagnosis =
            self.by_line(line, Cause::WriteStall, format!("RocksDB write stall on {name}"))?;
        Some(diagnosis.on(anywhere.map_or("", |(node, _)| &node.name.name)))
    }

    fn by_step(&self) -> Diagnosis {
        let Some(step) = StoreStep::of(&self.wait.step) else { return self.unattributed() };
        let (reason, store) = (StoreStep::reason(&self.wait.step), self.store());
        let on_store = |cause, what: &str| self.measured(cause, format!("{what} on {store}"));
        match step {
            StoreStep::Parse | StoreStep::Plan | StoreStep::Subqueries => {
                self.measured(Cause::Planning, "slow query planning")
            }
            StoreStep::Statistics => self
                .measured(Cause::Planning, "the optimizer waited for table statistics to load")
                .with_topic("statistics"),
            StoreStep::Timestamp | StoreStep::CommitTimestamp => {
                self.likely(Cause::TimestampOracle, "slow TSO from PD")
            }
            StoreStep::Limited => self.measured(
                Cause::ResourceLimit,
                "throttled: its resource group had used up its request units",
            ),
            StoreStep::Memory => self.measured(Cause::ResourceLimit, "waited for memory"),
            StoreStep::LockKeys => self.likely(Cause::LockWait, "slow pessimistic locking").note(
                "LockKeys_time covers the whole request, including its snapshot and Raft write",
            ),
            StoreStep::ResolveLocks | StoreStep::LockWait => {
                self.measured(Cause::LockWait, "waited for a lock of another transaction")
            }
            StoreStep::CachedTable => self
                .likely(
                    Cause::LockWait,
                    "a write to a cached table waited for its read lease to expire",
                )
                .note("the lease lasts tidb_table_cache_lease seconds")
                .with_topic("cached_table"),
            StoreStep::Latch => {
                on_store(Cause::LockWait, "latch wait behind writes of the same keys")
            }
            StoreStep::CoprocessorQueue | StoreStep::StoreWait | StoreStep::Suspended => {
                self.queue_wait(step, &store)
            }
            StoreStep::GrpcQueue => {
                on_store(Cause::StoreQueue, "gRPC queue wait").with_topic("grpc_queue")
            }
            StoreStep::RegionCache => self.likely(
                Cause::EpochChange,
                "loading regions from PD into TiDB's region cache was slow",
            ),
            StoreStep::Snapshot => self.snapshot_wait(&store),
            StoreStep::Blocks => on_store(Cause::EngineBlocks, "block cache misses read from disk"),
            StoreStep::EngineRead | StoreStep::Process => self.scan(&store),
            StoreStep::Compute => self.computing(reason, &store),
            StoreStep::TiFlash => self.measured(
                Cause::Computing,
                format!("slow plan operators in TiFlash, below {reason}"),
            ),
            StoreStep::OutsideTimers => {
                let fact = format!("requests to {store} took longer than the store measured");
                Diagnosis::not_shown(Cause::Unknown, &fact)
            }
            StoreStep::Untimed => {
                let fact = format!("{store} had the requests for longer than their timed steps");
                Diagnosis::not_shown(Cause::Unknown, &fact)
            }
            StoreStep::Client => {
                let fact = format!("{reason} spent its time in TiDB, outside of its requests");
                Diagnosis::not_shown(Cause::Unknown, &fact)
            }
            StoreStep::Unlogged => self.unattributed(),
            StoreStep::Coprocessor | StoreStep::Requests => {
                Diagnosis::not_shown(Cause::Unknown, &format!("requests to {store} were slow"))
            }
            StoreStep::ReadIndex => self.read_index_wait(),
            StoreStep::WaitIndex => self.apply_wait(),
            StoreStep::LearnerRead => self.likely(
                Cause::ApplyLagReplica,
                "slow learner read: TiFlash waited to catch up with its leader",
            ),
            StoreStep::FlowControl => on_store(Cause::StoreBusy, "flow control throttled writes"),
            StoreStep::RaftQueue => on_store(Cause::PollerBusy, "a write waited for a raft thread")
                .cite(self.cite_near(NodeEvent::SlowRaftThread, "slow raft loop")),
            StoreStep::RaftLog => on_store(Cause::DiskSync, "slow Raft log write"),
            StoreStep::Replicate => self.measured(
                Cause::QuorumSlow,
                format!("the followers of {store} acknowledged a write late"),
            ),
            StoreStep::ApplyQueue | StoreStep::Apply => {
                on_store(Cause::ApplyLagLeader, "slow apply")
            }
            StoreStep::OnTheWay => self.likely(
                Cause::Network,
                format!("time outside the store: in transit to or from {store}"),
            ),
            StoreStep::Prewrite | StoreStep::Commit => self.undivided_write(),
            StoreStep::Backoff => self.backoff(reason),
            StoreStep::Retry => {
                self.measured(Cause::WriteConflict, "retried after a write conflict")
            }
            // The time of a write operator includes its requests, which a failed statement may not log.
            StoreStep::Operator if self.request.facts.error.is_some() && is_write(reason) => {
                Diagnosis::not_shown(Cause::Unknown, &format!("the statement failed in {reason}"))
            }
            StoreStep::Operator => {
                self.measured(Cause::Computing, format!("slow plan operator {reason}"))
            }
            StoreStep::Binlog => self.measured(Cause::SlowWrite, "waited for the binlog write"),
            StoreStep::Answer => {
                self.likely(Cause::SlowClient, "the client read the result slowly")
            }
        }
    }

    fn queue_wait(&self, step: StoreStep, store: &str) -> Diagnosis {
        let what = if step == StoreStep::Suspended {
            "suspended in the read pool"
        } else {
            "read pool wait"
        };
        let tag = self.detail.and_then(|detail| detail.tag.as_deref());
        let is_undivided = step == StoreStep::StoreWait
            || step == StoreStep::CoprocessorQueue && tag == Some(UNDIVIDED_WAIT);
        if !is_undivided {
            return self.measured(Cause::StoreQueue, format!("{what} on {store}"));
        }
        let fact = format!("the request waited on {store} before it was processed");
        Diagnosis::not_shown(Cause::StoreQueue, &fact)
            .note("this log does not separate queue wait from snapshot wait (lease or ReadIndex)")
    }

    /// Explains the time above the scan. `operator` has most of it, if any does.
    fn computing(&self, operator: &str, store: &str) -> Diagnosis {
        let summary = match operator {
            "" | StoreStep::SEVERAL => {
                format!("slow computing on {store}, after its keys were read")
            }
            operator => format!("slow plan operator {operator} on {store}"),
        };
        let diagnosis = self.measured(Cause::Computing, summary);
        match self.waits.keys {
            0 => diagnosis,
            keys => diagnosis.note(format!("{} read", count(keys, "key"))),
        }
    }

    /// Explains processing time by the numbers of keys, versions and tombstones.
    fn scan(&self, store: &str) -> Diagnosis {
        let Some(Scanned { keys, versions, tombstones }) = self.waits.scanned() else {
            let fact = format!("{store} was slow to process the request");
            return Diagnosis::not_shown(Cause::Engine, &fact).note("no key count was logged");
        };

        let dominates = |count: i64| count >= MANY_VERSIONS && count / VERSIONS_PER_KEY >= keys;
        if dominates(tombstones) {
            self.likely(
                Cause::EngineTombstones,
                format!("the scan on {store} skipped many tombstones"),
            )
            .note(format!("{tombstones} tombstones skipped for {keys} keys"))
        } else if dominates(versions) {
            self.likely(
                Cause::ManyRevisions,
                format!("the scan on {store} read many old MVCC versions"),
            )
            .note(format!("{versions} versions scanned for {keys} keys"))
        } else if keys.max(versions) >= MANY_KEYS {
            self.large_scan(keys.max(versions))
        } else {
            let fact = format!(
                "{store} was slow to read {}",
                count(if keys > 0 { keys } else { versions.max(tombstones) }, "key")
            );
            Diagnosis::not_shown(Cause::Engine, &fact)
        }
    }

    fn undivided_write(&self) -> Diagnosis {
        let keys = self.waits.written_keys;
        if keys >= MANY_WRITES {
            return self
                .likely(Cause::LargeWrite, "large transaction")
                .note(format!("{keys} keys written"));
        }
        Diagnosis::not_shown(Cause::SlowWrite, "a write was slow in TiKV")
    }

    /// Explains a backoff by its first kind; `reason` lists them, the longest first.
    fn backoff(&self, reason: &str) -> Diagnosis {
        let kind = reason.split([' ', ',']).next().unwrap_or_default();
        let Some(meaning) = tables::backoff(kind) else {
            let fact = format!("the request waited in backoff {kind}");
            return Diagnosis::not_shown(Cause::Unknown, fact.trim_end());
        };
        let diagnosis = meaning.diagnosis(
            EvidenceKind::logged_wait(self.wait),
            meaning.summary.replace("{region}", &region_name(self.wait.region)),
        );

        // Flow control refuses only writes.
        if diagnosis.cause == Cause::StoreBusy && !self.logged.is_write {
            return diagnosis.with_topic("refused_reads");
        }
        let change =
            (diagnosis.cause == Cause::LeaderChange).then(|| self.leader_change()).flatten();
        diagnosis.cite(change)
    }

    /// Explains the time outside all steps.
    fn unattributed(&self) -> Diagnosis {
        // Old versions omit a part of the stores' time. What a statement leaves to no step is TiDB's.
        let is_in_tidb = self.request.is_statement() && self.wait.step.is_empty();
        let keys = self.waits.keys.max(self.waits.versions);
        let keys_ns = u64::try_from(keys).unwrap_or(0).saturating_mul(KEY_NS);
        if keys >= MANY_KEYS && keys_ns >= self.wait.ns && !is_in_tidb {
            return self.large_scan(keys);
        }
        Diagnosis::not_shown(Cause::Unknown, "most of the time is in no logged step")
    }

    fn large_scan(&self, keys: i64) -> Diagnosis {
        self.likely(Cause::LargeRange, "large scan").note(format!("{keys} keys scanned"))
    }
}
