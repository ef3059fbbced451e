//! Reading and writing trace files, and reading the logs of stores.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod chrome;
mod conversions;
mod databases_on_raft;
mod dialects;
mod etcd_causes;
mod foreign_files;
mod jobs_and_builds;
mod kept_spans;
mod kubernetes_logs;
mod log_findings;
#[path = "../made/mod.rs"]
mod made;
mod mappings;
mod other_programs;
mod other_tracers;
mod otlp_protobuf;
mod refused_files;
mod round_trips;
mod store_logs;
mod streams;
mod tables;
mod threads;
mod tidb_logs;
#[path = "../ugly/mod.rs"]
mod ugly;
mod what_spans_lack;
mod zipkin;
