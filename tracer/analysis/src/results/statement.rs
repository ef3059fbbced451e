//! The rows into which every output divides the time of TiDB's statements: the path of a read from TiDB to TiKV's engine.

use std::collections::BTreeMap;

use raftlens_model::ArcStr;
use raftlens_model::internal::store_step::StoreStep;
use serde::Serialize;

/// Maximum number of pairs of a step and a store; further stores are pooled.
const STEPS_MAX: usize = 4_096;

/// A part of the time of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum StatementRow {
    /// The client's sleep before a retry, and its resolving of locks.
    Backoff,
    /// The part of a request that TiKV does not see.
    Network,
    /// TiKV's gRPC threads.
    Grpc,
    /// The waits for a thread of the read pool.
    ReadPool,
    /// The Raft read path.
    AsyncSnapshot,
    /// Reading keys.
    EngineRead,
    /// The operators that run in a store.
    Computing,
    /// Time that the log does not assign to one of the other rows.
    NotItemized,
    /// Pessimistic locks, prewrite and commit.
    LocksAndCommit,
    /// TiDB's own time.
    InTidb,
}

impl StatementRow {
    /// All rows, in the order of a request.
    pub const ALL: [StatementRow; 10] = [
        StatementRow::Backoff,
        StatementRow::Network,
        StatementRow::Grpc,
        StatementRow::ReadPool,
        StatementRow::AsyncSnapshot,
        StatementRow::EngineRead,
        StatementRow::Computing,
        StatementRow::NotItemized,
        StatementRow::LocksAndCommit,
        StatementRow::InTidb,
    ];

    /// Returns its name in reports and pictures.
    pub const fn name(self) -> &'static str {
        match self {
            StatementRow::Backoff => "backoff",
            StatementRow::Network => "network",
            StatementRow::Grpc => "gRPC",
            StatementRow::ReadPool => "read pool",
            StatementRow::AsyncSnapshot => "async_snapshot",
            StatementRow::EngineRead => "engine read",
            StatementRow::Computing => "computing",
            StatementRow::NotItemized => "not itemized",
            StatementRow::LocksAndCommit => "locks and commit",
            StatementRow::InTidb => "in TiDB",
        }
    }

    /// Returns the row of a step. `None` is the time outside of all steps.
    pub(crate) fn of(step: Option<StoreStep>) -> StatementRow {
        use StoreStep::*;

        let Some(step) = step else { return StatementRow::InTidb };
        match step {
            Backoff | ResolveLocks => StatementRow::Backoff,
            OnTheWay => StatementRow::Network,
            GrpcQueue => StatementRow::Grpc,
            CoprocessorQueue | Suspended => StatementRow::ReadPool,
            Snapshot | LearnerRead | ReadIndex | WaitIndex => StatementRow::AsyncSnapshot,
            Blocks | EngineRead => StatementRow::EngineRead,
            Compute | TiFlash => StatementRow::Computing,
            Coprocessor | Requests | OutsideTimers | StoreWait | Process | Untimed | Unlogged => {
                StatementRow::NotItemized
            }
            LockKeys | Latch | LockWait | CachedTable | Retry | Prewrite | Commit | FlowControl
            | RaftQueue | RaftLog | Replicate | ApplyQueue | Apply | Binlog => {
                StatementRow::LocksAndCommit
            }
            Parse | Plan | Statistics | Subqueries | Timestamp | CommitTimestamp | Limited
            | Memory | RegionCache | Operator | Client | Answer => StatementRow::InTidb,
        }
    }
}

/// Returns the name of a step in standard terms; span names are stored data, and cannot change.
pub fn step_label(step: StoreStep) -> &'static str {
    match step {
        StoreStep::OnTheWay => "outside the store",
        StoreStep::WaitIndex => "wait index",
        StoreStep::Retry => "statement retry",
        StoreStep::Operator => "plan operators",
        step => step.as_str(),
    }
}

/// Returns the name of a step within its row.
fn label_in_row(step: Option<StoreStep>) -> &'static str {
    match step {
        Some(StoreStep::Process) => "engine read or computing",
        Some(StoreStep::OnTheWay | StoreStep::GrpcQueue | StoreStep::Snapshot) => {
            StatementRow::of(step).name()
        }
        Some(step) => step_label(step),
        None => "outside of the logged steps",
    }
}

/// The time of some statements in one row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RowTime {
    /// The row.
    pub row: StatementRow,
    /// Its time in nanoseconds.
    pub time_ns: u64,
    /// The step with most of that time, and its store if that is logged; `None` if that would repeat the row.
    pub largest_step: Option<String>,
    /// Whether any of its time is a sum over parallel requests, scaled to the time that passed.
    pub is_scaled: bool,
}

/// Adds up the steps of statements.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatementTimes {
    /// Nanoseconds by row, name of the step, and address of the store.
    steps: BTreeMap<(StatementRow, &'static str, ArcStr), u64>,
    is_scaled: [bool; StatementRow::ALL.len()],
}

impl StatementTimes {
    /// The note that an output has if [`is_scaled`](Self::is_scaled).
    pub const SCALED: &str =
        "Requests ran in parallel, so their rows are scaled to the time that passed.";

    /// Adds the time of the step with this span name on a store.
    pub(crate) fn add_step(&mut self, name: &str, store: &ArcStr, ns: u64) {
        let step = StoreStep::of(name);
        let row = StatementRow::of(step);
        self.is_scaled[row as usize] |= StoreStep::is_scaled(name);

        let mut key = (row, label_in_row(step), store.clone());
        if self.steps.len() >= STEPS_MAX && !self.steps.contains_key(&key) {
            key.2 = ArcStr::default();
        }
        let total_ns = self.steps.entry(key).or_default();
        *total_ns = total_ns.saturating_add(ns);
    }

    /// Returns whether any row is scaled.
    pub fn is_scaled(&self) -> bool {
        self.is_scaled.contains(&true)
    }

    /// Returns the rows that have any time, in order. They add up to the statements.
    pub fn rows(&self) -> Vec<RowTime> {
        StatementRow::ALL.into_iter().filter_map(|row| self.row(row)).collect()
    }

    /// Returns one row, if it has any time.
    pub fn row(&self, row: StatementRow) -> Option<RowTime> {
        let steps = || self.steps.iter().filter(|((own, ..), _)| *own == row);
        let ((_, step, store), _) = steps().max_by_key(|(_, ns)| **ns)?;
        let largest_step = match &**store {
            "" if *step == row.name() => None,
            "" => Some((*step).to_owned()),
            store => Some(format!("{step} on {store}")),
        };

        let time_ns = steps().map(|(_, ns)| *ns).fold(0, u64::saturating_add);
        Some(RowTime { row, time_ns, largest_step, is_scaled: self.is_scaled[row as usize] })
    }
}
