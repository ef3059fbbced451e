//! The mean time of one kind of TiKV's reads by stage, before an incident and during it.

use serde::{Deserialize, Serialize};

use crate::results::finding::Finding;
use crate::results::statement::StatementRow;

/// A part of the time of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadStage {
    /// The wait for a thread of the unified read pool.
    Pool,
    /// `async_snapshot`, which has the next three.
    Snapshot,
    /// A read under the leader's lease.
    LocalRead,
    /// The wait of a redirected read for the raft thread.
    ProposeWait,
    /// The ReadIndex round and, on a follower, the wait for apply.
    Confirm,
    /// Reading and processing the keys.
    Engine,
    /// The rest of the gRPC request: its own threads, and stages without a metric.
    Unexplained,
}

impl ReadStage {
    /// Returns its name in reports, which is that of the same row of a statement.
    pub fn name(self) -> &'static str {
        match self {
            ReadStage::Pool => StatementRow::ReadPool.name(),
            ReadStage::Snapshot => StatementRow::AsyncSnapshot.name(),
            ReadStage::LocalRead => "local read",
            ReadStage::ProposeWait => "ReadIndex propose wait",
            ReadStage::Confirm => "ReadIndex confirm",
            ReadStage::Engine => StatementRow::EngineRead.name(),
            ReadStage::Unexplained => StatementRow::NotItemized.name(),
        }
    }

    /// Returns whether it is a part of [`ReadStage::Snapshot`], which only some reads pass.
    pub fn is_branch(self) -> bool {
        matches!(self, ReadStage::LocalRead | ReadStage::ProposeWait | ReadStage::Confirm)
    }
}

/// The time that one stage adds to the mean read.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StageTime {
    /// The stage.
    pub stage: ReadStage,
    /// Its seconds before the incident.
    pub before: f64,
    /// Its seconds during the incident.
    pub during: f64,
    /// For a branch, the share of snapshots that took it before and during the incident.
    pub shares: Option<[f64; 2]>,
    /// Whether its rise is the largest, or half of that. Known branches stand for `async_snapshot`.
    pub has_grown: bool,
}

/// The stages of one kind of read.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ReadBudget {
    /// The kind of read, in the plural.
    pub requests: &'static str,
    /// The stores whose reads slowed, or else whose writes did, or else all.
    pub members: Vec<String>,
    /// The number of these reads during the incident.
    pub count: u64,
    /// The mean duration of the gRPC request before the incident, in seconds.
    pub before: f64,
    /// The same during the incident.
    pub during: f64,
    /// The stages that have a metric, in the order of a read.
    pub stages: Vec<StageTime>,
}

impl ReadBudget {
    /// Returns the time of a stage, if it has a metric.
    pub fn stage(&self, stage: ReadStage) -> Option<&StageTime> {
        self.stages.iter().find(|own| own.stage == stage)
    }

    /// Returns the time that all its reads lost, in seconds.
    pub fn excess_s(&self) -> f64 {
        (self.during - self.before) * self.count as f64
    }
}

impl Finding {
    /// Returns the stages of TiKV's reads in its incident, for the most harmed kind of read first.
    pub fn read_budgets(&self) -> &[ReadBudget] {
        self.store().measured.as_ref().map_or(&[], |incident| &incident.budgets)
    }
}
