//! Invariants of the command: its subcommands agree with each other, and their output is safe to share.

mod agreement;
mod cause_table;
pub(crate) mod command;
mod exports;
mod joined;
mod matrix;
mod one_report;
mod sharing;
