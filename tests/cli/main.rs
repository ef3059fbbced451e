//! The subcommands, run on files, simulations and mock servers.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[path = "../support/program.rs"]
mod program;

mod bundles;
mod cause;
mod changes;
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
mod generated_charts;
mod generated_trees;
#[cfg(unix)]
mod guides;
mod help;
mod incident_pictures;
mod injected_reads;
mod injected_services;
mod invariants;
mod json_fields;
mod large_inputs;
mod log_facts;
mod log_reports;
mod logs_as_stated;
mod on_call;
mod only_log_facts;
mod only_trace_facts;
mod operators;
mod own_runs;
mod pasted_charts;
mod pasted_plans;
mod path_breakdown;
mod pictures;
mod pipes;
mod plain_facts;
mod precise;
mod production;
mod questions;
mod read_map;
mod recipes;
mod recorded_polls;
mod replays;
mod report_oracle;
mod reports;
mod rows;
mod sequence;
mod service_comparisons;
mod service_findings;
mod service_tables;
mod shared_options;
mod sim;
mod span_charts;
mod span_columns;
mod span_meaning;
mod span_outline;
mod stated_facts;
mod statement_rows;
mod store_writes;
mod suggestions;
mod tempo;
mod upstream_names;
mod views;
mod what_if;
mod written_charts;
