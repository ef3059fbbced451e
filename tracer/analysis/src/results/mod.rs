//! The vocabulary of results: reports, budgets, findings, causes and places.
//!
//! These are plain values. Every stage may use them, and they use no stage.

pub(crate) mod backend_finding;
pub mod budget;
pub mod causality;
pub mod cause;
pub(crate) mod cause_row;
pub mod cause_table;
pub mod changes;
pub mod confidence;
pub mod dates;
pub mod evidence;
pub mod figures;
pub mod finding;
pub(crate) mod finding_json;
pub(crate) mod gap;
pub mod label;
pub(crate) mod links;
pub mod log_facts;
pub mod logs;
pub mod measured;
pub mod one_request;
pub mod parts;
pub mod place;
pub mod read_budget;
pub(crate) mod read_modes;
pub(crate) mod report;
pub mod statement;
pub mod stores;
pub mod tables;
pub mod wait_labels;
