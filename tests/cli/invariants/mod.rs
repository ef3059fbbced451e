//! Invariants of the command: its subcommands agree with each other, and their output is safe to share.

mod agreement;
mod command;
#[path = "../../../tracer/tests/invariants/runner.rs"]
mod runner;
mod sharing;
#[path = "../../../tracer/tests/invariants/workload.rs"]
mod workload;
