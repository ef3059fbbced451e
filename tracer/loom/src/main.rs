//! Model-checks the flight recorder's block protocol with loom, in every interleaving that the memory
//! model allows: `make loom`.
//!
//! It compiles the source files of `tracer/record/src/recorder` with tiny blocks. Each model asserts an
//! invariant. Ordering models have a deliberately broken variant that must fail, which shows that the
//! model can detect the bug.

// Only part of each included file is used.
#![allow(dead_code, unused_imports, unused_macros)]

#[cfg(loom)]
mod recorder;

#[cfg(loom)]
fn main() -> std::process::ExitCode {
    recorder::models::run()
}

#[cfg(not(loom))]
fn main() -> std::process::ExitCode {
    eprintln!("nothing to do without RUSTFLAGS=\"--cfg loom\": run `make loom`");
    std::process::ExitCode::from(2)
}
