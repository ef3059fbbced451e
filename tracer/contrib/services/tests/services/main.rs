//! Findings on the requests of services.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod async_work;
mod beside_a_store;
mod causes;
mod compared;
mod defects;
mod generated_services;
mod incidents;
mod path_breakdown;
mod profiles;
mod retention;
mod waiting;

// The generators of the analysis. Its tests on them run again here, beside the rules for services.
#[path = "../../../../analysis/tests/analysis/analyzed.rs"]
mod analyzed;
#[path = "../../../../analysis/tests/analysis/own_store/mod.rs"]
mod own_store;
#[path = "../../../../analysis/tests/analysis/retention.rs"]
mod retained;

// Linking it registers it.
use raftlens_services as _;
