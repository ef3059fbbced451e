//! Explains the slow and failed requests of any service, in five stages.
//!
//! | stage | directory | result |
//! |---|---|---|
//! | extract | `extract/` | one row per request, sampled; one series of calls per component |
//! | detect | `detect/` | labels on critical-path time: N+1, retry, stall, lock |
//! | select | `select/` | splits into target and reference: attribute, outliers, window, threshold |
//! | compare | `compare/` | candidates, scored by excess time and merged |
//! | render | `render/` | a `Finding` for each |
//!
//! A period is found with a scan statistic, and an attribute with a regression tree. The excess time of
//! a split is the difference of the 95% winsorized means of its groups, times the number of calls. It
//! must pass the Mann-Whitney U test or Fisher's exact test, with a Bonferroni correction.
//!
//! The thresholds are in `tuning.rs`. `single/` explains one request, `one_run.rs` a profile, and
//! `diff.rs` compares two requests. `extension.rs` connects all of that to the analysis.
//!
//! This is the feature `services` of `raftlens-tracer`. Linking it registers it; it has no API for users.
#![allow(missing_docs, reason = "only the other crates of raftlens use its items")]

pub(crate) mod analyzer;
pub(crate) mod budget;
pub mod census;
pub(crate) mod compare;
pub(crate) mod detect;
pub(crate) mod diff;
pub mod extension;
pub(crate) mod extract;
pub mod keys;
mod normal_distribution;
pub(crate) mod one_run;
pub(crate) mod render;
pub mod select;
pub mod single;
mod stated;
mod steps;
mod text;
mod tuning;
