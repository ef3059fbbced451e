//! Tests with servers: `raftlens record`, and real ClickHouse, Jaeger, etcd and other stores.
//!
//! Those that need a third-party server are ignored by default; the scripts in `.ci/` run them.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[path = "../../support/program.rs"]
mod program;

mod clickhouse;
mod context;
mod etcd;
mod jaeger;
mod prometheus;
mod proxy;
mod record;
mod small_stores;
mod spans;
