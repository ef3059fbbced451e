//! Model-checks the leader lease and the flight recorder with loom, in the interleavings that the
//! memory model allows: `make loom`. An argument selects models by name.
//!
//! It compiles the product's own source files. Each model asserts an invariant. A model of an order has
//! a deliberately broken variant that must fail, which shows that the model can detect the bug.

// Each file is used here in part.
#![allow(dead_code, unused_imports, unused_macros)]

#[path = "../../../core/src/clock.rs"]
mod clock;
#[path = "../../../core/src/lease/mod.rs"]
mod lease;
#[path = "../../../core/src/rules.rs"]
mod rules;
#[path = "../../../core/src/trace"]
mod trace {
    pub(crate) mod spans;
}

#[cfg(loom)]
mod lease_models;
#[cfg(loom)]
mod recorder;
#[cfg(loom)]
mod runner;

use std::process::ExitCode;

#[cfg(loom)]
fn main() -> ExitCode {
    // Silence the panics of the models that must fail.
    if std::env::var_os("RAFTLENS_LOOM_LOUD").is_none() {
        std::panic::set_hook(Box::new(|_| {}));
    }

    // The recorder's models are too large for an exhaustive search. Most concurrency bugs need fewer
    // than three preemptions (Musuvathi and Qadeer, PLDI 2007).
    let filter = std::env::args().nth(1).unwrap_or_default();
    let lease_holds = runner::check(&lease_models::MODELS, &filter, None);
    let recorder_holds = runner::check(&recorder::models::MODELS, &filter, Some(3));
    if lease_holds && recorder_holds { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

#[cfg(not(loom))]
fn main() -> ExitCode {
    eprintln!("nothing to do without RUSTFLAGS=\"--cfg loom\": run `make loom`");
    ExitCode::from(2)
}
