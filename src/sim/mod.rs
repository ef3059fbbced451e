//! Support for `raftlens sim`: running seeds, and reporting and explaining the results.
//!
//! `search` runs seeds and `summary` reports the results. `explain` replays a violation to record
//! its trace, its log and a sequence diagram (`violation`, built with `picture`) with the offending
//! edge in red. `injection` generates runs with injected faults, and `injection_in_stores` does so on
//! real stores; `production` simulates a user's store for that. `questions` draws scenarios that the
//! read path charts leave open.

pub(crate) mod explain;
pub(crate) mod injection;
pub(crate) mod injection_in_stores;
pub(crate) mod labels;
pub(crate) mod parse;
pub(crate) mod picture;
pub(crate) mod production;
pub(crate) mod proof;
mod propagation;
pub(crate) mod questions;
pub(crate) mod scripted;
pub(crate) mod search;
pub(crate) mod summary;
pub(crate) mod violation;
