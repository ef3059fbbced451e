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
pub mod snapshot;
pub mod svg;
pub mod synthetic_reads;
pub mod synthetic_services;
pub mod tikv_metrics;
pub mod untidy;
pub mod workload;

/// How many cases of a sweep a test runs. A sweep is two tests: one for its first cases, and a long
/// test for all.
#[derive(Clone, Copy, Debug)]
pub enum Sweep {
    /// This many cases.
    First(usize),
    /// Every case.
    All,
}

impl Sweep {
    /// Returns the cases to run.
    pub fn of<T>(self, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
        let count = match self {
            Sweep::First(count) => count,
            Sweep::All => usize::MAX,
        };
        cases.into_iter().take(count)
    }
}
