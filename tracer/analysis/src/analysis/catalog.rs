//! The catalog of causes, for the outputs in other crates.

pub use crate::report::catalog::{
    Advice, Entry, Group, entries, find, groups, search, short_name, store, stores,
};
