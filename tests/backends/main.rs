//! Tests against real ClickHouse, Jaeger, etcd and other stores; the scripts in `.ci/` start them.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod clickhouse;
mod etcd;
mod jaeger;
mod prometheus;
mod proxy;
mod small_stores;
#[path = "../spans/mod.rs"]
mod spans;
