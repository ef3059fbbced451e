//! Tests that run a real cluster in real time. They are a separate binary, so that CPU-heavy tests
//! do not disturb them.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[path = "../support/program.rs"]
mod program;

mod basics;
mod examples;
mod injected_real;
mod jaeger_export;
mod own_files;
mod read_path_words;
mod readme;
mod shared_run;
mod slow;
mod stage_charts;
mod twelve_questions;
