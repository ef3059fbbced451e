//! Tests that run a real cluster in real time, apart from those that keep all cores busy.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod basics;
mod examples;
mod never_taken;
mod planted_real;
mod reader_view;
mod readme;
mod slow;
mod twelve_questions;
