//! The subcommands, run on files, simulations and mock servers.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[path = "../support/program.rs"]
mod program;
#[path = "../support/sandbox.rs"]
mod sandbox;

mod cause;
mod chart_pictures;
mod check;
mod convert;
mod convert_to_jaeger;
mod diff;
#[cfg(unix)]
mod doc_pictures;
mod docs;
mod dot;
mod draw;
#[cfg(unix)]
mod editor;
mod generated_charts;
mod generated_trees;
#[cfg(unix)]
mod guides;
mod help;
mod incident_pictures;
mod injected_reads;
mod invariants;
mod json_fields;
mod large_inputs;
mod own_runs;
mod pasted_charts;
mod pictures;
mod pipes;
mod precise;
mod production;
mod questions;
mod read_map;
mod recipes;
mod recorded_polls;
mod replays;
mod reports;
mod rows;
mod sequence;
mod shared_options;
mod sim;
mod span_charts;
mod span_columns;
mod span_outline;
mod store_writes;
mod suggestions;
mod views;
mod what_if;
mod written_charts;
