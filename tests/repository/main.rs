//! Checks of the repository itself: its layout, its documented API, its examples and the output of `convert`.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod convert_golden;
mod documented_api;
mod standalone;
mod tidy;
