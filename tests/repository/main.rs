//! Checks of the repository itself: its layout, its reference charts and its released interfaces.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod charts;
mod released_names;
mod tidy;
