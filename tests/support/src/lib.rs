//! The seeded generators and mock servers that the tests and benchmarks of several crates share.

#![allow(clippy::unwrap_used, reason = "a panic fails the test that called it")]

pub mod edge_case_traces;
pub mod etcd_metrics;
pub mod http;
pub mod ports;
pub mod prometheus;
pub mod realistic_spans;
pub mod rounds;
pub mod runner;
pub mod synthetic_reads;
pub mod synthetic_services;
pub mod tikv_metrics;
pub mod untidy;
pub mod workload;

/// Returns the cases of a sweep: all of them, or the first `quick` under `make test`.
///
/// `make test` sets `RAFTLENS_QUICK`. List each test that calls this in `SWEEPS` in the Makefile, so
/// that `make test-full` runs it again in full.
pub fn sweep<T>(quick: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    let is_quick = std::env::var_os("RAFTLENS_QUICK").is_some();
    cases.into_iter().take(if is_quick { quick } else { usize::MAX })
}
