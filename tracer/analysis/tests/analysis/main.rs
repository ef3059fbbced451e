//! Trace assembly, clock correction, critical paths, causes, and traces prepared for viewers.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod analyzed;
mod assembling;
mod async_work;
mod causes_in_services;
mod clocks;
mod critical_path;
mod defects;
mod explaining;
mod explaining_streams;
mod incidents;
mod ledger;
mod logs;
mod own_store;
mod path_totals;
mod profiles;
mod reader_view;
mod retention;
mod services;
mod threads;
mod viewer;
mod waiting;

/// The allocator of the CLI. With that of glibc, allocation takes an eighth of the time of these tests.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
