//! Explains the slow and failed requests of any service, in five stages. `docs/method.md` describes
//! the method.
//!
//! | stage | directory | result |
//! |---|---|---|
//! | extract | `extract/` | one row per request, sampled; one series of calls per component |
//! | detect | `detect/` | labels on critical-path time: N+1, retry, stall, lock |
//! | select | `select/` | splits into target and reference: attribute, outliers, window, threshold |
//! | compare | `compare/` | candidates, scored by excess time and merged |
//! | render | `render/` | a [`Finding`] for each |
//!
//! All thresholds are in `tuning.rs`. `single.rs` explains one request, `one_run.rs` a profile, and
//! `diff.rs` compares two requests.

pub(crate) mod analyzer;
pub(crate) mod budget;
pub(crate) mod census;
pub(crate) mod compare;
pub(crate) mod detect;
pub(crate) mod diff;
pub(crate) mod extract;
pub mod keys;
pub(crate) mod one_run;
pub(crate) mod paths;
pub(crate) mod reason;
pub(crate) mod render;
pub(crate) mod select;
pub(crate) mod single;
