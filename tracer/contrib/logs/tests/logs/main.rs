//! Findings from the logs of stores.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod cluster_logs;
mod databases_on_raft;
mod etcd_causes;
mod kubernetes_logs;
mod log_findings;
mod store_logs;
mod tidb_logs;

// Linking it registers it.
use raftlens_logs as _;
