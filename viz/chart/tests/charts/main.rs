//! The one-line chart: its files, its limits, and the chart of a test.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod child;
mod figures;
mod guard;
mod overload;
mod test_chart;
