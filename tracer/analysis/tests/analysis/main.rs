//! Trace assembly, clock correction, critical paths and causes.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod analyzed;
mod assembling;
mod clocks;
mod critical_path;
mod explaining;
mod explaining_streams;
mod own_store;
mod path_totals;
mod retention;
mod threads;

/// The allocator of the CLI. With that of glibc, allocation takes an eighth of the time of these tests.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
