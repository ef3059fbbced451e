//! Findings from the metrics of stores.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod causality;
mod changing_clusters;
mod metric_evidence;
mod metric_sources;
mod tikv_metrics;
mod time_series;

// Linking it registers it.
use raftlens_logs as _;
