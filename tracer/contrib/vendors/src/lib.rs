//! Reads the traces that are in no standard format.
//!
//! | directory | reads |
//! |---|---|
//! | `generic/` | JSON spans with any envelope and any spelling of keys |
//! | `dialects/`, `mappings/` | what `generic/` needs to know about particular vendors, as code and as data |
//! | `table/` | the same as rows of a table |
//! | `mapped/` | records by a user's mapping, or by an inferred one |
//! | `adapters/` | formats with a syntax of their own |
//!
//! `kinds.rs` plugs them into the table of readers.
//!
//! This is the feature `vendors` of `raftlens-tracer`. Linking it registers it; it has no API for users.
#![allow(missing_docs, reason = "only the other crates of raftlens use its items")]

mod adapters;
mod dialects;
pub mod generic;
pub(crate) mod kinds;
mod mapped;
pub mod mapping;
mod table;
mod yaml;
