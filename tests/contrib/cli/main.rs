//! The subcommands on the inputs of the contrib crates: services, logs, metrics and Tempo.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

#[path = "../../support/program.rs"]
mod program;
#[path = "../../support/sandbox.rs"]
mod sandbox;

mod baseline_changes;
mod bundles;
mod changes;
mod injected_services;
mod log_facts;
mod log_reports;
mod logs_as_stated;
mod on_call;
mod only_log_facts;
mod only_trace_facts;
mod operators;
mod pasted_plans;
mod path_breakdown;
mod plain_facts;
mod report_oracle;
mod service_comparisons;
mod service_findings;
mod service_tables;
mod span_meaning;
mod stated_facts;
mod statement_rows;
mod tempo;
mod text;
mod upstream_names;
