//! Checks of the repository itself: its layout, its reference charts and the output of `convert`.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod charts;
mod convert_golden;
mod documented_api;
mod tidy;
