//! Invariants of the command: its subcommands agree with each other, and their output is safe to share.

mod agreement;
pub(crate) mod command;
mod exports;
mod joined;
mod matrix;
mod one_report;
#[path = "../../../tracer/tests/invariants/runner.rs"]
mod runner;
mod sharing;
#[path = "../../../tracer/tests/invariants/workload.rs"]
pub(crate) mod workload;
