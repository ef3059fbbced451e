//! Invariants of the command: its subcommands agree with each other, and their output is safe to share.

mod absent_fields;
mod agreement;
mod cause_table;
mod exports;
mod integers_as_text;
mod joined;
mod matrix;
mod no_pool;
mod one_report;
mod order;
#[cfg(unix)]
mod outputs;
mod planted_secrets;
mod secret_corpus;
mod sharing;
