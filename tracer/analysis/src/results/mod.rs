//! The vocabulary of results: reports, budgets, findings, causes and places.
//!
//! These are plain values. Every stage may use them, and they use no stage.

pub(crate) mod budget;
pub(crate) mod causality;
pub(crate) mod cause;
pub(crate) mod cause_row;
pub(crate) mod cause_table;
pub(crate) mod changes;
pub(crate) mod confidence;
pub(crate) mod dates;
pub(crate) mod evidence;
pub(crate) mod figures;
pub(crate) mod finding;
pub(crate) mod finding_json;
pub(crate) mod gap;
pub(crate) mod label;
pub(crate) mod links;
pub(crate) mod log_facts;
pub(crate) mod logs;
pub(crate) mod measured;
pub(crate) mod parts;
pub(crate) mod place;
pub(crate) mod read_budget;
pub(crate) mod read_modes;
pub(crate) mod report;
pub(crate) mod statement;
pub(crate) mod stores;
pub(crate) mod tables;
pub(crate) mod wait_labels;
