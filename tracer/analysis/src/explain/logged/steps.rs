//! Why a request was slow whose log tells its steps: the longest one says where to look, the numbers beside
//! it and the logs of the stores say why.
//!
//! What a log cannot tell apart is named as possibilities, with how to check them.

mod nearby;

use super::Logged;
use super::logs::{Logs, Window};
use super::waits::{LoggedWait, LoggedWaits};
use crate::explain::{Attribution, Cause, Verdict};
use nearby::NEAR_NS;
use raftlens_model::duration::write_duration;
use raftlens_model::{Happening, StoreStep, WaitState};

/// Waits that are told beside the longest one take at least this part of the time.
const ALSO_TOLD: u64 = 5;
/// Work on so many keys takes long by itself.
const MANY_KEYS: i64 = 100_000;
/// Reading a key and working on it takes about as long.
const KEY_NS: u64 = 1_000;
/// A scan that goes through so many versions for each key that it needs is slow because of them.
const VERSIONS_FOR_KEY: i64 = 10;
const MANY_VERSIONS: i64 = 5_000;
/// A transaction that writes so many keys is large.
const MANY_WRITES: i64 = 5_000;

/// A cause with its sentence and its lines.
struct Found {
    cause: Cause,
    sentence: String,
    evidence: Vec<String>,
}

fn found(cause: Cause, sentence: impl Into<String>) -> Found {
    Found { cause, sentence: sentence.into(), evidence: Vec::new() }
}

impl Found {
    fn with(mut self, line: impl Into<String>) -> Found {
        self.evidence.push(line.into());
        self
    }
}

/// What the verdict looks at.
struct Case<'a> {
    read: &'a Attribution,
    logged: &'a Logged,
    waits: &'a LoggedWaits,
    logs: &'a Logs,
    /// The longest wait.
    wait: &'a LoggedWait,
}

/// Why the request took its time.
pub(super) fn judge(
    read: &Attribution,
    logged: &Logged,
    waits: &LoggedWaits,
    logs: &Logs,
) -> Verdict {
    let took = write_duration(read.duration_ns);
    let Some(wait) = waits.longest.first() else {
        let sentence = "it took no time".to_owned();
        let cause = Cause::Unknown;
        return Verdict { cause, state: None, state_ns: 0, sentence, evidence: Vec::new() };
    };
    let case = Case { read, logged, waits, logs, wait };
    let found = case.find();
    if logs.is_brief {
        let (cause, sentence) = (found.cause, found.sentence);
        let state = Some(wait.state);
        return Verdict { cause, state, state_ns: wait.ns, sentence, evidence: Vec::new() };
    }
    let mut evidence = vec![case.told(wait)];
    if !wait.says.is_empty() {
        evidence.push(format!("the log says: {}", wait.says));
    }
    let also = waits.longest.iter().skip(1);
    evidence.extend(
        also.filter(|it| it.ns >= read.duration_ns / ALSO_TOLD)
            .map(|it| format!("{}: {} of {took}", step_of(it), write_duration(it.ns))),
    );
    evidence
        .extend(Some(&waits.plan).filter(|it| !it.is_empty()).map(|it| format!("its plan: {it}")));
    evidence.extend(found.evidence);
    if let Some(error) = &read.facts.error {
        evidence.push(format!("it ended with: {error}"));
    }
    let (cause, sentence) = (found.cause, found.sentence);
    Verdict { cause, state: Some(wait.state), state_ns: wait.ns, sentence, evidence }
}

/// What a wait is called in a sentence.
fn step_of(wait: &LoggedWait) -> &str {
    match wait.step.split_once(": ") {
        Some((step, operator)) if StoreStep::of(step) == Some(StoreStep::Operator) => operator,
        _ if wait.step.is_empty() => "what the log does not divide",
        _ => &wait.step,
    }
}

impl Case<'_> {
    /// `n1.log:12: 2.9 s of 2.92 s: get snapshot, region 9 on 10.0.0.1:20160`.
    fn told(&self, wait: &LoggedWait) -> String {
        let line = if wait.line > 0 { wait.line } else { self.logged.line };
        let line = self.logged.node.line(line);
        let (part, whole) = (write_duration(wait.ns), write_duration(self.read.duration_ns));
        let region = wait.region.map(|region| format!("region {region}"));
        let store = Some(&*wait.store).filter(|it| !it.is_empty()).map(str::to_owned);
        let place: Vec<String> = region.into_iter().chain(store).collect();
        let place = match place.as_slice() {
            [] => String::new(),
            place => format!(", {}", place.join(" on ")),
        };
        format!("{line}: {part} of {whole}: {}{place}", step_of(wait))
    }

    /// The store as a sentence names it.
    fn store(&self) -> String {
        match &*self.wait.store {
            "" if &*self.logged.store == "TiDB" => "TiKV".to_owned(),
            "" => self.logged.node.name.to_string(),
            store => store.to_owned(),
        }
    }

    fn find(&self) -> Found {
        self.write_stall().unwrap_or_else(|| self.of_step())
    }

    /// An engine that holds writes up shows in several steps of a write.
    fn write_stall(&self) -> Option<Found> {
        let is_of_write = matches!(
            StoreStep::of(&self.wait.step)?,
            StoreStep::Apply
                | StoreStep::ApplyQueue
                | StoreStep::FlowControl
                | StoreStep::RaftLog
                | StoreStep::Prewrite
                | StoreStep::Commit
        );
        let (node, event) = self.near(Happening::WriteStall).filter(|_| is_of_write)?;
        let store = self.store();
        let line = self.event(node, event, "RocksDB slowed writes down, or stopped them");
        Some(found(Cause::WriteStall, format!("the engine of {store} held writes up")).with(line))
    }

    fn of_step(&self) -> Found {
        let (step, reason) = self.wait.step.split_once(": ").unwrap_or((&self.wait.step, ""));
        let Some(step) = StoreStep::of(step) else { return self.own_work() };
        let store = self.store();
        match step {
            StoreStep::Parse | StoreStep::Plan | StoreStep::Subqueries => {
                found(Cause::Planning, "making a plan for the statement took long")
            }
            StoreStep::Statistics => found(
                Cause::Planning,
                "the plan waited for statistics of its tables, which were not loaded yet",
            ),
            StoreStep::Timestamp | StoreStep::CommitTimestamp => self.of_timestamp(),
            StoreStep::Limited => {
                found(Cause::ResourceLimit, "its resource group had used up its request units")
            }
            StoreStep::Memory => found(Cause::ResourceLimit, "it waited for memory"),
            StoreStep::LockKeys | StoreStep::ResolveLocks | StoreStep::LockWait => {
                found(Cause::LockWait, "it waited for keys that another transaction had locked")
            }
            StoreStep::CachedTable => found(
                Cause::LockWait,
                "it wrote to a cached table, and waited until the copies on other servers had run out, which takes \
                 up to tidb_table_cache_lease seconds: ALTER TABLE ... NOCACHE for a table that is written often",
            ),
            StoreStep::Latch => found(
                Cause::LockWait,
                format!("it waited on {store} for other writes of the same keys"),
            ),
            StoreStep::CoprocessorQueue | StoreStep::Suspended => self.of_queue(&store),
            StoreStep::Snapshot => self.of_snapshot(&store),
            StoreStep::Blocks => {
                found(Cause::EngineBlocks, format!("{store} read blocks from its disk"))
            }
            StoreStep::Process => self.of_process(&store),
            StoreStep::Coprocessor | StoreStep::Requests => self.of_requests(&store),
            StoreStep::ReadIndex | StoreStep::WaitIndex => self.of_replica(step),
            StoreStep::FlowControl => found(
                Cause::StoreBusy,
                format!("{store} slowed writes down, since its engine could not keep up"),
            ),
            StoreStep::RaftQueue => self.of_raft_thread(&store),
            StoreStep::RaftLog => found(
                Cause::DiskSync,
                format!("{store} took long to write the Raft log to its disk"),
            ),
            StoreStep::Replicate => found(
                Cause::QuorumSlow,
                format!("the other replicas of the region, led by {store}, confirmed late"),
            )
            .with(
                "possible: the disks of the stores that follow, their raft threads, or the network \
                 between them",
            ),
            StoreStep::ApplyQueue | StoreStep::Apply => {
                found(Cause::ApplyLagLeader, format!("{store} was slow to apply what was written"))
            }
            StoreStep::OnTheWay => found(
                Cause::Network,
                format!("a request to {store} took long outside of that store"),
            )
            .with(
                "possible: the network, or processor time that the sending or the receiving side \
                 did not get",
            ),
            StoreStep::Prewrite | StoreStep::Commit => self.of_write(),
            StoreStep::Backoff => self.of_backoff(reason),
            StoreStep::Retry => found(
                Cause::WriteConflict,
                "it was run again, since another transaction had written what it had read",
            ),
            StoreStep::Operator => {
                let name = &self.logged.store;
                found(Cause::Computing, format!("{name} itself took long for {reason} of its plan"))
            }
            StoreStep::Binlog => {
                found(Cause::SlowWrite, "it waited until its changes were in the binlog")
            }
            StoreStep::Answer => {
                found(Cause::SlowClient, "its client took the result slowly, or it was large")
            }
        }
    }

    fn of_timestamp(&self) -> Found {
        found(Cause::TimestampOracle, "PD was slow to give it a timestamp").with(
            "possible: PD's leader was busy or changed, the network to it was slow, or TiDB itself had \
             no processor time to take the answer",
        )
    }

    fn of_queue(&self, store: &str) -> Found {
        let worked_ns = self.read.in_state_ns(WaitState::EngineRead);
        let found = found(
            Cause::StoreQueue,
            format!(
                "it waited in the queue of the coprocessor of {store}, whose threads were busy"
            ),
        );
        if worked_ns.saturating_mul(10) < self.wait.ns {
            let worked = match worked_ns {
                0 => "next to nothing".to_owned(),
                ns => write_duration(ns),
            };
            return found.with(format!(
                "its own work there took {worked}: other requests kept the store busy"
            ));
        }
        found
    }

    /// Getting the snapshot is `async_snapshot`: what the stores' logs say of the region comes first.
    fn of_snapshot(&self, store: &str) -> Found {
        let region = self.wait.region.map_or("the region".to_owned(), |it| format!("region {it}"));
        if let Some((node, event)) = self.leader_changed() {
            let sentence =
                format!("the leadership of {region} changed while it asked for a snapshot");
            let line = self.moved(node, event);
            return found(Cause::LeaderChange, sentence).with(line);
        }
        if let Some((node, event)) = self.near(Happening::SlowRaftThread) {
            let sentence =
                format!("a raft thread of {store} was busy when it asked for a snapshot");
            let line = self.event(node, event, "one round of a raft thread");
            return found(Cause::PollerBusy, sentence).with(line);
        }
        found(
            Cause::AsyncSnapshot,
            format!("{store} was slow to get the snapshot of {region}"),
        )
        .with(
            "possible: the leader's lease had run out, so a read index had to ask the other replicas; the \
             region had just got another leader; or the raft threads of that store were busy",
        )
    }

    /// Keys were read and looked at: too many of them, or too slowly.
    fn of_process(&self, store: &str) -> Found {
        let LoggedWaits { keys, versions, tombstones, .. } = *self.waits;
        if tombstones >= MANY_VERSIONS && tombstones / VERSIONS_FOR_KEY >= keys {
            return found(
                Cause::EngineTombstones,
                format!("the scan on {store} passed many deleted keys for few that it needed"),
            )
            .with(format!("{tombstones} deleted keys were passed for {keys} keys"));
        }
        if versions >= MANY_VERSIONS && versions / VERSIONS_FOR_KEY >= keys {
            return found(
                Cause::ManyRevisions,
                format!("the scan on {store} went through many old versions for few keys"),
            )
            .with(format!("{versions} versions were gone through for {keys} keys"));
        }
        if keys.max(versions) >= MANY_KEYS {
            return found(Cause::LargeRange, "it read many keys").with(format!(
                "{} keys: an index may be missing, or not be used",
                keys.max(versions)
            ));
        }
        found(Cause::Engine, format!("{store} took long to read few keys")).with(
            "possible: too little processor time, blocks that were read from a slow disk, or an engine \
             that was busy with compaction",
        )
    }

    fn of_requests(&self, store: &str) -> Found {
        found(
            Cause::Unknown,
            format!("it waited for requests to {store}, and the log does not say why"),
        )
        .with("its plan has more: cop_task, rpc_info and scan_detail in `execution info`")
    }

    /// A replica asked its leader, or waited until it had what it had to see.
    fn of_replica(&self, step: StoreStep) -> Found {
        if step == StoreStep::WaitIndex {
            let node = &self.logged.node.name;
            let sentence = format!("{node} was behind, and had to catch up first");
            return found(Cause::ApplyLagReplica, sentence);
        }
        let node = self.logged.node.name.clone();
        let from_ns = self.wait.from_ns;
        let window = Window { from_ns, to_ns: from_ns.saturating_add(self.wait.ns) };
        let after =
            Window { from_ns: window.to_ns, to_ns: window.to_ns.saturating_add(2 * NEAR_NS) };
        let unavailable = self.logs.node(&self.logged.node).and_then(|own| {
            let (event, _) = own.during(Happening::UnavailableRegion, own, after).next()?;
            Some((own, event))
        });
        let region = self.wait.region.or(unavailable.and_then(|(_, event)| event.region));
        let Some(region) = region else {
            let sentence = format!("{node} waited for leaders to say what it had to see");
            return found(Cause::ReadIndexLate, sentence);
        };
        let mut lines = Vec::new();
        lines.extend(unavailable.map(|(own, event)| {
            self.event(
                own,
                event,
                &format!("it gave up on region {region} and asked another store"),
            )
        }));
        let moved = self.leader_changed_in(region, window);
        let sentence = match moved {
            Some(_) => format!(
                "{node} asked for the read index of region {region} as its leadership was being \
                 transferred, and was never answered"
            ),
            None => format!("{node} got no read index of region {region} from its leader"),
        };
        lines.extend(moved.map(|(node, event)| self.moved(node, event)));
        let cause = if moved.is_some() { Cause::LeaderChange } else { Cause::ReadIndexLate };
        Found { cause, sentence, evidence: lines }
    }

    fn of_raft_thread(&self, store: &str) -> Found {
        let found =
            found(Cause::PollerBusy, format!("the write waited for a raft thread of {store}"));
        match self.near(Happening::SlowRaftThread) {
            Some((node, event)) => {
                let line = self.event(node, event, "one round of a raft thread");
                found.with(line)
            }
            None => found,
        }
    }

    fn of_write(&self) -> Found {
        let keys = self.waits.written_keys;
        if keys >= MANY_WRITES {
            return found(Cause::LargeWrite, "the transaction wrote much at once")
                .with(format!("it wrote {keys} keys"));
        }
        found(Cause::SlowWrite, "TiKV took long to write, and the log does not say which part of it").with(
            "possible: writing the Raft log to the disk, the other replicas, applying, or other writes of \
             the same keys",
        )
    }

    /// TiDB waited before it asked again: the reason tells what had been refused.
    fn of_backoff(&self, reason: &str) -> Found {
        let first = reason.split([' ', ',']).next().unwrap_or_default();
        let region = self.wait.region.map_or(String::new(), |it| format!(" of region {it}"));
        match first {
            "txnLock" | "txnLockFast" | "txnNotFound" => {
                found(Cause::LockWait, "it met keys that another transaction had locked")
            }
            "tikvRPC" | "tiflashRPC" => found(
                Cause::StoreUnreachable,
                "a store did not answer, and it asked again until another one did",
            ),
            "pdRPC" => found(Cause::TimestampOracle, "PD did not answer, and it asked again"),
            "tikvServerBusy" | "serverBusy" | "tiflashServerBusy" => {
                found(Cause::StoreBusy, "a store refused requests, since it was too busy")
            }
            "tikvDiskFull" => found(Cause::StoreBusy, "the disk of a store was full"),
            "regionMiss"
            | "regionScheduling"
            | "updateLeader"
            | "staleCommand"
            | "regionNotInitialized" => {
                let sentence = format!(
                    "it had asked the wrong store: the leadership{region} had moved, or the region had been split or merged"
                );
                match self.leader_changed() {
                    Some((node, event)) => {
                        let line = self.moved(node, event);
                        found(Cause::LeaderChange, sentence).with(line)
                    }
                    None => found(Cause::LeaderChange, sentence),
                }
            }
            "maxTsNotSynced" => {
                found(Cause::NewLeader, "a new leader had no timestamp from PD yet")
            }
            "" => found(
                Cause::Unknown,
                "it waited before it asked again, and the log does not say why",
            ),
            other => found(Cause::Unknown, format!("it waited before it asked again: {other}")),
        }
    }

    /// What no step says: the database worked on the result, or the log is silent.
    fn own_work(&self) -> Found {
        let name = &self.logged.store;
        // Old versions do not count all the time that stores need.
        let keys = self.waits.keys.max(self.waits.versions);
        let keys_ns = u64::try_from(keys).unwrap_or(0).saturating_mul(KEY_NS);
        if keys >= MANY_KEYS && keys_ns >= self.wait.ns {
            return found(Cause::LargeRange, "it read many keys")
                .with(format!("{keys} keys: an index may be missing, or not be used"));
        }
        found(Cause::Computing, format!("{name} worked on it itself, or waited for what its log does not say"))
            .with(
                "possible: joins, sorting and grouping in that process, or too little processor time for \
                 it; the plan of the statement says which operator took long",
            )
    }
}
