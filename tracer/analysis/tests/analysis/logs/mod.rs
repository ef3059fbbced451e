//! Findings from the logs and metrics of stores.

mod causality;
mod changing_clusters;
mod cluster_logs;
mod databases_on_raft;
mod etcd_causes;
mod kubernetes_logs;
mod log_findings;
mod metric_evidence;
mod metric_sources;
mod store_logs;
mod tidb_logs;
mod tikv_metrics;
mod time_series;
